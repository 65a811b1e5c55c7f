// Finds the cron expressions with the seconds first that Quartz or Spring accepts too, but runs on other days.
// Each reading is written as an expression that has only this meaning, so the advice is always accepted.
import type { ScheduleRule } from './job-ids.ts'

export const WEEKDAYS = ['SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT']

type Scheduler = 'Odradek' | 'Quartz' | 'Spring'

/** One item of a list of weekdays, such as `*`, `2-6`, `MON/2`, `6L` or `FRI#3`. */
const WEEKDAY_ITEM = /^(?:\*?|(?<from>\d|[A-Z]{3})(?:-(?<to>\d|[A-Z]{3}))?)(?:\/(?<step>[1-7])|(?<nth>L|#[1-5]))?$/
const QUARTZ_FIRST_YEAR = 1970

export function describeOtherReadings(rule: ScheduleRule | undefined): string | undefined {
  if (rule === undefined || 'everyMs' in rule) return undefined

  const fields = rule.cron.trim().split(/\s+/)
  const own = readAs('Odradek', fields)
  if (own === undefined) return undefined

  const others = (['Quartz', 'Spring'] as const).flatMap((scheduler) => {
    const reading = readAs(scheduler, fields)
    return reading === undefined || reading.cron === own.cron ? [] : [{ scheduler, ...reading }]
  })
  if (others.length === 0) return undefined

  const meanings = others.map(({ scheduler, days }) => `${days} in ${scheduler}`).join(', and ')
  const advice = others.map(({ scheduler, cron }) => `"${cron}" for the meaning in ${scheduler}`).join(', ')
  return `The cron expression "${rule.cron}" runs ${own.days} here, but ${meanings}. Write ${advice}, or "${own.cron}" to keep the times`
}

/** Undefined if the scheduler rejects the expression, so that nobody can have brought it from there. */
function readAs(scheduler: Scheduler, fields: readonly string[]): { cron: string; days: string } | undefined {
  if (!acceptsFields(scheduler, fields)) return undefined

  const [second, minute, hour, day, month, weekday, year] = fields
  const weekdays = isAny(weekday) ? weekday : nameWeekdays(scheduler, weekday)
  if (weekdays === undefined) return undefined
  const write = (...rest: string[]) => [second, minute, hour, day, month, ...rest].join(' ')

  const isEveryDay = /^(1-31|[*1]\/1)$/.test(day) && weekdays === 'SUN-SAT'
  if (fields.length === 6 && !isAny(day) && !isAny(weekday) && !isEveryDay) {
    // Spring has no year field, and `+` requires both day fields to match.
    return scheduler === 'Spring'
      ? { cron: write(`+${weekdays}`), days: `on day ${day} only if it is ${weekdays}` }
      : { cron: write(weekdays, '*'), days: `on day ${day} and also on ${weekdays}` }
  }

  const onWeekdays = isAny(weekday) ? [] : [`on ${weekdays}`]
  const yearStep = Number(/^\*\/([1-9]\d?)$/.exec(year ?? '')?.[1])
  if (Number.isNaN(yearStep)) return { cron: write(weekdays, ...fields.slice(6)), days: onWeekdays.join() }

  const first = scheduler === 'Quartz' ? QUARTZ_FIRST_YEAR : Math.ceil(QUARTZ_FIRST_YEAR / yearStep) * yearStep
  const days = [...onWeekdays, `every ${yearStep} years from ${first}`].join(' ')
  return { cron: write(weekdays, `${first}/${yearStep}`), days }
}

function isAny(field: string): boolean {
  return field === '*' || field === '?'
}

function acceptsFields(scheduler: Scheduler, fields: readonly string[]): boolean {
  if (fields.length !== 6 && fields.length !== 7) return false

  const [second, minute, hour, day, month, weekday] = fields
  if ([second, minute, hour, month].includes('?')) return false
  if (scheduler === 'Spring') return fields.length === 6 && !weekday.startsWith('/')
  if (scheduler === 'Odradek') return true

  const hasListedNth = weekday.includes(',') && /[#L]/i.test(weekday)
  return (day === '?') !== (weekday === '?') && !hasListedNth
}

/** The days of a weekday field as names, in a canonical form without steps. */
function nameWeekdays(scheduler: Scheduler, field: string): string | undefined {
  const everyWeek = new Set<number>()
  const someWeeks = new Set<string>()

  for (const item of field.toUpperCase().split(',')) {
    const parts = WEEKDAY_ITEM.exec(item)?.groups
    const days = parts && listWeekdays(scheduler, parts)
    if (parts === undefined || days === undefined) return undefined

    for (const day of days) {
      if (parts.nth === undefined) everyWeek.add(day)
      else someWeeks.add(WEEKDAYS[day] + parts.nth)
    }
  }

  const marked = WEEKDAYS.map((name, day) => (everyWeek.has(day) ? name : '|')).join(',')
  const runs = marked.match(/\w+(,\w+)*/g) ?? []
  return [...runs.map((run) => run.replace(/,.+,/, '-')), ...someWeeks].join(',')
}

/** The days of one item, with Sunday as 0. */
function listWeekdays(scheduler: Scheduler, parts: Partial<Record<string, string>>): number[] | undefined {
  const { from, to, step, nth } = parts
  if (from === undefined && nth !== undefined) return undefined

  // Spring's week runs from Monday as 1 to Sunday as 7, which decides where a step starts and ends.
  const [weekStart, weekEnd] = scheduler === 'Spring' ? [1, 7] : [0, 6]
  const toNumber = (day: string): number => {
    if (/\d/.test(day)) return Number(day) - Number(scheduler === 'Quartz')
    return scheduler === 'Spring' && day === 'SUN' ? 7 : WEEKDAYS.indexOf(day)
  }

  let first = from === undefined ? weekStart : toNumber(from)
  let last = from === undefined || step !== undefined ? weekEnd : first
  if (to !== undefined) {
    last = toNumber(to)
    if (scheduler === 'Spring' && first === 7) first = 0
    if (to === 'SUN' && first > 0) last = 7
  }
  if (first < 0 || first > last || last > 7) return undefined

  const days: number[] = []
  for (let day = first; day <= last; day += Number(step ?? 1)) days.push(day % 7)
  return days
}
