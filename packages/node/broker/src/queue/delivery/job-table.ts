// The ids of a queue's partition (docs/internals/queue.md). It uses no clock, log or promises.
//
// An id has at most one pending job, one running job and one schedule. A job is pending while its record is held, and
// running from its release until the group's acknowledgement of that record is stored. A kept retry is a job under a
// name of its own (`nameKeptRetry`). It runs as its id, and blocks the id's pending job while it waits.
import { assert, countWhile } from '@odradek/base'
import {
  findActivePause,
  findGroupLimit,
  findJobGroup,
  findRunningId,
  type JobCommand,
  type QueueSettings
} from '@odradek/protocol'
import { Cancellations } from './cancellations.ts'
import { DueEntries } from './due-entries.ts'
import type { HeldGroup, JobEntry } from './held-group.ts'
import { JobBatches } from './job-batches.ts'
import { GroupCounts } from './job-capacity.ts'

export type { JobEntry }

/**
 * - `idle`: no job is pending or running.
 * - `undecided`: the pending job is from a transaction, which may abort.
 * - `pending`: the job is released when it is due and a worker asks.
 * - `running`: a job is released, and none is pending.
 * - `blocked`: the pending job waits for the running one, for a kept retry, or for the rest of its batch.
 */
type IdState = 'idle' | 'undecided' | 'pending' | 'running' | 'blocked'

/** The entries of one id. */
export interface IdEntries {
  readonly job: JobEntry | undefined
  readonly schedule: JobEntry | undefined
  /** Those that the command removes (`selectRemovedRetries`). */
  readonly retries?: readonly JobEntry[]
}

interface CommandEffect {
  /** `drop` discards the command's own record. `inherit` stores it with the due time of the entry that it replaces. */
  readonly record: 'store' | 'inherit' | 'drop'
  readonly discarded: readonly JobEntry[]
}

/** A cancellation removes all kept retries of an id, and a replacement removes the postponed ones. */
export function selectRemovedRetries({ action }: JobCommand, list: () => readonly JobEntry[]): readonly JobEntry[] {
  if (action === 'cancel') return list()
  return action === 'replace' ? list().filter(({ earlierRun }) => earlierRun?.isPostponed) : []
}

/** The running job plays no part, so it never swallows a command. */
export function decideCommand(command: JobCommand, { job, schedule, retries = [] }: IdEntries): CommandEffect {
  if (command.action === 'cancel') {
    return { record: 'drop', discarded: [job, schedule, ...retries].filter((entry) => entry !== undefined) }
  }

  const existing = command.action === 'schedule' ? schedule : job
  if (existing === undefined) return { record: 'store', discarded: retries }
  if (command.action === 'keep' || command.action === 'retry') return { record: 'drop', discarded: [] }

  const keepsTime = command.action === 'schedule' ? command.rule === existing.rule : command.action === 'update'
  return { record: keepsTime ? 'inherit' : 'store', discarded: [existing, ...retries] }
}

/** What a leader knows about the record that a retry names. */
interface FailedRun {
  readonly isRunning: boolean
  /** Undefined until the workers' group has been loaded on this leader. */
  readonly isFinished: boolean | undefined
}

/**
 * A retry is late if the failed record has finished elsewhere. The table alone cannot prove that, because a record
 * with an id can run without a release, for example in a mirror's copy of the queue.
 */
export function classifyRetry({ isRunning, isFinished }: FailedRun): 'current' | 'late' | 'unknown' {
  if (isFinished === undefined) return isRunning ? 'current' : 'unknown'
  return isFinished ? 'late' : 'current'
}

export function isJobEntry(group: HeldGroup): group is JobEntry {
  return group.id !== undefined
}

export class JobTable {
  /** Has the pauses of groups, and the limits on their running jobs. */
  settings: QueueSettings | undefined
  cancellations = new Cancellations()
  readonly batches = new JobBatches()
  readonly #jobs = new DueEntries({
    isBlocked: (entry) => this.#isBlocked(entry),
    countPlaces: (group) => this.#countPlaces(group)
  })
  readonly #schedules = new DueEntries({ isBlocked: () => false, countPlaces: () => Infinity })
  readonly #heldByGroup = new GroupCounts()
  readonly #runningByGroup = new GroupCounts()
  /** The kept retries of each id, sorted by name. They are in `#jobs` too. */
  readonly #keptRetries = new Map<string, JobEntry[]>()
  readonly #undecided = new Set<JobEntry>()
  /** The offset of each running job's record, in ascending order. */
  readonly #running: Map<string, number>
  /** The time of the last question about ready jobs. */
  #nowMs = -Infinity

  /** With `nowMs`, jobs that are already due skip the heap of later ones, which makes a load cheaper. */
  constructor(running = new Map<string, number>(), nowMs = -Infinity) {
    this.#running = running
    this.#jobs.advance(nowMs)
    for (const name of running.keys()) {
      this.#runningByGroup.add(name, 1)
      this.batches.add(name)
    }
  }

  get isEmpty(): boolean {
    return this.#jobs.byId.size + this.#schedules.byId.size + this.#running.size === 0
  }

  get running(): ReadonlyMap<string, number> {
    return this.#running
  }

  get undecided(): ReadonlySet<JobEntry> {
    return this.#undecided
  }

  find(id: string): IdEntries {
    return { job: this.#jobs.byId.get(id), schedule: this.#schedules.byId.get(id) }
  }

  state(id: string): IdState {
    const job = this.#jobs.byId.get(id)
    if (job === undefined) return this.#running.has(id) ? 'running' : 'idle'
    if (this.#undecided.has(job)) return 'undecided'
    return this.#isBlocked(job) ? 'blocked' : 'pending'
  }

  countHeld(group: string): number {
    return this.#heldByGroup.get(group)
  }

  listKeptRetries(id: string): readonly JobEntry[] {
    return this.#keptRetries.get(id) ?? []
  }

  /** The entry that the id runs next. */
  #findNext(id: string): JobEntry | undefined {
    return this.#keptRetries.get(id)?.[0] ?? this.#jobs.byId.get(id)
  }

  #isBlocked(entry: JobEntry): boolean {
    const id = findRunningId(entry.id)
    return this.#running.has(id) || this.#findNext(id) !== entry || this.batches.isWaiting(entry)
  }

  #countPlaces(group: string): number {
    if (group === '' || this.settings === undefined) return Infinity
    return findGroupLimit(this.settings, group, this.#nowMs) - this.#runningByGroup.get(group)
  }

  /** False if a job from `listReady` has since been blocked, or its group has been paused. */
  isStillReady(entry: JobEntry): boolean {
    return !this.#isBlocked(entry) && this.#countPlaces(findJobGroup(entry.id)) > 0
  }

  #leaveBatch(name: string, entry?: JobEntry): void {
    for (const { id } of this.batches.remove(name, entry)) this.#enqueueNext(findRunningId(id))
  }

  #enqueueNext(id: string): void {
    const next = this.#findNext(id)
    if (next !== undefined && !this.#undecided.has(next)) this.#jobs.enqueue(next)
  }

  add(entry: JobEntry): void {
    const entries = entry.rule === undefined ? this.#jobs : this.#schedules
    assert(!entries.byId.has(entry.id), 'an id has at most one pending job and one schedule')
    entries.byId.set(entry.id, entry)
    this.#heldByGroup.add(entry.id, 1)
    this.batches.add(entry.id, entry)
    const id = findRunningId(entry.id)
    if (id !== entry.id) {
      const retries = this.#keptRetries.get(id) ?? []
      retries.splice(countBefore(retries, entry), 0, entry)
      this.#keptRetries.set(id, retries)
    }

    if (entry.producerId >= 0) this.#undecided.add(entry)
    else entries.enqueue(entry)
  }

  remove(entry: JobEntry): void {
    const entries = entry.rule === undefined ? this.#jobs : this.#schedules
    const { byId } = entries
    assert(byId.get(entry.id) === entry, 'an entry is released, replaced or cancelled once')
    byId.delete(entry.id)
    entries.dequeue(entry)
    this.#heldByGroup.add(entry.id, -1)
    this.#undecided.delete(entry)
    this.#leaveBatch(entry.id, entry)

    const id = findRunningId(entry.id)
    if (id === entry.id) return

    const retries = this.#keptRetries.get(id) ?? []
    retries.splice(countBefore(retries, entry), 1)
    if (retries.length === 0) this.#keptRetries.delete(id)
    this.#enqueueNext(id)
  }

  /** Call it after removing the job's entry. */
  start(name: string, offset: number): void {
    const id = findRunningId(name)
    const isIdle = this.state(name) === 'idle' && !this.#running.has(id)
    assert(isIdle, 'an id is released only after its previous job has finished')
    this.#running.set(id, offset)
    this.#runningByGroup.add(id, 1)
    this.batches.add(id)
  }

  /** Uses up the turn of the priority and the group of a job from the last `listReady`. */
  onReleased(entry: JobEntry): void {
    this.#jobs.onReleased(entry)
  }

  /** Ends the running jobs before `endOffset` that are finished, which unblocks their ids. */
  finish(endOffset: number, isFinished: (offset: number) => boolean): void {
    for (const [id, offset] of this.#running) {
      if (offset >= endOffset) return
      if (!isFinished(offset)) continue

      this.#running.delete(id)
      this.#runningByGroup.add(id, -1)
      this.cancellations.running.delete(offset)
      this.#leaveBatch(id)
      this.#enqueueNext(id)
    }
  }

  /** The jobs that may be released at `nowMs`, in the order of their turns. They stay in the table. */
  listReady(nowMs: number, countMax: number): JobEntry[] {
    this.#nowMs = nowMs
    return this.#jobs.listDue(nowMs, countMax)
  }

  listDueSchedules(nowMs: number, countMax: number): JobEntry[] {
    return this.#schedules.listDue(nowMs, countMax)
  }

  /** When a job may be released next: at most `nowMs` if one is ready, and Infinity if time alone releases none. */
  findNextJobMs(nowMs: number): number {
    this.#advance(nowMs)
    let nextMs = this.#jobs.nextMs
    for (const [group, own] of this.settings?.groups ?? []) {
      if (this.countHeld(group) > 0) nextMs = Math.min(nextMs, findActivePause(own, nowMs)?.untilMs ?? Infinity)
    }
    return nextMs
  }

  #advance(nowMs: number): void {
    this.#nowMs = nowMs
    this.#jobs.advance(nowMs)
  }

  /** The number of due jobs whose group may start one. The result is exact only up to `countMax`. */
  countReady(nowMs: number, countMax: number): number {
    this.#advance(nowMs)
    return this.#jobs.countReady(countMax)
  }

  /** True if a job with a priority may be released. */
  hasUrgentJob(nowMs: number): boolean {
    this.#advance(nowMs)
    return this.#jobs.findReady(1) !== undefined
  }

  /** True if a job could be released, but for the limit of its group. */
  isHeldByGroup(nowMs: number): boolean {
    this.#advance(nowMs)
    return this.#jobs.hasLaneAtLimit
  }

  get nextScheduleMs(): number {
    return this.#schedules.nextMs
  }
}

/** A binary search, because `retryFailed` can add every occurrence of a schedule to one id. */
function countBefore(sorted: readonly JobEntry[], { id }: JobEntry): number {
  return countWhile(sorted.length, (at) => sorted[at].id < id)
}
