// Every API in every supported version, on a broker with its own controller and on one that forwards requests. Each
// response can be decoded completely and has the expected error codes, for a valid request and for one with names that
// do not exist.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import {
  ErrorCode,
  errorByCode,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  InitProducerIdRequest,
  InitProducerIdResponse,
  type MessageCodec,
  OffsetCommitRequest,
  OffsetCommitResponse
} from '@odradek/protocol'
import type { BrokerContext } from '../../src/context/broker-context.ts'
import { brokerHandlers, controllerHandlers } from '../../src/node/handler-tables.ts'
import type { Handler } from '../../src/request/handler.ts'
import { expectedResponse } from '../support/expected-responses.ts'
import type { RawClient } from '../support/raw-client.ts'
import { type RequestBody, requestBodies } from '../support/requests.ts'
import { batchOf, createTopic, produce, startBroker, type TestBroker } from '../support/test-broker.ts'
import { TestCluster, type TestNode } from '../support/test-cluster.ts'

type Served = Pick<TestBroker, 'server' | 'port' | 'lines' | 'halted' | 'connect'> & AsyncDisposable

let broker: Served
let client: RawClient
let topicId = ''
let producerIds = { ended: -1, open: -1 }

/** The controller is another node. */
async function startForwardingBroker(): Promise<Served> {
  const cluster = await TestCluster.start(['broker', 'controller'], {
    'offsets.topic.replication.factor': '1',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
    'share.coordinator.state.topic.replication.factor': '1',
    'share.coordinator.state.topic.min.isr': '1'
  })
  const { server, lines } = cluster.nodes.get(1) as TestNode
  const port = server.listeners[0].port
  const connect = () => cluster.connect(1)
  return {
    server,
    lines: [...lines],
    port,
    halted: cluster.halted,
    connect,
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]()
  }
}

async function prepare(started: Promise<Served>): Promise<void> {
  broker = await started
  client = await broker.connect()
  topicId = await createTopic(client, 'topic')
  await produce(client, 'topic', batchOf('a'))
  await commitUntilTaken()
  producerIds = { ended: await producerOf('ended'), open: await producerOf('open') }
}

async function respond(
  connection: RawClient,
  handler: Handler<BrokerContext>,
  version: number,
  body: RequestBody
): Promise<object> {
  const response = handler.response as MessageCodec<object>
  return connection.call(handler.request as MessageCodec<RequestBody>, response, version, body)
}

/** The names of all error codes in a response, in their order. */
function codesIn(value: unknown): string[] {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return []
  const isCode = (key: string) => key === 'errorCode' || key === 'topicConfigErrorCode' || key === 'partitionErrorCode'
  return Object.entries(value).flatMap(([key, item]) =>
    isCode(key) ? [errorByCode(item as number).name] : codesIn(item)
  )
}

/** Retries a commit for `group` until the group coordinator has loaded. */
async function commitUntilTaken(): Promise<void> {
  for (;;) {
    const topics = [{ name: 'topic', partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: 'm' }] }]
    await client.call(FindCoordinatorRequest, FindCoordinatorResponse, 4, {
      keyType: 0,
      coordinatorKeys: ['group', 'g2']
    })
    const response = await client.call(OffsetCommitRequest, OffsetCommitResponse, 7, { groupId: 'group', topics })
    if (response.topics[0].partitions[0].errorCode === ErrorCode.NONE) return
  }
}

/** Initializes the transactional id, with retries until its coordinator has loaded. */
async function producerOf(transactionalId: string): Promise<number> {
  for (;;) {
    await client.call(FindCoordinatorRequest, FindCoordinatorResponse, 4, {
      keyType: 1,
      coordinatorKeys: [transactionalId]
    })
    const fields = { transactionalId, transactionTimeoutMs: 900_000 }
    const response = await client.call(InitProducerIdRequest, InitProducerIdResponse, 5, fields)
    if (response.errorCode === ErrorCode.NONE) return response.producerId
  }
}

/** These responses describe the quorum; the expected ones are for a single node. */
const ABOUT_THE_QUORUM = ['DescribeQuorum', 'DescribeCluster', 'AddRaftVoter', 'RemoveRaftVoter']

function testEveryVersion(except: readonly string[] = []): void {
  for (const handler of brokerHandlers().values()) {
    if (except.includes(handler.api.name)) continue
    for (let version = handler.api.min; version <= handler.maxVersion; version++) {
      test(`${handler.api.name} ${version}`, async () => {
        const { name } = handler.api
        const { good, bad } = requestBodies({ topicId, producerIds })[name](version)
        if (name === 'DeleteTopics') await createTopic(client, 'doomed')
        // The response lists the partition only when its state has loaded.
        if (name === 'ShareFetch') Object.assign(good, { minBytes: 0, maxWaitMs: 60_000 })
        const end = broker.server.replicas.get('topic', 0)?.log.highWatermark ?? -1
        const expected = expectedResponse(name, version, { topicId, end, port: broker.port })
        const response = await respond(client, handler, version, good)
        assert.deepEqual(
          [codesIn(response), codesIn(await respond(client, handler, version, bad))],
          [expected.good, expected.bad]
        )
        assert.partialDeepStrictEqual(response, expected.fields)
        assert.deepEqual(
          broker.lines.filter((line) => line.includes('ERROR')),
          []
        )
        assert.deepEqual(broker.halted, [])
      })
    }
  }
}

describe('every API in every version, by a broker that forwards to its controller', () => {
  before(() => prepare(startForwardingBroker()))
  after(() => broker[Symbol.asyncDispose]())
  testEveryVersion(ABOUT_THE_QUORUM)
})

describe('every API in every version', () => {
  let connectToController: TestBroker['connectToController']
  before(async () => {
    const started = await startBroker()
    connectToController = started.connectToController
    await prepare(Promise.resolve(started))
  })
  after(() => broker[Symbol.asyncDispose]())
  testEveryVersion()

  for (const handler of controllerHandlers().values()) {
    test(`${handler.api.name} on the controller listener`, async () => {
      const controller = await connectToController()
      for (let version = handler.api.min; version <= handler.maxVersion; version++) {
        const { good, bad } = requestBodies({ topicId })[handler.api.name](version)
        await respond(
          controller,
          handler,
          version,
          handler.api.name === 'DescribeCluster' && version >= 1 ? { endpointType: 2 } : good
        )
        await respond(controller, handler, version, bad)
      }
      assert.deepEqual(
        broker.lines.filter((line) => line.includes('ERROR')),
        []
      )
    })
  }

  test('has a request in this test', () => {
    assert.deepEqual(
      [...brokerHandlers().values()]
        .map(({ api }) => api.name)
        .filter((name) => requestBodies({ topicId })[name] === undefined),
      []
    )
  })
})
