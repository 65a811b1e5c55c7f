// The hosts under which a node registers the listeners that have no advertised host, and the warnings for addresses
// that other nodes cannot use. In Apache Kafka: ListenerInfo.withWildcardHostnamesResolved.
import { formatAddress, isIpAddress, isLocalOnly, isLoopback, isWildcard } from '@odradek/base'
import type { BrokerConfig, Endpoint, HostPort } from '@odradek/config'
import { isSingleNode } from '@odradek/metadata'
import type { Machine, Network, World } from '@odradek/world'

export type DefaultHosts = Readonly<Record<'broker' | 'controller', string>>

const LOCAL: DefaultHosts = { broker: 'localhost', controller: 'localhost' }
const LOGGER = 'kafka.server.KafkaRaftServer'

/** Empty if the cluster communicates over the loopback interface. */
const remoteControllers = (config: BrokerConfig): HostPort[] =>
  [...config.quorumVoters, ...config.quorumBootstrapServers].filter(({ host }) => !isLocalOnly(host))

export async function findDefaultHosts(network: Network, config: BrokerConfig): Promise<DefaultHosts> {
  const controllers = remoteControllers(config)
  const machine = controllers.length === 0 ? undefined : await network.machine?.()
  if (machine === undefined) return LOCAL
  // Prefer this host, because other nodes are known to use it, while a container's name changes when it is recreated.
  const inQuorum = hostInQuorum(config, machine)
  const otherwise = guessHost(machine, controllers)
  return {
    broker: machine.canonicalName ?? inQuorum ?? otherwise,
    controller: inQuorum ?? machine.canonicalName ?? otherwise
  }
}

/** The host that identifies this machine in the quorum settings. */
function hostInQuorum(config: BrokerConfig, { name, addresses }: Machine): string | undefined {
  const voter = config.quorumVoters.find(({ id }) => id === config.nodeId)
  if (voter !== undefined && !isLocalOnly(voter.host)) return voter.host
  const own = [...addresses, ...config.advertisedListeners.map(({ host }) => host)]
  const label = (host: string): string => host.toLowerCase().split('.')[0]
  const hosts = [...new Set(remoteControllers(config).map(({ host }) => host))]
  // Machines in different domains may have the same short name.
  const similar = hosts.filter((host) => label(host) === label(name))
  return hosts.find((host) => own.includes(host)) ?? (similar.length === 1 ? similar[0] : undefined)
}

/**
 * Guesses the host of a machine that cannot resolve its own name. If the controllers have host names, the network may
 * resolve this machine's name too.
 */
function guessHost({ name, addresses }: Machine, controllers: readonly HostPort[]): string {
  const peer = controllers.find(({ host }) => isIpAddress(host))?.host
  if (peer === undefined && !isLoopback(name)) return name
  const sharedLength = (address: string): number => [...`${address} `].findIndex((sign, at) => sign !== peer?.[at])
  return addresses.toSorted((a, b) => sharedLength(b) - sharedLength(a)).at(0) ?? name
}

/** Only warns, because all nodes may be on this machine, and a name may get its address later. */
export async function warnOfUnreachableListeners({ network, logger }: World, config: BrokerConfig): Promise<void> {
  if (remoteControllers(config).length === 0 || isSingleNode(config)) return
  const names = [config.interBrokerListenerName, config.controllerListenerNames[0]]
  for (const advertised of [...config.advertisedListeners, ...config.advertisedControllerListeners]) {
    const bound = config.listeners.find(({ listenerName }) => listenerName === advertised.listenerName)
    if (bound === undefined || !names.includes(bound.listenerName)) continue
    const obstacle = await findObstacle(network, { bound, advertised })
    if (obstacle !== undefined)
      logger.log('WARN', LOGGER, `Nodes on other machines cannot reach listener ${bound.listenerName}: ${obstacle}`)
  }
}

async function findObstacle(
  network: Network,
  { bound, advertised }: Record<'bound' | 'advertised', Endpoint>
): Promise<string | undefined> {
  const resolve = async (host: string): Promise<readonly string[]> =>
    isLocalOnly(host) || isIpAddress(host) ? [host] : await network.addresses(host).catch(() => [])
  const [boundTo = ''] = await resolve(bound.host)
  if (isLoopback(boundTo))
    return `it accepts connections only at ${boundTo}. In listeners, write ${bound.listenerName}://:${bound.port}`
  if (isWildcard(advertised.host)) return undefined
  const cure = 'In advertised.listeners, use the name by which the other nodes reach this machine'
  if (isLoopback(advertised.host)) return `it is advertised as ${formatAddress(advertised)}. ${cure}`
  if ((await resolve(advertised.host)).length > 0) return undefined
  return `its name ${advertised.host} has no address. ${cure}, unless the name is about to be registered`
}
