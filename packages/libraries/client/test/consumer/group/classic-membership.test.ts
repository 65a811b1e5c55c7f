import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { encodeConsumerSubscription, type JoinGroupRequest } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import type { ConsumerAssignor } from '../../../src/consumer/group/assignors/index.ts'
import { encodeAssignment } from '../../../src/consumer/group/classic-membership.ts'
import { GroupMember } from '../../../src/group/group-member.ts'
import type { ConsumerOptions } from '../../../src/index.ts'
import { A0, A1, failure, LOST, refusal, ScriptedBrokers, watch } from '../../support/scripted-brokers.ts'
import { scriptedMember, TLS } from '../../support/scripted-member.ts'

const TIMES = { sessionTimeoutMs: 3000, heartbeatIntervalMs: 1000 }
const ASSIGNOR = { name: 'p', protocols: ['cooperative'] as const, assign: () => new Map() }
const OPTIONS = { ...TIMES, partitionAssignmentStrategy: [ASSIGNOR] }
const generation = (generationId: number) => ({ generationId, memberId: 'm', leader: 'other', protocolName: 'p' })
const LEADING = { leader: 'm', members: [{ memberId: 'm', metadata: encodeConsumerSubscription({ topics: ['a'] }) }] }

async function join(brokers: ScriptedBrokers, generationId: number, partitions = [A0], more = {}) {
  await brokers.respond('JoinGroup', { ...generation(generationId), ...more })
  await brokers.respond('SyncGroup', { assignment: encodeAssignment(partitions, null) })
}

/** A cooperative member of generation 1 with partition 0. */
async function joined(t: TestContext, options: ConsumerOptions = {}) {
  const fixture = scriptedMember(t, { ...OPTIONS, ...options })
  await fixture.poll()
  await join(fixture.brokers, 1)
  await fixture.poll()
  assert.equal(fixture.events(), 'assign 0')
  assert.equal(fixture.thread.body?.generationId, 1)
  return fixture
}

for (const api of ['Heartbeat', 'OffsetCommit', 'JoinGroup', 'SyncGroup'])
  for (const [code, memberId, lost] of [
    ['REBALANCE_IN_PROGRESS', 'm', ''],
    ['ILLEGAL_GENERATION', 'm', 'lose 0'],
    ['UNKNOWN_MEMBER_ID', '', 'lose 0']
  ] as const)
    test(`after ${code} for ${api} a member joins at once as "${memberId}", ${lost ? 'without' : 'with'} its partitions`, async (t) => {
      const { brokers, member, thread, poll, events, isWoken } = await joined(t)
      if (api.endsWith('Group')) {
        member.rejoin('a test')
        assert.ok(isWoken())
        await poll()
      }
      if (api === 'SyncGroup') await brokers.respond('JoinGroup', generation(2))
      if (api === 'Heartbeat') await brokers.advance(1000)
      if (api === 'OffsetCommit') member.onFenced(failure(code))
      else await brokers.respond(api, refusal(code))
      if (api === 'Heartbeat') assert.equal(thread.body === undefined, lost !== '')
      if (!api.endsWith('Group')) {
        assert.equal(isWoken(), true)
        assert.equal(member.identity().memberId, 'm')
        assert.equal(member.identity().generationId, 1)
        await poll()
      }
      assert.equal(brokers.waiting, 'JoinGroup')
      assert.deepEqual(brokers.last('JoinGroup').memberId, memberId)
      assert.deepEqual(events(), lost)
      await brokers.advance(2000)
      await join(brokers, 3)
      assert.deepEqual(events(), lost && 'assign 0')
      assert.equal(member.identity().generationId, 3)
      assert.equal(brokers.waiting, '')
    })

for (const api of ['JoinGroup', 'SyncGroup'])
  for (const response of [LOST, refusal('NOT_COORDINATOR'), refusal('GROUP_AUTHORIZATION_FAILED')])
    test(`${api} is tried again after the error ${response.errorCode}, a final one only by the next poll`, async (t) => {
      const { brokers, poll, events } = scriptedMember(t, OPTIONS)
      const isFinal = response.errorCode === refusal('GROUP_AUTHORIZATION_FAILED').errorCode
      const polled = await poll()
      if (api === 'SyncGroup') await brokers.respond('JoinGroup', generation(1))
      await brokers.respond(api, response)
      await (isFinal ? poll() : brokers.expectRetry('JoinGroup'))
      await join(brokers, 2)
      assert.deepEqual(
        [polled.state, events(), brokers.count('FindCoordinator')],
        isFinal ? ['GROUP_AUTHORIZATION_FAILED', 'assign 0', 1] : ['done', 'assign 0', 2]
      )
    })

test('five joins follow at once, and an unknown protocol is an error', async (t) => {
  const { brokers, poll } = scriptedMember(t, OPTIONS)
  const polled = await poll()
  for (let count = 0; count < 6; count++)
    await brokers.respond('JoinGroup', { ...refusal('MEMBER_ID_REQUIRED'), memberId: 'n' })
  await brokers.expectRetry('JoinGroup')
  await brokers.respond('JoinGroup', { ...generation(1), protocolName: 'q' })
  assert.equal(polled.state, 'INCONSISTENT_GROUP_PROTOCOL')
  assert.equal(brokers.last('JoinGroup').memberId, 'n')
  assert.equal(brokers.requests('JoinGroup')[0].options.timeoutMs, 305_000)
})

test('a longer session that is refused shrinks to the configured one, whose refusal is final', async (t) => {
  const { brokers, poll } = scriptedMember(t, {
    ...TIMES,
    maxPollIntervalMs: 4400,
    partitionAssignmentStrategy: [{ ...ASSIGNOR, sessionTimeoutMs: () => 9000 }]
  })
  const polled = await poll()
  for (const sessionMs of [4400, 3300, 3000]) {
    assert.equal(brokers.last('JoinGroup').sessionTimeoutMs, sessionMs)
    await brokers.respond('JoinGroup', refusal('INVALID_SESSION_TIMEOUT'))
  }
  assert.equal(polled.state, 'INVALID_SESSION_TIMEOUT')
})

for (const [event, expected] of [
  ['succeeds', 'assign 1'],
  ['fails', 'INVALID_REQUEST'],
  ['is fenced afterwards', 'lose 0']
])
  test(`a join outlasts its poll, and wakes the next when it ${event}`, async (t) => {
    const { brokers, member, poll, events, isWoken } = await joined(t)
    member.rejoin('a test')
    for (let count = 0; count < 2; count++) assert.equal((await poll(AbortSignal.abort('over'))).state, 'over')
    await (event === 'fails' ? brokers.respond('JoinGroup', refusal('INVALID_REQUEST')) : join(brokers, 2, [A0, A1]))
    assert.equal(isWoken(), true)
    assert.equal(brokers.waiting, '')
    if (event === 'is fenced afterwards') member.onFenced(failure('UNKNOWN_MEMBER_ID'))
    const { state } = await poll()
    assert.equal(events() || state, expected)
  })

test('a heartbeat voids the sync of its own generation, and not that of a later one', async (t) => {
  const { brokers, member, poll, events } = await joined(t)
  await brokers.advance(1000)
  member.rejoin('a test')
  await poll()
  await brokers.respond('JoinGroup', generation(2))
  for (const isMember of [true, false]) {
    await brokers.advance(1000)
    assert.equal(brokers.waiting.match(/Heartbeat/g)?.length, 1)
    await brokers.respond('Heartbeat', refusal('UNKNOWN_MEMBER_ID'))
    assert.equal(brokers.pendingTimers, Number(isMember))
  }
  await brokers.respond('SyncGroup', { assignment: encodeAssignment([A1], null) })
  assert.equal(events(), 'lose 0')
  assert.equal(brokers.waiting, 'JoinGroup')
})

test('failed heartbeats are repeated soon, and a fenced instance is an error and a loss', async (t) => {
  const { brokers, thread, poll, events } = await joined(t)
  await brokers.advance(1000)
  for (const response of [LOST, refusal('NOT_COORDINATOR'), LOST]) {
    await brokers.respond('Heartbeat', response)
    await brokers.expectRetry('Heartbeat')
  }
  await brokers.respond('Heartbeat', refusal('FENCED_INSTANCE_ID'))
  await poll()
  assert.equal(events(), 'FENCED_INSTANCE_ID; lose 0')
  assert.equal(brokers.count('FindCoordinator'), 4)
  assert.equal(thread.allowedUntilMs - brokers.clock.monotonicMs(), 300_000)
})

for (const [code, expected] of [
  [undefined, 'lose 0'],
  ['UNKNOWN_MEMBER_ID', 'lose 0'],
  ['NONE', ''],
  ['REBALANCE_IN_PROGRESS', '']
] as const)
  test(`a session without own responses ${expected ? 'ends' : 'continues'} when the thread got ${code ?? 'none'}`, async (t) => {
    const { brokers, thread, poll, events } = await joined(t)
    await brokers.advance(3001)
    thread.got(code && refusal(code))
    await brokers.respond('Heartbeat', LOST)
    await poll()
    assert.equal(events(), expected)
  })

test('partitions are revoked before a join: all with one eager assignor, otherwise those that must move', async (t) => {
  const eager = await joined(t, { partitionAssignmentStrategy: [ASSIGNOR, 'range'] })
  eager.listeners.revoke = () => new Promise(() => {})
  eager.member.rejoin('a test')
  assert.equal((await eager.poll()).state, 'pending')
  assert.equal(eager.brokers.waiting, '')
  t.mock.reset()
  const { brokers, member, poll, events, listeners } = await joined(t)
  member.rejoin('a test')
  await poll()
  await join(brokers, 2, [A1])
  await join(brokers, 3, [A1])
  listeners.revoke = eager.listeners.revoke
  member.subscribe({ topics: [], regex: 'r' })
  assert.equal((await poll()).state, 'done')
  member.subscribe({ topics: [] })
  assert.equal((await poll()).state, 'pending')
  assert.equal(brokers.waiting, '')
  assert.equal(events(), 'revoke 0; assign 1; UNSUPPORTED_VERSION')
})

for (const groupInstanceId of [undefined, 'i']) {
  test(`the instance ${groupInstanceId} loses its partitions when it does not poll`, async (t) => {
    const { brokers, member, thread, poll, events } = await joined(t, { groupInstanceId })
    brokers.handlers.LeaveGroup = () => failure('INVALID_REQUEST')
    member.onPollTimeout()
    member.onPollTimeout()
    await brokers.advance(0)
    assert.deepEqual(brokers.count('LeaveGroup'), groupInstanceId ? 0 : 1)
    assert.equal(brokers.pendingTimers, 0)
    assert.equal(thread.body, undefined)
    await poll()
    assert.equal(events(), 'lose 0')
  })

  for (const leaves of [undefined, Boolean(groupInstanceId)])
    test(`the instance ${groupInstanceId} ends its join with leaveGroup=${leaves}, and can subscribe again`, async (t) => {
      const { brokers, member, thread, signal, poll, events } = scriptedMember(t, { ...OPTIONS, groupInstanceId })
      const polled = await poll(leaves === undefined ? signal : AbortSignal.abort('done'))
      await brokers.respond('JoinGroup', generation(1))
      const left = watch(member.leave({ leaves, signal }))
      await brokers.advance(0)
      if (leaves ?? !groupInstanceId) {
        assertFields(
          [left.state, brokers.last('LeaveGroup').members],
          ['pending', [{ memberId: 'm', groupInstanceId: groupInstanceId ?? null }]]
        )
        await brokers.respond('LeaveGroup', failure('INVALID_REQUEST'))
      }
      await member.leave({ leaves, signal })
      assert.equal(left.state, 'done')
      assert.equal(polled.state, 'done')
      assert.equal(brokers.waiting, '')
      assert.equal(brokers.pendingTimers, 0)
      assert.equal(thread.isOpen, false)
      assert.equal(member.identity().memberId, '')
      member.subscribe({ topics: ['a'] })
      await poll()
      await join(brokers, 2)
      assert.equal(events(), 'assign 0')
    })
}

for (const [what, assigned, next] of [
  ['all partitions', [A0, A1], ''],
  ['too few partitions', [A0], 'JoinGroup'],
  ['unknown partitions', undefined, 'JoinGroup']
] as const)
  test(`a static leader that returns to a group with ${what} ${next ? 'assigns again' : 'keeps that'}`, async (t) => {
    const { brokers, member, poll } = scriptedMember(t, {
      ...TIMES,
      partitionAssignmentStrategy: [{ ...ASSIGNOR, assign: () => assert.fail() }]
    })
    await poll()
    await join(brokers, 1, [A0], { ...LEADING, skipAssignment: true })
    const members = assigned?.map((each) => ({ memberAssignment: encodeAssignment([each], null) }))
    await brokers.respond('DescribeGroups', members ? { groups: [{ members: [{}, ...members] }] } : LOST)
    assert.deepEqual(brokers.waiting, next)
    assert.deepEqual(member.watchedTopics, ['a'])
  })

test('the first assignment waits for the connection of the thread, and may be empty', async (t) => {
  const { brokers, thread, poll } = scriptedMember(t, OPTIONS, TLS)
  thread.prepared = new Promise(() => {})
  const polled = await poll()
  await brokers.respond('JoinGroup', generation(1))
  await brokers.respond('SyncGroup')
  assert.equal(polled.state, 'pending')
  await brokers.advance(3000)
  assert.equal(polled.state, 'done')
})

async function worker(t: TestContext) {
  const brokers = new ScriptedBrokers(t)
  const wake = t.mock.fn()
  const member = new GroupMember(brokers.cluster(), {
    ...TIMES,
    groupId: 'g',
    protocolType: 'connect',
    rebalanceTimeoutMs: 9000,
    protocols: () => [],
    assign: () => assert.fail('not the leader'),
    wake
  })
  const rejoin = () => member.join(new AbortController().signal)
  await Promise.all([rejoin(), join(brokers, 1)])
  return { brokers, member, wake, rejoin }
}

for (const isSilent of [true, false])
  test(`a worker whose coordinator ${isSilent ? 'is silent gives up its work and' : 'refuses a heartbeat'} joins again`, async (t) => {
    const { brokers, member, wake, rejoin } = await worker(t)
    await brokers.advance(3001)
    await brokers.respond('Heartbeat', isSilent ? LOST : refusal('GROUP_AUTHORIZATION_FAILED'))
    assert.equal(member.needsJoin, true)
    assert.equal(wake.mock.callCount(), 1)
    if (isSilent) assert.equal(await rejoin(), undefined)
    await Promise.all([rejoin(), join(brokers, 2)])
    assert.equal(brokers.last('JoinGroup').memberId, isSilent ? '' : 'm')
    member.requestJoin('a test')
    member.close()
    assert.equal(member.needsJoin, true)
    assert.equal(wake.mock.callCount(), 2)
    assert.equal(brokers.pendingTimers, 0)
    assert.equal(brokers.connections.size, 0)
  })

test('a worker leaves once, even when that fails, and has no work to give up afterwards', async (t) => {
  const { brokers, member, rejoin } = await worker(t)
  brokers.versions.LeaveGroup = 2
  const left = watch(member.leave('a test'))
  await Promise.all([member.leave('again'), brokers.advance(0)])
  assert.equal(left.state, 'pending')
  assert.deepEqual(brokers.last('LeaveGroup'), { groupId: 'g', memberId: 'm' })
  await brokers.respond('LeaveGroup', failure('INVALID_REQUEST'))
  assert.equal(left.state, 'done')
  assert.equal(brokers.pendingTimers, 0)
  await brokers.advance(5000)
  await Promise.all([rejoin(), join(brokers, 2)])
})

for (const listener of ['lose', 'revoke'])
  test(`a rebalance does not proceed while the host is busy with ${listener}`, async (t) => {
    const { brokers, member, poll, listeners, events } = await joined(t)
    listeners[listener] = t.mock.fn(() => new Promise(() => {}))
    member.rejoin('a test')
    await poll(AbortSignal.abort())
    await join(brokers, 2, [A1])
    if (listener === 'lose') member.onFenced(failure('UNKNOWN_MEMBER_ID'))
    assert.equal((await poll()).state, 'pending')
    assert.equal(events(), '')
    assert.equal(brokers.waiting, '')
  })

test('a leader assigns only when it knows the partitions of the topics', async (t) => {
  const { brokers, poll } = scriptedMember(t, OPTIONS)
  await poll()
  delete brokers.handlers.Metadata
  await brokers.respond('JoinGroup', { ...generation(1), ...LEADING })
  assert.equal(brokers.waiting, 'Metadata')
})

test('a loss is reported once, and the next join waits for that', async (t) => {
  for (const isAfterJoin of [false, true]) {
    const { brokers, member, poll, listeners } = await joined(t)
    const { promise, resolve } = Promise.withResolvers<void>()
    const lose = t.mock.fn(() => promise)
    listeners.lose = lose
    if (isAfterJoin) {
      member.rejoin('a test')
      await poll(AbortSignal.abort())
      await join(brokers, 2)
    }
    member.onFenced(failure('UNKNOWN_MEMBER_ID'))
    await poll()
    assert.equal(brokers.waiting, '')
    resolve()
    await join(brokers, 3)
    assert.equal(lose.mock.callCount(), 1)
    t.mock.reset()
  }
})

test('every request names the instance and its generation, and the assignor gets what the member has owned', async (t) => {
  const seen: unknown[] = []
  const userData = Buffer.from('u')
  const assignor: ConsumerAssignor = {
    ...ASSIGNOR,
    userData: () => userData,
    onAssignment: (_, generationId) => seen.push(generationId),
    assign({ members }) {
      seen.push(...members.values())
      return new Map([['m', { partitions: [A0], userData }]])
    }
  }
  const { brokers, member, thread, poll } = await joined(t, {
    groupInstanceId: 'i',
    clientRack: 'r',
    partitionAssignmentStrategy: [assignor]
  })
  member.rejoin('a test')
  await poll()
  const { protocols, memberId, groupInstanceId } = brokers.last<JoinGroupRequest>('JoinGroup')
  await join(brokers, 2, [A0], {
    leader: 'm',
    members: [{ memberId, groupInstanceId, metadata: protocols[0].metadata }]
  })
  await brokers.advance(1000)
  const identity = { memberId: 'm', groupInstanceId: 'i', generationId: 2 }
  for (const body of [brokers.last('SyncGroup'), brokers.last('Heartbeat'), thread.body, member.identity()])
    assertFields(body, identity)
  assert.deepEqual(seen, [
    1,
    { ...identity, generationId: 1, topics: ['a'], ownedPartitions: [A0], rackId: 'r', userData },
    2
  ])
  assert.deepEqual(brokers.last('SyncGroup').assignments, [
    { memberId: 'm', assignment: encodeAssignment([A0], userData) }
  ])
  assert.equal(brokers.requests('Heartbeat')[0].options.timeoutMs, TIMES.sessionTimeoutMs)
  await brokers.respond('Heartbeat')
  await brokers.advance(999)
  assert.equal(brokers.waiting, '')
})

test('a topic that replaces another during a join causes the next one', async (t) => {
  const { brokers, member, poll } = scriptedMember(t, OPTIONS)
  member.subscribe({ topics: ['a', 'b'] })
  await poll()
  member.subscribe({ topics: ['a', 'c'] })
  await join(brokers, 1)
  assert.equal(brokers.waiting, 'JoinGroup')
})

test('only the current leader joins again for new partitions, also of the topics of other members', async (t) => {
  const { brokers, cluster, member, poll } = scriptedMember(t, OPTIONS)
  const other = { memberId: 'n', metadata: encodeConsumerSubscription({ topics: ['b'] }) }
  await poll()
  for (const [generationId, role, next] of [
    [1, { ...LEADING, members: [...LEADING.members, other] }, 'JoinGroup'],
    [2, {}, '']
  ] as const) {
    await join(brokers, generationId, [A0], role)
    brokers.topics.b = { leaders: Array(generationId).fill(1) }
    await cluster.metadata(['b'], { refresh: true })
    member.onMetadata()
    await poll()
    assert.equal(brokers.waiting, next)
  }
})

test('a session begins with the response to a long join', async (t) => {
  const { brokers, poll, events } = scriptedMember(t, OPTIONS)
  await poll()
  await brokers.advance(5000)
  await brokers.respond('JoinGroup', generation(1))
  await brokers.advance(1000)
  await brokers.respond('Heartbeat', LOST)
  await brokers.respond('SyncGroup', { assignment: encodeAssignment([A0], null) })
  assert.equal(events(), 'assign 0')
})

test('a worker gets the generation of its assignment', async (t) => {
  const { brokers, rejoin } = await worker(t)
  const [result] = await Promise.all([rejoin(), join(brokers, 2)])
  assert.deepEqual(result, { generationId: 2, protocol: 'p', memberId: 'm', assignment: encodeAssignment([A0], null) })
})
