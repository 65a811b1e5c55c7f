// The source and the target cluster of a flow: their clients and names, and the selection of topics and groups.

import { topicPartitionKey } from '@odradek/base'
import {
  type Admin,
  type CallOptions,
  type Consumer,
  type ConsumerOptions,
  type ConsumerRecord,
  Kafka,
  KafkaError,
  type Producer,
  type TopicPartition
} from '@odradek/client'
import { ACCEPT_EXISTING, growing, readRanges } from '@odradek/client/internal'
import { adminConfigDefinitions, consumerConfigDefinitions, producerConfigDefinitions } from '@odradek/config'
import { ConfigError, flag, list, oneOf, required, type Settings, wholePattern } from '@odradek/connect'
import { countMachines } from '@odradek/placement'
import type { Network, World } from '@odradek/world'
import { DefaultPolicy, IdentityPolicy, type ReplicationPolicy } from './policy.ts'
import { mirrorSettings, type ReplicasSetting, SELECTIONS, taskSettings, topicSettings } from './settings.ts'

const REPLICAS = 3

export interface Replication {
  readonly replicationFactor?: number
}
const CLIENTS = {
  admin: adminConfigDefinitions,
  consumer: consumerConfigDefinitions,
  producer: producerConfigDefinitions
}
/** Java classes cannot be loaded, so these settings only accept their defaults. */
const CLASSES = {
  'topic.filter.class': 'org.apache.kafka.connect.mirror.DefaultTopicFilter',
  'group.filter.class': 'org.apache.kafka.connect.mirror.DefaultGroupFilter',
  'config.property.filter.class': 'org.apache.kafka.connect.mirror.DefaultConfigPropertyFilter',
  'forwarding.admin.class': 'org.apache.kafka.clients.admin.ForwardingAdmin'
}
/** MirrorMaker gives its connectors a separate network for the target cluster, which enforces the flow's lease. */
export type FlowWorld = World & { readonly targetNetwork?: Network }
type Side = 'source' | 'target'

/** Throws for invalid settings, before any task starts. */
export function checkPair(settings: Settings): void {
  createPolicy(settings, required(settings, 'source.cluster.alias'))
  for (const [name, only] of Object.entries(CLASSES)) {
    if (name in settings) oneOf(settings, name, [only])
  }
  mirrorSettings.read(settings)
  for (const name of SELECTIONS) patternMatcher(settings, name)
}

/** The settings of one kind of client. More specific prefixes take precedence. */
export function resolveClientSettings(settings: Settings, side: Side, kind: keyof typeof CLIENTS): Settings {
  const prefixes = [`${kind}.`, `${side}.cluster.${kind}.`, `${side}.${kind}.`]
  return Object.assign({}, ...prefixes.map((prefix) => clientSettings(settings, prefix, CLIENTS[kind])))
}

/** The isolation level that the settings give the source's consumer. Without one, it reads only committed records. */
export function findIsolationLevel(settings: Settings): string | undefined {
  return resolveClientSettings(settings, 'source', 'consumer')['isolation.level']?.trim()
}

export class ClusterPair {
  readonly settings: Settings
  readonly source: string
  readonly target: string
  readonly policy: ReplicationPolicy
  readonly sourceKafka: Kafka
  readonly targetKafka: Kafka
  /** The cluster and the topic of the offset syncs. */
  readonly syncs: { readonly kafka: Kafka; readonly topic: string }

  constructor(world: FlowWorld, settings: Settings) {
    const alias = required(settings, 'source.cluster.alias')
    this.settings = settings
    this.source = alias
    this.target = mirrorSettings.get(settings, 'target.cluster.alias')
    this.policy = createPolicy(settings, alias)
    this.sourceKafka = new Kafka({ ...clientSettings(settings, 'source.cluster.', adminConfigDefinitions), world })
    this.targetKafka = new Kafka({
      ...clientSettings(settings, 'target.cluster.', adminConfigDefinitions),
      world: world.targetNetwork ? { ...world, network: world.targetNetwork } : world
    })
    this.syncs =
      mirrorSettings.get(settings, 'offset-syncs.topic.location') === 'target'
        ? { kafka: this.targetKafka, topic: this.policy.offsetSyncsTopic(this.source) }
        : { kafka: this.sourceKafka, topic: this.policy.offsetSyncsTopic(this.target) }
  }

  /** The index of this task among the tasks of its connector. */
  get task(): number {
    return taskSettings.get(this.settings, 'odradek.task')
  }

  copyName(topic: string): string {
    return this.policy.remoteTopic(this.source, topic)
  }

  #clientSettings(kafka: Kafka, kind: keyof typeof CLIENTS): Settings {
    return resolveClientSettings(this.settings, kafka === this.sourceKafka ? 'source' : 'target', kind)
  }

  admin(kafka: Kafka): Admin {
    const timeoutMs = mirrorSettings.get(this.settings, 'admin.timeout.ms')
    const limits = timeoutMs > 0 ? { 'default.api.timeout.ms': timeoutMs, 'request.timeout.ms': timeoutMs } : {}
    return kafka.admin({ ...limits, ...this.#clientSettings(kafka, 'admin') })
  }

  consumer(kafka: Kafka, fixed: ConsumerOptions = {}): Consumer {
    return kafka.consumer({
      'auto.offset.reset': 'earliest',
      'isolation.level': 'read_committed',
      // A deleted topic would otherwise be recreated.
      'allow.auto.create.topics': false,
      ...this.#clientSettings(kafka, 'consumer'),
      ...fixed,
      'enable.auto.commit': false
    })
  }

  producer(kafka: Kafka): Producer {
    return kafka.producer(this.#clientSettings(kafka, 'producer'))
  }

  /** Reads one of MirrorMaker's topics to its end. The consumer can then follow the topic. */
  async readInternalTopic(kafka: Kafka, topic: string, onRecord: (record: ConsumerRecord) => void): Promise<Consumer> {
    const consumer = this.consumer(kafka, { 'auto.offset.reset': 'earliest', 'isolation.level': 'read_committed' })
    try {
      const topicPartitions = await findPartitions(consumer, topic)
      consumer.assign(topicPartitions)
      consumer.seekToBeginning(topicPartitions)
      const ends = await consumer.endOffsets(topicPartitions)
      const ranges = topicPartitions.map((each) => ({ ...each, end: ends.get(topicPartitionKey(each)) ?? 0 }))
      for await (const records of readRanges(consumer, ranges, { includesLater: true })) {
        for (const record of records) onRecord(record)
      }
      consumer.resume(topicPartitions)
      return consumer
    } catch (error) {
      await consumer.close()
      throw error
    }
  }

  /**
   * Selects the topics to replicate: the configured topics, except MirrorMaker's internal topics and topics that were
   * replicated from the target.
   */
  topicFilter({ withCycles = false } = {}): (topic: string) => boolean {
    const isConfigured = patternFilter(this.settings, 'topics')
    const withHeartbeats = mirrorSettings.get(this.settings, 'heartbeats.replication.enabled')
    const { policy } = this
    return (topic) => {
      if (!withCycles && this.#isCycle(topic)) return false
      const isWanted = isConfigured(topic) || (withHeartbeats && policy.isHeartbeats(topic))
      return isWanted && !policy.isInternal(topic) && !this.comesFromTarget(topic)
    }
  }

  groupFilter(): (group: string) => boolean {
    return patternFilter(this.settings, 'groups')
  }

  comesFromTarget(topic: string): boolean {
    return this.#listOrigins(topic).includes(this.target)
  }

  /**
   * Returns whether the name is that of a copy which has left the source and returned, as when two flows use different
   * aliases for one cluster. An ordinary topic such as `eu.west.orders` can have the alias once, so by default a cycle
   * ends in its second round.
   */
  #isCycle(topic: string): boolean {
    const origins = this.#listOrigins(topic)
    if (!('odradek.cycles.skip' in this.settings)) return origins.filter((alias) => alias === this.source).length > 1
    return mirrorSettings.get(this.settings, 'odradek.cycles.skip') && origins.includes(this.source, 1)
  }

  /** The aliases of the clusters that a topic was copied from, according to its name. The latest is first. */
  #listOrigins(topic: string): string[] {
    const origins: string[] = []
    for (let name: string | undefined = topic; name !== undefined;) {
      const source = this.policy.topicSource(name)
      if (source === undefined) break
      origins.push(source)
      const upstream: string | undefined = this.policy.upstreamTopic(name)
      if (upstream === name) break
      name = upstream
    }
    return origins
  }

  /** Creates one of MirrorMaker's internal topics, which is compacted. */
  async createInternalTopic(
    kafka: Kafka,
    name: string,
    replicasSetting: ReplicasSetting,
    partitions = 1
  ): Promise<void> {
    await using admin = this.admin(kafka)
    if ((await admin.listTopics()).has(name)) return
    const replication = await this.chooseReplication(replicasSetting, async () =>
      Math.min(REPLICAS, countMachines((await admin.describeCluster()).nodes))
    )
    const configs = { 'cleanup.policy': 'compact' } as const
    await admin.createTopics([{ name, numPartitions: partitions, ...replication, configs }], ACCEPT_EXISTING)
  }

  /**
   * The configured replication factor, or the result of `choose` if none is set, which then grows with the cluster.
   * Without a factor, the brokers' default applies.
   */
  async chooseReplication(setting: ReplicasSetting, choose: () => Promise<number>): Promise<Replication> {
    const wanted = topicSettings.get(this.settings, setting)
    if (wanted !== 0) return wanted < 0 ? {} : { replicationFactor: wanted }
    return { replicationFactor: await choose(), ...growing() }
  }

  async close(): Promise<void> {
    await Promise.all([this.sourceKafka.close(), this.targetKafka.close()])
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

function createPolicy(settings: Settings, source: string): ReplicationPolicy {
  const name = mirrorSettings.get(settings, 'replication.policy.class')
  if (name.endsWith('IdentityReplicationPolicy')) return new IdentityPolicy(source)
  if (!name.endsWith('DefaultReplicationPolicy'))
    throw ConfigError.forSetting({
      setting: 'replication.policy.class',
      value: name,
      problem: 'the supported policies are DefaultReplicationPolicy and IdentityReplicationPolicy'
    })
  const isForInternal = flag(settings, 'replication.policy.internal.topic.separator.enabled', true)
  return new DefaultPolicy(mirrorSettings.get(settings, 'replication.policy.separator'), isForInternal)
}

/** The settings under `prefix` that the client recognizes. Other settings belong to the worker. */
export function clientSettings(
  settings: Settings,
  prefix: string,
  known: ReadonlyMap<string, unknown>
): Record<string, string> {
  const entries = Object.entries(settings).flatMap(([name, value]): [string, string][] => {
    const own = name.slice(prefix.length)
    return name.startsWith(prefix) && known.has(own) ? [[own, value]] : []
  })
  return Object.fromEntries(entries)
}

/** Returns a predicate for a setting that lists comma-separated regular expressions. */
export function patternMatcher(settings: Settings, name: (typeof SELECTIONS)[number]): (text: string) => boolean {
  const pattern = wholePattern({ [name]: mirrorSettings.get(settings, name).join('|') || '(?!)' }, name)
  return (text) => pattern.test(text)
}

/** Returns the patterns in the user's setting that match none of `names`. */
export function unmatchedPatterns(settings: Settings, name: 'topics' | 'groups', names: readonly string[]): string[] {
  return list(settings[name]).filter((pattern) => {
    try {
      return pattern !== '.*' && !names.some(patternMatcher({ [name]: pattern }, name))
    } catch {
      // A comma inside a group or a repetition leaves parts that are not valid patterns by themselves.
      return false
    }
  })
}

function patternFilter(settings: Settings, name: 'topics' | 'groups'): (text: string) => boolean {
  const isIncluded = patternMatcher(settings, name)
  const isExcluded = patternMatcher(settings, `${name}.exclude`)
  return (text) => isIncluded(text) && !isExcluded(text)
}

/** Returns all partitions of a topic, or throws if it does not exist. */
export async function findPartitions(
  consumer: Consumer,
  topic: string,
  options: CallOptions = {}
): Promise<TopicPartition[]> {
  let found = await consumer.partitionsFor(topic, options)
  if (found.length === 0) {
    // A lagging broker may not know the topic. Unlike partitionsFor, an offset lookup waits for it.
    await consumer.endOffsets([{ topic, partition: 0 }], options)
    found = await consumer.partitionsFor(topic, options)
  }
  if (found.length > 0) return found.map((_, partition) => ({ topic, partition }))

  const message = `The topic ${topic} is not known to every broker`
  throw new KafkaError(-1, { code: 'UNKNOWN_TOPIC_OR_PARTITION', message, retriable: true })
}
