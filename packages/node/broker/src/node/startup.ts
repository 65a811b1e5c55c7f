// Tracks the steps of a node's startup. Shutdown undoes them in reverse order, even after a failed startup.
import { OdradekError } from '@odradek/base'
import type { Logger } from '@odradek/world'

export const SERVER_LOGGER = 'kafka.server.KafkaRaftServer'

export class Startup {
  readonly #logger: Logger
  readonly #undoSteps: (() => Promise<void> | void)[] = []
  readonly #waits: (() => void)[] = []
  readonly #refused = Promise.withResolvers<never>()
  #state: 'starting' | 'cancelled' | 'started' = 'starting'

  constructor(logger: Logger) {
    this.#logger = logger
    this.#refused.promise.catch(() => undefined)
  }

  get hasStarted(): boolean {
    return this.#state === 'started'
  }

  /** Rejects after everything was undone. */
  async run<T>(start: () => Promise<T>): Promise<T> {
    const starting = start()
    try {
      const started = await Promise.race([starting, this.#refused.promise])
      this.#state = 'started'
      return started
    } catch (error) {
      this.#state = 'cancelled'
      for (const endWait of this.#waits) endWait()
      await starting.catch(() => undefined)
      await this.undo()
      throw error
    }
  }

  /** Aborts startup, because the node cannot join the configured cluster or must stop. Has no effect after startup. */
  refuse(error: unknown): void {
    this.#refused.reject(error)
  }

  /** Registers a callback that interrupts a wait during startup, such as for other nodes or for many logs to load. */
  onCancel(endWait: () => void): void {
    this.#waits.push(endWait)
  }

  /** A signal that aborts when the start is cancelled, or the node stops later. */
  whenStopped(): AbortSignal {
    const stopped = new AbortController()
    if (this.#state === 'cancelled') stopped.abort()
    this.onCancel(() => stopped.abort())
    this.onStop(() => stopped.abort())
    return stopped.signal
  }

  /** Call it after every wait that a cancellation may have ended. */
  throwIfCancelled(): void {
    if (this.#state === 'cancelled') throw new OdradekError('START_INTERRUPTED', 'The start was cancelled')
  }

  onStop(undo: () => Promise<void> | void): void {
    this.#undoSteps.push(undo)
  }

  async undo(): Promise<void> {
    for (let undo = this.#undoSteps.pop(); undo !== undefined; undo = this.#undoSteps.pop()) {
      try {
        await undo()
      } catch (error) {
        this.#logger.log('ERROR', SERVER_LOGGER, 'A part of the node could not be closed', error)
      }
    }
  }
}
