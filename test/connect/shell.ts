// Runs the commands of a guide, or a worker, in a temporary folder.
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { repositoryRoot } from '../support/toolchains.ts'

export class Shell implements Disposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'odradek-connect-'))
  readonly #children: ChildProcess[] = []
  output = ''

  write(name: string, settings: object): void {
    writeFileSync(
      join(this.folder, name),
      Object.entries(settings)
        .map((entry) => entry.join('='))
        .join('\n')
    )
  }

  /** A worker replaces its shell, so that signals reach it. */
  start(script: string, variables: Record<string, string> = {}): ChildProcess {
    const PATH = [dirname(process.execPath), join(repositoryRoot, 'node_modules/.bin'), process.env.PATH].join(':')
    const options = { cwd: this.folder, env: { ...process.env, PATH, ...variables }, timeout: 180_000 }
    const child = spawn('sh', ['-ec', script.replace(/^connect-/m, 'exec $&')], options)
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => {
        this.output += text
      })
    this.#children.push(child)
    return child
  }

  [Symbol.dispose](): void {
    for (const child of this.#children) child.kill('SIGKILL')
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 })
  }
}
