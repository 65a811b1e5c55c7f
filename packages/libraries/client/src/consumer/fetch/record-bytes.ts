// Bounds the memory of records that are decoded, but not yet handled. A count cannot: 500 records of 1 MB may arrive in
// one small response if they compress well.
import type { ConsumerRecord } from '../record.ts'

/** The size of the records in one poll, or in the backlog of a run, at which no further batch is decoded. */
export const DECODED_BYTES_MAX = 32 * 1024 * 1024

export type SizedRecord = Pick<ConsumerRecord, 'serializedKeySize' | 'serializedValueSize'>

export const recordBytes = (record: SizedRecord): number =>
  Math.max(0, record.serializedKeySize) + Math.max(0, record.serializedValueSize)
