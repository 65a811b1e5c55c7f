// Runs alone, because it counts steps. An in-memory store of several pages, against a plain map.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { countSteps } from '@odradek/testkit/count-steps'
import { hashKey, KeyTable, seedKeyTables } from '../../src/state/key-table.ts'
import { MemoryBytes } from '../../src/state/sorted-bytes.ts'

const VALUE = Buffer.from('v')

test('a store keeps no keys in a Map, and its first range query does not grow with it', async (t) => {
  const { set } = Map.prototype
  t.after(() => Object.assign(Map.prototype, { set }))
  for (const count of [20_000, 80_000]) {
    let largest = 0
    Map.prototype.set = function (key, value) {
      largest = Math.max(largest, this.size)
      return set.call(this, key, value)
    }
    const map = new MemoryBytes()
    for (let index = 0; index < count; index++) map.set(`u${index}`, VALUE)
    assert.ok(largest === 0, `a Map of ${largest} keys`)

    const steps = await countSteps(() => assert.equal(map.entries({ from: 'u5' }).next().value?.[0], 'u5'))
    assert.ok(steps < 17_000, `${steps} steps for ${count} keys`)
  }
})

test('a store equals a plain map while its pages are split, iterated, emptied and moved', () => {
  const prng = createPrng(1)
  const randomKey = () => String(100_000 + prng.below(100_000))
  const model = new Map<string, string>()
  let map = new MemoryBytes()
  const read = (range = {}) => Array.from(map.entries(range), ([key, value]) => `${key}=${value}`).join()

  for (let round = 0; round < 4; round++) {
    for (let index = 0; index < 25_000; index++) {
      const key = randomKey()
      map.set(key, Buffer.from(`${round}`))
      model.set(key, `${round}`)
    }
    // The first page, pages in the middle, and the last page become empty.
    const [from, to] = [
      ['2', '3'],
      ['10', '145'],
      ['13', '18'],
      ['15', '2']
    ][round]
    for (const [key] of map.entries({ from, to, reverse: round === 2 })) map.delete(key)
    for (const key of model.keys()) {
      if (key >= from && key < to) model.delete(key)
    }
    // A few changes keep the order of their pages, even if a key is deleted and added again.
    for (let index = 0; index < 300; index++) {
      const key = String(140_000 + prng.below(100))
      if (index % 100 === 0) map.entries({ from: key }).next()
      if (model.delete(key)) map.delete(key)
      else map.set(key, Buffer.from(model.set(key, 'again').get(key) ?? ''))
    }
    map = map.moveTo(new MemoryBytes())

    const expected = Array.from(model, ([key, value]) => `${key}=${value}`).sort()
    assert.deepEqual([map.size, [...map.keys()].length], [model.size, model.size])
    assert.ok(read() === expected.join(), 'ascending')
    assert.ok(read({ reverse: true }) === expected.reverse().join(), 'descending')
  }
})

const KEYS = Array.from({ length: 50_000 }, (_, at) => `user-${at}`)

test('keys that share a bucket under one seed are spread under another', () => {
  const colliding = KEYS.filter((key) => (hashKey(key, 1) & 255) === 0)
  for (const seed of [2, 1 + 2 ** 16, 1 + 2 ** 30]) {
    const buckets = new Set(colliding.map((key) => hashKey(key, seed) & 255))
    assert.ok(buckets.size > 100, `${colliding.length} keys are in ${buckets.size} buckets`)
  }
})

test('the order of keys does not depend on the seed, and a table that is split after a new seed finds its keys', () => {
  const orders = [1, 2].map((seed) => {
    seedKeyTables(seed)
    const table = new KeyTable<number>()
    for (const [at, key] of KEYS.slice(0, 100).entries()) table.set(key, at)
    table.delete('user-7')

    seedKeyTables(3)
    const [lower, upper] = table.splitAt('user-5')
    assert.deepEqual([table.get('user-1'), lower.get('user-1'), upper.get('user-8')], [1, 1, 8])
    return [lower.keys, upper.keys]
  })
  assert.deepEqual(orders[0], orders[1])
})
