// Says when committed offsets are due to be committed again. With the consumer and streams protocols, and without a
// membership, Apache Kafka counts an offset's retention from its last commit. The offset of a quiet partition would
// then expire as soon as its consumer stops.
import type { World } from '@odradek/world'

export const RENEWAL_INTERVAL_MS = 3_600_000

export class RenewalTimer {
  readonly #clock: World['clock']
  #renewedAtMs: number

  constructor({ clock }: Pick<World, 'clock'>, firstDelayMs = 0) {
    this.#clock = clock
    this.#renewedAtMs = clock.now() - RENEWAL_INTERVAL_MS + firstDelayMs
  }

  /** True after the first delay, and then hourly. Retention follows the wall clock, which also counts the sleep of a machine. */
  get isDue(): boolean {
    return this.isOlderThan(RENEWAL_INTERVAL_MS)
  }

  isOlderThan(intervalMs: number): boolean {
    return Math.abs(this.#clock.now() - this.#renewedAtMs) >= intervalMs
  }

  restart(): void {
    this.#renewedAtMs = this.#clock.now()
  }
}
