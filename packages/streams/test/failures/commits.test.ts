// What a thread commits, repeats and writes to its stores when calls fail and partitions move.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ProcessorContext, StreamsBuilder } from '../../src/index.ts'
import { OwnStorage } from '../../src/state/own-storage.ts'
import { decodeOffsetMetadata, encodeOffsetMetadata } from '../../src/thread/offset-metadata.ts'
import { CHANGELOG, CLASSIC, EXACTLY_ONCE, FakeCluster, kafkaError, text } from './fake-cluster.ts'

const outcome = (cluster: FakeCluster) => [
  cluster.values('out-0'),
  cluster.committed.get('in-0')?.offset,
  cluster.stored()
]
const NOTHING = [[], undefined, '@0']

for (const [options, commit] of [
  [{}, ['producer.flush', 'producer.flush', 'main.commitSync']],
  [EXACTLY_ONCE, ['producer.sendOffsetsToTransaction', 'producer.commitTransaction']]
] as const) {
  test(`a revoked task is written and closed after ${commit.at(-1)}`, async (t) => {
    const cluster = new FakeCluster(t)
    const streams = await cluster.start(options)
    await cluster.process('a', 'b')
    await cluster.rebalance([])
    assert.deepEqual(cluster.trace(/producer|commitSync|store|close/), [
      ...commit,
      'store.commit',
      'processor.close',
      'store.close'
    ])
    assert.deepEqual([outcome(cluster), streams.threads()[0].activeTasks], [[['a', 'ab'], 2, 'ab@2'], []])
  })

  for (const call of new Set(commit))
    for (const moment of ['routine', 'revocation', 'close'])
      test(`a denied ${call} at a ${moment} leaves the offset and the store`, async (t) => {
        const cluster = new FakeCluster(t)
        const streams = await cluster.start(options)
        const denied = kafkaError('GROUP_AUTHORIZATION_FAILED')
        await cluster.process('a')
        cluster.fail(call, denied)
        if (moment === 'revocation') await cluster.rebalance([])
        if (moment === 'close') void streams.close()
        await cluster.until(() => streams.state === (moment === 'close' ? 'NOT_RUNNING' : 'ERROR'))
        assert.deepEqual(outcome(cluster).slice(1), [undefined, '@0'])
        assert.equal(cluster.world.lines.find(({ level }) => level === 'ERROR')?.error, denied)
        assert.deepEqual(
          cluster.trace(/abort|producer.close/),
          options === EXACTLY_ONCE ? ['producer.abortTransaction', 'producer.close'] : ['producer.close']
        )
      })

  test(`the work of a lost task is dropped without ${commit.at(-1)}, and done again when it returns`, async (t) => {
    const cluster = new FakeCluster(t)
    await cluster.start(options)
    await cluster.process('a')
    await cluster.rebalance([], { isLost: true })
    await cluster.pass(1500)
    assert.deepEqual(outcome(cluster), NOTHING)
    await cluster.rebalance(['in-0'])
    await cluster.until(() => cluster.committed.size)
    assert.deepEqual(cluster.values('out-0'), ['a'])
  })
}

test('a fenced transaction is aborted before its task is restored, also when the old producer fails', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await cluster.start(EXACTLY_ONCE)
  await cluster.process('a')
  streams.onStateChange((state) => cluster.note(state))
  cluster.slow('producer.initTransactions', 300)
  cluster.fail('producer.commitTransaction', kafkaError('PRODUCER_FENCED'))
  for (const call of ['producer.abortTransaction', 'producer.close']) cluster.fail(call)
  await cluster.until(() => cluster.count('init'))
  assert.deepEqual(cluster.trace(/processor|abort|producer.(close|new)|init|store.open|ING$/), [
    'processor.close',
    'REBALANCING',
    'producer.abortTransaction',
    'producer.close',
    'producer.new',
    'producer.initTransactions',
    'store.open',
    'init',
    'RUNNING'
  ])
  await cluster.until(() => cluster.committed.size)
  await cluster.complete(streams.close())
  assert.deepEqual(outcome(cluster), [['a'], 1, 'a@1'])
})

for (const call of [
  'main.poll',
  'main.position',
  'offsets.committed',
  'producer.initTransactions',
  'producer.sendOffsetsToTransaction',
  'restore.beginningOffsets',
  'admin.listOffsets'
])
  test(`each record counts once when ${call} times out beside a fenced commit`, async (t) => {
    const cluster = new FakeCluster(t)
    const streams = await cluster.start({ ...EXACTLY_ONCE, commitIntervalMs: 300 })
    await cluster.process('a')
    await cluster.until(() => cluster.committed.size)
    cluster.fail('producer.commitTransaction', kafkaError('INVALID_PRODUCER_EPOCH'))
    cluster.fail(call, kafkaError('REQUEST_TIMED_OUT'))
    cluster.append('in-0', 'b', 'c')
    await cluster.until(() => cluster.committed.get('in-0')?.offset === 3)
    await cluster.complete(streams.close())
    assert.deepEqual(outcome(cluster), [['a', 'ab', 'abc'], 3, 'abc@3'])
  })

test('without a committed offset, lost work is repeated from its first record and not by the reset policy', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.append('in-0', 'old')
  await cluster.start(EXACTLY_ONCE, cluster.topology('in', { offsetReset: 'latest' }))
  await cluster.process('a', 'b')
  await cluster.process('c')
  cluster.fail('producer.commitTransaction', kafkaError('TRANSACTION_ABORTABLE'))
  await cluster.until(() => cluster.committed.size)
  assert.deepEqual(cluster.values('out-0'), ['a', 'ab', 'abc'])
  await cluster.rebalance([])
  cluster.committed.clear()
  await cluster.rebalance(['in-0'])
  await cluster.pass(1500)
  assert.equal(cluster.log('out-0').length, 3, 'the policy applies again to a partition that returns')
})

test('a partition that is assigned while the work is lost opens after the new producer', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.start(EXACTLY_ONCE)
  await cluster.process('a')
  await cluster.rebalance(['in-0'], { isLost: true })
  await cluster.until(() => cluster.committed.size)
  assert.deepEqual(cluster.trace(/initTrans|store.open/), ['producer.initTransactions', 'store.open'])
  assert.deepEqual(outcome(cluster), [['a'], 1, 'a@1'])
})

test('offsets that a rebalance refuses are committed later, and the store is written only then', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.start()
  await cluster.process('a')
  cluster.fail('main.commitSync', kafkaError('REBALANCE_IN_PROGRESS'))
  await cluster.pass(1500)
  assert.deepEqual(outcome(cluster), [['a'], undefined, '@0'])
  await cluster.pass(3000)
  assert.deepEqual([outcome(cluster), cluster.count('main.commitSync')], [[['a'], 1, 'a@1'], 2])
})

test('a result that times out is never skipped, and its failure does not outlast the restart', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.start({ onRecordFailure: () => 'continue' })
  await cluster.process('a')
  cluster.fail('send out', kafkaError('REQUEST_TIMED_OUT'))
  await cluster.until(() => cluster.committed.size)
  assert.deepEqual([cluster.count('process'), cluster.log('out-0').length], [2, 1])
})

for (const isRefused of [false, true])
  test(`the offset of a refused result waits for its dead letter, which is ${isRefused ? 'refused' : 'written'}`, async (t) => {
    const cluster = new FakeCluster(t)
    const streams = await cluster.start({ errorsDeadLetterQueueTopicName: 'dead' })
    await cluster.process('a')
    for (const topic of isRefused ? ['out', 'dead'] : ['out'])
      cluster.fail(`send ${topic}`, kafkaError('MESSAGE_TOO_LARGE'))
    await cluster.pass(1500)
    assert.deepEqual(
      [cluster.trace(/send dead|commitSync/), cluster.values('dead-0'), streams.state],
      isRefused ? [['send dead'], [], 'ERROR'] : [['send dead', 'main.commitSync'], ['a'], 'RUNNING']
    )
  })

test('a transaction skips no refused result, whatever onRecordFailure says', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await cluster.start({ ...EXACTLY_ONCE, onRecordFailure: () => 'continue' })
  await cluster.process('a')
  cluster.fail('send out')
  await cluster.until(() => streams.error)
  assert.deepEqual([Object(streams.error).code, cluster.stored()], ['UNKNOWN_SERVER_ERROR', '@0'])
})

test('a record whose processor fails goes to the dead letter topic as it was read', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await cluster.start({ errorsDeadLetterQueueTopicName: 'dead' })
  await cluster.process('a')
  cluster.fail('process', new RangeError('bad'))
  await cluster.process('b')
  await cluster.complete(streams.close())
  const [{ headers, ...letter }] = cluster.args<{ headers: { key: string; value: Buffer }[] }>('send dead')
  assert.deepEqual(letter, { key: Buffer.from('k'), value: Buffer.from('b'), timestamp: 5, partition: undefined })
  assert.deepEqual(
    headers.map(({ key, value }) => `${key.split('.')[2]}=${String(value).split('\n')[0]}`),
    ['exception=RangeError', 'stacktrace=RangeError: bad', 'message=bad', 'topic=in', 'partition=0', 'offset=1']
  )
})

test('task.timeout.ms runs from the first failure after a commit or an idle time', async (t) => {
  const cluster = new FakeCluster(t)
  const streams = await cluster.start({ ...EXACTLY_ONCE, commitIntervalMs: 100, taskTimeoutMs: 1000 })
  for (const call of ['main.poll', 'producer.commitTransaction', 'main.poll']) {
    cluster.fail(call, kafkaError('REQUEST_TIMED_OUT'))
    if (call !== 'main.poll') cluster.append('in-0', 'a')
    await cluster.pass(1500)
    assert.equal(streams.state, 'RUNNING')
  }
  cluster.fail('producer.commitTransaction', kafkaError('REQUEST_TIMED_OUT'), Number.POSITIVE_INFINITY)
  await cluster.process('b')
  await cluster.pass(900)
  assert.equal(streams.error, undefined)
  await cluster.pass(1500)
  assert.match(String(streams.error), /within task.timeout.ms/)
  assert.equal(Object(streams.error).retriable, false)
})

test('a store is written every ten seconds, and at once when its changes need much memory', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.start({ pollMs: 500 })
  await cluster.pass(1500)
  await cluster.process('a')
  await cluster.pass(2000)
  assert.deepEqual(outcome(cluster), [['a'], 1, '@0'])
  await cluster.pass(9000)
  assert.equal(cluster.stored(), 'a@1')
  await cluster.process('b')
  t.mock.getter(OwnStorage.prototype, 'unwrittenBytes', () => 33_000_000)
  await cluster.pass(600)
  assert.equal(cluster.stored(), 'ab@2')
})

test('a processor gets the commit that it asks for, with the times that its task had before', async (t) => {
  const cluster = new FakeCluster(t)
  const metadata = { partitionTime: 70, processors: new Map([['window', 60]]) }
  cluster.committed.set('in-0', { offset: 0, metadata: encodeOffsetMetadata(metadata) })
  await cluster.start({ commitIntervalMs: 60_000 })
  const [context] = cluster.args<ProcessorContext>('init')
  await cluster.process('a')
  context.commit()
  await cluster.pass(300)
  await cluster.process('b')
  await cluster.pass(300)
  const committed = cluster.committed.get('in-0')
  assert.deepEqual([committed?.offset, decodeOffsetMetadata(committed?.metadata)], [1, metadata])
})

test('records that a paused application has fetched are limited, and not committed', async (t) => {
  const cluster = Object.assign(new FakeCluster(t), { pollRecordsMax: 1 })
  const deserialize = t.mock.fn(String)
  const load = t.mock.fn()
  const streams = cluster.create(
    { bufferedRecordsPerPartition: 2 },
    cluster.topology('in', { value: { ...text.value, deserialize, load } })
  )
  streams.pause()
  await cluster.complete(streams.start())
  cluster.append('in-0', ...'abcde')
  await cluster.pass(1500)
  assert.deepEqual([load.mock.callCount(), outcome(cluster), streams.isPaused], [3, NOTHING, true])
  streams.resume()
  await cluster.until(() => cluster.committed.get('in-0')?.offset === 5)
  assert.equal(streams.isPaused, false)
})

test('a record waits for a schema registry that is away, and does not count as unreadable', async (t) => {
  const cluster = new FakeCluster(t)
  const deserialize = (bytes: Buffer): string => {
    cluster.note('read')
    return String(bytes)
  }
  const value = { ...text.value, deserialize, load: cluster.method('load') }
  await cluster.start({}, cluster.topology('in', { value }))
  for (const [error, expected] of [
    [kafkaError('REQUEST_TIMED_OUT'), ['load', 'load', 'read']],
    [new Error('unknown id'), ['load', 'read']]
  ]) {
    cluster.fail('load', error)
    await cluster.process('a')
    assert.deepEqual(cluster.trace(/load|read/), expected)
  }
})

for (const source of [['in', 'in2'], /in2?/])
  for (const options of [{}, EXACTLY_ONCE])
    test(`a commit for a deleted topic of ${source} ends, with ${JSON.stringify(options)}`, async (t) => {
      const cluster = new FakeCluster(t)
      const call = options === EXACTLY_ONCE ? 'producer.sendOffsetsToTransaction' : 'main.commitSync'
      cluster.topics.set('in2', 1)
      cluster.assignment.active.push('in2-0')
      cluster.append('in2-0', 'a')
      const streams = await cluster.start({ ...options, ...CLASSIC }, cluster.topology(source))
      await cluster.process('b')
      cluster.topics.delete('in2')
      const release = cluster.hold(call)
      await cluster.until(() => cluster.count(call))
      await cluster.rebalance(['in-0'])
      await cluster.pass(800)
      release()
      await cluster.pass(2000)
      assert.deepEqual(
        [streams.state, [...cluster.committed.keys()], cluster.count('producer.abortTransaction')],
        [...(Array.isArray(source) ? ['ERROR', []] : ['RUNNING', ['in-0']]), Number(options === EXACTLY_ONCE)]
      )
      if (!Array.isArray(source))
        assert.deepEqual(
          cluster.args<{ topic: string }[]>(call)[1].map(({ topic }) => topic),
          ['in']
        )
    })

test('only committed records of repartition topics are deleted, and a failure of that stops nothing', async (t) => {
  const cluster = new FakeCluster(t)
  const builder = new StreamsBuilder()
  builder
    .stream('in', text)
    .repartition({ ...text, name: 'r' })
    .to('out', text)
  cluster.assignment.active.push('app-r-repartition-0')
  cluster.append('app-r-repartition-0', 'a')
  cluster.append('in-0', 'b')
  const streams = await cluster.start({ repartitionPurgeIntervalMs: 2500 }, builder.build())
  cluster.fail('main.commitSync', kafkaError('REBALANCE_IN_PROGRESS'))
  cluster.fail('admin.deleteRecords')
  await cluster.pass(2500)
  cluster.append('app-r-repartition-0', 'c')
  await cluster.pass(2000)
  assert.equal(cluster.count('admin.deleteRecords'), 1)
  await cluster.pass(5000)
  assert.deepEqual(
    cluster.args('admin.deleteRecords'),
    [2, 3].map((beforeOffset) => [{ topic: 'app-r-repartition', partition: 0, beforeOffset }])
  )
  assert.equal(streams.state, 'RUNNING')
})

test('a partitioner gets the count of the producer while the topic cannot be described, and learns of new partitions', async (t) => {
  const cluster = new FakeCluster(t)
  const partitioner = (_topic: string, _key: unknown, _value: unknown, count: number) => count - 1
  cluster.fail('admin.describeTopics')
  await cluster.start({}, cluster.topology().addSink('last', 'wide', 'source', { ...text, partitioner }))
  for (const count of [1, 2, 3, 4]) {
    cluster.topics.set('wide', count)
    if (count === 4) cluster.fail('admin.describeTopics')
    if (count > 2) await cluster.rebalance(['in-0'])
    await cluster.process('a')
    await cluster.pass(1100)
    assert.deepEqual(
      [cluster.values(`wide-${count - 1}`), cluster.count('producer.partitionsFor')],
      [['a'], Number(count !== 3)]
    )
  }
  assert.equal(cluster.log(CHANGELOG).length, 4)
})

test('each partition has its own first offset, committed offset and checkpoint, through two losses of work', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.assignment.active.push('in-1')
  cluster.append('in-1', 'old')
  const streams = await cluster.start(EXACTLY_ONCE, cluster.topology('in', { offsetReset: 'latest' }))
  cluster.append('in-0', 'a')
  cluster.append('in-1', 'x', 'y')
  cluster.fail('producer.commitTransaction', kafkaError('PRODUCER_FENCED'), 2)
  await cluster.until(() => cluster.committed.size)
  await cluster.rebalance(['in-1'])
  await cluster.complete(streams.close())
  assert.deepEqual(
    [[...cluster.committed.values()].map(({ offset }) => offset), cluster.stored(), cluster.stored('0_1')],
    [[1, 3], 'a@1', 'xy@2']
  )
})

test('each partition of a repartition topic is deleted up to its own offset', async (t) => {
  const cluster = new FakeCluster(t)
  const builder = new StreamsBuilder()
  builder
    .stream('in', text)
    .repartition({ ...text, name: 'r' })
    .to('out', text)
  cluster.assignment.active = ['app-r-repartition-0', 'app-r-repartition-1']
  for (const [at, name] of cluster.assignment.active.entries()) cluster.append(name, ...'ab'.slice(at))
  await cluster.start({}, builder.build())
  await cluster.pass(1500)
  assert.deepEqual(cluster.args('admin.deleteRecords'), [
    [2, 1].map((beforeOffset, partition) => ({ topic: 'app-r-repartition', partition, beforeOffset }))
  ])
})

test('each topic that cannot be described gets its own count from the producer, and a list of partitions a copy for each', async (t) => {
  const cluster = new FakeCluster(t)
  const partitioner = (_topic: string, _key: unknown, _value: unknown, count: number) => [0, count - 1]
  const topology = cluster.topology()
  for (const topic of 'xy') topology.addSink(topic, topic, 'source', { ...text, partitioner })
  cluster.topics.set('x', 2).set('y', 3)
  cluster.fail('admin.describeTopics')
  const streams = await cluster.start({}, topology)
  await cluster.process('a')
  await cluster.complete(streams.close())
  assert.deepEqual(
    ['x-0', 'x-1', 'y-0', 'y-1', 'y-2'].map((name) => cluster.log(name).length),
    [1, 1, 1, 0, 1]
  )
})
