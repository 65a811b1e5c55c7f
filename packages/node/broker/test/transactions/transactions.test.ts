import assert from 'node:assert/strict'
import { after, before, describe, type TestContext, test } from 'node:test'
import {
  AddOffsetsToTxnRequest,
  AddOffsetsToTxnResponse,
  AddPartitionsToTxnRequest,
  AddPartitionsToTxnResponse,
  CoordinatorType,
  EndTxnRequest,
  EndTxnResponse,
  ErrorCode,
  encodeBatch,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  InitProducerIdRequest,
  InitProducerIdResponse,
  ListOffsetsRequest,
  ListOffsetsResponse,
  OffsetFetchRequest,
  OffsetFetchResponse,
  ProduceRequest,
  ProduceResponse,
  TxnOffsetCommitRequest,
  TxnOffsetCommitResponse
} from '@odradek/protocol'
import type { RawClient } from '../support/raw-client.ts'
import { createTopic, fetchOne, produce, startBroker, type TestBroker, valuesOf } from '../support/test-broker.ts'

const READ_COMMITTED = 1

interface Producer {
  readonly transactionalId: string
  readonly producerId: number
  readonly producerEpoch: number
}

let broker: TestBroker
let client: RawClient
before(async () => {
  broker = await startBroker({ overrides: { 'transaction.state.log.num.partitions': '3' } })
  client = await broker.connect()
})
after(() => broker[Symbol.asyncDispose]())

async function begin(transactionalId: string): Promise<Producer> {
  const found = await client.call(FindCoordinatorRequest, FindCoordinatorResponse, 4, {
    keyType: CoordinatorType.TRANSACTION,
    coordinatorKeys: [transactionalId]
  })
  assert.equal(found.coordinators[0].errorCode, ErrorCode.NONE)
  assert.deepEqual(found.coordinators[0].nodeId, broker.server.nodeId)
  const fields = { transactionalId, transactionTimeoutMs: 60_000 }
  for (;;) {
    const response = await client.call(InitProducerIdRequest, InitProducerIdResponse, 5, fields)
    if (response.errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) continue
    assert.equal(response.errorCode, ErrorCode.NONE)
    return { transactionalId, producerId: response.producerId, producerEpoch: response.producerEpoch }
  }
}

function batch({ producerId, producerEpoch }: Producer, baseSequence: number, ...values: string[]): Buffer {
  return encodeBatch({
    producerId,
    producerEpoch,
    baseSequence,
    isTransactional: true,
    records: values.map((value) => ({ value })),
    timestamp: Date.now()
  })
}

const write = (producer: Producer, topic: string, baseSequence: number, value: string, version = 12) =>
  produce(client, topic, batch(producer, baseSequence, value), { transactionalId: producer.transactionalId, version })

async function end(producer: Producer, committed: boolean, version = 5): Promise<Producer> {
  const { errorCode, producerId, producerEpoch } = await client.call(EndTxnRequest, EndTxnResponse, version, {
    ...producer,
    committed
  })
  assert.equal(errorCode, ErrorCode.NONE)
  return version >= 5 ? { ...producer, producerId, producerEpoch } : producer
}

const committed = async (topic: string) => {
  const { records, lastStableOffset, highWatermark, abortedTransactions } = await fetchOne(client, topic, 0, {
    isolationLevel: READ_COMMITTED
  })
  return { values: valuesOf(records), lag: highWatermark - lastStableOffset, aborted: abortedTransactions?.length }
}

describe('a transaction', () => {
  test('is readable once it is committed, and skipped when it is aborted', async () => {
    await createTopic(client, 'orders')
    const first = await begin('orders')
    assert.equal((await write(first, 'orders', 0, 'a')).errorCode, ErrorCode.NONE)
    assert.equal((await write(first, 'orders', 1, 'b')).errorCode, ErrorCode.NONE)
    assert.deepEqual(await committed('orders'), { values: [], lag: 2, aborted: undefined })
    const latest = await client.call(ListOffsetsRequest, ListOffsetsResponse, 7, {
      replicaId: -1,
      isolationLevel: READ_COMMITTED,
      topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, timestamp: -1 }] }]
    })
    assert.equal(latest.topics[0].partitions[0].offset, 0)
    const second = await end(first, true)
    assert.equal(second.producerEpoch, first.producerEpoch + 1)
    assert.equal((await write(second, 'orders', 0, 'c')).errorCode, ErrorCode.NONE)
    await end(second, false)
    const { values, lag, aborted } = await eventually(
      () => committed('orders'),
      ({ lag }) => lag === 0
    )
    assert.deepEqual(
      values.filter((value) => value.length === 1),
      ['a', 'b', 'c']
    )
    assert.equal(lag, 0)
    assert.equal(aborted, 1)
  })

  test('accepts records only for the partitions that its client added', async () => {
    await createTopic(client, 'added', { partitions: 2 })
    const producer = await begin('added')
    const add = (topic: string, partitions: number[]) =>
      client.call(AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, 3, {
        v3AndBelowTransactionalId: producer.transactionalId,
        v3AndBelowProducerId: producer.producerId,
        v3AndBelowProducerEpoch: producer.producerEpoch,
        v3AndBelowTopics: [{ name: topic, partitions }]
      })
    const codes = ({ resultsByTopicV3AndBelow: [{ resultsByPartition }] }: AddPartitionsToTxnResponse) =>
      resultsByPartition.map(({ partitionErrorCode }) => partitionErrorCode)
    assert.deepEqual(codes(await add('added', [0, 9])), [
      ErrorCode.OPERATION_NOT_ATTEMPTED,
      ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    ])
    assert.equal((await write(producer, 'added', 0, 'x', 11)).errorCode, ErrorCode.TRANSACTION_ABORTABLE)
    assert.equal((await write(producer, 'added', 0, 'x', 10)).errorCode, ErrorCode.INVALID_TXN_STATE)
    assert.deepEqual(codes(await add('added', [0])), [ErrorCode.NONE])
    assert.equal((await write(producer, 'added', 0, 'x', 11)).errorCode, ErrorCode.NONE)
    await end(producer, true, 4)
    assert.equal(
      (await write(producer, 'added', 1, 'late', 11)).errorCode,
      ErrorCode.TRANSACTION_ABORTABLE,
      'no coordinator would end it'
    )
    assert.deepEqual(
      (
        await eventually(
          () => committed('added'),
          ({ lag }) => lag === 0
        )
      ).values.length,
      2
    )
  })

  test('changes nothing when its producer is fenced by a successor', async () => {
    await createTopic(client, 'fenced')
    const zombie = await begin('fenced')
    assert.equal((await write(zombie, 'fenced', 0, 'lost')).errorCode, ErrorCode.NONE)
    const successor = await begin('fenced')
    assert.equal((await write(zombie, 'fenced', 1, 'late')).errorCode, ErrorCode.INVALID_PRODUCER_EPOCH)
    const late = await client.call(EndTxnRequest, EndTxnResponse, 5, { ...zombie, committed: true })
    assert.equal(late.errorCode, ErrorCode.PRODUCER_FENCED)
    assert.equal((await write(successor, 'fenced', 0, 'kept')).errorCode, ErrorCode.NONE)
    await end(successor, true)
    const { aborted } = await eventually(
      () => committed('fenced'),
      ({ lag }) => lag === 0
    )
    assert.equal(aborted, 1)
  })

  test('commits offsets together with its records', async () => {
    await createTopic(client, 'source')
    const fetchOffset = async () => {
      const { groups } = await client.call(OffsetFetchRequest, OffsetFetchResponse, 9, {
        groups: [{ groupId: 'g', topics: [{ name: 'source', partitionIndexes: [0] }] }]
      })
      return groups[0].topics[0].partitions[0].committedOffset
    }
    const commit = async (producer: Producer, committedOffset: number, version: number) => {
      const topics = [{ name: 'source', partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: '' }] }]
      const fields = { ...producer, groupId: 'g', topics }
      const response = await client.call(TxnOffsetCommitRequest, TxnOffsetCommitResponse, version, fields)
      return response.topics[0].partitions[0].errorCode
    }
    await client.call(FindCoordinatorRequest, FindCoordinatorResponse, 4, {
      keyType: CoordinatorType.GROUP,
      coordinatorKeys: ['g']
    })
    let producer = await begin('source')
    await eventually(
      () => commit(producer, 5, 5),
      (code) => code === ErrorCode.NONE
    )
    assert.equal(await fetchOffset(), -1)
    producer = await end(producer, true)
    await eventually(fetchOffset, (offset) => offset === 5)
    assert.equal(await commit(producer, 7, 5), ErrorCode.NONE)
    producer = await end(producer, false)
    assert.equal(await commit(producer, 9, 4), ErrorCode.TRANSACTION_ABORTABLE, 'AddOffsetsToTxn was not sent before')
    const added = await client.call(AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, 3, { ...producer, groupId: 'g' })
    assert.equal(added.errorCode, ErrorCode.NONE)
    assert.equal(await commit(producer, 9, 4), ErrorCode.NONE)
    await end(producer, true)
    await eventually(fetchOffset, (offset) => offset === 9)
  })
})

describe('a batch whose transaction is being verified', () => {
  /** Keeps the coordinator's next response on its way until `proceed` is called. */
  function delayVerdict(t: TestContext): { asked: Promise<void>; proceed: () => void } {
    const { verification } = broker.server.transactions
    const verify = verification.verify.bind(verification)
    const [asked, proceeding] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const delayed: typeof verify = async (...request) => {
      const verdict = await verify(...request)
      asked.resolve()
      await proceeding.promise
      return verdict
    }
    t.mock.method(verification, 'verify', delayed, { times: 1 })
    return { asked: asked.promise, proceed: proceeding.resolve }
  }

  /** One batch for each partition, on a connection of its own. */
  async function writeEach({ transactionalId }: Producer, version: number, ...batches: Buffer[]): Promise<number[]> {
    const topicData = [{ name: transactionalId, partitionData: batches.map((records, index) => ({ index, records })) }]
    const body = { transactionalId, acks: -1, timeoutMs: 5_000, topicData }
    const { responses } = await (await broker.connect()).call(ProduceRequest, ProduceResponse, version, body)
    return responses[0].partitionResponses.map(({ errorCode }) => errorCode)
  }

  const settled = (topic: string) =>
    eventually(
      () => committed(topic),
      ({ lag }) => lag === 0
    )

  test('opens no new transaction in a partition that got its marker meanwhile', async (t) => {
    await createTopic(client, 'torn', { partitions: 2 })
    const producer = await begin('torn')
    await client.call(AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, 3, {
      v3AndBelowTransactionalId: 'torn',
      v3AndBelowProducerId: producer.producerId,
      v3AndBelowProducerEpoch: producer.producerEpoch,
      // A topic may be named twice.
      v3AndBelowTopics: [0, 1].map((partition) => ({ name: 'torn', partitions: [partition] }))
    })
    assert.equal((await write(producer, 'torn', 0, 'a', 11)).errorCode, ErrorCode.NONE)
    const { asked, proceed } = delayVerdict(t)
    const late = writeEach(producer, 11, batch(producer, 1, 'late'), batch(producer, 0, 'late'))
    await asked
    await end(producer, false, 4)
    await settled('torn')
    proceed()
    assert.deepEqual(await late, [ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.INVALID_TXN_STATE])
    assert.equal((await committed('torn')).lag, 0)
  })

  test('gets the error from which clients recover when the coordinator has aborted the transaction', async (t) => {
    await createTopic(client, 'stalled')
    const producer = await begin('stalled')
    const { asked, proceed } = delayVerdict(t)
    const late = writeEach(producer, 12, batch(producer, 0, 'late'))
    await asked
    await begin('stalled')
    proceed()
    assert.deepEqual(await late, [ErrorCode.INVALID_PRODUCER_EPOCH])
  })

  test('is accepted when its repetition on another connection was faster', async (t) => {
    await createTopic(client, 'twice')
    const producer = await begin('twice')
    const { asked, proceed } = delayVerdict(t)
    const slow = writeEach(producer, 12, batch(producer, 0, 'a'))
    await asked
    assert.deepEqual(await writeEach(producer, 12, batch(producer, 0, 'a')), [ErrorCode.NONE])
    proceed()
    assert.deepEqual(await slow, [ErrorCode.NONE])
    assert.equal((await committed('twice')).lag, 1)
  })

  test('is refused with another epoch than the first batch, because no marker could end it', async () => {
    await createTopic(client, 'mixed', { partitions: 2 })
    const producer = await begin('mixed')
    const codes = await writeEach(
      producer,
      12,
      batch(producer, 0, 'a'),
      batch({ ...producer, producerEpoch: 9 }, 0, 'b')
    )
    assert.deepEqual(codes, [ErrorCode.NONE, ErrorCode.INVALID_PRODUCER_ID_MAPPING])
  })
})

async function eventually<T>(look: () => Promise<T>, isThere: (found: T) => boolean): Promise<T> {
  for (const deadlineMs = performance.now() + 30_000; ;) {
    const found = await look()
    if (isThere(found)) return found
    assert.ok(performance.now() < deadlineMs, `${isThere} stays false for ${JSON.stringify(found)}`)
  }
}
