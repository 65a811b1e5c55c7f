// Reloads the certificates of an HTTPS server. New connections trigger the reload, so an idle server needs no timer.
import { setTimeout } from 'node:timers/promises'
import type { Logger, TlsListenerOptions } from '../../ports.ts'
import { serverContext } from './tls-server.ts'

const RENEWAL_MS = 5_000
/** A disk that hangs must not stop connections. */
const WAIT_MS_MAX = 1_000

export class RenewedTls {
  current: TlsListenerOptions
  readonly #load: (() => Promise<TlsListenerOptions>) | undefined
  readonly #logger: Logger
  #readAtMs = Number.NEGATIVE_INFINITY
  #isReading = false
  #wait: Promise<void> | undefined
  #lastFailure = ''

  constructor(first: TlsListenerOptions, load: (() => Promise<TlsListenerOptions>) | undefined, logger: Logger) {
    this.current = first
    this.#load = load
    this.#logger = logger
  }

  /** Never rejects. */
  async renew(): Promise<void> {
    if (this.#load !== undefined && !this.#isReading && Math.abs(Date.now() - this.#readAtMs) >= RENEWAL_MS)
      this.#wait = Promise.race([this.#read(this.#load), setTimeout(WAIT_MS_MAX, undefined, { ref: false })])
    await this.#wait
  }

  async #read(load: () => Promise<TlsListenerOptions>): Promise<void> {
    this.#isReading = true
    try {
      const next = await load()
      if (JSON.stringify(next) !== JSON.stringify(this.current)) {
        serverContext(next)
        this.current = next
      }
      this.#lastFailure = ''
    } catch (error) {
      const message = 'The certificates of an HTTPS listener could not be reloaded; the previous ones stay in use'
      if (String(error) !== this.#lastFailure) this.#logger.log('ERROR', 'kafka.network.Acceptor', message, error)
      this.#lastFailure = String(error)
    } finally {
      this.#isReading = false
      this.#readAtMs = Date.now()
    }
  }
}
