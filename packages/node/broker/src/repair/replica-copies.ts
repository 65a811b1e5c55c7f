// Reads the other copies of a log to repair it: tiered storage, and the other replicas. Replicas are read with a
// consumer Fetch, which also works with Apache Kafka brokers. An instance serves one repair attempt, and does not query
// a replica again after an inconclusive response.

import { ErrorCode, ExtensionValue, errorByCode, FetchRequest, FetchResponse, ReplicaId } from '@odradek/protocol'
import type { ReadCopy } from '@odradek/storage'
import { BrokerPeers } from '../cluster/broker-peers.ts'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { nodeClientId } from '../cluster/node-client-id.ts'
import type { Partition } from '../replica/partition.ts'

const FETCH_BYTES = 1024 * 1024
/** As for replication. */
const FETCH_VERSION_MIN = 15
/** Any replica serves this fetch, even a follower. Odradek's replicas also accept ClusterAction instead of Read. */
const REPLICA_STATE = { replicaId: ReplicaId.DEBUGGING, replicaEpoch: -1 }
/** With an epoch, Odradek's replicas also return the batches above their high watermark. */
const TORN_REPLICA_STATE = { ...REPLICA_STATE, replicaEpoch: ExtensionValue.UNCOMMITTED_TOO }
/** The conclusive responses, which show that the replica has checked its log. */
const VERDICTS: readonly number[] = [
  ErrorCode.NONE,
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE,
  ErrorCode.OFFSET_OUT_OF_RANGE
]

/** The other brokers, as far as a repair needs them. */
export interface Peers {
  /** Undefined while that broker is unknown or fenced. */
  fetch(brokerId: number, request: FetchRequest): Promise<FetchResponse> | undefined
  close(): void
}

export function connectPeers(cluster: ClusterView): Peers {
  const peers = new BrokerPeers(cluster, nodeClientId(cluster.nodeId, 'scrubber'))
  return {
    fetch: (id, request) =>
      peers.get(id)?.request(FetchRequest, FetchResponse, request, { minVersion: FETCH_VERSION_MIN }),
    close: () => peers.close()
  }
}

export class ReplicaCopies {
  /** The replicas without a conclusive response, with the reason. */
  readonly silent = new Map<number, string>()
  /** The high watermarks of the replicas that have returned batches. */
  readonly sources = new Map<number, number>()
  readonly #partition: Partition
  readonly #nodeId: number
  readonly #peers: Peers
  readonly #closing: AbortSignal

  constructor(
    partition: Partition,
    { nodeId, peers, closing }: { nodeId: number; peers: Peers; closing: AbortSignal }
  ) {
    this.#partition = partition
    this.#nodeId = nodeId
    this.#peers = peers
    this.#closing = closing
  }

  /** The in-sync replicas come first. The leader epochs show whether another one has the same records. */
  get otherReplicas(): number[] {
    const { isr, replicas } = this.#partition
    return [...new Set([...isr, ...replicas])].filter((id) => id !== this.#nodeId)
  }

  /** In the order of preference. */
  list(): ReadCopy[] {
    const { log } = this.#partition
    const ofReplicas = this.otherReplicas.map((id) => this.#copyOn(id))

    // A torn log does not query the store, whose metadata topic may have no leader until the torn logs are resolved.
    if (log.damage.health === 'torn') return ofReplicas
    return [...ofReplicas, async (offset) => log.remote?.readCopy(offset).catch(() => undefined)]
  }

  #copyOn(brokerId: number): ReadCopy {
    let wasRead = false
    return async (offset) => {
      const records = await this.fetch(brokerId, offset)

      // For a compacted log, abort the attempt if a copy fails partway. The next copy may have dropped the tombstones
      // and markers for the records that this copy has supplied.
      const hasBrokenOff = wasRead && this.silent.has(brokerId)
      if (hasBrokenOff && this.#partition.log.damage.isCompacted) {
        throw new Error(`broker ${brokerId} ${this.silent.get(brokerId)}`)
      }

      wasRead ||= records !== undefined && records.length > 0
      return records
    }
  }

  /** The batches of that replica from `fetchOffset` on; undefined when it has none or is silent. */
  async fetch(brokerId: number, fetchOffset: number): Promise<Buffer | undefined> {
    if (this.#closing.aborted) throw new Error('the broker stops')
    if (this.silent.has(brokerId)) return undefined

    const { topic, topicId, partition, log } = this.#partition
    const request = FetchRequest.create({
      replicaState: log.damage.tornOffset === undefined ? REPLICA_STATE : TORN_REPLICA_STATE,
      maxWaitMs: 0,
      minBytes: 1,
      maxBytes: FETCH_BYTES,
      topics: [{ topic, topicId, partitions: [{ partition, fetchOffset, partitionMaxBytes: FETCH_BYTES }] }]
    })

    try {
      const response = await this.#peers.fetch(brokerId, request)
      const found = response?.responses[0]?.partitions[0]
      if (found?.records?.length) this.sources.set(brokerId, found.highWatermark)
      if (found !== undefined && VERDICTS.includes(found.errorCode)) return found.records ?? undefined
      this.silent.set(brokerId, found === undefined ? 'is not running' : refusalText(found.errorCode, topic))
    } catch {
      this.silent.set(brokerId, 'does not respond')
    }
    return undefined
  }
}

function refusalText(errorCode: number, topic: string): string {
  return errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
    ? `refuses them until this broker's principal has Read on the topic ${topic}`
    : `responds with ${errorByCode(errorCode).name}`
}
