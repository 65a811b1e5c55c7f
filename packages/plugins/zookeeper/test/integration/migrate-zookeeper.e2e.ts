// A cluster of Apache Kafka 2.8 or 3.9 on ZooKeeper is migrated, and then opened by Odradek and by Apache Kafka 4.4:
// records, offsets of groups, settings, rules, credentials and quotas are as they were.
import assert from 'node:assert/strict'
import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { type Admin, Kafka } from '@odradek/client'
import { freePort, temporaryDir } from '../../../../../test/support/brokers.ts'
import { runProcess, type ToolResult } from '../../../../../test/support/java-tools.ts'
import {
  kafka28ClassPath,
  kafkaClassPath,
  quickJava,
  repositoryRoot,
  toolchain,
  zooKeeperClassPath
} from '../../../../../test/support/toolchains.ts'
import { oldBroker, Server, startOldBroker, startZooKeeper } from '../../../../../test/support/zookeeper.ts'

const command = (...args: string[]): Promise<ToolResult> =>
  runProcess(join(repositoryRoot, 'node_modules/.bin/odradek'), args)

const USER = 'anna maria@example.com'
const acl = { resourceType: 'TOPIC', resourceName: 'orders', principal: 'User:anna', operation: 'READ' } as const
const prefixed = {
  ...acl,
  resourceName: 'or',
  patternType: 'PREFIXED',
  operation: 'DESCRIBE_CONFIGS',
  permission: 'DENY'
} as const

async function fill(kafka: Kafka): Promise<void> {
  const admin = kafka.admin()
  await admin.createTopics([
    {
      name: 'orders',
      numPartitions: 3,
      replicationFactor: 1,
      configs: { 'cleanup.policy': 'compact', 'retention.ms': '7200000' }
    },
    // Kafka 4 allows no such segments.
    { name: 'a.b_c', numPartitions: 1, replicationFactor: 1, configs: { 'segment.bytes': '1000' } }
  ])
  const producer = kafka.producer()
  for (let partition = 0; partition < 3; partition++)
    await producer.sendBatch(
      'orders',
      Array.from({ length: 100 }, (_, index) => ({ partition, key: `k-${index}`, value: `v-${partition}-${index}` }))
    )
  await producer.close()
  await admin.alterConsumerGroupOffsets('billing', [{ topic: 'orders', partition: 1, offset: 42 }])
  await admin.createAcls([acl, prefixed])
  await admin.alterUserScramCredentials([
    { user: USER, mechanism: 'SCRAM-SHA-256', upsert: { password: 'secret', iterations: 8192 } }
  ])
  await admin.alterClientQuotas([
    { entity: { user: USER, 'client-id': null }, ops: { producer_byte_rate: 1000 } },
    { entity: { 'client-id': 'shop' }, ops: { consumer_byte_rate: 2000 } }
  ])
  await admin.incrementalAlterConfigs([
    { type: 'BROKER', name: '', ops: [{ name: 'log.retention.ms', value: 86_400_000 }] }
  ])
}

/** The state that the migration must preserve. */
async function describe(kafka: Kafka, userOf = (name: string) => name): Promise<object> {
  const admin: Admin = kafka.admin()
  const topics = await admin.describeTopics(['orders', 'a.b_c'])
  const configs = (await admin.describeConfigs([{ type: 'TOPIC', name: 'orders' }])).get('TOPIC:orders')
  const records: string[] = []
  const consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign([0, 1, 2].map((partition) => ({ topic: 'orders', partition })))
  const deadline = performance.now() + 90_000
  while (records.length < 300 && performance.now() < deadline)
    for (const { partition, offset, rawKey, rawValue } of await consumer.poll(1000))
      records.push(`${partition} ${offset} ${rawKey} ${rawValue}`)
  await consumer.close()
  assert.equal(records.length, 300)
  return {
    topics: Array.from(topics.values(), ({ name, topicId, partitions }) => [name, topicId, partitions.length]).sort(),
    configs: Array.from(configs?.entries.values() ?? [])
      .filter(({ source }) => source === 'DYNAMIC_TOPIC_CONFIG')
      .map(({ name, value }) => `${name}=${value}`)
      .sort(),
    records: records.sort(),
    offsets: (await admin.listConsumerGroupOffsets(['billing'])).get('billing')?.offsets,
    acls: (await admin.describeAcls()).map((rule) => JSON.stringify(rule)).sort(),
    credentials: Array.from(await admin.describeUserScramCredentials(), ([name, found]) => [userOf(name), found]),
    quotas: (await admin.describeClientQuotas())
      .map(({ entity, quotas }) => JSON.stringify([Object.entries(entity).sort(), quotas]))
      .sort()
  }
}

/** The lock stays as an empty file. */
const listed = (folder: string): string[] =>
  (readdirSync(folder, { recursive: true }) as string[]).filter((name) => name !== '.lock').sort()

async function newProperties(dataDir: string): Promise<{ file: string; port: number }> {
  const [port, controllerPort] = [await freePort(), await freePort()]
  const file = `${dataDir}.properties`
  const settings = {
    'process.roles': 'broker,controller',
    'node.id': 0,
    listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.bootstrap.servers': `127.0.0.1:${controllerPort}`,
    'log.dirs': dataDir,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
    'offsets.topic.replication.factor': 1
  }
  writeFileSync(
    file,
    Object.entries(settings)
      .map(([name, value]) => `${name}=${value}\n`)
      .join('')
  )
  return { file, port }
}

for (const release of ['2.8', '3.9'] as const)
  test(`a cluster of Kafka ${release} continues without ZooKeeper, in Odradek and in Apache Kafka 4.4`, (t) =>
    migrateFrom(t, release))

async function migrateFrom(t: TestContext, release: '2.8' | '3.9'): Promise<void> {
  if (toolchain(t, 'Java with Maven', () => [kafka28ClassPath(), zooKeeperClassPath(), kafkaClassPath()]) === undefined)
    return
  const work = temporaryDir('migration')
  t.after(() => rmSync(work, { recursive: true, force: true }))
  await using zooKeeper = await startZooKeeper('odradek')
  const address = `127.0.0.1:${zooKeeper.port}/old`
  await using old = await oldBroker(release, address, {
    'authorizer.class.name': 'kafka.security.authorizer.AclAuthorizer',
    'super.users': 'User:ANONYMOUS'
  })
  await startOldBroker(old)
  const dataDir = join(old.folder, 'logs')
  const { file } = await newProperties(dataDir)
  const migrate = (...args: string[]): Promise<ToolResult> =>
    command('migrate', 'zookeeper', '--connect', address, '--config', file, ...args)
  let before: object
  {
    await using kafka = new Kafka({ brokers: `127.0.0.1:${old.port}` })
    await fill(kafka)
    // Kafka 2.8 lists users by the escaped names of their znodes.
    before = await describe(kafka, decodeURIComponent)
  }
  assert.match((await migrate('--execute')).stderr, /The cluster is running: stop the brokers 0 first/)
  await old.stop()

  const files = listed(dataDir)
  // The old file must not make a new cluster of the old directories, or beside the old znodes.
  const start = (...args: string[]) =>
    runProcess(join(repositoryRoot, 'node_modules/.bin/kafka-server-start'), [
      join(old.folder, 'server.properties'),
      ...args
    ])
  assert.match((await start()).stderr, /is a log directory of Apache Kafka on ZooKeeper.*odradek migrate zookeeper/)
  assert.match(
    (await start('--override', `log.dirs=${work}/new`)).stderr,
    /a cluster of Apache Kafka.*odradek migrate zookeeper/
  )
  assert.deepEqual(readdirSync(work), [])
  const preview = await migrate()
  assert.equal(preview.exitCode, 0, preview.stderr)
  assert.match(preview.stdout, /3 topics with 7 partitions\n[\s\S]*2 ACLs\n[\s\S]*Nothing is changed yet/)
  assert.deepEqual(listed(dataDir), files)
  const { stdout, stderr } = await migrate('--execute')
  assert.match(stdout, /Done: start the node/, stderr)
  cpSync(dataDir, join(work, 'odradek'), { recursive: true })
  cpSync(dataDir, join(work, 'apache'), { recursive: true })
  assert.match((await migrate('--undo')).stdout, /belongs to the old cluster again/)
  assert.deepEqual(listed(dataDir), files)

  for (const kind of ['odradek', 'apache']) {
    const { file, port } = await newProperties(join(work, kind))
    const ours = [join(repositoryRoot, 'packages/programs/cli/bin/kafka-server-start.mjs'), file]
    const theirs = ['-Xmx512m', ...quickJava(), '-cp', kafkaClassPath(), 'kafka.Kafka', file]
    await using server =
      kind === 'odradek'
        ? new Server(port, join(work, kind), process.execPath, ours)
        : new Server(port, join(work, kind), 'java', theirs)
    await server.start(async () => server.output.includes('Kafka Server started'))
    await using kafka = new Kafka({ brokers: `127.0.0.1:${port}` })
    assert.deepEqual(await describe(kafka), before, kind)
    const send = async (topic: string) =>
      (await kafka.producer().sendBatch(topic, [{ partition: 0, key: 'new', value: 'new' }]))[0].offset
    assert.deepEqual([await send('orders'), await send('a.b_c')], [100, 0], kind)
  }
}
