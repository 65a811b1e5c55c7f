// Decodes one partition's data from a Fetch response, batch by batch. It checks CRCs, skips control batches and (with
// read_committed) aborted transactions, and supports all codecs and record formats. Decoding is synchronous and lazy:
// only the records that `take` requests are decoded.
//
// A batch may start before the requested offset, and its earlier records are skipped. After a batch, the next offset is
// its last offset plus one, even if compaction has removed that record. Corrupt data causes an error at its offset,
// after the preceding records have been delivered.
import {
  decodeControlRecords,
  decompress,
  ErrorCode,
  type FetchResponse,
  forEachRecord,
  nextBatch,
  type RecordBatch,
  RecordDecodeError,
  RecordReader,
  TooLargeToDecompress
} from '@odradek/protocol'
import { KafkaError } from '../../errors.ts'
import type { Deserializer } from '../../serdes/serde.ts'
import { ConsumerRecord, legacyRecord, type RecordSource } from '../record.ts'
import type { FetchedSpan } from '../resume/decide-removals.ts'
import type { PartitionState } from './partition-state.ts'

export type FetchedPartition = FetchResponse['responses'][number]['partitions'][number]

export interface DecodeSettings {
  readonly groupId?: string | undefined
  readonly checksCrc: boolean
  readonly isReadCommitted: boolean
  /** Decompressed bytes allowed for one batch. */
  readonly decompressedBytesMax?: number
}

/**
 * A few kilobytes may decompress to gigabytes. Our own producer limits a batch to max.request.size before compression.
 */
const DECOMPRESSED_BYTES_MAX = 256 * 1024 * 1024

export interface Deserializers<K, V> {
  readonly key?: Deserializer<K>
  readonly value?: Deserializer<V>
}

/** Replaces the tracking in `unfinished` with callbacks. */
export type RecordHooks = Required<Pick<RecordSource<unknown, unknown>, 'onAck' | 'getDeliveryCount'>>

const RECORDS_AT = 61

const SCRATCH_BYTES = 1024 * 1024
let scratch: Buffer | undefined

export class FetchedRecords {
  readonly state: PartitionState
  /** `fetchVersion` of the partition state when the response arrived. */
  readonly version: number
  readonly sizeInBytes: number
  /** The offset of the next record. */
  nextOffset: number
  /** The leader epoch of the most recently opened batch, or -1 if there is none. */
  lastEpoch = -1
  /** The last offset of the most recently opened batch, or Infinity if its header is corrupt. */
  batchLastOffset = Number.POSITIVE_INFINITY
  /** The offset after the last one in this data. */
  readonly endOffset: number
  /** Set if the consumer watches removals. Each `take` then adds a span to the partition's state. */
  watched: Pick<FetchedSpan, 'removals'> | undefined
  #span: FetchedSpan | undefined
  readonly #topicId: string | undefined
  readonly #bytes: Buffer
  readonly #settings: DecodeSettings
  readonly #hooks: RecordHooks | undefined
  readonly #aborted: { producerId: number; firstOffset: number }[]
  readonly #abortedProducers = new Set<number>()
  #position = 0
  #batch: RecordBatch | undefined
  #reader: RecordReader | undefined
  #source: RecordSource<unknown, unknown> | undefined
  #legacy: ConsumerRecord<unknown, unknown>[] | undefined
  #read = 0
  /** A partially read batch cannot be resumed after an error, so every later `take` throws this error again. */
  #decodeError: unknown

  constructor(
    state: PartitionState,
    fetchOffset: number,
    data: Pick<FetchedPartition, 'records' | 'abortedTransactions'>,
    settings: DecodeSettings,
    hooks?: RecordHooks
  ) {
    this.state = state
    this.#topicId = state.topicId
    this.#hooks = hooks
    this.version = state.fetchVersion
    this.nextOffset = fetchOffset
    this.#bytes = data.records ?? Buffer.alloc(0)
    this.sizeInBytes = this.#bytes.length
    this.#settings = settings
    this.#aborted = (data.abortedTransactions ?? []).toSorted((a, b) => a.firstOffset - b.firstOffset)
    this.endOffset = nextFetchOffset(this.#bytes, fetchOffset)
  }

  get isStale(): boolean {
    return this.state.isGone || this.state.fetchVersion !== this.version
  }

  get isDamaged(): boolean {
    return this.#decodeError !== undefined
  }

  get isDrained(): boolean {
    return this.#batch === undefined && this.#position >= this.#bytes.length
  }

  /**
   * Appends up to `max` records to `out`. Corrupt data throws a KafkaError, usually CORRUPT_MESSAGE, but only if this
   * call has appended no records. If `mustStop` returns true, the next batch is left to a later call.
   */
  take<K, V>(
    max: number,
    deserializers: Deserializers<K, V>,
    out: ConsumerRecord<K, V>[],
    mustStop?: (next: RecordBatch) => boolean
  ): number {
    if (this.#decodeError !== undefined) throw this.#decodeError
    if (this.watched !== undefined) {
      this.#span = { offset: this.nextOffset, gapOffset: undefined, removals: this.watched.removals }
      this.state.spans.push(this.#span)
    }

    const start = out.length
    try {
      while (out.length - start < max) {
        if (this.#batch === undefined && !this.#openBatch(deserializers, mustStop)) break
        this.#takeFromBatch(max - (out.length - start), out as ConsumerRecord<unknown, unknown>[])
      }
    } catch (error) {
      this.#decodeError = this.#failure(error)
      if (out.length === start) throw this.#decodeError
    }
    return out.length - start
  }

  #takeFromBatch(max: number, out: ConsumerRecord<unknown, unknown>[]): void {
    const batch = this.#batch as RecordBatch
    const reader = this.#reader
    if (reader === undefined) {
      const legacy = this.#legacy ?? []
      for (let taken = 0; taken < max && this.#read < legacy.length; taken++) {
        const record = legacy[this.#read++]
        out.push(record)
        this.nextOffset = record.offset + 1
      }
      if (this.#read === legacy.length)
        this.#closeBatch(batch.magic < 2 ? Math.max(this.nextOffset, batch.lastOffset + 1) : batch.nextOffset)
      return
    }

    const source = this.#source as RecordSource<unknown, unknown>
    this.lastEpoch = batch.partitionLeaderEpoch
    const { baseOffset, baseTimestamp, isLogAppendTime, maxTimestamp, count } = batch
    let left = max
    while (this.#read < count && left > 0) {
      reader.next()
      this.#read++
      const offset = baseOffset + reader.offsetDelta
      if (offset < this.nextOffset) continue
      out.push(
        new ConsumerRecord(
          source,
          offset,
          isLogAppendTime ? maxTimestamp : baseTimestamp + reader.timestampDelta,
          reader
        )
      )
      this.nextOffset = offset + 1
      left--
    }

    if (this.#read < count) return
    if (!reader.isAtEnd)
      throw new RecordDecodeError(ErrorCode.INVALID_RECORD, 'the batch has more records than it declares')
    this.#closeBatch(batch.nextOffset)
  }

  #closeBatch(nextOffset: number): void {
    this.lastEpoch = (this.#batch as RecordBatch).partitionLeaderEpoch
    if (nextOffset > this.nextOffset) this.nextOffset = nextOffset
    this.#batch = undefined
    this.#reader = undefined
    this.#legacy = undefined
    this.#source = undefined
  }

  /** Opens the next batch with records; false when there is none, or when it must wait. */
  #openBatch<K, V>(deserializers: Deserializers<K, V>, mustStop?: (next: RecordBatch) => boolean): boolean {
    for (;;) {
      this.batchLastOffset = Number.POSITIVE_INFINITY
      const batch = nextBatch(this.#bytes, this.#position, this.#bytes.length)
      if (batch === undefined) {
        // Brokers truncate the response at its size limit.
        this.#position = this.#bytes.length
        return false
      }
      if (mustStop?.(batch)) return false
      this.batchLastOffset = batch.lastOffset
      if (this.#settings.checksCrc) batch.ensureValid()
      this.#batch = batch
      this.#read = 0
      if (this.#span !== undefined && hasGap(batch, this.nextOffset)) this.#span.gapOffset ??= this.nextOffset
      // Also for control batches: a marker ends its transaction even if the records are not in these bytes.
      const isAborted = this.#isAborted(batch)
      const isSkipped = batch.isControl || (batch.magic >= 2 && batch.nextOffset <= this.nextOffset) || isAborted
      if (batch.isControl) this.#noteMarker(batch)
      this.#position += batch.sizeInBytes
      if (isSkipped) {
        this.#closeBatch(batch.nextOffset)
        continue
      }
      this.#openRecords(batch, deserializers)
      return true
    }
  }

  #openRecords<K, V>(batch: RecordBatch, { key, value }: Deserializers<K, V>): void {
    const { topic, partition } = this.state
    const { state } = this
    const { version } = state
    const hooks = this.#hooks ?? {
      onAck(offset: number): void {
        if (state.version !== version) return
        state.unfinished.finish(offset)
        state.onAck?.(offset)
      }
    }

    const { partitionLeaderEpoch: leaderEpoch, timestampType } = batch
    const topicId = this.#topicId
    const source: RecordSource<unknown, unknown> = {
      topic,
      topicId,
      groupId: this.#settings.groupId,
      partition,
      leaderEpoch,
      timestampType,
      isTransactional: batch.isTransactional,
      producerId: batch.producerId,
      key,
      value,
      ...hooks
    }
    this.#source = source

    const outputBytesMax = this.#settings.decompressedBytesMax ?? DECOMPRESSED_BYTES_MAX
    if (batch.magic < 2) {
      const records: ConsumerRecord<unknown, unknown>[] = []
      const visit = (record: Parameters<typeof legacyRecord>[1]): void => {
        if (record.offset >= this.nextOffset) records.push(legacyRecord(source, record))
      }
      forEachRecord(batch, visit, { outputBytesMax })
      this.#legacy = records
      return
    }

    if (batch.count < 0)
      throw new RecordDecodeError(ErrorCode.INVALID_RECORD, `a batch declares ${batch.count} records`)
    if (!batch.isCompressed) {
      this.#reader = new RecordReader(batch.buffer, batch.position + RECORDS_AT, batch.end)
      return
    }

    const compressed = batch.buffer.subarray(batch.position + RECORDS_AT, batch.end)
    const bytes = batch.count === 0 ? Buffer.alloc(0) : decompressRecords(batch, compressed, outputBytesMax)
    this.#reader = new RecordReader(bytes, 0, bytes.length)
  }

  /**
   * The broker lists the aborted transactions that overlap this data by their first offsets. Each ends at its marker.
   */
  #isAborted(batch: RecordBatch): boolean {
    if (!this.#settings.isReadCommitted || !batch.hasProducerId) return false
    while (this.#aborted.length > 0 && this.#aborted[0].firstOffset <= batch.lastOffset)
      this.#abortedProducers.add((this.#aborted.shift() as { producerId: number }).producerId)
    return batch.isTransactional && this.#abortedProducers.has(batch.producerId)
  }

  #noteMarker(batch: RecordBatch): void {
    if (!this.#settings.isReadCommitted) return
    const [marker] = decodeControlRecords(batch)
    if (marker?.record.type === 'ABORT') this.#abortedProducers.delete(batch.producerId)
  }

  #failure(error: unknown): unknown {
    if (!(error instanceof RecordDecodeError)) return error
    const at = `${this.state.key} at offset ${this.nextOffset}`
    const hint = error instanceof TooLargeToDecompress ? ' (the limit is decompressedBytesMax of the consumer)' : ''
    const message = `The records of ${at} cannot be read (seek past them to continue): ${error.message}${hint}`
    return new KafkaError(error.errorCode, { message, cause: error, retriable: false })
  }
}

/** Copies the output from a shared buffer, because buffers of a guessed size cause more garbage collections. */
function decompressRecords({ compression }: RecordBatch, compressed: Buffer, outputBytesMax: number): Buffer {
  scratch ??= Buffer.allocUnsafeSlow(SCRATCH_BYTES)
  const options = { outputBytesMax, largeWindowBytesMax: outputBytesMax, room: scratch }
  const bytes = decompress(compression, compressed, options)
  return bytes.buffer === scratch.buffer ? Buffer.from(bytes) : bytes
}

/** Markers and aborted records are not gaps. A batch of an old format does not tell what it lacks. */
function hasGap(batch: RecordBatch, nextOffset: number): boolean {
  if (batch.lastOffset < nextOffset) return false
  if (batch.magic < 2) return batch.lastOffset > nextOffset
  return batch.baseOffset > nextOffset || batch.count < batch.nextOffset - batch.baseOffset
}

/** The offset after the last complete batch. Reads only headers, and stops at a damaged or truncated one. */
function nextFetchOffset(bytes: Buffer, fetchOffset: number): number {
  let end = fetchOffset
  try {
    for (let position = 0; ;) {
      const batch = nextBatch(bytes, position, bytes.length)
      if (batch === undefined) return end
      end = Math.max(end, batch.nextOffset)
      position += batch.sizeInBytes
    }
  } catch (error) {
    if (error instanceof RecordDecodeError) return end
    throw error
  }
}
