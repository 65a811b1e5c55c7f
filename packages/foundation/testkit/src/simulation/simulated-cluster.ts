// Real brokers and a real client in virtual time, for tests of the parts that are built on Kafka. A scenario is an
// async function. It makes requests fail with `inject`, and acts between two requests with `before`. A fault without an
// effect, `{}`, counts requests.
import assert from 'node:assert/strict'
import { type BrokerServer, type InterceptedRequest, isNodeClientId, type RequestInterceptor } from '@odradek/broker'
import type { Admin, ConsumerRecord, KafkaOptions } from '@odradek/client'
import { readRanges } from '@odradek/client/internal'
import {
  type ActiveFault,
  type ApiName,
  injectInto,
  type RequestFault,
  RequestFaults
} from '@odradek/embedded/request-faults'
import { apiKeys } from '@odradek/protocol'
import { Kafka } from '@odradek/queue'
import type { LogLevel, World } from '@odradek/world'
import type { Simulation } from '@odradek/world/sim'
import { PORT, placeNode, SimBroker } from './sim-broker.ts'
import { simulate } from './simulate.ts'

export interface ClusterOptions {
  /** The hosts are `NAME-1`, `NAME-2` and so on. Default `broker`. */
  readonly name?: string
  /** Default 1. The first broker is also the controller. */
  readonly brokerCount?: number
  /** The feature level. Default: the latest. */
  readonly releaseVersion?: string
  /** The numbers of partitions, by topic. */
  readonly topics?: Readonly<Record<string, number>>
  /** Another listener of each broker, such as `CLIENTS://:9094`. */
  readonly extraListener?: string
  /** Settings of all brokers. `undefined` gives a setting Kafka's default. */
  readonly settings?: Readonly<Record<string, string | undefined>>
}

/** A machine for the part under test, with the lines that it has logged. */
export interface Machine {
  readonly world: World
  readonly warnings: string[]
  /** Each message is followed by its error. */
  readonly errors: string[]
  /** Resolves with the number of its connections, after those that are closing have ended. */
  openConnections(): Promise<number>
}

const SETTINGS = {
  'broker.session.timeout.ms': '60000',
  'offsets.topic.num.partitions': '1',
  'offsets.topic.replication.factor': '1',
  'transaction.state.log.num.partitions': '1',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '500',
  'group.initial.rebalance.delay.ms': '0',
  'group.min.session.timeout.ms': '1000'
}
/** The id of the test's client, which faults do not affect. */
const TEST_CLIENT_ID = 'test'

/** A simulation in which only the scenario causes faults and long delays. `SEEDS=7` gives it other short delays. */
export const CALM = {
  seed: Number(process.env.SEEDS) || 1,
  network: { slowChance: 0, segmentBytes: [65_536, 65_536] },
  disk: { slowChance: 0 }
} as const

/** Starts a cluster, and runs the scenario to its end in virtual time. */
export async function withCluster(
  options: ClusterOptions,
  scenario: (cluster: SimulatedCluster) => Promise<void>
): Promise<void> {
  await simulate(CALM, (sim) => sim.complete(SimulatedCluster.create(sim, options).then(scenario)))
}

export class SimulatedCluster {
  readonly sim: Simulation
  readonly brokers: string[]
  /** The client of the test. No fault affects its requests. */
  readonly kafka: Kafka
  readonly admin: Admin
  /** The brokers that run, by their ids. */
  readonly servers = new Map<number, BrokerServer>()
  /** The last broker applies metadata changes with this delay. */
  metadataDelayMs = 0
  /** Sees each request of the other clients first. `handle` passes it on to the faults and the broker. */
  intercept: (request: InterceptedRequest, handle: () => Handled) => Handled = (_, handle) => handle()
  readonly #nodes: SimBroker[]
  readonly #faults = new Map<number, RequestFaults>()
  readonly #actions = new Map<ApiName, () => unknown>()
  #heldCount = 0

  protected constructor(sim: Simulation, options: ClusterOptions) {
    this.sim = sim
    this.#nodes = createNodes(sim, options)
    this.brokers = this.#nodes.map(({ host }) => `${host}:${PORT}`)
    this.kafka = this.connect(sim.node('client').world, { clientId: TEST_CLIENT_ID })
    this.admin = this.kafka.admin()
  }

  /** Resolves only while the simulation runs. */
  static async create(sim: Simulation, options: ClusterOptions = {}): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(sim, options)
    await cluster.boot(options)
    return cluster
  }

  protected async boot({ topics = {}, releaseVersion }: ClusterOptions): Promise<void> {
    for (const node of this.#nodes) await node.format(releaseVersion)
    await Promise.all(this.#nodes.map((node) => this.#startBroker(node)))
    await this.createTopics(topics)
  }

  connect(world: World, options: Omit<KafkaOptions, 'brokers' | 'world'> = {}): Kafka {
    return new Kafka({ ...options, brokers: this.brokers, world })
  }

  machine(name: string): Machine {
    const { world, host } = this.sim.node(name)
    const warnings: string[] = []
    const errors: string[] = []
    const log = (level: LogLevel, logger: string, message: string, error?: unknown): void => {
      if (level === 'WARN') warnings.push(message)
      if (level === 'ERROR') errors.push(error === undefined ? message : `${message} ${error}`)
      world.logger.log(level, logger, message, error)
    }
    const isEnabled: World['logger']['isEnabled'] = (...args) => world.logger.isEnabled(...args)
    const openConnections = () => this.sleep(1000).then(() => host.sockets.size)
    return { world: { ...world, logger: { log, isEnabled } }, warnings, errors, openConnections }
  }

  /** As `inject` of the embedded broker, for all brokers. */
  inject(api: ApiName, fault: RequestFault): ActiveFault {
    return injectInto([...this.#faults.values()], api, fault)
  }

  /** Holds the next request of this API until `action` has finished, and then resolves. */
  before(api: ApiName, action: () => unknown): Promise<void> {
    return new Promise((resolve) => this.#actions.set(api, () => Promise.try(action).then(() => resolve())))
  }

  /** Separates a machine from all brokers until the result is disposed. */
  cutOff(machine: string): Disposable {
    this.sim.network.isolate(machine)
    return { [Symbol.dispose]: () => this.sim.network.heal(machine) }
  }

  /** Stops a broker cleanly, so that the controller fences it at once. */
  async stopBroker(id: number): Promise<void> {
    await this.servers.get(id)?.shutdown()
    this.servers.delete(id)
    this.#nodes[id - 1].kill()
  }

  /** Kills the process of a broker, and starts it again after a time. */
  async killBroker(id: number, downMs: number): Promise<void> {
    this.#nodes[id - 1].kill()
    await this.sleep(downMs)
    await this.restartBroker(id)
  }

  /** Starts a broker that was stopped. */
  async restartBroker(id: number): Promise<void> {
    const broker = this.#nodes[id - 1]
    broker.node.restart()
    await this.#startBroker(broker)
  }

  /** All brokers lose power, along with their unsynced data. Resolves when they have restarted. */
  async losePower(): Promise<void> {
    for (const { node } of this.#nodes) {
      node.losePower()
      node.restart()
    }
    await Promise.all(this.#nodes.map((node) => this.#startBroker(node)))
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.sim.at(ms, 'sleep', resolve))
  }

  async until(isDone: () => unknown, timeoutMs = 60_000): Promise<void> {
    for (const endMs = this.sim.nowMs + timeoutMs; !(await isDone()); await this.sleep(100)) {
      assert.ok(this.sim.nowMs < endMs, `never: ${isDone}`)
    }
  }

  async createTopics(partitionCounts: Readonly<Record<string, number>>): Promise<void> {
    const topics = Object.entries(partitionCounts).map(([name, numPartitions]) => ({ name, numPartitions }))
    if (topics.length > 0) await this.admin.createTopics(topics)
  }

  /** Returns all records of a topic, partition by partition. A missing topic has none. */
  async read(
    topic: string,
    isolationLevel: 'read_committed' | 'read_uncommitted' = 'read_committed'
  ): Promise<ConsumerRecord[]> {
    const { values } = await this.admin.describeTopics([topic]).outcomes()
    const partitions = values.get(topic)?.partitions.map((_, partition) => ({ topic, partition })) ?? []
    const records: ConsumerRecord[] = []

    for (const partition of partitions) {
      await using consumer = this.kafka.consumer({ isolationLevel, autoOffsetReset: 'earliest', fetchMaxWaitMs: 10 })
      const [end] = (await consumer.endOffsets([partition])).values()
      for await (const polled of readRanges(consumer, [{ ...partition, end }], { includesLater: true }))
        records.push(...polled)
    }
    return records
  }

  /** Returns the committed values of a topic as texts. */
  async values(topic: string): Promise<string[]> {
    return (await this.read(topic)).map(({ rawValue }) => String(rawValue))
  }

  async #startBroker(broker: SimBroker): Promise<void> {
    const id = this.#nodes.indexOf(broker) + 1
    const faults = new RequestFaults(broker.node.world.timers)
    const isLast = id === this.#nodes.length
    const mayHold = (): boolean => faults.mayHold || this.#actions.size > 0 || this.#heldCount > 0
    const interceptor: RequestInterceptor = {
      get mayHold() {
        return mayHold()
      },
      intercept: (request) => this.#intercept(request, faults),
      onImage: (apply) => {
        if (isLast && this.metadataDelayMs > 0) this.sim.at(this.metadataDelayMs, 'late metadata', apply)
        else apply()
      }
    }
    this.#faults.set(id, faults)
    this.servers.set(id, await broker.startServer({ interceptor }))
  }

  #intercept(request: InterceptedRequest, faults: RequestFaults): Handled {
    if (request.clientId === TEST_CLIENT_ID || isNodeClientId(request.clientId)) return request.proceed()

    const api = apiKeys.get(request.apiKey)?.name as ApiName
    const handle = (): Handled => this.intercept(request, () => faults.intercept(request))

    const action = this.#actions.get(api)
    if (action === undefined) return handle()
    this.#actions.delete(api)
    this.#heldCount++
    return Promise.resolve(action())
      .catch((error) => this.sim.fail(error))
      .then(handle)
      .finally(() => this.#heldCount--)
  }
}

type Handled = ReturnType<RequestInterceptor['intercept']>

function createNodes(sim: Simulation, { name = 'broker', brokerCount = 1, extraListener, settings }: ClusterOptions) {
  const brokers = Array.from({ length: brokerCount }, (_, at) => at + 1)
  const layout = { brokers, voters: [1], hostOf: (id: number) => `${name}-${id}`, extraListener, bindsHost: true }
  return brokers.map((id) => {
    const given = Object.entries<string | undefined>({ ...placeNode(layout, id), ...SETTINGS, ...settings })
    const defined = given.flatMap(([setting, value]) => (value === undefined ? [] : [[setting, value]]))
    const broker = new SimBroker(sim, layout.hostOf(id), Object.fromEntries(defined))
    broker.clusterId = Buffer.from(name.padEnd(16, '.')).toString('base64url')
    return broker
  })
}
