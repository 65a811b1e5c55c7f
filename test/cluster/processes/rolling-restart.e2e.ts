// Under load every node is restarted in turn, one joins and one leaves. No record of a Java producer with acks=all
// fails or is lost.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Admin, Kafka } from '@odradek/client'
import { ProcessCluster } from '../../support/cluster.ts'
import { SequenceLoad } from '../../support/sequence-load.ts'
import { compiledJava, toolchain } from '../../support/toolchains.ts'

const TOPIC = 'sequence'

test('nodes are restarted one after the other, and brokers join and leave', { timeout: 400_000 }, async (t) => {
  const writer = toolchain(t, 'Java with Maven', () => compiledJava('SequenceWriter'))
  if (writer === undefined) return
  await using cluster = await ProcessCluster.start([{}, {}, {}])
  const { bootstrapServers } = cluster
  await using kafka = new Kafka({ brokers: bootstrapServers.split(',') })
  const admin = kafka.admin()
  await admin.createTopics([{ name: TOPIC, numPartitions: 3, replicationFactor: 3 }])
  const load = new SequenceLoad(writer, {
    bootstrapServers,
    topic: TOPIC,
    partitions: 3,
    describe: () => cluster.output()
  })
  try {
    await load.progress(10_000)
    for (const id of [1, 2, 3]) {
      assert.equal(await cluster.stop(id), 0)
      await load.progress(5_000)
      await cluster.startNode(id)
      await untilInSync(admin, (isr) => isr.length === 3)
    }

    await cluster.addNode(4, { roles: 'broker' })
    await admin.alterPartitionReassignments(
      [0, 1, 2].map((partition) => ({ topic: TOPIC, partition, targetReplicas: [4, 2, 3] }))
    )
    await untilInSync(admin, (isr) => isr.join() === '2,3,4')
    assert.equal(await cluster.stop(1), 0)
    await admin.unregisterBroker(1)
    await load.progress(5_000)
    assert.deepEqual((await admin.describeCluster()).nodes.map(({ id }) => id).sort(), [2, 3, 4])
    assert.ok((await load.finish()) > 30_000)
  } finally {
    load.kill()
  }
})

/** Waits until the in-sync replicas of every partition of the topic are as wanted. */
async function untilInSync(admin: Admin, isWanted: (isr: readonly number[]) => boolean): Promise<void> {
  const deadline = performance.now() + 60_000
  for (;;) {
    const partitions = (await admin.describeTopics([TOPIC])).get(TOPIC)?.partitions ?? []
    const isrs = partitions.map(({ isr }) => isr.map(({ id }) => id).sort())
    if (isrs.length > 0 && isrs.every(isWanted)) return
    assert.ok(performance.now() < deadline, `in-sync replicas stay ${JSON.stringify(isrs)}`)
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
}
