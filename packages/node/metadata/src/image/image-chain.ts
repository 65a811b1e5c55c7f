// The images between the committed and the newest metadata. Each batch makes the next image, in the order of the log.
// When the high watermark passes them, they are returned as publications in the same order. To drop uncommitted images,
// create a new chain from the published image; a base image never changes.
//
// A metadata transaction (KIP-866) is one publication, made when its end is committed; an aborted one has no effect.
import { assert, OdradekError } from '@odradek/base'
import type { MetadataRecord } from '../records.ts'
import { MetadataDelta } from './metadata-delta.ts'
import type { MetadataImage } from './metadata-image.ts'

export interface MetadataBatch {
  readonly baseOffset: number
  readonly epoch: number
  readonly timestampMs: number
  /** Records at consecutive offsets. Control batches have no records, but their `lastOffset` counts. */
  readonly records: readonly MetadataRecord[]
  readonly lastOffset: number
}

/** `delta` contains the changes from the previous publication to `image`. */
export interface Publication {
  readonly delta: MetadataDelta
  readonly image: MetadataImage
}

export class ImageChain {
  #published: MetadataImage
  #newest: MetadataImage
  /** Complete publications that are not committed yet. */
  #pending: Publication[] = []
  /**
   * Accumulates the records of batches that do not form a complete publication yet: an open transaction, or a sequence
   * of batches that is being loaded.
   */
  #open: MetadataDelta | undefined
  /** The image from before the open transaction. */
  #beforeTransaction: MetadataImage | undefined

  constructor(published: MetadataImage) {
    this.#published = published
    this.#newest = published
  }

  /** The newest image, with all batches. */
  get newest(): MetadataImage {
    return this.#newest
  }

  /** The newest published image. */
  get published(): MetadataImage {
    return this.#published
  }

  get isInTransaction(): boolean {
    return this.#beforeTransaction !== undefined
  }

  /**
   * True if the cluster still needs its bootstrap records. Records in an open transaction do not count, because a new
   * leader aborts it.
   */
  get isEmpty(): boolean {
    const { featureLevels, brokers, topicIds } = this.#beforeTransaction ?? this.#newest
    return featureLevels.size + brokers.size + topicIds.size === 0
  }

  /**
   * With `more`, this batch and the following batches form one publication. This is used while the metadata is loading.
   */
  append(batch: MetadataBatch, options: { more?: boolean } = {}): void {
    const { records, epoch, timestampMs } = batch
    for (const [index, record] of records.entries()) {
      const offset = batch.baseOffset + index
      if (record.type === 'BeginTransactionRecord') this.#begin({ offset: offset - 1, epoch, timestampMs })
      else if (record.type === 'EndTransactionRecord') this.#end({ offset, epoch, timestampMs })
      else if (record.type === 'AbortTransactionRecord') this.#abort()
      else this.#delta().replay(record)
    }
    // The batch ended with the end of a transaction, whose publication contains it.
    if (this.#open === undefined && this.#newest.provenance.offset === batch.lastOffset) return
    const provenance = { offset: batch.lastOffset, epoch, timestampMs }
    this.#newest = this.#delta().apply(provenance)
    if (!this.isInTransaction && options.more !== true) this.#complete(provenance)
  }

  /** The publications that the high watermark has passed, in order. */
  commit(highWatermark: number): Publication[] {
    let count = 0
    while (count < this.#pending.length && this.#pending[count].image.provenance.offset < highWatermark) count++
    const publications = this.#pending.splice(0, count)
    if (count > 0) this.#published = publications[count - 1].image
    return publications
  }

  #delta(): MetadataDelta {
    this.#open ??= new MetadataDelta(this.#newest)
    return this.#open
  }

  #complete(provenance: { offset: number; epoch: number; timestampMs: number }): void {
    const delta = this.#delta()
    this.#newest = delta.apply(provenance)
    this.#pending.push({ delta, image: this.#newest })
    this.#open = undefined
  }

  #begin(before: { offset: number; epoch: number; timestampMs: number }): void {
    if (this.isInTransaction)
      throw new OdradekError('METADATA_RECORD_INVALID', 'A metadata transaction begins inside another.')
    if (this.#open !== undefined) this.#complete(before)
    this.#beforeTransaction = this.#newest
  }

  #end(provenance: { offset: number; epoch: number; timestampMs: number }): void {
    if (!this.isInTransaction)
      throw new OdradekError('METADATA_RECORD_INVALID', 'A metadata transaction ends without a beginning.')
    this.#beforeTransaction = undefined
    this.#complete(provenance)
  }

  #abort(): void {
    const before = this.#beforeTransaction
    if (before === undefined)
      throw new OdradekError('METADATA_RECORD_INVALID', 'A metadata transaction is aborted without a beginning.')
    assert(before.provenance.offset <= this.#newest.provenance.offset)
    this.#newest = before
    this.#beforeTransaction = undefined
    this.#open = undefined
  }
}
