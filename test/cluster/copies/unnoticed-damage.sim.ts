// A replica reads its own files at a truncation and at a start, possibly before anyone has noticed their damage.
// Whatever it has concluded from them, after the repair it must be like the intact leader.
import assert from 'node:assert/strict'
import { encodeBatch, encodeEndTransactionMarker, iterateBatches } from '@odradek/protocol'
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

const UNWANTED = { unwanted: [{ startOffset: 0, endOffset: Infinity }] }

const FIRST = '/data/orders-0/00000000000000000000.log'

/** Writes a record, its marker, and three plain records. */
async function transact(steps: Incident, baseSequence: number, type: 'COMMIT' | 'ABORT'): Promise<void> {
  const leader = await steps.leader()
  const producer = { producerId: 7, producerEpoch: 0, timestamp: steps.cluster.brokers[0].node.world.clock.now() }
  for (const batch of [
    encodeBatch({ records: [{ key: type, value: 'v' }], ...producer, baseSequence, isTransactional: true }),
    encodeEndTransactionMarker({ baseOffset: 0, ...producer, type, coordinatorEpoch: 0 })
  ])
    assert.equal(leader.append(batch, { origin: 'coordinator', now: producer.timestamp }).errorCode, 0)
  for (const key of 'abc') await steps.commit([`${key}${baseSequence}`])
}

function remove(steps: Incident, pattern: RegExp): void {
  const paths = steps
    .storage(2)
    .list()
    .filter((path) => pattern.test(path))
  assert.notDeepEqual(paths, [], String(pattern))
  for (const path of paths) steps.storage(2).image.removeTree(path)
}

async function assertLikeLeader(steps: Incident): Promise<void> {
  const { sim } = steps.cluster
  await sim.advance(1_000)
  await transact(steps, 1, 'ABORT')
  for (const id of [1, 2]) await sim.complete(logOf(steps, id).runTask(async () => logOf(steps, id).roll(1)))
  await scrub(steps, 2)
  await steps.until(() => logOf(steps, 2).damage.segments.length === 0 && !logOf(steps, 2).damage.hasUnverifiedGaps)
  await steps.assertInSync([1, 2], 10)
  const log = logOf(steps, 2)
  const aborted = await sim.complete(Promise.resolve(log.abortedTransactions(0, 10)))
  assert.deepEqual(
    aborted.map(({ firstOffset }) => firstOffset),
    [5]
  )
  assert.deepEqual(log.state.producers.snapshot(), logOf(steps, 1).state.producers.snapshot())
}

const OCCASIONS: Record<string, (steps: Incident) => Promise<void>> = {
  async 'a truncation'(steps) {
    await steps.cluster.sim.complete(steps.replica(2)?.truncateTo(4, UNWANTED) ?? assert.fail())
  },
  async 'a start without snapshots'(steps) {
    await steps.stop(2)
    remove(steps, /orders-0.*snapshot$/)
    await steps.start(2)
  }
}
const FIELDS = { offset: 6, length: 10, magic: 16, attributes: 22, 'last offset': 25, producer: 50 }

for (const [occasion, readFiles] of Object.entries(OCCASIONS))
  for (const [field, position] of Object.entries(FIELDS))
    for (const interval of ['1', '4096'])
      incident(
        `${occasion} meets a marker with a damaged ${field} (index interval ${interval})`,
        { brokers: 2 },
        async (steps) => {
          await steps.create([[1, 2]], { 'index.interval.bytes': interval, 'min.insync.replicas': '1' })
          await transact(steps, 0, 'COMMIT')
          await steps.cluster.sim.complete(logOf(steps, 2).flush())
          steps.storage(2).flipBit(FIRST, iterateBatches(steps.storage(2).peek(FIRST))[0].end + position, 5)
          await readFiles(steps)
          await assertLikeLeader(steps)
        }
      )

incident('a marker has gone missing under another program', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]], { 'internal.segment.bytes': '400', 'min.insync.replicas': '1' })
  await transact(steps, 0, 'COMMIT')
  await steps.stop(2)
  steps.storage(2).truncate(FIRST, iterateBatches(steps.storage(2).peek(FIRST))[0].end)
  remove(steps, /orders-0.*snapshot$|odradek-segments$|\.deleted$/)
  await steps.start(2)
  await assertLikeLeader(steps)
})

incident('the first segment is lost together with the leader epochs', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]], { 'internal.segment.bytes': '400', 'min.insync.replicas': '1' })
  await transact(steps, 0, 'COMMIT')
  await steps.stop(2)
  remove(steps, /orders-0\/(0+\.log|leader-epoch-checkpoint)$/)
  await steps.start(2)
  await assertLikeLeader(steps)
})

const FILES = [
  /\.log$/,
  /\.index$/,
  /\.timeindex$/,
  /\.txnindex$/,
  /\.snapshot$/,
  /epoch-checkpoint$/,
  /offset-checkpoint$/
]

sweepSeeds('one flipped bit in any file of a replica loses nothing', { seeds: 7 }, async (sim, seed) => {
  const random = sim.prng.fork('damage')
  const ids = [1, 2]
  const isCompacted = seed % 3 === 0
  const view = (records: readonly Written[] = []) => (isCompacted ? liveKeys(records) : records)
  const settings = { ...SETTINGS, 'log.retention.check.interval.ms': '500' }
  const cluster = await SimCluster.start(sim, { brokers: 2, settings })
  await cluster.settle()
  cluster.oracles.length = 0
  const steps = new Incident(cluster)
  const sizes = { 'internal.segment.bytes': '1200', 'index.interval.bytes': '200', 'min.insync.replicas': '1' }
  await steps.create([ids], { ...sizes, ...(isCompacted && COMPACTED) })
  const model: Written[] = []
  for (let count = 0; count < 4; count++) model.push(...(await write(steps, random, count)))
  await sim.complete(logOf(steps, 2).flush())
  const end = random.pick([undefined, 'stop', 'stop', 'kill'] as const)
  if (end !== undefined) await steps[end](2)

  const storage = steps.storage(2)
  const paths = storage
    .list()
    .filter((path) => /^\/data\/(orders-0\/)?[^/]+$/.test(path) && storage.peek(path).length > 0)
  const wanted = paths.filter((path) => FILES[seed % FILES.length].test(path))
  const path = random.pick(wanted.length > 0 ? wanted : paths.filter((one) => FILES[0].test(one)))
  const [position, bit] = [random.below(storage.peek(path).length), random.below(8)]
  storage.flipBit(path, position, bit)
  if (end !== undefined) await steps.start(2)

  const occasion = random.pick(['truncates', 'leads'] as const)
  const story = `${end ?? 'run'}, ${path} at ${position}.${bit}, ${occasion}, ${isCompacted ? 'compact' : 'delete'}`
  await steps.until(() => steps.state().isr.length === 2, 90_000)
  if (occasion === 'truncates') {
    const offset = Number.parseInt(random.pick(steps.batches(1).slice(-10)), 10)
    await sim.complete(steps.replica(2)?.truncateTo(offset, UNWANTED) ?? assert.fail())
  } else await steps.stop(1).then(() => steps.start(1))
  await sim.advance(3_000)
  await steps.until(() => isWhole(steps, ids), 90_000)
  for (let count = 4; count < 7; count++) model.push(...(await write(steps, random, count)))
  await sim.advance(3_000)
  for (const id of ids) await scrub(steps, id)
  await steps.until(() => isWhole(steps, ids), 90_000)
  for (const id of ids) {
    const log = logOf(steps, id)
    assert.equal(log.logStartOffset, 0, `start of broker ${id}: ${story}`)
    assert.deepEqual(view(await sim.complete(readCommitted(log))), view(model), `records of broker ${id}: ${story}`)
    assert.equal(log.lastStableOffset, logOf(steps, 1).logEndOffset, `end of broker ${id}: ${story}`)
  }
})

/** Both replicas get two records in each segment, with these ages. Broker 2 is stopped afterwards. */
async function writeAged(steps: Incident, agesMs: readonly number[]): Promise<number[]> {
  await steps.create([[1, 2]], { 'internal.segment.bytes': '400', 'retention.ms': '-1', 'min.insync.replicas': '1' })
  const leader = await steps.leader()
  const now = Math.floor(leader.log.node.world.clock.now())
  const timestamps = agesMs.map((ageMs) => now - ageMs)
  for (const timestamp of timestamps) {
    leader.append(encodeBatch({ records: [{ value: Buffer.alloc(100) }], timestamp }), { origin: 'client', now })
    await steps.assertInSync([1, 2], leader.log.logEndOffset)
  }
  await steps.stop(2)
  return timestamps
}

const RETAINING = { brokers: 2, settings: { ...SETTINGS, 'log.retention.check.interval.ms': '500' } }

incident('a segment that is read after startup keeps the times of its records', RETAINING, async (steps) => {
  const { sim } = steps.cluster
  const timestamps = await writeAged(steps, [900_000, 900_000, 0, -900_000, 0])
  await steps.start(2)
  const log = logOf(steps, 2)
  for (const offset of [1, 3])
    await sim.complete(Promise.resolve(log.read(offset, { maxBytes: 200, minOneBatch: true })))
  assert.equal((await sim.complete(log.offsetForTimestamp(timestamps[3])))?.offset, 3)
  assert.equal((await sim.complete(log.offsetOfMaxTimestamp()))?.offset, 3)
  await steps.assertInSync([1, 2], 5)
  await steps.stop(1)
  await steps.configure('retention.ms', '600000')
  await steps.until(() => log.logStartOffset === 2)
})

incident('a damaged time index does not make fresh records expire', RETAINING, async (steps) => {
  await writeAged(steps, [0, 0, 0])
  const path = FIRST.replace('.log', '.timeindex')
  const intact = Buffer.from(steps.storage(2).peek(path))
  steps.storage(2).flipBit(path, 2, 0)
  await steps.start(2)
  await steps.configure('retention.ms', '600000')
  await steps.cluster.sim.advance(5_000)
  assert.equal(logOf(steps, 2).logStartOffset, 0)
  assert.deepEqual(steps.storage(2).peek(path), intact)
})

for (const [bit, offset] of [
  [1, 3],
  [3, 9]
])
  incident(`a start offset that has turned from 1 into ${offset} deletes nothing`, RETAINING, async (steps) => {
    await writeAged(steps, [0, 0, 0, 0, 0])
    await steps.start(2)
    logOf(steps, 1).advanceLogStartOffset(1)
    await steps.until(() => logOf(steps, 2).logStartOffset === 1)
    await steps.stop(2)
    const path = '/data/log-start-offset-checkpoint'
    steps.storage(2).flipBit(path, steps.storage(2).peek(path).length - 2, bit)
    await steps.start(2)
    assert.equal(logOf(steps, 2).logStartOffset, 1)
    assert.equal(steps.logged(new RegExp(`start offset ${offset} .* is damaged`)).length, 1)
    await steps.assertInSync([1, 2], 5)
  })

for (const segmentBytes of ['400', '100000'])
  incident(
    `aborted records stay aborted after rm *index (segments of ${segmentBytes} bytes)`,
    { brokers: 2 },
    async (steps) => {
      await steps.create([[2]], { 'internal.segment.bytes': segmentBytes })
      for (const [at, type] of (['ABORT', 'COMMIT', 'ABORT'] as const).entries()) await transact(steps, at, type)
      await steps.stop(2)
      remove(steps, /orders-0.*(index|snapshot)$/)
      await steps.start(2)
      await steps.stop(2).then(() => steps.start(2))
      const aborted = await steps.cluster.sim.complete(Promise.resolve(logOf(steps, 2).abortedTransactions(0, 15)))
      assert.deepEqual(
        aborted.map(({ firstOffset }) => firstOffset),
        [0, 10]
      )
    }
  )

incident('the cleaner does not believe a lost transaction index', RETAINING, async (steps) => {
  await steps.create([[2]], { 'internal.segment.bytes': '400', 'retention.ms': '-1' })
  await steps.commit(['ABORT'])
  await transact(steps, 0, 'ABORT')
  await steps.stop(2)
  remove(steps, /txnindex$/)
  await steps.start(2)
  await steps.configure('cleanup.policy', 'compact')
  await steps.until(() => logOf(steps, 2).state.cleanedOffset > 2)
  const records = await steps.cluster.sim.complete(readCommitted(logOf(steps, 2)))
  assert.deepEqual(
    records?.map(({ offset }) => offset),
    [0, 3, 4, 5]
  )
})

for (const [field, position] of [
  ['offset', 3],
  ['position', 7]
] as const)
  incident(
    `an index entry with a damaged ${field} misleads no read and no truncation`,
    { brokers: 2 },
    async (steps) => {
      const { sim } = steps.cluster
      await steps.create([[1, 2]], { 'index.interval.bytes': '400', 'min.insync.replicas': '1' })
      for (const key of 'abcdefgh') await steps.commit([key])
      await steps.stop(2)
      steps.storage(2).flipBit(FIRST.replace('.log', '.index'), position, 1)
      await steps.start(2)
      for (const offset of [5, 4, 3, 2, 1]) {
        const read = logOf(steps, 2).read(offset, { maxBytes: 200, minOneBatch: true })
        assert.equal((await sim.complete(Promise.resolve(read))).nextOffset, offset + 1)
      }
      await steps.assertInSync([1, 2], 8)
      await sim.complete(steps.replica(2)?.truncateTo(field === 'offset' ? 2 : 4, UNWANTED) ?? assert.fail())
      await sim.advance(2_000)
      await steps.assertInSync([1, 2], 8)
    }
  )
