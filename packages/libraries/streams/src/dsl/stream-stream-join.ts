// The nodes of a stream-stream join in the graph: two that store records, two that look up matches, and one that merges
// the results.

import { readDuration } from '@odradek/base'
import { type Joiner, StreamJoin, selfJoin, storeForJoin } from '../processor/joins/stream-join.ts'
import { passThrough } from '../processor/stream-functions.ts'
import { supplierStores } from '../processor/types.ts'
import type { SerdeSource } from '../serdes/serde-source.ts'
import { joinStore } from '../state/create-store.ts'
import { OuterJoinStore } from '../state/outer-join-store.ts'
import { StoreBuilder } from '../state/state-store.ts'
import { customStore } from '../state/stores.ts'
import type { WindowStore } from '../state/window-store.ts'
import { setStoreTraits } from '../topology/store-traits.ts'
import type { TopologyBuilder } from '../topology/topology-builder.ts'
import { chooseGraceMs } from './grace.ts'
import { GraphNode, type LogicalGraph } from './graph.ts'
import type { StreamJoinedOptions } from './options.ts'
import { copartition, processorNode, type StreamPart } from './part.ts'
import type { JoinWindows } from './windows.ts'

export interface StreamStreamJoin<K, V, VOther> {
  readonly joiner: Joiner<unknown, unknown, unknown>
  readonly windows: JoinWindows
  readonly outer: { readonly left: boolean; readonly right: boolean }
  readonly options: StreamJoinedOptions<K, V, VOther>
}

export function joinStreams<K, V, VOther, VOut>(
  left: StreamPart<K, V>,
  right: StreamPart<K, VOther>,
  join: StreamStreamJoin<K, V, VOther>
): StreamPart<K, VOut> {
  const { graph } = left
  const { joiner, outer, options } = join
  const { beforeMs, afterMs, sizeMs, isEager } = join.windows
  const holdsUnmatched = outer.left && !isEager
  const retentionsMs = [options.thisStore, options.otherStore].map((store) =>
    store?.retentionMs === undefined ? Number.POSITIVE_INFINITY : readDuration('retentionMs', store.retentionMs)
  )
  const graceMs = chooseGraceMs(join.windows, {
    waiting: holdsUnmatched ? 'a left or outer join' : undefined,
    allowedMs: Math.min(...retentionsMs) - sizeMs
  })
  const windows = { beforeMs, afterMs, sizeMs, graceMs }
  const sources = copartition(left, right)
  const names = nameNodes(graph, options.name, outer)
  const serdes = {
    key: options.key ?? left.key,
    left: options.value ?? left.value,
    right: options.otherValue ?? right.value
  }
  const storesByName = {
    ...nameStores(names, options.store, outer),
    unmatched: nameStores(names, options.thisStore?.name ?? options.store, outer).unmatched
  }
  const newStore = (
    name: string,
    value: SerdeSource<unknown>,
    given: typeof options.thisStore
  ): StoreBuilder<WindowStore<unknown, unknown>> =>
    joinStore<unknown, unknown>(given?.name ?? name, {
      storeType: given?.storeType ?? options.storeType,
      storeSupplier: given === undefined ? options.storeSupplier : customStore(given),
      logging:
        options.logging === false
          ? false
          : { ...(options.logging === true ? {} : options.logging), 'cleanup.policy': 'delete' },
      key: serdes.key as SerdeSource<unknown>,
      value,
      sizeMs: windows.sizeMs,
      retentionMs: windows.sizeMs + windows.graceMs
    }).ofDsl()
  const stores = {
    left: newStore(storesByName.left, serdes.left as SerdeSource<unknown>, options.thisStore),
    right: newStore(storesByName.right, serdes.right as SerdeSource<unknown>, options.otherStore)
  }
  const unmatched = holdsUnmatched
    ? new StoreBuilder({
        logging: options.logging,
        storeType: options.thisStore?.storeType ?? options.storeType,
        storeSupplier: options.storeSupplier,
        name: storesByName.unmatched,
        build: () => new OuterJoinStore<unknown, unknown, unknown>(storesByName.unmatched, serdes as never)
      }).ofDsl()
    : undefined
  setStoreTraits(unmatched, { kind: 'outer-join' })
  if (unmatched !== undefined) graph.topology.needingTransactions.add('a left or outer join of streams')
  const settings = { windows, joiner, outer, stores, unmatched }
  if (unmatched !== undefined) graph.topology.outerJoins.set(unmatched.name, settings)
  graph.add(left.node, processorNode(names.leftWindow, 'nothing', storeForJoin(stores.left)))
  graph.add(right.node, processorNode(names.rightWindow, 'nothing', storeForJoin(stores.right)))
  const node = new GraphNode(
    names.merge,
    'value',
    (topology, _, { traits }) => {
      if (traits.isSelfJoin) return addWithStores(topology, names.merge, selfJoin(settings), [names.leftWindow])
      const joined = new StreamJoin(settings)
      addWithStores(topology, names.left, joined.side('left'), [names.leftWindow])
      addWithStores(topology, names.right, joined.side('right'), [names.rightWindow])
      topology.addProcessor(names.merge, passThrough(), [names.left, names.right])
    },
    { joinsNullKeys: outer.left || outer.right, selfJoin: { left: names.leftWindow, right: names.rightWindow } }
  )
  graph.add([left.node, right.node], node)
  return { graph, node, name: names.merge, key: serdes.key, value: undefined, sources, needsRepartition: false }
}

interface Names {
  readonly leftWindow: string
  readonly rightWindow: string
  readonly left: string
  readonly right: string
  /** The generated names of the two sides, which also exist for named joins. */
  readonly leftGenerated: string
  readonly rightGenerated: string
  readonly merge: string
}

function nameNodes(
  graph: LogicalGraph,
  name: string | undefined,
  outer: StreamStreamJoin<unknown, unknown, unknown>['outer']
): Names {
  const leftWindow = graph.suffixed(name, '-this-windowed', 'KSTREAM-WINDOWED-')
  const rightWindow = graph.suffixed(name, '-other-windowed', 'KSTREAM-WINDOWED-')
  const leftGenerated = graph.nextName(outer.right ? 'KSTREAM-OUTERTHIS-' : 'KSTREAM-JOINTHIS-')
  const rightGenerated = graph.nextName(outer.left ? 'KSTREAM-OUTEROTHER-' : 'KSTREAM-JOINOTHER-')
  const { left, right } = suffixes(outer)
  return {
    leftWindow,
    rightWindow,
    leftGenerated,
    rightGenerated,
    left: name === undefined ? leftGenerated : name + left,
    right: name === undefined ? rightGenerated : name + right,
    merge: graph.suffixed(name, '-merge', 'KSTREAM-MERGE-')
  }
}

function suffixes(outer: StreamStreamJoin<unknown, unknown, unknown>['outer']): {
  readonly left: string
  readonly right: string
} {
  return {
    left: outer.right ? '-outer-this-join' : '-this-join',
    right: outer.left ? '-outer-other-join' : '-other-join'
  }
}

function nameStores(
  { leftGenerated, rightGenerated }: Names,
  store: string | undefined,
  outer: StreamStreamJoin<unknown, unknown, unknown>['outer']
): { readonly left: string; readonly right: string; readonly unmatched: string } {
  const { left, right } = suffixes(outer)
  const unmatched =
    store === undefined
      ? leftGenerated.replace(/^KSTREAM-(JOIN|OUTER)THIS-/, 'KSTREAM-OUTERSHARED-')
      : `${store}${outer.right ? '-outer-shared-join' : '-left-shared-join'}`
  return {
    left: `${store === undefined ? leftGenerated : store + left}-store`,
    right: `${store === undefined ? rightGenerated : store + right}-store`,
    unmatched: `${unmatched}-store`
  }
}

function addWithStores(
  topology: TopologyBuilder,
  name: string,
  supplier: ReturnType<typeof selfJoin>,
  parents: readonly string[]
): void {
  topology.addProcessor(name, supplier, parents)
  for (const store of supplierStores(supplier)) topology.addStore(store, [name])
}
