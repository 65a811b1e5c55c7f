// A series is a folder of chunks that share one history of a partition. Its base is the part that the previous backup
// contains.
//
// A series is extended only with evidence that the log is unchanged (evidence.ts). Otherwise `update` returns a flaw,
// and the partition is copied into a new series. Earlier backups keep their series.
import type { Chunk } from '../archive/archive.ts'
import type { SavedLog, SavedPartition, Tail } from '../archive/manifest.ts'
import { findMissingRanges, type OffsetRange } from '../archive/ranges.ts'
import type { BackupJob } from '../job.ts'
import { type Advance, hasCode, suppressUnhandledRejection } from '../steps.ts'
import { compare, hasTail, takeTail } from './evidence.ts'
import { hasGaps, type Piece, recordCount, type SourceLog } from './source-log.ts'

export type Flaw =
  /** The cluster has different records at the saved offsets. */
  | 'diverged'
  /** Chunks are missing or damaged, and the cluster no longer has exactly the same records. */
  | 'damaged'
  /** There is not enough evidence, for example because a key has vanished without a tombstone. */
  | 'unproven'
  /** Compaction has removed most of the saved records, which a restore would have to write. */
  | 'outgrown'

/** A series with fewer removed records is not worth a new copy. */
const OUTGROWN_RECORDS_MIN = 10_000
/** After a pause this long between two fetches, the leader may have been restarted with a rolled-back log. */
const PAUSE_MS = 250

export class Series {
  readonly number: number
  /** The bytes written in this run. */
  bytes = 0
  /** The number of fetches in this run that contained offsets without a record. */
  gaps = 0
  /** The number of offsets that the cluster deleted before they were copied into this series. */
  missedOffsets = 0
  wasRefilled = false
  /** The cluster still has the last batch of the base, which proves that both have the same history. */
  sharesEndOfBase = false
  readonly #job: BackupJob
  readonly #source: SourceLog
  readonly #base: SavedPartition | undefined
  /** The chunks cover all offsets from `#startOffset` to `#endOffset`. */
  #startOffset: number
  #endOffset: number
  #leaderEpoch: number
  #tail: Tail | undefined
  /** The offset at which the next periodic comparison is due. Set only for a compacted log. */
  #compareAtOffset: number | undefined
  #needsComparison = false
  /** The offsets at which the series was extended although compaction had changed the preceding batches. */
  readonly #seams = new Set<number>()
  #isOpen = false
  #lastFetchMs = -Infinity

  constructor(job: BackupJob, source: SourceLog, number: number, base?: SavedPartition) {
    this.number = number
    this.#job = job
    this.#source = source
    this.#base = base
    this.#startOffset = base?.startOffset ?? 0
    this.#endOffset = base?.endOffset ?? 0
    this.#leaderEpoch = base?.leaderEpoch ?? -1
    this.#tail = base?.tail
    this.#compareAtOffset = base?.compareAtOffset
  }

  get saved(): SavedPartition {
    return {
      series: this.number,
      startOffset: this.#startOffset,
      cutOffset: this.#source.listed.cut,
      endOffset: this.#endOffset,
      leaderEpoch: this.#leaderEpoch,
      tail: this.#tail,
      compareAtOffset: this.#compareAtOffset
    }
  }

  get #log(): SavedLog {
    return { ...this.#source.name, ...this.saved }
  }

  get #isEmpty(): boolean {
    return this.#startOffset === this.#endOffset
  }

  /** Extends the series to the listed offsets. Safe to call again, even after it has thrown. */
  async update(advance: Advance): Promise<Flaw | undefined> {
    const { listed, isCompacted } = this.#source
    if (this.#endOffset > Math.max(listed.start, listed.end)) return 'diverged'
    // Deleted records have reappeared, for example after a rollback of the data directory.
    if (listed.start < this.#startOffset) return await this.#abandon()

    this.skipDeleted()
    if (listed.start >= listed.end) return undefined

    const flaw = (await this.#open()) ?? (await this.#copyNew(advance))
    if (flaw !== undefined) return flaw

    const isComparisonDue = isCompacted && this.#endOffset >= (this.#compareAtOffset ?? 0)
    return this.#needsComparison || isComparisonDue ? await this.#compare() : undefined
  }

  /** Advances the series to the log start offset. */
  skipDeleted(): void {
    const { listed } = this.#source
    this.#startOffset = listed.start
    if (listed.start <= this.#endOffset) return

    if (this.#base !== undefined || this.#isOpen) this.missedOffsets += listed.start - this.#endOffset
    this.#endOffset = listed.start
    this.#leaderEpoch = -1
    this.#tail = undefined
  }

  /** Checks the existing chunks of the series, once per run. */
  async #open(): Promise<Flaw | undefined> {
    if (this.#isOpen) return undefined

    const chunks = await this.#job.archive.listChunks(this.#log)
    // If the topic is no longer compacted, nothing would remove the superseded values of this series after a restore.
    const hasEndedCompaction = this.#compareAtOffset !== undefined && !this.#source.isCompacted
    const isUnwanted = this.#job.isFull || hasEndedCompaction
    if (isUnwanted && (chunks.length > 0 || !this.#isEmpty)) return await this.#abandon()

    const missing = findMissingRanges(chunks, this.#log)
    const flaw = (await this.#checkHistory()) ?? (await this.#refill(missing)) ?? (await this.#adopt(chunks))
    this.#isOpen = flaw === undefined
    return flaw
  }

  /**
   * Abandons a series that cannot be extended. Its history is still checked, because the series may be the last copy of
   * lost records.
   */
  async #abandon(): Promise<Flaw> {
    const flaw = await this.#checkHistory()
    return flaw === 'diverged' ? flaw : 'unproven'
  }

  async #checkHistory(): Promise<Flaw | undefined> {
    if (this.#isEmpty) return undefined

    // A version 1 backup has no tail, and retention may have deleted part of a saved tail.
    const tail = this.#tail !== undefined && this.#tail.startOffset >= this.#startOffset ? this.#tail : undefined
    const isSame = tail !== undefined && (await hasTail(this.#source, tail, this.#endOffset))
    this.#lastFetchMs = this.#job.cluster.world.clock.monotonicMs()
    if (isSame) {
      this.sharesEndOfBase ||= this.#endOffset === this.#base?.endOffset
      return undefined
    }
    if (!this.#source.isCompacted) return tail === undefined ? await this.#compare() : 'diverged'

    // Compaction also changes tails. The comparison needs the new records, so it runs after they are copied.
    this.#needsComparison = true
    this.#seams.add(this.#endOffset)
    return undefined
  }

  /**
   * Copies lost chunks again. Earlier backups share these chunks, so the records must be exactly the same as before.
   */
  async #refill(missing: readonly OffsetRange[]): Promise<Flaw | undefined> {
    for (const range of missing) {
      if (this.#needsComparison) return 'damaged'
      for await (const piece of this.#source.read(range)) {
        if (this.#mayLackTombstones(piece)) return 'damaged'
        await this.#write(piece)
      }
      this.wasRefilled = true
    }
    return undefined
  }

  /** Reuses the chunks of interrupted runs. */
  async #adopt(chunks: readonly Chunk[]): Promise<Flaw | undefined> {
    const baseEndOffset = this.#endOffset
    for (const chunk of chunks.toSorted((a, b) => a.startOffset - b.startOffset)) {
      if (chunk.isDamaged || chunk.endOffset <= baseEndOffset) continue
      const batches = await this.#job.archive.checkChunk(chunk)
      if (batches === undefined) continue

      // A non-contiguous chunk may belong to a different history, and a reader would use it later.
      const continues = this.#isEmpty ? chunk.startOffset <= this.#endOffset : chunk.startOffset === this.#endOffset
      if (!continues) return 'unproven'
      if (chunk.endOffset > this.#source.listed.end) return 'diverged'

      const piece = { ...chunk, batches }
      this.#needsComparison ||= this.#source.isCompacted || this.#mayLackTombstones(piece)
      this.#extend(piece)
    }
    if (this.#endOffset === baseEndOffset) return undefined

    // If their tail does not match, these chunks could give a point-in-time restore the records of a different history.
    const flaw = await this.#checkHistory()
    return flaw ?? (this.#seams.has(this.#endOffset) ? 'unproven' : undefined)
  }

  async #copyNew(advance: Advance): Promise<Flaw | undefined> {
    const { clock } = this.#job.cluster.world
    const { listed, traits, isCompacted } = this.#source
    // A reader sees every tombstone if it reads the log from start to end within delete.retention.ms.
    const seesTombstonesUntilMs = this.#isEmpty ? clock.monotonicMs() + (traits.tombstoneMs ?? Infinity) : -Infinity
    let records = 0
    let writing: Promise<void> | undefined
    try {
      for await (const piece of this.#source.read({ startOffset: this.#endOffset, endOffset: listed.end })) {
        // Compaction never merges batches, so within one history no batch can span the end of a saved batch.
        const followsBatch = !this.#isEmpty || this.#tail !== undefined
        if (followsBatch && piece.batches[0]?.baseOffset < piece.startOffset) return 'diverged'

        const hasPaused = clock.monotonicMs() - this.#lastFetchMs > PAUSE_MS
        const hasNewLeader = piece.batches.at(0)?.partitionLeaderEpoch !== this.#leaderEpoch
        this.#lastFetchMs = clock.monotonicMs()
        await writing
        const flaw = hasPaused || hasNewLeader ? await this.#checkHistory() : undefined
        if (flaw !== undefined) return flaw

        if (this.#mayLackTombstones(piece)) {
          this.gaps++
          this.#needsComparison ||= !this.#isEmpty && clock.monotonicMs() > seesTombstonesUntilMs
        }

        // The next piece is fetched while this one is written.
        writing = suppressUnhandledRejection(this.#write(piece))
        this.#extend(piece)
        records += recordCount(piece)
        advance(piece.endOffset - piece.startOffset)
      }
    } finally {
      await writing
    }

    if (isCompacted && this.#compareAtOffset === undefined) this.#planComparison(records)
    return undefined
  }

  /**
   * Whether the gaps in `piece` may come from compaction, under the current or an earlier cleanup policy. A topic with
   * delayed records (`deliverAt`) has gaps for other reasons, and cannot be compacted.
   */
  #mayLackTombstones(piece: Piece): boolean {
    const { traits, isCompacted } = this.#source
    return hasGaps(piece) && (isCompacted || !traits.hasOwnGaps)
  }

  #extend({ endOffset, batches }: Piece): void {
    this.#endOffset = endOffset
    this.#leaderEpoch = batches.at(-1)?.partitionLeaderEpoch ?? -1
    this.#tail = takeTail(batches) ?? this.#tail
  }

  async #write({ startOffset, endOffset, batches, release }: Piece): Promise<void> {
    const { archive, cluster, lease } = this.#job
    const last = batches.at(-1)
    const bytes = last?.buffer.subarray(batches[0].position, last.end) ?? Buffer.alloc(0)

    await lease?.confirm()
    await archive.writeChunk(this.#log, { startOffset, endOffset, timeMs: cluster.world.clock.now() }, bytes)
    this.bytes += bytes.length
    release?.()
  }

  async #compare(): Promise<Flaw | undefined> {
    try {
      const found = await compare(this.#source, this.#job.archive.borrow(this.#log), {
        ...this.#log,
        seams: [...this.#seams],
        baseEndOffset: this.#base?.endOffset ?? 0
      })
      if (found.verdict !== 'same') return found.verdict
      if (this.#base !== undefined && found.removed > Math.max(found.kept, OUTGROWN_RECORDS_MIN)) return 'outgrown'

      this.#needsComparison = false
      this.#seams.clear()
      this.sharesEndOfBase ||= found.sharesEndOfBase
      this.#tail = found.tail
      if (this.#source.isCompacted) this.#planComparison(found.kept)
      return undefined
    } catch (error) {
      if (hasCode(error, 'BACKUP_DAMAGED')) return 'damaged'
      throw error
    }
  }

  /**
   * A series that is always copied before compaction shows no gaps, and would grow forever without periodic
   * comparisons.
   */
  #planComparison(records: number): void {
    this.#compareAtOffset = this.#endOffset + Math.max(records, OUTGROWN_RECORDS_MIN)
  }
}
