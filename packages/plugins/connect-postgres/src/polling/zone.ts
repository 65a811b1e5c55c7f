// Converts between instants and the times of `db.timezone`, both as microseconds.

import { floorDivide } from '@odradek/connectors/shared'
import type { PollingSettings } from './settings.ts'

type Zone = Pick<PollingSettings, 'toLocalMs'>

const DAY_US = 86_400_000_000n

export function toLocalUs({ toLocalMs }: Zone, instantUs: bigint): bigint {
  if (toLocalMs === undefined) return instantUs
  const ms = Number(floorDivide(instantUs, 1000n))
  return instantUs + BigInt(toLocalMs(ms) - ms) * 1000n
}

/** As in Java, a time that occurs twice is the later instant, and one that the clocks skipped moves forward. */
export function toInstantUs(zone: Zone, localUs: bigint): bigint {
  if (zone.toLocalMs === undefined) return localUs
  const withOffsetAt = (instantUs: bigint): bigint => localUs - (toLocalUs(zone, instantUs) - instantUs)
  const later = withOffsetAt(localUs + DAY_US)
  return toLocalUs(zone, later) === localUs ? later : withOffsetAt(localUs - DAY_US)
}

/** For offsets a skipped time moves back instead, so that a restart repeats rows and skips none. */
export function toOffsetUs(zone: Zone, localUs: bigint): bigint {
  const instantUs = toInstantUs(zone, localUs)
  return instantUs - (toLocalUs(zone, instantUs) - localUs)
}
