// The one rule of placement: the replicas of a partition share as few machines as possible, and then as few racks.
// Creation, healing, balance, removal and the doctor all ask it, so that none of them undoes the work of another.
import { countBeside, machineId } from './machines.ts'

/** Brokers that fail together. */
export type FailureDomain = 'machine' | 'rack'

export interface LocatedBroker {
  readonly id: number
  readonly rack?: string | null | undefined
}

/** More than a partition can have replicas, so that one shared machine outweighs any number of shared racks. */
const MACHINE_WEIGHT = 2 ** 15

export class Spread {
  /** False when all brokers are alike to the rule: each has its own machine, and there are no two racks. */
  readonly hasDomains: boolean
  readonly #racks = new Map<number, string>()

  /** Takes brokers that are down too, because their replicas still occupy their racks. */
  constructor(brokers: readonly LocatedBroker[]) {
    for (const { id, rack } of brokers) {
      if (rack) this.#racks.set(id, rack)
    }
    this.hasDomains = new Set(this.#racks.values()).size > 1 || brokers.some(({ id }) => machineId(id) !== id)
  }

  /** Rates a broker for a replica beside the `others` of its partition. The lowest is the best. */
  crowding(brokerId: number, others: readonly number[]): number {
    return MACHINE_WEIGHT * countBeside(brokerId, others) + this.countInRack(brokerId, others)
  }

  /** The number of `replicas` in the rack of a broker. Brokers without a rack share one, as in Apache Kafka. */
  countInRack(brokerId: number, replicas: readonly number[]): number {
    const rack = this.#racks.get(brokerId)
    return replicas.filter((id) => this.#racks.get(id) === rack).length
  }

  /** What the replicas share less after one of them has moved; undefined when the move makes them no safer. */
  gain(replicas: readonly number[], { from, to }: { from: number; to: number }): FailureDomain | undefined {
    if (replicas.includes(to)) return undefined

    const others = replicas.filter((id) => id !== from)
    if (this.crowding(to, others) >= this.crowding(from, others)) return undefined
    if (countBeside(to, others) < countBeside(from, others)) return 'machine'

    // A broker without a rack may be anywhere. Otherwise the first broker to be given one would attract every
    // partition.
    return this.#racks.has(from) && this.#racks.has(to) ? 'rack' : undefined
  }

  /** What the replicas share although one of the `candidates` could take a replica and part them. */
  findNeedlessSharing(replicas: readonly number[], candidates: readonly LocatedBroker[]): FailureDomain | undefined {
    const gains = this.findSharing(replicas).flatMap((from) =>
      candidates.flatMap(({ id: to }) => this.gain(replicas, { from, to }) ?? [])
    )
    return gains.includes('machine') ? 'machine' : gains.at(0)
  }

  /** The replicas that share their machine or rack with another one. */
  findSharing(replicas: readonly number[]): number[] {
    if (!this.hasDomains) return []
    return replicas.filter((id, index) => this.crowding(id, replicas.toSpliced(index, 1)) > 0)
  }
}
