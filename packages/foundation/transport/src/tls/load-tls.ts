// Converts Kafka's ssl.* settings to the options of a TLS connection. Stores are PEM (in the setting or in a file),
// PKCS #12, JKS or JCEKS. The last three are told apart by their content, as in Java.
import { createPrivateKey, hash, type KeyObject, X509Certificate } from 'node:crypto'
import { byteOrderMark, errorText, fileText } from '@odradek/base'
import type { AdminSettings } from '@odradek/config'
import { decryptedKey, type KeyStore, readKeyStore, storeInvalid, toPem } from '@odradek/security'
import type { Network, TlsListenerOptions, TlsOptions } from '@odradek/world'

export type TlsSettings = Pick<
  AdminSettings,
  | 'ssl.cipher.suites'
  | 'ssl.enabled.protocols'
  | 'ssl.endpoint.identification.algorithm'
  | 'ssl.key.password'
  | 'ssl.keystore.certificate.chain'
  | 'ssl.keystore.key'
  | 'ssl.keystore.location'
  | 'ssl.keystore.password'
  | 'ssl.keystore.type'
  | 'ssl.truststore.certificates'
  | 'ssl.truststore.location'
  | 'ssl.truststore.password'
  | 'ssl.truststore.type'
>

type ReadFile = (path: string) => Promise<Buffer>
type Version = 'TLSv1.2' | 'TLSv1.3'

/** Options that select among a store's keys, and that determine how errors refer to the settings. */
export interface KeyUse {
  /** Default: client. */
  readonly side?: keyof typeof PURPOSES | undefined
  readonly clock?: { now(): number }
  /** Precedes `ssl.` in the user's settings, such as `listeners.https.`. */
  readonly prefix?: string
}

/** Extended key usages. */
const PURPOSES = { server: '1.3.6.1.5.5.7.3.1', client: '1.3.6.1.5.5.7.3.2' }
const ANY_PURPOSE = '2.5.29.37.0'
const WEAK_HINT =
  '. OpenSSL requires RSA keys of 2,048 bits and signatures with SHA-256: create new certificates, or accept weak ones with ' +
  'NODE_OPTIONS=--tls-cipher-list=DEFAULT@SECLEVEL=0'
const versions: readonly string[] = ['TLSv1.2', 'TLSv1.3'] satisfies Version[]

const suiteVersion = (suite: string): Version => (/^TLS_(AES|CHACHA20)_/.test(suite) ? 'TLSv1.3' : 'TLSv1.2')

/**
 * Like `loadTls`, for repeated calls. The files are read each time, but decrypted only after a change, because the key
 * derivation of a store blocks the event loop for up to half a second. Without a change the result is the same object.
 */
export function tlsLoader(readFile: ReadFile, use?: KeyUse): (settings: TlsSettings) => Promise<TlsOptions> {
  let last: { readonly source: string; readonly options: Promise<TlsOptions> } | undefined
  return async (settings) => {
    const files = new Map<string, Buffer>()
    for (const name of ['ssl.truststore.location', 'ssl.keystore.location'] as const) {
      const path = settings[name]
      if (path !== null) files.set(path, await read((use?.prefix ?? '') + name, path, readFile))
    }
    const ofTls = Object.entries(settings).filter(([name]) => name.startsWith('ssl.'))
    const source = JSON.stringify([ofTls, Array.from(files.values(), (bytes) => hash('sha256', bytes))])
    if (last?.source !== source)
      last = { source, options: loadTls(settings, async (path) => files.get(path) as Buffer, use) }
    return await last.options
  }
}

/** Rejects with SSL_STORE_INVALID when a store is missing, unreadable or has another password. */
export async function loadTls(settings: TlsSettings, readFile: ReadFile, use: KeyUse = {}): Promise<TlsOptions> {
  const { prefix = '' } = use
  const trusted = await loadTrusted(settings, readFile, prefix)
  const own = await loadOwn(settings, readFile, use)
  const enabled = settings['ssl.enabled.protocols'].filter((name): name is Version => versions.includes(name)).sort()
  if (enabled.length === 0) throw storeInvalid(`${prefix}ssl.enabled.protocols has none of ${versions.join(', ')}`)
  const suites = settings['ssl.cipher.suites']
  // OpenSSL would offer its default suites for a version that has none in the list.
  const usable = enabled.filter(
    (version) => suites.length === 0 || suites.some((suite) => suiteVersion(suite) === version)
  )
  if (usable.length === 0) throw storeInvalid(`${prefix}ssl.cipher.suites has no suite for ${enabled.join(' or ')}`)
  return {
    ...(trusted === undefined ? {} : { ca: trusted }),
    ...own,
    ...(suites.length === 0 ? {} : { ciphers: suites.map(openSslName).join(':') }),
    minVersion: usable[0],
    maxVersion: usable.at(-1),
    checksHostName: settings['ssl.endpoint.identification.algorithm'].trim() !== ''
  }
}

/** Rejects with SSL_STORE_INVALID when no handshake could succeed. `owner` names the listener in the message. */
export async function checkListenerTls(network: Network, options: TlsListenerOptions, owner: string): Promise<void> {
  try {
    const key = createPrivateKey(String(options.key))
    if (!new X509Certificate(String(options.cert)).checkPrivateKey(key))
      throw new Error('the private key does not belong to the first certificate')
    if (key.asymmetricKeyType === 'dsa')
      throw new Error('its key is a DSA key, the default of old versions of keytool: create one with -keyalg RSA or EC')
    await network.checkTls?.(options)
  } catch (error) {
    const { message } = error as Error
    // Foreign text: OpenSSL's errors for weak keys and digests.
    const hint = /too (small|weak)/.test(message) ? WEAK_HINT : ''
    throw storeInvalid(`The key store or the cipher suites of ${owner} cannot be used: ${message}${hint}`, error)
  }
}

/** undefined for the certificate authorities of the runtime. */
async function loadTrusted(settings: TlsSettings, readFile: ReadFile, prefix: string): Promise<string[] | undefined> {
  const inline = settings['ssl.truststore.certificates']
  const location = settings['ssl.truststore.location']
  if (inline !== null) {
    if (location !== null)
      throw storeInvalid(
        `${prefix}ssl.truststore.certificates and ${prefix}ssl.truststore.location are both given: give one`
      )
    requireType(settings, { prefix, store: 'ssl.truststore', wanted: 'PEM' })
    return readCertificates(inline, `${prefix}ssl.truststore.certificates`)
  }
  if (location === null) return undefined
  const bytes = await read(`${prefix}ssl.truststore.location`, location, readFile)
  const type = requireType(settings, { prefix, store: 'ssl.truststore' })
  if (type === 'PEM') return readCertificates(pemText(bytes, location), location)
  const password = settings['ssl.truststore.password'] ?? undefined
  const { trusted } = readStore(bytes, { path: location, prefix }, password, undefined)
  if (trusted.length === 0) throw storeInvalid(`${location} holds no certificate`)
  return trusted.map(toPem)
}

async function loadOwn(
  settings: TlsSettings,
  readFile: ReadFile,
  use: KeyUse
): Promise<Pick<TlsOptions, 'cert' | 'key' | 'passphrase'>> {
  const { prefix = '' } = use
  const inlineKey = settings['ssl.keystore.key']
  const chain = settings['ssl.keystore.certificate.chain']
  const location = settings['ssl.keystore.location']
  const keyPassword = settings['ssl.key.password'] ?? undefined
  if (inlineKey !== null || chain !== null) {
    if (inlineKey === null || chain === null)
      throw storeInvalid(`${prefix}ssl.keystore.key and ${prefix}ssl.keystore.certificate.chain must be set together`)
    if (location !== null)
      throw storeInvalid(`${prefix}ssl.keystore.key and ${prefix}ssl.keystore.location are both given: give one`)
    requireType(settings, { prefix, store: 'ssl.keystore', wanted: 'PEM' })
    return pemPair(inlineKey, chain, keyPassword, { where: `${prefix}ssl.keystore.key`, prefix })
  }
  if (location === null) return {}
  const bytes = await read(`${prefix}ssl.keystore.location`, location, readFile)
  if (requireType(settings, { prefix, store: 'ssl.keystore' }) === 'PEM') {
    const text = pemText(bytes, location)
    return pemPair(text, text, keyPassword, { where: location, prefix })
  }
  const password = settings['ssl.keystore.password'] ?? undefined
  if (password === undefined) throw storeInvalid(`${prefix}ssl.keystore.password is missing`)
  const { keyEntries } = readStore(bytes, { path: location, prefix }, password, keyPassword ?? password)
  const entry = keyEntries.toSorted((a, b) => rankKey(a, use) - rankKey(b, use)).at(0)
  if (entry === undefined) throw storeInvalid(`${location} holds no private key with its certificate`)
  return { cert: entry.chain.map(toPem).join(''), key: entry.key.export({ format: 'pem', type: 'pkcs8' }) }
}

/**
 * Ranks a key, with 0 as the best. As in Java, an expired certificate is preferred over a certificate for the other
 * side, and a DSA key comes last.
 */
function rankKey({ key, chain }: KeyStore['keyEntries'][number], { side = 'client', clock }: KeyUse): number {
  if (key.asymmetricKeyType === 'dsa') return 3
  const { keyUsage, validFrom, validTo } = new X509Certificate(chain[0])
  if (keyUsage?.some((purpose) => purpose === PURPOSES[side] || purpose === ANY_PURPOSE) === false) return 2
  return clock !== undefined && (clock.now() < Date.parse(validFrom) || clock.now() > Date.parse(validTo)) ? 1 : 0
}

function requireType(
  settings: TlsSettings,
  { prefix, store, wanted }: { prefix: string; store: 'ssl.truststore' | 'ssl.keystore'; wanted?: 'PEM' }
): string {
  const type = settings[`${store}.type`].toUpperCase()
  if (!['PEM', 'PKCS12', 'JKS', 'JCEKS'].includes(type))
    throw storeInvalid(`${prefix}${store}.type=${type} is not supported: use PEM, PKCS12, JKS or JCEKS`)
  if (wanted !== undefined && type !== wanted)
    throw storeInvalid(`Certificates in a setting are PEM: set ${prefix}${store}.type=PEM`)
  if (type === 'PEM' && settings[`${store}.password`] !== null)
    throw storeInvalid(
      `${prefix}${store}.password has no effect with PEM: set ${prefix}ssl.key.password for a private key`
    )
  return type
}

/** PEM blocks are ASCII, and the comments between them can have any encoding. */
const pemText = (bytes: Buffer, path: string): string => fileText(bytes, path, { fatal: false })

function readCertificates(text: string, where: string): string[] {
  const found = withLines(text).match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g)
  if (found !== null) return found.map(inLines)
  const hint = text.startsWith('0')
    ? `: it is binary (DER); openssl x509 -inform der -in ${where} converts it to PEM`
    : ''
  throw storeInvalid(`${where} holds no certificate in PEM${hint}`)
}

function pemPair(
  keyText: string,
  chainText: string,
  passphrase: string | undefined,
  { where, prefix }: { where: string; prefix: string }
): { cert: string; key: string } {
  const [pem] =
    withLines(keyText).match(/-----BEGIN ([A-Z ]*)PRIVATE KEY-----[\s\S]+?-----END \1PRIVATE KEY-----/) ?? []
  if (pem === undefined) throw storeInvalid(`${where} holds no private key in PEM`)
  try {
    const key = pemKey(inLines(pem), passphrase).export({ format: 'pem', type: 'pkcs8' }) as string
    return { cert: readCertificates(chainText, where).join('\n'), key }
  } catch (error) {
    if ((error as { code?: unknown }).code === 'SSL_STORE_INVALID') throw error
    throw storeInvalid(`The private key in ${where} cannot be read: is ${prefix}ssl.key.password right?`, error)
  }
}

function pemKey(pem: string, passphrase: string | undefined): KeyObject {
  if (!pem.startsWith('-----BEGIN ENCRYPTED ')) return createPrivateKey({ key: pem, passphrase })
  return decryptedKey(Buffer.from(pem.replace(/-----[^-]+-----/g, ''), 'base64'), passphrase ?? '')
}

/** Environment variables and .env files often contain `\n` for line breaks, or spaces. */
const withLines = (text: string): string => text.replace(/\\r|\\n/g, '\n')

function inLines(pem: string): string {
  const [, begin, body, end] = /^(-----BEGIN [^-]+-----)([^-:]+)(-----END [^-]+-----)$/.exec(pem) ?? []
  return body === undefined ? pem : [begin, ...(body.replace(/\s+/g, '').match(/.{1,64}/g) ?? []), end].join('\n')
}

async function read(setting: string, path: string, readFile: ReadFile): Promise<Buffer> {
  try {
    return await readFile(path)
  } catch (error) {
    throw storeInvalid(`${setting}: ${errorText(error)}`, error)
  }
}

function readStore(
  bytes: Buffer,
  { path, prefix }: { path: string; prefix: string },
  password: string | undefined,
  keyPassword: string | undefined
): KeyStore {
  try {
    return readKeyStore(bytes, password, keyPassword)
  } catch (error) {
    if (new TextDecoder(byteOrderMark(bytes)?.encoding).decode(bytes).includes('-----BEGIN '))
      throw storeInvalid(
        `${path} is PEM: set ${prefix}ssl.truststore.type or ${prefix}ssl.keystore.type, whichever it is for, to PEM`,
        error
      )
    const isSaid = (error as { code?: unknown }).code === 'SSL_STORE_INVALID'
    const reason = isSaid ? (error as Error).message : 'is it a PKCS #12 or JKS file, and its password right?'
    throw storeInvalid(`The key store ${path} cannot be read: ${reason}`, error)
  }
}

/**
 * TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 → ECDHE-RSA-AES128-GCM-SHA256, the name that node:tls expects. Names of TLS 1.3
 * are the same in both.
 */
function openSslName(name: string): string {
  const [, exchange, cipher] = /^TLS_(.+)_WITH_(.+)$/.exec(name) ?? []
  if (cipher === undefined) return name
  const short = cipher
    .replace(/^AES_(\d+)/, 'AES$1')
    .replace('_CBC', '')
    .replace('CHACHA20_POLY1305_SHA256', 'CHACHA20-POLY1305')
  return `${exchange === 'RSA' ? '' : `${exchange}-`}${short}`.replaceAll('_', '-')
}
