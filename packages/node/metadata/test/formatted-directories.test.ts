import assert from 'node:assert/strict'
import { test } from 'node:test'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { createMemoryDisk, createNodeWorld } from '@odradek/world/node'
import { formatStorage } from '../src/format.ts'
import { checkMetadataFolder } from '../src/formatted-directories.ts'
import { type MetadataRecord, metadataRecord } from '../src/records.ts'

/** Formatting creates no metadata folder for a static voter. */
async function checkStaticVoter(folders: readonly string[], records: readonly MetadataRecord[] = []): Promise<void> {
  const world = createNodeWorld({ disk: createMemoryDisk(), logLevel: 'OFF' })
  const { config } = loadBrokerConfig({
    properties: developmentProperties({ port: 0, dataDir: '/data' }),
    overrides: { 'node.id': '1', 'controller.quorum.voters': '1@localhost:9093' }
  })
  await formatStorage(world, { config, clusterId: 'Z29sZGVuLWNsdXN0ZXItMQ', records })
  for (const folder of folders) await world.disk.mkdir(`/data/${folder}`)
  await checkMetadataFolder(world.disk, config)
}

test('a single static voter without a metadata folder starts only when it is new or migrated', async () => {
  await checkStaticVoter([])
  await assert.rejects(checkStaticVoter(['orders-0']), { code: 'STORAGE_METADATA_MISSING' })
  const topic = metadataRecord('TopicRecord', 0, { name: 'orders', topicId: 'XNkZ0VXkR3WP0739P1Z0EQ' })
  await checkStaticVoter(['orders-0'], [topic])
})
