// Parses numbers, times and sizes in the forms that the pages display and that users type.
import { parseTypedTime } from '@odradek/base'
import { Refusal } from './refusal.ts'

/** Removes thousands separators, as in 83,340. Other commas are kept, because 1,5 may be a decimal fraction. */
export const withoutSeparators = (text: string): string =>
  /^[1-9]\d{0,2}(,\d{3})+(\.\d+)?$/.test(text) ? text.replaceAll(',', '') : text

const NUMBER = /^[-+]?(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?$/i
const WITH_DECIMAL_POINT = /^[-+]?[1-9]\d{0,2}([,' \u00a0\u202f])\d{3}(\1\d{3})*(\.\d+)?$/
const WITH_DECIMAL_COMMA = /^[-+]?(\d+|[1-9]\d{0,2}([.' \u00a0\u202f])\d{3}(\2\d{3})*)(,\d+)?$/

/**
 * Converts 1,234.5 or 1.234,5 to 1234.5. Undefined if the string is not a number. An ambiguous number is read as the
 * pages print it: 1,000 is a thousand, and 1.000 is one.
 */
export function normalizeNumber(text: string): string | undefined {
  if (NUMBER.test(text)) return text
  if (WITH_DECIMAL_POINT.test(text)) return text.replace(/[^\d.-]/g, '')
  return WITH_DECIMAL_COMMA.test(text) ? text.replace(/[^\d,-]/g, '').replace(',', '.') : undefined
}

/** Parses an integer from a query or form field. Undefined if the field is empty. */
export function wholeNumber(
  text: string | null | undefined,
  name: string,
  { least = 0, most = Number.MAX_SAFE_INTEGER } = {}
): number | undefined {
  if (text === null || text === undefined || text.trim() === '') return undefined
  const digits = withoutSeparators(text.trim())
  const value = Number(digits)
  if (!/^\d+$/.test(digits) || value < least || value > most)
    throw new Refusal(
      'USAGE',
      `${name} must be a whole number from ${least}${most === Number.MAX_SAFE_INTEGER ? ' upward' : ` to ${most}`}, not ${text}`
    )
  return value
}

/** Parses epoch milliseconds or ISO 8601. The default zone is UTC, because the browser's and console's may differ. */
export function parseTime(text: string, name: string): number {
  const time = parseTypedTime(text.trim(), 'UTC')
  // The unit of a shorter number is ambiguous, and a page cannot report how it was interpreted.
  if (Number.isNaN(time) || /^\d{1,11}$/.test(text.trim()))
    throw new Refusal('USAGE', `${name} must be a time like 2026-11-21T10:00:00Z or in ms since 1970, not ${text}`)
  return time
}

const TIMES: readonly (readonly [RegExp, number])[] = [
  [/^(ms|milliseconds?)$/i, 1],
  [/^(s|secs?|seconds?)$/i, 1000],
  [/^(mins?|minutes?)$/i, 60_000],
  [/^(h|hours?)$/i, 3_600_000],
  [/^(d|days?)$/i, 86_400_000],
  [/^(w|weeks?)$/i, 7 * 86_400_000],
  [/^(y|years?)$/i, 365 * 86_400_000]
]
const SIZES: readonly (readonly [RegExp, number])[] = [
  [/^(b|bytes?)$/i, 1],
  ...[...'KMGT'].flatMap((letter, index) => [
    [new RegExp(`^${letter}iB$`, 'i'), 1024 ** (index + 1)] as const,
    [new RegExp(`^${letter}B$`, 'i'), 1000 ** (index + 1)] as const
  ])
]

/** Parses a time such as `30s`, `5m` or `2 hours` into ms. A bare number is rejected, because its unit is a guess. */
export function parseDuration(text: string, name: string): number {
  const [, amount, word = ''] = /^(\d+(?:\.\d+)?)\s*([a-z]+)$/i.exec(text.trim()) ?? []
  const factor = TIMES.find(([pattern]) => pattern.test(word === 'm' ? 'min' : word))?.[1]
  if (factor !== undefined) return Math.round(Number(amount) * factor)
  throw new Refusal('USAGE', `${name} must be a time with its unit, such as 30s, 5min, 2h or 1d, not ${text}`)
}

/**
 * Converts a value to Kafka's format: `7 days` becomes 604800000. Non-numeric strings are left for the broker to check.
 */
export function parseSettingValue(name: string, typed: string): string {
  const unit = /\.(ms|bytes)$/.exec(name)?.[1]
  const text = typed.trim()
  if (unit === undefined)
    return withoutSeparators(text) === text || name.endsWith('.replicas') ? typed : withoutSeparators(text)
  if (text === '') throw new Refusal('USAGE', `${name} needs a value: enter one, or reset it to its default`)
  if (/^no limit$/i.test(text))
    return name.includes('retention.') && !name.startsWith('delete.') ? '-1' : '9223372036854775807'
  const [, amount, word] = /^(\d[\d,.]*)\s*([a-z]*)$/i.exec(text) ?? []
  if (amount === undefined) return typed
  if (word === '') return withoutSeparators(amount)
  const factor = (unit === 'ms' ? TIMES : SIZES).find(([pattern]) => pattern.test(word))?.[1]
  const value = Math.round(Number(withoutSeparators(amount)) * (factor ?? Number.NaN))
  if (Number.isSafeInteger(value)) return String(value)
  const example = unit === 'ms' ? 'a time such as 30 minutes, 12 hours or 7 days' : 'a size such as 500 MiB or 2 GB'
  throw new Refusal('USAGE', `${name} must be ${example}, not ${text}`)
}
