// The three requests that find a position, when they fail or are overtaken.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { ListOffsetsRequest } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import type { ConsumerOptions } from '../../../src/index.ts'
import { A0, A1, BACKOFF_MS, failure, LOST, OTHER_ID, refusal, watch } from '../../support/scripted-brokers.ts'
import { about, assigned, batch, committed, scriptedConsumer } from '../../support/scripted-consumer.ts'

const EPOCHS = 'OffsetForLeaderEpoch'

/** The request waits. A position that is validated has offset 9 and epoch 0. */
async function asking(t: TestContext, api: string, options: ConsumerOptions = {}, leader = 1) {
  const fixture = scriptedConsumer(t, options)
  const { brokers, consumer } = fixture
  brokers.topics.a.leaders = [leader]
  delete brokers.handlers.OffsetFetch
  await consumer.listTopics()
  consumer.assign([A0])
  if (api !== 'OffsetFetch')
    await brokers.respond(
      'OffsetFetch',
      committed({ committedOffset: api === EPOCHS ? 9 : -1, committedLeaderEpoch: 0 })
    )
  // A reset to the end first looks for the group's start notes, and then asks whether the group has read the topic.
  if (api === 'ListOffsets' && brokers.waiting === 'OffsetFetch') await brokers.respond('OffsetFetch', committed())
  if (brokers.waiting.includes('ListOffsets') && brokers.waiting.includes('OffsetFetch'))
    await brokers.respond('OffsetFetch', committed())
  await brokers.advance(0)
  const respond = (offset: number, more = {}) => {
    const partition = { offset, committedOffset: offset, endOffset: offset, leaderEpoch: 0, ...more }
    return brokers.respond(api, { topics: about(partition), ...committed(partition) })
  }
  return { ...fixture, respond }
}

for (const api of ['OffsetFetch', 'ListOffsets', EPOCHS]) {
  test(`${api} is repeated after a back-off, and only its final error is reported`, async (t) => {
    const { brokers, consumer, respond, poll } = await asking(t, api)
    const position = watch(consumer.position(A0))
    await respond(0, refusal('TOPIC_AUTHORIZATION_FAILED'))
    await brokers.expectRetry(api)
    assert.equal(api === EPOCHS ? await poll() : position.state, 'TOPIC_AUTHORIZATION_FAILED')
    await brokers.respond(api, LOST)
    await brokers.expectRetry(api)
    assert.equal(await poll(), '')
    await respond(5)
    assert.equal(await consumer.position(A0), 5)
    assert.equal(brokers.waiting, 'Fetch')
  })

  test(`the response to ${api} does not undo a later seek`, async (t) => {
    const { brokers, consumer, respond, poll, fetching } = await asking(t, api)
    if (api === 'ListOffsets') consumer.seekToBeginning()
    else consumer.seek(A0, { offset: 7, leaderEpoch: api === EPOCHS ? 0 : -1 })
    await respond(3)
    await poll()
    if (api !== 'OffsetFetch') await respond(7)
    assert.equal(await consumer.position(A0), 7)
    assert.equal(fetching(), '0@7')
    assert.equal(brokers.waiting, 'Fetch')
  })

  for (const isBackingOff of [false, true])
    test(`a close during ${isBackingOff ? 'the back-off of ' : ''}${api} leaves no timer`, async (t) => {
      const { brokers, consumer, respond } = await asking(t, api)
      if (isBackingOff) await respond(0, refusal('TOPIC_AUTHORIZATION_FAILED'))
      await Promise.all([consumer.close(), brokers.advance(0)])
      assert.equal(brokers.pendingTimers, 0)
    })
}

for (const api of ['OffsetFetch', EPOCHS])
  test(`the response to ${api} about a removed partition is not an error`, async (t) => {
    const { consumer, respond, poll } = await asking(t, api, { autoOffsetReset: 'none' })
    consumer.assign([])
    await respond(-1)
    assert.equal(await poll(), '')
  })

for (const api of ['ListOffsets', EPOCHS])
  test(`${api} waits for a leader, and follows it after each failure`, async (t) => {
    const { brokers } = await asking(t, api, {}, -1)
    for (const [at, response] of [undefined, { topics: about(refusal('NOT_LEADER_OR_FOLLOWER')) }, LOST].entries()) {
      brokers.topics.a.leaders = [2 - (at % 2)]
      if (response) await brokers.respond(api, response)
      await brokers.advance(1000)
    }
    assert.deepEqual(
      brokers.requests(api).map(({ nodeId }) => nodeId),
      [2, 1, 2]
    )
  })

for (const [what, response, next] of [
  ['is too old', failure('UNSUPPORTED_VERSION'), 'Fetch'],
  ['has all records', { topics: about({ endOffset: 9, leaderEpoch: 0 }) }, 'Fetch'],
  ['does not know the epoch', { topics: about({ endOffset: 9, leaderEpoch: -1 }) }, 'ListOffsets'],
  ['omits the partition', {}, '']
] as const)
  test(`a leader that ${what} is not asked to validate again with the next metadata`, async (t) => {
    const { brokers, consumer } = await asking(t, EPOCHS)
    await brokers.respond(EPOCHS, response)
    await Promise.all([consumer.listTopics(), brokers.advance(0)])
    assert.equal(brokers.waiting, next)
    if (next === '') await brokers.expectRetry(EPOCHS)
  })

test('a leader without an epoch validates nothing', async (t) => {
  const { brokers, fetching } = await asking(t, EPOCHS, {}, -1)
  Object.assign(brokers.topics.a, { leaders: [1], epoch: -1 })
  await brokers.advance(1000)
  assert.equal(fetching(), '0@9')
})

test('a time without a record means the end, and an unknown end is asked for after a back-off', async (t) => {
  const { brokers, respond } = await asking(t, 'ListOffsets', {
    autoOffsetReset: 'by_duration:PT1S',
    isolationLevel: 'read_committed'
  })
  await respond(-1)
  await respond(-1)
  await brokers.expectRetry('ListOffsets')
  assertFields(brokers.last('ListOffsets'), {
    isolationLevel: 1,
    topics: [{ partitions: [{ timestamp: -1 }] }]
  })
})

test('without a reset strategy, a recreated topic is not read from the old position', async (t) => {
  const { brokers, consumer, deliver, poll } = await assigned(t, { autoOffsetReset: 'none' })
  await deliver(batch(0))
  brokers.topics.a.topicId = OTHER_ID
  brokers.handlers.OffsetFetch = () => ({
    groups: [{ groupId: 'g', topics: [{ ...about({ committedOffset: -1 })[0], topicId: OTHER_ID }] }]
  })
  await Promise.all([consumer.listTopics(), brokers.advance(BACKOFF_MS)])
  assert.equal(await poll(), 'NO_OFFSET_FOR_PARTITION')
  assert.deepEqual(consumer.consumedOffsets(), [])
})

/** Finds the position 3 without a fetch, and then learns that the topic has another id. */
async function recreateBeforeFetch({ brokers, consumer, respond }: Awaited<ReturnType<typeof asking>>) {
  consumer.pause([A0])
  await respond(3, { committedLeaderEpoch: -1 })
  assert.equal(await consumer.position(A0), 3)

  brokers.topics.a.topicId = OTHER_ID
  await consumer.listTopics()
  await brokers.advance(0)
}

for (const [api, autoOffsetReset] of [
  ['ListOffsets', 'earliest'],
  ['ListOffsets', 'latest'],
  ['OffsetFetch', 'latest']
] as const)
  test(`a position from ${api} with ${autoOffsetReset} is not used in a recreated topic, even before a fetch`, async (t) => {
    const fixture = await asking(t, api, { autoOffsetReset })
    await recreateBeforeFetch(fixture)
    assert.deepEqual(fixture.consumer.consumedOffsets(), [])
    assertFields(fixture.brokers.last('ListOffsets'), { topics: [{ partitions: [{ timestamp: -2 }] }] })
  })

test('seekToEnd keeps the end that it has found, although the known topic id was outdated', async (t) => {
  const fixture = await asking(t, 'ListOffsets')
  fixture.consumer.seekToEnd()
  await fixture.respond(1)
  await recreateBeforeFetch(fixture)
  assertFields(fixture.consumer.consumedOffsets(), [{ offset: 3 }])
})

test('a leader that a fetch has named validates the position first, even while metadata is slow', async (t) => {
  const { brokers, deliver, poll } = await assigned(t)
  await deliver(batch(0, 'k', { partitionLeaderEpoch: 1 }))
  await poll()
  delete brokers.handlers.Metadata
  await deliver({ ...refusal('NOT_LEADER_OR_FOLLOWER'), currentLeader: { leaderId: 2, leaderEpoch: 2 } })
  await brokers.advance(BACKOFF_MS)
  await poll()
  await brokers.advance(0)
  assert.equal(brokers.waiting, `Metadata ${EPOCHS}`)
  assert.deepEqual(brokers.last(EPOCHS), {
    replicaId: -1,
    topics: [{ topic: 'a', partitions: [{ partition: 0, currentLeaderEpoch: 2, leaderEpoch: 1 }] }]
  })
})

test('a recreated topic is validated at a leader epoch that the deleted one had reached', async (t) => {
  const { brokers, consumer, deliver } = await assigned(t)
  await deliver(batch(0))
  await consumer.listTopics()
  Object.assign(brokers.topics.a, { topicId: OTHER_ID, epoch: 0 })
  await consumer.listTopics()
  await brokers.respond('ListOffsets', { topics: about({ offset: 3, leaderEpoch: 0 }) })
  brokers.topics.a.epoch = 1
  await Promise.all([consumer.listTopics(), brokers.advance(0)])
  assert.equal(brokers.count(EPOCHS), 1)
})

for (const [endOffset, polled, position] of [
  [3, '1', 2],
  [2, '', 1],
  [0, '', 0]
] as const)
  test(`with 1 record delivered and 3 fetched, a new leader that has ${endOffset} of them leads to position ${position}`, async (t) => {
    const { brokers, consumer, deliver, poll } = await assigned(t, { maxPollRecords: 1 })
    await deliver(batch(0, 'kkk', { partitionLeaderEpoch: 1 }))
    await poll()
    brokers.topics.a.epoch = 2
    await consumer.listTopics()
    assert.equal(await poll(), '')
    await brokers.respond(EPOCHS, { topics: about({ endOffset, leaderEpoch: 1 }) })
    await Promise.all([consumer.listTopics(), brokers.advance(0)])
    assert.deepEqual(await poll(), polled)
    assert.deepEqual(consumer.consumedOffsets(), [{ ...A0, offset: position, leaderEpoch: 1 }])
    assert.equal(brokers.count(EPOCHS), 1)
  })

test('a reset reports the lost offset, asks for its time, and outlasts a new leader epoch', async (t) => {
  const resets: object[] = []
  const { brokers, consumer, deliver, respond } = await asking(t, EPOCHS, {
    autoOffsetReset: 'by_duration:PT1S',
    onOffsetReset: (at) => resets.push(at)
  })
  await brokers.advance(5000)
  await respond(9)
  await deliver(refusal('OFFSET_OUT_OF_RANGE'))
  brokers.topics.a.epoch = 2
  await consumer.listTopics()
  await brokers.expectRetry('ListOffsets')
  // The log starts below the lost offset, so the strategy applies.
  await brokers.respond('ListOffsets', { topics: about({ offset: 0 }) })
  const agoMs = brokers.clock.now() - brokers.last<ListOffsetsRequest>('ListOffsets').topics[0].partitions[0].timestamp
  assert.deepEqual(
    [resets, agoMs >= 1000 && agoMs < 1000 + BACKOFF_MS, consumer.consumedOffsets()],
    [[{ ...A0, offset: 9 }], true, []]
  )
})

test('a refused reset of one partition does not delay that of another', async (t) => {
  const { brokers, consumer, poll } = await assigned(t, {}, [A0, A1])
  consumer.seekToEnd()
  await brokers.respond('ListOffsets', { topics: about(refusal('TOPIC_AUTHORIZATION_FAILED'), { offset: 4 }) })
  assert.equal(await poll(), 'TOPIC_AUTHORIZATION_FAILED')
  assert.deepEqual(consumer.consumedOffsets(), [{ ...A1, offset: 4 }])
})

test('without a group and a reset strategy, only a poll misses the position', async (t) => {
  const { consumer, poll } = await assigned(t, { groupId: undefined, autoOffsetReset: 'none' })
  consumer.seek(A0, 0)
  assert.equal(await poll(), '')
  consumer.assign([A1])
  assert.deepEqual([await poll(), await poll()], Array(2).fill('NO_OFFSET_FOR_PARTITION'))
})

test('the validation by a leader that was replaced meanwhile is repeated with the new one', async (t) => {
  const { brokers, consumer, respond } = await asking(t, EPOCHS)
  Object.assign(brokers.topics.a, { leaders: [2], epoch: 2 })
  await consumer.listTopics()
  await respond(9)
  assert.deepEqual([brokers.waiting, brokers.requests(EPOCHS)[1]?.nodeId], [EPOCHS, 2])
})

for (const [isolationLevel, level] of [
  ['read_uncommitted', 0],
  ['read_committed', 1]
] as const) {
  test(`currentLag requests the end of a partition that is paused before its first fetch: ${isolationLevel}`, async (t) => {
    const { brokers, consumer } = scriptedConsumer(t, { isolationLevel })
    const levels: number[] = []
    brokers.handlers.ListOffsets = (request: ListOffsetsRequest) => {
      levels.push(request.isolationLevel)
      return { topics: about({ offset: 7 }) }
    }
    consumer.assign([A0])
    consumer.pause([A0])
    await brokers.advance(0)
    assert.deepEqual([consumer.currentLag(A0), consumer.currentLag(A0)], [undefined, undefined])

    await brokers.advance(0)
    assert.equal(consumer.currentLag(A0), 7)
    await brokers.advance(0)
    assert.deepEqual(levels, [level])
  })
}
