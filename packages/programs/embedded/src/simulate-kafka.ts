// Runs a cluster in virtual time. The real brokers and the real client each run on a simulated machine, with optional
// fault injection. A simulated minute takes a fraction of a second, and the same seed reproduces the same run.
import { inspect } from 'node:util'
import {
  createPrng,
  type DurationInput,
  type DurationLike,
  errorText,
  OdradekError,
  readDuration,
  readDurationSetting,
  toPlainObject,
  withDurations
} from '@odradek/base'
import { BrokerServer } from '@odradek/broker'
import type { KafkaOptions } from '@odradek/client'
import { worldOf } from '@odradek/client/internal'
import { loadBrokerConfig } from '@odradek/config'
import { formatStorage } from '@odradek/metadata'
import { Kafka } from '@odradek/queue'
import { KafkaStreams, type StreamsOptions, type Topology } from '@odradek/streams'
import { sleep } from '@odradek/world'
import { createSimulation, type SimNode, type Simulation } from '@odradek/world/sim'
import { checkNames } from './check-names.ts'
import { createTopics, type WantedTopic } from './start-kafka.ts'
import { useVirtualDate, useVirtualTemporal } from './virtual-date.ts'

export type SimulatedFault =
  /** The broker is killed, as by `kill -9`, and is later restarted automatically. */
  | 'kill'
  /** The broker is suspended, and its connections stay open. */
  | 'pause'
  /** A network partition isolates the broker from all other brokers and clients. */
  | 'partition'
  /** Traffic from clients and other brokers is delayed. */
  | 'slow'
  /** All of the broker's connections are reset. */
  | 'reset'

export interface SimulateKafkaOptions {
  /** The number of brokers. Default 3. */
  readonly brokers?: number
  readonly topics?: readonly WantedTopic[]
  /** Kafka settings by name, for all brokers. */
  readonly config?: Readonly<Record<string, string | number | boolean | DurationLike>>
  /**
   * The number of runs, each with different delays and faults, or a list of seeds. For example, `[17]` reproduces run
   * 17. Default 1.
   */
  readonly seeds?: number | readonly number[]
  /** The kinds of fault to inject at random while the scenario runs, into one broker at a time. Default: none. */
  readonly faults?: readonly SimulatedFault[]
  /** The virtual time in ms after which a run fails. Skipped time does not count. Default: one hour. */
  readonly maxVirtualMs?: DurationInput
  /**
   * Replaces the global `Date`, so that `new Date()` shows the virtual time. Set it to false for a library that compares
   * a date's `constructor` with a `Date` that it saved before the scenario. `Date.now()` stays virtual. Default true.
   */
  readonly replaceDate?: boolean
}

type ClientOptions = Omit<KafkaOptions, 'brokers' | 'world'>
type ApplicationOptions = Omit<StreamsOptions, 'brokers' | 'world'>

/** An application process on a separate machine. */
export interface SimulatedProcess {
  readonly kafka: Kafka
  /**
   * Creates a Streams instance that is killed with this process. Call its `start()`. Its stores are in memory, even
   * with `stateDir`, so each instance restores them from their changelogs, as on a new machine.
   */
  readonly streams: (topology: Topology, options: ApplicationOptions) => KafkaStreams
  /** Sleeps in virtual time, and never resolves once the process is killed. */
  readonly sleep: (ms: DurationInput) => Promise<void>
  /**
   * Ends the process, as `kill -9` does. Its connections close, it commits and sends nothing more, and its pending
   * calls never settle. Idempotent.
   */
  readonly kill: () => void
}

export interface SimulatedBroker {
  readonly id: number
  kill(): void
  /** Restarts a killed broker with its data. */
  start(): void
  pause(): void
  resume(): void
  /** Disconnects the broker from all other brokers and clients. */
  cutOff(): void
  rejoin(): void
}

export interface SimulatedKafka {
  readonly seed: number
  readonly brokers: readonly SimulatedBroker[]
  /** Creates a client on a separate machine. */
  readonly kafka: (options?: ClientOptions) => Kafka
  /** Creates a Streams instance on a separate machine, as `spawn().streams()` does. */
  readonly streams: SimulatedProcess['streams']
  /** Like `kafka`, but returns a process that the scenario can kill. */
  readonly spawn: (options?: ClientOptions) => SimulatedProcess
  /** Sleeps in virtual time, while all machines run. */
  readonly sleep: (ms: DurationInput) => Promise<void>
  /**
   * Moves all clocks and timers forward by `ms`, at a cost that does not depend on `ms`. All machines are frozen until
   * the last second, in which overdue timers fire once. Sessions, locks and pending calls can therefore time out.
   */
  readonly skip: (ms: DurationInput) => Promise<void>
  /**
   * Returns the clients' virtual time, in ms since the epoch. `Date` and `Temporal.Now` show the same time.
   * Using real timers during a scenario is an error.
   */
  readonly now: () => number
}

const optionNames: readonly (keyof SimulateKafkaOptions)[] = [
  'brokers',
  'topics',
  'config',
  'seeds',
  'faults',
  'maxVirtualMs',
  'replaceDate'
]
const FAULTS: readonly SimulatedFault[] = ['kill', 'pause', 'partition', 'slow', 'reset']
const PORT = 9092
const CONTROLLER_PORT = 9093
const CONTROLLERS_MAX = 3
const CLUSTER_ID = 'c2ltdWxhdGVkLWNsdXN0ZQ'
const START_MAX_MS = 60_000
/** The longest time between two faults, and the longest duration of a fault. */
const FAULT_INTERVAL_MAX_MS = 8_000
const FAULT_MAX_MS = 6_000
const HOUR_MS = 3_600_000
/** Ends a loop in which no virtual time passes. */
const EVENTS_PER_HOUR_MAX = 10_000_000
/** The end of a skip, in which the machines run and do their overdue work. */
const CATCH_UP_MS = 1_000
/** Virtual time is a float, which must still resolve microseconds. */
const YEARS_MAX = 100
const ELAPSED_MAX_MS = YEARS_MAX * 366 * 24 * HOUR_MS

/** Runs the scenario once for each seed. Rejects with the first failing seed and its error. */
export async function simulateKafka(
  options: SimulateKafkaOptions,
  scenario: (cluster: SimulatedKafka) => Promise<void>
): Promise<void> {
  checkOptions(options)
  const { seeds = 1, topics = [], faults = [], maxVirtualMs = HOUR_MS } = withDurations('simulateKafka', options)
  const maxEvents = EVENTS_PER_HOUR_MAX * Math.ceil(maxVirtualMs / HOUR_MS)
  for (const seed of typeof seeds === 'number' ? Array.from({ length: seeds }, (_, index) => index + 1) : seeds) {
    const sim = createSimulation({ seed, logLevel: 'ERROR', allowsDateNow: true })
    try {
      const cluster = new Cluster(sim, seed, options)
      using _date = useVirtualDate(cluster.now, options)
      using _temporal = useVirtualTemporal(cluster.now)
      await cluster.start(topics)
      const done = scenario(cluster)
      if (faults.length > 0) cluster.injectRandomFaults(faults)
      const timeLimitHint = 'skip() long waits, or raise maxVirtualMs'
      await sim.complete(done, { maxVirtualMs, maxEvents, timeLimitHint })
    } catch (error) {
      const reason = errorText(error)
      throw new Error(`Seed ${seed} failed (\`seeds: [${seed}]\` runs it again): ${reason}`, { cause: error })
    }
  }
}

/** A scenario that never runs, or runs without its faults, would pass without having tested anything. */
function checkOptions(options: SimulateKafkaOptions): void {
  checkNames('simulateKafka', options, optionNames)
  const {
    brokers = 3,
    seeds = 1,
    faults = [],
    maxVirtualMs = HOUR_MS,
    replaceDate = true
  } = withDurations('simulateKafka', options, configInvalid)
  const refuse = (name: keyof SimulateKafkaOptions, wanted: string): never => {
    throw new OdradekError(
      'CONFIG_INVALID',
      `simulateKafka: ${name} must be ${wanted}, not ${JSON.stringify(options[name])}`
    )
  }
  const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) > 0
  if (!isCount(brokers)) refuse('brokers', 'a positive integer')
  if (!(Array.isArray(seeds) ? seeds.length > 0 : isCount(seeds)))
    refuse('seeds', 'a positive integer, or a list of seeds such as [17]')
  if (!Array.isArray(faults) || !faults.every((fault) => FAULTS.includes(fault)))
    refuse('faults', `a list with some of ${FAULTS.join(', ')}`)
  if (!isCount(maxVirtualMs)) refuse('maxVirtualMs', 'a positive integer')
  if (typeof replaceDate !== 'boolean') refuse('replaceDate', 'true or false')
}

class Cluster implements SimulatedKafka {
  readonly seed: number
  readonly brokers: readonly Broker[]
  readonly #sim: Simulation
  #clients = 0

  constructor(sim: Simulation, seed: number, { brokers = 3, config = {} }: SimulateKafkaOptions) {
    this.#sim = sim
    this.seed = seed
    const ids = Array.from({ length: brokers }, (_, index) => index + 1)
    const voters = ids.slice(0, CONTROLLERS_MAX)
    const given = Object.fromEntries(
      Object.entries(toPlainObject(config)).map(([name, value]) => [name, String(readDurationSetting(name, value))])
    )
    this.brokers = ids.map((id) => {
      const isController = voters.includes(id)
      return new Broker(sim, id, {
        'node.id': String(id),
        'process.roles': isController ? 'broker,controller' : 'broker',
        listeners: `PLAINTEXT://${brokerHost(id)}:${PORT}${isController ? `,CONTROLLER://${brokerHost(id)}:${CONTROLLER_PORT}` : ''}`,
        'controller.listener.names': 'CONTROLLER',
        'controller.quorum.voters': voters.map((voter) => `${voter}@${brokerHost(voter)}:${CONTROLLER_PORT}`).join(),
        'log.dirs': '/data',
        'default.replication.factor': String(Math.min(brokers, 3)),
        'min.insync.replicas': String(Math.min(brokers, 2)),
        'offsets.topic.replication.factor': String(Math.min(brokers, 3)),
        'transaction.state.log.replication.factor': String(Math.min(brokers, 3)),
        'transaction.state.log.min.isr': String(Math.min(brokers, 2)),
        'share.coordinator.state.topic.replication.factor': String(Math.min(brokers, 3)),
        'share.coordinator.state.topic.min.isr': String(Math.min(brokers, 2)),
        'group.initial.rebalance.delay.ms': '0',
        'odradek.apply.fewer.replicas.enable': 'true',
        ...given
      })
    })
  }

  async start(topics: readonly WantedTopic[]): Promise<void> {
    for (const broker of this.brokers) await this.#sim.complete(broker.format())
    for (const broker of this.brokers) broker.boot()
    await this.#sim.run({
      until: () => this.brokers.every(({ server }) => server !== undefined),
      maxVirtualMs: START_MAX_MS
    })
    const servers = this.brokers.flatMap(({ server }) => server ?? [])
    await this.#sim.complete(createTopics(servers, topics))
  }

  readonly kafka = (options?: ClientOptions): Kafka => this.spawn(options).kafka

  readonly streams: SimulatedProcess['streams'] = (topology, options) => this.spawn().streams(topology, options)

  readonly spawn = ({ logger, ...options }: ClientOptions = {}): SimulatedProcess => {
    const node = this.#sim.node(`client-${++this.#clients}`)
    const world = logger === undefined ? node.world : { ...node.world, logger: worldOf({ logger }).logger }
    const brokers = this.brokers.map(({ id }) => `${brokerHost(id)}:${PORT}`)
    return {
      kafka: new Kafka({ ...options, brokers, world }),
      streams: (topology, given) => {
        // Stores on disk use a native library, which would bypass the simulated disk.
        const { stateDir: _dir, 'state.dir': _dottedDir, 'bootstrap.servers': _servers, logger: own, ...rest } = given
        const logged = own === undefined ? world : { ...world, logger: worldOf({ logger: own }).logger }
        return new KafkaStreams(topology, { ...options, ...rest, brokers, world: logged })
      },
      sleep: (ms) => sleep(world, readDuration('sleep()', ms, configInvalid)),
      kill: () => node.kill()
    }
  }

  readonly sleep = (ms: DurationInput): Promise<void> =>
    new Promise((resolve) => void this.#sim.at(readDuration('sleep()', ms, configInvalid), 'sleep', resolve))

  /** Not async, so that an invalid call fails the scenario even without `await`. */
  readonly skip = (duration: DurationInput): Promise<void> => {
    const ms = readDuration('skip()', duration, configInvalid)
    if (!(ms >= 0 && this.#sim.nowMs + ms <= ELAPSED_MAX_MS)) {
      const wanted = `a number of ms from 0 up to a total of ${YEARS_MAX} years`
      throw new OdradekError('CONFIG_INVALID', `simulateKafka: skip takes ${wanted}, not ${inspect(ms)}`)
    }
    const runningMs = Math.min(ms, CATCH_UP_MS)
    this.#sim.skip(ms - runningMs)
    return this.sleep(runningMs)
  }

  readonly now = (): number => Math.floor(this.#sim.startMs + this.#sim.nowMs)

  injectRandomFaults(faults: readonly SimulatedFault[]): void {
    const random = createPrng(this.seed).fork('faults')
    const next = (): void => {
      this.#sim.at(random.below(FAULT_INTERVAL_MAX_MS), 'a fault begins', () => {
        const end = random.pick(this.brokers).injectFault(random.pick(faults), random.below(FAULT_MAX_MS))
        this.#sim.at(random.below(FAULT_MAX_MS), 'a fault ends', () => {
          end()
          next()
        })
      })
    }
    next()
  }
}

class Broker implements SimulatedBroker {
  readonly id: number
  server: BrokerServer | undefined
  readonly #sim: Simulation
  readonly #node: SimNode
  readonly #properties: Readonly<Record<string, string>>

  constructor(sim: Simulation, id: number, properties: Readonly<Record<string, string>>) {
    this.id = id
    this.#sim = sim
    this.#node = sim.node(brokerHost(id))
    this.#properties = properties
  }

  async format(): Promise<void> {
    const { config } = loadBrokerConfig({ properties: this.#properties })
    await formatStorage(this.#node.world, { config, clusterId: CLUSTER_ID })
  }

  /** Starts the broker in the current process of its machine. */
  boot(): void {
    const { process, world } = this.#node
    const { config } = loadBrokerConfig({ properties: this.#properties })
    BrokerServer.start({ world, config }).then(
      (server) => {
        if (process.isAlive) this.server = server
      },
      (error: unknown) => {
        if (process.isAlive) this.#sim.fail(error)
      }
    )
  }

  kill(): void {
    this.#node.kill()
    this.server = undefined
  }

  start(): void {
    if (this.#node.isAlive) return
    this.#node.restart()
    this.boot()
  }

  pause(): void {
    this.#node.suspend()
  }

  resume(): void {
    this.#node.resume()
  }

  cutOff(): void {
    this.#sim.network.isolate(this.#node.name)
  }

  rejoin(): void {
    this.#sim.network.heal(this.#node.name)
  }

  /** Returns a function that ends the fault. */
  injectFault(fault: SimulatedFault, ms: number): () => void {
    const { network } = this.#sim
    const others = this.#sim.nodes().map(({ name }) => name)
    switch (fault) {
      case 'kill':
        this.kill()
        return () => this.start()
      case 'pause':
        this.pause()
        return () => this.resume()
      case 'partition':
        this.cutOff()
        return () => this.rejoin()
      case 'slow':
        for (const name of others) {
          if (name !== this.#node.name) network.clog(name, this.#node.name, ms)
        }
        return () => undefined
      case 'reset':
        for (const name of others) network.resetConnections(name, this.#node.name)
        return () => undefined
    }
  }
}

function brokerHost(id: number): string {
  return `broker-${id}`
}

function configInvalid(message: string): Error {
  return new OdradekError('CONFIG_INVALID', message)
}
