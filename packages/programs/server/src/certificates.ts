// A directory with a certificate authority (CA) and the certificates that it has issued.
//
// ca.pem lists the trusted CAs, oldest first. ca.key lists their private keys, and its first key signs. Certificates in
// ca.pem that have no key were added by the user, and are preserved. Only the owner can read private keys.
// ca.key may be kept offline until something must be signed.
import { createPrivateKey, createPublicKey, generateKeyPairSync, randomBytes, X509Certificate } from 'node:crypto'
import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { isIP } from 'node:net'
import { dirname, join } from 'node:path'
import { OdradekError } from '@odradek/base'
import { type CertificateOptions, type MadeCertificate, makeCertificate, readCommonName } from '@odradek/security'
import { type Credentials, type RotationStep, rotate } from './rotation.ts'
import { makePrivateFolder } from './run-server.ts'

const DAY_MS = 86_400_000
const VALIDITY_MS = 825 * DAY_MS
/** A certificate that expires within this period is reissued. */
const RENEWAL_MS = 30 * DAY_MS
const AUTHORITY_NAME = 'Odradek development authority'

interface FolderOptions {
  /** Other nodes use the same CA, so a missing key is an error and never replaces the CA. */
  readonly isShared?: boolean
  /** Requires ca.key only when a certificate must be issued. */
  readonly allowOfflineKey?: boolean
}

export class CertificateFolder {
  readonly path: string
  /** Changes to an existing CA that the user did not ask for. The caller must show them after its last operation. */
  readonly warnings: string[] = []
  readonly #isShared: boolean

  /** Loads the CA, or creates one. */
  constructor(path: string, { isShared = false, allowOfflineKey = false }: FolderOptions = {}) {
    this.path = path
    this.#isShared = isShared
    const isNew = !existsSync(path)
    makePrivateFolder(path)
    if (isNew) syncDirectory(dirname(path))
    if (!(allowOfflineKey && this.#isKeyOffline())) this.#prepareAuthorities()
  }

  file(name: string): string {
    return join(this.path, name)
  }

  /**
   * Returns the path of `NAME.pem`, which contains a certificate and its key, as ssl.keystore.location expects. An
   * existing certificate of the active CA is kept if it is valid for `hosts`. A certificate never outlives its CA.
   */
  issue(name: string, hosts: readonly string[] = []): string {
    const path = this.file(`${name}.pem`)
    const [existing] = this.#readBlocks(`${name}.pem`, 'CERTIFICATE')
    if (existing !== undefined && this.#isKeyOffline() && this.#isTrusted(existing, hosts)) return path

    const issuer = this.#prepareAuthorities().active
    if (existing !== undefined && isReusable(existing, issuer, hosts)) return path

    const { certificate, key } = createCertificate({ commonName: name, hosts, issuer, notAfterMs: expiryMs(issuer) })
    this.replaceFile(`${name}.pem`, certificate + key)
    return path
  }

  rotateAuthority(step: RotationStep): void {
    // With distinct names, a TLS library cannot mistake one trusted CA for the other.
    const commonName = `${AUTHORITY_NAME} ${randomBytes(4).toString('hex')}`
    const current = this.#readAuthorities()
    const next = rotate(current, step, () => createCertificate({ commonName }))
    const retired = current.accepted.filter((authority) => !next.accepted.includes(authority))
    for (const authority of retired) this.#checkUnused(authority)

    // A key without a certificate is ignored, so a crash between these writes leaves a valid state.
    this.#writeKeys([next.active, ...next.accepted, ...retired])
    const trusted = new Set(this.#readBlocks('ca.pem', 'CERTIFICATE'))
    for (const { certificate } of next.accepted) trusted.add(certificate)
    for (const { certificate } of retired) trusted.delete(certificate)
    this.replaceFile('ca.pem', [...trusted].join(''), 0o644)
    if (retired.length > 0) this.#writeKeys(next.accepted)
  }

  /** Atomic, because a running node may read the file at any time, and durable before its content is used. */
  replaceFile(name: string, content: string, mode = 0o600): void {
    const path = existsSync(this.file(name)) ? realpathSync(this.file(name)) : this.file(name)
    // A leftover file would keep its own mode.
    rmSync(`${path}.tmp`, { force: true })
    writeFileSync(`${path}.tmp`, content, { mode, flag: 'wx', flush: true })
    renameSync(`${path}.tmp`, path)
    syncDirectory(dirname(path))
  }

  #isKeyOffline(): boolean {
    return existsSync(this.file('ca.pem')) && !existsSync(this.file('ca.key'))
  }

  #isTrusted(pem: string, hosts: readonly string[]): boolean {
    const authorities = this.#readBlocks('ca.pem', 'CERTIFICATE').filter((authority) => isValid(authority, []))
    return isValid(pem, hosts) && authorities.some((certificate) => isSignedBy(pem, { certificate }))
  }

  /** Creates or extends the active CA if it cannot sign. */
  #prepareAuthorities(): Credentials<MadeCertificate> {
    if (!existsSync(this.file('ca.pem')) || (this.#isKeyOffline() && !this.#isShared)) this.#createAuthority()
    const { active } = this.#readAuthorities()
    if (expiryMs(active) <= Date.now()) this.#extendAuthority(active)
    return this.#readAuthorities()
  }

  #writeKeys(authorities: readonly MadeCertificate[]): void {
    this.replaceFile('ca.key', Array.from(new Set(authorities), ({ key }) => key).join(''))
  }

  #readBlocks(name: string, label: 'CERTIFICATE' | 'PRIVATE KEY'): string[] {
    const text = existsSync(this.file(name)) ? readFileSync(this.file(name), 'utf8') : ''
    const blocks = text.match(new RegExp(`-----BEGIN [A-Z ]*${label}-----[^-]+-----END [A-Z ]+-----`, 'g')) ?? []
    return blocks.map((block) => `${block}\n`)
  }

  #readAuthorities(): Credentials<MadeCertificate> {
    const keys = this.#readBlocks('ca.key', 'PRIVATE KEY')
    const accepted = this.#readBlocks('ca.pem', 'CERTIFICATE').flatMap((certificate) => {
      const key = keys.find((pem) => new X509Certificate(certificate).checkPrivateKey(createPrivateKey(pem)))
      return key === undefined ? [] : [{ certificate, key }]
    })
    const active = accepted.find(({ key }) => key === keys[0])
    if (active !== undefined) return { accepted, active }

    throw new OdradekError(
      'SSL_STORE_INVALID',
      `${this.file('ca.key')} is missing or does not match ca.pem, so no certificate can be issued. ` +
        'Copy both files from another node. ' +
        'To create a new certificate authority, which no other node or client trusts, delete ca.pem',
      { reason: 'AUTHORITY_KEY_MISSING', details: { path: this.file('ca.key') } }
    )
  }

  #createAuthority(): void {
    if (['ca.pem', 'ca.key', 'broker.pem'].some((name) => existsSync(this.file(name)))) {
      this.warnings.push(
        `WARNING: Created a new certificate authority, because ca.pem or ca.key was missing from ${this.path}. ` +
          'Clients need the new ca.pem, and other nodes need both files.'
      )
    }
    const authority = createCertificate({ commonName: AUTHORITY_NAME })
    this.#writeKeys([authority])
    this.replaceFile('ca.pem', authority.certificate, 0o644)
  }

  /** Keeps the name and the key, so nodes that extend the CA independently still trust each other. */
  #extendAuthority(active: MadeCertificate): void {
    const { validFrom, validTo } = new X509Certificate(active.certificate)
    const { certificate } = createCertificate({
      commonName: readCommonName(active),
      keyPair: { privateKey: createPrivateKey(active.key), publicKey: createPublicKey(active.key) },
      notBeforeMs: Date.parse(validFrom)
    })
    const trusted = this.#readBlocks('ca.pem', 'CERTIFICATE').join('')
    this.replaceFile('ca.pem', trusted.replace(active.certificate, certificate), 0o644)
    this.warnings.push(
      `WARNING: The certificate authority expired on ${validTo}, and has been extended with the same key. ` +
        `Restart any other nodes. Then copy ${this.file('ca.pem')} to the clients, and restart them.`
    )
  }

  #checkUnused(authority: MadeCertificate): void {
    const isIssued = (pem: string): boolean => !new X509Certificate(pem).ca && isSignedBy(pem, authority)
    const files = readdirSync(this.path).filter(
      (name) => name.endsWith('.pem') && this.#readBlocks(name, 'CERTIFICATE').some(isIssued)
    )
    if (files.length === 0) return

    throw new OdradekError(
      'USAGE',
      `The old certificate authority is still needed for ${files.join(', ')}. Restart each node that uses --secure, ` +
        'reissue other certificates by repeating their odradek certs command, and delete unused ones',
      { reason: 'AUTHORITY_IN_USE', details: { files } }
    )
  }
}

const expiryMs = ({ certificate }: MadeCertificate): number => Date.parse(new X509Certificate(certificate).validTo)

const isSignedBy = (pem: string, issuer: Pick<MadeCertificate, 'certificate'>): boolean =>
  new X509Certificate(pem).verify(createPublicKey(issuer.certificate))

function isReusable(pem: string, issuer: MadeCertificate, hosts: readonly string[]): boolean {
  const notAfterMs = Date.parse(new X509Certificate(pem).validTo)
  const needsRenewal = notAfterMs <= Date.now() + RENEWAL_MS || notAfterMs > expiryMs(issuer)
  return !needsRenewal && isValid(pem, hosts) && isSignedBy(pem, issuer)
}

function isValid(pem: string, hosts: readonly string[]): boolean {
  const certificate = new X509Certificate(pem)
  const isCurrent = Date.parse(certificate.validFrom) <= Date.now() && Date.now() < Date.parse(certificate.validTo)
  const covers = (host: string): boolean =>
    (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined
  return isCurrent && hosts.every(covers)
}

function createCertificate(options: Partial<CertificateOptions> & { commonName: string }): MadeCertificate {
  return makeCertificate({
    keyPair: generateKeyPairSync('ec', { namedCurve: 'P-256' }),
    serial: randomBytes(16),
    // The clocks of other machines may be behind.
    notBeforeMs: Date.now() - DAY_MS,
    notAfterMs: Date.now() + VALIDITY_MS,
    ...options
  })
}

function syncDirectory(path: string): void {
  let descriptor: number | undefined
  try {
    descriptor = openSync(path, 'r')
    fsyncSync(descriptor)
  } catch (error) {
    // Windows and some network file systems cannot sync a directory.
    const { code = '' } = error as NodeJS.ErrnoException
    if (!['EACCES', 'EBADF', 'EINVAL', 'EISDIR', 'ENOTSUP', 'EPERM'].includes(code)) throw error
  } finally {
    if (descriptor !== undefined) closeSync(descriptor)
  }
}
