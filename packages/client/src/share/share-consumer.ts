// The share consumer (KIP-932). The members of a group share the records of a topic: each record is locked for one of them and
// acknowledged by itself. It is accepted, released to be delivered again, rejected, or its lock is renewed.
//
// As in the consumer, everything runs in one event loop, records are delivered inside `poll` (stream and run also poll), and there is one
// poll at a time. With implicit acknowledgement the next poll, a commit or close accepts the records of the last poll.
import type { ShareConsumerSettings } from '@odradek/config'
import type { PollMetrics } from '../consumer/consumer-metrics.ts'
import { ConsumerRecords, type Taken } from '../consumer/consumer-records.ts'
import { checkDeserializer, Turn, topicTypes } from '../consumer/engine.ts'
import type { Deserializers } from '../consumer/fetched-records.ts'
import { PollTimer } from '../consumer/poll-timer.ts'
import { PollWait } from '../consumer/poll-wait.ts'
import type { ConsumerRecord } from '../consumer/record.ts'
import { Subscriber, type SubscribeTo } from '../consumer/subscriber.ts'
import type { PollOptions } from '../consumer/types.ts'
import { untilLoaded, warmUp } from '../consumer/warm-up.ts'
import { closedError, illegalState, type KafkaError, toKafkaError } from '../errors.ts'
import { MeasuredClient } from '../metrics/measured-client.ts'
import type { Cluster } from '../network/cluster.ts'
import { END_TIMEOUT_MS, Ending, workBudgetMs } from '../network/ending.ts'
import { endsWithin, linked, unlessAborted } from '../network/retry.ts'
import { invalidConfig } from '../options.ts'
import type { Topic } from '../topic.ts'
import { type CallOptions, partitionKey, type TopicPartition } from '../types.ts'
import type { Acknowledgement } from './acknowledgements.ts'
import type { AcknowledgementCommitCallback, ShareHandler, ShareRunOptions, ShareStreamOptions } from './options.ts'
import { ShareFetcher } from './share-fetcher.ts'
import { ShareMembership } from './share-membership.ts'
import { shareMetrics } from './share-metrics.ts'
import type { SharePartition } from './share-partition.ts'
import { runShareHandlers } from './share-run.ts'

export interface ShareConsumerInit {
  readonly cluster: Cluster
  readonly settings: ShareConsumerSettings
  readonly decompressedBytesMax?: number
}

export type ShareSubscribeTo = Exclude<SubscribeTo, RegExp | { readonly regex: string }>

type Typed<K, V> = Topic<K, V, never, never> | ShareSubscribeTo

const POLL_TIMEOUT_MS = 1000
const STREAM_POLL_MS = 60_000
/** How long close waits until a loop has finished its current record. */
const LOOP_MS = 3_000
const OWN_WORK_MS = 100
const LEFT_ALONE =
  'The coordinator could not be notified that this member left, and may not have its last acknowledgements'

export class ShareConsumer<K = Buffer, V = Buffer> extends MeasuredClient implements AsyncDisposable {
  readonly #cluster: Cluster
  readonly #metrics: PollMetrics
  readonly #settings: ShareConsumerSettings
  readonly #defaults: Deserializers<K, V>
  readonly #topics = new Map<string, Deserializers<K, V>>()
  readonly #wait: PollWait
  readonly #membership: ShareMembership
  readonly #subscriber: Subscriber
  readonly #fetcher: ShareFetcher
  readonly #isImplicit: boolean
  #callback: AcknowledgementCommitCallback | undefined
  #isPolling = false
  /** A stream or run decides about acknowledgements. */
  #isStreaming = false
  readonly #pollTimer: PollTimer
  /** Aborts with `close`. */
  readonly #closing = new AbortController()
  /** Settles when the current stream or run has finished its work. */
  #working: Promise<void> = Promise.resolve()
  /** How long `close` waits for `#working`. */
  #workMsMax = 0
  readonly #gave: Turn
  #closed: Promise<void> | undefined

  constructor({ cluster, settings, decompressedBytesMax }: ShareConsumerInit) {
    super(cluster)
    this.#cluster = cluster
    this.#metrics = shareMetrics(cluster)
    this.#settings = settings
    const groupId = settings['group.id']
    if (groupId === null || groupId === '') throw invalidConfig('A share consumer needs a group.id')
    this.#defaults = {
      key: checkDeserializer<K>('key.deserializer', settings['key.deserializer']),
      value: checkDeserializer<V>('value.deserializer', settings['value.deserializer'])
    }
    this.#isImplicit = settings['share.acknowledgement.mode'].toLowerCase() === 'implicit'
    this.#wait = new PollWait(cluster.world)
    this.#pollTimer = new PollTimer(cluster.world, settings['max.poll.interval.ms'], () => this.#onPollTimeout())
    this.#gave = new Turn(cluster.world)
    const onError = (error: KafkaError): void => this.#wait.fail(error)
    this.#membership = new ShareMembership({
      cluster,
      groupId,
      rackId: settings['client.rack'],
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
      onAck: (partition, offset) => this.#acknowledge(partition, offset, 'accept'),
      wake: () => this.#wait.wake(),
      refresh: (topic) => this.#subscriber.refresh(topic),
      onAcknowledged: (partition, offsets, error) => this.#onAcknowledged(partition, offsets, error),
      onError
    })
    this.#subscriber = new Subscriber({
      cluster,
      allowsCreation: settings['allow.auto.create.topics'],
      excludesInternal: settings['exclude.internal.topics'],
      metadataMaxAgeMs: settings['metadata.max.age.ms'],
      assignedTopics: () => this.#fetcher.assigned.flatMap(({ topicId }) => cluster.topicName(topicId) ?? []),
      onSubscription: ({ topics }) => this.#membership.subscribe(topics),
      onMetadata: () => this.#fetcher.pump(),
      onError
    })
    cluster.topicHolder = () => this.#subscriber.holder()
  }

  /** Subscribes by name or by typed topic. Replaces an earlier subscription. */
  subscribe(to: ShareSubscribeTo | readonly Topic<K, V, never, never>[]): void {
    this.#ensureOpen()
    const assigned = new Set(this.#fetcher.assigned.map(({ topicId }) => this.#cluster.topicName(topicId)))
    for (const name of this.#topics.keys()) if (!assigned.has(name)) this.#topics.delete(name)
    for (const [name, types] of topicTypes<K, V>(to)) this.#topics.set(name, types)
    this.#subscriber.subscribe(to as SubscribeTo)
    this.#pollTimer.restart()
    this.#wait.wake()
  }

  /** The subscribed topics. */
  subscription(): string[] {
    return [...this.#subscriber.topics]
  }

  /** Sends acknowledgements, releases all other records, and leaves the group. */
  async unsubscribe({ timeoutMs = END_TIMEOUT_MS, signal }: CallOptions = {}): Promise<void> {
    this.#ensureOpen()
    const ending = new Ending(this.#cluster, 'Leaving the group', timeoutMs)
    await unlessAborted(this.#unsubscribe(ending), signal).finally(() => ending.done(LEFT_ALONE))
  }

  async #unsubscribe({ signal, leftMs: timeoutMs }: Ending): Promise<void> {
    const isSubscribed = this.#subscriber.isAutomatic
    this.#pollTimer.cancel()
    this.#subscriber.unsubscribe()
    this.#giveBack()
    await this.#flush('Committing acknowledgements', { timeoutMs, signal }).finally(
      () => isSubscribed && this.#membership.leave({ signal })
    )
    this.#wait.wake()
  }

  /**
   * Returns available records, or the first ones that arrive within `timeoutMs`. max.poll.records is a strict limit with
   * share.acquire.mode=record_limit; otherwise the batch that exceeds it is delivered completely. Explicit acknowledgement: throws
   * ILLEGAL_STATE while records of the last poll are not acknowledged; renewed records are delivered again.
   */
  async poll(options: PollOptions | number = {}): Promise<ConsumerRecords<K, V>> {
    const { timeoutMs = POLL_TIMEOUT_MS, signal } = typeof options === 'number' ? { timeoutMs: options } : options
    this.#enter()
    try {
      this.#settleLast()
      return await this.#take(timeoutMs, signal)
    } finally {
      this.#isPolling = false
    }
  }

  /**
   * For share.acknowledgement.mode=explicit, and for streams. Sent with the next poll or commit. The type is `accept`, `release`, `reject`
   * or `renew`. After the lock has expired it fails with INVALID_RECORD_STATE.
   */
  acknowledge(record: TopicPartition & { readonly offset: number }, type: Acknowledgement = 'accept'): void {
    const { topic, partition, offset } = record
    const key = partitionKey(topic, partition)
    for (const each of this.#fetcher.partitions()) {
      if (each.key === key && each.holds(offset)) {
        this.#acknowledge(each, offset, type)
        return
      }
    }
    throw illegalState(`The record ${key} at offset ${offset} is not held by this consumer`)
  }

  /** Sends acknowledgements and waits for the responses. Keys have Kafka's format for partitions; undefined means success. */
  commitSync(options: CallOptions = {}): Promise<Map<string, KafkaError | undefined>> {
    this.#ensureOpen()
    this.#acceptImplicitly()
    return this.#flush('Committing acknowledgements', options)
  }

  /** Sends acknowledgements; the callback of setAcknowledgementCommitCallback gets the result. */
  commitAsync(): void {
    this.#ensureOpen()
    this.#acceptImplicitly()
    void this.#fetcher.flush(this.#deadline(this.#cluster.apiTimeoutMs))
  }

  /** Called for each partition after the broker's response. Its errors are thrown by the next poll. */
  setAcknowledgementCommitCallback(callback: AcknowledgementCommitCallback | undefined): void {
    this.#callback = callback
  }

  /** How long a record stays locked for its consumer, ms; undefined before the first response of a broker. */
  get acquisitionLockTimeoutMs(): number | undefined {
    return this.#fetcher.acquisitionLockTimeoutMs
  }

  /**
   * Returns records one by one. Ending the loop releases records that were not accepted and, when the stream has subscribed, leaves the
   * group.
   */
  stream<SK = K, SV = V>(
    to?: Typed<SK, SV>,
    options: ShareStreamOptions = {}
  ): AsyncGenerator<ConsumerRecord<SK, SV>, void, undefined> {
    if (to !== undefined) this.subscribe(to as ShareSubscribeTo)
    return this.#iterate(options, to !== undefined) as unknown as AsyncGenerator<
      ConsumerRecord<SK, SV>,
      void,
      undefined
    >
  }

  /** Calls `handler` for each record until the signal aborts, and renews the locks of slow ones. */
  async run<SK = K, SV = V>(
    to: Typed<SK, SV> | undefined,
    handler: ShareHandler<NoInfer<SK>, NoInfer<SV>>,
    options: ShareRunOptions<SK, SV> = {}
  ): Promise<void> {
    if (to !== undefined && !this.#isStreaming) this.subscribe(to as ShareSubscribeTo)
    const { endTimeoutMs = END_TIMEOUT_MS } = options
    const { signal, end } = this.#beginStream(options.signal, endTimeoutMs, Infinity)
    try {
      await runShareHandlers<SK, SV>(
        {
          world: this.#cluster.world,
          take: async () => (await this.#taking(signal)) as unknown as Iterable<ConsumerRecord<SK, SV>>,
          acknowledge: (record, type) => this.#acknowledgeIfHeld(record, type),
          lockTimeoutMs: () => this.acquisitionLockTimeoutMs,
          flush: () => void this.#fetcher.flush(this.#deadline(this.#cluster.apiTimeoutMs))
        },
        handler,
        { ...options, signal, endTimeoutMs: workBudgetMs(endTimeoutMs) }
      )
    } finally {
      await end(to !== undefined)
    }
  }

  /** Makes a waiting poll, or the next one, throw WAKEUP. Can be called at any time. */
  wakeup(): void {
    this.#wait.wakeup()
  }

  /** Sends the last acknowledgements, releases every other lock, leaves the group and closes the connections. Idempotent. */
  close(options: CallOptions = {}): Promise<void> {
    this.#closed ??= this.#close(options)
    this.#wait.wake()
    return this.#closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  // ---- internals

  async *#iterate(
    options: ShareStreamOptions,
    ownsSubscription: boolean
  ): AsyncGenerator<ConsumerRecord<K, V>, void, undefined> {
    const { signal, end } = this.#beginStream(options.signal, END_TIMEOUT_MS, LOOP_MS)
    try {
      while (!signal.aborted) {
        for (const record of await this.#taking(signal)) {
          if (signal.aborted) break
          this.#gave.mark()
          yield record
          if (options.ack !== 'manual') this.#acknowledgeIfHeld(record, 'accept')
        }
      }
    } catch (error) {
      if (!signal.aborted) throw error
    } finally {
      await end(ownsSubscription)
    }
  }

  /** The signal of the stream aborts with that of the options, and when the consumer is closed. `end` releases records that were not accepted. */
  #beginStream(given: AbortSignal | undefined, endTimeoutMs: number, workMsMax: number) {
    if (this.#isStreaming) throw illegalState('Another stream or run of this consumer is running')
    this.#isStreaming = true
    const { controller, unlink } = linked(given, this.#closing.signal)
    const { signal } = controller
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#working = promise
    this.#workMsMax = workMsMax
    let ending: Ending | undefined
    const onEnd = (): void => {
      ending ??= new Ending(this.#cluster, 'Ending the run', endTimeoutMs)
    }
    signal.addEventListener('abort', onEnd, { once: true })
    const end = async (ownsSubscription: boolean): Promise<void> => {
      onEnd()
      unlink()
      resolve()
      await this.#endStream(ownsSubscription, ending as Ending).finally(() => ending?.done(LEFT_ALONE))
    }
    return { signal, end }
  }

  async #endStream(ownsSubscription: boolean, ending: Ending): Promise<void> {
    try {
      if (this.#closed !== undefined) await this.#closed
      else if (ownsSubscription) await this.#unsubscribe(ending)
      else {
        this.#giveBack()
        await this.#flush('Committing acknowledgements', { timeoutMs: ending.leftMs, signal: ending.signal })
      }
    } catch (error) {
      if (!ending.signal.aborted) throw error
    } finally {
      this.#isStreaming = false
    }
  }

  async #taking(signal: AbortSignal): Promise<ConsumerRecords<K, V>> {
    this.#enter()
    try {
      this.#requireAcknowledged()
      return await this.#take(STREAM_POLL_MS, signal)
    } finally {
      this.#isPolling = false
    }
  }

  async #take(timeoutMs: number, signal: AbortSignal | undefined): Promise<ConsumerRecords<K, V>> {
    const deadlineMs = this.#deadline(timeoutMs)
    const responseMs = this.#deadline(this.#cluster.apiTimeoutMs)
    this.#metrics.polled()
    this.#pollTimer.restart()
    this.#membership.start()
    try {
      for (;;) {
        signal?.throwIfAborted()
        const records: ConsumerRecord<K, V>[] = []
        if (this.#closed !== undefined) return new ConsumerRecords(records, [])
        this.#wait.throwPending()
        const taken = this.#collect(records)
        if (taken.length > 0) {
          this.#metrics.handedOut(records.length)
          this.#fetcher.wantNot()
          void this.#fetcher.flush(responseMs)
          const loading = warmUp(records, taken, (topic) => this.#topics.get(topic) ?? this.#defaults)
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
        this.#fetcher.want(responseMs)
        const leftMs = deadlineMs - this.#now()
        if (leftMs <= 0) return new ConsumerRecords(records, taken)
        await this.#wait.changed(leftMs, signal)
      }
    } finally {
      this.#fetcher.wantNot()
    }
  }

  #collect(records: ConsumerRecord<K, V>[]): Taken[] {
    const renewed = this.#fetcher.takeRenewed(records)
    if (renewed.length > 0) return renewed
    return this.#fetcher.collect((topic) => this.#topics.get(topic) ?? this.#defaults, records)
  }

  #enter(): void {
    this.#ensureOpen()
    if (this.#isPolling) throw illegalState('Another poll (or stream, or run) of this consumer is running')
    if (!this.#subscriber.isAutomatic) throw illegalState('Nothing to read: subscribe to topics first')
    this.#isPolling = true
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
    for (const { heldCount, key } of this.#fetcher.partitions())
      if (heldCount > 0)
        throw illegalState(
          `${heldCount} records of ${key} are not acknowledged: acknowledge each record before the next poll`
        )
  }

  #acknowledge(partition: SharePartition, offset: number, type: Acknowledgement): void {
    if (this.#isImplicit && !this.#isStreaming)
      throw illegalState(
        'Acknowledgement is implicit here: set share.acknowledgement.mode to explicit, or use stream or run'
      )
    partition.acknowledge(offset, type)
  }

  /** False when the record's lock has expired, or when it was already acknowledged. */
  #acknowledgeIfHeld(
    { topic, partition, offset }: TopicPartition & { readonly offset: number },
    type: Acknowledgement
  ): boolean {
    const key = partitionKey(topic, partition)
    for (const each of this.#fetcher.partitions()) {
      if (each.key !== key || !each.holds(offset)) continue
      each.acknowledge(offset, type)
      return true
    }
    return false
  }

  /** Releases delivered and buffered records for other members. */
  #giveBack(): void {
    this.#acceptImplicitly()
    this.#acknowledgeAll('release')
    this.#fetcher.release()
  }

  #onAcknowledged(partition: SharePartition, offsets: readonly number[], error: KafkaError | undefined): void {
    const { topic, partition: index } = partition.location
    if (error !== undefined && this.#callback === undefined)
      this.#log(
        `${offsets.length} acknowledgements of ${partition.key} failed: the records will be delivered again`,
        error
      )
    try {
      this.#callback?.({ topic, partition: index, offsets }, error)
    } catch (thrown) {
      this.#wait.fail(toKafkaError(thrown))
    }
  }

  #flush(
    what: string,
    { timeoutMs = this.#cluster.apiTimeoutMs, signal }: CallOptions
  ): Promise<Map<string, KafkaError | undefined>> {
    const responses = this.#fetcher.flush(this.#deadline(timeoutMs))
    return this.#cluster.retry(what, { timeoutMs, signal }, (own) => unlessAborted(responses, own))
  }

  /** max.poll.interval.ms: a consumer that does not poll leaves the group. */
  #onPollTimeout(): void {
    if (this.#isPolling) return void this.#pollTimer.restart()
    const intervalMs = this.#settings['max.poll.interval.ms']
    this.#log(`No poll for max.poll.interval.ms (${intervalMs} ms): leaving the group until the next one`)
    this.#membership
      .leave({ timeoutMs: 5000 })
      .catch((error) => this.#log('The coordinator could not be notified that this member left', error))
  }

  async #close({ timeoutMs = END_TIMEOUT_MS, signal }: CallOptions): Promise<void> {
    const ending = new Ending(this.#cluster, 'Closing the share consumer', timeoutMs)
    // A handler or loop has called close() and may be awaiting it, so close() waits for that work only briefly.
    if (this.#gave.isNow) ending.workMsMax = OWN_WORK_MS
    this.#acceptImplicitly()
    this.#pollTimer.cancel()
    this.#closing.abort(closedError())
    try {
      await unlessAborted(this.#end(ending), signal)
    } catch (error) {
      if (signal?.aborted) ending.abort(error)
      if (!ending.signal.aborted) this.#log('The consumer did not close cleanly', error)
    }
    ending.done(LEFT_ALONE)
    this.#subscriber.close()
    this.#cluster.close({ isOverdue: ending.signal.aborted })
  }

  async #end(ending: Ending): Promise<void> {
    await endsWithin(this.#cluster.world, this.#working, Math.min(this.#workMsMax, ending.workMs))
    // Leaving also stops the heartbeats, so it follows even when no broker responds.
    await unlessAborted(this.#fetcher.close(ending.leftMs), ending.signal).finally(() =>
      this.#membership.leave({ signal: ending.signal })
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
    this.#cluster.world.logger.log('WARN', 'odradek.client.ShareConsumer', message, error)
  }
}
