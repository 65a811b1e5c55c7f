// Batches that a restore cannot write as they are: old formats, expiring tombstones, and links to another's CRC.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import { decodeRecords, encodeBatch, iterateBatches, RecordBatch } from '@odradek/protocol'
import { restorePartition } from '../src/restore/execute/partition.ts'

async function restored(saved: Buffer[], { keptBelow = Infinity, fromOffset = 0 } = {}): Promise<RecordBatch[]> {
  const batches = iterateBatches(Buffer.concat(saved))
  const written: RecordBatch[] = []

  await restorePartition({
    chunks: [batches],
    selection: { keptBelow: () => keptBelow },
    fromOffset,
    endOffset: batches[batches.length - 1].nextOffset,
    async append(records) {
      written.push(...iterateBatches(records))
    }
  })

  assert.ok(written.every((batch) => batch.isValid()))
  return written
}

const int64 = (value: number) => value.toString(16).padStart(16, '0')
const values = (batch: RecordBatch) => decodeRecords(batch).map(({ value }) => value?.toString('hex'))

test('a message of magic 1 is restored as a batch, with its time', async () => {
  const message = Buffer.from(`${int64(0)}00000017000000000100${int64(7)}ffffffff00000001ab`, 'hex')
  message.writeUInt32BE(crc32(message.subarray(16)), 12)
  const [batch] = await restored([message])
  assert.equal(batch.magic, 2)
  assert.equal(batch.maxTimestamp, 7)
  assert.deepEqual(values(batch), ['ab'])
})

test('a tombstone loses its delete horizon, so that it outlasts the values that are restored before it', async () => {
  const tombstone = encodeBatch({ deleteHorizonMs: 500, records: [{ key: 'ann', value: null, timestamp: 7 }] })
  const [batch] = await restored([tombstone])
  assert.equal(batch.deleteHorizonMs, undefined)
  assert.equal(decodeRecords(batch)[0].timestamp, 7)
})

test('a batch is truncated just before the first omitted offset', async () => {
  const saved = encodeBatch({ timestamp: 1, records: ['a', 'b', 'c', 'd'].map((value) => ({ value })) })
  const [batch] = await restored([saved], { keptBelow: 2 })
  assert.deepEqual(values(batch), ['61', '62'])
})

const link = (crc: number) => `0000${int64(crc)}`
const next = encodeBatch({
  baseOffset: 3,
  producerId: 1,
  producerEpoch: 0,
  baseSequence: 0,
  timestamp: 1,
  records: [{ value: 'v' }]
})
const waiting = encodeBatch({
  isControl: true,
  timestamp: 1,
  records: ['00', link(5), link(new RecordBatch(next, 0).crc)].map((hex) => ({ value: Buffer.from(hex, 'hex') }))
})

test('only delayed records that referred to the next batch get its new CRC', async () => {
  const [control, data] = await restored([waiting, next])
  assert.deepEqual(values(control), ['00', link(5), link(data.crc)])
})

test('delayed records are omitted with their batch, and a second run does not repeat them', async () => {
  const counts = async (options: object) => (await restored([waiting, next], options)).map(({ count }) => count)
  assert.deepEqual(await counts({ keptBelow: 3 }), [0, 1], 'an empty batch and a marker')
  assert.deepEqual(await counts({ fromOffset: 3 }), [1], 'only the batch after them')
})
