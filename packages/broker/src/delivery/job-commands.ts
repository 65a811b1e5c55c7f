// Works out what the commands of one client batch do to a partition's ids. It changes nothing: the caller applies the
// result once the log has accepted the batch. Each command sees the effects of the earlier ones.
import {
  ErrorCode,
  formatJobRefusal,
  type JobCommand,
  nameKeptRetry,
  parseDeliverAt,
  type RecordHeader,
  type RecordPart,
  withoutJobCommand
} from '@odradek/protocol'
import type { CommandEffect } from './command-effects.ts'
import { findDeliverAt } from './deliver-at.ts'
import { classifyRetry, decideCommand, type IdEntries, type JobEntry, type JobTable } from './job-table.ts'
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
  readonly held: { readonly entry: JobEntry; readonly part: RecordPart; readonly effect: CommandEffect | undefined }[] =
    []
  /** Entries of the table, and of `held`. */
  readonly discarded = new Set<JobEntry>()
  readonly #options: PlanOptions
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
    { hasRoom }: { readonly hasRoom: boolean }
  ): CommandRefusal | undefined {
    const { table, producerId } = this.#options
    if (command === 'invalid') return invalid('The id or the command of the job is malformed')
    const yields = command.action === 'keep' || command.action === 'retry'
    if (producerId >= 0 && !yields) return invalid('A transaction cannot change a job with an id')
    if (table === undefined) return { errorCode: RETRY, message: 'The leader is still loading the ids of the queue' }

    const id = this.#nameEntry(command)
    const retries = command.action === 'cancel' ? [...table.listKeptRetries(id), ...(this.#retries.get(id) ?? [])] : []
    if (table.state(id) === 'undecided' || retries.some((each) => table.undecided.has(each))) {
      return { errorCode: RETRY, message: 'A failed job with this id is being retried in an open transaction' }
    }

    const timing = this.#classify(command, table)
    if (timing === 'unknown') return { errorCode: RETRY, message: 'The leader is still loading the finished jobs' }

    const before = this.#changed.get(id) ?? table.find(id)
    const { record: fate, discarded } = timing === 'late' ? DROP : decideCommand(command, { ...before, retries })
    if (fate === 'store' && discarded.length === 0 && !hasRoom) {
      const message = formatJobRefusal('full', 'The partition has reached its limit of ids and delivery times')
      return { errorCode: ErrorCode.INVALID_RECORD, message }
    }

    const dueMs = fate === 'inherit' ? discarded[0].dueMs : this.#findDueMs(command, record.headers)
    if (typeof dueMs !== 'number') return dueMs

    const rule = command.action === 'schedule' ? command.rule : undefined
    const entry = { offset: -1, dueMs, originOffset: -1, producerId, id, rule }
    const kept = command.action === 'keep' && fate === 'drop' ? before.job : undefined
    const effect = command.action === 'cancel' ? { hasRemoved: discarded.length > 0 } : kept && { kept }
    this.held.push({ entry, part: record.part, effect })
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
