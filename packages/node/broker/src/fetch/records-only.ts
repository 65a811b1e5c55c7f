// What old consumers get from a topic with delayed delivery: only batches that have a record for them.
//
// Some libraries pass control records to the application, fail on an empty batch, or advance only past records. So the
// broker omits control batches, empty batches and, for read_committed, aborted batches. If nothing is left, it sends a
// placeholder, which moves the consumer past the omitted offsets (docs/internals/delivery-at-a-time.md).
import { DecodeError } from '@odradek/base'
import { BatchLayout, decodeRecords, ErrorCode, encodeBatch, iterateBatches, RecordBatch } from '@odradek/protocol'
import type { ReadableEnd } from '../replica/delayed-fetch.ts'

/** The last Fetch version that the readers of kafka-go send. kafka-python 2.0 and rskafka send version 4. */
const OLD_VERSION_MAX = 10
/** The smallest read, so that a consumer with a small fetch size passes many omitted batches at once. */
const READ_BYTES_MIN = 64 * 1024
/** The limits of one search for records. The consumer's next fetch continues it. */
const SEARCH_BYTES_MAX = 2 * 1024 * 1024
const SEARCH_READS_MAX = 32
/** The limit for the copies of a placeholder in one partition's response. */
const COPIES_MAX = 1_000
const OFFSET_DELTA_MAX = 2 ** 31 - 1

/** A library that announces its name is newer than control batches, and rskafka is the only one known to reject ours. */
export function needsRecordsOnly(apiVersion: number, softwareName: string | undefined): boolean {
  return apiVersion <= OLD_VERSION_MAX && (softwareName === undefined || softwareName === 'rskafka')
}

/** The part of a partition's read that this file uses. */
interface Chunk {
  readonly errorCode: number
  readonly records: Buffer | readonly unknown[]
  readonly abortedTransactions: readonly { readonly producerId: number; readonly firstOffset: number }[] | null
  readonly remoteLoad: unknown
  readonly release: (() => void) | undefined
}

interface Position {
  readonly partition: { readonly leaderEpoch: number }
  readonly connectionKey: object
  readonly fetchOffset: number
  readonly end: ReadableEnd
}

export interface Search<Read> extends Position {
  readonly endOffset: number
  readonly maxBytes: number
  readonly minOneBatch: boolean
  readonly read: (offset: number, maxBytes: number) => Read | Promise<Read>
}

export interface RecordsOnly {
  readonly buffer: Buffer
  readonly hasMore: boolean
  /** The consumer has ignored a placeholder for these offsets, and nothing follows them: the fetch should wait. */
  readonly isIdle: boolean
}

/** Offsets that have no record for a consumer. A leader never truncates, so this holds until the epoch changes. */
interface Gap {
  /** The consumer's last fetch offset. */
  readonly startOffset: number
  readonly endOffset: number
  readonly leaderEpoch: number
  readonly end: ReadableEnd
}

/** The last gap of each connection in each partition, for consumers that do not advance past a placeholder. */
const gapsByConnection = new WeakMap<object, WeakMap<object, Gap>>()

/** Returns the next records or a placeholder, or else the read that failed or waits for tiered storage. */
export async function readRecordsOnly<Read extends Chunk>(search: Search<Read>): Promise<RecordsOnly | Read> {
  const { fetchOffset, endOffset, end, maxBytes } = search
  const { leaderEpoch } = search.partition
  const known = findGap(search)
  let offset = known?.endOffset ?? fetchOffset
  if (known !== undefined) rememberGap(search, { ...known, startOffset: fetchOffset })

  for (let reads = 0, bytes = 0; offset < endOffset && reads < SEARCH_READS_MAX && bytes < SEARCH_BYTES_MAX; reads++) {
    const chunk = await search.read(offset, Math.max(maxBytes, READ_BYTES_MIN))
    if (chunk.errorCode !== ErrorCode.NONE || chunk.remoteLoad !== undefined) return chunk

    const batches = [chunk.records].flat().flatMap((part) => (Buffer.isBuffer(part) ? iterateBatches(part) : []))
    const wanted = selectBatches(batches, offset, chunk.abortedTransactions ?? [])
    const fitting = takeFitting(wanted, search)
    const buffer = Buffer.concat(fitting.map((batch) => batch.bytes()))
    const lastRead = batches.at(-1)
    chunk.release?.()

    if (lastRead === undefined) break
    if (fitting.length > 0) {
      return { buffer, hasMore: fitting.length < wanted.length || lastRead.nextOffset < endOffset, isIdle: false }
    }

    offset = Math.max(offset, wanted.at(0)?.baseOffset ?? lastRead.nextOffset)
    rememberGap(search, { startOffset: fetchOffset, endOffset: offset, leaderEpoch, end })
    if (wanted.length > 0) break
    for (const { sizeInBytes } of batches) bytes += sizeInBytes
  }

  const hasMore = offset < endOffset
  if (offset === fetchOffset) return { buffer: Buffer.alloc(0), hasMore, isIdle: false }

  const placeholder = encodePlaceholder(fetchOffset, offset - fetchOffset)
  if (known === undefined || known.startOffset === fetchOffset) {
    return { buffer: placeholder, hasMore, isIdle: known !== undefined && (!hasMore || offset === known.endOffset) }
  }

  // The consumer has advanced within the gap: Sarama passes one offset for each batch that it discards. Other consumers
  // treat the copies like a single placeholder.
  const copies = Math.min(offset - fetchOffset, COPIES_MAX, Math.max(1, Math.floor(maxBytes / placeholder.length)))
  return { buffer: Buffer.alloc(copies * placeholder.length, placeholder), hasMore, isIdle: false }
}

/** True if a search has found no record for the consumer between its position and `offset`. */
export function isGapUpTo(position: Position, offset: number): boolean {
  const gap = findGap(position)
  return gap !== undefined && gap.endOffset >= offset
}

/** The batches that have a record for a consumer at `offset`. A damaged batch is kept, so that the consumer reports it. */
function selectBatches(
  batches: readonly RecordBatch[],
  offset: number,
  aborted: NonNullable<Chunk['abortedTransactions']>
): RecordBatch[] {
  const upcoming = aborted.toSorted((a, b) => b.firstOffset - a.firstOffset)
  const abortedProducers = new Set<number>()

  return batches.filter((batch) => {
    for (
      let next = upcoming.at(-1);
      next !== undefined && next.firstOffset <= batch.lastOffset;
      next = upcoming.at(-1)
    ) {
      abortedProducers.add(next.producerId)
      upcoming.pop()
    }
    if (batch.isControl) abortedProducers.delete(batch.producerId)

    const isAborted = batch.isTransactional && abortedProducers.has(batch.producerId)
    const isOmitted = batch.isControl || isAborted || !hasRecordFrom(batch, offset)
    return !isOmitted || !batch.isValid()
  })
}

/** A batch from which delayed records were removed can end with offsets that have no record. */
function hasRecordFrom(batch: RecordBatch, offset: number): boolean {
  if (batch.count === 0) return false
  if (batch.baseOffset >= offset || batch.count > batch.lastOffsetDelta) return true

  try {
    return decodeRecords(batch).some((record) => record.offset >= offset)
  } catch (error) {
    if (error instanceof DecodeError) return true
    throw error
  }
}

function takeFitting(
  batches: readonly RecordBatch[],
  { maxBytes, minOneBatch }: Pick<Search<Chunk>, 'maxBytes' | 'minOneBatch'>
): RecordBatch[] {
  let bytes = 0
  return batches.filter(({ sizeInBytes }, index) => {
    bytes += sizeInBytes
    return bytes <= maxBytes || (minOneBatch && index === 0)
  })
}

/**
 * A batch that looks compacted: its only record lies before `fetchOffset`, so consumers discard it, and its last offset
 * is that of the gap. An empty batch would make kafka-python 2.0 throw, and kafka-go go back to offset 1.
 */
function encodePlaceholder(fetchOffset: number, offsets: number): Buffer {
  const buffer = encodeBatch({ baseOffset: fetchOffset - 1, records: [{ value: null }], timestamp: 0 })
  buffer.writeInt32BE(Math.min(offsets, OFFSET_DELTA_MAX), BatchLayout.lastOffsetDelta)
  buffer.writeUInt32BE(new RecordBatch(buffer, 0).computeCrc(), BatchLayout.crc)
  return buffer
}

function findGap({ partition, connectionKey, fetchOffset, end }: Position): Gap | undefined {
  const gap = gapsByConnection.get(connectionKey)?.get(partition)
  if (gap === undefined || gap.leaderEpoch !== partition.leaderEpoch || gap.end !== end) return undefined
  return gap.startOffset <= fetchOffset && fetchOffset < gap.endOffset ? gap : undefined
}

function rememberGap({ partition, connectionKey }: Position, gap: Gap): void {
  const gaps = gapsByConnection.get(connectionKey) ?? new WeakMap<object, Gap>()
  gapsByConnection.set(connectionKey, gaps.set(partition, gap))
}
