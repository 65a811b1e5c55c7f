// Validates a key store or trust store that an administrator replaces while the broker runs. Clients and other brokers
// must still accept this broker after the change.
import { X509Certificate } from 'node:crypto'
import type { BrokerConfig } from '@odradek/config'
import { distinguishedName, storeInvalid } from '@odradek/security'
import type { TlsListenerOptions } from '@odradek/world'

interface Change {
  readonly before: TlsListenerOptions
  readonly after: TlsListenerOptions
  readonly wallClockMs: number
}

/** Throws SSL_STORE_INVALID. */
export function checkCertificateChange(
  config: BrokerConfig,
  listenerName: string,
  { before, after, wallClockMs }: Change
): void {
  const [[old], [next]] = [chainIn(before), chainIn(after)]
  const [oldName, nextName] = [old, next].map(({ raw }) => distinguishedName(raw))
  if (oldName.toLowerCase() !== nextName.toLowerCase() && !config.getForListener(listenerName, 'ssl.allow.dn.changes'))
    throw storeInvalid(
      `Keystore DistinguishedName does not match: ${nextName} would replace ${oldName}; ssl.allow.dn.changes allows it`
    )
  const lost = subjectAltNames(old).filter((host) => !subjectAltNames(next).includes(host))
  if (lost.length > 0 && !config.getForListener(listenerName, 'ssl.allow.san.changes'))
    throw storeInvalid(
      `Keystore SubjectAltNames do not match: the new certificate lacks ${lost.join(', ')}; ssl.allow.san.changes allows it`
    )
  if (listenerName !== config.interBrokerListenerName || !trusts(before, before)) return
  if (Date.parse(next.validTo) < wallClockMs) throw storeInvalid(`The new certificate expired on ${next.validTo}`)
  if (!trusts(before, after) || !trusts(after, before))
    throw storeInvalid(
      'Brokers with the old and the new stores would not trust each other: add the new authority to the trust store first, and remove the old one last'
    )
}

const subjectAltNames = ({ subjectAltName }: X509Certificate): string[] => subjectAltName?.split(', ') ?? []

function chainIn({ cert }: TlsListenerOptions): X509Certificate[] {
  return String(cert)
    .split(/(?=-----BEGIN )/)
    .map((pem) => new X509Certificate(pem))
}

/** Without `ca` the peer counts as trusted, because the runtime's certificate authorities cannot be checked here. */
function trusts({ ca }: TlsListenerOptions, peer: TlsListenerOptions): boolean {
  const chain = chainIn(peer)
  const isAnchor = (trusted: X509Certificate): boolean =>
    chain.some((link) => link.raw.equals(trusted.raw) || (link.checkIssued(trusted) && link.verify(trusted.publicKey)))
  return ca?.some((pem) => isAnchor(new X509Certificate(pem))) ?? true
}
