// The content of a key store in any format.
import { createPrivateKey, type KeyObject } from 'node:crypto'
import { OdradekError } from '../errors.ts'

export interface KeyEntry {
  readonly key: KeyObject
  /** DER; the certificate of the key comes first. */
  readonly chain: readonly Buffer[]
}

export interface KeyStore {
  /** Empty for a store that was read without the password of its keys. */
  readonly keyEntries: readonly KeyEntry[]
  /** DER. As in Java: the trusted entries, and the first certificate of each key entry. */
  readonly trusted: readonly Buffer[]
}

export function storeInvalid(what: string, cause?: unknown): OdradekError {
  return new OdradekError('SSL_STORE_INVALID', what, { cause })
}

/** A PKCS #8 key in DER format. */
export function decodePrivateKey(der: Buffer): KeyObject {
  return createPrivateKey({ key: der, format: 'der', type: 'pkcs8' })
}

export function toPem(der: Buffer): string {
  const lines = der.toString('base64').match(/.{1,64}/g) ?? []
  return `-----BEGIN CERTIFICATE-----\n${lines.join('\n')}\n-----END CERTIFICATE-----\n`
}
