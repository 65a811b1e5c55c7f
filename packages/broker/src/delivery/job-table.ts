// The ids of a queue's partition (docs/internals/job-ids.md). It uses no clock, log or promises.
//
// An id has at most one pending job, one running job and one schedule. A job is pending while its record is held, and
// running from its release until the group's acknowledgement of that record is stored. A kept retry is a job under a
// name of its own (`nameKeptRetry`). It runs as its id, and blocks the id's pending job while it waits.
import { assert, Heap } from '@odradek/base'
import { findRunningId, type JobCommand } from '@odradek/protocol'
import type { HeldGroup } from './held-group.ts'

/** A held job, or a schedule if it has a `rule`. */
export interface JobEntry extends HeldGroup {
  readonly id: string
}

/**
 * - `idle`: no job is pending or running.
 * - `undecided`: the pending job is from a transaction, which may abort.
 * - `pending`: the job is released when it is due and a worker asks.
 * - `running`: a job is released, and none is pending.
 * - `blocked`: the pending job waits for the running one, or for a kept retry.
 */
type IdState = 'idle' | 'undecided' | 'pending' | 'running' | 'blocked'

/** The entries of one id. */
export interface IdEntries {
  readonly job: JobEntry | undefined
  readonly schedule: JobEntry | undefined
  /** Only a cancellation affects them. */
  readonly retries?: readonly JobEntry[]
}

interface CommandEffect {
  /** `drop` discards the command's own record. `inherit` stores it with the due time of the entry that it replaces. */
  readonly record: 'store' | 'inherit' | 'drop'
  readonly discarded: readonly JobEntry[]
}

/** The running job plays no part, so it never swallows a command. */
export function decideCommand(command: JobCommand, { job, schedule, retries = [] }: IdEntries): CommandEffect {
  if (command.action === 'cancel') {
    return { record: 'drop', discarded: [job, schedule, ...retries].filter((entry) => entry !== undefined) }
  }

  const existing = command.action === 'schedule' ? schedule : job
  if (existing === undefined) return { record: 'store', discarded: [] }
  if (command.action === 'keep' || command.action === 'retry') return { record: 'drop', discarded: [] }

  const keepsTime = command.action === 'schedule' ? command.rule === existing.rule : command.action === 'update'
  return { record: keepsTime ? 'inherit' : 'store', discarded: [existing] }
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
  readonly #jobs = new DueEntries((entry) => this.#isBlocked(entry))
  readonly #schedules = new DueEntries(() => false)
  /** The kept retries of each id, sorted by name. They are in `#jobs` too. */
  readonly #keptRetries = new Map<string, JobEntry[]>()
  readonly #undecided = new Set<JobEntry>()
  /** The offset of each running job's record, in ascending order. */
  readonly #running: Map<string, number>

  constructor(running = new Map<string, number>()) {
    this.#running = running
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

  hasKeptRetry(id: string): boolean {
    return this.#keptRetries.has(id)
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
    return this.#running.has(id) || this.#findNext(id) !== entry
  }

  #enqueueNext(id: string): void {
    const next = this.#findNext(id)
    if (next !== undefined && !this.#undecided.has(next)) this.#jobs.enqueue(next)
  }

  add(entry: JobEntry): void {
    const entries = entry.rule === undefined ? this.#jobs : this.#schedules
    assert(!entries.byId.has(entry.id), 'an id has at most one pending job and one schedule')
    entries.byId.set(entry.id, entry)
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
    const { byId } = entry.rule === undefined ? this.#jobs : this.#schedules
    assert(byId.get(entry.id) === entry, 'an entry is released, replaced or cancelled once')
    byId.delete(entry.id)
    this.#undecided.delete(entry)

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
  }

  /** Ends the running jobs before `endOffset` that are finished, which unblocks their ids. */
  finish(endOffset: number, isFinished: (offset: number) => boolean): void {
    for (const [id, offset] of this.#running) {
      if (offset >= endOffset) return
      if (!isFinished(offset)) continue

      this.#running.delete(id)
      this.#enqueueNext(id)
    }
  }

  /** The jobs that may be released at `nowMs`, earliest first. They stay in the table. */
  listReady(nowMs: number, countMax: number): JobEntry[] {
    return this.#jobs.listDue(nowMs, countMax)
  }

  listDueSchedules(nowMs: number, countMax: number): JobEntry[] {
    return this.#schedules.listDue(nowMs, countMax)
  }

  /** The earliest due time of the jobs that are not blocked, or Infinity. */
  get nextJobMs(): number {
    return this.#jobs.findFirst()?.dueMs ?? Infinity
  }

  get nextScheduleMs(): number {
    return this.#schedules.findFirst()?.dueMs ?? Infinity
  }
}

/** A binary search, because `retryFailed` can add every occurrence of a schedule to one id. */
function countBefore(sorted: readonly JobEntry[], { id }: JobEntry): number {
  let low = 0
  for (let high = sorted.length; low < high; ) {
    const middle = (low + high) >>> 1
    if (sorted[middle].id < id) low = middle + 1
    else high = middle
  }
  return low
}

/** The heap is rebuilt when it has this many more elements than twice the number of entries. */
const STALE_MAX = 1024

const compareDue = (a: JobEntry, b: JobEntry): number => a.dueMs - b.dueMs || a.offset - b.offset

/** Entries by id and by due time. Removed and blocked entries leave the heap when they reach its top. */
class DueEntries {
  readonly byId = new Map<string, JobEntry>()
  readonly #isBlocked: (entry: JobEntry) => boolean
  #heap = new Heap(compareDue)
  #heapSize = 0

  constructor(isBlocked: (entry: JobEntry) => boolean) {
    this.#isBlocked = isBlocked
  }

  /** An entry may be in the heap more than once. */
  enqueue(entry: JobEntry): void {
    this.#heap.add(entry)
    if (++this.#heapSize <= 2 * this.byId.size + STALE_MAX) return

    // An id that is replaced again and again with a long delay would otherwise fill the memory.
    this.#heap = new Heap(compareDue)
    this.#heapSize = this.byId.size
    for (const each of this.byId.values()) this.#heap.add(each)
  }

  findFirst(): JobEntry | undefined {
    for (let first = this.#heap.first; first !== undefined; first = this.#heap.first) {
      if (this.byId.get(first.id) === first && first.producerId < 0 && !this.#isBlocked(first)) return first
      this.#take()
    }
    return undefined
  }

  listDue(nowMs: number, countMax: number): JobEntry[] {
    const due = new Set<JobEntry>()
    while (due.size < countMax) {
      const first = this.findFirst()
      if (first === undefined || first.dueMs > nowMs) break
      due.add(first)
      this.#take()
    }

    for (const entry of due) this.enqueue(entry)
    return [...due]
  }

  #take(): void {
    this.#heap.take()
    this.#heapSize--
  }
}
