// Runs a scenario with Odradek's failover rules and with Kafka's plain rules, and compares the outages (X4).
import { createPrng } from '@odradek/base'
import { simulate } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { Faults } from './faults.ts'
import { type Flow, PAUSE_MS, startFlows } from './flows.ts'
import type { Scenario, Step } from './scenario.ts'
import { ShapedCluster } from './shaped-cluster.ts'

export const TOLERANCE_MS = 3000
/** Kafka's plain rules remove a silent follower within 45 s. */
const WINDOW_MS = 55_000
/** By this time, every rule that waits for a session has acted. */
const SESSION_RULES_MS = 16_000
const STEP_MS = 250
/** A shorter time between two successes is no outage. */
const GAP_MS = 3 * PAUSE_MS

interface Outages {
  /** By flow, in ms. */
  readonly outages: Readonly<Record<string, number>>
  /** By flow: how long an acks=1 write may have waited because its leader had no contact with the quorum. */
  readonly excused: Readonly<Record<string, number>>
}

export interface Outcome extends Outages {
  /** The time from the first fault to the end of the run. */
  readonly windowMs: number
  /** The outages from the beginning of one fault, by its index, to that of the next. */
  during(step: number): Outages
  /** The acknowledged acks=1 writes that a new leader has overwritten. */
  readonly lostCount: number
  /** The brokers without a fault that are fenced at the end. */
  readonly fenced: readonly number[]
}

interface RunOptions {
  readonly rules: 'odradek' | 'plain'
  /** The rules are switched off when the fault with this index begins. */
  readonly plainFromStep?: number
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
  const { rules, plainFromStep = Infinity, timing = 0, windowMs, endsEarly } = options
  const cluster = new ShapedCluster(sim, scenario)
  await cluster.start()
  const flows = startFlows(cluster)
  await sim.run({ until: () => flows.every(({ successes }) => successes.length > 0), maxVirtualMs: 30_000 })
  await cluster.selectRules(rules)
  await sim.advance(1000 + createPrng(`timing-${scenario.seed}-${timing}`).below(2000))

  const faultMs = sim.nowMs
  const faults = new Faults(cluster)
  const steps = [{ ...scenario.fault, atMs: 0 }, ...(scenario.later ?? [])]
  faults.begin(scenario.fault)
  for (const [index, step] of steps.entries().drop(1)) {
    sim.at(step.atMs, 'begin a fault', () => {
      if (index === plainFromStep) cluster.switchRulesOff()
      faults.begin(step)
    })
  }
  const beginMs = (step: number): number => Math.min(sim.nowMs, faultMs + (steps[step]?.atMs ?? Infinity))

  const quorumWaits = new Map(flows.map((flow): [Flow, number[]] => [flow, []]))
  const between = (fromMs: number, toMs: number): Outages => {
    const byFlow = (count: (flow: Flow) => number) => Object.fromEntries(flows.map((flow) => [flow.name, count(flow)]))
    return {
      outages: byFlow((flow) => sumOutages(cluster, flow, { fromMs, toMs })),
      excused: byFlow(
        (flow) => STEP_MS * (quorumWaits.get(flow)?.filter((ms) => ms > fromMs && ms <= toMs).length ?? 0)
      )
    }
  }
  const listFenced = (): number[] =>
    [...cluster.image.brokers.values()].flatMap(({ id, fenced }) => (fenced && !faults.isFaulty(id) ? id : []))
  const measure = (): Outcome => ({
    ...between(faultMs, sim.nowMs),
    windowMs: sim.nowMs - faultMs,
    during: (step) => between(beginMs(step), beginMs(step + 1)),
    lostCount: flows.reduce((sum, { lostCount }) => sum + lostCount, 0),
    fenced: listFenced()
  })

  const settledMs = Math.max(...steps.map(findSettledMs))
  const lastMs = Math.max(...steps.map(({ atMs }) => atMs)) + WINDOW_MS
  const isSettled = (): boolean =>
    flows.every((flow) => isSteady(flow, sim.nowMs) || isHopeless(cluster, flow, faults.gone)) &&
    listFenced().length === 0
  const isOver = (elapsedMs: number): boolean =>
    windowMs === undefined
      ? elapsedMs >= lastMs || (elapsedMs >= settledMs && isSettled())
      : elapsedMs >= windowMs - 1 || endsEarly?.(measure()) === true

  while (!isOver(sim.nowMs - faultMs)) {
    await sim.advance(STEP_MS)
    if (sim.nowMs > beginMs(plainFromStep)) cluster.switchRulesOff()
    for (const [flow, times] of quorumWaits) if (waitsForQuorum(cluster, flow)) times.push(sim.nowMs)
  }
  return measure()
}

/** The time by which the rules have acted on the fault, and on its end. */
function findSettledMs({ atMs, kind, lastAfterMs = 0, durationMs = 0 }: Step): number {
  const rulesMs = kind === 'restart' ? 0 : lastAfterMs + SESSION_RULES_MS
  return atMs + Math.max(rulesMs, durationMs + TOLERANCE_MS)
}

/** An acks=1 write counts only if the current leader has it. */
function sumOutages(
  { image, servers }: ShapedCluster,
  { successes, target }: Flow,
  { fromMs, toMs }: { fromMs: number; toMs: number }
): number {
  const leaderId = target && image.partition(target.topic, target.partition)?.leader
  const replica =
    target && servers.find(({ id }) => id === leaderId)?.server?.replicas.get(target.topic, target.partition)
  const endOffset = replica?.log.logEndOffset ?? Infinity
  const kept = successes.filter(({ atMs, offset }) => atMs > fromMs && atMs <= toMs && offset < endOffset)

  const times = [fromMs, ...kept.map(({ atMs }) => atMs), toMs]
  const gaps = times.slice(1).map((atMs, index) => atMs - times[index])
  return Math.round(gaps.reduce((sum, gap) => sum + (gap > GAP_MS ? gap - PAUSE_MS : 0), 0))
}

function isSteady({ successes }: Flow, nowMs: number): boolean {
  return nowMs - (successes.at(-3)?.atMs ?? 0) < 2 * GAP_MS
}

/** True if too many replicas of the flow's partition are gone for good. */
function isHopeless({ image }: ShapedCluster, { target }: Flow, gone: readonly number[]): boolean {
  if (target === undefined) return false
  const { acks, minIsr } = target.shape
  const { replicas = [] } = image.partition(target.topic, target.partition) ?? {}
  return replicas.filter((id) => !gone.includes(id)).length < (acks === 1 ? 1 : minIsr)
}

function waitsForQuorum(cluster: ShapedCluster, { target }: Flow): boolean {
  if (target?.shape.acks !== 1) return false
  return cluster.servers.some(({ node, server }) => {
    const isLeader = node.isAlive && server?.replicas.get(target.topic, target.partition)?.isLeader === true
    return isLeader && server.metadata.isIsolated
  })
}

/** The flows whose outages are longer than X4 allows. */
function listSlower(ours: Outages, plain: Pick<Outages, 'outages'>): string[] {
  return Object.keys(ours.outages).filter(
    (name) => ours.outages[name] - ours.excused[name] > (plain.outages[name] ?? 0) + TOLERANCE_MS
  )
}

const describeOutage = (name: string, ours: Outages, plain: Outages): string =>
  `${name} is unavailable for ${ours.outages[name]} ms instead of ${plain.outages[name]}`

export interface Comparison {
  /** The violations of X4. */
  readonly regressions: readonly string[]
  /** The flows that are worse off than in a run that had the plain rules from its start. */
  readonly inTotal: readonly string[]
}

export async function compareRules(scenario: Scenario, timing = 0): Promise<Comparison> {
  const ours = await runScenario(scenario, { rules: 'odradek', timing })
  const isAsBad = (plain: Pick<Outages, 'outages'>): boolean =>
    ours.fenced.length === 0 && listSlower(ours, plain).length === 0
  if (isAsBad({ outages: {} })) return { regressions: [], inTotal: [] }

  // Outages only grow, so the second run can end once it has been as bad as the first.
  const { windowMs } = ours
  const plain = await runScenario(scenario, { rules: 'plain', timing, windowMs, endsEarly: isAsBad })
  const slower = listSlower(ours, plain)
  const regressions = ours.fenced
    .filter((id) => !plain.fenced.includes(id))
    .map((id) => `the healthy broker ${id} stays fenced`)

  // After a failover, the two runs have different leaders and ISRs, so the next fault hits different partitions. Each
  // fault is therefore compared with a run that is identical until it begins, and has the plain rules from then on.
  for (let step = 0; step <= (scenario.later?.length ?? 0); step++) {
    const during = ours.during(step)
    const listWorse = (twin: Pick<Outages, 'outages'>) => listSlower(during, twin).filter((id) => slower.includes(id))
    if (listWorse({ outages: {} }).length === 0) continue
    const endsEarly = (twin: Outcome): boolean => listWorse(twin.during(step)).length === 0
    const options = { rules: 'odradek', plainFromStep: step, timing, windowMs, endsEarly } as const
    const twin = (step === 0 ? plain : await runScenario(scenario, options)).during(step)
    regressions.push(...listWorse(twin).map((name) => `after fault ${step}, ${describeOutage(name, during, twin)}`))
  }
  return { regressions, inTotal: slower.map((name) => describeOutage(name, ours, plain)) }
}
