// The state of one transactional id and its transitions. A transition is a pure function of the state and a request:
// it returns the next state, or the error code that forbids it. The caller writes that state to the log and replays it.
//
//   Empty → Ongoing → PrepareCommit or PrepareAbort → CompleteCommit or CompleteAbort → Ongoing …
import { ErrorCode } from '@odradek/protocol'

/** Indexed by the state's number in the log. This implementation never writes the last two states. */
export const TRANSACTION_STATES = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
  'Dead',
  'PrepareEpochFence'
] as const
export type TransactionState = (typeof TRANSACTION_STATES)[number]

export const NO_PRODUCER_ID = -1
export const NO_PRODUCER_EPOCH = -1
/** Producers never get this epoch, so that a successor can always fence them. */
const EPOCH_MAX = 32767
/** The first transaction.version with a new epoch for each transaction (KIP-890). */
export const EPOCH_BUMP_VERSION = 2

/** Partitions by topic. */
export type TransactionPartitions = ReadonlyMap<string, readonly number[]>

export interface TransactionMetadata {
  readonly state: TransactionState
  readonly producerId: number
  /** The producer id before the newest change. It differs from `producerId` only after all epochs are used. */
  readonly previousProducerId: number
  /**
   * The id that replaces `producerId` when the transaction completes, because its epochs have run out; otherwise -1.
   */
  readonly nextProducerId: number
  readonly producerEpoch: number
  /** The epoch in the request that caused the last epoch bump, which the producer may retry; -1 if unknown. */
  readonly lastProducerEpoch: number
  readonly timeoutMs: number
  readonly partitions: TransactionPartitions
  /** The time when the first partition was added; -1 before. */
  readonly startMs: number
  readonly updatedMs: number
  /** The transaction.version of the producer at its last step. */
  readonly clientVersion: number
}

/** The next state, or an error code; NONE when the state is already the requested one. */
export type Step = TransactionMetadata | number
/** The transition needs an unused producer id. */
export const NEEDS_PRODUCER_ID = Symbol('needs a producer id')

const NO_PARTITIONS: TransactionPartitions = new Map()

export interface ProducerIdentity {
  readonly producerId: number
  readonly producerEpoch: number
}

interface Generation {
  /**
   * Lower producer ids predate a recovery of the quorum. Lost replicas of this log may already have issued their next
   * epochs, so these ids count as exhausted.
   */
  readonly producerIdMin?: number
}

export interface InitializeRequest extends Generation {
  readonly timeoutMs: number
  /** The producer's current id and epoch; absent for a new producer. */
  readonly expected?: ProducerIdentity
  readonly newProducerId?: number
  /** transaction.version of the cluster. */
  readonly transactionVersion: number
  readonly now: number
}

/** InitProducerId. An ongoing transaction is aborted first: the next state is then PrepareAbort. */
export function initialize(
  current: TransactionMetadata | undefined,
  request: InitializeRequest
): Step | typeof NEEDS_PRODUCER_ID {
  const { expected, newProducerId, now } = request
  if (current === undefined) {
    if (newProducerId === undefined) return NEEDS_PRODUCER_ID
    return empty(
      { previousProducerId: newProducerId },
      { producerId: newProducerId, producerEpoch: 0 },
      NO_PRODUCER_EPOCH,
      request
    )
  }

  if (isDecided(current)) return ErrorCode.CONCURRENT_TRANSACTIONS
  if (expected !== undefined && !mayContinue(current, expected, request)) return ErrorCode.PRODUCER_FENCED
  if (current.state === 'Ongoing') return fence(current, request)

  const { producerId, producerEpoch, lastProducerEpoch } = current
  const previous = { previousProducerId: producerId }

  const expectsOther =
    expected !== undefined && (expected.producerEpoch !== producerEpoch || expected.producerId !== producerId)
  if (expectsOther) {
    // Only a retry of the last request, whose response was lost, may have an epoch other than the current epoch.
    if (expected.producerEpoch !== lastProducerEpoch) return ErrorCode.PRODUCER_FENCED
    return {
      ...current,
      state: 'Empty',
      timeoutMs: request.timeoutMs,
      partitions: NO_PARTITIONS,
      startMs: -1,
      updatedMs: now,
      clientVersion: 0
    }
  }

  const lastEpoch = expected === undefined ? NO_PRODUCER_EPOCH : producerEpoch
  if (!isExhausted(current, request)) {
    return empty(previous, { producerId, producerEpoch: producerEpoch + 1 }, lastEpoch, request)
  }
  if (newProducerId === undefined) return NEEDS_PRODUCER_ID
  return empty(previous, { producerId: newProducerId, producerEpoch: 0 }, lastEpoch, request)
}

function empty(
  previous: { previousProducerId: number },
  producer: ProducerIdentity,
  lastProducerEpoch: number,
  { timeoutMs, now }: InitializeRequest
): TransactionMetadata {
  return {
    state: 'Empty',
    ...previous,
    ...producer,
    nextProducerId: NO_PRODUCER_ID,
    lastProducerEpoch,
    timeoutMs,
    partitions: NO_PARTITIONS,
    startMs: -1,
    updatedMs: now,
    clientVersion: 0
  }
}

function mayContinue(
  { producerId, previousProducerId }: TransactionMetadata,
  expected: ProducerIdentity,
  generation: Generation
): boolean {
  return (
    expected.producerId === producerId ||
    (expected.producerId === previousProducerId && isExhausted(expected, generation))
  )
}

function isRetired({ producerId }: ProducerIdentity, { producerIdMin = 0 }: Generation): boolean {
  return producerId >= 0 && producerId < producerIdMin
}

function isExhausted(producer: ProducerIdentity, generation: Generation): boolean {
  return producer.producerEpoch >= EPOCH_MAX - 1 || isRetired(producer, generation)
}

/**
 * The epoch of the markers that end a transaction. For an exhausted id it is the maximum, which fences every epoch that
 * the id may have had.
 */
function fencingEpoch(producer: ProducerIdentity, generation: Generation): number {
  return isExhausted(producer, generation) ? EPOCH_MAX : producer.producerEpoch + 1
}

/** True when the commit or abort decision is in the log, and the markers are being written. */
export function isDecided({ state }: TransactionMetadata): boolean {
  return state === 'PrepareCommit' || state === 'PrepareAbort'
}

/**
 * Returns the error for a producer that may not add to its transaction. While the markers of the previous transaction
 * are being written, every producer has to retry, because its new producer id may become valid only afterwards.
 */
export function checkProducer(current: TransactionMetadata | undefined, producer: ProducerIdentity): number {
  if (current === undefined) return ErrorCode.INVALID_PRODUCER_ID_MAPPING
  if (isDecided(current)) return ErrorCode.CONCURRENT_TRANSACTIONS
  if (current.producerId !== producer.producerId) return ErrorCode.INVALID_PRODUCER_ID_MAPPING
  return current.producerEpoch === producer.producerEpoch ? ErrorCode.NONE : ErrorCode.PRODUCER_FENCED
}

export function addPartitions(
  current: TransactionMetadata | undefined,
  request: ProducerIdentity & {
    readonly partitions: TransactionPartitions
    readonly clientVersion: number
    readonly now: number
  }
): Step {
  const errorCode = checkProducer(current, request)
  if (current === undefined || errorCode !== ErrorCode.NONE) return errorCode

  const isOngoing = current.state === 'Ongoing'
  const partitions = new Map(isOngoing ? current.partitions : undefined)
  let isChanged = !isOngoing
  for (const [topic, indexes] of request.partitions) {
    const known = partitions.get(topic) ?? []
    const all = new Set([...known, ...indexes])
    if (all.size === known.length) continue
    partitions.set(topic, [...all])
    isChanged = true
  }
  if (!isChanged) return ErrorCode.NONE

  const { now, clientVersion } = request
  return {
    ...current,
    state: 'Ongoing',
    previousProducerId: current.producerId,
    partitions,
    startMs: isOngoing ? current.startMs : now,
    updatedMs: now,
    clientVersion
  }
}

export interface EndRequest extends ProducerIdentity, Generation {
  readonly isCommit: boolean
  readonly clientVersion: number
  readonly newProducerId?: number
  readonly now: number
}

/** EndTxn. */
export function end(current: TransactionMetadata | undefined, request: EndRequest): Step | typeof NEEDS_PRODUCER_ID {
  if (current === undefined) return ErrorCode.INVALID_PRODUCER_ID_MAPPING
  return request.clientVersion >= EPOCH_BUMP_VERSION
    ? endWithEpochBump(current, request)
    : endWithinEpoch(current, request)
}

/** EndTxn for a producer that keeps its epoch. A retry is then indistinguishable from the first request. */
function endWithinEpoch(current: TransactionMetadata, request: EndRequest): Step | typeof NEEDS_PRODUCER_ID {
  if (current.producerId !== request.producerId) return ErrorCode.INVALID_PRODUCER_ID_MAPPING
  if (current.producerEpoch !== request.producerEpoch) return ErrorCode.PRODUCER_FENCED

  const { state } = current
  if (state === 'Ongoing') return decide(current, request)
  if (isDecided(current)) return ErrorCode.CONCURRENT_TRANSACTIONS
  return state === (request.isCommit ? 'CompleteCommit' : 'CompleteAbort')
    ? ErrorCode.NONE
    : ErrorCode.INVALID_TXN_STATE
}

/**
 * EndTxn from transaction.version 2 on, where each commit or abort bumps the epoch. A request with the previous epoch
 * is a retry, and a request with an older epoch is stale and changes nothing. An abort is accepted without an ongoing
 * transaction, because it provides a new epoch.
 */
function endWithEpochBump(current: TransactionMetadata, request: EndRequest): Step | typeof NEEDS_PRODUCER_ID {
  if (isDecided(current)) return ErrorCode.CONCURRENT_TRANSACTIONS

  const { state, producerId, producerEpoch } = current
  const { isCommit } = request
  const isRepeated = isRepeatedEnd(current, request)
  if (producerId !== request.producerId && !isRepeated) return ErrorCode.INVALID_PRODUCER_ID_MAPPING
  if (producerEpoch !== request.producerEpoch && !isRepeated) return ErrorCode.PRODUCER_FENCED

  switch (state) {
    case 'Ongoing':
      return isRepeated ? ErrorCode.PRODUCER_FENCED : decide(current, request)
    case 'Empty':
      if (isRepeated) return ErrorCode.PRODUCER_FENCED
      return isCommit ? ErrorCode.INVALID_TXN_STATE : decide(current, request)
    case 'CompleteCommit':
    case 'CompleteAbort':
      if (!isRepeated) return isCommit ? ErrorCode.INVALID_TXN_STATE : decide(current, request)
      return isCommit === (state === 'CompleteCommit') ? ErrorCode.NONE : ErrorCode.INVALID_TXN_STATE
    default:
      return ErrorCode.INVALID_TXN_STATE
  }
}

/** True if the request has the epoch from before the last commit or abort. */
function isRepeatedEnd(current: TransactionMetadata, request: EndRequest): boolean {
  const { producerId, producerEpoch } = request
  if (producerId === current.producerId) return producerEpoch + 1 === current.producerEpoch

  const finalEpoch = isRetired(request, request) ? current.lastProducerEpoch : EPOCH_MAX - 1
  return producerId === current.previousProducerId && producerEpoch === finalEpoch && current.producerEpoch === 0
}

function decide(current: TransactionMetadata, request: EndRequest): Step | typeof NEEDS_PRODUCER_ID {
  const { isCommit, clientVersion, newProducerId = NO_PRODUCER_ID, now } = request
  const raisesEpoch = clientVersion >= EPOCH_BUMP_VERSION
  const needsProducerId = raisesEpoch && isExhausted(current, request)
  if (needsProducerId && newProducerId === NO_PRODUCER_ID) return NEEDS_PRODUCER_ID

  return {
    ...current,
    state: isCommit ? 'PrepareCommit' : 'PrepareAbort',
    previousProducerId: current.producerId,
    nextProducerId: needsProducerId ? newProducerId : NO_PRODUCER_ID,
    producerEpoch: raisesEpoch ? fencingEpoch(current, request) : current.producerEpoch,
    lastProducerEpoch: raisesEpoch ? current.producerEpoch : current.lastProducerEpoch,
    startMs: current.state === 'Ongoing' ? current.startMs : now,
    updatedMs: now,
    clientVersion
  }
}

/**
 * Aborts an ongoing transaction after its timeout, or because another producer takes the id. The epoch increases, so
 * that the producer is fenced. From transaction.version 2 on the producer may continue afterwards, so it needs a new
 * producer id when the epochs are exhausted.
 */
export function fence(
  current: TransactionMetadata,
  request: Omit<InitializeRequest, 'timeoutMs' | 'expected'>
): TransactionMetadata | typeof NEEDS_PRODUCER_ID {
  const { transactionVersion, newProducerId, now } = request
  const { producerEpoch } = current
  const needsProducerId = transactionVersion >= EPOCH_BUMP_VERSION && isExhausted(current, request)
  if (needsProducerId && newProducerId === undefined) return NEEDS_PRODUCER_ID

  return {
    ...current,
    state: 'PrepareAbort',
    previousProducerId: current.producerId,
    nextProducerId: needsProducerId && newProducerId !== undefined ? newProducerId : NO_PRODUCER_ID,
    producerEpoch: fencingEpoch(current, request),
    lastProducerEpoch: transactionVersion >= EPOCH_BUMP_VERSION ? producerEpoch : NO_PRODUCER_EPOCH,
    updatedMs: now,
    clientVersion: transactionVersion
  }
}

/** The transition after all markers have been written. */
export function complete(decided: TransactionMetadata, now: number): TransactionMetadata {
  const hasNewId = decided.nextProducerId !== NO_PRODUCER_ID
  return {
    ...decided,
    state: decided.state === 'PrepareCommit' ? 'CompleteCommit' : 'CompleteAbort',
    previousProducerId: decided.producerId,
    nextProducerId: NO_PRODUCER_ID,
    ...(hasNewId ? { producerId: decided.nextProducerId, producerEpoch: 0 } : undefined),
    partitions: NO_PARTITIONS,
    updatedMs: now
  }
}

/** The producer's id and epoch after the end of this transaction. */
export function successor({ producerId, producerEpoch, nextProducerId }: TransactionMetadata): ProducerIdentity {
  return nextProducerId === NO_PRODUCER_ID
    ? { producerId, producerEpoch }
    : { producerId: nextProducerId, producerEpoch: 0 }
}
