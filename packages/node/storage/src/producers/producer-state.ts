// The producers of a log: the last five batches of each (idempotence), open transactions (last stable offset), and the
// fields that a snapshot keeps. The state is rebuilt by replaying batches over the newest snapshot, so every change
// must follow from the batches alone. `check` decides and changes nothing; `apply` changes the state and never refuses.
// The exception is the time of a producer's last write, which no batch records: see `markLoaded`.
// In Apache Kafka: ProducerStateManager.

import type { RecordBatch } from '@odradek/protocol'
import { decrementSequence, ErrorCode } from '@odradek/protocol'
import type { AbortedTxn } from '../segment/txn-index.ts'
import { parseEndTxnMarker } from './control-record.ts'
import { type BatchMetadata, formatProducerSnapshot, type ProducerStateEntry } from './producer-snapshot.ts'

export const BATCHES_KEPT = 5
/** Half of the sequence space. Beyond it, an equal sequence number may belong to a new batch after a wraparound. */
export const RETRY_DISTANCE_MAX = 2 ** 30
const INHERITED_BATCHES_MAX = 2 * BATCHES_KEPT
const NO_EPOCH = -1
const NO_SEQUENCE = -1
const EPOCH_MAX = 32767
const SEQUENCE_MAX = 2147483647

export interface OngoingTxn {
  producerId: number
  firstOffset: number
}

export interface CompletedTxn extends AbortedTxn {
  isAborted: boolean
}

export interface ProducerRejection {
  errorCode: number
  message: string
}

/** KIP-890: the coordinator's response about a transactional producer before its first batch. */
export interface VerificationState {
  supportsEpochBump: boolean
  lowestSequence: number
}

export type SequencedBatch = Pick<RecordBatch, 'producerId' | 'producerEpoch' | 'baseSequence'>

/** A batch whose sequence numbers precede its producer's latest batches. Only the log can show whether it is stored. */
export interface ForgottenBatch
  extends Pick<RecordBatch, 'producerId' | 'producerEpoch' | 'baseSequence' | 'lastSequence'> {
  /** Its last offset, if that is known or no other producer has written since. */
  readonly lastOffsetMax: number
  /** The end of this or a later batch of the producer. */
  readonly endOffset: number
}

interface Producer extends ProducerStateEntry {
  /** The producer has not written after this time. `lastTimestamp` does not show that, because clients choose it. */
  writtenMs: number
}

export class ProducerState {
  #producers = new Map<number, Producer>()
  /**
   * Where a producer's last batches under previous leaders are stored. Java's client limits its requests per connection:
   * while five wait for the old leader, it sends any number to the new one, and only then retries those five.
   */
  #inherited: WeakMap<ProducerStateEntry, BatchMetadata[]> | undefined = new WeakMap()
  /** The leader epoch of the latest batch, and the first offset that was applied in that epoch. */
  #leader = { epoch: NO_EPOCH, startOffset: 0 }
  /** Open transactions by first offset. */
  #ongoing: OngoingTxn[] = []
  /**
   * Completed transactions whose marker is not below the high watermark yet: they still limit the last stable offset.
   */
  #unreplicated: { firstOffset: number; lastOffset: number }[] = []
  /** The batches below this offset were loaded or copied late, so they may be much older than their `writtenMs`. */
  undatedEndOffset = 0
  /** The end of the last offsets that were already missing when the state was built, so their batches are unknown. */
  gapEndOffset = 0
  /** All batches below this offset are in the state. */
  mapEndOffset = 0
  /** The offset of the newest snapshot file, or of the log's start. */
  snapshotOffset = 0
  /**
   * The offset of the snapshot that the state was loaded from. It does not tell which earlier markers are committed.
   */
  loadedSnapshotOffset = 0
  /** The base offsets of the segments in which loading found damage, and so may have missed markers. */
  misreadSegments: readonly number[] = []

  get entries(): IterableIterator<ProducerStateEntry> {
    return this.#producers.values()
  }

  get size(): number {
    return this.#producers.size
  }

  get ongoingTxns(): readonly OngoingTxn[] {
    return this.#ongoing
  }

  entry(producerId: number): ProducerStateEntry | undefined {
    return this.#producers.get(producerId)
  }

  /** The one of the producer's last five batches that `batch` duplicates; its offsets are the response. */
  findDuplicate(batch: RecordBatch): BatchMetadata | undefined {
    const entry = this.#producers.get(batch.producerId)
    if (entry === undefined || entry.producerEpoch !== batch.producerEpoch) return undefined
    return entry.batches.find((known) => hasSameSequences(known, batch))
  }

  /** True if the producer has already used the batch's first sequence number, so that no earlier batch is missing. */
  hasPassed({ producerId, producerEpoch, baseSequence }: SequencedBatch): boolean {
    const entry = this.#producers.get(producerId)
    const last = entry?.producerEpoch === producerEpoch ? entry.batches.at(-1) : undefined
    return last !== undefined && decrementSequence(last.lastSequence, baseSequence) < RETRY_DISTANCE_MAX
  }

  /** Where to search for a batch that is out of sequence; undefined if it cannot be a retry of a stored batch. */
  locateForgotten(batch: RecordBatch): ForgottenBatch | undefined {
    const { producerId, producerEpoch, baseSequence, lastSequence } = batch
    const entry = this.#producers.get(producerId)
    if (entry?.producerEpoch !== producerEpoch || entry.batches.length === 0) return undefined

    const [oldest] = entry.batches
    const distance = decrementSequence(oldest.lastSequence, lastSequence)
    if (distance <= oldest.offsetDelta || distance >= RETRY_DISTANCE_MAX) return undefined

    const inherited = this.#inherited?.get(entry)?.findLast((known) => hasSameSequences(known, batch))
    // Offsets advance at least as fast as sequence numbers, and do not wrap around.
    const isKnown = inherited !== undefined && oldest.lastOffset - inherited.lastOffset < RETRY_DISTANCE_MAX
    const lastOffsetMax = isKnown ? inherited.lastOffset : oldest.lastOffset - distance
    const endOffset = (isKnown ? inherited : oldest).lastOffset + 1
    return { producerId, producerEpoch, baseSequence, lastSequence, lastOffsetMax, endOffset }
  }

  /**
   * True if compaction below `compactedOffset` may have removed all batches between the producer's last known batch and
   * this one. That happens only after the producer has expired on some replica, so not to batches after `expiredMs`.
   * A state that has seen those batches before their removal is not outdated.
   */
  mayFollowRemoved(batch: SequencedBatch, log: { compactedOffset: number; expiredMs: number }): boolean {
    const entry = this.#producers.get(batch.producerId)
    if (entry === undefined || entry.lastTimestamp > log.expiredMs || this.hasPassed(batch)) return false

    const last = entry.batches.at(-1)
    const isSameEpoch = last !== undefined && batch.producerEpoch === entry.producerEpoch
    const skipped = isSameEpoch ? decrementSequence(batch.baseSequence, last.lastSequence) - 1 : batch.baseSequence
    // Each skipped sequence number had an offset of its own.
    return skipped < Math.min(log.compactedOffset, this.undatedEndOffset, this.gapEndOffset) - (last?.lastOffset ?? -1)
  }

  /** True if a transaction from before `offset` seems to be open, and its marker may have been in a gap. */
  mayLackMarker(offset: number): boolean {
    return this.#ongoing.length > 0 && this.#ongoing[0].firstOffset < Math.min(offset, this.gapEndOffset)
  }

  /** The reason to refuse a client's batch; undefined when it may be appended. */
  checkData(
    batch: RecordBatch,
    checkSequence: boolean,
    verification?: VerificationState
  ): ProducerRejection | undefined {
    const { producerId, producerEpoch, baseSequence } = batch
    const entry = this.#producers.get(producerId)
    const currentEpoch = entry?.producerEpoch ?? NO_EPOCH
    if (producerEpoch < currentEpoch) return staleEpoch(producerId, producerEpoch, currentEpoch)
    if (checkSequence) {
      const rejection = checkBatchSequence(entry, batch, verification)
      if (rejection) return rejection
    }
    if (entry !== undefined && entry.currentTxnFirstOffset >= 0 && !batch.isTransactional) {
      return {
        errorCode: ErrorCode.INVALID_TXN_STATE,
        message: `Expected transactional write from producer ${producerId}: its transaction is open`
      }
    }
    if (producerEpoch === currentEpoch || baseSequence === 0 || !checkSequence || currentEpoch === NO_EPOCH)
      return undefined
    return outOfOrder(
      `producer ${producerId} began epoch ${producerEpoch} with sequence ${baseSequence}, expected 0 (last epoch ${currentEpoch})`
    )
  }

  /** The reason to refuse an end-of-transaction marker; undefined when it may be appended. */
  checkMarker(batch: RecordBatch, coordinatorEpoch: number, transactionVersion: number): ProducerRejection | undefined {
    const { producerId, producerEpoch } = batch
    const entry = this.#producers.get(producerId)
    if (entry === undefined) return undefined
    const current = entry.producerEpoch
    const isRetry =
      transactionVersion >= 2 &&
      producerEpoch === current &&
      (entry.currentTxnFirstOffset < 0 || producerEpoch === EPOCH_MAX)
    if ((transactionVersion >= 2 ? producerEpoch <= current : producerEpoch < current) && !isRetry)
      return staleEpoch(producerId, producerEpoch, current)
    if (entry.coordinatorEpoch > coordinatorEpoch) {
      const message = `the marker's coordinator epoch ${coordinatorEpoch} is older than ${entry.coordinatorEpoch} (producer ${producerId})`
      return { errorCode: ErrorCode.TRANSACTION_COORDINATOR_FENCED, message }
    }
    return undefined
  }

  /** Call it for each batch of the log in order, with or without a producer. */
  advance({ baseOffset, nextOffset }: Pick<RecordBatch, 'baseOffset' | 'nextOffset'>): void {
    if (baseOffset > this.mapEndOffset) this.gapEndOffset = baseOffset
    this.mapEndOffset = nextOffset
  }

  /** Applies a batch that has a producer id and its final offsets. Returns the transaction that it ends. */
  apply(batch: RecordBatch, writtenMs = batch.maxTimestamp): CompletedTxn | undefined {
    const entry = this.#producerEntry(batch.producerId)
    entry.writtenMs = writtenMs
    if (batch.isControl) return this.#applyMarker(batch, entry)
    const { producerEpoch, lastOffset, baseOffset, maxTimestamp } = batch
    if (producerEpoch !== entry.producerEpoch) {
      entry.producerEpoch = producerEpoch
      entry.batches = []
      this.#inherited?.delete(entry)
    }
    this.#inheritBatches(entry, batch)
    const { batches } = entry
    const kept =
      batches.length === BATCHES_KEPT
        ? batches.shift()!
        : { lastSequence: 0, lastOffset: 0, offsetDelta: 0, timestamp: 0 }
    kept.lastSequence = batch.lastSequence
    kept.lastOffset = lastOffset
    kept.offsetDelta = lastOffset - baseOffset
    kept.timestamp = maxTimestamp
    batches.push(kept)
    entry.lastTimestamp = maxTimestamp
    if (batch.isTransactional && entry.currentTxnFirstOffset < 0) {
      entry.currentTxnFirstOffset = baseOffset
      this.#ongoing.push({ producerId: batch.producerId, firstOffset: baseOffset })
    }
    return undefined
  }

  /** Saves the producer's latest batches if `batch` is its first one under a new leader. */
  #inheritBatches(entry: ProducerStateEntry, { partitionLeaderEpoch: epoch, baseOffset }: RecordBatch): void {
    if (epoch !== this.#leader.epoch) this.#leader = { epoch, startOffset: baseOffset }
    const last = entry.batches.at(-1)
    if (this.#inherited === undefined || last === undefined || last.lastOffset >= this.#leader.startOffset) return

    // Copy the batches, because `apply` reuses their objects.
    const copies = entry.batches.map((known) => ({ ...known }))
    const earlier = this.#inherited.get(entry)?.filter(({ lastOffset }) => lastOffset < copies[0].lastOffset) ?? []
    this.#inherited.set(entry, [...earlier, ...copies].slice(-INHERITED_BATCHES_MAX))
  }

  #producerEntry(producerId: number): Producer {
    let entry = this.#producers.get(producerId)
    if (entry === undefined) {
      entry = {
        producerId,
        producerEpoch: NO_EPOCH,
        coordinatorEpoch: -1,
        lastTimestamp: -1,
        currentTxnFirstOffset: -1,
        batches: [],
        writtenMs: -1
      }
      this.#producers.set(producerId, entry)
    }
    return entry
  }

  #applyMarker(batch: RecordBatch, entry: ProducerStateEntry): CompletedTxn | undefined {
    const marker = parseEndTxnMarker(batch)
    if (marker === undefined) return undefined
    if (batch.producerEpoch !== entry.producerEpoch) {
      entry.producerEpoch = batch.producerEpoch
      entry.batches = []
      this.#inherited?.delete(entry)
    }
    const { producerId, baseOffset: lastOffset } = batch
    const firstOffset = entry.currentTxnFirstOffset
    entry.currentTxnFirstOffset = -1
    entry.coordinatorEpoch = marker.coordinatorEpoch
    entry.lastTimestamp = marker.timestamp
    if (firstOffset < 0) return undefined
    this.#ongoing = this.#ongoing.filter((txn) => txn.producerId !== producerId)
    const lastStableOffset = this.#ongoing.length === 0 ? lastOffset + 1 : this.#ongoing[0].firstOffset
    this.#unreplicated.push({ firstOffset, lastOffset })
    return { producerId, firstOffset, lastOffset, lastStableOffset, isAborted: marker.isAbort }
  }

  /** The first undecided offset, where a read_committed reader stops; undefined without one. */
  get firstUnstableOffset(): number | undefined {
    const open = this.#ongoing.length > 0 ? this.#ongoing[0].firstOffset : undefined
    if (this.#unreplicated.length === 0) return open
    let first = open ?? Number.POSITIVE_INFINITY
    for (const txn of this.#unreplicated) first = Math.min(first, txn.firstOffset)
    return first
  }

  onHighWatermark(highWatermark: number): void {
    if (this.#unreplicated.length > 0)
      this.#unreplicated = this.#unreplicated.filter((txn) => txn.lastOffset >= highWatermark)
  }

  /** Removes producers that have not written for `idleMs`, except those with an open transaction. Returns their number. */
  expire(now: number, idleMs: number): number {
    const { size } = this
    for (const entry of this.#producers.values()) {
      // The clock was set back, or a loaded timestamp is in the future.
      if (entry.writtenMs > now) entry.writtenMs = now
      if (entry.currentTxnFirstOffset < 0 && now - entry.writtenMs >= idleMs) this.#producers.delete(entry.producerId)
    }
    return size - this.size
  }

  /**
   * Removes producers that may be long idle, until `sizeMax` remain: those whose last batch was loaded or copied late,
   * and has a timestamp up to `idleSinceMs`. The earliest in the log go first. Returns their number.
   */
  trim({ sizeMax, idleSinceMs }: { sizeMax: number; idleSinceMs: number }): number {
    const { size } = this
    if (size <= sizeMax) return 0

    const candidates: { producerId: number; lastOffset: number }[] = []
    for (const { producerId, batches, lastTimestamp, currentTxnFirstOffset } of this.#producers.values()) {
      const lastOffset = batches.at(-1)?.lastOffset ?? -1
      const mayBeIdle = lastOffset < this.undatedEndOffset && lastTimestamp <= idleSinceMs
      if (mayBeIdle && currentTxnFirstOffset < 0) candidates.push({ producerId, lastOffset })
    }

    candidates.sort((a, b) => a.lastOffset - b.lastOffset)
    for (const { producerId } of candidates.slice(0, size - sizeMax)) this.#producers.delete(producerId)
    return size - this.size
  }

  /** Takes over a state that was loaded from the files, and that nobody uses afterwards. */
  replace(loaded: ProducerState): void {
    for (const entry of loaded.#producers.values()) {
      const known = this.#producers.get(entry.producerId)
      const hasSameWrite = known !== undefined && known.batches.at(-1)?.lastOffset === entry.batches.at(-1)?.lastOffset
      if (hasSameWrite && known.lastTimestamp === entry.lastTimestamp) entry.writtenMs = known.writtenMs
    }

    this.#producers = loaded.#producers
    this.#inherited &&= loaded.#inherited
    this.#leader = loaded.#leader
    this.#ongoing = loaded.#ongoing
    this.#unreplicated = loaded.#unreplicated
    this.undatedEndOffset = loaded.mapEndOffset
    this.gapEndOffset = Math.max(Math.min(this.gapEndOffset, loaded.mapEndOffset), loaded.gapEndOffset)
    this.mapEndOffset = loaded.mapEndOffset
    this.snapshotOffset = loaded.snapshotOffset
    this.loadedSnapshotOffset = loaded.loadedSnapshotOffset
    this.misreadSegments = loaded.misreadSegments
  }

  /** Without the batches of previous leaders, their retries need a longer search of the log. */
  set keepsInherited(isKept: boolean) {
    this.#inherited = isKept ? (this.#inherited ?? new WeakMap()) : undefined
  }

  /**
   * Sets the write times of a state that was read from files. A batch was written no later than the last change of its
   * segment, so the producer expires late rather than early. `segments` is in ascending order.
   */
  markLoaded(segments: readonly { readonly baseOffset: number; readonly lastModifiedMs: number }[]): void {
    this.undatedEndOffset = this.mapEndOffset
    for (const entry of this.#producers.values()) {
      // Without batches, the last write was a marker, whose timestamp comes from a broker.
      const last = entry.batches.at(-1)
      const segment = last && (segments.findLast(({ baseOffset }) => baseOffset <= last.lastOffset) ?? segments[0])
      entry.writtenMs = Math.max(entry.lastTimestamp, segment?.lastModifiedMs ?? -1)
    }
  }

  /** The bytes of a snapshot file for `mapEndOffset`. */
  snapshot(): Buffer {
    return formatProducerSnapshot(this.#producers.values(), this.#producers.size)
  }

  /** Replaces the whole state with a snapshot. */
  load(entries: readonly ProducerStateEntry[], offset: number): void {
    this.clear(offset)
    this.loadedSnapshotOffset = offset
    for (const entry of entries) {
      Object.assign(this.#producerEntry(entry.producerId), entry).writtenMs = entry.lastTimestamp
      if (entry.currentTxnFirstOffset >= 0)
        this.#ongoing.push({ producerId: entry.producerId, firstOffset: entry.currentTxnFirstOffset })
    }
    this.#ongoing.sort((a, b) => a.firstOffset - b.firstOffset)
  }

  clear(offset: number): void {
    this.#producers.clear()
    this.#leader = { epoch: NO_EPOCH, startOffset: 0 }
    this.#ongoing = []
    this.#unreplicated = []
    this.undatedEndOffset = 0
    this.gapEndOffset = 0
    this.loadedSnapshotOffset = 0
    this.mapEndOffset = offset
    this.snapshotOffset = offset
  }
}

function hasSameSequences(known: BatchMetadata, { baseSequence, lastSequence }: RecordBatch): boolean {
  return known.lastSequence === lastSequence && decrementSequence(lastSequence, known.offsetDelta) === baseSequence
}

function checkBatchSequence(
  entry: ProducerStateEntry | undefined,
  batch: RecordBatch,
  verification: VerificationState | undefined
): ProducerRejection | undefined {
  const { producerId, producerEpoch, baseSequence } = batch
  if (verification !== undefined) {
    if (verification.supportsEpochBump && baseSequence !== 0 && (entry === undefined || entry.batches.length === 0)) {
      return outOfOrder(`producer ${producerId} has no state here and sent sequence ${baseSequence}, expected 0`)
    }
    if (baseSequence > verification.lowestSequence) {
      return outOfOrder(
        `producer ${producerId} sent sequence ${baseSequence}, a lower one (${verification.lowestSequence}) is under verification`
      )
    }
  }
  if (entry === undefined || entry.producerEpoch === NO_EPOCH || producerEpoch !== entry.producerEpoch) return undefined
  const { batches } = entry
  const last = batches.length === 0 ? NO_SEQUENCE : batches[batches.length - 1].lastSequence
  if (baseSequence === last + 1 || (baseSequence === 0 && last === SEQUENCE_MAX)) return undefined
  return outOfOrder(`producer ${producerId} sent sequence ${baseSequence} after ${last}`)
}

function outOfOrder(what: string): ProducerRejection {
  return { errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, message: `Out of order sequence number: ${what}` }
}

function staleEpoch(producerId: number, epoch: number, current: number): ProducerRejection {
  return {
    errorCode: ErrorCode.INVALID_PRODUCER_EPOCH,
    message: `Epoch of producer ${producerId} is ${epoch}, which is smaller than the last seen epoch ${current}`
  }
}
