import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '@odradek/protocol'
import { copiedBatches, NoCopy } from '../../../src/damage/repair/copies.ts'
import { append, batchOf, createLog, memoryWorld, openManager } from '../../support.ts'

const batch = (baseOffset: number, value: string, { count = 1, partitionLeaderEpoch = 0 } = {}) =>
  encodeBatch({ baseOffset, partitionLeaderEpoch, records: Array(count).fill({ value }), timestamp: 1 })

test('a repair takes no batch of a copy that is wrong itself, and asks the next copy', async (t) => {
  const manager = await openManager(memoryWorld())
  t.after(() => manager.shutdown({ clean: true }))
  const log = await createLog(manager)
  append(log, batchOf(['a', 'b', 'c']))
  const right = batch(0, 'right', { count: 2 })
  const wrongs = {
    'a gap': batch(1, 'x'),
    'an overlap': Buffer.concat([batch(0, 'x'), batch(0, 'x')]),
    'too many records': batch(0, 'x', { count: 3 }),
    'another epoch': batch(0, 'x', { partitionLeaderEpoch: 5 }),
    'a wrong checksum': batch(0, 'x').fill(7, 30, 31),
    'no batch': Buffer.alloc(100)
  }
  const copy = (...all: Buffer[]) =>
    Array.fromAsync(
      copiedBatches(
        log,
        { startOffset: 0, endOffset: 2 },
        { copies: all.map((bytes) => async () => bytes), acceptsGaps: false }
      ),
      (each) => each.bytes()
    )
  for (const [name, wrong] of Object.entries(wrongs)) {
    assert.deepEqual(await copy(wrong, right), [right], name)
    await assert.rejects(copy(wrong), NoCopy)
  }
})
