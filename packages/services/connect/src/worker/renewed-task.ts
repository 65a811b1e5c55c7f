// Restarts an exactly-once task whose transactional id has expired, which happens after a week without a record.
//
// The new task continues at the committed offsets, and passes the same fencing and ownership checks as any other.

import { KafkaError } from '@odradek/client'
import type { World } from '@odradek/world'
import { type RunningTask, type TaskId, taskName } from './task.ts'

const LOGGER = 'org.apache.kafka.connect.runtime.ExactlyOnceWorkerSourceTask'

export class RenewedTask implements RunningTask {
  readonly ended: Promise<Error | undefined>
  #task: RunningTask
  #isPaused = false
  #isStopping = false

  constructor(world: World, id: TaskId, start: () => RunningTask) {
    this.#task = start()
    this.ended = this.#run(world, id, start)
  }

  pause(isPaused: boolean): void {
    this.#isPaused = isPaused
    this.#task.pause(isPaused)
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#task.stop()
  }

  cancel(): void {
    this.#isStopping = true
    this.#task.cancel()
  }

  metrics() {
    return this.#task.metrics?.() ?? []
  }

  async #run({ logger }: World, id: TaskId, start: () => RunningTask): Promise<Error | undefined> {
    for (;;) {
      const failure = await this.#task.ended
      if (this.#isStopping || !isExpiry(failure)) return failure

      logger.log('INFO', LOGGER, `${taskName(id)} restarts, because its transactional id has expired`)
      this.#task = start()
      this.#task.pause(this.#isPaused)
    }
  }
}

export const isExpiry = (error: unknown): boolean =>
  error instanceof KafkaError && error.code === 'INVALID_PRODUCER_ID_MAPPING'
