// Follows topics for one principal, in the console and in the HTTP service. Subscriptions of one topic share a reader.
import { Lru, OdradekError, Semaphore } from '@odradek/base'
import { SharedReader } from './shared-reader.ts'
import { type LiveClients, type RetentionCache, Source, type TopicState } from './source.ts'
import { SpanCache } from './spans.ts'
import { Subscription, type SubscriptionOptions } from './subscription.ts'

export type { Start } from './facts.ts'
export type { KeyFilter } from './key-index.ts'
export type { Cursor, Gap } from './resume.ts'
export type { Position } from './spans.ts'
export type { Subscription, Taken } from './subscription.ts'

export interface FollowerLimits {
  readonly cacheBytesMax: number
  readonly replaysMax: number
  readonly readersMax: number
  /** How long a shared reader stays open without subscriptions, for clients that reconnect. */
  readonly lingerMs: number
}

/** The cache and limits that the followers of all principals share. */
export class FollowerBudget {
  readonly limits: FollowerLimits
  readonly cache: SpanCache
  readonly replaySlots: Semaphore
  readonly readers = new Set<SharedReader>()

  constructor(limits: FollowerLimits) {
    this.limits = limits
    this.cache = new SpanCache(limits.cacheBytesMax)
    this.replaySlots = new Semaphore(() => limits.replaysMax)
  }
}

export class Follower {
  readonly #clients: LiveClients
  readonly #budget: FollowerBudget
  readonly #readers = new Map<string, SharedReader>()
  readonly #retentions: RetentionCache

  constructor(clients: LiveClients, budget: FollowerBudget) {
    this.#clients = clients
    this.#budget = budget
    this.#retentions = new Lru(budget.limits.readersMax)
  }

  /** Rejects if the topic is missing or the principal may not read it. The caller must dispose of the subscription. */
  subscribe(
    topic: string,
    options: SubscriptionOptions & { readonly isCommittedOnly: boolean }
  ): Promise<Subscription> {
    const source = new Source(this.#clients, topic, options.isCommittedOnly, this.#retentions)
    const name = `${topic} ${options.isCommittedOnly}`
    return Subscription.open(source, (state) => this.#findReader(name, source, state), options)
  }

  #findReader(name: string, source: Source, state: TopicState): SharedReader {
    const known = this.#readers.get(name)
    if (known?.topicId === state.topicId) {
      known.grow(state.partitionCount)
      return known
    }
    known?.end({})

    const { cache, replaySlots, readers, limits } = this.#budget
    if (readers.size >= limits.readersMax) {
      const message = `${readers.size} topics are being followed, which is the limit: try again`
      throw new OdradekError('CONSOLE_BUSY', message, { retriable: true })
    }
    const onEnd = (): void => {
      this.#readers.delete(name)
      readers.delete(reader)
    }
    const reader = new SharedReader(source, state, { cache, replaySlots, lingerMs: limits.lingerMs, onEnd })
    this.#readers.set(name, reader)
    readers.add(reader)
    return reader
  }
}
