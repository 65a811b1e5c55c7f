// Old consumers on a topic with delayed delivery. Like kafka-go, the readers here ignore the control flag.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  ApiVersionsRequest,
  ApiVersionsResponse,
  type BatchOptions,
  DeleteRecordsRequest,
  DeleteRecordsResponse,
  decodeRecords,
  ErrorCode,
  encodeBatch,
  FetchRequest,
  FetchResponse,
  iterateBatches
} from '@odradek/protocol'
import { needsRecordsOnly, readRecordsOnly, type Search } from '../../src/fetch/records-only.ts'
import type { RawClient } from '../support/raw-client.ts'
import { createTopic, fetchOne, produce, startBroker, valuesOf } from '../support/test-broker.ts'

const TOPIC = 'reminders'
const configs = { 'odradek.deliver.at.enable': 'true' }
const tomorrow = (value = 'tomorrow') => ({ value, headers: [{ key: 'deliverAt', value: `${Date.now() + 864e5}` }] })

async function send(client: RawClient, ...records: { value: string }[]): Promise<void> {
  assert.equal((await produce(client, TOPIC, encodeBatch({ records, timestamp: Date.now() }))).errorCode, 0)
}

/** Fetches until nothing changes. rskafka advances only past records, and the others past batches. */
async function readAll(client: RawClient, advancesPast: 'records' | 'batches', partitionMaxBytes: number) {
  const values: string[] = []
  let offset = 0
  for (let idle = 0; idle < 3; idle++) {
    const from = offset
    const { records, errorCode } = await fetchOne(client, TOPIC, from, { version: 4, partitionMaxBytes })
    assert.equal(errorCode, ErrorCode.NONE)
    for (const batch of iterateBatches(records ?? Buffer.alloc(0))) {
      assert.ok(batch.isValid() && batch.count > 0 && !batch.isControl)
      for (const record of decodeRecords(batch).filter((each) => each.offset >= from)) {
        values.push(String(record.value))
        offset = record.offset + 1
      }
      if (advancesPast === 'batches') offset = batch.nextOffset
    }
    if (offset > from) idle = -1
  }
  return { values, offset }
}

test('an old consumer gets exactly the due records with any fetch size, and reaches the end offset', async () => {
  await using broker = await startBroker()
  const client = await broker.connect()
  await createTopic(client, TOPIC, { configs })
  await send(client, tomorrow())
  await send(client, { value: 'a' }, tomorrow())
  // More than one search covers.
  for (let round = 0; round < 6; round++) await send(client, tomorrow('x'.repeat(600_000)))
  await send(client, tomorrow(), { value: 'b' })
  await send(client, { value: 'c' })
  await send(client, { value: 'd' }, tomorrow())
  const { highWatermark } = await fetchOne(client, TOPIC, 0)

  for (const bytes of [1, 150, 1 << 20]) {
    const values = ['a', 'b', 'c', 'd']
    assert.deepEqual(await readAll(await broker.connect(), 'batches', bytes), { values, offset: highWatermark })

    const rskafka = await broker.connect()
    await rskafka.call(ApiVersionsRequest, ApiVersionsResponse, 3, {
      clientSoftwareName: 'rskafka',
      clientSoftwareVersion: '0.6.0'
    })
    assert.deepEqual((await readAll(rskafka, 'records', bytes)).values, values)
  }
})

test('a consumer that ignores the placeholder waits for the next record, and one in a session gets it again', async () => {
  await using broker = await startBroker()
  const [client, writer] = [await broker.connect(), await broker.connect()]
  await createTopic(writer, TOPIC, { configs })
  await send(writer, tomorrow())
  const topics = [{ topic: TOPIC, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }] }]
  const fetch = (fields: Partial<FetchRequest>) =>
    client.call(FetchRequest, FetchResponse, 10, { maxWaitMs: 600_000, minBytes: 1, topics, ...fields })
  const { sessionId } = await fetch({ sessionEpoch: 0 })

  const startMs = performance.now()
  const { responses } = await fetch({ sessionId, sessionEpoch: 1, maxWaitMs: 100 })
  assert.ok(performance.now() - startMs >= 90)
  assert.equal(valuesOf(responses[0].partitions[0].records).length, 1)

  const waiting = fetch({ sessionId, sessionEpoch: 2 })
  await send(writer, { value: 'due' })
  assert.deepEqual(valuesOf((await waiting).responses[0].partitions[0].records), ['due'])
})

test('a consumer that advances by one offset for each placeholder, as Sarama does, soon reaches the end offset', async () => {
  await using broker = await startBroker()
  const client = await broker.connect()
  await createTopic(client, TOPIC, { configs })
  await send(client, ...Array.from({ length: 1500 }, () => tomorrow()))
  const { highWatermark } = await fetchOne(client, TOPIC, 0)

  for (const [partitionMaxBytes, fetchesMax] of [
    [1 << 20, 3],
    [10_000, 12]
  ]) {
    const reader = await broker.connect()
    let offset = 0
    for (let fetches = 0; fetches < fetchesMax && offset < highWatermark; fetches++) {
      const startMs = performance.now()
      const { records } = await fetchOne(reader, TOPIC, offset, { version: 10, partitionMaxBytes, maxWaitMs: 5_000 })
      assert.ok(records !== null && records.length <= partitionMaxBytes && performance.now() - startMs < 4_000)
      const batches = iterateBatches(records)
      assert.ok(batches.flatMap((batch) => decodeRecords(batch)).every((record) => record.offset < offset))
      offset += batches.length
    }
    assert.equal(offset, highWatermark)
  }
})

test('a position before the log start offset stays valid only if no record was deleted after it', async () => {
  await using broker = await startBroker()
  const [client, reader] = [await broker.connect(), await broker.connect()]
  await createTopic(client, TOPIC, { configs })
  const read = (offset: number, version = 4) => fetchOne(reader, TOPIC, offset, { version })
  const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, offset: -1 }] }]
  const deleteAll = () => client.call(DeleteRecordsRequest, DeleteRecordsResponse, 2, { topics, timeoutMs: 5_000 })

  await send(client, { value: 'read' })
  await send(client, tomorrow())
  await read(1)
  await deleteAll()
  await send(client, { value: 'next' })
  const { errorCode, logStartOffset, records } = await read(1, 10)
  assert.deepEqual([errorCode, valuesOf(records)], [ErrorCode.NONE, ['next']])
  assert.ok(logStartOffset > 1)
  assert.equal((await read(0)).errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
  assert.equal((await read(1, 11)).errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)

  await deleteAll()
  assert.equal((await read(1)).errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
})

test('newer consumers get the control batches', async () => {
  await using broker = await startBroker()
  const [client, named] = [await broker.connect(), await broker.connect()]
  await named.call(ApiVersionsRequest, ApiVersionsResponse, 3, {
    clientSoftwareName: 'kgo',
    clientSoftwareVersion: '1'
  })
  await createTopic(client, TOPIC, { configs })
  await send(client, tomorrow())

  for (const [reader, version] of [
    [client, 11],
    [named, 4]
  ] as const) {
    const { records } = await fetchOne(reader, TOPIC, 0, { version })
    assert.ok(records?.includes('tomorrow'))
  }
  assert.ok(needsRecordsOnly(4, 'rskafka'))
})

const batchAt = (baseOffset: number, value: string, options: BatchOptions = {}) =>
  encodeBatch({ baseOffset, records: [{ value }], ...options })

const connectionKey = {}

/** A search in a log with one offset for each batch. */
async function search(log: readonly Buffer[], fields: Partial<Omit<Search<never>, 'read'>>, abortedProducer = -1) {
  const abortedTransactions = [{ producerId: abortedProducer, firstOffset: 1 }]
  const found = await readRecordsOnly({
    partition: { leaderEpoch: 0 },
    connectionKey,
    fetchOffset: 0,
    endOffset: log.length,
    end: 'lastStableOffset',
    maxBytes: 1000,
    minOneBatch: true,
    read: (offset) => ({
      errorCode: 0,
      records: log.slice(offset),
      abortedTransactions,
      remoteLoad: undefined,
      release() {}
    }),
    ...fields
  })
  assert.ok('buffer' in found)
  return found.buffer
}

test('of transactions, only the aborted records and the markers are omitted', async () => {
  const [own, other] = [7, 8].map((producerId) => ({ producerId, producerEpoch: 0, isTransactional: true }))
  const log = [
    batchAt(0, 'before', own),
    batchAt(1, 'aborted', own),
    batchAt(2, 'other', other),
    batchAt(3, 'commit', { ...other, isControl: true }),
    batchAt(4, 'aborted', own),
    batchAt(5, 'abort', { ...own, isControl: true }),
    batchAt(6, 'after', own)
  ]
  assert.deepEqual(valuesOf(await search(log, {}, 7)), ['before', 'other', 'after'])
})

test('a placeholder never covers a record that did not fit, a damaged batch, or the log of another epoch', async () => {
  const control = (offset: number) => batchAt(offset, 'held', { isControl: true })
  const tight = await search([control(0), batchAt(1, 'large'), control(2)], { maxBytes: 1, minOneBatch: false })
  assert.equal(iterateBatches(tight)[0].nextOffset, 1)

  const damaged = control(0)
  damaged[damaged.length - 2] ^= 1
  assert.deepEqual(await search([damaged], {}), damaged)

  const partition = { leaderEpoch: 0 }
  await search([control(0), control(1)], { partition })
  partition.leaderEpoch++
  assert.deepEqual(valuesOf(await search([control(0), batchAt(1, 'new')], { partition })), ['new'])
})

test('a consumer that seeks back gets the records before its last gap', async () => {
  const log = [batchAt(0, 'first'), batchAt(1, 'held', { isControl: true })]
  const partition = { leaderEpoch: 0 }
  await search(log, { partition, fetchOffset: 1 })
  assert.deepEqual(valuesOf(await search(log, { partition })), ['first'])
})

test('a gap of aborted records does not apply to read_uncommitted on the same connection', async () => {
  const own = { producerId: 7, producerEpoch: 0, isTransactional: true }
  const log = [batchAt(0, 'held', { isControl: true }), batchAt(1, 'aborted', own)]
  const partition = { leaderEpoch: 0 }
  await search(log, { partition }, 7)
  assert.deepEqual(valuesOf(await search(log, { partition, end: 'highWatermark' })), ['aborted'])
})
