// A series is one folder of chunks with one history of a partition. Its base is what the last backup had of it.
//
// A series is continued only with evidence (evidence.ts). Without it `update` returns a flaw, and the partition is
// copied into the next series. Earlier backups keep theirs.
import type { Chunk } from '../archive/archive.ts'
import type { SavedLog, SavedPartition, Tail } from '../archive/manifest.ts'
import { findMissingRanges, type OffsetRange } from '../archive/ranges.ts'
import type { BackupJob } from '../job.ts'
import { type Advance, awaitedLater, hasCode } from '../steps.ts'
import { compare, hasTail, takeTail } from './evidence.ts'
import { hasGaps, type Piece, recordCount, type SourceLog } from './source-log.ts'

export type Flaw =
  /** The cluster has different records at the saved offsets. */
  | 'diverged'
  /** Chunks are missing or damaged, and the cluster no longer has just what they had. */
  | 'damaged'
  /** The evidence is lacking, for example because a key has vanished without a tombstone. */
  | 'unproven'
  /** Compaction has removed most of the saved records, which a restore would have to write. */
  | 'outgrown'

/** A series with fewer removed records is not worth a new copy. */
const OUTGROWN_RECORDS_MIN = 10_000
/** After such a pause between two fetches, the leader may have been restarted with a rolled-back log. */
const PAUSE_MS = 250

export class Series {
  readonly number: number
  /** What this run has written. */
  bytes = 0
  /** Counts the fetches of this run that had offsets without a record. */
  gaps = 0
  /** The offsets that the cluster deleted before this series had them. */
  missedOffsets = 0
  wasRefilled = false
  /** The cluster still has the last batch of the base, which proves that both have the same history. */
  sharesEndOfBase = false
  readonly #job: BackupJob
  readonly #source: SourceLog
  readonly #base: SavedPartition | undefined
  /** The chunks have all offsets from `#startOffset` to `#endOffset`. */
  #startOffset: number
  #endOffset: number
  #leaderEpoch: number
  #tail: Tail | undefined
  /** When the next periodic comparison is due. Only the series of a compacted log has one. */
  #compareAtOffset: number | undefined
  #needsComparison = false
  /** The offsets at which the series was continued although compaction had changed the batches before them. */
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

  /** Brings the series to the listed offsets. It can be called again, even after it has thrown. */
  async update(advance: Advance): Promise<Flaw | undefined> {
    const { listed, isCompacted } = this.#source
    if (this.#endOffset > Math.max(listed.start, listed.end)) return 'diverged'
    // Deleted records are back, as after a rollback of the data directory.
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

  /** Checks the chunks that the series has already, once in a run. */
  async #open(): Promise<Flaw | undefined> {
    if (this.#isOpen) return undefined

    const chunks = await this.#job.archive.listChunks(this.#log)
    // Nothing would remove the replaced values of a series whose topic is no longer compacted.
    const hasEndedCompaction = this.#compareAtOffset !== undefined && !this.#source.isCompacted
    const isUnwanted = this.#job.isFull || hasEndedCompaction
    if (isUnwanted && (chunks.length > 0 || !this.#isEmpty)) return await this.#abandon()

    const missing = findMissingRanges(chunks, this.#log)
    const flaw = (await this.#checkHistory()) ?? (await this.#refill(missing)) ?? (await this.#adopt(chunks))
    this.#isOpen = flaw === undefined
    return flaw
  }

  /**
   * Ends a series that cannot be continued. Its history is still checked, since it may be the last copy of lost
   * records.
   */
  async #abandon(): Promise<Flaw> {
    const flaw = await this.#checkHistory()
    return flaw === 'diverged' ? flaw : 'unproven'
  }

  async #checkHistory(): Promise<Flaw | undefined> {
    if (this.#isEmpty) return undefined

    // A backup of version 1 has no tail, and retention may have deleted a part of it.
    const tail = this.#tail !== undefined && this.#tail.startOffset >= this.#startOffset ? this.#tail : undefined
    const isSame = tail !== undefined && (await hasTail(this.#source, tail, this.#endOffset))
    this.#lastFetchMs = this.#job.cluster.world.clock.monotonicMs()
    if (isSame) {
      this.sharesEndOfBase ||= this.#endOffset === this.#base?.endOffset
      return undefined
    }
    if (!this.#source.isCompacted) return tail === undefined ? await this.#compare() : 'diverged'

    // Compaction changes tails too. The comparison needs the new records, so it follows their copy.
    this.#needsComparison = true
    this.#seams.add(this.#endOffset)
    return undefined
  }

  /** Copies lost chunks again. Earlier backups read them too, so they must get exactly the records that they had. */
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

      // A chunk that does not continue the others may have another history, and a reader would take it later.
      const continues = this.#isEmpty ? chunk.startOffset <= this.#endOffset : chunk.startOffset === this.#endOffset
      if (!continues) return 'unproven'
      if (chunk.endOffset > this.#source.listed.end) return 'diverged'

      const piece = { ...chunk, batches }
      this.#needsComparison ||= this.#source.isCompacted || this.#mayLackTombstones(piece)
      this.#extend(piece)
    }
    if (this.#endOffset === baseEndOffset) return undefined

    // Without their tail, these chunks could give a time before this backup the records of another history.
    const flaw = await this.#checkHistory()
    return flaw ?? (this.#seams.has(this.#endOffset) ? 'unproven' : undefined)
  }

  async #copyNew(advance: Advance): Promise<Flaw | undefined> {
    const { clock } = this.#job.cluster.world
    const { listed, traits, isCompacted } = this.#source
    // Kafka keeps a tombstone for a reader that gets from the log's start to its end within delete.retention.ms.
    const seesTombstonesUntilMs = this.#isEmpty ? clock.monotonicMs() + (traits.tombstoneMs ?? Infinity) : -Infinity
    let records = 0
    let writing: Promise<void> | undefined
    try {
      for await (const piece of this.#source.read({ startOffset: this.#endOffset, endOffset: listed.end })) {
        // Compaction never joins batches, so no batch of the same history reaches across the end of a saved one.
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
        writing = awaitedLater(this.#write(piece))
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
   * Whether compaction may have left the piece's gaps, under today's policy or an earlier one. A topic with records
   * for `deliverAt` has gaps of its own, and cannot be compacted.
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

  /** A series that is always copied before compaction shows no gaps, and would grow for ever without a comparison. */
  #planComparison(records: number): void {
    this.#compareAtOffset = this.#endOffset + Math.max(records, OUTGROWN_RECORDS_MIN)
  }
}
