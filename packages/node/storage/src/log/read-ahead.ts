// Prefetches the next range for a sequential reader while its client processes the previous range. The total size is
// bounded across all logs of a node. A range is dropped together with its read position, so it never outlives a
// truncation.
import { type BufferPool, UNUSED_MEMORY_MS } from '@odradek/base'
import type { World } from '@odradek/world'
import type { LogFile } from '../segment/file-pool.ts'

/**
 * A range that is unused for this long may be evicted. Newer ranges stay, because readers alternate: if each new range
 * evicted the oldest, a consumer of many partitions would lose every range just before using it, and all data would be
 * read twice.
 */
const ABANDONED_MS = 2000
const NO_BYTES = Buffer.alloc(0)

export interface AheadRange {
  /** Emptied when the range is dropped, because the reader's position still references the range. */
  buffer: Buffer
  readonly length: number
  readonly startedMs: number
  /** The number of bytes read; -1 when the read failed. The reader then reads again and gets the error. */
  readonly done: Promise<number>
}

export class ReadAhead {
  readonly #world: World
  readonly #buffers: BufferPool
  readonly #limitBytes: number
  readonly #ranges = new Set<AheadRange>()
  #bytes = 0
  #hasStartedInTurn = false

  constructor(world: World, buffers: BufferPool, limitBytes: number) {
    this.#world = world
    this.#buffers = buffers
    this.#limitBytes = limitBytes
  }

  get usedBytes(): number {
    return this.#bytes
  }

  /**
   * Calls `start` immediately for the first range of a response, because a single-partition reader fetches again as
   * soon as it has the response. Further ranges wait until the response is written to its socket, which takes a
   * deferred task. Otherwise several reading threads would compete with the event loop for cores while the client
   * waits.
   */
  schedule(start: () => void): void {
    const { timers } = this.#world
    if (this.#hasStartedInTurn) {
      timers.defer(() => timers.defer(start))
      return
    }
    this.#hasStartedInTurn = true
    timers.defer(() => {
      this.#hasStartedInTurn = false
    })
    start()
  }

  /** Undefined when there is no room. */
  start(file: LogFile, position: number, length: number): AheadRange | undefined {
    const startedMs = this.#world.clock.monotonicMs()
    for (const oldest of this.#ranges) {
      if (this.#bytes + length <= this.#limitBytes || startedMs - oldest.startedMs < ABANDONED_MS) break
      this.drop(oldest)
    }
    if (this.#bytes + length > this.#limitBytes) return undefined
    const buffer = this.#buffers.take(length)
    const done = file.read(position, buffer, 0, length).catch(() => -1)
    const range = { buffer, length, startedMs, done }
    this.#ranges.add(range)
    this.#bytes += length
    return range
  }

  /** Takes the range with its buffer; false when it was dropped to make room. */
  take(range: AheadRange): boolean {
    if (!this.#ranges.delete(range)) return false
    this.#bytes -= range.length
    return true
  }

  drop(range: AheadRange): void {
    const { buffer } = range
    if (this.#forget(range)) void range.done.then(() => this.#buffers.release(buffer))
  }

  /**
   * Drops the ranges of readers that have left. Their buffers are not pooled, because they were unused for long enough.
   */
  trim(nowMs: number): void {
    for (const range of this.#ranges) {
      if (nowMs - range.startedMs >= UNUSED_MEMORY_MS) this.#forget(range)
    }
  }

  #forget(range: AheadRange): boolean {
    if (!this.take(range)) return false
    range.buffer = NO_BYTES
    return true
  }
}
