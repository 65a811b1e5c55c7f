// One partition as the cluster has it.
import { partitionKey } from '@odradek/client/admin'
import type { RecordBatch } from '@odradek/protocol'
import type { OffsetRange } from '../archive/ranges.ts'
import type { BackupJob } from '../job.ts'
import { fetchBatches, type LogName } from '../leaders.ts'

export interface LogTraits {
  /** delete.retention.ms of a compacted topic. */
  readonly tombstoneMs: number | undefined
  /** The broker writes what it still needs to the log's end before it deletes the start: delayed records, snapshots. */
  readonly movesRecords: boolean
  /** Gaps in the offsets are no sign of an earlier compaction. */
  readonly hasOwnGaps: boolean
}

/** All batches that the log has in a range. They lie side by side in one buffer. */
export interface Piece extends OffsetRange {
  readonly batches: readonly RecordBatch[]
  /** Lets a later fetch overwrite the buffer. */
  readonly release?: () => void
}

export const recordCount = ({ batches }: Piece): number => batches.reduce((sum, { count }) => sum + count, 0)
export const hasGaps = (piece: Piece): boolean => recordCount(piece) < piece.endOffset - piece.startOffset

export class SourceLog {
  readonly name: LogName
  readonly traits: LogTraits
  /** The backup sets these offsets as it lists them. */
  readonly listed = { start: 0, cut: 0, end: 0 }
  /** The leader epoch with the first listed offset, and whether a later one came with another. */
  readonly epoch: { first?: number; hasChanged?: boolean } = {}
  readonly #job: BackupJob

  constructor(job: BackupJob, name: LogName, traits: LogTraits) {
    this.#job = job
    this.name = name
    this.traits = traits
  }

  /** As `orders-0`. */
  get key(): string {
    return partitionKey(this.name.topic, this.name.partition)
  }

  get isCompacted(): boolean {
    return this.traits.tombstoneMs !== undefined
  }

  noteEpoch(leaderEpoch: number | undefined): void {
    this.epoch.first ??= leaderEpoch
    this.epoch.hasChanged ||= leaderEpoch !== this.epoch.first
  }

  /**
   * With `mayEndEarly`, an empty response ends the range: an older Kafka's compaction can remove a log's last batch.
   */
  async *read(range: OffsetRange, options: { maxBytes?: number; mayEndEarly?: boolean } = {}): AsyncGenerator<Piece> {
    let release: Piece['release']
    const onBorrowed = (giveBack: () => void): void => {
      release = giveBack
    }
    const fetchOptions = {
      maxBytes: options.maxBytes,
      mayBeEmpty: options.mayEndEarly,
      buffers: this.#job.buffers,
      onBorrowed
    }

    for (let { startOffset } = range; startOffset < range.endOffset; ) {
      const fetched = await fetchBatches(this.#job.cluster, this.name, startOffset, fetchOptions)
      const batches = fetched.filter(({ nextOffset }) => nextOffset <= range.endOffset)
      const endOffset = batches.at(-1)?.nextOffset ?? range.endOffset
      yield { startOffset, endOffset, batches, release }
      startOffset = endOffset
    }
  }

  async listOffset(spec: 'earliest' | 'latest'): Promise<number> {
    const { topic, partition } = this.name
    const { values, errors } = await this.#job.admin.listOffsets([{ topic, partition, spec }]).outcomes()
    for (const error of errors.values()) throw error
    return values.get(this.key)!.offset
  }
}
