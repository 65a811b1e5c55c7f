// The epoch of the quorum, that of the last record, the end of the log and the high watermark all differ in these
// tests.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  DescribeQuorumRequest,
  encodeBatch,
  FetchSnapshotRequest,
  RemoveRaftVoterRequest,
  VoteRequest
} from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { SnapshotBatches } from '../src/index.ts'
import { updateVoter } from '../src/voter-set.ts'
import { directory, onlyPartition, ScriptedMember, voter } from './support/scripted-member.ts'

const batch = (baseOffset: number, partitionLeaderEpoch: number) =>
  encodeBatch({ baseOffset, partitionLeaderEpoch, timestamp: 1, records: Array(10).fill({ value: Buffer.of(1) }) })
const having = (partition: object) => ({ topics: [{ partitions: [partition] }] })

/** A follower in epoch 7, with ten records of each of the epochs 2, 4 and 5. The first ten are committed. */
async function prepare(): Promise<ScriptedMember> {
  const member = await new ScriptedMember({
    quorumState: { epoch: 6, leaderId: -1, votedId: -1, votedDirectoryId: directory(0) }
  }).follow()
  await member.deliver({ records: Buffer.concat([batch(0, 2), batch(10, 4), batch(20, 5)]), highWatermark: 10 })
  return member
}

test('fetches, votes and notices name the epoch and the end of the log', async () => {
  const member = await prepare()
  void member.raft.leaderHighWatermark(100)
  for (const _ of ['probe', 'fetch'])
    assertFields(
      await member.deliver(),
      having({
        currentLeaderEpoch: 7,
        fetchOffset: 30,
        lastFetchedEpoch: 5,
        highWatermark: 10,
        replicaDirectoryId: directory(1)
      })
    )
  await member.pass(2000)
  for (const epoch of [7, 8])
    assertFields(
      await member.reply('Vote n2', onlyPartition({ leaderId: -1, leaderEpoch: epoch, voteGranted: true })),
      {
        clusterId: 'ours',
        voterId: 2,
        ...having({
          replicaEpoch: epoch,
          preVote: epoch === 7,
          lastOffset: 30,
          lastOffsetEpoch: 5,
          replicaDirectoryId: directory(1),
          voterDirectoryId: directory(2)
        })
      }
    )
  const leader = { leaderId: 1, leaderEpoch: 8 }
  assertFields(await member.reply('BeginQuorumEpoch n3', onlyPartition(leader)), {
    voterId: 3,
    ...having({ ...leader, voterDirectoryId: directory(3) })
  })
  await member.fetchBy(2, { fetchOffset: 10, lastFetchedEpoch: 2 })
  await member.fetchBy(3)
  member.raft.resign()
  assertFields(
    await member.reply('EndQuorumEpoch n2', onlyPartition(leader)),
    having({ ...leader, preferredSuccessors: [3, 2] })
  )
})

test('a vote compares the last epoch first, and then the end of the log with its uncommitted records', async () => {
  for (const [lastOffsetEpoch, lastOffset, voteGranted] of [
    [4, 99, false],
    [5, 29, false],
    [5, 30, true],
    [6, 11, true]
  ]) {
    const member = await prepare()
    const { response } = await member.ask(
      VoteRequest,
      onlyPartition({ replicaId: 3, replicaEpoch: 9, lastOffsetEpoch, lastOffset })
    )
    assertFields(response, having({ voteGranted, leaderEpoch: 9, leaderId: -1 }))
  }
})

test('a follower truncates to the earlier end of the common epoch', async () => {
  for (const [endOffset, fetchOffset, lastFetchedEpoch] of [
    [30, 20, 4],
    [10, 10, 2]
  ]) {
    const member = await prepare()
    await member.deliver({ divergingEpoch: { epoch: 4, endOffset }, highWatermark: 30 })
    assertFields(await member.deliver(), having({ fetchOffset, lastFetchedEpoch, highWatermark: 10 }))
  }
})

test('a leader names the end of a diverging epoch and its newest snapshot, and counts neither fetch', async () => {
  const member = await (await prepare()).lead({ isCommitted: false })
  for (const [offset, epoch] of [
    [10, 2],
    [20, 4]
  ])
    member.snapshots.set({ offset, epoch }, Buffer.alloc(offset, epoch))
  const currentLeader = { leaderId: 1, leaderEpoch: 8 }
  for (const [position, expected] of [
    [{ lastFetchedEpoch: 4 }, { divergingEpoch: { epoch: 4, endOffset: 20 } }],
    [{ fetchOffset: 0, lastFetchedEpoch: 0 }, { snapshotId: { endOffset: 20, epoch: 4 } }]
  ])
    assertFields((await member.fetchBy(2, position)).response, {
      responses: [{ partitions: [{ ...expected, currentLeader, highWatermark: -1 }] }]
    })
  const part = { snapshotId: { endOffset: 10, epoch: 2 }, position: 3 }
  const { response } = await member.ask(FetchSnapshotRequest, onlyPartition({ ...part, currentLeaderEpoch: 8 }))
  assertFields(response, having({ ...part, currentLeader, size: 10, unalignedRecords: Buffer.alloc(7, 2) }))
  await member.fetchBy(3, { fetchOffset: 30, lastFetchedEpoch: 5 })
  assertFields(
    (await member.ask(DescribeQuorumRequest, onlyPartition({}))).response,
    having({
      ...currentLeader,
      highWatermark: 10,
      currentVoters: [33, -1, 30].map((logEndOffset) => ({ logEndOffset }))
    })
  )
})

test('a second snapshot is fetched by its own id, and its voters count as committed', async () => {
  const member = await prepare()
  for (const [offset, epoch] of [
    [50, 5],
    [60, 6]
  ]) {
    const batches = new SnapshotBatches({ offset, epoch }, 0)
    const membership = { kraftVersion: 1, voters: [1, 2, epoch].map(voter) }
    const bytes = Buffer.concat([batches.header({ lastContainedLogTimestamp: 0, membership }), batches.footer()])
    const snapshotId = { endOffset: offset, epoch }
    await member.deliver({ snapshotId })
    for (const [position, end] of [
      [0, 10],
      [10, 30],
      [30, bytes.length]
    ]) {
      const part = onlyPartition({ size: bytes.length, position, unalignedRecords: bytes.subarray(position, end) })
      assertFields(
        await member.reply('FetchSnapshot n2', part),
        having({ snapshotId, position, currentLeaderEpoch: 7 })
      )
    }
    assertFields(
      await member.deliver(),
      having({ fetchOffset: offset, lastFetchedEpoch: epoch, highWatermark: offset })
    )
    assert.deepEqual(member.raft.membershipBefore(offset), membership)
    assert.equal(member.raft.hasUncommittedVoterChange, false)
  }
})

test('a vote does not wait behind a fetch on one connection', async () => {
  const member = await prepare()
  const before = member.openLines
  await member.pass(2000)
  assert.deepEqual(member.waiting(/Vote/), ['Vote n2', 'Vote n3'])
  assert.deepEqual(member.openLines, before + 2)
})

test('a snapshot before a change of the voters has the earlier ones', async () => {
  const member = await (await prepare()).lead()
  await member.ask(RemoveRaftVoterRequest, { clusterId: 'ours', voterId: 3, voterDirectoryId: directory(3) })
  const { raft } = member
  assert.deepEqual(
    [raft.highWatermark, raft.logEndOffset].map((offset) => raft.membershipBefore(offset).voters.length),
    [3, 2]
  )
})

test('each changed part of an address updates its voter', () => {
  for (const changed of [{ name: 'D' }, { host: 'other' }, { port: 2 }]) {
    const moved = { ...voter(2), endpoints: [{ ...voter(2).endpoints[0], ...changed }] }
    assert.deepEqual(updateVoter([1, 2].map(voter), moved), [voter(1), moved])
  }
})

test('a vote counts unsynced records, and is stored with the directory of its candidate', async () => {
  const member = await prepare()
  let stored = ''
  Object.assign(member.world, {
    disk: { writeFileAtomic: async (_: string, bytes: Buffer) => (stored = String(bytes)) }
  })
  member.hold('sync')
  await member.deliver({ records: batch(30, 5) })
  for (const lastOffset of [39, 40]) {
    const { response } = await member.ask(
      VoteRequest,
      onlyPartition({ replicaId: 3, replicaDirectoryId: directory(3), replicaEpoch: 9, lastOffsetEpoch: 5, lastOffset })
    )
    assertFields(response, having({ voteGranted: lastOffset === 40 }))
  }
  assertFields(JSON.parse(stored), { leaderEpoch: 9, votedId: 3, votedDirectoryId: directory(3) })
})

test('fetched records whose epochs fall within the response are dropped', async () => {
  const member = await prepare()
  await member.deliver({ records: Buffer.concat([batch(30, 7), batch(40, 6)]) })
  assert.equal(member.raft.logEndOffset, 30)
})

test('a voter that returns with a shorter log counts with that log', async () => {
  const member = await (await prepare()).lead()
  await member.fetchBy(2, { fetchOffset: 10, lastFetchedEpoch: 2 })
  const { response } = await member.ask(DescribeQuorumRequest, onlyPartition({}))
  assert.partialDeepStrictEqual(
    response,
    having({ highWatermark: 33, currentVoters: [{ replicaId: 2, logEndOffset: 10 }] })
  )
})
