// While one good copy exists, no record is lost (D4). Segments are damaged, emptied and removed on running, stopped and
// killed brokers, under compaction and transactions. A plain list of what was committed is the model.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import { ErrorCode, encodeBatch, encodeEndTransactionMarker, iterateBatches } from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import { Incident, incident } from '../incident.ts'
import { SimCluster } from '../sim-cluster.ts'
import {
  COMPACTED,
  isWhole,
  liveKeys,
  logOf,
  readCommitted,
  SETTINGS,
  scrub,
  type Written,
  write
} from './committed-model.ts'
import { watchHealth } from './reached-states.ts'

type Storage = ReturnType<Incident['storage']>

const segment = (offset: number) => `/data/orders-0/${String(offset).padStart(20, '0')}.log`
const siblings = (storage: Storage, path: string) => storage.list().filter((one) => one.startsWith(path.slice(0, -3)))

const HARMS: Record<string, (storage: Storage, path: string, random: Prng, isCompacted: boolean) => void> = {
  'flip a bit'(storage, path, random, isCompacted) {
    const batch = random.pick(iterateBatches(storage.peek(path)))
    // Nothing shows a base offset that has moved within a gap of compaction.
    storage.flipBit(path, batch.end - 1 - random.below(batch.sizeInBytes - (isCompacted ? 8 : 0)), random.below(8))
  },
  'write zeros'(storage, path, random) {
    const { length } = storage.peek(path)
    const position = random.below(length - 30)
    storage.image.write(storage.image.file(path), position, Buffer.alloc(Math.min(200, length - position)))
  },
  shorten: (storage, path, random) => storage.truncate(path, random.below(storage.peek(path).length)),
  empty: (storage, path) => storage.truncate(path, 0),
  'remove the log': (storage, path) => storage.image.removeTree(path),
  'remove all files'(storage, path) {
    for (const one of siblings(storage, path)) storage.image.removeTree(one)
  }
}

sweepSeeds('while one good copy exists, no record is lost', { seeds: 4 }, async (sim, seed) => {
  const random = sim.prng.fork('damage')
  const ids = [1, 2, 3]
  const isCompacted = seed % 2 === 0
  const view = (records: readonly Written[]) => (isCompacted ? liveKeys(records) : records)
  const cluster = await SimCluster.start(sim, { brokers: 3, settings: SETTINGS })
  await cluster.settle()
  cluster.oracles.length = 0
  const steps = new Incident(cluster)
  watchHealth(steps)
  await steps.create([ids], {
    'internal.segment.bytes': '500',
    'index.interval.bytes': '100',
    ...(isCompacted && COMPACTED)
  })
  const model: Written[] = []
  const story: string[] = []
  for (let round = 0; round < 3; round++) {
    for (let count = 0; count < 4; count++) model.push(...(await write(steps, random, 4 * round + count)))
    await sim.advance(1_500)
    // Without compaction the replicas have the same segments, so all can be damaged, each in another one.
    const spared = isCompacted || random.chance(0.5) ? random.pick(ids) : undefined
    const harmed = new Set<string>()
    for (const id of ids.filter((one) => one !== spared)) {
      const end = random.pick([undefined, undefined, 'stop', 'kill'] as const)
      const storage = steps.storage(id)
      if (end !== undefined) await steps[end](id)
      const sealed = storage
        .list()
        .filter((path) => /orders-0\/\d+\.log$/.test(path))
        .sort()
        .slice(0, -1)
      const path = random.pick(
        sealed.filter((one) => storage.peek(one).length > 0 && (spared !== undefined || !harmed.has(one)))
      )
      const harm = random.pick(Object.keys(HARMS))
      story.push(`${round}: ${end ?? 'run'} ${id}, ${harm} ${path}`)
      harmed.add(path)
      HARMS[harm](storage, path, random, isCompacted)
      if (end !== undefined) await steps.start(id)
      const early = random.chance(0.5) ? await sim.complete(readCommitted(logOf(steps, id))) : undefined
      if (early !== undefined && steps.state().isr.includes(id))
        assert.deepEqual(view(early), view(model), `D4: a reader is misled after ${story.join('; ')}`)
    }
    for (const id of ids) await scrub(steps, id)
    await steps
      .until(() => isWhole(steps, ids), 90_000)
      .catch((cause) => assert.fail(new Error(`D4: no repair after ${story.join('; ')}`, { cause })))
    await sim.advance(2_000)
    for (const id of ids) {
      const found = await sim.complete(readCommitted(logOf(steps, id)))
      assert.deepEqual(view(found ?? []), view(model), `D4: broker ${id} after ${story.join('; ')}`)
      const { repairCount } = logOf(steps, id).damage
      assert.ok(round > 0 || id !== spared || repairCount === 0, 'an intact log was taken for damaged')
    }
  }
})

sweepSeeds('replicas that all crash with damage heal each other', { seeds: 5 }, async (sim, seed) => {
  const random = sim.prng.fork('damage')
  const ids = seed % 3 === 0 ? [1, 2, 3] : [1, 2]
  const settings = { ...SETTINGS, 'replica.high.watermark.checkpoint.interval.ms': '500' }
  const cluster = await SimCluster.start(sim, { brokers: ids.length, settings })
  await cluster.settle()
  cluster.oracles.length = 0
  const steps = new Incident(cluster)
  watchHealth(steps)
  const isCompacted = seed % 2 === 0
  const view = (records: readonly Written[] = []) => (isCompacted ? liveKeys(records) : records)
  const isSynced = seed % 4 < 2
  const synced = {
    ...(isSynced && { 'flush.messages': '1' }),
    'min.insync.replicas': '2',
    'index.interval.bytes': '100'
  }
  await steps.create([ids], { ...synced, ...(isCompacted && COMPACTED) })
  const model: Written[] = []
  for (let count = 0; count < 4; count++) model.push(...(await write(steps, random, count)))
  await sim.advance(isSynced ? 2_000 : random.pick([0, 2_000]))
  const producers = (id: number) => logOf(steps, id).state.producers.snapshot()
  const before = producers(1)
  for (const { node } of cluster.brokers) node.kill()
  // The outcome of other records depends on these batches.
  const batches = iterateBatches(steps.storage(1).peek(segment(0))).filter(({ isTransactional }) => isTransactional)
  for (const id of ids) {
    if (seed % 5 === 0) steps.storage(id).image.removeTree('/data/orders-0/leader-epoch-checkpoint')
    if (seed % 7 === 0) steps.storage(id).failNext({ operation: 'open', path: /skipped/, code: 'ENOSPC' })
    const [batch] = batches.splice(random.below(batches.length), 1)
    // The length, or a byte that the CRC covers.
    steps
      .storage(id)
      .flipBit(segment(0), batch.end - batch.sizeInBytes + random.pick([11, 22, 50, 62]), random.below(8))
  }
  for (const id of ids) {
    await steps.start(id)
    await sim.advance(random.below(1_500))
    const end = random.pick([undefined, 'stop', 'kill'] as const)
    if (end !== undefined) await steps[end](id).then(() => steps.start(id))
  }
  await steps.until(() => isWhole(steps, ids), 90_000)
  for (const id of ids)
    for (const isRestarted of [false, true]) {
      if (isRestarted) await steps.kill(id).then(() => steps.start(id))
      await steps.until(() => isWhole(steps, ids))
      assert.deepEqual(view(await sim.complete(readCommitted(logOf(steps, id)))), view(model), `D4: broker ${id}`)
      assert.deepEqual(producers(id), before, `P1: broker ${id}`)
    }
  await steps.commit(['next'])
})

incident(
  'a recovered log decides nothing until its damage is given up',
  { brokers: 2, settings: SETTINGS },
  async (steps) => {
    const { sim, brokers } = steps.cluster
    await steps.create([[1, 2]], { 'flush.messages': '1' })
    for (const key of 'abc') await steps.commit([key])
    await sim.advance(6_000)
    for (const { node } of brokers) node.kill()
    for (const id of [1, 2]) steps.storage(id).flipBit(segment(0), 250)
    for (const id of [1, 2]) await steps.start(id)
    await steps.until(() => [1, 2].every((id) => logOf(steps, id).damage.hasNoCopy) && steps.state().isr.length === 2)
    const leader = await steps.leader()
    const batch = encodeBatch({ records: [{ value: 'refused' }], timestamp: 1 })
    assert.equal(leader.append(batch, { origin: 'client', now: 1 }).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
    await assert.rejects(async () => leader.log.abortedTransactions(0, 1), /repair/)
    await steps.configure('odradek.lost.records', 'orders-0:1-1', { resourceType: 4, resourceName: '' })
    await steps.until(() => isWhole(steps, [1, 2]))
    await steps.commit(['d'])
    const found = await sim.complete(readCommitted(logOf(steps, 1)))
    assert.equal(found?.map(({ key }) => key).join(''), 'acd')
  }
)

for (const [title, bytes, kept] of [
  ['a batch that a crash has torn on all replicas ends the log', [[250], [250]], 'a'],
  [
    'torn logs end at the first batch that no replica has',
    [
      [100, 600],
      [250, 600]
    ],
    'abc'
  ],
  ['torn logs heal a wrong offset beside other damage', [[176, 440], [600]], 'abcdef'],
  ['the end of a torn log outlasts the long absence of the replica that heals it', [[100], [250, 940]], 'abcdef']
] as const)
  incident(title, { brokers: 2 }, async (steps) => {
    const { sim, brokers } = steps.cluster
    await steps.create([[1, 2]], { 'min.insync.replicas': '2' })
    for (const key of 'abcdef') await steps.commit([key])
    for (const { node } of brokers) node.kill()
    for (const id of [1, 2]) for (const at of bytes[id - 1]) steps.storage(id).flipBit(segment(0), at)
    await steps.start(1)
    await sim.advance(title.includes('absence') ? 45_000 : 0)
    await steps.start(2)
    await steps.until(() => isWhole(steps, [1, 2]))
    await steps.commit(['x'])
    await steps.assertInSync([1, 2], kept.length + 1)
    assert.equal((await sim.complete(readCommitted(logOf(steps, 1))))?.map(({ key }) => key).join(''), `${kept}x`)
  })

sweepSeeds('torn logs keep all batches up to the first one that no replica has', { seeds: 5 }, async (sim, seed) => {
  const random = sim.prng.fork('damage')
  const ids = seed % 2 === 0 ? [1, 2, 3] : [1, 2]
  const cluster = await SimCluster.start(sim, { brokers: ids.length })
  await cluster.settle()
  cluster.oracles.length = 0
  const steps = new Incident(cluster)
  watchHealth(steps)
  await steps.create([ids], { 'internal.segment.bytes': random.pick(['700', '9000']), 'min.insync.replicas': '2' })
  for (let count = 0; count < 3; count++) await write(steps, random, count)
  const written = steps.batches(1)
  for (const { node } of cluster.brokers) node.kill()
  const intact = new Set<number>()
  for (const storage of ids.map((id) => steps.storage(id)))
    for (const path of storage.list().filter((one) => /orders-0\/\d+\.log$/.test(one))) {
      const batches = iterateBatches(Buffer.from(storage.peek(path)))
      for (let count = random.below(3); count > 0 && storage.peek(path).length > 30; count--)
        HARMS[random.pick(['write zeros', 'write zeros', 'write zeros', 'shorten'])](storage, path, random, false)
      for (const batch of batches) if (storage.peek(path).includes(batch.bytes())) intact.add(batch.baseOffset)
    }
  for (const id of ids) await steps.start(id)
  await sim.advance(random.below(700))
  const [victim, end] = [random.pick(ids), random.pick([undefined, 'stop', 'kill'] as const)]
  if (end !== undefined) await steps[end](victim).then(() => steps.start(victim))
  await steps.until(() => isWhole(steps, ids), 90_000)
  await steps.commit(['next'])
  const lost = written.findIndex((batch) => !intact.has(Number.parseInt(batch, 10)))
  for (const id of ids) {
    assert.deepEqual(steps.batches(id).slice(0, -1), lost < 0 ? written : written.slice(0, lost), `D4: broker ${id}`)
    assert.deepEqual(logOf(steps, id).state.producers.snapshot(), logOf(steps, 1).state.producers.snapshot(), 'P1')
  }
})

incident('replicas that crash with different segments cut short heal each other', { brokers: 2 }, async (steps) => {
  const batches = await fill(steps, [1, 2])
  for (const { node } of steps.cluster.brokers) node.kill()
  steps.storage(1).truncate(segment(0), 200)
  steps.storage(2).truncate(segment(2), 0)
  for (const id of [1, 2]) await steps.start(id)
  await steps.until(() => isWhole(steps, [1, 2]))
  for (const id of [1, 2]) assert.deepEqual(steps.batches(id), batches)
})

incident('repairs at the same time keep the ISR at its minimum', { brokers: 3, settings: SETTINGS }, async (steps) => {
  await fill(steps, [1, 2, 3])
  await steps.configure('min.insync.replicas', '2')
  await steps.cluster.sim.advance(500)
  steps.cluster.sim.addInvariant('producers go on', () => assert.ok(steps.state().isr.length >= 2))
  for (const id of [2, 3]) {
    steps.storage(id).truncate(segment(2), 0)
    steps.storage(id).failNext({ operation: 'write', path: /repair/, code: 'ENOSPC', times: 4 })
    void steps.server(id).scrubber?.scrub()
  }
  await steps.until(() => steps.state().isr.length === 2)
  await steps.commit(['g'])
  await steps.until(() => isWhole(steps, [1, 2, 3]), 60_000)
  await steps.assertInSync([1, 2, 3], 7)
})

incident('replicas agree after a crash during DeleteRecords and an unclean election', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]], { 'unclean.leader.election.enable': 'true' })
  await steps.commit(['a'])
  await steps.stop(2)
  for (const key of 'bcd') await steps.commit([key])
  await steps.stop(1)
  await steps.start(2)
  for (const key of 'wxyz') await steps.commit([key])
  const epochs = () => String(steps.storage(2).peek('/data/orders-0/leader-epoch-checkpoint'))
  await steps.cluster.sim.advance(500)
  const before = epochs()
  logOf(steps, 2).advanceLogStartOffset(3)
  await steps.until(() => epochs() !== before)
  await steps.kill(2)
  for (const id of [2, 1]) await steps.start(id).then(() => steps.leader())
  await steps.until(() => steps.state().isr.length === 2)
  const served = (id: number) =>
    steps.batches(id).filter((one) => Number.parseInt(one, 10) >= logOf(steps, id).logStartOffset)
  assert.deepEqual(served(1), served(2))
})

/** Six batches of one record, two in each segment. */
async function fill(steps: Incident, ids: number[]): Promise<string[]> {
  await steps.create([ids], { 'internal.segment.bytes': '400', 'index.interval.bytes': '1' })
  for (const key of 'abcdef') await steps.commit([key])
  await steps.assertInSync(ids, 6)
  return steps.batches(1)
}

const readAt = (steps: Incident, id: number, offset: number) => {
  logOf(steps, id).tail.clear()
  return steps.cluster.sim.complete(
    Promise.resolve(logOf(steps, id).read(offset, { maxBytes: 1000, minOneBatch: true }))
  )
}

incident('two replicas that are damaged in one segment heal each other', { brokers: 2 }, async (steps) => {
  await fill(steps, [1, 2])
  const intact = steps.logBytes(1)
  await steps.stop(1, 2)
  steps.storage(1).flipBit(segment(2), 100)
  steps.storage(2).truncate(segment(2), 200)
  for (const id of [2, 1]) await steps.start(id)
  await scrub(steps, 1)
  await steps.until(() => isWhole(steps, [1, 2]))
  await steps.until(() => [1, 2].every((id) => steps.logBytes(id).equals(intact)))
})

incident('a damaged leader leaves the ISR until it is repaired', { brokers: 2, settings: SETTINGS }, async (steps) => {
  await fill(steps, [1, 2])
  const { sim } = steps.cluster
  steps.storage(1).truncate(segment(2), 0)
  await steps.stop(1)
  steps.storage(1).failNext({ operation: 'write', path: /repair/, code: 'ENOSPC', times: 5 })
  await steps.start(1)
  await sim.advance(3_000)
  assert.deepEqual(steps.state().isr, [2])
  await steps.until(() => isWhole(steps, [1, 2]), 60_000)
  steps.storage(2).flipBit(segment(0), 100)
  sim.network.partition(['broker1'], ['broker2'])
  void steps.server(2).scrubber?.scrub()
  await steps.until(() => steps.state().leader === 1 && steps.state().isr.length === 1, 5_000)
})

incident(
  'a reader that is stuck at a flipped bit gets it repaired, even in the active segment',
  { brokers: 2 },
  async (steps) => {
    await fill(steps, [1, 2])
    steps.storage(1).flipBit(segment(4), 100)
    for (let count = 0; count < 4; count++) await readAt(steps, 1, 4)
    await steps.until(() => steps.logBytes(1).equals(steps.logBytes(2)))
  }
)

incident('a hole of several segments at the start of a log is copied again', { brokers: 2 }, async (steps) => {
  const batches = await fill(steps, [1, 2])
  await steps.stop(2, 1)
  for (const offset of [0, 2])
    for (const path of siblings(steps.storage(1), segment(offset))) steps.storage(1).image.removeTree(path)
  for (const id of [1, 2]) await steps.start(id)
  await steps.until(() => isWhole(steps, [1, 2]))
  assert.deepEqual(
    [steps.batches(1), logOf(steps, 1).state.segments.length, logOf(steps, 2).logStartOffset],
    [batches, 3, 0]
  )
})

incident(
  'the only replica repairs its indexes, and a deleted file that is still open',
  { brokers: 1 },
  async (steps) => {
    await fill(steps, [1])
    await steps.cluster.sim.advance(1_000)
    const storage = steps.storage(1)
    const paths = [segment(0).replace('.log', '.index'), segment(0).replace('.log', '.timeindex'), segment(2)]
    for (const path of paths) {
      const intact = Buffer.from(storage.peek(path))
      if (path.endsWith('.log')) storage.image.removeTree(path)
      else storage.flipBit(path, 7, 1)
      await scrub(steps, 1)
      assert.deepEqual(storage.peek(path), intact, path)
    }
  }
)

incident('records without a copy are refused until their owner gives them up', { brokers: 2 }, async (steps) => {
  await fill(steps, [1, 2])
  for (const id of [1, 2]) await steps.stop(id).then(() => steps.start(id))
  steps.storage(1).image.removeTree(segment(2))
  steps.storage(2).flipBit(segment(2), 100)
  assert.equal((await readAt(steps, 1, 2)).errorCode, ErrorCode.CORRUPT_MESSAGE)
  await scrub(steps, 2)
  await steps.stop(2).then(() => steps.start(2))
  await steps.until(() => logOf(steps, 2).damage.hasNoCopy && steps.state().isr.length === 2)
  await steps.commit(['g'])
  assert.equal((await readAt(steps, 2, 2)).errorCode, ErrorCode.CORRUPT_MESSAGE)
  assert.equal((await readAt(steps, 2, 3)).nextOffset, 4)
  assert.ok(steps.logged(/ERROR.*no in-sync replica has them.*odradek doctor --give-up orders-0:2-2/).length > 0)
  const [, , , { samples }] = steps.server(2).scrubber?.metrics() ?? []
  assert.deepEqual(samples, [{ labels: { topic: 'orders', partition: '0', offsets: '2-2' }, value: 1 }])
  await steps.configure('odradek.lost.records', 'orders-0:2-3,orders-0:2-2', { resourceType: 4, resourceName: '' })
  await steps.until(() => isWhole(steps, [1, 2]))
  for (const id of [1, 2]) {
    const found = await steps.cluster.sim.complete(readCommitted(logOf(steps, id)))
    assert.equal(found?.map(({ key }) => key).join(''), 'abdefg')
  }
})

incident(
  'a pass continues after a restart',
  { brokers: 1, settings: { 'odradek.scrub.bytes.per.second': '5', 'odradek.scrub.interval.ms': '4000' } },
  async (steps) => {
    await fill(steps, [1])
    steps.storage(1).flipBit(segment(2), 100)
    // Each segment takes 68 s, so no single process reaches the end of the second one.
    await steps.cluster.sim.advance(85_000)
    assert.deepEqual(logOf(steps, 1).damage.ranges, [])
    await steps.stop(1).then(() => steps.start(1))
    await steps.until(() => logOf(steps, 1).damage.ranges.length === 1, 85_000)
  }
)

incident(
  'a compacted log that is recovered without a commit marker does not abort its records',
  { brokers: 2 },
  async (steps) => {
    const { sim } = steps.cluster
    await steps.create([[1, 2]], { 'cleanup.policy': 'compact', 'internal.segment.bytes': '400' })
    const leader = await steps.leader()
    const producer = { producerId: 7, producerEpoch: 0, timestamp: 1 }
    const transact = async (baseSequence: number, type: 'COMMIT' | 'ABORT') => {
      const batch = encodeBatch({
        records: [{ key: type, value: 'v' }],
        ...producer,
        baseSequence,
        isTransactional: true
      })
      for (const each of [batch, encodeEndTransactionMarker({ baseOffset: 0, ...producer, type, coordinatorEpoch: 0 })])
        leader.append(each, { origin: 'coordinator', now: 1 })
      for (const key of 'abc') await steps.commit([key])
    }
    await transact(0, 'COMMIT')
    await sim.advance(1_000)
    await steps.kill(2)
    steps.storage(2).truncate(segment(0), iterateBatches(steps.storage(2).peek(segment(0)))[0].end)
    await steps.start(2)
    await sim.advance(5_000)
    await transact(1, 'ABORT')
    const aborted = await sim.complete(Promise.resolve(logOf(steps, 2).abortedTransactions(0, 10)))
    assert.deepEqual(
      aborted.map(({ firstOffset }) => firstOffset),
      [5]
    )
  }
)
