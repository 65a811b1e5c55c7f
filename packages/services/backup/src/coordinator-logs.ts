// The records of the coordinators' topics that backup and restore need. Keys and values start with a version.
import {
  decodeRecords,
  decodeRecordType,
  decodeVersioned,
  OffsetCommitKey,
  OffsetCommitValue,
  type RecordBatch,
  ShareSnapshotKey,
  ShareSnapshotValue,
  ShareUpdateKey,
  ShareUpdateValue,
  TransactionLogValue
} from '@odradek/protocol'

const PREPARE_COMMIT = 2
const TRANSACTION_KEY = 0
const OFFSET_COMMIT_KEYS = [0, 1]

export interface TransactionChange {
  readonly offset: number
  /** The same for all changes of one transactional id. */
  readonly key: string
  /** Set if the change is the decision to commit. The markers are written afterwards. */
  readonly commit: TransactionLogValue | undefined
}

export function* transactionChanges(batches: readonly RecordBatch[]): Generator<TransactionChange> {
  for (const batch of batches) {
    for (const { offset, key, value } of batch.isControl ? [] : decodeRecords(batch)) {
      if (key?.readInt16BE(0) !== TRANSACTION_KEY) continue
      const state = value === null ? undefined : TransactionLogValue.decode(value.subarray(2), value.readInt16BE(0))
      yield {
        offset,
        key: key.toString('latin1'),
        commit: state?.transactionStatus === PREPARE_COMMIT ? state : undefined
      }
    }
  }
}

export interface OffsetCommit {
  readonly offset: number
  readonly key: OffsetCommitKey
  /** Undefined deletes the committed offset. */
  readonly value: OffsetCommitValue | undefined
}

export function* offsetCommits(batch: RecordBatch): Generator<OffsetCommit> {
  for (const { offset, key, value } of batch.isControl ? [] : decodeRecords(batch)) {
    if (key === null || !OFFSET_COMMIT_KEYS.includes(key.readInt16BE(0))) continue
    yield {
      offset,
      key: OffsetCommitKey.decode(key.subarray(2), 0),
      value: value === null ? undefined : OffsetCommitValue.decode(value.subarray(2), value.readInt16BE(0))
    }
  }
}

/** The start offset is -1 before the group's first fetch, and in an update that does not move it. */
export type ShareState = Pick<ShareSnapshotValue, 'startOffset' | 'stateBatches' | 'deliveryCompleteCount'>

export interface ShareChange {
  readonly offset: number
  readonly key: ShareSnapshotKey
  readonly isSnapshot: boolean
  /** Undefined deletes the state. */
  readonly value: ShareState | undefined
}

export function* shareChanges(batch: RecordBatch): Generator<ShareChange> {
  for (const { offset, key, value } of batch.isControl ? [] : decodeRecords(batch)) {
    if (key === null) continue

    const type = decodeRecordType(key)
    if (type === ShareSnapshotKey.apiKey) {
      const snapshot = value === null ? undefined : decodeVersioned(ShareSnapshotValue, value).value
      yield { offset, key: ShareSnapshotKey.decode(key.subarray(2), 0), isSnapshot: true, value: snapshot }
    } else if (type === ShareUpdateKey.apiKey) {
      const update = value === null ? undefined : decodeVersioned(ShareUpdateValue, value).value
      yield { offset, key: ShareUpdateKey.decode(key.subarray(2), 0), isSnapshot: false, value: update }
    }
  }
}
