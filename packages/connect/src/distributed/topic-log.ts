// A topic that holds state shared by the workers. It is read from the beginning at startup, and then tailed. Each
// record is delivered once, in partition order. In Apache Kafka: KafkaBasedLog.

import { type Admin, type Consumer, type Kafka, KafkaError, type Producer } from '@odradek/client'
import type { World } from '@odradek/world'
import { ConfigError } from '../settings.ts'
import { sleep } from '../worker/waiting.ts'

export interface LogRecord {
  readonly key: string
  readonly value: Buffer | null
  readonly partition: number
  readonly offset: number
}

export interface TopicLogOptions {
  readonly world: World
  readonly kafka: Kafka
  readonly topic: string
  readonly clientId: string
  /** Skips the records of open and aborted transactions. */
  readonly isReadCommitted: boolean
  onRecord(record: LogRecord): void
}

export type Entry = Pick<LogRecord, 'key' | 'value'>

/** The poll timeout for an idle topic; it is shorter while a caller waits for the end of the log. */
const POLL_MS = 1000
const BRIEF_POLL_MS = 20
const RETRY_MS = 1000
const METADATA_MS = 60_000
const METADATA_RETRY_MS = 100
const LOGGER = 'org.apache.kafka.connect.util.KafkaBasedLog'

interface Waiter {
  readonly ends: Map<number, number>
  readonly done: () => void
}

export class TopicLog {
  readonly #options: TopicLogOptions
  readonly #consumer: Consumer
  /** Requests end offsets: on the consumer's connection the request would wait behind a fetch. */
  readonly #admin: Admin
  readonly #stopped = new AbortController()
  /** Aborted to interrupt a poll. */
  #polling = new AbortController()
  /** The offsets after the last delivered records. */
  readonly #positions = new Map<number, number>()
  readonly #waiters = new Set<Waiter>()
  #partitions: readonly number[] = []
  #producer: Producer | undefined
  #following: Promise<void> = Promise.resolve()
  /** Defined during startup, which fails if the topic may not be read. */
  #starting: AbortController | undefined

  constructor(options: TopicLogOptions) {
    this.#options = options
    const { kafka, clientId, isReadCommitted } = options
    this.#admin = kafka.admin({ 'client.id': clientId })
    this.#consumer = kafka.consumer({
      'client.id': clientId,
      'enable.auto.commit': false,
      'allow.auto.create.topics': false,
      'auto.offset.reset': 'earliest',
      'isolation.level': isReadCommitted ? 'read_committed' : 'read_uncommitted'
    })
  }

  get partitionCount(): number {
    return this.#partitions.length
  }

  /** Resolves when all current records of the topic were delivered. */
  async start(): Promise<void> {
    const { topic } = this.#options
    this.#partitions = await this.#findPartitions()
    const topicPartitions = this.#partitions.map((partition) => ({ topic, partition }))
    this.#consumer.assign(topicPartitions)
    this.#consumer.seekToBeginning(topicPartitions)
    this.#starting = new AbortController()
    this.#following = this.#follow()
    await this.readToEnd(this.#starting.signal)
    this.#starting = undefined
  }

  /**
   * Retries, because a broker may learn of a new topic only after the controller has confirmed its creation. Without
   * partitions, this log would stay empty forever.
   */
  async #findPartitions(): Promise<number[]> {
    const { world, topic } = this.#options
    const endMs = world.clock.monotonicMs() + METADATA_MS
    for (;;) {
      const found = await this.#consumer.partitionsFor(topic)
      if (found.length > 0) return found.map(({ partition }) => partition)
      if (world.clock.monotonicMs() > endMs)
        throw new ConfigError(
          `The brokers do not know the topic ${topic} after ${METADATA_MS} ms; check that it exists`
        )
      await sleep(world, METADATA_RETRY_MS, this.#stopped.signal)
      this.#stopped.signal.throwIfAborted()
    }
  }

  /**
   * Resolves when all records written before the call have been delivered, and rejects if the signal aborts. Use
   * `awaitsTransactions` to include committed records beyond the last stable offset: those after an open transaction,
   * and on Apache Kafka those whose markers are not written yet.
   */
  async readToEnd(signal?: AbortSignal, { awaitsTransactions = false } = {}): Promise<void> {
    const { topic } = this.#options
    const topicPartitions = this.#partitions.map((partition) => ({ topic, partition, spec: 'latest' as const }))

    const isolationLevel = this.#options.isReadCommitted && !awaitsTransactions ? 'read_committed' : 'read_uncommitted'
    const found = await this.#admin.listOffsets(topicPartitions, { signal, isolationLevel })
    const ends = new Map([...found.values()].map(({ partition, offset }) => [partition, offset]))
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const waiter: Waiter = { ends, done: resolve }
    const onAbort = (): void => reject(signal?.reason ?? this.#stopped.signal.reason)
    for (const ending of [signal, this.#stopped.signal]) {
      if (ending?.aborted) onAbort()
      ending?.addEventListener('abort', onAbort, { once: true })
    }
    this.#waiters.add(waiter)
    this.#polling.abort()
    try {
      await promise
    } finally {
      this.#waiters.delete(waiter)
      for (const ending of [signal, this.#stopped.signal]) ending?.removeEventListener('abort', onAbort)
    }
  }

  /** Resolves when the brokers have acknowledged the records. */
  async write(entries: readonly Entry[]): Promise<void> {
    const { kafka, clientId, topic } = this.#options
    this.#producer ??= kafka.producer({ 'client.id': clientId })
    const producer = this.#producer
    await Promise.all(entries.map(({ key, value }) => producer.send(topic, { key, value })))
  }

  async stop(): Promise<void> {
    this.#stopped.abort(new Error('the worker stops'))
    this.#polling.abort()
    await this.#following
    await Promise.all([this.#consumer.close(), this.#admin.close(), this.#producer?.close()])
  }

  async #follow(): Promise<void> {
    const { world, topic } = this.#options
    while (!this.#stopped.signal.aborted) {
      try {
        await this.#readSome()
      } catch (error) {
        if (this.#stopped.signal.aborted) return
        const isDenied = error instanceof KafkaError && error.code === 'TOPIC_AUTHORIZATION_FAILED'
        if (isDenied && this.#starting !== undefined) return this.#starting.abort(error)

        world.logger.log('ERROR', LOGGER, `${topic} cannot be read; this is retried`, error)
        await sleep(world, RETRY_MS, this.#stopped.signal)
      }
    }
  }

  async #readSome(): Promise<void> {
    const { onRecord } = this.#options
    this.#polling = new AbortController()
    const { signal } = this.#polling
    const timeoutMs = this.#waiters.size > 0 ? BRIEF_POLL_MS : POLL_MS
    const records = await this.#consumer.poll({ timeoutMs, signal }).catch((error: unknown) => {
      if (signal.aborted) return []
      throw error
    })
    for (const { rawKey, rawValue, partition, offset } of records) {
      this.#positions.set(partition, offset + 1)
      if (rawKey !== null)
        onRecord({ key: rawKey.toString(), value: rawValue === null ? null : Buffer.from(rawValue), partition, offset })
    }
    for (const waiter of this.#waiters) {
      if (await this.#hasReached(waiter)) waiter.done()
    }
  }

  /** After the last record there may be transaction markers, which only the consumer's position includes. */
  async #hasReached({ ends }: Waiter): Promise<boolean> {
    const { topic } = this.#options
    for (const [partition, end] of ends) {
      if ((this.#positions.get(partition) ?? 0) < end && (await this.#consumer.position({ topic, partition })) < end)
        return false
      ends.delete(partition)
    }
    return true
  }
}
