// Writes snapshots of committed images, and deletes the log and older snapshots when they are too large or too old. One
// snapshot at a time; the image is immutable, so the node continues meanwhile.
import type { BrokerConfig } from '@odradek/config'
import {
  type QuorumMembership,
  type RaftLog,
  SnapshotBatches,
  type SnapshotId,
  type SnapshotStore
} from '@odradek/raft'
import type { World } from '@odradek/world'
import { imageToRecords } from './image/image-writer.ts'
import type { MetadataImage } from './image/metadata-image.ts'
import { encodeMetadataRecord } from './records.ts'

const RECORDS_PER_BATCH = 1024
const LOGGER = 'org.apache.kafka.image.publisher.SnapshotGenerator'

export interface SnapshotWriterOptions {
  readonly world: World
  readonly config: BrokerConfig
  readonly store: SnapshotStore
  readonly log: RaftLog
  /** The voters in the records before the offset. */
  readonly membershipBefore: (offset: number) => QuorumMembership
  /** The size of the log after the newest snapshot. */
  readonly bytesSinceSnapshot: number
}

export class MetadataSnapshots {
  readonly #options: SnapshotWriterOptions
  #bytesSince: number
  #lastMonotonicMs: number
  #writing: Promise<void> | undefined

  constructor(options: SnapshotWriterOptions) {
    this.#options = options
    this.#bytesSince = options.bytesSinceSnapshot
    this.#lastMonotonicMs = options.world.clock.monotonicMs()
  }

  /** Call it with each published image and the growth of the log in bytes. */
  onPublished(image: MetadataImage, bytes: number): void {
    this.#bytesSince += bytes
    const { world, config } = this.#options
    if (this.#writing !== undefined || this.#bytesSince === 0) return
    const isLarge = this.#bytesSince >= config.get('metadata.log.max.record.bytes.between.snapshots')
    const interval = config.get('metadata.log.max.snapshot.interval.ms')
    const isOld = interval > 0 && world.clock.monotonicMs() - this.#lastMonotonicMs >= interval
    if (isLarge || isOld) this.write(image)
  }

  /**
   * Resolves when the snapshot is on disk; a failure is only logged, because the metadata log still has all records.
   */
  write(image: MetadataImage): Promise<void> {
    this.#bytesSince = 0
    this.#lastMonotonicMs = this.#options.world.clock.monotonicMs()
    const { logger } = this.#options.world
    this.#writing ??= this.#write(image)
      .then(() => this.#clean())
      .catch((error: unknown) =>
        logger.log('ERROR', LOGGER, 'A metadata snapshot could not be written; the log is kept instead', error)
      )
      .finally(() => {
        this.#writing = undefined
      })
    return this.#writing
  }

  async whenIdle(): Promise<void> {
    await this.#writing
  }

  async #write(image: MetadataImage): Promise<void> {
    const { world, store } = this.#options
    const { offset, epoch } = image.provenance
    const id: SnapshotId = { offset: offset + 1, epoch }
    if ((store.latest?.offset ?? -1) >= id.offset) return
    const file = await store.create(id)
    try {
      const membership = this.#options.membershipBefore(id.offset)
      // A write may complete without a turn of the event loop.
      const pause = world.scheduler.slices('metadata snapshot')
      for (const batch of encodeSnapshot(image, membership, world.clock.now())) {
        await file.append(batch)
        await pause()
      }
      await file.finish()
    } catch (error) {
      await file.abandon()
      throw error
    }
    world.logger.log('INFO', LOGGER, `Wrote metadata snapshot ${store.path(id)}`)
  }

  /**
   * While the size or age limit is exceeded, deletes the oldest snapshot and the log up to the next one. The newest
   * snapshot stays.
   */
  async #clean(): Promise<void> {
    const { store, log, config, world } = this.#options
    const maxBytes = config.get('metadata.max.retention.bytes')
    const maxAgeMs = config.get('metadata.max.retention.ms')
    const ids = store.ids
    const files = await Promise.all(ids.map((id) => store.stat(id)))
    let snapshotBytes = files.reduce((sum, { size }) => sum + size, 0)
    for (const [index, id] of ids.slice(0, -1).entries()) {
      const isLarge = maxBytes >= 0 && snapshotBytes + log.sizeInBytes > maxBytes
      const isOld = maxAgeMs >= 0 && world.clock.now() - files[index].mtimeMs > maxAgeMs
      if (!isLarge && !isOld) return
      await store.delete(id)
      snapshotBytes -= files[index].size
      await log.deleteBefore(ids[index + 1].offset)
    }
  }
}

/** The batches of the snapshot that ends with the image. */
export function* encodeSnapshot(image: MetadataImage, membership: QuorumMembership, now: number): Generator<Buffer> {
  const { offset, epoch, timestampMs } = image.provenance
  const batches = new SnapshotBatches({ offset: offset + 1, epoch }, now)
  yield batches.header({ lastContainedLogTimestamp: timestampMs, membership })

  let values: Buffer[] = []
  for (const record of imageToRecords(image)) {
    values.push(encodeMetadataRecord(record))
    if (values.length < RECORDS_PER_BATCH) continue
    yield batches.records(values)
    values = []
  }
  if (values.length > 0) yield batches.records(values)

  yield batches.footer()
}
