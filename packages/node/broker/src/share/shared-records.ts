// The state of the records of one partition for one share group: acquired or not, the member, the number of deliveries,
// and the end of the lock. It uses no clock, log or promises.
//
// Spans cover the offsets from `startOffset` to `endOffset` without gaps. A state change begins (`begin…`), is written
// by the caller, and is settled once; until then the records can be neither delivered nor acknowledged. Records before
// the start are finished.
import { assert } from '@odradek/base'
import type { StateBatch } from '@odradek/coordinator'
import { ErrorCode, LockResult } from '@odradek/protocol'
import type { Offer } from './offers.ts'
import type { Starts } from './queue-hooks.ts'

/** Only Apache Kafka stores ARCHIVING (share.version 2), for a record whose dead letter is not written yet. */
export const RecordState = { AVAILABLE: 0, ACQUIRED: 1, ACKNOWLEDGED: 2, ARCHIVING: 3, ARCHIVED: 4 } as const
export const AcknowledgeType = { GAP: 0, ACCEPT: 1, RELEASE: 2, REJECT: 3, RENEW: 4 } as const

interface Span {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly state: number
  readonly deliveryCount: number
  /**
   * The number of records in the first delivery. Redeliveries use ever smaller parts of it, to isolate a record that
   * crashes consumers.
   */
  readonly batchSize: number
  /** The member that holds the lock, if the records are acquired. */
  readonly memberId: string
  readonly lockEndMs: number
  /** Extra deliveries beyond the limit, from the acquisition that holds the lock. */
  readonly spareDeliveries: number
  /** True while the member holds the records only to retry them later. */
  readonly isWaiting: boolean
  readonly offer: Offer | undefined
  /** When a queue's rate counted the acquisition. Undefined once the member may have started the records. */
  readonly countedAtMs: number | undefined
  /** The pending change of the record, and its state afterwards. */
  readonly change: Change | undefined
  readonly nextState: number
}

/** One change of several spans, which are settled together. */
export interface Change {
  readonly batches: readonly StateBatch[]
  readonly deadLetters: readonly DeadLetter[]
}

/** Records that are archived without an acknowledgement: rejected, or delivered as often as allowed. */
export interface DeadLetter extends OffsetRange {
  readonly deliveryCount: number
  readonly isRejected: boolean
}

export interface OffsetRange {
  readonly firstOffset: number
  readonly lastOffset: number
}

export interface AcquiredRange extends OffsetRange {
  readonly deliveryCount: number
  /** The failed attempts of a record that a worker has offered to others. */
  readonly attempts?: number
}

export interface Acquisition {
  readonly memberId: string
  /** The record batches that were read, in order. */
  readonly batches: readonly OffsetRange[]
  /** The offset where the read began: offsets between it and the first batch are no longer in the log. */
  readonly fromOffset: number
  readonly maxRecords: number
  /** The approximate number of records in one range of the response. */
  readonly batchSize: number
  /** True for at most `maxRecords`, even within a batch. */
  readonly isStrict: boolean
  readonly lockEndMs: number
  /** The deliveries beyond the limit that the records may get if the member loses them without an acknowledgement. */
  readonly spareDeliveries?: number
  readonly countedAtMs?: number | undefined
}

/** Neighbouring batches. Control batches, empty ones and those of aborted transactions are not deliverable. */
export interface BatchRun {
  readonly batches: readonly OffsetRange[]
  readonly isDeliverable: boolean
}

export interface UnfinishedRange extends AcquiredRange {
  readonly isAcquired: boolean
}

export interface Limits {
  /** The most deliveries of a record before it is archived. */
  readonly deliveriesMax: number
  /** The number of records between the first unfinished one and the last delivered one. */
  readonly recordsMax: number
  /** True for workers: finished records do not count towards `recordsMax`, so that a long job holds up no others. */
  readonly countsOnlyUnfinished?: boolean
  /** True for an offered record that the fetching member must not get. */
  readonly isWithheld?: (offer: Offer) => boolean
  /** Records before this offset are reserved for the workers that acquired them from an earlier leader. */
  readonly reservedEnd?: number
}

export interface Acknowledgement extends OffsetRange {
  /** One type for all records, or one for each. */
  readonly types: readonly number[]
  /** True when no handler has seen the released records, so that their delivery does not count. */
  readonly isUnseen?: boolean
  /** True when a worker wants the first delivery of the renewed records to count under the next leader too. */
  readonly isStored?: boolean
}

const UNOWNED = {
  memberId: '',
  lockEndMs: 0,
  spareDeliveries: 0,
  isWaiting: false,
  countedAtMs: undefined,
  change: undefined,
  nextState: 0
}
/** From this number of deliveries on, a record may be the reason why its consumers crash. */
const SUSPICIOUS_DELIVERIES_MIN = 2
/** The stored state may have about this many more ranges than the state in memory. */
const UNSTORED_MERGES_MAX = 64
/** This many waiting or offered records do not count towards `recordsMax`. Each may take a range in the stored state. */
const WAITING_RECORDS_MAX = 20_000
/** Reclaiming ignores `recordsMax`, so it needs its own bound. */
const SPANS_MAX = 100_000

export class SharedRecords {
  #spans: Span[] = []
  #startOffset: number
  #endOffset: number
  /** The number of merges of finished spans that the share coordinator still stores separately. */
  #unstoredMerges = 0

  constructor(startOffset: number, batches: readonly StateBatch[]) {
    this.#startOffset = startOffset
    this.#endOffset = startOffset
    for (const { firstOffset, lastOffset, deliveryState: state, deliveryCount } of batches) {
      if (lastOffset < this.#endOffset) continue
      // Offsets without a delivery lie between delivered ones.
      this.extendTo(firstOffset)
      this.#push(Math.max(firstOffset, this.#endOffset), lastOffset, { state, deliveryCount })
    }
    this.#advance()
  }

  /** The first record that the group has not finished. */
  get startOffset(): number {
    return this.#startOffset
  }

  /** The offset after the last record with a delivery. */
  get endOffset(): number {
    return this.#endOffset
  }

  /** True once the record's final state is stored. */
  isFinished(offset: number): boolean {
    return offset < this.#startOffset || (offset < this.#endOffset && isDone(this.#spans[this.#findSpan(offset)]))
  }

  isAvailable(offset: number, limits: Pick<Limits, 'isWithheld' | 'reservedEnd'> = {}): boolean {
    if (offset < this.#startOffset) return false
    return offset >= this.#endOffset || isFreeFor(this.#spans[this.#findSpan(offset)], limits)
  }

  /** The next offset to read; released records come first. */
  get nextOffset(): number {
    return this.findNextOffset({})
  }

  /** Like `nextOffset`, but skips withheld records. */
  findNextOffset(limits: Pick<Limits, 'isWithheld' | 'reservedEnd'>): number {
    return this.#spans.find((span) => isFreeFor(span, limits))?.firstOffset ?? this.#endOffset
  }

  /** The ranges that were never delivered, although later records were. */
  listGaps(limits: Pick<Limits, 'reservedEnd'> = {}): OffsetRange[] {
    return this.#spans.filter((span) => span.deliveryCount === 0 && span.offer === undefined && isFreeFor(span, limits))
  }

  canAcquire(limits: Limits): boolean {
    return this.#room(limits) > 0 || this.#spans.some((span) => isFreeFor(span, limits))
  }

  /** The number of records that may get their first delivery. */
  #room({ recordsMax, countsOnlyUnfinished }: Limits): number {
    if (!countsOnlyUnfinished) return recordsMax - (this.#endOffset - this.#startOffset)

    const waiting = this.#count((span) => span.isWaiting || (span.offer !== undefined && isFree(span)))
    return recordsMax - this.#count((span) => !isDone(span)) + Math.min(waiting, WAITING_RECORDS_MAX)
  }

  #count(isCounted: (span: Span) => boolean): number {
    return this.#spans.reduce((count, span) => (isCounted(span) ? count + rangeSize(span) : count), 0)
  }

  /** The number of offsets before `readableEnd` that wait for a member. */
  countAvailable(readableEnd: number): number {
    return this.#count(isFree) + Math.max(0, readableEnd - this.#endOffset)
  }

  /** The number of acquired records that do not wait for a retry. */
  get runningCount(): number {
    return this.#count(({ state, isWaiting }) => state === RecordState.ACQUIRED && !isWaiting)
  }

  /** True if the member holds the record only to retry it later. */
  isWaitingAt(memberId: string, offset: number): boolean {
    if (offset < this.#startOffset || offset >= this.#endOffset) return false
    return this.#spans[this.#findSpan(offset)].isWaiting && this.#isHeldBy(memberId, offset, offset)
  }

  /** The member's records in the range that a rate has counted, and for which it has sent no request since. */
  listCounted(memberId: string, { firstOffset, lastOffset }: OffsetRange): (Starts & { deliveryCount: number })[] {
    return this.#spans.flatMap((span) => {
      const { countedAtMs: timeMs, deliveryCount } = span
      const count = Math.min(span.lastOffset, lastOffset) - Math.max(span.firstOffset, firstOffset) + 1
      return timeMs !== undefined && span.memberId === memberId && count > 0 ? { timeMs, count, deliveryCount } : []
    })
  }

  /** The number of available records in the runs, up to `countMax`. */
  countAcquirable(runs: readonly BatchRun[], countMax: number, limits: Limits): number {
    let count = 0
    for (const { firstOffset, lastOffset } of runs.flatMap((run) => (run.isDeliverable ? run.batches : []))) {
      for (let offset = firstOffset; offset <= lastOffset && count < countMax; offset++) {
        if (this.isAvailable(offset, limits)) count++
      }
    }
    return count
  }

  /** The offsets before `logEndOffset` that the group has not finished, in order. */
  listUnfinished(logEndOffset: number): UnfinishedRange[] {
    const ranges = this.#spans
      .filter((span) => !isDone(span))
      .map(({ firstOffset, lastOffset, deliveryCount, state }) => ({
        firstOffset,
        lastOffset,
        deliveryCount,
        isAcquired: state === RecordState.ACQUIRED
      }))

    if (this.#endOffset < logEndOffset) {
      ranges.push({ firstOffset: this.#endOffset, lastOffset: logEndOffset - 1, deliveryCount: 0, isAcquired: false })
    }
    return ranges
  }

  /**
   * Returns the batches to write for a change, and occasionally adds all finished spans. The share coordinator merges
   * only identical neighbours, so its state would otherwise grow with each marker, retry and rejection after a
   * long-running job.
   */
  takeBatchesToStore(changed: readonly StateBatch[], { recordsMax }: Limits): readonly StateBatch[] {
    const isBeyondWindow = this.#endOffset - this.#startOffset > recordsMax
    if (!isBeyondWindow || this.#unstoredMerges < UNSTORED_MERGES_MAX) return changed

    this.#unstoredMerges = 0
    const finished = this.#spans.filter(isDone).map(({ firstOffset, lastOffset, state, deliveryCount }) => ({
      firstOffset,
      lastOffset,
      deliveryState: state,
      deliveryCount
    }))
    return [...changed, ...finished].sort((a, b) => a.firstOffset - b.firstOffset)
  }

  /** The number of records from the start that need no more deliveries, when all changes are written. */
  get completeCount(): number {
    let count = 0
    for (const span of this.#spans) {
      if (isFinal(span.change === undefined ? span.state : span.nextState)) count += rangeSize(span)
    }
    return count
  }

  /** The number of ranges of records with a state of their own. */
  get spanCount(): number {
    return this.#spans.length
  }

  /** The next time at which a lock may expire; undefined without acquired records. */
  get nextLockEndMs(): number | undefined {
    let next: number | undefined
    for (const { state, lockEndMs, change } of this.#spans) {
      if (state === RecordState.ACQUIRED && change === undefined && (next === undefined || lockEndMs < next)) {
        next = lockEndMs
      }
    }
    return next
  }

  // ---- delivery

  acquire(acquisition: Acquisition, limits: Limits): AcquiredRange[] {
    const { batches, fromOffset, maxRecords } = acquisition
    if (batches.length === 0 || maxRecords <= 0) return []
    const [first] = batches
    const { lastOffset } = batches[batches.length - 1]
    if (first.firstOffset > fromOffset) {
      this.#archive(fromOffset, first.firstOffset - 1, isFree)
      this.#advance()
    }
    const acquired: AcquiredRange[] = []
    const { count, isFull } = this.#acquireAgain(acquisition, limits, acquired, {
      firstOffset: first.firstOffset,
      lastOffset
    })
    if (!isFull && lastOffset >= this.#endOffset) this.#acquireNew(acquisition, limits, acquired, maxRecords - count)
    return joined(acquired)
  }

  /** Like `acquire`, but finishes the runs that are not deliverable, so that they do not count as `maxRecords`. */
  acquireRuns(runs: readonly BatchRun[], acquisition: Omit<Acquisition, 'batches'>, limits: Limits): AcquiredRange[] {
    const acquired: AcquiredRange[] = []
    let { fromOffset, maxRecords } = acquisition

    for (const { batches, isDeliverable } of runs) {
      const { lastOffset } = batches[batches.length - 1]
      if (isDeliverable) {
        const ranges = this.acquire({ ...acquisition, batches, fromOffset, maxRecords }, limits)
        acquired.push(...ranges)
        for (const range of ranges) maxRecords -= rangeSize(range)

        const hasLeftRecords = this.findNextOffset(limits) <= lastOffset
        const hasSuspects = ranges.some(({ deliveryCount }) => deliveryCount > suspiciousFrom(limits))
        if (hasLeftRecords || hasSuspects) break
      } else {
        this.#passOver({ firstOffset: fromOffset, lastOffset })
      }
      fromOffset = lastOffset + 1
    }
    return acquired
  }

  /** Finishes offsets that have no record to deliver. */
  #passOver({ firstOffset, lastOffset }: OffsetRange): void {
    assert(firstOffset <= this.#endOffset, 'no unread record lies before the offsets that are passed over')
    this.#archive(firstOffset, lastOffset, isFree)
    if (lastOffset >= this.#endOffset) {
      this.#push(this.#endOffset, lastOffset, { state: RecordState.ARCHIVED, deliveryCount: 0 })
    }
    this.#advance()
  }

  /**
   * Acquires released records. Possible poison records are delivered in ever smaller batches, and finally alone, so
   * that only one record is lost in the end.
   */
  #acquireAgain(
    { memberId, maxRecords, isStrict, lockEndMs, spareDeliveries = 0, countedAtMs }: Acquisition,
    limits: Limits,
    acquired: AcquiredRange[],
    range: OffsetRange
  ): { count: number; isFull: boolean } {
    const { deliveriesMax } = limits
    const suspicious = suspiciousFrom(limits)
    let count = 0
    for (let index = this.#findSpan(range.firstOffset); index < this.#spans.length && count < maxRecords; index++) {
      const span = this.#spans[index]
      if (span.firstOffset > range.lastOffset) break
      if (!isFreeFor(span, limits)) continue
      const isSuspicious = span.deliveryCount >= suspicious
      if (isSuspicious && count > 0) return { count, isFull: true }
      let size = isStrict ? maxRecords - count : Number.POSITIVE_INFINITY
      if (isSuspicious) size = Math.min(size, Math.max(1, span.batchSize >> (span.deliveryCount - suspicious + 1)))
      if (deliveriesMax > SUSPICIOUS_DELIVERIES_MIN && span.deliveryCount >= deliveriesMax - 1) size = 1
      const firstOffset = Math.max(span.firstOffset, range.firstOffset)
      const lastOffset = Math.min(span.lastOffset, range.lastOffset, firstOffset + size - 1)
      index = this.#splitRange(firstOffset, lastOffset)
      const deliveryCount = span.deliveryCount + 1
      this.#spans[index] = {
        ...this.#spans[index],
        state: RecordState.ACQUIRED,
        deliveryCount,
        memberId,
        lockEndMs,
        spareDeliveries,
        countedAtMs
      }
      acquired.push({ firstOffset, lastOffset, deliveryCount, ...(span.offer && { attempts: span.offer.attempts }) })
      count += lastOffset - firstOffset + 1
      if (isSuspicious) return { count, isFull: true }
    }
    return { count, isFull: count >= maxRecords }
  }

  #acquireNew(
    { memberId, batches, batchSize, isStrict, lockEndMs, spareDeliveries = 0, countedAtMs }: Acquisition,
    limits: Limits,
    acquired: AcquiredRange[],
    maxRecords: number
  ): void {
    const newer = batches.filter(({ lastOffset }) => lastOffset >= this.#endOffset)
    const firstOffset = Math.max(newer[0].firstOffset, this.#endOffset)
    // Compaction has removed the records in between.
    if (firstOffset > this.#endOffset) {
      this.#push(this.#endOffset, firstOffset - 1, { state: RecordState.ARCHIVED, deliveryCount: 0 })
      this.#advance()
    }
    const room = Math.min(maxRecords, this.#room(limits))
    if (room <= 0) return
    const wanted = firstOffset + room - 1
    // A batch behind a long gap is left to the next delivery, because clients acknowledge each offset of a gap.
    const last = newer.findLast((batch) => batch.firstOffset <= wanted) ?? newer[0]
    const lastOffset = isStrict ? Math.min(wanted, last.lastOffset) : last.lastOffset
    let from = firstOffset
    const take = (to: number): void => {
      this.#push(from, to, {
        state: RecordState.ACQUIRED,
        deliveryCount: 1,
        memberId,
        lockEndMs,
        spareDeliveries,
        countedAtMs
      })
      acquired.push({ firstOffset: from, lastOffset: to, deliveryCount: 1 })
      from = to + 1
    }
    if (!isStrict) {
      for (const batch of newer) {
        if (batch.firstOffset <= lastOffset && batch.firstOffset - from >= batchSize) take(batch.firstOffset - 1)
      }
    }
    take(lastOffset)
  }

  /** Archives acquired records that must not be delivered, because their transaction was aborted. */
  archiveAcquired(memberId: string, { firstOffset, lastOffset }: OffsetRange): void {
    this.#archive(
      firstOffset,
      lastOffset,
      (span) => span.state === RecordState.ACQUIRED && span.memberId === memberId && span.change === undefined
    )
    this.#advance()
  }

  // ---- lock requests of workers

  /** Lets deliveries continue behind the reserved records. Returns false if those alone reach `recordsMax`. */
  passReserved(limits: Limits): boolean {
    const { reservedEnd = 0 } = limits
    if (reservedEnd <= this.#endOffset) return true
    if (reservedEnd - this.#endOffset >= this.#room(limits)) return false

    this.extendTo(reservedEnd)
    return true
  }

  /** Lets a member acquire any record before `endOffset`, ahead of earlier ones. */
  extendTo(endOffset: number): void {
    if (endOffset <= this.#endOffset) return
    this.#push(this.#endOffset, endOffset - 1, { state: RecordState.AVAILABLE, deliveryCount: 0 })
  }

  /** Locks a record that the member acquired from an earlier leader or session, if the record is still available. */
  reclaim(offset: number, lock: Pick<Span, 'memberId' | 'lockEndMs' | 'spareDeliveries'>, limits: Limits): void {
    if (offset < this.#startOffset || this.#spans.length >= SPANS_MAX) return
    this.extendTo(offset + 1)

    const span = this.#spans[this.#findSpan(offset)]
    if (!isFree(span) || span.deliveryCount >= limits.deliveriesMax) return

    const acquired = { ...lock, state: RecordState.ACQUIRED, deliveryCount: span.deliveryCount + 1 }
    this.#eachWithin({ firstOffset: offset, lastOffset: offset }, (own) => ({ ...own, ...acquired }))
  }

  /** Updates the member's lock. Returns the delivery count, or a LockResult. */
  hold(memberId: string, offset: number, lock: { readonly isWaiting: boolean; readonly lockEndMs?: number }): number {
    if (offset < this.#startOffset || offset >= this.#endOffset) return LockResult.NOT_HELD

    const { change, deliveryCount } = this.#spans[this.#findSpan(offset)]
    if (change !== undefined) return LockResult.TRY_AGAIN
    if (!this.#isHeldBy(memberId, offset, offset)) return LockResult.NOT_HELD

    this.#eachWithin({ firstOffset: offset, lastOffset: offset }, (span) => ({
      ...span,
      ...lock,
      countedAtMs: undefined
    }))
    return deliveryCount
  }

  findOffer(offset: number): Offer | undefined {
    return this.#spans[this.#findSpan(offset)].offer
  }

  /** Releases an acquired record without counting its delivery. */
  releaseOffered(offset: number, offer: Offer): void {
    this.#eachWithin({ firstOffset: offset, lastOffset: offset }, (span) => ({ ...undelivered(span), offer }))
  }

  /** No handler was running a waiting record, so it did not cause the loss of its lock, and keeps its delivery. */
  #releaseWaiting(isLost: (span: Span) => boolean): void {
    this.#spans = this.#spans.map((span) =>
      span.isWaiting && span.change === undefined && isLost(span) ? undelivered(span) : span
    )
  }

  // ---- acknowledgement

  /**
   * Acknowledges all records or none. Returns an error code, or the change to write; renewed locks need none, unless
   * `isStored`.
   */
  beginAcknowledge(
    memberId: string,
    acknowledgements: readonly Acknowledgement[],
    { deliveriesMax, renewedLockEndMs }: Pick<Limits, 'deliveriesMax'> & { readonly renewedLockEndMs: number }
  ): number | Change {
    const parts: (OffsetRange & { readonly type: number; readonly isUnseen: boolean })[] = []
    for (const { firstOffset, lastOffset, types, isUnseen = false } of acknowledgements) {
      if (lastOffset < this.#startOffset) continue
      if (lastOffset >= this.#endOffset) return ErrorCode.INVALID_REQUEST
      const from = Math.max(firstOffset, this.#startOffset)
      if (!this.#isHeldBy(memberId, from, lastOffset)) return ErrorCode.INVALID_RECORD_STATE

      const runs =
        types.length === 1
          ? [{ firstOffset: from, lastOffset, type: types[0] }]
          : groupIntoRuns(from, lastOffset, (offset) => types[offset - firstOffset])
      for (const run of runs) parts.push({ ...run, isUnseen })
    }

    const held: (OffsetRange & { readonly type: number })[] = []
    for (const part of parts) {
      if (part.type === AcknowledgeType.RENEW)
        this.#eachWithin(part, (span) => ({ ...span, lockEndMs: renewedLockEndMs }))
      else if (part.type === AcknowledgeType.RELEASE && part.isUnseen) this.#eachWithin(part, undelivered)
      else held.push(part)
    }
    const stored = acknowledgements.filter(({ isStored }) => isStored).flatMap((range) => this.#firstDeliveries(range))
    return this.#begin(held, (span, type) => stateAfter(span, type, deliveriesMax), stored)
  }

  /**
   * The state to store for records in their first delivery, which is the state that they would have if their locks
   * expired.
   */
  #firstDeliveries(range: OffsetRange): StateBatch[] {
    const batches: StateBatch[] = []
    this.#eachWithin(range, (span) => {
      const { firstOffset, lastOffset, deliveryCount, state } = span
      const isFirst = state === RecordState.ACQUIRED && deliveryCount === 1
      if (isFirst) batches.push({ firstOffset, lastOffset, deliveryState: RecordState.AVAILABLE, deliveryCount })
      return span
    })
    return batches
  }

  /** Releases all records that the member holds, without counting their delivery. */
  releaseUnseen(memberId: string): void {
    this.#spans = this.#spans.map((span) => {
      const isHeld = span.state === RecordState.ACQUIRED && span.memberId === memberId && span.change === undefined
      return isHeld ? undelivered(span) : span
    })
  }

  /** Begins to release all records that the member holds, or those of all members. */
  beginRelease(memberId: string | undefined, { deliveriesMax }: Pick<Limits, 'deliveriesMax'>): Change {
    this.#releaseWaiting((span) => span.memberId === (memberId ?? span.memberId))
    const held = this.#spans.filter(
      (span) =>
        span.state === RecordState.ACQUIRED &&
        span.memberId === (memberId ?? span.memberId) &&
        span.change === undefined
    )
    return this.#begin(
      held.map(({ firstOffset, lastOffset }) => ({ firstOffset, lastOffset, type: AcknowledgeType.RELEASE })),
      (span, type) => stateAfter(span, type, deliveriesMax + span.spareDeliveries)
    )
  }

  /**
   * Begins to archive the records that an earlier leader left in ARCHIVING. The state does not say why: the delivery
   * count does.
   */
  beginArchive({ deliveriesMax }: Pick<Limits, 'deliveriesMax'>): Change {
    const parts = this.#spans
      .filter(({ state }) => state === RecordState.ARCHIVING)
      .map(({ firstOffset, lastOffset, deliveryCount }) => ({
        firstOffset,
        lastOffset,
        type: deliveryCount < deliveriesMax ? AcknowledgeType.REJECT : AcknowledgeType.RELEASE
      }))
    return this.#begin(parts, () => RecordState.ARCHIVED)
  }

  /** Begins to archive available records, without dead letters. The offsets are in ascending order. */
  beginDiscard(offsets: readonly number[]): Change {
    this.extendTo(offsets[offsets.length - 1] + 1)
    const parts = offsets.map((offset) => ({ firstOffset: offset, lastOffset: offset, type: AcknowledgeType.GAP }))
    return this.#begin(parts, () => RecordState.ARCHIVED)
  }

  #begin(
    parts: readonly (OffsetRange & { readonly type: number })[],
    stateOf: (span: Span, type: number) => number,
    batches: StateBatch[] = []
  ): Change {
    const deadLetters: DeadLetter[] = []
    const change: Change = { batches, deadLetters }
    for (const part of parts) {
      this.#eachWithin(part, (span) => {
        const deliveryState = stateOf(span, part.type)
        const { firstOffset, lastOffset, deliveryCount } = span
        batches.push({ firstOffset, lastOffset, deliveryState, deliveryCount })
        // Gaps without a record are archived too.
        if (deliveryState === RecordState.ARCHIVED && part.type !== AcknowledgeType.GAP)
          deadLetters.push({ firstOffset, lastOffset, deliveryCount, isRejected: part.type === AcknowledgeType.REJECT })
        return { ...span, change, nextState: deliveryState, countedAtMs: undefined }
      })
    }
    return change
  }

  /** Completes a change. If it could not be written, the member keeps the records until their lock expires. */
  settle(change: Change, isWritten: boolean): void {
    this.#spans = this.#spans.map((span) => {
      if (span.change !== change) return span
      return isWritten ? { ...span, ...UNOWNED, state: span.nextState } : { ...span, change: undefined }
    })
    this.#advance()
  }

  /**
   * Releases records whose lock has expired. Those without further deliveries are archived when the change is settled.
   */
  expire(nowMs: number, { deliveriesMax }: Pick<Limits, 'deliveriesMax'>): Change {
    this.#releaseWaiting(({ lockEndMs }) => lockEndMs <= nowMs)
    const batches: StateBatch[] = []
    const deadLetters: DeadLetter[] = []
    const change: Change = { batches, deadLetters }
    this.#spans = this.#spans.map((span) => {
      if (span.state !== RecordState.ACQUIRED || span.change !== undefined || span.lockEndMs > nowMs) return span
      const state = stateAfter(span, AcknowledgeType.RELEASE, deliveriesMax + span.spareDeliveries)
      const { firstOffset, lastOffset, deliveryCount } = span
      batches.push({ firstOffset, lastOffset, deliveryState: state, deliveryCount })
      if (state !== RecordState.ARCHIVED) return { ...span, ...UNOWNED, state }
      deadLetters.push({ firstOffset, lastOffset, deliveryCount, isRejected: false })
      return { ...span, change, nextState: state }
    })
    return change
  }

  /** The log has no more records before `offset`. */
  skipTo(offset: number): void {
    if (offset <= this.#startOffset) return
    this.#splitRange(offset, offset)
    this.#spans = this.#spans.filter(({ lastOffset }) => lastOffset >= offset)
    this.#startOffset = offset
    this.#endOffset = Math.max(this.#endOffset, offset)
    this.#advance()
  }

  // ---- spans

  #push(firstOffset: number, lastOffset: number, fields: Pick<Span, 'state' | 'deliveryCount'> & Partial<Span>): void {
    const batchSize = lastOffset - firstOffset + 1
    this.#spans.push({ ...UNOWNED, offer: undefined, firstOffset, lastOffset, batchSize, ...fields })
    this.#endOffset = lastOffset + 1
  }

  #isHeldBy(memberId: string, firstOffset: number, lastOffset: number): boolean {
    for (let index = this.#findSpan(firstOffset); index < this.#spans.length; index++) {
      const span = this.#spans[index]
      if (span.firstOffset > lastOffset) break
      if (span.state !== RecordState.ACQUIRED || span.memberId !== memberId || span.change !== undefined) return false
    }
    return true
  }

  #archive(firstOffset: number, lastOffset: number, isMeant: (span: Span) => boolean): void {
    if (lastOffset < firstOffset) return
    this.#eachWithin({ firstOffset, lastOffset }, (span) =>
      isMeant(span) ? { ...span, ...UNOWNED, state: RecordState.ARCHIVED } : span
    )
  }

  /** Changes the spans in the range, and splits those at its ends. */
  #eachWithin({ firstOffset, lastOffset }: OffsetRange, change: (span: Span) => Span): void {
    if (lastOffset < this.#startOffset || firstOffset >= this.#endOffset) return
    let index = this.#splitBefore(Math.max(firstOffset, this.#startOffset))
    this.#splitBefore(lastOffset + 1)
    for (; index < this.#spans.length && this.#spans[index].firstOffset <= lastOffset; index++)
      this.#spans[index] = change(this.#spans[index])
  }

  /** Makes the range a separate span and returns its index. The range must be within one span. */
  #splitRange(firstOffset: number, lastOffset: number): number {
    const index = this.#splitBefore(firstOffset)
    this.#splitBefore(lastOffset + 1)
    return index
  }

  /** The index of the span that begins at `offset`. */
  #splitBefore(offset: number): number {
    const index = this.#findSpan(offset)
    const span = this.#spans.at(index)
    if (span === undefined || span.firstOffset >= offset) return index
    this.#spans.splice(index, 1, { ...span, lastOffset: offset - 1 }, { ...span, firstOffset: offset })
    return index + 1
  }

  /** The index of the span that holds `offset`, or of the first after it. */
  #findSpan(offset: number): number {
    let low = 0
    let high = this.#spans.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#spans[middle].lastOffset < offset) low = middle + 1
      else high = middle
    }
    return low
  }

  /** Removes finished spans at the start, and joins adjacent finished ones. */
  #advance(): void {
    const first = this.#spans.findIndex((span) => !isDone(span))
    this.#startOffset = first < 0 ? this.#endOffset : this.#spans[first].firstOffset
    const kept: Span[] = []
    for (const span of first < 0 ? [] : this.#spans.slice(first)) {
      const last = kept.at(-1)
      if (last === undefined || !isDone(last) || !isDone(span)) {
        kept.push(span)
        continue
      }

      // The merged span has the higher state and count, because only those replace others at the share coordinator.
      const state = Math.max(last.state, span.state)
      const deliveryCount = Math.max(last.deliveryCount, span.deliveryCount)
      if (state === RecordState.ARCHIVED || last.deliveryCount !== span.deliveryCount) this.#unstoredMerges++
      kept[kept.length - 1] = { ...last, lastOffset: span.lastOffset, state, deliveryCount }
    }
    this.#spans = kept
    assert(
      kept.length === 0 || kept[kept.length - 1].lastOffset === this.#endOffset - 1,
      'the spans of a share partition reach to its end'
    )
  }
}

/** The delivery count from which a record is isolated from other records. */
function suspiciousFrom({ deliveriesMax }: Pick<Limits, 'deliveriesMax'>): number {
  return Math.max(SUSPICIOUS_DELIVERIES_MIN, Math.ceil(deliveriesMax / 2))
}

/**
 * The span as it was before its acquisition. That needs no write, because an acquisition is stored only before a dead
 * letter.
 */
function undelivered(span: Span): Span {
  return { ...span, ...UNOWNED, state: RecordState.AVAILABLE, deliveryCount: span.deliveryCount - 1 }
}

function isFree({ state, change }: Span): boolean {
  return state === RecordState.AVAILABLE && change === undefined
}

function isFreeFor(span: Span, { isWithheld, reservedEnd = 0 }: Pick<Limits, 'isWithheld' | 'reservedEnd'>): boolean {
  return (
    isFree(span) && span.firstOffset >= reservedEnd && (span.offer === undefined || isWithheld?.(span.offer) !== true)
  )
}

function isDone({ state, change }: Span): boolean {
  return isFinal(state) && change === undefined
}

function isFinal(state: number): boolean {
  return state === RecordState.ACKNOWLEDGED || state === RecordState.ARCHIVED
}

function rangeSize({ firstOffset, lastOffset }: OffsetRange): number {
  return lastOffset - firstOffset + 1
}

/** A record that was delivered as often as allowed is not delivered again. */
function stateAfter({ deliveryCount }: Span, type: number, deliveriesMax: number): number {
  if (type === AcknowledgeType.ACCEPT) return RecordState.ACKNOWLEDGED
  if (type === AcknowledgeType.RELEASE && deliveryCount < deliveriesMax) return RecordState.AVAILABLE
  return RecordState.ARCHIVED
}

function groupIntoRuns(
  firstOffset: number,
  lastOffset: number,
  typeOf: (offset: number) => number
): (OffsetRange & { readonly type: number })[] {
  const runs: { firstOffset: number; lastOffset: number; type: number }[] = []
  for (let offset = firstOffset; offset <= lastOffset; offset++) {
    const type = typeOf(offset)
    const last = runs.at(-1)
    if (last !== undefined && last.type === type) last.lastOffset = offset
    else runs.push({ firstOffset: offset, lastOffset: offset, type })
  }
  return runs
}

function joined(ranges: readonly AcquiredRange[]): AcquiredRange[] {
  const result: AcquiredRange[] = []
  for (const range of ranges) {
    const last = result.at(-1)
    // Only redelivered ranges are merged; first deliveries keep the ranges in which they were acquired.
    const isSame =
      last !== undefined &&
      last.lastOffset + 1 === range.firstOffset &&
      last.deliveryCount === range.deliveryCount &&
      last.attempts === range.attempts &&
      range.deliveryCount > 1
    if (isSame) result[result.length - 1] = { ...last, lastOffset: range.lastOffset }
    else result.push(range)
  }
  return result
}
