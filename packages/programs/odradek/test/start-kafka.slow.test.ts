import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { Kafka as OdradekKafka, string, topic } from '@odradek/client'
import type { Logger } from '@odradek/world'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { startKafka } from '../src/index.ts'

/** Starts a broker, writes a record, reads it in a group, and closes. */
const program = `
  import { Kafka, logLevel, Partitioners } from ${JSON.stringify(import.meta.resolve('kafkajs'))}
  import { startKafka } from ${JSON.stringify(import.meta.resolve('../src/index.ts'))}
  const kafka = await startKafka({ topics: ['topic'], config: { 'log.retention.check.interval.ms': 50, 'log.flush.interval.messages': 1 } })
  const client = new Kafka({ brokers: [kafka.bootstrapServers], logLevel: logLevel.NOTHING })
  const producer = client.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await producer.send({ topic: 'topic', messages: [{ value: 'record' }] })
  await producer.disconnect()
  const consumer = client.consumer({ groupId: 'group' })
  await consumer.connect()
  await consumer.subscribe({ topic: 'topic', fromBeginning: true })
  const value = await new Promise((resolve) => consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) }))
  await consumer.disconnect()
  await kafka.close()
  console.log(value)
`

describe('startKafka', () => {
  test('creates no file or folder without a data directory: a process without write access runs it', () => {
    const cwd = mkdtempSync(join(tmpdir(), 'odradek-no-disk-'))
    try {
      const rights = ['--permission', '--allow-fs-read=*', '--allow-net', '--allow-addons', '--allow-worker']
      const child = spawnSync(process.execPath, [...rights, '--no-warnings', '--input-type=module', '-e', program], {
        cwd,
        encoding: 'utf8',
        timeout: 120_000
      })
      assert.equal(child.stdout, 'record\n', child.error?.message ?? child.stderr)
      assert.equal(child.stderr, '')
      assert.equal(child.status, 0)
      assert.deepEqual(readdirSync(cwd), [])
      assert.equal(existsSync('/odradek'), false)
    } finally {
      rmSync(cwd, { recursive: true })
    }
  })

  test('refuses unknown options, and reports unknown settings', async () => {
    const refuses = (options: object, message: string) =>
      assert.rejects(startKafka(options), { code: 'CONFIG_INVALID', message })
    await refuses({ topcs: [] }, 'startKafka has no option topcs: did you mean topics?')
    await refuses(
      { nodes: 3 },
      'startKafka has no option nodes: valid options are brokers, port, host, dataDir, tier, topics, apply, secure, config, schemaRegistry, http, logger, logLevel, onFault, clock'
    )
    await refuses({ brokers: 0 }, 'brokers of startKafka must be a whole number from 1 to 32, not 0')
    await refuses(
      { topics: [{ name: 'a', numPartitions: 3 }] },
      'A topic of startKafka has no option numPartitions: did you mean partitions?'
    )
    const provider = {
      'config.providers': 'e',
      'config.providers.e.class': 'org.apache.kafka.common.config.provider.EnvVarConfigProvider'
    }
    await refuses(
      { config: { ...provider, 'broker.rack': `$\{e:NO_SUCH_VARIABLE}` } },
      `broker.rack: $\{e:NO_SUCH_VARIABLE} was not found: the environment of this process has no such variable`
    )
    const told: string[] = []
    const logger: Logger = {
      isEnabled: () => true,
      log: (level, _name, message) => void (level === 'WARN' && told.push(message))
    }
    await using _kafka = await startKafka({ config: { 'log.retention.hour': 1 }, logger })
    assert.match(
      told.join('\n'),
      /^log\.retention\.hour is not a setting of Kafka or Odradek: it is ignored; did you mean log\.retention\.hours\?/m
    )
  })

  test('refuses topics that are not a list and a folder that cannot be created, and accepts numbers for topic settings', async () => {
    await assert.rejects(startKafka({ topics: 'orders' as never }), {
      code: 'CONFIG_INVALID',
      message: /^topics of startKafka must be a list/
    })
    const dataDir = join(import.meta.filename, 'data')
    await assert.rejects(startKafka({ dataDir }), {
      code: 'STORAGE_NO_DIRECTORY',
      message: /^dataDir .* cannot be created: E.*; choose a different directory$/
    })
    await using kafka = await startKafka({
      topics: [{ name: 'brief', config: { 'retention.ms': 60_000, preallocate: false } }]
    })
    const admin = new Kafka({ brokers: [kafka.bootstrapServers], logLevel: logLevel.NOTHING }).admin()
    const { resources } = await admin.describeConfigs({
      includeSynonyms: false,
      resources: [{ type: 2, name: 'brief' }]
    })
    await admin.disconnect()
    assert.equal(
      resources[0].configEntries.find(({ configName }) => configName === 'retention.ms')?.configValue,
      '60000'
    )
  })

  test('starts a broker with topics on a random port for any client', async () => {
    await using kafka = await startKafka({
      topics: ['simple', { name: 'wide', partitions: 3, config: { 'retention.ms': '1000' } }]
    })
    const client = new Kafka({ brokers: [kafka.bootstrapServers], logLevel: logLevel.NOTHING })
    const admin = client.admin()
    await admin.connect()
    const { topics } = await admin.fetchTopicMetadata({ topics: ['simple', 'wide'] })
    assert.deepEqual(topics.map(({ name, partitions }) => [name, partitions.length]).sort(), [
      ['simple', 1],
      ['wide', 3]
    ])
    const producer = client.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    const [{ baseOffset }] = await producer.send({ topic: 'simple', messages: [{ value: 'x' }] })
    assert.equal(baseOffset, '0')
    await producer.disconnect()
    await admin.disconnect()
  })

  test('accepts the topics of the client with their settings, and creates them on its one broker', async () => {
    const config = {
      numPartitions: 3,
      replicationFactor: 3,
      configs: { 'min.insync.replicas': 2, 'retention.ms': 60_000 }
    }
    const orders = topic('orders', { value: string(), config })
    await using kafka = await startKafka({ topics: [orders] })
    await kafka.createTopics([orders, topic('changes')])
    await using client = new OdradekKafka({ brokers: kafka.bootstrapServers })
    await using admin = client.admin()
    const described = await admin.describeTopics(['orders', 'changes'])
    assert.deepEqual(
      [...described.values()].map(({ partitions }) => partitions.length),
      [3, 1]
    )
    const configs = await admin.describeConfigs([{ type: 'TOPIC', name: 'orders' }])
    assert.equal(configs.get('TOPIC:orders')?.entries.get('retention.ms')?.value, '60000')
    await using producer = client.producer()
    assert.equal((await producer.send(orders, { value: 'o-1', partition: 2 })).offset, 0)
  })

  test('accepts settings of Kafka, and refuses invalid ones by name', async () => {
    await using kafka = await startKafka({
      config: { 'num.partitions': 7, 'auto.create.topics.enable': false },
      topics: ['seven']
    })
    const admin = new Kafka({ brokers: [kafka.bootstrapServers], logLevel: logLevel.NOTHING }).admin()
    await admin.connect()
    assert.equal((await admin.fetchTopicMetadata({ topics: ['seven'] })).topics[0].partitions.length, 7)
    await admin.disconnect()
    await assert.rejects(startKafka({ config: { 'num.partitions': 'many' } }), { code: 'CONFIG_INVALID' })
    await assert.rejects(startKafka({ topics: ['not/a/topic'] }), { code: 'TOPIC_NOT_CREATED' })
  })

  test('runs many times in one process, and closes only once', async () => {
    const brokers = await Promise.all([startKafka(), startKafka(), startKafka()])
    assert.equal(new Set(brokers.map(({ bootstrapServers }) => bootstrapServers)).size, 3)
    for (const broker of brokers) {
      await broker.close()
      await broker.close()
    }
  })
})
