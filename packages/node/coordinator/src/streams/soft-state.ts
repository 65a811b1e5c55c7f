// The soft state of streams groups, which is lost with the coordinator and then recomputed: the topology resolved
// against the latest metadata, the member that requested a shutdown, and the endpoints for interactive queries.
import type { MetadataImage } from '@odradek/metadata'
import type { messages, StreamsGroupTopologyValue } from '@odradek/protocol'
import type { StreamsMember } from './member.ts'
import type { StreamsGroup } from './streams-group.ts'
import { type ReportMemory, TaskOffsets } from './task-offsets.ts'
import { type ConfiguredTopology, configureTopology, indexTopics, type TopologyTopics } from './topology.ts'

export type ServedPartitions = messages.StreamsGroupHeartbeatResponseEndpointToPartitions

export class StreamsSoftState {
  /** Increases when the tasks of a member with an endpoint change. */
  endpointEpoch = 0
  /** The member that requested the shutdown of the whole application. */
  shutdownRequester: string | undefined
  #configured:
    | {
        readonly of: StreamsGroupTopologyValue
        readonly topics: MetadataImage['topicsById']
        readonly topology: ConfiguredTopology
      }
    | undefined
  #served = new WeakMap<StreamsMember, ServedPartitions>()
  #indexed: { readonly of: StreamsGroupTopologyValue; readonly index: TopologyTopics } | undefined

  topicsOf(of: StreamsGroupTopologyValue): TopologyTopics {
    if (this.#indexed?.of !== of) this.#indexed = { of, index: indexTopics(of) }
    return this.#indexed.index
  }

  configure(of: StreamsGroupTopologyValue, image: MetadataImage): ConfiguredTopology {
    if (this.#configured?.of === of && this.#configured.topics === image.topicsById) return this.#configured.topology
    const topology = configureTopology(of, image)
    this.#configured = { of, topics: image.topicsById, topology }
    this.#served = new WeakMap()
    return topology
  }

  /** Caches by member object, which is safe because members are immutable and are replaced on every change. */
  servedBy(member: StreamsMember, snapshot: () => ServedPartitions): ServedPartitions {
    return this.#served.getOrInsertComputed(member, () => snapshot())
  }
}

export class StreamsSoftStates {
  readonly taskOffsets: TaskOffsets
  readonly #states = new WeakMap<StreamsGroup, StreamsSoftState>()

  constructor(memory: ReportMemory) {
    this.taskOffsets = new TaskOffsets(memory)
  }

  of(group: StreamsGroup): StreamsSoftState {
    return this.#states.getOrInsertComputed(group, () => new StreamsSoftState())
  }
}
