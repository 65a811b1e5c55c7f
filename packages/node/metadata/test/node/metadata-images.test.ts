import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch, iterateBatches } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { ImageChain } from '../../src/image/image-chain.ts'
import { encodeMetadataRecord, MetadataImage, metadataRecord } from '../../src/index.ts'
import { MetadataImages } from '../../src/metadata-images.ts'
import { decodeMetadataBatch, type LoadedMetadata } from '../../src/metadata-loader.ts'
import { MetadataStats } from '../../src/metadata-stats.ts'
import { incarnation } from '../support.ts'

const PLANNED = new Error('planned')
const names = (image: MetadataImage) => [...image.topicIds.keys()].sort().join('')
const encoded = (name: string, baseOffset: number) =>
  encodeBatch({
    baseOffset,
    timestamp: 1,
    records: [
      {
        value: encodeMetadataRecord(
          metadataRecord('TopicRecord', 0, { name, topicId: incarnation(name.charCodeAt(0)) })
        )
      }
    ]
  })
const decoded = (name: string, offset: number) => decodeMetadataBatch(iterateBatches(encoded(name, offset))[0])

/** Each letter is a batch with one topic. */
function onDisk(log: string, snapshotOffset = 0): LoadedMetadata {
  const chain = new ImageChain(MetadataImage.EMPTY)
  for (const [offset, name] of [...log].entries()) chain.append(decoded(name, offset))
  chain.commit(snapshotOffset)
  return partial<LoadedMetadata>({ chain, endOffset: log.length, deletedTopics: new Set() })
}

function prepare(log: string) {
  const load = Promise.withResolvers<LoadedMetadata>()
  const seen: unknown[] = []
  const images = new MetadataImages({
    loaded: onDisk(log),
    load: () => load.promise,
    onReloaded: () => seen.push('reloaded'),
    onFault: (_, error) => seen.push(error)
  })
  images.addPublisher({ name: 'test', onImage: (delta, image) => seen.push(`${names(delta.base)}>${names(image)}`) })
  seen.length = 0
  return { images, load, seen }
}

test('uncommitted records in memory are truncated without the disk, those of an ended leadership too', () => {
  const { images, seen } = prepare('a')
  images.commit(1)
  images.propose(decoded('b', 1), 1)
  images.propose(decoded('c', 2), 1)
  images.rollBack()
  images.commit(2)
  void images.truncate(2)
  images.follow([encoded('d', 2)])
  images.commit(3)
  assert.deepEqual(seen, ['>a', 'a>ab', 'ab>abd'])
})

test('nothing is published while a truncated log is read again, and nothing twice afterwards', async () => {
  const { images, load, seen } = prepare('abcd')
  images.commit(2)
  images.rollBack()
  const truncated = images.truncate(3).then(() => seen.push('truncated'))
  await new Promise(setImmediate)
  images.commit(4)
  load.resolve(onDisk('abc'))
  await truncated
  images.commit(3)
  assert.deepEqual(seen, ['>a', 'a>ab', 'reloaded', 'truncated', 'ab>abc'])
})

test('a snapshot is published at once, replaces waiting batches, and ends the waits for its offsets', async () => {
  const { images, load, seen } = prepare('')
  images.follow([...'abcde'].map(encoded))
  images.commit(1)
  for (const offset of [0, 1, 2]) void images.whenPublished(offset).then(() => seen.push(offset))
  load.resolve(onDisk('xyz', 2))
  await images.reload()
  images.rollBack()
  images.commit(5)
  assert.deepEqual(seen, ['>a', 0, 'a>xy', 'reloaded', 1, 'xy>xyz'])
})

test('a failed publisher and a failed load are faults, and the images stay outdated after the latter', async () => {
  const { images, load, seen } = prepare('ab')
  images.addPublisher({ name: 'broken', onImage: (_, image) => assert.equal(names(image), '', PLANNED) })
  images.commit(1)
  load.reject(PLANNED)
  await images.reload()
  images.commit(2)
  assert.deepEqual(seen, ['>a', PLANNED, PLANNED])
})

test('a leader that is found again does not count as an election', () => {
  const stats = new MetadataStats(0)
  for (const [second, [id, epoch]] of [
    [1, 1],
    [-1, 1],
    [1, 1],
    [-1, 1],
    [-1, 2],
    [2, 2]
  ].entries())
    stats.onLeaderChanged({ id, epoch }, second * 1000)
  assert.equal(stats.newLeaders, 2)
  assert.equal(stats.electionMs, 2000)
})
