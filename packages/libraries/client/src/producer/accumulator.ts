// Buffers unsent records in per-partition batches, within one memory limit.
//
// This is plain state without I/O, and the time is passed as an argument. A record is appended to its partition's last
// batch, or opens a new batch, which fails when buffer.memory is full. A batch is ready when it is full, after
// linger.ms, during a flush, or when memory is exhausted. A failed batch is ready after its backoff, and stays ahead of
// later batches. Memory is released when a batch completes, not when it is sent, because the socket uses the bytes
// until then.
// In Apache Kafka: RecordAccumulator.
import { LinkedList } from '@odradek/base'
import { type CompressionType, MAX_RECORD_OVERHEAD, RECORD_BATCH_OVERHEAD } from '@odradek/protocol'
import type { CallPart } from './call-plan.ts'
import type { PartitionQueue } from './partition-queue.ts'
import { type BatchSettings, ProducerBatch } from './producer-batch.ts'
import { type Sharing, sendsLargeBatchesInTurn } from './sharing.ts'

export interface AccumulatorOptions extends BatchSettings {
  /** batch.size */
  readonly batchBytes: number
  readonly lingerMs: number
  /**
   * linger.ms was not set, so batches wait only while a request is in flight. Lingering is useless if the caller awaits
   * each send.
   */
  readonly sendsWhenIdle?: boolean
  /** Lets the records of one `sendBatch` exceed batch.size, because a request carries only one batch per partition. */
  readonly keepsListsTogether?: boolean
  /** buffer.memory */
  readonly memoryBytes: number
  /** max.request.size */
  readonly requestBytesMax: number
  readonly deliveryTimeoutMs: number
}

const FIRST_BATCH_BYTES = 1024
const LIST_BATCH_BYTES = 256 * 1024
/** Batches that compress well may contain more records, up to a limit. */
const RATIO_MIN = 0.1
const RATIO_SLACK = 1.05
const RATIO_STEP = 0.005

export class Accumulator {
  readonly sharing: Sharing = { createsTopics: true }
  #options: AccumulatorOptions
  /** Queues with waiting batches. */
  readonly active = new Set<PartitionQueue>()
  /** All unfinished batches, sent or not, in the order of their deadlines. */
  readonly incomplete = new LinkedList<ProducerBatch>()
  #usedBytes = 0
  /** The records that the next batch of a queue must take. */
  readonly #indivisible = new Map<PartitionQueue, CallPart>()
  /** The number of running flushes; during a flush every batch is ready. */
  flushes = 0
  /** True while sends are waiting for memory. Batches are then sent without lingering. */
  isWaitingForMemory = false
  /** True while no request is in flight. */
  isIdle = false
  /** True while the record that is being appended belongs to a `sendBatch` call. */
  isInList = false

  constructor(options: AccumulatorOptions) {
    this.#options = options
  }

  get availableBytes(): number {
    return Math.max(0, this.#options.memoryBytes - this.#usedBytes)
  }

  get isEmpty(): boolean {
    return this.incomplete.first === undefined
  }

  /** Sets the codec for the records that are appended from now on. */
  useCompression(compression: CompressionType): void {
    if (compression !== this.#options.compression) this.#options = { ...this.#options, compression }
  }

  compressOnlyIfSmaller(): void {
    this.#options = { ...this.#options, compressesOnlyIfSmaller: true }
  }

  /** Makes the next records of the queue share a batch, if they fit into one. */
  keepTogether(queue: PartitionQueue, part: CallPart): void {
    if (part.isIndivisible) this.#indivisible.set(queue, part)
    if (part.isIndivisible || this.findRoom(queue, part.sizeMax) === undefined) queue.batches.at(-1)?.seal()
  }

  /** The last batch of the queue, if it has room for a record of at most `sizeMax` bytes. */
  findRoom({ batches }: PartitionQueue, sizeMax: number): ProducerBatch | undefined {
    if (batches.length === 0) return undefined
    const batch = batches[batches.length - 1]
    return this.#hasRoom(batch, sizeMax) ? batch : undefined
  }

  /** True when the first batch of the queue has to be sent now. */
  isReady(queue: PartitionQueue, now: number): boolean {
    const first = queue.batches[0]
    if (first === undefined) return false
    if (first.attempts > 0) return now >= first.retryAtMs
    if (this.flushes > 0 || this.isWaitingForMemory || queue.batches.length > 1 || first.isSealed) return true
    if (this.isIdle && this.#options.sendsWhenIdle) return true
    return now - first.createdMs >= this.#options.lingerMs || this.isFull(first)
  }

  /** The time at which the first batch of the queue becomes ready without further events. */
  readyAtMs(queue: PartitionQueue): number {
    const [first] = queue.batches
    return first.attempts > 0 ? first.retryAtMs : first.createdMs + this.#options.lingerMs
  }

  /** The time since which the batch has been waiting for the cluster, or Infinity while it lingers. */
  dueSinceMs(batch: ProducerBatch, now: number): number {
    const lingerEndMs = batch.createdMs + this.#options.lingerMs
    if (now >= lingerEndMs) return lingerEndMs

    // The time at which a batch has stopped lingering early is not recorded, so all of its age counts.
    return batch.isSealed || this.isReady(batch.queue, now) ? batch.createdMs : Infinity
  }

  deadlineMs(batch: ProducerBatch): number {
    return batch.createdMs + this.#options.deliveryTimeoutMs
  }

  /** Removes and returns the first batch of its queue. */
  take(queue: PartitionQueue): ProducerBatch {
    const batch = queue.batches.shift() as ProducerBatch
    if (queue.batches.length === 0) this.active.delete(queue)
    const before = batch.sizeInBytes
    if (!batch.isSealed) {
      batch.seal()
      queue.sizeHint = before
      this.#learnRatio(queue, batch.sizeInBytes / before)
    }
    return batch
  }

  /** Requeues a batch at its original position, for a retry. */
  requeue(batch: ProducerBatch): void {
    const { queue } = batch
    // Batches may be requeued in any order, and the parts of a split batch have the same creation time.
    const earlier = new Set(queue.unreported.slice(0, queue.unreported.indexOf(batch)))
    let at = 0
    while (earlier.has(queue.batches[at])) at++
    queue.batches.splice(at, 0, batch)
    this.active.add(queue)
  }

  /** Removes a batch from its queue, if it waits there for a retry. */
  remove(batch: ProducerBatch): void {
    const { queue } = batch
    const at = queue.batches.indexOf(batch)
    if (at >= 0) queue.batches.splice(at, 1)
    if (queue.batches.length === 0) this.active.delete(queue)
  }

  /** Releases the memory of a finished batch. */
  release(batch: ProducerBatch): void {
    if (!this.incomplete.delete(batch)) return
    this.#usedBytes -= batch.reservedBytes
  }

  /** Splits a batch that the broker rejected as too large into batches of at most batch.size. */
  split(batch: ProducerBatch): ProducerBatch[] {
    const { queue } = batch
    queue.compressionRatio = 1
    queue.wasTooLarge = true

    // Parts are filled before compression, so half of the compressed size would leave only a few records in each.
    const bytesMax = Math.max(1, Math.min(this.#options.batchBytes, Math.floor(batch.uncompressedBytes / 2)))
    const parts: ProducerBatch[] = []
    for (const { timestamp, key, value, headers } of batch.decode()) {
      const sizeMax = MAX_RECORD_OVERHEAD + (key?.length ?? 0) + (value?.length ?? 0) + headersSize(headers)
      let part = parts.at(-1)
      if (part === undefined || part.sizeInBytes + sizeMax > bytesMax) {
        part = new ProducerBatch(queue, batch.createdMs, batch.settings, RECORD_BATCH_OVERHEAD + sizeMax)
        parts.push(part)
      }
      part.append(timestamp, key, value, headers)
    }
    return parts
  }

  /** Replaces a batch with its parts, which take over its memory. The parts are not queued yet. */
  replace(batch: ProducerBatch, parts: readonly ProducerBatch[]): void {
    for (const part of parts) {
      part.seal()
      part.delay = batch.delay
      part.attempts = batch.attempts
      part.attemptsInDoubt = batch.attemptsInDoubt
      part.reservedBytes = batch.reservedBytes / parts.length
    }

    // The parts take the batch's position in `incomplete`, which is ordered by deadline.
    for (const part of parts) this.incomplete.add(part, batch)
    this.incomplete.delete(batch)
  }

  #hasRoom(batch: ProducerBatch, sizeMax: number): boolean {
    if (batch.isSealed || batch.attempts > 0) return false
    if (batch.settings.compression !== this.#options.compression) return false
    if (batch.indivisibleCount !== undefined) return batch.count < batch.indivisibleCount
    const size = batch.sizeInBytes + sizeMax
    if (size > this.#roomBytes(batch.queue)) return false
    return size <= batch.reservedBytes || this.#reserve(batch, size)
  }

  /** True when no further record fits, however small it is. */
  isFull(batch: ProducerBatch): boolean {
    return batch.sizeInBytes + MAX_RECORD_OVERHEAD > this.#batchBytesMax(batch.queue)
  }

  /** The uncompressed size up to which a batch may grow by appending the current record. */
  #roomBytes(queue: PartitionQueue): number {
    const { keepsListsTogether, requestBytesMax } = this.#options
    const isBulk = this.isInList || this.sharing.growsBatches || sendsLargeBatchesInTurn(this.sharing)
    const mayGrow = isBulk && keepsListsTogether && !queue.wasTooLarge
    return Math.max(this.#batchBytesMax(queue), mayGrow ? Math.min(LIST_BATCH_BYTES, requestBytesMax) : 0)
  }

  /** Uncompressed bytes that make a batch of about batch.size. */
  #batchBytesMax(queue: PartitionQueue): number {
    const { batchBytes, compression, requestBytesMax } = this.#options
    if (compression === 'none') return batchBytes
    return Math.max(
      batchBytes,
      Math.min(requestBytesMax, batchBytes / Math.max(RATIO_MIN, queue.compressionRatio * RATIO_SLACK))
    )
  }

  #reserve(batch: ProducerBatch, size: number): boolean {
    const more = Math.max(
      size - batch.reservedBytes,
      Math.min(this.#options.batchBytes, this.#roomBytes(batch.queue) - batch.reservedBytes)
    )
    if (more > this.availableBytes) return false
    batch.reservedBytes += more
    this.#usedBytes += more
    return true
  }

  /** Opens a batch for a record of up to `sizeMax` bytes. Returns undefined if there is not enough memory. */
  open(queue: PartitionQueue, now: number, sizeMax: number): ProducerBatch | undefined {
    const planned = this.#indivisible.get(queue)
    const reservedBytes = Math.max(this.#options.batchBytes, RECORD_BATCH_OVERHEAD + (planned?.sizeMax ?? sizeMax))
    // A record as large as the entire buffer can still be sent when the buffer is empty.
    if (reservedBytes > this.availableBytes && this.#usedBytes > 0) return undefined

    const initialBytes = Math.max(
      RECORD_BATCH_OVERHEAD + sizeMax,
      FIRST_BATCH_BYTES,
      Math.min(queue.sizeHint + (queue.sizeHint >> 3) + 64, this.#roomBytes(queue))
    )
    const batch = new ProducerBatch(queue, now, this.#options, initialBytes)
    batch.indivisibleCount = planned?.count
    this.#indivisible.delete(queue)
    batch.reservedBytes = reservedBytes
    this.#usedBytes += reservedBytes

    queue.batches.push(batch)
    queue.unreported.push(batch)
    this.active.add(queue)
    this.incomplete.add(batch)
    return batch
  }

  /** Updates the estimated compression ratio: quickly if compression gets worse, and slowly if it improves. */
  #learnRatio(queue: PartitionQueue, ratio: number): void {
    const old = queue.compressionRatio
    queue.compressionRatio = ratio > old ? Math.max(old + 0.05, ratio) : Math.max(old - RATIO_STEP, ratio)
  }
}

function headersSize(headers: readonly { key: string; value: Buffer | null }[]): number {
  let size = 0
  for (const { key, value } of headers) size += 10 + Buffer.byteLength(key) + (value?.length ?? 0)
  return size
}
