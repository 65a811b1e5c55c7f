import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { World } from '@odradek/world'
import { append, batchOf, createLog, logConfig, memoryWorld, openManager, settle, values } from '../support.ts'

const SIZE = 20_000

/** The world's disk, with every read of a segment noted, and delayed or failed by `onRead`. */
function watched(onRead: () => Promise<void> | undefined = () => undefined): {
  world: World
  reads: number[]
  lengths: number[]
} {
  const world = memoryWorld()
  const reads: number[] = []
  const lengths: number[] = []
  const { disk } = world
  const open = disk.open.bind(disk)
  disk.open = async (path, mode) => {
    const file = await open(path, mode)
    if (!path.endsWith('.log')) return file
    const read = file.read.bind(file)
    file.read = async (position, target, offset, length) => {
      reads.push(position)
      lengths.push(length)
      await onRead()
      return read(position, target, offset, length)
    }
    return file
  }
  return { world, reads, lengths }
}

async function filled(world: World, limits: { readAheadBytes?: number } = {}) {
  const config = logConfig({ segmentBytes: 10_000_000 })
  const manager = await openManager(world, { config, limits })
  const log = await createLog(manager, config)
  for (let i = 0; i < 30; i++) append(log, batchOf([`v${i}:${'x'.repeat(SIZE)}`]))
  await settle(log)
  log.tail.clear()
  return { manager, log }
}

const one = { maxBytes: SIZE + 200, minOneBatch: true }
const immediate = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))
/** A response is sent in the first turn after its read, and the next range is started in the second. */
const turn = (): Promise<void> => immediate().then(immediate).then(immediate)

test('the next range of a sequential reader is read in advance, once', async () => {
  const { world, reads } = watched()
  const { manager, log } = await filled(world)
  reads.length = 0
  for (let offset = 0; offset < 10; offset++) {
    const result = await log.read(offset, one)
    assert.equal(result.errorCode, 0)
    assert.deepEqual(result.nextOffset, offset + 1)
    result.release?.()
    await turn()
    // the first read shows no pattern yet; from the second on one more range is being read
    assert.equal(reads.length, offset === 0 ? 1 : offset + 2)
  }
  assert.equal(new Set(reads).size, reads.length, 'nothing was read twice')
  await manager.shutdown({ clean: false })
})

test('readers that jump cause no reads in advance', async () => {
  const { world, reads } = watched()
  const { manager, log } = await filled(world)
  reads.length = 0
  for (const offset of [3, 20, 7, 15, 1]) (await log.read(offset, one)).release?.()
  await turn()
  assert.equal(reads.length, 5)
  await manager.shutdown({ clean: false })
})

test('data read before a truncation is not returned after it', async () => {
  const { world } = watched()
  const { manager, log } = await filled(world)
  for (let offset = 0; offset < 5; offset++) (await log.read(offset, one)).release?.()
  await turn()
  assert.ok(log.node.ahead.usedBytes > 0)
  await log.truncateTo(5)
  for (let i = 5; i < 9; i++) append(log, batchOf([`new ${i}`]))
  await settle(log)
  log.tail.clear()
  assert.deepEqual(await values(log, { from: 5 }), ['new 5', 'new 6', 'new 7', 'new 8'])
  await manager.shutdown({ clean: false })
})

test('a range that could not be read in advance is read again on request', async () => {
  let count = -1
  const { world, reads } = watched(() =>
    ++count === 2 ? Promise.reject(Object.assign(new Error('out of luck'), { code: 'EMFILE' })) : undefined
  )
  const { manager, log } = await filled(world)
  count = -1
  reads.length = 0
  for (const offset of [0, 1, 2]) {
    const result = await log.read(offset, one)
    assert.equal(result.errorCode, 0)
    assert.deepEqual(result.nextOffset, offset + 1)
    result.release?.()
    await turn()
  }
  // the third read failed, and the fourth reads the same range again
  assert.equal(reads.length, 5)
  assert.equal(reads[2] === reads[3], true)
  await manager.shutdown({ clean: false })
})

test('only the first range of an answer is read before a task that the reader defers, such as the sending', async () => {
  const { world } = watched()
  const { manager, log } = await filled(world)
  for (const offset of [0, 1, 10, 11, 20, 21]) await log.read(offset, one)
  const used = log.node.ahead.usedBytes
  const atSend = await new Promise<number>((resolve) => world.timers.defer(() => resolve(log.node.ahead.usedBytes)))
  await turn()
  const ranges = [used, atSend, log.node.ahead.usedBytes].map((bytes) => Math.floor(bytes / SIZE))
  assert.deepEqual(ranges, [1, 1, 3])
  await manager.shutdown({ clean: false })
})

test('readers that take turns and need more than the limit together read nothing twice', async () => {
  const { world, reads } = watched()
  const limit = 3 * (SIZE + 1000)
  const { manager, log } = await filled(world, { readAheadBytes: limit })
  reads.length = 0
  for (let step = 0; step < 5; step++) {
    for (const start of [0, 5, 10, 15, 20, 25]) {
      const result = await log.read(start + step, one)
      assert.equal(result.nextOffset, start + step + 1)
      await turn()
      assert.ok(log.node.ahead.usedBytes <= limit, `${log.node.ahead.usedBytes} bytes`)
    }
  }
  assert.ok(log.node.ahead.usedBytes > 0)
  // Each of the three ranges that are left is the first batch of the next reader.
  assert.equal(reads.length, 30 + 3)
  await manager.shutdown({ clean: false })
  assert.equal(log.node.ahead.usedBytes, 0)
})

test('the range of a reader that has left gives way after two seconds', async () => {
  const { world, reads } = watched()
  let skippedMs = 0
  const clock = { ...world.clock, monotonicMs: () => world.clock.monotonicMs() + skippedMs }
  const { manager, log } = await filled({ ...world, clock }, { readAheadBytes: SIZE + 1000 })
  for (const offset of [0, 1, 10]) await log.read(offset, one)
  await turn()
  skippedMs = 2000
  await log.read(11, one)
  await turn()
  reads.length = 0
  const { sizeInBytes } = await log.read(12, one)
  assert.ok(reads.length === 1 && reads[0] > 12.5 * sizeInBytes, `only the range after it is read: ${reads}`)
  await manager.shutdown({ clean: false })
})

test('a read with no room for the next batch reads nothing, and keeps the range for the next read', async () => {
  const { world, reads } = watched()
  const { manager, log } = await filled(world)
  for (const offset of [0, 1]) await log.read(offset, one)
  await turn()
  reads.length = 0
  const none = await log.read(2, { maxBytes: SIZE })
  assert.equal(none.sizeInBytes, 0)
  assert.equal(none.nextOffset, 2)
  assert.deepEqual(reads, [])
  const next = await log.read(2, { maxBytes: SIZE + 200 })
  assert.equal(next.nextOffset, 3)
  assert.deepEqual(reads, [3 * next.sizeInBytes])
  // A reader without a known position learns the size of the batch from its first read.
  await turn()
  reads.length = 0
  for (let i = 0; i < 3; i++) assert.equal((await log.read(20, { maxBytes: SIZE })).sizeInBytes, 0)
  assert.equal(reads.length, 1)
  assert.equal((await log.read(20, { maxBytes: 1, minOneBatch: true })).nextOffset, 21)
  await manager.shutdown({ clean: false })
})

test('a small read does not make the next one smaller than its reader allows', async () => {
  const { manager, log } = await filled(watched().world)
  for (const offset of [0, 1]) await log.read(offset, one)
  await turn()
  assert.equal((await log.read(2, { maxBytes: 5 * (SIZE + 200) })).nextOffset, 7)
  await manager.shutdown({ clean: false })
})

const MAX_BYTES = 100_000
const SHAPES: Record<string, (index: number) => number> = {
  'slightly larger than a read': (index) => 101_000 + ((index * 7919) % 5000),
  'much larger than a read': (index) => 300_000 + ((index * 7919) % 5000),
  'larger than half a read': (index) => 55_000 + ((index * 7919) % 5000),
  'with very different sizes': (index) => [250_000, 60_000, 30_000, 120_000, 70_000][index % 5]
}

for (const [shape, sizeOf] of Object.entries(SHAPES)) {
  for (const isFirst of [true, false]) {
    test(`batches ${shape} are read once${isFirst ? '' : ', also as a later partition of a fetch'}`, async () => {
      const { world, lengths } = watched()
      const manager = await openManager(world)
      const log = await createLog(manager)
      const batches = Array.from({ length: 30 }, (_, index) => batchOf([`${index}`.padEnd(sizeOf(index), `${index}.`)]))
      for (const batch of batches) append(log, batch)
      await settle(log)
      log.tail.clear()
      lengths.length = 0
      for (let offset = 0, step = 0; offset < batches.length; step++) {
        const minOneBatch = isFirst || step % 2 === 1
        let end = minOneBatch ? offset + 1 : offset
        while (end < batches.length && Buffer.concat(batches.slice(offset, end + 1)).length <= MAX_BYTES) end++
        const { buffers, nextOffset, release } = await log.read(offset, { maxBytes: MAX_BYTES, minOneBatch })
        assert.equal(nextOffset, end)
        assert.ok(Buffer.concat(buffers).equals(Buffer.concat(batches.slice(offset, end))))
        release?.()
        offset = end
        await turn()
      }
      // The first read knows no size yet.
      const ratio = lengths.reduce((sum, length) => sum + length) / log.sizeInBytes
      assert.ok(ratio < 1.06, `${ratio.toFixed(2)} bytes were read for each byte served`)
      await manager.shutdown({ clean: false })
    })
  }
}
