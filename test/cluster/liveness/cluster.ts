// A cluster with three voters and the default timeouts, which SimCluster otherwise shortens.
import type { Simulation } from '@odradek/world/sim'
import { SimCluster, type SimServer } from '../sim-cluster.ts'

export const PARTITIONS = [0, 1, 2]
const SETTINGS = {
  'broker.session.timeout.ms': '9000',
  'broker.heartbeat.interval.ms': '2000',
  'replica.lag.time.max.ms': '30000',
  'min.insync.replicas': '2',
  'default.replication.factor': '3',
  'group.initial.rebalance.delay.ms': '0',
  'offsets.topic.num.partitions': '2',
  'transaction.state.log.num.partitions': '2',
  'share.coordinator.state.topic.num.partitions': '2'
}

export function startCluster(sim: Simulation, brokers: number): Promise<SimCluster> {
  return SimCluster.start(sim, {
    brokers,
    isCombined: true,
    partitions: PARTITIONS.length,
    replicationFactor: 3,
    topicConfigs: { 'min.insync.replicas': '2' },
    settings: SETTINGS
  })
}

export function findRoles({ brokers }: SimCluster): Record<'controller' | 'standby' | 'other', SimServer> {
  const at = brokers.findIndex(({ isUp, server }) => isUp && server?.metadata.isLeader && !server.metadata.isIsolated)
  return { controller: brokers[at], standby: brokers[(at + 1) % 3], other: brokers[(at + 2) % 3] }
}
