// Runs a scenario with Odradek's failover rules and with Kafka's plain rules, and compares the outages (X4).
import { createPrng } from '@odradek/base'
import { simulate } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { type Flow, PAUSE_MS, startFlows } from './flows.ts'
import type { Scenario } from './scenario.ts'
import { ShapedCluster } from './shaped-cluster.ts'

export const TOLERANCE_MS = 3000
/** Kafka's plain rules remove a silent follower within 45 s. */
const WINDOW_MS = 55_000
/** By this time, every rule that waits for a session has acted. */
const SESSION_RULES_MS = 16_000
const STEP_MS = 250
/** A shorter time between two successes is no outage. */
const GAP_MS = 3 * PAUSE_MS

export interface Outcome {
  /** The time from the fault to the end of the run. */
  readonly windowMs: number
  /** By flow, in ms. */
  readonly outages: Readonly<Record<string, number>>
  /** By flow: how long an acks=1 write may have waited because its leader had no contact with the quorum. */
  readonly excused: Readonly<Record<string, number>>
  /** The acknowledged acks=1 writes that a new leader has overwritten. */
  readonly lostCount: number
  /** The brokers without a fault that are fenced at the end. */
  readonly fenced: readonly number[]
}

interface RunOptions {
  readonly rules: 'odradek' | 'plain'
  /** Selects another time for the fault. */
  readonly timing?: number
  /** Without it, the run ends once all flows have settled. */
  readonly windowMs?: number
  readonly endsEarly?: (outcome: Outcome) => boolean
}

export async function runScenario(scenario: Scenario, options: RunOptions): Promise<Outcome> {
  const conditions = { network: { slowChance: 0, segmentBytes: [65_536, 65_536] as const }, disk: { slowChance: 0 } }
  const { value } = await simulate({ seed: scenario.seed, ...conditions }, (sim) => observe(sim, scenario, options))
  return value
}

async function observe(sim: Simulation, scenario: Scenario, options: RunOptions): Promise<Outcome> {
  const { rules, timing = 0, windowMs, endsEarly } = options
  const cluster = new ShapedCluster(sim, scenario)
  await cluster.start()
  const flows = startFlows(cluster)
  await sim.run({ until: () => flows.every(({ successes }) => successes.length > 0), maxVirtualMs: 30_000 })
  await cluster.selectRules(rules)
  await sim.advance(1000 + createPrng(`timing-${scenario.seed}-${timing}`).below(2000))

  const faultMs = sim.nowMs
  const { victims, others } = cluster.beginFault()
  const { kind, durationMs, lastAfterMs = 0 } = scenario.fault
  // Both ends of a single link are equally faulty.
  const faulty =
    durationMs !== undefined ? [] : [...victims, ...(others.length === 1 && kind !== 'data network' ? others : [])]
  const excused = Object.fromEntries(flows.map(({ name }) => [name, 0]))
  const measure = (): Outcome => ({
    windowMs: sim.nowMs - faultMs,
    outages: Object.fromEntries(flows.map((flow) => [flow.name, sumOutages(cluster, flow, faultMs)])),
    excused,
    lostCount: flows.reduce((sum, { lostCount }) => sum + lostCount, 0),
    fenced: [...cluster.image.brokers.values()].flatMap(({ id, fenced }) => (fenced && !faulty.includes(id) ? id : []))
  })

  const isSettled = (outcome: Outcome): boolean =>
    outcome.windowMs >= Math.max(lastAfterMs + SESSION_RULES_MS, (durationMs ?? 0) + TOLERANCE_MS) &&
    outcome.fenced.length === 0 &&
    flows.every((flow) => isSteady(flow, sim.nowMs) || isHopeless(scenario, flow, victims))
  const isOver = (outcome: Outcome): boolean =>
    windowMs === undefined
      ? outcome.windowMs >= WINDOW_MS || isSettled(outcome)
      : outcome.windowMs >= windowMs - 1 || endsEarly?.(outcome) === true

  while (!isOver(measure())) {
    await sim.advance(STEP_MS)
    for (const flow of flows) if (waitsForQuorum(cluster, flow)) excused[flow.name] += STEP_MS
  }
  return measure()
}

/** An acks=1 write counts only if the current leader has it. */
function sumOutages({ sim, image, servers }: ShapedCluster, { successes, target }: Flow, faultMs: number): number {
  const leaderId = target && image.partition(target.topic, target.partition)?.leader
  const replica =
    target && servers.find(({ id }) => id === leaderId)?.server?.replicas.get(target.topic, target.partition)
  const endOffset = replica?.log.logEndOffset ?? Infinity
  const kept = successes.filter(({ atMs, offset }) => atMs > faultMs && offset < endOffset)

  const times = [faultMs, ...kept.map(({ atMs }) => atMs), sim.nowMs]
  const gaps = times.slice(1).map((atMs, index) => atMs - times[index])
  return Math.round(gaps.reduce((sum, gap) => sum + (gap > GAP_MS ? gap - PAUSE_MS : 0), 0))
}

function isSteady({ successes }: Flow, nowMs: number): boolean {
  return nowMs - (successes.at(-3)?.atMs ?? 0) < 2 * GAP_MS
}

/** True if too many replicas of the flow's partition are gone for good. */
function isHopeless({ fault }: Scenario, { target }: Flow, victims: readonly number[]): boolean {
  const isGone = fault.durationMs === undefined && ['exit', 'vanish', 'pause'].includes(fault.kind)
  if (!isGone || target === undefined) return false
  const { replicas, acks, minIsr } = target.shape
  return replicas[target.partition].filter((id) => !victims.includes(id)).length < (acks === 1 ? 1 : minIsr)
}

function waitsForQuorum(cluster: ShapedCluster, { target }: Flow): boolean {
  if (target?.shape.acks !== 1) return false
  return cluster.servers.some(({ node, server }) => {
    const isLeader = node.isAlive && server?.replicas.get(target.topic, target.partition)?.isLeader === true
    return isLeader && server.metadata.isIsolated
  })
}

/** The violations of X4. */
function listRegressions(ours: Outcome, plain: Pick<Outcome, 'outages' | 'fenced'>): string[] {
  const longer = Object.entries(ours.outages)
    .filter(([name, ms]) => ms - ours.excused[name] > (plain.outages[name] ?? 0) + TOLERANCE_MS)
    .map(([name, ms]) => `${name} is unavailable for ${ms} ms instead of ${plain.outages[name]}`)
  const fenced = ours.fenced.filter((id) => !plain.fenced.includes(id))
  return [...longer, ...fenced.map((id) => `the healthy broker ${id} stays fenced`)]
}

export async function findRegressions(scenario: Scenario, timing = 0): Promise<string[]> {
  const ours = await runScenario(scenario, { rules: 'odradek', timing })
  if (listRegressions(ours, { outages: {}, fenced: [] }).length === 0) return []

  // Outages only grow, so the second run can end once it has been as bad as the first.
  const endsEarly = (plain: Outcome): boolean => ours.fenced.length === 0 && listRegressions(ours, plain).length === 0
  return listRegressions(
    ours,
    await runScenario(scenario, { rules: 'plain', timing, windowMs: ours.windowMs, endsEarly })
  )
}
