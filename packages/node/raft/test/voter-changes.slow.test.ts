// Changes of the voters (KIP-853), requested over the protocol from a whole quorum in the simulated world.
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { ZERO_UUID } from '@odradek/base'
import { ApiKey, BeginQuorumEpochRequest, ErrorCode } from '@odradek/protocol'
import { simulate } from '@odradek/testkit'
import { type QuorumMember, SimQuorum, type SimQuorumOptions } from './support/quorum.ts'

type Outcome = { errorCode: number; errorMessage: string | null }

function scenario(
  title: string,
  options: Partial<SimQuorumOptions>,
  run: (quorum: SimQuorum, lines: string[]) => Promise<void>
): void {
  test(title, async () => {
    const lines: string[] = []
    await simulate({ seed: 7, onLog: (line) => lines.push(line) }, async (sim) => {
      const quorum = new SimQuorum(sim, { voters: 1, observers: 0, isDynamic: true, joinsQuorum: false, ...options })
      quorum.bootAll()
      await quorum.converge(30_000)
      await run(quorum, lines)
    })
  })
}

function leaderOf(quorum: SimQuorum): QuorumMember {
  const { leader } = quorum
  assert.ok(leader !== undefined)
  return leader
}

function add(quorum: SimQuorum, { voter }: QuorumMember, more: object = {}): Promise<Outcome> {
  const { id: voterId, directoryId: voterDirectoryId, endpoints: listeners } = voter
  const request = {
    clusterId: null,
    timeoutMs: 1000,
    voterId,
    voterDirectoryId,
    listeners,
    ackWhenCommitted: true,
    ...more
  }
  return quorum.sim.complete(
    leaderOf(quorum).life?.raft.handle(ApiKey.ADD_RAFT_VOTER, request, { apiVersion: 1 }) as Promise<Outcome>
  )
}

/** Like an administrator: adds an observer later if it does not have the whole log yet. */
async function addInTime(quorum: SimQuorum, member: QuorumMember): Promise<Outcome> {
  for (let tries = 1; ; tries++) {
    const outcome = await add(quorum, member)
    if (outcome.errorCode !== ErrorCode.REQUEST_TIMED_OUT || tries === 20) return outcome
    await quorum.sim.run({ maxVirtualMs: 100 })
  }
}

function remove(quorum: SimQuorum, { voter }: QuorumMember, more: object = {}): Promise<Outcome> {
  const request = { clusterId: null, voterId: voter.id, voterDirectoryId: voter.directoryId, ...more }
  return quorum.sim.complete(
    leaderOf(quorum).life?.raft.handle(ApiKey.REMOVE_RAFT_VOTER, request, { apiVersion: 0 }) as Promise<Outcome>
  )
}

const votersOf = ({ life }: QuorumMember): number[] => (life?.raft.membership.voters ?? []).map(({ id }) => id).sort()
const OK: Outcome = { errorCode: ErrorCode.NONE, errorMessage: null }

scenario(
  'observers with the complete log become voters, one by one, and then lead without the first one',
  { observers: 2 },
  async (quorum) => {
    const [first, second, third] = quorum.members
    assert.deepEqual(await addInTime(quorum, second), OK)
    assert.deepEqual(await addInTime(quorum, third), OK)
    await quorum.converge(10_000)
    for (const member of quorum.members) assert.deepEqual(votersOf(member), [1, 2, 3])
    first.node.kill()
    await quorum.sim.run({ until: () => quorum.leader !== undefined && quorum.leader !== first, maxVirtualMs: 20_000 })
  }
)

scenario(
  'a controller is not added twice, when it is unknown or unreachable, or without its address',
  { observers: 2 },
  async (quorum) => {
    const [first, second, third] = quorum.members
    const refusals = [
      await add(quorum, first),
      await add(quorum, second, { voterDirectoryId: ZERO_UUID }),
      await add(quorum, second, { listeners: [{ name: 'OTHER', host: 'node-2', port: 9093 }] }),
      await add(quorum, second, { clusterId: 'another' })
    ].map(({ errorCode }) => errorCode)
    assert.deepEqual(refusals, [
      ErrorCode.DUPLICATE_VOTER,
      ErrorCode.INVALID_REQUEST,
      ErrorCode.INVALID_REQUEST,
      ErrorCode.INCONSISTENT_CLUSTER_ID
    ])
    third.node.kill()
    const away = await add(quorum, third)
    assert.equal(away.errorCode, ErrorCode.REQUEST_TIMED_OUT)
    assert.match(away.errorMessage ?? '', /^Controller 3 does not respond to the leader/)
    assert.deepEqual(votersOf(first), [1])
  }
)

scenario('a controller that never had the complete log is not added', { observers: 1 }, async (quorum) => {
  const [, second] = quorum.members
  const { errorCode, errorMessage } = await add(quorum, second, { voterDirectoryId: 'AAAAAAAAAAAAAAAAAAAAAg' })
  assert.equal(errorCode, ErrorCode.REQUEST_TIMED_OUT)
  assert.match(errorMessage ?? '', /does not have all of the metadata log yet/)
})

scenario('voter changes run one at a time', { voters: 2, observers: 1 }, async (quorum) => {
  const leader = leaderOf(quorum)
  const [other] = quorum.members.filter(({ voter }) => votersOf(leader).includes(voter.id) && voter.id !== leader.id)
  const third = quorum.members[2]
  other.node.suspend()
  assert.deepEqual(await add(quorum, third, { ackWhenCommitted: false }), OK)
  const removed = remove(quorum, other)
  assert.equal((await removed).errorCode, ErrorCode.REQUEST_TIMED_OUT)
  other.node.resume()
  await quorum.converge(20_000)
  for (const member of quorum.members) assert.deepEqual(votersOf(member), [1, 2, 3])
})

scenario('a removed leader leads until its removal is committed, and then resigns', { voters: 3 }, async (quorum) => {
  const first = leaderOf(quorum)
  assert.deepEqual(await remove(quorum, first), OK)
  await quorum.sim.run({ until: () => quorum.leader !== undefined && quorum.leader !== first, maxVirtualMs: 5000 })
  await quorum.converge(10_000)
  assert.equal(first.life?.raft.role, 'observer')
  assert.equal(votersOf(leaderOf(quorum)).includes(first.id), false)
})

scenario('the last voter cannot be removed, nor one with another directory', { voters: 1 }, async (quorum) => {
  const [first] = quorum.members
  assert.equal((await remove(quorum, first)).errorCode, ErrorCode.VOTER_NOT_FOUND)
  assert.equal(
    (await remove(quorum, first, { voterDirectoryId: 'AAAAAAAAAAAAAAAAAAAAAg' })).errorCode,
    ErrorCode.VOTER_NOT_FOUND
  )
  assert.deepEqual(votersOf(first), [1])
})

scenario(
  'controllers join by themselves with controller.quorum.auto.join.enable',
  { observers: 2, joinsQuorum: true },
  async (quorum) => {
    const all = (): boolean => quorum.members.every((member) => votersOf(member).length === 3)
    await quorum.sim.run({ until: all, maxVirtualMs: 30_000 })
  }
)

scenario(
  'the voters of a static quorum report their directories to the leader, and the quorum becomes dynamic',
  { voters: 3, isDynamic: false },
  async (quorum) => {
    const leader = leaderOf(quorum)
    const { raft } = leader.life ?? {}
    assert.ok(raft !== undefined)
    assert.match(raft.kraftVersionObstacle(1) ?? '', /does not know the directories/)
    assert.equal((await remove(quorum, leader)).errorCode, ErrorCode.UNSUPPORTED_VERSION)
    await quorum.sim.run({ until: () => raft.kraftVersionObstacle(1) === undefined, maxVirtualMs: 10_000 })
    assert.match(raft.kraftVersionObstacle(2) ?? '', /do not support it/)
    raft.upgradeKRaftVersion(1)
    await quorum.converge(10_000)
    for (const { life } of quorum.members) {
      assert.equal(life?.raft.membership.kraftVersion, 1)
      assert.deepEqual(
        life?.raft.membership.voters,
        quorum.members.map(({ voter }) => voter)
      )
    }
  }
)

const addresses = ({ life }: QuorumMember): string[] =>
  (life?.raft.membership.voters ?? []).map(({ endpoints: [{ host, port }] }) => `${host}:${port}`)

function restart(quorum: SimQuorum, member: QuorumMember, address: { host?: string; port?: number }): void {
  member.advertised = [{ ...member.voter.endpoints[0], ...address }]
  member.node.kill()
  quorum.boot(member, member.node.restart())
}

scenario(
  'voters that all restart with a closed port keep their addresses and elect a leader',
  { voters: 3 },
  async (quorum, lines) => {
    const before = addresses(leaderOf(quorum))
    for (const member of quorum.members) restart(quorum, member, { port: 1 })
    await quorum.sim.advance(10_000)
    await quorum.converge(5_000)
    assert.deepEqual(addresses(leaderOf(quorum)), before)
    assert.equal(
      lines.filter((line) => /ERROR.*cannot be reached at its advertised address node-\d:1,/.test(line)).length,
      3
    )
  }
)

scenario('the leader refuses an address at which another controller responds', { voters: 3 }, async (quorum, lines) => {
  const leader = leaderOf(quorum)
  const before = addresses(leader)
  restart(quorum, quorum.members.find((member) => member !== leader) ?? assert.fail(), { host: leader.node.name })
  await quorum.sim.advance(15_000)
  assert.deepEqual(addresses(leader), before)
  assert.equal(lines.filter((line) => /ERROR.*is not accepted.*another node is there/.test(line)).length, 1)
  assert.equal(lines.filter((line) => /ERROR.*cannot be reached at its advertised/.test(line)).length, 1)
})

scenario('the leader accepts a new address at which the voter responds', { voters: 3 }, async (quorum) => {
  const leader = leaderOf(quorum)
  const member = quorum.members.find((other) => other !== leader) ?? assert.fail()
  const host = quorum.sim.network.host(member.node.name).address
  restart(quorum, member, { host })
  await quorum.sim.run({ until: () => addresses(leader).includes(`${host}:9093`), maxVirtualMs: 10_000 })
})

scenario(
  'a voter with a new disk names the commands that make it a voter again',
  { voters: 3 },
  async (quorum, lines) => {
    const member = quorum.members.find((other) => other !== leaderOf(quorum)) ?? assert.fail()
    const old = member.voter
    Object.assign(member, { voter: { ...old, directoryId: 'bmV3IGRpc2sgb2Ygdm90ZQ' } })
    restart(quorum, member, {})
    await quorum.sim.advance(15_000)
    const command = `remove-controller --controller-id ${member.id} --controller-directory-id ${old.directoryId}, and then`
    assert.equal(lines.filter((line) => line.includes('ERROR') && line.includes(command)).length, 1)
    assert.deepEqual(
      lines.filter((line) => line.includes('controller.quorum.voters')),
      []
    )
    assert.deepEqual(await remove(quorum, member, { voterDirectoryId: old.directoryId }), OK)
    assert.deepEqual(await addInTime(quorum, member), OK)
  }
)

scenario(
  'a voter does not keep localhost alongside other machines while its name has no address yet',
  { voters: 3 },
  async (quorum) => {
    const leader = leaderOf(quorum)
    const member = quorum.members.find((other) => other !== leader) ?? assert.fail()
    // A leader of Apache Kafka accepts this address unchecked. Here it leads to the voter for a while.
    const { network } = quorum.sim
    const detour = mock.method(network, 'resolve', (name: string) =>
      network.host(name === 'localhost' ? member.node.name : name)
    )
    restart(quorum, member, { host: 'localhost' })
    await quorum.sim.advance(10_000)
    assert.ok(addresses(member).includes('localhost:9093'))
    detour.mock.restore()
    restart(quorum, member, { host: 'late' })
    await quorum.sim.advance(15_000)
    Object.assign(member.node.host, { aliases: ['late'] })
    await quorum.sim.run({ until: () => addresses(leader).includes('late:9093'), maxVirtualMs: 15_000 })
  }
)

scenario(
  'the address of a voter is changed only by its leader, in its epoch and cluster',
  { voters: 2 },
  async (quorum) => {
    const leader = leaderOf(quorum)
    const follower = quorum.members.find((member) => member !== leader) ?? assert.fail()
    const { id: voterId, directoryId: voterDirectoryId, endpoints: listeners } = follower.voter
    const epoch = leader.life?.raft.epoch ?? assert.fail()
    const kRaftVersionFeature = { minSupportedVersion: 0, maxSupportedVersion: 1 }
    const usual = {
      clusterId: null,
      currentLeaderEpoch: epoch,
      voterId,
      voterDirectoryId,
      listeners,
      kRaftVersionFeature
    }
    const ask = async ({ life }: QuorumMember, apiKey: number, changes = {}) =>
      (
        await quorum.sim.complete(
          life?.raft.handle(apiKey, { ...usual, ...changes }, { apiVersion: 0 }) as Promise<Outcome>
        )
      ).errorCode
    const rows: [object, number][] = [
      [{ clusterId: 'another' }, ErrorCode.INCONSISTENT_CLUSTER_ID],
      [{ currentLeaderEpoch: epoch - 1 }, ErrorCode.FENCED_LEADER_EPOCH],
      [{ currentLeaderEpoch: epoch + 1 }, ErrorCode.UNKNOWN_LEADER_EPOCH],
      [{ voterId: -1 }, ErrorCode.INVALID_REQUEST],
      [{ voterDirectoryId: ZERO_UUID }, ErrorCode.INVALID_REQUEST],
      [{ listeners: [] }, ErrorCode.INVALID_REQUEST],
      [{ kRaftVersionFeature: { ...kRaftVersionFeature, maxSupportedVersion: 0 } }, ErrorCode.INVALID_REQUEST],
      [{ voterId: 9 }, ErrorCode.VOTER_NOT_FOUND],
      [{}, ErrorCode.NONE]
    ]
    for (const [changes, errorCode] of rows)
      assert.equal(await ask(leader, ApiKey.UPDATE_RAFT_VOTER, changes), errorCode, JSON.stringify(changes))
    for (const apiKey of [ApiKey.UPDATE_RAFT_VOTER, ApiKey.ADD_RAFT_VOTER, ApiKey.REMOVE_RAFT_VOTER])
      assert.equal(await ask(follower, apiKey), ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }
)

for (const error of ['REQUEST_TIMED_OUT', 'NOT_LEADER_OR_FOLLOWER'] as const)
  scenario(`a change that is never committed ends with ${error}`, { voters: 3 }, async (quorum) => {
    const leader = leaderOf(quorum)
    const [removed, needed] = quorum.members.filter((member) => member !== leader)
    needed.node.kill()
    if (error === 'NOT_LEADER_OR_FOLLOWER') quorum.sim.at(10, 'resign', () => leader.life?.raft.resign())
    assert.equal((await remove(quorum, removed)).errorCode, ErrorCode[error])
  })

scenario('a leader that is deposed while it asks a new voter does not add it', { observers: 1 }, async (quorum) => {
  const [first, second] = quorum.members
  const newer = { topics: [{ topicName: '__cluster_metadata', partitions: [{ leaderId: 2, leaderEpoch: 9 }] }] }
  const notice = BeginQuorumEpochRequest.create({ ...newer, leaderEndpoints: [...second.voter.endpoints] })
  quorum.sim.at(0, 'depose', () => first.life?.raft.handle(ApiKey.BEGIN_QUORUM_EPOCH, notice, { apiVersion: 0 }))
  assert.equal((await add(quorum, second)).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  assert.deepEqual(votersOf(first), [1])
})
