// A cluster of some shape, its clients, and its faults. `drawScenario` draws one fault, and favours combinations that
// are rare in production.
import { createPrng, type Prng } from '@odradek/base'
import type { Release } from '@odradek/testkit/broker'

/** In a fault, this id stands for the node that is the active controller when the fault begins. */
export const ACTIVE = 0

export interface TopicShape {
  readonly minIsr: number
  readonly acks: 1 | -1
  /** The replicas of each partition, with the leader first. */
  readonly replicas: readonly (readonly number[])[]
  /** `plain` waits for a silent broker until its request times out, and restarts its sequence numbers now and then. */
  readonly client: 'odradek' | 'plain'
}

export type FaultKind =
  /** The process exits, and starts again if the fault ends. */
  | 'exit'
  /** The host has no network. */
  | 'vanish'
  | 'pause'
  | 'stalled disk'
  | 'slow disk'
  /** All packets between the victims and the others are lost. */
  | 'link'
  | 'one-way link'
  /** Connections to the broker port fail in both directions. */
  | 'replication'
  /** As `replication`, and the clients cannot reach the victims either. */
  | 'data network'
  /** The others cannot connect to the victims' broker port. */
  | 'broker port'
  /** The victims cannot connect to the others' controller port. */
  | 'controller port'
  /** A controlled shutdown, after which the node stays down for the duration. */
  | 'restart'
  /** Every replica moves to the broker with the next id. */
  | 'reassignment'

export interface Fault {
  readonly kind: FaultKind
  readonly victims: readonly number[]
  /** The other ends of the faulty links. */
  readonly others?: readonly number[]
  /** The last victim's host fails this much later than the others. */
  readonly lastAfterMs?: number
  /** Undefined for a fault that lasts. */
  readonly durationMs?: number
  /** For its duration, the fault comes and goes. */
  readonly flap?: { readonly downMs: number; readonly upMs: number }
}

export interface Step extends Fault {
  /** The time from the first fault. */
  readonly atMs: number
}

export interface Scenario {
  readonly seed: number
  /** The brokers have the ids from 1 on. A voter with a broker's id shares its process. */
  readonly brokers: number
  readonly voters: readonly number[]
  readonly racks?: number
  /** These nodes never use Odradek's rules, like nodes of Apache Kafka. */
  readonly plainNodes?: readonly number[]
  readonly topics: readonly TopicShape[]
  /** An application that needs a coordinator, beside one producer for each partition. */
  readonly application?: 'group' | 'transactions'
  readonly fault: Fault
  /** Further faults, in the order of their beginning. */
  readonly later?: readonly Step[]
  readonly released?: { readonly code: Release; readonly nodes: readonly number[] }
}

export const range = (count: number, first = 1): number[] => Array.from({ length: count }, (_, at) => first + at)
export const listNodes = ({ brokers, voters }: Pick<Scenario, 'brokers' | 'voters'>): number[] => [
  ...new Set([...range(brokers), ...voters])
]
export const rackOf = (id: number, racks: number): number => id % racks

export function sample(prng: Prng, ids: readonly number[], count: number): number[] {
  const rest = [...ids]
  return range(Math.min(count, ids.length)).map(() => rest.splice(prng.below(rest.length), 1)[0])
}

export function drawScenario(seed: number): Scenario {
  const prng = createPrng(`shapes-${seed}`)
  const brokers = prng.pick([1, 2, 2, 3, 3, 3, 3, 3, 4, 4, 4, 5, 5, 6, 7, 8, 9])
  const voterCount = prng.pick([1, 1, 2, 3, 3, 3, 3, 3, 3, 5])
  // Some voters share a broker's process, and the others are separate.
  const combined = Math.min(brokers, prng.pick([0, 1, voterCount, voterCount]))
  const voters = [...range(combined), ...range(voterCount - combined, 101)]
  const racks = prng.pick([undefined, undefined, 2, 3])
  const nodes = listNodes({ brokers, voters })

  const topics = range(1 + prng.below(3)).map((number): TopicShape => {
    const factor = Math.min(brokers, number === 1 ? prng.pick([2, 3, 3, 3, 4]) : prng.pick([1, 1, 2, 3]))
    const replicas = sample(prng, range(brokers), number === 1 ? 3 : 1).map((leader) => {
      const others = range(brokers).filter((id) => id !== leader)
      return [leader, ...sample(prng, others, factor - 1)]
    })
    const minIsr = Math.min(factor, prng.pick([1, 1, 2, 2, 2, 3]))
    return { minIsr, replicas, acks: prng.pick([1, -1, -1]), client: prng.pick(['odradek', 'plain']) }
  })

  return {
    seed,
    brokers,
    voters,
    racks,
    plainNodes: prng.chance(0.25) ? sample(prng, nodes, 1 + prng.below(2)) : [],
    topics,
    application: prng.pick([undefined, undefined, 'group', 'transactions']),
    fault: drawFault(prng, { brokers, voters, racks, topics })
  }
}

function drawFault(prng: Prng, shape: Pick<Scenario, 'brokers' | 'voters' | 'racks' | 'topics'>): Fault {
  const { brokers, voters, racks, topics } = shape
  const nodes = listNodes(shape)
  // A fault of a broker without replicas shows little.
  const used = [...new Set(topics.flatMap(({ replicas }) => replicas.flat()))]
  const [one] = prng.chance(0.25) ? [ACTIVE] : sample(prng, prng.chance(0.8) ? used : nodes, 1)
  const several =
    racks === undefined
      ? [one, ...sample(prng, prng.pick([used, nodes]), 1 + prng.below(3))]
      : nodes.filter((id) => rackOf(id, racks) === 1)
  const victims = prng.chance(0.6) ? [one] : several
  const durationMs = prng.chance(0.5) ? undefined : prng.pick([1500, 2500, 4000, 6000, 8000, 11_000, 14_000, 20_000])

  const peers = prng.chance(0.5) ? range(brokers) : sample(prng, used, 1 + prng.below(2))
  const anyNodes = prng.chance(0.4) ? nodes : sample(prng, [ACTIVE, ...used], 1 + prng.below(2))
  return prng.pick<Fault>([
    { kind: 'exit', victims, durationMs },
    { kind: 'vanish', victims, durationMs },
    { kind: 'vanish', victims: several, durationMs },
    { kind: 'pause', victims, durationMs },
    { kind: prng.pick(['stalled disk', 'slow disk']), victims, durationMs: durationMs ?? 25_000 },
    { kind: 'link', victims, others: anyNodes, durationMs },
    {
      kind: 'one-way link',
      ...(prng.chance(0.5) ? { victims, others: anyNodes } : { victims: anyNodes, others: victims }),
      durationMs
    },
    { kind: 'replication', victims, others: peers, durationMs },
    { kind: 'replication', victims: sample(prng, used, 1), others: peers, durationMs },
    { kind: 'data network', victims: sample(prng, used, 1), others: range(brokers), durationMs },
    { kind: prng.pick(['vanish', 'pause']), victims: several, lastAfterMs: prng.below(9000) },
    { kind: 'broker port', victims, others: prng.pick([peers, nodes]), durationMs },
    { kind: 'controller port', victims, others: prng.pick([voters, [ACTIVE]]), durationMs }
  ])
}
