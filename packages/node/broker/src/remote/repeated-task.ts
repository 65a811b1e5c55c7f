// A task that runs every `remote.log.manager.task.interval.ms`, and never concurrently with itself. A failure is
// retried sooner, with exponential backoff, and is logged only if it persists.

import { errorText } from '@odradek/base'
import { exactBackoffMs, type TimerHandle } from '@odradek/world'
import type { HeldUp } from './remote-metrics.ts'
import type { RemoteServices } from './remote-services.ts'

/** Shorter failures are not logged, because elections and broker startup cause them. */
const GRACE_MS = 5_000
const REMINDER_MS = 600_000

type Services = Pick<RemoteServices, 'world' | 'config' | 'log'>

/** A long task calls `onProgress` after each step, which clears an earlier failure. */
export type Work = (onProgress: () => void) => Promise<void>

export class RepeatedTask {
  heldUp: HeldUp | undefined
  readonly #services: Services
  readonly #subject: string
  readonly #work: Work
  readonly #signal: AbortSignal
  #firstFailureMs = 0
  #loggedMs: number | undefined
  #failures = 0
  /** Undefined during the work. */
  #timer: TimerHandle | undefined
  #isWoken = false

  /** `subject` completes "… is held up". */
  constructor(services: Services, subject: string, work: Work, signal: AbortSignal) {
    this.#services = services
    this.#subject = subject
    this.#work = work
    this.#signal = signal
    signal.addEventListener('abort', () => this.#timer?.cancel(), { once: true })
    this.#schedule(0)
  }

  /** Runs the work soon, unless it waits after a failure. */
  wake(): void {
    this.#isWoken = true
    if (this.#timer !== undefined && this.#failures === 0) this.#schedule(0)
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel()
    if (!this.#signal.aborted) this.#timer = this.#services.world.timers.schedule(delayMs, () => void this.#run())
  }

  async #run(): Promise<void> {
    const { world, config } = this.#services
    this.#timer = undefined
    this.#isWoken = false
    try {
      await this.#work(() => this.#onSuccess())
      this.#onSuccess()
      this.#failures = 0
      this.#schedule(this.#isWoken ? 0 : config.get('remote.log.manager.task.interval.ms'))
    } catch (error) {
      if (this.#signal.aborted) return
      this.#onFailure(error)

      const initialMs = config.get('remote.log.manager.task.retry.backoff.ms')
      const maxMs = config.get('remote.log.manager.task.retry.backoff.max.ms')
      const jitter = config.get('remote.log.manager.task.retry.jitter') * (world.random.below(2001) / 1000 - 1)
      this.#schedule(exactBackoffMs({ initialMs, maxMs }, this.#failures++) * (1 + jitter))
    }
  }

  #onSuccess(): void {
    if (this.#loggedMs !== undefined) this.#services.log.log('INFO', 'recovered', `${this.#subject} works again`)
    this.#loggedMs = undefined
    this.heldUp = undefined
  }

  #onFailure(error: unknown): void {
    const { world, log } = this.#services
    const now = world.clock.monotonicMs()
    if (this.heldUp === undefined) this.#firstFailureMs = now
    this.heldUp = { sinceMs: this.heldUp?.sinceMs ?? world.clock.now(), reason: errorText(error) }
    const { reason } = this.heldUp
    const heldUpMs = now - this.#firstFailureMs
    if (heldUpMs < GRACE_MS || now - (this.#loggedMs ?? Number.NEGATIVE_INFINITY) < REMINDER_MS) return
    this.#loggedMs = now
    log.log('WARN', 'heldUp', `${this.#subject} is held up for ${Math.round(heldUpMs / 1000)} s: ${reason}`)
  }
}
