import { systemErrorCode } from '../../disk-error.ts'
import { createTlsError } from '../../tls-error.ts'

/** Maps TLS errors to one code; network errors (ECONNRESET, EAI_AGAIN) stay unchanged. */
export function knownTlsError(error: Error): Error {
  const code = systemErrorCode(error) ?? 'ERR_UNKNOWN'
  // Certificate errors have unprefixed codes, such as CERT_HAS_EXPIRED.
  const isOfTls = /^(ERR_SSL|ERR_TLS|EPROTO$)/.test(code) || !/^(E[A-Z]+$|EAI_|ERR_|ABORT_)/.test(code)
  return isOfTls ? createTlsError(error) : error
}
