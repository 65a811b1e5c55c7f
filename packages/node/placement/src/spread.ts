// The placement rule: a partition's replicas share as few machines as possible, and then as few racks. Creation,
// healing, balancing, removal and the doctor all use this rule, so that none of them undoes another's work.
import { countBeside, machineId } from './machines.ts'

/** Brokers that fail together. */
export type FailureDomain = 'machine' | 'rack'

export interface LocatedBroker {
  readonly id: number
  readonly rack?: string | null | undefined
}

/** Exceeds any replica count, so that one shared machine outweighs any number of shared racks. */
const MACHINE_WEIGHT = 2 ** 15

export class Spread {
  /** False if the rule treats all brokers alike: each is on a separate machine, and there is at most one rack. */
  readonly hasDomains: boolean
  readonly #racks = new Map<number, string>()
  readonly #rackCount: number

  /** Include brokers that are down, because their replicas still occupy their racks. */
  constructor(brokers: readonly LocatedBroker[]) {
    for (const { id, rack } of brokers) {
      if (rack) this.#racks.set(id, rack)
    }
    this.#rackCount = new Set(this.#racks.values()).size
    this.hasDomains = this.#rackCount > 1 || brokers.some(({ id }) => machineId(id) !== id)
  }

  /** Rates a broker for a replica beside the `others` of its partition. The lowest is the best. */
  crowding(brokerId: number, others: readonly number[]): number {
    return MACHINE_WEIGHT * countBeside(brokerId, others) + this.countInRack(brokerId, others)
  }

  /** The number of `replicas` in the rack of a broker. Brokers without a rack share one, as in Apache Kafka. */
  countInRack(brokerId: number, replicas: readonly number[]): number {
    const rack = this.#racks.get(brokerId)
    let count = 0
    for (const id of replicas) count += Number(this.#racks.get(id) === rack)
    return count
  }

  /** Returns the failure domain whose spread the move improves, or undefined if it makes the replicas no safer. */
  gain(replicas: readonly number[], { from, to }: { from: number; to: number }): FailureDomain | undefined {
    if (replicas.includes(to)) return undefined

    const others = replicas.filter((id) => id !== from)
    if (this.crowding(to, others) >= this.crowding(from, others)) return undefined
    if (countBeside(to, others) < countBeside(from, others)) return 'machine'

    // A broker without a rack may be anywhere. Otherwise, the first broker with a rack would attract every partition.
    return this.#racks.has(from) && this.#racks.has(to) ? 'rack' : undefined
  }

  /** Returns the failure domain that replicas share even though a move to one of the `candidates` would avoid it. */
  findNeedlessSharing(replicas: readonly number[], candidates: readonly LocatedBroker[]): FailureDomain | undefined {
    const gains = this.findSharing(replicas).flatMap((from) =>
      candidates.flatMap(({ id: to }) => this.gain(replicas, { from, to }) ?? [])
    )
    return gains.includes('machine') ? 'machine' : gains.at(0)
  }

  /**
   * The replicas that share their machine, or whose rack has more replicas than it must. Three replicas in two racks
   * always share one, and searching all brokers for each such partition would find nothing.
   */
  findSharing(replicas: readonly number[]): number[] {
    if (!this.hasDomains) return []
    return replicas.filter((id, index) => {
      const others = replicas.toSpliced(index, 1)
      const inRack = this.countInRack(id, others)
      return countBeside(id, others) > 0 || (inRack > 0 && inRack > this.#countInEmptiestRack(others))
    })
  }

  #countInEmptiestRack(replicas: readonly number[]): number {
    const located = replicas.filter((id) => this.#racks.has(id))
    const racks = new Set(located.map((id) => this.#racks.get(id)))
    return racks.size < this.#rackCount ? 0 : Math.min(...located.map((id) => this.countInRack(id, located)))
  }
}
