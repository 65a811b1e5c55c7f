// The calls of a consumer at the wrong time, and what interrupts or follows them.
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { type TestContext, test } from 'node:test'
import { decodeRecords } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { RetryTopicsRun } from '../../src/consumer/run/retry-topics.ts'
import { type Consumer, type ConsumerOptions, retryTopics, string, topic } from '../../src/index.ts'
import { A0, A1, LOST, OTHER_ID, producedBatch, refusal, watch } from '../support/scripted-brokers.ts'
import { about, assigned, batch, heartbeat, scriptedConsumer } from '../support/scripted-consumer.ts'

const BEAT = 'ConsumerGroupHeartbeat'
const [ILLEGAL, INVALID, CLOSED] = ['ILLEGAL_STATE', 'INVALID_CONFIG', 'CLIENT_CLOSED'].map((code) => ({ code }))

/** A member with partition 0, whose first fetch waits. */
async function member(t: TestContext, options?: ConsumerOptions) {
  const fixture = scriptedConsumer(t, options)
  const { brokers, consumer, poll } = fixture
  consumer.subscribe('a')
  await poll()
  await brokers.respond(BEAT, heartbeat(1, [0]))
  await poll()
  await brokers.respond(BEAT, heartbeat(1))
  return fixture
}

test('calls that do not fit the state of a consumer are refused', async (t) => {
  const { kafka, consumer, poll } = await member(t)
  assert.throws(() => consumer.assign([A1]), ILLEGAL)
  assert.throws(() => kafka.transaction(consumer, async () => {}), INVALID)
  assert.deepEqual(await Promise.all([poll(), poll()]), ['', ILLEGAL.code])
  for (const options of [
    { enableAutoCommit: true },
    { groupId: 'g', groupProtocol: 'consumer', sessionTimeoutMs: 9000 }
  ] as const)
    assert.throws(() => kafka.consumer(options), INVALID)
  const alone = kafka.consumer({ enableAutoCommit: false })
  for (const call of [() => alone.subscribe('a'), () => alone.groupMetadata(), () => alone.enforceRebalance()])
    assert.throws(call, INVALID)
  await assert.rejects(alone.poll(0), ILLEGAL)
  const manual = kafka.consumer({ groupId: 'g', enableAutoCommit: true })
  manual.assign([])
  assert.throws(() => manual.subscribe('a'), ILLEGAL)
  await manual.close()
  for (const call of [() => manual.subscribe('a'), () => manual.assign([])]) assert.throws(call, CLOSED)
})

test('a consumer leaves after each max.poll.interval.ms without a poll, and not during a long one', async (t) => {
  const { brokers, consumer, poll } = await member(t, { maxPollIntervalMs: 100 })
  void consumer.poll(250)
  await brokers.advance(250)
  await poll()
  for (let round = 0; round < 2; round++) {
    await brokers.advance(99)
    assert.equal(brokers.waiting, 'Fetch')
    await brokers.advance(1)
    await brokers.respond(BEAT)
    await poll()
    assert.deepEqual(consumer.assignment(), [])
    await brokers.respond(BEAT, heartbeat(2))
  }
})

test('a fenced commit costs the partitions, with their fetched records', async (t) => {
  const { brokers, consumer, deliver, poll } = await member(t)
  await deliver(batch(0))
  brokers.handlers.OffsetCommit = () => ({ topics: about(refusal('UNKNOWN_MEMBER_ID')) })
  await assert.rejects(consumer.commitSync())
  assert.equal(await poll(), '')
  assert.deepEqual(consumer.assignment(), [])
})

for (const [end, expected] of [
  ['time', 'done'],
  ['wakeup', 'WAKEUP'],
  ['signal', 'stopped'],
  ['refusal', 'INVALID_GROUP_ID'],
  ['close', 'done']
])
  test(`a poll that waits for its join is ended by a ${end}`, async (t) => {
    const { brokers, consumer } = scriptedConsumer(t, { groupProtocol: 'classic' })
    const stop = new AbortController()
    consumer.subscribe('a')
    const polled = watch(consumer.poll({ timeoutMs: 100, signal: stop.signal }))
    await brokers.advance(99)
    assert.equal(polled.state, 'pending')
    if (end === 'wakeup' || end === 'close') consumer[end]()
    if (end === 'signal') stop.abort('stopped')
    if (end === 'refusal') await brokers.respond('JoinGroup', refusal('INVALID_GROUP_ID'))
    await brokers.advance(end === 'time' ? 1 : 0)
    assert.deepEqual([polled.state, getEventListeners(stop.signal, 'abort')], [expected, []])
  })

test('calls leave no listener on their signal, and do nothing with one that has aborted', async (t) => {
  const { brokers, consumer, deliver, poll, commits } = await assigned(t)
  const stop = new AbortController()
  const { signal } = stop
  await consumer.committed([A0], { signal })
  await Promise.all([consumer.poll({ signal, timeoutMs: 1 }), brokers.advance(1)])
  assert.deepEqual(getEventListeners(signal, 'abort'), [])
  await deliver(batch(0))
  stop.abort(LOST)
  await assert.rejects(consumer.poll({ signal }), LOST)
  await assert.rejects(consumer.commitSync(undefined, { signal }), LOST)
  assert.deepEqual([commits(), await poll()], [[], '0'])
  await deliver(batch(1))
  await consumer.run(undefined, () => assert.fail(), { signal })
  assert.deepEqual(consumer.assignment(), [])
})

test('unsubscribe waits for the coordinator, and so does a close during it', async (t) => {
  const { brokers, consumer } = await member(t)
  const results = [watch(consumer.unsubscribe())]
  assert.throws(() => consumer.subscribe('a'), ILLEGAL)
  await brokers.advance(0)
  results.push(watch(consumer.close()))
  await brokers.advance(0)
  assert.equal(results.map(({ state }) => state).join(), 'pending,pending')
  await brokers.respond(BEAT)
  assert.equal(results.map(({ state }) => state).join(), 'done,done')
  assert.equal(brokers.pendingTimers, 0)
})

test('the deadline of an unsubscribe does not end later calls', async (t) => {
  const { brokers, consumer } = await member(t)
  await Promise.all([consumer.unsubscribe({ timeoutMs: 10 }), brokers.advance(10)])
  assert.equal((await consumer.committed([A0])).get('a-0')?.offset, 0)
})

test('the close of a Kafka object waits for its consumers before it closes its producers', async (t) => {
  const interceptor = { onCommit: () => assert.fail('this has no effect'), close: t.mock.fn() }
  const { brokers, kafka, consumer } = await assigned(t, { interceptorClasses: [interceptor] })
  const producer = kafka.producer({ enableIdempotence: false })
  delete brokers.handlers.OffsetCommit
  const polled = watch(consumer.poll(5000))
  await brokers.advance(0)
  const closed = watch(kafka.close())
  await brokers.advance(0)
  const sent = watch(producer.send('a', { partition: 0, value: 'v' }))
  await brokers.respond('OffsetCommit')
  assert.equal(polled.state, 'done')
  assert.equal(closed.state, 'pending')
  assert.equal(interceptor.close.mock.callCount(), 1)
  await brokers.respond('Produce', { responses: [{ name: 'a', partitionResponses: [{}] }] })
  assert.equal(sent.state, 'done')
  assert.equal(closed.state, 'done')
  assert.equal(brokers.pendingTimers, 0)
})

for (const [what, expected] of [
  ['breaks', '0@1,1@5'],
  ['seeks', '0@0,1@5'],
  ['commits', '0@2,1@5'],
  ['commits all', '0@3,1@7'],
  ['commits an earlier offset', '0@1,1@5']
])
  test(`a loop over a poll that ${what} at its second record leaves the group at ${expected}`, async (t) => {
    const { brokers, consumer, deliver, commits } = await assigned(t, {}, [A0, A1])
    brokers.handlers.OffsetCommit = () => ({ topics: about(refusal('INVALID_REQUEST')) })
    await deliver(batch(0, 'kkk'), batch(5, 'kk'))
    const records = (await consumer.poll(0))[Symbol.iterator]()
    records.next()
    records.next()
    if (what === 'seeks') consumer.seek(A0, 0)
    records.return()
    if (what.startsWith('commits'))
      consumer.commitAsync(what === 'commits all' ? undefined : [{ ...A0, offset: what === 'commits' ? 2 : 0 }])
    await consumer.close()
    assert.equal(commits().at(-1), expected)
  })

test('records from before a seek finish none of those that are read again', async (t) => {
  const { consumer, deliver } = await assigned(t)
  await deliver(batch(0, 'kkk'))
  const stream = consumer.stream(undefined, { ack: 'manual' })
  const next = async () => (await stream.next()).value
  const [first, second] = [await next(), await next()]
  second?.ack()
  consumer.seek(A0, 0)
  await deliver()
  await deliver(batch(0, 'kkk'))
  for (const [record, offset] of [
    [first, 0],
    [await next(), 1]
  ] as const) {
    record?.ack()
    assert.equal(consumer.consumedOffsets()[0].offset, offset)
  }
  await stream[Symbol.asyncDispose]()
  assert.equal(await consumer.position(A0), 1)
  assert.equal(await next(), undefined)
  await deliver()
  await deliver(batch(1))
  await consumer.poll(0)
  assert.equal(consumer.consumedOffsets()[0].offset, 2)
})

test('a stream that its signal ends has committed by then', async (t) => {
  const { brokers, consumer } = await assigned(t)
  delete brokers.handlers.OffsetCommit
  const stop = new AbortController()
  const next = watch(consumer.stream(undefined, { signal: stop.signal }).next())
  stop.abort()
  await brokers.advance(0)
  assert.equal(next.state, 'pending')
  await brokers.respond('OffsetCommit')
  assert.equal(next.value?.done, true)
})

test('records wait for all that their deserializer loads, 16 at a time', async (t) => {
  const loads: (() => void)[] = []
  const load = () => new Promise<void>((_, reject) => loads.push(reject))
  const { brokers, consumer, deliver, poll } = await assigned(t, {
    valueDeserializer: { load, deserialize: (bytes) => bytes }
  })
  await deliver(batch(0, 'k'.repeat(17)))
  const polled = watch(poll())
  for (const count of [16, 1]) {
    await brokers.advance(0)
    assert.equal(loads.length, count)
    assert.equal(polled.state, 'pending')
    for (const fail of loads.splice(0)) fail()
  }
  await brokers.advance(0)
  assert.equal(polled.state, 'done')
  assert.equal(consumer.consumedOffsets()[0].offset, 17)
  await consumer.close()
  assert.equal(brokers.pendingTimers, 0)
})

function addRetryTopic({ topics, handlers }: ReturnType<typeof scriptedConsumer>['brokers']): void {
  topics['a.retry.1'] = { leaders: [1, 1] }
  handlers.DescribeTopicPartitions = () => ({ topics: [{ name: 'a.retry.1', partitions: [] }] })
}

for (const [event, expected] of [
  ['TOPIC_ALREADY_EXISTS', 'pending'],
  ['POLICY_VIOLATION', 'POLICY_VIOLATION'],
  ['a signal', 'done'],
  ['a close', 'done']
] as const)
  test(`a run that meets ${event} while it creates its retry topics is ${expected}`, async (t) => {
    const { brokers, consumer } = scriptedConsumer(t)
    const stop = new AbortController()
    const run = watch(
      consumer.run('a', () => {}, { signal: stop.signal, retry: retryTopics({ delaysMs: [1], create: true }) })
    )
    await brokers.advance(0)
    assert.deepEqual(consumer.subscription(), [])
    if (event === 'TOPIC_ALREADY_EXISTS') addRetryTopic(brokers)
    if (event === 'a signal') stop.abort()
    else if (event === 'a close') await consumer.close()
    else await brokers.respond('CreateTopics', { topics: [{ name: 'a.retry.1', ...refusal(event) }] })
    await brokers.advance(0)
    assert.deepEqual([run.state, consumer.subscription()], [expected, expected === 'pending' ? ['a', 'a.retry.1'] : []])
  })

for (const create of [true, false])
  test(`the retry topics of a topic that appears later are ${create ? 'created with its first failure' : 'not created unasked'}`, async (t) => {
    const { brokers, consumer, deliver } = scriptedConsumer(t)
    const { a } = brokers.topics
    delete brokers.topics.a
    void consumer.run('a', () => assert.fail(), { retry: retryTopics({ delaysMs: [1], create }) })
    await brokers.advance(0)
    brokers.topics.a = a
    await brokers.respond(BEAT, heartbeat(1, [0]))
    await deliver(batch(0))
    assert.equal(brokers.count('CreateTopics'), Number(create))
  })

test('a record of a retry topic waits at most its delay, and the end of the run ends that wait', async (t) => {
  const { brokers, consumer, deliver, commits } = scriptedConsumer(t)
  brokers.topics.origin = { topicId: OTHER_ID, leaders: [1] }
  brokers.handlers[BEAT] = ({ memberEpoch }) => heartbeat(1, memberEpoch === 0 ? [0] : undefined)
  const stop = new AbortController()
  const handler = t.mock.fn()
  const run = consumer.run('origin', handler, {
    signal: stop.signal,
    retry: retryTopics({ delaysMs: [50], topic: () => 'a' })
  })
  const record = { key: null, value: 'v', timestamp: 1, headers: [{ key: 'retry.due.ms', value: String(2 ** 50) }] }
  await deliver(batch(0, '', { records: [record, record] }))
  for (const [waitMs, count] of [
    [49, 0],
    [1, 1]
  ]) {
    await brokers.advance(waitMs)
    assert.equal(handler.mock.callCount(), count)
  }
  stop.abort()
  await run
  consumer.subscribe('origin')
  assert.deepEqual(consumer.subscription(), ['origin'])
  await Promise.all([consumer.close(), brokers.advance(0)])
  assert.deepEqual(commits(), ['0@1'])
  assert.equal(brokers.pendingTimers, 0)
})

for (const way of ['poll', 'run'] as const)
  test(`a close ends a ${way} whose records wait for their deserializer, and does not commit them`, async (t) => {
    const { brokers, consumer, deliver, commits } = await assigned(t, {
      valueDeserializer: { load: () => new Promise(() => {}), deserialize: (bytes) => bytes }
    })
    for (const offset of [0, 1]) await deliver(batch(offset))
    const handler = t.mock.fn()
    const reading = watch(
      way === 'run'
        ? consumer.run(undefined, handler)
        : consumer.poll().then((records) => records.toArray().forEach(handler))
    )
    await brokers.advance(0)
    const [{ offset }] = consumer.consumedOffsets()
    await Promise.all([consumer.close(), brokers.advance(0)])
    assert.equal(offset, 0)
    assert.deepEqual(commits(), ['0@0'])
    assert.equal(reading.state, 'done')
    assert.equal(handler.mock.callCount(), 0)
    assert.equal(brokers.pendingTimers, 0)
  })

/** The records 0 and 1 of partition 0, and 5 of partition 1, have arrived. Their deserializer loads until `loaded`. */
async function loading(t: TestContext) {
  const { promise, resolve } = Promise.withResolvers<void>()
  const valueDeserializer = { load: () => promise, deserialize: (bytes: Buffer) => bytes }
  const fixture = await assigned(t, { valueDeserializer }, [A0, A1])
  await fixture.deliver(batch(0), batch(5))
  await fixture.deliver(batch(1))
  return { ...fixture, loaded: resolve }
}

for (const [call, act, polled, offsets] of [
  ['seek', (consumer) => consumer.seek(A0, 9), '5', '0@9,1@6'],
  ['seekToEnd', (consumer) => consumer.seekToEnd([A0]), '5', '1@6'],
  ['pause', (consumer) => consumer.pause([A0]), '5', '0@0,1@6'],
  ['assign', (consumer) => consumer.assign([A0]), '0 1', '0@2'],
  ['wakeup', (consumer) => consumer.wakeup(), 'WAKEUP', '0@0,1@5']
] satisfies [string, (consumer: Consumer) => void, string, string][])
  test(`${call} also applies to records that wait for their deserializer`, async (t) => {
    const { brokers, consumer, poll, deliver, loaded, fetching } = await loading(t)
    const result = poll()
    await brokers.advance(0)
    assert.equal(await consumer.position(A0), 0)
    act(consumer)
    if (call === 'seek') assert.equal(consumer.consumedOffsets()[0].offset, 9)
    loaded()
    assert.equal(await result, polled)
    assert.equal(String(consumer.consumedOffsets().map(({ partition, offset }) => `${partition}@${offset}`)), offsets)
    await deliver()
    assert.equal(fetching(), call === 'pause' ? '1@6' : offsets)
  })

test('a run that is stopped gives its handler no record whose deserializer is not ready', async (t) => {
  const { brokers, consumer, commits } = await loading(t)
  const [stop, handler] = [new AbortController(), t.mock.fn()]
  const run = watch(consumer.run(undefined, handler, { signal: stop.signal }))
  await brokers.advance(0)
  stop.abort()
  await brokers.advance(0)
  assert.equal(run.state, 'done')
  assert.equal(handler.mock.callCount(), 0)
  assert.deepEqual(commits(), ['0@0,1@5'])
})

for (const [breaksAt, expected] of [
  [1, '0@1,1@5'],
  [5, '0@2,1@5'],
  [2, '0@2,1@6'],
  [3, '0@3,1@6'],
  [undefined, '0@4,1@6']
] as const)
  test(`a loop over the records of two responses that breaks at offset ${breaksAt} commits ${expected}`, async (t) => {
    const { consumer, deliver, commits } = await assigned(t, {}, [A0, A1])
    await deliver(batch(0, 'kk'), batch(5))
    await deliver(batch(2, 'kk'))
    for (const { offset } of await consumer.poll(0)) if (offset === breaksAt) break
    await consumer.close()
    assert.deepEqual(commits(), [expected])
  })

for (const offset of [1, 2, 3, 4])
  test(`close adds nothing to a commit of the offset ${offset} within the records of two responses`, async (t) => {
    const { consumer, deliver, poll, commits } = await assigned(t)
    for (const first of [0, 2]) await deliver(batch(first, 'kk'))
    await poll()
    await consumer.commitSync([{ ...A0, offset }])
    await consumer.close()
    assert.deepEqual(commits(), [`0@${offset}`])
  })

test('each resume wakes a waiting poll', async (t) => {
  const { brokers, consumer, deliver } = await assigned(t)
  for (const offset of [0, 1]) {
    await deliver(batch(offset))
    consumer.pause([A0])
    const polled = watch(consumer.poll())
    await brokers.advance(0)
    consumer.resume([A0])
    await brokers.advance(0)
    assert.equal(polled.value?.count, 1)
  }
})

test('the offsets of a log are requested with the isolation level of the consumer', async (t) => {
  const { brokers, consumer } = await assigned(t, { isolationLevel: 'read_committed' })
  const found = { offset: 4, timestamp: 8, leaderEpoch: 3 }
  brokers.handlers.ListOffsets = () => ({ topics: about(found, { offset: -1 }) })
  const times = [A0, A1].map((each) => ({ ...each, timestamp: 7 }))
  for (const [call, timestamp, expected] of [
    [() => consumer.beginningOffsets([A0]), -2, [4]],
    [() => consumer.endOffsets([A0]), -1, [4]],
    [() => consumer.offsetsForTimes(times), 7, [found, undefined]]
  ] as const) {
    assert.deepEqual([...(await call()).values()], expected)
    assert.partialDeepStrictEqual(brokers.last('ListOffsets'), {
      isolationLevel: 1,
      topics: [{ partitions: [{ timestamp }] }]
    })
  }
})

test('a call that waits for the position of a partition ends with its assignment', async (t) => {
  const { brokers, consumer } = await assigned(t)
  consumer.seekToBeginning()
  const position = watch(consumer.position(A0))
  consumer.assign([])
  await brokers.advance(50)
  assert.notEqual(position.state, 'pending')
})

test('a listener commits during an unsubscribe despite a wakeup, and its error does not reach later polls', async (t) => {
  const { brokers, consumer, poll, commits } = await member(t, { enableAutoCommit: false })
  consumer.subscribe('a', { onRevoked: () => consumer.commitSync().then(() => assert.fail()) })
  brokers.handlers[BEAT] = () => heartbeat(1)
  consumer.wakeup()
  await consumer.unsubscribe()
  consumer.assign([])
  assert.deepEqual([commits(), await poll(), await poll()], [['0@0'], 'WAKEUP', ''])
})

test('the commit of a listener ends with the deadline of an unsubscribe', async (t) => {
  const { brokers, consumer } = await member(t, { enableAutoCommit: false })
  delete brokers.handlers.OffsetCommit
  consumer.subscribe('a', { onRevoked: () => consumer.commitSync() })
  await Promise.all([consumer.unsubscribe({ timeoutMs: 10 }), brokers.advance(10)])
  assert.equal(brokers.waiting, 'Fetch')
})

test('a close commits before it leaves the group, with the identity of the member', async (t) => {
  const { brokers, consumer } = await member(t, { groupInstanceId: 'i' })
  const { memberId, instanceId } = brokers.last(BEAT)
  assertFields([instanceId, brokers.last('OffsetFetch').groups], ['i', [{ memberId, memberEpoch: 1 }]])
  delete brokers.handlers.OffsetCommit
  void consumer.close({ leaveGroup: true })
  await brokers.advance(0)
  assert.equal(brokers.waiting, 'Fetch OffsetCommit')
  await brokers.respond('OffsetCommit')
  assertFields(
    [brokers.last('OffsetCommit'), brokers.last(BEAT)],
    [
      { memberId, groupInstanceId: 'i', generationIdOrMemberEpoch: 1 },
      { memberId, memberEpoch: -1 }
    ]
  )
})

test('a classic member repeats a commit that has met a rebalance', async (t) => {
  const { brokers, consumer } = scriptedConsumer(t, { groupProtocol: 'classic' })
  consumer.subscribe('a')
  void consumer.poll()
  await brokers.respond('JoinGroup', { generationId: 3, memberId: 'm', protocolName: 'range' })
  delete brokers.handlers.OffsetCommit
  void consumer.commitSync([{ ...A0, offset: 1 }])
  await brokers.respond('OffsetCommit', { topics: about(refusal('REBALANCE_IN_PROGRESS')) })
  await brokers.expectRetry('OffsetCommit')
})

test('a topic keeps its deserializer after a new subscription, until it is revoked', async (t) => {
  const { consumer, deliver } = await member(t)
  consumer.subscribe(topic('a', { value: string() }))
  consumer.subscribe('b')
  await deliver(batch(0))
  assert.equal((await consumer.poll(0)).toArray()[0].value, 'v')
})

for (const allowAutoCreateTopics of [true, false])
  test(`subscribe and partitionsFor follow allow.auto.create.topics=${allowAutoCreateTopics}`, async (t) => {
    const { brokers, consumer } = scriptedConsumer(t, { allowAutoCreateTopics })
    for (const call of [() => consumer.subscribe('a'), () => watch(consumer.partitionsFor('b'))]) {
      call()
      await brokers.advance(0)
      assert.equal(brokers.last('Metadata').allowAutoTopicCreation, allowAutoCreateTopics)
    }
  })

test('the leader of a classic group joins again when a topic of another member grows', async (t) => {
  const { brokers, consumer } = scriptedConsumer(t, { groupProtocol: 'classic', metadataMaxAgeMs: 500 })
  brokers.topics.b = { leaders: [1] }
  consumer.subscribe('a')
  void consumer.poll(5000)
  // Version 0, the topic `b`, and no user data.
  const members = [{ memberId: 'n', metadata: Buffer.from('000000000001000162ffffffff', 'hex') }]
  await brokers.respond('JoinGroup', { generationId: 1, memberId: 'm', leader: 'm', protocolName: 'range', members })
  await brokers.respond('SyncGroup')
  for (const joins of [1, 2]) {
    await brokers.advance(1000)
    assert.equal(brokers.count('JoinGroup'), joins)
    brokers.topics.b.leaders.push(1)
  }
})

test('retry topics have as many partitions and replicas as their topic', async (t) => {
  const { brokers, consumer } = scriptedConsumer(t)
  const topics = about(...Array(3).fill({ replicaNodes: [1, 2] }))
  brokers.handlers.Metadata = (body) => ({ ...brokers.metadata(body), topics })
  void consumer.run('a', () => {}, { retry: retryTopics({ delaysMs: [1], create: true }) })
  await brokers.advance(0)
  assertFields(brokers.last('CreateTopics').topics, [{ numPartitions: 3, replicationFactor: 2 }])
})

test('a second retry keeps the partition of the original record', async (t) => {
  const { brokers, consumer, deliver } = scriptedConsumer(t)
  brokers.topics.b = { leaders: [1] }
  void consumer.run('origin', () => assert.fail(), {
    retry: retryTopics({ delaysMs: [0, 0], topic: (_, attempt) => 'ab'[attempt - 1] })
  })
  await brokers.respond(BEAT, heartbeat(1, [0]))
  const headers = ['partition', 'offset'].map((name) => ({ key: `retry.original.${name}`, value: Buffer.from('7') }))
  await deliver(batch(0, '', { records: [{ key: null, value: 'v', timestamp: 1, headers }] }))
  await brokers.respond('InitProducerId')
  assert.partialDeepStrictEqual(decodeRecords(producedBatch(brokers.last('Produce')))[0].headers, headers)
})

test('the next retry creates the retry topics again after a failure, and not after a success', async (t) => {
  const { brokers, consumer, deliver } = await assigned(t)
  const [record] = await deliver(batch(0)).then(() => consumer.poll(0))
  const retries = new RetryTopicsRun(brokers.cluster(), 'g', retryTopics({ delaysMs: [1], create: true }))
  const retry = () => retries.createCopy(record, LOST, 1).then(Boolean, ({ code }) => code)
  const codes = ['POLICY_VIOLATION', 'TOPIC_ALREADY_EXISTS', 'INVALID_REQUEST'] as const
  addRetryTopic(brokers)
  brokers.handlers.CreateTopics = () => ({
    topics: [{ name: 'a.retry.1', ...refusal(codes[brokers.count('CreateTopics') - 1]) }]
  })
  assert.deepEqual([await retry(), await retry(), await retry()], [codes[0], true, true])
})
