// Dates and times as PostgreSQL's ISO text and as counts since 1970, over PostgreSQL's whole range: years before
// Christ, years beyond those of JavaScript's Date, and both infinities.

const DAY_MS = 86_400_000
const DAY_US = 86_400_000_000n
/** The Gregorian calendar repeats after 400 years. */
const CYCLE_DAYS = 146_097

/** The counts that stand for infinite timestamps in Debezium's records, in every unit. */
export const INFINITE_TIMESTAMPS: ReadonlyMap<string, bigint> = new Map([
  ['infinity', 9223372036825200000n],
  ['-infinity', -9223372036832400000n]
])
/** Since version 3.7, Debezium writes these in microseconds and nanoseconds. */
export const INFINITE_MICROSECONDS: ReadonlyMap<string, bigint> = new Map([
  ['infinity', 2n ** 63n - 1n],
  ['-infinity', -(2n ** 63n)]
])
export const INFINITE_DATES: ReadonlyMap<string, bigint> = new Map([
  ['infinity', 2147483647n],
  ['-infinity', -2147483648n]
])

/** Debezium's counts of days for infinite dates are the overflows of larger numbers. */
export const DEBEZIUM_INFINITE_DATES: ReadonlyMap<string, bigint> = new Map([
  ['infinity', 2146033979n],
  ['-infinity', -2147472691n]
])

const pad = (value: number | bigint, length = 2): string => String(value).padStart(length, '0')
const parseYear = (text: string): number =>
  text.endsWith(' BC') ? 1 - Number.parseInt(text, 10) : Number.parseInt(text, 10)

/** Days of a date or a timestamp. */
export function parseDays(text: string): number {
  const [, month, day] = text.split(/[- ]/, 3).map(Number)
  const year = parseYear(text)
  const cycles = Math.floor((year - 2000) / 400)
  return Date.UTC(year - cycles * 400, month - 1, day) / DAY_MS + cycles * CYCLE_DAYS
}

export function parseTimeUs(text: string): number {
  const [hours, minutes, seconds] = text.split(':').map(Number)
  return (hours * 60 + minutes) * 60_000_000 + Math.round(seconds * 1_000_000)
}

export const parseTimestampUs = (text: string): bigint =>
  BigInt(parseDays(text)) * DAY_US + BigInt(parseTimeUs(text.split(' ')[1]))

export const floorDivide = (value: bigint, divisor: bigint): bigint =>
  value / divisor - (value % divisor < 0n ? 1n : 0n)

/** `time` stands between the day and the era. */
export function formatDays(days: number, time = ''): string {
  const cycles = Math.floor(days / CYCLE_DAYS)
  const date = new Date((days - cycles * CYCLE_DAYS) * DAY_MS)
  return withYear(
    date.getUTCFullYear() + cycles * 400,
    `-${pad(date.getUTCMonth() + 1)}-${pad(date.getUTCDate())}${time}`
  )
}

const withYear = (year: number, rest: string): string =>
  year > 0 ? pad(year, 4) + rest : `${pad(1 - year, 4)}${rest} BC`

/** A TIME of MySQL is a duration, which can be negative or longer than a day. */
export function formatTimeUs(us: bigint): string {
  if (us < 0n) return `-${formatTimeUs(-us)}`
  const seconds = us / 1_000_000n
  return `${pad(seconds / 3600n)}:${pad((seconds / 60n) % 60n)}:${pad(seconds % 60n)}.${pad(us % 1_000_000n, 6)}`
}

export function formatTimestampUs(us: bigint): string {
  const days = floorDivide(us, DAY_US)
  return formatDays(Number(days), ` ${formatTimeUs(us - days * DAY_US)}+00`)
}

/** A timestamptz in UTC as ISO 8601, which has a year 0 and signs instead of eras. */
export function toIso(text: string): string {
  const match = /^\d+(-\d\d-\d\d) ([\d:]+)\.?(\d*)/.exec(text)
  if (match === null) return text
  const year = parseYear(text)
  return `${year < 0 ? '-' : year > 9999 ? '+' : ''}${pad(Math.abs(year), 4)}${match[1]}T${match[2]}.${match[3].padEnd(6, '0')}Z`
}

/** Removes the zeros at the end of a fraction, and a point without digits. */
export const withoutZeros = (text: string): string => (text.includes('.') ? text.replace(/\.?0*$/, '') : text)

export function fromIso(text: string): string {
  const match = /^([+-]?\d+)(-\d\d-\d\d)T(.*)$/.exec(text)
  return match === null ? text : withYear(Number(match[1]), `${match[2]} ${match[3]}`)
}
