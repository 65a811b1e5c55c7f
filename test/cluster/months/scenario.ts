// What the steps of a seed work with: the cluster that the seed has chosen, its clients, its clocks and the oracle.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import type { Producer } from '@odradek/client'
import type { Admin } from '@odradek/client/internal'
import { imageHash } from '@odradek/metadata'
import { Kafka } from '@odradek/queue'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { hostOf, PORT, SimCluster, type SimServer } from '../sim-cluster.ts'
import { DeletionOracle } from './deletion-oracle.ts'
import { releaseOf } from './old-nodes.ts'

export const MINUTE_MS = 60_000
export const HOUR_MS = 60 * MINUTE_MS
export const DAY_MS = 24 * HOUR_MS
export const PAUSE_MS_MAX = 40 * DAY_MS

/** The period of retention, the cleaner and the other tasks that look at the wall clock. */
const TASK_INTERVAL_MS = 400
const WAIT_MS_MAX = 90_000

export type Settings = Record<string, string>
export type Step = () => Promise<void>

/** One use of the cluster, with its own model. */
export interface Workload {
  /** Each must succeed while one broker is away. A step that is listed twice is drawn twice as often. */
  readonly steps: readonly Step[]
  /** Ends the work that is still open, before the last pause. */
  finish?(): Promise<void>
  /** Compares the results with the model, after the last pause. */
  verify(): Promise<void>
}

const TASK_INTERVALS = [
  'log.cleaner.backoff.ms',
  'log.retention.check.interval.ms',
  'offsets.retention.check.interval.ms',
  'producer.id.expiration.check.interval.ms',
  'share.coordinator.state.topic.prune.interval.ms',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms',
  'transaction.remove.expired.transaction.cleanup.interval.ms'
]

function listShortSessions(type: string): string[][] {
  return ['', 'min.'].flatMap((bound) => [
    [`group.${type}.${bound}heartbeat.interval.ms`, '1000'],
    [`group.${type}.${bound}session.timeout.ms`, '6000']
  ])
}

const FIXED_SETTINGS: Settings = {
  ...Object.fromEntries(TASK_INTERVALS.map((name) => [name, String(TASK_INTERVAL_MS)])),
  'log.initial.task.delay.ms': '0',
  'log.index.size.max.bytes': '1024',
  'log.cleanup.policy': 'delete',
  // A broker whose clock is behind would refuse correct timestamps.
  'log.message.timestamp.after.max.ms': String(2 * PAUSE_MS_MAX),
  'auto.create.topics.enable': 'false',
  'default.replication.factor': '3',
  'min.insync.replicas': '2',
  'broker.heartbeat.interval.ms': '1000',
  'metadata.max.idle.interval.ms': '0',
  'replication.quota.window.num': '2',
  'group.initial.rebalance.delay.ms': '0',
  'group.streams.initial.rebalance.delay.ms': '0',
  ...Object.fromEntries(['consumer', 'streams'].flatMap(listShortSessions)),
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1'
}

function drawSettings(random: Prng): Settings {
  const choices = {
    'log.retention.ms': [DAY_MS, 7 * DAY_MS, 30 * DAY_MS],
    'log.roll.ms': [100, 100, HOUR_MS, 7 * DAY_MS],
    'log.cleaner.delete.retention.ms': [MINUTE_MS, HOUR_MS, DAY_MS, DAY_MS],
    'log.cleaner.min.cleanable.ratio': [0, 0, 0.5],
    'replica.fetch.max.bytes': [200, 600, 1_048_576]
  }
  return Object.fromEntries(Object.entries(choices).map(([name, values]) => [name, String(random.pick(values))]))
}

export class Scenario {
  readonly sim: Simulation
  readonly cluster: SimCluster
  readonly oracle: DeletionOracle
  readonly random: Prng
  /** A client that stays open through all pauses. */
  readonly kafka: Kafka
  readonly admin: Admin
  readonly producer: Producer
  /** The topics that take ordinary records. */
  readonly topics: string[] = []
  readonly workloads: Workload[] = []
  /** The steps and their choices, for the message of a failure. */
  readonly story: string[] = []
  /** The most that any clock has been ahead, and behind. */
  readonly clockErrors = { aheadMs: 0, behindMs: 0 }
  #count = 0

  static async start(sim: Simulation): Promise<Scenario> {
    const random = sim.prng.fork('setup')
    const setup = { brokers: random.pick([3, 3, 4]), isCombined: random.chance(0.5), settings: drawSettings(random) }
    const cluster = await SimCluster.start(sim, {
      ...setup,
      settings: { ...FIXED_SETTINGS, ...setup.settings },
      replicationFactor: 3,
      releaseOf,
      topicConfigs: { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'min.insync.replicas': '2' }
    })

    const scenario = new Scenario(cluster)
    scenario.note(JSON.stringify(setup))
    return scenario
  }

  private constructor(cluster: SimCluster) {
    this.sim = cluster.sim
    this.cluster = cluster
    this.oracle = new DeletionOracle(cluster)
    this.random = this.sim.prng.fork('steps')
    this.kafka = this.connect().kafka
    this.admin = this.kafka.admin()
    this.producer = this.kafka.producer({ lingerMs: 0 })
  }

  get addresses(): string[] {
    return this.cluster.brokers.map(({ id }) => `${hostOf(id)}:${PORT}`)
  }

  /** A number that no earlier call has returned. */
  nextNumber(): number {
    return ++this.#count
  }

  /** Starts a client on a new machine. */
  connect(): { kafka: Kafka; node: SimNode } {
    const node = this.sim.node(`client${this.nextNumber()}`)
    return { kafka: new Kafka({ brokers: this.addresses, world: node.world }), node }
  }

  note(text: string): void {
    const day = ((this.sim.wallMs - this.sim.startMs) / DAY_MS).toFixed(3)
    this.story.push(`[${this.sim.nowMs.toFixed(0)} ms, day ${day}] ${text}`)
  }

  // ---- time

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.sim.at(ms, 'sleep', resolve))
  }

  async until(what: string, isDone: () => boolean, pollMs = 50): Promise<void> {
    for (let waitedMs = 0; !isDone(); waitedMs += pollMs) {
      assert.ok(waitedMs < WAIT_MS_MAX, `waited in vain until ${what}`)
      await this.sleep(pollMs)
    }
  }

  /** From a minute to 40 days. Half of the pauses are longer than 12 hours. */
  drawPauseMs(): number {
    const shortestMs = this.random.pick([MINUTE_MS, MINUTE_MS, 12 * HOUR_MS])
    return Math.round(shortestMs * (PAUSE_MS_MAX / shortestMs) ** this.random.float())
  }

  /** Nothing happens for a time, and then each periodic task runs. After a skip, all sessions have expired too. */
  async idle(control: 'jumpWallClocks' | 'skip' = 'jumpWallClocks'): Promise<void> {
    const ms = this.drawPauseMs()
    this.note(`${control} by ${(ms / HOUR_MS).toFixed(2)} h`)
    this.sim[control](ms)
    await this.sleep(TASK_INTERVAL_MS + 100)
  }

  setClock({ node }: SimServer, errorMs: number): void {
    this.note(`the clock of ${node.name} is off by ${(errorMs / HOUR_MS).toFixed(2)} h`)
    this.oracle.review()
    node.clockOffsetMs = errorMs
    this.clockErrors.aheadMs = Math.max(this.clockErrors.aheadMs, errorMs)
    this.clockErrors.behindMs = Math.max(this.clockErrors.behindMs, -errorMs)
  }

  // ---- the cluster

  async work(count: number): Promise<void> {
    const steps = this.workloads.flatMap(({ steps }) => steps)
    for (let done = 0; done < count; done++) {
      const step = this.random.pick(steps)
      this.note(step.name)
      await step()
    }
  }

  /** The empty name stands for the cluster-wide defaults. Null removes a setting. */
  async configure(topic: string, settings: Record<string, string | null>): Promise<void> {
    this.note(`configure ${topic || 'the defaults'}: ${JSON.stringify(settings)}`)
    this.oracle.review()
    const ops = Object.entries(settings).map(([name, value]) =>
      value === null ? { name, op: 'DELETE' as const } : { name, value }
    )
    await this.admin.incrementalAlterConfigs([{ type: topic === '' ? 'BROKER' : 'TOPIC', name: topic, ops }])
  }

  partition(topic: string) {
    return this.cluster.image.partition(topic, 0) ?? assert.fail(`there is no topic ${topic}`)
  }

  async leader(topic: string): Promise<SimServer> {
    await this.until(`${topic} has a leader`, () => this.partition(topic).leader >= 0)
    return this.cluster.brokers[this.partition(topic).leader - 1]
  }

  async stop(server: SimServer, how: 'shutdown' | 'kill' | 'power loss'): Promise<void> {
    this.note(`${how} of ${server.node.name}`)
    this.oracle.review()
    if (how === 'shutdown') await server.stop()
    else if (how === 'kill') server.node.kill()
    else {
      this.oracle.forgetUnsynced(server)
      server.node.losePower()
    }
  }

  async start(...servers: SimServer[]): Promise<void> {
    this.note(`start of ${servers.map(({ node }) => node.name)}`)
    for (const server of servers) server.boot(server.node.restart())
    await this.until('the nodes run', () => servers.every(({ isUp }) => isUp))
  }

  async restart(server: SimServer): Promise<void> {
    await this.stop(server, this.random.pick(['shutdown', 'shutdown', 'kill'] as const))
    await this.start(server)
  }

  /** Waits until all nodes have the same metadata, and all replicas are in sync. */
  async settle(): Promise<void> {
    const { cluster } = this
    const isServing = ({ id }: SimServer) => cluster.image.brokers.get(id)?.fenced === false
    await this.until('all replicas are in sync', () => cluster.brokers.every(isServing) && cluster.isInSync)
    const hashes = () => new Set(cluster.servers.map(({ server }) => server && imageHash(server.image)))
    await this.until('all nodes have the same metadata (K2)', () => hashes().size === 1)
  }
}
