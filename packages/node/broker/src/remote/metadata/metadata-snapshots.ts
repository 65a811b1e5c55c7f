// `__remote_log_metadata` keeps the records of every segment, even deleted ones. A broker therefore saves a snapshot of
// its replayed state for each partition of that topic, and replays only the later records at the next startup. A
// snapshot is only a cache, so a missing or corrupt snapshot is ignored.
//
// The file contains record batches. The first record is a JSON header, and the others are the current segments with
// their states.

import { errorText, REMOTE_LOG_METADATA_TOPIC, topicIdPartitionKey } from '@odradek/base'
import { decodeRecords, encodeBatch, forEachRecord, iterateBatches } from '@odradek/protocol'
import { decodeRemoteLogMetadata, encodeRemoteLogMetadata, type RemoteSegment } from '@odradek/remote'
import { remoteMetadataSnapshotName } from '@odradek/storage'
import { sleep, systemErrorCode, type World } from '@odradek/world'
import { RemoteSegments } from './remote-segments.ts'

export interface ReplayedMetadata {
  byPartition: Map<string, RemoteSegments>
  nextOffset: number
  /** Identifies the log that was replayed. */
  lastBatch: { readonly baseOffset: number; readonly crc: number } | undefined
}

interface Header extends Omit<ReplayedMetadata, 'byPartition'> {
  readonly version: number
  readonly segmentCount: number
  /** State that cannot be derived from the current segments. */
  readonly partitions: readonly (Pick<RemoteSegments, 'topicIdPartition' | 'deletedEndOffset'> & {
    newest?: RemoteSegment
  })[]
}

const VERSION = 1
const SEGMENTS_IN_BATCH = 500
/** A read timeout, because this directory may hang while the others work. */
const READ_MS_MAX = 5_000

export class MetadataSnapshots {
  readonly #world: World
  readonly #folder: string
  readonly #closing: AbortSignal
  readonly #writing = new Set<number>()

  constructor(world: World, { folder, closing }: { folder: string; closing: AbortSignal }) {
    this.#world = world
    this.#folder = folder
    this.#closing = closing
  }

  /** Never rejects. */
  async load(index: number): Promise<ReplayedMetadata | undefined> {
    const world = this.#world
    try {
      const bytes = await Promise.race([
        world.disk.readFile(this.#path(index)),
        sleep(world, READ_MS_MAX, this.#closing)
      ])
      return bytes ? await this.#decode(bytes) : undefined
    } catch (error) {
      if (systemErrorCode(error) !== 'ENOENT') this.#warn(index, 'is passed over', error)
      return undefined
    }
  }

  /** Resolves when `replayed` may change again; the file is written in the background. */
  async save(index: number, replayed: ReplayedMetadata): Promise<void> {
    if (this.#writing.has(index)) return
    const bytes = await this.#encode(replayed)
    if (this.#closing.aborted) return
    this.#writing.add(index)
    void this.#world.disk
      .writeFileAtomic(this.#path(index), bytes)
      .catch((error: unknown) => this.#warn(index, 'cannot be written', error))
      .finally(() => this.#writing.delete(index))
  }

  async #encode({ byPartition, nextOffset, lastBatch }: ReplayedMetadata): Promise<Buffer> {
    const all = [...byPartition.values()]
    const segments = all.flatMap((each) => each.segments())
    const partitions = all.map(({ topicIdPartition, deletedEndOffset, newest }) => ({
      topicIdPartition,
      deletedEndOffset,
      newest
    }))
    const header: Header = { version: VERSION, nextOffset, lastBatch, segmentCount: segments.length, partitions }
    const batches = [encodeBatch({ records: [{ value: Buffer.from(JSON.stringify(header)) }], timestamp: 0 })]
    const pause = this.#world.scheduler.slices('remote metadata')
    for (let first = 0; first < segments.length; first += SEGMENTS_IN_BATCH) {
      const some = segments.slice(first, first + SEGMENTS_IN_BATCH)
      batches.push(
        encodeBatch({ records: some.map((segment) => ({ value: encodeRemoteLogMetadata(segment) })), timestamp: 0 })
      )
      await pause()
    }
    return Buffer.concat(batches)
  }

  async #decode(bytes: Buffer): Promise<ReplayedMetadata> {
    const [first, ...batches] = iterateBatches(bytes)
    if (first === undefined || ![first, ...batches].every((batch) => batch.isValid())) throw new Error('it is damaged')
    const header: Header = JSON.parse(String(decodeRecords(first)[0].value))
    if (header.version !== VERSION) throw new Error(`version ${header.version} is not known`)
    const byPartition = new Map(
      header.partitions.map(({ topicIdPartition: id }) => [topicIdPartitionKey(id), new RemoteSegments(id)])
    )
    const pause = this.#world.scheduler.slices('remote metadata')
    for (const batch of batches) {
      forEachRecord(batch, ({ value }) => {
        const segment = decodeRemoteLogMetadata(value as Buffer) as RemoteSegment
        byPartition.get(topicIdPartitionKey(segment.topicIdPartition))?.restore(segment)
      })
      await pause()
    }
    for (const { topicIdPartition, deletedEndOffset, newest } of header.partitions)
      Object.assign(byPartition.get(topicIdPartitionKey(topicIdPartition)) as RemoteSegments, {
        deletedEndOffset,
        newest
      })
    const segmentCount = byPartition.values().reduce((sum, segments) => sum + segments.segmentCount, 0)
    if (segmentCount !== header.segmentCount) throw new Error('it is incomplete')
    return { byPartition, nextOffset: header.nextOffset, lastBatch: header.lastBatch }
  }

  #path(index: number): string {
    return `${this.#folder}/${remoteMetadataSnapshotName(index)}`
  }

  #warn(index: number, what: string, error: unknown): void {
    if (this.#closing.aborted) return
    const message = `${this.#path(index)} ${what}, so a start reads more of ${REMOTE_LOG_METADATA_TOPIC}: ${errorText(error)}`
    this.#world.logger.log('WARN', 'kafka.server.TopicBasedRemoteLogMetadataManager', message)
  }
}
