import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { indexTypes } from '../src/index.ts'
import { decodeManifest, describeSegment, encodeManifest, type Manifest } from '../src/layouts/manifest.ts'
import { segmentName } from '../src/layouts/segment-pieces.ts'
import { createSegmentData, topicIdPartition } from './support.ts'

const { segment } = createSegmentData(1, 1000)
const forIndexes = (value: unknown) => Object.fromEntries(indexTypes.map((type) => [type, value]))
const manifest = partial<Manifest>({
  chunkBytes: 600,
  chunkPositions: [0, 30, 50],
  indexes: forIndexes({ position: 0, length: 8 }),
  checksums: { blockBytes: 500, blocks: Buffer.alloc(8), indexes: forIndexes(1) }
})
const bytes = encodeManifest(segment, manifest)
const withField = (name: string, value: unknown) =>
  Buffer.from(JSON.stringify(JSON.parse(String(bytes)), (key, old) => (key === name ? value : old)))

test('a manifest whose sizes do not fit is corrupt', () => {
  assert.deepEqual(decodeManifest(segment, bytes), manifest)
  const rows: [string, unknown, RegExp][] = [
    ['compression', false, /type variable does not fit/],
    ['originalChunkSize', 0, /0 is not a size/],
    ['originalChunkSize', 400, /2 chunks, not 3/],
    ['position', -1, /is not a size/],
    ['size', 0.5, /is not a size/],
    ['size', 2 ** 31, /is not a size/],
    ['offset', null, /is not a size/],
    ['blockBytes', 499, /checksums are missing/]
  ]
  for (const [name, value, message] of rows)
    assert.throws(() => decodeManifest(segment, withField(name, value)), { code: 'REMOTE_CORRUPT', message })
})

test('no segment is adopted from a manifest without its offsets and epochs', () => {
  const describe = (given: Buffer) => describeSegment(topicIdPartition, `${segmentName(segment)}.rsm-manifest`, given)
  assert.deepEqual(describe(bytes), segment)
  const rows: [string, unknown][] = [
    ['remoteLogSegmentMetadata', undefined],
    ['maxTimestampMs', null],
    ['endOffset', 99],
    ['originalFileSize', 0],
    ['segmentLeaderEpochs', {}],
    ['segmentLeaderEpochs', { 0: 100, 1: 'x' }],
    ['segmentLeaderEpochs', { '-1': 100 }]
  ]
  for (const [name, value] of rows)
    assert.throws(() => describe(withField(name, value)), { code: 'REMOTE_CORRUPT' }, name)
})
