// The time between attempts.
import type { World } from '@odradek/world'

export interface Backoff {
  readonly initialMs: number
  readonly maxMs: number
}

/** Doubles for each failure up to the maximum, ± 20 %, as in the Java client. `failures` counts from 0. */
export function backoffMs({ initialMs, maxMs }: Backoff, failures: number, world: Pick<World, 'random'>): number {
  const term = Math.min(maxMs, initialMs * 2 ** Math.min(failures, 30))
  return term * (0.8 + world.random.below(4001) / 10_000)
}
