import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ChunkMemory } from '../../../src/remote/read/chunk-memory.ts'

test('the memory of a remote chunk is reused only after the cache and all responses have let go', () => {
  const memory = new ChunkMemory()
  const chunk = memory.allocate(2_000_000)
  const isReused = (): boolean => memory.allocate(2_000_001).buffer === chunk.buffer
  const [first, second] = [memory.hold(chunk.subarray(10)), memory.hold(chunk)]
  memory.release(chunk)
  first?.()
  first?.()
  assert.equal(isReused(), false)
  second?.()
  assert.deepEqual([isReused(), isReused()], [true, false])
})
