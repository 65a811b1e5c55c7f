// A task: the nodes and stores of a subtopology for one partition. Its inputs are records and the time, and its output
// is records.
//
// Its methods are synchronous. Work that has to wait stays in the task's agenda (agenda.ts) until the driver (a stream
// thread or the test driver) calls `runDueSteps`. A failure that is not skipped cancels all pending work.
// docs/internals/streams.md defines agenda, gate and origin.

import { assert, LONG_MAX, OdradekError, readTime } from '@odradek/base'
import { describeRecord, failOnInvalidTimestamp } from '../dsl/repartition.ts'
import { messageOf, processingFailed, requireSynchronous, topologyInvalid } from '../errors.ts'
import { loadSchemas } from '../serdes/load-schemas.ts'
import { resolveSerde } from '../serdes/serde-source.ts'
import { WrittenSerdes } from '../serdes/written-serdes.ts'
import type { StateStore, StoreBuilder } from '../state/state-store.ts'
import { matches, type SourceNode, type TopologyBuilder, type TopologyNode } from '../topology/topology-builder.ts'
import { inheritedSortTime, SortTimes, withSortTime } from '../watermarks/sort-times.ts'
import { Agenda } from './agenda.ts'
import { TableAggregate } from './aggregate.ts'
import { areKeysIndependent, Gates } from './gates.ts'
import { IdleTime } from './idle-time.ts'
import { NO_KEY } from './pending-steps.ts'
import { Punctuations } from './punctuations.ts'
import { noHeaders, Origin, type OutgoingRecord, type RawRecord, StreamRecord } from './record.ts'
import { type QueueEvents, type QueueSource, RecordQueues } from './record-queues.ts'
import type { NodeHost } from './running-nodes.ts'
import { type RunningNodes, type RunningProcessor, runNodes } from './running-nodes.ts'
import { StoreFills } from './store-fills.ts'
import { TableSource } from './table-functions.ts'
import type { TaskId } from './task-id.ts'
import type { TaskOptions } from './task-options.ts'
import { TaskStores } from './task-stores.ts'
import type { Cancellable, PunctuationType, RunningNode, TimestampExtractor } from './types.ts'

/** Id of the task that fills global stores. */
export const GLOBAL: TaskId = '-1_-1'
/**
 * The `metadata` key for the stream time that the task reached while idle. It is not a valid store name, so it cannot
 * collide with one.
 */
const IDLE_TIME = '#idle'
/** The `metadata` key for the task's watermark. */
export const WATERMARK = '#watermark'
/** How often a task advances its own watermark. Each advance may flush its caches. */
const OWN_WATERMARK_MS = 100

export class StreamTask implements NodeHost {
  readonly id: TaskId
  readonly partition: number
  readonly options: TaskOptions
  /** Numbers that are stored with the committed offsets. */
  readonly metadata = new Map<string, number>()
  readonly origin = new Origin()
  readonly agenda: Agenda
  readonly gates: Gates
  readonly queues: RecordQueues
  readonly written: WrittenSerdes
  readonly sortTimes: SortTimes
  readonly fills: StoreFills = new StoreFills(this)
  /** True when a processor has requested a commit. */
  wantsCommit = false
  /** The stream time of the committed offsets, when the changelogs may be ahead of them (store-time.ts). */
  committedTime = Number.POSITIVE_INFINITY
  /**
   * True if the task's time advances only with `advanceWatermark` and idle time. Any other task has a watermark of its
   * own while a timestamp waits for the clock, and that follows its stream time.
   */
  hasWatermark: boolean
  /** The timestamp of the last record that was not from the future. */
  lastTime = -1
  /** The number of records taken from topics that are not links, and the timestamp of the last one. */
  readonly externalInput = { count: 0, time: -1 }
  readonly #links: readonly string[]
  readonly #stores: TaskStores
  readonly #nodes: RunningNodes
  readonly #punctuations = { STREAM_TIME: new Punctuations(), WALL_CLOCK_TIME: new Punctuations() }
  readonly #idleTime: IdleTime | undefined
  /** Counts the input records and the advances of idle time. The agenda tags its steps with this number. */
  #sequence = 0
  /** The watermark follows once the agenda reaches it. */
  #requestedWatermark = -1
  /** The stream time of the offsets at which the task started. */
  #startTime = -1
  #hasOwnWatermark = false
  #ownWatermarkAtMs = 0
  #isFlushPending = false
  #isCancelled = false
  #captured: OutgoingRecord[] | undefined

  constructor(options: TaskOptions) {
    const { id, nodes, topology, callsMax, timeSlicer, onReady, idleAdvanceMs = -1 } = options
    this.id = id
    this.partition = Number(id.slice(id.indexOf('_') + 1))
    this.options = options
    this.#links = options.links ?? []
    this.sortTimes = new SortTimes(options.sortableLinks ?? [], this.metadata)
    this.hasWatermark = this.#links.length > 0 && hasExpiringStores(connectedStores(topology, nodes))
    this.#idleTime = idleAdvanceMs < 0 ? undefined : new IdleTime(idleAdvanceMs)

    this.agenda = new Agenda({
      origin: this.origin,
      callsMax,
      timeSlicer,
      onReady,
      areKeysIndependent: options.processorWrapper === undefined && areKeysIndependent(topology),
      onFailure: (error, node) => this.failed(error, node)
    })

    this.written = new WrittenSerdes(options.serdes)
    const host = {
      written: this.written,
      partition: this.partition,
      committedTime: () => Math.min(this.committedTime, options.readerClock?.now() ?? Number.POSITIVE_INFINITY),
      watermark: () => this.watermark,
      metadata: this.metadata,
      origin: (store: string) => this.#originOfStore(store),
      send: (record: OutgoingRecord) => this.send(record)
    }
    this.#stores = new TaskStores(connectedStores(topology, nodes, id === GLOBAL), host, options)
    this.gates = new Gates(nodes, (store) => this.#stores.isCached(store))
    for (const [store, cache] of this.#stores.caches())
      cache.mustDelayFlush = () => this.agenda.wouldInterruptLoop((gate) => this.gates.isFedByCache(gate, store))
    this.#nodes = runNodes(nodes, this)

    const events: QueueEvents = {
      unreadable: (record, error) => {
        const message = `${describeRecord(record)} cannot be read: ${messageOf(error)}`
        this.#fail(processingFailed(message, error), record, undefined)
      },
      withoutTime: (record) =>
        options.onDropped?.(`Task ${id}`, { kind: 'unusable', text: 'it has no valid timestamp' }, record)
    }
    this.queues = new RecordQueues((topic) => this.#queueSource(topic), events, options.readerClock)
  }

  // ---- methods for drivers

  /** Starts the processors. The stores must already be restored. */
  start(): void {
    const storedIdleTime = this.idleTime
    this.#startTime = this.streamTime
    const { future } = this.queues
    future.restore(this.metadata)
    if (this.hasWatermark || future.highest >= 0 || this.metadata.has(WATERMARK)) this.#startWatermark()
    this.#idleTime?.onRecord(Math.max(storedIdleTime, this.streamTime), this.options.now())

    this.#run(() => {
      this.#beginWithoutRecord(-1)
      for (const processor of this.#nodes.processors) processor.start()

      // No record may be written before the serdes of a schema registry have their schemas.
      const preparing = this.written.prepare()
      if (preparing !== undefined) {
        this.agenda.await(preparing, { gate: this.gates.barrier, key: NO_KEY, isExclusive: true, onResult() {} })
      }

      // Windows that were closed by idle time must not reopen after a restart.
      if (storedIdleTime >= 0) this.#advanceStreamTime(storedIdleTime)
    })
  }

  /** Fetches the schemas that a registry's serdes need for these records. Returns undefined when none is missing. */
  load(topic: string, records: readonly RawRecord[]): Promise<void> | undefined {
    return loadSchemas(this.queues.findSource(topic), topic, records)
  }

  /** True while records are in progress. Nothing may be committed until they are done. */
  get isBusy(): boolean {
    return !this.agenda.isEmpty
  }

  /** True while `process` fills stores instead of taking records. */
  get isFilling(): boolean {
    return this.fills.isActive
  }

  get canProcess(): boolean {
    if (this.isFilling) return !this.isBusy && !this.#isCancelled
    return this.queues.hasRecords && this.agenda.hasRoom && !this.#isCancelled
  }

  /**
   * Starts processing the next record, and finishes it unless part of the work has to wait. Returns false if no record
   * could be started.
   */
  process(): boolean {
    const { agenda, origin, queues } = this
    if (!this.canProcess) return false
    if (this.isFilling) {
      this.#run(() => this.fills.step())
      return false
    }

    agenda.isRunning = true
    try {
      const next = queues.take()
      if (next === undefined) return false

      const { raw, source, context, key, value, isFuture } = next
      if (isFuture) this.#onFutureRecord(context.timestamp)
      this.#sequence++
      agenda.sequence = this.#sequence
      origin.record = context
      origin.raw = raw
      origin.streamTime = this.#time
      this.options.observer?.consumed(next, queues.streamTime)

      this.lastTime = isFuture ? queues.streamTime : context.timestamp
      if (!this.#links.includes(raw.topic)) {
        this.externalInput.count++
        this.externalInput.time = this.lastTime
      }

      this.#idleTime?.onRecord(this.lastTime, this.options.now())
      source.node.process(new StreamRecord(key, value, context.timestamp, context.headers))
      this.#afterRecord()
      return true
    } catch (error) {
      throw this.#cancelFor(error)
    } finally {
      agenda.isRunning = false
    }
  }

  /** Resumes the records that are in progress. Returns true if any work was done. */
  runDueSteps(): boolean {
    return this.agenda.isReady && this.#run(() => this.agenda.runDueSteps())
  }

  punctuateWallClock(): void {
    const nowMs = this.options.now()
    if (this.nextWallClockMs > nowMs || this.#isCancelled || this.isFilling) return
    this.#run(() => this.#punctuate(() => this.#punctuations.WALL_CLOCK_TIME.call(nowMs)))
  }

  /** The time of the next wall clock punctuation; Infinity without one. */
  get nextWallClockMs(): number {
    return this.#punctuations.WALL_CLOCK_TIME.next
  }

  /**
   * Lets the timestamps count that the clock had reached when the brokers last reported no further records.
   * `caughtUpAgoMs` returns Infinity if the brokers may have more records.
   */
  reachFutureTimes(caughtUpAgoMs: () => number): void {
    const { queues } = this
    if ((queues.future.highest < 0 && !this.#hasOwnWatermark) || this.#isCancelled || this.isFilling) return

    const nowMs = this.options.now()
    const before = this.streamTime
    queues.reach(queues.future.takeUntil(queues.size > 0 ? before : Math.max(before, nowMs - caughtUpAgoMs())))
    if (this.streamTime > before) {
      this.lastTime = this.streamTime
      this.#idleTime?.onRecord(this.streamTime, nowMs)
      this.#run(() => this.#afterRecord())
    }
    queues.future.forget(this.streamTime, this.metadata)

    if (!this.#hasOwnWatermark || Math.abs(nowMs - this.#ownWatermarkAtMs) < OWN_WATERMARK_MS) return
    this.#ownWatermarkAtMs = nowMs
    this.advanceWatermark(this.streamTime)
    if (queues.future.highest >= 0 || this.isBusy) return
    this.#hasOwnWatermark = false
    this.metadata.delete(WATERMARK)
    for (const processor of this.#nodes.processors) processor.watermark = Number.POSITIVE_INFINITY
  }

  /**
   * Advances the stream time of an idle task with the wall clock, but only up to the time at which the brokers last
   * reported no further records. `caughtUpAgoMs` returns Infinity if the brokers may have more records.
   */
  followWallClock(caughtUpAgoMs: () => number): void {
    const idleTime = this.#idleTime
    if (idleTime === undefined || this.#isCancelled || this.isFilling) return

    const nowMs = this.options.now()
    const agoMs = caughtUpAgoMs()
    if (this.queues.size > 0 || this.queues.isHolding || agoMs === Number.POSITIVE_INFINITY) idleTime.onActivity(nowMs)
    const time = idleTime.streamTime(nowMs - Math.ceil(agoMs))
    if (time > this.streamTime && !this.isBusy) this.#run(() => this.#advanceStreamTime(time))
  }

  /**
   * The time up to which the task's input is complete; Infinity if the task needs none. If the previous owner had no
   * watermark, its windows have closed by stream time.
   */
  get watermark(): number {
    return this.metadata.get(WATERMARK) ?? (this.hasWatermark ? this.streamTime : Number.POSITIVE_INFINITY)
  }

  get hasLinkRecords(): boolean {
    return this.#links.some((topic) => this.queues.queueSize(topic, this.partition) > 0)
  }

  /** Called when the task has started or holds all records that may be more than the grace older than `time`. */
  advanceWatermark(time: number): void {
    this.#run(() => {
      this.queues.release(time)
      this.#requestWatermark(this.queues.isSorting ? this.#time : Math.min(time, this.streamTime))
    })
  }

  /** Forwards and logs the changes that stores have buffered. A commit may follow once the task is no longer busy. */
  flush(): void {
    this.wantsCommit = false
    if (!this.#stores.isEmpty && !this.#isCancelled) this.#run(() => this.#flush())
  }

  /** True if a flush would emit updates that later ones could still replace. */
  get hasCachedResults(): boolean {
    return this.gates.forwardingStores().some((name) => this.#stores.hasCachedChangesIn(name))
  }

  /** Removes a few expired entries of the stores. Returns true when more are left. */
  removeExpired(): boolean {
    return !this.#stores.isEmpty && !this.isBusy && !this.#isCancelled && this.#stores.removeExpired()
  }

  /** For each partition, the offset after the last record that has been started. */
  progress(): ReturnType<RecordQueues['progress']> {
    return this.queues.progress()
  }

  stores(): IterableIterator<[string, StateStore]> {
    return this.#stores.entries()
  }

  caches(): ReturnType<TaskStores['caches']> {
    return this.#stores.caches()
  }

  /** Aborts the calls in flight. Nothing runs and nothing is sent after it. */
  cancel(reason: unknown = new OdradekError('TASK_CLOSED', `Task ${this.id} was closed`)): void {
    this.#isCancelled = true
    this.agenda.cancel(reason)
  }

  /**
   * `hasStarted` is false if the processors were never started. Returns a promise if a processor's `close` is async.
   */
  close(hasStarted = true): Promise<unknown> | undefined {
    this.cancel()
    const closings: PromiseLike<unknown>[] = []
    const failures: unknown[] = []
    for (const processor of hasStarted ? this.#nodes.processors : []) {
      try {
        closings.push(...processor.stop())
      } catch (error) {
        failures.push(error)
      }
    }

    const closeStores = (): undefined => {
      this.#stores.close()
      if (failures.length > 0) throw failures[0]
    }
    if (closings.length === 0) return closeStores()
    return Promise.allSettled(closings)
      .then(closeStores)
      .then(() => Promise.all(closings))
  }

  // ---- methods for nodes

  get streamTime(): number {
    return this.queues.streamTime
  }

  /** The stream time that the task has reached while it was idle; -1 if there is none. */
  get idleTime(): number {
    return this.#idleTime === undefined ? -1 : (this.metadata.get(IDLE_TIME) ?? -1)
  }

  get isCancelled(): boolean {
    return this.#isCancelled
  }

  topicName(name: string): string {
    return qualifiedTopicName(this.options.topology, this.options.applicationId, name)
  }

  store(name: string): StateStore | undefined {
    return this.#stores.get(name) ?? this.options.globalStores.get(name)
  }

  node(name: string): RunningNode {
    return this.#nodes.byName.get(name) as RunningNode
  }

  send(record: OutgoingRecord, sink?: string): void {
    // An async processor may finish after its task was closed, and its records must not become part of the next
    // transaction.
    if (this.#isCancelled) return
    if (sink !== undefined && this.fills.isMuted(record.topic)) return
    if (sink !== undefined) this.options.observer?.produced(sink, record)
    if (this.#captured === undefined) this.options.send(withSortTime(record, this.#chooseSortTime(record)))
    else this.#captured.push(record)
  }

  /** Returns the records that `action` sends, instead of sending them. */
  capture(action: () => void): OutgoingRecord[] {
    this.#captured = []
    try {
      action()
      return this.#captured
    } finally {
      this.#captured = undefined
    }
  }

  schedule(
    owner: RunningProcessor,
    { intervalMs, type, startMs }: { intervalMs: number; type: PunctuationType; startMs: number | undefined },
    callback: (timestamp: number) => void
  ): Cancellable {
    if (type === 'STREAM_TIME' && this.#links.length > 0 && !this.queues.isSorting) this.#followLinks()

    const time = startMs ?? (type === 'STREAM_TIME' ? 0 : this.options.now() + intervalMs)
    let isWaiting = false
    const scheduled = this.#punctuations[type].schedule({ owner, time, intervalMs }, (timestamp) => {
      // The calls of a punctuator that takes longer than its interval must not pile up.
      if (isWaiting && type === 'WALL_CLOCK_TIME') return

      isWaiting = true
      this.#beginWithoutRecord(timestamp, type === 'STREAM_TIME' ? timestamp : this.#time)
      this.agenda.enter(owner.gate, () => {
        isWaiting = false
        if (!scheduled.isCancelled) callback(timestamp)
      })
    })
    return scheduled
  }

  /** Throws, unless the failed record is to be skipped. */
  failed(error: unknown, node: string, advice?: string): void {
    // A child node has already reported this failure.
    if (error instanceof OdradekError && error.code === 'PROCESSING_FAILED') throw error

    const { record } = this.origin
    const where = record.topic === null ? 'a punctuation' : describeRecord(record)
    const message = `${node} failed on ${where}: ${messageOf(error)}${advice === undefined ? '' : `. ${advice}`}`
    this.#fail(processingFailed(message, error), this.origin.input(), node)
  }

  /** Returns undefined if the record's reader has to keep the order of arrival. */
  #chooseSortTime(record: OutgoingRecord): number | undefined {
    const { queues, origin } = this
    if (!this.sortTimes.isNeededIn(record.topic) || queues.isInOffsetOrder) return undefined
    if (this.#links.length === 0 || queues.isSorting) return this.sortTimes.next(record, origin.streamTime)
    // This task takes a backlog in any order of time. Only without state are its results independent of that order.
    return this.#stores.isEmpty && this.#nodes.userProcessors.length === 0 ? inheritedSortTime(origin) : undefined
  }

  /** Throws the failure, unless the application's handler skips the record, with or without a dead letter. */
  #fail(failure: OdradekError, record: RawRecord | undefined, node: string | undefined): void {
    if (this.options.onFailure === undefined) throw failure
    const deadLetter = this.options.onFailure(failure, record, node)
    if (deadLetter !== undefined) this.agenda.enter(this.gates.last, () => this.send(deadLetter))
  }

  /** Runs an action on behalf of the driver. A failure cancels the task's pending work. */
  #run<T>(action: () => T): T {
    assert(!this.agenda.isRunning, 'the driver of a task is not called by its nodes')
    this.agenda.isRunning = true
    // New work is ordered after the latest input record, regardless of which step ran last.
    this.agenda.sequence = this.#sequence
    this.origin.streamTime = this.#time

    try {
      return action()
    } catch (error) {
      throw this.#cancelFor(error)
    } finally {
      this.agenda.isRunning = false
    }
  }

  /** Drops all pending work, and returns the error for the caller to throw. */
  #cancelFor(error: unknown): unknown {
    this.agenda.cancel(error)
    this.#isFlushPending = false
    return error
  }

  /** Sets the origin for work that has no input record, such as a punctuation. */
  #beginWithoutRecord(timestamp: number, streamTime = this.#time): void {
    this.origin.record = { topic: null, partition: -1, offset: -1, timestamp, headers: noHeaders }
    this.origin.raw = undefined
    this.origin.streamTime = streamTime
  }

  /** The stream time that processors and their punctuators see. */
  get #time(): number {
    const { queues } = this
    if (!this.hasWatermark) return queues.streamTime
    const sortedTime = queues.isSorting ? queues.sortedTime : -1
    return Math.min(queues.streamTime, Math.max(this.watermark, this.#requestedWatermark, sortedTime))
  }

  /** Operators and stores see the record's timestamp, so a watermark has to keep their time from following it. */
  #onFutureRecord(timestamp: number): void {
    this.queues.future.save(timestamp, this.metadata)
    if (this.hasWatermark || this.#hasOwnWatermark) return
    this.#startWatermark()
    // The record must not overtake cached changes, which are older than the watermark.
    this.#flush()
  }

  /** Calls the punctuators that are due by stream time, and flushes a full cache. */
  #afterRecord(): void {
    const { agenda } = this
    const streamTime = this.#time
    const punctuations = this.#punctuations.STREAM_TIME
    if (punctuations.next <= streamTime) {
      this.#requestWatermark(streamTime)
      agenda.enter(this.gates.barrier, () => this.#punctuate(() => punctuations.call(streamTime)))
    } else if (!agenda.isEmpty) {
      // A processor that has not received the record yet may schedule a punctuation that is due immediately.
      for (const processor of this.#nodes.userProcessors) {
        if (!agenda.mustWait(processor.gate, NO_KEY)) continue
        agenda.defer(processor.gate, NO_KEY, () => punctuations.call(streamTime, processor))
      }
    }

    if (!this.#isFlushPending && this.#stores.isCacheFull) this.#flush()
  }

  #punctuate(call: () => boolean): void {
    if (this.options.observer === undefined) call()
    else this.options.observer.timePunctuation(call)
  }

  #flush(): void {
    const { agenda, gates } = this
    if (agenda.isEmpty && !this.#stores.hasHeldChanges) {
      this.#stores.flushUncached()
      return
    }

    this.#isFlushPending = true
    agenda.enter(gates.flush, () => agenda.runLoop(gates.flush, NO_KEY, this.#flushSteps()))
  }

  *#flushSteps(): Generator<void> {
    yield* this.#stores.flush()
    this.#isFlushPending = false
  }

  #startWatermark(): void {
    this.#hasOwnWatermark = !this.hasWatermark
    const watermark = this.metadata.getOrInsert(WATERMARK, this.streamTime)
    for (const processor of this.#nodes.processors) processor.watermark = watermark
  }

  /** Makes stream-time punctuators wait for the upstream tasks, and the records wait for the punctuators. */
  #followLinks(): void {
    if (!this.hasWatermark) {
      // The records since the start may be ahead of other upstream tasks.
      this.metadata.getOrInsert(WATERMARK, this.#startTime)
      this.hasWatermark = true
      this.#startWatermark()
    }
    if (!this.#links.every((topic) => this.#canSort(topic))) return
    const others = this.options.nodes
      .filter((node) => node.kind === 'source')
      .filter(({ topics }) => !topics.some((name) => this.#links.includes(this.topicName(name))))
    const hasOnlyTables = others.length > 0 && others.every((source) => this.#feedsTable(source))
    this.queues.sortLinks(this.#links, this.watermark, { hasOnlyTables })
  }

  /** The changes of a table must keep their order, and sort times follow the timestamps in the topic. */
  #canSort(topic: string): boolean {
    const { nodes, timestampExtractor = failOnInvalidTimestamp } = this.options
    const source = sourceFor(nodes, topic, (name) => this.topicName(name))
    if (source === undefined || (source.timestampExtractor ?? timestampExtractor) !== failOnInvalidTimestamp)
      return false
    return !this.#feedsTable(source)
  }

  #feedsTable(source: SourceNode): boolean {
    const readsTable = (node: TopologyNode): boolean =>
      node.kind === 'processor' && (node.supplier instanceof TableSource || node.supplier instanceof TableAggregate)
    return this.options.nodes.some((node) => readsTable(node) && node.parents.some((parent) => parent === source.name))
  }

  #requestWatermark(time: number): void {
    if (time <= Math.max(this.watermark, this.#requestedWatermark)) return
    this.#requestedWatermark = time
    this.#advanceOperators(time, { isIdle: false })
  }

  /** Advances stream time without a record. */
  #advanceStreamTime(time: number): void {
    this.queues.streamTime = Math.max(this.streamTime, time)
    this.queues.release(time)
    this.metadata.set(IDLE_TIME, time)
    this.#advanceOperators(time, { isIdle: true })
    this.#afterRecord()
  }

  /**
   * Each operator sees the new time only after the upstream operators have forwarded their changes. Unless the task is
   * idle, an operator advances no further than the timestamps that it has seen itself.
   */
  #advanceOperators(time: number, { isIdle }: { readonly isIdle: boolean }): void {
    const { agenda, gates } = this
    this.#sequence++
    agenda.sequence = this.#sequence

    const hasWatermark = this.hasWatermark || this.#hasOwnWatermark
    for (const processor of this.#nodes.processors) {
      if (!processor.hasOwnTime && !hasWatermark) continue
      agenda.enter(gates.barrier, () => {
        this.#beginWithoutRecord(time, time)
        if (processor.hasOwnTime && (isIdle || gates.followsCache(processor.gate))) this.#flush()
        agenda.enter(gates.barrier, () => {
          processor.watermark = Math.max(processor.watermark, time)
          if (processor.hasOwnTime) processor.advanceTime(isIdle ? time : -1)
        })
      })
    }
    if (!hasWatermark) return

    agenda.enter(gates.barrier, () => this.#punctuate(() => this.#punctuations.STREAM_TIME.call(time)))
    // The stores follow last, because operators and punctuators read the entries that expire now.
    agenda.enter(gates.barrier, () => {
      this.metadata.set(WATERMARK, Math.max(this.watermark, time))
      this.#stores.followWatermark()
    })
  }

  /**
   * The record that a write to the store belongs to. After an `await`, this is the record of the async call that uses
   * the store.
   */
  #originOfStore(store: string): Origin {
    if (this.agenda.isRunning || this.agenda.isEmpty) return this.origin
    return this.#nodes.processors.find((processor) => processor.isCallingWith(store))?.origin ?? this.origin
  }

  #queueSource(topic: string): QueueSource {
    const { nodes, serdes, timestampExtractor = failOnInvalidTimestamp } = this.options
    const found = sourceFor(nodes, topic, (name) => this.topicName(name))
    const node = found && this.#nodes.sources.get(found.name)
    if (found === undefined || node === undefined) throw topologyInvalid(`Task ${this.id} does not read ${topic}`)

    const isUserTopic = !found.topics.some((name) => this.options.topology.internalTopics.has(name))
    const key = resolveSerde(found.key, { ...serdes, isUserTopic }, 'key')
    const value = resolveSerde(found.value, { ...serdes, isUserTopic }, 'value')
    return { node, key, value, extract: inWholeMs(found.timestampExtractor ?? timestampExtractor) }
  }
}

/** Makes the extractor return whole milliseconds. As in Java, its failure always stops the application. */
function inWholeMs(extract: TimestampExtractor): (...args: Parameters<TimestampExtractor>) => number {
  if (extract === failOnInvalidTimestamp) return extract as () => number
  return (record, partitionTime) => {
    try {
      const time = requireSynchronous(extract(record, partitionTime), 'it') ?? -1
      // An invalid Date, like NaN, drops the record.
      const ms = Math.floor(
        typeof time === 'object' && !(time instanceof Date) ? readTime('Its result', time) : Number(time)
      )
      return ms < LONG_MAX ? ms : -1
    } catch (error) {
      const message = `The timestampExtractor failed on ${describeRecord(record)}: ${messageOf(error)}`
      throw processingFailed(`${message}. A negative result skips a record`, error)
    }
  }
}

/** The names of internal topics are prefixed with the application id. */
export function qualifiedTopicName(topology: TopologyBuilder, applicationId: string, name: string): string {
  return topology.internalTopics.has(name) ? `${applicationId}-${name}` : name
}

export function sourceFor(
  nodes: Iterable<TopologyNode>,
  topic: string,
  nameOf: (name: string) => string
): SourceNode | undefined {
  for (const node of nodes) {
    if (node.kind !== 'source') continue
    if (node.topics.some((name) => nameOf(name) === topic) || matches(node.pattern, topic)) return node
  }
  return undefined
}

/** True for the stores of windows, stream joins and versioned tables. */
export function hasExpiringStores(stores: Iterable<StoreBuilder>): boolean {
  return [...stores].some(({ retentionMs, historyMs }) => (retentionMs ?? historyMs) !== undefined)
}

export function connectedStores(
  topology: TopologyBuilder,
  nodes: Iterable<TopologyNode>,
  isGlobal = false
): Set<StoreBuilder> {
  const builders = new Set<StoreBuilder>()
  for (const node of nodes) {
    if (node.kind !== 'processor') continue
    for (const name of node.stores) {
      const builder = topology.stores.get(name) ?? (isGlobal ? topology.globalStores.get(name) : undefined)
      if (builder !== undefined) builders.add(builder)
    }
  }
  return builders
}
