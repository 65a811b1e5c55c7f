// A worker's background tasks: waiting for the queue's setup, rechecking it periodically, and deleting finished jobs.
import { errorText } from '@odradek/base'
import { sleep, toKafkaError, unlessAborted } from '@odradek/client/internal'
import { type QueueContext, warn } from './context.ts'
import { trimFinishedJobs } from './progress.ts'
import type { Setup } from './setup.ts'

const SETUP_PAUSE_MS = 1000
const FIRST_TRIM_MS = 250
const MAINTENANCE_INTERVAL_MS = 30_000

/** Retries during an outage, as a running worker does. Rejects after a permanent error, or when the signal aborts. */
export async function awaitSetup(context: QueueContext, setup: Setup, signal: AbortSignal): Promise<void> {
  const message = `A worker of the queue ${context.layout.name} cannot start yet`
  const waiter = context.cluster.work.waiter({
    kind: 'queue setup',
    cause: 'dependency',
    loggerName: 'odradek.client.Queue',
    message
  })
  try {
    for (;;) {
      signal.throwIfAborted()
      try {
        return await unlessAborted(setup.prepareWorking(), signal)
      } catch (error) {
        if (signal.aborted || toKafkaError(error).fatal) throw error
        waiter.report(error)
      }
      await sleep(context.cluster.world, SETUP_PAUSE_MS, signal)
    }
  } finally {
    waiter.end()
  }
}

/**
 * Runs until the signal aborts, and never rejects. It starts with a trim, so that short-lived workers also clean up.
 * That trim is postponed briefly, so that it does not delay the first job.
 */
export async function runMaintenance(
  context: QueueContext,
  setup: Setup,
  firstJob: Promise<void>,
  signal: AbortSignal
): Promise<void> {
  const { name } = context.layout
  const report = (what: string) => (error: unknown) => {
    if (!signal.aborted) warn(context, `${what}: ${errorText(error)}`)
  }

  await Promise.race([firstJob, sleep(context.cluster.world, FIRST_TRIM_MS, signal).catch(() => {})])
  while (!signal.aborted) {
    await trimFinishedJobs(context, { signal }).catch(report(`The finished jobs of ${name} stay on the disk for now`))
    await sleep(context.cluster.world, MAINTENANCE_INTERVAL_MS, signal)
      .then(() => setup.prepareAll())
      .catch(report(`The settings of the queue ${name} could not be checked`))
  }
}
