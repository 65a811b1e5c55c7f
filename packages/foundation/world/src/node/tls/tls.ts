// TLS over an open TCP connection, with node:tls. Loaded on first use, because the module needs megabytes.

import * as net from 'node:net'
import * as tls from 'node:tls'
import type { TlsOptions } from '../../ports.ts'
import { createTlsError } from '../../tls-error.ts'
import { knownTlsError } from './known-tls-error.ts'
import { processAuthorities } from './process-trust.ts'

/** The options of node:tls. Throws when certificates or keys cannot be read. */
export function tlsContextOptions(options: TlsOptions): tls.ConnectionOptions {
  const {
    ca = processAuthorities(),
    cert,
    key,
    passphrase,
    ciphers,
    minVersion,
    maxVersion,
    rejectUnauthorized,
    checksHostName = true
  } = options
  const checkServerIdentity = checksHostName ? tls.checkServerIdentity : () => undefined
  return {
    ca: ca === undefined ? undefined : [...ca],
    // Java trusts every certificate in a trust store, including an intermediate CA or the peer's certificate.
    allowPartialTrustChain: ca !== undefined,
    cert,
    key,
    passphrase,
    ciphers,
    minVersion,
    maxVersion,
    rejectUnauthorized: rejectUnauthorized ?? true,
    checkServerIdentity,
    ...options.native
  }
}

/**
 * Resolves when the peer's certificate is accepted. Rejects with a TLS error (see `isTlsError`) or with the
 * connection's error.
 */
export function secure(socket: net.Socket, host: string, options: TlsOptions): Promise<tls.TLSSocket> {
  return new Promise((resolve, reject) => {
    const name = options.servername ?? host
    let secured: tls.TLSSocket
    try {
      // The certificate is checked for an IP address, but SNI only allows names.
      const servername = net.isIP(name) === 0 ? name : ''
      secured = tls.connect({ ...tlsContextOptions(options), socket, host: name, servername })
    } catch (error) {
      socket.destroy()
      reject(createTlsError(error))
      return
    }
    // An error from the application's certificate check has no TLS error code.
    const onError = (error: Error): void =>
      reject(secured.authorizationError ? createTlsError(error) : knownTlsError(error))
    secured.once('error', onError)
    secured.once('secureConnect', () => {
      secured.removeListener('error', onError)
      resolve(secured)
    })
  })
}
