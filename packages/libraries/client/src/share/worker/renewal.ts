// Renews the locks of a worker's jobs, and reports lost locks. A lock is lost if the broker rejects its renewal, or if
// a renewal gets no response before the lock would have expired.
import type { Deliveries, Delivery } from './delivery.ts'

/** Covers the time that the previous renewal or the delivery spent in transit. */
const SAFETY_FACTOR = 0.95

export class LockRenewal {
  readonly #deliveries: Deliveries
  readonly #onLost: (delivery: Delivery) => void
  /** The deadline of each outstanding renewal. */
  readonly #deadlinesMs = new Map<Delivery, number>()

  constructor(deliveries: Deliveries, onLost: (delivery: Delivery) => void) {
    this.#deliveries = deliveries
    this.#onLost = onLost
  }

  tick({ nowMs, lockMs }: { readonly nowMs: number; readonly lockMs: number }): void {
    for (const delivery of this.#deliveries.all()) {
      const deadlineMs = this.#deadlinesMs.get(delivery)
      if (deadlineMs !== undefined) {
        if (nowMs >= deadlineMs) this.#onLost(delivery)
        continue
      }

      // A renewal must not reclaim a job that the worker is offering to others, or has given up.
      const { job, lock, backend, renewedAtMs } = delivery
      if (job.state === 'confirming' || (job.state === 'lost' && !lock.isHeld)) continue

      const intervalMs = backend.renewalIntervalMs(delivery, lockMs)
      if (lock.isHeld && nowMs - renewedAtMs < intervalMs) continue

      delivery.renewedAtMs = nowMs
      this.#deadlinesMs.set(delivery, nowMs + SAFETY_FACTOR * lockMs - intervalMs)
      void backend.renew(delivery).then(() => {
        this.#deadlinesMs.delete(delivery)
        if (!delivery.lock.isHeld) this.#onLost(delivery)
      })
    }
  }
}
