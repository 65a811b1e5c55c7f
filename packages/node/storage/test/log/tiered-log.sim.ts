// No recovery can read the records that are only in the remote store, so their producers and epochs must survive a
// power loss on their own.
import assert from 'node:assert/strict'
import { sweepSeeds } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { recoverLocalEpochs } from '../../src/log/log-tier.ts'
import type { PartitionLog } from '../../src/log/partition-log.ts'
import { deleteOldSegments } from '../../src/log/retention.ts'
import { formatProducerSnapshot } from '../../src/producers/producer-snapshot.ts'
import { append, batchOf, createLog, logConfig, NOW, openManager, settle } from '../support.ts'

const TOPIC_PARTITION = { topic: 'topic', partition: 0 }
const tier = { isCopying: true, localRetentionMs: -1, localRetentionBytes: 1, copyLagMs: 0, copyLagBytes: -1 }
const config = logConfig({ tier, isRemoteStorageEnabled: true })

function deleteCopied(log: PartitionLog, endOffset: number, ageMs = 0): Promise<number> {
  const seenMs = log.node.world.clock.monotonicMs() - ageMs
  log.state.copied(endOffset)
  return deleteOldSegments(log, { copies: [{ startOffset: 0, endOffset, seenMs }] })
}

const history = ({ logStartOffset, localLogStartOffset, state }: PartitionLog) => ({
  logStartOffset,
  localLogStartOffset,
  firstEpoch: state.epochs.epochForOffset(logStartOffset),
  lastSequence: state.producers.entry(5)?.batches[0].lastSequence
})

sweepSeeds(
  'the history of deleted local segments survives a power loss',
  { seeds: 24, seedsOnAnySystem: 24 },
  async (sim) => {
    const node = sim.node('a')
    const log = await sim.complete(createLog(await sim.complete(openManager(node.world, { config })), config))
    const timestamp = node.world.clock.now()
    append(log, batchOf(['a', 'b'], { producerId: 5, producerEpoch: 0, baseSequence: 0, timestamp }), timestamp)
    log.roll(NOW)
    append(log, batchOf(['c']))
    await sim.complete(settle(log))
    assert.equal(await sim.complete(deleteCopied(log, 2)), 1)
    log.assignEpoch(log.latestEpoch + 1, log.logEndOffset)
    await sim.complete(settle(log))
    // This makes the deletion durable on every system. Windows cannot sync a folder, and may bring the segment back.
    await sim.complete(node.world.disk.writeFileAtomic(`${log.path}/synced`, Buffer.alloc(0)))
    node.crash('power-loss')
    const loaded = (await sim.complete(openManager(node.restart(), { config }))).get(TOPIC_PARTITION) ?? assert.fail()
    assert.deepEqual(history(loaded), { logStartOffset: 0, localLogStartOffset: 2, firstEpoch: 0, lastSequence: 1 })
  }
)

sweepSeeds('a log continues after remote records only with their whole history', { seeds: 60 }, async (sim) => {
  const node = sim.node('a')
  const log = await sim.complete(createLog(await sim.complete(openManager(node.world, { config })), config))
  append(log, batchOf(['old']))
  await sim.complete(log.flush())
  const timestamp = node.world.clock.now()
  const batches = [{ lastSequence: 9, lastOffset: 60, offsetDelta: 0, timestamp }]
  const producer = { producerId: 5, producerEpoch: 0, coordinatorEpoch: -1, currentTxnFirstOffset: -1 }
  const producerSnapshot = formatProducerSnapshot([{ ...producer, lastTimestamp: timestamp, batches }], 1)
  const epochs = [2, 4].map((epoch) => ({ epoch, startOffset: 15 * (epoch - 2) }))
  let isDone = false
  void log.truncateFullyAndStartAt(100, { logStartOffset: 10, epochs, producerSnapshot }).then(() => (isDone = true))
  let steps = sim.prng.below(30)
  await sim.run({ until: () => isDone || steps-- === 0 })
  node.crash(sim.prng.pick(['kill', 'power-loss']))
  const loaded = (await sim.complete(openManager(node.restart(), { config }))).get(TOPIC_PARTITION) ?? assert.fail()
  if (isDone || loaded.logEndOffset === 100)
    assert.deepEqual(history(loaded), { logStartOffset: 10, localLogStartOffset: 100, firstEpoch: 2, lastSequence: 9 })
  else assert.ok(loaded.logEndOffset <= 10 && loaded.state.producers.size === 0)
})

sweepSeeds('no truncation gives up the remote records', { seeds: 1 }, async (sim) => {
  const log = await sim.complete(createLog(await sim.complete(openManager(sim.node('a').world, { config })), config))
  const timestamp = log.node.world.clock.now()
  append(log, batchOf(['a', 'b'], { producerId: 5, producerEpoch: 0, baseSequence: 0, timestamp }), timestamp)
  log.roll(NOW)
  append(log, batchOf(['c']))
  await sim.complete(settle(log))
  await sim.complete(deleteCopied(log, 2))
  await sim.complete(log.truncateTo(2))
  assert.deepEqual(history(log), { logStartOffset: 0, localLogStartOffset: 2, firstEpoch: 0, lastSequence: 1 })
  await sim.complete(log.truncateTo(1))
  assert.equal(log.logStartOffset, 0)
  assert.equal(log.logEndOffset, 0)
  assert.equal(log.state.copiedEndOffset, 0)
})

/** Segments at offsets 0 to 3, each in its own leader epoch. The first has a transaction that stays open. */
async function withFourSegments(sim: Simulation) {
  const node = sim.node('a')
  const log = await sim.complete(createLog(await sim.complete(openManager(node.world, { config })), config))
  const timestamp = node.world.clock.now()
  const transactional = { producerId: 5, producerEpoch: 0, baseSequence: 0, isTransactional: true, timestamp }
  for (let leaderEpoch = 0; leaderEpoch < 4; leaderEpoch++) {
    log.roll(timestamp)
    const batch = batchOf(['a'], leaderEpoch === 0 ? transactional : {})
    assert.equal(log.append(batch, { origin: 'coordinator', now: timestamp, leaderEpoch }).errorCode, 0)
  }
  await sim.complete(settle(log))
  await sim.complete(log.flush())
  /** Crashes at a random step of `work`, and loads the log again. */
  const crashDuring = async (work: Promise<unknown>): Promise<PartitionLog> => {
    let isDone = false
    void work.then(() => (isDone = true))
    let steps = sim.prng.below(120)
    await sim.run({ until: () => isDone || steps-- === 0 })
    node.crash(sim.prng.pick(['kill', 'power-loss', 'power-loss']))
    return (await sim.complete(openManager(node.restart(), { config }))).get(TOPIC_PARTITION) ?? assert.fail()
  }
  return { log, crashDuring }
}

sweepSeeds(
  'a crash during the deletion of local segments loses no open transaction',
  { seeds: 60, seedsOnAnySystem: 20 },
  async (sim) => {
    const { log, crashDuring } = await withFourSegments(sim)
    const loaded = await crashDuring(deleteCopied(log, 3))
    assert.equal(loaded.state.producers.entry(5)?.currentTxnFirstOffset, 0)
  }
)

sweepSeeds('a crash that undoes DeleteRecords leaves the records and their epochs', { seeds: 30 }, async (sim) => {
  const { log, crashDuring } = await withFourSegments(sim)
  assert.ok(log.advanceLogStartOffset(2))
  const { logStartOffset, localLogStartOffset, state } = await crashDuring(deleteOldSegments(log))
  assert.equal(localLogStartOffset, logStartOffset)
  assert.equal(state.epochs.epochForOffset(logStartOffset), logStartOffset)
})

sweepSeeds('DeleteRecords frees a full disk, and its start offset survives a crash', { seeds: 3 }, async (sim) => {
  const { log, crashDuring } = await withFourSegments(sim)
  const { storage } = sim.node('a')
  storage.conditions.capacityBytes = storage.image.usedBytes()
  assert.ok(log.advanceLogStartOffset(2))
  await sim.complete(log.whenIdle())
  await sim.complete(deleteOldSegments(log).catch(() => undefined))
  assert.equal(log.state.segments.length, 2)
  storage.conditions.capacityBytes = Infinity
  assert.equal((await crashDuring(Promise.resolve())).logStartOffset, 2)
})

sweepSeeds('a listed copy frees no segment without fresh evidence', { seeds: 1 }, async (sim) => {
  const { log } = await withFourSegments(sim)
  assert.equal(await sim.complete(deleteCopied(log, 3, 61_000)), 0)
  assert.equal(await sim.complete(deleteOldSegments(log)), 0)
  assert.equal(await sim.complete(deleteCopied(log, 3)), 3)
})

sweepSeeds('one round of the retention deletes all copied segments', { seeds: 1 }, async (sim) => {
  const { log } = await withFourSegments(sim)
  while (log.logEndOffset < 40) {
    log.roll(NOW)
    append(log, batchOf(['a']))
  }
  await sim.complete(settle(log))
  assert.equal(await sim.complete(deleteCopied(log, 39)), 39)
})

sweepSeeds('the recovery of local epochs does not pass for done during a truncation', { seeds: 1 }, async (sim) => {
  const { log } = await withFourSegments(sim)
  log.replaceEpochs(log.leaderEpochs.slice(1))
  const recovery = recoverLocalEpochs(log).catch(() => log.whenIdle().then(() => recoverLocalEpochs(log)))
  await sim.complete(Promise.all([log.truncateTo(3), recovery]))
  assert.equal(log.state.epochs.epochForOffset(0), 0)
})
