// The commands on real files: a node's metadata is lost, and an older copy of it lacks a topic.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cpSync, globSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { Kafka } from '@odradek/client'
import { tierProperties } from '@odradek/config'
import { parsePartitionMetadata } from '@odradek/storage'
import { eventually } from '@odradek/testkit'
import { type BrokerOptions, startBroker, temporaryDir } from '../support/brokers.ts'
import { kafkaClassPath, repositoryRoot, toolchain } from '../support/toolchains.ts'
import { readValues } from './disaster.ts'

const timeout = 300_000
const root = temporaryDir('recovery')
after(() => rmSync(root, { recursive: true, force: true }))

async function odradek(...args: string[]): Promise<string> {
  const program = join(repositoryRoot, 'packages/programs/odradek/bin/odradek.mjs')
  return (await promisify(execFile)(process.execPath, [program, ...args])).stdout
}

async function withBroker(options: BrokerOptions, use: (kafka: Kafka, address: string) => Promise<unknown>) {
  await using broker = await startBroker({ kind: 'odradek', ...options })
  {
    await using kafka = new Kafka({ brokers: broker.bootstrapServers })
    await use(kafka, broker.bootstrapServers)
  }
  await broker.stop()
}

async function recoverFromCopy(dataDir: string): Promise<void> {
  rmSync(join(dataDir, '__cluster_metadata-0'), { recursive: true })
  const printed = await odradek('cluster', 'recover', '--lost', 'none', '--data', dataDir, '--from', `${dataDir}-copy`)
  assert.match(printed, /now the only voter/)
}

test('the committed records of a forgotten topic are salvaged from disk and store', { timeout }, async (t) => {
  const dataDir = join(root, 'tiered')
  const tier = join(root, 'tier')
  const overrides = {
    ...tierProperties(tier),
    'rlmm.config.remote.log.metadata.topic.replication.factor': '1',
    'rlmm.config.remote.log.metadata.topic.min.isr': '1',
    'remote.log.manager.task.interval.ms': '200',
    'log.retention.check.interval.ms': '200',
    'log.initial.task.delay.ms': '0'
  }
  await withBroker({ dataDir, overrides }, (kafka) => kafka.admin().describeCluster())
  cpSync(dataDir, `${dataDir}-copy`, { recursive: true })

  await withBroker({ dataDir, overrides }, async (kafka) => {
    const configs = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'segment.ms': '100' }
    await kafka.admin().createTopics([{ name: 'invoices', configs }])
    const producer = kafka.producer({ transactionalId: 'billing' })
    await producer.initTransactions()

    for (const value of ['first', 'aborted', 'second']) {
      producer.beginTransaction()
      await producer.send('invoices', { value })
      await (value === 'aborted' ? producer.abortTransaction() : producer.commitTransaction())
    }

    // Three records and their markers are only in the store.
    const segments = () => globSync('*.log', { cwd: join(dataDir, 'invoices-0') })
    await eventually(() => assert.deepEqual(segments(), [`${'6'.padStart(20, '0')}.log`]), 120_000)
    await kafka.producer().send('invoices', { value: 'third' })
    assert.equal((await readValues(kafka, 'invoices')).length, 3)
  })
  await recoverFromCopy(dataDir)

  await withBroker({ dataDir, overrides }, async (kafka, address) => {
    await kafka.admin().createTopics([{ name: 'invoices' }])
    const [stray] = globSync(join(dataDir, 'invoices-0.*-stray'))
    const salvage = ['topic', 'salvage', 'invoices', stray, '-b', address]

    await assert.rejects(odradek(...salvage), /Specify the remote store/)
    assert.match(await odradek(...salvage, '--tier', tier, '--dry-run'), /Would send 3 records/)
    await odradek(...salvage, '--tier', tier)
    await assert.rejects(odradek(...salvage, '--tier', tier), /has records/)
    assert.deepEqual(await readValues(kafka, 'invoices'), ['first', 'second', 'third'])

    await t.test('an offset below the folder needs the store', async () => {
      await assert.rejects(odradek(...salvage, '--append', '--from-offset', '0'), /Specify the remote store/)
    })

    await t.test('a topic whose retention would delete the records is refused', async () => {
      await kafka.admin().createTopics([{ name: 'brief', configs: { 'retention.ms': '1' } }])
      await assert.rejects(odradek('topic', 'salvage', 'brief', stray, '--tier', tier, '-b', address), /retention.ms/)
    })

    await t.test('the id of a topic selects its records in the store, and no folder of another topic', async () => {
      await kafka.admin().createTopics([{ name: 'stored' }])
      const topicId = parsePartitionMetadata(readFileSync(join(stray, 'partition.metadata')))
      const byId = ['topic', 'salvage', 'stored', '--tier', tier, `--topic-id=${topicId}`, '-b', address]

      await assert.rejects(odradek(...byId, join(dataDir, 'invoices-0'), '--dry-run'), /belongs to the topic/)
      const fromStore = [...byId, join(root, 'invoices-0')]
      await assert.rejects(odradek(...fromStore), /deleted records would return/)
      await assert.rejects(odradek(...fromStore, '--from-offset', '0'), { code: 2, stdout: /where the log ended/ })
      assert.deepEqual((await readValues(kafka, 'stored')).slice(0, 2), ['first', 'second'])
    })
  })
})

test('Apache Kafka starts from a recovered directory', { timeout }, async (t) => {
  if (toolchain(t, 'Apache Kafka', kafkaClassPath) === undefined) return
  const dataDir = join(root, 'plain')
  await withBroker({ dataDir }, (kafka) => kafka.producer().send('orders', { value: 'before' }))
  cpSync(dataDir, `${dataDir}-copy`, { recursive: true })
  await recoverFromCopy(dataDir)

  await withBroker({ dataDir, kind: 'apache' }, async (kafka) => {
    await kafka.producer().send('orders', { value: 'after' })
    assert.deepEqual(await readValues(kafka, 'orders'), ['before', 'after'])
  })
})
