// What consumer groups and streams groups have in common: sessions, revocations, epochs and commits.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, TxnOffsetCommitRequest } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { ConsumerClient } from '../support/consumer-member.ts'
import { GroupBench, TOPIC_ID } from '../support/group-bench.ts'
import { StreamsClient } from '../support/streams-member.ts'

const { NONE, NOT_ENOUGH_REPLICAS, UNKNOWN_MEMBER_ID, STALE_MEMBER_EPOCH, FENCED_MEMBER_EPOCH } = ErrorCode
const topology = { subtopologies: [{ subtopologyId: '0', sourceTopics: ['topic'] }] }

async function prepare(type: string) {
  const bench = await GroupBench.start()
  bench.setTopics({ topic: 2 }, { topic: TOPIC_ID })
  bench.upgradeToKafka44()
  const [a, b] = ['a', 'b'].map((id) =>
    type === 'consumer'
      ? new ConsumerClient(bench, id, { subscribedTopicNames: ['topic'] })
      : new StreamsClient(bench, id, { topology })
  )
  const described = () =>
    (type === 'consumer'
      ? bench.coordinator.describeConsumerGroups(['g'])
      : bench.coordinator.describeStreamsGroups(['g']))[0]
  const settle = async (...members: (typeof a)[]) => {
    for (const member of [...members, ...members, ...members]) await member.beat().then(() => member.reconcile())
  }
  await settle(a)
  return {
    bench,
    a,
    b,
    described,
    settle,
    ids: () =>
      described()
        .members.map(({ memberId }) => memberId)
        .sort()
        .join('')
  }
}

for (const type of ['consumer', 'streams']) {
  test(`a silent member of a ${type} group is removed after a refused removal, and by a new coordinator`, async () => {
    for (const movesOn of [false, true]) {
      const { bench, b, ids, settle } = await prepare(type)
      bench.log.failures.push(NOT_ENOUGH_REPLICAS)
      assert.equal(await bench.advance(45_000).then(ids), 'a')
      if (movesOn) await bench.failOver()
      assert.equal(await bench.advance(45_000).then(ids), '')
      await settle(b)
      assert.equal(b.owned.size, 2)
    }
  })

  test(`a member of a ${type} group that sends heartbeats and revokes nothing is removed, even after a refused removal`, async () => {
    const { bench, a, b, ids, described } = await prepare(type)
    for (const expected of ['ab', 'b']) {
      for (const member of [b, a]) await member.beat()
      assert.equal(described().groupState, 'Reconciling')
      if (expected === 'ab') bench.log.failures.push(NOT_ENOUGH_REPLICAS)
      assert.equal(await bench.advance(30_000).then(ids), expected)
    }
    assert.equal(described().groupState, 'Assigning')
  })

  test(`a member of a ${type} group has the rebalance timeout and the rack of its last heartbeat`, async () => {
    const { bench, a, b, ids, described } = await prepare(type)
    await a.beat({ rackId: 'new' })
    assert.equal(described().members[0].rackId, 'new')
    await a.beat({ rebalanceTimeoutMs: 1000 })
    for (const member of [b, a]) await member.beat()
    assert.equal(await bench.advance(1000).then(ids), 'b')
  })

  test(`a ${type} group accepts only the current and the previous epoch, and writes nothing while nothing changes`, async () => {
    const { bench, a, settle } = await prepare(type)
    for (const topic of [3, 4]) await Promise.resolve(bench.setTopics({ topic })).then(() => settle(a))
    const [{ epoch }, { appends }] = [a, bench.log]
    assert.equal(a.owned.size, 4)
    bench.setTopics({ unrelated: 1 })
    const codes = []
    for (const step of [0, -1, -2, 1])
      codes.push((await Object.assign(a, { epoch: epoch + step, isSubscriptionSent: false }).beat()).errorCode)
    assert.deepEqual(codes, [NONE, NONE, FENCED_MEMBER_EPOCH, FENCED_MEMBER_EPOCH])
    assert.deepEqual(bench.log.appends, appends)
  })

  test(`a new epoch of a ${type} group that the log refuses begins with the next heartbeat`, async () => {
    const { bench, a, settle } = await prepare(type)
    bench.setTopics({ topic: 3 })
    bench.log.failures.push(NOT_ENOUGH_REPLICAS)
    await settle(a)
    assert.equal(a.owned.size, 3)
  })

  test(`a ${type} group takes a commit without a member only when it is empty, or from a transaction that names none`, async () => {
    const { bench, a } = await prepare(type)
    const commit = async (memberId: string, generationIdOrMemberEpoch: number) =>
      (await bench.group().commit({ 9: 1 }, { memberId, generationIdOrMemberEpoch }).value()).topics[0].partitions[0]
        .errorCode
    const inTransaction = async (fields: object) => {
      const request = TxnOffsetCommitRequest.create({
        groupId: 'g',
        producerId: 1,
        topics: [{ name: 'topic', partitions: [{}] }],
        ...fields
      })
      return (
        await bench
          .answer(
            bench.coordinator.commitTransactionalOffsets({ apiVersion: 4, clientId: '', clientHost: '' }, request)
          )
          .value()
      ).topics[0].partitions[0].errorCode
    }
    assert.deepEqual(
      [await commit('a', a.epoch), await commit('a', -1), await commit('', -1)],
      [NONE, STALE_MEMBER_EPOCH, UNKNOWN_MEMBER_ID]
    )
    assert.deepEqual(
      [await inTransaction({}), await inTransaction({ memberId: 'x' }), await inTransaction({ groupInstanceId: 'x' })],
      [NONE, UNKNOWN_MEMBER_ID, UNKNOWN_MEMBER_ID]
    )
    await a.beat({ memberEpoch: -1 })
    assert.deepEqual([await commit('a', a.epoch), await commit('', -1)], [UNKNOWN_MEMBER_ID, NONE])
  })

  test(`a static member of a ${type} group repeats its join, and its instance is free after it has left`, async () => {
    const { a, b, ids } = await prepare(type)
    await a.beat({ memberEpoch: -1 })
    a.owned.clear()
    const join = async (member: typeof a) =>
      (await Object.assign(member, { epoch: 0 }).beat({ instanceId: 'i' })).errorCode
    assert.deepEqual([await join(a), await join(a), await join(b)], [NONE, NONE, ErrorCode.UNRELEASED_INSTANCE_ID])
    await a.beat({ memberEpoch: -1, instanceId: 'i' })
    await Object.assign(a, { epoch: 0 }).beat()
    assert.deepEqual(await join(b), NONE)
    assert.equal(ids(), 'ab')
  })
}

for (const type of ['consumer', 'streams'])
  test(`an empty ${type} group is replaced neither by the other type nor for a classic member id`, async () => {
    const { bench, a, described } = await prepare(type)
    await a.beat({ memberEpoch: -1 })
    const other =
      type === 'consumer' ? new StreamsClient(bench, 'x') : new ConsumerClient(bench, 'x', { subscribedTopicNames: [] })
    await bench.group().join('old').expect({ errorCode: UNKNOWN_MEMBER_ID })
    assert.equal((await other.beat()).errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
    assert.equal(described().groupState, 'Empty')
  })

test('a static streams member keeps its session when the log refuses its successor', async () => {
  const { bench, b, ids } = await prepare('streams')
  await b.beat({ instanceId: 'i' })
  await b.beat({ instanceId: 'i', memberEpoch: -2 })
  bench.log.failures.push(NOT_ENOUGH_REPLICAS)
  await new StreamsClient(bench, 'c', { topology, instanceId: 'i' }).beat()
  assert.equal(ids(), 'ab')
  assert.equal(await bench.advance(45_000).then(ids), '')
})

test('each changed detail of a streams member is stored', async () => {
  const { bench, a } = await prepare('streams')
  const tags = (value: string) => ({ clientTags: [{ key: 'zone', value }] })
  for (const detail of [{ processId: 'p' }, tags('1'), tags('2'), { userEndpoint: { host: 'h', port: 1 } }]) {
    await (a as StreamsClient).beat(detail)
    await bench.failOver()
    assertFields(bench.coordinator.describeStreamsGroups(['g'])[0].members[0], detail)
  }
})

for (const type of ['consumer', 'streams'])
  test(`reads of a ${type} group show neither uncommitted records nor a difference after their loss`, async () => {
    const { bench, a, b, described } = await prepare(type)
    const group = bench.group()
    const committer = { memberId: 'a', generationIdOrMemberEpoch: a.epoch }
    const read = async () => [
      described(),
      bench.coordinator.listGroups(
        { apiVersion: 5, clientId: '', clientHost: '' },
        { statesFilter: [], typesFilter: [] }
      ),
      await group.fetch(null).value(),
      await group.fetch([0, 1]).value()
    ]
    await group.commit({ 0: 1 }, { ...committer, metadata: 'kept' }).value()
    const before = await read()
    bench.log.isAutoCommitting = false
    group.commit({ 0: 2, 1: 2 }, committer)
    bench.group('new').commit({ 0: 1 })
    for (const member of [b, a]) await assert.rejects(member.beat(), /parked/)
    assert.deepEqual(await read(), before)
    bench.log.loseUncommitted()
    assert.deepEqual(await bench.advance(0).then(read), before)
  })

test('groups with the same member ids have their own sessions, revocations and rebalances', async () => {
  const { bench } = await prepare('consumer')
  const classic = ['c1', 'c2'].map((id) => bench.group(id))
  for (const groupId of 'xy') {
    const [a, b] = ['a', 'b'].map((id) => new ConsumerClient(bench, id, { subscribedTopicNames: ['topic'] }, groupId))
    await a.beat().then(() => a.reconcile())
    for (const member of [b, a]) await member.beat()
  }
  for (const group of classic) await group.enter({ sessionTimeoutMs: 100_000 })
  const shown = () => [
    ...bench.coordinator.describeConsumerGroups(['x', 'y']).map(({ members }) => members.length),
    ...classic.map(({ state }) => state)
  ]
  assert.deepEqual(await bench.advance(30_000).then(shown), [1, 1, 'CompletingRebalance', 'CompletingRebalance'])
  assert.deepEqual(await bench.advance(15_000).then(shown), [0, 0, 'Empty', 'Empty'])
})

test('deleted topics take the offsets of all their partitions in all groups, and no others', async () => {
  const bench = await GroupBench.start({ partitions: 2 })
  for (const groupId of 'abc')
    for (const topic of 'xyz') await bench.group(groupId).commit({ 0: 1, 1: 1 }, { topic }).value()
  await Promise.all([
    bench.coordinator.onTopicsDeleted([...'xy'].map((name) => ({ name, topicId: TOPIC_ID }))),
    bench.world.settle()
  ])
  assert.equal(
    [...bench.coordinator.committedOffsets()]
      .flat()
      .map(({ topic }) => topic)
      .join(''),
    'zzzzzz'
  )
})
