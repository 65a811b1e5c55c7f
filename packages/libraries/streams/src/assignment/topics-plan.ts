// Derives the tasks and internal topics of an application from its topology and the partitions of its source topics.
import { LONG_MAX } from '@odradek/base'
import type { TopicPartition } from '@odradek/client'
import { topologyInvalid } from '../errors.ts'
import { connectedStores, qualifiedTopicName } from '../processor/task.ts'
import type { TaskId } from '../processor/task-id.ts'
import { storeChangelogTopic } from '../processor/task-stores.ts'
import { followsStreamTime } from '../retention/changelog-policy.ts'
import type { StoreBuilder } from '../state/state-store.ts'
import { matches, type NodeGroup, type TopologyBuilder } from '../topology/topology-builder.ts'
import { formatTaskId } from './subscription-info.ts'

export interface InternalTopicPlan {
  readonly partitions: number
  readonly configs: Readonly<Record<string, string>>
  /** A changelog that the application expires by stream time. `protectiveChanges` then override its `configs`. */
  readonly followsStreamTime?: boolean
}

export interface TopicsPlan {
  /** Source topics that do not exist. If there are any, the other fields are empty. */
  readonly missing: readonly string[]
  readonly internal: ReadonlyMap<string, InternalTopicPlan>
  readonly tasks: ReadonlyMap<TaskId, readonly TopicPartition[]>
  /** Tasks with stores that have a changelog. */
  readonly stateful: ReadonlySet<TaskId>
  readonly changelogs: ReadonlyMap<TaskId, readonly TopicPartition[]>
}

export interface PlanOptions {
  readonly applicationId: string
  /** Number of partitions of each topic that exists. */
  readonly counts: ReadonlyMap<string, number>
  /** Partition counts of existing internal topics, which are kept where the topology allows it. */
  readonly existing?: ReadonlyMap<string, number>
  /** The additional retention of the changelogs of window stores, in ms. */
  readonly additionalRetentionMs: number
  /** The application's configuration for all internal topics. */
  readonly topicConfigs?: Readonly<Record<string, string>>
}

export interface Group {
  readonly id: number
  readonly sources: ReadonlySet<string>
  readonly sinks: ReadonlySet<string>
  readonly stores: readonly StoreBuilder[]
}

const DAY_MS = 86_400_000
const common = { 'message.timestamp.type': 'CreateTime' }
export const REPARTITION_SEGMENT_BYTES = '52428800'
const ofRepartition = {
  ...common,
  'cleanup.policy': 'delete',
  'segment.bytes': REPARTITION_SEGMENT_BYTES,
  'retention.ms': '-1'
}

export function repartitionConfigs({ topicConfigs }: Pick<PlanOptions, 'topicConfigs'>): Record<string, string> {
  return { ...ofRepartition, ...topicConfigs }
}

export function planTopics(topology: TopologyBuilder, options: PlanOptions): TopicsPlan {
  const { applicationId, counts } = options
  const fullTopicName = (name: string): string => qualifiedTopicName(topology, applicationId, name)
  const groups = topology.groups().filter(({ isGlobal }) => !isGlobal)
  const read = groups.map((group) => readGroup(topology, group, [...counts.keys()], fullTopicName))
  const repartitions = new Map(
    [...topology.internalTopics].map(([name, { partitions }]) => [fullTopicName(name), partitions])
  )
  const missing = read
    .flatMap(({ sources }) => [...sources])
    .filter((topic) => !repartitions.has(topic) && !counts.has(topic))
  if (missing.length > 0)
    return {
      missing: [...new Set(missing)],
      internal: new Map(),
      tasks: new Map(),
      stateful: new Set(),
      changelogs: new Map()
    }

  const keptCounts = keptPartitionCounts(topology, read, options)
  const preferred = new Map([...repartitions].map(([topic, explicit]) => [topic, explicit ?? keptCounts.get(topic)]))
  const all = countRepartitions(read, preferred, counts)
  for (const topics of topology.copartitionedTopics([...counts.keys()]))
    copartition([...topics].map(fullTopicName), { repartitions, keptCounts }, all)
  const internal = new Map<string, InternalTopicPlan>()
  for (const name of repartitions.keys())
    internal.set(name, { partitions: all.get(name) as number, configs: repartitionConfigs(options) })
  const tasks = new Map<TaskId, TopicPartition[]>()
  const changelogs = new Map<TaskId, TopicPartition[]>()
  for (const { id, sources, stores } of read) {
    const taskCount = Math.max(0, ...[...sources].map((topic) => all.get(topic) as number))
    const kept = stores.filter(({ changelog, name }) => changelog !== undefined || topology.sourceChangelogs.has(name))
    for (let partition = 0; partition < taskCount; partition++) {
      const task = formatTaskId(id, partition)
      const topics = [...sources].sort().filter((topic) => (all.get(topic) as number) > partition)
      tasks.set(
        task,
        topics.map((topic) => ({ topic, partition }))
      )
      if (kept.length > 0)
        changelogs.set(
          task,
          kept.map(({ name }) => ({ topic: storeChangelogTopic(topology, applicationId, name), partition }))
        )
    }
    for (const store of stores) {
      if (store.changelog !== undefined) {
        internal.set(storeChangelogTopic(topology, applicationId, store.name), planChangelog(store, taskCount, options))
      }
    }
  }
  return { missing, internal, tasks, stateful: new Set(changelogs.keys()), changelogs }
}

/**
 * For each topic that one subtopology writes and another reads, returns the topics that its records come from. Topics
 * that form a cycle with it, as in a foreign-key join, are excluded, because they would wait for each other.
 */
export function upstreamTopics(
  topology: TopologyBuilder,
  applicationId: string,
  existing: readonly string[]
): Map<string, string[]> {
  const groups = readGroups(topology, applicationId, existing)
  const inputs = (topic: string): string[] =>
    groups.flatMap(({ sources, sinks }) => (sinks.has(topic) ? [...sources] : []))
  const ancestors = (topic: string): Set<string> => {
    const found = new Set(inputs(topic))
    for (const each of found) {
      for (const input of inputs(each)) found.add(input)
    }
    return found
  }
  const between = groups
    .flatMap(({ sources }) => [...sources])
    .filter((topic) => groups.some(({ sinks }) => sinks.has(topic)))
  return new Map(between.map((topic) => [topic, [...ancestors(topic)].filter((other) => !ancestors(other).has(topic))]))
}

/** `existing` are the topics that patterns may match. */
export function readGroups(topology: TopologyBuilder, applicationId: string, existing: readonly string[]): Group[] {
  return topology
    .groups()
    .filter(({ isGlobal }) => !isGlobal)
    .map((group) => readGroup(topology, group, existing, (name) => qualifiedTopicName(topology, applicationId, name)))
}

function readGroup(
  topology: TopologyBuilder,
  { id, nodes }: NodeGroup,
  topics: readonly string[],
  fullTopicName: (name: string) => string
): Group {
  const sources = new Set<string>()
  const sinks = new Set<string>()
  for (const node of nodes) {
    if (node.kind === 'sink' && typeof node.topic === 'string') sinks.add(fullTopicName(node.topic))
    if (node.kind !== 'source') continue
    for (const topic of node.topics) sources.add(fullTopicName(topic))
    for (const topic of topics) {
      if (matches(node.pattern, topic)) sources.add(topic)
    }
  }
  return { id, sources, sinks, stores: [...connectedStores(topology, nodes)] }
}

/**
 * An existing repartition topic keeps its partition count. A new repartition topic adopts the partition count of the
 * existing changelogs that it feeds.
 */
function keptPartitionCounts(
  topology: TopologyBuilder,
  groups: readonly Group[],
  { applicationId, existing }: PlanOptions
): Map<string, number | undefined> {
  const kept = new Map<string, number | undefined>()
  for (const { sources, stores } of groups) {
    const [stateCount] = stores
      .filter(({ changelog }) => changelog !== undefined)
      .flatMap(({ name }) => existing?.get(storeChangelogTopic(topology, applicationId, name)) ?? [])
    for (const topic of sources) kept.set(topic, existing?.get(topic) ?? stateCount)
  }
  return kept
}

/**
 * A repartition topic has as many partitions as the largest topic that its records come from, unless it already has a
 * count in `repartitions`.
 */
function countRepartitions(
  groups: readonly Group[],
  repartitions: ReadonlyMap<string, number | undefined>,
  counts: ReadonlyMap<string, number>
): Map<string, number> {
  const known = new Map([...counts].filter(([topic]) => !repartitions.has(topic)))
  for (const [topic, partitions] of repartitions) {
    if (partitions !== undefined) known.set(topic, partitions)
  }
  let unknown = [...repartitions.keys()].filter((topic) => !known.has(topic))
  while (unknown.length > 0) {
    const before = unknown.length
    for (const topic of unknown) {
      const upstream = groups.filter(({ sinks }) => sinks.has(topic)).flatMap(({ sources }) => [...sources])
      const found = upstream.map((source) => known.get(source)).filter((count) => count !== undefined)
      if (found.length > 0) known.set(topic, Math.max(...found))
    }
    unknown = unknown.filter((topic) => !known.has(topic))
    if (unknown.length === before)
      throw topologyInvalid(
        `The number of partitions of ${unknown.join(' and ')} cannot be derived from any source topic`
      )
  }
  return known
}

/**
 * Topics whose records are joined in a task need the same number of partitions. Repartition topics are sized
 * accordingly, and source topics must already match.
 */
function copartition(
  topics: readonly string[],
  { repartitions, keptCounts }: Record<'repartitions' | 'keptCounts', ReadonlyMap<string, number | undefined>>,
  counts: Map<string, number>
): void {
  const fixed = topics.filter((topic) => !repartitions.has(topic))
  const chosen = fixed.length > 0 ? fixed : topics.filter((topic) => repartitions.get(topic) !== undefined)
  const kept = topics.filter((topic) => keptCounts.get(topic) !== undefined)
  const deciding = [chosen, kept].find(({ length }) => length > 0) ?? topics
  const wanted = Math.max(...deciding.map((topic) => counts.get(topic) as number))
  const others = topics.filter((topic) => chosen.includes(topic) || repartitions.get(topic) !== undefined)
  if (others.some((topic) => counts.get(topic) !== wanted)) {
    const said = others.map((topic) => `${topic} ${counts.get(topic)}`).join(', ')
    throw topologyInvalid(
      `Joined topics need the same number of partitions: ${said}. Put repartition() before the join`
    )
  }
  for (const topic of topics) counts.set(topic, wanted)
}

function planChangelog(store: StoreBuilder, partitions: number, options: PlanOptions): InternalTopicPlan {
  const configs = originalChangelogConfigs(store, options)
  if (!followsStreamTime(store, options.topicConfigs)) return { partitions, configs }
  return { partitions, configs, followsStreamTime: true }
}

/**
 * The configuration that Kafka Streams gives a changelog. A store's configuration overrides the application's, which
 * overrides the defaults.
 */
export function originalChangelogConfigs(
  { changelog, retentionMs, historyMs }: StoreBuilder,
  { additionalRetentionMs, topicConfigs }: Pick<PlanOptions, 'additionalRetentionMs' | 'topicConfigs'>
): Record<string, string> {
  const until = (ms: number, more: number): string =>
    ms + more >= LONG_MAX ? '9223372036854775807' : String(ms + more)
  const compacted = { ...common, 'cleanup.policy': 'compact', ...topicConfigs }
  if (historyMs !== undefined) return { ...compacted, 'min.compaction.lag.ms': until(historyMs, DAY_MS), ...changelog }
  if (retentionMs === undefined) return { ...compacted, ...changelog }
  const windowed = { ...common, 'cleanup.policy': 'compact,delete', ...topicConfigs }
  return { ...windowed, 'retention.ms': until(retentionMs, additionalRetentionMs), ...changelog }
}
