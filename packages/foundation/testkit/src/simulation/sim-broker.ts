// Real nodes in the simulated world, each with its log on the disk of its machine. Every simulated cluster of the tests
// formats and starts its nodes here, and adds its own settings, faults and oracles.
import { BrokerServer } from '@odradek/broker'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { formatStorage, MetadataImage } from '@odradek/metadata'
import type { World } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'

export const PORT = 9092
export const CONTROLLER_PORT = 9093
const CLUSTER_ID = 'Z29sZGVuLWNsdXN0ZXItMQ'
const STARTUP_MS_MAX = 60_000

type Settings = Readonly<Record<string, string>>
type StartOptions = Parameters<typeof BrokerServer.start>[0]

/** The entry points of a checkout. */
export interface Release {
  readonly BrokerServer: typeof BrokerServer
  readonly loadBrokerConfig: typeof loadBrokerConfig
}

/** One node, across its restarts. */
export class SimBroker {
  readonly sim: Simulation
  readonly node: SimNode
  readonly host: string
  readonly port = PORT
  /** The settings of the next start. */
  readonly properties: Record<string, string>
  clusterId = CLUSTER_ID
  /** The code of the next start. Undefined for these sources. */
  release: Release | undefined
  /** Undefined until the node has started. */
  server: BrokerServer | undefined

  /** A cluster of one node, with the settings for development. */
  static single(sim: Simulation, host = 'broker', settings: Settings = {}): SimBroker {
    const development = developmentProperties({ port: PORT, host, dataDir: '/data' })
    const { 'controller.quorum.bootstrap.servers': address, ...rest } = development
    return new SimBroker(sim, host, { ...rest, 'controller.quorum.voters': `1@${address}`, ...settings })
  }

  /** Formats and starts a cluster of one node. */
  static async start(sim: Simulation, host?: string, settings?: Settings): Promise<SimBroker> {
    const broker = SimBroker.single(sim, host, settings)
    await sim.complete(broker.format())
    broker.boot()
    await broker.ready()
    return broker
  }

  constructor(sim: Simulation, host: string, properties: Settings) {
    this.sim = sim
    this.node = sim.node(host)
    this.host = host
    this.properties = { 'log.dirs': '/data', ...properties }
  }

  async format(releaseVersion?: string): Promise<void> {
    const { config } = loadBrokerConfig({ properties: this.properties })
    await formatStorage(this.node.world, { config, clusterId: this.clusterId, releaseVersion, ignoreFormatted: true })
  }

  /** Starts the server in the node's current process. The caller handles a failure. */
  startServer(options: Partial<Omit<StartOptions, 'config'>> = {}): Promise<BrokerServer> {
    const release = this.release ?? { BrokerServer, loadBrokerConfig }
    const { config } = release.loadBrokerConfig({ properties: this.properties })
    return release.BrokerServer.start({ world: this.node.world, ...options, config })
  }

  /** Starts the server in the background. The death of its process is not a failure. */
  boot(world: World = this.node.world): void {
    const { process } = this.node
    this.server = undefined
    this.startServer({ world, ...this.prepareStart(world) }).then(
      (server) => process.isAlive && this.onStarted(server),
      (error) => process.isAlive && this.onFailedStart(error)
    )
  }

  /** Resolves when the broker serves clients. */
  ready(): Promise<void> {
    return this.sim.run({ until: () => this.server !== undefined, maxVirtualMs: STARTUP_MS_MAX })
  }

  kill(): void {
    this.node.kill()
    this.server = undefined
  }

  restart(): void {
    this.boot(this.node.restart())
  }

  protected prepareStart(_world: World): Pick<StartOptions, 'remoteStorage' | 'interceptor'> {
    return {}
  }

  protected onStarted(server: BrokerServer): void {
    this.server = server
  }

  protected onFailedStart(error: unknown): void {
    this.sim.fail(error)
  }
}

/** Which nodes a cluster has. A node may be both a broker and a voter. */
export interface Layout {
  readonly brokers: readonly number[]
  readonly voters: readonly number[]
  readonly hostOf: (id: number) => string
  /** Another listener of each broker, such as `CLIENTS://:9094`. */
  readonly extraListener?: string | undefined
  /** The listeners name the node's host, instead of all interfaces. */
  readonly bindsHost?: boolean
}

/** The settings that give a node its place in the cluster. */
export function placeNode({ brokers, voters, hostOf, extraListener, bindsHost }: Layout, id: number): Settings {
  const [isBroker, isVoter] = [brokers.includes(id), voters.includes(id)]
  const host = bindsHost ? hostOf(id) : ''
  const listeners = [
    isBroker && `PLAINTEXT://${host}:${PORT}`,
    isBroker && extraListener,
    isVoter && `CONTROLLER://${host}:${CONTROLLER_PORT}`
  ]
  return {
    'node.id': String(id),
    'process.roles': [isBroker && 'broker', isVoter && 'controller'].filter(Boolean).join(),
    listeners: listeners.filter(Boolean).join(),
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': voters.map((voter) => `${voter}@${hostOf(voter)}:${CONTROLLER_PORT}`).join()
  }
}

/** The nodes of a cluster that a test starts in the background, and whose metadata it watches. */
export abstract class SimNodes<Node extends SimBroker> {
  readonly sim: Simulation
  abstract readonly servers: readonly Node[]
  #image = MetadataImage.EMPTY

  constructor(sim: Simulation) {
    this.sim = sim
  }

  /** Formats all nodes, and runs the simulation until those that `boot` starts are ready. */
  protected async startNodes(boot: (node: Node) => void, releaseVersion?: string): Promise<void> {
    const { sim, servers } = this
    for (const node of servers) await sim.complete(node.format(releaseVersion))
    for (const node of servers) boot(node)
    await sim.run({ until: () => servers.every(({ server }) => server !== undefined), maxVirtualMs: STARTUP_MS_MAX })
  }

  /** The newest metadata that any node has had. */
  get image(): MetadataImage {
    for (const { node, server } of this.servers) {
      const image = node.isAlive ? server?.metadata.image : undefined
      if (image !== undefined && image.provenance.offset > this.#image.provenance.offset) this.#image = image
    }
    return this.#image
  }
}
