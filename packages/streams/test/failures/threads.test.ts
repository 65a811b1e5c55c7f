// Applications with two threads, and tasks with two inputs or two stores.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { ConsumerOptions } from '@odradek/client'
import type { StreamsAssignor } from '../../src/assignment/streams-assignor.ts'
import { decodeSubscriptionInfo } from '../../src/assignment/subscription-info.ts'
import { keyValueStore, type ProcessorContext, StreamsBuilder } from '../../src/index.ts'
import { StreamTask } from '../../src/processor/task.ts'
import { StateFolder } from '../../src/state/disk/state-folder.ts'
import { decodeOffsetMetadata, encodeOffsetMetadata } from '../../src/thread/offset-metadata.ts'
import { StreamThread } from '../../src/thread/stream-thread.ts'
import { UpstreamWatch } from '../../src/thread/upstream-watch.ts'
import { CHANGELOG, CLASSIC, EXACTLY_ONCE, FakeCluster, kafkaError, text } from './fake-cluster.ts'

const TWO = { numStreamThreads: 2, clientId: 'c' }

function withTwoThreads(t: TestContext, firstBlockMs = 0): FakeCluster {
  t.mock.getter(StreamThread.prototype, 'longestBlockMs', function (this: StreamThread) {
    return this.name.endsWith('-1') ? firstBlockMs : 0
  })
  return Object.assign(new FakeCluster(t), { secondActive: ['in-1'] })
}

test('each thread has its own ids, the application runs when both do, and the last one is removed first', async (t) => {
  const cluster = withTwoThreads(t)
  const { mock } = t.mock.method(UpstreamWatch.prototype, 'close')
  cluster.append('app-s-changelog-1', 'a')
  cluster.slow('restore.poll', 300)
  const streams = await cluster.start({ ...TWO, ...EXACTLY_ONCE, consumer: { groupInstanceId: 'i' } })
  assert.deepEqual(cluster.trace(/^init|done/), ['init', 'init', 'done'])
  assert.deepEqual(
    [
      new Set(cluster.args('producer.new')).size,
      cluster.args<ConsumerOptions>('main.new').map((each) => each.groupInstanceId),
      streams.keyValueStore('s').get('k')
    ],
    [2, ['i-1', 'i-2'], 'a']
  )
  assert.deepEqual([await cluster.complete(streams.removeStreamThread()), mock.callCount()], ['c-StreamThread-2', 1])
})

test('a thread commits its work when the failure of another one stops the application', async (t) => {
  const cluster = withTwoThreads(t)
  const streams = await cluster.start(TWO)
  await cluster.process('a')
  cluster.fail('process')
  cluster.append('in-1', 'b')
  await cluster.until(() => streams.state === 'ERROR')
  assert.deepEqual([[...cluster.committed.keys()], cluster.stored(), cluster.stored('0_1')], [['in-0'], 'a@1', '@0'])
  assert.match(String(streams.error), /process fails/)
})

for (const [name, options, blockMs, commitMs, expected] of [
  ['waits for the transaction of another', EXACTLY_ONCE, 100, 500, [0, 1, 1]],
  ['waits at most for the timeout of a transaction', EXACTLY_ONCE, 100, 9000, [0, 0, 1]],
  ['does not wait when all calls are quick', EXACTLY_ONCE, 10, 9000, [1, 1, 1]],
  ['does not wait for a commit without a transaction', {}, 100, 9000, [1, 1, 1]]
] as const)
  test(`a thread ${name}`, async (t) => {
    const cluster = withTwoThreads(t, blockMs)
    await cluster.start({ ...TWO, ...options, commitIntervalMs: 900, producer: { transactionTimeoutMs: 1000 } })
    const [context] = cluster.args<ProcessorContext>('init')
    for (const call of ['main.commitSync', 'producer.commitTransaction']) cluster.slow(call, commitMs)
    await cluster.process('a')
    context.commit()
    await cluster.until(() => cluster.trace(/commit[ST]/).length)
    cluster.append('in-1', 'b')
    for (const [at, ms] of [400, 400, 1500].entries()) {
      await cluster.pass(ms)
      assert.equal(cluster.count('process') - 1, expected[at], `step ${at}`)
    }
  })

test('a session grows with the longest call of all threads, but only after one was lost', async (t) => {
  const cluster = withTwoThreads(t, 4000)
  await cluster.start({ ...TWO, ...CLASSIC })
  const sessionsMs = () =>
    cluster
      .args<ConsumerOptions>('main.new')
      .flatMap((each) => each.partitionAssignmentStrategy as StreamsAssignor[])
      .map((each) => each.sessionTimeoutMs())
  assert.deepEqual(sessionsMs(), [0, 0])
  await cluster.rebalance([], { isLost: true })
  assert.deepEqual(sessionsMs(), [20_000, 20_000])
})

test('a poll ends for the earliest punctuation of all tasks, unless the application is paused', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.assignment.active.push('in-1')
  const streams = await cluster.start()
  cluster.args<ProcessorContext>('init')[1].schedule(20, 'WALL_CLOCK_TIME', () => {})
  const longestPollMs = async () => {
    await cluster.pass(150)
    cluster.clear()
    await cluster.pass(150)
    return Math.max(...cluster.args<{ timeoutMs: number }>('main.poll').map(({ timeoutMs }) => timeoutMs))
  }
  assert.ok((await longestPollMs()) <= 20)
  streams.pause()
  assert.equal(await longestPollMs(), 100)
})

test('one idle partition does not extend task.timeout.ms while another has unread records', async (t) => {
  const cluster = Object.assign(new FakeCluster(t), { pollRecordsMax: 0 })
  cluster.assignment.active.push('in-1')
  cluster.append('in-1', 'a')
  const streams = await cluster.start({ commitIntervalMs: 100, taskTimeoutMs: 500 })
  for (const _ of [1, 2]) {
    cluster.fail('main.poll', kafkaError('PRODUCER_FENCED'))
    await cluster.pass(700)
  }
  assert.match(String(streams.error), /within task.timeout.ms.*transaction.timeout.ms/)
})

test('a task with two inputs goes on with the latest times of both, and a query waits for both', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.topics.set('in2', 1)
  cluster.assignment.active.push('in2-0')
  const times = (partitionTime: number, a: number, b: number) => ({
    partitionTime,
    processors: new Map(Object.entries({ a, b }))
  })
  cluster.committed.set('in-0', { offset: 0, metadata: encodeOffsetMetadata(times(70, 1, 4)) })
  cluster.committed.set('in2-0', { offset: 0, metadata: encodeOffsetMetadata(times(20, 3, 2)) })
  const streams = await cluster.start({}, cluster.topology(['in', 'in2']))
  await cluster.process('a')
  const position = new Map(['in', 'in2'].map((topic) => [topic, new Map([[0, 0]])]))
  assert.equal(
    streams.query({ store: 's', query: { run: () => 0 }, position } as never).partitionResults.get(0)?.isSuccess,
    false
  )
  await cluster.complete(streams.close())
  assert.deepEqual(
    [...cluster.committed.values()].map(({ metadata }) => decodeOffsetMetadata(metadata)),
    [times(70, 3, 4), times(20, 3, 4)]
  )
})

test('each store of a task has its own checkpoint, and only the one that does not fit its changelog is emptied', async (t) => {
  const cluster = new FakeCluster(t)
  const topology = cluster
    .topology()
    .addStateStore(keyValueStore('u', { ...text, storeSupplier: () => cluster.storeSupplier({ taskId: 'u' }) }), 'p')
  cluster.append(CHANGELOG, 'a')
  cluster.append('app-u-changelog-0', ...'xyz')
  const streams = await cluster.start({}, topology)
  await cluster.process('b')
  await cluster.complete(streams.close())
  assert.deepEqual([cluster.stored(), cluster.stored('u')], ['ab@2', 'z@3'])
  cluster.log('app-u-changelog-0').length = 0
  cluster.fetched.restore = 0
  await cluster.start({}, topology)
  assert.deepEqual([cluster.stored(), cluster.stored('u'), cluster.fetched.restore], ['ab@2', '@0', 0])
})

test('a start waits for the topic of each global table, which has its own checkpoint, and then runs the tasks', async (t) => {
  const cluster = new FakeCluster(t)
  const builder = new StreamsBuilder()
  builder.stream('in', text).to('out', text)
  for (const name of 'gh')
    builder.globalTable(name, { ...text, store: name, storeSupplier: () => cluster.storeSupplier({ taskId: name }) })
  cluster.topics.set('g', 1)
  cluster.world.timers.schedule(300, () => cluster.topics.set('h', 2))
  cluster.append('g-0', 'a', 'b')
  cluster.append('h-1', 'x')
  await cluster.start({}, builder.build())
  // The values of a table follow their timestamps.
  assert.deepEqual(
    [cluster.stored('g').slice(8), cluster.stored('h').slice(8), cluster.trace(/store.commit|main.new/)],
    ['b@g:A 2', 'x@h:A 0 1', ['store.commit', 'store.commit', 'main.new']]
  )
})

test('a global store is not written after an unreadable record in the middle of a poll', async (t) => {
  const cluster = new FakeCluster(t)
  const builder = new StreamsBuilder()
  const deserialize = (bytes: Buffer) => (bytes.length === 1 ? String(bytes) : assert.fail())
  builder.globalTable('in', {
    ...text,
    value: { ...text.value, deserialize },
    store: 'g',
    storeSupplier: cluster.storeSupplier
  })
  const streams = await cluster.start({}, builder.build())
  cluster.append('in-0', 'a', 'bad')
  await cluster.until(() => streams.state === 'ERROR')
  assert.equal(cluster.stored('-1_-1'), '@in:A 0')
})

test('with an idle clock, a partition that has only markers is committed too', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await cluster.start({ 'stream.time.idle.advance.ms': 1000 })
  cluster.markerCount = 2
  await cluster.complete(streams.close())
  assert.equal(cluster.committed.get('in-0')?.offset, 2)
})

test('a partition that returns without its committed offset commits the same offset again', async (t) => {
  const cluster = new FakeCluster(t)
  const builder = new StreamsBuilder()
  builder.stream('in', text)
  cluster.append('in-0', 'a')
  await cluster.start({ commitIntervalMs: 50 }, builder.build())
  await cluster.until(() => cluster.committed.size)
  await cluster.rebalance([])
  cluster.committed.clear()
  await cluster.rebalance(['in-0'])
  assert.equal(cluster.committed.get('in-0')?.offset, 1)
})

for (const [options, isStandby, expected] of [
  [{}, false, 70],
  [{}, true, 70],
  [EXACTLY_ONCE, false, Infinity],
  [EXACTLY_ONCE, true, Infinity]
] as const)
  test(`a ${isStandby ? 'standby' : 'task'} with ${JSON.stringify(options)} lets restored entries expire up to the time ${expected}`, async (t) => {
    const cluster = new FakeCluster(t)
    const { mock } = t.mock.method(StreamTask.prototype, 'stores')
    for (const [name, partitionTime] of [
      ['in-0', 90],
      ['in-1', 70]
    ] as const)
      cluster.committed.set(name, {
        offset: 0,
        metadata: encodeOffsetMetadata({ partitionTime, processors: new Map() })
      })
    Object.assign(cluster.assignment, isStandby ? { active: [], standby: [1] } : { active: ['in-1'] })
    await cluster.start(options)
    await cluster.pass(10)
    assert.equal((mock.calls[0].this as StreamTask).committedTime, expected)
  })

for (const call of ['offsets.committed', 'restore.beginningOffsets', 'admin.listOffsets', 'restore.position'])
  test(`a close does not wait for the ${call} of a standby`, async (t) => {
    const cluster = new FakeCluster(t)
    Object.assign(cluster.assignment, { active: [], standby: [0] })
    cluster.hold(call)
    const streams = await cluster.start()
    await cluster.until(() => cluster.count(call))
    await cluster.complete(streams.close())
    assert.deepEqual([streams.state, cluster.world.errors], ['NOT_RUNNING', []])
  })

test('the dead letter of a cached change has the bytes of its record', async (t) => {
  const cluster = new FakeCluster(t)
  const builder = new StreamsBuilder()
  builder
    .table('in', { ...text, store: 's' })
    .toStream()
    .foreach(() => assert.fail())
  cluster.append('in-0', 'a', 'b')
  await cluster.start({ errorsDeadLetterQueueTopicName: 'dead', commitIntervalMs: 300 }, builder.build())
  await cluster.until(() => cluster.committed.size)
  assert.deepEqual(cluster.values('dead-0'), ['b'])
})

test('the folder learns of the stores that only its file has', async (t) => {
  const cluster = new FakeCluster(t)
  const { mock } = t.mock.method(StateFolder.prototype, 'openTask')
  const topology = cluster.topology()
  const kinds = {
    alone: {},
    logged: { logging: true },
    memory: { storeType: 'memory' },
    own: { storeSupplier: () => cluster.storeSupplier({ taskId: 'own' }) }
  }
  for (const [name, options] of Object.entries<object>(kinds))
    topology.addStateStore(keyValueStore(name, { ...text, logging: false, ...options }), 'p')
  await cluster.start({}, topology)
  assert.deepEqual(mock.calls[0].arguments, ['0_0', ['alone']])
})

test('a task that is being restored reports the sum of its positions, and does not count as warm', async (t) => {
  const cluster = Object.assign(new FakeCluster(t), { pollRecordsMax: 0 })
  for (const [at, name] of [CHANGELOG, 'app-u-changelog-0'].entries()) {
    cluster.append(name, ...'abc')
    cluster.starts.set(name, at + 1)
  }
  cluster.info = { nextRebalanceMs: cluster.world.clock.now() + 200 }
  void cluster.create(CLASSIC, cluster.topology().addStateStore(keyValueStore('u', text), 'p')).start()
  await cluster.until(() => cluster.count('enforceRebalance'))
  assert.deepEqual(
    [...decodeSubscriptionInfo(cluster.args<Buffer>('enforceRebalance')[0]).taskOffsetSums],
    [['0_0', 3]]
  )
})

test('each partition of a table that is its own changelog is restored up to its own offset', async (t) => {
  const cluster = new FakeCluster(t)
  const builder = new StreamsBuilder()
  builder.table('in', { ...text, store: 's' })
  Object.assign(cluster.assignment, { active: ['in-0', 'in-1'], standby: [2, 3] })
  const partitions = [0, 1, 2, 3]
  for (const at of partitions) {
    cluster.append(`in-${at}`, ...'abcde')
    cluster.committed.set(`in-${at}`, { offset: at + 1 })
  }
  const streams = cluster.create({}, builder.build({ topologyOptimization: 'reuse.ktable.source.topics' }))
  streams.pause()
  await cluster.complete(streams.start())
  await cluster.pass(50)
  assert.deepEqual(
    partitions.map((partition) => streams.keyValueStore('s', { partition, staleStores: true }).get('k')),
    [...'abcd']
  )
})

test('a repartition topic is read from its start when other topics begin at their end', async (t) => {
  const cluster = Object.assign(new FakeCluster(t), { startsAtEnd: true })
  const builder = new StreamsBuilder()
  builder
    .stream('in', text)
    .repartition({ ...text, name: 'r' })
    .to('out', text)
  cluster.assignment.active.push('app-r-repartition-0')
  for (const name of cluster.assignment.active) cluster.append(name, name)
  await cluster.start({ commitIntervalMs: 50 }, builder.build())
  await cluster.pass(300)
  assert.deepEqual(cluster.values('out-0'), ['app-r-repartition-0'])
})

test('a warm-up task of a streams group is a standby, and queries learn the hosts of both kinds', async (t) => {
  const cluster = Object.assign(new FakeCluster(t), { warmup: [1] })
  const streams = await cluster.start()
  assert.deepEqual(streams.threads()[0].standbyTasks, ['0_1'])
  const partitions = [{ topic: 'in', partition: 0 }]
  cluster.args<ConsumerOptions>('main.new')[0].streamsApplication?.onServed?.([
    { endpoint: { host: 'a', port: 1 }, active: partitions, standby: [] },
    { endpoint: { host: 'b', port: 1 }, active: [], standby: partitions }
  ])
  assert.deepEqual(streams.metadataForKey('s', 'k', text.key), {
    activeHost: 'a:1',
    standbyHosts: ['b:1'],
    partition: 0
  })
})

test('no consumer commits by itself or reads aborted records, and only the member has its instance id', async (t) => {
  const cluster = new FakeCluster(t)
  const builder = new StreamsBuilder()
  builder.table('in', { ...text, store: 's' })
  builder.globalTable('out', { ...text, store: 'g' })
  await cluster.start(
    { ...EXACTLY_ONCE, consumer: { groupInstanceId: 'i', enableAutoCommit: true, isolationLevel: 'read_uncommitted' } },
    builder.build()
  )
  for (const role of ['main', 'offsets', 'restore', 'global']) {
    const [options] = cluster.args<ConsumerOptions>(`${role}.new`)
    assert.deepEqual(
      [options.enableAutoCommit, options.allowAutoCreateTopics, options.isolationLevel, options.groupInstanceId],
      [false, false, 'read_committed', role === 'main' ? 'i-1' : undefined]
    )
  }
})

test('a key is found at the host that has its partition of its own store, after each rebalance', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.topics.set('in', 2).set('other', 2)
  const streams = await cluster.start(CLASSIC, cluster.topology().addSource('second', 'other', text))
  const owned = [
    ['other', 1],
    ['in', 0],
    ['in', 1]
  ] as const
  for (const hosts of [
    ['a:1', 'b:1', 'c:1'],
    ['c:1', 'b:1', 'a:1']
  ]) {
    cluster.info = {
      partitionsByHost: new Map(
        owned.map(([topic, partition], at) => [
          hosts[at],
          [
            { topic, partition },
            { topic: 'x', partition: at }
          ]
        ])
      )
    }
    await cluster.rebalance([])
    assert.deepEqual(
      [[0, 1].map((partition) => streams.metadataForKey('s', 'k', () => partition)?.activeHost), streams.hosts('s')],
      [hosts.slice(1), hosts.slice(1)]
    )
  }
})
