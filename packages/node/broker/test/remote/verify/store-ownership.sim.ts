// Whether a broker may write to its store and delete from it.
import assert from 'node:assert/strict'
import { REMOTE_LOG_METADATA_TOPIC } from '@odradek/base'
import { MetadataImage } from '@odradek/metadata'
import { DescribeConfigsRequest, DescribeConfigsResponse } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { OrphanedSegments } from '../../../src/remote/copy/orphaned-segments.ts'
import { StoreCheck } from '../../../src/remote/verify/store-check.ts'
import { StoreMark } from '../../../src/remote/verify/store-mark.ts'
import { WatchedStorage } from '../../../src/remote/verify/watched-storage.ts'
import { answering, peersWith } from '../../support/peers.ts'
import {
  brokerRecord,
  configRecord,
  topicRecord,
  VirtualNode,
  versionRecord,
  WITH_DIRECTORIES
} from '../../support/virtual-node.ts'
import { away, before, ID, INTERVAL_MS, type Replica, replicaTest } from '../replica.ts'

const MARK = 'odradek-owner-cluster-1'
const FILE = '/data/odradek-remote-marks'
const PROBATION_MS = 2.5 * INTERVAL_MS + 100

const ALONE = { onVanished() {}, peerIds: () => [], isBesideClone: async () => false }
const openMark = ({ services }: Replica, topicId = 'cluster') => new StoreMark(services, topicId, ALONE)
const format = ({ world }: Replica) => world.disk.writeFileAtomic('/data/meta.properties', Buffer.alloc(1))

replicaTest('of a running broker and its snapshot only the first may delete', '', async (replica) => {
  await format(replica)
  const [original, snapshot] = [openMark(replica), openMark(replica)]
  assert.deepEqual(
    [await original.renew(), await snapshot.renew(), await snapshot.renew(), await original.renew()],
    [true, false, false, false]
  )
  await replica.sleep(PROBATION_MS)
  assert.equal(await snapshot.renew(), false)
  assert.equal(snapshot.isCloned, true)
  await snapshot.remove()
  assert.equal(replica.store.marks.size, 1)
  assert.equal(snapshot.isCloned, false)
  assert.equal(snapshot.seen, undefined)
  assert.equal(await original.renew(), true)
  replica.store.marks.set(MARK, 'of another')
  before(replica.world.disk, 'writeFileAtomic', away)
  assert.equal(await original.renew(), false)
})

replicaTest('a broker on another host leaves the mark alone until the move is confirmed', '', async (replica) => {
  await format(replica)
  await openMark(replica).renew()
  const first = replica.store.marks.get(MARK)
  Object.assign(replica.services.config.advertisedListeners[0], { host: 'there' })
  for (let starts = 0; starts < 2; starts++) {
    const moved = openMark(replica)
    assert.equal(await moved.renew(), false)
    assert.equal(moved.isCloned, true)
    assert.equal(replica.store.marks.get(MARK), first)
    if (starts === 0) await replica.sleep(90_000_000)
  }

  replica.store.marks.delete(MARK)
  assert.equal(await openMark(replica).renew(), true)
  const restarted = openMark(replica)
  await restarted.renew()
  assert.equal(restarted.isCloned, false)
})

replicaTest('a move that 0.11 has recorded needs confirmation too', '', async (replica) => {
  await format(replica)
  await openMark(replica).renew()
  await replica.world.disk.writeFileAtomic(FILE, Buffer.from(`${replica.node.storage.peek(FILE)}\nmoved 0`))
  const moved = openMark(replica)
  await moved.renew()
  assert.equal(moved.isCloned, true)
})

replicaTest('failed writes of a mark repeat it, and make no clone of the broker', '', async (replica) => {
  const { store, node } = replica
  await format(replica)
  store.marks.set(MARK, 'of the replaced disk')
  before(replica.storage, 'writeMark', away)
  await assert.rejects(openMark(replica).renew(), /away/)
  await openMark(replica).renew()
  const mark = openMark(replica)
  store.conditions.lostResponseChance = 1
  for (let tries = 0; tries < 3; tries++) await assert.rejects(mark.renew(), /lost/)
  store.conditions.lostResponseChance = 0
  assert.equal(await mark.renew(), false)
  assert.equal(mark.isCloned, false)
  assert.equal(String(node.storage.peek(FILE)).split('\n').length, 5)
  store.marks.set('odradek-owner-new-1', 'unknown')
  const ofNewTopic = openMark(replica, 'new')
  assert.equal(await ofNewTopic.renew(), false)
  assert.equal(ofNewTopic.isCloned, false)
})

replicaTest('a broker deletes nothing while its marks cannot be read', '', async (replica) => {
  await format(replica)
  const mark = openMark(replica)
  for (const failure of [away, () => new Promise(() => {})]) {
    before(replica.world.disk, 'readFile', failure)
    assert.equal(await mark.renew(), false)
    assert.equal(replica.store.marks.size, 0)
  }
  before(replica.storage, 'readMark', away)
  assert.equal(await mark.renew(), false)
  assert.equal(replica.store.marks.size, 1)
  await replica.sleep(PROBATION_MS)
  before(replica.storage, 'readMark', away)
  await assert.rejects(mark.renew(), /away/)
  assert.equal(await mark.renew(), true)
})

/** What a broker reports about its store. A fenced broker is undefined, and a silent one runs but does not respond. */
type Peer = object | 'silent' | undefined

/** The other brokers have the ids from 2 on. The store has the mark `same` for each. */
function openCluster(replica: Replica, peers: Peer[] = []) {
  const state = { isTiered: true, exists: true, hasReplica: true, isRecovered: false, emptied: 0 }
  const node = new VirtualNode()
  const image = (): MetadataImage => {
    node.image = MetadataImage.EMPTY
    node.publish(
      versionRecord(WITH_DIRECTORIES),
      ...[0, ...peers].map((_, index) => brokerRecord(index + 1)),
      topicRecord(REMOTE_LOG_METADATA_TOPIC, 'cluster'),
      ...(state.exists
        ? [topicRecord(ID.topic, ID.topicId), configRecord('remote.storage.enable', String(state.isTiered), ID.topic)]
        : [])
    )
    if (state.isRecovered) Object.assign(node.image.provenance, { offset: 2 ** 50 })
    return node.image
  }
  const describe = answering(DescribeConfigsRequest, DescribeConfigsResponse, (_, id) =>
    peers[id - 2] === 'silent' ? away() : { results: [{ configs: [{ value: JSON.stringify(peers[id - 2]) }] }] }
  )
  const running = peersWith(describe)
  const cluster = {
    image,
    peers: { ...running, get: (id: number) => (peers[id - 2] === undefined ? undefined : running.get(id)) },
    replicas: { get: () => (state.hasReplica ? replica : undefined) }
  }
  for (const index of peers.keys()) replica.store.marks.set(`odradek-owner-cluster-${index + 2}`, 'same')
  return { state, image, start: () => new StoreCheck(replica.services, cluster, () => state.emptied++) }
}

const [same, other] = [{ mark: 'same' }, { mark: 'other' }]
for (const [what, peers, changes, expected] of [
  ['lacks records that are only remote', [same], {}, /lacks offsets 0 to 0/],
  ['lacks the records of a deleted topic', [], { exists: false }],
  ['lacks the records of other brokers', [undefined], { hasReplica: false }, /lacks offsets/],
  ['lacks the records of brokers that share it', [same, other], { hasReplica: false }],
  ['has shown segments to a broker that shares it', [{ ...same, hasSegments: true }, undefined, undefined], {}],
  ['is not that of most brokers', [other, same, other], { exists: false }, /not the store of broker (2, 4|4, 2)/]
] as const)
  replicaTest(
    `a store that ${what} is ${expected ? 'refused until it has a copy' : 'used'}`,
    'a|b|c',
    async (replica) => {
      await replica.tier(1)
      const [, bringBack] = [0, 1].map((index) => replica.lose(index, 'leaderEpoch'))
      const { state, start } = openCluster(replica, [...peers])
      Object.assign(state, changes)
      // A fenced broker with a mark would hold the deletions back.
      for (const [index, peer] of peers.entries()) {
        if (peer === undefined) replica.store.marks.delete(`odradek-owner-cluster-${index + 2}`)
      }

      const check = start()
      if (expected !== undefined) {
        await replica.sleep(INTERVAL_MS + 1000)
        assert.match(check.status().failure ?? '', expected)
        await assert.rejects(check.checkBeforeCopy(ID), expected)
        await assert.rejects(check.mayDelete(ID), expected)
        before(replica.storage, 'fetchIndex', away)
        await assert.rejects(check.checkBeforeCopy(ID), /away/)
        bringBack()
        await replica.sleep(INTERVAL_MS)
      }
      assert.equal(check.failure, undefined)
      assert.equal(await check.mayDelete(ID), true)
      assert.deepEqual(check.status().hasSegments, Boolean(expected))
    }
  )

replicaTest('an emptied store is judged again, and filled only while no record is lost', 'a|b', async (replica) => {
  await replica.copier.copyAll()
  const { state, start } = openCluster(replica)
  const check = start()
  await check.checkBeforeCopy(ID)
  replica.store.segments.clear()
  replica.store.marks.clear()
  await check.checkBeforeCopy(ID)
  assert.equal(state.emptied, 1)
  assert.equal(check.status().hasSegments, false)
  await replica.dropLocal()
  replica.store.marks.clear()
  await replica.sleep(2 * INTERVAL_MS + 1000)
  assert.match(check.failure ?? '', /lacks offsets/)
  before(replica.storage, 'fetchIndex', () => replica.setState(0, 'DELETE_SEGMENT_STARTED'))
  await check.checkBeforeCopy(ID)
})

replicaTest(
  'a broker waits a while for the marks of others, and deletes nothing alongside a clone',
  '',
  async (replica) => {
    const peers: object[] = [{ mark: null, foreignMarks: 'some' }, {}]
    const check = openCluster(replica, peers).start()
    assert.equal(await check.mayDelete(ID), false)
    await check.checkBeforeCopy(ID)
    void replica.sleep(1000).then(() => peers.fill(other))
    await assert.rejects(check.checkBeforeCopy(ID), /not the store of/)
    await assert.rejects(check.mayDelete(ID), /not the store of/)
  }
)

replicaTest('a broker that runs and does not respond is not ruled out as a clone', '', async (replica) => {
  const peers: Peer[] = [same, same, 'silent']
  const check = openCluster(replica, peers).start()
  assert.equal(await check.mayDelete(ID), false)

  peers[2] = { ...same, foreignMarks: 'some' }
  assert.equal(await check.mayDelete(ID), false, 'it has responded, and is a clone')

  peers[2] = undefined
  assert.equal(await check.mayDelete(ID), false, 'it is fenced, and the others may have been added to the clone too')

  peers[2] = { ...same, isContested: true }
  assert.equal(await check.mayDelete(ID), false, 'it has moved, and does not know yet whether it is a clone')

  peers[0] = { ...same, isOriginal: true }
  assert.equal(await check.mayDelete(ID), true, 'another broker has heard from all')
})

replicaTest('an empty store waits for the running brokers that can outvote it', '', async (replica) => {
  const peers: Peer[] = [other, same, 'silent']
  const check = openCluster(replica, peers).start()
  await assert.rejects(check.checkBeforeCopy(ID), /broker 4 does not respond/)

  peers[0] = same
  await check.checkBeforeCopy(ID)
})

replicaTest('a clone copies, deletes nothing, and reports it to other brokers', '', async (replica) => {
  await format(replica)
  await openMark(replica).renew()
  replica.store.marks.set(MARK, 'later')
  const check = openCluster(replica).start()
  await check.checkBeforeCopy(ID)
  assert.equal(await check.mayDelete(ID), false)
  assert.equal(check.status().foreignMarks, 'the simulated store/odradek-owner-cluster-*')
})

replicaTest('a clone that has removed its older brokers leaves no mark of its recovery', '', async (replica) => {
  await format(replica)
  const peers: Peer[] = [{ ...same, foreignMarks: 'some' }]
  const { state, start } = openCluster(replica, peers)
  start().onReplica()
  await replica.sleep(INTERVAL_MS)

  peers.length = 0
  state.isRecovered = true
  await replica.sleep(3 * INTERVAL_MS)
  assert.equal(replica.store.marks.has('odradek-recovery-cluster'), false)

  replica.store.marks.delete('odradek-owner-cluster-2')
  await replica.sleep(3 * INTERVAL_MS)
  assert.equal(replica.store.marks.has('odradek-recovery-cluster'), true)
})

replicaTest(
  'the copy of another broker counts as lost with a later one of it, or with a majority',
  '',
  async (replica) => {
    await replica.copyFromPeer('a|b|')
    const [first, last] = replica.copies
    const peers: Peer[] = [undefined, undefined, undefined]
    const check = openCluster(replica, peers).start()
    for (const missing of [first, { ...last, brokerId: 1 }, { ...last, brokerId: 9 }]) await check.checkLost(missing)
    for (const missing of [last, { ...first, brokerId: 3 }, { ...first, eventTimestampMs: Infinity }])
      await assert.rejects(check.checkLost(missing), /lacks offsets/)
    replica.lose(1, 'leaderEpoch')
    peers.splice(0, 2, same, other)
    await check.checkLost(first)
    peers[2] = other
    await assert.rejects(check.checkLost(first), /lacks offsets/)
  }
)

replicaTest('a store that is away at startup is reported until it works', '', async (replica) => {
  replica.store.conditions.isAway = true
  const check = openCluster(replica).start()
  assert.equal(check.status().mark, null)
  await replica.sleep(2000)
  assert.equal(check.failure, 'The simulated store is away')
  assert.equal(check.status().mark, undefined)
  replica.store.conditions.isAway = false
  await replica.sleep(5000)
  assert.equal(check.failure, undefined)
  assert.deepEqual(check.status().mark, replica.store.marks.get(MARK) ?? assert.fail())
})

function openOrphans(replica: Replica) {
  const { state, image, start } = openCluster(replica)
  const cluster = {
    get image() {
      return image()
    },
    whenCaughtUp: async () => true
  }
  return { state, start, cluster, orphans: new OrphanedSegments(replica.services, cluster, replica.storeCheck) }
}

replicaTest('the mark leaves the store after the last tiered topic and its segments', 'a|b', async (replica) => {
  const { state, start, orphans } = openOrphans(replica)
  const marks = () => replica.sleep(2 * INTERVAL_MS).then(() => replica.store.marks.size)
  start()
  for (let round = 0; round < 2; round++) {
    state.isTiered = true
    assert.equal(await marks(), 1)
    await replica.copier.copyAll()
    state.isTiered = false
    assert.equal(await marks(), 1)
    await orphans.deleteIfOrphaned(ID)
    before(replica.storage, 'writeMark', away)
    assert.equal(await marks(), 0)
    assert.equal(state.emptied, 0)
  }
})

replicaTest('a sweep deletes the copies of a topic that was missing for 30 s on end', 'a|b', async (replica) => {
  await replica.copier.copyAll()
  const { state, orphans } = openOrphans(replica)
  for (const exists of [false, true, false, false]) {
    state.exists = exists
    await orphans.sweep(0)
    await replica.sleep(20_000)
  }
  assert.equal(replica.listed, '0-0')
  await replica.metadata.publish(
    [{ ...replica.copies[0], state: 'COPY_SEGMENT_STARTED', topicIdPartition: { ...ID, partition: 1 } }],
    () => false
  )
  for (const left of [2, 1]) {
    before(replica.storage, 'deleteSegment', away)
    await assert.rejects(orphans.sweep(0), /away/)
    assert.equal((await replica.metadata.catchUpAll(0)).length, left)
    await replica.sleep(31_000)
  }
  before(replica.storage, 'findSegments', away)
  await orphans.sweep(0)
  assert.deepEqual(await replica.metadata.catchUpAll(0), [])
})

replicaTest(
  'orphaned copies stay unless current metadata and the marks allow their deletion',
  'a|b',
  async (replica) => {
    await replica.copier.copyAll()
    const { state, cluster, orphans } = openOrphans(replica)
    cluster.whenCaughtUp = async () => false
    await orphans.deleteIfOrphaned(ID)
    state.exists = false
    await assert.rejects(orphans.deleteIfOrphaned(ID), /controller does not respond/)
    cluster.whenCaughtUp = async () => true
    before(replica.storage, 'findSegments', () => Object.assign(state, { exists: true }))
    await orphans.deleteIfOrphaned(ID)
    state.exists = false
    replica.storeCheck.mayDelete = async () => false
    await orphans.deleteIfOrphaned(ID)
    assert.equal(replica.listed, '0-0')
  }
)

for (const exists of [true, false])
  replicaTest(`copies that the metadata lacks ${exists ? 'stay with' : 'go with'} their topic`, '', async (replica) => {
    await (await replica.peer('a|b|')).copier.copyAll()
    replica.topic.batches.length = 2
    const { state, orphans } = openOrphans(replica)
    Object.assign(state, { exists, isTiered: false })
    await orphans.deleteIfOrphaned(ID)
    assert.deepEqual(replica.store.segments.size, Number(exists))
    assert.deepEqual(replica.segments.deletedEndOffset, Number(exists))
    assert.equal(replica.topic.end, 4)
  })

replicaTest(
  'a silent store is reported, and a call ends when it stalls or its caller gives up',
  '',
  async (replica) => {
    const hang = (signal: AbortSignal) =>
      new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
    const storage = new WatchedStorage(replica.world, {
      ...replica.storage,
      readMark: (_, signal) => hang(signal),
      copySegment: (_, { readLog }, signal) =>
        Promise.race([
          hang(signal),
          replica
            .sleep(890_000)
            .then(() => readLog(0, Buffer.alloc(0)))
            .then(() => hang(signal))
        ])
    })
    const ended: string[] = []
    await replica.sleep(100_000)
    storage.readMark('', replica.signal).catch(({ code }) => ended.push(code))
    storage
      .copySegment(partial({}), partial({ readLog: async () => {} }), replica.signal)
      .catch(({ name }) => ended.push(name))
    const after = async (ms: number) => {
      await replica.sleep(ms)
      const isSilent = storage.silence !== undefined
      storage.abortStalledCalls()
      return replica.sleep(1).then(() => [isSilent, ...ended.splice(0)])
    }
    assert.deepEqual(
      [await after(59_000), await after(2000), await after(850_000)],
      [[false], [true], [false, 'REMOTE_UNAVAILABLE']]
    )
    replica.ending.abort()
    assert.deepEqual(await after(100_000), [false, 'AbortError'])
    await assert.rejects(storage.readMark('', replica.signal), /abort/)
  }
)
