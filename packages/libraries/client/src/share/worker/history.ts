// What a worker remembers about jobs that it no longer holds. The memory is bounded: forgetting a job can repeat it, but
// never loses it.
import type { Delivery } from './delivery.ts'
import type { Job } from './job.ts'

export interface PastDelivery {
  /** With the offset, these two identify the record, because a broker whose log was truncated reuses offsets. */
  readonly timestamp: number
  readonly leaderEpoch: number
  readonly deliveryCount: number
  /** The counters for the next delivery of a released job. Undefined for an accepted job. */
  readonly released: Pick<Job, 'attempts' | 'crashes'> | undefined
}

const GENERATION_SIZE = 10_000
const FAILED_JOBS_MAX = 50_000
const PAGE_SIZE = 32

/** Offsets are mostly consecutive, so they are stored in pages, which is cheaper than a map entry for each. */
class Generation {
  readonly #pagesByPartition = new Map<string, Map<number, (PastDelivery | undefined)[]>>()

  get(partitionId: string, offset: number): PastDelivery | undefined {
    return this.#pagesByPartition.get(partitionId)?.get(Math.floor(offset / PAGE_SIZE))?.[offset % PAGE_SIZE]
  }

  set(partitionId: string, offset: number, past: PastDelivery): void {
    let pages = this.#pagesByPartition.get(partitionId)
    if (pages === undefined) {
      pages = new Map()
      this.#pagesByPartition.set(partitionId, pages)
    }

    const index = Math.floor(offset / PAGE_SIZE)
    let page = pages.get(index)
    if (page === undefined) {
      page = new Array(PAGE_SIZE)
      pages.set(index, page)
    }
    page[offset % PAGE_SIZE] = past
  }
}

export class WorkerHistory {
  #newer = new Generation()
  #older = new Generation()
  #size = 0
  #last: PastDelivery | undefined
  #failedIds = [new Set<string>(), new Set<string>()]
  #hasSucceeded = false

  remember({ lock, record }: Delivery, released?: PastDelivery['released']): void {
    if (++this.#size > GENERATION_SIZE) {
      this.#older = this.#newer
      this.#newer = new Generation()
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
    this.#newer.set(lock.partitionId, offset, past)
  }

  find(partitionId: string, offset: number): PastDelivery | undefined {
    return this.#newer.get(partitionId, offset) ?? this.#older.get(partitionId, offset)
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
