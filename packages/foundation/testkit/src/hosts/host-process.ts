import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'

const OUTPUT_LENGTH_MAX = 1_000_000

/** A program on a test host. */
export class HostProcess {
  readonly child: ChildProcessWithoutNullStreams
  /** Resolves to the exit code, or to null after a signal. */
  readonly ended: Promise<number | null>
  /** The tail of its combined standard output and standard error. */
  output = ''
  isRunning = true

  constructor([program, ...args]: readonly string[]) {
    this.child = spawn(program, args)
    for (const stream of [this.child.stdout, this.child.stderr])
      stream.on('data', (text) => (this.output = (this.output + text).slice(-OUTPUT_LENGTH_MAX)))
    // A program may end without reading its input.
    this.child.stdin.on('error', () => undefined)
    this.ended = new Promise((resolve) => this.child.once('close', resolve))
    void this.ended.then(() => (this.isRunning = false))
  }

  async printed(pattern: RegExp, timeoutMs = 120_000): Promise<RegExpExecArray> {
    const deadlineMs = performance.now() + timeoutMs
    for (;;) {
      const found = pattern.exec(this.output)
      if (found !== null) return found
      if (!this.isRunning || performance.now() > deadlineMs)
        throw new Error(`No ${pattern} in:\n${this.output.slice(-6000)}`)
      await sleep(50)
    }
  }

  /** Ends its input and returns its output. Rejects unless it exits with 0. */
  async result(input?: string): Promise<string> {
    this.child.stdin.end(input)
    const code = await this.ended
    if (code !== 0) throw new Error(`Exit code ${code}:\n${this.output.slice(-6000)}`)
    return this.output
  }
}
