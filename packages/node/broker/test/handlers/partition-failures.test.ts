// The handlers that work on local logs, when the replica does not lead, its followers lag or its disk fails.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FairShare, OdradekError } from '@odradek/base'
import {
  ApiKey,
  type DeleteRecordsResponse,
  type DescribeLogDirsResponse,
  ErrorCode,
  ExtensionValue,
  encodeBatch,
  iterateBatches,
  type ProduceResponse,
  restoreMark
} from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { ReplicatedLog } from '../../src/groups/replicated-log.ts'
import { produceHandler } from '../../src/handlers/00-produce.ts'
import { listOffsetsHandler } from '../../src/handlers/02-list-offsets.ts'
import { deleteRecordsHandler } from '../../src/handlers/21-delete-records.ts'
import { offsetForLeaderEpochHandler } from '../../src/handlers/23-offset-for-leader-epoch.ts'
import { writeTxnMarkersHandler } from '../../src/handlers/27-write-txn-markers.ts'
import { alterReplicaLogDirsHandler } from '../../src/handlers/34-alter-replica-log-dirs.ts'
import { describeLogDirsHandler } from '../../src/handlers/35-describe-log-dirs.ts'
import { describeProducersHandler } from '../../src/handlers/61-describe-producers.ts'
import { SchemaValidation } from '../../src/produce/schema-validation.ts'
import { CLOSE_CONNECTION, NO_RESPONSE } from '../../src/request/handler.ts'
import { appendTo, stallWrites, written } from '../support/partitions.ts'
import { callHandler, contextFor, errorCodesIn } from '../support/virtual-handlers.ts'
import {
  batchAt,
  brokerRecord,
  fail,
  never,
  type Placement,
  TOPIC_ID,
  VirtualNode,
  versionRecord,
  watch
} from '../support/virtual-node.ts'

const { NONE, NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR, REQUEST_TIMED_OUT, OFFSET_NOT_AVAILABLE } = ErrorCode

async function openBroker(placement: Placement = {}) {
  const node = await VirtualNode.open({ 'log.dirs': '/data,/second' })
  const partition = await node.addReplica({ records: 2, replicas: [1, 2], ...placement })
  const broker = Object.assign(node, {
    metadata: { isIsolated: false },
    ownEndpoint: () => undefined
  })
  const follow = (fetchOffset: number, logStartOffset = 0) =>
    partition.onFollowerFetch({ replicaId: 2, brokerEpoch: 200, fetchOffset, logStartOffset })
  return { broker, world: node.world, partition, log: partition.log, follow }
}
type Bench = Awaited<ReturnType<typeof openBroker>>

const deletion = { timeoutMs: 1000, topics: [{ name: 'events', partitions: [{ partitionIndex: 0, offset: 1 }] }] }
const lookup = (timestamp: number, replicaId = -1) => ({
  replicaId,
  timeoutMs: 700,
  topics: [{ name: 'events', partitions: [{ partitionIndex: 0, timestamp }] }]
})
const production = (acks: number) => ({
  acks,
  transactionalId: null,
  timeoutMs: 1,
  topicData: [{ topicId: TOPIC_ID, partitionData: [{ index: 0, records: batchAt(0) }] }]
})
const move = { dirs: [{ path: '/second', topics: [{ name: 'events', partitions: [0] }] }] }

test('a follower, a failed replica and an unopened one refuse what they cannot serve, and change nothing', async () => {
  const calls = [
    [produceHandler, production(1), true],
    [deleteRecordsHandler, deletion, true],
    [listOffsetsHandler, lookup(-1), true],
    [listOffsetsHandler, lookup(-1, -2), false],
    [offsetForLeaderEpochHandler, { topics: [{ topic: 'events', partitions: [{ partition: 0 }] }] }, true],
    [writeTxnMarkersHandler, { markers: [{ topics: [{ name: 'events', partitionIndexes: [0] }] }] }, true],
    [describeProducersHandler, { topics: [{ name: 'events', partitionIndexes: [0] }] }, false],
    [alterReplicaLogDirsHandler, move, false]
  ] as const
  for (const state of ['follower', 'failed', 'unopened']) {
    const { broker, partition, log } = await openBroker({ leader: state === 'follower' ? 2 : 1 })
    broker.replicas.setOffline('events', 0, KAFKA_STORAGE_ERROR)
    if (state === 'failed') partition.fail(KAFKA_STORAGE_ERROR)
    if (state === 'unopened') broker.replicas.remove(partition)
    for (const [handler, request, needsLeader] of calls) {
      const expected = state !== 'follower' ? KAFKA_STORAGE_ERROR : needsLeader ? NOT_LEADER_OR_FOLLOWER : NONE
      assert.deepEqual(
        errorCodesIn(await callHandler(handler, broker, request)),
        [expected],
        `${state} ${handler.api.name}`
      )
    }
    assert.equal(log.logStartOffset, 0)
    assert.equal(log.logEndOffset, 2)
    assert.equal(broker.logs.isMoving(log), state === 'follower')
  }
})

test('an isolated leader that may have been replaced answers a sequence gap with a retriable error', async () => {
  const rows = [
    [true, [1, 2], NOT_LEADER_OR_FOLLOWER],
    [true, [1], ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER],
    [false, [1, 2], ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER]
  ] as const
  for (const [isIsolated, isr, expected] of rows) {
    const { broker } = await openBroker({ isr: [...isr] })
    const produce = async (baseSequence: number) => {
      const producer = { producerId: 7, producerEpoch: 0, baseSequence }
      const records = encodeBatch({ ...producer, timestamp: 1, records: [{ value: 'v' }] })
      const topicData = [{ topicId: TOPIC_ID, partitionData: [{ index: 0, records }] }]
      return errorCodesIn(await callHandler(produceHandler, broker, { ...production(1), topicData }))
    }
    assert.deepEqual(await produce(0), [NONE])
    broker.metadata.isIsolated = isIsolated
    assert.deepEqual(await produce(5), [expected])
  }
})

test('DeleteRecords waits for its checkpoint and its followers, even when it is repeated', async (t) => {
  const { broker, world, log, follow } = await openBroker()
  const first = callHandler(deleteRecordsHandler, broker, deletion)
  await world.advance(1000)
  assert.deepEqual(errorCodesIn(await first), [REQUEST_TIMED_OUT])
  const kept = Promise.withResolvers<boolean>()
  t.mock.method(log.directory, 'keepLogStarts', () => kept.promise)
  const second = watch(callHandler<DeleteRecordsResponse>(deleteRecordsHandler, broker, deletion))
  follow(2, 1)
  await world.settle()
  assert.equal(second.isDone, false)
  kept.resolve(true)
  await world.settle()
  assertFields(second.value?.topics[0].partitions, [{ errorCode: NONE, lowWatermark: 1 }])
})

test('DeleteRecords fails when its checkpoint breaks the disk, and succeeds on a full one, which it is to free', async (t) => {
  for (const [code, errorCode, lowWatermark] of [
    ['EIO', KAFKA_STORAGE_ERROR, -1],
    ['ENOSPC', NONE, 1]
  ] as const) {
    const { broker } = await openBroker({ replicas: [1] })
    t.mock.method(broker.logs.node.world.disk, 'writeFileAtomic', () =>
      Promise.reject(Object.assign(new Error('planned'), { code }))
    )
    assertFields(await callHandler(deleteRecordsHandler, broker, deletion), {
      topics: [{ partitions: [{ errorCode, lowWatermark }] }]
    })
  }
})

test('a new leader gives consumers no offset that its predecessor may have exceeded', async () => {
  const { broker, partition } = await openBroker()
  partition.append(encodeBatch({ timestamp: 9, records: [{ value: 'v' }] }), { origin: 'client', now: 9 })
  await written(partition, 3)
  broker.place({ leaderEpoch: 4 })
  const rows: [object, errorCode: number, offset: number, version?: number][] = [
    [lookup(-1), OFFSET_NOT_AVAILABLE, -1],
    [lookup(-1), ErrorCode.LEADER_NOT_AVAILABLE, -1, 4],
    [lookup(9), OFFSET_NOT_AVAILABLE, -1],
    [lookup(-3), OFFSET_NOT_AVAILABLE, -1],
    [lookup(1), NONE, 0],
    [lookup(-2), NONE, 0],
    [lookup(-5), NONE, -1],
    [lookup(-1, 2), NONE, 3]
  ]
  for (const [request, errorCode, offset, version] of rows)
    assertFields(await callHandler(listOffsetsHandler, broker, request, version), {
      topics: [{ partitions: [{ errorCode, offset }] }]
    })
})

test('a search for a timestamp that fails is a storage error, and one that hangs in the store times out', async () => {
  const rows: [object, waitMs: number, number][] = [
    [{ offsetForTimestamp: fail }, 0, KAFKA_STORAGE_ERROR],
    [{ remote: { offsetForTimestamp: fail } }, 0, KAFKA_STORAGE_ERROR],
    [{ remote: { offsetForTimestamp: never } }, 700, REQUEST_TIMED_OUT]
  ]
  for (const [fault, waitMs, errorCode] of rows) {
    const { broker, world, log } = await openBroker()
    Object.assign(log, fault)
    const response = watch(callHandler(listOffsetsHandler, broker, lookup(1)))
    await world.advance(waitMs)
    assert.deepEqual(errorCodesIn(response.value), [errorCode])
    assert.equal(world.pendingTimers, 0)
  }
})

test('a produce for all replicas frees its memory after the write, and reports how its wait has ended', async () => {
  const rows: [(bench: Bench) => unknown, object, leaders: number[]][] = [
    [({ follow }) => follow(3), { errorCode: NONE, baseOffset: 2 }, []],
    [({ world }) => world.advance(1), { errorCode: REQUEST_TIMED_OUT, baseOffset: 2 }, []],
    [
      ({ broker }) => broker.place({ leader: 2, leaderEpoch: 4 }),
      { errorCode: NOT_LEADER_OR_FOLLOWER, currentLeader: { leaderId: 2, leaderEpoch: 4 } },
      [2]
    ],
    [
      ({ broker }) => broker.publish(brokerRecord(2, { fenced: true })) && broker.place({ leader: 2 }),
      { errorCode: NOT_LEADER_OR_FOLLOWER },
      []
    ],
    [
      ({ partition }) => partition.fail(KAFKA_STORAGE_ERROR),
      { errorCode: KAFKA_STORAGE_ERROR, baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1 },
      []
    ]
  ]
  for (const [end, expected, leaders] of rows) {
    const bench = await openBroker()
    bench.log.updateConfig({ ...bench.log.config, messageTimestampType: 'LogAppendTime' })
    const stored: number[] = []
    const context = contextFor(ApiKey.PRODUCE, 13, {
      releaseRequest: (how?: string) => how === 'stored' && stored.push(bench.log.ackOffset)
    })
    const pending = callHandler<ProduceResponse>(produceHandler, bench.broker, production(-1), context)
    await bench.world.advance(999)
    await end(bench)
    const { responses, nodeEndpoints } = await pending
    assertFields(responses[0].partitionResponses, [expected])
    assert.deepEqual(stored, [3])
    assert.deepEqual(
      nodeEndpoints.map(({ nodeId }) => nodeId),
      leaders
    )
  }
})

test('too few in-sync replicas refuse only acks=all, a restore refuses all producers, and a failed write under acks=0 closes the connection', async () => {
  const { broker, world, partition, log } = await openBroker({ isr: [1] })
  const send = (acks: number) => callHandler(produceHandler, broker, production(acks))
  const { config } = log
  partition.reconfigure({ ...config, retentionMs: restoreMark(0) }, 1)
  assert.deepEqual(errorCodesIn(await send(1)), [ErrorCode.NOT_ENOUGH_REPLICAS])
  partition.reconfigure(config, 2)
  assert.deepEqual(
    [errorCodesIn([await send(-1), await send(1)]), await send(0), log.ackOffset],
    [[ErrorCode.NOT_ENOUGH_REPLICAS, NONE], NO_RESPONSE, 4]
  )
  world.disk.isFullFor = () => true
  assert.equal(await send(0), CLOSE_CONNECTION)
})

test('a directory that is full, hangs or has failed takes no log, and is described so', async () => {
  const second = ({ broker }: Bench) => broker.logs.liveDirectories[1]
  const noLog = () => Promise.reject(new OdradekError('STORAGE_NO_LOG', 'planned'))
  const rows: [(bench: Bench) => unknown, moveCode: number, described: object][] = [
    [(bench) => second(bench).setReadOnly('planned'), KAFKA_STORAGE_ERROR, { errorCode: NONE, isCordoned: true }],
    [(bench) => second(bench).setStalled(true), KAFKA_STORAGE_ERROR, { errorCode: REQUEST_TIMED_OUT }],
    [
      (bench) => second(bench).fail(new Error('planned'), 'a write'),
      KAFKA_STORAGE_ERROR,
      { errorCode: KAFKA_STORAGE_ERROR }
    ],
    [
      ({ broker }) => Object.assign(broker.logs, { move: noLog, space: fail }),
      NOT_LEADER_OR_FOLLOWER,
      { errorCode: KAFKA_STORAGE_ERROR }
    ]
  ]
  for (const [change, moveCode, described] of rows) {
    const bench = await openBroker()
    change(bench)
    assert.deepEqual(errorCodesIn(await callHandler(alterReplicaLogDirsHandler, bench.broker, move)), [moveCode])
    assert.equal(bench.broker.logs.isMoving(bench.log), false)
    const { results } = await callHandler<DescribeLogDirsResponse>(describeLogDirsHandler, bench.broker, {
      topics: null
    })
    assertFields(results[1], described)
  }
})

test('a cordon is described from the metadata.version on in which the controller follows it', async () => {
  const node = await VirtualNode.open({ 'log.dirs': '/data,/second', 'cordoned.log.dirs': '/second' })
  const firstWithCordons = 30
  for (const level of [firstWithCordons - 1, firstWithCordons]) {
    node.publish(versionRecord(level))
    const { results } = await callHandler<DescribeLogDirsResponse>(describeLogDirsHandler, node, { topics: null })
    assertFields(results, [{ isCordoned: false }, { isCordoned: level === firstWithCordons }])
  }
})

test('a restore takes only batches without a producer that continue a marked log, and waits for all replicas', async () => {
  const { broker, world, partition, log } = await openBroker()
  const restore = (fields: object, index = 0) => {
    const records = encodeBatch({
      baseOffset: 2,
      timestamp: 1,
      records: [{ key: Buffer.alloc(4), value: Buffer.alloc(6) }],
      ...fields
    })
    return callHandler(produceHandler, broker, {
      acks: ExtensionValue.RESTORE_ACKS,
      topicData: [{ topicId: TOPIC_ID, partitionData: [{ index, records }] }]
    }).then(errorCodesIn)
  }
  assert.deepEqual([await restore({}), await restore({}, -1)], [[ErrorCode.POLICY_VIOLATION], [NONE]])
  partition.reconfigure({ ...log.config, retentionMs: restoreMark(0) }, 1)
  const producer = { producerId: 1, producerEpoch: 0, baseSequence: 0 }
  for (const fields of [
    { baseOffset: 3 },
    producer,
    { ...producer, isTransactional: true, isControl: true },
    { ...producer, producerId: ExtensionValue.RESTORE_PRODUCER_ID, isTransactional: true }
  ]) {
    assert.deepEqual(await restore(fields), [ErrorCode.INVALID_RECORD])
    assert.equal(log.logEndOffset, 2)
  }
  const repeated = Promise.all([restore({}), restore({})])
  await world.advance(1000)
  assert.deepEqual(await repeated, [[REQUEST_TIMED_OUT], [REQUEST_TIMED_OUT]])
  assert.equal(log.logEndOffset, 3)
  assert.equal(log.latestEpoch, 3)
})

test('DeleteRecords leaves internal and purely compacted topics alone, and wakes the readers of others', async () => {
  const rows: [name: string, offset: number, config: object, number][] = [
    ['__consumer_offsets', 1, {}, ErrorCode.INVALID_TOPIC_EXCEPTION],
    ['events', -2, {}, ErrorCode.OFFSET_OUT_OF_RANGE],
    ['events', 1, { isCompact: true, isDelete: false }, ErrorCode.POLICY_VIOLATION],
    ['events', 1, { isCompact: true }, NONE],
    ['events', 1, { isDelete: false }, NONE]
  ]
  for (const [name, offset, config, errorCode] of rows) {
    const { broker, partition, log } = await openBroker({ replicas: [1] })
    const reading = broker.replicas.parkFetch({
      partitions: [partition],
      end: 'logEnd',
      missingBytes: 1,
      atMs: 9000,
      onDone() {}
    })
    log.updateConfig({ ...log.config, ...config })
    const response = await callHandler(deleteRecordsHandler, broker, { topics: [{ name, partitions: [{ offset }] }] })
    assert.deepEqual(errorCodesIn(response), [errorCode])
    assert.deepEqual(log.logStartOffset > 0, errorCode === NONE)
    assert.equal(reading.isDone, errorCode === NONE)
  }
})

test('a coordinator loads records that were not written yet at its election', async () => {
  const { broker, partition } = await openBroker()
  appendTo(partition, 'late')
  const { buffers } = await new ReplicatedLog({ ...broker, topic: 'events' }).read(0, 2, 1000)
  assert.equal(iterateBatches(Buffer.concat(buffers)).length, 1)
})

test('a batch whose schema check has failed is refused, even when the topic has lost its rules meanwhile, and frees its slot', async (t) => {
  const add = t.mock.method(FairShare.prototype, 'add')
  const { broker, partition, log } = await openBroker({ replicas: [1] })
  const { config } = log
  const check = async () => {
    partition.reconfigure(config, 1)
    return fail()
  }
  Object.assign(broker, { schemaValidation: new SchemaValidation(broker.world, { check, async close() {} }) })
  partition.reconfigure({ ...config, schemaRules: partial([{ part: 'value' }]) }, 1)
  assert.deepEqual(errorCodesIn(await callHandler(produceHandler, broker, production(1))), [
    ErrorCode.NOT_ENOUGH_REPLICAS
  ])
  assert.equal(log.logEndOffset, 2)
  assert.deepEqual(
    add.mock.calls.map((call) => call.arguments[1]),
    [1, -1]
  )
})

test('DeleteRecords without an offset stops at the high watermark, and is on disk in the directory of each partition', async () => {
  const { broker, world, partition } = await openBroker()
  const createLog = broker.createLog.bind(broker)
  broker.createLog = (log) => createLog({ ...log, directory: '/second' })
  await broker.addReplica({ partitionId: 1, replicas: [1], records: 1 })
  await written(partition, appendTo(partition, 'uncommitted'))
  broker.host.ineligible.add(2)
  const partitions = [0, 1].map((partitionIndex) => ({ partitionIndex, offset: -1 }))
  await callHandler(deleteRecordsHandler, broker, { topics: [{ name: 'events', partitions }] })
  assert.match(String(await world.disk.readFile('/data/log-start-offset-checkpoint')), /events 0 2/)
  assert.match(String(await world.disk.readFile('/second/log-start-offset-checkpoint')), /events 1 1/)
  broker.logs.liveDirectories[1].keepLogStarts = never
  const repeated = watch(callHandler(deleteRecordsHandler, broker, { topics: [{ name: 'events', partitions }] }))
  await world.settle()
  assert.equal(repeated.isDone, false)
})

test('DeleteRecords gives a follower its whole timeout', async () => {
  const { broker, world, follow } = await openBroker()
  const response = callHandler(deleteRecordsHandler, broker, deletion)
  await world.advance(999)
  follow(2, 1)
  assert.deepEqual(errorCodesIn(await response), [NONE])
})

test('a produce frees its memory after the write of its last partition, and responds after the commit of its last record', async () => {
  const { broker, world, log, follow } = await openBroker()
  const resume = stallWrites(await broker.addReplica({ partitionId: 1, replicas: [1] }))
  log.advanceLogStartOffset(1)
  const releases: unknown[] = []
  const context = contextFor(ApiKey.PRODUCE, 13, { releaseRequest: (how?: string) => releases.push(how) })
  const partitionData = [0, 1].map((index) => ({ index, records: batchAt(0, 3, 2) }))
  const response = watch(
    callHandler<ProduceResponse>(
      produceHandler,
      broker,
      { ...production(-1), topicData: [{ topicId: TOPIC_ID, partitionData }] },
      context
    )
  )
  for (const [step, isStored, isDone] of [
    [() => undefined, false, false],
    [resume, true, false],
    [() => follow(3), true, false],
    [() => follow(4), true, true]
  ] as const) {
    step()
    await world.settle()
    assert.deepEqual(releases.includes('stored'), isStored)
    assert.equal(response.isDone, isDone)
  }
  assert.equal(response.value?.responses[0].partitionResponses[0].logStartOffset, 1)
})

test('a batch that is out of sequence is refused with the log start, by which its producer distinguishes a deletion from a loss', async () => {
  const { broker, log } = await openBroker()
  log.advanceLogStartOffset(1)
  for (const [baseSequence, errorCode] of [
    [0, NONE],
    [5, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER]
  ]) {
    const records = encodeBatch({
      producerId: 1,
      producerEpoch: 0,
      baseSequence,
      timestamp: 1,
      records: [{ value: 'v' }]
    })
    const topicData = [{ topicId: TOPIC_ID, partitionData: [{ index: 0, records }] }]
    assertFields(await callHandler(produceHandler, broker, { ...production(1), topicData }), {
      responses: [{ partitionResponses: [{ errorCode, logStartOffset: 1 }] }]
    })
  }
})

test('a coordinator has its records checked for damage, and learns which of them are committed', async (t) => {
  const { broker, partition, log } = await openBroker()
  await written(partition, appendTo(partition, 'a'))
  log.advanceLogStartOffset(1)
  const [replicated, read] = [new ReplicatedLog({ ...broker, topic: 'events' }), t.mock.method(log, 'read')]
  await replicated.read(0, 1, 1)
  assert.deepEqual(read.mock.calls[0].arguments, [1, { maxBytes: 1, minOneBatch: true, checksCrcs: true }])
  assert.deepEqual(replicated.offsets(0), { logStartOffset: 1, highWatermark: 2, logEndOffset: 3 })
})

test('ListOffsets refuses a partition that is named twice, and serves the others of its topic', async () => {
  const { broker } = await openBroker()
  await broker.addReplica({ partitionId: 1 })
  const partitions = [0, 1, 0].map((partitionIndex) => ({ partitionIndex, timestamp: -1 }))
  assert.deepEqual(
    errorCodesIn(await callHandler(listOffsetsHandler, broker, { topics: [{ name: 'events', partitions }] })),
    [ErrorCode.INVALID_REQUEST, NONE]
  )
})

test('lookups are fenced by the epoch of their client, and an epoch without records ends with the one before it', async () => {
  const { broker } = await openBroker()
  broker.place({ leaderEpoch: 5 })
  const request = (currentLeaderEpoch: number, replicaId = -1) => ({
    replicaId,
    topics: [{ name: 'events', topic: 'events', partitions: [{ currentLeaderEpoch, leaderEpoch: 4 }] }]
  })
  for (const handler of [listOffsetsHandler, offsetForLeaderEpochHandler])
    assert.deepEqual(
      errorCodesIn([
        await callHandler(handler, broker, request(4)),
        await callHandler(handler, broker, request(6, -2))
      ]),
      [ErrorCode.FENCED_LEADER_EPOCH, ErrorCode.UNKNOWN_LEADER_EPOCH]
    )
  assertFields(await callHandler(offsetForLeaderEpochHandler, broker, request(5)), {
    topics: [{ partitions: [{ leaderEpoch: 3, endOffset: 2 }] }]
  })
})

test('schemas are checked although another batch of the request needs no check, and a damaged batch gets none', async (t) => {
  const { broker, partition, log } = await openBroker()
  await broker.addReplica({ partitionId: 1 })
  const check = t.mock.fn(async () => ({ recordErrors: [], acceptedIds: [[]], workMs: 0 }))
  Object.assign(broker, { schemaValidation: new SchemaValidation(broker.world, { check, async close() {} }) })
  partition.reconfigure({ ...log.config, schemaRules: partial([{ part: 'value' }]) }, 1)
  const batch = () =>
    encodeBatch({
      compression: 'gzip',
      producerId: 1,
      producerEpoch: 0,
      baseSequence: 0,
      timestamp: 1,
      records: [{ value: 'v' }]
    })
  for (const [records, errorCode] of [
    [batch(), NONE],
    [batch().fill(0, 61), ErrorCode.CORRUPT_MESSAGE]
  ]) {
    const topicData = [
      {
        topicId: TOPIC_ID,
        partitionData: [
          { index: 0, records },
          { index: 1, records: batchAt(0) }
        ]
      }
    ]
    assert.deepEqual(errorCodesIn(await callHandler(produceHandler, broker, { ...production(1), topicData })), [
      errorCode,
      NONE
    ])
    assert.equal(check.mock.callCount(), 1)
  }
})
