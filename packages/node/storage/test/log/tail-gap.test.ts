import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch, iterateBatches } from '@odradek/protocol'
import { LogTail, TailCache } from '../../src/log/tail-cache.ts'

test('a read in a gap of a copied, compacted log continues with the next cached batch', () => {
  const tail = new LogTail(new TailCache(8 << 20), () => true)
  const offsets = [0, 3, 4, 9]
  // Small batches would share an entry.
  const records = [{ value: Buffer.alloc(9000) }]
  for (const baseOffset of offsets)
    tail.push(encodeBatch({ baseOffset, records, timestamp: 1 }), baseOffset, baseOffset + 1)
  for (let offset = 0; offset <= 10; offset++) {
    const read = iterateBatches(Buffer.concat(tail.collect(offset, 1 << 20, 10, true).buffers))
    assert.deepEqual(
      read.map(({ baseOffset }) => baseOffset),
      offsets.filter((each) => each >= offset)
    )
  }
})
