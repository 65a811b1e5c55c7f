import assert from 'node:assert/strict'
import { test } from 'node:test'
import { iterateBatches, setBaseOffset } from '@odradek/protocol'
import { addBuffer, LogTail, TailCache } from '../../src/log/tail-cache.ts'
import { batchOf } from '../support.ts'

const MIB = 1024 * 1024

function batch(offset: number, size: number): Buffer {
  const bytes = batchOf(['x'.repeat(Math.max(size - 72, 1))])
  setBaseOffset(bytes, 0, offset)
  return bytes
}

interface TestLog {
  tail: LogTail
  written: number
  push(offset: number, size: number): Buffer
}

function logOn(cache: TailCache): TestLog {
  const log: TestLog = {
    tail: new LogTail(cache, (offset) => offset <= log.written),
    written: Number.POSITIVE_INFINITY,
    push: (offset, size) => log.tail.push(batch(offset, size), offset, offset + 1)
  }
  return log
}

const offsetsOf = (buffers: Buffer[]): number[] =>
  iterateBatches(Buffer.concat(buffers)).map(({ baseOffset }) => baseOffset)

test('the oldest bytes of all logs are evicted at the budget, and each log keeps a contiguous end', () => {
  const cache = new TailCache(8 * MIB)
  const [first, second] = [logOn(cache), logOn(cache)]
  first.push(0, 10_000)
  for (let i = 0; i < 100; i++) second.push(i, 100_000)
  assert.equal(first.tail.firstOffset, Number.POSITIVE_INFINITY)
  assert.ok(cache.sizeInBytes <= 8 * MIB)
  const start = second.tail.firstOffset
  assert.ok(start > 0 && start < 60, `begins at ${start}`)
  const { buffers } = second.tail.collect(start, 100 * MIB, 100, false)
  assert.deepEqual(
    offsetsOf(buffers),
    Array.from({ length: 100 - start }, (_, i) => start + i)
  )
  first.push(1, 5000)
  assert.equal(first.tail.firstOffset, 1)
  second.tail.clear()
  assert.equal(second.tail.firstOffset, Number.POSITIVE_INFINITY)
})

test('consecutive batches of a log that are adjacent in memory are returned as one buffer', () => {
  const log = logOn(new TailCache(8 * MIB))
  for (let i = 0; i < 10; i++) log.push(i, 200)
  const { buffers, nextOffset, sizeInBytes } = log.tail.collect(3, MIB, 10, false)
  assert.equal(buffers.length, 1)
  assert.equal(sizeInBytes, buffers[0].length)
  assert.equal(nextOffset, 10)
  assert.deepEqual(offsetsOf(buffers), [3, 4, 5, 6, 7, 8, 9])
})

test('a read ends before the limit in bytes or offsets, at whole batches, with at least one batch on request', () => {
  const { tail, push } = logOn(new TailCache(8 * MIB))
  for (let i = 0; i < 10; i++) push(i, i < 5 ? 300 : 6000)
  assert.deepEqual(offsetsOf(tail.collect(1, 700, 10, false).buffers), [1, 2])
  assert.deepEqual(offsetsOf(tail.collect(1, MIB, 7, false).buffers), [1, 2, 3, 4, 5, 6])
  assert.deepEqual(tail.collect(6, 100, 10, false).buffers, [])
  assert.deepEqual(offsetsOf(tail.collect(6, 100, 10, true).buffers), [6])
  assert.equal(tail.collect(6, 100, 10, true).nextOffset, 7)
  assert.equal(tail.collect(6, 100, 10, false).nextOffset, 6)
})

/** Fills the cache until every reusable slab has been reused. */
function churn(cache: TailCache): void {
  const log = logOn(cache)
  for (let i = 0; i < 400; i++) log.push(i, 100_000)
  log.tail.clear()
}

test('borrowed bytes are not overwritten before the reader releases them', () => {
  const cache = new TailCache(4 * MIB)
  const log = logOn(cache)
  log.push(7, 1000)
  const { buffers, release } = log.tail.collect(7, MIB, 8, true)
  const before = Buffer.concat(buffers)
  churn(cache)
  assert.equal(log.tail.firstOffset, Number.POSITIVE_INFINITY, 'evicted')
  assert.deepEqual(Buffer.concat(buffers), before)
  release()
  release()
  churn(cache)
})

test('bytes that are still being written to disk are not overwritten', () => {
  const cache = new TailCache(4 * MIB)
  const log = logOn(cache)
  log.written = 3
  const unwritten = log.push(3, 1000)
  const before = Buffer.from(unwritten)
  churn(cache)
  assert.deepEqual(unwritten, before)
})

test('an append that evicts the oldest slab is not lost itself', () => {
  const cache = new TailCache(8 * MIB)
  const log = logOn(cache)
  for (let end = 1; end <= 1000; end++) {
    log.push(end - 1, 50_000)
    if (end % 20 > 0) continue
    const { buffers, nextOffset, release } = log.tail.collect(log.tail.firstOffset, 100 * MIB, end, false)
    assert.equal(nextOffset, end)
    assert.equal(offsetsOf(buffers).length, end - log.tail.firstOffset)
    release()
  }
})

test('the number of tiny batches of logs that take turns is limited, because each costs more heap than bytes', () => {
  const cache = new TailCache(4 * MIB)
  const logs = [logOn(cache), logOn(cache)]
  for (let offset = 0; offset < 10_000; offset++) for (const log of logs) log.push(offset, 80)
  const start = logs[0].tail.firstOffset
  assert.ok(start >= 10_000 - 4096 && start <= 10_000 - 2048, `begins at ${start}`)
  assert.deepEqual(
    offsetsOf(logs[0].tail.collect(start, MIB, 10_000, false).buffers),
    Array.from({ length: 10_000 - start }, (_, i) => start + i)
  )
})

for (const [what, isReused, use] of [
  ['was written', true, () => {}],
  ['was lent and given back', true, ({ tail }: TestLog) => tail.collect(0, MIB, 2, true).release()],
  [
    'is still lent to one of two readers',
    false,
    ({ tail }: TestLog) => {
      const [{ release }] = [0, 1].map((offset) => tail.collect(offset, MIB, 2, true))
      release()
      release()
    }
  ],
  ['is half written', false, (log: TestLog) => Object.assign(log, { written: 1 })],
  ['was dropped before its write', false, (log: TestLog) => Object.assign(log, { written: 1 }).tail.clear()]
] as const)
  test(`an evicted slab that ${what} is ${isReused ? 'used again' : 'left alone'}`, () => {
    const log = logOn(new TailCache(2 * MIB))
    const [first] = [0, 1].map((offset) => log.push(offset, 100))
    use(log)
    assert.equal(log.tail.push(Buffer.alloc(2 * MIB), 2, 3).buffer === first.buffer, isReused)
  })

test('a tail forgets the batches that begin below an offset, and starts afresh when it is cleared', () => {
  const { tail, push } = logOn(new TailCache(2 * MIB))
  for (const offset of [0, 1, 2]) push(offset, 5000)
  tail.forgetBelow(1)
  assert.equal(tail.firstOffset, 1)
  tail.clear()
  for (const offset of [7, 8]) push(offset, 5000)
  assert.deepEqual(offsetsOf(tail.collect(7, MIB, 9, true).buffers), [7, 8])
})

test('buffers are joined only within one piece of memory', () => {
  const buffers: Buffer[] = [Buffer.alloc(2, 'a').subarray(0, 1)]
  addBuffer(buffers, Buffer.alloc(2, 'b').subarray(1))
  assert.equal(buffers.join(''), 'ab')
})

test('among many logs with small appends, only those with a reader stay in the cache', () => {
  const cache = new TailCache(48 * MIB)
  const [read, unread] = [logOn(cache), logOn(cache)]
  read.tail.onRead(0)
  for (let offset = 0; offset < 4; offset++) {
    assert.equal(unread.tail.skips({ monotonicMs: () => 0 }), false)
    for (const log of [read, unread]) log.push(offset, 100)
  }

  assert.deepEqual([read.tail.skips({ monotonicMs: () => 4999 }), read.tail.firstOffset], [false, 0])
  assert.deepEqual(
    [unread.tail.skips({ monotonicMs: () => 4999 }), unread.tail.firstOffset],
    [true, Number.POSITIVE_INFINITY]
  )

  // A reader that waits for a rare record gets it from memory, however long the pause was.
  unread.tail.onRead(5000)
  assert.equal(unread.tail.skips({ monotonicMs: () => 60_000 }), false)
})
