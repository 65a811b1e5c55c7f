// Apache Kafka keeps acknowledged records only while a limited number of replicas lose unsynced data at the same time.
// Faults beyond that limit are left out, because a loss would not be a bug.
import type { PlannedFault } from '@odradek/testkit'
import type { SimCluster } from './sim-cluster.ts'

/** A node halts when its disk has no room for the metadata log. */
const UNCLEAN_STOPS: readonly PlannedFault['kind'][] = ['kill', 'power-loss', 'disk-full']

export class FaultBudget {
  readonly #cluster: SimCluster
  readonly #lossesMax: number | 'any'
  /** A broker has lost its power, and is not in sync again. */
  #isSpent = false
  /** A broker has stopped uncleanly, and is not in sync again. */
  #hasCrashed = false

  constructor(cluster: SimCluster, lossesMax: number | 'any') {
    this.#cluster = cluster
    this.#lossesMax = lossesMax
  }

  /**
   * While one broker has lost records, no other is killed: the controller would assume a loss there too, and might have
   * no replica to elect.
   */
  allows({ kind, node }: PlannedFault): boolean {
    if (this.#lossesMax === 'any' || !UNCLEAN_STOPS.includes(kind) || node === this.#cluster.controller?.node.name)
      return true
    const isWhole =
      this.#cluster.isInSync &&
      this.#cluster.servers.every(({ isUp, node }) => isUp && node.storage.conditions.capacityBytes === Infinity)
    if (isWhole) this.#isSpent = this.#hasCrashed = false
    if (kind === 'power-loss' ? this.#hasCrashed || this.#lossesMax < 1 : this.#isSpent) return false
    this.#isSpent = kind === 'power-loss'
    this.#hasCrashed = true
    return true
  }
}
