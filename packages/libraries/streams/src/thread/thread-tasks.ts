// The tasks of one thread: running tasks, tasks whose stores are being restored, and standbys, which replicate the
// state of another instance's task. In Apache Kafka: TaskManager.

import { assert, type OdradekError } from '@odradek/base'
import type { Consumer, TopicPartition } from '@odradek/client'
import { partitionKey } from '@odradek/client/internal'
import { formatTaskId, RUNNING_TASK_OFFSET } from '../assignment/subscription-info.ts'
import { TaskMetrics } from '../metrics/task-metrics.ts'
import type { ThreadMetrics } from '../metrics/thread-metrics.ts'
import type { GlobalTask } from '../processor/global-task.ts'
import type { OutgoingRecord } from '../processor/record.ts'
import type { StoreFill } from '../processor/store-fills.ts'
import {
  connectedStores,
  hasExpiringStores,
  qualifiedTopicName,
  StreamTask,
  sourceFor,
  WATERMARK
} from '../processor/task.ts'
import type { TaskId } from '../processor/task-id.ts'
import { hasChangelog, storeChangelogTopic } from '../processor/task-stores.ts'
import type { Processor } from '../processor/types.ts'
import { RestoreWriter } from '../restore/restore-writer.ts'
import { type ChangelogHost, confirmEpochs, renewCheckpoints, restoreStores } from '../restore/restorer.ts'
import { type StandbyEvents, StandbyReader } from '../restore/standby-reader.ts'
import { type RestoredTask, readPositions, TaskChangelog } from '../restore/task-changelog.ts'
import { RENEW_MS } from '../restore/verify-state.ts'
import { ChangelogMaintenance } from '../retention/changelog-maintenance.ts'
import type { ChangelogTopic } from '../retention/changelog-topic.ts'
import type { CacheBudget } from '../state/change-cache.ts'
import { CustomStorage } from '../state/custom-storage.ts'
import type { StateFolder } from '../state/disk/state-folder.ts'
import { segmentedState } from '../state/segments.ts'
import { StoreBase } from '../state/store-base.ts'
import { commitInBackground, MemoryStorage, type MemoryStore, type TaskStorage } from '../state/task-storage.ts'
import type { NodeGroup, SourceNode, TopologyBuilder } from '../topology/topology-builder.ts'
import { checkTaskWithoutOffsets } from '../upgrade/missing-offsets.ts'
import { findLinks, findSortableLinks, readSubtopologies } from '../watermarks/pipelines.ts'
import type { HeldRange } from '../watermarks/time-order.ts'
import { decideOnFailure, handlesFailures } from './failed-records.ts'
import { type CommittedOffsets, committedTime, committedValues, committedWatermark } from './offset-metadata.ts'
import type { RecordCollector } from './record-collector.ts'
import { SkippedRecords } from './skipped-records.ts'
import type { TimeSlices } from './time-slices.ts'
import { unloggedDiskStores } from './unlogged-stores.ts'

export interface TaskSlot extends RestoredTask {
  readonly task: StreamTask
  readonly metrics: TaskMetrics
  readonly partitions: TopicPartition[]
  /** Aborted when the task is closed, which ends its restoration and the repairs of its tables. */
  readonly restoring: AbortController
  state: 'standby' | 'restoring' | 'running'
  /** When the task began to wait for records of an empty partition, ms. */
  idleSinceMs: number | undefined
  /** True if the task reads or writes a topic between subtopologies, so that a watermark may wait for its commits. */
  readonly isLinked: boolean
  /** True while the task's external input waits for slower tasks. */
  isAhead: boolean
  /** Set while the task starts no records, so that its calls finish and it can commit (commit-schedule.ts). */
  drainingSinceMs: number | undefined
  /** When the task's pending work last made progress. */
  advancedAtMs: number
  /** True once the task has committed an offset beyond the one that it started from. */
  hasCommittedProgress: boolean
  /** The earliest time at which a routine commit writes the task's stores to disk. */
  nextWriteMs: number
}

export interface TasksHost extends ChangelogHost {
  readonly topology: TopologyBuilder
  readonly folder: StateFolder
  readonly global: GlobalTask
  readonly started: WeakSet<Processor>
  readonly fills?: readonly StoreFill[]
  readonly formerRetentions?: ReadonlyMap<string, number>
  /** By store. */
  readonly changelogTopics?: ReadonlyMap<string, ChangelogTopic>
}

export interface TasksEvents extends StandbyEvents {
  readonly send: (record: OutgoingRecord, task: TaskId) => void
  readonly onRestored: (slot: TaskSlot) => void
  readonly onClosed: (task: TaskId) => void
  readonly slices: TimeSlices
  /** Aborted when the thread no longer waits for anything. */
  readonly abandoning: AbortSignal
  /** Waits for the application's code, and reports it as unfinished work meanwhile. */
  readonly waitFor: (kind: string, call: Promise<unknown> | undefined) => Promise<void>
}

interface Commit {
  readonly collector: Pick<RecordCollector, 'writtenOffset' | 'leaderEpoch'>
  readonly consumer: Pick<Consumer, 'consumedOffsets'>
  readonly isRoutine: boolean
}

/** The maximum number of tasks that a thread restores concurrently. Each of them needs a consumer. */
const RESTORING_MAX = 4
/**
 * The thread processes no records during a disk write, so routine commits write at most this often. The changelogs hold
 * the changes in between.
 */
const WRITE_MS = 10_000
/** How long a write waits for the leader epochs of its changelogs. */
const CONFIRM_MS = 1000
/** How long the in-memory stores of a revoked task wait for the rebalance that may assign it here as a standby. */
const RETAIN_MS = 30_000

export class ThreadTasks {
  readonly maintenance: ChangelogMaintenance
  readonly #host: TasksHost
  readonly #events: TasksEvents
  readonly #metrics: ThreadMetrics
  readonly #groups: readonly NodeGroup[]
  /** By subtopology: the links that it reads, the sortable ones that it writes, and whether it reads or writes any. */
  readonly #links = new Map<number, { links: string[]; sortableLinks: string[]; isLinked: boolean }>()
  readonly #slots = new Map<TaskId, TaskSlot>()
  readonly #byPartition = new Map<string, TaskSlot[]>()
  readonly #standbys: StandbyReader
  readonly #cache: CacheBudget
  readonly #skipped: SkippedRecords
  readonly #toRestore: (() => Promise<void>)[] = []
  #restoringCount = 0
  #nextRenewalMs = 0
  readonly #retained = new Map<
    TaskId,
    { readonly stores: Map<string, MemoryStore>; readonly expiry: { cancel(): void } }
  >()
  /** Storage of closed tasks that is still being closed. */
  #closing: Promise<unknown> = Promise.resolve()

  constructor(host: TasksHost, events: TasksEvents, metrics: ThreadMetrics) {
    this.#host = host
    this.#events = events
    this.#metrics = metrics
    this.#skipped = new SkippedRecords(host.world, metrics.thread)
    this.#cache = {
      maxBytes:
        host.options.settings['statestore.cache.max.bytes'] / Math.max(1, host.options.settings['num.stream.threads']),
      usedBytes: 0
    }
    this.#groups = host.topology.groups().filter(({ isGlobal }) => !isGlobal)
    const subtopologies = readSubtopologies(host.topology, host.options.settings['application.id'])
    const all = findLinks(subtopologies)
    const sortable = findSortableLinks(host.topology, host.options.settings['application.id'])
    for (const { id, sources, sinks } of subtopologies) {
      const links = all.filter((topic) => sources.has(topic))
      const sortableLinks = sortable.filter((topic) => sinks.has(topic))
      this.#links.set(id, { links, sortableLinks, isLinked: links.length > 0 || all.some((topic) => sinks.has(topic)) })
    }
    this.#standbys = new StandbyReader(host, events)
    this.maintenance = new ChangelogMaintenance(host)
  }

  [Symbol.iterator](): IterableIterator<TaskSlot> {
    return this.#slots.values()
  }

  running(): TaskSlot[] {
    return [...this.#slots.values()].filter(({ state }) => state === 'running')
  }

  get cachedBytes(): number {
    return this.#cache.usedBytes
  }

  get isRestoring(): boolean {
    return this.#slots.values().some(({ state, task }) => state === 'restoring' || task.isFilling)
  }

  at(topic: string, partition: number): TaskSlot | undefined {
    return this.#byPartition.get(topic)?.[partition]
  }

  /** The information for the assignor: the tasks that run here, and the amount of local state of other tasks. */
  offsetSums(): Map<TaskId, number> {
    const offsetSum = (slot: TaskSlot): number =>
      readPositions(slot)
        .values()
        .reduce((sum, position) => sum + position, 0)
    const open = [...this.#slots].map(
      ([id, slot]) => [id, slot.state === 'running' ? RUNNING_TASK_OFFSET : offsetSum(slot)] as const
    )
    return new Map([...this.#host.folder.offsetSums(), ...open])
  }

  qualifiedName(name: string): string {
    return qualifiedTopicName(this.#host.topology, this.#host.options.settings['application.id'], name)
  }

  namedTopics(): string[] {
    return this.sources().flatMap(({ topics }) => topics.map((name) => this.qualifiedName(name)))
  }

  subscription(): string[] | RegExp {
    const sources = this.sources()
    const names = this.namedTopics()
    const patterns = sources.flatMap(({ pattern }) => (pattern === undefined ? [] : [pattern.source]))
    if (patterns.length === 0) return names
    const flags = sources.some(({ pattern }) => pattern?.ignoreCase) ? 'i' : ''
    return new RegExp(`^(?:${[...names.map((name) => name.replaceAll('.', '\\.')), ...patterns].join('|')})$`, flags)
  }

  sources(): SourceNode[] {
    return this.#groups.flatMap(({ nodes }) => nodes).filter((node): node is SourceNode => node.kind === 'source')
  }

  taskForPartition({ topic, partition }: TopicPartition): TaskId {
    const group = this.#groups.find(
      ({ nodes }) => sourceFor(nodes, topic, (name) => this.qualifiedName(name)) !== undefined
    )
    return formatTaskId(group?.id ?? 0, partition)
  }

  /**
   * Returns the existing task or creates it. A standby is promoted to an active task. Returns undefined while another
   * thread holds the task's folder.
   */
  async open(id: TaskId, { isStandby = false } = {}): Promise<TaskSlot | undefined> {
    const known = this.#slots.get(id)
    if (known !== undefined) {
      if (known.state === 'standby') {
        await this.#standbys.remove(id, 'PROMOTED')
        known.state = 'restoring'
      }
      return known
    }

    const nodes = this.#groups.find((group) => id.startsWith(`${group.id}_`))?.nodes ?? []
    await this.#closing
    const { topology, options, folder } = this.#host
    if (folder.isInUse(id)) return undefined

    const unlogged = unloggedDiskStores(topology, nodes, options.dslStores)
    const builtIn =
      connectedStores(topology, nodes).size === 0 ? new MemoryStorage() : await folder.openTask(id, unlogged)
    const storage = new CustomStorage(id, builtIn)
    const retained = this.#takeRetained(id)
    if (isStandby && retained !== undefined) storage.memory.attach(retained)

    let slot: TaskSlot
    try {
      slot = this.#create(id, nodes, storage)
    } catch (error) {
      await folder.closeTask(id, storage)
      throw error
    }
    await slot.task.written.prepare()
    return slot
  }

  #create(id: TaskId, nodes: NodeGroup['nodes'], storage: TaskStorage): TaskSlot {
    const { topology, options, global, world } = this.#host
    const { key, value, timestampExtractor, processorWrapper, settings } = options
    const metrics = new TaskMetrics(this.#metrics)
    const { send, slices } = this.#events
    const { links, sortableLinks, isLinked = false } = this.#links.get(Number.parseInt(id, 10)) ?? {}

    const task: StreamTask = new StreamTask({
      id,
      topology,
      timestampExtractor,
      processorWrapper,
      dslStores: options.dslStores,
      send: (record) => send(record, id),
      applicationId: settings['application.id'],
      nodes,
      observer: metrics,
      started: this.#host.started,
      serdes: { key, value },
      emitIntervalMs: 1000,
      callsMax: settings['max.in.flight.calls.per.task'],
      idleAdvanceMs: settings['stream.time.idle.advance.ms'],
      links,
      sortableLinks,
      formerRetentions: this.#host.formerRetentions,
      readerClock: { now: () => world.clock.now(), queuedMax: settings['buffered.records.per.partition'] },
      keepsRawRecords: handlesFailures(options),
      timeSlicer: slices,
      onReady: slices.wake,
      globalStores: global,
      openStorage: (...args) => storage.open(...args),
      appConfigs: options.appConfigs,
      metrics: this.#metrics.own,
      cache: this.#cache,
      now: () => world.clock.now(),
      onDropped: (node, reason, record) => {
        metrics.dropped.record(1)
        this.#skipped.add(node, reason, record, task.streamTime)
      },
      onFailure: (failure: OdradekError, record, node) => {
        const deadLetter = decideOnFailure(options, failure, { record, node })
        metrics.dropped.record(1)
        return deadLetter
      }
    })

    for (const [name, store] of task.stores()) metrics.watch(store, storage.isOnDisk(name))
    for (const [name, cache] of task.caches()) metrics.watchCache(name, cache)

    for (const [name] of task.stores()) {
      if (!hasChangelog(topology, name)) storage.details(name).isUnlogged = true
    }

    const positions = new Map([...task.stores()].map(([name]) => [name, storage.storeOffset(name)]))
    const restoring = new AbortController()
    const slot: TaskSlot = {
      task,
      storage,
      metrics,
      partitions: [],
      restoring,
      positions,
      stagedPositions: new Map(),
      gaps: new Map(),
      onlyCopies: new Map(),
      writer: new RestoreWriter(storage),
      state: 'restoring',
      idleSinceMs: undefined,
      isLinked,
      isAhead: false,
      drainingSinceMs: undefined,
      advancedAtMs: 0,
      hasCommittedProgress: false,
      nextWriteMs: 0
    }
    this.#slots.set(id, slot)
    this.#metrics.created.record(1)
    return slot
  }

  /** Routes records of the partition to this task. */
  add(slot: TaskSlot, topicPartition: TopicPartition, partitionTime: number, held?: HeldRange): void {
    slot.partitions.push(topicPartition)
    slot.task.queues.open(topicPartition.topic, topicPartition.partition, partitionTime, held)
    const slots = this.#byPartition.get(topicPartition.topic) ?? []
    slots[topicPartition.partition] = slot
    this.#byPartition.set(topicPartition.topic, slots)
  }

  /**
   * Restores the stores in the background, then starts the task. An input without a committed offset resumes at its
   * entry in `restartOffsets`, so a table that uses it as its changelog is restored up to there.
   */
  restore(slot: TaskSlot, committed: CommittedOffsets, restartOffsets: CommittedOffsets): void {
    const time = committedTime(slot.partitions, committed)
    slot.task.committedTime = this.#canReplay ? time : Number.POSITIVE_INFINITY
    // The time of a checkpoint applies only with the task's own offsets, which a tool or their expiry may have removed.
    if (time < 0 || time === Number.POSITIVE_INFINITY) {
      for (const [, store] of slot.task.stores()) segmentedState(store)?.forgetCheckpointTime()
    }
    const keys = slot.partitions.map(({ topic, partition }) => partitionKey(topic, partition))
    const resumeOffsets = new Map(keys.map((key) => [key, committed.get(key) ?? restartOffsets.get(key)]))
    const restorations = this.#restorations(slot, resumeOffsets)

    const begin = (): void => {
      if (this.#slots.get(slot.task.id) !== slot || slot.task.isCancelled) return
      // A processor may read global stores when it starts.
      const rebuilding = this.#host.global.rebuilding
      if (rebuilding !== undefined) return void rebuilding.then(begin).catch(this.#events.onFailure)
      assert(!slot.writer.isBusy && slot.stagedPositions.size === 0, 'a task starts after its bulk loads')
      slot.storage.commit(slot.positions)
      // A task that reads all its input again misses nothing that was deleted from its changelogs.
      if (slot.partitions.every(({ topic, partition }) => committed.get(partitionKey(topic, partition))?.offset === 0))
        slot.gaps.clear()
      this.maintenance.add(slot.task, restorations, this.#host.changelogTopics)
      slot.task.start()
      this.#planFills(slot, committed)
      slot.state = 'running'
      this.#events.onRestored(slot)
    }

    if (restorations.length === 0) {
      begin()
      return
    }

    const { signal } = slot.restoring
    this.#toRestore.push(async () => {
      try {
        if (signal.aborted) return
        await restoreStores(this.#host, restorations, signal)
        await slot.writer.flush(slot.positions)
        signal.throwIfAborted()
        const hasOffsets = slot.partitions.some(({ topic, partition }) => committed.get(partitionKey(topic, partition)))
        const restored = { id: slot.task.id, partitions: slot.partitions, changelogs: restorations }
        if (!hasOffsets) await checkTaskWithoutOffsets(this.#host, restored, { signal })
        begin()
      } catch (error) {
        if (!signal.aborted) this.#events.onFailure(error)
      }
    })
    this.#restoreNext()
  }

  #planFills(slot: TaskSlot, committed: CommittedOffsets): void {
    const { fills = [], world } = this.#host
    slot.task.fills.plan({
      stores: fills,
      hasLostMarkers: committedTime(slot.partitions, committed) === Number.POSITIVE_INFINITY,
      onFilled: () => this.#events.onRestored(slot),
      onGap(store) {
        const message = `The offsets of task ${slot.task.id} changed while the store ${store} was not in use. If a version without that store processed records, rebuild it with kafka-streams-application-reset, which is exact only if all input is retained. After a migration or a failover, the offsets always differ, and this warning alone needs no action.`
        world.logger.log('WARN', 'odradek.streams', message)
      }
    })
  }

  #restoreNext(): void {
    if (this.#restoringCount === RESTORING_MAX) return
    const next = this.#toRestore.shift()
    if (next === undefined) return
    this.#restoringCount++
    void next().then(() => {
      this.#restoringCount--
      this.#restoreNext()
    })
    this.#restoreNext()
  }

  /** Closes all standbys that are not in `wanted`. */
  async closeStandbysExcept(wanted: ReadonlySet<TaskId>): Promise<void> {
    for (const [id, { state }] of this.#slots) {
      if (state === 'standby' && !wanted.has(id)) await this.close(id)
    }
  }

  /** Opens the wanted standbys. Returns the ids of the standbys that cannot be opened yet. */
  async follow(wanted: ReadonlySet<TaskId>): Promise<TaskId[]> {
    for (const id of wanted) {
      if (this.#slots.has(id)) continue
      const slot = await this.open(id, { isStandby: true })
      if (slot === undefined) continue
      slot.state = 'standby'
      const { task } = slot
      const inputs = this.#timedInputs(task)
      await this.#standbys.add(id, {
        changelogs: this.#restorations(slot, new Map()),
        inputs,
        onOffsets: (committed) => {
          task.committedTime = committedTime(inputs, committed)
          if (task.hasWatermark) task.metadata.set(WATERMARK, committedWatermark(inputs, committed))
          // The value under a store's name is the time of its last final results.
          for (const [name] of task.stores()) {
            const emittedTimes = committedValues(inputs, committed, name)
            if (emittedTimes.length > 0) task.metadata.set(name, Math.max(...emittedTimes))
          }
        },
        commit: () => slot.writer.flush(readPositions(slot))
      })
    }
    this.#standbys.start()
    return [...wanted].filter((id) => !this.#slots.has(id))
  }

  /** True without exactly-once, where changelogs may contain the changes of records that will be processed again. */
  get #canReplay(): boolean {
    return this.#host.options.settings['processing.guarantee'] !== 'exactly_once_v2'
  }

  /**
   * The inputs whose committed times limit the expiry of a standby's stores. Only the active owner knows the topics that
   * match a pattern.
   */
  #timedInputs({ options, partition, hasWatermark }: StreamTask): TopicPartition[] {
    const sources = options.nodes.filter((node) => node.kind === 'source')
    const hasPattern = sources.some(({ pattern }) => pattern !== undefined)
    const expires = hasExpiringStores(connectedStores(options.topology, options.nodes))
    if (!hasWatermark && (hasPattern || !expires)) return []
    return sources.flatMap(({ topics }) => topics.map((name) => ({ topic: this.qualifiedName(name), partition })))
  }

  /**
   * Writes the committed state to disk, with the changelog offsets that it corresponds to. The thread must process no
   * record until it has resolved, or the next task's write would include uncommitted changes.
   */
  async committed(slots: readonly TaskSlot[], { collector, consumer, isRoutine }: Commit): Promise<void> {
    const { topology, options, world } = this.#host
    const { abandoning: signal, slices } = this.#events
    const written = slots.filter(({ nextWriteMs }) => !isRoutine || world.clock.monotonicMs() >= nextWriteMs)
    for (const slot of written) slot.nextWriteMs = world.clock.monotonicMs() + WRITE_MS
    this.maintenance.onCommitted(new Set(slots.map(({ task }) => task)))
    const consumed = new Map(consumer.consumedOffsets().map((each) => [partitionKey(each.topic, each.partition), each]))
    for (const { task, storage, positions } of slots) {
      task.fills.hasUncommittedWork = false
      const offsets = new Map([...task.progress()].map(({ topic, offset }) => [topic, offset]))
      for (const [name, before] of positions) {
        const topic = storeChangelogTopic(topology, options.settings['application.id'], name)
        const isSource = topology.sourceChangelogs.has(name)
        const reached = isSource ? (offsets.get(topic) ?? 0) : collector.writtenOffset(topic, task.partition)
        if (reached > before) {
          const consumedEpoch = consumed.get(partitionKey(topic, task.partition))?.leaderEpoch ?? -1
          storage.details(name).onLeaderEpoch(isSource ? consumedEpoch : collector.leaderEpoch(topic, task.partition))
          storage.details(name).isEpochConfirmed = isSource
        }
        const position = Math.max(before, reached)
        positions.set(name, position)
        storage.details(name).onPosition([position])
      }
    }

    // A store without a changelog would lose its changes in a crash, so its task is written without waiting.
    const urgent = slots.filter(({ positions }) => positions.keys().some((name) => !hasChangelog(topology, name)))
    for (const { storage, positions } of urgent) storage.commit(positions)

    // An in-memory store needs its epoch only when its task is closed, and may become a standby.
    const needsEpochs = !isRoutine || options.settings['state.dir'] !== ''
    const unconfirmed = (needsEpochs ? written : [])
      .flatMap((slot) => this.#restorations(slot, new Map()))
      .filter(({ details }) => !details.isEpochConfirmed)
    const assumed = unconfirmed.map(({ leaderEpoch }) => leaderEpoch)
    if (unconfirmed.length > 0) {
      // After a failure the producer's epoch is stored: it may cause a rebuild, but hides no truncation.
      await confirmEpochs(this.#host, unconfirmed, { signal, timeoutMs: CONFIRM_MS }).catch(() => {})
    }

    const corrected = new Set(unconfirmed.flatMap((each, at) => (each.leaderEpoch === assumed[at] ? [] : [each.task])))
    for (const slot of written) {
      await slices.yieldIfOver()
      if (signal.aborted) return
      const isOpen = this.#slots.get(slot.task.id) === slot
      if (isOpen && (corrected.has(slot) || !urgent.includes(slot)))
        await commitInBackground(slot.storage, slot.positions)
    }
    if (world.clock.monotonicMs() >= this.#nextRenewalMs) void this.renewCheckpoints()
  }

  async renewCheckpoints(timeoutMs?: number): Promise<void> {
    if (this.#host.options.settings['state.dir'] === '') return
    this.#nextRenewalMs = Number.POSITIVE_INFINITY
    const changelogs = [...this.#slots.values()].flatMap((slot) => this.#restorations(slot, new Map()))
    // After a failure the checkpoints keep their earlier time, which is safe.
    await renewCheckpoints(this.#host, changelogs, { signal: this.#events.abandoning, timeoutMs }).catch(() => {})
    this.#nextRenewalMs = this.#host.world.clock.monotonicMs() + RENEW_MS
  }

  async remove({ topic, partition }: TopicPartition): Promise<void> {
    const slot = this.at(topic, partition)
    if (slot === undefined) return
    delete this.#byPartition.get(topic)?.[partition]
    slot.partitions.splice(
      slot.partitions.findIndex(
        (topicPartition) => topicPartition.topic === topic && topicPartition.partition === partition
      ),
      1
    )
    slot.task.queues.close(topic, partition)
    if (slot.partitions.length === 0) await this.close(slot.task.id)
  }

  async close(id: TaskId): Promise<void> {
    const slot = this.#slots.get(id)
    if (slot === undefined) return

    this.#slots.delete(id)
    for (const { topic, partition } of slot.partitions) delete this.#byPartition.get(topic)?.[partition]
    slot.restoring.abort()
    slot.task.cancel()
    this.maintenance.remove(slot.task)
    this.#events.onClosed(id)
    // A custom StateStore may keep data outside its maps, which only a complete restoration rebuilds.
    const reusable = [...slot.task.stores()]
      .filter(([name, store]) => store instanceof StoreBase && hasChangelog(this.#host.topology, name))
      .map(([name]) => name)

    const log = (error: unknown): void =>
      this.#host.world.logger.log('ERROR', 'odradek.streams', `Task ${id} failed while closing`, error)
    await this.#standbys.remove(id, 'MIGRATED').catch(log)
    try {
      await this.#events.waitFor(`close() of task ${id}`, slot.task.close(slot.state === 'running'))
    } catch (error) {
      log(error)
    }

    if (slot.state === 'running') this.#retain(id, slot.storage.memory.detach(reusable))
    this.#metrics.closed.record(1)
    const closing = this.#host.folder
      .closeTask(id, slot.storage)
      .catch((error) =>
        this.#host.world.logger.log('ERROR', 'odradek.streams', `The stores of task ${id} were not closed`, error)
      )
    this.#closing = Promise.allSettled([this.#closing, closing]).then(() => {})
  }

  #retain(id: TaskId, stores: Map<string, MemoryStore>): void {
    if (stores.size === 0) return
    const expiry = this.#host.world.timers.schedule(RETAIN_MS, () => void this.#retained.delete(id))
    this.#retained.set(id, { stores, expiry })
  }

  #takeRetained(id: TaskId): Map<string, MemoryStore> | undefined {
    const retained = this.#retained.get(id)
    retained?.expiry.cancel()
    this.#retained.delete(id)
    return retained?.stores
  }

  async end(): Promise<void> {
    for (const id of [...this.#slots.keys()]) await this.close(id)
    for (const id of this.#retained.keys()) this.#takeRetained(id)
    await this.#standbys.close()
    await this.maintenance.close()
    await this.#closing
  }

  #restorations(slot: TaskSlot, committed: CommittedOffsets): TaskChangelog[] {
    const { topology, options } = this.#host
    const { task, metrics } = slot
    const { partition } = task

    const found: TaskChangelog[] = []
    for (const [name, store] of task.stores()) {
      const isSource = topology.sourceChangelogs.has(name)
      if (!hasChangelog(topology, name)) continue
      const topic = storeChangelogTopic(topology, options.settings['application.id'], name)
      found.push(
        new TaskChangelog(slot, {
          topic,
          partition,
          store,
          isSource,
          isTransactional: !isSource && !this.#canReplay,
          isRenamed: topology.previousStoreNames.has(name),
          expires: !isSource && topology.stores.get(name)?.retentionMs !== undefined,
          upTo: isSource ? (committed.get(partitionKey(topic, partition))?.offset ?? 0) : Number.POSITIVE_INFINITY,
          onRecords: (count) => metrics[slot.state === 'standby' ? 'update' : 'restore'].record(0, count)
        })
      )
    }
    return found
  }
}
