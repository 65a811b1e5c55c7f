// Streams grouped by key, and their aggregations: tables of counts, sums and other values, with or without windows.

import { readDuration } from '@odradek/base'
import { number } from '@odradek/client'
import { requireSynchronous, topologyInvalid } from '../errors.ts'
import { type Aggregation, StreamAggregate } from '../processor/aggregate.ts'
import type { Grace } from '../processor/close-time.ts'
import { SessionAggregate } from '../processor/session-aggregate.ts'
import type { TableOperator } from '../processor/table.ts'
import { canEmitFinal, FixedWindowAggregate, SlidingWindowAggregate } from '../processor/window-aggregate.ts'
import type { SerdeSource } from '../serdes/serde-source.ts'
import { sessionWindowedSource, timeWindowedSource } from '../serdes/windowed.ts'
import {
  sessionStore,
  sessionStoreWithHeaders,
  timestampedWindowStore,
  windowStoreWithHeaders
} from '../state/create-store.ts'
import { setStoreTraits } from '../topology/store-traits.ts'
import type { CogroupedKStream } from './cogrouped-stream.ts'
import { type AggregationWindows, chooseGraceMs, windowSpanMs } from './grace.ts'
import type { GraphNode, NodeTraits } from './graph.ts'
import { type InDslGraph, KTable } from './k-table.ts'
import { hasStoreOptions, type MaterializedOptions, materialize, merged, type NamedOptions } from './options.ts'
import { type Part, part, processorNode, type StreamPart } from './part.ts'
import { describeRepartition, repartitionNode } from './repartition.ts'
import {
  type FixedWindows,
  SessionWindows,
  SlidingWindows,
  TimeWindows,
  UnlimitedWindows,
  type Windowed
} from './windows.ts'

export type EmitStrategy = 'onWindowUpdate' | 'onWindowClose'
export const EmitStrategy = {
  /** Emits a result each time a window is updated. */
  onWindowUpdate: (): EmitStrategy => 'onWindowUpdate',
  /** Emits only the final result, when the window closes. */
  onWindowClose: (): EmitStrategy => 'onWindowClose'
}

function isFinal(strategy: EmitStrategy): boolean {
  if (strategy !== 'onWindowClose' && strategy !== 'onWindowUpdate')
    throw topologyInvalid("emitStrategy() takes 'onWindowUpdate' or 'onWindowClose'")
  return strategy === 'onWindowClose'
}

/** `aggregate` is the result of `initializer` or of the last call. Returning null deletes the key's aggregate. */
export type Aggregator<K, V, VOut> = (key: K, value: V, aggregate: VOut) => VOut | null
export type AggregateOptions<K, VOut> = NamedOptions & MaterializedOptions<K, VOut>

export const longs = number('long')

export function aggregation<K, V, VOut>(
  initialize: () => VOut,
  aggregator: Aggregator<K, V, VOut>
): Aggregation<K, V, VOut> {
  return {
    initialize: () => requireSynchronous(initialize()),
    add: (key, value, aggregate) => aggregator(key, value, aggregate as VOut)
  }
}

export function reduction<K, V>(reducer: (aggregate: V, value: V) => V): Aggregation<K, V, V> {
  return {
    initialize: () => null,
    add: (_, value, aggregate) => (aggregate === null ? value : reducer(aggregate, value))
  }
}

export const counting: Aggregation<unknown, unknown, number> = {
  initialize: () => 0,
  add: (_key, _value, count) => (count ?? 0) + 1
}

export class KGroupedStream<K, V> {
  readonly [part]: StreamPart<K, V> & InDslGraph
  /** Also the name of the repartition topic. */
  readonly groupName: string | undefined
  #repartition: GraphNode | undefined

  constructor(own: StreamPart<K, V> & InDslGraph, name: string | undefined) {
    this[part] = own
    this.groupName = name
  }

  /** Counts the records of each group. */
  count(...options: readonly AggregateOptions<K, number>[]): KTable<K, number> {
    const given = merged(options)
    // Java's counter for generated names advances here when a store has options but no name.
    if (hasStoreOptions(given) && given.store === undefined) this[part].graph.nextStoreName('KSTREAM-AGGREGATE-')
    return this.#aggregate('KSTREAM-AGGREGATE-', counting as Aggregation<K, V, number>, given, longs)
  }

  /** Combines the values of each group with `reducer`, starting with the first value. */
  reduce(reducer: (aggregate: V, value: V) => V, ...options: readonly AggregateOptions<K, V>[]): KTable<K, V> {
    return this.#aggregate('KSTREAM-REDUCE-', reduction(reducer), merged(options), this[part].value)
  }

  /** Folds the values of each group with `aggregator`, starting with the result of `initializer`. */
  aggregate<VOut>(
    initializer: () => VOut,
    aggregator: Aggregator<K, V, VOut>,
    ...options: readonly AggregateOptions<K, VOut>[]
  ): KTable<K, VOut> {
    return this.#aggregate('KSTREAM-AGGREGATE-', aggregation(initializer, aggregator), merged(options), undefined)
  }

  /** Divides each group into windows, which are aggregated separately. */
  windowedBy(windows: SessionWindows): SessionWindowedKStream<K, V>
  windowedBy(windows: FixedWindows | SlidingWindows): TimeWindowedKStream<K, V>
  windowedBy(
    windows: FixedWindows | SlidingWindows | SessionWindows
  ): TimeWindowedKStream<K, V> | SessionWindowedKStream<K, V> {
    return windows instanceof SessionWindows
      ? new SessionWindowedKStream(this, windows)
      : new TimeWindowedKStream(this, windows)
  }

  /** Aggregates several grouped streams to one table. */
  cogroup<VOut>(aggregator: Aggregator<K, V, VOut>): CogroupedKStream<K, VOut> {
    return this[part].graph.createCogroupedStream<K, VOut>().cogroup(this, aggregator)
  }

  #aggregate<VOut>(
    prefix: string,
    what: Aggregation<K, V, VOut>,
    options: AggregateOptions<K, VOut>,
    value: SerdeSource<VOut>
  ): KTable<K, VOut> {
    const { graph, key } = this[part]
    const materialized = materialize(graph, options, prefix, { key, value })
    const name = graph.named(options.name, prefix)
    const store = {
      name: materialized.name,
      isQueryable: materialized.isQueryable,
      key: materialized.key,
      value: materialized.value
    }
    return this.toTable(name, new StreamAggregate(materialized, what), store, { isVersioned: materialized.isVersioned })
  }

  /**
   * Returns the node that receives all records of a key: this stream's node, or a repartition topic that is named after
   * the store.
   */
  meet(store: string): Pick<Part<K, V>, 'node' | 'sources'> {
    const { graph, node, sources, needsRepartition, key, value } = this[part]
    if (!needsRepartition) return { node, sources }
    const repartition = describeRepartition(graph, this.groupName ?? store, { key, value, isMergeable: true })
    if (this.#repartition === undefined || this.groupName === undefined)
      this.#repartition = repartitionNode(repartition)
    graph.add(node, this.#repartition)
    return { node: this.#repartition, sources: new Set([this.#repartition.name]) }
  }

  /** Adds an aggregation node, and returns the resulting table. */
  toTable<KOut, VOut>(
    name: string,
    operator: TableOperator<KOut, VOut>,
    store: {
      readonly name: string
      readonly isQueryable: boolean
      readonly key: SerdeSource<KOut>
      readonly value: SerdeSource<VOut>
    },
    traits: NodeTraits = {}
  ): KTable<KOut, VOut> {
    const { graph } = this[part]
    const { node: parent, sources } = this.meet(store.name)
    const node = graph.add(parent, processorNode(name, 'value', operator, traits))
    const { key, value } = store
    return new KTable({
      graph,
      node,
      name,
      key,
      value,
      sources,
      operator,
      store: store.isQueryable ? store.name : undefined
    })
  }
}

/** The resolved options for the store of a windowed aggregation. */
export interface WindowMaterialization<K, VOut> {
  readonly name: string
  readonly isQueryable: boolean
  readonly key: SerdeSource<K>
  readonly value: SerdeSource<VOut>
  readonly retentionMs: number
  readonly grace: Grace
  readonly emitsFinal: boolean
  readonly options: MaterializedOptions<K, VOut>
}

interface WindowUse<VOut> {
  readonly windows: AggregationWindows
  readonly emitsFinal?: boolean
  readonly value?: SerdeSource<VOut>
}

export function materializeWindows<K, VOut>(
  own: Pick<Part<K, unknown>, 'graph' | 'key'>,
  options: MaterializedOptions<K, VOut>,
  prefix: string,
  { windows, emitsFinal = false, value }: WindowUse<VOut>
): WindowMaterialization<K, VOut> {
  const name = options.store ?? own.graph.nextStoreName(prefix)
  const givenMs = options.retentionMs == null ? undefined : readDuration('retentionMs', options.retentionMs)
  const graceMs = chooseGraceMs(windows, {
    waiting: emitsFinal ? "emitStrategy('onWindowClose')" : undefined,
    allowedMs: (givenMs ?? Number.POSITIVE_INFINITY) - windowSpanMs(windows)
  })
  const neededMs = windowSpanMs(windows) + graceMs
  const retentionMs = givenMs ?? neededMs
  if (retentionMs < neededMs)
    throw topologyInvalid(
      `Store ${name} keeps its windows for ${retentionMs} ms, but they can change for ${neededMs} ms`
    )
  return {
    name,
    isQueryable: options.store !== undefined,
    key: options.key ?? own.key,
    value: options.value ?? value,
    retentionMs,
    grace: { graceMs, isDefault: windows.graceMs === undefined, spanMs: windowSpanMs(windows) },
    emitsFinal,
    options
  }
}

/** Creates the operator and the store of a windowed aggregation. */
export function windowAggregate<K, V, VOut>(
  windows: FixedWindows | SlidingWindows,
  what: Aggregation<K, V, VOut>,
  { name, key, value, retentionMs, grace, emitsFinal, options }: WindowMaterialization<K, VOut>
): TableOperator<Windowed<K>, VOut> {
  const sizeMs = windows instanceof SlidingWindows ? windows.timeDifferenceMs : windows.sizeMs
  const caching = options.caching !== false && !emitsFinal
  const ofStore = { ...options, key, value, sizeMs, retentionMs, caching, isByTime: emitsFinal }
  const store = timestampedWindowStore<K, VOut>(name, ofStore).ofDsl(windowStoreWithHeaders(name, ofStore))
  setStoreTraits(store, { kind: 'window', windows: describeWindows(windows) })
  const settings = { store, grace, emitsFinal, ...what }
  return windows instanceof SlidingWindows
    ? new SlidingWindowAggregate(windows, settings)
    : new FixedWindowAggregate(windows, settings)
}

/** Stored in the topology description and compared as a string, so the wording must not change. */
function describeWindows(windows: FixedWindows | SlidingWindows): string | undefined {
  if (windows instanceof SlidingWindows) return `sliding ${windows.timeDifferenceMs} ms`
  if (windows instanceof UnlimitedWindows) return 'unlimited'
  return windows instanceof TimeWindows ? `${windows.sizeMs} ms every ${windows.advanceMs} ms` : undefined
}

export function windowedKeySerde<K>(
  windows: FixedWindows | SlidingWindows,
  key: SerdeSource<K>
): SerdeSource<Windowed<K>> {
  return timeWindowedSource(key, windows instanceof SlidingWindows ? windows.timeDifferenceMs : windows.sizeMs)
}

export class TimeWindowedKStream<K, V> {
  readonly #group: KGroupedStream<K, V>
  readonly #windows: FixedWindows | SlidingWindows
  #emitsFinal = false

  constructor(group: KGroupedStream<K, V>, windows: FixedWindows | SlidingWindows) {
    this.#group = group
    this.#windows = windows
  }

  /** Default: `onWindowUpdate`. */
  emitStrategy(strategy: EmitStrategy): this {
    this.#emitsFinal = isFinal(strategy)
    if (this.#emitsFinal && !(this.#windows instanceof SlidingWindows) && !canEmitFinal(this.#windows))
      throw topologyInvalid('Windows without an end never close: onWindowClose cannot be used with them')
    return this
  }

  /** Counts the records of each group. */
  count(...options: readonly AggregateOptions<K, number>[]): KTable<Windowed<K>, number> {
    const given = merged(options)
    const isSliding = this.#windows instanceof SlidingWindows
    if (!isSliding && hasStoreOptions(given) && given.store === undefined)
      this.#group[part].graph.nextStoreName('KSTREAM-AGGREGATE-')
    return this.#aggregate('KSTREAM-AGGREGATE-', counting as Aggregation<K, V, number>, given, longs)
  }

  /** Combines the values of each group with `reducer`, starting with the first value. */
  reduce(
    reducer: (aggregate: V, value: V) => V,
    ...options: readonly AggregateOptions<K, V>[]
  ): KTable<Windowed<K>, V> {
    return this.#aggregate('KSTREAM-REDUCE-', reduction(reducer), merged(options), this.#group[part].value)
  }

  /** Folds the values of each group with `aggregator`, starting with the result of `initializer`. */
  aggregate<VOut>(
    initializer: () => VOut,
    aggregator: Aggregator<K, V, VOut>,
    ...options: readonly AggregateOptions<K, VOut>[]
  ): KTable<Windowed<K>, VOut> {
    return this.#aggregate('KSTREAM-AGGREGATE-', aggregation(initializer, aggregator), merged(options), undefined)
  }

  #aggregate<VOut>(
    prefix: string,
    what: Aggregation<K, V, VOut>,
    options: AggregateOptions<K, VOut>,
    value: SerdeSource<VOut>
  ): KTable<Windowed<K>, VOut> {
    const own = this.#group[part]
    const materialized = materializeWindows(own, options, prefix, {
      windows: this.#windows,
      emitsFinal: this.#emitsFinal,
      value
    })
    const name = own.graph.named(options.name, prefix)
    const operator = windowAggregate(this.#windows, what, materialized)
    const key = windowedKeySerde(this.#windows, materialized.key)
    return this.#group.toTable(name, operator, { ...materialized, key }, { isVersioned: false, windows: this.#windows })
  }
}

/**
 * Merging sessions deletes the old sessions, so the table's `toStream()` contains `null` values, unless the emit
 * strategy is `onWindowClose`.
 */
export class SessionWindowedKStream<K, V> {
  readonly #group: KGroupedStream<K, V>
  readonly #windows: SessionWindows
  #emitsFinal = false

  constructor(group: KGroupedStream<K, V>, windows: SessionWindows) {
    this.#group = group
    this.#windows = windows
  }

  emitStrategy(strategy: EmitStrategy): this {
    this.#emitsFinal = isFinal(strategy)
    return this
  }

  /** Counts the records of each group. */
  count(...options: readonly AggregateOptions<K, number>[]): KTable<Windowed<K>, number> {
    const given = merged(options)
    if (hasStoreOptions(given) && given.store === undefined) this.#group[part].graph.nextStoreName('KSTREAM-AGGREGATE-')
    const merge = (_: K, a: number | null, b: number): number => (a ?? 0) + b
    return this.#aggregate('KSTREAM-AGGREGATE-', { ...(counting as Aggregation<K, V, number>), merge }, given, longs)
  }

  /** Combines the values of each group with `reducer`, starting with the first value. */
  reduce(
    reducer: (aggregate: V, value: V) => V,
    ...options: readonly AggregateOptions<K, V>[]
  ): KTable<Windowed<K>, V> {
    const merge = (_: K, a: V | null, b: V): V => (a === null ? b : reducer(a, b))
    return this.#aggregate(
      'KSTREAM-REDUCE-',
      { ...reduction<K, V>(reducer), merge },
      merged(options),
      this.#group[part].value
    )
  }

  /** `merger` combines the aggregates of two sessions that a record has connected. */
  aggregate<VOut>(
    initializer: () => VOut,
    aggregator: Aggregator<K, V, VOut>,
    merger: (key: K, a: VOut, b: VOut) => VOut,
    ...options: readonly AggregateOptions<K, VOut>[]
  ): KTable<Windowed<K>, VOut> {
    const merge = merger as (key: K, a: VOut | null, b: VOut) => VOut
    return this.#aggregate(
      'KSTREAM-AGGREGATE-',
      { ...aggregation(initializer, aggregator), merge },
      merged(options),
      undefined
    )
  }

  #aggregate<VOut>(
    prefix: string,
    what: SessionAggregation<K, V, VOut>,
    options: AggregateOptions<K, VOut>,
    value: SerdeSource<VOut>
  ): KTable<Windowed<K>, VOut> {
    const own = this.#group[part]
    const materialized = materializeWindows(own, options, prefix, {
      windows: this.#windows,
      emitsFinal: this.#emitsFinal,
      value
    })
    const name = own.graph.named(options.name, prefix)
    const operator = sessionAggregate(this.#windows, what, materialized)
    return this.#group.toTable(
      name,
      operator,
      { ...materialized, key: sessionWindowedSource(materialized.key) },
      { isVersioned: false, windows: this.#windows }
    )
  }
}

export interface SessionAggregation<K, V, VOut> extends Aggregation<K, V, VOut> {
  readonly merge: (key: K, a: VOut | null, b: VOut) => VOut | null
}

export function sessionAggregate<K, V, VOut>(
  windows: SessionWindows,
  what: SessionAggregation<K, V, VOut>,
  { name, key, value, retentionMs, grace, emitsFinal, options }: WindowMaterialization<K, VOut>
): TableOperator<Windowed<K>, VOut> {
  const caching = options.caching !== false && !emitsFinal
  const ofStore = { ...options, key, value, retentionMs, caching, isByTime: emitsFinal }
  const store = sessionStore<K, VOut>(name, ofStore).ofDsl(sessionStoreWithHeaders(name, ofStore))
  return new SessionAggregate(windows, { store, grace, emitsFinal, ...what })
}
