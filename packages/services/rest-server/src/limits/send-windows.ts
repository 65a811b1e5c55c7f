// The subjects of one token key share a producer, which sends in order. Each subject may have only a window of bytes
// in that producer, so another subject's record waits behind one window instead of a whole backlog.
// Each request waits with one record at a time, so the connection limit bounds the waiters.
import { Queue } from '@odradek/base'

const WINDOW_BYTES = 128 * 1024

interface Window {
  bytes: number
  readonly waiting: Queue<() => void>
}

export class SendWindows {
  readonly #windows = new Map<string, Window>()

  /** Resolves to the function that releases the bytes. The last record may exceed the window. */
  acquire(subject: string, bytes: number): Promise<() => void> {
    const window = this.#windows.getOrInsertComputed(subject, () => ({ bytes: 0, waiting: new Queue<() => void>() }))

    const admitWaiting = (): void => {
      while (window.bytes < WINDOW_BYTES && window.waiting.length > 0) window.waiting.shift()?.()
    }
    const release = (): void => {
      window.bytes -= bytes
      admitWaiting()
      if (window.bytes === 0) this.#windows.delete(subject)
    }
    return new Promise((resolve) => {
      window.waiting.push(() => {
        window.bytes += bytes
        resolve(release)
      })
      admitWaiting()
    })
  }
}
