// Consume, transform, produce in transactions in a cluster of three brokers, where the coordinators of transactions and
// groups and the leaders of partitions are killed, cut off and suspended in mid-transaction: each record is copied
// once, a transaction is visible completely or not at all, and none stays open. Beside it runs a service whose own
// calls fail (loads/cancelling.ts).
import assert from 'node:assert/strict'
import { Kafka } from '@odradek/client'
import { drawFaultPlan, type FaultKind, scheduleFaults, sweepSeeds } from '@odradek/testkit'
import { readLog } from '@odradek/testkit/delivery'
import type { Simulation } from '@odradek/world/sim'
import { COPIER_SETTINGS, Copiers, type CopyPlace } from '../../packages/libraries/client/test/support/copiers.ts'
import { CancellingService } from './loads/cancelling.ts'
import { operate, operationOf } from './operator.ts'
import { hostOf, PORT, SimCluster } from './sim-cluster.ts'

const FAULTS_MS = 25_000
const PARTITIONS = 3

const SETTINGS = {
  ...COPIER_SETTINGS,
  'offsets.topic.num.partitions': '3',
  'offsets.topic.replication.factor': '3',
  'transaction.state.log.replication.factor': '3',
  'min.insync.replicas': '2',
  'group.min.session.timeout.ms': '1000'
}

function placeOf(cluster: SimCluster): CopyPlace {
  const { sim, brokers } = cluster
  const kafka: CopyPlace['kafka'] = (node) =>
    new Kafka({
      brokers: brokers.map(({ id }) => `${hostOf(id)}:${PORT}`),
      world: node.world,
      requestTimeoutMs: 3_000,
      reconnectBackoffMaxMs: 500,
      retryBackoffMaxMs: 500
    })
  const leaderOf = (topic: string, partition: number): number => cluster.image.partition(topic, partition)?.leader ?? -1
  return {
    sim,
    kafka,
    async createTopics(...names) {
      const client = kafka(sim.node('admin'))
      const topics = names.map((name) => ({ name, numPartitions: PARTITIONS, replicationFactor: 3 }))
      await sim.complete(client.admin().createTopics(topics))
      await sim.complete(client.close())
    },
    async readCommitted(topic) {
      const { world } = sim.node('reader')
      const read = async (partition: number) => {
        const leader = leaderOf(topic, partition)
        return readLog({
          world,
          host: hostOf(leader),
          port: PORT,
          topic,
          partitions: [partition],
          isReadCommitted: true
        })
      }
      const records = []
      for (let partition = 0; partition < PARTITIONS; partition++)
        records.push(...(await sim.complete(read(partition))))
      return records
    },
    openTransactions(topics) {
      const partitions = topics.flatMap((topic) => Array.from({ length: PARTITIONS }, (_, index) => ({ topic, index })))
      const isOpen = ({ topic, index }: { topic: string; index: number }): boolean => {
        const log = brokers[leaderOf(topic, index) - 1]?.server?.replicas.get(topic, index)?.log
        assert.ok(log !== undefined, `${topic}-${index} has a leader`)
        return log.lastStableOffset !== log.highWatermark
      }
      return partitions.filter(isOpen).map(({ topic, index }) => `${topic}-${index}`)
    }
  }
}

async function copyAmongFaults(
  sim: Simulation,
  groupProtocol: 'classic' | 'consumer',
  kinds: readonly FaultKind[]
): Promise<void> {
  const operation = operationOf(Number(sim.seed))
  // Before transaction.version 2 a producer keeps its epoch and adds partitions itself, as librdkafka always does.
  const keepsEpochs = Number(sim.seed) % 2 === 0
  const cluster = await SimCluster.start(sim, {
    ...operation.cluster,
    releaseVersion: keepsEpochs && groupProtocol === 'classic' ? '3.9' : undefined,
    settings: { ...operation.cluster.settings, ...SETTINGS }
  })
  const copiers = new Copiers(placeOf(cluster), groupProtocol)
  const service = new CancellingService(placeOf(cluster))
  await service.start(FAULTS_MS)
  await copiers.start()
  await sim.advance(500)
  const nodes = cluster.brokers.map(({ node }) => node.name)
  const plan = drawFaultPlan({
    seed: sim.seed,
    nodes,
    kinds,
    untilMs: FAULTS_MS,
    meanIntervalMs: 8_000,
    maxDurationMs: 8_000
  })
  const soon = plan.map((fault) => ({ ...fault, atMs: fault.atMs + sim.nowMs }))
  scheduleFaults(sim, soon, (node) => cluster.serverOf(node).boot())
  operate(cluster, operation)
  copiers.upset()
  await sim.advance(FAULTS_MS + 10_000)
  cluster.heal()
  await cluster.settle()
  await copiers.finish()
  await service.finish()
}

sweepSeeds(
  'records are copied exactly once over three brokers that are killed, in a group of the classic protocol',
  { seeds: 2 },
  (sim) => copyAmongFaults(sim, 'classic', ['kill'])
)

sweepSeeds(
  'records are copied exactly once over three brokers with faults, in a group of the consumer protocol',
  { seeds: 3 },
  (sim) => copyAmongFaults(sim, 'consumer', ['kill', 'suspend', 'partition', 'cut', 'reset'])
)
