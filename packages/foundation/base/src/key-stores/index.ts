// Java key stores. This is a separate entry point, because most programs never read a key store.
import { JCEKS_MAGIC, JKS_MAGIC, readJks } from './jks.ts'
import type { KeyStore } from './key-store.ts'
import { readPkcs12 } from './pkcs12.ts'

export { children, type DerNode, derNodes, readOid, Tag } from './der.ts'
export { type KeyStore, storeInvalid, toPem } from './key-store.ts'
export { decryptedKey } from './password-encryption.ts'

/** PKCS #12, JKS and JCEKS are told apart by their content, as in Java. */
export function readKeyStore(bytes: Buffer, password: string | undefined, keyPassword?: string): KeyStore {
  const isJks = bytes.length > 4 && [JKS_MAGIC, JCEKS_MAGIC].includes(bytes.readUInt32BE(0))
  return (isJks ? readJks : readPkcs12)(bytes, password, keyPassword)
}
