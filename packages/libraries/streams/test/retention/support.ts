// A simulated cluster whose wall clocks jump, with brokers that apply retention and compaction within seconds.
import { mock, test } from 'node:test'
import { type Admin, KafkaError } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import { simulate } from '@odradek/testkit'
import { CALM } from '@odradek/testkit/cluster'
import type { Simulation } from '@odradek/world/sim'
import { TimeWindows } from '../../src/index.ts'
import type { KafkaStreams } from '../../src/runtime/kafka-streams.ts'
import type { StreamsOptions } from '../../src/runtime/options.ts'
import { CheckpointDetails } from '../../src/state/checkpoint.ts'
import { StateFolder } from '../../src/state/disk/state-folder.ts'
import { type Checkpoints, MemoryStorage } from '../../src/state/task-storage.ts'
import { MapStore } from '../map-store.ts'
import { type Program, SimulatedCluster, text } from '../simulated.ts'

export const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000]

/** Warnings about the guarantee, and about late records. */
const UNRELATED = /^With at_least_once|is closed|are closed/
const CHECK_MS = 2000
const SETTINGS = {
  'log.initial.task.delay.ms': '0',
  'log.retention.check.interval.ms': String(CHECK_MS),
  'log.cleaner.backoff.ms': String(CHECK_MS),
  'log.cleaner.min.cleanable.ratio': '0.01',
  'log.roll.ms': String(DAY),
  'offsets.retention.minutes': '10080',
  'offsets.retention.check.interval.ms': String(CHECK_MS),
  'transaction.remove.expired.transaction.cleanup.interval.ms': String(CHECK_MS)
}

/** Replaces LMDB, which cannot run in virtual time, as the place of the checkpoint details of custom stores. */
class DurableDetails extends MemoryStorage {
  readonly #saved: Map<string, string | undefined>
  readonly #open = new Map<string, CheckpointDetails>()

  constructor(saved: Map<string, string | undefined>) {
    super()
    this.#saved = saved
  }

  override details(store: string, position?: string): CheckpointDetails {
    if (position !== undefined) this.#open.set(store, CheckpointDetails.decode(this.#saved.get(store), position))
    return this.#open.get(store) ?? super.details(store)
  }

  override commit(checkpoints: Checkpoints): void {
    super.commit(checkpoints)
    for (const [store, details] of this.#open) this.#saved.set(store, details.encode(String(checkpoints.get(store))))
  }
}

export class Months {
  readonly cluster: SimulatedCluster
  /** The warnings of all instances of the application `app`. */
  readonly warnings: string[] = []
  readonly #stores = new Map<string, MapStore>()
  #jumpedMs = 0
  #machineCount = 0

  private constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  /** Runs the scenario with the topics `in`, `out` and `expected`. */
  static async run(
    sim: Simulation,
    settings: Record<string, string>,
    scenario: (months: Months) => Promise<void>
  ): Promise<void> {
    const cluster = await SimulatedCluster.start(sim, {}, 1, { ...SETTINGS, ...settings })
    const configs = { 'retention.ms': '-1' }
    const topics = ['in', 'out', 'expected'].map((name) => ({ name, numPartitions: 1, configs }))
    await sim.complete(Promise.resolve(cluster.admin.createTopics(topics)))

    const saved = new Map<string, string | undefined>()
    mock.method(StateFolder.prototype, 'openTask', async () => new DurableDetails(saved))
    try {
      await sim.complete(scenario(new Months(cluster)), { maxVirtualMs: HOUR })
    } finally {
      mock.restoreAll()
    }
  }

  get now(): number {
    const { sim } = this.cluster
    return Math.floor(sim.startMs + sim.nowMs + this.#jumpedMs)
  }

  /** The options of an application whose stores outlive its instances. */
  get onDisk(): StreamsOptions {
    const get = ({ name }: { readonly name: string }): MapStore => {
      const before = this.#stores.get(name)
      const store = new MapStore()
      for (const [key, value] of before?.entries ?? []) store.entries.set(key, value)
      store.commit(before?.checkpoint() ?? '')
      this.#stores.set(name, store)
      return store
    }
    return { dslStoreSuppliers: { get } }
  }

  /** Starts an instance on a new machine. */
  async start(program: Program, options: StreamsOptions = {}): Promise<KafkaStreams & { kill(): void }> {
    const name = `machine-${++this.#machineCount}`
    const node = Object.assign(this.cluster.sim.node(name), { clockOffsetMs: this.#jumpedMs })
    const { logger } = node.world
    const log: typeof logger.log = (level, from, message, error) => {
      const isWarning = (level === 'WARN' || level === 'ERROR') && !UNRELATED.test(message)
      if (isWarning && options.applicationId === undefined) this.warnings.push(`${message} ${error ?? ''}`.trim())
      logger.log(level, from, message, error)
    }
    const world = { ...node.world, logger: { log, isEnabled: () => true } }
    const streams = this.cluster.instance(name, program, { commitIntervalMs: 500, pollMs: 500, ...options, world })
    await streams.start()
    return Object.assign(streams, { kill: () => node.kill() })
  }

  /** Moves all wall clocks, and waits for the brokers' cleanup. */
  async pause(ms: number): Promise<void> {
    this.#jumpedMs += ms
    for (const node of this.cluster.sim.nodes()) node.clockOffsetMs += ms
    await this.cluster.sleep(2 * CHECK_MS + 500)
  }

  /** Waits long enough for a commit, and for a join to look for unmatched records again. */
  async send(key: string, value: string, timestamp = this.now): Promise<void> {
    await using producer = this.cluster.kafka.producer({ enableIdempotence: false })
    await producer.send('in', { key, value, timestamp })
    await this.cluster.sleep(1200)
  }

  /** Creates a changelog as Java and releases up to 0.8 do. */
  async createOldChangelog(store: string, retentionMs: number, overrides: Record<string, string> = {}): Promise<void> {
    const configs = {
      'message.timestamp.type': 'CreateTime',
      'cleanup.policy': store.includes('join') ? 'delete' : 'compact,delete',
      'retention.ms': String(retentionMs + DAY),
      ...overrides
    }
    await this.cluster.admin.createTopics([{ name: `app-${store}-changelog`, numPartitions: 1, configs }])
  }

  denyConfigs(): void {
    this.cluster.inject('DescribeConfigs', { error: 'TOPIC_AUTHORIZATION_FAILED' })
    this.cluster.inject('IncrementalAlterConfigs', { error: 'TOPIC_AUTHORIZATION_FAILED' })
  }

  /** A topic policy for the applications. The simulated brokers have none, so their admin clients enforce it. */
  enforce(isAccepted: (configs: Readonly<Record<string, unknown>>) => boolean): void {
    const own = this.cluster.admin
    const prototype: Admin = Object.getPrototypeOf(own)
    const { createTopics, incrementalAlterConfigs } = prototype
    const refuse = () => Promise.reject(new KafkaError(ErrorCode.POLICY_VIOLATION))
    mock.method(prototype, 'createTopics', function (this: Admin, ...args: Parameters<Admin['createTopics']>) {
      const configs = args[0].map((topic) => (typeof topic === 'object' && 'configs' in topic && topic.configs) || {})
      return this === own || configs.every(isAccepted) ? createTopics.apply(this, args) : refuse()
    })
    mock.method(
      prototype,
      'incrementalAlterConfigs',
      function (this: Admin, ...args: Parameters<Admin['incrementalAlterConfigs']>) {
        const configs = args[0].map(({ ops }) => Object.fromEntries(ops.map(({ name, value }) => [name, value])))
        return this === own || configs.every(isAccepted) ? incrementalAlterConfigs.apply(this, args) : refuse()
      }
    )
  }

  /** Changes a changelog as an administrator. `null` removes an override. */
  async configure(store: string, configs: Record<string, string | null>): Promise<void> {
    const ops = Object.entries(configs).map(([name, value]) => ({ name, value }))
    await this.cluster.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: `app-${store}-changelog`, ops }])
    await this.cluster.sleep(100)
  }

  async cleanup(store: string): Promise<string> {
    const name = `app-${store}-changelog`
    const [{ entries }] = (await this.cluster.admin.describeConfigs([{ type: 'TOPIC', name }])).values()
    return ['cleanup.policy', 'retention.ms', 'retention.bytes']
      .map((key) => `${key}=${entries.get(key)?.value}`)
      .join(' ')
  }

  async tombstoneCount(store = 'hourly'): Promise<number> {
    return (await this.cluster.read(`app-${store}-changelog`)).filter(({ rawValue }) => rawValue === null).length
  }

  /** The keys that remain in a changelog once it is fully compacted. */
  async liveKeys(store: string): Promise<Buffer[]> {
    const keys = new Map<string, Buffer>()
    for (const { rawKey, rawValue } of await this.cluster.read(`app-${store}-changelog`)) {
      if (rawValue === null) keys.delete(String(rawKey?.toString('hex')))
      else if (rawKey !== null) keys.set(rawKey.toString('hex'), rawKey)
    }
    return [...keys.values()]
  }
}

export function scenario(title: string, run: (months: Months) => Promise<void>): void {
  test(title, async () => void (await simulate(CALM, (sim) => Months.run(sim, {}, run))))
}

export const hourly =
  (logging?: Record<string, string>, retentionMs = HOUR): Program =>
  (builder) =>
    builder
      .stream('in', text)
      .groupByKey()
      .windowedBy(new TimeWindows(HOUR, { graceMs: 0 }))
      .emitStrategy('onWindowClose')
      .count({ store: 'hourly', logging, retentionMs })
      .toStream()
      .map(({ key }, count) => [key, `${key} ${count}`])
      .to('out', text)

export const limitsRetention = (configs: Readonly<Record<string, unknown>>): boolean =>
  Number(configs['retention.ms'] ?? 0) >= 0 && Number(configs['retention.ms'] ?? 0) <= 30 * DAY
