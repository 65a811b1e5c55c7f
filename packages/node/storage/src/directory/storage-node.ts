// What all logs of a node share: its disk, its open files, its caches, and the broker's hooks for repairs.

import { BufferPool } from '@odradek/base'
import { patientDisk, type World } from '@odradek/world'
import { ReadAhead } from '../log/read-ahead.ts'
import { TailCache } from '../log/tail-cache.ts'
import { DelayedJobs } from '../manager/delayed-jobs.ts'
import type { ProducerMemory } from '../producers/producer-memory.ts'
import { descriptorShortage, FilePool } from '../segment/file-pool.ts'
import type { DamagedRange, Segment } from '../segment/segment.ts'
import { IndexCache } from '../segment/sparse-index.ts'
import type { TopicPartition } from './layout.ts'

const MIB = 1024 * 1024

export interface StorageLimits {
  /** Bytes of appended records kept in memory for readers at the end of a log. */
  tailCacheBytes: number
  /** Unused read buffers kept for the next read. */
  readPoolBytes: number
  /** Bytes that were read ahead of requests. */
  readAheadBytes: number
  indexCacheBytes: number
  openFiles: number
  /** The size of each of the two journal files of a directory. */
  journalFileBytes: number
}

export const defaultStorageLimits: StorageLimits = {
  tailCacheBytes: 48 * MIB,
  // Several responses for thousands of partitions. New buffers for each would cause full collections.
  readPoolBytes: 96 * MIB,
  readAheadBytes: 16 * MIB,
  indexCacheBytes: 16 * MIB,
  openFiles: 512,
  journalFileBytes: 32 * MIB
}

export class StorageNode {
  readonly world: World
  readonly files: FilePool
  readonly tail: TailCache
  readonly buffers: BufferPool
  readonly ahead: ReadAhead
  readonly indexes: IndexCache
  readonly jobs: DelayedJobs
  readonly journalFileBytes: number
  /** `producer.id.expiration.ms`: a snapshot's older producers are not loaded. */
  producerIdExpirationMs = 86400000
  /** Undefined when producer ids have no limit. */
  producerMemory: ProducerMemory | undefined
  /** Rejected appends by cause. As in Apache Kafka, records without a key are counted individually. */
  readonly invalidAppends = { magic: 0, crc: 0, 'offset-or-sequence': 0, 'no-key': 0 }
  /** Set by the broker, which inspects and repairs the suspect segments of the log. */
  onSuspect: ((topicPartition: TopicPartition) => void) | undefined
  /** Set by the broker, which compares these batches with those of other replicas. */
  correctEpochs: ((of: TopicPartition, segment: Segment, epochMismatches: DamagedRange[]) => Promise<void>) | undefined
  /** Records the duration of each flush that had something to sync. */
  flushTimes: { record(durationMs: number, nowMs: number): void } | undefined

  constructor(world: World, limits: Partial<StorageLimits> = {}) {
    const all = { ...defaultStorageLimits, ...limits }
    const shortage = descriptorShortage(() => this.files.closeIdle())
    this.world = { ...world, disk: patientDisk(world.disk, world, shortage) }
    this.files = new FilePool(this.world.disk, all.openFiles)
    this.tail = new TailCache(all.tailCacheBytes)
    this.buffers = new BufferPool(all.readPoolBytes)
    this.ahead = new ReadAhead(world, this.buffers, all.readAheadBytes)
    this.indexes = new IndexCache(all.indexCacheBytes)
    this.jobs = new DelayedJobs(this.world)
    this.journalFileBytes = all.journalFileBytes
  }

  /** Releases cached buffers that are no longer in use after the load has dropped. */
  trimMemory(): void {
    const nowMs = this.world.clock.monotonicMs()
    for (const holder of [this.tail, this.ahead, this.buffers]) holder.trim(nowMs)
  }
}
