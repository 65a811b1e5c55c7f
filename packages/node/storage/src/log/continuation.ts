// Decides whether a copy of a compacted log may continue from a source, and what the copy must record if it does.
// Followers, second copies, moves between disks and repairs all ask here. Everything is pure. docs/internals/broker.md
// has the model.
import { nextBatch, type RemovalReport } from '@odradek/protocol'
import type { World } from '@odradek/world'
import type { LogStateView } from './log-state.ts'
import {
  addRemovals,
  addSuccessors,
  type CompactionRecord,
  type CopySource,
  NO_SUCCESSORS,
  type Successors
} from './removals.ts'

export interface CopyState extends CompactionRecord {
  readonly isEmpty: boolean
  readonly endOffset: number
  readonly hasOpenTransactions: boolean
}

/** What is known about a source. A verdict covers only the facts that are given. */
export interface SourceFacts {
  readonly removals?: RemovalReport | undefined
  readonly successors?: Successors | undefined
  /** The end of the last gap in the records that the copy is about to take; 0 without a gap. */
  readonly gapEndOffset?: number
  /** The offset from which the copy's records are not the source's. */
  readonly divergingOffset?: number
  /** The source's last epoch up to that of the copy's successors, and its end. */
  readonly epochEnd?: { readonly epoch: number; readonly endOffset: number }
}

export type CopyVerdict = 'continue' | 'missedRemovals' | 'lostSuccessors' | 'otherLosses'

/** The copy may continue only if it and the source together give every key's last value and every outcome (O4). */
export function judgeCopy(copy: CopyState, source: SourceFacts): CopyVerdict {
  if (copy.isEmpty) return 'continue'
  if (!hasSuccessors(copy, source)) return 'lostSuccessors'

  const { removals, successors, gapEndOffset = 0 } = source
  if (successors !== undefined && successors.lossEpoch !== copy.successors.lossEpoch) return 'otherLosses'

  // Delayed records and restores leave gaps too, so only a gap where something was removed counts.
  const hasMissed = removals !== undefined && gapEndOffset > 0 && !needsNoRemoved(copy, removals)
  return hasMissed ? 'missedRemovals' : 'continue'
}

function hasSuccessors({ successors }: CopyState, { divergingOffset = Infinity, epochEnd }: SourceFacts): boolean {
  if (divergingOffset < successors.endOffset) return false
  if (epochEnd === undefined || successors.endOffset === 0) return true

  const isSameEpoch = epochEnd.epoch === successors.epoch || successors.isEstimate === true
  return isSameEpoch && epochEnd.endOffset >= successors.endOffset
}

/** True if the copy needs none of the tombstones and markers that the source has removed. */
function needsNoRemoved(copy: CopyState, report: RemovalReport): boolean {
  if (copy.isEmpty || report.endOffset <= copy.endOffset) return true
  const { source } = copy.removals
  if (source === undefined) return false

  const isSameLog = source.id === report.id && source.sinceOffset <= copy.endOffset
  // A marker can be removed long after its offset was cleaned, once its transaction's records are all superseded.
  return isSameLog || (report.endOffset <= source.cleanedOffset && !copy.hasOpenTransactions)
}

/** The copy's record once it has more records from this source. A part that needs no change is the same object. */
export function inheritRecord(copy: CopyState, facts: SourceFacts, world: Pick<World, 'random'>): CompactionRecord {
  const { removals: report, gapEndOffset = 0 } = facts
  const removedEndOffset = report?.endOffset ?? 0

  // The copy may lead later, and must then report the removals that it has copied.
  const copiedEndOffset = removedEndOffset > copy.endOffset ? Math.min(gapEndOffset, removedEndOffset) : 0
  const source = nextSource(copy, report)
  const isCurrent = source === copy.removals.source && copiedEndOffset <= copy.removals.endOffset
  const removals = isCurrent ? copy.removals : { ...addRemovals(copy.removals, removedEndOffset, world), source }
  return { removals, successors: nextSuccessors(copy, facts) }
}

function nextSource(copy: CopyState, report: RemovalReport | undefined): CopySource | undefined {
  const { isEmpty, endOffset, removals } = copy
  const { source } = removals

  // A source is of use only until the copy has passed the offsets that it vouches for.
  const isPassed = source === undefined || Math.max(source.cleanedOffset, removals.endOffset) <= endOffset
  const beginsBeforeRemovals = isEmpty && report !== undefined && report.endOffset > endOffset
  if (isPassed && !beginsBeforeRemovals) return source

  // What was known is void for an emptied log, and after records from a source without an id.
  const beginsAfterRemovals = isEmpty && !beginsBeforeRemovals
  if (beginsAfterRemovals || report === undefined || report.id === UNKNOWN_ID) return isPassed ? source : undefined

  const id = needsNoRemoved(copy, report) ? report.id : 0
  const cleanedOffset = Math.min(report.cleanedOffset, isEmpty ? Infinity : (source?.cleanedOffset ?? 0))
  const isCurrent = source?.id === id && source.cleanedOffset === cleanedOffset && source.sinceOffset <= endOffset
  return isCurrent ? source : { id, sinceOffset: endOffset, cleanedOffset }
}

/** The id in a report that is an estimate, because the source keeps no record. */
export const UNKNOWN_ID = -1

function nextSuccessors({ isEmpty, successors: own }: CopyState, facts: SourceFacts): Successors {
  const { successors: theirs = own, gapEndOffset = 0 } = facts
  const kept = isEmpty ? { ...NO_SUCCESSORS, lossEpoch: theirs.lossEpoch } : own
  const next = gapEndOffset > 0 && theirs.endOffset > kept.endOffset ? theirs : kept
  const isSame = next.endOffset === own.endOffset && next.epoch === own.epoch && next.lossEpoch === own.lossEpoch
  return isSame ? own : next
}

/** The log as a copy, after a truncation to `keptEndOffset`. */
export function describeCopy(state: LogStateView, keptEndOffset = Infinity): CopyState {
  const { removals, successors, localLogStartOffset, logEndOffset, producers } = state
  const endOffset = Math.min(logEndOffset, keptEndOffset)
  const hasOpenTransactions = producers.ongoingTxns.length > 0
  return { isEmpty: endOffset <= localLogStartOffset, endOffset, hasOpenTransactions, removals, successors }
}

/** The log as a source. It vouches only for successors that it has. */
export function describeSource(state: LogStateView): { removals: RemovalReport; successors: Successors } {
  const { removals, successors, cleanedOffset, logStartOffset, logEndOffset, epochs } = state
  const none = { ...NO_SUCCESSORS, lossEpoch: successors.lossEpoch }
  const endOffset = Math.min(successors.endOffset, logEndOffset)
  return {
    removals: { endOffset: removals.endOffset, id: removals.id, cleanedOffset },
    successors: endOffset > logStartOffset ? addSuccessors(none, endOffset, epochs) : none
  }
}

/** The end of the last batch before or within which an offset from `offset` on has no record; 0 without such a gap. */
export function findGapEnd(records: Buffer, offset: number): number {
  let next = offset
  let gapEnd = 0
  try {
    for (
      let batch = nextBatch(records, 0, records.length);
      batch !== undefined;
      batch = nextBatch(records, batch.end, records.length)
    ) {
      // Messages of magic 0 and 1 have no count.
      if (batch.magic >= 2 && batch.nextOffset - next > batch.count) gapEnd = batch.nextOffset
      next = batch.nextOffset
    }
  } catch {
    // the log reports errors in the records
  }
  return gapEnd
}
