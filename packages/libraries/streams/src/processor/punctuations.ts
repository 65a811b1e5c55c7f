// The punctuations that processors have scheduled. Each is called when time passes the next multiple of its interval.
import { Heap } from '@odradek/base'
import type { Cancellable } from './types.ts'

interface Schedule {
  readonly owner: unknown
  time: number
  readonly intervalMs: number
}

interface Scheduled extends Schedule, Cancellable {
  readonly punctuate: (timestamp: number) => void
  isCancelled: boolean
}

export class Punctuations {
  readonly #queue = new Heap<Scheduled>((a, b) => a.time - b.time)

  schedule(schedule: Schedule, punctuate: (timestamp: number) => void): Pick<Scheduled, 'cancel' | 'isCancelled'> {
    const scheduled: Scheduled = {
      ...schedule,
      punctuate,
      isCancelled: false,
      cancel() {
        scheduled.isCancelled = true
      }
    }
    this.#queue.add(scheduled)
    return scheduled
  }

  /** The time of the next call; Infinity without one. */
  get next(): number {
    return this.#queue.first?.time ?? Number.POSITIVE_INFINITY
  }

  /**
   * Calls each due punctuation once, however many intervals have passed. With `owner`, calls only that owner's
   * punctuations. Returns whether any punctuation was called.
   */
  call(now: number, owner?: unknown): boolean {
    let hasCalled = false
    const others: Scheduled[] = []
    while (this.next <= now) {
      const due = this.#queue.take() as Scheduled
      if (due.isCancelled) continue
      if (owner !== undefined && due.owner !== owner) {
        others.push(due)
        continue
      }
      due.punctuate(now)
      hasCalled = true
      due.time += (Math.floor((now - due.time) / due.intervalMs) + 1) * due.intervalMs
      // Near the largest timestamp, rounding can swallow the interval, and the punctuation would be due forever.
      if (!due.isCancelled && due.time > now) this.#queue.add(due)
    }
    for (const other of others) this.#queue.add(other)
    return hasCalled
  }
}
