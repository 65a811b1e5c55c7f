// Stores a queue's retries as delayed records in its own topic, and prepares its dead letters.
// If a retry cannot be stored, for whatever reason, the worker keeps the job locked and waits in memory.
//
// The retry of a job with an id is a command, which the leader holds ahead of the id's pending job.
import { errorText } from '@odradek/base'
import {
  type AnyRecord,
  type DeadLetterDetails,
  type DeadLetterSender,
  describeFailure,
  errorDetailHeaders,
  type PauseOutcome,
  type QueueStore,
  type Retry,
  toKafkaError
} from '@odradek/client/internal'
import {
  ErrorCode,
  findJobGroup,
  JOB_ID_PARTITION,
  parseJobName,
  readJobId,
  toCommandHeaders,
  toReleasedHeaders
} from '@odradek/protocol'
import { type QueueContext, warn } from './context.ts'
import { jobId } from './jobs.ts'
import { pauseForWorker } from './limits/calls.ts'
import { LINEAGE_REPORT_HEADER, readLineage, toLineageHeaders } from './lineage.ts'
import type { ResultWriter } from './results/writer.ts'
import { callerHeaders, type LastRun, type RetryState, readRetryState, toRetryHeaders } from './retry-header.ts'
import type { Setup } from './setup.ts'

/** After a rejection that would affect all jobs, no retry is stored for this long. */
const SUSPENSION_MS = 30_000
const ROUNDING_MS_MAX = 100
const ERROR_LENGTH_MAX = 200
/** The retry is stored only after the pause, which must leave time for that within a shutdown. */
const PAUSE_TIMEOUT_MS = 3000

export class RetryStore implements QueueStore {
  readonly #context: QueueContext
  readonly #setup: Setup
  readonly #results: ResultWriter | undefined
  /** Each cause is reported once. Apache Kafka's lack of delays and a shutdown need no report. */
  readonly #reportedCodes = new Set(['UNSUPPORTED_VERSION', 'CLIENT_CLOSED'])
  #suspendedUntilMs = -Infinity
  readonly #reportedPauseCodes = new Set(['CLIENT_CLOSED'])
  #pausing: { readonly forMs: number; readonly done: Promise<PauseOutcome> } | undefined
  readonly #pausingGroups = new Map<string, { readonly forMs: number; readonly done: Promise<void> }>()
  readonly #reportedGroupCodes = new Set(['CLIENT_CLOSED'])

  constructor(context: QueueContext, setup: Setup, results: ResultWriter | undefined) {
    this.#results = results
    this.#context = context
    this.#setup = setup
  }

  readId(record: AnyRecord): string {
    return jobId(record)
  }

  describeId(record: AnyRecord): string {
    const name = readJobId(record.headers)
    const { id, group, batch } = name === undefined ? {} : parseJobName(name)
    const given = Object.entries({ id, group, batch }).filter(([, part]) => part !== undefined)
    return [jobId(record), ...given.map(([key, part]) => `${key} ${JSON.stringify(part)}`)].join(', ')
  }

  readAttempts(record: AnyRecord): number {
    return readRetryState(record.headers)?.attempts ?? 0
  }

  async storeRetry(retry: Retry, sender: Pick<DeadLetterSender, 'send'>): Promise<boolean> {
    const { clock } = this.#context.cluster.world
    const { record, delayMs, isParked } = retry
    if (clock.monotonicMs() < this.#suspendedUntilMs) return false

    const id = record.partition === JOB_ID_PARTITION ? readJobId(record.headers) : undefined
    const failedAtMs = clock.now()
    try {
      const checked = await this.#setup.prepareAdding('delayed')

      // A partition holds a limited number of delivery times. Rounding up by at most 1% lets a batch share one.
      const unitMs = Math.max(1, Math.min(ROUNDING_MS_MAX, Math.floor(delayMs / 100)))
      const dueMs = unitMs * Math.ceil((failedAtMs + (retry.clockLeadMs ?? checked.clockLeadMs) + delayMs) / unitMs)

      const state = toNextState(retry, dueMs)
      const lineage = toLineageHeaders(readLineage(record), dueMs)
      // The leader counts a parked job as finished, and would drop a retry with its offset as late.
      const failedOffset = id === undefined || isParked ? undefined : record.offset
      const isPostponed = (id !== undefined && retry.isPostponed) || undefined
      const own = [
        ...callerHeaders(record.headers),
        ...lineage,
        ...toRetryHeaders({ ...state, failedOffset, isPostponed, ...summarizeError(retry) })
      ]
      const headers = id === undefined ? own : [...toReleasedHeaders(own), ...toCommandHeaders('keep-retry')]
      const { topic, rawKey: key, rawValue: value } = record
      await sender.send({ topic, partition: record.partition, key, value, headers })
    } catch (error) {
      this.#onRefusal(error)
      return false
    }
    return true
  }

  /** The handlers that a service refuses at the same time share a request, unless one asks for a longer pause. */
  pauseQueue(forMs: number): Promise<PauseOutcome> {
    if (this.#pausing !== undefined && this.#pausing.forMs >= forMs) return this.#pausing.done

    const done = this.#pause(forMs).finally(() => {
      if (this.#pausing?.done === done) this.#pausing = undefined
    })
    this.#pausing = { forMs, done }
    return done
  }

  async #pause(forMs: number): Promise<PauseOutcome> {
    let isStored = false
    const onStored = () => {
      isStored = true
    }
    try {
      await pauseForWorker(this.#context, forMs, { timeoutMs: PAUSE_TIMEOUT_MS, onStored })
      return 'enforced'
    } catch (error) {
      if (isStored) return 'stored'

      const { code, retriable } = toKafkaError(error)
      const message = `RetryLater could not pause the queue ${this.#context.layout.name}, so only this worker pauses`
      if (!this.#reportedPauseCodes.has(code)) warn(this.#context, `${message}. Cause: ${errorText(error)}`)
      this.#reportedPauseCodes.add(code)
      return retriable ? 'unanswered' : 'refused'
    }
  }

  /** Handlers share a request, as for the pause of the queue. */
  async pauseGroup(record: AnyRecord, forMs: number): Promise<void> {
    const group = findJobGroup(readJobId(record.headers) ?? '')
    if (group === '') return

    const pausing = this.#pausingGroups.get(group)
    if (pausing !== undefined && pausing.forMs >= forMs) return pausing.done

    const done = this.#pauseGroup(group, forMs)
    this.#pausingGroups.set(group, { forMs, done })
    await done
    if (this.#pausingGroups.get(group)?.done === done) this.#pausingGroups.delete(group)
  }

  async #pauseGroup(group: string, forMs: number): Promise<void> {
    try {
      await pauseForWorker(this.#context, forMs, { group, timeoutMs: PAUSE_TIMEOUT_MS })
    } catch (error) {
      const { code } = toKafkaError(error)
      const message = `RetryLater could not pause the group ${JSON.stringify(group)} of the queue ${this.#context.layout.name}, so only its job waits`
      if (!this.#reportedGroupCodes.has(code)) warn(this.#context, `${message}. Cause: ${errorText(error)}`)
      this.#reportedGroupCodes.add(code)
    }
  }

  async prepareDeadLetter(record: AnyRecord, error: unknown): Promise<DeadLetterDetails> {
    // A write would create a missing topic with the default retention. The periodic check reports a failure here.
    await this.#setup.prepareAdding('failed').catch(() => {})

    const { partition, offset, timestamp } = readRetryState(record.headers) ?? record
    const origin = { topic: record.topic, partition, offset, timestamp }
    const lineage = toLineageHeaders(readLineage(record), timestamp, LINEAGE_REPORT_HEADER)
    return {
      origin,
      ownHeaders: callerHeaders(record.headers),
      errorHeaders: [...errorDetailHeaders(error), ...lineage]
    }
  }

  async onDeadLetter(record: AnyRecord, error: unknown): Promise<void> {
    await this.#results?.storeFailure(record, error)
  }

  #onRefusal(error: unknown): void {
    const { cluster, layout } = this.#context
    const { code, errorCode } = toKafkaError(error)
    const isDenied = errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
    if (isDenied || errorCode === ErrorCode.UNSUPPORTED_VERSION) {
      this.#suspendedUntilMs = cluster.world.clock.monotonicMs() + SUSPENSION_MS
    }
    if (this.#reportedCodes.has(code)) return

    this.#reportedCodes.add(code)
    const hint = isDenied ? ` Storing retries needs the permission Write on the topic ${layout.topic}.` : ''
    warn(
      this.#context,
      `A retry of the queue ${layout.name} could not be stored, so it waits in this worker's memory, and a restart resets its backoff.${hint} Cause: ${errorText(error)}`
    )
  }
}

/** Each retry has it, so it must stay small. */
function summarizeError({ error, isPostponed }: Retry): LastRun {
  if (isPostponed) return {}

  const { name, message } = describeFailure(error)
  return { error: { name: name.slice(0, ERROR_LENGTH_MAX), message: message.slice(0, ERROR_LENGTH_MAX) } }
}

function toNextState({ record, attempts, crashes, isPostponed }: Retry, dueMs: number): RetryState {
  const previous = readRetryState(record.headers)
  const { partition, offset, timestamp } = previous ?? record
  const postponements = isPostponed ? (previous?.postponements ?? 0) + 1 : previous?.postponements
  return { partition, offset, timestamp, attempts, crashes: (previous?.crashes ?? 0) + crashes, dueMs, postponements }
}
