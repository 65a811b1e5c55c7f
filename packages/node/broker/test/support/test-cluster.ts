// Several nodes of one cluster in this process: memory disks, loopback, static voters.

import { loadBrokerConfig } from '@odradek/config'
import { formatStorage } from '@odradek/metadata'
import { freePorts } from '@odradek/testkit/ports'
import { createMemoryDisk, createNodeLogger, createNodeWorld, type MemoryDisk } from '@odradek/world/node'
import { BrokerServer } from '../../src/node/broker-server.ts'
import { RawClient } from './raw-client.ts'
import { CLUSTER_ID } from './test-broker.ts'

type Role = 'broker' | 'controller' | 'broker,controller'

export interface TestNode {
  readonly id: number
  readonly server: BrokerServer
  readonly lines: readonly string[]
}

export class TestCluster implements AsyncDisposable {
  readonly #roles: ReadonlyMap<number, Role>
  readonly #ports: ReadonlyMap<number, number>
  readonly #disks = new Map<number, MemoryDisk>()
  #overrides: Readonly<Record<string, string>>
  #scram: readonly string[] = []
  #machineDisk: MemoryDisk | undefined
  readonly #clients: RawClient[] = []
  readonly nodes = new Map<number, TestNode>()
  readonly halted: unknown[] = []

  private constructor(
    roles: ReadonlyMap<number, Role>,
    ports: ReadonlyMap<number, number>,
    overrides: Readonly<Record<string, string>>
  ) {
    this.#roles = roles
    this.#ports = ports
    this.#overrides = overrides
  }

  /**
   * `roles` are the roles of the nodes 1, 2, 3 and so on; `scram` are the users with which they are formatted; all
   * share `machineDisk`.
   */
  static async start(
    roles: readonly Role[],
    overrides: Readonly<Record<string, string>> = {},
    scram: readonly string[] = [],
    machineDisk?: MemoryDisk
  ): Promise<TestCluster> {
    const ids = roles.map((_, index) => index + 1)
    const ports = await freePorts(roles.length)
    const cluster = new TestCluster(
      new Map(ids.map((id) => [id, roles[id - 1]])),
      new Map(ids.map((id) => [id, ports[id - 1]])),
      overrides
    )
    cluster.#scram = scram
    cluster.#machineDisk = machineDisk
    await Promise.all(ids.map((id) => cluster.startNode(id)))
    return cluster
  }

  /** Starts a node with the disk that it had. */
  async startNode(id: number, clusterId = CLUSTER_ID, controllerPort = this.#ports.get(id)): Promise<TestNode> {
    const role = this.#roles.get(id) as Role
    const known = this.#disks.get(id)
    const disk = known ?? createMemoryDisk()
    this.#disks.set(id, disk)
    const lines: string[] = []
    const logger = createNodeLogger({ level: 'INFO', write: (text) => lines.push(text) })
    const own = createNodeWorld({ disk, logger, onHalt: (reason, error) => this.halted.push([reason, error]) })
    const world = this.#machineDisk === undefined ? own : { ...own, machineDisk: this.#machineDisk }
    const { config } = loadBrokerConfig({
      properties: this.#properties(id, role, controllerPort),
      overrides: this.#overrides
    })
    if (known === undefined) await formatStorage(world, { config, clusterId, scram: this.#scram })
    const node = { id, server: await BrokerServer.start({ world, config }), lines }
    this.nodes.set(id, node)
    return node
  }

  /** Another node with the id of a running one, on a new disk; a controller uses another port. */
  async startDouble(id: number, clusterId?: string): Promise<TestNode> {
    const disk = this.#disks.get(id) as MemoryDisk
    const original = this.nodes.get(id) as TestNode
    this.#disks.delete(id)
    try {
      return await this.startNode(id, clusterId, 0)
    } finally {
      this.#disks.set(id, disk)
      this.nodes.set(id, original)
    }
  }

  /** Changes settings for the nodes that start later. */
  override(settings: Readonly<Record<string, string>>): void {
    this.#overrides = { ...this.#overrides, ...settings }
  }

  diskOf(id: number): MemoryDisk {
    return this.#disks.get(id) as MemoryDisk
  }

  async stopNode(id: number): Promise<void> {
    await this.nodes.get(id)?.server.shutdown()
    this.nodes.delete(id)
  }

  async connect(id: number, listenerName = 'PLAINTEXT'): Promise<RawClient> {
    const listener = this.nodes.get(id)?.server.listeners.find(({ name }) => name === listenerName)
    const client = await RawClient.connect(listener?.port ?? 0)
    this.#clients.push(client)
    return client
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.close()
    await Promise.all([...this.nodes.values()].map(({ server }) => server.shutdown({ patienceMs: 500 })))
  }

  #properties(id: number, role: Role, controllerPort: number | undefined): Record<string, string> {
    const controllers = [...this.#roles].filter(([, other]) => other.includes('controller'))
    const listeners = [
      ...(role.includes('broker') ? ['PLAINTEXT://127.0.0.1:0'] : []),
      ...(role.includes('controller') ? [`CONTROLLER://127.0.0.1:${controllerPort}`] : [])
    ]
    return {
      'process.roles': role,
      'node.id': String(id),
      'broker.rack': `rack-${id}`,
      listeners: listeners.join(','),
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': controllers
        .map(([voter]) => `${voter}@127.0.0.1:${this.#ports.get(voter)}`)
        .join(','),
      'log.dirs': '/data',
      'offsets.topic.num.partitions': '4'
    }
  }
}
