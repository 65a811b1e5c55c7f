// Stores of tasks, standbys and global tables, whose changelogs fail, shrink or move while they are read.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KeyQuery, keyValueStore, StreamsBuilder, Topology } from '../../src/index.ts'
import { OwnStorage } from '../../src/state/own-storage.ts'
import { CHANGELOG, FakeCluster, kafkaError, text } from './fake-cluster.ts'

/** A listener of any kind, which notes its calls with their numbers. */
const listener = (cluster: FakeCluster) =>
  new Proxy(
    {},
    {
      get:
        (_, name: string) =>
        (...args: unknown[]) =>
          cluster.note([name, ...args.slice(2)].join(' '))
    }
  )

test('a task neither runs nor answers queries before its store is restored and written', async (t) => {
  const cluster = Object.assign(new FakeCluster(t), { pollRecordsMax: 2 })
  cluster.append(CHANGELOG, 'a', 'ab', 'abc')
  cluster.log(CHANGELOG).push({ key: null, value: null })
  cluster.append('in-0', 'd')
  const release = cluster.hold('restore.poll')
  const streams = cluster.create({ stateRestoreListener: listener(cluster) })
  void streams.start()
  await cluster.pass(300)
  const query = (more: object) =>
    [...streams.query({ store: 's', query: KeyQuery.withKey('k'), ...more } as never).partitionResults.values()].map(
      (each) => (each.isSuccess ? each.result : each.failureReason)
    )
  assert.throws(() => streams.keyValueStore('s').get('k'), /is being restored/)
  assert.deepEqual(query({ requireActive: true, partitions: [0, 1] }), ['NOT_ACTIVE', 'NOT_PRESENT'])
  assert.equal(streams.keyValueStore('s', { staleStores: true }).get('k'), undefined)
  assert.deepEqual([streams.state, (await cluster.complete(streams.storeLags()))[0].lag], ['REBALANCING', 4])
  release()
  await cluster.until(() => cluster.count('process'))
  assert.deepEqual(cluster.trace(/^on|store.(close|commit)|init/), [
    'onRestoreStart 0 4',
    'onBatchRestored 1 2',
    'onBatchRestored 3 1',
    'onRestoreEnd 3',
    'restore.close',
    'store.commit',
    'init'
  ])
  assert.equal(cluster.stored(), 'abc@4')
  assert.deepEqual(
    [0, 1].flatMap((offset) => query({ position: new Map([['in', new Map([[0, offset]])]]) })),
    ['abcd', 'NOT_UP_TO_BOUND']
  )
  assert.deepEqual(query({ query: { run: assert.fail } }), ['STORE_EXCEPTION'])
})

test('a commit without changes keeps the restored position, and a store beyond its changelog is emptied', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.append(CHANGELOG, 'a', 'ab')
  await cluster.complete((await cluster.start()).close())
  cluster.clear()
  await cluster.complete((await cluster.start()).close())
  assert.deepEqual([cluster.stored(), cluster.count('restore.poll')], ['ab@2', 0])
  cluster.log(CHANGELOG).length = 0
  await cluster.start()
  assert.deepEqual([cluster.stored(), cluster.args('store.commit')], ['@0', ['', '0']])
})

for (const [code, tries] of [
  ['OFFSET_OUT_OF_RANGE', 5],
  ['REQUEST_TIMED_OUT', 5],
  ['TOPIC_AUTHORIZATION_FAILED', 1]
] as const)
  test(`a restoration ends after ${tries} times ${code}, and closes each consumer`, async (t) => {
    const cluster = new FakeCluster(t)
    cluster.append(CHANGELOG, 'a')
    cluster.fail('restore.poll', kafkaError(code), 9)
    await assert.rejects(cluster.start({ stateRestoreListener: listener(cluster) }), { code })
    assert.deepEqual(cluster.trace(/restore.close|init|Suspended/), Array(tries).fill('restore.close'))
  })

for (const call of ['admin.listOffsets', 'restore.poll', 'restore.position', 'restore.close'])
  test(`a task that is revoked during ${call} neither starts nor writes its store`, async (t) => {
    const cluster = new FakeCluster(t)
    cluster.append(CHANGELOG, 'a')
    const release = cluster.hold(call)
    const streams = cluster.create({ stateRestoreListener: listener(cluster) })
    void streams.start()
    await cluster.pass(100)
    await cluster.rebalance([])
    assert.equal(cluster.count('restore.close'), 1)
    release()
    await cluster.pass(100)
    assert.deepEqual(
      [streams.state, cluster.stored(), cluster.trace(/init|processor|Suspended/)],
      ['RUNNING', '@', call.includes('.po') ? ['onRestoreSuspended 0'] : []]
    )
  })

test('four tasks are restored at a time, and revoked ones leave their turns to the others', async (t) => {
  const cluster = new FakeCluster(t)
  const partitions = Array.from({ length: 10 }, (_, at) => `in-${at}`)
  const release = cluster.hold('admin.listOffsets')
  const started = cluster.create().start()
  await cluster.rebalance(partitions)
  assert.equal(cluster.count('restore.new'), 4)
  await cluster.rebalance(partitions.slice(1, -1))
  assert.equal(cluster.count('restore.new'), 5)
  release()
  await cluster.complete(started)
  assert.deepEqual([cluster.count('restore.new'), cluster.count('init')], [9, 8])
})

test('a large restoration waits for each of its writes, and ends with one that fails', async (t) => {
  const cluster = Object.assign(new FakeCluster(t), { pollRecordsMax: 1 })
  t.mock.getter(OwnStorage.prototype, 'unwrittenBytes', () => 9_000_000)
  t.mock.method(
    OwnStorage.prototype,
    'commitInBackground',
    cluster.method('write', () => cluster.fail('write'))
  )
  cluster.append(CHANGELOG, ...'abc')
  await assert.rejects(cluster.start(), /write fails/)
  assert.deepEqual(cluster.trace(/write|restore.poll|init/), ['restore.poll', 'write', 'restore.poll', 'write'])
})

async function startStandby(cluster: FakeCluster, topology?: Topology) {
  Object.assign(cluster.assignment, { active: [], standby: [0] })
  cluster.append(CHANGELOG, 'a')
  const streams = await cluster.start({ standbyUpdateListener: listener(cluster) }, topology)
  await cluster.pass(200)
  return streams
}

test('a promoted standby goes on with its store, while another one follows its changelog', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await startStandby(cluster)
  assert.throws(() => streams.keyValueStore('s').get('k'), /No running task/)
  cluster.append('app-s-changelog-1', 'x')
  await cluster.rebalance([], { standby: [0, 1] })
  await cluster.rebalance(['in-0'], { standby: [1] })
  assert.deepEqual(cluster.trace(/^on|^store.close/), [
    'onUpdateStart 0',
    'onBatchLoaded 0 1',
    'onUpdateStart 0',
    'onBatchLoaded 0 1',
    'onUpdateSuspended 1 PROMOTED'
  ])
  cluster.append('app-s-changelog-1', 'xy')
  await cluster.process('b')
  await cluster.pass(1500)
  await cluster.complete(streams.close())
  assert.deepEqual([cluster.stored(), cluster.stored('0_1')], ['ab@2', 'xy@2'])
  assert.deepEqual(cluster.trace(/^on|(restore|offsets|processor).close/), [
    'onBatchLoaded 1 1',
    'onUpdateSuspended 2 MIGRATED',
    'processor.close',
    'restore.close',
    'offsets.close'
  ])
})

test('a standby outlasts temporary errors and the lost work of its thread, and is written when it moves', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await startStandby(cluster)
  for (const code of ['OFFSET_OUT_OF_RANGE', 'REQUEST_TIMED_OUT'] as const) {
    cluster.fail('restore.position', kafkaError(code), 3)
    cluster.fail('main.poll', kafkaError('REQUEST_TIMED_OUT'))
    cluster.append(CHANGELOG, code)
    const read = () => streams.keyValueStore('s', { staleStores: true }).get('k')
    await cluster.pass(250)
    assert.notEqual(read(), code, 'each attempt follows a pause')
    await cluster.until(() => read() === code)
  }
  await cluster.rebalance([])
  assert.deepEqual(
    [cluster.stored(), cluster.trace(/^store/)],
    ['REQUEST_TIMED_OUT@3', ['store.open', 'store.commit', 'store.close']]
  )
})

test('a standby is written every ten seconds, and when its changes need much memory', async (t) => {
  const cluster = new FakeCluster(t)
  await startStandby(cluster)
  await cluster.pass(10_000)
  cluster.append(CHANGELOG, 'b')
  await cluster.pass(500)
  assert.equal(cluster.stored(), 'a@1')
  t.mock.getter(OwnStorage.prototype, 'unwrittenBytes', () => 9_000_000)
  cluster.append(CHANGELOG, 'c')
  await cluster.pass(200)
  assert.equal(cluster.stored(), 'c@3')
})

test('a standby whose write has failed gets no checkpoint for the entries of that write', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await startStandby(cluster)
  cluster.fail('store.commit')
  await cluster.until(() => streams.state === 'ERROR')
  assert.deepEqual([cluster.stores.get('0_0')?.checkpoint(), cluster.count('store.close')], [undefined, 1])
})

test('a table that is its own changelog is never ahead of the committed offset, as a standby or a task', async (t) => {
  const cluster = new FakeCluster(t)
  const builder = new StreamsBuilder()
  builder
    .table('in', { ...text, store: 's', storeSupplier: cluster.storeSupplier })
    .toStream()
    .to('out', text)
  cluster.append('in-0', ...'abcd')
  cluster.committed.set('in-0', { offset: 1 })
  const streams = await startStandby(cluster, builder.build({ topologyOptimization: 'reuse.ktable.source.topics' }))
  for (const [offset, value] of [
    [2, 'a'],
    [3, 'b']
  ] as const) {
    assert.equal(streams.keyValueStore('s', { staleStores: true }).get('k'), value)
    cluster.committed.set('in-0', { offset })
    if (offset === 2) await cluster.pass(1200)
  }
  await cluster.rebalance(['in-0'])
  await cluster.pass(200)
  await cluster.complete(streams.close())
  assert.deepEqual([cluster.args('store.commit'), cluster.values('out-0')], [['2', '3', '4'], ['d']])
})

const GLOBAL = '-1_-1'

function globalTopology(cluster: FakeCluster, supplier: () => object = cluster.appender): Topology {
  const store = keyValueStore('s', { ...text, storeSupplier: cluster.storeSupplier })
  return new Topology().addGlobalStore(store, {
    ...text,
    source: 'g',
    topic: 'in',
    processor: 'p',
    supplier: supplier as never
  })
}

test('a global store is loaded and written before the start ends, and written again before it is closed', async (t) => {
  const cluster = Object.assign(new FakeCluster(t), { pollRecordsMax: 2 })
  cluster.topics.set('in', 2)
  cluster.append('in-1', ...'abc')
  const streams = await cluster.start({ stateRestoreListener: listener(cluster) }, globalTopology(cluster))
  assert.deepEqual(cluster.trace(/^on|done/), [
    'onRestoreStart 0 3',
    'onBatchRestored 1 2',
    'onBatchRestored 2 1',
    'onRestoreEnd 3',
    'done'
  ])
  await cluster.process('d')
  assert.equal(cluster.stored(GLOBAL), 'abc@in:A 0 3')
  await cluster.pass(10_200)
  assert.equal(cluster.stored(GLOBAL), 'abcd@in:A 1 3')
  await cluster.process('e')
  cluster.clear()
  cluster.fail('processor.close')
  await cluster.complete(streams.close())
  assert.deepEqual(cluster.trace(), [
    'global.close',
    'store.commit',
    'processor.close',
    'store.close',
    'kafka.close',
    'done'
  ])
  assert.equal(cluster.stored(GLOBAL), 'abcde@in:A 2 3')
})

for (const [name, change, expected] of [
  ['has grown', () => {}, 'abcd@in:A 4'],
  ['begins at its checkpoint', (cluster) => cluster.starts.set('in-0', 2), 'abcd@in:A 4'],
  ['ends at its checkpoint', (cluster) => cluster.log('in-0').splice(2), 'ab@in:A 2'],
  ['begins after its checkpoint', (cluster) => cluster.starts.set('in-0', 3), 'd@in:A 4'],
  ['ends before its checkpoint', (cluster) => cluster.log('in-0').splice(1), 'x@in:A 1'],
  ['was created again', (cluster) => (cluster.topicId = 'B'), 'xycd@in:B 4']
] as [string, (cluster: FakeCluster) => unknown, string][])
  test(`a global store restarts with a topic that ${name}`, async (t) => {
    const cluster = new FakeCluster(t)
    cluster.append('in-0', ...'ab')
    await cluster.complete((await cluster.start({}, globalTopology(cluster))).close())
    cluster.log('in-0').length = 0
    cluster.append('in-0', ...'xycd')
    change(cluster)
    await cluster.start({}, globalTopology(cluster))
    assert.equal(cluster.stored(GLOBAL), expected)
  })

for (const isAsked of [false, true])
  test(`a global processor that fails ${isAsked ? 'is skipped where that is enabled' : 'leaves its store unwritten'}`, async (t) => {
    const cluster = new FakeCluster(t)
    const streams = await cluster.start(
      { onRecordFailure: () => 'continue', 'processing.exception.handler.global.enabled': isAsked },
      globalTopology(cluster)
    )
    cluster.fail('process')
    await cluster.process('a')
    await cluster.complete(streams.close())
    assert.deepEqual(
      [streams.state, cluster.stored(GLOBAL)],
      isAsked ? ['NOT_RUNNING', 'a@in:A 1'] : ['ERROR', '@in:A 0']
    )
  })

for (const call of ['global.endOffsets', 'init', 'global.poll', 'process'])
  test(`a close during ${call} of a global store checkpoints no record`, async (t) => {
    const cluster = new FakeCluster(t)
    const supplier = () => ({ init: cluster.method('init'), process: cluster.method('process') })
    const streams = cluster.create({}, globalTopology(cluster, supplier))
    cluster.append('in-0', 'a')
    const release = cluster.hold(call)
    const started = streams.start()
    await cluster.pass(50)
    await cluster.complete(streams.close())
    release()
    await cluster.complete(started)
    assert.deepEqual(
      [cluster.args('store.commit'), cluster.count('store.close'), cluster.count('process'), cluster.world.errors],
      [call === 'global.poll' ? ['in:A 0'] : [], cluster.count('store.open'), Number(call === 'process'), []]
    )
  })

test('a global table needs its topic, and waits a moment for it', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.topics.delete('in')
  await assert.rejects(cluster.start({}, globalTopology(cluster)), { code: 'TOPOLOGY_INVALID' })
  cluster.world.timers.schedule(1000, () => cluster.topics.set('in', 1))
  await cluster.start({}, globalTopology(cluster))
})
