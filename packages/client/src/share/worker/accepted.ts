// The jobs that a worker has accepted last. A broker refuses that if the lock has ended, as after a handler that blocks
// the event loop, and delivers the job again. The worker then repeats its acknowledgement, and not the job.
import type { Job } from './job.ts'

type Delivery = Pick<Job, 'partition' | 'record'>
/** Timestamps by partition and offset. A broker that has lost the end of its log uses the offsets again. */
type Generation = Map<string, Map<number, number>>

const GENERATION_SIZE = 10_000

export class AcceptedJobs {
  #newer: Generation = new Map()
  #older: Generation = new Map()
  #size = 0

  add({ partition, record }: Delivery): void {
    if (++this.#size > GENERATION_SIZE) {
      this.#older = this.#newer
      this.#newer = new Map()
      this.#size = 1
    }

    const timestamps = this.#newer.get(partition.id) ?? new Map()
    this.#newer.set(partition.id, timestamps.set(record.offset, record.timestamp))
  }

  has({ partition: { id }, record: { offset, timestamp } }: Delivery): boolean {
    return (this.#newer.get(id)?.get(offset) ?? this.#older.get(id)?.get(offset)) === timestamp
  }
}
