// Real nodes of one cluster in the simulated world, and the oracles that watch the replicas of a topic after every
// event.
import assert from 'node:assert/strict'
import type { BrokerServer } from '@odradek/broker'
import { RequestFaults } from '@odradek/embedded/request-faults'
import { imageHash, type MetadataImage } from '@odradek/metadata'
import { CreateTopicsRequest, CreateTopicsResponse } from '@odradek/protocol'
import type { SimulatedStore } from '@odradek/remote/sim'
import { PORT, placeNode, type Release, SimBroker, SimNodes } from '@odradek/testkit/broker'
import { SimClient } from '@odradek/testkit/client'
import type { World } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import type { Partition } from '../../packages/node/broker/src/replica/partition.ts'
import { watchConfirmations } from './leadership/confirmation-oracle.ts'
import { LogOracle, type Registration, type WatchedReplica } from './log-oracle.ts'

export interface ClusterOptions {
  readonly brokers: number
  readonly partitions?: number
  readonly replicationFactor?: number
  readonly topicConfigs?: Readonly<Record<string, string>>
  /** Another listener of each broker, such as `CLIENTS://:9094`. */
  readonly extraListener?: string
  /** Settings of all nodes. */
  readonly settings?: Readonly<Record<string, string>>
  /** The first three brokers are the controllers too. Default: one separate controller node. */
  readonly isCombined?: boolean
  /** The version that the disks are formatted with. Default: the newest. */
  readonly releaseVersion?: string
  /** Replaces the remote store that `settings` name. */
  readonly remoteStore?: SimulatedStore
  /** Enables `inject`. */
  readonly hasFaults?: boolean
  /** The release that a broker runs instead of these sources. */
  readonly releaseOf?: (brokerId: number) => Release | undefined
}

export const TOPIC = 'events'
export { PORT }

const CONTROLLER_ID = 100

/** A node whose confirmations are checked, and that starts again after a full disk. */
export class SimServer extends SimBroker {
  readonly id: number
  remoteStore: SimulatedStore | undefined
  /** Set before the first start, where a test makes requests fail. Each process gets its own. */
  faults: RequestFaults | undefined
  /** Takes the next halt or failed start, after which the node stays down. */
  onExpectedHalt: ((error: unknown) => void) | undefined
  #isStopping = false

  constructor(sim: Simulation, id: number, properties: Readonly<Record<string, string>>) {
    super(sim, hostOf(id), { 'node.id': String(id), ...properties })
    this.id = id
  }

  /** Starts a stopped broker with an empty, formatted log directory. */
  async bootWithNewDisk(): Promise<void> {
    const world = this.node.restart()
    this.server = undefined
    this.properties['log.dirs'] += '-new'
    await this.sim.complete(this.format())
    this.boot(world)
  }

  /** True while the node is started and running. */
  get isUp(): boolean {
    return this.server !== undefined && this.node.isAlive && !this.#isStopping
  }

  protected override prepareStart({ timers }: World) {
    this.#isStopping = false
    this.faults &&= new RequestFaults(timers)
    return { remoteStorage: this.remoteStore?.connect(timers), interceptor: this.faults }
  }

  protected override onStarted(server: BrokerServer): void {
    super.onStarted(server)
    if (this.release === undefined) watchConfirmations(this.sim, server)
  }

  /** Any failure other than a full disk fails the seed. */
  protected override onFailedStart(error: unknown): void {
    this.onHalt('it does not start', error)
  }

  /** A controlled shutdown, after which the process exits. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await this.server?.shutdown()
    this.node.kill()
  }

  /** A controlled shutdown, and a new start after the pause. */
  restartCleanly(pauseMs: number): void {
    const { node } = this
    const { process } = node
    this.#isStopping = true
    void this.server?.shutdown().then(() => {
      if (!process.isAlive) return
      node.kill()
      this.#startWithRoom(pauseMs)
    })
  }

  /** A node without room on its disk stops. It starts again when there is some. */
  onHalt(reason: string, error: unknown): void {
    const { node } = this
    if (this.onExpectedHalt !== undefined) {
      this.onExpectedHalt(error)
      this.onExpectedHalt = undefined
      node.kill()
      return
    }
    if (node.storage.conditions.capacityBytes === Infinity && !isFullDisk(error))
      this.sim.fail(new Error(`${node.name} stopped: ${reason}`, { cause: error }))
    node.kill()
    this.#startWithRoom()
  }

  #startWithRoom(pauseMs = 500): void {
    this.sim.at(pauseMs, 'look for room', () => {
      if (this.node.isAlive) return
      if (this.node.storage.conditions.capacityBytes < Infinity) this.#startWithRoom()
      else this.boot(this.node.restart())
    })
  }
}

function isFullDisk(error: unknown): boolean {
  return error instanceof Error && ((error as NodeJS.ErrnoException).code === 'ENOSPC' || isFullDisk(error.cause))
}

const clusters = new WeakMap<Simulation, SimCluster>()

export class SimCluster extends SimNodes<SimServer> {
  /** Undefined where the brokers are the controllers. */
  readonly controller: SimServer | undefined
  readonly brokers: SimServer[] = []
  readonly oracles: LogOracle[] = []
  isHealed = false
  /** The state of the topic's partitions, from `#registeredIn`. */
  #registrations: readonly Registration[] = []
  #registeredIn: MetadataImage | undefined

  static async start(sim: Simulation, options: ClusterOptions): Promise<SimCluster> {
    const { partitions = 1, replicationFactor = options.brokers, topicConfigs = {} } = options
    const cluster = new SimCluster(sim, options)
    for (const server of cluster.servers) server.remoteStore = options.remoteStore
    for (const server of options.hasFaults ? cluster.brokers : [])
      server.faults = new RequestFaults(server.node.world.timers)
    for (const broker of cluster.brokers) broker.release = options.releaseOf?.(broker.id)
    await cluster.startNodes((server) => server.boot(), options.releaseVersion)
    await sim.complete(
      cluster.#createTopic({ name: TOPIC, numPartitions: partitions, replicationFactor, topicConfigs })
    )
    for (let index = 0; index < partitions; index++)
      cluster.oracles.push(new LogOracle(Number(topicConfigs['min.insync.replicas'] ?? 1)))
    cluster.#check()
    sim.addInvariant('committed records stay on all replicas', () => cluster.#check())
    return cluster
  }

  private constructor(sim: Simulation, { brokers, extraListener, settings = {}, isCombined = false }: ClusterOptions) {
    super(sim)
    clusters.set(sim, this)
    const ids = Array.from({ length: brokers }, (_, index) => index + 1)
    const layout = { brokers: ids, voters: isCombined ? ids.slice(0, 3) : [CONTROLLER_ID], hostOf, extraListener }
    const common = {
      'broker.session.timeout.ms': '3000',
      'broker.heartbeat.interval.ms': '500',
      'replica.lag.time.max.ms': '3000',
      ...settings
    }
    const create = (id: number) => new SimServer(sim, id, { ...placeNode(layout, id), ...common })
    if (!isCombined) this.controller = create(CONTROLLER_ID)
    this.brokers.push(...ids.map(create))
  }

  async #createTopic(topic: {
    name: string
    numPartitions: number
    replicationFactor: number
    topicConfigs: object
  }): Promise<void> {
    const client = await SimClient.connect(this.sim.node('admin').world, hostOf(1), PORT)
    const { topicConfigs, ...wanted } = topic
    const configs = Object.entries(topicConfigs).map(([name, value]) => ({ name, value: String(value) }))
    const { topics } = await client.request(CreateTopicsRequest, CreateTopicsResponse, 7, {
      timeoutMs: 10_000,
      topics: [{ ...wanted, configs }]
    })
    client.close()
    assert.equal(topics[0].errorCode, 0, topics[0].errorMessage ?? '')
  }

  get servers(): readonly SimServer[] {
    return this.controller === undefined ? this.brokers : [this.controller, ...this.brokers]
  }

  /** The handler for the option `onHalt` of the simulation. */
  static onHalt(node: SimNode, reason: string, error: unknown): void {
    clusters.get(node.simulation)?.serverOf(node).onHalt(reason, error)
  }

  /** All faults end; stopped nodes start again as planned. */
  heal(): void {
    this.isHealed = true
    this.sim.network.heal()
    for (const { node } of this.servers) {
      node.resume()
      node.storage.conditions.capacityBytes = Infinity
    }
  }

  serverOf(node: SimNode): SimServer {
    return this.servers.find((server) => server.node === node) as SimServer
  }

  registration(partition = 0): Registration {
    const registration = this.image.partition(TOPIC, partition)
    assert.ok(registration !== undefined)
    return registration
  }

  replica(id: number, partition = 0): Partition | undefined {
    const broker = this.brokers[id - 1]
    return broker?.node.isAlive ? broker.server?.replicas.get(TOPIC, partition) : undefined
  }

  #check(): void {
    const { image } = this
    if (image !== this.#registeredIn) {
      const before = this.#registrations
      this.#registrations = this.oracles.map((_, index) => this.registration(index))
      for (const [index, state] of this.#registrations.entries())
        if (state !== before[index]) this.#logState(index, state)
      this.#registeredIn = image
    }
    for (const [index, oracle] of this.oracles.entries()) {
      const replicas: WatchedReplica[] = []
      for (const { id, node } of this.brokers) {
        const partition = this.replica(id, index)
        // The recovery of a torn log is not over.
        if (partition !== undefined && partition.log.damage.tornOffset === undefined)
          replicas.push({ id, partition, storage: node.storage })
      }
      oracle.check(replicas, this.#registrations[index])
    }
  }

  /** SIM_LOG shows the decisions of the controller between the lines of the nodes. */
  #logState(partition: number, { leader, leaderEpoch, replicas, isr, elr }: Registration): void {
    const state = `leader ${leader} in epoch ${leaderEpoch}, replicas [${replicas}], isr [${isr}], elr [${elr}]`
    this.sim.node('admin').world.logger.log('INFO', 'state.change.logger', `${TOPIC}-${partition} has ${state}`)
  }

  /** All replicas of all topics are in sync. */
  get isInSync(): boolean {
    for (const { partitions } of this.image.topics())
      for (const [, { isr, replicas, leader }] of partitions.entries())
        if (leader < 0 || isr.length < replicas.length) return false
    return true
  }

  /** Runs until all nodes have the newest metadata, and all replicas are in sync and have everything. */
  async settle(): Promise<void> {
    const images = () => this.servers.map(({ isUp, server }) => (isUp ? server?.image : undefined))
    const isCurrent = () => images().every((image) => image?.provenance.offset === this.image.provenance.offset)
    const until = () => this.oracles.every((_, index) => this.#isSettled(index)) && this.isInSync && isCurrent()
    await this.sim.run({ until, maxVirtualMs: 120_000 })
    assert.equal(
      new Set(images().map((image) => image && imageHash(image))).size,
      1,
      'all nodes have the same metadata at one offset'
    )
  }

  #isSettled(partition: number): boolean {
    const { isr, leader, replicas } = this.registration(partition)
    if (leader < 0 || isr.length < replicas.length) return false
    const logs = replicas.map((id) => this.replica(id, partition)?.log)
    const end = logs[0]?.logEndOffset
    return end !== undefined && logs.every((log) => log?.logEndOffset === end && log.highWatermark === end)
  }
}

export function hostOf(id: number): string {
  return id === CONTROLLER_ID ? 'controller' : `broker${id}`
}
