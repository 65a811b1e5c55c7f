// Sends that wait until their topic is known, or until there is memory.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '@odradek/protocol'
import { createNodeWorld } from '@odradek/world/node'
import { createSimulation } from '@odradek/world/sim'
import { KafkaError } from '../../src/errors.ts'
import { PendingSends } from '../../src/producer/pending-sends.ts'
import type { PreparedRecord } from '../../src/producer/prepared-record.ts'

const metadata = { topic: 't', partition: 0, offset: 0, timestamp: 0 }
const record: PreparedRecord = {
  topic: 't',
  partition: 0,
  key: null,
  value: Buffer.alloc(80),
  headers: undefined,
  timestamp: 0,
  sizeMax: 100,
  tailBytes: 84,
  given: { value: null },
  whenFinal: undefined
}

const roomOf = (
  memoryBytes: number,
  take: (taken: PreparedRecord) => Promise<typeof metadata> | undefined
): PendingSends => new PendingSends(createNodeWorld(), { maxBlockMs: 60_000, memoryBytes }, take)

test('three hundred thousand records that wait for their topic are sent at once when it is known', async () => {
  let taken = 0
  const room = roomOf(1e9, () => {
    taken++
    return Promise.resolve(metadata)
  })
  for (let i = 0; i < 300_000; i++) void room.forTopic(record, undefined, () => {})
  room.topicKnown('t')
  assert.equal(taken, 300_000)
  assert.equal(room.size, 0)
})

test('sends that wait for their topic fill the waiting room once they hold buffer.memory, and leave room for others afterwards', async () => {
  const room = roomOf(1_000, () => Promise.resolve(metadata))
  for (let i = 0; i < 9; i++) void room.forTopic(record, undefined, () => {})
  assert.equal(room.isFull, false)
  void room.forTopic(record, undefined, () => {})
  assert.equal(room.isFull, true)
  let isReady = false
  const ready = room.ready().then(() => {
    isReady = true
  })
  await Promise.resolve()
  assert.equal(isReady, false)
  room.topicKnown('t')
  await ready
  assert.equal(room.isFull, false)
})

test('the room is free again when the topic is not found', async () => {
  const room = roomOf(100, () => undefined)
  const lost = room.forTopic(record, undefined, () => {})
  assert.equal(room.isFull, true)
  const ready = room.ready()
  room.topicFailed('t', new Error('no such topic'))
  await ready
  await assert.rejects(lost, /no such topic/)
})

test('a send that waits for memory after all others were rejected waits for max.block.ms and no longer', async () => {
  const sim = createSimulation({ seed: 1 })
  const room = new PendingSends(sim.node('client').world, { maxBlockMs: 1_000, memoryBytes: 1_000 }, () => undefined)
  const aborted = assert.rejects(room.forMemory(record, undefined), { code: 'INVALID_TXN_STATE' })
  room.rejectAll(new KafkaError(ErrorCode.INVALID_TXN_STATE))
  await aborted
  const startMs = sim.nowMs
  await sim.complete(assert.rejects(room.forMemory(record, undefined), { code: 'REQUEST_TIMED_OUT' }))
  assert.ok(sim.nowMs - startMs < 1_100)
})
