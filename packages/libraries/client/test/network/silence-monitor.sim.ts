// Every kind of client while the link of broker 3 is down. That broker leads partition 0 of `a`, and is the coordinator
// of transactions and, by default, of groups.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MetadataRequest, MetadataResponse } from '@odradek/protocol'
import type { Kafka } from '@odradek/queue'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { ClientConnection } from '@odradek/transport'

const A0 = { topic: 'a', partition: 0 }
const settings = { 'broker.session.timeout.ms': '4000', 'broker.heartbeat.interval.ms': '500' }
const REPLICAS = {
  a: [
    [3, 2, 1],
    [2, 1, 3],
    [1, 2, 3]
  ],
  'a.jobs': [
    [3, 2, 1],
    [2, 1, 3]
  ],
  __transaction_state: [[3, 2, 1]],
  __share_group_state: [[1, 2]]
}

function scenario(
  title: string,
  body: (cluster: SimulatedCluster, kafka: Kafka) => Promise<void>,
  coordinators = [3, 2, 1]
): void {
  test(title, () =>
    withCluster(
      { brokerCount: 3, settings: { ...settings, 'share.coordinator.state.topic.num.partitions': '1' } },
      async (cluster) => {
        await cluster.admin.createTopics(
          Object.entries({ ...REPLICAS, __consumer_offsets: [coordinators] }).map(([name, replicas]) => ({
            name,
            replicasAssignments: { ...replicas }
          }))
        )
        const machine = cluster.machine('app')
        const kafka = cluster.connect(machine.world)
        await body(cluster, kafka)
        await kafka.close()
        // An idle connection to the lost host lingers for a second.
        await cluster.sleep(100)
        assert.equal(await machine.openConnections(), 0)
      }
    )
  )
}

/** Takes the link down, starts `work`, and asserts that it ends within `limitMs` of the election. */
async function assertFailover(
  cluster: SimulatedCluster,
  work: () => PromiseLike<unknown>,
  limitMs = 1000
): Promise<void> {
  const observer = await ClientConnection.connect({
    world: cluster.machine('client').world,
    host: 'broker-1',
    port: 9092
  })
  const isFenced = async () =>
    (await observer.send(MetadataRequest, MetadataResponse, { topics: [] })).brokers.length === 2
  const now = () => cluster.sim.nowMs
  cluster.cutOff('broker-3')
  const [electedMs, doneMs] = await Promise.all([cluster.until(isFenced).then(now), work().then(now)])
  assert.ok(doneMs - electedMs <= limitMs, `finished ${doneMs - electedMs} ms after the election`)
}

scenario('a producer follows the new leader, in order and without duplicates', async (cluster, kafka) => {
  const producer = kafka.producer()
  const values = Array.from({ length: 20 }, (_, at) => String(at))
  const send = (value: string) => Promise.all([0, 1, 2].map((partition) => producer.send('a', { partition, value })))
  await send(values[0])

  // The first batches are replicated, but their acknowledgements are lost.
  cluster.sim.network.cut('broker-3', 'app')
  const sent = values.slice(1).map((value, at) => cluster.sleep(at * 50).then(() => send(value)))
  await cluster.sleep(120)
  await assertFailover(cluster, () => Promise.all(sent))
  assert.deepEqual(await cluster.values('a'), [...values, ...values, ...values])
})

scenario('new clients get past hanging connects to a bootstrap address and to the leader', async (cluster, kafka) => {
  const send = () => kafka.producer().send('a', { partition: 0, value: 'x' })
  await assertFailover(cluster, () => Promise.all(Array.from({ length: 8 }, send)))
  await assertFailover(cluster, () => Promise.all(Array.from({ length: 8 }, send)))
})

scenario('an open transaction commits at the new coordinator', async (cluster, kafka) => {
  const producer = kafka.producer({ transactionalId: 't' })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send('a', { partition: 0, value: 'x' })
  await assertFailover(cluster, () => producer.commitTransaction())
  await cluster.sleep(1000)
  assert.deepEqual(await cluster.values('a'), ['x'])
})

for (const groupProtocol of ['classic', 'consumer'] as const) {
  scenario(
    `a consumer with the ${groupProtocol} protocol follows its leader and coordinator`,
    async (cluster, kafka) => {
      const consumer = kafka.consumer({
        groupId: 'g',
        groupProtocol,
        autoOffsetReset: 'earliest',
        enableAutoCommit: false
      })
      const producer = kafka.producer()
      const roundTrip = async (value: string) => {
        const sent = producer.send('a', { partition: 0, value })
        assert.deepEqual(
          Array.from(await consumer.poll(60_000), ({ rawValue }) => String(rawValue)),
          [value]
        )
        await Promise.all([sent, consumer.commitSync()])
      }
      consumer.subscribe(['a'])
      await roundTrip('before')
      await assertFailover(cluster, () => roundTrip('after'))
      assert.equal((await consumer.committed([A0])).get('a-0')?.offset, 2)
    }
  )
}

for (const [title, idleMs, coordinators, limitMs] of [
  ['an active worker gets jobs from the new leader', 0, [1, 2], 1000],
  ['an idle worker interrupts its long poll on the new leader', 23_000, [3, 2, 1], 1000],
  // The poll is overdue after 10.5 s, of which at least 1.2 s pass before the host is fenced.
  ['an idle worker notices the loss when its long poll is overdue', 12_000, [1, 2], 9300]
] as const) {
  scenario(
    title,
    async (cluster, kafka) => {
      const producer = kafka.producer()
      let jobCount = 0
      void kafka.queue('a').work(() => jobCount++)
      const runJob = async () => {
        const before = jobCount
        await producer.send('a.jobs', { partition: 0, value: '1' })
        await cluster.until(() => jobCount > before)
      }
      await runJob()
      await cluster.sleep(500 + idleMs)
      await assertFailover(cluster, runJob, limitMs)
      assert.equal(jobCount, 2)
    },
    [...coordinators]
  )
}

scenario('an admin client follows the new leader and coordinator', async (cluster, kafka) => {
  const admin = kafka.admin()
  const calls = () =>
    Promise.all([admin.describeProducers([A0]), admin.listConsumerGroupOffsets(['g']), admin.listTopics()])
  await calls()
  await assertFailover(cluster, calls)
})

scenario('a slow broker keeps its request, and the probes end with its response', async (cluster, kafka) => {
  const producer = kafka.producer({ enableIdempotence: false })
  await producer.send('a', { partition: 0, value: 'fast' })
  const probes = cluster.inject('Metadata', {})
  void cluster.before('Produce', () => cluster.sleep(8000))
  await producer.send('a', { partition: 0, value: 'slow' })
  await cluster.sleep(5000)
  assert.equal(probes.count, 19)
  assert.deepEqual(await cluster.values('a'), ['fast', 'slow'])
})

scenario('long polls on healthy brokers cause no probes', async (cluster, kafka) => {
  const consumer = kafka.consumer({ groupId: 'g', fetchMaxWaitMs: 5000 })
  consumer.subscribe(['a'])
  void kafka.queue('a').work(() => {})
  await consumer.poll(10_000)
  const probes = cluster.inject('Metadata', {})
  await consumer.poll(20_000)
  assert.equal(probes.count, 0)
})
