// Decides which committed transactions a point-in-time restore keeps.
//
// A part is a transaction's records in one partition. All parts must get the same verdict, although different brokers
// wrote their markers at different times. The evidence, from strongest to weakest:
//  1. Since KIP-890, each transaction has its own producer epoch. A transaction is kept if any of its markers is before
//     the requested time.
//  2. Older clients reuse one epoch. The coordinator's log has their first commit after the requested time. No marker
//     was in flight while that transaction was open, so the middle of that period separates the markers.
//  3. If that log was compacted, the markers decide, because a marker is retained as long as its records. A producer's
//     transactions never overlap, so its markers are split at the last boundary between two transactions.
//  4. If no boundary can be proven, a pause between markers is assumed to be a boundary, and the restore warns.
import type { RecordBatch } from '@odradek/protocol'
import type { SavedLog } from '../../archive/manifest.ts'
import { transactionChanges } from '../../coordinator-logs.ts'

export interface CommittedPart {
  /** Identifies the partition. */
  readonly log: object
  readonly producerId: number
  /** The producer epoch in the marker. */
  readonly epoch: number
  readonly hasOwnEpoch: boolean
  readonly markerMs: number
  /** The marker is before both the requested time and the backup's cut. */
  readonly isEarly: boolean
  /** The timestamp of its last batch, which the producer may have chosen freely. */
  readonly recordMs: number
  readonly coordinatorEpoch: number
  /** The partition had a leader election between the part's last batch and its marker. */
  readonly hasNewLeader: boolean
}

/** A restore may stop this long before the requested time to keep a transaction atomic. */
export const STEP_BACK_MS_MAX = 1000
/** Without a sign of delay, markers that are this far apart probably belong to different transactions. */
const MARKER_SPREAD_MS = 250
/** Kafka's default transaction timeout. An older record timestamp is event time, and says nothing about the commit. */
const OPEN_MS_MAX = 60_000

export class Commits {
  readonly asOfMs: number
  readonly #firstAfter = new Map<number, { epoch: number; openMs: number }>()
  /** The producers for which the coordinator's log has every decision up to the first one after the requested time. */
  readonly #fullyKnown = new Set<number>()

  constructor(asOfMs: number) {
    this.asOfMs = asOfMs
  }

  /** Returns a visitor for one partition of __transaction_state. These logs must be read before all others. */
  follow(log: SavedLog & { endsEarly?: boolean }): { add(batch: RecordBatch): void; end(): void } {
    const seen = new Set<number>()
    let nextOffset = 0
    let isIntact = true

    const add = (batch: RecordBatch): void => {
      if (batch.maxTimestamp > this.asOfMs && batch.nextOffset - nextOffset > batch.count) isIntact = false
      nextOffset = batch.nextOffset

      for (const { offset, commit } of transactionChanges([batch])) {
        if (commit === undefined || this.#firstAfter.has(commit.producerId)) continue
        const { producerId, transactionStartTimestampMs: startMs, transactionLastUpdateTimestampMs: decidedMs } = commit
        seen.add(producerId)
        if (offset < log.cutOffset && decidedMs <= this.asOfMs) continue

        this.#firstAfter.set(producerId, { epoch: commit.producerEpoch, openMs: (startMs + decidedMs) / 2 })
        if (isIntact || startMs <= this.asOfMs) this.#fullyKnown.add(producerId)
      }
    }
    const end = (): void => {
      if (!isIntact || nextOffset < log.endOffset || log.endsEarly) return
      for (const producerId of seen) this.#fullyKnown.add(producerId)
    }
    return { add, end }
  }

  /** Whether the coordinator's log proves that the part was committed too late. */
  isDecidedLater({ producerId, epoch, markerMs, hasOwnEpoch }: CommittedPart): boolean {
    const after = this.#firstAfter.get(producerId)
    if (after === undefined || hasOwnEpoch) return false
    return epoch === after.epoch ? markerMs >= after.openMs : epoch > after.epoch
  }

  /** Decides which parts to keep, given one producer's parts around the requested time from all partitions. */
  decide(parts: readonly CommittedPart[]): { isKept: (part: CommittedPart) => boolean; isProven: boolean } {
    const lastEpoch = parts.reduce((last, { isEarly, epoch }) => (isEarly ? Math.max(last, epoch) : last), -1)
    const isKnown = this.asOfMs === Infinity || parts.every(({ producerId }) => this.#fullyKnown.has(producerId))
    const shared = parts.filter(({ hasOwnEpoch }) => !hasOwnEpoch)
    const boundaryMs = isKnown ? Infinity : findBoundary(shared, this.asOfMs)

    return {
      isKept: (part) => (part.hasOwnEpoch ? part.epoch <= lastEpoch : part.markerMs < boundaryMs),
      isProven: isProvenBoundary(shared, boundaryMs)
    }
  }
}

function isProvenBoundary(parts: readonly CommittedPart[], boundaryMs: number): boolean {
  const lastMs = parts.reduce((last, { markerMs }) => (markerMs < boundaryMs ? Math.max(last, markerMs) : last), -1)
  const [before, after] = [lastMs, boundaryMs].map((timeMs) => parts.filter(({ markerMs }) => markerMs === timeMs))
  if (before.length === 0 || after.length === 0) return true
  return before.some((first) => after.some((second) => areSeparate(first, second)))
}

/** The timestamp of the first marker to omit. */
export function findBoundary(parts: readonly CommittedPart[], asOfMs: number): number {
  const instants = [...Map.groupBy(parts, ({ markerMs }) => markerMs)].sort(([a], [b]) => a - b)
  const firstLate = instants.findIndex(([timeMs]) => timeMs > asOfMs)
  if (firstLate < 0) return Infinity

  const pauses = instants.slice(1, firstLate + 1).map(([endMs, after], index) => {
    const [startMs, before] = instants[index]
    const isBoundary = before.some((first) => after.some((second) => seemSeparate(first, second)))
    return { endMs, lengthMs: endMs - startMs, isBoundary, after }
  })
  const boundaryMs = pauses.findLast(({ isBoundary }) => isBoundary)?.endMs ?? instants[0][0]
  if (boundaryMs > asOfMs - STEP_BACK_MS_MAX) return boundaryMs

  // A busy producer with event-time records leaves no such evidence. However, two markers in one partition enclose a
  // boundary, and a whole transaction takes longer than the step from one of its markers to the next.
  const recent = pauses.filter(
    ({ endMs, lengthMs }) => endMs > asOfMs - STEP_BACK_MS_MAX && lengthMs < MARKER_SPREAD_MS
  )
  const logs = recent.flatMap(({ after }) => after.map(({ log }) => log))
  if (new Set(logs).size === logs.length) return boundaryMs
  return recent.reduce((longest, pause) => (pause.lengthMs >= longest.lengthMs ? pause : longest)).endMs
}

/** Whether two consecutive markers belong to different transactions. */
function areSeparate(first: CommittedPart, second: CommittedPart): boolean {
  if (first.log === second.log || first.epoch !== second.epoch) return true
  // A transaction accepts no records after its first marker. A producer whose clock is ahead proves nothing.
  return first.recordMs <= first.markerMs && first.markerMs < second.recordMs && second.recordMs <= second.markerMs
}

function seemSeparate(first: CommittedPart, second: CommittedPart): boolean {
  if (areSeparate(first, second)) return true

  const hasFailover = second.hasNewLeader || first.coordinatorEpoch !== second.coordinatorEpoch
  const wasOpenWithFirst =
    first.markerMs - OPEN_MS_MAX < second.recordMs && second.recordMs <= (first.recordMs + first.markerMs) / 2
  return second.markerMs - first.markerMs >= MARKER_SPREAD_MS && !hasFailover && !wasOpenWithFirst
}
