// The queue of acknowledgements for one leader. Each partition has at most one batch in flight and one waiting.
import type { KafkaError } from '../errors.ts'
import { type AcknowledgementRun, isRenewal, mergeRuns } from './acknowledgements.ts'
import type { SharePartition } from './share-partition.ts'

export interface AcknowledgementBatch {
  readonly partition: SharePartition
  readonly runs: readonly AcknowledgementRun[]
  /** The monotonic time after which there are no more attempts, ms. */
  readonly deadlineMs: number
  /** True if the current response contains this batch's partition. */
  hasResponse: boolean
  readonly response: Promise<KafkaError | undefined>
  readonly resolve: (error: KafkaError | undefined) => void
}

export class Outbox {
  readonly #waiting = new Map<SharePartition, AcknowledgementBatch>()
  /** Each partition's newest batch that has no response yet. */
  readonly #newest = new Map<SharePartition, AcknowledgementBatch>()

  get isEmpty(): boolean {
    return this.#waiting.size === 0
  }

  get hasRenewals(): boolean {
    return [...this.#waiting.values()].some(({ runs }) => runs.some(isRenewal))
  }

  put(partition: SharePartition, runs: readonly AcknowledgementRun[], deadlineMs: number): void {
    const waiting = this.#waiting.get(partition)
    const { promise, resolve } = Promise.withResolvers<KafkaError | undefined>()
    const batch: AcknowledgementBatch = {
      partition,
      runs: mergeRuns([...(waiting?.runs ?? []), ...runs]),
      deadlineMs,
      hasResponse: false,
      response: promise,
      resolve: (error) => {
        if (this.#newest.get(partition) === batch) this.#newest.delete(partition)
        waiting?.resolve(error)
        resolve(error)
      }
    }
    this.#waiting.set(partition, batch)
    this.#newest.set(partition, batch)
  }

  /** Requeues a batch for a retry, merged with any newer acknowledgements. */
  requeue(batch: AcknowledgementBatch): void {
    const later = this.#waiting.get(batch.partition)
    this.#waiting.set(batch.partition, batch)
    if (later === undefined) return
    this.put(batch.partition, later.runs, later.deadlineMs)
    void this.#newest.get(batch.partition)?.response.then(later.resolve)
  }

  /** undefined when no acknowledgement of the partition is in flight. */
  pendingResponse(partition: SharePartition): Promise<KafkaError | undefined> | undefined {
    return this.#newest.get(partition)?.response
  }

  takeAll(): AcknowledgementBatch[] {
    const batches = [...this.#waiting.values()]
    this.#waiting.clear()
    return batches
  }

  expired(now: number): AcknowledgementBatch[] {
    const expired = [...this.#waiting.values()].filter(({ deadlineMs }) => deadlineMs <= now)
    for (const { partition } of expired) this.#waiting.delete(partition)
    return expired
  }
}
