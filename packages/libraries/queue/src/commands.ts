// Builds and sends the commands of jobs with ids and of schedules (docs/internals/queue.md). They all go to one
// partition, in the order of the calls. The leader evaluates cron expressions and time zones.

import { KafkaError, type RecordMetadata } from '@odradek/client'
import {
  DELAY_CONDITION,
  DELIVERIES,
  type DelayCondition,
  invalidConfig,
  isNotDone,
  type JoinedProducer,
  quoted,
  raw,
  withDurations,
  withOutcome
} from '@odradek/client/internal'
import {
  abbreviateCronNames,
  describeAmbiguity,
  describeOtherReadings,
  ErrorCode,
  formatBatchCommand,
  formatBatchToken,
  formatJobName,
  formatScheduleRule,
  JOB_COMMAND_BYTES_MAX,
  JOB_GUARD,
  JOB_ID_BYTES_MAX,
  JOB_ID_HEADER,
  JOB_ID_PARTITION,
  JOB_PRIORITY_HEADER,
  parseJobName,
  parseJobRefusal,
  toCommandHeaders
} from '@odradek/protocol'
import type { AddProgress } from './add-outcomes.ts'
import { hasErrorCode, type QueueContext } from './context.ts'
import type { JobRecord } from './new-jobs.ts'
import type { JobOptions, ScheduleOptions } from './options.ts'
import { checkOrder, isOrdered, nameJob, noJobBatches } from './order/options.ts'

export interface Command {
  /** The job's name, which includes its group. */
  readonly id: string
  readonly priority?: number | undefined
  /** The value of the command header. */
  readonly text: string
  /** True if a leader without batches rejects the command. */
  readonly needsBatches?: boolean
  /** True for the last job of a batch. */
  readonly isLast?: boolean | undefined
  readonly onWritten?: (offset: number) => void
}

export interface Writer {
  readonly progress: AddProgress
  readonly context: QueueContext
  readonly producer: JoinedProducer
  readonly signal: AbortSignal | undefined
  /** Set if the call has a delayed job. */
  readonly delay: DelayCondition | undefined
}

const IF_PENDING: readonly unknown[] = ['keep', 'replace', 'update']
/** A hundred years. */
const EVERY_MS_MAX = 36_500 * 24 * 3_600_000

export function checkId(id: unknown): string {
  if (typeof id !== 'string' || id === '' || !id.isWellFormed()) {
    throw invalidConfig(`The id of a job must be a non-empty string of valid Unicode, not ${quoted(id)}`)
  }

  const bytes = Buffer.byteLength(id)
  if (bytes <= JOB_ID_BYTES_MAX) return id
  throw invalidConfig(`The id of a job has at most ${JOB_ID_BYTES_MAX} bytes, not ${bytes}: use a hash of a longer one`)
}

/** Undefined for a job that the leader does not hold. A job of a batch has a `callId`. */
export function toAddCommand(
  job: JobOptions,
  createToken: () => string,
  callId: string | undefined
): Command | undefined {
  checkOrder(job)
  if (callId === undefined) return toHeldCommand(job, createToken)

  const command = toHeldCommand(job, () => formatBatchToken(callId, createToken()))
  if (command === undefined) return undefined

  const { id, priority, text } = command
  return { id, priority, text: formatBatchCommand(text, callId), needsBatches: true, isLast: job.isLast }
}

function toHeldCommand(job: JobOptions, createToken: () => string): Command | undefined {
  const { id, ifPending, priority, group, batch, isLast } = job
  if (id === undefined) {
    if (ifPending !== undefined) throw invalidConfig('ifPending needs an id')
    return isOrdered(job)
      ? { id: formatJobName({ group, batch, isLast, token: createToken() }), priority, text: 'keep' }
      : undefined
  }
  if (ifPending !== undefined && !IF_PENDING.includes(ifPending)) {
    throw invalidConfig(`ifPending must be 'keep', 'replace' or 'update', not ${quoted(ifPending)}`)
  }
  return {
    id: nameJob(checkId(id), job),
    priority,
    text: ifPending ?? 'keep'
  }
}

export function toScheduleCommand(id: string, options: ScheduleOptions): Command {
  const { cron, timeZone, everyMs, strict } = withDurations('schedule()', options)
  nameJob(checkId(id), {})
  if (strict !== undefined && strict !== true) {
    throw invalidConfig(
      `strict cannot be ${quoted(strict)}, because an ambiguous schedule could run at the wrong times. Remove the option`
    )
  }
  if ((cron === undefined) === (everyMs === undefined)) throw invalidConfig('A schedule needs either cron or everyMs')

  if (everyMs !== undefined) {
    if (timeZone !== undefined) throw invalidConfig('timeZone applies to cron, not to everyMs')
    if (Number.isInteger(everyMs) && everyMs >= 1 && everyMs <= EVERY_MS_MAX) {
      return { id, text: formatScheduleRule({ everyMs }) }
    }
    throw invalidConfig(`everyMs must be a positive integer of at most 100 years, not ${quoted(everyMs)}`)
  }

  if (typeof cron !== 'string' || cron.trim() === '') {
    throw invalidConfig(`cron must be an expression such as '0 9 * * *', not ${quoted(cron)}`)
  }
  if (timeZone !== undefined && (typeof timeZone !== 'string' || !/^\S+$/.test(timeZone))) {
    throw invalidConfig(`timeZone must be an IANA name, such as 'Europe/Berlin', not ${quoted(timeZone)}`)
  }

  const rule = { cron: abbreviateCronNames(cron.trim().replace(/\s+/g, ' ')), timeZone: timeZone ?? 'UTC' }
  const text = formatScheduleRule(rule)
  if (Buffer.byteLength(text) > JOB_COMMAND_BYTES_MAX) {
    throw invalidConfig(`cron and timeZone are too long: together they may have about ${JOB_COMMAND_BYTES_MAX} bytes`)
  }

  const ambiguity = describeAmbiguity(rule) ?? describeOtherReadings(rule)
  if (ambiguity !== undefined) throw invalidConfig(ambiguity)
  return { id, text }
}

export function withId(record: JobRecord, { id, priority }: Command): JobRecord {
  const headers = record.headers?.slice() ?? []
  if (priority) headers.push({ key: JOB_PRIORITY_HEADER, value: String(priority) })
  headers.push({ key: JOB_ID_HEADER, value: id })
  return { key: record.key, value: record.value, headers }
}

export interface Turn {
  /** Resolves when all earlier calls have passed their turns. Undefined if they already have. */
  readonly previous: Promise<void> | undefined
  /** Lets the next call send its commands, once the earlier ones have. Safe to call more than once. */
  pass(): void
}

/** Hands the commands of each queue to the producer in the order of the calls, however long each call prepares. */
export class CommandOrder {
  readonly #lastByQueue = new Map<string, Promise<void>>()

  takeTurn(queue: string): Turn {
    const previous = this.#lastByQueue.get(queue)
    const { promise: own, resolve: pass } = Promise.withResolvers<void>()
    const passed = previous?.then(() => own) ?? own
    this.#lastByQueue.set(queue, passed)
    void passed.then(() => this.#lastByQueue.get(queue) === passed && this.#lastByQueue.delete(queue))
    return { previous, pass }
  }
}

/** The producer resends the other records of a rejected batch (pool.ts), so a command fails only for its own fault. */
export async function sendCommands(
  writer: Writer,
  commands: readonly { readonly record: JobRecord; readonly command: Command }[]
): Promise<RecordMetadata[]> {
  const { context, producer, signal, progress, delay } = writer
  const records = commands.map(({ record: { key, value, headers = [] }, command }) => ({
    key,
    value,
    partition: JOB_ID_PARTITION,
    headers: [...headers, ...toCommandHeaders(command.text)]
  }))

  const deliveries: Promise<RecordMetadata>[] = []
  progress.writes++
  progress.sends.push({ records: commands.map(({ record }) => record), deliveries })
  try {
    const topic = { name: context.layout.topic, key: raw, value: raw }
    return await producer.sendBatch(topic, records, { signal, [DELIVERIES]: deliveries, [DELAY_CONDITION]: delay })
  } catch (error) {
    if (isNotDone(error)) progress.writes--
    if (!hasErrorCode(error, ErrorCode.INVALID_RECORD) || deliveries.length < records.length) throw error
  }

  const results = await Promise.allSettled(deliveries)
  return results.map((result, at) => {
    if (result.status === 'fulfilled') return result.value
    throw explainRefusal(result.reason, context.layout.name, commands[at].command, progress)
  })
}

function explainRefusal(cause: unknown, queue: string, command: Command, progress: AddProgress): unknown {
  if (!hasErrorCode(cause, ErrorCode.INVALID_RECORD)) return cause

  const outcome = progress.writes > 0 ? 'unknown' : 'not-done'
  const refusal = parseJobRefusal(cause.message)
  // The client builds only valid commands, so the leader does not know this one.
  if (refusal?.kind === 'invalid' && command.needsBatches)
    return withOutcome(noJobBatches('the leader of the queue'), outcome)
  if (refusal?.kind === 'invalid') {
    return withOutcome(new KafkaError(ErrorCode.INVALID_CONFIG, { message: refusal.message, cause }), outcome)
  }
  if (refusal?.kind === 'full' || refusal?.kind === 'crowded') {
    const { batch: _, isLast: __, ...name } = parseJobName(command.id)
    const details = { queue, ...name }
    const job = details.id === undefined ? 'the job' : `the id ${JSON.stringify(details.id)}`
    const problem =
      refusal.kind === 'full'
        ? 'it has reached its limit of 250,000 pending ids, schedules, delivery times, and jobs with a priority or group'
        : `it is nearly full, and the group ${JSON.stringify(details.group)} already has 1,000 or more pending jobs`
    const message = `The queue ${queue} cannot take ${job}: ${problem}. Cancel some jobs, wait until they have run, or use several queues`
    return withOutcome(new KafkaError(cause.errorCode, { message, cause, reason: 'JOB_IDS_FULL', details }), outcome)
  }
  // Foreign text: a leader whose topic has no delays quotes the guard.
  return cause.message.includes(JOB_GUARD) ? withOutcome(noJobIds('the leader of the queue'), outcome) : cause
}

export function noJobIds(broker: string): KafkaError {
  const message = `Job ids and schedules need Odradek 0.11 or later on every broker, which ${broker} does not run`
  return new KafkaError(ErrorCode.UNSUPPORTED_VERSION, { message })
}
