import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import * as protocol from '@odradek/protocol'
import { ErrorCode } from '@odradek/protocol'
import { encode } from '../hostile/inputs.ts'
import { RawClient } from '../support/raw-client.ts'
import { createTopic, startBroker } from '../support/test-broker.ts'

const broker = await startBroker({
  overrides: { 'odradek.request.elements.max': '2000', 'odradek.metrics.listener': '127.0.0.1:0' }
})
after(() => broker[Symbol.asyncDispose]())

async function isAnswered<Q>(
  codec: protocol.MessageCodec<Q>,
  version: number,
  body: protocol.Input<Q>
): Promise<boolean> {
  const client = await broker.connect()
  client.send(encode({ codec: codec as protocol.MessageCodec<unknown>, version }, body as object, 'test'))
  return !(await client.isEndedByBroker())
}

test('the log names the setting that a request has exceeded in bytes', async () => {
  // A broker logs only one invalid request in a while.
  await using own = await startBroker()
  const client = await own.connect()
  client.send(Buffer.from([0x10, 0, 0, 0]))
  assert.equal(await client.isEndedByBroker(), true)
  assert.match(own.lines.join(''), /size = 268435456 larger than \d+\).*socket.request.max.bytes/)
})

test('a request may have a number of elements, numbers included, that grows with the partitions of the cluster', async () => {
  const describe = (length: number) =>
    isAnswered(protocol.DescribeLogDirsRequest, 4, { topics: [{ topic: 't', partitions: Array(length - 1).fill(0) }] })
  assert.deepEqual([await describe(2_000), await describe(2_001)], [true, false])
  assert.match(
    broker.lines.join(''),
    /DescribeLogDirsRequest version 4: more than 2000 elements.*odradek.request.elements.max/
  )
  await createTopic(await broker.connect(), 't', { partitions: 2 })
  assert.deepEqual([await describe(2_008), await describe(2_009)], [true, false])
})

test('an administrator may name five times as many groups, and twice as many replicas of new partitions', async () => {
  const find = (length: number) =>
    isAnswered(protocol.FindCoordinatorRequest, 4, { keyType: 9, coordinatorKeys: Array(length).fill('g') })
  const grow = (length: number) =>
    isAnswered(protocol.CreatePartitionsRequest, 3, {
      topics: [{ name: 'missing', assignments: [{ brokerIds: Array(length).fill(1) }] }]
    })
  assert.equal(await find(10_000), true)
  assert.equal(await find(10_500), false)
  assert.equal(await grow(3_998), true)
  assert.equal(await grow(4_500), false)
})

test('without an authorizer, only the version of AddPartitionsToTxn for brokers may be larger', async () => {
  const topics = [{ name: 'missing', partitions: Array(3_000).fill(0) }]
  const request = protocol.AddPartitionsToTxnRequest
  assert.equal(await isAnswered(request, 3, { v3AndBelowTopics: topics }), false)
  assert.equal(await isAnswered(request, 4, { transactions: [{ topics }] }), true)
})

test('one member or group cannot have five times the usual topics', async () => {
  const names = (length: number) => Array.from({ length }, (_, index) => `missing${index}`)
  const beat = (length: number) =>
    isAnswered(protocol.ShareGroupHeartbeatRequest, 1, { subscribedTopicNames: names(length) })
  const fetch = (length: number) =>
    isAnswered(protocol.OffsetFetchRequest, 9, {
      groups: [{ groupId: 'g', topics: names(length).map((name) => ({ name })) }]
    })
  assert.equal(await beat(2_000), true)
  assert.equal(await beat(3_000), false)
  assert.equal(await fetch(2_000), true)
  assert.equal(await fetch(3_000), false)
})

test('a request may have 4 MiB of long names, and none that cannot be sent back', async () => {
  const list = (statesFilter: string[]) => isAnswered(protocol.ListGroupsRequest, 5, { statesFilter })
  const long = 'x'.repeat(32_000)
  assert.deepEqual([await list(Array(131).fill(long)), await list(Array(132).fill(long))], [true, false])
  assert.equal(await list(['~'.repeat(20_000)]), false)
})

test('an administrator can describe groups whose ids are longer than that together', async () => {
  const groups = Array.from({ length: 140 }, (_, index) => `${index}`.padEnd(32_000, 'x'))
  assert.equal(await isAnswered(protocol.DescribeGroupsRequest, 5, { groups }), true)
})

test('a request cannot multiply a long response by repeating a name', async () => {
  const groups = (count: number) => isAnswered(protocol.DescribeGroupsRequest, 5, { groups: Array(count).fill('g') })
  assert.deepEqual([await groups(4), await groups(5)], [true, false])
  const topics = Array(5).fill({ name: 't', partitionIndexes: [0] })
  assert.equal(await isAnswered(protocol.OffsetFetchRequest, 8, { groups: [{ groupId: 'g', topics }] }), false)
  assert.equal(await isAnswered(protocol.DescribeProducersRequest, 0, { topics }), false)
  const resources = Array(5).fill({ resourceType: protocol.ConfigResourceType.BROKER, resourceName: '1' })
  assert.equal(await isAnswered(protocol.DescribeConfigsRequest, 4, { resources }), false)
})

test('an error message that quotes a long name is shortened', async () => {
  const resources = [{ resourceType: protocol.ConfigResourceType.BROKER, resourceName: 'x'.repeat(32_767) }]
  const client = await broker.connect()
  const { results } = await client.call(protocol.DescribeConfigsRequest, protocol.DescribeConfigsResponse, 4, {
    resources
  })
  assert.equal(results[0].errorCode, ErrorCode.INVALID_REQUEST)
  assert.match(results[0].errorMessage ?? '', /^Broker id must be an integer.*x…$/)
})

test('silent connections do not shut a scraper out of /metrics', async () => {
  const port = broker.server.metricsPort as number
  const silent = await Promise.all(Array.from({ length: 20 }, () => RawClient.connect(port)))
  assert.match(await (await fetch(`http://127.0.0.1:${port}/metrics`)).text(), /^kafka_server/m)
  for (const client of silent) client.close()
})
