// All kinds of clients with a cluster whose brokers crash, stall and are isolated: groups, share groups, compaction,
// deleted records, recreated topics. Each load checks its own guarantees (loads/).
import { createPrng } from '@odradek/base'
import { drawFaultPlan, type FaultKind, type PlannedFault, scheduleFaults, sweepSeeds } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { FaultBudget } from './fault-budget.ts'
import { drawCpuCost } from './leadership/scenario.ts'
import { type LoadName, loadSettings, loads } from './loads/all.ts'
import type { Load } from './loads/clients.ts'
import { SimClients } from './loads/sim-clients.ts'
import { operate, operationOf } from './operator.ts'
import { SimCluster } from './sim-cluster.ts'

const FAULTS: readonly FaultKind[] = [
  'kill',
  'power-loss',
  'suspend',
  'partition',
  'cut',
  'clog',
  'reset',
  'silent-drop',
  'disk-stall'
]

const clientsOf: Readonly<Record<LoadName, readonly string[]>> = {
  Delivering: ['shop1', 'shop2'],
  Grouping: ['worker1', 'worker2', 'worker3'],
  Sharing: ['sharer1', 'sharer2'],
  Compacting: ['changer'],
  Deleting: ['sender', 'deleter'],
  Recreating: ['maker'],
  Reminding: ['caller1', 'caller2', 'listener']
}

function faultsOf(seed: number, name: LoadName): PlannedFault[] {
  const random = createPrng(seed).fork('menu')
  return drawFaultPlan({
    seed,
    nodes: operationOf(seed).nodes,
    peers: clientsOf[name],
    kinds: FAULTS.filter(() => random.below(2) === 0),
    untilMs: random.pick([5_000, 12_000]),
    meanIntervalMs: random.pick([1_500, 4_000]),
    maxDurationMs: random.pick([1_000, 8_000])
  })
}

async function serve(sim: Simulation, name: LoadName, faults: readonly PlannedFault[]): Promise<void> {
  const operation = operationOf(Number(sim.seed))
  const cluster = await SimCluster.start(sim, {
    ...operation.cluster,
    topicConfigs: { 'min.insync.replicas': '2' },
    settings: { ...operation.cluster.settings, ...loadSettings }
  })
  const cpuCost = drawCpuCost(sim.prng.fork('cpu cost'))
  for (const { node } of cluster.servers) node.cpuCost = cpuCost
  const clients = new SimClients(cluster)
  const load: Load = new loads[name](clients)
  await load.prepare()
  load.start()
  operate(cluster, operation)
  const startMs = sim.nowMs
  const budget = new FaultBudget(cluster, 1)
  scheduleFaults(
    sim,
    faults.map((fault) => ({ ...fault, atMs: fault.atMs + startMs })),
    (node) => cluster.serverOf(node).boot(),
    (fault) => budget.allows(fault)
  )
  await sim.advance(Math.max(3_000, ...faults.map(({ atMs, durationMs }) => atMs + Math.min(durationMs, 5_000))))
  cluster.heal()
  clients.isOver = true
  await load.finish()
}

for (const name of Object.keys(loads) as LoadName[]) {
  sweepSeeds(
    `a cluster serves its clients through faults: ${name}`,
    { seeds: 1, faults: (seed) => faultsOf(seed, name) },
    (sim, _, faults) => serve(sim, name, faults)
  )
}
