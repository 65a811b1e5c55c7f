// LMDB cannot run in virtual time, so this uses a broker in the test's process.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Kafka, string } from '@odradek/client'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { timestampedKeyValueStore } from '../../src/state/create-store.ts'
import { DiskStorage } from '../../src/state/disk/disk-storage.ts'
import { timestamped } from '../../src/state/key-value-store.ts'
import type { OpenBytesStore } from '../../src/state/state-store.ts'
import { MapStore } from '../map-store.ts'

const root = mkdtempSync(join(tmpdir(), 'odradek-unlogged-'))
const broker = await startKafka()
const brokers = broker.bootstrapServers
const kafka = new Kafka({ brokers })
const [admin, producer] = [kafka.admin(), kafka.producer()]
await admin.createTopics([{ name: 'idle', numPartitions: 1 }])
after(async () => {
  await kafka.close()
  await broker[Symbol.asyncDispose]()
  rmSync(root, { recursive: true, force: true })
})

interface Version {
  readonly store?: string
  readonly logging?: boolean
  readonly storeSupplier?: OpenBytesStore
  readonly isRenumbered?: boolean
  readonly stateDir?: string
  readonly acceptStateLoss?: string[]
}

const text = { key: string(), value: string() }
const refusal = { code: 'STATE_STORE_FAILED', message: /'s:local'/ }
const quiet = (count: number) => ({ count, warnings: [] })

/** The returned function deploys a version, and lets it count one record. */
async function createApplication(applicationId: string, common: Version) {
  await admin.createTopics([{ name: applicationId, numPartitions: 1 }])
  return async (version: Version = {}) => {
    const { isRenumbered, stateDir = root, acceptStateLoss, ...store } = { logging: false, ...common, ...version }
    const { promise, resolve } = Promise.withResolvers<unknown>()
    const builder = new StreamsBuilder()
    if (isRenumbered) builder.stream('idle', text)
    const counts = builder
      .stream(applicationId, text)
      .groupByKey()
      .count({ ...store, caching: false })
    counts.toStream().foreach((_, count) => resolve(count))

    const warnings: string[] = []
    const logger = { warn: (message: string) => void warnings.push(message) }
    const options = { applicationId, brokers, stateDir, acceptStateLoss, logger }
    await using streams = new KafkaStreams(builder.build(), { ...options, processingGuarantee: 'exactly_once_v2' })
    await streams.start()
    await producer.send(applicationId, { key: 'k', value: 'v' })
    return { count: await promise, warnings }
  }
}

function durableStores(overrides: Partial<MapStore> = {}): OpenBytesStore {
  const stores = new Map<string, MapStore>()
  return ({ taskId }) => {
    const store = stores.get(taskId) ?? Object.assign(new MapStore(), overrides)
    stores.set(taskId, store)
    return store
  }
}

for (const [name, common] of Object.entries<Version>({
  'built-in': {},
  custom: { storeSupplier: durableStores() },
  'no-checkpoint': { storeSupplier: durableStores({ checkpoint: () => undefined }) },
  'no-state-dir': { storeSupplier: durableStores(), stateDir: '' }
}))
  test(`${name}: enabling logging for a store with entries is refused, and both fixes work`, async () => {
    const deploy = await createApplication(name, { store: 's', ...common })
    assert.deepEqual(await deploy(), quiet(1))
    await assert.rejects(deploy({ logging: true }), refusal)
    await assert.rejects(deploy({ logging: true }), refusal)
    assert.deepEqual(await deploy(), quiet(2))

    const accepted = { logging: true, acceptStateLoss: ['s:local'] }
    assert.deepEqual(await deploy(accepted), quiet(1))
    assert.deepEqual(await deploy(accepted), quiet(2))
    assert.deepEqual(await deploy({ logging: true, stateDir: '', storeSupplier: undefined }), quiet(3))
  })

test('entries without checkpoint details, as 0.5 stores them, are refused before a topic is created', async () => {
  const deploy = await createApplication('released', { store: 's' })
  const storage = await DiskStorage.open(createNodeWorld({ logLevel: 'OFF' }), join(root, 'released', '0_0'))
  storage.open(timestampedKeyValueStore('s', { logging: false }), undefined).set('k', timestamped(Buffer.alloc(8), 0))
  storage.commit(new Map())
  await storage.close()

  await assert.rejects(deploy({ logging: true, isRenumbered: true }), refusal)
  await assert.rejects(admin.describeTopics(['released-s-changelog']), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
})

for (const [name, [common, change]] of Object.entries<[Version, Version]>({
  renamed: [{ store: 's' }, { store: 't' }],
  generated: [{}, { isRenumbered: true }],
  renumbered: [{ store: 's', storeSupplier: durableStores() }, { isRenumbered: true }]
}))
  test(`${name}: unused data without a changelog causes one warning, and both fixes work`, async () => {
    const deploy = await createApplication(name, common)
    assert.deepEqual(await deploy(), quiet(1))
    const { warnings } = await deploy(change)
    assert.equal(warnings.length, 1)
    assert.match(warnings[0], /\b(s|\S+-STORE-\d{10}) \(task 0_0\)/)

    // After the rollback, the data of the changed version is unused.
    const rollback = await deploy()
    assert.equal(rollback.count, 2)
    const acceptStateLoss = [...(rollback.warnings[0].match(/[\w-]+:local/g) ?? [])]
    assert.deepEqual(await deploy({ acceptStateLoss }), quiet(3))
    assert.deepEqual(await deploy(), quiet(4))
  })
