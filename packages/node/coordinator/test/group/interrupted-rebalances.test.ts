// Classic members that leave, repeat a request or go silent in the middle of a rebalance.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, encodeConsumerSubscription, TxnOffsetCommitRequest } from '@odradek/protocol'
import { GroupBench } from '../support/group-bench.ts'

const { NONE, REBALANCE_IN_PROGRESS, UNKNOWN_MEMBER_ID, NOT_ENOUGH_REPLICAS } = ErrorCode
const context = { apiVersion: 4, clientId: '', clientHost: '' }

async function prepare(count: number, config = {}) {
  const bench = await GroupBench.start({ config })
  const group = bench.group()
  const { members } = count > 0 ? await group.stable(count) : { members: [] as string[] }
  const commitInTransaction = async (fields = {}) => {
    const request = TxnOffsetCommitRequest.create({
      groupId: 'g',
      producerId: 1,
      topics: [{ name: 'topic', partitions: [{}] }],
      ...fields
    })
    return (await bench.answer(bench.coordinator.commitTransactionalOffsets(context, request)).value()).topics[0]
      .partitions[0].errorCode
  }
  const rejoin = () =>
    Promise.all(members.map((id) => group.join(id)).map((reply) => reply.expect({ errorCode: NONE })))
  return {
    bench,
    group,
    members,
    rejoin,
    commitInTransaction,
    ids: () => group.describe().members.map(({ memberId }) => memberId)
  }
}

test('a member that leaves after its join does not stand in for one that has not joined', async () => {
  const {
    group,
    members: [a, b, c]
  } = await prepare(3)
  const [left, waiting] = [group.join(a), group.join(b)]
  group.leave({ memberId: a })
  await left.expect({ errorCode: UNKNOWN_MEMBER_ID })
  await waiting.expectParked()
  await group.join(c).expect({ generationId: 2, leader: b })
})

test('an assignment that is committed after its generation has ended reaches no member', async () => {
  for (const isNextGeneration of [false, true]) {
    const {
      bench,
      group,
      members: [a, b],
      rejoin
    } = await prepare(2)
    await rejoin()
    bench.log.isAutoCommitting = false
    const stale = group.sync(a, 2, { [a]: 'stale' })
    await stale.expectParked()
    group.leave({ memberId: b })
    if (isNextGeneration) group.join(a)
    bench.log.commit()
    await stale.expect({ errorCode: REBALANCE_IN_PROGRESS })
    assert.equal(group.state, isNextGeneration ? 'CompletingRebalance' : 'PreparingRebalance')
  }
})

test('a repeated SyncGroup ends the first, and its member has a session again when the rebalance is given up', async () => {
  const {
    bench,
    group,
    members: [a, b],
    rejoin,
    ids,
    commitInTransaction
  } = await prepare(2)
  await rejoin()
  const [first, second] = [group.sync(b, 2), group.sync(b, 2)]
  await first.expect({ errorCode: REBALANCE_IN_PROGRESS })
  assert.deepEqual(
    [await commitInTransaction(), await commitInTransaction({ groupInstanceId: 'other' })],
    [NONE, UNKNOWN_MEMBER_ID]
  )
  await bench.advance(5000)
  group.heartbeat(a, 2)
  await bench.advance(10_000)
  await second.expect({ errorCode: REBALANCE_IN_PROGRESS })
  assert.deepEqual([ids(), await bench.advance(10_000).then(ids)], [[b], []])
})

test('a commit keeps a member alive during a rebalance, which an unused member id does not end', async () => {
  const {
    bench,
    group,
    members: [a, b]
  } = await prepare(2)
  group.join('', { sessionTimeoutMs: 6000 })
  const waiting = group.join(a)
  await bench.advance(9000)
  group.commit({ 0: 1 }, { memberId: b, generationIdOrMemberEpoch: 1 })
  await bench.advance(9000)
  await waiting.expectParked()
})

test('a member of a full group may repeat its join', async () => {
  const { bench, group } = await prepare(0, { groupMembersMax: 1 })
  const repeated = group.join((await group.enter()).memberId)
  await bench.advance(3000)
  await repeated.expect({ errorCode: NONE })
})

async function prepareStatic() {
  const site = await prepare(0)
  const join = (groupInstanceId: string, memberId = '') =>
    site.group.join(memberId, { groupInstanceId, sessionTimeoutMs: 200_000 })
  const replies = [...'abc'].map((instance) => join(instance))
  await site.bench.advance(6000)
  const members = (await Promise.all(replies.map((reply) => reply.value()))).map(({ memberId }) => memberId)
  for (const id of members.slice(0, 2)) await site.group.sync(id, 1).expect({ errorCode: NONE })
  return { ...site, join, members }
}

test('a rebalance of absent static members waits for the first of them, which then leads', async () => {
  const {
    bench,
    group,
    join,
    members: [, b]
  } = await prepareStatic()
  group.leave({ groupInstanceId: 'c' })
  await bench.advance(40_000)
  const waiting = join('b', b)
  await bench.advance(20_000)
  await waiting.expect({ generationId: 2, leader: b })
  await join('c').expectParked()
})

test('a static member that returns during a rebalance waits for its end', async () => {
  const {
    join,
    members: [a, b]
  } = await prepareStatic()
  join('a', a)
  const returned = join('c')
  await returned.expectParked()
  join('b', b)
  await returned.expect({ generationId: 2 })
})

test('a static member that returns twice keeps its second id when the write of the first times out, and owes no SyncGroup', async () => {
  const { bench, group, join, ids } = await prepareStatic()
  bench.log.isAutoCommitting = false
  const first = join('c')
  await bench.advance(3000)
  const second = join('c')
  await bench.advance(3000)
  bench.log.commit()
  await first.expect({ errorCode: ErrorCode.FENCED_INSTANCE_ID })
  const { memberId } = await second.expect({ errorCode: NONE })
  await bench.advance(30_000)
  assert.equal(ids().includes(memberId), true)
  assert.equal(group.state, 'Stable')
})

test('a group stays empty when the log refuses its empty generation, and begins anew after its deletion or refused creation', async () => {
  const {
    bench,
    group,
    members: [memberId]
  } = await prepare(1)
  bench.log.failures.push(NOT_ENOUGH_REPLICAS)
  await group.leave({ memberId }).value()
  assert.equal(group.state, 'Empty')
  assert.deepEqual(await group.delete(), NONE)
  bench.log.failures.push(NOT_ENOUGH_REPLICAS)
  await group.join('', { version: 3 }).expect({ errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE })
  const joined = group.join('', { version: 3 })
  await bench.advance(3000)
  assert.equal((await joined.expect({ generationId: 1 })).members.length, 1)
})

test('an open transaction keeps its group from expiring, but not its offset from a deletion', async () => {
  const { bench, group, commitInTransaction } = await prepare(0)
  await commitInTransaction()
  await bench.advance(600_000)
  await group.deleteOffsets('topic', [0]).expect({ errorCode: NONE })
  await group
    .fetch([0], { requireStable: true })
    .value()
    .then(({ topics }) => assert.equal(topics[0].partitions[0].errorCode, NONE))
  void bench.coordinator.completeTransaction(0, {
    producerId: 1,
    producerEpoch: 0,
    coordinatorEpoch: 0,
    isCommit: true
  })
  await bench.world.settle()
  assert.equal(await group.offset(0), -1)
  await bench.advance(600_000)
  assert.equal(group.state, 'Dead')
})

test('a coordinator that cannot write or still loads reports it in the form that each request knows', async () => {
  const { bench, group } = await prepare(0)
  const { coordinator } = bench
  bench.log.isAutoCommitting = false
  group.commit({ 0: 1 })
  const stable = group.fetch([0], { requireStable: true })
  await bench.advance(5000)
  await stable.expect({ errorCode: ErrorCode.NOT_COORDINATOR })
  coordinator.onResignation(0)
  await bench.elect()
  const list = () => coordinator.listGroups(context, { statesFilter: [], typesFilter: [] }).errorCode
  const { errorCode } = await coordinator.leaveGroup(
    { ...context, apiVersion: 2 },
    { groupId: 'g', memberId: 'm', members: [] }
  )
  assert.deepEqual([list(), errorCode], Array(2).fill(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS))
  bench.log.loseUncommitted()
  assert.equal(list(), NONE, 'a partition that has failed is left out')
})

test('an error of the log becomes the error of a coordinator that Apache Kafka gives for it', async () => {
  const { bench, group } = await prepare(0)
  const rows = [
    ['COORDINATOR_NOT_AVAILABLE', 'UNKNOWN_TOPIC_OR_PARTITION', 'NOT_ENOUGH_REPLICAS', 'REQUEST_TIMED_OUT'],
    ['NOT_COORDINATOR', 'NOT_LEADER_OR_FOLLOWER', 'KAFKA_STORAGE_ERROR'],
    ['UNKNOWN_SERVER_ERROR', 'MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE', 'INVALID_FETCH_SIZE'],
    ['COORDINATOR_LOAD_IN_PROGRESS', 'NETWORK_EXCEPTION']
  ] as const
  for (const [expected, ...causes] of rows)
    for (const cause of causes) {
      bench.log.failures.push(ErrorCode[cause])
      await group.join('', { version: 3 }).expect({ errorCode: ErrorCode[expected] })
    }
})

test('a leader that has joined again stays the leader when an earlier static member returns', async () => {
  const {
    bench,
    group,
    join,
    members: [a, b]
  } = await prepareStatic()
  group.leave({ groupInstanceId: 'c' })
  join('b', b)
  await bench.advance(30_000)
  await group.sync(b, 2).expect({ errorCode: NONE })
  join('b', b)
  await join('a', a).expect({ generationId: 3, leader: b })
})

test('a member id of a deleted group is unknown, and a join with too many protocols is refused', async () => {
  const { group } = await prepare(0)
  const { memberId } = await group.join('').value()
  assert.equal(await group.delete(), NONE)
  await group.commit({ 0: 1 }).value()
  await group.join(memberId).expect({ errorCode: UNKNOWN_MEMBER_ID })
  await group
    .join('', { protocols: Array.from({ length: 101 }, (_, index) => ({ name: `${index}` })) })
    .expect({ errorCode: ErrorCode.INCONSISTENT_GROUP_PROTOCOL })
})

test('no offset expires during a rebalance, whose new members may read its topic', async () => {
  const { bench, group } = await prepare(0, { offsetsRetentionMs: 1, offsetsRetentionCheckIntervalMs: 8000 })
  await group.commit({ 0: 5 }).value()
  await group.stable(1, { protocols: [{ name: 'range', metadata: encodeConsumerSubscription({ topics: ['other'] }) }] })
  await group.enter()
  await bench.advance(3000)
  assert.equal(await group.offset(0), 5)
})

test('a static member keeps its id, metadata and session timeout when the log refuses its successor', async () => {
  const { bench, group } = await prepareStatic()
  const members = () => new Set(group.describe().members)
  const before = members()
  bench.log.failures.push(NOT_ENOUGH_REPLICAS)
  await group
    .join('', { groupInstanceId: 'c', protocols: [{ name: 'range' }] })
    .expect({ errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, memberId: '' })
  assert.deepEqual(await bench.advance(20_000).then(members), before)
})
