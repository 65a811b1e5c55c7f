// Computes when a schedule is due next. Cron expressions are evaluated by croner, which is loaded on first use.
import { createRequire } from 'node:module'
import { errorText } from '@odradek/base'
import { parseScheduleRule } from '@odradek/protocol'
import type { Cron } from 'croner'

type NextRun = { readonly ms: number } | { readonly problem: string }

/**
 * Returns the first occurrence after both `nowMs` and `lastMs`, so missed occurrences are skipped. An interval counts
 * from `lastMs`, so that late runs do not make it drift.
 */
export function findNextRun(text: string, { lastMs, nowMs }: { lastMs: number; nowMs: number }): NextRun {
  const rule = parseScheduleRule(text)
  if (rule === undefined) return { problem: `${JSON.stringify(text)} is not a schedule` }

  const afterMs = Math.max(lastMs, nowMs)
  if ('everyMs' in rule) return { ms: lastMs + rule.everyMs * (Math.floor((afterMs - lastMs) / rule.everyMs) + 1) }

  const { cron, timeZone } = rule
  if (!isTimeZone(timeZone)) {
    return { problem: `The time zone ${JSON.stringify(timeZone)} is unknown: use an IANA name, such as Europe/Berlin` }
  }

  const subject = `The cron expression ${JSON.stringify(cron)}`
  // croner would read a string with a colon as a single date.
  if (cron.includes(':')) return { problem: `${subject} is invalid: 9:30 each day is written "30 9 * * *"` }

  // The load is synchronous, because a simulation cannot wait for real I/O.
  const croner: { Cron: typeof Cron } = createRequire(import.meta.url)('croner')
  try {
    // A list of times such as `30 2,14 * * *` follows the same rules at a clock change as a single time.
    const options = { timezone: timeZone, sloppyRanges: true, fixedTimeRule: 'no-wildcard' } as const
    const next = new croner.Cron(cron, options).nextRun(new Date(afterMs))
    return next === null ? { problem: `${subject} has no next run` } : { ms: next.getTime() }
  } catch (error) {
    // Foreign text: croner names the field that it cannot parse.
    return { problem: `${subject} is invalid: ${errorText(error)}` }
  }
}

/**
 * Returns the next occurrence, and the latest due time that a correct clock explains. That is the occurrence after it,
 * because a leader whose clock is slightly ahead may have run the next one already.
 */
export function findLatestPlausibleRun(text: string, nowMs: number): { nextMs: number; latestMs: number } {
  const findAfter = (ms: number): number => {
    const next = ms === Infinity ? undefined : findNextRun(text, { lastMs: ms, nowMs: ms })
    return next !== undefined && 'ms' in next ? next.ms : Infinity
  }
  const nextMs = findAfter(nowMs)
  return { nextMs, latestMs: findAfter(nextMs) }
}

function isTimeZone(timeZone: string): boolean {
  try {
    new Intl.DateTimeFormat('en', { timeZone })
    return true
  } catch {
    return false
  }
}
