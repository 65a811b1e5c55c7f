// The client settings and request versions that Kafka 4.4 added.
import assert from 'node:assert/strict'
import {
  ApiKey,
  ApiVersionsRequest,
  MetadataRequest,
  MetadataResponse,
  ProduceRequest,
  TxnOffsetCommitRequest
} from '@odradek/protocol'
import { type ConsumerGroupMetadata, Kafka, type ProducerOptions } from '../../src/index.ts'
import { type Application, scenariosOn } from '../support/application.ts'
import { settled } from '../support/settled.ts'

const scenario = scenariosOn({ topics: { t: 1 } })
const TWO_BROKERS = { brokerCount: 2, topics: {}, replicas: { t: [[1], [2], [1], [2]] } }

scenario('bootstrap.resolve.timeout.ms waits for a name to get an address, and no longer', async (application) => {
  const { cluster, wire } = application
  const find = async (brokers: string) => {
    await using kafka = new Kafka({ brokers, world: wire.world, bootstrapResolveTimeoutMs: 5_000 })
    return await settled(kafka.producer().partitionsFor('t'))
  }
  const [late, never] = [find('late:9092'), find('never:9092')]
  await cluster.sleep(2_000)
  cluster.sim.node('broker-1').host.aliases = ['late']

  const restMs = await application.measureMs(never)
  assert.equal((await late).value?.length, 1)
  assert.equal((await never).code, 'NO_RESOLVABLE_BOOTSTRAP')
  assert.ok(restMs >= 3_000 && restMs < 5_000, `${restMs} ms`)
})

for (const { when, options, isOld, isChecked } of [
  { when: 'by default', options: {}, isChecked: true },
  { when: 'with metadata.cluster.check.enable=false', options: { metadataClusterCheckEnable: false } },
  { when: 'with metadata.recovery.strategy=none', options: { metadataRecoveryStrategy: 'none' } },
  { when: 'before Kafka 4.4', options: {}, isOld: true }
] as const) {
  scenario(
    `${when}, a broker at the address of another gets ${isChecked ? 'no ' : ''}records`,
    async ({ cluster, kafka, wire }) => {
      if (isOld) wire.limitVersions({ [ApiKey.API_VERSIONS]: 4 })
      cluster.sim.node('broker-1').host.aliases = ['stranger']
      const misleading = wire.rewrite(MetadataResponse, (response) => ({
        ...response,
        brokers: response.brokers.map((broker) => (broker.nodeId === 2 ? { ...broker, host: 'stranger' } : broker))
      }))
      const sending = kafka.producer(options).send({ topic: 't', partition: 1, value: 'x' })
      await cluster.sleep(500)

      assert.equal(wire.sent(ProduceRequest, 'stranger').length === 0, isChecked === true)
      const namesBroker = wire.sent(ApiVersionsRequest).some(({ nodeId }) => nodeId === 2)
      assert.equal(namesBroker, isChecked === true)
      misleading.remove()
      await (isChecked ? sending : settled(sending))
    },
    TWO_BROKERS
  )
}

scenario(
  'partitioner.rack.aware sends records without a key to leaders in the rack of the client, if it has some',
  async ({ kafka, wire }) => {
    wire.rewrite(MetadataResponse, (response) => ({
      ...response,
      brokers: response.brokers.map((broker) => ({ ...broker, rack: `r${broker.nodeId}` }))
    }))
    const partitionsUsed = async (options: ProducerOptions): Promise<number[]> => {
      const producer = kafka.producer({ batchSize: 1, ...options })
      const sent = await Promise.all(Array.from({ length: 60 }, () => producer.send({ topic: 't', value: 'x' })))
      return [...new Set(sent.map(({ partition }) => partition))].sort()
    }

    const aware = { partitionerRackAware: true, clientRack: 'r2' }
    assert.deepEqual(await partitionsUsed(aware), [1, 3])
    assert.deepEqual(await partitionsUsed({ ...aware, partitionerAdaptivePartitioningEnable: false }), [1, 3])
    assert.deepEqual(await partitionsUsed({ ...aware, clientRack: 'r9' }), [0, 1, 2, 3])
    assert.deepEqual(await partitionsUsed({ clientRack: 'r2' }), [0, 1, 2, 3])
    await assert.rejects(partitionsUsed({ partitionerRackAware: true }), /needs client\.rack/)
  },
  TWO_BROKERS
)

const T0 = { topic: 't', partition: 0 }

/** Returns a function that commits one offset of the group `g` in a transaction. */
function committer({ kafka }: Application) {
  const producer = kafka.producer({ transactionalId: 'x', maxBlockMs: 3_000 })
  return (topic: string, offset: number, group: ConsumerGroupMetadata | string = 'g') =>
    producer.transaction(() => producer.sendOffsetsToTransaction([{ topic, partition: 0, offset }], group))
}

scenario('transactional offsets name topics by id, even after a topic is created again', async (application) => {
  const { cluster, wire } = application
  const commit = committer(application)
  await commit('t', 1)
  await cluster.admin.deleteTopics(['t'])
  await cluster.createTopics({ t: 1 })
  await commit('t', 2)

  const [{ topicId }] = (await cluster.admin.describeTopics(['t'])).values()
  assert.equal(wire.sent(TxnOffsetCommitRequest).at(-1)?.topics[0].topicId, topicId)
  await cluster.until(async () => (await application.committed(T0)) === 2)

  await assert.rejects(commit('unknown', 1))
  assert.equal(wire.sent(TxnOffsetCommitRequest).at(-1)?.topics[0].name, 'unknown')
  assert.deepEqual([...(await cluster.admin.listTopics()).keys()], ['t'], 'no topic is created')
})

scenario('brokers before Kafka 4.4 get transactional offsets without a request for ids', async (application) => {
  const { cluster, wire } = application
  wire.limitVersions({ [ApiKey.TXN_OFFSET_COMMIT]: 5 })
  await committer(application)('t', 1)

  await cluster.until(async () => (await application.committed(T0)) === 1)
  assert.ok(wire.sent(MetadataRequest).every(({ topics }) => topics?.length === 0))
})

scenario('the transactional offsets of an outdated member fail as at older versions', async (application) => {
  const commit = committer(application)
  const member = { groupId: 'g', generationId: 3, memberId: 'm', groupInstanceId: null }
  for (const error of ['STALE_MEMBER_EPOCH', 'GROUP_ID_NOT_FOUND'] as const) {
    using _ = application.cluster.inject('TxnOffsetCommit', { error })
    await assert.rejects(commit('t', 1, member), { code: 'ILLEGAL_GENERATION' })
  }
})
