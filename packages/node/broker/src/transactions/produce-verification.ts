// Checks the transactional batches of one Produce request: which may be appended, and which the coordinator has to
// verify.

import { BatchLayout, ErrorCode, errorByCode, type ProduceRequest } from '@odradek/protocol'
import type { VerificationState } from '@odradek/storage'
import { isTransactional, type ProducedBatch } from '../produce/produce-records.ts'
import type { Partition } from '../replica/partition.ts'
import type { RequestContext } from '../request/handler.ts'
import type { Transactions } from './transactions.ts'
import type { Guard, TransactionVerification } from './verification.ts'

interface Verifying {
  readonly transactions: Transactions
}

type PartitionData = ProduceRequest['topicData'][number]['partitionData'][number]

/** The first version in which the broker adds partitions to the transaction of a producer. */
const IMPLICIT_ADD_VERSION = 12
/** The first version whose clients know TRANSACTION_ABORTABLE. */
const ABORTABLE_VERSION = 11

interface Unverified extends ProducedBatch {
  readonly guard: Guard
}

export interface VerificationFailure {
  readonly errorCode: number
  readonly message?: string
}

/** The coordinator's responses about the batches. */
export class VerifiedBatches {
  readonly #verification: TransactionVerification
  readonly #supportsEpochBump: boolean
  readonly #batches = new Map<
    PartitionData,
    { readonly guard: Guard; readonly refusal: VerificationFailure | undefined }
  >()

  constructor(verification: TransactionVerification, supportsEpochBump: boolean) {
    this.#verification = verification
    this.#supportsEpochBump = supportsEpochBump
  }

  add(data: PartitionData, guard: Guard, refusal: VerificationFailure | undefined): void {
    this.#batches.set(data, { guard, refusal })
  }

  /** The current reason to refuse the batch: a marker that arrived meanwhile has ended its transaction. */
  findRefusal(partition: Partition, data: PartitionData): VerificationFailure | undefined {
    const batch = this.#batches.get(data)
    if (batch !== undefined) return batch.refusal ?? refusalFor(this.#verification.checkGuard(batch.guard))
    if (!isTransactional(data.records)) return undefined
    // The batch was not verified, because the transaction was open in this partition when the request arrived, or the
    // partition had another leader. The producer's retry is verified.
    const producer = { ...readProducer(data.records as Buffer), adds: this.#supportsEpochBump }
    return this.#verification.isNeeded(partition, producer) ? refusalFor(ErrorCode.CONCURRENT_TRANSACTIONS) : undefined
  }

  verificationState(data: PartitionData): VerificationState | undefined {
    const batch = this.#batches.get(data)
    return (
      batch && {
        supportsEpochBump: this.#supportsEpochBump,
        lowestSequence: this.#verification.lowestSequence(batch.guard)
      }
    )
  }

  /** Call this once every batch has been appended or rejected. */
  end(): void {
    for (const { guard } of this.#batches.values()) this.#verification.end(guard)
  }
}

/**
 * Returns synchronously if the producer's transaction is already open in all partitions, so that the coordinator need
 * not be asked. `batches` contains the batches for local partitions.
 */
export function verifyBatches(
  broker: Verifying,
  transactionalId: string,
  batches: Iterable<ProducedBatch>,
  context: RequestContext
): VerifiedBatches | Promise<VerifiedBatches> {
  const { verification } = broker.transactions
  const adds = context.apiVersion >= IMPLICIT_ADD_VERSION

  let producer: { producerId: number; producerEpoch: number } | undefined
  const unverified: Unverified[] = []
  for (const { partition, data } of batches) {
    if (!isTransactional(data.records)) continue
    const { producerId, producerEpoch, baseSequence } = readProducer(data.records as Buffer)
    producer ??= { producerId, producerEpoch }
    if (!verification.isNeeded(partition, { producerId, producerEpoch, adds })) continue
    unverified.push({
      partition,
      data,
      guard: verification.begin(partition, { producerId, producerEpoch, adds }, baseSequence)
    })
  }

  if (producer === undefined || unverified.length === 0) return new VerifiedBatches(verification, adds)
  return ask(broker, { transactionalId, ...producer }, unverified, context)
}

/** The batch is not validated yet, and its length may be wrong. */
function readProducer(records: Buffer): { producerId: number; producerEpoch: number; baseSequence: number } {
  return {
    producerId: Number(records.readBigInt64BE(BatchLayout.producerId)),
    producerEpoch: records.readInt16BE(BatchLayout.producerEpoch),
    baseSequence: records.readInt32BE(BatchLayout.baseSequence)
  }
}

async function ask(
  broker: Verifying,
  producer: { transactionalId: string; producerId: number; producerEpoch: number },
  unverified: readonly Unverified[],
  context: RequestContext
): Promise<VerifiedBatches> {
  const { verification } = broker.transactions
  const adds = context.apiVersion >= IMPLICIT_ADD_VERSION
  const verified = new VerifiedBatches(verification, adds)
  const partitions = unverified.map(({ partition }) => partition)
  const verdict = await verification.verify({ ...producer, partitions, clientVersion: adds ? 2 : 0, adds }, context)
  for (const { partition, data, guard } of unverified) {
    const isAsked = guard.producerId === producer.producerId && guard.producerEpoch === producer.producerEpoch
    const errorCode = isAsked ? verdict(partition.topic, partition.partition) : ErrorCode.INVALID_PRODUCER_ID_MAPPING
    verified.add(data, guard, refusalFor(errorCode, context.apiVersion))
  }
  return verified
}

/**
 * Converts errors to those that producers know. For temporary errors it chooses one that every client retries without
 * new metadata.
 */
function refusalFor(errorCode: number, apiVersion = ABORTABLE_VERSION): VerificationFailure | undefined {
  switch (errorCode) {
    case ErrorCode.NONE:
      return undefined
    case ErrorCode.PRODUCER_FENCED:
      return { errorCode: ErrorCode.INVALID_PRODUCER_EPOCH }
    case ErrorCode.TRANSACTION_ABORTABLE:
      return apiVersion >= ABORTABLE_VERSION ? { errorCode } : refusalFor(ErrorCode.INVALID_TXN_STATE)
    case ErrorCode.INVALID_TXN_STATE:
      return { errorCode, message: 'Partition was not added to the transaction' }
    case ErrorCode.CONCURRENT_TRANSACTIONS:
    case ErrorCode.NETWORK_EXCEPTION:
    case ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
    case ErrorCode.COORDINATOR_NOT_AVAILABLE:
    case ErrorCode.NOT_COORDINATOR:
      return {
        errorCode: ErrorCode.NOT_ENOUGH_REPLICAS,
        message: `Unable to verify the partition has been added to the transaction. Underlying error: ${errorByCode(errorCode).name}`
      }
    default:
      return { errorCode }
  }
}
