// Reads all partitions of the topics of global stores for as long as the application runs. All global stores are loaded
// before the first task starts. A store on disk is written together with a checkpoint (the topic's id and offsets), and
// resumes from that checkpoint after a restart. While a running instance rebuilds a store, its tasks wait.

import { assert, type Uuid } from '@odradek/base'
import {
  type Admin,
  type CallOptions,
  type Consumer,
  type ConsumerOptions,
  type ConsumerRecords,
  type Kafka,
  KafkaError,
  type TopicPartition
} from '@odradek/client'
import type { ClientMetric } from '@odradek/client/internal'
import { type GuardedReader, listEpochEnds, partitionKey, RebuildHistory, workTracker } from '@odradek/client/internal'
import { sleep, type World } from '@odradek/world'
import { topologyInvalid } from '../errors.ts'
import { TaskMetrics } from '../metrics/task-metrics.ts'
import type { ThreadMetrics } from '../metrics/thread-metrics.ts'
import { type GlobalOptions, GlobalTask } from '../processor/global-task.ts'
import { TableSource } from '../processor/table-functions.ts'
import { GLOBAL, type StreamTask } from '../processor/task.ts'
import type { StateRestoreListener } from '../runtime/options.ts'
import type { CheckpointDetails, PartitionEvidence } from '../state/checkpoint.ts'
import { CustomStorage } from '../state/custom-storage.ts'
import type { StateFolder } from '../state/disk/state-folder.ts'
import type { Checkpoints, TaskStorage } from '../state/task-storage.ts'
import { CHECK_INTERVAL_MS, TimeSlices } from '../thread/time-slices.ts'
import { type Progress, RestoreWriter, UNWRITTEN_BYTES_MAX } from './restore-writer.ts'
import { listEndOffsets } from './restorer.ts'
import { guardReader, RENEW_MS, verifyState } from './verify-state.ts'

interface GlobalStoresOptions extends GlobalOptions {
  readonly admin: Admin
  readonly folder: StateFolder
  readonly consumer: ConsumerOptions
  /** Called at startup, when the name of the instance is known. */
  readonly createThreadMetrics: () => ThreadMetrics
  /** The tasks of all threads, which read the global stores. */
  readonly tasks: () => readonly StreamTask[]
  readonly onError: (error: unknown) => void
}

interface Checkpoint {
  /** The topic's name and id. The id changes when the topic is deleted and recreated. */
  readonly topic: string
  /** The next offset of each partition. */
  readonly offsets: number[]
}

/** The offsets of a topic's partitions, as the brokers reported them at the wall-clock time `atMs`. */
interface TopicEvidence {
  readonly topicId: string | undefined
  readonly partitions: readonly Omit<PartitionEvidence, 'offset'>[]
  readonly atMs: number
}

interface Reading {
  readonly consumer: Consumer
  readonly reader: GuardedReader
  readonly topicPartitions: readonly TopicPartition[]
  readonly ends: ReadonlyMap<string, number>
}

/** Each disk write copies the pages that it touches, so changes are buffered for this long, unless they use too much memory. */
const WRITE_MS = 10_000
const RETRY_MS = 100

export class GlobalStores {
  readonly task: GlobalTask
  readonly #consumer: Consumer | undefined
  readonly #world: World
  readonly #slices: TimeSlices
  readonly #history: RebuildHistory
  readonly #options: GlobalStoresOptions
  /** By topic. */
  readonly #checkpoints = new Map<string, Checkpoint>()
  #storage: TaskStorage | undefined
  #writer: RestoreWriter | undefined
  #metrics: { readonly thread: ThreadMetrics; readonly task: TaskMetrics } | undefined
  #opening: Promise<void> | undefined
  #nextWriteMs = 0
  #nextRenewalMs = 0
  readonly #closing = new AbortController()
  /** False after a failure, because the failed processor may have left its store partly updated. */
  #isWritable = false
  #loop: Promise<void> | undefined

  constructor(kafka: Kafka, world: World, options: GlobalStoresOptions) {
    this.#world = world
    this.#slices = new TimeSlices(world)
    this.#history = new RebuildHistory(world)
    this.#options = options
    this.task = new GlobalTask(options)
    if (this.task.topics.length === 0) return
    this.#consumer = kafka.consumer({ ...options.consumer, autoOffsetReset: 'earliest', allowAutoCreateTopics: false })
  }

  get #isClosing(): boolean {
    return this.#closing.signal.aborted
  }

  /** Resolves when the stores have everything up to the current end of the topics. */
  async start(listener: StateRestoreListener | undefined): Promise<void> {
    const consumer = this.#consumer
    if (consumer === undefined) return

    for (const topic of this.task.topics) {
      if ((await consumer.partitionsFor(topic)).length === 0)
        throw topologyInvalid(`The topic ${topic} of a global table does not exist: create it first`)
    }
    if (this.#isClosing) return

    this.#opening = this.#open()
    await this.#opening
    if (this.#isClosing) return

    await this.#loadAndFollow(consumer, listener).catch((error) => {
      if (!this.#isClosing) throw error
    })
  }

  async #loadAndFollow(consumer: Consumer, listener: StateRestoreListener | undefined): Promise<void> {
    let reading = await this.#seekToStores(consumer)
    this.task.start()
    if (!(await this.#finishRecords())) return
    this.#isWritable = true

    // Startup completes when the stores have reached the end offsets that were read when it began.
    await this.#load(reading, listener)
    if (reading.reader.stale.length > 0) reading = await this.#rebuild(reading, listener)
    await this.#write()
    this.#loop = this.#run(reading, listener)
  }

  /** Reads each partition from its checkpoint, if the checkpoint is still valid. */
  async #seekToStores(consumer: Consumer): Promise<Reading> {
    const { signal } = this.#closing
    const { admin } = this.#options
    const atMs = this.#world.clock.now()
    const described = await admin.describeTopics(this.task.topics, { signal })
    const topicPartitions = [...described].flatMap(([topic, { partitions }]) =>
      partitions.map((_, partition) => ({ topic, partition }))
    )
    const findEpoch = ({ topic, partition }: TopicPartition) => this.#details(topic).leaderEpochs[partition] ?? -1
    const [begins, ends, epochEnds] = await Promise.all([
      consumer.beginningOffsets(topicPartitions, { signal }),
      consumer.endOffsets(topicPartitions, { signal }),
      listEpochEnds(
        consumer,
        topicPartitions.map((each) => ({ ...each, leaderEpoch: findEpoch(each) })),
        { signal }
      )
    ])

    for (const [topic, { topicId, partitions }] of described) {
      const offsets = partitions
        .map((_, partition) => partitionKey(topic, partition))
        .map((key) => ({
          startOffset: begins.get(key) ?? 0,
          endOffset: ends.get(key) ?? 0,
          epochEndOffset: epochEnds.get(key)
        }))
      await this.#resume(topic, { topicId, partitions: offsets, atMs })
    }

    consumer.assign(topicPartitions)
    const reader = guardReader(admin, { consumer, history: this.#history }, signal)
    for (const each of topicPartitions) {
      const offset = this.#checkpoints.get(each.topic)?.offsets[each.partition] ?? 0
      reader.seek(each, { offset, leaderEpoch: findEpoch(each) }, this.#details(each.topic).freshness(each.partition))
    }
    return { consumer, reader, topicPartitions, ends }
  }

  /** Verifies the stores again after their reader has stopped, and loads them. After a failure the tasks keep waiting. */
  async #rebuild(stopped: Reading, listener: StateRestoreListener | undefined): Promise<Reading> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.task.rebuilding = promise
    await this.#awaitIdleTasks()

    const message = 'The global stores cannot be rebuilt yet'
    const waiter = workTracker(stopped.consumer).waiter({
      kind: 'global store',
      message,
      loggerName: 'odradek.streams'
    })
    let reading = stopped
    while (reading.reader.stale.length > 0) {
      for (const { topic, reason } of reading.reader.stale) {
        // A reset alone may leave the store valid, so it must not hide the reason of another partition.
        if (reason !== 'reset') this.#details(topic).staleReason = reason
      }
      try {
        reading = await this.#seekToStores(reading.consumer)
      } catch (error) {
        if (this.#isClosing || !(error instanceof KafkaError && error.retriable)) throw error
        waiter.report(error)
        await sleep(this.#world, RETRY_MS, this.#closing.signal)
        continue
      }
      waiter.end()
      await this.#load(reading, listener)
      this.#closing.signal.throwIfAborted()
    }

    this.task.rebuilding = undefined
    resolve()
    return reading
  }

  /** Records that are in progress or in a cache may still reach a join. A commit flushes the caches. */
  async #awaitIdleTasks(): Promise<void> {
    const isActive = (task: StreamTask): boolean =>
      !task.isCancelled && (task.isBusy || [...task.caches()].some(([, cache]) => !cache.isEmpty))
    for (;;) {
      const active = this.#options.tasks().filter(isActive)
      if (active.length === 0) return
      for (const task of active) task.wantsCommit = true
      await sleep(this.#world, RETRY_MS, this.#closing.signal)
    }
  }

  #details(topic: string): CheckpointDetails {
    assert(this.#storage !== undefined, 'the stores are open')
    return this.#storage.details(this.#storeForTopic({ topic }))
  }

  async #open(): Promise<void> {
    const { folder, createThreadMetrics, onFailure } = this.#options
    this.#storage = new CustomStorage(GLOBAL, await folder.openGlobal())
    const thread = createThreadMetrics()
    const task = new TaskMetrics(thread)
    this.task.open(this.#storage, {
      observer: task,
      timeSlicer: this.#slices,
      onReady: this.#slices.wake,
      onDropped: () => task.dropped.record(1),
      onFailure(error, record, node) {
        if (onFailure === undefined) throw error
        onFailure(error, record, node)
        task.dropped.record(1)
        return undefined
      }
    })
    for (const [name, store] of this.task.stores()) task.watch(store, this.#storage.isOnDisk(name))
    thread.tick()
    this.#metrics = { thread, task }
  }

  /**
   * As in Java, the global task reports metrics for its stores, sources and dropped records, but no thread or topic
   * metrics.
   */
  metrics(): ClientMetric[] {
    if (this.#metrics === undefined || this.#isClosing) return []
    this.#metrics.thread.tick()
    return [...this.#metrics.task.read({ id: GLOBAL, queues: { size: 0 } })].filter(
      ({ group, name }) =>
        group === 'stream-state-metrics' ||
        group === 'stream-processor-node-metrics' ||
        name.startsWith('dropped-records')
    )
  }

  /** undefined without global stores. */
  consumerInstanceId(options: CallOptions): Promise<Uuid> | undefined {
    return this.#consumer?.clientInstanceId(options)
  }

  /**
   * Resumes from the checkpoint of the topic's store, or empties the store if the checkpoint does not match the topic.
   */
  async #resume(topic: string, { topicId, partitions, atMs }: TopicEvidence): Promise<void> {
    const name = this.#storeForTopic({ topic })
    const storage = this.#storage as TaskStorage
    const running = this.#checkpoints.get(topic)
    const [stored, ...numbers] = running
      ? [running.topic, ...running.offsets]
      : (storage.readCheckpoint(name)?.split(' ') ?? [])
    const offsets = numbers.map(Number)
    const current = `${topic}:${topicId}`
    const details = storage.details(name)
    const local = {
      name,
      topic,
      details,
      topicId: { stored, current },
      partitions: Array.from({ length: Math.max(offsets.length, partitions.length) }, (_, at) => ({
        ...(partitions.at(at) ?? { startOffset: 0, endOffset: 0 }),
        offset: offsets[at] ?? 0
      })),
      onOverrun: () => this.#history.onLate(topic, 'retention'),
      clear: () => {
        storage.clear(name)
        this.task.get(name)?.onCleared?.()
      }
    }
    const isReused = await verifyState({ admin: this.#options.admin, world: this.#world }, local, this.#closing.signal)
    details.onEndOffsets(
      partitions.map(({ endOffset }) => endOffset),
      atMs
    )
    const resumed = partitions.map(({ startOffset }, at) => Math.max(startOffset, isReused ? (offsets[at] ?? 0) : 0))
    details.leaderEpochs = resumed.map((offset, at) => (offset === offsets[at] ? (details.leaderEpochs[at] ?? -1) : -1))
    this.#checkpoints.set(topic, { topic: current, offsets: resumed })
  }

  /** Records in the checkpoints that the stores are up to date, even if their topics get no records. */
  async #renewCheckpoints(consumer: Consumer): Promise<void> {
    const { clock } = this.#world
    this.#nextRenewalMs = Number.POSITIVE_INFINITY
    if (this.#storage?.offsetSum === undefined) return

    const nowMs = clock.now()
    // After a failure the checkpoints keep their earlier time, which is safe.
    const ends = await listEndOffsets(this.#options.admin, consumer.assignment(), {
      signal: this.#closing.signal
    }).catch(() => undefined)
    for (const [topic, { offsets }] of ends === undefined ? [] : this.#checkpoints) {
      const endOffsets = offsets.map((_, partition) => ends?.get(partitionKey(topic, partition)) ?? 0)
      this.#storage.details(this.#storeForTopic({ topic })).onEndOffsets(endOffsets, nowMs)
    }
    this.#nextRenewalMs = clock.monotonicMs() + RENEW_MS
  }

  /** The positions include trailing transaction markers, which would look like missed records after a restart. */
  #advanceCheckpoints(reader: GuardedReader): void {
    for (const [topic, { offsets }] of this.#checkpoints) {
      const positions = offsets.map((_, partition) => reader.position({ topic, partition }))
      for (const [partition, { offset }] of positions.entries()) offsets[partition] = offset
      this.#details(topic).leaderEpochs = positions.map(({ leaderEpoch }) => leaderEpoch)
    }
  }

  async #write(): Promise<void> {
    if (!this.#isWritable || !this.task.isIdle || this.#writer?.isBusy) return
    await this.#writer?.flush(this.#prepareCheckpoints())
    this.#nextWriteMs = this.#world.clock.monotonicMs() + WRITE_MS
  }

  #prepareCheckpoints(): Checkpoints {
    const checkpoints = new Map<string, string>()
    for (const [topic, checkpoint] of this.#checkpoints) {
      const store = this.#storeForTopic({ topic })
      this.#storage?.details(store).onPosition(checkpoint.offsets)
      checkpoints.set(store, [checkpoint.topic, ...checkpoint.offsets].join(' '))
    }
    return checkpoints
  }

  /**
   * The progress of the global tables. Other global stores cannot be staged, because a user's processor may read them.
   */
  #tableProgress(lags: ReadonlyMap<string, number>): Progress[] {
    const { topology, processorWrapper } = this.#options
    if (processorWrapper !== undefined) return []
    const tables = [...topology.nodes.values()].flatMap((node) =>
      node.kind === 'processor' && node.supplier instanceof TableSource ? [...node.stores] : []
    )
    return [...this.#checkpoints]
      .map(([topic, { offsets }]) => ({
        store: this.#storeForTopic({ topic }),
        position: offsets.reduce((sum, offset) => sum + offset, 0),
        lag: lags.get(topic) ?? 0
      }))
      .filter(({ store }) => tables.includes(store))
  }

  /** Returns early if the reader finds a stale partition. */
  async #load(reading: Reading, listener: StateRestoreListener | undefined): Promise<void> {
    const { reader, topicPartitions, ends } = reading
    /** The partitions that have not reached their end offset, with the number of records restored so far. */
    const loading = new Map<TopicPartition, number>()
    const endOffset = ({ topic, partition }: TopicPartition): number => ends.get(partitionKey(topic, partition)) ?? 0
    for (const topicPartition of topicPartitions) {
      const begin = reader.position(topicPartition).offset
      if (begin >= endOffset(topicPartition)) continue
      loading.set(topicPartition, 0)
      reader.expect(topicPartition, endOffset(topicPartition))
      listener?.onRestoreStart?.(topicPartition, this.#storeForTopic(topicPartition), begin, endOffset(topicPartition))
    }

    this.#writer = new RestoreWriter(this.#storage as TaskStorage)
    while (loading.size > 0 && !this.#isClosing) {
      const records = await this.#read(reader)
      if (reader.stale.length > 0) return
      const positions = new Map<TopicPartition, number>()
      const lags = new Map<string, number>()
      for (const topicPartition of loading.keys()) {
        const { topic } = topicPartition
        const position = reader.position(topicPartition).offset
        positions.set(topicPartition, position)
        lags.set(topic, (lags.get(topic) ?? 0) + Math.max(0, endOffset(topicPartition) - position))
      }
      if (this.#isClosing) return
      await this.#writer.write(this.#prepareCheckpoints(), this.#tableProgress(lags))

      for (const [topicPartition, position] of positions) {
        const { length } = records.records(topicPartition)
        const before = loading.get(topicPartition) ?? 0
        loading.set(topicPartition, before + length)

        if (length > 0)
          listener?.onBatchRestored?.(topicPartition, this.#storeForTopic(topicPartition), position - 1, length)
        if (position < endOffset(topicPartition)) continue
        loading.delete(topicPartition)
        listener?.onRestoreEnd?.(topicPartition, this.#storeForTopic(topicPartition), before + length)
      }
    }
  }

  #storeForTopic({ topic }: { readonly topic: string }): string {
    return [...this.#options.topology.sourceChangelogs].find(([, source]) => source === topic)?.[0] ?? ''
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await Promise.allSettled([this.#opening, this.#loop])
    await this.#consumer?.close()
    for (const step of [() => this.#write(), () => this.task.close(), () => this.#storage?.close()]) {
      try {
        await step()
      } catch (error) {
        this.#world.logger.log('ERROR', 'odradek.streams', 'The global stores failed while closing', error)
      }
      this.#isWritable = false
    }
  }

  async #run(first: Reading, listener: StateRestoreListener | undefined): Promise<void> {
    const { consumer } = first
    try {
      for (let reading = first; !this.#isClosing;) {
        if (this.#world.clock.monotonicMs() >= this.#nextRenewalMs) void this.#renewCheckpoints(consumer)
        await this.#read(reading.reader)
        if (reading.reader.stale.length > 0) reading = await this.#rebuild(reading, listener)
        const isWriteDue = this.#world.clock.monotonicMs() >= this.#nextWriteMs
        if (isWriteDue || (this.#storage?.unwrittenBytes ?? 0) > UNWRITTEN_BYTES_MAX) await this.#write()
        await new Promise<void>((resolve) => this.#world.timers.defer(resolve))
      }
    } catch (error) {
      if (!this.#isClosing) this.#options.onError(error)
    }
  }

  /** Returns false when the application closes before the records are finished. */
  async #finishRecords(): Promise<boolean> {
    while (!this.task.isIdle) {
      await (this.task.canWork ? this.#slices.yield() : this.#slices.sleep(CHECK_INTERVAL_MS))
      if (this.#isClosing) return false
      this.task.work()
    }
    return true
  }

  async #read(reader: GuardedReader): Promise<ConsumerRecords> {
    const records = await reader.poll({ timeoutMs: 100 })
    for (const topicPartition of records.partitions)
      await this.task.load(topicPartition.topic, records.records(topicPartition))
    if (this.#isClosing) return records

    this.#metrics?.thread.tick()
    this.#isWritable = false
    for (const record of records) {
      this.task.add(record)
      if (!this.#slices.isSliceOver()) this.task.work()
    }
    this.#advanceCheckpoints(reader)

    this.task.punctuate()
    if (!(await this.#finishRecords())) return records
    this.#isWritable = true
    return records
  }
}
