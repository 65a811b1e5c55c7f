// Several nodes of one cluster, each in its own process: Odradek, or Apache Kafka beside it.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import {
  type BrokerKind,
  type BrokerOptions,
  type BrokerProcess,
  freePort,
  startBroker,
  temporaryDir
} from './brokers.ts'

/** A listener named REPLICATION. Its advertised port can be that of a relay. */
export interface ReplicationListener {
  readonly port: number
  readonly advertisedPort: number
}

export interface ClusterNode {
  readonly kind?: BrokerKind
  /** Default: both. */
  readonly roles?: 'broker' | 'controller'
  readonly replication?: ReplicationListener
  /** Settings of this node only. */
  readonly overrides?: Readonly<Record<string, string>>
}

type ClusterOptions = Pick<
  BrokerOptions,
  'builtPackage' | 'classPath' | 'env' | 'javaFlags' | 'kafkaOptions' | 'onSpawn'
>

interface Place extends ClusterNode {
  readonly port: number
  readonly controllerPort: number
}

export class ProcessCluster implements AsyncDisposable {
  readonly #dir = temporaryDir('cluster')
  readonly #overrides: Readonly<Record<string, string>>
  readonly #options: ClusterOptions
  readonly #places = new Map<number, Place>()
  readonly #processes = new Map<number, BrokerProcess>()

  private constructor(overrides: Readonly<Record<string, string>>, options: ClusterOptions) {
    this.#overrides = overrides
    this.#options = options
  }

  /** The nodes get the ids 1, 2, 3 and so on. */
  static async start(
    nodes: readonly ClusterNode[],
    overrides: Readonly<Record<string, string>> = {},
    options: ClusterOptions = {}
  ): Promise<ProcessCluster> {
    const cluster = new ProcessCluster(overrides, options)
    for (const [index, node] of nodes.entries())
      cluster.#places.set(index + 1, { ...node, port: await freePort(), controllerPort: await freePort() })
    try {
      await Promise.all([...cluster.#places.keys()].map((id) => cluster.startNode(id)))
    } catch (error) {
      await cluster[Symbol.asyncDispose]()
      throw error
    }
    return cluster
  }

  /** A new node of the same cluster; the controllers stay the same. */
  async addNode(id: number, node: ClusterNode & { readonly roles: 'broker' }): Promise<BrokerProcess> {
    this.#places.set(id, { ...node, port: await freePort(), controllerPort: await freePort() })
    return this.startNode(id)
  }

  get bootstrapServers(): string {
    const brokers = [...this.#places.values()].filter(({ roles }) => roles !== 'controller')
    return brokers.map(({ port }) => `localhost:${port}`).join(',')
  }

  get ids(): number[] {
    return [...this.#processes.keys()]
  }

  /** Starts a node, with the data that it had. */
  async startNode(id: number): Promise<BrokerProcess> {
    const { kind, port, controllerPort, replication, roles = 'broker,controller' } = this.#places.get(id) as Place
    const isBroker = roles !== 'controller'
    const isController = roles !== 'broker'
    const voters = [...this.#places].filter(([, place]) => place.roles !== 'broker')
    const listeners = [
      ...(isBroker ? [`PLAINTEXT://localhost:${port}`] : []),
      ...(isController ? [`CONTROLLER://localhost:${controllerPort}`] : [])
    ]
    const withReplication = (at: number | undefined): string =>
      (at === undefined ? listeners : [...listeners, `REPLICATION://localhost:${at}`]).join(',')
    const overrides = {
      'process.roles': roles,
      'node.id': String(id),
      'controller.quorum.voters': voters
        .map(([voter, place]) => `${voter}@localhost:${place.controllerPort}`)
        .join(','),
      listeners: withReplication(replication?.port),
      'advertised.listeners': withReplication(replication?.advertisedPort),
      'offsets.topic.replication.factor': '3',
      'default.replication.factor': '3',
      'min.insync.replicas': '2',
      ...this.#overrides,
      ...this.#places.get(id)?.overrides
    }
    const started = await startBroker({
      ...this.#options,
      kind,
      port: isBroker ? port : controllerPort,
      dataDir: join(this.#dir, String(id)),
      overrides
    })
    this.#processes.set(id, started)
    // A node accepts connections before it has found the other nodes.
    const deadline = performance.now() + 60_000
    while (!started.output().includes('Kafka Server started')) {
      if (started.exited || performance.now() > deadline)
        throw new Error(`node ${id} did not join the cluster:\n${this.output()}`)
      await new Promise((resolve) => setTimeout(resolve, 20))
    }
    return started
  }

  /** Stops a node, and starts the other program with its settings and its directory. */
  async replace(id: number, kind: BrokerKind): Promise<void> {
    await this.stop(id)
    this.#places.set(id, { ...(this.#places.get(id) as Place), kind })
    await this.startNode(id)
  }

  node(id: number): BrokerProcess {
    const found = this.#processes.get(id)
    if (found === undefined) throw new Error(`node ${id} does not run`)
    return found
  }

  async kill(id: number): Promise<void> {
    await this.node(id).kill()
    this.#processes.delete(id)
  }

  async stop(id: number): Promise<number | null> {
    const exitCode = await this.node(id).stop()
    this.#processes.delete(id)
    return exitCode
  }

  output(): string {
    return Array.from(this.#processes, ([id, process]) => `---- node ${id}\n${process.output().slice(-6_000)}`).join(
      '\n'
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#processes.values()].map((process) => process.kill()))
    rmSync(this.#dir, { recursive: true, force: true })
  }
}
