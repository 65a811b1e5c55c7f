// Limits the number of unacknowledged records. buffer.memory limits only their bytes: several hundred thousand short
// records fit, and their objects and callbacks take ten times that memory without being faster.
import type { Producer, SendCallback } from '@odradek/client'

export const OPEN_RECORDS_MAX = 20_000

export class OpenRecords {
  #count = 0
  #resume: (() => void) | undefined
  #last: { readonly done: SendCallback; readonly counting: SendCallback } | undefined

  /** Returns the callback for one more record. It is reused, because a batch stores a repeated callback only once. */
  add(done: SendCallback): SendCallback {
    this.#count++
    if (this.#last?.done !== done) this.#last = { done, counting: this.#counting(done) }
    return this.#last.counting
  }

  #counting(done: SendCallback): SendCallback {
    return (error, metadata) => {
      this.#count--
      if (this.#resume !== undefined && this.#count <= OPEN_RECORDS_MAX / 2) this.#resume()
      done(error, metadata)
    }
  }

  /**
   * Returns a promise when the next record has to wait, for this limit or for the producer's memory. `signal` ends the
   * wait, because without a broker it lasts until delivery.timeout.ms.
   */
  pause(producer: Producer, signal: AbortSignal | undefined): Promise<void> | undefined {
    const room = producer.isFull ? producer.ready() : this.room()
    if (room === undefined || signal === undefined) return room
    if (signal.aborted) return undefined
    const { promise, resolve } = Promise.withResolvers<void>()
    const end = (): void => resolve()
    signal.addEventListener('abort', end)
    return Promise.race([room, promise]).finally(() => signal.removeEventListener('abort', end))
  }

  /** Returns a promise when too many records are open; await it before the next record. */
  room(): Promise<void> | undefined {
    if (this.#count < OPEN_RECORDS_MAX) return undefined
    return new Promise((resolve) => {
      this.#resume = () => {
        this.#resume = undefined
        resolve()
      }
    })
  }
}
