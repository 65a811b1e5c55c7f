// The transactions of one producer (KIP-98, KIP-360, KIP-447, KIP-890): a state machine and its requests to the
// coordinators.
//
// uninitialized → ready → inTransaction → committing | aborting → ready. A commit without a response leaves the outcome
// undecided, and the caller must commit again or abort. An error within a transaction makes it abortable: every method
// except abort throws that error. An error is fatal if it shows that another producer has the same id, or that this
// producer may not continue. Every method then throws it, and the application needs a new producer. The exceptions are an
// expired id (see `renew`), and a denial or an abort that came too late (see `resume`).

import { assert, copyReason } from '@odradek/base'
import {
  AddOffsetsToTxnRequest,
  AddOffsetsToTxnResponse,
  AddPartitionsToTxnRequest,
  AddPartitionsToTxnResponse,
  EndTxnRequest,
  EndTxnResponse,
  ErrorCode,
  InitProducerIdRequest,
  InitProducerIdResponse,
  TxnOffsetCommitRequest,
  TxnOffsetCommitResponse
} from '@odradek/protocol'
import type { OffsetToCommit } from '../admin/group-offsets.ts'
import { describeTransactions } from '../admin/transactions.ts'
import { nameCoordinatorPermission, nameReadPermission } from '../denials.ts'
import { trace } from '../diagnostics.ts'
import { errorForCode, KafkaError, toKafkaError, withOutcome } from '../errors.ts'
import { findReadTopicIds, metadataSources } from '../metadata-sources.ts'
import type { Cluster, Target } from '../network/cluster.ts'
import { unlessAborted } from '../network/retry.ts'
import { findOmitted } from '../partition-checks.ts'
import { type CallOptions, partitionKey } from '../types.ts'
import type { SequenceManager } from './identity.ts'
import { OffsetTopicIds } from './offset-topic-ids.ts'
import type { PartitionQueue } from './partition-queue.ts'
import type { ProducerIdentity } from './producer-batch.ts'
import type { SenderTransactions } from './sender.ts'
import type { GroupMetadata } from './types.ts'

type State =
  'uninitialized' | 'ready' | 'inTransaction' | 'committing' | 'undecided' | 'aborting' | 'abortable' | 'fatal'

export interface TransactionOptions {
  readonly cluster: Cluster
  readonly transactionalId: string
  readonly timeoutMs: number
  readonly identity: SequenceManager
  readonly wake: () => void
  /**
   * Called when the transaction has failed, or the producer has a fatal error, so that pending records can fail
   * immediately.
   */
  readonly onFailure: (error: KafkaError, isFatal: boolean) => void
}

const fatalErrors: ReadonlySet<number> = new Set([
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.TRANSACTION_COORDINATOR_FENCED,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  ErrorCode.UNSUPPORTED_VERSION,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT
])

/** The fatal errors that leave the producer's id and epoch valid. INVALID_TXN_STATE is fatal only for an abort. */
const resumableErrors: ReadonlySet<number> = new Set([
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  ErrorCode.INVALID_TXN_STATE
])

/** The first version of TxnOffsetCommit that contains the consumer's membership (KIP-447). */
const MEMBERS_FROM = 3
const TOPIC_IDS_FROM = 6
/** Older request versions report these errors as ILLEGAL_GENERATION, so they are mapped to that for consistency. */
const outdatedMember: ReadonlySet<number> = new Set([ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.STALE_MEMBER_EPOCH])

export class TransactionManager implements SenderTransactions {
  readonly transactionalId: string
  isVersion2 = false
  /**
   * Brokers before 2.5 cannot bump a producer's epoch, so the producer can continue only while its sequence numbers are
   * known.
   */
  #canBumpEpoch = true
  /** Undefined if the brokers accept offsets only by topic name. */
  #topicIds: OffsetTopicIds | undefined
  readonly #cluster: Cluster
  readonly timeoutMs: number
  readonly #identity: SequenceManager
  readonly #wake: () => void
  readonly #onFailure: TransactionOptions['onFailure']
  #state: State = 'uninitialized'
  #error: KafkaError | undefined
  #renewing: Promise<void> | undefined
  readonly #added = new Set<PartitionQueue>()
  readonly #toAdd = new Set<PartitionQueue>()
  #adding: Promise<void> | undefined
  /** True if the coordinator may know about the transaction, which then needs an EndTxn request. */
  #isStarted = false
  #needsEpoch = false
  /** The commit requests of this transaction that were sent, except those that the coordinator refused. */
  #commitsInDoubt = 0
  #hasWarnedOfOldBroker = false
  /** The state to return to when a commit is cancelled before its request. */
  #beforeCommit: State = 'inTransaction'
  /** Requests that the end of the transaction must not overtake, even when the program has not awaited them. */
  readonly #sendingOffsets = new Set<Promise<void>>()

  constructor(options: TransactionOptions) {
    this.transactionalId = options.transactionalId
    this.#cluster = options.cluster
    this.timeoutMs = options.timeoutMs
    this.#identity = options.identity
    this.#wake = options.wake
    this.#onFailure = options.onFailure
  }

  get isInTransaction(): boolean {
    return this.#state === 'inTransaction' || this.#state === 'abortable' || this.#state === 'undecided'
  }

  /** True when the next commit will report failed records. */
  get reportsFailures(): boolean {
    return this.#state === 'inTransaction' || this.#state === 'abortable' || this.#state === 'fatal'
  }

  get isReady(): boolean {
    return this.#state === 'ready'
  }

  get isUninitialized(): boolean {
    return this.#state === 'uninitialized'
  }

  /** True if a commit is running, or has failed but may have taken effect. */
  get mayHaveCommitted(): boolean {
    return this.#commitsInDoubt > 0 || this.#state === 'committing'
  }

  get mustRepeatCommit(): boolean {
    return this.#commitsInDoubt > 0 && this.#state === 'undecided'
  }

  /** Fences older producers with this id and ends their open transactions. Has no effect once it has succeeded. */
  async init(options: CallOptions = {}): Promise<void> {
    this.#throwIfFatal()
    if (!this.isUninitialized) return
    await this.#initProducerId({ producerId: -1, producerEpoch: -1 }, options)
    this.#enter('ready')
  }

  /** True if the coordinator no longer knows this producer, so that `renew` may help. */
  get isExpired(): boolean {
    return this.#canBumpEpoch && this.fatalError?.errorCode === ErrorCode.INVALID_PRODUCER_ID_MAPPING
  }

  /**
   * Registers an expired id again. The request contains the old producer id, so the coordinator fences this producer if
   * another one has registered since. However, the coordinator has forgotten the owners from before the expiry. The
   * application therefore always gets an error first, because its in-memory state may be stale.
   */
  renew(options: CallOptions): Promise<void> {
    this.#renewing ??= this.#initProducerId(this.#current, options)
      .then(() => this.#becomeReady())
      .finally(() => {
        this.#renewing = undefined
      })
    return this.#renewing
  }

  get isResumable(): boolean {
    return resumableErrors.has(this.fatalError?.errorCode ?? ErrorCode.NONE)
  }

  /**
   * Returns to the interrupted transaction, which the caller must then end. The producer keeps its id and epoch, so it
   * cannot fence a successor.
   */
  resume(): void {
    assert(this.isResumable, 'a fenced producer stays fenced')
    if (this.#identity.current === undefined) this.#enter('uninitialized')
    else this.#enter(this.#commitsInDoubt > 0 ? 'undecided' : 'abortable')
    if (!this.isAbortable) this.#error = undefined
  }

  /** Returns the reason why the open transaction can no longer commit, if that is certain. Asks the coordinator. */
  async findFailure(): Promise<KafkaError | undefined> {
    if (this.#error !== undefined) return this.fatalError ?? this.#abortableError()
    if (!this.#isStarted) return undefined

    // The coordinator bumps the epoch when it aborts a transaction.
    const { producerId, producerEpoch } = this.#current
    const described = await describeTransactions(this.#cluster, [this.transactionalId], {}).catch(() => undefined)
    const known = described?.get(this.transactionalId)
    const isAborted = known !== undefined && (known.producerId !== producerId || known.producerEpoch > producerEpoch)
    return isAborted ? this.#abortedByBrokerError() : undefined
  }

  begin(): void {
    this.#expect('ready', 'begin a transaction')
    this.#enter('inTransaction')
  }

  /** Called before each record. */
  checkSend(): void {
    this.#throwIfFailed()
    if (this.#state === 'undecided') throw stateError('The commit got no response: commit again, or abort')
    if (this.#state !== 'inTransaction')
      throw stateError(
        `A producer with transactional.id can only send inside a transaction: begin one first (current state: ${this.#state})`
      )
  }

  /** Called when the producer has accepted a record for this partition. */
  add(queue: PartitionQueue): void {
    if (this.#added.has(queue) || this.#toAdd.has(queue)) return
    if (this.isVersion2) {
      this.#added.add(queue)
      this.#isStarted = true
    } else this.#toAdd.add(queue)
  }

  maySend(queue: PartitionQueue): boolean {
    if (this.#added.has(queue)) return this.#state !== 'fatal'
    if (this.#toAdd.size > 0 && this.#adding === undefined && this.#isRunning) this.#startAdding()
    return false
  }

  /** Called for a failed batch, or for a record that did not reach one. */
  batchFailed(error: KafkaError): void {
    if (fatalErrors.has(error.errorCode)) this.#becomeFatal(error)
    else if (this.#isRunning) this.#becomeAbortable(error)
  }

  /** Called for work that has joined the transaction. Its batches report their own errors, which may be fatal. */
  workFailed(error: KafkaError): void {
    if (this.#isRunning) this.#becomeAbortable(error)
  }

  /** Stops accepting records, because a record that is sent after the flush would not be in the transaction. */
  beginCommit(): void {
    this.#throwIfFailed()
    if (this.#state !== 'undecided') this.#expect('inTransaction', 'commit')
    this.#beforeCommit = this.#state
    this.#enter('committing')
  }

  /** Continues the transaction after a cancelled flush. */
  cancelCommit(): void {
    if (this.#state === 'committing') this.#enter(this.#beforeCommit)
  }

  /** Called after a flush: throws earlier failures, and the transaction then remains open for an abort. */
  async commit(options: CallOptions): Promise<void> {
    try {
      await unlessAborted(Promise.allSettled(this.#sendingOffsets), options.signal)
    } catch (error) {
      this.cancelCommit()
      throw error
    }
    this.#throwIfFailed()
    // A record was lost during the flush, and the program has already begun to abort.
    if (this.#state !== 'committing')
      throw this.#error === undefined ? stateError('The transaction was aborted') : this.#abortableError()
    await this.#end(true, options)
  }

  /** Ignores failures from now on. Can be called again after an incomplete abort. */
  beginAbort(): void {
    this.#throwIfFatal()
    if (!this.isInTransaction && this.#state !== 'aborting') this.#expect('inTransaction', 'abort')
    // An EndTxn request without a response may still arrive. A new epoch prevents it from ending a later transaction.
    if (this.#state === 'undecided' || this.#state === 'aborting') this.#needsEpoch = true
    this.#enter('aborting')
  }

  /** Called after unsent batches were dropped and the sent ones are done. */
  async abort(options: CallOptions): Promise<void> {
    await unlessAborted(Promise.allSettled([this.#adding, ...this.#sendingOffsets]), options.signal)
    this.#throwIfFatal()
    await this.#end(false, options)
  }

  async sendOffsets(offsets: readonly OffsetToCommit[], group: GroupMetadata, options: CallOptions): Promise<void> {
    this.checkSend()
    if (offsets.length === 0) return
    const sending = this.#sendOffsets(offsets, group, options)
    this.#sendingOffsets.add(sending)
    await sending.finally(() => this.#sendingOffsets.delete(sending))
  }

  async #sendOffsets(offsets: readonly OffsetToCommit[], group: GroupMetadata, options: CallOptions): Promise<void> {
    try {
      if (!this.isVersion2) await this.#addOffsets(group.groupId, options)
      this.#isStarted = true
      await this.#commitOffsets(offsets, group, options)
    } catch (error) {
      throw this.#failTransaction(error)
    }
  }

  // ---- requests

  get #coordinator(): Target {
    return { coordinator: this.transactionalId, type: 'transaction' }
  }

  async #initProducerId(before: ProducerIdentity, options: CallOptions): Promise<void> {
    const body = { transactionalId: this.transactionalId, transactionTimeoutMs: this.timeoutMs, ...before }
    try {
      const response = await this.#cluster.call(
        this.#coordinator,
        InitProducerIdRequest,
        InitProducerIdResponse,
        body,
        {
          ...options,
          maxVersion: 5,
          findError: (response) => errorForCode(response.errorCode)
        }
      )
      await this.#learnVersion(options)
      this.#identity.set({ producerId: response.producerId, producerEpoch: response.producerEpoch })
    } catch (error) {
      throw this.#fatalOrSame(
        error instanceof KafkaError ? nameCoordinatorPermission(error, this.transactionalId) : error
      )
    }
  }

  /** Version 2 when the cluster has finalized transaction.version 2 and the coordinator supports its requests. */
  async #learnVersion(options: CallOptions): Promise<void> {
    const cluster = this.#cluster
    const connection = await cluster.retry('Connecting to the transaction coordinator', options, async (signal) => {
      try {
        return await cluster.connection(await cluster.coordinator('transaction', this.transactionalId, { signal }), {
          signal
        })
      } catch (error) {
        cluster.forgetCoordinator('transaction', this.transactionalId)
        throw error
      }
    })
    this.#canBumpEpoch = connection.versionFor(InitProducerIdRequest) >= 3
    this.isVersion2 = (connection.features.get('transaction.version') ?? 0) >= 2
    const hasTopicIds = this.isVersion2 && connection.versionFor(TxnOffsetCommitRequest) >= TOPIC_IDS_FROM
    this.#topicIds = hasTopicIds ? new OffsetTopicIds(cluster) : undefined
  }

  #startAdding(): void {
    const queues = [...this.#toAdd]
    this.#toAdd.clear()
    this.#isStarted = true
    this.#adding = this.#addPartitions(queues)
      .then(
        () => {
          for (const queue of queues) this.#added.add(queue)
        },
        (error) => {
          this.#failTransaction(error)
        }
      )
      .finally(() => {
        this.#adding = undefined
        this.#wake()
      })
  }

  async #addPartitions(queues: readonly PartitionQueue[]): Promise<void> {
    const byTopic = Map.groupBy(queues, ({ topic }) => topic)
    const v3AndBelowTopics = [...byTopic].map(([name, of]) => ({
      name,
      partitions: of.map(({ partition }) => partition)
    }))
    const body = {
      v3AndBelowTransactionalId: this.transactionalId,
      v3AndBelowProducerId: this.#current.producerId,
      v3AndBelowProducerEpoch: this.#current.producerEpoch,
      v3AndBelowTopics
    }

    await this.#cluster.call(this.#coordinator, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, body, {
      // From version 4 on, only brokers use this request.
      maxVersion: 3,
      findError: ({ resultsByTopicV3AndBelow }) => {
        const codes = resultsByTopicV3AndBelow.flatMap(({ resultsByPartition }) =>
          resultsByPartition.map((each) => each.partitionErrorCode)
        )
        // OPERATION_NOT_ATTEMPTED only means that another partition failed, so report that partition's error.
        const code = codes.find((each) => each !== ErrorCode.NONE && each !== ErrorCode.OPERATION_NOT_ATTEMPTED)
        const added = resultsByTopicV3AndBelow.flatMap(({ name, resultsByPartition }) =>
          resultsByPartition
            .filter(({ partitionErrorCode }) => partitionErrorCode === ErrorCode.NONE)
            .map(({ partitionIndex }) => partitionKey(name, partitionIndex))
        )
        return errorForCode(code ?? ErrorCode.NONE) ?? findOmitted(queues, new Set(added))
      }
    })
  }

  async #addOffsets(groupId: string, options: CallOptions): Promise<void> {
    this.#isStarted = true
    const body = { transactionalId: this.transactionalId, ...this.#current, groupId }
    await this.#cluster.call(this.#coordinator, AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, body, {
      ...options,
      findError: (response) => errorForCode(response.errorCode)
    })
  }

  async #commitOffsets(offsets: readonly OffsetToCommit[], group: GroupMetadata, options: CallOptions): Promise<void> {
    const byTopic = Map.groupBy(offsets, ({ topic }) => topic)
    const { groupId, memberId = '', groupInstanceId = null } = group
    let { generationId = -1 } = group
    const readIds = findReadTopicIds(group, offsets)
    const producer = { transactionalId: this.transactionalId, groupId, ...this.#current }
    const isNamed = generationId >= 0 || memberId !== ''
    const target: Target = { coordinator: groupId, type: 'group' }
    const cluster = this.#cluster

    const recreatedTopic = await cluster.retry('TxnOffsetCommit', options, async (signal) => {
      const ids = await this.#topicIds?.find([...byTopic.keys()], target, { signal, expected: new Map(readIds) })
      const [recreated] = readIds.find(([name, id]) => ids !== undefined && ids.get(name) !== id) ?? []
      if (recreated !== undefined) return recreated

      const topics = [...byTopic].map(([name, of]) => ({
        name,
        topicId: ids?.get(name),
        partitions: of.map((each) => toPartition(each, metadataSources.get(group)?.starts.writeNote(name)))
      }))
      const body = (version: number) => {
        if (version >= MEMBERS_FROM) return { ...producer, topics, generationId, memberId, groupInstanceId }
        if (isNamed) this.#warnOfOldBroker()
        return { ...producer, topics }
      }
      const maxVersion = ids !== undefined ? TOPIC_IDS_FROM : this.isVersion2 ? 5 : 4
      const response = await cluster.attempt(target, TxnOffsetCommitRequest, TxnOffsetCommitResponse, body, {
        signal,
        maxVersion
      })
      const codes = response.topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode))
      const code = codes.find((each) => each !== ErrorCode.NONE) ?? ErrorCode.NONE
      // Unknown partitions are retried, as in the Java client, because they may be new.
      const error =
        errorForCode(isNamed && outdatedMember.has(code) ? ErrorCode.ILLEGAL_GENERATION : code) ??
        findOmitted(offsets, new Set(listResultKeys(response, topics)))
      if (error === undefined) return undefined
      if (code === ErrorCode.UNKNOWN_TOPIC_ID) this.#topicIds?.forget()
      cluster.noticeError(target, error)
      if (error.errorCode !== ErrorCode.ILLEGAL_GENERATION) {
        const topic = response.topics.find(({ partitions }) => partitions.some(({ errorCode }) => errorCode === code))
        const name = topic?.name || topics.find(({ topicId }) => topicId === topic?.topicId)?.name
        throw nameReadPermission(error, groupId, name)
      }

      const renewed = metadataSources.get(group)?.renew(offsets, generationId)
      if (renewed === undefined) throw error
      generationId = renewed
      throw new KafkaError(error.errorCode, { message: error.message, cause: error, retriable: true })
    })

    if (recreatedTopic === undefined) metadataSources.get(group)?.assignment.settle(offsets)
    else {
      const message = `The topic ${recreatedTopic} was deleted and created again, so the offsets belong to the deleted topic`
      throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, { message })
    }
  }

  /** Logs the warning only once. */
  #warnOfOldBroker(): void {
    if (this.#hasWarnedOfOldBroker) return
    this.#hasWarnedOfOldBroker = true
    const message =
      'Brokers before Kafka 2.5 accept transactional offsets even from a consumer that its group has removed: records may be processed twice'
    this.#cluster.world.logger.log('WARN', 'odradek.client.Producer', message)
  }

  async #end(isCommit: boolean, options: CallOptions): Promise<void> {
    assert(!isCommit || this.#error === undefined, 'a transaction that lacks a record or an offset is not committed')
    const needsEpoch =
      this.#needsEpoch || this.#identity.needsNewEpoch || (this.#error !== undefined && this.#canBumpEpoch)

    try {
      if (this.#isStarted) await this.#sendEnd(isCommit, options)

      // Transaction version 2 bumps the epoch with each transaction. With version 1, a new epoch must be requested if
      // sequence numbers may have been lost.
      if (needsEpoch && !this.isVersion2) await this.#initProducerId(this.#current, options)
    } catch (error) {
      throw this.#failCompletion(this.#explainEnd(error, isCommit))
    }
    this.#becomeReady()
  }

  async #sendEnd(isCommit: boolean, options: CallOptions): Promise<void> {
    const request = { transactionalId: this.transactionalId, ...this.#current, committed: isCommit }
    // Called for each attempt that has a connection.
    const body = () => {
      if (isCommit) this.#commitsInDoubt++
      return request
    }
    const findError = ({ errorCode }: EndTxnResponse): KafkaError | undefined => {
      const error = errorForCode(errorCode)
      // A coordinator can return a retriable error after it has written the decision to its log.
      if (isCommit && error?.fatal && errorCode !== ErrorCode.UNKNOWN_SERVER_ERROR) this.#commitsInDoubt--
      if (errorCode !== ErrorCode.INVALID_TXN_STATE) return error

      if (isCommit) this.#commitsInDoubt = 0
      // With version 1, a coordinator that has not added any partition has nothing to abort.
      const hasNothingToAbort = !isCommit && !this.isVersion2 && this.#commitsInDoubt === 0
      return hasNothingToAbort ? undefined : error
    }

    const { producerId, producerEpoch } = await this.#cluster.call(
      this.#coordinator,
      EndTxnRequest,
      EndTxnResponse,
      body,
      {
        ...options,
        maxVersion: this.isVersion2 ? undefined : 4,
        findError
      }
    )
    if (producerId >= 0 && this.isVersion2) this.#identity.set({ producerId, producerEpoch })
    if (isCommit) return

    // If the response with the new epoch is lost, another abort with the old epoch would be fenced.
    this.#isStarted = false
    this.#commitsInDoubt = 0
  }

  /** The only method that changes the state. `error` is the cause of the change. */
  #enter(state: State, error?: unknown): void {
    const { transactionalId } = this
    const { world, metrics } = this.#cluster
    const from = this.#state
    this.#state = state
    trace(world, 'producer:transaction', { clientId: metrics.clientId, transactionalId, from, to: state, error })
  }

  #becomeReady(): void {
    this.#commitsInDoubt = 0
    this.#isStarted = false
    this.#needsEpoch = false
    this.#added.clear()
    this.#toAdd.clear()
    this.#error = undefined
    this.#enter('ready')
  }

  get #current(): ProducerIdentity {
    const { current } = this.#identity
    if (current === undefined) throw stateError('Call initTransactions first')
    return current
  }

  // ---- failures

  /** True while the transaction is open and has not failed. */
  get #isRunning(): boolean {
    return this.#state === 'inTransaction' || this.#state === 'committing'
  }

  /**
   * Handles a failure to add a record or offset to the transaction. Updates the state, and returns the error to throw.
   */
  #failTransaction(cause: unknown): unknown {
    const error = this.#fatalOrSame(cause)
    if (this.#isRunning) this.#becomeAbortable(toKafkaError(error))
    return error
  }

  /** INVALID_TXN_STATE means that the transaction has already ended with the other result. */
  #explainEnd(cause: unknown, isCommit: boolean): unknown {
    if (!(cause instanceof KafkaError) || cause.errorCode !== ErrorCode.INVALID_TXN_STATE) return cause

    // After a rejected commit, an abort obtains the new epoch, unless another producer has taken over.
    if (isCommit) return this.#abortedByBrokerError()

    const error = stateError(
      'The transaction cannot be aborted, and may be committed: call initTransactions() to continue'
    )
    this.#becomeFatal(error)
    return withOutcome(error, 'unknown')
  }

  #abortedByBrokerError(): KafkaError {
    return stateError(
      `The broker has aborted the transaction, as it does after transaction.timeout.ms (${this.timeoutMs} ms)`
    )
  }

  /** Like `#failTransaction`, for a failed commit or abort. */
  #failCompletion(cause: unknown): unknown {
    const error = this.#fatalOrSame(cause)
    if (this.#state !== 'committing') return error
    // A call that timed out or was cancelled may be repeated.
    if (!(error instanceof KafkaError) || error.errorCode === ErrorCode.REQUEST_TIMED_OUT)
      this.#enter('undecided', error)
    else if (this.#commitsInDoubt > 0 && error.errorCode !== ErrorCode.TRANSACTION_ABORTABLE)
      this.#enter('undecided', error)
    else this.#becomeAbortable(error)
    return error
  }

  #fatalOrSame(cause: unknown): unknown {
    const isOurs = cause instanceof KafkaError
    if (!isOurs) return cause
    let error: KafkaError = cause
    // For the coordinator, an old epoch belongs to a replaced producer.
    if (error.errorCode === ErrorCode.INVALID_PRODUCER_EPOCH)
      error = new KafkaError(ErrorCode.PRODUCER_FENCED, { cause })
    if (fatalErrors.has(error.errorCode)) this.#becomeFatal(error)
    return error
  }

  #becomeFatal(error: KafkaError): void {
    const isRenewalFenced = this.#renewing !== undefined && error.errorCode === ErrorCode.PRODUCER_FENCED
    if (this.#state === 'fatal' && !isRenewalFenced) return
    this.#enter('fatal', error)
    this.#error = error
    if (this.isExpired) this.#error = expiredError(this.transactionalId, error)
    this.#onFailure(this.#error, true)
  }

  #becomeAbortable(error: KafkaError): void {
    this.#enter('abortable', error)
    this.#error ??= error
    this.#onFailure(this.#abortableError(), false)
  }

  /** Only an abort is possible: unsent records will not be sent. */
  get isAbortable(): boolean {
    return this.#state === 'abortable'
  }

  get fatalError(): KafkaError | undefined {
    return this.#state === 'fatal' ? this.#error : undefined
  }

  #throwIfFailed(): void {
    this.#throwIfFatal()
    if (this.#state === 'abortable') throw this.#abortableError()
  }

  #throwIfFatal(): void {
    if (this.#state === 'fatal') throw this.#error
  }

  #abortableError(): KafkaError {
    const cause = this.#error as KafkaError
    return new KafkaError(cause.errorCode, {
      ...copyReason(cause),
      code: cause.code,
      message: `The transaction can only be aborted: ${cause.message}`,
      cause,
      retriable: false
    })
  }

  #expect(state: State, what: string): void {
    this.#throwIfFatal()
    if (this.#state === state) return
    const hint = this.#state === 'uninitialized' ? ': call initTransactions first' : ''
    throw stateError(`Cannot ${what}: the state is ${this.#state}, not ${state}${hint}`)
  }
}

/** Creates the error for a call in the wrong transaction state, which is detected without contacting a broker. */
export function stateError(message: string): KafkaError {
  return new KafkaError(ErrorCode.INVALID_TXN_STATE, { message })
}

function expiredError(transactionalId: string, cause: KafkaError): KafkaError {
  return new KafkaError(cause.errorCode, {
    message: `The transactional id "${transactionalId}" has expired, which happens after transactional.id.expiration.ms (7 days by default) without a transaction. Reload any state that another producer with this id could have changed, then call transaction() or initTransactions() again`,
    reason: 'TRANSACTIONAL_ID_EXPIRED',
    details: { transactionalId },
    cause
  })
}

/** Topic ids are looked up in the request, because the current metadata may lack them. */
function listResultKeys(
  response: TxnOffsetCommitResponse,
  requested: readonly { readonly name: string; readonly topicId: string | undefined }[]
): string[] {
  const names = new Map(requested.map(({ topicId, name }) => [topicId, name]))
  return response.topics.flatMap(({ name, topicId, partitions }) =>
    partitions.map(({ partitionIndex }) => partitionKey(name || (names.get(topicId) ?? ''), partitionIndex))
  )
}

function toPartition({ partition, offset, leaderEpoch = -1, metadata }: OffsetToCommit, defaultMetadata = '') {
  return {
    partitionIndex: partition,
    committedOffset: offset,
    committedLeaderEpoch: leaderEpoch,
    committedMetadata: metadata || defaultMetadata
  }
}
