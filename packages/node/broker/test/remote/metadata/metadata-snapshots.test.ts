import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng, randomUuid, topicIdPartitionKey } from '@odradek/base'
import { type RemoteLogMetadata, type RemoteSegment, segmentStates } from '@odradek/remote'
import { simulate } from '@odradek/testkit'
import { MetadataSnapshots, type ReplayedMetadata } from '../../../src/remote/metadata/metadata-snapshots.ts'
import { RemoteSegments } from '../../../src/remote/metadata/remote-segments.ts'

function drawRecords(random: Prng): RemoteLogMetadata[] {
  const begun: RemoteSegment[] = []
  return Array.from({ length: 120 }, (_, eventTimestampMs) => {
    const event = { brokerId: random.below(3), eventTimestampMs }
    const customMetadata = random.pick([null, Buffer.from([eventTimestampMs])])
    if (begun.length > 0 && random.chance(0.7))
      return { ...random.pick(begun), ...event, type: 'update', customMetadata, state: random.pick(segmentStates) }
    const startOffset = 10 * random.below(8)
    begun.push({
      ...event,
      type: 'segment',
      topicIdPartition: { topicId: 'XNkZ0VXkR3WP0739P1Z0EQ', topic: 'orders', partition: random.below(2) },
      segmentId: randomUuid((size) => random.bytes(size)),
      startOffset,
      endOffset: startOffset + random.below(30),
      maxTimestampMs: random.below(1000),
      leaderEpochs: [{ leaderEpoch: random.below(3), startOffset }],
      sizeInBytes: 1 + random.below(1000),
      customMetadata,
      state: 'COPY_SEGMENT_STARTED',
      isTxnIndexEmpty: random.chance(0.5)
    })
    return begun[begun.length - 1]
  })
}

function replay({ byPartition }: ReplayedMetadata, records: readonly RemoteLogMetadata[]): void {
  for (const record of records) {
    const key = topicIdPartitionKey(record.topicIdPartition)
    byPartition.set(key, byPartition.get(key) ?? new RemoteSegments(record.topicIdPartition))
    byPartition.get(key)?.replay(record)
  }
}

/** The spread takes in any public field that is added later. */
const allFields = ({ byPartition, ...position }: ReplayedMetadata) => ({
  ...position,
  partitions: Array.from(byPartition, ([key, each]) => ({
    ...each,
    key,
    counts: [each.segmentCount, each.finishedCount, each.finishedBytes],
    segments: each.segments(),
    found: [5, 35, 65, 95].map((offset) => each.firstSegmentFrom(offset, () => true))
  }))
})

test('a snapshot equals the replay of its records in every field, even after further records', () =>
  simulate({ seed: 1 }, async (sim) => {
    const { world } = sim.node('a')
    await sim.complete(world.disk.mkdir('/data'))
    const snapshots = new MetadataSnapshots(world, { folder: '/data', closing: new AbortController().signal })
    for (let seed = 1; seed <= 12; seed++) {
      const records = drawRecords(createPrng(seed))
      const replayed = { byPartition: new Map(), nextOffset: 9 * seed, lastBatch: { baseOffset: seed, crc: 7 } }
      replay(replayed, records.slice(0, replayed.nextOffset))
      await sim.complete(snapshots.save(0, replayed))
      await sim.advance(1_000)
      const loaded = (await sim.complete(snapshots.load(0))) ?? assert.fail()
      assert.deepEqual(allFields(loaded), allFields(replayed))
      for (const each of [loaded, replayed]) replay(each, records.slice(replayed.nextOffset))
      assert.deepEqual(allFields(loaded), allFields(replayed))
    }
  }).then(() => undefined))

test('a failed write is made up for, and a snapshot that is stalled, damaged or incomplete is passed over', () =>
  simulate({ seed: 1 }, async (sim) => {
    const { world, storage } = sim.node('a')
    await sim.complete(world.disk.mkdir('/data'))
    const snapshots = new MetadataSnapshots(world, { folder: '/data', closing: new AbortController().signal })
    const replayed = { byPartition: new Map(), nextOffset: 8, lastBatch: undefined }
    replay(replayed, drawRecords(createPrng(1)).slice(0, 8))
    const save = () => sim.complete(snapshots.save(0, replayed)).then(() => sim.advance(2_000))
    const load = async () => (await sim.complete(snapshots.load(0)))?.nextOffset
    storage.failNext({ operation: 'write' })
    await save()
    const path = '/data/odradek-remote-metadata-0.snapshot'
    for (const harm of [
      () => storage.flipBit(path, storage.peek(path).indexOf(':8,') + 1),
      () => storage.truncate(path, 12 + storage.peek(path).readInt32BE(8)),
      () => storage.stall(60_000)
    ]) {
      await save()
      assert.equal(await load(), 8)
      harm()
      assert.equal(await load(), undefined)
    }
  }).then(() => undefined))
