// Copies one partition. The copy extends the previous backup's series, starts a new series, or fails without affecting
// other partitions.
import { KafkaError } from '@odradek/client'
import type { SavedPartition } from '../archive/manifest.ts'
import { type Base, findEpochToCheck } from '../catalog/history.ts'
import type { BackupJob } from '../job.ts'
import { findEndOfEpoch } from '../leaders.ts'
import { type Advance, hasCode } from '../steps.ts'
import { type Flaw, Series } from './series.ts'
import type { SourceLog } from './source-log.ts'

const WASTED_COPIES_MAX = 4
const NO_COPY: SavedPartition = { series: 0, startOffset: 0, cutOffset: 0, endOffset: 0, leaderEpoch: -1 }

export class PartitionCopy {
  readonly source: SourceLog
  /** Why the partition cannot be read. The backup continues without it. */
  failure: string | undefined
  /** Records were removed before the last `run` read them, and their replacements may be after the cut. */
  wasOvertaken = false
  readonly #job: BackupJob
  readonly #base: Base | undefined
  #series: Series
  #epochEndOffset = -1
  /** The series that this run has abandoned. */
  readonly #abandoned: { series: Series; flaw: Flaw }[] = []

  constructor(job: BackupJob, source: SourceLog) {
    const base = job.next.findBase(source.name)
    this.source = source
    this.#job = job
    this.#base = base
    this.#series = new Series(job, source, base?.saved.series ?? 0, base?.saved)
  }

  /** The bytes written in this run. */
  get bytes(): number {
    return this.#abandoned.reduce((sum, { series }) => sum + series.bytes, this.#series.bytes)
  }

  /** The previous backup's copy, or undefined if the partition is being copied from the beginning again. */
  get continued(): SavedPartition | undefined {
    const saved = this.#base?.saved
    return saved?.series === this.#series.number && !this.#job.isFull ? saved : undefined
  }

  /** The log has different records than an earlier copy. */
  get hasDiverged(): boolean {
    return this.#abandoned.some(({ flaw }) => flaw === 'diverged')
  }

  get wasRepaired(): boolean {
    return this.#series.wasRefilled || this.#abandoned.some(({ flaw }) => flaw === 'damaged')
  }

  get missedOffsets(): number {
    return this.#abandoned.reduce((sum, { series }) => sum + series.missedOffsets, this.#series.missedOffsets)
  }

  get newOffsets(): number {
    return this.failure === undefined ? this.#offsetsFrom(this.continued?.endOffset ?? 0) : 0
  }

  get remainingOffsets(): number {
    return this.#offsetsFrom(this.#series.saved.endOffset)
  }

  get saved(): SavedPartition {
    const { listed, epoch } = this.source
    const sharesEnd = this.#series.sharesEndOfBase || this.#abandoned.at(0)?.series.sharesEndOfBase
    const history = this.#job.next.partitionFields(this.#base, {
      records: this.hasDiverged ? 'diverged' : sharesEnd ? 'continues' : 'unknown',
      logStartOffset: listed.start,
      leaderEpoch: epoch.first,
      hasLeaderChangedDuringCopy: epoch.hasChanged ?? false,
      epochEndOffset: this.#epochEndOffset
    })
    if (this.failure === undefined) return { ...this.#series.saved, ...history }

    const failure = { reason: this.failure, lastGoodMs: this.#base?.timeMs }
    return { ...(this.#base?.saved ?? NO_COPY), divergedAt: history.divergedAt, failure }
  }

  /** Collects the evidence that needs no records, for a dry run. */
  async preview(): Promise<void> {
    this.#series.skipDeleted()
    await this.unlessUnavailable(() => this.#readEpochEnd())
  }

  /** Copies up to the listed end offset. */
  async run(advance: Advance): Promise<void> {
    this.wasOvertaken = false
    await this.unlessUnavailable(async () => {
      await this.#readEpochEnd()

      // The loop terminates: an empty series has no flaw, and at most WASTED_COPIES_MAX written series are abandoned.
      while (this.failure === undefined) {
        const flaw = await this.#update(advance)
        if (flaw === undefined) return
        this.#beginNextSeries(flaw)
      }
    })
  }

  /** A cluster error fails only this partition. Any other error, such as a failed write, fails the backup. */
  async unlessUnavailable(work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (error) {
      if (!(error instanceof KafkaError) || this.#job.cluster.isClosed) throw error
      this.failure = error.message
    }
  }

  /** Unlike records, leader epochs reveal a truncation even after compaction. */
  async #readEpochEnd(): Promise<void> {
    const epoch = this.#base && findEpochToCheck(this.#base, this.source.epoch.first)
    if (epoch === undefined) return

    // Retention raises the reported offset, so keep the lowest value.
    const endOffset = await findEndOfEpoch(this.#job.cluster, this.source.name, epoch)
    const isLower = endOffset >= 0 && endOffset < this.#epochEndOffset
    if (this.#epochEndOffset < 0 || isLower) this.#epochEndOffset = endOffset
  }

  /** Updates the series, and follows the log start offset while retention advances it towards the listed end offset. */
  async #update(advance: Advance): Promise<Flaw | undefined> {
    const { listed, traits, isCompacted } = this.source
    const gapsBefore = this.#series.gaps
    for (;;) {
      try {
        const flaw = await this.#series.update(advance)
        this.wasOvertaken ||= isCompacted && this.#series.gaps > gapsBefore
        return flaw
      } catch (error) {
        if (!hasCode(error, 'OFFSET_OUT_OF_RANGE')) throw error
        const startOffset = await this.source.listOffset('earliest')
        if (startOffset <= listed.start) throw error

        listed.start = startOffset
        this.wasOvertaken ||= traits.movesRecords
      }
    }
  }

  #beginNextSeries(flaw: Flaw): void {
    this.#abandoned.push({ series: this.#series, flaw })
    if (this.#abandoned.filter(({ series }) => series.bytes > 0).length >= WASTED_COPIES_MAX)
      this.failure = `Its records changed during each of ${WASTED_COPIES_MAX} copies. Raise its delete.retention.ms.`
    this.#series = new Series(this.#job, this.source, this.#series.number + 1)
  }

  #offsetsFrom(offset: number): number {
    const { start, end } = this.source.listed
    return Math.max(0, end - Math.max(start, offset))
  }
}
