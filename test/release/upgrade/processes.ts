// The processes of one run. Each writes a log file in the run's folder, and none outlives the run.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

const WAIT_MS = 120_000
const POLL_MS = 500

export interface Launch {
  readonly args: readonly string[]
  readonly cwd: string
  readonly env?: Readonly<Record<string, string>>
  /** What the process prints when it has started. */
  readonly ready: RegExp
  /** Whether the process may exit by itself with an error, after it has printed this. */
  mayFail?(printed: string): boolean
}

export interface RunningProcess {
  readonly name: string
  /** It has exited by itself, as `mayFail` allows. */
  readonly hasFailed: boolean
  /** Sends SIGTERM, and requires a clean exit. */
  stop(): Promise<void>
}

export class Processes {
  readonly folder: string
  readonly #children: ChildProcess[] = []
  #failure: Error | undefined

  constructor(folder: string) {
    this.folder = folder
    process.prependListener('exit', () => {
      for (const child of this.#children) child.kill('SIGKILL')
    })
  }

  async start(name: string, { args, cwd, env, ready, mayFail }: Launch): Promise<RunningProcess> {
    const child = spawn(process.execPath, args, { cwd, env: { ...process.env, ...env } })
    this.#children.push(child)
    let printed = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (text) => {
        printed += text
        appendFileSync(join(this.folder, `${name}.log`), text)
      })
    }

    let state: 'running' | 'stopping' | 'stopped' | 'failed' = 'running'
    void once(child, 'close').then(([code, signal]) => {
      if (state === 'stopping' && code === 0) state = 'stopped'
      else if (code > 0 && mayFail?.(printed)) state = 'failed'
      else this.#failure ??= new Error(`${name} has exited with ${code ?? signal}:\n${printed.slice(-3000)}`)
    })
    await this.waitUntil(`${name} has started`, () => assert.ok(state === 'failed' || ready.test(printed)))

    return {
      name,
      get hasFailed() {
        return state === 'failed'
      },
      stop: async () => {
        if (state === 'running') state = 'stopping'
        child.kill()
        await this.waitUntil(`${name} has stopped`, () => assert.notEqual(state, 'stopping'))
      }
    }
  }

  /** Repeats `check` until it passes. Rejects at once if any process has exited unexpectedly. */
  async waitUntil(goal: string, check: () => unknown): Promise<void> {
    for (const deadlineMs = performance.now() + WAIT_MS; ; await sleep(POLL_MS)) {
      if (this.#failure !== undefined) throw this.#failure
      try {
        await check()
        return
      } catch (cause) {
        if (performance.now() > deadlineMs) throw new Error(`Timed out waiting until ${goal}`, { cause })
      }
    }
  }
}
