// Maps each error to an HTTP status and an error code. Each API formats its own response body from them.
import { OdradekError } from '@odradek/base'
import { HttpError } from '@odradek/http'

export interface Failure {
  readonly status: number
  readonly code: string
  readonly message: string
}

/** An HTTP error with a more specific code than its status implies. */
export class ServiceError extends HttpError {
  override readonly code: string

  constructor({ status, code, message }: Failure) {
    super(status, message)
    this.code = code
  }
}

const statusByCode: Readonly<Record<string, number>> = {
  UNKNOWN_TOPIC_OR_PARTITION: 404,
  UNKNOWN_TOPIC_ID: 404,
  SASL_AUTHENTICATION_FAILED: 401,
  MESSAGE_TOO_LARGE: 413,
  RECORD_LIST_TOO_LARGE: 413,
  REQUEST_TIMED_OUT: 504,
  CLIENT_CLOSED: 503,
  UNKNOWN_SERVER_ERROR: 502
}

export function keyRefused(keyName: string): Failure {
  const message = `The cluster rejected token.key.${keyName}.username or its password`
  return { status: 502, code: 'TOKEN_KEY_REFUSED', message }
}

/** `keyName` is the key of the caller's signed token. A failed login is then the service's fault, not the caller's. */
export function describeFailure(error: unknown, { keyName }: { readonly keyName?: string } = {}): Failure {
  if (error instanceof HttpError) return { status: error.status, code: error.code, message: error.message }
  if (!(error instanceof OdradekError))
    return { status: 500, code: 'UNEXPECTED', message: 'The service has failed: its log has the cause' }

  const { code, message, retriable } = error
  if (code === 'SASL_AUTHENTICATION_FAILED' && keyName !== undefined) return keyRefused(keyName)
  const status = statusByCode[code] ?? (code.endsWith('AUTHORIZATION_FAILED') ? 403 : retriable ? 503 : 400)
  return { status, code, message }
}
