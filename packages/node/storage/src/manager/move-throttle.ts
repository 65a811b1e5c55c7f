// `replica.alter.log.dirs.io.max.bytes.per.second`, for all moves of a node together. In Apache Kafka: the
// ReplicationQuotaManager for log directories.

import { sleep, type World } from '@odradek/world'

/** A smaller debt is not worth a timer. */
const DEBT_MS_MAX = 100
/** After this long, a waiting move rechecks whether it was cancelled or the rate has changed. */
const WAIT_MS_MAX = 1000

export class MoveThrottle {
  readonly #world: World
  readonly bytesPerSecond: () => number
  /** The bytes that were copied ahead of the rate. */
  #debtBytes = 0
  #paidAtMs: number

  constructor(world: World, bytesPerSecond: () => number) {
    this.#world = world
    this.bytesPerSecond = bytesPerSecond
    this.#paidAtMs = world.clock.monotonicMs()
  }

  /** Charges the bytes and returns undefined, or returns a promise to await before calling again. */
  admit(bytes: number): Promise<void> | undefined {
    const [nowMs, rate] = [this.#world.clock.monotonicMs(), this.bytesPerSecond()]
    if (nowMs > this.#paidAtMs)
      this.#debtBytes = Math.max(0, this.#debtBytes - (rate * (nowMs - this.#paidAtMs)) / 1000)
    this.#paidAtMs = nowMs

    const debtMs = (1000 * this.#debtBytes) / rate
    if (debtMs > DEBT_MS_MAX) return sleep(this.#world, Math.min(debtMs, WAIT_MS_MAX))
    this.charge(bytes)
    return undefined
  }

  /** A negative number corrects an estimate that was too high. */
  charge(bytes: number): void {
    this.#debtBytes = Math.max(0, this.#debtBytes + bytes)
  }
}
