// A partition with a replica on this broker, as leader or follower. It owns the log, the epochs that fence clients and
// brokers, and the requests that wait for one of the log's end offsets to advance.
//
// All appends go through this class. A log has three end offsets: the log end offset, the high watermark (all in-sync
// replicas have the records below it), and the last stable offset (no transaction below it is open). A leader advances
// the high watermark based on its followers' fetches, and a follower receives it from the leader. Only a truncation
// lowers it. Waiting requests are notified in the same event loop turn. The class owns no timer; the log reports
// progress and failures.
//
// Only a leader confirms a write or a deletion (L8). A follower's offsets describe the records of another leader.

import { assert, assertDeletable, type DeletionGrounds, type Uuid } from '@odradek/base'
import { DIRECTORY_LOST, requiredIsrSize } from '@odradek/metadata'
import { ErrorCode, errorByCode } from '@odradek/protocol'
import {
  type AppendOptions,
  type AppendResult,
  isDiskFull,
  type LogConfig,
  type LogHistory,
  type PartitionLog,
  type RecordsLoan
} from '@odradek/storage'
import { AppendedBytes } from './appended-bytes.ts'
import { CompactionGuard } from './compaction-guard.ts'
import { takeEpochs } from './copied-epochs.ts'
import { RestingReaders, type RestingSource } from './cursor.ts'
import type { DelayedFetch, ReadableEnd } from './delayed-fetch.ts'
import { type FetchedRecords, upToEpoch } from './fetched-records.ts'
import { type CommitRules, type FollowerFetch, LeaderState, type ReplicaProgress } from './leader-state.ts'
import { type OffsetWaiter, OffsetWaiters } from './offset-waiters.ts'
import { type CopyNeed, type CopyStep, type FetchTarget, Recopy } from './recopy.ts'
import { type FetchTimes, REMOVAL_HOLD_MS } from './removal-estimate.ts'
import type { ReplicaEvents } from './replica-events.ts'
import { findQuota, type Quotas } from './replication-quota.ts'
import { type EpochEnd, findCommonEnd, truncateFollower } from './truncation.ts'

export interface PartitionState {
  /** -1 without a leader. */
  readonly leader: number
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  readonly isr: readonly number[]
  readonly replicas: readonly number[]
  readonly addingReplicas?: readonly number[]
  /** The replicas outside the ISR that the controller may elect (KIP-966). */
  readonly elr?: readonly number[]
  readonly directories?: readonly Uuid[]
}

export interface PartitionListener {
  /** Called only while this replica leads. */
  onHighWatermark(highWatermark: number): void
  /** Records above the high watermark were lost. */
  onLost(): void
}

/** The in-sync replicas that a leader asks the controller for, and the state of the partition that it starts from. */
export interface IsrChange {
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  readonly isr: readonly { readonly brokerId: number; readonly brokerEpoch: number }[]
}

export type IsrDecision = Pick<PartitionState, 'leaderEpoch' | 'partitionEpoch' | 'isr'>

/** The services of the broker that a partition uses. */
export interface PartitionHost extends Quotas, Pick<CommitRules, 'isEligible'> {
  readonly nodeId: number
  /** The monotonic time. */
  nowMs(): number
  /** replica.lag.time.max.ms */
  lagMaxMs(): number
  /** -1 before this broker is registered. */
  brokerEpoch(): number
  /** The controller has not fenced the broker. */
  isAlive(replicaId: number): boolean
  /** Tells whether the broker epoch differs from that of the broker's registration. */
  isStale(replicaId: number, brokerEpoch: number): boolean
  /** Asks the controller. `onIsrDecided` or `onIsrRefused` follows, or the metadata contains another state. */
  requestIsr(partition: Partition, change: IsrChange, cause: string): void
  readonly events: Pick<ReplicaEvents, 'write'>
  /** True when consumers may read from followers, which must then learn the high watermark immediately. */
  readonly isReadAtFollowers: boolean
  /**
   * False while an elected replica may lack records that exist elsewhere. The host calls `takeLateRole` once that
   * changes.
   */
  mayLead(partition: Partition): boolean
  /** Decides whether the partition's log syncs before it acknowledges, given these in-sync replicas. */
  chooseDurability(partition: Partition, isr: readonly number[]): LogConfig['durability']
  /** Called when the partition becomes a leader or follower, or is removed. */
  onRole(partition: Partition): void
}

/** Accepts the records of clients. */
export interface ClientLog {
  append(records: Buffer, options: Omit<AppendOptions, 'leaderEpoch'>): AppendResult
}

const NO_RECORDS = Buffer.alloc(0)

export class Partition implements RestingSource {
  readonly topic: string
  readonly partition: number
  readonly topicId: Uuid
  readonly log: PartitionLog
  /** The parked fetches that wait for this partition. */
  readonly fetchWaiters = new Set<DelayedFetch>()
  /** The fetch sessions that skip this partition. Wake them before `fetchWaiters`, which their fetches then join. */
  readonly restingReaders = new RestingReaders()
  /** All bytes that consumers have fetched. */
  readBytes = 0
  /** The end of the records that were acknowledged without waiting for the followers, as with acks=1. */
  leaderAckOffset = 0
  minInsyncReplicas: number
  /** True when the throttle settings of the topic contain this replica. */
  throttles = { asLeader: false, asFollower: false }
  /** The partition itself, unless its topic delivers records at a given time. */
  clientLog: ClientLog = this
  /** The reason of the last failed read. Readers retry, so it is logged once. */
  readFailure: string | undefined
  /** Created when this follower first needs a second copy of its log. */
  recopy: Recopy | undefined
  readonly #host: PartitionHost
  readonly #onLateLeader: (() => void) | undefined
  readonly #onResigned: (() => void) | undefined
  #state: PartitionState
  /** Undefined while this replica is a follower. */
  #leader: LeaderState | undefined
  #epochStartMs = 0
  /** The error of a partition that serves no requests; NONE while it serves them. */
  #errorCode: number = ErrorCode.NONE
  readonly #appended = new AppendedBytes()
  /** The bytes that the high watermark has passed since the last stable offset last equalled it. */
  #unstableBytes = 0
  readonly #ownTarget: FetchTarget
  /** The last time at which a replica outside the ISR copied records of sealed segments from this leader. */
  #copyAdvancedMs = Number.NEGATIVE_INFINITY
  readonly #commitWaiters = new OffsetWaiters()
  readonly #leaderAckWaiters = new OffsetWaiters()
  readonly #writeWaiters = new OffsetWaiters()
  readonly #deletionWaiters = new OffsetWaiters()
  readonly #listeners = new Set<PartitionListener>()
  /** The leader's high watermark, in its last response to this follower. */
  #leaderHighWatermark = 0
  #leaderStartOffset = 0
  /** The number of running truncations. Until they end, the log end and the start of a new epoch are unknown. */
  #truncations = 0
  /** An in-sync replica whose broker is about to stop. */
  #departingId: number | undefined

  constructor(options: {
    topic: string
    partition: number
    topicId: Uuid
    log: PartitionLog
    state: PartitionState
    minInsyncReplicas: number
    host: PartitionHost
    /** Called when this replica becomes leader after a delay, because it was elected during a truncation. */
    onLateLeader?: () => void
    /** Called in the step in which this replica stops leading. A new epoch of the same leader is not a resignation. */
    onResigned?: () => void
  }) {
    this.topic = options.topic
    this.partition = options.partition
    this.topicId = options.topicId
    this.log = options.log
    this.minInsyncReplicas = options.minInsyncReplicas
    this.#host = options.host
    this.#onLateLeader = options.onLateLeader
    this.#onResigned = options.onResigned
    this.#state = options.state
    this.#ownTarget = { log: this.log, guard: new CompactionGuard(this.log) }
    this.log.removalHoldMs = () => this.#removalHoldMs()

    this.log.setListener({
      onWritten: (offset) => this.#onWritten(offset),
      onUnsynced: () => this.#offerToFollowers(),
      onFailed: (error) => this.#onFailed(error),
      onTruncate: () => this.#onTruncated()
    })
    this.#takeRole()
  }

  get errorCode(): number {
    return this.#errorCode
  }

  get isLeader(): boolean {
    return this.#leader !== undefined
  }

  /** -1 without a leader. */
  get leaderId(): number {
    return this.#state.leader
  }

  get leaderEpoch(): number {
    return this.#state.leaderEpoch
  }

  /** How long this broker has been the leader in the current epoch. */
  get leaderEpochAgeMs(): number {
    return this.#host.nowMs() - this.#epochStartMs
  }

  get partitionEpoch(): number {
    return this.#state.partitionEpoch
  }

  get isr(): readonly number[] {
    return this.#state.isr
  }

  get replicas(): readonly number[] {
    return this.#state.replicas
  }

  /**
   * The in-sync replicas that a commit needs. The controller of Apache Kafka counts added replicas, so its higher
   * minimum applies while it keeps a replica eligible: it must not miss a committed record.
   */
  get effectiveMinIsr(): number {
    const { replicas, elr } = this.#state
    return requiredIsrSize(this.minInsyncReplicas, elr?.length ? { replicas } : this.#state)
  }

  get isUnderMinIsr(): boolean {
    return this.#state.isr.length < this.effectiveMinIsr
  }

  get highWatermark(): number {
    return this.log.highWatermark
  }

  /** True if a change of the leader could lose acknowledged records. */
  get hasUnreplicatedAcks(): boolean {
    return this.leaderAckOffset > this.log.highWatermark
  }

  /** Committed records that this follower, or its second copy, does not have yet; 0 for a leader. */
  get followerLag(): number {
    return this.isLeader ? 0 : Math.max(0, this.#leaderHighWatermark - this.fetchTarget.log.logEndOffset)
  }

  /** True while a new leader's high watermark is below its epoch start offset, so the true value is not known yet. */
  get isHighWatermarkBehind(): boolean {
    return this.#leader !== undefined && this.log.highWatermark < this.#leader.epochStartOffset
  }

  /**
   * The end of the readable records. Followers see what is in the file, so that all replicas sync at the same time. A
   * full disk could still replace later records in the same epoch, whereas a crash or a failed sync ends the epoch.
   */
  endFor(end: ReadableEnd): number {
    if (end === 'highWatermark') return this.log.highWatermark
    return end === 'lastStableOffset' ? this.log.lastStableOffset : this.log.state.writtenOffset
  }

  /** The topic's settings have changed. */
  reconfigure(config: LogConfig, minInsyncReplicas: number): void {
    this.log.updateConfig({ ...config, durability: this.#chooseDurability() })
    this.minInsyncReplicas = minInsyncReplicas
    this.#host.onRole(this)
  }

  // ---- roles

  /** Applies the controller's decision from the metadata. */
  setState(state: PartitionState): void {
    const { partitionEpoch, leaderEpoch } = this.#state
    if (state.partitionEpoch < partitionEpoch) return

    this.#state = state
    this.#departingId = state.isr.find((id) => id === this.#departingId)
    this.restingReaders.wakeAll()

    // A smaller ISR commits waiting writes, so syncing starts first. The end of syncing acknowledges waiting writes, so
    // it comes last, when a former leader has failed them.
    const durability = this.#chooseDurability()
    if (durability === 'sync') this.#setDurability(durability)

    // A state of the same epoch only repeats the controller's response, and must not end a newer ISR change.
    if (state.partitionEpoch > partitionEpoch) this.#leader?.decide(state.isr, this.#host.nowMs())
    if (this.#truncations === 0) this.#takeRole()
    else this.#host.onRole(this)
    this.#setDurability(durability)

    // Consumers that wait at a follower learn that their epoch is fenced.
    if (state.leaderEpoch !== leaderEpoch && !this.isLeader) this.wakeFetches()
  }

  /** The replica's machine no longer counts for the durability, until the replica has left the ISR. */
  expectDeparture(replicaId: number): void {
    this.#departingId = this.isr.find((id) => id === replicaId)
    if (this.#errorCode === ErrorCode.NONE) this.#setDurability(this.#chooseDurability())
  }

  #chooseDurability(): LogConfig['durability'] {
    const staying = this.isr.filter((id) => id !== this.#departingId)
    return this.#host.chooseDurability(this, staying)
  }

  /** A log that starts to sync also syncs the records that it has already acknowledged. */
  #setDurability(durability: LogConfig['durability']): void {
    if (durability !== this.log.config.durability) this.log.updateConfig({ ...this.log.config, durability })
  }

  #takeRole(): void {
    const { leader, leaderEpoch, replicas, isr } = this.#state
    if (isr.length >= replicas.length) this.#copyAdvancedMs = Number.NEGATIVE_INFINITY

    // An epoch begins at the log end, so it cannot begin during a truncation, which a full disk may have interrupted.
    const isSameEpoch = this.#leader?.leaderEpoch === leaderEpoch
    const isElected = leader === this.#host.nodeId
    const leads = isElected && (isSameEpoch || (this.log.status !== 'truncating' && this.#host.mayLead(this)))
    if (leads) {
      const nowMs = this.#host.nowMs()
      if (isSameEpoch) this.#leader?.setReplicas(replicas, nowMs)
      else this.#lead(nowMs)
      this.#advanceHighWatermark()
    } else {
      this.#follow()
    }

    this.#host.onRole(this)
  }

  /** Followers also postpone removals, because each follower cleans its own log and may become the leader. */
  #removalHoldMs(): number {
    const { isr, replicas } = this.#state
    if (isr.length >= replicas.length) return 0
    return this.#host.nowMs() - this.#copyAdvancedMs < REMOVAL_HOLD_MS ? Infinity : REMOVAL_HOLD_MS
  }

  /** Begins a new leader epoch at the end of the log. Followers count from their first fetch in it. */
  #lead(nowMs: number): void {
    const { leaderEpoch, isr, replicas } = this.#state
    const epochStartOffset = this.log.logEndOffset
    this.#epochStartMs = nowMs
    void this.recopy?.cancel()
    if (this.#ownTarget.guard.onElected(leaderEpoch)) {
      const loss = 'Keys whose last value was beyond that offset are lost, and the other replicas will drop them too'
      const message = `${this.log.name} leads with an unfinished copy of a compacted log, which ends at offset ${epochStartOffset}. ${loss}`
      this.#host.events.write('keysLost', message)
    }
    this.log.assignEpoch(leaderEpoch, epochStartOffset)
    this.#leader = new LeaderState({ nodeId: this.#host.nodeId, leaderEpoch, epochStartOffset, isr, replicas, nowMs })
  }

  /** The log was truncated, by `#truncate` or because a full disk did not accept its end. */
  #onTruncated(): void {
    this.restingReaders.wakeAll()
    if (this.#truncations > 0) return

    const leader = this.#leader
    const { logEndOffset } = this.log
    if (leader !== undefined && logEndOffset < leader.epochStartOffset) {
      // The epoch began after records that were never written. No follower has seen them.
      leader.epochStartOffset = logEndOffset
      this.log.assignEpoch(leader.leaderEpoch, logEndOffset)
    }
    this.takeLateRole()
  }

  /** Assumes the role that a truncation or `PartitionHost.mayLead` has delayed. */
  takeLateRole(): void {
    if (this.#truncations > 0) return
    const wasLeader = this.isLeader
    this.#takeRole()
    if (this.isLeader && !wasLeader) this.#onLateLeader?.()
  }

  /** Resigns the leadership. Requests that wait for the leader fail, so that clients switch to the next leader. */
  #follow(): void {
    if (this.#leader === undefined) return
    this.#leader = undefined
    this.leaderAckOffset = 0
    this.#failLeaderWaiters(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.#onResigned?.()
    this.wakeFetches()
  }

  /**
   * Returns the error for a request that any replica may serve: the partition is not available, or the client knows an
   * older leader epoch (FENCED_LEADER_EPOCH) or a newer one (UNKNOWN_LEADER_EPOCH). -1 stands for no epoch.
   */
  checkLeaderEpoch(currentLeaderEpoch: number): number {
    if (this.#errorCode !== ErrorCode.NONE) return this.#errorCode
    if (currentLeaderEpoch < 0 || currentLeaderEpoch === this.#state.leaderEpoch) return ErrorCode.NONE
    return currentLeaderEpoch < this.#state.leaderEpoch ? ErrorCode.FENCED_LEADER_EPOCH : ErrorCode.UNKNOWN_LEADER_EPOCH
  }

  /** Returns the error for a request that only the leader may serve. */
  checkLeader(currentLeaderEpoch = -1): number {
    const errorCode = this.checkLeaderEpoch(currentLeaderEpoch)
    if (errorCode !== ErrorCode.NONE) return errorCode
    return this.#leader === undefined ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.NONE
  }

  // ---- the leader's side of replication

  /**
   * The error for the fetch of a replica, in addition to `checkLeader`: the replica does not belong to this partition
   * (a follower may learn of a reassignment before the leader), or its broker has restarted.
   */
  checkFollower(replicaId: number, brokerEpoch: number): number {
    if (this.#leader?.replicaProgress(replicaId) === undefined) return ErrorCode.UNKNOWN_LEADER_EPOCH
    return this.#host.isStale(replicaId, brokerEpoch) ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.NONE
  }

  /** Records a fetch of a follower whose log has not diverged: it has all records before the fetch offset. */
  onFollowerFetch(fetch: FollowerFetch): void {
    const leader = this.#leader
    if (leader === undefined) return
    const { replicaId, brokerEpoch, fetchOffset } = fetch
    const nowMs = this.#host.nowMs()
    const isCopying = fetchOffset < this.log.state.activeSegment.baseOffset && !leader.isRequired(replicaId)
    if (isCopying && fetchOffset !== leader.replicaProgress(replicaId)?.endOffset) this.#copyAdvancedMs = nowMs
    leader.onFetch(fetch, this.endFor('logEnd'), nowMs)

    // A replica that still has deleted records would show them again as the next leader.
    const hasDeleted = fetch.logStartOffset >= this.log.logStartOffset
    const mayJoin = hasDeleted && !leader.isChangingIsr && leader.mayJoinIsr(replicaId, this.log.highWatermark)
    if (mayJoin && this.#host.isEligible(replicaId, brokerEpoch)) {
      const cause = `broker ${replicaId} has caught up at offset ${fetchOffset}`
      this.#requestIsr(leader, [...this.#state.isr, replicaId], cause)
    }

    this.#advanceHighWatermark()
    this.#completeDeletions()
  }

  /**
   * The follower's fetches have skipped this partition, because it had all records. It was in sync at the last of them.
   */
  onRested(replicaId: number, fetchedMs: number): void {
    this.#leader?.onIdleFetch(replicaId, fetchedMs)
  }

  get logStartOffset(): number {
    return this.log.logStartOffset
  }

  /** Called periodically to remove lagging replicas from the ISR. */
  reviewIsr(): void {
    const leader = this.#leader
    if (leader === undefined || this.#errorCode !== ErrorCode.NONE) return

    const { nowMs, lagMaxMs } = this.#rules()
    const endOffset = this.endFor('logEnd')
    const isr = leader.isChangingIsr ? undefined : leader.shrunkIsr(endOffset, nowMs - lagMaxMs)
    if (isr !== undefined) {
      const lagging = this.#state.isr.filter((id) => !isr.includes(id)).map((id) => leader.describeLag(id, nowMs))
      this.#requestIsr(leader, isr, `${lagging.join(' and ')}, while the leader is at offset ${endOffset}`)
    }

    this.#advanceHighWatermark()
    this.#completeDeletions()
  }

  /** Removes followers from the ISR, unless another change is pending. */
  shrinkIsr(dropped: readonly number[], cause: string): void {
    const leader = this.#leader
    if (leader === undefined || leader.isChangingIsr || this.#errorCode !== ErrorCode.NONE) return
    const isr = this.#state.isr.filter((id) => !dropped.includes(id))
    this.#requestIsr(leader, isr, cause)
  }

  #requestIsr(leader: LeaderState, isr: readonly number[], cause: string): void {
    const { leaderEpoch, partitionEpoch } = this.#state
    const { nodeId } = this.#host
    leader.propose(isr)

    const brokerEpochFor = (id: number): number =>
      id === nodeId ? this.#host.brokerEpoch() : (leader.replicaProgress(id)?.brokerEpoch ?? -1)
    const members = isr.map((brokerId) => ({ brokerId, brokerEpoch: brokerEpochFor(brokerId) }))
    this.#host.requestIsr(this, { leaderEpoch, partitionEpoch, isr: members }, cause)
  }

  /** Tells whether this leader still needs the change. */
  wantsIsr({ leaderEpoch, partitionEpoch }: IsrChange): boolean {
    const isSameState = leaderEpoch === this.#state.leaderEpoch && partitionEpoch === this.#state.partitionEpoch
    return isSameState && this.#leader?.isChangingIsr === true
  }

  /** The controller's response; the metadata may have contained it before. */
  onIsrDecided(change: IsrChange, { leaderEpoch, partitionEpoch, isr }: IsrDecision): void {
    if (!this.wantsIsr(change) || leaderEpoch !== this.#state.leaderEpoch) return
    this.#leader?.decide(isr, this.#host.nowMs())
    // The response omits the eligible replicas, so every former member counts as one until the metadata arrives.
    const elr = [...(this.#state.elr ?? []), ...this.isr].filter((id) => !isr.includes(id))
    this.setState({ ...this.#state, partitionEpoch, isr, elr })
  }

  onIsrRefused(change: IsrChange): void {
    if (this.wantsIsr(change)) this.#leader?.withdraw()
  }

  /** The position of another replica; undefined for this one, and when this broker does not lead. */
  replicaProgress(replicaId: number): Pick<ReplicaProgress, 'startOffset' | 'endOffset'> | undefined {
    return this.#leader?.replicaProgress(replicaId)
  }

  /** True when a replica outside the ISR gets no data for now, mostly because its replication is throttled. */
  isHeldBack(replicaId: number): boolean {
    if (this.isr.includes(replicaId)) return false
    const { damage } = this.log
    // Gaps can make the follower replace its log (recopy.ts), which may hold the last copy of the records that
    // are corrupt here.
    if (damage.isCompacted && damage.ranges.length > 0 && !damage.wasAsked(replicaId)) return true
    return findQuota(this.#host, this, replicaId)?.isExceeded === true
  }

  /** True if the replica is outside the ISR, or has used up a tenth of the time for which it may lag. */
  isLagging(replicaId: number): boolean {
    const caughtUpMs = this.#leader?.replicaProgress(replicaId)?.caughtUpMs ?? Infinity
    return !this.isr.includes(replicaId) || this.#host.nowMs() - caughtUpMs > this.#host.lagMaxMs() / 10
  }

  /** Counts bytes that were sent to the replica. */
  onCopied(replicaId: number, bytes: number): void {
    findQuota(this.#host, this, replicaId)?.record(bytes, { isInSync: this.isr.includes(replicaId) })
  }

  get writtenBytes(): number {
    return this.#appended.total
  }

  /** True for a replica that a reassignment adds. */
  isAdding(replicaId: number): boolean {
    return this.#state.addingReplicas?.includes(replicaId) === true
  }

  // ---- the follower's side

  /** True if this broker's metadata has the replica in the ISR. The controller may know better. */
  get isInSync(): boolean {
    return this.isr.includes(this.#host.nodeId)
  }

  /** True if the replication throttle applies to this replica. */
  get isThrottledAsFollower(): boolean {
    return findQuota(this.#host, this) !== undefined && !this.isInSync
  }

  /** True while this replica fetches nothing, because it is throttled and not in sync. */
  get isWaitingForQuota(): boolean {
    return this.isThrottledAsFollower && findQuota(this.#host, this)?.isExceeded === true
  }

  /** A replica that was withdrawn for repair does not fetch, because its leader would add it back to the ISR. */
  get isWaitingForRepair(): boolean {
    return !this.log.damage.permits('lead') || (!this.isInSync && this.stepsAsideForRepair)
  }

  /**
   * True if this replica should leave the ISR until it is repaired. Corrupt old records alone are no reason to reject
   * new writes, but a log that awaits a replay rejects them anyway.
   */
  get stepsAsideForRepair(): boolean {
    const { stepsAside } = this.log.damage
    const otherCount = this.isr.length - Number(this.isInSync)
    return stepsAside === 'always' || (stepsAside === 'ifOthersSuffice' && otherCount >= this.effectiveMinIsr)
  }

  /** The log that takes the fetched records: this partition's own, or a second copy that will replace it. */
  get fetchTarget(): FetchTarget {
    return this.recopy?.target ?? this.#ownTarget
  }

  /** Returns the step that starts to copy this log again. */
  beginRecopy(need: CopyNeed, leader: Pick<FetchedRecords, 'logStartOffset' | 'highWatermark'>): CopyStep {
    this.recopy ??= new Recopy(this, this.#host.events)
    return this.recopy.begin(need, leader)
  }

  /** Appends the leader's records, byte for byte. Returns the error when the log refuses them. */
  appendFetched(fetched: FetchedRecords, times: FetchTimes, loan?: RecordsLoan): string | undefined {
    const { records: sent, highWatermark } = fetched
    assert(!this.isLeader, 'a leader appends the records of another broker')
    const { leaderEpoch } = this
    const { log, guard } = this.fetchTarget
    const now = times.nowMs

    const records = sent === null ? NO_RECORDS : upToEpoch(sent, leaderEpoch)
    if (records.length > 0) {
      const fromOffset = log.logEndOffset
      const isBacklog = fromOffset < highWatermark
      const { errorCode, message } = log.append(records, { origin: 'replication', now, leaderEpoch, loan, isBacklog })
      takeEpochs(log, fetched, fromOffset)
      // A full disk still needs the leader's offsets: retention deletes only what is known to be committed.
      if (errorCode === ErrorCode.KAFKA_STORAGE_ERROR) this.#takeLeaderOffsets(fetched)
      if (errorCode !== ErrorCode.NONE) return message ?? errorByCode(errorCode).name
      if (log === this.log) this.#appended.add(log.logEndOffset, records.length)
      if (log.logEndOffset >= highWatermark) guard.estimate.onCaughtUp(times.requestedMs)
      findQuota(this.#host, this)?.record(records.length, { isInSync: !this.isThrottledAsFollower })
    }

    this.#takeLeaderOffsets(fetched)
    return undefined
  }

  #takeLeaderOffsets({ highWatermark, logStartOffset }: FetchedRecords): void {
    this.#leaderHighWatermark = highWatermark
    this.#leaderStartOffset = logStartOffset
    this.#followOffsets()
  }

  /**
   * Moves the high watermark and the log start towards the leader's. It runs after each write too: a fetch session
   * sends these offsets only once, maybe before this log has written that far.
   */
  #followOffsets(): void {
    const { log } = this
    const sharedEndOffset = Math.min(log.ackOffset, this.recopy?.target?.need.divergingOffset ?? Infinity)
    this.#moveHighWatermark(Math.min(this.#leaderHighWatermark, sharedEndOffset))

    if (this.#leaderStartOffset <= log.logStartOffset) return
    const hasAdvanced = log.advanceLogStartOffset(this.#leaderStartOffset)
    if (!hasAdvanced) return
    void log.directory.keepLogStarts()
    this.wakeFetches()
  }

  /** Removes everything after the last epoch that this log shares with the leader's. */
  truncateToMatch(leaderEnd: EpochEnd): Promise<void> {
    const offset = findCommonEnd(this.log, leaderEnd)
    return this.truncateTo(offset, { unwanted: [{ startOffset: offset, endOffset: Infinity }] })
  }

  /** Drops everything at or after `offset`. */
  truncateTo(offset: number, grounds: DeletionGrounds): Promise<void> {
    const drop = (): Promise<void> => this.#truncate(offset, grounds, () => this.log.truncateTo(offset))
    return truncateFollower(this, offset, { events: this.#host.events, drop })
  }

  /** Drops all records; the log continues at `offset`. */
  truncateFullyAndStartAt(offset: number, grounds: DeletionGrounds, history?: LogHistory): Promise<void> {
    return this.#truncate(0, grounds, () => this.log.truncateFullyAndStartAt(offset, history))
  }

  /** Runs `swap`, which replaces all records with those of a second copy. */
  replaceLog(swap: () => Promise<void>, grounds: DeletionGrounds): Promise<void> {
    return this.#truncate(0, grounds, swap)
  }

  /** Every removal of a replica's records passes here. It rejects unless `grounds` cover the committed ones (L4). */
  async #truncate(fromOffset: number, grounds: DeletionGrounds, work: () => Promise<void>): Promise<void> {
    const { localLogStartOffset, highWatermark } = this.log
    const startOffset = Math.max(fromOffset, localLogStartOffset)
    if (startOffset < highWatermark) assertDeletable({ startOffset, endOffset: highWatermark }, grounds)

    void this.recopy?.cancel()
    this.#truncations++
    this.restingReaders.wakeAll()
    this.#leaderHighWatermark = 0
    this.#leaderStartOffset = 0
    this.#appended.clear()
    this.#ownTarget.guard.estimate.onTruncated()
    this.#writeWaiters.fail(ErrorCode.NOT_LEADER_OR_FOLLOWER)

    try {
      await work()
    } finally {
      this.#truncations--
      this.takeLateRole()
    }
  }

  // ---- appending

  /** Appends as the leader. The caller must have called `checkLeader` in the same turn. */
  append(records: Buffer, options: Omit<AppendOptions, 'leaderEpoch'>): AppendResult {
    assert(this.isLeader, 'a follower appends the records of a client')
    const { state } = this.log
    const segment = state.activeSegment
    const sizeBefore = segment.size
    // A spread would cost several times as much.
    const { origin, now, transactionVersion, verification, owner, loan, validated, rewrite, isBacklog } = options
    const { leaderEpoch } = this.#state
    const stamped = {
      origin,
      now,
      transactionVersion,
      verification,
      owner,
      loan,
      validated,
      rewrite,
      isBacklog,
      leaderEpoch
    }
    const result = this.log.append(records, stamped satisfies Record<keyof AppendOptions, unknown>)
    if (result.errorCode !== ErrorCode.NONE || result.duplicate) return result

    // Measure the batch in the log. Its size differs from the request's if the topic uses a different codec.
    const hasRolled = state.activeSegment !== segment
    const appendedBytes = state.activeSegment.size - (hasRolled ? 0 : sizeBefore)
    this.#appended.add(result.lastOffset + 1, appendedBytes)
    return result
  }

  /** Every wait that confirms something to a client begins here, and `#follow` fails those that remain. */
  #waitAsLeader(waiters: OffsetWaiters, offset: number, isReached: boolean, waiter: OffsetWaiter): void {
    const errorCode = this.checkLeader()
    if (errorCode !== ErrorCode.NONE || isReached) waiter(errorCode)
    else waiters.add(offset, waiter)
  }

  /**
   * Calls the waiter when this leader's high watermark reaches `offset`, or at once if it already has. Call it in the
   * turn of the append, because a later leadership may have other records at that offset.
   */
  whenCommitted(offset: number, waiter: OffsetWaiter): void {
    this.#waitAsLeader(this.#commitWaiters, offset, this.log.highWatermark >= offset, waiter)
  }

  /** Like `whenCommitted`, but waits only for this leader's own log, as acks=1 does. */
  whenLeaderAcked(offset: number, waiter: OffsetWaiter): void {
    this.leaderAckOffset = Math.max(this.leaderAckOffset, offset)
    this.#waitAsLeader(this.#leaderAckWaiters, offset, this.log.ackOffset >= offset, waiter)
  }

  /** Fails the waiters of `whenCommitted` as a resignation does, so that their clients look for another leader. */
  redirectWaitingWrites(): void {
    this.#commitWaiters.fail(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }

  /** Removes the waiter of `whenCommitted` without calling it. */
  leaveCommit(waiter: OffsetWaiter): void {
    this.#commitWaiters.remove(waiter)
  }

  /** Calls the waiter when this log has acknowledged everything below `offset`, in any role. It confirms no write. */
  whenWritten(offset: number, waiter: OffsetWaiter): void {
    if (this.#errorCode !== ErrorCode.NONE) waiter(this.#errorCode)
    else if (this.log.ackOffset >= offset) waiter(ErrorCode.NONE)
    else this.#writeWaiters.add(offset, waiter)
  }

  /** Removes the waiter of `whenLeaderAcked` without calling it. */
  leaveWrite(waiter: OffsetWaiter): void {
    this.#leaderAckWaiters.remove(waiter)
  }

  /** For the leader: the lowest offset that all live replicas still have. */
  get lowWatermark(): number {
    const { logStartOffset } = this.log
    return this.#leader?.lowWatermark(logStartOffset, (replicaId) => this.#host.isAlive(replicaId)) ?? logStartOffset
  }

  /** Calls the waiter when this leader's low watermark reaches `offset`, or at once if it already has. */
  whenDeleted(offset: number, waiter: OffsetWaiter): void {
    this.#waitAsLeader(this.#deletionWaiters, offset, this.lowWatermark >= offset, waiter)
  }

  /** Removes the waiter of `whenDeleted` without calling it. */
  leaveDeletion(waiter: OffsetWaiter): void {
    this.#deletionWaiters.remove(waiter)
  }

  /** Ends the DeleteRecords requests whose offset all live replicas have reached. */
  #completeDeletions(): void {
    if (this.#deletionWaiters.size > 0) this.#deletionWaiters.reach(this.lowWatermark)
  }

  /** Adds a listener; the returned function removes it. */
  listen(listener: PartitionListener): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Ends the wait of all parked fetches, because something other than new records has changed. */
  wakeFetches(): void {
    this.restingReaders.wakeAll()
    for (const fetch of [...this.fetchWaiters]) fetch.finish()
  }

  /** Ends all waits with an error: the partition is deleted, or its disk failed. */
  fail(errorCode: number): void {
    if (this.#errorCode !== ErrorCode.NONE) return
    this.#errorCode = errorCode
    void this.recopy?.cancel()
    this.#failWaiters(errorCode)
    this.wakeFetches()
    this.#host.onRole(this)
  }

  #failWaiters(errorCode: number): void {
    this.#failLeaderWaiters(errorCode)
    this.#writeWaiters.fail(errorCode)
  }

  #failLeaderWaiters(errorCode: number): void {
    this.#commitWaiters.fail(errorCode)
    this.#leaderAckWaiters.fail(errorCode)
    this.#deletionWaiters.fail(errorCode)
  }

  /**
   * Fails the waiting requests. The partition stays online after a full disk, and goes offline after any other failure.
   */
  #onFailed(error: unknown): void {
    this.#appended.clear()
    if (isDiskFull(error) && !this.log.directory.isOffline) this.#failWaiters(ErrorCode.KAFKA_STORAGE_ERROR)
    else this.fail(ErrorCode.KAFKA_STORAGE_ERROR)
    for (const listener of [...this.#listeners]) listener.onLost()
  }

  // ---- changes of the end offsets

  #onWritten(offset: number): void {
    this.#writeWaiters.reach(offset)
    this.#leaderAckWaiters.reach(offset)
    if (this.#leader === undefined) this.#followOffsets()
    else this.#advanceHighWatermark()
    if (!this.log.acksAfterSync) this.#offerToFollowers()
  }

  #offerToFollowers(): void {
    this.restingReaders.wakeFollowers()
    if (this.isLeader && this.fetchWaiters.size > 0) this.#wakeFollowers()
  }

  /** Commits the records that all in-sync replicas have, but only while there are enough such replicas (KIP-966). */
  #advanceHighWatermark(): void {
    if (this.#leader === undefined || this.isUnderMinIsr) return
    const { ackOffset } = this.log
    const isAlone = this.#state.replicas.length === 1
    this.#moveHighWatermark(isAlone ? ackOffset : this.#leader.committedEnd(ackOffset, () => this.#rules()))
  }

  #rules(): CommitRules {
    const host = this.#host
    return {
      nowMs: host.nowMs(),
      lagMaxMs: host.lagMaxMs(),
      isEligible: (id, epoch) => this.#mayCatchUp(id, epoch),
      findQuota: (id) => findQuota(host, this, id)
    }
  }

  /**
   * A replica that its broker has withdrawn cannot write, so the high watermark does not wait for it outside the ISR.
   */
  #mayCatchUp(replicaId: number, brokerEpoch: number): boolean {
    const { directories, replicas } = this.#state
    return (
      directories?.[replicas.indexOf(replicaId)] !== DIRECTORY_LOST && this.#host.isEligible(replicaId, brokerEpoch)
    )
  }

  #moveHighWatermark(offset: number): void {
    if (offset <= this.log.highWatermark) return

    const { highWatermark: before, lastStableOffset: stableBefore, state } = this.log
    this.log.updateHighWatermark(offset)
    if (this.#host.isReadAtFollowers) this.restingReaders.wakeFollowers()
    this.restingReaders.onHighWatermark()

    const readableBytes = this.#appended.take(offset)
    const stableBytes = this.#unstableBytes + readableBytes
    this.#unstableBytes = this.log.lastStableOffset < offset ? stableBytes : 0
    this.#commitWaiters.reach(offset)
    if (this.isLeader && this.#listeners.size > 0) {
      for (const listener of [...this.#listeners]) listener.onHighWatermark(offset)
    }

    if (this.fetchWaiters.size === 0) return
    // As in Apache Kafka, the reader of an earlier segment does not wait for its minimum.
    const { baseOffset } = state.activeSegment
    const hasRolled = state.segments.length > 1 && before <= baseOffset && baseOffset < offset
    if (hasRolled) this.#wakeReaders(Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY, stableBefore)
    else this.#wakeReaders(readableBytes, stableBytes, stableBefore)
    if (this.#host.isReadAtFollowers) this.#wakeFollowers()
  }

  /** Wakes waiting consumers. While a transaction is open, a read_committed one waits for the last stable offset. */
  #wakeReaders(readableBytes: number, stableBytes: number, stableBefore: number): void {
    const { highWatermark, lastStableOffset } = this.log
    for (const fetch of [...this.fetchWaiters]) {
      if (fetch.end === 'logEnd') continue
      if (fetch.end === 'highWatermark') fetch.onReadable(readableBytes)
      else if (lastStableOffset === highWatermark) fetch.onReadable(stableBytes)
      else if (lastStableOffset > stableBefore) fetch.finish()
    }
  }

  /** A single record wakes the waiting followers. Further batches accumulate while their responses are in flight. */
  #wakeFollowers(): void {
    for (const fetch of [...this.fetchWaiters]) {
      if (fetch.end === 'logEnd') fetch.finish()
    }
  }
}
