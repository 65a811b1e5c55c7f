// Backfills on Apache Kafka with ACLs. The records are older than a changelog's `retention.ms`, so wall-clock retention
// would delete their open windows within a second.
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { after, before, describe, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { type AclBinding, type ConsumerRecord, Kafka, string } from '@odradek/client'
import { KafkaStreams, StreamsBuilder, type StreamsOptions, TimeWindows } from '@odradek/streams'
import { type BrokerProcess, freePort, startBroker, temporaryDir } from '../support/brokers.ts'
import { eventually } from '../support/secured.ts'

const [HOUR, DAY] = [3_600_000, 86_400_000]
const START = Date.now() - 30 * DAY
const CHECK_MS = 500
const text = { key: string(), value: string() }

describe('window changelogs on Apache Kafka with ACLs', { timeout: 240_000 }, () => {
  const stateDir = temporaryDir('streams')
  let broker: BrokerProcess
  let kafka: Kafka
  let port: number

  before(async () => {
    port = await freePort()
    broker = await startBroker({
      kind: 'apache',
      listeners: { USERS: { port, protocol: 'SASL_PLAINTEXT' } },
      overrides: {
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:ANONYMOUS',
        'sasl.enabled.mechanisms': 'PLAIN',
        'listener.name.users.plain.sasl.jaas.config':
          'org.apache.kafka.common.security.plain.PlainLoginModule required user_app="secret";',
        // The tests compare every record of a changelog, so it must not be compacted.
        'log.cleaner.backoff.ms': String(HOUR),
        'log.initial.task.delay.ms': '0',
        'log.retention.check.interval.ms': String(CHECK_MS)
      }
    })
    kafka = new Kafka({ brokers: broker.bootstrapServers })
  })
  after(async () => {
    await kafka?.close()
    await broker?.[Symbol.asyncDispose]()
    rmSync(stateDir, { recursive: true, force: true })
  })

  /** Creates the topics and the ACLs of an application. */
  async function deploy(id: string, { operations = [] as AclBinding['operation'][], hasOldChangelog = false }) {
    const admin = kafka.admin()
    const [input, output, changelog] = [`${id}-in`, `${id}-out`, `${id}-hourly-changelog`]
    const old = { 'cleanup.policy': 'compact,delete', 'retention.ms': String(HOUR + DAY) }
    await admin.createTopics([
      ...[input, output].map((name) => ({ name, numPartitions: 1, configs: { 'retention.ms': '-1' } })),
      ...(hasOldChangelog ? [{ name: changelog, numPartitions: 1, configs: old }] : [])
    ])
    const allow = (resourceType: AclBinding['resourceType'], operation: AclBinding['operation']): AclBinding => ({
      resourceType,
      resourceName: id,
      patternType: 'PREFIXED',
      principal: 'User:app',
      operation
    })
    const onTopics = (['CREATE', 'READ', 'WRITE', ...operations] as const).map((each) => allow('TOPIC', each))
    await admin.createAcls([...onTopics, allow('GROUP', 'READ'), allow('TRANSACTIONAL_ID', 'WRITE')])
    await eventually(
      async () => (await admin.describeAcls({ resourceName: id, patternType: 'PREFIXED' })).length,
      onTopics.length + 2
    )

    const warnings: string[] = []
    let sentCount = 0
    /** Runs an instance until it has committed a sale for each of these times. */
    async function run(times: number[], options: StreamsOptions = {}): Promise<void> {
      const builder = new StreamsBuilder()
      builder
        .stream(input, text)
        .groupByKey()
        .windowedBy(new TimeWindows(HOUR, { graceMs: 0 }))
        .emitStrategy('onWindowClose')
        .count({ store: 'hourly' })
        .toStream()
        .map(({ key }, count) => [key, String(count)])
        .to(output, text)
      const isEnabled = (level: string): boolean => level === 'WARN' || level === 'ERROR'
      await using streams = new KafkaStreams(builder.build(), {
        applicationId: id,
        brokers: `localhost:${port}`,
        sasl: { mechanism: 'plain', username: 'app', password: 'secret' },
        commitIntervalMs: 100,
        logger: { isEnabled, log: (level, _, message) => void (isEnabled(level) && warnings.push(message)) },
        ...options
      })
      await streams.start()
      await using producer = kafka.producer()
      await producer.sendBatch(
        input,
        times.map((time) => ({ key: 'till', value: 'sale', timestamp: START + time }))
      )
      sentCount += times.length
      const committed = async () => (await admin.listConsumerGroupOffsets([id])).get(id)?.offsets.get(`${input}-0`)
      await eventually(async () => (await committed())?.offset, sentCount)
      await setTimeout(4 * CHECK_MS)
    }

    async function read(topic: string): Promise<ConsumerRecord[]> {
      await using consumer = kafka.consumer({ autoOffsetReset: 'earliest', isolationLevel: 'read_committed' })
      const partition = { topic, partition: 0 }
      consumer.assign([partition])
      const [end] = (await consumer.endOffsets([partition])).values()
      const records = []
      while ((await consumer.position(partition)) < end) records.push(...(await consumer.poll(100)))
      return records
    }
    const formatCount = (record?: ConsumerRecord): string => String(record?.rawValue?.readBigInt64BE() ?? null)
    return {
      run,
      warnings,
      results: async () => (await read(output)).map(({ rawValue }) => String(rawValue)).join(' '),
      changelog: async () => (await read(changelog)).map(formatCount).join(' '),
      /** The last value of each window. */
      async windows() {
        const entries = (await read(changelog)).filter(({ rawKey }) => rawKey?.includes('till'))
        const byWindow = Map.groupBy(entries, ({ rawKey }) => rawKey?.toString('hex'))
        return Array.from(byWindow.values(), (records) => formatCount(records.at(-1)))
      }
    }
  }

  const setups: Record<string, StreamsOptions> = {
    memory: {},
    disk: { stateDir, processingGuarantee: 'exactly_once_v2' },
    group: { groupProtocol: 'streams' }
  }
  for (const [id, options] of Object.entries(setups)) {
    test(`with Create, Read and Write, open windows stay and expired ones get tombstones: ${id}`, async () => {
      const app = await deploy(id, {})
      await app.run([0, 0], options)
      await app.run([0, 3 * DAY], options)
      assert.equal(await app.results(), '3')
      // The application cannot see whether the retention was changed back, so it also rewrites its open windows.
      assert.deepEqual(await app.windows(), ['null', '1'])
      assert.deepEqual(app.warnings, [])
    })
  }

  test('with AlterConfigs, the changelog of an earlier release is migrated', async () => {
    const app = await deploy('migrated', { operations: ['ALTER_CONFIGS'], hasOldChangelog: true })
    await app.run([0, 0])
    await app.run([0, 3 * DAY])
    assert.equal(await app.results(), '3')
    assert.equal(await app.changelog(), '1 2 3 1 null')
    assert.deepEqual(app.warnings, [])

    await kafka.admin().deleteRecords([{ topic: 'migrated-hourly-changelog', partition: 0, beforeOffset: -1 }])
    assert.equal(await app.changelog(), '')
  })

  test('without AlterConfigs, that changelog is protected, and the command is printed once', async () => {
    const app = await deploy('exposed', { hasOldChangelog: true })
    await app.run([0, 0])
    await app.run([0, 3 * DAY])
    assert.equal(await app.results(), '3')
    assert.equal(app.warnings.length, 1)
    assert.match(app.warnings[0], /odradek config set topic exposed-hourly-changelog .*retention.ms=31536000000001/)
  })
})
