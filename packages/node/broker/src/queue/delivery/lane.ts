// The order of the due jobs of one priority and group (docs/internals/queue.md). It uses no clock.
//
// A retry was at the head of its lane once, so it is ahead of all jobs that have not run. The two kinds alternate.
// Entries that are no longer valid leave a heap when they reach its top, and an entry may be in a heap twice.
import { Heap } from '@odradek/base'
import type { JobEntry } from './held-group.ts'

/** Drops the invalid entries at the top of a heap, and returns the first valid one. */
export type FindFirst = (heap: Heap<JobEntry>) => JobEntry | undefined

export const createHeap = () => new Heap<JobEntry>((a, b) => a.dueMs - b.dueMs || a.offset - b.offset)

export const isRetry = ({ earlierRun }: JobEntry): boolean => earlierRun !== undefined

const findPosition = ({ earlierRun }: JobEntry): number => earlierRun?.firstOffset ?? -1

export class Lane {
  readonly group: string
  /** True if the last released job was a retry. */
  wasRetry = false
  /** The number of entries, which the owner maintains. */
  size = 0
  #firstRuns = createHeap()
  /** Most lanes never have a retry. */
  #retries: Retries | undefined

  constructor(group: string) {
    this.group = group
  }

  add(entry: JobEntry): void {
    if (isRetry(entry)) {
      this.#retries ??= new Retries()
      this.#retries.add(entry)
    } else this.#firstRuns.add(entry)
  }

  findNext(findFirst: FindFirst, wasRetry = this.wasRetry): JobEntry | undefined {
    const firstRun = findFirst(this.#firstRuns)
    return wasRetry && firstRun !== undefined ? firstRun : (this.#retries?.findNext(findFirst) ?? firstRun)
  }

  onReleased(entry: JobEntry, nowMs: number): void {
    this.wasRetry = isRetry(entry)
    if (this.wasRetry) this.#retries?.onReleased(entry, nowMs)
  }

  /** Removes the entries, and keeps the turns. */
  clear(): void {
    this.size = 0
    this.#firstRuns = createHeap()
    this.#retries?.clear()
  }
}

/** In the order of their first runs. None overtakes another twice, because jobs that poll would starve later ones. */
class Retries {
  #byPosition = Retries.#createByPosition()
  #byDueTime = createHeap()
  /** When the job at each position was last released, in ascending order of that time. */
  readonly #releasedMs = new Map<number, number>()

  static #createByPosition(): Heap<JobEntry> {
    return new Heap((a, b) => findPosition(a) - findPosition(b) || a.offset - b.offset)
  }

  add(entry: JobEntry): void {
    this.#byPosition.add(entry)
    this.#byDueTime.add(entry)
  }

  findNext(findFirst: FindFirst): JobEntry | undefined {
    const first = findFirst(this.#byPosition)
    const longestDue = findFirst(this.#byDueTime)
    if (first === undefined || longestDue === undefined) return first ?? longestDue

    const hasOvertaken = (this.#releasedMs.get(findPosition(first)) ?? -Infinity) >= longestDue.dueMs
    return hasOvertaken ? longestDue : first
  }

  onReleased(entry: JobEntry, nowMs: number): void {
    this.#releasedMs.delete(findPosition(entry))
    this.#releasedMs.set(findPosition(entry), nowMs)

    // An earlier release has overtaken none of the retries that wait now.
    const sinceMs = Math.min(entry.dueMs, this.#byDueTime.first?.dueMs ?? Infinity)
    for (const [position, releasedMs] of this.#releasedMs) {
      if (releasedMs >= sinceMs) return
      this.#releasedMs.delete(position)
    }
  }

  clear(): void {
    this.#byPosition = Retries.#createByPosition()
    this.#byDueTime = createHeap()
  }
}
