// The steps of a failed record that wait for an outage to end. An outage of the schema registry does not turn valid
// records into dead letters, nor does one of the handler's own dependencies, and an outage of the cluster does not end a
// run. Each wait warns, and ends with its signal.
import { isError } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { KafkaError } from '../../errors.ts'
import { describeFailure } from '../../failures/copies.ts'
import { describeAttempt, describeRecord, type FailedAttempt } from '../../failures/failures.ts'
import { createOutageTest, DependencyWait } from '../../failures/outage.ts'
import type { WorkTracker } from '../../health/work-tracker.ts'
import { warnAsConsumer } from '../../logging.ts'
import { sleep } from '../../network/retry.ts'
import { findLoadErrors } from '../fetch/preload.ts'
import type { ConsumerRecord } from '../record.ts'
import type { RunOptions } from './run-options.ts'

export interface Waiting {
  readonly world: World
  readonly work: WorkTracker
  readonly signal: AbortSignal
  readonly failed: FailedAttempt
}

const BACKOFF = { initialMs: 1000, maxMs: 30_000 }
const loggerName = 'odradek.client.Consumer'

/** Thrown for work that has stopped waiting for an outage. It stays unfinished, and does not fail the run. */
export const INTERRUPTED = Symbol('the wait for an outage was interrupted')

interface Outage {
  /** The first record of the call. */
  readonly record: ConsumerRecord<unknown, unknown>
  readonly error: unknown
  readonly signal: AbortSignal
  /** True after a stop, a seek or the start of a revocation. */
  readonly isUnwanted: () => boolean
  readonly call: () => Promise<unknown>
}

/** The handler calls of one run that wait for an outage to end. Each keeps its handler and its lanes meanwhile. */
export class HandlerOutages {
  readonly isOutage: (error: unknown) => boolean
  readonly #engine: Pick<Waiting, 'world' | 'work'>
  readonly #waiting = new Map<AbortController, Outage>()

  constructor(engine: Pick<Waiting, 'world' | 'work'>, { isOutage }: RunOptions) {
    this.#engine = engine
    this.isOutage = createOutageTest({ world: engine.world, loggerName, isOutage })
  }

  /** Repeats the call until it succeeds. Rejects with its first error that is not an outage, or with INTERRUPTED. */
  async outlast(outage: Outage): Promise<void> {
    const { record, signal, isUnwanted, call } = outage
    const message = `${describeRecord(record)} waits until an outage of its handler's dependency is over`
    const wait = new DependencyWait(this.#engine, { kind: 'outage', topic: record.topic, message, loggerName })
    const interruption = new AbortController()
    this.#waiting.set(interruption, outage)
    try {
      let { error } = outage
      while (!isUnwanted() && (await wait.pause(error, signal, interruption.signal)) && !isUnwanted()) {
        try {
          return void (await call())
        } catch (next) {
          if (!this.isOutage(next)) throw next
          error = next
        }
      }
      throw INTERRUPTED
    } finally {
      this.#waiting.delete(interruption)
      wait.end()
    }
  }

  interruptUnwanted(): void {
    for (const [interruption, { isUnwanted }] of this.#waiting) {
      if (isUnwanted()) interruption.abort()
    }
  }
}

/** Resolves to true if the record's schema was temporarily unavailable, and has now been loaded. */
export async function awaitSchema({ world, work, signal, failed }: Waiting): Promise<boolean> {
  const message = `${describeRecord(failed.record)} waits until its schema can be loaded`
  const { topic } = failed.record
  const wait = new DependencyWait({ world, work }, { kind: 'schema', topic, message, loggerName, backoff: BACKOFF })
  try {
    for (let failures = 0; ; failures++) {
      const errors = await findLoadErrors(world, failed.record, signal)
      if (errors === undefined) return failures > 0
      if (errors.length === 0) return failures > 0 || isRetriable(failed.error)
      if (!errors.every(isRetriable)) return false

      if (!(await wait.pause(errors[0], signal))) throw signal.reason
    }
  } finally {
    wait.end()
  }
}

/** Repeats `write`, which copies the record to `target`, for as long as it fails with a transient error. */
export async function writeCopy<T>(
  { world, work, signal, failed }: Waiting,
  target: string,
  write: () => Promise<T>
): Promise<T> {
  const describe = (next: string): string =>
    `${describeAttempt(failed)} with "${describeFailure(failed.error).message}", and the record cannot be written to ${target}: ${next}`
  const waiter = work.waiter({
    cause: 'dependency',
    loggerName,
    kind: 'failed record',
    topic: failed.record.topic,
    message: `${describeRecord(failed.record)} waits until it can be written to ${target}`,
    describe: () => describe('the write is retried')
  })
  try {
    for (;;) {
      try {
        return await write()
      } catch (error) {
        if (signal.aborted || !(error instanceof KafkaError)) throw error
        if (!error.retriable || isMissingTopic(error)) {
          warnAsConsumer({ world }, describe('the run ends'), error)
          throw error
        }
        waiter.report(error)
      }
      await sleep(world, BACKOFF.initialMs, signal)
    }
  } finally {
    waiter.end()
  }
}

function isRetriable(error: unknown): boolean {
  return isError(error) && 'retriable' in error && error.retriable === true
}

function isMissingTopic(error: unknown): boolean {
  return (
    error instanceof KafkaError &&
    (error.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || isMissingTopic(error.cause))
  )
}
