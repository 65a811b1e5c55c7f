import type { OdradekErrorCode } from './error-codes.ts'

/**
 * An operational failure: socket, disk, timeout, bad configuration, hostile bytes. `code` is unique in the project and documented in
 * error-codes.ts. The message says what happened and how to fix it.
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

/** Bytes that cannot be decoded: a truncated frame, a wrong length, an endless varint. The sender is at fault, never this code. */
export class DecodeError extends OdradekError {
  override readonly name = 'DecodeError'
  constructor(message: string, options: { cause?: unknown } = {}) {
    super('DECODE', message, options)
  }
}

/** The message of whatever was thrown. */
export function errorText(error: unknown): string {
  // Node reports a name whose addresses all fail by an AggregateError without a message.
  if (error instanceof AggregateError && error.message === '') return error.errors.map(errorText).join(', ')
  return error instanceof Error ? error.message : String(error)
}
