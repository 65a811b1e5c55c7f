// The public producer. `send` appends a record to a batch and returns immediately. Its promise resolves to the record's
// partition and offset.
//
// A partition's records arrive in call order. When buffer.memory is full, a send waits for up to max.block.ms (see
// `isFull` and `ready` for applications that do not await each send). Every record is delivered or fails within
// max.block.ms + delivery.timeout.ms. The producer delegates to accumulator.ts (batching), sender.ts (requests),
// identity.ts (idempotence) and transaction-runner.ts.

import type { DurationInput } from '@odradek/base'
import type { ProducerSettings } from '@odradek/config'
import { type CompressionType, ErrorCode, InitProducerIdRequest, InitProducerIdResponse } from '@odradek/protocol'
import { rejectUnknownNames, type World } from '@odradek/world'
import type { OffsetToCommit } from '../admin/group-offsets.ts'
import { readList, requireList } from '../call-checks.ts'
import { FIND_LEADER_EPOCH } from '../consumer/resume/inspection.ts'
import { nameWritePermission } from '../denials.ts'
import { hasSubscribers, publish } from '../diagnostics.ts'
import { closedError, errorForCode, KafkaError, toKafkaError, writeError } from '../errors.ts'
import { MeasuredClient } from '../metrics/measured-client.ts'
import type { Cluster } from '../network/cluster.ts'
import type { TopicMetadata } from '../network/metadata.ts'
import { type PartitionInfo, partitionInfos } from '../network/partition-info.ts'
import { endsWithin, retrying, unlessAborted } from '../network/retry.ts'
import { SHUTDOWN_TIMEOUT_MS } from '../network/shutdown-deadline.ts'
import { type ClientOptions, invalidConfig, type ResolvedOptions, readDuration, withDurations } from '../options.ts'
import { requireOffsets } from '../partition-checks.ts'
import type { Serializer } from '../serdes/serde.ts'
import type { Topic } from '../topic.ts'
import { type CallOptions, type TopicName, toTopicName } from '../types.ts'
import { Accumulator } from './accumulator.ts'
import { type CallPart, PLAN_CALL } from './call-plan.ts'
import { DelayChecks } from './delay-checks.ts'
import { Delivery, report, sendWithin, waitFor } from './delivery.ts'
import { SequenceManager } from './identity.ts'
import { Interceptors } from './interceptors.ts'
import { type BatchOptions, DELAY_CONDITION, DELIVERIES, JOIN, type Joinable, type JoinedWork } from './joining.ts'
import { ListSender } from './list-sender.ts'
import type { PartitionQueue } from './partition-queue.ts'
import { partitionForKey } from './partitioner.ts'
import { PendingSends } from './pending-sends.ts'
import { type ListInfo, type PreparedRecord, RecordPreparer, refusePromise, topicName } from './prepared-record.ts'
import type { Bytes } from './producer-batch.ts'
import { ProducerMetrics } from './producer-metrics.ts'
import { findSendWaits } from './send-waits.ts'
import { Sender } from './sender.ts'
import { checkInterceptors, checkPartitioner, defaultBatching, producerConfig, stickyPartitioning } from './settings.ts'
import { COMPRESS_ONLY_IF_SMALLER, IDEMPOTENCE_IS_OPTIONAL, SENDS_COPIES, SHARING, type Sharing } from './sharing.ts'
import { TopicLoader } from './topic-loader.ts'
import { type TopicState, TopicTable } from './topic-table.ts'
import { TransactionControl } from './transaction-control.ts'
import { TransactionRunner, type TransactionScope, UNTIL_IDLE } from './transaction-runner.ts'
import { stateError, TransactionManager } from './transactions.ts'
import type {
  Fitting,
  GroupMetadata,
  Partitioner,
  PartitionerContext,
  ProducerInterceptor,
  ProducerRecord,
  RecordFor,
  RecordMetadata,
  SendArguments,
  SendCallback,
  SendOptions,
  SendTarget,
  TopicLike
} from './types.ts'

export type RecordWithTopic<K, V> = ProducerRecord<K, V> & { readonly topic: TopicLike<K, V> }

/**
 * All settings of the Java producer, with dotted or camelCase names. Serializers, the partitioner and interceptors can
 * be objects or functions.
 */
export interface ProducerOptions
  extends ClientOptions<
    Omit<
      ProducerSettings,
      'bootstrap.servers' | 'key.serializer' | 'value.serializer' | 'partitioner.class' | 'interceptor.classes'
    >
  > {
  /**
   * The key serializer for topics that are given by name instead of by `topic()`: an object, or the class name of one
   * of Kafka's serializers.
   */
  readonly keySerializer?: Serializer<never> | string
  readonly valueSerializer?: Serializer<never> | string
  readonly 'key.serializer'?: Serializer<never> | string
  readonly 'value.serializer'?: Serializer<never> | string
  /**
   * A partitioner function, or `'RoundRobinPartitioner'`. By default, a key maps to the same partition as in the Java
   * producer. Records without a key stick to one partition per batch, and go to slow brokers less often. Unlike in
   * Java, a partition that does not exist causes an immediate error.
   */
  readonly partitionerClass?: Partitioner | string
  readonly 'partitioner.class'?: Partitioner | string
  /** Producer interceptors: objects with `onSend` and `onAcknowledgement` methods. */
  readonly interceptorClasses?: readonly ProducerInterceptor[]
  readonly 'interceptor.classes'?: readonly ProducerInterceptor[]
}

export interface ProducerCloseOptions {
  readonly timeoutMs?: DurationInput
  readonly idleTimeoutMs?: DurationInput
}

export type Acks = NonNullable<ProducerOptions['acks']>

/** The `tx` object that `transaction()` passes to its callback. */
export type Transaction = Pick<Producer, 'send' | 'sendBatch'> & {
  /** Adds offsets to the transaction. They are committed for the group when the transaction commits. */
  sendOffsets(offsets: readonly OffsetToCommit[], group: GroupMetadata | string, options?: CallOptions): Promise<void>
}

type AnyTopic = TopicLike<unknown, unknown>
type AnyRecord = ProducerRecord<unknown, unknown>

/** Before Kafka 2.8, a producer id needs the IdempotentWrite permission. Some other brokers have no ids. */
const ID_REFUSALS: ReadonlySet<number> = new Set([
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  ErrorCode.UNSUPPORTED_VERSION
])

const SEND_OPTIONS = ['signal', 'timeoutMs', 'attempt']

export class Producer extends MeasuredClient implements AsyncDisposable {
  readonly clientId: string;
  /** @internal */
  [SENDS_COPIES] = false;
  /** @internal */
  [IDEMPOTENCE_IS_OPTIONAL] = false
  readonly #world: World
  readonly #cluster: Cluster
  readonly #settings: ProducerSettings
  readonly #accumulator: Accumulator
  readonly #sender: Sender
  readonly #waiting: PendingSends
  /** Sends the records of `sendBatch`. */
  readonly #lists: ListSender
  readonly #preparer: RecordPreparer
  readonly #topics: TopicTable
  readonly #loader: TopicLoader
  #identity: SequenceManager | undefined
  readonly #transactions: TransactionManager | undefined
  readonly #partitioner: Partitioner | undefined
  readonly #interceptors: Interceptors | undefined
  /** Checks the records that have a `deliverAt`. */
  readonly #delays: DelayChecks
  readonly #control: TransactionControl | undefined
  readonly #runner: TransactionRunner | undefined
  #isRequestingId = false
  #fatal: KafkaError | undefined
  #closing: Promise<void> | undefined
  #unlisten: (() => void) | undefined
  readonly #onRecordFailed = (error: unknown): void => this.#transactions?.batchFailed(toKafkaError(error))

  /** Created by `kafka.producer()`. Owns the cluster. */
  constructor(cluster: Cluster, options: ResolvedOptions<ProducerSettings>, clientId: string) {
    super(cluster)
    const { settings } = options
    const config = producerConfig(options)

    this.clientId = clientId
    this.#world = cluster.world
    this.#cluster = cluster
    this.#settings = settings
    this.#preparer = new RecordPreparer(settings, cluster.world)
    this.#delays = new DelayChecks(cluster, () => this[SENDS_COPIES])
    this.#partitioner = checkPartitioner(settings['partitioner.class'])
    const interceptors = checkInterceptors(settings['interceptor.classes'])
    if (interceptors.length > 0) this.#interceptors = new Interceptors(interceptors, cluster.world.logger)

    const {
      'batch.size': batchBytes,
      'linger.ms': lingerMs,
      'max.request.size': requestBytesMax,
      'buffer.memory': memoryBytes
    } = settings
    const requestTimeoutMs = settings['request.timeout.ms']
    const deliveryTimeoutMs = Math.max(settings['delivery.timeout.ms'], lingerMs + requestTimeoutMs)
    const { compression, compressionLevel, transactionalId } = config
    const isTransactional = transactionalId !== null
    this.#accumulator = new Accumulator({
      batchBytes,
      lingerMs,
      ...defaultBatching(options.given, config),
      memoryBytes,
      requestBytesMax,
      deliveryTimeoutMs,
      compression,
      compressionLevel,
      isTransactional
    })

    this.#loader = new TopicLoader(cluster, this.#accumulator.sharing)
    const metrics = new ProducerMetrics(cluster.metrics, cluster.networkMetrics)
    if (config.isIdempotent) this.#identity = new SequenceManager(isTransactional)
    if (isTransactional) {
      const timeoutMs = settings['transaction.timeout.ms']
      const identity = this.#identity as SequenceManager
      const wake = (): void => this.#sender.wake()
      const onFailure = (error: KafkaError, isFatal: boolean): void => this.#failTransactionRecords(error, isFatal)
      this.#transactions = new TransactionManager({ cluster, transactionalId, timeoutMs, identity, wake, onFailure })
      this.#control = this.#createControl(this.#transactions)
      this.#runner = new TransactionRunner(cluster, this.#control, () => this.beginTransaction())
    }

    const { acks, retries, inFlightMax } = config
    this.#sender = new Sender({
      world: cluster.world,
      cluster,
      accumulator: this.#accumulator,
      loader: this.#loader,
      identity: this.#identity,
      transactions: this.#transactions,
      options: { acks, retries, inFlightMax, requestBytesMax, requestTimeoutMs, deliveryTimeoutMs, clientId },
      hooks: { onRelease: () => this.#onMemoryFreed(), requestIdentity: () => this.#requestProducerId() },
      metrics
    })

    const limits = { maxBlockMs: settings['max.block.ms'], memoryBytes }
    this.#waiting = new PendingSends(cluster.world, limits, (record, signal) => this.#appendWaiting(record, signal))
    this.#lists = new ListSender(cluster.world, this.#waiting)

    this.#topics = new TopicTable({
      cluster,
      stickyBytes: batchBytes,
      ...stickyPartitioning(settings),
      blockedForMs: (nodeId) => this.#sender.blockedForMs(nodeId),
      idleMs: settings['metadata.max.idle.ms'],
      isSettled: (queue) => this.#identity?.isSettled(queue) ?? true,
      onForget: ({ name, queues }) => {
        for (const queue of queues) this.#identity?.forget(queue)
        metrics.forget(name)
        this.#forgetChecks(name)
      }
    })
    cluster.topicHolder = () => (name) => this.#topics.holds(name) || this.#waiting.isWaitingFor(name)
    this.#watch(metrics)
  }

  #createControl(manager: TransactionManager): TransactionControl {
    return new TransactionControl(this.#cluster, manager, {
      drainLists: () => this.#lists.drain(),
      flush: () => this.#flush(),
      failUnsent: (error) => {
        this.#waiting.rejectAll(error)
        this.#sender.failUnsent(error)
      }
    })
  }

  #watch(metrics: ProducerMetrics): void {
    // A connection that waits for metadata does not report these failures, which start the retry budget.
    this.#cluster.onSilence(() => {
      if (this.#cluster.retryBudgetMs < Infinity) this.#sender.wake()
    })
    const sends = { accumulator: this.#accumulator, waiting: this.#waiting, settings: this.#settings }
    this.#cluster.work.sendWaits = () => findSendWaits(this.#cluster, sends)
    metrics.watch({
      bufferTotalBytes: this.#settings['buffer.memory'],
      bufferAvailableBytes: () => this.#accumulator.availableBytes,
      requestsInFlight: () => this.#sender.requestsInFlight,
      recordsWaiting: () => this.#waiting.size,
      metadataAgeMs: () => this.#cluster.metadataAgeMs
    })
  }

  get [SHARING](): Sharing {
    return this.#accumulator.sharing
  }

  /** @internal Returns -1 if the producer's metadata has no leader. */
  [FIND_LEADER_EPOCH](topic: string, partition: number): number {
    return this.#cluster.findLeader(topic, partition)?.leaderEpoch ?? -1
  }

  // ---- sending

  /**
   * Sends one record. The promise resolves when the broker has acknowledged the record according to `acks`, or rejects
   * with a KafkaError. You do not have to await it: a failed batch causes an unhandled rejection only if none of its
   * results is handled. You can pass a callback instead, and the callbacks of a partition run in record order. The
   * bytes are copied before the call returns. If the buffer is full, the record waits for up to `max.block.ms` and
   * keeps its order. Unlike in Java, all errors reject the promise, and the result has no serialized sizes.
   */
  send<T extends SendTarget>(first: T & Fitting<T>, ...rest: SendArguments<T>): Promise<RecordMetadata> {
    // The call is send(topic, record, options) or send({ topic, ...record }, options).
    const isTopicFirst = isTopic(first)
    const topic = (isTopicFirst ? first : (first as RecordWithTopic<unknown, unknown> | undefined)?.topic) as AnyTopic
    const record = (isTopicFirst ? rest[0] : first) as AnyRecord
    const options = (isTopicFirst ? rest[1] : rest[0]) as SendOptions | SendCallback | undefined

    const refusal = this.#runner?.refuseWrite(options)
    if (refusal !== undefined) return refusal

    // The waiting records of an earlier sendBatch go first, to keep the order.
    if (this.#lists.isWaiting) this.#lists.drain(topicName(topic))
    if (typeof options !== 'function') {
      if (options?.timeoutMs === undefined) return this.#send(topic, record, options)
      return this.#sendWithin(options, (own) => this.#send(topic, record, own))
    }

    const sent = this.#send(topic, record, undefined)
    report(sent, options)
    return sent
  }

  /**
   * Sends the records of an array or another iterable in order. Resolves to their metadata, including offsets, or rejects
   * with the first failure. A failure does not stop the other records from being sent. The iterable is read in full first.
   */
  sendBatch<T extends Exclude<SendTarget, { readonly topic: unknown }>>(
    topic: T,
    records: Iterable<RecordFor<T>>,
    options: SendOptions = {}
  ): Promise<RecordMetadata[]> {
    let list: readonly AnyRecord[]
    try {
      list = readList('sendBatch', records as Iterable<AnyRecord>)
      requireList('sendBatch', list, [])
    } catch (error) {
      return this.#trackInTransaction(Promise.reject(error))
    }
    const send = (own: SendOptions) => this.#sendList(topic as AnyTopic, list, own)
    return options.timeoutMs === undefined ? send(options) : this.#sendWithin(options, send)
  }

  #sendList(target: AnyTopic, records: readonly AnyRecord[], options: BatchOptions): Promise<RecordMetadata[]> {
    const refusal = this.#runner?.refuseWrite()
    if (refusal !== undefined) return refusal

    const stalled = this.#waiting.findRefusal() ?? this.#waiting.findRefusal(topicName(target))
    if (stalled !== undefined) return this.#trackInTransaction(Promise.reject(stalled))

    const { signal, [DELIVERIES]: deliveries, [DELAY_CONDITION]: delay } = options
    // An interceptor may change the headers or the topic of each record.
    const isDelayed = this.#interceptors === undefined && this.#delays.isDelayedList(records)
    const list = { nowMs: this.#world.clock.now(), isDelayed, delay }

    const send = (index: number) => {
      this.#accumulator.isInList = true
      const sent = this.#send(target, records[index], options, list)
      this.#accumulator.isInList = false
      return sent
    }
    return this.#lists.send({ topic: topicName(target), length: records.length, send, deliveries }, signal)
  }

  /**
   * True if `buffer.memory` is exhausted, so that the next `send` has to wait. Use it with `ready()` for backpressure.
   */
  get isFull(): boolean {
    return this.#waiting.isFull
  }

  /** Resolves when the buffer has free space again. */
  ready(): Promise<void> {
    return this.#waiting.ready()
  }

  /**
   * Sends all records without lingering. Resolves when every record sent before this call is delivered or has failed,
   * which takes up to delivery.timeout.ms. After `timeoutMs` it rejects with REQUEST_TIMED_OUT, but sending continues.
   */
  async flush({ timeoutMs = Infinity, signal }: CallOptions = {}): Promise<void> {
    if (this.#cluster.isClosed) return
    await this.#cluster.within('Sending buffered records', { timeoutMs, signal }, (own) =>
      unlessAborted(this.#flush(), own)
    )
  }

  /**
   * Returns the partitions of a topic, and fetches its metadata if needed. Waits up to `max.block.ms` for a missing
   * topic.
   */
  async partitionsFor(topic: TopicName, options: CallOptions = {}): Promise<PartitionInfo[]> {
    this.#throwIfUnusable()
    this.#loader.declare(toTopicName(topic), (topic as Partial<Topic>).config)
    await this.#findTopic(toTopicName(topic), 0, options)
    const { current } = this.#cluster
    return partitionInfos(current, current.topics.get(toTopicName(topic)) as TopicMetadata)
  }

  /**
   * Flushes all records, then closes the connections. Waits up to `timeoutMs`. Without that option, it waits as long as
   * brokers acknowledge a batch every `idleTimeoutMs` (default 9,000). Safe to call more than once.
   */
  close(options: ProducerCloseOptions = {}): Promise<void> {
    const { timeoutMs = Infinity, idleTimeoutMs = SHUTDOWN_TIMEOUT_MS } = withDurations('close()', options)
    this.#lists.drain()
    this.#closing ??= this.#close(timeoutMs, timeoutMs === Infinity ? idleTimeoutMs : timeoutMs)
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  // ---- transactions

  /**
   * Fences earlier producers with this `transactionalId`, and aborts their open transaction. Unlike in Java, it may be
   * called again, which also recovers from an expired id or a denial.
   */
  async initTransactions(options: CallOptions = {}): Promise<void> {
    await transactional(this.#control).prepare(options)
  }

  /**
   * Begins a transaction, which includes every record that this producer sends until the commit or abort. Use
   * `transaction()` if there are concurrent callers.
   */
  beginTransaction(): void {
    try {
      this.#throwIfUnusable()
    } finally {
      this.#control?.recoverInBackground()
    }
    this.#runner?.throwIfForeign()
    transactional(this.#transactions).begin()
  }

  /**
   * Waits for pending `sendOffsets` calls, flushes, and commits. Records sent after this call are rejected. If a
   * record, a serializer or an offset commit has failed, the call rejects and you must abort the transaction. If the
   * error's `outcome` is `unknown`, commit again. You can still abort, unless the commit took effect.
   */
  async commitTransaction(options: CallOptions = {}): Promise<void> {
    this.#runner?.throwIfForeign()
    await transactional(this.#control).commit(options)
  }

  /**
   * Aborts the transaction, after waiting for pending `sendOffsets` calls. Unsent records are dropped, and
   * `read_committed` consumers skip the sent ones.
   */
  async abortTransaction(options: CallOptions = {}): Promise<void> {
    this.#runner?.throwIfAbandoned()
    await transactional(this.#control).abort(options)
  }

  /**
   * Adds offsets to the transaction. They are committed for the group when the transaction commits. If this call times
   * out or is rejected, you can abort the transaction. Brokers before Kafka 2.5 cannot fence an outdated member, so a
   * warning is logged.
   */
  async sendOffsetsToTransaction(
    offsets: readonly OffsetToCommit[],
    group: GroupMetadata | string,
    options: CallOptions = {}
  ): Promise<void> {
    requireOffsets(offsets)
    const refusal = this.#runner?.refuseWrite()
    if (refusal !== undefined) return refusal
    const transactions = transactional(this.#transactions)
    const metadata = typeof group === 'string' ? { groupId: group } : group
    await this.#cluster.within('Sending offsets to the transaction', options, (signal) =>
      transactions.sendOffsets(offsets, metadata, { signal, timeoutMs: Infinity })
    )
  }

  /**
   * Runs `body` in a transaction: commits when it returns, aborts when it throws. Initializes on the first use. `tx`
   * has `send`, `sendBatch` and `sendOffsets`, and rejects calls once the transaction has ended. An unfinished
   * commit or abort is repeated by the next call. If the transactional id has expired, one call rejects with
   * INVALID_PRODUCER_ID_MAPPING, and the next one registers the id again, unless another producer holds it. Concurrent
   * calls are queued, and wait up to `timeoutMs` (default `max.block.ms`). A `send` from outside `body` is rejected,
   * and aborts the transaction.
   */
  async transaction<T>(body: (transaction: Transaction) => Promise<T>, options: CallOptions = {}): Promise<T> {
    return transactional(this.#runner).run((scope) => body(this.#createTx(scope)), options)
  }

  /** @internal Waits for all earlier `transaction()` calls, unless the caller is inside one. */
  async [UNTIL_IDLE](timeoutMs: number): Promise<void> {
    await this.#runner?.untilIdle(timeoutMs)
  }

  /** @internal Makes work that sends its records later a part of the open transaction (joining.ts). */
  [JOIN](work: JoinedWork): Promise<void> {
    const start = (hasEnded?: () => boolean): Promise<void> => {
      const scope = this.#runner?.scope(() => (hasEnded?.() ? 'aborted' : 'running'))
      const sendBatch = scope === undefined ? this.sendBatch.bind(this) : this.#createTx(scope).sendBatch
      try {
        this.#transactions?.checkSend()
        return work({ sendBatch, topicId: (name) => this.#cluster.topicId(name) })
      } catch (error) {
        return Promise.reject(writeError(error, 'not-done'))
      }
    }
    return this.#runner?.refuseWrite() ?? this.#control?.join(start) ?? start()
  }

  /** @internal */
  [COMPRESS_ONLY_IF_SMALLER](): void {
    this.#accumulator.compressOnlyIfSmaller()
  }

  /** @internal Prepares the batches for valid records that the caller sends next (call-plan.ts). */
  [PLAN_CALL](compression: CompressionType, parts: readonly CallPart[]): void {
    this.#accumulator.useCompression(compression)
    // A transaction is atomic anyway. In the other cases, the records are not appended immediately.
    if (this.#transactions !== undefined || this.#closing !== undefined || this.#waiting.size > 0) return
    for (const part of parts) {
      const queue = this.#topics.get(part.topic)?.queues[part.partition]
      if (queue !== undefined) this.#accumulator.keepTogether(queue, part)
    }
  }

  // ---- internals

  #createTx(scope: TransactionScope): Transaction & Joinable {
    return {
      send: (first, ...rest) => scope(() => this.send(first, ...rest), rest.at(-1)),
      sendBatch: (...args) => scope(() => this.sendBatch(...args)),
      sendOffsets: (...args) => scope(() => this.sendOffsetsToTransaction(...args)),
      [JOIN]: (work) => scope(() => this[JOIN](work))
    }
  }

  #sendWithin<T>(options: SendOptions, send: (options: SendOptions) => Promise<T>): Promise<T> {
    return this.#trackInTransaction(sendWithin(this.#world, options, send))
  }

  /** Serializes a record and sends it. Every error becomes a rejection. */
  #send(
    topic: AnyTopic,
    record: AnyRecord,
    options: SendOptions | undefined,
    list?: ListInfo
  ): Promise<RecordMetadata> {
    try {
      // `sendBatch`, which passes `list`, has checked its options once for all records.
      if (options !== undefined && list === undefined) rejectUnknownNames('send()', options, SEND_OPTIONS)
      const signal = options?.signal
      const interceptors = this.#interceptors
      if (interceptors === undefined) return this.#sendPrepared(this.#prepare(topic, record, list), signal)

      return this.#trackInTransaction(
        interceptors.around(topic, record, (target, changed) =>
          this.#sendPrepared(this.#prepare(target, changed, list), signal)
        )
      )
    } catch (error) {
      if (this.#transactions?.reportsFailures) this.#onRecordFailed(error)
      return this.#trackInTransaction(Promise.reject(writeError(error, 'not-done')))
    }
  }

  /**
   * Makes the open transaction fail if the record fails. The commit then reports the error, so the application can
   * ignore the promise. Outside a transaction, only the promise reports it.
   */
  #trackInTransaction<T>(promise: Promise<T>): Promise<T> {
    if (this.#transactions?.reportsFailures) promise.catch(this.#onRecordFailed)
    return promise
  }

  #prepare(target: AnyTopic, record: AnyRecord, list: ListInfo | undefined): PreparedRecord {
    this.#throwIfUnusable()
    this.#transactions?.checkSend()
    return this.#preparer.prepare(target, record, list)
  }

  /** Appends the record to a batch, or queues it to wait for its topic's metadata or for memory. */
  #sendPrepared(record: PreparedRecord, signal: AbortSignal | undefined): Promise<RecordMetadata> {
    const { topic } = record
    const waiting = this.#waiting
    const state = this.#topics.get(topic)
    if (signal?.aborted) return this.#trackInTransaction(Promise.reject(signal.reason))

    // Earlier records that have waited for this topic go first.
    if (state !== undefined && waiting.isWaitingFor(topic)) this.#releaseWaiting(state)
    this.#delays.request(record)
    if (!hasPartitionOf(state, record) || this.#delays.holds(topic) || waiting.isBehindDraft(record)) {
      this.#refuseIfStalled(topic)
      this.#loader.declare(topic, record.topicConfig)
      return this.#trackInTransaction(waiting.forTopic(record, signal, () => this.#lookUp(topic)))
    }

    // While earlier records wait for memory, a smaller one must not overtake them.
    const delivery = waiting.isWaitingForMemory ? undefined : this.#append(record, state, signal)
    if (delivery !== undefined) return delivery

    // The record waits for memory, which the sender frees sooner when batches stop lingering.
    this.#refuseIfStalled()
    const delayed = this.#trackInTransaction(waiting.forMemory(record, signal))
    this.#accumulator.isWaitingForMemory = true
    this.#sender.wake()
    return delayed
  }

  /** Throws if too many records are waiting in vain. A list is accepted or refused as a whole, by `sendBatch`. */
  #refuseIfStalled(topic?: string): void {
    const refusal = this.#accumulator.isInList ? undefined : this.#waiting.findRefusal(topic)
    if (refusal !== undefined) throw refusal
  }

  /** Appends a waiting record whose topic has become known. */
  #appendWaiting(record: PreparedRecord, signal: AbortSignal | undefined): Delivery | undefined {
    const state = this.#topics.get(record.topic)
    if (!hasPartitionOf(state, record)) {
      const message = `${record.topic} has no partition ${record.partition ?? 0}`
      throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, { message })
    }
    return this.#append(record, state, signal)
  }

  /** Appends the record to a batch of its partition. Undefined if there is no memory for a new batch. */
  #append(record: PreparedRecord, state: TopicState, signal: AbortSignal | undefined): Delivery | undefined {
    const isSticky = record.partition === undefined && this.#partitioner === undefined && !this.#usesKey(record.key)
    const partition = isSticky
      ? state.sticky.current(state.available, state.partitionCount)
      : this.#choosePartition(record, state)
    const queue = state.queues[partition]

    // A record with an invalid deliverAt gets a separate batch, because the broker rejects the entire batch. A shared
    // producer instead removes all such records after the rejection. An outdated clock reading also fails its batch.
    const delay = this.#delays.inspect(record)
    const isAlone = delay === 'invalid' ? !this[SHARING].separate : delay?.clockLeadMs !== undefined
    const openBatch = isAlone ? undefined : this.#accumulator.findRoom(queue, record.sizeMax)
    const batch = openBatch ?? this.#accumulator.open(queue, this.#world.clock.monotonicMs(), record.sizeMax)
    if (batch === undefined) return undefined

    const index = batch.append(record.timestamp, record.key, record.value, record.headers, record.tailBytes)
    if (typeof delay === 'object' && batch.delay?.confirm === undefined) batch.delay = delay
    if (isAlone) batch.seal()
    if (isSticky) state.sticky.appended(record.sizeMax, this.#accumulator.isFull(batch))

    // A new batch starts to linger; the previous one, if any, is full.
    if (index === 0) {
      state.usedAtMs = batch.createdMs
      this.#loader.declare(state.name, record.topicConfig)
      this.#transactions?.add(queue as PartitionQueue)
      this.#sender.wake()
    }

    if (hasSubscribers('producer:send')) this.#publishSend(queue, record)
    return new Delivery(batch, index, record.timestamp, signal && waitFor(batch, signal, this.#onRecordFailed))
  }

  #publishSend({ topic, partition }: PartitionQueue, { headers }: PreparedRecord): void {
    publish('producer:send', () => ({ clientId: this.clientId, topic, partition, headers }))
  }

  #usesKey(key: Bytes): key is Exclude<Bytes, null> {
    return key !== null && !this.#settings['partitioner.ignore.keys']
  }

  #choosePartition(record: PreparedRecord, { name, partitionCount, available }: TopicState): number {
    if (record.partition !== undefined) return record.partition

    const { key, value, given } = record
    if (this.#partitioner === undefined) return partitionForKey(key as Exclude<Bytes, null>, partitionCount)

    const context: PartitionerContext = {
      topic: name,
      key: given.key ?? null,
      value: given.value,
      keyBytes: typeof key === 'string' ? Buffer.from(key) : key,
      valueBytes: typeof value === 'string' ? Buffer.from(value) : value,
      partitionCount,
      availablePartitions: available
    }

    const partition = this.#partitioner(context)
    if (Number.isInteger(partition) && partition >= 0 && partition < partitionCount) return partition
    refusePromise('The partitioner', partition)
    throw invalidConfig(`The partitioner returned ${partition}, but ${name} has partitions 0 to ${partitionCount - 1}`)
  }

  /** Appends the records that have waited for the topic's metadata. */
  #releaseWaiting({ name, partitionCount }: TopicState): void {
    if (this.#delays.holds(name) || !this.#waiting.release(name, partitionCount)) return
    this.#accumulator.isWaitingForMemory = this.#waiting.isWaitingForMemory
    this.#sender.wake()
  }

  /** Requests the topic's metadata, repeatedly while records wait for it. */
  #lookUp(topic: string): void {
    this.#findTopic(topic, this.#waiting.firstPartition(topic), { timeoutMs: this.#waiting.timeLeftMs(topic) }).then(
      (state) => {
        this.#releaseWaiting(state)
        // A record may have begun to hold the topic since the lookup ended.
        if (this.#waiting.topicKnown(topic, this.#delays.holds(topic) ? 0 : state.partitionCount)) this.#lookUp(topic)
      },
      (error) => {
        if (this.#waiting.topicFailed(topic, error, this.#cluster.retryBudgetMs)) this.#lookUp(topic)
        else this.#abandonLookUp(topic)
      }
    )
  }

  #abandonLookUp(topic: string): void {
    // Records that wait for their schema will look the topic up later.
    if (this.#waiting.isBehindDraft({ topic, whenFinal: undefined })) return
    if (this.#topics.get(topic) === undefined) this.#forgetChecks(topic)
    else this.#delays.release(topic)
  }

  #forgetChecks(topic: string): void {
    this.#delays.forget(topic)
    this.#loader.forget(topic)
  }

  /**
   * Waits for a topic's metadata. A missing topic is awaited until max.block.ms, because the broker or another
   * client may be creating it.
   */
  #findTopic(name: string, partition: number, { signal, timeoutMs }: CallOptions): Promise<TopicState> {
    // Keeps the metadata up to date from the first topic on.
    this.#unlisten ??= this.#cluster.onMetadata(() => {
      this.#topics.refresh()
      this.#sender.wake()
    })

    const world = this.#world
    const options = {
      world,
      what: partition === 0 ? `Finding topic ${name}` : `Finding partition ${partition} of topic ${name}`,
      timeoutMs: readDuration('timeoutMs', timeoutMs ?? this.#settings['max.block.ms']),
      signal,
      backoff: this.#cluster.backoff,
      budgetMs: this.#cluster.retryBudgetMs,
      onObstacle: (listener: () => void) => this.#cluster.onSilence(listener),
      obstacle: () => this.#cluster.obstacle
    }

    return retrying(options, async (own, failures) => {
      await this.#loader.load([name], { refresh: failures > 0, signal: own })
      if (this.#delays.holds(name) && this.#topics.get(name) !== undefined) await this.#delays.check(name, own)
      const state = this.#topics.get(name)
      if (state !== undefined) this.#releaseWaiting(state)
      if (state !== undefined && partition < state.partitionCount) return state

      const { errorCode = ErrorCode.NONE } = this.#cluster.current.topics.get(name) ?? {}
      const code = errorCode === ErrorCode.NONE ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : errorCode
      const absent =
        code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? 'the cluster does not have it' : new KafkaError(code).message
      const what =
        state === undefined
          ? `Topic ${name}: ${absent}`
          : `${name} has ${state.partitionCount} partition(s), and no partition ${partition}`
      throw nameWritePermission(new KafkaError(code, { message: what }), name)
    })
  }

  /** Appends the records that have waited for memory. */
  #onMemoryFreed(): void {
    if (!this.#waiting.isWaitingForMemory) return
    this.#waiting.pump()
    this.#accumulator.isWaitingForMemory = this.#waiting.isWaitingForMemory
  }

  /** Requests the producer id for idempotence. A transactional producer gets its own from `initTransactions`. */
  #requestProducerId(): void {
    const identity = this.#identity
    const needsId = identity !== undefined && this.#transactions === undefined
    if (!needsId || this.#isRequestingId || this.#fatal !== undefined) return

    this.#isRequestingId = true
    const body = { transactionalId: null, transactionTimeoutMs: 0x7fffffff }
    this.#cluster
      .call({ anyNode: true }, InitProducerIdRequest, InitProducerIdResponse, body, {
        maxVersion: 5,
        findError: (response) => errorForCode(response.errorCode)
      })
      .then(
        ({ producerId, producerEpoch }) => {
          // From here on, batches may have sequence numbers.
          this[IDEMPOTENCE_IS_OPTIONAL] = false
          identity.set({ producerId, producerEpoch })
        },
        (cause) => {
          const error = toKafkaError(cause)
          if (this[IDEMPOTENCE_IS_OPTIONAL] && ID_REFUSALS.has(error.errorCode)) return this.#dropIdempotence(error)
          // A timeout fails nothing here, because the batches have their own deadlines.
          if (error.errorCode !== ErrorCode.REQUEST_TIMED_OUT) this.#failAll(error)
        }
      )
      .finally(() => {
        this.#isRequestingId = false
        this.#sender.wake()
      })
  }

  #dropIdempotence({ code }: KafkaError): void {
    const message = `The broker refuses a producer id (${code}), so a retried send can be stored twice`
    this.#world.logger.log('INFO', 'odradek.client.Producer', message)
    this.#identity = undefined
    this.#sender.dropIdentity()
  }

  /**
   * After a transaction has failed, fails its unsent records as soon as the requests in flight complete, instead of at
   * their timeout.
   */
  #failTransactionRecords(error: KafkaError, isFatal: boolean): void {
    this.#world.timers.defer(() => {
      if (!isFatal && !this.#transactions?.isAbortable) return
      this.#waiting.rejectAll(error)
      if (isFatal) this.#sender.failAll(error)
      else this.#sender.failUnsent(error)
    })
  }

  /**
   * Fails all pending records. Later records are still attempted, because an ACL or the credentials may have been
   * fixed.
   */
  #failAll(error: KafkaError): void {
    this.#waiting.rejectAll(error)
    this.#sender.failAll(error)
  }

  async #flush(): Promise<void> {
    const accumulator = this.#accumulator
    this.#lists.drain()

    accumulator.flushes++
    try {
      this.#sender.wake()
      await this.#waiting.settled()
      this.#sender.wake()
      await Promise.all(accumulator.incomplete.toArray().map((batch) => batch.settled()))
    } finally {
      accumulator.flushes--
    }
  }

  async #close(timeoutMs: number, idleTimeoutMs: number): Promise<void> {
    const error = closedError()
    if (timeoutMs > 0 && this.#fatal === undefined) {
      const done = Promise.all([this.#control?.close(), this.#flush()]).catch(() => {})

      // Without a time limit the wait continues as long as brokers acknowledge batches.
      for (let before = -1; before !== this.#sender.acknowledged;) {
        before = this.#sender.acknowledged
        const isDone = await endsWithin(this.#world, done, idleTimeoutMs)
        if (isDone || timeoutMs !== Infinity) break
      }
    }

    this.#fatal ??= error
    this.#waiting.rejectAll(error)
    this.#sender.failAll(error)

    this.#sender.close()
    this.#unlisten?.()
    this.#cluster.close()
    this.#interceptors?.close()
  }

  #throwIfUnusable(): void {
    const fatalError = this.#transactions?.fatalError
    if (this.#fatal !== undefined) throw this.#fatal
    if (this.#closing !== undefined) throw closedError()
    if (fatalError !== undefined) throw fatalError
  }
}

/** Returns a part that only a transactional producer has. */
function transactional<T>(part: T | undefined): T {
  if (part === undefined) throw stateError('This producer has no transactional.id')
  return part
}

/** True if the topic's metadata is known, and includes the record's explicit partition, if it has one. */
function hasPartitionOf(state: TopicState | undefined, record: PreparedRecord): state is TopicState {
  return state !== undefined && (record.partition ?? 0) < state.partitionCount
}

/** True for a topic name or a typed topic, and false for a record with a `topic` field. */
function isTopic(first: unknown): boolean {
  if (typeof first === 'string') return true
  return typeof first === 'object' && first !== null && 'name' in first && !('topic' in first)
}
