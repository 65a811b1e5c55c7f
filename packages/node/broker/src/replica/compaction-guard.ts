// Guards one log that takes a leader's records: a follower's own, or its second copy. It gathers what is known about
// the leader's compaction, asks `judgeCopy` whether the log may continue, and keeps the log's own record up to date.
// docs/internals/broker.md has the model.
import { readRemovals } from '@odradek/protocol'
import {
  addSuccessors,
  type CopyVerdict,
  describeCopy,
  findGapEnd,
  inheritRecord,
  judgeCopy,
  NO_SUCCESSORS,
  type PartitionLog,
  type SourceFacts,
  UNKNOWN_ID
} from '@odradek/storage'
import { readSuccessors } from './compaction-report.ts'
import type { FetchedRecords } from './fetched-records.ts'
import { type FetchTimes, RemovalEstimate } from './removal-estimate.ts'
import type { EpochEnd } from './truncation.ts'

export type CopyCause = Exclude<CopyVerdict, 'continue'>

/** What must happen to a response: `prepare` runs a step and then looks at the same response again. */
export type Admission =
  | { readonly action: 'append' }
  | { readonly action: 'prepare'; readonly step: () => Promise<void> }
  | { readonly action: 'copyAgain'; readonly cause: CopyCause }

const APPEND: Admission = { action: 'append' }
/** Estimated successors rise with every write to the leader, and each store costs a sync. */
const ESTIMATE_STORE_MS = 1000

export class CompactionGuard {
  readonly estimate: RemovalEstimate
  readonly #log: PartitionLog
  /** The leader of this epoch is known to have the log's successors. */
  #confirmedEpoch = -1
  #storedMs = Number.NEGATIVE_INFINITY

  constructor(log: PartitionLog) {
    this.#log = log
    this.estimate = new RemovalEstimate(log)
  }

  /** True if the log ends below its successors, so that a fetch cannot show whether this leader has them. */
  mustAskLeader(leaderEpoch: number): boolean {
    return this.#lacksSuccessors && this.#confirmedEpoch !== leaderEpoch
  }

  get #lacksSuccessors(): boolean {
    const { successors, logEndOffset, localLogStartOffset } = this.#log.state
    return logEndOffset < successors.endOffset && localLogStartOffset < logEndOffset
  }

  /** Takes the leader's end of the successors' epoch. Returns false if the log must be copied again. */
  confirm(leaderEpoch: number, epochEnd: EpochEnd): boolean {
    if (judgeCopy(describeCopy(this.#log.state), { epochEnd }) !== 'continue') return false
    this.#confirmedEpoch = leaderEpoch
    return true
  }

  /** Judges the records that a truncation would keep. They may lack values whose successors it drops. */
  judgeTruncation(divergingOffset: number, fetched?: FetchedRecords): CopyVerdict {
    const successors = fetched && readSuccessors(fetched)
    return judgeCopy(describeCopy(this.#log.state, divergingOffset), { divergingOffset, successors })
  }

  /** Called before a response is appended, and again after the step that it returns. */
  admit(fetched: FetchedRecords, leaderEpoch: number, times: FetchTimes): Admission {
    const log = this.#log
    const { config, state, node } = log
    const hasRecord = state.removals.id !== 0 || state.successors !== NO_SUCCESSORS
    if (!config.isCompact && !hasRecord && !fetched.unknownTaggedFields?.length) return APPEND

    const copy = describeCopy(state)
    if (copy.isEmpty) this.estimate.onEmpty(leaderEpoch, times.requestedMs)
    const facts = this.#gatherFacts(fetched, leaderEpoch)
    const isExcused = facts.removals?.id === UNKNOWN_ID && this.estimate.isRecent(leaderEpoch, times.nowMs)
    const cause = judgeCopy(copy, isExcused ? { ...facts, removals: undefined } : facts)
    if (cause !== 'continue') return { action: 'copyAgain', cause }
    if (!fetched.records?.length) return APPEND

    const { removals, successors } = inheritRecord(copy, facts, node.world)
    if (successors !== copy.successors) this.#confirmedEpoch = leaderEpoch
    const nowMs = node.world.clock.monotonicMs()
    const isRaisedEstimate = successors.isEstimate === true && successors.epoch === copy.successors.epoch
    if (isRaisedEstimate && nowMs - this.#storedMs < ESTIMATE_STORE_MS) state.setSuccessors(successors)
    if (removals === state.removals && successors === state.successors) return APPEND

    this.#storedMs = nowMs
    // The cleaner may change the record before the step runs.
    const step = () => log.saveCompaction(() => inheritRecord(describeCopy(state), facts, node.world))
    return { action: 'prepare', step }
  }

  /** What a leader does not report may concern any committed record. */
  #gatherFacts(fetched: FetchedRecords, epoch: number): SourceFacts {
    const { config, state } = this.#log
    const { records, highWatermark } = fetched
    const reported = readRemovals(fetched)
    const endOffset = reported !== undefined || config.isCompact ? highWatermark : 0
    const removals = reported ?? { endOffset, id: UNKNOWN_ID, cleanedOffset: 0 }
    const { lossEpoch } = state.successors
    const successors = readSuccessors(fetched) ?? { endOffset, epoch, isEstimate: true, lossEpoch }

    const mayHaveGaps = records !== null && Math.max(removals.endOffset, successors.endOffset) > state.logEndOffset
    return { removals, successors, gapEndOffset: mayHaveGaps ? findGapEnd(records, state.logEndOffset) : 0 }
  }

  /** A leader's log is the truth, even if it lacks successors. Returns true if it has lost keys that way. */
  onElected(leaderEpoch: number): boolean {
    const log = this.#log
    const { successors, logEndOffset, epochs } = log.state
    if (successors.endOffset <= logEndOffset) return false

    const hasLost = this.#lacksSuccessors
    const lossEpoch = hasLost ? leaderEpoch : successors.lossEpoch
    const next = addSuccessors({ ...NO_SUCCESSORS, lossEpoch }, logEndOffset, epochs)
    log.state.setSuccessors(next)
    // The log's directory reports a failed write.
    log.saveCompaction(() => ({ successors: next })).catch(() => undefined)
    return hasLost
  }
}
