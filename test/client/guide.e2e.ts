// Compiles every `ts` block of the guides, runs it against a broker, and compares its output with the comments.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { type FakeRegistry, startFakeRegistry } from '../../packages/schema-registry/test/fake-registry.ts'
import { type BrokerProcess, defaultKind, startBroker } from '../interop/support/brokers.ts'
import { kafkaClassPath, repositoryRoot, toolchain } from '../interop/support/toolchains.ts'

const run = promisify(execFile)
const pages = [
  'guides/client',
  'reference/client',
  'reference/queues',
  'guides/from-kafkajs',
  'guides/testing',
  'guides/streams'
].map((name) => `docs/${name}.md`)

/**
 * A snippet that ends itself after some seconds gets its signal from the test instead, when it has printed its first
 * line.
 */
const OWN_SIGNAL = /(process\.kill\(process\.pid, 'SIGTERM'\)), \d+\)/

interface Snippet {
  heading: string
  code: string
  /** The output that `console.log(…) // text` promises, in order. */
  prints: string[]
}

function snippetsOf(markdown: string): Snippet[] {
  const snippets: Snippet[] = []
  let heading = ''
  for (const [, title, code] of markdown.matchAll(/^#+ (.*)$|^```ts\n([\s\S]*?)^```$/gm)) {
    if (title !== undefined) heading = title
    else
      snippets.push({
        heading,
        code,
        prints: [...code.matchAll(/console\.log\(.*\) \/\/ (.*)$/gm)].map((match) => match[1])
      })
  }
  return snippets
}

describe(`the snippets of ${pages.join(' and ')}`, { timeout: 480_000 }, () => {
  const snippets = pages.flatMap((page) => snippetsOf(readFileSync(join(repositoryRoot, page), 'utf8')))
  // The guide to Streams links this program.
  const example = readFileSync(join(repositoryRoot, 'examples/sqlite-store.ts'), 'utf8')
  snippets.push(...snippetsOf(`# A store of your own\n\`\`\`ts\n${example}\`\`\``))
  let broker: BrokerProcess | undefined
  let registry: FakeRegistry | undefined
  let folder = ''

  before(async () => {
    // Inside the checkout, so that package names resolve.
    mkdirSync(join(repositoryRoot, '.cache'), { recursive: true })
    folder = mkdtempSync(join(repositoryRoot, '.cache/snippets-'))
    if (defaultKind === 'apache' && toolchain({ skip: () => {} }, 'Java with Maven', kafkaClassPath) === undefined)
      return
    broker = await startBroker()
    registry = await startFakeRegistry()
    for (const [index, { code }] of snippets.entries()) {
      const here = code
        .replaceAll('localhost:9092', broker.bootstrapServers)
        .replaceAll('http://localhost:8081', registry.url)
        .replace(OWN_SIGNAL, '$1, 100_000).unref()')
      writeFileSync(join(folder, `snippet-${index}.ts`), `${here}\nexport {}\n`)
    }
  })
  after(async () => {
    rmSync(folder, { recursive: true, force: true })
    await broker?.[Symbol.asyncDispose]()
    await registry?.[Symbol.asyncDispose]()
  })

  test('compile', async (t) => {
    if (broker === undefined) return t.skip('Java with Maven is not present')
    const config = { extends: '../../tsconfig.json', include: ['*.ts'] }
    writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(config))
    const compiler = join(repositoryRoot, 'node_modules/typescript/bin/tsc')
    await assert.doesNotReject(
      run(process.execPath, [compiler, '-p', relative(repositoryRoot, folder)], { cwd: repositoryRoot })
    )
  })

  snippets.forEach(({ heading, code, prints }, index) => {
    test(`${index + 1}, under "${heading}", runs`, async (t) => {
      if (broker === undefined) return t.skip('Java with Maven is not present')
      const running = run(process.execPath, [join(folder, `snippet-${index}.ts`)], {
        cwd: repositoryRoot,
        timeout: 120_000
      })
      if (OWN_SIGNAL.test(code))
        running.child.stdout?.on('data', (text) => String(text).includes(prints[0]) && running.child.kill('SIGTERM'))
      const { stdout } = await running
      let from = 0
      for (const line of prints) {
        const at = stdout.indexOf(`${line}\n`, from)
        assert.ok(at >= 0, `"${line}" is not in the output:\n${stdout}`)
        from = at + line.length
      }
    })
  })
})
