import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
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
