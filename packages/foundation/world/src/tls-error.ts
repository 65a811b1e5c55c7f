import { isError } from '@odradek/base'
import { systemErrorCode } from './disk-error.ts'

const CODE = 'ERR_TLS'

/** The TLS handshake failed, and a retry would not help. `cause` is the error of the TLS library. */
export function createTlsError(cause: unknown): Error & { code: string } {
  // OpenSSL's message contains addresses and source lines around the reason.
  const error: { message: string; code?: string; reason?: string } = isError(cause) ? cause : { message: String(cause) }
  const { code, message, reason } = error
  const text = code?.startsWith('ERR_SSL') && reason !== undefined ? reason : message
  return Object.assign(new Error(text, { cause }), { code: CODE })
}

export function isTlsError(error: unknown): boolean {
  return systemErrorCode(error) === CODE
}
