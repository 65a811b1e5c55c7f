// Damaged files and lost objects from public bug reports of Apache Kafka, Redpanda and Aiven's plug-in.
import assert from 'node:assert/strict'
import { ORDERS } from '../cluster/incident.ts'
import { fetchBatches, listOffset } from './requests.ts'
import { SEGMENT_BYTES, type TieredIncident, tieredIncident } from './tiered-incident.ts'

type Storage = ReturnType<TieredIncident['storage']>

const files = (storage: Storage, name: RegExp) =>
  storage
    .list()
    .filter((path) => name.test(path))
    .sort()
const segment = (offset: number) => `/data/orders-0/${String(offset).padStart(20, '0')}.log`
const extend = (storage: Storage, path: string, bytes: Buffer) =>
  storage.image.write(storage.image.file(path), storage.peek(path).length, bytes)

const fill = (name: RegExp, byte: number) => (storage: Storage) => {
  assert.ok(files(storage, name).length > 0)
  for (const path of files(storage, name))
    storage.image.write(storage.image.file(path), 0, Buffer.alloc(storage.peek(path).length, byte))
}

const remove = (name: RegExp) => (storage: Storage) => {
  assert.ok(files(storage, name).length > 0)
  for (const path of files(storage, name)) storage.image.unlink(path)
}

const HARMS: Record<string, (storage: Storage) => void> = {
  'corrupt indexes (KAFKA-15401)': fill(/orders-0.*index$/, 0x7f),
  'missing indexes (Redpanda 10118)': remove(/\.(time)?index$/),
  'missing producer snapshots (Aiven 649)': remove(/orders-0.*snapshot$/),
  'zeros in their checkpoints (LinkedIn 395)': fill(/-checkpoint$/, 0),
  'preallocated ends (Redpanda 4113)': (storage) => {
    for (const path of files(storage, /orders-0.*log$/)) extend(storage, path, Buffer.alloc(5_000))
  },
  'overlapping segments (Redpanda 26755)': (storage) => extend(storage, segment(0), storage.peek(segment(10)))
}

for (const [what, harm] of Object.entries(HARMS))
  for (const end of ['stop', 'kill'] as const)
    tieredIncident(`replicas with ${what} are tiered whole after a ${end}`, { brokers: 2 }, async (steps) => {
      steps.store.conditions.isAway = true
      await steps.createTiered([1, 2])
      await steps.write(13, { kind: 'transactional', producerId: 7 })
      await steps.write(1, { kind: 'abort', producerId: 7 })
      await steps.advance(100)
      await steps.write(21)
      await steps.advance(500)
      for (const id of [2, 1]) await steps[end](id).then(() => harm(steps.storage(id)))
      steps.store.conditions.isAway = false
      for (const id of [1, 2]) await steps.start(id)
      await steps.offloaded(1, 2)
      await steps.advance(1_000)
      for (const id of [1, 2]) await steps.assertServes(id)
      const { timestamp } = steps.history.all[14]
      assert.equal(
        (await steps.ask(steps.state().leader, (client) => listOffset(client, ORDERS, timestamp))).offset,
        14
      )
    })

const FIVE_SEGMENTS = { 'retention.bytes': String(5 * SEGMENT_BYTES), 'local.retention.bytes': '-2' }

tieredIncident('a new leader counts no segment twice (KAFKA-20732)', { brokers: 2 }, async (steps) => {
  await steps.createTiered([1, 2], FIVE_SEGMENTS)
  await steps.write(45)
  await steps.until(() => steps.log(1).state.copiedEndOffset === 40)
  await steps.stop(1).then(() => steps.start(1))
  await steps.advance(3_000)
  await steps.assertServes(2)
})

tieredIncident('failed copies count for no retention (KAFKA-17062)', {}, async (steps) => {
  steps.store.conditions.capacityBytes = 2 * SEGMENT_BYTES
  await steps.createTiered([1], FIVE_SEGMENTS)
  await steps.write(45)
  await steps.until(() => steps.store.calls.copySegment > 10)
  await steps.assertServes(1)
})

tieredIncident('the last replica keeps its remote records without its checkpoints (KAFKA-15351)', {}, async (steps) => {
  await steps.createTiered([1])
  await steps.write(35)
  await steps.offloaded(1)
  await steps.stop(1)
  remove(/-checkpoint$/)(steps.storage(1))
  await steps.start(1)
  await steps.advance(3_000)
  await steps.assertServes(1)
})

tieredIncident('a lost transaction index is not taken for an empty one (Aiven 715)', {}, async (steps) => {
  await steps.createTiered([1])
  await steps.write(3, { kind: 'transactional', producerId: 7 })
  await steps.write(1, { kind: 'abort', producerId: 7 })
  await steps.write(15)
  await steps.offloaded(1)
  steps.storedAt(0).parts.delete('transaction')
  for (let count = 0; count < 5; count++) {
    const wanted = { topic: ORDERS, fetchOffset: 0, isCommitted: true }
    assert.equal((await steps.ask(1, (client) => fetchBatches(client, steps.history, wanted))).batches.size, 0)
  }
  await steps.until(() => steps.logged(/ERROR.*--give-up orders-0:0-/).length === 1)
})
