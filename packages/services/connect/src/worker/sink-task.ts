// Runs a sink task: a member of the consumer group `connect-NAME` that passes converted and transformed records to the
// sink. Offsets are committed after the sink has flushed, so delivery is at least once.

import { assert, topicPartitionKey } from '@odradek/base'
import type { Consumer, ConsumerRecord, TopicPartition } from '@odradek/client'
import { RENEW_OFFSETS, START_OFFSETS } from '@odradek/client/internal'
import type { Sink, SinkConnector, SinkRecord } from '../connector.ts'
import { RetriableError } from '../connector.ts'
import { KeyedReading, withWholeTopics } from '../keyed/keyed-reading.ts'
import { lagMetrics, type Metric, toMetrics } from '../metrics/task-metrics.ts'
import { parseFirstPartitions, toCommittedFormats, toFormatsMetadata } from '../offsets/committed-formats.ts'
import type { Settings } from '../settings.ts'
import { ConfigError, list, wholePattern } from '../settings.ts'
import { workerNumber } from '../worker-settings.ts'
import { type Step, transformChain } from './chain.ts'
import { type ConverterSet, taskConverters } from './converters.ts'
import { DeadLetters } from './dead-letters.ts'
import { type Backoff, type FailedStage, Failures, type RawRecord } from './failures.ts'
import { OpenTransactionWatch } from './open-transactions.ts'
import { PluginCalls } from './plugin-calls.ts'
import { RepeatFilter } from './repeat-filter.ts'
import { rawRecordOf, SinkConversion } from './sink-conversion.ts'
import { createSinkNotes } from './sink-notes.ts'
import type { RunningTask, TaskHost, TaskId } from './task.ts'
import { clientSettings, Gate, taskName } from './task.ts'
import { createDeadLetterQueue } from './topic-creation.ts'
import { countSinkPartitions } from './topic-lookups.ts'

const POLL_MS = 500
const PUT: FailedStage = { name: 'TASK_PUT', type: 'org.apache.kafka.connect.sink.SinkTask' }
const LOGGER = 'org.apache.kafka.connect.runtime.WorkerSinkTask'

type PartitionOffset = TopicPartition & { offset: number; topicId?: string | undefined; metadata?: string }

/** Whether two positions belong to different topics with the same name. Old brokers report no topic ids. */
function isRecreated(earlier: Pick<PartitionOffset, 'topicId'>, later: Pick<PartitionOffset, 'topicId'>): boolean {
  return Boolean(earlier.topicId && later.topicId) && earlier.topicId !== later.topicId
}

function toRawRecord(record: ConsumerRecord): RawRecord {
  const { topic, topicId, partition, offset, timestamp, rawKey, rawValue, headers } = record
  return { topic, topicId, partition, offset, timestamp, key: rawKey, value: rawValue, headers }
}

export class SinkTask implements RunningTask {
  readonly #id: TaskId
  readonly #host: TaskHost
  readonly #connector: SinkConnector
  readonly #settings: Settings
  readonly #converters: ConverterSet
  #conversion: SinkConversion
  readonly #failures: Failures
  readonly #clientId: string
  readonly #consumer: Consumer
  /** Only for an upsert sink. */
  readonly #keyed: KeyedReading | undefined
  /** Only for a sink that may append. */
  readonly #repeats: RepeatFilter | undefined
  readonly #gate = new Gate()
  /** Undefined if the task does not wait for transactions. */
  readonly #transactions: OpenTransactionWatch | undefined
  readonly #calls: PluginCalls
  readonly #abort = new AbortController()
  readonly #flushMs: number
  /** The first uncommitted offset of each partition. After a failed flush, records are redelivered from there. */
  readonly #starts = new Map<string, PartitionOffset>()
  /** The next offset to commit for each partition that has delivered but uncommitted records. */
  readonly #delivered = new Map<string, PartitionOffset>()
  /**
   * The partitions that the task has lost since it polled the current records. Their next owner starts at the committed
   * offset.
   */
  readonly #released = new Set<string>()
  readonly #deadLetters: DeadLetters
  readonly #flushBackoff: Backoff
  #sink: Sink | undefined
  /** The records of the last write. */
  #written: readonly SinkRecord[] = []
  #nextFlushMs = 0
  #isRetrying = false
  #readCount = 0
  #sentCount = 0
  readonly ended: Promise<Error | undefined>

  constructor(host: TaskHost, id: TaskId, connector: SinkConnector, settings: Settings) {
    this.#host = host
    this.#id = id
    this.#connector = connector
    this.#settings = settings

    this.#converters = taskConverters(host, settings, connector)
    this.#conversion = this.#createConversion(this.#converters)
    this.#deadLetters = new DeadLetters(host, id, settings)
    this.#failures = new Failures(host.world, taskName(id), settings, this.#deadLetters)
    this.#flushBackoff = this.#failures.connectorBackoff()
    this.#flushMs = workerNumber(host.worker, 'offset.flush.interval.ms')

    const copy = connector.keyedCopy?.(settings)
    const given = clientSettings(host.worker, settings, 'consumer')
    this.#transactions =
      given['isolation.level']?.trim() === 'read_uncommitted' ? undefined : new OpenTransactionWatch()
    this.#clientId = String(given['client.id'] ?? `connector-consumer-${taskName(id)}`)
    this.#consumer = host.kafka.consumer({
      'client.id': this.#clientId,
      'group.id': `connect-${id.connector}`,
      'auto.offset.reset': 'earliest',
      'isolation.level': 'read_committed',
      'allow.auto.create.topics': true,
      ...(copy === undefined ? given : withWholeTopics(given, settings)),
      'enable.auto.commit': false,
      onOffsetReset: (position) => {
        this.#repeats?.onReset(position)
        this.#keyed?.losses.onReset(position)
        // An upsert sink reports the loss itself.
        return copy !== undefined
      }
    })
    this.#consumer[START_OFFSETS].framework = {
      // The committed offsets of an upsert sink state what its target has, so only a flush may write them.
      commitsAutomatically: copy === undefined,
      parseCount: parseFirstPartitions,
      formatMetadata: (count) => {
        // An appending sink gives its commits their metadata, so this is a start offset, which may skip records.
        const gapMs = this.#repeats && count !== undefined ? host.world.clock.now() : undefined
        return this.#formatMetadata(count, gapMs)
      }
    }
    this.#repeats =
      connector.appending &&
      new RepeatFilter({
        consumer: this.#consumer,
        settings,
        clock: host.world.clock,
        signal: this.#abort.signal,
        appending: (topic) => connector.appending?.(settings, topic)
      })
    this.#keyed =
      copy &&
      new KeyedReading({
        host,
        connector: id.connector,
        settings,
        copy,
        consumer: this.#consumer,
        asker: this.#createConsumer({ 'fetch.max.wait.ms': '10' }),
        signal: this.#abort.signal,
        replacesRows: (record) => this.#replacesRows(record),
        warn: (message) => this.#warn(message)
      })

    this.#calls = new PluginCalls(this.#consumer, host.world, id)
    this.ended = this.#run()
  }

  pause(isPaused: boolean): void {
    this.#gate.set(!isPaused)
  }

  async stop(): Promise<void> {
    this.#abort.abort()
    await this.ended
  }

  cancel(): void {
    this.#calls.abandon()
    this.#abort.abort()
    this.#delivered.clear()
    void this.#consumer.close({ timeoutMs: 0 })
    void this.#keyed?.close()
    void this.#deadLetters.close({ timeoutMs: 0 })
  }

  metrics(): Metric[] {
    return [
      ...toMetrics('kafka_connect_sink_task_sink_record_', {
        read_total: this.#readCount,
        send_total: this.#sentCount
      }),
      ...this.#failures.metrics(),
      ...this.#deadLetters.metrics(),
      ...(this.#abort.signal.aborted ? [] : lagMetrics(this.#consumer, this.#clientId))
    ]
  }

  async #run(): Promise<Error | undefined> {
    let failure: Error | undefined
    const recordFailure = (error: unknown): void => {
      const { aborted, reason } = this.#abort.signal
      if (!aborted || error !== reason) failure ??= error as Error
      this.#failures.onTaskFailed()
    }

    try {
      await createDeadLetterQueue(this.#host, this.#settings)
      this.#subscribe()
      this.#sink = await this.#calls.track('open()', this.#openSink())
      // A sink may have to inspect its destination to know this.
      if (this.#sink.takesMicroseconds)
        this.#conversion = this.#createConversion(
          taskConverters(this.#host, this.#settings, this.#connector, this.#sink)
        )
      this.#nextFlushMs = this.#host.world.clock.monotonicMs() + this.#flushMs
      while (!this.#abort.signal.aborted) await this.#iterate().catch((error) => this.#recover(error))
    } catch (error) {
      recordFailure(error)
    }

    this.#abort.abort()
    await this.#flush({ isFinal: true }).catch(recordFailure)

    // Nothing is committed from here on: leaving the group starts another flush, and a closed sink may report records
    // as flushed that it has dropped.
    this.#delivered.clear()
    const sink = { close: () => this.#calls.track('close()', this.#sink?.close?.()) }
    for (const part of [sink, this.#consumer, this.#keyed, this.#deadLetters]) {
      try {
        await part?.close()
      } catch (error) {
        // The worker ignores the result of a task that it has stopped.
        if (error !== this.#abort.signal.reason)
          this.#host.world.logger.log('ERROR', LOGGER, `${taskName(this.#id)}: closing has failed`, error)
        recordFailure(error)
      }
    }
    return failure
  }

  #createConversion(converters: ConverterSet): SinkConversion {
    return new SinkConversion(
      converters,
      transformChain(this.#host, this.#settings, this.#connector),
      (topic, key, value) => this.#keyed?.losses.see(topic, key, value)
    )
  }

  #openSink(): Sink | Promise<Sink> {
    const { signal } = this.#abort
    return this.#connector.open({
      settings: this.#settings,
      signal,
      reject: async (record, error) => this.#failures.report(PUT, error, this.#findRaw(record, error)),
      valueConverter: this.#converters.value.type,
      endOffset: async ({ topic, partition }) => {
        const ends = await this.#consumer.endOffsets([{ topic, partition }], { signal })
        return ends.get(`${topic}-${partition}`) ?? Number.POSITIVE_INFINITY
      },
      countPartitions: (topic) => countSinkPartitions(this.#host, topic, { settings: this.#settings, signal }),
      isInOrder: async (record) => (await this.#keyed?.isInOrder(rawRecordOf(record) ?? record)) === true,
      notes: createSinkNotes(this.#host.offsets, this.#id.connector, (message) => this.#warn(message)),
      progress: this.#keyed?.progress,
      copyWatch: this.#keyed?.notes,
      flushRejected: () => this.#deadLetters.flush(),
      rewind: () => this.#rewind(),
      createConsumer: (settings) => this.#createConsumer(settings),
      log: (message, level = 'INFO') => this.#host.world.logger.log(level, LOGGER, `${taskName(this.#id)}: ${message}`)
    })
  }

  #createConsumer(given: Settings): Consumer {
    return this.#host.kafka.consumer({
      'isolation.level': 'read_committed',
      ...clientSettings(this.#host.worker, this.#settings, 'consumer'),
      ...given,
      'auto.offset.reset': 'earliest',
      'allow.auto.create.topics': false,
      'enable.auto.commit': false
    })
  }

  #subscribe(): void {
    const { topics, 'topics.regex': pattern } = this.#settings
    const listener = {
      // While the task is paused or retrying, pause new partitions too, so that polls return no records.
      onAssigned: (partitions: readonly TopicPartition[]) => {
        if (this.#isRetrying || !this.#gate.isOpen) this.#consumer.pause(partitions)
      },
      onRevoked: (partitions: readonly TopicPartition[]) =>
        this.#flush({ isFinal: true }).finally(() => this.#revoke(partitions)),
      onLost: (partitions: readonly TopicPartition[]) => this.#revoke(partitions)
    }

    const names = list(topics)
    if (names.length > 0) this.#consumer.subscribe(names, listener)
    else if (pattern !== undefined) this.#consumer.subscribe(wholePattern(this.#settings, 'topics.regex'), listener)
    else throw new ConfigError('Must configure one of topics or topics.regex')
  }

  /** Handles the records of one poll. A paused task remains in its group. */
  async #iterate(): Promise<void> {
    const assigned = this.#consumer.assignment()
    if (this.#gate.isOpen) this.#consumer.resume(this.#consumer.paused())
    else this.#consumer.pause(assigned)
    this.#keyed?.pauseFull()

    const polled = await this.#poll()
    if (this.#keyed !== undefined) await this.#deliverInOrder(this.#keyed, polled)
    else if (polled.length > 0) await this.#deliver(polled)

    this.#deadLetters.throwIfLost()
    if (this.#sink?.tick !== undefined && this.#gate.isOpen)
      await this.#withRetries(() => this.#calls.track('tick()', this.#sink?.tick?.()))

    const nowMs = this.#host.world.clock.monotonicMs()
    if (nowMs < this.#nextFlushMs) return
    for (const warning of this.#transactions?.check(this.#consumer, nowMs) ?? []) this.#warn(warning)
    await this.#flush()
  }

  async #deliverInOrder(keyed: KeyedReading, polled: readonly ConsumerRecord[]): Promise<void> {
    // A paused task does not deliver its buffered records.
    if (polled.length === 0 && !this.#gate.isOpen) return

    const records = await keyed.admit(polled)
    if (records.length > 0) await this.#deliver(records)
    if (this.#abort.signal.aborted) return

    for (const position of keyed.settledPositions()) this.#delivered.set(topicPartitionKey(position), position)
  }

  async #recover(error: unknown): Promise<void> {
    if (this.#keyed === undefined) throw error
    await this.#keyed.recover(error, () => {
      this.#isRetrying = false
      this.#rewind()
      this.#delivered.clear()
    })
    this.#failures.onRecovered()
  }

  async #replacesRows(consumed: ConsumerRecord): Promise<boolean> {
    const record = await this.#conversion.convert(toRawRecord(consumed), { name: 'KEY_CONVERTER', type: '' })
    return (
      record !== undefined &&
      (await this.#calls.track('replacesRows()', this.#sink?.replacesRows?.(record), consumed)) === true
    )
  }

  async #poll(timeoutMs = POLL_MS): Promise<readonly ConsumerRecord[]> {
    const { signal } = this.#abort
    try {
      return (await this.#consumer.poll({ timeoutMs: Math.max(0, timeoutMs), signal })).toArray()
    } catch (error) {
      if (signal.aborted) return []
      throw error
    }
  }

  async #deliver(records: readonly ConsumerRecord[]): Promise<void> {
    assert(!this.#isRetrying, 'records are delivered only after the earlier ones')
    this.#released.clear()

    this.#readCount += records.length
    const ends = this.#trackOffsets(records)
    const converted = await this.#convertAll(records)
    this.#keyed?.losses.checkDecoded()

    // A buffering sink may finish a file partway through these records, so the offset before them is no longer safe to
    // commit.
    if (this.#sink?.heldFrom !== undefined) {
      for (const end of ends) this.#delivered.delete(topicPartitionKey(end))
    }

    const repeats = this.#repeats
    if (repeats !== undefined && !(await this.#withRetries(() => repeats.see(records)))) return
    const wanted = repeats === undefined ? converted : converted.filter((record) => repeats.keeps(record))

    const isWritten = await this.#withRetries(() => this.#write(wanted))
    if (!isWritten) return
    this.#sentCount += this.#written.length

    for (const end of ends) {
      if (!this.#released.has(topicPartitionKey(end))) this.#delivered.set(topicPartitionKey(end), end)
      this.#host.onTopic(this.#id, end.topic)
    }
  }

  /** Records each partition's first uncommitted offset, and returns the offsets that follow these records. */
  #trackOffsets(records: readonly ConsumerRecord[]): PartitionOffset[] {
    const ends: PartitionOffset[] = []
    for (const record of records) {
      const { topic, topicId, partition, offset } = record
      const end = ends.at(-1)
      if (end?.partition === partition && end.topic === topic) {
        end.offset = offset + 1
        continue
      }

      ends.push({ topic, partition, offset: offset + 1 })
      const key = topicPartitionKey(record)
      const start = this.#starts.get(key)
      if (start === undefined || isRecreated(start, record))
        this.#starts.set(key, { topic, topicId, partition, offset })
    }
    return ends
  }

  /** Omits records that a transform drops, and failed records that `errors.tolerance` skips. */
  async #convertAll(records: readonly ConsumerRecord[]): Promise<SinkRecord[]> {
    const converted: SinkRecord[] = []
    const step: Step = { name: 'KEY_CONVERTER', type: '' }
    const { turnBudget } = this.#host.world
    for (const consumed of records) {
      if (turnBudget?.isSpent()) await turnBudget.nextSlice()
      const raw = toRawRecord(consumed)

      let record: SinkRecord | undefined
      try {
        const result = this.#conversion.convert(raw, step)
        record = result instanceof Promise ? await this.#calls.track('conversion', result, raw) : result
      } catch (error) {
        const convert = () => this.#conversion.convert(raw, step)
        record = await this.#failures.recover(error, { convert, step, record: raw, signal: this.#abort.signal })
      }
      if (record !== undefined) converted.push(record)
    }
    return converted
  }

  async #write(records: readonly SinkRecord[]): Promise<void> {
    const isOwned = (record: SinkRecord): boolean =>
      !this.#released.has(topicPartitionKey(rawRecordOf(record) ?? record))
    const owned = this.#released.size === 0 ? records : records.filter(isOwned)
    this.#written = owned
    if (owned.length > 0) await this.#calls.track('write()', this.#sink?.write(owned), rawRecordOf(owned[0]))
  }

  /** Finds the original bytes for a dead letter, even if the sink rejects a copy of the record. */
  #findRaw(record: SinkRecord, cause: Error): RawRecord | undefined {
    const { topic, originalTopic, partition, offset } = record
    const isOriginal = (given: SinkRecord): boolean =>
      given.offset === offset &&
      given.partition === partition &&
      (given.originalTopic ?? given.topic) === (originalTopic ?? topic)

    const raw = rawRecordOf(record) ?? rawRecordOf(this.#written.find(isOriginal) ?? record)
    if (raw === undefined && this.#deadLetters.isEnabled) {
      const message = `${topic}-${partition}@${offset} has no dead letter, because it is not from the last write: pass reject a record that write received`
      throw new Error(message, { cause })
    }
    return raw
  }

  /**
   * Retries the call until it succeeds or the retry timeout expires, while the consumer keeps taking part in
   * rebalances. Resolves to false if the task stops first.
   */
  async #withRetries(call: () => void | Promise<void>): Promise<boolean> {
    const { signal } = this.#abort
    let backoff: Backoff | undefined
    while (!signal.aborted) {
      try {
        await call()
        this.#isRetrying = false
        return true
      } catch (error) {
        if (error === signal.reason && signal.aborted) break
        if (!(error instanceof RetriableError)) throw error

        backoff ??= this.#failures.connectorBackoff()
        const delayMs = error.retryAfterMs ?? backoff.nextDelayMs(error)
        this.#warn(`the sink does not accept records yet; they are offered again in ${delayMs} ms: ${error.message}`)
        this.#isRetrying = true
        await this.#waitInGroup(delayMs)
      }
    }
    return false
  }

  /** Polls with all partitions paused, so that the task remains a member of its group. */
  async #waitInGroup(delayMs: number): Promise<void> {
    this.#consumer.pause(this.#consumer.assignment())

    const { clock } = this.#host.world
    const endMs = clock.monotonicMs() + delayMs
    while (!this.#abort.signal.aborted && clock.monotonicMs() < endMs) {
      const records = await this.#poll(Math.min(POLL_MS, Math.ceil(endMs - clock.monotonicMs())))
      assert(records.length === 0, 'a paused consumer returns no records')
    }
  }

  /** Flushes the sink, and then commits the offsets of the delivered records. */
  async #flush({ isFinal = false } = {}): Promise<void> {
    this.#nextFlushMs = this.#host.world.clock.monotonicMs() + this.#flushMs
    if (!isFinal) this.#consumer[RENEW_OFFSETS]()

    const delivered = [...this.#delivered.values()]
    if (delivered.length === 0) return

    try {
      await this.#calls.track('flush()', this.#sink?.flush?.({ isFinal }))
      await this.#deadLetters.flush()
      this.#flushBackoff.reset()
    } catch (error) {
      // The sink may have lost these records, and a second flush, when the consumer leaves its group, could succeed
      // without them.
      this.#delivered.clear()
      if (error instanceof RetriableError) return this.#retryFlush(error)
      throw error
    }

    await this.#commit(this.#findCommittable(delivered))
  }

  /**
   * Returns the flushed offsets of the partitions that the task still owns, moved back to the first record that the
   * sink has buffered.
   */
  #findCommittable(flushed: readonly PartitionOffset[]): PartitionOffset[] {
    // The position moves back when a topic is recreated, and an offset from the old topic would skip records in the new
    // topic.
    const positions = new Map(this.#consumer.consumedOffsets().map((each) => [topicPartitionKey(each), each.offset]))
    const isConsumed = (next: PartitionOffset) => next.offset <= (positions.get(topicPartitionKey(next)) ?? -1)

    const offsets = flushed
      .filter((next) => isConsumed(next) && this.#delivered.has(topicPartitionKey(next)))
      .map((next) => ({ ...next, offset: this.#sink?.heldFrom?.(next) ?? next.offset }))
      .map((next) => this.#keyed?.withMetadata(next) ?? this.#withGap(next))
    for (const { offset } of offsets) assert(Number.isSafeInteger(offset) && offset >= 0, 'heldFrom returns an offset')
    return offsets
  }

  #withGap(next: PartitionOffset): PartitionOffset {
    if (this.#repeats === undefined) return next
    const count = this.#consumer[START_OFFSETS].countToStore(next.topic)
    const metadata = this.#formatMetadata(count, this.#repeats.gapMs(next) || undefined)
    return metadata === undefined ? next : { ...next, metadata }
  }

  #formatMetadata(firstPartitions: number | undefined, gapMs: number | undefined): string | undefined {
    const formats = toCommittedFormats(this.#settings, this.#sink)
    return formats || this.#repeats ? toFormatsMetadata({ ...formats, firstPartitions, gapMs }) : undefined
  }

  async #commit(offsets: readonly PartitionOffset[]): Promise<void> {
    try {
      await this.#consumer.commitSync(offsets)
    } catch (error) {
      // Commits fail during a rebalance or without a coordinator. The next flush retries them, or the next owner
      // reprocesses the records.
      return this.#warn('the offsets are not committed', error as Error)
    }

    for (const next of offsets) {
      const key = topicPartitionKey(next)
      this.#keyed?.onCommitted(next)
      if (this.#starts.has(key)) this.#starts.set(key, { ...this.#starts.get(key), ...next })
      if (this.#delivered.get(key)?.offset === next.offset) this.#delivered.delete(key)
    }
  }

  #retryFlush(error: RetriableError): void {
    // The flush interval already provides the delay, so this only enforces the retry timeout.
    if (error.retryAfterMs === undefined) this.#flushBackoff.nextDelayMs(error)
    this.#warn(`the sink could not flush, so the uncommitted records will be redelivered: ${error.message}`)
    this.#rewind()
  }

  /** Seeks to the committed offsets, so that all uncommitted records are redelivered to the sink. */
  #rewind(): void {
    const starts = [...this.#starts.values()]
    this.#release(starts)
    this.#keyed?.rewind(starts)

    const assigned = new Set(this.#consumer.assignment().map(topicPartitionKey))
    for (const start of starts.filter((each) => assigned.has(topicPartitionKey(each)))) {
      this.#consumer.seek(start, { offset: start.offset, inTopicId: start.topicId })
    }
  }

  #revoke(partitions: readonly TopicPartition[]): void {
    this.#keyed?.revoke(partitions)
    this.#repeats?.release(partitions)
    this.#release(partitions)
  }

  #release(partitions: readonly TopicPartition[]): void {
    for (const key of partitions.map(topicPartitionKey)) {
      this.#delivered.delete(key)
      this.#starts.delete(key)
      this.#released.add(key)
    }
    this.#calls.guard('release()', () => this.#sink?.release?.(partitions))()
  }

  #warn(message: string, error?: Error): void {
    this.#host.world.logger.log('WARN', LOGGER, `${taskName(this.#id)}: ${message}`, error)
  }
}
