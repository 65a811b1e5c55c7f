// The conversion of a classic group at each point of its life: every partition gets one owner, and never two.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  decodeConsumerAssignment,
  ErrorCode,
  encodeConsumerAssignment,
  encodeConsumerSubscription
} from '@odradek/protocol'
import { ConsumerClient } from '../support/consumer-member.ts'
import { defaultConfig, GroupBench } from '../support/group-bench.ts'

const { NONE, REBALANCE_IN_PROGRESS } = ErrorCode
const NAMES = ['a', 'b'] as const
type Name = (typeof NAMES)[number]

/** The cooperative static members `a` and `b` of a classic group that reads four partitions. */
async function prepare(consumer = {}) {
  const bench = await GroupBench.start({ config: { consumer: { ...defaultConfig.consumer, ...consumer } } })
  bench.setTopics({ orders: 4 })
  const group = bench.group()
  const members = {
    a: { id: '', generation: -1, owned: [] as number[], protocols: ['sticky'] },
    b: { id: '', generation: -1, owned: [] as number[], protocols: ['sticky'] }
  }

  const join = (name: Name) => {
    const member = members[name]
    const protocols = member.protocols.map((protocol) => {
      const partitions = protocol === 'sticky' ? member.owned : []
      const subscription = { topics: ['orders'], ownedPartitions: [{ topic: 'orders', partitions }] }
      return { name: protocol, metadata: encodeConsumerSubscription(subscription) }
    })
    const joined = group.join(member.id, { groupInstanceId: name, protocols, sessionTimeoutMs: 60_000 })
    joined.whenCome(({ memberId, generationId }) => Object.assign(member, { id: memberId, generation: generationId }))
    return joined
  }
  const sync = (name: Name, assigned: Partial<Record<Name, number[]>> = {}) => {
    const assignments = Object.entries(assigned).map(([other, partitions]) => ({
      memberId: members[other as Name].id,
      assignment: encodeConsumerAssignment({ assignedPartitions: [{ topic: 'orders', partitions }] })
    }))
    const { id, generation } = members[name]
    return group.sync(id, generation, {}, { assignments, protocolName: 'sticky', groupInstanceId: name }).value()
  }
  const adopt = async (name: Name, assigned = {}) => {
    const { errorCode, assignment } = await sync(name, assigned)
    if (errorCode !== NONE) return
    const { assignedPartitions } = decodeConsumerAssignment(assignment).value
    members[name].owned = assignedPartitions.flatMap(({ partitions }) => partitions)
  }
  const joinAll = async () => {
    NAMES.forEach(join)
    await bench.advance(6000)
  }
  const heartbeat = async (name: Name) =>
    (await group.heartbeat(members[name].id, members[name].generation, name).value()).errorCode

  return {
    bench,
    members,
    join,
    joinAll,
    sync,
    heartbeat,
    async rebalance(assigned: Record<Name, number[]>) {
      await joinAll()
      await adopt('a', assigned)
      await adopt('b')
    },
    /** Runs the members until they have settled. Returns the partitions that are being consumed. */
    async settle(modern: ConsumerClient, classic: readonly Name[]): Promise<number[]> {
      const ofModern = () => [...modern.owned].map((each) => Number(each.split(' ')[1]))
      const ofClassic = () => classic.flatMap((name) => members[name].owned)
      for (let round = 0; round < 6; round++) {
        assert.equal((await modern.beat()).errorCode, NONE)
        modern.reconcile()
        const shared = ofModern().filter((partition) => ofClassic().includes(partition))
        assert.deepEqual(shared, [], 'partitions with two owners')
        for (const name of classic) {
          if ((await heartbeat(name)) !== REBALANCE_IN_PROGRESS) continue
          await join(name).expect({ errorCode: NONE })
          await adopt(name)
        }
      }
      return [...ofModern(), ...ofClassic()].sort()
    }
  }
}

type Group = Awaited<ReturnType<typeof prepare>>
const EVEN = { a: [0, 1], b: [2, 3] }
const histories: Record<string, (group: Group) => Promise<unknown>> = {
  'is stable': (group) => group.rebalance(EVEN),
  'has no assignment yet': (group) => group.joinAll(),
  'waits for its members': (group) => group.rebalance(EVEN).then(() => group.join('a')),
  'waits for its leader': (group) => group.rebalance(EVEN).then(group.joinAll),
  'has abandoned a rebalance': async (group) => {
    await group.rebalance(EVEN)
    await group.joinAll()
    group.members.a.protocols.push('range')
    group.join('a')
  },
  'moves a partition that its owner still consumes': async (group) => {
    await group.rebalance({ a: [0, 1, 2, 3], b: [] })
    await group.joinAll()
    await group.sync('a', { a: [0, 1], b: [] })
  },
  'has given a partition to two members': (group) => group.rebalance({ a: [0, 1], b: [1, 2, 3] }),
  'has not assigned new partitions yet': (group) => group.rebalance({ a: [0], b: [1] }),
  'has assigned partitions that no longer exist': (group) => group.rebalance({ a: [0, 1], b: [2, 3, 4, 5] })
}

for (const [history, run] of Object.entries(histories)) {
  test(`each partition gets one owner after the upgrade of a group that ${history}`, async () => {
    for (const instanceId of [null, 'b']) {
      const group = await prepare()
      await run(group)
      const modern = new ConsumerClient(group.bench, 'modern', { subscribedTopicNames: ['orders'], instanceId })

      assert.deepEqual(await group.settle(modern, instanceId === null ? NAMES : ['a']), [0, 1, 2, 3])
      group.bench.assertQuiet()
    }
  })
}

test('a static member upgrades a stable group without a rebalance', async () => {
  const { bench, rebalance, heartbeat } = await prepare()
  await rebalance({ a: [0], b: [1, 2, 3] })
  const modern = new ConsumerClient(bench, 'modern', { subscribedTopicNames: ['orders'], instanceId: 'b' })
  await modern.beat()

  assert.equal(modern.target.size, 3)
  assert.equal(await heartbeat('a'), NONE)
})

test('a SyncGroup after the upgrade may name the protocol that the classic group has selected', async () => {
  const { bench, members, joinAll, sync } = await prepare()
  members.a.protocols.unshift('range')
  await joinAll()
  await new ConsumerClient(bench, 'modern', { subscribedTopicNames: ['orders'] }).beat()

  assert.equal((await sync('a')).errorCode, REBALANCE_IN_PROGRESS)
})

test('a consumer group with only classic members assigns added partitions', async () => {
  const { bench, rebalance, settle, join, sync, heartbeat } = await prepare({ canDowngrade: false })
  await rebalance(EVEN)
  const modern = new ConsumerClient(bench, 'modern', { subscribedTopicNames: ['orders'] })
  await settle(modern, NAMES)
  await modern.beat({ memberEpoch: -1 })
  for (const name of NAMES) await join(name).value()
  bench.setTopics({ unrelated: 1 })
  assert.equal(await heartbeat('a'), NONE)

  bench.setTopics({ orders: 6 })
  const assigned: number[] = []
  for (const name of NAMES) {
    assert.equal(await heartbeat(name), REBALANCE_IN_PROGRESS)
    await join(name).value()
    const { assignedPartitions } = decodeConsumerAssignment((await sync(name)).assignment).value
    assigned.push(...assignedPartitions[0].partitions)
  }
  assert.deepEqual(assigned.sort(), [0, 1, 2, 3, 4, 5])
})

test('a group whose assignor adds user data is not upgraded, and stays stable', async () => {
  const { bench, members, joinAll, heartbeat } = await prepare()
  await joinAll()
  const assignments = NAMES.map((name) => ({
    memberId: members[name].id,
    assignment: encodeConsumerAssignment({ assignedPartitions: [], userData: Buffer.from(name === 'b' ? 'own' : '') })
  }))
  const fields = { assignments, protocolName: 'sticky', groupInstanceId: 'a' }
  await bench.group().sync(members.a.id, members.a.generation, {}, fields).expect({ errorCode: NONE })

  const modern = new ConsumerClient(bench, 'modern', { subscribedTopicNames: ['orders'] })
  const { errorCode, errorMessage } = await modern.beat()
  assert.equal(errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  assert.match(String(errorMessage), /switch to a built-in assignor/)
  assert.deepEqual([await heartbeat('a'), await heartbeat('b')], [NONE, NONE])
})
