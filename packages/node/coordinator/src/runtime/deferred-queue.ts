// Responses that wait for the high watermark, in the order of their offsets and of their deadlines.
interface Deferred {
  /** The response is sent when the high watermark reaches this offset. */
  readonly offset: number
  readonly deadlineMs: number
  readonly complete: (errorCode: number) => void
}

/** A placeholder for a completed item, whose callback would otherwise keep its request in memory. */
const COMPLETED: Deferred = { offset: 0, deadlineMs: 0, complete: () => undefined }

export class DeferredQueue {
  #items: Deferred[] = []
  #head = 0

  get size(): number {
    return this.#items.length - this.#head
  }

  get nextDeadlineMs(): number | undefined {
    return this.#items[this.#head]?.deadlineMs
  }

  add(offset: number, deadlineMs: number, complete: (errorCode: number) => void): void {
    this.#items.push({ offset, deadlineMs, complete })
  }

  completeUpTo(highWatermark: number): void {
    while (this.size > 0 && this.#items[this.#head].offset <= highWatermark) this.#take().complete(0)
  }

  failDue(nowMs: number, errorCode: number): void {
    while (this.size > 0 && this.#items[this.#head].deadlineMs <= nowMs) this.#take().complete(errorCode)
  }

  failAll(errorCode: number): void {
    while (this.size > 0) this.#take().complete(errorCode)
  }

  #take(): Deferred {
    const item = this.#items[this.#head]
    this.#items[this.#head++] = COMPLETED
    if (this.#head > 1024 && this.#head * 2 > this.#items.length) {
      this.#items = this.#items.slice(this.#head)
      this.#head = 0
    }
    return item
  }
}
