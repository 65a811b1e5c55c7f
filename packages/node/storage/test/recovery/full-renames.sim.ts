// A rename needs room in its folder, so a full disk can refuse each one of a swap or a deletion. The running node and
// the next start must serve the right records, and no file may stay that a later start would take for a valid segment.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import { offsetName, SEGMENT_SUFFIXES } from '../../src/directory/layout.ts'
import { deleteOldSegments } from '../../src/log/retention.ts'
import { append, appendMarker, batchOf, createLog, logConfig, NOW, openManager, settle, values } from '../support.ts'

const TP = { topic: 'topic', partition: 0 }
const FOLDER = '/a/topic-0'
const config = logConfig({
  isCompact: true,
  minCleanableDirtyRatio: 0,
  indexIntervalBytes: 1,
  fileDeleteDelayMs: 60_000
})
const OPTIONS = { logDirs: ['/a', '/b'], config }
const TRANSACTION = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true }

/** Two sealed segments, at the offsets 0 and 4, and an active one at 7. */
async function filled(sim: Simulation) {
  const node = sim.node('a')
  const manager = await openManager(node.world, OPTIONS)
  const log = await createLog(manager, config)
  append(log, batchOf([{ key: 'x', value: 'aborted' }], TRANSACTION))
  appendMarker(log, { ...TRANSACTION, isAbort: true })
  for (const value of ['a1', 'b1', 'a2', 'c1', 'b2', 'd1']) {
    if (value === 'a2' || value === 'd1') log.roll(NOW)
    append(log, batchOf([{ key: value[0], value }]))
  }
  await settle(log)
  await log.flush()
  const files = (pattern: RegExp): string[] =>
    node.storage.list().filter((path) => path.startsWith(FOLDER) && pattern.test(path))
  return { node, manager, log, files }
}

/** The new name of each rename, and the state of the directory when it fails. */
const RENAMES = [
  ...SEGMENT_SUFFIXES.flatMap((suffix) => [
    [`0${suffix}.swap`, 'readOnly'],
    [`0${suffix}.deleted`, 'online'],
    [`0${suffix}`, 'online']
  ]),
  ['4.log.deleted', 'online']
]

for (const [name, state] of RENAMES) {
  test(`a full disk that refuses the cleaner's rename to ${name} leaves a log with the right records`, async () => {
    await simulate({ seed: name }, async (sim) => {
      const run = async (): Promise<void> => {
        const { node, manager, log, files } = await filled(sim)
        node.storage.failNext({ operation: 'rename', path: new RegExp(`0${name}$`), code: 'ENOSPC' })
        await new Cleaner(manager).runOnce()
        if (!log.directory.isOffline) assert.deepEqual(files(/\.(swap|cleaned)$/), [])
        assert.equal(log.directory.state, state)
        if (!log.directory.isOffline) {
          log.directory.setWritable()
          await new Cleaner(manager).runOnce()
          log.tail.clear()
          assert.deepEqual(await values(log, { maxBytes: 1 }), ['a2', 'c1', 'b2', 'd1'])
        }
        node.crash('kill')
        const again = (await openManager(node.restart(), OPTIONS)).get(TP)!
        assert.deepEqual(await values(again, { maxBytes: 1 }), ['a2', 'c1', 'b2', 'd1'])
        assert.deepEqual(files(/\.(log|swap|cleaned)$/), [
          `${FOLDER}/${offsetName(0)}.log`,
          `${FOLDER}/${offsetName(7)}.log`
        ])
      }
      await sim.complete(run())
    })
  })
}

test('a swap that a full disk has interrupted does not replace the segments of a later pass at the next start', async () => {
  await simulate({ seed: 'later-pass' }, async (sim) => {
    const run = async (): Promise<void> => {
      const { node, manager, log } = await filled(sim)
      // The first pass cleans each segment alone, and the second one merges them.
      log.updateConfig({ ...config, segmentBytes: 100 })
      node.storage.failNext({ operation: 'rename', path: /04\.log\.deleted$/, code: 'ENOSPC' })
      await new Cleaner(manager).runOnce()
      log.directory.setWritable()
      log.updateConfig(config)
      append(log, batchOf([{ key: 'c', value: 'c2' }]))
      log.roll(NOW)
      await settle(log)
      await new Cleaner(manager).runOnce()
      await manager.shutdown({ clean: true })
      const again = (await openManager(node.world, OPTIONS)).get(TP)!
      assert.deepEqual(await values(again, { maxBytes: 1 }), ['a2', 'b2', 'd1', 'c2'])
      assert.deepEqual(await values(again, { from: 7 }), ['d1', 'c2'])
    }
    await sim.complete(run())
  })
})

test('a crash at any step of undoing a swap leaves the old segments with their indexes', async () => {
  for (let operation = 1, isDone = false; !isDone; operation++) {
    assert.ok(operation < 200)
    await simulate({ seed: `undo-${operation}` }, async (sim) => {
      const { node, manager, log } = await sim.complete(filled(sim))
      const before = await sim.complete(values(log))
      const index = node.storage.peek(`${FOLDER}/${offsetName(0)}.index`)
      node.storage.failNext({ operation: 'rename', path: /\.txnindex\.swap$/, code: 'ENOSPC' })
      node.crashAtEffect(operation, operation % 2 === 0 ? 'kill' : 'power-loss')
      void new Cleaner(manager).runOnce().then(() => {
        isDone = true
      })
      await sim.run({ until: () => isDone || !node.isAlive })
      node.crash('kill')
      const again = (await sim.complete(openManager(node.restart(), OPTIONS))).get(TP)!
      assert.deepEqual(await sim.complete(values(again, { maxBytes: 1 })), before)
      assert.deepEqual(node.storage.peek(`${FOLDER}/${offsetName(0)}.index`), index)
    })
  }
})

test('retention frees a disk that is too full for renames', async () => {
  await simulate({ seed: 'retention' }, async (sim) => {
    const { node, log, files } = await sim.complete(filled(sim))
    node.storage.failNext({ operation: 'rename', path: /\.deleted$/, code: 'ENOSPC', times: 100 })
    log.advanceLogStartOffset(7)
    assert.equal(await sim.complete(deleteOldSegments(log)), 2)
    await sim.advance(1_000)
    assert.deepEqual(files(/0[04]\./), [])
    assert.deepEqual(await sim.complete(values(log)), ['d1'])
  })
})

test('a log moves off a disk that is too full for renames, and a crash at any step loses nothing', async () => {
  for (let operation = 1, isDone = false; !isDone; operation++) {
    assert.ok(operation < 400)
    await simulate({ seed: `move-${operation}` }, async (sim) => {
      const { node, manager, log, files } = await sim.complete(filled(sim))
      const before = await sim.complete(values(log))
      node.storage.failNext({ operation: 'rename', path: /-delete$/, code: 'ENOSPC', times: 100 })
      node.crashAtEffect(operation, operation % 2 === 0 ? 'kill' : 'power-loss')
      void manager.move(TP, '/b').then(async () => {
        await manager.whenMoved(TP)
        isDone = true
      })
      await sim.run({ until: () => isDone || !node.isAlive })
      if (isDone) assert.deepEqual([manager.liveDirectories.length, log.path, files(/./)], [2, '/b/topic-0', []])
      node.crash('kill')
      const again = (await sim.complete(openManager(node.restart(), OPTIONS))).get(TP)!
      assert.deepEqual(await sim.complete(values(again)), before)
    })
  }
})

test('a stray log on a full disk stays where it is, and never becomes the log of a new topic', async () => {
  await simulate({ seed: 'stray' }, async (sim) => {
    const { node, manager, log, files } = await sim.complete(filled(sim))
    node.storage.failNext({ operation: 'rename', path: /-stray$/, code: 'ENOSPC', times: 2 })
    assert.equal(await sim.complete(manager.retire(log, 'stray')), FOLDER)
    await sim.complete(assert.rejects(createLog(manager, config), /is in the way/))
    log.directory.setWritable()
    assert.equal((await sim.complete(createLog(manager, config))).logEndOffset, 0)
    assert.equal(files(/-stray\/.*\.log$/).length, 3)
  })
})

test('the cleaner stops short of the reserve, and frees a full disk with the segments that fit', async () => {
  await simulate({ seed: 'reserve' }, async (sim) => {
    const { manager, log, files } = await sim.complete(filled(sim))
    const { directory, sizeInBytes } = log
    const cleaner = new Cleaner(manager)
    directory.setRoom(510, 1000)
    await sim.complete(cleaner.runOnce())
    assert.equal(directory.state, 'online')
    assert.deepEqual(log.sizeInBytes, sizeInBytes)
    assert.equal(cleaner.stats.uncleanable().length, 1)
    const { ioBytes } = cleaner.stats
    await sim.complete(cleaner.runOnce())
    assert.equal(cleaner.stats.ioBytes, ioBytes)
    directory.setRoom(-300, 1000)
    await sim.complete(cleaner.runOnce())
    assert.deepEqual(await sim.complete(values(log)), ['a2', 'c1', 'b2', 'd1'])
    assert.deepEqual(files(/\.(deleted|cleaned)$/), [])
  })
})
