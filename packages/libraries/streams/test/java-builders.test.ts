// Java's builders of options, windows and queries mean the same as the plain forms of the guide.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { PrintOptions } from '../src/dsl/k-stream.ts'
import type * as Options from '../src/dsl/options.ts'
import {
  BufferConfig,
  Consumed,
  Joined,
  JoinWindows,
  type KeyValueStore,
  Materialized,
  MockProcessorContext,
  MultiVersionedKeyQuery,
  Printed,
  Produced,
  RangeQuery,
  Repartitioned,
  Serdes,
  SessionWindows,
  SlidingWindows,
  StateQueryRequest,
  Stores,
  StreamJoined,
  StreamRecord,
  StreamsBuilder,
  TableJoined,
  TimestampedRangeQuery,
  TimeWindows,
  Topology,
  TopologyTestDriver,
  UnlimitedWindows,
  VersionedKeyQuery,
  WindowRangeQuery
} from '../src/index.ts'

const strings = Serdes.String()
const text = { key: strings, value: strings }

/** The type of `plain` makes the compiler check that the DSL reads options of these names. */
function assertOptions<T>(built: object, plain: T): void {
  assert.deepEqual(Object.fromEntries(Object.entries(built).filter(([, value]) => value !== undefined)), plain)
}

test('the builders of sources, sinks and stores set their options', () => {
  const partitioner = () => 0
  const timestampExtractor = () => 1
  const mapper = () => ''
  const logging = { 'segment.ms': '1' }
  assertOptions<Options.ConsumedOptions<string, string>>(
    Consumed.as('in').withKeySerde(strings).withOffsetResetPolicy('none').withTimestampExtractor(timestampExtractor),
    { name: 'in', key: strings, offsetReset: 'none', timestampExtractor }
  )
  for (const built of [
    Produced.streamPartitioner(partitioner),
    Produced.with(null, null).withStreamPartitioner(partitioner)
  ])
    assertOptions<Options.ProducedOptions<string, string>>(built, { partitioner })
  for (const built of [
    Repartitioned.numberOfPartitions(3).withStreamPartitioner(partitioner),
    Repartitioned.streamPartitioner(partitioner).withNumberOfPartitions(3)
  ])
    assertOptions<Options.RepartitionedOptions<string, string>>(built, { partitions: 3, partitioner })
  const cached = Materialized.as('s').withCachingEnabled()
  assertOptions<Options.MaterializedOptions<string, string>>(
    cached.withCachingDisabled().withLoggingEnabled(logging).withRetention(5),
    { store: 's', caching: false, logging, retentionMs: 5 }
  )
  assertOptions<Options.MaterializedOptions<string, string>>(cached, { store: 's', caching: true })
  assertOptions<PrintOptions<string, string>>(Printed.toSysOut().withLabel('l').withKeyValueMapper(mapper), {
    label: 'l',
    mapper
  })
  const bounded = BufferConfig.maxRecords(1).withMaxBytes(2)
  assertOptions<Options.SuppressedOptions>(bounded.emitEarlyWhenFull().withLoggingEnabled(logging), {
    maxRecords: 1,
    maxBytes: 2,
    whenFull: 'emit',
    logging
  })
  assertOptions<Options.SuppressedOptions>(bounded.withNoBound(), {})
  const store = Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore('s'), strings, strings)
  assert.equal(store.withCachingEnabled().isCached, true)
  assert.equal(store.withCachingDisabled().isCached, false)
  assert.deepEqual(store.withLoggingDisabled().withLoggingEnabled(logging).changelog, logging)
})

test('the builders of joins keep their two sides apart', () => {
  for (const built of [
    Joined.otherValueSerde(strings),
    Joined.with<string, string, string>(null, null, null).withOtherValueSerde(strings)
  ])
    assertOptions<Options.JoinedOptions<string, string, string>>(built.withGracePeriod(5), {
      otherValue: strings,
      graceMs: 5
    })
  const [thisStore, otherStore] = ['this', 'other'].map((name) => Stores.inMemoryWindowStore(name, 10, 10, true))
  assertOptions<Options.StreamJoinedOptions<string, string, string>>(
    StreamJoined.as('s').withThisStoreSupplier(thisStore).withOtherStoreSupplier(otherStore).withLoggingEnabled(),
    { store: 's', thisStore, otherStore, logging: {} }
  )
  const partitioner = () => 0
  const otherPartitioner = () => 1
  assertOptions<Options.TableJoinedOptions<string, string>>(
    TableJoined.as('j').withPartitioner(partitioner).withOtherPartitioner(otherPartitioner),
    { name: 'j', partitioner, otherPartitioner }
  )
})

test("Java's factories make the same windows as the constructors", () => {
  const grace = { graceMs: 2 }
  for (const [built, plain] of [
    [TimeWindows.ofSizeWithNoGrace(9), new TimeWindows(9, { graceMs: 0 })],
    [TimeWindows.ofSizeAndGrace(9, 2).advanceBy(3), new TimeWindows(9, { ...grace, advanceMs: 3 })],
    [UnlimitedWindows.of().startOn(4), new UnlimitedWindows(4)],
    [SlidingWindows.ofTimeDifferenceWithNoGrace(9), new SlidingWindows(9, { graceMs: 0 })],
    [SlidingWindows.ofTimeDifferenceAndGrace(9, 2), new SlidingWindows(9, grace)],
    [SessionWindows.ofInactivityGapWithNoGrace(9), new SessionWindows(9, { graceMs: 0 })],
    [SessionWindows.ofInactivityGapAndGrace(9, 2), new SessionWindows(9, grace)],
    [JoinWindows.ofTimeDifferenceWithNoGrace(9), new JoinWindows(9, { graceMs: 0 })],
    [JoinWindows.ofTimeDifferenceAndGrace(9, 2), new JoinWindows(9, grace)]
  ])
    assert.deepEqual(built, plain)
})

test('a range query includes its one bound, in either order', () => {
  const context = new MockProcessorContext()
  const store = context.addStateStore(
    Stores.timestampedKeyValueStoreBuilder(Stores.inMemoryKeyValueStore('s'), strings, strings)
  )
  for (const key of 'abc') store.put(key, { value: key, timestamp: 1 })
  const keys = (found: unknown): string => [...(found as Iterable<[string]>)].map(([key]) => key).join('')
  for (const Query of [RangeQuery, TimestampedRangeQuery] as (typeof RangeQuery)[]) {
    const descending = Query.withUpperBound('b').withDescendingKeys()
    const queries = [Query.withLowerBound('b'), descending, descending.withAscendingKeys()]
    assert.deepEqual(
      queries.map((query) => keys(query.run(store))),
      ['bc', 'ba', 'ab']
    )
  }
})

test('queries of versions and windows have their order and their times', () => {
  const context = new MockProcessorContext()
  const versions = context.addStateStore(
    Stores.versionedKeyValueStoreBuilder(Stores.persistentVersionedKeyValueStore('v', 100), strings, strings)
  )
  const windows = context.addStateStore(
    Stores.windowStoreBuilder(Stores.inMemoryWindowStore('w', 100, 1, false), strings, strings)
  )
  for (const time of [1, 2, 3]) for (const store of [versions, windows]) store.put('k', String(time), time)
  const ascending = MultiVersionedKeyQuery.withKey('k').withAscendingTimestamps()
  const values = (query: typeof ascending) =>
    [...(query.run(versions) as Iterable<{ value: string }>)].map(({ value }) => value).join('')
  assert.deepEqual([ascending, ascending.withDescendingTimestamps()].map(values), ['123', '321'])
  const found = WindowRangeQuery.withWindowStartRange(2, 3).run(windows) as Iterable<[unknown, string]>
  assert.deepEqual(
    [...found].map(([, value]) => value),
    ['2', '3']
  )
  const position = new Map([['in', new Map([[0, 5]])]])
  const request = StateQueryRequest.inStore('v').withQuery(ascending).withPartitions([1]).withPositionBound(position)
  assertOptions(request.withAllPartitions(), { store: 'v', query: ascending, position })
})

test('a mock context has the times and the record that its test sets, and forgets forwards and commits', () => {
  const context = new MockProcessorContext()
  context.setCurrentStreamTimeMs(1)
  context.setCurrentSystemTimeMs(2)
  context.setRecordMetadata('in', 3, 4)
  assert.equal(context.currentStreamTimeMs(), 1)
  assert.equal(context.currentSystemTimeMs(), 2)
  assert.deepEqual(context.recordMetadata(), { topic: 'in', partition: 3, offset: 4 })
  context.forward(new StreamRecord('k', 'v', 0))
  context.commit()
  context.resetForwards()
  assert.deepEqual(context.forwarded(), [])
  assert.equal(context.committed(), true)
  context.resetCommit()
  assert.equal(context.committed(), false)
})

test('a table names its store, and a store can be connected to its processor later', () => {
  const builder = new StreamsBuilder()
  assert.equal(builder.table('a', { ...text, store: 'names' }).queryableStoreName, 'names')
  assert.equal(builder.globalTable('b', { ...text, store: 'all' }).queryableStoreName, 'all')
  let store: KeyValueStore<string, string>
  const topology = new Topology()
    .addSource('source', 'in', text)
    .addProcessor(
      'remember',
      () => ({
        init(context) {
          store = context.getStateStore('s')
        },
        process: () => store.put('k', 'v')
      }),
      'source'
    )
    .addStateStore(Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore('s'), strings, strings))
    .connectProcessorAndStateStores('remember', 's')
  using driver = new TopologyTestDriver(topology)
  driver.createInputTopic('in', text).pipeInput('k', 'v')
  assert.equal(driver.getKeyValueStore('s').get('k'), 'v')
})

test('queries of versions include both bounds, and a delete returns the version that it ends', () => {
  const versions = new MockProcessorContext().addStateStore(
    Stores.versionedKeyValueStoreBuilder(Stores.persistentVersionedKeyValueStore('v', 100), strings, strings)
  )
  for (const time of [10, 20, 30]) for (const key of 'kl') versions.put(key, `${key}${time}`, time)
  const all = MultiVersionedKeyQuery.withKey('k').withAscendingTimestamps()
  const values = (query: typeof all) =>
    [...(query.run(versions) as Iterable<{ value: string }>)].map(({ value }) => value).join()
  const asOf = (time: number) => Object(VersionedKeyQuery.withKey('k').asOf(time).run(versions)).value

  const ranges = [all.fromTime(19).toTime(29), all.fromTime(20).toTime(30), all.toTime(29).fromTime(20), all.toTime(9)]
  assert.deepEqual(ranges.map(values), ['k10,k20', 'k20,k30', 'k20', ''])
  assert.deepEqual([9, 10, 19, 20].map(asOf), [undefined, 'k10', 'k10', 'k20'])

  assert.equal(versions.delete('k', 20)?.value, 'k20')
  assert.equal(versions.delete('k', 15)?.value, 'k10')
  assert.deepEqual([14, 15, 29, 30].map(asOf), ['k10', undefined, undefined, 'k30'])
  assert.equal(versions.get('l', 20)?.value, 'l20')
})

test('backwardFetchAll returns the windows of fetchAll in reverse', () => {
  const windows = new MockProcessorContext().addStateStore(
    Stores.windowStoreBuilder(Stores.inMemoryWindowStore('w', 100, 1, false), strings, strings)
  )
  for (const time of [1, 2, 3, 4]) for (const key of 'kl') windows.put(key, `${key}${time}`, time)
  const [forward, backward] = [windows.fetchAll(2, 3), windows.backwardFetchAll(2, 3)].map((found) =>
    Array.from(found, ([, value]) => value)
  )
  assert.deepEqual(forward.toSorted(), ['k2', 'k3', 'l2', 'l3'])
  assert.deepEqual(backward, forward.toReversed())
})

test('the records of a test topic get the times of their list, or the advanced time of the topic', () => {
  const builder = new StreamsBuilder()
  builder.stream('in').to('out')
  using driver = new TopologyTestDriver(builder.build())
  const input = driver.createInputTopic('in')
  input.pipeValueList(['a', 'b', 'c'], 100, 5)
  input.pipeInput('d')
  for (const ms of [3, 4]) input.advanceTime(ms)
  input.pipeInput('e')

  const times = driver
    .createOutputTopic('out')
    .readRecordsToList()
    .map(({ timestamp }) => Number(timestamp))
  assert.deepEqual([...times.slice(0, 3), times[4] - times[3]], [100, 105, 110, 7])
})
