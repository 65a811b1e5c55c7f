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

test('buffers of an earlier size give way to those that are needed now', () => {
  const pool = new BufferPool(64 * KIB)
  for (const buffer of [pool.take(32 * KIB), pool.take(32 * KIB)]) pool.release(buffer)
  const larger = pool.take(64 * KIB)
  pool.release(larger)
  assert.equal(pool.take(64 * KIB), larger)
})
