// Stores a queue's retries as delayed records in its own topic, and prepares its dead letters.
// If a retry cannot be stored, for whatever reason, the worker keeps the job locked and waits in memory.
import { errorText } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { toKafkaError } from '../errors.ts'
import type { DeadLetterSender } from '../failures/copies.ts'
import type { DeadLetterDetails } from '../failures/failures.ts'
import type { AnyRecord } from '../share/share-partition.ts'
import type { QueueStore, Retry } from '../share/worker/job-store.ts'
import { type QueueContext, warn } from './context.ts'
import { errorDetailHeaders } from './error-details.ts'
import { jobId } from './jobs.ts'
import { LINEAGE_REPORT_HEADER, readLineage, toLineageHeaders } from './lineage.ts'
import { callerHeaders, readRetryState, toRetryHeaders } from './retry-header.ts'
import type { Setup } from './setup.ts'

/** After a rejection that would affect all jobs, no retry is stored for this long. */
const SUSPENSION_MS = 30_000
const ROUNDING_MS_MAX = 100

export class RetryStore implements QueueStore {
  readonly #context: QueueContext
  readonly #setup: Setup
  /** Each cause is reported once. Apache Kafka's lack of delays and a shutdown need no report. */
  readonly #reportedCodes = new Set(['UNSUPPORTED_VERSION', 'CLIENT_CLOSED'])
  #suspendedUntilMs = -Infinity

  constructor(context: QueueContext, setup: Setup) {
    this.#context = context
    this.#setup = setup
  }

  readId(record: AnyRecord): string {
    return jobId(record)
  }

  readAttempts(record: AnyRecord): number {
    return readRetryState(record.headers)?.attempts ?? 0
  }

  async storeRetry(retry: Retry, sender: Pick<DeadLetterSender, 'send'>): Promise<boolean> {
    const { clock } = this.#context.cluster.world
    if (clock.monotonicMs() < this.#suspendedUntilMs) return false

    const { record, attempts, delayMs } = retry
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
      const headers = [...callerHeaders(record.headers), ...lineage, ...toRetryHeaders(state)]
      const { topic, rawKey: key, rawValue: value } = record
      await sender.send({ topic, partition: record.partition, key, value, headers })
      return true
    } catch (error) {
      this.#onRefusal(error)
      return false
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
