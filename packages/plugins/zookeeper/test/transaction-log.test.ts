// The log of server 1 in an ensemble with server 2, which the test plays.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { METADATA_TOPIC } from '@odradek/base'
import { ApiKey, BeginQuorumEpochRequest, encodeBatch, FetchRequest, type VoteRequest } from '@odradek/protocol'
import { type Peer, type RaftLog, SnapshotBatches, SnapshotStore } from '@odradek/raft'
import { serialDisk, simulate, watchOpenFiles } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { sleep, type World } from '@odradek/world'
import { createMemoryDisk } from '@odradek/world/node'
import type { Simulation } from '@odradek/world/sim'
import { DataTree } from '../src/data-tree.ts'
import { JuteWriter } from '../src/jute.ts'
import { loadTree, openDirectory } from '../src/load-tree.ts'
import { TransactionLog, type TransactionLogOptions } from '../src/transaction-log.ts'
import { encodeTransaction, type Transaction } from '../src/transactions.ts'
import { TreeCapture } from '../src/tree-snapshot.ts'

const session = (zxid: number, sessionId = zxid): Transaction => ({
  zxid,
  timeMs: 0,
  sessionId,
  changes: [{ type: 'createSession', timeoutMs: 1, password: Buffer.of() }]
})
const batch = (baseOffset: number, partitionLeaderEpoch: number, transaction: Transaction) =>
  encodeBatch({
    baseOffset,
    partitionLeaderEpoch,
    timestamp: 1,
    records: [{ value: encodeTransaction(new JuteWriter(), transaction) }]
  })
const about = (partition: object) => ({
  topics: [{ topic: METADATA_TOPIC, topicName: METADATA_TOPIC, partitions: [partition] }]
})

async function start(sim: Simulation) {
  const { world, storage } = sim.node('one')
  const openFiles = watchOpenFiles(world.disk, /metadata-0/)
  const events: unknown[] = []
  let respond = (_: object): void => {}
  const peer: Peer = {
    close() {},
    async request({ apiKey }, response, body) {
      if (apiKey === ApiKey.VOTE)
        return response.create(
          about({
            leaderId: -1,
            leaderEpoch: (body as VoteRequest).topics[0].partitions[0].replicaEpoch,
            voteGranted: true
          }) as never
        )
      const fetched = await new Promise<object>((resolve) => (respond = resolve))
      return response.create({
        responses: about({ currentLeader: { leaderId: 2, leaderEpoch: 2 }, ...fetched }).topics
      } as never)
    }
  }
  const members = [1, 2].map((id) => ({ id, host: 'host', quorumPort: id, relayPort: 0 }))
  const options = {
    world,
    directory: '/data',
    nodeId: 1,
    requestBytesMax: 1000,
    transactionsBetweenSnapshots: 3,
    members,
    connect: () => peer
  }
  const loaded = await sim.complete(TransactionLog.load(partial<TransactionLogOptions>(options)))
  const log = new TransactionLog(loaded, {
    onActive: () => events.push('active'),
    onInactive: () => events.push('inactive'),
    onCommitted: (zxid) => events.push(zxid)
  })
  const ask = (apiKey: number, request: object) =>
    sim.complete(log.handleQuorumRequest(apiKey, request, { apiVersion: 0 })).then(() => sim.advance(60))
  const acknowledge = async (behind = 0) => {
    await sim.advance(60)
    const { lastEpoch, logEndOffset } = loaded.log
    await ask(
      ApiKey.FETCH,
      FetchRequest.create({
        replicaId: 2,
        ...about({ currentLeaderEpoch: lastEpoch, lastFetchedEpoch: lastEpoch, fetchOffset: logEndOffset - behind })
      })
    )
  }
  const elect = () => sim.run({ until: () => log.leaderId === 1 }).then(() => sim.advance(60))
  log.start()
  await elect().then(() => acknowledge())
  return {
    sim,
    world,
    storage,
    log,
    loaded,
    events,
    openFiles,
    acknowledge,
    elect,
    append(count: number): void {
      for (let index = 0; index < count; index++) {
        const transaction = session(log.tree.lastZxid + 1)
        log.tree.replay(transaction)
        log.append(transaction)
      }
    },
    depose: () =>
      ask(ApiKey.BEGIN_QUORUM_EPOCH, BeginQuorumEpochRequest.create(about({ leaderId: 2, leaderEpoch: 2 }))),
    send: (fetched: object) => Promise.resolve(respond(fetched)).then(() => sim.advance(100)),
    sessions: () => [...log.tree.sessions.keys()],
    snapshots: () =>
      storage
        .list()
        .flatMap((path) => /(\d+)-\d+\.checkpoint(.*)/.exec(path)?.slice(1).join('').replace(/^0+/, '') ?? [])
        .sort()
  }
}

function scenario(title: string, run: (site: Awaited<ReturnType<typeof start>>) => Promise<void>): void {
  test(title, async () => void (await simulate({ seed: 1, disk: { slowChance: 0 } }, (sim) => start(sim).then(run))))
}

scenario(
  'only acknowledged transactions count as committed, in a new term too, and truncated ones reach no snapshot',
  async (site) => {
    const { sim, log, events, append, acknowledge, depose, send, elect, sessions, snapshots } = site
    append(1)
    await sim.advance(10)
    append(2)
    await acknowledge(2)
    assert.deepEqual([events, snapshots()], [['active', 1], ['4.part']])
    await depose()
    await send({ divergingEpoch: { epoch: 1, endOffset: 2 } })
    await send({ records: batch(2, 2, session(2, 9)), highWatermark: 3 })
    await elect()
    assert.deepEqual([events, sessions(), snapshots()], [['active', 1, 'inactive'], [1, 9], []])
    await acknowledge()
    assert.equal(log.committedZxid, 2)
    append(1)
    await acknowledge()
    assert.deepEqual(events.slice(3), ['active', 3])
    assert.deepEqual(snapshots(), ['5'])
  }
)

for (const meanwhile of ['appended to', 'truncated', 'led again', 'closed'])
  scenario(`a log that is ${meanwhile} while its tree is loaded again waits for that load`, async (site) => {
    const { sim, world, log, loaded, events, append, acknowledge, depose, send, elect, sessions } = site
    append(1)
    await sim.advance(50)
    const read = loaded.log.read.bind(loaded.log)
    loaded.log.read = (...given) => {
      loaded.log.read = read
      return read(...given).finally(() => sleep(world, 3000).then(() => events.push('read')))
    }
    append(1)
    await depose()
    if (meanwhile === 'appended to') await send({ records: batch(2, 2, session(2, 9)) })
    if (meanwhile === 'truncated') await send({ divergingEpoch: { epoch: 1, endOffset: 1 } })
    if (meanwhile === 'led again') await elect().then(() => acknowledge())
    await (meanwhile === 'closed'
      ? sim.complete(log.close())
      : sim.run({ until: () => events.includes('read') }).then(() => sim.advance(100)))
    assert.deepEqual(events, ['active', 'inactive', 'read', ...(meanwhile === 'led again' ? ['active'] : [])])
    assert.deepEqual(sessions(), { 'appended to': [1, 9], truncated: [] }[meanwhile] ?? [1])
  })

scenario(
  'a close writes the last transactions, gives up their snapshot, and leaves nothing open',
  async ({ sim, log, loaded, append, snapshots, openFiles }) => {
    append(3)
    await sim.complete(log.close(), { maxVirtualMs: 1000 })
    assert.equal(loaded.log.syncedOffset, 4)
    assert.equal(log.leaderId, -1)
    assert.deepEqual(snapshots(), [])
    assert.deepEqual(openFiles(), [])
  }
)

scenario(
  'a snapshot with a failed write is dropped, and the log reaches back to the older of two snapshots',
  async ({ loaded, append, acknowledge, snapshots, openFiles }) => {
    const create = loaded.store.create.bind(loaded.store)
    for (const failing of [1, 2, 3, 0, 0, 0]) {
      loaded.store.create = async (id) => {
        const file = await create(id)
        const write = file.append.bind(file)
        let writes = 0
        return Object.assign(file, {
          append: (bytes: Buffer) => (++writes === failing ? Promise.reject(new Error('planned')) : write(bytes))
        })
      }
      for (const count of [1, 2]) await Promise.resolve(append(count)).then(() => acknowledge())
      if (failing > 0) assert.deepEqual([snapshots(), String(openFiles()).includes('.part')], [[], false])
    }
    assert.deepEqual(snapshots(), ['16', '19'])
    assert.equal(loaded.log.logStartOffset, 16)
  }
)

test('a tree is not loaded from a log with a gap or a wrong CRC, and a snapshot goes only when it is damaged and replaceable', async () => {
  const id = { offset: 1, epoch: 1 }
  const parts = new SnapshotBatches(id, 0)
  const header = parts.header({ lastContainedLogTimestamp: 0, membership: undefined })
  const sound = Buffer.concat([
    header,
    parts.records(new TreeCapture(new DataTree(), 1).next(100) ?? []),
    parts.footer()
  ])
  const damaged = batch(0, 1, session(1)).fill(9, 30, 31)
  const rows: [Buffer, object, RegExp, RegExp?][] = [
    [sound, {}, /^undefined$/],
    [sound, { logStartOffset: 2 }, /no snapshot has the earlier/],
    [sound, { read: async () => [] }, /nothing at offset 1/],
    [sound, { read: async () => [batch(1, 1, session(1)).fill(9, 30, 31)] }, /crc|corrupt/i],
    [sound, { logEndOffset: 0, restartAt: () => Promise.reject(new Error('planned')) }, /planned/],
    [sound, {}, /planned/, /^readFile/],
    [header, { logStartOffset: 1 }, /is damaged/],
    [header, { logEndOffset: 0 }, /is damaged/],
    [header, {}, /planned/, /^unlink/]
  ]
  for (const [bytes, changes, expected, failing] of rows) {
    const { disk, trace } = serialDisk(createMemoryDisk())
    const store = await disk.mkdir('/log').then(() => SnapshotStore.open(disk, '/log'))
    await store.create(id).then((file) => file.append(bytes).then(() => file.finish()))
    const log = {
      logStartOffset: 0,
      logEndOffset: 2,
      lastEpoch: 1,
      firstEpoch: id,
      read: async () => [damaged, batch(1, 1, session(1))],
      ...changes
    }
    assert.match(
      String(
        (await trace(() => loadTree(partial<World>(new VirtualWorld()), store, partial<RaftLog>(log)), failing)).error
      ),
      expected
    )
    assert.ok(await disk.exists(store.path(id)))
  }
})

test('a new folder is private and durable before its log is opened, and a failed disk is not taken for another service', async () => {
  const { disk, trace } = serialDisk(Object.assign(createMemoryDisk(), { makePrivate: async () => {} }))
  const world = partial<World>({ ...new VirtualWorld(), disk, halt() {} })
  const { calls, error } = await trace(() => openDirectory({ world, directory: '/a/b', nodeId: 1 }), /^(lock|syncDir)/)
  assert.deepEqual(calls.filter((call) => /^(make|write|sync)/.test(call)).slice(0, 4), [
    'makePrivate /a/b',
    'writeFileAtomic /a/b/meta.properties',
    'syncDir /a',
    'syncDir /'
  ])
  assert.doesNotMatch(String(error), /^undefined|another ZooKeeper/)
})

scenario(
  'a leader that is elected again commits its earlier transactions once, and large ones in several batches',
  async (site) => {
    const { sim, log, loaded, events, append, acknowledge, depose, elect } = site
    for (const count of [1, 1]) await Promise.resolve(append(count)).then(() => sim.advance(10))
    await depose()
      .then(elect)
      .then(() => acknowledge())
    const before = loaded.log.logEndOffset
    log.append({ ...session(3), changes: [{ type: 'setData', path: '/', data: Buffer.alloc(4 << 20), version: 1 }] })
    log.append(session(4))
    assert.deepEqual(events, ['active', 'inactive', 'active'])
    assert.equal(log.committedZxid, 2)
    assert.equal(loaded.log.logEndOffset, before + 1)
  }
)

scenario(
  'the second snapshot is whole and has the epoch of its last record, and only a committed offset is stored',
  async (site) => {
    const { sim, world, storage, log, loaded, append, acknowledge, depose, send } = site
    append(3)
    await acknowledge()
    await depose()
    await send({
      records: Buffer.concat([4, 5, 6].map((offset) => batch(offset, 1, session(offset)))),
      highWatermark: 7
    })
    await send({ records: batch(7, 2, session(7)), highWatermark: 7 })
    const { tree } = await sim.complete(loadTree(world, loaded.store, loaded.log))
    assert.deepEqual(loaded.store.latest, { offset: 7, epoch: 1 })
    assert.equal(tree.nodes.size, log.tree.nodes.size)
    assert.equal(tree.sessions.size, 7)
    await sim.complete(log.close())
    assert.equal(Number.parseInt(String(storage.peek('/data/__cluster_metadata-0/committed-offset')), 10), 7)
  }
)
