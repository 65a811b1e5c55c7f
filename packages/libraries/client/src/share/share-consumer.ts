// The share consumer (KIP-932). The members of a group share a topic's records: each record is locked for one member,
// and is acknowledged individually. It can be accepted, released for redelivery or rejected, or its lock can be
// renewed.
//
// As in the consumer, everything runs on one event loop, and only one poll runs at a time. With implicit
// acknowledgement, the next poll, commit or close accepts the records of the previous poll. `run` and `stream` use a
// ShareWorker instead.

import type { DurationInput, InMs } from '@odradek/base'
import type { ShareConsumerSettings } from '@odradek/config'
import { failWrite } from '../admin/writes.ts'
import type { PollMetrics } from '../consumer/consumer-metrics.ts'
import { ConsumerRecords, type RecordRange } from '../consumer/consumer-records.ts'
import { PartitionState } from '../consumer/fetch/partition-state.ts'
import { preloadDeserializers, untilLoaded } from '../consumer/fetch/preload.ts'
import { TopicDeserializers } from '../consumer/fetch/topic-deserializers.ts'
import { PollTimer } from '../consumer/group/poll-timer.ts'
import { Subscriber, type SubscribeTo } from '../consumer/group/subscriber.ts'
import { PollWait } from '../consumer/poll-wait.ts'
import { busyError, ReaderSlot } from '../consumer/reader-slot.ts'
import type { ConsumerRecord } from '../consumer/record.ts'
import { resolveAckMode } from '../consumer/run/ack-mode.ts'
import { withFormerRetryTopics } from '../consumer/run/former-retry-topics.ts'
import { isRetryTopics, type RetryTopicsRun, withRetryTopics } from '../consumer/run/retry-topics.ts'
import type { PollOptions } from '../consumer/types.ts'
import { nameReadPermission } from '../denials.ts'
import { closedError, illegalState, type KafkaError, timedOut, toKafkaError } from '../errors.ts'
import type { DeadLetterSender } from '../failures/copies.ts'
import { MeasuredClient } from '../metrics/measured-client.ts'
import { CloseCoordinator } from '../network/close-coordinator.ts'
import type { Cluster } from '../network/cluster.ts'
import { endsWithin, unlessAborted } from '../network/retry.ts'
import { SHUTDOWN_TIMEOUT_MS, ShutdownDeadline, workBudgetMs } from '../network/shutdown-deadline.ts'
import { invalidConfig, readDuration, withDurations } from '../options.ts'
import type { Topic } from '../topic.ts'
import { type CallOptions, partitionKey, type TopicPartition } from '../types.ts'
import type { Acknowledgement } from './acknowledgements.ts'
import type { AcknowledgementCommitCallback, ShareHandler, ShareRunOptions, ShareStreamOptions } from './options.ts'
import { ShareFetcher } from './share-fetcher.ts'
import { ShareMembership } from './share-membership.ts'
import { shareMetrics } from './share-metrics.ts'
import type { AnyRecord, SharePartition } from './share-partition.ts'
import { listUnfinished } from './unfinished-offsets.ts'
import { ParkingLot, type ParkingLotOptions } from './worker/apache/parking-lot.ts'
import { BrokerLock, type Delivery, LOGGER } from './worker/delivery.ts'
import type { Acquired } from './worker/executor.ts'
import { checkRetryTopics, checkRunOptions, HandlerRunner } from './worker/handler-runner.ts'
import { JobStore, QUEUE_STORE, type WorkerRunOptions } from './worker/job-store.ts'
import type { JobRunner } from './worker/runner.ts'
import { interruptible, StreamRunner } from './worker/stream-runner.ts'
import { ShareWorker } from './worker/worker.ts'

export interface ShareConsumerInit {
  readonly cluster: Cluster
  readonly settings: ShareConsumerSettings
  /** The names of the settings that the user has set. */
  readonly given: ReadonlySet<string>
  readonly decompressedBytesMax?: number
  readonly deadLetters?: () => DeadLetterSender
  readonly createReader?: ParkingLotOptions['createReader']
}

/** A run or stream in progress. */
interface Work {
  readonly worker: ShareWorker
  readonly isStream: boolean
  readonly unlink: () => void
  /** Resolves when all its jobs are acknowledged or released. */
  settled?: Promise<void>
}

export type ShareSubscribeTo = Exclude<SubscribeTo, RegExp | { readonly regex: string }>

type Typed<K, V> = Topic<K, V, never, never> | ShareSubscribeTo

const POLL_TIMEOUT_MS = 1000
const LEAVE_FAILED =
  'The coordinator could not be notified that this member left, and may not have its last acknowledgements'

export class ShareConsumer<K = Buffer, V = Buffer> extends MeasuredClient implements AsyncDisposable {
  readonly #cluster: Cluster
  readonly #metrics: PollMetrics
  readonly #settings: ShareConsumerSettings
  readonly #deserializers: TopicDeserializers<K, V>
  readonly #wait: PollWait
  readonly #membership: ShareMembership
  readonly #subscriber: Subscriber
  readonly #fetcher: ShareFetcher
  readonly #isImplicit: boolean
  #callback: AcknowledgementCommitCallback | undefined
  #isPolling = false
  #pollCount = 0
  #unwatchPolled: (() => void) | undefined
  #work: Work | undefined
  readonly #groupId: string
  readonly #deadLetters: (() => DeadLetterSender) | undefined
  readonly #createReader: ShareConsumerInit['createReader']
  readonly #pollTimer: PollTimer
  readonly #closing: CloseCoordinator
  /** The record that the loop of `stream` is handling. */
  #loopRecord: (TopicPartition & { readonly offset: number }) | undefined
  #closed: Promise<void> | undefined
  readonly #slot = new ReaderSlot({ isPolling: () => this.#isPolling, isClosed: () => this.#closed !== undefined })

  constructor({ cluster, settings, given, decompressedBytesMax, deadLetters, createReader }: ShareConsumerInit) {
    super(cluster)
    this.#cluster = cluster
    this.#metrics = shareMetrics(cluster)
    this.#settings = settings
    const groupId = settings['group.id']
    if (groupId === null || groupId === '') throw invalidConfig('A share consumer needs a group.id')
    this.#groupId = groupId
    this.#deadLetters = deadLetters
    this.#createReader = createReader
    this.#closing = new CloseCoordinator(cluster, settings['max.poll.interval.ms'])
    this.#deserializers = new TopicDeserializers(settings)
    this.#isImplicit = settings['share.acknowledgement.mode'].toLowerCase() === 'implicit'
    this.#wait = new PollWait(cluster.world)
    this.#pollTimer = new PollTimer(cluster.world, settings['max.poll.interval.ms'], () => this.#onPollTimeout())
    const onError = (error: KafkaError): void => this.#wait.fail(nameReadPermission(error, groupId))
    this.#membership = new ShareMembership({
      cluster,
      groupId,
      rackId: settings['client.rack'],
      isWorker: () => this.#isStreaming,
      onAssignment: (assigned) => this.#fetcher.assign(assigned),
      onError
    })
    this.#fetcher = new ShareFetcher({
      cluster,
      groupId,
      memberId: this.#membership.memberId,
      minBytes: settings['fetch.min.bytes'],
      maxBytes: settings['fetch.max.bytes'],
      maxWaitMs: settings['fetch.max.wait.ms'],
      maxRecords: settings['max.poll.records'],
      isRecordLimit: settings['share.acquire.mode'].toLowerCase() === 'record_limit',
      checksCrc: settings['check.crcs'],
      decompressedBytesMax,
      onAck: (partition, offset) => this.#onAck(partition, offset),
      wake: () => this.#wait.wake(),
      refresh: (topic) => this.#subscriber.refresh(topic),
      onAcknowledged: (partition, offsets, error) => this.#onAcknowledged(partition, offsets, error),
      onError
    })
    this.#subscriber = new Subscriber({
      cluster,
      allowsCreation: given.has('allow.auto.create.topics') && settings['allow.auto.create.topics'],
      excludesInternal: settings['exclude.internal.topics'],
      metadataMaxAgeMs: settings['metadata.max.age.ms'],
      assignedTopics: () => this.#assignedTopics(),
      onSubscription: ({ topics }) => this.#membership.subscribe(topics),
      onMetadata: () => this.#fetcher.onChange(),
      onError
    })
    cluster.work.warnAfterMs = settings['max.poll.interval.ms']
    cluster.topicHolder = () => this.#subscriber.holder()
  }

  /** Subscribes to topics by name or by typed topic, and replaces any previous subscription. */
  subscribe(to: ShareSubscribeTo | readonly Topic<K, V, never, never>[]): void {
    this.#ensureOpen()
    const { retries } = this.#deserializers
    const assignedTopics = this.#assignedTopics()
    this.#subscriber.subscribe(to as SubscribeTo, retries && ((names) => retries.expand(names)))
    this.#deserializers.subscribe(to, assignedTopics)
    this.#pollTimer.restart()
    this.#wait.wake()
  }

  /** Returns the names of the subscribed topics. */
  subscription(): string[] {
    return [...this.#subscriber.topics]
  }

  /** Sends acknowledgements, releases all other records, and leaves the group. */
  async unsubscribe({ timeoutMs = SHUTDOWN_TIMEOUT_MS, signal }: CallOptions = {}): Promise<void> {
    this.#ensureOpen()
    const shutdown = new ShutdownDeadline(this.#cluster, 'Leaving the group', readDuration('timeoutMs', timeoutMs))
    const work = this.#work
    const left =
      work === undefined
        ? this.#unsubscribe(shutdown)
        : this.#settle(work, shutdown).then(() => this.#unsubscribe(shutdown))
    await unlessAborted(left, signal).finally(() => shutdown.done(LEAVE_FAILED))
  }

  async #unsubscribe({ signal, leftMs: timeoutMs }: ShutdownDeadline): Promise<void> {
    const isSubscribed = this.#subscriber.isAutomatic
    this.#pollTimer.cancel()
    this.#unwatchPolled?.()
    this.#unwatchPolled = undefined
    this.#subscriber.unsubscribe()
    this.#releaseAll()
    await this.#flush('Committing acknowledgements', { timeoutMs, signal }).finally(
      // A caller that cancelled its wait may have subscribed again.
      () => isSubscribed && !this.#subscriber.isAutomatic && this.#membership.leave({ signal })
    )
    this.#wait.wake()
  }

  /**
   * Returns buffered records, or waits up to `timeoutMs` for the first to arrive. `max.poll.records` is a strict limit
   * only with `share.acquire.mode=record_limit`. Otherwise, the batch that exceeds it is delivered in full. With
   * explicit acknowledgement, it throws ILLEGAL_STATE if any record of the previous poll is unacknowledged, and it
   * returns renewed records again.
   */
  async poll(options: PollOptions | DurationInput = {}): Promise<ConsumerRecords<K, V>> {
    const { timeoutMs = POLL_TIMEOUT_MS, signal } = options as InMs<PollOptions>
    this.#requireReadable()
    this.#slot.requireFree()
    this.#isPolling = true
    this.#pollCount++
    this.#unwatchPolled ??= this.#cluster.work.watch(() => this.#listPolled())
    try {
      this.#settleLast()
      this.#fetcher.workerSinceMs = undefined
      return await this.#take(timeoutMs, signal)
    } finally {
      this.#isPolling = false
    }
  }

  /**
   * Acknowledges a record as `accept` (the default), `release`, `reject` or `renew`. Use it with
   * `share.acknowledgement.mode=explicit`, or in a `stream`. The acknowledgement is sent with the next poll or commit,
   * and fails with INVALID_RECORD_STATE if the lock has expired.
   */
  acknowledge(record: TopicPartition & { readonly offset: number }, type: Acknowledgement = 'accept'): void {
    const { topic, partition, offset } = record
    const key = partitionKey(topic, partition)
    const delivery = this.#work?.worker.deliveries.findByTopicName(record)
    const holder = [...this.#fetcher.partitions()].find((each) => each.key === key && each.holds(offset))
    if (delivery !== undefined) this.#acknowledgeJob(delivery, type)
    else if (holder !== undefined) this.#acknowledge(holder, offset, type)
    else throw illegalState(`The record ${key} at offset ${offset} is not held by this consumer`)
  }

  /**
   * Sends the pending acknowledgements, and waits for the responses. Resolves to a map from each partition (`orders-0`)
   * to its error, or to undefined on success.
   */
  commitSync(options: CallOptions = {}): Promise<Map<string, KafkaError | undefined>> {
    this.#ensureOpen()
    this.#acceptImplicitly()
    // Acknowledgements can still be sent after the caller has stopped waiting.
    return this.#flush('Committing acknowledgements', options).catch((error) => failWrite(error, true, options.signal))
  }

  /**
   * Sends the pending acknowledgements without waiting. The `setAcknowledgementCommitCallback` callback receives the
   * result.
   */
  commitAsync(): void {
    this.#ensureOpen()
    this.#acceptImplicitly()
    void this.#fetcher.flush(this.#deadline(this.#cluster.apiTimeoutMs))
  }

  /**
   * Sets a callback that is called for each partition when the broker responds to acknowledgements. If it throws, the
   * next poll throws that error.
   */
  setAcknowledgementCommitCallback(callback: AcknowledgementCommitCallback | undefined): void {
    this.#callback = callback
  }

  /** How long a record stays locked for its consumer, in ms. Undefined until a broker has reported it. */
  get acquisitionLockTimeoutMs(): number | undefined {
    return this.#fetcher.acquisitionLockTimeoutMs
  }

  /**
   * Returns an async iterator of records, and renews their locks. Call `record.ack()` or `acknowledge` before you
   * request the next record, or the loop throws. A reader that reads ahead, such as `pipeline`, needs `ack: 'manual'`.
   * Exiting the loop releases the records that were not accepted, and leaves the group if this call made the subscription.
   */
  stream<SK = K, SV = V>(
    to?: Typed<SK, SV>,
    options: ShareStreamOptions = {}
  ): AsyncGenerator<ConsumerRecord<SK, SV>, void, undefined> {
    if (to !== undefined) {
      this.#ensureOpen()
      this.#requireNoWork()
      this.#slot.requireFree()
      this.subscribe(to as ShareSubscribeTo)
    }
    const records = interruptible((exited) => this.#iterate(options, to !== undefined, exited))
    return records as unknown as AsyncGenerator<ConsumerRecord<SK, SV>, void, undefined>
  }

  /**
   * Calls `handler` for each record until the signal aborts. Renews the locks of slow records, and retries failed
   * records.
   */
  async run<SK = K, SV = V>(
    to: Typed<SK, SV> | undefined,
    handler: ShareHandler<NoInfer<SK>, NoInfer<SV>>,
    options: ShareRunOptions<SK, SV> = {}
  ): Promise<void> {
    const untyped = options as WorkerRunOptions
    checkRunOptions(untyped)
    this.#ensureOpen()
    this.#requireNoWork()

    const start = async (retries: RetryTopicsRun): Promise<void> => {
      if (isRetryTopics(options.retry)) {
        const isStopped = () => this.#closed !== undefined || options.signal?.aborted
        await checkRetryTopics(this.#cluster, this.#groupId, untyped).catch((error) => {
          if (!isStopped()) throw error
        })
        if (isStopped()) return
      }

      this.#requireAcknowledged()
      this.#deserializers.retries = retries
      try {
        if (to !== undefined) this.subscribe(to as ShareSubscribeTo)
        const running = this.#run(handler as ShareHandler<unknown, unknown>, untyped, retries, to !== undefined)

        // Only a queue passes this option. It uses no retry topics, so there are none to look for.
        if (QUEUE_STORE in options) return await running
        await withFormerRetryTopics(running, {
          cluster: this.#cluster,
          subscriber: this.#subscriber,
          retries,
          listGroupOffsets: (signal) => this.#listUnfinished(signal)
        })
      } finally {
        this.#deserializers.retries = undefined
      }
    }
    const topics = to as SubscribeTo | undefined
    const setup = { ...options, allowsCreation: this.#settings['allow.auto.create.topics'] }
    await this.#slot.hold(() => withRetryTopics(this.#cluster, this.#groupId, topics, setup, start))
  }

  /** Makes a waiting poll, or the next one, throw WAKEUP. Can be called at any time. */
  wakeup(): void {
    this.#wait.wakeup()
  }

  /**
   * Sends the pending acknowledgements, releases all other records, leaves the group, and closes the connections. Safe
   * to call more than once.
   */
  close(options: CallOptions = {}): Promise<void> {
    this.#closed ??= this.#close(options)
    this.#wait.wake()
    return this.#closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  // ---- runs and streams

  /** True while a run or stream controls the acknowledgements. */
  get #isStreaming(): boolean {
    return this.#work !== undefined
  }

  async #run(
    handler: ShareHandler<unknown, unknown>,
    options: WorkerRunOptions,
    retries: RetryTopicsRun | undefined,
    ownsSubscription: boolean
  ): Promise<void> {
    const { endTimeoutMs: givenEndMs } = withDurations('run()', options)
    const endTimeoutMs = givenEndMs ?? SHUTDOWN_TIMEOUT_MS
    const closing = this.#closing
    const store = this.#createStore(options, retries)
    const runner = new HandlerRunner({ cluster: this.#cluster, closing, handler, options, store })
    const work = this.#beginWork(runner, store, options)
    const { worker } = work
    closing.runTimeoutMs = givenEndMs

    await worker.drain.stopped
    const deadlineMs = this.#deadline(endTimeoutMs)
    const workMs = workBudgetMs(endTimeoutMs)
    if (this.#closed === undefined) worker.drain.setDeadline(workMs)
    const isInTime = await closing.awaitHandlers(worker.drain.drained, workMs)
    if (!isInTime && worker.hasOverdueHandlers && this.#closed === undefined) {
      worker.fail(timedOut('Ending handlers that still run', workMs))
    }

    closing.runTimeoutMs = undefined
    await this.#endWork(work, ownsSubscription, Math.max(0, deadlineMs - this.#now()))
  }

  async *#iterate(
    options: ShareStreamOptions,
    ownsSubscription: boolean,
    exited: Promise<void>
  ): AsyncGenerator<ConsumerRecord<K, V>, void, undefined> {
    if (this.#closed !== undefined) return
    this.#requireNoWork()
    this.#slot.requireFree()

    const runner = new StreamRunner({
      world: this.#cluster.world,
      ackMode: resolveAckMode(options.ack, { commitsAutomatically: true }),
      unacknowledgedMax: this.#settings['max.poll.records']
    })
    const work = this.#beginWork(runner, this.#createStore({}, undefined), options)
    const { worker } = work
    void worker.drain.stopped.then(() => runner.stop())
    void exited.then(() => worker.stop())

    try {
      for (let record = await runner.next(); record !== undefined; record = await runner.next()) {
        this.#loopRecord = record
        this.#closing.onLoopRecord('received')
        yield record as ConsumerRecord<K, V>
      }
    } finally {
      this.#loopRecord = undefined
      worker.stop()
      runner.leave()
      await worker.drain.drained
      await this.#endWork(work, ownsSubscription, SHUTDOWN_TIMEOUT_MS)
    }
  }

  #createStore(options: WorkerRunOptions, retries: RetryTopicsRun | undefined): JobStore {
    const createSender = this.#deadLetters
    return new JobStore({ cluster: this.#cluster, groupId: this.#groupId, options, retries, createSender })
  }

  #beginWork(runner: JobRunner, store: JobStore, { signal, [QUEUE_STORE]: queue }: WorkerRunOptions): Work {
    this.#requireReadable()
    this.#requireAcknowledged()

    const isRecordLimit = this.#settings['share.acquire.mode'].toLowerCase() === 'record_limit'
    const parking = this.#createParkingLot()
    const worker = new ShareWorker({
      cluster: this.#cluster,
      closing: this.#closing,
      groupId: this.#groupId,
      fetcher: this.#fetcher,
      runner,
      store,
      parking,
      isQueue: queue !== undefined,
      prefetchMax: isRecordLimit ? 0 : this.#settings['max.poll.records'] - 1,
      takeAcquired: () => this.#takeAcquired(parking)
    })

    const onAbort = (): void => worker.stop(signal?.reason)
    if (signal?.aborted) onAbort()
    else signal?.addEventListener('abort', onAbort, { once: true })

    this.#work = {
      worker,
      isStream: runner instanceof StreamRunner,
      unlink: () => signal?.removeEventListener('abort', onAbort)
    }
    this.#fetcher.workerSinceMs = this.#cluster.world.clock.now()
    this.#wait.onWake(() => worker.wake())
    this.#pollTimer.restart()
    this.#membership.start()
    return this.#work
  }

  #createParkingLot(): ParkingLot | undefined {
    const createSender = this.#deadLetters
    const createReader = this.#createReader
    if (createSender === undefined || createReader === undefined) return undefined

    return new ParkingLot({
      cluster: this.#cluster,
      groupId: this.#groupId,
      memberId: this.#membership.memberId,
      topics: () => this.subscription(),
      getDeserializers: this.#deserializers.find,
      createSender,
      createReader,
      onAck: (id, offset) => this.#acknowledgeJob(this.#work?.worker.deliveries.find(id, offset), 'accept'),
      wake: () => this.#wait.wake()
    })
  }

  #takeAcquired(parking: ParkingLot | undefined): Acquired[] | undefined {
    const claimed = parking?.takeClaimed()
    if (claimed !== undefined) {
      const { record } = claimed
      const taken = { state: new PartitionState(record.topic, record.partition), from: 0, to: 1 }
      return [{ ...claimed, inheritedAttempts: 0, loading: this.#loadSchemas([record], taken) }]
    }

    const arrived = this.#fetcher.takeArrived(this.#deserializers.find)
    if (arrived === undefined) {
      this.#metrics.polled()
      this.#wait.throwPending()
      return undefined
    }

    const { acquired, records, taken } = arrived
    const loading = this.#loadSchemas(records, taken)
    return records.map((record) => ({
      record,
      lock: new BrokerLock(acquired.partition, record),
      inheritedAttempts: acquired.readAttempts(record.offset),
      loading
    }))
  }

  #loadSchemas(records: readonly AnyRecord[], taken: RecordRange): Promise<unknown> | undefined {
    const loading = preloadDeserializers(records, [taken], this.#deserializers.find)
    this.#metrics.recordDelivered(records.length)
    return loading && endsWithin(this.#cluster.world, loading, this.#cluster.requestTimeoutMs)
  }

  /** Cleans up a run or stream whose worker has stopped, and throws the error that stopped it, if any. */
  async #endWork(work: Work, ownsSubscription: boolean, timeoutMs: number): Promise<void> {
    const shutdown = new ShutdownDeadline(this.#cluster, 'Ending the run', timeoutMs)
    try {
      if (this.#closed === undefined) await this.#settle(work, shutdown)

      if (this.#closed !== undefined) await this.#closed
      else if (ownsSubscription) await this.#unsubscribe(shutdown)
      else {
        this.#releaseAll()
        await this.#flush('Committing acknowledgements', { timeoutMs: shutdown.leftMs, signal: shutdown.signal })
      }
    } catch (error) {
      if (!shutdown.signal.aborted) work.worker.fail(error)
    }

    shutdown.done(this.#closed === undefined ? LEAVE_FAILED : undefined)
    this.#wait.onWake(undefined)
    this.#work = undefined
    if (work.worker.drain.failure !== undefined) throw work.worker.drain.failure.error
  }

  /** Shuts down the worker without waiting for its handlers, and releases or copies its unfinished jobs. Idempotent. */
  #settle(work: Work, shutdown: ShutdownDeadline): Promise<void> {
    const settle = async (): Promise<void> => {
      work.unlink()
      await work.worker.exit(shutdown.signal)

      // The acknowledgement of a job waits for the response to its renewal.
      const isRenewing = [...this.#fetcher.partitions()].some((partition) => partition.isRenewing)
      if (isRenewing) await unlessAborted(this.#fetcher.flush(this.#deadline(shutdown.leftMs)), shutdown.signal)
    }

    work.settled ??= settle().catch((error) => {
      if (!shutdown.signal.aborted) this.#log('The worker did not end cleanly', error)
    })
    return work.settled
  }

  // ---- internals

  #listUnfinished(signal: AbortSignal) {
    const own = this.#subscriber.listOwn()
    const isSkipped = (topic: string) => own.has(topic)
    return listUnfinished(
      { cluster: this.#cluster, groupId: this.#groupId, createReader: this.#createReader, isSkipped },
      signal
    )
  }

  /** Lists the partitions whose records from the last poll are not acknowledged yet. */
  *#listPolled() {
    if (this.#isStreaming || this.#isPolling) return
    for (const { heldCount, location } of this.#fetcher.partitions()) {
      const { topic, partition } = location
      if (heldCount > 0) yield { kind: 'polled records', topic, partition, attempt: this.#pollCount }
    }
  }

  #assignedTopics(): string[] {
    return this.#fetcher.assigned.flatMap(({ topicId }) => this.#cluster.topicName(topicId) ?? [])
  }

  async #take(timeoutMs: number, signal: AbortSignal | undefined): Promise<ConsumerRecords<K, V>> {
    const deadlineMs = this.#deadline(timeoutMs)
    const responseMs = this.#deadline(this.#cluster.apiTimeoutMs)
    this.#metrics.polled()
    this.#pollTimer.restart()
    this.#membership.start()
    const { turnBudget } = this.#cluster.world
    try {
      if (turnBudget?.isSpent()) await turnBudget.nextSlice()
      for (;;) {
        signal?.throwIfAborted()
        const records: ConsumerRecord<K, V>[] = []
        if (this.#closed !== undefined) return new ConsumerRecords(records, [])
        this.#wait.throwPending()
        const taken = this.#collect(records)
        if (taken.length > 0) {
          this.#metrics.recordDelivered(records.length)
          this.#fetcher.stopFetching()
          void this.#fetcher.flush(responseMs)
          const loading = preloadDeserializers(records, taken, this.#deserializers.find)
          const isClosed = (): boolean => this.#closed !== undefined || !this.#subscriber.isAutomatic
          const { requestTimeoutMs: waitMs } = this.#cluster
          if (loading !== undefined)
            await untilLoaded(loading, {
              world: this.#cluster.world,
              wait: this.#wait,
              timeoutMs: waitMs,
              signal,
              isClosed
            })
          return loading !== undefined && isClosed() ? new ConsumerRecords([], []) : new ConsumerRecords(records, taken)
        }
        this.#fetcher.startFetching(responseMs)
        const leftMs = deadlineMs - this.#now()
        if (leftMs <= 0) return new ConsumerRecords(records, taken)
        await this.#wait.changed(leftMs, signal)
      }
    } finally {
      this.#fetcher.stopFetching()
    }
  }

  #collect(records: ConsumerRecord<K, V>[]): RecordRange[] {
    const renewed = this.#fetcher.takeRenewed(records)
    if (renewed.length > 0) return renewed
    return this.#fetcher.collect(this.#deserializers.find, records)
  }

  #requireNoWork(): void {
    if (this.#isStreaming) throw illegalState('Another stream or run of this consumer is running')
  }

  #requireReadable(): void {
    this.#ensureOpen()
    if (this.#isPolling) throw busyError()
    if (!this.#subscriber.isAutomatic) throw illegalState('Nothing to read: subscribe to topics first')
  }

  #settleLast(): void {
    if (this.#isStreaming) throw illegalState('A stream or run of this consumer is running')
    if (this.#isImplicit) this.#acknowledgeAll('accept')
    else this.#requireAcknowledged()
  }

  /** The records of a poll that is still running have not been delivered. */
  #acceptImplicitly(): void {
    if (this.#isImplicit && !this.#isStreaming && !this.#isPolling) this.#acknowledgeAll('accept')
  }

  #acknowledgeAll(type: Acknowledgement): void {
    for (const partition of this.#fetcher.partitions()) partition.acknowledgeAll(type)
  }

  #requireAcknowledged(): void {
    for (const { heldCount, key } of this.#fetcher.partitions()) {
      if (heldCount > 0) {
        throw illegalState(
          `${heldCount} records of ${key} are not acknowledged: acknowledge each record before the next poll`
        )
      }
    }
  }

  /** A sink may still write a record after its stream has ended and released it. That `ack()` has no effect. */
  #onAck(partition: SharePartition, offset: number): void {
    const hasWorkEnded = !this.#isStreaming && this.#fetcher.workerSinceMs !== undefined
    if (!hasWorkEnded) this.#acknowledge(partition, offset, 'accept')
  }

  #acknowledge(partition: SharePartition, offset: number, type: Acknowledgement): void {
    if (this.#isImplicit && !this.#isStreaming)
      throw illegalState(
        'Acknowledgement is implicit here: set share.acknowledgement.mode to explicit, or use stream or run'
      )

    if (this.#work === undefined) partition.acknowledge(offset, type)
    else this.#acknowledgeJob(this.#work.worker.deliveries.find(partition.id, offset), type)
  }

  #acknowledgeJob(delivery: Delivery | undefined, type: Acknowledgement): void {
    // A worker renews its locks by itself.
    if (delivery === undefined || type === 'renew') return
    this.#work?.worker.acknowledge(delivery, type)

    const { topic, partition, offset } = delivery.record
    const current = this.#loopRecord
    const isCurrent = current?.offset === offset && current.topic === topic && current.partition === partition
    if (isCurrent) this.#closing.onLoopRecord('acknowledged')
  }

  /** Releases delivered and buffered records for other members. */
  #releaseAll(): void {
    this.#acceptImplicitly()
    this.#acknowledgeAll('release')
    this.#fetcher.release()
  }

  #onAcknowledged(partition: SharePartition, offsets: readonly number[], error: KafkaError | undefined): void {
    const { topic, partition: index } = partition.location
    const failed =
      error === undefined ? 0 : (this.#work?.worker.recoverAcknowledgements(partition, offsets) ?? offsets.length)
    if (failed > 0 && this.#callback === undefined) {
      this.#log(`${failed} acknowledgements of ${partition.key} failed: the records will be delivered again`, error)
    }
    try {
      const result: unknown = this.#callback?.({ topic, partition: index, offsets }, error)
      if (result instanceof Promise) result.catch((thrown) => this.#log('The acknowledgement callback failed', thrown))
    } catch (thrown) {
      this.#wait.fail(toKafkaError(thrown))
    }
  }

  #flush(
    what: string,
    { timeoutMs = this.#cluster.apiTimeoutMs, signal }: CallOptions
  ): Promise<Map<string, KafkaError | undefined>> {
    const responses = this.#fetcher.flush(this.#deadline(readDuration('timeoutMs', timeoutMs)))
    return this.#cluster.retry(what, { timeoutMs, signal }, (own) => unlessAborted(responses, own))
  }

  /** Enforces `max.poll.interval.ms`: a consumer that stops polling leaves the group. */
  #onPollTimeout(): void {
    if (this.#isPolling || this.#isStreaming) return void this.#pollTimer.restart()
    const intervalMs = this.#settings['max.poll.interval.ms']
    this.#log(`No poll for max.poll.interval.ms (${intervalMs} ms): leaving the group until the next one`)
    this.#membership
      .leave({ timeoutMs: 5000 })
      .catch((error) => this.#log('The coordinator could not be notified that this member left', error))
  }

  async #close(options: CallOptions): Promise<void> {
    const { timeoutMs, signal } = withDurations('close()', options)
    const shutdown = this.#closing.begin('Closing the share consumer', timeoutMs)
    this.#acceptImplicitly()
    this.#pollTimer.cancel()
    this.#work?.worker.stop()
    try {
      await unlessAborted(this.#end(shutdown), signal)
    } catch (error) {
      if (signal?.aborted) shutdown.abort(error)
      if (!shutdown.signal.aborted) this.#log('The consumer did not close cleanly', error)
    }
    shutdown.done(LEAVE_FAILED)
    this.#subscriber.close()
    this.#cluster.close({ isOverdue: shutdown.signal.aborted })
  }

  async #end(shutdown: ShutdownDeadline): Promise<void> {
    const work = this.#work
    if (work !== undefined) {
      const workMs = work.isStream ? this.#closing.loopMs(shutdown.workMs) : shutdown.workMs
      work.worker.drain.setDeadline(workMs)
      await endsWithin(this.#cluster.world, work.worker.drain.drained, workMs)
      await this.#settle(work, shutdown)
    }

    // Leaving also stops the heartbeats, so it must happen even if no broker responds.
    await unlessAborted(this.#fetcher.close(shutdown.leftMs), shutdown.signal).finally(() =>
      this.#membership.leave({ signal: shutdown.signal })
    )
  }

  #ensureOpen(): void {
    if (this.#closed !== undefined) throw closedError()
  }

  #deadline(timeoutMs: number): number {
    return this.#now() + timeoutMs
  }

  #now(): number {
    return this.#cluster.world.clock.monotonicMs()
  }

  #log(message: string, error?: unknown): void {
    this.#cluster.world.logger.log('WARN', LOGGER, message, error)
  }
}
