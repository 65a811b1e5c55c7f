// The cluster requests for one topic at one isolation level.
import { formatAddress, type Lru, OdradekError, readTopicDurationMs, topicPartitionKey } from '@odradek/base'
import { type Consumer, type ConsumerOptions, KafkaError, type OffsetSpec } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import type { Clients } from '../cluster/clients.ts'
import type { Position } from './spans.ts'

export type LiveClients = Pick<Clients, 'admin' | 'openAdmin' | 'openConsumer' | 'world'> & {
  readonly brokerClock?: { now(): number } | undefined
}

export interface TopicState {
  readonly topicId: string
  readonly partitionCount: number
  /** The partitions without a leader. */
  readonly offline: readonly number[]
  readonly canDescribeConfigs: boolean
}

/** The tombstone retention of recently read topics, by name and id. */
export type RetentionCache = Lru<
  string,
  { readonly retentionMs: Promise<number | undefined>; readonly untilMs: number }
>

const CONFIG_AGE_MS = 10_000

/** A leader that has not responded for this long is silent. */
export const SILENCE_MS = 3000

export const errorCode = (error: unknown): string => (error instanceof OdradekError ? error.code : '')

export class Source {
  readonly topic: string
  readonly world: LiveClients['world']
  readonly #clients: LiveClients
  readonly #isolationLevel: 'read_committed' | 'read_uncommitted'
  readonly #retentions: RetentionCache

  constructor(clients: LiveClients, topic: string, isCommittedOnly: boolean, retentions: RetentionCache) {
    this.#retentions = retentions
    this.topic = topic
    this.world = clients.world
    this.#clients = clients
    this.#isolationLevel = isCommittedOnly ? 'read_committed' : 'read_uncommitted'
  }

  /** The time by which the brokers expire tombstones. */
  get brokerTimeMs(): number {
    return Math.floor((this.#clients.brokerClock ?? this.world.clock).now())
  }

  /** Rejects for a topic that is missing, or that the principal may not read. */
  async describe(timeoutMs?: number): Promise<TopicState> {
    const { topic } = this
    const described = this.#clients.admin.describeTopics([topic], { includeAuthorizedOperations: true, timeoutMs })
    const { values, errors } = await described.outcomes()
    const found = values.get(topic)
    if (found === undefined) throw errors.get(topic)
    if (found.authorizedOperations?.includes('READ') === false)
      throw new KafkaError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, { message: `The user has no ACL to read ${topic}` })
    return {
      topicId: found.topicId,
      partitionCount: found.partitions.length,
      offline: found.partitions.flatMap(({ partition, leader }) => (leader === undefined ? partition : [])),
      canDescribeConfigs: found.authorizedOperations?.includes('DESCRIBE_CONFIGS') ?? true
    }
  }

  /** `delete.retention.ms`. Undefined if the topic is not compacted, or the principal may not read its configuration. */
  async findTombstoneRetentionMs({ topicId, canDescribeConfigs }: TopicState): Promise<number | undefined> {
    if (!canDescribeConfigs) return undefined
    const nowMs = this.world.clock.monotonicMs()
    const name = `${this.topic} ${topicId}`
    const known = this.#retentions.get(name)
    if (known !== undefined && nowMs < known.untilMs) return known.retentionMs

    // A failed refresh keeps the previous value, so that it does not end open streams.
    const retentionMs = this.#describeRetention().catch((error) => known?.retentionMs ?? Promise.reject(error))
    this.#retentions.set(name, { retentionMs, untilMs: nowMs + CONFIG_AGE_MS })
    retentionMs.catch(() => this.#retentions.delete(name))
    return retentionMs
  }

  async #describeRetention(): Promise<number | undefined> {
    const names = ['cleanup.policy', 'delete.retention.ms']
    const described = this.#clients.admin.describeConfigs([{ type: 'TOPIC', name: this.topic }], { names })
    const { values, errors } = await described.outcomes()
    const [[config], [error]] = [values.values(), errors.values()]
    if (errorCode(error) === 'TOPIC_AUTHORIZATION_FAILED') return undefined
    if (config === undefined) throw error

    const [policy, retentionMs] = names.map((name) => config.entries.get(name)?.value)
    return policy?.includes('compact') && retentionMs ? readTopicDurationMs(retentionMs, 0) : undefined
  }

  /** The positions of the partitions whose leaders respond, and the first error of the others. */
  async list(
    partitions: readonly number[],
    spec: OffsetSpec,
    timeoutMs?: number
  ): Promise<{ positions: Map<number, Position>; error: unknown }> {
    const { topic } = this
    const queries = partitions.map((partition) => ({ topic, partition, spec }))
    const options = { isolationLevel: this.#isolationLevel, timeoutMs }
    const { values, errors } = await this.#clients.admin.listOffsets(queries, options).outcomes()

    const positions = new Map<number, Position>()
    for (const query of queries) {
      const found = values.get(topicPartitionKey(query))
      if (found !== undefined) positions.set(query.partition, { offset: found.offset, epoch: found.leaderEpoch ?? -1 })
    }
    return { positions, error: errors.values().next().value }
  }

  /** Rejects unless all leaders respond. */
  async listAll(partitions: readonly number[], spec: OffsetSpec): Promise<Map<number, Position>> {
    const { positions, error } = await this.list(partitions, spec)
    if (error !== undefined) throw error
    return positions
  }

  /**
   * True if the partition's end position passes the test at the leader that each in-sync replica reports. Asking one
   * leader is not enough: it may not know yet that one of those replicas has replaced it.
   */
  async confirmEnd(partition: number, passes: (end: Position) => boolean): Promise<boolean> {
    const { topic } = this
    const options = { timeoutMs: SILENCE_MS }
    const { values } = await this.#clients.admin.describeTopics([topic], options).outcomes()
    const found = values.get(topic)?.partitions.find((each) => each.partition === partition)
    if (found?.leader === undefined) return false

    const query = { topic, partition, spec: 'latest' } as const
    for (const replica of found.isr) {
      if (replica.port < 0) return false
      await using admin = this.#clients.openAdmin(formatAddress(replica))
      const end = (await admin.listOffsets([query], options).outcomes()).values.get(topicPartitionKey(query))
      if (end === undefined || !passes({ offset: end.offset, epoch: end.leaderEpoch ?? -1 })) return false
    }
    return true
  }

  /**
   * The consumer never resets its position: `poll` throws for deleted records, a truncated log or a recreated topic.
   */
  openConsumer(options: ConsumerOptions): Consumer {
    return this.#clients.openConsumer({
      'isolation.level': this.#isolationLevel,
      'auto.offset.reset': 'none',
      'fetch.max.bytes': 4 << 20,
      'max.poll.records': 2000,
      ...options
    })
  }
}
