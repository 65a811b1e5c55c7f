// Successive leaders of a queue, with a coordinator that the test can fail.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { coordinatorPartition, ZERO_UUID } from '@odradek/base'
import type { SharePartitionKey, ShareStateStore, StateBatch } from '@odradek/coordinator'
import { ErrorCode, QueueSetting, type RateState } from '@odradek/protocol'
import { QueueLimiter } from '../../../src/queue/limits/queue-limiter.ts'
import { RateStore } from '../../../src/queue/limits/rate-store.ts'
import { createWorld } from '../../support/virtual-node.ts'

const HOUR_MS = 3_600_000

function createQueue(rate: string) {
  const world = createWorld()
  const record: RateState = { leaderEpoch: 0, revision: 0, window: null }
  const coordinator = { groupEpoch: 0, record, batches: [] as readonly StateBatch[], writes: 0, errorCode: 0 }
  const store = {
    readSummary: async () => ({ errorCode: 0, state: { leaderEpoch: coordinator.groupEpoch } }),
    read: async () => ({ errorCode: 0, state: coordinator }),
    async exchangeRate(_: object, change: RateState) {
      if (change.window === null) return { errorCode: 0, rate: coordinator.record }

      coordinator.writes++
      if (coordinator.errorCode !== ErrorCode.NONE) return coordinator
      coordinator.record = change
      return { errorCode: 0, rate: change }
    }
  }
  const image = { configs: () => new Map([[QueueSetting.RATE, rate]]) }

  /** Stores a complete window as release 0.11 did: each number is the length of an offset range. */
  function storeOldWindow({ leaderEpoch, count }: { leaderEpoch: number; count: number }): void {
    let lastOffset = -1
    coordinator.batches = [0, leaderEpoch, leaderEpoch, 0, Math.ceil(world.clock.now()), count, 1].map((length) => {
      const firstOffset = lastOffset + 1
      lastOffset = firstOffset + length
      return { firstOffset, lastOffset, deliveryState: 0, deliveryCount: 1 }
    })
  }

  async function elect(leaderEpoch: number): Promise<QueueLimiter> {
    const isCurrent = () => coordinator.groupEpoch === leaderEpoch
    const partition = { leaderEpoch, leaderEpochAgeMs: 0 }
    const options = { cluster: { world, image }, partition, store, isCurrent, wake() {}, countReady: () => 0 }
    const limiter = new QueueLimiter(options as unknown as ConstructorParameters<typeof QueueLimiter>[0])
    if (limiter.needsLoad) assert.ok(await limiter.load())
    coordinator.groupEpoch = leaderEpoch
    return limiter
  }

  async function start(limiter: QueueLimiter, count: number) {
    if (limiter.reserve(() => count) === 0) await world.advance(0)
    assert.ok(limiter.reserve(() => count) >= count)
    const starts = { timeMs: world.clock.monotonicMs(), count }
    limiter.onStarted(starts)
    return starts
  }
  return { world, coordinator, elect, start, storeOldWindow }
}

test('the time of a leader that stored nothing is unknown, and later leaders continue to earn the window', async () => {
  const { world, coordinator, elect } = createQueue(`10/${10 * HOUR_MS}`)
  await elect(0)
  assert.equal((await elect(2)).decide(0).count, 10)

  coordinator.groupEpoch = 3
  assert.equal((await elect(4)).decide(0).count, 0)
  await world.advance(3.5 * HOUR_MS)
  assert.equal((await elect(5)).decide(0).count, 3)
})

test('jobs that were refunded, or reserved in vain, are not lost with the leader', async () => {
  const { world, elect, start } = createQueue(`10/${HOUR_MS}`)
  const first = await elect(0)
  first.refund({ ...(await start(first, 4)), count: 1 })
  await world.advance(3000)

  const second = await elect(1)
  assert.equal(second.decide(0).count, 7)
  second.reserve(() => 5)
  await world.advance(0)
  await world.advance(3000)
  assert.equal((await elect(2)).decide(0).count, 7)
})

test('no job starts before it is stored, or long after that', async () => {
  const { world, coordinator, elect, start } = createQueue('10/10000')
  const limiter = await elect(0)
  coordinator.errorCode = ErrorCode.COORDINATOR_NOT_AVAILABLE
  await assert.rejects(start(limiter, 1))

  coordinator.errorCode = ErrorCode.NONE
  await world.advance(1000)
  await start(limiter, 1)
  await world.advance(6000)
  assert.equal(
    limiter.reserve(() => 0),
    0
  )
})

test('a high rate writes once for each second of its jobs, and a window of a second never', async () => {
  for (const [rate, writes] of Object.entries({ '6000/60000': 11, '1000/1000': 0 })) {
    const { coordinator, elect, start } = createQueue(rate)
    const limiter = await elect(0)
    for (let job = 0; job < 1000; job++) await start(limiter, 1)
    assert.equal(coordinator.writes, writes)
  }
})

test('the next leader after an upgrade takes over the old window, and stores a rate record', async () => {
  const { coordinator, elect, start, storeOldWindow } = createQueue(`10/${HOUR_MS}`)
  storeOldWindow({ leaderEpoch: 0, count: 4 })
  await start(await elect(1), 2)
  assert.equal((await elect(2)).decide(0).count, 4)

  coordinator.batches = []
  assert.equal((await elect(3)).decide(0).count, 4)
})

test('an old window replaces the rate record of the same epoch', async () => {
  const { elect, start, storeOldWindow } = createQueue(`10/${HOUR_MS}`)
  await start(await elect(0), 3)
  storeOldWindow({ leaderEpoch: 0, count: 5 })
  assert.equal((await elect(1)).decide(0).count, 5)
})

test("the old window has the coordinator of the queue's group", async () => {
  const keys: SharePartitionKey[] = []
  const store = {
    async read(key: SharePartitionKey) {
      keys.push(key)
      return { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }
    },
    exchangeRate: async () => ({ errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE })
  } as unknown as ShareStateStore
  const findPartition = (groupId: string) => coordinatorPartition(`${groupId}:${ZERO_UUID}:0`, 50)

  for (const topic of ['a.jobs', 'sms.jobs', 'billing.invoices.jobs']) {
    await new RateStore(store, { topic, topicId: ZERO_UUID, partition: 0, leaderEpoch: 0 }).read()
    const { groupId } = keys.pop() ?? assert.fail()
    assert.notEqual(groupId, topic)
    assert.equal(findPartition(groupId), findPartition(topic))
  }
})
