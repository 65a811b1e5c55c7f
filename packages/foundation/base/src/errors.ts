import type { OdradekErrorCode } from './error-codes.ts'
import type { ErrorReason, ErrorReasons } from './error-reasons.ts'

export type { ErrorReason, ErrorReasons }

/** A reason always comes with the fields that error-reasons.ts declares for it. */
export type ReasonOptions =
  | { readonly reason?: undefined; readonly details?: undefined }
  | { [R in ErrorReason]: { readonly reason: R; readonly details: ErrorReasons[R] } }[ErrorReason]

export type OdradekErrorOptions = { readonly cause?: unknown; readonly retriable?: boolean } & ReasonOptions

/**
 * An operational failure: socket, disk, timeout, bad configuration, hostile bytes. `code` is unique in the project and
 * documented in error-codes.ts. The message says what happened and how to fix it.
 */
export class OdradekError extends Error {
  override readonly name: string = 'OdradekError'
  readonly code: OdradekErrorCode
  readonly retriable: boolean
  /** The specific cause, where one `code` covers several. Unlike the message, it is stable across releases. */
  declare readonly reason?: string | undefined
  /** The fields that belong to `reason`. */
  declare readonly details?: Readonly<Record<string, unknown>>

  constructor(code: OdradekErrorCode, message: string, options: OdradekErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause })
    this.code = code
    this.retriable = options.retriable ?? false
    if (options.reason !== undefined) {
      this.reason = options.reason
      this.details = options.details
    }
  }
}

/** Tests for a reason, and narrows `error.details` to the fields of that reason. */
export function hasReason<R extends ErrorReason>(
  error: unknown,
  reason: R
): error is OdradekError & { readonly reason: R; readonly details: ErrorReasons[R] } {
  return copyReason(error).reason === reason
}

/** The reason and details of an error, as options for another error that wraps it. */
export function copyReason(source: unknown): ReasonOptions {
  const { reason, details } = Object(source)
  // A `reason` without `details` is free text, as in RegistryError and in the errors of OpenSSL.
  return typeof reason === 'string' && details !== undefined ? ({ reason, details } as ReasonOptions) : {}
}

/**
 * Bytes that cannot be decoded, such as a truncated frame, an invalid length or an overlong varint. It always indicates
 * a fault of the sender.
 */
export class DecodeError extends OdradekError {
  override readonly name = 'DecodeError'
  constructor(message: string, options: { cause?: unknown } & ReasonOptions = {}) {
    super('DECODE', message, options)
  }
}

/** Unlike `instanceof Error`, this also recognizes Node's errors in Jest, whose tests have a separate `Error` class. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === '[object Error]'
}

/** The message of whatever was thrown. */
export function errorText(error: unknown): string {
  if (!isError(error)) return String(error)
  // If all addresses of a host fail, Node throws an AggregateError without a message.
  const isList = error.name === 'AggregateError' && error.message === ''
  return isList ? (error as AggregateError).errors.map(errorText).join(', ') : error.message
}
