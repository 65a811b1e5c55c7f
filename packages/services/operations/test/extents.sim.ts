import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'
import { readExtents } from '../src/records/extents.ts'

test('the extent of a partition includes the records above its high watermark', () =>
  withCluster({ brokerCount: 2 }, async (cluster) => {
    const { admin } = cluster
    await admin.createTopics([{ name: 'orders', replicasAssignments: { 0: [1, 2] } }])
    await cluster.kafka.producer().send('orders', { value: 'replicated' })
    cluster.sim.node('broker-2').suspend()
    await cluster.kafka.producer({ acks: 1 }).send('orders', { value: 'only on the leader' })

    const topic = { name: 'orders', partitions: [{ partition: 0, leader: { id: 1 } }] }
    const [{ start, end }] = await readExtents({ admin }, topic, { withSizes: false })
    const committed = await admin.listOffsets([{ topic: 'orders', partition: 0, spec: 'latest' }])
    const highWatermark = committed.get('orders-0')?.offset
    assert.deepEqual({ start, highWatermark, end }, { start: 0, highWatermark: 1, end: 2 })
    cluster.sim.node('broker-2').resume()
  }))
