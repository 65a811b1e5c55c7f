// A compacted topic on the brokers 2 and 3, and the faults that its readers have to survive.
import assert from 'node:assert/strict'
import type { Producer } from '@odradek/client'
import { SimulatedCluster } from '@odradek/testkit/cluster'
import type { World } from '@odradek/world'
import type { Simulation } from '@odradek/world/sim'

export const RETENTION_MS = 8000
const SEGMENT_MS = 1000
const SETTINGS = {
  'log.cleaner.backoff.ms': '500',
  'log.cleaner.min.cleanable.ratio': '0',
  'log.cleaner.delete.retention.ms': String(RETENTION_MS),
  'log.roll.ms': String(SEGMENT_MS),
  'log.initial.task.delay.ms': '0',
  'log.retention.check.interval.ms': '500',
  'auto.leader.rebalance.enable': 'false'
}

export const range = (count: number, first = 0): string[] => Array.from({ length: count }, (_, at) => `k${first + at}`)

export class Topic {
  readonly name: string
  readonly cluster: SimulatedCluster
  readonly #producer: Producer
  #version = 0

  private constructor(cluster: SimulatedCluster, name: string) {
    this.cluster = cluster
    this.name = name
    this.#producer = cluster.kafka.producer({ lingerMs: 0 })
  }

  static async start(sim: Simulation, name: string, partitionCount = 1): Promise<Topic> {
    const topic = new Topic(await SimulatedCluster.create(sim, { brokerCount: 3, settings: SETTINGS }), name)
    await topic.create(partitionCount)
    return topic
  }

  async create(partitionCount: number): Promise<void> {
    const replicasAssignments = Object.fromEntries(Array.from({ length: partitionCount }, (_, at) => [at, [2, 3]]))
    await this.cluster.admin.createTopics([
      { name: this.name, replicasAssignments, configs: { 'cleanup.policy': 'compact' } }
    ])
    await this.cluster.sleep(500)
  }

  /** A machine that counts its rebuilds, and collects its warnings and errors. */
  machine(name: string) {
    const { world: own, warnings, errors } = this.cluster.machine(name)
    const rebuilds: string[] = []
    const log: World['logger']['log'] = (level, logger, message, error) => {
      if (message.startsWith('Rebuilding')) rebuilds.push(message)
      own.logger.log(level, logger, message, error)
    }
    return { world: { ...own, logger: { ...own.logger, log } }, warnings, errors, rebuilds }
  }

  /** Each call writes another value, unless one is given. */
  async put(keys: readonly string[], value: string | null = `v${this.#version++}`): Promise<void> {
    await this.#producer.sendBatch(
      this.name,
      keys.map((key) => ({ key, value }))
    )
  }

  /** Rolls the segments, and waits until the cleaner has removed all tombstones. */
  async compact(roll = () => this.put(range(8, 1000))): Promise<void> {
    for (const waitMs of [2 * SEGMENT_MS, 2 * SEGMENT_MS, RETENTION_MS, 2 * SEGMENT_MS, 2 * SEGMENT_MS]) {
      await this.cluster.sleep(waitMs)
      await roll()
    }
    await this.cluster.sleep(2 * SEGMENT_MS)
    const records = await this.cluster.read(this.name)
    assert.ok(!records.some(({ rawValue }) => rawValue === null), 'the tombstones are gone')
  }

  /** Changes the leader. What `write` writes is lost if the election is unclean. */
  async failOver({ isClean }: { isClean: boolean }, write: () => Promise<unknown>): Promise<void> {
    const { cluster, name } = this
    const describe = async () => [...(await cluster.admin.describeTopics([name])).values()][0].partitions
    const leader = (await describe())[0].leader?.id ?? 2
    const follower = 5 - leader

    if (!isClean) await cluster.stopBroker(follower)
    await write()
    await cluster.stopBroker(leader)
    if (!isClean) {
      await cluster.restartBroker(follower)
      const partitions = (await describe()).map((_, partition) => ({ topic: name, partition }))
      await cluster.admin.electLeaders('UNCLEAN', partitions).outcomes()
    }
    await cluster.restartBroker(leader)
    await cluster.until(async () => (await describe()).every(({ isr }) => isr.length === 2))
  }

  /** The entries that a new consumer ends with. */
  async table(): Promise<Map<string, string>> {
    const table = new Map<string, string>()
    for (const { rawKey, rawValue } of await this.cluster.read(this.name)) {
      if (rawValue === null) table.delete(String(rawKey))
      else table.set(String(rawKey), String(rawValue))
    }
    return table
  }
}
