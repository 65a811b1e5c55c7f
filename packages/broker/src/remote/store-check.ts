// Tries the store when the broker starts, so that a wrong bucket, folder or key shows before the first copy. Nothing waits for it.
import { errorText } from '@odradek/base'
import type { RemoteServices } from './remote-services.ts'
import { RepeatedTask } from './repeated-task.ts'

export class StoreCheck {
  /** Why the store has not worked since the start. */
  failure: string | undefined
  readonly #services: RemoteServices
  readonly #done = new AbortController()

  constructor(services: RemoteServices) {
    this.#services = services
    const signal = AbortSignal.any([services.closing, this.#done.signal])
    new RepeatedTask(services, 'The check of the remote store', () => this.#check(), signal)
  }

  async #check(): Promise<void> {
    const { storage, config, world, closing } = this.#services
    const log = (level: 'INFO' | 'ERROR', message: string): void =>
      world.logger.log(level, 'kafka.log.remote.RemoteLogManager', `The remote store ${storage.location} ${message}`)
    try {
      await storage.checkAccess(config.nodeId, closing)
    } catch (error) {
      closing.throwIfAborted()
      if (this.failure === undefined)
        log(
          'ERROR',
          `cannot be used: ${errorText(error)}. Repair it, or correct --tier or rsm.config.* and restart; until then all records stay on the local disks`
        )
      this.failure = errorText(error)
      throw error
    }
    log('INFO', 'can be written and read')
    this.failure = undefined
    this.#done.abort()
  }
}
