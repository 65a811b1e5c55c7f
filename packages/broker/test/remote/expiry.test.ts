import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RemoteLogMetadataCache } from '@odradek/remote'
import { EpochCache, type PartitionLog } from '@odradek/storage'
import { retainedStartOffset } from '../../src/remote/expiry.ts'

test('missing records do not expire by the age of the records before them', () => {
  // `largestTimestamp` includes the hole at the end of the segment.
  const segments = [{ baseOffset: 0, size: 100, maxTimestamp: 1000, largestTimestamp: 5000 }, { baseOffset: 10 }]
  const offsets = { logStartOffset: 0, localLogStartOffset: 0, highWatermark: 10, lastStableOffset: 10 }
  const log = {
    ...offsets,
    state: { ...offsets, segments, epochs: new EpochCache(), segmentIndexFor: () => 0, segmentEnd: () => 10 },
    config: { isDelete: true, retentionMs: 1000, retentionBytes: -1 }
  } as unknown as PartitionLog
  const noCopies = {
    firstSegmentFrom: () => undefined,
    segmentAt: () => undefined
  } as unknown as RemoteLogMetadataCache
  assert.equal(retainedStartOffset(noCopies, log, { now: 3000, overdueOffset: 10 }), 0)
  assert.equal(retainedStartOffset(noCopies, log, { now: 7000, overdueOffset: 10 }), 10)
})
