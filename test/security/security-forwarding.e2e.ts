// ACLs and quotas with a controller and a broker in separate processes, where the broker is no super user.
// ODRADEK_INTEROP_BROKER=apache checks the same expectations against Apache Kafka, and ODRADEK_INTEROP_CONTROLLER gives
// the controller another kind.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import * as protocol from '@odradek/protocol'
import { plainMechanism } from '@odradek/security'
import type { BrokerKind } from '../support/brokers.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { ask, eventually, type Target } from '../support/secured.ts'

const { AclOperation, AclPermissionType, ErrorCode, PatternType, ResourceType } = protocol
const users = ['admin', 'alice', 'bob', 'carol'].map((user) => `user_${user}="secret"`).join(' ')
let cluster: ProcessCluster

const as = (user: string): Target => ({
  port: cluster.node(2).port,
  security: { sasl: plainMechanism(user, 'secret') }
})
const entry = (principal: string, operation: number, resourceType: number, resourceName: string) => ({
  principal,
  operation,
  resourceType,
  resourceName,
  host: '*',
  permissionType: AclPermissionType.ALLOW,
  resourcePatternType: resourceType === ResourceType.TOPIC ? PatternType.PREFIXED : PatternType.LITERAL
})

async function create(user: string, name: string, numPartitions = 1, replicationFactor = 1): Promise<number> {
  const request = { topics: [{ name, numPartitions, replicationFactor }], timeoutMs: 30_000 }
  return (await ask(as(user), protocol.CreateTopicsRequest, protocol.CreateTopicsResponse, request)).topics[0].errorCode
}

async function lookUp(user: string, name: string, allowAutoTopicCreation = false) {
  return (
    await ask(as(user), protocol.MetadataRequest, protocol.MetadataResponse, {
      topics: [{ name }],
      allowAutoTopicCreation
    })
  ).topics[0]
}

async function setQuota(user: string | null, key: string, value: number): Promise<void> {
  const entries = [{ entity: [{ entityType: 'user', entityName: user }], ops: [{ key, value }] }]
  const response = await ask(as('admin'), protocol.AlterClientQuotasRequest, protocol.AlterClientQuotasResponse, {
    entries
  })
  assert.equal(response.entries[0].errorCode, ErrorCode.NONE)
  const described = () =>
    ask(as('admin'), protocol.DescribeClientQuotasRequest, protocol.DescribeClientQuotasResponse, {})
  await eventually(
    async () => (await described()).entries?.some(({ values }) => values.some((each) => each.key === key)),
    true
  )
}

before(async () => {
  const kind = process.env.ODRADEK_INTEROP_CONTROLLER as BrokerKind | undefined
  cluster = await ProcessCluster.start([{ roles: 'controller', kind }, { roles: 'broker' }], {
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'listener.name.plaintext.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret" ${users};`,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
    'super.users': 'User:admin',
    'default.replication.factor': '1',
    'min.insync.replicas': '1',
    'quota.window.size.seconds': '100'
  })
  const creations = [
    entry('User:ANONYMOUS', AclOperation.CLUSTER_ACTION, ResourceType.CLUSTER, 'kafka-cluster'),
    entry('User:alice', AclOperation.ALL, ResourceType.TOPIC, 'alice-')
  ]
  await ask(as('admin'), protocol.CreateAclsRequest, protocol.CreateAclsResponse, { creations })
  await eventually(async () => (await lookUp('bob', 'alice-1')).errorCode, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
})
after(() => cluster?.[Symbol.asyncDispose]())

describe("the controller decides by the client's permissions", () => {
  test('about new topics and their settings', async () => {
    assert.deepEqual(
      [await create('alice', 'alice-1'), await create('bob', 'alice-2')],
      [0, ErrorCode.TOPIC_AUTHORIZATION_FAILED]
    )
    const resources = [{ resourceType: 2, resourceName: 'alice-1', configs: [{ name: 'retention.ms', value: '1000' }] }]
    const altered = await ask(
      as('alice'),
      protocol.IncrementalAlterConfigsRequest,
      protocol.IncrementalAlterConfigsResponse,
      { resources }
    )
    assert.equal(altered.responses[0].errorCode, ErrorCode.NONE)
  })

  test('about topics that are created on first use', () =>
    eventually(async () => (await lookUp('alice', 'alice-3', true)).errorCode, 0))

  test('about the quorum', async () => {
    const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
    const codeFor = async (user: string) =>
      (await ask(as(user), protocol.DescribeQuorumRequest, protocol.DescribeQuorumResponse, { topics })).errorCode
    assert.deepEqual([await codeFor('admin'), await codeFor('bob')], [0, ErrorCode.CLUSTER_AUTHORIZATION_FAILED])
  })
})

test('a consumer gets no more than the quota of all windows, however often it connects anew', async () => {
  assert.equal(await create('admin', 'read'), 0)
  await eventually(async () => (await lookUp('admin', 'read')).errorCode, 0)
  const { topicId } = await lookUp('admin', 'read')
  const records = protocol.encodeBatch({ records: [{ value: Buffer.alloc(30_000) }], timestamp: Date.now() })
  const batch = {
    acks: -1,
    timeoutMs: 30_000,
    topicData: [{ name: 'read', topicId, partitionData: [{ index: 0, records }] }]
  }
  const produce = () => ask(as('admin'), protocol.ProduceRequest, protocol.ProduceResponse, batch)
  await setQuota('bob', 'consumer_byte_rate', 100)
  for (let count = 0; count < 10; count++)
    await eventually(async () => (await produce()).responses[0].partitionResponses[0].errorCode, 0)
  const fetch = async () => {
    const topics = [
      { topic: 'read', topicId, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 95_000 }] }
    ]
    const { responses, throttleTimeMs } = await ask(as('bob'), protocol.FetchRequest, protocol.FetchResponse, {
      maxBytes: 1e6,
      topics
    })
    return {
      batches: Math.floor((responses[0]?.partitions[0].records?.length ?? 0) / records.length),
      isThrottled: throttleTimeMs > 0
    }
  }
  assert.deepEqual(await fetch(), { batches: 3, isThrottled: false })
  assert.deepEqual(await fetch(), { batches: 0, isThrottled: true })
})

test('the default mutation quota counts for each user alone, and only for topics that are created', async () => {
  await setQuota(null, 'controller_mutation_rate', 0.01)
  assert.equal(await create('bob', 'wide', 50, 9), ErrorCode.INVALID_REPLICATION_FACTOR)
  assert.deepEqual(
    [await create('bob', 'first', 3), await create('bob', 'second')],
    [0, ErrorCode.THROTTLING_QUOTA_EXCEEDED]
  )
  assert.equal(await create('carol', 'third'), 0)
})
