// Lets a poll wait until new data arrives, `wakeup()` is called, or an error occurs that the poll must throw.
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { KafkaError } from '../errors.ts'
import { unlessAborted } from '../network/retry.ts'

export class PollWait {
  readonly #world: World
  /** Callbacks of a waiting poll and of other waiting calls (position). */
  readonly #waiting = new Set<() => void>()
  #listener: (() => void) | undefined
  #isWokenUp = false
  #failure: { readonly error: KafkaError; readonly isCurrent?: () => boolean } | undefined

  constructor(world: World) {
    this.#world = world
  }

  get isWokenUp(): boolean {
    return this.#isWokenUp
  }

  /** Lets waiting calls check their condition again. */
  wake(): void {
    for (const each of [...this.#waiting]) each()
    this.#listener?.()
  }

  /** `Consumer.wakeup`: unlike `wake`, it makes the waiting call, or the next one, throw WAKEUP. */
  wakeup(): void {
    this.#isWokenUp = true
    this.wake()
  }

  /**
   * Makes the next poll throw the error. If there are several errors, the first one wins. `isCurrent` is for an error
   * that recurs as long as its cause lasts: it yields to other errors, and is dropped if its cause has ended.
   */
  fail(error: KafkaError, isCurrent?: () => boolean): void {
    const outranks = isCurrent === undefined && this.#failure?.isCurrent !== undefined
    if (this.#failure === undefined || outranks) this.#failure = { error, isCurrent }
    this.wake()
  }

  throwPending(): void {
    this.#throwWakeup('poll')
    this.throwFailure()
  }

  throwFailure(): void {
    const failure = this.#failure
    this.#failure = undefined
    if (failure !== undefined && failure.isCurrent?.() !== false) throw failure.error
  }

  /** Awaits a call. `wakeup()` interrupts the wait, but does not cancel the call. */
  async unlessWokenUp<T>(signal: AbortSignal | undefined, call: (signal: AbortSignal) => Promise<T>): Promise<T> {
    signal?.throwIfAborted()
    this.#throwWakeup('call')
    const controller = new AbortController()
    const onAbort = (): void => controller.abort(signal?.reason)
    const onWake = (): void => {
      try {
        this.#throwWakeup('call')
      } catch (wakeup) {
        controller.abort(wakeup)
      }
    }
    signal?.addEventListener('abort', onAbort, { once: true })
    this.#waiting.add(onWake)
    try {
      return await unlessAborted(call(controller.signal), controller.signal)
    } finally {
      this.#waiting.delete(onWake)
      signal?.removeEventListener('abort', onAbort)
    }
  }

  #throwWakeup(what: string): void {
    if (!this.#isWokenUp) return
    this.#isWokenUp = false
    throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, {
      code: 'WAKEUP',
      message: `wakeup() interrupted this ${what}`,
      retriable: true
    })
  }

  /** Like `changed` with a callback, for code that also waits for other events. */
  onWake(listener: (() => void) | undefined): void {
    this.#listener = listener
  }

  /** Resolves after the next event or the timeout. */
  changed(timeoutMs: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      const end = (): void => {
        this.#waiting.delete(end)
        timer.cancel()
        signal?.removeEventListener('abort', end)
        if (signal?.aborted) reject(signal.reason)
        else resolve()
      }
      const timer = this.#world.timers.schedule(timeoutMs, end)
      this.#waiting.add(end)
      signal?.addEventListener('abort', end)
    })
  }
}
