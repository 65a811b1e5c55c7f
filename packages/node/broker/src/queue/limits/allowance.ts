// Decides how many jobs of a queue may start now (docs/internals/queue.md). It uses no clock, log or promises.
// Pauses are in wall-clock time, and the rate window is in monotonic time.

import { countUpTo } from '@odradek/base'
import { findActivePause, type QueueRate, type QueueSettings } from '@odradek/protocol'
import type { Allowance, Starts } from '../../share/queue-hooks.ts'

export interface Usage {
  readonly wallClockMs: number
  readonly monotonicMs: number
  /** The acquired jobs that do not wait for a retry. Infinity while workers may still reclaim unknown locks. */
  readonly running: number
  readonly starts: Pick<RecentStarts, 'countAfter' | 'findLatest'>
  /** Until this time, an earlier leader may have started jobs that `starts` lacks. Otherwise -Infinity. */
  readonly unknownUntilMs: number
  /** The time of the next paced start (`advancePace`). */
  readonly paceMs: number
  /** True if more than `count` jobs wait for the rate. */
  readonly hasMoreWaiting: (count: number) => boolean
}

/** A new leader waits for the end of a window up to this length, which costs less than storing it. */
const UNSTORED_WINDOW_MS_MAX = 1000
/** A stored start is late by at most one such part of the window. */
const WINDOW_PARTS = 100
/** The paced starts of this time are made up after a delay, so that latency does not lower the rate. */
const CATCH_UP_MS = 500
/** After a longer time without a start, none is made up, because a burst would leave a gap in the next window. */
const IDLE_MS = 1000
/** A high rate starts the jobs of this time together, because a fetch for each job would multiply the CPU time. */
const PACE_TICK_MS = 50
const PACE_WAIT_MS_MIN = 10

export function isStoredRate({ perMs }: QueueRate): boolean {
  return perMs > UNSTORED_WINDOW_MS_MAX
}

export function decideAllowance(settings: QueueSettings, usage: Usage): Allowance {
  const pause = findActivePause(settings, usage.wallClockMs)
  if (pause !== undefined) {
    const retryInMs = pause.untilMs - usage.wallClockMs
    return { count: 0, heldBy: 'pause', ...(retryInMs < Infinity && { retryInMs }) }
  }

  const places = settings.concurrency === undefined ? Infinity : settings.concurrency - usage.running
  if (places <= 0) return { count: 0, heldBy: 'concurrency' }

  const ofRate = settings.rate === undefined ? undefined : decideRate(settings.rate, usage)
  return ofRate === undefined || ofRate.count > places ? { count: places } : ofRate
}

function decideRate(rate: QueueRate, usage: Usage): Allowance {
  const ofWindow = decideWindow(rate, usage)
  const { jobs, perMs } = rate
  const lateMs = findLateMs(usage)
  const paced = lateMs < 0 ? 0 : 1 + Math.floor((lateMs * jobs) / perMs)
  if (ofWindow.count <= paced || !usage.hasMoreWaiting(countUnused(rate, usage))) return ofWindow
  const earlyMs = usage.paceMs + Math.max(0, PACE_TICK_MS - perMs / jobs) - usage.monotonicMs
  if (earlyMs <= 0) return { count: paced }

  // The waiting jobs may fit once another start has left the window.
  const waitMs = Math.min(earlyMs, findExpiryMs(rate, usage))
  return { count: 0, heldBy: 'rate', retryInMs: Math.max(waitMs, PACE_WAIT_MS_MIN) }
}

type WindowUsage = Pick<Usage, 'monotonicMs' | 'starts'>

/**
 * The time of the next paced start, after `count` jobs have been added to `starts`. If a burst has used a part of the
 * window, the rest is spread until the burst leaves it.
 */
export function advancePace(rate: QueueRate, usage: WindowUsage & Pick<Usage, 'paceMs'>, count: number): number {
  // Starts that were made up are not a burst. Spreading after them would lower the rate.
  const spreadMs = (findExpiryMs(rate, usage) - CATCH_UP_MS) / (Math.max(0, countUnused(rate, usage)) + 1)
  const stepMs = Math.max(rate.perMs / rate.jobs, spreadMs)
  return usage.monotonicMs + Math.min(stepMs, count * stepMs - findLateMs(usage))
}

/** The time whose starts are made up. Negative before the next paced start. */
function findLateMs({ monotonicMs, paceMs }: Pick<Usage, 'monotonicMs' | 'paceMs'>): number {
  const lateMs = monotonicMs - paceMs
  return lateMs > IDLE_MS ? 0 : Math.min(lateMs, CATCH_UP_MS)
}

function countUnused({ jobs, perMs }: QueueRate, { monotonicMs, starts }: WindowUsage): number {
  return jobs - starts.countAfter(monotonicMs - perMs)
}

/** The time until the oldest start leaves the window. */
function findExpiryMs({ perMs }: QueueRate, { monotonicMs: nowMs, starts }: WindowUsage): number {
  const used = starts.countAfter(nowMs - perMs)
  return used === 0 ? perMs : starts.findLatest(used) + perMs - nowMs
}

function decideWindow(rate: QueueRate, { monotonicMs: nowMs, starts, unknownUntilMs }: Usage): Allowance {
  const { jobs, perMs } = rate
  const used = starts.countAfter(nowMs - perMs)
  if (used >= jobs) return { count: 0, heldBy: 'rate', retryInMs: starts.findLatest(jobs) + perMs - nowMs }

  const knownMs = nowMs - unknownUntilMs
  if (knownMs >= perMs) return { count: jobs - used }
  if (!isStoredRate(rate)) return { count: 0, heldBy: 'rate', retryInMs: perMs - knownMs }

  // The jobs of the first window after an unknown time are earned evenly.
  const earned = Math.floor((jobs * knownMs) / perMs)
  const spent = starts.countAfter(unknownUntilMs)
  if (spent < earned) return { count: Math.min(earned - spent, jobs - used) }
  return { count: 0, heldBy: 'rate', retryInMs: ((spent + 1) * perMs) / jobs - knownMs }
}

/** The start time of each job in the rate window, in ascending order. */
export class RecentStarts {
  #times: number[] = []

  add(nowMs: number, count: number, { perMs }: Pick<QueueRate, 'perMs'>): void {
    // Expired times are dropped once they are the majority, so that each start costs constant time on average.
    const expired = this.#times.length - this.countAfter(nowMs - perMs)
    if (expired > this.#times.length / 2) this.#times = this.#times.slice(expired)
    for (let added = 0; added < count; added++) this.#times.push(nowMs)
  }

  /** Adds the starts of earlier leaders. */
  prepend(starts: readonly Starts[]): void {
    const earlier = starts.flatMap(({ timeMs, count }) => Array<number>(count).fill(timeMs))
    this.#times = earlier.concat(this.#times)
  }

  /** Ignores starts that have expired. */
  remove({ timeMs, count }: Starts): void {
    const end = this.#times.length - this.countAfter(timeMs)
    let start = end
    while (end - start < count && this.#times[start - 1] === timeMs) start--
    this.#times.splice(start, end - start)
  }

  /**
   * Groups the starts of the window by its parts, each at the time of its latest start. The parts are fixed in
   * wall-clock time, so that the delays of successive leaders do not add up. `originMs` converts to that time.
   */
  summarize({ nowMs, originMs }: Record<'nowMs' | 'originMs', number>, { perMs }: Pick<QueueRate, 'perMs'>): Starts[] {
    const partMs = perMs / WINDOW_PARTS
    const groups: Starts[] = []
    for (let left = this.countAfter(nowMs - perMs); left > 0;) {
      const firstMs = this.findLatest(left)
      const after = this.countAfter(firstMs + (partMs - ((originMs + firstMs) % partMs)))
      groups.push({ timeMs: this.findLatest(after + 1), count: left - after })
      left = after
    }
    return groups
  }

  countAfter(timeMs: number): number {
    return this.#times.length - countUpTo(this.#times, timeMs)
  }

  /** The time of the nth latest start, counted from 1. */
  findLatest(nth: number): number {
    return this.#times[this.#times.length - nth]
  }
}
