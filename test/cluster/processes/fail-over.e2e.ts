// A Java producer with acks=all writes to a cluster of three processes, while leaders and the active controller are
// killed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Admin, Kafka } from '@odradek/client'
import { shortBrokerSessions } from '../../support/brokers.ts'
import { ProcessCluster } from '../../support/cluster.ts'
import { SequenceLoad } from '../../support/sequence-load.ts'
import { compiledJava, toolchain } from '../../support/toolchains.ts'

test('leaders and the active controller are killed under an acks=all load, and no record is lost', {
  timeout: 300_000
}, async (t) => {
  const writer = toolchain(t, 'Java with Maven', () => compiledJava('SequenceWriter'))
  if (writer === undefined) return
  await using cluster = await ProcessCluster.start([{}, {}, {}], shortBrokerSessions)
  const { bootstrapServers } = cluster
  await using kafka = new Kafka({ brokers: bootstrapServers.split(',') })
  const admin = kafka.admin()
  await admin.createTopics([{ name: 'sequence', numPartitions: 3, replicationFactor: 3 }])
  const load = new SequenceLoad(writer, {
    bootstrapServers,
    topic: 'sequence',
    partitions: 3,
    describe: () => cluster.output()
  })
  try {
    await load.progress(10_000)
    for (const victim of [await leaderOf(admin, 'sequence'), await activeController(admin)]) {
      await cluster.kill(victim)
      await load.progress(10_000)
      await cluster.startNode(victim)
      await load.progress(10_000)
    }
    assert.ok((await load.finish()) > 50_000)
  } finally {
    load.kill()
  }
})

async function leaderOf(admin: Admin, topic: string): Promise<number> {
  const { partitions } = (await admin.describeTopics([topic])).get(topic) ?? assert.fail(`no topic ${topic}`)
  return partitions[0].leader?.id ?? assert.fail(`${topic}-0 has no leader`)
}

async function activeController(admin: Admin): Promise<number> {
  return (await admin.describeMetadataQuorum()).leaderId
}
