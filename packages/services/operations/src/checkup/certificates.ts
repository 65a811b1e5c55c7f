// Reports certificates in the chains of the brokers' listeners that have expired or will expire soon.
import { ClusterMetric, type ExpiringCertificate } from '@odradek/protocol'
import { readClusterMetric } from '../cluster/broker-metrics.ts'
import type { Clients } from '../cluster/clients.ts'
import { createFinding, type Finding } from './finding.ts'
import { type OnUnchecked, reportBrokerFailures } from './unchecked.ts'

const AUTHORITY_ADVICE =
  'Trust a new certificate authority on all nodes and clients, reissue the certificates, and then remove the old one. ' +
  'For --secure and odradek certs, see odradek certs rotate --help.'
const CERTIFICATE_ADVICE = 'Replace the key store. Brokers reload it within a minute.'

export async function certificateFindings(
  { admin, world }: Clients,
  reachable: readonly number[],
  onUnchecked: OnUnchecked
): Promise<Finding[]> {
  const options = reportBrokerFailures(onUnchecked)
  const reports = await readClusterMetric<ExpiringCertificate[]>(admin, reachable, ClusterMetric.CERTIFICATES, options)
  const expiring = [...reports]
    .flatMap(([brokerId, certificates = []]) => certificates.map((certificate) => ({ ...certificate, brokerId })))
    .sort((a, b) => a.expiresAtMs - b.expiresAtMs || a.brokerId - b.brokerId)

  return [...Map.groupBy(expiring, ({ subject }) => subject).values()].flatMap((uses) => {
    const [{ subject, isAuthority, expiresAtMs }] = uses
    const hasExpired = expiresAtMs < world.clock.now()
    const listeners = uses.map(({ brokerId, listener }) => `listener ${listener} of broker ${brokerId}`)
    return createFinding('certificate-expiry', hasExpired ? 'error' : 'warning', listeners, () => ({
      what: `The certificate ${isAuthority ? 'authority ' : ''}${subject} ${hasExpired ? 'expired' : 'expires'} on ${new Date(expiresAtMs).toISOString()}`,
      advice: isAuthority ? AUTHORITY_ADVICE : CERTIFICATE_ADVICE
    }))
  })
}
