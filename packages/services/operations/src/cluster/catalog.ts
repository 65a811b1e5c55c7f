// A summary of all topics. Kafka's protocol lists topics only together with all their partitions, which is slow for a
// large cluster. For such a cluster, pages show a cached summary with its timestamp, and the cache is refreshed after
// the page has been sent.
import { topicPartitionKey } from '@odradek/base'
import type { PartitionInfo } from '@odradek/client'
import { BRIEFLY } from '../briefly.ts'
import { errorsFirst, type Finding } from '../checkup/finding.ts'
import { availabilityFindings, replicaFindings } from '../checkup/partitions.ts'
import type { Clients } from './clients.ts'

export interface TopicSummary {
  readonly name: string
  readonly partitions: number
  readonly replicas: number
  /** The number of partitions with missing in-sync replicas, apart from those that a reassignment adds. */
  readonly underReplicated: number
  /** Partitions without a leader. */
  readonly offline: number
}

export interface Summary {
  /** Sorted by name. */
  readonly topics: readonly TopicSummary[]
  readonly partitions: number
  /** The number of partitions that each broker leads. */
  readonly leaders: ReadonlyMap<number, number>
  readonly replicas: ReadonlyMap<number, number>
  readonly problems: readonly Finding[]
  /** Epoch milliseconds. Set only for a cached summary. */
  readonly listedAtMs?: number
  /** True if the summary is too old to judge the cluster's health. A refresh is in progress. */
  readonly isOutdated?: boolean
}

export interface SummaryQuery {
  readonly isFresh: boolean
  /** Returns a summary of any age instead of waiting for a new one. */
  readonly mayBeOutdated?: boolean
}

/** Smaller clusters are listed for every request. */
const LARGE_PARTITIONS = 5000
const AGE_MS_MAX = 5 * 60_000
const REFRESH_AGE_MS = 30_000
/** Delays the refresh until the page has been sent, because both run on one thread. */
const REFRESH_DELAY_MS = 1000

export class Catalog {
  readonly #clients: Pick<Clients, 'admin' | 'metadata' | 'world'>
  #last: (Summary & { readonly listedAtMs: number }) | undefined
  #isRefreshing = false
  #changes = 0

  constructor(clients: Pick<Clients, 'admin' | 'metadata' | 'world'>) {
    this.#clients = clients
  }

  /** Lists the cluster now. */
  async list(): Promise<{ readonly partitions: readonly PartitionInfo[]; readonly summary: Summary }> {
    const changes = this.#changes
    const listedAtMs = this.#clients.world.clock.now()
    const topics = await this.#clients.metadata.listTopics()
    const partitions = [...topics.values()].flat()
    const added = await this.#findAddedReplicas(partitions)
    // A reassignment would look like a write outage, so none is reported while the reassignments are unknown.
    const problems =
      added === undefined
        ? replicaFindings(partitions)
        : await availabilityFindings(this.#clients.admin, partitions, added, BRIEFLY)
    const summary = { ...summarize(topics, partitions, added), problems: problems.toSorted(errorsFirst) }
    // A listing that started before a change may not include it.
    if (changes === this.#changes)
      this.#last = partitions.length < LARGE_PARTITIONS ? undefined : { ...summary, listedAtMs }
    return { partitions, summary }
  }

  /** Asks the controller only if a running broker is out of sync. Without a response, added replicas count as lagging. */
  async #findAddedReplicas(partitions: readonly PartitionInfo[]): Promise<Map<string, readonly number[]> | undefined> {
    const mayBeCopied = ({ replicas, inSyncReplicas }: PartitionInfo): boolean =>
      replicas.some(({ id, host }) => host !== '' && !inSyncReplicas.some((member) => member.id === id))
    if (!partitions.some(mayBeCopied)) return new Map()

    const running = await this.#clients.admin.listPartitionReassignments(undefined, BRIEFLY).catch(() => undefined)
    return running && new Map([...running].map(([key, { addingReplicas }]) => [key, addingReplicas]))
  }

  async read({ isFresh, mayBeOutdated = false }: SummaryQuery): Promise<Summary> {
    const { clock, timers } = this.#clients.world
    const last = this.#last
    const isOutdated = last !== undefined && clock.now() - last.listedAtMs > AGE_MS_MAX
    if (isFresh || last === undefined || (isOutdated && !mayBeOutdated)) return (await this.list()).summary
    if (!this.#isRefreshing && clock.now() - last.listedAtMs > REFRESH_AGE_MS) {
      this.#isRefreshing = true
      timers.schedule(REFRESH_DELAY_MS, async () => {
        // After a failure the next page lists the cluster itself, and shows the error.
        await this.list().catch(() => this.forget())
        this.#isRefreshing = false
      })
    }
    return isOutdated ? { ...last, isOutdated } : last
  }

  /** Invalidates the cache, so that the next page reflects a topic that was just created or deleted. */
  forget(): void {
    this.#last = undefined
    this.#changes++
  }
}

function summarize(
  topics: ReadonlyMap<string, readonly PartitionInfo[]>,
  partitions: readonly PartitionInfo[],
  addedReplicas: ReadonlyMap<string, readonly number[]> | undefined
): Omit<Summary, 'problems'> {
  const [leaders, replicas] = [new Map<number, number>(), new Map<number, number>()]
  for (const { leader, replicas: nodes } of partitions) {
    if (leader !== undefined) leaders.set(leader.id, (leaders.get(leader.id) ?? 0) + 1)
    for (const { id } of nodes) replicas.set(id, (replicas.get(id) ?? 0) + 1)
  }
  const isUnderReplicated = (one: PartitionInfo): boolean => {
    if (one.inSyncReplicas.length === one.replicas.length) return false
    const added = addedReplicas?.get(topicPartitionKey(one)) ?? []
    return one.replicas.some(({ id }) => !added.includes(id) && !one.inSyncReplicas.some((member) => member.id === id))
  }
  const rows = Array.from(topics, ([name, own]) => ({
    name,
    partitions: own.length,
    replicas: own.reduce((most, one) => Math.max(most, one.replicas.length), 0),
    underReplicated: own.filter(isUnderReplicated).length,
    offline: own.filter(({ leader }) => leader === undefined).length
  }))
  rows.sort((a, b) => (a.name < b.name ? -1 : 1))
  return {
    topics: rows,
    partitions: partitions.length,
    leaders,
    replicas
  }
}
