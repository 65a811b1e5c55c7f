// The physical topology: nodes by name, their connections, topics and stores. Both the Processor API (topology.ts) and
// the DSL (dsl/graph.ts) write to it. Nodes that are connected by records or by a store form a subtopology, and each
// subtopology has tasks.
import { type DurationInput, readDuration } from '@odradek/base'
import type { Deserializer, Serializer, TopicCreation } from '@odradek/client'
import { topologyInvalid } from '../errors.ts'
import type { StreamJoinOptions } from '../processor/joins/stream-join.ts'
import type {
  ProcessorSupplier,
  StreamPartitioner,
  TimestampExtractor,
  TopicNameExtractor
} from '../processor/types.ts'
import type { SerdeSource } from '../serdes/serde-source.ts'
import type { StoreBuilder } from '../state/state-store.ts'
import { NodeUnion } from './node-union.ts'

export type OffsetReset = 'earliest' | 'latest' | 'none' | { readonly byDurationMs: DurationInput }

export interface SourceNode {
  readonly kind: 'source'
  readonly name: string
  readonly parents: readonly []
  readonly topics: readonly string[]
  readonly pattern?: RegExp
  readonly key?: SerdeSource<unknown>
  readonly value?: SerdeSource<unknown>
  readonly timestampExtractor?: TimestampExtractor
  readonly offsetReset?: OffsetReset
}

export interface ProcessorNode {
  readonly kind: 'processor'
  readonly name: string
  readonly parents: readonly string[]
  readonly supplier: ProcessorSupplier
  readonly stores: Set<string>
}

export interface SinkNode {
  readonly kind: 'sink'
  readonly name: string
  readonly parents: readonly string[]
  readonly topic: string | TopicNameExtractor
  /** The config of the `topic()` that the sink writes to. */
  readonly topicConfig?: TopicCreation | undefined
  readonly key?: SerdeSource<unknown>
  readonly value?: SerdeSource<unknown>
  readonly partitioner?: StreamPartitioner
  /** Internal: appended to the message if the sink fails on a record. */
  readonly advice?: string
}

export type TopologyNode = SourceNode | ProcessorNode | SinkNode
export type { Deserializer, Serializer }

export interface NodeGroup {
  readonly id: number
  readonly nodes: readonly TopologyNode[]
  /** A global store, which every instance reads completely. */
  readonly isGlobal: boolean
}

export interface InternalTopic {
  readonly partitions?: number
}

/** A repartition topic for records that bypass a merged repartition topic. See merge-topics.ts. */
interface MergeTopic {
  readonly filterName: string
  readonly sinkName: string
  readonly sourceName: string
  /** All its records have the key with which they were read from a topic. */
  readonly isKeyed: boolean
}

export class TopologyBuilder {
  readonly nodes = new Map<string, TopologyNode>()
  readonly stores = new Map<string, StoreBuilder>()
  readonly globalStores = new Map<string, StoreBuilder>()
  /** Repartition topics, without the application id prefix. */
  readonly internalTopics = new Map<string, InternalTopic>()
  readonly mergeTopics = new Map<string, MergeTopic>()
  /** Stores that use an existing topic as changelog. */
  readonly sourceChangelogs = new Map<string, string>()
  /** Stores whose changelog is named after an earlier name of the store. */
  readonly previousStoreNames = new Map<string, string>()
  /** The nodes that read a topic as a table. */
  readonly tableSources = new Set<string>()
  /** By the node of its result: the subscription store of a join, and the node of its foreign table. */
  readonly foreignKeyJoins = new Map<
    string,
    { readonly subscriptions: string; readonly foreign: string; readonly isLeft: boolean }
  >()
  /** Left and outer joins of streams, by their store of unmatched records. */
  readonly outerJoins = new Map<string, StreamJoinOptions>()
  readonly globalTopics = new Set<string>()
  /**
   * The kinds of operators that can lose a result without transactions, if a crash leaves their changelog ahead of
   * their output.
   */
  readonly needingTransactions = new Set<string>()
  readonly #copartitioned: Set<string>[] = []
  #union = new NodeUnion()
  readonly #storeUsers = new Map<string, string>()

  addSource(source: Omit<SourceNode, 'kind' | 'parents'>): void {
    this.#requireNew(source.name)
    const { offsetReset } = source
    if (offsetReset && typeof offsetReset === 'object') readDuration('byDurationMs', offsetReset.byDurationMs)
    if (source.pattern === undefined && source.topics.length === 0)
      throw topologyInvalid(`Source ${source.name} has no topics`)
    for (const topic of source.topics) this.#requireUnread(topic)
    for (const other of this.nodes.values()) {
      if (
        source.pattern !== undefined &&
        other.kind === 'source' &&
        other.topics.some((topic) => matches(source.pattern, topic))
      ) {
        throw topologyInvalid(
          `${source.pattern} of source ${source.name} matches a topic that source ${other.name} reads`
        )
      }
    }
    this.#add({ kind: 'source', parents: [], ...source })
  }

  addProcessor(name: string, supplier: ProcessorSupplier, parents: readonly string[]): void {
    this.#requireNew(name)
    this.#requireParents(name, parents)
    this.#add({ kind: 'processor', name, parents, supplier, stores: new Set() })
  }

  addSink(sink: Omit<SinkNode, 'kind'>): void {
    this.#requireNew(sink.name)
    this.#requireParents(sink.name, sink.parents)
    this.#add({ kind: 'sink', ...sink })
  }

  /** May be called again with the same builder and further processors. */
  addStore(builder: StoreBuilder, processors: readonly string[] = []): void {
    const known = this.stores.get(builder.name) ?? this.globalStores.get(builder.name)
    if (known !== undefined && known !== builder) throw topologyInvalid(`There is another store named ${builder.name}`)
    this.stores.set(builder.name, builder)
    for (const processor of processors) this.#connect(processor, builder.name)
  }

  connect(processor: string, stores: readonly string[]): void {
    for (const store of stores) {
      if (this.globalStores.has(store)) continue
      if (!this.stores.has(store)) throw topologyInvalid(`There is no store named ${store}: add it first`)
      this.#connect(processor, store)
    }
  }

  addGlobalStore(
    builder: StoreBuilder,
    source: Omit<SourceNode, 'kind' | 'parents'>,
    processor: string,
    supplier: ProcessorSupplier
  ): void {
    this.#requireNew(source.name)
    this.#requireNew(processor)
    const [topic] = source.topics
    this.#requireUnread(topic)
    if (this.stores.has(builder.name) || this.globalStores.has(builder.name))
      throw topologyInvalid(`There is another store named ${builder.name}`)
    this.globalTopics.add(topic)
    this.#add({ kind: 'source', parents: [], ...source })
    this.#add({ kind: 'processor', name: processor, parents: [source.name], supplier, stores: new Set([builder.name]) })
    this.globalStores.set(builder.name, builder.withLoggingDisabled())
    this.sourceChangelogs.set(builder.name, topic)
  }

  addInternalTopic(name: string, topic: InternalTopic = {}): void {
    this.internalTopics.set(name, topic)
  }

  /**
   * The topics of these sources must have the same number of partitions, so that records with the same key are in one
   * task.
   */
  copartition(sources: Iterable<string>): void {
    this.#copartitioned.push(new Set(sources))
  }

  /** Replaces one source by others in the copartitioned sets. */
  replaceCopartitioned(source: string, by: readonly string[]): void {
    for (const group of this.#copartitioned) {
      if (!group.delete(source)) continue
      for (const each of by) group.add(each)
    }
  }

  /** A builder from which merge topics can be removed without changing this one. */
  copy(): TopologyBuilder {
    const copy = Object.assign(new TopologyBuilder(), this, {
      nodes: new Map(this.nodes),
      internalTopics: new Map(this.internalTopics),
      mergeTopics: new Map(this.mergeTopics)
    })
    copy.#copartitioned.push(...this.#copartitioned)
    copy.#reconnect()
    return copy
  }

  /** Connects the readers of the topic directly to its writer. */
  removeMergeTopic(topic: string): void {
    const { filterName, sinkName, sourceName } = this.mergeTopics.get(topic) as MergeTopic
    const { parents: writers } = this.nodes.get(filterName) as TopologyNode
    for (const name of [filterName, sinkName, sourceName]) this.nodes.delete(name)
    for (const node of this.nodes.values()) {
      if (node.kind === 'source') continue
      const parents = node.parents.flatMap((parent) => (parent === sourceName ? writers : parent))
      this.nodes.set(node.name, { ...node, parents })
    }
    this.internalTopics.delete(topic)
    this.mergeTopics.delete(topic)
    this.#reconnect()
  }

  /** Sets of topics, without prefixes; sets with a common topic are merged. Patterns match the `existing` topics. */
  copartitionedTopics(existing: readonly string[] = []): ReadonlySet<string>[] {
    const groups: Set<string>[] = []
    for (const sources of this.#copartitioned) {
      const topics = new Set([...sources].flatMap((name) => this.#sourceTopics(name, existing)))
      for (const other of groups.filter((group) => [...topics].some((topic) => group.has(topic)))) {
        for (const topic of other) topics.add(topic)
        groups.splice(groups.indexOf(other), 1)
      }
      if (topics.size > 0) groups.push(topics)
    }
    return groups
  }

  /** The subtopologies, in the order of their first nodes. Their numbers are part of the task ids. */
  groups(): NodeGroup[] {
    const groups = Map.groupBy(this.nodes.values(), (node) => this.#union.findRoot(node.name))
    return [...groups.values()].map((nodes, id) => ({
      id,
      nodes,
      isGlobal: nodes.some(
        (node) => node.kind === 'source' && node.topics.some((topic) => this.globalTopics.has(topic))
      )
    }))
  }

  #sourceTopics(source: string, existing: readonly string[] = []): readonly string[] {
    const node = this.nodes.get(source)
    return node?.kind === 'source' ? [...node.topics, ...existing.filter((topic) => matches(node.pattern, topic))] : []
  }

  #add(node: TopologyNode): void {
    this.nodes.set(node.name, node)
    this.#union.add(node.name)
    for (const parent of node.parents) this.#union.join(node.name, parent)
  }

  #reconnect(): void {
    this.#union = new NodeUnion()
    this.#storeUsers.clear()
    for (const node of this.nodes.values()) {
      this.#add(node)
      if (node.kind !== 'processor') continue
      for (const store of node.stores) {
        if (!this.globalStores.has(store)) this.#connect(node.name, store)
      }
    }
  }

  #connect(processor: string, store: string): void {
    const node = this.nodes.get(processor)
    if (node === undefined) throw topologyInvalid(`There is no processor named ${processor}: add it before its stores`)
    if (node.kind !== 'processor') throw topologyInvalid(`${processor} is a ${node.kind}: only processors have stores`)
    node.stores.add(store)
    const user = this.#storeUsers.get(store)
    if (user === undefined) this.#storeUsers.set(store, processor)
    else this.#union.join(user, processor)
  }

  #requireNew(name: string): void {
    if (this.nodes.has(name)) throw topologyInvalid(`There is another node named ${name}`)
  }

  #requireParents(name: string, parents: readonly string[]): void {
    if (parents.length === 0) throw topologyInvalid(`${name} has no parents: nothing would reach it`)
    for (const parent of parents) {
      const node = this.nodes.get(parent)
      if (node === undefined) throw topologyInvalid(`The parent ${parent} of ${name} does not exist: add it first`)
      if (node.kind === 'sink')
        throw topologyInvalid(`The parent ${parent} of ${name} is a sink: nothing comes out of it`)
    }
  }

  #requireUnread(topic: string): void {
    for (const node of this.nodes.values()) {
      if (node.kind === 'source' && (node.topics.includes(topic) || matches(node.pattern, topic))) {
        throw topologyInvalid(`Topic ${topic} is already read by source ${node.name}`)
      }
    }
  }
}

/** Like Java's `matches`: the pattern must match the whole topic name. */
export function matches(pattern: RegExp | undefined, topic: string): boolean {
  return (
    pattern !== undefined && new RegExp(`^(?:${pattern.source})$`, pattern.flags.replaceAll(/[gy]/g, '')).test(topic)
  )
}
