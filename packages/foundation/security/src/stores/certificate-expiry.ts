// When the certificates in a server's chain expire. Handshakes fail as soon as any of them has expired.
import { X509Certificate } from 'node:crypto'
import { distinguishedName } from '../distinguished-name.ts'

export interface CertificateExpiry {
  readonly subject: string
  readonly isAuthority: boolean
  readonly expiresAtMs: number
  readonly warnAtMs: number
}

const DAY_MS = 86_400_000
const WARNING_MS = 14 * DAY_MS
/** Replacing a certificate authority takes longer, because it involves every client. */
const AUTHORITY_WARNING_MS = 30 * DAY_MS

/**
 * Follows the issuers of the first certificate in `chainPem`, and ignores unrelated trusted certificates. Returns the
 * earliest expiry first. In a tie the issuer comes first, because reissuing the other certificate would not help.
 */
export function chainExpiries(chainPem: string, trustedPems: readonly string[]): CertificateExpiry[] {
  const presented = parseCertificates(chainPem)
  const trusted = trustedPems.flatMap(parseCertificates)

  const path = new Set(presented.slice(0, 1))
  for (const certificate of path) {
    if (isIssuedBy(certificate, certificate)) break
    const issuer = findIssuer(certificate, trusted) ?? findIssuer(certificate, presented)
    if (issuer !== undefined) path.add(issuer)
  }
  return Array.from(path, (certificate, index) => describeExpiry(certificate, index > 0))
    .reverse()
    .sort((a, b) => a.expiresAtMs - b.expiresAtMs)
}

/** Skips malformed entries, which Node also ignores in a trust store. */
function parseCertificates(pem: string): X509Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []
  return blocks.flatMap((block) => {
    try {
      return [new X509Certificate(block)]
    } catch {
      return []
    }
  })
}

const isIssuedBy = (certificate: X509Certificate, issuer: X509Certificate): boolean =>
  certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey)

/** Prefers a renewed issuer to its predecessor. */
function findIssuer(certificate: X509Certificate, candidates: readonly X509Certificate[]): X509Certificate | undefined {
  return candidates
    .filter((candidate) => isIssuedBy(certificate, candidate))
    .sort((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo))[0]
}

function describeExpiry({ raw, validFrom, validTo }: X509Certificate, isAuthority: boolean): CertificateExpiry {
  const expiresAtMs = Date.parse(validTo)
  // A short-lived certificate is always close to its expiry, so only the last tenth of its lifetime counts.
  const warningMs = Math.min(
    isAuthority ? AUTHORITY_WARNING_MS : WARNING_MS,
    (expiresAtMs - Date.parse(validFrom)) / 10
  )
  return { subject: distinguishedName(raw), isAuthority, expiresAtMs, warnAtMs: expiresAtMs - warningMs }
}
