// Counts the jobs in ranges of a queue's log during one leader epoch, so that a burst that fits its rate is not paced.
//
// An offset may also be a transaction marker, a held job or an aborted record. This reads each part of the log once,
// and only as far as a question needs. An offset that has not been read counts as a job.
import { countWhile } from '@odradek/base'
import type { PartitionLog } from '@odradek/storage'
import type { World } from '@odradek/world'
import { splitIntoRuns } from '../../share/batch-ranges.ts'
import type { OffsetRange } from '../../share/shared-records.ts'
import { viewLog } from '../backlog/log-view.ts'
import { readBatches } from '../backlog/unfinished-records.ts'

interface JobOffsetsOptions {
  readonly world: World
  readonly partition: { readonly log: PartitionLog }
  /** Called when a count may have become lower. */
  readonly onRead: () => void
}

/** Offsets without a job. `total` includes those of all earlier holes. */
interface Hole {
  readonly firstOffset: number
  readonly endOffset: number
  readonly total: number
}

export class JobOffsets {
  readonly #options: JobOffsetsOptions
  #holes: Hole[] = []
  #readEnd = 0
  #isReading = false

  constructor(options: JobOffsetsOptions) {
    this.#options = options
  }

  /** True if the sorted `ranges` may have more than `countMax` jobs. If that is uncertain, it begins to read the log. */
  mayExceed(ranges: readonly OffsetRange[], countMax: number): boolean {
    let [possible, certain] = [0, 0]
    for (const { firstOffset, lastOffset } of ranges) {
      const before = this.#countBefore(firstOffset)
      possible += this.#countBefore(lastOffset + 1) - before
      if (firstOffset < this.#readEnd) certain += this.#countBefore(Math.min(lastOffset + 1, this.#readEnd)) - before
      if (certain > countMax) return true
    }
    if (possible <= countMax) return false

    if (!this.#isReading) void this.#read(ranges, countMax + 1 - certain)
    return true
  }

  /** Only the difference between two results has a meaning. */
  #countBefore(offset: number): number {
    const holes = this.#holes
    if (holes.length === 0) return offset

    const at = countWhile(holes.length, (index) => holes[index].firstOffset < offset)
    const { firstOffset, endOffset, total } = holes[Math.max(0, at - 1)]
    return offset - total + Math.max(0, endOffset - Math.max(offset, firstOffset))
  }

  /** Reads until it has found `missing` further jobs. */
  async #read(ranges: readonly OffsetRange[], missing: number): Promise<void> {
    const { world, partition, onRead } = this.#options
    this.#isReading = true
    this.#forgetBefore(ranges[0].firstOffset)

    const firstOffset = Math.max(this.#readEnd, ranges[0].firstOffset)
    const endOffset = ranges[ranges.length - 1].lastOffset + 1
    this.#readEnd = firstOffset
    try {
      const pause = world.scheduler.slices('delivery')
      const view = { ...viewLog(partition.log, async () => pause()), isCommitted: true }
      let found = 0
      for await (const batches of readBatches(view, [{ firstOffset, lastOffset: endOffset - 1 }])) {
        const runs = splitIntoRuns(batches, new Set(), { findsGaps: true }).filter((run) => run.isDeliverable)
        for (const jobs of runs.flatMap((run) => run.batches)) {
          if (jobs.lastOffset < this.#readEnd || jobs.firstOffset >= endOffset) continue

          this.#addHole(jobs.firstOffset)
          found += jobs.lastOffset + 1 - this.#readEnd
          this.#readEnd = jobs.lastOffset + 1
        }
        if (found >= missing) return
      }
      this.#addHole(endOffset)
    } catch {
      // The fetches report a log that cannot be read. Until they have passed these offsets, the queue is paced.
      this.#readEnd = Math.max(this.#readEnd, endOffset)
    } finally {
      this.#isReading = false
      onRead()
    }
  }

  #addHole(endOffset: number): void {
    const firstOffset = this.#readEnd
    if (endOffset <= firstOffset) return

    this.#holes.push({ firstOffset, endOffset, total: (this.#holes.at(-1)?.total ?? 0) + endOffset - firstOffset })
    this.#readEnd = endOffset
  }

  /** The group has passed these holes. They are dropped once they are the majority. */
  #forgetBefore(offset: number): void {
    const passed = countWhile(this.#holes.length, (at) => this.#holes[at].endOffset <= offset)
    if (passed > this.#holes.length / 2) this.#holes = this.#holes.slice(passed)
  }
}
