// The record of the tombstones and markers that compaction has removed from a log.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cleanLog } from '../../src/cleaner/clean-log.ts'
import { cleanableRange } from '../../src/cleaner/cleanable.ts'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import { Slicer } from '../../src/cleaner/slicer.ts'
import { formatSegmentNotes, parseSegmentNotes } from '../../src/damage/segment-notes.ts'
import { SecondCopy } from '../../src/manager/second-copy.ts'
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

test('a pass records the successors that it relies on, and a log without that record relies on all its records', async () => {
  const { world, log, put, cleanAfter, restart } = await openCompacted()
  put('a', 'old')
  put('a', 'new')
  await cleanAfter(0)
  put('b', 'not cleaned')
  await settle(log)
  const again = await restart()
  assert.equal(again.manager.get(TP)?.state.successors.endOffset, 3)

  const path = `${log.path}/odradek-segments`
  const notes = parseSegmentNotes(String(await world.disk.readFile(path))) ?? assert.fail()
  await world.disk.writeFileAtomic(path, formatSegmentNotes({ ...notes, successors: undefined }))
  assert.equal((await restart(again.manager)).manager.get(TP)?.state.successors.endOffset, 4)
})

test('the cleaner checkpoint of a log is reset on disk before a second copy replaces the log', async () => {
  const { world, log, put, cleanAfter } = await openCompacted()
  for (const key of 'abc') put(key, 'v')
  await cleanAfter(0)
  const readCheckpoint = async () =>
    String(await world.disk.readFile(`${log.directory.path}/cleaner-offset-checkpoint`))
  assert.match(await readCheckpoint(), /topic 0 4\n/)

  const seen: string[] = []
  const copy = await SecondCopy.open(log, 0)
  await copy.complete(async () => void seen.push(await readCheckpoint()))
  assert.match(seen[0], /topic 0 1\n/)
})

test('a move that resumes after a tombstone was removed starts again', async () => {
  const { world, manager, log, put, seal, cleanAfter, restart } = await openCompacted()
  put('a', 'deleted later')
  await seal()
  const target = log.directory.path === '/a' ? '/b' : '/a'
  const names = ['00000000000000000000.log', 'partition.metadata', 'leader-epoch-checkpoint']
  await log.flush()
  const files = await Promise.all(names.map((name) => world.disk.readFile(`${log.path}/${name}`)))

  put('a', null)
  for (const ms of [0, DAY_MS]) await cleanAfter(ms)
  const future = `${target}/topic-0.${'1'.repeat(32)}-future`
  await world.disk.mkdir(future)
  for (const [index, name] of names.entries()) await world.disk.writeFileAtomic(`${future}/${name}`, files[index])

  const again = (await restart(manager)).manager
  await again.whenMoved(TP)
  const moved = again.get(TP) ?? assert.fail()
  const { buffers } = await moved.read(0, { maxBytes: 1 << 20, minOneBatch: true })
  assert.deepEqual([moved.directory.path, Buffer.concat(buffers).includes('deleted later')], [target, false])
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
