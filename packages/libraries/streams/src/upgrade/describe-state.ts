// Describes the state that a topology keeps in Kafka. Global stores and stores without a changelog keep none there.

import { compareText } from '@odradek/base'
import { topologyInvalid } from '../errors.ts'
import { type JoinOutline, TableJoinMerge } from '../processor/joins/table-join.ts'
import { noHeaders } from '../processor/record.ts'
import { connectedStores } from '../processor/task.ts'
import { changelogName, hasChangelog } from '../processor/task-stores.ts'
import { observeFormats, type SerdeFormats } from '../serdes/serde-format.ts'
import { type DefaultSerdes, resolveSerde } from '../serdes/serde-source.ts'
import type { StoreBuilder } from '../state/state-store.ts'
import { MemoryStorage } from '../state/task-storage.ts'
import { partitioningSerde } from '../topology/key-placement.ts'
import { storeTraits } from '../topology/store-traits.ts'
import { TableLineage } from '../topology/table-lineage.ts'
import type { SourceNode, TopologyBuilder, TopologyNode } from '../topology/topology-builder.ts'
import {
  DESCRIPTION_VERSION,
  type Feed,
  type JoinDescription,
  type StateDescription,
  type StoreDescription
} from './description.ts'

export function describeTopologyState(topology: TopologyBuilder, serdes: DefaultSerdes): StateDescription {
  const nodes = [...topology.nodes.values()]
  const graph = new FlowGraph(topology)
  const lineage = new TableLineage(topology)
  const stores = [...connectedStores(topology, nodes)]
    .filter(({ name }) => hasChangelog(topology, name))
    .map((store) => describeStore(store, { topology, graph, lineage, serdes }))
  const repartitions = nodes
    .filter((node) => node.kind === 'source')
    .filter((source) => graph.isRepartition(source))
    .map((source) => ({ name: source.topics[0], ...sourceFormats(source, serdes) }))

  for (const [changelog, [first, second]] of Map.groupBy(stores, (store) => store.changelog)) {
    if (second !== undefined)
      throw topologyInvalid(`The stores ${first.name} and ${second.name} would share ${changelog}: rename one of them`)
  }

  repartitions.sort((a, b) => compareText(a.name, b.name))
  const describeFeed = (store: string): Feed => {
    const { method, node, topic } = lineage.derivation(store)
    const from = lineage.ancestors(store).map((name) => changelogName(topology, name))
    return { from: from.sort(), method, via: topic, inputs: lineage.inputTopics(node) }
  }
  const feeds = Object.fromEntries(stores.map(({ name, changelog }) => [changelog, describeFeed(name)]))
  const joins = describeJoins(topology)
  // The round trip removes undefined properties, so that the result equals a saved copy.
  return JSON.parse(
    JSON.stringify({ version: DESCRIPTION_VERSION, stores, repartitions, feeds, ...(joins.length > 0 && { joins }) })
  )
}

function describeJoins(topology: TopologyBuilder): JoinDescription[] {
  const byKey = [...topology.nodes.values()].flatMap((node) =>
    node.kind === 'processor' && node.supplier instanceof TableJoinMerge ? [node.supplier.outline] : []
  )
  const byForeignKey = [...topology.foreignKeyJoins.values()].map(
    ({ subscriptions, isLeft }): JoinOutline => ({ type: isLeft ? 'left' : 'inner', stores: [subscriptions] })
  )
  return [...byKey, ...byForeignKey].map(({ type, stores }) => ({
    type,
    changelogs: stores.map((name) => changelogName(topology, name))
  }))
}

interface Context {
  readonly topology: TopologyBuilder
  readonly graph: FlowGraph
  readonly lineage: TableLineage
  readonly serdes: DefaultSerdes
}

function describeStore(store: StoreBuilder, { topology, graph, lineage, serdes }: Context): StoreDescription {
  const { name } = store
  const writer = lineage.writer(name)
  const nearest = graph.nearestSources(writer)
  const inputs = graph.inputs(writer)
  const traits = storeTraits(store)
  const retentionMs = store.historyMs ?? store.retentionMs
  const placement = ({ topics, key }: SourceNode) =>
    observeFormats(serdes, (all) => partitioningSerde(topology, topics[0], all) ?? resolveSerde(key, all, 'key')).key

  return {
    name,
    changelog: changelogName(topology, name),
    restoredFrom: topology.sourceChangelogs.get(name),
    ...traits,
    ...(traits && storeFormats(store, serdes)),
    retentionMs: retentionMs && Math.min(retentionMs, Number.MAX_SAFE_INTEGER),
    partitionedBy: commonValue(nearest.map(placement)),
    isRepartitioned: nearest.some((source) => graph.isRepartition(source)),
    inputValue: commonValue(inputs.map((source) => sourceFormats(source, serdes).value)),
    sources: inputs.flatMap(({ topics, pattern }) => (pattern === undefined ? topics : [String(pattern)])).sort(),
    sinks: graph.outputTopics(writer)
  }
}

/** A built-in store resolves its serdes in `init`, so this initializes an empty instance in memory. */
function storeFormats(builder: StoreBuilder, defaults: DefaultSerdes): SerdeFormats {
  return observeFormats(defaults, (serdes) => {
    const store = builder.build()
    store.init({
      serdes,
      changelogTopic: '',
      record: () => ({ topic: '', partition: -1, offset: -1, timestamp: -1, headers: noHeaders }),
      open: () => new MemoryStorage().open(builder),
      log() {}
    })
    store.close?.()
  })
}

function sourceFormats({ key, value }: SourceNode, defaults: DefaultSerdes): SerdeFormats {
  return observeFormats(defaults, (serdes) => [resolveSerde(key, serdes, 'key'), resolveSerde(value, serdes, 'value')])
}

function commonValue<T>(values: readonly T[]): T | undefined {
  return new Set(values).size === 1 ? values[0] : undefined
}

/** The flow of records between nodes, including through repartition topics. */
class FlowGraph {
  readonly #topology: TopologyBuilder
  readonly #parents = new Map<TopologyNode, TopologyNode[]>()
  readonly #children = new Map<TopologyNode, TopologyNode[]>()

  constructor(topology: TopologyBuilder) {
    this.#topology = topology
    const nodes = [...topology.nodes.values()]
    for (const node of nodes) this.#children.set(node, [])
    for (const node of nodes) {
      const parents =
        node.kind === 'source' && this.isRepartition(node)
          ? nodes.filter((sink) => sink.kind === 'sink' && sink.topic === node.topics[0])
          : node.parents.flatMap((name) => topology.nodes.get(name) ?? [])
      this.#parents.set(node, parents)
      for (const parent of parents) this.#children.get(parent)?.push(node)
    }
  }

  isRepartition({ topics }: SourceNode): boolean {
    return this.#topology.internalTopics.has(topics[0])
  }

  nearestSources(start: TopologyNode): SourceNode[] {
    const upstream = reach(start, (node) => (node.kind === 'source' ? [] : this.#parents.get(node)))
    return upstream.filter((node) => node.kind === 'source')
  }

  inputs(start: TopologyNode): SourceNode[] {
    const upstream = reach(start, (node) => this.#parents.get(node))
    return upstream.filter((node) => node.kind === 'source').filter((source) => !this.isRepartition(source))
  }

  outputTopics(start: TopologyNode): string[] {
    const downstream = reach(start, (node) => this.#children.get(node))
    const topics = downstream.flatMap((node) =>
      node.kind === 'sink' && typeof node.topic === 'string' ? [node.topic] : []
    )
    return [...new Set(topics)].filter((topic) => !this.#topology.internalTopics.has(topic)).sort()
  }
}

function reach(start: TopologyNode, next: (node: TopologyNode) => TopologyNode[] | undefined): TopologyNode[] {
  const found = new Set([start])
  for (const node of found) {
    for (const neighbour of next(node) ?? []) found.add(neighbour)
  }
  return [...found]
}
