import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import {
  DeleteTopicsRequest,
  DeleteTopicsResponse,
  DescribeClusterRequest,
  DescribeClusterResponse,
  DescribeTopicPartitionsRequest,
  DescribeTopicPartitionsResponse,
  ErrorCode,
  type Input,
  JoinGroupRequest,
  JoinGroupResponse,
  MetadataRequest,
  MetadataResponse,
  SyncGroupRequest,
  SyncGroupResponse
} from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { aliveBrokers } from '../../src/cluster/endpoints.ts'
import { TopicCreation, type TopicCreationOptions } from '../../src/cluster/topic-creation.ts'
import type { BrokerContext } from '../../src/context/broker-context.ts'
import type { RequestContext } from '../../src/request/handler.ts'
import type { RawClient } from '../support/raw-client.ts'
import { batchOf, createTopic, produce, startBroker, type TestBroker } from '../support/test-broker.ts'
import { VirtualNode } from '../support/virtual-node.ts'

let broker: TestBroker
let client: RawClient
let ordersId: string
before(async () => {
  broker = await startBroker({ overrides: { 'num.partitions': '3' } })
  client = await broker.connect()
  ordersId = await createTopic(client, 'orders', { partitions: 2 })
})
after(() => broker[Symbol.asyncDispose]())

const metadata = (version: number, body: Input<MetadataRequest>) =>
  client.call(MetadataRequest, MetadataResponse, version, body)

describe('Metadata', () => {
  test('lists the brokers, the cluster, and the leader of each partition', async () => {
    const response = await metadata(12, { topics: [{ name: 'orders' }] })
    assert.deepEqual(
      response.brokers.map(({ nodeId, host, port }) => [nodeId, host, port]),
      [[1, '127.0.0.1', broker.port]]
    )
    assert.equal(response.clusterId, broker.server.clusterId)
    assert.equal(response.controllerId, 1)
    const [topic] = response.topics
    assert.equal(topic.errorCode, 0)
    assert.equal(topic.name, 'orders')
    assert.deepEqual(topic.topicId, ordersId)
    assert.equal(topic.isInternal, false)
    assert.deepEqual(
      topic.partitions.map(({ errorCode, partitionIndex, leaderId, replicaNodes, isrNodes, offlineReplicas }) => [
        errorCode,
        partitionIndex,
        leaderId,
        replicaNodes,
        isrNodes,
        offlineReplicas
      ]),
      [0, 1].map((index) => [0, index, 1, [1], [1], []])
    )
    assert.ok(topic.partitions[0].leaderEpoch >= 0)
  })

  test('returns all topics for null; an empty list means all in version 0 and none later', async () => {
    assert.ok((await metadata(9, { topics: null })).topics.some(({ name }) => name === 'orders'))
    assert.ok((await metadata(0, { topics: [] })).topics.some(({ name }) => name === 'orders'))
    assert.deepEqual((await metadata(1, { topics: [] })).topics, [])
  })

  test('by topic id, from version 12 on', async () => {
    const known = await metadata(12, { topics: [{ topicId: ordersId, name: null }] })
    assert.deepEqual(
      known.topics.map(({ name, errorCode }) => [name, errorCode]),
      [['orders', 0]]
    )
    const unknown = await metadata(12, { topics: [{ topicId: 'AAAAAAAAQACAAAAAAAAAAA', name: null }] })
    assert.deepEqual(
      unknown.topics.map(({ name, errorCode, topicId }) => [name, errorCode, topicId]),
      [[null, ErrorCode.UNKNOWN_TOPIC_ID, 'AAAAAAAAQACAAAAAAAAAAA']]
    )
    const tooEarly = await metadata(10, { topics: [{ topicId: ordersId, name: 'orders' }] })
    assert.equal(tooEarly.topics[0].errorCode, ErrorCode.INVALID_REQUEST)
  })

  /** Repeats the request until the topic exists, as clients do. */
  async function awaitTopic(name: string): Promise<MetadataResponse['topics'][number]> {
    const deadline = performance.now() + 10_000
    while (performance.now() < deadline) {
      const [topic] = (await metadata(9, { topics: [{ name }], allowAutoTopicCreation: false })).topics
      if (topic.errorCode === ErrorCode.NONE) return topic
      assert.equal(topic.errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    }
    throw new Error(`topic ${name} did not appear`)
  }

  test('creates a missing topic, and answers this first request with an error', async () => {
    const { topics } = await metadata(9, { topics: [{ name: 'made' }], allowAutoTopicCreation: true })
    assert.equal(topics[0].errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    assert.deepEqual(topics[0].partitions, [])
    assert.equal((await awaitTopic('made')).partitions.length, 3)
    assert.equal((await produce(client, 'made', batchOf('x'))).errorCode, ErrorCode.NONE)
  })

  test('creates a topic once for concurrent requests, and reports a deleted one as gone even when it is recreated', async () => {
    const clients = await Promise.all(Array.from({ length: 20 }, () => broker.connect()))
    const ask = { topics: [{ name: 'popular' }], allowAutoTopicCreation: true }
    await Promise.all(clients.map((each) => each.call(MetadataRequest, MetadataResponse, 9, ask)))
    const { topicId } = (await metadata(12, { topics: [{ name: (await awaitTopic('popular')).name }] })).topics[0]
    await client.call(DeleteTopicsRequest, DeleteTopicsResponse, 5, { topicNames: ['popular'], timeoutMs: 10_000 })
    assert.equal(
      (await metadata(1, { topics: [{ name: 'popular' }] })).topics[0].errorCode,
      ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    )
    await awaitTopic('popular')
    assert.notEqual((await metadata(12, { topics: [{ name: 'popular' }] })).topics[0].topicId, topicId)
  })

  test('creates at most a thousand topics at a time without a waiting client', async () => {
    let asked = 0
    const creation = new TopicCreation({
      config: broker.server.config,
      world: broker.world,
      createTopics: (request) => {
        asked += request.topics?.length ?? 0
        return new Promise(() => {})
      }
    })
    for (const many of ['a', 'b', 'c']) creation.begin(Array.from({ length: 400 }, (_, index) => `${many}${index}`))
    creation.begin(['a0'])
    assert.equal(asked, 1_000)
  })

  test('creates a topic with the numbers that are set on the broker, and leaves the others to the controller', () => {
    for (const [overrides, expected] of [
      [{ 'num.partitions': '4' }, [4, -1]],
      [{ 'default.replication.factor': '3' }, [-1, 3]]
    ] as const) {
      const { config, world } = new VirtualNode(overrides)
      const asked: unknown[] = []
      const createTopics: TopicCreationOptions['createTopics'] = ({ topics = [] }) => {
        asked.push(topics[0].numPartitions, topics[0].replicationFactor)
        return new Promise(() => {})
      }
      new TopicCreation({ config, world, createTopics }).begin(['new'])
      assert.deepEqual(asked, expected)
    }
  })

  test('refuses an invalid topic name, whether topics are created or not', async () => {
    for (const allowAutoTopicCreation of [true, false]) {
      const { topics } = await metadata(9, { topics: [{ name: 'a b' }, { name: '' }], allowAutoTopicCreation })
      assert.deepEqual(
        topics.map(({ errorCode }) => errorCode),
        [ErrorCode.INVALID_TOPIC_EXCEPTION, ErrorCode.INVALID_TOPIC_EXCEPTION]
      )
    }
  })

  test('creates no topic when the client or the broker disables it', async () => {
    const unwanted = await metadata(9, { topics: [{ name: 'unwanted' }], allowAutoTopicCreation: false })
    assert.equal(unwanted.topics[0].errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    await using strict = await startBroker({ overrides: { 'auto.create.topics.enable': 'false' } })
    const other = await strict.connect()
    const response = await other.call(MetadataRequest, MetadataResponse, 9, {
      topics: [{ name: 'x' }],
      allowAutoTopicCreation: true
    })
    assert.equal(response.topics[0].errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  })

  test('lists authorized operations only on request', async () => {
    const asked = await metadata(9, {
      topics: [{ name: 'orders' }],
      includeTopicAuthorizedOperations: true,
      includeClusterAuthorizedOperations: true
    })
    assert.equal(asked.topics[0].topicAuthorizedOperations, 0b110111111000)
    assert.equal(asked.clusterAuthorizedOperations, 0b1111110100000)
    const quiet = await metadata(9, { topics: [{ name: 'orders' }] })
    assert.equal(quiet.topics[0].topicAuthorizedOperations, -2147483648)
    assert.equal(quiet.clusterAuthorizedOperations, -2147483648)
  })

  test('answers a repeated topic once', async () => {
    assert.equal((await metadata(9, { topics: [{ name: 'orders' }, { name: 'orders' }] })).topics.length, 1)
  })

  test('returns the advertised address when one is set', async () => {
    await using advertised = await startBroker({
      overrides: { 'advertised.listeners': 'PLAINTEXT://kafka.example:19092' }
    })
    const other = await advertised.connect()
    const response = await other.call(MetadataRequest, MetadataResponse, 9, { topics: [] })
    assert.deepEqual(
      response.brokers.map(({ host, port }) => [host, port]),
      [['kafka.example', 19092]]
    )
  })

  test('returns the address that the client dialled when the listener is on every interface', async () => {
    await using wildcard = await startBroker({ overrides: { listeners: 'PLAINTEXT://:0,CONTROLLER://127.0.0.1:0' } })
    const other = await wildcard.connect()
    const response = await other.call(MetadataRequest, MetadataResponse, 9, { topics: [] })
    assert.deepEqual(
      response.brokers.map(({ host, port }) => [host, port]),
      [['127.0.0.1', wildcard.port]]
    )
  })
})

describe('DescribeCluster', () => {
  test('lists the brokers on the broker listener and the controllers on the controller listener', async () => {
    const brokers = await client.call(DescribeClusterRequest, DescribeClusterResponse, 2, {})
    assert.deepEqual(
      brokers.brokers.map(({ brokerId, host, port, isFenced }) => [brokerId, host, port, isFenced]),
      [[1, '127.0.0.1', broker.port, false]]
    )
    assert.equal(brokers.clusterId, broker.server.clusterId)
    const controller = await broker.connectToController()
    const controllers = await controller.call(DescribeClusterRequest, DescribeClusterResponse, 1, { endpointType: 2 })
    assert.deepEqual(
      controllers.brokers.map(({ brokerId, port }) => [brokerId, port]),
      [[1, broker.controllerPort]]
    )
  })

  test('refuses the wrong endpoint type', async () => {
    const response = await client.call(DescribeClusterRequest, DescribeClusterResponse, 1, { endpointType: 2 })
    assert.equal(response.errorCode, ErrorCode.MISMATCHED_ENDPOINT_TYPE)
    assert.match(
      response.errorMessage ?? '',
      /sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER/
    )
    const unknown = await client.call(DescribeClusterRequest, DescribeClusterResponse, 1, { endpointType: 9 })
    assert.equal(unknown.errorCode, ErrorCode.UNSUPPORTED_ENDPOINT_TYPE)
  })
})

describe('DescribeTopicPartitions', () => {
  const describeTopics = (body: Input<DescribeTopicPartitionsRequest>) =>
    client.call(DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, 0, body)

  test('pages through all partitions of all topics, in the order of names', async () => {
    await createTopic(client, 'pages-b', { partitions: 5 })
    await createTopic(client, 'pages-a', { partitions: 4 })
    const seen: string[] = []
    let cursor: { topicName: string; partitionIndex: number } | null = null
    for (let page = 0; page < 10; page++) {
      const response: DescribeTopicPartitionsResponse = await describeTopics({
        topics: [{ name: 'pages-b' }, { name: 'pages-a' }],
        responsePartitionLimit: 3,
        cursor
      })
      for (const topic of response.topics)
        for (const { partitionIndex } of topic.partitions) seen.push(`${topic.name}-${partitionIndex}`)
      cursor = response.nextCursor
      if (cursor === null) break
    }
    const expected = [
      ...[0, 1, 2, 3].map((index) => `pages-a-${index}`),
      ...[0, 1, 2, 3, 4].map((index) => `pages-b-${index}`)
    ]
    assert.deepEqual(seen, expected)
  })

  test('answers unknown topics and invalid names with errors', async () => {
    const response = await describeTopics({ topics: [{ name: 'nowhere' }, { name: 'no/way' }] })
    assert.deepEqual(
      response.topics.map(({ name, errorCode }) => [name, errorCode]),
      [
        ['no/way', ErrorCode.INVALID_TOPIC_EXCEPTION],
        ['nowhere', ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
      ]
    )
  })
})

test('a broker lists itself, fenced or not, and no other fenced broker', () => {
  const registration = (id: number, fenced: boolean) => {
    const listeners = new Map([['PLAINTEXT', { host: 'here', port: id }]])
    return [id, { id, fenced, rack: null, listeners }] as const
  }
  const brokers = new Map([registration(3, false), registration(2, true), registration(1, true)])
  const context = { listenerName: 'PLAINTEXT' } as RequestContext
  const broker = partial<BrokerContext>({ nodeId: 1, image: { brokers }, ownEndpoint: () => undefined })
  assert.deepEqual(
    aliveBrokers(broker, context).map(({ nodeId }) => nodeId),
    [1, 3]
  )
})

test('the leader of a group finds the partitions of a topic that its own request creates', async () => {
  const member = await broker.connect()
  const partitions = async (name: string) => {
    const request = { topics: [{ name }], allowAutoTopicCreation: true }
    return (await member.call(MetadataRequest, MetadataResponse, 8, request)).topics[0].partitions.length
  }
  await member.call(JoinGroupRequest, JoinGroupResponse, 5, { groupId: 'early', sessionTimeoutMs: 10_000 })
  assert.equal(await partitions('while-assigning'), 3)
  await member.call(SyncGroupRequest, SyncGroupResponse, 3, { groupId: 'early' })
  assert.equal(await partitions('afterwards'), 0)
})
