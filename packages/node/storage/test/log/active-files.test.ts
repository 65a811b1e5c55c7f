// Tools and backups find the same files in the log folder of a running node as with Apache Kafka.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { World } from '@odradek/world'
import { OffsetIndex } from '../../src/segment/offset-index.ts'
import { TimeIndex } from '../../src/segment/time-index.ts'
import { append, batchOf, createLog, logConfig, memoryWorld, NOW, openManager, settle } from '../support.ts'

const BASE = '/data/topic-0/00000000000000000000'

async function entriesOf(world: World, base = BASE): Promise<{ offsets: number; times: number }> {
  const offsets = new OffsetIndex(0)
  const times = new TimeIndex(0)
  const { size } = await world.disk.stat(`${base}.log`)
  assert.ok(offsets.load(await world.disk.readFile(`${base}.index`), size), 'no entry leads beyond the file')
  assert.ok(times.load(await world.disk.readFile(`${base}.timeindex`)))
  return { offsets: offsets.count, times: times.count }
}

test('a new log has its three files, empty, before the first write, and after a restart', async () => {
  const world = memoryWorld()
  for (const isNew of [true, false]) {
    const manager = await openManager(world)
    const log = isNew ? await createLog(manager) : manager.get({ topic: 'topic', partition: 0 })!
    await log.completeActiveFiles()
    assert.deepEqual(await entriesOf(world), { offsets: 0, times: 0 })
    await manager.shutdown({ clean: isNew })
  }
})

test('the index files of an active segment follow its file and never point beyond it', async () => {
  const world = memoryWorld()
  const config = logConfig({ indexIntervalBytes: 0 })
  const manager = await openManager(world, { config })
  const log = await createLog(manager, config)
  await log.completeActiveFiles()
  const grow = () => {
    for (let i = 0; i < 5; i++) append(log, batchOf(['x'], { timestamp: NOW + log.logEndOffset }))
  }
  grow()
  await log.completeActiveFiles() // the records are still in memory
  await entriesOf(world)
  await settle(log)
  await log.completeActiveFiles()
  assert.deepEqual(await entriesOf(world), { offsets: 4, times: 4 })
  grow()
  await settle(log)
  await log.completeActiveFiles()
  assert.deepEqual(await entriesOf(world), { offsets: 9, times: 9 })
  assert.equal((await log.offsetForTimestamp(NOW + 7))?.offset, 7)
  await manager.shutdown({ clean: false })
})

test('the next segment has its index files as soon as it is written to', async () => {
  const world = memoryWorld()
  const config = logConfig({ segmentBytes: 100 })
  const manager = await openManager(world, { config })
  const log = await createLog(manager, config)
  for (const value of ['a', 'b']) {
    append(log, batchOf([value]))
    await settle(log)
  }
  await log.completeActiveFiles()
  assert.deepEqual(await entriesOf(world, '/data/topic-0/00000000000000000001'), { offsets: 0, times: 0 })
  await manager.shutdown({ clean: true })
})
