// The topics of a producer: partitions, their queues, and the partition for records without a key.
import type { Cluster } from '../network/cluster.ts'
import type { TopicMetadata } from '../network/metadata.ts'
import { PartitionQueue } from './partition-queue.ts'
import { type PartitionLoad, StickyPartitioner } from './partitioner.ts'

export interface TopicState {
  readonly name: string
  /** The metadata that the other fields were derived from. */
  metadata?: TopicMetadata
  partitionCount: number
  /** Partitions with a leader. */
  available: readonly number[]
  readonly queues: PartitionQueue[]
  readonly sticky: StickyPartitioner
  /** The monotonic time in ms at which a batch was last opened. */
  usedAtMs: number
}

export interface TopicTableOptions {
  readonly cluster: Cluster
  readonly stickyBytes: number
  readonly isAdaptive: boolean
  /** client.rack with partitioner.rack.aware (KIP-1123). */
  readonly rack: string | undefined
  /** partitioner.availability.timeout.ms; 0: off. */
  readonly availabilityTimeoutMs: number
  readonly blockedForMs: (nodeId: number) => number
  /** metadata.max.idle.ms */
  readonly idleMs: number
  /** Tells whether a queue has neither waiting batches nor batches in flight. */
  readonly isSettled: (queue: PartitionQueue) => boolean
  readonly onForget: (topic: TopicState) => void
}

export class TopicTable {
  readonly #options: TopicTableOptions
  readonly #topics = new Map<string, TopicState>()

  constructor(options: TopicTableOptions) {
    this.#options = options
  }

  /** Returns undefined while the topic's metadata has not arrived. */
  get(name: string): TopicState | undefined {
    const found = this.#topics.get(name)
    return found !== undefined && found.partitionCount > 0 ? found : this.#learn(name)
  }

  /** Returns false if the topic can be evicted, because it has been idle for `idleMs` and has no pending records. */
  holds(name: string): boolean {
    const state = this.#topics.get(name)
    if (state === undefined) return false
    const { cluster, idleMs, isSettled } = this.#options
    if (cluster.world.clock.monotonicMs() - state.usedAtMs < idleMs) return true
    return state.queues.some((queue) => queue.batches.length > 0 || queue.inFlight > 0 || !isSettled(queue))
  }

  /**
   * Applies new metadata to known topics, and removes those that the client has forgotten. A topic that brokers no
   * longer know keeps its partitions; the broker's response then has the error.
   */
  refresh(): void {
    const { cluster, onForget } = this.#options
    for (const [name, state] of this.#topics) {
      if (cluster.current.topics.has(name) || this.holds(name)) this.#learn(name)
      else {
        this.#topics.delete(name)
        onForget(state)
      }
    }
  }

  #learn(name: string): TopicState | undefined {
    const { cluster, stickyBytes, isAdaptive, rack } = this.#options
    const metadata = cluster.current.topics.get(name)
    if (metadata === undefined || metadata.partitions.length === 0) return undefined

    let state = this.#topics.get(name)
    if (state?.metadata === metadata) return state
    if (state === undefined) {
      const load = isAdaptive || rack !== undefined ? (): PartitionLoad => this.#load(name) : undefined
      const sticky = new StickyPartitioner(stickyBytes, cluster.world.random, load)
      state = {
        name,
        partitionCount: 0,
        available: [],
        queues: [],
        sticky,
        usedAtMs: cluster.world.clock.monotonicMs()
      }
      this.#topics.set(name, state)
    }

    state.metadata = metadata
    state.partitionCount = metadata.partitions.length
    // Brokers may omit partitions; those are not used.
    const isUsable = ({ leaderId, partition }: { leaderId: number; partition: number }): boolean =>
      leaderId >= 0 && partition < state.partitionCount
    state.available = metadata.partitions.filter(isUsable).map(({ partition }) => partition)

    for (let partition = state.queues.length; partition < state.partitionCount; partition++)
      state.queues.push(new PartitionQueue(name, partition))
    return state
  }

  #load(name: string): PartitionLoad {
    const { cluster, availabilityTimeoutMs, blockedForMs, isAdaptive, rack } = this.#options
    const state = this.#topics.get(name) as TopicState
    const usable = state.available.filter((partition) => {
      const leader = cluster.findLeader(name, partition)
      return (
        leader !== undefined &&
        !(isAdaptive && availabilityTimeoutMs > 0 && blockedForMs(leader.nodeId) > availabilityTimeoutMs)
      )
    })
    const rackOfLeader = (partition: number) =>
      cluster.current.nodes.get(cluster.findLeader(name, partition)?.nodeId ?? -1)?.rack
    const near = rack === undefined ? [] : usable.filter((partition) => rackOfLeader(partition) === rack)
    const partitions = near.length > 0 ? near : usable
    return {
      partitions,
      queueSizes: partitions.map((partition) => (isAdaptive ? state.queues[partition].batches.length : 0))
    }
  }
}
