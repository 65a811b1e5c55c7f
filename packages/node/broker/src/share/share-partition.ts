// One partition for one share group, at the partition's leader. It loads and saves the state of the group, and takes
// records back from members that keep them too long. SharedRecords decides which member gets which records.
import type { ShareStateStore, StateBatch } from '@odradek/coordinator'
import {
  ErrorCode,
  type HoldReason,
  LockAction,
  type LockRequest,
  LockResult,
  type QueueSettings
} from '@odradek/protocol'
import type { TimeRecorder } from '@odradek/transport'
import type { TimerHandle, World } from '@odradek/world'
import type { DelayedFetch, FetchSource } from '../replica/delayed-fetch.ts'
import type { Partition } from '../replica/partition.ts'
import { ActiveWorkers, extendOffer } from './offers.ts'
import {
  type Allowance,
  GAPS_MAX,
  type Limiter,
  type Releases,
  type Starts,
  type WorkerProgress
} from './queue-hooks.ts'
import type { ShareSettings } from './share-settings.ts'
import {
  type Acknowledgement,
  AcknowledgeType,
  type AcquiredRange,
  type Acquisition,
  type BatchRun,
  type Change,
  type DeadLetter,
  type Limits,
  type OffsetRange,
  SharedRecords,
  type UnfinishedRange
} from './shared-records.ts'
import { findStartOffset } from './start-offset.ts'

export interface SharePartitionOptions {
  readonly world: World
  readonly groupId: string
  readonly partition: Partition
  readonly store: ShareStateStore
  readonly settings: () => ShareSettings
  /** Set for the group that has the name of the topic. */
  readonly limiter?: Limiter | undefined
  readonly listCancelled?: (() => readonly number[]) | undefined
  /** Resolves when the dead letters are written, have failed for good, or are no longer wanted. */
  readonly writeDeadLetters: (letters: readonly DeadLetter[], isWanted: () => boolean) => Promise<void>
  /** The time at which the worker that opens the partition began to run. */
  readonly workerStartMs?: number | undefined
  /** Gets the time for loading the state. */
  readonly loadTimes?: TimeRecorder | undefined
  /**
   * Called if another leader or group epoch owns the state, or the state cannot be loaded. The next fetch starts over.
   */
  readonly onLost: (partition: SharePartition) => void
}

const LOGGER = 'kafka.server.share.SharePartition'
/** Errors that end this view of the group's progress. */
const LOST: ReadonlySet<number> = new Set([
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.FENCED_STATE_EPOCH,
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.INVALID_REQUEST
])
const UNKNOWN_OFFSET = -1
/**
 * Extra deliveries for a job whose worker dies during its last delivery, so that another worker can record the job as
 * failed.
 */
const WORKER_SPARE_DELIVERIES = 20
/** With a lower limit of deliveries, a worker never spends one on a run that it has aborted. */
const DELIVERIES_TO_TRUST_UNSEEN = 5
/** A new leader does not know the previous leader's locks. Workers get this long to reclaim them. */
const RECLAIM_PERIOD_MS = 3000
/** The end of a pause is a wall-clock time, so a long wait is checked again in case the clock was changed. */
const ALLOWANCE_WAIT_MS_MAX = 3_600_000
/** With these actions, a worker announces that it runs the job. */
const RUN_ACTIONS: readonly number[] = [LockAction.HOLD, LockAction.OFFER, LockAction.OFFER_LAST_ATTEMPT]

/** The lock of a handler that hangs is renewed too, so renewals count as work only for this long. */
const LONG_JOB_MS = 3_600_000

export class SharePartition implements FetchSource, WorkerProgress {
  readonly groupId: string
  readonly partition: Partition
  readonly leaderEpoch: number
  /** Fetches that wait for released records. */
  readonly fetchWaiters = new Set<DelayedFetch>()
  /** The number of workers with a fetch in progress, among which a backlog is divided. */
  fetchingWorkers = 0
  /** The mean size of a record in the last read; undefined before the first one. */
  recordBytes: number | undefined
  /** The number of records whose lock has expired. */
  lockTimeouts = 0
  readonly workers = new ActiveWorkers()
  readonly #loaded: Promise<void>
  /** During the reclaim period, the first offset of this leader's epoch. Workers acquire no earlier records. */
  #reservedEnd = 0
  #reclaimTimer: TimerHandle | undefined
  readonly #options: SharePartitionOptions
  readonly #writes = new Set<Promise<unknown>>()
  #records: SharedRecords | undefined
  #stateEpoch = 0
  #errorCode: number = ErrorCode.NONE
  #isClosed = false
  #timer: TimerHandle | undefined
  #timerMs = 0
  /** When a member last acquired or acknowledged a record, or was held back on purpose. */
  #activeAtMs: number
  /** When a member last renewed its locks. */
  #renewedAtMs = 0
  #allowanceTimer: { readonly handle: TimerHandle; readonly atMs: number } | undefined

  constructor(options: SharePartitionOptions) {
    this.#options = options
    this.#activeAtMs = options.world.clock.now()
    this.groupId = options.groupId
    this.partition = options.partition
    this.leaderEpoch = options.partition.leaderEpoch
    this.#loaded = this.#track(this.#load())
  }

  get isLoaded(): boolean {
    return this.#records !== undefined
  }

  get hasFailedToLoad(): boolean {
    return this.#records === undefined && this.#errorCode !== ErrorCode.NONE
  }

  /** The records from the first unfinished one to the last delivered one, and their ranges. */
  get inFlight(): { readonly records: number; readonly ranges: number } {
    const records = this.#records
    return records === undefined
      ? { records: 0, ranges: 0 }
      : { records: records.endOffset - records.startOffset, ranges: records.spanCount }
  }

  get deliveredEnd(): number {
    return this.#records?.endOffset ?? 0
  }

  isFinished(offset: number): boolean {
    return this.#records?.isFinished(offset) ?? false
  }

  isAvailable(offset: number): boolean {
    return this.#records?.isAvailable(offset) ?? true
  }

  /** False while the state is being loaded or written. */
  get isIdle(): boolean {
    return this.#writes.size === 0
  }

  #track<T>(write: Promise<T>): Promise<T> {
    const tracked = write.finally(() => this.#writes.delete(tracked))
    this.#writes.add(tracked)
    return tracked
  }

  /** Undefined while the state is being loaded, and when no more records may be acquired. */
  get nextOffset(): number | undefined {
    return this.#findNextOffset(this.#options.settings())
  }

  /**
   * The number of jobs that may start now, which is Infinity without a pause or limit. If time alone can raise it from
   * 0, this also schedules a wake-up of the waiting fetches.
   */
  get allowance(): number {
    const { limiter } = this.#options
    if (limiter?.settings === undefined) return Infinity

    const { count, retryInMs } = this.#decide(limiter)
    if (retryInMs !== undefined) this.#wakeIn(Math.min(Math.max(1, Math.ceil(retryInMs)), ALLOWANCE_WAIT_MS_MAX))
    return count
  }

  get queueSettings(): QueueSettings | undefined {
    return this.#options.limiter?.settings
  }

  listCancelled(): readonly number[] {
    return this.#options.listCancelled?.() ?? []
  }

  /** What keeps the next job from starting, whether or not there is one. */
  get heldBy(): HoldReason | undefined {
    const { limiter } = this.#options
    return limiter && this.#decide(limiter).heldBy
  }

  #decide(limiter: Limiter): Allowance {
    const running = this.#reservedEnd > 0 ? Infinity : (this.#records?.runningCount ?? 0)
    const listWaiting = () =>
      this.#records?.listUnfinished(this.partition.log.lastStableOffset).filter(({ isAcquired }) => !isAcquired) ?? []
    const allowance = limiter.decide(running, listWaiting)
    // Jobs that hang also exhaust the concurrency.
    if (allowance.heldBy !== undefined && allowance.heldBy !== 'concurrency') this.#noteActivity()
    return allowance
  }

  /** How long the members have left available records alone. */
  get idleMs(): number {
    const { limiter, world } = this.#options
    if (limiter !== undefined) this.#decide(limiter)
    if (this.countAvailable(this.partition.log.lastStableOffset) === 0) return 0

    const now = world.clock.now()
    const renewedAtMs = now - this.#activeAtMs < LONG_JOB_MS ? this.#renewedAtMs : 0
    return Math.max(0, now - Math.max(this.#activeAtMs, renewedAtMs))
  }

  #noteActivity(): void {
    this.#activeAtMs = this.#options.world.clock.now()
  }

  #wakeIn(delayMs: number): void {
    const { clock, timers } = this.#options.world
    const atMs = clock.monotonicMs() + delayMs
    if (this.#isClosed || (this.#allowanceTimer !== undefined && this.#allowanceTimer.atMs <= atMs + 1)) return

    this.#allowanceTimer?.handle.cancel()
    const handle = timers.schedule(delayMs, () => {
      this.#allowanceTimer = undefined
      this.wake()
    })
    this.#allowanceTimer = { handle, atMs }
  }

  get gapCount(): number {
    return this.#listExcessGaps().length
  }

  /**
   * Like `nextOffset`, but any number of finished records may follow an unfinished one, and released jobs with ids
   * overtake earlier records. At the limit of gaps, the shortest gap is next, which makes room for the next release.
   */
  findNextWorkerOffset(memberId: string, releases?: Pick<Releases, 'findPreferred'>): number | undefined {
    const limits = this.#workerLimits(memberId)
    const nextOffset = this.#findNextOffset(limits)
    const records = this.#records
    if (releases === undefined || records === undefined || nextOffset === undefined) return nextOffset

    const preferred = releases.findPreferred((offset) => records.isAvailable(offset, limits))
    if (preferred === undefined) return this.#findShortestGap()?.firstOffset ?? nextOffset

    records.extendTo(preferred.lastOffset + 1)
    return preferred.firstOffset
  }

  /** Undefined below the limit of gaps. */
  #findShortestGap(): OffsetRange | undefined {
    const gaps = this.#listExcessGaps()
    if (gaps.length === 0) return undefined
    return gaps.reduce((a, b) => (b.lastOffset - b.firstOffset < a.lastOffset - a.firstOffset ? b : a))
  }

  /** All gaps, if there are at least `GAPS_MAX`. */
  #listExcessGaps(): OffsetRange[] {
    if (this.#records === undefined || this.#records.spanCount < GAPS_MAX) return []

    const gaps = this.#records.listGaps({ reservedEnd: this.#reservedEnd })
    return gaps.length < GAPS_MAX ? [] : gaps
  }

  #workerLimits(memberId: string): Limits {
    const { recordsMax, deliveriesMax } = this.#options.settings()
    const nowMs = this.#options.world.clock.monotonicMs()
    const isWithheld: Limits['isWithheld'] = (offer) => this.workers.isWithheld(offer, memberId, nowMs)
    return { recordsMax, deliveriesMax, countsOnlyUnfinished: true, isWithheld, reservedEnd: this.#reservedEnd }
  }

  #findNextOffset(limits: Limits): number | undefined {
    const records = this.#records
    if (records === undefined || this.#isClosed) return undefined

    records.skipTo(this.partition.log.logStartOffset)
    const cancelled = this.listCancelled()
    if (cancelled.length > 0) this.#discard(records, cancelled)
    if (this.allowance === 0 || this.isStoringRate) return undefined
    return records.passReserved(limits) && records.canAcquire(limits) ? records.findNextOffset(limits) : undefined
  }

  /** A job from before the reclaim period may still run, and keeps its place until its worker has stopped it. */
  #discard(records: SharedRecords, cancelled: readonly number[]): void {
    const free = cancelled.filter((offset) => offset >= this.#reservedEnd && records.isAvailable(offset))
    if (free.length > 0) void this.#track(this.#write(records, records.beginDiscard(free.sort((a, b) => a - b))))
  }

  /** The number of offsets before `readableEnd` that wait for a member. */
  countAvailable(readableEnd: number): number {
    return this.#records?.countAvailable(readableEnd) ?? 0
  }

  /** Undefined while the state is being loaded. */
  listUnfinished(): UnfinishedRange[] | undefined {
    const { logStartOffset, logEndOffset } = this.partition.log
    this.#records?.skipTo(logStartOffset)
    return this.#records?.listUnfinished(logEndOffset)
  }

  /** True while jobs wait for the write of the queue's rate window. Its end wakes the waiting fetches. */
  get isStoringRate(): boolean {
    return this.#options.limiter?.isStoring === true
  }

  async #load(): Promise<void> {
    const { store, settings, world, loadTimes, limiter } = this.#options
    const startMs = world.clock.monotonicMs()
    const reclaimMs = RECLAIM_PERIOD_MS - this.partition.leaderEpochAgeMs
    try {
      if (limiter?.needsLoad && !(await limiter.load())) {
        this.#fail(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        return
      }
      const { errorCode, state } = await store.read(this.#key, this.leaderEpoch)
      if (this.#isClosed) return
      if (errorCode !== ErrorCode.NONE || state === undefined) {
        this.#fail(errorCode)
        return
      }
      this.#stateEpoch = state.stateEpoch
      const { autoOffsetReset } = this.#options.workerStartMs === undefined ? settings() : settings().ofWorkers
      const reset = state.startOffset === UNKNOWN_OFFSET ? autoOffsetReset : undefined
      const records = new SharedRecords(
        reset === undefined ? state.startOffset : await this.#firstOffset(reset),
        state.batches
      )
      // The next load would find a later end of the log, and skip the records in between.
      const isRepeatable = reset === undefined || settings().autoOffsetReset === 'earliest'
      const failure = isRepeatable ? ErrorCode.NONE : await this.#store(records, [])
      if (failure === ErrorCode.NONE) this.#records = records
      else this.#fail(failure)
      if (reclaimMs > 0 && !this.#isClosed) this.#beginReclaimPeriod(records, reclaimMs)
      loadTimes?.record(world.clock.monotonicMs() - startMs, world.clock.monotonicMs())
      this.wake()
      if (failure === ErrorCode.NONE) await this.#finishArchiving(records)
    } catch (error) {
      this.#options.world.logger.log(
        'ERROR',
        LOGGER,
        `The progress of group ${JSON.stringify(this.groupId)} cannot be loaded`,
        error
      )
      this.#fail(ErrorCode.UNKNOWN_SERVER_ERROR)
    }
  }

  #beginReclaimPeriod({ startOffset }: SharedRecords, durationMs: number): void {
    // Only unfinished records from an earlier epoch can have had a lock.
    const epoch = this.#findEpoch(Math.max(startOffset, this.partition.log.logStartOffset))
    if (epoch === undefined || epoch >= this.leaderEpoch) return

    const { leaderEpochs, logEndOffset } = this.partition.log
    this.#reservedEnd = leaderEpochs.find((entry) => entry.epoch >= this.leaderEpoch)?.startOffset ?? logEndOffset
    this.#reclaimTimer = this.#options.world.timers.schedule(durationMs, () => {
      this.#reservedEnd = 0
      this.wake()
    })
  }

  /** The leader epoch in which the record at `offset` was appended. */
  #findEpoch(offset: number): number | undefined {
    const { leaderEpochs, logEndOffset } = this.partition.log
    return offset < logEndOffset ? leaderEpochs.findLast(({ startOffset }) => startOffset <= offset)?.epoch : undefined
  }

  async #finishArchiving(records: SharedRecords): Promise<void> {
    const change = records.beginArchive(this.#options.settings())
    if (change.batches.length === 0) return
    // If the state cannot be saved, the next leader writes the dead letters again.
    await this.#save(records, change)
    records.settle(change, true)
    this.wake()
  }

  #firstOffset(reset: string): Promise<number> {
    const { world, workerStartMs } = this.#options
    return findStartOffset(this.partition.log, { reset, now: world.clock.now(), workerStartMs })
  }

  get #key() {
    return { groupId: this.groupId, topicId: this.partition.topicId, partition: this.partition.partition }
  }

  acquire(acquisition: Omit<Acquisition, 'lockEndMs'>): AcquiredRange[] {
    if (this.#records === undefined || this.#isClosed) return []
    const settings = this.#options.settings()
    const lockEndMs = this.#options.world.clock.monotonicMs() + settings.lockDurationMs
    const acquired = this.#records.acquire({ ...acquisition, lockEndMs }, settings)
    if (acquired.length > 0) this.#noteActivity()
    this.#watchLocks()
    return acquired
  }

  /** Like `acquire`, but passes over the offsets that have no record to deliver, and keeps to the allowance. */
  acquireRuns(
    runs: readonly BatchRun[],
    acquisition: Omit<Acquisition, 'lockEndMs' | 'batches'>,
    { isWorker }: { readonly isWorker: boolean }
  ): AcquiredRange[] {
    const records = this.#records
    // The fetch has read the log since it last asked, and other fetches may have used the allowance meanwhile.
    const { allowance } = this
    if (records === undefined || this.#isClosed || allowance === 0) return []

    const { lockDurationMs, recordsMax, deliveriesMax, hasDeadLetterTopic } = this.#options.settings()
    const spareDeliveries = isWorker && !hasDeadLetterTopic ? WORKER_SPARE_DELIVERIES : 0
    const { world, limiter } = this.#options
    const nowMs = world.clock.monotonicMs()
    const lockEndMs = nowMs + lockDurationMs
    const limits = isWorker ? this.#workerLimits(acquisition.memberId) : { recordsMax, deliveriesMax }
    const startBefore = records.startOffset
    // One write serves all fetching workers.
    const demandMax = Math.min(acquisition.maxRecords * Math.max(1, this.fetchingWorkers), allowance)
    const reserved = limiter?.reserve(() => records.countAcquirable(runs, demandMax, limits)) ?? Infinity
    const maxRecords = Math.min(acquisition.maxRecords, allowance, reserved)
    const countedAtMs = allowance < Infinity ? nowMs : undefined
    const isStrict = acquisition.isStrict || allowance < Infinity
    const bounded = { ...acquisition, maxRecords, isStrict, lockEndMs, spareDeliveries, countedAtMs }
    const acquired = records.acquireRuns(runs, bounded, limits)
    if (acquired.length > 0) this.#noteActivity()
    this.#watchLocks()
    if (allowance < Infinity) {
      for (const { firstOffset, lastOffset } of acquired)
        limiter?.onStarted({ timeMs: nowMs, count: lastOffset - firstOffset + 1 })
    }

    // Stores the progress over batches without records. No acknowledgement will do so, and they would count as lag.
    if (acquired.length === 0 && records.startOffset > startBefore) void this.#track(this.#store(records, []))
    return acquired
  }

  archiveAcquired(memberId: string, ranges: readonly { firstOffset: number; lastOffset: number }[]): void {
    for (const range of ranges) this.#records?.archiveAcquired(memberId, range)
  }

  /** Resolves to an error code when the acknowledgement is written. */
  async acknowledge(memberId: string, acknowledgements: readonly Acknowledgement[]): Promise<number> {
    if (this.#records === undefined)
      return this.#errorCode === ErrorCode.NONE ? ErrorCode.INVALID_RECORD_STATE : this.#errorCode
    const { deliveriesMax, lockDurationMs, canRenew } = this.#options.settings()
    const isRenewed = acknowledgements.some(({ types }) => types.includes(AcknowledgeType.RENEW))
    if (isRenewed && !canRenew) return ErrorCode.INVALID_RECORD_STATE
    const renewedLockEndMs = this.#options.world.clock.monotonicMs() + lockDurationMs
    const unstarted = acknowledgements.flatMap((each) => this.#listUnstarted(memberId, each))
    const change = this.#records.beginAcknowledge(memberId, acknowledgements, { deliveriesMax, renewedLockEndMs })
    if (typeof change === 'number') return change
    this.#refund(unstarted)
    // Lock requests that finish nothing arrive here without acknowledgements.
    if (acknowledgements.some(({ types }) => types.some((type) => type !== AcknowledgeType.RENEW))) this.#noteActivity()
    else this.#renewedAtMs = this.#options.world.clock.now()
    if (acknowledgements.some(({ isUnseen }) => isUnseen)) this.wake()
    return this.#track(this.#write(this.#records, change))
  }

  /** Resolves to one result for each request, or to undefined if the worker should repeat all of them. */
  async serveLocks(memberId: string, requests: readonly LockRequest[]): Promise<number[] | undefined> {
    if (this.#records === undefined) await this.#loaded
    const retryCount = this.#countRatedRetries(memberId, requests)
    if (retryCount > 0) await this.#options.limiter?.awaitReservation(retryCount)

    const records = this.#records
    if (records === undefined || this.#isClosed) return undefined

    records.skipTo(this.partition.log.logStartOffset)
    const isLimited = this.#options.limiter?.settings !== undefined
    const results = requests.map((request) =>
      isLimited && RUN_ACTIONS.includes(request.action)
        ? this.#serveLimitedRun(records, memberId, request)
        : this.#serveLock(records, memberId, request)
    )
    this.#watchLocks()
    if (requests.some(({ action }) => action !== LockAction.HOLD)) this.wake()

    const writes = new Map<number, Acknowledgement>()
    for (const [index, { action, offset }] of requests.entries()) {
      const isStored = action === LockAction.STORE && this.#options.settings().canRenew
      if (results[index] <= 0 || !(isStored || action === LockAction.ACCEPT)) continue

      const types = [isStored ? AcknowledgeType.RENEW : AcknowledgeType.ACCEPT]
      writes.set(offset, { firstOffset: offset, lastOffset: offset, types, isStored })
    }
    const inOrder = [...writes.values()].sort((a, b) => a.firstOffset - b.firstOffset)
    return (await this.acknowledge(memberId, inOrder)) === ErrorCode.NONE ? results : undefined
  }

  /** The number of retries in memory that the requests may start under the queue's rate. */
  #countRatedRetries(memberId: string, requests: readonly LockRequest[]): number {
    if (this.#isClosed || this.#options.limiter?.settings?.rate === undefined) return 0

    const retries = requests.filter(
      ({ action, offset }) => RUN_ACTIONS.includes(action) && this.#records?.isWaitingAt(memberId, offset)
    )
    return Math.min(retries.length, this.allowance)
  }

  /** A lock request must not start a job that a fetch could not acquire now. Renewals of running jobs always succeed. */
  #serveLimitedRun(records: SharedRecords, memberId: string, request: LockRequest): number {
    const { offset, attempts } = request
    const { limiter } = this.#options
    const isRetry = records.isWaitingAt(memberId, offset)
    if (isRetry && this.allowance === 0) {
      // The retry waits for its turn like any job, and its next worker learns of its attempts.
      records.releaseOffered(offset, { attempts, failedBy: [], untilMs: 0 })
      return LockResult.NOT_HELD
    }

    if (isRetry && limiter?.reserve(() => 1) === 0) return LockResult.TRY_AGAIN

    // Outside the reclaim period, the place of a lost lock may have gone to another job.
    const isLost = this.#reservedEnd === 0 && records.isAvailable(offset)
    if (isLost && records.runningCount >= (limiter?.settings?.concurrency ?? Infinity)) return LockResult.NOT_HELD

    const result = this.#serveLock(records, memberId, request)
    if (isRetry && result > 0) limiter?.onStarted({ timeMs: this.#options.world.clock.monotonicMs(), count: 1 })
    return result
  }

  #serveLock(records: SharedRecords, memberId: string, { offset, leaderEpoch, action, attempts }: LockRequest): number {
    // No other member can acquire a record that retention has deleted, so its worker may finish it.
    if (offset < this.partition.log.logStartOffset) return 1

    const epoch = leaderEpoch < 0 ? undefined : this.#findEpoch(offset)
    if (epoch !== undefined && epoch !== leaderEpoch) return LockResult.NOT_HELD

    const settings = this.#options.settings()
    const nowMs = this.#options.world.clock.monotonicMs()
    const lockEndMs = nowMs + settings.lockDurationMs
    if (epoch !== undefined && settings.canRenew) {
      const spareDeliveries = settings.hasDeadLetterTopic ? 0 : WORKER_SPARE_DELIVERIES
      records.reclaim(offset, { memberId, lockEndMs, spareDeliveries }, settings)
    }

    const isWaiting = action === LockAction.WAIT
    const isLastAttempt = action === LockAction.OFFER_LAST_ATTEMPT
    const isOffer = isLastAttempt || action === LockAction.OFFER
    const unstarted = isOffer ? this.#listCounted(memberId, { firstOffset: offset, lastOffset: offset }) : []
    const result = records.hold(memberId, offset, settings.canRenew ? { isWaiting, lockEndMs } : { isWaiting })
    if (result <= 0 || !isOffer) return result

    const offer = extendOffer(records.findOffer(offset), { memberId, attempts, isLastAttempt }, nowMs)
    if (!this.workers.isWithheld(offer, memberId, nowMs)) return result

    records.releaseOffered(offset, offer)
    this.#refund(unstarted)
    return LockResult.NOT_HELD
  }

  #listUnstarted(memberId: string, acknowledgement: Acknowledgement): Starts[] {
    const { types, isUnseen } = acknowledgement
    if (types.every((type) => type === AcknowledgeType.GAP)) return this.#listCounted(memberId, acknowledgement)
    if (!isUnseen || types.some((type) => type !== AcknowledgeType.RELEASE)) return []

    // A worker also reports an aborted run as unseen, unless it is a first delivery and enough others remain.
    if (this.#options.settings().deliveriesMax < DELIVERIES_TO_TRUST_UNSEEN) return []
    return this.#listCounted(memberId, acknowledgement).filter(({ deliveryCount }) => deliveryCount === 1)
  }

  #listCounted(memberId: string, range: OffsetRange): ReturnType<SharedRecords['listCounted']> {
    const hasRate = this.#options.limiter?.settings?.rate !== undefined
    return hasRate ? (this.#records?.listCounted(memberId, range) ?? []) : []
  }

  #refund(unstarted: readonly Starts[]): void {
    for (const starts of unstarted) this.#options.limiter?.refund(starts)
  }

  /** Releases the records of a member without counting their delivery. */
  releaseUnseen(memberId: string): void {
    this.#refund(this.#listCounted(memberId, { firstOffset: 0, lastOffset: Infinity }))
    this.#records?.releaseUnseen(memberId)
    this.wake()
  }

  /** Releases the records of a member that has left, so that others get them. */
  async release(memberId: string | undefined): Promise<number> {
    if (this.#records === undefined) return ErrorCode.NONE

    const change = this.#records.beginRelease(memberId, this.#options.settings())
    // Waiting records become available without a write.
    this.wake()
    return this.#track(this.#write(this.#records, change))
  }

  /** Releases the records of all members, and resolves when the earlier changes are written too. */
  async drain(): Promise<void> {
    await Promise.all([...this.#writes, this.release(undefined)])
  }

  async #write(records: SharedRecords, change: Change): Promise<number> {
    if (change.batches.length === 0) return ErrorCode.NONE
    const errorCode = await this.#save(records, change)
    records.settle(change, errorCode === ErrorCode.NONE)
    this.#watchLocks()
    this.wake()
    return errorCode
  }

  /**
   * Writes the dead letters before the records are archived: if the leader fails in between, there is a duplicate
   * letter but never a missing one.
   */
  async #save(records: SharedRecords, { batches, deadLetters }: Change): Promise<number> {
    if (deadLetters.length > 0) {
      const isWanted = () => !this.#isClosed && this.partition.isLeader
      await this.#options.writeDeadLetters(deadLetters, isWanted)
      if (!isWanted()) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    }
    return this.#store(records, batches)
  }

  async #store(records: SharedRecords, batches: readonly StateBatch[]): Promise<number> {
    const { startOffset, completeCount: deliveryCompleteCount } = records
    const { errorCode } = await this.#options.store.write(this.#key, {
      stateEpoch: this.#stateEpoch,
      leaderEpoch: this.leaderEpoch,
      startOffset,
      deliveryCompleteCount,
      batches: records.takeBatchesToStore(batches, this.#options.settings())
    })
    if (LOST.has(errorCode)) this.#fail(errorCode)
    return errorCode === ErrorCode.FENCED_LEADER_EPOCH || errorCode === ErrorCode.FENCED_STATE_EPOCH
      ? ErrorCode.NOT_LEADER_OR_FOLLOWER
      : errorCode
  }

  // ---- expiry of locks

  #watchLocks(): void {
    const next = this.#records?.nextLockEndMs
    if (next === undefined || this.#isClosed || (this.#timer !== undefined && this.#timerMs <= next)) return
    const { clock, timers } = this.#options.world
    this.#timer?.cancel()
    this.#timerMs = next
    this.#timer = timers.schedule(Math.max(0, next - clock.monotonicMs()), () => this.#expire())
  }

  #expire(): void {
    this.#timer = undefined
    const records = this.#records
    if (records === undefined || this.#isClosed) return
    const change = records.expire(this.#options.world.clock.monotonicMs(), this.#options.settings())
    this.#watchLocks()
    this.wake()
    if (change.batches.length === 0) return
    for (const { firstOffset, lastOffset } of change.batches) this.lockTimeouts += lastOffset - firstOffset + 1
    // If the state cannot be saved, the next leader sees a delivery count that is too low by one.
    void this.#track(this.#save(records, change)).then(() => {
      if (change.deadLetters.length === 0) return
      records.settle(change, true)
      this.wake()
    })
  }

  // ---- closing

  /** Lets waiting fetches check again. */
  wake(): void {
    for (const fetch of [...this.fetchWaiters]) fetch.finish()
  }

  #fail(errorCode: number): void {
    if (this.#isClosed) return
    this.#errorCode = errorCode
    this.#options.onLost(this)
    this.close()
  }

  close(): void {
    this.#isClosed = true
    this.#reclaimTimer?.cancel()
    this.#allowanceTimer?.handle.cancel()
    this.#timer?.cancel()
    this.wake()
  }
}
