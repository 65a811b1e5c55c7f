// When records became readable and transactions began, by this broker's clock. Record timestamps cannot tell, because
// clients choose them. A leader's log is sampled every minute and whenever it is asked about, so each age is a lower
// bound. Nothing is stored, and a partition keeps only the samples of a few minutes.
import type { ClusterView } from '../../cluster/cluster-view.ts'
import type { Partition } from '../../replica/partition.ts'

interface Sample {
  readonly atMs: number
  readonly offset: number
}

interface Samples {
  /** Last stable offsets, ascending. */
  readonly stable: Sample[]
  /** The first offset of the oldest open transaction, and when it was first seen. */
  open: Sample | undefined
}

/** Longer than the wait after which the doctor reports a group. */
const KEPT_MS = 6 * 60_000
/** Within this time, a sample replaces the previous one. */
const SPACING_MS = 30_000
/** The time that a coordinator may need to end a transaction after its timeout. */
const LATE_MS = 5 * 60_000

export class LogAges {
  readonly #cluster: Pick<ClusterView, 'world' | 'config'>
  readonly #samples = new WeakMap<Partition, Samples>()

  constructor(cluster: Pick<ClusterView, 'world' | 'config'>) {
    this.#cluster = cluster
  }

  sample(partition: Partition): Samples {
    const { lastStableOffset: offset, state } = partition.log
    const atMs = this.#cluster.world.clock.now()
    const samples = this.#samples.getOrInsertComputed(partition, () => ({ stable: [], open: undefined }))

    const { stable } = samples
    // The log was truncated, or the clock was set back.
    while (stable.length > 0 && (stable[stable.length - 1].offset > offset || stable[stable.length - 1].atMs > atMs))
      stable.pop()
    if (stable.at(-1)?.offset !== offset) {
      if (stable.length > 1 && atMs - stable[stable.length - 2].atMs < SPACING_MS) stable.pop()
      stable.push({ atMs, offset })
    }
    while (stable.length > 1 && atMs - stable[1].atMs >= KEPT_MS) stable.shift()

    const firstOffset = state.producers.ongoingTxns.at(0)?.firstOffset
    if (firstOffset !== samples.open?.offset)
      samples.open = firstOffset === undefined ? undefined : { atMs, offset: firstOffset }
    return samples
  }

  /** How long the record at this offset has been below the last stable offset. */
  readableMs(partition: Partition, offset: number): number {
    return this.#age(this.sample(partition).stable.find((sample) => sample.offset > offset))
  }

  /** The age of the oldest open transaction, and whether its coordinator should have ended it. */
  oldestTransaction(partition: Partition): { transactionOpenMs: number; isTransactionLate: boolean } {
    const transactionOpenMs = this.#age(this.sample(partition).open)
    const longestMs = this.#cluster.config.get('transaction.max.timeout.ms') + LATE_MS
    return { transactionOpenMs, isTransactionLate: transactionOpenMs > longestMs }
  }

  #age(sample: Sample | undefined): number {
    return sample === undefined ? 0 : Math.max(0, this.#cluster.world.clock.now() - sample.atMs)
  }
}
