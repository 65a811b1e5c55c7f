import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import {
  CreateTopicsRequest,
  CreateTopicsResponse,
  DescribeClusterRequest,
  DescribeClusterResponse,
  DescribeQuorumRequest,
  DescribeQuorumResponse,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  MetadataRequest,
  MetadataResponse
} from '@odradek/protocol'
import type { RawClient } from '../support/raw-client.ts'
import { TestCluster } from '../support/test-cluster.ts'

async function untilTrue(isTrue: () => boolean): Promise<void> {
  const deadline = performance.now() + 60_000
  while (!isTrue()) {
    assert.ok(performance.now() < deadline, `${isTrue} stays false`)
    await setTimeout(10)
  }
}

const brokersOf = async (client: RawClient): Promise<number[]> => {
  const { brokers } = await client.call(DescribeClusterRequest, DescribeClusterResponse, 1, {})
  return brokers.map(({ brokerId }) => brokerId).sort()
}

const quorumOf = async (client: RawClient) => {
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const { topics: responses } = await client.call(DescribeQuorumRequest, DescribeQuorumResponse, 2, { topics })
  return responses[0].partitions[0]
}

describe('nodes over the network', () => {
  test('form a cluster of three, and each node forwards requests for the controller', async () => {
    await using cluster = await TestCluster.start(['broker,controller', 'broker,controller', 'broker,controller'])
    for (const id of [1, 2, 3]) {
      const client = await cluster.connect(id)
      assert.deepEqual(await brokersOf(client), [1, 2, 3])
      const { leaderId, currentVoters } = await quorumOf(client)
      assert.ok([1, 2, 3].includes(leaderId))
      assert.deepEqual(currentVoters.map(({ replicaId }) => replicaId).sort(), [1, 2, 3])
      const topics = [{ name: `of-${id}`, numPartitions: 6, replicationFactor: 3 }]
      const created = await client.call(CreateTopicsRequest, CreateTopicsResponse, 7, { timeoutMs: 30_000, topics })
      assert.equal(created.topics[0].errorCode, 0)
      const { topics: known } = await client.call(MetadataRequest, MetadataResponse, 12, {
        topics: [{ name: `of-${id}` }]
      })
      assert.deepEqual(new Set(known[0].partitions.map((partition) => partition.leaderId)), new Set([1, 2, 3]))
    }
    assert.deepEqual(cluster.halted, [])
  })

  test('take the settings of each broker, whichever node is the active controller', async () => {
    await using cluster = await TestCluster.start(['broker,controller', 'broker,controller', 'broker,controller'])
    const configs = [{ name: 'leader.replication.throttled.rate', configOperation: 0, value: '1000000' }]
    for (const id of [1, 2, 3]) {
      const resources = [{ resourceType: 4, resourceName: String(id), configs }]
      const client = await cluster.connect(id)
      const { responses } = await client.call(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, 1, {
        resources
      })
      assert.deepEqual([responses[0].errorCode, responses[0].errorMessage], [0, null])
    }
  })

  test('run as brokers and controllers in separate processes, with the same dynamic settings', async () => {
    await using cluster = await TestCluster.start(['controller', 'broker', 'broker'])
    const configs = [{ name: 'log.retention.ms', configOperation: 0, value: '12345' }]
    const resources = [{ resourceType: 4, resourceName: '', configs }]
    const altered = await (await cluster.connect(2)).call(
      IncrementalAlterConfigsRequest,
      IncrementalAlterConfigsResponse,
      1,
      { resources }
    )
    assert.equal(altered.responses[0].errorCode, 0)
    await untilTrue(() =>
      [...cluster.nodes.values()].every(({ server }) => server.config.get('log.retention.ms') === 12_345)
    )
    assert.deepEqual(await brokersOf(await cluster.connect(3)), [2, 3])
    const { leaderId, observers } = await quorumOf(await cluster.connect(2))
    assert.deepEqual([leaderId, observers.map(({ replicaId }) => replicaId).sort()], [1, [2, 3]])
    await cluster.stopNode(2)
    assert.deepEqual(await brokersOf(await cluster.connect(3)), [3])
    await cluster.startNode(2)
    assert.deepEqual(await brokersOf(await cluster.connect(3)), [2, 3])
    assert.deepEqual(cluster.halted, [])
  })

  test('refuse a second broker with the id of a live one, and refuse a node of another cluster without retries', async () => {
    await using cluster = await TestCluster.start(['controller', 'broker'])
    cluster.override({ 'initial.broker.registration.timeout.ms': '2000' })
    await assert.rejects(cluster.startDouble(2), {
      code: 'REGISTRATION_FAILED',
      message:
        /DUPLICATE_BROKER_REGISTRATION\. Another broker with node\.id 2 is alive: give each node an id of its own$/
    })
    await assert.rejects(cluster.startDouble(2, 'anotherClusterOfTestsA'), {
      code: 'CLUSTER_MISMATCH',
      message:
        /^The log directories of this node belong to cluster anotherClusterOfTestsA, and the controllers at 127\.0\.0\.1:\d+ to another one/
    })
    assert.deepEqual(await brokersOf(await cluster.connect(2)), [2])
  })
})
