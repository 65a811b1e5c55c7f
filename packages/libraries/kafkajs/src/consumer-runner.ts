// Runs a kafkajs consumer from `run` until it stops. One native consumer is polled continuously, so that it stays in
// the group however long handlers take. A partition is paused in the native consumer from the delivery of a batch until
// its handler has finished. Resolved messages are committed, and the others are fetched again.
// With `exactFailures`, it leaves the group while a handler hangs, and crashes in an outage (heartbeats.ts).

import { AsyncLocalStorage } from 'node:async_hooks'
import { errorText, isError } from '@odradek/base'
import {
  type ConsumerRecord,
  KafkaError,
  type Consumer as NativeConsumer,
  type SkippedOffsets,
  type TopicPartition
} from '@odradek/client'
import { findSupervision, partitionKey, type Work, worldOf } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import { type Clock, type TurnBudget, TurnGate } from '@odradek/world'
import type { GroupRole } from './assigners.ts'
import { Commits, type CommitsInit, isRebalanceError } from './commits.ts'
import { backoffMs } from './config.ts'
import { endsWithin } from './connection.ts'
import {
  KafkaJSError,
  KafkaJSNonRetriableError,
  KafkaJSNumberOfRetriesExceeded,
  KafkaJSProtocolError,
  toKafkaJSError
} from './errors.ts'
import { consumerEvents, type EventPayloads } from './events.ts'
import { Heartbeats, type HeartbeatsInit } from './heartbeats.ts'
import { PartitionWork, toBatch, toKafkaMessage } from './partition-work.ts'
import type { Offsets } from './topic-offsets.ts'
import type { Batch, EachBatchPayload, TopicPartitionOffsetAndMetadata } from './types.ts'

export interface RunnerInit extends Omit<CommitsInit & HeartbeatsInit, 'clock'> {
  readonly topics: ReadonlyMap<string, { readonly fromBeginning: boolean }>
  readonly rebalanceTimeoutMs: number
  readonly pause: (topic: string, partition: number) => () => void
  readonly role: GroupRole
  readonly onCrash: (error: Error) => void
}

const POLL_MS = 1000
/** How long the other partitions wait for the start offset of one, for example while it has no leader. */
const START_MS = 2000
/** How long `stop` may take to commit and leave the group, once the handlers have returned. */
const STOP_MS = 9_000
/** How long `stop` waits when a handler stops its own consumer, because the handler usually awaits it. */
const OWN_HANDLER_MS = 500
/** Identifies the partition whose handler is running in the current async context. */
const currentPartition = new AsyncLocalStorage<PartitionWork | undefined>()
/** As in kafkajs, programming errors are not retried. */
const programmingErrors = new Set(['RangeError', 'ReferenceError', 'SyntaxError', 'TypeError'])

export class ConsumerRunner {
  readonly #init: RunnerInit
  readonly #clock: Clock
  readonly #turnBudget: TurnBudget | undefined
  readonly #gate: TurnGate
  readonly #works = new Map<string, PartitionWork>()
  readonly #seeks = new Map<string, { readonly target: TopicPartition; readonly offset: number }>()
  readonly #waiting = new Set<PartitionWork>()
  readonly #stopping = new AbortController()
  readonly #joined = Promise.withResolvers<void>()
  /** The partitions whose batch is being processed, including those that this member has lost. */
  readonly #active = new Set<PartitionWork>()
  readonly #commits: Commits
  readonly #heartbeats: Heartbeats
  /** Ends the wait of a rebalance for handlers. */
  #onExpired: (() => void) | undefined
  /** True while `stop` waits for handlers without a time limit. */
  #isDraining = false
  #joinStartMs: number
  #loop: Promise<void> | undefined
  #failure: Error | undefined

  constructor(init: RunnerInit) {
    this.#init = init
    const world = findSupervision(init.native)?.world
    const { clock } = world ?? worldOf({})
    this.#clock = clock
    this.#turnBudget = world?.turnBudget
    this.#gate = new TurnGate(this.#turnBudget, () => this.#pump())
    this.#joinStartMs = clock.now()
    this.#commits = new Commits({ ...init, clock }, this.#works, this.#stopping.signal)
    this.#heartbeats = new Heartbeats(
      { ...init, clock },
      {
        works: () => [...this.#active.union(new Set(this.#works.values()))],
        onHeartbeat: () => {
          const groupGenerationId = init.native.groupMetadata().generationId
          init.events.emit(consumerEvents.HEARTBEAT, { ...this.#member(), groupGenerationId })
        },
        onOutage: (cause) => this.#crash(this.#retriesExceededError(toKafkaJSError(cause), init.retries.retries)),
        onExpired: () => this.#onExpired?.()
      }
    )
  }

  get isRunning(): boolean {
    return !this.#stopping.signal.aborted
  }

  /** Resolves when the consumer has joined the group, or has crashed or stopped. */
  start(): Promise<void> {
    const { native, topics, groupId, logger } = this.#init
    if (topics.size === 0) {
      // As in kafkajs, this is not an error. NestJS runs a reply consumer even if there are no reply topics.
      logger.info('The consumer has no topics: it reads nothing', { groupId })
      return Promise.resolve()
    }
    this.#subscribe()
    findSupervision(native)?.work.watch(() => this.#runningHandlers())
    this.#heartbeats.start()
    this.#loop = this.#run()
    return this.#joined.promise
  }

  #subscribe(): void {
    this.#init.native.subscribe([...this.#init.topics.keys()], {
      onAssigned: (partitions) => this.#assigned(partitions),
      onRevoked: (partitions) => this.#revoked(partitions),
      onLost: (partitions) => this.#lost(partitions)
    })
  }

  *#runningHandlers(): Iterable<Work> {
    for (const { topic, partition, handling, progress } of this.#active) {
      if (handling !== undefined)
        yield { kind: 'handler', topic, partition, offset: Number(handling), attempt: progress }
    }
  }

  /** Releases the partitions to other members, and joins again when no handler is running. */
  async #leaveUntilIdle(): Promise<void> {
    await this.#init.native.unsubscribe()
    while (this.isRunning && this.#active.size > 0) await this.#sleep(POLL_MS)
    if (!this.isRunning) return
    this.#heartbeats.isExpired = false
    this.#subscribe()
  }

  /** Waits for handlers without a time limit. It keeps polling, because only a member can commit their messages. */
  async #drain(handlers: Promise<unknown>): Promise<void> {
    const { native, rebalanceTimeoutMs } = this.#init
    this.#isDraining = true
    while (!(await endsWithin(handlers, rebalanceTimeoutMs / 3))) {
      if (this.#heartbeats.isExpired) continue
      native.pause(native.assignment())
      // The final commit reports a failure that persists.
      await native.poll({ timeoutMs: 0 }).catch(() => {})
    }
    this.#isDraining = false
  }

  /** Waits for handlers, commits resolved messages and leaves the group. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    this.#joined.resolve()
    const own = currentPartition.getStore()
    const works = [...this.#active]
    const others = works.filter((work) => work !== own)
    // The first handler of a batch may call this before `busy` is set.
    const ownEnd = Promise.resolve().then(() => own?.busy)
    const handlers = Promise.all(others.map(({ busy }) => busy))
    await Promise.all([
      this.#drain(handlers),
      own !== undefined && works.includes(own) && endsWithin(ownEnd, OWN_HANDLER_MS)
    ])
    this.#heartbeats.stop()
    // Closing revokes the partitions, which commits resolved messages.
    await this.#init.native.close({ timeoutMs: STOP_MS })
    await this.#loop
  }

  // ---- calls from the kafkajs consumer

  seek(target: TopicPartition, offset: number): void {
    const work = this.#works.get(partitionKey(target.topic, target.partition))
    // A revoked partition loses its position, unless that is committed.
    const isPending = work === undefined || (work.isLeaving && (offset < 0 || !this.#commits.isAutomatic))
    if (isPending) this.#seeks.set(partitionKey(target.topic, target.partition), { target, offset })
    if (work !== undefined) this.#seekNow(work, offset)
  }

  /** Called after a change of the paused partitions. */
  update(): void {
    for (const work of this.#works.values()) this.#updatePause(work)
  }

  partitions(): readonly PartitionWork[] {
    return [...this.#works.values()]
  }

  commitOffsets(offsets: readonly TopicPartitionOffsetAndMetadata[]): Promise<void> {
    return this.#commits.commitOffsets(offsets)
  }

  onCommitted(groupId: string, offsets: readonly (TopicPartition & { readonly offset: number })[]): void {
    if (groupId === this.#init.groupId) this.#commits.onCommitted(offsets)
  }

  // ---- the loop

  async #run(): Promise<void> {
    const { native, retries } = this.#init
    const { signal } = this.#stopping
    for (let failures = 0; this.isRunning;) {
      try {
        if (this.#heartbeats.isExpired) await this.#leaveUntilIdle()
        else await this.#poll(native, signal)
        failures = 0
      } catch (error) {
        if (!this.isRunning) return
        const failure = toKafkaJSError(error)
        const isTransient = error instanceof KafkaError && error.retriable
        if (!isTransient) return this.#crash(failure)
        if (failures >= retries.retries) return this.#crash(this.#retriesExceededError(failure, failures))
        await this.#sleep(backoffMs(retries, failures++))
      }
    }
  }

  async #poll(native: NativeConsumer, signal: AbortSignal): Promise<void> {
    const { events } = this.#init
    const startMs = this.#clock.now()
    // The native client does not expose which broker a fetch goes to.
    events.emit(consumerEvents.FETCH_START, { nodeId: -1 })
    const records = await native.poll({ timeoutMs: POLL_MS, signal })
    events.emit(consumerEvents.FETCH, {
      numberOfBatches: records.partitions.length,
      duration: this.#clock.now() - startMs,
      nodeId: -1
    })
    const positions = native.consumedOffsets()
    const ends = new Map(positions.map(({ topic, partition, offset }) => [partitionKey(topic, partition), offset]))
    for (const { topic, partition } of records.partitions) {
      const work = this.#works.get(partitionKey(topic, partition))
      if (work === undefined) continue
      native.pause([work])
      const list = records.records(work)
      const to = ends.get(partitionKey(topic, partition)) ?? list[list.length - 1].offset + 1
      const [eager, lazy] = this.#init.config.eachMessage === undefined ? [list, []] : [[], list]
      const batch = toBatch({ topic, partition, from: list[0].offset, to }, eager, native.currentLag(work) ?? 0)
      work.take(batch, to, list[0].topicId, lazy)
      this.#waiting.add(work)
    }
    this.#recordPositions(positions)
    this.#pump()
    if (this.isRunning) await this.#skip(records.skipped)
  }

  /** All messages before these positions have been passed to their PartitionWork. */
  #recordPositions(positions: readonly (TopicPartition & { readonly offset: number })[]): void {
    for (const { topic, partition, offset } of positions) {
      this.#works.get(partitionKey(topic, partition))?.onPosition(offset)
    }
  }

  /**
   * Emits batch events, without calling a handler, for transaction markers and aborted records. Applications use these
   * events to detect the end of a partition.
   */
  async #skip(skipped: readonly SkippedOffsets[]): Promise<void> {
    const { native, events } = this.#init
    const topics: Offsets['topics'] = []
    for (const offsets of skipped) {
      const { topic, partition, to } = offsets
      const work = this.#works.get(partitionKey(topic, partition))
      if (work === undefined || !this.#owns(work) || !work.skip(offsets)) continue
      const payload = eventPayload(toBatch(offsets, [], native.currentLag(work) ?? 0))
      events.emit(consumerEvents.START_BATCH_PROCESS, payload)
      events.emit(consumerEvents.END_BATCH_PROCESS, { ...payload, duration: 0 })
      if (work.next === to) topics.push({ topic, partitions: [{ partition, offset: String(to) }] })
    }
    if (!this.#commits.isAutomatic || topics.length === 0) return
    await this.#commits
      .commitUnlessRebalancing({ topics })
      .catch((error) => this.#warn('The commit of the offset after a transaction failed', error))
  }

  #pump(): void {
    const concurrency = Math.max(1, this.#init.config.partitionsConsumedConcurrently ?? 1)
    while (this.isRunning && this.#active.size < concurrency) {
      const [work] = this.#waiting
      if (work === undefined || this.#gate.mustWait()) return
      this.#waiting.delete(work)
      const { batch } = work
      // Skip the batch if the partition was revoked, or there was a seek, since the fetch.
      if (batch === undefined || work.isLeaving) {
        this.#updatePause(work)
        continue
      }
      work.batch = undefined
      this.#active.add(work)
      work.busy = this.#process(work, batch).finally(() => {
        work.busy = undefined
        this.#active.delete(work)
        this.#updatePause(work)
        this.#pump()
      })
    }
  }

  /**
   * Pauses the partition in the native consumer while it is busy or paused by the application, and resumes it
   * otherwise.
   */
  #updatePause(work: PartitionWork): void {
    const { topic, partition } = work
    if (!this.isRunning || !this.#owns(work)) return
    const { native, isPaused } = this.#init
    const isWaiting = work.batch !== undefined && this.#waiting.has(work)
    if (work.busy !== undefined || isWaiting || isPaused(topic, partition)) native.pause([work])
    else native.resume([work])
  }

  async #process(work: PartitionWork, batch: Batch): Promise<void> {
    const { events, config } = this.#init
    const { version, records } = work
    work.records = []
    const startMs = this.#clock.now()
    const payload = { ...eventPayload(batch), batchSize: batch.messages.length + records.length }
    const from = Number(payload.firstOffset)
    try {
      events.emit(consumerEvents.START_BATCH_PROCESS, payload)
      if (config.eachMessage !== undefined) {
        await currentPartition.run(work, () => this.#eachMessage(work, records))
      } else if (config.eachBatch !== undefined) {
        await this.#eachBatch(work, batch)
      } else {
        for (const { offset } of batch.messages) work.resolve(offset, version)
      }
      events.emit(consumerEvents.END_BATCH_PROCESS, { ...payload, duration: this.#clock.now() - startMs })
      if (this.#commits.isAutomatic) await this.#commits.commitUnlessRebalancing()
      work.failures = 0
    } catch (error) {
      work.handling = undefined
      await this.#failed(work, error)
    }
    // Unresolved messages are read again.
    const wanted = work.next ?? from
    if (work.version !== version) return
    work.position = wanted
    if (wanted !== work.end && this.isRunning && this.#owns(work)) {
      this.#init.native.seek(work, { offset: wanted, inTopicId: work.topicId })
    }
  }

  async #eachMessage(work: PartitionWork, records: readonly ConsumerRecord[]): Promise<void> {
    const { topic, partition, version } = work
    const { config, isPaused } = this.#init
    const heartbeat = () => this.#heartbeat(work)
    const pause = () => this.#init.pause(topic, partition)
    for (const record of records) {
      if (!this.isRunning || work.isLeaving || work.version !== version) return
      const message = toKafkaMessage(record)
      work.handling = message.offset
      work.progress++
      await config.eachMessage?.({ topic, partition, message, heartbeat, pause })
      work.handling = undefined
      work.resolve(message.offset, version)
      // The commit and its event listeners are not part of the handler.
      if (this.#commits.isAutomatic && this.#commits.isDue())
        await currentPartition.run(undefined, () => this.#commits.commitUnlessRebalancing())
      if (this.#turnBudget?.isSpent()) await this.#turnBudget.nextSlice()
      if (isPaused(topic, partition)) return
    }
  }

  async #eachBatch(work: PartitionWork, batch: Batch): Promise<void> {
    const { topic, partition, version } = work
    const { config } = this.#init
    const payload: EachBatchPayload = {
      batch,
      resolveOffset: (offset) => work.resolve(offset, version),
      heartbeat: () => this.#heartbeat(work),
      pause: () => this.#init.pause(topic, partition),
      commitOffsetsIfNecessary: (offsets) => (offsets ? this.#commits.commit(offsets) : this.#commits.commitIfDue()),
      uncommittedOffsets: () => this.#commits.uncommitted(),
      isRunning: () => this.isRunning,
      isStale: () => work.version !== version
    }
    work.handling = batch.messages[0].offset
    work.progress++
    await currentPartition.run(work, async () => config.eachBatch?.(payload))
    work.handling = undefined
    if (config.eachBatchAutoResolve ?? true) work.resolve(batch.lastOffset(), version)
  }

  /**
   * Implements the handler's `heartbeat()`. It shows that the handler is alive, and throws to tell the handler that its
   * partition is being revoked.
   */
  async #heartbeat(work: PartitionWork): Promise<void> {
    work.progress++
    if (!work.isLeaving) return
    if (this.#commits.isAutomatic) await this.#commits.commitUnlessRebalancing()
    throw new KafkaJSProtocolError(
      Object.assign(new Error('The group is rebalancing, so a rejoin is needed'), {
        type: 'REBALANCE_IN_PROGRESS',
        code: ErrorCode.REBALANCE_IN_PROGRESS,
        retriable: false
      })
    )
  }

  async #failed(work: PartitionWork, error: unknown): Promise<void> {
    const { retries, logger } = this.#init
    const failure = isError(error) ? error : new KafkaJSError(String(error))
    if (this.#commits.isAutomatic)
      await this.#commits
        .commitUnlessRebalancing()
        .catch((reason) => this.#warn('The commit after a failure failed', reason))
    if (work.isLeaving || isRebalanceError(failure)) return
    const { topic, partition } = work
    if (!(failure instanceof KafkaJSError))
      logger.error('Error when calling the handler', {
        topic,
        partition,
        offset: work.next,
        error: failure.message,
        stack: failure.stack
      })
    if ((failure as { retriable?: boolean }).retriable === false || programmingErrors.has(failure.name))
      return this.#crash(new KafkaJSNonRetriableError(failure, { cause: failure.cause ?? failure }))
    if (work.failures >= retries.retries) return this.#crash(this.#retriesExceededError(failure, work.failures))
    await this.#sleep(backoffMs(retries, work.failures++))
  }

  #retriesExceededError(failure: Error, retryCount: number): Error {
    return new KafkaJSNumberOfRetriesExceeded(failure, {
      retryCount,
      retryTime: backoffMs(this.#init.retries, retryCount)
    })
  }

  #crash(error: Error): void {
    if (this.#failure !== undefined || !this.isRunning) return
    this.#failure = error
    this.#stopping.abort()
    this.#init.onCrash(error)
    this.#joined.resolve()
  }

  /** Sleeps, and returns early if the consumer stops. */
  #sleep(delayMs: number): Promise<void> {
    const { signal } = this.#stopping
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer)
        signal.removeEventListener('abort', end)
        resolve()
      }
      const timer = setTimeout(end, delayMs)
      signal.addEventListener('abort', end, { once: true })
      if (signal.aborted) end()
    })
  }

  // ---- the group

  async #assigned(partitions: readonly TopicPartition[]): Promise<void> {
    const { native, topics, events, logger, role } = this.#init
    for (const { topic, partition } of partitions)
      this.#works.set(partitionKey(topic, partition), new PartitionWork(topic, partition))
    for (const { topic, partition } of partitions) {
      const work = this.#works.get(partitionKey(topic, partition)) as PartitionWork
      const seek = this.#seeks.get(partitionKey(topic, partition))
      this.#seeks.delete(partitionKey(topic, partition))
      if (seek !== undefined) this.#seekNow(work, seek.offset)
      this.#updatePause(work)
    }
    // Messages that are sent after `run` or GROUP_JOIN must come after the start offsets.
    if (partitions.some(({ topic }) => !topics.get(topic)?.fromBeginning))
      await native.ready({ timeoutMs: START_MS, signal: this.#stopping.signal }).catch(() => {})

    const memberAssignment: Record<string, number[]> = {}
    for (const { topic, partition } of native.assignment()) {
      memberAssignment[topic] ??= []
      memberAssignment[topic].push(partition)
    }
    const member = this.#member()
    const { isLeader, protocol } = role
    role.isLeader = false
    const join = {
      ...member,
      // Only the leader knows that it is the leader.
      leaderId: isLeader ? member.memberId : '',
      isLeader,
      memberAssignment,
      groupProtocol: protocol,
      duration: this.#clock.now() - this.#joinStartMs
    }
    logger.namespace('ConsumerGroup').info('Consumer has joined the group', join)
    events.emit(consumerEvents.GROUP_JOIN, join)
    this.#joined.resolve()
  }

  async #revoked(partitions: readonly TopicPartition[]): Promise<void> {
    const works = partitions.flatMap(({ topic, partition }) => this.#works.get(partitionKey(topic, partition)) ?? [])
    for (const work of works) work.isLeaving = true
    if (this.isRunning) {
      this.#recordPositions(this.#init.native.consumedOffsets())
      this.#init.events.emit(consumerEvents.REBALANCING, this.#member())
    }
    if ((this.isRunning || this.#isDraining) && !this.#heartbeats.isExpired) {
      const expired = Promise.withResolvers<void>()
      this.#onExpired = expired.resolve
      const handlers = Promise.all(works.map(({ busy }) => busy))
      await endsWithin(Promise.race([handlers, expired.promise]), this.#init.rebalanceTimeoutMs)
    }
    if (this.#commits.isAutomatic)
      await this.#commits
        .commitUnlessRebalancing()
        .catch((error) => this.#warn('The commit before a rebalance failed', error))
    this.#forget(works)
    this.#joinStartMs = this.#clock.now()
  }

  async #lost(partitions: readonly TopicPartition[]): Promise<void> {
    const works = partitions.flatMap(({ topic, partition }) => this.#works.get(partitionKey(topic, partition)) ?? [])
    for (const work of works) work.isLeaving = true
    this.#forget(works)
    this.#joinStartMs = this.#clock.now()
  }

  #forget(works: readonly PartitionWork[]): void {
    for (const work of works) {
      work.batch = undefined
      this.#works.delete(partitionKey(work.topic, work.partition))
    }
  }

  #owns(work: PartitionWork): boolean {
    return !work.isLeaving && this.#works.get(partitionKey(work.topic, work.partition)) === work
  }

  #seekNow(work: PartitionWork, offset: number): void {
    const { native } = this.#init
    work.seekTo(offset < 0 ? undefined : offset)
    if (offset >= 0) native.seek(work, offset)
    else if (offset === -2) native.seekToBeginning([work])
    else native.seekToEnd([work])
    if (offset >= 0 && this.#commits.isAutomatic)
      this.#commits
        .commitUnlessRebalancing({
          topics: [{ topic: work.topic, partitions: [{ partition: work.partition, offset: String(offset) }] }]
        })
        .catch((error) => this.#warn('The commit of a seek failed', error))
    this.#updatePause(work)
  }

  #member(): { groupId: string; memberId: string } {
    return { groupId: this.#init.groupId, memberId: this.#init.native.groupMetadata().memberId }
  }

  #warn(message: string, error: unknown): void {
    this.#init.logger.warn(message, {
      groupId: this.#init.groupId,
      error: errorText(error)
    })
  }
}

function eventPayload(batch: Batch): EventPayloads['consumer.start_batch_process'] {
  const { topic, partition, highWatermark } = batch
  return {
    topic,
    partition,
    highWatermark,
    offsetLag: batch.offsetLag(),
    offsetLagLow: batch.offsetLagLow(),
    batchSize: batch.messages.length,
    firstOffset: batch.firstOffset() ?? '0',
    lastOffset: batch.lastOffset()
  }
}
