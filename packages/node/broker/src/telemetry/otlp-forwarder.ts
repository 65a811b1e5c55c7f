// Forwards client metrics to a collector over OTLP/HTTP. MetricsData has the same fields as an export request, and
// concatenated messages form one valid message. One request is in flight at a time. If the collector stays unavailable,
// metrics are dropped, but clients are never delayed.
import { exactBackoffMs, type TimerHandle, type World } from '@odradek/world'

const LOGGER = 'kafka.server.ClientMetricsManager'
const WAITING_BYTES_MAX = 4 * 1024 * 1024
const LINGER_MS = 1000
const TIMEOUT_MS = 10_000
const RESPONSE_BYTES_MAX = 64 * 1024
const ATTEMPTS_MAX = 5
const RETRIABLE = [429, 502, 503, 504]

export class OtlpForwarder {
  readonly #world: Pick<World, 'network' | 'timers' | 'logger'>
  readonly #url: URL
  readonly #waiting: Buffer[] = []
  #waitingBytes = 0
  /** Stays set while a request is under way. */
  #timer: TimerHandle | undefined
  #isClosed = false
  #isLosing = false

  constructor(world: Pick<World, 'network' | 'timers' | 'logger'>, url: string) {
    this.#world = world
    this.#url = new URL(url)
  }

  add(metrics: Buffer): void {
    if (this.#isClosed || metrics.length === 0) return
    if (this.#waitingBytes + metrics.length > WAITING_BYTES_MAX) {
      this.#onLost('too many are waiting')
      return
    }
    this.#waiting.push(metrics)
    this.#waitingBytes += metrics.length
    this.#linger()
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #linger(): void {
    this.#timer ??= this.#world.timers.schedule(LINGER_MS, () => {
      this.#waitingBytes = 0
      void this.#send(Buffer.concat(this.#waiting.splice(0)), 1)
    })
  }

  async #send(body: Buffer, attempt: number): Promise<void> {
    const headers = { 'content-type': 'application/x-protobuf' }
    const failure = await this.#world.network
      .request({
        url: this.#url.href,
        method: 'POST',
        headers,
        body,
        keepsConnection: true,
        followsRedirects: true,
        timeoutMs: TIMEOUT_MS,
        bodyBytesMax: RESPONSE_BYTES_MAX
      })
      .then(
        ({ status }) =>
          status < 300 ? undefined : { reason: `status ${status}`, isRetriable: RETRIABLE.includes(status) },
        (error: Error) => ({ reason: error.message, isRetriable: true })
      )
    if (this.#isClosed) return
    if (failure?.isRetriable && attempt < ATTEMPTS_MAX) {
      const delayMs = exactBackoffMs({ initialMs: LINGER_MS, maxMs: Infinity }, attempt)
      this.#timer = this.#world.timers.schedule(delayMs, () => void this.#send(body, attempt + 1))
      return
    }
    if (failure === undefined) this.#isLosing = false
    else this.#onLost(failure.reason)
    this.#timer = undefined
    if (this.#waiting.length > 0) this.#linger()
  }

  /** The message has only the host, because the rest of the address may be secret. */
  #onLost(reason: string): void {
    if (!this.#isLosing)
      this.#world.logger.log('WARN', LOGGER, `Metrics of clients for ${this.#url.host} are dropped: ${reason}`)
    this.#isLosing = true
  }
}
