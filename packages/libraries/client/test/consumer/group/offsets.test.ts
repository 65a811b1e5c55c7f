import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import { OffsetStore } from '../../../src/consumer/group/offsets.ts'
import {
  A0,
  A1,
  type Code,
  LOST,
  OTHER_ID,
  refusal,
  ScriptedBrokers,
  TOPIC_ID,
  watch
} from '../../support/scripted-brokers.ts'
import { about, assigned, batch, committed, scriptedConsumer } from '../../support/scripted-consumer.ts'

const OFFSETS = [{ ...A0, offset: 5, leaderEpoch: 0, metadata: 'm' }]
const refused = (...codes: Code[]) => ({ topics: about(...codes.map(refusal)) })

async function start(t: TestContext, isConsumerProtocol = false) {
  const brokers = new ScriptedBrokers(t)
  const cluster = brokers.cluster()
  await cluster.metadata(['a'])
  const identity = { groupId: 'g', memberId: 'm', generationId: 1, groupInstanceId: 'i' }
  const events: string[] = []
  const store = new OffsetStore({
    cluster,
    groupId: 'g',
    identity: () => ({ ...identity }),
    isConsumerProtocol: () => isConsumerProtocol,
    onCommitted: () => events.push('committed'),
    onFenced: () => events.push('fenced'),
    findTopicId: () => TOPIC_ID
  })
  return { brokers, store, identity, events }
}

for (const [code, ...outcomes] of [
  ['NOT_COORDINATOR', 'committed', 'committed'],
  ['UNKNOWN_TOPIC_OR_PARTITION', 'committed', 'committed'],
  ['REBALANCE_IN_PROGRESS', 'committed', 'fenced'],
  ['STALE_MEMBER_EPOCH', 'fenced', 'committed'],
  ['ILLEGAL_GENERATION', 'fenced'],
  ['UNKNOWN_MEMBER_ID', 'fenced'],
  ['FENCED_INSTANCE_ID', 'fenced'],
  ['OFFSET_METADATA_TOO_LARGE', '']
] as const)
  for (const [at, outcome] of outcomes.entries())
    test(`a commit of the ${at ? 'consumer' : 'classic'} protocol with ${code} among other errors ends as ${outcome || 'refused'}`, async (t) => {
      const { brokers, store, events } = await start(t, at === 1)
      const commit = watch(store.commit(OFFSETS, { isAutomatic: true }))
      const others: Code[] = outcome === 'committed' ? [] : ['COORDINATOR_LOAD_IN_PROGRESS']
      await brokers.respond('OffsetCommit', refused('NONE', ...others, code, ...others))
      if (outcome === 'committed') {
        await brokers.expectRetry('OffsetCommit')
        await brokers.respond('OffsetCommit')
      }
      assert.deepEqual(
        [commit.state, events.join(), brokers.count('FindCoordinator')],
        [outcome === 'committed' ? 'done' : code, outcome, code === 'NOT_COORDINATOR' ? 2 : 1]
      )
    })

for (const [change, result] of [
  [{ generationId: 2 }, 'pending'],
  [{ memberId: 'n' }, 'ILLEGAL_GENERATION'],
  [{ generationId: -1 }, 'UNKNOWN_MEMBER_ID']
] as const)
  test(`the refusal of an earlier generation does not fence a member that has ${JSON.stringify(change)} now`, async (t) => {
    const { brokers, store, identity, events } = await start(t)
    const commit = watch(store.commit(OFFSETS))
    await brokers.advance(0)
    Object.assign(identity, change)
    await brokers.respond('OffsetCommit', refused('ILLEGAL_GENERATION'))
    await brokers.advance(1000)
    assert.deepEqual(commit.state, result)
    assert.deepEqual(events, [])
    if (result !== 'pending') return
    const partitions = [{ committedOffset: 5, committedLeaderEpoch: 0, committedMetadata: 'm' }]
    assertFields(brokers.last('OffsetCommit'), {
      generationIdOrMemberEpoch: 2,
      memberId: 'm',
      groupInstanceId: 'i',
      topics: [{ topicId: TOPIC_ID, partitions }]
    })
    await brokers.respond('OffsetCommit', refused('ILLEGAL_GENERATION'))
    assert.deepEqual(events, ['fenced'])
  })

test('commits take turns, even after a failure', async (t) => {
  const { brokers, store } = await start(t)
  const results = [store.commit(OFFSETS, { tries: 1 }), store.commit(OFFSETS), store.commit([]), store.settled()].map(
    watch
  )
  await brokers.advance(0)
  assert.equal(brokers.waiting, 'OffsetCommit')
  await brokers.respond('OffsetCommit', refused('NOT_COORDINATOR'))
  assert.equal(results.map(({ state }) => state).join(), 'NOT_COORDINATOR,pending,pending,pending')
  await brokers.respond('OffsetCommit')
  assert.equal(results[3].state, 'done')
  assert.equal(brokers.waiting, '')
})

for (const isAutomatic of [true, false])
  for (const isRecreated of [true, false])
    test(`${isAutomatic ? 'an automatic' : 'a manual'} commit for a ${isRecreated ? 'recreated' : 'deleted'} topic ends, and spares the new one`, async (t) => {
      const { brokers, store } = await start(t)
      if (isRecreated) brokers.topics.a.topicId = OTHER_ID
      else delete brokers.topics.a
      brokers.handlers.OffsetCommit = () => ({
        topics: [{ topicId: TOPIC_ID, partitions: [refusal('UNKNOWN_TOPIC_ID')] }]
      })
      const commit = watch(store.commit(OFFSETS, { isAutomatic }))
      await brokers.advance(isAutomatic ? 0 : 30_000)
      if (isAutomatic || isRecreated) assert.deepEqual([commit.state, brokers.count('OffsetCommit')], ['done', 1])
      else {
        assert.equal(commit.state, 'UNKNOWN_TOPIC_OR_PARTITION')
        assert.equal(brokers.requests('OffsetCommit')[1].version, 10, 'the repeated commit still names the id')
      }
    })

test('committed offsets are requested until they are stable, and no error counts as a missing offset', async (t) => {
  const { brokers, store, identity } = await start(t, true)
  const fetched = watch(store.fetch([A0, A1]))
  const ofGroup = (code: Code) => ({ groups: [{ groupId: 'g', ...refusal(code) }] })
  for (const response of [
    ofGroup('NOT_COORDINATOR'),
    ofGroup('STALE_MEMBER_EPOCH'),
    ofGroup('UNKNOWN_MEMBER_ID'),
    committed({}, refusal('UNSTABLE_OFFSET_COMMIT')),
    committed(refusal('UNKNOWN_TOPIC_ID'))
  ]) {
    await brokers.respond('OffsetFetch', response)
    identity.generationId++
    await brokers.advance(1200)
  }
  assertFields(brokers.last('OffsetFetch'), {
    requireStable: true,
    groups: [{ memberId: 'm', memberEpoch: 6 }]
  })
  await brokers.respond(
    'OffsetFetch',
    committed({ committedOffset: 0, committedLeaderEpoch: 0, metadata: 'm' }, { committedOffset: -1 })
  )
  assert.deepEqual(
    fetched.value,
    new Map([
      ['a-0', { offset: 0, leaderEpoch: 0, metadata: 'm' }],
      ['a-1', undefined]
    ])
  )
  assert.deepEqual([brokers.count('FindCoordinator'), brokers.count('Metadata')], [2, 2])
  for (const [version, code] of [
    [8, 'PROTOCOL_VIOLATION'],
    [7, 'GROUP_AUTHORIZATION_FAILED']
  ] as const) {
    brokers.versions.OffsetFetch = version
    const failed = watch(store.fetch([A0]))
    await brokers.respond('OffsetFetch', refusal('GROUP_AUTHORIZATION_FAILED'))
    assert.deepEqual([failed.state, brokers.last('OffsetFetch').requireStable], [code, true])
  }
})

for (const [event, response, count] of [
  ['succeeded', {}, 1],
  ['was refused', refused('OFFSET_METADATA_TOO_LARGE'), 2],
  ['may still arrive', LOST, 4]
] as const)
  for (const way of ['commitSync', 'commitAsync', 'poll'] as const)
    test(`automatic commits repeat an offset only where needed, after a commit by ${way} that ${event}`, async (t) => {
      const { brokers, consumer, deliver, poll, commits } = await assigned(t)
      await deliver(batch(0))
      await poll()
      brokers.handlers.OffsetCommit = () => (brokers.count('OffsetCommit') === 1 ? response : {})
      await brokers.advance(5000)
      watch(way === 'poll' ? poll() : (consumer[way]() as undefined))
      for (const waitMs of [5000, 1, 5000, 60_000, 0]) {
        await brokers.advance(waitMs)
        await poll()
      }
      assert.deepEqual(commits(), Array(count).fill('0@1'))
    })

test('close waits for a commit in the background, whose callback gets the first error', async (t) => {
  const { brokers, consumer } = await assigned(t, { enableAutoCommit: false })
  delete brokers.handlers.OffsetCommit
  const errors: unknown[] = []
  consumer.commitAsync((error) => errors.push(error?.name))
  const closed = watch(consumer.close())
  await brokers.respond('OffsetCommit', refused('NOT_COORDINATOR'))
  assert.deepEqual(errors, ['NOT_COORDINATOR'])
  assert.equal(closed.state, 'done')
  assert.throws(() => consumer.commitAsync(OFFSETS), { code: 'CLIENT_CLOSED' })
})

for (const code of ['NONE', 'NOT_COORDINATOR'] as const)
  test(`waiting background commits of the same partitions share one request, and its result ${code}`, async (t) => {
    const { brokers, consumer, commits } = await assigned(t, { enableAutoCommit: false })
    delete brokers.handlers.OffsetCommit
    const results: string[] = []
    for (const offset of [1, 2, 3, 4]) {
      consumer.commitAsync([{ ...A0, offset }], (error) => results.push(`${offset} ${error?.name ?? 'NONE'}`))
      await brokers.advance(0)
    }
    await brokers.respond('OffsetCommit')
    await brokers.respond('OffsetCommit', refused(code))
    assert.deepEqual(commits(), ['0@1', '0@4'])
    assert.deepEqual(results, ['1 NONE', `2 ${code}`, `3 ${code}`, `4 ${code}`])
  })

test('a background commit replaces none of other partitions, metadata or generations, and overtakes none', async (t) => {
  const { brokers, store, identity } = await start(t)
  brokers.handlers.OffsetCommit = () => ({})
  const inBackground = (offset: (typeof OFFSETS)[0]) => store.commit([offset], { isReplaceable: true })
  const [first] = OFFSETS
  const last = { ...first, ...A1, metadata: 'other' }
  const all = [first, { ...first, ...A1 }, last].map(inBackground)
  all.push(store.commit([last]), inBackground(last))
  identity.generationId++
  all.push(inBackground(last))

  const done = watch(Promise.all(all))
  await brokers.advance(1000)
  assert.deepEqual([done.state, brokers.count('OffsetCommit')], ['done', 6])
})

test('close fails a commit in the background that finds no coordinator', async (t) => {
  const { brokers, consumer } = scriptedConsumer(t, { enableAutoCommit: false })
  delete brokers.handlers.FindCoordinator
  const failures: boolean[] = []
  consumer.commitAsync(OFFSETS, (error) => failures.push(error !== undefined))
  const closed = watch(consumer.close({ timeoutMs: 500 }))
  await brokers.advance(1000)
  assert.notEqual(closed.state, 'pending')
  assert.deepEqual([failures, brokers.count('OffsetCommit')], [[true], 0])
})

test('no fetch repeats the records of a response that is consumed in several polls', async (t) => {
  const { brokers, consumer, deliver, poll, fetching } = await assigned(t, { maxPollRecords: 2 })
  await deliver(batch(0, 'kkk'))
  assert.deepEqual([await poll(), await poll(), await poll()], ['0 1', '2', ''])
  await brokers.advance(0)
  assert.deepEqual([brokers.count('Fetch'), fetching(), await consumer.position(A0)], [2, '0@3', 3])
})

test('a new assignment commits up to a manual commit within the last poll, and a partition that returns is committed anew', async (t) => {
  const { brokers, consumer, deliver, poll, commits } = await assigned(t)
  await deliver(batch(0, 'kkk'))
  await poll()
  await consumer.commitSync([{ ...A0, offset: 2 }])
  for (const partitions of [[A1], [A0]]) consumer.assign(partitions)
  consumer.seek(A0, 2)
  consumer.assign([])
  await brokers.advance(0)
  assert.deepEqual(commits(), ['0@2', '0@2'])
})

for (const [code, expected] of [
  ['NONE', 'done'],
  ['GROUP_AUTHORIZATION_FAILED', 'GROUP_AUTHORIZATION_FAILED']
] as const)
  test(`an automatic commit overlooks only the errors of a deleted topic, and is ${expected} alongside ${code}`, async (t) => {
    const { brokers, store } = await start(t)
    delete brokers.topics.a
    const commit = watch(store.commit(OFFSETS, { isAutomatic: true }))
    await brokers.respond('OffsetCommit', refused('UNKNOWN_TOPIC_OR_PARTITION', 'INCONSISTENT_TOPIC_ID', code))
    assert.equal(commit.state, expected)
  })

test('a coordinator that loads is awaited longer than a topic, and a new generation repeats no final error', async (t) => {
  const { brokers, store, identity } = await start(t)
  const commit = watch(store.commit(OFFSETS))
  await brokers.advance(6000)
  await brokers.respond('OffsetCommit', refused('COORDINATOR_LOAD_IN_PROGRESS'))
  await brokers.expectRetry('OffsetCommit')
  identity.generationId++
  await brokers.respond('OffsetCommit', refused('FENCED_INSTANCE_ID'))
  assert.equal(commit.state, 'FENCED_INSTANCE_ID')
})

test('a commit that waits for its turn is not sent once the member is removed', async (t) => {
  const { brokers, store, identity } = await start(t)
  const [, second] = [store.commit(OFFSETS), store.commit(OFFSETS)].map(watch)
  await brokers.advance(0)
  identity.generationId = -1
  await brokers.respond('OffsetCommit')
  assert.equal(second.state, 'UNKNOWN_MEMBER_ID')
  assert.equal(brokers.waiting, '')
})

test('requests for offsets end with their timeout', async (t) => {
  const { brokers, store } = await start(t)
  const results = [watch(store.commit(OFFSETS, { timeoutMs: 10 })), watch(store.fetch([A0], { timeoutMs: 10 }))]
  await brokers.advance(10)
  assert.deepEqual(
    results.map(({ state }) => state),
    Array(2).fill('REQUEST_TIMED_OUT')
  )
  assert.equal(brokers.waiting, '')
  assert.equal(store.isInDoubt, true)
})

test('a consumer does not commit the position of a deleted topic for the next one of its name', async (t) => {
  const { brokers, consumer, deliver, poll, commits } = await assigned(t)
  await deliver(batch(0))
  await poll()
  brokers.topics.a.topicId = OTHER_ID
  brokers.handlers.OffsetCommit = () => refused('UNKNOWN_TOPIC_ID')
  const commit = watch(consumer.commitSync())
  await brokers.advance(500)
  assert.equal(commit.state, 'done')
  assert.deepEqual(commits(), ['0@1'])
})

test('alongside a recreated topic, the offset of another one is repeated alone', async (t) => {
  const { brokers, store } = await start(t)
  brokers.topics.a.topicId = OTHER_ID
  brokers.topics.b = { leaders: [1] }
  void store.commit([...OFFSETS, { ...OFFSETS[0], topic: 'b' }], { isAutomatic: true })
  await brokers.respond('OffsetCommit', {
    topics: ['a', 'b'].map((name) => ({ name, partitions: [refusal('UNKNOWN_TOPIC_OR_PARTITION')] }))
  })
  await brokers.expectRetry('OffsetCommit')
  assert.deepEqual(
    brokers.last<{ topics: { name: string }[] }>('OffsetCommit').topics.map(({ name }) => name),
    ['b']
  )
})

test('a commit without a response is in doubt for two request timeouts', async (t) => {
  const { brokers, store } = await start(t)
  watch(store.commit(OFFSETS, { timeoutMs: 1 }))
  await brokers.respond('OffsetCommit', LOST)
  for (const ms of [59_999, 1]) assert.equal(await brokers.advance(ms).then(() => store.isInDoubt), ms > 1)
})
