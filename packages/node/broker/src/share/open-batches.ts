// Caches large batches from which workers take a few records at a time. Kafka sends the entire batch with each such
// fetch. Here, the batch is read, validated and decompressed once, and each response contains only the acquired
// records.

import { countWhile } from '@odradek/base'
import {
  iterateBatches,
  openRecords,
  type RecordBatch,
  type RecordPart,
  rebuildBatch,
  recordPart
} from '@odradek/protocol'
import type { OffsetRange } from './shared-records.ts'

/** The memory for the open batches of a broker. */
const BYTES_MAX = 32 * 1024 * 1024
/** The memory for the position of one record. */
const PART_BYTES = 80

export class OpenBatch implements OffsetRange {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly bytes: number
  readonly #batch: RecordBatch
  readonly #source: Buffer
  readonly #parts: RecordPart[] = []

  /** Copies the batch, because the log only lends its buffers. Throws if the records cannot be decoded. */
  constructor(lent: RecordBatch) {
    const [batch] = iterateBatches(Buffer.from(lent.buffer.subarray(lent.position, lent.end)))
    const reader = openRecords(batch, BYTES_MAX)
    for (let index = 0; index < batch.count; index++) {
      reader.next()
      this.#parts.push(recordPart(batch, reader))
    }

    this.#batch = batch
    this.#source = reader.buffer
    this.firstOffset = batch.baseOffset
    this.lastOffset = batch.lastOffset
    this.bytes = batch.sizeInBytes + (batch.isCompressed ? reader.buffer.length : 0) + PART_BYTES * batch.count
  }

  /** True if some of its offsets have no record. */
  get hasGaps(): boolean {
    return this.#parts.length <= this.lastOffset - this.firstOffset
  }

  /** An uncompressed batch with only the records in `ranges`, at their offsets. */
  select(ranges: readonly OffsetRange[]): Buffer {
    const parts = ranges.flatMap(({ firstOffset, lastOffset }) =>
      this.#parts.slice(this.#findPart(firstOffset), this.#findPart(lastOffset + 1))
    )
    return rebuildBatch(this.#batch, this.#source, parts, { compression: 'none' })
  }

  /** The index of the first record at or after `offset`. */
  #findPart(offset: number): number {
    return countWhile(this.#parts.length, (at) => this.firstOffset + this.#parts[at].offsetDelta < offset)
  }
}

/** At most one batch for each owner. The oldest batches make room for a new one. */
export class OpenBatches<Owner> {
  readonly #batches = new Map<Owner, OpenBatch>()
  #bytes = 0

  /** The owner's batch, if it contains `offset`. */
  find(owner: Owner, offset: number): OpenBatch | undefined {
    const batch = this.#batches.get(owner)
    return batch !== undefined && batch.firstOffset <= offset && offset <= batch.lastOffset ? batch : undefined
  }

  /** Undefined for a batch that is too large or damaged. It is sent as it is, since a new CRC would hide the damage. */
  open(owner: Owner, batch: RecordBatch): OpenBatch | undefined {
    const known = this.find(owner, batch.baseOffset)
    if (known !== undefined) return known

    const opened = tryToOpen(batch)
    if (opened === undefined) return undefined

    this.drop(owner)
    this.#batches.set(owner, opened)
    this.#bytes += opened.bytes
    for (const oldest of this.#batches.keys()) {
      if (this.#bytes <= BYTES_MAX) break
      this.drop(oldest)
    }
    return opened
  }

  drop(owner: Owner): void {
    this.#bytes -= this.#batches.get(owner)?.bytes ?? 0
    this.#batches.delete(owner)
  }
}

function tryToOpen(batch: RecordBatch): OpenBatch | undefined {
  if (batch.sizeInBytes + PART_BYTES * batch.count > BYTES_MAX || !batch.isValid()) return undefined
  try {
    return new OpenBatch(batch)
  } catch {
    return undefined
  }
}
