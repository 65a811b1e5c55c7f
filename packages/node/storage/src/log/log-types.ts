// The arguments and results of an append, and the parts that the loader makes a log from.

import type { Uuid } from '@odradek/base'
import type { AppendOrigin, RecordError, ValidatedRecords } from '@odradek/protocol'
import { ErrorCode } from '@odradek/protocol'
import type { TopicPartition } from '../directory/layout.ts'
import type { LogDirectory } from '../directory/log-directory.ts'
import type { BatchMetadata } from '../producers/producer-snapshot.ts'
import type { VerificationState } from '../producers/producer-state.ts'
import type { LogConfig } from './log-config.ts'
import type { LoadedState } from './log-state.ts'
import type { RecordsLoan } from './records-loan.ts'

export interface LogListener {
  /** Everything below `offset` may be acknowledged: it is written or, with `odradek.durability=sync`, on disk. */
  onWritten(offset: number): void
  /** Everything below `offset` is in the file and can be read, but waits for a sync. */
  onUnsynced?(offset: number): void
  /**
   * Records appended at or above `writtenOffset` are lost. After a full disk (`isDiskFull`) the log continues from
   * there when its directory has space; after any other error the directory is offline.
   */
  onFailed(error: unknown): void
  /**
   * A truncation is done, either one that was requested or one that removed records a full disk did not accept. It may
   * have waited for space.
   */
  onTruncate?(): void
}

export interface AppendOptions {
  origin: AppendOrigin
  /**
   * The epoch of the leader that appends. It is stamped on batches of clients and coordinators; batches of `raft` must
   * already carry it; `replication` ignores it.
   */
  leaderEpoch: number
  /** Wall clock, ms. */
  now: number
  /** The records were committed before they were copied here, so `now` is not the time of their write. */
  isBacklog?: boolean
  /** The version of the end-of-transaction marker (KIP-890); 0 when it is not given. */
  transactionVersion?: number
  verification?: VerificationState
  /** The principal whose quota a new client producer counts against. */
  owner?: string
  /** Lets the log use the memory of the records until they are written. Without it, the log copies them. */
  loan?: RecordsLoan
  /** The result of `validateAhead` for these records of a client. */
  validated?: ValidatedRecords
  /**
   * Replaces the checked batch of a client by other batches from the same offset on. The last of them has the producer
   * and the sequence of the client's batch, and its offsets are the result of the append. The log may keep their buffer.
   */
  rewrite?: (checked: ValidatedRecords) => ValidatedRecords
}

export interface AppendResult {
  /** 0, or the error that the client receives. */
  errorCode: number
  message: string | null
  recordErrors: readonly RecordError[]
  /**
   * The first offset of the appended records; -1 when nothing was appended. A leader's range (`replication`) may stop
   * in the middle with an error; the log then continues after `lastOffset`.
   */
  baseOffset: number
  lastOffset: number
  /** -1 unless the topic uses LogAppendTime. */
  logAppendTimeMs: number
  logStartOffset: number
  /** True for a duplicate; the offsets are those of the first append. */
  duplicate: boolean
}

export interface PartitionLogState extends LoadedState {
  directory: LogDirectory
  path: string
  topicPartition: TopicPartition
  topicId: Uuid | undefined
  savedTopicId: Uuid | undefined
  config: LogConfig
  isFolderSynced: boolean
}

const NO_ERRORS: readonly RecordError[] = []

export function refusedAppend(
  errorCode: number,
  message: string | null,
  recordErrors: readonly RecordError[],
  logStartOffset: number
): AppendResult {
  return {
    errorCode,
    message,
    recordErrors,
    baseOffset: -1,
    lastOffset: -1,
    logAppendTimeMs: -1,
    logStartOffset,
    duplicate: false
  }
}

/** The batch was appended before, so the response repeats its offsets. */
export function repeatedAppend(batch: BatchMetadata, logStartOffset: number): AppendResult {
  const { lastOffset, offsetDelta, timestamp } = batch
  return {
    errorCode: ErrorCode.NONE,
    message: null,
    recordErrors: NO_ERRORS,
    baseOffset: lastOffset - offsetDelta,
    lastOffset,
    logAppendTimeMs: timestamp,
    logStartOffset,
    duplicate: true
  }
}
