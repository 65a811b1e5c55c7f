// Brokers that learn of a change seconds after the controller has made it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { Kafka } from '../../src/index.ts'

const TWO_BROKERS = { brokerCount: 2 }
const TOPIC = { name: 't', replicasAssignments: { 0: [1], 1: [1] } }

/** The number of partitions of `t` that the second broker knows, to which `metadataDelayMs` applies. */
async function countPartitions({ sim, brokers }: SimulatedCluster): Promise<number> {
  sim.network.partition('stranger', 'broker-1')
  await using kafka = new Kafka({ brokers: brokers[1], world: sim.node('stranger').world })
  return (await kafka.consumer({ allowAutoCreateTopics: false }).partitionsFor('t')).length
}

test('every broker knows a topic after createTopics', () =>
  withCluster(TWO_BROKERS, async (cluster) => {
    cluster.metadataDelayMs = 7_000

    const created = await cluster.admin.createTopics([TOPIC])
    assert.equal(created.get('t')?.isNew, true)
    assert.equal(await countPartitions(cluster), 2)
  }))

test('every broker knows a topic after createTopics, although another client has just created it', () =>
  withCluster(TWO_BROKERS, async (cluster) => {
    cluster.metadataDelayMs = 7_000
    const other = cluster.connect(cluster.machine('other').world).admin()
    void other.createTopics([TOPIC]).then()
    await cluster.sleep(1_000)

    const created = await cluster.admin.createTopics([TOPIC], { ifNotExists: true })
    assert.equal(created.get('t')?.isNew, false)
    assert.equal(created.get('t')?.numPartitions, 2)
    assert.equal(await countPartitions(cluster), 2)
  }))

test('a broker that stays behind delays createTopics until its timeout, but does not fail it', () =>
  withCluster(TWO_BROKERS, async (cluster) => {
    cluster.metadataDelayMs = 600_000
    const startMs = cluster.sim.nowMs

    await cluster.admin.createTopics([TOPIC], { timeoutMs: 10_000 })
    assert.equal(Math.round((cluster.sim.nowMs - startMs) / 1000), 10)
  }))

test('a broker that hangs delays createTopics, but does not fail it', () =>
  withCluster(TWO_BROKERS, async (cluster) => {
    const { sim, servers } = cluster
    cluster.metadataDelayMs = 600_000
    const startMs = sim.nowMs
    const creating = cluster.admin.createTopics([TOPIC], { timeoutMs: 10_000 }).then()

    await cluster.until(() => servers.get(1)?.image.topic('t'))
    sim.node('broker-2').suspend()
    await creating
    assert.ok(sim.nowMs - startMs < 8_000, `${sim.nowMs - startMs} ms`)
  }))

test('every broker knows the new partitions after createPartitions', () =>
  withCluster(TWO_BROKERS, async (cluster) => {
    await cluster.admin.createTopics([TOPIC])
    cluster.metadataDelayMs = 3_000

    await cluster.admin.createPartitions({ t: { totalCount: 3, assignments: [[1]] } })
    assert.equal(await countPartitions(cluster), 3)
  }))
