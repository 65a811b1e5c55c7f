// Copies of a compacted log that take days, and replicas that return after a night or a week.
import assert from 'node:assert/strict'
import { CONFIG_RESOURCE_BROKER } from '@odradek/metadata'
import { examineCluster } from '@odradek/operations/checkup'
import { decodeRecords, encodeBatch, iterateBatches } from '@odradek/protocol'
import { Kafka } from '@odradek/queue'
import { clientsOf } from '@odradek/server/clients'
import { type Incident, incident } from '../incident.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const KEYS = 40
const LARGE_BYTES = 200_000
const CLUSTER = {
  brokers: 3,
  replicationFactor: 1,
  settings: { 'log.cleaner.backoff.ms': '200', 'log.initial.task.delay.ms': '0', 'replica.fetch.max.bytes': '1' }
}
const TOPIC = { 'cleanup.policy': 'compact', 'segment.ms': '200', 'min.cleanable.dirty.ratio': '0' }
const COPIED_AGAIN = /is copied again/

async function put(steps: Incident, key: string, value: string | null): Promise<void> {
  const leader = await steps.leader()
  const now = leader.log.node.world.clock.now()
  const { lastOffset } = leader.append(encodeBatch({ timestamp: now, records: [{ key, value }] }), {
    origin: 'client',
    now
  })
  await steps.until(() => leader.highWatermark > lastOffset)
}

/** Moves the wall clocks, and lets the cleaners pass over everything that was written. */
async function cleanAfter(steps: Incident, ms: number): Promise<void> {
  for (const { node } of steps.cluster.servers) node.clockOffsetMs += ms
  for (let round = 0; round < 3; round++) {
    await put(steps, 'filler', 'value')
    await steps.cluster.sim.advance(400)
  }
}

async function fill(steps: Incident, replicas: number[]): Promise<void> {
  await steps.create([replicas], { ...TOPIC, 'follower.replication.throttled.replicas': '0:3' })
  // About five batches a second.
  await steps.configure('follower.replication.throttled.rate', '400', {
    resourceType: CONFIG_RESOURCE_BROKER,
    resourceName: '3'
  })
  for (let key = 0; key < KEYS; key++) await put(steps, `key ${key}`, 'value')
}

function liveKeys(steps: Incident, id: number): string[] {
  const keys = new Set<string>()
  for (const { key, value } of iterateBatches(steps.logBytes(id)).flatMap((batch) => decodeRecords(batch))) {
    if (value === null) keys.delete(String(key))
    else keys.add(String(key))
  }
  return [...keys].filter((key) => key !== 'filler')
}

incident(
  'a copy that takes days continues after a restart and a leader change, and misses no tombstone',
  CLUSTER,
  async (steps) => {
    await fill(steps, [1, 2])
    await put(steps, 'key 20', null)
    for (const ms of [0, 2 * DAY_MS]) await cleanAfter(steps, ms)
    assert.ok(Number(steps.replica(2)?.log.state.removals.endOffset) > KEYS)

    await steps.reassign([1, 2, 3])
    const copied = (): number => steps.replica(3)?.log.logEndOffset ?? 0
    await steps.until(() => copied() >= 5)
    await steps.stop(3)
    await steps.start(3)
    await steps.until(() => copied() >= 15)
    await steps.stop(3, 1)
    await steps.start(1)
    await steps.start(3)

    await steps.until(() => copied() >= 30)
    const { node } = steps.cluster.brokers[2]
    node.suspend()
    assert.deepEqual([steps.state().leader, copied() < KEYS], [2, true])
    await put(steps, 'key 1', null)
    for (const ms of [0, 3 * DAY_MS]) await cleanAfter(steps, ms)
    node.resume()

    await steps.until(() => steps.state().isr.includes(3))
    await steps.cluster.sim.advance(1000)
    assert.deepEqual([liveKeys(steps, 3).length, steps.logged(COPIED_AGAIN)], [KEYS - 2, []])
  }
)

incident(
  'a replica copies again after a week only if it has missed a tombstone, and has all its keys meanwhile',
  CLUSTER,
  async (steps) => {
    await fill(steps, [1, 2, 3])
    await steps.stop(3)
    for (const value of ['newer', 'newest']) await put(steps, 'key 0', value)
    for (const ms of [0, 7 * DAY_MS]) await cleanAfter(steps, ms)
    await steps.start(3)
    await steps.until(() => steps.state().isr.includes(3))
    assert.deepEqual(steps.logged(COPIED_AGAIN), [])

    await steps.stop(3)
    await put(steps, 'key 1', null)
    for (const ms of [0, 7 * DAY_MS]) await cleanAfter(steps, ms)
    await steps.start(3)
    await steps.until(() => Number(steps.replica(3)?.recopy?.target?.log.logEndOffset) > 10)
    await steps.kill(3)
    await steps.start(3)
    await steps.until(() => {
      if (steps.replica(3)?.recopy?.target !== undefined) assert.equal(liveKeys(steps, 3).length, KEYS)
      return steps.state().isr.includes(3)
    })
    await steps.cluster.sim.advance(1000)
    assert.deepEqual(liveKeys(steps, 3).toSorted(), liveKeys(steps, 1).toSorted())
    assert.deepEqual([liveKeys(steps, 3).length, steps.logged(COPIED_AGAIN).length], [KEYS - 1, 2])
  }
)

incident(
  'a copy of a compacted log knows where its epochs begin, although their first batches are gone',
  CLUSTER,
  async (steps) => {
    await steps.create([[1, 2]], TOPIC)
    await put(steps, 'first', 'value')
    for (const id of [1, 2, 1]) {
      await steps.stop(id)
      await steps.start(id)
      await steps.until(() => steps.state().isr.includes(id))
      await put(steps, 'filler', 'superseded')
    }
    await cleanAfter(steps, 0)

    await steps.reassign([1, 2, 3])
    await steps.until(() => steps.state().isr.includes(3))
    const { log } = await steps.leader()
    const copied = steps.replica(3)?.log.leaderEpochs ?? []
    assert.deepEqual([copied.length, copied], [4, log.leaderEpochs.slice(0, 4)])
  }
)

/** Broker 3 has ten large records, has missed a removed tombstone, and is stopped. */
async function missRemoval(steps: Incident): Promise<void> {
  await steps.create([[1, 2, 3]], { ...TOPIC, 'follower.replication.throttled.replicas': '0:3' })
  const broker = { resourceType: CONFIG_RESOURCE_BROKER, resourceName: '3' }
  await steps.configure('follower.replication.throttled.rate', String(2 * LARGE_BYTES), broker)
  for (let key = 0; key < 10; key++) await put(steps, `key ${key}`, 'v'.repeat(LARGE_BYTES))
  await steps.stop(3)
  await put(steps, 'key 0', null)
  for (const ms of [0, 7 * DAY_MS]) await cleanAfter(steps, ms)
}

incident('the doctor reports the progress of a second copy, and the log its end', CLUSTER, async (steps) => {
  await missRemoval(steps)
  await steps.start(3)
  const { sim } = steps.cluster
  const { world } = sim.node('operator')
  const clients = clientsOf(new Kafka({ brokers: ['broker1:9092'], world }), {}, world)
  const left: number[] = []
  for (const offset of [1, 6]) {
    await steps.until(() => Number(steps.replica(3)?.recopy?.target?.log.logEndOffset) > offset)
    const { findings } = await sim.complete(examineCluster(clients))
    const found = findings.map((finding) => JSON.stringify(finding)).filter((text) => text.includes('orders-0'))
    assert.equal(found.length, 1, found.join())
    left.push(Number(/partitions-copied-again.*orders-0 on broker 3 \((\d+)/.exec(found[0])?.[1]))
  }
  assert.ok(left[1] < left[0], String(left))

  await steps.until(() => steps.state().isr.includes(3))
  assert.equal(steps.logged(/second copy of orders-0 is complete/).length, 1)
  assert.doesNotMatch(JSON.stringify((await sim.complete(examineCluster(clients))).findings), /copied-again/)
})

incident('a replica waits for the room of its interrupted copy, and keeps its log', CLUSTER, async (steps) => {
  await missRemoval(steps)
  const storage = steps.storage(3)
  storage.conditions.capacityBytes = 25 * LARGE_BYTES
  await steps.start(3)
  await steps.until(() => Number(steps.replica(3)?.recopy?.target?.log.logEndOffset) > 7)
  await steps.kill(3)
  await steps.start(3)
  await steps.until(() => steps.state().isr.includes(3), 90_000)
  assert.deepEqual([liveKeys(steps, 3).length, steps.logged(/no room for both/)], [9, []])
})

incident(
  'a move to another directory starts again when a second copy replaces the log',
  { ...CLUSTER, settings: { ...CLUSTER.settings, 'log.dirs': '/a,/b' } },
  async (steps) => {
    await missRemoval(steps)
    await steps.start(3, { 'replica.alter.log.dirs.io.max.bytes.per.second': String(LARGE_BYTES / 2) })
    await steps.until(() => steps.replica(3)?.recopy?.target !== undefined)
    const { log } = steps.replica(3) ?? assert.fail()
    const target = log.directory.path === '/a' ? '/b' : '/a'
    await steps.cluster.sim.complete(steps.server(3).logs.move(log.topicPartition, target))

    await steps.until(() => steps.state().isr.includes(3))
    assert.notEqual(log.directory.path, target, 'the move is still running')
    await steps.until(() => log.directory.path === target, 90_000)
    assert.deepEqual(liveKeys(steps, 3).toSorted(), liveKeys(steps, 1).toSorted())
  }
)
