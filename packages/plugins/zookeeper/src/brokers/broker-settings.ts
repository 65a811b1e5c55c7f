// Converts the settings of a Kafka 3 broker on ZooKeeper to those of a combined broker and controller. The node gets an
// additional listener for the metadata quorum, with the host and security settings of the inter-broker listener.
import { formatAddress, isLoopback, OdradekError } from '@odradek/base'
import type { BrokerConfig, ConfigTexts, Endpoint } from '@odradek/config'
import { parseServers } from '../client.ts'

/** Not CONTROLLER, because Kafka 3 configs often use that name for control.plane.listener.name. */
const LISTENER = 'QUORUM'
const SESSION_TIMEOUT_MS = 18_000
/** How long a broker waits for a majority. Generous, because operators may start the brokers by hand, one at a time. */
const MAJORITY_TIMEOUT_MS = 900_000
const INT_MAX = 0x7fffffff
const oldAuthorizers = ['kafka.security.authorizer.AclAuthorizer', 'kafka.security.auth.SimpleAclAuthorizer']
/** Kafka 2 reads these settings in a file without `listeners`. */
const oldAddressSettings = ['host.name', 'port', 'advertised.host.name', 'advertised.port']

export interface ZooKeeperBrokerSettingsOptions {
  /** The settings of the file, the environment and the command line. */
  readonly given: ConfigTexts
  /** Loads and validates the given settings together with `added`. */
  readonly load: (added: ConfigTexts) => BrokerConfig
  /** The name of this machine. */
  readonly hostName: string
}

/** Information about a node that a Kafka 3 config may not contain. */
export interface Placement {
  readonly nodeId: number
  readonly quorumPort: number
  /** The quorum addresses of the other brokers. */
  readonly peers: readonly string[]
}

const listed = (endpoints: readonly Endpoint[]): string =>
  endpoints.map((one) => `${one.listenerName}://${formatAddress(one)}`).join(',')
const invalid = (message: string): OdradekError => new OdradekError('CONFIG_INVALID', message)

export class ZooKeeperBrokerSettings {
  readonly #options: ZooKeeperBrokerSettingsOptions
  readonly #hasOwnListener: boolean
  /** The given settings, without the quorum settings. */
  readonly config: BrokerConfig
  readonly connect: string
  readonly hostName: string
  readonly sessionTimeoutMs: number
  readonly connectionTimeoutMs: number
  readonly reservedIdMax: number
  /** Undefined when ZooKeeper assigns the id. */
  readonly brokerId: number | undefined

  /** Throws CONFIG_INVALID. */
  constructor(options: ZooKeeperBrokerSettingsOptions) {
    const { given, load } = options
    this.#options = options
    this.hostName = options.hostName
    this.#hasOwnListener = given.has('controller.listener.names')
    for (const name of ['controller.quorum.voters', 'controller.quorum.bootstrap.servers']) {
      if (given.get(name)?.trim()) {
        throw invalid(`Both zookeeper.connect and ${name} are set: remove ${name}, or set process.roles.`)
      }
    }
    const hasId = (given.get('broker.id') ?? given.get('node.id') ?? '-1').trim() !== '-1'
    const added = this.#common(hasId ? undefined : 0, ['localhost:0'])
    if (!this.#hasOwnListener) added.set('process.roles', 'broker')
    this.config = load(added)
    this.brokerId = hasId ? this.config.nodeId : undefined
    this.connect = this.#text('zookeeper.connect') ?? ''
    this.sessionTimeoutMs = this.#number('zookeeper.session.timeout.ms', SESSION_TIMEOUT_MS)
    this.connectionTimeoutMs = this.#number('zookeeper.connection.timeout.ms', this.sessionTimeoutMs)
    this.reservedIdMax = this.#number('reserved.broker.max.id', 1000)
    this.#check()
  }

  /** True for ZooKeeper-mode settings that are handled here and unknown to the node itself. */
  isHandled(name: string): boolean {
    if (oldAddressSettings.includes(name)) return !this.#options.given.has('listeners')
    return name.startsWith('zookeeper.') || name === 'broker.id.generation.enable' || name === 'reserved.broker.max.id'
  }

  /** The listener whose host and security the quorum uses. */
  get interBroker(): Endpoint {
    return this.#interBrokerEndpoint(this.config.listeners)
  }

  /** Returns the settings to add, the resulting config, and the quorum address for other brokers. */
  place({ nodeId, quorumPort, peers }: Placement): { added: ConfigTexts; config: BrokerConfig; address: string } {
    const { config } = this
    const advertised = this.#hasOwnListener
      ? config.advertisedControllerListeners
      : [{ ...this.#interBrokerEndpoint(config.advertisedListeners), listenerName: LISTENER, port: quorumPort }]
    const { host, port } = this.#named(advertised[0])
    const address = formatAddress({ host: host || 'localhost', port })
    const added = this.#common(nodeId, peers.length > 0 ? peers : [address])
    added.set(
      'advertised.listeners',
      listed([...config.advertisedListeners, ...advertised].map((endpoint) => this.#named(endpoint)))
    )
    if (!config.isSet('initial.broker.registration.timeout.ms'))
      added.set('initial.broker.registration.timeout.ms', String(MAJORITY_TIMEOUT_MS))
    if (!this.#hasOwnListener) this.#addListener(added, quorumPort)
    return { added, config: this.#options.load(added), address }
  }

  #common(nodeId: number | undefined, peers: readonly string[]): Map<string, string> {
    const added = new Map([
      ...listenersOfKafka2(this.#options.given),
      ['process.roles', 'broker,controller'],
      ['controller.quorum.bootstrap.servers', peers.join(',')]
    ])
    if (nodeId !== undefined) added.set('node.id', String(nodeId)).set('broker.id', String(nodeId))
    if (!this.#hasOwnListener) added.set('controller.listener.names', LISTENER)
    if (oldAuthorizers.includes(this.#options.given.get('authorizer.class.name')?.trim() ?? ''))
      added.set('authorizer.class.name', 'org.apache.kafka.metadata.authorizer.StandardAuthorizer')
    return added
  }

  #addListener(added: Map<string, string>, port: number): void {
    const { config, interBroker } = this
    const protocols = new Map(config.securityProtocols).set(LISTENER, interBroker.securityProtocol)
    added.set('listeners', listed([...config.listeners, { ...interBroker, listenerName: LISTENER, port }]))
    added.set('listener.security.protocol.map', Array.from(protocols, (entry) => entry.join(':')).join(','))
    added.set('sasl.mechanism.controller.protocol', config.get('sasl.mechanism.inter.broker.protocol'))
    const prefix = `listener.name.${interBroker.listenerName.toLowerCase()}.`
    for (const [name, text] of this.#options.given) {
      if (name.startsWith(prefix)) {
        added.set(`listener.name.${LISTENER.toLowerCase()}.${name.slice(prefix.length)}`, text)
      }
    }
  }

  /** A listener without a host advertises the machine's host name, unless ZooKeeper is on the loopback interface. */
  #named(endpoint: Endpoint): Endpoint {
    const isLocal = parseServers(this.connect).addresses.every(({ host }) => isLoopback(host))
    return endpoint.host !== '' || isLocal ? endpoint : { ...endpoint, host: this.hostName }
  }

  #interBrokerEndpoint(endpoints: readonly Endpoint[]): Endpoint {
    return endpoints.find(({ listenerName }) => listenerName === this.config.interBrokerListenerName) as Endpoint
  }

  #check(): void {
    parseServers(this.connect)
    for (const name of ['zookeeper.ssl.client.enable', 'zookeeper.set.acl']) {
      if (this.#text(name)?.toLowerCase() === 'true') {
        throw invalid(
          `${name}=true is not supported: brokers reach ZooKeeper without TLS and SASL. Remove it, or set process.roles.`
        )
      }
    }
    if (this.brokerId === undefined && this.#text('broker.id.generation.enable')?.toLowerCase() === 'false')
      throw invalid('broker.id is missing, and broker.id.generation.enable is false: set broker.id.')
    const mechanism = this.config.get('sasl.mechanism.inter.broker.protocol')
    if (!this.#hasOwnListener && this.interBroker.securityProtocol.startsWith('SASL') && mechanism !== 'PLAIN')
      throw invalid(
        `Brokers that use ZooKeeper for discovery cannot form their quorum with ${mechanism}: set sasl.mechanism.inter.broker.protocol=PLAIN, or use SSL between brokers.`
      )
  }

  #text(name: string): string | undefined {
    return this.config.textOf(name)?.trim()
  }

  #number(name: string, otherwise: number): number {
    const text = this.#text(name) ?? String(otherwise)
    if (/^\d+$/.test(text) && Number(text) <= INT_MAX) return Number(text)
    throw invalid(`Invalid value ${text} for configuration ${name}: Not a number from 0 to ${INT_MAX}`)
  }
}

function listenersOfKafka2(given: ConfigTexts): ConfigTexts {
  const added = new Map<string, string>()
  if (given.has('listeners')) return added
  // Kubernetes sets KAFKA_PORT=tcp://… for a service named kafka.
  const [host, port, advertisedHost, advertisedPort] = oldAddressSettings.map((name) =>
    given
      .get(name)
      ?.trim()
      .replace(/^tcp:\/\/.*/, '')
  )
  if (host || port) added.set('listeners', `PLAINTEXT://${host ?? ''}:${port || 9092}`)
  if ((advertisedHost || advertisedPort) && !given.has('advertised.listeners'))
    added.set('advertised.listeners', `PLAINTEXT://${advertisedHost || host || ''}:${advertisedPort || port || 9092}`)
  return added
}
