// A simulated cluster with an operator's clients.
import assert from 'node:assert/strict'
import { INHERITED_SETTING, loadBrokerConfig } from '@odradek/config'
import { type ActiveFault, type ApiName, injectInto, type RequestFault } from '@odradek/embedded/request-faults'
import { formatStorage } from '@odradek/metadata'
import { Catalog, type Clients, LagWatch } from '@odradek/operations'
import {
  completeJoin,
  planJoin,
  readMembership,
  runTask,
  type Task,
  type TaskProgress,
  TaskSlot
} from '@odradek/operations/tasks'
import { Kafka } from '@odradek/queue'
import { SimulatedStore } from '@odradek/remote/sim'
import { readMetaProperties } from '@odradek/storage'
import { sweepSeeds } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import { sleep } from '@odradek/world'
import { type ClusterOptions, hostOf, SimCluster, SimServer, TOPIC } from '../../../../../test/cluster/sim-cluster.ts'

const SMALL = {
  'offsets.topic.num.partitions': '2',
  'offsets.topic.replication.factor': '1',
  'transaction.state.log.num.partitions': '2',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1',
  'group.initial.rebalance.delay.ms': '0'
}

export function scenario(
  name: string,
  { maxVirtualMs = 900_000, ...options }: ClusterOptions & { readonly maxVirtualMs?: number },
  run: (site: Site) => Promise<void>
): void {
  sweepSeeds(name, { seeds: 1 }, async (sim) => {
    sim.network.conditions.slowChance = 0
    const remoteStore = new SimulatedStore(sim.prng.fork('store'))
    const cluster = await SimCluster.start(sim, {
      ...options,
      remoteStore,
      hasFaults: true,
      settings: { ...SMALL, ...options.settings }
    })
    await cluster.settle()
    await sim.complete(run(new Site(cluster)), { maxVirtualMs })
  })
}

export class Site {
  readonly cluster: SimCluster
  readonly kafka: Kafka
  readonly clients: Clients

  constructor(cluster: SimCluster, host = 'operator') {
    const { world } = cluster.sim.node(host)
    const kafka = new Kafka({ world, brokers: cluster.brokers.map(({ id }) => `${hostOf(id)}:9092`).join() })
    const metadata = kafka.consumer({})
    this.cluster = cluster
    this.kafka = kafka
    this.clients = {
      world,
      metadata,
      admin: kafka.admin(),
      producer: kafka.producer(),
      catalog: new Catalog({ admin: kafka.admin(), metadata, world }),
      lags: new LagWatch(),
      task: new TaskSlot(),
      openAdmin: (address) => kafka.admin({ 'bootstrap.servers': address }),
      openQueue: (name) => kafka.queue(name),
      openResultQueue: (name, results) => kafka.queue(name, { results }),
      replayMetadataLog: () => assert.fail('no test reads the events'),
      openLargeProducer: () => assert.fail('no record is too large'),
      openConsumer: (settings) => kafka.consumer({ ...settings })
    }
  }

  pass = (ms: number): Promise<void> => sleep(this.clients.world, ms)

  /** Needs `odradek.metrics.listener` on port 9404. */
  async scrape(id: number): Promise<string> {
    const handle = this.cluster.brokers[id - 1].node.host.httpHandlers.get(9404) ?? assert.fail()
    const { body = '' } = await handle(
      partial({ method: 'GET', url: '/metrics', signal: new AbortController().signal })
    )
    return (await Array.fromAsync(body)).join('')
  }

  /** Lets the leaders see what their logs have now, and then advances all wall clocks by six minutes. */
  async letRecordsWait(): Promise<void> {
    await this.pass(61_000)
    this.cluster.sim.jumpWallClocks(360_000)
  }

  /** As `inject` of the embedded broker, for the brokers that run now, or for one of them. */
  inject(api: ApiName, fault: RequestFault, brokerId?: number): ActiveFault {
    const brokers = this.cluster.brokers.filter(({ id }) => id === (brokerId ?? id))
    return injectInto(
      brokers.flatMap(({ faults }) => faults ?? []),
      api,
      fault
    )
  }

  /** Creates a topic whose partitions have these replicas. */
  async create(name: string, ...replicas: number[][]): Promise<void> {
    await this.clients.admin.createTopics([{ name, replicasAssignments: { ...replicas } }])
    await this.pass(500)
  }

  /** The replicas in their order, by partition. */
  replicas(topic = TOPIC): (readonly number[])[] {
    return Array.from(
      (this.cluster.image.topic(topic) ?? assert.fail(topic)).partitions.entries(),
      ([, one]) => one.replicas
    )
  }

  async run(
    task: Promise<Task>,
    { throttle, watch }: { throttle?: number; watch?: (progress: TaskProgress, cancel: () => void) => void } = {}
  ): Promise<void> {
    const cancelling = new AbortController()
    const onProgress = (progress: TaskProgress) => watch?.(progress, () => cancelling.abort())
    await runTask(await task, { signal: cancelling.signal, throttle, onProgress })
    await this.pass(500)
  }

  async fill(kilobytes: number, topic = TOPIC): Promise<void> {
    const value = Buffer.alloc(10_000)
    for (let sent = 0; sent < kilobytes; sent += 10) await this.clients.producer.send(topic, { key: `${sent}`, value })
  }

  async kill(id: number): Promise<void> {
    this.cluster.brokers[id - 1].node.kill()
    await this.pass(6000)
  }

  get store(): SimulatedStore {
    return this.cluster.brokers[0].remoteStore ?? assert.fail()
  }

  storage(id: number) {
    return this.cluster.brokers[id - 1].node.storage
  }

  async configureCluster(name: string, value: string | number): Promise<void> {
    await this.clients.admin.incrementalAlterConfigs([{ type: 'BROKER', name: '', ops: [{ name, value }] }])
    await this.pass(500)
  }

  /** Changes a setting of a topic, or of the broker with that id. */
  async configure(of: string | number, name: string, value: string | number): Promise<void> {
    const type = typeof of === 'string' ? 'TOPIC' : 'BROKER'
    await this.clients.admin.incrementalAlterConfigs([{ type, name: String(of), ops: [{ name, value }] }])
    await this.pass(500)
  }

  /** The matching dynamic settings of all topics and brokers. */
  settings(pattern: RegExp): string[] {
    return [...this.cluster.image.configResources.values()]
      .flatMap(({ name, values }) => Array.from(values, (setting) => `${name} ${setting.join('=')}`))
      .filter((line) => pattern.test(line))
      .sort()
  }

  async stop(id: number): Promise<void> {
    const { server, node } = this.cluster.brokers[id - 1]
    await server?.shutdown()
    node.kill()
    await this.pass(1000)
  }

  async restart(id: number, settings: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.stop(id)
    Object.assign(this.cluster.brokers[id - 1].properties, settings)
    await this.start(id)
  }

  async start(id: number, { formats = false } = {}): Promise<void> {
    const server = this.cluster.brokers[id - 1]
    server.server = undefined
    const world = server.node.restart()
    if (formats) await server.format()
    server.boot(world)
    while (!server.isUp) await this.pass(500)
    await this.pass(3000)
  }

  async makeDynamic(): Promise<void> {
    await this.pass(5000)
    await this.clients.admin.updateFeatures({ 'kraft.version': { maxVersionLevel: 1 } })
    await this.pass(1000)
  }

  /** The steps of `odradek start --join`, with an empty disk. */
  async join(request: Parameters<typeof planJoin>[1], { asksForVote = true } = {}): Promise<void> {
    const { id, isVoter, clusterId, properties, inheritance } = await planJoin(this.clients, request)
    const server = new SimServer(this.cluster.sim, id, {
      ...properties,
      [INHERITED_SETTING]: JSON.stringify(inheritance),
      'log.dirs': '/joined',
      'process.roles': isVoter ? 'broker,controller' : 'broker',
      'controller.listener.names': 'CONTROLLER',
      listeners: `PLAINTEXT://:9092${isVoter ? ',CONTROLLER://:9093' : ''}`
    })
    const world = server.node.isAlive ? server.node.world : server.node.restart()
    const { config } = loadBrokerConfig(server)
    await formatStorage(world, { config, clusterId, noInitialControllers: config.quorumVoters.length === 0 })
    this.cluster.brokers[id - 1] = server
    server.boot(world)
    while (!server.isUp) await this.pass(500)
    const directoryId = (await readMetaProperties(world.disk, '/joined'))?.directoryId ?? assert.fail()
    const endpoints = isVoter && asksForVote ? [{ listener: 'CONTROLLER', host: hostOf(id), port: 9093 }] : []
    await completeJoin(this.clients, { id, directoryId, endpoints })
    await this.pass(3000)
  }

  /** The ids, with a star for a vote. */
  async nodes(): Promise<string> {
    return (await readMembership(this.clients)).nodes.map(({ id, vote }) => `${id}${vote ? '*' : ''}`).join(' ')
  }

  /** The replicas in sync, by partition. */
  isrs(topic = TOPIC): (readonly number[])[] {
    return [...(this.cluster.image.topic(topic) ?? assert.fail(topic)).partitions.entries()].map(([, { isr }]) =>
      isr.toSorted()
    )
  }
}
