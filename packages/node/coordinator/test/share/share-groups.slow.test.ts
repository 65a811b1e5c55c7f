import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, type Input, ShareGroupHeartbeatRequest, type ShareGroupHeartbeatResponse } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { GroupBench } from '../support/group-bench.ts'

const CONTEXT = { apiVersion: 1, clientId: 'client', clientHost: '/127.0.0.1' }

async function start(topics: Record<string, number> = { orders: 4 }): Promise<GroupBench> {
  const bench = await GroupBench.start()
  bench.setTopics(topics)
  bench.shareState.onElection(0, 1)
  await bench.advance(0)
  return bench
}

/** A member that follows its assignment. */
class Member {
  readonly #bench: GroupBench
  readonly memberId: string
  epoch = 0
  partitions: number[] = []

  constructor(bench: GroupBench, memberId: string) {
    this.#bench = bench
    this.memberId = memberId
  }

  async beat(fields: Input<ShareGroupHeartbeatRequest> = {}): Promise<ShareGroupHeartbeatResponse> {
    const subscribedTopicNames = this.epoch === 0 ? ['orders'] : null
    const request = ShareGroupHeartbeatRequest.create({
      groupId: 'g',
      memberId: this.memberId,
      memberEpoch: this.epoch,
      subscribedTopicNames,
      ...fields
    })
    const response = await this.#bench.answer(this.#bench.coordinator.share.heartbeat(CONTEXT, request)).value()
    if (response.errorCode !== ErrorCode.NONE) return response
    this.epoch = response.memberEpoch
    if (response.assignment !== null)
      this.partitions = response.assignment.topicPartitions.flatMap(({ partitions }) => partitions).sort()
    await this.#bench.advance(0)
    return response
  }
}

async function settle(...members: Member[]): Promise<void> {
  for (let round = 0; round < 4; round++) for (const member of members) await member.beat()
}

/** Answers take several rounds of the log each. */
async function done<T>(bench: GroupBench, response: Promise<T>): Promise<T> {
  let result: { value: T } | undefined
  response.then((value) => {
    result = { value }
  })
  for (let round = 0; round < 50 && result === undefined; round++) await bench.advance(0)
  assert.ok(result !== undefined, 'no answer has come')
  return result.value
}

/** The same coordinator with immediate answers. */
const answering = <T extends object>(bench: GroupBench, coordinator: T): T =>
  new Proxy(coordinator, {
    get:
      (_target, name) =>
      (...request: unknown[]) =>
        done(
          bench,
          (Reflect.get(coordinator, name) as (...of: unknown[]) => Promise<unknown>).apply(coordinator, request)
        )
  })

const groupOf = (bench: GroupBench) => bench.coordinator.share.describe(['g'])[0]

test('partitions are assigned once the share coordinator has their state', async () => {
  const bench = await start()
  const a = new Member(bench, 'a')
  await a.beat()
  assert.deepEqual(a.partitions, [])
  await a.beat()
  assert.deepEqual(a.partitions, [0, 1, 2, 3])
  assertFields(groupOf(bench), { errorCode: 0, groupState: 'Stable', assignorName: 'simple' })
  assert.equal((await a.beat()).assignment, null)
  bench.setTopics({ orders: 6 })
  await settle(a)
  assert.deepEqual(a.partitions, [0, 1, 2, 3, 4, 5], 'partitions that are added later come too')
  bench.assertQuiet()
})

test('members share the partitions, and share single ones when there are more members', async () => {
  const bench = await start({ orders: 2 })
  const members = ['a', 'b', 'c', 'd', 'e'].map((id) => new Member(bench, id))
  await settle(...members.slice(0, 2))
  assert.deepEqual(
    members.slice(0, 2).map(({ partitions }) => partitions.length),
    [1, 1]
  )
  await settle(...members)
  const readers = [0, 1].map((partition) => members.filter(({ partitions }) => partitions.includes(partition)).length)
  assert.ok(
    readers.every((count) => count >= 2),
    `${readers}`
  )
  assert.ok(members.every(({ partitions }) => partitions.length >= 1))
})

test('a silent member is removed after its session, whether the coordinator moved or not, and a leaving one at once', async () => {
  const bench = await start()
  const [a, b, c] = ['a', 'b', 'c'].map((id) => new Member(bench, id))
  await settle(a, b, c)
  await bench.failOver()
  for (let ms = 0; ms < 50_000; ms += 5_000) {
    await bench.advance(5_000)
    await settle(b, c)
  }
  assert.deepEqual(
    groupOf(bench).members.map(({ memberId }) => memberId),
    ['b', 'c']
  )
  assert.equal((await a.beat()).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
  assert.equal((await c.beat({ memberEpoch: -1 })).memberEpoch, -1)
  await settle(b)
  assert.deepEqual(b.partitions, [0, 1, 2, 3])
})

test('requests that Apache Kafka refuses are refused', async () => {
  const bench = await start()
  const a = new Member(bench, 'a')
  const errorOf = async (fields: Input<ShareGroupHeartbeatRequest>) =>
    (await new Member(bench, 'x').beat(fields)).errorCode
  assert.equal(await errorOf({ memberId: '' }), ErrorCode.INVALID_REQUEST)
  assert.equal(await errorOf({ subscribedTopicNames: [] }), ErrorCode.INVALID_REQUEST)
  assert.equal(await errorOf({ memberEpoch: -2 }), ErrorCode.INVALID_REQUEST)
  assert.equal(await errorOf({ memberEpoch: 3 }), ErrorCode.GROUP_ID_NOT_FOUND)
  await settle(a)
  assert.equal(await errorOf({ memberEpoch: 3 }), ErrorCode.UNKNOWN_MEMBER_ID)
  assert.equal((await a.beat({ memberEpoch: a.epoch + 1 })).errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
  const { memberId } = await bench.group('classic').enter()
  assert.ok(memberId)
  assert.equal(await errorOf({ groupId: 'classic' }), ErrorCode.GROUP_ID_NOT_FOUND)
  assert.equal(await bench.group().delete(), ErrorCode.NON_EMPTY_GROUP)
})

test('offsets of an empty group are altered, described with their lag and deleted, and the group is deleted with all its state', async () => {
  const bench = await start()
  const a = new Member(bench, 'a')
  const share = answering(bench, bench.coordinator.share)
  const topics = [{ topicName: 'orders', partitions: [{ partitionIndex: 1, startOffset: 40 }] }]
  await settle(a)
  assert.equal((await share.alterOffsets({ groupId: 'g', topics })).errorCode, ErrorCode.NON_EMPTY_GROUP)
  await a.beat({ memberEpoch: -1 })
  const altered = await share.alterOffsets({
    groupId: 'g',
    topics: [...topics, { topicName: 'missing', partitions: [{ partitionIndex: 0, startOffset: 1 }] }]
  })
  assert.deepEqual(
    altered.responses.map(({ partitions }) => partitions[0].errorCode),
    [0, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
  )
  const offsetsOf = async () => (await share.describeOffsets({ groupId: 'g', topics: null })).topics[0]?.partitions
  const offsets = await offsetsOf()
  assert.equal(offsets.length, 4)
  assertFields(
    offsets.find(({ partitionIndex }) => partitionIndex === 1),
    { startOffset: 40, lag: 60 }
  )
  assertFields(
    offsets.find(({ partitionIndex }) => partitionIndex === 2),
    { startOffset: -1, lag: -1 }
  )
  const deleted = await share.deleteOffsets({ groupId: 'g', topics: [{ topicName: 'orders' }] })
  assert.deepEqual(
    deleted.responses.map(({ errorCode }) => errorCode),
    [0]
  )
  assert.equal(await offsetsOf(), undefined)
  await share.alterOffsets({ groupId: 'g', topics })
  assert.equal(await bench.group().delete(), 0)
  assert.equal(groupOf(bench).errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  const topicId = bench.image.topic('orders')?.id ?? ''
  assert.equal(
    (await answering(bench, bench.shareState).readSummary({ groupId: 'g', topicId, partition: 1 })).state,
    undefined
  )
  bench.assertQuiet()
})

test('the share coordinator keeps the state of leaders, refuses older states, and lets its log be truncated', async () => {
  const bench = await start()
  const key = { groupId: 'g', topicId: bench.image.topic('orders')?.id ?? '', partition: 0 }
  const shareState = answering(bench, bench.shareState)
  const write = (leaderEpoch: number, from: number) =>
    shareState.write(key, {
      stateEpoch: 2,
      leaderEpoch,
      startOffset: from,
      deliveryCompleteCount: 0,
      batches: [{ firstOffset: from, lastOffset: from + 4, deliveryState: 0, deliveryCount: 1 }]
    })
  assert.equal((await write(1, 0)).errorCode, ErrorCode.INVALID_REQUEST, 'the partition was not initialized')
  assert.equal((await shareState.initialize(key, { stateEpoch: 2, startOffset: -1 })).errorCode, 0)
  assert.equal((await shareState.read(key, 3)).state?.startOffset, -1)
  assert.equal((await write(2, 0)).errorCode, ErrorCode.FENCED_LEADER_EPOCH)
  for (let from = 0; from < 50; from += 5) assert.equal((await write(3, from)).errorCode, 0)
  bench.shareState.onResignation(0)
  bench.shareState.onElection(0, 9)
  await bench.advance(0)
  const { state } = await shareState.read(key, 3)
  assert.deepEqual(state?.batches, [{ firstOffset: 45, lastOffset: 49, deliveryState: 0, deliveryCount: 1 }])
  assert.equal(
    (await shareState.initialize(key, { stateEpoch: 1, startOffset: 0 })).errorCode,
    ErrorCode.FENCED_STATE_EPOCH
  )
  await bench.advance(700_000)
  assert.ok(bench.prunedTo > 10, `cut to ${bench.prunedTo}`)
  bench.setTopics({ orders: null })
  assert.equal((await shareState.read(key, 3)).errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  bench.assertQuiet()
})

const keyOf = (bench: GroupBench, partition = 0) => ({
  groupId: 'g',
  topicId: bench.image.topic('orders')?.id ?? '',
  partition
})
const progress = (startOffset: number) => ({
  stateEpoch: 2,
  leaderEpoch: 0,
  startOffset,
  deliveryCompleteCount: 0,
  batches: []
})

test('a late write does not move the start offset back', async () => {
  const bench = await start()
  const shareState = answering(bench, bench.shareState)
  await shareState.initialize(keyOf(bench), { stateEpoch: 2, startOffset: 0 })
  // Updates and snapshots take turns.
  for (const startOffset of [10, 5, 5, 5, 5]) {
    await shareState.write(keyOf(bench), progress(startOffset))
    assert.equal((await shareState.readSummary(keyOf(bench))).state?.startOffset, 10)
  }
})

test('a late write does not lower the number of completed records', async () => {
  const bench = await start()
  const shareState = answering(bench, bench.shareState)
  await shareState.initialize(keyOf(bench), { stateEpoch: 2, startOffset: 0 })
  const counts: unknown[] = []
  for (const [startOffset, deliveryCompleteCount] of [
    [0, 4],
    [0, 3],
    [0, -1],
    [0, 5],
    [7, 1],
    [0, 9],
    [-1, 9]
  ]) {
    await shareState.write(keyOf(bench), { ...progress(startOffset), deliveryCompleteCount })
    counts.push((await shareState.readSummary(keyOf(bench))).state?.deliveryCompleteCount)
  }
  assert.deepEqual(counts, [4, 4, 4, 5, 1, 1, 1])
})

test('from metadata.version 4.4 on, the epoch -1 does not pass the fences of the share coordinator', async () => {
  const bench = await start()
  const shareState = answering(bench, bench.shareState)
  const key = keyOf(bench)
  await shareState.initialize(key, { stateEpoch: 2, startOffset: 0 })
  const errorCodes = async (epoch: number) =>
    [
      await shareState.read(key, epoch),
      await shareState.write(key, { ...progress(1), leaderEpoch: epoch }),
      await shareState.write(key, { ...progress(1), stateEpoch: epoch }),
      await shareState.initialize(key, { stateEpoch: epoch, startOffset: 0 })
    ].map(({ errorCode }) => errorCode)
  assert.deepEqual(await errorCodes(-1), Array(4).fill(ErrorCode.NONE))
  bench.upgradeToKafka44()
  assert.deepEqual(await errorCodes(-1), Array(4).fill(ErrorCode.INVALID_REQUEST))
  assert.deepEqual(await errorCodes(0), Array(4).fill(ErrorCode.NONE))
})

test('the share coordinator deletes its records even when no state is left', async () => {
  const bench = await start()
  const shareState = answering(bench, bench.shareState)
  await shareState.initialize(keyOf(bench), { stateEpoch: 2, startOffset: 7 })
  await shareState.delete(keyOf(bench))

  await bench.advance(400_000)

  assert.equal(bench.prunedTo, 1, 'only the tombstone stays')
})

test('records of the share coordinator are not deleted before the snapshot that replaces them is committed', async () => {
  for (const isRefused of [true, false]) {
    const bench = await start()
    await answering(bench, bench.shareState).initialize(keyOf(bench), { stateEpoch: 2, startOffset: 7 })
    if (isRefused) bench.shareLog.failures.push(...Array.from({ length: 9 }, () => ErrorCode.NOT_ENOUGH_REPLICAS))
    else bench.shareLog.isAutoCommitting = false
    await bench.advance(700_000)
    assert.equal(bench.prunedTo, -1)
  }
})

test('partitions that are added while a group reads their topic are read from their first record', async () => {
  const bench = await start({ orders: 1 })
  const a = new Member(bench, 'a')
  await settle(a)
  bench.setTopics({ orders: 2 })
  await settle(a)
  const { topics } = await answering(bench, bench.coordinator.share).describeOffsets({ groupId: 'g', topics: null })
  assert.deepEqual(
    topics[0].partitions.map(({ startOffset }) => startOffset),
    [-1, 0]
  )
})

test('the partitions that an administrator has given no offset follow share.auto.offset.reset', async () => {
  const bench = await start()
  const topics = [{ topicName: 'orders', partitions: [{ partitionIndex: 3, startOffset: 40 }] }]
  await answering(bench, bench.coordinator.share).alterOffsets({ groupId: 'g', topics })
  const a = new Member(bench, 'a')
  await settle(a)
  assert.deepEqual(a.partitions, [0, 1, 2, 3])
  assert.equal((await answering(bench, bench.shareState).readSummary(keyOf(bench))).state?.startOffset, -1)
})

test('offsets that could not be stored or read are reported with an error', async () => {
  const bench = await start()
  const share = answering(bench, bench.coordinator.share)
  bench.log.failures.push(ErrorCode.NONE, ErrorCode.NOT_ENOUGH_REPLICAS)
  const topics = [{ topicName: 'orders', partitions: [{ partitionIndex: 0, startOffset: 40 }] }]
  assert.equal((await share.alterOffsets({ groupId: 'g', topics })).errorCode, ErrorCode.COORDINATOR_NOT_AVAILABLE)
  bench.shareState.onResignation(0)
  const described = await share.describeOffsets({ groupId: 'g', topics: [{ topicName: 'orders', partitions: [0] }] })
  assert.equal(described.topics[0].partitions[0].errorCode, ErrorCode.NOT_COORDINATOR)
})

test('a member gets its assignment again when a late heartbeat has taken the response', async () => {
  const bench = await start()
  const a = new Member(bench, 'a')
  await a.beat()
  const late = new Member(bench, 'a')
  late.epoch = a.epoch
  await settle(late)
  assert.deepEqual(a.partitions, [])
  assert.deepEqual(late.partitions, [0, 1, 2, 3])
  await a.beat()
  assert.deepEqual(a.epoch, late.epoch)
  assert.deepEqual(a.partitions, [0, 1, 2, 3])
})

test("from metadata.version 4.4 on, the last member's leave completes the epoch of its group", async () => {
  const bench = await start()
  bench.upgradeToKafka44()
  const a = new Member(bench, 'a')
  const { memberEpoch } = await a.beat()
  await a.beat({ memberEpoch: -1 })
  const [{ groupEpoch, assignmentEpoch }] = bench.coordinator.share.describe(['g'])
  assert.deepEqual(groupEpoch, memberEpoch + 1)
  assert.deepEqual(assignmentEpoch, memberEpoch + 1)
})

test('a full group takes no member, and groups of other types do not take the requests of each other', async () => {
  const bench = await start()
  await bench.failOver({ share: { ...bench.config.share, membersMax: 1 } })
  await settle(new Member(bench, 'a'))
  const rows: [Input<ShareGroupHeartbeatRequest>, number][] = [
    [{}, ErrorCode.GROUP_MAX_SIZE_REACHED],
    [{ memberEpoch: -1 }, ErrorCode.UNKNOWN_MEMBER_ID],
    [{ groupId: ' ' }, ErrorCode.INVALID_REQUEST],
    [{ rackId: ' ' }, ErrorCode.INVALID_REQUEST]
  ]
  for (const [fields, errorCode] of rows) assert.equal((await new Member(bench, 'b').beat(fields)).errorCode, errorCode)
  await bench.group('classic').commit({ 0: 1 }).value()
  const refusals = [
    (await bench.group().commit({ 0: 1 }).value()).topics[0].partitions[0],
    await bench.group().deleteOffsets('orders', [0]).value(),
    await done(bench, bench.coordinator.share.alterOffsets({ groupId: 'classic', topics: [] })),
    await done(bench, bench.coordinator.share.deleteOffsets({ groupId: 'classic', topics: [] }))
  ]
  assert.deepEqual(
    refusals.map(({ errorCode }) => errorCode),
    Array(4).fill(ErrorCode.GROUP_ID_NOT_FOUND)
  )
})

test('a group whose state cannot be deleted stays, and the next deletion removes that state', async (t) => {
  const bench = await start()
  const a = new Member(bench, 'a')
  await settle(a)
  await a.beat({ memberEpoch: -1 })
  const remove = async () => (await done(bench, bench.coordinator.deleteGroups(CONTEXT, ['g'])))[0].errorCode
  bench.shareLog.failures.push(ErrorCode.NOT_ENOUGH_REPLICAS)
  assert.equal(await remove(), ErrorCode.COORDINATOR_NOT_AVAILABLE)
  assert.equal(groupOf(bench).errorCode, ErrorCode.NONE)
  const deletion = t.mock.method(bench.shareState, 'delete')
  assert.equal(await remove(), ErrorCode.NONE)
  assert.equal(deletion.mock.callCount(), 4)
})
