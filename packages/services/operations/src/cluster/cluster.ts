// The overview of the cluster: its brokers, and its current problems with advice.

import { errorText, formatAddress } from '@odradek/base'
import type { Node, QuorumInfo } from '@odradek/client'
import { BRIEFLY } from '../briefly.ts'
import { unreachableBrokerFindings, unreachableBrokers } from '../checkup/brokers.ts'
import { counted, createFinding, type Finding } from '../checkup/finding.ts'
import { majorityFindings } from '../checkup/majority.ts'
import { voterFindings } from '../checkup/quorum.ts'
import { Refusal } from '../refusal.ts'
import { readClusterMetric } from './broker-metrics.ts'
import type { Summary, SummaryQuery } from './catalog.ts'
import type { Clients } from './clients.ts'
import { firstCause } from './groups.ts'
import { type Setting, toSettings } from './settings.ts'
import { findOverdue, listOpenTransactions } from './transactions.ts'
import { findTopicGap } from './whole-lists.ts'

export interface BrokerRow {
  readonly id: number
  readonly address: string
  readonly rack: string | null
  readonly isController: boolean
  /** True when the broker accepts no connection. */
  readonly isSilent: boolean
  readonly leaders: number
  readonly replicas: number
}

export interface ClusterView {
  readonly clusterId: string
  readonly brokers: readonly BrokerRow[]
  /** Brokers that have replicas but are not listed by the cluster. */
  readonly down: readonly Pick<BrokerRow, 'id' | 'replicas'>[]
  readonly topics: number
  /** How many of `topics` are Kafka's internal topics. */
  readonly internalTopics: number
  readonly partitions: number
  readonly listedAtMs: number | undefined
  /** True if the counts come from an outdated listing. `down` and `problems` then do not use that listing. */
  readonly isOutdated: boolean | undefined
  /** Why topics may be missing from the counts and problems. */
  readonly hiddenTopics: string | undefined
  /** Why `problems` may lack long transactions. Not set while a broker is unreachable, which is a problem itself. */
  readonly uncheckedTransactions?: string | undefined
  readonly quorum: QuorumInfo | undefined
  readonly groups: number | undefined
  /** The problems that are visible without further requests; a checkup finds more. */
  readonly problems: readonly Finding[]
}

const LONG_TRANSACTION_MS = 15 * 60_000
const UNLISTED_GROUPS: Finding = {
  check: 'groups-unlisted',
  severity: 'warning',
  what: 'The groups cannot be listed',
  advice: 'A broker is not responding, or is still loading its groups after startup. Reload this page in a moment.',
  examples: []
}

/**
 * Omits any part that the cluster rejects or is slow to return, because the overview matters most during an incident.
 */
export async function readCluster(clients: Clients, options: SummaryQuery): Promise<ClusterView> {
  const { admin } = clients
  const cluster = await admin.describeCluster()
  const unreachable = await unreachableBrokers(clients, cluster.nodes)
  const isWhole = unreachable.length === 0
  const reachable = cluster.nodes.filter(({ id }) => !unreachable.includes(id))
  const lostMajority = await majorityFindings(
    clients,
    reachable.map(({ id }) => id)
  )
  const [summary, quorum, groups, transactions = []] = await Promise.all([
    clusterCounts(clients, reachable.at(0)?.id, options),
    lostMajority.length === 0 ? readQuorum(clients, isWhole ? undefined : reachable.at(0)) : undefined,
    isWhole ? admin.listGroups(BRIEFLY).catch(() => undefined) : undefined,
    isWhole ? findLongTransactions(clients).catch((error) => errorText(firstCause(error))) : undefined
  ])
  const { isOutdated, replicas: holders, problems } = summary
  return {
    clusterId: cluster.clusterId,
    brokers: cluster.nodes.map(({ id, host, port, rack }) => ({
      id,
      address: `${host}:${port}`,
      rack: rack ?? null,
      // In KRaft mode, DescribeCluster reports an arbitrary broker as the controller.
      isController: id === (quorum?.leaderId ?? cluster.controller?.id),
      isSilent: unreachable.includes(id),
      leaders: summary.leaders.get(id) ?? 0,
      replicas: summary.replicas.get(id) ?? 0
    })),
    down: Array.from(isOutdated ? [] : holders, ([id, replicas]) => ({ id, replicas })).filter(
      (one) => !cluster.nodes.some(({ id }) => id === one.id)
    ),
    quorum,
    topics: summary.topics,
    internalTopics: summary.internalTopics,
    partitions: summary.partitions,
    listedAtMs: summary.listedAtMs,
    isOutdated,
    hiddenTopics: isWhole ? await describeHiddenTopics(clients, summary.topics) : undefined,
    groups: groups?.length,
    ...(typeof transactions === 'string' && { uncheckedTransactions: transactions }),
    problems: [
      ...lostMajority,
      ...unreachableBrokerFindings(unreachable, cluster.nodes),
      ...(isOutdated ? [] : problems),
      ...(quorum === undefined ? [] : voterFindings(quorum)),
      ...(isWhole && groups === undefined ? [UNLISTED_GROUPS] : []),
      ...(typeof transactions === 'string' ? [] : longTransactions(transactions))
    ]
  }
}

/**
 * Without a leader, the request blocks its connection for a minute. While brokers are missing, it therefore goes to
 * `through` on a connection of its own.
 */
async function readQuorum(clients: Clients, through: Node | undefined): Promise<QuorumInfo | undefined> {
  await using own = through && clients.openAdmin(formatAddress(through))
  return await (own ?? clients.admin).describeMetadataQuorum(BRIEFLY).catch(() => undefined)
}

/** Compares the counts first, so that a large cluster is not listed for a user who sees all of it. */
async function describeHiddenTopics({ admin, catalog }: Clients, visibleCount: number): Promise<string | undefined> {
  const existing = await admin.listConfigResources(['TOPIC'], BRIEFLY).catch(() => undefined)
  if (existing?.length === visibleCount) return undefined

  try {
    const { topics } = await catalog.read({ isFresh: false, mayBeOutdated: true })
    const gap = await findTopicGap(
      admin,
      topics.map(({ name }) => name)
    )
    // The page must not reveal topics that the user is not authorized to see.
    return gap?.hidden.length
      ? 'Other topics are hidden from this user, who lacks the Describe permission on them'
      : gap?.why
  } catch {
    return 'The cluster did not report whether it has other topics'
  }
}

type Counts = Omit<Summary, 'topics'> & Pick<ClusterView, 'topics' | 'internalTopics'>

interface Overview extends Pick<Counts, 'topics' | 'internalTopics' | 'partitions'> {
  readonly leaders: readonly (readonly [broker: number, count: number])[]
  readonly replicas: Overview['leaders']
  /** True when every partition has its leader and all its replicas. */
  readonly isHealthy: boolean
}

/**
 * An Odradek broker counts its partitions much faster than a client can list them. The listing is needed only to
 * identify unhealthy partitions.
 */
async function clusterCounts(
  { admin, catalog }: Clients,
  broker: number | undefined,
  options: SummaryQuery
): Promise<Counts> {
  const byBroker = await readClusterMetric<Overview>(admin, broker === undefined ? [] : [broker], 'overview')
  const [overview] = byBroker.values()
  if (overview?.isHealthy)
    return { ...overview, leaders: new Map(overview.leaders), replicas: new Map(overview.replicas), problems: [] }
  const kept = await catalog.read(options)
  // A cached listing must not report a healthy cluster when the broker reports a problem.
  const isWrong = overview !== undefined && kept.listedAtMs !== undefined && kept.problems.length === 0
  const { topics, ...summary } = isWrong ? await catalog.read({ isFresh: true }) : kept
  return {
    ...summary,
    topics: topics.length,
    internalTopics: topics.filter(({ name }) => name.startsWith('__')).length
  }
}

export interface LogDirectory {
  readonly path: string
  readonly error: string | undefined
  readonly replicas: number
  readonly bytes: number
  readonly usableBytes: number | undefined
  readonly totalBytes: number | undefined
}

export interface BrokerView {
  readonly id: number
  readonly address: string
  readonly directories: readonly LogDirectory[]
  readonly configs: readonly Setting[]
}

export async function readBroker({ admin }: Clients, name: string): Promise<BrokerView> {
  const node = (await admin.describeCluster()).nodes.find(({ id }) => String(id) === name)
  if (node === undefined) throw new Refusal('NOT_FOUND', `There is no running broker ${name}`)
  const [directories, described] = await Promise.all([
    admin.describeLogDirs([node.id]),
    admin.describeConfigs([{ type: 'BROKER', name }], { includeDocumentation: true })
  ])
  return {
    id: node.id,
    address: `${node.host}:${node.port}`,
    directories: (directories.get(name) ?? []).map(({ path, error, replicas, usableBytes, totalBytes }) => {
      const bytes = replicas.values().reduce((sum, { size }) => sum + size, 0)
      return { path, error: error?.message, replicas: replicas.size, bytes, usableBytes, totalBytes }
    }),
    configs: toSettings(described.get(`BROKER:${name}`)?.entries.values() ?? [])
  }
}

/** A transaction within its timeout is not a problem, however long that is. */
async function findLongTransactions(clients: Clients): Promise<string[]> {
  const { described } = await listOpenTransactions(clients.admin, { durationMs: LONG_TRANSACTION_MS, ...BRIEFLY })
  return await findOverdue(clients, described, BRIEFLY)
}

function longTransactions(transactions: readonly string[]): Finding[] {
  return createFinding('transactions-long', 'warning', transactions, () => ({
    what: `${counted(transactions.length, 'transaction has', 'transactions have')} been open for more than 15 minutes: read_committed consumers are blocked`,
    advice: 'Open the Transactions page to see its partitions or to abort it.'
  }))
}
