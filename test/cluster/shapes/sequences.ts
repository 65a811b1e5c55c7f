// Draws several faults that follow each other and overlap, some during a rolling restart or a reassignment.
import { createPrng, type Prng } from '@odradek/base'
import { ACTIVE, drawScenario, type Fault, listNodes, range, type Scenario, type Step, sample } from './scenario.ts'

const LINK_KINDS = ['replication', 'replication', 'replication', 'link', 'one-way link', 'broker port'] as const
const NODE_KINDS = ['exit', 'exit', 'vanish', 'pause', 'stalled disk', 'controller port'] as const
/** Some faults coincide, and others begin before, while or after a rule acts on the previous one. */
const GAPS_MS = [0, 1000, 4000, 6000, 9000, 12_000, 20_000]
const RESTART_EVERY_MS = 7000

export function drawSequence(seed: number): Scenario {
  const prng = createPrng(`sequence-${seed}`)
  const shape = drawShape(prng)
  const used = [...new Set(shape.topics.flatMap(({ replicas }) => replicas.flat()))]
  // Half of the faults hit the same broker, as when a firewall change reaches its peers in turn.
  const unlucky = prng.pick(used)

  let atMs = 0
  const steps: Step[] = range(prng.pick([2, 2, 3])).map((number) => {
    if (number > 1) atMs += prng.pick(GAPS_MS) + prng.below(1000)
    return { atMs, ...drawFault(prng, shape, prng.chance(0.5) ? unlucky : prng.pick(used)) }
  })

  const operationMs = prng.below(12_000)
  const operation = prng.pick(['none', 'none', 'rolling restart', 'reassignment'])
  if (operation === 'reassignment') steps.push({ atMs: operationMs, kind: 'reassignment', victims: [], durationMs: 0 })
  for (const [index, id] of operation === 'rolling restart' ? sample(prng, used, 3).entries() : []) {
    steps.push({ atMs: operationMs + index * RESTART_EVERY_MS, kind: 'restart', victims: [id], durationMs: 2000 })
  }

  const [fault, ...later] = steps.sort((a, b) => a.atMs - b.atMs)
  return { ...shape, seed, fault, later }
}

/**
 * A sequence shows little with fewer than three brokers, and costs much with more than five. Most shapes get the usual
 * replication, because a single partition that needs a broker keeps the rules from fencing it.
 */
function drawShape(prng: Prng): Scenario {
  const isUsual = prng.chance(0.6)
  for (;;) {
    const shape = drawScenario(prng.below(2 ** 30))
    if (shape.brokers < 3 || shape.brokers > 5) continue
    if (!isUsual) return shape
    const topics = shape.topics.filter(({ replicas, minIsr }) => replicas[0].length === 3 && minIsr < 3)
    if (topics[0] === shape.topics[0]) return { ...shape, topics, plainNodes: [] }
  }
}

function drawFault(prng: Prng, shape: Scenario, victim: number): Fault {
  const kind = prng.chance(0.7) ? prng.pick(LINK_KINDS) : prng.pick(NODE_KINDS)
  const cutsHosts = kind === 'link' || kind === 'one-way link'
  const peers = (cutsHosts && prng.chance(0.3) ? listNodes(shape) : range(shape.brokers)).filter((id) => id !== victim)
  const others = kind === 'controller port' ? prng.pick([shape.voters, [ACTIVE]]) : [prng.pick(peers)]
  const fault = { kind, victims: [victim], ...(isNodeFault(kind) ? {} : { others }) }

  if (kind === 'stalled disk') return { ...fault, durationMs: prng.pick([4000, 14_000]) }
  if (kind !== 'exit' && prng.chance(0.25)) {
    const flap = { downMs: prng.pick([1500, 3000, 7000, 11_000]), upMs: prng.pick([500, 2000, 5000]) }
    return { ...fault, flap, durationMs: 26_000 }
  }
  return { ...fault, durationMs: prng.chance(0.6) ? undefined : prng.pick([3000, 8000, 14_000, 25_000]) }
}

function isNodeFault(kind: Fault['kind']): boolean {
  return ['exit', 'vanish', 'pause', 'stalled disk'].includes(kind)
}
