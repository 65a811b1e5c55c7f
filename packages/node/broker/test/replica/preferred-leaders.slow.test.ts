import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CreateTopicsRequest, CreateTopicsResponse } from '@odradek/protocol'
import { TestCluster } from '../support/test-cluster.ts'

test('a broker that comes back leads its preferred partitions again, after the configured interval', {
  timeout: 60_000
}, async () => {
  await using cluster = await TestCluster.start(['controller', 'broker', 'broker'], {
    'leader.imbalance.check.interval.seconds': '1'
  })
  const client = await cluster.connect(3)
  const topics = [
    { name: 'led', numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds: [2, 3] }] }
  ]
  assert.equal(
    (await client.call(CreateTopicsRequest, CreateTopicsResponse, 7, { timeoutMs: 30_000, topics })).topics[0]
      .errorCode,
    0
  )
  const untilLedBy = async (id: number): Promise<void> => {
    while (cluster.nodes.get(3)?.server.image.topic('led')?.partitions.get(0)?.leader !== id)
      await new Promise((resolve) => setTimeout(resolve, 10))
  }
  await untilLedBy(2)
  await cluster.stopNode(2)
  await untilLedBy(3)
  await cluster.startNode(2)
  await untilLedBy(2)
})
