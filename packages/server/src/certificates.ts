// Certificates for development in a folder: an authority, and the certificates that it signs. Only the owner can read
// the private keys.
import { generateKeyPairSync, randomBytes, X509Certificate } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { type MadeCertificate, makeCertificate } from '@odradek/security'
import { makePrivateFolder } from './run-server.ts'

const DAY_MS = 86_400_000
const VALID_DAYS = 825
/** Certificates that expire sooner are replaced. */
const RENEWED_DAYS = 30

export class CertificateFolder {
  readonly path: string
  readonly #authority: MadeCertificate

  /** Loads the existing certificate authority, or creates one if there is none or it has expired. */
  constructor(path: string) {
    this.path = path
    makePrivateFolder(path)
    const certificatePath = this.file('ca.pem')
    const keyPath = this.file('ca.key')
    if (existsSync(certificatePath) && existsSync(keyPath)) {
      this.#authority = { certificate: readFileSync(certificatePath, 'utf8'), key: readFileSync(keyPath, 'utf8') }
      if (Date.parse(new X509Certificate(this.#authority.certificate).validTo) > Date.now()) return
    }
    this.#authority = made({ commonName: 'Odradek development authority' })
    writeFileSync(certificatePath, this.#authority.certificate)
    writeFileSync(keyPath, this.#authority.key, { mode: 0o600 })
  }

  file(name: string): string {
    return join(this.path, name)
  }

  /**
   * `NAME.pem`: certificate and key in one file, as ssl.keystore.location expects. An existing one that is valid for
   * `hosts` is kept. Returns its path.
   */
  issue(name: string, hosts: readonly string[] = []): string {
    const path = this.file(`${name}.pem`)
    if (existsSync(path) && this.#isGood(readFileSync(path, 'utf8'), hosts)) return path
    const { certificate, key } = made({ commonName: name, hosts, issuer: this.#authority })
    writeFileSync(path, certificate + key, { mode: 0o600 })
    return path
  }

  #isGood(pem: string, hosts: readonly string[]): boolean {
    const certificate = new X509Certificate(pem)
    const isLasting = Date.parse(certificate.validTo) > Date.now() + RENEWED_DAYS * DAY_MS
    const isFor = (host: string): boolean =>
      (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined
    return (
      isLasting && certificate.verify(new X509Certificate(this.#authority.certificate).publicKey) && hosts.every(isFor)
    )
  }
}

function made(options: { commonName: string; hosts?: readonly string[]; issuer?: MadeCertificate }): MadeCertificate {
  const now = Date.now()
  return makeCertificate({
    ...options,
    keyPair: generateKeyPairSync('ec', { namedCurve: 'P-256' }),
    serial: randomBytes(16),
    // clocks of other machines may be behind
    notBeforeMs: now - DAY_MS,
    notAfterMs: now + VALID_DAYS * DAY_MS
  })
}
