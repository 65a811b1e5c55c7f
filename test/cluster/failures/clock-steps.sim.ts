// A step of a broker's wall clock neither stretches nor shortens an interval.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Kafka, string, topic } from '@odradek/client'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'

const INTERVAL_MS = 12_000
const OPTIONS = {
  topics: { orders: 2 },
  settings: {
    'share.coordinator.state.topic.num.partitions': '1',
    'share.coordinator.state.topic.replication.factor': '1',
    'share.coordinator.state.topic.min.isr': '1',
    'group.streams.initial.rebalance.delay.ms': '0',
    'group.consumer.assignment.interval.ms': `${INTERVAL_MS}`,
    'group.share.assignment.interval.ms': `${INTERVAL_MS}`,
    'group.streams.assignment.interval.ms': `${INTERVAL_MS}`
  }
}

interface GroupKind {
  join(cluster: SimulatedCluster, name: string): Promise<unknown>
  describe(admin: ReturnType<Kafka['admin']>): PromiseLike<ReadonlyMap<string, { targetAssignmentEpoch?: number }>>
}

const KINDS: Record<string, GroupKind> = {
  consumer: {
    join: ({ kafka }) => kafka.consumer({ groupId: 'g', groupProtocol: 'consumer' }).run('orders', () => {}),
    describe: (admin) => admin.describeConsumerGroups(['g'])
  },
  share: {
    join: ({ kafka }) => kafka.shareConsumer({ groupId: 'g' }).run('orders', () => {}),
    describe: (admin) => admin.describeShareGroups(['g'])
  },
  streams: {
    join({ brokers, sim }, name) {
      const builder = new StreamsBuilder()
      builder.stream(topic('orders', { key: string(), value: string() })).peek(() => {})
      const { world } = sim.node(name)
      return new KafkaStreams(builder.build(), { applicationId: 'g', groupProtocol: 'streams', brokers, world }).start()
    },
    describe: (admin) => admin.describeStreamsGroups(['g'])
  }
}

for (const stepMs of [-600_000, 600_000]) {
  for (const [name, { join, describe }] of Object.entries(KINDS)) {
    test(`a ${name} group keeps its assignment interval after a step of ${stepMs} ms`, () =>
      withCluster(OPTIONS, async (cluster) => {
        const readEpoch = async () => (await describe(cluster.admin)).get('g')?.targetAssignmentEpoch
        void join(cluster, 'first')
        await cluster.sleep(3000)
        const epoch = await readEpoch()

        cluster.sim.node('broker-1').clockOffsetMs += stepMs
        void join(cluster, 'second')
        await cluster.sleep(INTERVAL_MS / 2)
        assert.equal(await readEpoch(), epoch)
        await cluster.until(async () => (await readEpoch()) !== epoch, INTERVAL_MS)
      }))
  }

  test(`a transaction keeps its timeout after a step of ${stepMs} ms`, () =>
    withCluster(OPTIONS, async (cluster) => {
      const isOpen = async () => (await cluster.admin.describeTransactions(['t'])).get('t')?.state === 'Ongoing'
      const producer = cluster.kafka.producer({ transactionalId: 't', transactionTimeoutMs: INTERVAL_MS })
      await producer.initTransactions()
      await producer.beginTransaction()
      await producer.send('orders', { partition: 0, value: 'before' })

      cluster.sim.node('broker-1').clockOffsetMs += stepMs
      await cluster.sleep(INTERVAL_MS - 2000)
      await producer.send('orders', { partition: 1, value: 'after' })
      assert.ok(await isOpen())
      await cluster.until(async () => !(await isOpen()), 4000)
    }))
}
