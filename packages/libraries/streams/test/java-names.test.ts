// Programs that are ported from Java line by line. Expected names and bytes are those of Kafka Streams 4.3.1.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  AutoOffsetReset,
  Branched,
  Consumed,
  ContextualProcessor,
  Grouped,
  Joined,
  JoinWindows,
  type KeyValueStore,
  Materialized,
  MockProcessorContext,
  Named,
  Serdes,
  SessionWindows,
  Stores,
  StreamJoined,
  StreamRecord,
  StreamsBuilder,
  Suppressed,
  Topology,
  TopologyTestDriver
} from '../src/index.ts'
import { toBytes } from '../src/serdes/serde-source.ts'

const strings = Serdes.String()
const text = { key: strings, value: strings }
const storesOf = (builder: StreamsBuilder): string[] => [...builder.build().builder.stores.keys()]

class Remember extends ContextualProcessor<string, string, string, string> {
  process(record: StreamRecord<string, string>): void {
    this.context().getStateStore<KeyValueStore<string, string>>('s').put(record.key, record.value)
    this.context().forward(record)
  }
}

test('all arguments of the longer forms have their effect', () => {
  const builder = new StreamsBuilder()
  const branches = builder
    .stream(
      'in',
      Consumed.with(strings, strings, () => 7, AutoOffsetReset.latest())
    )
    .selectKey((_, value) => value)
    .leftJoin(builder.table('names', text), (value) => value, Joined.with(strings, strings, null, 'joined'))
    .split(Named.as('by-'))
    .branch((key) => key === 'a', Branched.as('a'))
    .defaultBranch(Branched.withConsumer((rest) => rest.to('rest', text)))
  branches
    .get('by-a')
    .groupBy((key) => key, Grouped.with('grouped', strings, null))
    .count()
    .suppress(
      Suppressed.untilTimeLimit(1000, Suppressed.BufferConfig.maxRecords(0).withLoggingDisabled()).withName('late')
    )
    .toStream()
    .to('out')
  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic('in').pipeValueList(['a', 'b'])
  assert.deepEqual([...branches.keys()], ['by-a'])
  assert.deepEqual(
    [...driver.producedTopicNames()].filter((name) => !name.includes('AGGREGATE')),
    ['test-joined-repartition', 'test-grouped-repartition', 'out', 'rest']
  )
  assert.equal(driver.createOutputTopic('out').readRecord().timestamp, 7)
})

test('suppliers name the stores of a join', () => {
  const builder = new StreamsBuilder()
  const stores = StreamJoined.with(
    Stores.persistentWindowStore('x', 4, 4, true),
    Stores.inMemoryWindowStore('y', 4, 4, true)
  )
  builder.stream('a').leftJoin(builder.stream('b'), () => '', new JoinWindows(2, { graceMs: 0 }), stores as never)
  assert.deepEqual(storesOf(builder), ['x', 'y', 'x-left-shared-join-store'])
})

test('a left join with the deprecated windows forwards a record before its partner arrives', () => {
  const builder = new StreamsBuilder()
  builder
    .stream('a', text)
    .leftJoin(builder.stream('b', text), (a, b) => `${a} ${b}`, JoinWindows.of(5).after(2))
    .to('out')
  using driver = new TopologyTestDriver(builder.build())
  for (const name of ['a', 'b']) driver.createInputTopic(name).pipeInput('k', name)
  assert.deepEqual(driver.createOutputTopic('out', text).readValuesToList(), ['a null', 'a b'])
  assert.equal(storesOf(builder).length, 2)
})

test('a record exactly one gap after a session continues it', () => {
  const builder = new StreamsBuilder()
  builder
    .stream('in', text)
    .groupByKey()
    .windowedBy(new SessionWindows(10, { graceMs: 0 }))
    .count({ store: 's' })
  using driver = new TopologyTestDriver(builder.build())
  const input = driver.createInputTopic('in')
  input.pipeRecordList(['a', 'b', 'a'].map((key, at) => ({ key, value: 'v', timestamp: at === 0 ? 100 : 110 })))
  assert.equal(driver.getSessionStore('s').fetchSession('a', 100, 110), 2)
})

test('an LRU store keeps the keys that were used last', () => {
  const builder = new StreamsBuilder()
  builder
    .stream('in', text)
    .groupByKey()
    .count(Materialized.as(Stores.lruMap('s', 2)))
  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic('in').pipeKeyValueList([...'abacb'].map((key) => [key, 'v']))
  assert.deepEqual(Object.fromEntries(driver.getKeyValueStore('s').all()), { b: 1, c: 1 })
})

test('a topology has global and read-only stores without changelogs', () => {
  for (const add of ['addGlobalStore', 'addReadOnlyStateStore'] as const) {
    const store = Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore('s'), strings, strings)
    const topology = new Topology()[add](store, {
      source: 'from',
      topic: 'in',
      processor: 'keep',
      supplier: () => new Remember(),
      ...text
    })
    using driver = new TopologyTestDriver(topology)
    driver.createInputTopic('in').pipeInput('k', 'v')
    assert.equal(driver.getKeyValueStore('s').get('k'), 'v')
    assert.equal(driver.producedTopicNames().size, 0)
    assert.equal(topology.builder.sourceChangelogs.get('s'), 'in')
    assert.equal(topology.describe().subtopologies[0].isGlobal, add === 'addGlobalStore')
  }
})

test('lists have the bytes of Java', () => {
  for (const [serde, list, hex] of [
    [Serdes.ListSerde<unknown>(Serdes.Integer()), [1, null, 2], '000000000100000001000000030000000100000002'],
    [Serdes.ListSerde<unknown>(strings), ['a', null, ''], '01000000030000000161ffffffff00000000']
  ] as const) {
    assert.equal(toBytes(serde, [...list], '').toString('hex'), hex)
    assert.deepEqual(serde.deserialize(Buffer.from(hex, 'hex'), ''), list)
    assert.throws(() => serde.deserialize(Buffer.from(hex.slice(0, 18), 'hex'), ''))
  }
})

test('a mock context records the calls of a processor', () => {
  const context = new MockProcessorContext<string, string>(text)
  const store = context.addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore('s'), null, null))
  const processor = new Remember()
  processor.init(context)
  const record = new StreamRecord('k', 'v', 0)
  processor.process(record)
  context.forward(record, 'other')
  context.schedule(5, 'STREAM_TIME', () => {}).cancel()
  assert.deepEqual(context.forwarded('one'), [{ record, child: undefined }])
  assert.equal(store.get('k'), 'v')
  assert.equal(context.scheduledPunctuators()[0].isCancelled, true)
})

test('the successors of a node with many branches are in the order of Java', () => {
  const builder = new StreamsBuilder()
  const stream = builder.stream('in0')
  const first = stream.toTable(text as never)
  const second = stream.toTable({ store: 's2' }).mapValues(String)
  const moved = stream.selectKey((key) => key).groupByKey()
  const both = moved.cogroup(String).cogroup(stream.groupByKey(), String).aggregate(String)
  for (const table of [first, second, both]) table.toStream().to('out')
  assert.deepEqual(builder.build().describe().subtopologies[0].nodes[0].successors, [
    'KSTREAM-KEY-SELECT-0000000005',
    'COGROUPKSTREAM-AGGREGATE-0000000011',
    'KSTREAM-TOTABLE-0000000003',
    'KSTREAM-TOTABLE-0000000001'
  ])
})
