// A compacted topic becomes a tiered one while a replica is away. The replicas have compacted different parts, and the
// leader changes during the first uploads. Each broker must show a read_committed reader the keys of a plain model (O4).
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import { decodeControlRecords, decodeRecords, FetchRequest, FetchResponse, iterateBatches } from '@odradek/protocol'
import { SimulatedStore } from '@odradek/remote/sim'
import { sweepSeeds } from '@odradek/testkit'
import type { SimClient } from '@odradek/testkit/client'
import { apply, Writer } from '../cluster/copies/table-writer.ts'
import { ORDERS } from '../cluster/incident.ts'
import { SimCluster } from '../cluster/sim-cluster.ts'
import { TIERED_SETTINGS } from './requests.ts'
import { deleteRecords, TieredIncident, tieredIncident } from './tiered-incident.ts'

const DAY_MS = 86_400_000
const BROKERS = [1, 2, 3]

/** Reads as a read_committed consumer does. There is only one transactional producer. */
async function readTable(client: SimClient, startOffset: number, endOffset: number): Promise<Map<string, string>> {
  const table = new Map<string, string>()
  for (let fetchOffset = startOffset, emptyCount = 0; fetchOffset < endOffset;) {
    const topics = [{ topic: ORDERS, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1_000 }] }]
    const request = { maxWaitMs: 200, minBytes: 1, isolationLevel: 1, topics }
    const [fetched] = (await client.request(FetchRequest, FetchResponse, 12, request)).responses[0].partitions
    const batches = iterateBatches(fetched.records ?? Buffer.alloc(0))
    emptyCount = batches.length === 0 ? emptyCount + 1 : 0
    assert.ok(emptyCount < 20, `S1: offset ${fetchOffset} cannot be read`)

    let upcoming = fetched.abortedTransactions ?? []
    let isAborted = false
    for (const batch of batches) {
      isAborted ||= upcoming.some(({ firstOffset }) => firstOffset < batch.nextOffset)
      upcoming = upcoming.filter(({ firstOffset }) => firstOffset >= batch.nextOffset)
      fetchOffset = batch.nextOffset
      if (batch.count === 0) continue
      if (batch.isControl) isAborted &&= decodeControlRecords(batch)[0].record.type !== 'ABORT'
      else if (!batch.isTransactional || !isAborted)
        apply(
          table,
          decodeRecords(batch).map(({ key, value }) => [String(key), value && String(value)])
        )
    }
  }
  return table
}

async function assertSameTables(steps: TieredIncident, writer: Writer): Promise<void> {
  const { logStartOffset, logEndOffset } = (await steps.leader()).log
  for (const id of steps.state().isr) {
    await steps.until(() => steps.replica(id)?.log.lastStableOffset === logEndOffset)
    const table = await steps.ask(id, (client) => readTable(client, logStartOffset, logEndOffset))
    assert.deepEqual(table, writer.table, `O4: broker ${id} shows other keys than were committed`)
  }
}

async function writeMixed(writer: Writer, random: Prng, count: number): Promise<void> {
  for (let index = 0; index < count; index++) {
    const step = random.pick(['change', 'change', 'change', 'beginTransaction', 'endTransaction'] as const)
    await writer[step]()
    if (random.below(3) === 0) await writer.clean(1)
  }
}

sweepSeeds('tiering a compacted topic brings back no deleted key or aborted record', { seeds: 4 }, async (sim) => {
  const random = sim.prng.fork('policy')
  const store = new SimulatedStore(sim.prng.fork('store'))
  const settings = {
    ...TIERED_SETTINGS,
    'rlmm.config.remote.log.metadata.topic.min.isr': '1',
    'log.cleaner.backoff.ms': '200',
    'producer.id.expiration.ms': String(2 ** 31 - 1)
  }
  const cluster = await SimCluster.start(sim, { brokers: BROKERS.length, remoteStore: store, settings })
  await cluster.settle()
  cluster.oracles.length = 0
  const steps = new TieredIncident(cluster, [], store)
  const [away, uncleaned] = [random.pick(BROKERS), random.pick(BROKERS)]
  await steps.stop(uncleaned)
  await steps.start(uncleaned, { 'log.cleaner.enable': 'false' })

  // The metadata topic is created with the first tiered topic, and needs all brokers.
  await steps.createTiered(BROKERS, { 'remote.log.delete.on.disable': 'true', 'segment.ms': '200' })
  await steps.until(() => cluster.image.topic('__remote_log_metadata') !== undefined)
  const compacted = {
    'remote.storage.enable': 'false',
    'cleanup.policy': 'compact',
    'delete.retention.ms': '300',
    'min.cleanable.dirty.ratio': '0'
  }
  for (const [name, value] of Object.entries(compacted)) await steps.configure(name, value)

  const writer = new Writer(steps, random)
  await writeMixed(writer, random, 12)
  await writer.beginTransaction()
  await writer.clean(1)
  await steps.stop(away)
  await writeMixed(writer, random, 12)
  await writer.endTransaction()
  await writer.clean(4)
  if (random.below(4) > 0) for (const { node } of cluster.servers) node.clockOffsetMs += 2 * DAY_MS
  await writer.clean(3)

  const localBytes = random.pick(['1', '600', '1500'])
  const tiered = { 'cleanup.policy': 'delete', 'local.retention.bytes': localBytes, 'remote.storage.enable': 'true' }
  for (const [name, value] of Object.entries(tiered)) await steps.configure(name, value)

  // The store fails during the first uploads, and another replica continues them.
  const copyCount = 1 + random.below(8)
  await steps.until(
    () => store.segments.size >= Math.min(copyCount, steps.log(steps.state().leader).state.segments.length - 1)
  )
  store.conditions.isAway = true
  if (random.below(2) === 0) {
    store.conditions.isAway = false
    await steps.advance(random.below(3_000))
  }
  await steps.start(away)
  if (random.below(3) > 0) {
    const { leader } = steps.state()
    await steps.stop(leader)
    await steps.start(leader)
  }
  store.conditions.isAway = false

  await steps.until(() => cluster.isInSync, 60_000)
  for (let round = 0; round < 3; round++) {
    await assertSameTables(steps, writer)
    await writer.clean(3)
  }

  // No replica keeps its old segments forever.
  await steps.configure('local.retention.bytes', '1')
  const { logEndOffset } = (await steps.leader()).log
  await writer.clean(4)
  await steps.until(() => BROKERS.every((id) => steps.log(id).localLogStartOffset >= logEndOffset), 60_000)
  await assertSameTables(steps, writer)
})

tieredIncident('a follower that must be copied again starts from the store', { brokers: 2 }, async (steps) => {
  await steps.createTiered([1, 2])
  await steps.write(25)
  await steps.offloaded(1, 2)
  // The leader's keys differ from the follower's, as after the unclean election of an unfinished copy.
  steps.log(1).state.setSuccessors({ endOffset: 5, epoch: 0, lossEpoch: 0 })
  await steps.append(['a'])
  await steps.until(() => steps.logged(/are in tiered storage, so the old records are deleted/).length > 0, 60_000)
  await steps.assertInSync([1, 2], 26)
  assert.equal(steps.log(2).logStartOffset, 0)
})

const BEGINS_LATE = {
  brokers: 3,
  settings: { 'follower.fetch.last.tiered.offset.enable': 'true', 'log.cleaner.backoff.ms': '200' }
}

tieredIncident(
  'a new replica does not begin among the tombstones that its leader has removed',
  BEGINS_LATE,
  async (steps) => {
    await steps.stop(1)
    await steps.start(1, { 'log.cleaner.enable': 'false' })
    const compacted = { 'cleanup.policy': 'compact', 'delete.retention.ms': '300', 'min.cleanable.dirty.ratio': '0' }
    await steps.create([[1, 2]], { ...compacted, 'segment.ms': '200' })
    const writer = new Writer(steps, steps.cluster.sim.prng.fork('keys'))
    await writer.clean(1)
    await writer.put(['deleted', 'value'])
    await writer.clean(8)
    await writer.put(['deleted', null])
    await writer.clean(4)
    for (const { node } of steps.cluster.servers) node.clockOffsetMs += 2 * DAY_MS
    await writer.clean(3)
    assert.ok(steps.log(2).state.removals.endOffset > 10)

    // Broker 1 uploads the value, but not its tombstone.
    await steps.configure('cleanup.policy', 'delete')
    await deleteRecords(steps, ORDERS, 1)
    await steps.configure('remote.storage.enable', 'true')
    await steps.until(() => steps.log(1).state.copiedEndOffset > 1)
    steps.store.conditions.isAway = true
    await steps.configure('remote.log.copy.disable', 'true')
    steps.store.conditions.isAway = false

    for (const replicas of [[2], [2, 3], [3]]) {
      await steps.reassign(replicas)
      await steps.until(() => String(steps.state().isr.toSorted()) === String(replicas))
    }
    await assertSameTables(steps, writer)
  }
)

const CLEANS = { brokers: 2, settings: { 'log.cleaner.backoff.ms': '200' } }

tieredIncident(
  'a lost copy that only an outdated replica has is reported, and can be given up',
  CLEANS,
  async (steps) => {
    await steps.createTiered([1, 2], { 'remote.log.delete.on.disable': 'true', 'segment.ms': '200' })
    await steps.until(() => steps.cluster.image.topic('__remote_log_metadata') !== undefined)
    const compacted = { 'cleanup.policy': 'compact', 'delete.retention.ms': '300', 'min.cleanable.dirty.ratio': '0' }
    for (const [name, value] of Object.entries({ 'remote.storage.enable': 'false', ...compacted }))
      await steps.configure(name, value)
    const writer = new Writer(steps, steps.cluster.sim.prng.fork('keys'))
    await writer.put(['deleted', 'value'])
    for (let index = 0; index < 20; index++) await writer.put([`key ${index}`, 'value'.repeat(20)])
    await steps.stop(2)
    await writer.put(['deleted', null])
    await writer.clean(4)
    for (const { node } of steps.cluster.servers) node.clockOffsetMs += 2 * DAY_MS
    await writer.clean(3)
    await steps.configure('cleanup.policy', 'delete')
    await steps.configure('remote.storage.enable', 'true')
    await steps.offloaded(1)

    const { segment } = steps.storedAt(0)
    steps.store.segments.delete(segment.segmentId)
    await steps.start(2)
    await steps.until(() => steps.logged(/may have deleted keys/).length > 0)
    assert.ok(!steps.stored().includes(0))

    await steps.configure('odradek.lost.records', `orders-0:0-${segment.endOffset}`, {
      resourceType: 4,
      resourceName: ''
    })
    await steps.cluster.sim.complete(steps.log(1).remote?.scrub() ?? assert.fail())
    await steps.until(() => steps.state().isr.length === 2, 120_000)
    for (let offset = 1; offset <= segment.endOffset; offset++) writer.table.delete(`key ${offset - 1}`)
    await assertSameTables(steps, writer)
  }
)
