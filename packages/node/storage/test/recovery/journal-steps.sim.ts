// Single steps of the journal and its replay, each with the disk in a chosen state. journal.sim.ts combines them.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32c } from '@odradek/base'
import { simulate } from '@odradek/testkit'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import { formatPartitionMetadata } from '../../src/directory/checkpoints.ts'
import { writeRecoveryPoints } from '../../src/directory/directory-files.ts'
import { createFence, encodeFrame, parseJournalName } from '../../src/directory/journal-format.ts'
import { JOURNAL_MARKER, journalName, OLD_JOURNAL_MARKER } from '../../src/directory/own-files.ts'
import type { PartitionLog } from '../../src/log/partition-log.ts'
import { deleteOldSegments } from '../../src/log/retention.ts'
import type { LogManager } from '../../src/manager/log-manager.ts'
import { append, batchOf, createLog, logConfig, NOW, openManager, values } from '../support.ts'

const SYNC = logConfig({ durability: 'sync', fileDeleteDelayMs: 0 })
const FILE_BYTES = 1024 * 1024

const journals = (node: SimNode): string[] => node.storage.list().filter((path) => path.endsWith('.journal'))
const isInJournal = (node: SimNode, text: string): boolean =>
  journals(node).some((path) => node.storage.peek(path).includes(text))

/** Logs that have had their first syncs, so that the next round uses the journal. */
async function warmLogs(sim: Simulation, count: number, config = SYNC) {
  const node = sim.node('a')
  node.storage.conditions.slowChance = 0
  const limits = { journalFileBytes: FILE_BYTES }
  const manager = await sim.complete(openManager(node.world, { config, limits, logDirs: ['/data', '/other'] }))
  const logs: PartitionLog[] = []
  for (let partition = 0; partition < count; partition++) {
    manager.preferDirectory({ topic: 'topic', partition }, '/data')
    logs.push(await sim.complete(createLog(manager, config, 'topic', partition)))
  }

  node.storage.conditions.immediateWriteChance = 1
  const write = async (value: string, chosen = logs): Promise<void> => {
    for (const log of chosen) append(log, batchOf([value]))
    await sim.run({ until: () => chosen.every((log) => log.ackOffset === log.logEndOffset || !log.isWritable) })
  }
  for (const value of ['a', 'b']) await write(value)
  await sim.complete(logs[0].directory.journal.drain())
  await sim.advance(1000)
  return { node, manager, logs, write }
}

const segmentPath = (log: PartitionLog): string => log.state.activeSegment.file.path
const isSynced = (node: SimNode, log: PartitionLog): boolean =>
  node.storage.image.file(segmentPath(log)).unsynced.length === 0

/** A power cut that keeps none of the unsynced bytes of the logs. */
function cutPower(node: SimNode, logs: readonly PartitionLog[]): void {
  node.crash('kill')
  for (const log of logs) node.storage.truncate(segmentPath(log), log.state.activeSegment.syncedSize)
}

/** Starts the node again, and returns the values of the logs and the warnings. */
async function restart(sim: Simulation, logs: readonly PartitionLog[], world = sim.node('a').restart()) {
  const warnings: string[] = []
  const log = (level: string, _: string, message: string) => void (level !== 'INFO' && warnings.push(message))
  const { config } = logs[0]
  const again = await sim.complete(openManager({ ...world, logger: { ...world.logger, log } }, { config }))
  const found = await sim.complete(Promise.all(logs.map(({ topicPartition }) => values(again.get(topicPartition)!))))
  return { found, warnings }
}

/** The positions of the frames of a journal file that has not been reused. */
function framePositions(bytes: Buffer): number[] {
  const positions: number[] = []
  for (let at = 0; bytes.readUInt32BE(at) > 0; at += 8 + bytes.readUInt32BE(at)) positions.push(at)
  return positions
}

/** Keeps a slow disk busy until rounds overlap. */
async function contend(sim: Simulation, log: PartitionLog): Promise<void> {
  sim.node('a').storage.conditions.syncLatencyMs = [2, 2]
  for (let count = 0; count < 30; count++) {
    append(log, batchOf(['load']))
    await sim.advance(0.7)
  }
}

/**
 * Leaves two running rounds, with one record of the second and third log. The sync of the earlier round takes
 * `firstMs`, and that of the later one `secondMs`.
 */
async function overlappingRounds(sim: Simulation, { firstMs, secondMs }: { firstMs: number; secondMs: number }) {
  const { node, logs } = await warmLogs(sim, 3)
  const [busy, first, second] = logs
  const { conditions } = node.storage
  await contend(sim, busy)

  // The request comes while a round is running, so the disk still counts as contended.
  append(first, batchOf(['first']))
  conditions.syncLatencyMs = [firstMs, firstMs]
  await sim.run({ until: () => isInJournal(node, 'first') })
  append(second, batchOf(['second']))
  conditions.syncLatencyMs = [secondMs, secondMs]
  await sim.run({ until: () => isInJournal(node, 'second') })
  assert.deepEqual([first.ackOffset, second.ackOffset], [2, 2], 'the rounds overlap')
  return { node, logs, first, second }
}

test('small writes use the journal, and large ones do not', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 8)
    await write('x'.repeat(100_000))
    assert.deepEqual(journals(node), [])
    assert.ok(logs.every((log) => isSynced(node, log)))

    await write('small')
    assert.equal(journals(node).length, 1)
    assert.ok(logs.every((log) => !isSynced(node, log)))
  })
})

test('with flush.messages=1, each segment is synced before the acknowledgement', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 2, { ...SYNC, flushMessages: 1 })
    await write('c')
    assert.ok(logs.every((log) => isSynced(node, log)))
  })
})

test('a round that ends before the write to the segment is acknowledged after that write', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs } = await warmLogs(sim, 1)
    const [log] = logs
    const { file } = log.state.activeSegment
    const [stall, write] = [Promise.withResolvers<void>(), file.write.bind(file)]
    file.write = (...given) => stall.promise.then(() => write(...given))

    append(log, batchOf(['slow']))
    await sim.advance(1000)
    assert.deepEqual([isInJournal(node, 'slow'), log.ackOffset], [true, 2])
    stall.resolve()
    await sim.advance(1000)
    assert.equal(log.ackOffset, 3)
  })
})

test('an idle node removes its journal at the next checkpoint', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, manager, logs, write } = await warmLogs(sim, 1)
    manager.start()
    await write('c')
    assert.equal(journals(node).length, 1)
    await sim.advance(61_000)
    assert.deepEqual([journals(node), isSynced(node, logs[0])], [[], true])
  })
})

test('a clean stop leaves no journal and no marker', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, manager, write } = await warmLogs(sim, 2)
    await write('c')
    const ownFiles = () => node.storage.list().filter((path) => /journal|replay/.test(path))
    assert.equal(ownFiles().length, 3)
    await sim.complete(manager.shutdown({ clean: true }))
    assert.deepEqual(ownFiles(), [])
  })
})

test('a truncation syncs only its own log, and its fence survives a damaged frame', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 2)
    await write('c')
    await write('d')
    await sim.complete(logs[0].runTask(async () => undefined))
    assert.deepEqual([isSynced(node, logs[0]), isSynced(node, logs[1])], [true, false])

    // The drain that follows the truncation does not finish.
    node.storage.stall(60_000, logs[1].path)
    await sim.complete(logs[0].truncateTo(3))
    cutPower(node, logs)
    const [path] = journals(node)
    node.storage.flipBit(path, framePositions(node.storage.peek(path))[2] + 60)
    assert.deepEqual((await restart(sim, logs)).found, [[...'abc'], [...'abcd']])
  })
})

test('a task during a drain gets its fence', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 2)
    await write('c')
    node.storage.stall(60_000, logs[1].path)
    void logs[0].directory.journal.drain()
    await sim.advance(100)

    await sim.complete(logs[0].truncateTo(2))
    cutPower(node, logs)
    assert.equal(journals(node).length, 2)
    assert.deepEqual(await restart(sim, logs), { found: [[...'ab'], [...'abc']], warnings: [] })
  })
})

test('rounds overlap on a slow disk, in blocks of their own, and are acknowledged in order', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, first, second } = await overlappingRounds(sim, { firstMs: 50, secondMs: 1 })
    assert.equal(Number(framePositions(node.storage.peek(journals(node)[0])).at(-1)) % 4096, 0)
    await sim.run({ until: () => second.ackOffset === 3 })
    assert.equal(first.ackOffset, 3)
  })
})

test('a torn frame before a complete one of an overlapping round prints no warning', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs } = await overlappingRounds(sim, { firstMs: 50, secondMs: 1 })
    await sim.advance(10)
    cutPower(node, logs)
    const [path] = journals(node)
    node.storage.flipBit(path, node.storage.peek(path).indexOf('first'))

    const { found, warnings } = await restart(sim, logs)
    assert.deepEqual([found[1], warnings], [[...'ab'], []])
  })
})

test('a failure that a later round meets first also fails the earlier round', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, first, second } = await overlappingRounds(sim, { firstMs: 50, secondMs: 5 })
    first.directory.onOffline = () => undefined
    node.storage.failNext({ operation: 'sync', path: /journal/ })
    await sim.advance(100)
    assert.deepEqual([first.directory.state, first.ackOffset, second.ackOffset], ['offline', 2, 2])
  })
})

test('each running round has its own descriptor, to which the kernel reports a failure', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node } = await overlappingRounds(sim, { firstMs: 50, secondMs: 5 })
    assert.equal(node.storage.image.file(journals(node)[0]).openers.size, 2)
  })
})

test('no round overlaps one that writes zeros beyond its frame', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs } = await warmLogs(sim, 7)
    const [busy, last, ...large] = logs
    await contend(sim, busy)

    // These records make the file grow, with a write that would take effect after that of the next frame.
    const { conditions } = node.storage
    Object.assign(conditions, { immediateWriteChance: 0, latencyMs: [50, 50] })
    for (const log of large) append(log, batchOf(['x'.repeat(60_000)]))
    await sim.advance(10)
    conditions.latencyMs = [0.1, 0.1]
    append(last, batchOf(['last']))
    await sim.run({ until: () => last.ackOffset === 3 })

    cutPower(node, logs)
    assert.deepEqual((await restart(sim, [last])).found, [['a', 'b', 'last']])
  })
})

test('a moved log adds no entry to the journal of its old directory', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, manager, logs, write } = await warmLogs(sim, 2)
    const [log, other] = logs
    await write('c', [other])
    node.storage.stall(5000, '/data/odradek-')
    append(other, batchOf(['d']))
    await sim.advance(10)

    // This request waits in the old directory until the log has moved, and has a marker again.
    append(log, batchOf(['c']))
    await sim.complete(ERASURES['a move'](log, manager))
    await write('d', [log])
    await write('e', [log])
    node.storage.stall(10_000, '/other/odradek-')
    append(log, batchOf(['moved']))
    await sim.advance(6000)
    assert.deepEqual([other.ackOffset, other.directory.journal.hasEntries(log)], [4, false])
  })
})

test('a log adds no entry during its task, and acknowledges its records afterwards', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { logs, write } = await warmLogs(sim, 3)
    const [busy, ...others] = logs
    const end = Promise.withResolvers<void>()
    const task = busy.runTask(() => end.promise)

    append(busy, batchOf(['c']))
    await write('c', others)
    assert.deepEqual(
      logs.map((log) => log.directory.journal.hasEntries(log)),
      [false, true, true]
    )

    end.resolve()
    await sim.complete(task)
    await sim.advance(100)
    assert.equal(busy.ackOffset, 3)
  })
})

test('two files are reused under new names, and stay within their limit', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 4)
    const names = new Set<string>()
    const files = new Set<object>()
    for (let round = 0; round < 70; round++) {
      await write('x'.repeat(20_000))
      for (const path of journals(node)) {
        names.add(path)
        files.add(node.storage.image.file(path))
        assert.ok(node.storage.image.file(path).current.size <= FILE_BYTES)
      }
    }
    assert.deepEqual([files.size, names.size > 4], [2, true])

    // The frames of the earlier uses are neither replayed nor mistaken for damage.
    cutPower(node, logs)
    const { found, warnings } = await restart(sim, logs)
    assert.deepEqual([found.map(({ length }) => length), warnings], [[72, 72, 72, 72], []])
  })
})

const ERASURES: Record<string, (log: PartitionLog, manager: LogManager) => Promise<unknown>> = {
  'the deletion of its topic': (log, manager) => manager.delete(log.topicPartition),
  retention: (log) => deleteOldSegments(log),
  'a truncation': (log) => log.truncateTo(2),
  'a move': (log, manager) =>
    manager.move(log.topicPartition, '/other').then(() => manager.whenMoved(log.topicPartition)),
  async compaction(log, manager) {
    log.updateConfig({ ...log.config, isCompact: true, minCleanableDirtyRatio: 0 })
    append(log, batchOf([{ key: 'ann', value: null }]))
    log.roll(NOW)
    await log.flush()
    log.updateHighWatermark(log.logEndOffset)
    await new Cleaner(manager).runOnce()
  }
}

for (const [erasure, erase] of Object.entries(ERASURES)) {
  for (const place of ['the current file', 'a reused file']) {
    test(`a record leaves ${place} with ${erasure}`, async () => {
      await simulate({ seed: 1 }, async (sim) => {
        const { node, manager, logs, write } = await warmLogs(sim, 2, { ...SYNC, retentionBytes: 0 })
        const [log, other] = logs
        append(log, batchOf([{ key: 'ann', value: 'secret' }]))
        await write('c', [other])
        for (let count = place === 'a reused file' ? 55 : 0; count > 0; count--)
          await write('x'.repeat(20_000), [other])
        await sim.advance(1000)
        assert.ok(isInJournal(node, 'secret'))
        assert.equal(journals(node).length, place === 'a reused file' ? 2 : 1)

        log.updateHighWatermark(log.logEndOffset)
        await sim.complete(erase(log, manager))
        await sim.advance(1000)
        assert.ok(!isInJournal(node, 'secret'))
      })
    })
  }
}

test('a failed sync of the journal acknowledges nothing, and loses nothing that was acknowledged', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 2)
    await write('c')
    logs[0].directory.onOffline = () => undefined
    node.storage.failNext({ operation: 'sync', path: /journal/ })
    await write('d')
    assert.deepEqual([logs[0].directory.state, logs[0].ackOffset, logs[1].ackOffset], ['offline', 3, 3])

    await sim.complete(Promise.all(logs.map((log) => log.abandon())))
    cutPower(node, logs)
    const again = await sim.complete(openManager(node.restart(), { config: SYNC }))
    assert.deepEqual((await sim.complete(values(again.get(logs[1].topicPartition)!))).slice(0, 3), ['a', 'b', 'c'])
  })
})

for (const operation of ['open', 'write', 'sync'] as const) {
  test(`without space for the ${operation} of a frame, the segments are synced instead`, async () => {
    await simulate({ seed: 1 }, async (sim) => {
      const { node, logs, write } = await warmLogs(sim, 2)
      node.storage.failNext({ operation, path: /journal/, code: 'ENOSPC' })
      await write('c')
      assert.ok(logs.every((log) => log.ackOffset === 3 && isSynced(node, log)))
    })
  })
}

/** Removes the headers, and renames the markers. */
async function convertTo012(sim: Simulation, logs: readonly PartitionLog[]): Promise<void> {
  const node = sim.node('a')
  const { disk } = node.restart()
  const [path] = journals(node)
  const bytes = node.storage.peek(path)
  const frames = framePositions(bytes).map((at) => {
    const frame = Buffer.from(bytes.subarray(at + 40, at + 8 + bytes.readUInt32BE(at)))
    frame.writeUInt32BE(frame.length - 8, 0)
    frame.writeUInt32BE(crc32c(frame, 8, frame.length, parseJournalName(path.slice('/data/'.length))), 4)
    return frame
  })
  await sim.complete(disk.writeFileAtomic(path, Buffer.concat([...frames, Buffer.alloc(100)])))
  for (const log of logs)
    await sim.complete(disk.rename(`${log.path}/${JOURNAL_MARKER}`, `${log.path}/${OLD_JOURNAL_MARKER}`))
  node.crash('kill')
}

for (const [format, part, byte] of [
  ['today', 'size', 1],
  ['today', 'checksum', 5],
  ['today', 'signature', 30],
  ['today', 'records', 130],
  ['0.12', 'records', 90]
] as const) {
  test(`a flipped bit in the ${part} of a frame of ${format} is reported, and the file is kept`, async () => {
    await simulate({ seed: 1 }, async (sim) => {
      const { node, logs, write } = await warmLogs(sim, 2)
      await write('c')
      await write('lost', [logs[0]])
      await write('e')
      cutPower(node, logs)
      if (format === '0.12') await convertTo012(sim, logs)
      const [path] = journals(node)
      node.storage.flipBit(path, framePositions(node.storage.peek(path))[1] + byte)
      const damaged = node.storage.peek(path)

      const { found, warnings } = await restart(sim, logs)
      assert.deepEqual(found, [[...'abc'], [...'abce']])
      assert.equal(warnings.length, 2)
      assert.match(warnings[0], /\.journal is damaged at byte \d+/)
      assert.match(warnings[1], /topic-0 has a gap/)
      assert.deepEqual([journals(node), node.storage.peek(`${path}.damaged`)], [[], damaged])

      node.crash('kill')
      assert.deepEqual(await restart(sim, logs), { found, warnings: [] })
    })
  })
}

test('a torn last frame prints no warning', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 2)
    await write('c')
    for (const log of logs) append(log, batchOf(['torn']))
    await sim.run({ until: () => isInJournal(node, 'torn') })
    cutPower(node, logs)
    const [path] = journals(node)
    node.storage.truncate(path, node.storage.peek(path).indexOf('torn'))

    assert.deepEqual(await restart(sim, logs), { found: [[...'abc'], [...'abc']], warnings: [] })
    assert.ok(!node.storage.list().some((name) => name.endsWith('.damaged')))
  })
})

for (const evidence of ['a clean stop', 'the recovery point', 'the cleaner offset'] as const) {
  test(`a journal that a copy has kept is not replayed against ${evidence}`, async () => {
    await simulate({ seed: 1 }, async (sim) => {
      const { node, manager, logs, write } = await warmLogs(sim, 1)
      const [log] = logs
      for (const value of ['old', 'new']) append(log, batchOf([{ key: 'ann', value }]))
      await write('last')
      const [path] = journals(node)
      const old = node.storage.peek(path)

      if (evidence === 'the cleaner offset') await sim.complete(ERASURES.compaction(log, manager))
      else await sim.complete(log.truncateTo(2))
      if (evidence === 'the recovery point') {
        for (const value of 'xyz') await write(value)
        await sim.complete(log.flush().then(() => writeRecoveryPoints(log.directory)))
      }
      const expected = await sim.complete(values(log))
      await sim.advance(1000)
      if (evidence === 'a clean stop') await sim.complete(manager.shutdown({ clean: true }))
      node.crash('kill')

      const world = node.restart()
      await sim.complete(world.disk.writeFileAtomic(path, old))
      await sim.complete(world.disk.writeFileAtomic(`${log.path}/${JOURNAL_MARKER}`, Buffer.alloc(0)))
      assert.deepEqual((await restart(sim, logs, world)).found, [expected])
    })
  })
}

test('a journal that another program has outdated is not replayed, and its missing records are reported', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 3)
    await write('c')
    await write('d')
    const [rewritten, intact, untouched] = logs
    cutPower(node, [rewritten, untouched])

    // Like Apache Kafka, the other program removes `.deleted` files from the logs that it opens.
    const world = node.restart()
    for (const { path } of [rewritten, intact]) await sim.complete(world.disk.unlink(`${path}/${JOURNAL_MARKER}`))
    const theirs = batchOf(['theirs'], { partitionLeaderEpoch: 0 })
    theirs.writeBigInt64BE(2n)
    const file = await sim.complete(world.disk.open(segmentPath(rewritten), 'write'))
    await sim.complete(file.write(rewritten.state.activeSegment.syncedSize, [theirs]).then(() => file.close()))

    const { found, warnings } = await restart(sim, logs, world)
    assert.deepEqual(found, [['a', 'b', 'theirs'], [...'abcd'], [...'abcd']])
    assert.equal(warnings.length, 1)
    assert.match(warnings[0], /topic-0 has a gap: .* offsets 2 to 3 /)
    const saved = node.storage.list().filter((path) => path.endsWith('.damaged'))
    assert.deepEqual(
      saved.map((path) => node.storage.peek(path).length),
      [2 * batchOf(['c']).length]
    )
    assert.deepEqual(journals(node), [])
  })
})

test('the records of a topic that another program has recreated are neither replayed nor saved', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 2)
    await write('deleted')
    cutPower(node, logs)

    const world = node.restart()
    const otherTopic = formatPartitionMetadata('b3RoZXItdG9waWMtaWQtMQ')
    await sim.complete(world.disk.writeFileAtomic(`${logs[0].path}/partition.metadata`, otherTopic))
    await sim.complete(openManager(world, { config: SYNC }))
    const files = node.storage.list().filter((path) => !path.endsWith('/'))
    assert.deepEqual(
      files.filter((path) => node.storage.peek(path).includes('deleted')),
      [segmentPath(logs[1])]
    )
  })
})

for (const [order, salt] of [
  ['lower', 0],
  ['higher', 2 ** 32 - 1]
] as const) {
  for (const kind of ['entry', 'fence']) {
    test(`a deleted topic's ${kind} in an old journal with a ${order} salt does not affect its successor`, async () => {
      await simulate({ seed: 1 }, async (sim) => {
        const { node, logs, write } = await warmLogs(sim, 1)
        await write('c')
        cutPower(node, logs)

        const fence = createFence('AAAAAAAAQACAAAAAAAAAAQ', 'topic-0')
        const entry = kind === 'fence' ? fence : { ...fence, records: batchOf(['of the deleted topic']) }
        const frame = encodeFrame([entry], { salt, position: 0, acknowledgedSize: 0, blockBytes: 1 })
        const world = node.restart()
        await sim.complete(world.disk.writeFileAtomic(`/data/${journalName(salt)}`, frame))
        assert.deepEqual(await restart(sim, logs, world), { found: [['a', 'b', 'c']], warnings: [] })
      })
    })
  }
}

test('the replay syncs the segments before it removes the journal', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 2)
    await write('c')
    cutPower(node, logs)

    const world = node.restart()
    let isOpen = false
    void openManager(world, { config: SYNC }).then(() => (isOpen = true))
    await sim.run({ until: () => journals(node).length === 0 })
    assert.deepEqual([isOpen, ...logs.map((log) => isSynced(node, log))], [false, true, true])
    await sim.run({ until: () => isOpen })
  })
})

test('the replay leaves no hole in a segment that has lost synced bytes', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 2)
    await write('c')
    node.crash('kill')
    node.storage.truncate(segmentPath(logs[0]), batchOf(['a']).length)
    await sim.complete(openManager(node.restart(), { config: SYNC }))
    const saved = node.storage.list().filter((path) => path.endsWith('.damaged'))
    assert.deepEqual(
      saved.map((path) => node.storage.peek(path).length),
      [batchOf(['c']).length]
    )
  })
})

test('the blocks of an earlier journal are not mistaken for entries', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 2)
    await write('removed')
    const stale = node.storage.peek(journals(node)[0])
    await sim.complete(logs[0].truncateTo(2))
    node.crash('kill')

    const world = node.restart()
    await sim.complete(world.disk.writeFileAtomic('/data/odradek-7.journal', stale))
    const again = await sim.complete(openManager(world, { config: SYNC }))
    assert.deepEqual(await sim.complete(values(again.get(logs[0].topicPartition)!)), ['a', 'b'])
  })
})

test('a change of the durability applies to the records that wait', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { logs } = await warmLogs(sim, 1)
    const [log] = logs
    const acked: number[] = []
    log.setListener({ onWritten: (offset) => acked.push(offset), onFailed: (error) => sim.fail(error) })
    log.updateConfig({ ...SYNC, durability: 'page-cache' })
    append(log, batchOf(['c']))
    await sim.advance(100)
    log.updateConfig(SYNC)
    await sim.advance(100)
    assert.deepEqual([acked, log.state.syncedOffset], [[3, 3], 3])

    append(log, batchOf(['d']))
    await sim.run({ until: () => log.state.writtenOffset === 4 })
    log.updateConfig({ ...SYNC, durability: 'page-cache' })
    assert.deepEqual(acked, [3, 3, 4])
  })
})
