// Runs alone, because it counts steps. Work on many offsets is split into turns whose length does not grow with it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '@odradek/protocol'
import { countSteps } from '@odradek/testkit/count-steps'
import { ConsumerClient } from '../support/consumer-member.ts'
import { GroupBench, TOPIC_ID } from '../support/group-bench.ts'

const context = { apiVersion: 2, clientId: '', clientHost: '' }
const range = (count: number) => Array.from({ length: count }, (_, index) => index)
const offsetsOf = (count: number) => Object.fromEntries(range(count).map((partition) => [partition, 1]))

/** One group with 1,000 offsets for each topic. */
async function withTopics(count: number) {
  const bench = await GroupBench.start({ config: { offsetsRetentionMs: 1 } })
  const topics = range(count).map((index) => ({ name: `t${index}`, topicId: TOPIC_ID }))
  for (const { name } of topics) await bench.group().commit(offsetsOf(1_000), { topic: name }).value()
  return { bench, topics }
}

/** The most steps between two deferred callbacks, on a clock that advances by 1 ms with every 1,000 steps. */
async function longestTurn({ world }: GroupBench, work: () => unknown): Promise<number> {
  const [{ monotonicMs }, { defer }] = [world.clock, world.timers]
  let [longest, began] = [0, 0]
  const total = await countSteps(async (steps) => {
    world.clock.monotonicMs = () => monotonicMs() + Math.floor(steps() / 1_000)
    world.timers.defer = (callback) =>
      defer(() => {
        longest = Math.max(longest, steps() - began)
        began = steps()
        callback()
      })
    let isDone = false
    const done = Promise.resolve(work()).finally(() => {
      isDone = true
    })
    while (!isDone) await world.settle()
    await done
  })
  world.timers.defer = defer
  return Math.max(longest, total - began)
}

function assertBounded(small: number, large: number): void {
  assert.ok(large <= small * 1.3, `the longest turns have ${small} and ${large} steps`)
}

const deletions: Record<string, (prepared: Awaited<ReturnType<typeof withTopics>>) => Promise<unknown>> = {
  expiration: ({ bench }) => bench.advance(610_000),
  'deleting its topics': ({ bench, topics }) => bench.coordinator.onTopicsDeleted(topics),
  DeleteGroups: async ({ bench }) =>
    assert.deepEqual(await bench.coordinator.deleteGroups(context, ['g']), [{ groupId: 'g', errorCode: 0 }])
}

for (const [name, remove] of Object.entries(deletions)) {
  test(`${name} removes the offsets of one large group in short turns`, async () => {
    const longest = []
    for (const count of [11, 22]) {
      const prepared = await withTopics(count)
      longest.push(await longestTurn(prepared.bench, () => remove(prepared)))
      const { groups, offsets } = prepared.bench.coordinator.gauges()
      assert.deepEqual([groups, offsets], [name === 'deleting its topics' ? 1 : 0, 0])
      prepared.bench.assertQuiet()
    }
    assertBounded(longest[0], longest[1])
  })
}

test('no request sees a group whose deletion is in progress, and a failed deletion can be repeated', async () => {
  const { bench } = await withTopics(11)
  const group = bench.group()
  bench.log.isAutoCommitting = false
  const deletion = bench.coordinator.deleteGroups(context, ['g'])
  await bench.advance(0)
  assert.ok(bench.coordinator.gauges().offsets < 11_000)

  const refused = { errorCode: ErrorCode.NOT_COORDINATOR }
  await group.fetch(null).expect(refused)
  await group.join('').expect(refused)
  assert.equal((await group.commit({ 0: 1 }).value()).topics[0].partitions[0].errorCode, refused.errorCode)
  assert.equal((await new ConsumerClient(bench, 'm', { subscribedTopicNames: [] }).beat()).errorCode, refused.errorCode)
  await bench.group('other').fetch(null).expect({ errorCode: ErrorCode.NONE })

  await bench.advance(6_000)
  assert.deepEqual(await deletion, [{ groupId: 'g', errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }])
  bench.log.isAutoCommitting = true
  assert.equal(await group.delete(), ErrorCode.NONE)
  assert.equal(bench.coordinator.gauges().offsets, 0)
})

test('sessions that end together are removed in short turns', async () => {
  const longest = []
  for (const count of [150, 600]) {
    const bench = await GroupBench.start()
    for (const index of range(count))
      await new ConsumerClient(bench, 'm', { subscribedTopicNames: ['t'] }, `g${index}`).beat()
    longest.push(await longestTurn(bench, () => bench.advance(46_000)))
    assert.equal(bench.coordinator.describeConsumerGroups([`g${count - 1}`])[0].groupState, 'Empty')
  }
  assertBounded(longest[0], longest[1])
})

test('partitions that are loaded together share the turns', async () => {
  const longest = []
  for (const partitions of [2, 8]) {
    const bench = await GroupBench.start({ partitions })
    for (const index of range(partitions)) await bench.group(`${index}`).commit(offsetsOf(1_000)).value()
    longest.push(await longestTurn(bench, () => bench.failOver().then(() => bench.advance(1_000))))
    assert.equal(bench.coordinator.gauges().offsets, partitions * 1_000)
  }
  assertBounded(longest[0], longest[1])
})

test('deleting a topic costs only its own offsets, even if its partitions are not consecutive', async () => {
  const steps = []
  for (const count of [1, 5]) {
    const { bench } = await withTopics(count)
    await bench.group().commit({ 0: 1, 3: 1 }, { topic: 'small' }).value()
    await bench.group('sparse').commit({ 900: 1 }, { topic: 'small' }).value()
    const remove = () => bench.coordinator.onTopicsDeleted([{ name: 'small', topicId: TOPIC_ID }])
    steps.push(await countSteps(() => Promise.all([remove(), bench.advance(0)])))
    assert.equal(bench.coordinator.gauges().offsets, count * 1_000)
  }
  assert.equal(steps[1], steps[0])
})

test('offsets are listed in parts of limited size, which keep a topic together', async () => {
  const { bench } = await withTopics(5)
  assert.deepEqual(
    Array.from(bench.coordinator.committedOffsets(), ({ length }) => length),
    [2_000, 2_000, 1_000]
  )
})
