// A marker or checkpoint is written only after everything that it vouches for is durable, including names. Each step of
// the table ends with a clean stop, and the power fails before each disk call and after the last. The log that startup
// then finds must agree with its own batches: in its aborted transactions, leader epochs, timestamps and producers.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Prng } from '@odradek/base'
import { iterateBatches, type RecordBatch } from '@odradek/protocol'
import { simulate } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import type { SimNode } from '@odradek/world/sim'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import { writeHighWatermarks, writeRecoveryPoints } from '../../src/directory/directory-files.ts'
import type { LogConfig } from '../../src/log/log-config.ts'
import type { PartitionLog } from '../../src/log/partition-log.ts'
import { deleteOldSegments } from '../../src/log/retention.ts'
import type { LogManager } from '../../src/manager/log-manager.ts'
import { parseEndTxnMarker } from '../../src/producers/control-record.ts'
import { appendMarker, batchOf, createLog, logConfig, NOW, openManager, settle } from '../support.ts'

const TP = { topic: 'topic', partition: 0 }
const IDEMPOTENT = { producerId: 8, producerEpoch: 0, baseSequence: 0 }
/** By default, the power fails before every few calls of a step. `SEEDS` tries all of them, and random losses too. */
const IS_THOROUGH = process.env.SEEDS !== undefined

interface Scene {
  manager: LogManager
  log: PartitionLog
  /** The records below these offsets must survive, and were committed. */
  readonly known: { syncedOffset: number; committedOffset: number }
}

function write(log: PartitionLog, options = {}): void {
  const leaderEpoch = log.leaderEpochs.at(-1)?.epoch ?? 0
  const batch = batchOf([{ key: 'k', value: 'v' }], { timestamp: NOW + log.logEndOffset, ...options })
  assert.equal(log.append(batch, { origin: 'client', leaderEpoch, now: NOW }).errorCode, 0)
}

function writeAborted(log: PartitionLog): void {
  const producer = { producerId: 100 + log.logEndOffset, producerEpoch: 0 }
  write(log, { ...producer, baseSequence: 0, isTransactional: true })
  appendMarker(log, { ...producer, isAbort: true, leaderEpoch: log.leaderEpochs.at(-1)?.epoch })
}

async function sync({ log, known }: Scene): Promise<void> {
  known.committedOffset = log.logEndOffset
  await settle(log)
  await log.flush()
  known.syncedOffset = log.logEndOffset
}

/** Three segments of three offsets, each with its own epoch. The first two have an aborted transaction. */
async function fill(scene: Scene): Promise<void> {
  const { log } = scene
  write(log, IDEMPOTENT)
  writeAborted(log)
  for (const epoch of [1, 2]) {
    log.roll(NOW)
    log.assignEpoch(epoch, log.logEndOffset)
    write(log)
    if (epoch === 1) writeAborted(log)
  }
  write(log)
  write(log)
  await sync(scene)
  await log.completeActiveFiles()
  await writeRecoveryPoints(log.directory)
}

interface Step {
  readonly config?: Partial<LogConfig>
  /** Runs before the power can fail. A node that it kills is started again. */
  prepare?(scene: Scene, node: SimNode): Promise<unknown>
  run?(scene: Scene): Promise<unknown>
  /** The high watermark after a complete stop; by default, the committed offset. */
  readonly highWatermark?: number
}

const abortAndSync = (scene: Scene): Promise<void> => {
  writeAborted(scene.log)
  return sync(scene)
}

const STEPS: Record<string, Step> = {
  'the first abort of a segment': { run: abortAndSync },
  'a roll after the last sync': {
    async run(scene) {
      await abortAndSync(scene)
      scene.log.roll(NOW)
      await writeRecoveryPoints(scene.log.directory)
    }
  },
  'a new leader epoch': { run: async ({ log }) => log.assignEpoch(3, log.logEndOffset) },
  'a truncation': {
    async run({ log, known }) {
      known.syncedOffset = 5
      await log.truncateTo(5)
    },
    highWatermark: 5
  },
  'the retention of old segments': {
    config: { fileDeleteDelayMs: 0 },
    async run({ log }) {
      log.advanceLogStartOffset(6)
      await deleteOldSegments(log)
    }
  },
  'the retention of segments above the checkpointed recovery point': {
    config: { fileDeleteDelayMs: 0 },
    async prepare(scene) {
      for (let count = 0; count < 2; count++) {
        scene.log.roll(NOW)
        write(scene.log)
      }
      await sync(scene)
    },
    async run({ log }) {
      log.advanceLogStartOffset(log.state.activeSegment.baseOffset)
      await deleteOldSegments(log)
    }
  },
  'a roll while retention waits for its turn': {
    config: { retentionBytes: 1, fileDeleteDelayMs: 0 },
    async run({ log }) {
      const { promise, resolve } = Promise.withResolvers<void>()
      void log.runTask(() => promise)
      const deleted = deleteOldSegments(log)
      await new Promise<void>((resolve) => log.node.world.timers.schedule(1, resolve))
      log.roll(NOW)
      write(log)
      resolve()
      await deleted
    }
  },
  'the retention of all segments': {
    config: { retentionMs: 1, fileDeleteDelayMs: 0 },
    run: ({ log }) => deleteOldSegments(log)
  },
  'a compaction': {
    config: { isCompact: true, isDelete: false, minCleanableDirtyRatio: 0, fileDeleteDelayMs: 0 },
    run: ({ manager }) => new Cleaner(manager).runOnce()
  },
  'a move to another directory': {
    run: ({ manager }) => manager.move(TP, '/b').then(() => manager.whenMoved(TP))
  },
  'a startup after a kill': {
    async prepare(scene, node) {
      await abortAndSync(scene)
      await writeRecoveryPoints(scene.log.directory)
      await writeHighWatermarks(scene.log.directory)
      node.kill()
    }
  },
  'a startup that has lost the end of the log': {
    async prepare({ log, known }, node) {
      write(log)
      await settle(log)
      await writeHighWatermarks(log.directory)
      known.committedOffset = known.syncedOffset
      node.kill()
      loseUnsynced(node)
    },
    // These records are not committed, so the old high watermark must not apply to them.
    async run({ log, known }) {
      write(log)
      await log.flush()
      known.syncedOffset = log.logEndOffset
    }
  }
}

function loseUnsynced({ storage }: SimNode): void {
  storage.image.losePower(
    partial<Prng>({ pick: (choices) => choices[0], chance: () => false, below: () => 0 }),
    storage.conditions
  )
}

const LOSSES: Record<string, (node: SimNode) => void> = {
  'everything unsynced is lost': loseUnsynced,
  'new names are kept without their data': (node) => {
    const { image } = node.storage
    for (const path of node.storage.list()) if (path.endsWith('/')) image.syncFolder(path, image.nameMark())
    loseUnsynced(node)
  },
  ...(IS_THOROUGH && { 'random parts are lost': (node: SimNode) => node.storage.losePower() })
}

async function readBatches(log: PartitionLog): Promise<RecordBatch[]> {
  const batches: RecordBatch[] = []
  for (let offset = log.logStartOffset; offset < log.logEndOffset;) {
    const { buffers, nextOffset, errorCode } = await log.read(offset, { maxBytes: 1 << 20, minOneBatch: true })
    assert.equal(errorCode, 0)
    batches.push(...iterateBatches(Buffer.concat(buffers)))
    offset = nextOffset
  }
  return batches
}

async function check(log: PartitionLog | undefined, known: Scene['known']): Promise<void> {
  assert.ok(log !== undefined && log.logEndOffset >= known.syncedOffset, 'the synced records exist')
  assert.ok(log.highWatermark <= known.committedOffset, 'only committed records are below the high watermark')
  assert.equal(log.state.producers.entry(IDEMPOTENT.producerId)?.batches.length, 1, 'a retry is recognized')
  assert.deepEqual(log.damage.ranges, [])

  const batches = await readBatches(log)
  const aborted = await log.abortedTransactions(log.logStartOffset, log.logEndOffset)
  for (const batch of batches) {
    const { baseOffset, producerId, partitionLeaderEpoch } = batch
    const epoch: number | undefined = log.leaderEpochs.findLast(({ startOffset }) => startOffset <= baseOffset)?.epoch
    assert.equal(epoch, partitionLeaderEpoch, `the epoch of offset ${baseOffset}`)

    const isAborted = batches.some((each) => each.producerId === producerId && isAbortMarker(each))
    if (isAborted && !batch.isControl) {
      const isListed = aborted.some((txn) => txn.producerId === producerId)
      assert.ok(isListed, `offset ${baseOffset} is aborted`)
    }
  }

  const timestamps = batches.map(({ maxTimestamp }) => maxTimestamp)
  if (batches.length > 0) assert.equal((await log.offsetOfMaxTimestamp())?.timestamp, Math.max(...timestamps))
}

const isAbortMarker = (batch: RecordBatch): boolean =>
  batch.isControl && batch.count > 0 && parseEndTxnMarker(batch)?.isAbort === true

/** Returns true if the stop was complete before the power failed. */
async function cutPower(step: Step, call: number, lose: (node: SimNode) => void): Promise<boolean> {
  const options = { logDirs: ['/a', '/b'], config: logConfig({ indexIntervalBytes: 1, ...step.config }) }
  let isDone = false

  await simulate({ seed: `${process.env.SEEDS ?? ''}-${call}` }, async (sim) => {
    const node = sim.node('a')
    const manager = await sim.complete(openManager(node.world, options))
    const log = await sim.complete(createLog(manager, options.config))
    const scene: Scene = { manager, log, known: { syncedOffset: 0, committedOffset: 0 } }
    await sim.complete(fill(scene).then(() => step.prepare?.(scene, node)))

    const restarted = node.isAlive ? undefined : node.restart()
    const runAndStop = async (): Promise<void> => {
      if (restarted !== undefined) {
        scene.manager = await openManager(restarted, options)
        scene.log = scene.manager.get(TP) as PartitionLog
      }
      await step.run?.(scene)
      await scene.manager.shutdown({ clean: true })
      isDone = true
    }
    node.crashAtEffect(call, 'kill')
    runAndStop().catch((error: unknown) => node.isAlive && sim.fail(error))
    await sim.run({ until: () => isDone || !node.isAlive, maxVirtualMs: 20_000 })
    node.kill()
    lose(node)

    const found = (await sim.complete(openManager(node.restart(), options))).get(TP)
    await sim.complete(check(found, scene.known))
    if (isDone) assert.equal(found?.highWatermark, step.highWatermark ?? scene.known.committedOffset)
  })
  return isDone
}

for (const [title, step] of Object.entries(STEPS)) {
  test(`no power cut misleads the next startup during ${title} and a clean stop`, async () => {
    for (const [loss, lose] of Object.entries(LOSSES)) {
      for (let call = 1, isDone = false; !isDone; call += IS_THOROUGH ? 1 : 13) {
        assert.ok(call < 1000, 'the step ends')
        isDone = await cutPower(step, call, lose).catch((cause: unknown) => {
          throw new Error(`before call ${call}, ${loss}`, { cause })
        })
      }
    }
  })
}
