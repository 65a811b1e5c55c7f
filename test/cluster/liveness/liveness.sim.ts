// X3: clients keep working while a fault lasts. After random faults, a core with a quorum and enough in-sync replicas
// is healthy, and the faults of the remaining node never end. The log oracles run throughout. Nodes and clients have
// their default timeouts. A seed runs one workload, which keeps it cheap.
import { drawFaultPlan, type FaultKind, scheduleFaults, sweepSeeds } from '@odradek/testkit'
import { FaultBudget } from '../fault-budget.ts'
import type { SimCluster } from '../sim-cluster.ts'
import { startCluster } from './cluster.ts'
import { assertResumes, startWorkload, sweepTarget } from './progress.ts'
import { CLIENT_HOST, WORKLOADS } from './workloads.ts'

/** A request to a host that has rebooted waits for its timeout of 30 s. A failover of 15 s may follow. */
const BOUND_MS = 45_000
/** Three nodes without a reboot need only one failover, so no request may run into its timeout. */
const SINGLE_FAILOVER_MS = 25_000
const FAULTS: readonly FaultKind[] = [
  'kill',
  'power-loss',
  'suspend',
  'partition',
  'cut',
  'clog',
  'reset',
  'disk-stall'
]
const FAULTS_MS = 3000
async function runRandomFaults(cluster: SimCluster): Promise<{ hasRebooted: boolean }> {
  const { sim } = cluster
  const plan = drawFaultPlan({
    seed: sim.seed,
    nodes: cluster.brokers.map(({ node }) => node.name),
    peers: [CLIENT_HOST],
    kinds: FAULTS.filter(() => sim.prng.chance(0.4)),
    untilMs: FAULTS_MS,
    meanIntervalMs: FAULTS_MS,
    maxDurationMs: FAULTS_MS
  })
  const budget = new FaultBudget(cluster, 1)
  scheduleFaults(
    sim,
    plan.map((fault) => ({ ...fault, atMs: fault.atMs + sim.nowMs })),
    (node) => cluster.serverOf(node).boot(),
    (fault) => budget.allows(fault)
  )
  await sim.advance(Math.max(0, ...plan.map(({ atMs, durationMs }) => atMs + durationMs)) + 1)
  return { hasRebooted: plan.some(({ kind }) => kind === 'power-loss') }
}

/** Waits only until the core is in sync, so the other node and the clients may still be recovering. */
async function beginPermanentFaults(cluster: SimCluster): Promise<string> {
  const { sim } = cluster
  const { prng, network } = sim
  const { node } = prng.pick(cluster.brokers)
  const core = cluster.brokers.filter((broker) => broker.node !== node)
  const isCoreInSync = (): boolean =>
    [...cluster.image.topics()].every(({ partitions }) =>
      [...partitions].every(({ isr, replicas }) =>
        core.every(({ id, isUp }) => isUp && (isr.includes(id) || !replicas.includes(id)))
      )
    )
  await sim.run({ until: isCoreInSync, maxVirtualMs: 60_000 })

  const kind = prng.pick(['kill', 'power-loss', 'suspend', 'cut off', 'links', 'links', 'links'] as const)
  if (kind === 'suspend') node.suspend()
  if (kind === 'kill' || kind === 'power-loss') node.crash(kind)
  if (kind !== 'cut off' && kind !== 'links') return `${kind} of ${node.name}`

  const hosts = core.map((broker) => broker.node.name)
  const certain = prng.pick(hosts)
  const others = kind === 'links' ? hosts.filter((host) => host === certain || prng.chance(0.3)) : hosts
  // A client that cannot reach a working member of the cluster has no guarantee.
  if (kind === 'cut off' && prng.chance(0.3)) others.push(CLIENT_HOST)
  const cuts = others.map((other) => ({ other, direction: prng.pick(['to', 'from', 'to and from']) }))
  for (const { other, direction } of cuts) {
    if (direction !== 'from') network.cut(node.name, other)
    if (direction !== 'to') network.cut(other, node.name)
  }
  return `cutting ${node.name} ${cuts.map(({ other, direction }) => `${direction} ${other}`).join(', ')}`
}

sweepSeeds('every workload resumes while the faults outside a healthy core last', { seeds: 7 }, async (sim, seed) => {
  const name = WORKLOADS[seed % WORKLOADS.length]
  const cluster = await startCluster(sim, sim.prng.pick([3, 3, 4]))
  const workload = await startWorkload(cluster, name)
  const { hasRebooted } = await runRandomFaults(cluster)
  const boundMs = hasRebooted || cluster.brokers.length > 3 ? BOUND_MS : SINGLE_FAILOVER_MS
  const fault = await beginPermanentFaults(cluster)
  sim.node(CLIENT_HOST).world.logger.log('INFO', 'liveness', `Permanent fault: ${fault}`)
  await assertResumes(sim, workload, boundMs, `after ${fault}, the ${name} workload`)
})

sweepTarget('a vanished host', 1)
sweepTarget('a broken link to the controller', 2)
