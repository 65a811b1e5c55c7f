// A follower finds the divergence of its log by the epoch of its last record, so no order of crashes and clean stops
// may lose that epoch.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { World } from '@odradek/world'
import { batchOf, createLog, memoryWorld, NOW, openManager, settle } from '../support.ts'

const FILE = '/data/topic-0/leader-epoch-checkpoint'
const EPOCHS = [
  { epoch: 2, startOffset: 0 },
  { epoch: 5, startOffset: 1 }
]

async function stoppedWithEpochs(clean: boolean): Promise<World> {
  const world = memoryWorld()
  const manager = await openManager(world)
  const log = await createLog(manager)
  for (const { epoch } of EPOCHS) log.append(batchOf(['a']), { origin: 'client', now: NOW, leaderEpoch: epoch })
  await settle(log)
  await manager.shutdown({ clean })
  return world
}

/** The epochs after a start, which a clean stop follows. */
async function epochsAtStart(world: World): Promise<unknown> {
  const manager = await openManager(world)
  const epochs = [...(manager.get({ topic: 'topic', partition: 0 })?.leaderEpochs ?? [])]
  await manager.shutdown({ clean: true })
  return epochs
}

test('epochs that a recovery has read from the batches are still known after a clean stop', async () => {
  const world = await stoppedWithEpochs(false)
  await world.disk.writeFileAtomic(FILE, Buffer.from('0\n1\n2 0\n'), { sync: true })
  assert.deepEqual(await epochsAtStart(world), EPOCHS)
  assert.deepEqual(await epochsAtStart(world), EPOCHS)
})

for (const [damage, cause] of [
  ['missing', (world: World) => world.disk.unlink(FILE)],
  ['empty', (world: World) => world.disk.writeFileAtomic(FILE, Buffer.alloc(0), { sync: true })]
] as const) {
  test(`epochs are read from the batches when their file is ${damage} after a clean stop`, async () => {
    const world = await stoppedWithEpochs(true)
    await cause(world)
    assert.deepEqual(await epochsAtStart(world), EPOCHS)
    assert.equal(String(await world.disk.readFile(FILE)), '0\n2\n2 0\n5 1\n')
  })
}
