// A week on a cluster with SASL and ACLs: retention, compaction, a queue, schemas, both transaction protocols and a
// lossless quorum recovery. The guide's commands then restore it without an extra option or a warning.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { Kafka as KafkaJS, logLevel, Partitioners } from 'kafkajs'
import { Kafka } from 'odradek'
import { runCommand } from '../../packages/programs/odradek/test/support/run-command.ts'
import { freePort, quickHeartbeats, startBroker } from '../support/brokers.ts'

const cwd = mkdtempSync(join(tmpdir(), 'odradek-backup-'))
after(() => rmSync(cwd, { recursive: true, force: true }))

const DAY_MS = 86_400_000
const WAIT_MS = 30_000
const LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const SETTINGS = {
  ...quickHeartbeats,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.users.plain.sasl.jaas.config': `${LOGIN} user_keeper="secret";`,
  'log.retention.ms': '-1',
  'log.roll.ms': '3600000',
  'log.cleaner.min.cleanable.ratio': '0',
  'log.cleaner.backoff.ms': '200',
  'log.retention.check.interval.ms': '200',
  'log.initial.task.delay.ms': '0',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1'
}
const PERMISSIONS = [
  ['CLUSTER', 'kafka-cluster', ['ALTER', 'ALTER_CONFIGS', 'CLUSTER_ACTION']],
  ['TOPIC', '*', ['CREATE', 'WRITE', 'READ', 'DELETE', 'ALTER_CONFIGS']],
  ['GROUP', '*', ['READ', 'ALTER_CONFIGS']]
] as const

const realNow = Date.now
const [port, usersPort, registryPort] = [await freePort(), await freePort(), await freePort()]
const REGISTRY = `--registry http://keeper:secret@127.0.0.1:${registryPort}`

/** Sets the clocks of the broker and of this process. Applications use the plain listener, as a super user. */
async function startCluster(name: string, { daysAgo }: { daysAgo: number }) {
  Date.now = () => realNow() - daysAgo * DAY_MS
  writeFileSync(join(cwd, 'clock.cjs'), `const now = Date.now; Date.now = () => now() - ${daysAgo * DAY_MS}`)
  const broker = await startBroker({
    kind: 'odradek',
    port,
    dataDir: join(cwd, name),
    format: ['--cluster-id', Buffer.from(name.padEnd(16)).toString('base64url')],
    listeners: { USERS: { port: usersPort, protocol: 'SASL_PLAINTEXT' } },
    overrides: { ...SETTINGS, 'odradek.schema.registry.listener': `127.0.0.1:${registryPort}` },
    env: { NODE_OPTIONS: `--require ${join(cwd, 'clock.cjs')}` }
  })
  const kafka = new Kafka({ brokers: broker.bootstrapServers })
  await kafka
    .admin()
    .createAcls(
      PERMISSIONS.flatMap(([resourceType, resourceName, operations]) =>
        operations.map((operation) => ({ resourceType, resourceName, operation, principal: 'User:keeper' }))
      )
    )
  return { kafka, [Symbol.asyncDispose]: () => kafka.close().then(() => broker[Symbol.asyncDispose]()) }
}

async function odradek(line: string, input?: string): Promise<string> {
  const connection = line.startsWith('cluster') ? '' : ` -b localhost:${usersPort} --command-config keeper.properties`
  const { code, text } = await runCommand(`${line}${connection}`.split(' '), { cwd, input })
  assert.equal(code, 0, `${line}: ${text}`)
  return text
}

/** Fails if the command prints anything but its rows, its summary, and the notes on expired records and added schemas. */
async function runQuietly(line: string): Promise<void> {
  const lines = (await odradek(line)).trim().split('\n')
  assert.deepEqual(
    lines.filter(
      (each) =>
        !/^(\{|Backup \d+ is finished|Restored |events-0, offsets 0 to 0: omitted|The schema registry gets)/.test(each)
    ),
    [],
    line
  )
}

const read = (topic: string): Promise<string> =>
  odradek(
    `consume ${topic} --from-beginning -X isolation.level=read_committed -e -f %v,${topic.startsWith('orders') ? ` --decode value ${REGISTRY}` : ''}`
  )

async function finishJob(kafka: Kafka): Promise<unknown> {
  const queue = kafka.queue('mail')
  const job = Promise.withResolvers<unknown>()
  const working = queue.work(({ value }) => job.resolve(value))
  await Promise.race([job.promise, working])
  await queue.close()
  await working
  return await job.promise
}

/** Writes the number of the day to every topic. */
async function workForOneDay(kafka: Kafka, day: number): Promise<void> {
  const value = String(day)
  await eventually(() => odradek(`schema register orders-value order.avsc ${REGISTRY}`), WAIT_MS)
  await odradek(`produce orders --encode value ${REGISTRY}`, `${value}\n`)
  await kafka.producer().send('events', { value })
  await kafka.producer().send('profiles', { key: day < 3 ? 'ann' : 'bob', value })
  await kafka.producer({ transactionalId: 'new' }).transaction((open) => open.send('ledger', { value: `new${day}` }))

  const client = new KafkaJS({ brokers: [`localhost:${port}`], logLevel: logLevel.NOTHING, retry: { retries: 20 } })
  const old = client.producer({
    transactionalId: 'old',
    idempotent: true,
    createPartitioner: Partitioners.DefaultPartitioner
  })
  await using _connection = { [Symbol.asyncDispose]: () => old.disconnect() }
  await old.connect()
  for (const isCommitted of [false, true]) {
    const transaction = await old.transaction()
    await transaction.send({ topic: 'ledger', messages: [{ value: isCommitted ? `old${day}` : 'aborted' }] })
    await (isCommitted ? transaction.commit() : transaction.abort())
  }

  await kafka.queue('mail').add(day)
  assert.equal(await finishJob(kafka), day)
  // A worker that keeps running does this every 30 seconds.
  await kafka.admin().deleteRecords([{ topic: 'mail.jobs', partition: 0, beforeOffset: -1 }])
}

test("the guide's commands restore a deleted topic, yesterday's state and the whole cluster", {
  timeout: 240_000
}, async () => {
  const login = `sasl.jaas.config=${LOGIN} username="keeper" password="secret";`
  writeFileSync(join(cwd, 'keeper.properties'), `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n${login}\n`)
  writeFileSync(join(cwd, 'order.avsc'), '"long"')
  const yesterday = { orders: '1,2,', events: '2,', profiles: '2,', ledger: 'new1,old1,new2,old2,' }
  const today = { orders: '1,2,3,', events: '2,3,', profiles: '2,3,', ledger: 'new1,old1,new2,old2,new3,old3,' }
  const assertState = async (state: Record<string, string>, suffix = ''): Promise<void> => {
    for (const [topic, values] of Object.entries(state)) {
      // A restored compacted topic can have replaced values until it is compacted again.
      const found = await read(topic + suffix)
      assert.equal(topic === 'profiles' ? found.replace(/^1,/, '') : found, values, topic + suffix)
    }
  }

  {
    await using source = await startCluster('source', { daysAgo: 7 })
    const events = { name: 'events', configs: { 'retention.ms': String(5 * DAY_MS) } }
    const profiles = { name: 'profiles', configs: { 'cleanup.policy': 'compact' } }
    await source.kafka.admin().createTopics(['orders', 'ledger', events, profiles])
    await source.kafka
      .admin()
      .createAcls([{ resourceType: 'TOPIC', resourceName: 'orders', principal: 'User:shop', operation: 'READ' }])
    await workForOneDay(source.kafka, 1)
    await runQuietly('backup backups --keep 30d')
  }
  {
    await using source = await startCluster('source', { daysAgo: 1.1 })
    await workForOneDay(source.kafka, 2)
  }
  await odradek('cluster recover --data source --lost none --again')
  {
    await using source = await startCluster('source', { daysAgo: 0 })
    await workForOneDay(source.kafka, 3)
    await source.kafka.queue('mail').add('unfinished')
    await eventually(async () => assert.equal((await read('events')) + (await read('profiles')), '2,3,2,3,'), WAIT_MS)
    await runQuietly('backup backups --keep 30d')

    await odradek('topic delete orders')
    await runQuietly('restore backups --topic orders')
    await assertState(today)

    const time = new Date(Date.now() - DAY_MS).toISOString()
    for (const topic in yesterday)
      await runQuietly(`restore backups --topic ${topic} --as ${topic}-before --as-of ${time}`)
    await assertState(yesterday, '-before')
  }

  await using target = await startCluster('target', { daysAgo: 0 })
  await eventually(() => odradek(`schema list ${REGISTRY}`), WAIT_MS)
  await runQuietly('restore backups')
  await assertState(today)
  assert.equal(await finishJob(target.kafka), 'unfinished')
  assert.ok((await target.kafka.admin().describeAcls()).some(({ principal }) => principal === 'User:shop'))
})
