// partitionsFor and listTopics of consumers and producers, as Java's.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import type { Kafka } from '../../src/index.ts'

const settings = { 'auto.create.topics.enable': 'false', 'metadata.max.idle.interval.ms': '0' }

function connect(cluster: SimulatedCluster): Kafka {
  return cluster.connect(cluster.machine('application').world, { requestTimeoutMs: 2_000, defaultApiTimeoutMs: 5_000 })
}

function scenario(name: string, run: (kafka: Kafka, cluster: SimulatedCluster) => Promise<void>): void {
  test(name, () => withCluster({ topics: { a: 2, b: 1 }, settings }, (cluster) => run(connect(cluster), cluster)))
}

const sortedNames = (topics: ReadonlyMap<string, unknown>): string[] => [...topics.keys()].sort()

test('partitionsFor and listTopics return the leader, the replicas, the in-sync and the offline ones', () =>
  withCluster({ brokerCount: 2 }, async (cluster) => {
    await cluster.admin.createTopics([
      { name: 'a', replicasAssignments: { 0: [1, 2] } },
      { name: 'lost', replicasAssignments: { 0: [2] } }
    ])
    await cluster.stopBroker(2)
    await cluster.sleep(100)

    const leader = { id: 1, host: 'broker-1', port: 9092, rack: null }
    const stopped = { id: 2, host: '', port: -1, rack: null }
    const replicas = { replicas: [leader, stopped], inSyncReplicas: [leader], offlineReplicas: [stopped] }
    const expected = [{ topic: 'a', partition: 0, leader, ...replicas }]
    const kafka = connect(cluster)
    assert.deepEqual(await kafka.consumer().partitionsFor('a'), expected)
    assert.deepEqual(await kafka.producer().partitionsFor('a'), expected)

    const topics = await kafka.consumer().listTopics()
    assert.deepEqual(topics.get('a'), expected)
    assert.deepEqual(
      topics.get('lost')?.map((partition) => partition.leader),
      [undefined]
    )
  }))

scenario('listTopics returns all topics by name, without those that were deleted', async (kafka, { admin }) => {
  const consumer = kafka.consumer()
  consumer.assign([{ topic: 'b', partition: 0 }])
  assert.deepEqual(sortedNames(await consumer.listTopics()), ['a', 'b'])

  await admin.deleteTopics(['b'])
  assert.deepEqual(sortedNames(await consumer.listTopics()), ['a'])
})

scenario('a consumer does not keep asking for all topics after listTopics', async (_, cluster) => {
  const { world } = cluster.machine('application')
  let received = ''
  const connect: typeof world.network.connect = async (options) => {
    const socket = await world.network.connect(options)
    const setHandlers = socket.setHandlers.bind(socket)
    socket.setHandlers = (handlers) =>
      setHandlers({
        ...handlers,
        onData(chunk, ...rest) {
          received += chunk.toString('latin1')
          handlers.onData(chunk, ...rest)
        }
      })
    return socket
  }
  await cluster.createTopics({ assigned: 1, unrelated: 1 })
  const consumer = cluster
    .connect({ ...world, network: { ...world.network, connect } })
    .consumer({ metadataMaxAgeMs: 10_000 })
  consumer.assign([{ topic: 'assigned', partition: 0 }])
  await consumer.listTopics()

  received = ''
  await cluster.sleep(60_000)
  assert.ok(received.includes('assigned'))
  assert.ok(!received.includes('unrelated'))
})

scenario(
  'a missing topic has no partitions for a consumer; a producer waits for it until max.block.ms',
  async (kafka, { sim }) => {
    assert.deepEqual(await kafka.consumer({ allowAutoCreateTopics: false }).partitionsFor('none'), [])

    const startMs = sim.nowMs
    await assert.rejects(kafka.producer({ maxBlockMs: 3_000 }).partitionsFor('none'), { code: 'REQUEST_TIMED_OUT' })
    assert.ok(sim.nowMs - startMs >= 3_000)
  }
)

scenario('a transient error is retried, and a permanent one is a typed error', async (kafka, cluster) => {
  const consumer = kafka.consumer()
  cluster.inject('Metadata', { error: 'LEADER_NOT_AVAILABLE', times: 3 })
  assert.equal((await consumer.partitionsFor('a')).length, 2)

  for (const client of [consumer, kafka.producer()]) {
    await assert.rejects(client.partitionsFor('no/name'), { code: 'INVALID_TOPIC_EXCEPTION', message: /no\/name/ })
  }

  cluster.inject('Metadata', { error: 'TOPIC_AUTHORIZATION_FAILED' })
  for (const client of [kafka.consumer(), kafka.producer()]) {
    await assert.rejects(client.partitionsFor('c'), { code: 'TOPIC_AUTHORIZATION_FAILED' })
  }
})

scenario('a signal ends a call that waits, and a closed consumer refuses it', async (kafka, cluster) => {
  const consumer = kafka.consumer()
  using _ = cluster.cutOff('application')
  const user = new AbortController()
  const { signal } = user
  cluster.sim.at(500, 'abort', () => user.abort(new Error('enough')))

  const calls = [
    consumer.partitionsFor('b', { signal }),
    consumer.listTopics({ signal }),
    kafka.producer().partitionsFor('b', { signal })
  ]
  await Promise.all(calls.map((call) => assert.rejects(call, { message: 'enough' })))

  await consumer.close()
  await assert.rejects(consumer.partitionsFor('a'), { code: 'CLIENT_CLOSED' })
  await assert.rejects(consumer.listTopics(), { code: 'CLIENT_CLOSED' })
})

scenario('listTopics includes a topic that was last asked for long ago', async (kafka, cluster) => {
  const consumer = kafka.consumer()
  for (let minute = 0; minute < 12; minute++) {
    // The topic becomes idle between two periodic refreshes.
    if (minute === 2) await consumer.partitionsFor('a')
    await cluster.sleep(61_000)
    assert.deepEqual(sortedNames(await consumer.listTopics()), ['a', 'b'], `minute ${minute}`)
  }
})

scenario('topics are found although their metadata expires before it arrives', async (kafka) => {
  const consumer = kafka.consumer({ metadataMaxAgeMs: 0 })
  assert.equal((await consumer.partitionsFor('a')).length, 2)
  assert.deepEqual(sortedNames(await consumer.listTopics()), ['a', 'b'])
})

scenario(
  'listTopics includes a topic that was created after the response to a running request',
  async (kafka, cluster) => {
    const consumer = kafka.consumer()
    await consumer.listTopics()
    cluster.sim.network.clog('broker-1', 'application', 1_500)
    const earlier = consumer.listTopics()
    await cluster.sleep(1_000)

    await cluster.createTopics({ new: 1 })
    const later = consumer.listTopics()
    await earlier
    assert.deepEqual(sortedNames(await later), ['a', 'b', 'new'])
  }
)
