import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { ErrorCode, RecordBatch } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import type { PartitionLog } from '../../src/log/partition-log.ts'
import { ProducerMemory } from '../../src/producers/producer-memory.ts'
import { batchOf, clockedWorld, createLog, logConfig, NOW, openManager, settle } from '../support.ts'

const { NONE, NOT_ENOUGH_REPLICAS: REFUSED } = ErrorCode
const MINUTE_MS = 60_000

async function startNode(t: TestContext) {
  const { world, clock } = clockedWorld()
  const manager = await openManager(world, { producersMax: () => 100 })
  t.after(() => manager.shutdown({ clean: false }))
  const [log, other] = [await createLog(manager), await createLog(manager, logConfig(), 'other')]
  // The timestamps stay old, like those of a client that sends events of the past.
  const send = (to: PartitionLog, producerId: number, { owner = 'mallory', ...fields }: Fields = {}) => {
    const batch = batchOf(['x'], { producerId, producerEpoch: 0, baseSequence: 0, ...fields })
    return to.append(batch, { origin: 'client', leaderEpoch: 0, now: clock.now, owner })
  }
  return { world, clock, manager, log, other, send }
}

interface Fields {
  owner?: string
  baseSequence?: number
  producerEpoch?: number
  isTransactional?: boolean
}

test('an owner that invents producer ids stops neither known producers nor other owners', async (t) => {
  const { clock, log, other, send } = await startNode(t)
  const codes = Array.from({ length: 100 }, (_, id) => send(log, id).errorCode)
  assert.equal(codes.indexOf(REFUSED), 80)
  assert.equal(send(log, 0, { baseSequence: 1 }).errorCode, NONE)
  for (let id = 0; id < 20; id++) assert.equal(send(other, id, { owner: `user${id}` }).errorCode, NONE)
  clock.now += 9 * MINUTE_MS
  assert.equal(send(other, 20, { owner: 'alice' }).errorCode, REFUSED)
})

test('a batch does not overtake a refused one of its producer', async (t) => {
  const { log, send } = await startNode(t)
  for (let id = 0; id < 80; id++) send(log, id)
  assert.equal(send(log, 80).errorCode, REFUSED)
  const codes = [1, 0, 1].map((baseSequence) => send(log, 80, { owner: 'alice', baseSequence }).errorCode)
  assert.deepEqual(codes, [REFUSED, NONE, NONE])
})

test('short-lived producers go on for ever, and leader and follower know all of the last ten minutes', async (t) => {
  const [leader, follower] = [await startNode(t), await startNode(t)]
  const write = async (producerId: number, fields?: Fields) => {
    const { errorCode, baseOffset } = leader.send(leader.log, producerId, fields)
    assert.equal(errorCode, NONE)
    await settle(leader.log)
    const { buffers } = await leader.log.read(baseOffset, { maxBytes: 1_000 })
    follower.clock.now = leader.clock.now
    follower.log.append(Buffer.concat(buffers), { origin: 'replication', leaderEpoch: 0, now: follower.clock.now })
  }
  await write(1_000, { isTransactional: true })
  for (let id = 0; id < 250; id++) {
    await write(id)
    leader.clock.now += MINUTE_MS / 4
    for (const { log, send } of [leader, follower]) {
      assert.ok(log.state.producers.size <= 81)
      assert.equal(send(log, Math.max(0, id - 38)).duplicate, true)
      assert.ok(log.state.producers.entry(1_000), 'an open transaction stays')
    }
  }
})

test('a follower takes and loads any number of producers, and as leader has room at once if they are old', async (t) => {
  const { world, clock, manager, log } = await startNode(t)
  const batch = (producerId: number) => batchOf(['x'], { producerId, producerEpoch: 0, baseSequence: 0 })
  for (let id = 0; id < 150; id++) {
    const records = batch(id)
    records.writeBigInt64BE(BigInt(id))
    assert.equal(log.append(records, { origin: 'replication', leaderEpoch: 0, now: NOW }).errorCode, NONE)
  }
  await manager.shutdown({ clean: true })
  clock.now += 11 * MINUTE_MS
  const again = await openManager(world, { producersMax: () => 100 })
  t.after(() => again.shutdown({ clean: false }))
  const loaded = [...again.logs()].find(({ name }) => name === log.name) ?? assert.fail()
  assert.equal(loaded.state.producers.size, 150)
  assert.equal(loaded.append(batch(150), { origin: 'client', leaderEpoch: 0, now: clock.now }).errorCode, NONE)
})

test('a refusal holds up only its own partition, producer and epoch, and only for 30 s', async (t) => {
  const { clock, log, manager, send } = await startNode(t)
  for (let id = 0; id < 82; id++) send(log, id)
  const later = { owner: 'alice', baseSequence: 1 }
  const sibling = await createLog(manager, logConfig(), 'topic', 1)
  const results = [
    send(log, 80, later),
    send(sibling, 80, later),
    send(log, 82, later),
    send(log, 81, { ...later, producerEpoch: 1 })
  ]
  clock.now += 30_000
  assert.deepEqual(
    [...results, send(log, 80, later)].map(({ errorCode }) => errorCode),
    [REFUSED, NONE, NONE, NONE, NONE]
  )
})

test('a crowded partition expires idle producers, and refuses new ones, on a node with room', () => {
  const producers = { size: 50_001, trim: () => 0, expire: () => producers.size-- && 1 }
  const log = partial<PartitionLog>({ name: 'topic-0', state: { producers } })
  const memory = new ProducerMemory({ world: clockedWorld().world, logs: () => [log], producersMax: () => 1e9 })
  assert.deepEqual(
    [0, MINUTE_MS].map((now) => memory.admit(log, partial({}), { now })?.errorCode),
    [REFUSED, undefined]
  )
})

test('the batches of previous leaders are dropped when a third of the limit is reached', async (t) => {
  const { clock, log, other, send } = await startNode(t)
  const batch = (baseSequence: number) => batchOf(['x'], { producerId: 1, producerEpoch: 0, baseSequence })
  for (let sequence = 0; sequence < 10; sequence++)
    log.append(batch(sequence), { origin: 'client', leaderEpoch: Math.min(1, sequence), now: clock.now })
  for (let count = 1; count < 40; count++) {
    clock.now += 1000
    send(other, count)
    // The search for a retry ends at its original only while that offset is known.
    const location = log.state.producers.locateForgotten(new RecordBatch(batch(0), 0))
    assert.equal(location?.endOffset, count <= 33 ? 1 : 6)
  }
})

function replicate(log: PartitionLog, producerId: number, now: number): void {
  const records = batchOf(['x'], { producerId, producerEpoch: 0, baseSequence: 0, timestamp: -1 })
  records.writeBigInt64BE(BigInt(log.logEndOffset))
  assert.equal(log.append(records, { origin: 'replication', isBacklog: true, leaderEpoch: 0, now }).errorCode, NONE)
}

test('a replica that copies or recovers old records keeps the latest producers, and has room as leader', async (t) => {
  const { world, clock, manager, log, other, send } = await startNode(t)
  replicate(other, 5000, clock.now)
  for (let id = 0; id < 1000; id++) {
    clock.now += 100
    replicate(log, id, clock.now)
    assert.ok(log.state.producers.size <= 120)
    assert.ok(log.state.producers.entry(Math.max(0, id - 30)))
  }
  assert.equal(send(other, 5000).duplicate, true)
  clock.now += MINUTE_MS
  assert.equal(send(other, 5001).errorCode, NONE)

  await settle(log)
  await manager.shutdown({ clean: false })
  const again = await openManager(world, { producersMax: () => 100 })
  t.after(() => again.shutdown({ clean: false }))
  const loaded = again.get(log.topicPartition) ?? assert.fail()
  assert.ok(loaded.state.producers.size <= 80)
  assert.equal(send(loaded, 999).duplicate, true)
})

test('idle producers of a loaded log make room before any new producer is rejected', async (t) => {
  const { world, clock, manager, log, send } = await startNode(t)
  for (let id = 0; id < 75; id++) {
    send(log, id, { isTransactional: id === 1 })
    clock.now += MINUTE_MS
  }
  send(log, 0, { baseSequence: 1 })
  await manager.shutdown({ clean: true })

  const again = await openManager(world, { producersMax: () => 100 })
  t.after(() => again.shutdown({ clean: false }))
  const loaded = again.get(log.topicPartition) ?? assert.fail()
  for (let id = 100; id < 130; id++) {
    clock.now += 2000
    assert.equal(send(loaded, id).errorCode, NONE, `producer ${id}`)
  }
  assert.equal(send(loaded, 0, { baseSequence: 1 }).duplicate, true)
  assert.ok(loaded.state.producers.entry(1), 'an open transaction stays')
})
