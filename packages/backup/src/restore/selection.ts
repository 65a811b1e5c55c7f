// Decides which records of one backup a restore writes, from one pass over its partitions. It does no I/O.
//
// A transaction's records in one partition are a part. All parts of a transaction must get the same verdict, although
// their markers were written at different times, by different brokers:
//  - Since KIP-890 each transaction has its own producer epoch. It is kept when any of its markers is before the cut.
//  - Older clients use one epoch for many. The coordinator's log has the first commit after the cut. While that
//    transaction was open its producer had no marker on the way, so the middle of that time divides the markers.
import { countUpTo, OdradekError } from '@odradek/base'
import { decodeControlRecords, decodeRecords, type RecordBatch } from '@odradek/protocol'
import { COORDINATOR_TOPICS, type SavedLog } from '../archive/manifest.ts'
import { transactionChanges } from '../coordinator-logs.ts'

export interface LogToRestore extends SavedLog {
  /** An earlier backup shows that the records below were there at the time, whatever their timestamps say. */
  readonly certainOffset: number
  /** Where its batches are, in the order of their offsets. The scan of the backup leaves only what is intact. */
  pieces: readonly SavedLog[]
}

/** A part after the cut is kept only if another broker's clock or offsets put it before. None is that far off. */
const LATE_PARTS_MAX = 10_000

/** What all partitions together know about the commits of each producer. */
export class Commits {
  readonly asOfMs: number
  readonly lastEpochBefore = new Map<number, number>()
  readonly #firstAfter = new Map<number, { epoch: number; openMs: number }>()

  constructor(asOfMs: number) {
    this.asOfMs = asOfMs
  }

  /** The coordinators' logs come before all others. */
  addDecisions(log: SavedLog, batches: readonly RecordBatch[]): void {
    for (const { offset, commit } of transactionChanges(batches)) {
      if (commit === undefined || this.#firstAfter.has(commit.producerId)) continue
      const decidedMs = commit.transactionLastUpdateTimestampMs
      if (offset < log.cutOffset && decidedMs <= this.asOfMs) continue
      const openMs = (commit.transactionStartTimestampMs + decidedMs) / 2
      this.#firstAfter.set(commit.producerId, { epoch: commit.producerEpoch, openMs })
    }
  }

  wasDecidedBefore({ producerId, producerEpoch, maxTimestamp }: RecordBatch): boolean {
    const after = this.#firstAfter.get(producerId)
    if (after === undefined) return true
    return producerEpoch === after.epoch ? maxTimestamp < after.openMs : producerEpoch < after.epoch
  }
}

interface ProducerParts {
  open: { readonly firstOffset: number; readonly epoch: number } | undefined
  /** The first offset and the marker's offset of each aborted part, in turn. */
  readonly aborted: number[]
  /** Committed parts with their own epoch whose marker here is after the cut. */
  readonly late: { readonly firstOffset: number; readonly epoch: number }[]
  hasLateMarker: boolean
  droppedFrom: number
}

export class Selection<Log extends LogToRestore = LogToRestore> {
  readonly log: Log
  /** The lowest timestamp of a batch with records. */
  oldestMs = Infinity
  /** The size of all batches, also of those that are left out. */
  bytes = 0
  /** The last offsets of batches that begin within the one before them, which shows two histories of the log. */
  readonly overlapping = new Set<number>()
  #nextOffset = 0
  readonly #commits: Commits
  readonly #producers = new Map<number, ProducerParts>()
  /** Records outside of transactions are kept below this offset. */
  #plainEndOffset: number

  constructor(log: Log, commits: Commits) {
    this.log = log
    this.#commits = commits
    this.#plainEndOffset = COORDINATOR_TOPICS.includes(log.topic) ? log.cutOffset : log.endOffset
  }

  add(batch: RecordBatch): void {
    if (batch.magic >= 2 && batch.baseOffset < this.#nextOffset) this.overlapping.add(batch.nextOffset - 1)
    this.#nextOffset = batch.nextOffset
    this.bytes += batch.sizeInBytes

    if (!batch.isControl && batch.maxTimestamp >= 0) this.oldestMs = Math.min(this.oldestMs, batch.maxTimestamp)
    if (!batch.isTransactional) this.#addPlain(batch)
    else if (batch.isControl) this.#addMarker(batch)
    else this.#addTransactional(batch)
  }

  /** Drops the parts that are open where batches are missing: their markers may be among those, and may be aborts. */
  interrupt(offset: number): void {
    for (const parts of this.#producers.values()) {
      if (parts.open !== undefined) parts.aborted.push(parts.open.firstOffset, offset)
      parts.open = undefined
    }
  }

  /** To be called when all batches of all partitions were added. */
  settle(): void {
    for (const [producerId, parts] of this.#producers) {
      const lastEpoch = this.#commits.lastEpochBefore.get(producerId) ?? -1
      const dropped = parts.late.splice(0).find(({ epoch }) => epoch > lastEpoch) ?? parts.open
      parts.droppedFrom = Math.min(parts.droppedFrom, dropped?.firstOffset ?? Infinity)
    }
  }

  /** The batch's records below the result are restored. */
  keptBelow(batch: RecordBatch): number {
    if (this.overlapping.has(batch.nextOffset - 1)) return 0
    if (!batch.isTransactional) return this.#plainEndOffset
    const { aborted, droppedFrom } = this.#parts(batch)
    return batch.isControl || countUpTo(aborted, batch.baseOffset) % 2 === 1 ? 0 : droppedFrom
  }

  #addPlain(batch: RecordBatch): void {
    const { asOfMs } = this.#commits
    if (batch.maxTimestamp <= asOfMs || batch.nextOffset <= this.log.certainOffset) return
    if (batch.baseOffset >= this.#plainEndOffset) return
    const first = decodeRecords(batch).find(({ timestamp }) => timestamp > asOfMs)
    if (first !== undefined) this.#plainEndOffset = first.offset
  }

  #addTransactional(batch: RecordBatch): void {
    const parts = this.#parts(batch)

    // Compaction has removed the marker of the open part. So that was aborted, or later records have replaced it.
    if (parts.open !== undefined && parts.open.epoch !== batch.producerEpoch) {
      parts.aborted.push(parts.open.firstOffset, batch.baseOffset)
      parts.open = undefined
    }
    parts.open ??= { firstOffset: batch.baseOffset, epoch: batch.producerEpoch }
  }

  #addMarker(marker: RecordBatch): void {
    const parts = this.#parts(marker)
    const { open } = parts
    if (open === undefined) return
    parts.open = undefined
    const { producerId, producerEpoch: epoch } = marker
    const { asOfMs, lastEpochBefore } = this.#commits
    const { firstOffset } = open
    if (parts.droppedFrom < firstOffset) return
    if (decodeControlRecords(marker).at(0)?.record.type !== 'COMMIT') parts.aborted.push(firstOffset, marker.baseOffset)
    else if (epoch === open.epoch) this.#addSharedEpoch(parts, marker, firstOffset)
    else if (marker.baseOffset < this.log.cutOffset && marker.maxTimestamp <= asOfMs)
      lastEpochBefore.set(producerId, Math.max(epoch, lastEpochBefore.get(producerId) ?? -1))
    else if (parts.late.length < LATE_PARTS_MAX) parts.late.push({ firstOffset, epoch })
    else parts.droppedFrom = firstOffset
  }

  #addSharedEpoch(parts: ProducerParts, marker: RecordBatch, firstOffset: number): void {
    if (!this.#commits.wasDecidedBefore(marker)) parts.droppedFrom = firstOffset
    else if (marker.maxTimestamp > this.#commits.asOfMs) {
      // Only one commit of a producer can have been on its way at the time.
      if (parts.hasLateMarker) {
        const what = `The transactions of ${this.log.topic} cannot be divided at that time`
        const why = "their coordinator's log was compacted before a backup read it, or the brokers' clocks differed"
        throw new OdradekError('BACKUP_REFUSED', `${what}: ${why}. Choose a backup with --backup instead of --as-of.`)
      }
      parts.hasLateMarker = true
    }
  }

  #parts({ producerId }: RecordBatch): ProducerParts {
    let parts = this.#producers.get(producerId)
    if (parts === undefined) {
      parts = { open: undefined, aborted: [], late: [], hasLateMarker: false, droppedFrom: Infinity }
      this.#producers.set(producerId, parts)
    }
    return parts
  }
}
