// Share groups whose share coordinator, or own log, fails between the steps of a request.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { MetadataDelta } from '@odradek/metadata'
import { AlterShareGroupOffsetsRequest, ErrorCode, ShareGroupHeartbeatRequest } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { GroupBench, TOPIC_ID } from '../support/group-bench.ts'

const { NONE, COORDINATOR_NOT_AVAILABLE: AWAY, UNKNOWN_TOPIC_OR_PARTITION: UNKNOWN, NOT_ENOUGH_REPLICAS } = ErrorCode
const key = (partition: number) => ({ groupId: 'g', topicId: TOPIC_ID, partition })

async function prepare(t: TestContext) {
  const bench = await GroupBench.start()
  const {
    world,
    shareState,
    coordinator: { share }
  } = bench
  bench.setTopics({ t: 2 }, { t: TOPIC_ID })
  shareState.onElection(0, 0)
  const finish = async <T>(response: T | Promise<T>): Promise<T> => {
    for (let turn = 0; turn < 10; turn++) await world.settle()
    return response
  }
  return {
    bench,
    shareState,
    share,
    finish,
    /** The next call, which is that for partition 0, fails. */
    fail: (name: 'initialize' | 'delete', outcome = async () => ({ errorCode: AWAY as number, errorMessage: null })) =>
      t.mock.method(shareState, name, outcome, { times: 1 }),
    starts: () =>
      [0, 1].map((partition) => shareState.states(9)?.find((state) => state.key.partition === partition)?.startOffset),
    async beat(memberEpoch = 0) {
      const request = ShareGroupHeartbeatRequest.create({
        groupId: 'g',
        memberId: 'm',
        memberEpoch,
        subscribedTopicNames: ['t']
      })
      const { errorCode, assignment } = await finish(
        share.heartbeat({ apiVersion: 1, clientId: '', clientHost: '' }, request)
      )
      return (
        errorCode ||
        assignment?.topicPartitions
          .flatMap(({ partitions }) => partitions)
          .sort()
          .join()
      )
    },
    async alter(groupId = 'g') {
      const topics = [
        { topicName: 't', partitions: [0, 1].map((partitionIndex) => ({ partitionIndex, startOffset: 7 })) }
      ]
      const { errorCode, responses } = await finish(
        share.alterOffsets(AlterShareGroupOffsetsRequest.create({ groupId, topics }))
      )
      return errorCode || responses[0].partitions.map((partition) => partition.errorCode)
    },
    async remove(groupId = 'g') {
      const { errorCode, responses } = await finish(share.deleteOffsets({ groupId, topics: [{ topicName: 't' }] }))
      return errorCode || responses[0].errorCode
    }
  }
}

for (const isThrown of [false, true])
  test(`a partition whose state ${isThrown ? 'throws' : 'is refused'} is not assigned, and is created again after the delay`, async (t) => {
    const { bench, fail, beat } = await prepare(t)
    fail('initialize', isThrown ? () => Promise.reject(new Error('planned')) : undefined)
    const partial = isThrown ? '' : '1'
    assert.deepEqual([await beat(), await beat(), await beat()], ['', partial, partial])
    await bench.advance(30_000)
    assert.deepEqual([await beat(), await beat()], [partial, '0,1'])
    const { appends } = bench.log
    assert.equal(await beat(), '0,1')
    assert.deepEqual(bench.log.appends, appends)
  })

test('no state is created for a heartbeat that the log refuses, or while its creation runs', async (t) => {
  const { bench, fail, beat, starts } = await prepare(t)
  bench.log.failures.push(NOT_ENOUGH_REPLICAS)
  assert.deepEqual(await beat(), AWAY)
  assert.deepEqual(starts(), [undefined, undefined])
  fail('initialize', () => new Promise(() => {}))
  assert.deepEqual([await beat(), await beat(), starts()], ['', '', [undefined, -1]])
})

test('an offset that could not be set is reported, and its partition gets a state with the first member', async (t) => {
  const { fail, alter, beat, starts } = await prepare(t)
  fail('initialize')
  assert.deepEqual(
    [await alter(''), await alter(), await beat(), starts()],
    [ErrorCode.INVALID_GROUP_ID, [AWAY, NONE], '1', [-1, 7]]
  )
})

test('a deletion of offsets is refused while there are members, and completed by its repetition after a failure', async (t) => {
  const { fail, alter, remove, beat, starts } = await prepare(t)
  await alter().then(() => beat())
  assert.equal(await remove(''), ErrorCode.INVALID_GROUP_ID)
  assert.equal(await remove(), ErrorCode.NON_EMPTY_GROUP)
  assert.deepEqual(starts(), [7, 7])
  await beat(-1)
  fail('delete')
  assert.deepEqual(await remove(), AWAY)
  assert.deepEqual(starts(), [7, undefined])
  assert.deepEqual([await remove(), starts(), await remove()], [NONE, [undefined, undefined], UNKNOWN])
})

test('a group stays until its states are deleted, and does not wait for those of a deleted topic', async (t) => {
  for (const obstacle of ['delete', 'initialize', 'none']) {
    const { bench, finish, fail, alter, starts } = await prepare(t)
    const remove = async () =>
      (await finish(bench.coordinator.deleteGroups({ apiVersion: 2, clientId: '', clientHost: '' }, ['g'])))[0]
        .errorCode
    if (obstacle === 'initialize') bench.shareLog.failures.push(NOT_ENOUGH_REPLICAS)
    await alter()
    if (obstacle === 'delete') {
      fail('delete')
      assert.deepEqual([await remove(), await remove(), starts()], [AWAY, NONE, [undefined, undefined]])
      continue
    }
    bench.setTopics({ t: null })
    await finish(
      bench.coordinator.onTopicsDeleted([
        { name: 't', topicId: TOPIC_ID },
        { name: 'other', topicId: 'other' }
      ])
    )
    assert.equal(await remove(), NONE)
  }
})

test('the states of a deleted topic go with its deletion, or with the next load', async (t) => {
  for (const isLoaded of [true, false]) {
    const { bench, shareState, alter } = await prepare(t)
    await alter()
    assert.equal(shareState.states(1), undefined)
    if (!isLoaded) shareState.close()
    bench.setTopics({ t: null })
    shareState.onMetadata(partial<MetadataDelta>({ deletedTopics: new Set([TOPIC_ID]) }), bench.image)
    shareState.onElection(0, 1)
    await bench.advance(0)
    assert.deepEqual(shareState.states(9), [])
  }
})

test('requests that change no state write nothing, and idle states are written again only once', async (t) => {
  const { bench, shareState, finish, alter } = await prepare(t)
  await alter()
  const { appends } = bench.shareLog
  const requests = [
    shareState.read(key(0), -1),
    shareState.read(key(0), 0),
    shareState.delete({ ...key(0), groupId: 'other' }),
    shareState.delete(key(-1))
  ]
  assert.deepEqual(
    (await finish(Promise.all(requests))).map(({ errorCode }) => errorCode),
    [NONE, NONE, NONE, ErrorCode.INVALID_REQUEST]
  )
  await bench.advance(1_000_000)
  assert.equal(bench.shareLog.appends, appends + 1)
})

test('the lag is unknown without a start, a count of delivered records or the end of the partition', async (t) => {
  const { bench, shareState, share, finish, beat } = await prepare(t)
  const write = (deliveryCompleteCount: number) =>
    finish(
      shareState.write(key(1), { stateEpoch: 9, leaderEpoch: 0, startOffset: 5, deliveryCompleteCount, batches: [] })
    )
  const lags = async () =>
    (
      await finish(share.describeOffsets({ groupId: 'g', topics: [{ topicName: 't', partitions: [0, 1, 2] }] }))
    ).topics[0].partitions.map(({ errorCode, lag }) => errorCode || lag)
  await beat()
  assert.deepEqual(
    [await write(-1).then(lags), await write(2).then(lags)],
    [
      [-1, -1, -1],
      [-1, 93, -1]
    ]
  )
  bench.endOffsetError = ErrorCode.NOT_LEADER_OR_FOLLOWER
  assert.deepEqual(await lags(), [-1, ErrorCode.NOT_LEADER_OR_FOLLOWER, -1])
})

test('a silent member whose removal the log refuses is removed after another session', async (t) => {
  const { bench, share, beat } = await prepare(t)
  await beat()
  bench.log.failures.push(NOT_ENOUGH_REPLICAS)
  for (const count of [1, 0])
    assert.equal(await bench.advance(45_000).then(() => share.describe(['g'])[0].members.length), count)
})

test('a state keeps its epochs, start, count and batches through updates, snapshots, late writes and loads', async (t) => {
  const { bench, shareState, finish } = await prepare(t)
  await finish(shareState.initialize(key(0), { stateEpoch: 1, startOffset: 0 }))
  const batches = []
  for (let step = 1; step <= 8; step++) {
    const added = { firstOffset: step * 10, lastOffset: step * 10 + 1, deliveryState: 2, deliveryCount: step }
    const change = {
      stateEpoch: 1,
      leaderEpoch: step,
      startOffset: step,
      deliveryCompleteCount: 20 - step,
      batches: [added]
    }
    batches.push(added)
    await finish(shareState.write(key(0), change))
    if (step > 4)
      await finish(
        shareState.write(key(0), { ...change, leaderEpoch: -1, startOffset: 0, deliveryCompleteCount: 99, batches: [] })
      )
    if (step === 7) await bench.advance(300_000)
    shareState.onResignation(0)
    shareState.onElection(0, step)
    await bench.advance(0)
    assertFields(shareState.states(1), [{ ...change, batches }])
  }
  await finish(shareState.initialize(key(0), { stateEpoch: 2, startOffset: 0 }))
  assert.equal(
    (await finish(shareState.read(key(0), 7))).errorCode,
    ErrorCode.FENCED_LEADER_EPOCH,
    'a reset keeps the fence'
  )
})

test('a state whose creation timed out but happened is deleted with its group', async (t) => {
  const { bench, share, finish, alter, starts } = await prepare(t)
  bench.shareLog.isAutoCommitting = false
  const altered = alter()
  await finish(0).then(() => bench.advance(5000))
  bench.shareLog.isAutoCommitting = true
  assert.deepEqual(await finish(altered), [AWAY, AWAY])
  assert.deepEqual(starts(), [7, 7])
  assert.deepEqual(await finish(share.deleteProgress('g')), NONE)
  assert.deepEqual(starts(), [undefined, undefined])
})

test('the log of states is deleted only up to its oldest snapshot, and not while newer ones are uncommitted', async (t) => {
  const { bench, alter } = await prepare(t)
  await alter()
  bench.shareLog.isAutoCommitting = false
  await bench.advance(610_000)
  assert.equal(bench.prunedTo, -1)
  bench.shareLog.commit()
  await bench.advance(300_000)
  assert.equal(bench.prunedTo, 2)
})

test('a failed creation of states does not hold up another group, which gets one for each of many partitions and topics', async (t) => {
  const { bench, share, shareState, finish, fail, beat } = await prepare(t)
  fail('initialize')
  await beat()
  bench.setTopics({ wide: 101 })
  const request = ShareGroupHeartbeatRequest.create({
    groupId: 'other',
    memberId: 'm',
    subscribedTopicNames: ['t', 'wide']
  })
  await finish(share.heartbeat({ apiVersion: 1, clientId: '', clientHost: '' }, request))
  assert.equal(shareState.states(999)?.length, 1 + 2 + 101)
})

test('a member that missed its new epoch continues with the previous one', async (t) => {
  const { share, beat } = await prepare(t)
  const { memberEpoch } = await beat().then(() => share.describe(['g'])[0].members[0])
  assert.deepEqual(
    [await beat(memberEpoch), await beat(memberEpoch), await beat(memberEpoch + 2)],
    ['0,1', '0,1', ErrorCode.FENCED_MEMBER_EPOCH]
  )
})

test('one partition that cannot be loaded makes the offsets and states of a node incomplete', async (t) => {
  const { bench, shareState, alter } = await prepare(t)
  await alter()
  for (const [coordinator, log] of [
    [bench.coordinator, bench.log],
    [shareState, bench.shareLog]
  ] as const) {
    log.put(1, log.bytes())
    log.readFailures.push(ErrorCode.KAFKA_STORAGE_ERROR)
    coordinator.onElection(1, 0)
  }
  assert.equal(bench.coordinator.isLoading, true)
  assert.equal(shareState.states(9), undefined)
})
