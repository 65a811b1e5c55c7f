// Quotas for users, client ids and user/client-id pairs (KIP-13, KIP-55, KIP-124, KIP-599). The most specific quota
// applies, and all clients that match it share it. Usage is not recorded for clients without a quota.
// In Apache Kafka: ClientQuotaManager.
import { shorten } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import { type ClientQuotaImage, type MetadataDelta, MetadataImage } from '@odradek/metadata'
import { type Identity, javaAddress } from '@odradek/security'
import { FairCache } from './fair-cache.ts'
import { MutationTokens, Rate, type RateWindows } from './rates.ts'

export type QuotaKind = 'producer_byte_rate' | 'consumer_byte_rate' | 'request_percentage' | 'controller_mutation_rate'

export interface QuotaUsage {
  readonly kind: Exclude<QuotaKind, 'controller_mutation_rate'>
  /** Empty when the quota applies only to the client id. */
  readonly user: string
  readonly clientId: string
  /** Bytes, or percent of a thread. */
  readonly perSecond: number
  /** The most recent throttle time, or 0 if that throttling ended before the rate's sample windows. */
  readonly throttleTimeMs: number
  readonly isPaused: boolean
}

interface Quota {
  readonly limit: number
  /** Identifies the clients that share the quota. */
  readonly key: string
}

type Limits = Map<string, Map<string, number>>

/** The memory for the rates of about 20,000 clients. */
const RATES_BYTES_MAX = 10 * 1024 ** 2
const RATE_BYTES = 400

export class ClientQuotas {
  readonly #config: BrokerConfig
  /**
   * Limits by kind and entity. In an entity key, names are quoted, `*` is the default, and an empty part is not used by
   * the quota.
   */
  readonly #limits: Limits = new Map()
  /** Limits by address and entity, because several entities may spell one IPv6 address. The lowest applies. */
  readonly #addresses: Limits = new Map()
  readonly #rates = new FairCache<string, Rate>(() => RATES_BYTES_MAX)
  readonly #mutations = new FairCache<string, MutationTokens>(() => RATES_BYTES_MAX)
  #applied = MetadataImage.EMPTY.clientQuotas
  #exemptTime: Rate | undefined

  constructor(config: BrokerConfig) {
    this.#config = config
  }

  /** True when at least one client has a quota. */
  get isActive(): boolean {
    return this.#limits.size > 0
  }

  onImage(delta: MetadataDelta, image: MetadataImage): void {
    if (delta.changedClientQuotas.size === 0) return
    const previous = this.#applied
    this.#applied = image.clientQuotas
    for (const key of image.clientQuotas.changedKeys(previous)) {
      const before = previous.get(key)
      const after = image.clientQuotas.get(key)
      for (const [limits, group, name] of this.#entries(key, before)) {
        limits.get(group)?.delete(name)
        if (limits.get(group)?.size === 0) limits.delete(group)
      }
      for (const [limits, group, name, limit] of this.#entries(key, after))
        limits.set(group, (limits.get(group) ?? new Map<string, number>()).set(name, limit))
    }
  }

  /** Where the limits of an entity are stored. */
  #entries(key: string, stored: ClientQuotaImage | undefined): [Limits, group: string, name: string, limit: number][] {
    if (stored === undefined) return []
    const { entity, quotas } = stored
    return Array.from(quotas, ([kind, limit]) =>
      entity.has('ip')
        ? [this.#addresses, javaAddress(entity.get('ip') ?? '*'), key, limit]
        : [this.#limits, kind, `${part(entity.get('user'))}/${part(entity.get('client-id'))}`, limit]
    )
  }

  /** connection_creation_rate of an address; undefined without a quota. */
  connectionRate(address: string): number | undefined {
    const limits = this.#addresses.get(javaAddress(address)) ?? this.#addresses.get('*')
    return limits && Math.min(...limits.values())
  }

  /** Records the client's usage, and returns the throttle time. */
  record(
    kind: Exclude<QuotaKind, 'controller_mutation_rate'>,
    identity: Identity,
    clientId: string,
    { amount, nowMs }: Used
  ): number {
    const quota = this.findQuota(kind, identity, clientId)
    if (quota === undefined) return 0
    const key = `${kind} ${quota.key}`
    const rate = this.#rates.get(key) ?? new Rate(this.#windows('quota'), nowMs)
    this.#rates.set(key, rate, { owner: identity.owner, bytes: RATE_BYTES + 2 * key.length })
    rate.record(amount, nowMs)
    const delayMs = rate.delayMs(quota.limit, nowMs)
    const ms = kind === 'request_percentage' ? Math.min(delayMs, this.#windows('quota').windowMs) : delayMs
    if (ms > 0) rate.pause = { ms, endMs: nowMs + ms }
    return ms
  }

  /** Counts the time of a request to which no quota applies, such as a follower's fetch. Only a metric shows it. */
  recordExempt({ amount, nowMs }: Used): void {
    this.#exemptTime ??= new Rate(this.#windows('quota'), nowMs)
    this.#exemptTime.record(amount, nowMs)
  }

  /** The percentage of a thread that those requests take. */
  exemptPercentage(nowMs: number): number {
    return this.#exemptTime?.perSecond(nowMs) ?? 0
  }

  /** The largest response that a consumer can get without exceeding its quota. */
  fetchBytesMax(identity: Identity, clientId: string): number {
    const quota = this.findQuota('consumer_byte_rate', identity, clientId)
    if (quota === undefined) return Number.POSITIVE_INFINITY
    const { windows, windowMs } = this.#windows('quota')
    return Math.ceil((quota.limit * Math.max(1, windows - 1) * windowMs) / 1000)
  }

  /**
   * Returns the throttle time before a consumer may receive these bytes, without recording them. A completely unused
   * quota admits any amount, so that large batches get through.
   */
  fetchDelayMs(identity: Identity, clientId: string, { amount, nowMs }: Used): number {
    const quota = this.findQuota('consumer_byte_rate', identity, clientId)
    const rate = quota && this.#rates.get(`consumer_byte_rate ${quota.key}`)
    if (quota === undefined || rate === undefined || rate.perSecond(nowMs) === 0) return 0
    rate.record(amount, nowMs)
    const delayMs = rate.delayMs(quota.limit, nowMs)
    rate.record(-amount, nowMs)
    if (delayMs > 0) rate.pause = { ms: delayMs, endMs: nowMs + delayMs }
    return delayMs
  }

  /**
   * Returns the client's quota for creating and deleting partitions, or undefined if it has none. `delayMs` is the time
   * until the next mutation is allowed.
   */
  mutations(
    identity: Identity,
    clientId: string,
    nowMs: number
  ): { delayMs(): number; take(count: number): void } | undefined {
    const quota = this.findQuota('controller_mutation_rate', identity, clientId)
    if (quota === undefined) return undefined
    const tokens =
      this.#mutations.get(quota.key) ?? new MutationTokens(this.#windows('controller.quota'), quota.limit, nowMs)
    this.#mutations.set(quota.key, tokens, { owner: identity.owner, bytes: RATE_BYTES + 2 * quota.key.length })
    tokens.refill(quota.limit, nowMs)
    return { delayMs: () => tokens.delayMs(quota.limit, nowMs), take: (count) => tokens.take(count) }
  }

  /** Clients with a quota that have been active, with the rate that the quota limits. */
  *usage(nowMs: number): Generator<QuotaUsage> {
    const { windows, windowMs } = this.#windows('quota')
    for (const [key, rate] of this.#rates) {
      const kind = key.slice(0, key.indexOf(' ')) as QuotaUsage['kind']
      const { ms = 0, endMs = 0 } = rate.pause ?? {}
      const pause = { throttleTimeMs: nowMs < endMs + windows * windowMs ? ms : 0, isPaused: nowMs < endMs }
      yield { kind, ...parseQuotaKey(key.slice(kind.length + 1)), perSecond: rate.perSecond(nowMs), ...pause }
    }
  }

  /**
   * The tokens (partitions) that each client with a mutation quota had left after its last request. Negative if
   * overdrawn.
   */
  mutationTokens(): { readonly user: string; readonly clientId: string; readonly tokens: number }[] {
    return Array.from(this.#mutations, ([key, { tokens }]) => ({ ...parseQuotaKey(key), tokens }))
  }

  findQuota(kind: QuotaKind, { principal }: Identity, clientId: string): Quota | undefined {
    const limits = this.#limits.get(kind)
    if (limits === undefined) return undefined
    const user = part(principal.name)
    const client = part(clientId)
    // Kafka's order of precedence, each entry with the key that its clients share.
    for (const [key, sharedBy] of [
      [`${user}/${client}`, `${user}/${client}`],
      [`${user}/*`, `${user}/${client}`],
      [`${user}/`, `${user}/`],
      [`*/${client}`, `${user}/${client}`],
      ['*/*', `${user}/${client}`],
      ['*/', `${user}/`],
      [`/${client}`, `/${client}`],
      ['/*', `/${client}`]
    ]) {
      const limit = limits.get(key)
      if (limit !== undefined) return { limit, key: sharedBy }
    }
    return undefined
  }

  #windows(kind: 'quota' | 'controller.quota'): RateWindows {
    const config = this.#config
    return kind === 'quota'
      ? { windows: config.get('quota.window.num'), windowMs: config.get('quota.window.size.seconds') * 1000 }
      : {
          windows: config.get('controller.quota.window.num'),
          windowMs: config.get('controller.quota.window.size.seconds') * 1000
        }
  }
}

interface Used {
  readonly amount: number
  readonly nowMs: number
}

/** Quotes names, so that none looks like the default. */
function part(name: string | null | undefined): string {
  return name === undefined ? '' : name === null ? '*' : JSON.stringify(shorten(name))
}

function parseQuotaKey(key: string): { user: string; clientId: string } {
  const [, user = '', clientId = ''] = /^("(?:[^"\\]|\\.)*"|)\/(.*)$/s.exec(key) ?? []
  const name = (text: string): string => (text === '' ? '' : JSON.parse(text))
  return { user: name(user), clientId: name(clientId) }
}
