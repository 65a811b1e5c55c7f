import { ErrorCode } from '@odradek/protocol'
import type { CoordinatorResult } from '../runtime/shard.ts'
import type { GroupRecord } from './records.ts'

export type GroupResult<Response> = CoordinatorResult<Response, GroupRecord>
/**
 * The result of a membership change. It has no response, because parked requests are completed through their callbacks.
 */
export type GroupStep = GroupResult<void>
export type GroupFailure = Readonly<{ errorCode: number; errorMessage: string | null }>

const NO_RECORDS: readonly GroupRecord[] = []

/** A step that writes no records. */
export const DONE: GroupStep = { records: NO_RECORDS, response: undefined }

export function respondWith<Response>(response: Response): GroupResult<Response> {
  return { records: NO_RECORDS, response }
}

/** The error for the client when its request failed in the runtime or in the log with `errorCode`. */
export function clientError(errorCode: number): number {
  switch (errorCode) {
    case ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
    case ErrorCode.NOT_ENOUGH_REPLICAS:
    case ErrorCode.REQUEST_TIMED_OUT:
      return ErrorCode.COORDINATOR_NOT_AVAILABLE
    case ErrorCode.NOT_LEADER_OR_FOLLOWER:
    case ErrorCode.KAFKA_STORAGE_ERROR:
      return ErrorCode.NOT_COORDINATOR
    case ErrorCode.MESSAGE_TOO_LARGE:
    case ErrorCode.RECORD_LIST_TOO_LARGE:
    case ErrorCode.INVALID_FETCH_SIZE:
      return ErrorCode.UNKNOWN_SERVER_ERROR
    // Older clients do not expect NETWORK_EXCEPTION from a transactional commit, but they retry this error.
    case ErrorCode.NETWORK_EXCEPTION:
      return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    default:
      return errorCode
  }
}

/** As `clientError`, for a commit of offsets, whose size the client controls. */
export function commitErrorCode(errorCode: number): number {
  const isTooLarge = errorCode === ErrorCode.MESSAGE_TOO_LARGE || errorCode === ErrorCode.RECORD_LIST_TOO_LARGE
  return isTooLarge ? ErrorCode.INVALID_COMMIT_OFFSET_SIZE : clientError(errorCode)
}

export function invalid(errorMessage: string): GroupFailure {
  return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage }
}

/** Classic members and transactional producers only know the errors of the classic protocol. */
export function staleCode(isClassic = false): number {
  return isClassic ? ErrorCode.ILLEGAL_GENERATION : ErrorCode.STALE_MEMBER_EPOCH
}
