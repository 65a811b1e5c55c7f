// Requests of which only one part is wrong, and the fields that handlers pass to coordinators for fencing.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, encodeBatch, restoreMark } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import type { Need } from '../../src/access/authorizer.ts'
import { produceHandler } from '../../src/handlers/00-produce.ts'
import { listOffsetsHandler } from '../../src/handlers/02-list-offsets.ts'
import { offsetForLeaderEpochHandler } from '../../src/handlers/23-offset-for-leader-epoch.ts'
import { addPartitionsToTxnHandler } from '../../src/handlers/24-add-partitions-to-txn.ts'
import { addOffsetsToTxnHandler } from '../../src/handlers/25-add-offsets-to-txn.ts'
import { writeTxnMarkersHandler } from '../../src/handlers/27-write-txn-markers.ts'
import { initializeShareGroupStateHandler } from '../../src/handlers/83-initialize-share-group-state.ts'
import { readShareGroupStateHandler } from '../../src/handlers/84-read-share-group-state.ts'
import { writeShareGroupStateHandler } from '../../src/handlers/85-write-share-group-state.ts'
import { readShareGroupStateSummaryHandler } from '../../src/handlers/87-read-share-group-state-summary.ts'
import { appendRestored } from '../../src/produce/restored-batches.ts'
import { CLOSE_CONNECTION } from '../../src/request/handler.ts'
import { appendTo, written } from '../support/partitions.ts'
import { callHandler, errorCodesIn } from '../support/virtual-handlers.ts'
import { batchAt, idFor, partitionRecord, TOPIC_ID, topicRecord, VirtualNode } from '../support/virtual-node.ts'

const { NONE, OPERATION_NOT_ATTEMPTED, TOPIC_AUTHORIZATION_FAILED } = ErrorCode
const PRODUCER = { producerId: 7, producerEpoch: 2 }

async function openBroker() {
  const node = await VirtualNode.open()
  node.publish(topicRecord('others'), partitionRecord({ topicId: idFor('others'), leader: 2 }))
  const partition = await node.addReplica({ records: 2, replicas: [1] })
  const passed: unknown[] = []
  const coordinator = { addPartitions: async (_: object, write: object) => passed.push(write) && NONE }
  const broker = Object.assign(node, {
    transactions: { coordinator, verification: { onMarker() {} } },
    groups: { partitionFor: () => 0 }
  })
  return { broker, partition, log: partition.log, passed }
}

test('one failed partition closes the connection under acks=0, and one transactional batch without its id refuses all', async () => {
  const { broker, log } = await openBroker()
  const send = (acks: number, last: Buffer) =>
    callHandler(
      produceHandler,
      broker,
      {
        acks,
        transactionalId: null,
        topicData: [
          { name: 'others' },
          { name: 'events', partitionData: [batchAt(0), last].map((records, index) => ({ index, records })) }
        ]
      },
      12
    )
  const transactional = encodeBatch({ ...PRODUCER, baseSequence: 0, isTransactional: true, records: [{ value: 'v' }] })
  assert.deepEqual(
    errorCodesIn(await send(1, transactional)),
    Array(2).fill(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
  )
  assert.equal(log.logEndOffset, 2)
  assert.equal(await send(0, batchAt(0)), CLOSE_CONNECTION)
})

test('a restore is refused whole for one batch with a producer', async () => {
  const { partition, log } = await openBroker()
  partition.reconfigure({ ...log.config, retentionMs: restoreMark(0) }, 1)
  const restore = (second: Buffer) =>
    appendRestored(partition, Buffer.concat([batchAt(2), second]), partial({ now: 1 }))?.errorCode
  assert.equal(
    restore(encodeBatch({ ...PRODUCER, baseOffset: 3, baseSequence: 0, records: [{ value: 'v' }] })),
    ErrorCode.INVALID_RECORD
  )
  assert.equal(restore(batchAt(3)), undefined)
  assert.equal(log.logEndOffset, 4)
})

test('a transaction gets none of its partitions when one topic is forbidden, internal or missing', async () => {
  const { broker, passed } = await openBroker()
  Object.assign(broker, { authorizer: { allows: (_: object, { name }: Need) => name !== 'secret' } })
  for (const [second, errorCode] of [
    ['secret', TOPIC_AUTHORIZATION_FAILED],
    ['__consumer_offsets', TOPIC_AUTHORIZATION_FAILED],
    ['gone', ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
    ['others', NONE]
  ] as const) {
    const request = {
      v3AndBelowProducerId: 7,
      v3AndBelowProducerEpoch: 2,
      v3AndBelowTopics: ['events', second].map((name) => ({ name, partitions: [0] }))
    }
    assert.deepEqual(errorCodesIn(await callHandler(addPartitionsToTxnHandler, broker, request, 3)), [
      NONE,
      errorCode && OPERATION_NOT_ATTEMPTED,
      errorCode
    ])
    assert.equal(passed.length, Number(errorCode === NONE))
  }
  await callHandler(addOffsetsToTxnHandler, broker, { ...PRODUCER, groupId: 'g' })
  assertFields(passed, [PRODUCER, PRODUCER])
})

test('a marker of an earlier producer or coordinator is fenced', async () => {
  const { broker } = await openBroker()
  const markers = [
    [2, 5],
    [1, 5],
    [2, 4]
  ].map(([producerEpoch, coordinatorEpoch]) => ({
    producerId: 7,
    producerEpoch,
    coordinatorEpoch,
    topics: [{ name: 'events', partitionIndexes: [0] }]
  }))
  assert.deepEqual(errorCodesIn(await callHandler(writeTxnMarkersHandler, broker, { markers })), [
    NONE,
    ErrorCode.INVALID_PRODUCER_EPOCH,
    ErrorCode.TRANSACTION_COORDINATOR_FENCED
  ])
})

test('offsets come with the epoch in which they were written, by which clients detect a truncation', async () => {
  const { broker, partition, log } = await openBroker()
  broker.place({ replicas: [1], leaderEpoch: 5 })
  await written(partition, appendTo(partition, 'a'))
  Object.assign(log, { remote: { lastCopiedOffset: async () => 1 } })
  for (const [timestamp, offset, leaderEpoch] of [
    [-1, 3, 5],
    [-2, 0, 3],
    [-5, 1, 3],
    [-6, 2, 5]
  ])
    assertFields(
      await callHandler(listOffsetsHandler, broker, { topics: [{ name: 'events', partitions: [{ timestamp }] }] }),
      { topics: [{ partitions: [{ offset, leaderEpoch }] }] }
    )
  assertFields(
    await callHandler(offsetForLeaderEpochHandler, broker, {
      topics: [{ topic: 'events', partitions: [{ leaderEpoch: 4 }] }]
    }),
    { topics: [{ partitions: [{ leaderEpoch: 3, endOffset: 2 }] }] }
  )
})

test("another broker's requests for the state of a share group keep its epochs and offsets", async () => {
  const start = { stateEpoch: 7, startOffset: 4 }
  const summary = { ...start, leaderEpoch: 3, deliveryCompleteCount: 2 }
  const batches = [{ firstOffset: 5, lastOffset: 6, deliveryState: 2, deliveryCount: 1 }]
  const rows = [
    [initializeShareGroupStateHandler, start, {}],
    [writeShareGroupStateHandler, { ...summary, batches }, {}],
    [readShareGroupStateHandler, 3, { ...start, stateBatches: batches }],
    [readShareGroupStateSummaryHandler, undefined, summary]
  ] as const
  for (const [handler, passed, returned] of rows) {
    const respond = async (...given: unknown[]) => {
      assertFields([given[0], given[1]], [{ groupId: 'g', topicId: TOPIC_ID, partition: 1 }, passed])
      return { errorCode: NONE, errorMessage: null, state: { ...summary, batches } }
    }
    const sharing = { coordinator: { initialize: respond, write: respond, read: respond, readSummary: respond } }
    const request = {
      groupId: 'g',
      topics: [{ topicId: TOPIC_ID, partitions: [{ partition: 1, ...summary, stateBatches: batches }] }]
    }
    assertFields(await callHandler(handler, { sharing }, request), {
      results: [{ partitions: [{ partition: 1, ...returned }] }]
    })
  }
})
