// What a worker remembers about jobs that it no longer holds. The memory is bounded: forgetting a job can repeat it, but
// never loses it.
import type { Delivery } from './delivery.ts'
import type { Job } from './job.ts'

export interface PastDelivery {
  /** With the offset, these identify the record. A broker that has lost the end of its log reuses offsets. */
  readonly timestamp: number
  readonly leaderEpoch: number
  readonly deliveryCount: number
  /** The counters for the next delivery of a released job. Undefined for an accepted job. */
  readonly released: Pick<Job, 'attempts' | 'crashes'> | undefined
}

const GENERATION_SIZE = 10_000
const FAILED_JOBS_MAX = 50_000

export class WorkerHistory {
  #newer = new Map<string, Map<number, PastDelivery>>()
  #older = new Map<string, Map<number, PastDelivery>>()
  #size = 0
  #last: PastDelivery | undefined
  #failedIds = [new Set<string>(), new Set<string>()]
  #hasSucceeded = false

  remember({ lock, record }: Delivery, released?: PastDelivery['released']): void {
    if (++this.#size > GENERATION_SIZE) {
      this.#older = this.#newer
      this.#newer = new Map()
      this.#size = 1
    }

    const { offset, timestamp, leaderEpoch = -1 } = record
    const { deliveryCount } = lock
    // The jobs of one batch share an entry, which spares the garbage collector.
    const last = this.#last
    const isAlike =
      last?.timestamp === timestamp &&
      last.leaderEpoch === leaderEpoch &&
      last.deliveryCount === deliveryCount &&
      last.released === released
    const past = isAlike ? last : { timestamp, leaderEpoch, deliveryCount, released }
    this.#last = past

    const byOffset = this.#newer.get(lock.partitionId)
    if (byOffset === undefined) this.#newer.set(lock.partitionId, new Map([[offset, past]]))
    else byOffset.set(offset, past)
  }

  find(partitionId: string, offset: number): PastDelivery | undefined {
    return this.#newer.get(partitionId)?.get(offset) ?? this.#older.get(partitionId)?.get(offset)
  }

  onSuccess(): void {
    this.#hasSucceeded = true
  }

  onFailure(jobId: string): void {
    if (this.#failedIds[0].size >= FAILED_JOBS_MAX) this.#failedIds = [new Set(), this.#failedIds[0]]
    this.#failedIds[0].add(jobId)
  }

  /** True if this worker has failed the job before, or has failed every job so far. */
  mayBeAtFault(jobId: string): boolean {
    return this.#failedIds.some((ids) => (this.#hasSucceeded ? ids.has(jobId) : ids.size > 0))
  }
}
