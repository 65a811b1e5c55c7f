// Reports a node's console, schema registry or HTTP service that is less protected than the cluster's client listeners.
import type { Admin } from '@odradek/client'
import { ClusterMetric, type ExtraLogins, type OpenService } from '@odradek/protocol'
import { readClusterMetric } from '../cluster/broker-metrics.ts'
import type { Clients } from '../cluster/clients.ts'
import { createFinding, EXAMPLES_MAX, type Finding, type Notice } from './finding.ts'
import { type OnUnchecked, reportBrokerFailures } from './unchecked.ts'

const CHANGES: readonly string[] = ['ALL', 'WRITE', 'CREATE', 'DELETE', 'ALTER', 'ALTER_CONFIGS']
const ADVICE =
  'Set odradek.services.listener.names to a listener that requires credentials, remove odradek.http.allow.anonymous ' +
  'and odradek.http.bootstrap.servers, and restart the node. Or use ACLs to give these callers only read access.'

export async function openServiceFindings(
  { admin }: Pick<Clients, 'admin'>,
  reachable: readonly number[],
  onUnchecked: OnUnchecked
): Promise<Finding[]> {
  const options = reportBrokerFailures(onUnchecked)
  const reports = await readClusterMetric<OpenService[]>(admin, reachable, ClusterMetric.SERVICES, options)
  const open = [...reports].flatMap(([brokerId, services = []]) => services.map((one) => ({ ...one, brokerId })))

  const writers = open.some(({ principal }) => principal !== undefined) ? await findWriters(admin) : new Set<string>()
  const examples = open
    .filter(({ principal }) => principal === undefined || writers.has(principal) || writers.has('User:*'))
    .map(({ name, brokerId }) => `service ${name} of broker ${brokerId}`)

  return createFinding('service-without-login', 'warning', examples, () => ({
    what: 'Callers without credentials can make changes through a service, although the client listeners at its address require credentials',
    advice: ADVICE
  }))
}

/** A notice, because these callers have valid credentials, which earlier releases accepted by design. */
export async function extraLoginNotices({ admin }: Clients, reachable: readonly number[]): Promise<Notice[]> {
  // `openServiceFindings` reports a broker that does not respond.
  const reports = await readClusterMetric<ExtraLogins[]>(admin, reachable, ClusterMetric.SERVICE_LOGINS)
  const examples = [...reports].flatMap(([brokerId, services = []]) =>
    services.map(({ name, logins }) => `service ${name} of broker ${brokerId} accepts ${logins.join(' and ')}`)
  )
  if (examples.length === 0) return []
  return [
    {
      check: 'service-extra-logins',
      what: 'A service accepts credentials that no listener at its address accepts',
      advice:
        'Set odradek.services.listener.names to the listeners whose users the services should accept, and restart the node.',
      examples: examples.slice(0, EXAMPLES_MAX)
    }
  ]
}

async function findWriters(admin: Admin): Promise<Set<string>> {
  const acls = await admin.describeAcls({ permission: 'ALLOW' })
  return new Set(acls.filter(({ operation }) => CHANGES.includes(operation)).map(({ principal }) => principal))
}
