// The backup and restore commands with S3, monitoring, a secured cluster and Apache Kafka.
import assert from 'node:assert/strict'
import { readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { AclBinding } from '@odradek/client'
import { eventually } from '@odradek/testkit'
import { Kafka as KafkaJS, logLevel, Partitioners } from 'kafkajs'
import { Kafka, startKafka } from 'odradek'
import { freePort, startBroker } from '../support/brokers.ts'
import { runProcess } from '../support/java-tools.ts'
import { startSeaweed } from '../support/seaweed.ts'
import {
  kafkaClassPath,
  pythonWithClients,
  repositoryRoot as root,
  seaweedProgram,
  toolchain
} from '../support/toolchains.ts'
import { cwd, LONG, shell } from './shell.ts'

test('schemas come back from S3 with their ids, after pruning', LONG, async (t) => {
  if (toolchain(t, 'SeaweedFS', seaweedProgram) === undefined) return
  await using s3 = await startSeaweed()
  await using source = await startKafka({ schemaRegistry: true, topics: ['orders'] })
  const request = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ schema: '"long"' })
  }
  const { id } = (await (
    await fetch(`${source.schemaRegistryUrl}/subjects/orders-value/versions`, request)
  ).json()) as { id: number }
  await shell('odradek backup s3://records/a/b/ --topic orders', source, s3.env)
  const chunks = async () => (await s3.keys()).filter((key) => key.endsWith('.log'))
  const firstChunks = await chunks()
  const pruning = await shell('odradek backup s3://records/a/b --topic orders --full --keep 1', source, s3.env)
  assert.match(pruning, /Pruned 1 backup: 1\./)
  assert.deepEqual(
    (await chunks()).filter((key) => firstChunks.includes(key)),
    []
  )

  const dataDir = join(cwd, 'schemas')
  {
    await using empty = await startKafka({ dataDir })
    assert.match(await shell('odradek restore s3://records/a/b', empty, s3.env), /Restored 2 topics/)
    await assert.rejects(shell('odradek backup s3://records/a/b', empty, s3.env), /Give each cluster its own location/)
  }
  await using restored = await startKafka({ dataDir, schemaRegistry: true })
  assert.match(await (await fetch(`${restored.schemaRegistryUrl}/schemas/ids/${id}`)).text(), /long/)
})

test(
  'a backup is private, the doctor and a metric report its age after a restart, and --list shows a hold',
  LONG,
  async () => {
    const metricsAddress = `127.0.0.1:${await freePort()}`
    const overrides = { 'odradek.metrics.listener': metricsAddress }
    const place = { kind: 'odradek', dataDir: join(cwd, 'aged'), port: await freePort(), overrides } as const
    {
      await using broker = await startBroker(place)
      await assert.rejects(shell('odradek backup private --keep 6m', broker), /an age in s, min, h, d, w or y/)
      await shell('umask 022; echo a | odradek produce orders; odradek backup private --keep 30d', broker)
    }
    const paths = ['', ...readdirSync(join(cwd, 'private'), { recursive: true, encoding: 'utf8' })]
    assert.ok(paths.some((path) => path.endsWith('.log')))
    assert.deepEqual(
      paths.filter((path) => (statSync(join(cwd, 'private', path)).mode & 0o077) !== 0),
      []
    )

    await using broker = await startBroker(place)
    await eventually(async () => {
      const response = await fetch(`http://${metricsAddress}/metrics`)
      assert.match(await response.text(), /^odradek_backup_age_seconds \d{1,3}\b/m)
    }, 60_000)
    assert.match(await shell('odradek doctor -o text || true', broker), /^The last good backup is \d minutes? old/m)

    await using kafka = new Kafka({ brokers: broker.bootstrapServers })
    const ops = [{ name: 'odradek.backup.last.ms', value: String(Date.now() - 220 * 3_600_000) }]
    await kafka.admin().incrementalAlterConfigs([{ type: 'BROKER', name: '', ops }])
    const report = await shell('odradek backup private --topic orders; odradek doctor -o text || true', broker)
    assert.match(report, /warning: The last good backup is 9 days old/)

    // The metadata lacks the topic and the backup timestamp, as after a rollback of the data directory.
    await kafka.admin().deleteTopics(['orders'])
    const unmark = [{ name: 'odradek.backup.marks', op: 'DELETE' as const }]
    await kafka.admin().incrementalAlterConfigs([{ type: 'BROKER', name: '', ops: unmark }])
    const list = await shell('odradek backup private; odradek backup private --list -o table', broker)
    assert.match(list, /STATE +HELD +LOST\n1 .* (no|false).*\n2 .* (yes|true) +orders\n3 /)

    const offline = { bootstrapServers: `127.0.0.1:${await freePort()}` }
    const pruning = 'odradek backup private --prune --keep 1'
    const [advice] = /odradek backup \S+ --release 2/.exec(await shell(pruning, offline)) ?? assert.fail('no advice')
    assert.match(await shell(`${advice} && ${pruning}`, offline), /Pruned 1 backup: 2\./)
  }
)

const LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required'

/** The plain listener is that of a super user. */
async function startSecured() {
  const port = await freePort()
  const broker = await startBroker({
    kind: 'odradek',
    listeners: { USERS: { port, protocol: 'SASL_PLAINTEXT' } },
    overrides: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
      'sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.users.plain.sasl.jaas.config': `${LOGIN} user_keeper="secret";`
    }
  })
  const kafka = new Kafka({ brokers: broker.bootstrapServers })
  const admin = kafka.admin()
  return {
    kafka,
    admin,
    run: (line: string) =>
      shell(`odradek ${line} --command-config keeper.properties`, { bootstrapServers: `localhost:${port}` }),
    async grant(resourceType: AclBinding['resourceType'], ...operations: AclBinding['operation'][]) {
      const resource = { resourceType, resourceName: resourceType === 'CLUSTER' ? 'kafka-cluster' : '*' }
      await admin.createAcls(operations.map((operation) => ({ ...resource, principal: 'User:keeper', operation })))
    },
    [Symbol.asyncDispose]: () => kafka.close().then(() => broker[Symbol.asyncDispose]())
  }
}

test('the ACLs of the guide move a secured cluster, with its settings, ACLs and quotas', LONG, async () => {
  const login = `sasl.jaas.config=${LOGIN} username="keeper" password="secret";`
  writeFileSync(join(cwd, 'keeper.properties'), `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n${login}\n`)
  await using source = await startSecured()
  await using target = await startSecured()
  await source.admin.createTopics([{ name: 'orders', numPartitions: 1 }])
  await source.kafka.producer().sendBatch('orders', [{ value: 'a' }, { value: 'b' }, { value: 'c' }])
  await source.admin.deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 1 }])
  await source.admin.alterConsumerGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 2 }])
  await source.admin.alterClientQuotas([
    { entity: { user: 'ann' }, ops: { producer_byte_rate: 5, consumer_byte_rate: 6 } }
  ])
  await target.admin.alterClientQuotas([{ entity: { user: 'ann' }, ops: { producer_byte_rate: 7 } }])
  await source.admin.alterUserScramCredentials([{ user: 'ann', mechanism: 'SCRAM-SHA-256', upsert: { password: 'x' } }])
  const settings = [
    { type: 'BROKER', name: '', ops: [{ name: 'message.max.bytes', value: '2000000' }] },
    { type: 'GROUP', name: 'billing', ops: [{ name: 'consumer.session.timeout.ms', value: '50000' }] }
  ] as const
  await source.admin.incrementalAlterConfigs(settings)
  await source.grant('CLUSTER', 'DESCRIBE', 'DESCRIBE_CONFIGS')
  await source.grant('GROUP', 'DESCRIBE', 'DESCRIBE_CONFIGS')
  await assert.rejects(source.run('backup secured'), /orders is not backed up.*Backup 1 is partial/s)
  await source.grant('TOPIC', 'READ', 'DESCRIBE_CONFIGS')
  assert.match(await source.run('backup secured'), /^\{.*\}\nBackup 2 is finished/)

  await target.grant('TOPIC', 'CREATE', 'WRITE', 'READ', 'DELETE', 'ALTER_CONFIGS')
  await target.grant('GROUP', 'READ', 'ALTER_CONFIGS')
  await assert.rejects(target.run('restore secured'), /needs Alter on the cluster/)
  await target.grant('CLUSTER', 'ALTER', 'ALTER_CONFIGS')
  assert.match(await target.run('restore secured --dry-run'), /Would restore 1 topic, 2 settings, 5 ACLs, 1 quota/)
  assert.match(
    await target.run('restore secured'),
    /Skipping producer_byte_rate=5.*password of ann.*Restored 1 topic, 2 settings, 5 ACLs, 1 quota/s
  )
  assert.equal((await target.admin.describeAcls()).length, 14)
  assert.deepEqual(
    { ...(await target.admin.describeClientQuotas())[0].quotas },
    { producer_byte_rate: 7, consumer_byte_rate: 6 }
  )
  for (const { type, name, ops } of settings) {
    const [{ entries }] = (await target.admin.describeConfigs([{ type, name }])).values()
    assert.equal(entries.get(ops[0].name)?.value, ops[0].value)
  }
  assert.equal(await target.run("consume orders -g billing -n 1 -f '%o %v'"), '2 c')
})

test(
  'transactions of kafkajs come back from a backup of Apache Kafka, which opens the restored log',
  LONG,
  async (t) => {
    if (toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return
    const python = toolchain(t, 'Python with venv', () => pythonWithClients())
    if (python === undefined) return
    const overrides = { 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '1' }
    const place = { dataDir: join(cwd, 'restored'), port: await freePort(), overrides }
    const connect = (brokers: string) =>
      new KafkaJS({ brokers: [brokers], logLevel: logLevel.NOTHING, retry: { retries: 20 } })
    {
      await using apache = await startBroker({ kind: 'apache', overrides })
      await shell('odradek topic create orders -p 1', apache)
      const producer = connect(apache.bootstrapServers).producer({
        transactionalId: 'writer',
        idempotent: true,
        createPartitioner: Partitioners.DefaultPartitioner
      })
      t.after(() => producer.disconnect())
      await producer.connect()
      for (const value of ['a', 'aborted', 'b', 'c', 'open']) {
        const transaction = await producer.transaction()
        await transaction.send({ topic: 'orders', messages: [{ value }] })
        const topics = [{ topic: 'orders', partitions: [{ partition: 0, offset: String(value.length) }] }]
        await transaction.sendOffsets({ consumerGroupId: 'billing', topics })
        if (value !== 'open') await (value === 'aborted' ? transaction.abort() : transaction.commit())
      }
      await shell('odradek backup apache', apache)
      await assert.rejects(
        shell('odradek restore apache --topic orders --as copy', apache),
        /does not support restores/
      )
      await producer.disconnect()
    }
    {
      await using odradek = await startBroker({ kind: 'odradek', ...place })
      await shell('odradek restore apache', odradek)
      for (const client of ['confluent-kafka', 'kafka-python', 'aiokafka']) {
        const script = join(root, 'test/support/python/read_values.py')
        const { stdout, stderr } = await runProcess(python, [script, client, odradek.bootstrapServers, 'orders', '3'])
        assert.equal(stdout, 'a\nb\nc\n', `${client}: ${stderr}`)
      }
      // Apache Kafka then has to recover the log.
      await odradek.kill()
    }
    await using apache = await startBroker({ kind: 'apache', ...place })
    const consumer = connect(apache.bootstrapServers).consumer({ groupId: 'billing', maxWaitTimeInMs: 100 })
    await using _connected = { [Symbol.asyncDispose]: () => consumer.disconnect() }
    const seen: string[] = []
    await consumer.subscribe({ topic: 'orders' })
    await consumer.run({ eachMessage: async ({ message }) => void seen.push(`${message.offset}:${message.value}`) })
    await shell('echo d | odradek produce orders', apache)
    await eventually(() => assert.deepEqual(seen, ['4:b', '6:c', '9:d']), 60_000)
  }
)
