// The parts that keep state by partition, with two topics of two partitions each, of which only the first has an event.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ZERO_UUID } from '@odradek/base'
import {
  type AddPartitionsToTxnRequest,
  type AlterPartitionRequest,
  type AssignReplicasToDirsRequest,
  ErrorCode,
  encodeBatch,
  type WriteTxnMarkersRequest
} from '@odradek/protocol'
import { coordinatorPartitionCount } from '../src/cluster/coordinator-partitions.ts'
import { type FetchPartition, SessionPartitions } from '../src/fetch/session-partitions.ts'
import { DirectoryAssignments } from '../src/lifecycle/directory-assignments.ts'
import { DiskFailover } from '../src/lifecycle/disk-failover.ts'
import { PartitionLogs, topicConfigFrom } from '../src/lifecycle/partition-logs.ts'
import type { RecordsRefusal } from '../src/produce/produce-records.ts'
import { SchemaValidation } from '../src/produce/schema-validation.ts'
import { Repairs } from '../src/repair/repairs.ts'
import { IsrChanges } from '../src/replica/isr-changes.ts'
import { Partition } from '../src/replica/partition.ts'
import { SharePartitions } from '../src/share/share-partitions.ts'
import { MarkerSender } from '../src/transactions/marker-sender.ts'
import { TransactionVerification } from '../src/transactions/verification.ts'
import { appendTo, written } from './support/partitions.ts'
import {
  fail,
  idFor,
  type Placement,
  partitionRecord,
  removeTopicRecord,
  topicRecord,
  VirtualNode
} from './support/virtual-node.ts'

const { NONE } = ErrorCode
const ALL = ['events', 'others'].flatMap((topic) =>
  [0, 1].map((partition) => ({ topic, topicId: idFor(topic), partition }))
)
const isFirst = (topic: string, partition: number): boolean => topic.startsWith('events') && partition === 0
const ONLY_FIRST = [true, false, false, false]

async function openAll(placement: Placement = {}) {
  const node = await VirtualNode.open({ 'log.dirs': '/data,/second' })
  node.publish(
    topicRecord('others'),
    ...ALL.map(({ topicId, partition }) => partitionRecord({ ...placement, topicId, partitionId: partition }))
  )
  for (const one of ALL) {
    const state = node.image.partition(one.topic, one.partition) ?? assert.fail()
    node.replicas.add(
      new Partition({ ...one, log: await node.createLog(one), state, minInsyncReplicas: 1, host: node.host })
    )
  }
  return { node, world: node.world, partitions: [...node.replicas.partitions()] }
}

test('each partition gets its own decision about its in-sync replicas', async () => {
  const { node, world, partitions } = await openAll({ isr: [1] })
  const call = async (_: string, { topics }: AlterPartitionRequest) => ({
    errorCode: NONE,
    topics: topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map((one) => ({
        ...one,
        isr: [1, 2],
        errorCode: isFirst(topicId, one.partitionIndex) ? ErrorCode.INELIGIBLE_REPLICA : NONE
      }))
    }))
  })
  const changes = new IsrChanges({
    ...node,
    metadata: { call } as never,
    brokerEpoch: () => 200,
    counts: node.replicas.isrCounts,
    events: node.host.events
  })
  node.host.requestIsr = (partition, change) => changes.request(partition, change, '')
  for (const one of partitions)
    one.onFollowerFetch({ replicaId: 2, brokerEpoch: 200, fetchOffset: 0, logStartOffset: 0 })
  await world.advance(0)
  assert.deepEqual(
    [partitions.map(({ isr }) => isr.length === 1), node.replicas.isrCounts],
    [ONLY_FIRST, { expands: 3, shrinks: 0, failures: 1 }]
  )
})

test('all replicas of a full directory are withdrawn, each once, and one again for its new epoch', async () => {
  const { node, world } = await openAll({ leader: 2 })
  const sent: unknown[] = []
  const call = async (_: string, { directories }: AssignReplicasToDirsRequest) => {
    sent.push(directories[0].topics.map(({ partitions }) => partitions.length))
    return { errorCode: NONE }
  }
  const assignments = new DirectoryAssignments({
    ...node,
    metadata: { image: node.image, call } as never,
    brokerEpoch: () => 200
  })
  node.logs.liveDirectories[0].setReadOnly('planned')
  new DiskFailover({
    ...node,
    assignments,
    image: () => node.image,
    onChecked() {},
    fetchers: { all: () => [] }
  }).reviewSoon()
  await world.advance(1000)
  node.place({ leader: 3 })
  await world.advance(2000)
  assert.deepEqual(sent, [[2, 2], [1]])
})

test('only the log that could not be created counts as new while a directory is offline', async (t) => {
  const { node } = await openAll()
  const { image } = node
  const logs = new PartitionLogs({ ...node, metadata: { readDeletedTopics: fail }, onMisplaced() {} })
  const open = ({ topic, partition }: (typeof ALL)[0], mayExist: boolean) =>
    logs
      .open({
        image,
        topic: image.topic(topic) ?? assert.fail(),
        index: partition,
        registration: image.partition(topic, partition) ?? assert.fail(),
        config: topicConfigFrom(node.config, image, topic),
        mayExist
      })
      .then(
        () => true,
        () => false
      )
  node.logs.liveDirectories[0].fail(new Error('planned'), 'a write')
  t.mock.method(node.logs, 'create', fail, { times: 1 })
  await open(ALL[0], false)
  assert.deepEqual(await Promise.all(ALL.map((one) => open(one, true))), ONLY_FIRST)
  node.replicas.setOffline('events', 0, ErrorCode.KAFKA_STORAGE_ERROR)
  assert.deepEqual(
    ALL.map(({ topic, partition }) => node.replicas.missingCode(topic, partition) === ErrorCode.KAFKA_STORAGE_ERROR),
    ONLY_FIRST
  )
})

test('the verdict of another broker counts only for its partition and its transaction', async () => {
  const { node, partitions } = await openAll()
  const result = (transactionalId: string, errorCode: number) => ({
    transactionalId,
    topicResults: ALL.map(({ topic, partition }) => ({
      name: topic,
      resultsByPartition: [
        { partitionIndex: partition, partitionErrorCode: isFirst(topic, partition) ? errorCode : NONE }
      ]
    }))
  })
  for (const adds of [true, false]) {
    const request = async (_request: unknown, _response: unknown, { transactions }: AddPartitionsToTxnRequest) => {
      assert.deepEqual(transactions, [
        {
          transactionalId: 't',
          producerId: 7,
          producerEpoch: 1,
          verifyOnly: !adds,
          topics: ['events', 'others'].map((name) => ({ name, partitions: [0, 1] }))
        }
      ])
      return {
        errorCode: NONE,
        resultsByTransaction: [result('t', ErrorCode.INVALID_TXN_STATE), result('other', NONE)]
      }
    }
    const verification = new TransactionVerification(
      node,
      { get: () => ({ request }) } as never,
      { partitionFor: () => 0 } as never
    )
    const verdict = await verification.verify(
      { transactionalId: 't', producerId: 7, producerEpoch: 1, clientVersion: 0, partitions, adds },
      { isAbandoned: false }
    )
    assert.deepEqual(
      [
        ALL.map(({ topic, partition }) => verdict(topic, partition) !== NONE),
        verification.failures,
        verdict('events', 2)
      ],
      [ONLY_FIRST, 1, ErrorCode.UNKNOWN_SERVER_ERROR]
    )
  }
})

test('a marker is repeated for its partition although those of the same topic or number have theirs', async () => {
  const { node, world } = await openAll({ leader: 2 })
  const sent: unknown[] = []
  const request = async (_request: unknown, _response: unknown, { markers }: WriteTxnMarkersRequest) => {
    sent.push(markers[0].topics)
    return {
      markers: [
        {
          producerId: 7,
          topics: ALL.slice(1).map(({ topic, partition }) => ({
            name: topic,
            partitions: [{ partitionIndex: partition, errorCode: NONE }]
          }))
        }
      ]
    }
  }
  void new MarkerSender(node, { get: () => ({ request }) } as never, fail).write(
    { producerId: 7 } as never,
    new Map([
      ['events', [0, 1]],
      ['others', [0, 1]]
    ]),
    () => sent.length < 2
  )
  await world.advance(1000)
  assert.deepEqual(sent[1], [{ name: 'events', partitionIndexes: [0] }])
})

test('a batch that awaits its schema holds up only later ones of its partition, producer and epoch, until it has passed', async () => {
  const { world, partitions } = await openAll()
  const validation = new SchemaValidation(world, undefined)
  const [first] = partitions
  const batch = (fields: object) =>
    encodeBatch({
      producerId: 7,
      producerEpoch: 0,
      baseSequence: 1,
      timestamp: 1,
      records: [{ value: 'v' }],
      ...fields
    })
  const isRefused = (partition: Partition, fields = {}, refusal?: RecordsRefusal) =>
    validation.refusal(partition, batch(fields), { partition, validated: { errorCode: NONE } as never, refusal }) !==
    undefined
  const earlier = { baseSequence: 0 }
  validation.refusal(first, batch(earlier), undefined)
  assert.deepEqual(
    [
      partitions.map((one) => isRefused(one)),
      isRefused(first, { producerId: 8 }),
      isRefused(first, { producerEpoch: 1 })
    ],
    [ONLY_FIRST, false, false]
  )
  const invalid = { errorCode: ErrorCode.INVALID_RECORD }
  assert.deepEqual([isRefused(first, earlier, invalid), isRefused(first)], [true, false])
  first.append(batch(earlier), { origin: 'client', now: 1 })
  assert.equal(isRefused(first, earlier, invalid), false, 'the log has this batch')
})

test('share groups with the same member id keep their own sessions and partitions', async () => {
  const { node, world } = await openAll()
  const store = { read: async () => ({ errorCode: NONE, state: { startOffset: 0, batches: [] } }) } as never
  const shared = new SharePartitions({ cluster: node, replicas: node.replicas, store, deadLetters: {} as never })
  for (const groupId of ['a', 'b']) {
    shared.sessions.create(groupId, 'member', { connectionId: groupId, owner: 'o' })
    for (const one of ALL) shared.open(groupId, one)
  }
  shared.onDisconnected('a')
  await world.settle()
  assert.deepEqual([shared.all().map(({ groupId }) => groupId), shared.sessions.size], [[...'bbbb'], 1])
})

test('a fetch session forgets only the partition that is named, by its topic or its id', () => {
  for (const without of [{ topic: '' }, { topicId: ZERO_UUID }]) {
    const session = new SessionPartitions()
    const entries = ALL.map((one) => ({ ...one, ...without }) as FetchPartition)
    for (const entry of entries) session.put(entry)
    session.forget(entries[0])
    assert.deepEqual(session.awake(), entries.slice(1))
  }
})

test('a log whose inspection fails does not keep the others from theirs', async (t) => {
  const { node, world, partitions } = await openAll()
  const repairs = new Repairs(node, node.replicas, () => undefined)
  const segments = partitions.map(({ log }) => log.state.activeSegment)
  t.mock.method(node.logs.node.world.disk, 'exists', fail)
  await written(partitions[0], appendTo(partitions[0], 'a'))
  for (const { log } of partitions) {
    log.damage.suspect(log.state.activeSegment)
    repairs.add(log)
  }
  await world.advance(250)
  assert.deepEqual(
    segments.map(({ isSuspect }) => isSuspect),
    ONLY_FIRST
  )
})

test('a coordinator keeps its number of partitions when its topic grows, but not when it is created again', () => {
  const node = new VirtualNode()
  const count = coordinatorPartitionCount(node, 'events', () => 50)
  const again = [0, 1].map((partitionId) => partitionRecord({ topicId: idFor('again'), partitionId }))
  const changes = [
    [partitionRecord()],
    [partitionRecord({ partitionId: 1 })],
    [removeTopicRecord()],
    [topicRecord('events', idFor('again')), ...again]
  ]
  assert.deepEqual(
    changes.map((records) => node.publish(...records) && count()),
    [1, 1, 50, 2]
  )
})
