// The topology in the format of a streams group (KIP-1071): the topics and stores of each subtopology. All members of a
// group must send identical topologies, so every list is ordered as in the Java library.
import { compareText, javaStringHash } from '@odradek/base'
import type { StreamsGroupTopology } from '@odradek/client'
import { hashTableSize, inHashOrder, stringsInHashOrder } from '@odradek/java'
import { topologyInvalid } from '../errors.ts'
import { connectedStores, qualifiedTopicName } from '../processor/task.ts'
import { storeChangelogTopic } from '../processor/task-stores.ts'
import type { ReadOptions } from '../runtime/options.ts'
import type { NodeGroup, TopologyBuilder } from '../topology/topology-builder.ts'
import { originalChangelogConfigs, repartitionConfigs } from './topics-plan.ts'

type Subtopology = StreamsGroupTopology['subtopologies'][number]
type TopicInfo = Subtopology['stateChangelogTopics'][number]

const TOPOLOGY_EPOCH = 0

export function groupTopology(
  topology: TopologyBuilder,
  options: Pick<ReadOptions, 'settings' | 'topicConfigs'>
): StreamsGroupTopology {
  const groups = topology.groups().filter(({ isGlobal }) => !isGlobal)
  const copartitioned = copartitionGroups(topology, options.settings['application.id'])
  const subtopologies = groups.map((group) => describeGroup(topology, group, { ...options, copartitioned }))
  return {
    epoch: TOPOLOGY_EPOCH,
    subtopologies: subtopologies.sort((a, b) => compareText(a.subtopologyId, b.subtopologyId))
  }
}

function describeGroup(
  topology: TopologyBuilder,
  { id, nodes }: NodeGroup,
  {
    settings,
    topicConfigs,
    copartitioned
  }: Pick<ReadOptions, 'settings' | 'topicConfigs'> & { readonly copartitioned: readonly (readonly string[])[] }
): Subtopology {
  const applicationId = settings['application.id']
  const fullTopicName = (name: string): string => qualifiedTopicName(topology, applicationId, name)
  const topicInfo = (name: string, partitions: number, configs: Readonly<Record<string, string>>): TopicInfo => ({
    name,
    partitions,
    replicationFactor: settings['replication.factor'],
    topicConfigs: Object.entries(configs)
      .map(([key, value]) => ({ key, value }))
      .sort((a, b) => compareText(a.key, b.key))
  })
  const sources = nodes.filter((node) => node.kind === 'source')
  const pattern = sources.find((node) => node.pattern !== undefined)?.pattern
  if (pattern !== undefined)
    throw topologyInvalid(
      `Topics are read by a pattern (${pattern}), which streams groups do not support: set group.protocol=classic`
    )
  const read = [...new Set(sources.flatMap(({ topics }) => topics))]
  const repartitions = read.filter((name) => topology.internalTopics.has(name))
  const sourceTopics = read.filter((name) => !topology.internalTopics.has(name)).sort()
  const repartitionSourceTopics = repartitions
    .map((name) =>
      topicInfo(
        fullTopicName(name),
        topology.internalTopics.get(name)?.partitions ?? 0,
        repartitionConfigs({ topicConfigs })
      )
    )
    .sort((a, b) => compareText(a.name, b.name))
  const written = nodes.flatMap((node) => (node.kind === 'sink' && typeof node.topic === 'string' ? [node.topic] : []))
  const additionalRetentionMs = settings['windowstore.changelog.additional.retention.ms']
  const stores = [...connectedStores(topology, nodes)].filter(
    ({ name, changelog }) => changelog !== undefined || topology.sourceChangelogs.has(name)
  )
  const own = new Set([...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)])
  return {
    subtopologyId: String(id),
    sourceTopics,
    sourceTopicRegex: [],
    repartitionSinkTopics: [
      ...new Set(written.filter((name) => topology.internalTopics.has(name)).map(fullTopicName))
    ].sort(),
    repartitionSourceTopics,
    stateChangelogTopics: stores
      .map((store) =>
        topicInfo(
          storeChangelogTopic(topology, applicationId, store.name),
          0,
          originalChangelogConfigs(store, { additionalRetentionMs, topicConfigs })
        )
      )
      .sort((a, b) => compareText(a.name, b.name)),
    copartitionGroups: copartitioned
      .filter((names) => names.every((name) => own.has(name)))
      .map((names) => ({
        sourceTopics: indexesIn(names, sourceTopics),
        sourceTopicRegex: [],
        repartitionSourceTopics: indexesIn(
          names,
          repartitionSourceTopics.map(({ name }) => name)
        )
      }))
  }
}

/** Returns the groups in the order in which Java iterates over a set of sets. */
function copartitionGroups(topology: TopologyBuilder, applicationId: string): string[][] {
  const groups = topology
    .copartitionedTopics()
    .map((names) => stringsInHashOrder([...names].map((name) => qualifiedTopicName(topology, applicationId, name))))
  const topicCount = groups.reduce((count, names) => count + names.length, 0)
  return inHashOrder(
    groups,
    (names) => names.reduce((sum, name) => (sum + javaStringHash(name)) | 0, 0),
    hashTableSize(topicCount + 1)
  )
}

function indexesIn(names: readonly string[], list: readonly string[]): number[] {
  return names.map((name) => list.indexOf(name)).filter((index) => index >= 0)
}
