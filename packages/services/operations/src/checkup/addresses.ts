// Checks for advertised addresses that clients or other nodes cannot use.
import { formatAddress, isLocalOnly, isWildcard, splitAddress, withUnusableAddress } from '@odradek/base'
import type { Node } from '@odradek/client'
import type { Clients } from '../cluster/clients.ts'
import { counted, createFinding, type Finding } from './finding.ts'

interface Advertised {
  readonly node: string
  readonly host: string
  readonly port: number
}

/** Other checks report a user who may not describe the brokers or the quorum. */
export async function addressFindings(
  clients: Clients,
  brokers: readonly Node[],
  reachable: readonly number[]
): Promise<Finding[]> {
  const [forBrokers, followers] = await Promise.all([
    interBrokerAddresses(clients, brokers.length > 1 ? reachable : []),
    followerAddresses(clients).catch(() => [])
  ])
  const forClients = brokers.map(({ id, host, port }) => ({ node: `broker ${id}`, host, port }))
  // Controllers with real host names indicate a multi-machine cluster, even if all brokers advertise localhost.
  const named = followers.filter(({ host }) => !isLocalOnly(host))
  const unusable = [forClients, followers, [...forBrokers, ...named]].flatMap(withUnusableAddress)
  const examples = [...new Set(unusable.map((one) => `${one.node} at ${formatAddress(one)}`))]
  return createFinding('addresses-unusable', 'warning', examples, () => ({
    what: `${counted(examples.length, 'advertised address is', 'advertised addresses are')} not usable from other machines`,
    advice:
      'In advertised.listeners of each of these nodes, use a host name that other machines can reach, and restart the node.'
  }))
}

async function interBrokerAddresses({ admin }: Clients, ids: readonly number[]): Promise<Advertised[]> {
  const { values } = await admin.describeConfigs(ids.map((id) => ({ type: 'BROKER', name: String(id) }))).outcomes()
  return ids.flatMap((id) => {
    const setting = (name: string) => values.get(`BROKER:${id}`)?.entries.get(name)?.value
    const name = setting('inter.broker.listener.name') || setting('security.inter.broker.protocol')
    return (setting('advertised.listeners') || setting('listeners') || '')
      .split(',')
      .map((text) => text.trim().split('://'))
      .filter(([listener]) => listener.toUpperCase() === name?.toUpperCase())
      .map(([, address]) => ({ node: `broker ${id}`, ...splitAddress(address) }))
      .filter(({ host, port }) => !isWildcard(host) && port !== 0)
  })
}

/**
 * Skips the leader, which may list itself as localhost: it could not be the leader if the others could not reach it.
 */
async function followerAddresses({ admin }: Clients): Promise<Advertised[]> {
  const { nodes, leaderId } = await admin.describeMetadataQuorum()
  return nodes
    .filter(({ nodeId, listeners }) => nodeId !== leaderId && listeners.length > 0)
    .map(({ nodeId, listeners: [{ host, port }] }) => ({ node: `controller ${nodeId}`, host, port }))
}
