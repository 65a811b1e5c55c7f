// Places the replicas of new partitions: evenly over racks, then evenly over the brokers of a rack, with each partition
// starting one rack and one broker further. Fenced brokers are used last and never lead. The starting positions are
// random; everything else follows from them. The brokers of one machine count as a single broker, and that machine's
// replicas are then distributed among them. The result satisfies the rule in spread.ts.
import { machineId } from './machines.ts'
import { Spread } from './spread.ts'

export interface UsableBroker {
  readonly id: number
  readonly rack: string | null
  readonly fenced: boolean
}

export interface PlacementRequest {
  readonly partitions: number
  readonly replicationFactor: number
  readonly brokers: readonly UsableBroker[]
  /** A whole number in [0, bound). */
  randomBelow(bound: number): number
}

/** Brokers of one rack with the same state, in a ring whose start moves with every partition. */
class BrokerRing {
  readonly #ids: number[]
  #start: number
  #given = 0
  #round = 0

  constructor(ids: readonly number[], randomBelow: (bound: number) => number) {
    this.#ids = [...ids].sort((a, b) => a - b)
    this.#start = ids.length === 0 ? 0 : randomBelow(ids.length)
  }

  /** The next broker of this round, or undefined when all were returned. */
  next(round: number): number | undefined {
    const size = this.#ids.length
    if (this.#round !== round) {
      this.#round = round
      this.#given = 0
      this.#start = (this.#start + 1) % size
    }
    return this.#given < size ? this.#ids[(this.#start + this.#given++) % size] : undefined
  }

  shuffle(randomBelow: (bound: number) => number): void {
    shuffle(this.#ids, randomBelow)
  }
}

interface Rack {
  readonly unfenced: BrokerRing
  readonly fenced: BrokerRing
}

/** The replicas of each partition, the leader first; a problem when the brokers cannot hold them. */
export function placeReplicas(request: PlacementRequest): { replicas: number[][] } | { problem: string } {
  const { brokers, replicationFactor } = request
  const unfencedCount = brokers.filter((broker) => !broker.fenced).length
  const problem = placementProblem(replicationFactor, brokers.length, unfencedCount)
  if (problem !== undefined) return { problem }
  const randomBelow = (bound: number): number => request.randomBelow(bound)
  const groups = Map.groupBy(brokers, ({ id, rack }) => `${machineId(id)} ${rack}`)
  if (groups.size === brokers.length) return { replicas: placeOnRacks(request) }

  const machines = Array.from(groups.values(), (members) => new Machine(members, randomBelow))
  const placed = placeOnRacks({
    partitions: request.partitions,
    replicationFactor: Math.min(replicationFactor, machines.length),
    brokers: machines.map(({ rack, fenced }, id) => ({ id, rack, fenced })),
    randomBelow
  })

  const spread = new Spread(brokers)
  const replicas = placed.map((indexes) => {
    const ids: number[] = []
    const chosen = indexes.map((index) => machines[index])
    for (const machine of chosen) machine.addReplica(ids)

    // A machine is used twice only if the partition has more replicas than there are machines.
    while (ids.length < replicationFactor) {
      const [best] = chosen
        .filter(({ brokerIds }) => brokerIds.some((id) => !ids.includes(id)))
        .sort((a, b) => spread.crowding(a.brokerIds[0], ids) - spread.crowding(b.brokerIds[0], ids))
      best.addReplica(ids)
    }
    return ids
  })
  return { replicas }
}

class Machine {
  readonly rack: string | null
  readonly fenced: boolean
  readonly brokerIds: readonly number[]
  readonly #brokers: { readonly id: number; readonly fenced: boolean; leaders: number; replicas: number }[]

  constructor(brokers: readonly UsableBroker[], randomBelow: (bound: number) => number) {
    this.rack = brokers[0].rack
    this.fenced = brokers.every(({ fenced }) => fenced)
    this.brokerIds = brokers.map(({ id }) => id)
    this.#brokers = brokers.map(({ id, fenced }) => ({ id, fenced, leaders: 0, replicas: 0 }))
    shuffle(this.#brokers, randomBelow)
  }

  /** Adds its least used broker to the replicas of a partition, unless they have all of its brokers. */
  addReplica(ids: number[]): void {
    const isLeader = ids.length === 0
    const broker = this.#brokers
      .sort(
        (a, b) => Number(a.fenced) - Number(b.fenced) || (isLeader && a.leaders - b.leaders) || a.replicas - b.replicas
      )
      .find(({ id }) => !ids.includes(id))
    if (broker === undefined) return
    if (isLeader) broker.leaders++
    broker.replicas++
    ids.push(broker.id)
  }
}

function placeOnRacks(request: PlacementRequest): number[][] {
  const { brokers, replicationFactor } = request
  const unfencedCount = brokers.filter((broker) => !broker.fenced).length
  const randomBelow = (bound: number): number => request.randomBelow(bound)
  const racks = groupByRack(brokers, randomBelow)
  const replicas: number[][] = []
  let rackStart = randomBelow(racks.length)
  let round = 0
  for (let partition = 0; partition < request.partitions; partition++) {
    // After every broker has led one partition, the order is shuffled, so that the next partitions get other replica
    // sets.
    if (round === unfencedCount && unfencedCount > 1) {
      shuffle(racks, randomBelow)
      for (const rack of racks) {
        for (const ring of [rack.unfenced, rack.fenced]) ring.shuffle(randomBelow)
      }
      round = 0
    }
    replicas.push(placePartition(racks, rackStart, round, replicationFactor))
    rackStart = (rackStart + 1) % racks.length
    round++
  }
  return replicas
}

function placementProblem(replicationFactor: number, brokers: number, unfenced: number): string | undefined {
  if (replicationFactor <= 0)
    return `Invalid replication factor ${replicationFactor}: the replication factor must be positive.`
  if (unfenced === 0) return 'All brokers are currently fenced, or have all their log directories cordoned.'
  if (replicationFactor > brokers) {
    return (
      `The target replication factor of ${replicationFactor} cannot be reached because only ${brokers} broker(s) are registered ` +
      'or some brokers have all their log directories cordoned.'
    )
  }
  return undefined
}

function groupByRack(brokers: readonly UsableBroker[], randomBelow: (bound: number) => number): Rack[] {
  // Brokers without a rack share one, which is sorted before the named ones.
  const byRack = Map.groupBy(brokers, (broker) => broker.rack ?? '')
  return [...byRack]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, members]) => ({
      unfenced: new BrokerRing(
        members.filter((broker) => !broker.fenced).map((broker) => broker.id),
        randomBelow
      ),
      fenced: new BrokerRing(
        members.filter((broker) => broker.fenced).map((broker) => broker.id),
        randomBelow
      )
    }))
}

/** The caller has checked that there is an unfenced broker, and at least as many brokers as replicas. */
function placePartition(racks: readonly Rack[], rackStart: number, round: number, replicationFactor: number): number[] {
  let leaderRack = rackStart
  let leader = racks[leaderRack].unfenced.next(round)
  while (leader === undefined) {
    leaderRack = (leaderRack + 1) % racks.length
    leader = racks[leaderRack].unfenced.next(round)
  }
  const replicas = [leader]
  // The leader's rack is skipped in the first round, because it already has a replica.
  let isLeaderRackDue = true
  for (let rack = rackStart; replicas.length < replicationFactor; rack = (rack + 1) % racks.length) {
    if (rack === leaderRack && isLeaderRackDue) {
      isLeaderRackDue = false
      continue
    }
    const replica = racks[rack].unfenced.next(round) ?? racks[rack].fenced.next(round)
    if (replica !== undefined) replicas.push(replica)
  }
  return replicas
}

function shuffle<T>(list: T[], randomBelow: (bound: number) => number): void {
  for (let index = list.length - 1; index > 0; index--) {
    const other = randomBelow(index + 1)
    ;[list[index], list[other]] = [list[other], list[index]]
  }
}
