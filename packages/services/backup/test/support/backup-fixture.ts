// A simulated cluster with a machine for clients, and one that runs backups and restores and has their folder.
import { type BackupOptions, backUp, type Job, openArchive, type RestoreOptions, restore } from '@odradek/backup'
import { Admin, Cluster } from '@odradek/client/internal'
import { Kafka } from '@odradek/queue'
import { SimulatedStore } from '@odradek/remote/sim'
import { sleep } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { type ClusterOptions, hostOf, PORT, SimCluster, TOPIC } from '../../../../../test/cluster/sim-cluster.ts'
import { TIERED_SETTINGS } from '../../../../../test/tiered/requests.ts'

export const FOLDER = '/backups'

export interface Row {
  readonly partition: number
  readonly offset: number
  readonly key: string
  readonly value: string
  readonly timestamp: number
}

export class BackupFixture {
  readonly cluster: SimCluster
  readonly kafka: Kafka
  readonly admin: Admin
  readonly tool: SimNode
  readonly warnings: string[] = []
  readonly notes: string[] = []
  onProgress: (step: string) => void = () => {}
  readonly #brokers: string[]
  readonly #clients: SimNode

  static async start(sim: Simulation, options: ClusterOptions): Promise<BackupFixture> {
    const count = String(options.brokers)
    const minIsr = String(Math.min(options.brokers, 2))
    const settings = {
      ...TIERED_SETTINGS,
      'rlmm.config.remote.log.metadata.topic.replication.factor': count,
      'rlmm.config.remote.log.metadata.topic.min.isr': minIsr,
      'auto.create.topics.enable': 'false',
      'default.replication.factor': count,
      'min.insync.replicas': minIsr,
      'offsets.topic.num.partitions': '2',
      'offsets.topic.replication.factor': count,
      'transaction.state.log.num.partitions': '2',
      'transaction.state.log.replication.factor': count,
      'transaction.state.log.min.isr': minIsr,
      'share.coordinator.state.topic.num.partitions': '1',
      'share.coordinator.state.topic.replication.factor': count,
      'share.coordinator.state.topic.min.isr': minIsr,
      'group.initial.rebalance.delay.ms': '0',
      'log.cleaner.backoff.ms': '300',
      ...options.settings
    }
    const remoteStore = new SimulatedStore(sim.prng.fork('store'))
    const cluster = await SimCluster.start(sim, { ...options, settings, remoteStore })
    cluster.oracles.length = 0
    const fixture = new BackupFixture(cluster)
    await sim.complete(fixture.delete(TOPIC))
    return fixture
  }

  private constructor(cluster: SimCluster) {
    this.cluster = cluster
    this.#brokers = cluster.brokers.map(({ id }) => `${hostOf(id)}:${PORT}`)
    this.#clients = cluster.sim.node('clients')
    this.kafka = new Kafka({ brokers: this.#brokers, world: this.#clients.world })
    this.admin = this.kafka.admin()
    this.tool = cluster.sim.node('tool')
  }

  get now(): number {
    return Math.floor(this.#clients.world.clock.now())
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.#clients.world, ms)
  }

  async run<T>(work: (job: Job) => Promise<T>): Promise<T> {
    const { world } = this.tool
    const cluster = new Cluster({ world, brokers: this.#brokers })
    await using admin = new Admin(cluster)
    const archive = openArchive(world, FOLDER, new AbortController().signal)
    const reporter = {
      warn: (text: string) => this.warnings.push(text),
      note: (text: string) => this.notes.push(text),
      progress: (step: string) => this.onProgress(step)
    }
    return await work({ cluster, admin, archive, reporter })
  }

  backUp(options?: BackupOptions) {
    return this.run((job) => backUp(job, options))
  }

  restore(options?: RestoreOptions) {
    return this.run((job) => restore(job, options))
  }

  /** A backup cannot write its timestamp then, so only the logs can show a rollback of the data directory. */
  async denyMarks(): Promise<void> {
    const cluster = { resourceType: 'CLUSTER', resourceName: 'kafka-cluster', principal: 'User:*' } as const
    // A reader of all topics may write the timestamp too. This prefix matches the wildcard, but no topic.
    const wildcard = { resourceType: 'TOPIC', resourceName: '*', patternType: 'PREFIXED', principal: 'User:*' } as const
    await this.admin.createAcls([
      { ...cluster, operation: 'ALL' },
      { ...cluster, operation: 'ALTER_CONFIGS', permission: 'DENY' },
      { ...wildcard, operation: 'READ', permission: 'DENY' }
    ])
  }

  async delete(...topics: string[]): Promise<void> {
    await this.admin.deleteTopics(topics)
    const isKnown = (name: string) =>
      this.cluster.brokers.some(({ isUp, server }) => isUp && server?.image.partition(name, 0))
    do await this.sleep(200)
    while (topics.some(isKnown))
  }

  async topics(): Promise<string[]> {
    return [...(await this.admin.listTopics()).keys()].filter((name) => !name.startsWith('__')).sort()
  }

  async offsets(topic: string, spec: 'earliest' | 'earliestLocal' | 'latest'): Promise<number[]> {
    const [{ partitions }] = (await this.admin.describeTopics([topic])).values()
    const listed = await this.admin.listOffsets(partitions.map(({ partition }) => ({ topic, partition, spec })))
    return partitions.map((_, index) => listed.get(`${topic}-${index}`)!.offset)
  }

  /** All records, also aborted ones. */
  async read(topic: string): Promise<Row[]> {
    const ends = await this.offsets(topic, 'latest')
    await using consumer = this.kafka.consumer({ autoOffsetReset: 'earliest', isolationLevel: 'read_uncommitted' })
    consumer.assign(ends.map((_, partition) => ({ topic, partition })))
    const rows: Row[] = []
    for (const [index, end] of ends.entries())
      while ((await consumer.position({ topic, partition: index })) < end)
        for (const { partition, offset, key, value, timestamp } of await consumer.poll(100))
          rows.push({ partition, offset, key: String(key), value: String(value), timestamp })
    return rows.sort((a, b) => a.partition - b.partition || a.offset - b.offset)
  }

  async positions(group: string): Promise<Record<string, number | undefined>> {
    const [{ offsets }] = (await this.admin.listConsumerGroupOffsets([group])).values()
    return Object.fromEntries([...offsets].map(([name, at]) => [name, at?.offset]))
  }
}
