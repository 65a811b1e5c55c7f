// The units that a rule declares for numeric times, as in `timestamptz:s`. With several units, as in
// `timestamptz:s,ms`, the magnitude of each number selects one.

import type { Decimal } from '@odradek/connect'
import { UNIT_NANOS, type Unit } from './source-types.ts'
import { countToMoment, type Moment } from './times.ts'

/** The coarsest first. */
const UNITS = new Map<string, Unit>([
  ['s', 'seconds'],
  ['ms', 'milliseconds'],
  ['us', 'microseconds'],
  ['ns', 'nanoseconds']
])

/** What a number counts if neither its schema nor a rule names a unit. */
export const PLAIN_UNIT: Unit = 'milliseconds'

/** The last day of 9999 fits in every zone. */
export const LAST_MS = Date.UTC(10_000, 0, 2)
/** Beyond this, a count of one unit is as likely a count of the next finer one in the years around 1970. */
const LAST_CERTAIN_MS = Date.UTC(2200, 0, 1)

/** The coarsest first. Undefined unless the text names only units. */
export function parseUnits(text: string): Unit[] | undefined {
  const names = text.split(',')
  if (!names.every((name) => UNITS.has(name))) return undefined
  return [...UNITS].filter(([name]) => names.includes(name)).map(([, unit]) => unit)
}

export function formatUnits(units: readonly Unit[]): string {
  return [...UNITS].flatMap(([name, unit]) => (units.includes(unit) ? [name] : [])).join()
}

function isWithin(moment: Moment | undefined, limitMs: number): boolean {
  const limit = BigInt(limitMs) * UNIT_NANOS.milliseconds
  return typeof moment !== 'bigint' || (moment <= limit && moment >= -limit)
}

/** A number that is too large for its unit counts a finer one, or is a date in digits, such as 20240813. */
export const isTooFar = (moment: Moment | undefined): boolean => !isWithin(moment, LAST_MS)

/** The coarsest unit in which the number is no later than the year 9999. */
export function findUnit(count: Decimal, units: readonly Unit[] = [...UNITS.values()]): Unit | undefined {
  return units.find((unit) => !isTooFar(countToMoment(count, unit)))
}

/** Undefined for a number that is too large for all units, or that may count either of two. */
export function countInUnits(count: Decimal, units: readonly Unit[]): Moment | undefined {
  const unit = findUnit(count, units)
  const moment = unit && countToMoment(count, unit)
  const isFinest = unit === units.at(-1)
  return isFinest || isWithin(moment, LAST_CERTAIN_MS) ? moment : undefined
}
