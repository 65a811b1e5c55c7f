import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EndTxnRequest, ErrorCode } from '@odradek/protocol'
import {
  type Admission,
  type Arrival,
  decideAdmission,
  type ProducerConnection
} from '../../src/transaction/late-requests.ts'
import { TransactionBench } from '../support/transaction-bench.ts'

const PRODUCER = { producerId: 7, producerEpoch: 3 }
const LAST_END = { ...PRODUCER, atMs: 9_000, connectionId: 'new', connectionOpenedMs: 8_000 }
const OLD = { id: 'old', openedMs: 1_000, quietSinceMs: 2_000, hasPeerClosed: false }
/** The producer gave up its connection after six seconds, and repeated its commit on a new one. */
const LATE: Arrival = {
  producer: PRODUCER,
  connection: OLD,
  isProducersConnection: true,
  lastEnd: LAST_END,
  loadedMs: 500,
  nowMs: 9_100
}

const on = (changes: Partial<ProducerConnection>) => ({ connection: { ...OLD, ...changes } })
const CLOSED = on({ hasPeerClosed: true })

const ADMISSIONS: readonly (readonly [string, Partial<Arrival>, Admission])[] = [
  ['a replaced connection', {}, 'reject'],
  ['a connection that was replaced after exactly five seconds', on({ quietSinceMs: 3_000 }), 'reject'],
  ['a connection that was busy shortly before its pool grew', on({ quietSinceMs: 3_001 }), { waitMs: 100 }],
  ['a recently used connection of a pool', on({ quietSinceMs: 8_900 }), { waitMs: 20 }],
  ['a closed connection of a pool', on({ quietSinceMs: 8_900, hasPeerClosed: true }), 'reject'],
  ['an idle connection of another process', { isProducersConnection: false }, { waitMs: 100 }],
  ['a connection with a response since the last end', on({ quietSinceMs: 9_000 }), 'execute'],
  ['a new connection that its client has closed', on({ quietSinceMs: 9_050, hasPeerClosed: true }), 'execute'],
  ['the connection of the last end', on({ id: 'new', hasPeerClosed: true }), 'execute'],
  ['the first transaction', { ...CLOSED, lastEnd: undefined }, 'execute'],
  ['another epoch', { ...CLOSED, lastEnd: { ...LAST_END, producerEpoch: 2 } }, 'execute'],
  ['another producer id', { ...CLOSED, lastEnd: { ...LAST_END, producerId: 6 } }, 'execute'],
  ['a closed connection from before a coordinator move', { ...CLOSED, lastEnd: undefined, loadedMs: 6_000 }, 'reject'],
  ['an open connection from before a coordinator move', { lastEnd: undefined, loadedMs: 6_000 }, { waitMs: 100 }],
  ['another epoch after a move', { lastEnd: { ...LAST_END, producerEpoch: 2 }, loadedMs: 6_000 }, { waitMs: 100 }]
]

test('a request is rejected only if it may be late, and its client has closed or replaced the connection', () => {
  for (const [name, changes, expected] of ADMISSIONS) {
    assert.deepEqual(decideAdmission({ ...LATE, ...changes }), expected, name)
  }
})

/** A producer that has committed on its second connection, opened `gapMs` after its last use of the first. */
async function afterCommitElsewhere(gapMs: number, fencesLateRequests = true) {
  const bench = await TransactionBench.start({ fencesLateRequests })
  const { producerId, producerEpoch } = await bench.expect(bench.init())
  const producer = { transactionalId: 't', producerId, producerEpoch }
  const open = (id: string) => {
    const nowMs = bench.world.clock.monotonicMs()
    return { id, openedMs: nowMs, quietSinceMs: nowMs, hasPeerClosed: false }
  }
  const add = (producerConnection: ProducerConnection) =>
    bench.coordinator.addPartitions(
      { producerConnection },
      { ...producer, partitions: new Map([['topic', [0]]]), clientVersion: 0 }
    )
  const commit = async (producerConnection: ProducerConnection) => {
    const request = EndTxnRequest.create({ ...producer, committed: true })
    return (await bench.coordinator.endTransaction({ apiVersion: 3, producerConnection }, request)).errorCode ?? 0
  }

  const first = open('first')
  await bench.expect(add(first))
  await bench.world.advance(gapMs)
  const second = open('second')
  await bench.expect(commit(second))
  return { bench, first, second, add, commit }
}

test('a commit on a replaced connection leaves the next transaction open, and its retry is executed', async () => {
  const { bench, first, second, add, commit } = await afterCommitElsewhere(6_000)
  await bench.expect(add(second))
  await bench.expect(commit(first), ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  assert.equal(bench.state()?.transactionState, 'Ongoing')
  assert.equal(bench.coordinator.lateRequests, 1)

  first.quietSinceMs = bench.world.clock.monotonicMs()
  await bench.expect(commit(first))
  assert.equal(bench.state()?.transactionState, 'CompleteCommit')
})

test('a late request to add a partition opens no transaction', async () => {
  const { bench, first, add } = await afterCommitElsewhere(6_000)
  await bench.expect(add(first), ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  assert.equal(bench.state()?.transactionState, 'CompleteCommit')
})

test('a commit on an idle connection of a pool is executed, unless the connection closes', async () => {
  for (const closes of [false, true]) {
    const { bench, first, second, add, commit } = await afterCommitElsewhere(500)
    await bench.expect(add(second))
    const response = commit(first)
    await bench.world.advance(10)
    first.hasPeerClosed = closes
    await bench.world.advance(40)
    await bench.expect(response, closes ? ErrorCode.COORDINATOR_LOAD_IN_PROGRESS : ErrorCode.NONE)
    assert.equal(bench.state()?.transactionState, closes ? 'Ongoing' : 'CompleteCommit')
  }
})

test('a new coordinator rejects a commit on a closed connection that is older than its election', async () => {
  const { bench, first, second, add, commit } = await afterCommitElsewhere(500)
  await bench.expect(add(second))
  await bench.failOver()
  first.hasPeerClosed = true
  await bench.expect(commit(first), ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  assert.equal(bench.state()?.transactionState, 'Ongoing')
})

test('without the fence, a late commit ends the next transaction', async () => {
  const { bench, first, second, add, commit } = await afterCommitElsewhere(6_000, false)
  await bench.expect(add(second))
  await bench.expect(commit(first))
  assert.equal(bench.state()?.transactionState, 'CompleteCommit')
})
