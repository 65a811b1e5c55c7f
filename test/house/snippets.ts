// The `ts` blocks of a page as programs, with the output that their comments promise.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { promisify } from 'node:util'

/** A snippet that ends itself after some seconds gets its signal from the test instead, after its first line. */
const OWN_SIGNAL = /(process\.kill\(process\.pid, 'SIGTERM'\)), \d+\)/

export interface Snippet {
  readonly heading: string
  readonly code: string
  /** The output that `console.log(…) // text` promises, in order. */
  readonly prints: readonly string[]
}

export function parseSnippets(markdown: string): Snippet[] {
  const snippets: Snippet[] = []
  let heading = ''
  for (const [, title, code] of markdown.matchAll(/^#+ (.*)$|^```ts\n([\s\S]*?)^```$/gm)) {
    if (title !== undefined) {
      heading = title
      continue
    }
    const prints = Array.from(code.matchAll(/console\.log\(.*\) \/\/ (.*)$/gm), ([, line]) => line)
    snippets.push({ heading, code, prints })
  }
  return snippets
}

export function saveSnippet({ code }: Snippet, file: string, to: { brokers: string; registryUrl: string }): void {
  const local = code
    .replaceAll('localhost:9092', to.brokers)
    .replaceAll('http://localhost:8081', to.registryUrl)
    .replace(OWN_SIGNAL, '$1, 100_000).unref()')
  writeFileSync(file, `${local}\nexport {}\n`)
}

export async function runSnippet({ code, prints }: Snippet, file: string, timeoutMs: number): Promise<void> {
  const options = { cwd: dirname(file), timeout: timeoutMs, killSignal: 'SIGKILL' } as const
  const running = promisify(execFile)(process.execPath, [file], options)
  if (OWN_SIGNAL.test(code))
    running.child.stdout?.on('data', (text) => String(text).includes(prints[0]) && running.child.kill('SIGTERM'))
  const { stdout } = await running

  let from = 0
  for (const line of prints) {
    const at = stdout.indexOf(`${line}\n`, from)
    assert.ok(at >= 0, `"${line}" is not in the output:\n${stdout}`)
    from = at + line.length
  }
}
