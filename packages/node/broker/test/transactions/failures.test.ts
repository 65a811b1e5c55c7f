import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  AddPartitionsToTxnRequest,
  AddPartitionsToTxnResponse,
  ErrorCode,
  encodeBatch,
  WriteTxnMarkersRequest,
  WriteTxnMarkersResponse
} from '@odradek/protocol'
import { partial, type Some } from '@odradek/testkit/partial'
import type { BrokerContext } from '../../src/context/broker-context.ts'
import type { Partition } from '../../src/replica/partition.ts'
import type { RequestContext } from '../../src/request/handler.ts'
import { MarkerSender } from '../../src/transactions/marker-sender.ts'
import { verifyBatches } from '../../src/transactions/produce-verification.ts'
import type { Transactions } from '../../src/transactions/transactions.ts'
import { TransactionVerification } from '../../src/transactions/verification.ts'
import { writeMarker } from '../../src/transactions/write-marker.ts'
import { answering, COORDINATOR_ELSEWHERE, peersWith } from '../support/peers.ts'
import { type Outcome, scriptedCluster } from '../support/scripted-cluster.ts'

const marker = { producerId: 7, producerEpoch: 1, isCommit: true, coordinatorEpoch: 0, transactionVersion: 2 }
const NO_COORDINATOR = [
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
]

function openSender(script: Outcome[]) {
  const result = (producerId: number, errorCode: number) => ({
    producerId,
    topics: [{ name: 't', partitions: [{ partitionIndex: 0, errorCode }] }]
  })
  const bench = scriptedCluster(script, (errorCode) => ({ markers: [result(8, 0), result(7, errorCode)] }))
  const peers = peersWith(answering(WriteTxnMarkersRequest, WriteTxnMarkersResponse, bench.request))
  const sender = new MarkerSender(bench.cluster, peers, async () => Number(script[bench.state.requests++]))
  return { ...bench, sender, write: (isWanted = () => true) => sender.write(marker, new Map([['t', [0]]]), isWanted) }
}

test('a marker is sent until its partition has it, or has a newer epoch of the producer', async () => {
  for (const leader of [1, 2])
    for (const last of [ErrorCode.NONE, ErrorCode.INVALID_PRODUCER_EPOCH]) {
      const script: Outcome[] = [
        'lost',
        ErrorCode.NOT_ENOUGH_REPLICAS,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.KAFKA_STORAGE_ERROR,
        last
      ]
      const { state, finish, write } = openSender(script)
      state.leader = leader
      await finish(write())
      assert.equal(state.requests, script.length)
    }
})

test('a marker waits for a leader until its topic is deleted or its coordinator resigns', async () => {
  for (const isDeleted of [true, false]) {
    const { world, state, sender, finish, write } = openSender([ErrorCode.NONE])
    let isWanted = true
    state.leader = -1
    const written = write(() => isWanted)
    await world.advance(3_000)
    assert.equal(sender.leaderless, 1)
    if (isDeleted) state.exists = false
    else isWanted = false
    await finish(written)
    assert.equal(sender.leaderless, 0)
    assert.equal(state.requests, 0)
  }
})

test('a group coordinator that is not ready makes the sender of a marker look for the leader', async () => {
  for (const errorCode of [...NO_COORDINATOR, ErrorCode.INVALID_PRODUCER_EPOCH]) {
    const broker = {
      replicas: { get: () => ({ checkLeader: () => ErrorCode.NONE }) },
      transactions: { verification: { onMarker() {} } },
      groups: { completeTransaction: async () => errorCode }
    } satisfies Some<BrokerContext>
    const expected = errorCode === ErrorCode.INVALID_PRODUCER_EPOCH ? errorCode : ErrorCode.NOT_LEADER_OR_FOLLOWER
    assert.equal(await writeMarker(partial(broker), marker, '__consumer_offsets', 0), expected)
  }
})

test('a batch that its coordinator has not confirmed is refused with an error that the producer knows', async () => {
  const usual = { apiVersion: 11, leader: 2, errorCode: 0, transactionalId: 'id', producerId: 7, producerEpoch: 1 }
  type Row = [Outcome, number | undefined, Partial<typeof usual>?]
  const rows: Row[] = [
    [ErrorCode.NONE, undefined],
    ...['lost' as const, ErrorCode.CONCURRENT_TRANSACTIONS, ...NO_COORDINATOR].map(
      (outcome): Row => [outcome, ErrorCode.NOT_ENOUGH_REPLICAS]
    ),
    [ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH],
    [ErrorCode.TRANSACTION_ABORTABLE, ErrorCode.TRANSACTION_ABORTABLE],
    [ErrorCode.TRANSACTION_ABORTABLE, ErrorCode.INVALID_TXN_STATE, { apiVersion: 10 }],
    [ErrorCode.NONE, ErrorCode.NOT_ENOUGH_REPLICAS, { leader: -1 }],
    [ErrorCode.NONE, ErrorCode.INVALID_TXN_STATE, { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }],
    [ErrorCode.NONE, ErrorCode.INVALID_REQUEST, { errorCode: ErrorCode.INVALID_REQUEST }],
    [ErrorCode.NONE, ErrorCode.UNKNOWN_SERVER_ERROR, { transactionalId: 'other' }],
    [ErrorCode.NONE, ErrorCode.INVALID_PRODUCER_ID_MAPPING, { producerId: 8 }],
    [ErrorCode.NONE, ErrorCode.INVALID_PRODUCER_ID_MAPPING, { producerEpoch: 0 }]
  ]
  const partition = partial<Partition>({ topic: 't', partition: 0, log: { state: { producers: { entry() {} } } } })
  const batch = ({ producerId, producerEpoch }: typeof usual) => {
    const fields = { producerId, producerEpoch, baseSequence: 0, isTransactional: true, timestamp: 1 }
    return { partition, data: { index: 0, records: encodeBatch({ ...fields, records: [{ value: 'v' }] }) } }
  }
  for (const [outcome, expected, changes] of rows) {
    const given = { ...usual, ...changes }
    const { cluster, request, state } = scriptedCluster([outcome], (partitionErrorCode) => {
      const topicResults = [{ name: 't', resultsByPartition: [{ partitionIndex: 0, partitionErrorCode }] }]
      return {
        errorCode: given.errorCode,
        resultsByTransaction: [{ transactionalId: given.transactionalId, topicResults }]
      }
    })
    state.leader = given.leader
    const peers = peersWith(answering(AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, request))
    const verification = new TransactionVerification(cluster, peers, COORDINATOR_ELSEWHERE)
    const batches = [batch(usual), batch(given)]
    const verified = await verifyBatches({ transactions: { verification } as Transactions }, 'id', batches, {
      apiVersion: given.apiVersion
    } as RequestContext)
    assert.equal(
      verified?.findRefusal(partition, batches[1].data)?.errorCode,
      expected,
      JSON.stringify([outcome, changes])
    )
    // The transaction of this batch was open when the request came, and has ended since.
    assert.equal(verified?.findRefusal(partition, batch(usual).data)?.errorCode, ErrorCode.NOT_ENOUGH_REPLICAS)
  }
})
