// The time between attempts. In Apache Kafka: ExponentialBackoff.
import type { World } from './ports.ts'

export interface Backoff {
  readonly initialMs: number
  readonly maxMs: number
}

/** The initial time, doubled for each failure, up to the maximum. `failures` counts from 0. */
export function exactBackoffMs({ initialMs, maxMs }: Backoff, failures: number): number {
  // The exponent has a limit, because an initial time of 0 multiplied by Infinity is NaN.
  return Math.min(maxMs, initialMs * 2 ** Math.min(failures, 30))
}

/** `exactBackoffMs` ± 20 %, as in the Java client, so that callers that fail together do not retry together. */
export function backoffMs(backoff: Backoff, failures: number, world: Pick<World, 'random'>): number {
  return exactBackoffMs(backoff, failures) * (0.8 + world.random.below(4001) / 10_000)
}
