// A batch of one partition's records, from the first append to the broker's response.
//
// A batch is open (records are appended), then sealed (its bytes are fixed, and the producer id, epoch and sequence are
// in a separate header), then done (acknowledged, failed, or split into smaller batches). Bytes that were passed to a
// socket never change, so a new sequence number gets a new header buffer. Results are reported in the order of the
// partition's batches, even though a retried batch can complete after a later one. Result objects are created lazily,
// so a record that nothing awaits costs one small object.
import { assert, crc32c } from '@odradek/base'
import {
  BatchLayout,
  type BatchOptions,
  type CompressionType,
  decodeRecords,
  type KafkaRecord,
  NO_SEQUENCE,
  RECORD_BATCH_OVERHEAD,
  RecordBatch,
  RecordBatchBuilder,
  type RecordInput
} from '@odradek/protocol'
import type { ClientConnection } from '@odradek/transport'
import { KafkaError } from '../errors.ts'
import type { DelayCondition } from './joining.ts'
import type { PartitionQueue } from './partition-queue.ts'
import type { RecordMetadata, SendCallback } from './types.ts'

export interface BatchSettings {
  readonly compression: CompressionType
  readonly compressionLevel: number | undefined
  readonly compressesOnlyIfSmaller?: boolean
  readonly isTransactional: boolean
}

export interface ProducerIdentity {
  readonly producerId: number
  readonly producerEpoch: number
}

export type Bytes = Buffer | string | null

/**
 * Consecutive records that share a callback. An object per record would live until the response, and grow V8's heap.
 */
interface Reports {
  readonly firstIndex: number
  readonly timestamps: number[]
  readonly callback: SendCallback
}

export interface BatchWait {
  readonly signal: AbortSignal
  /** Like `ProducerBatch.done`, but rejects if the signal aborts first. */
  readonly done: Promise<void>
}

export class ProducerBatch {
  readonly queue: PartitionQueue
  readonly createdMs: number
  readonly settings: BatchSettings
  /** The part of buffer.memory that this batch uses. */
  reservedBytes = 0
  /** The size before compression. Set when the batch is sealed. */
  uncompressedBytes = 0
  attempts = 0
  /** The requests that may have stored this batch: all that were sent, except those that the leader refused. */
  attemptsInDoubt = 0
  /** The wait of the last record that had a signal. Further records with that signal share it. */
  lastWait: BatchWait | undefined
  /** The earliest time of the next attempt. */
  retryAtMs = 0
  /** The time at which a failure first delayed the batch. Only set if there is a retry budget. */
  delayedSinceMs: number | undefined
  /** If set, the batch takes exactly this many records, and is never split. */
  indivisibleCount: number | undefined
  /** Can still be true after the batch is done, because a batch may expire while its request awaits a response. */
  isInFlight = false
  /** Set if the batch has delayed records. */
  delay: DelayCondition | undefined
  /** The state of `delay` for the next attempt. A connection is the one for which it is confirmed. */
  delayState: 'refused' | 'confirming' | ClientConnection | undefined
  error: KafkaError | undefined
  /** The errors of single records, by their index in the batch. */
  recordErrors: ReadonlyMap<number, KafkaError> | undefined
  baseOffset = -1
  logAppendTimeMs = -1
  identity: ProducerIdentity | undefined
  baseSequence = NO_SEQUENCE
  /** The position among the batches of its partition that have a sequence. */
  ordinal = -1
  /** True if the batch got a new sequence number after a failure, so that errors about the old number are ignored. */
  isResequenced = false
  /** The smaller batches that replace this one after the broker has rejected it. */
  parts: readonly ProducerBatch[] | undefined
  /** Each record's index in the concatenated parts, if splitting has reordered the records. */
  indexesInParts: readonly number[] | undefined
  /** The neighbours in the accumulator's `incomplete`. */
  previous: ProducerBatch | undefined
  next: ProducerBatch | undefined
  readonly #options: BatchOptions
  #builder: RecordBatchBuilder | undefined
  #header: Buffer | undefined
  #body: Buffer | undefined
  #count = 0
  #isHeaderStale = true
  /** A done batch is reported when all earlier ones of its partition are done too. */
  #state: 'pending' | 'done' | 'reported' = 'pending'
  #done: Promise<void> | undefined
  #resolveDone: (() => void) | undefined
  #observed = 0
  #lost: Promise<never> | undefined
  #reports: Reports[] | undefined

  constructor(queue: PartitionQueue, createdMs: number, settings: BatchSettings, initialBytes: number) {
    this.queue = queue
    this.createdMs = createdMs
    this.settings = settings
    const { compression, compressionLevel, compressesOnlyIfSmaller = false, isTransactional } = settings
    this.#options = { compression, compressionLevel, compressesOnlyIfSmaller, isTransactional }
    this.#builder = new RecordBatchBuilder(this.#options, initialBytes)
  }

  get count(): number {
    return this.#count
  }

  get isDone(): boolean {
    return this.#state !== 'pending'
  }

  get isSealed(): boolean {
    return this.#builder === undefined
  }

  get hasSequence(): boolean {
    return this.baseSequence !== NO_SEQUENCE
  }

  /** The uncompressed size while the batch is open, then the size as sent. */
  get sizeInBytes(): number {
    return this.#builder?.sizeInBytes ?? RECORD_BATCH_OVERHEAD + (this.#body?.length ?? 0)
  }

  append(timestamp: number, key: Bytes, value: Bytes, headers: RecordInput['headers'], tailBytes?: number): number {
    ;(this.#builder as RecordBatchBuilder).append(timestamp, key, value, headers, this.#count, tailBytes)
    return this.#count++
  }

  /** Closes the batch for further records. */
  seal(): void {
    const builder = this.#builder
    if (builder === undefined) return
    this.uncompressedBytes = builder.sizeInBytes
    const bytes = builder.close()
    this.#builder = undefined
    this.#header = bytes.subarray(0, RECORD_BATCH_OVERHEAD)
    this.#body = bytes.subarray(RECORD_BATCH_OVERHEAD)
    this.#isHeaderStale = false
  }

  /** Sets the producer identity and the base sequence: before the batch is encoded, and again after a failure. */
  setSequence(identity: ProducerIdentity, baseSequence: number): void {
    this.isResequenced = this.hasSequence
    this.identity = identity
    this.baseSequence = baseSequence
    if (this.#builder === undefined) {
      this.#isHeaderStale = true
      return
    }
    this.#options.producerId = identity.producerId
    this.#options.producerEpoch = identity.producerEpoch
    this.#options.baseSequence = baseSequence
  }

  get lastSequence(): number {
    return addSequence(this.baseSequence, this.#count - 1)
  }

  /** The bytes to send; nothing writes to them afterwards. */
  encode(): readonly Buffer[] {
    this.seal()
    if (this.#isHeaderStale) this.#renewHeader()
    return [this.#header as Buffer, this.#body as Buffer]
  }

  decode(): KafkaRecord[] {
    return decodeRecords(new RecordBatch(Buffer.concat(this.encode()), 0), { outputBytesMax: Number.MAX_SAFE_INTEGER })
  }

  #renewHeader(): void {
    const header = Buffer.from(this.#header as Buffer)
    const { producerId, producerEpoch } = this.identity as ProducerIdentity
    header.writeBigInt64BE(BigInt(producerId), BatchLayout.producerId)
    header.writeInt16BE(producerEpoch, BatchLayout.producerEpoch)
    header.writeInt32BE(this.baseSequence, BatchLayout.baseSequence)
    const seed = crc32c(header, BatchLayout.attributes, RECORD_BATCH_OVERHEAD)
    header.writeUInt32BE(crc32c(this.#body as Buffer, 0, (this.#body as Buffer).length, seed), BatchLayout.crc)
    this.#header = header
    this.#isHeaderStale = false
    // New responses refer to these numbers.
    this.isResequenced = false
  }

  // ---- results

  acknowledge(baseOffset: number, logAppendTimeMs: number): void {
    this.baseOffset = baseOffset
    this.logAppendTimeMs = logAppendTimeMs
    this.#finish()
  }

  fail(error: KafkaError): void {
    if (this.isDone) return
    this.error = error
    this.#finish()
    // If nothing handles a failed record's result, the batch causes one unhandled rejection. Transactions report their
    // failures at the commit instead.
    if (this.#observed < this.#count && !this.settings.isTransactional) this.#lost = Promise.reject(error)
  }

  replaceBy(parts: readonly ProducerBatch[]): void {
    this.parts = parts
    const { unreported } = this.queue
    unreported.splice(unreported.indexOf(this), 1, ...parts)
    this.#finish()
    // Move the observers to the parts now, so that they are registered before a later batch completes.
    this.#release()
    // Records whose result nothing handles are passed on to the smaller batches.
    let unobserved = this.#count - this.#observed
    for (const part of parts) {
      const own = Math.min(unobserved, part.#count)
      part.#observed = part.#count - own
      unobserved -= own
    }
  }

  /**
   * Marks the results of some records as handled. As with any promise, this can happen until the end of the event loop
   * iteration in which the batch failed.
   */
  observe(records = 1): void {
    this.#observed += records
    if (this.#observed >= this.#count) this.#lost?.catch(() => {})
  }

  /** Resolves when the batch and all earlier ones of its partition have succeeded or failed. */
  done(): Promise<void> {
    this.#done ??=
      this.#state === 'reported'
        ? Promise.resolve()
        : new Promise((resolve) => {
            this.#resolveDone = resolve
          })
    return this.#done
  }

  /** Calls back when the outcome of the record at `index` is known. All callbacks of the batch share one promise. */
  report(index: number, timestamp: number, callback: SendCallback): void {
    this.observe()
    if (this.#reports === undefined) {
      this.#reports = []
      this.done().then(() => this.#completeCallbacks())
    }
    const last = this.#reports.at(-1)
    if (last?.callback === callback && last.firstIndex + last.timestamps.length === index)
      last.timestamps.push(timestamp)
    else this.#reports.push({ firstIndex: index, timestamps: [timestamp], callback })
  }

  #completeCallbacks(): void {
    const reports = this.#reports ?? []
    this.#reports = undefined
    for (const { firstIndex, timestamps, callback } of reports) {
      for (let at = 0; at < timestamps.length; at++) this.#completeRecord(firstIndex + at, timestamps[at], callback)
    }
  }

  #completeRecord(index: number, timestamp: number, callback: SendCallback): void {
    const outcome = this.outcome(index, timestamp)
    if ('batch' in outcome) {
      // The record has moved to a smaller batch, whose `report` must not count it as observed a second time.
      outcome.batch.#observed--
      outcome.batch.report(outcome.index, timestamp, callback)
      return
    }
    try {
      if (outcome instanceof KafkaError) callback(outcome, null)
      else callback(null, outcome)
    } catch (error) {
      // An error in a callback becomes an unhandled rejection, and does not affect other records.
      Promise.reject(error)
    }
  }

  /** Resolves when the batch and all its parts are done. */
  async settled(): Promise<void> {
    await this.done()
    for (const part of this.parts ?? []) await part.settled()
  }

  /**
   * The result of the record at `index` after the batch is done: its offset, its error, or the smaller batch that
   * contains it.
   */
  outcome(index: number, timestamp: number): RecordMetadata | KafkaError | { batch: ProducerBatch; index: number } {
    if (this.parts !== undefined) {
      let at = this.indexesInParts?.[index] ?? index
      for (const batch of this.parts) {
        if (at < batch.count) return { batch, index: at }
        at -= batch.count
      }
    }
    if (this.error !== undefined) return this.recordErrors?.get(index) ?? this.error
    const { topic, partition } = this.queue
    return {
      topic,
      partition,
      offset: this.baseOffset < 0 ? -1 : this.baseOffset + index,
      timestamp: this.logAppendTimeMs >= 0 ? this.logAppendTimeMs : timestamp
    }
  }

  #finish(): void {
    assert(!this.isDone, 'a batch has one result')
    this.#state = 'done'
    this.#builder = undefined
    // The batch no longer counts towards buffer.memory, but may have to wait for an earlier one.
    this.#header = undefined
    this.#body = undefined
    const { unreported } = this.queue
    while (unreported[0]?.isDone) (unreported.shift() as ProducerBatch).#release()
  }

  #release(): void {
    this.#state = 'reported'
    this.#resolveDone?.()
  }
}

/** Sequences count modulo 2^31. */
export function addSequence(sequence: number, count: number): number {
  return (sequence + count) % 2 ** 31
}
