// One transaction over several brokers, whose topics are truncated, deleted and recreated, or lose a leader, while it
// is open.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { TestCluster } from '../../packages/node/broker/test/support/test-cluster.ts'
import { eventually } from '../client/eventually.ts'

const NODES = ['broker,controller', 'broker,controller', 'broker,controller'] as const
const PARTITIONS = [0, 1, 2]

async function start(
  nodes: Parameters<typeof TestCluster.start>[0] = NODES
): Promise<{ cluster: TestCluster; kafka: Kafka }> {
  const cluster = await TestCluster.start(nodes, {
    'transaction.state.log.num.partitions': '3',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
    'offsets.topic.replication.factor': '1',
    'min.insync.replicas': '1'
  })
  const ports = Array.from(
    cluster.nodes.values(),
    ({ server }) => server.listeners.find(({ name }) => name === 'PLAINTEXT')?.port
  )
  return { cluster, kafka: new Kafka({ brokers: ports.filter(Boolean).map((port) => `127.0.0.1:${port}`) }) }
}

async function committed(kafka: Kafka, topic: string): Promise<string[]> {
  const consumer = kafka.consumer({ isolationLevel: 'read_committed', autoOffsetReset: 'earliest' })
  const partitions = PARTITIONS.map((partition) => ({ topic, partition }))
  consumer.assign(partitions)
  const ends = await consumer.endOffsets(partitions)
  const values: string[] = []
  const isBehind = async (): Promise<boolean> => {
    for (const each of partitions)
      if ((await consumer.position(each)) < (ends.get(`${topic}-${each.partition}`) ?? 0)) return true
    return false
  }
  while (await isBehind()) for (const { value } of await consumer.poll({ timeoutMs: 100 })) values.push(String(value))
  await consumer.close()
  return values.sort()
}

/** The markers are written shortly after the commit is answered. */
async function untilClosed({ nodes }: TestCluster, topics: readonly string[]): Promise<void> {
  const deadline = performance.now() + 60_000
  const open = () =>
    [...nodes.values()].flatMap(({ server }) =>
      topics.flatMap((topic) =>
        PARTITIONS.flatMap((index) => {
          const log = server.replicas.get(topic, index)?.log
          return log === undefined || log.lastStableOffset === log.highWatermark ? [] : [`${topic}-${index}`]
        })
      )
    )
  while (open().length > 0) {
    assert.ok(performance.now() < deadline, `transactions stay open in ${open()}`)
    await new Promise((resolve) => setTimeout(resolve, 10))
  }
}

test('a transaction over three brokers ends everywhere, even when topics were truncated, deleted and recreated meanwhile', async () => {
  const { cluster, kafka } = await start()
  await using _cluster = cluster
  await using _kafka = kafka
  const admin = kafka.admin()
  const topics = ['kept', 'cut', 'anew', 'gone']
  const make = (...names: string[]) =>
    admin.createTopics(names.map((name) => ({ name, numPartitions: 3, replicationFactor: 1 })))
  await make(...topics)
  const producer = kafka.producer({ transactionalId: 'over-all' })
  const sendAll = (value: string, names: readonly string[]) =>
    Promise.all(
      names.flatMap((topic) =>
        PARTITIONS.map((partition) => producer.send(topic, { value: `${value} ${partition}`, partition }))
      )
    )
  await producer.initTransactions()
  producer.beginTransaction()
  await sendAll('first', topics)
  const { nodes } = cluster
  assert.ok(
    [...nodes.values()].every(({ server }) =>
      PARTITIONS.some((index) => server.replicas.get('kept', index) !== undefined)
    )
  )
  assert.deepEqual(await committed(kafka, 'kept'), [])
  await admin.deleteRecords([{ topic: 'cut', partition: 0, beforeOffset: 1 }])
  await admin.deleteTopics(['anew', 'gone'])
  await make('anew')
  await producer.commitTransaction()
  await untilClosed(cluster, ['kept', 'cut', 'anew'])
  assert.deepEqual(await committed(kafka, 'kept'), ['first 0', 'first 1', 'first 2'])
  assert.deepEqual(await committed(kafka, 'cut'), ['first 1', 'first 2'])
  assert.deepEqual(await committed(kafka, 'anew'), [])

  producer.beginTransaction()
  await sendAll('aborted', ['kept', 'anew'])
  await producer.abortTransaction()
  producer.beginTransaction()
  await sendAll('second', ['anew'])
  await producer.commitTransaction()
  await untilClosed(cluster, ['kept', 'anew'])
  assert.deepEqual(await committed(kafka, 'kept'), ['first 0', 'first 1', 'first 2'])
  assert.deepEqual(await committed(kafka, 'anew'), ['second 0', 'second 1', 'second 2'])
  await producer.close()
  assert.deepEqual(cluster.halted, [])
})

// Apache Kafka 4.3.1 takes such a partition for a deleted one, and leaves the committed records open (KAFKA-20734).
test('a partition without a leader gets its marker when the leader returns', async () => {
  const { cluster, kafka } = await start(['controller', 'broker', 'broker'])
  await using _cluster = cluster
  await using _kafka = kafka
  const admin = kafka.admin()
  const producer = kafka.producer({ transactionalId: 'waiting' })
  await producer.initTransactions()
  const [{ coordinatorId }] = (await admin.describeTransactions(['waiting'])).values()
  const other = coordinatorId === 2 ? 3 : 2
  await admin.createTopics([{ name: 't', replicasAssignments: { 0: [other], 1: [coordinatorId], 2: [coordinatorId] } }])
  producer.beginTransaction()
  await Promise.all(PARTITIONS.map((partition) => producer.send('t', { value: `${partition}`, partition })))
  await cluster.stopNode(other)
  await eventually(() => assert.equal(cluster.nodes.get(coordinatorId)?.server.image.partition('t', 0)?.leader, -1))
  await producer.commitTransaction()
  await untilClosed(cluster, ['t'])
  await cluster.startNode(other)
  await eventually(() => assert.equal(cluster.nodes.get(other)?.server.replicas.get('t', 0)?.log.lastStableOffset, 2))
  assert.deepEqual(await committed(kafka, 't'), ['0', '1', '2'])
  assert.deepEqual(cluster.halted, [])
})
