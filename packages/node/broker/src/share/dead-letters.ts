// Dead letters of share groups (KIP-1191): records that a group archives without an acknowledgement are written to its
// dead letter topic, with headers for their origin and the reason. Without such a topic nothing is read or written. A
// write is repeated while the topic has no leader or too few replicas, and a read while the storage fails. After a
// minute, and after any other failure, an error is logged and the record is archived anyway.

import { errorText } from '@odradek/base'
import { resolveGroupConfig, resolveTopicConfig } from '@odradek/config'
import { CONFIG_RESOURCE_GROUP, CONFIG_RESOURCE_TOPIC } from '@odradek/metadata'
import {
  decodeRecords,
  ErrorCode,
  encodeBatch,
  errorByCode,
  iterateBatches,
  type KafkaRecord,
  ProduceRequest,
  ProduceResponse
} from '@odradek/protocol'
import { type ReadResult, readAnyTier } from '@odradek/storage'
import { RateLimitedLog } from '@odradek/transport'
import { backoffMs, sleep } from '@odradek/world'
import type { Peers } from '../cluster/broker-peers.ts'
import type { ClusterView } from '../cluster/cluster-view.ts'
import type { TopicCreation } from '../cluster/topic-creation.ts'
import type { Partition } from '../replica/partition.ts'
import type { DeadLetter } from './shared-records.ts'

const LOGGER = 'kafka.server.share.DeadLetters'
const TIMEOUT_MS = 10_000
const READ_BYTES = 1 << 20
const PART_BYTES = 500_000
/** More than the header of a batch and the headers of a letter need, without the id of the group. */
const HEADERS_BYTES = 600
/** The most that the two length fields of a header need. */
const HEADER_LENGTHS_BYTES = 10
const BACKOFF = { initialMs: 50, maxMs: 1_000 }
/** Longer than the election after the failure of a broker. */
const RETRIES_MS = 60_000
const COUNTED_GROUPS_MAX = 1_000
const ACKS_ALL = -1
const REJECTED = 'Offset rejected by client.'
const DELIVERED_TOO_OFTEN = 'Offset delivery count exceeded the threshold.'
const NEW_TOPIC_CONFIGS = [
  { name: 'errors.deadletterqueue.group.enable', value: 'true' },
  { name: 'message.timestamp.type', value: 'CreateTime' }
]

interface Letter {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly { readonly key: string; readonly value: string | Buffer | null }[]
}

interface Destination {
  readonly name: string
  readonly topicId: string
  readonly index: number
  readonly batchBytesMax: number
}

interface LetterOptions {
  readonly hasContent: boolean
  readonly batchBytesMax: number
  readonly readAt: (offset: number) => Promise<ReadResult>
}

export interface DeadLetterCounts {
  records: number
  produceRequests: number
  /** Writes that were given up, so that records were archived without a dead letter. */
  failures: number
}

export class DeadLetters {
  /** Counts by group id, for the groups that wrote most recently. */
  readonly counts = new Map<string, DeadLetterCounts>()
  readonly #cluster: ClusterView
  readonly #peers: Peers
  readonly #topicCreation: Pick<TopicCreation, 'create'>
  readonly #log: RateLimitedLog

  constructor(cluster: ClusterView, peers: Peers, topicCreation: Pick<TopicCreation, 'create'>) {
    this.#topicCreation = topicCreation
    this.#cluster = cluster
    this.#peers = peers
    this.#log = new RateLimitedLog(cluster.world, LOGGER)
  }

  async write(
    groupId: string,
    from: Partition,
    letters: readonly DeadLetter[],
    isWanted: () => boolean
  ): Promise<void> {
    const { config, world } = this.#cluster
    const own = this.#cluster.image.configs(CONFIG_RESOURCE_GROUP, groupId)
    const name = resolveGroupConfig(config, own, 'errors.deadletterqueue.topic.name')
    if (name === '') return
    const hasContent = resolveGroupConfig(config, own, 'errors.deadletterqueue.copy.record.enable')
    const counts = this.#countsFor(groupId)
    try {
      const deadlineMs = world.clock.monotonicMs() + RETRIES_MS
      const mayRetry = (): boolean => isWanted() && world.clock.monotonicMs() < deadlineMs
      const prefix = config.get('errors.deadletterqueue.topic.name.prefix')
      if (!name.startsWith(prefix) || name.startsWith('__')) throw new Error(`its name must begin with ${prefix}`)
      if (config.get('errors.deadletterqueue.auto.create.topics.enable')) await this.#createTopic(name, mayRetry)
      const destination = this.#destinationIn(name, from.partition)
      const { batchBytesMax } = destination
      const readAt = (offset: number) => this.#read(from, offset, mayRetry)
      for (const letter of letters) {
        for await (const batch of buildDeadLetters(groupId, from, letter, { hasContent, batchBytesMax, readAt }))
          await this.#deliver(destination, batch, mayRetry, counts)
      }
    } catch (error) {
      counts.failures++
      const group = JSON.stringify(groupId)
      this.#log.log('ERROR', name, `Dead letters of group ${group} cannot be written to ${name}: ${errorText(error)}`)
    }
  }

  #countsFor(groupId: string): DeadLetterCounts {
    const counts = this.counts.get(groupId) ?? { records: 0, produceRequests: 0, failures: 0 }
    this.counts.delete(groupId)
    this.counts.set(groupId, counts)
    const [oldest] = this.counts.keys()
    if (this.counts.size > COUNTED_GROUPS_MAX) this.counts.delete(oldest)
    return counts
  }

  /** Also waits for a topic that another broker has created a moment ago. */
  async #createTopic(name: string, mayRetry: () => boolean): Promise<void> {
    const { world } = this.#cluster
    for (let failures = 0; this.#cluster.image.topic(name) === undefined; failures++) {
      if (failures > 0) await sleep(world, backoffMs(BACKOFF, failures, world))
      const errors = await this.#topicCreation.create([name], NEW_TOPIC_CONFIGS)
      const error = errorByCode(errors.get(name) ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      if (this.#cluster.image.topic(name) !== undefined) return
      if (!error.retriable || !mayRetry()) throw new Error(`it cannot be created: ${error.name}`)
    }
  }

  #destinationIn(name: string, from: number): Destination {
    const { image, config } = this.#cluster
    const topic = image.topic(name)
    if (topic === undefined) throw new Error('there is no such topic')
    const topicConfig = resolveTopicConfig(config, image.configs(CONFIG_RESOURCE_TOPIC, name))
    if (!topicConfig.get('errors.deadletterqueue.group.enable'))
      throw new Error('the topic does not have errors.deadletterqueue.group.enable=true')
    const index = from % topic.partitions.size
    return { name, topicId: topic.id, index, batchBytesMax: topicConfig.get('max.message.bytes') }
  }

  /** A remote store reports a failure by throwing, and a local log by an error code. */
  async #read({ log }: Partition, offset: number, mayRetry: () => boolean): Promise<ReadResult> {
    const { world } = this.#cluster
    for (let failures = 0; ; failures++) {
      const read = await readAnyTier(log, offset, { maxBytes: READ_BYTES, minOneBatch: true }).catch(errorText)
      if (typeof read !== 'string' && read.errorCode === ErrorCode.NONE) return read

      const { name, retriable } =
        typeof read === 'string' ? { name: read, retriable: true } : errorByCode(read.errorCode)
      if (!retriable || !mayRetry()) throw new Error(`offset ${offset} of ${log.name} cannot be read: ${name}`)
      await sleep(world, backoffMs(BACKOFF, failures, world))
    }
  }

  async #deliver(
    destination: Destination,
    letters: readonly Letter[],
    mayRetry: () => boolean,
    counts: DeadLetterCounts
  ): Promise<void> {
    const { world } = this.#cluster
    for (let failures = 0; ; failures++) {
      counts.produceRequests++
      const errorCode = await this.#send(destination, letters).catch(() => ErrorCode.NETWORK_EXCEPTION)
      if (errorCode === ErrorCode.NONE) {
        counts.records += letters.length
        return
      }
      const { name, retriable } = errorByCode(errorCode)
      if (!retriable || !mayRetry()) throw new Error(name)
      await sleep(world, backoffMs(BACKOFF, failures, world))
    }
  }

  /** Resolves to an error code. */
  async #send({ name, topicId, index }: Destination, letters: readonly Letter[]): Promise<number> {
    const peer = this.#peers.get(this.#cluster.image.partition(name, index)?.leader ?? -1)
    if (peer === undefined) return ErrorCode.LEADER_NOT_AVAILABLE
    const records = encodeBatch({
      records: letters.map((letter) => ({ ...letter, headers: [...letter.headers] })),
      timestamp: this.#cluster.world.clock.now()
    })
    const topicData = [{ name, topicId, partitionData: [{ index, records }] }]
    const body = { acks: ACKS_ALL, timeoutMs: TIMEOUT_MS, topicData }
    const response = await peer.request(ProduceRequest, ProduceResponse, body, { timeoutMs: TIMEOUT_MS })
    return response.responses[0].partitionResponses[0].errorCode
  }
}

/**
 * Splits the records into batches that the topic accepts, which also bounds the memory. A record that is too large is
 * written without its content.
 */
async function* buildDeadLetters(
  groupId: string,
  from: Partition,
  letter: DeadLetter,
  { hasContent, batchBytesMax, readAt }: LetterOptions
): AsyncGenerator<readonly Letter[]> {
  const headersBytes = HEADERS_BYTES + Buffer.byteLength(groupId)
  for (let offset = Math.max(letter.firstOffset, from.log.logStartOffset); offset <= letter.lastOffset;) {
    const read = await readAt(offset)
    if (read.nextOffset === offset) return
    const batches = read.buffers.flatMap((buffer) => [...iterateBatches(buffer)]).filter(({ isControl }) => !isControl)
    const isMeant = (record: KafkaRecord): boolean => record.offset >= offset && record.offset <= letter.lastOffset
    for (const batch of batches) {
      let part: Letter[] = []
      let bytes = 0
      for (const record of decodeRecords(batch).filter(isMeant)) {
        const wholeBytes = headersBytes + contentBytes(record)
        const isWhole = hasContent && wholeBytes <= batchBytesMax
        const size = isWhole ? wholeBytes : headersBytes
        if (bytes + size > Math.min(PART_BYTES, batchBytesMax) && part.length > 0) {
          yield part
          part = []
          bytes = 0
        }
        bytes += size
        part.push(deadLetterRecord(groupId, from, letter, record, isWhole))
      }
      if (part.length > 0) yield part
    }
    read.release?.()
    offset = read.nextOffset
  }
}

function contentBytes({ key, value, headers }: KafkaRecord): number {
  return headers.reduce(
    (sum, header) => sum + HEADER_LENGTHS_BYTES + Buffer.byteLength(header.key) + (header.value?.length ?? 0),
    (key?.length ?? 0) + (value?.length ?? 0)
  )
}

function deadLetterRecord(
  groupId: string,
  { topic, partition }: Partition,
  { deliveryCount, isRejected }: DeadLetter,
  { offset, key, value, headers: original }: KafkaRecord,
  hasContent: boolean
): Letter {
  const details: Readonly<Record<string, string | number>> = {
    topic,
    partition,
    offset,
    group: groupId,
    'delivery.count': deliveryCount,
    message: isRejected ? REJECTED : DELIVERED_TOO_OFTEN
  }
  const headers = Object.entries(details).map(([name, text]) => ({ key: `__dlq.errors.${name}`, value: String(text) }))
  if (!hasContent) return { key: null, value: null, headers }
  const copied = original.filter((header) => !headers.some((own) => own.key === header.key))
  return { key, value, headers: [...headers, ...copied] }
}
