// A task's calls of connector and converter code. They are reported to the work tracker of the task's Kafka client,
// which provides the warning, the metric and the health check. No call has a time limit.

import type { Consumer, Producer } from '@odradek/client'
import { findSupervision, type Work, type WorkTracker } from '@odradek/client/internal'
import type { World } from '@odradek/world'
import { type TaskId, taskName } from './task.ts'

const LOGGER = 'org.apache.kafka.connect.runtime.WorkerTask'

/** A task that ends with `undefined` counts as finished, so a rejection without a reason needs an error. */
export function toFailure(thrown: unknown): unknown {
  return thrown ?? new Error('the connector failed without giving an error')
}

export class PluginCalls {
  /** Undefined if a test has replaced the client with a mock. */
  readonly tracker: WorkTracker | undefined
  readonly #running = new Map<Work, unknown>()
  readonly #onListenerError: (error: unknown, kind: string) => void
  #count = 0

  constructor(client: Consumer | Producer, { logger }: World, id: TaskId) {
    this.tracker = findSupervision(client)?.work
    this.tracker?.watch(() => this.#running.keys())
    this.#onListenerError = (error, kind) => logger.log('ERROR', LOGGER, `${taskName(id)}: ${kind} has failed`, error)
  }

  /** Tracks the result of a call until it settles. */
  async track<T>(kind: string, result: T, record?: Omit<Work, 'kind'>): Promise<Awaited<T>> {
    const { topic, partition, offset } = record ?? {}
    const work = { kind, topic, partition, offset, attempt: ++this.#count }
    this.#running.set(work, result)
    try {
      return await result
    } catch (error) {
      throw toFailure(error)
    } finally {
      this.#running.delete(work)
    }
  }

  /** The task does not await listeners, so the rejection of an async one is logged instead of crashing the process. */
  guard<A extends unknown[]>(kind: string, listener: (...args: A) => unknown): (...args: A) => void {
    return (...args) => {
      const result = listener(...args)
      if (result instanceof Promise) this.track(kind, result).catch((error) => this.#onListenerError(error, kind))
    }
  }

  /** Waits for the async listeners that are still running. */
  async finish(): Promise<void> {
    await Promise.allSettled(this.#running.values())
  }

  abandon(): void {
    this.tracker?.abandon('Stopping the task')
  }
}
