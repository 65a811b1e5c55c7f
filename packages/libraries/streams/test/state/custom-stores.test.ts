// Tables in stores of the user, the settings and sensors of processors, and joins with a grace, in the test driver.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { string, topic } from '@odradek/client'
import {
  BuiltInDslStoreSuppliers,
  type BytesStore,
  JoinWindows,
  KeyValueIterator,
  type KTable,
  Materialized,
  type MaterializedOptions,
  MockProcessorContext,
  type ProcessorContext,
  SessionWindows,
  type Statistic,
  StreamJoined,
  StreamsBuilder,
  type StreamsSensor,
  TimeWindows,
  TopologyTestDriver
} from '../../src/index.ts'
import { MapStore } from '../map-store.ts'

const text = { key: string(), value: string() }
const [input, other] = [topic('in', text), topic('other', text)]
const joined = (a: string, b: string): string => `${a}+${b}`

function driverOf(
  program: (builder: StreamsBuilder) => unknown,
  options?: ConstructorParameters<typeof TopologyTestDriver>[1]
) {
  const builder = new StreamsBuilder()
  program(builder)
  return new TopologyTestDriver(builder.build(), options)
}

type Program = (builder: StreamsBuilder, store: MaterializedOptions<string, string>) => unknown
const programs: Record<string, Program> = {
  table: (b, store) => b.stream(other).join(b.table(input, store), joined).to('out'),
  'versioned table': (b, store) =>
    b
      .stream(other)
      .join(b.table(input, store, { historyMs: 1e6 }), joined)
      .to('out'),
  'global table': (b, store) =>
    b
      .stream(other)
      .join(b.globalTable(input, store), (key) => key, joined)
      .to('out'),
  aggregation: (b, store) => b.stream([input, other]).groupByKey().reduce(joined, store).toStream().to('out'),
  window: (b, store) =>
    b
      .stream([input, other])
      .groupByKey()
      .windowedBy(new TimeWindows(40_000, { graceMs: 0 }))
      .reduce(joined, store),
  session: (b, store) =>
    b
      .stream([input, other])
      .groupByKey()
      .windowedBy(new SessionWindows(20_000, { graceMs: 0 }))
      .reduce(joined, store),
  'final result of a window': (b, store) =>
    b
      .stream([input, other])
      .groupByKey()
      .windowedBy(new TimeWindows(40_000, { graceMs: 0 }))
      .emitStrategy('onWindowClose')
      .reduce(joined, store)
      .toStream(String)
      .to('out'),
  'final result of a session': (b, store) =>
    b
      .stream([input, other])
      .groupByKey()
      .windowedBy(new SessionWindows(14_000, { graceMs: 0 }))
      .emitStrategy('onWindowClose')
      .reduce(joined, store)
      .toStream(String)
      .to('out'),
  'table of the last keys': (b, store) =>
    b.stream([input, other]).groupByKey().reduce(joined, store, { entriesMax: 2 }).toStream().to('out'),
  'join of streams': (b, { storeSupplier: get }) => {
    const sides = ['l', 'r'].map((name) => (get === undefined ? { name, storeType: 'memory' as const } : { name, get }))
    const options = StreamJoined.with<string, string, string>(sides[0], sides[1])
    b.stream(input)
      .join(b.stream(other), joined, new JoinWindows(50_000, { graceMs: 0 }), options)
      .to('out')
  }
}

for (const [name, program] of Object.entries(programs))
  test(`the ${name} writes the same topics with a store of the user as with a built-in one`, () => {
    const stores: MapStore[] = []
    const storeSupplier = () => stores[stores.push(new MapStore()) - 1]
    const [builtIn, own] = [{ store: 's' }, { store: 's', storeSupplier }].map((store) => {
      using driver = driverOf((builder) => program(builder, store))
      for (let at = 0; at < 60; at++)
        driver
          .createInputTopic(at % 4 === 3 ? other : input)
          .pipeInput(`k${at % 3}`, `v${at}`, { timestamp: at * 5000 + (at % 7) * 900 })
      return [...driver.producedTopicNames()].map((each) => [each, driver.createOutputTopic(each).readRecordsToList()])
    })
    assert.ok(builtIn.length > 0 && stores.length > 0)
    if (name.startsWith('final')) assert.ok(builtIn.some(([topic]) => topic === 'out'))
    assert.deepEqual(own, builtIn)
    for (const store of stores) {
      assert.equal(store.entries.size > 0, true)
      assert.equal(store.isClosed, true)
    }
  })

test('queries read the store of a supplier, which is emptied first and keeps its format', () => {
  const store = new MapStore()
  store.put(Buffer.from('stale'), Buffer.alloc(9))
  using driver = driverOf((b) => b.table(input, Materialized.as({ name: 's', get: () => store })), {
    dslStoreFormat: 'HEADERS'
  })
  for (const key of 'gfedcba') driver.createInputTopic(input).pipeInput(key, key.toUpperCase(), { timestamp: 1 })
  driver.createInputTopic(input).pipeInput('c', null)
  const table = driver.getKeyValueStore<string, string>('s')
  assert.equal([...table.all()].join(' '), 'a,A b,B d,D e,E f,F g,G')
  assert.equal([...table.reverseRange('b', 'e')].join(' '), 'e,E d,D b,B')
  assert.equal(store.get(Buffer.from('a'))?.toString('latin1'), '\0\0\0\0\0\0\0\x01A')
})

test('a supplier that cannot work is refused with the reason', () => {
  const run = (store: object) => () => {
    const storeSupplier = () => store as BytesStore
    using driver = driverOf((b) => [
      b.table(input, { store: 's', storeSupplier }),
      b.table(other, { store: 't', storeSupplier })
    ])
    return driver
  }
  assert.throws(run(new Map()), /returns a store without put, range, approximateNumEntries/)
  assert.throws(run(new MapStore()), /a store that is in use/)
  assert.throws(run(Object.assign(new MapStore(), { async clear() {} })), /must be synchronous/)
})

test('the entries that a store of the user has at startup count for entriesMax', () => {
  const store = new MapStore()
  for (const key of 'abc') store.put(Buffer.from(key), Buffer.alloc(9))
  using driver = driverOf((b) =>
    b.stream(input).toTable({ store: 's', logging: false, entriesMax: 2, storeSupplier: () => store })
  )
  driver.createInputTopic(input).pipeInput('d', 'D')
  assert.deepEqual(
    [...store.entries.keys()].map((hex) => String(Buffer.from(hex, 'hex'))),
    ['b', 'd']
  )
})

test('a join with a grace needs a table that keeps versions for that time', () => {
  const join = (tableOf: (builder: StreamsBuilder) => KTable<string, string>) => () =>
    driverOf((b) => b.stream(other).join(tableOf(b), joined, { graceMs: 100 })).close()
  const versioned = (b: StreamsBuilder, historyMs = 100) => b.table(input, { store: 's', historyMs })
  const unversioned = { code: 'TOPOLOGY_INVALID', message: /needs a versioned table/ }
  assert.throws(
    join((b) => b.table(input)),
    unversioned
  )
  assert.throws(
    join((b) => b.table(input).filter(() => true)),
    unversioned
  )
  assert.throws(
    join((b) => versioned(b).filter(() => true, { store: 'plain' })),
    unversioned
  )
  assert.throws(
    join((b) => versioned(b, 99)),
    /grace of 100 ms, but s keeps versions for 99 ms/
  )
  assert.doesNotThrow(join(versioned))
  assert.doesNotThrow(join((b) => versioned(b).filter(() => true)))
})

test('a processor reads the settings of its application', () => {
  const options = { applicationId: 'app', appConfigs: { 'shop.limit': 5, other: 1 } }
  const contexts: ProcessorContext[] = [new MockProcessorContext(options)]
  driverOf(
    (b) => b.stream(input).process(() => ({ init: (context) => contexts.push(context), process() {} })),
    options
  ).close()
  assert.deepEqual(
    contexts.map((context) => [context.appConfigs()['application.id'], context.appConfigsWithPrefix('shop.')]),
    Array(2).fill(['app', { limit: 5 }])
  )
  assert.throws(() => new MockProcessorContext({ appConfigs: { 'state.dir': '/x' } }), /give it as an option/)
})

test('the sensors of a processor have the names and tags of Java', () => {
  let sensor: StreamsSensor
  using driver = driverOf((b) =>
    b.stream(input).process(() => ({
      init(context) {
        sensor = context.metrics().addLatencyRateTotalSensor('shop', 'till', 'pay', 'INFO', 'floor', '2')
      },
      process: ({ value }) => sensor.record(Number(value))
    }))
  )
  driver.createInputTopic(input).pipeValueList(['2', '4', '9'])
  const scope = ['stream-shop-metrics', { 'thread-id': 'test', 'shop-id': 'till', floor: '2' }]
  assert.deepEqual(
    [...driver.metrics()].map(({ group, tags, name, value }) => [group, tags, name, value]),
    Object.entries({ 'pay-total': 3, 'pay-rate': 0.1, 'pay-latency-avg': 5, 'pay-latency-max': 9 }).map((each) => [
      ...scope,
      ...each
    ])
  )
  const metrics = new MockProcessorContext().metrics()
  metrics.removeSensor(metrics.addRateTotalSensor('shop', 'till', 'pay'))
  assert.deepEqual([...metrics.metrics()], [])
  assert.throws(() => metrics.addRateTotalSensor('shop', 'till', 'pay', 'INFO', 'floor'), /tag floor .* has no value/)
})

test('a general sensor has the metrics that are added to it, and its parents record its values too', () => {
  const metrics = new MockProcessorContext().metrics()
  const all = metrics.addSensor('all')
  const till = metrics.addSensor('till', 'INFO', all)
  assert.equal(metrics.addSensor('till'), till)
  const expected = { avg: 5, max: 9, min: 2, rate: 0.5, countRate: 0.1, total: 15, count: 3, value: 4 }
  for (const name of Object.keys(expected) as Statistic[]) till.add({ name, group: 'shop' }, name)
  all.add({ name: 'all', group: 'shop' }, 'total')
  for (const value of [2, 9, 4]) till.record(value)
  all.record(100)
  assert.deepEqual(Object.fromEntries([...metrics.metrics()].map(({ name, value }) => [name, value])), {
    ...expected,
    all: 115
  })
  assert.throws(() => all.add({ name: 'max', group: 'shop' }, 'max'), /belongs to the sensor "till"/)
  assert.throws(() => all.add({ name: 'p99', group: 'shop' }, 'p99' as Statistic), /must be one of avg, max/)
  assert.throws(() => metrics.addSensor('twice', 'INFO', till, all), /would count its values twice/)
  metrics.removeSensor(all)
  assert.deepEqual([...metrics.metrics()], [])
})

test('suppliers open the stores of an operation, or of all operations that choose none', () => {
  const opened: string[] = []
  const suppliers = (by: string) => ({
    get({ name }: { name: string }) {
      opened.push(`${by} ${name.replace(/-\d+/, '')}`)
      return new MapStore()
    }
  })
  using driver = driverOf(
    (builder) => {
      const stream = builder.stream(input)
      stream.groupByKey().count({ store: 'plain' })
      stream.groupByKey().count(Materialized.as(BuiltInDslStoreSuppliers.IN_MEMORY))
      stream.groupByKey().count(Materialized.as<string, number>('own').withStoreType(suppliers('count')))
      const options = StreamJoined.with<string, string, string>(suppliers('join')).withStoreName('j')
      stream
        .leftJoin(builder.stream(other), (a, b) => `${a}+${b}`, new JoinWindows(10, { graceMs: 0 }), options)
        .to('out', text)
    },
    { dslStoreSuppliers: suppliers('application') }
  )
  const ofJoin = ['join j-left-shared-join-store', 'join j-outer-other-join-store', 'join j-this-join-store']
  assert.deepEqual(opened.sort(), ['application plain', 'count own', ...ofJoin])
  for (const timestamp of [0, 100]) driver.createInputTopic(input).pipeInput('k', 'v', { timestamp })
  assert.equal(driver.getKeyValueStore('plain').get('k'), 2)
  assert.deepEqual(driver.createOutputTopic('out', text).readValuesToList(), ['v+null'])
})

test('an iterator in the form of Java shows its next key, and closes the iterator of its store', () => {
  using driver = driverOf((builder) => builder.table(input, { store: 's' }))
  for (const key of 'abc') driver.createInputTopic(input).pipeInput(key, 'v')
  const store = driver.getKeyValueStore<string, string>('s')
  const pairs = store.all()
  const iterator = new KeyValueIterator(pairs)
  assert.deepEqual(
    [iterator.peekNextKey(), iterator.peekNextKey(), iterator.next(), iterator.peekNextKey()],
    ['a', 'a', ['a', 'v'], 'b']
  )
  iterator.close()
  assert.equal(iterator.hasNext(), false)
  assert.equal(pairs.next().done, true)
  assert.throws(() => iterator.peekNextKey(), /has ended or is closed/)
  const peeked = new KeyValueIterator(store.reverseAll())
  assert.equal(peeked.peekNextKey(), 'c')
  assert.equal([...peeked].join(' '), 'c,v b,v a,v')
})
