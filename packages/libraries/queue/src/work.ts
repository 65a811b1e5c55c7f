// Runs one worker of a queue: the implementation of `queue.work()`.
import { errorText } from '@odradek/base'
import type { Producer, ShareConsumer, Topic } from '@odradek/client'
import { describeType, invalidConfig, jsonDetails, linked, toKafkaError, withTimeLimit } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import { hasErrorCode, permissionError, type QueueContext, warn } from './context.ts'
import { createResolutionRecord } from './failed/failed-log.ts'
import { toRunOptions, toShareHandler } from './handler.ts'
import { awaitSetup, runMaintenance } from './maintenance.ts'
import type { ResultWriter } from './results/writer.ts'
import { RetryStore } from './retry-store.ts'
import type { Setup } from './setup.ts'
import { checkWorkOptions, type JobHandler, type WorkOptions } from './work-options.ts'

/** What a worker needs from its queue. */
interface WorkerHost<V> {
  readonly context: QueueContext
  readonly setup: Setup
  readonly topic: Topic<string, V, never, never>
  /** The running workers, which the queue closes. */
  readonly workers: Set<ShareConsumer>
  /** Aborts when the queue is closed. */
  readonly closed: AbortSignal
  readonly producer: () => Producer
  readonly results: ResultWriter | undefined
}

/** The longest wait of an idle worker's fetch. A new job ends the wait immediately. */
const LONG_POLL_MS = 10_000

export async function runWorker<V>(
  host: WorkerHost<V>,
  handler: JobHandler<V>,
  options: WorkOptions<V>
): Promise<void> {
  if (typeof handler !== 'function') throw invalidConfig(`work() takes a function, not ${describeType(handler)}`)
  const context = host.context
  const { groupId, failedTopic } = context.layout
  const checked = checkWorkOptions(options)
  const reading = {
    queue: context.layout.name,
    isReadingPure: host.topic.value.load === undefined,
    isJson: jsonDetails(host.topic.value) !== undefined
  }
  const store = new RetryStore(context, host.setup, host.results)
  const runOptions = toRunOptions(checked, failedTopic, store, { ...reading, warn: (text) => warn(context, text) })
  const limited =
    host.results?.wrapHandler(handler, checked.timeoutMs) ??
    withTimeLimit(context.cluster.world, 'job', handler, checked.timeoutMs)
  const firstJob = Promise.withResolvers<void>()
  const shareHandler = toShareHandler(limited, {
    ...reading,
    onFirstJob: firstJob.resolve,
    markResolved: (id) => markResolved(host, id)
  })
  host.closed.throwIfAborted()

  const consumer = context.clients.shareConsumer({ groupId, fetchMaxWaitMs: LONG_POLL_MS })
  const { controller, unlink } = linked(options.signal, host.closed)
  host.workers.add(consumer)
  try {
    await awaitSetup(context, host.setup, controller.signal)
    await host.setup.declareLimits(controller.signal)
    controller.signal.throwIfAborted()
    void runMaintenance(context, host.setup, firstJob.promise, controller.signal)
    await consumer.run(host.topic, shareHandler, runOptions).catch(async (error) => {
      // Repeat the startup check, which reports the permission that was revoked.
      if (hasErrorCode(error, ErrorCode.TOPIC_AUTHORIZATION_FAILED)) await host.setup.prepareWorking()
      if (!hasErrorCode(error, ErrorCode.GROUP_AUTHORIZATION_FAILED)) throw error
      throw permissionError(context, error.errorCode, `Read on the group ${groupId}`)
    })
  } catch (error) {
    const wasStoppedInSetup = error === controller.signal.reason || toKafkaError(error).code === 'CLIENT_CLOSED'
    if (!wasStoppedInSetup) throw error
  } finally {
    controller.abort()
    unlink()
    await consumer.close()
    host.workers.delete(consumer)
  }
}

async function markResolved<V>(host: WorkerHost<V>, id: string): Promise<void> {
  try {
    await host.producer().send(host.context.layout.failedTopic, createResolutionRecord(id))
  } catch (error) {
    warn(
      host.context,
      `The job ${id} of ${host.context.layout.name} is finished, but may be listed as failed: ${errorText(error)}`
    )
  }
}
