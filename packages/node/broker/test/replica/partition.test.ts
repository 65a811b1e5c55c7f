import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, encodeBatch, restoreMark } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import type { BrokerContext } from '../../src/context/broker-context.ts'
import { ReplicatedLog } from '../../src/groups/replicated-log.ts'
import { appendRestored } from '../../src/produce/restored-batches.ts'
import type { Partition, PartitionHost } from '../../src/replica/partition.ts'
import { writeMarker } from '../../src/transactions/write-marker.ts'
import { appendTo, committed, openPartitions, UNWANTED, written } from '../support/partitions.ts'

const ALONE = { leader: 1, leaderEpoch: 3, partitionEpoch: 5, isr: [1], replicas: [1] }
const TOGETHER = { leader: 1, leaderEpoch: 3, partitionEpoch: 5, isr: [1, 2], replicas: [1, 2] }

test('the only replica commits a record once it is written', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(ALONE)
  assert.equal(await committed(partition, appendTo(partition, 'a', 'b')), ErrorCode.NONE)
  assert.equal(partition.highWatermark, 2)
})

test('a record that an in-sync replica lacks is written but not committed', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(TOGETHER)
  assert.equal(await written(partition, appendTo(partition, 'a')), ErrorCode.NONE)
  assert.equal(partition.highWatermark, 0)
  assert.equal(partition.endFor('logEnd'), 1)
})

test('a written record is neither acknowledged nor visible to consumers until it is committed', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(TOGETHER)
  await written(partition, appendTo(partition, 'a'))
  const responses: number[] = []
  partition.whenCommitted(1, (errorCode) => responses.push(errorCode))
  assert.deepEqual([responses, partition.endFor('highWatermark')], [[], 0])

  partitions.host.ineligible.add(2)
  partition.setState({ ...TOGETHER, isr: [1], partitionEpoch: 6 })
  assert.deepEqual([responses, partition.endFor('highWatermark')], [[ErrorCode.NONE], 1])
})

test('a partition syncs from the announced departure of a replica until that replica is back in the ISR', async () => {
  await using partitions = await openPartitions()
  const host: PartitionHost = partitions.host
  host.chooseDurability = (_, isr) => (isr.length > 1 ? 'page-cache' : 'sync')
  const partition = await partitions.open(TOGETHER)
  partition.expectDeparture(2)

  const seen = [[1, 2], [1], [1, 2]].map((isr, step) => {
    partition.setState({ ...TOGETHER, isr, partitionEpoch: 6 + step })
    return partition.log.config.durability
  })
  assert.deepEqual(seen, ['sync', 'sync', 'page-cache'])
})

test('a follower confirms no write or deletion, and reports its high watermark to no listener', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(TOGETHER)
  const heard: number[] = []
  partition.listen({ onHighWatermark: (offset) => heard.push(offset), onLost() {} })
  await written(partition, appendTo(partition, 'a'))
  partition.setState(FOLLOWING)
  partition.appendFetched(partial({ records: null, highWatermark: 1, logStartOffset: 1 }), { nowMs: 0, requestedMs: 0 })
  assert.deepEqual([partition.highWatermark, partition.logStartOffset, heard], [1, 1, []])

  const responses: number[] = []
  for (const until of ['whenCommitted', 'whenLeaderAcked', 'whenDeleted'] as const)
    partition[until](1, (errorCode) => responses.push(errorCode))
  assert.deepEqual(responses, Array(3).fill(ErrorCode.NOT_LEADER_OR_FOLLOWER))
})

test('a wait outlasts a new epoch of its leader, but not a resignation, even if the replica leads again', async () => {
  await using partitions = await openPartitions()
  for (const resigns of [false, true]) {
    const partition = await partitions.open(TOGETHER)
    const responses: number[] = []
    const offset = appendTo(partition, 'a')
    for (const until of ['whenCommitted', 'whenLeaderAcked', 'whenDeleted'] as const)
      partition[until](offset, (errorCode) => responses.push(errorCode))
    if (resigns) partition.setState(FOLLOWING)
    partition.setState({ ...TOGETHER, leaderEpoch: 5, partitionEpoch: 7 })

    await written(partition, offset)
    const fetch = { replicaId: 2, brokerEpoch: 200, fetchOffset: offset }
    partition.onFollowerFetch({ ...fetch, logStartOffset: 0 })
    partition.log.advanceLogStartOffset(offset)
    partition.onFollowerFetch({ ...fetch, logStartOffset: offset })
    assert.deepEqual(responses, Array(3).fill(resigns ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.NONE))
  }
})

test('a new leader epoch commits no record that another in-sync replica may lack', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(TOGETHER)
  await written(partition, appendTo(partition, 'a'))
  partition.setState({ ...TOGETHER, leaderEpoch: 4, partitionEpoch: 6 })
  assert.equal(partition.highWatermark, 0)
  assert.equal(partition.isHighWatermarkBehind, true)
})

test('the last in-sync replica commits all its records', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(TOGETHER)
  const wait = committed(partition, appendTo(partition, 'a'))
  await written(partition, 1)
  partitions.host.ineligible.add(2)
  partition.setState({ ...TOGETHER, isr: [1], partitionEpoch: 6 })
  assert.equal(await wait, ErrorCode.NONE)
})

test('the high watermark does not move while there are fewer in-sync replicas than min.insync.replicas', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open({ ...TOGETHER, isr: [1] }, { minInsyncReplicas: 2 })
  await written(partition, appendTo(partition, 'a'))
  assert.equal(partition.highWatermark, 0)
})

test('a leader that becomes a follower keeps its log, ends the waits for all replicas, and redirects clients', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(TOGETHER)
  const responses: number[] = []
  partition.whenCommitted(appendTo(partition, 'a'), (errorCode) => responses.push(errorCode))
  partition.setState({ ...TOGETHER, leader: 2, leaderEpoch: 4, partitionEpoch: 6 })
  assert.deepEqual(responses, [ErrorCode.NOT_LEADER_OR_FOLLOWER])
  assert.equal(partition.log.logEndOffset, 1)
  assert.equal(partition.checkLeader(), ErrorCode.NOT_LEADER_OR_FOLLOWER)
  assert.equal(partition.checkLeader(3), ErrorCode.FENCED_LEADER_EPOCH, 'the epoch is looked at first')
  assert.equal(partition.checkLeader(5), ErrorCode.UNKNOWN_LEADER_EPOCH)
  assert.equal(partition.checkLeaderEpoch(4), ErrorCode.NONE, 'but it may be read')
})

test('a partition state older than the current one changes nothing', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(TOGETHER)
  partition.setState({ ...TOGETHER, leader: 2, leaderEpoch: 2, partitionEpoch: 4 })
  assert.equal(partition.isLeader, true)
  assert.equal(partition.leaderEpoch, 3)
})

const fetchBy = (replicaId: number, fetchOffset: number) => ({
  replicaId,
  brokerEpoch: 200,
  fetchOffset,
  logStartOffset: 0
})

test('a record is committed when every in-sync replica has fetched past it', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open({ ...TOGETHER, isr: [1, 2, 3], replicas: [1, 2, 3] })
  await written(partition, appendTo(partition, 'a', 'b'))
  partition.onFollowerFetch(fetchBy(2, 2))
  assert.equal(partition.highWatermark, 0, 'broker 3 has not fetched yet')
  partition.onFollowerFetch(fetchBy(3, 1))
  assert.equal(partition.highWatermark, 1)
  partition.onFollowerFetch(fetchBy(3, 2))
  assert.equal(partition.highWatermark, 2)
})

test('a replica that lags too long leaves the in-sync replicas, and counts until the controller has agreed', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(TOGETHER)
  await written(partition, appendTo(partition, 'a'))
  partitions.host.clockMs = 30_000
  partition.reviewIsr()
  assert.deepEqual(partitions.host.changes, [])
  partitions.host.clockMs = 30_001
  partition.reviewIsr()
  assert.deepEqual(partitions.host.changes, [
    { leaderEpoch: 3, partitionEpoch: 5, isr: [{ brokerId: 1, brokerEpoch: 100 }] }
  ])
  assert.equal(partition.highWatermark, 0)
  partition.onIsrDecided(partitions.host.changes[0], { leaderEpoch: 3, partitionEpoch: 6, isr: [1] })
  assert.equal(partition.highWatermark, 1)
})

test('a replica joins when it has all committed records and all of earlier epochs, and counts from the moment of the request', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open({ ...TOGETHER, isr: [1] })
  partitions.host.clockMs = 100_000
  await written(partition, appendTo(partition, 'a', 'b'))
  partition.onFollowerFetch(fetchBy(2, 1))
  assert.equal(partitions.host.changes.length, 0, 'one record is missing')
  partition.onFollowerFetch(fetchBy(2, 2))
  assert.equal(partitions.host.changes.length, 1)
  assert.deepEqual(partitions.host.changes[0].isr.at(-1), { brokerId: 2, brokerEpoch: 200 })
  await written(partition, appendTo(partition, 'c'))
  assert.equal(partition.highWatermark, 2, 'the controller may have taken it in')
  partition.onIsrRefused(partitions.host.changes[0])
  partitions.host.clockMs = 200_000
  await written(partition, appendTo(partition, 'd'))
  assert.equal(partition.highWatermark, 4)
})

test('a replica joins only after it has dropped the deleted records', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open({ ...TOGETHER, isr: [1] })
  await committed(partition, appendTo(partition, 'a', 'b'))
  partition.log.advanceLogStartOffset(1)
  partition.onFollowerFetch(fetchBy(2, 2))
  assert.equal(partitions.host.changes.length, 0)
  partition.onFollowerFetch({ ...fetchBy(2, 2), logStartOffset: 1 })
  assert.equal(partitions.host.changes.length, 1)
})

test("a follower takes the leader's log start as soon as it has written that far", async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open({ ...TOGETHER, leader: 2 })
  const records = encodeBatch({
    baseOffset: 0,
    partitionLeaderEpoch: 3,
    timestamp: 1,
    records: [{ value: 'a' }, { value: 'b' }]
  })
  assert.equal(
    partition.appendFetched({ records, highWatermark: 2, logStartOffset: 1 }, { requestedMs: 1, nowMs: 1 }),
    undefined
  )
  await written(partition, 2)
  assert.equal(partition.log.logStartOffset, 1)
})

test('a fetch is refused from a broker that is not a replica, or that has restarted since', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(TOGETHER)
  assert.equal(partition.checkFollower(2, 200), ErrorCode.NONE)
  assert.equal(partition.checkFollower(2, 199), ErrorCode.NOT_LEADER_OR_FOLLOWER)
  assert.equal(partition.checkFollower(3, 200), ErrorCode.UNKNOWN_LEADER_EPOCH)
})

test('a follower truncates its log to the end of the last common epoch', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open({ ...TOGETHER, isr: [1] })
  appendTo(partition, 'a')
  await written(partition, appendTo(partition, 'b'))
  partition.setState({ ...TOGETHER, isr: [1], leaderEpoch: 6, partitionEpoch: 6 })
  await written(partition, appendTo(partition, 'c'))
  partition.setState({ ...TOGETHER, leader: 2, leaderEpoch: 7, partitionEpoch: 7 })
  await partition.truncateToMatch({ epoch: 4, endOffset: 9 })
  assert.equal(partition.log.logEndOffset, 2, 'epoch 4 is not known here, and 3 ends at 2')
  assert.equal(partition.log.latestEpoch, 3)
  await partition.truncateToMatch({ epoch: 3, endOffset: 1 })
  assert.equal(partition.log.logEndOffset, 1)
})

test("an epoch in which a leader wrote nothing is dropped when its log is compared with another leader's", async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(ALONE)
  await written(partition, appendTo(partition, 'a'))
  partition.setState({ ...TOGETHER, leaderEpoch: 4, partitionEpoch: 6 })
  partition.setState({ ...TOGETHER, leader: 2, leaderEpoch: 5, partitionEpoch: 7 })
  assert.equal(partition.log.latestEpoch, 4)
  await partition.truncateToMatch({ epoch: 3, endOffset: 1 })
  assert.equal(partition.log.latestEpoch, 3)
  assert.equal(partition.log.logEndOffset, 1)
})

test('an election during a truncation takes effect when the end of the log is known', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(ALONE)
  await written(partition, appendTo(partition, 'a'))
  await written(partition, appendTo(partition, 'b'))
  partition.setState({ ...TOGETHER, leader: 2, leaderEpoch: 4, partitionEpoch: 6 })
  const cut = partition.truncateTo(1, UNWANTED)
  partition.setState({ ...TOGETHER, leaderEpoch: 5, partitionEpoch: 7 })
  assert.equal(partition.checkLeader(), ErrorCode.NOT_LEADER_OR_FOLLOWER)
  await cut
  assert.equal(partition.checkLeader(), ErrorCode.NONE)
  assert.deepEqual(partition.log.leaderEpochs.at(-1), { epoch: 5, startOffset: 1 })
})

test('metadata of a change that the controller has already answered does not end a newer request', async () => {
  await using partitions = await openPartitions()
  const state = { ...TOGETHER, isr: [1], replicas: [1, 2, 3] }
  const partition = await partitions.open(state)
  const { changes } = partitions.host
  partition.onFollowerFetch(fetchBy(2, 0))
  partition.onIsrDecided(changes[0], { leaderEpoch: 3, partitionEpoch: 6, isr: [1, 2] })
  partition.onFollowerFetch(fetchBy(3, 0))
  assert.deepEqual(
    changes[1].isr.map(({ brokerId }) => brokerId),
    [1, 2, 3]
  )
  partition.setState({ ...state, partitionEpoch: 6, isr: [1, 2] })
  assert.equal(partition.wantsIsr(changes[1]), true)
  partitions.host.clockMs = 100_000
  await written(partition, appendTo(partition, 'a'))
  partition.onFollowerFetch(fetchBy(2, 1))
  assert.equal(partition.highWatermark, 0, 'the controller may have taken broker 3 in')
  partition.onIsrDecided(changes[0], { leaderEpoch: 3, partitionEpoch: 6, isr: [1, 2] })
  assert.equal(partition.wantsIsr(changes[1]), true, 'an answer that comes late is for the change before')
})

test('a follower accepts no records of a later epoch than its request had', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open({ ...TOGETHER, leader: 2 })
  const batch = (value: string, baseOffset: number, partitionLeaderEpoch: number) =>
    encodeBatch({ baseOffset, partitionLeaderEpoch, records: [{ value, timestamp: 1 }] })
  const records = Buffer.concat([batch('a', 0, 3), batch('b', 1, 4)])
  assert.equal(
    partition.appendFetched({ records, highWatermark: 0, logStartOffset: 0 }, { requestedMs: 1, nowMs: 1 }),
    undefined
  )
  assert.equal(partition.log.logEndOffset, 1)
})

test('a follower refuses a damaged batch', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open({ ...TOGETHER, leader: 2 })
  const batch = (baseOffset: number) => encodeBatch({ baseOffset, partitionLeaderEpoch: 3, records: [{ value: 'a' }] })
  const records = Buffer.concat([batch(0), batch(1)])
  records[records.length - 2] ^= 1
  const fetched = { records, highWatermark: 0, logStartOffset: 0 }
  assert.match(String(partition.appendFetched(fetched, { requestedMs: 1, nowMs: 1 })), /Record is corrupt/)
  assert.equal(partition.log.logEndOffset, 0)
})

test('records are deleted when all live replicas have deleted them', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open({ ...TOGETHER, isr: [1, 2], replicas: [1, 2, 3] })
  partitions.host.ineligible.add(3)
  await written(partition, appendTo(partition, 'a', 'b'))
  partition.onFollowerFetch(fetchBy(2, 2))
  assert.equal(partition.log.advanceLogStartOffset(1), true)
  const responses: number[] = []
  partition.whenDeleted(1, (errorCode) => responses.push(errorCode))
  assert.equal(partition.lowWatermark, 0)
  assert.deepEqual(responses, [])
  partition.onFollowerFetch({ ...fetchBy(2, 2), logStartOffset: 1 })
  assert.equal(partition.lowWatermark, 1)
  assert.deepEqual(responses, [ErrorCode.NONE])
})

test('a replica does not join before it has the records of earlier leaders, committed or not', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open({ ...TOGETHER, isr: [1, 3], replicas: [1, 2, 3] })
  await written(partition, appendTo(partition, 'a', 'b'))
  partition.setState({ ...TOGETHER, isr: [1, 3], replicas: [1, 2, 3], leaderEpoch: 4, partitionEpoch: 6 })
  partition.onFollowerFetch(fetchBy(2, 1))
  assert.equal(partition.highWatermark, 0)
  assert.equal(partitions.host.changes.length, 0)
  partition.onFollowerFetch(fetchBy(2, 2))
  assert.equal(partitions.host.changes.length, 1)
})

test('a follower treats only records that it has written as committed', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open({ ...TOGETHER, leader: 2 })
  const records = encodeBatch({ baseOffset: 0, partitionLeaderEpoch: 3, records: [{ value: 'a', timestamp: 1 }] })
  partition.appendFetched({ records, highWatermark: 1, logStartOffset: 0 }, { requestedMs: 1, nowMs: 1 })
  assert.equal(partition.highWatermark, 0)
  await written(partition, 1)
  assert.equal(partition.highWatermark, 1)
})

const FOLLOWING = { ...TOGETHER, leader: 2 }

function fetched(partition: Partition, value: string, leaderEpoch: number): string | undefined {
  const records = encodeBatch({
    records: [{ value }],
    timestamp: 1,
    baseOffset: partition.log.logEndOffset,
    partitionLeaderEpoch: leaderEpoch
  })
  return partition.appendFetched({ records, highWatermark: 0, logStartOffset: 0 }, { requestedMs: 1, nowMs: 1 })
}

test('a replica whose truncation waits for disk space leads when it is done, from the end that its log has then', async () => {
  await using partitions = await openPartitions()
  let lateLeaders = 0
  const partition = await partitions.open(FOLLOWING, { onLateLeader: () => lateLeaders++ })
  for (const value of ['a', 'b', 'c']) assert.equal(fetched(partition, value, 3), undefined)
  await written(partition, 3)
  partition.setState({ ...FOLLOWING, leaderEpoch: 4, partitionEpoch: 6 })
  partitions.disk.isFullFor = () => true
  await assert.rejects(partition.truncateToMatch({ epoch: 3, endOffset: 1 }), { code: 'ENOSPC' })
  partition.setState({ ...TOGETHER, leaderEpoch: 5, partitionEpoch: 7 })
  assert.equal(partition.checkLeader(), ErrorCode.NOT_LEADER_OR_FOLLOWER, 'followers would copy what is cut later')
  partitions.disk.isFullFor = undefined
  partition.log.directory.setWritable()
  await partition.log.whenIdle()
  assert.equal(partition.checkLeader(), ErrorCode.NONE)
  assert.equal(lateLeaders, 1)
  assert.deepEqual(partition.log.leaderEpochs, [
    { epoch: 3, startOffset: 0 },
    { epoch: 5, startOffset: 1 }
  ])
})

test('a partition serves nothing after its directory has gone offline, even for lack of space', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(TOGETHER)
  partition.log.directory.onOffline = () => {}
  partition.log.directory.fail(Object.assign(new Error('no space left on device'), { code: 'ENOSPC' }), 'a sync')
  assert.equal(partition.checkLeader(), ErrorCode.KAFKA_STORAGE_ERROR)
})

test('an epoch that began after records which a full disk refused starts at the end of the log without them', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(FOLLOWING)
  fetched(partition, 'a', 3)
  await written(partition, 1)
  partitions.disk.isFullFor = (path) => path.endsWith('.log')
  fetched(partition, 'b', 3)
  partition.setState({ ...TOGETHER, leaderEpoch: 4, partitionEpoch: 6 })
  await written(partition, 2)
  await partition.log.whenIdle()
  assert.deepEqual(partition.log.leaderEpochs, [
    { epoch: 3, startOffset: 0 },
    { epoch: 4, startOffset: 1 }
  ])
  partition.onFollowerFetch(fetchBy(2, 1))
  assert.equal(partition.isHighWatermarkBehind, false, 'the offsets of the partition can be told')
})

test('a failed partition ends earlier and later waits with its first error', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(TOGETHER)
  const codes: number[] = []
  const wait = (offset: number): void => {
    for (const until of ['whenCommitted', 'whenWritten', 'whenDeleted'] as const)
      partition[until](offset, (code) => codes.push(code))
  }
  wait(1)
  partition.fail(ErrorCode.KAFKA_STORAGE_ERROR)
  partition.fail(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  wait(0)
  assert.deepEqual(codes, Array(6).fill(ErrorCode.KAFKA_STORAGE_ERROR))
})

test('a follower drops its uncommitted records when the leader knows none of its epochs', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(ALONE)
  await committed(partition, appendTo(partition, 'a'))
  partition.setState({ ...TOGETHER, partitionEpoch: 6 })
  await written(partition, appendTo(partition, 'b'))
  partition.setState({ ...TOGETHER, leader: 2, leaderEpoch: 4, partitionEpoch: 7 })
  await partition.truncateToMatch({ epoch: -1, endOffset: -1 })
  assert.equal(partition.log.logEndOffset, 1)
})

test('coordinators and markers write only at a leader of their epoch with enough in-sync replicas', async () => {
  await using partitions = await openPartitions()
  const batch = encodeBatch({ records: [{ value: 'v' }], timestamp: 1 })
  for (const [state, errorCode] of [
    [{ ...TOGETHER, leader: 2 }, ErrorCode.NOT_LEADER_OR_FOLLOWER],
    [{ ...TOGETHER, isr: [1] }, ErrorCode.NOT_ENOUGH_REPLICAS]
  ] as const) {
    const partition = await partitions.open(state, { minInsyncReplicas: 2 })
    const transactions = { verification: { onMarker() {} } }
    const broker = partial<BrokerContext & { topic: string }>({ replicas: { get: () => partition }, transactions })
    const log = new ReplicatedLog(broker)
    assert.equal(await writeMarker(broker, partial({}), 'topic', 0), errorCode)
    assert.deepEqual(
      [3, 2].map((epoch) => log.append(0, batch, epoch).errorCode),
      [errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER]
    )
    if (partition.isLeader) continue
    assert.deepEqual((await log.read(0, 0, 1)).errorCode, errorCode)
    assert.equal(log.offsets(0), undefined)
    assert.deepEqual(appendRestored(partition, batch, partial({})), { errorCode })
  }
})

test('a restore takes whole, intact batches once, with enough in-sync replicas', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(TOGETHER, { minInsyncReplicas: 2 })
  partition.log.updateConfig({ ...partition.log.config, retentionMs: restoreMark(0) })
  const batch = () => encodeBatch({ records: [{ value: 'v' }], timestamp: 1 })
  const restore = (records: Buffer | null) => appendRestored(partition, records, partial({ now: 1 }))?.errorCode
  for (const records of [null, Buffer.alloc(100), Buffer.concat([batch(), batch().subarray(0, -1)])])
    assert.equal(restore(records), ErrorCode.INVALID_RECORD)
  assert.equal(restore(batch().fill(7, 30, 31)), ErrorCode.CORRUPT_MESSAGE)
  assert.deepEqual([restore(batch()), restore(batch()), partition.log.logEndOffset], [undefined, undefined, 1])
  partition.setState({ ...TOGETHER, isr: [1], partitionEpoch: 6 })
  assert.equal(restore(batch()), ErrorCode.NOT_ENOUGH_REPLICAS)
})

test('below min.insync.replicas a lagging follower rejoins, which commits its records and no others', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open({ ...TOGETHER, isr: [1] }, { minInsyncReplicas: 2 })
  const { host } = partitions
  await written(partition, appendTo(partition, 'a', 'b', 'c'))
  host.clockMs = 100_000
  partition.onFollowerFetch(fetchBy(2, 1))
  partition.onIsrDecided(host.changes[0], { leaderEpoch: 3, partitionEpoch: 6, isr: [1, 2] })
  assert.equal(partition.highWatermark, 1)

  partition.reviewIsr()
  partition.onIsrDecided(host.changes[1], { leaderEpoch: 3, partitionEpoch: 7, isr: [1] })
  assert.equal(partition.highWatermark, 1)
})

const GROWING = { ...ALONE, replicas: [1, 2, 3], addingReplicas: [2, 3] }

test('replicas that are being added do not raise the number of in-sync replicas that a write needs', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open(GROWING, { minInsyncReplicas: 2 })
  await written(partition, appendTo(partition, 'a'))
  assert.equal(partition.highWatermark, 1)

  partition.setState({ ...GROWING, partitionEpoch: 6, addingReplicas: [3] })
  assert.equal(partition.isUnderMinIsr, true, 'an original replica is missing')
})

test('nothing is committed without an added replica that the controller may keep eligible', async () => {
  await using partitions = await openPartitions()
  const partition = await partitions.open({ ...GROWING, isr: [1, 2] }, { minInsyncReplicas: 2 })

  partition.shrinkIsr([2], 'it lags')
  const change = { leaderEpoch: 3, partitionEpoch: 5, isr: [] }
  partition.onIsrDecided(change, { leaderEpoch: 3, partitionEpoch: 6, isr: [1] })
  assert.deepEqual(
    [partition.isr, partition.isUnderMinIsr],
    [[1], true],
    'the response does not list eligible replicas'
  )

  partition.setState({ ...GROWING, partitionEpoch: 6, elr: [2] })
  assert.equal(partition.isUnderMinIsr, true, 'as with a controller of Apache Kafka')

  partition.setState({ ...GROWING, partitionEpoch: 6, elr: [] })
  assert.equal(partition.isUnderMinIsr, false)
})
