import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { World } from '@odradek/world'
import type { PartitionLog } from '../../src/log/partition-log.ts'
import type { AbortedTxn } from '../../src/segment/txn-index.ts'
import { append, appendMarker, batchOf, createLog, memoryWorld, NOW, openManager, settle } from '../support.ts'

/** A world that counts the bytes that are read from files with this suffix. */
function counting(suffix: string): { world: World; read: { bytes: number } } {
  const world = memoryWorld()
  const read = { bytes: 0 }
  const { disk } = world
  const open = disk.open.bind(disk)
  disk.open = async (path, mode) => {
    const file = await open(path, mode)
    if (!path.endsWith(suffix)) return file
    const readRange = file.read.bind(file)
    file.read = (position, target, offset, length) => {
      read.bytes += length
      return readRange(position, target, offset, length)
    }
    return file
  }
  const readFile = disk.readFile.bind(disk)
  disk.readFile = async (path) => {
    const bytes = await readFile(path)
    if (path.endsWith(suffix)) read.bytes += bytes.length
    return bytes
  }
  return { world, read }
}

for (const { valueBytes, bytesMax } of [
  { valueBytes: 1000, bytesMax: 32 * 1024 },
  { valueBytes: 16_000, bytesMax: 100_000 },
  { valueBytes: 100_000, bytesMax: 400_000 }
]) {
  test(`a search by time reads little more than the batches of ${valueBytes} bytes beside its result`, async () => {
    const { world, read } = counting('.log')
    const manager = await openManager(world)
    const log = await createLog(manager)
    const count = 2_000_000 / valueBytes
    for (let i = 0; i < count; i++) append(log, batchOf(['x'.repeat(valueBytes)], { timestamp: NOW + i }))
    await settle(log)
    for (const offset of [0, 1, 2, 7, count - 1]) {
      read.bytes = 0
      assert.equal((await log.offsetForTimestamp(NOW + offset))?.offset, offset)
      assert.ok(read.bytes <= bytesMax, `${read.bytes} bytes for offset ${offset}`)
    }
    await manager.shutdown({ clean: false })
  })
}

const TXN_INDEX = '/data/topic-0/00000000000000000000.txnindex'

function begin(log: PartitionLog, producerId: number): number {
  return append(log, batchOf(['v'], { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true }))
    .baseOffset
}

function abort(log: PartitionLog, producerId: number, firstOffset = begin(log, producerId)): number[] {
  return [firstOffset, appendMarker(log, { producerId, producerEpoch: 0, isAbort: true }).offset]
}

const rangesOf = (txns: AbortedTxn[]): number[][] =>
  txns.map(({ firstOffset, lastOffset }) => [firstOffset, lastOffset])

/** A sealed segment with 4,001 aborted transactions, of which one is open during 1,500 others. */
async function manyAborted() {
  const { world, read } = counting('.txnindex')
  const manager = await openManager(world)
  const log = await createLog(manager)
  const all: number[][] = []
  let longFirstOffset = -1
  for (let i = 1; i <= 4000; i++) {
    if (i === 2000) longFirstOffset = begin(log, 0)
    if (i === 3500) all.push(abort(log, 0, longFirstOffset))
    all.push(abort(log, i))
  }
  log.roll(NOW)
  all.push(abort(log, 5000))
  await settle(log)
  await log.flush()
  const check = async (at: PartitionLog, from: number, to: number): Promise<number> => {
    read.bytes = 0
    const expected = all.filter(([firstOffset, lastOffset]) => lastOffset >= from && firstOffset < to)
    assert.deepEqual(rangesOf(await at.abortedTransactions(from, to)), expected, `from ${from} to ${to}`)
    return read.bytes
  }
  return { world, manager, log, check }
}

test('a lookup of aborted transactions reads only its part of a long index, also after a restart', async () => {
  const { world, manager, log, check } = await manyAborted()
  const checkAll = async (at: PartitionLog): Promise<void> => {
    for (const from of [0, 1, 1022, 1023, 1024, 1025, 1026, 3000, 7100, 7995, 8001]) {
      const bytes = await check(at, from, from + 10)
      assert.ok(bytes < 40_000, `${bytes} bytes from offset ${from}`)
    }
    for (const from of [0, 3990, 5000]) for (const length of [20, 9000]) await check(at, from, from + length)
  }
  await checkAll(log)
  await manager.shutdown({ clean: true })
  const again = await openManager(world)
  const reopened = again.get({ topic: 'topic', partition: 0 })!
  await check(reopened, 0, 10)
  await checkAll(reopened)
  await again.shutdown({ clean: false })
})

test('a part of a long transaction index that is damaged after its first use is built again', async () => {
  const { world, manager, log, check } = await manyAborted()
  const bytes = Buffer.from(await world.disk.readFile(TXN_INDEX))
  await world.disk.writeFileAtomic(TXN_INDEX, bytes.fill(0, 600 * 34, 700 * 34))
  await check(log, 1100, 1500)
  assert.ok((await check(log, 1100, 1500)) < 40_000)
  await manager.shutdown({ clean: false })
})

test('a long transaction index that is truncated and sealed again returns its new entries', async () => {
  const { manager, log } = await manyAborted()
  await log.truncateTo(3000)
  append(log, batchOf(['shifts the offsets']))
  const added = Array.from({ length: 600 }, (_, i) => abort(log, 10_000 + i))
  log.roll(NOW)
  await log.flush()
  assert.deepEqual(rangesOf(await log.abortedTransactions(3000, 9000)), added)
  await manager.shutdown({ clean: false })
})

test('a transaction that is aborted while a long index is saved, just before its segment is sealed, stays aborted', async () => {
  const world = memoryWorld()
  const manager = await openManager(world)
  const log = await createLog(manager)
  const open = world.disk.open.bind(world.disk)
  const late = Promise.withResolvers<number[]>()
  world.disk.open = (path, mode) => {
    if (path !== TXN_INDEX) return open(path, mode)
    world.disk.open = open
    late.resolve(abort(log, 0))
    log.roll(NOW)
    return open(path, mode)
  }
  for (let i = 1; i <= 1100; i++) abort(log, i)
  await settle(log)
  await log.completeActiveFiles()
  const last = await late.promise
  await log.flush()
  assert.deepEqual(rangesOf(await log.abortedTransactions(last[0], last[1])), [last])
  await manager.shutdown({ clean: false })
})
