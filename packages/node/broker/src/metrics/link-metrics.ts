// The active brokers that this broker cannot connect to. Replication watches its own links (lifecycle/link-watch.ts).
// Transactions also need links between brokers that share no partition, so a scrape probes each broker that has left
// such a request unanswered. A healthy cluster gets no probes.
import { isActive, probePort } from '@odradek/metadata'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { type Family, labelled } from '../instruments/prometheus-text.ts'
import type { Isolation } from '../lifecycle/isolation.ts'
import type { Transactions } from '../transactions/transactions.ts'

interface Sources extends ClusterView {
  readonly isolation: Isolation | undefined
  readonly transactions: Transactions
}

export async function collectBrokenLinks(broker: Sources): Promise<Family> {
  const { world, image, config, isolation, transactions } = broker
  const unreachable = new Set(isolation?.links.unreachable)
  const suspects = transactions.markers.unanswered.union(transactions.verification.unanswered).difference(unreachable)
  const probe = async (id: number): Promise<void> => {
    const peer = image.brokers.get(id)
    const endpoint = isActive(peer) ? peer?.listeners.get(config.interBrokerListenerName) : undefined
    if (endpoint !== undefined && (await probePort(world, endpoint)) !== 'accepted') unreachable.add(id)
  }
  await Promise.all(Array.from(suspects, probe))
  const peers = Object.fromEntries(Array.from(unreachable, (id) => [id, 1]))
  return labelled('odradek_peer_unreachable', 'gauge', 'peer', peers)
}
