// Work of several file operations that a crash splits, recovery included. The next start must find no hole in the log,
// and no records, transactions or checkpoints that the work had ended.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate, sweepSeeds } from '@odradek/testkit'
import type { CrashKind, SimNode, Simulation } from '@odradek/world/sim'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import { writeLogStartOffsets } from '../../src/directory/directory-files.ts'
import { offsetName } from '../../src/directory/layout.ts'
import type { LogConfig } from '../../src/log/log-config.ts'
import type { PartitionLog } from '../../src/log/partition-log.ts'
import { deleteOldSegments } from '../../src/log/retention.ts'
import type { LogManager } from '../../src/manager/log-manager.ts'
import { append, appendMarker, batchOf, createLog, logConfig, NOW, openManager, settle, values } from '../support.ts'

const TP = { topic: 'topic', partition: 0 }
const FOLDER = '/a/topic-0'
const PLAIN = logConfig({ fileDeleteDelayMs: 0 })
const COMPACTED = { ...PLAIN, isCompact: true, isDelete: false, minCleanableDirtyRatio: 0 }
const WRITTEN = ['0', '1', '2', '3', '4', '5', '6', '7']
const TRANSACTION = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true }
const OPERATIONS_MAX = 400

/** A node with two log directories and one log. */
class Rig {
  readonly node: SimNode
  readonly config: LogConfig
  manager!: LogManager

  constructor(sim: Simulation, config: LogConfig) {
    this.node = sim.node('a')
    this.config = config
  }

  get log(): PartitionLog {
    return this.manager.get(TP)!
  }

  async open(): Promise<void> {
    if (!this.node.isAlive) this.node.restart()
    this.manager = await openManager(this.node.world, { logDirs: ['/a', '/b'], config: this.config })
  }

  async create(): Promise<void> {
    await this.open()
    await createLog(this.manager, this.config)
  }

  /** Appends segments of two records each. */
  async add(added: readonly string[], { leaderEpoch = 0 } = {}): Promise<void> {
    for (const value of added) {
      if (this.log.logEndOffset % 2 === 0) this.log.roll(NOW)
      this.log.append(batchOf([{ key: value, value }]), { origin: 'client', leaderEpoch, now: NOW })
    }
    await settle(this.log)
  }

  /** Leaves the log of WRITTEN on disk, with the checkpoints of a clean stop. */
  async fill(): Promise<void> {
    await this.create()
    await this.add(WRITTEN)
    await this.manager.shutdown({ clean: true })
    await this.open()
  }

  /** Acts like DeleteRecords. */
  async deleteBelow(offset: number): Promise<void> {
    assert.equal(this.log.advanceLogStartOffset(offset), true)
    await this.log.directory.keepLogStarts()
  }

  async remove(path: string): Promise<void> {
    await this.node.world.disk.unlink(path)
    await this.node.world.disk.syncDir(path.slice(0, path.lastIndexOf('/')))
  }

  /** Damages the second record of the log, or repairs it. */
  flipBit(): void {
    const [{ file, size }] = this.log.state.segments
    this.node.storage.flipBit(file.path, size - 3)
  }

  async crashAndOpen(kind: CrashKind): Promise<void> {
    this.node.crash(kind)
    await this.open()
  }
}

interface Interrupted {
  config: LogConfig
  /** Default: a kill, which keeps every operation before it, and a power loss. */
  kinds?: readonly CrashKind[]
  prepare(rig: Rig): Promise<unknown>
  /** The work that the crash interrupts. */
  act(rig: Rig): Promise<unknown>
  /** Runs between the crash and the next start. */
  afterCrash?(rig: Rig): void
  /** Runs after the next start. */
  check(rig: Rig): Promise<void>
}

function atEveryCrash(
  title: string,
  { config, kinds = ['kill', 'power-loss'], prepare, act, afterCrash, check }: Interrupted
): void {
  for (const kind of kinds) {
    test(`${title} (a ${kind} at every file operation)`, async () => {
      let isDone = false
      for (let operation = 1; !isDone && operation < OPERATIONS_MAX; operation++) {
        await simulate({ seed: `${title}-${operation}` }, async (sim) => {
          const rig = new Rig(sim, config)
          await sim.complete(prepare(rig))
          rig.node.crashAtEffect(operation, kind)
          act(rig).then(
            () => {
              isDone = true
            },
            (error: unknown) => rig.node.isAlive && sim.fail(error)
          )
          await sim.run({ until: () => isDone || !rig.node.isAlive, maxVirtualMs: 60_000 })
          rig.node.crash(kind)
          afterCrash?.(rig)
          await sim.complete(rig.open().then(() => check(rig)))
        })
      }
      assert.ok(isDone, 'every operation had its crash')
    })
  }
}

function withRig(title: string, sweep: { seeds: number }, run: (rig: Rig) => Promise<void>): void {
  sweepSeeds(title, sweep, (sim) => sim.complete(run(new Rig(sim, PLAIN))))
}

async function assertNoHole({ log }: Rig): Promise<void> {
  assert.deepEqual(await values(log), WRITTEN.slice(0, log.logEndOffset))
}

async function damageAndKill(rig: Rig): Promise<void> {
  await rig.fill()
  await rig.remove('/a/recovery-point-offset-checkpoint')
  rig.flipBit()
  rig.node.crash('kill')
}

atEveryCrash('the recovery of a compacted log with a damaged segment leaves no hole', {
  config: COMPACTED,
  prepare: damageAndKill,
  act: (rig) => rig.open(),
  check: async ({ log }) => assert.deepEqual([await values(log), log.logEndOffset], [['0'], 1])
})

atEveryCrash('a recovery removes the newest segment first, because the next one may not read the same damage', {
  kinds: ['kill'],
  config: COMPACTED,
  prepare: damageAndKill,
  act: (rig) => rig.open(),
  afterCrash: (rig) => rig.flipBit(),
  check: assertNoHole
})

withRig(
  'a recovery below the recovery point leaves an aborted transaction aborted after a power loss',
  { seeds: 10 },
  async (rig) => {
    await rig.create()
    append(rig.log, batchOf(['aborted'], TRANSACTION))
    appendMarker(rig.log, { ...TRANSACTION, isAbort: true })
    rig.log.roll(NOW)
    await rig.log.state.activeSegment.file.create()
    await rig.manager.shutdown({ clean: true })
    // Without its epochs the log reads the last segment with records again, and writes its indexes anew.
    await rig.remove(`${FOLDER}/leader-epoch-checkpoint`)
    await rig.open()
    // The kernel may write the new file of epochs before the indexes.
    const { disk } = rig.node.world
    await (await disk.open(`${FOLDER}/leader-epoch-checkpoint`, 'write')).sync()
    await disk.syncDir(FOLDER)
    await rig.crashAndOpen('power-loss')
    assert.equal((await rig.log.abortedTransactions(0, 2)).length, 1)
  }
)

atEveryCrash('records that follow an interrupted truncation are checked after a power loss', {
  kinds: ['power-loss'],
  config: PLAIN,
  prepare: (rig) => rig.fill(),
  act: ({ log }) => log.truncateTo(1),
  check: async (rig) => {
    const end = rig.log.logEndOffset
    await rig.add(WRITTEN.slice(end))
    await rig.crashAndOpen('power-loss')
    await assertNoHole(rig)
  }
})

atEveryCrash('a log that starts anew keeps no transaction and no epoch of its old records', {
  config: PLAIN,
  prepare: async (rig) => {
    await rig.create()
    append(rig.log, batchOf(['open'], TRANSACTION))
    rig.log.roll(NOW)
    await rig.log.flush()
  },
  act: ({ log }) => log.truncateFullyAndStartAt(50),
  check: async ({ log }) => {
    if (log.logEndOffset !== 1) assert.deepEqual([log.activeProducers(), log.leaderEpochs], [[], []])
  }
})

withRig('a log that starts anew below its old start keeps its new records', { seeds: 1 }, async (rig) => {
  await rig.fill()
  await rig.deleteBelow(7)
  await rig.log.truncateFullyAndStartAt(2)
  await rig.add(['2', '3'])
  await rig.crashAndOpen('kill')
  assert.deepEqual(await values(rig.log), ['2', '3'])
})

atEveryCrash('records that replace truncated ones do not count as cleaned', {
  kinds: ['kill'],
  config: COMPACTED,
  prepare: async (rig) => {
    await rig.fill()
    await new Cleaner(rig.manager).runOnce()
    assert.equal(rig.log.state.cleanedOffset, 6)
  },
  act: ({ log }) => log.truncateTo(1),
  check: async (rig) => {
    const end = rig.log.logEndOffset
    await rig.add(WRITTEN.slice(end))
    await rig.crashAndOpen('kill')
    assert.ok(
      rig.log.state.cleanedOffset <= end,
      `${rig.log.state.cleanedOffset} is cleaned, but the records from ${end} on are new`
    )
  }
})

withRig('deleted records stay deleted when a power loss brings their segments back', { seeds: 10 }, async (rig) => {
  await rig.fill()
  await rig.deleteBelow(4)
  await deleteOldSegments(rig.log)
  await writeLogStartOffsets(rig.log.directory)
  await rig.crashAndOpen('power-loss')
  assert.deepEqual(await values(rig.log), WRITTEN.slice(4))
})

atEveryCrash('the folder of a deleted log does not return with a part of its segments', {
  kinds: ['power-loss'],
  config: PLAIN,
  prepare: (rig) => rig.fill(),
  act: async ({ manager, node }) => {
    await manager.delete(TP)
    await new Promise<void>((resolve) => node.world.timers.schedule(100, resolve))
  },
  check: async ({ log }) => log && assert.deepEqual(await values(log), WRITTEN)
})

atEveryCrash('deleted records stay deleted when their log moves', {
  kinds: ['kill'],
  config: PLAIN,
  prepare: async (rig) => {
    await rig.create()
    append(rig.log, batchOf(WRITTEN))
    await settle(rig.log)
    await rig.log.flush()
    await rig.deleteBelow(5)
  },
  act: async ({ manager, log, node }) => {
    const { directory } = log
    const checkpoint = (): void =>
      void writeLogStartOffsets(directory).then(() => node.isAlive && directory.logs.has(log) && checkpoint())
    checkpoint()
    await manager.move(TP, '/b')
    await manager.whenMoved(TP)
  },
  check: async ({ manager, log }) => {
    await manager.whenMoved(TP)
    assert.deepEqual(await values(log), WRITTEN.slice(5))
  }
})

for (const kind of ['kill', 'power-loss'] as const) {
  sweepSeeds(
    `records that are deleted in the last step of a move stay deleted after a ${kind}`,
    { seeds: 3 },
    async (sim) => {
      const rig = new Rig(sim, PLAIN)
      await sim.complete(rig.fill())
      const { manager, log } = rig
      // Both directories keep the log until its old folder is renamed, which never ends here.
      const { disk } = manager.node.world
      const rename = disk.rename.bind(disk)
      disk.rename = (from, to) => (from === FOLDER ? new Promise(() => undefined) : rename(from, to))
      await sim.complete(manager.move(TP, '/b'))
      await sim.run({ until: () => log.directory.path === '/b' })
      await sim.complete(rig.deleteBelow(5))
      await sim.complete(rig.crashAndOpen(kind))
      await sim.complete(rig.manager.whenMoved(TP))
      assert.equal(rig.log.directory.path, '/b')
      assert.deepEqual(await sim.complete(values(rig.log)), WRITTEN.slice(5))
    }
  )
}

withRig('a log does not move to a directory that has no room for its start offset', { seeds: 1 }, async (rig) => {
  await rig.create()
  append(rig.log, batchOf(WRITTEN))
  await settle(rig.log)
  await rig.deleteBelow(5)
  rig.node.storage.failNext({ operation: 'write', path: /^\/b\/log-start-offset/, code: 'ENOSPC' })
  await rig.manager.move(TP, '/b')
  await rig.manager.whenMoved(TP)
  const { path } = rig.log
  await rig.crashAndOpen('kill')
  await rig.manager.whenMoved(TP)
  assert.deepEqual(path, FOLDER)
  assert.deepEqual(await values(rig.log), WRITTEN.slice(5))
})

withRig('a move that fails on a full disk removes its copy, and can be requested again', { seeds: 3 }, async (rig) => {
  await rig.fill()
  const inTarget = (): string[] => rig.node.storage.list().filter((path) => /^\/b\/topic-0[^/]*\/$/.test(path))
  rig.node.storage.failNext({ operation: 'write', path: /-future\/\d+\.log$/, code: 'ENOSPC' })
  await rig.manager.move(TP, '/b')
  await rig.manager.whenMoved(TP)
  assert.deepEqual(rig.log.path, FOLDER)
  assert.deepEqual(inTarget(), [])
  rig.manager.liveDirectories[1].setWritable()
  await rig.manager.move(TP, '/b')
  await rig.manager.whenMoved(TP)
  assert.deepEqual(inTarget(), ['/b/topic-0/'])
  assert.deepEqual(await values(rig.log), WRITTEN)
})

sweepSeeds('a move does not continue with records that its log has replaced', { seeds: 1 }, async (sim) => {
  const rig = new Rig(sim, PLAIN)
  await sim.complete(rig.fill())
  rig.manager.updateSettings({ moveMaxBytesPerSecond: 100 })
  await sim.complete(rig.manager.move(TP, '/b'))
  const [future] = rig.manager.futures()
  await sim.run({ until: () => future.state.writtenOffset >= 4 })
  const run = async (): Promise<void> => {
    await rig.log.truncateTo(1)
    await rig.add(['b', 'c', 'd', 'e', 'f', 'g', 'h'], { leaderEpoch: 1 })
    assert.ok(future.logEndOffset >= 4, 'the throttled move has not noticed the truncation')
    await rig.crashAndOpen('kill')
    await rig.manager.whenMoved(TP)
    assert.equal(rig.log.directory.path, '/b')
    assert.equal((await values(rig.log)).join(''), '0bcdefgh')
  }
  await sim.complete(run())
})

// Apache Kafka replaces one segment by several when its offsets overflow an index, and renames the newest of them
// first.
for (const [step, firstHalf] of [
  ['between two segments', ['.log.cleaned']],
  ['between the files of a segment', ['.log.swap', '.index.cleaned']]
] as const) {
  atEveryCrash(`a split that Apache Kafka left ${step} is undone`, {
    kinds: ['kill'],
    config: COMPACTED,
    prepare: async (rig) => {
      await rig.fill()
      const { disk } = rig.node.world
      const whole = await disk.readFile(`${FOLDER}/${offsetName(0)}.log`)
      const half = whole.length / 2
      for (const suffix of firstHalf)
        await disk.writeFileAtomic(
          `${FOLDER}/${offsetName(0)}${suffix}`,
          whole.subarray(0, suffix.startsWith('.log') ? half : 0)
        )
      await disk.writeFileAtomic(`${FOLDER}/${offsetName(1)}.log.swap`, whole.subarray(half))
      rig.node.crash('kill')
    },
    act: (rig) => rig.open(),
    check: async ({ log }) => {
      assert.deepEqual(await values(log), WRITTEN)
      assert.equal(log.state.segments.length, 4)
    }
  })
}
