// The cluster requests of the upgrade check. Callers name internal topics without the application id.
import { CHANGELOG_SENTINEL_MS, hasChangelogSentinel } from '@odradek/base'
import type { Admin, Kafka, TopicPartition } from '@odradek/client'
import { ACCEPT_EXISTING, partitionKey, readRanges } from '@odradek/client/internal'
import type { World } from '@odradek/world'
import type { ReadOptions } from '../runtime/options.ts'
import { decodeOffsetMetadata } from '../thread/offset-metadata.ts'
import { type Activity, type ClusterFacts, RETENTION_CONFIGS } from './compare.ts'

/** One compacted partition with one key. The reset tool (cli/src/groups/internal-topics.ts) also reads it. */
export const DESCRIPTION_TOPIC = 'odradek-topology'
const DESCRIPTION_KEY = 'topology'
const READ_TIMEOUT_MS = 60_000
/** Another starting instance may delete a topic while it is inspected. */
const INSPECT_TIMEOUT_MS = 10_000
const NO_SUCH_GROUP = ['GROUP_ID_NOT_FOUND', 'UNSUPPORTED_VERSION']

export interface ClusterHost {
  readonly world: World
  readonly kafka: Kafka
  readonly admin: Admin
  readonly options: ReadOptions
}

interface OffsetRange extends TopicPartition {
  readonly start: number
  readonly end: number
}

export class ClusterState {
  readonly #host: ClusterHost
  readonly applicationId: string

  constructor(host: ClusterHost) {
    this.#host = host
    this.applicationId = host.options.settings['application.id']
  }

  fullName(topic: string): string {
    return `${this.applicationId}-${topic}`
  }

  /** The entries whose topic starts with the application id, without that prefix. */
  withinApplication<T>(byTopic: ReadonlyMap<string, T>): Map<string, T> {
    const prefix = this.fullName('')
    const own = [...byTopic].filter(([topic]) => topic.startsWith(prefix))
    return new Map(own.map(([topic, value]) => [topic.slice(prefix.length), value]))
  }

  async readDescription(): Promise<string | undefined> {
    const [range] = await this.#ranges(DESCRIPTION_TOPIC, { partitions: 1, timeoutMs: READ_TIMEOUT_MS })
    let text: string | undefined
    for await (const { rawKey, rawValue } of this.#read(range, READ_TIMEOUT_MS)) {
      if (String(rawKey) === DESCRIPTION_KEY) text = rawValue?.toString()
    }
    return text
  }

  async createDescriptionTopic(): Promise<void> {
    const { settings, topicConfigs } = this.#host.options
    const topic = {
      name: this.fullName(DESCRIPTION_TOPIC),
      numPartitions: 1,
      replicationFactor: settings['replication.factor'] > 0 ? settings['replication.factor'] : undefined,
      configs: { ...topicConfigs, 'cleanup.policy': 'compact' }
    }
    await this.#host.admin.createTopics([topic], ACCEPT_EXISTING)
  }

  async writeDescription(value: string): Promise<void> {
    const producer = this.#host.kafka.producer({ enableIdempotence: false })
    try {
      await producer.sendBatch(this.fullName(DESCRIPTION_TOPIC), [{ key: DESCRIPTION_KEY, value, partition: 0 }])
    } finally {
      await producer.close()
    }
  }

  /** Omits topics whose configuration cannot be read. */
  async readRetention(topics: readonly string[]): Promise<ClusterFacts['retention']> {
    if (topics.length === 0) return new Map()
    const resources = topics.map((topic) => ({ type: 'TOPIC' as const, name: this.fullName(topic) }))
    const { values } = await this.#host.admin.describeConfigs(resources).outcomes()
    const found = [...values.values()].map(({ name, entries }) => {
      const settings = Object.fromEntries(Array.from(entries, ([config, { value }]) => [config, value]))
      // Brokers ignore the sentinel of a compacted changelog, and a higher value would no longer be a sentinel.
      if (hasChangelogSentinel(settings)) settings['retention.ms'] = CHANGELOG_SENTINEL_MS
      const configs = RETENTION_CONFIGS.map((config) => [config, Number(settings[config])] as const)
      return [name, Object.fromEntries(configs)] as const
    })
    return this.withinApplication(new Map(found))
  }

  /**
   * `topics` are the topics to inspect, with their partition counts. A topic that cannot be read counts as not empty.
   */
  async readActivity(topics: ReadonlyMap<string, number>): Promise<Activity> {
    const { applicationId } = this
    const isRunning = await this.#hasMembers()
    const offsets = (await this.#host.admin.listConsumerGroupOffsets([applicationId])).get(applicationId)?.offsets

    const isEmpty = async (topic: string, partitions: number): Promise<boolean> => {
      for (const range of await this.#ranges(topic, { partitions, timeoutMs: INSPECT_TIMEOUT_MS })) {
        const committed = offsets?.get(partitionKey(range.topic, range.partition))?.offset ?? 0
        const start = topic.endsWith('-changelog') ? range.start : Math.max(range.start, committed)
        // Offsets alone would count transaction markers and aborted records.
        for await (const _ of this.#read({ ...range, start }, INSPECT_TIMEOUT_MS)) return false
      }
      return true
    }
    const empty = new Set<string>()
    for (const [topic, partitions] of topics) {
      if (await isEmpty(topic, partitions).catch(() => false)) empty.add(topic)
    }

    // Streams commits metadata with every offset, and tools commit none. A reset commits the log start offset.
    const committed = [...(offsets?.values() ?? [])].flatMap((each) => (each !== null && each.offset > 0 ? [each] : []))
    const starts = await this.#logStarts(committed.filter(({ metadata }) => !metadata))
    const consumed = committed.filter(
      ({ topic, partition, offset }) => offset > (starts.get(partitionKey(topic, partition)) ?? 0)
    )
    const processed = new Set(consumed.filter(({ metadata }) => metadata).map(({ topic }) => topic))
    const markers = new Map<string, Map<string, boolean>>()
    for (const { topic, offset, metadata } of consumed) {
      const matches = markers.get(topic) ?? new Map<string, boolean>()
      for (const [name, value] of decodeOffsetMetadata(metadata).processors)
        matches.set(name, value === offset && matches.get(name) !== false)
      markers.set(topic, matches)
    }
    return {
      isRunning,
      empty,
      consumed: new Set(markers.keys()),
      skipped: new Set(markers.keys()).difference(processed),
      markers: new Map([...this.withinApplication(markers), ...markers])
    }
  }

  /** By `partitionKey`. Empty if the offsets cannot be read. */
  async #logStarts(partitions: readonly TopicPartition[]): Promise<Map<string, number>> {
    if (partitions.length === 0) return new Map()
    const queries = partitions.map(({ topic, partition }) => ({ topic, partition, spec: 'earliest' as const }))
    try {
      const starts = await this.#host.admin.listOffsets(queries, { timeoutMs: INSPECT_TIMEOUT_MS })
      return new Map([...starts].map(([key, { offset }]) => [key, offset]))
    } catch {
      return new Map()
    }
  }

  /** The previous version may use either group protocol. */
  async #hasMembers(): Promise<boolean> {
    const { admin } = this.#host
    const id = this.applicationId
    for (const describe of [() => admin.describeConsumerGroups([id]), () => admin.describeStreamsGroups([id])]) {
      const { values, errors } = await describe().outcomes()
      const error = errors.get(id)
      if (error !== undefined && !NO_SUCH_GROUP.includes(error.code)) throw error
      if (values.get(id)?.members.length) return true
    }
    return false
  }

  async #ranges(
    name: string,
    { partitions, timeoutMs }: { partitions: number; timeoutMs: number }
  ): Promise<OffsetRange[]> {
    const topic = this.fullName(name)
    const list = (spec: 'earliest' | 'latest') =>
      this.#host.admin.listOffsets(
        Array.from({ length: partitions }, (_, partition) => ({ topic, partition, spec })),
        { timeoutMs }
      )
    const [starts, ends] = await Promise.all([list('earliest'), list('latest')])
    return [...ends].map(([key, { partition, offset }]) => ({
      topic,
      partition,
      start: starts.get(key)?.offset ?? 0,
      end: offset
    }))
  }

  async *#read(range: OffsetRange, timeoutMs: number) {
    if (range.start >= range.end) return
    await using consumer = this.#host.kafka.consumer({
      isolationLevel: 'read_committed',
      autoOffsetReset: 'earliest',
      allowAutoCreateTopics: false,
      fetchMaxWaitMs: 10
    })
    for await (const records of readRanges(consumer, [range], { timeoutMs, includesLater: true })) yield* records
  }
}
