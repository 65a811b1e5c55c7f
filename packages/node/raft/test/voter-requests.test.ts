// Both sides of AddRaftVoter, RemoveRaftVoter and UpdateRaftVoter, step by step.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AddRaftVoterRequest, ErrorCode, RemoveRaftVoterRequest, UpdateRaftVoterRequest } from '@odradek/protocol'
import { directory, errorName, listeners, onlyPartition, ScriptedMember, voter } from './support/scripted-member.ts'

const PLANNED = new Error('planned')
const versions = (minVersion: number, maxVersion: number) => ({
  supportedFeatures: [{ name: 'kraft.version', minVersion, maxVersion }]
})
const [HERE, ANOTHER] = [ErrorCode.NONE, ErrorCode.INVALID_VOTER_KEY].map((errorCode) => onlyPartition({ errorCode }))
const about = (voterId: number) => ({
  clusterId: 'ours',
  voterId,
  voterDirectoryId: directory(voterId),
  listeners: [...listeners(`n${voterId}`), { name: 'SECOND', host: 'second', port: 2 }]
})
const add = (member: ScriptedMember, changes = {}) => member.ask(AddRaftVoterRequest, { ...about(4), ...changes })
const remove = (member: ScriptedMember, changes = {}) => member.ask(RemoveRaftVoterRequest, { ...about(3), ...changes })
const update = (member: ScriptedMember, changes = {}) =>
  member.ask(UpdateRaftVoterRequest, {
    ...about(3),
    currentLeaderEpoch: member.raft.epoch,
    kRaftVersionFeature: { maxSupportedVersion: 1 },
    ...changes
  })

for (const [name, change] of Object.entries({ add, remove, update }))
  test(`a request to ${name} a voter is refused unless it is valid and the leader has nothing uncommitted`, async () => {
    const member = await new ScriptedMember().follow()
    const refuses = async (expected: string, changes = {}) => {
      const before = member.raft.logEndOffset
      assert.deepEqual(errorName((await change(member, changes)).response), expected)
      assert.equal(member.raft.logEndOffset, before)
    }
    await refuses('NOT_LEADER_OR_FOLLOWER')
    await member.lead()
    await refuses('INCONSISTENT_CLUSTER_ID', { clusterId: 'theirs' })
    await refuses('INVALID_REQUEST', { voterId: -1 })
    await refuses('INVALID_REQUEST', { voterDirectoryId: directory(0) })
    if (change !== remove) await refuses('INVALID_REQUEST', { listeners: [{ name: 'OTHER' }] })
    if (change === update) await refuses('INVALID_REQUEST', { kRaftVersionFeature: {} })
    await refuses(change === add ? 'DUPLICATE_VOTER' : 'VOTER_NOT_FOUND', { voterId: 2, clusterId: null })
    await (await member.follow()).lead({ isCommitted: false })
    await refuses('REQUEST_TIMED_OUT')
    await member.fetchBy(2)
    await add(member, about(5))
    await refuses('REQUEST_TIMED_OUT')
    await member.reply('ApiVersions n5', PLANNED)
    await remove(member, about(2))
    await refuses('REQUEST_TIMED_OUT')
  })

test('a voter is added only when it is at its address and supports the quorum, and the same leader still leads', async () => {
  const rows: [string, object, object?, boolean?][] = [
    ['NONE', versions(0, 1), HERE],
    ['INVALID_REQUEST', {}, HERE],
    ['INVALID_REQUEST', versions(2, 2), HERE],
    ['REQUEST_TIMED_OUT', { ...versions(0, 1), errorCode: ErrorCode.UNSUPPORTED_VERSION }],
    ['REQUEST_TIMED_OUT', versions(0, 1), ANOTHER],
    ['NOT_LEADER_OR_FOLLOWER', versions(0, 1), HERE, true]
  ]
  for (const [expected, supported, probe, isReelected] of rows) {
    const member = await new ScriptedMember().lead()
    await member.fetchBy(4)
    const asked = await add(member, { ackWhenCommitted: false })
    await member.reply('ApiVersions n4', supported)
    const [sent] = member.sent
    if (isReelected) await (await member.follow()).lead()
    if (probe !== undefined) sent.settle(probe)
    await member.pass()
    assert.deepEqual(errorName(asked.response), expected)
    assert.deepEqual(member.voterHosts, expected === 'NONE' ? 'n1,n2,n3,n4' : 'n1,n2,n3')
  }
})

test('the registered host replaces localhost where the voter responds, and the change has the timeout of its request', async () => {
  for (const [host, probe] of Object.entries({ registered4: HERE, localhost: PLANNED })) {
    const member = await new ScriptedMember().lead()
    await member.fetchBy(4)
    const asked = await add(member, { listeners: listeners('localhost'), timeoutMs: probe === HERE ? 100 : 0 })
    await member.reply('BeginQuorumEpoch registered4', probe)
    await member.reply(`ApiVersions ${host}`, versions(0, 1))
    await member.reply(`BeginQuorumEpoch ${host}`, HERE)
    await member.pass(100)
    assert.equal(member.voterHosts, `n1,n2,n3,${host}`)
    assert.deepEqual(errorName(asked.response), probe === HERE ? 'REQUEST_TIMED_OUT' : 'waiting')
  }
})

test('a removal waits for a majority of the remaining voters, its timeout or the end of the epoch', async () => {
  const ends = {
    NONE: (member: ScriptedMember) => member.fetchBy(2),
    waiting: (member: ScriptedMember) => member.fetchBy(3),
    REQUEST_TIMED_OUT: (member: ScriptedMember) => member.pass(2000),
    NOT_LEADER_OR_FOLLOWER: (member: ScriptedMember) => member.follow()
  }
  for (const [expected, end] of Object.entries(ends)) {
    const member = await new ScriptedMember().lead()
    await member.pass(2500)
    member.raft.append(Buffer.from(member.batches[0].bytes()), 3)
    const fetchOffset = member.raft.logEndOffset
    const asked = await remove(member)
    await member.fetchBy(2, { fetchOffset })
    await end(member)
    assert.equal(errorName(asked.response), expected)
  }
})

test('a new address is not written when it is silent, or the voter or the leader has gone during its check', async () => {
  const rows: [string, object, (member: ScriptedMember) => unknown][] = [
    ['REQUEST_TIMED_OUT', PLANNED, () => {}],
    ['FENCED_LEADER_EPOCH', HERE, (member) => member.follow()],
    ['VOTER_NOT_FOUND', HERE, (member) => remove(member).then(() => member.fetchBy(2))]
  ]
  for (const [expected, probe, meanwhile] of rows) {
    const member = await new ScriptedMember().lead()
    const asked = await update(member, { listeners: listeners('new') })
    await meanwhile(member)
    await member.reply('BeginQuorumEpoch new', probe)
    assert.deepEqual(errorName(asked.response), expected)
    assert.equal(member.voterHosts.includes('new'), false)
  }
})

test('a static quorum can become dynamic only after all voters have told this leader that they support it', async () => {
  const member = await new ScriptedMember({ kraftVersion: 0 }).lead()
  const obstacle = () => member.raft.kraftVersionObstacle(1) ?? 'none'
  assert.equal(errorName((await remove(member)).response), 'UNSUPPORTED_VERSION')
  await update(member, { kRaftVersionFeature: {} })
  assert.match(obstacle(), /controllers 2 yet/)
  await update(member, about(2))
  assert.match(obstacle(), /controllers 3 do not support/)
  await update(member)
  assert.equal(obstacle(), 'none')
  assert.equal(member.raft.logEndOffset, 1)
  await (await member.follow()).lead()
  assert.match(obstacle(), /controllers 2, 3 yet/)
})

/** Lets one check of the own entry pass while the leader responds to fetches. Returns the other requests that wait. */
async function check(member: ScriptedMember): Promise<string> {
  for (const _ of [1, 2]) await member.pass(1000).then(() => member.deliver())
  return member.waiting(/Voter|ApiVersions/).join()
}

test('a static voter reports to each leader until it is accepted', async () => {
  const member = await new ScriptedMember({ kraftVersion: 0 }).follow()
  for (const reply of [PLANNED, { errorCode: ErrorCode.INVALID_REQUEST }, {}])
    await check(member).then(() => member.reply('UpdateRaftVoter n2', reply))
  assert.equal(await check(member), '')
  await check(await member.follow())
  await (await member.follow()).reply('UpdateRaftVoter n2', {})
  assert.equal(await check(member), 'UpdateRaftVoter n2', 'the response was that of the leader before')
})

test('an observer joins only a dynamic quorum and only when configured, after its lost disk is removed', async () => {
  const lost = { ...voter(1), directoryId: directory(8) }
  const rows: [object, string, string?][] = [
    [{}, 'AddRaftVoter n2', directory(1)],
    [{ voters: [lost, voter(2)] }, 'RemoveRaftVoter n2', directory(8)],
    [{ voters: [lost, voter(2)], joinsQuorum: false }, ''],
    [{ voters: [1, 2].map(voter) }, ''],
    [{ kraftVersion: 0 }, '']
  ]
  for (const [options, expected, directoryId] of rows) {
    const member = await new ScriptedMember({
      voters: [voter(2)],
      endpoints: listeners('n1'),
      joinsQuorum: true,
      ...options
    }).follow()
    for (const _ of ['first', 'again']) {
      assert.equal(await check(member), expected)
      if (expected !== '')
        assert.equal(((await member.reply(expected, PLANNED)) as AddRaftVoterRequest).voterDirectoryId, directoryId)
    }
  }
})

test('a voter keeps its recorded address only where that one works and the advertised one does not', async () => {
  const rows: [recorded: object, advertised: object, next: string][] = [
    [{}, PLANNED, ''],
    [{}, {}, 'UpdateRaftVoter n2'],
    [PLANNED, PLANNED, 'UpdateRaftVoter n2,ApiVersions n1']
  ]
  for (const [recorded, advertised, next] of rows) {
    const member = await new ScriptedMember({ endpoints: listeners('new') }).follow()
    assert.equal(await check(member), 'ApiVersions n1')
    await member.reply('ApiVersions n1', recorded)
    await member.reply('ApiVersions new', advertised)
    assert.equal(await check(member), next)
    assert.equal((await member.lead()).voterHosts, next === '' ? 'n1,n2,n3' : 'new,n2,n3')
  }
})

test('a voter returns to its recorded address after three timeouts of the leader in a row', async () => {
  const member = await new ScriptedMember({ endpoints: listeners('new') }).follow()
  const late = { errorCode: ErrorCode.REQUEST_TIMED_OUT }
  for (const host of ['n1', 'new']) await member.reply(`ApiVersions ${host}`, {})
  for (const reply of [late, late, { errorCode: ErrorCode.INVALID_REQUEST }, late, PLANNED, late]) {
    assert.equal(await check(member), 'UpdateRaftVoter n2')
    await member.reply('UpdateRaftVoter n2', reply)
  }
  await check(member)
  for (const host of ['n1', 'new']) await member.reply(`ApiVersions ${host}`, {})
  assert.equal((await member.lead()).voterHosts, 'n1,n2,n3')
})

test('a voter that leaves during the check of its address opens no further connection', async () => {
  const member = new ScriptedMember({ endpoints: listeners('new') })
  member.raft.resign()
  await member.reply('ApiVersions n1', {})
  assert.deepEqual(member.waiting(/ApiVersions/), [])
  assert.deepEqual(member.world.errors, [])
})
