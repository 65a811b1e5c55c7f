// Builds the topic entries of a Metadata response. Exporters and clients repeatedly request the same thousands of
// partitions, so each entry is cached with its encoded bytes until its topic or a broker changes.
import type { MetadataImage, PartitionRegistration, TopicImage } from '@odradek/metadata'
import { ErrorCode, encodedOnce, type Input, type MetadataResponse } from '@odradek/protocol'
import { OPERATIONS_NOT_ASKED } from '../access/gate.ts'
import type { RequestContext } from '../request/handler.ts'
import { advertisedEndpoint, type Endpoints, offlineReplicas } from './endpoints.ts'
import { isInternalTopic } from './internal-topics.ts'

export type TopicDescription = Input<MetadataResponse['topics'][number]>
type PartitionDescription = Input<MetadataResponse['topics'][number]['partitions'][number]>

const NO_LEADER = -1
const NONE: readonly number[] = []

/**
 * Images are immutable, so a changed broker or topic is a new cache key. The string key identifies a listener and API
 * version.
 */
const descriptions = new WeakMap<MetadataImage['brokers'], Map<string, WeakMap<TopicImage, TopicDescription>>>()

export class TopicDescriptions {
  /** The image at the start of the response, which may take several turns of the event loop. */
  readonly #view: Pick<Endpoints, 'image'>
  /** The error code of a partition by its leader, for the brokers that are not fenced. */
  readonly #leaderCodes: ReadonlyMap<number, number>
  /** Version 0 has no list of offline replicas. */
  readonly #hasOfflineList: boolean
  readonly #known: WeakMap<TopicImage, TopicDescription>

  /** Create one instance per response. */
  constructor(broker: Endpoints, context: RequestContext) {
    this.#view = { image: broker.image }
    this.#leaderCodes = findLeaderCodes(broker, context)
    this.#hasOfflineList = context.apiVersion > 0

    const { brokers } = broker.image
    const byView = descriptions.get(brokers) ?? new Map<string, WeakMap<TopicImage, TopicDescription>>()
    const view = `${this.#hasOfflineList} ${[...this.#leaderCodes.values()]}`
    this.#known = byView.get(view) ?? new WeakMap()
    descriptions.set(brokers, byView.set(view, this.#known))
  }

  /** The result is shared with other responses, and must not be changed. */
  describe(topic: TopicImage): TopicDescription {
    const known = this.#known.get(topic)
    if (known !== undefined) return known

    const description = encodedOnce({
      errorCode: ErrorCode.NONE,
      name: topic.name,
      topicId: topic.id,
      isInternal: isInternalTopic(topic.name),
      partitions: topic.partitions.map((partition, index) => this.#describePartition(index, partition)),
      topicAuthorizedOperations: OPERATIONS_NOT_ASKED
    })
    this.#known.set(topic, description)
    return description
  }

  #describePartition(partitionIndex: number, partition: PartitionRegistration): PartitionDescription {
    const { leader, leaderEpoch, replicas, isr } = partition
    const isAlive = (id: number): boolean => this.#leaderCodes.has(id)
    const leaderCode = this.#leaderCodes.get(leader) ?? ErrorCode.LEADER_NOT_AVAILABLE
    const hasLeader = leaderCode === ErrorCode.NONE
    const offline = offlineReplicas(this.#view, partition)

    // Version 0 has no list of offline replicas, so they are omitted, and the error code indicates that.
    const omitsOffline = !this.#hasOfflineList && !replicas.every(isAlive)
    return {
      errorCode: hasLeader && omitsOffline ? ErrorCode.REPLICA_NOT_AVAILABLE : leaderCode,
      partitionIndex,
      leaderId: hasLeader ? leader : NO_LEADER,
      leaderEpoch,
      replicaNodes: omitsOffline ? replicas.filter(isAlive) : replicas,
      isrNodes: omitsOffline ? isr.filter(isAlive) : isr,
      offlineReplicas: offline.length === 0 ? NONE : offline
    }
  }
}

function findLeaderCodes(broker: Endpoints, context: RequestContext): Map<number, number> {
  const listenerCode = context.apiVersion >= 6 ? ErrorCode.LISTENER_NOT_FOUND : ErrorCode.LEADER_NOT_AVAILABLE
  const codes = new Map<number, number>()
  for (const registration of broker.image.brokers.values()) {
    if (registration.fenced) continue
    const hasEndpoint = advertisedEndpoint(broker, registration, context) !== undefined
    codes.set(registration.id, hasEndpoint ? ErrorCode.NONE : listenerCode)
  }
  return codes
}
