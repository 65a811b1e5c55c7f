// Whole numbers beyond 2^53 in requests, from clients that take nanoseconds for milliseconds or commit offsets of their
// own.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  DeleteRecordsRequest,
  DeleteRecordsResponse,
  ErrorCode,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  InitProducerIdRequest,
  InitProducerIdResponse,
  OffsetCommitRequest,
  OffsetCommitResponse,
  OffsetFetchRequest,
  OffsetFetchResponse,
  WriteTxnMarkersRequest,
  WriteTxnMarkersResponse
} from '@odradek/protocol'
import { createMemoryDisk } from '@odradek/world/node'
import type { RawClient } from '../support/raw-client.ts'
import { createTopic, fetchOne, startBroker } from '../support/test-broker.ts'

async function committedOffset(client: RawClient): Promise<number> {
  await client.call(FindCoordinatorRequest, FindCoordinatorResponse, 3, { key: 'far' })
  for (;;) {
    const request = { groupId: 'far', topics: [{ name: 'near', partitionIndexes: [0] }] }
    const { errorCode, topics } = await client.call(OffsetFetchRequest, OffsetFetchResponse, 7, request)
    if (errorCode === ErrorCode.NONE) return topics[0].partitions[0].committedOffset
  }
}

test('an offset of 2^60 is committed, and still there after a restart', { timeout: 60_000 }, async () => {
  const disk = createMemoryDisk()
  {
    await using broker = await startBroker({ disk })
    const client = await broker.connect()
    await createTopic(client, 'near')
    await client.call(FindCoordinatorRequest, FindCoordinatorResponse, 3, { key: 'far' })
    const partitions = [{ partitionIndex: 0, committedOffset: 2 ** 60, committedMetadata: '' }]
    for (;;) {
      const request = { groupId: 'far', topics: [{ name: 'near', partitions }] }
      const { topics } = await client.call(OffsetCommitRequest, OffsetCommitResponse, 8, request)
      const { errorCode } = topics[0].partitions[0]
      if (errorCode === ErrorCode.NONE) break
      assert.ok(
        [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.NOT_COORDINATOR].includes(errorCode as 14),
        String(errorCode)
      )
    }
    assert.equal(await committedOffset(client), 2 ** 60)
  }
  await using broker = await startBroker({ disk, isNew: false })
  assert.equal(await committedOffset(await broker.connect()), 2 ** 60)
})

test('offsets and producer ids beyond 2^53 are answered as unknown ones', async () => {
  await using broker = await startBroker()
  const client = await broker.connect()
  await createTopic(client, 'near')
  assert.equal((await fetchOne(client, 'near', 2 ** 60)).errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
  const partitions = [{ partitionIndex: 0, offset: 2 ** 60 }]
  const deleted = await client.call(DeleteRecordsRequest, DeleteRecordsResponse, 2, {
    topics: [{ name: 'near', partitions }]
  })
  assert.equal(deleted.topics[0].partitions[0].errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
  const producer = { transactionalId: null, transactionTimeoutMs: 1000, producerId: 2 ** 60, producerEpoch: 0 }
  const { errorCode, producerId } = await client.call(InitProducerIdRequest, InitProducerIdResponse, 4, producer)
  assert.equal(errorCode, ErrorCode.NONE)
  assert.ok(producerId < 2 ** 53)
})

test('a transaction marker repeats a producer id beyond 2^53', async () => {
  await using broker = await startBroker()
  const client = await broker.connect()
  const topics = [{ name: 'absent', partitionIndexes: [0] }]
  const request = {
    markers: [{ producerId: 2 ** 60, producerEpoch: 0, transactionResult: true, topics, coordinatorEpoch: 0 }]
  }
  const { markers } = await client.call(WriteTxnMarkersRequest, WriteTxnMarkersResponse, 1, request)
  assert.equal(markers[0].producerId, 2 ** 60)
  assert.equal(markers[0].topics[0].partitions[0].errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
})
