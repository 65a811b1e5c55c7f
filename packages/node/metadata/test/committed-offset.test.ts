import assert from 'node:assert/strict'
import { test } from 'node:test'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { offsetName, type PartitionLog } from '@odradek/storage'
import { partial } from '@odradek/testkit/partial'
import { createMemoryDisk } from '@odradek/world/node'
import { CommittedOffsetFile, readRequiredRecords } from '../src/committed-offset.ts'
import { MetadataImage } from '../src/image/metadata-image.ts'

const FOLDER = '/data/__cluster_metadata-0'
const { config } = loadBrokerConfig({ properties: developmentProperties({ port: 0, dataDir: '/data' }) })

/** A controller that has published a change at offset 19. */
async function afterCommit(syncedOffset: number) {
  const disk = createMemoryDisk()
  await disk.mkdir(FOLDER)
  const log = { path: FOLDER, node: { world: { disk } }, state: { syncedOffset } }
  const file = new CommittedOffsetFile(partial<PartitionLog>(log))
  const { provenance } = MetadataImage.EMPTY
  const changed = { ...MetadataImage.EMPTY, brokers: new Map(), provenance: { ...provenance, offset: 19 } }
  file.onCommitted(partial<MetadataImage>(changed))
  await file.close()
  return { disk, required: async () => (await readRequiredRecords(disk, config))?.endOffset }
}

test('a follower requires only the committed records that it has synced itself', async () => {
  assert.equal(await (await afterCommit(30)).required(), 20)
  assert.equal(await (await afterCommit(12)).required(), 12)
})

test('only a snapshot with all committed records makes the log unnecessary', async () => {
  const { disk, required } = await afterCommit(20)
  await disk.writeFileAtomic(`${FOLDER}/${offsetName(19)}-0000000001.checkpoint`, Buffer.alloc(0))
  assert.equal(await required(), 20)
  await disk.writeFileAtomic(`${FOLDER}/${offsetName(20)}-0000000001.checkpoint`, Buffer.alloc(0))
  assert.equal(await required(), 0)
})

test('a committed offset with a damaged digit does not stop startup', async () => {
  const { disk, required } = await afterCommit(20)
  await disk.writeFileAtomic(`${FOLDER}/committed-offset`, Buffer.from(`${offsetName(920)}\n${offsetName(20)}\n`))
  assert.equal(await required(), 0)
})
