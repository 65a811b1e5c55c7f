import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  BeginQuorumEpochRequest,
  DescribeQuorumRequest,
  EndQuorumEpochRequest,
  ErrorCode,
  encodeBatch,
  encodeControlBatch,
  type FetchRequest,
  type FetchResponse,
  FetchSnapshotRequest,
  RemoveRaftVoterRequest,
  VoteRequest
} from '@odradek/protocol'
import { MembershipHistory, SnapshotBatches, type SnapshotStore } from '../src/index.ts'
import { updateVoter, votersToRecord } from '../src/voter-set.ts'
import { directory, errorName, listeners, onlyPartition, ScriptedMember, voter } from './support/scripted-member.ts'

const PLANNED = new Error('planned')
const batch = (baseOffset: number, partitionLeaderEpoch = 1) =>
  encodeBatch({ baseOffset, partitionLeaderEpoch, timestamp: 1, records: [{ value: Buffer.of(1) }] })
const fourVoters = encodeControlBatch({
  baseOffset: 0,
  partitionLeaderEpoch: 1,
  timestamp: 1,
  records: [
    { type: 'KRAFT_VERSION', value: { version: 0, kRaftVersion: 1 } },
    { type: 'KRAFT_VOTERS', value: votersToRecord([1, 2, 3, 4].map(voter)) }
  ]
})
const snapshotId = { endOffset: 50, epoch: 1 }
const batches = new SnapshotBatches({ offset: 50, epoch: 1 }, 0)
const snapshot = Buffer.concat([
  batches.header({ lastContainedLogTimestamp: 0, membership: undefined }),
  batches.footer()
])
const part = (position = 0, end = snapshot.length, more = {}) =>
  onlyPartition({ size: snapshot.length, position, unalignedRecords: snapshot.subarray(position, end), ...more })

async function nextFetch(member: ScriptedMember): Promise<number[]> {
  const [{ fetchOffset, lastFetchedEpoch }] = ((await member.deliver()) as FetchRequest).topics[0].partitions
  return [fetchOffset, lastFetchedEpoch]
}

const changed = (position: number, value: number) => batch(1).fill(value, position, position + 1)
const unusable = {
  'leave a gap': batch(2),
  'repeat an offset': batch(0),
  'have an earlier epoch': batch(1, 0),
  'have a wrong CRC': changed(30, 9),
  'have a negative length': changed(8, 255),
  'have an unknown format': changed(16, 9),
  'go wrong after the first batch': Buffer.concat([batch(1), batch(3)])
}
for (const [how, records] of Object.entries(unusable))
  test(`fetched records that ${how} are dropped, and fetched again after the back-off`, async () => {
    const member = await new ScriptedMember().follow()
    await member.deliver({ records: batch(0) })
    await member.deliver({ records, highWatermark: 2 })
    assert.equal(member.batches.length, 1)
    assert.equal(member.raft.highWatermark, -1)
    assert.deepEqual(member.waiting(), [])
    assert.equal(member.world.errors.length, 1)
    await member.pass(20)
    assert.equal(member.waiting(/Fetch/).length, 1)
  })

const replacements = {
  truncation: {
    steps: ['truncateTo', 'onTruncated'],
    end: [0, 0],
    begin: (member: ScriptedMember) => member.deliver({ divergingEpoch: { epoch: 0, endOffset: 0 } })
  },
  snapshot: {
    steps: ['write', 'finish', 'restartAt', 'onSnapshotInstalled'],
    end: [50, 1],
    begin: (member: ScriptedMember) =>
      member.deliver({ snapshotId }).then(() => member.reply('FetchSnapshot n2', part()))
  }
}
for (const [kind, { steps, end, begin }] of Object.entries(replacements)) {
  test(`a ${kind} takes one step after the other, and drops the uncommitted voters of the log`, async () => {
    const member = await new ScriptedMember({ kraftVersion: 0 }).follow()
    await member.deliver({ records: fourVoters })
    assert.equal(member.voterHosts, 'n1,n2,n3,n4')
    assert.equal(member.raft.hasUncommittedVoterChange, true)
    const gates = steps.map((step) => member.hold(step))
    await begin(member)
    for (const [index, gate] of gates.entries()) {
      assert.deepEqual(member.steps.at(-1), steps[index])
      assert.deepEqual(member.waiting(), [])
      gate.resolve()
      await member.pass()
    }
    assert.deepEqual(await nextFetch(member), end)
    assert.equal(member.voterHosts, 'n1,n2,n3')
    assert.equal(member.raft.membership.kraftVersion, 0)
    assert.deepEqual(member.steps, ['sync', ...steps])
  })

  for (const step of steps.slice(-2))
    test(`a member does not stand for election during ${step}, and ends when it fails`, async () => {
      const member = await new ScriptedMember().follow()
      await member.deliver({ records: batch(0) })
      const gate = member.hold(step)
      await begin(member)
      await member.pass(5000)
      await member.ask(VoteRequest, onlyPartition({ replicaId: 3, replicaEpoch: 2 }))
      await member.pass(5000)
      await member.fetchBy(3)
      gate.reject(PLANNED)
      await member.pass()
      assert.deepEqual(
        [member.failures, member.waiting(), member.openLines, member.world.pendingTimers],
        [[PLANNED], [], 0, 0]
      )
    })
}

test('a slow snapshot keeps the leader alive, and its epoch stays that of a log that is truncated to it', async () => {
  const member = await new ScriptedMember().follow()
  await member.deliver({ snapshotId })
  for (const [start, end] of [[0, 10], [10, 20], [20]]) {
    await member.pass(1500)
    await member.reply('FetchSnapshot n2', part(start, end))
  }
  await member.deliver({ records: batch(50) })
  await member.deliver({ divergingEpoch: snapshotId })
  assert.deepEqual(await nextFetch(member), [50, 1])
  assert.equal(member.raft.highWatermark, 50)
  assert.deepEqual([...member.snapshots.values()], [snapshot])
})

test('a snapshot is abandoned at a part that is refused, misplaced or empty', async () => {
  const errorCode = ErrorCode.SNAPSHOT_NOT_FOUND
  for (const reply of [PLANNED, {}, { ...part(), errorCode }, part(0, 10, { errorCode }), part(5), part(0, 0)]) {
    const member = await new ScriptedMember().follow()
    const gate = member.hold('abandon')
    await member.deliver({ snapshotId })
    await member.reply('FetchSnapshot n2', reply)
    await member.pass(100)
    gate.resolve()
    await member.pass()
    assert.deepEqual([member.steps, member.waiting()], [['abandon'], []])
    await member.pass(20)
    assert.deepEqual(await nextFetch(member), [0, 0])
  }
})

test('a snapshot is not kept when the epoch ends, or the member leaves, during its fetch', async () => {
  for (const end of [(member: ScriptedMember) => member.follow(), ({ raft }: ScriptedMember) => raft.resign()])
    for (const isLate of [false, true]) {
      const member = await new ScriptedMember().follow()
      const gate = member.hold('finish')
      await member.deliver({ snapshotId })
      if (!isLate) await end(member)
      await member.reply('FetchSnapshot n2', part())
      if (isLate) await end(member)
      gate.resolve()
      await member.pass()
      assert.deepEqual(member.steps.at(-1), isLate ? 'delete' : 'abandon')
      assert.equal(member.snapshots.size, 0)
      assert.equal(member.raft.logEndOffset, 0)
    }
})

test('two fetches of a snapshot never overlap, and one that is on disk is not fetched again', async () => {
  const member = await new ScriptedMember().follow()
  await member.deliver({ snapshotId })
  await (await member.follow()).deliver({ snapshotId })
  assert.deepEqual(member.waiting(), ['FetchSnapshot n2'])
  member.snapshots.set({ offset: 50, epoch: 1 }, snapshot)
  await member.reply('FetchSnapshot n2', PLANNED)
  await member.pass(20)
  await member.deliver({ snapshotId })
  assert.deepEqual(await nextFetch(member), [50, 1])
  assert.deepEqual(member.steps, ['abandon', 'restartAt', 'onSnapshotInstalled'])
})

test('a vote that cannot be stored is not given', async () => {
  const member = new ScriptedMember({
    quorumState: { epoch: 1, leaderId: -1, votedId: -1, votedDirectoryId: directory(0) }
  })
  const gate = member.hold('persist')
  const vote = await member.ask(VoteRequest, onlyPartition({ replicaId: 2, replicaEpoch: 1 }))
  assert.equal(await Promise.race([member.raft.whenPersisted(), member.pass().then(() => 'writing')]), 'writing')
  gate.reject(PLANNED)
  await member.pass()
  assert.equal(errorName(vote.response), 'BROKER_NOT_AVAILABLE')
  assert.deepEqual(member.failures, [PLANNED])
})

for (const how of ['fails', 'leaves'])
  test(`a leader that ${how} ends its waiting requests, takes no more, and leaves nothing open`, async () => {
    const member = await new ScriptedMember().lead()
    const asked = [
      await member.ask(RemoveRaftVoterRequest, { clusterId: null, voterId: 3, voterDirectoryId: directory(3) }),
      await member.fetchBy(7, {}, { maxWaitMs: 500 })
    ]
    for (const _ of ['once', 'again'])
      if (how === 'fails') member.logListener?.onFailed(PLANNED)
      else member.raft.resign()
    asked.push(await member.fetchBy(2))
    member.logListener?.onSynced(100)
    assert.throws(() => member.raft.append(batch(0), 1), { code: 'NOT_LEADER' })
    if (how === 'leaves') {
      assert.deepEqual(member.waiting(), ['EndQuorumEpoch n2'])
      assert.equal(member.openLines > 0, true)
      await member.pass(300)
    }
    const [gone, deposed] = ['BROKER_NOT_AVAILABLE', 'NOT_LEADER_OR_FOLLOWER']
    assert.deepEqual(
      asked.map(({ response }) => errorName(response)),
      [deposed, how === 'fails' ? gone : deposed, gone]
    )
    assert.deepEqual(member.failures, how === 'fails' ? [PLANNED] : [])
    assert.equal(member.openLines, 0)
    assert.equal(member.world.pendingTimers, 0)
  })

test('a member that leaves closes its connections with its last response', async () => {
  for (const isQuiet of [false, true]) {
    const member = new ScriptedMember()
    if (!isQuiet) member.raft.resign()
    await member.reply(member.waiting()[0], PLANNED)
    member.raft.resign()
    assert.equal(member.openLines, 0)
    assert.equal(member.world.pendingTimers, 0)
  }
})

test('an append that the log refuses throws, and ends the member', async () => {
  const member = await new ScriptedMember().lead()
  assert.throws(
    () => member.raft.append(changed(8, 255), 1),
    (error) => error === member.failures[0]
  )
})

test('only a refused connection to the leader starts an election early', async () => {
  for (const [code, role] of Object.entries({ ECONNREFUSED: 'prospective', ECONNRESET: 'follower' })) {
    const member = await new ScriptedMember().follow()
    await member.reply('Fetch n2', new Error('planned', { cause: { code } }))
    await member.pass(100)
    assert.equal(member.raft.role, role)
  }
})

test('a vote counts only without an error, and a voter that gave none is asked again', async () => {
  const granted = { leaderId: -1, leaderEpoch: 0, voteGranted: true }
  const errorCode = ErrorCode.INCONSISTENT_CLUSTER_ID
  const member = new ScriptedMember()
  while (member.raft.role !== 'prospective') await member.world.advance(100)
  for (const reply of [
    PLANNED,
    {},
    { ...onlyPartition(granted), errorCode },
    onlyPartition({ ...granted, errorCode })
  ]) {
    await member.reply('Vote n2', reply)
    assert.equal(member.raft.role, 'prospective')
    assert.deepEqual(member.waiting(/Vote n2/), [])
    await member.pass(20)
  }
})

test('the high watermark of the leader is unknown after an error, and its request counts for no replica', async () => {
  const member = await new ScriptedMember().follow()
  const responses = (errorCode: number) => [{ partitions: [{ errorCode, highWatermark: 7 }] }]
  for (const [index, reply] of [
    { responses: responses(0) },
    { responses: responses(6) },
    { errorCode: 6, responses: responses(0) },
    PLANNED
  ].entries()) {
    const [offset, body] = await Promise.all([member.raft.leaderHighWatermark(100), member.reply('Fetch n2', reply)])
    assert.equal(offset, index === 0 ? 7 : -1)
    assert.equal((body as FetchRequest).replicaState.replicaId, -1)
  }
  member.logListener?.onFailed(PLANNED)
  assert.equal(await Promise.race([member.raft.leaderHighWatermark(100), member.pass()]), -1)
  assert.equal(member.openLines, 0)
})

test('a member that lost its log neither votes nor stands until the committed records are on its disk', async () => {
  const member = new ScriptedMember({ hasLostLog: true })
  await member.pass(5000)
  await member.ask(VoteRequest, onlyPartition({ replicaId: 2, replicaEpoch: 1 }))
  assert.equal(member.raft.votedId, -1)
  assert.deepEqual(member.waiting(/Vote/), [])
  await member.follow()
  for (const fetched of [{}, { records: batch(0), highWatermark: 1 }, { highWatermark: 2 }])
    await member.deliver(fetched)
  assert.deepEqual(member.steps, ['sync'])
  for (const highWatermark of [1, 1]) await member.deliver({ highWatermark })
  assert.deepEqual(member.steps, ['sync', 'onLogCopied'])
  assert.ok(
    (await new ScriptedMember({ hasLostLog: true, voters: [1, 2].map(voter) }).lead()).steps.includes('onLogCopied')
  )
})

test('a request of another cluster, or about another partition, does not depose the leader', async () => {
  const member = await new ScriptedMember().lead()
  const partition = { replicaId: 2, replicaEpoch: 9, leaderId: 2, leaderEpoch: 9 }
  const [topic] = onlyPartition(partition).topics
  const wrong = [
    [],
    [topic, topic],
    [{ partitions: [partition] }],
    [{ ...topic, partitions: [partition, partition] }],
    onlyPartition({ ...partition, partition: 1, partitionIndex: 1 }).topics
  ]
  const asks = [
    (body: object) => member.ask(VoteRequest, body),
    (body: object) => member.ask(BeginQuorumEpochRequest, body),
    (body: object) => member.ask(EndQuorumEpochRequest, body),
    (body: object) => member.ask(FetchSnapshotRequest, body),
    (body: object) => member.fetchBy(2, {}, body)
  ]
  for (const ask of asks) {
    assert.deepEqual((await ask({ clusterId: 'theirs', topics: [topic] })).response, {
      errorCode: ErrorCode.INCONSISTENT_CLUSTER_ID
    })
    for (const topics of wrong)
      assert.deepEqual((await ask({ topics })).response, { errorCode: ErrorCode.INVALID_REQUEST })
  }
  assert.equal(
    errorName((await member.ask(DescribeQuorumRequest, { topics: wrong[2] })).response),
    'UNKNOWN_TOPIC_OR_PARTITION'
  )
  for (const changes of [
    { replicaId: -1 },
    { lastOffset: -1 },
    { lastOffsetEpoch: -1 },
    { lastOffsetEpoch: 9 },
    { lastOffsetEpoch: 10, preVote: true }
  ])
    assert.equal(errorName((await asks[0](onlyPartition({ ...partition, ...changes }))).response), 'INVALID_REQUEST')
  for (const ask of asks.slice(0, 3))
    assert.equal(errorName((await ask(onlyPartition({ leaderId: 2, preVote: true }))).response), 'FENCED_LEADER_EPOCH')
  assert.equal(member.raft.role, 'leader')
  assert.equal(member.raft.epoch, 1)
  for (const ask of asks.slice(0, 2))
    assert.equal(
      errorName(
        (await ask({ voterId: 1, ...onlyPartition({ ...partition, voterDirectoryId: directory(8) }) })).response
      ),
      'INVALID_VOTER_KEY'
    )
  assert.equal(
    errorName((await member.ask(DescribeQuorumRequest, { topics: [topic] })).response),
    'NOT_LEADER_OR_FOLLOWER'
  )
})

test('a fetch that is refused, diverges or comes from a second process of a voter commits nothing', async () => {
  const member = await new ScriptedMember({ kraftVersion: 0 }).lead()
  const offset = member.raft.append(batch(0), 1)
  const second = { replicaDirectoryId: directory(8) }
  const rows: [string, object, object?][] = [
    ['INVALID_REQUEST', {}, { maxWaitMs: -1 }],
    ['INVALID_REQUEST', { lastFetchedEpoch: -1 }],
    ['INVALID_REQUEST', { lastFetchedEpoch: 2 }],
    ['FENCED_LEADER_EPOCH', { currentLeaderEpoch: 0, lastFetchedEpoch: 0 }],
    ['UNKNOWN_LEADER_EPOCH', { currentLeaderEpoch: 2 }],
    ['NONE', { lastFetchedEpoch: 0 }, { maxWaitMs: 500 }],
    ['INVALID_VOTER_KEY', second]
  ]
  for (const [expected, partition, request] of rows)
    assert.equal(errorName((await member.fetchBy(2, partition, request)).response), expected)
  for (const _ of [1, 2]) await member.fetchBy(3, { fetchOffset: offset }).then(() => member.pass(1500))
  assert.equal(member.raft.highWatermark, offset)
  await member.fetchBy(2, second)
  assert.equal(member.raft.highWatermark, offset + 1, 'the second process has replaced a silent one')
})

test('a second fetch of a replica completes its first, and a read that outlasts its epoch is refused', async () => {
  const member = await new ScriptedMember().lead()
  const asked = [await member.fetchBy(2, {}, { maxWaitMs: 500 }), await member.fetchBy(2, {}, { maxWaitMs: 500 })]
  assert.deepEqual(
    asked.map(({ response }) => errorName(response)),
    ['NONE', 'waiting']
  )
  const gate = member.hold('read')
  const slow = await member.fetchBy(3, { fetchOffset: 0 })
  await (await member.follow()).lead()
  gate.resolve()
  await member.pass()
  assert.equal(errorName(slow.response), 'NOT_LEADER_OR_FOLLOWER')
})

test('a leader serves only the named snapshot, and stays while a voter reads it', async () => {
  const member = await new ScriptedMember().lead()
  member.snapshots.set({ offset: 0, epoch: 0 }, snapshot).set({ offset: 50, epoch: 1 }, snapshot)
  const read = async (changes: object) =>
    errorName(
      (
        await member.ask(FetchSnapshotRequest, {
          replicaId: 2,
          ...onlyPartition({ currentLeaderEpoch: 1, snapshotId, replicaDirectoryId: directory(2), ...changes })
        })
      ).response
    )
  for (const [endOffset, epoch] of [
    [0, 0],
    [50, 2],
    [49, 1]
  ])
    assert.equal(await read({ snapshotId: { endOffset, epoch } }), 'SNAPSHOT_NOT_FOUND')
  assert.equal(await read({ currentLeaderEpoch: 0 }), 'FENCED_LEADER_EPOCH')
  for (const _ of [1, 2, 3]) assert.equal(await member.pass(2000).then(() => read({})), 'NONE')
})

test('a member keeps at most 64 connections, and does not follow a leader to localhost', async () => {
  const member = new ScriptedMember()
  const announce = (leaderEpoch: number, host: string) =>
    member.ask(BeginQuorumEpochRequest, {
      ...onlyPartition({ leaderId: 2, leaderEpoch }),
      leaderEndpoints: listeners(host)
    })
  for (let epoch = 1; epoch < 70; epoch++) await announce(epoch, `host${epoch}`)
  await announce(70, 'localhost')
  assert.equal(member.openLines, 64)
  assert.equal(member.raft.leaderEndpoint?.host, 'n2')
})

test('a damaged snapshot is fetched again after a second, and a sound one brings its voters', async () => {
  const member = await new ScriptedMember().follow()
  const membership = { kraftVersion: 1, voters: [2, 4].map(voter) }
  const sound = Buffer.concat([batches.header({ lastContainedLogTimestamp: 0, membership }), batches.footer()])
  for (const unalignedRecords of [sound.subarray(0, -1), sound]) {
    await member.deliver({ snapshotId })
    await member.reply('FetchSnapshot n2', onlyPartition({ size: unalignedRecords.length, unalignedRecords }))
    await member.pass(1000)
    assert.equal(member.waiting(/Fetch/).length, Number(unalignedRecords === sound))
    await member.pass(20)
  }
  assert.deepEqual(member.raft.membership, membership)
  assert.equal(member.raft.role, 'observer')
})

test('a snapshot is checked and installed with a pause before each batch, and a long check starts no election', async (t) => {
  for (const count of [2, 20]) {
    const member = await new ScriptedMember().follow()
    const pause = t.mock.fn(() => new Promise<void>((resolve) => member.world.timers.schedule(500, resolve)))
    t.mock.method(member.world.scheduler, 'slices', () => pause)
    const parts = new SnapshotBatches({ offset: snapshotId.endOffset, epoch: snapshotId.epoch }, 0)
    const membership = { kraftVersion: 1, voters: [2, 4].map(voter) }
    const unalignedRecords = Buffer.concat([
      parts.header({ lastContainedLogTimestamp: 0, membership }),
      ...Array.from({ length: count - 2 }, () => parts.records([Buffer.from('record')])),
      parts.footer()
    ])
    await member.deliver({ snapshotId })
    await member.reply('FetchSnapshot n2', onlyPartition({ size: unalignedRecords.length, unalignedRecords }))
    for (let step = 0; step < 2 * count; step++) await member.pass(500)

    assert.deepEqual([pause.mock.callCount(), member.waiting(/Vote/)], [2 * count, []])
    assert.deepEqual(member.raft.membership, membership)
  }
})

test('a truncation commits nothing, and records that replace synced ones need their own sync', async () => {
  const member = await new ScriptedMember().follow()
  await member.deliver({ records: Buffer.concat([fourVoters, batch(2)]) })
  await member.deliver({ divergingEpoch: { epoch: 1, endOffset: 2 } })
  assert.equal(member.raft.highWatermark, -1)
  assert.equal(member.voterHosts, 'n1,n2,n3,n4')
  member.hold('sync')
  await member.deliver({ records: batch(2) })
  assert.deepEqual(member.waiting(), [])
})

test('the voters before an offset exclude a change at that offset, and any detail of a voter is a change', () => {
  const [first, second] = [[1], [1, 2]].map((ids) => ({ kraftVersion: 1, voters: ids.map(voter) }))
  const history = new MembershipHistory({ offset: 3, membership: first })
  history.add(7, second)
  assert.deepEqual(history.before(7), first)
  assert.deepEqual(history.before(8), second)
  assert.equal(history.truncate(0), true)
  assert.deepEqual(history.latest.membership, first)
  for (const detail of [{ directoryId: directory(0) }, { minSupportedVersion: 1 }, { maxSupportedVersion: 0 }])
    assert.deepEqual(updateVoter([{ ...voter(1), ...detail }], voter(1)), [voter(1)])
})

test('a leader serves only synced records', async () => {
  const member = await new ScriptedMember().lead()
  const gate = member.hold('sync')
  member.raft.append(batch(0), 1)
  const served = async () =>
    ((await member.fetchBy(3, { fetchOffset: 0 })).response as FetchResponse).responses[0].partitions[0].records?.length
  assert.equal(await served(), 1)
  gate.resolve()
  assert.equal(await member.pass().then(served), 2)
})

test('a restarted member takes its snapshot as committed, and reports its log only after a sync', async () => {
  const snapshots = { latest: { offset: 3, epoch: 2 } } as SnapshotStore
  const member = await new ScriptedMember({
    snapshots,
    snapshotEpoch: 2,
    offsets: { logEndOffset: 5, syncedOffset: 3 }
  }).follow()
  assert.equal(member.raft.highWatermark, 3)
  assert.deepEqual(member.waiting(), [])
  member.logListener?.onSynced(5)
  assert.deepEqual(await nextFetch(member), [5, 2])
})

test('a leader at another port of the same host gets its own connection', async () => {
  const member = await new ScriptedMember().follow()
  const before = member.openLines
  const leaderEndpoints = [
    { name: 'OTHER', host: 'other', port: 3 },
    { name: 'C', host: 'n2', port: 2 }
  ]
  await member.ask(BeginQuorumEpochRequest, { ...onlyPartition({ leaderId: 3, leaderEpoch: 2 }), leaderEndpoints })
  assert.deepEqual(
    [member.openLines, member.raft.leaderEndpoint, member.waiting().at(-1)],
    [before + 1, leaderEndpoints[1], 'Fetch n2']
  )
})
