// The graph nodes of a foreign-key join: subscriptions go to the tasks of the foreign table, and responses come back.

import { buffer } from '@odradek/client'
import {
  type ForeignKeyJoin,
  foreignTableJoin,
  receive,
  responseJoin,
  type SubscriptionStore,
  subscribe,
  subscriptionJoin
} from '../processor/joins/foreign-key-join.ts'
import type { Joiner } from '../processor/joins/stream-join.ts'
import { TableSource } from '../processor/table-functions.ts'
import type { StreamPartitioner } from '../processor/types.ts'
import {
  responseSerdeSource,
  type Subscription,
  type SubscriptionResponse,
  subscriptionSerdeSource
} from '../serdes/foreign-key.ts'
import type { SerdeSource } from '../serdes/serde-source.ts'
import { timestampedKeyValueStore } from '../state/create-store.ts'
import type { StoreBuilder } from '../state/state-store.ts'
import { setStoreTraits } from '../topology/store-traits.ts'
import { GraphNode, type LogicalGraph } from './graph.ts'
import { type MaterializedOptions, materialize, type TableJoinedOptions } from './options.ts'
import { processorNode, type TablePart } from './part.ts'

const FK = 'KTABLE-FK-JOIN-'

export interface ForeignKeyJoinOptions {
  readonly foreignKeyOf: (key: unknown, value: unknown) => unknown
  readonly joiner: Joiner<unknown, unknown, unknown>
  readonly isLeft: boolean
  readonly options: TableJoinedOptions<unknown, unknown> & MaterializedOptions<unknown, unknown>
}

/** Generates the names in the order in which the Java library numbers them. */
function generateNames(graph: LogicalGraph, name: string | undefined) {
  const nextName = (suffix: string, prefix: string): string => graph.suffixed(name, suffix, prefix)
  return {
    subscriptionTopic: `${nextName('-subscription-registration', `${FK}SUBSCRIPTION-REGISTRATION-`)}-topic`,
    send: nextName('-subscription-registration-processor', `${FK}SUBSCRIPTION-REGISTRATION-`),
    subscriptionSink: nextName('-subscription-registration-sink', 'KTABLE-SINK-'),
    subscriptionSource: nextName('-subscription-registration-source', 'KTABLE-SOURCE-'),
    store: nextName('-subscription-store', `${FK}SUBSCRIPTION-STATE-STORE-`),
    receive: nextName('-subscription-receive', `${FK}SUBSCRIPTION-PROCESSOR-`),
    subscriptionJoin: nextName('-subscription-join-foreign', `${FK}SUBSCRIPTION-PROCESSOR-`),
    foreignJoin: nextName('-foreign-join-subscription', `${FK}SUBSCRIPTION-PROCESSOR-`),
    responseTopic: `${nextName('-subscription-response', `${FK}SUBSCRIPTION-RESPONSE-`)}-topic`,
    responseSink: nextName('-subscription-response-sink', 'KTABLE-SINK-'),
    responseSource: nextName('-subscription-response-source', 'KTABLE-SOURCE-'),
    resolve: nextName('-subscription-response-resolver', `${FK}SUBSCRIPTION-RESPONSE-RESOLVER-PROCESSOR-`),
    result: nextName('-result', `${FK}OUTPUT-`)
  }
}

export function joinByForeignKey(
  primary: TablePart<unknown, unknown>,
  foreign: TablePart<unknown, unknown>,
  { options, ...what }: ForeignKeyJoinOptions
): TablePart<unknown, unknown> {
  const { graph, key, value } = primary
  foreign.operator.sendOldValues(true)
  primary.operator.sendOldValues(true)
  const names = generateNames(graph, options.name)
  const materialized = materialize(graph, options, `${FK}OUTPUT-`, { key })
  const { subscriptionTopic: topic, subscriptionSink } = names
  const serdes = { key, value, foreignKey: foreign.key }
  const join: ForeignKeyJoin = { ...what, ...serdes, topic, subscriptionSink, sentByTask: new WeakMap() }
  graph.topology.needingTransactions.add('a foreign-key join')
  const subscriptions = subscriptionSerdeSource(key, () => `${names.subscriptionTopic}-pk`)
  const store = timestampedKeyValueStore<Buffer, Subscription<unknown>>(names.store, {
    key: buffer(),
    value: subscriptions
  }).ofDsl()
  setStoreTraits(store, { kind: 'foreign-key subscriptions' })
  const described = { subscriptions: names.store, foreign: foreign.name, isLeft: join.isLeft }
  graph.topology.foreignKeyJoins.set(names.result, described)
  const views = { primary: primary.operator.view(), foreign: foreign.operator.view() }

  const send = add(graph, primary.node, names.send, subscribe(join))
  const toForeign = { name: names.subscriptionTopic, sink: names.subscriptionSink, source: names.subscriptionSource }
  const subscriptionSource = addTopic(graph, [send], toForeign, {
    key: foreign.key,
    value: subscriptions as SerdeSource<unknown>,
    partitioner: options.otherPartitioner && ((name, to, _, count) => options.otherPartitioner?.(name, to, null, count))
  })
  graph.topology.copartition([...foreign.sources, names.subscriptionSource])
  const receiver = receive(join, store as StoreBuilder<SubscriptionStore>)
  const received = add(graph, subscriptionSource, names.receive, receiver)
  const response = add(
    graph,
    received,
    names.subscriptionJoin,
    subscriptionJoin(views.foreign),
    views.foreign.storeNames
  )
  const foreignResponse = add(
    graph,
    foreign.node,
    names.foreignJoin,
    foreignTableJoin(join, store as StoreBuilder<SubscriptionStore>)
  )

  // Stored subscriptions may have the partition -1 of a punctuation. Their responses are partitioned by key.
  const byPartition: StreamPartitioner = (_topic, _key, response) => {
    const { primaryPartition } = response as SubscriptionResponse<unknown>
    return primaryPartition === null || primaryPartition < 0 ? undefined : primaryPartition
  }
  const back = { name: names.responseTopic, sink: names.responseSink, source: names.responseSource }
  const responseSource = addTopic(graph, [response, foreignResponse], back, {
    key,
    value: responseSerdeSource(foreign.value) as SerdeSource<unknown>,
    partitioner: options.partitioner
      ? (name, to, _, count) => options.partitioner?.(name, to, null, count)
      : byPartition
  })
  const sources = new Set([...primary.sources, names.responseSource])
  graph.topology.copartition(sources)
  const resolver = responseJoin(join, views.primary)
  const resolved = add(graph, responseSource, names.resolve, resolver, views.primary.storeNames)
  const operator = new TableSource(materialized)
  const result = processorNode(names.result, 'value', operator, { isVersioned: materialized.isVersioned })
  const node = graph.add(resolved, result)
  const queryable = materialized.isQueryable ? materialized.name : undefined
  return {
    graph,
    node,
    name: names.result,
    key: materialized.key,
    value: materialized.value,
    sources,
    operator,
    store: queryable
  }
}

function add(
  graph: LogicalGraph,
  parent: GraphNode,
  name: string,
  operator: ReturnType<typeof subscribe>,
  stores: readonly string[] = []
): GraphNode {
  const onVersionedParent = () => {
    operator.isVersioned = true
  }
  return graph.add(parent, processorNode(name, 'value', operator, { onVersionedParent }, stores))
}

/** Adds a sink, and the source that reads its topic. */
function addTopic(
  graph: LogicalGraph,
  parents: readonly GraphNode[],
  topic: { readonly name: string; readonly sink: string; readonly source: string },
  serdes: {
    readonly key: SerdeSource<unknown>
    readonly value: SerdeSource<unknown>
    readonly partitioner?: StreamPartitioner
  }
): GraphNode {
  const { partitioner, key, value } = serdes
  graph.topology.addInternalTopic(topic.name)
  const sink = new GraphNode(topic.sink, 'nothing', (topology, names) =>
    topology.addSink({ name: topic.sink, topic: topic.name, key, value, partitioner, parents: names })
  )
  graph.add(parents, sink)
  return graph.add(
    sink,
    new GraphNode(topic.source, 'nothing', (topology) =>
      topology.addSource({ name: topic.source, topics: [topic.name], key, value })
    )
  )
}
