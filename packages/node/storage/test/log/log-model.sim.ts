// Random changes of a healthy log, compared with a list of its batches. They have several records, whose times are in
// no order, so that first and last offsets differ, and two producers interleave their transactions.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import { decodeRecords, encodeBatch, encodeEndTransactionMarker, RecordBatch } from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import { type AbortedTxn, deleteOldSegments, scrubSegment } from '../../src/index.ts'
import { parseEndTxnMarker } from '../../src/producers/control-record.ts'
import { Replica } from '../damage/replica.ts'

const TIME = 4_000_000_000_000
const STEPS = 25

interface Model {
  readonly replica: Replica
  readonly random: Prng
  batches: RecordBatch[]
  startOffset: number
  epoch: number
}

const kept = ({ batches, startOffset }: Model) => batches.filter(({ nextOffset }) => nextOffset > startOffset)

/** In the order of their markers. An open one ends at infinity. */
function transactions(batches: readonly RecordBatch[]): (AbortedTxn & { isAborted: boolean })[] {
  const open = new Map<number, number>()
  const ended = batches.flatMap((batch) => {
    const { producerId, baseOffset, nextOffset, isControl, isTransactional } = batch
    const firstOffset = open.get(producerId)
    if (isTransactional && !isControl) open.set(producerId, firstOffset ?? baseOffset)
    if (!isControl || firstOffset === undefined) return []
    open.delete(producerId)
    const [lastStableOffset, isAborted] = [Math.min(nextOffset, ...open.values()), parseEndTxnMarker(batch)!.isAbort]
    return [{ producerId, firstOffset, lastOffset: baseOffset, lastStableOffset, isAborted }]
  })
  const undecided = { lastOffset: Infinity, lastStableOffset: 0, isAborted: false }
  return [...ended, ...Array.from(open, ([producerId, firstOffset]) => ({ producerId, firstOffset, ...undecided }))]
}

function append(model: Model): void {
  const { random, replica } = model
  const batches = Array.from({ length: random.between(1, 4) }, () => {
    const baseOffset = model.batches.at(-1)?.nextOffset ?? 0
    const time = () => TIME + baseOffset + random.below(12)
    if (random.chance(0.15)) model.epoch++
    const header = { baseOffset, partitionLeaderEpoch: model.epoch, timestamp: time() }
    const producer = { producerId: random.between(1, 2), producerEpoch: 0 }
    const records = Array.from({ length: random.between(1, 3) }, () => ({ value: 'v', timestamp: time() }))
    const type = random.pick(['ABORT', 'ABORT', 'COMMIT'] as const)
    const transaction = random.chance(0.6) && { ...producer, baseSequence: 7 * baseOffset, isTransactional: true }
    const bytes = random.chance(0.35)
      ? encodeEndTransactionMarker({ ...header, ...producer, coordinatorEpoch: 0, type })
      : encodeBatch({ ...header, ...transaction, records })
    model.batches.push(new RecordBatch(bytes, 0))
    return bytes
  })
  const now = replica.node.world.clock.now()
  assert.equal(
    replica.log.append(Buffer.concat(batches), { origin: 'replication', leaderEpoch: 999, now }).errorCode,
    0
  )
}

/** Each begins while the last batches are still unwritten. */
const changes: Record<string, (model: Model) => unknown> = {
  append,
  roll: ({ replica }) => replica.append('|'),
  'save indexes': ({ replica }) => replica.log.completeActiveFiles(),
  async truncate(model) {
    const { nextOffset } = model.random.pick(kept(model).slice(-9))
    model.batches = model.batches.filter(({ baseOffset }) => baseOffset < nextOffset)
    await model.replica.log.truncateTo(nextOffset)
  },
  async 'delete records'(model) {
    const { log } = model.replica
    const offset = Math.min(model.startOffset + model.random.below(12), log.highWatermark)
    if (transactions(model.batches).some((txn) => txn.firstOffset < offset && offset <= txn.lastOffset)) return
    model.startOffset = offset
    log.advanceLogStartOffset(offset)
    await Promise.all([log.directory.keepLogStarts(), deleteOldSegments(log)])
  },
  async move({ replica: { manager, log } }) {
    const path = log.directory.path === '/data' ? '/other' : '/data'
    await manager.move(log.topicPartition, path)
    await manager.whenMoved(log.topicPartition)
    assert.equal(log.directory.path, path)
  },
  async crash({ replica, random }) {
    await replica.log.flush()
    await replica.restart(random.pick(['kill', 'power-loss'] as const))
  },
  async restart({ replica, random }) {
    const lost = random.pick([/^$/, /^$/, /index$/, /timeindex$/, /snapshot$/])
    await replica.restart(random.pick(['clean', 'clean', 'recover'] as const), () =>
      Promise.all(replica.files(lost).map((path) => replica.disk.unlink(path)))
    )
  }
}

async function compareReads(model: Model): Promise<void> {
  const { random, replica, startOffset } = model
  const { log } = replica
  const from = random.between(startOffset, log.logEndOffset - 1)
  const [endOffset, maxBytes] = [random.between(from + 1, log.logEndOffset), random.between(60, 300)]
  for (let offset = from; ;) {
    const wanted = model.batches.filter(({ nextOffset }) => offset < nextOffset && nextOffset <= endOffset)
    const read = await log.read(offset, { maxBytes, endOffset, minOneBatch: true })
    const got = wanted.filter(({ nextOffset }, index) => index === 0 || nextOffset <= read.nextOffset)
    assert.deepEqual(Buffer.concat(read.buffers), Buffer.concat(got.map((batch) => batch.bytes())))
    assert.ok(read.errorCode === 0 && (got.length === 1 || read.sizeInBytes <= maxBytes))
    read.release?.()
    if (got.length === 0) break
    offset = read.nextOffset
  }
  assert.deepEqual(
    (await log.abortedTransactions(from, endOffset)).map((txn) => ({ ...txn, isAborted: true })),
    transactions(model.batches).filter((txn) => txn.isAborted && txn.lastOffset >= from && txn.firstOffset < endOffset)
  )
}

async function compareTimes({ batches, random, replica: { log }, startOffset }: Model): Promise<void> {
  const records = batches
    .flatMap((batch) =>
      decodeRecords(batch).map(({ timestamp, offset }) => ({
        timestamp,
        offset,
        leaderEpoch: batch.partitionLeaderEpoch
      }))
    )
    .filter(({ offset }) => offset >= log.state.segments[0].baseOffset)
  const latest = Math.max(...records.map(({ timestamp }) => timestamp))
  assert.deepEqual(
    await log.offsetOfMaxTimestamp(),
    records.find(({ timestamp }) => timestamp === latest)
  )
  for (const time of [0, random.pick(records).timestamp, latest, latest + 1])
    assert.deepEqual(
      await log.offsetForTimestamp(time),
      records.find(({ timestamp, offset }) => timestamp >= time && offset >= startOffset)
    )
}

function compareState(model: Model): void {
  const { log, isReported, suspicions } = model.replica
  const batches = kept(model)
  const unstable = transactions(batches).filter(({ lastOffset }) => lastOffset >= log.highWatermark)
  const open = unstable.filter(({ lastOffset }) => lastOffset >= log.state.producers.loadedSnapshotOffset)
  const stable = (txns: AbortedTxn[]) => Math.min(log.highWatermark, ...txns.map(({ firstOffset }) => firstOffset))
  // A snapshot does not say which of its markers are committed.
  assert.ok(stable(unstable) <= log.lastStableOffset && log.lastStableOffset <= stable(open))
  assert.deepEqual(log.logStartOffset, model.startOffset)
  assert.deepEqual(log.logEndOffset, batches.at(-1)?.nextOffset)
  assert.equal(log.isWritable, true)
  assert.equal(isReported, false)
  assert.equal(suspicions, 0)
  assert.deepEqual(
    log.leaderEpochs,
    Array.from(
      Map.groupBy(batches, (batch) => batch.partitionLeaderEpoch),
      ([epoch, [{ baseOffset }]]) => ({ epoch, startOffset: Math.max(baseOffset, model.startOffset) })
    )
  )
  for (const id of [1, 2]) {
    const last = batches.findLast(({ producerId, isControl }) => producerId === id && !isControl)
    if (last !== undefined) assert.equal(log.state.producers.findDuplicate(last)?.lastOffset, last.lastOffset)
  }
}

async function run(model: Model): Promise<void> {
  const { replica, random } = model
  replica.limits = random.pick([{}, { indexCacheBytes: 1, openFiles: 2 }])
  await replica.addDirectory()
  for (let step = 0; step < STEPS; step++) {
    append(model)
    const [name, change] = random.pick(Object.entries(changes))
    try {
      await change(model)
      compareState(model)
      const { log } = replica
      await log.writer.whenWritten(log.logEndOffset)
      log.updateHighWatermark(Math.max(log.highWatermark, random.pick(model.batches.slice(-4)).nextOffset))
      if (random.chance(0.5)) log.tail.clear()
      // The next change sometimes finds indexes that nothing has loaded.
      if (random.chance(0.7)) await Promise.all([compareReads(model), compareTimes(model)])
    } catch (cause) {
      throw new Error(`after step ${step}: ${name}`, { cause })
    }
  }
  await compareTimes(model)
  await replica.write('|')
  for (const segment of replica.segments) assert.deepEqual(await scrubSegment(replica.log, segment, async () => {}), [])
  compareState(model)
}

sweepSeeds(
  'a log has the records, times, epochs and transactions of its batches after any changes',
  { seeds: 12 },
  async (sim) => {
    const random = sim.prng.fork('workload')
    const config = { indexIntervalBytes: random.pick([1, 150]), segmentBytes: random.pick([500, 5000]) }
    const replica = await sim.complete(Replica.open(sim, '', config))
    await sim.complete(run({ replica, random, batches: [], startOffset: 0, epoch: 0 }))
  }
)
