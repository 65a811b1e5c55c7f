// Faults as a list that is drawn before the run, so that it can be printed, saved, reduced and repeated. Each type has
// its own random stream, so that removing one does not change the others.

import { createPrng } from '@odradek/base'
import type { World } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'

export type FaultKind =
  | 'kill'
  | 'power-loss'
  | 'suspend'
  | 'partition'
  | 'cut'
  | 'clog'
  | 'reset'
  | 'silent-drop'
  | 'disk-stall'
  | 'clock-jump'
  /** The disk is full. */
  | 'disk-full'

export interface PlannedFault {
  atMs: number
  kind: FaultKind
  node: string
  /** The second node of a fault between two nodes. */
  other?: string
  /** The duration of the fault; for a clock jump its size. */
  durationMs: number
}

export interface FaultPlanOptions {
  seed: string | number
  nodes: readonly string[]
  /** Hosts such as clients, which can only lose their connections to the nodes. */
  peers?: readonly string[]
  kinds: readonly FaultKind[]
  /** All faults happen before this time. */
  untilMs: number
  /** The average time between two faults of one type. */
  meanIntervalMs: number
  /** The longest duration of a fault. Default 10 s. */
  maxDurationMs?: number
}

const BETWEEN_TWO: ReadonlySet<FaultKind> = new Set(['partition', 'cut', 'clog', 'reset', 'silent-drop'])

export function drawFaultPlan(options: FaultPlanOptions): PlannedFault[] {
  const plan: PlannedFault[] = []
  for (const kind of options.kinds) {
    const random = createPrng(options.seed).fork(`faults/${kind}`)
    const isBetweenTwo = BETWEEN_TWO.has(kind)
    if (isBetweenTwo && options.nodes.length < 2) continue
    const next = (): number => -Math.log(1 - random.float()) * options.meanIntervalMs
    for (let atMs = next(); atMs < options.untilMs; atMs += next()) {
      const node = random.pick(options.nodes)
      const other = isBetweenTwo
        ? random.pick([...options.nodes, ...(options.peers ?? [])].filter((name) => name !== node))
        : undefined
      // short durations are as likely as long ones
      const durationMs = Math.round(100 * ((options.maxDurationMs ?? 10_000) / 100) ** random.float())
      plan.push({ atMs: Math.round(atMs), kind, node, ...(other === undefined ? {} : { other }), durationMs })
    }
  }
  return plan.sort((left, right) => left.atMs - right.atMs)
}

type Restart = (node: SimNode, world: World) => void

/**
 * Schedules the faults of the plan. `onRestart` starts the software of a crashed node in its new world. `isAllowed` is
 * called when a fault is due, because a guarantee may only hold for a limited number of simultaneous faults.
 */
export function scheduleFaults(
  sim: Simulation,
  plan: readonly PlannedFault[],
  onRestart: Restart,
  isAllowed: (fault: PlannedFault) => boolean = () => true
): void {
  for (const fault of plan) {
    sim.at(fault.atMs - sim.nowMs, `fault.${fault.kind}`, () => {
      if (!isAllowed(fault)) return
      const end = STARTS[fault.kind](sim, fault, onRestart)
      if (end !== undefined) sim.at(fault.durationMs, `fault.${fault.kind}.end`, end)
    })
  }
}

/** Starts a fault and returns a function that ends it. Where two overlap, the end of the first ends both. */
const STARTS: Record<
  FaultKind,
  (sim: Simulation, fault: PlannedFault, onRestart: Restart) => (() => void) | undefined
> = {
  kill: crash,
  'power-loss': crash,
  suspend(sim, { node }) {
    sim.node(node).suspend()
    return () => sim.node(node).resume()
  },
  partition(sim, { node, other = node }) {
    sim.network.partition(node, other)
    return () => sim.network.heal(node, other)
  },
  cut(sim, { node, other = node }) {
    sim.network.cut(node, other)
    return () => sim.network.heal(node, other)
  },
  clog(sim, { node, other = node, durationMs }) {
    sim.network.clog(node, other, durationMs)
    return undefined
  },
  reset(sim, { node, other = node }) {
    sim.network.resetConnections(node, other)
    return undefined
  },
  'silent-drop'(sim, { node, other = node }) {
    sim.network.dropConnections(node, other)
    return undefined
  },
  'disk-stall'(sim, { node, durationMs }) {
    sim.node(node).storage.stall(durationMs)
    return undefined
  },
  'clock-jump'(sim, { node, durationMs }) {
    sim.node(node).clockOffsetMs += durationMs % 2 === 0 ? durationMs : -durationMs
    return undefined
  },
  'disk-full'(sim, { node }) {
    const { storage } = sim.node(node)
    storage.conditions.capacityBytes = storage.image.usedBytes()
    return () => {
      storage.conditions.capacityBytes = Infinity
    }
  }
}

function crash(sim: Simulation, fault: PlannedFault, onRestart: Restart): (() => void) | undefined {
  const node = sim.node(fault.node)
  if (!node.isAlive) return undefined
  node.crash(fault.kind === 'kill' ? 'kill' : 'power-loss')
  return () => {
    if (!node.isAlive) onRestart(node, node.restart())
  }
}
