// Decrypts the parts of key stores and private keys with a password: PBES2 and PBES1 (RFC 8018), the schemes of PKCS
// #12 (RFC 7292), and the scheme of Java's JCEKS.
import { createDecipheriv, createHmac, createPrivateKey, hash, type KeyObject, pbkdf2Sync } from 'node:crypto'
import { children, type DerNode, derNodes, expect, readInteger, readOid, Tag } from './der.ts'
import { decodePrivateKey, storeInvalid } from './key-store.ts'
import { decryptRc2, decryptRc4 } from './old-ciphers.ts'

interface Derivation {
  readonly password: string
  readonly salt: Buffer
  readonly rounds: number
}

type Cipher = (key: Buffer, iv: Buffer, bytes: Buffer) => Buffer
type Scheme = (derivation: Derivation, bytes: Buffer) => Buffer

const PBES2 = '1.2.840.113549.1.5.13'
const PBMAC1 = '1.2.840.113549.1.5.14'
const PBKDF2 = '1.2.840.113549.1.5.12'
/** The limit is far above the iterations that keytool and OpenSSL use, 200,000 at most. */
const ITERATIONS_MAX = 10_000_000
const prfs: Readonly<Record<string, string>> = {
  '1.2.840.113549.2.7': 'sha1',
  '1.2.840.113549.2.8': 'sha224',
  '1.2.840.113549.2.9': 'sha256',
  '1.2.840.113549.2.10': 'sha384',
  '1.2.840.113549.2.11': 'sha512'
}
const macDigests: Readonly<Record<string, string>> = {
  '1.2.840.113549.2.5': 'md5',
  '1.3.14.3.2.26': 'sha1',
  '2.16.840.1.101.3.4.2.1': 'sha256',
  '2.16.840.1.101.3.4.2.2': 'sha384',
  '2.16.840.1.101.3.4.2.3': 'sha512',
  '2.16.840.1.101.3.4.2.4': 'sha224',
  '2.16.840.1.101.3.4.2.5': 'sha512-224',
  '2.16.840.1.101.3.4.2.6': 'sha512-256'
}
const pbes2Ciphers: Readonly<Record<string, { name: string; keyBytes: number }>> = {
  '1.2.840.113549.3.7': { name: 'des-ede3-cbc', keyBytes: 24 },
  '2.16.840.1.101.3.4.1.2': { name: 'aes-128-cbc', keyBytes: 16 },
  '2.16.840.1.101.3.4.1.22': { name: 'aes-192-cbc', keyBytes: 24 },
  '2.16.840.1.101.3.4.1.42': { name: 'aes-256-cbc', keyBytes: 32 }
}

/** A shorter key is repeated, which turns Triple DES into its form with two keys or into single DES. */
const des: Cipher = (key, iv, bytes) => decipher('des-ede3-cbc', { key: Buffer.alloc(24, key), iv }, bytes)
const rc4: Cipher = (key, _, bytes) => decryptRc4(key, bytes)

const olderSchemes: Readonly<Record<string, Scheme>> = {
  '1.2.840.113549.1.5.3': pbes1('md5'),
  '1.2.840.113549.1.5.10': pbes1('sha1'),
  '1.2.840.113549.1.12.1.1': pkcs12(rc4, 16),
  '1.2.840.113549.1.12.1.2': pkcs12(rc4, 5),
  '1.2.840.113549.1.12.1.3': pkcs12(des, 24),
  '1.2.840.113549.1.12.1.4': pkcs12(des, 16),
  '1.2.840.113549.1.12.1.5': pkcs12(decryptRc2, 16),
  '1.2.840.113549.1.12.1.6': pkcs12(decryptRc2, 5),
  '1.3.6.1.4.1.42.2.19.1': jceks
}

/**
 * Throws SSL_STORE_INVALID for an unknown scheme. A wrong password leads to another error, or to bytes that cannot be
 * parsed.
 */
export function decrypted(algorithm: DerNode | undefined, bytes: Buffer, password: string): Buffer {
  const [id, parameters] = children(algorithm)
  const oid = readOid(id)
  if (oid === PBES2) return pbes2(parameters, bytes, password)
  if (!Object.hasOwn(olderSchemes, oid)) throw storeInvalid(`its encryption (${oid}) is not supported`)
  return olderSchemes[oid](readDerivation(children(parameters), password), bytes)
}

/** Reads an encrypted PKCS #8 key in DER format. */
export function decryptedKey(der: Buffer, password: string): KeyObject {
  const [algorithm, octets] = children(derNodes(der)[0])
  // OpenSSL knows more ciphers and derivations for PBES2.
  if (readOid(children(algorithm)[0]) === PBES2)
    return createPrivateKey({ key: der, format: 'der', type: 'pkcs8', passphrase: password })
  return decodePrivateKey(decrypted(algorithm, expect(octets, Tag.OCTET_STRING).content, password))
}

/**
 * Checks the MacData of PKCS #12 (RFC 7292, or PBMAC1 of RFC 9579). Throws SSL_STORE_INVALID for an unknown algorithm.
 */
export function hasValidMac(macData: DerNode, content: Buffer, password: string): boolean {
  const [digestInfo, ...saltAndRounds] = children(macData)
  const [algorithm, mac] = children(digestInfo)
  const [id, parameters] = children(algorithm)
  const expected = expect(mac, Tag.OCTET_STRING).content
  const matches = (digest: string, key: Buffer) => createHmac(digest, key).update(content).digest().equals(expected)
  const known = (digest: string | undefined): string => {
    if (digest === undefined) throw storeInvalid(`its MAC (${readOid(id)}) is not supported`)
    return digest
  }
  if (readOid(id) === PBMAC1) {
    const [derivation, scheme] = children(parameters)
    const [salt, iterations, keyBytes, prf] = children(children(derivation)[1])
    const given = readDerivation([salt, iterations], password)
    const kdfDigest = known(prf === undefined ? 'sha1' : prfs[readOid(children(prf)[0])])
    const key = pbkdf2Sync(password, given.salt, given.rounds, readInteger(keyBytes), kdfDigest)
    return matches(known(prfs[readOid(children(scheme)[0])]), key)
  }
  const digest = known(macDigests[readOid(id)])
  const derivation = readDerivation(saltAndRounds, password)
  // Some programs encode an empty password without its terminator.
  return (password === '' ? ['\0', ''] : ['\0']).some((terminator) =>
    matches(digest, pkcs12Bytes(derivation, { purpose: 3, size: expected.length, digest, terminator }))
  )
}

function readDerivation([salt, iterations]: readonly DerNode[], password: string): Derivation {
  const rounds = iterations === undefined ? 1 : readInteger(iterations)
  if (rounds < 1 || rounds > ITERATIONS_MAX)
    throw storeInvalid(`its key derivation has ${rounds} iterations, which is not supported`)
  return { password, salt: expect(salt, Tag.OCTET_STRING).content, rounds }
}

function pbes2(parameters: DerNode | undefined, bytes: Buffer, password: string): Buffer {
  const [derivation, encryption] = children(parameters)
  const [kdf, kdfParameters] = children(derivation)
  const [cipherId, iv] = children(encryption)
  const prf = children(kdfParameters).find(({ tag }) => tag === Tag.SEQUENCE)
  const digest = prf === undefined ? 'sha1' : prfs[readOid(children(prf)[0])]
  const cipher = pbes2Ciphers[readOid(cipherId)]
  if (readOid(kdf) !== PBKDF2 || digest === undefined || cipher === undefined)
    throw storeInvalid('its encryption is not supported')
  const { salt, rounds } = readDerivation(children(kdfParameters), password)
  const key = pbkdf2Sync(Buffer.from(password, 'utf8'), salt, rounds, cipher.keyBytes, digest)
  return decipher(cipher.name, { key, iv: expect(iv, Tag.OCTET_STRING).content }, bytes)
}

function pbes1(digest: string): Scheme {
  return ({ password, salt, rounds }, bytes) => {
    const derived = hashed(digest, Buffer.concat([Buffer.from(password, 'utf8'), salt]), rounds)
    return des(derived.subarray(0, 8), derived.subarray(8, 16), bytes)
  }
}

function pkcs12(cipher: Cipher, keyBytes: number): Scheme {
  return (derivation, bytes) =>
    cipher(
      pkcs12Bytes(derivation, { purpose: 1, size: keyBytes }),
      pkcs12Bytes(derivation, { purpose: 2, size: 8 }),
      bytes
    )
}

/** The derivation of RFC 7292, appendix B.2. */
function pkcs12Bytes(
  { password, salt, rounds }: Derivation,
  {
    purpose,
    size,
    digest: name = 'sha1',
    terminator = '\0'
  }: { purpose: number; size: number; digest?: string; terminator?: string }
): Buffer {
  const blockBytes = /^sha(384|512)/.test(name) ? 128 : 64
  const inBlocks = (part: Buffer): Buffer =>
    part.length === 0 ? part : Buffer.alloc(Math.ceil(part.length / blockBytes) * blockBytes, part)
  const input = Buffer.concat([inBlocks(salt), inBlocks(Buffer.from(password + terminator, 'utf16le').swap16())])
  let output = Buffer.alloc(0)
  while (output.length < size) {
    const digest = hashed(name, Buffer.concat([Buffer.alloc(blockBytes, purpose), input]), rounds)
    output = Buffer.concat([output, digest])
    // Each block of the input is a number, to which the repeated digest and 1 are added.
    for (let at = input.length - 1, sum = 0; at >= 0; at--) {
      const place = at % blockBytes
      sum = input[at] + digest[place % digest.length] + (place === blockBytes - 1 ? 1 : sum >> 8)
      input[at] = sum
    }
  }
  return output.subarray(0, size)
}

/** Each half of the salt leads to half of the key and its IV. */
function jceks({ password, salt, rounds }: Derivation, bytes: Buffer): Buffer {
  const secret = Buffer.from(password, 'latin1')
  const halves = [salt.subarray(0, 4), salt.subarray(4)].map((half) => {
    let digest = half
    for (let round = 0; round < rounds; round++) digest = hash('md5', Buffer.concat([digest, secret]), 'buffer')
    return digest
  })
  const derived = Buffer.concat(halves)
  return des(derived.subarray(0, 24), derived.subarray(24), bytes)
}

function hashed(digest: string, bytes: Buffer, rounds: number): Buffer {
  let result = bytes
  for (let round = 0; round < rounds; round++) result = hash(digest, result, 'buffer')
  return result
}

function decipher(name: string, { key, iv }: { readonly key: Buffer; readonly iv: Buffer }, bytes: Buffer): Buffer {
  const stream = createDecipheriv(name, key, iv)
  return Buffer.concat([stream.update(bytes), stream.final()])
}
