// Maps the partitions of each store to the instances that host them, based on the group's assignment.
import type { Serializer, TopicPartition } from '@odradek/client'
import { partitionKey } from '@odradek/client/internal'
import type { AssignmentInfo, PartitionsByHost } from '../assignment/assignment-info.ts'
import type { TopicsPlan } from '../assignment/topics-plan.ts'
import type { TaskId } from '../processor/task-id.ts'
import type { DefaultSerdes } from '../serdes/serde-source.ts'
import { hashKey, partitioningSerde } from '../topology/key-placement.ts'
import type { NodeGroup, TopologyBuilder } from '../topology/topology-builder.ts'

export interface KeyMetadata {
  readonly partition: number
  /**
   * `host:port` from the instance's `applicationServer`; undefined when it has none, or when the partition is not
   * assigned.
   */
  readonly activeHost: string | undefined
  readonly standbyHosts: readonly string[]
}

export class StreamsMetadata {
  readonly #topology: TopologyBuilder
  readonly #serdes: DefaultSerdes
  #active: PartitionsByHost = new Map()
  #standby: PartitionsByHost = new Map()
  /** The host of each partition that has ever been assigned; undefined while the partition is moving between hosts. */
  readonly #owners = new Map<string, string | undefined>()
  readonly #expected = new Map<string, number[]>()
  plan: TopicsPlan | undefined

  constructor(topology: TopologyBuilder, serdes: DefaultSerdes) {
    this.#topology = topology
    this.#serdes = serdes
  }

  update({
    partitionsByHost,
    standbyPartitionsByHost
  }: Pick<AssignmentInfo, 'partitionsByHost' | 'standbyPartitionsByHost'>): void {
    this.#active = partitionsByHost
    this.#standby = standbyPartitionsByHost

    this.#expected.clear()
    for (const key of this.#owners.keys()) this.#owners.set(key, undefined)
    for (const [host, partitions] of partitionsByHost) {
      for (const { topic, partition } of partitions) this.#owners.set(partitionKey(topic, partition), host)
    }
  }

  /**
   * The partitions of a store whose queries are routed to this instance: the partitions that it owns, and those that
   * currently have no host.
   */
  expectedAt(ownHost: string, store: string): readonly number[] {
    if (ownHost === '') return []

    const isExpected = ({ topic, partition }: TopicPartition): boolean => {
      const key = partitionKey(topic, partition)
      return this.#owners.has(key) && (this.#owners.get(key) ?? ownHost) === ownHost
    }
    return this.#expected.getOrInsertComputed(store, () =>
      this.#tasksForStore(store).flatMap(([, inputs]) => (inputs.every(isExpected) ? (inputs[0]?.partition ?? []) : []))
    )
  }

  hosts(store?: string): string[] {
    const hosts = [...this.#active.keys()]
    // Every instance has a complete copy of a global store.
    if (store === undefined || this.#topology.globalStores.has(store)) return hosts
    const topics = new Set(
      this.#tasksForStore(store).flatMap(([, topicPartitions]) => topicPartitions.map(({ topic }) => topic))
    )
    const hasPart = (byHost: PartitionsByHost, host: string): boolean =>
      byHost.get(host)?.some(({ topic }) => topics.has(topic)) === true
    return [...new Set([...hosts, ...this.#standby.keys()])].filter(
      (host) => hasPart(this.#active, host) || hasPart(this.#standby, host)
    )
  }

  /** Returns undefined if there is no such store. */
  ofKey<K>(
    store: string,
    key: K,
    by: Serializer<K> | ((key: K, partitionCount: number) => number)
  ): KeyMetadata | undefined {
    const tasks = this.#tasksForStore(store)
    if (tasks.length === 0) return undefined
    const source = this.#nodeGroupForStore(store)?.nodes.find((node) => node.kind === 'source')
    const placing = partitioningSerde(this.#topology, source?.topics[0] ?? '', this.#serdes)
    const topic = tasks[0][1][0].topic
    const partition =
      typeof by === 'function' ? by(key, tasks.length) : hashKey(key, placing ?? by, topic) % tasks.length
    const [, topicPartitions] = tasks[partition]
    const hostsIn = (byHost: PartitionsByHost): string[] =>
      [...byHost]
        .filter(([, own]) =>
          own.some((topicPartition) =>
            topicPartitions.some(
              ({ topic }) => topicPartition.topic === topic && topicPartition.partition === partition
            )
          )
        )
        .map(([host]) => host)
    return { partition, activeHost: hostsIn(this.#active)[0], standbyHosts: hostsIn(this.#standby) }
  }

  #nodeGroupForStore(store: string): NodeGroup | undefined {
    return this.#topology
      .groups()
      .find(({ nodes }) => nodes.some((node) => node.kind === 'processor' && node.stores.has(store)))
  }

  #tasksForStore(store: string): (readonly [TaskId, readonly TopicPartition[]])[] {
    const group = this.#nodeGroupForStore(store)
    return [...(this.plan?.tasks ?? [])].filter(([id]) => group !== undefined && id.startsWith(`${group.id}_`))
  }
}
