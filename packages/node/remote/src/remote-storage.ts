import { OdradekError, type Uuid } from '@odradek/base'
import type { RemoteSegment, TopicIdPartition } from './segment-metadata.ts'

export const indexTypes = ['offset', 'timestamp', 'producerSnapshot', 'leaderEpoch', 'transaction'] as const
export type IndexType = (typeof indexTypes)[number]

export interface LogSegmentData {
  /** Fills `target` with bytes of the segment file. */
  readonly readLog: (position: number, target: Buffer) => Promise<void>
  /** The contents of Kafka's files. `transaction` is empty for a segment without aborted transactions. */
  readonly indexes: Readonly<Record<IndexType, Buffer>>
}

export interface ByteRange {
  readonly position: number
  readonly length: number
  /** Memory that a store may read into. */
  readonly allocate?: ((length: number) => Buffer) | undefined
}

/** Finds the ids of the producers with an open transaction at the start of a segment. Undefined if that is unknown. */
export type FindOpenProducers = () => Promise<ReadonlySet<number> | undefined>

/**
 * A store of segments. Calls reject with REMOTE_NOT_FOUND, REMOTE_UNAVAILABLE or REMOTE_CORRUPT, with the reason of an
 * aborted signal, or with the error of `readLog`. A rejected copy may have left any part of the segment in the store,
 * until `deleteSegment` removes it.
 */
export interface RemoteStorage {
  /** For messages: `s3://bucket/prefix`, or a path. */
  readonly location: string
  /** Some segments have large compressed chunks, and a short read downloads a whole one. */
  readonly hasLargeChunks?: boolean
  /** Resolves when the segment is durable, to the custom metadata that later calls need in their `segment`. */
  copySegment(segment: RemoteSegment, data: LogSegmentData, signal: AbortSignal): Promise<Buffer | null>
  /** Exactly the bytes of `range` that lie within `segment.sizeInBytes`. The caller checks the CRCs of the batches. */
  fetchSegment(segment: RemoteSegment, range: ByteRange, signal: AbortSignal): Promise<Buffer>
  /**
   * Returns an empty transaction index if the segment has none. `findOpen` helps distinguish that from a lost index.
   */
  fetchIndex(
    segment: RemoteSegment,
    type: IndexType,
    signal: AbortSignal,
    findOpen?: FindOpenProducers
  ): Promise<Buffer>
  /** Removes all that any copy of the segment has written. Succeeds when nothing is there. */
  deleteSegment(segment: RemoteSegment, signal: AbortSignal): Promise<void>
  /**
   * Returns the complete copies in the store that are not `known`, in state COPY_SEGMENT_STARTED. Rejects if the
   * metadata of any copy cannot be read.
   */
  findSegments(partition: TopicIdPartition, known: ReadonlySet<Uuid>, signal: AbortSignal): Promise<RemoteSegment[]>
  /** Writes, reads and deletes a small object of this broker. */
  checkAccess(nodeId: number, signal: AbortSignal): Promise<void>
  /** Reads a short marker string that is stored next to the segments. Returns undefined if there is none. */
  readMark(name: string, signal: AbortSignal): Promise<string | undefined>
  /** Undefined deletes it. */
  writeMark(name: string, mark: string | undefined, signal: AbortSignal): Promise<void>
  /** Drops what is cached of the segment, so that the next fetches show what the store has now. */
  forget(segment: RemoteSegment): void
}

/** The store responds, and does not have the object. */
export function remoteNotFound(what: string): OdradekError {
  return new OdradekError('REMOTE_NOT_FOUND', `The remote store does not have ${what}`)
}

/** The store is unavailable, slow or full, or rejects the request. */
export function remoteUnavailable(message: string, cause?: unknown): OdradekError {
  return new OdradekError('REMOTE_UNAVAILABLE', message, { cause, retriable: true })
}

/** The store returned or stored incorrect bytes. */
export function remoteCorrupt(message: string, cause?: unknown): OdradekError {
  return new OdradekError('REMOTE_CORRUPT', message, { cause, retriable: true })
}

export function isRemoteNotFound(error: unknown): boolean {
  return error instanceof OdradekError && error.code === 'REMOTE_NOT_FOUND'
}

/** True if the store responded, but the object is missing or corrupt. */
export function isRemoteLoss(error: unknown): boolean {
  return isRemoteNotFound(error) || (error instanceof OdradekError && error.code === 'REMOTE_CORRUPT')
}

/** The part of `range` that lies within the segment. */
export function clampRange(segment: RemoteSegment, range: ByteRange): ByteRange {
  return { ...range, length: Math.max(0, Math.min(range.length, segment.sizeInBytes - range.position)) }
}
