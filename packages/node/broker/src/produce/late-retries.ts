// Finds the original of a retried batch that precedes the five batches that a log remembers of its producer.
//
// Equal sequence numbers only locate a candidate, because a producer may restart its sequence in the same epoch, as
// franz-go does after purging a topic. The candidate is the original only if it has the same records.
import {
  BatchLayout,
  decompressedBytesMax,
  ErrorCode,
  iterateBatches,
  openRecords,
  parseJobCommand,
  RecordBatch,
  type RecordReader
} from '@odradek/protocol'
import { type ForgottenBatch, findStoredBatch, type PartitionLog } from '@odradek/storage'
import { readDeliverAt, readHeaders } from '../queue/delivery/deliver-at.ts'
import { decodeDelivery } from '../queue/delivery/delivery-records.ts'
import type { Partition } from '../replica/partition.ts'
import type { ProduceAcks } from './produce-acks.ts'
import { type PartitionResponse, setAckResult } from './produce-responses.ts'

/** A batch as the log stores it. */
interface StoredRecords {
  readonly batch: RecordBatch
  /** The records that the broker has moved out of the batch to deliver them later, by delivery time. */
  readonly held: ReadonlyMap<number, RecordBatch>
  /** The commands of jobs with ids, in the order of the batch. Each is held alone. */
  readonly commands: readonly RecordBatch[]
}

/**
 * Replaces a sequence error with the original offset if the batch is a late retry of a committed batch. After that error,
 * Java's producer would retry until its delivery timeout, librdkafka would stop, and franz-go would write a duplicate.
 */
export function acknowledgeIfStored(
  { acks, searches }: { readonly acks: ProduceAcks; readonly searches: (() => Promise<void>)[] },
  partition: Partition,
  batch: RecordBatch,
  response: PartitionResponse
): void {
  const wanted = partition.log.state.producers.locateForgotten(batch)
  if (wanted === undefined) return

  // The request's memory is reused before the search runs.
  const retry = new RecordBatch(Buffer.from(batch.bytes()), 0)
  const search = async (): Promise<void> => {
    const stored = await findOriginal(partition.log, retry, wanted)
    if (stored === undefined) {
      // If the log has failed or was closed during the search, the next leader decides.
      setAckResult(response, partition.checkLeader() || response.errorCode)
      return
    }
    response.errorCode = ErrorCode.NONE
    response.baseOffset = stored.baseOffset
    response.logAppendTimeMs = stored.maxTimestamp
  }
  const onResult = (errorCode: number): void => {
    if (errorCode === ErrorCode.NONE) searches.push(search)
    else setAckResult(response, errorCode)
  }
  acks.add({ partition, offset: wanted.endOffset, isForAll: true, bytes: 0, onResult })
}

async function findOriginal(
  log: PartitionLog,
  retry: RecordBatch,
  location: ForgottenBatch
): Promise<RecordBatch | undefined> {
  const batch = await findStoredBatch(log, location)
  if (batch === undefined) return undefined
  const moved = batch.count < retry.count ? await readHeld(log, batch) : { held: new Map(), commands: [] }
  return hasSameRecords(retry, { batch, ...moved }, decompressedBytesMax(log.recordsConfig)) ? batch : undefined
}

/** The control batch with the held records directly precedes the client's batch. */
async function readHeld(log: PartitionLog, { baseOffset }: RecordBatch): Promise<Omit<StoredRecords, 'batch'>> {
  const options = { maxBytes: 1, minOneBatch: true, endOffset: baseOffset, checksCrcs: true, includesDeleted: true }
  const read = await log.read(baseOffset - 1, options)
  const records = iterateBatches(Buffer.concat(read.buffers)).flatMap(decodeDelivery)
  read.release?.()

  const held = records.filter((record) => record.type === 'held')
  const { byTime = [], byId = [] } = Object.groupBy(held, ({ group }) => (group.id === undefined ? 'byTime' : 'byId'))
  return {
    held: new Map(byTime.map(({ group, records }) => [group.dueMs, new RecordBatch(records, 0)])),
    commands: byId.map(({ records }) => new RecordBatch(records, 0))
  }
}

/**
 * Whether every record of the retry is stored, with the same key, value, headers and client timestamp. The CRC alone
 * cannot tell, because the broker may have changed the codec, set the log append time or held records back.
 */
function hasSameRecords(retry: RecordBatch, { batch, held, commands }: StoredRecords, bytesMax: number): boolean {
  if (retry.bytes().subarray(BatchLayout.crc).equals(batch.bytes().subarray(BatchLayout.crc))) return true

  // Holding records back replaces the client's timestamps with the log append time.
  const keepsTimestamps = !batch.isLogAppendTime || held.size + commands.length === 0
  const readers = new Map([batch, ...held.values(), ...commands].map((each) => [each, openRecords(each, bytesMax)]))
  const wanted = openRecords(retry, bytesMax)
  let commandCount = 0
  for (let index = 0; index < retry.count; index++) {
    wanted.next()
    const time = held.size === 0 ? undefined : readDeliverAt(wanted)
    const isCommand = commands.length > 0 && parseJobCommand(readHeaders(wanted)) !== undefined
    const source = isCommand
      ? commands.at(commandCount++)
      : (time !== undefined && 'ms' in time && held.get(time.ms)) || batch
    if (source === undefined) return false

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
