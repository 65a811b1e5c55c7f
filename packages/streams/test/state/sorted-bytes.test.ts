// Runs alone, because it counts steps. An in-memory store of several pages, against a plain map.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { countSteps } from '@odradek/testkit/count-steps'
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
