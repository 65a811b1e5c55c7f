// Checks the records of an append, and gives them their offsets or compares those that they have with the end of the
// log.
import {
  type AppendOrigin,
  assignValidated,
  ErrorCode,
  type RecordsConfig,
  type ValidatedRecords,
  validateAndAssign
} from '@odradek/protocol'

interface Append {
  readonly origin: AppendOrigin
  readonly now: number
  readonly leaderEpoch: number
  readonly validated?: ValidatedRecords
}

interface AppendedLog {
  readonly name: string
  readonly logEndOffset: number
  readonly recordsConfig: RecordsConfig
  readonly node: { readonly invalidAppends: Record<NonNullable<ValidatedRecords['reason']>, number> }
}

export function validateAppend(log: AppendedLog, records: Buffer, options: Append): ValidatedRecords {
  const { origin, now, leaderEpoch } = options
  const { logEndOffset } = log
  if (options.validated?.errorCode === ErrorCode.NONE)
    return assignValidated(options.validated, { firstOffset: logEndOffset, partitionLeaderEpoch: leaderEpoch, now })

  const validated =
    options.validated ??
    validateAndAssign({
      records,
      topicPartition: log.name,
      firstOffset: logEndOffset,
      now,
      origin,
      partitionLeaderEpoch: leaderEpoch,
      config: log.recordsConfig
    })
  const { reason, recordErrors } = validated
  if (reason !== undefined) log.node.invalidAppends[reason] += reason === 'no-key' ? recordErrors.length : 1

  // Replicated batches keep their offsets. A leader's batches may skip a compaction gap; raft batches may not.
  const isOutOfPlace =
    (origin === 'replication' && validated.firstOffset < logEndOffset) ||
    (origin === 'raft' && validated.firstOffset !== logEndOffset)
  if (validated.errorCode !== ErrorCode.NONE || validated.batches.length === 0 || !isOutOfPlace) return validated
  const message = `records of ${log.name} begin at offset ${validated.firstOffset}, but the log continues at ${logEndOffset}`
  return { ...validated, errorCode: ErrorCode.INVALID_RECORD, message }
}
