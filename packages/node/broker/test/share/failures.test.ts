import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ShareCoordinator, ShareStateStore } from '@odradek/coordinator'
import {
  ErrorCode,
  encodeBatch,
  ProduceRequest,
  ProduceResponse,
  ReadShareGroupStateRequest,
  ReadShareGroupStateResponse,
  ReadShareGroupStateSummaryRequest,
  ReadShareGroupStateSummaryResponse
} from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial, type Some } from '@odradek/testkit/partial'
import type { Partition } from '../../src/replica/partition.ts'
import { DeadLetters } from '../../src/share/dead-letters.ts'
import { SharePartition } from '../../src/share/share-partition.ts'
import { shareSettings } from '../../src/share/share-settings.ts'
import { ShareStateClient } from '../../src/share/share-state-client.ts'
import { AcknowledgeType } from '../../src/share/shared-records.ts'
import { answering, peersWith } from '../support/peers.ts'
import { type Outcome, scriptedCluster } from '../support/scripted-cluster.ts'
import { TOPIC_ID } from '../support/virtual-node.ts'

const RANGE = { firstOffset: 0, lastOffset: 0 }

test('the state is asked for ten times while its coordinator is away, and once when it refuses', async () => {
  const rows: [Outcome[], errorCode: number, requests: number][] = [
    [['lost', ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.NONE], ErrorCode.NONE, 4],
    [['lost'], ErrorCode.COORDINATOR_NOT_AVAILABLE, 10],
    [[ErrorCode.FENCED_LEADER_EPOCH], ErrorCode.FENCED_LEADER_EPOCH, 1],
    [[], ErrorCode.COORDINATOR_NOT_AVAILABLE, 0]
  ]
  for (const [script, errorCode, requests] of rows)
    for (const call of ['read', 'readSummary'] as const) {
      const bench = scriptedCluster(script, (errorCode) => ({
        results: [{ partitions: [{ errorCode, startOffset: 5, stateBatches: [] }] }]
      }))
      if (requests === 0) bench.state.leader = -1
      const coordinator = partial<ShareCoordinator>({ partitionFor: () => 0 })
      const peers = peersWith(
        answering(ReadShareGroupStateRequest, ReadShareGroupStateResponse, bench.request),
        answering(ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse, bench.request)
      )
      const client = new ShareStateClient({
        ...bench,
        peers,
        coordinator,
        topicCreation: { create: () => assert.fail() }
      })
      const read = await bench.finish(client[call]({ groupId: 'g', topicId: TOPIC_ID, partition: 0 }, 0))
      assert.equal(read.errorCode, errorCode)
      assert.equal(read.state?.startOffset, errorCode === ErrorCode.NONE ? 5 : undefined)
      assert.deepEqual(bench.state.requests, requests)
    }
})

async function openPartition({ read = 0 as Outcome, write = 0, startOffset = 0 }) {
  const { cluster, world } = scriptedCluster([], () => ({}))
  const seen = { losses: 0, writes: 0 }
  const partition = { isLeader: true, log: { logStartOffset: 0, highWatermark: 0 } }
  const store = {
    read: async () => (read === 'lost' ? assert.fail() : { errorCode: read, state: { startOffset, batches: [] } }),
    async write() {
      seen.writes++
      return { errorCode: write }
    }
  } satisfies Some<ShareStateStore>
  const shared = new SharePartition({
    world: cluster.world,
    groupId: 'g',
    partition: partition as Partition,
    store: partial<ShareStateStore>(store),
    settings: () => ({ ...shareSettings(cluster, 'g'), canRenew: false }),
    writeDeadLetters: async () => undefined,
    onLost: () => seen.losses++
  })
  await world.settle()
  const acquire = () =>
    shared.acquire({ memberId: 'm', batches: [RANGE], fromOffset: 0, maxRecords: 1, batchSize: 1, isStrict: true })
  const acknowledge = (type: number = AcknowledgeType.ACCEPT) => shared.acknowledge('m', [{ ...RANGE, types: [type] }])
  return { world, shared, partition, seen, acquire, acknowledge }
}

test('a partition whose state cannot be read, or whose start cannot be saved, delivers nothing and is given up', async () => {
  const rows: [Parameters<typeof openPartition>[0], number][] = [
    [{ read: ErrorCode.GROUP_ID_NOT_FOUND }, ErrorCode.GROUP_ID_NOT_FOUND],
    [{ read: 'lost' }, ErrorCode.UNKNOWN_SERVER_ERROR],
    [{ startOffset: -1, write: ErrorCode.COORDINATOR_NOT_AVAILABLE }, ErrorCode.COORDINATOR_NOT_AVAILABLE]
  ]
  for (const [outcomes, errorCode] of rows) {
    const { shared, seen, acquire, acknowledge } = await openPartition(outcomes)
    assert.equal(shared.hasFailedToLoad, true)
    assert.equal(shared.isIdle, true)
    assert.equal(seen.losses, 1)
    assert.deepEqual([acquire(), await acknowledge()], [[], errorCode])
  }
})

test('a record whose acknowledgement is not saved comes again, unless another leader or epoch owns the state', async () => {
  const rows: [write: number, losses: number, errorCode?: number][] = [
    [ErrorCode.COORDINATOR_NOT_AVAILABLE, 0],
    [ErrorCode.FENCED_LEADER_EPOCH, 1, ErrorCode.NOT_LEADER_OR_FOLLOWER],
    [ErrorCode.FENCED_STATE_EPOCH, 1, ErrorCode.NOT_LEADER_OR_FOLLOWER],
    [ErrorCode.GROUP_ID_NOT_FOUND, 1],
    [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 1],
    [ErrorCode.INVALID_REQUEST, 1]
  ]
  for (const [write, losses, errorCode = write] of rows) {
    const { world, seen, acquire, acknowledge } = await openPartition({ write })
    acquire()
    assert.deepEqual(await acknowledge(), errorCode)
    assert.deepEqual(seen.losses, losses)
    assert.equal(world.pendingTimers, 1 - losses)
    await world.advance(30_000)
    assert.deepEqual(acquire(), losses === 0 ? [{ ...RANGE, deliveryCount: 2 }] : [])
  }
})

test('nothing is saved for a renewal that the group forbids, or for a rejection at a former leader', async () => {
  const { partition, seen, acquire, acknowledge } = await openPartition({})
  acquire()
  assert.equal(await acknowledge(AcknowledgeType.RENEW), ErrorCode.INVALID_RECORD_STATE)
  partition.isLeader = false
  assert.equal(await acknowledge(AcknowledgeType.REJECT), ErrorCode.NOT_LEADER_OR_FOLLOWER)
  assert.equal(seen.writes, 0)
})

test('a dead letter is repeated while that can help, and one that is given up is logged and counted', async () => {
  const usual = { name: 'dlq.g', enable: 'true', leader: 2, exists: true, creation: 0, read: 0, isWanted: true }
  const rows: [Outcome[], Partial<typeof usual>, RegExp?][] = [
    [['lost', ErrorCode.NOT_ENOUGH_REPLICAS, 0], {}],
    [['lost'], {}, /NETWORK_EXCEPTION/],
    [['lost', 0], { isWanted: false }, /NETWORK_EXCEPTION/],
    [[ErrorCode.INVALID_RECORD, 0], {}, /INVALID_RECORD/],
    [[0], { leader: -1 }, /LEADER_NOT_AVAILABLE/],
    [[0], { name: 'orders' }, /must begin with dlq/],
    [[0], { enable: 'false' }, /does not have/],
    [[0], { exists: false }, /no such topic/],
    [[0], { exists: false, creation: ErrorCode.POLICY_VIOLATION }, /cannot be created: POLICY_VIOLATION/],
    [[0], { exists: false, creation: ErrorCode.REQUEST_TIMED_OUT }, /cannot be created: REQUEST_TIMED_OUT/],
    [[0], { read: ErrorCode.KAFKA_STORAGE_ERROR }, /cannot be read: KAFKA_STORAGE_ERROR/]
  ]
  for (const [script, changes, reason] of rows) {
    const { name, enable, creation, read: errorCode, isWanted, ...topic } = { ...usual, ...changes }
    const { world, state, cluster, request, finish } = scriptedCluster(
      script,
      (errorCode) => ({ responses: [{ partitionResponses: [{ errorCode }] }] }),
      {
        'errors.deadletterqueue.auto.create.topics.enable': String(creation !== 0)
      }
    )
    Object.assign(state, topic)
    state.groupConfigs = { g: { 'errors.deadletterqueue.topic.name': name } }
    state.topicConfigs = { [name]: { 'errors.deadletterqueue.group.enable': enable } }
    const buffers = errorCode === 0 ? [encodeBatch({ records: [{ value: 'v' }], timestamp: 1 })] : []
    const log = {
      logStartOffset: 0,
      localLogStartOffset: 0,
      read: () => ({ errorCode, buffers, nextOffset: buffers.length })
    }
    const peers = peersWith(answering(ProduceRequest, ProduceResponse, request))
    const letters = new DeadLetters(cluster, peers, { create: async () => new Map([[name, creation]]) })
    const from = partial<Partition>({ topic: 't', partition: 0, log })
    await finish(letters.write('g', from, [{ ...RANGE, deliveryCount: 1, isRejected: true }], () => isWanted))
    assert.match(world.errors.join(), reason ?? /^$/)
    assertFields(letters.counts.get('g'), reason ? { records: 0, failures: 1 } : { records: 1, failures: 0 })
  }
})

test('a dead letter waits for a remote record that cannot be read for a moment', async () => {
  const { world, state, cluster, request, finish } = scriptedCluster([ErrorCode.NONE], (errorCode) => ({
    responses: [{ partitionResponses: [{ errorCode }] }]
  }))
  state.groupConfigs = { g: { 'errors.deadletterqueue.topic.name': 'dlq.g' } }
  state.topicConfigs = { 'dlq.g': { 'errors.deadletterqueue.group.enable': 'true' } }
  const failed = (errorCode: number) => ({ errorCode, buffers: [], nextOffset: 0 })
  let reads = 0
  const readRemote = async () => {
    if (++reads === 1) throw new Error('the store is away')
    if (reads === 2) return failed(ErrorCode.KAFKA_STORAGE_ERROR)
    const buffers = [encodeBatch({ records: [{ value: 'v' }], timestamp: 1 })]
    return { errorCode: ErrorCode.NONE, buffers, nextOffset: 1 }
  }
  const log = {
    logStartOffset: 0,
    read: () => failed(ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE),
    remote: { read: readRemote }
  }
  const peers = peersWith(answering(ProduceRequest, ProduceResponse, request))
  const letters = new DeadLetters(cluster, peers, { create: async () => new Map() })
  const from = partial<Partition>({ topic: 't', partition: 0, log })

  await finish(letters.write('g', from, [{ ...RANGE, deliveryCount: 1, isRejected: true }], () => true))
  assert.deepEqual(world.errors, [])
  assertFields(letters.counts.get('g'), { records: 1, failures: 0 })
})

test('a batch that expands beyond the limit gets no dead letter, and is logged and counted', async () => {
  const { world, state, cluster, request, finish } = scriptedCluster([ErrorCode.NONE], (errorCode) => ({
    responses: [{ partitionResponses: [{ errorCode }] }]
  }))
  state.groupConfigs = { g: { 'errors.deadletterqueue.topic.name': 'dlq.g' } }
  state.topicConfigs = { 'dlq.g': { 'errors.deadletterqueue.group.enable': 'true' } }
  const values = [Buffer.from('v'), Buffer.alloc(33 << 20)]
  const read = (offset: number, { maxBytes }: { maxBytes: number }) => {
    assert.ok(maxBytes <= 1 << 20)
    const batch = encodeBatch({ records: [{ value: values[offset] }], timestamp: 1, compression: 'gzip' })
    return { errorCode: ErrorCode.NONE, buffers: [batch], nextOffset: offset + 1 }
  }
  const peers = peersWith(answering(ProduceRequest, ProduceResponse, request))
  const letters = new DeadLetters(cluster, peers, { create: async () => new Map() })
  const log = { logStartOffset: 0, localLogStartOffset: 0, read }
  const from = partial<Partition>({ topic: 't', partition: 0, log })

  const range = { firstOffset: 0, lastOffset: 1, deliveryCount: 1, isRejected: true }
  await finish(letters.write('g', from, [range], () => true))
  assert.match(world.errors.join(), /cannot be written to dlq.g/)
  assertFields(letters.counts.get('g'), { records: 1, failures: 1 })
})
