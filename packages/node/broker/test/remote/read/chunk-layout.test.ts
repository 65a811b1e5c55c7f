import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '@odradek/protocol'
import type { RemoteSegment } from '@odradek/remote'
import { checkChunk, chunkExtent, divide } from '../../../src/remote/read/chunk-layout.ts'
import { ID } from '../replica.ts'

const BYTES = 69
const leaderEpochs = [
  { leaderEpoch: 0, startOffset: 10 },
  { leaderEpoch: 1, startOffset: 13 }
]
const segment: RemoteSegment = {
  type: 'segment',
  topicIdPartition: ID,
  segmentId: ID.topicId,
  brokerId: 1,
  eventTimestampMs: 1,
  startOffset: 10,
  endOffset: 19,
  maxTimestampMs: 1,
  leaderEpochs,
  sizeInBytes: 6 * BYTES,
  customMetadata: null,
  state: 'COPY_SEGMENT_FINISHED',
  isTxnIndexEmpty: true
}
const index = (...numbers: number[]) => Buffer.from(Int32Array.from(numbers).buffer).swap32()

test('an offset index that goes back or leaves its segment is damaged', () => {
  for (const last of [
    [2, 4 * BYTES],
    [10, 4 * BYTES],
    [9, 6 * BYTES]
  ])
    assert.throws(() => divide(segment, index(2, 2 * BYTES, ...last), 1), { code: 'REMOTE_CORRUPT' })
})

test('a chunk whose offsets or epochs are impossible is damaged, and an unlikely one is irregular', () => {
  const layout = divide(segment, index(2, 2 * BYTES, 6, 4 * BYTES), 1)
  const check = (offsets: number[], epochs = [0, 1], change = (bytes: Buffer) => bytes) => {
    const batches = offsets.map((baseOffset, at) =>
      encodeBatch({ baseOffset, partitionLeaderEpoch: epochs[at], timestamp: 1, records: [{ value: 'v' }] })
    )
    return checkChunk(segment, layout, chunkExtent(layout, 1, 0), change(Buffer.concat(batches))).isRegular
  }
  assert.deepEqual(
    [check([12, 13]), check([12, 15]), check([11, 12], [0, 0]), check([12, 13], [0, 0]), check([12, 13], [1, 1])],
    [true, false, false, false, false]
  )
  for (const offsets of [[12], [12, 12], [12, 16], [13, 14]])
    assert.throws(() => check(offsets), { code: 'REMOTE_CORRUPT' })
  assert.throws(() => check([12, 13], [0, 1], (bytes) => bytes.fill(0)), { code: 'REMOTE_CORRUPT' })
})
