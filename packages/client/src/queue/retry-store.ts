// Stores a queue's retries as delayed records in its own topic, and prepares its dead letters.
// If a retry cannot be stored, for whatever reason, the worker keeps the job locked and waits in memory.
//
// With `keepRetries`, a job with an id always waits in memory. Its id then stays running, so no other job competes
// with the retry for the id's one pending job.
import { errorText } from '@odradek/base'
import { ErrorCode, JOB_ID_PARTITION, readJobId } from '@odradek/protocol'
import { askLeaders } from '../admin/backlog.ts'
import { toKafkaError } from '../errors.ts'
import type { DeadLetterSender } from '../failures/copies.ts'
import type { DeadLetterDetails } from '../failures/failures.ts'
import type { AnyRecord } from '../share/share-partition.ts'
import type { QueueStore, Retry, StoredRetry } from '../share/worker/job-store.ts'
import { type QueueContext, warn } from './context.ts'
import { errorDetailHeaders } from './error-details.ts'
import { KEEP_HEADER } from './failed-log.ts'
import { jobId } from './jobs.ts'
import { LINEAGE_REPORT_HEADER, readLineage, toLineageHeaders } from './lineage.ts'
import { callerHeaders, readRetryState, toRetryHeaders } from './retry-header.ts'
import type { Setup } from './setup.ts'
import type { WorkOptions } from './work-options.ts'

/** After a rejection that would affect all jobs, no retry is stored for this long. */
const SUSPENSION_MS = 30_000
const ROUNDING_MS_MAX = 100
/** Short, because the job is acknowledged only after the lookup. */
const LOOKUP_TIMEOUT_MS = 2000

export class RetryStore implements QueueStore {
  readonly #context: QueueContext
  readonly #setup: Setup
  readonly #keepsRetries: boolean
  /** Each cause is reported once. Apache Kafka's lack of delays and a shutdown need no report. */
  readonly #reportedCodes = new Set(['UNSUPPORTED_VERSION', 'CLIENT_CLOSED'])
  #suspendedUntilMs = -Infinity

  constructor(context: QueueContext, setup: Setup, { keepRetries = false }: Pick<WorkOptions, 'keepRetries'>) {
    this.#context = context
    this.#setup = setup
    this.#keepsRetries = keepRetries
  }

  readId(record: AnyRecord): string {
    return jobId(record)
  }

  readAttempts(record: AnyRecord): number {
    return readRetryState(record.headers)?.attempts ?? 0
  }

  async storeRetry(retry: Retry, sender: Pick<DeadLetterSender, 'send'>): Promise<StoredRetry | undefined> {
    const { clock } = this.#context.cluster.world
    const { record, attempts, delayMs } = retry
    if (this.#isKept(record) || clock.monotonicMs() < this.#suspendedUntilMs) return undefined

    const id = record.partition === JOB_ID_PARTITION ? readJobId(record.headers) : undefined
    const failedAtMs = clock.now()
    try {
      const checked = await this.#setup.prepareAdding('delayed')

      // A partition holds a limited number of delivery times. Rounding up by at most 1% lets a batch share one.
      const unitMs = Math.max(1, Math.min(ROUNDING_MS_MAX, Math.floor(delayMs / 100)))
      const dueMs = unitMs * Math.ceil((failedAtMs + (retry.clockLeadMs ?? checked.clockLeadMs) + delayMs) / unitMs)

      const previous = readRetryState(record.headers)
      const { partition, offset, timestamp } = previous ?? record
      const state = { partition, offset, timestamp, attempts, crashes: (previous?.crashes ?? 0) + retry.crashes, dueMs }
      const lineage = toLineageHeaders(readLineage(record), dueMs)
      const failedOffset = id === undefined || retry.isParked ? undefined : record.offset
      const headers = [...callerHeaders(record.headers), ...lineage, ...toRetryHeaders({ ...state, failedOffset })]
      const { topic, rawKey: key, rawValue: value } = record
      await sender.send({ topic, partition: record.partition, key, value, headers })
    } catch (error) {
      this.#onRefusal(error)
      return undefined
    }
    return id === undefined ? {} : { fate: await this.#findFate(record, id) }
  }

  #isKept(record: AnyRecord): boolean {
    return this.#keepsRetries && readJobId(record.headers) !== undefined
  }

  /**
   * A write succeeds even if the leader drops the retry, so this asks for the id's pending job. The leader cannot have
   * released that job, because the failed record is not acknowledged yet.
   */
  async #findFate(record: AnyRecord, id: string): Promise<string | undefined> {
    const { cluster } = this.#context
    const partitions = [{ topic: record.topic, partition: record.partition }]
    const query = { groupId: '', jobId: id, limit: 1, isQueue: true }
    const reports = await cluster
      .within('work()', { timeoutMs: LOOKUP_TIMEOUT_MS }, (signal) =>
        askLeaders(cluster, partitions, query, { signal })
      )
      .catch(() => undefined)

    const report = reports?.values().next().value
    const pending = report?.delayedRecords.at(0)
    const name = JSON.stringify(id)
    if (report !== undefined && report.runningJobs >= 0 && report.delayed === 0) {
      return `its retry is dropped, because the job has finished elsewhere or the id ${name} was cancelled`
    }
    if (pending === undefined) return `it is retried, unless a newer job with the id ${name} supersedes it`

    const state = readRetryState(pending.headers)
    if (state !== undefined && jobId(state) === jobId(record)) return undefined
    return `it is superseded by the pending job with the id ${name}, and will not run again. To retry such jobs, pass keepRetries to work()`
  }

  async prepareDeadLetter(record: AnyRecord, error: unknown): Promise<DeadLetterDetails> {
    // A write would create a missing topic with the default retention. The periodic check reports a failure here.
    await this.#setup.prepareAdding('failed').catch(() => {})

    const { partition, offset, timestamp } = readRetryState(record.headers) ?? record
    const origin = { topic: record.topic, partition, offset, timestamp }
    const lineage = toLineageHeaders(readLineage(record), timestamp, LINEAGE_REPORT_HEADER)
    const keep = this.#isKept(record) ? [{ key: KEEP_HEADER, value: 'true' }] : []
    return {
      origin,
      ownHeaders: callerHeaders(record.headers),
      errorHeaders: [...errorDetailHeaders(error), ...lineage, ...keep]
    }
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
