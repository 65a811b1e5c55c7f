import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { UnfinishedOffsets } from '../../../src/consumer/fetch/unfinished-offsets.ts'

for (const start of [0, 2 ** 31 - 500, 2 ** 32 - 500, 2 ** 53 - 100_000]) {
  test(`offsets from ${start} on behave as a plain list, with gaps and any order of finishing`, () => {
    const random = createPrng(2)
    let firsts = 0
    const unfinished = new UnfinishedOffsets(() => firsts++)
    const model = { open: [] as number[], done: [] as number[], firsts: 0 }
    let last = start

    for (let step = 0; step < 6000; step++) {
      // The list grows over many blocks, and then runs empty.
      const isGrowing = step % 1000 < 500
      if (model.open.length === 0 || random.chance(isGrowing ? 0.8 : 0.1)) {
        last += random.pick([1, 1, 1, 1, 2, 9, 70])
        unfinished.add(last)
        if (model.open.push(last) === 1) model.firsts++
      } else if (random.chance(0.97)) {
        const [offset] = model.open.splice(random.below(model.open.length), 1)
        unfinished.finish(offset)
        model.done.push(offset)
        unfinished.finish(random.pick(model.done))
      } else {
        const offset = random.pick(model.open.slice(0, 20))
        unfinished.finishUpTo(offset)
        model.open = model.open.filter((each) => each > offset)
        model.done = model.done.filter((each) => each > model.open[0])
        unfinished.addFirst(offset)
        if (model.open.unshift(offset) === 1) model.firsts++
      }

      model.done = model.done.filter((each) => each > model.open[0])
      assert.deepEqual(
        [unfinished.first, unfinished.lastDone, firsts],
        [model.open[0], Math.max(-1, ...model.done), model.firsts]
      )
    }
  })
}
