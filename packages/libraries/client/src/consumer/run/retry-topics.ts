// Non-blocking retries. A record whose handler failed is copied to a retry topic, and is handled again from there after
// a delay. The original is finished only when the copy is acknowledged, so nothing is lost, but a crash in between
// duplicates the record. A retry partition waits through `isHeld` while polling continues. The topic name determines
// the retry number. Any producer can write the headers, so they supply only the origin and the due time, and no record
// waits longer than its topic's delay. A replay topic is the retry topic of attempt 0: it has no delay, and its records
// start again with all their retries.
//
// A name alone never makes a run skip a record. A topic that the options do not name as a retry or replay topic is read
// only if its records show that it is one, and a topic that the application subscribes to delivers its own records.

import type { Uuid } from '@odradek/base'
import { readTopicDurationMs } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { rejectUnknownNames, type TimerHandle } from '@odradek/world'
import { type ConfigEntry, describeConfigs } from '../../admin/configs.ts'
import { growing } from '../../admin/growth.ts'
import { describeTopics } from '../../admin/topics.ts'
import { ACCEPT_EXISTING, ensureTopics } from '../../declarations/ensure-topics.ts'
import { type DeadLetter, describeFailure } from '../../failures/copies.ts'
import type { Cluster } from '../../network/cluster.ts'
import { invalidConfig, readDuration } from '../../options.ts'
import type { CallOptions } from '../../types.ts'
import type { PartitionState } from '../fetch/partition-state.ts'
import { type SubscribeTo, topicNames } from '../group/subscriber.ts'
import { type ConsumerRecord, overrideFields } from '../record.ts'
import { readOldest } from './read-next.ts'
import type { RetryTopics, RetryTopicsOptions, RunOptions } from './run-options.ts'

type AnyRecord = ConsumerRecord<unknown, unknown>
type Origin = Pick<AnyRecord, 'topic' | 'partition' | 'offset' | 'timestamp'>

/** What a retry topic holds: the records of `origin` that have failed `attempt` times. */
export interface RetryStage {
  readonly origin: string
  readonly attempt: number
}

/** A topic that has the name of a replay topic. It is `empty` until its first record shows what it is. */
interface ReplayCandidate {
  readonly topicId: Uuid | undefined
  kind: 'empty' | 'replay' | 'ordinary'
}

interface RetrySetup extends Pick<RunOptions, 'retry' | 'replayTopics' | 'signal'> {
  /** True if brokers may create missing retry topics automatically. */
  readonly allowsCreation: boolean
}

const TOPICS_MAX = 100
/** The longest delay that timers support. */
const DELAY_MAX_MS = 2 ** 31 - 1
/** A new retry topic keeps a record at least this long after it is due. It is Kafka's default retention. */
const RETENTION_MS_MIN = 7 * 86_400_000
const INHERITED_SETTINGS = ['min.insync.replicas', 'max.message.bytes']
/** A replay topic accepts larger records than its original topic, because a copy has additional headers. */
const REPLAY_HEADER_BYTES = 16_384
const NO_RETRY_TOPICS: RetryTopics = { delaysMs: [], topic: defaultName, create: false }

const header = {
  topic: 'retry.original.topic',
  partition: 'retry.original.partition',
  offset: 'retry.original.offset',
  timestamp: 'retry.original.timestamp',
  retryTopic: 'retry.topic',
  groupId: 'retry.group.id',
  attempt: 'retry.attempt',
  dueMs: 'retry.due.ms',
  errorName: 'retry.error.name',
  errorMessage: 'retry.error.message'
} as const
const headerNames: ReadonlySet<string> = new Set(Object.values(header))

/**
 * Creates a non-blocking retry policy. A failed record is copied to a retry topic, one for each delay, and is handled
 * again later. Meanwhile, the run continues with the next record.
 */
export function retryTopics(options: RetryTopicsOptions): RetryTopics {
  rejectUnknownNames('retryTopics()', options, ['delaysMs', 'topic', 'create'])
  const { delaysMs, topic = defaultName, create = false } = options
  if (!Array.isArray(delaysMs) || delaysMs.length < 1 || delaysMs.length > TOPICS_MAX)
    throw invalidConfig(`delaysMs must have 1 to ${TOPICS_MAX} delays`)
  const delays = delaysMs.map((delay) => readDuration('A delay of delaysMs', delay))
  for (const delay of delays) {
    if (!Number.isInteger(delay) || delay < 0 || delay > DELAY_MAX_MS) {
      throw invalidConfig(`A delay must be a whole number of ms from 0 to ${DELAY_MAX_MS}, not ${delay}`)
    }
  }
  return { delaysMs: delays, topic, create }
}

function defaultName(topic: string, attempt: number): string {
  return `${topic}.retry.${attempt}`
}

export function replayTopicName(topic: string): string {
  return `${topic}.replay`
}

/** The copy of a dead letter for the replay topic of `origin.topic`. Only the group `origin.groupId` handles it. */
export function createReplayCopy(
  content: Omit<DeadLetter, 'topic'>,
  origin: Readonly<Record<keyof Origin | 'groupId', string>>
): DeadLetter {
  const topic = replayTopicName(origin.topic)
  const facts = Object.entries({ ...origin, attempt: '0', retryTopic: topic })
  const added = facts.map(([name, value]) => ({ key: header[name as keyof typeof header], value }))
  return { ...content, topic, headers: [...content.headers, ...added] }
}

/** True if a run or a replay wrote the record to its topic. A handler may forward the same headers to any topic. */
export function isRetryCopy(record: AnyRecord): boolean {
  // Copies from earlier releases have no `retry.topic` header.
  const writtenTo = record.header(header.retryTopic)?.toString() ?? record.topic
  return record.header(header.attempt) !== undefined && writtenTo === record.topic
}

/** Creates the replay topic of `origin` with that topic's shape and settings, unless it exists. */
export function createReplayTopic(cluster: Cluster, origin: string, signal: AbortSignal | undefined): Promise<void> {
  return new RetryTopicsRun(cluster, '', NO_RETRY_TOPICS, true).prepare(origin, false, signal)
}

export function isRetryTopics(retry: object | undefined): retry is RetryTopics {
  return retry !== undefined && 'delaysMs' in retry
}

/** Calls `start` after the retry topics of the options, if any, exist. */
export function withRetryTopics(
  cluster: Cluster,
  groupId: string,
  to: SubscribeTo | undefined,
  { retry, replayTopics, signal, allowsCreation }: RetrySetup,
  start: (retries: RetryTopicsRun) => Promise<void>
): Promise<void> {
  // A run without retry topics may still have to drain the retry topics of an earlier run.
  const topics = isRetryTopics(retry) ? retry : NO_RETRY_TOPICS
  const retries = new RetryTopicsRun(cluster, groupId, topics, replayTopics)
  if (!isRetryTopics(retry) && !replayTopics) return start(retries)

  // Closing the consumer ends a run without an error, also while it creates its topics.
  return retries.prepare(to, allowsCreation, signal).then(
    () => start(retries),
    (error) => (cluster.isClosed && error.code === 'CLIENT_CLOSED' ? undefined : Promise.reject(error))
  )
}

/** The retry topics of one run. */
export class RetryTopicsRun {
  readonly #cluster: Cluster
  readonly #groupId: string
  readonly #topics: RetryTopics
  readonly #readsReplays: boolean
  readonly #origins = new Map<string, RetryStage>()
  readonly #created = new Map<string, Promise<void>>()
  /** Each topic's retry topics that remain from an earlier run with more delays, with their attempts. */
  readonly #former = new Map<string, (readonly [string, number])[]>()
  readonly #replayCandidates = new Map<string, ReplayCandidate>()
  /** What the application itself subscribes to, if the options name retry or replay topics. */
  #requested: readonly string[] | RegExp = []
  /** Retry topics whose retention outlasts their delay. */
  readonly #checked = new Set<string>()
  readonly #waiting = new Map<PartitionState, TimerHandle>()
  /** The due times of records that had to wait. */
  readonly #dueMs = new WeakMap<AnyRecord, number>()

  constructor(cluster: Cluster, groupId: string, topics: RetryTopics, readsReplays = false) {
    this.#cluster = cluster
    this.#groupId = groupId
    this.#topics = topics
    this.#readsReplays = readsReplays
  }

  /** Called before the subscription, which could make brokers create missing topics with other settings. */
  async prepare(to: SubscribeTo | undefined, allowsCreation: boolean, signal: AbortSignal | undefined): Promise<void> {
    if (to === undefined)
      throw invalidConfig('run also subscribes to the retry topics: pass the topics by name or by a RegExp')
    if (typeof to === 'object' && 'regex' in to)
      throw invalidConfig(
        `The coordinator matches { regex: "${to.regex}" }, but run must know the topics of retries: pass a RegExp, which the client matches, such as new RegExp('^(?:${to.regex})$')`
      )
    const names = to instanceof RegExp ? [] : topicNames(to)
    this.#requested = to instanceof RegExp ? to : names
    this.expand(names)
    try {
      if (this.#topics.create) await Promise.all(names.map((name) => this.#create(name, signal)))

      // These requests have no timeout, so that they survive an outage as the run itself does.
      const waiting = { signal, timeoutMs: Infinity }
      const all = to instanceof RegExp ? (await this.#cluster.metadata(undefined, waiting)).topics.keys() : []
      const origins = [...names, ...[...all].filter((name) => name.search(to as RegExp) >= 0)]
      const hasDelays = this.#topics.delaysMs.length > 0
      const retryNames = names.filter((name) => !this.#origins.has(name)).flatMap((name) => this.#namesOfDelays(name))
      if (allowsCreation && !this.#topics.create && retryNames.length > 0)
        await this.#cluster.metadata(retryNames, { ...waiting, allowAutoTopicCreation: true })
      if (hasDelays) await Promise.all(origins.map((name) => this.#findFormerTopics(name, waiting)))
      if (this.#readsReplays) await this.#createReplayTopics(origins, waiting)
    } catch (error) {
      if (!signal?.aborted) throw error
    }
  }

  /**
   * Finds additional retry topics from an earlier run, which may still contain records. Stops at the first one that is
   * missing, or that this client may not read. An empty one counts only if the pattern would otherwise take it for an
   * original topic.
   */
  async #findFormerTopics(origin: string, options: CallOptions): Promise<void> {
    const names = this.#namesOfDelays(origin)
    const former: [string, number][] = []
    for (let next = this.#nextName(origin, names); next !== undefined; next = this.#nextName(origin, names)) {
      const { topics } = await this.#cluster.metadata([next], { ...options, allowAutoTopicCreation: false })
      if (topics.get(next)?.errorCode !== ErrorCode.NONE) break

      const describing = describeTopics(this.#cluster, [next], { ...options, includeAuthorizedOperations: true })
      const described = (await describing.outcomes()).values.get(next)
      if (described === undefined || described.authorizedOperations?.includes('READ') === false) break
      names.push(next)

      const oldest = await readOldest(this.#cluster, next, options)
      const isMatched = this.#requested instanceof RegExp && this.#isRequested(next)
      if (oldest === undefined ? isMatched : isRetryCopy(oldest)) former.push([next, names.length])
    }
    this.#former.set(origin, former)
  }

  #isRequested(topic: string): boolean {
    const requested = this.#requested
    return requested instanceof RegExp ? topic.search(requested) >= 0 : requested.includes(topic)
  }

  /**
   * Returns whether the run reads the existing topic that has the name of `origin`'s replay topic. An empty one is
   * read, because a replay sends nothing until the group has it.
   */
  async admitReplayTopic(origin: string, topicId: Uuid | undefined, signal: AbortSignal): Promise<boolean> {
    const topic = replayTopicName(origin)
    let candidate = this.#replayCandidates.get(topic)
    if (candidate === undefined || candidate.topicId !== topicId) {
      candidate = { topicId, kind: toCandidateKind(await readOldest(this.#cluster, topic, { signal })) }
      this.#replayCandidates.set(topic, candidate)
    }

    if (candidate.kind !== 'ordinary') this.#origins.set(topic, { origin, attempt: 0 })
    return candidate.kind !== 'ordinary'
  }

  /** True if the record's topic was admitted while it was empty, and its first record was the application's own. */
  #isMistaken(record: AnyRecord): boolean {
    const candidate = this.#replayCandidates.get(record.topic)
    if (candidate?.kind === 'empty') candidate.kind = toCandidateKind(record)
    return candidate?.kind === 'ordinary'
  }

  /** Returns undefined if the application's `topic` function has no further name. */
  #nextName(origin: string, names: readonly string[]): string | undefined {
    try {
      const name = this.#topics.topic(origin, names.length + 1)
      const isNew = typeof name === 'string' && name !== origin && !names.includes(name)
      return isNew && names.length < TOPICS_MAX ? name : undefined
    } catch {
      return undefined
    }
  }

  /**
   * Returns the retry stage of the record's topic, if a run wrote the record there as a retry. The retry headers alone
   * do not prove that, because a handler may forward them to any topic. Copies from earlier releases have no
   * `retry.topic` header.
   */
  readStage(record: AnyRecord): RetryStage | undefined {
    const origin = record.header(header.topic)?.toString()
    const attempt = parseHeaderNumber(record.header(header.attempt))
    if (origin === undefined || attempt === undefined) return undefined

    const writtenTo = record.header(header.retryTopic)?.toString() ?? defaultName(origin, attempt)
    return writtenTo === record.topic ? { origin, attempt } : undefined
  }

  /** Adds a topic in which the group's next record is a copy, whatever the records before it are. */
  addFormer(topic: string, stage: RetryStage): void {
    const candidate = this.#replayCandidates.get(topic)
    if (candidate !== undefined) candidate.kind = 'replay'
    this.#origins.set(topic, stage)
  }

  /** The original topic of a retry topic; undefined for other topics. */
  findOrigin(topic: string): string | undefined {
    return this.#origins.get(topic)?.origin
  }

  /** All retry topics that the run reads for a topic, each with its attempt. */
  #stagesFor(topic: string): (readonly [string, number])[] {
    const current = this.#namesOfDelays(topic).map((name, at) => [name, at + 1] as const)
    const stages = [...current, ...(this.#former.get(topic) ?? [])]
    return this.#readsReplays ? [...stages, [replayTopicName(topic), 0]] : stages
  }

  #namesOfDelays(topic: string): string[] {
    return this.#topics.delaysMs.map((_, at) => this.#topics.topic(topic, at + 1))
  }

  /**
   * Adds each topic's retry topics. A pattern may also match retry topics, and those get no retry topics themselves.
   */
  expand(names: readonly string[]): string[] {
    const retries = new Set(names.flatMap((name) => this.#stagesFor(name)).map(([name]) => name))
    const origins = names.filter((name) => !retries.has(name))
    if (origins.length === 0 && names.length > 0)
      throw invalidConfig('A retry topic must not have the same name as its original topic')
    const all = new Set(origins)
    for (const origin of origins) {
      for (const [name, attempt] of this.#stagesFor(origin)) {
        if (all.has(name))
          throw invalidConfig(`"${name}" would be the retry topic of two topics or attempts: each needs its own`)
        all.add(name)
        this.#origins.set(name, { origin, attempt })
      }
    }
    return [...all].sort()
  }

  /** The number of attempts before the record reached this topic. */
  attemptsBefore(record: AnyRecord): number {
    return this.#origins.get(record.topic)?.attempt ?? 0
  }

  /** True for a retry of another group that shares the retry topics. This group skips it. */
  isForeign(record: AnyRecord): boolean {
    const known = this.#origins.get(record.topic)
    if (known === undefined) return false

    const groupId = record.header(header.groupId)
    if (groupId !== undefined) return String(groupId) !== this.#groupId

    // A stray record in a replay topic or a former retry topic is none of the application's, unless it subscribes there.
    const isImplied = known.attempt === 0 || known.attempt > this.#topics.delaysMs.length
    return isImplied && !this.#isRequested(record.topic)
  }

  /** The original topic, partition, offset and timestamp of the record. */
  readOrigin(record: AnyRecord): Origin {
    const known = this.#origins.get(record.topic)
    if (known === undefined) return record
    const partition = parseHeaderNumber(record.header(header.partition))
    const offset = parseHeaderNumber(record.header(header.offset))
    if (partition === undefined || offset === undefined) return record

    const timestamp = parseHeaderNumber(record.header(header.timestamp)) ?? record.timestamp
    return { topic: known.origin, partition, offset, timestamp }
  }

  /** The record for a handler, which sees the same timestamp in every attempt. */
  withOriginalTimestamp<K, V>(record: ConsumerRecord<K, V>): ConsumerRecord<K, V> {
    const { timestamp } = this.readOrigin(record)
    return timestamp === record.timestamp ? record : overrideFields(record, { timestamp })
  }

  /** The time until the record is due; 0 or less if it is. */
  waitMs(record: AnyRecord): number {
    const known = this.#origins.get(record.topic)
    if (known === undefined) return 0
    // The record stays unfinished until the run has left its topic to the members that subscribe to it.
    if (this.#isMistaken(record)) return DELAY_MAX_MS

    const now = this.#cluster.world.clock.now()
    return this.#dueTime(record, now + (this.#topics.delaysMs[known.attempt - 1] ?? DELAY_MAX_MS)) - now
  }

  retryHeaders(record: AnyRecord): AnyRecord['headers'] {
    return this.#origins.has(record.topic) ? record.headers.filter(({ key }) => !headerNames.has(key)) : record.headers
  }

  /** Returns true if the partition must wait for this record, and then calls `wake` when the record is due. */
  holds(state: PartitionState, record: AnyRecord, wake: () => void): boolean {
    const waitMs = this.waitMs(record)
    if (waitMs <= 0) return false
    if (state.isHeld) return true
    state.isHeld = true
    const timer = this.#cluster.world.timers.schedule(waitMs, () => {
      this.#waiting.delete(state)
      state.isHeld = false
      wake()
    })
    this.#waiting.set(state, timer)
    return true
  }

  /** The copy for the retry topic that follows the failed attempt. Undefined after the last one. */
  async createCopy(record: AnyRecord, error: unknown, attempt: number): Promise<DeadLetter | undefined> {
    const origin = this.readOrigin(record)
    const first = this.#origins.get(record.topic)?.origin ?? record.topic
    if (attempt > this.#topics.delaysMs.length) return undefined
    if (this.#topics.create) await this.#create(first)
    const topic = this.#topics.topic(first, attempt)
    await this.#checkRetention(topic, this.#topics.delaysMs[attempt - 1])

    const reason = describeFailure(error)
    const headers = [
      ...this.retryHeaders(record),
      { key: header.topic, value: origin.topic },
      { key: header.partition, value: String(origin.partition) },
      { key: header.offset, value: String(origin.offset) },
      { key: header.groupId, value: this.#groupId },
      { key: header.attempt, value: String(attempt) },
      { key: header.dueMs, value: String(this.#cluster.world.clock.now() + this.#topics.delaysMs[attempt - 1]) },
      { key: header.errorName, value: reason.name },
      { key: header.errorMessage, value: reason.message },
      { key: header.timestamp, value: String(origin.timestamp) },
      { key: header.retryTopic, value: topic }
    ]
    return { topic, key: record.rawKey, value: record.rawValue, headers }
  }

  /** Throws if the topic's retention would delete a copy before it is due. */
  async #checkRetention(topic: string, delayMs: number): Promise<void> {
    if (this.#checked.has(topic)) return

    const settings = await this.#readSettings(topic)
    const retentionMs = readTopicDurationMs(settings?.get('retention.ms')?.value, Infinity)
    const isDeleting = settings?.get('cleanup.policy')?.value?.includes('delete')
    if (isDeleting && retentionMs <= delayMs) {
      throw invalidConfig(
        `A retry would be deleted before its delay of ${delayMs} ms is over: raise retention.ms of ${topic}`
      )
    }
    this.#checked.add(topic)
  }

  /** Undefined if the settings cannot be read, for example without the DescribeConfigs permission. */
  async #readSettings(name: string, signal?: AbortSignal): Promise<ReadonlyMap<string, ConfigEntry> | undefined> {
    const { values } = await describeConfigs(this.#cluster, [{ type: 'TOPIC', name }], { signal }).outcomes()
    return [...values.values()][0]?.entries
  }

  close(): void {
    for (const [state, timer] of this.#waiting) {
      timer.cancel()
      state.isHeld = false
    }
    this.#waiting.clear()
  }

  #dueTime(record: AnyRecord, latestMs: number): number {
    let dueMs = this.#dueMs.get(record)
    if (dueMs !== undefined) return dueMs
    dueMs = this.isForeign(record) ? 0 : Math.min(parseHeaderNumber(record.header(header.dueMs)) ?? 0, latestMs)
    this.#dueMs.set(record, dueMs)
    return dueMs
  }

  /** Creates the retry topics once for each original topic. */
  #create(origin: string, signal?: AbortSignal): Promise<void> {
    let created = this.#created.get(origin)
    if (created === undefined) {
      created = this.#createAll(origin, signal).then((isThere) => {
        if (!isThere) this.#created.delete(origin)
      })
      created.catch(() => this.#created.delete(origin))
      this.#created.set(origin, created)
    }
    return created
  }

  /** Existing topics are left out, so that a run needs no permission to create them. */
  async #createReplayTopics(subscribed: readonly string[], options: CallOptions): Promise<void> {
    const names = this.expand(subscribed).filter((name) => this.#origins.get(name)?.attempt === 0)
    const { topics } = await this.#cluster.metadata(names, { ...options, allowAutoTopicCreation: false })
    for (const name of names) {
      if (topics.get(name)?.errorCode === ErrorCode.NONE) continue
      await this.#createAll(this.findOrigin(name) as string, options.signal, name)
    }
  }

  /**
   * Creates the retry topics of `origin`, or else the given replay topic. While `origin` is missing, the retry topics
   * wait for its first failure, but the replay topic gets the brokers' defaults.
   */
  async #createAll(origin: string, signal: AbortSignal | undefined, replayTopic?: string): Promise<boolean> {
    const { topics } = await this.#cluster.metadata([origin], { signal, refresh: true })
    const partitions = topics.get(origin)?.partitions ?? []
    if (partitions.length === 0 && replayTopic === undefined) return false
    const replicationFactor = partitions.at(0)?.replicas.length || undefined
    const growth = replicationFactor === undefined ? undefined : growing({ like: origin })
    const shape = { numPartitions: partitions.length || undefined, replicationFactor, ...growth }
    const names = replayTopic === undefined ? this.#namesOfDelays(origin) : [replayTopic]
    const delaysMs = replayTopic === undefined ? this.#topics.delaysMs : [0]

    const settings = await this.#readSettings(origin, signal)
    const own = INHERITED_SETTINGS.filter((name) => settings?.get(name)?.source === 'DYNAMIC_TOPIC_CONFIG')
    const inherited = Object.fromEntries(own.map((name) => [name, String(settings?.get(name)?.value)]))
    const bytesMax = Number(settings?.get('max.message.bytes')?.value) + REPLAY_HEADER_BYTES
    if (replayTopic !== undefined && bytesMax < 2 ** 31) inherited['max.message.bytes'] = String(bytesMax)

    const keptMs = readTopicDurationMs(settings?.get('retention.ms')?.value, 0)
    const wanted = names.map((name, at) => {
      const retentionMs = keptMs === Infinity ? -1 : Math.max(keptMs, RETENTION_MS_MIN) + delaysMs[at]
      return { name, ...shape, configs: { ...inherited, 'retention.ms': String(retentionMs) } }
    })

    const created = await ensureTopics(this.#cluster, wanted, { signal, ...ACCEPT_EXISTING })
    // Lets consumers with a pattern subscription find the new topics immediately.
    if (created.values().some(({ isNew }) => isNew)) await this.#cluster.metadata(names, { signal, refresh: true })
    return true
  }
}

function toCandidateKind(first: AnyRecord | undefined): ReplayCandidate['kind'] {
  if (first === undefined) return 'empty'
  return isRetryCopy(first) ? 'replay' : 'ordinary'
}

function parseHeaderNumber(value: Buffer | null | undefined): number | undefined {
  const number = value === null || value === undefined || value.length === 0 ? Number.NaN : Number(value.toString())
  return Number.isSafeInteger(number) && number >= 0 ? number : undefined
}
