// Moves the records that are not yet due out of a client's batch, into control records that precede the batch. The
// batch is kept even if it becomes empty, so that the producer's sequence has no gap and the producer gets an offset.

import type { RecordBatch, RecordError, ValidatedRecords } from '@odradek/protocol'
import {
  ErrorCode,
  iterateBatches,
  openRecords,
  RecordBatchBuilder,
  type RecordPart,
  rebuildBatch,
  recordPart
} from '@odradek/protocol'
import { headerBytes, readDeliverAt } from './deliver-at.ts'
import { encodeFiller, encodeHeld, type HeldGroup } from './delivery-records.ts'

export interface HoldOptions {
  readonly now: number
  readonly leaderEpoch: number
  readonly decompressedBytesMax: number
  /** The number of further groups that the partition may store. */
  readonly groupsMax: number
}

export interface Held {
  readonly records: ValidatedRecords
  readonly groups: readonly HeldGroup[]
}

const NOTHING: readonly HeldGroup[] = []
const LIMIT_REACHED = 'The partition has reached its limit of delayed records: use more partitions'
/** Keeps the response to an invalid batch small. */
const RECORD_ERRORS_MAX = 1000

export function holdEarly(checked: ValidatedRecords, options: HoldOptions): Held {
  const { now, leaderEpoch, groupsMax } = options
  const [batch] = checked.batches
  const reader = openRecords(batch, options.decompressedBytesMax)
  const source = reader.buffer
  if (!source.subarray(reader.position, reader.end).includes(headerBytes)) return { records: checked, groups: NOTHING }
  const due: RecordPart[] = []
  const early = new Map<number, RecordPart[]>()
  const errors: RecordError[] = []
  for (let i = 0; i < batch.count && errors.length < RECORD_ERRORS_MAX; i++) {
    reader.next()
    const time = readDeliverAt(reader)
    if (time !== undefined && 'refusal' in time) {
      errors.push({ batchIndex: i, message: time.refusal })
      continue
    }
    const dueMs = time?.ms ?? now
    const group = dueMs <= now ? due : early.get(dueMs)
    if (group !== undefined) group.push(recordPart(batch, reader))
    else if (early.size < groupsMax) early.set(dueMs, [recordPart(batch, reader)])
    else errors.push({ batchIndex: i, message: LIMIT_REACHED })
  }
  if (errors.length > 0) return refused(checked, errors)
  if (early.size === 0) return { records: checked, groups: NOTHING }
  const times = [...early.keys()].sort((a, b) => a - b)
  const { baseOffset } = batch
  const originOffset = baseOffset + times.length
  const producerId = batch.isTransactional ? batch.producerId : -1
  const rest = rebuildBatch(batch, source, due, { baseOffset: originOffset })
  const [{ crc, nextOffset }] = iterateBatches(rest)
  const toHold = times.map((dueMs) => ({
    dueMs,
    producerId,
    records: batchFrom(source, early.get(dueMs) ?? [], batch)
  }))

  const parts = [encodeHeld({ baseOffset, leaderEpoch, now }, crc, toHold), rest]
  const endsWithRecord = due.at(-1)?.offsetDelta === batch.lastOffsetDelta
  if (!endsWithRecord) parts.push(encodeFiller({ baseOffset: nextOffset, leaderEpoch, now }))

  const records = Buffer.concat(parts)
  const batches = iterateBatches(records)
  return {
    records: { ...checked, records, batches, lastOffset: batches[batches.length - 1].lastOffset },
    groups: times.map((dueMs, index) => ({ offset: baseOffset + index, dueMs, originOffset, producerId }))
  }
}

function refused(checked: ValidatedRecords, recordErrors: readonly RecordError[]): Held {
  const records = { ...checked, errorCode: ErrorCode.INVALID_RECORD, message: recordErrors[0].message, recordErrors }
  return { records, groups: NOTHING }
}

function batchFrom(source: Buffer, parts: readonly RecordPart[], { compression }: RecordBatch): Buffer {
  const builder = new RecordBatchBuilder({ compression })
  parts.forEach(({ timestamp, tailStart, tailEnd }, index) => {
    builder.appendTail(timestamp, index, source, tailStart, tailEnd)
  })
  return builder.close()
}
