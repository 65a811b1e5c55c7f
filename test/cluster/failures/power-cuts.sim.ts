// Acknowledged records survive the power loss of every machine that has them, wherever the durability promises it.
import assert from 'node:assert/strict'
import { AlterPartitionReassignmentsRequest } from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import { SimCluster, type SimServer, TOPIC } from '../sim-cluster.ts'
import { Producer, Reader } from '../workload.ts'

const DEFAULT = { 'odradek.single.machine.sync.enable': 'true' }
const simulation = () => ({ onHalt: SimCluster.onHalt })

/** `finish` ends the load, and checks that exactly the acknowledged records can be read. */
function startLoad(cluster: SimCluster) {
  const { sim } = cluster
  const producer = new Producer(cluster)
  let isOver = false
  producer.run(() => isOver).catch((error) => sim.fail(error))

  const finish = async (): Promise<void> => {
    isOver = true
    await sim.run({ until: () => producer.isDone, maxVirtualMs: 120_000 })
    const reader = new Reader(cluster, 0)
    reader.run(() => reader.hasRead(producer.acked)).catch((error) => sim.fail(error))
    await sim.run({ until: () => reader.isDone, maxVirtualMs: 120_000 })
    await cluster.settle()
    assert.deepEqual(reader.values, producer.acked)
  }
  const nextAck = (): Promise<unknown> => {
    const count = producer.acked.length
    return sim.run({ until: () => producer.acked.length > count, maxVirtualMs: 120_000 })
  }
  return { finish, nextAck }
}

function cutPower(servers: readonly SimServer[]): void {
  for (const { node } of servers) node.losePower()
  for (const server of servers) server.boot(server.node.restart())
}

async function reassign(cluster: SimCluster, replicas: number[]): Promise<void> {
  const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, replicas }] }]
  const request = AlterPartitionReassignmentsRequest.create({ topics, timeoutMs: 5000 })
  void cluster.brokers[0].server?.callController('alterPartitionReassignments', request)
  await cluster.sim.run({
    until: () => cluster.registration().replicas.join() === replicas.join(),
    maxVirtualMs: 60_000
  })
  await cluster.sim.advance(1000)
}

sweepSeeds('a partition syncs while it is on one machine', { seeds: 3, simulation }, async (sim) => {
  const cluster = await SimCluster.start(sim, { brokers: 2, replicationFactor: 1, settings: DEFAULT })
  const load = startLoad(cluster)
  const durabilities = () => cluster.registration().replicas.map((id) => cluster.replica(id)?.log.config.durability)

  await load.nextAck()
  cutPower(cluster.servers)
  await load.nextAck()

  await reassign(cluster, [1, 2])
  assert.deepEqual(durabilities(), ['page-cache', 'page-cache'])
  await load.nextAck()

  await reassign(cluster, [2])
  assert.deepEqual(durabilities(), ['sync'])
  await load.nextAck()
  cutPower(cluster.servers)
  await load.finish()
})
