// Measures how soon a workload resumes after a fault that never ends.
import assert from 'node:assert/strict'
import { sweepSeeds } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import type { SimCluster } from '../sim-cluster.ts'
import { findRoles, startCluster } from './cluster.ts'
import { CLIENT_HOST, WORKLOADS, Workload, type WorkloadName } from './workloads.ts'

/** A new leader withholds the jobs of earlier leaders for this long, so that running jobs keep their locks. */
const RECLAIM_MS = 3000
/** A workload has resumed once this many consecutive rounds are fast. A single round may just have missed the fault. */
const STEADY_ROUNDS = 4
const FAST_ROUND_MS = 1500

export async function startWorkload(cluster: SimCluster, name: WorkloadName): Promise<Workload> {
  const workload = new Workload(cluster, name)
  await cluster.sim.run({ until: () => workload.rounds.length >= 2, maxVirtualMs: 30_000 })
  return workload
}

/** Asserts that from `boundMs` after now, or earlier, the workload runs steadily. */
export async function assertResumes(sim: Simulation, workload: Workload, boundMs: number, what: string): Promise<void> {
  const { rounds } = workload
  const faultMs = sim.nowMs
  const isSteady = (): boolean =>
    (rounds.at(-STEADY_ROUNDS)?.startMs ?? 0) > faultMs &&
    sim.nowMs > faultMs + Math.min(boundMs, 12_000) &&
    sim.nowMs - rounds[rounds.length - 1].endMs <= workload.pauseMs &&
    rounds.slice(-STEADY_ROUNDS).every(({ startMs, endMs }) => endMs - startMs < FAST_ROUND_MS)
  while (!isSteady() && sim.nowMs < faultMs + boundMs + 60_000) await sim.advance(100)
  assert.ok(isSteady(), `X3: ${what} never resumed`)

  const isAfterStall = ({ endMs }: { endMs: number }, at: number): boolean =>
    at > 0 && endMs - rounds[at - 1].endMs >= FAST_ROUND_MS + workload.pauseMs
  const resumedMs = Math.round((rounds.findLast(isAfterStall)?.endMs ?? faultMs) - faultMs)
  assert.ok(resumedMs <= boundMs, `X3: ${what} resumed after ${resumedMs} ms`)
  await workload.checkRecords()
}

type Roles = ReturnType<typeof findRoles>
export const TARGETS: Record<string, { boundMs: number; hosts: readonly (keyof Roles)[] }> = {
  'a vanished host': { boundMs: 3000, hosts: ['standby'] },
  'a vanished controller': { boundMs: 5000, hosts: ['controller'] },
  'a broken link to the controller': { boundMs: 15_000, hosts: ['standby', 'controller'] },
  'a broken link between two brokers': { boundMs: 15_000, hosts: ['standby', 'other'] }
}

/** Seed n runs workload n. */
export function sweepTarget(fault: string, seeds: number): void {
  const { boundMs, hosts } = TARGETS[fault]
  sweepSeeds(`workloads resume within ${boundMs} ms of ${fault}`, { seeds }, async (sim, seed) => {
    const name = WORKLOADS[seed % WORKLOADS.length]
    sim.network.conditions.slowChance = 0
    const cluster = await startCluster(sim, 3)
    const workload = await startWorkload(cluster, name)
    workload.pauseMs = 300
    await sim.advance(1500 + sim.prng.below(1000))

    const roles = findRoles(cluster)
    const [left, right] = hosts.map((role) => roles[role].node.name)
    if (right === undefined) sim.network.isolate(left)
    else sim.network.partition(left, right)
    sim.node(CLIENT_HOST).world.logger.log('INFO', 'liveness', `Permanent fault: ${fault}, at ${left}`)
    await assertResumes(
      sim,
      workload,
      boundMs + (name === 'queue' && boundMs < 15_000 ? RECLAIM_MS : 0),
      `after ${fault}, the ${name} workload`
    )
  })
}
