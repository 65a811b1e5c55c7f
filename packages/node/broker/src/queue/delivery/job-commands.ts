// Works out what the commands of one client batch do to a partition's ids. It changes nothing: the caller applies the
// result once the log has accepted the batch. Each command sees the effects of the earlier ones.

import {
  ErrorCode,
  findJobGroup,
  formatJobRefusal,
  type JobCommand,
  nameKeptRetry,
  parseDeliverAt,
  type RecordHeader,
  type RecordPart,
  readEarlierRun,
  readJobPriority,
  withoutJobCommand
} from '@odradek/protocol'
import type { CommandEffect } from './command-effects.ts'
import { findDeliverAt } from './deliver-at.ts'
import { findShortage, GroupCounts } from './job-capacity.ts'
import {
  classifyRetry,
  decideCommand,
  type IdEntries,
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
  readonly table: JobTable | undefined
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
  }[] = []
  /** Entries of the table, and of `held`. */
  readonly discarded = new Set<JobEntry>()
  /** The new priorities of entries of the table, and of `held`. */
  readonly raised = new Map<JobEntry, number>()
  readonly #options: PlanOptions
  readonly #addedByGroup = new GroupCounts()
  readonly #changed = new Map<string, IdEntries>()
  /** The kept retries in `held`, by id. */
  readonly #retries = new Map<string, JobEntry[]>()

  constructor(options: PlanOptions) {
    this.#options = options
  }

  /** The number of entries that the commands add to the table. */
  get growth(): number {
    return this.held.length - this.discarded.size
  }

  add(
    command: JobCommand | 'invalid',
    record: { readonly part: RecordPart; readonly headers: readonly RecordHeader[] },
    { free }: { readonly free: number }
  ): CommandRefusal | undefined {
    const { table, producerId } = this.#options
    if (command === 'invalid') return invalid('The id or the command of the job is malformed')
    const priority = readJobPriority(record.headers)
    if (priority === undefined) return invalid('The priority of the job must be one digit')
    const yields = command.action === 'keep' || command.action === 'retry'
    if (producerId >= 0 && !yields) return invalid('A transaction cannot change a job with an id')
    if (table === undefined) return { errorCode: RETRY, message: 'The leader is still loading the ids of the queue' }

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

    const before = this.#changed.get(id) ?? table.find(id)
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
    for (const each of fate === 'drop' ? [...discarded, entry] : discarded) this.discarded.add(each)

    if (command.action === 'retry') {
      const added = this.#retries.get(command.id) ?? []
      added.push(entry)
      this.#retries.set(command.id, added)
    }

    const after = fate === 'drop' ? before : { ...before, [rule === undefined ? 'job' : 'schedule']: entry }
    this.#changed.set(id, command.action === 'cancel' ? { job: undefined, schedule: undefined } : after)
    return undefined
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

  #classify(command: JobCommand, { running }: JobTable): ReturnType<typeof classifyRetry> {
    if (!('failedOffset' in command) || command.failedOffset === undefined) return 'current'

    const { id, failedOffset } = command
    const isFinished = this.#options.isFinished?.(failedOffset)
    return classifyRetry({ isRunning: running.get(id) === failedOffset, isFinished })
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

function invalid(message: string): CommandRefusal {
  return { errorCode: ErrorCode.INVALID_RECORD, message: formatJobRefusal('invalid', message) }
}
