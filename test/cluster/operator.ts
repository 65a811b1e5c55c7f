// The daily work on a cluster, done while faults happen: replicas move, moves are cancelled, preferred leaders are
// elected, and nodes are restarted. Each seed draws its own kinds of work and the shape of its cluster.
import { createPrng, type Prng } from '@odradek/base'
import { AlterPartitionReassignmentsRequest, ElectLeadersRequest } from '@odradek/protocol'
import type { ClusterOptions, SimCluster, SimServer } from './sim-cluster.ts'

const TASKS = ['move', 'cancel', 'elect', 'restart'] as const
type Task = (typeof TASKS)[number]

export interface Operation {
  readonly tasks: readonly Task[]
  readonly cluster: Required<Pick<ClusterOptions, 'brokers' | 'replicationFactor' | 'isCombined' | 'settings'>>
  /** The hosts of all nodes. */
  readonly nodes: readonly string[]
}

/** The metadata log is so short that nodes which were away need a snapshot. */
const SHORT_METADATA_LOG = {
  'metadata.log.max.record.bytes.between.snapshots': '400',
  'metadata.max.retention.bytes': '1',
  'metadata.log.segment.ms': '1000'
}

/** Segments and checkpoints are written within the seconds of a seed. */
const BUSY_LOGS = {
  'log.roll.ms': '700',
  'log.initial.task.delay.ms': '0',
  'log.flush.offset.checkpoint.interval.ms': '1500',
  'replica.high.watermark.checkpoint.interval.ms': '1500'
}

export function operationOf(seed: number): Operation {
  const random = createPrng(seed).fork('operation')
  const tasks = random.below(2) === 0 ? [] : TASKS.filter(() => random.below(3) > 0)
  const brokers = tasks.includes('move') ? 4 : 3
  const isCombined = random.below(2) === 0
  const settings = { ...(random.below(3) === 0 ? SHORT_METADATA_LOG : {}), ...(random.below(3) === 0 ? BUSY_LOGS : {}) }
  const nodes = [
    ...Array.from({ length: brokers }, (_, index) => `broker${index + 1}`),
    ...(isCombined ? [] : ['controller'])
  ]
  return { tasks, nodes, cluster: { brokers, replicationFactor: 3, isCombined, settings } }
}

/** Does the tasks at random times until the cluster is healed. */
export function operate(cluster: SimCluster, { tasks }: Operation): void {
  if (tasks.length === 0) return
  const random = cluster.sim.prng.fork('operator')
  const pauseMaxMs = random.pick([400, 3_000])
  const next = (): void => {
    if (cluster.isHealed) return
    const server = random.pick(cluster.servers)
    if (server.isUp) perform(cluster, random.pick(tasks), server, random)
    cluster.sim.at(random.below(pauseMaxMs), 'operator', next)
  }
  next()
}

/** Responses are ignored, because any request may fail among faults. The oracles check the effects. */
function perform(cluster: SimCluster, task: Task, at: SimServer, random: Prng): void {
  const timeoutMs = 2_000
  if (task === 'restart') {
    if (cluster.servers.filter(({ isUp }) => !isUp).length < 2)
      at.restartCleanly(random.below(random.pick([50, 3_000])))
  } else if (task === 'elect') {
    void at.server?.callController(
      'electLeaders',
      ElectLeadersRequest.create({ electionType: 0, topicPartitions: null, timeoutMs })
    )
  } else {
    const { name, partitions } = random.pick([...cluster.image.topics()])
    const ids = cluster.brokers.map(({ id }) => id)
    const replicas = task === 'cancel' ? null : [1, 2, 3].flatMap(() => ids.splice(random.below(ids.length), 1))
    const topics = [{ name, partitions: [{ partitionIndex: random.below(partitions.size), replicas }] }]
    void at.server?.callController(
      'alterPartitionReassignments',
      AlterPartitionReassignmentsRequest.create({ topics, timeoutMs })
    )
  }
}
