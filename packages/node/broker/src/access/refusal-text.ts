import { ErrorCode, errorByCode } from '@odradek/protocol'

/** Apache Kafka's message for a refused request. */
export function refusalText(errorCode: number): string {
  return errorCode === ErrorCode.SECURITY_DISABLED ? 'No Authorizer is configured.' : errorByCode(errorCode).message
}
