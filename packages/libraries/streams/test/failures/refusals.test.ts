// Topologies, calls and bytes that would give wrong results if they were accepted.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { string } from '@odradek/client'
import { partial } from '@odradek/testkit/partial'
import { decodeAssignmentInfo } from '../../src/assignment/assignment-info.ts'
import {
  JoinWindows,
  keyValueStore,
  type ProcessorContext,
  Serdes,
  SessionWindows,
  SlidingWindows,
  Stores,
  StreamRecord,
  StreamsBuilder,
  TimeWindows,
  Topology
} from '../../src/index.ts'
import { localStore } from '../../src/queries/local-stores.ts'
import { readOptions } from '../../src/runtime/options.ts'
import { changeSerde } from '../../src/serdes/change.ts'
import { tryLock } from '../../src/state/disk/disk-storage.ts'
import { TopologyTestDriver } from '../../src/testing/topology-test-driver.ts'

const text = { key: string(), value: string() }
const idle = () => ({ process() {} })
const store = (name = 's') => keyValueStore(name, text)
const hex = (digits: string) => Buffer.from(digits.replaceAll(' ', ''), 'hex')
const topology = () =>
  new Topology()
    .addSource('source', 'in', text)
    .addProcessor('p', idle, 'source')
    .addSink('sink', 'out', 'p', text)
    .addStateStore(store(), 'p')

const withGlobal = (given: Topology, change: object) =>
  given.addGlobalStore(store('g'), { source: 'x', topic: 'y', processor: 'z', supplier: idle, ...change })

function pipe(built: Topology): void {
  using driver = new TopologyTestDriver(built)
  for (const key of ['a', 'b']) driver.createInputTopic('in').pipeInput(key, 'v')
}

function run(program: (builder: StreamsBuilder) => unknown): void {
  const builder = new StreamsBuilder()
  program(builder)
  pipe(builder.build())
}

function inProcessor(use: (context: ProcessorContext<string, string>) => unknown): void {
  let context: ProcessorContext<string, string>
  const supplier = () => ({
    init(given: typeof context) {
      context = given
    },
    process: () => void use(context)
  })
  pipe(topology().addProcessor('own', supplier, 'source'))
}

const readList = (digits: string) => Serdes.ListSerde(string()).deserialize(hex(digits), 't')

const REFUSALS: [RegExp, () => unknown][] = [
  [/has no topics/, () => topology().addSource('x', [])],
  [/already read by source source/, () => topology().addSource('x', 'in')],
  [/already read by source x/, () => topology().addSource('x', /a.*/).addSource('y', 'ab')],
  [/matches a topic that source source reads/, () => topology().addSource('x', /i./)],
  [/another node named p/, () => topology().addSource('p', 'other')],
  [/another node named sink/, () => topology().addProcessor('sink', idle, 'p')],
  [/another node named source/, () => topology().addSink('source', 'x', 'p')],
  [/parent y of z does not exist/, () => topology().addSink('z', 'x', 'y')],
  [/node named p/, () => withGlobal(topology(), { source: 'p' })],
  [/node named sink/, () => withGlobal(topology(), { processor: 'sink' })],
  [/already read by source source/, () => withGlobal(topology(), { topic: 'in' })],
  [/another store named g/, () => withGlobal(withGlobal(topology(), {}), { source: 'a', topic: 'b', processor: 'c' })],
  [/has no parents/, () => topology().addProcessor('x', idle, [])],
  [/parent y of x does not exist/, () => topology().addProcessor('x', idle, 'y')],
  [/nothing comes out/, () => topology().addProcessor('x', idle, 'sink')],
  [/another store named s/, () => topology().addStateStore(store())],
  [
    /another store/,
    () => topology().addGlobalStore(store(), { source: 'x', topic: 'y', processor: 'z', supplier: idle })
  ],
  [/no store named x/, () => topology().connectProcessorAndStateStores('p', 'x')],
  [/no processor named x/, () => topology().connectProcessorAndStateStores('x', 's')],
  [/only processors have stores/, () => topology().connectProcessorAndStateStores('sink', 's')],
  [/records would be lost/, () => new TimeWindows(10, { advanceMs: 11 })],
  [/sizeMs is 0/, () => new TimeWindows(0)],
  [/advanceMs is 0/, () => new TimeWindows(1, { advanceMs: 0 })],
  [/graceMs is -1/, () => new TimeWindows(1, { graceMs: -1 })],
  [/timeDifferenceMs is -1/, () => new SlidingWindows(-1)],
  [/inactivityGapMs is -1/, () => new SessionWindows(-1)],
  [/has no records/, () => new JoinWindows(1, { beforeMs: -2 })],
  [/but they last 10 ms/, () => Stores.inMemoryWindowStore('s', 9, 10, false)],
  [
    /can change for 15 ms/,
    () =>
      run((builder) =>
        builder
          .stream('in', text)
          .groupByKey()
          .windowedBy(new TimeWindows(10, { graceMs: 5 }))
          .count({ retentionMs: 14 })
      )
  ],
  [/waits for a window to close/, () => run((builder) => builder.table('in', text).suppress({}))],
  [
    /does not support versioned/,
    () => run((builder) => builder.table('in', { ...text, store: 's', historyMs: 1 }).suppress({ untilTimeLimitMs: 1 }))
  ],
  [
    /is full: 2 of 1 records/,
    () =>
      run((builder) =>
        builder.table('in', text).suppress({ untilTimeLimitMs: 1e9, maxRecords: 1, whenFull: 'shutDown' })
      )
  ],
  [/global table has no versions/, () => run((builder) => builder.globalTable('in', { store: 's', historyMs: 1 }))],
  [/synchronous iterable/, () => run((builder) => builder.stream('in', text).flatMapValues(() => 1 as never))],
  [/"most" is not one of/, () => new StreamsBuilder().build({ topologyOptimization: 'most' })],
  [/not connected to a store named s/, () => inProcessor((context) => context.getStateStore('s'))],
  [/the minimum is 1/, () => inProcessor((context) => context.schedule(0, 'STREAM_TIME', () => {}))],
  [/not one of its children/, () => inProcessor((context) => context.forward(new StreamRecord('k', 'v', 1), 'sink'))],
  [/needs an applicationId/, () => readOptions({ applicationId: '' })],
  [
    /of 10 bytes/,
    () =>
      run((builder) =>
        builder.table('in', text).suppress({ untilTimeLimitMs: 1e9, maxBytes: 10, whenFull: 'shutDown' })
      )
  ],
  [/has version 0/, () => decodeAssignmentInfo(hex('00000000'))],
  [/has version 12/, () => decodeAssignmentInfo(hex('0000000c'))],
  [/has a list of -1/, () => decodeAssignmentInfo(hex('00000001 ffffffff'))],
  [/has a list of 255/, () => decodeAssignmentInfo(hex('00000001 000000ff'))],
  [/cannot end with 6/, () => changeSerde(string()).deserialize(hex('06'), 't')],
  [/cannot have a new value of 5 bytes/, () => changeSerde(string()).deserialize(hex('0a 61 62 02'), 't')],
  [/a list begins with 0/, () => readList('00')],
  [/cannot have 255 entries/, () => readList('01 000000ff')],
  [/ends within an entry/, () => readList('01 00000001 00000002 61')]
]

for (const [expected, attempt] of REFUSALS) test(`refused: ${expected.source}`, () => assert.throws(attempt, expected))

test('an iteration fails when its store moves away', () => {
  let parts = [{ all: () => [1] }]
  const found = (
    localStore('s', { parts: () => parts as never, viewOf: (part) => part, requireComplete() {} }) as {
      all(): Iterator<number>
    }
  ).all()
  assert.equal(found.next().value, 1)
  parts = []
  assert.throws(() => found.next(), /has moved while it was read/)
})

test('a failed disk is not taken for the lock of another process', async () => {
  const lock = (code: string) => tryLock(partial({ disk: { lock: () => Promise.reject({ code }) } }), '/state')
  assert.equal(await lock('EBUSY'), undefined)
  await assert.rejects(lock('EIO'), { code: 'EIO' })
})
