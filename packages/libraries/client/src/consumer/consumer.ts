// The public consumer. It owns the assignment and the poll loop, and delegates to fetcher.ts (records), positions.ts
// (start offsets), commits.ts (commits) and a Membership (the group protocol). Everything runs on one event loop.
// Records are delivered and listeners are called only inside `poll`, and only one poll runs at a time. A commit never
// skips an unfinished record, which each partition tracks in `unfinished`.

import type { DurationInput, InMs, TimeInput } from '@odradek/base'
import type { ConsumerSettings } from '@odradek/config'
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { keepDeadLetters } from '../declarations/ensure-topics.ts'
import { nameReadPermission } from '../denials.ts'
import { publish } from '../diagnostics.ts'
import { closedError, illegalState, type KafkaError, writeError } from '../errors.ts'
import type { DeadLetterSender } from '../failures/copies.ts'
import { metadataSources } from '../metadata-sources.ts'
import { MeasuredClient } from '../metrics/measured-client.ts'
import { CloseCoordinator } from '../network/close-coordinator.ts'
import type { Cluster } from '../network/cluster.ts'
import { fetchPartitionInfos, type PartitionInfo } from '../network/partition-info.ts'
import { endsWithin, linked, unlessAborted } from '../network/retry.ts'
import { SHUTDOWN_TIMEOUT_MS, ShutdownDeadline } from '../network/shutdown-deadline.ts'
import { invalidConfig, readDuration, readTimeout, withDurations } from '../options.ts'
import { requireOffset } from '../partition-checks.ts'
import type { Topic } from '../topic.ts'
import { type CallOptions, type Named, type TopicName, type TopicPartition, toTopicName, withNames } from '../types.ts'
import { Assignment } from './assignment.ts'
import { ConsumerMetrics } from './consumer-metrics.ts'
import { ConsumerRecords, type RecordRange } from './consumer-records.ts'
import { Collector } from './fetch/collector.ts'
import { Fetcher, fetcherSettings } from './fetch/fetcher.ts'
import { type Isolation, listLogOffsets, offsetsForTimes } from './fetch/log-offsets.ts'
import type { PartitionState } from './fetch/partition-state.ts'
import { Positions } from './fetch/positions.ts'
import { ResetWarnings, WATCH_RESET } from './fetch/reset-warnings.ts'
import { START_OFFSETS, StartOffsets, withoutNotes } from './fetch/start-offsets.ts'
import { TopicDeserializers } from './fetch/topic-deserializers.ts'
import { type ConsumerAssignor, resolveAssignors } from './group/assignors/index.ts'
import { Commits, RENEW_OFFSETS } from './group/commits.ts'
import { createMembership } from './group/create-membership.ts'
import { GroupWork } from './group/group-work.ts'
import { Handover } from './group/handover.ts'
import { MEMBERSHIP, type Membership, type MembershipHost } from './group/membership.ts'
import { OffsetStore } from './group/offsets.ts'
import { PollTimer } from './group/poll-timer.ts'
import { createRenewal } from './group/renewal.ts'
import { Subscriber, type SubscribeTo } from './group/subscriber.ts'
import { ConsumerInterceptors } from './interceptors.ts'
import { type ConsumerInit, readGroupId, withSafeDefaults } from './options.ts'
import { PollWait } from './poll-wait.ts'
import { PollWork } from './poll-work.ts'
import { busyError, ReaderSlot } from './reader-slot.ts'
import { awaitReady } from './readiness.ts'
import type { ConsumerRecord } from './record.ts'
import { type ConsumerInspection, INSPECT } from './resume/inspection.ts'
import { readBatchLimits } from './run/batches.ts'
import type { ConsumerEngine, TakeOptions } from './run/engine.ts'
import { listCommitted, withFormerRetryTopics } from './run/former-retry-topics.ts'
import { withRetryTopics } from './run/retry-topics.ts'
import { type BatchHandler, type Batching, type Handler, runHandlers } from './run/run.ts'
import { type BatchOptions, type RunOptions, validateRunOptions } from './run/run-options.ts'
import { RecordStream, requireTopicsFirst, type StreamOptions } from './run/stream.ts'
import type {
  CloseOptions,
  CommitCallback,
  ConsumerGroupMetadata,
  OffsetAndMetadata,
  OffsetAndTimestamp,
  PartitionLag,
  PollOptions,
  RebalanceListener,
  TopicPartitionOffset
} from './types.ts'

const POLL_TIMEOUT_MS = 1000
const READY_STEP_MS = 50
const LEAVE_UNCONFIRMED =
  'The coordinator could not be notified that this member left, and may not have its last offsets'

export class Consumer<K = Buffer, V = Buffer> extends MeasuredClient implements AsyncDisposable {
  readonly #cluster: Cluster
  readonly #world: World
  readonly #settings: ConsumerSettings
  readonly #isolation: Isolation
  /** The run writes to its retry topics, so brokers may create those, unless the program forbids it. */
  readonly #mayCreateRetryTopics: boolean
  readonly #warn = (message: string, error?: unknown): void =>
    this.#world.logger.log('WARN', 'odradek.client.Consumer', message, error)
  readonly #assignment = new Assignment((state) => this.#fetcher.onChange(state))
  readonly #fetcher: Fetcher
  readonly #collector: Collector<K, V>
  readonly #metrics: ConsumerMetrics
  readonly #starts: StartOffsets
  readonly #positions: Positions
  readonly #offsets: OffsetStore | undefined
  readonly #commits: Commits
  readonly #resetWarnings: ResetWarnings | undefined
  readonly #membership: Membership | undefined
  readonly #subscriber: Subscriber
  /** True if the consumer has a group and `enable.auto.commit` is on. */
  readonly commitsAutomatically: boolean
  readonly #interceptors: ConsumerInterceptors
  readonly #deserializers: TopicDeserializers<K, V>
  readonly #assignors: readonly ConsumerAssignor[]
  readonly #deadLetters: (() => DeadLetterSender) | undefined
  readonly #handover: Handover
  readonly #wait: PollWait
  #isPolling = false
  readonly #slot = new ReaderSlot({ isPolling: () => this.#isPolling, isClosed: () => this.#closed !== undefined })
  readonly #pollWork: PollWork
  readonly #groupWork: GroupWork
  /** The group work that `ready` does while no poll runs. A poll that starts meanwhile waits for it. */
  #joining: Promise<void> | undefined
  #isUpdateDue = false
  #closed: Promise<void> | undefined
  readonly #pollTimer: PollTimer
  readonly #closing: CloseCoordinator
  #unsubscribing: Promise<void> | undefined
  /** Set while the consumer leaves its group, so that commits from rebalance listeners share the shutdown deadline. */
  #shutdown: ShutdownDeadline | undefined

  constructor(init: ConsumerInit) {
    const { cluster } = init
    const settings = withSafeDefaults(init)
    super(cluster)
    this.#cluster = cluster
    this.#world = cluster.world
    this.#wait = new PollWait(cluster.world)
    this.#pollWork = new PollWork(cluster.work)
    this.#groupWork = new GroupWork(cluster, this.#wait)
    this.#pollTimer = new PollTimer(cluster.world, settings['max.poll.interval.ms'], () => this.#onPollTimeout())
    this.#closing = new CloseCoordinator(cluster, settings['max.poll.interval.ms'])
    cluster.work.warnAfterMs = settings['max.poll.interval.ms']
    this.#settings = settings
    this.#mayCreateRetryTopics = init.settings['allow.auto.create.topics']
    this.#deserializers = new TopicDeserializers(settings)
    this.#deadLetters = init.deadLetters
    this.#interceptors = new ConsumerInterceptors(settings['interceptor.classes'], cluster.world.logger)
    this.#assignors = resolveAssignors(settings['partition.assignment.strategy'])

    const groupId = readGroupId(init)
    const isReadCommitted = this.#settings['isolation.level'].toLowerCase() === 'read_committed'
    this.#isolation = isReadCommitted ? 'read_committed' : 'read_uncommitted'
    const onError: PollWait['fail'] = (error, current) => this.#wait.fail(nameReadPermission(error, groupId), current)
    const refresh = (topic: string): void => this.#subscriber.refresh(topic)
    const states = (): Iterable<PartitionState> => this.#assignment.states()
    const wake = (): void => this.#wait.wake()
    const onReady = (): void => {
      this.#fetcher.pump()
      wake()
    }

    const isRetryTopic = (topic: string): boolean => this.#deserializers.retries?.findOrigin(topic) !== undefined
    this.#starts = new StartOffsets({ cluster, settings, isRetryTopic })
    this.#handover = this.#createHandover()
    if (groupId !== undefined) {
      this.#membership = createMembership({ ...init, groupId, assignors: this.#assignors, host: this.#createHost() })
      this.#offsets = this.#createOffsetStore(groupId, this.#membership)
      this.#resetWarnings = new ResetWarnings(cluster, groupId, this.#assignment, this.#starts)
    }

    this.#commits = this.#createCommits()
    this.commitsAutomatically = this.#commits.isAutomatic

    this.#positions = new Positions({
      cluster,
      offsets: this.#offsets,
      warnings: this.#resetWarnings,
      starts: this.#starts,
      onStarted: (started) => void this.#commits.storeStart(started).then(wake),
      acceptsDeletions: groupId === undefined && init.given.has('auto.offset.reset'),
      onReset: init.onOffsetReset,
      isReadCommitted,
      states,
      isReady: () => this.#assignment.isReady,
      onReady,
      refresh,
      onError
    })

    this.#metrics = new ConsumerMetrics(cluster.metrics, cluster.networkMetrics)
    this.#fetcher = new Fetcher({
      cluster,
      groupId,
      metrics: this.#metrics,
      ...fetcherSettings(settings, init.prefetchBytes),
      decompressedBytesMax: init.decompressedBytesMax,
      isReadCommitted,
      states,
      wake,
      refresh,
      onSkipped: (state) => this.#assignment.onSkipped(state),
      onLeaders: () => this.#positions.onMetadata(),
      onOutOfRange: (state) => this.#positions.outOfRange(state),
      onError
    })
    const isClosed = (): boolean => this.#closed !== undefined
    const { find } = this.#deserializers
    this.#collector = new Collector({ cluster, fetcher: this.#fetcher, wait: this.#wait, find, isClosed })

    this.#subscriber = this.#createSubscriber(onError)
    this.#metrics.watch(() => this.lag())
  }

  // ---- subscription and assignment

  /**
   * Subscribes to topics by name, by typed topic, by a RegExp that the client matches, or by a `{ regex }` that the
   * coordinator matches (KIP-848).
   */
  subscribe(to: SubscribeTo | readonly Topic<K, V, never, never>[], listener: RebalanceListener = {}): void {
    this.#ensureOpen()
    if (this.#membership === undefined)
      throw invalidConfig('To subscribe, give a group.id; without one, assign partitions')
    if (this.#subscriber.isManual) throw illegalState('Partitions were assigned with assign(): unsubscribe first')

    const { retries } = this.#deserializers
    const held = [...this.#subscriber.topics, ...this.#assignment.topics()]
    this.#subscriber.subscribe(to as SubscribeTo, retries && ((names) => retries.expand(names)))
    this.#starts.subscribe(this.#subscriber.selection, held)
    this.#handover.listener = listener
    this.#deserializers.subscribe(to, this.#assignment.topics())
    this.#armPollTimer()
    this.#wait.wake()
  }

  subscription(): string[] {
    return [...this.#subscriber.topics]
  }

  /**
   * Assigns partitions manually, without joining a group, and replaces any previous assignment. Throws if the consumer
   * is subscribed.
   */
  assign(given: readonly Named<TopicPartition>[]): void {
    this.#ensureOpen()
    if (this.#subscriber.isAutomatic) throw illegalState('Topics are subscribed: unsubscribe first')
    this.#commits.autoCommit()
    const partitions = withNames<TopicPartition>(given)
    const held = this.#assignment.topics()
    this.#assignment.replace(partitions)
    this.#starts.assign(partitions, held)
    this.#subscriber.assign(partitions)
    this.#fetcher.sweep()
    this.#updateFetches()
  }

  assignment(): TopicPartition[] {
    return this.#assignment.list()
  }

  /**
   * Drops the subscription and the assignment. A group member first commits its finished records, if auto-commit is on,
   * and leaves the group. Await this call before you subscribe again.
   */
  async unsubscribe({ timeoutMs = SHUTDOWN_TIMEOUT_MS, signal }: CallOptions = {}): Promise<void> {
    const shutdown = new ShutdownDeadline(this.#cluster, 'Leaving the group', readDuration('timeoutMs', timeoutMs))
    await this.#unsubscribe(shutdown, signal).finally(() => shutdown.done(LEAVE_UNCONFIRMED))
  }

  async #unsubscribe(shutdown: ShutdownDeadline, signal?: AbortSignal): Promise<void> {
    this.#subscriber.beginUnsubscribe()
    const left = this.#subscriber.isAutomatic ? this.#leave(shutdown) : Promise.resolve()
    this.#unsubscribing = left.catch(() => {})
    try {
      await unlessAborted(left, signal)
    } finally {
      this.#subscriber.unsubscribe()
      this.#assignment.replace([])
      this.#handover.listener = {}
      this.#deserializers.retries = undefined
      this.#fetcher.sweep()
      this.#wait.wake()
    }
  }

  // ---- reading

  /**
   * Returns up to `max.poll.records` records. If none are buffered, waits up to `timeoutMs` for the first to arrive.
   */
  async poll(options: PollOptions | DurationInput = {}): Promise<ConsumerRecords<K, V>> {
    const { timeoutMs = POLL_TIMEOUT_MS, signal } = options as InMs<PollOptions>
    this.#slot.requireFree()
    const kept = this.#slot.holder?.admitPoll(this.paused().length > 0)
    this.#beginPoll()
    try {
      // Each poll marks the records of the previous poll as finished.
      this.#assignment.finishDelivered(kept)
      if (kept === undefined) this.#slot.holder?.releaseUndelivered()

      const records: ConsumerRecord<K, V>[] = []
      const max = this.#settings['max.poll.records']
      const partitionLimit = kept && ((state: PartitionState) => (kept.has(state) ? 0 : max))
      const taken = await this.#take(records, { timeoutMs, signal, max, partitionLimit, isComplete: true })

      // Commits stop at the first record of each range until the iteration has passed it. A partition may have several
      // ranges, and the program may leave its loop between them.
      for (const { state, from } of taken) state.onPolled(records[from].offset)
      const result = new ConsumerRecords(records, taken, this.#assignment.takeSkipped())
      if (records.length > 0) this.#pollWork.begin(records[0], result, this.#subscriber.isAutomatic)
      return result
    } finally {
      this.#isPolling = false
    }
  }

  /**
   * Returns an async iterator of records. With auto-commit, call `record.ack()` before you request the next record, or
   * the loop throws. A reader that reads ahead, such as `pipeline`, needs `ack: 'manual'`. Exiting the loop commits the
   * finished records, and leaves the group if this call made the subscription.
   */
  stream<SK = K, SV = V>(
    to?: Topic<SK, SV, never, never> | SubscribeTo,
    options: StreamOptions = {}
  ): RecordStream<SK, SV> {
    requireTopicsFirst(to)
    this.#slot.requireFree()
    if (to !== undefined) this.subscribe(to as SubscribeTo, options.listener)
    return new RecordStream<SK, SV>(this.#engine<SK, SV>(), options, to !== undefined)
  }

  /**
   * Calls `handler` for each record. Resolves when the signal aborts. Rejects if a record fails after all retries and
   * there is no dead letter topic.
   */
  async run<SK = K, SV = V>(
    to: Topic<SK, SV, never, never> | SubscribeTo | undefined,
    handler: Handler<NoInfer<SK>, NoInfer<SV>>,
    options: RunOptions = {}
  ): Promise<void> {
    return this.#slot.hold(() => this.#run(to as SubscribeTo | undefined, handler, options))
  }

  /**
   * Like `run`, but calls `handler` with an array of records, which may come from several partitions. A batch that
   * fails is split in half until a record fails alone, and only that record is retried or becomes a dead letter.
   */
  async runBatch<SK = K, SV = V>(
    to: Topic<SK, SV, never, never> | SubscribeTo | undefined,
    handler: BatchHandler<NoInfer<SK>, NoInfer<SV>>,
    options: BatchOptions = {}
  ): Promise<void> {
    const limits = readBatchLimits(options, this.#settings['max.poll.records'])
    return this.#slot.hold(() => this.#run(to as SubscribeTo | undefined, { handler, limits }, options))
  }

  /**
   * Resolves when the consumer has its partitions and a position in each, so that it receives every record that is sent
   * afterwards, even with `auto.offset.reset=latest`. Call it after `subscribe`, `assign`, `stream` or `run`.
   */
  ready(options: CallOptions = {}): Promise<void> {
    const advance = async (signal: AbortSignal): Promise<void> => {
      // Without partitions, no record is being processed, so it is safe to join outside a poll.
      const isLeaving = this.#closed !== undefined || this.#shutdown !== undefined
      if (!this.#isPolling && !isLeaving && this.assignment().length === 0) {
        this.#joining ??= this.#workForGroup(this.#now() + READY_STEP_MS, undefined).finally(() => {
          this.#joining = undefined
        })
        await unlessAborted(this.#joining, signal)
      }
      this.#positions.update()
      await this.#wait.changed(READY_STEP_MS, signal)
      this.#ensureOpen()
      // A running poll reports the failure itself.
      if (!this.#isPolling) this.#wait.throwFailure()
    }
    const parts = { cluster: this.#cluster, assignment: this.#assignment, membership: this.#membership }
    return awaitReady({ ...parts, commits: this.#commits, advance }, options)
  }

  #run<SK, SV>(
    to: SubscribeTo | undefined,
    handler: Handler<SK, SV> | Batching<SK, SV>,
    options: RunOptions
  ): Promise<void> {
    const cluster = this.#cluster
    const groupId = this.#settings['group.id'] ?? ''
    const listGroupOffsets = (signal: AbortSignal) => listCommitted(cluster, groupId, signal)

    const setup = { ...validateRunOptions(options), allowsCreation: this.#mayCreateRetryTopics }
    keepDeadLetters(cluster, options.deadLetter)
    return withRetryTopics(cluster, groupId, to, setup, (retries) => {
      this.#deserializers.retries = retries
      if (to !== undefined) this.subscribe(to, options.listener)

      const running = runHandlers<SK, SV>(this.#engine<SK, SV>(), handler, options, this.#deadLetters, retries)
      const findsReplayTopics = options.deadLetter !== undefined && options.replayTopics === undefined
      const watch = { cluster, subscriber: this.#subscriber, retries, findsReplayTopics, listGroupOffsets }
      return withFormerRetryTopics(running, watch)
    })
  }

  /**
   * Makes a waiting `poll` reject with WAKEUP. If no poll is waiting, interrupts a waiting `position`, `commitSync`,
   * `committed`, `beginningOffsets`, `endOffsets` or `offsetsForTimes` instead. If none of these is waiting, the next
   * such call is interrupted. Can be called at any time.
   */
  wakeup(): void {
    this.#wait.wakeup()
  }

  // ---- positions

  /**
   * Sets the offset from which the next poll reads. If the broker has not reached the given leader epoch,
   * `auto.offset.reset` applies. Pass a record's `topicId` as `inTopicId` to read from the beginning if the topic has
   * since been recreated.
   */
  seek(target: Named<TopicPartition>, to: number | (OffsetAndMetadata & { inTopicId?: string | undefined })): void {
    const { offset, leaderEpoch = -1, inTopicId } = typeof to === 'number' ? { offset: to } : to
    requireOffset(offset)

    this.#assignment.require(target).seekManually({ offset, epoch: leaderEpoch }, inTopicId)
    this.#updateFetchesSoon()
  }

  /** Seeks to the first offset of the given partitions. Default: all assigned partitions. */
  seekToBeginning(partitions: readonly Named<TopicPartition>[] = []): void {
    this.#resetTo(partitions, 'earliest')
  }

  /** Seeks to the end of the given partitions. Default: all assigned partitions. */
  seekToEnd(partitions: readonly Named<TopicPartition>[] = []): void {
    this.#resetTo(partitions, 'latest')
  }

  /** Returns the offset of the next record that `poll` will return. Waits until that offset is known. */
  async position(target: Named<TopicPartition>, options: CallOptions = {}): Promise<number> {
    const state = this.#assignment.require(target)
    await this.#wakeable(options, (own) =>
      this.#cluster.retry(`Finding the position of ${state.key}`, own, async (signal) => {
        while (!state.hasPosition && !state.isGone) {
          this.#positions.update()
          await this.#wait.changed(50, signal)
          this.#wait.throwFailure()
        }
      })
    )
    return state.deliveredOffset
  }

  /**
   * Stops delivering records of these partitions immediately. Records that were already fetched are kept until
   * `resume`.
   */
  pause(partitions: readonly Named<TopicPartition>[]): void {
    for (const partition of partitions) this.#assignment.require(partition).isPaused = true
  }

  resume(partitions: readonly Named<TopicPartition>[]): void {
    for (const partition of partitions) this.#assignment.require(partition).isPaused = false
    this.#updateFetchesSoon()
  }

  paused(): TopicPartition[] {
    return this.#assignment.list().filter((each) => this.#assignment.require(each).isPaused)
  }

  /**
   * Returns the number of offsets between the position and the end of the partition, or undefined if that is not known
   * yet. With `read_committed`, the end is the last stable offset.
   */
  currentLag(target: Named<TopicPartition>): number | undefined {
    return this.#positions.lag(this.#assignment.require(target))
  }

  /**
   * Returns the time in ms since a broker last confirmed that the consumer had reached the end of the partition.
   * Returns Infinity if there are, or may be, more records.
   */
  caughtUpAgoMs(target: Named<TopicPartition>, isolation: Isolation = this.#isolation): number {
    const state = this.#assignment.require(target)
    return state.lag(isolation) === 0 ? this.#now() - this.#fetcher.endSeenAtMs(state) : Number.POSITIVE_INFINITY
  }

  /**
   * Returns the time in ms since a broker last answered a fetch of the partition without an error, even with no
   * records. Returns Infinity before the first such fetch, and undefined if the brokers report that the topic does not
   * exist.
   */
  fetchedAgoMs(target: Named<TopicPartition>): number | undefined {
    const state = this.#assignment.require(target)
    const isMissing = this.#cluster.current.topics.get(state.topic)?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return isMissing ? undefined : this.#now() - this.#fetcher.endSeenAtMs(state)
  }

  /** Like `currentLag`, for every assigned partition. */
  lag(): PartitionLag[] {
    return this.assignment().map((each) => ({ ...each, lag: this.currentLag(each) }))
  }

  beginningOffsets(
    partitions: readonly Named<TopicPartition>[],
    options: CallOptions = {}
  ): Promise<Map<string, number>> {
    return this.#wakeable(options, (own) =>
      listLogOffsets(this.#cluster, withNames(partitions), 'earliest', { ...own, isolationLevel: this.#isolation })
    ).then((found) => this.#assignment.onListed(found))
  }

  endOffsets(partitions: readonly Named<TopicPartition>[], options: CallOptions = {}): Promise<Map<string, number>> {
    return this.#wakeable(options, (own) =>
      listLogOffsets(this.#cluster, withNames(partitions), 'latest', { ...own, isolationLevel: this.#isolation })
    ).then((found) => this.#assignment.onListed(found))
  }

  /**
   * Finds each partition's first record at or after a timestamp (ms), or undefined if there is none. Keys have the form
   * `orders-0`.
   */
  offsetsForTimes(
    times: readonly Named<TopicPartition & { readonly timestamp: TimeInput }>[],
    options: CallOptions = {}
  ): Promise<Map<string, OffsetAndTimestamp | undefined>> {
    return this.#wakeable(options, (own) =>
      offsetsForTimes(this.#cluster, withNames(times), { ...own, isolationLevel: this.#isolation })
    ).then((found) => this.#assignment.onListed(found))
  }

  // ---- commits

  /**
   * Commits the given offsets. Without offsets, it commits all delivered records, or only the finished records during
   * `stream` and `run`. Rejects if the group has rebalanced.
   */
  async commitSync(offsets?: readonly Named<TopicPartitionOffset>[], options: CallOptions = {}): Promise<void> {
    const given = this.#commits.prepare(offsets)
    await this.#wakeable(options, (own) => this.#commits.commit(given, own)).catch((error) => {
      // `wakeup()` ends the wait, but the request may have been sent.
      throw error?.code === 'WAKEUP' ? writeError(error, 'unknown', options.signal) : error
    })
  }

  /**
   * Commits in the background, without retries. `callback` is called with the error, if any, when the response arrives,
   * and must not throw.
   */
  commitAsync(offsets?: readonly Named<TopicPartitionOffset>[] | CommitCallback, callback?: CommitCallback): void {
    if (typeof offsets === 'function') this.#commits.inBackground(this.#commits.prepare(), offsets)
    else this.#commits.inBackground(this.#commits.prepare(offsets), callback)
  }

  /** Returns the group's committed offsets. The value is undefined for a partition that has none. */
  committed(
    partitions: readonly Named<TopicPartition>[],
    options: CallOptions = {}
  ): Promise<Map<string, OffsetAndMetadata | undefined>> {
    return this.#wakeable(options, (own) => this.#commits.store.fetch(withNames(partitions), own).then(withoutNotes))
  }

  /** Returns this member's group id, member id and generation, to pass to `sendOffsetsToTransaction`. */
  groupMetadata(): ConsumerGroupMetadata {
    if (this.#membership === undefined) throw invalidConfig('This consumer has no group.id')

    const metadata = this.#membership.identity()
    const renew = createRenewal(metadata, this.#membership, this.#assignment)
    metadataSources.set(metadata, { assignment: this.#assignment, renew, starts: this.#starts })
    return metadata
  }

  /** @internal */
  get [MEMBERSHIP](): Pick<Membership, 'hasLostPartitions' | 'onPollTimeout'> | undefined {
    return this.#membership
  }

  /** @internal */
  [RENEW_OFFSETS](): void {
    this.#commits.renewWhenDue()
  }

  /** @internal */
  [WATCH_RESET](...reset: Parameters<ResetWarnings['watch']>): ((offset: number) => void) | undefined {
    return this.#resetWarnings?.watch(...reset)
  }

  /** @internal */
  get [START_OFFSETS](): StartOffsets {
    return this.#starts
  }

  /** @internal */
  get [INSPECT](): ConsumerInspection {
    return { cluster: this.#cluster, isolation: this.#isolation, assignment: this.#assignment, fetcher: this.#fetcher }
  }

  /**
   * Returns the offsets that a transaction can commit now. They cover all delivered records, or only the finished
   * records during `stream` and `run`.
   */
  consumedOffsets(): TopicPartitionOffset[] {
    return this.#commits.consumed()
  }

  enforceRebalance(reason = 'rebalance enforced by user'): void {
    if (this.#membership === undefined) throw invalidConfig('This consumer has no group.id')
    this.#membership.rejoin(reason)
  }

  /**
   * Returns the partitions of a topic, with `leader`, `replicas`, `inSyncReplicas` and `offlineReplicas`. The list is
   * empty if the topic does not exist.
   */
  async partitionsFor(topic: TopicName, options: CallOptions = {}): Promise<PartitionInfo[]> {
    const allowAutoTopicCreation = this.#settings['allow.auto.create.topics']
    const name = toTopicName(topic)
    return (await fetchPartitionInfos(this.#cluster, name, { ...options, allowAutoTopicCreation })).get(name) ?? []
  }

  /** Returns the partitions of every topic that this client is authorized to describe, keyed by topic name. */
  listTopics(options: CallOptions = {}): Promise<Map<string, PartitionInfo[]>> {
    return fetchPartitionInfos(this.#cluster, undefined, options)
  }

  /**
   * Commits the finished records if auto-commit is on, leaves the group, and closes the connections. Safe to call more
   * than once.
   */
  close(options: CloseOptions = {}): Promise<void> {
    this.#closed ??= this.#close(options)
    this.#wait.wake()
    return this.#closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  // ---- internals

  #createHost(): MembershipHost {
    return {
      assigned: () => this.#assignment.list(),
      revoke: (partitions) => this.#handover.revoke(partitions),
      lose: (partitions) => {
        this.#resetWarnings?.onLost(this.#assignment.pick(partitions))
        return this.#handover.lose(partitions)
      },
      assign: (partitions) => this.#handover.assign(partitions),
      wake: () => this.#wait.wake(),
      fail: (error) => this.#wait.fail(error)
    }
  }

  #createOffsetStore(groupId: string, membership: Membership): OffsetStore {
    return new OffsetStore({
      cluster: this.#cluster,
      groupId,
      identity: () => membership.identity(),
      isConsumerProtocol: () => membership.kind === 'consumer' && membership.identity().generationId > 0,
      isRejoining: () => membership.isRejoining === true,
      onCommitted: (offsets) => {
        this.#resetWarnings?.onCommitted()
        this.#interceptors.committed(offsets)
      },
      onFenced: (error) => this.#subscriber.isAutomatic && membership.onFenced(error),
      findTopicId: (topicPartition) => this.#assignment.findTopicId(topicPartition),
      defaultMetadata: (topic) => this.#starts.writeNote(topic)
    })
  }

  #createCommits(): Commits {
    return new Commits({
      cluster: this.#cluster,
      settings: this.#settings,
      assignment: this.#assignment,
      store: this.#offsets,
      usesPoll: () => this.#handover.drain === undefined,
      onConsumed: () => this.#slot.holder?.finishPolledRecord(),
      isMember: () => this.#subscriber.isAutomatic
    })
  }

  #createSubscriber(onError: (error: KafkaError) => void): Subscriber {
    const settings = this.#settings
    this.#cluster.topicHolder = () => this.#subscriber.holder(this.#membership?.watchedTopics)
    return new Subscriber({
      cluster: this.#cluster,
      allowsCreation: settings['allow.auto.create.topics'],
      excludesInternal: settings['exclude.internal.topics'],
      metadataMaxAgeMs: settings['metadata.max.age.ms'],
      assignedTopics: () => this.#assignment.topics(),
      onSubscription: (subscription) => this.#membership?.subscribe(subscription),
      onMetadata: () => this.#onMetadata(),
      onError
    })
  }

  /** Creates the interface through which `stream` and `run` poll. They track finished records themselves. */
  #engine<SK, SV>(): ConsumerEngine<SK, SV> {
    return {
      world: this.#world,
      maxPollRecords: this.#settings['max.poll.records'],
      groupId: this.#settings['group.id'] ?? '',
      commitsAutomatically: this.commitsAutomatically,
      slot: this.#slot,
      handOver: this.#interceptors.handOver,
      take: async (options) => {
        this.#beginPoll()
        try {
          const records: ConsumerRecord<K, V>[] = []
          const taken = await this.#take(records, options)
          return { records: records as ConsumerRecord<unknown, unknown>[] as ConsumerRecord<SK, SV>[], taken }
        } finally {
          this.#isPolling = false
        }
      },
      setDrain: (drain) => {
        this.#handover.drain = drain
      },
      wake: () => this.#wait.wake(),
      work: this.#cluster.work,
      abandon: (what) => this.#abandon(what),
      closing: this.#closing,
      isClosing: () => this.#closed !== undefined,
      beginShutdown: (what, timeoutMs) => new ShutdownDeadline(this.#cluster, what, timeoutMs),
      commitFinished: async ({ signal }) => {
        if (this.commitsAutomatically && this.#closed === undefined) await this.#commits.last(signal)
      },
      unsubscribe: (shutdown) => this.#closed ?? this.#unsubscribe(shutdown)
    }
  }

  /** The loop of every poll. Appends records to `records`, and resolves to their ranges by partition. */
  async #take(records: ConsumerRecord<K, V>[], options: TakeOptions): Promise<RecordRange[]> {
    const { timeoutMs, signal } = options
    const { turnBudget } = this.#world
    const deadlineMs = this.#now() + timeoutMs
    this.#metrics.polled()
    this.#armPollTimer()
    if (turnBudget?.isSpent()) await turnBudget.nextSlice()
    if (this.#joining !== undefined) await unlessAborted(this.#joining, signal)

    for (;;) {
      signal?.throwIfAborted()
      if (this.#closed !== undefined) return []
      this.#wait.throwPending()

      // Join or rebalance, commit, and find the positions of new partitions.
      await this.#workForGroup(deadlineMs, signal)
      if (this.#closed !== undefined) return []
      this.#commits.autoCommitWhenDue()
      this.#positions.update(true)
      this.#wait.throwPending()

      const collected = this.#collector.collect(records, options)
      const found = Array.isArray(collected) ? collected : await collected
      if (found !== collected && found.length === 0) continue

      const taken = this.#interceptors.consume(records as ConsumerRecord<unknown, unknown>[], found)
      if (taken.length > 0) {
        publish('consumer:records', () => ({ clientId: this.#cluster.metrics.clientId, records: records.length }))
        return taken
      }

      // Sleep until a response arrives or something else changes.
      const leftMs = deadlineMs - this.#now()
      if (options.until?.() || leftMs <= 0) return taken
      await this.#wait.changed(leftMs, signal)
    }
  }

  /** Does the membership's pending work, such as a join, until the poll's deadline. The next poll continues it. */
  #workForGroup(deadlineMs: number, signal: AbortSignal | undefined): Promise<void> {
    if (this.#membership === undefined || !this.#subscriber.isAutomatic) return Promise.resolve()
    return this.#groupWork.run(this.#membership, deadlineMs, signal)
  }

  /** Throws if the consumer is closed, is already polling, or has neither a subscription nor an assignment. */
  #beginPoll(): void {
    this.#ensureOpen()
    if (this.#isPolling) throw busyError()
    if (!this.#subscriber.isAutomatic && !this.#subscriber.isManual)
      throw illegalState('Nothing to read: subscribe to topics or assign partitions first')
    this.#isPolling = true
    this.#pollWork.end()
    this.#handover.onPoll()
  }

  #ensureOpen(): void {
    if (this.#closed !== undefined) throw closedError()
  }

  /** Finds missing positions and sends fetches, after partitions or their leaders have changed. */
  #updateFetches(): void {
    this.#positions.onMetadata()
    this.#positions.update()
    this.#fetcher.pump()
    this.#wait.wake()
  }

  /** Defers `#updateFetches` and runs it once, because applications seek or resume many partitions in a loop. */
  #updateFetchesSoon(): void {
    if (this.#isUpdateDue) return
    this.#isUpdateDue = true
    void Promise.resolve().then(() => {
      this.#isUpdateDue = false
      this.#fetcher.sweep()
      this.#updateFetches()
    })
  }

  #onMetadata(): void {
    if (this.#closed !== undefined) return
    this.#membership?.onMetadata()
    this.#updateFetches()
  }

  #resetTo(partitions: readonly Named<TopicPartition>[], kind: 'earliest' | 'latest'): void {
    this.#assignment.seekToEdge(partitions, kind)
    this.#updateFetchesSoon()
  }

  /**
   * Runs a broker call that `wakeup()` can interrupt. If the call comes from a listener or handler during a poll,
   * `wakeup()` interrupts that poll instead.
   */
  async #wakeable<T>(options: CallOptions, call: (options: CallOptions) => Promise<T>): Promise<T> {
    if (this.#cluster.isClosed) throw closedError()
    if (this.#shutdown !== undefined) {
      const { controller, unlink } = linked(options.signal, this.#shutdown.signal)
      return call({ ...options, signal: controller.signal }).finally(unlink)
    }
    if (this.#isPolling || this.#closed !== undefined) return call(options)
    return this.#wait.unlessWokenUp(options.signal, (signal) => call({ ...options, signal }))
  }

  #createHandover(): Handover {
    return new Handover({
      cluster: this.#cluster,
      assignment: this.#assignment,
      maxPollIntervalMs: this.#settings['max.poll.interval.ms'],
      commitFinished: (options, only) => {
        const commit = () => this.#commits.finished(options, only)
        const resets = this.#starts.isAutomatic ? this.#positions.awaitPendingResets(readTimeout(options)) : undefined
        return resets?.then(commit) ?? commit()
      },
      hasLostPartitions: () => this.#membership?.hasLostPartitions ?? false,
      onRemoved: () => this.#fetcher.sweep(),
      onAssigned: () => {
        this.#metrics.assigned()
        this.#resetWarnings?.onAssigned(this.#settings['auto.offset.reset'])
        this.#subscriber.refreshMissing()
        this.#updateFetches()
      },
      onError: (error) => this.#wait.fail(nameReadPermission(error, this.#settings['group.id'])),
      log: this.#warn
    })
  }

  /** Enforces `max.poll.interval.ms`: a consumer that stops polling loses its partitions. */
  #armPollTimer(): void {
    if (this.#membership !== undefined && this.#subscriber.isAutomatic) this.#pollTimer.restart()
  }

  #onPollTimeout(): void {
    if (this.#isPolling) return void this.#armPollTimer()
    const intervalMs = this.#settings['max.poll.interval.ms']
    this.#warn(`No poll for max.poll.interval.ms (${intervalMs} ms): leaving the group until the next one`)
    this.#membership?.onPollTimeout()
  }

  async #leave(shutdown: ShutdownDeadline, leaves?: boolean): Promise<void> {
    this.#pollTimer.cancel()
    this.#pollWork.unwatch()
    this.#shutdown = shutdown
    void this.#releasePoll(shutdown)
    await this.#handover.revoke(this.#assignment.list(), shutdown)
    await this.#membership?.leave({ leaves, signal: shutdown.signal })
    this.#shutdown = undefined
  }

  /** A poll that is inside a rebalance waits for its listener only until the shutdown deadline. */
  async #releasePoll(shutdown: ShutdownDeadline): Promise<void> {
    const work = this.#groupWork.current?.catch(() => {})
    if (work === undefined || (await endsWithin(this.#world, work, shutdown.workMs))) return
    this.#abandon('Stopping the consumer')
  }

  #abandon(what: string): void {
    this.#cluster.work.abandon(what)
    this.#handover.release()
  }

  async #close(options: CloseOptions): Promise<void> {
    const { timeoutMs, leaveGroup, signal } = withDurations('close()', options)
    // Such a caller does not wait for the listeners that this call starts, so they are not reported as abandoned.
    const isAbortedAlready = signal?.aborted === true
    const shutdown = this.#closing.begin('Closing the consumer', timeoutMs)
    try {
      await unlessAborted(this.#end(shutdown, leaveGroup), signal)
    } catch (error) {
      if (signal?.aborted) shutdown.abort(error)
      if (!shutdown.signal.aborted) this.#warn('The consumer did not close cleanly', error)
    }

    this.#pollTimer.cancel()
    this.#positions.close()
    this.#subscriber.close()
    const ending = Promise.all([this.#fetcher.close(1000), this.#resetWarnings?.settled()])
    await endsWithin(this.#world, ending, Math.min(1000, shutdown.leftMs))

    shutdown.done(LEAVE_UNCONFIRMED)
    this.#assignment.replace([])
    this.#interceptors.close()
    if (!isAbortedAlready) this.#cluster.work.abandon('Stopping the consumer')
    this.#cluster.close({ isOverdue: shutdown.signal.aborted })
  }

  async #end(shutdown: ShutdownDeadline, leaves: boolean | undefined): Promise<void> {
    // If no broker is reachable, the signal has already aborted, but handlers must still finish and heartbeats must
    // stop.
    await unlessAborted(this.#unsubscribing ?? Promise.resolve(), shutdown.signal).catch(() => {})

    if (this.#subscriber.isAutomatic) {
      await this.#leave(shutdown, leaves)
    } else {
      await this.#handover.finish([...this.#assignment.states()], shutdown)
      if (this.commitsAutomatically) await this.#commits.finished({ signal: shutdown.signal, isAutomatic: true })
    }
    await unlessAborted(this.#offsets?.settled() ?? Promise.resolve(), shutdown.signal)
  }

  #now(): number {
    return this.#world.clock.monotonicMs()
  }
}
