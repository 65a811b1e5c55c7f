// Consumers read while a log is truncated, so its last stable offset must be right after every step of the truncation.
import assert from 'node:assert/strict'
import { sweepSeeds } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { formatProducerSnapshot } from '../../src/producers/producer-snapshot.ts'
import { append, appendMarker, batchOf, createLog, logConfig, NOW, openManager, settle } from '../support.ts'

async function start(sim: Simulation, config = logConfig()) {
  const { world } = sim.node('a')
  const manager = await sim.complete(openManager(world, { config }))
  const log = await sim.complete(createLog(manager, config))
  return { manager, log, timestamp: world.clock.now() }
}

sweepSeeds('a truncation never shows an open transaction', { seeds: 4 }, async (sim, seed) => {
  const { log } = await start(sim)
  append(log, batchOf(['plain']))
  append(log, batchOf(['open'], { producerId: 5, producerEpoch: 0, baseSequence: 0, isTransactional: true }))
  for (let offset = 2; offset < 10; offset++) {
    if (offset === 4 && seed % 2 === 0) log.roll(NOW)
    append(log, batchOf(['later']))
  }
  await sim.complete(settle(log))
  sim.addInvariant('R1', () => assert.equal(log.lastStableOffset, 1))
  await sim.complete(log.truncateTo(7))
  assert.equal(log.highWatermark, 7)
  assert.equal(log.lastStableOffset, 1)
})

sweepSeeds(
  'a log that continues after remote records never shows their open transaction',
  { seeds: 1 },
  async (sim) => {
    const tier = { isCopying: true, localRetentionMs: -1, localRetentionBytes: 1, copyLagMs: 0, copyLagBytes: -1 }
    const { log, timestamp } = await start(sim, logConfig({ tier, isRemoteStorageEnabled: true }))
    const batches = [{ lastSequence: 0, lastOffset: 60, offsetDelta: 0, timestamp }]
    const producer = { producerId: 5, producerEpoch: 0, coordinatorEpoch: -1, currentTxnFirstOffset: 60 }
    const producerSnapshot = formatProducerSnapshot([{ ...producer, lastTimestamp: timestamp, batches }], 1)
    sim.addInvariant('R1', () => assert.ok(log.lastStableOffset <= 60))
    const history = { logStartOffset: 10, epochs: [{ epoch: 2, startOffset: 0 }], producerSnapshot }
    await sim.complete(log.truncateFullyAndStartAt(100, history))
    assert.equal(log.highWatermark, 100)
    assert.equal(log.lastStableOffset, 60)
  }
)

sweepSeeds(
  'a truncation below the high watermark never shows a transaction whose marker it removes',
  { seeds: 2 },
  async (sim, seed) => {
    const { log } = await start(sim)
    const producer = { producerId: 5, producerEpoch: 0 }
    append(log, batchOf(['plain']))
    append(log, batchOf(['aborted'], { ...producer, baseSequence: 0, isTransactional: true }))
    if (seed % 2 === 0) log.roll(NOW)
    append(log, batchOf(['later']))
    appendMarker(log, { ...producer, isAbort: true })
    await sim.complete(settle(log))
    assert.equal(log.lastStableOffset, 4)
    sim.addInvariant('R1', () => assert.ok(log.lastStableOffset === 1 || log.logEndOffset === 4))
    await sim.complete(log.truncateTo(2))
    assert.equal(log.highWatermark, 2)
    assert.equal(log.lastStableOffset, 1)
  }
)

sweepSeeds(
  'a truncation after a restart never shows a transaction whose uncommitted marker it removes',
  { seeds: 1 },
  async (sim) => {
    const { manager: first, log: stopped } = await start(sim)
    const producer = { producerId: 5, producerEpoch: 0 }
    append(stopped, batchOf(['plain']))
    append(stopped, batchOf(['aborted'], { ...producer, baseSequence: 0, isTransactional: true }))
    stopped.roll(NOW)
    append(stopped, batchOf(['later']))
    appendMarker(stopped, { ...producer, isAbort: true })
    await sim.complete(first.shutdown({ clean: true }))
    const node = sim.node('a')
    node.crash('kill')
    const manager = await sim.complete(openManager(node.restart(), { config: stopped.config }))
    const log = manager.get(stopped.topicPartition) ?? assert.fail()
    log.updateHighWatermark(2)
    sim.addInvariant('R1', () => assert.ok(log.lastStableOffset === 1 || log.logEndOffset === 4))
    await sim.complete(log.truncateTo(2))
  }
)
