// A job is a record that a worker has locked.
//
//   ready ──► running ──► finished
//               │  ▲
//               ▼  │
//   waiting ──► ready again (a retry), or finished (a release, or the program's own acknowledgement)
import type { TimerHandle } from '@odradek/world'
import type { ShareVerdict } from '../options.ts'
import type { AnyRecord, SharePartition } from '../share-partition.ts'

export const LOGGER = 'odradek.client.ShareConsumer'

export interface Job {
  readonly record: AnyRecord
  readonly arrivedAtMs: number
  /** Settles when the record's deserializers have loaded their schemas. */
  readonly loading: Promise<unknown> | undefined
  /** Holds the lock. It changes, with the count, when a lost lock comes back to this worker. */
  partition: SharePartition
  deliveryCount: number
  state: 'ready' | 'running' | 'waiting' | 'finished'
  /** The number of times that this worker has given the job to the program. */
  attempts: number
  /** What the last attempt threw. */
  error: unknown
  /** True when the program has given the job back, as opposed to the worker. That always counts as a delivery. */
  isReleased: boolean
  timer: TimerHandle | undefined
}

/** The result of one attempt. */
export type Outcome =
  | ShareVerdict
  /** The job stays locked until the program acknowledges it, or the worker ends. */
  | 'keep'
  | { readonly retryInMs: number }

/** A failing database must not pull a whole backlog into memory. */
const JOBS_MAX = 20_000
const BYTES_MAX = 256 * 2 ** 20

/** The unfinished jobs of a worker. */
export class Jobs {
  readonly #byPartition = new Map<string, Map<number, Job>>()
  readonly #newestOffsets = new Map<string, number>()
  #size = 0
  #bytes = 0

  get size(): number {
    return this.#size
  }

  get isFull(): boolean {
    return this.#size >= JOBS_MAX || this.#bytes >= BYTES_MAX
  }

  find(partition: SharePartition, offset: number): Job | undefined {
    return this.#byPartition.get(partition.id)?.get(offset)
  }

  /** The highest offset of all jobs that the partition has had. */
  newestOffset(partition: SharePartition): number {
    return this.#newestOffsets.get(partition.id) ?? -1
  }

  all(): Job[] {
    return [...this.#byPartition.values()].flatMap((byOffset) => [...byOffset.values()])
  }

  add(job: Job): void {
    let byOffset = this.#byPartition.get(job.partition.id)
    if (byOffset === undefined) {
      byOffset = new Map()
      this.#byPartition.set(job.partition.id, byOffset)
    }

    byOffset.set(job.record.offset, job)
    this.#newestOffsets.set(job.partition.id, Math.max(job.record.offset, this.newestOffset(job.partition)))
    this.#size++
    this.#bytes += job.record.serializedValueSize
  }

  finish(job: Job): void {
    if (job.state === 'finished') return
    job.state = 'finished'
    job.timer?.cancel()

    this.#byPartition.get(job.partition.id)?.delete(job.record.offset)
    this.#size--
    this.#bytes -= job.record.serializedValueSize
  }
}

export function isLocked({ partition, record }: Job): boolean {
  return partition.holds(record.offset)
}
