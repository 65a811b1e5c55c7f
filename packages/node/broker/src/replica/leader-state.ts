// A leader's knowledge of the other replicas during one leader epoch: their positions, the in-sync replicas, and the
// high watermark that follows from them (KIP-966, KIP-903). No clock and no I/O.
//
// The controller decides about the in-sync replicas. While a change is pending, the larger of the two sets applies to
// the high watermark, so that it is right whichever set the controller keeps.

export interface ReplicaProgress {
  /** The replica's log end offset according to its fetches in this leader epoch; -1 before the first fetch. */
  endOffset: number
  startOffset: number
  /** The epoch of the broker that fetched; -1 when it did not send one. */
  brokerEpoch: number
  /** The last time at which the replica had all records of the leader. */
  caughtUpMs: number
  fetchedMs: number
  /** The end of the leader's log at the replica's last fetch. */
  leaderEndAtFetch: number
  /** The last time at which the replica was removed from the ISR in this leader epoch. */
  removedMs: number
}

export interface FollowerFetch {
  readonly replicaId: number
  readonly brokerEpoch: number
  readonly fetchOffset: number
  readonly logStartOffset: number
}

export interface CommitRules {
  readonly nowMs: number
  /** replica.lag.time.max.ms */
  readonly lagMaxMs: number
  /** True when the broker may join the in-sync replicas: it is alive and not stopping. */
  readonly isEligible: (replicaId: number, brokerEpoch: number) => boolean
  /** The leader's throttle for replication to this replica, if one applies. */
  readonly findQuota: (replicaId: number) => { readonly isExceeded: boolean } | undefined
}

/** The share of replica.lag.time.max.ms for which the high watermark waits for a throttled replica outside the ISR. */
const THROTTLED_WAIT_SHARE = 0.1

export class LeaderState {
  readonly leaderEpoch: number
  /** The log end offset when this epoch started. Lowered if a full disk could not write the records before it. */
  epochStartOffset: number
  readonly #nodeId: number
  /** All replicas except the leader. */
  readonly #progress = new Map<number, ReplicaProgress>()
  #isr: readonly number[]
  /** The in-sync replicas in the request to the controller. */
  #proposedIsr: readonly number[] | undefined

  constructor(options: {
    nodeId: number
    leaderEpoch: number
    epochStartOffset: number
    isr: readonly number[]
    replicas: readonly number[]
    nowMs: number
  }) {
    this.#nodeId = options.nodeId
    this.leaderEpoch = options.leaderEpoch
    this.epochStartOffset = options.epochStartOffset
    this.#isr = options.isr
    this.setReplicas(options.replicas, options.nowMs)
  }

  get isChangingIsr(): boolean {
    return this.#proposedIsr !== undefined
  }

  /** The replicas that must have a record before it is committed. */
  isRequired(replicaId: number): boolean {
    return this.#isr.includes(replicaId) || this.#proposedIsr?.includes(replicaId) === true
  }

  replicaProgress(replicaId: number): ReplicaProgress | undefined {
    return this.#progress.get(replicaId)
  }

  /** Applies the controller's decision, which completes any pending change. */
  decide(isr: readonly number[], nowMs: number): void {
    for (const [id, progress] of this.#progress) {
      if (this.#isr.includes(id) && !isr.includes(id)) progress.removedMs = nowMs
    }
    this.#isr = isr
    this.#proposedIsr = undefined
  }

  /** Tracks these replicas. A new one that is in sync has replica.lag.time.max.ms from now for its first fetch. */
  setReplicas(replicas: readonly number[], nowMs: number): void {
    for (const id of this.#progress.keys()) {
      if (!replicas.includes(id)) this.#progress.delete(id)
    }

    for (const id of replicas) {
      if (id === this.#nodeId || this.#progress.has(id)) continue
      const caughtUpMs = this.#isr.includes(id) ? nowMs : Number.NEGATIVE_INFINITY
      const unknown = { endOffset: -1, startOffset: -1, brokerEpoch: -1, leaderEndAtFetch: -1 }
      const never = Number.NEGATIVE_INFINITY
      this.#progress.set(id, { ...unknown, caughtUpMs, fetchedMs: never, removedMs: never })
    }
  }

  propose(isr: readonly number[]): void {
    this.#proposedIsr = isr
  }

  /** The controller has refused the proposal. */
  withdraw(): void {
    this.#proposedIsr = undefined
  }

  /** Records that a replica has everything before the offset of its fetch. */
  onFetch(
    { replicaId, brokerEpoch, fetchOffset, logStartOffset }: FollowerFetch,
    leaderEndOffset: number,
    nowMs: number
  ): void {
    const progress = this.#progress.get(replicaId)
    if (progress === undefined) return

    // Under steady writes, a follower never reaches the log end. It was caught up at its last fetch if it has now
    // reached the leader's log end offset from that time.
    if (fetchOffset >= leaderEndOffset) {
      progress.caughtUpMs = nowMs
    } else if (fetchOffset >= progress.leaderEndAtFetch) {
      progress.caughtUpMs = Math.max(progress.caughtUpMs, progress.fetchedMs)
    }

    progress.endOffset = fetchOffset
    progress.startOffset = logStartOffset
    progress.brokerEpoch = brokerEpoch
    progress.fetchedMs = nowMs
    progress.leaderEndAtFetch = leaderEndOffset
  }

  /** Records a fetch at the unchanged end of the log. */
  onIdleFetch(replicaId: number, fetchedMs: number): void {
    const progress = this.#progress.get(replicaId)
    if (progress === undefined || fetchedMs <= progress.fetchedMs) return
    progress.fetchedMs = fetchedMs
    progress.caughtUpMs = fetchedMs
  }

  describeLag(replicaId: number, nowMs: number): string {
    const progress = this.#progress.get(replicaId)
    if (progress === undefined || progress.endOffset < 0) {
      return `broker ${replicaId} has not fetched in this leader epoch`
    }

    const lagMs = Math.round(nowMs - progress.caughtUpMs)
    const silenceMs = Math.round(nowMs - progress.fetchedMs)
    return `broker ${replicaId} has lagged for ${lagMs} ms and fetched offset ${progress.endOffset} ${silenceMs} ms ago`
  }

  /**
   * The offset that all required replicas have reached; `ownEndOffset` is the leader's own end. A replica that has
   * caught up and is about to join counts too: otherwise the high watermark would always stay ahead of it.
   */
  committedEnd(ownEndOffset: number, rules: () => CommitRules): number {
    let end = ownEndOffset
    for (const [id, progress] of this.#progress) {
      if (progress.endOffset >= end) continue
      if (this.isRequired(id) || this.#isAboutToJoin(id, progress, ownEndOffset, rules())) end = progress.endOffset
    }
    return end
  }

  /**
   * A replica that was removed from the ISR must catch up again first. A broker that returns from a network outage is
   * unfenced before its fetches get through, and would otherwise stall all writes.
   *
   * Writes do not wait for a throttle either. The leader cannot see when the follower's own quota pauses it, so it waits
   * only briefly for any throttled replica.
   */
  #isAboutToJoin(
    id: number,
    progress: ReplicaProgress,
    ownEndOffset: number,
    { nowMs, lagMaxMs, isEligible, findQuota }: CommitRules
  ): boolean {
    const quota = findQuota(id)
    if (quota?.isExceeded) return false

    const waitMs = quota === undefined ? lagMaxMs : lagMaxMs * THROTTLED_WAIT_SHARE
    const sinceMs = Math.max(nowMs - waitMs, progress.removedMs)
    return isCaughtUp(progress, ownEndOffset, sinceMs) && isEligible(id, progress.brokerEpoch)
  }

  /** The in-sync replicas without those that have lagged since `sinceMs`; undefined when none has to leave. */
  shrunkIsr(leaderEndOffset: number, sinceMs: number): readonly number[] | undefined {
    const isr = this.#isr.filter((id) => {
      const progress = this.#progress.get(id)
      return progress === undefined || isCaughtUp(progress, leaderEndOffset, sinceMs)
    })
    return isr.length < this.#isr.length ? isr : undefined
  }

  /** True when the replica has all committed records, and all records of the leaders before this epoch. */
  mayJoinIsr(replicaId: number, highWatermark: number): boolean {
    if (this.isRequired(replicaId)) return false
    const endOffset = this.#progress.get(replicaId)?.endOffset ?? -1
    return endOffset >= highWatermark && endOffset >= this.epochStartOffset
  }

  /** The lowest log start offset among the live replicas. DeleteRecords waits for it. */
  lowWatermark(ownLogStartOffset: number, isAlive: (replicaId: number) => boolean): number {
    let low = ownLogStartOffset
    for (const [id, { startOffset }] of this.#progress) {
      if (startOffset < low && isAlive(id)) low = startOffset
    }
    return low
  }
}

function isCaughtUp(progress: ReplicaProgress, leaderEndOffset: number, sinceMs: number): boolean {
  return progress.endOffset === leaderEndOffset || progress.caughtUpMs >= sinceMs
}
