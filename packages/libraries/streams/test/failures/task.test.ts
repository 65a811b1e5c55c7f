// One task after a failure, a cancellation or its close: nothing of the lost work may reach a later commit.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import {
  type KeyValueStore,
  type KStream,
  keyValueStore,
  type ProcessorContext,
  type StreamRecord,
  StreamsBuilder,
  Topology
} from '../../src/index.ts'
import { ObservedTime } from '../../src/processor/observed-time.ts'
import type { TaskOptions } from '../../src/processor/task-options.ts'
import { StoreBuilder } from '../../src/state/state-store.ts'
import { TopologyTestDriver } from '../../src/testing/topology-test-driver.ts'
import { text } from '../simulated.ts'
import { TaskRun } from '../task-run.ts'

type Context = ProcessorContext<string, string>
type Process = (record: StreamRecord<string, string>, context: Context) => unknown

const storeOf = (context: Context) => context.getStateStore<KeyValueStore<string, string>>('s')

/** The processor p has the cached store s, a store that notes its calls, and a child that fails on `bad`. */
function start(process: Process, options: Partial<TaskOptions> = {}) {
  const events: string[] = []
  const contexts: Context[] = []
  const note = (event: string) => () => void events.push(event)
  const noting = {
    name: 'own',
    init() {},
    restore() {},
    flush: note('flush'),
    removeExpired: () => events.push('expire') < 0,
    close: note('close')
  }
  const topology = new Topology()
    .addSource('source', 'in')
    .addProcessor(
      'p',
      () => ({
        init: (given: Context) => void contexts.push(given),
        process: (record: StreamRecord<string, string>) => process(record, contexts[0])
      }),
      'source'
    )
    .addProcessor(
      'child',
      () => ({
        process: ({ value }: StreamRecord<string, string>) => assert.ok(events.push(value) && value !== 'bad', 'bad')
      }),
      'p'
    )
    .addSink('sink', 'out', 'p')
    .addStateStore(keyValueStore('s', { caching: true }), 'p')
    .addStateStore(new StoreBuilder({ name: 'own', build: () => noting }), 'p')
  const run = new TaskRun(topology, options)
  run.task.start()
  return {
    run,
    task: run.task,
    events,
    context: contexts[0],
    sent: () => run.sent.splice(0).map(({ key, value }) => `${key}=${value}`)
  }
}

for (const end of ['cancel', 'close'] as const)
  test(`after its ${end} a task runs and sends nothing, even when an async call continues`, async () => {
    let nowMs = 0
    const { run, task, events, context, sent } = start(
      async (record, given) => {
        const store = storeOf(given)
        await setImmediate()
        store.put('k', 'late')
        given.forward(record)
      },
      { now: () => nowMs, idleAdvanceMs: 0 }
    )
    context.schedule(10, 'WALL_CLOCK_TIME', () => void events.push('tick'))
    for (const value of ['a', 'b']) run.add('in', 'k', value, 1)
    task.process()
    void task[end]()
    nowMs = 100
    await setImmediate()
    task.punctuateWallClock()
    task.followWallClock(() => 0)
    task.flush()
    task.removeExpired()
    assert.equal(context.signal?.aborted, true)
    assert.equal(task.isBusy, false)
    assert.equal(task.agenda.isReady, false)
    assert.equal(task.process(), false)
    assert.equal(task.streamTime, 1)
    assert.deepEqual([events, sent()], [end === 'close' ? ['close'] : [], []])
  })

test('a record that a processor forwards by its own timer is dropped after the cancellation', async () => {
  const records: StreamRecord<string, string>[] = []
  const { run, task, context, events } = start((record) => void records.push(record))
  run.add('in', 'k', 'a', 1)
  await run.work()
  task.cancel()
  context.forward(records[0])
  assert.deepEqual(events, [])
})

test('the failure of a child is decided once, and the next failure has its own record or none', async () => {
  const failures: unknown[] = []
  const onFailure: TaskOptions['onFailure'] = (error, record, node) => {
    if (failures.push([node, record?.offset]) > 3) throw error
    return undefined
  }
  const { run, context } = start(
    (record, given) => (record.value === 'other' ? given.getStateStore('missing') : given.forward(record)),
    { onFailure }
  )
  context.schedule(100, 'STREAM_TIME', () => assert.fail())
  for (const value of ['bad', 'other', 'bad']) run.add('in', 'k', value, 1)
  await assert.rejects(run.work(), /^OdradekError: child failed/)
  assert.deepEqual(failures, [
    ['child', 0],
    ['p', undefined],
    ['p', 1],
    ['child', 2]
  ])
  assert.equal(context.signal?.aborted, true)
})

test('a forward with another time leaves the time of its caller, and a time beyond 64 bits is refused', async () => {
  const { run } = start((record, context) => {
    context.forward(record.withTimestamp(Number(record.value)))
    storeOf(context).put('k', 'v')
  })
  for (const value of ['9', '1e19']) run.add('in', 'k', value, 1)
  await assert.rejects(run.work(), /has the timestamp/)
  assert.deepEqual(
    run.sent.map(({ timestamp }) => timestamp),
    [9, 1]
  )
})

test('a cancelled punctuation is not called, even when it already waits for an async call', async () => {
  let nowMs = 0
  const { run, task, context, events } = start(() => setImmediate(), { now: () => nowMs })
  const [early, late] = ['early', 'late', 'kept'].map((name) =>
    context.schedule(10, 'WALL_CLOCK_TIME', () => void events.push(name))
  )
  run.add('in', 'k', 'a', 1)
  task.process()
  early.cancel()
  for (nowMs of [10, 20]) task.punctuateWallClock()
  late.cancel()
  await run.work()
  assert.deepEqual(events, ['kept'])
})

test('a full cache is flushed each time, all stores are flushed for a commit, and a closed task returns its memory', async () => {
  const cache = { maxBytes: 200, usedBytes: 0 }
  const { run, task, context, events, sent } = start(({ key, value }, given) => storeOf(given).put(key, value), {
    cache
  })
  for (const [at, key] of [...'aaabcd'].entries()) run.add('in', key, String(at), 1)
  await run.commit()
  assert.deepEqual(sent(), ['a=2', 'b=3', 'c=4', 'd=5'])
  assert.deepEqual(events, ['flush', 'flush', 'flush'])
  assert.equal(cache.usedBytes, 0)
  run.add('in', 'e', 'lost', 1)
  await run.work()
  const store = storeOf(context)
  await run.close()
  assert.deepEqual(sent(), [])
  assert.equal(cache.usedBytes, 0)
  assert.equal(store.approximateNumEntries(), 0)
  assert.deepEqual([...task.stores()], [])
})

test('a processor serves one task at a time', () => {
  const shared = { init() {}, process() {} }
  const topology = new Topology().addSource('source', 'in').addProcessor('p', () => shared, 'source')
  const started = new WeakSet()
  const [first, second, third] = [1, 2, 3].map(() => new TaskRun(topology, { started }).task)
  first.start()
  assert.throws(() => second.start(), /same processor for two tasks/)
  void first.close()
  third.start()
})

test('a rejection stops the task before the results and calls that are ready with it', async () => {
  const begun: string[] = []
  const builder = new StreamsBuilder()
  builder
    .stream('in', text)
    .peek(async (_, value) => assert.ok(begun.push(value) && value !== 'bad'))
    .to('out', text)
  const run = new TaskRun(builder.build())
  run.task.start()
  for (const [key, value] of [
    ['a', 'first'],
    ['a', 'second'],
    ['b', 'bad']
  ])
    run.add('in', key, value, 1)
  while (run.task.process()) {}
  await setImmediate()
  assert.throws(() => run.task.runDueSteps(), { code: 'PROCESSING_FAILED' })
  assert.deepEqual(begun, ['first', 'bad'])
  assert.deepEqual(run.sent, [])
})

test('a test driver throws each failure once, drops the input behind it, and goes on with a new signal', async () => {
  const events: string[] = []
  let context: Context
  const processor = {
    init(given: Context) {
      context = given
    },
    process: async ({ value }: StreamRecord<string, string>) =>
      assert.ok(events.push(`${value} ${context.signal?.aborted}`) && value !== 'bad'),
    close: () => void events.push('close')
  }
  const driver = new TopologyTestDriver(
    new Topology().addSource('source', 'in', text).addProcessor('p', () => processor, 'source')
  )
  const pipe = (value: string) => driver.createInputTopic('in').pipeInput('k', value)
  for (const next of [() => pipe('refused'), () => driver.advanceWallClockTime(1)]) {
    pipe('bad')
    driver.advanceWallClockTime(1)
    pipe('dropped')
    await setImmediate()
    assert.throws(next, { code: 'PROCESSING_FAILED' })
  }
  pipe('good')
  await driver.settle()
  driver.close()
  assert.deepEqual(events, ['bad false', 'bad false', 'good false', 'close'])
})

test('the metadata of an offset has the times of 32 aggregations, which continue advancing', () => {
  const metadata = new Map<string, number>()
  const create = () => Array.from({ length: 33 }, (_, at) => new ObservedTime({ metadata, nodeName: String(at) }, 's'))
  for (const time of [5, 7, 6]) for (const each of create()) each.advance(time)
  assert.deepEqual(
    create().map(({ value }) => value),
    [...Array(32).fill(7), -1]
  )
})

test('a record that fails after it has flushed a cache is reported with its own bytes', async () => {
  const failed: string[] = []
  const { run } = start(
    ({ key, value }, context) => {
      if (key === 'a') return storeOf(context).put(key, value)
      storeOf(context).flush()
      assert.fail()
    },
    {
      cache: { maxBytes: 1000, usedBytes: 0 },
      keepsRawRecords: true,
      onFailure: ({ message }, record) => void failed.push(`${record?.key} ${message}`)
    }
  )
  for (const key of 'ab') run.add('in', key, 'v', 1)
  await run.work()
  assert.match(failed.join(), /^b p failed on .*\b1\b/)
  assert.equal(run.sent.length, 1)
})

test('a cache that fills again is flushed again, without a commit', async () => {
  const { run, sent } = start(({ key, value }, context) => storeOf(context).put(key, value), {
    cache: { maxBytes: 100, usedBytes: 0 }
  })
  for (const key of 'ab') {
    run.add('in', key, 'v', 1)
    await run.work()
    assert.deepEqual(sent(), [`${key}=v`])
  }
})

test('a store that fails to close does not keep the others open, nor their part of the cache', async () => {
  const closed: string[] = []
  const cache = { maxBytes: 1000, usedBytes: 0 }
  const topology = new Topology()
    .addSource('source', 'in')
    .addProcessor('p', () => ({ init: (context: Context) => storeOf(context).put('k', 'v'), process() {} }), 'source')
  for (const name of 'ab')
    topology.addStateStore(
      new StoreBuilder({
        name,
        build: () => ({ name, init() {}, restore() {}, close: () => assert.fail(`close ${closed.push(name)}`) })
      }),
      'p'
    )
  const { task } = new TaskRun(topology.addStateStore(keyValueStore('s', { caching: true }), 'p'), { cache })
  task.start()
  assert.throws(() => task.close(), /close 1/)
  assert.deepEqual(closed, ['a', 'b'])
  assert.equal(cache.usedBytes, 0)
})

test('an async processor writes, forwards and fails as its own record, while later ones have begun and nothing expires', async () => {
  const seen: unknown[] = []
  const { run, task, events } = start(
    async (record, context) => {
      await setImmediate()
      storeOf(context).put('k', record.value)
      seen.push(context.recordMetadata())
      context.forward(record.withTimestamp(50))
    },
    { onFailure: (_, record, node) => void seen.push([node, record?.offset, String(record?.value)]) }
  )
  run.add('in', 'k', 'bad', 1)
  run.add('in', 'k', 'good', 2)
  while (task.process()) {}
  task.removeExpired()
  await run.work()
  assert.deepEqual(seen, [
    { topic: 'in', partition: 0, offset: 0 },
    ['child', 0, 'bad'],
    { topic: 'in', partition: 0, offset: 1 }
  ])
  assert.deepEqual(
    run.sent.map(({ timestamp }) => timestamp),
    [1, 50, 2, 50]
  )
  assert.deepEqual(events, ['bad', 'good'])
  assert.equal(task.agenda.processorDepth, 0)
})

test('a cached change that fails at the commit is reported with the last record of its key', async () => {
  const failed: unknown[] = []
  const builder = new StreamsBuilder()
  builder
    .table('in', { ...text, store: 's' })
    .toStream()
    .foreach(() => assert.fail())
  const run = new TaskRun(builder.build(), {
    cache: { maxBytes: 10_000, usedBytes: 0 },
    keepsRawRecords: true,
    onFailure: (_, record) => void failed.push(record)
  })
  const records = [...'aba'].map((key, offset) => ({
    topic: 'in',
    partition: 3,
    offset,
    timestamp: 10 + offset,
    key: Buffer.from(key),
    value: Buffer.of(65 + offset),
    headers: [{ key: String(offset), value: null }]
  }))
  run.task.start()
  for (const record of records) run.task.queues.add(record)
  await run.commit()
  assert.deepEqual(failed, records.slice(1))
})

for (const [name, finish] of [
  ['a change of their key', (slow) => slow.selectKey(() => 'same')],
  [
    'a merge into a table',
    (slow, builder) =>
      slow
        .merge(builder.stream('other', text))
        .toTable({ ...text, store: 't' })
        .toStream()
  ]
] as [string, (slow: KStream<string, string>, builder: StreamsBuilder) => KStream<string, string>][])
  test(`records with different keys keep their order before ${name}`, async () => {
    const builder = new StreamsBuilder()
    finish(
      builder.stream('in', text).peek((key) => (key === 'slow' ? setImmediate() : undefined)),
      builder
    ).to('out', text)
    const run = new TaskRun(builder.build())
    run.task.start()
    for (const key of ['slow', 'quick']) run.add('in', key, key, 1)
    await run.work()
    assert.deepEqual(
      run.sent.filter(({ topic }) => topic === 'out').map(({ value }) => String(value)),
      ['slow', 'quick']
    )
  })
