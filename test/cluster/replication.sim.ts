// Three brokers replicate under the faults that a seed has drawn. Records acknowledged with acks=all are there
// afterwards, once and in order; the replicas are the same batch for batch; records that a leader has once shown as
// committed stay (log-oracle.ts checks after every event).
import assert from 'node:assert/strict'
import { createPrng } from '@odradek/base'
import { drawFaultPlan, type FaultKind, type PlannedFault, scheduleFaults, sweepSeeds } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { aimFaults } from './aimed-faults.ts'
import { DISASTER_SETTINGS, DISASTERS, type Disaster, strike } from './disasters.ts'
import { FaultBudget } from './fault-budget.ts'
import { type Operation, operate, operationOf } from './operator.ts'
import { SimCluster } from './sim-cluster.ts'
import { CarelessProducer, Producer, Reader } from './workload.ts'
import { useZeroCopy } from './zero-copy.ts'

const FAULTS: readonly FaultKind[] = [
  'kill',
  'power-loss',
  'suspend',
  'partition',
  'cut',
  'clog',
  'reset',
  'silent-drop',
  'disk-stall',
  'disk-full',
  'clock-jump'
]

/** The topic and the faults of a seed. */
interface Menu {
  readonly partitions: number
  readonly minInsyncReplicas: number
  readonly operation: Operation
  /** Records are acknowledged when they are on disk, so that any number of machines may lose their power. */
  readonly isSynced: boolean
  /** Other clients write with acks=1, to any broker that considers itself the leader. */
  readonly hasCareless: boolean
  /** The largest difference between the clocks. */
  readonly drift: number
  /** The lag after which a replica leaves the ISR. */
  readonly lagMaxMs: number
  /** A small limit makes followers catch up in many steps. */
  readonly fetchBytesMax: number
  /** The number of faults that follow changes of the leader or the in-sync replicas. */
  readonly aimed: number
  readonly faults: readonly PlannedFault[]
  /** These follow the other faults, while the clients continue. */
  readonly disasters?: readonly Disaster[]
  readonly hasZeroCopy?: boolean
}

function menuOf(seed: number): Menu {
  const random = createPrng(seed).fork('menu')
  const partitions = random.pick([1, 1, 2])
  const operation = operationOf(seed)
  const kinds = FAULTS.filter(() => random.below(5) < 2)
  const clients = Array.from({ length: partitions }, (_, index) => [`producer${index}`, `reader${index}`]).flat()
  const faults = drawFaultPlan({
    seed,
    nodes: operation.nodes,
    peers: clients,
    kinds,
    untilMs: random.pick([2_000, 5_000, 10_000]),
    meanIntervalMs: random.pick([700, 2_000, 6_000]),
    maxDurationMs: random.pick([1_000, 5_000, 12_000])
  })
  return {
    partitions,
    operation,
    faults,
    minInsyncReplicas: random.pick([1, 2, 2, 2]),
    isSynced: random.below(3) === 0,
    hasCareless: random.below(2) === 0,
    drift: random.pick([0, 0, 0.0002, 0.05]),
    lagMaxMs: random.pick([700, 3_000]),
    fetchBytesMax: random.pick([1, 1 << 20]),
    aimed: random.pick([0, 3, 8])
  }
}

/** More delays cause more reordered messages and writes. */
function conditionsOf(seed: number) {
  const random = createPrng(seed).fork('conditions')
  return {
    network: { slowChance: random.pick([0.001, 0.02, 0.1]) },
    disk: { slowChance: random.pick([0.001, 0.05]) },
    onHalt: SimCluster.onHalt
  }
}

async function replicate(
  sim: Simulation,
  { partitions, minInsyncReplicas, operation, isSynced, ...menu }: Menu
): Promise<void> {
  const cluster = await SimCluster.start(sim, {
    ...operation.cluster,
    partitions,
    topicConfigs: { 'min.insync.replicas': String(minInsyncReplicas) },
    settings: {
      ...operation.cluster.settings,
      'replica.lag.time.max.ms': String(menu.lagMaxMs),
      'replica.fetch.max.bytes': String(menu.fetchBytesMax),
      'broker.session.timeout.ms': String(Math.max(menu.lagMaxMs, 1_500)),
      'broker.heartbeat.interval.ms': '400',
      // Checks fall between a lost response and its retry.
      'producer.id.expiration.check.interval.ms': '500',
      ...(menu.disasters === undefined ? {} : DISASTER_SETTINGS),
      ...(isSynced ? { 'odradek.durability': 'sync' } : {})
    }
  })
  if (menu.hasZeroCopy) {
    useZeroCopy(cluster)
    // A node with such a load also writes on its event loop.
    for (const { node } of cluster.servers) node.storage.conditions.immediateWriteChance = 0.9
  }
  const drift = sim.prng.fork('drift')
  for (const { node } of cluster.servers) node.clockRate = 1 + (2 * drift.float() - 1) * menu.drift
  const watch = (work: Promise<void>): void => void work.catch((error: unknown) => sim.fail(error))
  let isOver = false
  const pairs = cluster.oracles.map((_, partition) => ({
    producer: new Producer(cluster, partition),
    reader: new Reader(cluster, partition)
  }))
  for (const { producer, reader } of pairs) {
    watch(producer.run(() => isOver))
    watch(reader.run(() => producer.isDone && reader.hasRead(producer.acked)))
  }
  if (menu.hasCareless) for (const { id } of cluster.brokers) watch(new CarelessProducer(cluster, id).run(() => isOver))

  operate(cluster, operation)
  const startMs = sim.nowMs
  const plan = menu.faults.map((fault) => ({ ...fault, atMs: fault.atMs + startMs }))
  const budget = new FaultBudget(cluster, isSynced ? 'any' : minInsyncReplicas - 1)
  scheduleFaults(
    sim,
    plan,
    (node) => cluster.serverOf(node).boot(),
    (fault) => budget.allows(fault)
  )
  if (menu.aimed > 0) aimFaults(cluster, budget, menu.aimed)
  await sim.advance(
    Math.max(
      1_000 + 1_500 * menu.aimed,
      ...menu.faults.map(({ atMs, durationMs }) => atMs + Math.min(durationMs, 5_000))
    )
  )
  cluster.heal()
  for (const disaster of menu.disasters ?? []) await strike(cluster, disaster, { isSynced })
  isOver = true
  await sim.run({ until: () => pairs.every(({ reader }) => reader.isDone), maxVirtualMs: 300_000 })
  await cluster.settle()
  for (const { producer, reader } of pairs) assert.deepEqual(reader.values.filter(Producer.isFrom), producer.acked)
}

sweepSeeds(
  'three replicas lose nothing through any faults',
  {
    seeds: 6,
    faults: (seed) => menuOf(seed).faults,
    simulation: conditionsOf
  },
  (sim, seed, faults) => replicate(sim, { ...menuOf(seed), faults })
)

sweepSeeds(
  'three replicas lose nothing through wiped disks and the loss of all nodes',
  { seeds: 3, simulation: conditionsOf },
  (sim, seed) => {
    const random = createPrng(seed).fork('disasters')
    const disasters = [random.pick(DISASTERS), 'blackout with a wiped disk' as const]
    const menu = menuOf(seed)
    // A disaster waits for a whole ISR. On a slow network, followers that fetch one batch at a time never stay within a
    // short lag together.
    const lagMaxMs = menu.fetchBytesMax === 1 ? 3_000 : menu.lagMaxMs
    return replicate(sim, { ...menu, lagMaxMs, minInsyncReplicas: 2, faults: [], aimed: 0, disasters })
  }
)

sweepSeeds(
  'three replicas lose nothing through any faults, with zero copy and loans',
  { seeds: 3, faults: (seed) => menuOf(seed).faults, simulation: conditionsOf },
  (sim, seed, faults) => replicate(sim, { ...menuOf(seed), faults, hasZeroCopy: true })
)
