// A log treats a producer's batches in the same way before and after a restart.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, readBatchHeader, setBaseOffset } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { writeRecoveryPoints } from '../../src/directory/directory-files.ts'
import type { LogConfig } from '../../src/log/log-config.ts'
import type { PartitionLog } from '../../src/log/partition-log.ts'
import { NO_SUCCESSORS } from '../../src/log/removals.ts'
import { deleteOldSegments } from '../../src/log/retention.ts'
import { findStoredBatch } from '../../src/producers/batch-search.ts'
import { append, batchOf, clockedWorld, createLog, logConfig, NOW, openManager, settle } from '../support.ts'

const LONG_AGO = NOW - 90 * 86_400_000
const STOPS = ['none', 'clean', 'crash'] as const

const sequenced = (baseSequence: number, { isTransactional = false } = {}): Buffer =>
  batchOf([{ key: 'k', value: 'v' }], {
    producerId: 1,
    producerEpoch: 0,
    baseSequence,
    isTransactional,
    timestamp: LONG_AGO,
    partitionLeaderEpoch: 0
  })

const send = (log: PartitionLog, batch: Buffer) => log.append(batch, { origin: 'client', leaderEpoch: 0, now: NOW })

/** Appends a batch without a producer at `offset`, as a follower that catches up does. */
function copyAt(log: PartitionLog, offset: number): void {
  const batch = batchOf([{ key: 'k', value: 'w' }], { partitionLeaderEpoch: 0 })
  setBaseOffset(batch, 0, offset)
  assert.equal(log.append(batch, { origin: 'replication', isBacklog: true, leaderEpoch: 0, now: NOW }).errorCode, 0)
}

async function open(config: LogConfig, world: World = clockedWorld().world) {
  let manager = await openManager(world, { config })
  const node = {
    log: await createLog(manager, config),
    async restart(stop: (typeof STOPS)[number]): Promise<void> {
      await settle(node.log)
      await node.log.flush()
      await node.log.directory.keepLogStarts()
      if (stop !== 'none') {
        await manager.shutdown({ clean: stop === 'clean' })
        manager = await openManager(world, { config })
        node.log = manager.get(node.log.topicPartition) ?? assert.fail()
      }
    },
    [Symbol.asyncDispose]: () => manager.shutdown({ clean: true })
  }
  return node
}

for (const stop of STOPS) {
  for (const isRolled of [false, true]) {
    test(`the retry of a deleted batch is recognized (stop: ${stop}, rolled: ${isRolled})`, async () => {
      await using node = await open(logConfig())
      append(node.log, sequenced(0))
      if (isRolled) node.log.roll(NOW)
      await settle(node.log)
      node.log.advanceLogStartOffset(1)

      // The first startup must keep the files that the second one needs.
      for (let count = 0; count < 2; count++) {
        await node.restart(stop)
        assert.equal(node.log.logStartOffset, 1)
        assert.partialDeepStrictEqual(send(node.log, sequenced(0)), { duplicate: true, baseOffset: 0 })
      }
    })
  }

  test(`a producer is known after its segments were deleted (stop: ${stop})`, async () => {
    await using node = await open(logConfig())
    append(node.log, sequenced(0))
    node.log.roll(NOW)
    append(node.log, batchOf(['other']))
    await settle(node.log)
    node.log.advanceLogStartOffset(1)
    await deleteOldSegments(node.log)

    for (let count = 0; count < 2; count++) {
      await node.restart(stop)
      assert.equal(node.log.state.segments[0].baseOffset, 1)
      assert.partialDeepStrictEqual(send(node.log, sequenced(0)), { duplicate: true, baseOffset: 0 })
    }
  })

  test(`the original of a late retry is found below the log start (stop: ${stop})`, async () => {
    await using node = await open(logConfig())
    for (let sequence = 0; sequence < 8; sequence++) append(node.log, sequenced(sequence))
    await settle(node.log)
    node.log.advanceLogStartOffset(4)
    await node.restart(stop)

    const wanted = node.log.state.producers.locateForgotten(readBatchHeader(sequenced(1))) ?? assert.fail()
    assert.equal((await findStoredBatch(node.log, wanted))?.baseOffset, 1)
    assert.equal((await node.log.read(1, { maxBytes: 1000 })).errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
  })

  test(`a log that has seen all batches of a producer rejects a gap in its sequence (stop: ${stop})`, async () => {
    await using node = await open(logConfig({ isCompact: true }))
    append(node.log, sequenced(0))
    for (let offset = 1; offset < 10; offset++) copyAt(node.log, offset)
    await node.log.saveCompaction(() => ({ successors: { ...NO_SUCCESSORS, endOffset: 10 } }))
    await node.restart(stop)

    assert.equal(send(node.log, sequenced(2)).errorCode, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
  })

  test(`a log that was copied with gaps accepts a sequence that they explain (stop: ${stop})`, async () => {
    await using node = await open(logConfig({ isCompact: true }))
    append(node.log, sequenced(0))
    await node.log.saveCompaction(() => ({ successors: { ...NO_SUCCESSORS, endOffset: 10 } }))
    copyAt(node.log, 9)
    await node.restart(stop)
    await node.log.saveCompaction(() => ({}))
    await node.restart(stop)

    assert.equal(send(node.log, sequenced(2)).errorCode, ErrorCode.NONE)
  })
}

test('a truncation keeps the producers of deleted batches', async () => {
  await using node = await open(logConfig())
  append(node.log, sequenced(0))
  await settle(node.log)
  node.log.advanceLogStartOffset(1)
  append(node.log, batchOf(['uncommitted'], { timestamp: LONG_AGO }))
  await node.log.flush()
  await node.log.truncateTo(1)

  assert.partialDeepStrictEqual(send(node.log, sequenced(0)), { duplicate: true, baseOffset: 0 })
})

test('a transaction whose marker may be missing below the log start is not reopened', async () => {
  await using node = await open(logConfig({ isCompact: true }))
  append(node.log, sequenced(0, { isTransactional: true }))
  copyAt(node.log, 2)
  await settle(node.log)
  node.log.advanceLogStartOffset(2)
  await node.restart('crash')

  assert.deepEqual(node.log.state.producers.ongoingTxns, [])
})

for (const valueBytes of [10_000, 550_000]) {
  test(`startup after a crash reads batches of ${valueBytes} bytes once`, async () => {
    const { world } = clockedWorld()
    const openFile = world.disk.open.bind(world.disk)
    let readBytes = 0
    world.disk.open = async (path, mode) => {
      const file = await openFile(path, mode)
      const read = file.read.bind(file)
      file.read = async (...range) => {
        const count = await read(...range)
        readBytes += count
        return count
      }
      return file
    }

    const config = logConfig()
    let manager = await openManager(world, { config })
    const log = await createLog(manager, config)
    const fill = () => {
      for (let bytes = 0; bytes < 4e6; bytes += valueBytes) append(log, batchOf(['x'.repeat(valueBytes)]))
    }
    fill()
    log.roll(NOW)
    await log.whenIdle()
    await writeRecoveryPoints(log.directory)
    fill()
    await settle(log)
    const { sizeInBytes, logEndOffset } = log
    await manager.shutdown({ clean: false })

    readBytes = 0
    manager = await openManager(world, { config })
    const share = readBytes / sizeInBytes
    assert.equal(manager.get(log.topicPartition)?.logEndOffset, logEndOffset)
    await manager.shutdown({ clean: true })
    assert.ok(share > 0.4 && share < 1.1, `the log was read ${share} times`)
  })
}
