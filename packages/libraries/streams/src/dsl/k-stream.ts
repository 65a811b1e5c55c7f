// A stream of independent records. User functions receive the key and the value, either of which may be null. They may
// be async, which does not change the results or their order.

import { inspect } from 'node:util'
import { withDurations } from '@odradek/base'
import type { Serde } from '@odradek/client'
import { requireSynchronous, topologyInvalid } from '../errors.ts'
import type { Joiner } from '../processor/joins/stream-join.ts'
import { type GlobalJoiner, joinWithTable } from '../processor/joins/stream-table-join.ts'
import {
  branchStream,
  filterStream,
  flatMapStream,
  flatMapValuesStream,
  forEachRecord,
  mapStream,
  mapValuesStream,
  passThrough,
  selectKeyStream
} from '../processor/stream-functions.ts'
import type { TableView } from '../processor/table.ts'
import { TableSource } from '../processor/table-functions.ts'
import {
  type FixedKeyProcessorSupplier,
  type ProcessorSupplier,
  type StreamFunction,
  type StreamPartitioner,
  type Sync,
  type TopicNameExtractor,
  userSupplier
} from '../processor/types.ts'
import { plainUnlessDefault, type SerdeSource } from '../serdes/serde-source.ts'
import { StoreBuilder } from '../state/state-store.ts'
import { TimeOrderedBuffer } from '../state/time-ordered-buffer.ts'
import { setStoreTraits } from '../topology/store-traits.ts'
import { type Changes, GraphNode, type NodeTraits } from './graph.ts'
import { KGroupedStream } from './grouped-stream.ts'
import { type GlobalKTable, type InDslGraph, KTable } from './k-table.ts'
import { isVersioned } from './optimisation.ts'
import {
  type GroupedOptions,
  type JoinedOptions,
  type MaterializedOptions,
  materialize,
  merged,
  type NamedOptions,
  type ProducedOptions,
  type RepartitionedOptions,
  type StreamJoinedOptions,
  type WritableTopic
} from './options.ts'
import { copartition, part, processorNode, type StreamPart } from './part.ts'
import { describeRepartition, repartitionNode } from './repartition.ts'
import { joinStreams } from './stream-stream-join.ts'
import type { JoinWindows } from './windows.ts'

export interface ProcessOptions extends NamedOptions {
  /** Names of stores that were added to the builder. */
  readonly stores?: readonly string[]
}

export interface BranchedOptions<K, V> extends NamedOptions {
  /** Processes the branch. If it returns a stream, that stream replaces the branch in the result. */
  readonly consumer?: (branch: KStream<K, V>) => unknown
}

export interface PrintOptions<K, V> extends NamedOptions {
  readonly label?: string
  readonly mapper?: (key: K, value: V) => string
  /** Default: standard output. */
  readonly write?: (line: string) => void
}

export class KStream<K, V> {
  readonly [part]: StreamPart<K, V> & InDslGraph
  /** The repartition topic of an earlier join, which later joins share. */
  #joinRepartition: GraphNode | undefined

  constructor(own: StreamPart<K, V> & InDslGraph) {
    this[part] = own
  }

  // ---- one record at a time

  /** Keeps the records for which `predicate` returns true. */
  filter<W extends V>(predicate: (key: K, value: V) => value is W, options?: NamedOptions): KStream<K, W>
  filter(predicate: StreamFunction<K, V, boolean>, options?: NamedOptions): KStream<K, V>
  filter(predicate: StreamFunction<K, V, boolean>, { name }: NamedOptions = {}): KStream<K, V> {
    return this.#next('KSTREAM-FILTER-', name, 'nothing', filterStream(predicate, true))
  }

  /** Drops the records for which `predicate` returns true. */
  filterNot(predicate: StreamFunction<K, V, boolean>, { name }: NamedOptions = {}): KStream<K, V> {
    return this.#next('KSTREAM-FILTER-', name, 'nothing', filterStream(predicate, false))
  }

  /** Transforms each record into a `[key, value]` pair. A later aggregation or join by key repartitions the stream. */
  map<KOut, VOut>(
    mapper: StreamFunction<K, V, readonly [KOut, VOut]>,
    { name }: NamedOptions = {}
  ): KStream<KOut, VOut> {
    return this.#rekeyed('KSTREAM-MAP-', name, mapStream(mapper))
  }

  /** Like `map`, but returns any number of `[key, value]` pairs for each record. */
  flatMap<KOut, VOut>(
    mapper: StreamFunction<K, V, Iterable<readonly [KOut, VOut]>>,
    { name }: NamedOptions = {}
  ): KStream<KOut, VOut> {
    return this.#rekeyed('KSTREAM-FLATMAP-', name, flatMapStream(mapper))
  }

  /** Transforms each value. Keys are unchanged, so later aggregations and joins need no repartitioning. */
  mapValues<VOut>(mapper: StreamFunction<K, V, VOut>, { name }: NamedOptions = {}): KStream<K, VOut> {
    return this.#next(
      'KSTREAM-MAPVALUES-',
      name,
      'value',
      mapValuesStream(mapper),
      { stopsRepartition: true },
      { value: undefined }
    )
  }

  /** Transforms each value into any number of values, which keep the record's key. */
  flatMapValues<VOut>(mapper: StreamFunction<K, V, Iterable<VOut>>, { name }: NamedOptions = {}): KStream<K, VOut> {
    return this.#next(
      'KSTREAM-FLATMAPVALUES-',
      name,
      'value',
      flatMapValuesStream(mapper),
      { stopsRepartition: true },
      { value: undefined }
    )
  }

  /** Sets a new key for each record. A later aggregation or join by key repartitions the stream. */
  selectKey<KOut>(mapper: StreamFunction<K, V, KOut>, { name }: NamedOptions = {}): KStream<KOut, V> {
    return this.#rekeyed('KSTREAM-KEY-SELECT-', name, selectKeyStream(mapper), { value: this[part].value })
  }

  /** Calls `action` with each record and forwards it unchanged. */
  peek(action: StreamFunction<K, V, unknown>, { name }: NamedOptions = {}): KStream<K, V> {
    return this.#next('KSTREAM-PEEK-', name, 'nothing', forEachRecord(action, true))
  }

  /** Calls `action` with each record, and forwards nothing. */
  foreach(action: StreamFunction<K, V, unknown>, { name }: NamedOptions = {}): void {
    this.#next('KSTREAM-FOREACH-', name, 'nothing', forEachRecord(action, false))
  }

  /** Prints a line for each record: `[label]: key, value`. */
  print({ name, label = this[part].name, mapper, write = console.log }: PrintOptions<K, V> = {}): void {
    const format = mapper ?? ((key: K, value: V) => `${inspect(key)}, ${inspect(value)}`)
    this.#next(
      'KSTREAM-PRINTER-',
      name,
      'nothing',
      forEachRecord(
        (key: K, value: V) => write(`[${label}]: ${requireSynchronous(format(key, value), 'the mapper of print')}`),
        false
      )
    )
  }

  // ---- several streams

  /** Combines the records of both streams into one stream. */
  merge(other: KStream<K, V>, { name }: NamedOptions = {}): KStream<K, V> {
    const own = this[part]
    const theirs = other[part]
    const node = processorNode(own.graph.named(name, 'KSTREAM-MERGE-'), 'nothing', passThrough(), {
      isMerge: true,
      value: (own.value ?? theirs.value) as SerdeSource<unknown>
    })
    own.graph.add([own.node, theirs.node], node)
    return new KStream({
      ...own,
      node,
      name: node.name,
      key: own.key ?? theirs.key,
      value: own.value ?? theirs.value,
      sources: new Set([...own.sources, ...theirs.sources]),
      needsRepartition: own.needsRepartition || theirs.needsRepartition
    })
  }

  /** Sends each record to the first branch whose predicate is true. */
  split<Prefix extends string = string>({ name }: { readonly name?: Prefix } = {}): BranchedKStream<K, V, Prefix> {
    return new BranchedKStream(this, name)
  }

  // ---- topics

  /** Writes all records to a topic. A `topic()` supplies its serdes, and its config is applied when the application starts. */
  to(topic: string | WritableTopic<K, V> | TopicNameExtractor<K, V>, options: ProducedOptions<K, V> = {}): void {
    const own = this[part]
    const typed = typeof topic === 'object' ? topic : undefined
    const name = own.graph.named(options.name, 'KSTREAM-SINK-')
    const sink = {
      name,
      topic: (typed?.name ?? topic) as string | TopicNameExtractor,
      topicConfig: typed?.config,
      key: options.key ?? (typed?.key as Serde<K> | undefined) ?? own.key ?? plainUnlessDefault<K>('key'),
      value: options.value ?? (typed?.value as Serde<V> | undefined) ?? own.value ?? plainUnlessDefault<V>('value'),
      partitioner: options.partitioner as StreamPartitioner | undefined
    }
    own.graph.add(
      own.node,
      new GraphNode(name, 'nothing', (topology, parents) =>
        topology.addSink({ ...sink, parents } as Parameters<typeof topology.addSink>[0])
      )
    )
  }

  /** Writes the records to an internal topic, so that records with the same key are in one partition again. */
  repartition(options: RepartitionedOptions<K, V> = {}): KStream<K, V> {
    const own = this[part]
    const prefix = options.name ?? own.graph.nextName('KSTREAM-REPARTITION-')
    const key = options.key ?? own.key
    const value = options.value ?? own.value
    const partitioner = options.partitioner as StreamPartitioner | undefined
    const repartition = describeRepartition(own.graph, prefix, {
      key,
      value,
      partitioner,
      partitions: options.partitions,
      isMergeable: false
    })
    return this.#throughRepartition(repartitionNode(repartition), { key, value })
  }

  // ---- tables and groups

  /** Converts the stream to a table of the latest value of each key. */
  toTable(...options: readonly (NamedOptions & MaterializedOptions<K, V>)[]): KTable<K, V> {
    const own = this[part]
    const given = merged(options)
    const name = own.graph.named(given.name, 'KSTREAM-TOTABLE-')
    const materialized = materialize(own.graph, given, 'KSTREAM-TOTABLE-', own)
    const { key, value, isVersioned } = materialized
    let from: StreamPart<K, V> = own
    if (own.needsRepartition) {
      const repartition = describeRepartition(own.graph, name, { key, value, isMergeable: true })
      from = this.#throughRepartition(repartitionNode(repartition), { key, value })[part]
    }
    const operator = new TableSource(materialized)
    const node = own.graph.add(from.node, processorNode(name, 'nothing', operator, { isVersioned }))
    const store = materialized.isQueryable ? materialized.name : undefined
    return new KTable({ graph: own.graph, node, name, key, value, sources: from.sources, operator, store })
  }

  /** Groups records by their current key, for an aggregation. */
  groupByKey(options: GroupedOptions<K, V> = {}): KGroupedStream<K, V> {
    const own = this[part]
    return new KGroupedStream({ ...own, key: options.key ?? own.key, value: options.value ?? own.value }, options.name)
  }

  /** Groups records by a new key, for an aggregation. This needs a repartition topic. */
  groupBy<KOut>(mapper: StreamFunction<K, V, KOut>, options: GroupedOptions<KOut, V> = {}): KGroupedStream<KOut, V> {
    const rekeyed = this.#rekeyed<KOut, V>('KSTREAM-KEY-SELECT-', options.name, selectKeyStream(mapper))
    return new KGroupedStream(
      { ...rekeyed[part], key: options.key, value: options.value ?? this[part].value },
      options.name
    )
  }

  // ---- joins

  /**
   * An inner join. With a stream, it joins records with the same key within the join window. With a table, it looks up
   * the table's value at the time of the record. With a global table, it looks up the key that `keyOf` returns,
   * and passes that key to the joiner as its fourth argument.
   */
  join<VOther, VOut, Then = never>(
    other: KStream<K, VOther>,
    joiner: Joiner<V, VOther, Sync<VOut, Then>, K>,
    windows: JoinWindows,
    options?: StreamJoinedOptions<K, V, VOther>
  ): KStream<K, VOut>
  join<VOther, VOut, Then = never>(
    table: KTable<K, VOther>,
    joiner: Joiner<V, VOther, Sync<VOut, Then>, K>,
    options?: JoinedOptions<K, V, VOther>
  ): KStream<K, VOut>
  join<KOther, VOther, VOut, Then = never>(
    table: GlobalKTable<KOther, VOther>,
    keyOf: (key: K, value: V) => KOther | null,
    joiner: GlobalJoiner<V, VOther, Sync<VOut, Then>, K, KOther>,
    options?: NamedOptions
  ): KStream<K, VOut>
  join<VOut>(...args: readonly unknown[]): KStream<K, VOut> {
    return this.#join(args, { left: false, right: false })
  }

  /** Like `join`, but an unmatched record of this stream is joined with null. */
  leftJoin<VOther, VOut, Then = never>(
    other: KStream<K, VOther>,
    joiner: Joiner<V, VOther | null, Sync<VOut, Then>, K>,
    windows: JoinWindows,
    options?: StreamJoinedOptions<K, V, VOther>
  ): KStream<K, VOut>
  leftJoin<VOther, VOut, Then = never>(
    table: KTable<K, VOther>,
    joiner: Joiner<V, VOther | null, Sync<VOut, Then>, K>,
    options?: JoinedOptions<K, V, VOther>
  ): KStream<K, VOut>
  leftJoin<KOther, VOther, VOut, Then = never>(
    table: GlobalKTable<KOther, VOther>,
    keyOf: (key: K, value: V) => KOther | null,
    joiner: GlobalJoiner<V, VOther | null, Sync<VOut, Then>, K, KOther | null>,
    options?: NamedOptions
  ): KStream<K, VOut>
  leftJoin<VOut>(...args: readonly unknown[]): KStream<K, VOut> {
    return this.#join(args, { left: true, right: false })
  }

  /** Like `join`, but unmatched records of both streams are joined with null. */
  outerJoin<VOther, VOut, Then = never>(
    other: KStream<K, VOther>,
    joiner: Joiner<V | null, VOther | null, Sync<VOut, Then>, K>,
    windows: JoinWindows,
    options: StreamJoinedOptions<K, V, VOther> = {}
  ): KStream<K, VOut> {
    return this.#join([other, joiner, windows, options], { left: true, right: true })
  }

  // ---- the Processor API

  /** Adds a custom processor. String arguments are the names of the state stores to connect to it. */
  process<KOut, VOut>(
    supplier: ProcessorSupplier<K, V, KOut, VOut>,
    ...options: readonly (ProcessOptions | string)[]
  ): KStream<KOut, VOut> {
    const { name, stores } = processOptions(options)
    const node = this.#add(
      name ?? this[part].graph.nextName('KSTREAM-PROCESSOR-'),
      'value',
      userSupplier(supplier),
      { stopsRepartition: true, mayChangeKey: true },
      stores
    )
    return new KStream<KOut, VOut>({
      ...this[part],
      node,
      name: node.name,
      key: undefined,
      value: undefined,
      needsRepartition: true
    })
  }

  /** Like process, but keys cannot be changed. */
  processValues<VOut>(
    supplier: FixedKeyProcessorSupplier<K, V, VOut>,
    ...options: readonly (ProcessOptions | string)[]
  ): KStream<K, VOut> {
    const { name, stores } = processOptions(options)
    const node = this.#add(
      name ?? this[part].graph.nextName('KSTREAM-PROCESSVALUES-'),
      'value',
      userSupplier(supplier),
      { stopsRepartition: true },
      stores
    )
    return new KStream<K, VOut>({ ...this[part], node, name: node.name, value: undefined })
  }

  // ---- internals

  #add(
    name: string,
    changes: Changes,
    supplier: ProcessorSupplier,
    traits: NodeTraits = {},
    stores: readonly string[] = []
  ): GraphNode {
    return this[part].graph.add(this[part].node, processorNode(name, changes, supplier, traits, stores))
  }

  #next<VOut>(
    prefix: string,
    name: string | undefined,
    changes: Changes,
    supplier: ProcessorSupplier,
    traits: NodeTraits = {},
    overrides: Partial<StreamPart<K, VOut> & InDslGraph> = {}
  ): KStream<K, VOut> {
    const node = this.#add(this[part].graph.named(name, prefix), changes, supplier, traits)
    return new KStream({
      ...(this[part] as unknown as StreamPart<K, VOut> & InDslGraph),
      node,
      name: node.name,
      ...overrides
    })
  }

  #rekeyed<KOut, VOut>(
    prefix: string,
    name: string | undefined,
    supplier: ProcessorSupplier,
    { value }: Pick<StreamPart<KOut, VOut>, 'value'> = { value: undefined }
  ): KStream<KOut, VOut> {
    const node = this.#add(this[part].graph.named(name, prefix), 'key', supplier, {
      value: value as SerdeSource<unknown>
    })
    return new KStream<KOut, VOut>({
      ...this[part],
      node,
      name: node.name,
      key: undefined,
      value,
      needsRepartition: true
    })
  }

  #throughRepartition(repartition: GraphNode, serdes: Pick<StreamPart<K, V>, 'key' | 'value'>): KStream<K, V> {
    const { graph, node } = this[part]
    graph.add(node, repartition)
    const name = repartition.name
    return new KStream({ graph, node: repartition, name, ...serdes, sources: new Set([name]), needsRepartition: false })
  }

  /** Repartitions the stream if its keys have changed. */
  #repartitionForJoin(
    name: string | undefined,
    options: { readonly key?: Serde<K>; readonly value?: Serde<V> }
  ): KStream<K, V> {
    const own = this[part]
    if (!own.needsRepartition) return this
    const serdes = { key: options.key ?? own.key, value: options.value ?? own.value }
    const repartition = describeRepartition(own.graph, name ?? own.name, { ...serdes, isMergeable: true })
    if (name === undefined && this.#joinRepartition !== undefined) {
      const node = this.#joinRepartition
      return new KStream({
        ...own,
        ...serdes,
        node,
        name: node.name,
        sources: new Set([node.name]),
        needsRepartition: false
      })
    }
    this.#joinRepartition = repartitionNode(repartition)
    return this.#throughRepartition(this.#joinRepartition, serdes)
  }

  #join<VOut>(args: readonly unknown[], outer: { readonly left: boolean; readonly right: boolean }): KStream<K, VOut> {
    const [other] = args
    if (other instanceof KStream) {
      const [, joiner, windows, options = {}] = args as JoinArguments<
        KStream<K, unknown>,
        [JoinWindows, StreamJoinedOptions<K, V, unknown>?]
      >
      const { name, key, value, otherValue } = options
      const left = this.#repartitionForJoin(name && `${name}-left`, { key, value })
      const right = (other as KStream<K, unknown>).#repartitionForJoin(name && `${name}-right`, {
        key,
        value: otherValue
      })
      const joined: StreamPart<K, VOut> = joinStreams(left[part], right[part], { joiner, windows, outer, options })
      return new KStream({ ...joined, graph: left[part].graph })
    }
    if (other instanceof KTable) {
      const [, joiner, options = {}] = args as JoinArguments<KTable<K, unknown>, [JoinedOptions<K, V, unknown>?]>
      return this.#repartitionForJoin(options.name, options).#joinTable(
        other as KTable<K, unknown>,
        joiner,
        options,
        outer.left
      )
    }
    const [table, keyOf, joiner, { name } = {}] = args as readonly [
      GlobalKTable<unknown, unknown>,
      () => unknown,
      AnyJoiner,
      NamedOptions?
    ]
    const supplier = joinWithTable({ view: table[part].view, joiner, keyOf, isLeft: outer.left })
    return this.#next('KSTREAM-LEFTJOIN-', name, 'value', supplier, { joinsNullKeys: outer.left }, { value: undefined })
  }

  #joinTable<VOut>(
    table: KTable<K, unknown>,
    joiner: AnyJoiner,
    options: JoinedOptions<K, V, unknown>,
    isLeft: boolean
  ): KStream<K, VOut> {
    const own = this[part]
    const { graceMs } = withDurations('A join', options)
    if (graceMs !== undefined && !isVersioned(table[part].node))
      throw topologyInvalid('A join with graceMs needs a versioned table: give the table historyMs, or remove graceMs')
    const sources = copartition(own, table[part])
    const name = own.graph.named(options.name, isLeft ? 'KSTREAM-LEFTJOIN-' : 'KSTREAM-JOIN-')
    const serdes = { key: options.key ?? own.key, value: options.value ?? own.value }
    const buffer =
      graceMs === undefined
        ? undefined
        : new StoreBuilder({
            name: `${name}-Buffer`,
            build: () => new TimeOrderedBuffer<unknown, unknown>(`${name}-Buffer`, serdes as never)
          })
    setStoreTraits(buffer, { kind: 'join-buffer' })
    const view = table[part].operator.view()
    const supplier = joinWithTable({ view: view as TableView<unknown, unknown>, joiner, isLeft, buffer, graceMs })
    const traits = { joinsNullKeys: isLeft, neededHistoryMs: graceMs }
    const node = own.graph.add(own.node, processorNode(name, 'value', supplier, traits, view.storeNames))
    return new KStream({ ...own, node, name, key: serdes.key, value: undefined, sources, needsRepartition: false })
  }
}

type AnyJoiner = Joiner<unknown, unknown, unknown>
type JoinArguments<Other, Rest extends readonly unknown[]> = readonly [other: Other, joiner: AnyJoiner, ...rest: Rest]

function processOptions(options: readonly (ProcessOptions | string)[]): ProcessOptions {
  const named = options.filter((each): each is string => typeof each === 'string')
  const given = merged(options.filter((each): each is ProcessOptions => typeof each === 'object'))
  return { ...given, stores: [...(given.stores ?? []), ...named] }
}

/** `get` with one of the known `Names` always returns a stream. */
export type Branches<K, V, Names extends string> = { get(name: Names): KStream<K, V> } & Map<string, KStream<K, V>>

/** A branch with a consumer may be missing in the result. */
type NamedBranch<Name> = { readonly name: Name; readonly consumer?: undefined }
/**
 * The overloads with this type must come first, because TypeScript infers the parameter types of `consumer` from the
 * first overload.
 */
export type ConsumedBranch<K, V> = NamedOptions & { readonly consumer: NonNullable<BranchedOptions<K, V>['consumer']> }
type BranchName<Prefix extends string, Name extends string> = string extends Prefix | Name ? never : `${Prefix}${Name}`

/** A stream that is being split. */
export class BranchedKStream<K, V, Prefix extends string = string, Names extends string = never> {
  readonly #source: KStream<K, V>
  readonly #splitter: GraphNode
  readonly #predicates: ((key: K, value: V) => boolean)[] = []
  readonly #children: string[] = []
  readonly #branches = new Map<string, KStream<K, V>>()

  constructor(source: KStream<K, V>, name: string | undefined) {
    const { graph, node } = source[part]
    this.#source = source
    this.#splitter = processorNode(
      graph.named(name, 'KSTREAM-BRANCH-'),
      'nothing',
      branchStream(this.#predicates, this.#children)
    )
    graph.add(node, this.#splitter)
  }

  branch(predicate: (key: K, value: V) => boolean, options: ConsumedBranch<K, V>): this
  branch<Name extends string>(
    predicate: (key: K, value: V) => boolean,
    options: NamedBranch<Name>
  ): BranchedKStream<K, V, Prefix, Names | BranchName<Prefix, Name>>
  branch(predicate: (key: K, value: V) => boolean, options?: BranchedOptions<K, V>): this
  branch(predicate: (key: K, value: V) => boolean, options: BranchedOptions<K, V> = {}): unknown {
    this.#predicates.push(predicate)
    this.#add(this.#predicates.length, options)
    return this
  }

  /**
   * Adds a branch for the remaining records, and returns all branches by name. A name is the name of the split,
   * followed by the branch's name or number.
   */
  defaultBranch(options: ConsumedBranch<K, V>): Branches<K, V, Names>
  defaultBranch<Name extends string>(options: NamedBranch<Name>): Branches<K, V, Names | BranchName<Prefix, Name>>
  defaultBranch(options?: BranchedOptions<K, V>): Branches<K, V, Names>
  defaultBranch(options: BranchedOptions<K, V> = {}): Map<string, KStream<K, V>> {
    this.#add(0, options)
    return this.#branches
  }

  /** Drops the remaining records. */
  noDefaultBranch(): Branches<K, V, Names> {
    return this.#branches as Branches<K, V, Names>
  }

  #add(index: number, { name, consumer }: BranchedOptions<K, V>): void {
    const { graph, ...rest } = this.#source[part]
    const child = this.#splitter.name + (name ?? index)
    graph.nextName(child)
    this.#children.push(child)
    const node = graph.add(this.#splitter, processorNode(child, 'nothing', passThrough()))
    const branch = new KStream<K, V>({ ...rest, graph, node, name: child })
    const result = consumer === undefined ? branch : consumer(branch)
    if (result instanceof KStream) this.#branches.set(child, result)
  }
}
