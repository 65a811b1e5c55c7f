// Brokers with a folder as their remote store, and kafkajs as their client: records are copied, leave the disk, and are
// read back.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { tierProperties } from '@odradek/config'
import { CreateTopicsRequest, ErrorCode, ProduceRequest, ProduceResponse } from '@odradek/protocol'
import { eventually } from '@odradek/testkit'
import { ClientConnection, plainMechanism } from '@odradek/transport'
import { createMemoryDisk, createNodeWorld } from '@odradek/world/node'
import kafkajs from 'kafkajs'
import { batchOf, startBroker, type TestBroker } from '../../packages/node/broker/test/support/test-broker.ts'
import { TestCluster } from '../../packages/node/broker/test/support/test-cluster.ts'

const TOPIC = 'ledger'
const overrides = {
  ...tierProperties('/store'),
  'rlmm.config.remote.log.metadata.topic.num.partitions': '1',
  'remote.log.manager.task.interval.ms': '50',
  'log.retention.check.interval.ms': '50',
  'log.initial.task.delay.ms': '0',
  'group.initial.rebalance.delay.ms': '0',
  'odradek.metrics.listener': '127.0.0.1:0'
}

const connect = ({ port }: TestBroker) =>
  new kafkajs.Kafka({ brokers: [`127.0.0.1:${port}`], logLevel: kafkajs.logLevel.NOTHING })

async function consume(broker: TestBroker, groupId: string, count: number): Promise<string[]> {
  const consumer = connect(broker).consumer({ groupId, maxWaitTimeInMs: 100 })
  const values: string[] = []
  try {
    await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
    await eventually(() => assert.ok(values.length >= count))
  } finally {
    await consumer.disconnect()
  }
  return values
}

test('records that are only in the store are read back, even after a restart, and go with their topic', async () => {
  const disk = createMemoryDisk()
  const values = Array.from({ length: 600 }, (_, index) => `${index} `.padEnd(10_000, 'x'))
  {
    await using broker = await startBroker({ disk, overrides })
    const kafka = connect(broker)
    const settings = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'segment.bytes': '3000000' }
    const configEntries = Object.entries(settings).map(([name, value]) => ({ name, value }))
    const admin = kafka.admin()
    await admin.createTopics({ topics: [{ topic: TOPIC, configEntries }] })
    const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
    await producer.connect()
    for (let first = 0; first < values.length; first += 20)
      await producer.send({ topic: TOPIC, messages: values.slice(first, first + 20).map((value) => ({ value })) })
    await producer.disconnect()
    await eventually(() => assert.equal(broker.server.replicas.get(TOPIC, 0)?.log.localLogStartOffset, values.length))
    assert.deepEqual(await admin.fetchTopicOffsets(TOPIC), [{ partition: 0, offset: '600', high: '600', low: '0' }])
    await admin.disconnect()
    assert.deepEqual(await consume(broker, 'before', values.length), values)
    const metrics = await (await fetch(`http://127.0.0.1:${broker.server.metricsPort}/metrics`)).text()
    for (const name of ['remotelogsizebytes', 'remotecopybytes_total', 'remotefetchbytes_total'])
      assert.match(metrics, new RegExp(`^kafka_server_brokertopicmetrics_${name}\\{topic="ledger"\\} \\d{7,8}$`, 'm'))
  }
  await using broker = await startBroker({ disk, overrides, isNew: false })
  assert.deepEqual(await consume(broker, 'after', values.length), values)
  const storedFiles = async (path: string): Promise<string[]> =>
    (await disk.stat(path)).isDirectory
      ? (await Promise.all((await disk.readdir(path)).map((name) => storedFiles(`${path}/${name}`)))).flat()
      : [path]
  assert.notDeepEqual(await storedFiles('/store'), [])
  const admin = connect(broker).admin()
  await admin.deleteTopics({ topics: [TOPIC] })
  await admin.disconnect()
  await eventually(async () => assert.deepEqual(await storedFiles('/store'), []))
  assert.deepEqual(broker.halted, [])
})

test('brokers with passwords share the metadata topic, which other users cannot write', async () => {
  const login =
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="node-secret"'
  const users = `${login} user_node="node-secret" user_alice="alice-secret";`
  const properties = {
    ...overrides,
    'rlmm.config.remote.log.metadata.topic.replication.factor': '2',
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
    'inter.broker.listener.name': 'PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'sasl.mechanism.controller.protocol': 'PLAIN',
    'listener.name.plaintext.plain.sasl.jaas.config': users,
    'listener.name.controller.plain.sasl.jaas.config': users,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:node'
  }
  await using cluster = await TestCluster.start(['broker,controller', 'broker'], properties, [], createMemoryDisk())
  const servers = Array.from(cluster.nodes.values(), ({ server }) => server)
  const settings = { 'remote.storage.enable': 'true', 'local.retention.ms': '1' }
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value }))
  const assignments = [1, 2].map((id) => ({ partitionIndex: id - 1, brokerIds: [id] }))
  const topics = [{ name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  await servers[0].callController('createTopics', CreateTopicsRequest.create({ topics, timeoutMs: 30_000 }))
  // One of the two brokers does not lead the metadata topic.
  for (const { nodeId, replicas } of servers) {
    const leader = await eventually(() => replicas.get(TOPIC, nodeId - 1) ?? assert.fail())
    leader.append(batchOf('a'), { origin: 'client', now: Date.now() })
    await eventually(() => assert.equal(leader.log.localLogStartOffset, 1))
  }
  const { port } = servers[0].listeners.find(({ isController }) => !isController) ?? assert.fail()
  const world = createNodeWorld({ logLevel: 'OFF', onHalt: (reason) => assert.fail(reason) })
  const security = { sasl: plainMechanism('alice', 'alice-secret') }
  const alice = await ClientConnection.connect({ world, host: '127.0.0.1', port, security })
  const { name, id: topicId } = servers[0].image.topic('__remote_log_metadata') ?? assert.fail()
  const topicData = [{ name, topicId, partitionData: [{ index: 0, records: batchOf('a') }] }]
  const { responses } = await alice.send(ProduceRequest, ProduceResponse, { acks: -1, timeoutMs: 10_000, topicData })
  alice.close()
  assert.equal(responses[0].partitionResponses[0].errorCode, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
})
