// One partition of `__transaction_state` as a state machine. In Apache Kafka: TransactionStateManager.
//
// `transactions` has the state from the log, and only replay changes it. A transaction is decided when its state is
// PrepareCommit or PrepareAbort. Then its markers are written to its partitions, and its completion to the log. That
// work starts when the decision is committed, and again after the coordinator was loaded.
import { TimelineMap } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import type { CoordinatorResult, CoordinatorShard, ShardEnvironment } from '../runtime/shard.ts'
import { ShardMemory } from '../runtime/state-memory.ts'
import type { TransactionCoordinatorConfig } from './config.ts'
import { chooseEarlyExpirations, type IdleId } from './early-expiration.ts'
import type { LastEnd } from './late-requests.ts'
import { type TransactionRecord, transactionRecord } from './records.ts'
import {
  complete,
  fence,
  isDecided,
  NEEDS_PRODUCER_ID,
  type TransactionMetadata,
  type TransactionPartitions
} from './transaction-metadata.ts'

export interface TransactionMarker {
  readonly producerId: number
  readonly producerEpoch: number
  readonly isCommit: boolean
  /** The leader epoch of the coordinator's partition. A partition rejects markers from an older coordinator. */
  readonly coordinatorEpoch: number
  /** With version 2, the marker's epoch must be newer than the epoch of the transaction's records. */
  readonly transactionVersion: number
}

/** Writes markers to the leaders of partitions, on any node. */
export interface MarkerWriter {
  /** Resolves when each partition has the marker or is deleted; retries while `isWanted` returns true. */
  write(marker: TransactionMarker, partitions: TransactionPartitions, isWanted: () => boolean): Promise<void>
}

export interface TransactionShardOptions {
  readonly config: TransactionCoordinatorConfig
  readonly markers: MarkerWriter
  /** An unused producer id. */
  readonly nextProducerId: () => number | Promise<number>
  /** The finalized level of transaction.version. */
  readonly transactionVersion: () => number
  /** The first producer id since the last recovery of the quorum. */
  readonly producerIdMin?: () => number
}

export type TransactionResult<Response> = CoordinatorResult<Response, TransactionRecord>

/** The delay before markers, or the completion of a transaction, are retried. */
const RETRY_MS = 500
/** How long a request waits for the end of the previous transaction. */
const FINISH_WAIT_MS = 1_000

/** The minimum idle time before an id may expire early. It is longer than a producer retries an EndTxn request. */
const EARLY_IDLE_MS = 5 * 60_000

const DONE: TransactionResult<void> = { records: [], response: undefined }

export class TransactionShard implements CoordinatorShard<TransactionRecord> {
  readonly transactions: TimelineMap<string, TransactionMetadata>
  readonly memory: ShardMemory
  readonly environment: ShardEnvironment<TransactionRecord>
  /** For the fence against late requests. It describes connections to this node, so it is not in the log. */
  readonly lastEnds = new Map<string, LastEnd>()
  /** The monotonic time at which this node became the coordinator. */
  loadedMs = 0
  readonly #config: TransactionCoordinatorConfig
  readonly #markers: MarkerWriter
  readonly #nextProducerId: () => number | Promise<number>
  readonly #transactionVersion: () => number
  readonly #producerIdMin: (() => number) | undefined
  /** The monotonic time at which each open transaction times out. */
  readonly #deadlinesMs: TimelineMap<string, number>
  /** Decided transactions whose markers are being written. */
  readonly #finishing = new Map<string, TransactionMetadata>()
  /** Requests that wait for the end of a transaction, by transactional id. */
  readonly #waiting = new Map<string, (() => void)[]>()
  /** The owners that recently had no idle id. This cache avoids a scan of all ids for each rejected request. */
  #withoutIdleIds = { sinceMs: 0, owners: new Set<string>() }
  #isLoaded = false

  constructor(environment: ShardEnvironment<TransactionRecord>, options: TransactionShardOptions) {
    this.environment = environment
    this.transactions = new TimelineMap(environment.registry)
    this.#deadlinesMs = new TimelineMap(environment.registry)
    this.memory = new ShardMemory(environment.registry)
    this.#config = options.config
    this.#markers = options.markers
    this.#nextProducerId = options.nextProducerId
    this.#transactionVersion = options.transactionVersion
    this.#producerIdMin = options.producerIdMin
  }

  get producerIdMin(): number {
    return this.#producerIdMin?.() ?? 0
  }

  get transactionVersion(): number {
    return this.#transactionVersion()
  }

  replay(
    _offset: number,
    _producerId: number,
    _producerEpoch: number,
    { transactionalId, metadata }: TransactionRecord
  ): void {
    this.#replayDeadline(transactionalId, metadata)
    if (metadata === null) {
      this.transactions.delete(transactionalId)
      this.memory.remove(transactionalId)
      this.lastEnds.delete(transactionalId)
      return
    }

    const before = this.transactions.set(transactionalId, metadata)
    this.memory.add(transactionalId, partitionBytes(metadata) - partitionBytes(before))
  }

  #replayDeadline(transactionalId: string, metadata: TransactionMetadata | null): void {
    if (metadata?.state !== 'Ongoing') {
      this.#deadlinesMs.delete(transactionalId)
      return
    }

    // Compaction may have removed the records between two transactions.
    const before = this.transactions.get(transactionalId)
    if (before?.state === 'Ongoing' && before.startMs === metadata.startMs) return
    this.#deadlinesMs.set(transactionalId, this.environment.toMonotonicMs(metadata.startMs) + metadata.timeoutMs)
  }

  /** Records of this topic never belong to a transaction. */
  replayEndTransactionMarker(): void {}

  onLoaded(): void {
    this.#isLoaded = true
    this.loadedMs = this.environment.monotonicMs()
    for (const [transactionalId, metadata] of this.transactions.entries()) {
      if (isDecided(metadata)) this.#finishLater(transactionalId, 0)
    }
    this.#scheduleAborts()
    this.#scheduleExpiration()
  }

  onUnloaded(): void {
    this.#isLoaded = false
    this.#finishing.clear()
    for (const transactionalId of [...this.#waiting.keys()]) this.#wake(transactionalId)
  }

  /** The result of a write that changes the state of a transactional id. */
  advance<Response>(
    transactionalId: string,
    metadata: TransactionMetadata,
    response: Response
  ): TransactionResult<Response> {
    const records = [this.#record(transactionalId, metadata)]
    return isDecided(metadata)
      ? { records, response, onAppended: (errorCode) => this.#onDecided(transactionalId, errorCode) }
      : { records, response }
  }

  /** Resolves when the decided transaction of the id is complete, or after a second. */
  whenFinished(transactionalId: string): Promise<void> {
    const metadata = this.transactions.get(transactionalId)
    if (metadata === undefined || !isDecided(metadata)) return Promise.resolve()

    return new Promise((resolve) => {
      const waiting = this.#waiting.get(transactionalId)
      if (waiting !== undefined) {
        waiting.push(resolve)
        return
      }

      this.#waiting.set(transactionalId, [resolve])
      this.environment.timers.schedule(`wait ${transactionalId}`, FINISH_WAIT_MS, () => {
        this.#wake(transactionalId)
        return DONE
      })
    })
  }

  #wake(transactionalId: string): void {
    const waiting = this.#waiting.get(transactionalId)
    if (waiting === undefined) return
    this.#waiting.delete(transactionalId)
    this.environment.timers.cancel(`wait ${transactionalId}`)
    for (const resolve of waiting) resolve()
  }

  #record(transactionalId: string, metadata: TransactionMetadata | null): TransactionRecord {
    return transactionRecord(transactionalId, metadata, this.transactionVersion)
  }

  // ---- from the decision to the completion

  #onDecided(transactionalId: string, errorCode: number): void {
    // After a timeout the decision may still be committed.
    if (errorCode === ErrorCode.NONE) this.#finish(transactionalId)
    else this.#finishLater(transactionalId, RETRY_MS)
  }

  /** Checks again whether the id has a decided transaction, and completes it when all writes are committed. */
  #finishLater(transactionalId: string, delayMs: number): void {
    this.environment.timers.schedule(`finish ${transactionalId}`, delayMs, () => {
      const metadata = this.transactions.get(transactionalId)
      if (metadata === undefined || !isDecided(metadata)) return DONE
      return { ...DONE, onAppended: (errorCode) => this.#onDecided(transactionalId, errorCode) }
    })
  }

  /** Writes the markers of a decided transaction, unless that is already in progress. */
  #finish(transactionalId: string): void {
    const decided = this.transactions.get(transactionalId)
    if (decided === undefined || !isDecided(decided) || this.#finishing.get(transactionalId) === decided) return
    this.#finishing.set(transactionalId, decided)

    const marker = {
      producerId: decided.producerId,
      producerEpoch: decided.producerEpoch,
      isCommit: decided.state === 'PrepareCommit',
      coordinatorEpoch: this.environment.leaderEpoch(),
      transactionVersion: decided.clientVersion
    }

    const isWanted = () => this.#isLoaded && this.#finishing.get(transactionalId) === decided
    this.environment.tasks.start(
      transactionalId,
      () => this.#markers.write(marker, decided.partitions, isWanted),
      (outcome) => this.#complete(transactionalId, decided, outcome)
    )
  }

  /** Writes the completion record if all markers were written, and otherwise retries the markers. */
  #complete(
    transactionalId: string,
    decided: TransactionMetadata,
    outcome: PromiseSettledResult<void>
  ): TransactionResult<void> {
    this.#finishing.delete(transactionalId)
    if (this.transactions.get(transactionalId) !== decided) return DONE

    if (outcome.status === 'rejected') {
      const id = JSON.stringify(transactionalId)
      this.environment.logger.log('WARN', LOGGER, `Could not write all markers of transaction ${id}`, outcome.reason)
      this.#finishLater(transactionalId, RETRY_MS)
      return DONE
    }

    return {
      records: [this.#record(transactionalId, complete(decided, this.environment.now()))],
      response: undefined,
      onAppended: (errorCode) => {
        if (errorCode === ErrorCode.NONE) this.#wake(transactionalId)
        else this.#finishLater(transactionalId, RETRY_MS)
      }
    }
  }

  // ---- timeouts and expiry

  #scheduleAborts(): void {
    this.environment.timers.schedule('abort', this.#config.abortIntervalMs, () => {
      this.#scheduleAborts()
      return this.#abortTimedOut()
    })
  }

  #abortTimedOut(): TransactionResult<void> {
    const now = this.environment.now()
    const monotonicMs = this.environment.monotonicMs()
    const records: TransactionRecord[] = []
    for (const [transactionalId, metadata] of this.transactions.entries()) {
      if ((this.#deadlinesMs.get(transactionalId) ?? Infinity) >= monotonicMs) continue

      const id = JSON.stringify(transactionalId)
      this.environment.logger.log(
        'INFO',
        LOGGER,
        `Transaction ${id} is aborted: it was open for more than ${metadata.timeoutMs} ms`
      )
      const fenced = fence(metadata, {
        transactionVersion: this.transactionVersion,
        producerIdMin: this.producerIdMin,
        now
      })
      if (fenced === NEEDS_PRODUCER_ID) this.#abortWithNewId(transactionalId, metadata)
      else records.push(this.#record(transactionalId, fenced))
    }

    return {
      records,
      response: undefined,
      isSplittable: true,
      onAppended: (errorCode) => {
        for (const { transactionalId } of records) this.#onDecided(transactionalId, errorCode)
      }
    }
  }

  /**
   * Aborts the transaction of a producer whose epochs are exhausted. If no new producer id is available, the next check
   * retries.
   */
  #abortWithNewId(transactionalId: string, open: TransactionMetadata): void {
    this.environment.tasks.start(
      transactionalId,
      async () => this.#nextProducerId(),
      (outcome) => {
        if (outcome.status === 'rejected') {
          this.environment.logger.log('WARN', LOGGER, 'No block of producer ids is available', outcome.reason)
          return DONE
        }

        if (this.transactions.get(transactionalId) !== open) return DONE
        const { transactionVersion, producerIdMin } = this
        const fenced = fence(open, {
          transactionVersion,
          producerIdMin,
          newProducerId: outcome.value,
          now: this.environment.now()
        })
        return fenced === NEEDS_PRODUCER_ID ? DONE : this.advance(transactionalId, fenced, undefined)
      }
    )
  }

  #scheduleExpiration(): void {
    this.environment.timers.schedule('expire', this.#config.expirationIntervalMs, () => {
      this.#scheduleExpiration()
      return this.#expire()
    })
  }

  /** Removes the ids that have been idle for transactional.id.expiration.ms. */
  #expire(): TransactionResult<void> {
    const before = this.environment.now() - this.#config.idExpirationMs
    const records: TransactionRecord[] = []
    for (const [transactionalId, metadata] of this.transactions.entries()) {
      if (isIdleSince(metadata, before)) records.push(this.#record(transactionalId, null))
    }
    return { records, response: undefined, isSplittable: true }
  }

  /**
   * Returns tombstones for some of the owner's idle ids before their normal expiration, because memory is short.
   * Fencing holds as after any expiration: a producer id is never reused, so the producer of a removed id can neither
   * add partitions nor end a transaction.
   */
  expireEarly(owner: string): TransactionRecord[] {
    const now = this.environment.now()
    const isSearchOutdated = Math.abs(now - this.#withoutIdleIds.sinceMs) >= RETRY_MS
    if (isSearchOutdated) this.#withoutIdleIds = { sinceMs: now, owners: new Set() }
    if (this.#withoutIdleIds.owners.has(owner)) return []

    const expired = chooseEarlyExpirations(this.#idleIds(owner, now - EARLY_IDLE_MS))
    if (expired.length === 0) this.#withoutIdleIds.owners.add(owner)
    return expired.map(({ transactionalId }) => this.#record(transactionalId, null))
  }

  *#idleIds(owner: string, sinceMs: number): Iterable<IdleId> {
    for (const [transactionalId, metadata] of this.transactions.entries()) {
      if (!isIdleSince(metadata, sinceMs) || this.memory.owner(transactionalId) !== owner) continue
      const { state, producerEpoch, updatedMs } = metadata
      yield { transactionalId, state, producerEpoch, updatedMs }
    }
  }
}

function isIdleSince({ state, updatedMs }: TransactionMetadata, sinceMs: number): boolean {
  return updatedMs <= sinceMs && (state === 'Empty' || state === 'CompleteCommit' || state === 'CompleteAbort')
}

const LOGGER = 'kafka.coordinator.transaction'
const TOPIC_BYTES = 100
const PARTITION_BYTES = 16
const USUAL_BYTES = 1_000

/** The memory for partitions beyond that of a usual transaction, which the estimate for its id includes. */
export function partitionBytes(metadata: TransactionMetadata | undefined): number {
  let bytes = 0
  for (const [topic, partitions] of metadata?.partitions ?? []) {
    bytes += TOPIC_BYTES + topic.length + PARTITION_BYTES * partitions.length
  }
  return Math.max(0, bytes - USUAL_BYTES)
}
