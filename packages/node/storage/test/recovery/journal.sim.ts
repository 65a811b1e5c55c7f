// Several logs share a directory's journal while they are truncated, deleted, recreated, moved, rolled and compacted,
// on disks that tear and reorder writes, fail syncs and fill up. The power fails at any effect, including those of the
// replay. Each log must open with every acknowledged record, and with no record that was removed.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AssertionError, type Prng } from '@odradek/base'
import { simulate, sweepSeeds } from '@odradek/testkit'
import type { World } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import { formatPartitionMetadata } from '../../src/directory/checkpoints.ts'
import { JOURNAL_FILE_BYTES } from '../../src/directory/journal.ts'
import type { PartitionLog } from '../../src/log/partition-log.ts'
import { deleteOldSegments } from '../../src/log/retention.ts'
import type { LogManager } from '../../src/manager/log-manager.ts'
import { append, batchOf, createLog, logConfig, NOW, openManager, readAll, values } from '../support.ts'

const POWER_CUTS_PER_SEED = 5
const SYNC = logConfig({ durability: 'sync', fileDeleteDelayMs: 0 })

/** What a partition may and must contain. */
interface Expected {
  /** The value at each offset. */
  values: string[]
  /** Records that only a crash has removed. A power cut can undo the truncation that a kill has interrupted. */
  readonly mayReturn: string[]
  /** The records from `start` up to `acked` must exist. */
  start: number
  acked: number
  /** Different records at one offset always have different epochs. */
  leaderEpoch: number
  isBusy: boolean
}

interface Run {
  readonly sim: Simulation
  readonly node: SimNode
  readonly random: Prng
  readonly options: { config: typeof SYNC; logDirs: string[] }
  readonly partitions: Expected[]
  count: number
}

const keyOf = (value: string): string => value.slice(0, 1)
const pause = (world: World, ms: number) => new Promise<void>((resolve) => world.timers.schedule(ms, resolve))
const journals = (node: SimNode): string[] => node.storage.list().filter((path) => path.endsWith('.journal'))

sweepSeeds(
  'a power cut loses no acknowledged record and revives no removed one',
  { seeds: 40, seedsOnAnySystem: 8, simulation: { onHalt: () => undefined } },
  async (sim) => {
    const random = sim.prng.fork('workload')
    const isCompact = random.chance(0.3)
    const config = { ...SYNC, segmentBytes: random.pick([3000, 1e6]), isCompact, minCleanableDirtyRatio: 0 }
    const options = { config, logDirs: random.pick([['/a'], ['/a'], ['/a', '/b']]) }
    const partitions = Array.from({ length: random.between(2, 5) }, () => ({
      values: [],
      mayReturn: [],
      start: 0,
      acked: 0,
      leaderEpoch: 0,
      isBusy: false
    }))
    const run: Run = { sim, node: sim.node('a'), random, options, partitions, count: 0 }
    const { node } = run
    node.storage.conditions.immediateWriteChance = random.pick([0, 0.5, 1])
    node.storage.conditions.staleChance = random.pick([0.1, 1])

    let manager = await sim.complete(openManager(node.world, options))
    for (let cuts = 0; cuts < POWER_CUTS_PER_SEED;) {
      const kind = random.chance(0.2) ? 'kill' : 'power-loss'
      if (kind === 'power-loss') cuts++
      node.crashAtEffect(random.between(20, 700), kind)
      void work(run, manager).catch((error: unknown) => node.isAlive && sim.fail(error))
      await sim.run({ until: () => !node.isAlive, maxVirtualMs: 600_000 })
      manager = await reopen(run)
      await sim.complete(verify(run, manager))
    }
  }
)

/** Starts the node, which may crash several times during the replay. */
async function reopen({ sim, node, random, options }: Run): Promise<LogManager> {
  node.storage.conditions.capacityBytes = Infinity
  node.storage.conditions.syncErrorChance = 0
  for (;;) {
    const world = node.restart()
    if (random.chance(0.4)) node.crashAtEffect(random.between(5, 60), random.pick(['kill', 'power-loss'] as const))
    let manager: LogManager | undefined
    openManager(world, options).then(
      (opened) => (manager = opened),
      (error: unknown) => node.isAlive && sim.fail(error)
    )
    await sim.run({ until: () => manager !== undefined || !node.isAlive })
    node.cancelCrash()
    if (manager !== undefined && node.isAlive) return manager
  }
}

async function verify({ node, options, partitions }: Run, manager: LogManager): Promise<void> {
  for (const [partition, expected] of partitions.entries()) {
    await manager.whenMoved({ topic: 'topic', partition })
    const log = manager.get({ topic: 'topic', partition })
    const found = new Map((log ? await readAll(log) : []).map(({ offset, value }) => [offset, String(value)]))
    for (const [offset, value] of found) {
      if (offset >= expected.acked && expected.mayReturn.includes(value)) expected.values[offset] = value
      assert.equal(value, expected.values[offset], `${partition}@${offset} is revived`)
    }

    for (let offset = expected.start; offset < expected.acked; offset++) {
      const key = keyOf(expected.values[offset])
      const isReplaced =
        options.config.isCompact && found.entries().some(([at, value]) => at > offset && keyOf(value) === key)
      assert.ok(found.has(offset) || isReplaced, `${partition}@${offset} is lost`)
    }
    expected.mayReturn.push(...expected.values.splice(log?.logEndOffset ?? 0))
    expected.start = Math.min(expected.start, expected.values.length)
    expected.leaderEpoch++
    expected.isBusy = false
  }
  assert.deepEqual(journals(node), [])
}

async function work(run: Run, manager: LogManager): Promise<never> {
  const { node, random, partitions } = run
  const { world } = manager.node
  const logs = await Promise.all(partitions.map((_, partition) => openPartition(run, manager, partition)))
  const cleaner = new Cleaner(manager)
  let cleaning: Promise<unknown> | undefined
  const faultAt = random.chance(0.3) ? random.between(3, 40) : -1

  // A failed assertion in a task takes the directory offline, like the disk faults that the model tolerates.
  const failIfBug = (error: unknown) => error instanceof AssertionError && run.sim.fail(error)
  for (const directory of new Set(logs.map((log) => log.directory))) {
    const { onOffline } = directory
    directory.onOffline = (failed, error) => {
      failIfBug(error)
      onOffline(failed, error)
    }
  }

  for (let step = 0; ; step++) {
    for (const [partition, log] of logs.entries()) {
      if (random.chance(0.7) && !partitions[partition].isBusy) appendTo(run, log, partitions[partition])
    }

    const partition = random.below(logs.length)
    const expected = partitions[partition]
    if (random.chance(0.12) && !expected.isBusy && logs[partition].isWritable) {
      // A failed action leaves the partition busy until the next startup.
      change(run, manager, logs, partition).catch(failIfBug)
    }
    if (random.chance(0.05)) cleaning ??= cleaner.runOnce().finally(() => (cleaning = undefined))
    if (random.chance(0.02)) void random.pick(logs).directory.journal.drain()

    if (step === faultAt && random.chance(0.5)) node.storage.conditions.syncErrorChance = 0.2
    else if (step === faultAt)
      node.storage.conditions.capacityBytes = node.storage.image.usedBytes() + random.below(9000)
    if (step > 300) node.crash('power-loss')
    await pause(world, random.float() * 4)
  }
}

async function openPartition({ options, partitions }: Run, manager: LogManager, partition: number) {
  const log = await createLog(manager, options.config, 'topic', partition)
  const expected = partitions[partition]
  log.setListener({
    onWritten: (offset) => {
      if (!expected.isBusy) expected.acked = Math.max(expected.acked, offset)
      log.updateHighWatermark(offset)
    },
    onFailed: () => (expected.isBusy = true)
  })
  return log
}

function appendTo(run: Run, log: PartitionLog, expected: Expected): void {
  const { random } = run
  const value = `${random.below(4)} ${run.count++} ${'x'.repeat(random.pick([0, 100, 900]))}`
  if (random.chance(0.01)) expected.leaderEpoch++
  const { leaderEpoch } = expected
  const batch = batchOf([{ key: keyOf(value), value }])
  const { errorCode, baseOffset } = log.append(batch, { origin: 'client', leaderEpoch, now: NOW })
  if (errorCode === 0) expected.values[baseOffset] = value
}

async function change(run: Run, manager: LogManager, logs: PartitionLog[], partition: number): Promise<void> {
  const { random, options } = run
  const log = logs[partition]
  const expected = run.partitions[partition]
  const action = random.pick(['truncate', 'truncate', 'recreate', 'move', 'roll', 'expire', 'flush'] as const)

  if (action === 'truncate' && !options.config.isCompact) {
    const offset = Math.max(log.logEndOffset - random.between(1, 8), expected.start)
    expected.isBusy = true
    expected.leaderEpoch++
    expected.acked = Math.min(expected.acked, offset)
    await log.truncateTo(offset)
    expected.values.length = log.logEndOffset
    expected.isBusy = log.status !== 'open'
  } else if (action === 'recreate') {
    Object.assign(expected, { isBusy: true, acked: 0 })
    await manager.delete(log.topicPartition)
    if (log.directory.state !== 'online') return
    Object.assign(expected, { values: [], start: 0 })
    logs[partition] = await openPartition(run, manager, partition)
    expected.isBusy = false
  } else if (action === 'move') {
    await manager.move(log.topicPartition, random.pick(options.logDirs))
  } else if (action === 'expire') {
    expected.start = Math.max(expected.start, log.highWatermark)
    log.advanceLogStartOffset(expected.start)
    await deleteOldSegments(log)
  } else if (action === 'roll') {
    log.roll(NOW)
  } else {
    await log.flush()
  }
}

/** Logs that have had their first syncs, so that the next round uses the journal. */
async function warmLogs(sim: Simulation, count: number, config = SYNC) {
  const node = sim.node('a')
  node.storage.conditions.slowChance = 0
  const manager = await sim.complete(openManager(node.world, { config }))
  const logs: PartitionLog[] = []
  for (let partition = 0; partition < count; partition++) {
    logs.push(await sim.complete(createLog(manager, config, 'topic', partition)))
  }

  node.storage.conditions.immediateWriteChance = 1
  const write = async (value: string, chosen = logs): Promise<void> => {
    for (const log of chosen) append(log, batchOf([value]))
    await sim.run({ until: () => chosen.every((log) => log.ackOffset === log.logEndOffset || !log.isWritable) })
  }
  for (const value of ['a', 'b']) await write(value)
  await sim.complete(logs[0].directory.journal.drain())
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

test('small writes to several logs share the journal, and a lone or large write does not use it', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 8)
    await write('lone', logs.slice(0, 1))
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

test('a clean stop leaves no journal and no marker', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, manager, write } = await warmLogs(sim, 2)
    await write('c')
    const ownFiles = () => node.storage.list().filter((path) => path.includes('journal'))
    assert.equal(ownFiles().length, 3)
    await sim.complete(manager.shutdown({ clean: true }))
    assert.deepEqual(ownFiles(), [])
  })
})

test('a task waits for a drain that is already running', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 2)
    await write('c')
    const [log] = logs

    void log.directory.journal.drain()
    assert.equal(journals(node).length, 1)
    await sim.complete(log.runTask(async () => assert.deepEqual(journals(node), [])))
  })
})

test('a log adds no entry during its task, and syncs its segment afterwards', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 3)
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
    await sim.run({ until: () => busy.ackOffset === 3 })
    assert.ok(isSynced(node, busy))
  })
})

test('the journal stays within its limit', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, write } = await warmLogs(sim, 16)
    const sizes: number[] = []
    for (let round = 0; round < 80; round++) {
      await write('x'.repeat(60_000))
      sizes.push(journals(node).reduce((sum, path) => sum + node.storage.image.file(path).current.size, 0))
    }
    assert.ok(Math.max(...sizes) >= JOURNAL_FILE_BYTES && Math.max(...sizes) <= 2 * JOURNAL_FILE_BYTES)
    assert.ok(sizes[sizes.length - 1] < JOURNAL_FILE_BYTES)
  })
})

for (const erasure of ['the deletion of its topic', 'retention'] as const) {
  test(`a record leaves the journal with ${erasure}`, async () => {
    await simulate({ seed: 1 }, async (sim) => {
      const { node, manager, logs, write } = await warmLogs(sim, 2, { ...SYNC, retentionBytes: 0 })
      await write('secret')
      const isInJournal = () => journals(node).some((path) => node.storage.peek(path).includes('secret'))
      assert.ok(isInJournal())

      const [log] = logs
      log.updateHighWatermark(log.logEndOffset)
      await sim.complete<unknown>(erasure === 'retention' ? deleteOldSegments(log) : manager.delete(log.topicPartition))
      assert.ok(!isInJournal())
    })
  })
}

test('a failed sync of the journal acknowledges nothing, and loses nothing that was acknowledged', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 2)
    await write('c')
    logs[0].directory.onOffline = () => undefined
    node.storage.failNext({ operation: 'sync', path: /journal/, code: 'ENOSPC' })
    await write('d')
    assert.deepEqual([logs[0].directory.state, logs[0].ackOffset, logs[1].ackOffset], ['offline', 3, 3])

    await sim.complete(Promise.all(logs.map((log) => log.abandon())))
    cutPower(node, logs)
    const again = await sim.complete(openManager(node.restart(), { config: SYNC }))
    assert.deepEqual((await sim.complete(values(again.get(logs[1].topicPartition)!))).slice(0, 3), ['a', 'b', 'c'])
  })
})

test('without space for the journal, the segments are synced instead', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 2)
    node.storage.failNext({ operation: 'write', path: /journal/, code: 'ENOSPC' })
    await write('c')
    assert.ok(logs.every((log) => log.ackOffset === 3 && isSynced(node, log)))
  })
})

test('a journal that another program has outdated is not replayed, and its missing records are reported', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { node, logs, write } = await warmLogs(sim, 3)
    await write('c')
    await write('d')
    const [rewritten, intact, untouched] = logs
    cutPower(node, [rewritten, untouched])

    // Like Apache Kafka, the other program removes `.deleted` files from the logs that it opens.
    const world = node.restart()
    for (const { path } of [rewritten, intact])
      await sim.complete(world.disk.unlink(`${path}/odradek-journaled.deleted`))
    const theirs = batchOf(['theirs'], { partitionLeaderEpoch: 0 })
    theirs.writeBigInt64BE(2n)
    const file = await sim.complete(world.disk.open(segmentPath(rewritten), 'write'))
    await sim.complete(file.write(rewritten.state.activeSegment.syncedSize, [theirs]).then(() => file.close()))

    const warnings: string[] = []
    const log = (level: string, _: string, message: string) => void (level === 'WARN' && warnings.push(message))
    const again = await sim.complete(openManager({ ...world, logger: { ...world.logger, log } }, { config: SYNC }))
    const found = await sim.complete(Promise.all(logs.map(({ topicPartition }) => values(again.get(topicPartition)!))))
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
    const { node, logs } = await warmLogs(sim, 1)
    const [log] = logs
    const acked: number[] = []
    log.setListener({ onWritten: (offset) => acked.push(offset), onFailed: (error) => sim.fail(error) })
    log.updateConfig({ ...SYNC, durability: 'page-cache' })
    append(log, batchOf(['c']))
    await sim.advance(100)
    log.updateConfig(SYNC)
    await sim.advance(100)
    assert.deepEqual([acked, isSynced(node, log)], [[3, 3], true])

    append(log, batchOf(['d']))
    await sim.run({ until: () => log.state.writtenOffset === 4 })
    log.updateConfig({ ...SYNC, durability: 'page-cache' })
    assert.deepEqual(acked, [3, 3, 4])
  })
})
