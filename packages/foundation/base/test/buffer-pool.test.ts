import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BufferPool } from '../src/buffer-pool.ts'

const KIB = 1024

test('a pool keeps no more than its limit, and no buffer above its largest size', () => {
  const pool = new BufferPool(128 * KIB, 64 * KIB)
  const taken = [60, 60, 60, 100].map((size) => pool.take(size * KIB))
  for (const buffer of taken) pool.release(buffer.subarray(1))
  const isReused = (size: number) => {
    const { buffer } = pool.take(size * KIB)
    return taken.some((earlier) => earlier.buffer === buffer)
  }
  assert.deepEqual([100, 60, 60, 60].map(isReused), [false, true, true, false])
})

test('a buffer has room for its size, and a small one wastes at most a quarter', () => {
  const pool = new BufferPool(0)
  for (let size = 16 * KIB; size <= 128 * KIB; size += 999) {
    const { length } = pool.take(size)
    assert.ok(length >= size && length <= size * 1.25, `${length} bytes for ${size}`)
  }
})

test('buffers of an earlier size give way to those that are needed now', () => {
  const pool = new BufferPool(64 * KIB)
  for (const buffer of [pool.take(32 * KIB), pool.take(32 * KIB)]) pool.release(buffer)
  const larger = pool.take(64 * KIB)
  pool.release(larger)
  assert.equal(pool.take(64 * KIB), larger)
})

test('a pool drops the buffers that were unused for 330 s, and has room for new ones', () => {
  const pool = new BufferPool(32 * KIB)
  const [unused, used] = [pool.take(1), pool.take(1)]
  for (const buffer of [unused, used]) pool.release(buffer)
  for (let nowMs = 0; nowMs <= 330_000; nowMs += 5_000) {
    pool.trim(nowMs)
    assert.equal(pool.take(1), used)
    pool.release(used)
  }
  const [first, second] = [pool.take(1), pool.take(1)]
  assert.ok(first === used && second !== unused)
  for (const buffer of [first, second]) pool.release(buffer)
  pool.trim(335_000)
  pool.trim(664_999)
  assert.ok(pool.take(1) === second && pool.take(1) === first)
})

test('a cleared pool is empty and has all its room', () => {
  const pool = new BufferPool(16 * KIB)
  const [old, fresh] = [pool.take(1), pool.take(1)]
  pool.release(old)
  pool.clear()
  pool.release(fresh)
  assert.ok(pool.take(1) === fresh && pool.take(1) !== old)
})
