// Reads every time and every duration that a program passes to the public API, as milliseconds. Callers check the range.
//
// The types describe Temporal's values by their string tags, so that declarations compile with a `lib` that lacks
// Temporal. The tags also identify the values of a polyfill or another realm.
import { OdradekError } from '../errors.ts'

/** A `Temporal.Duration`. */
export interface DurationLike {
  readonly [Symbol.toStringTag]: 'Temporal.Duration'
}

/** A `Date`, a `Temporal.Instant` or a `Temporal.ZonedDateTime`. */
export type TimeLike = Date | { readonly [Symbol.toStringTag]: 'Temporal.Instant' | 'Temporal.ZonedDateTime' }

/** Milliseconds, or a `Temporal.Duration` without months or years. A day is 24 hours. */
export type DurationInput = number | DurationLike

/** Milliseconds since 1970, a `Date`, a `Temporal.Instant` or a `Temporal.ZonedDateTime`. */
export type TimeInput = number | TimeLike

/** Options whose durations have been read. */
export type InMs<Options> = { [Name in keyof Options]: Exclude<Options[Name], DurationLike> }

type CreateError = (message: string) => Error

const invalidConfig: CreateError = (message) => new OdradekError('INVALID_CONFIG', message)

/** Environment variables and query parameters are strings. */
const DIGITS = /^\s*\d+\s*$/
const UNIT_NS = Object.entries({
  weeks: 604_800_000_000_000n,
  days: 86_400_000_000_000n,
  hours: 3_600_000_000_000n,
  minutes: 60_000_000_000n,
  seconds: 1_000_000_000n,
  milliseconds: 1_000_000n,
  microseconds: 1000n,
  nanoseconds: 1n
})

/** A Temporal.Duration is rounded up to whole milliseconds, so that no wait ends early. */
export function readDuration(name: string, value: DurationInput, createError = invalidConfig): number {
  if (typeof value === 'number' && !Number.isNaN(value)) return value
  if (typeof value === 'string' && DIGITS.test(value)) return Number(value)
  if (!isDuration(value)) {
    throw createError(`${name} must be a number of ms or a Temporal.Duration, not ${describe(value)}`)
  }

  const amounts = value as unknown as Record<string, number>
  if (amounts.years !== 0 || amounts.months !== 0) {
    throw createError(`${name} cannot be ${value}, because months and years vary in length: give it in days`)
  }
  const ns = UNIT_NS.reduce((sum, [unit, unitNs]) => sum + BigInt(amounts[unit]) * unitNs, 0n)
  return Number((ns > 0n ? ns + 999_999n : ns) / 1_000_000n)
}

export function readTime(name: string, value: TimeInput, createError = invalidConfig): number {
  if (typeof value === 'number' && !Number.isNaN(value)) return value
  if (typeof value === 'string' && DIGITS.test(value)) return Number(value)

  const kind = readKind(value)
  if (kind === 'Temporal.Instant' || kind === 'Temporal.ZonedDateTime') return Object(value).epochMilliseconds
  if (kind === 'Date' && !Number.isNaN(Number(value))) return Number(value)

  const advice = /^Temporal\.PlainDate/.test(kind) ? ', which has no time zone: call toZonedDateTime(zone)' : ''
  throw createError(`${name} must be ms since 1970, a Date or a Temporal.Instant, not ${describe(value)}${advice}`)
}

export function isDuration(value: unknown): value is DurationLike {
  return typeof value === 'object' && readKind(value) === 'Temporal.Duration'
}

/** True for a Date and for every Temporal value, none of which is an object of options. */
export function isTimeObject(value: unknown): boolean {
  return typeof value === 'object' && /^(Date$|Temporal\.)/.test(readKind(value))
}

/**
 * Reads a Kafka setting whose name ends with a unit of time, if it is given as an object. Returns any other value
 * unchanged, for the setting's own parser.
 */
export function readDurationSetting<T>(name: string, value: T, createError = invalidConfig): InMs<[T]>[0] | number {
  const unit = typeof value === 'object' && value !== null ? /\.(ms|seconds)$/.exec(name)?.[1] : undefined
  if (unit === undefined) return value as InMs<[T]>[0]
  return Math.ceil(readDuration(name, value as DurationInput, createError) / (unit === 'ms' ? 1 : 1000))
}

/**
 * Returns the options with each one whose name ends with `Ms` as a number, where null counts as unset. They are copied
 * only if one changes.
 */
export function withDurations<Options>(what: string, given: Options, createError = invalidConfig): InMs<Options> {
  let options = given
  for (const name in given) {
    const value = name.endsWith('Ms') ? given[name] : undefined
    if (value === undefined || (typeof value === 'number' && !Number.isNaN(value))) continue
    const ms = value === null ? undefined : readDuration(`${what}: ${name}`, value as DurationInput, createError)
    options = { ...options, [name]: ms }
  }
  return options as InMs<Options>
}

function readKind(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}

function describe(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value)
  if (typeof value === 'bigint') return `${value}n`
  if (typeof value === 'function') return 'a function'
  if (typeof value !== 'object' || value === null) return String(value)

  const kind = readKind(value)
  if (kind === 'Date' && Number.isNaN(Number(value))) return 'an invalid Date'
  return `${/^[AEIO]/.test(kind) ? 'an' : 'a'} ${kind === 'Object' ? 'object' : kind}`
}
