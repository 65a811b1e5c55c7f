// Works out what the commands of one client batch do to a partition's ids. It changes nothing: the caller applies the
// result once the log has accepted the batch. Each command sees the effects of the earlier ones.

import {
  ErrorCode,
  findBatchKey,
  findCallIds,
  findJobGroup,
  formatJobRefusal,
  isInScope,
  type JobCommand,
  nameKeptRetry,
  parseDeliverAt,
  parseEntryName,
  type RecordHeader,
  type RecordPart,
  readEarlierRun,
  readJobPriority,
  toBatchKey,
  withoutJobCommand
} from '@odradek/protocol'
import { CANCELLED_CALLS_MAX, type Cancelled } from './cancellations.ts'
import type { CommandEffect } from './command-effects.ts'
import { findDeliverAt } from './deliver-at.ts'
import type { HeldView } from './held-records.ts'
import { findShortage, GroupCounts } from './job-capacity.ts'
import {
  classifyRetry,
  decideCommand,
  type IdEntries,
  isJobEntry,
  type JobEntry,
  type JobTable,
  selectRemovedRetries
} from './job-table.ts'
import { findNextRun } from './schedule-times.ts'

interface CommandRefusal {
  readonly errorCode: number
  readonly message: string
}

interface PlanOptions {
  /** Undefined while the leader is loading its ids. */
  readonly view: HeldView | undefined
  readonly now: number
  /** The first offset of the append. */
  readonly baseOffset: number
  /** The size of the leader's table. */
  readonly capacity: number
  /** -1 unless the batch is in a transaction. */
  readonly producerId: number
  /** Whether the workers' group has finished a record. Undefined while that is unknown. */
  readonly isFinished?: ((offset: number) => boolean | undefined) | undefined
}

/** Producers retry after this error, and know that nothing was stored. */
const RETRY = ErrorCode.NOT_ENOUGH_REPLICAS
const DROP = { record: 'drop', discarded: [] as readonly JobEntry[] } as const

export class CommandPlan {
  /** One for each command, in order. Their offsets are not known yet. */
  readonly held: {
    readonly entry: JobEntry
    readonly part: RecordPart
    readonly effect: CommandEffect | undefined
    readonly raises: number | undefined
    readonly cancelled?: Cancelled
  }[] = []
  /** Entries of the table, and of `held`. */
  readonly discarded = new Set<JobEntry>()
  /** The further entries of the table that were discarded with their group or batch. A set of them would be slow. */
  cancelled: readonly JobEntry[] = []
  /** The new priorities of entries of the table, and of `held`. */
  readonly raised = new Map<JobEntry, number>()
  /** For each call that adds to a batch, the name of one of its jobs. */
  readonly calls = new Map<string, string>()
  readonly #options: PlanOptions
  readonly #addedByGroup = new GroupCounts()
  readonly #changed = new Map<string, IdEntries>()
  /** The kept retries in `held`, by id. */
  readonly #retries = new Map<string, JobEntry[]>()
  readonly #cancelledOffsets = new Set<number>()
  readonly #cancelledCalls = new Set<string>()
  /** The groups and the batch keys of `cancelled`. */
  readonly #cancelledScopes = new Set<string>()

  constructor(options: PlanOptions) {
    this.#options = options
  }

  /** The number of entries that the commands add to the table. */
  get growth(): number {
    return this.held.length - this.discarded.size - this.cancelled.length
  }

  add(
    command: JobCommand | 'invalid',
    record: { readonly part: RecordPart; readonly headers: readonly RecordHeader[] },
    { free }: { readonly free: number }
  ): CommandRefusal | undefined {
    const { view, producerId } = this.#options
    if (command === 'invalid') return invalid('The id or the command of the job is malformed')
    const priority = readJobPriority(record.headers)
    if (priority === undefined) return invalid('The priority of the job must be one digit')
    const yields = command.action === 'keep' || command.action === 'retry'
    if (producerId >= 0 && !yields) return invalid('A transaction cannot change a job with an id')
    if (view === undefined) return { errorCode: RETRY, message: 'The leader is still loading the ids of the queue' }

    if (command.action === 'cancel' && command.isAll) return this.#cancelAll(command.id, record.part, view)

    const table = view.jobs
    const id = this.#nameEntry(command)
    const retries = selectRemovedRetries(command, () => [
      ...table.listKeptRetries(id),
      ...(this.#retries.get(id) ?? [])
    ])
    if (table.state(id) === 'undecided' || retries.some((each) => table.undecided.has(each))) {
      return { errorCode: RETRY, message: 'A failed job with this id is being retried in an open transaction' }
    }

    const timing = this.#classify(command, table)
    if (timing === 'unknown') return { errorCode: RETRY, message: 'The leader is still loading the finished jobs' }

    const before = this.#find(id, table)
    const { record: fate, discarded } = timing === 'late' ? DROP : decideCommand(command, { ...before, retries })
    const grows = fate === 'store' && discarded.length === 0
    const refusal = grows ? this.#admit(command, table, { free, priority }) : undefined
    if (refusal !== undefined) return refusal

    const dueMs = fate === 'inherit' ? discarded[0].dueMs : this.#findDueMs(command, record.headers)
    if (typeof dueMs !== 'number') return dueMs

    const rule = command.action === 'schedule' ? command.rule : undefined
    const earlierRun = command.action === 'retry' ? readEarlierRun(record.headers) : undefined
    const entry = {
      offset: -1,
      dueMs,
      originOffset: -1,
      producerId,
      id,
      rule,
      priority: priority || undefined,
      earlierRun
    }
    const raises = command.action === 'keep' ? this.#raise(before.job, priority) : undefined
    const kept = command.action === 'keep' && fate === 'drop' ? before.job : undefined
    const effect = command.action === 'cancel' ? { hasRemoved: discarded.length > 0 } : kept && { kept }
    this.held.push({ entry, part: record.part, effect, raises })
    for (const each of fate === 'drop' ? [...discarded, entry] : discarded) {
      if (!this.#isDiscarded(each)) this.discarded.add(each)
    }

    if ('callId' in command && command.callId !== undefined) this.calls.set(command.callId, id)
    if (command.action === 'retry') {
      const added = this.#retries.get(command.id) ?? []
      added.push(entry)
      this.#retries.set(command.id, added)
    }

    const after = fate === 'drop' ? before : { ...before, [rule === undefined ? 'job' : 'schedule']: entry }
    this.#changed.set(id, command.action === 'cancel' ? { job: undefined, schedule: undefined } : after)
    return undefined
  }

  /** The entries of an id after the earlier commands. */
  #find(id: string, table: JobTable): IdEntries {
    const entries = this.#changed.get(id) ?? table.find(id)
    return entries.job !== undefined && this.#isDiscarded(entries.job) ? { ...entries, job: undefined } : entries
  }

  #isDiscarded(entry: JobEntry): boolean {
    if (this.discarded.size > 0 && this.discarded.has(entry)) return true

    const scopes = this.#cancelledScopes
    if (scopes.size === 0 || entry.offset < 0) return false
    return scopes.has(findBatchKey(entry.id)) || (entry.rule === undefined && scopes.has(findJobGroup(entry.id)))
  }

  /** Also discards the jobs of open transactions, whose later jobs are then dropped by the ids of their calls. */
  #cancelAll(id: string, part: RecordPart, view: HeldView): CommandRefusal | undefined {
    const table = view.jobs
    const scope = parseEntryName(id)
    const { group, batch } = scope
    if (group === undefined && batch === undefined) return invalid('The cancellation names no group and no batch')

    const isCancelled = (name: string) => isInScope(parseEntryName(name), scope)
    const key = batch === undefined ? (group ?? '') : toBatchKey({ group, batch })
    const inScope = batch === undefined ? listGroup(view, key) : [...table.batches.listHeld(key)]
    const stored = inScope.filter((entry) => !this.#isDiscarded(entry))
    const added = this.held.map(({ entry }) => entry).filter((each) => isCancelled(each.id) && !this.#isDiscarded(each))
    for (const entry of added) this.discarded.add(entry)
    this.cancelled = this.cancelled.concat(stored)
    this.#cancelledScopes.add(key)

    const isUnfinished = (offset: number) => !this.#isCancelledRun(offset, table) && !this.#options.isFinished?.(offset)
    const running = [...table.running].filter(([name, offset]) => isCancelled(name) && isUnfinished(offset))
    const names = running.map(([name]) => name).concat(stored.concat(added).map((entry) => entry.id))
    const recent = [...table.cancellations.recentCalls, ...this.calls].filter(([, name]) => isCancelled(name))
    // A new leader knows the earlier calls only from the names of their jobs.
    const calls = findCallIds(names)
    for (const [callId] of recent) {
      calls.delete(callId)
      if (!table.cancellations.hasCall(callId)) calls.add(callId)
    }
    const callIds = [...calls].slice(-CANCELLED_CALLS_MAX)
    const cancelled = { running: running.map(([, offset]) => offset), callIds }
    for (const offset of cancelled.running) this.#cancelledOffsets.add(offset)
    for (const callId of callIds) this.#cancelledCalls.add(callId)

    const entry = { offset: -1, dueMs: Math.floor(this.#options.now), originOffset: -1, producerId: -1, id }
    this.held.push({ entry, part, effect: { hasRemoved: names.length > 0 }, raises: undefined, cancelled })
    this.discarded.add(entry)
    return undefined
  }

  #isCancelledRun(offset: number, { cancellations }: JobTable): boolean {
    return cancellations.running.has(offset) || this.#cancelledOffsets.has(offset)
  }

  #admit(
    { action, id }: JobCommand,
    table: JobTable,
    job: { readonly free: number; readonly priority: number }
  ): CommandRefusal | undefined {
    // A retry is of a job that the queue has already accepted.
    const group = action === 'retry' ? '' : findJobGroup(id)
    const groupSize = table.countHeld(group) + this.#addedByGroup.get(group)
    const shortage = findShortage({ ...job, capacity: this.#options.capacity, groupSize })
    if (shortage === undefined) {
      this.#addedByGroup.add(id, 1)
      return undefined
    }

    const message =
      shortage === 'group'
        ? formatJobRefusal('crowded', 'The remaining room of the queue is reserved for groups with fewer jobs')
        : formatJobRefusal('full', 'The partition has reached its limit of ids and delivery times')
    return { errorCode: ErrorCode.INVALID_RECORD, message }
  }

  /** A kept job takes the higher priority, unless a transaction could abort. Returns its offset if it is in the log. */
  #raise(job: JobEntry | undefined, priority: number): number | undefined {
    if (job === undefined || this.#options.producerId >= 0) return undefined
    if (priority <= (this.raised.get(job) ?? job.priority ?? 0)) return undefined

    this.raised.set(job, priority)
    return job.offset < 0 ? undefined : job.offset
  }

  #classify(command: JobCommand, table: JobTable): ReturnType<typeof classifyRetry> {
    if ('callId' in command && command.callId !== undefined) {
      const isCancelled = table.cancellations.hasCall(command.callId) || this.#cancelledCalls.has(command.callId)
      return isCancelled ? 'late' : 'current'
    }
    if (!('failedOffset' in command) || command.failedOffset === undefined) return 'current'

    const { id, failedOffset } = command
    if (this.#isCancelledRun(failedOffset, table)) return 'late'

    const isFinished = this.#options.isFinished?.(failedOffset)
    return classifyRetry({ isRunning: table.running.get(id) === failedOffset, isFinished })
  }

  #nameEntry(command: JobCommand): string {
    if (command.action !== 'retry') return command.id

    const { id, failedOffset } = command
    const position = this.#options.baseOffset + this.held.length
    return nameKeptRetry(failedOffset === undefined ? { id, position } : { id, failedOffset })
  }

  #findDueMs(command: JobCommand, headers: readonly RecordHeader[]): number | CommandRefusal {
    const nowMs = Math.floor(this.#options.now)
    if (command.action === 'schedule') {
      const next = findNextRun(command.rule, { lastMs: nowMs, nowMs })
      return 'ms' in next ? next.ms : invalid(next.problem)
    }

    const header = findDeliverAt(withoutJobCommand(headers))
    const time = header === undefined ? { ms: nowMs } : parseDeliverAt(header.value)
    return 'ms' in time ? Math.max(time.ms, nowMs) : invalid(time.refusal)
  }
}

/** The index lists the job of a transaction only once a report has read it. */
function listGroup({ index, jobs }: HeldView, group: string): JobEntry[] {
  const decided = index.listGroup(group).filter((entry) => entry.producerId < 0)
  return decided.filter(isJobEntry).concat([...jobs.undecided].filter(({ id }) => findJobGroup(id) === group))
}

function invalid(message: string): CommandRefusal {
  return { errorCode: ErrorCode.INVALID_RECORD, message: formatJobRefusal('invalid', message) }
}
