import type { OdradekErrorCode } from './error-codes.ts'

/**
 * An operational failure: socket, disk, timeout, bad configuration, hostile bytes. `code` is unique in the project and
 * documented in error-codes.ts. The message says what happened and how to fix it.
 */
export class OdradekError extends Error {
  override readonly name: string = 'OdradekError'
  readonly code: OdradekErrorCode
  readonly retriable: boolean

  constructor(code: OdradekErrorCode, message: string, options: { cause?: unknown; retriable?: boolean } = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause })
    this.code = code
    this.retriable = options.retriable ?? false
  }
}

/**
 * Bytes that cannot be decoded: a truncated frame, a wrong length, an endless varint. The sender is at fault, never
 * this code.
 */
export class DecodeError extends OdradekError {
  override readonly name = 'DecodeError'
  constructor(message: string, options: { cause?: unknown } = {}) {
    super('DECODE', message, options)
  }
}

/**
 * Unlike `instanceof Error`, this also holds for Node's own errors within Jest, whose tests have another class `Error`.
 */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === '[object Error]'
}

/** The message of whatever was thrown. */
export function errorText(error: unknown): string {
  if (!isError(error)) return String(error)
  // Node reports a name whose addresses all fail by an AggregateError without a message.
  const isList = error.name === 'AggregateError' && error.message === ''
  return isList ? (error as AggregateError).errors.map(errorText).join(', ') : error.message
}
