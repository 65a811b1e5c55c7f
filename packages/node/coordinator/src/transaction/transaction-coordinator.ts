// The transaction coordinator of a node: transactional ids and their transactions, kept in `__transaction_state`.
// It turns requests into responses, without access to sockets, the authorizer or metadata. transaction-metadata.ts
// decides each step, and transaction-shard.ts writes it and its markers.
//
// If the previous transaction is decided but not complete, a request waits for it up to a second, so that the client
// need not retry. If its connection closes meanwhile, the request changes nothing.
import { coordinatorPartition, TRANSACTION_STATE_TOPIC } from '@odradek/base'
import type {
  DescribeTransactionsResponse,
  EndTxnRequest,
  EndTxnResponse,
  InitProducerIdRequest,
  InitProducerIdResponse,
  Input,
  ListTransactionsRequest,
  ListTransactionsResponse
} from '@odradek/protocol'
import { ErrorCode } from '@odradek/protocol'
import { clientError } from '../group/result.ts'
import { regexProblem } from '../re2.ts'
import type { LoadError } from '../runtime/loader.ts'
import type { CoordinatorLog } from '../runtime/log.ts'
import type { RuntimeMetrics } from '../runtime/metrics.ts'
import { CoordinatorRuntime } from '../runtime/runtime.ts'
import type { CoordinatorWorld } from '../runtime/shard.ts'
import { NodeMemory } from '../runtime/state-memory.ts'
import { describeTransaction, listingFilter, matchIds, unknownStates } from './describe.ts'
import { LateRequestFence, type ProducerConnection } from './late-requests.ts'
import { type TransactionRecord, transactionRecordSerde } from './records.ts'
import {
  addPartitions,
  checkProducer,
  EPOCH_BUMP_VERSION,
  end,
  initialize,
  isDecided,
  NEEDS_PRODUCER_ID,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  type ProducerIdentity,
  successor,
  type TransactionMetadata,
  type TransactionPartitions
} from './transaction-metadata.ts'
import {
  partitionBytes,
  type TransactionResult,
  TransactionShard,
  type TransactionShardOptions
} from './transaction-shard.ts'

export interface TransactionCoordinatorOptions extends TransactionShardOptions {
  readonly world: CoordinatorWorld
  readonly log: CoordinatorLog
  /**
   * The number of partitions of `__transaction_state`, or transaction.state.log.num.partitions before the topic exists.
   */
  readonly partitions: () => number
  /** True if another broker may have become the coordinator without this one's knowledge. */
  readonly mayBeReplaced?: () => boolean
}

export interface TransactionRequestContext {
  readonly apiVersion: number
  /** True when the connection has closed. */
  readonly isAbandoned?: boolean
  readonly producerConnection?: ProducerConnection
  /** The owner of the transactional id that the request creates. */
  readonly identity?: { readonly owner: string }
}

type WriteContext = Pick<TransactionRequestContext, 'isAbandoned' | 'producerConnection'>

export interface TransactionWrite extends ProducerIdentity {
  readonly transactionalId: string
  readonly partitions: TransactionPartitions
  /** The transaction.version of the producer. */
  readonly clientVersion: number
}

/** The first version of EndTxn that increases the epoch and returns it. */
const END_WITH_BUMP_VERSION = 5
/** The number of waits for the previous transaction in one request. */
const ATTEMPTS_MAX = 3
const WARNING_INTERVAL_MS = 3_600_000
/** Errors that end a transaction or its producer. Outdated state causes them too, so only the true coordinator may report them. */
const STATE_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING
])

type Attempt<Response> = { readonly errorCode: number; readonly response: Response } | typeof NEEDS_PRODUCER_ID
type Operation<Response> = (
  shard: TransactionShard,
  newProducerId: number | undefined
) => TransactionResult<Attempt<Response>>

export class TransactionCoordinator {
  readonly #options: TransactionCoordinatorOptions
  readonly #runtime: CoordinatorRuntime<TransactionShard, TransactionRecord>
  readonly #memory: NodeMemory
  readonly #fence: LateRequestFence
  #warnedAtMs = Number.NEGATIVE_INFINITY

  constructor(options: TransactionCoordinatorOptions) {
    this.#options = options
    const { world, config, log } = options
    this.#fence = new LateRequestFence(world)
    const shards = () => this.#runtime.shards().map(({ memory }) => memory)
    this.#memory = new NodeMemory({
      world,
      subject: 'transactional ids',
      bytesMax: config.stateBytesMax,
      shards,
      expiresEarly: true
    })
    this.#runtime = new CoordinatorRuntime<TransactionShard, TransactionRecord>({
      world,
      topic: TRANSACTION_STATE_TOPIC,
      log,
      serde: transactionRecordSerde,
      config: config.runtime,
      createShard: (environment) => new TransactionShard(environment, options)
    })
  }

  get runtimeMetrics(): Readonly<RuntimeMetrics> {
    return this.#runtime.metrics
  }

  /** The number of requests that were rejected because they arrived late. */
  get lateRequests(): number {
    return this.#fence.rejections
  }

  /** The partition of `__transaction_state` whose leader coordinates the transactional id. */
  partitionFor(transactionalId: string): number {
    return coordinatorPartition(transactionalId, this.#options.partitions())
  }

  /** This node leads a partition of `__transaction_state`. */
  onElection(partition: number, leaderEpoch: number, onLoaded?: (error?: LoadError) => void): void {
    this.#runtime.load(partition, leaderEpoch, onLoaded)
  }

  /** This node no longer leads the partition, as of `leaderEpoch`; without an epoch the partition was deleted. */
  onResignation(partition: number, leaderEpoch?: number): void {
    this.#runtime.unload(partition, leaderEpoch)
  }

  close(): void {
    this.#runtime.close()
  }

  initProducerId(
    context: TransactionRequestContext,
    request: InitProducerIdRequest
  ): Promise<Input<InitProducerIdResponse>> {
    const refuse = (errorCode: number) => ({ errorCode, producerId: NO_PRODUCER_ID, producerEpoch: NO_PRODUCER_EPOCH })
    const transactionalId = request.transactionalId ?? ''
    const errorCode = this.#checkInitialize(request)
    if (errorCode !== ErrorCode.NONE) return Promise.resolve(refuse(errorCode))

    const { producerId, producerEpoch, transactionTimeoutMs: timeoutMs } = request
    const expected = producerId === NO_PRODUCER_ID ? undefined : { producerId, producerEpoch }
    return this.#write<Input<InitProducerIdResponse>>(context, transactionalId, refuse, (shard, newProducerId) => {
      const current = shard.transactions.get(transactionalId)

      // A new id needs memory. If memory is short, idle ids expire first, and CONCURRENT_TRANSACTIONS triggers a retry.
      shard.memory.sender = context.identity?.owner ?? ''
      const owner = current === undefined ? this.#memory.ownerToShrink(shard.memory, transactionalId) : undefined
      const tombstones = owner === undefined ? [] : shard.expireEarly(owner)
      if (tombstones.length > 0) {
        this.#warnOfEarlyExpiration(shard, tombstones[0].transactionalId)
        return { records: tombstones, response: failed(ErrorCode.CONCURRENT_TRANSACTIONS, refuse), isSplittable: true }
      }
      if (owner !== undefined && !this.#memory.hasRoom(shard.memory, transactionalId)) {
        return unchanged(failed(ErrorCode.COORDINATOR_NOT_AVAILABLE, refuse))
      }

      const now = shard.environment.now()
      const { transactionVersion, producerIdMin } = shard
      const next = initialize(current, { timeoutMs, expected, newProducerId, transactionVersion, producerIdMin, now })
      if (next === NEEDS_PRODUCER_ID) return unchanged(next)
      if (typeof next === 'number') return unchanged(failed(next, refuse))
      // An earlier producer's open transaction is aborted first, and then the request is retried.
      if (isDecided(next))
        return shard.advance(transactionalId, next, failed(ErrorCode.CONCURRENT_TRANSACTIONS, refuse))

      const response = { errorCode: ErrorCode.NONE, producerId: next.producerId, producerEpoch: next.producerEpoch }
      return shard.advance(transactionalId, next, { errorCode: ErrorCode.NONE, response })
    })
  }

  #warnOfEarlyExpiration({ environment, memory, transactions }: TransactionShard, expiredId: string): void {
    const nowMs = this.#options.world.clock.monotonicMs()
    if (nowMs - this.#warnedAtMs < WARNING_INTERVAL_MS) return
    this.#warnedAtMs = nowMs

    const now = environment.now()
    const minutes = Math.round((now - (transactions.get(expiredId)?.updatedMs ?? now)) / 60_000)
    const message =
      `Transactional ids of ${memory.owner(expiredId) || 'earlier coordinators'} expire after ${minutes} idle minutes, ` +
      'because memory is short: a larger heap (--max-old-space-size) keeps them longer. ' +
      "Flink's sink needs few ids with the naming strategy POOLING"
    environment.logger.log('WARN', 'kafka.coordinator.transaction', message)
  }

  #checkInitialize({
    transactionalId,
    transactionTimeoutMs,
    enable2Pc,
    keepPreparedTxn
  }: InitProducerIdRequest): number {
    const { config } = this.#options
    if (transactionalId === null || transactionalId === '') return ErrorCode.INVALID_REQUEST
    if (enable2Pc && !config.isTwoPhaseCommitEnabled) return ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    if (enable2Pc || keepPreparedTxn) return ErrorCode.UNSUPPORTED_VERSION
    const isValid = transactionTimeoutMs > 0 && transactionTimeoutMs <= config.maxTimeoutMs
    return isValid ? ErrorCode.NONE : ErrorCode.INVALID_TRANSACTION_TIMEOUT
  }

  /** Adds partitions to the producer's transaction, which begins with the first one. Returns an error code. */
  addPartitions(context: WriteContext, write: TransactionWrite): Promise<number> {
    const { transactionalId } = write
    if (transactionalId === '') return Promise.resolve(ErrorCode.INVALID_REQUEST)
    const refuse = (errorCode: number) => errorCode
    return this.#writeUnlessLate<number>(context, write, refuse, (shard) => {
      const current = shard.transactions.get(transactionalId)
      const next = addPartitions(current, { ...write, now: shard.environment.now() })
      if (typeof next === 'number') return unchanged(failed(next, refuse))

      const needsMemory = partitionBytes(next) > partitionBytes(current)
      if (needsMemory && !this.#memory.hasRoom(shard.memory, transactionalId)) {
        return unchanged(failed(ErrorCode.COORDINATOR_NOT_AVAILABLE, refuse))
      }
      return shard.advance(transactionalId, next, failed(ErrorCode.NONE, refuse))
    })
  }

  /**
   * Checks whether partitions belong to the producer's transaction. The returned function gives each partition's error
   * code.
   */
  async verifyPartitions(
    context: Pick<TransactionRequestContext, 'isAbandoned'>,
    write: TransactionWrite
  ): Promise<(topic: string, partition: number) => number> {
    const { transactionalId } = write
    if (transactionalId === '') return () => ErrorCode.INVALID_REQUEST
    type Verdict = (topic: string, partition: number) => number
    const refuse =
      (errorCode: number): Verdict =>
      () =>
        errorCode
    return this.#write<Verdict>(context, transactionalId, refuse, (shard) => {
      const current = shard.transactions.get(transactionalId)
      const errorCode = checkProducer(current, write)
      if (errorCode !== ErrorCode.NONE) return unchanged(failed(errorCode, refuse))

      const isAdded = (topic: string, partition: number) => current?.partitions.get(topic)?.includes(partition) === true
      const verdict: Verdict = (topic, partition) =>
        isAdded(topic, partition) ? ErrorCode.NONE : ErrorCode.TRANSACTION_ABORTABLE
      return unchanged({ errorCode, response: verdict })
    })
  }

  endTransaction(context: TransactionRequestContext, request: EndTxnRequest): Promise<Input<EndTxnResponse>> {
    const { transactionalId, producerId, producerEpoch, committed: isCommit } = request
    const refuse = (errorCode: number) => ({ errorCode, producerId: NO_PRODUCER_ID, producerEpoch: NO_PRODUCER_EPOCH })
    if (transactionalId === '') return Promise.resolve(refuse(ErrorCode.INVALID_REQUEST))
    const clientVersion = context.apiVersion >= END_WITH_BUMP_VERSION ? EPOCH_BUMP_VERSION : 0

    const producer = { transactionalId, producerId, producerEpoch, clientVersion }
    return this.#writeUnlessLate<Input<EndTxnResponse>>(context, producer, refuse, (shard, newProducerId) => {
      const current = shard.transactions.get(transactionalId)
      const now = shard.environment.now()
      const { producerIdMin } = shard
      const next = end(current, {
        producerId,
        producerEpoch,
        isCommit,
        clientVersion,
        newProducerId,
        producerIdMin,
        now
      })

      if (next === NEEDS_PRODUCER_ID) return unchanged(next)

      const connection = this.#fencedConnection(context, clientVersion)
      if (connection !== undefined && (typeof next !== 'number' || next === ErrorCode.NONE)) {
        const { id: connectionId, openedMs: connectionOpenedMs } = connection
        const atMs = shard.environment.monotonicMs()
        shard.lastEnds.set(transactionalId, { producerId, producerEpoch, atMs, connectionId, connectionOpenedMs })
      }
      if (typeof next !== 'number') return shard.advance(transactionalId, next, ended(next))

      // NONE means that the request is a retry, and that its transaction has already ended with the requested outcome.
      const isRepetition = next === ErrorCode.NONE && current !== undefined
      return unchanged(isRepetition ? ended(current) : failed(next, refuse))
    })
  }

  describe(transactionalIds: readonly string[]): Input<DescribeTransactionsResponse> {
    const transactionStates = transactionalIds.map((transactionalId) => {
      if (transactionalId === '') return { transactionalId, errorCode: ErrorCode.INVALID_REQUEST }
      return this.#runtime.read<ReturnType<typeof describeTransaction>>(
        this.partitionFor(transactionalId),
        ({ transactions }, committedOffset) =>
          describeTransaction(transactionalId, transactions.get(transactionalId, committedOffset)),
        (errorCode) => ({ transactionalId, errorCode: clientError(errorCode) })
      )
    })
    return { transactionStates }
  }

  async list(request: ListTransactionsRequest): Promise<Input<ListTransactionsResponse>> {
    const listed: { transactionalId: string; producerId: number; transactionState: string }[] = []
    const { clock, scheduler } = this.#options.world
    const isListed = listingFilter(request, clock.now())

    const pattern = request.transactionalIdPattern ?? ''
    if (pattern !== '' && regexProblem(pattern) !== undefined) {
      return { errorCode: ErrorCode.INVALID_REGULAR_EXPRESSION }
    }

    for (const partition of this.#runtime.partitions()) {
      if (this.#runtime.availability(partition) === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) {
        return { errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }
      }
      this.#runtime.read<void>(
        partition,
        ({ transactions }, committedOffset) => {
          for (const [transactionalId, metadata] of transactions.entries(committedOffset)) {
            if (!isListed(metadata)) continue
            listed.push({ transactionalId, producerId: metadata.producerId, transactionState: metadata.state })
          }
        },
        () => undefined
      )
    }

    const pause = () => scheduler.turn('transaction listings')
    const transactionStates = pattern === '' ? listed : await matchIds(listed, pattern, pause)
    if (transactionStates === undefined) return { errorCode: ErrorCode.INVALID_REGULAR_EXPRESSION }
    return { errorCode: ErrorCode.NONE, unknownStateFilters: unknownStates(request.stateFilters), transactionStates }
  }

  /** The request's connection, unless the fence is disabled or the producer's epochs make it unnecessary. */
  #fencedConnection(context: WriteContext, clientVersion: number): ProducerConnection | undefined {
    const isFenced = this.#options.config.fencesLateRequests === true && clientVersion < EPOCH_BUMP_VERSION
    return isFenced ? context.producerConnection : undefined
  }

  /** A late request gets an error that clients retry on the same connection, where the retry is not late. */
  #writeUnlessLate<Response>(
    context: WriteContext,
    producer: Omit<TransactionWrite, 'partitions'>,
    refuse: (errorCode: number) => Response,
    operation: Operation<Response>
  ): Promise<Response> {
    const { transactionalId } = producer
    const connection = this.#fencedConnection(context, producer.clientVersion)
    if (connection === undefined) return this.#write(context, transactionalId, refuse, operation)

    const admitted = this.#runtime.read<boolean | Promise<boolean>>(
      this.partitionFor(transactionalId),
      ({ lastEnds, loadedMs }) =>
        this.#fence.admit(connection, producer, { lastEnd: lastEnds.get(transactionalId), loadedMs }),
      // The write reports that this node is not the coordinator.
      () => true
    )
    const proceed = (isAdmitted: boolean) =>
      isAdmitted
        ? this.#write(context, transactionalId, refuse, operation)
        : Promise.resolve(refuse(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS))
    return typeof admitted === 'boolean' ? proceed(admitted) : admitted.then(proceed)
  }

  /**
   * Runs the operation as a write to the id's shard. Retries it with a new producer id if it needs one, and after a
   * transaction that blocked it has completed.
   */
  async #write<Response>(
    context: Pick<TransactionRequestContext, 'isAbandoned'>,
    transactionalId: string,
    refuse: (errorCode: number) => Response,
    operation: Operation<Response>
  ): Promise<Response> {
    const partition = this.partitionFor(transactionalId)
    const fail = (errorCode: number): Attempt<Response> => failed(clientError(errorCode), refuse)
    let newProducerId: number | undefined
    let attempt = 1
    for (;;) {
      const outcome = await this.#runtime.write(
        'transaction',
        partition,
        (shard) => operation(shard, newProducerId),
        fail
      )
      if (outcome === NEEDS_PRODUCER_ID) {
        newProducerId = await this.#newProducerId()
        if (newProducerId === undefined) return refuse(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        continue
      }

      if (STATE_ERRORS.has(outcome.errorCode) && this.#options.mayBeReplaced?.())
        return refuse(ErrorCode.NOT_COORDINATOR)
      if (outcome.errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS || attempt >= ATTEMPTS_MAX) return outcome.response
      attempt++
      await this.#runtime.read<Promise<void>>(
        partition,
        (shard) => shard.whenFinished(transactionalId),
        () => Promise.resolve()
      )
      if (context.isAbandoned === true) return outcome.response
    }
  }

  async #newProducerId(): Promise<number | undefined> {
    try {
      return await this.#options.nextProducerId()
    } catch (error) {
      this.#options.world.logger.log(
        'WARN',
        'kafka.coordinator.transaction',
        'No block of producer ids is available',
        error
      )
      return undefined
    }
  }
}

/** The response to EndTxn, with the id and epoch for the producer's next transaction. */
function ended(metadata: TransactionMetadata): Attempt<Input<EndTxnResponse>> {
  return { errorCode: ErrorCode.NONE, response: { errorCode: ErrorCode.NONE, ...successor(metadata) } }
}

function failed<Response>(
  errorCode: number,
  refuse: (errorCode: number) => Response
): { errorCode: number; response: Response } {
  return { errorCode, response: refuse(errorCode) }
}

function unchanged<Response>(response: Response): TransactionResult<Response> {
  return { records: [], response }
}
