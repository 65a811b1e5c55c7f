// The letters of a SimpleDateFormat pattern, in English.
import { type CalendarDay, type CalendarField, weekday } from './calendar.ts'
import { unsupported } from './errors.ts'

/** A time in its zone. */
export interface LocalTime {
  readonly date: CalendarDay
  readonly hour: number
  /** Since midnight. */
  readonly ms: number
}

export interface Letter {
  readonly field: CalendarField
  /** The number that is printed, or the index of the name. */
  value(time: LocalTime): number
  /** The value of the field for a parsed number. */
  stored?(parsed: number): number
  /** Fewer than four letters print the first three characters. */
  readonly names?: readonly string[]
}

const MONTHS = [
  'January',
  'February',
  'March',
  'April',
  'May',
  'June',
  'July',
  'August',
  'September',
  'October',
  'November',
  'December'
]
const WEEKDAYS = ['Sunday', 'Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday']
const MONTH_NUMBER: Letter = { field: 'month', value: ({ date }) => date.month + 1, stored: (month) => month - 1 }
const MONTH_NAME: Letter = { field: 'month', value: ({ date }) => date.month, names: MONTHS }

function isoWeekday(parsed: number): number {
  if (parsed < 1 || parsed > 7) throw unsupported(`The weekday ${parsed}`)
  return parsed % 7
}

const LETTERS: Readonly<Record<string, Letter>> = {
  G: { field: 'era', value: ({ date }) => Number(date.year > 0), names: ['BC', 'AD'] },
  y: { field: 'year', value: ({ date }) => (date.year > 0 ? date.year : 1 - date.year) },
  Y: { field: 'weekYear', value: ({ date }) => date.weekYear },
  d: { field: 'dayOfMonth', value: ({ date }) => date.dayOfMonth },
  D: { field: 'dayOfYear', value: ({ date }) => date.dayOfYear },
  w: { field: 'weekOfYear', value: ({ date }) => date.weekOfYear },
  W: { field: 'weekOfMonth', value: ({ date }) => date.weekOfMonth },
  F: { field: 'weekdayInMonth', value: ({ date }) => date.weekdayInMonth },
  E: { field: 'weekday', value: ({ date }) => weekday(date.day), names: WEEKDAYS },
  u: { field: 'weekday', value: ({ date }) => weekday(date.day) || 7, stored: isoWeekday },
  a: { field: 'half', value: ({ hour }) => Number(hour >= 12), names: ['AM', 'PM'] },
  H: { field: 'hourOfDay', value: ({ hour }) => hour },
  k: { field: 'hourOfDay', value: ({ hour }) => hour || 24, stored: (hour) => (hour === 24 ? 0 : hour) },
  K: { field: 'hour', value: ({ hour }) => hour % 12 },
  h: { field: 'hour', value: ({ hour }) => hour % 12 || 12, stored: (hour) => (hour === 12 ? 0 : hour) },
  m: { field: 'minute', value: ({ ms }) => Math.floor(ms / 60_000) % 60 },
  s: { field: 'second', value: ({ ms }) => Math.floor(ms / 1000) % 60 },
  S: { field: 'millisecond', value: ({ ms }) => ms % 1000 }
}

/** Undefined for the letters of time zones, and for illegal ones. */
export function findLetter(character: string, count: number): Letter | undefined {
  if (character === 'M' || character === 'L') return count > 2 ? MONTH_NAME : MONTH_NUMBER
  return LETTERS[character]
}

/** Hours from UTC. Other names mean several zones, or zones whose offset has changed. */
export const ZONE_NAMES: readonly (readonly [short: string, long: string, hours: number])[] = [
  ['UTC', 'Coordinated Universal Time', 0],
  ['EST', 'Eastern Standard Time', -5],
  ['EDT', 'Eastern Daylight Time', -4],
  ['CST', 'Central Standard Time', -6],
  ['CDT', 'Central Daylight Time', -5],
  ['MST', 'Mountain Standard Time', -7],
  ['MDT', 'Mountain Daylight Time', -6],
  ['PST', 'Pacific Standard Time', -8],
  ['PDT', 'Pacific Daylight Time', -7],
  ['HST', 'Hawaii-Aleutian Standard Time', -10],
  ['CET', 'Central European Standard Time', 1],
  ['CEST', 'Central European Summer Time', 2],
  ['EET', 'Eastern European Standard Time', 2],
  ['EEST', 'Eastern European Summer Time', 3],
  ['JST', 'Japan Standard Time', 9],
  ['AEST', 'Australian Eastern Standard Time', 10],
  ['AEDT', 'Australian Eastern Daylight Time', 11],
  ['NZST', 'New Zealand Standard Time', 12],
  ['NZDT', 'New Zealand Daylight Time', 13]
]
