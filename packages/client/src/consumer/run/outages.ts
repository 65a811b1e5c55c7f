// The steps of a failed record that wait for an outage to end. An outage of the schema registry does not turn valid
// records into dead letters, and an outage of the cluster does not end a run. Each wait warns, and ends with its signal.
import { isError } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { KafkaError } from '../../errors.ts'
import { describeFailure } from '../../failures/copies.ts'
import { describeAttempt, describeRecord, type FailedAttempt } from '../../failures/failures.ts'
import { warnAsConsumer } from '../../logging.ts'
import { backoffMs, sleep } from '../../network/retry.ts'
import { findLoadErrors } from '../fetch/preload.ts'

export interface Waiting {
  readonly world: World
  readonly signal: AbortSignal
  readonly failed: FailedAttempt
}

const BACKOFF = { initialMs: 1000, maxMs: 30_000 }

/** Resolves to true if the record's schema was temporarily unavailable, and has now been loaded. */
export async function awaitSchema({ world, signal, failed }: Waiting): Promise<boolean> {
  for (let failures = 0; ; failures++) {
    const errors = await findLoadErrors(world, failed.record, signal)
    if (errors === undefined) return failures > 0
    if (errors.length === 0) return failures > 0 || isRetriable(failed.error)
    if (!errors.every(isRetriable)) return false

    warnAsConsumer({ world }, `${describeRecord(failed.record)} waits until its schema can be loaded`, errors[0])
    await sleep(world, backoffMs(BACKOFF, failures, world), signal)
  }
}

/** Repeats `write`, which copies the record to `target`, for as long as it fails with a transient error. */
export async function writeCopy<T>(
  { world, signal, failed }: Waiting,
  target: string,
  write: () => Promise<T>
): Promise<T> {
  for (;;) {
    try {
      return await write()
    } catch (error) {
      if (signal.aborted || !(error instanceof KafkaError)) throw error
      const isTransient = error.retriable && !isMissingTopic(error)
      const cause = `${describeAttempt(failed)} with "${describeFailure(failed.error).message}"`
      const next = isTransient ? 'the write is retried' : 'the run ends'
      warnAsConsumer({ world }, `${cause}, and the record cannot be written to ${target}: ${next}`, error)
      if (!isTransient) throw error
    }
    await sleep(world, BACKOFF.initialMs, signal)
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
