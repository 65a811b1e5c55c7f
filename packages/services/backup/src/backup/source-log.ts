// Reads one partition from the cluster.
import { partitionKey } from '@odradek/client/internal'
import type { RecordBatch } from '@odradek/protocol'
import type { OffsetRange } from '../archive/ranges.ts'
import type { BackupJob } from '../job.ts'
import { fetchBatches, type LogName } from '../leaders.ts'

export interface LogTraits {
  /** delete.retention.ms of a compacted topic. */
  readonly tombstoneMs: number | undefined
  /**
   * The broker copies live data (delayed records, snapshots) to the log end before it advances the log start offset.
   */
  readonly movesRecords: boolean
  /** Offset gaps in this log do not indicate an earlier compaction. */
  readonly hasOwnGaps: boolean
}

/** All batches of the log in an offset range. They are contiguous in one buffer. */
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
  /** The leader epoch of the first offset listing, and whether a later listing returned a different epoch. */
  readonly epoch: { first?: number; hasChanged?: boolean } = {}
  readonly #job: BackupJob

  constructor(job: BackupJob, name: LogName, traits: LogTraits) {
    this.#job = job
    this.name = name
    this.traits = traits
  }

  /** For example, `orders-0`. */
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
    const onBorrowed = (returnToPool: () => void): void => {
      release = returnToPool
    }
    const fetchOptions = {
      maxBytes: options.maxBytes,
      mayBeEmpty: options.mayEndEarly,
      buffers: this.#job.buffers,
      onBorrowed
    }

    for (let { startOffset } = range; startOffset < range.endOffset;) {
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
