// What a thread waits for, and what it must not do meanwhile.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import {
  keyValueStore,
  keyValueStoreWithHeaders,
  type ProcessorContext,
  StreamRecord,
  StreamsBuilder,
  Topology
} from '../../src/index.ts'
import { StreamTask } from '../../src/processor/task.ts'
import { StateFolder } from '../../src/state/disk/state-folder.ts'
import { OwnStorage } from '../../src/state/own-storage.ts'
import { MemoryStorage } from '../../src/state/task-storage.ts'
import { RecordCollector } from '../../src/thread/record-collector.ts'
import { CHANGELOG, CLASSIC, EXACTLY_ONCE, FakeCluster, kafkaError, text } from './fake-cluster.ts'

const TIMED_OUT = kafkaError('REQUEST_TIMED_OUT')
const OFFSETS = 'producer.sendOffsetsToTransaction'
const contextOf = (cluster: FakeCluster) => cluster.args<ProcessorContext<string, string>>('init')[0]

/** The store has serdes of a schema registry. */
function withRegistry(cluster: FakeCluster): Topology {
  const value = { ...text.value, load: cluster.method('load'), prepareWriting: cluster.method('prepare') }
  return new Topology()
    .addSource('source', 'in', text)
    .addProcessor('p', cluster.appender, 'source')
    .addStateStore(keyValueStore('s', { ...text, value, storeSupplier: cluster.storeSupplier }), 'p')
}

for (const options of [{}, EXACTLY_ONCE])
  for (const count of [1, 30])
    test(`a thread with ${count} results neither polls nor commits while its producer is full, with ${JSON.stringify(options)}`, async (t) => {
      const cluster = Object.assign(new FakeCluster(t), { isProducerFull: true })
      await cluster.start(options)
      const release = cluster.hold('producer.ready')
      await cluster.process(...'a'.repeat(count))
      await cluster.until(() => cluster.count('producer.ready'))
      cluster.clear()
      await cluster.pass(2000)
      assert.deepEqual(cluster.trace(/main|producer/), [])
      release()
      await cluster.until(() => cluster.committed.size)
      assert.equal(cluster.log('out-0').length, count)
    })

test('dead letters wait for room in the producer, and their offsets for them', async (t) => {
  const cluster = Object.assign(new FakeCluster(t), { isProducerFull: true })
  await cluster.start({ errorsDeadLetterQueueTopicName: 'dead' })
  cluster.slow('producer.ready', 50)
  cluster.fail('send out', kafkaError('MESSAGE_TOO_LARGE'), 2)
  await cluster.process('a', 'b')
  await cluster.pass(1500)
  assert.deepEqual(cluster.trace(/dead|commitSync/), ['send dead', 'send dead', 'main.commitSync'])
})

test('each result of a punctuator is committed with an offset that can fence it, and an idle thread begins no transaction', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await cluster.start({ ...EXACTLY_ONCE, commitIntervalMs: 200 })
  const context = contextOf(cluster)
  context.schedule(1000, 'WALL_CLOCK_TIME', (now) => context.forward(new StreamRecord('k', 'tick', now)))
  await cluster.pass(2500)
  streams.pause()
  await cluster.pass(2000)
  assert.deepEqual(
    [cluster.trace(/^begin|Offsets.*Trans|abort/), cluster.values('out-0')],
    [
      ['begin', OFFSETS, 'begin', OFFSETS],
      ['tick', 'tick']
    ]
  )
})

test('records without results are committed in a transaction, at once when the collector asks for it', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.start({ ...EXACTLY_ONCE, commitIntervalMs: 5000 }, new Topology().addSource('source', 'in', text))
  t.mock.getter(RecordCollector.prototype, 'wantsCommit', () => true)
  cluster.append('in-0', 'a')
  await cluster.pass(300)
  assert.deepEqual(cluster.trace(/begin|Offsets.*Trans|restore/), ['begin', OFFSETS])
})

test('a punctuator that fails stops the application before any commit', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await cluster.start()
  contextOf(cluster).schedule(500, 'WALL_CLOCK_TIME', () => assert.fail('tick'))
  await cluster.process('a')
  await cluster.pass(1500)
  assert.match(String(streams.error), /p failed on a punctuation: tick/)
  assert.equal(cluster.committed.size, 0)
  await streams.cleanUp()
})

test('a processor that fails is reported once, and the calls of other tasks are aborted before the thread closes', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.assignment.active.push('in-1')
  const aborted: unknown[] = []
  const onThreadFailure = () => {
    aborted.push(...cluster.args<ProcessorContext>('init').map(({ signal }) => signal?.aborted))
    return 'shutdownClient' as const
  }
  const streams = await cluster.start({ onThreadFailure })
  streams.onStateChange((state) => cluster.note(state))
  cluster.fail('process')
  cluster.append('in-0', 'a')
  await cluster.pass(1500)
  assert.deepEqual(
    [aborted, cluster.trace(/^[A-Z]/), cluster.committed.size],
    [[true, true], ['PENDING_ERROR', 'ERROR'], 0]
  )
})

test('two restorations that fail replace their thread once', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.assignment.active.push('in-1')
  cluster.fail('admin.listOffsets', undefined, 2)
  const topology = new Topology()
    .addSource('source', 'in', text)
    .addProcessor('p', cluster.appender, 'source')
    .addStateStore(keyValueStore('s', text), 'p')
  assert.equal((await cluster.start({ onThreadFailure: () => 'replaceThread' }, topology)).threads().length, 1)
})

test('a restoration that ends after the work of its thread is lost starts no processor', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.assignment.active.push('in-1')
  cluster.append('app-s-changelog-1', 'a')
  cluster.slow('restore.poll', 500)
  cluster.slow('main.close', 1000)
  cluster.fail('init')
  await assert.rejects(cluster.start(), /init fails/)
  assert.deepEqual([cluster.count('init'), cluster.stored('0_1')], [1, '@'])
})

test('a source without a reset policy stops the application, and a committed offset is not committed again', async (t) => {
  const cluster = new FakeCluster(t)
  const start = () => cluster.start({}, cluster.topology('in', { offsetReset: 'none' }))
  cluster.append('in-0', 'a')
  await assert.rejects(start(), { code: 'OFFSET_OUT_OF_RANGE' })
  cluster.committed.set('in-0', { offset: 1 })
  const streams = await start()
  await cluster.pass(1500)
  assert.deepEqual(
    streams.query({ store: 's', query: { run: () => 0 } } as never).position,
    new Map([['in', new Map([[0, 0]])]])
  )
  assert.deepEqual(cluster.trace(/commitSync|process/), [])
})

test('a task keeps its other partitions when one is revoked, and drops the waiting records of that one', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await cluster.start(CLASSIC, cluster.topology(/in2?/))
  await cluster.rebalance(['in-0', 'in2-0'])
  cluster.append('in2-0', 'a')
  await cluster.until(() => cluster.count('process'))
  assert.equal(cluster.count('init'), 1)
  streams.pause()
  cluster.append('in2-0', 'revoked')
  await cluster.pass(300)
  await cluster.rebalance(['in-0'])
  streams.resume()
  await cluster.process('b')
  await cluster.complete(streams.close())
  assert.deepEqual([cluster.values('out-0'), cluster.args<object[]>('main.commitSync').flat().length], [['a', 'ab'], 1])
})

test('max.task.idle.ms begins again each time that all partitions have had records', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.topics.set('in2', 1)
  cluster.assignment.active.push('in2-0')
  await cluster.start({ maxTaskIdleMs: 500 }, cluster.topology(['in', 'in2']))
  for (const [names, before, after] of [
    [['in-0'], 0, 1],
    [['in-0', 'in2-0'], 2, 3]
  ] as const) {
    for (const name of names) cluster.append(name, 'a')
    await cluster.pass(400)
    assert.equal(cluster.count('process'), before)
    await cluster.pass(600)
    assert.equal(cluster.count('process'), after)
  }
})

for (const isLost of [false, true])
  test(`a ${isLost ? 'lost' : 'revoked'} task is closed before its thread goes on`, async (t) => {
    const cluster = new FakeCluster(t)
    await cluster.start(
      {},
      cluster.topology().addProcessor('slow', () => ({ process() {}, close: cluster.method('slow.close') }), 'p')
    )
    cluster.hold('slow.close')
    cluster.clear()
    await cluster.rebalance(['in-1'], { isLost })
    await cluster.pass(500)
    assert.deepEqual(cluster.trace(/open|new|slow/), ['slow.close'])
  })

test('a task whose folder becomes free is opened once, and a failure of that is repeated', async (t) => {
  const cluster = new FakeCluster(t)
  t.mock.method(StateFolder.prototype, 'isInUse', () => cluster.nowMs < 1000)
  cluster.slow('offsets.committed', 300)
  cluster.world.timers.schedule(900, () => cluster.fail('offsets.committed', TIMED_OUT, 2))
  await cluster.start()
  assert.deepEqual(
    [cluster.trace(/offsets.committed/), cluster.world.lines.length],
    [Array(4).fill('offsets.committed'), 2]
  )
})

test('empty commits do not extend task.timeout.ms while a store is restored or records are unread', async (t) => {
  const cluster = Object.assign(new FakeCluster(t), { pollRecordsMax: 0 })
  for (const name of ['in-0', CHANGELOG]) {
    const streams = cluster.create({ commitIntervalMs: 100, taskTimeoutMs: 500 })
    cluster.append(name, 'a')
    streams.start().catch(() => undefined)
    for (const _ of [1, 2]) {
      cluster.fail('main.poll', TIMED_OUT)
      await cluster.pass(1000)
    }
    assert.match(String(streams.error), /within task.timeout.ms/)
    cluster.log(name).length = 0
  }
})

test('a commit of offsets extends task.timeout.ms although the thread lags', async (t) => {
  const cluster = Object.assign(new FakeCluster(t), { pollRecordsMax: 1 })
  cluster.slow('main.poll', 100)
  cluster.append('in-0', ...'a'.repeat(50))
  const streams = await cluster.start({ commitIntervalMs: 100, taskTimeoutMs: 500 })
  for (const _ of [1, 2]) {
    cluster.fail('main.poll', TIMED_OUT)
    await cluster.pass(1000)
  }
  assert.equal(streams.state, 'RUNNING')
})

test('an idle thread removes expired entries, and a busy one does not wait in its polls', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.start(
    {},
    cluster.topology().addProcessor('slow', () => ({ process: cluster.method('slow') }), 'p')
  )
  const { mock } = t.mock.method(StreamTask.prototype, 'removeExpired', () => true, { times: 5 })
  await cluster.pass(150)
  cluster.slow('slow', 100)
  await cluster.process('a')
  await cluster.pass(50)
  assert.deepEqual([mock.callCount(), cluster.args('main.poll').at(-1)], [5, { timeoutMs: 0 }])
})

test('a task has its schemas before it is restored, and waits for a registry that is away', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.append(CHANGELOG, 'a')
  for (const call of ['prepare', 'load']) cluster.fail(call, TIMED_OUT)
  await cluster.start({}, withRegistry(cluster))
  assert.deepEqual(
    [cluster.trace(/prepare|load|init/), cluster.stored()],
    [['prepare', 'prepare', 'load', 'load', 'init'], 'a@1']
  )
})

test('a standby that moves while it loads a schema is closed after that, without the record', async (t) => {
  const cluster = new FakeCluster(t)
  Object.assign(cluster.assignment, { active: [], standby: [0] })
  cluster.append(CHANGELOG, 'a')
  cluster.slow('load', 500)
  await cluster.start({}, withRegistry(cluster))
  await cluster.rebalance(['in-1'])
  await cluster.pass(500)
  assert.deepEqual(
    [cluster.trace(/load|^store.(open|close)/), cluster.stored()],
    [['store.open', 'load', 'store.close', 'store.open'], '@0']
  )
})

test('a standby reads only when it knows its limits and its position, and can be promoted after its thread has restarted', async (t) => {
  const cluster = new FakeCluster(t)
  Object.assign(cluster.assignment, { active: [], standby: [0] })
  const streams = await cluster.start()
  await cluster.pass(1500)
  assert.deepEqual(cluster.trace(/offsets.c|Offsets|restore.poll/).slice(0, 4), [
    'offsets.committed',
    'restore.beginningOffsets',
    'admin.listOffsets',
    'restore.poll'
  ])
  assert.equal(cluster.count('offsets.committed'), 2)
  cluster.fail('main.poll', TIMED_OUT)
  await cluster.pass(500)
  const release = cluster.hold('admin.listOffsets')
  await cluster.rebalance(['in-0'])
  assert.equal(streams.state, 'REBALANCING')
  release()
  await cluster.process('a')
})

test('queries name a store that exists, and the partition that has their key', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.assignment.active.push('in-1')
  cluster.append('app-s-changelog-1', 'a')
  const streams = await cluster.start()
  const query = (store: string) => streams.query({ store, query: { run: () => 0 } } as never)
  assert.deepEqual(
    [undefined, 0, 1].map((partition) => streams.keyValueStore('s', { partition }).get('k')),
    ['a', undefined, 'a']
  )
  assert.throws(() => query('s').onlyPartitionResult, /2 partitions have a result/)
  for (const ask of [() => query('x'), () => streams.keyValueStore('x')]) assert.throws(ask, /no store named x/)
})

function withGlobalStore(cluster: FakeCluster, value = text.value): Topology {
  const store = keyValueStore('s', { ...text, storeSupplier: cluster.storeSupplier })
  return new Topology().addGlobalStore(store, {
    ...text,
    value,
    source: 'g',
    topic: 'in',
    processor: 'p',
    supplier: cluster.appender as never
  })
}

test('a global store whose folder opens during the close is closed, and never started', async (t) => {
  const cluster = new FakeCluster(t)
  t.mock.method(
    StateFolder.prototype,
    'openGlobal',
    cluster.method('folder.open', () => new MemoryStorage())
  )
  cluster.slow('folder.open', 500)
  const streams = cluster.create({}, withGlobalStore(cluster))
  void streams.start()
  await cluster.pass(100)
  await cluster.complete(streams.close())
  assert.deepEqual(cluster.trace(/^store|init|poll|done/), ['store.open', 'store.close', 'done'])
})

test('a global store waits for its schemas, is written when it needs much memory, and writes no dead letter', async (t) => {
  const cluster = new FakeCluster(t)
  const deserialize = (bytes: Buffer) => (bytes.length === 1 ? String(bytes) : assert.fail('unreadable'))
  const streams = await cluster.start(
    { onRecordFailure: () => 'deadLetter' },
    withGlobalStore(cluster, { ...text.value, deserialize, load: cluster.method('load') })
  )
  t.mock.getter(OwnStorage.prototype, 'unwrittenBytes', () => 9_000_000)
  await cluster.process('a')
  cluster.append('in-0', 'bad')
  await cluster.pass(300)
  assert.deepEqual(
    [cluster.trace(/load|process$|store.commit/), streams.state],
    [['load', 'process', 'store.commit', 'load'], 'ERROR']
  )
})

test('no record is fetched for a task that waits for its folder, its restoration or a new producer', async (t) => {
  const cluster = new FakeCluster(t)
  t.mock.method(StateFolder.prototype, 'isInUse', () => cluster.nowMs < 300)
  cluster.append('in-0', 'a')
  cluster.append('in-1', 'b')
  cluster.slow('admin.listOffsets', 300)
  void cluster.create({ ...EXACTLY_ONCE, commitIntervalMs: 9000 }).start()
  await cluster.pass(500)
  const counts = [cluster.fetched.main]
  for (const disturb of [
    () => cluster.rebalance(['in-0', 'in-1']),
    () => cluster.rebalance(['in-0'], { isLost: true }),
    () => {
      cluster.fail('main.poll', TIMED_OUT)
      cluster.append('in-0', 'c')
      return cluster.pass(300)
    }
  ]) {
    await cluster.pass(700)
    cluster.fetched.main = 0
    await disturb()
    counts.push(cluster.fetched.main)
  }
  assert.deepEqual(counts, [0, 0, 0, 0])
})

test('the markers after the last record are committed with it', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.start()
  await cluster.process('a')
  cluster.markerCount = 1
  await cluster.until(() => cluster.committed.size)
  assert.equal(cluster.committed.get('in-0')?.offset, 2)
})

test('a standby stops fetching at the committed offset of its table, and goes on after a rebalance', async (t) => {
  const cluster = Object.assign(new FakeCluster(t), { pollRecordsMax: 1 })
  const builder = new StreamsBuilder()
  builder.table('in', { ...text, store: 's' })
  Object.assign(cluster.assignment, { active: [], standby: [0] })
  cluster.append('in-0', ...'abcd')
  await cluster.start({}, builder.build({ topologyOptimization: 'reuse.ktable.source.topics' }))
  await cluster.pass(100)
  cluster.committed.set('in-0', { offset: 2 })
  await cluster.rebalance([], { standby: [0, 1] })
  assert.equal(cluster.fetched.restore, 2)
})

test('a poll that fails while a commit waits for its calls ends that commit', async (t) => {
  const cluster = new FakeCluster(t)
  const topology = cluster.topology().addProcessor('slow', () => ({ process: cluster.method('slow') }), 'p')
  const streams = await cluster.start({ commitIntervalMs: 200 }, topology)
  cluster.slow('slow', 1500)
  await cluster.process('a')
  await cluster.pass(400)
  cluster.fail('main.poll')
  await cluster.until(() => streams.state === 'ERROR')
  assert.equal(cluster.committed.size, 0)
})

test('a rebalance during a close does not make the application RUNNING again', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.slow('main.poll', 100)
  const streams = await cluster.start({ pollMs: 0 })
  await cluster.pass(50)
  streams.onStateChange((state) => cluster.note(state))
  cluster.assignment = { ...cluster.assignment, active: [] }
  await cluster.complete(streams.close())
  assert.deepEqual(cluster.trace(/^[A-Z]/), ['PENDING_SHUTDOWN', 'NOT_RUNNING'])
})

test('one task of two can ask for a commit, which waits for the call of the other', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.assignment.active.push('in-1')
  await cluster.start(
    { commitIntervalMs: 60_000 },
    cluster.topology().addProcessor('slow', () => ({ process: cluster.method('slow') }), 'p')
  )
  cluster.slow('slow', 400)
  cluster.append('in-1', 'a')
  await cluster.until(() => cluster.count('slow'))
  contextOf(cluster).commit()
  await cluster.pass(600)
  assert.deepEqual(cluster.trace(/slow|commitSync/), ['slow', 'main.commitSync'])
})

test('a store is unavailable while one of its partitions is restored, and is restored with its headers from committed records', async (t) => {
  const cluster = new FakeCluster(t)
  const headers = [{ key: 'h', value: Buffer.from('v') }]
  cluster.assignment.active.push('in-1')
  cluster.log('app-h-changelog-1').push({ key: Buffer.from('k'), value: Buffer.from('a'), headers })
  cluster.slow('restore.poll', 300)
  const streams = cluster.create(
    EXACTLY_ONCE,
    cluster.topology().addStateStore(keyValueStoreWithHeaders('h', text), 'p')
  )
  const read = () => streams.keyValueStoreWithHeaders('h').get('k')
  const started = streams.start()
  await cluster.until(() => cluster.count('init'))
  assert.throws(read, /is being restored/)
  await cluster.complete(started)
  assert.deepEqual(read(), { value: 'a', timestamp: 5, headers })
  for (const role of ['main', 'restore'])
    assertFields(cluster.args(`${role}.new`)[0], { isolationLevel: 'read_committed' })
})

test('a task with one store without a changelog is written at each commit, and a dead letter keeps its headers', async (t) => {
  const cluster = new FakeCluster(t)
  const headers = [{ key: 'h', value: null }]
  await cluster.start(
    { errorsDeadLetterQueueTopicName: 'dead' },
    cluster.topology().addStateStore(keyValueStore('u', { ...text, logging: false }), 'p')
  )
  await cluster.pass(1500)
  cluster.fail('send out', kafkaError('MESSAGE_TOO_LARGE'))
  cluster.log('in-0').push({ key: null, value: Buffer.from('a'), headers })
  await cluster.pass(1500)
  assert.deepEqual([cluster.stored(), cluster.log('dead-0')[0].headers?.[0]], ['a@1', headers[0]])
})

for (const call of ['offsets.committed', 'admin.describeTopics'])
  test(`a close gives up a thread whose ${call} hangs before its first record`, async (t) => {
    const cluster = new FakeCluster(t)
    const streams = cluster.create(
      {},
      cluster.topology().addSink('last', 'out', 'source', { ...text, partitioner: () => 0 })
    )
    cluster.hold(call)
    void streams.start()
    await cluster.until(() => cluster.count(call))
    await cluster.complete(streams.close({ timeoutMs: 100 }))
    assert.equal(streams.state, 'NOT_RUNNING')
  })

for (const call of ['start', 'openGlobal'] as const)
  test(`an application whose folder fails in ${call} closes its clients`, async (t) => {
    const cluster = new FakeCluster(t)
    t.mock.method(StateFolder.prototype, call, async () => assert.fail('no folder'))
    await assert.rejects(cluster.start({}, withGlobalStore(cluster)), /no folder/)
    assert.deepEqual(cluster.trace(/(global|kafka).close/), ['global.close', 'kafka.close'])
  })

test('a global store is loaded again when one of its partitions has lost unread records', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.topics.set('in', 2)
  cluster.append('in-1', 'a')
  await cluster.complete((await cluster.start({}, withGlobalStore(cluster))).close())
  cluster.append('in-1', 'b', 'c')
  cluster.starts.set('in-1', 2)
  await cluster.start({}, withGlobalStore(cluster))
  assert.equal(cluster.stored('-1_-1'), 'c@in:A 0 3')
})
