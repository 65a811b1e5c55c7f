// A Produce request for many partitions lets other connections go on between its appends.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import {
  AddPartitionsToTxnRequest,
  AddPartitionsToTxnResponse,
  CoordinatorType,
  DeleteTopicsRequest,
  DeleteTopicsResponse,
  EndTxnRequest,
  EndTxnResponse,
  ErrorCode,
  encodeBatch,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  InitProducerIdRequest,
  InitProducerIdResponse,
  ProduceRequest,
  ProduceResponse
} from '@odradek/protocol'
import { eventually } from '@odradek/testkit'
import { batchOf, createTopic, fetchOne, produce, startBroker, valuesOf } from '../support/test-broker.ts'

/** A broker with the topics a and b, whose requests stop after their first append until `resume` is called. */
async function pausingBroker(t: TestContext) {
  const broker = await startBroker({ overrides: { 'transaction.state.log.num.partitions': '1' } })
  t.after(() => broker[Symbol.asyncDispose]())
  const [client, other] = [await broker.connect(), await broker.connect()]
  for (const name of ['a', 'b']) await createTopic(client, name)

  const [paused, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  function pause(): Promise<void> {
    paused.resolve()
    return resumed.promise
  }
  t.mock.method(broker.server.world.scheduler, 'slices', (lane: string) =>
    lane === 'appends' ? pause : () => undefined
  )

  async function sendToBoth(records: Buffer, transactionalId: string | null = null) {
    const topicData = ['a', 'b'].map((name) => ({ name, partitionData: [{ index: 0, records }] }))
    const body = { acks: -1, timeoutMs: 30_000, transactionalId, topicData }
    const { responses } = await client.call(ProduceRequest, ProduceResponse, 11, body)
    return responses.map(({ name, partitionResponses: [{ errorCode, baseOffset }] }) => [name, errorCode, baseOffset])
  }
  return { client, other, sendToBoth, paused: paused.promise, resume: resumed.resolve }
}

test('another connection appends during the pause, and the same connection only after it', async (t) => {
  const { client, other, sendToBoth, paused, resume } = await pausingBroker(t)
  const wide = sendToBoth(batchOf('wide'))
  const next = produce(client, 'b', batchOf('next'))
  await paused
  await produce(other, 'b', batchOf('other'))
  resume()

  assert.deepEqual(await wide, [
    ['a', ErrorCode.NONE, 0],
    ['b', ErrorCode.NONE, 1]
  ])
  await next
  assert.deepEqual(valuesOf((await fetchOne(other, 'b', 0)).records), ['other', 'wide', 'next'])
})

test('a deletion during the pause fails the later append, and not the one that was acknowledged', async (t) => {
  const { other, sendToBoth, paused, resume } = await pausingBroker(t)
  const wide = sendToBoth(batchOf('wide'))
  await paused
  await produce(other, 'a', batchOf('other'))
  await other.call(DeleteTopicsRequest, DeleteTopicsResponse, 5, { topicNames: ['a', 'b'], timeoutMs: 5000 })
  resume()

  assert.deepEqual(await wide, [
    ['a', ErrorCode.NONE, 0],
    ['b', ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, -1]
  ])
})

test('a transaction that ends during the pause gets no batch after its marker', async (t) => {
  const { other, sendToBoth, paused, resume } = await pausingBroker(t)
  const transactionalId = 'wide'
  const lookup = { keyType: CoordinatorType.TRANSACTION, coordinatorKeys: [transactionalId] }
  await other.call(FindCoordinatorRequest, FindCoordinatorResponse, 4, lookup)
  const { producerId, producerEpoch } = await eventually(async () => {
    const init = { transactionalId, transactionTimeoutMs: 60_000 }
    const response = await other.call(InitProducerIdRequest, InitProducerIdResponse, 4, init)
    assert.equal(response.errorCode, ErrorCode.NONE)
    return response
  })
  const batch = (baseSequence: number) =>
    encodeBatch({
      producerId,
      producerEpoch,
      baseSequence,
      isTransactional: true,
      records: [{ value: 'v' }],
      timestamp: Date.now()
    })

  // The transaction is open in both partitions, so the next request needs no verification when it arrives.
  await other.call(AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, 3, {
    v3AndBelowTransactionalId: transactionalId,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: ['a', 'b'].map((name) => ({ name, partitions: [0] }))
  })
  for (const name of ['a', 'b']) await produce(other, name, batch(0), { transactionalId, version: 11 })

  const wide = sendToBoth(batch(1), transactionalId)
  await paused
  await other.call(EndTxnRequest, EndTxnResponse, 3, { transactionalId, producerId, producerEpoch, committed: false })
  await eventually(async () => assert.equal((await fetchOne(other, 'b', 0)).lastStableOffset, 2))
  resume()

  assert.deepEqual((await wide)[1], ['b', ErrorCode.NOT_ENOUGH_REPLICAS, -1])
  const { highWatermark, lastStableOffset } = await fetchOne(other, 'b', 0)
  assert.deepEqual([highWatermark, lastStableOffset], [2, 2])
})
