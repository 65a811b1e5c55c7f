// The kafkajs consumer. It holds the subscribed topics and paused partitions, and has a ConsumerRunner from `run` to
// `stop`.

import { setTimeout as delay } from 'node:timers/promises'
import { errorText, isError } from '@odradek/base'
import type { Consumer as NativeConsumer } from '@odradek/client'
import { type FirstSeen, START_OFFSETS } from '@odradek/client/internal'
import { exactBackoffMs } from '@odradek/world'
import { describeGroups } from './admin-groups.ts'
import { type GroupRole, nativeAssignors } from './assigners.ts'
import { type ClientBase, warnUnused, withRetryBudget } from './config.ts'
import { type Connected, Connection } from './connection.ts'
import { ConsumerRunner } from './consumer-runner.ts'
import { KafkaJSNonRetriableError, toKafkaJSError, translated } from './errors.ts'
import { consumerEvents, Events } from './events.ts'
import { parseOffset, parsePartition } from './numbers.ts'
import type {
  Consumer,
  ConsumerConfig,
  ConsumerRunConfig,
  ConsumerSubscribeTopic,
  ConsumerSubscribeTopics,
  GroupDescription,
  TopicPartitionOffset,
  TopicPartitionOffsetAndMetadata,
  TopicPartitions
} from './types.ts'

/** The defaults of kafkajs. */
const defaults = {
  sessionTimeout: 30_000,
  rebalanceTimeout: 60_000,
  heartbeatInterval: 3000,
  metadataMaxAge: 300_000,
  maxBytesPerPartition: 1024 * 1024,
  minBytes: 1,
  maxBytes: 10 * 1024 * 1024,
  maxWaitTimeInMs: 5000
}
/** How long `subscribe` waits for the broker to auto-create a topic. */
const CREATION_MS = 2000
const POLL_RECORDS_MAX = 10_000
/**
 * The maximum fetch wait if minBytes is 1. A resumed partition must wait for the current fetch, and a longer wait has
 * no advantage.
 */
const IDLE_WAIT_MS = 500

type PauseList = { topic: string; partitions?: number[] }[]

export function createConsumer(base: ClientBase, config: ConsumerConfig): Consumer {
  if (!config.groupId) throw new KafkaJSNonRetriableError('Consumer groupId must be a non-empty string.')
  return new ShimConsumer(base, config).toPublicApi()
}

class ShimConsumer {
  readonly #base: ClientBase
  readonly #config: ConsumerConfig & typeof defaults
  readonly #events: Events<typeof consumerEvents>
  readonly #topics = new Map<string, { readonly fromBeginning: boolean }>()
  /** The topics as `subscribe` found them, for the native consumers that later runs create. */
  readonly #firstSeen = new Map<string, FirstSeen>()
  /** Paused partitions by topic; undefined means all partitions of the topic. */
  readonly #paused = new Map<string, Set<number> | undefined>()
  /** As in kafkajs, the first call that needs a broker connects if the application has not. */
  readonly #connection: Connection
  #runner: ConsumerRunner | undefined
  #restart: ReturnType<typeof setTimeout> | undefined
  /** Identifies the newest run, so that an outdated restart is ignored. */
  #run = 0

  constructor(base: ClientBase, config: ConsumerConfig) {
    this.#base = base
    this.#config = { ...defaults, ...config } as ConsumerConfig & typeof defaults
    const logger = base.logger.namespace('Consumer')
    const { heartbeatInterval, sessionTimeout, maxInFlightRequests } = this.#config
    if (Number(heartbeatInterval) >= Number(sessionTimeout))
      logger.warn(`heartbeatInterval (${heartbeatInterval}) is not lower than sessionTimeout: a third of that is used`)
    if (maxInFlightRequests !== undefined)
      warnUnused(logger, 'maxInFlightRequests', 'a consumer has one fetch in flight to each broker')
    this.#events = new Events(consumerEvents, (event, error) =>
      logger.error(`A listener of ${event} failed`, { error: String(error) })
    )
    this.#connection = new Connection(base, this.#events)
  }

  toPublicApi(): Consumer {
    return {
      connect: () => translated(() => this.#connect()),
      disconnect: () => translated(() => this.#disconnect()),
      subscribe: (subscription) => translated(() => this.#subscribe(subscription)),
      stop: () => translated(() => this.#stop()),
      run: (config = {}) => translated(() => this.#start(config)),
      commitOffsets: (offsets = []) => translated(() => this.#commit(offsets)),
      seek: (target) => this.#seek(target),
      describeGroup: () => translated(() => this.#describeGroup()),
      pause: (list = []) => this.#setPaused(list, true),
      paused: () => this.#pausedPartitions(),
      resume: (list = []) => this.#setPaused(list, false),
      on: this.#events.on,
      logger: () => this.#base.logger.namespace('Consumer'),
      events: consumerEvents
    }
  }

  async #connect(): Promise<void> {
    await this.#connection.open()
    this.#events.emit(consumerEvents.CONNECT, null)
  }

  async #stop(): Promise<void> {
    this.#run += 1
    clearTimeout(this.#restart)
    await this.#endRunner()
  }

  async #endRunner(): Promise<void> {
    const runner = this.#runner
    if (runner === undefined) return
    await runner.stop().finally(() => this.#base.runners.delete(runner))
    if (this.#runner !== runner) return
    this.#runner = undefined
    // As in kafkajs, the next run starts without paused partitions.
    this.#paused.clear()
    this.#base.logger.namespace('Consumer').info('Stopped', { groupId: this.#config.groupId })
    this.#events.emit(consumerEvents.STOP, null)
  }

  async #disconnect(): Promise<void> {
    await this.#stop()
    await this.#close()
  }

  async #close(): Promise<void> {
    await this.#connection.close()
    this.#events.emit(consumerEvents.DISCONNECT, null)
  }

  async #subscribe(subscription: ConsumerSubscribeTopics | ConsumerSubscribeTopic): Promise<void> {
    if (this.#runner !== undefined)
      throw new KafkaJSNonRetriableError('Cannot subscribe to topic while consumer is running')
    // As in kafkajs, any non-empty string, such as one from an environment variable, counts as true.
    const fromBeginning = Boolean(subscription.fromBeginning)
    const { topic: single, topics: several } = subscription as ConsumerSubscribeTopics & ConsumerSubscribeTopic
    const topics = several ?? [single]
    if (!Array.isArray(topics)) throw new KafkaJSNonRetriableError('Argument "topics" must be an array')
    for (const topic of topics) {
      if (!(topic instanceof RegExp) && (typeof topic !== 'string' || topic === '')) {
        throw new KafkaJSNonRetriableError(
          `Invalid topic ${topic} (${typeof topic}), the topic name has to be a String or a RegExp`
        )
      }
    }
    const names = topics.filter((topic) => typeof topic === 'string')
    // Register the topics synchronously, because applications call `run` without awaiting `subscribe`.
    for (const name of names) this.#topics.set(name, { fromBeginning })
    const connected = this.#connection.current ?? (await this.#connection.open())
    const patterns = topics.filter((topic) => topic instanceof RegExp)
    const known = patterns.length > 0 ? await connected.admin.listTopics({ listInternal: true }) : new Map()
    const matches = [...known.keys()].filter((name) => patterns.some((pattern) => name.search(pattern) >= 0))
    for (const name of matches) this.#topics.set(name, { fromBeginning })
    await this.#prepareTopics(connected, names)
    if (matches.length > 0) await this.#describe(connected, matches)
  }

  /** Records the partition counts, and returns the error of each topic that cannot be described. */
  async #describe({ admin }: Connected, names: readonly string[]) {
    const { values, errors } = await admin.describeTopics(names).outcomes()
    for (const name of names) {
      const isMissing = errors.get(name)?.code === 'UNKNOWN_TOPIC_OR_PARTITION'
      const { topicId, partitions = [] } = values.get(name) ?? {}
      if (isMissing || values.has(name))
        this.#firstSeen.getOrInsert(name, { topicId, partitionCount: partitions.length })
    }
    return errors
  }

  /**
   * Triggers auto-creation of missing topics, if that is allowed. A topic that stays missing is consumed once it
   * exists.
   */
  async #prepareTopics(connected: Connected, names: readonly string[]): Promise<void> {
    const deadlineMs = performance.now() + CREATION_MS
    for (let missing = names, failures = 0; ; failures++) {
      const errors = await this.#describe(connected, missing)
      if (errors.size === 0) return
      const final = errors.values().find(({ retriable }) => !retriable)
      if (final !== undefined) throw final
      missing = [...errors.keys()]
      if (this.#config.allowAutoTopicCreation === false || performance.now() > deadlineMs) {
        this.#base.logger
          .namespace('Consumer')
          .warn('The consumer waits for topics that are missing', { topics: missing })
        return
      }
      const creator = connected.kafka.consumer({ allowAutoCreateTopics: true })
      await Promise.all(missing.map((name) => creator.partitionsFor(name))).finally(() => creator.close())
      await delay(exactBackoffMs({ initialMs: 50, maxMs: 1000 }, failures))
    }
  }

  async #start(config: ConsumerRunConfig): Promise<void> {
    const run = this.#run
    // A connected consumer starts synchronously, because applications call `seek` right after `run`.
    const connected = this.#connection.current ?? (await this.#connection.open())
    if (run !== this.#run) return
    if (this.#runner !== undefined) {
      this.#base.logger.warn('consumer#run was called, but the consumer is already running', {
        groupId: this.#config.groupId
      })
      return
    }
    await this.#launch(connected, config)
  }

  async #launch(connected: Connected, config: ConsumerRunConfig): Promise<void> {
    const { groupId, rebalanceTimeout, heartbeatInterval } = this.#config
    const role: GroupRole = { isLeader: false, protocol: '' }
    const native = this.#native(connected, role)
    native[START_OFFSETS].framework = {
      commitsAutomatically: config.autoCommit ?? true,
      firstSeen: this.#firstSeen,
      isFromBeginning: (topic) => this.#topics.get(topic)?.fromBeginning === true
    }
    const runner: ConsumerRunner = new ConsumerRunner({
      native: withRetryBudget(native, this.#base),
      groupId,
      topics: this.#topics,
      config,
      retries: this.#base.retries,
      rebalanceTimeoutMs: rebalanceTimeout,
      heartbeatIntervalMs: heartbeatInterval,
      exactFailures: this.#base.config.exactFailures ? { sessionTimeoutMs: this.#config.sessionTimeout } : undefined,
      events: this.#events,
      logger: this.#base.logger.namespace('Consumer'),
      isPaused: (topic, partition) => this.#isPaused(topic, partition),
      pause: (topic, partition) => {
        this.#setPaused([{ topic, partitions: [partition] }], true)
        // Applications resume from a timer, which may fire after the run has ended.
        return () => {
          if (this.#runner === runner) this.#setPaused([{ topic, partitions: [partition] }], false)
        }
      },
      role,
      onCrash: (error) => void this.#crashed(error, config)
    })
    this.#runner = runner
    this.#base.runners.add(runner)
    this.#base.logger.namespace('Consumer').info('Starting', { groupId })
    await runner.start()
  }

  #native({ kafka }: Connected, role: GroupRole): NativeConsumer {
    const config = this.#config
    const context = { groupId: config.groupId, logger: this.#base.logger.namespace('Consumer'), role }
    return kafka.consumer({
      groupId: config.groupId,
      groupProtocol: 'classic',
      partitionAssignmentStrategy: nativeAssignors(config.partitionAssigners, context),
      enableAutoCommit: false,
      autoOffsetReset: 'latest',
      isolationLevel: config.readUncommitted === true ? 'read_uncommitted' : 'read_committed',
      sessionTimeoutMs: config.sessionTimeout,
      heartbeatIntervalMs:
        Number(config.heartbeatInterval) < Number(config.sessionTimeout)
          ? config.heartbeatInterval
          : Math.floor(config.sessionTimeout / 3),
      maxPollIntervalMs: config.rebalanceTimeout,
      maxPollRecords: POLL_RECORDS_MAX,
      metadataMaxAgeMs: config.metadataMaxAge,
      maxPartitionFetchBytes: config.maxBytesPerPartition,
      fetchMinBytes: config.minBytes,
      fetchMaxBytes: config.maxBytes,
      fetchMaxWaitMs: config.minBytes > 1 ? config.maxWaitTimeInMs : Math.min(config.maxWaitTimeInMs, IDLE_WAIT_MS),
      allowAutoCreateTopics: config.allowAutoTopicCreation ?? true,
      clientRack: config.rackId ?? ''
    })
  }

  /** Handles a crash as kafkajs does: disconnects, emits CRASH, and restarts if the error is retriable. */
  async #crashed(error: Error, config: ConsumerRunConfig): Promise<void> {
    const { logger, retries } = this.#base
    const { groupId, retry } = this.#config
    const run = this.#run
    logger.namespace('Consumer').error(`Crash: ${error.name}: ${error.message}`, { groupId, stack: error.stack })
    await this.#endRunner().catch((failure) =>
      logger.error('The consumer did not stop cleanly', { error: String(failure) })
    )
    await this.#close()
    const isRetriable =
      error.name === 'KafkaJSNumberOfRetriesExceeded' ||
      (rootCause(error) as { retriable?: boolean }).retriable === true
    const restartOnFailure = retry?.restartOnFailure ?? this.#base.config.retry?.restartOnFailure
    const ask = async (): Promise<boolean> => restartOnFailure?.(error) ?? true
    const restartAnyway = (failure: unknown): boolean => {
      const extra = { groupId, error: errorText(failure) }
      logger.namespace('Consumer').error('restartOnFailure has failed, so the consumer restarts', extra)
      return true
    }
    const restart = isRetriable && (await ask().catch(restartAnyway))
    this.#events.emit(consumerEvents.CRASH, { error, groupId, restart })
    if (!restart || run !== this.#run) return
    const waitMs = (error as { retryTime?: number }).retryTime || retries.initialRetryTime
    logger.namespace('Consumer').error(`Restarting the consumer in ${waitMs}ms`, { groupId })
    this.#restart = setTimeout(() => void this.#restartAfterCrash(config, run), waitMs)
  }

  async #restartAfterCrash(config: ConsumerRunConfig, run: number): Promise<void> {
    try {
      await this.#connect()
      // The application has called `run` again in the meantime.
      if (this.#runner !== undefined) return
      const connected = this.#connection.current
      if (run === this.#run && connected !== undefined) await this.#launch(connected, config)
      else await this.#close()
    } catch (error) {
      if (run === this.#run) await this.#crashed(toKafkaJSError(error), config)
    }
  }

  async #commit(offsets: TopicPartitionOffsetAndMetadata[]): Promise<void> {
    for (const { offset, metadata, ...target } of offsets) {
      checkTarget(target)
      if (parseOffset(offset) < 0) throw new KafkaJSNonRetriableError('Offset must not be a negative number')
      if (metadata !== undefined && metadata !== null && typeof metadata !== 'string')
        throw new KafkaJSNonRetriableError(`Invalid offset metadata, expected string or null, received ${metadata}`)
    }
    await this.#requireRunner().commitOffsets(offsets)
  }

  #seek({ topic, partition, offset }: TopicPartitionOffset): void {
    checkTarget({ topic, partition })
    const to = parseOffset(offset)
    if (to < -2) throw new KafkaJSNonRetriableError('Offset must not be a negative number')
    this.#requireRunner().seek({ topic, partition: parsePartition(partition) }, to)
  }

  #setPaused(list: PauseList, isPaused: boolean): void {
    for (const each of list) {
      if (!each?.topic) throw new KafkaJSNonRetriableError(`Invalid topic ${each?.topic || each}`)
      if (each.partitions !== undefined && (!Array.isArray(each.partitions) || each.partitions.some(Number.isNaN)))
        throw new KafkaJSNonRetriableError(
          `Array of valid partitions required to pause or resume, not ${each.partitions}`
        )
    }
    const runner = this.#requireRunner()
    for (const { topic, partitions } of list) {
      const before = this.#paused.get(topic)
      if (partitions === undefined) {
        if (isPaused) this.#paused.set(topic, undefined)
        else this.#paused.delete(topic)
        continue
      }
      // If the entire topic was paused, switch to tracking its assigned partitions individually.
      const isWhole = this.#paused.has(topic) && before === undefined
      if (isWhole && isPaused) continue
      const own = runner.partitions().filter((each) => each.topic === topic)
      const set = before ?? new Set(isWhole ? own.map(({ partition }) => partition) : [])
      for (const partition of partitions) isPaused ? set.add(partition) : set.delete(partition)
      if (set.size > 0) this.#paused.set(topic, set)
      else this.#paused.delete(topic)
    }
    runner.update()
  }

  #isPaused(topic: string, partition: number): boolean {
    return this.#paused.has(topic) && (this.#paused.get(topic)?.has(partition) ?? true)
  }

  #pausedPartitions(): TopicPartitions[] {
    const own = this.#runner?.partitions().filter(({ topic, partition }) => this.#isPaused(topic, partition)) ?? []
    const byTopic = Map.groupBy(own, ({ topic }) => topic)
    return [...byTopic].map(([topic, list]) => ({ topic, partitions: list.map(({ partition }) => partition) }))
  }

  async #describeGroup(): Promise<GroupDescription> {
    const [group] = await describeGroups((await this.#connection.open()).admin, [this.#config.groupId])
    return group
  }

  #requireRunner(): ConsumerRunner {
    if (this.#runner === undefined)
      throw new KafkaJSNonRetriableError('Consumer group was not initialized, consumer#run must be called first')
    return this.#runner
  }
}

function rootCause(error: Error): Error {
  return isError(error.cause) ? rootCause(error.cause) : error
}

function checkTarget({ topic, partition }: { topic: string; partition: number }): void {
  if (!topic) throw new KafkaJSNonRetriableError(`Invalid topic ${topic}`)
  parsePartition(partition)
}
