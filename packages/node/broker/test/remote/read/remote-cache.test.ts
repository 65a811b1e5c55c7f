import assert from 'node:assert/strict'
import { test } from 'node:test'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { RemoteCache } from '../../../src/remote/read/remote-cache.ts'

test('a failed load is not kept, and neither it nor an idle entry holds the share of reading ahead', async () => {
  const world = new VirtualWorld()
  const cache = new RemoteCache(world.clock, () => 400)
  const fail = () => Promise.reject(new Error('away'))
  const readAhead = (key: string) => cache.readAhead(key, 100, async () => ({ sizeInBytes: 100 }))
  void cache.get('a', fail)
  cache.readAhead('b', 100, fail)
  await world.settle()
  assert.equal(cache.has('a'), false)
  assert.equal(readAhead('c'), true)
  assert.equal(readAhead('d'), false, 'the share is used up')

  await world.advance(10)
  cache.trim(10)
  assert.equal(cache.sizeInBytes, 0)
  assert.equal(readAhead('d'), true)
})

test('the cache evicts spent entries first, and then those that were unused for longest', async () => {
  const evicted: number[] = []
  const cache = new RemoteCache(
    new VirtualWorld().clock,
    () => 340,
    ({ sizeInBytes }) => evicted.push(sizeInBytes - 80)
  )
  const use = async (...keys: number[]) => {
    for (const key of keys) await cache.get(String(key), async () => ({ sizeInBytes: 80 + key }))
  }
  cache.readAhead('1', 81, async () => ({ sizeInBytes: 81 }))
  await use(1, 2, 3, 4)
  for (const key of '139') cache.markSpent(key)
  await use(1, 5, 6, 7)
  assert.deepEqual(evicted, [3, 2, 4])
  assert.equal(cache.sizeInBytes, 339)
  assert.equal(cache.has('2'), false)
  assert.deepEqual(
    ['a', 'b'].map((key) => cache.readAhead(key, 80, () => new Promise(() => {}))),
    [true, false]
  )
})
