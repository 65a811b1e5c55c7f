// A whole application on clients that are plain objects. The test decides on its assignments, and on the outcome of each call.
import type { TestContext } from 'node:test'
import { type ConsumerOptions, Kafka, KafkaError, string, type TopicPartition } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import { FakeCalls } from '@odradek/testkit/fake-calls'
import { sleep } from '@odradek/world'
import { type AssignmentInfo, encodeAssignmentInfo } from '../../src/assignment/assignment-info.ts'
import type { StreamsAssignor } from '../../src/assignment/streams-assignor.ts'
import {
  KafkaStreams,
  type KeyValueStore,
  keyValueStore,
  type ProcessorContext,
  type StreamRecord,
  type StreamsOptions,
  Topology
} from '../../src/index.ts'
import { MapStore } from '../map-store.ts'

export const text = { key: string(), value: string() }
export const EXACTLY_ONCE = { processingGuarantee: 'exactly_once_v2' } as const
export const CLASSIC = { groupProtocol: 'classic' } as const
export const CHANGELOG = 'app-s-changelog-0'
export const kafkaError = (code: keyof typeof ErrorCode) => new KafkaError(ErrorCode[code])

const NO_TASKS: AssignmentInfo = {
  version: 11,
  commonlySupportedVersion: 11,
  activeTasks: [],
  standbyTasks: new Map(),
  partitionsByHost: new Map(),
  standbyPartitionsByHost: new Map(),
  errorCode: 0,
  nextRebalanceMs: Number.POSITIVE_INFINITY
}

type Offset = TopicPartition & { offset: number; metadata?: string }
type Written = { key: Buffer | null; value: Buffer | null; partition?: number; timestamp?: number; headers?: object[] }
type Listener = Record<'onAssigned' | 'onRevoked' | 'onLost', (partitions: TopicPartition[]) => Promise<void>>

const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`
const parseName = (name: string): TopicPartition => ({ topic: name.slice(0, -2), partition: Number(name.at(-1)) })
const byName = <T>(partitions: TopicPartition[], find: (name: string) => T) =>
  new Map(partitions.map((each) => [nameOf(each), find(nameOf(each))]))

export class FakeCluster extends FakeCalls {
  /** The numbers of partitions. */
  readonly topics = new Map(Object.entries({ in: 1, out: 1 }))
  readonly starts = new Map<string, number>()
  readonly committed = new Map<string, { offset: number; metadata?: string }>()
  /** The stores by their tasks. They outlive an application. */
  readonly stores = new Map<string, MapStore>()
  /** The partitions that the group gives to this instance at its next poll, and those of its standbys. */
  assignment = { active: ['in-0'], standby: [] as number[], isLost: false }
  /** The partitions of the second thread. Default: it gets `assignment`, as the successor of the first. */
  secondActive: string[] | undefined
  /** The rest of an assignment of a classic group. */
  info: Partial<AssignmentInfo> = {}
  /** The numbers of records that the consumers have returned. */
  readonly fetched: Record<string, number> = { main: 0, restore: 0 }
  /** The positions pass these offsets at the end of each log, as they do the markers of transactions. */
  markerCount = 0
  /** As with auto.offset.reset=latest. */
  startsAtEnd = false
  /** The partitions of the warm-up tasks of a streams group. */
  warmup: number[] = []
  isProducerFull = false
  topicId = 'A'
  pollRecordsMax = Number.POSITIVE_INFINITY
  #memberCount = 0
  readonly #logs = new Map<string, Written[]>()

  constructor(t: TestContext) {
    super()
    const replaced = {
      consumer: (options: ConsumerOptions = {}) => this.#consumer(options),
      producer: (options: { transactionalId?: string }) => this.#producer(options),
      admin: () => this.#admin(),
      close: this.method('kafka.close')
    }
    const { consumer, producer, admin, close } = Kafka.prototype
    Object.assign(Kafka.prototype, replaced)
    t.after(() => Object.assign(Kafka.prototype, { consumer, producer, admin, close }))
  }

  log(name: string): Written[] {
    if (!this.#logs.has(name)) this.#logs.set(name, [])
    return this.#logs.get(name) as Written[]
  }

  append(name: string, ...values: string[]): void {
    for (const value of values) this.log(name).push({ key: Buffer.from('k'), value: Buffer.from(value) })
  }

  values(name: string): string[] {
    return this.log(name).map(({ value }) => String(value))
  }

  /** The durable content of a store, as `values@checkpoint`. */
  stored(taskId = '0_0'): string {
    const store = this.stores.get(taskId)
    return `${[...(store?.entries.values() ?? [])]}@${store?.checkpoint() ?? ''}`
  }

  readonly storeSupplier = ({ taskId }: { taskId: string }): MapStore => {
    const store = this.stores.get(taskId) ?? new MapStore()
    this.note('store.open')
    this.stores.set(taskId, store)
    const commit = (checkpoint: string): void => {
      this.note('store.commit', checkpoint)
      MapStore.prototype.commit.call(store, checkpoint)
    }
    return Object.assign(store, { commit, close: this.method('store.close') })
  }

  /** Appends each value to those before it in the store `s`, and forwards them all. */
  readonly appender = () => {
    let context: ProcessorContext<string, string>
    return {
      init: (given: typeof context) => {
        context = given
        this.note('init', context)
      },
      process: (record: StreamRecord<string, string>) => {
        const store = context.getStateStore<KeyValueStore<string, string>>('s')
        const value = (store.get('k') ?? '') + record.value
        store.put('k', value)
        this.note('process', record.value)
        context.forward(record.withValue(value))
      },
      close: () => this.note('processor.close')
    }
  }

  topology(source: string | string[] | RegExp = 'in', options: object = {}): Topology {
    return new Topology()
      .addSource('source', source, { ...text, ...options })
      .addProcessor('p', this.appender, 'source')
      .addSink('sink', 'out', 'p', text)
      .addStateStore(keyValueStore('s', { ...text, storeSupplier: this.storeSupplier }), 'p')
  }

  create(options: StreamsOptions = {}, topology = this.topology()): KafkaStreams {
    const usual = { applicationId: 'app', brokers: ['127.0.0.1:1'], commitIntervalMs: 1000 }
    return new KafkaStreams(topology, { ...usual, groupProtocol: 'streams', world: this.world, ...options })
  }

  async start(options?: StreamsOptions, topology?: Topology): Promise<KafkaStreams> {
    const streams = this.create(options, topology)
    await this.complete(streams.start())
    return streams
  }

  /** Appends records to `in-0`, and waits until they are processed. Earlier calls are forgotten. */
  async process(...values: string[]): Promise<void> {
    this.clear()
    this.append('in-0', ...values)
    await this.until(() => this.count('process') >= values.length)
  }

  async rebalance(active: string[], { standby = [] as number[], isLost = false } = {}): Promise<void> {
    this.assignment = { active, standby, isLost }
    await this.pass(300)
  }

  #partitions(topic: string): TopicPartition[] {
    return Array.from({ length: this.topics.get(topic) ?? 0 }, (_, partition) => ({ topic, partition }))
  }

  #commit(offsets: readonly Offset[]): void {
    for (const each of offsets) this.committed.set(nameOf(each), each)
  }

  #admin(): object {
    const describeTopics = (topics: string[]) => {
      const found = topics.map((name) => [name, { topicId: this.topicId, partitions: this.#partitions(name) }] as const)
      const missing = topics.filter((name) => !this.topics.has(name))
      const errors = new Map(missing.map((name) => [name, kafkaError('UNKNOWN_TOPIC_OR_PARTITION')]))
      return Object.assign(new Map(found), { values: found, errors })
    }
    return this.client('admin', {
      describeTopics,
      listOffsets: (wanted: TopicPartition[]) => byName(wanted, (name) => ({ offset: this.log(name).length })),
      createTopics: () => new Map([...this.topics].map(([name, numPartitions]) => [name, { numPartitions }])),
      deleteRecords() {}
    })
  }

  /** Records reach their logs with a flush or a commit. */
  #producer({ transactionalId }: { transactionalId?: string }): object {
    const sends: (() => void)[] = []
    const flush = (): void => {
      for (const send of sends.splice(0)) send()
    }
    this.note('producer.new', transactionalId)
    const isFull = () => this.isProducerFull
    return {
      get isFull() {
        return isFull()
      },
      ...this.client('producer', {
        ready() {},
        initTransactions() {},
        sendOffsetsToTransaction: (offsets: Offset[]) => sends.push(() => this.#commit(offsets)),
        commitTransaction: flush,
        abortTransaction: () => sends.splice(0),
        partitionsFor: (topic: string) => this.#partitions(topic),
        flush,
        close() {}
      }),
      beginTransaction: () => this.note('begin'),
      send: (topic: string, record: Written, onSent: (error: unknown, place: Offset | null) => void) =>
        sends.push(() => {
          const place = { topic, partition: record.partition ?? 0 }
          try {
            this.note(`send ${topic}`, record)
            onSent(null, { ...place, offset: this.log(nameOf(place)).push(record) - 1 })
          } catch (error) {
            onSent(error, null)
          }
        })
    }
  }

  #consumer(options: ConsumerOptions): object {
    const { streamsApplication: application, groupId, autoOffsetReset } = options
    const reader = autoOffsetReset === 'none' ? 'restore' : autoOffsetReset ? 'global' : 'probe'
    const [assignor] = (options.partitionAssignmentStrategy ?? []) as StreamsAssignor[]
    const role = application || assignor ? 'main' : groupId ? 'offsets' : reader
    const state = new Positions(this, role === 'main')
    const isSecond = role === 'main' && ++this.#memberCount === 2
    let listener: Listener | undefined
    let known: object | undefined
    const rebalance = async ({ active, standby, isLost }: FakeCluster['assignment']): Promise<void> => {
      const gone = state.assigned.filter((name) => isLost || !active.includes(name))
      if (gone.length > 0) await listener?.[isLost ? 'onLost' : 'onRevoked'](gone.map(parseName))
      state.assign(state.assigned.filter((name) => !gone.includes(name)))
      const added = active.filter((name) => !state.assigned.includes(name))
      state.assign(active)
      application?.onTasks({
        standby: [{ subtopologyId: '0', partitions: standby }],
        warmup: [{ subtopologyId: '0', partitions: this.warmup }],
        isReady: true
      } as never)
      assignor?.onAssignment({ partitions: [], userData: encodeAssignmentInfo({ ...NO_TASKS, ...this.info }) })
      await listener?.onAssigned(added.map(parseName))
    }
    const poll = async ({ timeoutMs, signal }: { timeoutMs: number; signal?: AbortSignal }) => {
      if (listener !== undefined && known !== this.assignment) {
        known = this.assignment
        await rebalance({ ...this.assignment, active: (isSecond && this.secondActive) || this.assignment.active })
      }
      const records = state.fetch()
      this.fetched[role] += records.count
      if (records.count === 0) await sleep(this.world, timeoutMs, signal)
      return records
    }
    this.note(`${role}.new`, options)
    return {
      ...state.methods(),
      ...this.client(role, {
        poll,
        position: (each: TopicPartition) => state.position(nameOf(each)) + this.markerCount,
        committed: (wanted: TopicPartition[]) => byName(wanted, (name) => this.committed.get(name)),
        commitSync: (offsets: Offset[]) => this.#commit(offsets),
        beginningOffsets: (wanted: TopicPartition[]) => byName(wanted, (name) => this.starts.get(name) ?? 0),
        endOffsets: (wanted: TopicPartition[]) => byName(wanted, (name) => this.log(name).length),
        partitionsFor: (topic: string) => this.#partitions(topic),
        listTopics: () => new Map([...this.topics.keys()].map((topic) => [topic, this.#partitions(topic)])),
        close() {}
      }),
      subscribe: (_: unknown, given: Listener) => (listener = given),
      enforceRebalance: () => this.note('enforceRebalance', assignor.userData()),
      groupMetadata: () => ({ generationId: 1 })
    }
  }
}

/** The partitions of one consumer. */
class Positions {
  assigned: string[] = []
  readonly #cluster: FakeCluster
  readonly #isMember: boolean
  readonly #positions = new Map<string, number>()
  readonly #paused = new Set<string>()

  constructor(cluster: FakeCluster, isMember: boolean) {
    this.#cluster = cluster
    this.#isMember = isMember
  }

  assign(names: string[]): void {
    for (const gone of this.assigned.filter((name) => !names.includes(name))) {
      this.#positions.delete(gone)
      this.#paused.delete(gone)
    }
    this.assigned = names
  }

  position(name: string): number {
    const reset = this.#cluster.startsAtEnd ? this.#cluster.log(name).length : 0
    return this.#positions.get(name) ?? (this.#isMember ? this.#cluster.committed.get(name)?.offset : 0) ?? reset
  }

  fetch() {
    const all = this.assigned.flatMap((name) => {
      if (this.#paused.has(name)) return []
      const from = this.position(name)
      const found = this.#cluster.log(name).slice(from, from + this.#cluster.pollRecordsMax)
      this.#positions.set(name, from + found.length)
      return found.map(({ key, value, timestamp = 5, headers = [] }, at) => {
        const bytes = { key, value, rawKey: key, rawValue: value }
        return { ...parseName(name), ...bytes, offset: from + at, timestamp, headers }
      })
    })
    return Object.assign(all, {
      count: all.length,
      partitions: [...new Set(all.map(nameOf))].map(parseName),
      records: (wanted: TopicPartition) => all.filter((each) => nameOf(each) === nameOf(wanted))
    })
  }

  methods() {
    const lag = (name: string): number => this.#cluster.log(name).length - this.position(name)
    return {
      assign: (all: TopicPartition[]) => this.assign(all.map(nameOf)),
      assignment: () => this.assigned.map(parseName),
      pause: (all: TopicPartition[]) => all.map((each) => this.#paused.add(nameOf(each))),
      resume: (all: TopicPartition[]) => all.map((each) => this.#paused.delete(nameOf(each))),
      paused: () => [...this.#paused].map(parseName),
      seek: (each: TopicPartition, offset: number) => this.#positions.set(nameOf(each), offset),
      seekToBeginning: (all: TopicPartition[]) => all.map((each) => this.#positions.set(nameOf(each), 0)),
      currentLag: (each: TopicPartition) => lag(nameOf(each)),
      lag: () => this.assigned.map((name) => ({ lag: lag(name) })),
      caughtUpAgoMs: (each: TopicPartition) => (lag(nameOf(each)) === 0 ? 0 : Number.POSITIVE_INFINITY)
    }
  }
}
