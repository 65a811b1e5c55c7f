// Pure functions that decide how many brokers a node runs, and derive each broker's settings from the node's settings.
import { formatAddress, isWildcard, OdradekError } from '@odradek/base'
import { type BrokerConfig, configuredCores, type Endpoint } from '@odradek/config'
import { CORES_MAX, CORES_NODE_ID_MAX, coreBrokerId } from '@odradek/placement'
import { corePath } from './markers.ts'

const MIB = 2 ** 20
/** The memory budget of a broker under load. */
const BROKER_BYTES = 256 * MIB
const IDLE_BROKER_BYTES = 96 * MIB
/** The defaults of these settings are sized for a whole machine, so they are divided among the brokers. */
const SHARED_BUFFERS = ['log.cleaner.dedupe.buffer.size', 'odradek.remote.cache.bytes'] as const
const SHARED_BUFFER_BYTES_MIN = 32 * MIB

const invalid = (text: string) => new OdradekError('CONFIG_INVALID', `odradek.cores: ${text}`)

export function countCores(node: BrokerConfig, machine: { cores: number; memoryBytes: number }): number {
  const asked = configuredCores(node)
  const fitting = Math.max(1, Math.min(machine.cores, CORES_MAX, Math.floor(machine.memoryBytes / BROKER_BYTES)))
  const count = asked === 'all' ? fitting : asked
  if (count === 1) return 1
  if (count > CORES_MAX) throw invalid(`a node runs at most ${CORES_MAX} brokers, not ${count}`)
  if (node.nodeId > CORES_NODE_ID_MAX)
    throw invalid(`broker ids are derived from node.id, which must be at most ${CORES_NODE_ID_MAX}`)
  if (count * IDLE_BROKER_BYTES > machine.memoryBytes)
    throw invalid(
      `${count} brokers do not fit into ${Math.floor(machine.memoryBytes / MIB)} MiB: allow 256 MiB for each`
    )
  return count
}

export const formatListeners = (endpoints: readonly Endpoint[]): string =>
  endpoints.map((endpoint) => `${endpoint.listenerName}://${formatAddress(endpoint)}`).join()

function shifted(node: BrokerConfig, endpoints: readonly Endpoint[], core: number): Endpoint[] {
  const distance = (core - 1) * node.get('odradek.cores.port.step')
  return endpoints.map((endpoint) => ({ ...endpoint, port: endpoint.port === 0 ? 0 : endpoint.port + distance }))
}

export const coreListeners = (node: BrokerConfig, core: number): readonly Endpoint[] =>
  core === 1 ? node.listeners : shifted(node, node.brokerListeners, core)

/** Throws if an additional core needs a broker id or port that the settings already use for something else. */
export function checkCollisions(node: BrokerConfig, further: readonly number[]): void {
  const services = {
    metrics: node.metricsListener,
    console: node.consoleListener,
    registry: node.registryListener,
    'HTTP service': node.httpListener
  }
  const users = new Map(node.listeners.map(({ port, listenerName }) => [port, `listener ${listenerName}`]))
  for (const [name, address] of Object.entries(services)) {
    if (typeof address === 'object') users.set(address.port, `the ${name}`)
  }
  for (const core of further) {
    const brokerId = coreBrokerId({ nodeId: node.nodeId, core })
    if (node.quorumVoters.some(({ id }) => id === brokerId))
      throw invalid(`core ${core} needs the id ${brokerId}, which a controller already uses`)
    const bound = coreListeners(node, core)
    for (const endpoint of [...bound, ...shifted(node, node.advertisedListeners, core)]) {
      if (endpoint.port > 65535) throw portConflictError(endpoint, core, 'does not exist')
    }
    for (const endpoint of bound) {
      if (users.has(endpoint.port))
        throw portConflictError(endpoint, core, `is already used by ${users.get(endpoint.port)}`)
    }
    for (const { port, listenerName } of bound) users.set(port, `listener ${listenerName} of core ${core}`)
  }
}

export function portConflictError({ listenerName, port }: Endpoint, core: number, why: string): OdradekError {
  return invalid(
    `listener ${listenerName} of core ${core} needs port ${port}, which ${why}; change the ports or odradek.cores.port.step`
  )
}

interface Core {
  readonly core: number
  /** The number of running brokers, including those being drained. */
  readonly count: number
  readonly isLeaving: boolean
}

/** Returns the settings that a core's broker overrides in the node's settings. */
export function coreSettings(node: BrokerConfig, { core, count, isLeaving }: Core): Map<string, string> {
  const settings = new Map([
    ['odradek.cores', String(count)],
    ['listeners', formatListeners(coreListeners(node, core))]
  ])
  if (node.metricsListener !== undefined) settings.set('odradek.metrics.listener', '127.0.0.1:0')
  for (const name of SHARED_BUFFERS) {
    if (!node.isSet(name)) {
      settings.set(name, String(Math.max(SHARED_BUFFER_BYTES_MIN, Math.floor(node.get(name) / count))))
    }
  }
  if (core === 1) return settings
  const id = String(coreBrokerId({ nodeId: node.nodeId, core }))
  const beside = (paths: readonly string[]) => paths.map((path) => (path === '*' ? path : corePath(path, core))).join()
  const whereSet = {
    'broker.id': id,
    'advertised.listeners': formatListeners(shifted(node, node.advertisedListeners, core)),
    'metadata.log.dir': beside([node.metadataLogDir]),
    'cordoned.log.dirs': beside(node.get('cordoned.log.dirs')),
    'controller.quorum.auto.join.enable': 'false',
    'controller.quorum.bootstrap.servers': quorumServers(node),
    'odradek.audit.log': corePath(node.get('odradek.audit.log') ?? '', core)
  }
  for (const [name, text] of Object.entries(whereSet)) {
    if (node.textOf(name)?.trim()) settings.set(name, text)
  }
  if (isLeaving) settings.set('cordoned.log.dirs', '*')
  return settings.set('node.id', id).set('process.roles', 'broker').set('log.dirs', beside(node.logDirs))
}

/**
 * Adds the node's controller address if the bootstrap servers lack its port. A sole controller never connects to its
 * bootstrap servers, so they may list a port on which it does not listen.
 */
function quorumServers(node: BrokerConfig): string {
  const servers = node.quorumBootstrapServers
  const own = node.advertisedControllerListeners.at(0)
  const isNamed = own === undefined || servers.some(({ port }) => port === own.port)
  const added = isNamed ? [] : [{ host: isWildcard(own.host) ? 'localhost' : own.host, port: own.port }]
  return [...added, ...servers.filter(({ port }) => port !== 0)].map(formatAddress).join()
}
