// Registries on a real broker in virtual time.
import { test } from 'node:test'
import { type ClusterOptions, type Machine, type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { Registry, type RegistryOptions } from '../src/index.ts'
import { Jobs } from '../src/jobs.ts'

// The libraries of the formats cannot be loaded in virtual time.
await Promise.all([new Jobs().load('AVRO'), new Jobs().load('JSON')])

/** A topic of schemas, and the registries that share it. */
export class SchemasTopic {
  readonly cluster: SimulatedCluster
  readonly name: string
  /** All registries run here. */
  readonly machine: Machine

  constructor(cluster: SimulatedCluster, name: string) {
    this.cluster = cluster
    this.name = name
    this.machine = cluster.machine('registry')
  }

  open(options: Partial<RegistryOptions> = {}): Registry {
    const { world } = this.machine
    return new Registry({ kafka: this.cluster.connect(world), world, topic: this.name, ...options })
  }

  async create(policy: 'compact' | 'compact,delete' = 'compact'): Promise<void> {
    const topic = { name: this.name, numPartitions: 1, configs: { 'cleanup.policy': policy } }
    await this.cluster.admin.createTopics([topic], { ifNotExists: true })
  }

  /** Writes records as another registry does. */
  async append(...records: { key: object; value: object | null }[]): Promise<void> {
    await this.create()
    await using producer = this.cluster.kafka.producer()
    await producer.sendBatch(
      this.name,
      records.map(({ key, value }) => ({ key: JSON.stringify(key), value: value && JSON.stringify(value) }))
    )
  }

  async recordCount(): Promise<number> {
    return (await this.cluster.read(this.name, 'read_uncommitted')).length
  }

  /** The last value of each key, as Confluent's registry has them, which also reads aborted records. */
  async uncommittedView(): Promise<unknown[]> {
    const records = await this.cluster.read(this.name, 'read_uncommitted')
    const values = new Map(records.map(({ rawKey, rawValue }) => [String(rawKey), rawValue]))
    return [...values.values()].flatMap((value) => (value === null ? [] : [JSON.parse(String(value))]))
  }
}

/** A test on a cluster of its own. Each call of `newTopic` gives another name, under which no topic exists yet. */
export function scenario(
  name: string,
  run: (newTopic: () => SchemasTopic, cluster: SimulatedCluster) => Promise<void>,
  options: ClusterOptions = {}
): void {
  let count = 0
  test(name, () =>
    withCluster(options, (cluster) => run(() => new SchemasTopic(cluster, `schemas-${++count}`), cluster))
  )
}
