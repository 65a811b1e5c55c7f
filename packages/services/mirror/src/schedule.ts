// Periodic work of a connector, with the settings NAME.enabled and NAME.interval.seconds. A failure is logged and the
// work is retried soon, because a task must survive an outage of either cluster.

import { KafkaError } from '@odradek/client'
import { type Settings, type SourceContext, sleep } from '@odradek/connect'
import type { World } from '@odradek/world'
import { mirrorSettings, type Work } from './settings.ts'

const RETRY_MS = 5000

/** Infinite for work that is disabled, or has a negative interval. */
export function readIntervalMs(settings: Settings, work: Work): number {
  const seconds = mirrorSettings.get(settings, `${work}.interval.seconds`)
  return mirrorSettings.get(settings, `${work}.enabled`) && seconds >= 0 ? seconds * 1000 : Number.POSITIVE_INFINITY
}

export function isScheduled(settings: Settings, work: Work): boolean {
  return Number.isFinite(readIntervalMs(settings, work))
}

/** The names of a lost site may not resolve either. */
export function isUnavailable(error: unknown): error is Error {
  return error instanceof KafkaError && (error.retriable || error.code === 'NO_RESOLVABLE_BOOTSTRAP')
}

/** Retries a task's startup while a cluster is unavailable, until the task is stopped. */
export async function retryStartup(
  world: World,
  { signal, log }: Pick<SourceContext, 'signal' | 'log'>,
  start: () => Promise<void>
): Promise<void> {
  while (!signal.aborted) {
    try {
      return await start()
    } catch (error) {
      if (!isUnavailable(error)) throw error
      log(`startup failed, and will be retried: ${error.message}`, 'WARN')
      await sleep(world, RETRY_MS, signal)
    }
  }
}

export class Schedule {
  readonly #clock: World['clock']
  readonly #context: Pick<SourceContext, 'settings' | 'log'>
  readonly #nextMs = new Map<Work, number>()

  constructor({ clock }: World, context: Pick<SourceContext, 'settings' | 'log'>) {
    this.#clock = clock
    this.#context = context
  }

  repeatSoon(work: Work): void {
    const soonMs = this.#clock.monotonicMs() + RETRY_MS
    this.#nextMs.set(work, Math.min(this.#nextMs.get(work) ?? 0, soonMs))
  }

  repeatNow(work: Work): void {
    this.#nextMs.delete(work)
  }

  /** Topic and group discovery run once even if they are disabled. */
  async runIfDue<T>(work: Work, run: () => Promise<T>): Promise<T | undefined> {
    if (this.#clock.monotonicMs() < (this.#nextMs.get(work) ?? 0)) return undefined
    let delayMs = readIntervalMs(this.#context.settings, work)
    try {
      return Number.isFinite(delayMs) || work.startsWith('refresh.') ? await run() : undefined
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      if (error.retriable || work.startsWith('refresh.')) delayMs = Math.min(delayMs, RETRY_MS)
      this.#context.log(`${work} failed, and will be retried: ${error.message}`, 'WARN')
      return undefined
    } finally {
      this.#nextMs.set(work, this.#clock.monotonicMs() + delayMs)
    }
  }
}
