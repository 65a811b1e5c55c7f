// Elections and searches for a leader with late, lost and refused messages.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  BeginQuorumEpochRequest,
  EndQuorumEpochRequest,
  ErrorCode,
  encodeBatch,
  RemoveRaftVoterRequest,
  VoteRequest
} from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { CommitTimes } from '../src/commit-times.ts'
import { Delays } from '../src/delays.ts'
import { DEFAULT_QUORUM_TIMEOUTS } from '../src/raft-events.ts'
import { directory, errorName, onlyPartition, ScriptedMember, voter } from './support/scripted-member.ts'

const PLANNED = new Error('planned')
const ballot = (leaderEpoch: number, voteGranted: boolean, leaderId = -1) =>
  onlyPartition({ leaderId, leaderEpoch, voteGranted })
const stored = (changes: object) => ({
  quorumState: { epoch: 1, leaderId: -1, votedId: -1, votedDirectoryId: directory(0), ...changes }
})

async function until(member: ScriptedMember, role: string): Promise<ScriptedMember> {
  for (let turns = 0; turns < 100 && member.raft.role !== role; turns++) await member.world.advance(50)
  assert.equal(member.raft.role, role)
  return member
}

async function grants(member: ScriptedMember, changes: object): Promise<boolean> {
  const { response } = await member.ask(
    VoteRequest,
    onlyPartition({ replicaId: 3, replicaEpoch: member.raft.epoch, lastOffset: 99, ...changes })
  )
  return JSON.stringify(response).includes('"voteGranted":true')
}

test('a prospective voter returns to its leader when it is refused, times out or hears from the leader', async () => {
  const ends = [
    (member: ScriptedMember) =>
      member.reply('Vote n2', ballot(1, false)).then(() => member.reply('Vote n3', ballot(1, false))),
    (member: ScriptedMember) => member.pass(2000),
    (member: ScriptedMember) => member.ask(BeginQuorumEpochRequest, onlyPartition({ leaderId: 2, leaderEpoch: 1 }))
  ]
  for (const end of ends) {
    const member = await until(await new ScriptedMember().follow(), 'prospective')
    await end(member)
    assert.equal(member.raft.role, 'follower')
    assert.equal(member.raft.leaderId, 2)
    assert.equal(member.raft.epoch, 1)
  }
})

test('a late pre-vote or one of another epoch does not count as a vote, and a lost request for a vote is repeated', async () => {
  const member = await until(new ScriptedMember(), 'prospective')
  const late = member.sent.find(({ name }) => name === 'Vote n3')
  await member.reply('Vote n2', ballot(0, true))
  late?.settle(ballot(1, true))
  for (const reply of [PLANNED, ballot(0, true, 3)]) {
    await member.reply('Vote n2', reply)
    await member.pass(20)
    assert.equal(member.raft.role, 'candidate')
  }
  await member.reply('Vote n2', ballot(5, false))
  assert.equal(member.raft.role, 'unattached')
  assert.equal(member.raft.epoch, 5)
  assert.equal(member.raft.votedId, -1)
})

test('records in the response to a fetch of an earlier role are dropped, and one fetch runs at a time', async () => {
  const member = await new ScriptedMember().follow()
  const [old] = member.sent
  await member.follow()
  const records = encodeBatch({ partitionLeaderEpoch: 1, timestamp: 1, records: [{ value: null }] })
  old.settle({ responses: [{ partitions: [{ currentLeader: { leaderId: 2, leaderEpoch: 2 }, records }] }] })
  assert.equal(errorName((await member.fetchBy(3)).response), 'NOT_LEADER_OR_FOLLOWER')
  assert.deepEqual([member.batches, member.waiting()], [[], ['Fetch n2']])
})

test('a leader grants no pre-vote, and later no vote to a log without its epoch', async () => {
  const member = await new ScriptedMember().lead()
  assert.equal(
    errorName((await member.ask(BeginQuorumEpochRequest, onlyPartition({ leaderId: -1, leaderEpoch: 7 }))).response),
    'INVALID_REQUEST'
  )
  assert.equal(await grants(member, { preVote: true, lastOffsetEpoch: 1 }), false)
  await until(member, 'resigned')
  await member.fetchBy(2)
  assert.deepEqual(member.waiting(/End/), ['EndQuorumEpoch n2', 'EndQuorumEpoch n3'])
  assert.deepEqual(
    [await grants(member, { replicaEpoch: 2 }), await grants(member, { lastOffsetEpoch: 1 })],
    [false, true]
  )
})

test('a restarted leader neither votes in the epoch of its log nor follows itself', async () => {
  const member = new ScriptedMember({ ...stored({ leaderId: 1 }), snapshotEpoch: 1 })
  assert.equal(await grants(member, {}), false)
  await (await until(member, 'prospective')).reply('Vote n2', ballot(1, false, 1))
  assert.equal(member.raft.role, 'prospective')
})

test('a voter that learns the leader of its epoch stores it, and gives no vote in that epoch', async () => {
  const member = new ScriptedMember(stored({}))
  await member.ask(BeginQuorumEpochRequest, onlyPartition({ leaderId: 2, leaderEpoch: 1 }))
  assert.equal(await grants(member, {}), false)
  assert.deepEqual(member.steps, ['persist'])
})

test('a follower whose leader has resigned grants pre-votes, and stands at once if either list names it first', async () => {
  const lists = [
    { preferredSuccessors: [3, 1] },
    { preferredSuccessors: [1] },
    { preferredCandidates: [{ candidateId: 1, candidateDirectoryId: directory(1) }] }
  ]
  for (const [index, list] of lists.entries()) {
    const member = await new ScriptedMember().follow()
    await member.deliver()
    await member.ask(EndQuorumEpochRequest, onlyPartition({ leaderId: 2, leaderEpoch: 1, ...list }))
    assert.equal(await grants(member, { preVote: true }), true)
    assert.deepEqual(member.raft.role, index === 0 ? 'follower' : 'prospective')
  }
})

test('an observer finds the address of its stored leader, never stands, and asks the leader and the others in turn', async () => {
  const member = new ScriptedMember({
    ...stored({ leaderId: 2 }),
    voters: [],
    bootstrapServers: [{ host: 'seed', port: 1 }]
  })
  await member.pass(20)
  await member.reply('Fetch seed', {
    nodeEndpoints: [3, 2].map((nodeId) => ({ nodeId, host: `n${nodeId}`, port: 1 })),
    responses: [
      { partitions: [{ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, currentLeader: { leaderId: 2, leaderEpoch: 1 } }] }
    ]
  })
  for (const host of ['n2', 'seed', 'n2', 'seed', 'n2'])
    await member.reply(`Fetch ${host}`, PLANNED).then(() => member.pass(2000))
  const warnings = member.world.lines.filter(({ message }) => message.includes('n2:1 does not respond'))
  assert.equal(member.raft.role, 'observer')
  assert.equal(member.raft.leaderId, 2)
  assert.deepEqual(member.failures, [])
  assert.equal(warnings.length, 1)
})

test('a refused connection to another node than the leader starts no election', async () => {
  const member = await new ScriptedMember({
    voters: [1, 2].map(voter),
    bootstrapServers: [{ host: 'n2', port: 1 }]
  }).follow()
  for (const code of ['ECONNRESET', 'ECONNREFUSED'])
    await member.reply('Fetch n2', new Error('planned', { cause: { code } })).then(() => member.pass(200))
  assert.equal(member.raft.role, 'follower')
})

test('the only voter leads although it has lost its log', async () => {
  await until(new ScriptedMember({ voters: [voter(1)], hasLostLog: true }), 'leader')
})

test('the delay after lost elections doubles up to its limit, and begins again with a leader', () => {
  const delays = new Delays(DEFAULT_QUORUM_TIMEOUTS, (bound) => bound)
  assert.deepEqual(
    [1, 2, 3, 4].map(() => delays.afterLostElectionMs()),
    [200, 400, 800, 1000]
  )
  delays.onElectionDecided()
  assert.equal(delays.afterLostElectionMs(), 200)
})

test('a batch of an ended leadership does not count for the commit time', () => {
  const times = new CommitTimes()
  times.onAppend(1, 0)
  times.onResigned()
  times.onAppend(5, 100)
  for (const offset of [5, 6, 7]) times.onHighWatermark(offset, 100 + offset)
  assert.deepEqual({ ...times }, { count: 1, totalMs: 6, maxMs: 6 })
})

test('a vote is not repeated for the same node with another disk', async () => {
  const member = new ScriptedMember(stored({}))
  for (const id of [3, 8, 3]) assert.equal(await grants(member, { replicaDirectoryId: directory(id) }), id === 3)
})

test('a leader whose own removal is not committed stands again, and names both directories and its log', async () => {
  const member = await new ScriptedMember().lead()
  await member.ask(RemoveRaftVoterRequest, { clusterId: null, voterId: 1, voterDirectoryId: directory(1) })
  await until(await member.follow(), 'prospective')
  const partition = {
    replicaEpoch: 2,
    replicaId: 1,
    replicaDirectoryId: directory(1),
    voterDirectoryId: directory(3),
    lastOffsetEpoch: 1,
    lastOffset: 5,
    preVote: true
  }
  assertFields(await member.reply('Vote n3', ballot(2, true)), {
    clusterId: 'ours',
    voterId: 3,
    topics: [{ partitions: [partition] }]
  })
  assert.equal(member.raft.role, 'prospective', 'its own vote does not count')
})

test('each request of a member names its cluster, and each fetch its directory', async () => {
  const member = await new ScriptedMember().lead()
  await until(member, 'resigned')
  const fetch = await (await member.follow()).deliver({ snapshotId: { endOffset: 50, epoch: 1 } })
  const part = await member.reply('FetchSnapshot n2', PLANNED)
  for (const body of [fetch, part])
    assertFields(body, {
      clusterId: 'ours',
      topics: [{ partitions: [{ currentLeaderEpoch: 2, replicaDirectoryId: directory(1) }] }]
    })
  const notices = {
    BeginQuorumEpoch: { voterDirectoryId: directory(3) },
    EndQuorumEpoch: { preferredSuccessors: [2, 3] }
  }
  for (const [name, partition] of Object.entries(notices))
    assertFields(await member.reply(`${name} n3`, PLANNED), {
      clusterId: 'ours',
      leaderEndpoints: [{ host: 'n1' }],
      topics: [{ partitions: [partition] }]
    })
})
