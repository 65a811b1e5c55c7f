// The layout of Kafka's LocalTieredStorage: a folder for each partition, with a file for each part of a segment. It has
// no checksums.

import type { Uuid } from '@odradek/base'
import { decodeControlRecords, iterateBatches, RecordDecodeError } from '@odradek/protocol'
import {
  type ByteRange,
  clampRange,
  type FindOpenProducers,
  type IndexType,
  indexTypes,
  isRemoteNotFound,
  type LogSegmentData,
  type RemoteStorage,
  remoteCorrupt
} from '../remote-storage.ts'
import type { RemoteSegment, TopicIdPartition } from '../segment-metadata.ts'
import { checkAccess, type ObjectStore, readMark, WHOLE_BYTES_MAX } from '../stores/object-store.ts'
import { readPieces, segmentName, segmentsWithSuffix } from './segment-pieces.ts'

const suffixes: Readonly<Record<IndexType | 'log', string>> = {
  log: 'log',
  offset: 'index',
  timestamp: 'timeindex',
  transaction: 'txnindex',
  leaderEpoch: 'leader_epoch_checkpoint',
  producerSnapshot: 'snapshot'
}

const SCAN_BYTES = 1024 * 1024

const entryBytes: Readonly<Partial<Record<IndexType, number>>> = { offset: 8, timestamp: 12, transaction: 34 }

const folderKey = ({ topic, partition, topicId }: TopicIdPartition): string => `${topic}-${partition}-${topicId}`

function fileKey(segment: RemoteSegment, part: IndexType | 'log'): string {
  return `${folderKey(segment.topicIdPartition)}/${segmentName(segment)}.${suffixes[part]}`
}

export class FilesLayout implements RemoteStorage {
  readonly location: string
  readonly #store: ObjectStore

  constructor(store: ObjectStore) {
    this.location = store.location
    this.#store = store
  }

  async copySegment(segment: RemoteSegment, data: LogSegmentData, signal: AbortSignal): Promise<null> {
    await this.#store.put(fileKey(segment, 'log'), readPieces(segment, data), signal)
    for (const type of indexTypes) {
      if (type !== 'transaction' || data.indexes.transaction.length > 0) {
        await this.#store.put(fileKey(segment, type), data.indexes[type], signal)
      }
    }
    return null
  }

  fetchSegment(segment: RemoteSegment, range: ByteRange, signal: AbortSignal): Promise<Buffer> {
    return this.#store.getRange(fileKey(segment, 'log'), clampRange(segment, range), signal)
  }

  async fetchIndex(
    segment: RemoteSegment,
    type: IndexType,
    signal: AbortSignal,
    findOpen?: FindOpenProducers
  ): Promise<Buffer> {
    try {
      const index = await this.#store.get(fileKey(segment, type), signal)
      if (index.length % (entryBytes[type] ?? 1) !== 0)
        throw remoteCorrupt(`${segmentName(segment)}.${suffixes[type]} in ${this.location} ends within an entry`)
      return index
    } catch (error) {
      if (type !== 'transaction' || !isRemoteNotFound(error)) throw error
      // Kafka before 4.0 does not record that an index is empty, so only the batches show whether it was lost.
      if (!segment.isTxnIndexEmpty && (await this.#mayHaveAbortedRecords(segment, signal, findOpen))) throw error
      // The log is deleted first, so while it exists the segment has never had this index.
      return this.#store.getRange(fileKey(segment, 'log'), { position: 0, length: 0 }, signal)
    }
  }

  /**
   * Only an abort marker that ends a transaction with records has an entry in the index. If a marker is its producer's
   * first batch, the records may be in an earlier segment. Readers report damaged batches.
   */
  async #mayHaveAbortedRecords(
    segment: RemoteSegment,
    signal: AbortSignal,
    findOpen: FindOpenProducers | undefined
  ): Promise<boolean> {
    const hasOpenRecords = new Map<number, boolean>()
    const startingWithAbort: number[] = []
    try {
      for (let position = 0, length = SCAN_BYTES; position < segment.sizeInBytes;) {
        const bytes = await this.fetchSegment(segment, { position, length }, signal)
        const batches = iterateBatches(bytes)
        if (batches.length === 0 && (bytes.length < length || length > WHOLE_BYTES_MAX)) break
        if (batches.length === 0) length *= 2
        for (const batch of batches) {
          position += batch.sizeInBytes
          if (!batch.isTransactional || batch.count === 0) continue
          const isAbort = batch.isControl && decodeControlRecords(batch)[0]?.record.type === 'ABORT'
          if (isAbort && hasOpenRecords.get(batch.producerId)) return true
          if (isAbort && !hasOpenRecords.has(batch.producerId)) startingWithAbort.push(batch.producerId)
          hasOpenRecords.set(batch.producerId, !batch.isControl)
        }
      }
    } catch (error) {
      if (!(error instanceof RecordDecodeError)) throw error
    }
    if (startingWithAbort.length === 0) return false

    const open = await findOpen?.()
    return open === undefined || startingWithAbort.some((id) => open.has(id))
  }

  async deleteSegment(segment: RemoteSegment, signal: AbortSignal): Promise<void> {
    for (const part of ['log', ...indexTypes] as const) await this.#store.delete(fileKey(segment, part), signal)
  }

  /** These files do not describe their segment. */
  async findSegments(partition: TopicIdPartition, known: ReadonlySet<Uuid>, signal: AbortSignal): Promise<never[]> {
    const folder = folderKey(partition)
    const logs = segmentsWithSuffix(await this.#store.list(folder, signal), suffixes.log)
    const unknown = logs.find(({ segmentId }) => !known.has(segmentId))
    if (unknown === undefined) return []
    throw remoteCorrupt(
      `__remote_log_metadata lacks ${unknown.name} of ${this.location}/${folder}: restore that topic, or move the files that it lacks away to give up their records`
    )
  }

  readMark(name: string, signal: AbortSignal): Promise<string | undefined> {
    return readMark(this.#store, name, signal)
  }

  async writeMark(name: string, mark: string | undefined, signal: AbortSignal): Promise<void> {
    if (mark === undefined) await this.#store.delete(name, signal)
    else await this.#store.put(name, Buffer.from(mark), signal)
  }

  /** Nothing is cached. */
  forget(): void {}

  checkAccess(nodeId: number, signal: AbortSignal): Promise<void> {
    return checkAccess(this.#store, { prefix: '', nodeId }, signal)
  }
}
