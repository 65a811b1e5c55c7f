// Several groups, topics, partitions and producers at once, compared with a list of their commits.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, OffsetCommitRequest, TxnOffsetCommitRequest } from '@odradek/protocol'
import { GroupBench, TOPIC_ID } from '../support/group-bench.ts'

const context = { apiVersion: 5, clientId: '', clientHost: '' }
const KEYS = [...'gh'].flatMap((groupId) =>
  [...'xy'].flatMap((name) => [0, 1].map((partitionIndex) => ({ groupId, name, partitionIndex })))
)
interface Commit {
  readonly key: (typeof KEYS)[number]
  readonly offset: number
  /** Set while the transaction is open. */
  readonly producerId?: number
}

/** Sends one request, and returns the commits that exist if the log takes it. */
function send(bench: GroupBench, commits: Commit[], offset: number): Commit[] {
  const { coordinator, world } = bench
  const [kind, index, producer] = world.random.bytes(3)
  const [key, producerId] = [KEYS[index % 8], producer % 2]
  const { groupId, name, partitionIndex } = key
  const partitions = [
    { partitionIndex, committedOffset: offset, committedLeaderEpoch: offset + 1, committedMetadata: `${offset}` }
  ]
  const request = { groupId, producerId, topics: [{ name, partitions }] }
  if (kind < 60) {
    void coordinator.commitOffsets(context, OffsetCommitRequest.create(request))
    return [...commits, { key, offset }]
  }
  if (kind < 165) {
    void coordinator.commitTransactionalOffsets(context, TxnOffsetCommitRequest.create(request))
    return [...commits, { key, offset, producerId }]
  }
  if (kind < 210) {
    const isCommit = kind < 190
    void coordinator.completeTransaction(0, { producerId, producerEpoch: 0, coordinatorEpoch: 0, isCommit })
    return commits.flatMap((each) =>
      each.producerId !== producerId ? each : isCommit ? { key: each.key, offset: each.offset } : []
    )
  }
  if (kind < 236) {
    bench.group(groupId).deleteOffsets(name, [partitionIndex])
    return commits.filter((each) => each.key !== key)
  }
  if (kind < 246) {
    void coordinator.deleteGroups(context, [groupId])
    return commits.filter((each) => each.key.groupId !== groupId)
  }
  void coordinator.onTopicsDeleted([{ name, topicId: TOPIC_ID }])
  return commits.filter((each) => each.key.name !== name)
}

async function assertOffsets(bench: GroupBench, commits: Commit[], requireStable: boolean): Promise<void> {
  for (const key of KEYS) {
    const { groupId, name, partitionIndex } = key
    const own = commits.filter((each) => each.key === key)
    const last = own.findLast(({ producerId }) => producerId === undefined)
    const isUnstable = requireStable && own.some(({ producerId }) => producerId !== undefined)
    const expected = {
      partitionIndex,
      errorCode: isUnstable ? ErrorCode.UNSTABLE_OFFSET_COMMIT : 0,
      ...(isUnstable || last === undefined
        ? { committedOffset: -1, committedLeaderEpoch: -1, metadata: '' }
        : { committedOffset: last.offset, committedLeaderEpoch: last.offset + 1, metadata: `${last.offset}` })
    }
    for (const topics of [null, [{ name, topicId: TOPIC_ID, partitionIndexes: [0, 1] }]]) {
      const response = await bench.coordinator.fetchOffsets(
        context,
        { groupId, memberId: null, memberEpoch: -1, topics },
        requireStable
      )
      const found = response.topics
        .find((topic) => topic.name === name)
        ?.partitions.find((each) => each.partitionIndex === partitionIndex)
      assert.deepEqual(found, (topics ?? last) && expected)
    }
  }
}

test('each partition has its last valid commit, through transactions, deletions, refused writes and new coordinators', async () => {
  const bench = await GroupBench.start()
  let commits: Commit[] = []
  for (let offset = 1; offset <= 300; offset++) {
    const isRefused = offset % 7 === 0
    if (isRefused) bench.log.failures.push(ErrorCode.NOT_ENOUGH_REPLICAS)
    const next = send(bench, commits, offset)
    await bench.world.settle()
    if (isRefused) bench.log.failures.length = 0
    else commits = next
    if (offset % 40 === 0) await bench.failOver()
    await assertOffsets(bench, commits, offset % 2 === 0)
  }
  bench.assertQuiet()
})

test('the retention time of an old request counts from its commit, even on the next coordinator', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  await group.commit({ 0: 5 }, { version: 4, retentionTimeMs: 900_000 }).value()
  await bench.failOver()
  for (const offset of [5, -1]) assert.equal(await bench.advance(600_000).then(() => group.offset(0)), offset)
})

test('the offsets of a deleted topic may need several batches', async () => {
  const bench = await GroupBench.start()
  for (let index = 0; index < 30; index++) await bench.group(`${index}`).commit({ 0: 1 }).value()
  bench.log.maxBytes = 300
  await Promise.all([bench.coordinator.onTopicsDeleted([{ name: 'topic', topicId: TOPIC_ID }]), bench.world.settle()])
  assert.equal(bench.coordinator.gauges().offsets, 0)
})
