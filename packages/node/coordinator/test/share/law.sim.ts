// After each step, coordinators that load the logs have the state of the running ones: the share group in
// `__consumer_offsets`, and its progress in `__share_group_state`, from which the deleted records are missing.
// Acknowledged progress is never lost (G3).

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import { ErrorCode, ShareGroupHeartbeatRequest } from '@odradek/protocol'
import { testSeeds } from '@odradek/testkit'
import { GroupBench } from '../support/group-bench.ts'

const SEEDS = 25
const STEPS = 60
const PARTITIONS_MAX = 3
const CONTEXT = { apiVersion: 1, clientId: 'client', clientHost: '/127.0.0.1' }

const keyOf = (bench: GroupBench, partition: number) => ({
  groupId: 'g',
  topicId: bench.image.topic('t')?.id ?? '',
  partition
})

async function done<T>(bench: GroupBench, response: T | Promise<T>): Promise<T> {
  let isDone = false
  const result = Promise.resolve(response).finally(() => (isDone = true))
  for (let round = 0; round < 100 && !isDone; round++) await bench.advance(0)
  assert.ok(isDone, 'no answer has come')
  return result
}

async function stateOf(bench: GroupBench) {
  const [group] = bench.coordinator.share.describe(['g'])
  const reads = Array.from({ length: PARTITIONS_MAX }, (_, partition) =>
    bench.shareState.readSummary(keyOf(bench, partition))
  )
  const offsets = await done(bench, bench.coordinator.share.describeOffsets({ groupId: 'g', topics: null }))
  const members = group.members.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1))
  return { group: { ...group, members }, offsets, progress: await done(bench, Promise.all(reads)) }
}

async function loadCopy(bench: GroupBench): Promise<GroupBench> {
  const copy = await GroupBench.start({ log: (log) => log.put(0, bench.log.bytes()) })
  copy.image = bench.image
  for (const { nextOffset, bytes } of bench.shareLog.partition(0).batches)
    if (nextOffset > bench.prunedTo) copy.shareLog.put(0, bytes)
  copy.shareState.onElection(0, 1)
  await copy.advance(0)
  return copy
}

/** `started` has the highest acknowledged start offset of each partition since its last reset. */
function actionsOf(bench: GroupBench, random: Prng, started: Map<number, number>): (() => unknown)[] {
  const epochs = new Map<string, number>()
  const beat = async (memberId: string, memberEpoch: number): Promise<void> => {
    const request = ShareGroupHeartbeatRequest.create({
      groupId: 'g',
      memberId,
      memberEpoch,
      subscribedTopicNames: ['t']
    })
    const response = await done(bench, bench.coordinator.share.heartbeat(CONTEXT, request))
    epochs.set(memberId, response.errorCode === ErrorCode.NONE ? Math.max(0, response.memberEpoch) : 0)
  }
  const stay = () => {
    const memberId = random.pick(['a', 'b'])
    return beat(memberId, epochs.get(memberId) ?? 0)
  }
  const acknowledge = async () => {
    const [partition, startOffset, firstOffset] = [random.below(PARTITIONS_MAX), random.below(50), random.below(60)]
    const batches = [
      {
        firstOffset,
        lastOffset: firstOffset + random.below(9),
        deliveryState: random.pick([0, 2, 4]),
        deliveryCount: 1
      }
    ]
    const change = { stateEpoch: -1, leaderEpoch: 0, startOffset, deliveryCompleteCount: 0, batches }
    const { errorCode } = await done(bench, bench.shareState.write(keyOf(bench, partition), change))
    if (errorCode === ErrorCode.NONE) started.set(partition, Math.max(startOffset, started.get(partition) ?? 0))
  }
  const administer = async () => {
    for (const memberId of epochs.keys()) await beat(memberId, -1)
    const { share } = bench.coordinator
    const topics = [
      { topicName: 't', partitions: [{ partitionIndex: random.below(PARTITIONS_MAX), startOffset: random.below(50) }] }
    ]
    await random.pick([
      () => done(bench, share.alterOffsets({ groupId: 'g', topics })),
      () => done(bench, share.deleteOffsets({ groupId: 'g', topics })),
      () => done(bench, bench.coordinator.deleteGroups(CONTEXT, ['g']))
    ])()
    started.clear()
  }
  const grow = () => bench.setTopics({ t: 1 + random.below(PARTITIONS_MAX) })
  const refuse = () => random.pick([bench.log, bench.shareLog]).failures.push(ErrorCode.NOT_ENOUGH_REPLICAS)
  const wait = () => bench.advance(random.pick([1_000, 50_000, 300_000]))
  return [stay, stay, acknowledge, acknowledge, acknowledge, administer, grow, refuse, wait, () => bench.failOver()]
}

async function play(seed: number): Promise<number> {
  const random = createPrng(`share law ${seed}`)
  const bench = await GroupBench.start({ seed })
  bench.setTopics({ t: 1 })
  bench.shareState.onElection(0, 1)
  const started = new Map<number, number>()
  const actions = actionsOf(bench, random, started)
  let checks = 0
  for (let step = 0; step < STEPS; step++) {
    await random.pick(actions)()
    await bench.advance(0)
    const state = await stateOf(bench)
    assert.deepEqual(await stateOf(await loadCopy(bench)), state, `step ${step}`)
    // A state whose creation was not recorded is created again, and no member has had its partition.
    const assigned = state.offsets.topics.flatMap(({ partitions }) =>
      partitions.map(({ partitionIndex }) => partitionIndex)
    )
    for (const [partition, offset] of started) {
      if (!assigned.includes(partition)) started.delete(partition)
      else
        assert.ok(
          (state.progress[partition].state?.startOffset ?? -1) >= offset,
          `step ${step}: partition ${partition} has moved back`
        )
    }
    checks += started.size
  }
  return checks
}

test(`share groups and their progress equal their replayed logs over ${SEEDS} random runs of ${STEPS} steps`, async () => {
  let checks = 0
  for (const seed of testSeeds(SEEDS)) {
    try {
      checks += await play(seed)
    } catch (error) {
      throw new Error(`seed ${seed}: ${error instanceof Error ? error.message : error}`, { cause: error })
    }
  }
  if (process.env.SEEDS === undefined) assert.ok(checks > SEEDS * 10, `only ${checks} acknowledgements were checked`)
})
