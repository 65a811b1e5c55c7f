// Callbacks that wait until an end of a log reaches an offset. Each is called once, in the order of the offsets.
// In Apache Kafka: DelayedProduce and DelayedDeleteRecords in their purgatories.
import { ErrorCode } from '@odradek/protocol'

/** Called with NONE when the offset is reached, otherwise with the error that ends the wait. */
export type OffsetWaiter = (errorCode: number) => void

export class OffsetWaiters {
  readonly #waiting: { readonly offset: number; readonly waiter: OffsetWaiter }[] = []

  get size(): number {
    return this.#waiting.length
  }

  /** Offsets mostly come in rising order. */
  add(offset: number, waiter: OffsetWaiter): void {
    const waiting = this.#waiting
    let index = waiting.length
    while (index > 0 && waiting[index - 1].offset > offset) index--
    if (index === waiting.length) waiting.push({ offset, waiter })
    else waiting.splice(index, 0, { offset, waiter })
  }

  /** The log now ends at `offset`. */
  reach(offset: number): void {
    const waiting = this.#waiting
    let done = 0
    while (done < waiting.length && waiting[done].offset <= offset) done++
    if (done === 0) return
    for (const { waiter } of waiting.splice(0, done)) waiter(ErrorCode.NONE)
  }

  /** Removes a waiter. Cancelled waiters have usually waited longest, so the search starts with the oldest. */
  remove(waiter: OffsetWaiter): void {
    const index = this.#waiting.findIndex((entry) => entry.waiter === waiter)
    if (index >= 0) this.#waiting.splice(index, 1)
  }

  fail(errorCode: number): void {
    for (const { waiter } of this.#waiting.splice(0)) waiter(errorCode)
  }
}
