// Share groups and their states with more than one group, topic and partition.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { MetadataDelta, MetadataImage, metadataRecord } from '@odradek/metadata'
import { AlterShareGroupOffsetsRequest, ErrorCode, ShareGroupHeartbeatRequest } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { ShareCoordinator } from '../../src/index.ts'
import { GroupBench, TOPIC_ID } from '../support/group-bench.ts'

const IDS = { x: TOPIC_ID, y: 'G5GTd7pDRPy_ISKOvyk1DA' }
const KEYS = [...'gh'].flatMap((groupId) =>
  [IDS.x, IDS.y].flatMap((topicId) => [0, 1].map((partition) => ({ groupId, topicId, partition })))
)
const AWAY = ErrorCode.COORDINATOR_NOT_AVAILABLE

async function prepare() {
  const bench = await GroupBench.start()
  const { shareState, world } = bench
  bench.setTopics({ x: 2, y: 2 }, IDS)
  const reload = () => {
    shareState.close()
    shareState.onElection(0, 0)
    return world.advance(0)
  }
  const finish = async <T>(response: T | Promise<T>): Promise<T> => {
    for (let turn = 0; turn < 6; turn++) await world.settle()
    return response
  }
  const beat = (memberId: string, topics: string, memberEpoch = 0) => {
    const request = ShareGroupHeartbeatRequest.create({
      groupId: 'g',
      memberId,
      memberEpoch,
      subscribedTopicNames: [...topics]
    })
    return finish(bench.coordinator.share.heartbeat({ apiVersion: 1, clientId: '', clientHost: '' }, request))
  }
  const assigned = async (memberId: string, topics: string) =>
    (await beat(memberId, topics)).assignment?.topicPartitions
      .flatMap(({ topicId, partitions }) =>
        partitions.map((index) => `${bench.image.topicById(topicId)?.name}${index}`)
      )
      .sort()
      .join()
  await reload()
  return { bench, shareState, reload, finish, beat, assigned }
}

test('each state is whole after any number of updates, the deletion of old records and a load', async () => {
  const { bench, shareState, reload, finish } = await prepare()
  const expected = []
  for (const [index, key] of KEYS.entries()) {
    const fields = {
      stateEpoch: 10 + index,
      leaderEpoch: 20 + index,
      startOffset: 30 + index,
      deliveryCompleteCount: index
    }
    const batches = Array.from({ length: index }, (_, at) => ({
      firstOffset: 50 + 3 * at,
      lastOffset: 51 + 3 * at,
      deliveryState: 2,
      deliveryCount: at + 1
    }))
    const writes = [
      shareState.initialize(key, fields),
      ...batches.map((batch) => shareState.write(key, { ...fields, batches: [batch] }))
    ]
    await finish(Promise.all([...writes, shareState.read(key, 40 + index)]))
    expected.push({ ...fields, key, batches, leaderEpoch: 40 + index })
    if (index === 3) await bench.advance(100_000)
  }
  const log = bench.shareLog.partition(0)
  const end = log.nextOffset
  for (let round = 0; round < 4; round++) {
    await bench.advance(round === 0 ? 200_000 : 300_000)
    log.batches = log.batches.filter(({ nextOffset }) => nextOffset > bench.prunedTo)
    await reload()
    assertFields(
      shareState.states(8)?.toSorted((a, b) => a.stateEpoch - b.stateEpoch),
      expected
    )
  }
  assert.ok(bench.prunedTo >= end)
  bench.setTopics({ x: null })
  await reload()
  assert.deepEqual(
    shareState.states(8)?.map(({ key }) => key.topicId),
    Array(4).fill(IDS.y)
  )
})

test('members get only their own topics, even when one changes to a topic that the group reads already', async () => {
  const { assigned } = await prepare()
  for (const [id, topics] of [
    ['a', 'x'],
    ['b', 'xy']
  ])
    await assigned(id, topics)
  assert.match((await assigned('b', 'xy')) ?? '', /^x.,y0,y1$/)
  assert.match((await assigned('a', 'y')) ?? '', /^y.$/)
  assert.match((await assigned('b', 'xy')) ?? '', /^x0,x1,y.$/)
})

test('the previous epoch of a member and the assignment interval outlive a coordinator and another member', async () => {
  const { bench, beat, assigned } = await prepare()
  bench.upgradeToKafka44()
  const { memberEpoch } = await beat('a', 'x')
  for (const id of 'ba') await beat(id, 'x')
  bench.configure('g', { 'share.assignment.interval.ms': '1000' })
  await bench.failOver()
  assert.equal((await beat('a', 'x', memberEpoch)).errorCode, 0)
  await beat('b', 'x', -1)
  assert.match((await assigned('a', 'x')) ?? '', /^x.$/)
  assert.equal(await bench.advance(1000).then(() => assigned('a', 'x')), 'x0,x1')
})

test('a failed partition is reported with its own topic, whose deletion stays due while another topic is used', async (t) => {
  const { bench, shareState, finish, beat } = await prepare()
  const { share } = bench.coordinator
  const topics = [...'xy'].map((topicName, at) => ({
    topicName,
    partitions: [0, 1].map((partitionIndex) => ({ partitionIndex, startOffset: 2 * at + partitionIndex }))
  }))
  const alter = (count: number) =>
    finish(share.alterOffsets(AlterShareGroupOffsetsRequest.create({ groupId: 'g', topics: topics.slice(0, count) })))
  const remove = async (count: number) =>
    (await finish(share.deleteOffsets({ groupId: 'g', topics: topics.slice(0, count) }))).responses.map(
      ({ errorCode }) => errorCode
    )
  const starts = () => shareState.states(8)?.map(({ startOffset }) => startOffset)
  for (const name of ['initialize', 'delete'] as const)
    t.mock
      .method(shareState, name)
      .mock.mockImplementationOnce(async () => ({ errorCode: AWAY, errorMessage: null }), 3)
  const codes = (await alter(2)).responses.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode))
  assert.deepEqual(
    [codes, starts()],
    [
      [0, 0, 0, AWAY],
      [0, 1, 2]
    ]
  )
  await alter(2)
  assert.deepEqual(await remove(2), [0, AWAY])
  assert.deepEqual(starts(), [3])
  for (const epoch of [0, -1]) await beat('a', 'x', epoch)
  const epoch = share.describe(['g'])[0].groupEpoch
  await alter(1)
  assert.equal((await finish(shareState.readSummary(KEYS[0]))).state?.stateEpoch, epoch + 1)
  await remove(1)
  await bench.failOver()
  await finish(bench.coordinator.deleteGroups({ apiVersion: 2, clientId: '', clientHost: '' }, ['g']))
  assert.deepEqual(starts(), [])
})

test('a new state has the epoch of its group, so that a late creation cannot reset it', async () => {
  const { shareState, finish, beat } = await prepare()
  const { memberEpoch } = await beat('a', 'x')
  const { errorCode } = await finish(shareState.initialize(KEYS[0], { stateEpoch: memberEpoch - 1, startOffset: 0 }))
  assert.equal(errorCode, ErrorCode.FENCED_STATE_EPOCH)
})

test('a creation that is repeated late keeps the progress, but a reset to no offset applies', async () => {
  const { shareState, finish } = await prepare()
  const creation = { stateEpoch: 1, startOffset: -1 }
  const progress = { stateEpoch: 1, leaderEpoch: 0, startOffset: 3, deliveryCompleteCount: 0, batches: [] }
  const readStart = async () => (await finish(shareState.readSummary(KEYS[0]))).state?.startOffset
  await finish(shareState.initialize(KEYS[0], creation))
  await finish(shareState.write(KEYS[0], progress))

  assert.equal((await finish(shareState.initialize(KEYS[0], creation))).errorCode, ErrorCode.NONE)
  assert.equal(await readStart(), 3)
  await finish(shareState.initialize(KEYS[0], { ...creation, stateEpoch: 2 }))
  assert.equal(await readStart(), -1)
})

test('from level 4.4, a repeated creation at offset 0 keeps the acknowledged records', async () => {
  const { bench, shareState, finish } = await prepare()
  bench.upgradeToKafka44()
  const creation = { stateEpoch: 1, leaderEpoch: 0, startOffset: 0, deliveryCompleteCount: 0 }
  const readStart = async () => (await finish(shareState.readSummary(KEYS[0]))).state?.startOffset
  await finish(shareState.initialize(KEYS[0], creation))
  await finish(shareState.write(KEYS[0], { ...creation, startOffset: 2, batches: [] }))

  assert.equal((await finish(shareState.initialize(KEYS[0], creation))).errorCode, ErrorCode.NONE)
  assert.equal(await readStart(), 2)
  await finish(shareState.initialize(KEYS[0], { ...creation, stateEpoch: 2 }))
  assert.equal(await readStart(), 0)
})

test('a repeated creation keeps the progress after any number of writes, including those that end in a snapshot', async () => {
  for (const startOffset of [-1, 0]) {
    const { bench, shareState, finish } = await prepare()
    if (startOffset === 0) bench.upgradeToKafka44()
    const creation = { stateEpoch: 1, leaderEpoch: 0, startOffset, deliveryCompleteCount: 0, batches: [] }
    await finish(shareState.initialize(KEYS[0], creation))
    for (let offset = 1; offset <= 5; offset++) {
      await finish(shareState.write(KEYS[0], { ...creation, startOffset: offset }))
      await finish(shareState.initialize(KEYS[0], creation))
      assert.equal((await finish(shareState.readSummary(KEYS[0]))).state?.startOffset, offset)
    }
  }
})

test('old records are deleted again when a state changes after all states have been idle', async () => {
  const { bench, shareState, finish } = await prepare()
  const creation = { stateEpoch: 1, leaderEpoch: 0, startOffset: 0, deliveryCompleteCount: 0, batches: [] }
  for (const key of KEYS.slice(0, 2)) await finish(shareState.initialize(key, creation))
  await bench.advance(900_000)
  await finish(shareState.write(KEYS[0], { ...creation, startOffset: 1 }))
  const endOffset = bench.shareLog.partition(0).nextOffset

  await bench.advance(900_000)
  assert.equal(bench.prunedTo, endOffset)
})

test('each change of the offsets fences the writers of the state before it', async () => {
  const { bench, shareState, finish } = await prepare()
  const alter = async (startOffset: number) => {
    const topics = [{ topicName: 'x', partitions: [{ partitionIndex: 0, startOffset }] }]
    await finish(bench.coordinator.share.alterOffsets(AlterShareGroupOffsetsRequest.create({ groupId: 'g', topics })))
    return (await finish(shareState.readSummary(KEYS[0]))).state ?? assert.fail('no state')
  }
  const earlier = await alter(9)
  await alter(2)

  assert.equal((await finish(shareState.write(KEYS[0], earlier))).errorCode, ErrorCode.FENCED_STATE_EPOCH)
  assert.equal((await finish(shareState.readSummary(KEYS[0]))).state?.startOffset, 2)
})

test('a reset forgets the acknowledged records', async () => {
  const { shareState, finish } = await prepare()
  const start = { stateEpoch: 1, leaderEpoch: 0, startOffset: 0, deliveryCompleteCount: 1 }
  await finish(shareState.initialize(KEYS[0], start))
  await finish(
    shareState.write(KEYS[0], {
      ...start,
      batches: [{ firstOffset: 5, lastOffset: 5, deliveryState: 2, deliveryCount: 1 }]
    })
  )
  await finish(shareState.initialize(KEYS[0], start))
  const { state } = await finish(shareState.readSummary(KEYS[0]))
  assert.deepEqual(state?.batches, [])
  assert.equal(state?.deliveryCompleteCount, 0)
})

test('each partition of the state topic is pruned to its own snapshots, which may need several batches', async () => {
  const { bench, shareState, finish } = await prepare()
  const { world, shareLog: log } = bench
  shareState.close()
  log.maxBytes = 200
  const pruned: number[] = []
  const coordinator = new ShareCoordinator({
    world,
    log,
    config: { updatesPerSnapshot: 3, coldSnapshotIntervalMs: 10, pruneIntervalMs: 15, runtime: bench.config.runtime },
    partitions: () => 2,
    image: () => bench.image,
    deleteBefore: (partition, offset) => (pruned[partition] = offset)
  })
  coordinator.onElection(0, 0)
  coordinator.onElection(1, 0)
  await finish(Promise.all(KEYS.slice(1).map((key) => coordinator.initialize(key, { stateEpoch: 1, startOffset: 0 }))))
  const ends = [0, 1].map((partition) => log.partition(partition).nextOffset)
  await bench.advance(15)
  assert.deepEqual(pruned, ends)
  coordinator.onResignation(1)
  coordinator.onElection(1, 1)
  coordinator.onResignation(1, 0)
  assert.equal(coordinator.states(8), undefined)
  bench.setTopics({ x: null })
  assert.equal(
    await bench
      .advance(0)
      .then(() => coordinator.states(8)?.filter(({ key }) => coordinator.partitionFor(key) === 1).length),
    2
  )
})

test('a description reads a limited number of states in each turn, of many topics or of one', async (t) => {
  const { bench, shareState, finish } = await prepare()
  let reads = [0]
  const { turn } = bench.world.scheduler
  t.mock.method(bench.world.scheduler, 'turn', (lane: string) =>
    turn.call(bench.world.scheduler, lane).then(() => void reads.push(0))
  )
  const readSummary = shareState.readSummary.bind(shareState)
  shareState.readSummary = (key) => {
    reads[reads.length - 1]++
    return readSummary(key)
  }
  const mostInTurn = async (topicCount: number, partitionCount: number): Promise<number> => {
    const partitions = Array.from({ length: partitionCount }, (_, index) => index)
    const topics = Array.from({ length: topicCount }, (_, index) => ({ topicName: 'xy'[index % 2], partitions }))
    reads = [0]
    const pending = bench.coordinator.share.describeOffsets({ groupId: 'g', topics })
    for (let round = 0; round < 10; round++) await finish(setImmediate())
    assert.deepEqual(
      (await pending).topics.map(({ topicName, partitions }) => ({
        topicName,
        partitions: partitions.map(({ partitionIndex }) => partitionIndex)
      })),
      topics
    )
    return Math.max(...reads)
  }
  assert.equal(await mostInTurn(400, 10), await mostInTurn(100, 10))
  assert.equal(await mostInTurn(1, 4000), await mostInTurn(1, 1000))
})

test('the deletion of a topic visits the states only if it has one, or if an earlier cleanup may have failed', async (t) => {
  const { bench, shareState, reload, finish } = await prepare()
  bench.setTopics({ a: 1, b: 1, c: 1, d: 1, e: 1 })
  await finish(Promise.all(KEYS.map((key) => shareState.initialize(key, { stateEpoch: 1, startOffset: 0 }))))
  await reload()
  const { mock } = t.mock.method(MetadataImage.prototype, 'topicById')
  const remove = async (...names: string[]) => {
    const delta = new MetadataDelta(bench.image)
    for (const name of names)
      delta.replay(metadataRecord('RemoveTopicRecord', 0, { topicId: bench.image.topicIds.get(name) }))
    bench.image = delta.apply(bench.image.provenance)
    mock.resetCalls()
    shareState.onMetadata(delta, bench.image)
    await finish(bench.advance(0))
    return { visited: mock.callCount(), left: shareState.states(8)?.length }
  }

  assert.deepEqual(await remove('a'), { visited: 0, left: 8 })
  bench.shareLog.failures.push(ErrorCode.NOT_ENOUGH_REPLICAS)
  assert.deepEqual(await remove('x', 'b'), { visited: 8, left: 8 })
  assert.deepEqual(await remove('c'), { visited: 8, left: 4 })
  await remove('d')
  assert.deepEqual(await remove('e'), { visited: 0, left: 4 })
})

test('a rate window ignores late writes and former leaders, outlives old records, and ends with its topic', async () => {
  const { bench, shareState, reload, finish } = await prepare()
  const [key, , otherKey] = KEYS
  const exchange = async (leaderEpoch: number, revision = 0, text?: string, of = key) => {
    const change = { leaderEpoch, revision, window: text === undefined ? null : Buffer.from(text) }
    const { errorCode, rate } = await finish(shareState.exchangeRate(of, change))
    return errorCode || rate?.window?.toString()
  }
  assert.equal(await exchange(1), undefined)
  await exchange(1, 2, 'second')
  await exchange(1, 1, 'other', otherKey)
  assert.equal(await exchange(1, 1, 'late'), 'second')
  assert.equal(await exchange(2), 'second')
  assert.equal(await exchange(1, 3, 'former leader'), ErrorCode.FENCED_LEADER_EPOCH)

  const log = bench.shareLog.partition(0)
  const end = log.nextOffset
  await finish(shareState.initialize(key, { stateEpoch: 0, startOffset: 0 }))
  await finish(shareState.delete(key))
  await bench.advance(300_000)
  assert.ok(bench.prunedTo >= end)
  log.batches = log.batches.filter(({ nextOffset }) => nextOffset > bench.prunedTo)
  await reload()
  assert.deepEqual([await exchange(2), await exchange(1, 0, undefined, otherKey)], ['second', 'other'])

  bench.setTopics({ x: null })
  await reload()
  await bench.advance(1000)
  bench.setTopics({ x: 2 }, IDS)
  assert.deepEqual([await exchange(2), await exchange(1, 0, undefined, otherKey)], [undefined, 'other'])
})
