// Reads all partitions of the topics of global stores for as long as the application runs. All global stores are loaded
// before the first task starts. A store on disk is written together with a checkpoint (the topic's id and offsets), and
// resumes from that checkpoint after a restart.

import type { Uuid } from '@odradek/base'
import {
  type Admin,
  type CallOptions,
  type Consumer,
  type ConsumerOptions,
  type ConsumerRecords,
  type Kafka,
  partitionKey,
  type TopicPartition
} from '@odradek/client'
import type { ClientMetric } from '@odradek/client/world'
import type { World } from '@odradek/world'
import { topologyInvalid } from '../errors.ts'
import { TaskMetrics } from '../metrics/task-metrics.ts'
import type { ThreadMetrics } from '../metrics/thread-metrics.ts'
import { type GlobalOptions, GlobalTask } from '../processor/global-task.ts'
import { TableSource } from '../processor/table-functions.ts'
import { GLOBAL } from '../processor/task.ts'
import type { StateRestoreListener } from '../runtime/options.ts'
import { CustomStorage } from '../state/custom-storage.ts'
import type { StateFolder } from '../state/disk/state-folder.ts'
import type { Checkpoints, TaskStorage } from '../state/task-storage.ts'
import { SLICE_MS, TimeSlices } from '../thread/time-slices.ts'
import { type Progress, RestoreWriter, UNWRITTEN_BYTES_MAX } from './restore-writer.ts'
import { listEndOffsets } from './restorer.ts'
import { RENEW_MS, verifyState } from './verify-state.ts'

interface GlobalStoresOptions extends GlobalOptions {
  readonly admin: Admin
  readonly folder: StateFolder
  readonly consumer: ConsumerOptions
  /** Called at startup, when the name of the instance is known. */
  readonly createThreadMetrics: () => ThreadMetrics
  readonly onError: (error: unknown) => void
}

interface Checkpoint {
  /** The topic's name and id. The id changes when the topic is deleted and recreated. */
  readonly topic: string
  /** The next offset of each partition. */
  readonly offsets: number[]
}

/** A disk write blocks the process, so changes are buffered for this long, unless they use too much memory. */
const WRITE_MS = 10_000

export class GlobalStores {
  readonly task: GlobalTask
  readonly #consumer: Consumer | undefined
  readonly #world: World
  readonly #slices: TimeSlices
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

    const topicPartitions: TopicPartition[] = []
    for (const topic of this.task.topics) {
      const partitions = await consumer.partitionsFor(topic)
      if (partitions.length === 0)
        throw topologyInvalid(`The topic ${topic} of a global table does not exist: create it first`)
      topicPartitions.push(...partitions.map(({ partition }) => ({ topic, partition })))
    }

    const nowMs = this.#world.clock.now()
    const [begins, ends, described] = await Promise.all([
      consumer.beginningOffsets(topicPartitions),
      consumer.endOffsets(topicPartitions),
      this.#options.admin.describeTopics(this.task.topics)
    ])
    if (this.#isClosing) return

    this.#opening = this.#open()
    await this.#opening
    if (this.#isClosing) return

    // Read each partition from its checkpoint, if the checkpoint is still valid.
    for (const topic of this.task.topics) {
      const count = topicPartitions.filter((topicPartition) => topicPartition.topic === topic).length
      const of = (found: typeof ends): number[] =>
        Array.from({ length: count }, (_, at) => found.get(partitionKey(topic, at)) ?? 0)
      await this.#resume(
        topic,
        { topic: `${topic}:${described.get(topic)?.topicId}`, offsets: of(begins) },
        of(ends),
        nowMs
      )
    }
    consumer.assign(topicPartitions)
    for (const topicPartition of topicPartitions)
      consumer.seek(topicPartition, this.#checkpoints.get(topicPartition.topic)?.offsets[topicPartition.partition] ?? 0)

    this.task.start()
    if (!(await this.#finishRecords())) return
    this.#isWritable = true

    // Startup completes when the stores have reached the end offsets that were read when it began.
    await this.#load(consumer, topicPartitions, ends, listener)
    this.#write()
    this.#loop = this.#run(consumer)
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
  async #resume(topic: string, first: Checkpoint, ends: readonly number[], atMs: number): Promise<void> {
    const name = this.#storeForTopic({ topic })
    const storage = this.#storage as TaskStorage
    const [stored, ...numbers] = storage.readCheckpoint(name)?.split(' ') ?? []
    const offsets = numbers.map(Number)
    const local = {
      name,
      topic,
      details: storage.details(name),
      topicId: { stored, current: first.topic },
      partitions: offsets.map((offset, at) => ({
        offset,
        startOffset: first.offsets[at] ?? 0,
        endOffset: ends[at] ?? 0
      })),
      clear: () => {
        storage.clear(name)
        this.task.get(name)?.onCleared?.()
      }
    }
    const isReused = await verifyState({ admin: this.#options.admin, world: this.#world }, local, this.#closing.signal)
    local.details.onEndOffsets(ends, atMs)
    const resumed = first.offsets.map((start, at) => (isReused ? Math.max(start, offsets[at] ?? 0) : start))
    this.#checkpoints.set(topic, { topic: first.topic, offsets: resumed })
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

  /** Moves the checkpoints past trailing transaction markers, which would look like missed records after a restart. */
  async #skipMarkers(consumer: Consumer): Promise<void> {
    for (const topicPartition of consumer.assignment()) {
      if (this.#isClosing || consumer.currentLag(topicPartition) !== 0) continue
      const { offsets } = this.#checkpoints.get(topicPartition.topic) as Checkpoint
      offsets[topicPartition.partition] = await consumer.position(topicPartition, { signal: this.#closing.signal })
    }
  }

  #write(): void {
    if (!this.#isWritable || !this.task.isIdle || this.#writer?.isBusy) return
    this.#storage?.commit(this.#prepareCheckpoints())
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

  async #load(
    consumer: Consumer,
    topicPartitions: readonly TopicPartition[],
    ends: ReadonlyMap<string, number>,
    listener: StateRestoreListener | undefined
  ): Promise<void> {
    /** The partitions that have not reached their end offset, with the number of records restored so far. */
    const loading = new Map<TopicPartition, number>()
    const endOffset = ({ topic, partition }: TopicPartition): number => ends.get(partitionKey(topic, partition)) ?? 0
    for (const topicPartition of topicPartitions) {
      const begin = await consumer.position(topicPartition)
      if (begin >= endOffset(topicPartition)) continue
      loading.set(topicPartition, 0)
      listener?.onRestoreStart?.(topicPartition, this.#storeForTopic(topicPartition), begin, endOffset(topicPartition))
    }

    this.#writer = new RestoreWriter(this.#storage as TaskStorage)
    while (loading.size > 0 && !this.#isClosing) {
      const records = await this.#read(consumer)
      const positions = new Map<TopicPartition, number>()
      const lags = new Map<string, number>()
      for (const topicPartition of loading.keys()) {
        const { topic } = topicPartition
        const position = await consumer.position(topicPartition)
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

  async #run(consumer: Consumer): Promise<void> {
    try {
      while (!this.#isClosing) {
        if (this.#world.clock.monotonicMs() >= this.#nextRenewalMs) void this.#renewCheckpoints(consumer)
        await this.#read(consumer)
        const isWriteDue = this.#world.clock.monotonicMs() >= this.#nextWriteMs
        if (isWriteDue || (this.#storage?.unwrittenBytes ?? 0) > UNWRITTEN_BYTES_MAX) this.#write()
        await new Promise<void>((resolve) => this.#world.timers.defer(resolve))
      }
    } catch (error) {
      if (!this.#isClosing) this.#options.onError(error)
    }
  }

  /** Returns false when the application closes before the records are finished. */
  async #finishRecords(): Promise<boolean> {
    while (!this.task.isIdle) {
      await (this.task.canWork ? this.#slices.yield() : this.#slices.sleep(SLICE_MS))
      if (this.#isClosing) return false
      this.#slices.begin()
      this.task.work()
    }
    return true
  }

  async #read(consumer: Consumer): Promise<ConsumerRecords> {
    const records = await consumer.poll({ timeoutMs: 100 })
    for (const topicPartition of records.partitions)
      await this.task.load(topicPartition.topic, records.records(topicPartition))
    if (this.#isClosing) return records

    this.#metrics?.thread.tick()
    this.#isWritable = false
    this.#slices.begin()
    for (const record of records) {
      this.task.add(record)
      if (!this.#slices.isSliceOver()) this.task.work()
      const checkpoint = this.#checkpoints.get(record.topic) as Checkpoint
      checkpoint.offsets[record.partition] = record.offset + 1
    }

    this.task.punctuate()
    if (!(await this.#finishRecords())) return records
    this.#isWritable = true
    await this.#skipMarkers(consumer)
    return records
  }
}
