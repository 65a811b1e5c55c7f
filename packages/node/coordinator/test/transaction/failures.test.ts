import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, encodeBatch, ListTransactionsRequest } from '@odradek/protocol'
import { TransactionBench } from '../support/transaction-bench.ts'

async function begin() {
  const bench = await TransactionBench.start()
  const producer = await bench.expect(bench.init())
  await bench.expect(bench.add(producer, [0]))
  return { bench, producer }
}

test('another producer id or epoch does not touch an open transaction', async () => {
  const { bench, producer } = await begin()
  const rows = [
    [{ ...producer, producerId: 7 }, 't', ErrorCode.INVALID_PRODUCER_ID_MAPPING],
    [{ ...producer, producerEpoch: 7 }, 't', ErrorCode.PRODUCER_FENCED],
    [producer, 'other', ErrorCode.INVALID_PRODUCER_ID_MAPPING],
    [producer, '', ErrorCode.INVALID_REQUEST]
  ] as const
  const written = bench.log.bytes()
  for (const [sender, transactionalId, errorCode] of rows) {
    await bench.expect(bench.add(sender, [1], { transactionalId }), errorCode)
    for (const apiVersion of [4, 5])
      await bench.expect(bench.end(sender, true, { transactionalId, apiVersion }), errorCode)
    const write = { ...sender, transactionalId, partitions: new Map([['topic', [0]]]), clientVersion: 0 }
    assert.equal((await bench.answer(bench.coordinator.verifyPartitions({}, write)))('topic', 0), errorCode)
  }
  await bench.expect(bench.init('t', rows[0][0]), ErrorCode.PRODUCER_FENCED)
  await bench.expect(bench.init('t', { enable2Pc: true } as object), ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
  await bench.expect(bench.init('t', { keepPreparedTxn: true } as object), ErrorCode.UNSUPPORTED_VERSION)
  assert.deepEqual(bench.log.bytes(), written)
})

test('a transaction whose markers have failed is complete only when they are written', async () => {
  const { bench, producer } = await begin()
  bench.isCutOff = true
  await bench.expect(bench.end(producer, true))
  await bench.world.advance(5_000)
  assert.equal(bench.state()?.transactionState, 'PrepareCommit')
  bench.isCutOff = false
  await bench.world.advance(5_000)
  assert.equal(bench.state()?.transactionState, 'CompleteCommit')
  assert.equal(bench.markers.length, 1)
})

test('without producer ids a new producer is told to try again', async () => {
  const bench = await TransactionBench.start()
  bench.isCutOff = true
  await bench.expect(bench.init(), ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  bench.isCutOff = false
  await bench.expect(bench.init())
})

test('a listing is refused while a partition loads', async () => {
  const { bench } = await begin()
  const loaded = bench.failOver()
  const { errorCode } = await bench.coordinator.list(ListTransactionsRequest.create())
  assert.equal(errorCode, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  await loaded
})

test('a partition whose load ends early is not served', async (t) => {
  const faults: ((bench: TransactionBench) => unknown)[] = [
    ({ log }) => log.put(0, encodeBatch({ records: [{ value: 'without a key' }], timestamp: 1 })),
    ({ log }) => t.mock.method(log, 'read', () => Promise.reject(new Error('planned'))),
    ...[0, 1].map(
      (call) =>
        ({ log }: TransactionBench) =>
          t.mock.method(log, 'offsets').mock.mockImplementationOnce(() => undefined as never, call)
    )
  ]
  for (const [index, fault] of faults.entries()) {
    const { bench } = await begin()
    fault(bench)
    await bench.failOver()
    assert.equal(bench.state()?.errorCode, ErrorCode.NOT_COORDINATOR, `${index}`)
    assert.equal(bench.world.errors.length, 1, `${index}`)
  }
})

test('the next coordinator aborts each transaction at its own timeout from its first partition, in all its topics', async () => {
  const bench = await TransactionBench.start()
  const timeouts = { a: 25_000, b: 25_000, c: 45_000 }
  for (const [id, transactionTimeoutMs] of Object.entries(timeouts))
    await bench.expect(bench.init(id, { transactionTimeoutMs }))
  for (const added of [{ x: [0] }, { x: [0], y: [0] }, { x: [0, 1] }] as Record<string, number[]>[]) {
    await bench.world.advance(10_000)
    for (const [index, transactionalId] of [...'abc'].entries()) {
      const partitions = new Map(Object.entries(added))
      const write = { transactionalId, producerId: 1000 + index, producerEpoch: 0, partitions, clientVersion: 2 }
      await bench.expect(bench.coordinator.addPartitions({}, write))
      const verdict = await bench.answer(bench.coordinator.verifyPartitions({}, write))
      assert.deepEqual([verdict('x', 0), verdict('y', 1)], [0, ErrorCode.TRANSACTION_ABORTABLE])
    }
  }
  await bench.failOver()
  bench.coordinator.onElection(0, 5)
  for (const aborted of [[1000, 1001], [], [1002]]) {
    await bench.world.advance(10_000)
    const marker = {
      producerEpoch: 1,
      isCommit: false,
      coordinatorEpoch: 5,
      transactionVersion: 2,
      partitions: ['x-0', 'x-1', 'y-0']
    }
    assert.deepEqual(
      bench.markers.splice(0),
      aborted.map((producerId) => ({ ...marker, producerId }))
    )
  }
})

test('the next coordinator completes all decided transactions, each with its own outcome and version', async () => {
  const { bench, producer } = await begin()
  const other = await bench.expect(bench.init('u'))
  await bench.expect(bench.add(other, [1], { transactionalId: 'u', clientVersion: 0 }))
  bench.isCutOff = true
  await bench.expect(bench.end(producer, true))
  await bench.expect(bench.end(other, false, { transactionalId: 'u', apiVersion: 4 }))
  await bench.failOver()
  const waiting = [bench.end(producer, true), bench.end(producer, true), bench.init('u')]
  await bench.world.advance(3000)
  for (const response of waiting) await bench.expect(response, ErrorCode.CONCURRENT_TRANSACTIONS)
  bench.isCutOff = false
  await bench.world.advance(500)
  assert.deepEqual(bench.markers, [
    {
      producerId: 1000,
      producerEpoch: 1,
      isCommit: true,
      coordinatorEpoch: 1,
      transactionVersion: 2,
      partitions: ['topic-0']
    },
    {
      producerId: 1001,
      producerEpoch: 0,
      isCommit: false,
      coordinatorEpoch: 1,
      transactionVersion: 0,
      partitions: ['topic-1']
    }
  ])
})

test('an id expires by its last use, and never while its markers are missing', async () => {
  const bench = await TransactionBench.start({ idExpirationMs: 2000, expirationIntervalMs: 1000 })
  const producer = await bench.expect(bench.init())
  await bench.expect(bench.add(producer, [0]))
  await bench.world.advance(3000)
  bench.holdsMarkers = true
  await bench.expect(bench.end(producer, true))
  await bench.world.advance(3000)
  await bench.answer(bench.release())
  await bench.failOver()
  for (const state of ['CompleteCommit', undefined])
    assert.equal(await bench.world.advance(1000).then(() => bench.state()?.transactionState), state)
})

test('only the producer that raised its own epoch may repeat that request, which sets its timeout', async () => {
  const bench = await TransactionBench.start()
  const first = await bench.expect(bench.init())
  const second = await bench.expect(bench.init('t', first))
  assert.deepEqual(await bench.expect(bench.init('t', { ...first, transactionTimeoutMs: 7 })), second)
  assert.equal(bench.state()?.transactionTimeoutMs, 7)
  await bench.expect(bench.init())
  for (const fenced of [first, second]) await bench.expect(bench.init('t', fenced), ErrorCode.PRODUCER_FENCED)
})

test('a decision is listed when it is committed, and a complete transaction verifies no partition', async () => {
  const { bench, producer } = await begin()
  bench.log.isAutoCommitting = false
  void bench.end(producer, true, { apiVersion: 4 })
  for (const state of ['Ongoing', 'PrepareCommit', 'CompleteCommit']) {
    await bench.world.settle()
    const { transactionStates } = await bench.coordinator.list(ListTransactionsRequest.create())
    assert.equal(transactionStates?.[0].transactionState, state)
    bench.log.commit()
  }
  const write = { ...producer, transactionalId: 't', partitions: new Map([['topic', [0]]]), clientVersion: 0 }
  assert.equal((await bench.coordinator.verifyPartitions({}, write))('topic', 0), ErrorCode.TRANSACTION_ABORTABLE)
})

test('a producer that has missed the response to its EndTxn initializes with its old epoch, despite a late resignation', async () => {
  const { bench, producer } = await begin()
  const next = await bench.expect(bench.end(producer, true))
  bench.coordinator.onElection(0, 2)
  bench.coordinator.onResignation(0, 1)
  assert.deepEqual(await bench.expect(bench.init('t', producer)), next)
})

test('aborts and expirations may need several batches, and an abort has the version of the cluster', async () => {
  const bench = await TransactionBench.start({ idExpirationMs: 1, expirationIntervalMs: 100_000 })
  const ids = [...'abcd'].map((id) => id.repeat(100))
  bench.log.maxBytes = 400
  for (const transactionalId of ids)
    await bench.expect(
      bench.add(await bench.expect(bench.init(transactionalId)), [0], { transactionalId, clientVersion: 0 })
    )
  await bench.world.advance(100_000)
  assert.deepEqual(
    bench.markers.map(({ transactionVersion }) => transactionVersion),
    [2, 2, 2, 2]
  )
  assert.deepEqual(
    ids.filter((id) => bench.state(id)?.errorCode === 0),
    []
  )
})
