import assert from 'node:assert/strict'
import {
  ErrorCode,
  FetchRequest,
  FetchResponse,
  ListOffsetsRequest,
  ListOffsetsResponse,
  ProduceRequest,
  ProduceResponse
} from '@odradek/protocol'
import { REMOTE_LOG_METADATA_TOPIC } from '@odradek/remote'
import { partial } from '@odradek/testkit/partial'
import { RemoteLogManager } from '../../src/remote/remote-log-manager.ts'
import { answering, peersWith } from '../support/peers.ts'
import { away, before, ID, INTERVAL_MS, type Replica, replicaTest } from './replica.ts'

const EARLIEST_LOCAL = -4

/** Another broker leads the metadata topic. */
async function openManager(replica: Replica) {
  const { topic, partition } = replica
  const state = { exists: true, hasMetadata: true, isClosed: false }
  const image = {
    provenance: { offset: 0 },
    brokers: new Map(),
    topicsById: new Map([[ID.topicId, { name: ID.topic }]]),
    topic: () => (state.hasMetadata ? { id: topic.id, partitions: new Map([[0, { leaderEpoch: 0 }]]) } : undefined),
    topicById: () => (state.exists ? { name: ID.topic } : undefined),
    configs: () => new Map([['remote.storage.enable', String(state.exists)]])
  }
  const peers = peersWith(
    answering(ProduceRequest, ProduceResponse, async ({ topicData }) => {
      await topic.append(0, topicData[0].partitionData[0].records ?? assert.fail())
      return { responses: [{ partitionResponses: [{}] }] }
    }),
    answering(ListOffsetsRequest, ListOffsetsResponse, async () => ({
      topics: [{ partitions: [{ offset: await topic.endOffset() }] }]
    })),
    answering(FetchRequest, FetchResponse, async ({ topics }) => {
      const records = await topic.read(0, topics[0].partitions[0].fetchOffset)
      return { responses: [{ partitions: [{ records }] }] }
    })
  )
  peers.close = () => void Object.assign(state, { isClosed: true })
  const manager = await RemoteLogManager.open(
    partial({
      ...replica.services,
      image: () => image,
      cluster: { image, whenCaughtUp: async () => true },
      replicas: { get: (name: string) => (name === ID.topic ? partition : undefined) },
      peers
    })
  )
  const update = (changes = {}, ms = 400) => {
    manager.updatePartition(Object.assign(partition, changes))
    return replica.sleep(ms)
  }
  return { manager, state, update }
}

replicaTest(
  'an empty replica waits for the search of its copies in each leader epoch but the first',
  '',
  async (replica) => {
    const { manager, state, update } = await openManager(replica)
    const mayLead = (leaderEpoch: number) => manager.mayLead(Object.assign(replica.partition, { leaderEpoch }))
    assert.deepEqual([0, 5].map(mayLead), [true, false])
    state.hasMetadata = false
    assert.equal(mayLead(5), true)
    state.hasMetadata = true
    await update({ leaderId: 1 })
    assert.deepEqual([5, 6].map(mayLead), [true, false])
    replica.configure({ tier: undefined })
    await update()
    assert.equal(mayLead(6), true)
    assert.deepEqual(replica.partition.events, ['leads', 'woken', 'leads'])
    replica.configure({})
    await replica.write('a')
    assert.equal(mayLead(6), true)
  }
)

for (const isLeader of [true, false])
  replicaTest(
    `the copies of a deleted topic go ${isLeader ? 'with its leader' : 'in a sweep, not with a follower'}`,
    'a|b',
    async (replica) => {
      const { manager, state, update } = await openManager(replica)
      const lead = (errorCode: number) =>
        manager.updatePartition(Object.assign(metadata, { checkLeader: () => errorCode }))
      const metadata = { ...replica.partition, topic: REMOTE_LOG_METADATA_TOPIC, errorCode: -1 }
      for (const errorCode of [0, 0, ErrorCode.NOT_LEADER_OR_FOLLOWER]) lead(errorCode)
      await update({ isLeader: true })
      await update({ isLeader, leaderId: 1 })
      replica.partition.events.length = 0
      state.exists = false
      await update({ errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }, 3 * INTERVAL_MS)
      assert.deepEqual(
        [replica.store.segments.size, manager.status(), replica.log.remote, replica.partition.events],
        [Number(!isLeader), [], undefined, ['woken']]
      )
      lead(0)
      await replica.sleep(3 * INTERVAL_MS)
      assert.equal(replica.store.segments.size, 0)
    }
  )

replicaTest('a call that hangs is reported and given up, and a closed manager does nothing', 'a|b', async (replica) => {
  const { storage, store } = replica
  const { copySegment } = storage
  const { manager, state, update } = await openManager(replica)
  storage.copySegment = (_, __, signal) => {
    storage.copySegment = copySegment
    before(storage, 'readMark', () => replica.sleep(200_000))
    return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
  }
  await update()
  await update({ isLeader: true }, 100_000)
  assert.match(`${manager.storeStatus().failure} ${manager.status()[0].heldUp?.reason}`, /not responded.*not responded/)
  await replica.sleep(900_000)
  assert.equal(store.segments.size, 1)
  assert.equal(manager.status()[0].copyLagSegments, 0)
  store.segments.clear()
  store.marks.clear()
  await replica.sleep(2 * INTERVAL_MS)
  assert.equal(store.segments.size, 1)
  manager.close()
  store.marks.clear()
  await update({ leaderEpoch: 6 }, 2 * INTERVAL_MS)
  assert.equal(store.marks.size, 0)
  assert.equal(replica.log.remote, undefined)
  assert.equal(state.isClosed, true)
})

for (const end of ['the store works', 'the topic is deleted', 'the log is closed', 'the disk fails'])
  replicaTest(`a removed replica with a lost copy stays until ${end}`, 'a|b', async (replica) => {
    const { store, log, ending } = replica
    await replica.copier.copyAll()
    replica.lose(0)
    const { manager, state } = await openManager(replica)
    store.conditions.capacityBytes = 0
    manager.secureRemoved(log, ending.signal, () => ending.abort())
    await replica.sleep(2000)
    assert.equal(ending.signal.aborted, false)
    if (end === 'the store works') store.conditions.capacityBytes = Infinity
    if (end === 'the topic is deleted') state.exists = false
    if (end === 'the log is closed') await log.abandon()
    if (end === 'the disk fails') log.directory.state = 'offline'
    await replica.sleep(5000)
    assert.equal(ending.signal.aborted, true)
    assert.deepEqual(store.segments.size, end === 'the store works' ? 2 : 1)
  })

replicaTest('a removed replica that is assigned again during its check is not released', 'a', async (replica) => {
  const { manager } = await openManager(replica)
  let releases = 0
  before(replica.topic, 'endOffset', () => replica.ending.abort())
  manager.secureRemoved(replica.log, replica.signal, () => releases++)
  await replica.sleep()
  assert.equal(releases, 0)
})

replicaTest('a follower continues after the remote records only when the store has its own', 'a', async (replica) => {
  const { manager, update } = await openManager(replica)
  await update()
  await replica.copyFromPeer('a|b|c|')
  replica.flip(0, 0)
  replica.set('follower.fetch.last.tiered.offset.enable', true)
  const leader = {
    logStartOffset: 0,
    listOffset: async (time: number) => (time === EARLIEST_LOCAL ? 2 : 3),
    endOffsetForEpoch: async () => ({ epoch: 0, endOffset: 9 })
  }
  const restore = () => manager.restore(replica.partition, leader)
  before(replica.storage, 'copySegment', away)
  await assert.rejects(restore, /away/)
  await restore()
  assert.equal(replica.log.logEndOffset, 2)
  assert.equal(replica.store.segments.size, 4)
})
