// Transactional records and offsets at a real log, with a coordinator whose responses the test gives.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  ApiKey,
  ErrorCode,
  encodeBatch,
  restoreMark,
  WriteTxnMarkersRequest,
  WriteTxnMarkersResponse
} from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { produceHandler } from '../../src/handlers/00-produce.ts'
import { addPartitionsToTxnHandler } from '../../src/handlers/24-add-partitions-to-txn.ts'
import { writeTxnMarkersHandler } from '../../src/handlers/27-write-txn-markers.ts'
import { txnOffsetCommitHandler } from '../../src/handlers/28-txn-offset-commit.ts'
import type { RequestContext } from '../../src/request/request-context.ts'
import { MarkerSender } from '../../src/transactions/marker-sender.ts'
import { TransactionVerification } from '../../src/transactions/verification.ts'
import { writeMarker } from '../../src/transactions/write-marker.ts'
import { answering, peersWith } from '../support/peers.ts'
import { callHandler, contextFor, errorCodesIn } from '../support/virtual-handlers.ts'
import {
  fail,
  idFor,
  partitionRecord,
  removeTopicRecord,
  topicRecord,
  VirtualNode,
  watch
} from '../support/virtual-node.ts'

const {
  NONE,
  NOT_ENOUGH_REPLICAS,
  INVALID_PRODUCER_EPOCH,
  INVALID_TXN_STATE,
  COORDINATOR_LOAD_IN_PROGRESS,
  COORDINATOR_NOT_AVAILABLE
} = ErrorCode
const PRODUCER = { producerId: 7, producerEpoch: 1 }
const MARKER = { ...PRODUCER, isCommit: false, coordinatorEpoch: 4, transactionVersion: 1 }

async function openVerifying(overrides = {}) {
  const node = await VirtualNode.open(overrides)
  node.publish(topicRecord('__transaction_state'), partitionRecord({ topicId: idFor('__transaction_state') }))
  const partition = await node.addReplica({ replicas: [1] })
  await node.addReplica({ replicas: [1], partitionId: 1 })
  const asked: { kind: string; respond(errorCode: number): void }[] = []
  const ask = (kind: string) => new Promise<number>((respond) => asked.push({ kind, respond }))
  const coordinator = {
    partitionFor: () => 0,
    addPartitions: () => ask('add'),
    verifyPartitions: () => ask('verify').then((code) => () => code)
  }
  const verification = new TransactionVerification(node, peersWith(), coordinator)
  const commits: object[] = []
  const groups = {
    partitionFor: () => 0,
    commitTransactionalOffsets: async (_: object, request: object) => commits.push(request) && request
  }
  const broker = Object.assign(node, { transactions: { verification, coordinator }, groups: groups as never })
  /** One batch for each partition. */
  const send = (version: number, ...batches: object[]) => {
    const partitionData = batches.map((fields, index) => ({
      index,
      records: encodeBatch({
        ...PRODUCER,
        baseSequence: 0,
        isTransactional: true,
        timestamp: 1,
        records: [{ value: 'v' }],
        ...fields
      })
    }))
    return callHandler(
      produceHandler,
      broker,
      { acks: 1, transactionalId: 't', topicData: [{ name: 'events', partitionData }] },
      version
    ).then(errorCodesIn)
  }
  const mark = (fields = {}) => writeMarker(broker, { ...MARKER, ...fields }, 'events', 0)
  return { broker, partition, verification, asked, commits, send, mark }
}
type Bench = Awaited<ReturnType<typeof openVerifying>>

const elect = ({ broker }: Bench) => broker.place({ replicas: [1], leaderEpoch: 4 })

test('a batch is refused when a marker or an election comes during its verification', async () => {
  const rows: [(bench: Bench) => unknown, number][] = [
    [({ mark }) => mark(), INVALID_TXN_STATE],
    [({ mark }) => mark({ producerEpoch: 2 }).then(() => mark({ producerEpoch: 0 })), INVALID_PRODUCER_EPOCH],
    [({ mark }) => mark({ producerId: 8 }), NONE],
    [elect, NOT_ENOUGH_REPLICAS]
  ]
  for (const [event, errorCode] of rows) {
    const bench = await openVerifying()
    const sent = bench.send(11, {})
    await event(bench)
    bench.asked[0].respond(NONE)
    assert.deepEqual(await sent, [errorCode])
  }
})

test('an open transaction needs no verification, unless it ends while another partition is verified or the epoch differs', async () => {
  const { send, asked, mark } = await openVerifying()
  const first = send(11, {})
  asked[0].respond(NONE)
  assert.deepEqual([await first, await send(11, { baseSequence: 1 }), asked.length], [[NONE], [NONE], 1])
  const both = send(11, { baseSequence: 2 }, {})
  void send(11, { producerEpoch: 2 })
  await mark()
  asked[1].respond(NONE)
  assert.deepEqual(await both, [NOT_ENOUGH_REPLICAS, NONE])
  assert.equal(asked.length, 3)
})

test('a verification covers only the producer and epoch of the first batch', async () => {
  for (const [other, errorCode] of [
    [{ producerId: 8 }, ErrorCode.INVALID_PRODUCER_ID_MAPPING],
    [{ producerEpoch: 2 }, ErrorCode.INVALID_PRODUCER_ID_MAPPING],
    [{ producerId: 8, isTransactional: false }, NONE]
  ] as const) {
    const { send, asked } = await openVerifying()
    const sent = send(12, {}, other)
    asked[0].respond(NONE)
    assert.equal(asked[0].kind, 'add')
    assert.deepEqual(await sent, [NONE, errorCode])
  }
})

test('a later batch does not overtake one that still waits for its verification', async () => {
  const { send, asked } = await openVerifying()
  const [first, second] = [send(11, { baseSequence: 3 }), send(11, { baseSequence: 4 })]
  asked[1].respond(NONE)
  assert.deepEqual(await second, [ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER])
  asked[0].respond(INVALID_TXN_STATE)
  await first
  const third = send(11, { baseSequence: 5 })
  asked[2].respond(NONE)
  assert.deepEqual(await third, [NONE])
})

test('without verification the broker still adds the partitions of producers that leave that to it', async () => {
  const { send, asked } = await openVerifying({ 'transaction.partition.verification.enable': 'false' })
  void send(12, {})
  assert.deepEqual(await send(11, {}), [NONE])
  assert.deepEqual(
    asked.map(({ kind }) => kind),
    ['add']
  )
})

test('offsets are committed only after a verification that still holds, and errors are those of the version', async (t) => {
  const rows: [
    version: number,
    verdict: number,
    errorCode: number,
    event?: (bench: Bench, context: RequestContext) => unknown
  ][] = [
    [5, NONE, NONE],
    [4, NONE, NONE],
    [4, ErrorCode.PRODUCER_FENCED, INVALID_PRODUCER_EPOCH],
    [4, ErrorCode.TRANSACTION_ABORTABLE, ErrorCode.TRANSACTION_ABORTABLE],
    [3, ErrorCode.TRANSACTION_ABORTABLE, INVALID_TXN_STATE],
    [2, ErrorCode.NETWORK_EXCEPTION, COORDINATOR_LOAD_IN_PROGRESS],
    [1, COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE],
    [4, NONE, INVALID_TXN_STATE, ({ mark }) => mark()],
    [5, NONE, COORDINATOR_NOT_AVAILABLE, elect],
    [5, NONE, INVALID_TXN_STATE, (_, context) => context.abandon()]
  ]
  for (const [version, verdict, errorCode, event] of rows) {
    const bench = await openVerifying()
    const { broker, asked, commits } = bench
    broker.replicas.get = () => bench.partition
    const end = t.mock.method(bench.verification, 'end')
    const context = contextFor(ApiKey.TXN_OFFSET_COMMIT, version)
    const commit = () =>
      callHandler(
        txnOffsetCommitHandler,
        broker,
        { ...PRODUCER, topics: [{ name: 'events', partitions: [{ partitionIndex: 0 }] }] },
        context
      ).then(errorCodesIn)
    const pending = commit()
    await event?.(bench, context)
    asked[0].respond(verdict)
    assert.deepEqual(await pending, [errorCode])
    assert.equal(commits.length, Number(errorCode === NONE))
    assert.deepEqual(asked[0].kind, version === 5 ? 'add' : 'verify')
    assert.equal(end.mock.callCount(), 1)
    broker.place({ leader: 2 })
    assert.deepEqual(await commit(), [ErrorCode.NOT_COORDINATOR])
  }
})

test("another broker's verification adds no partition, and a missing partition fails its whole transaction", async () => {
  const { broker, asked } = await openVerifying()
  const transactions = [[0], [0], [0, 9]].map((partitions, at) => ({
    verifyOnly: at === 0,
    topics: [{ name: 'events', partitions }]
  }))
  const response = callHandler(addPartitionsToTxnHandler, broker, { transactions })
  for (const { kind, respond } of asked) respond(kind === 'add' ? ErrorCode.PRODUCER_FENCED : INVALID_TXN_STATE)
  assert.deepEqual(errorCodesIn(await response), [
    NONE,
    INVALID_TXN_STATE,
    ErrorCode.PRODUCER_FENCED,
    ErrorCode.OPERATION_NOT_ATTEMPTED,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  ])
})

test('a marker counts only when it is committed, and none is written for a former coordinator or during a restore', async () => {
  const { broker, partition, mark } = await openVerifying()
  const { config } = partition.log
  partition.reconfigure({ ...config, retentionMs: restoreMark(0) }, 1)
  assert.deepEqual(await mark(), NONE)
  assert.equal(partition.log.logEndOffset, 0)
  partition.reconfigure(config, 1)
  broker.place()
  const uncommitted = mark()
  await broker.world.settle()
  assert.equal(await mark({ coordinatorEpoch: 3 }), ErrorCode.TRANSACTION_COORDINATOR_FENCED)
  broker.place({ leader: 2 })
  assert.equal(await uncommitted, ErrorCode.NOT_LEADER_OR_FOLLOWER)
})

test('a marker is repeated only for the partitions that lack it, whatever the response says about other producers', async () => {
  const node = new VirtualNode()
  for (const partitionId of [0, 1, 2, 3]) node.place({ partitionId, leader: partitionId < 2 ? 1 : 2 })
  const writes: number[] = []
  const write = (index: number) => (writes.push(index) <= 4 && index % 2 === 1 ? NOT_ENOUGH_REPLICAS : NONE)
  const result = (producerId: number, indexes: number[], code: (index: number) => number) => ({
    producerId,
    topics: [
      {
        name: 'events',
        partitions: indexes.map((partitionIndex) => ({ partitionIndex, errorCode: code(partitionIndex) }))
      }
    ]
  })
  const leader = answering(WriteTxnMarkersRequest, WriteTxnMarkersResponse, ({ markers: [sent] }) => {
    assertFields(sent, {
      ...PRODUCER,
      transactionResult: false,
      coordinatorEpoch: 4,
      transactionVersion: 1
    })
    return { markers: [result(8, [2, 3], () => NONE), result(7, sent.topics[0].partitionIndexes, write)] }
  })
  const sender = new MarkerSender(node, peersWith(leader), async (_marker, _topic, index) => write(index))
  const done = watch(sender.write(MARKER, new Map([['events', [0, 1, 2, 3]]]), () => true))
  await node.world.advance(1000)
  assert.deepEqual(writes, [0, 1, 2, 3, 1, 3])
  assert.equal(done.isDone, true)
})

test("each partition gets its own verdict, from the leader of the transactional id's partition", async () => {
  const { broker, send } = await openVerifying()
  const topicId = idFor('__transaction_state')
  broker.publish(partitionRecord({ topicId, leader: -1 }), partitionRecord({ topicId, partitionId: 1 }))
  Object.assign(broker.transactions.coordinator, {
    partitionFor: (id: string) => Number(id === 't'),
    verifyPartitions: async () => (_: string, partition: number) => (partition === 0 ? NONE : INVALID_TXN_STATE)
  })
  assert.deepEqual(await send(11, {}, {}), [NONE, INVALID_TXN_STATE])
})

test('a marker reaches a verification that still waits after another of its producer has ended', async () => {
  const { send, asked, mark } = await openVerifying()
  const [first, second] = [send(11, {}), send(11, {})]
  asked[0].respond(ErrorCode.NOT_COORDINATOR)
  assert.deepEqual(await first, [NOT_ENOUGH_REPLICAS])
  await mark()
  asked[1].respond(NONE)
  assert.deepEqual(await second, [INVALID_TXN_STATE])
})

test('a late marker of transaction version 2 does not end the next transaction', async () => {
  const { partition, send, asked, mark } = await openVerifying()
  const sent = send(12, {})
  asked[0].respond(NONE)
  await sent
  assert.deepEqual(await mark({ transactionVersion: 2 }), INVALID_PRODUCER_EPOCH)
  assert.equal(partition.log.lastStableOffset, 0)
})

test("offsets are verified for their producer and their group's partition", async (t) => {
  const { broker } = await openVerifying()
  const get = broker.replicas.get.bind(broker.replicas)
  broker.replicas.get = (_, index) => get('events', index)
  Object.assign(broker.groups, { partitionFor: (id: string) => Number(id === 'g') })
  const add = t.mock.method(broker.transactions.coordinator, 'addPartitions', async () => NONE)
  const producer = { ...PRODUCER, transactionalId: 't' }
  await callHandler(
    txnOffsetCommitHandler,
    broker,
    { ...producer, groupId: 'g', topics: [{ name: 'events', partitions: [{}] }] },
    5
  )
  assert.deepEqual(add.mock.calls[0].arguments.at(1), {
    ...producer,
    clientVersion: 2,
    partitions: new Map([['events', [1]]])
  })
})

test("another broker's marker is checked with its producer epoch, coordinator epoch and transaction version", async () => {
  const { broker, send, asked, mark } = await openVerifying()
  await mark()
  const sent = send(12, {})
  asked[0].respond(NONE)
  await sent
  const markers = [{ producerEpoch: 0 }, { coordinatorEpoch: 3 }, { transactionVersion: 2 }, {}].map((fields) => ({
    ...MARKER,
    ...fields,
    topics: [{ name: 'events', partitionIndexes: [0] }]
  }))
  assert.deepEqual(errorCodesIn(await callHandler(writeTxnMarkersHandler, broker, { markers })), [
    INVALID_PRODUCER_EPOCH,
    ErrorCode.TRANSACTION_COORDINATOR_FENCED,
    INVALID_PRODUCER_EPOCH,
    NONE
  ])
})

test('a marker follows the leader of its partition, and ends with the topic', async () => {
  const node = new VirtualNode()
  node.place({ leader: 2 })
  const asked: number[] = []
  const leader = answering(WriteTxnMarkersRequest, WriteTxnMarkersResponse, (_, id) => {
    node.publish(asked.push(id) === 1 ? partitionRecord({ leader: 3 }) : removeTopicRecord())
    return fail()
  })
  const done = watch(
    new MarkerSender(node, peersWith(leader), fail).write(MARKER, new Map([['events', [0]]]), () => true)
  )
  await node.world.advance(1000)
  assert.deepEqual(asked, [2, 3])
  assert.deepEqual(done, { isDone: true, value: undefined })
})
