// The response for one partition of a Produce request.
import { ErrorCode, type Input, type ProduceResponse } from '@odradek/protocol'
import type { AppendResult } from '@odradek/storage'
import type { RecordsRefusal } from './produce-records.ts'

export type PartitionResponse = Input<ProduceResponse['responses'][number]['partitionResponses'][number]> & {
  index: number
  errorCode: number
}

/** With these errors, Apache Kafka's response has no log start offset. */
const WITHOUT_LOG_START: ReadonlySet<number> = new Set([
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.KAFKA_STORAGE_ERROR
])

/** The response for a batch that the log has refused. */
export function rejected(index: number, result: AppendResult, exceedsMaxMessageBytes: boolean): PartitionResponse {
  const { errorCode, recordErrors, logStartOffset } = result
  // Apache Kafka sends a message only for invalid records. It has no limit after decompression, so we explain ours.
  const isTooLargeUnpacked = errorCode === ErrorCode.MESSAGE_TOO_LARGE && !exceedsMaxMessageBytes
  const message = recordErrors.length > 0 || isTooLargeUnpacked ? (result.message ?? undefined) : undefined
  return {
    ...invalidRecords(index, { errorCode, message, recordErrors }),
    logStartOffset: WITHOUT_LOG_START.has(errorCode) ? -1 : logStartOffset
  }
}

export function invalidRecords(
  index: number,
  { errorCode, message, recordErrors = [] }: RecordsRefusal
): PartitionResponse {
  return {
    ...failed(index, errorCode, message),
    recordErrors: recordErrors.map(({ batchIndex, message }) => ({ batchIndex, batchIndexErrorMessage: message }))
  }
}

/** Puts the result of the wait into the response. As in Apache Kafka, a batch that is in the log keeps its offsets. */
export function setAckResult(response: PartitionResponse, errorCode: number): void {
  response.errorCode = errorCode
  if (errorCode !== ErrorCode.KAFKA_STORAGE_ERROR) return
  response.baseOffset = -1
  response.logAppendTimeMs = -1
  response.logStartOffset = -1
}

export function failed(index: number, errorCode: number, errorMessage: string | null = null): PartitionResponse {
  return { index, errorCode, baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1, errorMessage }
}
