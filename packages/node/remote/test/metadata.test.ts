import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import {
  decodeRemoteLogMetadata,
  encodeRemoteLogMetadata,
  type RemoteLogMetadata,
  RemoteLogMetadataCache,
  type RemoteSegment,
  type RemoteSegmentState,
  remoteLogMetadataPartition,
  segmentStates
} from '../src/index.ts'
import { createSegment, topicIdPartition } from './support.ts'

const segment = createSegment(createPrng(0), {
  segmentId: 'Hh5d9TzYSEmC0n1xW-4pKA',
  startOffset: 5_000_000_000,
  endOffset: 5_000_000_099,
  sizeInBytes: 4096,
  leaderEpochs: [
    { leaderEpoch: 3, startOffset: 5_000_000_000 },
    { leaderEpoch: 5, startOffset: 5_000_000_040 }
  ]
})
const event = { topicIdPartition, brokerId: 2, eventTimestampMs: 1_700_000_000_001 }
const customMetadata = Buffer.from([1, 2, 3])
const update = ({ segmentId }: RemoteSegment, state: RemoteSegmentState): RemoteLogMetadata => ({
  ...event,
  type: 'update',
  segmentId,
  customMetadata,
  state
})

test('records have the bytes that Apache Kafka 4.4.0 writes', () => {
  const ofSegment =
    'AQAAB2xlZGdlcrt15NG+60P6pNXPSb9pvGcAAAAHAB4eXfU82EhJgtJ9cVvuKSgAAAAAASoF8gAAAAABKgXyYwAAAAIAAAGLz+VoAAAAAYvP5WgBAwAAAAMAAAABKgXyAAAAAAAFAAAAASoF8igAAAAQAA'
  const recorded: [RemoteLogMetadata, string][] = [
    [{ ...segment, isTxnIndexEmpty: true }, `${ofSegment}AAAQABAQ==`],
    [{ ...segment, customMetadata }, `${ofSegment}QBAgMAAA==`],
    [
      update(segment, 'DELETE_SEGMENT_STARTED'),
      'AQEAB2xlZGdlcrt15NG+60P6pNXPSb9pvGcAAAAHAB4eXfU82EhJgtJ9cVvuKSgAAAAAAgAAAYvP5WgBBAECAwIA'
    ],
    [
      { ...event, type: 'partitionDelete', state: 'DELETE_PARTITION_STARTED' },
      'AQIAB2xlZGdlcrt15NG+60P6pNXPSb9pvGcAAAAHAAAAAAIAAAGLz+VoAQEA'
    ]
  ]
  for (const [record, bytes] of recorded) {
    assert.equal(encodeRemoteLogMetadata(record).toString('base64'), bytes)
    const value = Buffer.from(bytes, 'base64')
    const decoded = decodeRemoteLogMetadata(value)
    value.fill(0)
    assert.deepEqual(decoded, record)
  }
})

test('records go to the partitions that Apache Kafka 4.4.0 chooses', () => {
  const chosen = (count: number) =>
    Array.from({ length: 8 }, (_, partition) => remoteLogMetadataPartition({ ...topicIdPartition, partition }, count))
  assert.deepEqual(chosen(50), [20, 17, 43, 27, 14, 23, 39, 49])
  assert.deepEqual(chosen(7), [5, 2, 2, 4, 6, 3, 2, 0])
})

test('an unknown type, version or state, an impossible segment and a truncated record are refused', () => {
  const bytes = encodeRemoteLogMetadata(update(segment, 'COPY_SEGMENT_FINISHED'))
  const changed = (index: number, value: number) => Buffer.from(bytes).fill(value, index, index + 1)
  const wrong = [
    changed(1, 9),
    changed(2, 1),
    changed(bytes.length - 2, 4),
    bytes.subarray(0, 20),
    encodeRemoteLogMetadata({ ...segment, endOffset: 1 }),
    encodeRemoteLogMetadata({ ...segment, leaderEpochs: [] })
  ]
  for (const value of wrong) assert.throws(() => decodeRemoteLogMetadata(value), { code: 'DECODE' })
})

const OFFSETS = 40
const EPOCHS = 4

/** Segments overlap, as those of several leaders do. */
function drawSegment(prng: Prng): RemoteSegment {
  const startOffset = prng.below(OFFSETS - 10)
  const endOffset = startOffset + prng.below(10)
  const leaderEpochs = [{ leaderEpoch: prng.below(EPOCHS - 1), startOffset }]
  if (endOffset > startOffset && prng.chance(0.5))
    leaderEpochs.push({ leaderEpoch: EPOCHS - 1, startOffset: startOffset + 1 + prng.below(endOffset - startOffset) })
  return createSegment(prng, { startOffset, endOffset, leaderEpochs, sizeInBytes: 1 + prng.below(1000) })
}

const epochAt = ({ leaderEpochs, endOffset }: RemoteSegment, offset: number) =>
  offset > endOffset ? undefined : leaderEpochs.findLast((entry) => entry.startOffset <= offset)?.leaderEpoch

function checkAgainstModel(cache: RemoteLogMetadataCache, all: RemoteSegment[]): void {
  const live = all.filter(({ state }) => state !== 'DELETE_SEGMENT_FINISHED')
  const sorted = live.toSorted((a, b) => a.startOffset - b.startOffset)
  const finished = sorted.filter(({ state }) => state === 'COPY_SEGMENT_FINISHED')
  const offsets = Array.from({ length: OFFSETS }, (_, offset) => offset)
  assert.deepEqual(cache.segments(), sorted)
  assert.equal(cache.segmentCount, live.length)
  assert.equal(cache.finishedCount, finished.length)
  assert.deepEqual(
    cache.finishedBytes,
    finished.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0)
  )
  for (let leaderEpoch = 0; leaderEpoch < EPOCHS; leaderEpoch++) {
    const has = (offset: number) => (candidate: RemoteSegment) => epochAt(candidate, offset) === leaderEpoch
    assert.equal(cache.segments(leaderEpoch).length, live.filter((one) => offsets.some((at) => has(at)(one))).length)
    for (const offset of offsets)
      assert.equal(cache.segmentAt({ leaderEpoch, offset })?.segmentId, finished.find(has(offset))?.segmentId)
  }
  for (const offset of offsets)
    assert.equal(
      cache.firstSegmentFrom(offset, () => true)?.segmentId,
      finished.find(({ endOffset }) => endOffset >= offset)?.segmentId
    )
}

test('the cache equals a plain model after any records', () => {
  const allowed = ['0>1', '0>2', '1>1', '1>2', '2>2', '2>3']
  for (let seed = 0; seed < 10; seed++) {
    const prng = createPrng(seed)
    const cache = new RemoteLogMetadataCache(topicIdPartition)
    const all: RemoteSegment[] = []
    for (let step = 1; step <= 200; step++) {
      const index = prng.below(all.length + 1)
      const known = all.at(index)
      if (known === undefined) {
        all.push(drawSegment(prng))
        assert.equal(cache.replay(all[index]), undefined)
      } else if (known.state !== 'DELETE_SEGMENT_FINISHED' && prng.chance(0.1)) {
        const isDropped = cache.replay({ ...known, state: 'COPY_SEGMENT_STARTED' }) !== undefined
        assert.equal(isDropped, known.state !== 'COPY_SEGMENT_STARTED')
      } else {
        const to = prng.chance(0.4) ? 1 : prng.below(4)
        const isAllowed = allowed.includes(`${segmentStates.indexOf(known.state)}>${to}`)
        assert.equal(cache.replay(update(known, segmentStates[to])) === undefined, isAllowed)
        if (isAllowed) all[index] = { ...known, customMetadata, state: segmentStates[to] }
      }
      if (step % 10 === 0) checkAgainstModel(cache, all)
    }
    cache.replay({ ...event, type: 'partitionDelete', state: 'DELETE_PARTITION_STARTED' })
    assert.notEqual(cache.replay({ ...drawSegment(prng), state: 'COPY_SEGMENT_FINISHED' }), undefined)
    checkAgainstModel(cache, all)
    cache.replay({ ...event, type: 'partitionDelete', state: 'DELETE_PARTITION_FINISHED' })
    checkAgainstModel(cache, [])
  }
})
