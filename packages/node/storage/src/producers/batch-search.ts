// Searches a log for the batch with a producer's sequence numbers, if the producer state no longer has it.
// A low sequence number alone does not prove that a batch is stored, because a log accepts any first sequence from an
// unknown producer. The search reads backwards in windows that double, and gives up after SEARCH_BYTES_MAX.

import { iterateBatches, type RecordBatch } from '@odradek/protocol'
import type { ReadOptions, ReadResult } from '../log/read-types.ts'
import { type ForgottenBatch, RETRY_DISTANCE_MAX } from './producer-state.ts'

const READ_BYTES = 256 * 1024
const SEARCH_BYTES_MAX = 32 * 1024 * 1024

interface SearchedLog {
  readonly state: { readonly segments: readonly { readonly baseOffset: number }[] }
  read(offset: number, options: ReadOptions): ReadResult | Promise<ReadResult>
}

/** The log must be committed up to `wanted.endOffset`, so that no truncation can invalidate the result. */
export async function findStoredBatch(log: SearchedLog, wanted: ForgottenBatch): Promise<RecordBatch | undefined> {
  const { endOffset } = wanted
  const startOffset = Math.max(log.state.segments[0].baseOffset, endOffset - RETRY_DISTANCE_MAX)
  let bytesLeft = SEARCH_BYTES_MAX

  for (let to = wanted.lastOffsetMax + 1, span = 1; to > startOffset; to -= span, span *= 2) {
    for (let offset = Math.max(startOffset, to - span); offset < to;) {
      const read = await log.read(offset, {
        maxBytes: READ_BYTES,
        minOneBatch: true,
        endOffset,
        checksCrcs: true,
        includesDeleted: true
      })
      const found = findInRecords(Buffer.concat(read.buffers), wanted)
      read.release?.()
      bytesLeft -= Math.max(READ_BYTES, read.sizeInBytes)
      if (found !== undefined || read.sizeInBytes === 0 || bytesLeft <= 0) return found
      offset = read.nextOffset
    }
  }
  return undefined
}

function findInRecords(records: Buffer, wanted: ForgottenBatch): RecordBatch | undefined {
  return iterateBatches(records).find((batch) => {
    const isSameProducer = batch.producerId === wanted.producerId && batch.producerEpoch === wanted.producerEpoch
    const isSameRange = batch.baseSequence === wanted.baseSequence && batch.lastSequence === wanted.lastSequence
    return isSameProducer && isSameRange && !batch.isControl
  })
}
