// Recognizes cron expressions and time zones that mean something else in other schedulers, and names the clear form.
import { WEEKDAYS } from './cron-readings.ts'
import type { ScheduleRule } from './job-ids.ts'

const LONG_NAMES =
  /\b(?:(?:sun|mon|tues|wednes|thurs|fri|satur)day|january|february|march|april|june|july|august|(?:septem|octo|novem|decem)ber)(?=L?\b)/gi

/** Abbreviations that are not IANA names, but that Node accepts: its reading, and then the other meanings. */
const ZONES = new Map([
  ['ACT', { readAs: 'Australia/Darwin', others: 'Australia/Sydney or America/Rio_Branco' }],
  ['ART', { readAs: 'Africa/Cairo', others: 'America/Argentina/Buenos_Aires' }],
  ['AST', { readAs: 'America/Anchorage', others: 'America/Halifax, America/Puerto_Rico or Asia/Riyadh' }],
  ['BST', { readAs: 'Asia/Dhaka', others: 'Europe/London' }],
  ['CST', { readAs: 'America/Chicago', others: 'Asia/Shanghai or America/Havana' }],
  ['ECT', { readAs: 'Europe/Paris', others: 'America/Guayaquil' }],
  ['IST', { readAs: 'Asia/Kolkata', others: 'Europe/Dublin or Asia/Jerusalem' }],
  ['NST', { readAs: 'Pacific/Auckland', others: 'America/St_Johns' }],
  ['SST', { readAs: 'Pacific/Guadalcanal', others: 'Pacific/Pago_Pago or Asia/Singapore' }]
])

/** Leaders read only the three-letter names of days and months. */
export function abbreviateCronNames(cron: string): string {
  return cron.replace(LONG_NAMES, (name) => name.slice(0, 3))
}

export function describeAmbiguity(rule: ScheduleRule | undefined): string | undefined {
  if (rule === undefined || 'everyMs' in rule) return undefined

  const { cron, timeZone } = rule
  const translated = translateAwsCron(cron)
  if (translated !== undefined) {
    return `The cron expression "${cron}" is ambiguous: the first of six fields is the second here, but the minute in AWS. Write "${translated}" for the meaning in AWS, or "${cron.replace('?', '*')}" for seconds first`
  }

  const zone = ZONES.get(timeZone.toUpperCase())
  if (zone === undefined) return undefined
  return `The time zone "${timeZone}" is ambiguous, and is read as ${zone.readAs}. Write that name, or the one that you mean, such as ${zone.others}`
}

/**
 * AWS has minute, hour, day, month, weekday and year, with `?` in exactly one of the two day fields. With the seconds
 * first, that `?` would be the hour or the month. Returns undefined for any other expression.
 */
function translateAwsCron(cron: string): string | undefined {
  const fields = cron.trim().split(/\s+/)
  const [minute, hour, day, month, weekday, year] = fields
  const hasOneMark = cron.indexOf('?') === cron.lastIndexOf('?') && (day === '?' || weekday === '?')
  if (fields.length !== 6 || !hasOneMark || !/^(\*|\d{4})/.test(year)) return undefined

  // AWS counts the days from Sunday as 1, and `L` alone is the last of them.
  const named = weekday.replace(/^L$/i, '7').replace(/(?<![#/\d])[1-7](?!\d)/g, (digit) => WEEKDAYS[Number(digit) - 1])
  const five = [minute, hour, day, month, named].join(' ').replace('?', '*')
  return year === '*' ? five : `0 ${five} ${year}`
}
