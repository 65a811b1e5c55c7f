// G1: two members never work on the same active task, and no process has the state of a task twice, whatever happens to
// members, topics, the log and the coordinator. In the end every task has a member. A coordinator that loads the log
// describes the group like the previous one. After each step the group equals a replay of the log.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { testSeeds } from '@odradek/testkit'
import { defaultConfig, GroupBench } from '../support/group-bench.ts'
import { createReplayLaw, type ReplayLaw } from '../support/replay-law.ts'
import { StreamsClient } from '../support/streams-member.ts'

const SEEDS = 60
/** The runs that are compared with their log: the comparison adds half to the time of a run. */
const LAW_SEEDS = 10
const STEPS = 120

function assertOneOwner(members: Iterable<StreamsClient>): void {
  const taken = new Map<string, string>()
  for (const { memberId, processId, owned } of members) {
    for (const name of owned) {
      const [kind, task] = name.split(' ')
      const places = kind === 'active' ? [task, `${task} in ${processId}`] : [`${task} in ${processId}`]
      for (const place of places) {
        assert.equal(taken.get(place), undefined, `${place} is worked on by ${taken.get(place)} and ${memberId}`)
        taken.set(place, memberId)
      }
    }
  }
}

const described = (bench: GroupBench) => {
  const [group] = bench.coordinator.describeStreamsGroups(['g'])
  return { ...group, members: [...group.members].sort((a, b) => (a.memberId < b.memberId ? -1 : 1)) }
}

async function play(seed: number, law: ReplayLaw): Promise<void> {
  const random = createPrng(`tasks ${seed}`)
  const standbyReplicas = random.below(3)
  const streams = {
    ...defaultConfig.streams,
    assignmentIntervalMs: random.pick([0, 1_000]),
    initialDelayMs: random.pick([0, 3_000]),
    standbyReplicas
  }
  const bench = await GroupBench.start({ seed, config: { streams } })
  bench.setTopics({ lines: 3, 'by-word': 3, counts: 3 })
  const members = new Map<string, StreamsClient>()
  let count = 0
  const someone = () => random.pick([...members.values()])
  const actions = {
    join: () => {
      const member = new StreamsClient(bench, `m${count++}`, {
        processId: random.pick(['x', 'y', 'z']),
        rebalanceTimeoutMs: 3_600_000
      })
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
    grow: () => {
      const partitions = (bench.image.topic('lines')?.partitions.size ?? 0) + 1
      bench.setTopics({ lines: partitions, 'by-word': partitions, counts: partitions })
    },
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
    // A member that was silent for too long has given up its tasks.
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
  assert.equal(described(bench).groupState, 'Stable')
  const partitions = bench.image.topic('lines')?.partitions.size ?? 0
  const tasks = [...members.values()].flatMap(({ owned }) => [...owned])
  assert.equal(tasks.filter((task) => task.startsWith('active')).length, 2 * partitions)
  const processes = new Set(Array.from(members.values(), ({ processId }) => processId)).size
  assert.equal(
    tasks.filter((task) => task.startsWith('standby')).length,
    Math.min(standbyReplicas, processes - 1) * partitions
  )
}

test('a task never has two members, and in the end every task has one', async (t) => {
  const law = createReplayLaw(t)
  for (const seed of testSeeds(SEEDS)) {
    try {
      await play(seed, law)
    } catch (error) {
      throw new Error(`seed ${seed}: ${error instanceof Error ? error.message : error}`, { cause: error })
    }
  }
})
