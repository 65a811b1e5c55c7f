import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { simulate } from '@odradek/testkit'
import { ChangeList } from '../../src/state/change-list.ts'
import { SortedRuns, sortChanges } from '../../src/state/disk/sorted-runs.ts'
import { TimeSlices } from '../../src/thread/time-slices.ts'

test('a merge returns the last change of each key in order, with any number of passes and oversized entries', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const { world } = sim.node('a')
    const { disk } = world
    const random = createPrng(1)
    const check = async (runCount: number): Promise<void> => {
      const runs = new SortedRuns(disk, '/runs', { mergeWidth: 3, readBytes: 64, batchBytes: 200, batchEntries: 5 })
      const model = new Map<string, string | undefined>()
      for (let run = 0; run < runCount; run++) {
        const list = new ChangeList()
        for (let left = 1 + random.below(20); left > 0; left--) {
          const key = '\0a\x80\xff'[random.below(4)].repeat(random.below(12) ** 2)
          const value = random.below(4) === 0 ? undefined : `${run}.${left}`.repeat(random.below(5) ** 3)
          list.add(key, value === undefined ? null : Buffer.from(value))
          model.set(key, value)
        }
        await runs.add(await new TimeSlices(world).run(sortChanges(list.toBuffer())))
      }

      const found: unknown[] = []
      for await (const batch of runs.merge(new AbortController().signal))
        ChangeList.of(batch).replay((key, value) => found.push([key.toString('latin1'), value?.toString()]))
      assert.deepEqual(
        found,
        [...model.keys()].sort().map((key) => [key, model.get(key)])
      )
      await runs.delete()
      assert.equal(await disk.exists('/runs'), false)
    }
    for (const runCount of [0, 1, 3, 4, 14]) await sim.complete(check(runCount))
  })
})
