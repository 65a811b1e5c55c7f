// The valid option names of each method that builds a topology. Plain JavaScript can pass an unknown name, which is
// rejected. So is a valid name that cannot apply to the kind of join or table that the call builds.
import { isFields, type NamesOf } from '@odradek/client/internal'
import { rejectUnknownNames } from '@odradek/world'
import { topologyInvalid } from '../errors.ts'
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
import { JoinWindows } from './windows.ts'

/** For each option that cannot apply to a call with these arguments, the reason and the remedy. */
type Refusals = (args: readonly unknown[]) => Readonly<Record<string, string>>
/** The index of the first argument that can be an options object, and the valid option names. */
type Method = readonly [firstIndex: number, names: object, refusals?: Refusals]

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

const ofTables: Refusals = () => ({ retentionMs: 'only the entries of windowed aggregations expire. Remove it' })
const ofWindows: Refusals = () => ({
  historyMs: 'windows have no versions. Set retentionMs instead',
  entriesMax: 'windows expire by time. Set retentionMs instead'
})
const ofSuppress: Refusals = ([options]): Record<string, string> =>
  (options as SuppressedOptions | undefined)?.untilWindowCloses
    ? { untilTimeLimitMs: 'untilWindowCloses waits for the grace of the windows. Remove one of the two options' }
    : {}

const ofTableJoins: Refusals = (args) => {
  const reason = 'only a foreign-key join has its own topics. Remove it'
  const hasForeignKey = typeof args[2] === 'function'
  return { ...ofTables(args), ...(!hasForeignKey && { partitioner: reason, otherPartitioner: reason }) }
}

const ofStreamJoins: Refusals = ([other]) => {
  if (other instanceof KStream)
    return { graceMs: 'give it to JoinWindows instead', caching: 'a join of streams has no cache. Remove it' }
  const names = [...Object.keys(store), 'storeSupplier', 'thisStore', 'otherStore']
  const refusals = Object.fromEntries(names.map((name) => [name, "the join reads the table's store. Set it there"]))
  return other instanceof KTable ? refusals : { ...refusals, graceMs: 'a global table has no versions. Remove it' }
}

/** Installs the checks on the prototypes. Runs once, for all topologies in this process. */
export function checkOptionNames(): void {
  check(StreamsBuilder.prototype, {
    stream: [1, consumed],
    table: [1, { ...consumed, ...table }, ofTables],
    globalTable: [1, { ...consumed, ...table }, ofTables],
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
    toTable: [0, table, ofTables],
    groupByKey: [0, serdes],
    groupBy: [1, serdes],
    join: [2, joined, ofStreamJoins],
    leftJoin: [2, joined, ofStreamJoins],
    outerJoin: [2, joined, ofStreamJoins],
    process: [1, processed],
    processValues: [1, processed]
  })
  check(BranchedKStream.prototype, { branch: [1, branched], defaultBranch: [0, branched] })

  check(KTable.prototype, {
    filter: [1, table, ofTables],
    filterNot: [1, table, ofTables],
    mapValues: [1, table, ofTables],
    transformValues: [1, { ...table, ...processed }, ofTables],
    toStream: [0, { ...named, tombstones: true }],
    groupBy: [1, serdes],
    suppress: [0, suppressed, ofSuppress],
    join: [2, tableJoined, ofTableJoins],
    leftJoin: [2, tableJoined, ofTableJoins],
    outerJoin: [2, table, ofTables]
  })

  for (const { prototype } of [KGroupedStream, TimeWindowedKStream, SessionWindowedKStream, KGroupedTable]) {
    const isWindowed = prototype === TimeWindowedKStream.prototype || prototype === SessionWindowedKStream.prototype
    const refusals = isWindowed ? ofWindows : ofTables
    check(prototype, { count: [0, table, refusals], reduce: [1, table, refusals], aggregate: [2, table, refusals] })
  }
  for (const { prototype } of [CogroupedKStream, TimeWindowedCogroupedKStream, SessionWindowedCogroupedKStream]) {
    check(prototype, { aggregate: [1, table, prototype === CogroupedKStream.prototype ? ofTables : ofWindows] })
  }
}

/** `caching: false` asks for nothing that could fail to apply. */
function isSet(options: unknown, name: string): boolean {
  const value = typeof options === 'object' && options !== null ? Reflect.get(options, name) : undefined
  return value !== undefined && value !== null && !(name === 'caching' && value === false)
}

function check<C extends object>(prototype: C, methods: { readonly [M in keyof NoInfer<C>]?: Method }): void {
  for (const [method, [firstIndex, names, refusals]] of Object.entries(methods) as [string, Method][]) {
    const original = Reflect.get(prototype, method) as (...args: unknown[]) => unknown
    const checked = function (this: C, ...args: unknown[]): unknown {
      // Class instances, such as Materialized, cannot have invalid names.
      rejectUnknownNames(`${method}()`, args.slice(firstIndex).filter(isFields), Object.keys(names))
      const options = args.slice(firstIndex).filter((each) => !(each instanceof JoinWindows))
      for (const [name, reason] of Object.entries(refusals?.(args) ?? {})) {
        if (options.some((each) => isSet(each, name)))
          throw topologyInvalid(`${name} cannot apply to ${method}(): ${reason}`)
      }
      return original.apply(this, args)
    }
    Object.defineProperty(prototype, method, { value: checked, writable: true, configurable: true })
  }
}
