// The backend for Odradek's brokers, built on their lock requests. Returning a job uses no delivery, a job in backoff
// takes no room in the lock window, and locks and acknowledgements follow a partition to its next leader.
import { assert } from '@odradek/base'
import { LockAction } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { endsWithin, unlessAborted } from '../../network/retry.ts'
import type { ShareFetcher } from '../share-fetcher.ts'
import type { SharePartition } from '../share-partition.ts'
import { BrokerLock, type Delivery, type Disposition, type JobBackend, type RequeueCost } from './delivery.ts'
import type { WorkerHistory } from './history.ts'
import { isAwaitingRetry, type Offer } from './job.ts'

interface OdradekBackendOptions {
  readonly world: World
  readonly fetcher: ShareFetcher
  readonly history: WorkerHistory
  readonly wake: () => void
  readonly onCancelled: (delivery: Delivery) => void
}

/** A renewal also detects a leader change, which it must do well within the new leader's reclaim period of 3 s. */
const RENEWAL_INTERVAL_MS = 750
const REQUEST_TIMEOUT_MS = 120_000
const CLOSE_TIMEOUT_MS = 3000
const OFFER_ACTIONS = { none: LockAction.HOLD, retry: LockAction.OFFER, lastAttempt: LockAction.OFFER_LAST_ATTEMPT }

export class OdradekBackend implements JobBackend {
  readonly #options: OdradekBackendOptions
  /**
   * Each job's last outstanding operation. Operations run in order, because a renewal could otherwise reclaim a
   * released job.
   */
  readonly #operations = new Map<Delivery, Promise<void>>()
  readonly #accepts = new Set<Promise<unknown>>()
  #isClosed = false

  constructor(options: OdradekBackendOptions) {
    this.#options = options
  }

  /** The broker keeps a job beyond its delivery limit, so no job needs protection. */
  onAcquired(): void {}

  onBackoff(delivery: Delivery): void {
    void this.renew(delivery)
  }

  onOutage(): void {}

  renewalIntervalMs({ job }: Delivery, lockMs: number): number {
    return Math.min(lockMs / 4, isAwaitingRetry(job) ? Infinity : RENEWAL_INTERVAL_MS)
  }

  renew(delivery: Delivery): Promise<void> {
    return this.#request(delivery, isAwaitingRetry(delivery.job) ? LockAction.WAIT : LockAction.HOLD, false)
  }

  confirmRun(delivery: Delivery, offer: Offer): Promise<void> {
    return this.#request(delivery, OFFER_ACTIONS[offer], true)
  }

  confirmFailure(delivery: Delivery): Promise<void> {
    return this.#request(delivery, LockAction.STORE, true)
  }

  settle(delivery: Delivery, disposition: Disposition): void {
    if (this.#operations.has(delivery)) void this.#enqueue(delivery, async () => this.#settleNow(delivery, disposition))
    else this.#settleNow(delivery, disposition)
  }

  requeueCost(): RequeueCost {
    return 'free'
  }

  /** Resends a failed acceptance to the current leader. Returns false if this worker has not accepted the record. */
  acceptAgain({ id, location }: SharePartition, offset: number): boolean {
    const past = this.#options.history.find(id, offset)
    if (this.#isClosed || past === undefined || past.released !== undefined) return false

    const request = { ...location, offset, leaderEpoch: past.leaderEpoch, action: LockAction.ACCEPT, attempts: 0 }
    const accepting = this.#options.fetcher.locks.submit({ ...request, isUrgent: true, timeoutMs: REQUEST_TIMEOUT_MS })
    this.#accepts.add(accepting)
    void accepting.then(() => this.#accepts.delete(accepting))
    return true
  }

  async close(signal: AbortSignal): Promise<void> {
    const { world, fetcher } = this.#options
    const flushed = Promise.all(this.#operations.values()).then(() => Promise.all(this.#accepts))
    await endsWithin(world, unlessAborted(flushed, signal), CLOSE_TIMEOUT_MS).catch(() => {})
    this.#isClosed = true
    fetcher.locks.cancelAll()
  }

  #settleNow({ lock, record }: Delivery, disposition: Disposition): void {
    if (lock.isHeld) lock.settle(disposition)
    else if (disposition === 'accept' && lock instanceof BrokerLock) this.acceptAgain(lock.partition, record.offset)
  }

  #request(delivery: Delivery, action: number, isUrgent: boolean): Promise<void> {
    return this.#enqueue(delivery, async () => {
      const { lock, record, job, storedAttempts } = delivery
      if (this.#isClosed || job.state === 'gone' || delivery.backend !== this) return
      assert(lock instanceof BrokerLock, 'only the Apache Kafka backend has parked jobs')

      const { offset, leaderEpoch = -1 } = record
      const attempts = Math.max(0, job.attempts - storedAttempts)
      const request = { ...lock.location, offset, leaderEpoch, action, attempts }
      const grant = await this.#options.fetcher.locks.submit({ ...request, isUrgent, timeoutMs: REQUEST_TIMEOUT_MS })
      if (delivery.backend !== this) return

      delivery.lock.drop()
      if (grant === undefined) return

      grant.partition.hold(record)
      delivery.lock = new BrokerLock(grant.partition, record, grant.deliveryCount)
      if (grant.isCancelled) this.#options.onCancelled(delivery)
    })
  }

  #enqueue(delivery: Delivery, operation: () => Promise<void>): Promise<void> {
    const done = (this.#operations.get(delivery)?.then(operation) ?? operation()).then(() => {
      if (this.#operations.get(delivery) === done) this.#operations.delete(delivery)
      this.#options.wake()
    })
    this.#operations.set(delivery, done)
    return done
  }
}
