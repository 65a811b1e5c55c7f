// Decides which records of a partition a restore writes, and counts them, in one pass over its batches.
import { countUpTo } from '@odradek/base'
import { decodeControlRecords, decodeRecords, encodeBatch, type KafkaRecord, RecordBatch } from '@odradek/protocol'
import { COORDINATOR_TOPICS } from '../../archive/manifest.ts'
import type { LogToRestore } from './roll-forward.ts'
import type { Commits, CommittedPart } from './transactions.ts'

/** Limits the undecided transaction parts per producer. Clock skew and late markers never span more transactions. */
const EARLY_PARTS_MAX = 64
const PARTS_MAX = 10_000

/** A broker accepted every saved batch, even one that decompresses to more than a reader's default limit. */
export const ANY_SIZE = { outputBytesMax: 2 ** 30 }

interface Counts {
  records: number
  expired: number
  bytes: number
}

interface OpenPart extends Counts {
  readonly firstOffset: number
  readonly epoch: number
  recordMs: number
  leaderEpoch: number
}

interface ProducerParts {
  open: OpenPart | undefined
  /** The first offset and the marker's offset of each aborted part, alternating. */
  readonly aborted: number[]
  readonly undecided: (CommittedPart & { readonly content: OpenPart & { readonly endOffset: number } })[]
  droppedFrom: number
}

export type JobRecord = Pick<KafkaRecord, 'key' | 'value' | 'headers' | 'timestamp'>

/** The changes to a queue's saved records (read/queues.ts). */
interface JobChanges {
  /** By offset, in the range that no backup has. */
  readonly inserted: Map<number, JobRecord>
  readonly appended: JobRecord[]
  /** By job id: its delayed records with up to this many attempts are omitted. */
  readonly supersededAttempts: Map<string, number>
  /** The recovered jobs with a custom id. One with `dueMs` becomes the pending job of its id. */
  readonly withIds: { readonly id: string; readonly record: JobRecord; readonly dueMs?: number }[]
  /** By custom id: the offset of the restored record that was released and had not finished. */
  readonly running: Map<string, number>
  /** Where the saved batches resume. A batch can begin before the log start offset. */
  resumeOffset: number
}

/** One batch for each record, in offset order. */
export function encodeJobs(byOffset: Iterable<[number, JobRecord]>): RecordBatch[] {
  return [...byOffset]
    .sort(([a], [b]) => a - b)
    .map(([baseOffset, record]) => new RecordBatch(encodeBatch({ baseOffset, records: [record] }), 0))
}

export class Selection {
  readonly log: LogToRestore
  /** The restored records. */
  readonly counts: Counts = { records: 0, expired: 0, bytes: 0 }
  /** The last offsets of batches that start inside the preceding batch, which indicates two histories. */
  readonly overlapping = new Set<number>()
  /** Finite if a transaction with a marker before the requested time is omitted to keep it atomic. */
  reachedMs = Infinity
  /** A producer in this partition is cut off at a point that may be in the middle of a commit. */
  maySplitTransaction = false
  /** The offset after the last restored record or its commit marker. */
  keptEndOffset = 0
  readonly jobs: JobChanges = {
    inserted: new Map(),
    appended: [],
    supersededAttempts: new Map(),
    withIds: [],
    running: new Map(),
    resumeOffset: Infinity
  }
  readonly #commits: Commits
  readonly #expiredMs: number
  readonly #producers = new Map<number, ProducerParts>()
  #nextOffset = 0
  /** Records outside of transactions are kept below this offset. */
  #plainEndOffset: number

  /** Records up to the timestamp `expiredMs` are counted as expired. */
  constructor(log: LogToRestore, commits: Commits, expiredMs = -Infinity) {
    this.log = log
    this.#commits = commits
    this.#expiredMs = expiredMs
    this.#plainEndOffset = COORDINATOR_TOPICS.includes(log.topic) ? log.cutOffset : log.endOffset
  }

  /** Decides the remaining transactions, after all batches of all partitions were added. */
  static settle(selections: readonly Selection[]): void {
    const all = selections.flatMap((selection) =>
      Array.from(selection.#producers, ([id, parts]) => ({ selection, id, parts }))
    )

    for (const partitions of Map.groupBy(all, ({ id }) => id).values()) {
      const undecided = partitions.flatMap(({ parts }) => parts.undecided)
      const { isKept, isProven } = partitions[0].selection.#commits.decide(undecided)
      for (const { selection, parts } of partitions) {
        selection.maySplitTransaction ||= !isProven && parts.undecided.length > 0
        selection.#settle(parts, isKept)
      }
    }
  }

  add(batch: RecordBatch): void {
    if (batch.magic >= 2 && batch.baseOffset < this.#nextOffset) this.overlapping.add(batch.nextOffset - 1)
    this.#nextOffset = batch.nextOffset
    if (batch.nextOffset > (this.log.unsaved?.endOffset ?? Infinity)) {
      this.jobs.resumeOffset = Math.min(this.jobs.resumeOffset, batch.baseOffset)
    }

    if (!batch.isTransactional) this.#addPlain(batch)
    else if (batch.isControl) this.#addMarker(batch)
    else this.#addTransactional(batch)
  }

  /** Drops the transaction parts that are open where batches are missing, because a missing marker may be an abort. */
  interrupt(offset: number): void {
    for (const parts of this.#producers.values()) {
      if (parts.open !== undefined) parts.aborted.push(parts.open.firstOffset, offset)
      parts.open = undefined
    }
  }

  /** The batch's records below the returned offset are restored. Before `settle`, this is an upper bound. */
  keptBelow(batch: RecordBatch): number {
    if (this.overlapping.has(batch.nextOffset - 1)) return 0
    if (!batch.isTransactional) return this.#plainEndOffset
    const { aborted, droppedFrom } = this.#parts(batch)
    return batch.isControl || countUpTo(aborted, batch.baseOffset) % 2 === 1 ? 0 : droppedFrom
  }

  #addPlain(batch: RecordBatch): void {
    const { asOfMs } = this.#commits
    if (batch.baseOffset >= this.#plainEndOffset) return

    if (batch.maxTimestamp > asOfMs && batch.nextOffset > this.log.certainOffset) {
      this.#plainEndOffset =
        decodeRecords(batch, ANY_SIZE).find(({ timestamp }) => timestamp > asOfMs)?.offset ?? this.#plainEndOffset
    }
    if (batch.baseOffset < this.#plainEndOffset) this.keptEndOffset = Math.min(batch.nextOffset, this.#plainEndOffset)
    if (!batch.isControl) this.#count(this.counts, batch, this.#plainEndOffset)
  }

  #addTransactional(batch: RecordBatch): void {
    const parts = this.#parts(batch)
    const { baseOffset: firstOffset, producerEpoch: epoch } = batch

    // Compaction removed the marker of the open part, so that part was aborted or later records replaced it.
    if (parts.open !== undefined && parts.open.epoch !== epoch) {
      parts.aborted.push(parts.open.firstOffset, firstOffset)
      parts.open = undefined
    }
    parts.open ??= { firstOffset, epoch, recordMs: 0, leaderEpoch: 0, records: 0, expired: 0, bytes: 0 }
    parts.open.recordMs = batch.maxTimestamp
    parts.open.leaderEpoch = batch.partitionLeaderEpoch
    this.#count(parts.open, batch, Infinity)
  }

  #addMarker(marker: RecordBatch): void {
    const parts = this.#parts(marker)
    const { open, undecided } = parts
    parts.open = undefined
    if (open === undefined || parts.droppedFrom < open.firstOffset) return

    const record = decodeControlRecords(marker).at(0)?.record
    if (record?.type !== 'COMMIT') {
      parts.aborted.push(open.firstOffset, marker.baseOffset)
      return
    }

    const part = {
      content: { ...open, endOffset: marker.nextOffset },
      log: this.log,
      producerId: marker.producerId,
      epoch: marker.producerEpoch,
      hasOwnEpoch: marker.producerEpoch !== open.epoch,
      markerMs: marker.maxTimestamp,
      isEarly: marker.baseOffset < this.log.cutOffset && marker.maxTimestamp <= this.#commits.asOfMs,
      recordMs: open.recordMs,
      coordinatorEpoch: record.value.coordinatorEpoch,
      hasNewLeader: marker.partitionLeaderEpoch !== open.leaderEpoch
    }
    if (undecided.length >= PARTS_MAX || this.#commits.isDecidedLater(part)) parts.droppedFrom = open.firstOffset
    else undecided.push(part)
    if (part.isEarly && undecided.length > EARLY_PARTS_MAX) this.#keep(undecided.shift()!.content)
  }

  #settle(parts: ProducerParts, isKept: (part: CommittedPart) => boolean): void {
    parts.droppedFrom = Math.min(parts.droppedFrom, parts.open?.firstOffset ?? Infinity)

    for (const part of parts.undecided.splice(0)) {
      if (!isKept(part)) {
        parts.droppedFrom = part.content.firstOffset
        if (part.isEarly) this.reachedMs = Math.min(this.reachedMs, part.markerMs - 1)
        return
      }
      this.#keep(part.content)
    }
  }

  #keep({ records, expired, bytes, endOffset }: Counts & { endOffset: number }): void {
    this.keptEndOffset = Math.max(this.keptEndOffset, endOffset)
    this.counts.records += records
    this.counts.expired += expired
    this.counts.bytes += bytes
  }

  /** Decodes only the batches that straddle a limit. */
  #count(counts: Counts, batch: RecordBatch, endOffset: number): void {
    const { startOffset } = this.log
    const isExpired = this.#isExpired(batch.maxTimestamp)
    const isWhole = batch.magic >= 2 && startOffset <= batch.baseOffset && batch.nextOffset <= endOffset
    counts.bytes += batch.sizeInBytes

    if (isWhole && (isExpired || batch.isLogAppendTime || !this.#isExpired(batch.baseTimestamp))) {
      counts.records += batch.count
      if (isExpired) counts.expired += batch.count
      return
    }
    for (const { offset, timestamp } of decodeRecords(batch, ANY_SIZE)) {
      if (offset < startOffset || offset >= endOffset) continue
      counts.records++
      if (this.#isExpired(timestamp)) counts.expired++
    }
  }

  #isExpired(timestamp: number): boolean {
    return timestamp >= 0 && timestamp <= this.#expiredMs
  }

  #parts({ producerId }: RecordBatch): ProducerParts {
    let parts = this.#producers.get(producerId)
    if (parts === undefined) {
      parts = { open: undefined, aborted: [], undecided: [], droppedFrom: Infinity }
      this.#producers.set(producerId, parts)
    }
    return parts
  }
}
