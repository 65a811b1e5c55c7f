import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Subscriber } from '../../../src/consumer/group/subscriber.ts'
import { A0, BACKOFF_MS, failure, refusal, ScriptedBrokers } from '../../support/scripted-brokers.ts'

function start(t: TestContext, assigned: string[] = []) {
  const brokers = new ScriptedBrokers(t)
  const events: string[] = []
  const cluster = brokers.cluster({ metadataMaxAgeMs: 60_000 })
  const subscriber = new Subscriber({
    cluster,
    allowsCreation: false,
    excludesInternal: true,
    metadataMaxAgeMs: 5000,
    assignedTopics: () => assigned,
    onSubscription: ({ topics, regex }) => events.push(regex ?? `[${topics}]`),
    onMetadata() {},
    onError: ({ code }) => events.push(code)
  })
  const requestsWithin = async (ms: number) => {
    const before = brokers.count('Metadata')
    await brokers.advance(ms)
    return brokers.count('Metadata') - before
  }
  return { brokers, cluster, subscriber, events, requestsWithin }
}

test('a topic is requested with growing pauses until all its partitions have leaders', async (t) => {
  const { brokers, subscriber, requestsWithin } = start(t)
  subscriber.subscribe(['a', 'b'])
  assert.equal(await requestsWithin(0), 1)
  subscriber.refresh('b')
  assert.equal(await requestsWithin(BACKOFF_MS), 0)
  brokers.topics.b = { leaders: [1, -1] }
  assert.equal(await requestsWithin(300), 1)
  brokers.topics.b.leaders = [1, 0]
  assert.equal(await requestsWithin(10_000), 1)
  assert.deepEqual(brokers.last('Metadata'), { topics: [{ name: 'b' }], allowAutoTopicCreation: false })
})

test('a missing topic is no longer requested after the subscription has changed', async (t) => {
  const { subscriber, requestsWithin } = start(t)
  for (const topic of ['missing', 'a']) {
    subscriber.subscribe(topic)
    assert.equal(await requestsWithin(0), 1)
  }
  assert.equal(await requestsWithin(10_000), 0)
})

test('an assigned topic is requested only while its partitions are unknown', async (t) => {
  const { brokers, subscriber, requestsWithin } = start(t, ['a'])
  brokers.topics.a.leaders = []
  subscriber.assign([A0])
  assert.equal(await requestsWithin(0), 1)
  brokers.topics.a.leaders = [1]
  for (const count of [1, 0]) {
    subscriber.refreshMissing()
    subscriber.assign([A0])
    assert.equal(await requestsWithin(0), count)
  }
})

for (const code of ['TOPIC_AUTHORIZATION_FAILED', 'INVALID_TOPIC_EXCEPTION'] as const)
  test(`${code} is reported once`, async (t) => {
    const { brokers, subscriber, events } = start(t)
    brokers.topics.b = { leaders: [], ...refusal(code) }
    subscriber.subscribe(['a', 'b'])
    await brokers.advance(10_000)
    assert.deepEqual(events, ['[a,b]', code])
  })

test('failed requests are repeated, and only a final error is reported', async (t) => {
  const { brokers, cluster, subscriber, events } = start(t)
  const errors = [failure('REQUEST_TIMED_OUT'), failure('SASL_AUTHENTICATION_FAILED')]
  t.mock.method(cluster, 'metadata', () => Promise.reject(errors.shift()), { times: 2 })
  subscriber.subscribe('a')
  await brokers.advance(BACKOFF_MS)
  assert.equal(errors.length, 1)
  await brokers.advance(1000)
  assert.deepEqual(events, ['[a]', 'SASL_AUTHENTICATION_FAILED'])
  assert.equal(brokers.count('Metadata'), 1)
})

test('a pattern replaces the subscription even if nothing matches, and then finds the readable topics', async (t) => {
  const { brokers, subscriber, events } = start(t)
  for (const to of ['a', /b/g]) {
    subscriber.subscribe(to)
    await brokers.advance(0)
  }
  const leaders = [1]
  Object.assign(brokers.topics, {
    b2: { leaders },
    b1: { leaders },
    b3: { leaders, isInternal: true },
    b4: { leaders, ...refusal('TOPIC_AUTHORIZATION_FAILED') }
  })
  await brokers.advance(10_000)
  assert.deepEqual(events, ['[a]', '[]', '[b1,b2]'])
})

test('a pattern that follows a subscription whose request is in flight is matched without a long wait', async (t) => {
  const { brokers, subscriber, events } = start(t)
  brokers.topics.b = { leaders: [1] }
  subscriber.subscribe('a')
  subscriber.subscribe(/b/)
  await brokers.advance(BACKOFF_MS)
  assert.deepEqual(events, ['[a]', '[b]'])
})

for (const end of ['unsubscribe', 'close', 'subscribe'] as const)
  test(`all topics are no longer requested after ${end} has ended a pattern`, async (t) => {
    const { brokers, subscriber, requestsWithin } = start(t)
    subscriber.subscribe(/a/)
    await brokers.advance(0)
    subscriber[end]({ regex: 'b' })
    assert.equal(brokers.pendingTimers, end === 'close' ? 0 : 1)
    if ((await requestsWithin(60_000)) > 0) assert.deepEqual(brokers.last('Metadata').topics, [])
  })

for (const end of ['close', 'unsubscribe'] as const)
  test(`a response after ${end} is not matched, and no request follows it`, async (t) => {
    const { brokers, subscriber, events } = start(t)
    delete brokers.handlers.Metadata
    subscriber.subscribe(/a/)
    subscriber[end]()
    await brokers.respond('Metadata', brokers.metadata({ topics: null }))
    await brokers.advance(10_000)
    assert.deepEqual(events, [])
    assert.equal(brokers.waiting, '')
  })

test('an outdated topic of a pattern is requested at once, and matches that cannot be expanded are an error', async (t) => {
  const { brokers, subscriber, events } = start(t)
  subscriber.subscribe(/./, (names) => (names.length > 1 ? assert.fail(failure('INVALID_CONFIG')) : names))
  await brokers.advance(0)
  brokers.topics.b = { leaders: [1] }
  subscriber.refresh('a')
  await brokers.advance(0)
  assert.deepEqual(events, ['[a]', 'INVALID_CONFIG'])
  assert.deepEqual(subscriber.topics, ['a'])
})

test('a pattern finds a topic that replaces another, and one for the coordinator is passed on', async (t) => {
  const { brokers, subscriber, events } = start(t)
  subscriber.subscribe(/./)
  await brokers.advance(0)
  delete brokers.topics.a
  brokers.topics.b = { leaders: [1] }
  await brokers.advance(5000)
  subscriber.subscribe({ regex: 'c.*' })
  assert.deepEqual(events, ['[a]', '[b]', 'c.*'])
})

test('an assigned topic that is missing is requested again', async (t) => {
  const { subscriber, requestsWithin } = start(t, ['b'])
  subscriber.assign([{ topic: 'b', partition: 0 }])
  assert.equal(await requestsWithin(300), 2)
})
