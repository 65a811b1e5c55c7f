// The standard output of a command. A reader that closes it (`| head -1`) is no failure, and further output is dropped.
// Any other failure, such as a full disk, gives a message and exit code 1.
import { fstatSync, writeFileSync } from 'node:fs'

const STANDARD_OUTPUT = 1

export class StandardOutput {
  #state: 'open' | 'unread' | 'failed' = 'open'
  readonly #isFile = fstatSync(STANDARD_OUTPUT).isFile()

  constructor() {
    process.stdout.on('error', (error) => this.#onError(error))
  }

  write(data: string | Uint8Array): void {
    if (this.#state !== 'open') return
    try {
      // Node's stream ignores partial writes to a file.
      if (this.#isFile) writeFileSync(STANDARD_OUTPUT, data)
      else process.stdout.write(data)
      if (process.stdout.errored) throw process.stdout.errored
    } catch (error) {
      this.#onError(error as Error)
    }
  }

  /**
   * Resolves when more output may be written, or to false if the reader is gone. After a write failure it exits the
   * process immediately, because closing a consumer would commit records that are missing from the output.
   */
  async drained(): Promise<boolean> {
    const { stdout } = process
    if (this.#state === 'open' && stdout.writableNeedDrain) {
      await new Promise<void>((resolve) => {
        const events = ['drain', 'error', 'close']
        const onEvent = (): void => {
          for (const event of events) stdout.off(event, onEvent)
          resolve()
        }
        for (const event of events) stdout.on(event, onEvent)
      })
    }

    if (this.#state === 'failed') process.exit(1)
    return this.#state === 'open'
  }

  #onError({ code, message }: NodeJS.ErrnoException): void {
    if (this.#state !== 'open') return

    // Windows has EOF for a closed pipe, and a socket in place of a pipe may be reset.
    const isUnread = code === 'EPIPE' || code === 'EOF' || code === 'ECONNRESET'
    this.#state = isUnread ? 'unread' : 'failed'
    if (isUnread) return

    console.error(`The output is incomplete: ${message}`)
    process.once('exit', () => {
      process.exitCode ||= 1
    })
  }
}
