// Our brokers with the files of Kafka 3, as the first chapters of a textbook run them, on our ZooKeeper service and on
// Apache's.
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import type { Check } from '@odradek/testkit'
import { freePortWithQuorum } from '@odradek/testkit/ports'
import { eventually } from '../../../../../test/client/eventually.ts'
import { runProcess } from '../../../../../test/support/java-tools.ts'
import { repositoryRoot, toolchain, zooKeeperClassPath } from '../../../../../test/support/toolchains.ts'
import {
  isServing,
  oldBroker,
  type Server,
  startOldBroker,
  startZooKeeper,
  valuesUntil,
  znodeAt
} from '../../../../../test/support/zookeeper.ts'

const soon = <T>(check: Check<T>): Promise<T> => eventually<T>(check, 90_000)
const addressesOf = (servers: readonly Server[]): string => servers.map(({ port }) => `127.0.0.1:${port}`).join(',')
const quick = {
  'broker.session.timeout.ms': '2000',
  'broker.heartbeat.interval.ms': '200',
  'controller.quorum.fetch.timeout.ms': '1000'
}

async function run(name: string, args: string[], stdin?: string): Promise<string> {
  const { exitCode, stdout, stderr } = await runProcess(join(repositoryRoot, 'node_modules/.bin', name), args, {
    stdin
  })
  assert.equal(exitCode, 0, stderr)
  return stdout
}

async function withClient<T>(brokers: readonly Server[], work: (kafka: Kafka) => Promise<T>): Promise<T> {
  await using kafka = new Kafka({ brokers: addressesOf(brokers) })
  return await work(kafka)
}

const votersOf = (broker: Server) =>
  withClient([broker], async (kafka) => (await kafka.admin().describeMetadataQuorum()).voters)

test('the first chapter: one broker, a topic, records and a group; then ZooKeeper loses its data', async () => {
  await using zooKeeper = await startZooKeeper('odradek')
  const address = addressesOf([zooKeeper])
  await using broker = await oldBroker('odradek', address)
  await startOldBroker(broker)
  assert.doesNotMatch(broker.output, /WARN (?!KAFKA_).*is ignored/)
  const at = ['--bootstrap-server', addressesOf([broker])]
  const topic = [...at, '--topic', 'test']
  assert.match(
    await run('kafka-topics.sh', [
      '--zookeeper',
      address,
      '--topic',
      'test',
      '--create',
      '--config',
      'retention.ms=7200000'
    ]),
    /Created topic test/
  )
  await run('kafka-console-producer.sh', ['--broker-list', addressesOf([broker]), '--topic', 'test'], 'one\ntwo\n')
  assert.equal(
    await run('kafka-console-consumer.sh', [...topic, '--from-beginning', '--group', 'readers', '--max-messages', '2']),
    'one\ntwo\n'
  )
  assert.match(
    await run('kafka-consumer-groups.sh', [...at, '--describe', '--group', 'readers']),
    /readers +test +0 +2 +2 +0/
  )
  assert.match(await run('zookeeper-shell.sh', [address, 'ls', '/brokers/ids']), /\[0\]/)

  const cluster = await znodeAt(address, '/cluster/id')
  await zooKeeper.stop('SIGKILL')
  await withClient([broker], (kafka) =>
    kafka.admin().createTopics([{ name: 'meanwhile', numPartitions: 1, replicationFactor: 1 }])
  )
  rmSync(join(zooKeeper.folder, 'data'), { recursive: true })
  await zooKeeper.start(() => isServing(zooKeeper.port))
  await soon(async () =>
    assert.deepEqual((await znodeAt(address, '/brokers/topics')).children, ['__consumer_offsets', 'meanwhile', 'test'])
  )
  assert.deepEqual(await soon(() => znodeAt(address, '/cluster/id')), cluster)
  assert.deepEqual((await soon(() => znodeAt(address, '/config/topics/test'))).json, {
    version: 1,
    config: { 'retention.ms': '7200000' }
  })
  await soon(async () => assert.deepEqual((await znodeAt(address, '/brokers/ids')).children, ['0']))
  await broker.stop()
  await soon(async () => assert.deepEqual((await znodeAt(address, '/brokers/ids')).children, []))
})

test('the second chapter, on Apache ZooKeeper: three brokers start at once, outlive their founder, and restart', async (t) => {
  if (toolchain(t, 'Java with Maven', zooKeeperClassPath) === undefined) return
  await using ended = new AsyncDisposableStack()
  const address = `${addressesOf([ended.use(await startZooKeeper('apache'))])}/apps/kafka`
  const brokers = await Promise.all(
    [0, 1, 2].map(async (id) => ended.use(await oldBroker('odradek', address, { ...quick, 'broker.id': `${id}` })))
  )
  await Promise.all(brokers.map(startOldBroker))
  const founders = brokers.filter(({ output }) => output.includes('creates the new cluster'))
  assert.equal(founders.length, 1)
  const [founder] = founders
  const replicas = [0, 1, 2].map((step) => (brokers.indexOf(founder) + step) % 3)
  const others = brokers.filter((broker) => broker !== founder)
  const send = (to: Server[], value: string) =>
    withClient(to, (kafka) => kafka.producer().sendBatch('replicated', [{ value }]))
  const inSync = (ids: number[]) =>
    soon(async () => {
      const { isr, leader } = (await znodeAt(address, '/brokers/topics/replicated/partitions/0/state')).json
      assert.deepEqual(new Set(isr as number[]), new Set(ids))
      assert.ok(ids.includes(Number(leader)))
      assert.ok(ids.includes(Number((await znodeAt(address, '/controller')).json.brokerid)))
    })
  await soon(async () => assert.equal((await votersOf(founder)).length, 3))
  await withClient(brokers, (kafka) =>
    kafka
      .admin()
      .createTopics([
        { name: 'replicated', replicasAssignments: { 0: replicas }, configs: { 'min.insync.replicas': '2' } }
      ])
  )
  await send(brokers, 'all three')
  await inSync(replicas)
  await soon(async () => assert.deepEqual((await znodeAt(address, '/brokers/ids')).children, ['0', '1', '2']))

  await founder.stop('SIGKILL')
  await inSync(replicas.slice(1))
  await send(others, 'without the founder')

  await Promise.all(others.map((broker) => broker.stop('SIGKILL')))
  await Promise.all(brokers.map(startOldBroker))
  await send(brokers, 'restarted')
  await inSync(replicas)

  // A broker with a new disk takes over its old vote.
  const before = await soon(() => votersOf(others[0]))
  await founder.stop()
  rmSync(join(founder.folder, 'logs'), { recursive: true })
  await soon(async () => assert.equal((await znodeAt(address, '/cluster/members')).children.length, 2))
  await startOldBroker(founder)
  await soon(async () => {
    const kept = (await votersOf(founder)).map((voter) =>
      before.some(({ replicaDirectoryId }) => replicaDirectoryId === voter.replicaDirectoryId)
    )
    assert.deepEqual(kept.sort(), [false, true, true])
  })
  const values = await withClient(brokers, (kafka) => valuesUntil(kafka, 'replicated', 'restarted'))
  assert.deepEqual(values, ['all three', 'without the founder', 'restarted'])
})

test('two brokers with SASL and ACLs between them form a cluster that continues without the second', async () => {
  await using ended = new AsyncDisposableStack()
  const address = addressesOf([ended.use(await startZooKeeper('odradek'))])
  const start = async (id: number) => {
    const port = await freePortWithQuorum()
    const broker = await oldBroker('odradek', address, {
      'broker.id': String(id),
      listeners: `INNER://127.0.0.1:${port}`,
      'listener.security.protocol.map': 'INNER:SASL_PLAINTEXT',
      'inter.broker.listener.name': 'INNER',
      'sasl.enabled.mechanisms': 'PLAIN',
      'sasl.mechanism.inter.broker.protocol': 'PLAIN',
      'listener.name.inner.plain.sasl.jaas.config':
        'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret" user_admin="secret";',
      'authorizer.class.name': 'kafka.security.authorizer.AclAuthorizer',
      'super.users': 'User:admin'
    })
    return { port, broker: await startOldBroker(ended.use(broker)) }
  }
  const [first, second] = [await start(1), await start(2)]
  await soon(async () => assert.deepEqual((await znodeAt(address, '/brokers/ids')).children, ['1', '2']))
  await second.broker.stop()
  await using kafka = new Kafka({
    brokers: `127.0.0.1:${first.port}`,
    sasl: { mechanism: 'PLAIN', username: 'admin', password: 'secret' }
  })
  await kafka.admin().createTopics([{ name: 'alone', numPartitions: 1, replicationFactor: 1 }])
  await soon(async () => assert.deepEqual((await znodeAt(address, '/brokers/topics')).children, ['alone']))
})
