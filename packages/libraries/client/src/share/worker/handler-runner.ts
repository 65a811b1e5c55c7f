// The runner of `run`: calls the program's handler for a job, and turns its result or its error into an outcome.
import { validateRunOptions } from '../../consumer/run/run-options.ts'
import { describeRecord, PermanentError } from '../../failures/failures.ts'
import type { Work } from '../../health/work-tracker.ts'
import type { CloseCoordinator } from '../../network/close-coordinator.ts'
import type { Cluster } from '../../network/cluster.ts'
import { invalidConfig } from '../../options.ts'
import type { ShareHandler, ShareHandlerContext, ShareVerdict } from '../options.ts'
import type { AnyRecord } from '../share-partition.ts'
import { type Cancellation, type Delivery, LOGGER } from './delivery.ts'
import { type GroupRules, readGroupRules, startsWorkersAtEarliest } from './group-rules.ts'
import { hasHandler } from './job.ts'
import { GRACE_MS, type JobStore, type WorkerRunOptions } from './job-store.ts'
import { type JobRunner, type Outcome, toWork } from './runner.ts'

interface HandlerRunnerInit {
  readonly cluster: Cluster
  readonly closing: CloseCoordinator
  readonly handler: ShareHandler<unknown, unknown>
  readonly options: WorkerRunOptions
  readonly store: JobStore
}

/** `signal` is a getter on the instance, so that `{ ...context }` includes it. */
class AttemptContext implements ShareHandlerContext {
  static readonly #signalProperty = {
    enumerable: true,
    get(this: AttemptContext): AbortSignal {
      return this.#cancellation.signal
    }
  }

  declare readonly signal: AbortSignal
  readonly attempt: number
  readonly #cancellation: Cancellation

  constructor(attempt: number, cancellation: Cancellation) {
    this.attempt = attempt
    this.#cancellation = cancellation
    Object.defineProperty(this, 'signal', AttemptContext.#signalProperty)
  }
}

export class HandlerRunner implements JobRunner {
  readonly concurrency: number
  readonly graceMs: number | undefined
  readonly canDrain = true
  readonly #init: HandlerRunnerInit
  /** The callback that is running for each job. It may have acknowledged the job already. */
  readonly #running = new Map<Delivery, string>()

  constructor(init: HandlerRunnerInit) {
    this.#init = init
    this.concurrency = init.options.concurrency ?? 1
    this.graceMs = init.options[GRACE_MS]
  }

  async attempt(delivery: Delivery, cancellation: Cancellation, rules: GroupRules): Promise<Outcome> {
    const { store, options } = this.#init
    if (store.isForeign(delivery.record)) return 'accept'

    delivery.runs++
    const record = store.present(delivery)
    this.#running.set(delivery, 'handler')
    try {
      return (
        toVerdict(await this.#call(record, new AttemptContext(delivery.job.attempts + 1, cancellation))) ?? 'accept'
      )
    } catch (error) {
      delivery.failure = { error }
      this.#running.set(delivery, 'onError callback')
      const verdict = toVerdict(await options.onError?.(error, record))
      return verdict ?? this.#onError(delivery, error, { rules, isAborted: cancellation.isAborted })
    } finally {
      this.#running.delete(delivery)
    }
  }

  unfinished(): Work[] {
    return Array.from(this.#running, ([delivery, kind]) => toWork(kind, delivery))
  }

  #call(record: AnyRecord, context: ShareHandlerContext): unknown {
    const { closing, handler } = this.#init
    closing.isInHandler = true
    try {
      return handler(record, context)
    } finally {
      closing.isInHandler = false
    }
  }

  #onError(
    { job, record }: Delivery,
    error: unknown,
    { rules, isAborted }: { rules: GroupRules; isAborted: boolean }
  ): Outcome {
    const { retry, deadLetter } = this.#init.options
    const isPermanent = error instanceof PermanentError
    if (isAborted && !isPermanent) return { error }

    if (!hasHandler(job)) {
      this.#warn(`The handler failed for ${describeRecord(record)}, which was acknowledged already`, error)
      return 'keep'
    }

    const isLeftToBroker =
      rules.hasBrokerDeadLetters && deadLetter === undefined && (retry === undefined || isPermanent)
    if (!isLeftToBroker) return { error }

    this.#warn(`The handler failed for ${describeRecord(record)}: ${isPermanent ? 'rejected' : 'released'}`, error)
    return isPermanent ? 'reject' : 'release'
  }

  #warn(message: string, error: unknown): void {
    this.#init.cluster.world.logger.log('WARN', LOGGER, message, error)
  }
}

function toVerdict(returned: unknown): ShareVerdict | undefined {
  return returned === 'accept' || returned === 'release' || returned === 'reject' ? returned : undefined
}

/** Throws INVALID_CONFIG. */
export function checkRunOptions({ concurrency = 1, retry, deadLetter }: WorkerRunOptions): void {
  validateRunOptions({ retry, deadLetter })
  if (Number.isInteger(concurrency) && concurrency >= 1) return

  const given = typeof concurrency === 'object' ? 'an object' : concurrency
  throw invalidConfig(`concurrency is ${given}: it must be a whole number of at least 1`)
}

/** Rejects retry topics if the group would start reading at their end, and so skip the first retries. */
export async function checkRetryTopics(cluster: Cluster, groupId: string, options: WorkerRunOptions): Promise<void> {
  const call = { signal: options.signal }
  const { autoOffsetReset, inheritsReset } = await readGroupRules(cluster, groupId, call)
  if (autoOffsetReset !== 'latest' || (inheritsReset && (await startsWorkersAtEarliest(cluster, call)))) return

  throw invalidConfig(
    `retryTopics needs share.auto.offset.reset=earliest for the group ${groupId}, and the permission DescribeConfigs on the group to verify that: set it, or use backoff(), whose retries do not block other jobs in a share group`
  )
}
