// The remote segments of all partitions, as recorded in `__remote_log_metadata`. A partition of that topic is read on
// demand, up to its high watermark, and only replaying its records changes the state here. A writer learns the effect
// of its record by reading it back.
import { REMOTE_LOG_METADATA_TOPIC, topicIdPartitionKey, type Uuid } from '@odradek/base'
import { decodeRecords, encodeBatch, iterateBatches } from '@odradek/protocol'
import {
  decodeRemoteLogMetadata,
  encodeRemoteLogMetadata,
  type RemoteLogMetadata,
  remoteLogMetadataPartition,
  type TopicIdPartition
} from '@odradek/remote'
import { RateLimitedLog } from '@odradek/transport'
import { backoffMs, sleep, type World } from '@odradek/world'
import { MetadataSnapshots, type ReplayedMetadata } from './metadata-snapshots.ts'
import type { MetadataTopic } from './metadata-topic.ts'
import { RemoteSegments } from './remote-segments.ts'

/** One partition of the topic. */
interface Consumed extends ReplayedMetadata {
  readonly index: number
  /** The end of the last snapshot; undefined until the stored one has been tried. */
  snapshotOffset: number | undefined
  /** The start time of the last read that reached the end of the partition. */
  caughtUpMs: number
  running: Promise<void>
  /** The read that has not begun yet, which further callers join. */
  queued: Promise<void> | undefined
}

const BACKOFF = { initialMs: 100, maxMs: 2_000 }
/** Longer than the election after the failure of a broker. */
const RETRIES_MS = 30_000
/** Replaying this many records takes less than 100 ms. */
const SNAPSHOT_RECORDS_MIN = 10_000
/** The first byte of every record, of any release. */
const FRAME_VERSION = 1

/** What the replay uses of the metadata topic. */
export interface MetadataLog extends Pick<MetadataTopic, 'append' | 'read' | 'startOffset' | 'endOffset'> {
  open(): Promise<{ readonly id: string; readonly partitions: { readonly size: number } }>
}

export class RemoteLogMetadataManager {
  readonly #world: World
  readonly #topic: MetadataLog
  readonly #closing: AbortSignal
  readonly #log: RateLimitedLog
  readonly #snapshots: MetadataSnapshots
  readonly #consumed = new Map<number, Consumed>()
  #topicId: Uuid | undefined
  /** Fixed for a topic id, because a higher count would map keys to the wrong partitions. */
  #partitionCount = 0

  constructor(world: World, topic: MetadataLog, { folder, closing }: { folder: string; closing: AbortSignal }) {
    this.#world = world
    this.#topic = topic
    this.#closing = closing
    this.#snapshots = new MetadataSnapshots(world, { folder, closing })
    this.#log = new RateLimitedLog(world, 'kafka.server.TopicBasedRemoteLogMetadataManager')
  }

  /** The partition count of the metadata topic, or 0 before the first read. */
  get partitionCount(): number {
    return this.#partitionCount
  }

  /** What has been read so far. */
  segments(partition: TopicIdPartition): RemoteSegments {
    const known = this.#consumed.get(this.#indexFor(partition))?.byPartition.get(topicIdPartitionKey(partition))
    return known ?? new RemoteSegments(partition)
  }

  /** Reads all records of the partition that were committed at the call, or up to `ageMsMax` before it. */
  async catchUp(partition: TopicIdPartition, ageMsMax = 0): Promise<RemoteSegments> {
    await this.#open()
    await this.#catchUp(this.#indexFor(partition), ageMsMax)
    return this.segments(partition)
  }

  /** All partitions that have their records in one partition of the topic. */
  async catchUpAll(index: number): Promise<RemoteSegments[]> {
    await this.#open()
    return [...(await this.#catchUp(index, 0)).byPartition.values()]
  }

  /** Frees the memory of a deleted partition without segments. */
  forget(partition: TopicIdPartition): void {
    if (this.segments(partition).segmentCount === 0)
      this.#consumed.get(this.#indexFor(partition))?.byPartition.delete(topicIdPartitionKey(partition))
  }

  /**
   * Writes records of one partition and reads them back. A failed write is repeated while `mayRetry`, and may have
   * taken effect.
   */
  async publish(records: readonly RemoteLogMetadata[], mayRetry: () => boolean): Promise<void> {
    if (records.length === 0) return
    const world = this.#world
    const { topicIdPartition } = records[0]
    const values = records.map((record) => ({ value: encodeRemoteLogMetadata(record) }))
    const deadlineMs = world.clock.monotonicMs() + RETRIES_MS
    await this.#open()
    let isWritten = false
    for (let failures = 0; ; failures++) {
      this.#closing.throwIfAborted()
      try {
        if (!isWritten) {
          const batch = encodeBatch({ records: values, timestamp: world.clock.now() })
          await this.#topic.append(this.#indexFor(topicIdPartition), batch)
        }
        isWritten = true
        await this.catchUp(topicIdPartition)
        return
      } catch (error) {
        await sleep(world, backoffMs(BACKOFF, failures, world), this.#closing)
        if (world.clock.monotonicMs() > deadlineMs || !(isWritten || mayRetry())) throw error
      }
    }
  }

  async #open(): Promise<void> {
    this.#closing.throwIfAborted()
    const { id, partitions } = await this.#topic.open()
    if (id === this.#topicId) return
    this.#topicId = id
    this.#partitionCount = partitions.size
    this.#consumed.clear()
  }

  #indexFor(partition: TopicIdPartition): number {
    return this.#partitionCount === 0 ? -1 : remoteLogMetadataPartition(partition, this.#partitionCount)
  }

  async #catchUp(index: number, ageMsMax: number): Promise<Consumed> {
    const consumed = this.#consumed.getOrInsertComputed(index, () => ({
      index,
      byPartition: new Map(),
      nextOffset: 0,
      lastBatch: undefined,
      snapshotOffset: undefined,
      caughtUpMs: Number.NEGATIVE_INFINITY,
      running: Promise.resolve(),
      queued: undefined
    }))
    if (this.#world.clock.monotonicMs() - consumed.caughtUpMs < ageMsMax) return consumed
    if (consumed.queued === undefined) {
      consumed.queued = consumed.running.then(() => {
        consumed.queued = undefined
        return this.#readToEnd(consumed)
      })
      consumed.running = consumed.queued.catch(() => undefined)
    }
    await consumed.queued
    return consumed
  }

  async #readToEnd(consumed: Consumed): Promise<void> {
    const { index } = consumed
    const name = `${REMOTE_LOG_METADATA_TOPIC}-${index}`
    const startMs = this.#world.clock.monotonicMs()
    const betweenSlices = this.#world.scheduler.slices('remote metadata')
    const endOffset = await this.#topic.endOffset(index)
    consumed.snapshotOffset ??= await this.#loadSnapshot(consumed, endOffset)
    if (endOffset < consumed.nextOffset) {
      this.#consumed.delete(index)
      throw new Error(`${name} has lost its records from offset ${endOffset} on, and is read again`)
    }
    while (consumed.nextOffset < endOffset) {
      this.#closing.throwIfAborted()
      const { nextOffset } = consumed
      const records = await this.#topic.read(index, nextOffset)
      if (records === undefined) consumed.nextOffset = Math.max(nextOffset, await this.#topic.startOffset(index))
      for (const batch of iterateBatches(records ?? Buffer.alloc(0))) {
        if (!batch.isValid()) throw new Error(`${name} is damaged at offset ${batch.baseOffset}`)
        for (const { offset, value } of batch.isControl ? [] : decodeRecords(batch)) {
          if (offset >= consumed.nextOffset) this.#replay(consumed, offset, value)
          consumed.nextOffset = Math.max(consumed.nextOffset, offset + 1)
        }
        consumed.nextOffset = Math.max(consumed.nextOffset, batch.nextOffset)
        consumed.lastBatch = { baseOffset: batch.baseOffset, crc: batch.crc }
        const pause = betweenSlices()
        if (pause !== undefined) await pause
      }
      if (consumed.nextOffset === nextOffset) throw new Error(`${name} returns no records at offset ${nextOffset}`)
    }
    if (this.#consumed.get(index) !== consumed) throw new Error(`${name} is read again`)
    consumed.caughtUpMs = startMs
    await this.#saveSnapshot(consumed)
  }

  /**
   * Returns the offset at which the replay begins. The topic may have been lost or replaced, so it must have the
   * snapshot's last batch.
   */
  async #loadSnapshot(consumed: Consumed, endOffset: number): Promise<number> {
    const snapshot = endOffset < SNAPSHOT_RECORDS_MIN ? undefined : await this.#snapshots.load(consumed.index)
    if (snapshot?.lastBatch === undefined || snapshot.nextOffset > endOffset) return 0
    const { baseOffset, crc } = snapshot.lastBatch
    const [batch] = iterateBatches((await this.#topic.read(consumed.index, baseOffset)) ?? Buffer.alloc(0))
    if (batch?.baseOffset !== baseOffset || batch.crc !== crc) return 0
    Object.assign(consumed, snapshot)
    return snapshot.nextOffset
  }

  /**
   * Saves a snapshot once the records since the last snapshot outnumber the snapshot's own records, so the amortized
   * cost per record is constant.
   */
  async #saveSnapshot(consumed: Consumed): Promise<void> {
    const newCount = consumed.nextOffset - (consumed.snapshotOffset ?? 0)
    if (newCount < SNAPSHOT_RECORDS_MIN) return
    const segmentCount = consumed.byPartition.values().reduce((sum, segments) => sum + segments.segmentCount, 0)
    if (newCount < SNAPSHOT_RECORDS_MIN + 2 * segmentCount) return
    consumed.snapshotOffset = consumed.nextOffset
    await this.#snapshots.save(consumed.index, consumed)
  }

  /** A record of a newer release stops the reading, because the segments after it would be misjudged. */
  #replay({ index, byPartition }: Consumed, offset: number, value: Buffer | null): void {
    const where = (): string => `Offset ${offset} of ${REMOTE_LOG_METADATA_TOPIC}-${index}`
    if (value?.[0] !== FRAME_VERSION) {
      this.#log.log('WARN', 'foreign', `${where()} is skipped: no broker has written it`)
      return
    }
    let record: RemoteLogMetadata
    try {
      record = decodeRemoteLogMetadata(value)
    } catch (error) {
      throw new Error(`${where()} cannot be read by this release: ${(error as Error).message}`)
    }
    const key = topicIdPartitionKey(record.topicIdPartition)
    const segments = byPartition.getOrInsertComputed(key, () => new RemoteSegments(record.topicIdPartition))
    // Retried writes and former leaders produce records that the replay ignores.
    segments.replay(record)
  }
}
