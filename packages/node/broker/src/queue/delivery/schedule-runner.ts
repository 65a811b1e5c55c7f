// Adds the jobs of a queue's due schedules, and corrects the schedules after the clock was set back
// (docs/internals/queue.md).
//
// While an id has a pending job, its schedule advances only in memory, so a schedule without workers writes nothing.
// The new time is stored before that job is released. Otherwise the next leader would run a skipped occurrence.
import { encodeBatch, isOccurrence, iterateBatches, toOccurrenceHeaders } from '@odradek/protocol'
import type { GroupToHold } from './delivery-records.ts'
import type { HeldGroup } from './held-group.ts'
import type { HeldRecords } from './held-records.ts'
import { isJobEntry, type JobEntry, type JobTable } from './job-table.ts'
import { findLatestPlausibleRun, findNextRun } from './schedule-times.ts'

const LOGGER = 'kafka.server.DeliveryAtTime'
/** Each cron expression takes about a millisecond, during which the broker serves nobody. */
const SCHEDULES_AT_ONCE = 32
/** A review looks at this many groups, and then pauses. */
const REVIEWED_AT_ONCE = 4096
const REVIEW_PAUSE_MS = 100
/** A smaller step of the clock starts no review. */
const CLOCK_STEP_MS = 1000

export class ScheduleRunner {
  readonly #held: HeldRecords
  /** Schedules whose time in the log differs from their entry's. */
  readonly #unstored = new WeakSet<JobEntry>()
  /** The table whose review has begun. Another leader's clock may have computed the times of a new one. */
  #reviewedTable: JobTable | undefined
  /** The largest difference between the wall clock and the monotonic clock since that review began. */
  #clockOffsetMs = -Infinity
  #review: { readonly groups: Iterator<HeldGroup, undefined>; resumeMs: number } | undefined

  constructor(held: HeldRecords) {
    this.#held = held
  }

  /** When `run` has work next, or Infinity. */
  get nextMs(): number {
    const { jobs, world } = this.#held
    if (this.#review === undefined || jobs.isEmpty) return jobs.nextScheduleMs
    return Math.min(jobs.nextScheduleMs, world.clock.now() + this.#review.resumeMs - world.clock.monotonicMs())
  }

  /** Begins a review if the table is new, or the clock was set back. Call it whenever a time may have been computed. */
  watchClock(): void {
    const { jobs, open, world } = this.#held
    const offsetMs = world.clock.now() - world.clock.monotonicMs()
    if (jobs === this.#reviewedTable && offsetMs > this.#clockOffsetMs - CLOCK_STEP_MS) {
      this.#clockOffsetMs = Math.max(this.#clockOffsetMs, offsetMs)
      return
    }

    this.#reviewedTable = jobs
    this.#clockOffsetMs = offsetMs
    this.#review = jobs.nextScheduleMs === Infinity ? undefined : { groups: open.values(), resumeMs: 0 }
  }

  /** Makes at most one append. */
  async run(): Promise<void> {
    const held = this.#held
    this.watchClock()
    await this.#continueReview()

    const due = held.jobs.listDueSchedules(held.world.clock.now(), SCHEDULES_AT_ONCE)
    await this.#store(due.filter((schedule) => !this.#skipOccurrence(schedule)))
  }

  /** Stores the times that the schedules of these jobs have reached. Returns the jobs that may be released. */
  async prepareRelease(ready: readonly JobEntry[]): Promise<JobEntry[]> {
    const held = this.#held
    const nowMs = held.world.clock.now()
    const behind = ready
      .flatMap(({ id }) => held.jobs.find(id).schedule ?? [])
      .filter((schedule) => schedule.dueMs <= nowMs || this.#unstored.has(schedule))
    await this.#store(behind.slice(0, SCHEDULES_AT_ONCE))

    const waitingIds = new Set(behind.filter((schedule) => held.isOpen(schedule)).map(({ id }) => id))
    return ready.filter(({ id }) => !waitingIds.has(id))
  }

  /** Advances a due schedule in memory if its id has a pending job. Returns false if it needs an append instead. */
  #skipOccurrence(schedule: JobEntry): boolean {
    const { id, rule = '', dueMs } = schedule
    if (this.#held.jobs.find(id).job === undefined) return false

    const next = findNextRun(rule, { lastMs: dueMs, nowMs: this.#held.world.clock.now() })
    if ('ms' in next) this.#unstored.add(this.#held.retime(schedule, next.ms))
    return 'ms' in next
  }

  /** Writes each schedule with its next time. A due one adds its job in the same append, unless one is pending. */
  async #store(schedules: readonly JobEntry[]): Promise<void> {
    if (schedules.length === 0) return

    const held = this.#held
    const selected = held.select(schedules, await held.readUncommitted(schedules))
    const toHold: GroupToHold[] = []
    const nowMs = held.world.clock.now()
    this.watchClock()

    for (const { group, records } of selected) {
      if (records === undefined) continue

      const { id, rule = '', dueMs, offset } = group
      const next = dueMs > nowMs ? { ms: dueMs } : findNextRun(rule, { lastMs: dueMs, nowMs })
      if ('ms' in next) toHold.push({ id, rule, dueMs: next.ms, producerId: -1, records })
      else this.#log('INFO', id, `has ended. ${next.problem}`)
      if (dueMs > nowMs || held.jobs.find(id).job !== undefined) continue

      const { key, value, headers } = held.decodeJob(records)
      const [{ compression }] = iterateBatches(records)
      const job = { key, value, headers: toOccurrenceHeaders(headers, `s${offset}-${dueMs}`, dueMs), timestamp: dueMs }
      toHold.push({ id, dueMs, producerId: -1, records: encodeBatch({ records: [job], compression }) })
    }

    const stored = selected.map(({ group }) => group)
    if (stored.length > 0) held.replace(stored, toHold)
  }

  /** Restarts the schedules whose time came from a clock that was ahead. The next leader would do the same. */
  async #continueReview(): Promise<void> {
    const held = this.#held
    const { clock } = held.world
    const review = this.#review
    if (review === undefined || review.resumeMs > clock.monotonicMs()) return
    review.resumeMs = clock.monotonicMs() + REVIEW_PAUSE_MS

    const nowMs = Math.floor(clock.now())
    const timesByRule = new Map<string, ReturnType<typeof findLatestPlausibleRun>>()
    const restarted: string[] = []
    const futureJobs: JobEntry[] = []
    for (
      let seen = 0;
      seen < REVIEWED_AT_ONCE && 2 * timesByRule.size + futureJobs.length < SCHEDULES_AT_ONCE;
      seen++
    ) {
      const group = review.groups.next().value
      if (group === undefined) {
        this.#review = undefined
        break
      }
      if (!isJobEntry(group) || group.rule === undefined || group.dueMs <= nowMs) continue

      const times = timesByRule.get(group.rule) ?? findLatestPlausibleRun(group.rule, nowMs)
      timesByRule.set(group.rule, times)
      if (group.dueMs <= times.latestMs) continue

      this.#unstored.add(held.retime(group, times.nextMs))
      restarted.push(group.id)
      const { job } = held.jobs.find(group.id)
      if (job !== undefined && job.dueMs > nowMs) futureJobs.push(job)
    }
    if (restarted.length === 0) return

    const others = restarted.length > 1 ? `, as do ${restarted.length - 1} others` : ''
    this.#log(
      'WARN',
      restarted[0],
      `was due too far in the future, because a clock was wrong. It restarts now${others}`
    )
    await this.#makeOccurrencesDue(futureJobs)
  }

  /** A job that a schedule added under the wrong clock would block that schedule. Other jobs keep their time. */
  async #makeOccurrencesDue(jobs: readonly JobEntry[]): Promise<void> {
    const held = this.#held
    const read = await held.readUncommitted(jobs)
    for (const job of jobs) {
      const records = read.get(job.offset)
      if (records === undefined || !held.isOpen(job) || !isOccurrence(held.decodeJob(records).headers)) continue
      held.retime(job, Math.floor(held.world.clock.now()))
    }
  }

  #log(level: 'INFO' | 'WARN', id: string, event: string): void {
    const { world, partition } = this.#held
    world.logger.log(level, LOGGER, `The schedule ${JSON.stringify(id)} of ${partition.topic} ${event}`)
  }
}
