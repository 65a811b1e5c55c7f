// Markers and verifications of many transactions share their requests, and each transaction gets its own result.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  AddPartitionsToTxnRequest,
  AddPartitionsToTxnResponse,
  ErrorCode,
  WriteTxnMarkersRequest,
  WriteTxnMarkersResponse
} from '@odradek/protocol'
import type { Partition } from '../../src/replica/partition.ts'
import { MarkerSender } from '../../src/transactions/marker-sender.ts'
import { TransactionVerification } from '../../src/transactions/verification.ts'
import { answering, COORDINATOR_ELSEWHERE, peersWith } from '../support/peers.ts'
import { scriptedCluster } from '../support/scripted-cluster.ts'

const PRODUCER_IDS = Array.from({ length: 100 }, (_, index) => index)
const REFUSED = 50

test('the markers of 100 transactions take two requests, and only a failed one is sent again', async () => {
  const { cluster, finish } = scriptedCluster([], () => ({}))
  const requests: number[][] = []
  const leader = answering(WriteTxnMarkersRequest, WriteTxnMarkersResponse, ({ markers }) => {
    requests.push(markers.map(({ producerId }) => producerId))
    const results = markers.map(({ producerId }) => {
      const errorCode = producerId === REFUSED && markers.length > 1 ? ErrorCode.NOT_ENOUGH_REPLICAS : ErrorCode.NONE
      return { producerId, topics: [{ name: 't', partitions: [{ partitionIndex: 0, errorCode }] }] }
    })
    return { markers: results }
  })
  const sender = new MarkerSender(cluster, peersWith(leader), () => assert.fail())
  const marker = { producerEpoch: 0, isCommit: true, coordinatorEpoch: 0, transactionVersion: 2 }
  await finish(
    Promise.all(
      PRODUCER_IDS.map((producerId) => sender.write({ ...marker, producerId }, new Map([['t', [0]]]), () => true))
    )
  )
  assert.deepEqual(requests, [[0], PRODUCER_IDS.slice(1), [REFUSED]])
})

test('the verifications of 100 transactions take two requests, and only the refused one fails', async () => {
  const { cluster } = scriptedCluster([], () => ({}))
  const sizes: number[] = []
  const expected = (producerId: number) => (producerId === REFUSED ? ErrorCode.INVALID_TXN_STATE : ErrorCode.NONE)
  const coordinator = answering(AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, ({ transactions }) => {
    sizes.push(transactions.filter(({ verifyOnly }) => verifyOnly).length)
    const resultsByTransaction = transactions.map(({ transactionalId, producerId }) => {
      const resultsByPartition = [{ partitionIndex: 0, partitionErrorCode: expected(producerId) }]
      return { transactionalId, topicResults: [{ name: 't', resultsByPartition }] }
    })
    return { errorCode: ErrorCode.NONE, resultsByTransaction }
  })
  const verification = new TransactionVerification(cluster, peersWith(coordinator), COORDINATOR_ELSEWHERE)
  const write = {
    producerEpoch: 0,
    clientVersion: 0,
    adds: false,
    partitions: [{ topic: 't', partition: 0 } as Partition]
  }
  const verdicts = await Promise.all(
    PRODUCER_IDS.map((producerId) =>
      verification.verify({ ...write, producerId, transactionalId: `id-${producerId}` }, { isAbandoned: false })
    )
  )
  assert.deepEqual(sizes, [1, 99])
  assert.deepEqual(
    verdicts.map((verdict) => verdict('t', 0)),
    PRODUCER_IDS.map(expected)
  )
})
