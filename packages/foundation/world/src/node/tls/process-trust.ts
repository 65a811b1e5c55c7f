// The process-wide trust store: -Djavax.net.ssl.trustStore in KAFKA_OPTS. As in Java, it replaces the public CAs for
// every connection that configures no CAs, and a missing file is ignored. NODE_EXTRA_CA_CERTS still adds to it.
import { readFileSync, statSync } from 'node:fs'
import { getCACertificates } from 'node:tls'
import { errorText, isError } from '@odradek/base'
import { readKeyStore, storeInvalid, toPem } from '@odradek/base/key-stores'
import { javaProperties } from '../java-properties.ts'

/** The key derivation of a store takes up to half a second, so it is read again only after a change. */
let last: { readonly version: string; readonly authorities: readonly string[] | Error } | undefined

export function processAuthorities(): readonly string[] | undefined {
  const { KAFKA_OPTS = '' } = process.env
  const properties = javaProperties(KAFKA_OPTS)
  const path = properties.get('javax.net.ssl.trustStore')
  const file = path && statSync(path, { throwIfNoEntry: false })
  if (!file) return undefined
  const version = `${KAFKA_OPTS} ${file.mtimeMs} ${file.size}`
  if (last?.version !== version)
    last = { version, authorities: read(path, properties.get('javax.net.ssl.trustStorePassword')) }
  if (isError(last.authorities)) throw last.authorities
  return last.authorities
}

function read(path: string, password: string | undefined): string[] | Error {
  const bytes = readFileSync(path)
  try {
    const { trusted } = readKeyStore(bytes, password)
    if (trusted.length === 0) throw new Error('it holds no certificate')
    return [...trusted.map(toPem), ...getCACertificates('extra')]
  } catch (error) {
    return storeInvalid(`The trust store ${path} of KAFKA_OPTS cannot be read: ${errorText(error)}`, error)
  }
}
