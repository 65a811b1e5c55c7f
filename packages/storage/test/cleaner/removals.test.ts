// The record of the tombstones and markers that compaction has removed from a log.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cleanLog } from '../../src/cleaner/clean-log.ts'
import { cleanableRange } from '../../src/cleaner/cleanable.ts'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import { Slicer } from '../../src/cleaner/slicer.ts'
import { formatSegmentNotes, parseSegmentNotes } from '../../src/damage/segment-notes.ts'
import { append, appendMarker, batchOf, clockedWorld, createLog, logConfig, openManager, settle } from '../support.ts'

const DAY_MS = 86_400_000
const TP = { topic: 'topic', partition: 0 }
const config = logConfig({ isCompact: true, isDelete: false, minCleanableDirtyRatio: 0, fileDeleteDelayMs: 0 })

async function openCompacted() {
  const { world, clock } = clockedWorld()
  const open = () => openManager(world, { config, logDirs: ['/a', '/b'] })
  const manager = await open()
  const log = await createLog(manager, config)
  const put = (key: string, value: string | null, options = {}) => append(log, batchOf([{ key, value }], options))
  const seal = async () => {
    put('filler', 'v')
    log.roll(clock.now)
    await settle(log)
  }
  const cleanAfter = async (ms: number) => {
    clock.now += ms
    await seal()
    await new Cleaner(manager).runOnce()
  }
  const restart = async (from = manager) => {
    await from.shutdown({ clean: true })
    const again = await open()
    return { manager: again, removals: again.get(TP)?.state.removals }
  }
  return { world, clock, manager, log, put, seal, cleanAfter, restart }
}

test('only a removed tombstone changes the record, which survives a move and a restart', async () => {
  const { manager, log, put, cleanAfter, restart } = await openCompacted()
  put('a', 'old')
  put('a', null)
  put('b', null)
  put('b', 'supersedes its tombstone')
  await cleanAfter(0)
  await cleanAfter(DAY_MS - 1)
  assert.deepEqual(log.state.removals, { endOffset: 0, id: 0 })

  await cleanAfter(1)
  const { removals } = log.state
  assert.equal(removals.endOffset, 2)
  await cleanAfter(DAY_MS)
  assert.equal(log.state.removals, removals)

  log.state.cleaned(0)
  await manager.move(TP, log.directory.path === '/a' ? '/b' : '/a')
  await manager.whenMoved(TP)
  assert.deepEqual((await restart()).removals, removals)
})

test('a marker that is removed late changes the id, even below the recorded offset', async () => {
  const { log, put, cleanAfter } = await openCompacted()
  const producer = { producerId: 7, producerEpoch: 0 }
  put('a', 'committed', { ...producer, baseSequence: 0, isTransactional: true })
  appendMarker(log, producer)
  put('c', 'the last of its producer', { ...producer, baseSequence: 1 })
  put('b', null)
  await cleanAfter(0)
  await cleanAfter(DAY_MS)
  const before = log.state.removals

  put('a', 'newer')
  for (const ms of [0, 0, DAY_MS]) await cleanAfter(ms)
  assert.deepEqual([before.endOffset, log.state.removals.endOffset], [4, 4])
  assert.notEqual(log.state.removals.id, before.id)
})

test('a log that an earlier release has cleaned may lack any tombstone, and keeps that record', async () => {
  const { world, manager, log, put, cleanAfter, restart } = await openCompacted()
  put('a', 'v')
  await cleanAfter(0)
  await manager.shutdown({ clean: true })
  const path = `${log.path}/odradek-segments`
  const notes = parseSegmentNotes(String(await world.disk.readFile(path))) ?? assert.fail()
  await world.disk.writeFileAtomic(path, formatSegmentNotes({ ...notes, removals: undefined }))

  const upgraded = await restart()
  assert.equal(upgraded.removals?.endOffset, 2)
  assert.deepEqual((await restart(upgraded.manager)).removals, upgraded.removals)
})

test('a pass does not start from a clean offset that a replacement of the records has reset', async () => {
  const { world, clock, log, put, seal, cleanAfter } = await openCompacted()
  put('a', 'v')
  await cleanAfter(0)
  await seal()
  const range = (await cleanableRange(log, clock.now)) ?? assert.fail()
  log.state.cleaned(0)
  const slicer = new Slicer(world, { maxBytesPerSecond: () => Infinity, isStopped: () => false })
  assert.equal(await cleanLog(range, { slicer, keyMapBytes: 1 << 20, onKeysRead() {} }), undefined)
})
