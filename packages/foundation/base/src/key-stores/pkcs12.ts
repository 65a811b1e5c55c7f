// PKCS #12 (RFC 7292) as written by keytool and OpenSSL. node:tls only reads such files when they contain a key, which
// a trust store does not, and refuses the older encryptions.
import { X509Certificate } from 'node:crypto'
import { children, type DerNode, derNodes, readOctets, readOid, Tag } from './der.ts'
import { decodePrivateKey, type KeyEntry, type KeyStore, storeInvalid } from './key-store.ts'
import { decrypted, decryptedKey, hasValidMac } from './password-encryption.ts'

const DATA = '1.2.840.113549.1.7.1'
const ENCRYPTED_DATA = '1.2.840.113549.1.7.6'
const KEY_BAG = '1.2.840.113549.1.12.10.1.1'
const SHROUDED_KEY_BAG = '1.2.840.113549.1.12.10.1.2'
const CERT_BAG = '1.2.840.113549.1.12.10.1.3'
const FRIENDLY_NAME = '1.2.840.113549.1.9.20'
const LOCAL_KEY_ID = '1.2.840.113549.1.9.21'
/** The attribute with which Java marks a trusted entry. */
const TRUSTED_KEY_USAGE = '2.16.840.1.113894.746875.1.1'

interface Bag {
  readonly type: string
  readonly value: DerNode
  /** The encoded values in hexadecimal, by OID. */
  readonly attributes: ReadonlyMap<string, string>
}

interface CertificateBag extends Bag {
  readonly certificate: X509Certificate
}

/**
 * Without a password the MAC is not checked, and without `keyPassword` the keys are left out. Throws SSL_STORE_INVALID
 * for a wrong password or an unknown encryption, and other errors for invalid bytes.
 */
export function readPkcs12(bytes: Buffer, password: string | undefined, keyPassword: string | undefined): KeyStore {
  const bags = readBags(bytes, password)
  const keys = bags.filter(({ type }) => type === KEY_BAG || type === SHROUDED_KEY_BAG)
  const certificates = bags
    .filter(({ type }) => type === CERT_BAG)
    .map((bag) => ({ ...bag, certificate: new X509Certificate(readCertificate(bag.value)) }))
  const marked = certificates.filter(({ attributes }) => attributes.has(TRUSTED_KEY_USAGE))
  // Java ignores certificates without that attribute. An OpenSSL store with only certificates must be a trust store.
  const trusted = keys.length === 0 && marked.length === 0 ? certificates : marked
  // A trusted entry may be an older certificate of the same issuer, so prefer the chain certificates.
  const candidates = [...certificates.filter((bag) => !marked.includes(bag)), ...marked]
  const keyEntries: KeyEntry[] = []
  for (const bag of keys) {
    const key = keyPassword === undefined ? undefined : readKey(bag, keyPassword)
    const fitting = candidates.filter(({ certificate }) => key === undefined || certificate.checkPrivateKey(key))
    const leaf = findLeaf(bag, fitting) ?? (key === undefined ? undefined : fitting[0])
    if (leaf === undefined) continue
    trusted.push(leaf)
    if (key !== undefined) keyEntries.push({ key, chain: buildChain(leaf, candidates) })
  }
  return { keyEntries, trusted: trusted.map(({ certificate }) => certificate.raw) }
}

function readBags(bytes: Buffer, password: string | undefined): Bag[] {
  const [, authSafe, macData] = children(derNodes(bytes)[0])
  const [type, content] = children(authSafe)
  if (readOid(type) !== DATA) throw new RangeError('it is signed by a public key')
  const safes = readOctets(children(content, Tag.CONTEXT_0)[0])
  if (password !== undefined && macData !== undefined && !hasValidMac(macData, safes, password))
    throw storeInvalid('its password is wrong, or it was modified')
  return children(derNodes(safes)[0])
    .flatMap((safe) => children(derNodes(decryptContent(safe, password ?? ''))[0]))
    .map((bag) => {
      const [id, value, attributes] = children(bag)
      const pairs = (attributes === undefined ? [] : children(attributes, Tag.SET)).map((pair) => children(pair))
      return {
        type: readOid(id),
        value: children(value, Tag.CONTEXT_0)[0],
        attributes: new Map(pairs.map(([name, values]) => [readOid(name), values.content.toString('hex')]))
      }
    })
}

function readKey({ type, value }: Bag, password: string): KeyEntry['key'] {
  return type === KEY_BAG ? decodePrivateKey(value.bytes) : decryptedKey(value.bytes, password)
}

/** The certificate with the id of the key, or else with its alias. */
function findLeaf(key: Bag, certificates: readonly CertificateBag[]): CertificateBag | undefined {
  const sharing = (name: string) =>
    key.attributes.has(name)
      ? certificates.find(({ attributes }) => attributes.get(name) === key.attributes.get(name))
      : undefined
  return sharing(LOCAL_KEY_ID) ?? sharing(FRIENDLY_NAME)
}

/** The format has no chains: each certificate is followed by its issuer, up to one that has issued itself. */
function buildChain(leaf: CertificateBag, certificates: readonly CertificateBag[]): Buffer[] {
  const chain: X509Certificate[] = []
  let next: X509Certificate | undefined = leaf.certificate
  while (next !== undefined) {
    const last: X509Certificate = next
    chain.push(last)
    if (last.subject === last.issuer && last.verify(last.publicKey)) break
    next = certificates.find(
      ({ certificate }) => !chain.includes(certificate) && last.checkIssued(certificate)
    )?.certificate
  }
  return chain.map(({ raw }) => raw)
}

function decryptContent(contentInfo: DerNode, password: string): Buffer {
  const [type, content] = children(contentInfo)
  const [inner] = children(content, Tag.CONTEXT_0)
  if (readOid(type) === DATA) return readOctets(inner)
  if (readOid(type) !== ENCRYPTED_DATA) throw new RangeError('it has a part that is encrypted for a public key')
  const [, encrypted] = children(inner)
  const [, algorithm, bytes] = children(encrypted)
  return decrypted(algorithm, readOctets(bytes, Tag.CONTEXT_0_PRIMITIVE), password)
}

function readCertificate(certBag: DerNode): Buffer {
  const [, value] = children(certBag)
  const [octets] = children(value, Tag.CONTEXT_0)
  return readOctets(octets)
}
