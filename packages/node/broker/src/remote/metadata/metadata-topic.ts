// Reads and writes the partitions of `__remote_log_metadata`: those that this broker leads directly, the others at
// their leaders, on the inter-broker listener. Each call is one attempt, and rejects with the reason of its failure.

import { REMOTE_LOG_METADATA_TOPIC } from '@odradek/base'
import type { MetadataImage, TopicImage } from '@odradek/metadata'
import {
  ErrorCode,
  errorByCode,
  FetchRequest,
  FetchResponse,
  ListOffsetsRequest,
  ListOffsetsResponse,
  ProduceRequest,
  ProduceResponse
} from '@odradek/protocol'
import type { World } from '@odradek/world'
import type { Peers } from '../../cluster/broker-peers.ts'
import type { Partition } from '../../replica/partition.ts'
import type { ReplicaManager } from '../../replica/replica-manager.ts'

export interface MetadataTopicOptions {
  readonly world: World
  readonly replicas: Pick<ReplicaManager, 'get' | 'awaitAcks' | 'traffic'>
  readonly image: () => MetadataImage
  readonly peers: Peers
  /** Resolves to an error code for each topic that does not exist afterwards. */
  readonly createTopics: (names: readonly string[]) => Promise<ReadonlyMap<string, number>>
}

const TIMEOUT_MS = 10_000
const READ_BYTES = 1024 * 1024
const ACKS_ALL = -1
const LATEST = -1
const EARLIEST = -2
const CONSUMER = -1

export class MetadataTopic {
  readonly #options: MetadataTopicOptions

  constructor(options: MetadataTopicOptions) {
    this.#options = options
  }

  get image(): TopicImage | undefined {
    return this.#options.image().topic(REMOTE_LOG_METADATA_TOPIC)
  }

  /** Creates the topic unless it exists. */
  async open(): Promise<TopicImage> {
    const errors = this.image === undefined ? await this.#options.createTopics([REMOTE_LOG_METADATA_TOPIC]) : undefined
    if (this.image !== undefined) return this.image
    const errorCode = errors?.get(REMOTE_LOG_METADATA_TOPIC) ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    const remedy =
      errorCode === ErrorCode.INVALID_REPLICATION_FACTOR
        ? '; start more brokers, or lower rlmm.config.remote.log.metadata.topic.replication.factor'
        : ''
    throw new Error(`${REMOTE_LOG_METADATA_TOPIC} cannot be created: ${errorByCode(errorCode).name}${remedy}`)
  }

  /** Resolves when all in-sync replicas have the batch. */
  async append(index: number, records: Buffer): Promise<void> {
    const { replicas, world } = this.#options
    const partition = this.#led(index)
    if (partition === undefined) {
      const { peer, topicId } = this.#leader(index)
      const topicData = [{ name: REMOTE_LOG_METADATA_TOPIC, topicId, partitionData: [{ index, records }] }]
      const request = { acks: ACKS_ALL, timeoutMs: TIMEOUT_MS, topicData }
      const { responses } = await peer.request(ProduceRequest, ProduceResponse, request)
      return check(index, responses[0].partitionResponses[0].errorCode)
    }
    if (partition.isUnderMinIsr) check(index, ErrorCode.NOT_ENOUGH_REPLICAS)
    const { errorCode, lastOffset } = partition.append(records, { origin: 'client', now: world.clock.now() })
    check(index, errorCode)
    const { promise, resolve: onResult } = Promise.withResolvers<number>()
    const wait = { partition, offset: lastOffset + 1, isForAll: true, bytes: records.length, onResult }
    replicas.awaitAcks([wait], TIMEOUT_MS, () => undefined)
    check(index, await promise)
  }

  /** The high watermark. A new leader rejects the call until it has caught up with its predecessor's high watermark. */
  async endOffset(index: number): Promise<number> {
    const partition = this.#led(index)
    if (partition === undefined) return this.#listOffset(index, LATEST)
    if (partition.isHighWatermarkBehind) check(index, ErrorCode.OFFSET_NOT_AVAILABLE)
    return partition.highWatermark
  }

  async startOffset(index: number): Promise<number> {
    return this.#led(index)?.logStartOffset ?? this.#listOffset(index, EARLIEST)
  }

  /** Committed batches from `fetchOffset` on; undefined when it is out of range. */
  async read(index: number, fetchOffset: number): Promise<Buffer | undefined> {
    const { errorCode, records } = await this.#fetch(index, fetchOffset)
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return undefined
    check(index, errorCode)
    await this.#flush(index)
    return records ?? Buffer.alloc(0)
  }

  /**
   * Local segments are deleted based on these records. A power failure on all brokers must not persist the deletion but
   * lose the records.
   */
  async #flush(index: number): Promise<void> {
    const log = this.#options.replicas.get(REMOTE_LOG_METADATA_TOPIC, index)?.log
    if (log === undefined || !log.isWritable || log.directory.isStalled) return
    if (log.state.syncedOffset < log.logEndOffset) await log.directory.untilStalled(log.flush())
  }

  async #fetch(index: number, fetchOffset: number): Promise<{ errorCode: number; records: Buffer | null }> {
    const log = this.#led(index)?.log
    if (log !== undefined) {
      const read = await log.read(fetchOffset, {
        maxBytes: READ_BYTES,
        endOffset: log.highWatermark,
        minOneBatch: true
      })
      const records = Buffer.concat(read.buffers)
      read.release?.()
      return { errorCode: read.errorCode, records }
    }
    const { peer, topicId, currentLeaderEpoch } = this.#leader(index)
    const wanted = { partition: index, currentLeaderEpoch, fetchOffset, partitionMaxBytes: READ_BYTES }
    const topics = [{ topic: REMOTE_LOG_METADATA_TOPIC, topicId, partitions: [wanted] }]
    const response = await peer.request(FetchRequest, FetchResponse, { maxWaitMs: 0, maxBytes: READ_BYTES, topics })
    return response.responses[0]?.partitions[0] ?? { errorCode: response.errorCode, records: null }
  }

  async #listOffset(index: number, timestamp: number): Promise<number> {
    const { peer, currentLeaderEpoch } = this.#leader(index)
    const wanted = { partitionIndex: index, currentLeaderEpoch, timestamp }
    const request = { replicaId: CONSUMER, topics: [{ name: REMOTE_LOG_METADATA_TOPIC, partitions: [wanted] }] }
    const { topics } = await peer.request(ListOffsetsRequest, ListOffsetsResponse, request, { timeoutMs: TIMEOUT_MS })
    const { errorCode, offset } = topics[0].partitions[0]
    check(index, errorCode)
    return offset
  }

  #led(index: number): Partition | undefined {
    const partition = this.#options.replicas.get(REMOTE_LOG_METADATA_TOPIC, index)
    const isCurrent = partition?.leaderEpoch === this.image?.partitions.get(index)?.leaderEpoch
    return isCurrent && partition?.checkLeader() === ErrorCode.NONE ? partition : undefined
  }

  #leader(index: number) {
    const { image } = this
    const registration = image?.partitions.get(index)
    const peer = registration && this.#options.peers.get(registration.leader)
    if (image === undefined || registration === undefined || peer === undefined)
      throw failure(index, ErrorCode.LEADER_NOT_AVAILABLE)
    return { peer, topicId: image.id, currentLeaderEpoch: registration.leaderEpoch }
  }

  close(): void {
    this.#options.peers.close()
  }
}

function check(index: number, errorCode: number): void {
  if (errorCode !== ErrorCode.NONE) throw failure(index, errorCode)
}

function failure(index: number, errorCode: number): Error {
  const remedy =
    errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED ? "; allow this broker's principal Read and Write on it" : ''
  return new Error(`${REMOTE_LOG_METADATA_TOPIC}-${index} responds with ${errorByCode(errorCode).name}${remedy}`)
}
