// Sends the accumulator's batches, and handles the responses.
//
// The sender is event-driven: it runs after a new batch, a response, new metadata or a timer. A request has at most one
// batch per partition and at most max.request.size bytes, and each broker has at most
// max.in.flight.requests.per.connection requests in flight. A batch is acknowledged, failed or split. After a transient
// error it is retried until delivery.timeout.ms. With idempotence, a partition's records keep their `send` order
// through all failures (identity.ts). Without it, that requires a single request in flight.

import {
  ErrorCode,
  ExtensionTag,
  extensionField,
  hasExtension,
  ProduceRequest,
  ProduceResponse,
  timeField,
  type UnknownTaggedField
} from '@odradek/protocol'
import type { ClientConnection } from '@odradek/transport'
import type { TimerHandle, World } from '@odradek/world'
import { describeDelayObstacle } from '../admin/configs.ts'
import { describeProducers, type ProducerState } from '../admin/transactions.ts'
import { nameWritePermission } from '../denials.ts'
import { publish, trace } from '../diagnostics.ts'
import { KafkaError, toKafkaError, withOutcome } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import type { LeaderHint } from '../network/metadata.ts'
import { backoffMs } from '../network/retry.ts'
import { invalidConfig } from '../options.ts'
import { isSecurityFailure } from '../security/security.ts'
import { partitionKey } from '../types.ts'
import type { Accumulator } from './accumulator.ts'
import { isAfter, type SequenceManager } from './identity.ts'
import type { PartitionQueue } from './partition-queue.ts'
import { classifyProduceError, isDelayRefusal, isMetadataError, isRefusal, toProduceError } from './produce-errors.ts'
import type { ProducerBatch } from './producer-batch.ts'
import type { ProducerMetrics } from './producer-metrics.ts'
import { sendsLargeBatchesInTurn } from './sharing.ts'
import type { TopicLoader } from './topic-loader.ts'

export interface SenderOptions {
  readonly acks: number
  readonly retries: number
  readonly inFlightMax: number
  readonly requestBytesMax: number
  readonly requestTimeoutMs: number
  readonly deliveryTimeoutMs: number
  readonly clientId: string
}

/** The part of transactions that the sender uses. */
export interface SenderTransactions {
  readonly transactionalId: string
  /** KIP-890: the broker adds partitions by itself. */
  readonly isVersion2: boolean
  /**
   * Returns false if the partition is not in the transaction yet. The call then adds it, and wakes the sender
   * afterwards.
   */
  maySend(queue: PartitionQueue): boolean
  batchFailed(error: KafkaError): void
}

export interface SenderHooks {
  /** Called when memory becomes free. */
  onRelease(): void
  /** Requests a producer id and wakes the sender. */
  requestIdentity(): void
}

interface NodeState {
  inFlight: number
  isConnecting: boolean
  connectFailures: number
  /** The earliest time for a new connection attempt. */
  connectAtMs: number
  /** The time since which the broker has not accepted ready batches. */
  blockedSinceMs: number | undefined
  /** The last connection on which the broker has checked a delay condition. After a restart it may be an older one. */
  checksDelaysOn?: ClientConnection
}

/** The number of retries without backoff after a leader change, in case brokers keep redirecting to each other. */
const IMMEDIATE_ATTEMPTS_MAX = 5

type PartitionResponse = ProduceResponse['responses'][number]['partitionResponses'][number]

export class Sender {
  readonly #world: World
  readonly #cluster: Cluster
  readonly #accumulator: Accumulator
  readonly #loader: TopicLoader
  #identity: SequenceManager | undefined
  readonly #transactions: SenderTransactions | undefined
  readonly #options: SenderOptions
  readonly #hooks: SenderHooks
  readonly #metrics: ProducerMetrics
  readonly #nodes = new Map<number, NodeState>()
  /** Queues that may have unknown sequences. */
  readonly #unresolved = new Set<PartitionQueue>()
  /** The number of acknowledged batches. */
  acknowledged = 0
  #isScheduled = false
  #isClosed = false
  #timer: TimerHandle | undefined
  #timerAtMs = Infinity
  #rotation = 0
  #isRefreshing = false
  #refreshFailures = 0
  #refreshAtMs = 0
  #lastError: KafkaError | undefined

  constructor(parts: {
    world: World
    cluster: Cluster
    accumulator: Accumulator
    loader: TopicLoader
    identity: SequenceManager | undefined
    transactions: SenderTransactions | undefined
    options: SenderOptions
    hooks: SenderHooks
    metrics: ProducerMetrics
  }) {
    this.#world = parts.world
    this.#cluster = parts.cluster
    this.#accumulator = parts.accumulator
    this.#loader = parts.loader
    this.#identity = parts.identity
    this.#transactions = parts.transactions
    this.#options = parts.options
    this.#hooks = parts.hooks
    this.#metrics = parts.metrics
  }

  get requestsInFlight(): number {
    let sum = 0
    for (const { inFlight } of this.#nodes.values()) sum += inFlight
    return sum
  }

  /**
   * Returns how long the broker has been unable to accept ready batches, in ms, or 0 if it accepts them. Used for
   * partitioner.availability.timeout.ms.
   */
  blockedForMs(nodeId: number): number {
    const since = this.#nodes.get(nodeId)?.blockedSinceMs
    return since === undefined ? 0 : this.#now() - since
  }

  /** Continues without idempotence. No batch may have a sequence number. */
  dropIdentity(): void {
    this.#identity = undefined
  }

  /** Schedules a run after the current events. */
  wake(): void {
    if (this.#isScheduled || this.#isClosed) return
    this.#isScheduled = true
    this.#world.timers.defer(() => {
      this.#isScheduled = false
      if (!this.#isClosed) this.#run()
    })
  }

  /** Fails all unfinished batches. */
  failAll(error: KafkaError): void {
    for (const batch of this.#accumulator.incomplete.toArray()) this.#fail(batch, error, false)
  }

  /** Fails the batches that were never sent, after an aborted transaction. */
  failUnsent(error: KafkaError): void {
    for (const batch of this.#accumulator.incomplete.toArray()) {
      if (batch.attempts === 0 && !batch.isInFlight) this.#fail(batch, error, true)
    }
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #run(): void {
    const now = this.#now()
    this.#expire(now)
    if (this.#ensureProducerId()) this.#sendReady(now)
    else if (this.#cluster.obstacle !== undefined) this.#spendBudget(this.#accumulator.active, now)

    const oldest = this.#accumulator.incomplete.first
    // A timer that comes too early only causes another run, which costs less than a new timer for each request.
    if (oldest !== undefined) this.#armAt(this.#accumulator.deadlineMs(oldest))
    else this.#disarm()
  }

  /** Returns false, and requests a producer id, if the producer lacks the id or epoch that its batches need. */
  #ensureProducerId(): boolean {
    const identity = this.#identity
    if (identity === undefined || this.#accumulator.active.size === 0) return true

    const isIdentified = identity.refresh(this.#unresolved)
    for (const queue of this.#unresolved) {
      if (!queue.isUnresolved) this.#unresolved.delete(queue)
    }

    if (!isIdentified) this.#hooks.requestIdentity()
    return isIdentified
  }

  /** Groups the partitions with a ready batch by their leaders, and sends to each leader. */
  #sendReady(now: number): void {
    const byNode = new Map<number, PartitionQueue[]>()
    const leaderless = new Set<string>()
    this.#accumulator.isIdle = this.requestsInFlight === 0

    for (const queue of this.#accumulator.active) {
      if (!this.#accumulator.isReady(queue, now)) {
        this.#armAt(this.#accumulator.readyAtMs(queue))
        continue
      }

      const leader = this.#cluster.findLeader(queue.topic, queue.partition)
      if (leader === undefined) {
        leaderless.add(queue.topic)
        this.#spendBudget([queue], now)
        continue
      }

      const queues = byNode.get(leader.nodeId)
      if (queues === undefined) byNode.set(leader.nodeId, [queue])
      else queues.push(queue)
    }

    for (const [nodeId, queues] of byNode) this.#sendTo(nodeId, queues, now)
    if (leaderless.size > 0) this.#refreshMetadata(leaderless, now)
  }

  #sendTo(nodeId: number, queues: readonly PartitionQueue[], now: number): void {
    const node = this.#node(nodeId)
    const connection = this.#cluster.peek(nodeId)
    if (connection === undefined) {
      node.blockedSinceMs ??= now
      if (now < node.connectAtMs) this.#armAt(node.connectAtMs)
      else this.#connect(nodeId, node, queues)
      if (node.connectFailures > 0 || this.#cluster.obstacle !== undefined) this.#spendBudget(queues, now)
      return
    }

    while (node.inFlight < this.#options.inFlightMax) {
      const batches = this.#drain(queues, now, nodeId, connection)
      if (batches.length === 0) break
      node.blockedSinceMs = undefined
      this.#request(connection, node, batches)
    }

    const isSaturated = node.inFlight >= this.#options.inFlightMax
    if (isSaturated && queues.some((queue) => queue.batches.length > 0)) node.blockedSinceMs ??= now
  }

  /**
   * Takes at most one batch of each queue. The first queue changes with each request, so that full requests do not
   * delay any queue forever.
   */
  #drain(
    queues: readonly PartitionQueue[],
    now: number,
    nodeId: number,
    connection: ClientConnection
  ): ProducerBatch[] {
    const batches: ProducerBatch[] = []
    const start = this.#rotation % queues.length
    let bytes = 0
    for (let i = 0; i < queues.length; i++) {
      const queue = queues[(start + i) % queues.length]
      if (!this.#mayDrain(queue, now) || !this.#ensureDelays(queue.batches[0], nodeId, connection)) continue

      const [first] = queue.batches
      const isRequestFull = batches.length > 0 && bytes + first.sizeInBytes > this.#options.requestBytesMax
      if (isRequestFull) {
        this.#rotation = (start + i) % queues.length
        break
      }

      this.#identity?.assign(queue, first)
      this.#accumulator.take(queue)
      first.isInFlight = true
      first.delayState = undefined
      first.attemptsInDoubt++
      queue.inFlight++
      bytes += first.sizeInBytes
      batches.push(first)
    }
    return batches
  }

  #mayDrain(queue: PartitionQueue, now: number): boolean {
    if (!this.#accumulator.isReady(queue, now)) return false

    // Do not spend the last retry on stale metadata while a refresh is in progress.
    const isLastRetry = queue.batches[0].attempts >= Math.max(1, this.#options.retries)
    if (isLastRetry && this.#isRefreshing) return false

    const sendsOneByOne = this.#options.inFlightMax === 1 || sendsLargeBatchesInTurn(this.#accumulator.sharing)
    if (sendsOneByOne && queue.inFlight > 0) return false
    if (this.#identity !== undefined && !this.#identity.maySend(queue, queue.batches[0])) return false
    return this.#transactions?.maySend(queue) ?? true
  }

  /** Returns false, and has the batch's delay condition confirmed, if the leader has refused it or may ignore it. */
  #ensureDelays(batch: ProducerBatch, nodeId: number, connection: ClientConnection): boolean {
    const { delay, delayState } = batch
    if (delay?.confirm === undefined || delayState === connection) return true
    if (delayState === 'confirming') return false
    if (delayState !== 'refused' && this.#node(nodeId).checksDelaysOn === connection) return true

    const onConfirmed = (): void => {
      batch.delay = { ...delay, clockLeadMs: undefined }
      batch.delayState = connection
    }
    const onFailure = (error: KafkaError): void => {
      if (batch.isDone) return
      batch.delayState = delayState
      this.#accumulator.remove(batch)
      if (error.retriable) this.#onFailure([batch], error)
      else this.#fail(batch, error, batch.attemptsInDoubt === 0)
    }
    batch.delayState = 'confirming'
    void delay
      .confirm(nodeId, delay.clockLeadMs, batch.attemptsInDoubt > 0)
      .then(onConfirmed, (error) => onFailure(toKafkaError(error)))
      .finally(() => this.wake())
    return false
  }

  #request(connection: ClientConnection, node: NodeState, batches: readonly ProducerBatch[]): void {
    const { acks, requestTimeoutMs } = this.#options
    const topicData = this.#topicData(batches)
    const max = this.#versionMax(topicData)
    const transactionalId = this.#transactions?.transactionalId ?? null
    const body = { transactionalId, acks, timeoutMs: requestTimeoutMs, topicData }

    node.inFlight++
    this.#metrics.sent(batches, this.#now())
    publish('producer:request', () => ({
      clientId: this.#options.clientId,
      address: connection.address,
      batches: batches.length
    }))

    const settled = (handle: () => void): void => {
      node.inFlight--
      for (const batch of batches) {
        batch.isInFlight = false
        batch.queue.inFlight--
      }
      handle()
      this.wake()
    }

    const options = { maxVersion: max, timeoutMs: requestTimeoutMs, expectsResponse: acks !== 0 }
    connection.send<ProduceRequest, ProduceResponse>(ProduceRequest, ProduceResponse, body, options).then(
      (response: ProduceResponse | undefined) =>
        settled(() => {
          if (this.#onResponse(batches, topicData, response)) node.checksDelaysOn = connection
        }),
      (error) => settled(() => this.#onFailure(batches, toKafkaError(error)))
    )
  }

  #topicData(batches: readonly ProducerBatch[]): TopicData[] {
    const byTopic = new Map<string, PartitionData[]>()
    for (const batch of batches) {
      const { topic, partition } = batch.queue
      const data = { index: partition, records: batch.encode(), unknownTaggedFields: this.#delayFields(batch) }
      const others = byTopic.get(topic)
      if (others === undefined) byTopic.set(topic, [data])
      else others.push(data)
    }
    return [...byTopic].map(([name, partitionData]) => ({ name, topicId: this.#cluster.topicId(name), partitionData }))
  }

  /** With acks=0, a refusal would lose the batch without an error. */
  #delayFields({ delay }: ProducerBatch): UnknownTaggedField[] | undefined {
    if (delay === undefined || this.#options.acks === 0) return undefined
    if (delay.clockLeadMs === undefined) return [extensionField(ExtensionTag.DELAY_CONDITION)]
    return [timeField(ExtensionTag.DELAY_CONDITION, this.#world.clock.now() + delay.clockLeadMs)]
  }

  /** Version 13 identifies topics by id. From version 12, the broker adds partitions to the transaction implicitly. */
  #versionMax(topics: readonly { topicId: string | undefined }[]): number | undefined {
    if (this.#transactions !== undefined && !this.#transactions.isVersion2) return 11
    return topics.some(({ topicId }) => topicId === undefined) ? 12 : undefined
  }

  // ---- results

  /**
   * Settles each batch by its result. Topic ids are looked up in `asked`, because the cluster may have forgotten them.
   * Returns true if the broker has checked a delay condition.
   */
  #onResponse(
    batches: readonly ProducerBatch[],
    asked: readonly TopicData[],
    response: ProduceResponse | undefined
  ): boolean {
    if (response === undefined) {
      for (const batch of batches) {
        batch.delay?.onIgnored?.(batch.queue.topic)
        this.#acknowledge(batch, -1, -1)
      }
      return false
    }

    // A string key for each partition would cost more than the rest of its result.
    const replies = new Map<string, Map<number, PartitionResponse>>()
    const names = new Map(asked.map(({ topicId, name }) => [topicId, name]))
    const hints: LeaderHint[] = []
    for (const { name, topicId, partitionResponses } of response.responses) {
      const topic = name === '' ? (names.get(topicId) ?? '') : name
      const byPartition = replies.getOrInsert(topic, new Map())
      for (const each of partitionResponses) {
        byPartition.set(each.index, each)
        if (isMetadataError(each.errorCode) && each.currentLeader.leaderId >= 0) {
          hints.push({ topic, partition: each.index, ...each.currentLeader })
        }
      }
    }

    const moved = hints.length === 0 ? undefined : this.#learnLeaders(hints, response)
    const stale = new Set<string>()
    let checksDelays = false
    for (const batch of batches) {
      const { topic, partition } = batch.queue
      const reply = replies.get(topic)?.get(partition)
      const isChecked = reply !== undefined && hasExtension(reply, ExtensionTag.DELAY_CONDITION)
      checksDelays ||= isChecked
      if (reply === undefined) {
        const message = `The broker's response has no result for ${topic}-${partition}`
        this.#onError(batch, new KafkaError(ErrorCode.NETWORK_EXCEPTION, { message }), undefined)
      } else if (reply.errorCode === ErrorCode.NONE) {
        if (!isChecked) batch.delay?.onIgnored?.(topic)
        this.#acknowledge(batch, reply.baseOffset, reply.logAppendTimeMs)
      } else if (isDelayRefusal(batch, reply.errorCode, { isChecked })) {
        this.#onDelayRefused(batch, reply)
      } else {
        const error = toProduceError(reply.errorCode, reply.errorMessage, topic)
        if (isRefusal(reply.errorCode)) batch.attemptsInDoubt--
        const isNewLeader = moved?.has(partitionKey(topic, partition)) ?? false
        if (isMetadataError(error.errorCode) && !isNewLeader) stale.add(topic)
        this.#onError(batch, error, reply, isNewLeader)
      }
    }

    if (stale.size > 0) this.#refreshMetadata(stale, this.#now())
    return checksDelays
  }

  /** The retry needs no backoff, because it waits for the confirmation. */
  #onDelayRefused(batch: ProducerBatch, reply: PartitionResponse): void {
    const { topic } = batch.queue
    const error = batch.delay?.confirm
      ? toProduceError(reply.errorCode, reply.errorMessage, topic)
      : invalidConfig(describeDelayObstacle(topic))
    batch.attemptsInDoubt--
    batch.delayState = 'refused'
    this.#onError(batch, error, reply, true)
  }

  /**
   * Applies the new leaders that errors report (KIP-951). Returns the partitions whose leader has changed, which can be
   * retried without backoff.
   */
  #learnLeaders(hints: readonly LeaderHint[], { nodeEndpoints }: ProduceResponse): Set<string> {
    const epoch = ({ topic, partition }: LeaderHint) => this.#cluster.findLeader(topic, partition)?.leaderEpoch
    const before = hints.map(epoch)
    const nodes = nodeEndpoints.map(({ nodeId: id, host, port, rack }) => ({ id, host, port, rack }))
    this.#cluster.updateLeaders(hints, nodes)
    const moved = hints.filter((hint, at) => epoch(hint) !== before[at])
    return new Set(moved.map(({ topic, partition }) => partitionKey(topic, partition)))
  }

  #onFailure(batches: readonly ProducerBatch[], error: KafkaError): void {
    this.#lastError = error
    for (const batch of batches) this.#onError(batch, error, undefined)
    if (error.retriable) this.#refreshMetadata(new Set(batches.map(({ queue }) => queue.topic)), this.#now())
  }

  /** Acknowledges, splits, retries or fails a batch, as `classifyProduceError` decides. */
  #onError(
    batch: ProducerBatch,
    error: KafkaError,
    response: PartitionResponse | undefined,
    skipsBackoff = false
  ): void {
    if (batch.isDone) return

    const { queue } = batch
    const identity = this.#identity
    const verdict = classifyProduceError({ error, batch, identity, logStartOffset: response?.logStartOffset ?? -1 })
    if (verdict === 'duplicate') {
      this.#acknowledge(batch, -1, -1)
      return
    }

    batch.recordErrors = new Map(
      response?.recordErrors.map(({ batchIndex, batchIndexErrorMessage: message }) => [
        batchIndex,
        toProduceError(error.errorCode, message ?? response.errorMessage, queue.topic)
      ])
    )
    // A rejection proves only that this attempt wrote nothing. The outcome of an earlier attempt, or of a request on a
    // broken connection, is unknown.
    const wasNotWritten = response !== undefined && batch.attempts === 0

    const accumulator = this.#accumulator
    const parts = accumulator.sharing.separate?.(batch, error) ?? (verdict === 'split' && accumulator.split(batch))
    if (parts) {
      accumulator.replace(batch, parts)
      identity?.split(queue, batch, parts)
      this.#metrics.split()
      batch.replaceBy(parts)
      for (const part of parts) {
        if (part.recordErrors) this.#fail(part, error, wasNotWritten)
        else accumulator.requeue(part)
      }
      return
    }

    if (verdict === 'restart') {
      if (error.errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER && batch.attempts > 0) {
        this.#checkWhetherWritten(batch)
        return
      }
      identity?.requestRestart(queue)
    }

    if (verdict !== 'fail' && batch.attempts < this.#options.retries) {
      const needsBackoff = !skipsBackoff || batch.attempts >= IMMEDIATE_ATTEMPTS_MAX
      const delayMs = needsBackoff ? backoffMs(this.#cluster.backoff, batch.attempts, this.#world) : 0
      const budgetEndMs = (batch.delayedSinceMs ?? this.#now()) + this.#cluster.retryBudgetMs
      batch.retryAtMs = Math.min(this.#now() + delayMs, budgetEndMs)
      batch.attempts++
      this.#metrics.retried(batch)
      this.#trace('producer:retry', batch, error)
      this.#lastError = error
      accumulator.requeue(batch)
      this.#spendBudget([queue], this.#now())
      return
    }

    this.#fail(batch, error, wasNotWritten && verdict === 'fail')
  }

  /**
   * After being killed, a broker may remember only a producer's last batch, because Apache Kafka's snapshots contain no
   * more. A batch that it reports as out of order may therefore be a duplicate of an earlier one, so this asks the
   * broker for its last sequence number. After a retriable failure, the batch is sent again with the same sequence. If
   * the broker refuses the request, the batch counts as not written, as in the Java client.
   */
  #checkWhetherWritten(batch: ProducerBatch): void {
    const { queue, identity } = batch
    const { topic, partition } = queue
    // The batch may get new sequence numbers before the response arrives.
    const { lastSequence } = batch
    batch.attempts++
    batch.retryAtMs = Infinity
    this.#accumulator.requeue(batch)

    const settle = (producers: readonly ProducerState[] | undefined, failure?: KafkaError): void => {
      if (batch.isDone) return
      const isOurs = (each: ProducerState): boolean =>
        each.producerId === identity?.producerId && each.producerEpoch === identity.producerEpoch
      const known = producers?.find(isOurs)
      const wasWritten = known !== undefined && !isAfter(lastSequence, known.lastSequence)
      if (wasWritten) {
        this.#accumulator.remove(batch)
        this.#acknowledge(batch, -1, -1)
      } else {
        if (!failure?.retriable) this.#identity?.requestRestart(queue)
        batch.retryAtMs = this.#now() + backoffMs(this.#cluster.backoff, batch.attempts, this.#world)
      }
      this.wake()
    }

    const key = partitionKey(topic, partition)
    describeProducers(this.#cluster, [{ topic, partition }], { timeoutMs: this.#options.requestTimeoutMs })
      .outcomes()
      .then(
        ({ values, errors }) => settle(values.get(key), errors.get(key)),
        () => settle(undefined)
      )
  }

  #acknowledge(batch: ProducerBatch, baseOffset: number, logAppendTimeMs: number): void {
    if (batch.isDone) return
    this.#identity?.acknowledged(batch.queue, batch)
    batch.acknowledge(baseOffset, logAppendTimeMs)
    this.acknowledged++
    this.#release(batch)

    const { topic, partition } = batch.queue
    publish('producer:acknowledge', () => ({
      clientId: this.#options.clientId,
      topic,
      partition,
      baseOffset,
      records: batch.count
    }))
  }

  #fail(batch: ProducerBatch, cause: KafkaError, wasNotWritten: boolean): void {
    if (batch.isDone) return
    const outcome = batch.attemptsInDoubt > 0 ? 'unknown' : 'not-done'
    const error = withOutcome(nameWritePermission(cause, batch.queue.topic), outcome)
    batch.recordErrors &&= new Map([...batch.recordErrors].map(([index, each]) => [index, withOutcome(each, outcome)]))

    const { queue } = batch
    this.#accumulator.remove(batch)
    if (batch.hasSequence) {
      this.#identity?.failed(queue, batch, wasNotWritten)
      if (queue.isUnresolved) this.#unresolved.add(queue)
    }

    this.#metrics.failed(batch)
    this.#transactions?.batchFailed(error)
    batch.fail(error)
    this.#release(batch)

    this.#trace('producer:error', batch, error)
  }

  #trace(event: 'producer:retry' | 'producer:error', batch: ProducerBatch, error: KafkaError): void {
    const { topic, partition } = batch.queue
    trace(this.#world, event, { clientId: this.#options.clientId, topic, partition, records: batch.count, error })
  }

  #release(batch: ProducerBatch): void {
    this.#accumulator.release(batch)
    this.#hooks.onRelease()
  }

  /**
   * Fails the batches that have exceeded delivery.timeout.ms. They are sorted by age, so the loop stops at the first
   * unexpired batch.
   */
  #expire(now: number): void {
    const { incomplete } = this.#accumulator
    for (let batch = incomplete.first; batch !== undefined; batch = incomplete.first) {
      if (this.#accumulator.deadlineMs(batch) > now) return
      this.#timeOut(batch, this.#options.deliveryTimeoutMs, this.#lastError)
    }
  }

  /** Called when a failure delays these queues. Fails the batches that have used up the retry budget, if there is one. */
  #spendBudget(queues: Iterable<PartitionQueue>, now: number): void {
    const { retryBudgetMs } = this.#cluster
    if (retryBudgetMs === Infinity) return
    for (const batch of [...queues].flatMap(({ batches }) => batches)) {
      batch.delayedSinceMs ??= now
      const endMs = batch.delayedSinceMs + retryBudgetMs
      if (now >= endMs) this.#timeOut(batch, retryBudgetMs, this.#cluster.obstacle ?? this.#lastError)
      else this.#armAt(endMs)
    }
  }

  #timeOut(batch: ProducerBatch, limitMs: number, cause: KafkaError | undefined): void {
    const { topic, partition } = batch.queue
    const last = cause === undefined ? '' : `; the last failure was: ${cause.message}`
    const message = `${batch.count} record(s) for ${topic}-${partition} were not delivered within ${limitMs} ms${last}`
    this.#fail(batch, new KafkaError(ErrorCode.REQUEST_TIMED_OUT, { message, cause }), false)
  }

  /** A backoff that outlives batches must leave each new batch several attempts within its retry budget. */
  #sharedBackoffMs(failures: number): number {
    return Math.min(backoffMs(this.#cluster.backoff, failures, this.#world), this.#cluster.retryBudgetMs / 4)
  }

  // ---- the cluster

  #connect(nodeId: number, node: NodeState, queues: readonly PartitionQueue[]): void {
    if (node.isConnecting) return
    node.isConnecting = true
    this.#cluster.connection(nodeId).then(
      () => {
        node.isConnecting = false
        node.connectFailures = 0
        this.wake()
      },
      (error) => {
        node.isConnecting = false
        node.connectAtMs = this.#now() + this.#sharedBackoffMs(node.connectFailures++)
        this.#lastError = toKafkaError(error)
        if (isSecurityFailure(this.#lastError)) this.#refuse(queues, this.#lastError)
        this.#spendBudget(queues, this.#now())
        if (!this.#isClosed) this.#refreshMetadata(new Set(queues.map(({ topic }) => topic)), this.#now())
      }
    )
  }

  /** Fails the batches for a broker that has rejected authentication, because a retry would not help. */
  #refuse(queues: readonly PartitionQueue[], error: KafkaError): void {
    for (const { batches } of queues) {
      for (const batch of [...batches]) this.#fail(batch, error, batch.attempts === 0)
    }
  }

  /** Requests new metadata: one request at a time, with increasing delays while the problem remains. */
  #refreshMetadata(topics: ReadonlySet<string>, now: number): void {
    for (const topic of topics) this.#cluster.invalidate(topic)
    if (this.#isRefreshing) return
    if (now < this.#refreshAtMs) {
      this.#armAt(this.#refreshAtMs)
      return
    }

    this.#isRefreshing = true
    // Sending records recreates a deleted topic.
    this.#loader
      .load([...topics])
      .then(
        () => {
          const isHelped = [...topics].every(
            (topic) => this.#cluster.current.topics.get(topic)?.errorCode === ErrorCode.NONE
          )
          this.#refreshFailures = isHelped ? 0 : this.#refreshFailures + 1
        },
        (error) => {
          this.#lastError = toKafkaError(error)
          this.#refreshFailures++
        }
      )
      .finally(() => {
        this.#isRefreshing = false
        this.#refreshAtMs = this.#now() + this.#sharedBackoffMs(this.#refreshFailures)
        this.wake()
      })
  }

  #node(nodeId: number): NodeState {
    let node = this.#nodes.get(nodeId)
    if (node === undefined) {
      node = { inFlight: 0, isConnecting: false, connectFailures: 0, connectAtMs: 0, blockedSinceMs: undefined }
      this.#nodes.set(nodeId, node)
    }
    return node
  }

  /** Schedules a run for that time, unless an earlier one is scheduled. */
  #armAt(atMs: number): void {
    if (atMs >= this.#timerAtMs || this.#isClosed) return
    this.#timer?.cancel()
    this.#timerAtMs = atMs
    this.#timer = this.#world.timers.schedule(Math.max(0, atMs - this.#now()), () => {
      this.#disarm()
      this.#run()
    })
  }

  #disarm(): void {
    this.#timer?.cancel()
    this.#timerAtMs = Infinity
  }

  #now(): number {
    return this.#world.clock.monotonicMs()
  }
}

interface TopicData {
  readonly name: string
  readonly topicId: string | undefined
  readonly partitionData: PartitionData[]
}

interface PartitionData {
  readonly index: number
  readonly records: readonly Buffer[]
  readonly unknownTaggedFields: UnknownTaggedField[] | undefined
}
