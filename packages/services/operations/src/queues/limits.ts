// An operator's changes of a queue's pause and limits, and their typed forms. A mistyped name never creates a queue.

import { QUEUE_LIMITS_MAX, type QueueRate } from '@odradek/protocol'
import type { GroupLimitChanges, GroupLimits, LimitChanges, Queue, QueueLimits } from '@odradek/queue'
import { Refusal } from '../refusal.ts'
import { parseDuration, wholeNumber } from '../typed-values.ts'
import { openExisting, type QueueClients } from './queues.ts'

const UNITS_MS = { d: 86_400_000, h: 3_600_000, min: 60_000, s: 1000, ms: 1 }

/** Runs `change`, if there is one, and resolves to the state after it. */
export async function controlQueue(
  clients: QueueClients,
  name: string,
  change?: (queue: Queue) => Promise<void>
): Promise<QueueLimits> {
  await using queue = await openExisting(clients, name)
  await change?.(queue)
  return await queue.limits()
}

export function parsePauseMs(text: string): number {
  return parseBoundedDuration(text, 'The duration of a pause', QUEUE_LIMITS_MAX.pauseMs)
}

/** `none` removes a limit, and an omitted limit stays. */
export function parseLimits(texts: Record<keyof LimitChanges, string | undefined>): LimitChanges {
  const { concurrency, concurrencyPerGroup, rate } = texts
  const parse = <T>(text: string | undefined, parseValue: (text: string) => T) => {
    if (text === undefined) return undefined
    return text.trim() === 'none' ? null : parseValue(text)
  }
  return {
    concurrency: parse(concurrency, (text) => parseCount(text, 'The concurrency', QUEUE_LIMITS_MAX.concurrency)),
    concurrencyPerGroup: parse(concurrencyPerGroup, (text) =>
      parseCount(text, 'The concurrency per group', QUEUE_LIMITS_MAX.concurrency)
    ),
    rate: parse(rate, parseTypedRate)
  }
}

/** The changes for `setLimits`: those of the queue, or the concurrency of one group. */
export function forGroup(changes: LimitChanges, group: string | undefined): LimitChanges | GroupLimitChanges {
  if (group === undefined) return changes

  const { concurrency, concurrencyPerGroup, rate } = changes
  if (concurrency !== undefined && concurrencyPerGroup === undefined && rate === undefined)
    return { group, concurrency }
  throw new Refusal('USAGE', 'A group has only a concurrency of its own. The other limits apply to the whole queue')
}

/** The group's own pause and concurrency. */
export function findGroupLimits({ groups = [] }: Pick<QueueLimits, 'groups'>, group: string): GroupLimits {
  return groups.find((own) => own.group === group) ?? { group, pause: null, concurrency: null }
}

/** `100/30s`, or `100/min` for one minute. */
export function parseTypedRate(text: string): QueueRate {
  const [jobs, window, ...others] = text.split('/').map((part) => part.trim())
  if (!window || others.length > 0) {
    throw new Refusal('USAGE', `The rate must be JOBS/DURATION, such as 100/min or 5/10s, not ${text}`)
  }

  const duration = /^[a-z]+$/i.test(window) ? `1${window}` : window
  return {
    jobs: parseCount(jobs, 'The number of jobs in a rate', QUEUE_LIMITS_MAX.jobs),
    perMs: parseBoundedDuration(duration, 'The window of a rate', QUEUE_LIMITS_MAX.perMs)
  }
}

function parseCount(text: string, name: string, most: number): number {
  const count = wholeNumber(text, name, { least: 1, most })
  if (count === undefined) throw new Refusal('USAGE', `${name} must not be empty`)
  return count
}

function parseBoundedDuration(text: string, name: string, mostMs: number): number {
  const ms = parseDuration(text, name)
  if (ms >= 1 && ms <= mostMs) return ms
  throw new Refusal('USAGE', `${name} must be from 1ms to ${mostMs / UNITS_MS.d}d, not ${text}`)
}

/** The exact time in its largest whole unit, such as `1d` or `90min`. */
export function describeInterval(intervalMs: number): string {
  const [unit, size] = Object.entries(UNITS_MS).find(([, ms]) => intervalMs % ms === 0) ?? ['ms', 1]
  return `${intervalMs / size}${unit}`
}

/** The exact rate, in the form that `parseLimits` reads. */
export function describeRate({ jobs, perMs }: QueueRate): string {
  return `${jobs}/${describeInterval(perMs).replace(/^1(?=[a-z])/, '')}`
}
