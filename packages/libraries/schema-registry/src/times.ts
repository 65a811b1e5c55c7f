// The dates and Temporal values that a schema's time types accept, as nanoseconds.
import { readKind } from './fields.ts'

const NANOS_PER_MS = 1_000_000n

/** Nanoseconds since 1970 for a `Date` or a `Temporal.Instant`, and otherwise undefined. */
export function instantNanos(value: unknown): bigint | undefined {
  const kind = readKind(value)
  if (kind === 'Temporal.Instant') return (value as Temporal.Instant).epochNanoseconds
  if (kind !== 'Date') return undefined

  const ms = (value as Date).getTime()
  if (Number.isNaN(ms)) throw new Error('an invalid Date cannot be a timestamp')
  return BigInt(ms) * NANOS_PER_MS
}

/** For a value of `kind`, a Temporal type without a time zone: nanoseconds since 1970, or since midnight. */
export function localNanos(value: unknown, kind: 'PlainDate' | 'PlainDateTime' | 'PlainTime'): bigint | undefined {
  if (readKind(value) !== `Temporal.${kind}`) return undefined

  const local =
    kind === 'PlainTime'
      ? new Temporal.PlainDate(1970, 1, 1).toPlainDateTime(value as Temporal.PlainTime)
      : (value as Temporal.PlainDateTime)
  if (local.calendarId !== 'iso8601') throw new Error(`${local} would lose its calendar. Pass withCalendar('iso8601')`)
  return local.toZonedDateTime('UTC').epochNanoseconds
}
