// The arguments and results of reads and searches, in local segments and in the remote store.

import type { OffsetSpan } from '@odradek/base'
import type { FileRegion } from '@odradek/world'
import type { AbortedTxn } from '../segment/txn-index.ts'

export interface ReadOptions {
  /** The largest number of bytes; with `minOneBatch` one batch may exceed it. */
  maxBytes: number
  /**
   * Only batches below this offset are returned: the high watermark or the last stable offset. Omitted, the log is read
   * to its end.
   */
  endOffset?: number
  minOneBatch?: boolean
  /** The batches only go to a socket, so they may be returned as a `region`. */
  takesRegion?: boolean
  /** Verifies batches that come from a file. Clients do that themselves. */
  checksCrcs?: boolean
  /** Also reads below the log start, while a segment has those batches. They must not reach a client. */
  includesDeleted?: boolean
}

export interface ReadResult {
  /** 0, OFFSET_OUT_OF_RANGE, OFFSET_MOVED_TO_TIERED_STORAGE or KAFKA_STORAGE_ERROR. */
  errorCode: number
  /** Complete batches; the first one contains the requested offset. */
  buffers: Buffer[]
  /** The batches in their file, instead of `buffers`. */
  region?: FileRegion
  sizeInBytes: number
  /** The offset after the last batch, where the next read continues. The requested offset when nothing was read. */
  nextOffset: number
  /**
   * Returns the buffers to their pool. Call it at most once, when nothing refers to them any more, including the socket
   * that sends them. Buffers that are never released are collected as garbage.
   */
  release?: () => void
}

export interface TimestampAndOffset {
  timestamp: number
  offset: number
  /** -1 when the batch has none. */
  leaderEpoch: number
}

export interface RemoteReadOptions extends ReadOptions {
  readonly needsAborted?: boolean
  /** The client whose share of the pending reads a poll uses. */
  readonly owner?: string | undefined
}

export interface RemoteRead extends ReadResult {
  readonly aborted?: readonly AbortedTxn[]
}

/** An in-flight read from the remote store. */
export interface RemoteLoad {
  readonly isDone: boolean
}

/** The remote records of a log. Promises reject when the store or the metadata of its segments cannot be read. */
export interface RemoteRecords {
  /** Never waits. Waiting fetches of the partition are woken when the returned load is done. */
  poll(offset: number, options: RemoteReadOptions): RemoteRead | RemoteLoad
  read(offset: number, options: RemoteReadOptions): Promise<RemoteRead>
  /** Includes those whose markers are local. */
  abortedTransactions(from: number, to: number): Promise<AbortedTxn[]>
  /** Searches the remote records, and then the local ones. */
  offsetForTimestamp(timestamp: number): Promise<TimestampAndOffset | undefined>
  offsetOfMaxTimestamp(): Promise<TimestampAndOffset | undefined>
  /** -1 when the store has no record of the log. */
  lastCopiedOffset(): Promise<number>
  /**
   * Reads validated remote batches from `offset`, even if they also exist locally. Returns undefined if no remote
   * segment provides that offset.
   */
  readCopy(offset: number): Promise<Buffer | undefined>
  /**
   * Returns immediately. In the background, reads back the remote copies of the segments below `endOffset`, and calls
   * `deleteOldSegments` with that evidence.
   */
  offload(endOffset: number): void
  /** Checks that the remote segments exist. With `pace` it also reads those that local segments could replace. */
  scrub(pace?: (bytes: number) => Promise<void>): Promise<void>
  /** Lets readers skip the lost offsets within `spans`, unless a replica has them and reaches `neededOffset`. */
  giveUp(
    spans: readonly OffsetSpan[],
    isElsewhere: (span: OffsetSpan, neededOffset?: number) => Promise<boolean>
  ): Promise<void>
}
