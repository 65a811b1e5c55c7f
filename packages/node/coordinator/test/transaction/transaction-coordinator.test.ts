import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ErrorCode, encodeBatch, ListTransactionsRequest } from '@odradek/protocol'
import { transactionRecordSerde } from '../../src/transaction/records.ts'
import { TransactionBench } from '../support/transaction-bench.ts'

const outcome = ({ markers }: TransactionBench) =>
  markers.map(({ producerId, producerEpoch, isCommit, partitions }) => [
    producerId,
    producerEpoch,
    isCommit,
    partitions.join()
  ])

/** A log that another coordinator left, of a producer with the last epoch that one may have. */
async function atLastEpoch(bench: TransactionBench) {
  const producer = { producerId: 1_000, producerEpoch: 32_766 }
  bench.nextProducerId = 1_001
  const record = transactionRecordSerde.encode({
    transactionalId: 't',
    valueVersion: 1,
    metadata: {
      ...producer,
      state: 'Empty',
      previousProducerId: 1_000,
      nextProducerId: -1,
      lastProducerEpoch: -1,
      timeoutMs: 60_000,
      partitions: new Map(),
      startMs: -1,
      updatedMs: bench.world.clock.now(),
      clientVersion: 0
    }
  })
  bench.log.put(0, encodeBatch({ baseOffset: 0, records: [{ ...record, timestamp: 0 }] }))
  await bench.failOver()
  return producer
}

describe('a transaction', () => {
  test('raises the epoch at its end with transaction.version 2, and its markers have the new epoch', async () => {
    const bench = await TransactionBench.start()
    const first = await bench.expect(bench.init())
    assert.equal(first.producerId, 1_000)
    assert.equal(first.producerEpoch, 0)
    await bench.expect(bench.add(first, [0, 1]))
    await bench.expect(bench.add(first, [1, 2]))
    assert.equal(bench.state()?.transactionState, 'Ongoing')
    const second = await bench.expect(bench.end(first, true))
    assert.equal(second.producerId, 1_000)
    assert.equal(second.producerEpoch, 1)
    assert.deepEqual(outcome(bench), [[1_000, 1, true, 'topic-0,topic-1,topic-2']])
    assert.equal(bench.state()?.transactionState, 'CompleteCommit')
    await bench.expect(bench.add(second, [0]))
    const third = await bench.expect(bench.end(second, false))
    assert.equal(third.producerEpoch, 2)
    assert.equal(bench.state()?.transactionState, 'CompleteAbort')
  })

  test('keeps its epoch for an older client', async () => {
    const bench = await TransactionBench.start()
    bench.transactionVersion = 0
    const producer = await bench.expect(bench.init())
    await bench.expect(bench.add(producer, [0], { clientVersion: 0 }))
    await bench.expect(bench.end(producer, true, { apiVersion: 4 }))
    assert.deepEqual(outcome(bench), [[1_000, 0, true, 'topic-0']])
    await bench.expect(bench.end(producer, true, { apiVersion: 4 }))
    await bench.expect(bench.end(producer, false, { apiVersion: 4 }), ErrorCode.INVALID_TXN_STATE)
    assert.equal(bench.markers.length, 1)
  })

  test('ends once: a repeated EndTxn has the same response, a late one changes nothing', async () => {
    const bench = await TransactionBench.start()
    const first = await bench.expect(bench.init())
    await bench.expect(bench.add(first, [0]))
    const second = await bench.expect(bench.end(first, true))
    assert.deepEqual(await bench.expect(bench.end(first, true)), second)
    await bench.expect(bench.end(first, false), ErrorCode.INVALID_TXN_STATE)
    await bench.expect(bench.add(second, [0]))
    await bench.expect(bench.end(first, true), ErrorCode.PRODUCER_FENCED)
    await bench.expect(bench.add(first, [5]), ErrorCode.PRODUCER_FENCED)
    assert.equal(bench.state()?.transactionState, 'Ongoing')
    assert.equal(bench.markers.length, 1)
  })

  test('waits for the markers of the previous one, unless the connection has closed', async () => {
    const bench = await TransactionBench.start()
    const first = await bench.expect(bench.init())
    await bench.expect(bench.add(first, [0]))
    bench.holdsMarkers = true
    const second = await bench.expect(bench.end(first, true))
    const next = bench.add(second, [1])
    const abandoned = bench.add(second, [7], { isAbandoned: true })
    await bench.world.settle()
    assert.equal(bench.state()?.transactionState, 'PrepareCommit')
    bench.release()
    assert.deepEqual(await bench.answer(Promise.all([next, abandoned])), [
      ErrorCode.NONE,
      ErrorCode.CONCURRENT_TRANSACTIONS
    ])
    assert.deepEqual(bench.state()?.topics, [{ topic: 'topic', partitions: [1] }])
  })

  test('may be followed at once by an abort, with which a producer gets a new epoch', async () => {
    const bench = await TransactionBench.start()
    const first = await bench.expect(bench.init())
    await bench.expect(bench.add(first, [0]))
    bench.holdsMarkers = true
    const second = await bench.expect(bench.end(first, true))
    const third = bench.end(second, false)
    await bench.world.settle()
    bench.release()
    assert.deepEqual((await bench.expect(third)).producerEpoch, second.producerEpoch + 1)
    assert.deepEqual(outcome(bench)[0], [1_000, 1, true, 'topic-0'])
  })

  test('answers waiting requests with an error when it stays undecided', async () => {
    const bench = await TransactionBench.start()
    const first = await bench.expect(bench.init())
    await bench.expect(bench.add(first, [0]))
    bench.holdsMarkers = true
    const second = await bench.expect(bench.end(first, true))
    const next = bench.add(second, [1])
    await bench.world.advance(5_000)
    await bench.expect(next, ErrorCode.CONCURRENT_TRANSACTIONS)
  })

  test('continues with a new producer id when the epochs have run out, and its last marker has the largest epoch', async () => {
    const bench = await TransactionBench.start()
    const last = await atLastEpoch(bench)
    await bench.expect(bench.add(last, [0]))
    const next = await bench.expect(bench.end(last, true))
    assert.equal(next.producerId, 1_001)
    assert.equal(next.producerEpoch, 0)
    assert.deepEqual(outcome(bench), [[1_000, 32_767, true, 'topic-0']])
    assert.deepEqual(await bench.expect(bench.end(last, true)), next, 'the answer was lost')
    await bench.expect(bench.add(next, [0]))
    await bench.expect(bench.end(last, true), ErrorCode.INVALID_PRODUCER_ID_MAPPING)
  })

  test('that the coordinator aborts in the last epoch leaves its producer a new id', async () => {
    for (const isTimedOut of [true, false]) {
      const bench = await TransactionBench.start()
      const last = await atLastEpoch(bench)
      await bench.expect(bench.add(last, [0]))
      if (isTimedOut) await bench.world.advance(80_000)
      const next = await bench.expect(isTimedOut ? bench.end(last, false) : bench.init('t', last))
      assert.equal(next.producerId, 1_001)
      assert.equal(next.producerEpoch, 0)
      assert.deepEqual(outcome(bench), [[1_000, 32_767, false, 'topic-0']])
      await bench.expect(bench.add(next, [0]))
      assert.equal((await bench.expect(bench.end(next, true))).producerEpoch, 1)
    }
  })

  test('is aborted when it is open for too long, and its producer is fenced', async () => {
    const bench = await TransactionBench.start()
    const producer = await bench.expect(bench.init('t', { transactionTimeoutMs: 15_000 }))
    await bench.expect(bench.add(producer, [0]))
    await bench.world.advance(14_000)
    assert.deepEqual(outcome(bench), [])
    await bench.world.advance(10_000)
    assert.deepEqual(outcome(bench), [[1_000, 1, false, 'topic-0']])
    assert.equal(bench.state()?.transactionState, 'CompleteAbort')
    await bench.expect(bench.end(producer, true), ErrorCode.INVALID_TXN_STATE)
    await bench.expect(bench.add(producer, [0]), ErrorCode.PRODUCER_FENCED)
  })

  test('continues in another coordinator from any state', async () => {
    const bench = await TransactionBench.start()
    const first = await bench.expect(bench.init())
    await bench.expect(bench.add(first, [0]))
    await bench.failOver()
    assert.equal(bench.state()?.transactionState, 'Ongoing')
    await bench.expect(bench.add(first, [1]))
    bench.holdsMarkers = true
    const second = await bench.expect(bench.end(first, true))
    bench.holdsMarkers = false
    await bench.failOver()
    await bench.world.settle()
    assert.deepEqual(outcome(bench), [[1_000, 1, true, 'topic-0,topic-1']])
    assert.equal(bench.markers[0].coordinatorEpoch, 2)
    assert.equal(bench.state()?.transactionState, 'CompleteCommit')
    bench.release()
    await bench.world.settle()
    assert.equal(bench.state()?.transactionState, 'CompleteCommit')
    await bench.expect(bench.add(second, [0]))
  })

  test('stays open when its decision could not be written', async () => {
    const bench = await TransactionBench.start()
    const producer = await bench.expect(bench.init())
    await bench.expect(bench.add(producer, [0]))
    bench.log.failures.push(ErrorCode.NOT_ENOUGH_REPLICAS)
    await bench.expect(bench.end(producer, true), ErrorCode.COORDINATOR_NOT_AVAILABLE)
    assert.equal(bench.state()?.transactionState, 'Ongoing')
    await bench.world.advance(1_000)
    assert.equal(bench.markers.length, 0)
    await bench.expect(bench.end(producer, true))
    assert.equal(bench.markers.length, 1)
  })

  test('has no markers when its decision was lost before it was committed, and is open again', async () => {
    const bench = await TransactionBench.start()
    const producer = await bench.expect(bench.init())
    await bench.expect(bench.add(producer, [0]))
    bench.log.isAutoCommitting = false
    const ended = bench.end(producer, true)
    await bench.world.advance(7_000)
    assert.notEqual((await ended).errorCode, ErrorCode.NONE)
    assert.deepEqual(outcome(bench), [])
    bench.log.loseUncommitted()
    bench.log.isAutoCommitting = true
    await bench.world.advance(1_000)
    assert.equal(bench.state()?.transactionState, 'Ongoing')
    await bench.expect(bench.end(producer, false))
    assert.deepEqual(outcome(bench), [[1_000, 1, false, 'topic-0']])
  })

  test('is completed later when its completion could not be written', async () => {
    const bench = await TransactionBench.start()
    const producer = await bench.expect(bench.init())
    await bench.expect(bench.add(producer, [0]))
    bench.holdsMarkers = true
    await bench.expect(bench.end(producer, true))
    bench.log.failures.push(ErrorCode.NOT_ENOUGH_REPLICAS)
    bench.release()
    await bench.world.settle()
    assert.equal(bench.state()?.transactionState, 'PrepareCommit')
    await bench.world.advance(1_000)
    assert.equal(bench.state()?.transactionState, 'CompleteCommit')
  })
})

describe('InitProducerId', () => {
  test('from another producer aborts the open transaction and fences the previous producer', async () => {
    const bench = await TransactionBench.start()
    const zombie = await bench.expect(bench.init())
    await bench.expect(bench.add(zombie, [0]))
    const heir = await bench.expect(bench.init())
    assert.deepEqual(outcome(bench), [[1_000, 1, false, 'topic-0']])
    assert.equal(heir.producerId, 1_000)
    assert.equal(heir.producerEpoch, 2)
    await bench.expect(bench.end(zombie, true), ErrorCode.PRODUCER_FENCED)
    await bench.expect(bench.add(zombie, [0]), ErrorCode.PRODUCER_FENCED)
    await bench.expect(bench.init('t', zombie), ErrorCode.PRODUCER_FENCED)
  })

  test('from the same producer raises its epoch once, however often it is repeated', async () => {
    const bench = await TransactionBench.start()
    const producer = await bench.expect(bench.init())
    const next = await bench.expect(bench.init('t', producer))
    assert.equal(next.producerEpoch, 1)
    assert.deepEqual(await bench.expect(bench.init('t', producer)), next)
    await bench.expect(bench.init())
    await bench.expect(bench.init('t', producer), ErrorCode.PRODUCER_FENCED)
  })

  test('can be repeated at the next coordinator, until another producer takes the id', async () => {
    for (const isExhausted of [false, true]) {
      const bench = await TransactionBench.start()
      const producer = await (isExhausted ? atLastEpoch(bench) : bench.expect(bench.init()))
      const next = await bench.expect(bench.init('t', producer))
      await bench.failOver()
      assert.deepEqual(await bench.expect(bench.init('t', producer)), next)

      await bench.expect(bench.init())
      await bench.failOver()
      for (const fenced of [producer, next]) await bench.expect(bench.init('t', fenced), ErrorCode.PRODUCER_FENCED)
    }
  })

  test('resumes a producer whose transaction timed out at the previous coordinator', async () => {
    const bench = await TransactionBench.start()
    const producer = await bench.expect(bench.init())
    await bench.expect(bench.add(producer, [0]))
    await bench.world.advance(80_000)
    await bench.failOver()
    assert.equal((await bench.expect(bench.init('t', producer))).producerEpoch, 1)
  })

  test('refuses invalid ids and timeouts', async () => {
    const bench = await TransactionBench.start()
    await bench.expect(bench.init(''), ErrorCode.INVALID_REQUEST)
    await bench.expect(bench.init('t', { transactionTimeoutMs: 0 }), ErrorCode.INVALID_TRANSACTION_TIMEOUT)
    await bench.expect(bench.init('t', { transactionTimeoutMs: 900_001 }), ErrorCode.INVALID_TRANSACTION_TIMEOUT)
    await bench.expect(bench.end({ producerId: 1, producerEpoch: 0 }, true), ErrorCode.INVALID_PRODUCER_ID_MAPPING)
  })

  test('returns a new producer id when the epochs have run out', async () => {
    const bench = await TransactionBench.start()
    const last = await atLastEpoch(bench)
    const next = await bench.expect(bench.init('t', last))
    assert.equal(next.producerId, 1_001)
    assert.equal(next.producerEpoch, 0)
    assert.deepEqual(await bench.expect(bench.init('t', last)), next, 'the answer was lost')
  })
})

describe('transactional ids', () => {
  test('expire when they are unused for long, except with an open transaction', async () => {
    const bench = await TransactionBench.start({ idExpirationMs: 50_000_000, abortIntervalMs: 1_000_000_000 })
    await bench.expect(bench.init('idle'))
    await bench.expect(bench.add(await bench.expect(bench.init('open')), [0], { transactionalId: 'open' }))
    await bench.world.advance(40_000_000)
    assert.equal(bench.state('idle')?.errorCode, ErrorCode.NONE)
    await bench.world.advance(20_000_000)
    assert.equal(bench.state('idle')?.errorCode, ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
    assert.equal(bench.state('open')?.transactionState, 'Ongoing')
  })

  test('are listed by state, producer and duration', async () => {
    const bench = await TransactionBench.start()
    const open = await bench.expect(bench.init('open'))
    await bench.expect(bench.add(open, [0], { transactionalId: 'open' }))
    await bench.expect(bench.init('empty'))
    await bench.world.advance(5_000)
    const list = async (filters: object) => {
      const { transactionStates, unknownStateFilters } = await bench.coordinator.list(
        ListTransactionsRequest.create(filters)
      )
      return [
        ...(transactionStates ?? []).map(({ transactionalId }) => transactionalId),
        ...(unknownStateFilters ?? [])
      ]
    }
    assert.deepEqual(await list({}), ['open', 'empty'])
    assert.deepEqual(await list({ stateFilters: ['Ongoing', 'Odd'] }), ['open', 'Odd'])
    assert.deepEqual(await list({ producerIdFilters: [1_001] }), ['empty'])
    assert.deepEqual(await list({ stateFilters: ['Ongoing'], durationFilter: 4_000 }), ['open'])
    assert.deepEqual(await list({ stateFilters: ['Ongoing'], durationFilter: 6_000 }), [])
    assert.deepEqual(
      [await list({ transactionalIdPattern: 'o.*' }), await list({ transactionalIdPattern: 'o' })],
      [['open'], []]
    )
    const { errorCode } = await bench.coordinator.list(ListTransactionsRequest.create({ transactionalIdPattern: '(' }))
    assert.equal(errorCode, ErrorCode.INVALID_REGULAR_EXPRESSION)
    await bench.expect(bench.init('x'.repeat(1_000)))
    const slow = await bench.coordinator.list(ListTransactionsRequest.create({ transactionalIdPattern: '(x*){1000}' }))
    assert.equal(slow.errorCode, ErrorCode.INVALID_REGULAR_EXPRESSION, 'one match would take too long')
  })
})
