import assert from 'node:assert/strict'
import { posix } from 'node:path'
import { test } from 'node:test'
import { type RaftLog, SnapshotStore } from '@odradek/raft'
import { failEachDiskCall, sweepSeeds, watchOpenFiles } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { ZooKeeperClient } from '../src/client.ts'
import { serviceSettingsFrom, ZooKeeperServer } from '../src/index.ts'
import { loadTree } from '../src/load-tree.ts'

const settings = serviceSettingsFrom(new Map(Object.entries({ dataDir: '/data', snapCount: '4' })))

/** Starts the service, checks the acknowledged znodes, adds `count`, and stops it. */
async function live(sim: Simulation, paths: string[], count: number): Promise<void> {
  const node = sim.node('service')
  node.kill()
  const world = node.restart()
  const openFiles = watchOpenFiles(world.disk, /./)
  const use = async (): Promise<void> => {
    const client = await ZooKeeperClient.connect({ world: sim.node('client').world, servers: 'service:2181' })
    for (const path of paths) assert.ok(await client.exists(path), `${path} is lost`)
    for (let index = 0; index < count; index++) paths.push(await client.create(`/n-${sim.events}`, Buffer.alloc(1)))
    client.abandon()
  }
  const life = ZooKeeperServer.start({ world, settings }).then((server) => use().finally(() => server.stop()))
  let isOver = false
  void Promise.allSettled([life]).then(() => (isOver = true))
  await sim.run({ until: () => isOver || !node.isAlive, maxVirtualMs: 60_000 })
  if (!node.isAlive) throw new Error('halted')
  assert.deepEqual([openFiles(), node.host.listeners.size], [[], 0])
  await life
}

test('a disk call that fails loses no znode and leaves nothing open, and a failed snapshot does not stop the service', () =>
  failEachDiskCall({ only: /\*\.(checkpoint|log)|quorum-state$/ }, async (sim, calls) => {
    const paths: string[] = []
    await live(sim, paths, 8)
    await calls
      .during(sim.node('service'), () => live(sim, paths, 12))
      .catch((error) => {
        if (error instanceof assert.AssertionError || calls.failed?.endsWith('.part') !== false) throw error
      })
    assert.deepEqual(
      sim.node('service').isAlive
        ? sim
            .node('service')
            .storage.list()
            .filter((path) => path.endsWith('.part'))
        : [],
      []
    )
    await live(sim, paths, 0)
  }))

for (const harm of ['one is damaged', 'all are damaged', 'all are missing'])
  sweepSeeds(`only a whole log replaces snapshots of which ${harm}`, { seeds: 1 }, async (sim) => {
    const paths: string[] = []
    await live(sim, paths, 30)
    const { storage, world } = sim.node('service')
    const snapshots = storage
      .list()
      .filter((path) => path.endsWith('.checkpoint'))
      .sort()
    assert.equal(snapshots.length, 2)
    for (const path of snapshots.slice(Number(harm === 'one is damaged')))
      if (harm === 'all are missing') await sim.complete(world.disk.unlink(path))
      else storage.flipBit(path, 100)
    const store = await sim.complete(SnapshotStore.open(world.disk, posix.dirname(snapshots[0])))
    const { length } = store.ids
    const shortened = { logStartOffset: 1_000 } as RaftLog
    await assert.rejects(sim.complete(loadTree(world, store, shortened)), { code: 'ZOOKEEPER_LOG_INVALID' })
    assert.equal(store.ids.length, length, 'a snapshot that nothing replaces is kept')
    await live(sim, paths, 0)
  })
