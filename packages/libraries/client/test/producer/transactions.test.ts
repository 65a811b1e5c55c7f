// The states of a transaction and the sequences of batches, with a coordinator that is a plain object.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { EndTxnRequest, ErrorCode, InitProducerIdRequest, TxnOffsetCommitRequest } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { KafkaError } from '../../src/errors.ts'
import { toLogger } from '../../src/logging.ts'
import { SequenceManager } from '../../src/producer/identity.ts'
import { PartitionQueue } from '../../src/producer/partition-queue.ts'
import { classifyProduceError } from '../../src/producer/produce-errors.ts'
import { ProducerBatch } from '../../src/producer/producer-batch.ts'
import { TransactionManager } from '../../src/producer/transactions.ts'

const OFFSETS = [{ topic: 'a', partition: 0, offset: 1 }]

/** An open transaction before KIP-890. `onRequest` may delay or fail a request. */
async function begin(onRequest: (request: unknown) => unknown = () => undefined) {
  const requests: unknown[] = []
  let producerEpoch = -1
  async function respond(_: unknown, request: unknown) {
    requests.push(request)
    await onRequest(request)
    if (request === InitProducerIdRequest) producerEpoch++
    const partitions = [{ partitionIndex: 0, errorCode: ErrorCode.NONE }]
    return { producerId: 1, producerEpoch, topics: [{ name: 'a', partitions }] }
  }
  const cluster = {
    world: { logger: toLogger({}) },
    metrics: { clientId: 'c' },
    retry: (_: string, __: unknown, attempt: () => unknown) => attempt(),
    coordinator: () => 1,
    connection: () => ({ versionFor: () => 5, features: new Map() }),
    call: respond,
    attempt: respond
  }
  const identity = new SequenceManager(true)
  const callbacks = { wake() {}, onFailure() {} }
  const manager = new TransactionManager({
    cluster: partial(cluster),
    transactionalId: 't',
    timeoutMs: 1,
    identity,
    ...callbacks
  })
  await manager.init()
  manager.begin()
  return { manager, identity, requests }
}

test('a transaction with a failed batch can only be aborted', async () => {
  const { manager } = await begin()
  manager.beginCommit()
  manager.batchFailed(new KafkaError(ErrorCode.MESSAGE_TOO_LARGE))
  await assert.rejects(manager.commit({}), /can only be aborted/)
})

test('a commit that waits for its records fails when one is lost and the program has begun to abort', async () => {
  const { manager, requests } = await begin()
  await manager.sendOffsets(OFFSETS, { groupId: 'g' }, {})
  manager.beginCommit()
  manager.batchFailed(new KafkaError(ErrorCode.MESSAGE_TOO_LARGE))
  manager.beginAbort()
  await assert.rejects(manager.commit({}), { code: 'MESSAGE_TOO_LARGE' })
  assert.equal(requests.includes(EndTxnRequest), false)
  await manager.abort({})
  manager.begin()
})

test('a commit waits for offsets that the program has not awaited, and fails with them', async () => {
  const response = Promise.withResolvers<void>()
  const { manager, requests } = await begin((request) => request === TxnOffsetCommitRequest && response.promise)
  const sending = manager.sendOffsets(OFFSETS, { groupId: 'g' }, {})
  manager.beginCommit()
  const outcomes = Promise.allSettled([sending, manager.commit({})])
  await setImmediate()
  response.reject(new KafkaError(ErrorCode.ILLEGAL_GENERATION))
  assert.deepEqual(
    (await outcomes).map(({ status }) => status),
    ['rejected', 'rejected']
  )
  assert.equal(requests.includes(EndTxnRequest), false)
})

test('a commit without a response cannot end the transaction after the next abort', async () => {
  let ends = 0
  const { manager, identity } = await begin((request) => {
    if (request === EndTxnRequest && ends++ === 0) throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT)
  })
  await manager.sendOffsets(OFFSETS, { groupId: 'g' }, {})
  manager.beginCommit()
  await assert.rejects(manager.commit({}), { code: 'REQUEST_TIMED_OUT' })
  manager.beginAbort()
  await manager.abort({})
  assert.equal(identity.current?.producerEpoch, 1)
})

function createBatch(queue: PartitionQueue): ProducerBatch {
  const batch = new ProducerBatch(
    queue,
    0,
    { compression: 'none', compressionLevel: undefined, isTransactional: false },
    128
  )
  batch.append(1, null, 'value', [])
  batch.seal()
  return batch
}

function sendFirstBatch() {
  const identity = new SequenceManager(false)
  identity.set({ producerId: 1, producerEpoch: 0 })
  const queue = new PartitionQueue('a', 0)
  const first = createBatch(queue)
  identity.assign(queue, first)
  return { identity, queue, first }
}

test('the second batch of a partition waits until the first is acknowledged', () => {
  const { identity, queue, first } = sendFirstBatch()
  assert.equal(identity.maySend(queue, createBatch(queue)), false)
  identity.acknowledged(queue, first)
  assert.equal(identity.maySend(queue, createBatch(queue)), true)
})

test('a partition that was idle continues its sequence, which a broker would otherwise take for a duplicate', () => {
  const { identity, queue, first } = sendFirstBatch()
  identity.acknowledged(queue, first)
  identity.forget(queue)
  const next = createBatch(new PartitionQueue('a', 0))
  identity.assign(next.queue, next)
  assert.equal(next.baseSequence, 1)
})

for (const [code, fatal] of [
  ['INVALID_PRODUCER_EPOCH', 'PRODUCER_FENCED'],
  ...(
    [
      'PRODUCER_FENCED',
      'TRANSACTION_COORDINATOR_FENCED',
      'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
      'CLUSTER_AUTHORIZATION_FAILED',
      'UNSUPPORTED_VERSION',
      'INVALID_PRODUCER_ID_MAPPING',
      'UNSUPPORTED_FOR_MESSAGE_FORMAT'
    ] as const
  ).map((code) => [code, code] as const),
  ['TRANSACTION_ABORTABLE', undefined],
  ['GROUP_AUTHORIZATION_FAILED', undefined]
] as const)
  test(`${code} from a coordinator ends the ${fatal ? 'producer' : 'transaction'}`, async () => {
    for (const refused of [TxnOffsetCommitRequest, EndTxnRequest]) {
      const { manager } = await begin(
        (request) => request === refused && Promise.reject(new KafkaError(ErrorCode[code]))
      )
      await assert.rejects(
        async () => {
          await manager.sendOffsets(OFFSETS, { groupId: 'g' }, {})
          manager.beginCommit()
          await manager.commit({})
        },
        { code: fatal ?? code }
      )
      assert.deepEqual(manager.fatalError?.code, fatal)
      assert.equal(manager.isAbortable, fatal === undefined)
    }
  })

test('a commit that is cancelled before its request leaves the transaction open, and after it undecided', async () => {
  const response = Promise.withResolvers<void>()
  const signal = AbortSignal.abort()
  const { manager } = await begin((request) =>
    request === EndTxnRequest ? signal.throwIfAborted() : request === TxnOffsetCommitRequest && response.promise
  )
  const sending = manager.sendOffsets(OFFSETS, { groupId: 'g' }, {})
  manager.beginCommit()
  await assert.rejects(manager.commit({ signal }), { name: 'AbortError' })
  manager.checkSend()
  response.resolve()
  await sending
  manager.beginCommit()
  await assert.rejects(manager.commit({}), { name: 'AbortError' })
  assert.throws(() => manager.checkSend(), /commit again, or abort/)
})

test('the verdict on a refused batch for a plain, an idempotent and a transactional producer', () => {
  const identities = [undefined, ...[false, true].map((isTransactional) => ({ isTransactional, isNext: () => true }))]
  for (const [code, facts, expected] of [
    ['DUPLICATE_SEQUENCE_NUMBER', '', 'duplicate duplicate duplicate'],
    ['RECORD_LIST_TOO_LARGE', '', 'fail fail fail'],
    ['RECORD_LIST_TOO_LARGE', 'several', 'split split split'],
    ['OUT_OF_ORDER_SEQUENCE_NUMBER', '', 'fail restart fail'],
    ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'resequenced', 'fail retry retry'],
    ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'resequenced, unresolved', 'fail restart fail'],
    ['UNKNOWN_PRODUCER_ID', '', 'fail restart fail'],
    ['UNKNOWN_PRODUCER_ID', 'resequenced', 'fail retry retry'],
    ['UNKNOWN_PRODUCER_ID', 'no log start', 'fail retry retry'],
    ['INVALID_PRODUCER_EPOCH', '', 'fail fail fail'],
    ['INVALID_PRODUCER_EPOCH', 'resequenced', 'fail retry fail']
  ] as const) {
    const has = (fact: string): boolean => facts.includes(fact)
    const batch = {
      count: has('several') ? 2 : 1,
      isResequenced: has('resequenced'),
      queue: { isUnresolved: has('unresolved') }
    }
    const refusal = { error: new KafkaError(ErrorCode[code]), batch, logStartOffset: has('no log start') ? -1 : 0 }
    assert.equal(
      identities.map((identity) => classifyProduceError({ ...refusal, identity } as never)).join(' '),
      expected,
      `${code} ${facts}`
    )
  }
})
