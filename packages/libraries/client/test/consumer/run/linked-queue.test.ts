import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { UnfinishedOffsets } from '../../../src/consumer/fetch/partition-state.ts'
import { LinkedQueue } from '../../../src/consumer/run/linked-queue.ts'

interface Item {
  readonly id: number
  next: Item | undefined
}

test('a chain keeps the order of an array, even with items that come back', () => {
  const random = createPrng(1)
  const items = Array.from({ length: 6 }, (_, id): Item => ({ id, next: undefined }))
  const chain = new LinkedQueue<Item>()
  let model: Item[] = []
  for (let step = 0; step < 2000; step++) {
    const item = random.pick(items)
    if (!model.includes(item)) {
      const add = random.pick(['push', 'unshift'] as const)
      chain[add](item)
      model[add](item)
    } else if (random.chance(0.7)) assert.equal(chain.shift(), model.shift())
    else {
      const goes = ({ id }: Item): boolean => id <= item.id
      assert.deepEqual(chain.remove(goes), model.filter(goes))
      model = model.filter((each) => !goes(each))
    }
    assert.deepEqual(chain.toArray(), model)
    assert.equal(chain.last, model.at(-1))
  }
})

test('the first unfinished offset is that of a plain list, with gaps and any order of finishing', () => {
  const random = createPrng(2)
  const unfinished = new UnfinishedOffsets()
  let model: number[] = []
  let last = 2 ** 31 - 500
  for (let step = 0; step < 5000; step++) {
    if (model.length === 0 || random.chance(0.6)) {
      last += random.pick([1, 1, 1, 2, 9])
      unfinished.add(last)
      model.push(last)
    } else if (random.chance(0.8)) unfinished.finish(model.splice(random.below(model.length), 1)[0])
    else {
      const offset = random.pick(model)
      unfinished.finishUpTo(offset)
      model = model.filter((each) => each > offset)
      if (random.chance(0.3)) {
        unfinished.addFirst(offset)
        model.unshift(offset)
      }
    }
    assert.equal(unfinished.first, model[0])
  }
})
