// The kafkajs producer. In the native client, acks and compression are set per producer, so a native producer is
// created for each combination in use.

import { ownEntries } from '@odradek/base'
import type {
  RecordMetadata as NativeMetadata,
  Producer as NativeProducer,
  ProducerOptions,
  TopicPartitionOffset
} from '@odradek/client'
import { forCopies, IDEMPOTENCE_IS_OPTIONAL, PLAN_CALL, type RawRecord } from '@odradek/client/internal'
import { type CompressionType, ErrorCode } from '@odradek/protocol'
import {
  type ClientBase,
  REQUEST_TIMEOUT_MS,
  retryBudgetMs,
  TIMER_MAX_MS,
  warnUnused,
  withoutNull,
  withRetryBudget
} from './config.ts'
import { type Connected, Connection, endsWithin } from './connection.ts'
import { CompressionTypes, nameOf } from './enums.ts'
import {
  KafkaJSError,
  KafkaJSNonRetriableError,
  KafkaJSNumberOfRetriesExceeded,
  KafkaJSProtocolError,
  toKafkaJSError,
  translated
} from './errors.ts'
import { Events, producerEvents } from './events.ts'
import { parseOffset, parsePartition, parseTimestamp } from './numbers.ts'
import { partitionMetadata } from './partition-metadata.ts'
import { Partitioners } from './partitioners.ts'
import { REQUEST_BYTES_MAX, SendCall, SizeLimits, type TopicRecords } from './send-call.ts'
import type {
  IHeaders,
  Logger,
  Message,
  PartitionMetadata,
  Producer,
  ProducerBatch,
  ProducerConfig,
  RecordMetadata,
  TopicMessages,
  Transaction
} from './types.ts'

const METADATA_MAX_AGE_MS = 300_000
const TRANSACTION_TIMEOUT_MS = 60_000
const DELIVERY_TIMEOUT_MS = 120_000
/** The part of the 9 s shutdown timeout in which sends may wait for topic metadata. */
export const WORK_MS = 7_000
/** Large enough to keep the messages of one call in one batch. */
const BATCH_BYTES = 1024 * 1024

interface Sent {
  readonly metadata: NativeMetadata
  /** The timestamp as given. */
  readonly timestamp: number
}

interface Submitted {
  readonly settled: Promise<PromiseSettledResult<Sent>[]>
}

interface KnownTopic {
  readonly partitions: PartitionMetadata[]
  readonly untilMs: number
}

/**
 * Tracks a transaction's sends that are still waiting for metadata, which the native producer does not know about yet.
 */
class TransactionSends {
  isEnded = false
  /** The error of an invalid message, which prevents the commit. */
  failure: unknown
  readonly #waiting = new Set<Promise<unknown>>()

  add(waiting: Promise<unknown>): void {
    const remove = (): void => void this.#waiting.delete(waiting)
    this.#waiting.add(waiting)
    waiting.then(remove, remove)
  }

  /**
   * Waits for the pending sends, and then closes the transaction to further sends. Rejects if a send fails, or if the
   * transaction is aborted in the meantime.
   */
  async endAfterSends(): Promise<void> {
    while (this.#waiting.size > 0) {
      await Promise.all(this.#waiting)
      if (this.isEnded) throw new KafkaJSNonRetriableError('Cannot continue to use transaction once ended')
    }
    this.isEnded = true
    if (this.failure !== undefined) throw this.failure
  }
}

export function createProducer(base: ClientBase, config: ProducerConfig): Producer {
  return new ShimProducer(base, config).toPublicApi()
}

class ShimProducer {
  readonly #base: ClientBase
  readonly #config: ProducerConfig
  readonly #events: Events<typeof producerEvents>
  readonly #partition: ReturnType<NonNullable<ProducerConfig['createPartitioner']>>
  readonly #producers = new Map<string, NativeProducer>()
  readonly #topics = new Map<string, KnownTopic>()
  readonly #loadingMetadata = new Map<string, Promise<void>>()
  readonly #limits: SizeLimits
  /** The last call for each topic that waits for a check, or for a call that does. */
  readonly #lastDelayed = new Map<string, Promise<unknown>>()
  readonly #idempotent: boolean
  readonly #logger: Logger
  readonly #warned = new Set<string>()
  readonly #connection: Connection
  /** Sends that are waiting for topic metadata, whose messages no native producer has yet. */
  readonly #waiting = new Set<Promise<unknown>>()
  #disconnecting: Promise<void> | undefined
  #initialized: Promise<void> | undefined
  #transaction: TransactionSends | undefined

  constructor(base: ClientBase, config: ProducerConfig) {
    this.#base = base
    this.#config = config
    this.#limits = new SizeLimits(config.metadataMaxAge ?? METADATA_MAX_AGE_MS)
    this.#idempotent = Boolean(config.idempotent)
    if (this.#idempotent && base.retries.retries < 1)
      throw new KafkaJSNonRetriableError(
        'An idempotent producer must be allowed to retry: retry.retries must be at least 1'
      )
    this.#partition = (config.createPartitioner ?? Partitioners.DefaultPartitioner)()
    const logger = base.logger.namespace('Producer')
    this.#logger = logger
    this.#events = new Events(producerEvents, (event, error) =>
      logger.error(`A listener of ${event} failed`, { error: String(error) })
    )
    this.#connection = new Connection(base, this.#events)
  }

  toPublicApi(): Producer {
    return {
      connect: () => translated(() => this.#connect()),
      disconnect: () => translated(() => this.#disconnect()),
      isIdempotent: () => this.#idempotent,
      events: producerEvents,
      on: this.#events.on,
      send: ({ topic, messages, ...options }) => this.#sendBatch({ ...options, topicMessages: [{ topic, messages }] }),
      sendBatch: (batch) => this.#sendBatch(batch),
      transaction: () => translated(() => this.#begin()),
      logger: () => this.#logger
    }
  }

  async #connect(): Promise<void> {
    if (this.#disconnecting !== undefined) await this.#disconnecting
    await this.#connection.open()
    this.#events.emit(producerEvents.CONNECT, null)
  }

  async #disconnect(): Promise<void> {
    this.#disconnecting ??= this.#close().finally(() => {
      this.#disconnecting = undefined
    })
    await this.#disconnecting
    this.#events.emit(producerEvents.DISCONNECT, null)
  }

  /** Messages of earlier sends are still delivered, even if the application has not awaited them. */
  async #close(): Promise<void> {
    const hasTime = this.#waiting.size === 0 || (await endsWithin(Promise.allSettled(this.#waiting), WORK_MS))
    this.#initialized = undefined
    // The broker aborts the transaction; a new connection begins another one.
    this.#transaction = undefined
    this.#producers.clear()
    this.#topics.clear()
    this.#limits.clear()
    await this.#connection.close(hasTime ? undefined : { timeoutMs: 0 })
  }

  #requireConnected(): Connected {
    if (this.#disconnecting !== undefined)
      throw new KafkaJSNonRetriableError(
        "The producer is disconnecting; therefore, it can't safely accept messages anymore"
      )
    const connected = this.#connection.current
    if (connected === undefined) throw new KafkaJSError('The producer is disconnected')
    return connected
  }

  #native(acks: number, compression: CompressionTypes): NativeProducer {
    const key = `${acks} ${compression}`
    const found = this.#producers.get(key)
    if (found !== undefined) return found
    const { kafka } = this.#requireConnected()
    const { idempotent, transactionalId } = this.#config
    const isImplied = idempotent === undefined && acks === -1 && this.#base.retries.retries >= 1
    const isRequired = this.#idempotent || (isImplied && Boolean(transactionalId))
    const made = kafka.producer({
      ...this.#settings(isRequired),
      enableIdempotence: isRequired || isImplied,
      // An application that disables retries must not get duplicates.
      retries: this.#limitsRetries && !isRequired ? Math.floor(this.#base.retries.retries) : undefined,
      acks: acks as -1 | 0 | 1,
      compressionType: compressionName(compression)
    })
    // kafkajs would not ask for a producer id, so a broker that refuses one must not fail the send.
    Object.assign(made, { [IDEMPOTENCE_IS_OPTIONAL]: !isRequired })
    this.#producers.set(key, withRetryBudget(forCopies(made), this.#base))
    return made
  }

  /** The producer for transactions. Messages outside of a transaction use another one. */
  #transactional(): NativeProducer {
    const found = this.#producers.get('transactional')
    if (found !== undefined) return found
    const { transactionalId, transactionTimeout = TRANSACTION_TIMEOUT_MS } = this.#config
    const { kafka } = this.#requireConnected()
    const made = kafka.producer({ ...this.#settings(true), transactionalId, transactionTimeoutMs: transactionTimeout })
    this.#producers.set('transactional', withRetryBudget(forCopies(made), this.#base))
    return made
  }

  get #limitsRetries(): boolean {
    return !this.#idempotent && (this.#config.retry?.retries ?? this.#base.config.retry?.retries) !== undefined
  }

  #warnOnce(option: string, reason: string): void {
    if (!this.#warned.has(option)) warnUnused(this.#logger, option, reason)
    this.#warned.add(option)
  }

  #settings(isIdempotent: boolean): ProducerOptions {
    const { metadataMaxAge = METADATA_MAX_AGE_MS, maxInFlightRequests } = this.#config
    // The timeouts must not cut a long retry budget short.
    const { exactFailures, requestTimeout, enforceRequestTimeout } = this.#base.config
    const requestMs = enforceRequestTimeout === false ? TIMER_MAX_MS : Number(requestTimeout || REQUEST_TIMEOUT_MS)
    const limitMs = Math.min(TIMER_MAX_MS, Math.max(DELIVERY_TIMEOUT_MS, retryBudgetMs(this.#base.retries) + requestMs))
    return {
      ...(exactFailures && { deliveryTimeoutMs: limitMs, maxBlockMs: limitMs }),
      enableIdempotence: isIdempotent,
      lingerMs: 0,
      batchSize: BATCH_BYTES,
      maxRequestSize: REQUEST_BYTES_MAX,
      bufferMemory: 2 * REQUEST_BYTES_MAX,
      metadataMaxAgeMs: metadataMaxAge,
      // Without idempotence, a retry of one of several requests in flight would change the order.
      maxInFlightRequestsPerConnection: isIdempotent ? Math.min(5, maxInFlightRequests || 5) : 1
    }
  }

  #sendBatch(batch: ProducerBatch, transaction?: TransactionSends): Promise<RecordMetadata[]> {
    return translated(async () => {
      const { compression, timeout, topicMessages = [] } = withoutNull(batch)
      const acks = Number(batch.acks ?? -1)
      checkBatch(topicMessages, acks, this.#idempotent || transaction !== undefined)
      const codec = compressionName(compression || CompressionTypes.None)
      if (timeout !== undefined && timeout !== (this.#base.config.requestTimeout ?? REQUEST_TIMEOUT_MS))
        this.#warnOnce('timeout', 'brokers wait for their replicas until requestTimeout')
      this.#requireConnected()
      const native =
        transaction === undefined ? this.#native(acks, compression ?? CompressionTypes.None) : this.#transactional()
      const submitted = this.#submit(native, topicMessages, codec, transaction)
      this.#waiting.add(submitted)
      transaction?.add(submitted)
      const { settled } = await submitted.finally(() => this.#waiting.delete(submitted))
      const outcomes = await settled
      const failed = outcomes.find((outcome) => outcome.status === 'rejected')
      if (failed !== undefined) throw this.#sendError(failed.reason)
      // With acks=0 the broker sends no response.
      if (acks === 0) return []
      return toRecordMetadata(outcomes.map((outcome) => (outcome as PromiseFulfilledResult<Sent>).value))
    })
  }

  /** A send fails with a retriable error only after its retries are exhausted. */
  #sendError(reason: unknown): Error {
    const error = toKafkaJSError(reason)
    // The topic's limit may have been lowered.
    if (error instanceof KafkaJSProtocolError && error.code === ErrorCode.MESSAGE_TOO_LARGE) this.#limits.clear()
    if (!(error instanceof KafkaJSError && error.retriable)) return error
    const { retries, initialRetryTime } = this.#base.retries
    return new KafkaJSNumberOfRetriesExceeded(error, { retryCount: retries, retryTime: initialRetryTime })
  }

  /** Resolves when the native producer has all messages. If it rejects, the native producer has none of them. */
  async #submit(
    native: NativeProducer,
    topicMessages: readonly TopicMessages[],
    compression: CompressionType,
    transaction: TransactionSends | undefined
  ): Promise<Submitted> {
    const { admin } = this.#requireConnected()
    const unknown = topicMessages.filter(({ topic }) => !this.#isKnown(topic))
    if (unknown.length > 0) await Promise.all(unknown.map(({ topic }) => this.#loadMetadata(native, topic)))

    const nowMs = Date.now()
    const lists = topicMessages.map(({ topic, messages }) => ({
      topic,
      records: messages.map((message) => this.#toRecord(topic, message, nowMs))
    }))
    const onInvalid = (error: unknown): never => {
      if (transaction !== undefined) transaction.failure ??= error
      throw error
    }
    let call: SendCall
    try {
      call = new SendCall(lists, compression)
    } catch (error) {
      return onInvalid(error)
    }

    const checks = [
      ...lists.flatMap((list) => this.#checkPartitions(native, list) ?? []),
      ...this.#limits.check(call, admin).map((check) => check.catch(onInvalid))
    ]
    return this.#inOrder(call, checks, () => this.#send(native, call, transaction))
  }

  /** Calls `send` when the checks have passed, and after the earlier calls for the same topics. */
  #inOrder({ lists }: SendCall, checks: Promise<void>[], send: () => Submitted): Submitted | Promise<Submitted> {
    const earlier = lists.flatMap(({ topic }) => this.#lastDelayed.get(topic) ?? [])
    if (checks.length === 0 && earlier.length === 0) return send()

    const submitted = Promise.all([...checks, ...earlier]).then(send)
    const turn: Promise<void> = Promise.allSettled([submitted, ...earlier]).then(() => {
      for (const { topic } of lists) {
        if (this.#lastDelayed.get(topic) === turn) this.#lastDelayed.delete(topic)
      }
    })
    for (const { topic } of lists) this.#lastDelayed.set(topic, turn)
    return submitted
  }

  #send(native: NativeProducer, call: SendCall, transaction: TransactionSends | undefined): Submitted {
    // The native producer would put the messages into its next transaction.
    if (transaction?.isEnded) throw new KafkaJSNonRetriableError('The transaction ended before this message was sent')
    if (this.#base.config.exactFailures) this.#limits.markIndivisible(call)
    native[PLAN_CALL](call.compression, call.parts)
    const sends = call.lists.flatMap(({ topic, records }) =>
      records.map((record) =>
        native.send(topic, record).then((metadata) => ({ metadata, timestamp: record.timestamp }))
      )
    )
    return { settled: Promise.allSettled(sends) }
  }

  #toRecord(topic: string, message: Message, nowMs: number): RawRecord {
    const partitionMetadata = this.#topics.get(topic)?.partitions ?? []
    const partition = parsePartition(this.#partition({ topic, partitionMetadata, message }))
    const { key, value, headers } = message
    const timestamp = parseTimestamp(message.timestamp ?? nowMs)
    return { partition, key, value, timestamp, ...(headers && { headers: nativeHeaders(headers) }) }
  }

  /** Waits only for an unknown partition, which may be new. */
  #checkPartitions(native: NativeProducer, { topic, records }: TopicRecords): Promise<void> | undefined {
    const count = (): number => this.#topics.get(topic)?.partitions.length ?? 0
    const highest = records.reduce((max, { partition }) => Math.max(max, partition), -1)
    if (highest < count()) return undefined
    return this.#loadMetadata(native, topic).then(() => {
      if (highest < count()) return
      throw new KafkaJSNonRetriableError(
        `The topic ${topic} has ${count()} partition(s): there is no partition ${highest}`
      )
    })
  }

  #isKnown(topic: string): boolean {
    return (this.#topics.get(topic)?.untilMs ?? 0) > Date.now()
  }

  /** Loads a topic's metadata. Concurrent sends share one request, and continue in call order. */
  #loadMetadata(native: NativeProducer, topic: string): Promise<void> {
    const found = this.#loadingMetadata.get(topic)
    if (found !== undefined) return found
    const learning = this.#lookUp(native, topic).finally(() => this.#loadingMetadata.delete(topic))
    this.#loadingMetadata.set(topic, learning)
    return learning
  }

  async #lookUp(native: NativeProducer, topic: string): Promise<void> {
    const { admin } = this.#connection.current ?? this.#requireConnected()
    // The request creates the topic if the broker allows that.
    const known = (this.#config.allowAutoTopicCreation ?? true) ? await native.partitionsFor(topic) : undefined
    // After the first lookup, use the admin client, because the native producer's cache would miss added partitions.
    const isFirst = known !== undefined && !this.#topics.has(topic)
    const partitions = partitionMetadata(
      isFirst
        ? known.map((each) => ({ ...each, isr: each.inSyncReplicas }))
        : ((await admin.describeTopics([topic])).get(topic)?.partitions ?? [])
    )
    this.#topics.set(topic, { partitions, untilMs: Date.now() + (this.#config.metadataMaxAge ?? METADATA_MAX_AGE_MS) })
  }

  async #begin(): Promise<Transaction> {
    if (!this.#config.transactionalId)
      throw new KafkaJSNonRetriableError('Must provide transactional id for transactional producer')
    if (this.#transaction !== undefined)
      throw new KafkaJSNonRetriableError(
        'There is already an ongoing transaction for this producer: end it before beginning another'
      )
    const sends = new TransactionSends()
    this.#transaction = sends
    try {
      const native = this.#transactional()
      this.#initialized ??= native.initTransactions()
      await this.#initialized
      native.beginTransaction()
      return this.#createTransaction(native, sends)
    } catch (error) {
      this.#initialized = undefined
      this.#transaction = undefined
      throw error
    }
  }

  #createTransaction(native: NativeProducer, sends: TransactionSends): Transaction {
    const sentOffsets: [groupId: string, offsets: TopicPartitionOffset[]][] = []
    const isActive = (): boolean => this.#transaction === sends
    const guarded = <T>(work: () => Promise<T>): Promise<T> =>
      isActive()
        ? translated(work)
        : Promise.reject(new KafkaJSNonRetriableError('Cannot continue to use transaction once ended'))
    const ending = (work: () => Promise<void>) => () =>
      guarded(async () => {
        await work()
        this.#transaction = undefined
      })
    return {
      send: ({ topic, messages, ...options }) =>
        guarded(() => this.#sendBatch({ ...options, topicMessages: [{ topic, messages }] }, sends)),
      sendBatch: (batch) => guarded(() => this.#sendBatch(batch, sends)),
      sendOffsets: ({ consumerGroupId, topics }) =>
        guarded(() => {
          const offsets = topics.flatMap(({ topic, partitions }) =>
            partitions.map(({ partition, offset }) => ({
              topic,
              partition: parsePartition(partition),
              offset: parseOffset(offset)
            }))
          )
          return native
            .sendOffsetsToTransaction(offsets, consumerGroupId)
            .then(() => void sentOffsets.push([consumerGroupId, offsets]))
        }),
      commit: ending(async () => {
        await sends.endAfterSends()
        await native.commitTransaction()
        for (const sent of sentOffsets) {
          for (const runner of this.#base.runners) runner.onCommitted(...sent)
        }
      }),
      abort: ending(async () => {
        sends.isEnded = true
        try {
          await native.abortTransaction()
        } catch (error) {
          // Repeating a denied abort cannot succeed. Initializing again ends the transaction instead.
          if (isActive() && isDenial(toKafkaJSError(error))) {
            this.#transaction = undefined
            this.#initialized = undefined
          }
          throw error
        }
      }),
      isActive
    }
  }
}

function isDenial(error: Error): boolean {
  const code = error instanceof KafkaJSProtocolError ? error.code : undefined
  return code === ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED || code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
}

function checkBatch(topicMessages: readonly TopicMessages[], acks: number, idempotent: boolean): void {
  if (topicMessages.some(({ topic }) => !topic)) throw new KafkaJSNonRetriableError('Invalid topic')
  if (![-1, 0, 1].includes(acks)) throw new KafkaJSNonRetriableError(`acks must be -1, 0 or 1`)
  if (idempotent && acks !== -1)
    throw new KafkaJSNonRetriableError(
      "Not requiring ack for all messages invalidates the idempotent producer's EoS guarantees"
    )
  for (const { topic, messages } of topicMessages) {
    if (!Array.isArray(messages))
      throw new KafkaJSNonRetriableError(`Invalid messages array [${messages}] for topic "${topic}"`)
    const invalid = messages.find(({ value }) => value === undefined)
    if (invalid !== undefined)
      throw new KafkaJSNonRetriableError(
        `Invalid message without value for topic "${topic}": ${JSON.stringify(invalid)}`
      )
  }
}

function compressionName(compression: CompressionTypes): CompressionType {
  if (!Object.values(CompressionTypes).includes(compression))
    throw new KafkaJSNonRetriableError(
      `compression must be one of CompressionTypes, not ${JSON.stringify(compression)}`
    )
  return nameOf(CompressionTypes, compression).toLowerCase() as CompressionType
}

function nativeHeaders(headers: IHeaders): RawRecord['headers'] {
  const defined = ownEntries(headers).filter((entry): entry is [string, Buffer | string] => entry[1] !== undefined)
  // An iterable may repeat a name.
  return Symbol.iterator in Object(headers) ? defined : Object.fromEntries(defined)
}

/** Returns one result per partition, as kafkajs does. */
function toRecordMetadata(sent: readonly Sent[]): RecordMetadata[] {
  const byPartition = Map.groupBy(sent, ({ metadata }) => `${metadata.topic}-${metadata.partition}`)
  return [...byPartition.values()].map((list) => {
    const [{ metadata, timestamp }] = list
    return {
      topicName: metadata.topic,
      partition: metadata.partition,
      errorCode: ErrorCode.NONE,
      baseOffset: String(list.reduce((first, each) => Math.min(first, each.metadata.offset), metadata.offset)),
      // The broker's timestamp if the topic uses LogAppendTime, and otherwise -1.
      logAppendTime: metadata.timestamp === timestamp ? '-1' : String(metadata.timestamp)
    }
  })
}
