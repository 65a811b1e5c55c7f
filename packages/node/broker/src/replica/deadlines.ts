// The deadlines of many waits in a binary heap, with one timer. Most waits end long before their deadline, so the timer
// rarely fires.
// In Apache Kafka: the timing wheel of a purgatory.
import type { TimerHandle, World } from '@odradek/world'

export const NOT_QUEUED = -1

export interface Deadline {
  readonly atMs: number
  /** The position in the heap, which only {@link Deadlines} changes; NOT_QUEUED outside of it. */
  position: number
  onExpired(): void
}

export class Deadlines<D extends Deadline> {
  readonly #world: World
  readonly #heap: D[] = []
  #timer: TimerHandle | undefined
  #timerAtMs = Number.POSITIVE_INFINITY

  constructor(world: World) {
    this.#world = world
  }

  get size(): number {
    return this.#heap.length
  }

  /** A copy, in no particular order. */
  all(): D[] {
    return [...this.#heap]
  }

  add(entry: D): D {
    this.#settle(entry, this.#heap.length)
    this.#arm()
    return entry
  }

  remove(entry: D): void {
    const { position } = entry
    if (position === NOT_QUEUED) return
    entry.position = NOT_QUEUED
    const last = this.#heap.pop() as D
    if (last !== entry) this.#settle(last, position)
  }

  /** Removes all entries without calling them. */
  close(): void {
    this.#timer?.cancel()
    for (const entry of this.#heap.splice(0)) entry.position = NOT_QUEUED
  }

  /** Puts the entry into the free position `start`, and sifts it up or down to restore the heap order. */
  #settle(entry: D, start: number): void {
    const heap = this.#heap
    let at = start
    for (let parent = (at - 1) >> 1; at > 0 && entry.atMs < heap[parent].atMs; parent = (at - 1) >> 1) {
      this.#put(heap[parent], at)
      at = parent
    }
    for (let child = 2 * at + 1; at >= start && child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && heap[child + 1].atMs < heap[child].atMs) child++
      if (entry.atMs <= heap[child].atMs) break
      this.#put(heap[child], at)
      at = child
    }
    this.#put(entry, at)
  }

  #put(entry: D, position: number): void {
    this.#heap[position] = entry
    entry.position = position
  }

  #arm(): void {
    const [first] = this.#heap
    if (first === undefined || first.atMs >= this.#timerAtMs) return
    this.#timer?.cancel()
    this.#timerAtMs = first.atMs
    const delayMs = Math.max(0, first.atMs - this.#world.clock.monotonicMs())
    this.#timer = this.#world.timers.schedule(delayMs, () => this.#expire())
  }

  /** An expiring entry may remove other entries, so each entry is taken from the heap just before its callback. */
  #expire(): void {
    // Rounding can leave the clock a little before the time for which the timer was set.
    const nowMs = Math.max(this.#timerAtMs, this.#world.clock.monotonicMs())
    while (this.#heap.length > 0 && this.#heap[0].atMs <= nowMs) {
      const [first] = this.#heap
      this.remove(first)
      first.onExpired()
    }
    this.#timer = undefined
    this.#timerAtMs = Number.POSITIVE_INFINITY
    this.#arm()
  }
}
