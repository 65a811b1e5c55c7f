import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { FolderStore } from '../src/stores/folder-store.ts'
import { createSegment, createSegmentData, createWorld, openStorage, signal } from './support.ts'

const SEGMENT_BYTES = 1_700_000
/** What the broker reads at once for 120 partitions, with its default cache. */
const READ_BYTES = 550_000

test('a replay of 120 compressed partitions downloads at most 1.2 times their bytes', async (t) => {
  const [put, getRange] = [
    t.mock.method(FolderStore.prototype, 'put'),
    t.mock.method(FolderStore.prototype, 'getRange')
  ]
  const storage = await openStorage(createWorld(), 'odradek', { url: '/tier', 'compression.enabled': 'true' })
  const { data, log } = createSegmentData(1, SEGMENT_BYTES)
  const segments = Array.from({ length: 120 }, (_, seed) =>
    createSegment(createPrng(seed), { sizeInBytes: SEGMENT_BYTES })
  )
  for (const segment of segments) await storage.copySegment(segment, data, signal)
  // The middle round reads ahead.
  for (const round of [[0], [1, 2], [3]])
    for (const segment of segments) {
      const read = (index: number) =>
        storage.fetchSegment(segment, { position: index * READ_BYTES, length: READ_BYTES }, signal)
      const bytes = Buffer.concat(await Promise.all(round.map(read)))
      assert.ok(bytes.equals(log.subarray(round[0] * READ_BYTES, (round[0] + round.length) * READ_BYTES)))
    }
  let stored = 0
  for (const call of put.mock.calls) if (call.arguments[0].endsWith('.log')) stored += Number(await call.result)
  const ratio = getRange.mock.calls.reduce((sum, call) => sum + call.arguments[1].length, 0) / stored
  t.diagnostic(`${ratio} times`)
  assert.ok(ratio >= 1 && ratio <= 1.2, `${ratio} times`)
  assert.equal(storage.hasLargeChunks, false, 'the broker keeps its reads short')
})
