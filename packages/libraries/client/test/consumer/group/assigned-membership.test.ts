// Members whose coordinator computes the assignment: consumer groups and streams groups.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { RESYNC_HEARTBEATS } from '../../../src/consumer/group/consumer-member.ts'
import type { ConsumerOptions, StreamsApplication } from '../../../src/index.ts'
import { BACKOFF_MS, failure, LOST, OTHER_ID, refusal, TOPIC_ID, watch } from '../../support/scripted-brokers.ts'
import { heartbeat } from '../../support/scripted-consumer.ts'
import { scriptedMember, TLS } from '../../support/scripted-member.ts'

const application = (more: Partial<StreamsApplication> = {}): StreamsApplication => ({
  processId: 'p',
  endpoint: undefined,
  clientTags: {},
  wantsShutdown: false,
  topology: partial({ subtopologies: [{ subtopologyId: 's', sourceTopics: ['a'], repartitionSourceTopics: [] }] }),
  onTasks() {},
  onServed() {},
  explain: (error) => error,
  onStatus: () => undefined,
  ...more
})
const CONSUMER = {
  api: 'ConsumerGroupHeartbeat',
  options: {},
  field: 'topicPartitions',
  ok: heartbeat as (epoch: number, partitions?: number[]) => object
}
const STREAMS: typeof CONSUMER = {
  api: 'StreamsGroupHeartbeat',
  options: { streamsApplication: application() },
  field: 'activeTasks',
  ok: (memberEpoch, partitions) => ({
    memberEpoch,
    heartbeatIntervalMs: 1000,
    activeTasks: partitions ? [{ subtopologyId: 's', partitions }] : null
  })
}
const FENCED = refusal('FENCED_MEMBER_EPOCH')

/** The member has epoch 1 and partition 0, and its next heartbeat waits. */
async function joined(t: TestContext, { api, options, field, ok }: typeof CONSUMER, more: ConsumerOptions = {}) {
  const fixture = scriptedMember(t, { ...options, ...more })
  const { brokers, poll, events } = fixture
  const respond = (response: object) => brokers.respond(api, response)
  await poll()
  await respond(ok(1, [0]))
  await poll()
  await respond(ok(1))
  await brokers.advance(1000)
  assert.equal(events(), 'assign 0')
  assert.equal(brokers.count(api), 3)
  return {
    ...fixture,
    respond,
    epoch: () => fixture.member.identity().generationId,
    isFull: () => brokers.last(api).rebalanceTimeoutMs === 300_000,
    owned: (body = brokers.last(api)) =>
      (body[field] as { partitions: number[] }[] | null)?.flatMap(({ partitions }) => partitions)
  }
}

for (const kind of [CONSUMER, STREAMS]) {
  const { api, ok } = kind

  test(`${api}: an assignment is confirmed, also to the thread, only after both listeners`, async (t) => {
    const { brokers, thread, respond, poll, listeners, events, owned, isWoken } = await joined(t, kind)
    await respond(ok(2, [1]))
    assert.ok(isWoken())
    const gates = ['revoke', 'assign'].map((name) => {
      const gate = Promise.withResolvers<void>()
      listeners[name] = () => gate.promise
      return gate
    })
    await poll()
    for (const gate of kind === CONSUMER ? gates : gates.toReversed()) {
      assert.equal(brokers.waiting, '')
      assert.deepEqual(owned(thread.body), [0])
      gate.resolve()
      await brokers.advance(0)
    }
    assert.equal(events(), 'revoke 0; assign 1')
    assert.deepEqual(owned(), [1])
    assert.deepEqual(owned(thread.body), [1])
    assert.equal(thread.allowedUntilMs, 301_000)
    assert.equal(thread.heartbeat?.frame.readInt32BE(thread.heartbeat.epochAt), 2)
  })

  for (const code of ['FENCED_MEMBER_EPOCH', 'UNKNOWN_MEMBER_ID'] as const)
    test(`${api}: after ${code} commits keep the old epoch until the loss is reported`, async (t) => {
      const { brokers, thread, respond, poll, events, epoch, owned, isWoken } = await joined(t, kind)
      await respond(LOST)
      await brokers.expectRetry(api)
      await respond(refusal(code))
      assert.equal(isWoken(), true)
      assert.equal(thread.body, undefined)
      assert.equal(brokers.last(api).memberEpoch, 0)
      assert.deepEqual(owned(), [])
      await respond(refusal(code))
      await respond(ok(5, [0]))
      assert.equal(epoch(), 1)
      assert.deepEqual(owned(thread.body), [])
      await poll()
      assert.equal(events(), 'lose 0; assign 0')
      assert.equal(epoch(), 5)
    })

  test(`${api}: a fenced commit ends the membership, and a response from before that is ignored`, async (t) => {
    const { brokers, member, thread, respond, poll, events, epoch, isWoken } = await joined(t, kind)
    for (const code of ['STALE_MEMBER_EPOCH', 'REBALANCE_IN_PROGRESS'] as const) member.onFenced(failure(code))
    assert.equal(isWoken(), false)
    thread.got(ok(3, [1]))
    member.onFenced(failure('UNKNOWN_MEMBER_ID'))
    assert.equal(isWoken(), true)
    assert.equal(thread.body, undefined)
    await respond(ok(2, [1]))
    await poll()
    await brokers.advance(1000)
    assert.equal(events(), 'lose 0')
    assert.equal(epoch(), -1)
    assert.equal(member.identity().memberId, '')
    assert.equal(brokers.last(api).memberEpoch, 0)
  })

  for (const [during, expected] of [
    ['nothing', 'lose 0'],
    ['metadata', 'lose 0'],
    ['revoke', 'revoke 0'],
    ['assign', 'revoke 0; assign 1; lose 1']
  ])
    test(`${api}: an assignment is void when the member is fenced while it waits for ${during}`, async (t) => {
      const { brokers, member, thread, respond, poll, listeners, events, owned } = await joined(t, kind)
      await respond(ok(2, [1]))
      const fence = () => member.onFenced(failure('UNKNOWN_MEMBER_ID'))
      const { promise, resolve } = Promise.withResolvers<void>()
      listeners[during] = () => Promise.resolve(fence()).then(() => promise)
      if (during === 'nothing') fence()
      await Promise.all([poll(), during === 'metadata' && fence()])
      await respond(ok(3))
      resolve()
      await brokers.advance(0)
      await poll()
      assert.deepEqual(events(), expected)
      assert.deepEqual(owned(thread.body), [])
    })

  test(`${api}: a temporary failure causes a full heartbeat after the first back-off`, async (t) => {
    const { brokers, respond, events, isFull } = await joined(t, kind)
    for (const response of [refusal('NOT_COORDINATOR'), LOST]) {
      assert.equal(isFull(), false)
      await respond(response)
      await brokers.expectRetry(api)
      assert.ok(isFull())
      await respond(ok(1))
      await brokers.advance(1000)
    }
    assert.equal(events(), '')
    assert.equal(brokers.count('FindCoordinator'), 3)
  })

  for (const response of [refusal('UNSUPPORTED_VERSION'), failure('UNSUPPORTED_VERSION')])
    test(`${api}: a final ${response instanceof Error ? 'failure' : 'refusal'} stops all heartbeats until the next poll`, async (t) => {
      const { brokers, thread, respond, poll, events } = await joined(t, kind)
      await respond(response)
      await brokers.advance(5000)
      assert.equal(events(), 'UNSUPPORTED_VERSION')
      assert.equal(brokers.waiting, '')
      assert.equal(thread.body, undefined)
      await poll()
      assert.equal(brokers.waiting, api)
    })

  test(`${api}: a member that does not poll leaves once, and joins with its next poll`, async (t) => {
    const { brokers, member, thread, respond, poll, events } = await joined(t, kind)
    await respond(ok(1))
    member.onPollTimeout()
    member.onPollTimeout()
    await respond(failure('INVALID_REQUEST'))
    assert.equal(brokers.last(api).memberEpoch, -1)
    assert.equal(brokers.pendingTimers, 0)
    assert.equal(thread.body, undefined)
    await poll()
    assert.equal(events(), 'lose 0')
    assert.equal(brokers.last(api).memberEpoch, 0)
  })

  test(`${api}: a member leaves even if its first heartbeat has no response yet`, async (t) => {
    const { brokers, member, signal, poll } = scriptedMember(t, kind.options)
    await poll()
    const { memberId } = brokers.last(api)
    watch(member.leave({ signal }))
    await brokers.advance(0)
    assertFields(brokers.last(api), { memberId, memberEpoch: -1 })
  })

  test(`${api}: leave waits for the coordinator, and succeeds without it`, async (t) => {
    const { brokers, member, thread, signal, respond, events, epoch } = await joined(t, kind)
    const left = watch(member.leave({ signal }))
    await respond(LOST)
    await brokers.expectRetry(api)
    assert.equal(left.state, 'pending')
    await respond(failure('INVALID_REQUEST'))
    await member.leave({ signal })
    assert.equal(left.state, 'done')
    assert.equal(events(), '')
    assert.equal(epoch(), -1)
    assert.equal(thread.isOpen, false)
    assert.equal(brokers.pendingTimers, 0)
  })

  test(`${api}: an assignment is kept until its topic is known`, async (t) => {
    const { brokers, poll, events, isWoken } = scriptedMember(t, kind.options, { requestTimeoutMs: 50 })
    delete brokers.topics.a
    await poll()
    await brokers.respond(api, ok(1, [0]))
    await poll()
    delete brokers.handlers.Metadata
    const polled = await poll()
    await brokers.advance(200)
    assert.equal(polled.state, 'done')
    assert.equal(events(), '')
    assert.deepEqual(isWoken(), kind === STREAMS)
    brokers.topics.a = { topicId: TOPIC_ID, leaders: [1] }
    await brokers.respond('Metadata', brokers.metadata({ topics: null }))
    await poll()
    assert.equal(events(), 'assign 0')
  })

  for (const [race, ofThread, own, expected] of [
    ['a later assignment', [ok(3, [1])], ok(2, [0, 1]), [3, 'revoke 0; assign 1', false]],
    ['an earlier assignment', [ok(2, [1])], ok(3, [0, 1]), [3, 'assign 1', false]],
    ['the only assignment', [ok(2, [0, 1])], ok(2), [2, 'assign 1', false]],
    ['no assignment', [ok(2)], ok(2, [0, 1]), [2, 'assign 1', false]],
    ['another assignment of the same epoch', [ok(2, [0, 1])], ok(2, [1]), [2, 'assign 1', true]],
    ['an outdated assignment', [ok(3), ok(2, [1])], ok(3), [3, '', true]],
    ['no response', [undefined], ok(1), [1, '', true]],
    ['an error', [{ ...ok(9, [1]), ...FENCED }], ok(1), [1, '', false]],
    ['an error that may follow a change', [refusal('COORDINATOR_NOT_AVAILABLE')], ok(1), [1, '', true]],
    ['the epoch that fences it', [ok(1), ok(3)], FENCED, [3, '', false]],
    ['an unknown epoch that may fence it', [undefined], FENCED, [1, '', true]],
    ['a heartbeat in flight that may fence it', [], FENCED, [1, '', false]],
    ['an epoch that does not explain its fencing', [ok(1)], FENCED, [-1, 'lose 0', true]]
  ] as const)
    test(`${api}: during a heartbeat of the member, the thread has ${race}`, async (t) => {
      const { brokers, thread, respond, poll, events, epoch, isFull } = await joined(t, kind)
      thread.isSending = ofThread.length === 0
      for (const response of ofThread) thread.got(response)
      await respond(own)
      await poll()
      await brokers.advance(1000)
      assert.deepEqual([epoch(), events(), isFull()], expected)
    })

  test(`${api}: a late assignment of the thread does not cost the member a partition forever`, async (t) => {
    const { brokers, thread, respond, poll, events, isFull } = await joined(t, kind)
    thread.isSending = true
    await respond(ok(2, [0, 1]))
    thread.isSending = false
    thread.got(ok(2, [0]))

    // A coordinator repeats an unchanged assignment only for a full heartbeat.
    brokers.handlers[api] = () => (isFull() ? ok(2, [0, 1]) : ok(2))
    for (let second = 0; second < 4; second++) {
      await poll()
      await brokers.advance(1000)
    }

    assert.match(events(), /assign 1$/)
  })

  test(`${api}: the next heartbeat has the epoch that the thread got`, async (t) => {
    const { brokers, thread, respond, isWoken } = await joined(t, kind)
    await respond(ok(1))
    thread.got(ok(2, [1]))
    await brokers.advance(1000)
    assert.equal(brokers.last(api).memberEpoch, 2)
    assert.equal(isWoken(), true)
  })
}

for (const [groupInstanceId, leaves, epoch] of [
  ['i', undefined, -2],
  ['i', true, -1],
  [undefined, false, 1],
  [undefined, undefined, -1]
] as const)
  test(`the last heartbeat of the instance ${groupInstanceId} with leaveGroup=${leaves} has the epoch ${epoch}`, async (t) => {
    const { brokers, member, signal } = await joined(t, CONSUMER, { groupInstanceId })
    void member.leave({ leaves, signal })
    await brokers.advance(0)
    assertFields(brokers.last(CONSUMER.api), {
      memberEpoch: epoch,
      instanceId: groupInstanceId ?? null
    })
  })

test('a subscription or an assignment that changes during a heartbeat is sent right after it', async (t) => {
  const { brokers, member, respond, poll, owned } = await joined(t, CONSUMER)
  member.subscribe({ topics: ['b'] })
  await respond(heartbeat(1))
  assertFields(brokers.last(CONSUMER.api), { subscribedTopicNames: ['b'], subscribedTopicRegex: '' })
  await respond(heartbeat(2, [1]))
  member.subscribe({ topics: [], regex: 'r' })
  await brokers.advance(0)
  assert.equal(brokers.last(CONSUMER.api).subscribedTopicRegex, 'r')
  await poll()
  await respond(heartbeat(2))
  assert.deepEqual(owned(), [1])
})

test('heartbeats stay full while a lost one may arrive, and their repeated assignment does not cause a rebalance', async (t) => {
  const { brokers, respond, isFull, isWoken, owned } = await joined(t, CONSUMER)
  await respond(LOST)
  brokers.handlers[CONSUMER.api] = () => heartbeat(1, [0])
  await brokers.advance(RESYNC_HEARTBEATS * 1000)
  assert.equal(isFull(), true)
  assert.deepEqual(owned(), [0])
  assert.deepEqual(brokers.last(CONSUMER.api).subscribedTopicNames, ['a'])
  assert.equal(isWoken(), false)
  await brokers.advance(1000)
  assert.equal(isFull(), false)
})

test('a coordinator that always fences gets ten heartbeats at once, and then ten a second', async (t) => {
  const { brokers, poll } = scriptedMember(t, {})
  brokers.handlers[CONSUMER.api] = () => FENCED
  await brokers.advance(60_000)
  await poll()
  await brokers.advance(500)
  assert.equal(brokers.count(CONSUMER.api), 15)
})

test('the first assignment waits for a free instance id, the thread and the metadata, whose refusal does not lose it', async (t) => {
  const { brokers, thread, poll, events } = scriptedMember(t, {}, TLS)
  thread.prepared = new Promise(() => {})
  await poll()
  await brokers.respond(CONSUMER.api, refusal('UNRELEASED_INSTANCE_ID'))
  await brokers.advance(BACKOFF_MS)
  await brokers.respond(CONSUMER.api, heartbeat(1, [0]))
  brokers.versions.Metadata = 11
  const polled = await poll()
  assert.equal(polled.state, 'pending')
  await brokers.advance(3000)
  delete brokers.versions.Metadata
  await poll()
  assert.equal(polled.state, 'UNSUPPORTED_VERSION')
  assert.equal(events(), 'assign 0')
})

for (const [code, regex, next] of [
  ['UNSUPPORTED_VERSION', undefined, 'JoinGroup'],
  ['UNSUPPORTED_VERSION', 'r', CONSUMER.api],
  ['GROUP_AUTHORIZATION_FAILED', undefined, CONSUMER.api]
] as const)
  test(`without group.protocol, ${next} follows ${code} for the regex ${regex}`, async (t) => {
    const { brokers, member, poll, events } = scriptedMember(t, {})
    member.subscribe({ topics: [], regex })
    assert.equal((await poll(AbortSignal.abort('over'))).state, 'over')
    await poll()
    await brokers.respond(CONSUMER.api, refusal(code))
    await poll()
    assert.deepEqual([brokers.waiting, events()], [next, next === 'JoinGroup' ? '' : code])
  })

test('a status that the application refuses ends its heartbeats, and its leave asks for the shutdown', async (t) => {
  const streamsApplication = application({
    wantsShutdown: true,
    onStatus: ([status]) => status && failure('INVALID_REQUEST')
  })
  const { brokers, member, signal, respond, events } = await joined(t, STREAMS, { streamsApplication })
  await respond({ ...STREAMS.ok(1), status: [{ statusCode: 4 }] })
  assert.equal(events(), 'INVALID_REQUEST')
  assert.equal(brokers.pendingTimers, 0)
  assert.equal(brokers.last(STREAMS.api).shutdownApplication, true)
  await Promise.all([member.leave({ signal }), respond({})])
  assert.equal(brokers.last(STREAMS.api).shutdownApplication, true)
})

test('a fenced member introduces itself again, and the thread names its instance too', async (t) => {
  const { brokers, thread, respond } = await joined(t, CONSUMER, {
    groupProtocol: 'consumer',
    groupInstanceId: 'i',
    clientRack: 'r',
    groupRemoteAssignor: 'range'
  })
  const { memberId } = brokers.last(CONSUMER.api)
  assertFields(thread.body, { memberId, instanceId: 'i', memberEpoch: 1 })
  await respond(FENCED)
  assertFields(brokers.last(CONSUMER.api), {
    memberId,
    instanceId: 'i',
    rackId: 'r',
    serverAssignor: 'range',
    subscribedTopicNames: ['a']
  })
})

test('an assignment that arrives during a listener is not lost', async (t) => {
  const { brokers, respond, poll, listeners, events } = await joined(t, CONSUMER)
  const { promise, resolve } = Promise.withResolvers<void>()
  listeners.assign = () => promise
  await respond(heartbeat(2, [0, 1]))
  await poll()
  await brokers.advance(1000)
  await respond(heartbeat(2, [1]))
  resolve()
  await brokers.advance(0)
  await poll()
  assert.equal(events(), 'assign 1; revoke 0')
})

test('a group that lacks topics or members is asked every 300 ms, with the last epoch of the endpoints', async (t) => {
  const { brokers, thread, respond } = await joined(t, STREAMS)
  for (const statusCode of [1, 2, 3, 5, 0]) {
    await respond({ ...STREAMS.ok(1), endpointInformationEpoch: 7, status: [{ statusCode: 0 }, { statusCode }] })
    await brokers.advance(300)
    assert.equal(brokers.waiting, statusCode === 0 ? '' : STREAMS.api)
    for (const body of [brokers.last(STREAMS.api), thread.body])
      assertFields(body, { memberEpoch: 1, endpointInformationEpoch: 7 })
  }
})

test('a member that has joined again after a lost response reports its tasks of all kinds', async (t) => {
  const { brokers, respond, poll } = await joined(t, STREAMS)
  const [activeTasks, standbyTasks, warmupTasks] = [0, 1, 2].map((each) => [{ subtopologyId: 's', partitions: [each] }])
  await respond({ ...STREAMS.ok(2), activeTasks, standbyTasks, warmupTasks })
  await poll()
  await respond(STREAMS.ok(2))
  await brokers.advance(1000)
  await respond(LOST)
  await brokers.expectRetry(STREAMS.api)
  await respond(STREAMS.ok(2))
  assertFields(brokers.last(STREAMS.api), { memberEpoch: 2, activeTasks, standbyTasks, warmupTasks })
})

test('tasks wait for all their topics, and read only partitions that exist', async (t) => {
  const subtopologies = [{ subtopologyId: 's', sourceTopics: ['a'], repartitionSourceTopics: [{ name: 'b' }] }]
  const { brokers, poll, events } = scriptedMember(t, {
    streamsApplication: application({ topology: partial({ subtopologies }) })
  })
  await poll()
  await brokers.respond(STREAMS.api, STREAMS.ok(1, [0, 1]))
  for (const expected of ['', 'assign 0,1,0']) {
    await poll()
    assert.equal(events(), expected)
    brokers.topics.b = { leaders: [1] }
  }
})

test('a task of an unknown subtopology fails the member, which does not accept it', async (t) => {
  const { respond, poll, events } = await joined(t, STREAMS)
  await respond({ ...STREAMS.ok(2), activeTasks: [{ subtopologyId: 'other', partitions: [0] }] })
  await poll()
  assert.equal(events(), 'PROTOCOL_VIOLATION')
})

const OF_OTHER_TOPIC = { ...heartbeat(2), assignment: { topicPartitions: [{ topicId: OTHER_ID, partitions: [0] }] } }

test('the same partition of another topic is a new assignment, which no heartbeat confirms during the revocation', async (t) => {
  const { brokers, respond, poll, listeners, events } = await joined(t, CONSUMER, { maxPollIntervalMs: 7000 })
  const revoked = Promise.withResolvers<void>()
  listeners.revoke = () => revoked.promise
  brokers.topics.b = { topicId: OTHER_ID, leaders: [1] }
  await respond(LOST).then(() => brokers.expectRetry(CONSUMER.api))
  await respond(OF_OTHER_TOPIC)
  await poll()
  await brokers.advance(1000)
  assertFields(brokers.last(CONSUMER.api), {
    rebalanceTimeoutMs: 7000,
    topicPartitions: [{ topicId: TOPIC_ID }]
  })
  revoked.resolve()
  assert.equal(await brokers.advance(0).then(events), 'revoke 0; assign 0')
})

test('an assignment whose topic is not found does not replace a newer one', async (t) => {
  const { brokers, respond, poll, events } = await joined(t, CONSUMER)
  delete brokers.handlers.Metadata
  await respond(OF_OTHER_TOPIC)
  await poll()
  await brokers.advance(1000).then(() => respond(heartbeat(3, [0, 1])))
  await brokers.respond('Metadata', brokers.metadata({ topics: [] }))
  assert.equal(await poll().then(events), 'assign 1')
})

test('a streams group whose internal topics stay missing reports its wait', async (t) => {
  const { brokers, cluster, respond } = await joined(t, STREAMS)
  const status = [{ statusCode: 3, statusDetail: 'app-changelog is missing' }]
  for (let second = 0; second <= 30; second++) {
    assert.deepEqual(cluster.work.waiting(), [])
    await respond({ ...STREAMS.ok(1), status })
    await brokers.advance(1000)
  }
  assert.match(String(cluster.work.waiting()[0].lastError), /app-changelog is missing/)
  await respond({ ...STREAMS.ok(1), status: [] })
  assert.deepEqual(cluster.work.waiting(), [])
})
