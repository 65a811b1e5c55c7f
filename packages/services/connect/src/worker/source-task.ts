// Runs a source task, which transforms, converts and sends records in batches. In Apache Kafka: WorkerSourceTask.
//
// An offset is stored only after all earlier records are acknowledged, so a crash may duplicate records but never loses
// them.

import { SerialQueue } from '@odradek/base'
import type { Producer, SendCallback } from '@odradek/client'
import { KafkaError } from '@odradek/client'
import { endsWithin } from '@odradek/world'
import type { DeliveredPlace, SourceConnector, SourceContext, SourceRecord } from '../connector.ts'
import { DataError } from '../data/schema.ts'
import type { ConnectObject } from '../data/value.ts'
import type { Metric } from '../metrics/task-metrics.ts'
import type { Settings } from '../settings.ts'
import { workerNumber } from '../worker-settings.ts'
import type { FailedStage } from './failures.ts'
import { explainOversized, mayBeOversized } from './oversized-record.ts'
import { PluginCalls } from './plugin-calls.ts'
import { readSource } from './read-source.ts'
import { Refusals } from './refusals.ts'
import { committedObjects, type Outgoing, recordOffsets, type SourceOffset, SourceRecords } from './source-records.ts'
import type { RunningTask, TaskHost, TaskId } from './task.ts'
import { createSourceProducer, Gate, taskName } from './task.ts'
import { SourceTopicCreator } from './topic-creation.ts'
import { createTopicLookups } from './topic-lookups.ts'

/** The limit on unacknowledged records. `buffer.memory` alone would not account for the overhead of each record. */
const RECORDS_MAX = 10_000
/**
 * If the source has not stopped after this long, its offsets so far are stored, because the task may be cancelled next.
 */
const STOP_MS = 1000
const PRODUCE: FailedStage = { name: 'KAFKA_PRODUCE', type: 'org.apache.kafka.clients.producer.KafkaProducer' }
const LOGGER = 'org.apache.kafka.connect.runtime.WorkerSourceTask'

/** A batch of records that the source yielded together. */
interface SentGroup {
  /** The number of records that are neither acknowledged nor skipped, plus one until all have been sent. */
  pendingCount: number
  /** The last offset of each partition. */
  readonly offsets: Map<string, SourceOffset>
  /** An empty group counts as one record. */
  readonly size: number
  /** The monotonic time at which the task began to send the group. */
  readonly sentMs: number
}

/**
 * True for an error that would affect every record. `errors.tolerance` must not apply to it, or all records would be
 * skipped.
 */
function affectsAllRecords(error: Error): boolean {
  return error instanceof KafkaError && (error.retriable || /AUTHORIZATION|AUTHENTICATION|CLOSED/.test(error.code))
}

export class SourceTask implements RunningTask {
  readonly #id: TaskId
  readonly #host: TaskHost
  readonly #connector: SourceConnector
  readonly #settings: Settings
  readonly #records: SourceRecords
  readonly #producer: Producer
  readonly #topics: SourceTopicCreator
  readonly #refusals = new Refusals()
  readonly #pauseGate = new Gate()
  readonly #calls: PluginCalls
  readonly #abort = new AbortController()
  readonly #commitListeners: ((partition: ConnectObject, offset: ConnectObject) => void)[] = []
  #onDelivered: ((record: SourceRecord, position: DeliveredPlace) => void) | undefined
  /** In source order, starting at the first group that is not fully acknowledged. */
  readonly #pendingGroups: SentGroup[] = []
  #pendingSize = 0
  /** The group that is being sent, which joins `#pendingGroups` afterwards. */
  #sending: SentGroup | undefined
  /** Offsets of acknowledged records that are not stored yet. */
  #unstoredOffsets = new Map<string, SourceOffset>()
  readonly #commits = new SerialQueue()
  #failure: Error | undefined
  #isCancelled = false
  #onProgress: () => void = () => undefined
  readonly ended: Promise<Error | undefined>

  constructor(host: TaskHost, id: TaskId, connector: SourceConnector, settings: Settings) {
    this.#host = host
    this.#id = id
    this.#connector = connector
    this.#settings = settings
    this.#records = new SourceRecords(host, id, settings, connector)
    this.#topics = new SourceTopicCreator(host, settings)
    // A source waits for the brokers indefinitely.
    const defaults = { 'delivery.timeout.ms': 2147483647 }
    this.#producer = createSourceProducer(host, { id, connector, settings }, { defaults })
    this.#calls = new PluginCalls(this.#producer, host.world, id)
    this.ended = this.#run()
  }

  pause(isPaused: boolean): void {
    this.#pauseGate.set(!isPaused)
  }

  async stop(): Promise<void> {
    this.#abort.abort()

    const hasEnded = await endsWithin(this.#host.world, this.ended, STOP_MS)
    if (!hasEnded) await this.#commit().catch(() => undefined)
    const failure = await this.ended

    // Nobody else reports the failure of a task that was asked to stop.
    if (failure !== undefined && this.#unstoredOffsets.size > 0 && !this.#isCancelled) {
      const message = `${taskName(this.#id)}: its last offsets could not be written, so its next run repeats records`
      this.#host.world.logger.log('ERROR', LOGGER, message, failure)
    }
  }

  cancel(): void {
    this.#calls.abandon()
    this.#isCancelled = true
    this.#fail(new Error('the task did not stop in time, and was cancelled'))
    void this.#producer.close({ timeoutMs: 0 })
  }

  metrics(): Metric[] {
    const isRunning = !this.#abort.signal.aborted
    const oldest = isRunning ? (this.#pendingGroups[0] ?? this.#sending) : undefined
    const waitMs = oldest === undefined ? 0 : this.#host.world.clock.monotonicMs() - oldest.sentMs
    return [...this.#records.metrics(isRunning), { name: 'odradek_connect_write_wait_seconds', value: waitMs / 1000 }]
  }

  async #run(): Promise<Error | undefined> {
    const { world, worker } = this.#host
    const intervalMs = workerNumber(worker, 'offset.flush.interval.ms')
    const commit = (): void => {
      this.#commit().catch((error) => this.#reportUnwritten(error))
      timer = world.timers.schedule(intervalMs, commit)
    }
    let timer = world.timers.schedule(intervalMs, commit)
    // Cancel the timer on abort, because a hung source never reaches the end of this function.
    this.#abort.signal.addEventListener('abort', () => timer.cancel())

    let failure: Error | undefined
    try {
      await this.#readAll()
    } catch (error) {
      const { aborted, reason } = this.#abort.signal
      if (!aborted || error !== reason) failure = error as Error
    }

    // Store the offsets of the delivered records, even after a failure.
    this.#abort.abort()
    try {
      await this.#awaitAcks(0)
    } catch (error) {
      failure ??= error as Error
    }
    await this.#commit().catch((error) => {
      failure ??= error as Error
    })
    if (failure === undefined) await this.#calls.finish()
    await this.#producer.close().catch(() => undefined)
    return failure
  }

  #readAll(): Promise<void> {
    const { signal } = this.#abort
    const { offsets, world } = this.#host
    const log: SourceContext['log'] = (message, level = 'INFO') =>
      world.logger.log(level, LOGGER, `${taskName(this.#id)}: ${message}`)
    const context: SourceContext = {
      settings: this.#settings,
      signal,
      offsetOf: async (partition) => {
        await offsets.refresh()
        return offsets.get(this.#id.connector, partition)
      },
      ...createTopicLookups(this.#host, { settings: this.#settings, signal }),
      onCommitted: (listener) => this.#commitListeners.push(this.#calls.guard('onCommitted listener', listener)),
      onRefused: (listener) => {
        this.#refusals.listener = this.#calls.guard('onRefused listener', listener)
      },
      reportOmissions: (description) => this.#host.onOmissions?.(description),
      onMetrics: (collect) => {
        this.#records.collect = collect
      },
      onDelivered: (listener) => {
        this.#onDelivered = this.#calls.guard('onDelivered listener', listener)
      },
      log
    }

    return readSource({
      world,
      worker: this.#host.worker,
      gate: this.#pauseGate,
      backoff: this.#records.failures.connectorBackoff(),
      signal,
      tracker: this.#calls.tracker,
      read: () => this.#connector.read(context),
      take: (records) => this.#send(records),
      settle: async () => {
        this.#sending = undefined
        await this.#awaitAcks(0)
        await this.#commit()
        this.#commitListeners.length = 0
      },
      warn: (message) => log(message, 'WARN')
    })
  }

  /** Sends one group of records. Results arrive by callback, because a promise would cost more than a record. */
  async #send(records: readonly SourceRecord[]): Promise<void> {
    const sentMs = this.#host.world.clock.monotonicMs()
    const group: SentGroup = { pendingCount: 1, offsets: new Map(), size: Math.max(records.length, 1), sentMs }
    this.#sending = group
    const finish = (): void => {
      group.pendingCount--
      if (group.pendingCount === 0) this.#takeAcknowledgedOffsets()
    }
    const onResult = (error: Error | null, record?: SourceRecord): void => {
      if (error === null) {
        this.#records.counts.written++
        finish()
      } else this.#onSendError(error, record, group).then(finish, (failure) => this.#fail(failure))
    }

    // Small records share one callback, unless a listener needs the record of a result.
    const needsRecord = this.#onDelivered !== undefined || this.#refusals.listener !== undefined
    const shared: SendCallback = (error) => onResult(error)
    let lastTopic: string | undefined

    this.#refusals.beginGroup()
    for (const record of records) {
      if (this.#refusals.drops(record)) continue
      const converted = this.#records.convert(record, this.#abort.signal, this.#calls)
      const outgoing = converted instanceof Promise ? await converted : converted
      if (outgoing === undefined) continue

      // A truncate, or a change event whose key format has changed, waits for the earlier records (key-barrier.ts).
      if (this.#records.barrier.mustWait(record, outgoing.key)) await this.#records.barrier.wait(this.#producer)

      const { topic } = outgoing
      if (topic !== lastTopic) {
        if (this.#topics.isMissing(topic)) await this.#topics.ensure(topic)
        this.#host.onTopic(this.#id, topic)
        lastTopic = topic
      }

      if (this.#producer.isFull) await this.#producer.ready()
      group.pendingCount++
      const isTracked = needsRecord || mayBeOversized(outgoing)
      this.#producer.send(topic, outgoing, isTracked ? this.#callbackWithRecord(record, outgoing, onResult) : shared)
    }

    // Skipped records advance the offsets too, except in partitions that are blocked by a rejected record.
    recordOffsets(group.offsets, records)
    for (const key of this.#refusals.partitions) group.offsets.delete(key)
    this.#sending = undefined
    this.#pendingGroups.push(group)
    this.#pendingSize += group.size
    finish()

    // Before reading on, wait for capacity, or for the offsets to be stored if the source requested that.
    if (!records.at(-1)?.storesOffsets) return await this.#awaitAcks(RECORDS_MAX)

    await this.#awaitAcks(0)
    await this.#commit().catch((error) => this.#reportUnwritten(error))
  }

  /** Rejects unless the record is skipped, or its source will read it again. */
  async #onSendError(error: Error, record: SourceRecord | undefined, group: SentGroup): Promise<void> {
    const { failures } = this.#records
    const canSkip = !affectsAllRecords(error)
    const isTolerated = canSkip && failures.isTolerant
    const isReadAgain = record !== undefined && this.#refusals.handles(error) && !isTolerated
    if (!isReadAgain) {
      if (!canSkip) throw error
      await failures.report(PRODUCE, error, undefined)
      return
    }

    // No offset from this group on may be stored for the record's partition.
    const key = this.#refusals.add(record, error)
    const index = this.#pendingGroups.indexOf(group)
    // A group that is still being sent is not listed yet. `#send` removes the offsets of refused partitions from it.
    if (index < 0) return
    for (const { offsets } of this.#pendingGroups.slice(index)) offsets.delete(key)
  }

  #callbackWithRecord(
    record: SourceRecord,
    outgoing: Outgoing,
    onResult: (error: Error | null, record: SourceRecord) => void
  ): SendCallback {
    return (sendError, position) => {
      try {
        if (position !== null) this.#onDelivered?.(record, position)
        // A source that handles refusals reports them itself.
        const isExplained = sendError !== null && this.#refusals.listener === undefined
        const explained = isExplained ? explainOversized(sendError, { record, outgoing, canSkip: true }) : undefined
        onResult(explained ?? sendError, record)
      } catch (error) {
        this.#fail(error as Error)
      }
    }
  }

  #reportUnwritten(error: unknown): void {
    const message = `${taskName(this.#id)}: offsets could not be written; they will be retried with the next commit`
    this.#host.world.logger.log('ERROR', LOGGER, message, error)
  }

  #fail(error: Error): void {
    this.#failure ??= error
    this.#abort.abort()
    this.#takeAcknowledgedOffsets()
  }

  /** Takes the offsets of the groups that are acknowledged, in their order. */
  #takeAcknowledgedOffsets(): void {
    while (this.#pendingGroups[0]?.pendingCount === 0) {
      for (const [partition, entry] of this.#pendingGroups[0].offsets) this.#unstoredOffsets.set(partition, entry)
      this.#pendingSize -= this.#pendingGroups[0].size
      this.#pendingGroups.shift()
    }
    this.#onProgress()
  }

  /** Waits until at most `recordsMax` records are unacknowledged. Rejects if the task has failed. */
  async #awaitAcks(recordsMax: number): Promise<void> {
    while (this.#pendingSize > recordsMax && this.#failure === undefined) {
      await new Promise<void>((resolve) => {
        this.#onProgress = resolve
      })
    }
    if (this.#failure !== undefined) throw this.#failure
  }

  #commit(): Promise<void> {
    return this.#commits.run(() => this.#writeOffsets())
  }

  async #writeOffsets(): Promise<void> {
    const entries = [...this.#unstoredOffsets.values()]
    if (entries.length === 0 || this.#isCancelled) return

    const taken = this.#unstoredOffsets
    this.#unstoredOffsets = new Map()
    try {
      await this.#host.offsets.put(this.#id.connector, entries)
    } catch (error) {
      // An offset that cannot be serialized would fail every later commit too, while the task appears healthy.
      if (error instanceof DataError) this.#fail(new DataError(`An offset cannot be stored: ${error.message}`))
      this.#unstoredOffsets = new Map([...taken, ...this.#unstoredOffsets])
      throw error
    }

    for (const entry of entries) {
      for (const listener of this.#commitListeners) listener(...committedObjects(entry))
    }
  }
}
