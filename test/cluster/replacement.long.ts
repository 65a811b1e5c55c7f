// A cluster of Apache Kafka becomes one of Odradek node by node, and then one of Apache Kafka again, while a Java
// producer writes with acks=all. On the way each program leads partitions and the quorum for the other one. It takes
// minutes, so `npm test` leaves it out: node test/cluster/replacement.long.ts
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Admin, Kafka } from '@odradek/client'
import { eventually } from '../client/eventually.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { SequenceLoad } from '../support/sequence-load.ts'
import { compiledJava, toolchain } from '../support/toolchains.ts'

const TOPIC = 'sequence'
const IDS = [1, 2, 3]
const STEP_MS = 90_000

test('the nodes of an Apache Kafka cluster are replaced under load, and switched back', {
  timeout: 600_000
}, async (t) => {
  const writer = toolchain(t, 'Java with Maven', () => compiledJava('SequenceWriter'))
  if (writer === undefined) return
  await using cluster = await ProcessCluster.start(IDS.map(() => ({ kind: 'apache' })))
  const { bootstrapServers } = cluster
  await using kafka = new Kafka({ brokers: bootstrapServers })
  const admin = kafka.admin()
  await admin.createTopics([{ name: TOPIC, replicasAssignments: { 0: [1, 2, 3], 1: [2, 3, 1], 2: [3, 1, 2] } }])
  const load = new SequenceLoad(writer, {
    bootstrapServers,
    topic: TOPIC,
    partitions: 3,
    describe: () => cluster.output()
  })
  try {
    let offset = 0
    await load.progress(5_000)
    await commit(admin, offset)
    for (const kind of ['odradek', 'apache'] as const) {
      for (const id of IDS) {
        await cluster.replace(id, kind)
        await untilEachLeads(admin)
        await load.progress(10_000)
        const committed = await eventually(() => admin.listConsumerGroupOffsets(['readers']), STEP_MS)
        assert.equal(
          committed.get('readers')?.offsets.get(`${TOPIC}-0`)?.offset,
          offset,
          `the offset of a group after node ${id} became ${kind}`
        )
        await commit(admin, ++offset)
      }
    }
    t.diagnostic(`${await load.finish()} records`)
  } catch (error) {
    throw new Error(`${(error as Error).message}\n${cluster.output()}`, { cause: error })
  } finally {
    load.kill()
  }
})

async function commit(admin: Admin, offset: number): Promise<void> {
  await eventually(() => admin.alterConsumerGroupOffsets('readers', [{ topic: TOPIC, partition: 0, offset }]), STEP_MS)
}

/** Waits until all replicas of all topics are in sync, and each node leads one partition of the load. */
function untilEachLeads(admin: Admin): Promise<void> {
  return eventually(async () => {
    await admin
      .electLeaders(
        'PREFERRED',
        IDS.map((id) => ({ topic: TOPIC, partition: id - 1 }))
      )
      .outcomes()
    const topics = await admin.describeTopics([TOPIC, '__consumer_offsets'])
    for (const { partitions } of topics.values()) for (const { isr } of partitions) assert.equal(isr.length, 3)
    assert.deepEqual(
      topics.get(TOPIC)?.partitions.map(({ leader }) => leader?.id),
      IDS
    )
  }, STEP_MS)
}
