// Tracks the subscribed topics. It requests their metadata when that is missing or stale, and watches it for changes.
import { ErrorCode } from '@odradek/protocol'
import type { TimerHandle } from '@odradek/world'
import { illegalState, KafkaError, toKafkaError } from '../../errors.ts'
import { leaderWaiter, missingTopicWaiter } from '../../health/cluster-waits.ts'
import type { KeyedWaiter, Waiter } from '../../health/waits.ts'
import type { Cluster } from '../../network/cluster.ts'
import { backoffMs } from '../../network/retry.ts'
import { invalidConfig } from '../../options.ts'
import type { TopicPartition } from '../../types.ts'
import type { Subscription } from './membership.ts'

interface Named {
  readonly name: string
}

/**
 * The topics to subscribe to. The client matches a RegExp, and the coordinator matches `{ regex }` (RE2, KIP-848 only).
 */
export type SubscribeTo = string | Named | readonly (string | Named)[] | RegExp | { readonly regex: string }

type Expand = (names: readonly string[]) => readonly string[]

export interface SubscriberOptions {
  readonly cluster: Cluster
  readonly allowsCreation: boolean
  readonly excludesInternal: boolean
  readonly metadataMaxAgeMs: number
  readonly assignedTopics: () => readonly string[]
  readonly onSubscription: (subscription: Subscription) => void
  readonly onMetadata: () => void
  readonly onError: (error: KafkaError) => void
}

export class Subscriber {
  readonly #options: SubscriberOptions
  readonly #stale = new Set<string>()
  readonly #stopListening: () => void
  readonly #waiters: {
    readonly metadata: Waiter
    readonly leaders: KeyedWaiter<string>
    readonly missing: KeyedWaiter<string>
  }
  #names: readonly string[] = []
  /** The topics in `#names` that `include` has added. */
  #included: readonly string[] = []
  #expand: Expand = (names) => names
  #pattern: RegExp | undefined
  /** True until all topics have been loaded for the pattern. */
  #isPatternNew = false
  #regex: string | undefined
  #mode: 'none' | 'automatic' | 'manual' = 'none'
  #leaving = 0
  #isLoading = false
  #failures = 0
  #timer: TimerHandle | undefined
  #isClosed = false

  constructor(options: SubscriberOptions) {
    this.#options = options
    const { work } = options.cluster
    const metadata = work.waiter({ kind: 'metadata', message: 'The consumer waits for the metadata of its topics' })
    this.#waiters = { metadata, leaders: leaderWaiter(work), missing: missingTopicWaiter(work) }
    this.#stopListening = options.cluster.onMetadata(() => this.#onMetadata())
  }

  get isAutomatic(): boolean {
    return this.#mode === 'automatic'
  }

  get isManual(): boolean {
    return this.#mode === 'manual'
  }

  get topics(): readonly string[] {
    return this.#names
  }

  /** The subscribed names, or who matches the pattern: the client for a `pattern`, and the coordinator for a `regex`. */
  get selection(): readonly string[] | 'pattern' | 'regex' {
    if (this.#regex !== undefined) return 'regex'
    return this.#pattern === undefined ? this.#names : 'pattern'
  }

  /** Returns a predicate that is true for a topic that is subscribed, assigned, or in `others`. */
  holder(others: readonly string[] = []): (name: string) => boolean {
    const held = new Set([...this.#names, ...this.#options.assignedTopics(), ...others])
    return (name) => held.has(name)
  }

  /** `expand` adds related topics, such as retry topics, to the subscribed ones. */
  subscribe(to: SubscribeTo, expand: Expand = (names) => names): void {
    if (this.#leaving > 0) throw illegalState('unsubscribe() is still running: await it before subscribing again')
    const isPattern = to instanceof RegExp || isRegex(to)
    const names = isPattern ? [] : expand(topicNames(to as string))
    this.#expand = expand
    this.#mode = 'automatic'
    if (this.#pattern !== undefined) this.#options.cluster.untrackAll()
    this.#pattern = to instanceof RegExp ? to : undefined
    this.#isPatternNew = this.#pattern !== undefined
    this.#regex = isRegex(to) ? to.regex : undefined
    this.#names = names
    this.#included = []
    if (this.#pattern === undefined) this.#announce()
    for (const name of this.#names) this.#stale.add(name)
    this.#stopTimer()
    this.#load()
  }

  /**
   * The topics that the application itself subscribed to. The matches of a `{ regex }` are known only from the
   * assignment.
   */
  listOwn(): Set<string> {
    const topics = this.#regex === undefined ? this.#names : this.#options.assignedTopics()
    return new Set(topics).difference(new Set(this.#included))
  }

  /** True if the application's pattern selects the topic, or may do so. */
  matchesPattern(topic: string): boolean {
    try {
      const pattern = this.#regex === undefined ? this.#pattern : new RegExp(`^(?:${this.#regex})$`)
      return pattern !== undefined && topic.search(pattern) >= 0
    } catch {
      // The coordinator's RE2 has syntax that JavaScript lacks.
      return true
    }
  }

  /** Subscribes to additional topics, which replace those from the previous call. */
  include(topics: readonly string[]): void {
    if (!this.isAutomatic || this.#leaving > 0 || this.#isClosed || topics.join() === this.#included.join()) return

    this.#names = [...this.#names.filter((name) => !this.#included.includes(name)), ...topics].sort()
    this.#included = topics
    this.#announce()
    for (const topic of topics) this.refresh(topic)
  }

  assign(partitions: readonly TopicPartition[]): void {
    this.#mode = 'manual'
    this.#names = []
    for (const { topic } of partitions) {
      if (this.#options.cluster.current.topics.get(topic) === undefined) this.#stale.add(topic)
    }
    this.#load()
  }

  /** Marks the start of an unsubscription, which `unsubscribe` completes. */
  beginUnsubscribe(): void {
    this.#leaving++
  }

  unsubscribe(): void {
    this.#leaving = Math.max(0, this.#leaving - 1)
    this.#mode = 'none'
    this.#names = []
    if (this.#pattern !== undefined) this.#options.cluster.untrackAll()
    this.#pattern = undefined
    this.#isPatternNew = false
    this.#regex = undefined
    this.#stopTimer()
    this.#endWaits()
  }

  /** Invalidates the topic's cached metadata, and requests it again. */
  refresh(topic: string): void {
    this.#options.cluster.invalidate(topic)
    this.#stale.add(topic)
    if (this.#failures === 0) this.#stopTimer()
    this.#load()
  }

  refreshMissing(): void {
    for (const topic of this.#options.assignedTopics()) {
      const known = this.#options.cluster.current.topics.get(topic)
      if (known === undefined || known.partitions.length === 0) this.#stale.add(topic)
    }
    this.#load()
  }

  close(): void {
    this.#isClosed = true
    this.#stopListening()
    this.#timer?.cancel()
  }

  #stopTimer(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  /** One request at a time; topics that are requested in the meantime go into the next one. */
  #load(): void {
    if (this.#isLoading || this.#isClosed || this.#timer !== undefined) return
    if (this.#stale.size === 0 && this.#pattern === undefined) return
    this.#isLoading = true

    const { cluster, allowsCreation } = this.#options
    const names = [...this.#stale]
    const wanted = this.#pattern === undefined ? names : undefined
    cluster
      .metadata(wanted, { refresh: true, allowAutoTopicCreation: allowsCreation })
      .then(
        (metadata) => {
          if (wanted === undefined) this.#isPatternNew = false
          const usable = names.filter((name) => isUsable(metadata.topics.get(name)))
          for (const name of usable) this.#stale.delete(name)
          this.#checkAuthorization(names)
          this.#reportTopics(names)
          this.#failures = usable.length === names.length ? 0 : this.#failures + 1
        },
        (error) => {
          this.#failures++
          const failure = toKafkaError(error)
          if (failure.fatal && !this.#isClosed) this.#options.onError(failure)
          else this.#waiters.metadata.report(failure)
        }
      )
      .finally(() => {
        this.#isLoading = false
        this.#schedule()
      })
  }

  #schedule(): void {
    const { cluster, metadataMaxAgeMs } = this.#options
    if (this.#isClosed || this.#mode === 'none') {
      this.#endWaits()
      return
    }
    const holds = this.holder()
    for (const name of this.#stale) {
      if (!holds(name)) this.#stale.delete(name)
    }
    const isWaiting = this.#stale.size > 0 || this.#isPatternNew
    this.#endWaits(this.#stale)
    if (!isWaiting && this.#pattern === undefined) return
    const waitMs = isWaiting ? backoffMs(cluster.backoff, this.#failures, cluster.world) : metadataMaxAgeMs
    this.#timer?.cancel()
    this.#timer = cluster.world.timers.schedule(waitMs, () => {
      this.#timer = undefined
      this.#load()
    })
  }

  #reportTopics(names: readonly string[]): void {
    const { metadata, leaders, missing } = this.#waiters
    metadata.end()
    for (const name of names.filter((each) => this.#stale.has(each))) {
      // The list of all topics omits missing ones.
      const code = this.#options.cluster.current.topics.get(name)?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      const [current, other] = code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? [missing, leaders] : [leaders, missing]
      other.end(name)
      current.report(name, new KafkaError(code === ErrorCode.NONE ? ErrorCode.LEADER_NOT_AVAILABLE : code))
    }
  }

  #endWaits(stillStale: ReadonlySet<string> = new Set()): void {
    const { metadata, leaders, missing } = this.#waiters
    if (stillStale.size === 0 && this.#pattern === undefined) metadata.end()
    for (const waiter of [leaders, missing]) waiter.endIf((name) => !stillStale.has(name))
  }

  #checkAuthorization(names: readonly string[]): void {
    const { cluster, onError } = this.#options
    const wrong = names.filter((name) => {
      const code = cluster.current.topics.get(name)?.errorCode
      return code === ErrorCode.TOPIC_AUTHORIZATION_FAILED || code === ErrorCode.INVALID_TOPIC_EXCEPTION
    })
    if (wrong.length === 0) return
    for (const name of wrong) this.#stale.delete(name)
    const code = cluster.current.topics.get(wrong[0])?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
    onError(new KafkaError(code, { message: `${new KafkaError(code).message} (${wrong.join(', ')})` }))
  }

  #onMetadata(): void {
    if (this.#isClosed) return
    if (this.#pattern !== undefined) this.#match(this.#pattern)
    this.#options.onMetadata()
  }

  #match(pattern: RegExp): void {
    const { cluster, excludesInternal } = this.#options
    if (cluster.current.allTopicsFetchedAtMs === -Infinity) return
    const matching = [...cluster.current.topics.values()]
      .filter(({ name, isInternal, errorCode }) => {
        pattern.lastIndex = 0
        return errorCode === ErrorCode.NONE && !(isInternal && excludesInternal) && pattern.test(name)
      })
      .map(({ name }) => name)
      .sort()
    const names = [...new Set([...this.#expanded(matching), ...this.#included])].sort()
    if (!this.#isPatternNew && names.join(' ') === this.#names.join(' ')) return
    this.#names = names
    this.#announce()
  }

  #expanded(matching: readonly string[]): readonly string[] {
    try {
      return this.#expand(matching)
    } catch (error) {
      this.#options.onError(toKafkaError(error))
      return this.#names
    }
  }

  #announce(): void {
    this.#options.onSubscription({ topics: this.#names, regex: this.#regex })
  }
}

function isUsable(topic: { errorCode: number; partitions: readonly { leaderId: number }[] } | undefined): boolean {
  return (
    topic !== undefined && topic.errorCode === ErrorCode.NONE && topic.partitions.every(({ leaderId }) => leaderId >= 0)
  )
}

function isRegex(to: SubscribeTo): to is { readonly regex: string } {
  return typeof to === 'object' && to !== null && 'regex' in to && typeof to.regex === 'string'
}

/** Throws INVALID_CONFIG for an empty list, and for values that are not topic names. */
export function topicNames(to: string | Named | readonly (string | Named)[]): string[] {
  const list = typeof to === 'object' && to !== null && Symbol.iterator in to ? [...to] : [to]
  const names = list.map((each): unknown => (typeof each === 'object' && each !== null ? each.name : each))
  for (const name of names) {
    if (typeof name !== 'string' || name.trim() === '') {
      throw invalidConfig('Topics must be names, objects from topic(), or a pattern')
    }
  }
  if (names.length === 0) throw invalidConfig('There is no topic to subscribe to: unsubscribe() ends a subscription')
  return [...new Set(names as string[])].sort()
}
