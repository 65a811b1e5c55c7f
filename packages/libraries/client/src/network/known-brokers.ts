// The brokers that the open clients of one `Kafka` object know, for a client whose bootstrap addresses do not respond.
//
// Only clients with the same bootstrap addresses share brokers, because other addresses may belong to another cluster
// or listener. The addresses stand for the cluster that a client has most recently found through them. After they
// have moved to another cluster, the clients that stay on the previous one therefore contribute nothing.
import { formatAddress } from '@odradek/base'
import type { Endpoint } from './bootstrap.ts'
import type { ClusterMetadata } from './metadata.ts'

/** Returns a client's current metadata. It also identifies that client. */
type Client = () => Pick<ClusterMetadata, 'clusterId' | 'nodes'>

export class KnownBrokers {
  readonly #groups = new Map<string, { clusterId: string | null; readonly clients: Set<Client> }>()

  /** Call this when a client has found its first cluster, or a different one. */
  add(client: Client, bootstrap: readonly Endpoint[]): void {
    this.remove(client)
    const key = groupKey(bootstrap)
    const clients = this.#groups.get(key)?.clients ?? new Set()
    this.#groups.set(key, { clusterId: client().clusterId, clients: clients.add(client) })
  }

  remove(client: Client): void {
    for (const [key, { clients }] of this.#groups) {
      if (clients.delete(client) && clients.size === 0) this.#groups.delete(key)
    }
  }

  /** Undefined if no client has reached these addresses, or if their cluster has no id that could be checked. */
  find(bootstrap: readonly Endpoint[]): { clusterId: string; brokers: Endpoint[] } | undefined {
    const group = this.#groups.get(groupKey(bootstrap))
    if (!group?.clusterId) return undefined

    const brokers = new Map<string, Endpoint>()
    for (const client of group.clients) {
      const { clusterId, nodes } = client()
      if (clusterId !== group.clusterId) continue
      for (const { host, port } of nodes.values()) brokers.set(formatAddress({ host, port }), { host, port })
    }
    return { clusterId: group.clusterId, brokers: [...brokers.values()] }
  }
}

const byOwner = new WeakMap<object, KnownBrokers>()

export function findKnownBrokers(owner: object): KnownBrokers {
  return byOwner.getOrInsertComputed(owner, () => new KnownBrokers())
}

/** Lets all `Kafka` objects of one owner share their brokers. Call it before `kafka` creates a client. */
export function shareKnownBrokers(kafka: object, { owner }: { readonly owner: object }): void {
  byOwner.set(kafka, findKnownBrokers(owner))
}

function groupKey(bootstrap: readonly Endpoint[]): string {
  return bootstrap.map(formatAddress).sort().join()
}
