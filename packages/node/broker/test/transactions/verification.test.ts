import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, ErrorCode } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import type { Partition } from '../../src/replica/partition.ts'
import { TransactionVerification } from '../../src/transactions/verification.ts'
import { ALL, FIRST, isFirst, namesWhere, openAll } from '../support/four-partitions.ts'
import { answering, COORDINATOR_ELSEWHERE, peersWith } from '../support/peers.ts'
import { idFor, partitionRecord, topicRecord, VirtualNode } from '../support/virtual-node.ts'

const partition = {} as Partition
const open = (): TransactionVerification =>
  new TransactionVerification(new VirtualNode(), peersWith(), COORDINATOR_ELSEWHERE)

test('the late marker of a transaction leaves the verification of the next one valid', () => {
  const verification = open()
  // the end of the transaction before has raised the epoch to 1, and its marker has that epoch
  const guard = verification.begin(partition, { producerId: 7, producerEpoch: 1, adds: true }, 0)
  verification.onMarker(partition, 7, 1)
  assert.equal(verification.checkGuard(guard), ErrorCode.NONE)
  verification.onMarker(partition, 7, 2)
  assert.equal(verification.checkGuard(guard), ErrorCode.PRODUCER_FENCED)
})

test('every marker ends the verification of a producer that keeps its epoch', () => {
  const verification = open()
  const guard = verification.begin(partition, { producerId: 7, producerEpoch: 1, adds: false }, 0)
  verification.onMarker(partition, 7, 1)
  assert.equal(verification.checkGuard(guard), ErrorCode.INVALID_TXN_STATE)
})

test('the lowest sequence is that of the waiting requests with the same epoch', () => {
  const verification = open()
  const [late, first, second] = [
    [1, 0],
    [2, 3],
    [2, 5]
  ].map(([producerEpoch, sequence]) =>
    verification.begin(partition, { producerId: 7, producerEpoch, adds: true }, sequence)
  )
  assert.deepEqual([verification.lowestSequence(late), verification.lowestSequence(second)], [0, 3])
  verification.end(first)
  assert.equal(verification.lowestSequence(second), 5)
})

test('a verification is repeated after a change of the leader, which may have taken the marker', () => {
  const verification = open()
  const moving = { leaderEpoch: 1 }
  const guard = verification.begin(moving as Partition, { producerId: 7, producerEpoch: 1, adds: false }, 0)
  moving.leaderEpoch = 3
  assert.equal(verification.checkGuard(guard), ErrorCode.COORDINATOR_NOT_AVAILABLE)
})

test('the verdict of another broker counts only for its partition and its transaction', async () => {
  const { node, partitions } = await openAll()
  node.publish(
    topicRecord('__transaction_state'),
    partitionRecord({ topicId: idFor('__transaction_state'), leader: 2 })
  )
  const result = (transactionalId: string, errorCode: number) => ({
    transactionalId,
    topicResults: ALL.map(({ topic, partition }) => ({
      name: topic,
      resultsByPartition: [
        { partitionIndex: partition, partitionErrorCode: isFirst(topic, partition) ? errorCode : ErrorCode.NONE }
      ]
    }))
  })
  for (const adds of [true, false]) {
    const coordinator = answering(AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, ({ transactions }) => {
      assertFields(transactions, [
        {
          transactionalId: 't',
          producerId: 7,
          producerEpoch: 1,
          verifyOnly: !adds,
          topics: ['events', 'others'].map((name) => ({ name, partitions: [0, 1] }))
        }
      ])
      return {
        errorCode: ErrorCode.NONE,
        resultsByTransaction: [result('t', ErrorCode.INVALID_TXN_STATE), result('other', ErrorCode.NONE)]
      }
    })
    const verification = new TransactionVerification(node, peersWith(coordinator), COORDINATOR_ELSEWHERE)
    const verdict = await verification.verify(
      { transactionalId: 't', producerId: 7, producerEpoch: 1, clientVersion: 0, partitions, adds },
      { isAbandoned: false }
    )

    assert.deepEqual(
      namesWhere(ALL, ({ topic, partition }) => verdict(topic, partition) !== ErrorCode.NONE),
      [FIRST]
    )
    assert.equal(verification.failures, 1)
    assert.equal(verdict('events', 2), ErrorCode.UNKNOWN_SERVER_ERROR, 'the response lacks this partition')
  }
})
