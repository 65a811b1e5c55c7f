// An application on real brokers in virtual time, whose connections the test can watch and falsify.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Kafka } from '@odradek/queue'
import { type ClusterOptions, type Machine, type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import type { KafkaOptions, TopicPartition } from '../../src/index.ts'
import { Cluster, type ClusterOptions as NetworkOptions } from '../../src/network/cluster.ts'
import { Wire } from './wire.ts'

export interface ApplicationOptions extends ClusterOptions {
  /** More topics, with the brokers of each partition. The first broker of a partition leads it. */
  readonly replicas?: Readonly<Record<string, readonly (readonly number[])[]>>
}

export class Application {
  readonly cluster: SimulatedCluster
  /** Its name is `application`. */
  readonly machine: Machine
  readonly wire: Wire
  readonly kafka: Kafka
  readonly #opened: { close(): unknown }[] = []

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.machine = cluster.machine('application')
    this.wire = new Wire(this.machine.world)
    this.kafka = this.connect()
  }

  get nowMs(): number {
    return this.cluster.sim.nowMs
  }

  connect(options: KafkaOptions = {}): Kafka {
    const timeouts = { requestTimeoutMs: 2_000, defaultApiTimeoutMs: 10_000 }
    const kafka = this.cluster.connect(this.wire.world, { ...timeouts, ...options })
    this.#opened.push(kafka)
    return kafka
  }

  /** Returns the layer under all clients, which knows only the address of broker 1. */
  network(options: Partial<NetworkOptions> = {}): Cluster {
    const defaults = { brokers: this.cluster.brokers[0], apiTimeoutMs: 10_000, requestTimeoutMs: 2_000 }
    const network = new Cluster({ world: this.wire.world, ...defaults, ...options })
    this.#opened.push(network)
    return network
  }

  /** Appends records to a partition, in one batch. Their values are the prefix and their number. */
  async fill({ topic, partition }: TopicPartition, count: number, prefix = 'v'): Promise<void> {
    await using producer = this.cluster.kafka.producer()
    await producer.sendBatch(
      topic,
      Array.from({ length: count }, (_, at) => ({ partition, value: `${prefix}${at}` }))
    )
  }

  /** Makes one of the replicas the leader, and resolves when all brokers know that. */
  async moveLeader(topicPartition: TopicPartition, leaderId: number): Promise<void> {
    const { admin } = this.cluster
    const [{ partitions }] = (await admin.describeTopics([topicPartition.topic])).values()
    const others = partitions[topicPartition.partition].replicas.map(({ id }) => id).filter((id) => id !== leaderId)

    await admin.alterPartitionReassignments([{ ...topicPartition, targetReplicas: [leaderId, ...others] }])
    await admin.electLeaders('PREFERRED', [topicPartition])
    await this.cluster.sleep(50)
  }

  /** Returns the offset that the group `g` has committed. */
  async committed({ topic, partition }: TopicPartition): Promise<number | undefined> {
    const [{ offsets }] = (await this.cluster.admin.listConsumerGroupOffsets(['g'])).values()
    return offsets.get(`${topic}-${partition}`)?.offset
  }

  /** Returns the virtual time until a promise resolves. */
  async measureMs(ending: Promise<unknown>): Promise<number> {
    const startMs = this.nowMs
    await ending
    return this.nowMs - startMs
  }

  async close(): Promise<void> {
    for (const opened of this.#opened) await opened.close()
  }
}

export type Scenario = (application: Application) => Promise<void>

/** Runs the scenario, closes the application's clients, and checks that no connection is left. */
export function withApplication(options: ApplicationOptions, scenario: Scenario): Promise<void> {
  return withCluster(options, async (cluster) => {
    for (const [name, replicas] of Object.entries(options.replicas ?? {})) {
      await cluster.admin.createTopics([{ name, replicasAssignments: { ...replicas } }])
    }
    const application = new Application(cluster)
    await scenario(application)

    await application.close()
    assert.equal(await application.machine.openConnections(), 0, 'connections are left after the close')
  })
}

/** Returns a function that defines tests. Each gets a new cluster with these options, and with its own. */
export function scenariosOn(common: ApplicationOptions) {
  return (name: string, scenario: Scenario, options: ApplicationOptions = {}): void => {
    const settings = { ...common.settings, ...options.settings }
    test(name, () => withApplication({ ...common, ...options, settings }, scenario))
  }
}
