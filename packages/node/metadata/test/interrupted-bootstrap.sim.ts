// The bootstrap records of a migrated cluster fill several batches, and the first leader may stop after any of them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { iterateBatches, latestProductionMetadataVersion } from '@odradek/protocol'
import { bootstrapFeatureLevels, bootstrapFeatureRecords, encodeBootstrapFile } from '../src/bootstrap.ts'
import { MAX_RECORDS_PER_OPERATION } from '../src/controller/controller-state.ts'
import { metadataRecord } from '../src/records.ts'
import { incarnation, openNode, testWorld } from './support.ts'

const LOG = '/data/__cluster_metadata-0/00000000000000000000.log'

test('bootstrap records that were written in part are written again', async () => {
  const world = testWorld()
  const { disk } = world
  const records = [
    ...bootstrapFeatureRecords(bootstrapFeatureLevels(latestProductionMetadataVersion)),
    metadataRecord('TopicRecord', 0, { name: 'migrated', topicId: incarnation(1) }),
    ...Array.from({ length: MAX_RECORDS_PER_OPERATION }, () => metadataRecord('NoOpRecord', 0, {}))
  ]
  await disk.mkdir('/data')
  await disk.writeFileAtomic('/data/bootstrap.checkpoint', encodeBootstrapFile(records, 0))
  await (await openNode(world))[Symbol.asyncDispose]()
  const bytes = await disk.readFile(LOG)
  const first = iterateBatches(bytes).find(({ isControl }) => !isControl) ?? assert.fail()
  await disk.writeFileAtomic(LOG, bytes.subarray(0, first.end))
  for (const start of ['second', 'third']) {
    await using again = await openNode(world)
    assert.deepEqual([...again.node.image.topicIds.keys()], ['migrated'], start)
    assert.equal(again.node.image.metadataVersion, latestProductionMetadataVersion)
  }
})
