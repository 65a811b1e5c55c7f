// A topic that holds state shared by the workers. It is read from the beginning at startup, and then tailed. Each
// record is delivered once, in partition order. If the state cannot be continued, because the topic was truncated or
// compacted ahead of it, the topic is read into a new state that then replaces it. In Apache Kafka: KafkaBasedLog.

import { type Admin, type Consumer, type Kafka, KafkaError, type Producer } from '@odradek/client'
import { GuardedReader, RebuildHistory, readTopicCleanup, STALE_EXPLANATIONS } from '@odradek/client/internal'
import { endsWithin, unlessAborted, type World } from '@odradek/world'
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
  /** Aborted when the worker begins to stop. From then on, a write that is not acknowledged soon fails. */
  readonly stopping?: AbortSignal
  onRecord(record: LogRecord): void
  /** Creates an empty state. The present one stays in use until the new one is complete. */
  beginRebuild(): Rebuild
}

export interface Rebuild {
  onRecord(record: LogRecord): void
  /** Replaces the present state. Later records go to `onRecord` of the log. */
  finish(): void
}

export type Entry = Pick<LogRecord, 'key' | 'value'>

/** The poll timeout for an idle topic; it is shorter while a caller waits for the end of the log. */
const POLL_MS = 1000
const BRIEF_POLL_MS = 20
const RETRY_MS = 1000
const METADATA_MS = 60_000
const METADATA_RETRY_MS = 100
const PARTITIONS_MS = 30_000
/** A reader that is connected confirms its position every second or so. */
const CURRENT_MS = 5000
const STOPPING_WRITE_MS = 5000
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
  #reader: GuardedReader
  readonly #history: RebuildHistory
  /** The state that is being read, and the offsets at which it is complete. */
  #rebuild: (Rebuild & Pick<Waiter, 'ends'>) | undefined
  #nextLookupMs = 0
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
    this.#history = new RebuildHistory(options.world)
    this.#reader = this.#createReader()
  }

  /** False if the worker was cut off or suspended, until it has read what was written meanwhile. */
  get isCurrent(): boolean {
    const isRebuilding = this.#rebuild !== undefined || this.#reader.stale.length > 0
    return !isRebuilding && this.#options.world.clock.now() - this.#reader.upToDateMs < CURRENT_MS
  }

  get partitionCount(): number {
    return this.#partitions.length
  }

  /** Resolves when all current records of the topic were delivered. */
  async start(): Promise<void> {
    this.#addPartitions((await this.#findPartitions()).length)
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
    await this.#followNewPartitions(signal)
    const ends = await this.#listEnds(this.#options.isReadCommitted && !awaitsTransactions, signal)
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
    const { world, kafka, clientId, topic, stopping } = this.#options
    this.#producer ??= kafka.producer({ 'client.id': clientId })
    const producer = this.#producer
    const written = Promise.all(entries.map(({ key, value }) => producer.send(topic, { key, value })))
    try {
      await unlessAborted(written, stopping)
    } catch {
      // Closing the producer also fails all later writes, so that a worker without brokers waits only once.
      if (!(await endsWithin(world, written, STOPPING_WRITE_MS))) await producer.close({ timeoutMs: 0 })
      await written
    }
  }

  async stop(): Promise<void> {
    this.#stopped.abort(new Error('the worker stops'))
    this.#polling.abort()
    await this.#following
    await Promise.all([this.#consumer.close(), this.#admin.close(), this.#producer?.close()])
  }

  #createReader(): GuardedReader {
    const { signal } = this.#stopped
    return new GuardedReader(this.#consumer, {
      history: this.#history,
      readTombstoneRetentionMs: async (topic) =>
        (await readTopicCleanup(this.#admin, topic, { signal })).tombstoneRetentionMs
    })
  }

  /** Reads the partitions below `count` that are not read yet from their beginning. */
  #addPartitions(count: number): void {
    const { topic } = this.#options
    const knownCount = this.#partitions.length
    if (count <= knownCount) return
    this.#partitions = Array.from({ length: count }, (_, partition) => partition)
    this.#consumer.assign(this.#partitions.map((partition) => ({ topic, partition })))
    for (const partition of this.#partitions.slice(knownCount)) this.#reader.seekToBeginning({ topic, partition })
  }

  /** Other workers write to added partitions as soon as they know them. */
  async #followNewPartitions(signal: AbortSignal | undefined): Promise<void> {
    const { topic, world } = this.#options
    this.#nextLookupMs = world.clock.monotonicMs() + PARTITIONS_MS
    const { values, errors } = await this.#admin.describeTopics([topic], { signal }).outcomes()
    // A broker may not know a new topic yet.
    const error = errors.get(topic)
    if (error !== undefined && error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
    this.#addPartitions(values.get(topic)?.partitions.length ?? 0)
  }

  async #listEnds(isStable: boolean, signal: AbortSignal | undefined): Promise<Map<number, number>> {
    const { topic } = this.#options
    const queries = this.#partitions.map((partition) => ({ topic, partition, spec: 'latest' as const }))
    const isolationLevel = isStable ? 'read_committed' : 'read_uncommitted'
    const found = await this.#admin.listOffsets(queries, { signal, isolationLevel })
    return new Map([...found.values()].map(({ partition, offset }) => [partition, offset]))
  }

  /** The stale reader is kept until nothing can fail, so that a failure repeats this call. */
  async #beginRebuild(): Promise<void> {
    const { world, topic, isReadCommitted } = this.#options
    const { signal } = this.#stopped
    const [{ reason }] = this.#reader.stale
    const waiters = [...this.#waiters]
    // A recreated topic may have fewer partitions.
    const [{ partitions }] = (await this.#admin.describeTopics([topic], { signal })).values()
    this.#partitions = partitions.map((_, partition) => partition)
    const ends = await this.#listEnds(isReadCommitted, signal)
    const highWatermarks = await this.#listEnds(false, signal)

    // A truncated log may never reach the offsets that callers wait for.
    for (const waiter of waiters) {
      for (const [partition, end] of waiter.ends)
        waiter.ends.set(partition, Math.min(end, highWatermarks.get(partition) ?? 0))
    }
    world.logger.log('INFO', LOGGER, `Rebuilding the state from ${topic}, because ${STALE_EXPLANATIONS[reason]}`)
    this.#rebuild = { ...this.#options.beginRebuild(), ends }
    this.#reader = this.#createReader()
    const count = this.#partitions.length
    this.#partitions = []
    this.#addPartitions(count)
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
    if (this.#reader.stale.length > 0) await this.#beginRebuild()
    // After a failure the next lookup finds the partitions, and the poll reports a lasting problem.
    if (this.#options.world.clock.monotonicMs() >= this.#nextLookupMs)
      this.#followNewPartitions(this.#stopped.signal).catch(() => {})

    const { onRecord } = this.#rebuild ?? this.#options
    this.#polling = new AbortController()
    const { signal } = this.#polling
    const timeoutMs = this.#waiters.size > 0 || this.#rebuild !== undefined ? BRIEF_POLL_MS : POLL_MS
    const records = await this.#reader.poll({ timeoutMs, signal }).catch((error: unknown) => {
      if (signal.aborted) return []
      throw error
    })
    for (const { rawKey, rawValue, partition, offset } of records) {
      if (rawKey !== null)
        onRecord({ key: rawKey.toString(), value: rawValue === null ? null : Buffer.from(rawValue), partition, offset })
    }

    if (this.#reader.stale.length > 0) return
    if (this.#rebuild !== undefined) {
      if (!this.#hasReached(this.#rebuild)) return
      this.#rebuild.finish()
      this.#rebuild = undefined
    }
    for (const waiter of this.#waiters) {
      if (this.#hasReached(waiter)) waiter.done()
    }
  }

  #hasReached({ ends }: Pick<Waiter, 'ends'>): boolean {
    const { topic } = this.#options
    for (const [partition, end] of ends) this.#reader.expect({ topic, partition }, end)
    return ends.entries().every(([partition, end]) => this.#reader.position({ topic, partition }).offset >= end)
  }
}
