// The pauses of a large TLS write, with a scripted wait for a core.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WritePacer } from '../../src/node/tls/write-pacer.ts'

const MIB = 1024 * 1024

/** Each slice takes 1 ms. `waitsMs` is the wait for a core during each slice. */
function pausesOf(bytes: number, waitsMs: readonly number[], lateMs = 0): (number | undefined)[] {
  let totalMs = 500
  const pacer = new WritePacer(bytes, () => totalMs)
  return waitsMs.map((waitMs) => {
    totalMs += waitMs
    pacer.charge(1)
    const sleepMs = pacer.pause()
    if (sleepMs !== undefined) pacer.resume(lateMs)
    return sleepMs
  })
}

test('a bulk write sleeps only after the event loop has waited for a core', () => {
  assert.deepEqual(pausesOf(16 * MIB, [0, 0, 1, 0, 0.25, 0.25]), [0, 0, 2, 0, 0, 1])
})

test('a bulk write keeps a quarter of the time, and soon recovers from a long wait', () => {
  assert.deepEqual(pausesOf(16 * MIB, [1000, 0, 0, 0, 0, 0, 0]), [3, 3, 3, 3, 3, 1, 0])
})

test('a smaller write yields, but never sleeps', () => {
  assert.deepEqual(pausesOf(MIB, [5, 5]), [0, 0])
})

test('a write gets as much time as other work took during its pause', () => {
  assert.deepEqual(pausesOf(16 * MIB, [0, 0, 0, 0], 3), [0, undefined, undefined, 0])
})
