// The machines of a queue scenario: brokers, workers, and the application that adds jobs.

import type { Prng } from '@odradek/base'
import { type Admin, type Producer, string } from '@odradek/client'
import { Kafka, type Queue, type QueueOptions } from '@odradek/queue'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { declareUser, Restrictions, restrictedOptions } from '../../../../../test/cluster/restricted/restrictions.ts'
import { hostOf, PORT, SimCluster } from '../../../../../test/cluster/sim-cluster.ts'
import {
  withoutDelayConditions,
  withoutWorkerExtensions
} from '../../../../../test/cluster/without-worker-extensions.ts'
import { type KeptJob, Model } from './model.ts'
import { DEAD_LETTERS, draw, GROUP, JOBS, PROGRAMS, QUEUE, type Style } from './programs.ts'

export interface Worker {
  readonly node: SimNode
  stop(): Promise<void>
  crash(): void
}

const RESTART_MS = 300
/** Where a worker without a dead letter topic keeps the jobs that have no delivery left. */
const UNFINISHED = `${JOBS.name}.unfinished`

/** The users of a restricted cluster. The application adds jobs in transactions, retries failed jobs, and trims. */
const USERS = [
  declareUser('worker', [{ role: 'queue-worker', names: { queue: [QUEUE] } }]),
  declareUser(
    'application',
    [
      { role: 'queue-producer', names: { queue: [QUEUE] } },
      { role: 'queue-operator', names: { queue: [QUEUE] } }
    ],
    [
      { resource: { type: 'transactionalId', name: 'application' }, operations: ['Write'] },
      { resource: { type: 'topic', name: `${QUEUE}.jobs` }, operations: ['Delete'] }
    ]
  )
].join('')

export interface Setup {
  readonly isLong: boolean
  readonly isRestricted: boolean
  /** An operator pauses and limits the queue. */
  readonly isOperated?: boolean
  /** Outages of the database are long, and workers wait for them. */
  readonly hasOutages?: boolean
  /** The topic and the application's clock change between adds, under leaders of this release or of an older one. */
  readonly changes?: 'current leaders' | 'old leaders'
}

export class Scenario {
  readonly sim: Simulation
  readonly cluster: SimCluster
  readonly style: Style
  readonly random: Prng
  readonly model = new Model()
  readonly workers = new Set<Worker>()
  readonly changes: Setup['changes']
  readonly application: SimNode
  readonly kafka: Kafka
  readonly admin: Admin
  readonly producer: Producer
  /** Undefined for the other styles. */
  readonly queue: Queue<string> | undefined
  /** In the other scenarios nothing crashes, so no job may run twice. */
  readonly hasFaults: boolean
  /** True if the brokers treat workers as Apache Kafka does. */
  readonly isLikeApache: boolean
  /** The client that pauses and limits the queue, if the scenario has one. */
  operator: Queue | undefined
  readonly #restrictions: Restrictions | undefined
  readonly #queueOptions: QueueOptions<string>
  #machines = 0

  static async start(sim: Simulation, style: Style, setup: Setup): Promise<Scenario> {
    const { isLong, isRestricted, isOperated, hasOutages = false } = setup
    const random = sim.prng.fork('life')
    const brokers = isLong && random.chance(0.3) ? 3 : 1
    const settings = brokerSettings(brokers)
    const options = isRestricted ? restrictedOptions(['worker', 'application'], settings) : { settings }
    const cluster = await SimCluster.start(sim, { brokers, isCombined: true, ...options })
    const restrictions = isRestricted
      ? await sim.complete(Restrictions.start({ sim, brokers: listAddresses(cluster) }, USERS))
      : undefined

    const scenario = new Scenario(cluster, style, random, restrictions, setup)
    scenario.model.waitsForDatabase = hasOutages
    if (isOperated) scenario.operator = scenario.connect('limiter').kafka.queue(QUEUE)
    await sim.complete(style === 'queue' ? scenario.#narrowWindow() : scenario.#setUpByHand())
    if (isRestricted) await sim.complete(scenario.#setUpAsAdministrator())
    return scenario
  }

  private constructor(
    cluster: SimCluster,
    style: Style,
    random: Prng,
    restrictions: Restrictions | undefined,
    { changes }: Setup
  ) {
    this.changes = changes
    this.#restrictions = restrictions
    this.sim = cluster.sim
    this.cluster = cluster
    this.style = style
    this.random = random
    this.hasFaults = random.chance(0.5)
    this.isLikeApache = random.chance(0.4)
    const { kafka, node } = this.connect('application')
    this.kafka = kafka
    this.application = node
    this.admin = (restrictions === undefined ? this.kafka : this.connect('administrator').kafka).admin()
    this.producer = this.kafka.producer()

    const options = draw<Omit<QueueOptions<string>, 'limits'>>(random, {
      value: [string()],
      failedRetentionMs: [undefined],
      interceptorClasses: [undefined],
      partitions: [undefined, 3],
      replicationFactor: [undefined, cluster.brokers.length]
    })
    this.#queueOptions = options
    this.queue = style === 'queue' ? this.kafka.queue(QUEUE, options) : undefined
  }

  get nowMs(): number {
    return Math.floor(this.sim.startMs + this.sim.nowMs)
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.sim.at(ms, 'sleep', resolve))
  }

  /** A client on a new machine. */
  connect(role: string): { kafka: Kafka; node: SimNode } {
    const node = this.sim.node(`${role}${++this.#machines}`)
    const own = this.changes === 'old leaders' ? withoutDelayConditions(node.world) : node.world
    const world = this.isLikeApache && role !== 'limiter' ? withoutWorkerExtensions(own) : own
    const login =
      role === 'administrator' ? undefined : this.#restrictions?.login(role === 'worker' ? role : 'application', world)
    return { kafka: new Kafka(login ?? { brokers: listAddresses(this.cluster), world }), node }
  }

  startWorker(concurrency?: number): void {
    const { sim, model, random, workers } = this
    const { kafka, node } = this.connect('worker')
    const stopping = new AbortController()
    const dead = Promise.withResolvers<void>()

    const crash = (): void => {
      node.kill()
      dead.resolve()
      model.disturb(this.nowMs)
      sim.at(RESTART_MS, 'restart a worker', () => {
        if (workers.delete(worker)) this.startWorker(concurrency)
      })
    }

    const process = { kafka, node, model, random, signal: stopping.signal, crash }
    const running = PROGRAMS[this.style](process, concurrency).catch((error) => {
      // A stop may report that it could not reach a broker.
      const isExcused = !workers.has(worker) && this.nowMs <= model.disturbedUntilMs
      if (!isExcused) sim.fail(error)
    })

    const stop = async (): Promise<void> => {
      workers.delete(worker)
      if (!node.isAlive) return

      // On Apache Kafka a clean stop costs each locked job a delivery.
      if (this.isLikeApache) model.faults++
      const usesSignal = this.style === 'stream' || random.chance(0.5)
      if (usesSignal) stopping.abort()
      const closed = usesSignal ? running.then(() => kafka.close()) : kafka.close()
      await Promise.race([closed, dead.promise])
      node.kill()
    }

    const worker = { node, stop, crash }
    workers.add(worker)
  }

  async stopWorkers(): Promise<void> {
    await Promise.all([...this.workers].map((worker) => worker.stop()))
  }

  /** The jobs that are kept as failed. Each is checked against the model. */
  async readKept(): Promise<KeptJob[]> {
    const failed = await this.queue?.listFailed({ limit: 10_000 })
    const listed = failed?.map(({ value, error }) => ({ name: String(value), errorName: error.name }))
    const kept = listed ?? (await this.#readDeadLetters())

    // A job that kills its process costs its neighbours up to half of their deliveries: 10 in a queue, else 5.
    const hasKiller = [...this.model.jobs.values()].some(({ kind }) => kind === 'killer')
    const deliveries = this.queue === undefined ? 4 : 8
    for (const job of kept) this.model.checkKept(job, hasKiller ? deliveries / 4 : deliveries)
    return kept
  }

  async #readDeadLetters(): Promise<KeptJob[]> {
    const topic = this.style === 'run with dead letters' ? DEAD_LETTERS : UNFINISHED
    if (this.cluster.image.topic(topic) === undefined) return []

    const [end] = (await this.admin.listOffsets([{ topic, partition: 0, spec: 'latest' }])).values()
    await using consumer = this.kafka.consumer({ autoOffsetReset: 'earliest' })
    consumer.assign([{ topic, partition: 0 }])

    const kept: KeptJob[] = []
    while (kept.length < end.offset) {
      for (const record of await consumer.poll(1000)) {
        kept.push({ name: String(record.value), errorName: String(record.header('dlq.error.name')) })
      }
    }
    return kept
  }

  /** A queue leaves a chosen value as it is. */
  async #narrowWindow(): Promise<void> {
    const ops = [{ name: 'share.partition.max.record.locks', value: '100' }]
    await this.admin.incrementalAlterConfigs([{ type: 'GROUP', name: GROUP, ops }])
  }

  async #setUpAsAdministrator(): Promise<void> {
    await using kafka = this.connect('administrator').kafka
    await kafka.queue(QUEUE, this.#queueOptions).setUp()
  }

  async #setUpByHand(): Promise<void> {
    const ops = [
      { name: 'share.auto.offset.reset', value: 'earliest' },
      { name: 'share.isolation.level', value: 'read_committed' }
    ]
    await this.admin.incrementalAlterConfigs([{ type: 'GROUP', name: GROUP, ops }])

    const configs = { 'retention.ms': '-1' }
    const numPartitions = this.random.pick([1, 6])
    await this.admin.createTopics([
      { name: JOBS.name, numPartitions, configs: { ...configs, 'odradek.deliver.at.enable': 'true' } },
      { name: DEAD_LETTERS, configs }
    ])
  }
}

const listAddresses = ({ brokers }: SimCluster): string[] => brokers.map(({ id }) => `${hostOf(id)}:${PORT}`)

/** Retention, locks and sessions are short, so that a scenario of a minute outlasts them. */
function brokerSettings(brokers: number): Record<string, string> {
  const minIsr = String(Math.min(brokers, 2))
  const ofInternalTopics = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].flatMap(
    (name) => [
      [`${name}.num.partitions`, '1'],
      [`${name}.replication.factor`, String(brokers)]
    ]
  )

  return {
    ...Object.fromEntries(ofInternalTopics),
    'default.replication.factor': String(brokers),
    'min.insync.replicas': minIsr,
    'transaction.state.log.min.isr': minIsr,
    'share.coordinator.state.topic.min.isr': minIsr,
    'broker.heartbeat.interval.ms': '1000',
    'metadata.max.idle.interval.ms': '0',
    'log.retention.ms': '3000',
    'log.retention.check.interval.ms': '3000',
    'log.initial.task.delay.ms': '0',
    'group.share.min.session.timeout.ms': '20000',
    'group.share.session.timeout.ms': '20000',
    'group.share.record.lock.duration.ms': '15000',
    'group.share.partition.max.record.locks': '100'
  }
}
