// The four-letter words: plain-text commands for monitoring tools and netcat. Programs parse the responses, so their
// format matches ZooKeeper's.
import type { ClientConnection } from './client-connection.ts'
import type { DataTree } from './data-tree.ts'
import type { ZooKeeperServer } from './zookeeper-server.ts'

/** The ZooKeeper version whose protocol is implemented. Clients parse the version from this string. */
export const VERSION = '3.8.4-odradek'

type Row = readonly [string, string | number]

const hex = (value: number): string => `0x${value.toString(16)}`
const lines = (rows: readonly string[]): string => rows.map((row) => `${row}\n`).join('')

interface Totals {
  readonly received: number
  readonly sent: number
  readonly outstanding: number
  readonly averageLatencyMs: number
  readonly latencyMaxMs: number
}

function totals({ connections, past }: ZooKeeperServer): Totals {
  let { received, sent, latencySumMs, latencyMaxMs } = past
  let outstanding = 0
  for (const connection of connections) {
    received += connection.received
    sent += connection.sent
    outstanding += connection.outstanding
    latencySumMs += connection.latencySumMs
    latencyMaxMs = Math.max(latencyMaxMs, connection.latencyMaxMs)
  }
  const averageLatencyMs = sent === 0 ? 0 : Math.round((latencySumMs / sent) * 10_000) / 10_000
  return { received, sent, outstanding, averageLatencyMs, latencyMaxMs: Math.round(latencyMaxMs) }
}

/** ZooKeeper counts the root twice, because it has two names. */
const nodeCount = ({ nodes }: DataTree): number => nodes.size + 1

/** Formats like a Java double. */
const decimal = (value: number): string => (Number.isInteger(value) ? value.toFixed(1) : String(value))

function describe(server: ZooKeeperServer): string {
  const { received, sent, outstanding, averageLatencyMs, latencyMaxMs } = totals(server)
  const { tree } = server.log
  return lines([
    `Latency min/avg/max: 0/${decimal(averageLatencyMs)}/${latencyMaxMs}`,
    `Received: ${received}`,
    `Sent: ${sent}`,
    `Connections: ${server.connections.size}`,
    `Outstanding: ${outstanding}`,
    `Zxid: ${hex(tree.lastZxid)}`,
    `Mode: ${server.mode}`,
    `Node count: ${nodeCount(tree)}`
  ])
}

function describeConnection(
  { socket, address, outstanding, received, sent, isClosed }: ClientConnection,
  details: string
): string {
  const open = isClosed ? 0 : 1
  return ` /${address}:${socket.remotePort}[${open}](queued=${outstanding},recved=${received},sent=${sent}${details})`
}

function measures(server: ZooKeeperServer): readonly Row[] {
  const { received, sent, outstanding, averageLatencyMs, latencyMaxMs } = totals(server)
  const { tree } = server.log
  let ephemerals = 0
  for (const paths of tree.ephemerals.values()) ephemerals += paths.size
  return [
    ['version', VERSION],
    ['server_state', server.mode ?? 'unknown'],
    ['avg_latency', decimal(averageLatencyMs)],
    ['max_latency', latencyMaxMs],
    ['min_latency', 0],
    ['packets_received', received],
    ['packets_sent', sent],
    ['num_alive_connections', server.connections.size],
    ['outstanding_requests', outstanding],
    ['znode_count', nodeCount(tree)],
    ['watch_count', server.watches.count],
    ['ephemerals_count', ephemerals],
    ['approximate_data_size', tree.sizeInBytes],
    ['global_sessions', tree.sessions.size],
    ['uptime', Math.round(server.monotonicMs() - server.startedMs)]
  ]
}

function configuration({ settings, port, serverId }: ZooKeeperServer): readonly Row[] {
  return [
    ['clientPort', port],
    ['secureClientPort', -1],
    ['dataDir', settings.dataDir],
    ['dataLogDir', settings.dataLogDir],
    ['tickTime', settings.tickMs],
    ['maxClientCnxns', settings.connectionsPerIpMax],
    ['minSessionTimeout', settings.sessionTimeoutMinMs],
    ['maxSessionTimeout', settings.sessionTimeoutMaxMs],
    ['serverId', serverId]
  ]
}

function dumpSessions({ log, connections }: ZooKeeperServer): string {
  const { sessions, ephemerals } = log.tree
  return lines([
    'SessionTracker dump:',
    `Global Sessions(${sessions.size}):`,
    ...Array.from(sessions, ([id, { timeoutMs }]) => `${hex(id)}\t${timeoutMs}ms`),
    'ephemeral nodes dump:',
    `Sessions with Ephemerals (${ephemerals.size}):`,
    ...Array.from(ephemerals, ([id, paths]) => [`${hex(id)}:`, ...Array.from(paths, (path) => `\t${path}`)]).flat(),
    'Connections dump:',
    ...Array.from(
      connections,
      ({ socket, address, sessionId }) => `ip: /${address}:${socket.remotePort} sessionId: ${hex(sessionId)}`
    )
  ])
}

function watchesBySession({ watches }: ZooKeeperServer): string {
  const paths = new Map<number, string[]>()
  for (const [path, watchers] of watches.byPath()) {
    for (const { sessionId } of watchers) {
      paths.getOrInsert(sessionId, []).push(path)
    }
  }
  return lines(Array.from(paths, ([id, watched]) => [hex(id), ...watched.map((path) => `\t${path}`)]).flat())
}

function resetCounts({ connections, past }: ZooKeeperServer): void {
  for (const counts of [past, ...connections])
    Object.assign(counts, { received: 0, sent: 0, latencySumMs: 0, latencyMaxMs: 0 })
}

const words: Readonly<Record<string, (server: ZooKeeperServer) => string>> = {
  ruok: () => 'imok',
  isro: () => 'rw',
  srvr: (server) => `Zookeeper version: ${VERSION}\n${describe(server)}`,
  stat: (server) => {
    const clients = Array.from(server.connections, (connection) => describeConnection(connection, ''))
    return `Zookeeper version: ${VERSION}\n${lines(['Clients:', ...clients, ''])}${describe(server)}`
  },
  mntr: (server) => lines(measures(server).map(([name, value]) => `zk_${name}\t${value}`)),
  conf: (server) => lines(configuration(server).map(([name, value]) => `${name}=${value}`)),
  envi: (server) =>
    lines([
      'Environment:',
      `zookeeper.version=${VERSION}`,
      ...server.environment().map(([name, value]) => `${name}=${value}`)
    ]),
  cons: (server) => {
    const details = ({ sessionId, timeoutMs }: ClientConnection): string =>
      sessionId === 0 ? '' : `,sid=${hex(sessionId)},to=${timeoutMs}`
    return lines([
      ...Array.from(server.connections, (connection) => describeConnection(connection, details(connection))),
      ''
    ])
  },
  dump: dumpSessions,
  wchs: ({ watches }) =>
    `${watches.watcherCount} connections watching ${watches.pathCount} paths\nTotal watches:${watches.count}\n`,
  wchc: watchesBySession,
  wchp: ({ watches }) =>
    lines(
      Array.from(watches.byPath(), ([path, watchers]) => [
        path,
        ...Array.from(watchers, ({ sessionId }) => `\t${hex(sessionId)}`)
      ]).flat()
    ),
  srst: (server) => {
    resetCounts(server)
    return 'Server stats reset.\n'
  },
  crst: (server) => {
    resetCounts(server)
    return 'Connection stats reset.\n'
  }
}

export function isFourLetterWord(text: string): boolean {
  return Object.hasOwn(words, text)
}

/** Words that are served even without a leader. */
const always: ReadonlySet<string> = new Set(['ruok', 'envi', 'conf'])

export function runFourLetterWord(word: string, server: ZooKeeperServer): string {
  if (server.mode === undefined && !always.has(word))
    return word === 'isro' ? 'null' : 'This ZooKeeper instance is not currently serving requests\n'
  return words[word](server)
}
