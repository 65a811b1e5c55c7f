// A table: the latest value of each key. Its changes can be processed like the records of a stream, and its values can
// be queried.
import { withDurations } from '@odradek/base'
import { requireSynchronous, topologyInvalid } from '../errors.ts'
import type { Joiner } from '../processor/joins/stream-join.ts'
import { TableJoin, TableJoinMerge } from '../processor/joins/table-join.ts'
import { changesToValues } from '../processor/stream-functions.ts'
import { TableSuppress } from '../processor/suppress.ts'
import type { TableOperator } from '../processor/table.ts'
import { TableMap, TableRegroup, TableTransform, type ValueTransformerWithKey } from '../processor/table-functions.ts'
import type { StreamFunction, Sync } from '../processor/types.ts'
import { StoreBuilder } from '../state/state-store.ts'
import { SuppressBuffer } from '../state/suppress-buffer.ts'
import type { CogroupedKStream } from './cogrouped-stream.ts'
import { joinByForeignKey } from './foreign-key-join.ts'
import { closingDelayMs } from './grace.ts'
import { GraphNode, type LogicalGraph } from './graph.ts'
import type { KGroupedTable } from './grouped-table.ts'
import type { KStream } from './k-stream.ts'
import {
  type GroupedOptions,
  hasStoreOptions,
  type Materialization,
  type MaterializedOptions,
  materialize,
  merged,
  type NamedOptions,
  type SuppressedOptions,
  type TableJoinedOptions
} from './options.ts'
import {
  copartition,
  type GlobalPart,
  type Part,
  part,
  processorNode,
  type StreamPart,
  type TablePart
} from './part.ts'
import type { Windowed } from './windows.ts'

/**
 * The DSL classes return instances of each other. To avoid an import cycle, `StreamsBuilder` supplies a factory for
 * each class that already imports the class that creates it.
 */
export interface DslGraph extends LogicalGraph {
  createStream<K, V>(stream: Omit<StreamPart<K, V>, 'graph'>): KStream<K, V>
  createGroupedTable<K, V>(table: Omit<Part<K, V>, 'graph'>, name: string | undefined): KGroupedTable<K, V>
  createCogroupedStream<K, V>(): CogroupedKStream<K, V>
}

export interface InDslGraph {
  readonly graph: DslGraph
}

export type TableOptions<K, V> = NamedOptions & MaterializedOptions<K, V>

export interface ToStreamOptions extends NamedOptions {
  /**
   * How to handle the `null` values of deleted keys and merged sessions. `keep` forwards them and adds `null` to the
   * value type, and `drop` discards them. By default they are forwarded, but the type does not include `null`.
   */
  readonly tombstones?: 'keep' | 'drop'
}

type KeepsTombstones = ToStreamOptions & { readonly tombstones: 'keep' }
type DropsTombstones = NamedOptions & { readonly tombstones?: 'drop' }

/**
 * `unknown` if the options have `untilWindowCloses` but the keys are not windowed. Generic keys and options never
 * match.
 */
type RequiresWindowedKey<K, Options> = 'untilWindowCloses' extends keyof Options
  ? [Extract<K, Windowed>] extends [never]
    ? Windowed extends K
      ? never
      : unknown
    : never
  : never

/** A table that is fully replicated to every instance of the application, so streams can join it by any key. */
export class GlobalKTable<K, V> {
  readonly [part]: GlobalPart<K, V>

  constructor(own: GlobalPart<K, V>) {
    this[part] = own
  }

  /** The store name for interactive queries. */
  get queryableStoreName(): string {
    return this[part].store
  }
}

export class KTable<K, V> {
  readonly [part]: TablePart<K, V> & InDslGraph

  constructor(own: TablePart<K, V> & InDslGraph) {
    this[part] = own
  }

  /** The store name for interactive queries; undefined if the table is not queryable. */
  get queryableStoreName(): string | undefined {
    return this[part].store
  }

  /** Keeps the rows for which `predicate` returns true. A row that stops matching is deleted from the result. */
  filter(predicate: (key: K, value: V) => boolean, ...options: readonly TableOptions<K, V>[]): KTable<K, V> {
    return this.#mapped(
      'KTABLE-FILTER-',
      (key, value) => (requireSynchronous(predicate(key, value)) ? value : null),
      merged(options),
      true
    )
  }

  /** Keeps the rows for which `predicate` returns false. */
  filterNot(predicate: (key: K, value: V) => boolean, ...options: readonly TableOptions<K, V>[]): KTable<K, V> {
    return this.#mapped(
      'KTABLE-FILTER-',
      (key, value) => (requireSynchronous(predicate(key, value)) ? null : value),
      merged(options),
      true
    )
  }

  /** Transforms each value. `mapper` must be synchronous. */
  mapValues<VOut, Then = never>(
    mapper: (key: K, value: V) => Sync<VOut, Then>,
    ...options: readonly TableOptions<K, VOut>[]
  ): KTable<K, VOut> {
    return this.#mapped<VOut>('KTABLE-MAPVALUES-', mapper, merged(options), false)
  }

  /** Like mapValues, with a transformer for each task that may use state stores. Also called for deleted keys. */
  transformValues<VOut>(
    supplier: () => ValueTransformerWithKey<K, V, VOut>,
    ...options: readonly (TableOptions<K, VOut> & { readonly stores?: readonly string[] })[]
  ): KTable<K, VOut> {
    const own = this[part]
    const given = merged(options)
    const materialized = given.store === undefined ? undefined : materialize(own.graph, given, '', { key: own.key })
    const name = own.graph.named(given.name, 'KTABLE-TRANSFORMVALUES-')
    const operator = new TableTransform(own.operator, supplier, materialized)
    return this.#next(name, operator, materialized, { key: given.key ?? own.key, value: given.value }, given.stores)
  }

  /**
   * Returns the table's changes as a stream. Deleted keys and merged sessions have the value `null`: see the option
   * `tombstones`.
   */
  toStream(options: KeepsTombstones): KStream<K, V | null>
  toStream<KOut>(mapper: StreamFunction<K, V | null, KOut>, options: KeepsTombstones): KStream<KOut, V | null>
  toStream<KOut>(mapper: StreamFunction<K, V, KOut>, options?: DropsTombstones): KStream<KOut, V>
  toStream(options?: DropsTombstones): KStream<K, V>
  toStream(first?: StreamFunction<K, V, unknown> | ToStreamOptions, second?: ToStreamOptions): unknown {
    const { graph, node: parent, key, value, sources } = this[part]
    const { name, tombstones = 'keep' } = (typeof first === 'function' ? second : first) ?? {}
    if (tombstones !== 'keep' && tombstones !== 'drop')
      throw topologyInvalid(`The option tombstones of toStream() is 'keep' or 'drop', not ${tombstones}`)
    const node = graph.add(
      parent,
      processorNode(graph.named(name, 'KTABLE-TOSTREAM-'), 'nothing', changesToValues(tombstones))
    )
    const stream = graph.createStream<K, V>({ node, name: node.name, key, value, sources, needsRepartition: false })
    return typeof first === 'function' ? stream.selectKey(first as StreamFunction<K, V, unknown>) : stream
  }

  /** Maps each row to a `[key, value]` pair and groups by the new key, for an aggregation. */
  groupBy<KOut, VOut>(
    mapper: (key: K, value: V) => readonly [KOut, VOut],
    options: GroupedOptions<KOut, VOut> = {}
  ): KGroupedTable<KOut, VOut> {
    const { graph, node: parent, operator, sources } = this[part]
    const regroup = new TableRegroup(mapper, options.key)
    const name = graph.named(options.name, 'KTABLE-SELECT-')
    const traits = { onVersionedParent: () => Object.assign(regroup, { isVersioned: true }) }
    const node = graph.add(parent, processorNode(name, 'value', regroup, traits))
    operator.sendOldValues(true)
    return graph.createGroupedTable({ node, name, key: options.key, value: options.value, sources }, options.name)
  }

  /** Delays changes until their window closes, or for a given time. */
  suppress<Options extends SuppressedOptions & { readonly untilWindowCloses?: true }>(
    options: Options & RequiresWindowedKey<K, Options>
  ): 'only the tables of windows can wait untilWindowCloses'
  suppress(options: SuppressedOptions): KTable<K, V>
  suppress(options: SuppressedOptions): unknown {
    const own = this[part]
    const {
      untilWindowCloses = false,
      maxRecords = Number.POSITIVE_INFINITY,
      maxBytes = Number.POSITIVE_INFINITY,
      logging
    } = options
    const name = options.name ?? own.graph.nextName('KTABLE-SUPPRESS-')
    const waitMs = untilWindowCloses ? findGraceMs(own.node) : withDurations('suppress()', options).untilTimeLimitMs
    if (waitMs === undefined)
      throw topologyInvalid(
        'suppress() waits for a window to close (untilWindowCloses) or for a time (untilTimeLimitMs)'
      )
    const store = options.name === undefined ? own.graph.nextStoreName('KTABLE-SUPPRESS-') : `${name}-store`
    const builder = new StoreBuilder({
      name: store,
      logging,
      format: 'suppress',
      // Without a changelog, a task that returns to this instance would forward the outdated changes that it left on
      // disk.
      storeType: logging === false ? 'memory' : undefined,
      build: () => new SuppressBuffer<K, V>(store, own)
    }).ofDslBuiltIn()
    const failsWhenFull = (options.whenFull ?? (untilWindowCloses ? 'shutDown' : 'emit')) === 'shutDown'
    const operator = new TableSuppress(own.operator, builder, {
      waitMs,
      isFinal: untilWindowCloses,
      maxRecords,
      maxBytes,
      failsWhenFull
    })
    const node = own.graph.add(
      own.node,
      processorNode(name, 'nothing', operator, { isVersioned: false, isSuppression: true })
    )
    return new KTable({ ...own, node, name, operator, store: undefined })
  }

  /**
   * An inner join by key. With `foreignKeyOf` it is a foreign-key join: each value is joined with the row of the other
   * table that it refers to.
   */
  join<VOther, VOut, Then = never>(
    other: KTable<K, VOther>,
    joiner: Joiner<V, VOther, Sync<VOut, Then>, K>,
    ...options: readonly TableOptions<K, VOut>[]
  ): KTable<K, VOut>
  join<KOther, VOther, VOut, Then = never>(
    other: KTable<KOther, VOther>,
    foreignKeyOf: (key: K, value: V) => KOther | null,
    joiner: Joiner<V, VOther, Sync<VOut, Then>, K>,
    ...options: readonly (TableJoinedOptions<K, KOther> & MaterializedOptions<K, VOut>)[]
  ): KTable<K, VOut>
  join<VOut>(other: unknown, ...rest: readonly unknown[]): KTable<K, VOut> {
    return this.#join(other, rest, { left: false, right: false })
  }

  /** Like join; keys that are missing in the other table are joined with null. */
  leftJoin<VOther, VOut, Then = never>(
    other: KTable<K, VOther>,
    joiner: Joiner<V, VOther | null, Sync<VOut, Then>, K>,
    ...options: readonly TableOptions<K, VOut>[]
  ): KTable<K, VOut>
  leftJoin<KOther, VOther, VOut, Then = never>(
    other: KTable<KOther, VOther>,
    foreignKeyOf: (key: K, value: V) => KOther | null,
    joiner: Joiner<V, VOther | null, Sync<VOut, Then>, K>,
    ...options: readonly (TableJoinedOptions<K, KOther> & MaterializedOptions<K, VOut>)[]
  ): KTable<K, VOut>
  leftJoin<VOut>(other: unknown, ...rest: readonly unknown[]): KTable<K, VOut> {
    return this.#join(other, rest, { left: true, right: false })
  }

  /** A full outer join: produces a value for each key that is in either table. */
  outerJoin<VOther, VOut, Then = never>(
    other: KTable<K, VOther>,
    joiner: Joiner<V | null, VOther | null, Sync<VOut, Then>, K>,
    ...options: readonly TableOptions<K, VOut>[]
  ): KTable<K, VOut> {
    return this.#join(other, [joiner, ...options], { left: true, right: true })
  }

  // ---- internals

  #mapped<VOut>(
    prefix: string,
    mapper: (key: K, value: V) => VOut | null,
    options: TableOptions<K, VOut>,
    isFilter: boolean
  ): KTable<K, VOut> {
    const own = this[part]
    // Java's counter for generated names advances here when a store has options but no name, although no store is
    // created.
    if (hasStoreOptions(options) && options.store === undefined) own.graph.nextStoreName(prefix)
    const value = options.value ?? (isFilter ? (own.value as never) : undefined)
    const materialized =
      options.store === undefined ? undefined : materialize(own.graph, options, prefix, { key: own.key, value })
    const operator = new TableMap(own.operator, mapper, { materialized, isFilter })
    return this.#next(own.graph.named(options.name, prefix), operator, materialized, {
      key: options.key ?? own.key,
      value
    })
  }

  #next<VOut>(
    name: string,
    operator: TableOperator<K, VOut> & { isVersioned?: boolean },
    materialized: Materialization<K, VOut> | undefined,
    serdes: Pick<TablePart<K, VOut>, 'key' | 'value'>,
    stores: readonly string[] = []
  ): KTable<K, VOut> {
    const { graph, node: parent, sources } = this[part]
    const traits = {
      isVersioned: materialized?.isVersioned,
      onVersionedParent: () => {
        operator.isVersioned = true
      }
    }
    const node = graph.add(parent, processorNode(name, 'value', operator, traits, stores))
    return new KTable({ graph, node, name, ...serdes, sources, operator, store: materialized?.name })
  }

  #join<VOut>(
    given: unknown,
    rest: readonly unknown[],
    outer: { readonly left: boolean; readonly right: boolean }
  ): KTable<K, VOut> {
    const other = given as KTable<K, unknown>
    const functions = rest.filter((each) => typeof each === 'function') as Joiner<unknown, unknown, unknown>[]
    const options = merged(rest.filter((each) => typeof each === 'object') as object[])
    const joiner = functions[functions.length - 1]
    if (functions.length < 2) return this.#joinByKey(other, joiner, options, outer)
    const foreignKeyOf = functions[0] as (key: unknown, value: unknown) => unknown
    const joined = joinByForeignKey(this[part] as never, other[part] as never, {
      foreignKeyOf,
      joiner,
      isLeft: outer.left,
      options
    })
    return new KTable(joined as unknown as TablePart<K, VOut> & InDslGraph)
  }

  #joinByKey<VOut>(
    other: KTable<K, unknown>,
    joiner: Joiner<unknown, unknown, unknown>,
    options: TableOptions<K, VOut>,
    outer: { readonly left: boolean; readonly right: boolean }
  ): KTable<K, VOut> {
    const own = this[part]
    const theirs = other[part]
    const { graph } = own
    const materialized = hasStoreOptions(options)
      ? materialize(graph, options, 'KTABLE-MERGE-', { key: own.key })
      : undefined
    const name = graph.named(options.name, 'KTABLE-MERGE-')
    const sources = copartition(own, theirs)
    if (outer.left) own.operator.sendOldValues(true)
    if (outer.right) theirs.operator.sendOldValues(true)
    const mine = own.operator as TableOperator
    const foreign = theirs.operator as TableOperator
    const left = new TableJoin({
      own: mine,
      other: foreign,
      joiner,
      isOptional: outer.right,
      isOtherOptional: outer.left
    })
    const reversed: typeof joiner = (a, b, key) => joiner(b, a, key)
    const right = new TableJoin({
      own: foreign,
      other: mine,
      joiner: reversed,
      isOptional: outer.left,
      isOtherOptional: outer.right
    })
    const leftName = graph.suffixed(options.name, '-join-this', 'KTABLE-JOINTHIS-')
    const rightName = graph.suffixed(options.name, '-join-other', 'KTABLE-JOINOTHER-')
    const merge = new TableJoinMerge(left, right, materialized as Materialization | undefined)
    const stores = { left: own.operator.view().storeNames, right: theirs.operator.view().storeNames }
    const node = new GraphNode(
      name,
      'value',
      (topology) => {
        topology.addProcessor(leftName, left, [own.name])
        topology.addProcessor(rightName, right, [theirs.name])
        topology.addProcessor(name, merge, [leftName, rightName])
        for (const store of merge.stores()) topology.addStore(store, [name])
        topology.connect(leftName, stores.right)
        topology.connect(rightName, stores.left)
      },
      {
        isVersioned: materialized?.isVersioned ?? false,
        onVersionedParent: (parent) => {
          if (parent === own.node) left.isVersioned = true
          if (parent === theirs.node) right.isVersioned = true
        }
      }
    )
    graph.add([own.node, theirs.node], node)
    const serdes = { key: materialized?.key ?? own.key, value: materialized?.value }
    return new KTable({
      graph,
      node,
      name,
      ...serdes,
      sources,
      operator: merge as TableOperator as TableOperator<K, VOut>,
      store: materialized?.name
    })
  }
}

/** How long after its end an upstream window can still change. */
function findGraceMs(node: GraphNode): number {
  if (node.traits.windows !== undefined) return closingDelayMs(node.traits.windows)
  if (node.parents.size === 0)
    throw topologyInvalid('Only windowed tables have windows that close: suppress this one with untilTimeLimitMs')
  return Math.max(...[...node.parents].map(findGraceMs))
}
