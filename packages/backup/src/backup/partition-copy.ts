// One partition of a backup: it continues the series of the last backup, begins another one, or fails by itself.
import { KafkaError } from '@odradek/client'
import type { SavedPartition } from '../archive/manifest.ts'
import type { BackupJob } from '../job.ts'
import { findEndOfEpoch } from '../leaders.ts'
import { type Advance, hasCode } from '../steps.ts'
import type { Base } from './earlier-backups.ts'
import { type Flaw, Series } from './series.ts'
import type { SourceLog } from './source-log.ts'

const WASTED_COPIES_MAX = 4
const NO_COPY: SavedPartition = { series: 0, startOffset: 0, cutOffset: 0, endOffset: 0, leaderEpoch: -1 }

/** The other flaws are the ordinary results of compaction. */
const WARNINGS: Partial<Record<Flaw, string>> = {
  diverged: 'has lost records that an earlier backup has',
  damaged: 'has missing or damaged chunks in the backup'
}

export class PartitionCopy {
  readonly source: SourceLog
  /** Why the partition cannot be read. The backup goes on without it. */
  failure: string | undefined
  /** Records were removed before the last `run` had read them, and those that replace them may lie after the cut. */
  wasOvertaken = false
  readonly #job: BackupJob
  readonly #base: Base | undefined
  #series: Series
  #hasDiverged = false
  /** The series that this run has written to and given up. */
  readonly #wasted: Series[] = []

  constructor(job: BackupJob, source: SourceLog, base: Base | undefined) {
    this.source = source
    this.#job = job
    this.#base = base
    this.#series = new Series(job, source, base?.saved.series ?? 0, base?.saved)
  }

  /** What this run has written. */
  get bytes(): number {
    return this.#wasted.reduce((sum, { bytes }) => sum + bytes, this.#series.bytes)
  }

  /** What the last backup had, unless the partition is copied from its start again. */
  get continued(): SavedPartition | undefined {
    const saved = this.#base?.saved
    return saved?.series === this.#series.number && !this.#job.isFull ? saved : undefined
  }

  /** The log has other records than an earlier copy. */
  get hasDiverged(): boolean {
    return this.#hasDiverged
  }

  get newOffsets(): number {
    return this.failure === undefined ? this.#offsetsFrom(this.continued?.endOffset ?? 0) : 0
  }

  get missingOffsets(): number {
    return this.#offsetsFrom(this.#series.saved.endOffset)
  }

  get saved(): SavedPartition {
    if (this.failure !== undefined) {
      return { ...(this.#base?.saved ?? NO_COPY), failure: { reason: this.failure, lastGoodMs: this.#base?.timeMs } }
    }

    const provenSince = this.#continuesHistory() ? this.#base?.saved.provenSince : this.#job.number
    return { ...this.#series.saved, provenSince, listedEpoch: this.source.epoch.first }
  }

  /** Copies up to the listed end. */
  async run(advance: Advance): Promise<void> {
    this.wasOvertaken = false
    await this.unlessUnavailable(async () => {
      this.#hasDiverged ||= await this.#wasTruncated()

      // The loop ends: a new series has no flaw until it is written to, and only a few written ones are given up.
      while (this.failure === undefined) {
        const flaw = await this.#update(advance)
        if (flaw === undefined) return
        this.#beginNextSeries(flaw)
      }
    })
  }

  /** An error of the cluster fails this partition. Any other, as one of the location, fails the backup. */
  async unlessUnavailable(work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (error) {
      if (!(error instanceof KafkaError) || this.#job.cluster.isClosed) throw error
      this.failure = error.message
    }
  }

  /**
   * Whether a later leader has begun below the end of the base. Unlike records, epochs show that after compaction too.
   */
  async #wasTruncated(): Promise<boolean> {
    const saved = this.#base?.saved
    if (saved === undefined || saved.leaderEpoch < 0 || saved.listedEpoch === this.source.epoch.first) return false

    const endOffset = await findEndOfEpoch(this.#job.cluster, this.source.name, saved.leaderEpoch)
    return endOffset >= 0 && endOffset < saved.endOffset
  }

  /**
   * Whether the log has been one history since its base. Where the base's last records are gone, the metadata can show
   * it: a cluster that has the time of that backup has not returned to older metadata, so its epochs have not repeated,
   * and a leader that lost records would have got a new one.
   */
  #continuesHistory(): boolean {
    if (this.#base === undefined || this.#hasDiverged) return false
    if (this.#base.saved.endOffset === 0 || this.#series.sharesEndOfBase) return true

    const { first, hasChanged } = this.source.epoch
    const hasSameLeader = first !== undefined && first === this.#base.saved.listedEpoch && !hasChanged
    return hasSameLeader && this.#job.lastBackupMs === this.#base.timeMs
  }

  /** Updates the series, and follows the log's start while retention moves it towards the listed end. */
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
    this.#hasDiverged ||= flaw === 'diverged'

    const warning = WARNINGS[flaw]
    if (warning !== undefined)
      this.#job.reporter.warn(`${this.source.key} ${warning}, and is copied from its start again.`)

    if (this.#series.bytes > 0) this.#wasted.push(this.#series)
    if (this.#wasted.length >= WASTED_COPIES_MAX)
      this.failure = `Its records changed during each of ${WASTED_COPIES_MAX} copies. Raise its delete.retention.ms.`
    this.#series = new Series(this.#job, this.source, this.#series.number + 1)
  }

  #offsetsFrom(offset: number): number {
    const { start, end } = this.source.listed
    return Math.max(0, end - Math.max(start, offset))
  }
}
