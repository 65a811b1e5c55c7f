// A delivery is a record that this worker has acquired, with its lock and the state of its job. Its backend hides the
// differences between brokers: odradek-backend.ts and apache/backend.ts.
import type { TimerHandle } from '@odradek/world'
import type { ShareVerdict } from '../options.ts'
import type { AnyRecord, PartitionLocation, SharePartition } from '../share-partition.ts'
import type { Job, Offer } from './job.ts'

export const LOGGER = 'odradek.client.ShareConsumer'

/** `refund` is a release that does not use a delivery, where the broker supports that. */
export type Disposition = ShareVerdict | 'refund'

export interface Lock {
  readonly location: Omit<PartitionLocation, 'nodeId'>
  /** Identifies the partition. It changes when the topic is deleted and created again. */
  readonly partitionId: string
  readonly deliveryCount: number
  /** True if the lock is held, as far as this worker knows. */
  readonly isHeld: boolean
  /** Does nothing if the lock is not held. */
  settle(disposition: Disposition): void
  /** Forgets the lock without notifying anyone. */
  drop(): void
}

export interface Delivery {
  readonly record: AnyRecord
  readonly arrivedAtMs: number
  /** Settles when the record's deserializers have loaded their schemas. */
  readonly loading: Promise<unknown> | undefined
  /** The attempts that the record itself reports, because it is a stored retry. */
  readonly storedAttempts: number
  /** The further attempts of workers that have offered the record to others. */
  readonly inheritedAttempts: number
  /** Only the result of `step` replaces it. */
  job: Job
  /** Replaced when the job is redelivered, reclaimed or parked. */
  lock: Lock
  backend: JobBackend
  renewedAtMs: number
  /** How often this worker has passed the record to the program. */
  runs: number
  /** The handler's last error. It is not counted as an attempt if the program has released the job instead. */
  failure: { readonly error: unknown; readonly isCounted?: true; readonly isOutage?: true } | undefined
  cancellation: Cancellation | undefined
  timer: TimerHandle | undefined
}

/**
 * The cost of returning a job to the broker: nothing, a spare delivery, a delivery that the job needs, or its last
 * delivery.
 */
export type RequeueCost = 'free' | 'spare' | 'scarce' | 'last'

/** The promises never reject. After each one resolves, `delivery.lock.isHeld` shows the result. */
export interface JobBackend {
  /** Called when a job gets a lock from this backend. */
  onAcquired(delivery: Delivery): void
  /** Called when a job starts to wait in memory for a retry. */
  onBackoff(delivery: Delivery): void
  /** Called when a running job starts to wait for an outage to end. Returning it must then use no delivery. */
  onOutage(delivery: Delivery): void
  renewalIntervalMs(delivery: Delivery, lockMs: number): number
  renew(delivery: Delivery): Promise<void>
  /** Confirms the lock before a run, unless the backend passes an offered job to another worker. */
  confirmRun(delivery: Delivery, offer: Offer): Promise<void>
  /** Confirms the lock before a dead letter. Otherwise the job could succeed elsewhere and also be listed as failed. */
  confirmFailure(delivery: Delivery): Promise<void>
  settle(delivery: Delivery, disposition: Disposition): void
  requeueCost(delivery: Delivery): RequeueCost
  /** Waits for outstanding writes until the signal aborts. */
  close(signal: AbortSignal): Promise<void>
}

/** The signal of one attempt. It is created on demand, because an AbortSignal costs as much as a short job. */
export class Cancellation {
  #controller: AbortController | undefined

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    return this.#controller.signal
  }

  get isAborted(): boolean {
    return this.#controller?.signal.aborted === true
  }

  abort(reason: unknown): void {
    this.#controller ??= new AbortController()
    this.#controller.abort(reason)
  }
}

export class BrokerLock implements Lock {
  readonly partition: SharePartition
  readonly deliveryCount: number
  readonly #record: AnyRecord

  constructor(partition: SharePartition, record: AnyRecord, deliveryCount = record.deliveryCount ?? 1) {
    this.partition = partition
    this.deliveryCount = deliveryCount
    this.#record = record
  }

  get location(): PartitionLocation {
    return this.partition.location
  }

  get partitionId(): string {
    return this.partition.id
  }

  get isHeld(): boolean {
    return this.partition.holdsRecord(this.#record)
  }

  settle(disposition: Disposition): void {
    if (this.isHeld) this.partition.acknowledge(this.#record.offset, disposition)
  }

  drop(): void {
    if (this.isHeld) this.partition.dropLock(this.#record.offset)
  }
}

/** An outage of a dependency must not pull a whole backlog into memory. */
const JOBS_MAX = 20_000
const BYTES_MAX = 256 * 2 ** 20

/** The jobs that a worker holds, by partition id and offset. */
export class Deliveries {
  readonly #byPartition = new Map<string, Map<number, Delivery>>()
  #size = 0
  #bytes = 0

  get size(): number {
    return this.#size
  }

  get isFull(): boolean {
    return this.#size >= JOBS_MAX || this.#bytes >= BYTES_MAX
  }

  find(partitionId: string, offset: number): Delivery | undefined {
    return this.#byPartition.get(partitionId)?.get(offset)
  }

  findByTopicName({
    topic,
    partition,
    offset
  }: Pick<AnyRecord, 'topic' | 'partition' | 'offset'>): Delivery | undefined {
    const candidates = Array.from(this.#byPartition.values(), (byOffset) => byOffset.get(offset))
    return candidates.findLast((each) => each?.record.topic === topic && each.record.partition === partition)
  }

  all(): Delivery[] {
    return [...this.#byPartition.values()].flatMap((byOffset) => [...byOffset.values()])
  }

  add(delivery: Delivery): void {
    const { lock, record } = delivery
    let byOffset = this.#byPartition.get(lock.partitionId)
    if (byOffset === undefined) {
      byOffset = new Map()
      this.#byPartition.set(lock.partitionId, byOffset)
    }

    byOffset.set(record.offset, delivery)
    this.#size++
    this.#bytes += record.serializedValueSize
  }

  remove({ lock, record }: Delivery): void {
    this.#byPartition.get(lock.partitionId)?.delete(record.offset)
    this.#size--
    this.#bytes -= record.serializedValueSize
  }
}
