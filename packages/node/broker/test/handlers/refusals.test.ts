// The errors of handlers for requests that are wrong in one way, and for parts of the broker that fail.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { OdradekError } from '@odradek/base'
import { MetadataImage } from '@odradek/metadata'
import {
  ErrorCode,
  errorByCode,
  type MessageCodec,
  StreamsGroupHeartbeatRequest,
  StreamsGroupHeartbeatResponse
} from '@odradek/protocol'
import { eventually } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import { brokerHandlers } from '../../src/node/handler-tables.ts'
import { requestBodies } from '../support/requests.ts'
import { batchOf, createTopic, produce, startBroker } from '../support/test-broker.ts'

const broker = await startBroker({ overrides: { 'offsets.topic.num.partitions': '1' } })
after(() => broker[Symbol.asyncDispose]())
const { server } = broker
const client = await broker.connect()
const topicId = await createTopic(client, 'topic')
await produce(client, 'topic', batchOf('a'))

const handlerNamed = (name: string) =>
  brokerHandlers()
    .values()
    .find(({ api }) => api.name === name) ?? assert.fail(name)

function errorsIn(response: unknown): string {
  const text = JSON.stringify(response, (_, value) => (typeof value === 'bigint' ? 0 : value))
  return Array.from(text.matchAll(/rrorCode":(-?[1-9]\d*)/g), ([, code]) => errorByCode(Number(code)).name).join()
}

async function call(name: string, changes: object = {}, version = handlerNamed(name).maxVersion): Promise<string> {
  const { request, response } = handlerNamed(name)
  const body = { ...requestBodies({ topicId })[name](version).good, ...changes }
  return errorsIn(await client.call(request as MessageCodec<object>, response as MessageCodec<object>, version, body))
}

await eventually(async () => assert.equal((await call('FindCoordinator')) + (await call('OffsetCommit')), ''))

const resource = (resourceType: number, resourceName: string, ...configs: object[]) => ({
  resources: [{ resourceType, resourceName, configs }]
})
const filter = (...types: string[]) => ({
  components: types.map((entityType) => ({ entityType, matchType: 2, match: null }))
})
const reading = (topic: string) => ({ topology: { subtopologies: [{ subtopologyId: '0', sourceTopics: [topic] }] } })
const level = { name: 'root', value: 'INFO' }
const acknowledging = { topics: [{ topicId, partitions: [{ acknowledgementBatches: [{ acknowledgeTypes: [1] }] }] }] }
const members = [{ groupId: null }, { memberId: '' }, { memberId: null }, { memberId: 'm'.repeat(1_000) }]

const rows: [api: string, error: keyof typeof ErrorCode, changes: object[]][] = [
  ['DescribeConfigs', 'INVALID_REQUEST', [resource(8, ''), resource(16, ''), resource(32, ''), resource(4, 'x')]],
  ['DescribeConfigs', 'INVALID_TOPIC_EXCEPTION', [resource(2, 'a/b')]],
  [
    'AlterConfigs',
    'INVALID_REQUEST',
    [resource(64, 'a'), resource(4, 'x'), resource(2, 'topic', { name: 'retention.ms', value: null })]
  ],
  [
    'IncrementalAlterConfigs',
    'INVALID_REQUEST',
    [
      resource(8, '1', level, level),
      resource(8, '1', { ...level, configOperation: 2 }),
      resource(8, '1', { ...level, value: null })
    ]
  ],
  [
    'DescribeClientQuotas',
    'INVALID_REQUEST',
    [
      filter(''),
      filter('user', 'user'),
      filter('ip', 'user'),
      { components: [{ entityType: 'user', matchType: 9, match: null }] },
      { components: [{ entityType: 'user', matchType: 1, match: 'a' }] }
    ]
  ],
  ['DescribeClientQuotas', 'UNSUPPORTED_VERSION', [filter('group')]],
  ['DescribeUserScramCredentials', 'DUPLICATE_RESOURCE', [{ users: [{ name: 'a' }, { name: 'a' }] }]],
  ['DescribeProducers', 'INVALID_TOPIC_EXCEPTION', [{ topics: [{ name: 'a/b', partitionIndexes: [0] }] }]],
  [
    'AlterReplicaLogDirs',
    'INVALID_TOPIC_EXCEPTION',
    ['__cluster_metadata', 't'.repeat(249)].map((name) => ({
      dirs: [{ path: '/data', topics: [{ name, partitions: [0] }] }]
    }))
  ],
  [
    'OffsetCommit',
    'UNKNOWN_TOPIC_OR_PARTITION',
    [{ topics: [{ topicId, partitions: [{ partitionIndex: 0 }, { partitionIndex: 1 }] }] }]
  ],
  [
    'TxnOffsetCommit',
    'UNKNOWN_TOPIC_OR_PARTITION',
    [{ topics: [{ name: 'topic', topicId, partitions: [{ partitionIndex: 1 }] }] }]
  ],
  ['ShareFetch', 'INVALID_REQUEST', [...members, acknowledging, { isRenewAck: true }]],
  ['ShareAcknowledge', 'INVALID_REQUEST', members],
  ['StreamsGroupHeartbeat', 'STREAMS_INVALID_TOPOLOGY', [reading('__consumer_offsets'), reading('a/b')]]
]

for (const [api, error, changes] of rows)
  test(`${api} refuses with ${error}`, async () => {
    for (const change of changes) assert.equal(await call(api, change), error, JSON.stringify(change))
  })

test('a refused heartbeat of a streams group has nothing but its error', async () => {
  const response = await client.call(StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, 1, { groupId: '' })
  const error = { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: response.errorMessage }
  assert.deepEqual(response, StreamsGroupHeartbeatResponse.create(error))
})

test('the requests of a type of group are unsupported without its feature', async () => {
  const node = { image: MetadataImage.EMPTY, config: server.config }
  const handlers = [...brokerHandlers().values()].filter(({ api }) =>
    /^Share|Group(Heartbeat|Describe|Offsets)$/.test(api.name)
  )
  assert.equal(handlers.length, 11)
  for (const { api, request, handle } of handlers) {
    const body = request.create(requestBodies({ topicId })[api.name](1).good)
    assert.equal(errorsIn(await handle(partial(node), body, partial({}))), 'UNSUPPORTED_VERSION', api.name)
  }
})

test('a failure of the storage is not taken for an empty result', async (t) => {
  const fail = () => Promise.reject(new Error('planned'))
  // The handler is called directly, so that the periodic disk check cannot see this failure and close the directory.
  const { request, handle } = handlerNamed('DescribeLogDirs')
  const space = t.mock.method(server.logs, 'space', fail)
  assert.equal(errorsIn(await handle(server, request.create({}), partial({}))), 'KAFKA_STORAGE_ERROR')
  space.mock.restore()
  t.mock.method(server.replicas.get('topic', 0)?.log ?? assert.fail(), 'offsetForTimestamp', fail)
  assert.equal(
    await call('ListOffsets', { topics: [{ name: 'topic', partitions: [{ timestamp: 1 }] }] }),
    'KAFKA_STORAGE_ERROR'
  )
  const { mock } = t.mock.method(server.logs, 'move', fail)
  assert.equal(await call('AlterReplicaLogDirs'), 'KAFKA_STORAGE_ERROR')
  mock.mockImplementation(() => Promise.reject(new OdradekError('STORAGE_NO_LOG', 'planned')))
  assert.equal(await call('AlterReplicaLogDirs'), 'NOT_LEADER_OR_FOLLOWER')
})

test('offsets of a transaction that is not confirmed get an error that their version knows', async (t) => {
  const { mock } = t.mock.method(server.transactions.verification, 'verify')
  for (const [verdict, version, error] of [
    ['PRODUCER_FENCED', 4, 'INVALID_PRODUCER_EPOCH'],
    ['TRANSACTION_ABORTABLE', 4, 'TRANSACTION_ABORTABLE'],
    ['TRANSACTION_ABORTABLE', 3, 'INVALID_TXN_STATE'],
    ['NETWORK_EXCEPTION', 2, 'COORDINATOR_LOAD_IN_PROGRESS'],
    ['COORDINATOR_LOAD_IN_PROGRESS', 1, 'COORDINATOR_NOT_AVAILABLE']
  ] as const) {
    mock.mockImplementation(async () => () => ErrorCode[verdict])
    assert.equal(await call('TxnOffsetCommit', {}, version), error)
  }
})

test('a fenced producer gets an error that its version knows', async (t) => {
  t.mock.method(server.transactions.coordinator, 'addPartitions', async () => ErrorCode.PRODUCER_FENCED)
  t.mock.method(server.transactions.coordinator, 'endTransaction', async () => ({
    errorCode: ErrorCode.PRODUCER_FENCED
  }))
  for (const api of ['AddPartitionsToTxn', 'AddOffsetsToTxn', 'EndTxn'])
    assert.deepEqual(
      [await call(api, {}, 1), await call(api, {}, 2)],
      ['INVALID_PRODUCER_EPOCH', 'PRODUCER_FENCED'],
      api
    )
})
