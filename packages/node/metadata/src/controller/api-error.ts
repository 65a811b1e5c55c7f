// The outcome of one item of a request, as a value.
import { ErrorCode, errorByCode } from '@odradek/protocol'

export interface ApiError {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export const NO_ERROR: ApiError = { errorCode: ErrorCode.NONE, errorMessage: null }

/** Apache Kafka adds no message to this error. */
export const TIMED_OUT: ApiError = { errorCode: ErrorCode.REQUEST_TIMED_OUT, errorMessage: null }

/** Without `message` the error has Kafka's text for its code. */
export function apiError(code: keyof typeof ErrorCode, message?: string | null): ApiError {
  const errorCode = ErrorCode[code]
  return { errorCode, errorMessage: message === undefined ? errorByCode(errorCode).message : message }
}
