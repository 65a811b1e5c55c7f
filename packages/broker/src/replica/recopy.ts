// Copies a partition again for a follower that may have missed removals (missed-removals.ts). The follower fetches into
// a second copy, and keeps its log until that copy has all committed records. Only a disk without room for both loses
// the log first.
//
// The leader sees the copy's end as the follower's position. So the copy replaces the log before it fetches at the high
// watermark, which would add the follower to the ISR. In a new leader epoch the log is compared with the leader's
// first, and the copy continues only if it is still needed.
import type { DeletionGrounds } from '@odradek/base'
import { BatchLayout, ErrorCode } from '@odradek/protocol'
import { type PartitionLog, SecondCopy } from '@odradek/storage'
import type { FetchedRecords } from './fetched-records.ts'
import { type FetchTimes, MissedRemovals } from './missed-removals.ts'
import type { ReplicaEvents } from './replica-events.ts'

/** The log that takes a follower's fetched records. */
export interface FetchTarget {
  readonly log: PartitionLog
  readonly missedRemovals: MissedRemovals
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

interface Running extends FetchTarget {
  readonly copy: SecondCopy
  /** The epoch in which the follower's log was last found to need the copy. */
  leaderEpoch: number
}

type Step = () => Promise<void>

export class Recopy {
  readonly #follower: Follower
  readonly #events: Pick<ReplicaEvents, 'write'>
  #running: Running | undefined

  constructor(follower: Follower, events: Pick<ReplicaEvents, 'write'>) {
    this.#follower = follower
    this.#events = events
  }

  /** The second copy, while it takes the fetched records. */
  get target(): FetchTarget | undefined {
    return this.#running?.leaderEpoch === this.#follower.leaderEpoch ? this.#running : undefined
  }

  /** Called when the log cannot take the fetched records. Returns undefined if the follower must try again later. */
  begin(fetched: FetchedRecords): Step | undefined {
    const running = this.#running
    if (running !== undefined) {
      // A copy that looks complete has not been compared with this leader's log.
      if (this.#isComplete(running, fetched)) return () => this.cancel()
      return async () => {
        running.leaderEpoch = this.#follower.leaderEpoch
      }
    }

    const room = SecondCopy.findRoom(this.#follower.log)
    if (room === 'later') return undefined
    return room === 'now' ? () => this.#open(fetched) : this.#giveUpLog(fetched)
  }

  async #open({ logStartOffset }: FetchedRecords): Promise<void> {
    const follower = this.#follower
    const { log, leaderEpoch } = follower
    const copy = await SecondCopy.open(log, logStartOffset)
    if (!this.#isFollowing(leaderEpoch)) return copy.discard()

    this.#running = { copy, log: copy.log, missedRemovals: new MissedRemovals(copy.log), leaderEpoch }
    this.#report(logStartOffset, 'The replica keeps its records until the copy is complete')
  }

  /**
   * Called before the second copy takes fetched records. Returns a step that must run first, and whether the response
   * is still usable afterwards.
   */
  prepare(fetched: FetchedRecords, times: FetchTimes): { step: Step; isUsable: boolean } | undefined {
    const running = this.#running as Running
    const { records } = fetched
    const { log, copy, missedRemovals, leaderEpoch } = running
    const cancel = { step: () => this.cancel(), isUsable: false }
    if (!copy.isBesideOriginal) return cancel
    if (records === null || records.length < BatchLayout.length) return undefined
    if (!copy.hasRoomFor(records.length)) return { step: this.#giveUpLog(fetched) ?? cancel.step, isUsable: false }

    // DeleteRecords may have moved the leader's log start into a batch.
    const baseOffset = Number(records.readBigInt64BE(BatchLayout.baseOffset))
    if (baseOffset < log.logEndOffset) {
      const isEmpty = log.logStartOffset === log.logEndOffset
      return isEmpty ? { step: () => log.truncateFullyAndStartAt(baseOffset), isUsable: true } : cancel
    }

    const step = missedRemovals.check(fetched, leaderEpoch, times)
    if (step === 'recopy') return cancel
    return step === 'append' ? undefined : { step, isUsable: true }
  }

  /** Called after fetched records were appended to either log. Returns the last step of a complete copy. */
  finish(fetched: FetchedRecords): Step | undefined {
    const running = this.#running
    if (running === undefined) return undefined

    if (this.target === undefined) {
      // A new leader still had everything that the log lacked.
      if (this.#follower.log.logEndOffset >= fetched.highWatermark) void this.cancel()
      return undefined
    }
    running.log.updateHighWatermark(fetched.highWatermark)
    return this.#isComplete(running, fetched) ? () => this.#replace(running, fetched) : undefined
  }

  /**
   * The successors of the log's values may be anywhere below the high watermark, unless the leader has deleted those
   * values. A deletion during a fetch can put the leader's log start beyond the records of that same response.
   */
  #isComplete(copy: FetchTarget, { highWatermark, logStartOffset }: FetchedRecords): boolean {
    const { logEndOffset } = this.#follower.log
    const successorsEndOffset = logStartOffset >= logEndOffset ? 0 : highWatermark
    return copy.log.logEndOffset >= Math.max(logEndOffset, successorsEndOffset)
  }

  #replace({ copy, log, leaderEpoch }: Running, { logStartOffset }: FetchedRecords): Promise<void> {
    this.#running = undefined
    return copy.complete(async (swap) => {
      if (!this.#isFollowing(leaderEpoch)) return
      const nowMs = log.node.world.clock.monotonicMs()
      const copies = [{ startOffset: log.logStartOffset, endOffset: log.state.syncedOffset, seenMs: nowMs }]
      await this.#follower.replaceLog(swap, {
        unwanted: [{ startOffset: 0, endOffset: logStartOffset }],
        copies,
        nowMs
      })
    })
  }

  /** A log that ends below the leader's high watermark lacks committed records, so only an unclean election uses it. */
  #giveUpLog({ logStartOffset, highWatermark }: FetchedRecords): Step | undefined {
    const follower = this.#follower
    const { log, leaderEpoch } = follower
    if (follower.isInSync || log.logEndOffset >= highWatermark) return undefined

    const { clock } = log.node.world
    const copies = [{ startOffset: logStartOffset, endOffset: highWatermark, seenMs: clock.monotonicMs() }]
    return async () => {
      await this.cancel()
      if (!this.#isFollowing(leaderEpoch)) return
      this.#report(logStartOffset, `${log.directory.path} has no room for both, so the old records are deleted first`)
      const unwanted = [{ startOffset: 0, endOffset: logStartOffset }]
      await follower.truncateFullyAndStartAt(logStartOffset, { unwanted, copies, nowMs: clock.monotonicMs() })
    }
  }

  /** Discards the second copy, if there is one. Does not reject. */
  async cancel(): Promise<void> {
    const running = this.#running
    this.#running = undefined
    await running?.copy.discard()
  }

  #isFollowing(leaderEpoch: number): boolean {
    const follower = this.#follower
    return follower.leaderEpoch === leaderEpoch && !follower.isLeader && follower.errorCode === ErrorCode.NONE
  }

  #report(startOffset: number, consequence: string): void {
    const { log, leaderId } = this.#follower
    this.#events.write(
      'rebuilt',
      `${log.name} is copied again from offset ${startOffset}: broker ${leaderId} has compacted its log beyond offset ${log.logEndOffset}, where this replica ends, ` +
        `and may have removed tombstones or transaction markers that this replica lacks. ${consequence}. If this repeats, raise delete.retention.ms or the replication throttle`
    )
  }
}
