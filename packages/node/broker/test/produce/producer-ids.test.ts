import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { ProducerIds } from '../../src/produce/producer-ids.ts'

test('without a controller the ids of the block are used up, and the next block comes when it is back', async () => {
  const blocks = [{ firstProducerId: 0, size: 20 }]
  const ids = new ProducerIds(async () => blocks.pop() ?? Promise.reject(new Error('away')))
  for (let id = 0; id < 20; id++) {
    assert.equal(await ids.next(), id)
    // An unhandled rejection, which would end the broker, fails the test here.
    await setImmediate()
  }
  await assert.rejects(async () => ids.next(), /away/)
  blocks.push({ firstProducerId: 100, size: 20 })
  assert.deepEqual(await Promise.all([ids.next(), ids.next()]), [100, 101])
})

test('more waiting producers than a block has ids get different ones, all from assigned blocks', async () => {
  let blocks = 0
  const ids = new ProducerIds(async () => ({ firstProducerId: 100 * blocks++, size: 2 }))
  assert.deepEqual(await Promise.all(Array.from({ length: 5 }, () => ids.next())), [0, 1, 100, 101, 200])
})
