// The machines of a scenario: one controller, and brokers that come and go. Idle timers are slow, to keep a scenario
// cheap.
import assert from 'node:assert/strict'
import { randomUuid } from '@odradek/base'
import { loadBrokerConfig, tierOptionProperties } from '@odradek/config'
import { formatStorage, type MetadataImage } from '@odradek/metadata'
import { SimulatedStore } from '@odradek/remote/sim'
import { sleep } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { hostOf, PORT, SimServer } from '../sim-cluster.ts'
import type { Settings } from './model.ts'

const CONTROLLER_ID = 100
const WAIT_MS_MAX = 120_000
const POLL_MS = 20

const COMMON: Settings = {
  'controller.listener.names': 'CONTROLLER',
  'controller.quorum.voters': `${CONTROLLER_ID}@${hostOf(CONTROLLER_ID)}:9093`,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'auto.create.topics.enable': 'false',
  'broker.session.timeout.ms': '3000',
  'broker.heartbeat.interval.ms': '1000',
  'metadata.max.idle.interval.ms': '0',
  'offsets.topic.num.partitions': '1',
  'offsets.topic.replication.factor': '1',
  'offsets.retention.minutes': '5000000',
  'log.cleaner.backoff.ms': '500',
  'log.index.size.max.bytes': '1024'
}

const TIERED: Settings = {
  ...tierOptionProperties('/unused'),
  'rlmm.config.remote.log.metadata.topic.num.partitions': '1',
  'rlmm.config.remote.log.metadata.topic.replication.factor': '1',
  'rlmm.config.remote.log.metadata.topic.min.isr': '1'
}

interface Layout {
  readonly brokers: number
  readonly isTiered: boolean
  readonly settings: Settings
  readonly clusterId?: string
}

export class Nodes {
  readonly controller: SimServer
  /** The brokers that belong to the cluster. A step that removes one takes it out. */
  readonly brokers: SimServer[] = []
  /** The static settings that a new broker gets. */
  readonly settings: Settings
  readonly store: SimulatedStore | undefined
  readonly clusterId: string
  readonly #operator: SimNode
  readonly #sim: Simulation

  /** Starts an empty cluster, with each broker in its own rack. */
  static async start(operator: SimNode, options: Layout) {
    const nodes = new Nodes(operator, options)
    await nodes.#install(nodes.controller)

    const ids = Array.from({ length: options.brokers }, (_, index) => index + 1)
    await Promise.all(ids.map((id) => nodes.addBroker(id, { 'broker.rack': `rack${id}` })))
    return nodes
  }

  private constructor(operator: SimNode, { isTiered, settings, clusterId }: Layout) {
    this.#operator = operator
    this.#sim = operator.simulation

    const random = this.#sim.prng.fork(`cluster at ${this.#sim.nowMs}`)
    this.clusterId = clusterId ?? randomUuid((size) => random.bytes(size))
    this.store = isTiered ? new SimulatedStore(random) : undefined
    this.settings = { ...COMMON, ...(isTiered && TIERED), ...settings }

    const own = { 'process.roles': 'controller', listeners: 'CONTROLLER://:9093' }
    this.controller = new SimServer(this.#sim, CONTROLLER_ID, { ...this.settings, ...own })
  }

  get all(): SimServer[] {
    return [this.controller, ...this.brokers]
  }

  get addresses(): string[] {
    return this.brokers.map(({ id }) => `${hostOf(id)}:${PORT}`)
  }

  /** The controller's metadata. */
  get image(): MetadataImage {
    assert.ok(this.controller.server !== undefined, 'the controller runs')
    return this.controller.server.image
  }

  /** Starts a broker with an empty disk. */
  async addBroker(id: number, settings: Settings = {}): Promise<SimServer> {
    const own = { 'process.roles': 'broker', listeners: `PLAINTEXT://:${PORT}`, ...settings }
    const broker = new SimServer(this.#sim, id, { ...this.settings, ...own })
    this.brokers.push(broker)
    await this.#install(broker)
    return broker
  }

  /** Shuts all nodes down, lets `change` work on the disk or the settings of each, and starts them again. */
  async restartAll(change: (server: SimServer) => Promise<void> | void): Promise<void> {
    await Promise.all(this.brokers.map(({ server }) => server?.shutdown()))
    await this.controller.server?.shutdown()

    for (const server of this.all) {
      server.node.kill()
      server.node.restart()
    }
    await Promise.all(this.all.map(change))

    for (const server of this.all) server.boot()
    await this.settle()
  }

  /** Waits until all nodes run and have the same metadata, and all replicas are in sync. */
  settle(): Promise<void> {
    const isCurrent = ({ isUp, server }: SimServer) =>
      isUp && server?.image.provenance.offset === this.image.provenance.offset
    return this.until('the cluster settles', () => this.all.every(isCurrent) && this.#isInSync())
  }

  async until(what: string, isDone: () => boolean): Promise<void> {
    for (let waitedMs = 0; !isDone(); waitedMs += POLL_MS) {
      assert.ok(waitedMs < WAIT_MS_MAX, `waited in vain until ${what}`)
      await sleep(this.#operator.world, POLL_MS)
    }
  }

  #isInSync(): boolean {
    for (const { partitions } of this.image.topics()) {
      for (const [, { isr, replicas, leader }] of partitions.entries()) {
        if (leader < 0 || isr.length < replicas.length) return false
      }
    }
    return true
  }

  async #install(server: SimServer): Promise<void> {
    const { node, properties } = server
    if (!node.isAlive) node.restart()
    node.clockOffsetMs = this.#operator.clockOffsetMs

    await node.world.disk.removeTree(properties['log.dirs'])
    await formatStorage(node.world, { config: loadBrokerConfig({ properties }).config, clusterId: this.clusterId })

    server.remoteStore = this.store
    server.boot()
    await this.until(`${node.name} runs`, () => server.isUp)
  }
}
