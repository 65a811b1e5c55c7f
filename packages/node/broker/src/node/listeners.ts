// The sockets of a node: one server for each listener, broker and controller ones, with shared quotas and memory
// bounds.
import { isLocalOnly, isLoopback, isWildcard, OdradekError, RESPONSES, SerialQueue } from '@odradek/base'
import type { BrokerConfig, Endpoint, HostPort } from '@odradek/config'
import { isSingleNode } from '@odradek/metadata'
import { SecurityProtocol } from '@odradek/protocol'
import { ConnectionQuotas, type FrameHandler, MemoryBudget, SocketServer } from '@odradek/transport'
import type { World } from '@odradek/world'
import type { Authentication } from '../authentication/authentication.ts'
import type { ClientQuotas } from '../quotas/client-quotas.ts'
import type { RequestFacts } from '../request/request-context.ts'
import { type DefaultHosts, findDefaultHosts, warnOfUnreachableListeners } from './advertised-hosts.ts'
import { HandlerSlot } from './handler-slot.ts'
import { connectionLimitsFrom, requestMemoryFrom, responseMemoryFrom } from './limits.ts'

export interface ListenersOptions {
  readonly authentication: Authentication
  readonly quotas: ClientQuotas
  readonly world: World
  readonly config: BrokerConfig
  /** The memory that this node may use. Default: the memory of the machine. */
  readonly memoryBytes?: number
  /** The number of files and sockets that the process may open. */
  readonly openFilesMax?: number
}

export interface BoundListener {
  readonly name: string
  readonly host: string
  readonly port: number
  readonly isController: boolean
}

/** How long requests in progress may take when the node stops. */
const CLOSE_GRACE_MS = 5_000

const LOGGER = 'kafka.network.SocketServer'

export class Listeners {
  readonly #options: ListenersOptions
  readonly #config: BrokerConfig
  readonly #defaultHosts: DefaultHosts
  readonly #servers = new Map<string, SocketServer>()
  /** The controller's listeners have limits of their own, so that clients of the broker cannot shut it out. */
  readonly #quotas: { readonly broker: ConnectionQuotas; readonly controller: ConnectionQuotas }
  readonly requestMemory: MemoryBudget
  readonly responseMemory: MemoryBudget
  readonly #controllerMemory: { readonly requestMemory: MemoryBudget; readonly responseMemory: MemoryBudget }
  readonly #handlers = { broker: new HandlerSlot(), controller: new HandlerSlot() }
  readonly #unsubscribe: () => void
  #isOpen = false
  #isClosed = false
  /** Changes of `listeners` and other slow changes run one after the other. */
  readonly #changes = new SerialQueue()
  /** `max.connections.per.ip.overrides` may name hosts; connections come from addresses. */
  #perIpOverrides: ReadonlyMap<string, number> = new Map()

  private constructor(options: ListenersOptions, defaultHosts: DefaultHosts) {
    const { config, quotas, memoryBytes, openFilesMax } = options
    this.#options = options
    this.#config = config
    this.#defaultHosts = defaultHosts
    const newQuotas = () =>
      new ConnectionQuotas(() => ({
        ...connectionLimitsFrom(config, openFilesMax),
        perIpOverrides: this.#perIpOverrides,
        rateForAddress: (address: string) => quotas.connectionRate(address)
      }))
    this.#quotas = { broker: newQuotas(), controller: newQuotas() }
    this.requestMemory = new MemoryBudget(requestMemoryFrom(config, memoryBytes))
    this.responseMemory = new MemoryBudget(responseMemoryFrom(memoryBytes), RESPONSES.countedShare)
    this.#controllerMemory = {
      requestMemory: new MemoryBudget(this.requestMemory.limitBytes),
      responseMemory: new MemoryBudget(this.responseMemory.limitBytes)
    }
    this.#unsubscribe = config.subscribe((changed) => {
      if (changed.has('listeners')) void this.#changes.run(() => this.#follow())
      if (changed.has('max.connections.per.ip.overrides')) void this.#changes.run(() => this.#resolveOverrides())
    })
  }

  /** Binds all listeners; requests are read after `open`. */
  static async bind(options: ListenersOptions): Promise<Listeners> {
    const listeners = new Listeners(options, await findDefaultHosts(options.world.network, options.config))
    await listeners.#resolveOverrides()
    for (const endpoint of options.config.listeners) {
      try {
        await listeners.#bind(endpoint)
      } catch (error) {
        await listeners.close()
        throw error
      }
    }
    void warnOfUnreachableListeners(options.world, options.config)
    return listeners
  }

  async #resolveOverrides(): Promise<void> {
    const { logger, network } = this.#options.world
    const overrides = new Map<string, number>()
    for (const [host, max] of this.#config.connectionsPerIpOverrides) {
      try {
        for (const address of await network.addresses(host)) overrides.set(address, max)
      } catch (error) {
        logger.log(
          'ERROR',
          LOGGER,
          `max.connections.per.ip.overrides has no effect for ${host}: the name has no address`,
          error
        )
      }
    }
    this.#perIpOverrides = overrides
  }

  async #bind(endpoint: Endpoint): Promise<SocketServer> {
    const { world, config, authentication } = this.#options
    const tls = await authentication.listeners.open(endpoint)
    const { listenerName, host, port } = endpoint
    const isController = config.controllerListenerNames.includes(listenerName)
    const { requestMemory, responseMemory } = isController ? this.#controllerMemory : this

    try {
      const server = await SocketServer.listen({
        world,
        listenerName,
        host,
        port,
        isIpv4Only:
          host === '0.0.0.0' && config.listeners.some((other) => other.port === port && other.host.includes(':')),
        // Kafka's default of 50 is too small for a single accept loop, so only an explicit value applies.
        backlog: config.isSet('socket.listen.backlog.size') ? config.get('socket.listen.backlog.size') : undefined,
        handler: this.#handlers[isController ? 'controller' : 'broker'],
        quotas: isController ? this.#quotas.controller : this.#quotas.broker,
        requestMemory,
        responseMemory,
        tls: tls === undefined ? undefined : () => tls.current,
        onTlsRefused: (address) => authentication.auditRefusal(address, listenerName, 'TLS'),
        identify: (socket) => authentication.identify(endpoint, socket),
        requestBytesMax: ({ identity, hasTicket }) =>
          identity === undefined && !hasTicket
            ? config.getForListener(listenerName, 'sasl.server.max.receive.size')
            : config.get('socket.request.max.bytes'),
        idleMs: () => config.get('connections.max.idle.ms'),
        frameDeadlineMs: () => config.get('odradek.frame.timeout.ms')
      })
      this.#servers.set(listenerName, server)

      warnIfOpen(world, server, endpoint, tls?.current.clientAuth)
      const isAuthenticated = endpoint.securityProtocol.startsWith('SASL') || tls?.current.clientAuth === 'required'
      if (isAuthenticated && config.get('authorizer.class.name') === '')
        world.logger.log(
          'WARN',
          LOGGER,
          `Every user of listener ${listenerName} has all permissions: set authorizer.class.name for ACLs`
        )
      return server
    } catch (error) {
      authentication.listeners.remove(listenerName)
      throw bindError(listenerName, endpoint, error)
    }
  }

  /** Applies a changed `listeners`: binds listeners with new names and closes removed ones. */
  async #follow(): Promise<void> {
    if (this.#isClosed) return
    const { logger } = this.#options.world
    const wanted = this.#config.listeners
    for (const [name, server] of this.#servers) {
      if (wanted.some(({ listenerName }) => listenerName === name)) continue
      this.#servers.delete(name)
      this.#options.authentication.listeners.remove(name)
      await server.close(CLOSE_GRACE_MS)
      logger.log('INFO', LOGGER, `Listener ${name} is closed: it was removed from listeners`)
    }
    for (const endpoint of wanted) {
      if (this.#servers.has(endpoint.listenerName)) continue
      try {
        const server = await this.#bind(endpoint)
        if (this.#isOpen) server.open()
        logger.log('INFO', LOGGER, `Listening on ${endpoint.listenerName}://${server.host}:${server.port}`)
      } catch (error) {
        logger.log('ERROR', LOGGER, `A new listener could not be opened: ${(error as Error).message}`)
      }
    }
  }

  get bound(): BoundListener[] {
    const controllers = new Set(this.#config.controllerListenerNames)
    return Array.from(this.#servers, ([name, { host, port }]) => ({
      name,
      host,
      port,
      isController: controllers.has(name)
    }))
  }

  get connectionCount(): number {
    return this.servers.reduce((sum, { connections }) => sum + connections.size, 0)
  }

  get servers(): SocketServer[] {
    return [...this.#servers.values()]
  }

  /** The number of requests in progress, including waiting ones. */
  get requestCount(): number {
    let count = 0
    for (const server of this.#servers.values()) {
      for (const connection of server.connections) count += connection.inFlight
    }
    return count
  }

  open(handler: Required<FrameHandler>): void {
    this.#handlers.broker.fill(handler)
    this.#isOpen = true
    for (const server of this.#servers.values()) server.open()
  }

  /** Starts serving the other quorum members, before this node serves clients. */
  openControllers(handler: Required<FrameHandler>): void {
    this.#handlers.controller.fill(handler)
    for (const name of this.#config.controllerListenerNames) this.#servers.get(name)?.open()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#unsubscribe()
    await this.#changes.whenIdle()
    this.#options.authentication.listeners.close()
    await Promise.all(Array.from(this.#servers.values(), (server) => server.close(CLOSE_GRACE_MS)))
  }

  /** Closes all connections on the broker listeners. The listeners keep accepting new connections. */
  disconnectClients(): void {
    for (const [name, { connections }] of this.#servers) {
      if (!this.#config.controllerListenerNames.includes(name)) {
        for (const connection of [...connections]) connection.destroy()
      }
    }
  }

  async closeBrokers(): Promise<void> {
    this.#isClosed = true
    await this.#changes.whenIdle()
    const controllers = this.#config.controllerListenerNames
    const brokers = [...this.#servers].filter(([name]) => !controllers.includes(name))
    await Promise.all(brokers.map(([, server]) => server.close(CLOSE_GRACE_MS)))
  }

  /**
   * This node's address for a client of the listener, or undefined if there is no such listener. Without an advertised
   * host, clients get the address that they connected to, unless other nodes advertise a different address for this
   * node.
   */
  endpointFor(
    { listenerName, localAddress }: Pick<RequestFacts, 'listenerName' | 'localAddress'>,
    { hasPeers }: { readonly hasPeers: boolean }
  ): HostPort | undefined {
    const server = this.#servers.get(listenerName)
    if (server === undefined) return undefined
    const host =
      this.#defaultHosts[this.#config.controllerListenerNames.includes(listenerName) ? 'controller' : 'broker']
    const isInCluster = hasPeers || !isSingleNode(this.#config)
    return this.#advertised(listenerName, server, isInCluster && !isLoopback(host) ? host : localAddress)
  }

  /** The listeners for the registration of the role. */
  registered(role: 'broker' | 'controller'): { name: string; host: string; port: number; securityProtocol: number }[] {
    return this.bound
      .filter(({ isController }) => isController === (role === 'controller'))
      .map((bound) => ({
        name: bound.name,
        securityProtocol: SecurityProtocol[this.#config.securityProtocols.get(bound.name) ?? 'PLAINTEXT'],
        ...this.#advertised(bound.name, bound, this.#defaultHosts[role])
      }))
  }

  #advertised(name: string, bound: HostPort, defaultHost: string): HostPort {
    const config = this.#config
    const isNamed = ({ listenerName }: Endpoint): boolean => listenerName === name
    const { host, port } =
      config.advertisedListeners.find(isNamed) ?? config.advertisedControllerListeners.find(isNamed) ?? bound
    if (!isWildcard(host)) return { host, port: port || bound.port }
    // The voter list may contain a port that a container engine forwards.
    const voter =
      name === config.controllerListenerNames[0] && config.quorumVoters.find(({ id }) => id === config.nodeId)
    return { host: defaultHost, port: voter && !isLocalOnly(voter.host) ? voter.port : port || bound.port }
  }
}

/** Without TLS, data can be read and changed on the network; without SASL every client has all permissions. */
function warnIfOpen(
  { logger }: World,
  { listenerName, host, port }: SocketServer,
  { securityProtocol }: Endpoint,
  clientAuth?: string
): void {
  if (securityProtocol === 'SASL_SSL' || clientAuth === 'required' || isLoopback(host)) return
  const where = isWildcard(host) ? 'every interface' : host
  logger.log(
    'WARN',
    LOGGER,
    securityProtocol === 'PLAINTEXT'
      ? `Listener ${listenerName} accepts requests from any client on port ${port} of ${where}, without encryption or authentication; protect it with a firewall`
      : securityProtocol === 'SSL'
        ? `Listener ${listenerName} accepts clients without a certificate on port ${port} of ${where}, as User:ANONYMOUS; set ssl.client.auth=required or use SASL_SSL`
        : `Listener ${listenerName} has no encryption on port ${port} of ${where}: records can be read in transit, and with PLAIN the passwords too; use SASL_SSL`
  )
}

/** The metrics listener is named after its setting (with dots), and may collide with another listener of this node. */
const inUse = (listenerName: string, address: string): string =>
  listenerName.includes('.')
    ? `${address} is in use, by another process or another listener of this node; choose another port for it`
    : `${address} is in use by another process; stop it, or choose another port (--port N, or listeners in the properties file)`

export function bindError(
  listenerName: string,
  { host, port }: { host: string; port: number },
  error: unknown
): OdradekError {
  const code = (error as { code?: string }).code
  const address = `${host === '' ? '0.0.0.0' : host}:${port}`
  const what =
    code === 'EADDRINUSE'
      ? inUse(listenerName, address)
      : code === 'EACCES'
        ? `${address} cannot be bound by this user; choose a port above 1023`
        : code === 'EADDRNOTAVAIL' || code === 'ENOTFOUND'
          ? `${host} is not an address of this machine; correct the host of the listener`
          : `${address} could not be bound (${code ?? 'unknown error'})`
  return new OdradekError('LISTENER_BIND_FAILED', `Listener ${listenerName}: ${what}`, { cause: error })
}
