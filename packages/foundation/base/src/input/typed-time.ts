// Parses the times that users type, on the command line and in the console.

/** As milliseconds, this is 12 January 1970. As seconds, it is in 2001. */
export const OLDEST_TYPED_TIME = 1e9

const DATE = /^(\d{4})-(\d\d)-(\d\d)(?:[T ](\d\d:\d\d)(?:(:\d\d)(?:[.,](\d+))?)?(?: ?(Z|[+-]\d\d)(?::?(\d\d))?)?)?$/i

/** Matches 20240305 and 202403051000, which as milliseconds would be times in the 1970s. */
const COMPACT_DATE = /^(19|20)\d\d(0[1-9]|1[0-2])([0-2]\d|3[01])([0-2]\d[0-5]\d)?$/

/**
 * Converts `1700000000000` or `2026-11-21T10:00:00Z` to epoch milliseconds. Ten digits are seconds, as `date +%s`
 * prints them. A time without a zone is in `defaultZone`, and a date alone is midnight in UTC. Returns NaN for other
 * formats, because JavaScript would accept almost any string as a date.
 */
export function parseTypedTime(text: string, defaultZone: 'local' | 'UTC'): number {
  if (/^\d{1,13}$/.test(text)) {
    const number = Number(text)
    if (COMPACT_DATE.test(text) || (number > 0 && number < OLDEST_TYPED_TIME)) return Number.NaN
    return text.length === 10 ? number * 1000 : number
  }

  const [, year, month, day, time, seconds = ':00', fraction = '0', zone, zoneMinutes = '00'] = DATE.exec(text) ?? []
  // JavaScript reads 30 February as a day in March.
  const midnight = new Date(`${year}-${month}-${day}T00:00Z`)
  if (midnight.getUTCDate() !== Number(day)) return Number.NaN
  if (time === undefined) return midnight.getTime()

  const given = zone?.toUpperCase() ?? (defaultZone === 'UTC' ? 'Z' : '')
  const offset = /^[+-]/.test(given) ? `${given}:${zoneMinutes}` : given
  return Date.parse(`${year}-${month}-${day}T${time}${seconds}.${fraction}${offset}`)
}
