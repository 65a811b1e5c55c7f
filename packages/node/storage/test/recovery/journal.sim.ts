// Several logs share a directory's journal while they are truncated, deleted, recreated, moved, rolled and compacted,
// on disks that tear and reorder writes, fail syncs and fill up. Small journal files are reused, and rounds overlap. The
// power fails at any effect, including those of the replay, or after a clean stop. Each log must open with every
// acknowledged record and aborted transaction, with no record that was removed, and without a report of damage.

import assert from 'node:assert/strict'
import { AssertionError, type Prng } from '@odradek/base'
import { decodeRecords, encodeEndTransactionMarker, iterateBatches } from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import type { World } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import { writeRecoveryPoints } from '../../src/directory/directory-files.ts'
import type { PartitionLog } from '../../src/log/partition-log.ts'
import { deleteOldSegments } from '../../src/log/retention.ts'
import type { LogManager } from '../../src/manager/log-manager.ts'
import { batchOf, createLog, logConfig, NOW, openManager } from '../support.ts'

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
  readonly options: { config: typeof SYNC; logDirs: string[]; limits: { journalFileBytes: number } }
  readonly partitions: Expected[]
  count: number
}

const keyOf = (value: string): string => value.slice(0, 1)
const isAborted = (producerId: number): boolean => producerId % 3 > 0
const markerValue = (producerId: number): string => `${isAborted(producerId) ? 'abort' : 'commit'} ${producerId}`
const pause = (world: World, ms: number) => new Promise<void>((resolve) => world.timers.schedule(ms, resolve))
const journals = (node: SimNode): string[] => node.storage.list().filter((path) => path.endsWith('.journal'))

sweepSeeds(
  'a power cut loses no acknowledged record and revives no removed one',
  { seeds: 40, seedsOnAnySystem: 8, simulation: { onHalt: () => undefined } },
  async (sim) => {
    const random = sim.prng.fork('workload')
    const isCompact = random.chance(0.3)
    const config = { ...SYNC, segmentBytes: random.pick([3000, 1e6]), isCompact, minCleanableDirtyRatio: 0 }
    const limits = { journalFileBytes: random.pick([16, 16, 48, 1024]) * 1024 }
    const options = { config, limits, logDirs: random.pick([['/a'], ['/a'], ['/a', '/b']]) }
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
      node.crashAtEffect(random.between(20, 900), kind)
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
    const restarted = node.restart()
    const log: World['logger']['log'] = (level, logger, message) => {
      if (/journal/.test(message) && level === 'WARN') sim.fail(new Error(`a false report: ${message}`))
      restarted.logger.log(level, logger, message)
    }
    const world = { ...restarted, logger: { ...restarted.logger, log } }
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
    const found = log ? await readValues(log) : new Map<number, string>()
    if (log) await verifyTransactions(log, [...found.values()])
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

/** A transaction's marker has the value `abort ID` or `commit ID`, and its record ends with `in ID`. */
async function readValues(log: PartitionLog): Promise<Map<number, string>> {
  const found = new Map<number, string>()
  for (let offset = log.logStartOffset; ;) {
    const { errorCode, buffers, nextOffset } = await log.read(offset, { maxBytes: 1 << 20, minOneBatch: true })
    assert.equal(errorCode, 0)
    if (buffers.length === 0) return found
    for (const batch of iterateBatches(Buffer.concat(buffers))) {
      assert.ok(batch.isValid())
      for (const record of decodeRecords(batch)) {
        found.set(record.offset, batch.isControl ? markerValue(batch.producerId) : String(record.value))
      }
    }
    offset = nextOffset
  }
}

async function verifyTransactions(log: PartitionLog, values: readonly string[]): Promise<void> {
  const aborted = await log.abortedTransactions(log.logStartOffset, log.logEndOffset)
  const ids = new Set(aborted.map(({ producerId }) => producerId))
  for (const value of values) {
    const id = Number(/in (\d+)$/.exec(value)?.[1])
    if (values.includes(markerValue(id))) assert.equal(ids.has(id), isAborted(id), `the outcome of transaction ${id}`)
  }
}

async function work(run: Run, manager: LogManager): Promise<void> {
  const { node, random, partitions } = run
  const { world } = manager.node
  const logs = await Promise.all(partitions.map((_, partition) => openPartition(run, manager, partition)))
  const cleaner = new Cleaner(manager)
  let cleaning: Promise<unknown> | undefined
  const changes: Promise<unknown>[] = []
  const changeChance = random.pick([0.02, 0.12, 0.12])
  const stopAt = random.chance(0.2) ? random.between(3, 30) : Infinity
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

  for (let step = 0; step < stopAt; step++) {
    for (const [partition, log] of logs.entries()) {
      if (random.chance(0.7) && !partitions[partition].isBusy) appendTo(run, log, partitions[partition])
    }

    const partition = random.below(logs.length)
    const expected = partitions[partition]
    if (random.chance(changeChance) && !expected.isBusy && logs[partition].isWritable) {
      // A failed action leaves the partition busy until the next startup.
      changes.push(change(run, manager, logs, partition).catch(failIfBug))
    }
    if (random.chance(0.05)) cleaning ??= cleaner.runOnce().finally(() => (cleaning = undefined))
    const { directory } = random.pick(logs)
    if (random.chance(0.02)) void directory.journal.drain()
    if (random.chance(0.03)) void directory.enqueue(() => writeRecoveryPoints(directory))

    if (step === faultAt && random.chance(0.5)) node.storage.conditions.syncErrorChance = 0.2
    else if (step === faultAt)
      node.storage.conditions.capacityBytes = node.storage.image.usedBytes() + random.below(9000)
    if (step > 300) node.crash('power-loss')
    await pause(world, random.float() * 4)
  }

  // Without a fault, every record gets its acknowledgement.
  await Promise.all([...changes, cleaning, ...logs.map(({ directory }) => directory.enqueue(async () => undefined))])
  const isWaiting = (log: PartitionLog): boolean => log.isWritable && log.ackOffset < log.logEndOffset
  for (let count = 0; faultAt < 0 && logs.some(isWaiting); count++) {
    assert.ok(count < 1000, 'a record is never acknowledged')
    await pause(world, 10)
  }
  await manager.shutdown({ clean: true })
  node.crash('power-loss')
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
  const store = (batch: Buffer, origin: 'client' | 'coordinator', stored: string): boolean => {
    const { errorCode, baseOffset } = log.append(batch, { origin, leaderEpoch, now: NOW })
    if (errorCode === 0) expected.values[baseOffset] = stored
    return errorCode === 0
  }

  if (run.options.config.isCompact || random.chance(0.85)) {
    store(batchOf([{ key: keyOf(value), value }]), 'client', value)
    return
  }
  const producer = { producerId: run.count, producerEpoch: 0 }
  const inTransaction = `${value} in ${producer.producerId}`
  const batch = batchOf([inTransaction], { ...producer, baseSequence: 0, isTransactional: true })
  const type = isAborted(producer.producerId) ? 'ABORT' : 'COMMIT'
  const marker = encodeEndTransactionMarker({ ...producer, type, baseOffset: 0, coordinatorEpoch: 0, timestamp: NOW })
  if (store(batch, 'client', inTransaction)) assert.ok(store(marker, 'coordinator', markerValue(producer.producerId)))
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
    // The fence is needed only until the next drain, which a slow log holds up.
    const other = random.pick(logs)
    if (other !== log && random.chance(0.5)) run.node.storage.stall(random.between(20, 400), `${other.path}/`)
    await log.truncateTo(offset)
    if (random.chance(0.2)) run.node.crashAtEffect(random.between(1, 30), 'power-loss')
    expected.values.length = log.logEndOffset
    expected.isBusy = log.status !== 'open'
  } else if (action === 'recreate') {
    Object.assign(expected, { isBusy: true, acked: 0 })
    await manager.delete(log.topicPartition)
    if (log.directory.state !== 'online') return
    // An offline disk keeps the copy of an unfinished move. As in Apache Kafka, the next startup may adopt it.
    if (manager.liveDirectories.length < options.logDirs.length) expected.mayReturn.push(...expected.values)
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
