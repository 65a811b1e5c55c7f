// A leader resigns while an acks=1 write waits for its disk.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'

test('a producer retries an acks=1 write that was not in the log when its leader resigned', () =>
  withCluster({ brokerCount: 2 }, async (cluster) => {
    const { admin, kafka, sim } = cluster
    const partition = { topic: 't', partition: 0 }
    await admin.createTopics([{ name: 't', replicasAssignments: { 0: [2, 1] } }])
    await admin.alterPartitionReassignments([{ ...partition, targetReplicas: [1, 2] }])
    const producer = kafka.producer({ acks: 1, enableIdempotence: false })
    await producer.send('t', { value: 'first' })
    await cluster.sleep(1000)

    sim.node('broker-2').storage.stall(2000, '/data/t-0')
    const sending = producer.send('t', { value: 'second' })
    await cluster.sleep(100)
    await admin.electLeaders('PREFERRED', [partition])
    await sending

    await cluster.sleep(4000)
    assert.deepEqual(await cluster.values('t'), ['first', 'second'])
  }))
