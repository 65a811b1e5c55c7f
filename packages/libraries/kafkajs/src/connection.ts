// Holds the native clients of one kafkajs client, from `connect` to `disconnect`. Applications call `connect`
// concurrently, and call `disconnect` while it is pending. There is therefore only one attempt at a time, and closing
// aborts it.
import { type Admin, Kafka, KafkaError } from '@odradek/client'
import { findSupervision, shareKnownBrokers } from '@odradek/client/internal'
import { type ClientBase, nativeOptions, TIMER_MAX_MS, withRetryBudget } from './config.ts'
import { KafkaJSNonRetriableError } from './errors.ts'
import type { Events, NetworkEvents } from './events.ts'

export interface Connected {
  readonly kafka: Kafka
  readonly admin: Admin
}

/** A login has 30 s, and `connect` can need two: at a bootstrap address, and at a broker. */
const LOGINS_MS = 60_000
const LOGIN_CHECK_MS = 1000

export class Connection {
  readonly #base: ClientBase
  readonly #events: Events<NetworkEvents>
  #attempt: { readonly connected: Promise<Connected>; readonly closing: AbortController } | undefined
  #current: Connected | undefined

  constructor(base: ClientBase, events: Events<NetworkEvents>) {
    this.#base = base
    this.#events = events
  }

  /** Undefined until a broker has responded, and after `close`. */
  get current(): Connected | undefined {
    return this.#current
  }

  /** Resolves when a broker has responded. Rejects when `close` comes first. */
  open(): Promise<Connected> {
    if (this.#attempt === undefined) {
      const closing = new AbortController()
      this.#attempt = { closing, connected: this.#connect(closing.signal) }
    }
    return this.#attempt.connected
  }

  async close(options?: { readonly timeoutMs: number }): Promise<void> {
    const current = this.#current
    this.#attempt?.closing.abort(
      new KafkaJSNonRetriableError('The client was disconnected before a broker had answered')
    )
    this.#attempt = undefined
    this.#current = undefined
    await current?.kafka.close(options)
    if (this.#attempt === undefined) this.#events.follow(undefined)
  }

  async #connect(signal: AbortSignal): Promise<Connected> {
    let kafka: Kafka | undefined
    try {
      const { options, timeoutMs } = await nativeOptions(this.#base)
      signal.throwIfAborted()
      kafka = new Kafka(options)
      // All clients of one kafkajs `Kafka` object have the same `config`.
      shareKnownBrokers(kafka, { owner: this.#base.config })
      this.#events.follow(kafka)
      const admin = withRetryBudget(kafka.admin(), this.#base)
      await this.#awaitBroker(admin, { timeoutMs, signal })
      signal.throwIfAborted()
      this.#current = { kafka, admin }
      return this.#current
    } catch (error) {
      await Promise.all([kafka?.close(), signal.aborted || this.close()])
      throw error
    }
  }

  /** A login may outlast the timeout, which is extended only until a connection fails, so an outage is reported soon. */
  async #awaitBroker(admin: Admin, options: { timeoutMs: number; signal: AbortSignal }): Promise<void> {
    let leftMs = this.#base.config.sasl ? LOGINS_MS : 0
    for (let call = options; ; call = { ...options, timeoutMs: LOGIN_CHECK_MS }, leftMs -= LOGIN_CHECK_MS) {
      try {
        return void (await admin.describeCluster(call))
      } catch (error) {
        const isTimeout = error instanceof KafkaError && error.code === 'REQUEST_TIMED_OUT'
        if (!isTimeout || leftMs <= 0 || findSupervision(admin)?.obstacle !== undefined) throw error
      }
    }
  }
}

/** Resolves to true when the work settles, or to false if the timeout expires first. */
export function endsWithin(work: Promise<unknown>, timeoutMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, Math.min(TIMER_MAX_MS, timeoutMs), false)
    work.finally(() => {
      clearTimeout(timer)
      resolve(true)
    })
  })
}
