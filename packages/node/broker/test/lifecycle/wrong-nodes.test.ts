// Nodes and clients with a false identity: each is refused with advice, and their data is ignored.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CreateTopicsRequest, CreateTopicsResponse, ErrorCode, FetchRequest, FetchResponse } from '@odradek/protocol'
import { TestCluster } from '../support/test-cluster.ts'

test('a client with the replica id of a broker commits nothing', async () => {
  await using cluster = await TestCluster.start(['controller', 'broker', 'broker'])
  const client = await cluster.connect(2)
  const assignments = [{ partitionIndex: 0, brokerIds: [2, 3] }]
  const topics = [{ name: 'topic', numPartitions: -1, replicationFactor: -1, assignments }]
  assert.equal(
    (await client.call(CreateTopicsRequest, CreateTopicsResponse, 7, { timeoutMs: 30_000, topics })).topics[0]
      .errorCode,
    0
  )
  const partition = cluster.nodes.get(2)?.server.replicas.get('topic', 0) ?? assert.fail()
  const fetchAs = async (version: number, replica: object): Promise<number> => {
    const wanted = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 100 }]
    const response = await client.call(FetchRequest, FetchResponse, version, {
      ...replica,
      maxWaitMs: 0,
      minBytes: 1,
      topics: [{ topic: 'topic', topicId: partition.topicId, partitions: wanted }]
    })
    return response.responses[0].partitions[0].errorCode
  }
  const epoch = cluster.nodes.get(3)?.server.image.brokers.get(3)?.epoch ?? assert.fail()
  assert.equal(
    await fetchAs(12, { replicaId: 3 }),
    ErrorCode.NOT_LEADER_OR_FOLLOWER,
    'brokers say in which life they fetch'
  )
  for (const replicaEpoch of [-1, 0, epoch - 1, epoch + 1, 2 ** 40])
    assert.equal(await fetchAs(17, { replicaState: { replicaId: 3, replicaEpoch } }), ErrorCode.NOT_LEADER_OR_FOLLOWER)
  assert.equal(await fetchAs(17, { replicaState: { replicaId: 3, replicaEpoch: epoch } }), ErrorCode.NONE)
})
