// The records of `__transaction_state`, in the versions that Apache Kafka 4.3 writes, with one tagged field of our own.
import { DecodeError } from '@odradek/base'
import {
  decodeRecordType,
  decodeVersioned,
  ExtensionTag,
  encodeRecordKey,
  encodeVersioned,
  extensionField,
  readExtension,
  TransactionLogKey,
  TransactionLogValue
} from '@odradek/protocol'
import type { RecordSerde } from '../runtime/shard.ts'
import {
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  TRANSACTION_STATES,
  type TransactionMetadata
} from './transaction-metadata.ts'

export interface TransactionRecord {
  readonly transactionalId: string
  /** Null when the id is deleted. */
  readonly metadata: TransactionMetadata | null
  /** The version of the value: 1 has the fields of KIP-890 and is written from transaction.version 1 on. */
  readonly valueVersion: 0 | 1
}

/** Before transaction.version 1 the records have no fields for KIP-890, so the state must not contain them either. */
export function transactionRecord(
  transactionalId: string,
  metadata: TransactionMetadata | null,
  transactionVersion: number
): TransactionRecord {
  if (metadata === null) return { transactionalId, metadata, valueVersion: 0 }
  if (transactionVersion > 0 || metadata.clientVersion > 0) return { transactionalId, metadata, valueVersion: 1 }
  const plain = { ...metadata, previousProducerId: NO_PRODUCER_ID, nextProducerId: NO_PRODUCER_ID }
  return { transactionalId, metadata: plain, valueVersion: 0 }
}

export const transactionRecordSerde: RecordSerde<TransactionRecord> = {
  encode({ transactionalId, metadata, valueVersion }) {
    const value = metadata === null ? null : encodeValue(metadata, valueVersion)
    return { key: encodeRecordKey(TransactionLogKey, { transactionalId }), value }
  },

  decode(key, value) {
    if (decodeRecordType(key) !== TransactionLogKey.apiKey) return undefined
    const { transactionalId } = TransactionLogKey.decode(key.subarray(2), 0)
    if (value === null) return { transactionalId, metadata: null, valueVersion: 0 }
    const decoded = decodeVersioned(TransactionLogValue, value)
    return {
      transactionalId,
      metadata: toTransactionMetadata(decoded.value),
      valueVersion: decoded.version === 0 ? 0 : 1
    }
  }
}

/** Version 0 has no tagged fields, so it cannot store the last epoch. */
function encodeValue(metadata: TransactionMetadata, version: 0 | 1): Buffer {
  const value = toLogValue(metadata)
  const { lastProducerEpoch } = metadata
  if (version === 0 || lastProducerEpoch === NO_PRODUCER_EPOCH)
    return encodeVersioned(TransactionLogValue, value, version)

  const data = Buffer.alloc(2)
  data.writeInt16BE(lastProducerEpoch)
  const unknownTaggedFields = [extensionField(ExtensionTag.LAST_PRODUCER_EPOCH, data)]
  return encodeVersioned(TransactionLogValue, { ...value, unknownTaggedFields }, version)
}

function toLogValue(metadata: TransactionMetadata): TransactionLogValue {
  const { state, partitions } = metadata
  return TransactionLogValue.create({
    producerId: metadata.producerId,
    previousProducerId: metadata.previousProducerId,
    nextProducerId: metadata.nextProducerId,
    producerEpoch: metadata.producerEpoch,
    transactionTimeoutMs: metadata.timeoutMs,
    transactionStatus: TRANSACTION_STATES.indexOf(state),
    transactionPartitions:
      state === 'Empty' ? null : Array.from(partitions, ([topic, partitionIds]) => ({ topic, partitionIds })),
    transactionLastUpdateTimestampMs: metadata.updatedMs,
    transactionStartTimestampMs: metadata.startMs,
    clientTransactionVersion: metadata.clientVersion
  })
}

function toTransactionMetadata(value: TransactionLogValue): TransactionMetadata {
  const state = TRANSACTION_STATES[value.transactionStatus]
  if (state === undefined) throw new DecodeError(`${value.transactionStatus} is not a transaction state`)
  const lastEpoch = readExtension(value, ExtensionTag.LAST_PRODUCER_EPOCH)
  return {
    state,
    producerId: value.producerId,
    previousProducerId: value.previousProducerId,
    nextProducerId: value.nextProducerId,
    producerEpoch: value.producerEpoch,
    lastProducerEpoch: lastEpoch?.length === 2 ? lastEpoch.readInt16BE() : NO_PRODUCER_EPOCH,
    timeoutMs: value.transactionTimeoutMs,
    partitions: new Map((value.transactionPartitions ?? []).map(({ topic, partitionIds }) => [topic, partitionIds])),
    startMs: value.transactionStartTimestampMs,
    updatedMs: value.transactionLastUpdateTimestampMs,
    clientVersion: value.clientTransactionVersion
  }
}
