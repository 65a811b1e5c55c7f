// Indexes, epochs and checkpoints must survive a crash together with their records; otherwise the recovered log is
// wrong.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate, sweepSeeds } from '@odradek/testkit'
import { deleteOldSegments } from '../../src/index.ts'
import { BEFORE_SWAP, Replica, replicaTest } from '../damage/replica.ts'
import { append, appendMarker, batchOf, createLog, logConfig, NOW, openManager, settle, values } from '../support.ts'

const TP = { topic: 'topic', partition: 0 }

sweepSeeds(
  'an aborted transaction below the recovery point stays aborted through a power loss',
  { seeds: 40 },
  async (sim) => {
    const random = sim.prng.fork('workload')
    const node = sim.node('a')
    const durability = random.pick(['sync', 'page-cache'] as const)
    const config = logConfig({ durability })
    const settings = { initialTaskDelayMs: 0, recoveryPointCheckpointMs: 10 }
    let manager = await sim.complete(openManager(node.world, { config, settings }))
    let log = await sim.complete(createLog(manager, config))
    append(log, batchOf(['aborted'], { producerId: 5, producerEpoch: 0, baseSequence: 0, isTransactional: true }))
    if (random.below(2) === 0) await sim.complete(log.flush())
    appendMarker(log, { producerId: 5, producerEpoch: 0, isAbort: true })
    if (random.below(2) === 0) await sim.complete(log.flush())
    log.roll(NOW)
    append(log, batchOf(['after']))
    await sim.complete(log.flush())
    if (random.below(2) === 0) {
      node.crash('kill')
      const world = node.restart()
      // everything is scanned again, and rebuilt files must be on disk before the recovery point passes them
      await sim.complete(world.disk.removeTree('/data/recovery-point-offset-checkpoint'))
      manager = await sim.complete(openManager(world, { config, settings }))
      log = manager.get(TP)!
      append(log, batchOf(['more']))
      await sim.complete(log.flush())
    }
    if (random.below(2) === 0) {
      await sim.complete(manager.shutdown({ clean: true }))
    } else {
      manager.start()
      await sim.advance(200)
    }
    node.crash('power-loss')
    manager = await sim.complete(openManager(node.restart(), { config, settings }))
    log = manager.get(TP)!
    assert.ok(log.logEndOffset >= 3)
    const aborted = await sim.complete(Promise.resolve(log.abortedTransactions(0, 3)))
    assert.deepEqual(
      aborted.map(({ producerId, firstOffset, lastOffset }) => [producerId, firstOffset, lastOffset]),
      [[5, 0, 1]]
    )
    await sim.complete(manager.shutdown({ clean: true }))
  }
)

for (const departure of ['delete', 'stray', 'a crash after the deletion'] as const) {
  test(`checkpoints of a removed log do not affect the next one of its name (${departure})`, async () => {
    await simulate({ seed: departure }, async (sim) => {
      const node = sim.node('a')
      const settings = { initialTaskDelayMs: 0 }
      let manager = await sim.complete(openManager(node.world, { settings }))
      let log = await sim.complete(createLog(manager))
      for (let i = 0; i < 100; i++) append(log, batchOf([`old-${i}`]))
      await sim.complete(log.flush())
      await sim.complete(settle(log))
      log.advanceLogStartOffset(90)
      manager.start()
      await sim.advance(6000)
      if (departure === 'stray') await sim.complete(manager.retire(log, 'stray'))
      else await sim.complete(manager.delete(TP))
      if (departure === 'a crash after the deletion') {
        node.crash('kill')
        manager = await sim.complete(openManager(node.restart(), { settings }))
      }
      log = await sim.complete(createLog(manager))
      for (let i = 0; i < 10; i++) append(log, batchOf([`new-${i}`]))
      await sim.complete(settle(log))
      node.crash('kill')
      manager = await sim.complete(openManager(node.restart(), { settings }))
      log = manager.get(TP)!
      assert.equal(log.logStartOffset, 0)
      assert.equal(log.logEndOffset, 10)
      assert.equal(log.state.recoveryPoint, 0)
      assert.equal(log.state.cleanedOffset, 0)
      await sim.complete(manager.shutdown({ clean: true }))
    })
  })
}

sweepSeeds('records flushed to a new log survive a power loss, and so does its folder', { seeds: 30 }, async (sim) => {
  const node = sim.node('a')
  const manager = await sim.complete(openManager(node.world))
  const log = await sim.complete(createLog(manager))
  append(log, batchOf(['kept']))
  await sim.complete(log.flush())
  node.crash('power-loss')
  const again = await sim.complete(openManager(node.restart()))
  const reopened = again.get(TP)
  assert.equal(reopened?.logEndOffset, 1)
  assert.deepEqual(reopened?.topicId, log.topicId)
  await sim.complete(again.shutdown({ clean: true }))
})

sweepSeeds('records flushed to a new segment survive a power loss', { seeds: 12 }, async (sim) => {
  const node = sim.node('a')
  const log = await sim.complete(openManager(node.world).then((manager) => createLog(manager)))
  append(log, batchOf(['first']))
  log.roll(NOW)
  await sim.complete(log.flush())

  // This write creates the segment's file, so no earlier sync of the directory covers its name.
  append(log, batchOf(['second']))
  await sim.complete(log.flush())
  node.crash('power-loss')

  const reopened = await sim.complete(openManager(node.restart()))
  assert.equal(reopened.get(TP)?.logEndOffset, 2)
  await sim.complete(reopened.shutdown({ clean: true }))
})

test('recovery truncates on the disk, not only in the page cache', async () => {
  await simulate({ seed: 'cut' }, async (sim) => {
    const node = sim.node('a')
    const log = await sim.complete(openManager(node.world).then((manager) => createLog(manager)))
    append(log, batchOf(['kept']))
    append(log, batchOf(['damaged']))
    await sim.complete(log.flush())
    const path = log.state.activeSegment.path(log.path, '.log')
    node.storage.flipBit(path, log.state.activeSegment.size - 3)
    node.crash('kill')
    const world = node.restart()
    await sim.complete(world.disk.removeTree('/data/recovery-point-offset-checkpoint'))
    const again = await sim.complete(openManager(world))
    assert.equal(again.get(TP)!.logEndOffset, 1)
    assert.deepEqual(node.storage.image.file(path).unsynced, [])
    await sim.complete(again.shutdown({ clean: true }))
  })
})

test('a truncation reaches the disk, not only the page cache', async () => {
  await simulate({ seed: 'truncate' }, async (sim) => {
    const node = sim.node('a')
    const manager = await sim.complete(openManager(node.world))
    const log = await sim.complete(createLog(manager))
    for (let i = 0; i < 4; i++) append(log, batchOf([`value-${i}`]))
    await sim.complete(log.flush())
    await sim.complete(log.truncateTo(2))
    assert.deepEqual(node.storage.image.file(log.state.activeSegment.path(log.path, '.log')).unsynced, [])
    await sim.complete(manager.shutdown({ clean: true }))
  })
})

sweepSeeds(
  'a compacted log loses only its end in a power loss, never a part in the middle',
  { seeds: 60 },
  async (sim) => {
    const random = sim.prng.fork('workload')
    const node = sim.node('a')
    const config = logConfig({ isCompact: true, isDelete: false })
    const manager = await sim.complete(openManager(node.world, { config }))
    const log = await sim.complete(createLog(manager, config))
    append(log, batchOf([{ key: 'k', value: '0' }]))
    await sim.complete(log.flush())
    for (let i = 1; i < 12; i++) {
      append(log, batchOf([{ key: 'k', value: `${i}` }]))
      if (random.below(3) === 0) log.roll(NOW)
      if (random.below(3) === 0) await sim.advance(random.float() * 3)
    }
    // The kernel may write a later segment to the disk before the earlier ones.
    const later = random.pick(log.state.segments.filter(({ size }) => size > 0))
    await sim.run({ until: () => log.state.writtenOffset > later.baseOffset })
    const { image } = node.storage
    const inode = image.file(later.path(log.path, '.log'))
    image.sync(inode, inode.operations)
    image.syncFolder(log.path, image.nameMark())
    node.crash('power-loss')
    const again = await sim.complete(openManager(node.restart(), { config }))
    const reopened = again.get(TP)!
    const found = await sim.complete(values(reopened))
    assert.deepEqual(
      found,
      Array.from({ length: reopened.logEndOffset }, (_, i) => `${i}`)
    )
    await sim.complete(again.shutdown({ clean: true }))
  }
)

sweepSeeds('records that replace truncated ones are checked after a power loss', { seeds: 20 }, async (sim) => {
  const node = sim.node('a')
  const config = logConfig({ segmentBytes: 100 })
  const manager = await sim.complete(openManager(node.world, { config }))
  const before = await sim.complete(createLog(manager, config))
  for (let i = 0; i < 8; i++) append(before, batchOf([`old-${i}`]))
  await sim.complete(manager.shutdown({ clean: true }))
  const log = (await sim.complete(openManager(node.world, { config }))).get(TP)!
  await sim.complete(log.truncateTo(1))
  const written = ['old-0', 'new-1', 'new-2', 'new-3', 'new-4', 'new-5']
  for (const value of written.slice(1)) append(log, batchOf([value]))
  await sim.complete(settle(log))
  node.crash('power-loss')
  const after = (await sim.complete(openManager(node.restart(), { config }))).get(TP)!
  assert.deepEqual(await sim.complete(values(after)), written.slice(0, after.logEndOffset))
})

sweepSeeds(
  'a crash at any step of a truncation leaves a beginning of the log, without a hole',
  { seeds: 240 },
  async (sim) => {
    const random = sim.prng.fork('workload')
    const node = sim.node('a')
    const config = logConfig({ segmentBytes: 160 })
    const manager = await sim.complete(openManager(node.world, { config }))
    const before = await sim.complete(createLog(manager, config))
    const written = Array.from({ length: 8 }, (_, index) => `${index}`)
    for (const value of written) append(before, batchOf([value]))
    // Recovery trusts the segments of a clean stop, so it would not notice a hole between them.
    await sim.complete(manager.shutdown({ clean: true }))
    const log = (await sim.complete(openManager(node.world, { config }))).get(TP)!
    assert.equal(log.state.segments.length, 4)
    const offset = random.pick([0, 1, 2])
    let isDone = false
    node.crashAtEffect(1 + random.below(45), random.pick(['kill', 'power-loss'] as const))
    void log.truncateTo(offset).then(() => {
      isDone = true
    })
    await sim.run({ until: () => isDone || !node.isAlive })
    if (node.isAlive) node.crash('power-loss')
    const after = (await sim.complete(openManager(node.restart(), { config }))).get(TP)!
    assert.deepEqual(await sim.complete(values(after)), written.slice(0, Math.max(offset, after.logEndOffset)))
  }
)

sweepSeeds('a stop during a truncation is clean', { seeds: 1 }, async (sim) => {
  const { world } = sim.node('a')
  const manager = await sim.complete(openManager(world))
  const log = await sim.complete(createLog(manager))
  for (const value of ['a', 'b']) append(log, batchOf([value]))
  await sim.complete(Promise.all([log.truncateTo(1), manager.shutdown({ clean: true, brokerEpoch: 7 })]))
  const again = await sim.complete(openManager(world))
  assert.equal(again.previousBrokerEpoch, 7)
  assert.deepEqual(await sim.complete(values(again.get(TP)!)), ['a'])
})

for (const lost of ['the last write of their file', 'only the sync of their file']) {
  sweepSeeds(`leader epochs survive a power loss after a kill that lost ${lost}`, { seeds: 10 }, async (sim) => {
    const node = sim.node('a')
    const settings = { initialTaskDelayMs: 0, recoveryPointCheckpointMs: 10 }
    let log = await sim.complete(openManager(node.world).then((manager) => createLog(manager)))
    log.append(batchOf(['a']), { origin: 'client', now: NOW, leaderEpoch: 2 })
    await sim.complete(log.flush())
    log.append(batchOf(['b']), { origin: 'client', now: NOW, leaderEpoch: 5 })
    await sim.complete(settle(log))
    node.crash('kill')
    const world = node.restart()
    const saved = Buffer.from(lost.startsWith('only') ? '0\n2\n2 0\n5 1\n' : '0\n1\n2 0\n')
    await sim.complete(world.disk.writeFileAtomic(`${log.path}/leader-epoch-checkpoint`, saved, { sync: false }))
    const manager = await sim.complete(openManager(world, { settings }))
    log = manager.get(TP)!
    // No later start reads the first segment, once the recovery point has passed it.
    log.roll(NOW)
    log.append(batchOf(['c']), { origin: 'client', now: NOW, leaderEpoch: 5 })
    await sim.complete(log.flush())
    manager.start()
    await sim.advance(2_000)
    node.crash('power-loss')
    log = (await sim.complete(openManager(node.restart()))).get(TP)!
    assert.deepEqual(log.leaderEpochs, [
      { epoch: 2, startOffset: 0 },
      { epoch: 5, startOffset: 1 }
    ])
  })
}

sweepSeeds(
  'records that were synced just before the swap of a move survive a power loss',
  { seeds: 8 },
  async (sim) => {
    const replica = await sim.complete(Replica.open(sim, 'za'))
    await sim.complete(replica.addDirectory())
    replica.log.advanceLogStartOffset(1)
    replica.before(BEFORE_SWAP, () => {
      replica.append('bc')
      return replica.log.flush()
    })
    await sim.complete(replica.move())

    await sim.complete(replica.restart('power-loss'))
    assert.deepEqual([replica.log.directory.path, await sim.complete(replica.read())], ['/other', 'abc'])
  }
)

replicaTest(
  'with remote storage enabled, retention checkpoints the start offset before it deletes a segment',
  'ab|c',
  async (replica) => {
    const readCheckpoint = () =>
      replica
        .files(/log-start-offset-checkpoint$/)
        .map((path) => replica.node.storage.peek(path))
        .join()
    let checkpoint = ''
    replica.before({ operation: 'rename', path: /0\.log/ }, () => (checkpoint = readCheckpoint()))
    await deleteOldSegments(replica.log)
    assert.match(checkpoint, /^topic 0 2$/m)
  },
  { isRemoteStorageEnabled: true, retentionBytes: 1 }
)
