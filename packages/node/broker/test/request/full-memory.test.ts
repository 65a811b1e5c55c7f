// Producers fill the memory for requests, and consumers that for responses. The fetches of followers and the requests
// to the controller of the same process must still be served.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  DescribeClusterRequest,
  DescribeClusterResponse,
  ErrorCode,
  encodeRequestFrame,
  ProduceRequest,
  ProduceResponse
} from '@odradek/protocol'
import type { RawClient } from '../support/raw-client.ts'
import { batchOf, createTopic, fetchOne, produce, startBroker, valuesOf } from '../support/test-broker.ts'
import { TestCluster, type TestNode } from '../support/test-cluster.ts'

const KIB = 1024
const SMALL_MEMORY = { 'queued.max.request.bytes': String(1024 * KIB), 'socket.request.max.bytes': String(512 * KIB) }

test('producers with acks=all that send more than the memory for requests do not lock the followers out', async () => {
  await using cluster = await TestCluster.start(['broker,controller', 'broker', 'broker'], {
    ...SMALL_MEMORY,
    'default.replication.factor': '3'
  })
  const admin = await cluster.connect(1)
  await createTopic(admin, 'busy')
  const leaderId = await leaderOf(cluster, 'busy')
  const topicData = [{ name: 'busy', partitionData: [{ index: 0, records: batchOf('x'.repeat(400 * KIB)) }] }]
  const producers = await Promise.all(Array.from({ length: 12 }, () => cluster.connect(leaderId)))
  const errorCodes = await Promise.all(
    producers.map(async (producer) => {
      for (let sent = 0; sent < 4; sent++)
        producer.request(ProduceRequest, 12, { acks: -1, timeoutMs: 8000, topicData })
      const codes: number[] = []
      while (codes.length < 4 && !codes.some(Boolean))
        codes.push((await producer.response(ProduceResponse, 12)).body.responses[0].partitionResponses[0].errorCode)
      return codes
    })
  )
  assert.deepEqual(errorCodes.flat(), Array(48).fill(ErrorCode.NONE))
})

test('consumers that have used their part of the memory for responses wait, and replication continues', async () => {
  await using cluster = await TestCluster.start(['broker,controller', 'broker'], { 'default.replication.factor': '2' })
  await createTopic(await cluster.connect(1), 'unread')
  const leaderId = await leaderOf(cluster, 'unread')
  const [producer, consumer] = [await cluster.connect(leaderId), await cluster.connect(leaderId)]
  const { responseMemory } = (cluster.nodes.get(leaderId) as TestNode).server
  const unreadBytes = responseMemory.limitBytes * 0.95
  responseMemory.reserve(unreadBytes)
  const fetched = fetchOne(consumer, 'unread', 0)
  for (const value of ['a', 'b', 'c'])
    assert.equal((await produce(producer, 'unread', batchOf(value))).errorCode, ErrorCode.NONE)
  responseMemory.release(unreadBytes)
  assert.deepEqual(valuesOf((await fetched).records), ['a', 'b', 'c'])
})

test('consumers that have stopped reading large responses do not delay one that reads', async () => {
  await using broker = await startBroker()
  const client = await broker.connect()
  await createTopic(client, 'topic')
  await produce(client, 'topic', batchOf('a'))
  const { server } = broker
  for (let stopped = 0; stopped < 25; stopped++) server.responseMemory.reserve(server.fetchBytesMax({ owner: '' }))
  assert.ok(server.responseMemory.isScarce, 'they are closed after a few seconds')
  assert.deepEqual(valuesOf((await fetchOne(client, 'topic', 0)).records), ['a'])
})

test('an owner with too many unread responses waits, and leaves the others fetches of the full size', async () => {
  await using broker = await startBroker()
  const [client, producer] = [await broker.connect(), await broker.connect()]
  await createTopic(client, 'topic')
  await produce(client, 'topic', batchOf('a'))
  const { server } = broker
  const [own, other] = ['User:ANONYMOUS at 127.0.0.1', 'User:other'].map((owner) => ({ owner }))
  const fullBytes = server.fetchBytesMax(own)
  const unreadBytes = server.responseMemory.limitBytes * 0.95
  const otherShare = server.responseMemory.join(other.owner)
  otherShare.reserve(unreadBytes)
  assert.deepEqual([server.fetchBytesMax(own), server.fetchBytesMax(other)], [fullBytes, 1024 * KIB])
  assert.deepEqual(valuesOf((await fetchOne(client, 'topic', 0)).records), ['a'])
  otherShare.release(unreadBytes)
  const ownShare = server.responseMemory.seenBy(own.owner)
  ownShare.reserve(unreadBytes)
  assert.equal(server.fetchBytesMax(other), fullBytes)
  const fetched = fetchOne(client, 'topic', 0)
  for (const value of ['b', 'c']) await produce(producer, 'topic', batchOf(value))
  ownShare.release(unreadBytes)
  assert.deepEqual(valuesOf((await fetched).records), ['a', 'b', 'c'])
})

async function describeControllers(client: RawClient, paddingBytes: number): Promise<number> {
  const header = { apiVersion: 1, correlationId: 1, clientId: '' }
  const frame = Buffer.concat(encodeRequestFrame(DescribeClusterRequest, header, { endpointType: 2 }))
  client.sendFrame(Buffer.concat([frame.subarray(4), Buffer.alloc(paddingBytes)]))
  return (await client.response(DescribeClusterResponse, 1)).body.errorCode
}

// Pinned bytes, which a hanging disk leaves, exempt no connection from a full budget.
test('the controller reads a large request while the broker of its process has no memory for requests', async () => {
  await using broker = await startBroker()
  const { requestMemory } = broker.server
  requestMemory.pin(requestMemory.limitBytes)
  try {
    // The request is too large for one read of the socket, and for the exception of small requests.
    assert.equal(await describeControllers(await broker.connectToController(), 4096 * KIB), ErrorCode.NONE)
  } finally {
    requestMemory.unpin(requestMemory.limitBytes)
  }
})

test('the controller answers while the broker of its process has no memory for responses', async () => {
  await using broker = await startBroker()
  const { responseMemory } = broker.server
  responseMemory.pin(responseMemory.limitBytes)
  try {
    assert.equal(await describeControllers(await broker.connectToController(), 0), ErrorCode.NONE)
  } finally {
    responseMemory.unpin(responseMemory.limitBytes)
  }
})

async function leaderOf({ nodes }: TestCluster, topic: string): Promise<number> {
  for (let tries = 0; tries < 1000; tries++) {
    for (const { id, server } of nodes.values()) if (server.replicas.get(topic, 0)?.isLeader) return id
    await new Promise((resolve) => setTimeout(resolve, 10))
  }
  throw new Error(`${topic} has no leader`)
}
