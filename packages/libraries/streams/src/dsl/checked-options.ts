// The valid option names of each method that builds a topology. Plain JavaScript can pass an unknown name, which is
// rejected.
import { isFields, type NamesOf } from '@odradek/client/internal'
import { rejectUnknownNames } from '@odradek/world'
import { TopologyTestDriver } from '../testing/topology-test-driver.ts'
import { Topology } from '../topology/topology.ts'
import { CogroupedKStream, SessionWindowedCogroupedKStream, TimeWindowedCogroupedKStream } from './cogrouped-stream.ts'
import { KGroupedStream, SessionWindowedKStream, TimeWindowedKStream } from './grouped-stream.ts'
import { KGroupedTable } from './grouped-table.ts'
import { BranchedKStream, KStream } from './k-stream.ts'
import { KTable, type TableOptions } from './k-table.ts'
import type {
  ConsumedOptions,
  JoinedOptions,
  ProducedOptions,
  StoreOptions,
  StreamJoinedOptions,
  SuppressedOptions
} from './options.ts'
import { StreamsBuilder } from './streams-builder.ts'

/** The index of the first argument that can be an options object, and the valid option names. */
type Method = readonly [firstIndex: number, names: object]

const named = { name: true } as const
const serdes = { ...named, key: true, value: true } as const
const store: NamesOf<StoreOptions> = { store: true, storeType: true, logging: true, caching: true }
const consumed: NamesOf<ConsumedOptions<never, never>> = { ...serdes, offsetReset: true, timestampExtractor: true }
const produced: NamesOf<ProducedOptions<never, never>> = { ...serdes, partitioner: true }
const table: NamesOf<TableOptions<never, never>> = {
  ...serdes,
  ...store,
  retentionMs: true,
  historyMs: true,
  entriesMax: true,
  storeSupplier: true
}
const joined: NamesOf<StreamJoinedOptions<never, never, never> & JoinedOptions<never, never, never>> = {
  ...serdes,
  ...store,
  otherValue: true,
  storeSupplier: true,
  thisStore: true,
  otherStore: true,
  graceMs: true
}
const suppressed: NamesOf<SuppressedOptions> = {
  ...named,
  untilWindowCloses: true,
  untilTimeLimitMs: true,
  maxRecords: true,
  maxBytes: true,
  whenFull: true,
  logging: true
}
const tableJoined = { ...table, partitioner: true, otherPartitioner: true }
const branched = { ...named, consumer: true }
const processed = { ...named, stores: true }
const feed = { ...consumed, source: true, topic: true, processor: true, supplier: true }

/** Installs the checks on the prototypes. Runs once, for all topologies in this process. */
export function checkOptionNames(): void {
  check(StreamsBuilder.prototype, {
    stream: [1, consumed],
    table: [1, { ...consumed, ...table }],
    globalTable: [1, { ...consumed, ...table }],
    addGlobalStore: [3, consumed],
    build: [0, { topologyOptimization: true, 'topology.optimization': true, repartitionAfterProcessors: true }]
  })
  check(Topology.prototype, {
    addSource: [2, consumed],
    addSink: [3, produced],
    addGlobalStore: [1, feed],
    addReadOnlyStateStore: [1, feed]
  })
  check(TopologyTestDriver.prototype, {
    createInputTopic: [1, { ...serdes, startTimestamp: true, autoAdvanceMs: true }],
    createOutputTopic: [1, serdes]
  })

  check(KStream.prototype, {
    filter: [1, named],
    filterNot: [1, named],
    map: [1, named],
    flatMap: [1, named],
    mapValues: [1, named],
    flatMapValues: [1, named],
    selectKey: [1, named],
    peek: [1, named],
    foreach: [1, named],
    merge: [1, named],
    split: [0, named],
    print: [0, { ...named, label: true, mapper: true, write: true }],
    to: [1, produced],
    repartition: [0, { ...produced, partitions: true }],
    toTable: [0, table],
    groupByKey: [0, serdes],
    groupBy: [1, serdes],
    join: [2, joined],
    leftJoin: [2, joined],
    outerJoin: [2, joined],
    process: [1, processed],
    processValues: [1, processed]
  })
  check(BranchedKStream.prototype, { branch: [1, branched], defaultBranch: [0, branched] })

  check(KTable.prototype, {
    filter: [1, table],
    filterNot: [1, table],
    mapValues: [1, table],
    transformValues: [1, { ...table, ...processed }],
    toStream: [0, { ...named, tombstones: true }],
    groupBy: [1, serdes],
    suppress: [0, suppressed],
    join: [2, tableJoined],
    leftJoin: [2, tableJoined],
    outerJoin: [2, table]
  })

  for (const { prototype } of [KGroupedStream, TimeWindowedKStream, SessionWindowedKStream, KGroupedTable]) {
    check(prototype, { count: [0, table], reduce: [1, table], aggregate: [2, table] })
  }
  for (const { prototype } of [CogroupedKStream, TimeWindowedCogroupedKStream, SessionWindowedCogroupedKStream]) {
    check(prototype, { aggregate: [1, table] })
  }
}

function check<C extends object>(prototype: C, methods: { readonly [M in keyof NoInfer<C>]?: Method }): void {
  for (const [method, [firstIndex, names]] of Object.entries(methods) as [string, Method][]) {
    const original = Reflect.get(prototype, method) as (...args: unknown[]) => unknown
    const checked = function (this: C, ...args: unknown[]): unknown {
      // Class instances, such as Materialized, cannot have invalid names.
      rejectUnknownNames(`${method}()`, args.slice(firstIndex).filter(isFields), Object.keys(names))
      return original.apply(this, args)
    }
    Object.defineProperty(prototype, method, { value: checked, writable: true, configurable: true })
  }
}
