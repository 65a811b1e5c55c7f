// Limits for connections: totals for the node, a listener and an address, and the rate of new connections
// (max.connections, max.connections.per.ip, max.connection.creation.rate). As in Kafka, connections above a total are
// refused, and those above the rate have to wait.

/** The limits of one listener: its own settings, or the node's settings for each listener. */
export interface ListenerLimits {
  readonly connectionsMax: number
  /** New connections per second. */
  readonly creationRate: number
  /** True if the node-wide limits do not apply, so that clients of other listeners cannot block replication. */
  readonly isProtected?: boolean
}

export interface ConnectionLimits {
  readonly connectionsMax: number
  readonly connectionsPerIpMax: number
  readonly perIpOverrides: ReadonlyMap<string, number>
  /** Addresses without the general limit for an address; overrides still apply. */
  readonly isPerIpExempt?: (address: string) => boolean
  /** New connections per second for the node (all listeners together). */
  readonly creationRate: number
  /** Seconds of unused rate that may be spent at once. Default: 10. */
  readonly burstSeconds?: number
  /** The rate that was set for one address. */
  readonly rateForAddress?: (address: string) => number | undefined
  readonly listener: (listenerName: string) => ListenerLimits
}

const BURST_SECONDS = 10
/**
 * A connection that would exceed this delay under its address's quota is rejected, because waiting connections would
 * use up `max.connections`.
 */
const IP_DELAY_MAX_MS = 1_000

/** The number of tokens may become negative; the caller then waits. */
class TokenBucket {
  readonly #burstSeconds: number
  #tokens: number
  #lastMs: number

  constructor(rate: number, now: number, { burstSeconds = BURST_SECONDS }: ConnectionLimits) {
    this.#burstSeconds = burstSeconds
    this.#tokens = this.#capacity(rate)
    this.#lastMs = now
  }

  /** Takes one permit, or returns the time until the next one in ms. */
  take(rate: number, now: number): number {
    this.#tokens = Math.min(this.#capacity(rate), this.#tokens + ((now - this.#lastMs) / 1000) * rate) - 1
    this.#lastMs = now
    return this.#tokens >= 0 ? 0 : Math.ceil((-this.#tokens / rate) * 1000)
  }

  refund(): void {
    this.#tokens++
  }

  isFull(rate: number, now: number): boolean {
    return this.#tokens + ((now - this.#lastMs) / 1000) * rate >= this.#capacity(rate)
  }

  #capacity(rate: number): number {
    return rate * this.#burstSeconds
  }
}

export type Admission = { refused: string } | { delayMs: number }

interface ListenerCount {
  connections: number
  readonly bucket: TokenBucket
}

export class ConnectionQuotas {
  readonly #limits: () => ConnectionLimits
  readonly #listeners = new Map<string, ListenerCount>()
  readonly #perIp = new Map<string, number>()
  readonly #ipBuckets = new Map<string, TokenBucket>()
  #bucket: TokenBucket | undefined
  #connections = 0

  constructor(limits: () => ConnectionLimits) {
    this.#limits = limits
  }

  get connections(): number {
    return this.#connections
  }

  /** Counts the connection unless it is refused; call `release` at its end. */
  admit(listenerName: string, address: string, now: number): Admission {
    const limits = this.#limits()
    const ofListener = limits.listener(listenerName)
    const listener = this.#listenerCount(listenerName, ofListener, now)
    const { isProtected = false } = ofListener
    if (!isProtected && this.#connections >= limits.connectionsMax)
      return { refused: `max.connections (${limits.connectionsMax}) reached` }
    if (listener.connections >= ofListener.connectionsMax)
      return { refused: `max.connections (${ofListener.connectionsMax}) of listener ${listenerName} reached` }
    if (Math.min(limits.creationRate, ofListener.creationRate) <= 0)
      return { refused: 'max.connection.creation.rate is 0' }
    const fromIp = this.#perIp.get(address) ?? 0
    const isExempt = limits.isPerIpExempt?.(address) === true
    const perIpMax =
      limits.perIpOverrides.get(address) ?? (isExempt ? Number.POSITIVE_INFINITY : limits.connectionsPerIpMax)
    if (fromIp >= perIpMax) return { refused: `max.connections.per.ip (${perIpMax}) reached by ${address}` }
    const ownRate = limits.rateForAddress?.(address)
    const ipDelayMs = ownRate === undefined ? 0 : this.#ipDelayMs(ownRate, address, now)
    if (ipDelayMs > IP_DELAY_MAX_MS) {
      this.#ipBuckets.get(address)?.refund()
      return { refused: `connection_creation_rate (${ownRate}) exceeded by ${address}` }
    }
    this.#connections++
    listener.connections++
    this.#perIp.set(address, fromIp + 1)
    const nodeDelayMs = isProtected ? 0 : this.#nodeDelayMs(limits, now)
    return { delayMs: Math.max(nodeDelayMs, throttleDelayMs(listener.bucket, ofListener.creationRate, now), ipDelayMs) }
  }

  release(listenerName: string, address: string, now: number): void {
    this.#connections--
    const listener = this.#listeners.get(listenerName)
    if (listener !== undefined) listener.connections--
    const fromIp = (this.#perIp.get(address) ?? 1) - 1
    if (fromIp > 0) this.#perIp.set(address, fromIp)
    else this.#perIp.delete(address)
    // A full bucket equals a new one, so it can be dropped. The least recently used buckets come first.
    const { rateForAddress } = this.#limits()
    for (const [ip, bucket] of this.#ipBuckets) {
      const rate = rateForAddress?.(ip)
      if (rate !== undefined && !bucket.isFull(rate, now)) break
      this.#ipBuckets.delete(ip)
    }
  }

  /** The number of addresses with a stored rate. */
  get rememberedAddresses(): number {
    return this.#ipBuckets.size
  }

  #listenerCount(listenerName: string, limits: ListenerLimits, now: number): ListenerCount {
    return this.#listeners.getOrInsertComputed(listenerName, () => ({
      connections: 0,
      bucket: new TokenBucket(limits.creationRate, now, this.#limits())
    }))
  }

  #nodeDelayMs(limits: ConnectionLimits, now: number): number {
    this.#bucket ??= new TokenBucket(limits.creationRate, now, limits)
    return throttleDelayMs(this.#bucket, limits.creationRate, now)
  }

  #ipDelayMs(rate: number, address: string, now: number): number {
    if (!Number.isFinite(rate)) return 0
    const bucket = this.#ipBuckets.get(address) ?? new TokenBucket(rate, now, this.#limits())
    this.#ipBuckets.delete(address)
    this.#ipBuckets.set(address, bucket)
    return bucket.take(rate, now)
  }
}

function throttleDelayMs(bucket: TokenBucket, rate: number, now: number): number {
  return Number.isFinite(rate) ? bucket.take(rate, now) : 0
}
