// Fetches records and sends acknowledgements, with one request in flight and one share session per leader.
//
// Records are fetched only while a poll is waiting and nothing is buffered, because the locks of buffered records
// expire. `maxBytes` limits the total size of all responses. `flush` moves acknowledgements to their leader's outbox,
// where they stay until the broker responds. They are sent with the next fetch, or separately. An acknowledgement that
// may have been lost is not resent in a new session, because the locks were released with the old session. It fails
// instead, and the record is redelivered.
//
// A worker (a run or a stream) does not poll. It calls `exchange` with the number of records that it can accept.
import { topicIdPartitionKey } from '@odradek/base'
import {
  ErrorCode,
  ExtensionTag,
  encodeLockRequests,
  extensionField,
  HOLD_REASONS,
  type HoldReason,
  hasExtension,
  readExtension,
  ShareAcknowledgeRequest,
  ShareAcknowledgeResponse,
  ShareFetchRequest,
  ShareFetchResponse,
  shareWorkerField
} from '@odradek/protocol'
import type { ClientConnection } from '@odradek/transport'
import type { RecordRange } from '../consumer/consumer-records.ts'
import { BackoffTimers } from '../consumer/fetch/backoff-timers.ts'
import type { Deserializers } from '../consumer/fetch/fetched-records.ts'
import { PartitionState } from '../consumer/fetch/partition-state.ts'
import type { TopicIdPartitions } from '../consumer/group/consumer-member.ts'
import type { ConsumerRecord } from '../consumer/record.ts'
import { KafkaError, toKafkaError } from '../errors.ts'
import { shareFetchWaiter } from '../health/cluster-waits.ts'
import type { KeyedWaiter } from '../health/waits.ts'
import type { Cluster } from '../network/cluster.ts'
import type { Purpose } from '../network/connection-pool.ts'
import type { LeaderHint } from '../network/metadata.ts'
import { backoffMs, sleep } from '../network/retry.ts'
import { isRenewal } from './acknowledgements.ts'
import { AcquiredRecords, type ShareFetchedPartition } from './acquired-records.ts'
import {
  type Demand,
  type FetchLimits,
  isIdle,
  lingerMs,
  planFetches,
  planLongPolls,
  WAIT_MS_MAX
} from './fetch-plan.ts'
import { groupByLeader, noSuchLeader, type Wanted } from './leaders.ts'
import { LockRequests } from './lock-requests.ts'
import { type AcknowledgementBatch, Outbox } from './outbox.ts'
import { toForgottenTopics, toRequestTopics, UNSEEN_FIELDS } from './request-topics.ts'
import { type PartitionLocation, SharePartition } from './share-partition.ts'
import { includesAll, lostSession, ShareSession } from './share-session.ts'

export interface ShareFetcherOptions {
  readonly cluster: Cluster
  readonly groupId: string
  readonly memberId: string
  readonly minBytes: number
  readonly maxBytes: number
  readonly maxWaitMs: number
  readonly maxRecords: number
  /** True for share.acquire.mode=record_limit: at most `maxRecords`, from one leader at a time. */
  readonly isRecordLimit: boolean
  readonly checksCrc: boolean
  readonly decompressedBytesMax?: number
  readonly onAck: (partition: SharePartition, offset: number) => void
  readonly wake: () => void
  /** Called when the cached metadata of a topic is stale. */
  readonly refresh: (topic: string) => void
  /** Called when the broker has responded to the acknowledgements of these offsets. */
  readonly onAcknowledged: (
    partition: SharePartition,
    offsets: readonly number[],
    error: KafkaError | undefined
  ) => void
  readonly onError: (error: KafkaError) => void
}

interface Leader {
  readonly id: number
  readonly session: ShareSession
  readonly outbox: Outbox
  isBusy: boolean
  failures: number
  retryAtMs: number
  /** The time at which the request in flight counts as hung. A worker then continues with the other leaders. */
  overdueAtMs: number
  /** The maximum number of records that a worker's fetch in flight may return. */
  reserved: number
  askedAtMs: number
  /** True if the last fetch returned records. */
  hasBacklog: boolean
  hasLockRequests: boolean
  /** True if the last fetch found the queue paused or limited. */
  isLimited: boolean
  heldBy?: HoldReason | undefined
  /** How long the fetch in flight may wait, or 0 if it cannot be interrupted. */
  interruptibleMs: number
  /** The partitions of the last fetch. */
  fetched: readonly Wanted[]
}

const OVERDUE_MS = 1000
/** A lock request waits for a fetch that returns this soon, instead of interrupting it. */
const SHORT_WAIT_MS = 50
/** After an error, how long a worker skips a partition that is not assigned to it. */
const AVOID_MS = 5000

export class ShareFetcher {
  readonly #options: ShareFetcherOptions
  readonly #leaders = new Map<number, Leader>()
  /** Delivered records and unsent acknowledgements, by leader and partition. */
  readonly #partitions = new Map<string, SharePartition>()
  #assigned: readonly TopicIdPartitions[] = []
  #arrived: AcquiredRecords[] = []
  #isFetchRequested = false
  /** The leader of the last fetch, if fetches go to one leader at a time. */
  #turn = -1
  #isClosed = false
  readonly #closing = new AbortController()
  readonly #backoffTimers: BackoffTimers
  readonly #waiter: KeyedWaiter<number>
  readonly #avoidedUntilMs = new Map<string, number>()
  acquisitionLockTimeoutMs: number | undefined
  /** When the last run or stream started, in ms since the epoch. Undefined after a poll. */
  workerSinceMs: number | undefined
  readonly locks: LockRequests
  /** Long polls have their own connection, because other requests would wait behind them. */
  readonly #purpose: Purpose
  /** The number of a worker's fetches that have returned or failed. */
  fetchCount = 0

  constructor(options: ShareFetcherOptions) {
    this.#options = options
    this.#waiter = shareFetchWaiter(options.cluster.work, options.groupId)
    this.#purpose = options.maxWaitMs > WAIT_MS_MAX ? 'longPoll' : 'data'
    this.locks = new LockRequests({ ...options, openPartition: (location) => this.#partition(location) })
    this.#backoffTimers = new BackoffTimers(options.cluster.world, () => this.onChange())
  }

  assign(assigned: readonly TopicIdPartitions[]): void {
    this.#assigned = assigned
    this.onChange()
  }

  /** Re-evaluates what can be sent, after the assignment or the metadata has changed or a backoff has expired. */
  onChange(): void {
    this.#waiter.endIf(
      (id) => !this.#wanted(this.#servesWorker ? this.#workerPartitions(Infinity) : this.#assigned).has(id)
    )
    this.#interruptLongPolls()
    this.pump()
    if (this.#servesWorker) this.#options.wake()
  }

  get assigned(): readonly TopicIdPartitions[] {
    return this.#assigned
  }

  get bufferedBytes(): number {
    return this.#arrived.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0)
  }

  partitions(): Iterable<SharePartition> {
    return this.#partitions.values()
  }

  /**
   * Records that were acquired together are delivered together, even beyond `maxRecords`, unless share.acquire.mode is
   * record_limit.
   */
  collect<K, V>(getDeserializers: (topic: string) => Deserializers<K, V>, out: ConsumerRecord<K, V>[]): RecordRange[] {
    const { maxRecords, isRecordLimit } = this.#options
    const taken: RecordRange[] = []
    try {
      for (const acquired of this.#arrived) {
        if (out.length >= maxRecords) break
        const max = isRecordLimit ? maxRecords - out.length : Infinity
        const some = acquired.take(max, getDeserializers(acquired.partition.location.topic), out)
        if (some !== undefined) taken.push(some)
      }
    } finally {
      this.#arrived = this.#arrived.filter(({ isDrained }) => !isDrained)
    }
    return taken
  }

  /** Takes the next fetched records of one partition, for a worker. */
  takeArrived<K, V>(getDeserializers: (topic: string) => Deserializers<K, V>) {
    while (this.#arrived.length > 0) {
      const [acquired] = this.#arrived
      const { partition } = acquired
      const records: ConsumerRecord<K, V>[] = []
      const taken = acquired.take(Number.POSITIVE_INFINITY, getDeserializers(partition.location.topic), records)
      if (taken !== undefined) return { acquired, records, taken }
      this.#arrived.shift()
    }
    return undefined
  }

  get isLongPolling(): boolean {
    return this.#leaders.values().some(({ interruptibleMs }) => interruptibleMs > WAIT_MS_MAX)
  }

  get hasBacklog(): boolean {
    return this.#leaders.values().some(({ hasBacklog }) => hasBacklog)
  }

  get isLimited(): boolean {
    return this.#leaders.values().some(({ isLimited }) => isLimited)
  }

  /** What has kept jobs from the last fetch. */
  get heldBy(): HoldReason | undefined {
    return this.#leaders.values().find(({ isLimited, heldBy }) => isLimited && heldBy !== undefined)?.heldBy
  }

  /** True while records or acknowledgements are in transit. Leaders that hang or fail do not count. */
  get isExchanging(): boolean {
    const now = this.#now()
    const isSendable = ({ hasPending, location }: SharePartition) => hasPending && !this.#leader(location.nodeId).isBusy
    return (
      this.#arrived.length > 0 ||
      this.#partitions.values().some(isSendable) ||
      this.#leaders.values().some(({ isBusy, overdueAtMs }) => isBusy && now < overdueAtMs)
    )
  }

  /** Sends a worker's acknowledgements, and fetches at most as many records as it can accept. */
  exchange(demand: Demand): void {
    if (this.#isClosed) return
    const now = this.#now()

    // Acknowledgements for a busy leader stay with their partition, so that they can go with the next fetch.
    for (const partition of this.#partitions.values()) {
      const leader = this.#leader(partition.location.nodeId)
      if (!partition.hasPending) continue
      if (!leader.isBusy)
        leader.outbox.put(partition, partition.takePending(), now + this.#options.cluster.apiTimeoutMs)
      // In a limited queue, another job may be waiting for the place that the acknowledgement frees.
      else if (leader.isLimited && leader.interruptibleMs > 0) this.#interrupt(leader)
    }

    if (!isIdle(demand)) this.#interruptLongPolls()
    if (demand.room > 0) this.#fetchForWorker(demand, now)
    this.#sendLockRequests(now)
    this.pump()
  }

  /**
   * Lock requests are sent as part of a fetch. If a leader needs no regular fetch, it gets a fetch for zero records.
   */
  #sendLockRequests(now: number): void {
    for (const [id, { isUrgent }] of this.locks.route()) {
      const leader = this.#leader(id)
      if (isUrgent && leader.interruptibleMs > SHORT_WAIT_MS) this.#interrupt(leader)
      if (leader.isBusy || leader.retryAtMs > now || leader.outbox.hasRenewals) continue

      const wanted = this.#wanted(this.#workerPartitions(now)).get(id) ?? []
      this.#send(leader, (connection) => this.#fetch(leader, connection, wanted, 1, { maxRecords: 0, maxWaitMs: 0 }))
    }
  }

  #interruptLongPolls(): void {
    for (const leader of this.#leaders.values()) {
      if (leader.interruptibleMs > WAIT_MS_MAX) this.#interrupt(leader)
    }
  }

  #interrupt(leader: Leader): void {
    leader.interruptibleMs = 0
    leader.overdueAtMs = Math.min(leader.overdueAtMs, this.#now() + OVERDUE_MS)
    void this.locks.interruptFetch({ nodeId: leader.id, epoch: leader.session.epoch }, this.#closing.signal)
  }

  #fetchForWorker(demand: Demand, now: number): void {
    let reserved = 0
    for (const leader of this.#leaders.values()) {
      if (now < leader.overdueAtMs) reserved += leader.reserved
      else if (leader.isBusy) leader.hasBacklog = false
    }
    const mayPollLong = this.#purpose === 'longPoll' && isIdle(demand)
    if (reserved >= demand.room && !mayPollLong) return

    const byLeader = this.#wanted(this.#workerPartitions(now))
    for (const leader of this.#leaders.values()) {
      const wanted = byLeader.get(leader.id)
      if (wanted === undefined) {
        leader.hasBacklog = false
        leader.isLimited = false
      } else if (leader.interruptibleMs > WAIT_MS_MAX && !includesAll(leader.fetched, wanted)) {
        // A long poll does not cover the partitions that its broker has taken over since.
        this.#interrupt(leader)
      }
    }

    const loads = Array.from(byLeader, ([id, wanted]) => {
      const leader = this.#leader(id)
      const isReady = !leader.isBusy && leader.retryAtMs <= now && !leader.outbox.hasRenewals
      const isPaced = leader.isLimited && leader.heldBy === 'rate'
      return { leader, wanted, isReady, isPaced, hasBacklog: leader.hasBacklog, unaskedMs: now - leader.askedAtMs }
    })
    const { maxWaitMs, cluster } = this.#options
    const plan =
      mayPollLong && loads.every(({ leader }) => leader.hasLockRequests && leader.session.isOpen)
        ? planLongPolls(loads, Math.floor(Math.min(maxWaitMs, demand.quietMs, cluster.requestTimeoutMs / 2)))
        : planFetches(loads, demand, reserved, this.#options)
    for (const [{ leader, wanted }, limits] of plan) {
      this.#send(leader, (connection) => this.#fetch(leader, connection, wanted, loads.length, limits))
      leader.reserved = limits.maxRecords
      leader.askedAtMs = now
      leader.overdueAtMs += limits.maxWaitMs
    }
  }

  /**
   * Returns all partitions of the assigned topics. Apache Kafka divides the partitions among the members, so a busy or
   * dead member would block its share while others are idle. Leaders serve every member, and locks prevent double
   * delivery.
   */
  #workerPartitions(now: number): TopicIdPartitions[] {
    const { cluster } = this.#options
    return this.#assigned.map(({ topicId, partitions: assigned }) => {
      const known = cluster.current.topics.get(cluster.topicName(topicId) ?? '')?.partitions ?? []
      if (known.length <= assigned.length) return { topicId, partitions: assigned }

      const usable = known
        .map(({ partition }) => partition)
        .filter((partition) => (this.#avoidedUntilMs.get(topicIdPartitionKey({ topicId, partition })) ?? 0) <= now)
      return { topicId, partitions: [...new Set([...assigned, ...usable])] }
    })
  }

  #isAssigned(topicId: string, partition: number): boolean {
    return this.#assigned.some((each) => each.topicId === topicId && each.partitions.includes(partition))
  }

  takeRenewed<K, V>(out: ConsumerRecord<K, V>[]): RecordRange[] {
    const taken: RecordRange[] = []
    for (const partition of this.#partitions.values()) {
      const renewed = partition.takeRenewed()
      if (renewed.length === 0) continue
      const from = out.length
      for (const record of renewed) out.push(record as ConsumerRecord<K, V>)
      taken.push({
        state: new PartitionState(partition.location.topic, partition.location.partition),
        from,
        to: out.length
      })
    }
    return taken
  }

  /** Releases buffered records for other members. */
  release(): void {
    for (const acquired of this.#arrived) acquired.giveUp('release')
    this.#arrived = []
  }

  /** Called when a poll waits for records. Starts fetching, and sends the acknowledgements with the fetch. */
  startFetching(deadlineMs: number): void {
    this.#fillOutboxes(deadlineMs)
    this.#isFetchRequested = true
    this.pump()
  }

  /** Called when no poll is waiting. Responses in flight are still used, but nothing new is fetched. */
  stopFetching(): void {
    this.#isFetchRequested = false
  }

  /** Sends all acknowledgements so far. Resolves to the errors by partition when the brokers have responded. */
  flush(deadlineMs: number): Promise<Map<string, KafkaError | undefined>> {
    this.#fillOutboxes(deadlineMs)
    const responses: Promise<readonly [string, KafkaError | undefined]>[] = []
    for (const [key, partition] of this.#partitions) {
      const response = this.#leader(partition.location.nodeId).outbox.pendingResponse(partition)
      if (response !== undefined) responses.push(response.then((error) => [partition.key, error] as const))
      else if (partition.isIdle && !this.#arrived.some((acquired) => acquired.partition === partition))
        this.#partitions.delete(key)
    }
    this.pump()
    return Promise.all(responses).then((settled) => {
      const errors = new Map<string, KafkaError | undefined>()
      for (const [key, error] of settled) errors.set(key, error ?? errors.get(key))
      return errors
    })
  }

  /** Sends the requests that are currently allowed. */
  pump(): void {
    if (this.#isClosed) return
    const now = this.#now()
    for (const leader of this.#leaders.values()) {
      // Creating an error captures a stack trace, so it is created only if needed.
      const expired = leader.outbox.expired(now)
      if (expired.length > 0) this.#fail(expired, new KafkaError(ErrorCode.REQUEST_TIMED_OUT))
      if (leader.isBusy || leader.retryAtMs > now || leader.outbox.isEmpty) continue
      // A renewal must not be sent with a fetch that may wait for records.
      if (!this.#shouldFetch || leader.outbox.hasRenewals)
        this.#send(leader, (connection) => this.#acknowledge(leader, connection))
    }
    if (!this.#shouldFetch) return
    const byLeader = this.#wanted(this.#assigned)
    const { isRecordLimit } = this.#options
    const ids = isRecordLimit ? this.#nextInTurn([...byLeader.keys()], now) : [...byLeader.keys()]
    for (const id of ids) {
      const leader = this.#leader(id)
      if (leader.isBusy || leader.retryAtMs > now) continue
      this.#turn = id
      this.#send(leader, (connection) =>
        this.#fetch(leader, connection, byLeader.get(id) ?? [], ids.length, this.#options)
      )
    }
    // Acknowledgements for a leader without a fetch are sent separately.
    for (const leader of this.#leaders.values()) {
      if (leader.isBusy || leader.retryAtMs > now) continue
      if (!leader.outbox.isEmpty) this.#send(leader, (connection) => this.#acknowledge(leader, connection))
      else if (byLeader.size > 0 && !byLeader.has(leader.id)) this.#endUnused(leader)
    }
  }

  /** A broker has a limited number of sessions. Closing one releases its locks, so it must have none. */
  #endUnused(leader: Leader): void {
    const { cluster } = this.#options
    if (!leader.session.isOpen || cluster.peek(leader.id, this.#purpose) === undefined) return
    if (this.#partitions.values().some(({ location, isIdle }) => location.nodeId === leader.id && !isIdle)) return

    this.#send(leader, () => this.#end(leader, cluster.requestTimeoutMs))
    leader.session.reset()
  }

  /** Closes the sessions with the final acknowledgements. The brokers then release all other records of this member. */
  async close(timeoutMs: number): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#interruptLongPolls()
    this.#arrived = []
    const deadlineMs = this.#now() + timeoutMs
    this.#fillOutboxes(deadlineMs)
    const ends = [...this.#leaders.values()].map((leader) => this.#end(leader, timeoutMs))
    await Promise.allSettled(ends)
    this.#closing.abort()
    this.#backoffTimers.cancel()
    for (const leader of this.#leaders.values())
      this.#fail(leader.outbox.takeAll(), new KafkaError(ErrorCode.NETWORK_EXCEPTION))
  }

  #fillOutboxes(deadlineMs: number): void {
    for (const partition of this.#partitions.values()) {
      const runs = partition.takePending()
      if (runs.length > 0) this.#leader(partition.location.nodeId).outbox.put(partition, runs, deadlineMs)
    }
  }

  get #servesWorker(): boolean {
    return this.workerSinceMs !== undefined
  }

  get #shouldFetch(): boolean {
    return this.#isFetchRequested && this.#arrived.length === 0
  }

  #leader(id: number): Leader {
    let leader = this.#leaders.get(id)
    if (leader === undefined) {
      leader = {
        id,
        session: new ShareSession(),
        outbox: new Outbox(),
        isBusy: false,
        failures: 0,
        retryAtMs: 0,
        overdueAtMs: 0,
        reserved: 0,
        askedAtMs: 0,
        hasBacklog: false,
        hasLockRequests: false,
        isLimited: false,
        interruptibleMs: 0,
        fetched: []
      }
      this.#leaders.set(id, leader)
    }
    return leader
  }

  #wanted(topics: readonly TopicIdPartitions[]): Map<number, Wanted[]> {
    return groupByLeader(topics, this.#options)
  }

  #nextInTurn(ids: number[], now: number): number[] {
    if (ids.some((id) => this.#leaders.get(id)?.isBusy)) return []
    const ready = ids.filter((id) => this.#leader(id).retryAtMs <= now).sort((a, b) => a - b)
    const next = ready.find((id) => id > this.#turn) ?? ready[0]
    return next === undefined ? [] : [next]
  }

  #send(leader: Leader, request: (connection: ClientConnection) => Promise<void>): void {
    const { cluster } = this.#options
    leader.isBusy = true
    leader.overdueAtMs = this.#now() + OVERDUE_MS
    const { signal } = this.#closing
    const purpose = this.#purpose
    const connection = cluster.peek(leader.id, purpose)
    const sent =
      connection === undefined ? cluster.connection(leader.id, { signal, purpose }).then(request) : request(connection)
    sent
      .catch((error) => this.#onFailure(leader, error))
      .finally(() => {
        leader.isBusy = false
        leader.interruptibleMs = 0
        if (leader.reserved > 0) this.fetchCount++
        leader.reserved = 0
        this.pump()
        this.#options.wake()
      })
  }

  async #fetch(
    leader: Leader,
    connection: ClientConnection,
    wanted: readonly Wanted[],
    leaders: number,
    { maxRecords, maxWaitMs }: FetchLimits
  ): Promise<void> {
    const { groupId, memberId, minBytes, maxBytes, isRecordLimit } = this.#options
    const { session } = leader
    if (!session.isOpen) this.#fail(leader.outbox.takeAll(), lostSession())
    const batches = leader.outbox.takeAll()
    const acknowledged = batches.map(({ partition }) => partition.location)
    const { added, forgotten } = session.next(wanted, acknowledged)
    leader.fetched = wanted
    const topics = toRequestTopics(added, batches, this.#servesWorker)
    const locks = this.locks.select(leader.id)
    if (leader.hasLockRequests && session.isOpen && locks.requests.length === 0) leader.interruptibleMs = maxWaitMs
    const lockField = extensionField(ExtensionTag.SHARE_LOCKS, encodeLockRequests(locks.requests))
    const body = {
      groupId,
      memberId,
      shareSessionEpoch: session.epoch,
      maxWaitMs,
      minBytes,
      maxBytes: Math.max(1, Math.floor(maxBytes / leaders)),
      maxRecords,
      batchSize: maxRecords,
      shareAcquireMode: isRecordLimit || this.#servesWorker ? 1 : 0,
      unknownTaggedFields:
        this.workerSinceMs === undefined ? undefined : [shareWorkerField(this.workerSinceMs), lockField],
      topics,
      forgottenTopicsData: toForgottenTopics(forgotten)
    }
    let response: ShareFetchResponse
    try {
      response = await connection.send(ShareFetchRequest, ShareFetchResponse, body, {
        version: connection.versionFor(ShareFetchRequest),
        waitMs: maxWaitMs,
        signal: this.#closing.signal
      })
    } catch (error) {
      this.#fail(batches, toKafkaError(error))
      throw error
    }
    leader.interruptibleMs = 0
    if (!this.#checkResponse(leader, response, batches)) return
    if (maxRecords > 0) {
      leader.hasBacklog = false
      const limits = readExtension(response, ExtensionTag.QUEUE_LIMITS)
      leader.isLimited = limits !== undefined
      leader.heldBy = limits?.length ? HOLD_REASONS[limits[0]] : undefined
    }

    leader.hasLockRequests = hasExtension(response, ExtensionTag.SHARE_LOCKS)
    const areLocksServed = this.locks.onResponse(locks, response)
    if (!this.#onFetched(leader, response, wanted, batches) || !areLocksServed) this.#backOff(leader)
    else if (this.#servesWorker) await this.#linger(response, maxRecords)
  }

  /** False if a partition has an error. */
  #onFetched(
    leader: Leader,
    response: ShareFetchResponse,
    wanted: readonly Wanted[],
    batches: AcknowledgementBatch[]
  ): boolean {
    const { cluster } = this.#options
    const names = new Map(wanted.map(({ topicId, topic }) => [topicId, topic]))
    const hints: LeaderHint[] = []
    let hasErrors = false
    for (const { topicId, partitions } of response.responses) {
      for (const data of partitions) {
        const batch = batches.find(
          ({ partition: { location } }) => location.topicId === topicId && location.partition === data.partitionIndex
        )
        if (batch !== undefined)
          this.#onResponse(leader, batch, data.acknowledgeErrorCode, data.acknowledgeErrorMessage)
        const topic = names.get(topicId) ?? cluster.topicName(topicId)
        if (topic === undefined) continue
        if (data.errorCode !== ErrorCode.NONE) hasErrors = true
        this.#onPartition(leader, topic, topicId, data)
        hints.push({ topic, partition: data.partitionIndex, ...data.currentLeader })
      }
    }
    this.#failWithoutResponse(batches)
    this.#learn(hints, response.nodeEndpoints)
    if (!hasErrors) this.#waiter.end(leader.id)
    return !hasErrors
  }

  /** Keeps a leader marked as busy for a moment, while the worker starts the jobs from its response. */
  async #linger({ responses }: ShareFetchResponse, asked: number): Promise<void> {
    const ranges = responses.flatMap(({ partitions }) => partitions.flatMap(({ acquiredRecords }) => acquiredRecords))
    const acquired = ranges.reduce((sum, { firstOffset, lastOffset }) => sum + lastOffset - firstOffset + 1, 0)
    const pauseMs = lingerMs({ asked, acquired })
    if (pauseMs === 0) return

    this.#options.wake()
    await sleep(this.#options.cluster.world, pauseMs)
  }

  async #acknowledge(leader: Leader, connection: ClientConnection): Promise<void> {
    const { groupId, memberId } = this.#options
    if (!leader.session.isOpen) {
      this.#fail(leader.outbox.takeAll(), lostSession())
      return
    }
    const batches = leader.outbox.takeAll()
    const response = await this.#sendAcknowledgements(connection, batches, {
      groupId,
      memberId,
      shareSessionEpoch: leader.session.epoch
    })
    if (!this.#checkResponse(leader, response, batches)) return
    this.#onAcknowledged(leader, response, batches)
  }

  async #sendAcknowledgements(
    connection: ClientConnection,
    batches: readonly AcknowledgementBatch[],
    head: { groupId: string; memberId: string; shareSessionEpoch: number },
    timeoutMs?: number
  ): Promise<ShareAcknowledgeResponse> {
    const isRenewAck = batches.some(({ runs }) => runs.some(isRenewal))
    try {
      const version = connection.versionFor(ShareAcknowledgeRequest, isRenewAck ? { min: 2 } : undefined)
      // A worker settles all its jobs before it closes, so any remaining locks come from a fetch that returned
      // afterwards.
      const refundsRest = this.#servesWorker && this.#isClosed
      const body = {
        ...head,
        isRenewAck,
        topics: toRequestTopics([], batches, this.#servesWorker),
        unknownTaggedFields: refundsRest ? UNSEEN_FIELDS : undefined
      }
      return await connection.send(ShareAcknowledgeRequest, ShareAcknowledgeResponse, body, {
        version,
        signal: this.#closing.signal,
        timeoutMs
      })
    } catch (error) {
      this.#fail(batches, toKafkaError(error))
      throw error
    }
  }

  #onAcknowledged(leader: Leader, response: ShareAcknowledgeResponse, batches: AcknowledgementBatch[]): void {
    const hints: LeaderHint[] = []
    for (const { topicId, partitions } of response.responses) {
      for (const { partitionIndex, errorCode, errorMessage, currentLeader } of partitions) {
        const batch = batches.find(
          ({ partition: { location } }) => location.topicId === topicId && location.partition === partitionIndex
        )
        if (batch === undefined) continue
        this.#onResponse(leader, batch, errorCode, errorMessage)
        hints.push({ topic: batch.partition.location.topic, partition: partitionIndex, ...currentLeader })
      }
    }
    this.#failWithoutResponse(batches)
    this.#learn(hints, response.nodeEndpoints)
  }

  /** Returns false if the broker rejected the entire request. */
  #checkResponse(
    leader: Leader,
    response: ShareFetchResponse | ShareAcknowledgeResponse,
    batches: readonly AcknowledgementBatch[]
  ): boolean {
    if (response.acquisitionLockTimeoutMs > 0) this.acquisitionLockTimeoutMs = response.acquisitionLockTimeoutMs
    if (leader.session.onResponse(response.errorCode)) {
      leader.failures = 0
      return true
    }
    const error = new KafkaError(response.errorCode, { message: response.errorMessage })
    if (this.#servesWorker && response.errorCode === ErrorCode.SHARE_SESSION_NOT_FOUND) this.#dropLocks(leader)
    this.#fail(batches, error)
    this.#waiter.report(leader.id, error)
    this.#backOff(leader)
    if (response.errorCode === ErrorCode.UNKNOWN_TOPIC_ID) {
      for (const topic of this.#topics()) this.#options.refresh(topic)
    } else if (error.fatal) {
      this.#options.onError(error)
    }
    return false
  }

  #onPartition(leader: Leader, topic: string, topicId: string, data: ShareFetchedPartition): void {
    const { refresh, onError } = this.#options
    if (data.errorCode !== ErrorCode.NONE) {
      const error = new KafkaError(data.errorCode, { message: data.errorMessage })
      this.#waiter.report(leader.id, error)
      if (noSuchLeader.has(data.errorCode)) refresh(topic)
      else if (this.#servesWorker && !this.#isAssigned(topicId, data.partitionIndex)) {
        // The group may have no state for a new partition yet.
        const key = topicIdPartitionKey({ topicId, partition: data.partitionIndex })
        this.#avoidedUntilMs.set(key, this.#now() + AVOID_MS)
      } else if (error.fatal && data.errorCode !== ErrorCode.UNKNOWN_SERVER_ERROR) onError(error)
    }
    if (data.acquiredRecords.length === 0) return
    leader.hasBacklog = true

    const partition = this.#partition({ nodeId: leader.id, topic, topicId, partition: data.partitionIndex })
    if (this.#isClosed) return
    this.#arrived.push(new AcquiredRecords(partition, data, { ...this.#options, keepsDamaged: this.#servesWorker }))
  }

  #partition(location: PartitionLocation): SharePartition {
    const key = `${location.nodeId}/${topicIdPartitionKey(location)}`
    const partition = this.#partitions.get(key) ?? new SharePartition(location)
    partition.hasLockRequests = this.#leader(location.nodeId).hasLockRequests
    this.#partitions.set(key, partition)
    return partition
  }

  #onResponse(leader: Leader, batch: AcknowledgementBatch, errorCode: number, message: string | null): void {
    if (errorCode === ErrorCode.NONE) {
      this.#settle(batch, undefined)
      return
    }
    const error = new KafkaError(errorCode, { message })
    if (noSuchLeader.has(errorCode)) this.#options.refresh(batch.partition.location.topic)
    else if (error.retriable && this.#now() < batch.deadlineMs && !this.#isClosed) {
      batch.hasResponse = true
      leader.outbox.requeue(batch)
      this.#backOff(leader)
      return
    }
    this.#settle(batch, error)
  }

  /** Handles partitions that are missing in the response. */
  #failWithoutResponse(batches: readonly AcknowledgementBatch[]): void {
    const left = batches.filter(({ hasResponse }) => !hasResponse)
    if (left.length > 0) {
      const message = 'The broker did not respond to an acknowledgement'
      const details = { code: 'PROTOCOL_VIOLATION', message, retriable: false } as const
      this.#fail(left, new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, details))
    }
    for (const batch of batches) batch.hasResponse = false
  }

  #fail(batches: readonly AcknowledgementBatch[], error: KafkaError): void {
    for (const batch of batches) this.#settle(batch, error)
  }

  #settle(batch: AcknowledgementBatch, error: KafkaError | undefined): void {
    batch.hasResponse = true
    const { partition, runs } = batch
    const offsets = partition.onResponse(runs, error === undefined)
    batch.resolve(error)
    if (offsets.length > 0) this.#options.onAcknowledged(partition, offsets, error)
    this.#options.wake()
  }

  #learn(hints: readonly LeaderHint[], endpoints: ShareFetchResponse['nodeEndpoints']): void {
    const news = hints.filter(({ leaderId, leaderEpoch }) => leaderId >= 0 && leaderEpoch >= 0)
    const nodes = endpoints.map(({ nodeId: id, host, port, rack }) => ({ id, host, port, rack }))
    if (news.length > 0) this.#options.cluster.updateLeaders(news, nodes)
  }

  #onFailure(leader: Leader, error: unknown): void {
    leader.session.reset()
    if (this.#isClosed) return
    if (this.#servesWorker) this.#dropLocks(leader)
    this.#fail(leader.outbox.takeAll(), toKafkaError(error))
    this.#waiter.report(leader.id, error)
    this.#backOff(leader)
    for (const topic of this.#topics()) this.#options.refresh(topic)
    this.#options.cluster.invalidate()
    const failure = toKafkaError(error)
    if (failure.fatal) this.#options.onError(failure)
  }

  /** Forgets a leader's locks, because the broker releases a session's locks when its connection closes. */
  #dropLocks({ id }: Leader): void {
    for (const partition of this.#partitions.values()) {
      if (partition.location.nodeId === id) partition.dropLocks()
    }
  }

  #backOff(leader: Leader): void {
    const { cluster } = this.#options
    leader.hasBacklog = false
    leader.retryAtMs = this.#backoffTimers.after(backoffMs(cluster.backoff, leader.failures++, cluster.world))
  }

  async #end(leader: Leader, timeoutMs: number): Promise<void> {
    const { cluster, groupId, memberId } = this.#options
    const connection = cluster.peek(leader.id, this.#purpose)
    if (!leader.session.isOpen || connection === undefined) return
    const batches = leader.outbox.takeAll()
    const head = { groupId, memberId, shareSessionEpoch: leader.session.finalEpoch }
    const response = await this.#sendAcknowledgements(connection, batches, head, timeoutMs)
    if (response.errorCode === ErrorCode.NONE) this.#onAcknowledged(leader, response, batches)
    else this.#fail(batches, new KafkaError(response.errorCode, { message: response.errorMessage }))
  }

  #topics(): string[] {
    return this.#assigned.flatMap(({ topicId }) => this.#options.cluster.topicName(topicId) ?? [])
  }

  #now(): number {
    return this.#options.cluster.world.clock.monotonicMs()
  }
}
