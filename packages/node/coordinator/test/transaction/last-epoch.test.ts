// Transactions that the coordinator ends itself, above all those of a producer whose epochs have run out.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, encodeBatch, InitProducerIdRequest } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { transactionRecord, transactionRecordSerde } from '../../src/transaction/records.ts'
import {
  addPartitions,
  complete,
  end,
  fence,
  initialize,
  type TransactionMetadata
} from '../../src/transaction/transaction-metadata.ts'
import { TransactionBench } from '../support/transaction-bench.ts'

const { NONE, PRODUCER_FENCED, CONCURRENT_TRANSACTIONS, INVALID_PRODUCER_ID_MAPPING } = ErrorCode
const LAST = { producerId: 7, producerEpoch: 32_766 }
const ongoing: TransactionMetadata = {
  ...LAST,
  state: 'Ongoing',
  previousProducerId: 7,
  nextProducerId: -1,
  lastProducerEpoch: -1,
  timeoutMs: 1,
  partitions: new Map([['topic', [0]]]),
  startMs: 0,
  updatedMs: 0,
  clientVersion: 2
}

async function load(changes: Partial<TransactionMetadata>, config = {}): Promise<TransactionBench> {
  const bench = new TransactionBench(config)
  const unknown = { key: Buffer.of(0, 99), value: null }
  bench.log.put(
    0,
    encodeBatch({
      timestamp: 1,
      records: [unknown, transactionRecordSerde.encode(transactionRecord('t', { ...ongoing, ...changes }, 2))]
    })
  )
  await bench.elect()
  return bench
}

async function after(bench: TransactionBench, ms: number): Promise<string> {
  await bench.world.advance(ms)
  const { transactionState, producerId, producerEpoch } = bench.state() ?? {}
  return `${transactionState} ${producerId}/${producerEpoch}`
}

test('an expired transaction of the last epoch is aborted as soon as there is a new producer id', async () => {
  const bench = await load({})
  bench.isCutOff = true
  assert.equal(await after(bench, 10_000), 'Ongoing 7/32766')
  bench.isCutOff = false
  assert.equal(await after(bench, 10_000), 'CompleteAbort 1000/0')
  assert.deepEqual(
    bench.markers.map(({ producerId, producerEpoch, isCommit }) => [producerId, producerEpoch, isCommit]),
    [[7, 32_767, false]]
  )
})

test('an abort that waited for a producer id does not replace a commit, or drop a partition, of that time', async () => {
  for (const commits of [true, false]) {
    const bench = await load({})
    const { promise, resolve } = Promise.withResolvers<number>()
    bench.lateProducerId = promise
    await bench.world.advance(10_000)
    const response = commits ? bench.end(LAST, true, { apiVersion: 4 }) : bench.add(LAST, [1])
    resolve(1000)
    await bench.answer<unknown>(response)
    assert.equal(await after(bench, 10_000), commits ? 'CompleteCommit 7/32766' : 'CompleteAbort 1000/0')
    assert.deepEqual(
      bench.markers.map(({ partitions }) => partitions.length),
      [commits ? 1 : 2]
    )
  }
})

test('an expired transaction needs no producer id before the last epoch, gets no marker before its abort is committed, and then expires', async () => {
  const bench = await load({ producerEpoch: 3 }, { idExpirationMs: 1, expirationIntervalMs: 30_000 })
  bench.log.isAutoCommitting = false
  assert.equal(await after(bench, 22_000), 'Ongoing 7/3')
  assert.deepEqual(bench.markers, [])
  bench.log.isAutoCommitting = true
  bench.log.commit()
  assert.equal(await after(bench, 1000), 'CompleteAbort 7/4')
  assert.equal(bench.markers.length, 1)
  assert.equal(bench.nextProducerId, 1000)
  await bench.world.advance(10_000)
  assert.equal(bench.state()?.errorCode, ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
})

test('a closed coordinator no longer wants its markers, and ends the requests that wait for them', async () => {
  const bench = await load({ producerEpoch: 3 })
  bench.holdsMarkers = true
  await bench.world.advance(10_000)
  const waiting = bench.init()
  await bench.world.settle()
  assert.equal(bench.areMarkersWanted(), true)
  bench.coordinator.close()
  assert.equal(bench.areMarkersWanted(), false)
  await bench.expect(waiting, ErrorCode.NOT_COORDINATOR)
})

test('only the previous producer id with its last epoch repeats a request, and only until the next epoch', () => {
  const rotated: TransactionMetadata = {
    ...ongoing,
    state: 'CompleteCommit',
    producerId: 8,
    producerEpoch: 0,
    lastProducerEpoch: 32_766
  }
  const commit = { ...LAST, isCommit: true, clientVersion: 2, now: 0 }
  const init = { timeoutMs: 1, transactionVersion: 2, now: 0 }
  const rows = [
    [end(rotated, commit), NONE],
    [end(rotated, { ...commit, producerEpoch: 5 }), INVALID_PRODUCER_ID_MAPPING],
    [end({ ...rotated, producerEpoch: 1 }, commit), INVALID_PRODUCER_ID_MAPPING],
    [end({ ...rotated, state: 'Empty' }, { ...commit, isCommit: false }), PRODUCER_FENCED],
    [end({ ...ongoing, state: 'PrepareCommit' }, { ...commit, clientVersion: 0 }), CONCURRENT_TRANSACTIONS],
    [initialize({ ...ongoing, state: 'PrepareCommit' }, init), CONCURRENT_TRANSACTIONS],
    [initialize(rotated, { ...init, expected: { ...LAST, producerId: 6 } }), PRODUCER_FENCED],
    [initialize(rotated, { ...init, expected: { ...LAST, producerEpoch: 0 } }), PRODUCER_FENCED],
    [addPartitions(ongoing, { ...ongoing, now: 5 }), NONE]
  ]
  for (const [index, [actual, expected]] of rows.entries()) assert.equal(actual, expected, `row ${index}`)
  assertFields(fence(ongoing, { transactionVersion: 1, now: 0 }), {
    producerEpoch: 32_767,
    nextProducerId: -1,
    lastProducerEpoch: -1
  })
  assert.equal(
    transactionRecord('t', { ...ongoing, nextProducerId: 8 }, 0).metadata?.nextProducerId,
    8,
    'the next id outlasts a downgrade'
  )
})

test('two-phase commit is unsupported where it is allowed, and an empty id is invalid', async () => {
  const bench = await TransactionBench.start({ isTwoPhaseCommitEnabled: true })
  const request = InitProducerIdRequest.create({ transactionalId: 't', transactionTimeoutMs: 1, enable2Pc: true })
  const { errorCode } = await bench.answer(bench.coordinator.initProducerId({ apiVersion: 6 }, request))
  assert.equal(errorCode, ErrorCode.UNSUPPORTED_VERSION)
  assert.equal(bench.state('')?.errorCode, ErrorCode.INVALID_REQUEST)
})

test('the timeout of a transaction counts from its first partition, and the expiry of its id from its end', async () => {
  const bench = await TransactionBench.start({ idExpirationMs: 50_000, expirationIntervalMs: 10_000 })
  const producer = await bench.expect(bench.init())
  for (const partition of [0, 1])
    await bench.world.advance(40_000).then(() => bench.expect(bench.add(producer, [partition])))
  await bench.failOver()
  assert.deepEqual(
    [await after(bench, 20_000), await after(bench, 10_000), await after(bench, 40_000)],
    ['Ongoing 1000/0', 'CompleteAbort 1000/1', 'CompleteAbort 1000/1']
  )
})

test('a new coordinator completes a decision with the version and the next id of its producer', async () => {
  for (const [clientVersion, nextProducerId, expected] of [
    [0, -1, '7/32766'],
    [2, 8, '8/0']
  ] as const) {
    const bench = await load({ state: 'PrepareCommit', clientVersion, nextProducerId })
    assert.equal(await after(bench, 0), `CompleteCommit ${expected}`)
    assert.deepEqual(bench.markers, [
      { ...LAST, isCommit: true, coordinatorEpoch: 0, transactionVersion: clientVersion, partitions: ['topic-0'] }
    ])
  }
})

test('every field of a transaction is in its record', () => {
  const record = transactionRecord(
    't',
    { ...ongoing, previousProducerId: 6, nextProducerId: 8, lastProducerEpoch: 5, startMs: 3, updatedMs: 4 },
    2
  )
  const { key, value } = transactionRecordSerde.encode(record)
  assert.deepEqual(transactionRecordSerde.decode(key, value), record)
})

test('two transactions whose markers fail again and again each end their waits, and are each completed', async () => {
  const bench = await TransactionBench.start()
  const producers = [await bench.expect(bench.init('0')), await bench.expect(bench.init('1'))]
  bench.isCutOff = true
  for (const [index, producer] of producers.entries()) {
    await bench.expect(bench.add(producer, [index], { transactionalId: `${index}` }))
    await bench.expect(bench.end(producer, index === 0, { transactionalId: `${index}` }))
  }
  const refusals: number[] = []
  for (const id of '001') void bench.init(id).then(({ errorCode }) => refusals.push(errorCode))
  await bench.world.advance(3000)
  assert.deepEqual(refusals, Array(3).fill(CONCURRENT_TRANSACTIONS))
  bench.isCutOff = false
  await bench.world.advance(500)
  assert.deepEqual(
    [...'01'].map((id) => bench.state(id)?.transactionState),
    ['CompleteCommit', 'CompleteAbort']
  )
})

test('a producer id from before a recovery of the quorum gets no further epoch', () => {
  const producer = { producerId: 7, producerEpoch: 3 }
  const open = { ...ongoing, ...producer }
  const request = { producerIdMin: 100, newProducerId: 100, transactionVersion: 2, timeoutMs: 1, now: 0 }
  const commit = { ...request, ...producer, isCommit: true, clientVersion: 2 }
  assertFields(fence(open, request), { producerEpoch: 32_767, nextProducerId: 100 })

  const decided = end(open, commit)
  assert.ok(typeof decided === 'object')
  const completed = complete(decided, 0)
  assertFields(completed, { producerId: 100, producerEpoch: 0 })

  assert.equal(end(completed, commit), NONE, 'the commit may be repeated')
  assert.equal(end(completed, { ...commit, producerEpoch: 2 }), INVALID_PRODUCER_ID_MAPPING)
  assert.equal(initialize(completed, { ...request, expected: { producerId: 7, producerEpoch: 0 } }), PRODUCER_FENCED)
})
