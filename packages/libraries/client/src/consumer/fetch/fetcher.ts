// Prefetches records, with one request in flight per broker and a limit on the buffered bytes.
//
// `collect` returns buffered records, in order within each partition, and alternates between partitions. `pump` sends
// the fetches that are currently allowed. Each `PartitionState` decides what is fetched and delivered, so pause, seek
// and revocation take effect immediately. `bufferedBytes` can exceed `bufferBytesMax` by one response per broker, plus
// the data of paused or blocked partitions.

import type { Uuid } from '@odradek/base'
import type { ConsumerSettings } from '@odradek/config'
import {
  ErrorCode,
  ExtensionTag,
  extensionField,
  FetchRequest,
  FetchResponse,
  IsolationLevel,
  type RecordBatch,
  readRemovals
} from '@odradek/protocol'
import type { ClientConnection, SessionPartition, SessionRequest } from '@odradek/transport'
import { KafkaError, toKafkaError } from '../../errors.ts'
import { fetchWaiter } from '../../health/cluster-waits.ts'
import type { KeyedWaiter } from '../../health/waits.ts'
import type { LeaderHint } from '../../network/metadata.ts'
import { backoffMs } from '../../network/retry.ts'
import { partitionKey } from '../../types.ts'
import type { ConsumerMetrics } from '../consumer-metrics.ts'
import type { ConsumerRecord } from '../record.ts'
import type { TakeOptions } from '../run/engine.ts'
import { BackoffTimers } from './backoff-timers.ts'
import { type FetchPlan, FetchPlanner, type NodeFetch, type PlannerOptions } from './fetch-planner.ts'
import { type Deserializers, type FetchedPartition, FetchedRecords } from './fetched-records.ts'
import type { PartitionState } from './partition-state.ts'
import { DECODED_BYTES_MAX, recordBytes } from './record-bytes.ts'

export interface FetcherOptions extends PlannerOptions {
  readonly groupId?: string | undefined
  readonly minBytes: number
  readonly maxBytes: number
  readonly bufferBytesMax: number
  readonly isReadCommitted: boolean
  readonly checksCrc: boolean
  readonly decompressedBytesMax?: number
  readonly rackId: string
  readonly metadataMaxAgeMs: number
  readonly metrics: ConsumerMetrics
  /** Called when a partition's position has skipped data without records. */
  readonly onSkipped: (state: PartitionState) => void
  /** Called when records have arrived, or when another change concerns a waiting poll. */
  readonly wake: () => void
  /** Called when a response reports new leaders, whose logs may not contain records that were already read. */
  readonly onLeaders: () => void
  readonly onOutOfRange: (state: PartitionState) => void
  readonly onError: (error: KafkaError) => void
}

const PREFETCH_BYTES = 32 * 1024 * 1024

export function fetcherSettings(
  settings: ConsumerSettings,
  prefetchBytes = Math.min(PREFETCH_BYTES, settings['fetch.max.bytes'])
): Pick<FetcherOptions, FetcherSetting> {
  return {
    minBytes: settings['fetch.min.bytes'],
    maxBytes: settings['fetch.max.bytes'],
    maxWaitMs: settings['fetch.max.wait.ms'],
    partitionMaxBytes: settings['max.partition.fetch.bytes'],
    bufferBytesMax: prefetchBytes,
    checksCrc: settings['check.crcs'],
    rackId: settings['client.rack'],
    metadataMaxAgeMs: settings['metadata.max.age.ms']
  }
}

type FetcherSetting =
  | 'minBytes'
  | 'maxBytes'
  | 'maxWaitMs'
  | 'partitionMaxBytes'
  | 'bufferBytesMax'
  | 'checksCrc'
  | 'rackId'
  | 'metadataMaxAgeMs'

/** The records of one partition in one `collect`. */
interface RecordRange {
  readonly state: PartitionState
  readonly from: number
  readonly to: number
}

const staleLeader: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REPLICA_NOT_AVAILABLE,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.OFFSET_NOT_AVAILABLE,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.INCONSISTENT_TOPIC_ID
])

const failedRead: ReadonlySet<number> = new Set([
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.UNKNOWN_SERVER_ERROR
])

/** Broker timers are too imprecise to tell whether a broker has honoured a shorter wait than this. */
const NOTICEABLE_WAIT_MS = 10
const IDLE_RESPONSES = 5
/** A failed disk causes fewer errors than this before another replica becomes the leader. */
const READ_FAILURES_TO_WARN = 10
/** The first Fetch version that names topics by id. */
const TOPIC_ID_VERSION = 13
const TAGGED_FIELDS_VERSION = 12
const ASK_FOR_REMOVALS = { unknownTaggedFields: [extensionField(ExtensionTag.REMOVALS)] }

export class Fetcher {
  /** True if the last `collect` has left records in the buffer because the turn's budget was spent. */
  isInterrupted = false
  /** Asks the brokers what compaction has removed, and records the `spans` of each partition. */
  watchesRemovals = false
  readonly #options: FetcherOptions
  readonly #planner: FetchPlanner
  /** In the order of arrival; a partition may appear twice. */
  #arrived: FetchedRecords[] = []
  #isClosed = false
  readonly #closing = new AbortController()
  readonly #backoffTimers: BackoffTimers
  readonly #waiter: KeyedWaiter<PartitionState>
  /** By error code. An election fails many partitions at once, and each new error would capture a stack trace. */
  readonly #errors = new Map<number, KafkaError>()
  readonly #readFailures = new WeakMap<PartitionState, { readonly offset: number; readonly count: number }>()

  constructor(options: FetcherOptions) {
    this.#options = options
    this.#waiter = fetchWaiter(options.cluster.work)
    this.#planner = new FetchPlanner(options)
    this.#backoffTimers = new BackoffTimers(options.cluster.world, () => {
      this.pump()
      options.wake()
    })
  }

  /** The size of the data that can still be delivered. */
  get bufferedBytes(): number {
    let bytes = 0
    for (const fetched of this.#arrived) bytes += fetched.sizeInBytes
    return bytes
  }

  /** Must be called when a partition is added or removed, or when its state reports a change. */
  onChange(state: PartitionState): void {
    if (state.isGone || state.isPaused) this.#waiter.end(state)
    this.#planner.onChange(state)
  }

  /** The monotonic time in ms of the last fetch that confirmed the partition's end offsets. */
  endSeenAtMs(state: PartitionState): number {
    return this.#planner.endSeenAtMs(state)
  }

  /**
   * Appends up to `max` records to `out`, and up to `partitionLimit` of a partition. A partition's error is thrown only while
   * `out` is empty. Once it has appended a record, it stops decoding when the turn's budget is spent, or at `bytesMax`.
   */
  collect<K, V>(
    getDeserializers: (topic: string) => Deserializers<K, V>,
    out: ConsumerRecord<K, V>[],
    { max, partitionLimit, bytesMax = DECODED_BYTES_MAX }: TakeOptions
  ): RecordRange[] {
    const taken: RecordRange[] = []
    const left = partitionLimit && new Map<PartitionState, number>()
    const { turnBudget } = this.#options.cluster.world
    const start = out.length
    const mustYield = (): boolean => (this.isInterrupted ||= out.length > start && turnBudget?.isSpent() === true)
    this.isInterrupted = false

    let [bytes, measured] = [0, 0]
    const isFull = (): boolean => {
      for (; measured < out.length; measured++) bytes += recordBytes(out[measured])
      return bytes >= bytesMax
    }

    let hasDrained = false
    for (const fetched of this.#arrived) {
      if (out.length >= max) break
      const { state } = fetched
      if (fetched.isStale) {
        hasDrained = true
        continue
      }

      // Later data of a partition waits for earlier data.
      if (!state.canDeliver) continue
      const room = left?.get(state) ?? partitionLimit?.(state) ?? max
      left?.set(state, room)
      if (room <= 0) continue
      if (mustYield()) break

      // In a run, a partition without queued records always gets one batch, so that a stuck one cannot starve it.
      const from = out.length
      const hasRecords = (): boolean => left === undefined || state.waitingCount > 0 || out.length > from
      const mustStop = (next: RecordBatch): boolean => (next.isCompressed && mustYield()) || (hasRecords() && isFull())
      try {
        fetched.take(Math.min(room, max - from), getDeserializers(state.topic), out, mustStop)
      } catch (error) {
        if (from > 0) break
        throw error
      }

      const count = out.length - from
      left?.set(state, hasRecords() && isFull() ? 0 : room - count)
      if (count > 0 || fetched.isDrained) advancePosition(fetched, count)
      if (state.skippedFrom !== undefined) this.#options.onSkipped(state)
      if (count > 0) taken.push({ state, from, to: out.length })
      if (fetched.isDrained) hasDrained = true
      // Later responses must not move the position past the damage, which the next call reports.
      if (fetched.isDamaged || (left === undefined && isFull())) break
    }

    if (hasDrained) this.sweep()
    if (out.length > 0) this.#options.metrics.recordDelivered(out.length)
    return taken
  }

  /** Sends the requests that are currently allowed. */
  pump(): void {
    if (this.#isClosed) return
    // The subscriber reports a partition without a leader.
    this.#waiter.endIf(({ topic, partition }) => this.#options.cluster.findLeader(topic, partition) === undefined)
    const room = this.#room()
    if (room <= 0) return
    const now = this.#options.cluster.world.clock.monotonicMs()
    for (const plan of this.#planner.plan(now)) this.#send(plan, room)
  }

  /** Closes the fetch sessions, and abandons requests in flight. */
  async close(timeoutMs: number): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#backoffTimers.cancel()
    this.#arrived = []

    const { cluster } = this.#options
    const ends = [...this.#planner.nodes].map(async ([nodeId, { session }]) => {
      const final = session.final()
      const connection = cluster.peek(nodeId)
      if (final === undefined || connection === undefined) return
      const body = { ...this.#body(), ...final, maxWaitMs: 0, topics: [], forgottenTopicsData: [] }
      const version = connection.versionFor(FetchRequest)
      if (version < 7) return

      // The response waits behind a fetch on the same connection that waits for records.
      const isBehind = connection.inFlight > 0
      const ended = connection.send(FetchRequest, FetchResponse, body, { version, timeoutMs })
      if (isBehind) ended.catch(() => {})
      else await ended
    })

    // Brokers evict unused sessions, so a failure here is harmless.
    await Promise.allSettled(ends)
    this.#closing.abort()
  }

  /**
   * Returns the number of bytes that may still be fetched. Paused partitions can fill the buffer, so some space is
   * reserved for the other partitions: the reader may need their records before it resumes the paused ones.
   */
  #room(): number {
    const { bufferBytesMax, partitionMaxBytes } = this.#options
    let reserve = Math.min(bufferBytesMax, partitionMaxBytes)
    for (const { state, sizeInBytes } of this.#arrived) {
      const isBeingRead = !state.isPaused && !state.isHeld && !state.isBlocked
      if (isBeingRead) reserve -= sizeInBytes
    }
    return Math.max(bufferBytesMax - this.bufferedBytes, reserve)
  }

  /** Drops the buffered data that was delivered, and that of partitions that are no longer read. */
  sweep(): void {
    const left: FetchedRecords[] = []
    for (const fetched of this.#arrived) {
      if (!fetched.isStale && !fetched.isDrained) left.push(fetched)
      else if (!fetched.isStale) fetched.state.bufferedBytes -= fetched.sizeInBytes
    }
    this.#arrived = left
  }

  /** Sends the fetch, or connects first and then plans again. */
  #send(plan: FetchPlan, room: number): void {
    const { cluster } = this.#options
    const { node, nodeId } = plan
    node.isBusy = true

    const connection = cluster.peek(nodeId)
    if (connection !== undefined) {
      this.#request(connection, plan, room)
      return
    }

    cluster.connection(nodeId, { signal: this.#closing.signal }).then(
      () => {
        node.isBusy = false
        node.failures = 0
        this.pump()
      },
      (error) => this.#onRequestFailure(plan, error)
    )
  }

  #request(connection: ClientConnection, plan: FetchPlan, room: number): void {
    const { cluster, partitionMaxBytes } = this.#options
    const { node, maxWaitMs } = plan

    // The session reduces the partitions to those that have changed since its last request.
    const now = cluster.world.clock.monotonicMs()
    let request: SessionRequest
    let version: number
    try {
      version = connection.versionFor(FetchRequest, { min: 4 })
      request = node.nextRequest()
      if (!request.usesTopicIds) version = Math.min(version, TOPIC_ID_VERSION - 1)
    } catch (error) {
      this.#onRequestFailure(plan, error)
      return
    }

    const { sessionId, sessionEpoch } = request
    const body = {
      ...this.#body(),
      ...(this.watchesRemovals && version >= TAGGED_FIELDS_VERSION && ASK_FOR_REMOVALS),
      maxWaitMs,
      maxBytes: Math.max(1, Math.min(this.#options.maxBytes, room)),
      sessionId,
      sessionEpoch,
      topics: groupByTopic(request.send).map(({ topic, topicId, partitions }) => ({
        topic,
        topicId,
        partitions: partitions.map(({ partition, currentLeaderEpoch, fetchOffset }) => ({
          partition,
          currentLeaderEpoch,
          fetchOffset,
          partitionMaxBytes
        }))
      })),
      forgottenTopicsData: groupByTopic(request.forget).map(({ topic, topicId, partitions }) => ({
        topic,
        topicId,
        partitions: partitions.map(({ partition }) => partition)
      }))
    }

    const options = { version, waitMs: maxWaitMs, signal: this.#closing.signal }
    connection.send(FetchRequest, FetchResponse, body, options).then(
      (response) => this.#onResponse(plan, now, response),
      (error) => {
        node.session.onFailure()
        this.#onRequestFailure(plan, error)
      }
    )
  }

  #body() {
    const { minBytes, maxBytes, maxWaitMs, isReadCommitted, rackId } = this.#options
    const isolationLevel = isReadCommitted ? IsolationLevel.READ_COMMITTED : IsolationLevel.READ_UNCOMMITTED
    return { replicaId: -1, maxWaitMs, minBytes, maxBytes, isolationLevel, rackId }
  }

  #onResponse({ node, nodeId, maxWaitMs }: FetchPlan, atMs: number, response: FetchResponse): void {
    if (this.#isClosed) return

    const now = this.#options.cluster.world.clock.monotonicMs()
    const isAccepted = node.session.onResponse(response.errorCode, response.sessionId)
    if (!isAccepted) {
      this.#onSessionError(node, response.errorCode)
      return
    }
    node.failures = 0

    let isEmpty = true
    const hints: LeaderHint[] = []
    const topicNames = node.topicNames(
      response.responses.flatMap(({ topic, topicId }) => (topic === '' ? [topicId as Uuid] : []))
    )
    for (const { topic, topicId, partitions } of response.responses) {
      // Brokers before 3.1 support topic ids, but respond with names.
      const name = topic === '' ? topicNames.get(topicId as Uuid) : topic
      if (name === undefined) continue

      for (const data of partitions) {
        const asked = node.entries.get(partitionKey(name, data.partitionIndex))
        if (asked === undefined) continue
        if (data.errorCode !== ErrorCode.NONE || (data.records?.length ?? 0) > 0) isEmpty = false

        // A revocation or a seek has made this response stale.
        if (asked.state.isGone || asked.state.fetchVersion !== asked.fetchVersion) continue

        if (data.errorCode === ErrorCode.NONE) asked.state.topicId = asked.topicId
        else node.remove(asked.state)
        this.#planner.onChange(asked.state)
        this.#onPartition(asked.state, asked.fetchOffset, data, nodeId, now)

        const { leaderId, leaderEpoch } = data.currentLeader
        if (leaderId >= 0 && leaderEpoch >= 0) {
          hints.push({ topic: name, partition: data.partitionIndex, leaderId, leaderEpoch })
        }
      }
    }

    // The partitions with an error have left the session.
    this.#waiter.endIf((state) => node.entries.has(state.key))
    node.confirm(atMs)
    node.isBusy = false

    if (hints.length > 0) {
      const endpoints = response.nodeEndpoints.map(({ nodeId: id, host, port, rack }) => ({ id, host, port, rack }))
      this.#options.cluster.updateLeaders(hints, endpoints)
      this.#options.onLeaders()
    }

    const isShortened = maxWaitMs < Math.min(NOTICEABLE_WAIT_MS, this.#options.maxWaitMs)
    const isEarly = !isShortened && now - atMs < maxWaitMs / 2
    this.#pace(node, isEmpty && isEarly)
    this.#options.wake()
    this.pump()
  }

  /** Retries with a new session. The first retry needs no backoff, because brokers evict sessions routinely. */
  #onSessionError(node: NodeFetch, errorCode: number): void {
    node.isBusy = false
    node.failures++
    if (node.failures > 1) node.retryAtMs = this.#backOff(node.failures - 2)
    for (const { state } of node.entries.values()) this.#reportFailure(state, this.#error(errorCode))

    if (errorCode === ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR) {
      for (const { state } of node.entries.values()) this.#options.refresh(state.topic)
    }
    this.pump()
  }

  /** Backs off from a broker that keeps returning empty responses without waiting, to avoid a busy loop. */
  #pace(node: NodeFetch, isEmptyAndEarly: boolean): void {
    node.idleResponses = isEmptyAndEarly ? node.idleResponses + 1 : 0
    if (node.idleResponses < IDLE_RESPONSES) return
    node.retryAtMs = this.#backOff(node.idleResponses - IDLE_RESPONSES)
  }

  #onPartition(state: PartitionState, offset: number, data: FetchedPartition, nodeId: number, now: number): void {
    const { errorCode } = data
    if (errorCode !== ErrorCode.NONE) {
      this.#onPartitionError(state, errorCode, now)
      return
    }

    if (data.highWatermark >= 0) state.highWatermark = data.highWatermark
    if (data.lastStableOffset >= 0) state.lastStableOffset = data.lastStableOffset
    if (data.logStartOffset >= 0) state.logStartOffset = data.logStartOffset
    if (data.preferredReadReplica >= 0 && data.preferredReadReplica !== nodeId) {
      state.preferredReplica = data.preferredReadReplica
      state.preferredUntilMs = now + this.#options.metadataMaxAgeMs
    }

    if (data.records === null || data.records.length === 0) return
    const fetched = new FetchedRecords(state, offset, data, this.#options)
    if (this.watchesRemovals) fetched.watched = { removals: readRemovals(data) }
    state.bufferedBytes += fetched.sizeInBytes
    state.arrivedAtMs = now
    this.#options.metrics.fetched(fetched.sizeInBytes)
    state.fetchOffset = fetched.endOffset
    // The data contains no complete batch at or after the offset, so an immediate retry would be a busy loop.
    if (fetched.endOffset === offset) state.retryAtMs = this.#backOff(0)
    this.#arrived.push(fetched)
  }

  #onPartitionError(state: PartitionState, errorCode: number, now: number): void {
    state.retryAtMs = this.#backOff(0)
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
      this.#waiter.end(state)
      // A follower may lag behind the leader, so ask the leader before treating the offset as out of range.
      if (state.preferredReplica >= 0) {
        state.preferredReplica = -1
        state.retryAtMs = 0
      } else if (state.bufferedBytes === 0 && !state.waitsForWork(now)) {
        this.#options.onOutOfRange(state)
      }
      return
    }

    this.#reportFailure(state, this.#error(errorCode))
    if (failedRead.has(errorCode)) this.#onReadFailure(state, errorCode)
    if (staleLeader.has(errorCode)) {
      state.preferredReplica = -1
      if (errorCode !== ErrorCode.UNKNOWN_LEADER_EPOCH) this.#options.refresh(state.topic)
      return
    }

    if (errorCode === ErrorCode.UNKNOWN_SERVER_ERROR) return
    const error = new KafkaError(errorCode, { message: `${state.key}: ${new KafkaError(errorCode).message}` })
    if (!error.retriable) this.#options.onError(error)
  }

  #error(errorCode: number): KafkaError {
    return this.#errors.getOrInsertComputed(errorCode, () => new KafkaError(errorCode))
  }

  #reportFailure(state: PartitionState, error: unknown): void {
    if (!state.isGone && !state.isPaused) this.#waiter.report(state, error)
  }

  /** Warns once about repeated read failures. They are retried forever, and an election does not explain them. */
  #onReadFailure(state: PartitionState, errorCode: number): void {
    const offset = state.fetchOffset
    const last = this.#readFailures.get(state)
    const count = last?.offset === offset ? last.count + 1 : 1
    this.#readFailures.set(state, { offset, count })
    if (count !== READ_FAILURES_TO_WARN) return

    const message = `The broker fails to read ${state.key} at offset ${offset} with ${new KafkaError(errorCode).code} (its log has the cause)`
    this.#options.cluster.world.logger.log('WARN', 'odradek.client.Fetcher', message)
  }

  #onRequestFailure({ node, nodeId }: FetchPlan, error: unknown): void {
    node.isBusy = false
    if (this.#isClosed) return
    node.retryAtMs = this.#backOff(node.failures++)
    const { cluster } = this.#options
    for (const { state } of node.entries.values()) {
      if (state.preferredReplica === nodeId) state.preferredReplica = -1
      this.#reportFailure(state, error)
      this.#planner.onChange(state)
      this.#options.refresh(state.topic)
    }
    cluster.invalidate()

    const failure = toKafkaError(error)
    if (failure.code === 'PROTOCOL_VIOLATION' || failure.code === 'UNSUPPORTED_VERSION') this.#options.onError(failure)
  }

  /** Returns the time at which the backoff ends, and schedules a fetch for that time. */
  #backOff(failures: number): number {
    const { backoff, world } = this.#options.cluster
    return this.#backoffTimers.after(backoffMs(backoff, failures, world))
  }
}

/** Moves the position past what was read. Data without records, such as markers, counts as skipped. */
function advancePosition({ state, nextOffset, lastEpoch }: FetchedRecords, recordCount: number): void {
  const { offset, epoch } = state.position
  if (recordCount > 0) state.skippedFrom = undefined
  else if (nextOffset > offset) state.skippedFrom ??= offset

  state.position = { offset: Math.max(offset, nextOffset), epoch: lastEpoch >= 0 ? lastEpoch : epoch }
}

function groupByTopic(
  partitions: readonly SessionPartition[]
): { topic: string; topicId: Uuid | undefined; partitions: SessionPartition[] }[] {
  const topics = new Map<string, { topic: string; topicId: Uuid | undefined; partitions: SessionPartition[] }>()
  for (const partition of partitions) {
    const { topic, topicId } = partition
    const key = `${topic}/${topicId ?? ''}`
    const known = topics.get(key)
    if (known === undefined) topics.set(key, { topic, topicId, partitions: [partition] })
    else known.partitions.push(partition)
  }
  return [...topics.values()]
}
