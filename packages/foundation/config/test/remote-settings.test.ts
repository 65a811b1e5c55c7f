import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import {
  developmentProperties,
  hasRemoteStorage,
  loadBrokerConfig,
  remoteLogMetadataSettings,
  remoteStoreSettings,
  tierProperties
} from '../src/index.ts'

type Texts = Record<string, string>
const CLASS = 'remote.log.storage.manager.class.name'
const enabled = { 'remote.log.storage.system.enable': 'true' }
const load = (changes: Texts) =>
  loadBrokerConfig({ properties: { ...developmentProperties({ port: 9092, dataDir: '/d' }), ...changes } })
const local = { ...enabled, [CLASS]: 'org.apache.kafka.server.log.remote.storage.LocalTieredStorage' }
const aiven = {
  ...enabled,
  [CLASS]: 'io.aiven.kafka.tieredstorage.RemoteStorageManager',
  'remote.log.storage.manager.class.path': '/plugins/core/*:/plugins/s3/*',
  'remote.log.metadata.manager.listener.name': 'PLAINTEXT',
  'rlmm.config.remote.log.metadata.common.client.bootstrap.servers': 'localhost:9092',
  'rlmm.config.remote.log.metadata.common.client.security.protocol': 'PLAINTEXT',
  'rlmm.config.remote.log.metadata.topic.replication.factor': '1',
  'rsm.config.chunk.size': '5242880',
  'rsm.config.key.prefix': 'cluster-1/',
  'rsm.config.fetch.chunk.cache.class': 'io.aiven.kafka.tieredstorage.fetch.cache.DiskChunkCache',
  'rsm.config.storage.backend.class': 'io.aiven.kafka.tieredstorage.storage.s3.S3Storage',
  'rsm.config.storage.s3.bucket.name': 'records',
  'rsm.config.storage.s3.region': 'eu-west-1'
}

test("the settings of Aiven's plug-in and of LocalTieredStorage load without a warning", () => {
  const { config, warnings } = load(aiven)
  assert.deepEqual([warnings, hasRemoteStorage(config)], [[], true])
  assertFields(remoteStoreSettings(config), {
    keyPrefix: 'cluster-1/',
    chunkBytes: 5242880,
    store: { bucket: 'records', region: 'eu-west-1', checksCertificate: true }
  })
  assert.deepEqual(remoteLogMetadataSettings(config), {
    partitions: 50,
    replicationFactor: 1,
    minInSyncReplicas: 2
  })
  assert.match(
    load({ ...aiven, 'rlmm.config.remote.log.metadata.topic.retention.ms': '1' }).warnings.join(),
    /kept forever/
  )
  const other = load({ ...local, 'remote.log.storage.manager.impl.prefix': 'my.', 'my.dir': '/remote' })
  assert.deepEqual(other.warnings, [])
  assertFields(remoteStoreSettings(other.config), { store: { root: '/remote/kafka-tiered-storage' } })
})

test('a copy lag beyond the local retention is reported at startup', () => {
  const warnings = (lagMs: string) =>
    load({ ...aiven, 'log.retention.hours': '1', 'log.remote.copy.lag.ms': lagMs }).warnings.join()
  assert.doesNotMatch(warnings('3600000'), /copy\.lag/)
  assert.match(warnings('3600001'), /log\.remote\.copy\.lag\.ms.*must not exceed log\.local\.retention\.ms/)
})

test('a URL names a bucket with a prefix, or a folder', () => {
  const parse = (url: string) => remoteStoreSettings(load(tierProperties(url)).config)
  assertFields(parse('s3://records'), { keyPrefix: '', store: { bucket: 'records' } })
  assertFields(parse('s3://records/a/b/'), { keyPrefix: 'a/b/', store: { bucket: 'records' } })
  assertFields(parse('./tier'), { keyPrefix: '', store: { type: 'folder', root: './tier' } })
  for (const url of ['gs://records', 's3://', 's3://records/../other', 's3://id:secret@records', 's3://records/a?b=c'])
    assert.throws(() => parse(url), { message: /^(?!.*secret).*rsm\.config\.url/ }, url)
  assert.throws(() => parse('s3:/records'), /must be s3:\/\/bucket/)
  assert.throws(() => parse('~/tier'), /in place of ~/)
  assertFields(parse('./~'), { store: { root: './~' } })
})

test('with the built-in store the metadata topic has as many replicas as the offsets, and the store is outside of the logs', () => {
  for (const [replicationFactor, minInSyncReplicas] of [
    [1, 1],
    [2, 1],
    [3, 2]
  ]) {
    const { config } = load({
      ...tierProperties('/d-tier'),
      'offsets.topic.replication.factor': `${replicationFactor}`
    })
    assertFields(remoteLogMetadataSettings(config), { replicationFactor, minInSyncReplicas })
  }
  assert.throws(() => load(tierProperties('/d/tier')), /inside the log directory \/d\./)
})

test('an option that is not served is refused by its name', () => {
  const refused: [Texts, string, string][] = [
    [aiven, CLASS, 'com.example.Manager'],
    [aiven, 'rsm.config.encryption.enabled', 'true'],
    [aiven, 'rsm.config.segment.format', 'iceberg'],
    [aiven, 'rsm.config.storage.backend.class', 'io.aiven.kafka.tieredstorage.storage.gcs.GcsStorage'],
    [aiven, 'rsm.config.storage.proxy.host', '127.0.0.1'],
    [aiven, 'rsm.config.storage.aws.credentials.provider.class', 'com.example.Provider'],
    [aiven, 'rsm.config.storage.s3.multipart.upload.part.size', '1000'],
    [aiven, 'rsm.config.compression.enabled', 'yes'],
    [aiven, 'rsm.config.custom.metadata.fields.include', 'OTHER'],
    [aiven, 'rsm.config.key.prefix', 'a/../'],
    [aiven, 'rlmm.config.remote.log.metadata.common.client.bootstrap.servers', 'localhost:19092'],
    [{ ...local, 'rsm.config.dir': '/remote' }, 'rsm.config.delete.on.close', 'true'],
    [local, 'rsm.config.dir', '']
  ]
  for (const [base, name, value] of refused)
    assert.throws(() => load({ ...base, [name]: value }), { code: 'CONFIG_INVALID', message: new RegExp(name) }, name)
})

test('a broker without a storage manager has no tiered storage, and reports it', () => {
  const { config, warnings } = load(enabled)
  assert.equal(hasRemoteStorage(config), false)
  assert.match(warnings.join(), /has no effect without remote.log.storage.manager.class.name/)
  assert.equal(hasRemoteStorage(load({ ...aiven, 'remote.log.storage.system.enable': 'false' }).config), false)
})
