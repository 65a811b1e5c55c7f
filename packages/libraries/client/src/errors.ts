// Client errors. `code` and `name` are Kafka's error name (TOPIC_ALREADY_EXISTS), and `errorCode` is its number. A
// failure that has no number in Kafka (PROTOCOL_VIOLATION, NO_RESOLVABLE_BOOTSTRAP, …) has its own name, and the number
// of UNKNOWN_SERVER_ERROR.
import { copyReason, errorText, hasReason, isError, OdradekError, type ReasonOptions } from '@odradek/base'
import { ErrorCode, errorByCode } from '@odradek/protocol'

export interface KafkaErrorOptions {
  message?: string | null
  cause?: unknown
  /** The code of a failure that has no error number in Kafka. */
  code?: string
  retriable?: boolean
}

/** What became of a failed write: `not-done` if it is not stored and never will be, `unknown` if it may be. */
export type WriteOutcome = 'not-done' | 'unknown'

export class KafkaError extends OdradekError {
  override readonly name: string
  readonly errorCode: number
  /** Set on the errors of writes. Only after `not-done` can you repeat the write without risking a duplicate. */
  declare readonly outcome?: WriteOutcome

  constructor(errorCode: number, options: KafkaErrorOptions & ReasonOptions = {}) {
    const info = errorByCode(errorCode)
    const unknown =
      info.code === errorCode ? '' : ` (the broker sent code ${errorCode}, which is newer than this client)`
    const code = options.code ?? info.name
    super(code, `${options.message || info.message}${unknown}`, {
      ...copyReason(options),
      cause: options.cause,
      retriable: options.retriable ?? info.retriable
    })
    this.name = code
    this.errorCode = errorCode
  }

  /** True when a retry cannot help. */
  get fatal(): boolean {
    return !this.retriable
  }
}

/**
 * Some items of one call failed; the others succeeded. `errors` and `values` have the same keys as the result of the
 * call.
 */
export class PartialFailureError<V = unknown> extends KafkaError {
  readonly errors: ReadonlyMap<string, KafkaError>
  readonly values: ReadonlyMap<string, V>

  constructor(errors: ReadonlyMap<string, KafkaError>, values: ReadonlyMap<string, V>) {
    const [[key, first]] = errors
    const rest =
      errors.size + values.size > 1 ? ` (${errors.size} of ${errors.size + values.size} failed; see errors)` : ''
    super(first.errorCode, {
      ...copyReason(first),
      code: first.code,
      message: `${key}: ${explainError(first)}${rest}`,
      cause: first,
      retriable: first.retriable
    })
    this.errors = errors
    this.values = values
  }
}

/** Returns the message of an error, with the missing permission if that is known. */
export function explainError(error: Error): string {
  if (!hasReason(error, 'PERMISSION_MISSING')) return error.message

  const { operation, resourceType, resourceName } = error.details
  const resource = resourceName === undefined ? resourceType : `${resourceType} ${resourceName}`
  return `${error.message} The user needs the permission ${operation} on the ${resource}.`
}

const transportCodes: Readonly<Record<string, number>> = {
  CONNECTION_BUSY: ErrorCode.NETWORK_EXCEPTION,
  CONNECTION_CLOSED: ErrorCode.NETWORK_EXCEPTION,
  CONNECTION_FAILED: ErrorCode.NETWORK_EXCEPTION,
  REQUEST_TIMEOUT: ErrorCode.REQUEST_TIMED_OUT,
  SASL_AUTHENTICATION_FAILED: ErrorCode.SASL_AUTHENTICATION_FAILED,
  UNSUPPORTED_SASL_MECHANISM: ErrorCode.UNSUPPORTED_SASL_MECHANISM,
  UNSUPPORTED_VERSION: ErrorCode.UNSUPPORTED_VERSION
}

/**
 * Converts any error of the client or the connection to a KafkaError; the reason of an AbortSignal remains unchanged.
 */
export function toKafkaError(error: unknown): KafkaError {
  if (error instanceof KafkaError) return error
  const { code, message } =
    error instanceof OdradekError ? error : { code: 'UNKNOWN_SERVER_ERROR', message: String(error) }
  const errorCode = transportCodes[code]
  const options = { ...copyReason(error), message, cause: error }
  if (errorCode !== undefined) return new KafkaError(errorCode, options)
  return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { ...options, code, retriable: false })
}

/** Returns the error with an outcome. It makes a copy, because one error can fail writes with different outcomes. */
export function withOutcome(error: KafkaError, outcome: WriteOutcome, retriable = error.retriable): KafkaError {
  if (error.outcome === outcome && error.retriable === retriable) return error
  return copyError(error, { outcome, retriable })
}

export function copyError<Changes extends object>(error: KafkaError, changes: Changes): KafkaError & Changes {
  const copy = new Error(error.message, 'cause' in error ? { cause: error.cause } : undefined)
  Object.setPrototypeOf(copy, Object.getPrototypeOf(error))
  return Object.assign(copy, error, { stack: error.stack }, changes)
}

/** Like `withOutcome`, for anything thrown. The application's own errors and the signal's reason stay unchanged. */
export function writeError(error: unknown, outcome: WriteOutcome, signal?: AbortSignal): unknown {
  return error instanceof KafkaError && error !== signal?.reason ? withOutcome(error, outcome) : error
}

export function isNotDone(error: unknown): boolean {
  return error instanceof KafkaError && error.outcome === 'not-done'
}

/** undefined for NONE. */
export function errorForCode(errorCode: number, message?: string | null): KafkaError | undefined {
  return errorCode === ErrorCode.NONE ? undefined : new KafkaError(errorCode, { message })
}

export function timedOut(what: string, timeoutMs: number, cause?: unknown): KafkaError {
  const last = isError(cause) ? `; the last failure was: ${cause.message}` : ''
  return new KafkaError(ErrorCode.REQUEST_TIMED_OUT, {
    message: `${what} did not succeed within ${Math.round(timeoutMs)} ms${last}`,
    cause
  })
}

export function interceptorError(method: 'onSend' | 'onConsume', cause: unknown): KafkaError {
  return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, {
    code: 'INTERCEPTOR_FAILED',
    message: `The ${method} method of an interceptor threw: ${errorText(cause)}. If the interceptor is optional, catch its errors in ${method}`,
    cause,
    retriable: false
  })
}

export function closedError(): KafkaError {
  return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, {
    code: 'CLIENT_CLOSED',
    message: 'This client is closed',
    retriable: false
  })
}

/** Creates the error for a call that is not allowed in the client's current state. */
export function illegalState(message: string): KafkaError {
  return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: 'ILLEGAL_STATE', message })
}
