// Works out what the commands of one client batch do to a partition's ids. It changes nothing: the caller applies the
// result once the log has accepted the batch. Each command sees the effects of the earlier ones.
import {
  ErrorCode,
  formatJobRefusal,
  type JobCommand,
  parseDeliverAt,
  type RecordHeader,
  type RecordPart,
  withoutJobCommand
} from '@odradek/protocol'
import { findDeliverAt } from './deliver-at.ts'
import { decideCommand, type IdEntries, type JobEntry, type JobTable } from './job-table.ts'
import { findNextRun } from './schedule-times.ts'

interface CommandRefusal {
  readonly errorCode: number
  readonly message: string
}

interface PlanOptions {
  /** Undefined while the leader is loading its ids. */
  readonly table: JobTable | undefined
  readonly now: number
  /** -1 unless the batch is in a transaction. */
  readonly producerId: number
}

/** Producers retry after this error, and know that nothing was stored. */
const RETRY = ErrorCode.NOT_ENOUGH_REPLICAS

export class CommandPlan {
  /** One for each command, in order. Their offsets are not known yet. */
  readonly held: { readonly entry: JobEntry; readonly part: RecordPart }[] = []
  /** Entries of the table, and of `held`. */
  readonly discarded = new Set<JobEntry>()
  readonly #options: PlanOptions
  readonly #changed = new Map<string, IdEntries>()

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
    if (producerId >= 0 && command.action !== 'keep') return invalid('A transaction cannot change a job with an id')
    if (table === undefined) return { errorCode: RETRY, message: 'The leader is still loading the ids of the queue' }

    const { id } = command
    if (table.state(id) === 'undecided') {
      return { errorCode: RETRY, message: 'A failed job with this id is being retried in an open transaction' }
    }

    const before = this.#changed.get(id) ?? table.find(id)
    const { record: fate, discarded } = decideCommand(command, before)
    if (fate === 'store' && discarded.length === 0 && !hasRoom) {
      const message = formatJobRefusal('full', 'The partition has reached its limit of ids and delivery times')
      return { errorCode: ErrorCode.INVALID_RECORD, message }
    }

    const dueMs = fate === 'inherit' ? discarded[0].dueMs : this.#findDueMs(command, record.headers)
    if (typeof dueMs !== 'number') return dueMs

    const rule = command.action === 'schedule' ? command.rule : undefined
    const entry = { offset: -1, dueMs, originOffset: -1, producerId, id, rule }
    this.held.push({ entry, part: record.part })
    for (const each of fate === 'drop' ? [...discarded, entry] : discarded) this.discarded.add(each)

    const after = fate === 'drop' ? before : { ...before, [rule === undefined ? 'job' : 'schedule']: entry }
    this.#changed.set(id, command.action === 'cancel' ? { job: undefined, schedule: undefined } : after)
    return undefined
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
