// Copies a partition again for a follower whose log may not continue from its leader's (compaction-guard.ts). The
// follower fetches into a second copy, and keeps its log until that copy has all committed records. Only a disk without
// room for both loses the log first.
//
// The leader sees the copy's end as the follower's position. So the copy replaces the log before it fetches at the high
// watermark, which would add the follower to the ISR. In a new leader epoch the log is compared with the leader's
// first, and the copy continues only if it is still needed.
import type { DeletionGrounds, OffsetSpan } from '@odradek/base'
import { BatchLayout, ErrorCode } from '@odradek/protocol'
import { type PartitionLog, SecondCopy } from '@odradek/storage'
import { CompactionGuard, type CopyCause } from './compaction-guard.ts'
import type { FetchedRecords } from './fetched-records.ts'
import type { FetchTimes } from './removal-estimate.ts'
import type { ReplicaEvents } from './replica-events.ts'
import { truncateFollower } from './truncation.ts'

/** The log that takes a follower's fetched records. */
export interface FetchTarget {
  readonly log: PartitionLog
  readonly guard: CompactionGuard
}

interface Follower {
  readonly log: PartitionLog
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly isLeader: boolean
  readonly errorCode: number
  readonly isInSync: boolean
  truncateFullyAndStartAt(offset: number, grounds: DeletionGrounds): Promise<void>
  replaceLog(swap: () => Promise<void>, grounds: DeletionGrounds): Promise<void>
}

/** Why the follower's log cannot continue from the leader of one epoch. */
export interface CopyNeed {
  readonly cause: CopyCause
  readonly leaderEpoch: number
  /** The leader does not have the log's records from this offset on. Infinity if the log has not diverged. */
  readonly divergingOffset: number
}

type LeaderOffsets = Pick<FetchedRecords, 'logStartOffset' | 'highWatermark'>

interface Running extends FetchTarget {
  readonly copy: SecondCopy
  need: CopyNeed
}

/**
 * The fetcher's next action. `append` takes the response, `prepare` runs a step and looks at the response again, `run`
 * runs a step and drops the response, and `wait` drops it and fetches again later.
 */
export type CopyStep =
  { readonly action: 'append' | 'wait' } | { readonly action: 'prepare' | 'run'; readonly step: () => Promise<void> }

const CAUSES: Record<CopyCause, string> = {
  missedRemovals:
    'has compacted its log beyond the end of this replica, and may have removed tombstones or transaction markers that this replica lacks',
  lostSuccessors:
    'lacks committed records, as after an unclean election, and compaction may have removed the older values of their keys from this replica',
  otherLosses: 'has other keys than this replica, because an unclean election chose an unfinished copy of the log'
}

export class Recopy {
  readonly #follower: Follower
  readonly #events: Pick<ReplicaEvents, 'write'>
  #running: Running | undefined

  constructor(follower: Follower, events: Pick<ReplicaEvents, 'write'>) {
    this.#follower = follower
    this.#events = events
  }

  /** The second copy, while it takes the fetched records. */
  get target(): Readonly<Running> | undefined {
    return this.#running?.need.leaderEpoch === this.#follower.leaderEpoch ? this.#running : undefined
  }

  /** Called when the log cannot continue from this leader. */
  begin(need: CopyNeed, leader: LeaderOffsets): CopyStep {
    const running = this.#running
    if (running !== undefined) {
      // A copy that looks complete has not been compared with this leader's log.
      if (this.#isComplete(running.log, need, leader)) return this.#discard
      return { action: 'run', step: async () => void Object.assign(running, { need }) }
    }

    const room = SecondCopy.findRoom(this.#follower.log)
    if (room === 'now') return { action: 'run', step: () => this.#open(need, leader) }
    const mayGiveUp = room === 'never' && this.#mayGiveUpLog(need, leader)
    return mayGiveUp ? { action: 'run', step: () => this.#giveUpLog(need, leader) } : { action: 'wait' }
  }

  async #open(need: CopyNeed, { logStartOffset }: LeaderOffsets): Promise<void> {
    const copy = await SecondCopy.open(this.#follower.log, logStartOffset)
    if (!this.#isFollowing(need)) return copy.discard()

    this.#running = { copy, log: copy.log, guard: new CompactionGuard(copy.log), need }
    this.#report(need, logStartOffset, 'The replica keeps its records until the copy is complete')
  }

  /** Called before the second copy, which is `target`, takes a response. */
  admit({ log, copy, guard, need }: Readonly<Running>, fetched: FetchedRecords, times: FetchTimes): CopyStep {
    const { records } = fetched
    if (!copy.isBesideOriginal) return this.#discard
    if (records === null || records.length < BatchLayout.length) return { action: 'append' }
    if (!copy.hasRoomFor(records.length)) {
      const step = () => this.#giveUpLog(need, fetched)
      return this.#mayGiveUpLog(need, fetched) ? { action: 'run', step } : this.#discard
    }

    // DeleteRecords may have moved the leader's log start into a batch.
    const baseOffset = Number(records.readBigInt64BE(BatchLayout.baseOffset))
    if (baseOffset < log.logEndOffset) {
      const isEmpty = log.logStartOffset === log.logEndOffset
      return isEmpty ? { action: 'prepare', step: () => log.truncateFullyAndStartAt(baseOffset) } : this.#discard
    }

    const admission = guard.admit(fetched, need.leaderEpoch, times)
    return admission.action === 'copyAgain' ? this.#discard : admission
  }

  /**
   * Called when the leader has moved the records that the second copy needs to tiered storage. The follower empties its
   * log, and then starts from the store like a new replica. `secure` first reads its copied records back from there.
   */
  continueFromStore(
    { need }: Readonly<Running>,
    { logStartOffset }: LeaderOffsets,
    secure: () => Promise<void>
  ): CopyStep {
    const { isInSync, log } = this.#follower
    // The copy's position makes the leader remove the follower from the ISR.
    if (isInSync) return { action: 'wait' }
    const leader = { logStartOffset, highWatermark: Math.max(logStartOffset, log.logEndOffset) }
    const reason = 'The first records are in tiered storage'
    return { action: 'run', step: () => secure().then(() => this.#giveUpLog(need, leader, reason)) }
  }

  /** Called after fetched records were appended to either log. Returns the last step once the copy is complete. */
  finish(fetched: FetchedRecords): (() => Promise<void>) | undefined {
    const running = this.#running
    if (running === undefined) return undefined

    if (this.target === undefined) {
      // A new leader still had everything that the log lacked.
      if (this.#follower.log.logEndOffset >= fetched.highWatermark) void this.cancel()
      return undefined
    }
    running.log.updateHighWatermark(fetched.highWatermark)
    return this.#isComplete(running.log, running.need, fetched) ? () => this.#replace(running, fetched) : undefined
  }

  /**
   * The successors of the log's values may be anywhere below the high watermark, unless the leader has deleted those
   * values. A deletion during a fetch can put the leader's log start beyond the records of that same response.
   */
  #isComplete(copy: PartitionLog, need: CopyNeed, { highWatermark, logStartOffset }: LeaderOffsets): boolean {
    const sharedEndOffset = Math.min(this.#follower.log.logEndOffset, need.divergingOffset)
    const successorsEndOffset = logStartOffset >= sharedEndOffset ? 0 : highWatermark
    return copy.logEndOffset >= Math.max(sharedEndOffset, successorsEndOffset)
  }

  #replace({ copy, log, need }: Running, { logStartOffset }: LeaderOffsets): Promise<void> {
    this.#running = undefined
    const { name, logEndOffset, sizeInBytes, node } = log
    return copy.complete((swap) =>
      this.#dropLog(need, async () => {
        const nowMs = node.world.clock.monotonicMs()
        const copies = [{ startOffset: log.logStartOffset, endOffset: log.state.syncedOffset, seenMs: nowMs }]
        await this.#follower.replaceLog(swap, { unwanted: findUnwanted(need, logStartOffset), copies, nowMs })
        const size = `${sizeInBytes} bytes up to offset ${logEndOffset}`
        this.#events.write('copied', `The second copy of ${name} is complete, and has replaced the log: ${size}`)
      })
    )
  }

  /** Only an unclean election uses a log that is outside the ISR, and lacks committed records or has other ones. */
  #mayGiveUpLog({ cause }: CopyNeed, { highWatermark }: LeaderOffsets): boolean {
    const { isInSync, log } = this.#follower
    return !isInSync && (cause !== 'missedRemovals' || log.logEndOffset < highWatermark)
  }

  async #giveUpLog(
    need: CopyNeed,
    { logStartOffset, highWatermark }: LeaderOffsets,
    reason = `${this.#follower.log.directory.path} has no room for both`
  ): Promise<void> {
    const { clock } = this.#follower.log.node.world
    const copies = [{ startOffset: logStartOffset, endOffset: highWatermark, seenMs: clock.monotonicMs() }]
    await this.cancel()
    await this.#dropLog(need, () => {
      this.#report(need, logStartOffset, `${reason}, so the old records are deleted first`)
      const grounds = { unwanted: findUnwanted(need, logStartOffset), copies, nowMs: clock.monotonicMs() }
      return this.#follower.truncateFullyAndStartAt(logStartOffset, grounds)
    })
  }

  /** Runs `drop` unless the role has changed. Diverged records are reported and saved as in any truncation. */
  async #dropLog(need: CopyNeed, drop: () => Promise<void>): Promise<void> {
    if (!this.#isFollowing(need)) return
    const offset = Math.min(need.divergingOffset, this.#follower.log.logEndOffset)
    const hasDiverged = offset < this.#follower.log.logEndOffset
    await (hasDiverged ? truncateFollower(this.#follower, offset, { events: this.#events, drop }) : drop())
  }

  get #discard(): CopyStep {
    return { action: 'run', step: () => this.cancel() }
  }

  /** Discards the second copy, if there is one. Does not reject. */
  async cancel(): Promise<void> {
    const running = this.#running
    if (running === undefined) return
    this.#running = undefined
    const { name, logEndOffset } = running.log
    const message = `The second copy of ${name} is discarded at offset ${logEndOffset}. Another begins if the replica still needs one`
    this.#events.write('copyDiscarded', message)
    await running.copy.discard()
  }

  #isFollowing({ leaderEpoch }: CopyNeed): boolean {
    const follower = this.#follower
    return follower.leaderEpoch === leaderEpoch && !follower.isLeader && follower.errorCode === ErrorCode.NONE
  }

  #report({ cause }: CopyNeed, startOffset: number, consequence: string): void {
    const { log, leaderId } = this.#follower
    const advice =
      cause === 'missedRemovals' ? '. If this repeats, raise delete.retention.ms or the replication throttle' : ''
    this.#events.write(
      'rebuilt',
      `${log.name} is copied again from offset ${startOffset}: broker ${leaderId} ${CAUSES[cause]}. The replica ends at offset ${log.logEndOffset}. ${consequence}${advice}`
    )
  }
}

function findUnwanted({ divergingOffset }: CopyNeed, leaderStartOffset: number): OffsetSpan[] {
  const deleted = { startOffset: 0, endOffset: leaderStartOffset }
  return divergingOffset === Infinity ? [deleted] : [deleted, { startOffset: divergingOffset, endOffset: Infinity }]
}
