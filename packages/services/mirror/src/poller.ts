// Polls a consumer without letting its errors fail the task. An unauthorized or corrupt topic must not stop the other
// topics, and may recover.

import { type Consumer, type ConsumerRecord, KafkaError } from '@odradek/client'
import { type SourceContext, sleep } from '@odradek/connect'
import type { World } from '@odradek/world'

const WARNING_INTERVAL_MS = 60_000
const WARNINGS_MAX = 1000
const BACKOFF_MS = 50

export class Poller {
  readonly #world: Pick<World, 'clock' | 'timers'>
  readonly #consumer: Pick<Consumer, 'poll'>
  readonly #log: SourceContext['log']
  readonly #warnedMs = new Map<string, number>()
  #hasFailed = false

  constructor(world: Pick<World, 'clock' | 'timers'>, consumer: Pick<Consumer, 'poll'>, log: SourceContext['log']) {
    this.#world = world
    this.#consumer = consumer
    this.#log = log
  }

  async poll(options: { timeoutMs: number; signal: AbortSignal }): Promise<Iterable<ConsumerRecord>> {
    try {
      const records = await this.#consumer.poll(options)
      this.#hasFailed = false
      return records
    } catch (error) {
      if (options.signal.aborted) return []
      if (!(error instanceof KafkaError)) throw error
      this.#warn(error.message)
      // Back off, because an error that recurs immediately would cause a busy loop.
      if (this.#hasFailed) await sleep(this.#world, BACKOFF_MS, options.signal)
      this.#hasFailed = true
      return []
    }
  }

  #warn(message: string): void {
    const nowMs = this.#world.clock.monotonicMs()
    if (nowMs < (this.#warnedMs.get(message) ?? Number.NEGATIVE_INFINITY) + WARNING_INTERVAL_MS) return
    if (this.#warnedMs.size >= WARNINGS_MAX) this.#warnedMs.clear()
    this.#warnedMs.set(message, nowMs)
    this.#log(`some records cannot be read now, and will be retried: ${message}`, 'WARN')
  }
}
