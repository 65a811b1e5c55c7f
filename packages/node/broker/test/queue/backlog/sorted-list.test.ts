import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { SortedList } from '../../../src/queue/backlog/sorted-list.ts'

test('a list equals a sorted array after any share of it is deleted, in any order', () => {
  const random = createPrng(1)
  const list = new SortedList<number>((a, b) => a - b)
  const model = new Set<number>()
  const reads = [() => list.slice(0, Infinity), () => [...list.dropWhile(() => false)]]

  for (const [round, permille] of [1, 20, 500, 1000, 990, 40, 1000, 300].entries()) {
    while (model.size < 4000) {
      const element = random.between(0, 100_000)
      if (!model.has(element)) list.add(element)
      model.add(element)
    }
    for (const element of model) {
      if (random.between(0, 999) >= permille) continue
      list.delete(element)
      model.delete(element)
    }

    const expected = [...model].sort((a, b) => a - b)
    const isLow = (element: number) => element < 50_000
    assert.equal(list.size, expected.length)
    if (round % 4 === 2) assert.equal(list.countWhile(isLow), expected.filter(isLow).length)
    // In every fourth round, an insertion comes next.
    if (round % 4 !== 3 || round === 7) assert.deepEqual(reads[round % 2](), expected)
  }
})
