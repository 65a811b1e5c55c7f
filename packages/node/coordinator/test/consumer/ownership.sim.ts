// G1: two members never consume the same partition, whatever happens to members, topics, the log and the coordinator.
// In the end every partition has a consumer. A coordinator that loads the log describes the group like the previous
// one. After each step the group equals a replay of the log.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { testSeeds } from '@odradek/testkit'
import { ConsumerClient } from '../support/consumer-member.ts'
import { GroupBench } from '../support/group-bench.ts'
import { createReplayLaw, type ReplayLaw } from '../support/replay-law.ts'

const SEEDS = 60
/** The runs that are compared with their log: the comparison adds half to the time of a run. */
const LAW_SEEDS = 10
const STEPS = 120
const TOPICS = ['a', 'b', 'c']

function assertOneOwner(members: Iterable<ConsumerClient>): void {
  const owners = new Map<string, string>()
  for (const { memberId, owned } of members) {
    for (const partition of owned) {
      assert.equal(
        owners.get(partition),
        undefined,
        `${partition} is consumed by ${owners.get(partition)} and ${memberId}`
      )
      owners.set(partition, memberId)
    }
  }
}

const described = (bench: GroupBench) => {
  const [group] = bench.coordinator.describeConsumerGroups(['g'])
  return { ...group, members: [...group.members].sort((a, b) => (a.memberId < b.memberId ? -1 : 1)) }
}

async function play(seed: number, law: ReplayLaw): Promise<void> {
  const random = createPrng(`ownership ${seed}`)
  const bench = await GroupBench.start({
    seed,
    config: {
      consumer: {
        sessionTimeoutMs: 45_000,
        heartbeatIntervalMs: 5_000,
        assignmentIntervalMs: random.pick([0, 1_000]),
        assignors: [random.pick(['uniform', 'range'])],
        membersMax: 100,
        regexRefreshMs: 600_000,
        canUpgrade: true,
        canDowngrade: true
      }
    }
  })
  bench.setTopics({ a: 3, b: 5 })
  const members = new Map<string, ConsumerClient>()
  const subscription = () =>
    random.pick([
      { subscribedTopicNames: ['a', 'b'] },
      { subscribedTopicNames: ['b', 'c'] },
      { subscribedTopicNames: [], subscribedTopicRegex: '[ab]' }
    ])
  let count = 0
  const someone = () => random.pick([...members.values()])
  const actions = {
    join: () => {
      const member = new ConsumerClient(bench, `m${count++}`, { rebalanceTimeoutMs: 3_600_000, ...subscription() })
      if (members.size < 6) members.set(member.memberId, member)
    },
    beat: async () => void (await someone()?.beat()),
    beats: async () => {
      for (const member of members.values()) await member.beat()
    },
    reconcile: () => someone()?.reconcile(),
    leave: async () => {
      const member = someone()
      if (member === undefined || members.size < 2) return
      member.owned.clear()
      members.delete(member.memberId)
      await member.beat({ memberEpoch: -1 })
    },
    grow: () => bench.setTopics({ [random.pick(TOPICS)]: 2 + random.below(6) }),
    failAppend: () =>
      bench.log.failures.push(random.pick([ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.NOT_LEADER_OR_FOLLOWER])),
    move: async () => {
      const before = described(bench)
      await bench.failOver()
      assert.deepEqual(described(bench), before)
    }
  }
  const assertReplayed = seed <= LAW_SEEDS ? law(bench.log) : undefined
  actions.join()
  for (let step = 0; step < STEPS; step++) {
    await random.pick([
      actions.join,
      actions.beat,
      actions.beats,
      actions.beats,
      actions.reconcile,
      actions.reconcile,
      actions.leave,
      actions.grow,
      actions.failAppend,
      actions.move
    ])()
    assertOneOwner(members.values())
    assertReplayed?.(`step ${step}`)
    await bench.advance(random.below(2_000))
    // A consumer that was silent for too long has given up its partitions.
    const now = bench.world.clock.monotonicMs()
    for (const member of members.values()) if (now - member.lastBeatMs > 40_000) await member.beat()
    assertReplayed?.(`the time after step ${step}`)
  }
  bench.log.failures.length = 0
  for (let round = 0; round < 30; round++) {
    await bench.advance(5_000)
    for (const member of members.values()) {
      await member.beat()
      assertOneOwner(members.values())
      member.reconcile()
      assertOneOwner(members.values())
    }
  }
  const [group] = bench.coordinator.describeConsumerGroups(['g'])
  assert.equal(group.groupState, 'Stable')
  const subscribed = new Set(
    group.members.flatMap(({ subscribedTopicNames, subscribedTopicRegex }) =>
      subscribedTopicRegex === '' ? subscribedTopicNames : ['a', 'b']
    )
  )
  const expected = [...subscribed].reduce((sum, name) => sum + (bench.image.topic(name)?.partitions.size ?? 0), 0)
  assert.equal(
    [...members.values()].reduce((sum, { owned }) => sum + owned.size, 0),
    expected
  )
}

test('a partition never has two consumers, and in the end every partition has one', async (t) => {
  const law = createReplayLaw(t)
  for (const seed of testSeeds(SEEDS)) {
    try {
      await play(seed, law)
    } catch (error) {
      throw new Error(`seed ${seed}: ${error instanceof Error ? error.message : error}`, { cause: error })
    }
  }
})
