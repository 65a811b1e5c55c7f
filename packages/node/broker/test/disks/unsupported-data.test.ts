// Directories whose data needs something that Odradek lacks are refused, and stay byte for byte as they were.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ZERO_UUID } from '@odradek/base'
import { CONFIG_RESOURCE_TOPIC, checkStoredData, encodeMetadataRecord, metadataRecord } from '@odradek/metadata'
import { CreateTopicsRequest, CreateTopicsResponse, ErrorCode, encodeBatch, iterateBatches } from '@odradek/protocol'
import { deleteOldSegments } from '@odradek/storage'
import type { Disk } from '@odradek/world'
import { createMemoryDisk } from '@odradek/world/node'
import { batchOf, createTopic, fetchOne, produce, startBroker, valuesOf } from '../support/test-broker.ts'

const METADATA_LOG = '/data/__cluster_metadata-0/00000000000000000000.log'

const tieredSetting = (value: string | null): Buffer =>
  encodeMetadataRecord(
    metadataRecord('ConfigRecord', 0, {
      resourceType: CONFIG_RESOURCE_TOPIC,
      resourceName: 'ledger',
      name: 'remote.storage.enable',
      value
    })
  )
const feature = (name: string, featureLevel: number): Buffer =>
  encodeMetadataRecord(metadataRecord('FeatureLevelRecord', 0, { name, featureLevel }))
const remoteLogMetadata = encodeMetadataRecord(
  metadataRecord('TopicRecord', 0, { name: '__remote_log_metadata', topicId: `x${ZERO_UUID.slice(1)}` })
)

/** A stopped node whose topic `ledger` has a segment for each of two records, and whose metadata log has a snapshot. */
async function stoppedNode(): Promise<Disk> {
  const disk = createMemoryDisk()
  await using broker = await startBroker({ disk })
  const client = await broker.connect()
  await createTopic(client, 'ledger')
  await produce(client, 'ledger', batchOf('old'))
  broker.server.replicas.get('ledger', 0)?.log.roll(0)
  await produce(client, 'ledger', batchOf('new'))
  await broker.server.metadata.writeSnapshot()
  return disk
}

/** Appends records as another controller would have. */
async function appendMetadata(disk: Disk, ...values: Buffer[]): Promise<void> {
  const log = await disk.readFile(METADATA_LOG)
  const { nextOffset: baseOffset, partitionLeaderEpoch } = iterateBatches(log).at(-1) ?? assert.fail()
  const batch = encodeBatch({
    baseOffset,
    partitionLeaderEpoch,
    timestamp: 1,
    records: values.map((value) => ({ value }))
  })
  await disk.writeFileAtomic(METADATA_LOG, Buffer.concat([log, batch]))
}

async function contents(disk: Disk, path = '/data'): Promise<unknown> {
  if (!(await disk.stat(path)).isDirectory) return disk.readFile(path)
  return Promise.all((await disk.readdir(path)).map(async (name) => [name, await contents(disk, `${path}/${name}`)]))
}

async function assertRefused(disk: Disk, message: RegExp): Promise<void> {
  const before = await contents(disk)
  const start = startBroker({ disk, isNew: false }).then((broker) => broker[Symbol.asyncDispose]())
  await assert.rejects(start, { code: 'STORAGE_UNSUPPORTED', message })
  assert.deepEqual(await contents(disk), before)
}

const unsupported: readonly (readonly [string, Buffer[], RegExp])[] = [
  ['a newer metadata.version', [feature('metadata.version', 99)], /metadata.version 99 is not known/],
  ['a newer level of a feature', [feature('group.version', 9)], /group.version 9 is not known/],
  ['an unknown feature', [feature('future.version', 1)], /future.version 1 is not known/],
  ['an unknown type of record', [Buffer.from([1, 99, 0, 0])], /record of a newer release/],
  ['a newer version of a record', [Buffer.from([1, 20, 9, 0])], /record of a newer release/],
  [
    'an unfinished migration',
    [encodeMetadataRecord(metadataRecord('ZkMigrationStateRecord', 0, { zkMigrationState: 1 }))],
    /migration from ZooKeeper/
  ],
  [
    'a tiered topic',
    [tieredSetting('TRUE'), remoteLogMetadata],
    /ledger-0 is a log with tiered storage.*has a remote store/
  ]
]

for (const [name, records, message] of unsupported)
  test(`metadata with ${name} is refused`, async () => {
    const disk = await stoppedNode()
    await appendMetadata(disk, ...records)
    await assertRefused(disk, message)
  })

test('a log with remote.storage.enable opens only while nothing points to remote records', async () => {
  const disk = await stoppedNode()
  await appendMetadata(disk, tieredSetting('true'))
  {
    await using broker = await startBroker({ disk, isNew: false })
    assert.deepEqual(valuesOf((await fetchOne(await broker.connect(), 'ledger', 0)).records).slice(0, 1), ['old'])
    // From here on the setting is read from a snapshot.
    await broker.server.metadata.writeSnapshot()
  }
  await disk.mkdir('/data/remote-log-index-cache')
  await assertRefused(disk, /has a remote store/)
  await disk.removeTree('/data/remote-log-index-cache')
  await disk.unlink('/data/ledger-0/00000000000000000000.log')
  await assertRefused(disk, /its offsets 0 to 0 are not on this disk/)
  // Apache Kafka has deleted the remote records, and turned the setting off.
  await appendMetadata(disk, tieredSetting(null))
  await using broker = await startBroker({ disk, isNew: false })
  assert.deepEqual(valuesOf((await fetchOne(await broker.connect(), 'ledger', 1)).records), ['new'])
})

test('a log with remote.storage.enable opens after a crash that follows retention, or a new copy from its leader', async () => {
  const disk = await stoppedNode()
  await appendMetadata(disk, tieredSetting('true'))
  await using broker = await startBroker({ disk, isNew: false })
  const { log } = broker.server.replicas.get('ledger', 0) ?? assert.fail()
  log.updateConfig({ ...log.config, retentionBytes: 1, retentionMs: -1 })
  assert.equal(await deleteOldSegments(log), 1)
  // The disk of a running node is what a crash leaves.
  await checkStoredData(disk, broker.server.config)
  await log.truncateFullyAndStartAt(10)
  await checkStoredData(disk, broker.server.config)
})

test('a node starts without the folders of tiered topics, and does not create them', async () => {
  const disk = await stoppedNode()
  await appendMetadata(disk, tieredSetting('true'), remoteLogMetadata)
  await disk.removeTree('/data/ledger-0')
  await using broker = await startBroker({
    disk,
    isNew: false,
    overrides: { 'remote.log.storage.system.enable': 'true' }
  })
  const client = await broker.connect()
  assert.equal((await produce(client, 'ledger', batchOf('refused'))).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  assert.equal(broker.lines.join('').match(/ledger-0 could not be opened: the topic has tiered storage/g)?.length, 1)
  const configs = [{ name: 'remote.storage.enable', value: 'true' }]
  const topics = [{ name: 'archive', numPartitions: 1, replicationFactor: 1, configs }]
  const [created] = (await client.call(CreateTopicsRequest, CreateTopicsResponse, 7, { topics, timeoutMs: 5_000 }))
    .topics
  assert.match(created.errorMessage ?? '', /needs a store for tiered storage/)
})
