// The backend for Apache Kafka, and for any other broker without lock requests. It parks the jobs that the broker would
// drop (budget.ts), or that block their partition (window-watch.ts).
//
// Parked jobs belong to this backend on every broker, including those that release 0.5 parked on Odradek.
import { assert } from '@odradek/base'
import { describeRecord } from '../../../failures/failures.ts'
import type { Cluster } from '../../../network/cluster.ts'
import { endsWithin, unlessAborted } from '../../../network/retry.ts'
import {
  BrokerLock,
  type Deliveries,
  type Delivery,
  type Disposition,
  type JobBackend,
  LOGGER,
  type RequeueCost
} from '../delivery.ts'
import type { WorkerRules } from '../group-rules.ts'
import type { WorkerHistory } from '../history.ts'
import type { Offer } from '../job.ts'
import { mustPark, requeueCost } from './budget.ts'
import { ParkedLock, type ParkingLot } from './parking-lot.ts'
import { findFullWindows } from './window-watch.ts'

interface ApacheBackendOptions {
  readonly cluster: Cluster
  readonly groupId: string
  readonly deliveries: Deliveries
  readonly history: WorkerHistory
  readonly parking: ParkingLot | undefined
  readonly rules: () => WorkerRules
  readonly hasAttemptLimit: boolean
  readonly wake: () => void
}

/** How often the lock windows are checked, and how long a job must have been locked to be parked. */
const CHECK_MS = 2000
const CHECK_AFTER_FAILURE_MS = 30_000
/** The maximum time for which handlers are blocked from starting while an at-risk job is being parked. */
const PROTECT_MS = 10_000
const LAST_SCAN_MS = 1000

export class ApacheBackend implements JobBackend {
  readonly #options: ApacheBackendOptions
  readonly #moves = new Map<Delivery, Promise<void>>()
  readonly #newestOffsets = new Map<string, number>()
  #protecting = 0
  #checkAtMs = 0

  constructor(options: ApacheBackendOptions) {
    this.#options = options
  }

  /** True while no handler may start, because a crash would use a delivery that some job cannot spare. */
  get isProtecting(): boolean {
    return this.#protecting > 0
  }

  onAcquired(delivery: Delivery): void {
    const { lock, record } = delivery
    if (isParked(delivery)) return

    this.#newestOffsets.set(lock.partitionId, Math.max(record.offset, this.#newestOffsets.get(lock.partitionId) ?? -1))
    if (mustPark(lock.deliveryCount, this.#options.rules())) this.#protect(delivery, lock.deliveryCount)
  }

  /** The next job may crash the worker, which must not use up the last delivery of a job that is only waiting. */
  onBackoff(delivery: Delivery): void {
    const { lastRun, hasBrokerDeadLetters } = this.#options.rules()
    const isAtRisk = lastRun > 1 && delivery.lock.deliveryCount === lastRun && !hasBrokerDeadLetters
    if (isAtRisk && delivery.runs === 1) this.#protect(delivery, lastRun - 1)
  }

  /** Each deployment during an outage would otherwise use a delivery, as would a lock that cannot be renewed. */
  onOutage(delivery: Delivery): void {
    if (isParked(delivery) || this.#options.rules().hasBrokerDeadLetters) return
    this.#protect(delivery, delivery.lock.deliveryCount, 'waits for an outage to end')
  }

  renewalIntervalMs(delivery: Delivery, lockMs: number): number {
    if (isParked(delivery)) return Infinity
    return this.#options.rules().canRenew ? lockMs / 4 : lockMs
  }

  async renew(delivery: Delivery): Promise<void> {
    if (this.#options.rules().canRenew) await this.#sendRenewal(delivery)
    else if (!isParked(delivery)) delivery.lock.drop()
  }

  /** The broker cannot pass an attempt count to the next worker, so only a job without an attempt limit is offered. */
  async confirmRun(delivery: Delivery, offer: Offer): Promise<void> {
    const { hasAttemptLimit, history } = this.#options
    const { lock, record, job } = delivery
    if (lock instanceof BrokerLock) await lock.partition.untilRenewed(record.offset)

    if (offer === 'none' || hasAttemptLimit || this.requeueCost(delivery) !== 'spare') return
    if (delivery.job !== job || this.#moves.has(delivery)) return

    history.remember(delivery, job)
    lock.settle('release')
  }

  async confirmFailure(delivery: Delivery): Promise<void> {
    const { lock, record } = delivery
    if (!this.#options.rules().canRenew || !(lock instanceof BrokerLock)) return

    // A renewal that is already under way says nothing about the lock after the failure.
    await lock.partition.untilRenewed(record.offset)
    await this.#sendRenewal(delivery)
  }

  settle(delivery: Delivery, disposition: Disposition): void {
    // No broker enforces the delivery limit of a parked job.
    const isDropped = disposition === 'release' && delivery.lock.deliveryCount >= this.#options.rules().deliveriesMax
    delivery.lock.settle(isDropped && isParked(delivery) ? 'reject' : disposition)
  }

  requeueCost(delivery: Delivery): RequeueCost {
    return isParked(delivery) ? 'free' : requeueCost(delivery.lock.deliveryCount, this.#options.rules())
  }

  /** Periodically parks the jobs that prevent newer ones from being delivered. Never rejects. */
  async relieveWindows(isStarved: boolean, signal: AbortSignal): Promise<void> {
    const { cluster, groupId, deliveries } = this.#options
    const { locksMax, hasBrokerDeadLetters } = this.#options.rules()
    const nowMs = cluster.world.clock.monotonicMs()
    if (nowMs < this.#checkAtMs || this.#newestOffsets.size === 0) return
    this.#checkAtMs = Infinity

    const jobs = deliveries
      .all()
      .filter((each) => each.backend === this && !isParked(each))
      .filter(({ lock, arrivedAtMs }) => lock.isHeld && nowMs - arrivedAtMs >= CHECK_MS)
    const query = { groupId, locksMax, isStarved, signal, jobs, newestOffsets: this.#newestOffsets }

    let pauseMs = CHECK_MS
    for (const window of await findFullWindows(cluster, query).catch(() => [])) {
      try {
        // The broker counts a parked job as accepted, and would never write its dead letter.
        if (hasBrokerDeadLetters) throw new Error('A group with a broker-side dead letter topic cannot park jobs')
        if (!signal.aborted) await Promise.all(window.jobs.map((job) => this.#park(job, job.lock.deliveryCount)))
      } catch (error) {
        pauseMs = CHECK_AFTER_FAILURE_MS
        cluster.world.logger.log('WARN', LOGGER, window.warning, error)
      }
    }
    this.#checkAtMs = cluster.world.clock.monotonicMs() + pauseMs
  }

  /** Waits for locks that are in transit, so that an exiting worker can return them too. */
  async prepareExit(signal: AbortSignal): Promise<void> {
    const { cluster, parking, deliveries } = this.#options
    const prepare = async (): Promise<void> => {
      await Promise.allSettled([...this.#moves.values(), parking?.untilClaimed()])
      if (parking && deliveries.all().some(isParked))
        await endsWithin(cluster.world, parking.dropDeleted(), LAST_SCAN_MS)
    }
    await unlessAborted(prepare(), signal).catch(() => {})
  }

  async close(signal: AbortSignal): Promise<void> {
    await this.#options.parking?.close(signal)
  }

  async #sendRenewal({ lock, record }: Delivery): Promise<void> {
    if (!(lock instanceof BrokerLock)) return

    lock.partition.renew(record.offset)
    this.#options.wake()
    await lock.partition.untilRenewed(record.offset)
  }

  /** Parks a job before any handler starts. The next worker continues counting from `deliveryCount`. */
  #protect(delivery: Delivery, deliveryCount: number, reason = 'is close to its delivery limit'): void {
    const { cluster, wake } = this.#options
    const parked = this.#park(delivery, deliveryCount).catch((error) => {
      const message = `The job ${describeRecord(delivery.record)} ${reason} and could not be parked, so the broker may drop it if this worker crashes`
      cluster.world.logger.log('WARN', LOGGER, message, error)
    })

    this.#protecting++
    void endsWithin(cluster.world, parked, PROTECT_MS).finally(() => {
      this.#protecting--
      wake()
    })
  }

  /** Parks a job. Repeated calls for the same job run in order. */
  #park(delivery: Delivery, deliveryCount: number): Promise<void> {
    const replace = () => this.#replaceLock(delivery, deliveryCount)
    const move = (this.#moves.get(delivery)?.then(replace, replace) ?? replace()).finally(() => {
      if (this.#moves.get(delivery) === move) this.#moves.delete(delivery)
    })
    this.#moves.set(delivery, move)
    return move
  }

  async #replaceLock(delivery: Delivery, deliveryCount: number): Promise<void> {
    const { parking, wake } = this.#options
    const isWanted = () =>
      delivery.job.state !== 'gone' && (!isParked(delivery) || deliveryCount < delivery.lock.deliveryCount)
    if (parking === undefined) throw new Error('Only a consumer created by a Kafka object can park jobs')
    if (!isWanted()) return

    const parked = await parking.put(delivery, deliveryCount)
    if (!isWanted()) return parked.settle('accept')

    assert(parked.isHeld, 'a job is acknowledged only after it is settled or durably copied')
    delivery.lock.settle('accept')
    delivery.lock = parked
    delivery.backend = this
    wake()
  }
}

export function isParked({ lock }: Pick<Delivery, 'lock'>): boolean {
  return lock instanceof ParkedLock
}
