// Tells fenced brokers that are running from those that are down, because only the latter may need a replacement.
import { formatAddress } from '@odradek/base'
import type { Node, QuorumInfo } from '@odradek/client'
import { sleep } from '@odradek/world'
import { readClusterMetric } from '../cluster/broker-metrics.ts'
import type { Clients } from '../cluster/clients.ts'
import { counted, createFinding, EXAMPLES_MAX, type Finding, listed } from './finding.ts'
import { timeOfLeader } from './quorum.ts'

export interface RunningBroker {
  readonly id: number
  /** The brokers that it cannot connect to; empty if it did not report any. */
  readonly unreachable: readonly number[]
}

/** A running node fetches the metadata log at least twice a second. */
const FETCH_MS = 750

/** A process that has just exited has fetched recently too, so only a later fetch counts. */
export async function findRunningBrokers(clients: Clients, fenced: readonly Node[]): Promise<RunningBroker[]> {
  if (fenced.length === 0) return []
  // The check of the quorum reports why it cannot be described.
  const describe = () => clients.admin.describeMetadataQuorum().catch(() => undefined)
  const before = await describe()
  const startMs = before && timeOfLeader(before)
  if (startMs === undefined || !fenced.some(({ id }) => hasFetched(before, id, startMs - 4 * FETCH_MS))) return []

  await sleep(clients.world, 2 * FETCH_MS)
  const after = await describe()
  const running = fenced.filter(({ id }) => hasFetched(after, id, startMs + FETCH_MS))
  return Promise.all(running.map(async (node) => ({ id: node.id, unreachable: await readLinks(clients, node) })))
}

function hasFetched(quorum: QuorumInfo | undefined, id: number, sinceMs: number): boolean {
  return [...(quorum?.voters ?? []), ...(quorum?.observers ?? [])].some(
    ({ replicaId, lastFetchTimestamp = 0 }) => replicaId === id && lastFetchTimestamp >= sinceMs
  )
}

/** Only its own metadata lists a fenced broker, so the request needs a client of its own. */
async function readLinks(clients: Clients, node: Node): Promise<readonly number[]> {
  await using admin = clients.openAdmin(formatAddress(node))
  const reports = await readClusterMetric<Pick<RunningBroker, 'unreachable'>>(admin, [node.id], 'links')
  return reports.get(node.id)?.unreachable ?? []
}

export function runningBrokerFindings(brokers: readonly RunningBroker[]): Finding[] {
  const ids = brokers.map(({ id }) => String(id))
  const links = brokers
    .filter(({ unreachable }) => unreachable.length > 0)
    .map(({ id, unreachable }) => `broker ${id} cannot connect to broker ${listed(unreachable)}`)
  const reason = links.length === 0 ? '' : `: ${links.slice(0, EXAMPLES_MAX).join('; ')}`

  const advice: string[] = []
  if (links.length > 0) advice.push('Repair the network or the firewall between these brokers.')
  if (links.length < brokers.length) {
    advice.push(
      "A broker is fenced while it starts, while its disks are full or hang, or while it cannot connect to other brokers. Its log and 'odradek cluster events' have the reason."
    )
  }
  return createFinding('brokers-fenced', 'warning', ids, () => ({
    what: `${counted(ids.length, 'broker is', 'brokers are')} running but fenced${reason}`,
    advice: `${advice.join(' ')} A fenced broker returns by itself when the cause is gone.`
  }))
}
