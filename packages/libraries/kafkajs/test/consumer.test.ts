import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import { keyed, refuse, watch } from './native-clients.ts'
import { ASSIGNED, running, subscribed } from './native-consumer.ts'

const FINAL = { name: 'KafkaJSNonRetriableError' }
const NO_RETRY = { retry: { retries: 0 } }

test('invalid arguments and calls at the wrong time change nothing', async (t) => {
  const { kafka, consumer, commits, seeks, paused, calls } = await subscribed(t)
  const valid = { ...ASSIGNED[0], offset: '0' }
  assert.throws(() => kafka.consumer({ groupId: '' }), FINAL)
  for (const topics of ['a', ['b', ''], [1]]) await assert.rejects(consumer.subscribe({ topics } as never), FINAL)
  assert.throws(() => consumer.seek(valid), FINAL)
  await consumer.run()
  await consumer.run()
  await assert.rejects(consumer.subscribe({ topic: 'b' }), FINAL)
  for (const wrong of [{ topic: '' }, { partition: -1 }, { offset: '-3' }])
    assert.throws(() => consumer.seek({ ...valid, ...wrong }), FINAL)
  for (const wrong of [{ topic: '' }, { offset: '-1' }, { metadata: 1 }])
    await assert.rejects(consumer.commitOffsets([valid, { ...valid, ...wrong }]), FINAL)
  for (const wrong of [null, { topic: 'a', partitions: 1 }, { topic: 'a', partitions: [0, Number.NaN] }])
    assert.throws(() => consumer.pause([{ topic: 'a' }, wrong as never]), FINAL)
  assert.deepEqual(commits, [])
  assert.deepEqual(seeks, [])
  assert.deepEqual([...paused], [])
  assert.deepEqual(
    calls('subscribe').map(([topics]) => topics),
    [['a']]
  )
  await consumer.commitOffsets([valid, { ...valid, metadata: null }, { ...valid, metadata: 'm' }])
  assert.deepEqual(
    calls('commitSync')[0][0],
    ['', '', 'm'].map((metadata) => ({ ...valid, offset: 0, metadata }))
  )
  assertFields(calls('consumer'), [[{ enableAutoCommit: false, isolationLevel: 'read_committed' }]])
})

test('a forbidden topic is an error, and a missing one is not created if that is forbidden', async (t) => {
  const { consumer, native, calls } = await subscribed(t, { allowAutoTopicCreation: false })
  native.describeTopics = () => keyed({}, { a: 'UNKNOWN_TOPIC_OR_PARTITION', b: 'TOPIC_AUTHORIZATION_FAILED' })
  await assert.rejects(consumer.subscribe({ topics: ['a', 'b'] }), { type: 'TOPIC_AUTHORIZATION_FAILED' })
  native.describeTopics = () => keyed({}, { a: 'UNKNOWN_TOPIC_OR_PARTITION' })
  native.listTopics = () => keyed({ c: {}, d: {} })
  await consumer.subscribe({ topics: ['a', /c/, /e/] })
  await consumer.run()
  assert.deepEqual(calls('partitionsFor'), [])
  assert.deepEqual(calls('subscribe')[0][0], ['a', 'b', 'c'])
  assertFields(calls('consumer'), [[{ allowAutoCreateTopics: false, autoOffsetReset: 'latest' }]])
})

test('subscribe asks for a missing topic for two seconds, with clients that it closes', async (t) => {
  const { consumer, native, calls, advance } = await subscribed(t)
  t.mock.method(performance, 'now', () => Date.now())
  native.describeTopics = () => keyed({}, { b: 'UNKNOWN_TOPIC_OR_PARTITION' })
  const result = watch(consumer.subscribe({ topics: ['a', 'b'] }))
  await advance(50)
  await advance(2000)
  assert.equal(result.state, 'done')
  assert.deepEqual(calls('partitionsFor'), [['b'], ['b']])
  assert.equal(calls('close').length, 2)
  native.partitionsFor = refuse('INVALID_TOPIC_EXCEPTION')
  await assert.rejects(consumer.subscribe({ topic: 'b' }), { type: 'INVALID_TOPIC_EXCEPTION' })
  assert.equal(calls('close').length, 3)
})

test('pauses of topics and of partitions add up, and outlast a rebalance', async (t) => {
  const { consumer, paused, notify } = await running(t)
  for (const [method, partitions, expected] of [
    ['pause', undefined, [0, 1]],
    ['pause', [0], [0, 1]],
    ['resume', [0], [1]],
    ['resume', [1], []],
    ['pause', [0], [0]],
    ['pause', [1], [0, 1]],
    ['resume', undefined, []]
  ] as ['pause' | 'resume', number[] | undefined, number[]][]) {
    consumer[method]([{ topic: 'a', partitions }])
    assert.deepEqual([paused, consumer.paused()[0]?.partitions ?? []], [new Set(expected), expected])
    await notify('onRevoked')
    paused.clear()
    await notify('onAssigned')
    assert.deepEqual(paused, new Set(expected))
  }
})

for (const [code, allows, crash, runs] of [
  ['REQUEST_TIMED_OUT', true, 'KafkaJSNumberOfRetriesExceeded true', 2],
  ['REQUEST_TIMED_OUT', false, 'KafkaJSNumberOfRetriesExceeded false', 1],
  ['GROUP_AUTHORIZATION_FAILED', true, 'KafkaJSProtocolError false', 1]
] as const)
  test(`a crash by ${code} disconnects, and has ${runs} runs when restartOnFailure returns ${allows}`, async (t) => {
    const { consumer, native, failPoll, crashes, calls, advance } = await subscribed(t, {
      retry: { retries: 0, restartOnFailure: async () => allows }
    })
    const [left, closed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    Object.assign(native, { close: () => left.promise, closeAll: () => closed.promise })
    await consumer.run()
    await failPoll(code)
    assert.equal(calls('close').length, 1)
    assert.equal(calls('closeAll').length, 0)
    left.resolve()
    await advance()
    assert.deepEqual(crashes, [])
    assert.equal(calls('closeAll').length, 1)
    closed.resolve()
    await advance(99)
    assert.deepEqual(crashes, [crash])
    assert.equal(calls('consumer').length, 1)
    await advance(1)
    assert.equal(calls('consumer').length, runs)
  })

test('a restart that cannot connect is another crash', async (t) => {
  const { consumer, native, failPoll, crashes, calls, advance } = await subscribed(t, NO_RETRY)
  await consumer.run()
  native.describeCluster = refuse('NETWORK_EXCEPTION')
  await failPoll('REQUEST_TIMED_OUT')
  await advance(100)
  delete native.describeCluster
  await advance(100)
  assert.equal(crashes[1], 'KafkaJSConnectionError true')
  assert.equal(calls('consumer').length, 2)
})

for (const method of ['stop', 'disconnect'] as const)
  for (const [when, connects] of [
    ['crashes', 1],
    ['waits', 1],
    ['connects', 2]
  ] as const)
    test(`${method} prevents the restart of a consumer that ${when}`, async (t) => {
      const { consumer, native, failPoll, crashes, calls, advance } = await subscribed(t, NO_RETRY)
      await consumer.run()
      if (when === 'crashes') consumer.on(consumer.events.CRASH, consumer[method])
      native.describeCluster = consumer[method]
      await failPoll('REQUEST_TIMED_OUT')
      if (when === 'waits') await consumer[method]()
      await advance(100)
      assert.equal(crashes.length, 1)
      assert.equal(calls('consumer').length, 1)
      assert.equal(calls('admin').length, connects)
      assert.equal(calls('closeAll').length, connects)
    })

test('a crashed consumer that the application runs again does not also restart by itself', async (t) => {
  const { consumer, failPoll, calls, advance } = await subscribed(t, NO_RETRY)
  await consumer.run()
  await failPoll('REQUEST_TIMED_OUT')
  await consumer.run()
  await advance(100)
  await consumer.stop()
  assert.equal(calls('consumer').length, 2)
  assert.equal(calls('close').length, 2)
  assert.equal(calls('closeAll').length, 1)
})

test('stop ends a run that still connects or joins, and two calls emit one event', async (t) => {
  const { consumer, native, calls, advance } = await subscribed(t)
  const onStop = t.mock.fn()
  consumer.on(consumer.events.STOP, onStop)
  await consumer.disconnect()
  await Promise.all([consumer.run(), consumer.stop()])
  assert.deepEqual(calls('consumer'), [])
  delete native.subscribe
  const run = watch(consumer.run())
  await Promise.all([consumer.stop(), consumer.stop(), advance()])
  assert.equal(run.state, 'done')
  assert.equal(onStop.mock.callCount(), 1)
})

test('only a heartbeat that was sent is an event, and none follows the stop', async (t) => {
  const { consumer, native, advance } = await running(t)
  const onHeartbeat = t.mock.fn()
  consumer.on(consumer.events.HEARTBEAT, onHeartbeat)
  for (const value of [0, 1, 1, 2]) {
    if (value === 2) await consumer.stop()
    native.metrics = () => [{ name: 'heartbeat-total', value }]
    await advance(3000)
  }
  assert.equal(onHeartbeat.mock.callCount(), 1)
})

test('run waits for the join and disconnect for the connections, and a removed listener is not called', async (t) => {
  const { consumer, native, advance } = await subscribed(t)
  const onStop = t.mock.fn()
  consumer.on(consumer.events.STOP, onStop)()
  assert.throws(() => consumer.on('stop' as never, onStop), FINAL)
  native.subscribe = native.closeAll = () => new Promise(() => {})
  for (const call of [consumer.run, consumer.disconnect]) {
    const result = watch(call())
    await advance()
    assert.equal(result.state, 'pending')
    assert.equal(onStop.mock.callCount(), 0)
  }
})

test('the limits of a consumer reach the native one', async (t) => {
  const { consumer, calls } = await subscribed(t, {
    sessionTimeout: 9000,
    rebalanceTimeout: 8000,
    maxBytes: 70,
    maxBytesPerPartition: 60,
    minBytes: 5,
    maxWaitTimeInMs: 4000,
    rackId: 'r'
  })
  await consumer.run()
  assertFields(calls('consumer')[0][0], {
    sessionTimeoutMs: 9000,
    maxPollIntervalMs: 8000,
    fetchMaxBytes: 70,
    maxPartitionFetchBytes: 60,
    fetchMinBytes: 5,
    fetchMaxWaitMs: 4000,
    clientRack: 'r'
  })
})

test('a handler pauses and resumes only its own partition', async (t) => {
  const resumes: (() => void)[] = []
  const { deliver, paused } = await running(t, { eachMessage: async ({ pause }) => void resumes.push(pause()) })
  assert.deepEqual(await deliver({ 0: [0] }).then(() => [...paused]), [0])
  await deliver({ 1: [0] }).then(resumes[0])
  assert.deepEqual([...paused], [1])
})

test('an offset that is resolved after eachBatch has returned is committed', async (t) => {
  const later: (() => void)[] = []
  const { consumer, native, deliver, notify, commits } = await subscribed(t)
  await consumer.run({
    eachBatchAutoResolve: false,
    eachBatch: async ({ resolveOffset }) => void later.push(() => resolveOffset('6'))
  })
  native.consumedOffsets = () => [{ topic: 'a', partition: 0, offset: 7 }]
  await deliver({ 0: [5, 6] })

  native.consumedOffsets = () => [{ topic: 'a', partition: 0, offset: 5 }]
  later[0]()
  await deliver({})
  await notify('onRevoked')
  assert.deepEqual(commits, ['0@7'])
})

test('a rebalance commits no resolved offset of a deleted topic into its successor', async (t) => {
  const { native, deliver, finish, notify, commits } = await running(t)
  native.commitSync = refuse('REBALANCE_IN_PROGRESS')
  native.consumedOffsets = () => [{ topic: 'a', partition: 0, offset: 7 }]
  await deliver({ 0: [6] })
  await finish()

  native.commitSync = async (offsets: unknown) => commits.push(JSON.stringify(offsets))
  native.consumedOffsets = () => [{ topic: 'a', partition: 0, offset: 0 }]
  await deliver({})
  await notify('onRevoked')
  assert.deepEqual(commits, [])
})
