// Parses offsets and times on the command line. Kept small, so that help and completion do not load the client.
import { usageError } from './arguments.ts'
import type { CommandIo } from './io.ts'

/** Parses a non-negative integer. Returns NaN for anything else, including an empty string (`--offset "$UNSET"`). */
export function wholeNumber(text: string): number {
  const value = Number(text)
  return /^\d+$/.test(text) && Number.isSafeInteger(value) ? value : Number.NaN
}

const words: Readonly<Record<string, string>> = { earliest: 'start', beginning: 'start', latest: 'end' }

/** Accepts Kafka's names for start and end too. */
export const normalizePosition = (text: string): string => words[text] ?? text

/** An offset that looks like a timestamp and is beyond all end offsets was probably meant as @TIME. */
export function rejectTimestampAsOffset(offset: number, ends: Iterable<number>, option: string): void {
  if (offset >= OLDEST_TIME && [...ends].every((end) => offset > end))
    throw usageError(`${option} ${offset} is beyond all offsets: for a timestamp, use @${offset}`)
}

/** As milliseconds, this is 12 January 1970. As seconds, it is in 2001. */
const OLDEST_TIME = 1e9

/** Prints notes about the interpretation of arguments to standard error. */
export const warnTo =
  ({ err }: CommandIo) =>
  (message: string): void =>
    err(`${message}\n`)

const DATE = /^(\d{4})-(\d\d)-(\d\d)(?:[T ](\d\d:\d\d(?::\d\d)?)(?:[.,](\d+))?(?: ?(Z|[+-]\d\d)(?::?(\d\d))?)?)?$/i

/** Matches 20240305 and 202403051000, which as milliseconds would be times in the 1970s. */
const COMPACT_DATE = /^(19|20)\d\d(0[1-9]|1[0-2])([0-2]\d|3[01])([0-2]\d[0-5]\d)?$/

/** A number of ten digits is read as seconds, as `date +%s` prints them. As ms it would be a time in 1970. */
export const areSeconds = (text: string): boolean => /^\d{10}$/.test(text)

/**
 * Converts `1700000000000` or `2026-11-21T10:00:00Z` to epoch milliseconds. `report` explains how ambiguous input was
 * interpreted: seconds, and times without a zone. Other formats are rejected, because JavaScript would accept almost
 * any string as a date.
 */
export function parseTime(text: string, option: string, report: (message: string) => void = () => {}): number {
  const given = text.trim()
  const isDigits = /^\d{1,13}$/.test(given) && !COMPACT_DATE.test(given)
  const time = isDigits ? Number(given) * (areSeconds(given) ? 1000 : 1) : parseDate(given)
  const isYear = isDigits && Number(given) > 0 && Number(given) < OLDEST_TIME
  if (Number.isNaN(time) || isYear)
    throw usageError(`${option} must be in ms since 1970 or ISO 8601 (2026-11-21T10:00:00Z), not ${text}`)
  const reading = isDigits ? guessUnit(given) : describeZone(given, time)
  if (reading !== undefined) report(`${text} is read as ${reading}: ${new Date(time).toISOString()}`)
  return time
}

/** Undefined if the number is unambiguous. 11 or 12 digits (ms before 2002) suggest that a digit is missing. */
function guessUnit(digits: string): string | undefined {
  if (areSeconds(digits)) return 'seconds'
  return digits.length === 11 || digits.length === 12 ? 'ms' : undefined
}

/** Undefined if the string specifies its time zone, or if the local zone is UTC. */
function describeZone(text: string, time: number): string | undefined {
  if (new Date(time).getTimezoneOffset() === 0) return undefined
  if (!text.includes(':')) return 'midnight in UTC'
  return /:\d\d([.,]\d+)?$/.test(text) && !/[+-]\d\d:\d\d$/.test(text) ? 'local time' : undefined
}

/** NaN for another format, or for a day that does not exist. */
function parseDate(text: string): number {
  const [, year, month, day, time, fraction = '0', zone = '', zoneMinutes = '00'] = DATE.exec(text) ?? []
  if (
    year === undefined ||
    new Date(Date.UTC(Number(year), Number(month) - 1, Number(day))).getUTCDate() !== Number(day)
  )
    return Number.NaN
  if (time === undefined) return Date.parse(text)
  const offset = /^[+-]/.test(zone) ? `${zone}:${zoneMinutes}` : zone.toUpperCase()
  return Date.parse(`${year}-${month}-${day}T${time}${time.length === 5 ? ':00' : ''}.${fraction}${offset}`)
}
