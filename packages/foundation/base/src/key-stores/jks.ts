// Java's own key store format (JKS), the default of `ssl.truststore.type`, although keytool has written PKCS #12 since
// Java 9. A digest reveals a wrong password; keys are encrypted with a stream of SHA-1 values. JCEKS is the same format
// with another encryption of keys.
import { createHash, type KeyObject } from 'node:crypto'
import { children, derNodes, expect, readOid, Tag } from './der.ts'
import { decodePrivateKey, type KeyEntry, type KeyStore, storeInvalid } from './key-store.ts'
import { decryptedKey } from './password-encryption.ts'

export const JKS_MAGIC = 0xfeedfeed
export const JCEKS_MAGIC = 0xcececece
const KEY_ENTRY = 1
const SECRET_ENTRY = 3
const SUN_KEY_PROTECTOR = '1.3.6.1.4.1.42.2.17.1.1'
const DIGEST_BYTES = 20

class Reader {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  int(): number {
    this.#at += 4
    return this.#bytes.readUInt32BE(this.#at - 4)
  }

  take(length: number): Buffer {
    if (this.#at + length > this.#bytes.length) throw new RangeError('a length goes beyond the end')
    this.#at += length
    return this.#bytes.subarray(this.#at - length, this.#at)
  }

  text(): Buffer {
    return this.take(this.take(2).readUInt16BE(0))
  }
}

/**
 * Without a password the digest is not checked, and without `keyPassword` the keys are left out. Throws
 * SSL_STORE_INVALID for a wrong password, and other errors for invalid bytes.
 */
export function readJks(bytes: Buffer, password: string | undefined, keyPassword: string | undefined): KeyStore {
  const content = bytes.subarray(0, Math.max(0, bytes.length - DIGEST_BYTES))
  if (password !== undefined) {
    const digest = sha1(utf16(password), Buffer.from('Mighty Aphrodite'), content)
    if (!digest.equals(bytes.subarray(content.length))) throw storeInvalid('its password is wrong, or it was modified')
  }
  const reader = new Reader(content)
  reader.int() // the magic
  const version = reader.int()
  if (version !== 1 && version !== 2) throw new RangeError(`its version is ${version}`)
  const readCertificate = (): Buffer => {
    if (version === 2) reader.text() // X.509
    return reader.take(reader.int())
  }
  const keyEntries: KeyEntry[] = []
  const trusted: Buffer[] = []
  for (let left = reader.int(); left > 0; left--) {
    const kind = reader.int()
    if (kind === SECRET_ENTRY)
      throw storeInvalid('it holds a secret key, which only Java can read: remove that entry with keytool -delete')
    reader.text() // alias
    reader.take(8) // time
    if (kind !== KEY_ENTRY) {
      trusted.push(readCertificate())
      continue
    }
    const key = reader.take(reader.int())
    const chain: Buffer[] = []
    for (let count = reader.int(); count > 0; count--) chain.push(readCertificate())
    if (chain.length === 0) continue
    trusted.push(chain[0])
    if (keyPassword !== undefined) keyEntries.push({ key: unhidden(key, keyPassword), chain })
  }
  return { keyEntries, trusted }
}

function unhidden(der: Buffer, password: string): KeyObject {
  const [algorithm, octets] = children(derNodes(der)[0])
  if (readOid(children(algorithm)[0]) !== SUN_KEY_PROTECTOR) return decryptedKey(der, password)
  const data = expect(octets, Tag.OCTET_STRING).content
  const secret = utf16(password)
  const hidden = data.subarray(DIGEST_BYTES, data.length - DIGEST_BYTES)
  const plain = Buffer.alloc(hidden.length)
  let stream = data.subarray(0, DIGEST_BYTES)
  for (let at = 0; at < hidden.length; at++) {
    if (at % DIGEST_BYTES === 0) stream = sha1(secret, stream)
    plain[at] = hidden[at] ^ stream[at % DIGEST_BYTES]
  }
  if (!sha1(secret, plain).equals(data.subarray(data.length - DIGEST_BYTES)))
    throw storeInvalid('the password of its key is wrong')
  return decodePrivateKey(plain)
}

function sha1(...parts: readonly Buffer[]): Buffer {
  const hash = createHash('sha1')
  for (const part of parts) hash.update(part)
  return hash.digest()
}

/** Encodes the text as UTF-16, big-endian. */
function utf16(text: string): Buffer {
  return Buffer.from(text, 'utf16le').swap16()
}
