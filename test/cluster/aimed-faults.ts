// Faults at the moments when replication is most fragile: a leader has just been elected, or the in-sync replicas have
// just changed. Faults at random times seldom hit these few milliseconds.
import { type FaultKind, type PlannedFault, scheduleFaults } from '@odradek/testkit'
import type { FaultBudget } from './fault-budget.ts'
import type { Registration } from './log-oracle.ts'
import { hostOf, type SimCluster, TOPIC } from './sim-cluster.ts'

type Blow = Pick<PlannedFault, 'kind' | 'node' | 'other'> & { readonly afterMs?: number }

const OF_ONE_NODE: readonly FaultKind[] = ['kill', 'power-loss', 'suspend', 'disk-stall']

/**
 * Strikes partition 0 at once, and then after changes of its state, `count` times in all or until the cluster is
 * healed.
 */
export function aimFaults(cluster: SimCluster, budget: FaultBudget, count: number): void {
  const { sim } = cluster
  const random = sim.prng.fork('aimed faults')
  const voters = cluster.controller === undefined ? [1, 2, 3].map(hostOf) : [cluster.controller.node.name]

  const blowsAt = ({ leader, replicas, isr }: Registration, before: Registration): Blow[] => {
    const node = hostOf(leader < 0 ? random.pick(replicas) : leader)
    const followers = replicas.map(hostOf).filter((name) => name !== node)
    const joined = isr.find((id) => id !== leader && !before.isr.includes(id))
    const follower = joined === undefined ? random.pick(followers) : hostOf(joined)
    const cutFrom = (others: readonly string[]): Blow[] =>
      others.map((other) => ({ kind: 'cut', node: other, other: node }))
    return random.pick<Blow[]>([
      [{ kind: random.pick(OF_ONE_NODE), node }],
      [{ kind: random.pick(OF_ONE_NODE), node: follower }],
      cutFrom([follower]),
      cutFrom(followers),
      // The next leader may have fewer records than another in-sync replica.
      [
        { kind: 'cut', node, other: follower },
        { kind: 'kill', node, afterMs: random.below(600) }
      ],
      // The only replica that is back in time has lost records.
      [{ kind: 'power-loss', node }, ...followers.map((name) => ({ kind: 'suspend' as const, node: name }))],
      // The leader misses the controller's decisions, and goes on with its old state.
      cutFrom(voters),
      cutFrom([...voters, follower])
    ])
  }

  let seen = cluster.registration()
  let left = count
  const strike = (before: Registration): void => {
    left--
    const atMs = sim.nowMs + random.pick([0, 0, random.below(20), random.below(1_000)])
    const durationMs = random.pick([100, 1_200, 2_500, 4_500])
    const plan = blowsAt(seen, before).map(({ afterMs = 0, ...blow }) => ({
      ...blow,
      atMs: atMs + afterMs,
      durationMs
    }))
    const isAllowed = (fault: PlannedFault): boolean => !cluster.isHealed && budget.allows(fault)
    scheduleFaults(sim, plan, (node) => cluster.serverOf(node).boot(), isAllowed)
  }
  strike(seen)
  sim.addInvariant('aimed faults', () => {
    if (left === 0 || cluster.image.topic(TOPIC) === undefined || cluster.registration() === seen) return
    const before = seen
    seen = cluster.registration()
    if (random.below(4) > 0) strike(before)
  })
}
