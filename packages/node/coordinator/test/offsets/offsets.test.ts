import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ZERO_UUID } from '@odradek/base'
import { decodeRecords, ErrorCode, iterateBatches, type OffsetCommitResponse } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { groupRecordSerde } from '../../src/group/records.ts'
import { SLICE_OFFSETS } from '../../src/offsets/offset-store.ts'
import { GroupBench, type Reply, TOPIC_ID } from '../support/group-bench.ts'

const OTHER_ID = '2X273sNrSqy49meIdSSceQ'

async function errorOf(committed: Reply<OffsetCommitResponse>): Promise<number> {
  return (await committed.value()).topics[0].partitions[0].errorCode
}

test('a client without a group membership can commit, and its offsets form a simple group', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  assert.equal(await errorOf(group.commit({ 0: 5, 1: 9 }, { metadata: 'hello' })), 0)
  const { topics } = await group.fetch([0, 1, 2]).expect({ errorCode: 0, groupId: 'g' })
  assert.deepEqual(
    topics[0].partitions.map(({ partitionIndex, committedOffset, metadata }) => [
      partitionIndex,
      committedOffset,
      metadata
    ]),
    [
      [0, 5, 'hello'],
      [1, 9, 'hello'],
      [2, -1, '']
    ]
  )
  assertFields(group.describe(), { groupState: 'Empty', protocolType: '', members: [] })
  assert.equal(bench.world.errors.length, 0)
})

test('a commit without metadata is fetched with empty metadata, and without an epoch with -1', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  await group.commit({ 0: 5 }, { metadata: null }).value()
  const { topics } = await group.fetch([0]).value()
  assert.deepEqual(topics[0].partitions[0], {
    partitionIndex: 0,
    committedOffset: 5,
    committedLeaderEpoch: -1,
    metadata: '',
    errorCode: 0
  })
})

test('metadata above offset.metadata.max.bytes is refused for its partition only', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  assert.equal(
    await errorOf(group.commit({ 0: 1 }, { metadata: 'x'.repeat(4097) })),
    ErrorCode.OFFSET_METADATA_TOO_LARGE
  )
  assert.equal(await group.offset(0), -1)
  assert.equal(await errorOf(group.commit({ 0: 1 }, { metadata: '가'.repeat(4096) })), 0)
})

test('members commit in their generation; commits of other members, other generations and non-members are refused', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  const { members } = await group.stable(1)
  const [memberId] = members
  assert.equal(await errorOf(group.commit({ 0: 1 }, { memberId, generationIdOrMemberEpoch: 1 })), 0)
  assert.equal(
    await errorOf(group.commit({ 0: 2 }, { memberId, generationIdOrMemberEpoch: 0 })),
    ErrorCode.ILLEGAL_GENERATION
  )
  assert.equal(
    await errorOf(group.commit({ 0: 2 }, { memberId, generationIdOrMemberEpoch: 2 })),
    ErrorCode.ILLEGAL_GENERATION
  )
  assert.equal(
    await errorOf(group.commit({ 0: 2 }, { memberId: 'x', generationIdOrMemberEpoch: 1 })),
    ErrorCode.UNKNOWN_MEMBER_ID
  )
  assert.equal(await errorOf(group.commit({ 0: 2 })), ErrorCode.UNKNOWN_MEMBER_ID)
  assert.equal(await errorOf(group.commit({ 0: 2 }, { memberId })), ErrorCode.ILLEGAL_GENERATION)
  assert.equal(await group.offset(0), 1)
})

test('commits are accepted while members rejoin, but not between join and sync', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  const { members } = await group.stable(2)
  const rejoined = group.join(members[0])
  assert.equal(await errorOf(group.commit({ 0: 1 }, { memberId: members[1], generationIdOrMemberEpoch: 1 })), 0)
  await group.join(members[1]).value()
  await rejoined.expect({ generationId: 2 })
  assert.equal(
    await errorOf(group.commit({ 0: 2 }, { memberId: members[1], generationIdOrMemberEpoch: 2 })),
    ErrorCode.REBALANCE_IN_PROGRESS
  )
})

test("a generation of an unknown group is refused with the error of the client's version", async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  const commit = { memberId: 'x', generationIdOrMemberEpoch: 3 }
  assert.equal(await errorOf(group.commit({ 0: 1 }, { ...commit, version: 9 })), ErrorCode.GROUP_ID_NOT_FOUND)
  assert.equal(await errorOf(group.commit({ 0: 1 }, { ...commit, version: 8 })), ErrorCode.ILLEGAL_GENERATION)
  assert.equal(await errorOf(bench.group('').commit({ 0: 1 })), 0, 'the empty group id may commit')
})

test('all offsets of a group are fetched by topic, and none for an unknown group', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  await group.commit({ 0: 1, 1: 2 }, { topic: 'a' }).value()
  await group.commit({ 0: 3 }, { topic: 'b', topicId: OTHER_ID }).value()
  const { topics } = await group.fetch(null).expect({ errorCode: 0 })
  const outline = topics.map(({ name, partitions }) => [
    name,
    partitions.map(({ partitionIndex, committedOffset }) => [partitionIndex, committedOffset])
  ])
  assert.deepEqual(outline, [
    [
      'a',
      [
        [0, 1],
        [1, 2]
      ]
    ],
    ['b', [[0, 3]]]
  ])
  await bench.group('nobody').fetch(null).expect({ errorCode: 0, topics: [] })
  const missing = await bench.group('nobody').fetch([4]).expect({ errorCode: 0 })
  assert.deepEqual(missing.topics[0].partitions[0], {
    partitionIndex: 4,
    committedOffset: -1,
    committedLeaderEpoch: -1,
    metadata: '',
    errorCode: 0
  })
})

test('before version 2 an error of the group is repeated for each partition', async () => {
  const bench = await GroupBench.start()
  bench.coordinator.onResignation(0)
  const { topics } = await bench.group().fetch([0], { version: 1 }).value()
  assert.equal(topics[0].partitions[0].errorCode, ErrorCode.NOT_COORDINATOR)
})

test('offsets of a recreated topic are not those of the old one', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  await group.commit({ 0: 5 }).value()
  assert.equal(await group.offset(0, { topicId: OTHER_ID }), -1)
  assert.equal(await group.offset(0, { topicId: TOPIC_ID }), 5)
  await bench.coordinator.onTopicsDeleted([])
  await Promise.all([bench.coordinator.onTopicsDeleted([{ name: 'topic', topicId: OTHER_ID }]), bench.world.settle()])
  assert.equal(await group.offset(0), 5)
  await Promise.all([bench.coordinator.onTopicsDeleted([{ name: 'topic', topicId: TOPIC_ID }]), bench.world.settle()])
  assert.equal(await group.offset(0), -1)
  await bench.failOver()
  assert.equal(await group.offset(0), -1)
})

test('a recreated topic has no offsets, although no coordinator was loaded when the old one was deleted', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  bench.setTopics({ topic: 1 }, { topic: TOPIC_ID })
  await group.commit({ 0: 5 }).value()

  bench.setTopics({ topic: null })
  bench.setTopics({ topic: 1 }, { topic: OTHER_ID })
  await bench.failOver()

  assert.equal(await group.offset(0, { topicId: ZERO_UUID }), -1)
  await group.fetch(null).expect({ errorCode: 0, topics: [] })
  assert.deepEqual([...bench.coordinator.committedOffsets()].flat(), [])
})

test('a stable fetch waits for earlier commits', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  await group.commit({ 0: 1 }).value()
  bench.log.isAutoCommitting = false
  group.commit({ 0: 2 })
  const stable = group.fetch([0], { requireStable: true })
  assert.equal(await group.offset(0), 1)
  await stable.expectParked()
  bench.log.commit()
  assert.equal((await stable.value()).topics[0].partitions[0].committedOffset, 2)
})

test('commits of one turn of the event loop become one batch', async () => {
  const bench = await GroupBench.start()
  const responses = Array.from({ length: 50 }, (_, index) => bench.group(`g${index}`).commit({ 0: index }))
  for (const response of responses) assert.equal(await errorOf(response), 0)
  assert.equal(bench.log.appends, 1)
})

test('commits are written as Apache Kafka 4.3 writes them', async () => {
  const bench = await GroupBench.start()
  await bench.group().commit({ 3: 42 }, { metadata: 'm' }).value()
  const [batch] = iterateBatches(bench.log.bytes())
  assert.equal(batch.producerId, -1)
  assert.equal(batch.producerEpoch, -1)
  assert.equal(batch.baseSequence, 0)
  assert.equal(batch.isTransactional, false)
  assert.equal(batch.timestampType, 'CreateTime')
  const [record] = decodeRecords(batch)
  assert.equal(record.timestamp, bench.world.clock.now())
  const now = Buffer.alloc(8)
  now.writeBigInt64BE(BigInt(bench.world.clock.now()))
  // type 1, group, topic, partition
  assert.equal(record.key?.toString('hex'), '0001' + '0001' + '67' + '0005' + '746f706963' + '00000003')
  // version 4: offset, leader epoch, compact metadata, commit timestamp, one tagged field with the topic id
  const topicId = Buffer.from(TOPIC_ID, 'base64url').toString('hex')
  assert.equal(
    record.value?.toString('hex'),
    '0004' + '000000000000002a' + 'ffffffff' + '026d' + now.toString('hex') + '010010' + topicId
  )
})

test('the retention in a commit (up to version 4) is kept in a record of version 1', async () => {
  const bench = await GroupBench.start({ config: { offsetsRetentionCheckIntervalMs: 1_000 } })
  const group = bench.group()
  await group.commit({ 0: 1 }, { version: 4, retentionTimeMs: 5_000 }).value()
  const [batch] = iterateBatches(bench.log.bytes())
  assert.equal(decodeRecords(batch)[0].value?.readInt16BE(0), 1)
  await bench.failOver()
  await bench.advance(4_000)
  assert.equal(await group.offset(0), 1)
  await bench.advance(2_000)
  assert.equal(await group.offset(0), -1)
})

test('offsets are deleted unless a consumer of the group subscribes to their topic', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  const subscription = Buffer.from([0, 1, 0, 0, 0, 1, 0, 1, 0x61, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0])
  await group.deleteOffsets('a', [0]).expect({ errorCode: ErrorCode.GROUP_ID_NOT_FOUND })
  await bench.group('').deleteOffsets('a', [0]).expect({ errorCode: ErrorCode.INVALID_GROUP_ID })
  await group.commit({ 0: 1 }, { topic: 'a' }).value()
  await group.commit({ 0: 1 }, { topic: 'b' }).value()
  const { members } = await group.stable(1, { protocols: [{ name: 'range', metadata: subscription }] })
  const a = await group.deleteOffsets('a', [0]).expect({ errorCode: 0 })
  assert.equal(a.topics[0].partitions[0].errorCode, ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC)
  const b = await group.deleteOffsets('b', [0, 7]).expect({ errorCode: 0 })
  assert.deepEqual(
    b.topics[0].partitions.map(({ partitionIndex, errorCode }) => [partitionIndex, errorCode]),
    [
      [0, 0],
      [7, 0]
    ]
  )
  assert.equal(await group.offset(0, { topic: 'a' }), 1)
  assert.equal(await group.offset(0, { topic: 'b' }), -1)
  await group.leave({ memberId: members[0] }).value()
  await group.deleteOffsets('a', [0]).expect({ errorCode: 0 })
  assert.equal(await group.offset(0, { topic: 'a' }), -1)
})

test('offsets of an active group with another protocol cannot be deleted', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  await group.stable(1, { protocolType: 'connect', protocols: [{ name: 'sessioned', metadata: Buffer.alloc(0) }] })
  await group.deleteOffsets('a', [0]).expect({ errorCode: ErrorCode.NON_EMPTY_GROUP })
})

test('unreadable subscriptions protect all offsets of the group', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  for (const garbage of [
    Buffer.alloc(0),
    Buffer.from([0]),
    Buffer.from('0000ffffffff', 'hex'),
    Buffer.from('00007fffffff', 'hex'),
    Buffer.from('ffff', 'hex')
  ]) {
    const bad = bench.group(`g-${garbage.toString('hex')}`)
    await bad.stable(1, { protocols: [{ name: 'range', metadata: garbage }] })
    const { topics } = await bad.deleteOffsets('a', [0]).expect({ errorCode: 0 })
    assert.equal(topics[0].partitions[0].errorCode, ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC)
  }
  assert.equal(group.state, 'Dead')
})

test('offsets expire when their group has been empty for the retention time, and the group with the last of them', async () => {
  const bench = await GroupBench.start({
    config: { offsetsRetentionMs: 60_000, offsetsRetentionCheckIntervalMs: 1_000 }
  })
  const group = bench.group()
  const { members } = await group.stable(1, { sessionTimeoutMs: 600_000 })
  await group.commit({ 0: 1 }, { memberId: members[0], generationIdOrMemberEpoch: 1 }).value()
  await bench.advance(120_000)
  assert.equal(await group.offset(0), 1, 'the group of garbage subscriptions is at work')
  await group.leave({ memberId: members[0] }).value()
  await bench.advance(59_000)
  assert.equal(await group.offset(0), 1)
  await bench.advance(2_000)
  assert.equal(await group.offset(0), -1)
  assert.equal(group.state, 'Dead')
  await bench.failOver()
  assert.equal(group.state, 'Dead')
})

test('for active consumers only offsets of unsubscribed topics expire', async () => {
  const bench = await GroupBench.start({
    config: { offsetsRetentionMs: 60_000, offsetsRetentionCheckIntervalMs: 1_000 }
  })
  const group = bench.group()
  const subscription = Buffer.from([0, 0, 0, 0, 0, 1, 0, 1, 0x61, 0xff, 0xff, 0xff, 0xff])
  const { members } = await group.stable(1, {
    sessionTimeoutMs: 600_000,
    protocols: [{ name: 'range', metadata: subscription }]
  })
  const asMember = { memberId: members[0], generationIdOrMemberEpoch: 1 }
  for (const topic of ['a', 'b']) await group.commit({ 0: 1 }, { topic, ...asMember }).value()
  await bench.advance(61_000)
  assert.equal(await group.offset(0, { topic: 'a' }), 1)
  assert.equal(await group.offset(0, { topic: 'b' }), -1)
  assert.equal(group.state, 'Stable')
})

test('a simple group expires by the commit time of each partition', async () => {
  const bench = await GroupBench.start({
    config: { offsetsRetentionMs: 60_000, offsetsRetentionCheckIntervalMs: 1_000 }
  })
  const group = bench.group()
  await group.commit({ 0: 1, 1: 1 }).value()
  await bench.advance(30_000)
  await group.commit({ 1: 2 }).value()
  await bench.advance(31_000)
  assert.equal(await group.offset(0), -1)
  assert.equal(await group.offset(1), 2)
  await bench.advance(30_000)
  assert.equal(await group.offset(1), -1)
  assert.equal(group.state, 'Dead')
})

test('the progress of a replay expires only when its topic is gone', async () => {
  const bench = await GroupBench.start({
    config: { offsetsRetentionMs: 60_000, offsetsRetentionCheckIntervalMs: 10_000 }
  })
  bench.setTopics({ topic: 1, other: 1 }, { topic: TOPIC_ID, other: OTHER_ID })
  const groups = ['odradek-replay:topic:g', 'odradek-console-replay-topic', 'odradek-replay:other:g', 'odradek-replays']
  const [toGroup, toAll, ofOther, ordinary] = groups.map((id) => bench.group(id))
  for (const group of [toGroup, toAll, ordinary]) await group.commit({ 0: 7 }).value()
  await ofOther.commit({ 0: 7 }, { topic: 'other', topicId: OTHER_ID }).value()

  await bench.advance(200_000)
  assert.deepEqual([await toGroup.offset(0), await toAll.offset(0), await ordinary.offset(0)], [7, 7, -1])

  // The coordinator is not notified of these deletions.
  bench.setTopics({ topic: null })
  await bench.advance(20_000)
  assert.deepEqual([toGroup.state, toAll.state, ofOther.state], ['Dead', 'Dead', 'Empty'])
  bench.setTopics({ other: null })
  bench.setTopics({ other: 1 })
  await bench.advance(20_000)
  assert.equal(ofOther.state, 'Dead')
})

test('expiration walks many groups in slices, and writes several batches', async () => {
  const bench = await GroupBench.start({
    config: { offsetsRetentionMs: 60_000, offsetsRetentionCheckIntervalMs: 10_000 }
  })
  bench.log.maxBytes = 100_000
  const partitions = Object.fromEntries(Array.from({ length: 1_000 }, (_, partition) => [partition, 1]))
  for (let index = 0; index < 45; index++) await bench.group(`g${index}`).commit(partitions).value()
  assert.equal(bench.coordinator.gauges().offsets, 45_000)
  const appends = bench.log.appends
  await bench.advance(80_000)
  assert.deepEqual(bench.coordinator.gauges().offsets, 0)
  assert.equal(bench.coordinator.gauges().groups, 0)
  assert.equal(bench.coordinator.metrics.offsetExpirations, 45_000)
  assert.ok(bench.log.appends - appends > 10)
  bench.assertQuiet()
})

test('a group keeps its recent offset when a whole slice of its other offsets expires', async () => {
  const bench = await GroupBench.start({
    config: { offsetsRetentionMs: 60_000, offsetsRetentionCheckIntervalMs: 70_000 }
  })
  const group = bench.group()
  await group.commit(Object.fromEntries(Array.from({ length: SLICE_OFFSETS }, (_, index) => [index, 1]))).value()
  await bench.advance(30_000)
  await group.commit({ [SLICE_OFFSETS]: 2 }).value()
  await bench.advance(41_000)
  assert.deepEqual([group.state, await group.offset(0), await group.offset(SLICE_OFFSETS)], ['Empty', -1, 2])
})

test('old offset records of type 0 are read', () => {
  const key = Buffer.from('0000' + '0001' + '67' + '0001' + '74' + '00000002', 'hex')
  const value = Buffer.from('0000' + '0000000000000007' + '0001' + '6d' + '0000000000000009', 'hex')
  const record = groupRecordSerde.decode(key, value)
  assertFields(record, {
    kind: 'offsetCommit',
    key: { group: 'g', topic: 't', partition: 2 },
    value: { offset: 7, metadata: 'm', commitTimestamp: 9, leaderEpoch: -1 }
  })
})

test('a commit that is too large for the offsets topic is rejected as such', async () => {
  const bench = await GroupBench.start()
  bench.log.maxBytes = 2000
  const { topics } = await bench
    .group()
    .commit({ 0: 1, 1: 1 }, { metadata: 'x'.repeat(1500) })
    .value()
  assert.equal(topics[0].partitions[0].errorCode, ErrorCode.INVALID_COMMIT_OFFSET_SIZE)
  assert.equal(await bench.group().offset(0), -1)
})
