// Work that is repeated every remote.log.manager.task.interval.ms and never overlaps itself. A failure is retried sooner, with a growing
// delay, and is logged once it has lasted.

import { errorText } from '@odradek/base'
import { sleep } from '@odradek/world'
import type { HeldUp } from './remote-metrics.ts'
import type { RemoteServices } from './remote-services.ts'

/** Elections and the start of a broker cause shorter failures. */
const GRACE_MS = 5_000
const REMINDER_MS = 600_000

type Services = Pick<RemoteServices, 'world' | 'config' | 'log'>

export class RepeatedTask {
  heldUp: HeldUp | undefined
  readonly #services: Services
  readonly #subject: string
  #loggedMs: number | undefined

  /** `subject` completes "… is held up". */
  constructor(services: Services, subject: string, work: () => Promise<void>, signal: AbortSignal) {
    this.#services = services
    this.#subject = subject
    // Only the abort of a sleep ends the loop.
    this.#loop(work, signal).catch(() => undefined)
  }

  async #loop(work: () => Promise<void>, signal: AbortSignal): Promise<never> {
    const { world, config } = this.#services
    let failures = 0
    for (let delayMs = 0; ; ) {
      await sleep(world, delayMs, signal)
      try {
        await work()
        this.#onSuccess()
        failures = 0
        delayMs = config.get('remote.log.manager.task.interval.ms')
      } catch (error) {
        signal.throwIfAborted()
        this.#onFailure(error)
        const backoffMs = config.get('remote.log.manager.task.retry.backoff.ms') * 2 ** Math.min(failures++, 30)
        const jitter = config.get('remote.log.manager.task.retry.jitter') * (world.random.below(2001) / 1000 - 1)
        delayMs = Math.min(backoffMs, config.get('remote.log.manager.task.retry.backoff.max.ms')) * (1 + jitter)
      }
    }
  }

  #onSuccess(): void {
    if (this.#loggedMs !== undefined) this.#services.log.log('INFO', 'recovered', `${this.#subject} works again`)
    this.#loggedMs = undefined
    this.heldUp = undefined
  }

  #onFailure(error: unknown): void {
    const { world, log } = this.#services
    const now = world.clock.now()
    this.heldUp = { sinceMs: this.heldUp?.sinceMs ?? now, reason: errorText(error) }
    const { sinceMs, reason } = this.heldUp
    if (now - sinceMs < GRACE_MS || now - (this.#loggedMs ?? Number.NEGATIVE_INFINITY) < REMINDER_MS) return
    this.#loggedMs = now
    log.log('WARN', 'heldUp', `${this.#subject} is held up for ${Math.round((now - sinceMs) / 1000)} s: ${reason}`)
  }
}
