// The keyed deadlines of one shard, in a heap. Postponing a deadline, as every heartbeat does, does not touch the heap:
// the entry is reinserted when its old deadline reaches the top. The caller supplies the time and polls for the next
// deadline.
import { Heap } from '@odradek/base'

interface Entry<T> {
  readonly key: string
  payload: T
  deadlineMs: number
  /** The deadline in the heap; never later than `deadlineMs`. */
  queuedMs: number
  /** Breaks ties in the order of scheduling. */
  readonly sequence: number
  isDead: boolean
}

export class DeadlineTimers<T> {
  readonly #entries = new Map<string, Entry<T>>()
  #heap = createHeap<T>()
  #sequence = 0
  #dead = 0

  get size(): number {
    return this.#entries.size
  }

  schedule(key: string, deadlineMs: number, payload: T): void {
    const entry = this.#entries.get(key)
    if (entry !== undefined) {
      if (deadlineMs >= entry.queuedMs) {
        entry.deadlineMs = deadlineMs
        entry.payload = payload
        return
      }
      this.#kill(entry)
    }
    const fresh = { key, payload, deadlineMs, queuedMs: deadlineMs, sequence: this.#sequence++, isDead: false }
    this.#entries.set(key, fresh)
    this.#heap.add(fresh)
  }

  cancel(key: string): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    this.#entries.delete(key)
    this.#kill(entry)
  }

  has(key: string): boolean {
    return this.#entries.has(key)
  }

  clear(): void {
    this.#entries.clear()
    this.#heap = createHeap()
    this.#dead = 0
  }

  /** When to call `takeDue` next; can be earlier than the earliest deadline. */
  nextDeadlineMs(): number | undefined {
    while (this.#heap.first?.isDead) {
      this.#heap.take()
      this.#dead--
    }
    return this.#heap.first?.queuedMs
  }

  /** Removes one expired entry and returns its payload. */
  takeDue(nowMs: number): T | undefined {
    for (;;) {
      const next = this.nextDeadlineMs()
      if (next === undefined || next > nowMs) return undefined
      const entry = this.#heap.take() as Entry<T>
      if (entry.deadlineMs > nowMs) {
        entry.queuedMs = entry.deadlineMs
        this.#heap.add(entry)
        continue
      }
      this.#entries.delete(entry.key)
      return entry.payload
    }
  }

  #kill(entry: Entry<T>): void {
    entry.isDead = true
    this.#dead++
    // Removes dead entries, because many short-lived members with long session timeouts could accumulate them.
    if (this.#dead > this.#entries.size + 64) {
      this.#heap = createHeap()
      this.#dead = 0
      for (const live of this.#entries.values()) {
        if (!live.isDead) this.#heap.add(live)
      }
    }
  }
}

function createHeap<T>(): Heap<Entry<T>> {
  return new Heap((a, b) => a.queuedMs - b.queuedMs || a.sequence - b.sequence)
}
