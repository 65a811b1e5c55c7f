// Records with a header `deliverAt` on topics with odradek.deliver.at.enable.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  AddPartitionsToTxnRequest,
  AddPartitionsToTxnResponse,
  type BatchOptions,
  CoordinatorType,
  decodeRecords,
  EndTxnRequest,
  EndTxnResponse,
  ErrorCode,
  encodeBatch,
  type FetchRequest,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  InitProducerIdRequest,
  InitProducerIdResponse,
  type Input,
  iterateBatches,
  type KafkaRecord,
  type RecordInput
} from '@odradek/protocol'
import { eventually } from '@odradek/testkit'
import { createMemoryDisk } from '@odradek/world/node'
import type { RawClient } from '../../support/raw-client.ts'
import { createTopic, fetchOne, produce, startBroker, valuesOf } from '../../support/test-broker.ts'

const DELIVERED_AT_TIME = { 'odradek.deliver.at.enable': 'true' }

const START_MS = Date.now()

/** A wall clock that only the test moves, so that a slow machine cannot make a record due. */
function stoppedClock() {
  const clock = { nowMs: START_MS, now: () => clock.nowMs, monotonicMs: () => performance.now() }
  return clock
}

const recordAt = (value: string, atMs?: number): RecordInput => ({
  value,
  headers: atMs === undefined ? [] : [{ key: 'deliverAt', value: String(atMs) }]
})
const batchWith = (records: readonly RecordInput[], options: BatchOptions = {}) =>
  encodeBatch({ records, timestamp: START_MS, ...options })

/** The records that a consumer sees from the start of the topic. It skips control batches, as clients do. */
async function consume(client: RawClient, topic: string, options: Input<FetchRequest> = {}): Promise<KafkaRecord[]> {
  const found: KafkaRecord[] = []
  for (let offset = 0; ;) {
    const { errorCode, records } = await fetchOne(client, topic, offset, options)
    assert.equal(errorCode, 0)
    const batches = iterateBatches(records ?? Buffer.alloc(0))
    if (batches.length === 0) return found
    for (const batch of batches) {
      if (!batch.isControl) found.push(...decodeRecords(batch).filter((record) => record.offset >= offset))
      offset = batch.nextOffset
    }
  }
}

async function consumeUntil(
  client: RawClient,
  topic: string,
  count: number,
  options?: Input<FetchRequest>
): Promise<KafkaRecord[]> {
  const endMs = performance.now() + 30_000
  for (;;) {
    const records = await consume(client, topic, options)
    if (records.length >= count || performance.now() > endMs) return records
    await sleep(10)
  }
}

const textsOf = (records: readonly KafkaRecord[]) => records.map(({ value }) => String(value))

test('a delayed record is delivered at its time, and the others of its batch at once', async () => {
  const clock = stoppedClock()
  await using broker = await startBroker({ clock })
  const client = await broker.connect()
  await createTopic(client, 'reminders', { configs: DELIVERED_AT_TIME })
  const atMs = START_MS + 40
  const records = [
    recordAt('first'),
    { ...recordAt('later', atMs), key: 'k' },
    recordAt('past', 1_000_000_000_000),
    recordAt('last')
  ]
  for (const compression of ['none', 'lz4'] as const) {
    const { errorCode } = await produce(client, 'reminders', batchWith(records, { compression }))
    assert.equal(errorCode, 0)
  }
  assert.deepEqual(textsOf(await consume(client, 'reminders')), ['first', 'past', 'last', 'first', 'past', 'last'])
  clock.nowMs = atMs - 1
  await sleep(60)
  assert.equal((await consume(client, 'reminders')).length, 6)
  clock.nowMs = atMs
  const found = await consumeUntil(client, 'reminders', 8)
  assert.deepEqual(textsOf(found).slice(6), ['later', 'later'])
  const [{ key, timestamp, headers }] = found.slice(6)
  assert.deepEqual(
    { key: String(key), timestamp, header: String(headers[0].value) },
    { key: 'k', timestamp: atMs, header: String(atMs) }
  )
})

test('records come in the order of their times, from several batches', async () => {
  const clock = stoppedClock()
  await using broker = await startBroker({ clock })
  const client = await broker.connect()
  await createTopic(client, 'order', { configs: DELIVERED_AT_TIME })
  const now = START_MS
  await produce(client, 'order', batchWith([recordAt('c', now + 300), recordAt('a', now + 100)]))
  await produce(client, 'order', batchWith([recordAt('b', now + 200), recordAt('d', now + 300)]))
  clock.nowMs += 300
  assert.deepEqual(textsOf(await consumeUntil(client, 'order', 4)), ['a', 'b', 'c', 'd'])
})

test('an emptied batch is never a whole response, which kafkajs would not get past', async () => {
  await using broker = await startBroker()
  const client = await broker.connect()
  await createTopic(client, 'emptied', { configs: DELIVERED_AT_TIME })
  const { baseOffset } = await produce(client, 'emptied', batchWith([recordAt('tomorrow', START_MS + 86_400_000)]))

  const { records } = await fetchOne(client, 'emptied', baseOffset, { partitionMaxBytes: 1 })
  const recordCounts = iterateBatches(records ?? Buffer.alloc(0)).map(({ count }) => count)
  assert.deepEqual(recordCounts, [0, 1])
})

test('a topic without the setting delivers at once', async () => {
  await using broker = await startBroker()
  const client = await broker.connect()
  await createTopic(client, 'plain')
  await produce(client, 'plain', batchWith([recordAt('now', Date.now() + 3_600_000)]))
  assert.deepEqual(textsOf(await consume(client, 'plain')), ['now'])
})

test('an idempotent producer continues after a batch with only early records, and a retry of that batch is delivered once', async () => {
  const clock = stoppedClock()
  await using broker = await startBroker({ clock })
  const client = await broker.connect()
  await createTopic(client, 'once', { configs: DELIVERED_AT_TIME })
  const { producerId } = await client.call(InitProducerIdRequest, InitProducerIdResponse, 4, { transactionalId: null })
  const send = (value: string, baseSequence: number, atMs?: number) =>
    produce(client, 'once', batchWith([recordAt(value, atMs)], { producerId, producerEpoch: 0, baseSequence }))
  const atMs = START_MS + 20
  const first = await send('held', 0, atMs)
  const again = await send('held', 0, atMs)
  assert.equal(again.errorCode, 0)
  assert.equal(again.baseOffset, first.baseOffset)
  assert.equal((await send('next', 1)).errorCode, 0)
  assert.equal((await send('gap', 5)).errorCode, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
  clock.nowMs = atMs
  assert.deepEqual(textsOf(await consumeUntil(client, 'once', 2)), ['next', 'held'])
  await sleep(50)
  assert.equal((await consume(client, 'once')).length, 2)
})

test('records that wait survive a restart and are delivered once', async () => {
  const disk = createMemoryDisk()
  const clock = stoppedClock()
  const atMs = START_MS + 100
  {
    await using broker = await startBroker({ disk, clock })
    const client = await broker.connect()
    await createTopic(client, 'kept', { configs: { ...DELIVERED_AT_TIME, 'segment.bytes': '1048576' } })
    await produce(client, 'kept', batchWith([recordAt('soon', START_MS + 50), recordAt('later', atMs)]))
    clock.nowMs += 50
    assert.deepEqual(textsOf(await consumeUntil(client, 'kept', 1)), ['soon'])
    // new segments, whose first records list the waiting ones
    const filling = 'x'.repeat(600_000)
    for (let i = 0; i < 4; i++) await produce(client, 'kept', batchWith([recordAt(filling)]))
  }
  await using broker = await startBroker({ disk, clock, isNew: false })
  const client = await broker.connect()
  assert.equal((await consumeUntil(client, 'kept', 5)).length, 5)
  clock.nowMs = atMs
  const found = textsOf(await consumeUntil(client, 'kept', 6))
  assert.equal(found[0], 'soon')
  assert.equal(found[5], 'later')
  assert.equal(found.length, 6)
})

test('records of a transaction are delivered after it is committed, and never when it is aborted', async () => {
  const clock = stoppedClock()
  await using broker = await startBroker({ clock })
  const client = await broker.connect()
  await createTopic(client, 'decided', { configs: DELIVERED_AT_TIME })
  const transactionalId = 'at-a-time'
  await client.call(FindCoordinatorRequest, FindCoordinatorResponse, 4, {
    keyType: CoordinatorType.TRANSACTION,
    coordinatorKeys: [transactionalId]
  })
  const begin = () =>
    client.call(InitProducerIdRequest, InitProducerIdResponse, 4, { transactionalId, transactionTimeoutMs: 60_000 })
  let begun = await begin()
  while (begun.errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) begun = await begin()
  const { producerId, producerEpoch } = begun
  const id = { transactionalId, producerId, producerEpoch }
  const run = async (value: string, baseSequence: number, committed: boolean) => {
    await client.call(AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, 3, {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: 'decided', partitions: [0] }]
    })
    const records = batchWith([recordAt(value, clock.nowMs + 20)], {
      producerId,
      producerEpoch,
      baseSequence,
      isTransactional: true
    })
    assert.equal((await produce(client, 'decided', records, { transactionalId, version: 11 })).errorCode, 0)
    clock.nowMs += 20
    await sleep(60)
    assert.equal(textsOf(await consume(client, 'decided')).includes(value), false)
    assert.equal((await client.call(EndTxnRequest, EndTxnResponse, 3, { ...id, committed })).errorCode, 0)
  }
  await run('aborted', 0, false)
  await run('committed', 1, true)
  assert.deepEqual(textsOf(await consumeUntil(client, 'decided', 1, { isolationLevel: 1 })), ['committed'])
  await sleep(50)
  assert.deepEqual(textsOf(await consume(client, 'decided')), ['committed'])
})

test('retention does not delete records that still wait, even when the clock jumps', async () => {
  const clock = stoppedClock()
  await using broker = await startBroker({
    clock,
    overrides: { 'log.retention.check.interval.ms': '100', 'log.initial.task.delay.ms': '100' }
  })
  const client = await broker.connect()
  await createTopic(client, 'short', { configs: { ...DELIVERED_AT_TIME, 'retention.ms': '1000', 'segment.ms': '300' } })
  await produce(client, 'short', batchWith([recordAt('old'), recordAt('awaited', START_MS + 3_000)]))
  clock.nowMs += 2_500
  const log = broker.server.replicas.get('short', 0)?.log
  await eventually(() => assert.ok((log?.logStartOffset ?? 0) > 0, 'retention has deleted records'))
  clock.nowMs += 500
  const endMs = performance.now() + 30_000
  let found: string[] = []
  while (found.length === 0 && performance.now() < endMs) {
    const { records } = await fetchOne(client, 'short', log?.logStartOffset ?? 0)
    found = iterateBatches(records ?? Buffer.alloc(0)).flatMap((batch) =>
      batch.isControl ? [] : valuesOf(batch.bytes())
    )
    await sleep(20)
  }
  assert.deepEqual(found, ['awaited'])
})

test('a header that holds no valid time is refused with the reason', async () => {
  const clock = stoppedClock()
  await using broker = await startBroker({ clock })
  const client = await broker.connect()
  await createTopic(client, 'strict', { configs: DELIVERED_AT_TIME })
  for (const value of ['tomorrow', '1767225600', '', null, '99999999999999999']) {
    const records = batchWith([{ value: 'fine' }, { value: 'x', headers: [{ key: 'deliverAt', value }] }])
    const { errorCode, errorMessage, recordErrors } = await produce(client, 'strict', records)
    assert.equal(errorCode, ErrorCode.INVALID_RECORD)
    assert.match(String(errorMessage), /milliseconds since 1970/)
    assert.ok(errorMessage?.includes(`deliverAt is ${JSON.stringify(value ?? '')}:`), String(errorMessage))
    assert.equal(recordErrors.length, 1)
    assert.equal(recordErrors[0].batchIndex, 1)
  }
  const long = Buffer.alloc(8)
  long.writeBigInt64BE(BigInt(START_MS + 20))
  await produce(client, 'strict', batchWith([{ value: 'from Java', headers: [{ key: 'deliverAt', value: long }] }]))
  assert.deepEqual(textsOf(await consume(client, 'strict')), [])
  clock.nowMs += 20
  assert.deepEqual(textsOf(await consumeUntil(client, 'strict', 1)), ['from Java'])
})

test('a compacted topic cannot deliver at a time', async () => {
  await using broker = await startBroker()
  const client = await broker.connect()
  await assert.rejects(
    createTopic(client, 'both', { configs: { ...DELIVERED_AT_TIME, 'cleanup.policy': 'compact' } }),
    /cleanup\.policy=delete/
  )
})
