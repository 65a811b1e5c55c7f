// What the share groups of a broker ask of other brokers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CONFIG_RESOURCE_GROUP } from '@odradek/metadata'
import {
  decodeRecords,
  ErrorCode,
  encodeBatch,
  iterateBatches,
  ListOffsetsRequest,
  ListOffsetsResponse,
  ProduceRequest,
  ProduceResponse,
  ReadShareGroupStateRequest,
  ReadShareGroupStateResponse,
  WriteShareGroupStateRequest,
  WriteShareGroupStateResponse
} from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { Sharing } from '../../src/share/sharing.ts'
import { PeerNetwork } from '../support/peer-network.ts'
import { answering } from '../support/peers.ts'
import {
  batchAt,
  configRecord,
  fail,
  idFor,
  partitionRecord,
  TOPIC_ID,
  topicRecord,
  VirtualNode,
  watch
} from '../support/virtual-node.ts'

const WRITTEN = { responses: [{ partitionResponses: [{ errorCode: ErrorCode.NONE }] }] }
const KEY = { groupId: 'g', topicId: TOPIC_ID, partition: 0 }

async function openSharing(overrides = {}) {
  const node = await VirtualNode.open(overrides)
  const creations: number[] = []
  const refusals: number[] = []
  const create = async ([name]: string[]) => {
    creations.push(node.world.clock.monotonicMs())
    await undefined
    if (refusals.length > 0) return new Map([[name, refusals.shift()]])
    node.publish(
      topicRecord(name),
      partitionRecord({ topicId: idFor(name), leader: 2 }),
      configRecord('errors.deadletterqueue.group.enable', 'true', name),
      configRecord('max.message.bytes', '1300', name)
    )
    return new Map()
  }
  const sharing = new Sharing({ cluster: node, replicas: node.replicas, topicCreation: { create } })
  return { node, world: node.world, network: new PeerNetwork(node.world), sharing, creations, refusals }
}

test('dead letters cover exactly the remaining records of their range, with their content only on request', async () => {
  const rows: [topic: string, copies: boolean, refusals: number[], string[][]][] = [
    ['dead', true, [], [['2 k2', '3 k3'], ['4 k4']]],
    ['dead', false, [ErrorCode.REQUEST_TIMED_OUT], [['2 null', '3 null'], ['4 null']]],
    ['dead', true, [ErrorCode.POLICY_VIOLATION], []],
    ['__dead', true, [], []]
  ]
  for (const [topic, copies, codes, expected] of rows) {
    const { node, world, network, sharing, refusals } = await openSharing({
      'errors.deadletterqueue.auto.create.topics.enable': 'true',
      'errors.deadletterqueue.topic.name.prefix': ''
    })
    refusals.push(...codes)
    node.publish(
      configRecord('errors.deadletterqueue.topic.name', topic, 'g', CONFIG_RESOURCE_GROUP),
      configRecord('errors.deadletterqueue.copy.record.enable', String(copies), 'g', CONFIG_RESOURCE_GROUP)
    )
    const partition = await node.addReplica({ replicas: [1] })
    partition.append(batchAt(0, 3, 6), { origin: 'client', now: 1 })
    await world.settle()
    partition.log.advanceLogStartOffset(2)
    const sent: string[][] = []
    network.answers = [
      answering(ProduceRequest, ProduceResponse, ({ acks, topicData }) => {
        assert.equal(acks, -1)
        const [batch] = iterateBatches(topicData[0].partitionData[0].records as Buffer)
        assert.ok(Math.abs(batch.maxTimestamp - world.clock.now()) <= 1000, 'retention counts from the write')
        sent.push(decodeRecords(batch).map(({ key, headers }) => `${headers[2].value} ${key}`))
        return WRITTEN
      })
    ]
    const letters = [
      [1, 4],
      [6, 7]
    ].map(([firstOffset, lastOffset]) => ({ firstOffset, lastOffset, deliveryCount: 1, isRejected: true }))
    const done = watch(sharing.deadLetters.write('g', partition, letters, () => true))
    await world.advance(1000)
    assert.deepEqual(sent, expected)
    assert.ok(done.isDone)
    assert.equal(sharing.deadLetters.counts.get('g')?.failures, Number(expected.length === 0))
  }
})

test('a dead letter with content has the original headers, except those that describe an earlier failure', async () => {
  const { node, world, network, sharing } = await openSharing({
    'errors.deadletterqueue.auto.create.topics.enable': 'true',
    'errors.deadletterqueue.topic.name.prefix': ''
  })
  const partition = await node.addReplica({ replicas: [1] })
  const headers = [
    { key: 'trace', value: 'a' },
    { key: '__dlq.errors.offset', value: '99' },
    { key: 'trace', value: null }
  ]
  const large = [{ key: 'large', value: Buffer.alloc(1000) }]
  for (const record of [{ headers }, { headers: large }])
    partition.append(encodeBatch({ records: [record], timestamp: 1 }), { origin: 'client', now: 1 })
  await world.settle()

  const rows = [
    [true, [['__dlq.errors.offset=0', 'trace=a', 'trace=null'], ['__dlq.errors.offset=1']]],
    [false, [['__dlq.errors.offset=0'], ['__dlq.errors.offset=1']]]
  ] as const
  for (const [copies, expected] of rows) {
    node.publish(
      configRecord('errors.deadletterqueue.topic.name', 'dead', 'g', CONFIG_RESOURCE_GROUP),
      configRecord('errors.deadletterqueue.copy.record.enable', String(copies), 'g', CONFIG_RESOURCE_GROUP)
    )
    const sent: string[][] = []
    network.answers = [
      answering(ProduceRequest, ProduceResponse, ({ topicData }) => {
        const [batch] = iterateBatches(topicData[0].partitionData[0].records as Buffer)
        for (const record of decodeRecords(batch)) {
          const shown = record.headers.filter(({ key }) => /offset|trace|large/.test(key))
          sent.push(shown.map(({ key, value }) => `${key}=${value}`))
        }
        return WRITTEN
      })
    ]
    const letter = { firstOffset: 0, lastOffset: 1, deliveryCount: 1, isRejected: true }
    watch(sharing.deadLetters.write('g', partition, [letter], () => true))
    await world.advance(1000)
    assert.deepEqual(sent, expected)
  }
})

test('a write of the state creates its topic, pauses between attempts, and carries all fields to and from the other broker', async () => {
  const { world, network, sharing, creations } = await openSharing()
  const stateBatches = [{ firstOffset: 5, lastOffset: 6, deliveryState: 2, deliveryCount: 1 }]
  const fields = { stateEpoch: 7, leaderEpoch: 3, startOffset: 4, deliveryCompleteCount: 2 }
  const sent: unknown[] = []
  network.answers = [
    answering(WriteShareGroupStateRequest, WriteShareGroupStateResponse, ({ topics }) => {
      sent.push(topics[0].partitions[0])
      return {
        results: [{ partitions: [{ errorCode: sent.length === 1 ? ErrorCode.NOT_COORDINATOR : ErrorCode.NONE }] }]
      }
    }),
    answering(ReadShareGroupStateRequest, ReadShareGroupStateResponse, () => ({
      results: [{ partitions: [{ stateEpoch: 7, startOffset: 4, stateBatches }] }]
    }))
  ]
  const state = { ...fields, batches: stateBatches }
  const outcome = watch(sharing.state.write(KEY, state))
  await world.settle()
  assert.deepEqual(creations, [0], 'the topic is created at once')
  assertFields(sent, [{ partition: 0, ...fields, stateBatches }], 'the second attempt waits')

  await world.advance(1000)
  assertFields(outcome.value, { errorCode: ErrorCode.NONE })
  assertFields(await sharing.state.read(KEY, 3), { state: { stateEpoch: 7, startOffset: 4, batches: stateBatches } })
})

test('the end of a partition comes from its leader, or is an error', async () => {
  const { node, network, sharing } = await openSharing()
  await node.addReplica({ records: 2 })
  network.answers = [
    answering(ListOffsetsRequest, ListOffsetsResponse, (_, brokerId) =>
      brokerId === 2 ? { topics: [{ partitions: [{ errorCode: 0, offset: 9 }] }] } : fail()
    )
  ]
  for (const [leader, offset] of [
    [1, 2],
    [3, -1],
    [-1, -1],
    [2, 9]
  ]) {
    node.place({ leader })
    assertFields(await sharing.endOffset('events', 0), {
      errorCode: offset < 0 ? ErrorCode.LEADER_NOT_AVAILABLE : 0,
      offset
    })
  }
  sharing.close()
  assert.equal((await sharing.endOffset('events', 0)).offset, -1)
})

test('old states are deleted only after the newer ones are synced', async (t) => {
  const { node, world, sharing } = await openSharing()
  const topic = '__share_group_state'
  node.publish(topicRecord(topic), partitionRecord({ topicId: idFor(topic) }))
  const partition = await node.addReplica({ replicas: [1] })
  node.replicas.get = () => partition
  sharing.coordinator.onElection(0, 3)
  for (const stateEpoch of [1, 2]) {
    await world.advance(100)
    void sharing.state.initialize(KEY, { stateEpoch, startOffset: 0 })
  }
  t.mock.method(partition.log, 'flush', fail, { times: 1 })
  for (const isDeleted of [false, true]) {
    await world.advance(node.config.get('share.coordinator.state.topic.prune.interval.ms'))
    assert.equal(partition.log.logStartOffset > 0, isDeleted)
  }
  sharing.close()
  assert.equal(world.pendingTimers, 0)
})

test('dead letters and reads of the state go to the current leader of their own partition', async () => {
  const { node, world, network, sharing } = await openSharing()
  const from = await node.addReplica({ partitionId: 3, records: 1 })
  sharing.coordinator.partitionFor = () => 1
  node.publish(
    configRecord('errors.deadletterqueue.topic.name', 'dlq.g', 'g', CONFIG_RESOURCE_GROUP),
    configRecord('errors.deadletterqueue.group.enable', 'true', 'dlq.g')
  )
  const letter = { firstOffset: 0, lastOffset: 0, deliveryCount: 1, isRejected: true }
  const rows: [topic: string, () => unknown, request: object][] = [
    [
      'dlq.g',
      () => sharing.deadLetters.write('g', from, [letter], () => true),
      { topicData: [{ partitionData: [{ index: 1 }] }] }
    ],
    [
      '__share_group_state',
      () => sharing.state.read({ ...KEY, partition: 3 }, 5),
      { topics: [{ partitions: [{ partition: 3, leaderEpoch: 5 }] }] }
    ]
  ]
  for (const [topic, call, request] of rows) {
    const topicId = idFor(topic.replace('.', ''))
    const ledBy = (leader: number) => partitionRecord({ topicId, partitionId: 1, leader })
    node.publish(topicRecord(topic, topicId), partitionRecord({ topicId, leader: -1 }), ledBy(2))
    const sent: unknown[] = []
    /** Broker 2 hands the partition to broker 3, and fails. */
    const respond =
      <R>(response: R) =>
      (body: unknown, brokerId: number) => {
        sent.push({ brokerId, body })
        node.publish(ledBy(3))
        return brokerId === 2 ? fail() : response
      }
    network.answers = [
      answering(ProduceRequest, ProduceResponse, respond(WRITTEN)),
      answering(ReadShareGroupStateRequest, ReadShareGroupStateResponse, respond({ results: [{ partitions: [{}] }] }))
    ]
    call()
    await world.advance(1000)
    assertFields(sent, [
      { brokerId: 2, body: request },
      { brokerId: 3, body: request }
    ])
  }
})

test('the end of a local partition is that of its committed records, and a stop closes its share partitions', async () => {
  const { node, sharing } = await openSharing()
  const partition = await node.addReplica({ records: 2 })
  partition.append(batchAt(0), { origin: 'client', now: 1 })
  assert.deepEqual(await sharing.endOffset('events', 0), { errorCode: ErrorCode.NONE, offset: 2 })
  sharing.partitions.open('g', KEY)
  sharing.close()
  assert.deepEqual(sharing.partitions.all(), [])
})
