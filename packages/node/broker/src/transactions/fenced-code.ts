import { ErrorCode } from '@odradek/protocol'

/** Clients that do not know PRODUCER_FENCED understand INVALID_PRODUCER_EPOCH the same way. */
export function fencedCode(errorCode: number | undefined, isKnown: boolean): number {
  if (errorCode === ErrorCode.PRODUCER_FENCED && !isKnown) return ErrorCode.INVALID_PRODUCER_EPOCH
  return errorCode ?? ErrorCode.NONE
}
