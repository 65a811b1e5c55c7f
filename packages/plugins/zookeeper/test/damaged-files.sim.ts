// A server whose files were damaged or removed must not serve, or elect, a tree that lacks acknowledged changes.
import assert from 'node:assert/strict'
import { iterateBatches } from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { ZooKeeperClient } from '../src/client.ts'
import { serviceSettingsFrom, ZooKeeperServer } from '../src/index.ts'

const FOLDER = '/data/odradek/__cluster_metadata-0'
const LOG = `${FOLDER}/00000000000000000000.log`
const ONCE = { seeds: 1 }

async function startServers(sim: Simulation, ids: number[], snapCount = 1000) {
  const members = ids.length === 1 ? [] : ids.map((id) => [`server.${id}`, `zk${id}:2888:3888`] as const)
  const settings = serviceSettingsFrom(new Map([['dataDir', '/data'], ['snapCount', String(snapCount)], ...members]))
  const node = (id: number) => sim.node(`zk${id}`)
  const connect = () =>
    sim.complete(
      ZooKeeperClient.connect({ world: sim.node('client').world, servers: ids.map((id) => `zk${id}`).join() })
    )
  const start = async (...some: number[]): Promise<void> => {
    for (const id of some) {
      node(id).kill()
      const world = node(id).restart()
      await sim.complete(world.disk.mkdir('/data'))
      await sim.complete(world.disk.writeFileAtomic('/data/myid', Buffer.from(`${id}\n`)))
      await sim.complete(ZooKeeperServer.start({ world, settings }))
    }
    await sim.advance(6_000)
  }
  await start(...ids)
  return {
    start,
    storage: (id: number) => node(id).storage,
    snapshots: (id: number) =>
      node(id)
        .storage.list()
        .filter((path) => path.endsWith('.checkpoint'))
        .sort(),
    async kill(...some: number[]): Promise<void> {
      for (const id of some) node(id).kill()
      await sim.advance(6_000)
    },
    async create(count: number): Promise<void> {
      const client = await connect()
      for (let index = 0; index < count; index++) await sim.complete(client.create(`/node-${index}`, null))
      client.abandon()
      await sim.advance(1_000)
    },
    async count(): Promise<number> {
      const { children } = await sim.complete((await connect()).getChildren('/'))
      return children.filter((name) => name.startsWith('node-')).length
    }
  }
}

for (const ids of [[1], [1, 2, 3]])
  sweepSeeds(`one of ${ids.length} servers does not start with a damaged committed transaction`, ONCE, async (sim) => {
    const servers = await startServers(sim, ids)
    await servers.create(5)
    await servers.kill(1)
    const storage = servers.storage(1)
    storage.flipBit(LOG, storage.peek(LOG).indexOf('/node-2'))
    const damaged = storage.peek(LOG)
    await assert.rejects(servers.start(1), /is damaged at offset.*delete \S+committed-offset/)
    assert.deepEqual(storage.peek(LOG), damaged)
    storage.image.removeTree(`${FOLDER}/committed-offset`)
    await servers.start(1)
    assert.equal(await servers.count(), ids.length === 1 ? 2 : 5)
  })

sweepSeeds('a missing log file is not taken for an empty tree', ONCE, async (sim) => {
  const servers = await startServers(sim, [1])
  await servers.create(5)
  await servers.kill(1)
  servers.storage(1).image.removeTree(LOG)
  await assert.rejects(servers.start(1), /ends at offset 0/)
})

sweepSeeds('a damaged snapshot stays when the log ends before it', ONCE, async (sim) => {
  const servers = await startServers(sim, [1], 6)
  await servers.create(5)
  await servers.kill(1)
  const [snapshot] = servers.snapshots(1)
  servers.storage(1).flipBit(snapshot, 200)
  servers.storage(1).truncate(LOG, 0)
  await assert.rejects(servers.start(1), /The snapshot \S+ is damaged/)
  assert.deepEqual(servers.snapshots(1), [snapshot])
})

sweepSeeds('a server that has lost its log votes only after it has copied it', ONCE, async (sim) => {
  const servers = await startServers(sim, [1, 2, 3])
  await servers.kill(3)
  await servers.create(5)
  await servers.kill(1, 2)
  servers.storage(2).image.removeTree(FOLDER)
  await servers.start(2, 3)
  await servers.start(1)
  assert.equal(await servers.count(), 5)
  await servers.kill(1, 2)
  await servers.start(2)
  assert.equal(await servers.count(), 5)
})

sweepSeeds('a follower does not keep a damaged snapshot of its leader', ONCE, async (sim) => {
  const servers = await startServers(sim, [1, 2, 3], 5)
  await servers.kill(3)
  await servers.create(30)
  const flip = (id: number): void => servers.storage(id).flipBit(servers.snapshots(id).at(-1) ?? '', 200)
  for (const id of [1, 2]) flip(id)
  await servers.start(3)
  assert.deepEqual(servers.snapshots(3), [])
  for (const id of [1, 2]) flip(id)
  await sim.advance(6_000)
  await servers.kill(1)
  assert.equal(await servers.count(), 30)
})

for (const index of [0, -1])
  sweepSeeds(`a damaged epoch in batch ${index} does not make a stale log the newest`, ONCE, async (sim) => {
    const servers = await startServers(sim, [1, 2, 3])
    await servers.create(0)
    await servers.kill(3)
    await servers.create(5)
    await servers.kill(1, 2)
    const batch = iterateBatches(servers.storage(3).peek(LOG)).at(index) ?? assert.fail()
    const epoch = batch.partitionLeaderEpoch
    servers.storage(3).flipBit(LOG, batch.end - batch.sizeInBytes + 14)
    await servers.start(2)
    const refusal = await servers.start(3).catch(String)
    await servers.start(1)
    assert.equal(await servers.count(), 5)
    if (index === 0) {
      // The next batch shows the true epoch, so recovery writes it again.
      assert.deepEqual(
        [refusal, iterateBatches(servers.storage(3).peek(LOG))[0].partitionLeaderEpoch],
        [undefined, epoch]
      )
    } else {
      assert.match(String(refusal), /has a damaged leader epoch/)
      servers.storage(3).image.removeTree(FOLDER)
    }
    await servers.start(3)
    await servers.kill(1)
    assert.equal(await servers.count(), 5)
  })
