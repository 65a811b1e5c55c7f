import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sweepSeeds } from '@odradek/testkit'
import { createSimulation } from '@odradek/world/sim'
import { SnapshotStore } from '../src/snapshot-store.ts'

const ID = { offset: 7, epoch: 1 }

sweepSeeds('a finished snapshot survives a power loss', { seeds: 10, seedsOnAnySystem: 10 }, async (sim) => {
  const node = sim.node('controller')
  const { disk } = node.world
  await sim.complete(disk.mkdir('/meta').then(() => disk.syncDir('/')))
  const writer = await sim.complete(SnapshotStore.open(disk, '/meta').then((store) => store.create(ID)))
  const bytes = sim.prng.fork('snapshot').bytes(10_000)
  await sim.complete(writer.append(bytes).then(() => writer.finish()))
  node.losePower()
  const store = await sim.complete(SnapshotStore.open(node.restart().disk, '/meta'))
  assert.deepEqual(store.ids, [ID])
  assert.ok(bytes.equals(await sim.complete(store.read(ID))), 'the snapshot has other bytes')
})

test('a snapshot that cannot be finished leaves no file', async (t) => {
  const sim = createSimulation({ seed: 1 })
  const { disk } = sim.node('controller').world
  await sim.complete(disk.mkdir('/meta'))
  const writer = await sim.complete(SnapshotStore.open(disk, '/meta').then((store) => store.create(ID)))
  t.mock.method(disk, 'rename', () => Promise.reject(new Error('full')))
  await sim.complete(assert.rejects(writer.finish(), /full/))
  assert.deepEqual(await sim.complete(disk.readdir('/meta')), [])
})
