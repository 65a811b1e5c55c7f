// Runs alone: it counts function calls. Requests cost what they return, and a large response takes many short turns.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { MetadataDelta, MetadataImage, type MetadataRecord, metadataRecord } from '@odradek/metadata'
import {
  AclOperation,
  type DescribeAclsResponse,
  type DescribeConfigsResponse,
  decodeResponseHeader,
  encodeRequestFrame,
  type MetadataResponse,
  ResourceType
} from '@odradek/protocol'
import { anonymous, Identity } from '@odradek/security'
import { countCalls } from '@odradek/testkit/count-calls'
import { partial } from '@odradek/testkit/partial'
import type { ServerConnection } from '@odradek/transport'
import { createNodeWorld } from '@odradek/world/node'
import { authorizerFrom } from '../../src/access/authorizer.ts'
import type { BrokerContext } from '../../src/context/broker-context.ts'
import { metadataHandler } from '../../src/handlers/03-metadata.ts'
import { findCoordinatorHandler } from '../../src/handlers/10-find-coordinator.ts'
import { describeAclsHandler } from '../../src/handlers/29-describe-acls.ts'
import { describeConfigsHandler } from '../../src/handlers/32-describe-configs.ts'
import { describeClientQuotasHandler } from '../../src/handlers/48-describe-client-quotas.ts'
import { describeUserScramCredentialsHandler } from '../../src/handlers/50-describe-user-scram-credentials.ts'
import { describeTopicPartitionsHandler } from '../../src/handlers/75-describe-topic-partitions.ts'
import { Dispatcher } from '../../src/node/dispatcher.ts'
import { ClientQuotas } from '../../src/quotas/client-quotas.ts'
import { type Handler, handlerTable } from '../../src/request/handler.ts'
import { callHandler, contextFor } from '../support/virtual-handlers.ts'
import { brokerRecord, configWith, partitionRecord, versionRecord, WITH_DIRECTORIES } from '../support/virtual-node.ts'

const range = <T>(count: number, make: (index: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at))
const id = (index: number) => `${String(index).padStart(21, '0')}A`
const user = (name: string) => new Identity({ principal: { type: 'User', name }, host: '10.0.0.1', proof: 'PLAIN' })
const config = configWith({
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS'
})
const anyAcl = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1
}

function aclRecord(index: number, resourceName: string, name: string): MetadataRecord {
  const entry = { resourceType: 2, patternType: 3, host: '*', operation: AclOperation.READ, permissionType: 3 }
  return metadataRecord('AccessControlEntryRecord', 0, {
    ...entry,
    id: id(index),
    resourceName,
    principal: `User:${name}`
  })
}

function quotaRecord(entityName: string, value: number, entityType = 'user'): MetadataRecord {
  const key = entityType === 'ip' ? 'connection_creation_rate' : 'producer_byte_rate'
  return metadataRecord('ClientQuotaRecord', 0, {
    entity: [{ entityType, entityName }],
    key,
    value,
    remove: value === 0
  })
}

function createBroker(records: readonly MetadataRecord[]) {
  // Every reading of this clock uses up the time slice, so that sliced work pauses wherever it can.
  let nowMs = 0
  const base = createNodeWorld({ logLevel: 'OFF' })
  const world = { ...base, clock: { now: () => 0, monotonicMs: () => (nowMs += 100) } }
  const broker = {
    world,
    config,
    nodeId: 1,
    image: MetadataImage.EMPTY,
    authorizer: authorizerFrom(config, world.logger),
    quotas: new ClientQuotas(config),
    logs: { liveDirectories: [] },
    ownEndpoint: () => undefined,
    controllerId: () => 1,
    topicCreation: { begin() {}, awaitedBy: () => undefined },
    publish(...changes: MetadataRecord[]): void {
      const delta = new MetadataDelta(broker.image)
      for (const record of changes) delta.replay(record)
      broker.image = delta.apply(broker.image.provenance)
      broker.quotas.onImage(delta, broker.image)
      broker.authorizer?.onImage(broker.image)
    }
  }
  broker.publish(versionRecord(WITH_DIRECTORIES), brokerRecord(1), ...records)
  return broker
}

type Broker = ReturnType<typeof createBroker>

const topicRecords = (index: number, partitions: number) => [
  metadataRecord('TopicRecord', 0, { name: `topic-${index}`, topicId: id(index) }),
  ...range(partitions, (partitionId) => partitionRecord({ topicId: id(index), partitionId, replicas: [1] }))
]

const brokers = [100, 1000].map((size) =>
  createBroker(
    range(size, (index) => [
      ...topicRecords(index, 1),
      aclRecord(index, '*', `user-${index}`),
      quotaRecord(`user-${index}`, 1000),
      metadataRecord('UserScramCredentialRecord', 0, { name: `user-${index}`, mechanism: 1, iterations: 4096 })
    ]).flat()
  )
)

async function countListed(handler: Handler<never>, broker: Broker, request: object, list: string): Promise<number> {
  return (await callHandler<Record<string, unknown[]>>(handler, broker, request))[list].length
}

/** Each operation returns 1 if it has its effect. */
const operations: Record<string, (broker: Broker) => unknown> = {
  "describing one principal's ACLs": (broker) =>
    countListed(describeAclsHandler, broker, { ...anyAcl, principalFilter: 'User:user-1' }, 'resources'),
  'describing one SCRAM user': (broker) =>
    countListed(describeUserScramCredentialsHandler, broker, { users: [{ name: 'user-1' }] }, 'results'),
  "describing one user's quotas": (broker) =>
    countListed(
      describeClientQuotasHandler,
      broker,
      { components: [{ entityType: 'user', match: 'user-1' }] },
      'entries'
    ),
  'a page of topics': (broker) =>
    countListed(
      describeTopicPartitionsHandler,
      broker,
      { responsePartitionLimit: 1, cursor: { topicName: 'topic-5' } },
      'topics'
    ),
  'applying a quota': (broker) => {
    broker.publish(quotaRecord('user-1', 7))
    return Number(broker.quotas.findQuota('producer_byte_rate', user('user-1'), '')?.limit === 7)
  },
  'applying an ACL, and deciding by it': (broker) => {
    broker.publish(aclRecord(5000, 'orders', 'new'))
    const need = { operation: AclOperation.READ, type: ResourceType.TOPIC, name: 'orders' }
    return Number(broker.authorizer?.permits(user('new'), need))
  },
  'deciding whether a client may write to any topic': ({ authorizer }) =>
    Number(
      !authorizer?.allowsSome(contextFor(22, 0, { identity: user('user-1') }), AclOperation.WRITE, ResourceType.TOPIC)
    )
}

for (const [title, operation] of Object.entries(operations)) {
  test(`${title} costs at most twice as much in a cluster of ten times the size`, async () => {
    const counts: number[] = []
    for (const broker of brokers) {
      assert.equal(await operation(broker), 1)
      counts.push(await countCalls(() => operation(broker)))
    }
    assert.ok(counts[0] > 0 && counts[1] <= 2 * counts[0], `${counts.join(' and ')} calls`)
  })
}

test('quotas of an address follow their records, and the lowest of several spellings applies', () => {
  const { quotas, publish } = createBroker([
    quotaRecord('::1', 5, 'ip'),
    quotaRecord('0::1', 3, 'ip'),
    quotaRecord('a', 1)
  ])
  assert.equal(quotas.connectionRate('::1'), 3)
  publish(quotaRecord('0::1', 0, 'ip'))
  assert.equal(quotas.connectionRate('::1'), 5)
  publish(quotaRecord('::1', 0, 'ip'), quotaRecord('a', 0))
  assert.deepEqual([quotas.connectionRate('::1'), quotas.isActive], [undefined, false])
})

/** `onTurn` runs whenever a request waits for a turn of the event loop. */
function createDispatcher(broker: Broker, handlers: Handler<BrokerContext>[], onTurn: () => void) {
  const turn = () => setImmediate().then(onTurn)
  const world = { ...broker.world, scheduler: partial<Broker['world']['scheduler']>({ turn }) }
  const dispatcher = new Dispatcher({ world, broker: broker as never, handlers: handlerTable(handlers) })

  return async <R>(handler: Handler<BrokerContext>, body: object): Promise<R> => {
    const connection = partial<ServerConnection>({
      identity: anonymous('127.0.0.1'),
      socket: {},
      listenerName: 'PLAINTEXT'
    })
    const header = { apiKey: handler.api.key, apiVersion: handler.maxVersion, correlationId: 1, clientId: 'c' }
    const request = Buffer.concat(encodeRequestFrame(handler.request, header, body)).subarray(4)
    const response = Buffer.concat((await dispatcher.onFrame(request, connection, () => {})) as Buffer[]).subarray(4)
    const { bodyOffset } = decodeResponseHeader(response, header)
    return handler.response.decodeAt(response, bodyOffset, header.apiVersion).value as R
  }
}

const dispatch = <R>(broker: Broker, handler: Handler<BrokerContext>, body: object, onTurn: () => void): Promise<R> =>
  createDispatcher(broker, [handler], onTurn)<R>(handler, body)

test('large reads that wait for the creation of a topic hold up no other read', async () => {
  const creation = new Promise<never>(() => {})
  const broker = Object.assign(createBroker(topicRecords(0, 6000)), {
    topicCreation: {
      begin() {},
      create: () => creation,
      awaitedBy: (_: string, names: string[]) => (names.length > 0 ? creation : undefined)
    }
  })
  const passTurns = async () => {
    for (let turn = 0; turn < 100; turn++) await setImmediate()
  }
  const send = createDispatcher(broker as never, [metadataHandler, findCoordinatorHandler], () => {})
  for (const _ of range(5, String)) {
    void send(metadataHandler, { topics: [{ name: 'topic-0' }, { name: 'new' }], allowAutoTopicCreation: true })
    void send(findCoordinatorHandler, { coordinatorKeys: range(2100, String) })
  }
  await passTurns()

  let topics = 0
  void send<MetadataResponse>(metadataHandler, { topics: null }).then((response) => (topics = response.topics.length))
  await passTurns()
  assert.equal(topics, 1)
})

test('each mechanism of a SCRAM user is described alike, by name and among all users', async () => {
  const credential = (name: string, mechanism: number) =>
    metadataRecord('UserScramCredentialRecord', 0, { name, mechanism, iterations: 4096 * mechanism })
  const names = range(20, (index) => `user-${index}`)
  const broker = createBroker([
    credential('single', 2),
    ...names.flatMap((name) => [2, 1].map((type) => credential(name, type)))
  ])
  const describe = async (users: object[] | null) => {
    type Response = { results: { user: string }[] }
    const { results } = await callHandler<Response>(describeUserScramCredentialsHandler, broker, { users })
    return new Map(results.map((result) => [result.user, result]))
  }
  assert.deepEqual(await describe(null), await describe(['single', ...names].map((name) => ({ name }))))
})

test('the metadata of many partitions takes turns in proportion, and shows the cluster as it was at the start', async () => {
  for (const [topics, turnsMin, turnsMax] of [
    [1, 0, 0],
    [6, 9, 20],
    [18, 27, 40]
  ]) {
    const broker = createBroker(range(topics, (index) => topicRecords(index, 1000)).flat())
    let turns = 0
    const response = await dispatch<MetadataResponse>(broker, metadataHandler, { topics: null }, () => {
      // The first two turns precede the handler.
      if (++turns === 3) broker.publish(brokerRecord(1, { fenced: true }), ...topicRecords(99, 1))
    })
    const partitions = response.topics.flatMap((topic) => topic.partitions)
    assert.equal(partitions.filter(({ offlineReplicas }) => offlineReplicas.length === 0).length, topics * 1000)
    assert.equal(response.topics.length, topics)
    assert.ok(turns >= turnsMin && turns <= turnsMax, `${turns} turns for ${topics} topics`)
  }
})

test('the metadata of topics by name looks each name up once before its slices', async (t) => {
  for (const [index, broker] of brokers.entries()) {
    const topics = range([100, 1000][index], (at) => ({ name: `topic-${at}` }))
    const { mock } = t.mock.method(MetadataImage.prototype, 'topic')
    const request = { topics, allowAutoTopicCreation: true }
    const response = await callHandler<MetadataResponse>(metadataHandler, broker, request)
    assert.equal(response.topics.filter(({ partitions }) => partitions.length === 1).length, topics.length)
    assert.equal(mock.callCount(), topics.length)
    mock.restore()
  }
})

test('a description of many ACLs takes many turns, and that of a few takes none', async () => {
  const broker = createBroker(range(6000, (index) => aclRecord(index, `topic-${index % 1000}`, `user-${index}`)))
  for (const [resourceNameFilter, count] of [
    [null, 6000],
    ['topic-1', 6]
  ] as const) {
    let turns = 0
    const filter = { ...anyAcl, resourceNameFilter }
    const { resources } = await dispatch<DescribeAclsResponse>(broker, describeAclsHandler, filter, () => turns++)
    assert.equal(resources.flatMap(({ acls }) => acls).length, count)
    assert.ok(count === 6 ? turns === 0 : turns >= 30, `${turns} turns`)
  }
})

test("the console's overview can pause after every 5,000 partitions, and counts the cluster as it was at the start", async () => {
  for (const [topics, expectedPauses] of [
    [4, 0],
    [16, 2]
  ]) {
    const broker = createBroker(range(topics, (index) => topicRecords(index, 1000)).flat())
    let pauses = 0
    const slices = () => async () => broker.publish(...topicRecords(100 + pauses++, 1))
    Object.assign(broker, { history: {}, world: { ...broker.world, scheduler: { slices } } })

    const resources = [{ resourceType: 4, resourceName: '1', configurationKeys: ['odradek.figures.overview'] }]
    const { results } = await callHandler<DescribeConfigsResponse>(describeConfigsHandler, broker, { resources })
    const partitions = topics * 1000
    assert.deepEqual(JSON.parse(String(results[0].configs[0].value)), {
      topics,
      internalTopics: 0,
      partitions,
      isHealthy: true,
      leaders: [[1, partitions]],
      replicas: [[1, partitions]]
    })
    assert.equal(pauses, expectedPauses)
  }
})
