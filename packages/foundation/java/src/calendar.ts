// Java's lenient GregorianCalendar for the United States: Julian before 15 October 1582, weeks from Sunday, and week 1
// has 1 January. Days count from 1970-01-01, months and weekdays from 0, and the year before 1 is 0.
import { unsupported } from './errors.ts'

export const DAY_MS = 86_400_000
const FIRST_GREGORIAN_DAY = -141_427
const REFORM_YEAR = 1582
/** The days from 1 March of the year 0 to 1970, in each calendar. */
const GREGORIAN_EPOCH = 719_468
const JULIAN_EPOCH = 719_470
const DATE_MS_MAX = 8.64e15

export type CalendarField =
  | 'era'
  | 'year'
  | 'weekYear'
  | 'month'
  | 'dayOfMonth'
  | 'dayOfYear'
  | 'weekOfYear'
  | 'weekOfMonth'
  | 'weekdayInMonth'
  | 'weekday'
  | 'half'
  | 'hourOfDay'
  | 'hour'
  | 'minute'
  | 'second'
  | 'millisecond'
  | 'offsetMs'

/** Parsed fields in the order of the text, because the last one wins where they contradict each other. */
export type Fields = Map<CalendarField, number>

export const modulo = (value: number, by: number): number => ((value % by) + by) % by
export const weekday = (day: number): number => modulo(day + 4, 7)
const onOrBefore = (day: number, wanted: number): number => day - modulo(weekday(day) - wanted, 7)

function firstOfMonth(year: number, month: number, isJulian: boolean): number {
  // Years that begin in March have their leap day at the end.
  const years = year + Math.floor((month - 2) / 12)
  const days = years * 365 + Math.floor(years / 4) + Math.floor((153 * modulo(month - 2, 12) + 2) / 5)
  return isJulian ? days - JULIAN_EPOCH : days - Math.floor(years / 100) + Math.floor(years / 400) - GREGORIAN_EPOCH
}

function refuseReform(year: number): void {
  if (Math.abs(year - REFORM_YEAR) <= 1)
    throw unsupported('A week or a day of the year around the calendar reform of 1582')
}

/** The fields of one day. */
export class CalendarDay {
  readonly day: number
  readonly year: number
  readonly month: number
  readonly dayOfMonth: number

  constructor(day: number) {
    const isJulian = day < FIRST_GREGORIAN_DAY
    let months = Math.floor((day + GREGORIAN_EPOCH) / (isJulian ? 365.25 / 12 : 365.2425 / 12)) + 3
    while (firstOfMonth(0, months, isJulian) > day) months--
    this.day = day
    this.year = Math.floor(months / 12)
    this.month = modulo(months, 12)
    this.dayOfMonth = day - firstOfMonth(0, months, isJulian) + 1
  }

  get dayOfYear(): number {
    return this.day - this.#newYear(this.year) + 1
  }

  get weekYear(): number {
    if (this.year < 1) throw unsupported('A week before the year 1')
    return this.day >= onOrBefore(this.#newYear(this.year + 1), 0) ? this.year + 1 : this.year
  }

  get weekOfYear(): number {
    return Math.floor((this.day - onOrBefore(this.#newYear(this.weekYear), 0)) / 7) + 1
  }

  get weekOfMonth(): number {
    refuseReform(this.year)
    return Math.floor((this.day - onOrBefore(this.day - this.dayOfMonth + 1, 0)) / 7) + 1
  }

  get weekdayInMonth(): number {
    refuseReform(this.year)
    return Math.floor((this.dayOfMonth - 1) / 7) + 1
  }

  #newYear(year: number): number {
    refuseReform(this.year)
    return firstOfMonth(year, 0, this.day < FIRST_GREGORIAN_DAY)
  }
}

/** The time that the fields name, in ms. Values beyond their range carry over, so that 32 January is 1 February. */
export function resolveFields(fields: Fields): number {
  const order = [...fields.keys()]
  const rank = (field: CalendarField): number => order.indexOf(field) + 1
  const value = (field: CalendarField): number => fields.get(field) ?? 0
  const halfRank = fields.has('hour') && fields.has('half') ? Math.max(rank('hour'), rank('half')) : 0
  const hour = rank('hourOfDay') > halfRank ? value('hourOfDay') : value('hour') + 12 * value('half')
  const timeMs = ((hour * 60 + value('minute')) * 60 + value('second')) * 1000 + value('millisecond')
  const byWeekYear = rank('weekYear') > rank('year')
  const given = fields.get(byWeekYear ? 'weekYear' : 'year') ?? 1970
  if (byWeekYear && given <= REFORM_YEAR + 1) throw unsupported('A week year before 1584')
  const year = fields.get('era') === 0 && !byWeekYear ? 1 - given : given
  const rule = byWeekYear ? 'weekOfYear' : dayRule(rank)
  if (rule !== 'dayOfMonth') refuseReform(year)
  const timeIn = (isJulian: boolean): number => dayByRule(fields, rule, { year, isJulian }) * DAY_MS + timeMs
  const isJulian = year < REFORM_YEAR || timeIn(false) < FIRST_GREGORIAN_DAY * DAY_MS
  const ms = timeIn(isJulian) - value('offsetMs')
  if (!(Math.abs(ms) <= DATE_MS_MAX)) throw unsupported('A time beyond the year 275760')
  return ms
}

type DayRule = 'dayOfMonth' | 'dayOfYear' | 'weekOfYear' | 'weekOfMonth' | 'weekdayInMonth'

/** The complete description of a day that ends last in the text; without one, the last part of a description. */
function dayRule(rank: (field: CalendarField) => number): DayRule {
  const weeks = (['weekdayInMonth', 'weekOfMonth', 'weekOfYear'] as const).filter((field) => rank(field) > 0)
  const week = weeks.sort((a, b) => rank(a) - rank(b)).at(-1)
  const weekRank = week === undefined || rank('weekday') === 0 ? 0 : Math.max(rank(week), rank('weekday'))
  const day = rank('dayOfYear') > rank('dayOfMonth') ? 'dayOfYear' : 'dayOfMonth'
  if (rank(day) > weekRank) return day
  return week ?? (rank('weekday') > 0 ? 'weekdayInMonth' : 'dayOfMonth')
}

function dayByRule(fields: Fields, rule: DayRule, { year, isJulian }: { year: number; isJulian: boolean }): number {
  const isOfYear = rule === 'dayOfYear' || rule === 'weekOfYear'
  const first = firstOfMonth(year, isOfYear ? 0 : (fields.get('month') ?? 0), isJulian)
  const count = fields.get(rule) ?? 1
  const wanted = fields.get('weekday') ?? 0
  if (rule === 'dayOfMonth' || rule === 'dayOfYear') return first + count - 1
  if (rule !== 'weekdayInMonth') return onOrBefore(first, 0) + wanted + 7 * (count - 1)
  if (count < 0) throw unsupported('A weekday that is counted from the end of its month')
  return onOrBefore(first + 7 * count - 1, wanted)
}
