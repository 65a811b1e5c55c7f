// In an empty log, only the name of the segment records the next offset.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deleteOldSegments } from '../../src/log/retention.ts'
import { append, batchOf, clockedWorld, createLog, logConfig, openManager, settle } from '../support.ts'

test('retention creates the next segment before it deletes the last records', async (t) => {
  const { world, clock } = clockedWorld()
  const manager = await openManager(world)
  t.after(() => manager.shutdown({ clean: false }))
  const log = await createLog(manager, logConfig({ retentionMs: 1000 }))
  append(log, batchOf(['a', 'b']))
  await settle(log)

  let namesAtRemoval: readonly string[] | undefined
  const rename = world.disk.rename.bind(world.disk)
  t.mock.method(world.disk, 'rename', async (from: string, to: string) => {
    if (from.endsWith('.log')) namesAtRemoval ??= await world.disk.readdir(log.path)
    await rename(from, to)
  })
  clock.now += 60_000
  assert.equal(await deleteOldSegments(log), 1)
  assert.ok(namesAtRemoval?.includes('00000000000000000002.log'), String(namesAtRemoval))
})
