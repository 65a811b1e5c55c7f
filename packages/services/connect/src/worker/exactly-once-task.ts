// Runs an exactly-once source task, which writes its records and offsets in the same transaction. Each task has a fixed
// transactional.id, so a new instance of the task fences the previous instance and aborts its open transaction.
//
// `transaction.boundary` determines when a transaction is committed: after each batch that the connector yields (poll),
// periodically (interval), or when the connector requests it (connector).

import type { Producer, SendCallback } from '@odradek/client'
import { unlessAborted } from '@odradek/world'
import type { DeliveredPlace, SourceConnector, SourceContext, SourceRecord, SourceTransaction } from '../connector.ts'
import type { ConnectObject } from '../data/value.ts'
import type { Metric } from '../metrics/task-metrics.ts'
import { offsetRecords, type TaskOffsets } from '../offsets/offset-store.ts'
import type { Settings } from '../settings.ts'
import { caseless } from '../settings.ts'
import { workerNumber } from '../worker-settings.ts'
import { explainOversized, mayBeOversized } from './oversized-record.ts'
import { PluginCalls } from './plugin-calls.ts'
import { readSource } from './read-source.ts'
import { Refusals } from './refusals.ts'
import { isExpiry } from './renewed-task.ts'
import { committedObjects, type Outgoing, recordOffsets, type SourceOffset, SourceRecords } from './source-records.ts'
import type { RunningTask, TaskHost, TaskId } from './task.ts'
import { createSourceProducer, Gate, taskName } from './task.ts'
import { SourceTopicCreator } from './topic-creation.ts'
import { createTopicLookups } from './topic-lookups.ts'
import { sleep } from './waiting.ts'

const LOGGER = 'org.apache.kafka.connect.runtime.ExactlyOnceWorkerSourceTask'
const RENEWAL_MS = 60_000

export const BOUNDARIES = ['poll', 'interval', 'connector'] as const

export interface ExactlyOnce {
  readonly transactionalId: string
  /** The topic to which offsets are written, in the same transaction as the records. */
  readonly offsetsTopic: string
  /** Reads the offsets of committed transactions. */
  readonly offsets: TaskOffsets
  /** Fences the producers of the connector's earlier tasks. */
  fence(): Promise<void>
  /** Copies the offsets of a committed transaction to another topic. */
  copy(offsets: readonly Omit<SourceOffset, 'given'>[]): void
  /** Deletes offsets in that other topic, from which an offset is read when `offsetsTopic` has none. */
  deleteCopies(offsets: readonly Omit<SourceOffset, 'given'>[]): Promise<void>
  /** Throws when the task no longer belongs to this worker, or has new settings. */
  verify(): Promise<void>
}

/** A failed send fails the commit, and must not be an unhandled rejection as well. */
const reportedByCommit = (): void => undefined

export class ExactlyOnceTask implements RunningTask {
  readonly #id: TaskId
  readonly #host: TaskHost
  readonly #connector: SourceConnector
  readonly #settings: Settings
  readonly #exactlyOnce: ExactlyOnce
  readonly #records: SourceRecords
  readonly #producer: Producer
  readonly #topics: SourceTopicCreator
  readonly #boundary: (typeof BOUNDARIES)[number]
  readonly #intervalMs: number
  readonly #refusals = new Refusals()
  readonly #gate = new Gate()
  readonly #calls: PluginCalls
  readonly #abort = new AbortController()
  readonly #listeners: ((partition: ConnectObject, offset: ConnectObject) => void)[] = []
  #onDelivered: ((record: SourceRecord, position: DeliveredPlace) => void) | undefined
  /** The records of the open transaction with their positions, if the connector has a callback for them. */
  #sent: { readonly record: SourceRecord; readonly delivery: Promise<DeliveredPlace> }[] = []
  /** Offsets that the next commit writes. */
  #offsets = new Map<string, SourceOffset>()
  #isOpen = false
  #aborts = 0
  /** The number of records in the open transaction. */
  #uncommittedCount = 0
  /** The error for the first oversized record of the open transaction. */
  #oversized: Error | undefined
  #failure: Error | undefined
  /**
   * Serializes sends and commits. After one fails, all later ones are rejected, because the transaction may contain a
   * partial batch.
   */
  #requests: Promise<void> = Promise.resolve()
  readonly ended: Promise<Error | undefined>

  constructor(host: TaskHost, id: TaskId, connector: SourceConnector, settings: Settings, exactlyOnce: ExactlyOnce) {
    this.#host = host
    this.#id = id
    this.#connector = connector
    this.#settings = settings
    this.#exactlyOnce = exactlyOnce

    this.#boundary = caseless(settings, 'transaction.boundary', BOUNDARIES, 'poll')
    this.#intervalMs = Number(
      settings['transaction.boundary.interval.ms'] ?? workerNumber(host.worker, 'offset.flush.interval.ms')
    )

    this.#records = new SourceRecords(host, id, settings, connector)
    this.#topics = new SourceTopicCreator(host, settings)
    const fixed = { 'enable.idempotence': true, 'transactional.id': exactlyOnce.transactionalId }
    this.#producer = createSourceProducer(host, { id, connector, settings }, { fixed })

    this.#calls = new PluginCalls(this.#producer, host.world, id)
    this.ended = this.#run()
  }

  pause(isPaused: boolean): void {
    this.#gate.set(!isPaused)
    if (isPaused && this.#boundary !== 'connector') this.#commitSoon()
  }

  async stop(): Promise<void> {
    this.#abort.abort()
    await this.ended
  }

  cancel(): void {
    this.#calls.abandon()
    this.#failure ??= new Error('the task did not stop in time, and was cancelled')
    this.#abort.abort()
    void this.#producer.close({ timeoutMs: 0 })
  }

  metrics(): Metric[] {
    return this.#records.metrics(!this.#abort.signal.aborted)
  }

  async #run(): Promise<Error | undefined> {
    const { signal } = this.#abort
    let failure: Error | undefined
    try {
      // The wait must be interruptible, because the fencing may depend on the worker that stops this task.
      await unlessAborted(this.#exactlyOnce.fence(), signal)
      await this.#producer.initTransactions()
      await unlessAborted(this.#exactlyOnce.verify(), signal)
      await this.#readAll()
      await this.#settle()
    } catch (error) {
      const isStopped = signal.aborted && error === signal.reason
      failure = this.#oversized ?? this.#failure ?? (isStopped ? undefined : (error as Error))
      this.#abort.abort()
      await this.#rollBack().catch(() => undefined)
      // A restart would fence another task that has registered the expired id. In that case this request fails.
      if (isExpiry(failure))
        await this.#producer.initTransactions({ timeoutMs: RENEWAL_MS }).catch((refusal) => (failure = refusal))
    }

    this.#abort.abort()
    if (failure === undefined) await this.#calls.finish()
    await this.#producer.close(failure === undefined ? {} : { timeoutMs: 0 }).catch(() => undefined)
    return failure
  }

  async #readAll(): Promise<void> {
    const { world } = this.#host
    const { signal } = this.#abort
    const { offsets } = this.#exactlyOnce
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
      onCommitted: (listener) => this.#listeners.push(this.#calls.guard('onCommitted listener', listener)),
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
      log,
      isExactlyOnce: true,
      transaction: this.#boundary === 'connector' ? this.#transaction() : undefined
    }

    if (this.#boundary === 'interval') void this.#commitPeriodically()
    await readSource({
      world,
      worker: this.#host.worker,
      gate: this.#gate,
      backoff: this.#records.failures.connectorBackoff(),
      signal,
      tracker: this.#calls.tracker,
      read: () => this.#connector.read(context),
      take: async (records) => {
        await this.#serialized(() => this.#send(records))
        const storesOffsets = this.#boundary === 'interval' && records.at(-1)?.storesOffsets
        if (this.#boundary === 'poll' || storesOffsets)
          await this.#serialized(() => this.#commitNow().catch((error) => this.#reportRejectedRecords(error)))
        if (this.#failure !== undefined) throw this.#failure
      },
      settle: async () => {
        await this.#settle()
        this.#listeners.length = 0
      },
      warn: (message) => log(message, 'WARN')
    })
    if (this.#failure !== undefined) throw this.#failure
  }

  /**
   * With `transaction.boundary=connector`, only the connector may commit, so the open transaction is aborted instead.
   */
  #settle(): Promise<void> {
    return this.#boundary === 'connector' ? this.#serialized(() => this.#rollBack()) : this.#commit()
  }

  /** The records of an aborted transaction are skipped, and their offsets are stored. */
  #transaction(): SourceTransaction {
    return {
      commit: () => this.#commit(),
      abort: () =>
        this.#serialized(async () => {
          if (this.#failure !== undefined) throw this.#failure
          const skipped = this.#offsets
          await this.#rollBack()
          this.#offsets = skipped
          await this.#commitNow()
        })
    }
  }

  async #send(records: readonly SourceRecord[]): Promise<void> {
    const { offsetsTopic } = this.#exactlyOnce
    let lastTopic: string | undefined
    let last: Promise<DeliveredPlace> | undefined

    this.#refusals.beginGroup()
    for (const record of records) {
      if (this.#refusals.drops(record)) continue
      const converted = this.#records.convert(record, this.#abort.signal, this.#calls)
      const outgoing = converted instanceof Promise ? await converted : converted
      if (outgoing === undefined) continue

      // A truncate, or a change event whose key format has changed, waits for the earlier records (key-barrier.ts).
      if (this.#records.barrier.mustWait(record, outgoing.key)) await this.#records.barrier.wait(this.#producer)
      const { topic } = outgoing
      if (topic === offsetsTopic)
        throw new Error('Exactly-once source tasks cannot write records to their own offsets topics')
      if (topic !== lastTopic) {
        if (this.#topics.isMissing(topic)) await this.#topics.ensure(topic)
        this.#host.onTopic(this.#id, topic)
        lastTopic = topic
      }

      this.#begin()
      if (this.#producer.isFull) await this.#producer.ready()
      const callback = mayBeOversized(outgoing) ? this.#trackOversized(record, outgoing) : reportedByCommit
      last = this.#producer.send(topic, outgoing, callback)
      this.#uncommittedCount++
      if (this.#onDelivered !== undefined || this.#reportsRejectedRecords) this.#sent.push({ record, delivery: last })
    }

    recordOffsets(this.#offsets, records)
    for (const key of this.#refusals.partitions) this.#offsets.delete(key)
    if (this.#reportsRejectedRecords) return

    // Fail as soon as a send fails, instead of at the commit of a possibly long transaction. Ignore errors caused by an
    // abort.
    const aborts = this.#aborts
    last?.catch((error) => aborts === this.#aborts && this.#fail(error))
  }

  #trackOversized(record: SourceRecord, outgoing: Outgoing): SendCallback {
    const aborts = this.#aborts
    return (error) => {
      if (aborts === this.#aborts) this.#oversized ??= explainOversized(error, { record, outgoing, canSkip: false })
    }
  }

  get #reportsRejectedRecords(): boolean {
    return this.#boundary === 'poll' && this.#refusals.listener !== undefined
  }

  /**
   * Aborts a transaction that contains a rejected record, and reports all its records to the source. Rethrows other
   * failures.
   */
  async #reportRejectedRecords(failure: unknown): Promise<void> {
    if (!this.#reportsRejectedRecords) throw failure
    const [sent, offsets] = [this.#sent, this.#offsets]
    await this.#rollBack().catch(() => Promise.reject(failure))

    const errors = (await Promise.allSettled(sent.map(({ delivery }) => delivery))).map((outcome) =>
      outcome.status === 'rejected' && this.#refusals.handles(outcome.reason) ? outcome.reason : undefined
    )
    if (errors.every((error) => error === undefined)) throw failure

    for (const [at, { record }] of sent.entries()) offsets.delete(this.#refusals.add(record, errors[at]))
    this.#offsets = offsets
  }

  #begin(): void {
    if (this.#isOpen) return
    this.#producer.beginTransaction()
    this.#uncommittedCount = 0
    this.#isOpen = true
  }

  #commit(): Promise<void> {
    return this.#serialized(() => this.#commitNow())
  }

  async #commitNow(): Promise<void> {
    const entries = [...this.#offsets.values()]
    if (!this.#isOpen && entries.length === 0) return

    // The copy goes first, because it would take the place of the deleted offset.
    const deletions = entries.filter(({ offset }) => offset === null)
    if (deletions.length > 0) await this.#exactlyOnce.deleteCopies(deletions)

    this.#begin()
    for (const [key, value] of offsetRecords(this.#id.connector, entries))
      this.#producer.send(this.#exactlyOnce.offsetsTopic, { key, value }, reportedByCommit)
    await this.#producer.commitTransaction()

    this.#records.counts.written += this.#uncommittedCount
    this.#isOpen = false
    this.#offsets = new Map()
    const sent = this.#sent
    this.#sent = []

    for (const { record, delivery } of sent) this.#onDelivered?.(record, await delivery)
    if (entries.length > 0) this.#exactlyOnce.copy(entries.map(({ partition, offset }) => ({ partition, offset })))
    for (const entry of entries) {
      for (const listener of this.#listeners) listener(...committedObjects(entry))
    }
  }

  async #rollBack(): Promise<void> {
    this.#offsets = new Map()
    this.#sent = []
    if (!this.#isOpen) return
    this.#isOpen = false
    this.#aborts++
    this.#oversized = undefined
    await this.#producer.abortTransaction()
  }

  async #commitPeriodically(): Promise<void> {
    const { signal } = this.#abort
    while (!signal.aborted) {
      await sleep(this.#host.world, this.#intervalMs, signal)
      if (!signal.aborted) this.#commitSoon()
    }
  }

  #commitSoon(): void {
    this.#commit().catch((error) => this.#fail(error))
  }

  #fail(error: Error): void {
    if (error !== this.#abort.signal.reason) this.#failure ??= error
    this.#abort.abort()
  }

  #serialized(work: () => Promise<void>): Promise<void> {
    this.#requests = this.#requests.then(work)
    return this.#requests
  }
}
