// The read loop shared by both kinds of source task. It stops reading while the task is paused, and restarts from the
// stored offsets after a retriable error.

import type { WorkTracker } from '@odradek/client/internal'
import type { World } from '@odradek/world'
import { RetriableError, type SourceRecord } from '../connector.ts'
import type { Settings } from '../settings.ts'
import { workerFlag } from '../worker-settings.ts'
import type { Backoff } from './failures.ts'
import { toFailure } from './plugin-calls.ts'
import type { Gate } from './task.ts'
import { sleep } from './waiting.ts'

export interface Reading {
  readonly world: World
  readonly worker: Settings
  readonly gate: Gate
  readonly backoff: Backoff
  readonly signal: AbortSignal
  readonly tracker: WorkTracker | undefined
  read(): AsyncIterable<SourceRecord | readonly SourceRecord[]>
  take(records: readonly SourceRecord[]): Promise<void>
  /** Commits or aborts the records taken so far, so that reading can resume from the stored offsets. */
  settle(): Promise<void>
  warn(message: string): void
}

export async function readSource({
  world,
  worker,
  gate,
  backoff,
  signal,
  tracker,
  read,
  take,
  settle,
  warn
}: Reading): Promise<void> {
  for (;;) {
    await gate.passed(signal)
    if (signal.aborted) return

    // A source may wait for data indefinitely, so its wait only counts as unfinished work after the stop.
    let isInSource = true
    const unwatch = tracker?.watch(() => (isInSource && signal.aborted ? [{ kind: 'read()' }] : []))
    try {
      for await (const some of read()) {
        // The task may have been paused while the source waited for these records.
        if (!gate.isOpen) await gate.passed(signal)
        // It was stopped during the pause.
        if (!gate.isOpen) return

        isInSource = false
        await take(Array.isArray(some) ? some : [some as SourceRecord])
        isInSource = true
        backoff.reset()

        // A source that never waits would starve timers, sockets and other tasks.
        if (world.turnBudget?.isSpent()) await world.turnBudget.nextSlice()
        if (signal.aborted) return
      }
      return
    } catch (thrown) {
      // The worker's own producer has used up its retries, so only an error of the source is converted.
      const retriesClientErrors = isInSource && workerFlag(worker, 'odradek.source.retry.client.errors')
      const error = retriesClientErrors ? toRetriable(thrown) : thrown
      isInSource = false
      if (!(error instanceof RetriableError)) throw toFailure(error)

      await settle()
      const delayMs = backoff.nextDelayMs(error)
      warn(`${error.message}; the source is read again in ${delayMs} ms`)
      await sleep(world, delayMs, signal)
    } finally {
      unwatch?.()
    }
  }
}

/** Checks the property instead of the class, because a connector's package may have its own copy of the client. */
function toRetriable(error: unknown): unknown {
  const isRetriable = error instanceof Error && 'retriable' in error && error.retriable === true
  return isRetriable && !(error instanceof RetriableError) ? new RetriableError(error.message, { cause: error }) : error
}
