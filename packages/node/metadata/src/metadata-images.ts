// The metadata images of this node. Committed records are published in order. Only the changes of this node's own
// active controller are applied before they are committed. Batches of another leader wait until the high watermark has
// passed them, so that a truncation of the log reverts nothing.
//
// The images are read from the disk again when the log was truncated below the part that was read at the start, or when
// it starts again after a fetched snapshot. Publishers then receive the difference between their last image and the new
// one.
import { assert, type Uuid } from '@odradek/base'
import { iterateBatches } from '@odradek/protocol'
import { ImageChain, type MetadataBatch, type Publication } from './image/image-chain.ts'
import { deltaBetween, deltaFromEmpty } from './image/image-difference.ts'
import type { MetadataDelta } from './image/metadata-delta.ts'
import type { MetadataImage } from './image/metadata-image.ts'
import { decodeMetadataBatch, type LoadedMetadata } from './metadata-loader.ts'

export interface MetadataPublisher {
  readonly name: string
  /** `delta` leads from the image before to `image`. The first call of a publisher has a delta from the empty image. */
  onImage(delta: MetadataDelta, image: MetadataImage): void
}

export interface MetadataImagesOptions {
  readonly loaded: LoadedMetadata
  /** Reads snapshot and log again. */
  readonly load: () => Promise<LoadedMetadata>
  /** The images were read again, and the high watermark applies to them from now on. */
  readonly onReloaded: () => void
  readonly onFault: (reason: string, error: unknown) => void
}

interface WaitingBatch extends MetadataBatch {
  readonly sizeInBytes: number
}

export class MetadataImages {
  readonly #options: MetadataImagesOptions
  readonly #publishers: MetadataPublisher[] = []
  /**
   * Topics that were deleted after the loaded snapshot and before the first publisher was added. No publisher has seen
   * their deletion.
   */
  readonly deletedTopics: Set<Uuid>
  #chain: ImageChain
  /** The last image that publishers received. */
  #published: MetadataImage
  /** Batches after the published image, by offset; those below `#loadedEndOffset` are only on disk. */
  #batches: WaitingBatch[] = []
  /** The last of `#batches`, if this node's controller has proposed them and they have no image yet. */
  #unreplayed: MetadataBatch[] = []
  #loadedEndOffset: number
  readonly #awaited = new Set<{ readonly offset: number; resolve(): void }>()
  /** False while the images are being read again. */
  #isCurrent = true

  constructor(options: MetadataImagesOptions) {
    const { chain, deletedTopics, endOffset } = options.loaded
    this.#options = options
    this.#chain = chain
    this.#published = chain.published
    this.#loadedEndOffset = endOffset
    this.deletedTopics = new Set(deletedTopics)
  }

  /** The newest image, with all batches of the controller. */
  get newest(): MetadataImage {
    this.replayProposed()
    return this.#chain.newest
  }

  get published(): MetadataImage {
    return this.#published
  }

  get isInTransaction(): boolean {
    return this.#chain.isInTransaction
  }

  get isEmpty(): boolean {
    return this.#chain.isEmpty
  }

  /** True when all committed records have been replayed. */
  get isCurrent(): boolean {
    return this.#isCurrent
  }

  /**
   * Adds a publisher and calls it immediately with the current image. Publishers are called in the order of their
   * registration.
   */
  addPublisher(publisher: MetadataPublisher): void {
    this.#publishers.push(publisher)
    publisher.onImage(deltaFromEmpty(this.#published), this.#published)
  }

  /** Adds a publisher that only needs later changes, which saves the delta of the whole cluster. */
  addChangePublisher(publisher: MetadataPublisher): void {
    this.#publishers.push(publisher)
  }

  removePublisher(publisher: MetadataPublisher): void {
    const index = this.#publishers.indexOf(publisher)
    if (index >= 0) this.#publishers.splice(index, 1)
  }

  /** Resolves when publishers have received the record at `offset`, or when the node closes. */
  whenPublished(offset: number): Promise<void> {
    if (this.#published.provenance.offset >= offset) return Promise.resolve()
    return new Promise((resolve) => this.#awaited.add({ offset, resolve }))
  }

  close(): void {
    for (const { resolve } of this.#awaited) resolve()
    this.#awaited.clear()
  }

  /** Adds a batch of this node's controller. Its image is made by `replayProposed`, or as soon as it is needed. */
  propose(batch: MetadataBatch, sizeInBytes: number): void {
    const lastOffset = this.#batches.at(-1 - this.#unreplayed.length)?.lastOffset ?? -1
    assert(lastOffset <= this.#chain.newest.provenance.offset, 'the controller has replayed all batches before its own')
    this.#batches.push({ ...batch, sizeInBytes })
    this.#unreplayed.push(batch)
  }

  replayProposed(): void {
    if (this.#unreplayed.length === 0) return
    try {
      for (const batch of this.#unreplayed.splice(0)) this.#replay(batch)
    } catch (error) {
      this.#options.onFault('The controller cannot replay its own records', error)
      throw error
    }
  }

  /** Applies batches of another leader. */
  follow(buffers: readonly Buffer[]): void {
    for (const buffer of buffers) {
      for (const batch of iterateBatches(buffer))
        this.#batches.push({ ...decodeMetadataBatch(batch), sizeInBytes: batch.sizeInBytes })
    }
  }

  /**
   * Publishes the images that the high watermark has passed. Returns the number of bytes of the log that the published
   * image now includes.
   */
  commit(highWatermark: number): number {
    if (!this.#isCurrent) return 0
    const { offset } = this.newest.provenance
    const due = this.#batches.filter((batch) => batch.lastOffset > offset && batch.lastOffset < highWatermark)
    for (const [index, batch] of due.entries()) this.#replay(batch, index < due.length - 1)
    for (const publication of this.#chain.commit(highWatermark)) this.#publish(publication)
    return this.#forgetPublished()
  }

  /**
   * Discards the images of proposed but uncommitted records. Those records may be lost, so they now wait for the high
   * watermark, like records from other leaders.
   */
  rollBack(): void {
    this.#unreplayed = []
    // Unpublished records that were read from the disk cannot be replayed from memory. Their images stay until the log
    // is truncated.
    if (this.#loadedEndOffset <= this.#published.provenance.offset + 1) this.#chain = new ImageChain(this.#published)
  }

  /** The log now ends at `endOffset`, earlier than before. It must not change until the promise resolves. */
  async truncate(endOffset: number): Promise<void> {
    assert(endOffset > this.#published.provenance.offset, 'published records are committed, and never truncated')
    this.#batches = this.#batches.filter((batch) => batch.lastOffset < endOffset)
    if (this.#chain.newest.provenance.offset >= endOffset) await this.reload()
  }

  /**
   * Reads the images from the disk; publishers get them when they are committed. The log must not change until the
   * promise resolves.
   */
  async reload(): Promise<void> {
    const { load, onReloaded, onFault } = this.#options
    let loaded: LoadedMetadata
    this.#isCurrent = false
    try {
      loaded = await load()
    } catch (error) {
      onFault('The metadata could not be read again', error)
      return
    }
    const { chain, endOffset } = loaded
    this.#chain = chain
    this.#loadedEndOffset = endOffset
    this.#batches = []
    this.#isCurrent = true
    // The snapshot itself is committed, whatever the log after it contains.
    if (chain.published.provenance.offset > this.#published.provenance.offset) this.#publishDifference(chain.published)
    onReloaded()
  }

  #replay(batch: MetadataBatch, more = false): void {
    if (this.#publishers.length === 0) {
      for (const { type, data } of batch.records) {
        if (type === 'RemoveTopicRecord') this.deletedTopics.add(data.topicId)
      }
    }
    this.#chain.append(batch, { more })
  }

  #forgetPublished(): number {
    const { offset } = this.#published.provenance
    let bytes = 0
    let count = 0
    for (const { lastOffset, sizeInBytes } of this.#batches) {
      if (lastOffset > offset) break
      bytes += sizeInBytes
      count++
    }
    this.#batches.splice(0, count)
    return bytes
  }

  #publish({ delta, image }: Publication): void {
    if (delta.base !== this.#published) this.#publishDifference(image)
    else this.#notifyPublishers(delta, image)
  }

  #publishDifference(image: MetadataImage): void {
    // An image read from the disk may be older than the high watermark; the remaining records follow.
    if (image.provenance.offset > this.#published.provenance.offset)
      this.#notifyPublishers(deltaBetween(this.#published, image), image)
  }

  #notifyPublishers(delta: MetadataDelta, image: MetadataImage): void {
    this.#published = image
    for (const publisher of this.#publishers) {
      try {
        publisher.onImage(delta, image)
      } catch (error) {
        this.#options.onFault(`The publisher ${publisher.name} failed`, error)
      }
    }
    for (const awaited of this.#awaited) {
      if (awaited.offset > image.provenance.offset) continue
      this.#awaited.delete(awaited)
      awaited.resolve()
    }
  }
}
