// Support for the kafkajs API, in which one call has several records and its own compression.
import { type CompressionType, RecordBatchBuilder } from '@odradek/protocol'
import { invalidConfig } from '../options.ts'
import { raw } from '../topic.ts'
import type { TopicPartition } from '../types.ts'
import { estimateSize, toBytes, toHeaders } from './prepared-record.ts'
import type { Bytes } from './producer-batch.ts'
import type { Headers } from './types.ts'

/** The key of the producer method that announces the records of the following synchronous sends. */
export const PLAN_CALL = Symbol.for('odradek.planCall')

/** The records of one call for one partition. */
export interface CallPart extends TopicPartition {
  count: number
  sizeMax: number
  /** The records get a batch of their own, whatever its size, which is never split. */
  isIndivisible: boolean
}

export interface RawRecord {
  readonly partition: number
  readonly key?: Bytes
  readonly value: Bytes
  readonly timestamp: number
  readonly headers?: Headers
}

/** Returns an upper bound on the record's size in a batch. Throws if `send` would reject one of its fields. */
export function measureRecord({ key, value, headers, timestamp }: RawRecord): number {
  if (timestamp < 0) throw invalidConfig(`A timestamp must be a whole number of ms of at least 0, not ${timestamp}`)
  return estimateSize(rawBytes(key), rawBytes(value), toHeaders(headers))
}

/** The exact size of a batch with only this record, which is what a broker compares with max.message.bytes. */
export function singleBatchBytes({ key, value, headers, timestamp }: RawRecord, compression: CompressionType): number {
  const builder = new RecordBatchBuilder({ compression })
  builder.append(timestamp, rawBytes(key), rawBytes(value), toHeaders(headers))
  return builder.close().length
}

function rawBytes(given: Bytes | undefined): Bytes {
  return given === null || given === undefined ? null : toBytes(raw.serialize(given, ''))
}
