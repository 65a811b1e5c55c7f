// The start and the end of an application and its threads, when calls fail or hang.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConsumerOptions, KafkaError } from '@odradek/client'
import { assertFields } from '@odradek/testkit/assert-fields'
import { AssignmentError } from '../../src/assignment/assignment-info.ts'
import { decodeSubscriptionInfo, RUNS_HERE } from '../../src/assignment/subscription-info.ts'
import { InternalTopics } from '../../src/runtime/internal-topics.ts'
import { readOptions } from '../../src/runtime/options.ts'
import { StateFolder } from '../../src/state/disk/state-folder.ts'
import { CLASSIC, EXACTLY_ONCE, FakeCluster, kafkaError } from './fake-cluster.ts'

test('a close commits, then closes tasks, clients and folder in turn, once', async (t) => {
  const cluster = new FakeCluster(t)
  t.mock.method(StateFolder.prototype, 'close', cluster.method('folder.close'))
  const streams = await cluster.start()
  await cluster.process('a')
  streams.onStateChange((state) => cluster.note(state))
  await cluster.complete(Promise.all([streams.close({ timeoutMs: 60_000 }), streams.close()]))
  assert.deepEqual(cluster.trace(/commitSync|close|_|done/), [
    'PENDING_SHUTDOWN',
    'main.commitSync',
    ...['main', 'processor', 'store', 'offsets', 'producer', 'kafka', 'folder'].map((part) => `${part}.close`),
    'NOT_RUNNING',
    'done'
  ])
  assert.deepEqual([cluster.stored(), cluster.world.pendingTimers], ['a@1', 0])
})

for (const [groupInstanceId, given, expected] of [
  [undefined, undefined, true],
  [undefined, false, false],
  ['static', undefined, false],
  ['static', true, true]
] as const)
  test(`with the instance id ${groupInstanceId}, leaveGroup ${given} means ${expected}`, async (t) => {
    const cluster = new FakeCluster(t)
    const streams = await cluster.start({ consumer: { groupInstanceId } })
    await cluster.complete(streams.close({ leaveGroup: given }))
    assertFields(cluster.args('main.close'), [{ leaveGroup: expected }])
    assert.equal(cluster.args<ConsumerOptions>('main.new')[0].groupInstanceId, groupInstanceId && 'static-1')
  })

for (const call of ['producer.sendOffsetsToTransaction', 'main.position', 'slow.close'])
  test(`a close gives up at its timeout while ${call} hangs`, async (t) => {
    const cluster = new FakeCluster(t)
    const slow = () => ({ process() {}, close: cluster.method('slow.close') })
    const streams = await cluster.start(EXACTLY_ONCE, cluster.topology().addProcessor('slow', slow, 'source'))
    await cluster.process('a')
    cluster.hold('slow.close')
    cluster.fail('producer.close')
    const release = cluster.hold(call)
    if (call === 'main.position') cluster.world.timers.schedule(400, release)
    await cluster.complete(streams.close({ timeoutMs: 300 }))
    assert.deepEqual(
      [cluster.committed.size, cluster.args('producer.close')[0], cluster.trace(/abort|store.close/)],
      [Number(call === 'slow.close'), { timeoutMs: 0 }, ['store.close']]
    )
    assert.equal(cluster.args<{ signal: AbortSignal }>('main.close')[0].signal.aborted, true)
  })

test('a thread that gives up during its restart waits for no new producer', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await cluster.start(EXACTLY_ONCE)
  await cluster.process('a')
  cluster.fail('producer.commitTransaction', kafkaError('REQUEST_TIMED_OUT'))
  cluster.hold('producer.initTransactions')
  cluster.world.timers.schedule(2000, cluster.hold('producer.abortTransaction'))
  await cluster.until(() => cluster.count('producer.abortTransaction'))
  await cluster.complete(streams.close({ timeoutMs: 100 }))
  assert.deepEqual([cluster.committed.size, cluster.count('store.open')], [0, 0])
})

test('a failing close of a processor or a store spares the others, and the stores close last', async (t) => {
  const cluster = new FakeCluster(t)
  const topology = cluster.topology()
  for (const name of ['quick', 'slow'])
    topology.addProcessor(name, () => ({ process() {}, close: cluster.method(`${name}.close`) }), 'p')
  const streams = await cluster.start({}, topology)
  for (const part of ['processor', 'quick', 'store']) cluster.fail(`${part}.close`)
  cluster.world.timers.schedule(500, cluster.hold('slow.close'))
  await cluster.complete(streams.close())
  assert.deepEqual(cluster.trace(/^(processor|slow|store|producer).close/), [
    'processor.close',
    'slow.close',
    'store.close',
    'producer.close'
  ])
  assert.match(cluster.world.errors.join('\n'), /^.*processor.close fails\n.*store.close fails$/)
})

test('a task that returns opens its store only when that is closed', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await cluster.start()
  const release = cluster.hold('store.close')
  await cluster.rebalance([])
  await cluster.rebalance(['in-0'])
  release()
  await cluster.process('a')
  assert.deepEqual([cluster.trace(/^store.(open|close)/), streams.state], [['store.open'], 'RUNNING'])
})

test('tasks and standbys whose folder another thread has wait for it, and lose no record', async (t) => {
  const cluster = new FakeCluster(t)
  const used = new Set(['0_0', '0_1'])
  t.mock.method(StateFolder.prototype, 'isInUse', (id: string) => used.has(id))
  cluster.assignment.standby = [1]
  cluster.append('in-0', 'a')
  const streams = cluster.create()
  void streams.start()
  for (const [id, expected] of [
    ['', ['REBALANCING', 0, []]],
    ['0_0', ['REBALANCING', 1, ['a']]],
    ['0_1', ['RUNNING', 2, ['a']]]
  ] as const) {
    used.delete(id)
    await cluster.pass(500)
    assert.deepEqual([streams.state, cluster.count('store.open'), cluster.args('process')], expected)
  }
})

for (const call of [
  'probe.listTopics',
  'producer.initTransactions',
  'main.poll',
  'offsets.committed',
  'admin.listOffsets',
  'store.commit',
  'init'
])
  test(`a start rejects with the failure of ${call}, after it has closed what it had opened`, async (t) => {
    const cluster = new FakeCluster(t)
    const streams = cluster.create(EXACTLY_ONCE)
    streams.onStateChange((state) => cluster.note(state))
    streams.onStateChange(() => assert.fail())
    streams.onStateChange(async () => assert.fail())
    cluster.fail(call)
    await assert.rejects(cluster.complete(streams.start()), { message: `${call} fails` })
    assert.deepEqual(cluster.trace(/^[A-Z]|kafka|done/), [
      'REBALANCING',
      'PENDING_ERROR',
      'kafka.close',
      'ERROR',
      'done'
    ])
    const parts = (pattern: RegExp) =>
      cluster
        .trace(pattern)
        .map((name) => name.replace(/&|\..*/g, ''))
        .sort()
    assert.deepEqual(parts(/(?<!kafka)\.close/), parts(/\.(new|open)/))
    for (const refused of [
      () => streams.start(),
      () => streams.clientInstanceIds(),
      async () => streams.addStreamThread()
    ])
      await assert.rejects(refused, { code: 'ILLEGAL_STATE' })
  })

test('a task that cannot be built closes its stores', async (t) => {
  const cluster = new FakeCluster(t)
  const topology = cluster.topology().addProcessor('bad', () => assert.fail('no processor'), 'p')
  cluster.slow('store.close', 500)
  await assert.rejects(cluster.start({}, topology), /no processor/)
  assert.deepEqual(cluster.trace(/^store|main.close/), ['store.open', 'store.close', 'main.close'])
})

test('a start waits two seconds for a source topic, and not beyond a close', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.topics.delete('in')
  await assert.rejects(cluster.start(), { code: 'UNKNOWN_TOPIC_OR_PARTITION', retriable: false })
  assert.equal(cluster.count('probe.listTopics'), 11)
  const closed = cluster.create()
  await cluster.complete(Promise.all([closed.start(), closed.close()]))
  assert.deepEqual([closed.state, closed.error, cluster.count('probe.listTopics')], ['NOT_RUNNING', undefined, 12])
  cluster.world.timers.schedule(1500, () => cluster.topics.set('in', 1))
  assert.equal((await cluster.start()).state, 'RUNNING')
})

test('the folder gives the transactional id, loses unused stores only while all tasks run, and is deleted only at rest', async (t) => {
  const cluster = new FakeCluster(t)
  for (const name of ['start', 'deleteUnused', 'deleteAll'] as const)
    t.mock.method(
      StateFolder.prototype,
      name,
      cluster.method(name, () => 'earlier')
    )
  const streams = cluster.create(EXACTLY_ONCE)
  await cluster.complete(streams.cleanUp())
  cluster.world.timers.schedule(1500, cluster.hold('admin.listOffsets'))
  await cluster.complete(streams.start())
  await assert.rejects(streams.cleanUp(), { code: 'ILLEGAL_STATE' })
  cluster.fail('deleteUnused')
  await cluster.until(() => cluster.count('deleteUnused'))
  await cluster.complete(streams.close())
  await cluster.complete(streams.cleanUp())
  assert.deepEqual(cluster.trace(/delete|done/), [
    'deleteAll',
    'done',
    'done',
    'deleteUnused',
    'done',
    'deleteAll',
    'done'
  ])
  assert.deepEqual(cluster.args('producer.new'), ['app-earlier-1'])
})

test('a replaced thread commits nothing, and its successor repeats its records', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await cluster.start({ ...EXACTLY_ONCE, clientId: 'c', onThreadFailure: () => 'replaceThread' })
  await cluster.process('a')
  streams.onStateChange((state) => cluster.note(state))
  cluster.fail('main.poll')
  await cluster.until(() => cluster.committed.size)
  assert.deepEqual(streams.threads(), [{ name: 'c-StreamThread-2', activeTasks: ['0_0'], standbyTasks: [] }])
  assert.deepEqual(
    [cluster.values('out-0'), cluster.trace(/ING$|main.close/)],
    [['a'], ['REBALANCING', 'main.close', 'RUNNING']]
  )
  await cluster.process('b')
  cluster.fail('producer.commitTransaction')
  await cluster.complete(streams.close())
  const failed = [...streams.metrics()].find(({ name }) => name === 'failed-stream-threads')
  assert.deepEqual([cluster.count('main.new'), cluster.count('main.close'), failed?.value], [0, 1, 2])
})

for (const how of ['replaced', 'removed'])
  test(`a close waits for a thread that is being ${how}, up to its timeout`, async (t) => {
    const cluster = new FakeCluster(t)
    const slow = () => ({ process() {}, close: cluster.method('slow.close') })
    const topology = cluster.topology().addProcessor('slow', slow, 'p')
    const streams = await cluster.start({ onThreadFailure: () => 'replaceThread' }, topology)
    cluster.hold('slow.close')
    cluster.assignment.active = []
    if (how === 'replaced') cluster.fail('main.poll')
    else void streams.removeStreamThread()
    await cluster.pass(300)
    await cluster.complete(streams.close({ timeoutMs: 500 }))
    assert.deepEqual(cluster.trace(/^(store|kafka).close/), ['store.close', 'kafka.close'])
  })

test('a removed thread has committed when its name is returned', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await cluster.start({ clientId: 'c' })
  await cluster.process('a')
  assert.equal(await cluster.complete(streams.removeStreamThread()), 'c-StreamThread-1')
  assert.deepEqual([cluster.stored(), streams.threads(), await streams.removeStreamThread()], ['a@1', [], undefined])
})

for (const [name, onThreadFailure, code, wantsShutdown] of [
  ['shutdownApplication', () => 'shutdownApplication', 'BUG', true],
  ['shutdownClient', () => 'shutdownClient', 'BUG', false],
  ['a handler that throws', () => assert.fail(), 'BUG', false],
  ['an async handler', async () => 'replaceThread', 'BUG', false],
  ['the request of another instance', () => 'replaceThread', 'SHUTDOWN_REQUESTED', false]
] as const)
  test(`${name} stops ${wantsShutdown ? 'all instances' : 'this instance'}`, async (t) => {
    const cluster = new FakeCluster(t)
    const streams = await cluster.start({ onThreadFailure: onThreadFailure as never })
    cluster.fail('main.poll', new KafkaError(-1, { code, retriable: false }))
    await cluster.pass(500)
    const [{ streamsApplication }] = cluster.args<ConsumerOptions>('main.new')
    assert.deepEqual([streams.state, streamsApplication?.wantsShutdown], ['ERROR', wantsShutdown])
  })

test('the status of a streams group ends a thread, but a missing topic only after two heartbeats', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.start()
  const [{ streamsApplication: application }] = cluster.args<ConsumerOptions>('main.new')
  const [MISSING_TOPICS, WRONG_PARTITIONS, SHUTDOWN, MISSING_TAGS] = [1, 2, 4, 6]
  for (const [statusCode, expected] of [
    [SHUTDOWN, 'SHUTDOWN_REQUESTED'],
    [WRONG_PARTITIONS, 'TOPOLOGY_INVALID'],
    [MISSING_TOPICS],
    [MISSING_TAGS],
    [MISSING_TOPICS],
    [MISSING_TOPICS],
    [MISSING_TOPICS, 'UNKNOWN_TOPIC_OR_PARTITION']
  ] as const) {
    const error = application?.onStatus([{ statusCode, statusDetail: '' }], 100)
    assert.deepEqual([error?.code, error?.retriable], [expected, expected && false])
    await cluster.pass(100)
  }
})

for (const [errorCode, code] of [
  [AssignmentError.INCOMPLETE_SOURCE_TOPIC_METADATA, 'UNKNOWN_TOPIC_OR_PARTITION'],
  [AssignmentError.SHUTDOWN_REQUESTED, 'SHUTDOWN_REQUESTED'],
  [3, 'UNKNOWN_SERVER_ERROR']
] as const)
  test(`error ${errorCode} in an assignment stops the instance with ${code}`, async (t) => {
    const cluster = new FakeCluster(t)
    cluster.info = { errorCode }
    await assert.rejects(cluster.start(CLASSIC), { code, retriable: false })
    assert.equal(cluster.count('main.poll'), 1)
  })

for (const isAnswered of [true, false])
  test(`a classic group is asked to stop each second, ${isAnswered ? 'until it responds' : 'ten times'}`, async (t) => {
    const cluster = new FakeCluster(t)
    const streams = await cluster.start({ ...CLASSIC, onThreadFailure: () => 'shutdownApplication' })
    cluster.fail('main.poll')
    await cluster.pass(1500)
    if (isAnswered) cluster.fail('main.poll')
    await cluster.until(() => streams.state === 'ERROR')
    assert.deepEqual(
      [
        cluster.args<Buffer>('enforceRebalance').map((bytes) => decodeSubscriptionInfo(bytes).errorCode),
        cluster.count('store.close')
      ],
      [Array(isAnswered ? 2 : 10).fill(AssignmentError.SHUTDOWN_REQUESTED), 1]
    )
  })

test('a scheduled rebalance comes once, and reports the stores of tasks, standbys and the folder', async (t) => {
  const cluster = new FakeCluster(t)
  t.mock.method(StateFolder.prototype, 'offsetSums', () => [
    ['0_1', 9],
    ['0_2', 7]
  ])
  cluster.info = { nextRebalanceMs: cluster.world.clock.now() + 500, standbyTasks: new Map([['0_1', []]]) }
  cluster.append('app-s-changelog-1', 'a', 'b')
  await cluster.start(CLASSIC)
  await cluster.pass(1000)
  assert.deepEqual(
    cluster
      .args<Buffer>('enforceRebalance')
      .map((bytes) => Object.fromEntries(decodeSubscriptionInfo(bytes).taskOffsetSums)),
    [{ '0_0': RUNS_HERE, '0_1': 2, '0_2': 7 }]
  )
})

test('a changelog with another number of partitions than its task stops the start', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.topics.set('app-s-changelog', 2)
  await assert.rejects(cluster.start(CLASSIC), /has 2 partitions and needs 1/)
  // A broker gives no number to a client that may not describe the topic.
  cluster.topics.set('app-s-changelog', -1)
  await cluster.start(CLASSIC)
  assert.deepEqual(cluster.args('admin.createTopics', 1), Array(2).fill({ ifNotExists: true }))
})

test('a changelog is created after a failure, once, with its settings, and refused each time after its input has grown', async (t) => {
  const cluster = new FakeCluster(t)
  const name = 'app-s-changelog'
  const admin = cluster.client('admin', { createTopics: () => new Map([[name, { numPartitions: 1 }]]) })
  const topics = new InternalTopics(
    admin as never,
    cluster.topology().builder,
    readOptions({ applicationId: 'app', replicationFactor: 3, ...CLASSIC })
  )
  const prepare = (count: number) => cluster.complete(topics.prepare(new Map([['in', count]])))
  cluster.fail('admin.createTopics')
  await assert.rejects(prepare(1), /fails/)
  for (const _ of [1, 2]) await prepare(1)
  assert.equal(cluster.count('admin.createTopics'), 2)
  assertFields(cluster.args('admin.createTopics')[1], [
    { name, numPartitions: 1, replicationFactor: 3, configs: { 'cleanup.policy': 'compact' } }
  ])
  for (const _ of [1, 2]) await assert.rejects(prepare(2), /has 1 partitions and needs 2/)
})
