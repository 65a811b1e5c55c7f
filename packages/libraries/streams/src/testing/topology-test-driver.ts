// Runs a topology without a cluster: when a call returns, the whole topology has processed the record, including
// internal topics. Every topic has one partition, and time does not pass unless the test advances it. After an async
// call the driver keeps later input in a backlog as long as its results could differ from those of synchronous
// functions.

import { type DurationInput, readDuration, readTime, type TimeInput } from '@odradek/base'
import { buffer, type Deserializer, type Serializer } from '@odradek/client'
import type { MetricsSnapshot } from '@odradek/client/internal'
import type { ReadableTopic, WritableTopic } from '../dsl/options.ts'
import { topologyInvalid } from '../errors.ts'
import { CustomMetrics } from '../processor/custom-metrics.ts'
import { GlobalTask } from '../processor/global-task.ts'
import type { OutgoingRecord } from '../processor/record.ts'
import { GLOBAL, StreamTask, sourceFor } from '../processor/task.ts'
import type { TaskOptions } from '../processor/task-options.ts'
import type { ProcessorWrapper, TimestampExtractor } from '../processor/types.ts'
import { chooseDslStores, type StreamsOptions } from '../runtime/options.ts'
import { defaultGuarantee, defaults, mergeAppConfigs, parseSetting } from '../runtime/settings.ts'
import type { DefaultSerdes } from '../serdes/serde-source.ts'
import { CACHE_BYTES_MAX } from '../state/change-cache.ts'
import { CustomStorage } from '../state/custom-storage.ts'
import type {
  KeyValueStoreWithHeaders,
  SessionStoreWithHeaders,
  WindowStoreWithHeaders
} from '../state/headers-store.ts'
import type { KeyValueStore, ReadOnlyKeyValueStore, TimestampedKeyValueStore } from '../state/key-value-store.ts'
import { plainSessions, plainValues, withHeaders, withoutHeaders } from '../state/plain-values.ts'
import type { ReadOnlySessionStore } from '../state/session-store.ts'
import type { StateStore } from '../state/state-store.ts'
import { MemoryStorage } from '../state/task-storage.ts'
import type { VersionedKeyValueStore } from '../state/versioned-store.ts'
import type { ReadOnlyWindowStore, TimestampedWindowStore } from '../state/window-store.ts'
import { decideOnFailure, handlesFailures } from '../thread/failed-records.ts'
import { requireExplicitNames } from '../topology/explicit-names.ts'
import type { Topology } from '../topology/topology.ts'
import type { TopologyNode } from '../topology/topology-builder.ts'
import { OutputQueue, type RecordBytes } from './output-queue.ts'
import { TestInputTopic, TestOutputTopic } from './test-topics.ts'

export interface TopologyTestDriverOptions
  extends DefaultSerdes,
    Pick<
      StreamsOptions,
      | 'appConfigs'
      | 'dslStoreFormat'
      | 'dslStoreSuppliers'
      | 'ensureExplicitInternalResourceNaming'
      | 'onRecordFailure'
      | 'maxInFlightCallsPerTask'
      | 'streamTimeIdleAdvanceMs'
      | 'errorsDeadLetterQueueTopicName'
    > {
  /** Part of the names of internal topics. Default: `test`. */
  readonly applicationId?: string
  readonly timestampExtractor?: TimestampExtractor
  readonly processorWrapper?: ProcessorWrapper
  /** The initial wall-clock time, in ms. Default 0. */
  readonly startMs?: TimeInput
  /** The interval of the search for unmatched records of joins. Default: with every record. */
  readonly emitIntervalMs?: DurationInput
  /**
   * The cache only merges changes by a single record, because the driver commits after every record. Default 10 485
   * 760; 0 turns it off.
   */
  readonly statestoreCacheMaxBytes?: number
}

export interface InputOptions<K, V> {
  readonly key?: Serializer<K>
  readonly value?: Serializer<V>
  readonly startTimestamp?: TimeInput
  readonly autoAdvanceMs?: DurationInput
}

export interface OutputOptions<K, V> {
  readonly key?: Deserializer<K>
  readonly value?: Deserializer<V>
}

interface Input {
  /** True if the input may start while earlier records are still waiting for async calls. */
  readonly canOverlap: boolean
  readonly apply: () => void
}

/** The driver has no changelogs to continue from, so its commits move no checkpoint. */
const noCheckpoints = new Map<string, string>()

export class TopologyTestDriver {
  readonly #task: StreamTask | undefined
  readonly #global: GlobalTask
  readonly #nodes: readonly TopologyNode[]
  #sent: OutgoingRecord[] = []
  readonly #outputs = new Map<string, OutputQueue>()
  readonly #offsets = new Map<string, number>()
  /** Caches whether the topology reads each topic. */
  readonly #reads = new Map<string, boolean>()
  /**
   * `#now` is the test's clock. `#taskNow` is the tasks' clock, which catches up with it as the backlog is processed.
   */
  #now: number
  #taskNow: number
  readonly #backlog: Input[] = []
  #backlogStart = 0
  /** The topology reads a topic that it writes, so a record is not finished before its results have been read back. */
  #hasFeedback = false
  /** The failure of an async call, kept until a method of the driver throws it. */
  #failure: { readonly error: unknown } | undefined
  #changed: PromiseWithResolvers<void> | undefined
  readonly #metrics = CustomMetrics.forTest(() => this.#now)
  readonly #storage = new CustomStorage('0_0', new MemoryStorage())
  readonly #globalStorage = new CustomStorage(GLOBAL, new MemoryStorage())

  constructor(
    topology: Topology,
    {
      applicationId = 'test',
      startMs = 0,
      emitIntervalMs = 0,
      statestoreCacheMaxBytes = CACHE_BYTES_MAX,
      ...options
    }: TopologyTestDriverOptions = {}
  ) {
    const { builder } = topology
    this.#now = readTime('startMs', startMs)
    this.#taskNow = this.#now
    if (options.ensureExplicitInternalResourceNaming) requireExplicitNames(builder)
    const format = parseSetting('dsl.store.format', options.dslStoreFormat)
    const settings = {
      'application.id': applicationId,
      'dsl.store.format': format,
      'processing.guarantee': defaultGuarantee(builder.stores.size > 0),
      'max.in.flight.calls.per.task': parseSetting('max.in.flight.calls.per.task', options.maxInFlightCallsPerTask),
      'stream.time.idle.advance.ms': parseSetting('stream.time.idle.advance.ms', options.streamTimeIdleAdvanceMs),
      'statestore.cache.max.bytes': statestoreCacheMaxBytes,
      'errors.dead.letter.queue.topic.name': options.errorsDeadLetterQueueTopicName ?? ''
    }
    const common = {
      ...options,
      applicationId,
      appConfigs: mergeAppConfigs(options.appConfigs, settings),
      metrics: this.#metrics,
      topology: builder,
      dslStores: chooseDslStores({ ...defaults, ...settings }, options.dslStoreSuppliers),
      serdes: { key: options.key, value: options.value },
      emitIntervalMs: readDuration('emitIntervalMs', emitIntervalMs),
      openStorage: this.#storage.open.bind(this.#storage),
      callsMax: settings['max.in.flight.calls.per.task'],
      onReady: () => this.#onReady(),
      now: () => this.#taskNow
    }
    this.#global = new GlobalTask(common)
    this.#global.open(this.#globalStorage, common)
    this.#global.start()
    this.#nodes = builder.groups().flatMap(({ nodes, isGlobal }) => (isGlobal ? [] : nodes))
    if (this.#nodes.length === 0) return
    const handling = { onRecordFailure: options.onRecordFailure, settings: { ...defaults, ...settings } }
    const onFailure: TaskOptions['onFailure'] = (error, record, node) =>
      decideOnFailure(handling, error, { record, node })
    const task = new StreamTask({
      ...common,
      id: '0_0',
      nodes: this.#nodes,
      globalStores: this.#global,
      cache: { maxBytes: statestoreCacheMaxBytes, usedBytes: 0 },
      idleAdvanceMs: settings['stream.time.idle.advance.ms'],
      send: (record) => void this.#sent.push(record),
      ...(handlesFailures(handling) && { onFailure, keepsRawRecords: true })
    })
    this.#task = task
    this.#hasFeedback = this.#writesOwnInput(task)
    task.start()
  }

  /**
   * Creates a test input topic, whose `pipeInput(key, value, { timestamp, headers })` writes a record. The default
   * timestamp is the driver's clock, which starts at `startMs` (0).
   */
  createInputTopic<K = Uint8Array | string, V = Uint8Array | string>(
    topic: string | WritableTopic<K, V>,
    { key, value, startTimestamp = this.#now, autoAdvanceMs = 0 }: InputOptions<K, V> = {}
  ): TestInputTopic<K, V> {
    const typed = typeof topic === 'string' ? undefined : topic
    const name = typed?.name ?? (topic as string)
    const plain = { serialize: (given: unknown) => given as Uint8Array | string }
    const settings = {
      key: key ?? typed?.key ?? plain,
      value: value ?? typed?.value ?? plain,
      startTimestamp: readTime('startTimestamp', startTimestamp),
      autoAdvanceMs: readDuration('autoAdvanceMs', autoAdvanceMs)
    }
    return new TestInputTopic<K, V>(name, settings, (record) => this.#pipe(name, record))
  }

  /**
   * Creates a test output topic, with `readValue()`, `readKeyValue()`, `readRecord()`, `readValuesToList()`,
   * `readKeyValuesToList()` and `readRecordsToList()`.
   */
  createOutputTopic<K = Buffer, V = Buffer>(
    topic: string | ReadableTopic<K, V>,
    { key, value }: OutputOptions<K, V> = {}
  ): TestOutputTopic<K, V> {
    const typed = typeof topic === 'string' ? undefined : topic
    const name = typed?.name ?? (topic as string)
    const bytes = buffer() as Deserializer<unknown>
    const serdes = { key: key ?? typed?.key ?? bytes, value: value ?? typed?.value ?? bytes }
    return new TestOutputTopic<K, V>(name, serdes as ConstructorParameters<typeof TestOutputTopic<K, V>>[1], () =>
      this.#outputQueue(name)
    )
  }

  /** Advances the wall clock, and calls each wall-clock punctuator that is due once. */
  advanceWallClockTime(duration: DurationInput): void {
    const ms = readDuration('advanceWallClockTime()', duration)
    this.#now += ms
    const punctuate = (): void => {
      this.#taskNow += ms
      this.#global.punctuate()
      this.#task?.punctuateWallClock()
      this.#task?.flush()
    }
    const followClock = (): void => {
      this.#task?.followWallClock(() => 0)
      this.#task?.flush()
    }
    for (const apply of [punctuate, followClock]) this.#submit({ canOverlap: false, apply })
  }

  /**
   * Resolves when all async calls have ended and all input has been processed. Rejects with a failure that stops the
   * topology. With repartition topics the driver finishes one input record at a time.
   */
  async settle(): Promise<void> {
    while (this.#failure === undefined && (this.#task?.isBusy || !this.#global.isIdle)) {
      this.#changed ??= Promise.withResolvers()
      await this.#changed.promise
    }
    this.#throwFailure()
  }

  /** The metrics that processors have added. */
  metrics(): MetricsSnapshot {
    return this.#metrics.metrics()
  }

  /** The names of the topics that the topology has written to, including internal topics. */
  producedTopicNames(): Set<string> {
    return new Set(this.#outputs.keys())
  }

  getStateStore(name: string): StateStore | undefined {
    return this.#task?.store(name) ?? this.#global.get(name)
  }

  getAllStateStores(): Map<string, StateStore> {
    return new Map([...(this.#task?.stores() ?? []), ...this.#global.stores()])
  }

  /** Returns a key-value store. A table's values are returned without their timestamps. */
  getKeyValueStore<K, V>(
    name: string
  ): ReadOnlyKeyValueStore<K, V> & Partial<Pick<KeyValueStore<K, V>, 'put' | 'delete'>> {
    return plainValues(this.#store(name)) as KeyValueStore<K, V>
  }

  getTimestampedKeyValueStore<K, V>(name: string): TimestampedKeyValueStore<K, V> {
    return withoutHeaders(this.#store(name)) as TimestampedKeyValueStore<K, V>
  }

  getVersionedKeyValueStore<K, V>(name: string): VersionedKeyValueStore<K, V> {
    return this.#store(name) as VersionedKeyValueStore<K, V>
  }

  getWindowStore<K, V>(name: string): ReadOnlyWindowStore<K, V> {
    return plainValues(this.#store(name)) as ReadOnlyWindowStore<K, V>
  }

  getTimestampedWindowStore<K, V>(name: string): TimestampedWindowStore<K, V> {
    return withoutHeaders(this.#store(name)) as TimestampedWindowStore<K, V>
  }

  getTimestampedKeyValueStoreWithHeaders<K, V>(name: string): KeyValueStoreWithHeaders<K, V> {
    return withHeaders(this.#store(name)) as KeyValueStoreWithHeaders<K, V>
  }

  getTimestampedWindowStoreWithHeaders<K, V>(name: string): WindowStoreWithHeaders<K, V> {
    return withHeaders(this.#store(name)) as WindowStoreWithHeaders<K, V>
  }

  getSessionStoreWithHeaders<K, V>(name: string): SessionStoreWithHeaders<K, V> {
    return withHeaders(this.#store(name)) as SessionStoreWithHeaders<K, V>
  }

  getSessionStore<K, V>(name: string): ReadOnlySessionStore<K, V> {
    return plainSessions(this.#store(name))
  }

  close(): void {
    this.#dropBacklog()
    void this.#task?.close()
    void this.#global.close()
    this.#changed?.resolve()
    for (const storage of [this.#storage, this.#globalStorage]) void storage.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  #store(name: string): StateStore {
    const store = this.getStateStore(name)
    if (store === undefined)
      throw topologyInvalid(
        `The topology has no store named ${name}: it has ${[...this.getAllStateStores().keys()].join(', ') || 'none'}`
      )
    return store
  }

  #outputQueue(topic: string): OutputQueue {
    let records = this.#outputs.get(topic)
    if (records === undefined) {
      records = new OutputQueue()
      this.#outputs.set(topic, records)
    }
    return records
  }

  #pipe(topic: string, record: RecordBytes): void {
    const isGlobal = this.#global.has(topic)
    if (!isGlobal && !this.#isRead(topic)) throw topologyInvalid(`The topology does not read ${topic}`)
    const { agenda } = this.#task ?? {}
    // Synchronous topologies never need the backlog.
    if (!isGlobal && agenda?.isEmpty && !agenda.isRunning && this.#backlog.length === 0 && this.#global.isIdle) {
      this.#throwFailure()
      this.#take(topic, record)
      this.#work()
      this.#throwFailure()
    } else this.#submit({ canOverlap: !isGlobal && !this.#hasFeedback, apply: () => this.#take(topic, record) })
  }

  #take(topic: string, { key, value, timestamp, headers }: RecordBytes): void {
    const isRead = this.#isRead(topic)
    if (!isRead && !this.#global.has(topic)) return
    const offset = this.#offsets.get(topic) ?? 0
    const record = { topic, partition: 0, offset, timestamp: timestamp ?? this.#taskNow, key, value, headers }
    if (isRead) this.#task?.queues.add(record)
    if (this.#global.has(topic)) {
      this.#global.add(record)
      this.#global.work()
    }
    this.#offsets.set(topic, offset + 1)
  }

  #isRead(topic: string): boolean {
    let isRead = this.#reads.get(topic)
    if (isRead === undefined) {
      isRead = sourceFor(this.#nodes, topic, (name) => this.#task?.topicName(name) ?? name) !== undefined
      this.#reads.set(topic, isRead)
    }
    return isRead
  }

  #writesOwnInput(task: StreamTask): boolean {
    const written = this.#nodes.flatMap((node) =>
      node.kind === 'sink' && typeof node.topic === 'string' ? [task.topicName(node.topic)] : []
    )
    return written.some((topic) => this.#isRead(topic) || this.#global.has(topic))
  }

  #submit(input: Input): void {
    this.#throwFailure()
    this.#backlog.push(input)
    // A function of the topology may pipe a record, which then follows the current one.
    if (this.#task?.agenda.isRunning) return
    this.#work()
    this.#throwFailure()
  }

  #onReady(): void {
    this.#work()
    this.#changed?.resolve()
    this.#changed = undefined
  }

  #throwFailure(): void {
    const failure = this.#failure
    if (failure === undefined) return
    this.#failure = undefined
    this.#task?.agenda.reopen()
    throw failure.error
  }

  #dropBacklog(): void {
    this.#backlog.length = 0
    this.#backlogStart = 0
  }

  #work(): void {
    try {
      while (this.#step()) {}
      if (this.#task?.isBusy || !this.#global.isIdle) return
      while (this.#task?.removeExpired()) {}
      this.#storage.commit(noCheckpoints)
      this.#globalStorage.commit(noCheckpoints)
    } catch (error) {
      this.#task?.agenda.cancel(error)
      this.#dropBacklog()
      this.#taskNow = this.#now
      this.#failure ??= { error }
    }
  }

  /** Returns false when all work is done or has to wait. */
  #step(): boolean {
    const task = this.#task
    if (!this.#global.isIdle) this.#global.work()
    task?.runDueSteps()
    const isBusy = task?.isBusy === true
    if (!isBusy || !this.#hasFeedback) this.#capture()
    if (!this.#global.isIdle || (isBusy && this.#hasFeedback)) return false
    if (task?.queues.hasRecords) {
      if (!task.process()) return false
      task.flush()
      return true
    }
    const input = this.#backlog[this.#backlogStart]
    if (input === undefined || (isBusy && !input.canOverlap)) return false
    if (++this.#backlogStart === this.#backlog.length) this.#dropBacklog()
    input.apply()
    return true
  }

  /** Stores sent records for reading, and passes them back to the topology when it reads their topic. */
  #capture(): void {
    if (this.#sent.length === 0) return
    const sent = this.#sent
    this.#sent = []
    for (const record of sent) {
      const { partition, topic } = record
      const chosen = typeof partition === 'function' ? partition(1) : partition
      for (let copies = Array.isArray(chosen) ? chosen.length : 1; copies > 0; copies--) {
        this.#outputQueue(topic).push(record)
        this.#take(topic, record)
      }
    }
    // Passing a record back to the topology may have produced a dead letter.
    this.#capture()
  }
}
