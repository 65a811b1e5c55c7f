// One partition of the coordinator's topic: its shard, the open batch, the responses that wait for the high watermark,
// and its timers. States: loading → active → closed, and loading or active → failed. Only replay changes the shard;
// after a failed append, the shard is rolled back to the snapshot before the batch. CoordinatorRuntime owns this class.
// Methods never block: a response that is not ready is returned as a promise.
//
// Limits: at most `maxPendingWrites` responses wait, and further requests get COORDINATOR_NOT_AVAILABLE; a batch never
// exceeds the topic's max.message.bytes; a write waits at most `writeTimeoutMs`.
import { SnapshotRegistry } from '@odradek/base'
import type { MetadataDelta, MetadataImage } from '@odradek/metadata'
import type { CompressionType } from '@odradek/protocol'
import { ErrorCode, encodeBatch, NO_PRODUCER_EPOCH, NO_PRODUCER_ID } from '@odradek/protocol'
import type { TimerHandle } from '@odradek/world'
import { DeadlineTimers } from './deadline-timers.ts'
import { DeferredQueue } from './deferred-queue.ts'
import type { EndTransactionMarker } from './end-transaction-marker.ts'
import { encodeEndMarker } from './end-transaction-marker.ts'
import { LoadError, type LoadSummary, PartitionLoader } from './loader.ts'
import type { CoordinatorLog } from './log.ts'
import type { RuntimeMetrics } from './metrics.ts'
import type { EncodedRecord, ProducerIdentity } from './pending-batch.ts'
import { PendingBatch } from './pending-batch.ts'
import type {
  CoordinatorOperation,
  CoordinatorResult,
  CoordinatorShard,
  CoordinatorWorld,
  RecordSerde,
  ShardEnvironment
} from './shard.ts'

export interface RuntimeConfig {
  /**
   * `group.coordinator.append.linger.ms`: -1 flushes at the end of the event loop iteration, and 0 flushes immediately.
   */
  readonly appendLingerMs: number
  readonly writeTimeoutMs: number
  readonly compression: CompressionType
  readonly loadBufferBytes: number
  readonly maxPendingWrites: number
}

export interface RuntimeParts<Shard extends CoordinatorShard<Rec>, Rec> {
  readonly world: CoordinatorWorld
  /** The record topic's name for log lines. */
  readonly topic: string
  readonly log: CoordinatorLog
  readonly serde: RecordSerde<Rec>
  readonly config: RuntimeConfig
  createShard(environment: ShardEnvironment<Rec>): Shard
}

type State = 'loading' | 'active' | 'failed' | 'closed'
type Completion = (errorCode: number) => void

const NO_PRODUCER: ProducerIdentity = { producerId: NO_PRODUCER_ID, producerEpoch: NO_PRODUCER_EPOCH }

const COMPRESSION_RATIO_MAX = 16

export class PartitionCoordinator<Shard extends CoordinatorShard<Rec>, Rec> {
  readonly partition: number
  /** The leader epoch of this node. It may increase while the shard is loading or active. */
  epoch: number
  /** The next attempt to load the partition, after a failure. */
  retry: TimerHandle | undefined
  readonly #parts: RuntimeParts<Shard, Rec>
  readonly #metrics: RuntimeMetrics
  readonly #onOutOfSync: () => void
  readonly #registry = new SnapshotRegistry()
  readonly #shard: Shard
  readonly #timers = new DeadlineTimers<() => CoordinatorResult<void, Rec>>()
  /** The newest task of each key. */
  readonly #tasks = new Map<string, object>()
  readonly #deferred = new DeferredQueue()
  #state: State = 'loading'
  #loader: PartitionLoader<Rec> | undefined
  #batch: PendingBatch | undefined
  #lastWrittenOffset = 0
  #lastCommittedOffset = 0
  #highWatermark = 0
  #isAppending = false
  #stopListening: (() => void) | undefined
  #timerAlarm: { atMs: number; handle: TimerHandle } | undefined
  #deferredAlarm: TimerHandle | undefined

  /** `onOutOfSync` requests a new coordinator for the partition. */
  constructor(
    parts: RuntimeParts<Shard, Rec>,
    metrics: RuntimeMetrics,
    partition: number,
    epoch: number,
    onOutOfSync: () => void
  ) {
    this.#parts = parts
    this.#metrics = metrics
    this.#onOutOfSync = onOutOfSync
    this.partition = partition
    this.epoch = epoch

    const { world } = parts
    this.#shard = parts.createShard({
      partition,
      leaderEpoch: () => this.epoch,
      registry: this.#registry,
      timers: {
        schedule: (key, delayMs, operation) => {
          if (this.#state === 'closed' || this.#state === 'failed') return
          this.#timers.schedule(key, world.clock.monotonicMs() + Math.max(0, delayMs), operation)
          this.#armTimers()
        },
        cancel: (key) => this.#timers.cancel(key),
        has: (key) => this.#timers.has(key)
      },
      tasks: {
        start: (key, work, operation) => this.#startTask(key, work, operation),
        cancel: (key) => this.#tasks.delete(key),
        has: (key) => this.#tasks.has(key)
      },
      logger: world.logger,
      now: () => world.clock.now(),
      monotonicMs: () => world.clock.monotonicMs(),
      toMonotonicMs: (timestampMs) => world.clock.monotonicMs() - Math.max(0, world.clock.now() - timestampMs),
      randomBytes: (size) => world.random.bytes(size)
    })
  }

  get state(): State {
    return this.#state
  }

  get lastWrittenOffset(): number {
    return this.#lastWrittenOffset
  }

  get lastCommittedOffset(): number {
    return this.#lastCommittedOffset
  }

  /** 0 when the shard can respond, otherwise the error for the client. */
  get availability(): number {
    switch (this.#state) {
      case 'active':
        return 0
      case 'loading':
        return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
      default:
        return ErrorCode.NOT_COORDINATOR
    }
  }

  load(onLoaded: (error?: LoadError) => void): void {
    const { world, log, serde, config } = this.#parts
    const startMs = world.clock.monotonicMs()
    this.#loader = new PartitionLoader({
      world,
      log,
      serde,
      partition: this.partition,
      bufferBytes: config.loadBufferBytes,
      shard: this.#shard,
      onBatch: (nextOffset, highWatermark) => {
        // Reads never go below the high watermark, so snapshots are needed only from there on.
        if (nextOffset >= highWatermark) this.#registry.getOrCreateSnapshot(nextOffset)
      }
    })

    const finish = (error: LoadError | undefined, { nextOffset, records, bytes }: LoadSummary): void => {
      if (error === undefined) {
        this.#activate(nextOffset)
        this.#metrics.partitionLoads++
        const loadMs = world.clock.monotonicMs() - startMs
        this.#metrics.partitionLoadTimeMsTotal += loadMs
        this.#metrics.partitionLoadTimeMsMax = Math.max(this.#metrics.partitionLoadTimeMsMax, loadMs)
        this.#info(`loaded ${records} records, ${bytes} bytes, up to offset ${nextOffset} in epoch ${this.epoch}`)
      } else {
        this.#metrics.partitionLoadFailures++
        this.#error(`could not be loaded; its requests fail with NOT_COORDINATOR: ${error.message}`, error)
        this.#stop('failed')
      }
      onLoaded(error)
    }

    this.#loader.run((error, summary) => {
      if (this.#state !== 'loading') return
      this.#loader = undefined
      if (error === undefined) this.#awaitCommit(summary.nextOffset, (lost) => finish(lost, summary))
      else finish(error, summary)
    })
  }

  /**
   * Waits until the high watermark has passed the loaded records. The previous leader may have acknowledged records
   * that this leader does not yet know to be committed. Until then a read would miss them, and a decision based on them
   * could be lost.
   */
  #awaitCommit(offset: number, done: (error?: LoadError) => void): void {
    const { log } = this.#parts
    if ((log.offsets(this.partition)?.highWatermark ?? offset) >= offset) {
      done()
      return
    }
    const leave = log.listen(this.partition, {
      onHighWatermark: (highWatermark) => {
        if (highWatermark < offset) return
        leave()
        done()
      },
      onLost: () => {
        leave()
        done(new LoadError('records were lost before they were committed'))
      }
    })
    this.#stopListening = leave
  }

  unload(): void {
    this.retry?.cancel()
    if (this.#state === 'closed') return
    const wasFailed = this.#state === 'failed'
    this.#stop('closed', wasFailed)
  }

  onMetadata(delta: MetadataDelta, image: MetadataImage): void {
    if (this.#state !== 'active') return
    try {
      this.#shard.onMetadata?.(delta, image)
    } catch (error) {
      this.#error('a metadata change could not be applied', error)
    }
  }

  read<Response>(
    operation: (shard: Shard, committedOffset: number) => Response,
    fail: (errorCode: number) => Response
  ): Response {
    try {
      return operation(this.#shard, this.#lastCommittedOffset)
    } catch (error) {
      this.#error('a read failed', error)
      return fail(ErrorCode.UNKNOWN_SERVER_ERROR)
    }
  }

  write<Response>(
    name: string,
    operation: CoordinatorOperation<Shard, Response, Rec>,
    fail: (errorCode: number) => Response,
    producer: ProducerIdentity = NO_PRODUCER
  ): Response | Promise<Response> {
    if (this.#deferred.size >= this.#parts.config.maxPendingWrites) {
      this.#metrics.writesRejected++
      return fail(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    }
    return this.#run(name, operation, fail, producer)
  }

  /** Timers and tasks call this directly and bypass the limit in `write`, because no client would retry them. */
  #run<Response>(
    name: string,
    operation: CoordinatorOperation<Shard, Response, Rec>,
    fail: (errorCode: number) => Response,
    producer = NO_PRODUCER
  ): Response | Promise<Response> {
    let result: CoordinatorResult<Response, Rec>
    try {
      result = operation(this.#shard)
    } catch (error) {
      this.#error(`${name} failed`, error)
      return fail(ErrorCode.UNKNOWN_SERVER_ERROR)
    }
    return this.#settle(
      result.onAppended,
      () => result.response,
      fail,
      (complete) => this.#append(name, result, producer, complete)
    )
  }

  /** Completes a transaction that committed offsets: replays the marker and appends it. */
  completeTransaction<Response>(
    marker: EndTransactionMarker,
    response: Response,
    fail: (errorCode: number) => Response
  ): Response | Promise<Response> {
    return this.#settle(
      undefined,
      () => response,
      fail,
      (complete) => {
        const flushError = this.#flush()
        if (flushError !== ErrorCode.NONE) return flushError
        const baseOffset = this.#lastWrittenOffset
        this.#registry.getOrCreateSnapshot(baseOffset)
        this.#shard.replayEndTransactionMarker(marker.producerId, marker.producerEpoch, marker.isCommit)
        const batch = encodeEndMarker(marker, baseOffset, this.#parts.world.clock.now())
        const errorCode = this.#appendToLog(batch, baseOffset, baseOffset + 1)
        if (errorCode === ErrorCode.NONE) this.#defer(complete)
        else if (this.#state === 'active') this.#registry.revertToSnapshot(baseOffset)
        return errorCode
      }
    )
  }

  /**
   * Returns the result as a plain value if `start` calls the completion immediately, otherwise as a promise. `start`
   * returns the error code of an immediate failure, or NONE.
   */
  #settle<Response>(
    onAppended: Completion | undefined,
    response: () => Response,
    fail: (errorCode: number) => Response,
    start: (complete: Completion) => number
  ): Response | Promise<Response> {
    let settled: { value: Response } | undefined
    let resolve: ((value: Response) => void) | undefined
    const complete = (errorCode: number): void => {
      onAppended?.(errorCode)
      settled = { value: errorCode === ErrorCode.NONE ? response() : fail(errorCode) }
      resolve?.(settled.value)
    }
    const errorCode = start(complete)
    if (errorCode !== ErrorCode.NONE) complete(errorCode)
    if (settled !== undefined) return settled.value
    return new Promise((settle) => {
      resolve = settle
    })
  }

  #append(
    name: string,
    result: CoordinatorResult<unknown, Rec>,
    producer: ProducerIdentity,
    complete: Completion
  ): number {
    // A result without records is completed when the records that it was computed from are committed.
    if (result.records.length === 0) {
      if (this.#batch !== undefined) this.#batch.completions.push(complete)
      else if (this.#lastWrittenOffset > this.#lastCommittedOffset) this.#defer(complete)
      else complete(ErrorCode.NONE)
      return ErrorCode.NONE
    }

    const maxBytes = this.#parts.log.maxBatchBytes(this.partition)
    const encoded = this.#encode(name, result, maxBytes)
    if (typeof encoded === 'number') return encoded
    const sizeBytes = PendingBatch.batchSize(encoded)
    if (
      !result.isSplittable &&
      sizeBytes > maxBytes &&
      !PendingBatch.fitsEncoded(encoded, this.#parts.config.compression, maxBytes)
    ) {
      this.#error(
        `${name} needs a batch of ${sizeBytes} bytes, more than max.message.bytes (${maxBytes}) of ${this.#parts.topic}`
      )
      return ErrorCode.RECORD_LIST_TOO_LARGE
    }

    const isTransactional = producer.producerId !== NO_PRODUCER_ID
    // The open batch is written first when the new records are transactional or do not fit into it.
    if (
      this.#batch !== undefined &&
      (isTransactional || (!result.isSplittable && !this.#batch.hasRoomFor(sizeBytes, maxBytes)))
    ) {
      const errorCode = this.#flush()
      // Results that were computed from the lost batch must not be written.
      if (errorCode !== ErrorCode.NONE) return errorCode
    }

    const splitBytes = result.isSplittable ? maxBytes : Number.POSITIVE_INFINITY
    const errorCode = this.#replay(name, result.records, encoded, producer, splitBytes)
    if (errorCode !== ErrorCode.NONE) return errorCode

    this.#batch?.completions.push(complete)
    if (isTransactional || this.#parts.config.appendLingerMs === 0) this.#flush()
    else this.#scheduleFlush()
    return ErrorCode.NONE
  }

  /**
   * Encodes the records. Returns an error code as soon as they cannot fit into a batch, because each record may repeat
   * a long id.
   */
  #encode(
    name: string,
    { records, isSplittable }: CoordinatorResult<unknown, Rec>,
    maxBytes: number
  ): EncodedRecord[] | number {
    const encoded: EncodedRecord[] = []
    const bytesMax = maxBytes * (this.#parts.config.compression === 'none' ? 1 : COMPRESSION_RATIO_MAX)
    let bytes = 0
    try {
      for (const record of records) {
        const { key, value } = this.#parts.serde.encode(record)
        encoded.push({ key, value })
        bytes += key.length + (value?.length ?? 0)
        if (isSplittable || bytes <= bytesMax || records.length === 1) continue
        this.#error(`${name} needs a batch of more than max.message.bytes (${maxBytes}) of ${this.#parts.topic}`)
        return ErrorCode.RECORD_LIST_TOO_LARGE
      }
      return encoded
    } catch (error) {
      this.#error(`a record of ${name} cannot be written`, error)
      return ErrorCode.UNKNOWN_SERVER_ERROR
    }
  }

  /** Replays the records into the shard and adds them to the open batch. */
  #replay(
    name: string,
    records: readonly Rec[],
    encoded: readonly EncodedRecord[],
    producer: ProducerIdentity,
    maxBytes: number
  ): number {
    const timestamp = this.#parts.world.clock.now()
    for (let index = 0; index < encoded.length; index++) {
      if (this.#batch !== undefined && !this.#batch.hasRoomFor(PendingBatch.batchSize([encoded[index]]), maxBytes)) {
        const errorCode = this.#flush()
        if (errorCode !== ErrorCode.NONE) return errorCode
      }
      this.#batch ??= this.#openBatch(producer)
      try {
        this.#shard.replay(this.#batch.nextOffset, producer.producerId, producer.producerEpoch, records[index])
      } catch (error) {
        this.#error(`a record of ${name} could not be replayed; its batch is rolled back`, error)
        this.#failBatch(ErrorCode.UNKNOWN_SERVER_ERROR)
        return ErrorCode.UNKNOWN_SERVER_ERROR
      }
      this.#batch.add(encoded[index], timestamp)
    }
    return ErrorCode.NONE
  }

  #openBatch(producer: ProducerIdentity): PendingBatch {
    this.#registry.getOrCreateSnapshot(this.#lastWrittenOffset)
    return new PendingBatch(this.#lastWrittenOffset, producer)
  }

  #scheduleFlush(): void {
    const batch = this.#batch
    if (batch === undefined || batch.isFlushScheduled) return
    batch.isFlushScheduled = true
    const flush = (): void => {
      if (this.#batch === batch) this.#flush()
    }
    const { timers } = this.#parts.world
    if (this.#parts.config.appendLingerMs < 0) timers.defer(flush)
    else batch.lingerAlarm = timers.schedule(this.#parts.config.appendLingerMs, flush)
  }

  /** Writes the open batch; 0 or the error code with which it failed. */
  #flush(): number {
    const batch = this.#batch
    if (batch === undefined) return 0
    batch.lingerAlarm?.cancel()

    const errorCode = this.#appendToLog(
      // The log sets the base offset, and rejects a compressed batch that does not start at offset 0.
      encodeBatch({
        compression: this.#parts.config.compression,
        producerId: batch.producer.producerId,
        producerEpoch: batch.producer.producerEpoch,
        baseSequence: 0,
        isTransactional: batch.producer.producerId !== NO_PRODUCER_ID,
        records: batch.records
      }),
      batch.baseOffset,
      batch.nextOffset
    )
    if (errorCode !== ErrorCode.NONE) {
      if (this.#batch === batch) this.#failBatch(errorCode)
      return errorCode
    }

    this.#batch = undefined
    this.#metrics.batchesAppended++
    this.#metrics.recordsAppended += batch.records.length
    for (const complete of batch.completions) this.#defer(complete)
    return 0
  }

  /** Appends and advances to `nextOffset`; the snapshot `baseOffset` has the previous state. */
  #appendToLog(batch: Buffer, baseOffset: number, nextOffset: number): number {
    this.#isAppending = true
    const result = this.#parts.log.append(this.partition, batch, this.epoch)
    this.#isAppending = false
    if (result.errorCode !== ErrorCode.NONE) {
      this.#metrics.appendFailures++
      return result.errorCode
    }
    if (result.baseOffset !== baseOffset) {
      // Another writer has appended to the partition, so the replayed offsets are invalid.
      this.#onLost(`the log put a batch at offset ${result.baseOffset} where ${baseOffset} was expected`)
      return ErrorCode.NOT_COORDINATOR
    }
    this.#lastWrittenOffset = nextOffset
    this.#registry.getOrCreateSnapshot(nextOffset)
    return 0
  }

  #failBatch(errorCode: number): void {
    const batch = this.#batch
    if (batch === undefined) return
    this.#batch = undefined
    batch.lingerAlarm?.cancel()
    this.#registry.revertToSnapshot(batch.baseOffset)
    for (const complete of batch.completions) complete(errorCode)
  }

  /** Completes when all writes up to now are committed. */
  #defer(complete: Completion): void {
    if (this.#highWatermark >= this.#lastWrittenOffset) {
      this.#advance()
      complete(ErrorCode.NONE)
      return
    }
    const { world, config } = this.#parts
    this.#deferred.add(this.#lastWrittenOffset, world.clock.monotonicMs() + config.writeTimeoutMs, complete)
    this.#armDeferred()
  }

  /** Reloads the partition, because the replayed state no longer matches the log. */
  #onLost(reason: string): void {
    if (this.#state !== 'active') return
    this.#error(`${reason}; the partition is loaded again`)
    this.#stop('failed')
    this.#onOutOfSync()
  }

  #onHighWatermark(highWatermark: number): void {
    if (highWatermark <= this.#highWatermark) return
    this.#highWatermark = highWatermark
    if (!this.#isAppending) this.#advance()
  }

  #advance(): void {
    const committed = Math.min(this.#highWatermark, this.#lastWrittenOffset)
    if (committed > this.#lastCommittedOffset) {
      // Reads use a snapshot. Each batch ends with a snapshot, and the high watermark falls on batch boundaries.
      const epoch = this.#registry.hasSnapshot(committed)
        ? committed
        : this.#registry.epochs().findLast((candidate) => candidate <= committed)
      if (epoch !== undefined && epoch > this.#lastCommittedOffset) {
        this.#lastCommittedOffset = epoch
        this.#registry.deleteSnapshotsUpTo(epoch)
      }
    }
    this.#deferred.completeUpTo(committed)
  }

  #armDeferred(): void {
    if (this.#deferredAlarm !== undefined) return
    const { clock, timers } = this.#parts.world
    const next = this.#deferred.nextDeadlineMs
    if (next === undefined) return
    this.#deferredAlarm = timers.schedule(Math.max(0, next - clock.monotonicMs()), () => {
      this.#deferredAlarm = undefined
      const before = this.#deferred.size
      this.#deferred.failDue(clock.monotonicMs(), ErrorCode.REQUEST_TIMED_OUT)
      this.#metrics.writeTimeouts += before - this.#deferred.size
      this.#armDeferred()
    })
  }

  #armTimers(): void {
    const next = this.#timers.nextDeadlineMs()
    if (next === undefined || this.#state !== 'active') return
    if (this.#timerAlarm !== undefined) {
      if (this.#timerAlarm.atMs <= next) return
      this.#timerAlarm.handle.cancel()
    }
    const { clock, timers } = this.#parts.world
    const handle = timers.schedule(Math.max(0, next - clock.monotonicMs()), () => {
      this.#timerAlarm = undefined
      this.#runTimers()
    })
    this.#timerAlarm = { atMs: next, handle }
  }

  /** Runs the due timers while their lane has budget. All partitions of the topic share that lane. */
  readonly #runTimers = (): void => {
    const { clock, scheduler } = this.#parts.world
    const { topic: lane } = this.#parts
    const dueMs = clock.monotonicMs()
    while (this.#state === 'active') {
      if (!scheduler.mayRun(lane, this.#runTimers)) return
      const beganMs = clock.monotonicMs()
      const operation = this.#timers.takeDue(dueMs)
      if (operation === undefined) break
      this.#parts.world.stalls?.begin(`timers of ${lane}`)
      // The outcome of a timer goes to its onAppended, so the response is not needed.
      void this.#run('timer', operation, () => undefined)
      scheduler.charge(lane, clock.monotonicMs() - beganMs)
    }
    this.#armTimers()
  }

  #startTask<T>(
    key: string,
    work: () => Promise<T>,
    operation: (outcome: PromiseSettledResult<T>) => CoordinatorResult<void, Rec>
  ): void {
    if (this.#state !== 'active') return
    const task = {}
    this.#tasks.set(key, task)
    const finish = (outcome: PromiseSettledResult<T>): void => {
      if (this.#tasks.get(key) !== task) return
      this.#tasks.delete(key)
      void this.#run(
        'task',
        () => operation(outcome),
        () => undefined
      )
    }
    work().then(
      (value) => finish({ status: 'fulfilled', value }),
      (reason) => finish({ status: 'rejected', reason })
    )
  }

  #activate(nextOffset: number): void {
    const { log } = this.#parts
    const offsets = log.offsets(this.partition)
    this.#lastWrittenOffset = nextOffset
    this.#registry.getOrCreateSnapshot(nextOffset)
    this.#state = 'active'

    this.#stopListening = log.listen(this.partition, {
      onHighWatermark: (highWatermark) => this.#onHighWatermark(highWatermark),
      onLost: () => this.#onLost('records were lost before they were committed')
    })
    this.#highWatermark = Math.max(this.#highWatermark, offsets?.highWatermark ?? 0)
    this.#lastCommittedOffset = this.#registry.epochs()[0]
    this.#advance()

    try {
      this.#shard.onLoaded()
    } catch (error) {
      this.#error(
        'the loaded records contradict each other; requests for the partition fail with NOT_COORDINATOR',
        error
      )
      this.#stop('failed')
      return
    }
    this.#armTimers()
  }

  #stop(state: 'failed' | 'closed', isStopped = false): void {
    const wasActive = this.#state === 'active'
    this.#state = state
    if (isStopped) return
    this.#loader?.stop()
    this.#loader = undefined
    this.#stopListening?.()
    this.#timerAlarm?.handle.cancel()
    this.#deferredAlarm?.cancel()
    this.#timers.clear()
    this.#tasks.clear()
    this.#failBatch(ErrorCode.NOT_COORDINATOR)
    this.#deferred.failAll(ErrorCode.NOT_COORDINATOR)
    if (wasActive) this.#shard.onUnloaded()
    this.#info(`unloaded in epoch ${this.epoch}`)
  }

  /** Loads of empty partitions are logged only at DEBUG level, because the first group creates fifty of them. */
  #info(message: string): void {
    const level = this.#lastWrittenOffset === 0 ? 'DEBUG' : 'INFO'
    this.#parts.world.logger.log(
      level,
      'kafka.coordinator.runtime',
      `${this.#parts.topic}-${this.partition} ${message}`
    )
  }

  #error(message: string, error?: unknown): void {
    this.#parts.world.logger.log(
      'ERROR',
      'kafka.coordinator.runtime',
      `${this.#parts.topic}-${this.partition} ${message}`,
      error
    )
  }
}
