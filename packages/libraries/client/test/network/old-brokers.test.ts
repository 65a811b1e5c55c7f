// A client of brokers before Kafka 3.1: real brokers that offer only the versions of that time.
import assert from 'node:assert/strict'
import { ApiKey } from '@odradek/protocol'
import { scenariosOn } from '../support/application.ts'

const scenario = scenariosOn({ topics: { a: 1 } })
const A0 = { topic: 'a', partition: 0 }

scenario('records are read where topics have ids, and fetches have names (Kafka 2.8 to 3.0)', async (application) => {
  await application.fill(A0, 3)
  application.wire.limitVersions({ [ApiKey.FETCH]: 12 })
  const consumer = application.kafka.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign([A0])
  assert.equal((await consumer.poll(5_000)).count, 3)
})

scenario(
  'the cluster and the offsets of groups are read without the current requests (Kafka 2.1)',
  async ({ kafka, cluster, wire }) => {
    await cluster.admin.alterConsumerGroupOffsets('g', [{ ...A0, offset: 1 }])
    await cluster.admin.alterConsumerGroupOffsets('h', [{ ...A0, offset: 2 }])
    wire.limitVersions({ [ApiKey.DESCRIBE_CLUSTER]: -1, [ApiKey.METADATA]: 7, [ApiKey.OFFSET_FETCH]: 5 })
    const admin = kafka.admin()

    const { clusterId, controller, nodes } = await admin.describeCluster()
    assert.equal(clusterId, (await cluster.admin.describeCluster()).clusterId)
    assert.deepEqual(nodes.map(({ id }) => id).sort(), [1, 2])
    assert.ok(nodes.some(({ id }) => id === controller?.id))

    const groups = await admin.listConsumerGroupOffsets(['g', 'h'])
    assert.equal(groups.get('g')?.offsets.get('a-0')?.offset, 1)
    assert.equal(groups.get('h')?.offsets.get('a-0')?.offset, 2)

    const committed = await kafka.consumer({ groupId: 'h' }).committed([A0])
    assert.equal(committed.get('a-0')?.offset, 2, 'a consumer does without stable offsets, which came with Kafka 2.5')
  },
  { brokerCount: 2 }
)
