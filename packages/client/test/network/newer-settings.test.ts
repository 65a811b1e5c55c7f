// The client settings and request versions that Kafka 4.4 added.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  ApiKey,
  type ApiVersionsRequest,
  ApiVersionsResponse,
  ErrorCode,
  type MetadataRequest,
  type TxnOffsetCommitRequest,
  TxnOffsetCommitResponse
} from '@odradek/protocol'
import { Kafka, type KafkaOptions } from '../../src/index.ts'
import { FakeCluster, settled } from '../support/fake-cluster.ts'
import { ProduceCluster } from '../support/produce-log.ts'

test('bootstrap.resolve.timeout.ms waits for a name to get an address, and no longer', async () => {
  const fake = await FakeCluster.start([1])
  const find = (brokers: string) =>
    settled(
      new Kafka({ brokers, world: fake.client.world, bootstrapResolveTimeoutMs: 5_000 }).producer().partitionsFor('t')
    )
  fake.topics.set('t', { topicId: 'AAAAAAAAAAAAAAAAAAAAAg', partitions: [{ leader: 1, epoch: 1 }] })
  const [late, never] = [find('late:9092'), find('never:9092')]
  await fake.sim.advance(2_000)
  fake.broker(1).node.host.aliases = ['late']
  assert.equal((await fake.sim.complete(late)).value?.length, 1)
  assert.equal((await fake.sim.complete(never)).code, 'NO_RESOLVABLE_BOOTSTRAP')
  assert.ok(fake.sim.nowMs >= 5_000 && fake.sim.nowMs < 7_000)
})

/**
 * Sends a record to broker 2, whose address leads to a stranger that accepts it. The record's real leader appears
 * later.
 */
async function sendPastStranger(options: KafkaOptions, isOld = false) {
  const cluster = await ProduceCluster.start(2, [1, 2])
  const { fake } = cluster
  const versions: number[] = []
  fake.lie = ({ apiKey, apiVersion, body }, honest, broker) => {
    if (apiKey !== ApiKey.API_VERSIONS) return undefined
    versions.push(apiVersion)
    const { apiKeys } = honest as ApiVersionsResponse
    if (isOld) return { apiKeys: apiKeys.map((api) => (api.apiKey === apiKey ? { ...api, maxVersion: 4 } : api)) }
    const { clusterId, nodeId } = body as ApiVersionsRequest
    if (clusterId === null) return undefined
    assert.deepEqual([clusterId, nodeId], ['fake', broker.id])
    if (broker.id === 1) return undefined
    cluster.moveLeader(1, 1)
    return ApiVersionsResponse.create({ errorCode: ErrorCode.REBOOTSTRAP_REQUIRED })
  }
  const producer = cluster.producer(options as never)
  await fake.sim.complete(producer.send({ topic: 't', partition: 1, value: 'x' }))
  return { atStranger: fake.broker(2).count(ApiKey.PRODUCE), newestVersion: Math.max(...versions) }
}

test('metadata.cluster.check.enable keeps records from a broker that is not the one in the metadata', async () => {
  assert.deepEqual(await sendPastStranger({}), { atStranger: 0, newestVersion: 5 })
  const unchecked = { atStranger: 1, newestVersion: 4 }
  assert.deepEqual(await sendPastStranger({ metadataClusterCheckEnable: false }), unchecked)
  assert.deepEqual(await sendPastStranger({ metadataRecoveryStrategy: 'none' }), unchecked)
  assert.deepEqual(await sendPastStranger({}, true), unchecked)
})

test('partitioner.rack.aware sends records without a key to leaders in the rack of the client, if it has some', async () => {
  const partitionsUsed = async (options: object): Promise<number[]> => {
    const cluster = await ProduceCluster.start(4, [1, 2])
    cluster.fake.handlers.set(ApiKey.METADATA, ({ body }) => {
      const metadata = cluster.fake.metadata(body)
      return { ...metadata, brokers: metadata.brokers.map((broker) => ({ ...broker, rack: `r${broker.nodeId}` })) }
    })
    const producer = cluster.producer({ batchSize: 1, ...options })
    const sends = Array.from({ length: 60 }, () => producer.send({ topic: 't', value: 'x' }))
    const sent = await cluster.fake.sim.complete(Promise.all(sends))
    return [...new Set(sent.map(({ partition }) => partition))].sort()
  }
  const aware = { partitionerRackAware: true, clientRack: 'r2' }
  assert.deepEqual(await partitionsUsed(aware), [1, 3])
  assert.deepEqual(await partitionsUsed({ ...aware, partitionerAdaptivePartitioningEnable: false }), [1, 3])
  assert.deepEqual(await partitionsUsed({ ...aware, clientRack: 'r9' }), [0, 1, 2, 3])
  assert.deepEqual(await partitionsUsed({ clientRack: 'r2' }), [0, 1, 2, 3])
  await assert.rejects(partitionsUsed({ partitionerRackAware: true }), /needs client\.rack/)
})

const [FIRST_ID, SECOND_ID] = ['AAAAAAAAAAAAAAAAAAAAAw', 'AAAAAAAAAAAAAAAAAAAABA']

/** An open transaction of version 2. `commits` has the version and the topic of each TxnOffsetCommit. */
async function beginOffsets(versionMax: number, errorCode: number = ErrorCode.NONE) {
  const cluster = await ProduceCluster.start(1)
  const { fake } = cluster
  fake.topics.set('in', { topicId: FIRST_ID, partitions: [] })
  fake.lie = ({ apiKey }, honest) => {
    if (apiKey !== ApiKey.API_VERSIONS) return undefined
    const apiKeys = (honest as ApiVersionsResponse).apiKeys.map((api) =>
      api.apiKey === ApiKey.TXN_OFFSET_COMMIT ? { ...api, maxVersion: versionMax } : api
    )
    const finalizedFeatures = [{ name: 'transaction.version', minVersionLevel: 2, maxVersionLevel: 2 }]
    return ApiVersionsResponse.create({ apiKeys, finalizedFeatures, finalizedFeaturesEpoch: 1 })
  }
  const commits: string[] = []
  fake.handlers.set(ApiKey.TXN_OFFSET_COMMIT, ({ apiVersion, body }) => {
    const [{ name, topicId }] = (body as TxnOffsetCommitRequest).topics
    commits.push(`${apiVersion} ${name || topicId}`)
    const isStale = name === '' && topicId !== fake.topics.get('in')?.topicId
    const partitions = [{ partitionIndex: 0, errorCode: isStale ? ErrorCode.UNKNOWN_TOPIC_ID : errorCode }]
    return TxnOffsetCommitResponse.create({ topics: [{ name, topicId, partitions }] })
  })
  const producer = cluster.producer({ transactionalId: 'x' })
  await fake.sim.complete(producer.initTransactions())
  producer.beginTransaction()
  const group = { groupId: 'g', generationId: 3, memberId: 'm' }
  const send = async (topic: string) =>
    (await fake.sim.complete(settled(producer.sendOffsetsToTransaction([{ topic, partition: 0, offset: 1 }], group))))
      .code
  const lookups = () =>
    fake
      .broker(1)
      .asked.filter(({ apiKey }) => apiKey === ApiKey.METADATA)
      .map(({ body }) => body as MetadataRequest)
      .filter(({ topics }) => topics?.length)
  return { fake, commits, send, lookups }
}

test('transactional offsets name topics by id, also after a topic is created again, and unknown topics by name', async () => {
  const { fake, commits, send, lookups } = await beginOffsets(6)
  assert.deepEqual([await send('in'), await send('in'), lookups().length], [undefined, undefined, 1])
  fake.topics.set('in', { topicId: SECOND_ID, partitions: [] })
  assert.deepEqual([await send('in'), await send('unknown')], [undefined, undefined])
  assert.deepEqual(commits, [...Array(3).fill(`6 ${FIRST_ID}`), `6 ${SECOND_ID}`, '5 unknown'])
  assert.ok(lookups().every(({ allowAutoTopicCreation }) => !allowAutoTopicCreation))
})

test('brokers before Kafka 4.4 get transactional offsets by name, without a request for ids', async () => {
  const { commits, send, lookups } = await beginOffsets(5)
  assert.deepEqual([await send('in'), commits, lookups()], [undefined, ['5 in'], []])
})

test('the transactional offsets of an outdated member fail with the same error at every version', async () => {
  for (const errorCode of [ErrorCode.STALE_MEMBER_EPOCH, ErrorCode.GROUP_ID_NOT_FOUND])
    assert.equal(await (await beginOffsets(6, errorCode)).send('in'), 'ILLEGAL_GENERATION')
})
