// The record of the tombstones and markers that compaction has removed from a log.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cleanLog } from '../../src/cleaner/clean-log.ts'
import { cleanableRange } from '../../src/cleaner/cleanable.ts'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import { Slicer } from '../../src/cleaner/slicer.ts'
import { formatSegmentNotes, parseSegmentNotes } from '../../src/damage/segment-notes.ts'
import { PartitionLog } from '../../src/log/partition-log.ts'
import { findTombstoneEndOffset } from '../../src/log/removals.ts'
import { LogManager } from '../../src/manager/log-manager.ts'
import { MoveThrottle } from '../../src/manager/move-throttle.ts'
import { SecondCopy } from '../../src/manager/second-copy.ts'
import {
  append,
  appendMarker,
  batchOf,
  clockedWorld,
  createLog,
  logConfig,
  openManager,
  settle,
  TOPIC_ID
} from '../support.ts'

const DAY_MS = 86_400_000
const TP = { topic: 'topic', partition: 0 }
const config = logConfig({ isCompact: true, isDelete: false, minCleanableDirtyRatio: 0, fileDeleteDelayMs: 0 })

async function openCompacted() {
  const { world, clock } = clockedWorld()
  const open = (isCompact = true) => openManager(world, { config: { ...config, isCompact }, logDirs: ['/a', '/b'] })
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
    const again = await open(log.config.isCompact)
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

test('a move that resumes after a tombstone was removed starts again, whatever the cleanup policy is now', async () => {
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

  log.updateConfig({ ...config, isCompact: false })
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

/** Loads a log of four records that has checkpoints but no notes, as Apache Kafka leaves it. */
async function loadWithoutNotes({
  isCompact = true,
  cleanerOffset = 0,
  highWatermark = 3,
  isInherited = false,
  directoryId = 'XNkZ0VXkR3WP0739P1Z0EQ'
}) {
  const { world } = clockedWorld()
  const manager = await openManager(world, { config })
  const log = await createLog(manager, config)
  for (const key of 'abcd') append(log, batchOf([{ key, value: 'v' }]))
  await settle(log)
  await manager.shutdown({ clean: true })
  for (const [name, offset] of Object.entries({ cleaner: cleanerOffset, replication: highWatermark })) {
    await world.disk.writeFileAtomic(`/data/${name}-offset-checkpoint`, Buffer.from(`0\n1\ntopic 0 ${offset}\n`))
  }
  const meta = String(await world.disk.readFile('/data/meta.properties'))
  await world.disk.writeFileAtomic(
    '/data/meta.properties',
    Buffer.from(meta.replace(/(?<=directory.id=).*/, directoryId))
  )

  const configFor = () => ({ ...config, isCompact })
  const identity = { logDirs: ['/data'], nodeId: 1, clusterId: 'Z29sZGVuLWNsdXN0ZXItMQ' }
  const again = await LogManager.open({ world, ...identity, configFor, deferLoading: true })
  // A metadata log that does not list the directory shows that another program has written it.
  if (isInherited) await (await again.openMetadataLog('/data', logConfig(), TOPIC_ID)).close()
  await again.load(configFor)
  const state = again.get(TP)?.state ?? assert.fail()
  await again.shutdown({ clean: true })
  return state
}

test('an estimated record covers all committed and all cleaned offsets of a log that is or was compacted', async () => {
  for (const row of [{}, { isCompact: false, cleanerOffset: 2 }, { cleanerOffset: 3, highWatermark: 1 }]) {
    const { removals, successors } = await loadWithoutNotes(row)
    assert.deepEqual([removals.endOffset, successors.endOffset], [3, 3], JSON.stringify(row))
  }
})

test('a log without notes has all its tombstones only if it was neither cleaned nor written by another program', async () => {
  for (const [row, expected] of [
    [{}, 0],
    [{ cleanerOffset: 2 }, 3],
    [{ isInherited: true }, 3]
  ] as const) {
    assert.equal(findTombstoneEndOffset((await loadWithoutNotes(row)).removals), expected, JSON.stringify(row))
  }
})

test('a later pass keeps the stored removals', async () => {
  const { log, cleanAfter, restart } = await openCompacted()
  const removals = { endOffset: 50, id: 7 }
  await log.saveCompaction(() => ({ removals }))
  await cleanAfter(0)
  assert.deepEqual((await restart()).removals, removals)
})

test('a move keeps an inherited record, even if the topic is no longer compacted', async () => {
  for (const record of [
    { removals: { endOffset: 1, id: 7 } },
    { successors: { endOffset: 1, epoch: 0, lossEpoch: 0 } }
  ]) {
    const { manager, log, seal, restart } = await openCompacted()
    log.updateConfig({ ...config, isCompact: false })
    await seal()
    await log.saveCompaction(() => record)
    await manager.move(TP, log.directory.path === '/a' ? '/b' : '/a')
    await manager.whenMoved(TP)
    const { removals, successors } = (await restart()).manager.get(TP)?.state ?? assert.fail()
    assert.partialDeepStrictEqual({ removals, successors }, record)
  }
})

test('a move starts again if its copy relies on successors that the log has lost', async () => {
  const { world, log, put, cleanAfter, restart } = await openCompacted()
  const former = await openCompacted()
  for (const write of [put, former.put]) {
    for (const key of 'abc') write(key, `first ${key}`)
  }
  await cleanAfter(0)
  await former.seal()
  former.put('b', 'lost in an unclean election')
  await former.cleanAfter(0)

  const target = log.directory.path === '/a' ? '/b' : '/a'
  const future = `${target}/topic-0.${'1'.repeat(32)}-future`
  await world.disk.mkdir(future)
  await former.log.flush()
  for (const name of [
    '00000000000000000000.log',
    'partition.metadata',
    'leader-epoch-checkpoint',
    'odradek-segments'
  ]) {
    await world.disk.writeFileAtomic(
      `${future}/${name}`,
      await former.world.disk.readFile(`${former.log.path}/${name}`)
    )
  }

  const { manager } = await restart()
  await manager.whenMoved(TP)
  const moved = manager.get(TP) ?? assert.fail()
  const { buffers } = await moved.read(0, { maxBytes: 1 << 20, minOneBatch: true })
  assert.deepEqual([moved.directory.path, Buffer.concat(buffers).includes('first b')], [target, true])
})

test('the id of estimated removals differs between directories, and after further cleaning', async () => {
  const ids = new Set<number>()
  for (const row of [{}, { directoryId: 'YNkZ0VXkR3WP0739P1Z0EQ' }, { cleanerOffset: 2 }])
    ids.add((await loadWithoutNotes(row)).removals.id)
  assert.equal(ids.size, 3)
})

test('the copy of a move has the successors of a gap before it takes that gap', async (t) => {
  const { manager, log, put, cleanAfter } = await openCompacted()
  for (const key of 'abb') put(key, 'v')
  await cleanAfter(0)

  const seen: number[] = []
  const original = PartitionLog.prototype.append
  t.mock.method(PartitionLog.prototype, 'append', function (this: PartitionLog, ...args: Parameters<typeof original>) {
    seen.push(this.state.successors.endOffset)
    return original.apply(this, args)
  })
  await manager.move(TP, log.directory.path === '/a' ? '/b' : '/a')
  await manager.whenMoved(TP)
  assert.equal(seen[0], 4)
})

test('a move starts again if a second copy has replaced the records that it has copied', async (t) => {
  const { log: closed, put, restart } = await openCompacted()
  put('a', 'replaced')
  await settle(closed)
  const { manager } = await restart()
  const log = manager.get(TP) ?? assert.fail()

  // The throttle holds the move after its first step, which copies the record.
  const [held, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const hold = () => {
    held.resolve()
    return released.promise
  }
  t.mock.method(MoveThrottle.prototype, 'admit').mock.mockImplementationOnce(hold, 1)
  const target = log.directory.path === '/a' ? '/b' : '/a'
  await manager.move(TP, target)
  await held.promise

  const copy = await SecondCopy.open(log, 0)
  append(copy.log, batchOf([{ key: 'a', value: "the leader's" }]))
  await copy.complete((swap) => swap())
  released.resolve()
  await manager.whenMoved(TP)
  const { buffers } = await log.read(0, { maxBytes: 1 << 20, minOneBatch: true })
  assert.deepEqual([log.directory.path, Buffer.concat(buffers).includes("the leader's")], [target, true])
})
