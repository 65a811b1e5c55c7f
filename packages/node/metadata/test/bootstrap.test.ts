// Kafka 4.4 formats a directory with the bootstrap records in the snapshot at offset 0.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { World } from '@odradek/world'
import { bootstrapFeatureRecords, encodeBootstrapFile } from '../src/bootstrap.ts'
import { metadataRecord } from '../src/records.ts'
import { openNode, testWorld } from './support.ts'

const FOLDER = '/data/__cluster_metadata-0'
const SNAPSHOT = `${FOLDER}/00000000000000000000-0000000000.checkpoint`
const snapshot = encodeBootstrapFile(
  bootstrapFeatureRecords(
    new Map([
      ['metadata.version', 33],
      ['share.version', 2]
    ])
  ),
  0
)

async function levelsAfterStart(world: World): Promise<unknown[]> {
  await using opened = await openNode(world)
  return ['metadata.version', 'share.version'].map((name) => opened.node.image.featureLevels.get(name))
}

test('the first leader writes the records of the snapshot at offset 0 to the log, where other nodes find them', async () => {
  const world = testWorld()
  await world.disk.mkdir(FOLDER)
  await world.disk.writeFileAtomic(SNAPSHOT, snapshot)
  assert.deepEqual(await levelsAfterStart(world), [33, 2])
  assert.deepEqual(await levelsAfterStart(world), [33, 2])
  await world.disk.writeFileAtomic(SNAPSHOT, encodeBootstrapFile([], 0))
  assert.deepEqual(await levelsAfterStart(world), [33, 2])
})

test('a log that does not begin with bootstrap records keeps those of the snapshot at offset 0', async () => {
  const world = testWorld()
  await world.disk.mkdir(FOLDER)
  await world.disk.writeFileAtomic(SNAPSHOT, encodeBootstrapFile([metadataRecord('NoOpRecord', 0, {})], 0))
  await levelsAfterStart(world)
  await world.disk.writeFileAtomic(SNAPSHOT, snapshot)
  assert.deepEqual(await levelsAfterStart(world), [33, 2])
})
