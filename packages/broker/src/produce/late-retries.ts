// Finds the original of a retried batch that precedes the five batches that a log remembers of its producer.
//
// Equal sequence numbers only locate a candidate, because a producer may restart its sequence in the same epoch, as
// franz-go does after purging a topic. The candidate is the original only if it has the same records.
import {
  BatchLayout,
  decompressedBytesMax,
  iterateBatches,
  openRecords,
  RecordBatch,
  type RecordReader
} from '@odradek/protocol'
import { type ForgottenBatch, findStoredBatch, type PartitionLog } from '@odradek/storage'
import { readDeliverAt } from '../delivery/deliver-at.ts'
import { decodeDelivery } from '../delivery/delivery-records.ts'

/** A batch as the log stores it. */
interface StoredRecords {
  readonly batch: RecordBatch
  /** The records that the broker has moved out of the batch to deliver them later, by delivery time. */
  readonly held: ReadonlyMap<number, RecordBatch>
}

export async function findOriginal(
  log: PartitionLog,
  retry: RecordBatch,
  location: ForgottenBatch
): Promise<RecordBatch | undefined> {
  const batch = await findStoredBatch(log, location)
  if (batch === undefined) return undefined
  const held = batch.count < retry.count ? await readHeld(log, batch) : new Map()
  return hasSameRecords(retry, { batch, held }, decompressedBytesMax(log.recordsConfig)) ? batch : undefined
}

/** The control batch with the held records directly precedes the client's batch. */
async function readHeld(log: PartitionLog, { baseOffset }: RecordBatch): Promise<StoredRecords['held']> {
  const options = { maxBytes: 1, minOneBatch: true, endOffset: baseOffset, checksCrcs: true }
  const read = await log.read(baseOffset - 1, options)
  const records = iterateBatches(Buffer.concat(read.buffers)).flatMap(decodeDelivery)
  read.release?.()

  const held = records.filter((record) => record.type === 'held')
  return new Map(held.map(({ group, records }) => [group.dueMs, new RecordBatch(records, 0)]))
}

/**
 * Whether every record of the retry is stored, with the same key, value, headers and client timestamp. The CRC alone
 * cannot tell, because the broker may have changed the codec, set the log append time or held records back.
 */
function hasSameRecords(retry: RecordBatch, { batch, held }: StoredRecords, bytesMax: number): boolean {
  if (retry.bytes().subarray(BatchLayout.crc).equals(batch.bytes().subarray(BatchLayout.crc))) return true

  // Holding records back replaces the client's timestamps with the log append time.
  const keepsTimestamps = !batch.isLogAppendTime || held.size === 0
  const readers = new Map([batch, ...held.values()].map((each) => [each, openRecords(each, bytesMax)]))
  const wanted = openRecords(retry, bytesMax)
  for (let index = 0; index < retry.count; index++) {
    wanted.next()
    const time = held.size === 0 ? undefined : readDeliverAt(wanted)
    const source = (time !== undefined && 'ms' in time && held.get(time.ms)) || batch
    const found = readers.get(source) as RecordReader
    if (found.isAtEnd) return false

    found.next()
    const isSameTime = source.baseTimestamp + found.timestampDelta === retry.baseTimestamp + wanted.timestampDelta
    if ((keepsTimestamps && !isSameTime) || !hasSameContent(found, wanted)) return false
  }
  return true
}

/** Compares the key, the value and the headers of the readers' current records. */
function hasSameContent(left: RecordReader, right: RecordReader): boolean {
  return left.buffer.compare(right.buffer, right.tailStart, right.position, left.tailStart, left.position) === 0
}
