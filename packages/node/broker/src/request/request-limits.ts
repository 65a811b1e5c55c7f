// Limits on request size. Decoding and most handlers run without yielding, so a request's element count bounds how long
// it blocks the event loop. A client may always list all partitions that it can describe, and brokers and super users
// have no such limit.

import { DecodeError } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import type { MetadataImage, TopicImage } from '@odradek/metadata'
import { AclOperation, ApiKey, DecodeLimitError, type DecodeLimits, ResourceType } from '@odradek/protocol'
import { CLUSTER_NAME, type Identity } from '@odradek/security'
import type { Handler } from './handler.ts'
import { heapLimit } from './heap-limit.ts'

interface Authorizer {
  permits(identity: Identity, need: { operation: number; type: number; name: string }): boolean
}

interface LimitingNode {
  readonly config: BrokerConfig
  readonly image: MetadataImage
  readonly authorizer: Authorizer | undefined
  readonly isController?: boolean
}

const SMALL_REQUEST: DecodeLimits = { elementsMax: 2_000, textBytesMax: 128 * 1024 }
/** The response has dozens of settings for each element. */
const SMALL_DESCRIBE_CONFIGS: DecodeLimits = { ...SMALL_REQUEST, elementsMax: 200 }
const TEXT_BYTES_MAX = 4 * 1024 ** 2
/** Tools name up to 10,000 topics or new partitions in these, each with its replicas or settings. */
const BULK_APIS: readonly number[] = [
  ApiKey.DESCRIBE_CONFIGS,
  ApiKey.CREATE_TOPICS,
  ApiKey.CREATE_PARTITIONS,
  ApiKey.INCREMENTAL_ALTER_CONFIGS,
  ApiKey.ALTER_CONFIGS
]
/** Requests may list a partition, its topic and its replicas. */
const ELEMENTS_PER_PARTITION = 4
/** The first version of AddPartitionsToTxn that only brokers send. */
const BATCHED_VERSION = 4
const FOLLOWER_APIS: readonly number[] = [ApiKey.FETCH, ApiKey.LIST_OFFSETS, ApiKey.OFFSET_FOR_LEADER_EPOCH]
/** The fetchers of Odradek and of Apache Kafka. */
const FETCHER_CLIENT_ID = /^(node|broker)-\d+-fetcher/
const REPEATS_MAX = 4
/** For each API that can be handled in slices, the request field that lists its independent items. */
export const SLICED_LISTS: ReadonlyMap<number, string> = new Map([
  [ApiKey.FIND_COORDINATOR, 'coordinatorKeys'],
  [ApiKey.OFFSET_FETCH, 'groups'],
  [ApiKey.DELETE_GROUPS, 'groupsNames'],
  [ApiKey.DESCRIBE_GROUPS, 'groups'],
  [ApiKey.DESCRIBE_CONFIGS, 'resources'],
  [ApiKey.DESCRIBE_TRANSACTIONS, 'transactionalIds'],
  [ApiKey.CONSUMER_GROUP_DESCRIBE, 'groupIds'],
  [ApiKey.SHARE_GROUP_DESCRIBE, 'groupIds'],
  [ApiKey.STREAMS_GROUP_DESCRIBE, 'groupIds']
])
/** The coordinator counts an id eight times, so the ids of all groups fit into this part of their memory. */
const GROUP_IDS_SHARE = 1 / 8

/** A request within these limits is handled at once; a larger one waits for its turn. */
export function smallRequestLimits(apiKey: number): DecodeLimits {
  return apiKey === ApiKey.DESCRIBE_CONFIGS ? SMALL_DESCRIBE_CONFIGS : SMALL_REQUEST
}

/**
 * The factor by which the element limit grows for a client that may describe the cluster. Such a client lists all
 * groups or transactions at once, and those requests are handled in slices. Requests that list partitions need no
 * factor, because their limit grows with the cluster. Fetch keeps the limit that earlier releases accepted.
 */
export function administratorFactor(apiKey: number): number {
  if (BULK_APIS.includes(apiKey)) return 2
  return SLICED_LISTS.has(apiKey) || apiKey === ApiKey.FETCH ? 5 : 1
}

export interface EncodedRequest {
  readonly frame: Buffer
  readonly bodyOffset: number
  readonly apiVersion: number
}

/** Undefined when the request exceeds the limits. */
export function decodeWithin<B>(
  handler: Handler<B>,
  { frame, bodyOffset, apiVersion }: EncodedRequest,
  limits: DecodeLimits
): unknown {
  try {
    return handler.request.decodeAt(frame, bodyOffset, apiVersion, limits).value
  } catch (error) {
    if (error instanceof DecodeLimitError) return undefined
    throw error
  }
}

/** Throws a DecodeError when the request is too large for this client. */
export function decodeLargeRequest<B extends LimitingNode>(
  node: B,
  identity: Identity,
  handler: Handler<B>,
  encoded: EncodedRequest
): unknown {
  const { authorizer, config, image, isController = false } = node
  const decode = (limits?: DecodeLimits) =>
    handler.request.decodeAt(encoded.frame, encoded.bodyOffset, encoded.apiVersion, limits).value
  const may = (operation: number, type: number, name: string) =>
    authorizer?.permits(identity, { operation, type, name })
  const isBroker =
    may(AclOperation.CLUSTER_ACTION, ResourceType.CLUSTER, CLUSTER_NAME) ??
    (isController || isBatchedByBrokers(handler.api.key, encoded.apiVersion))
  if (isBroker) return decode()
  const isAdministrator = may(AclOperation.DESCRIBE, ResourceType.CLUSTER, CLUSTER_NAME) !== false
  const factor = isAdministrator ? administratorFactor(handler.api.key) : 1
  const elementsMax = config.get('odradek.request.elements.max') * factor
  // Otherwise a client with long group ids could make an administrator's description of all groups fail.
  const namesAll = isAdministrator && SLICED_LISTS.has(handler.api.key)
  const textBytesMax = Math.max(TEXT_BYTES_MAX, namesAll ? Math.floor(heapLimit('groups')() * GROUP_IDS_SHARE) : 0)
  const request = decodeWithin(handler, encoded, { elementsMax, textBytesMax })
  if (request !== undefined) return request
  const visible = countPartitions(image, ({ name }) => may(AclOperation.DESCRIBE, ResourceType.TOPIC, name) !== false)
  try {
    return decode({ elementsMax: elementsMax + ELEMENTS_PER_PARTITION * visible, textBytesMax })
  } catch (error) {
    if (!(error instanceof DecodeLimitError)) throw error
    throw new DecodeLimitError(
      `${error.message}; split the request, or for elements raise odradek.request.elements.max`
    )
  }
}

/** Brokers batch these requests of many clients. Without an authorizer they cannot be told from other senders. */
function isBatchedByBrokers(apiKey: number, apiVersion: number): boolean {
  return (
    apiKey === ApiKey.WRITE_TXN_MARKERS || (apiKey === ApiKey.ADD_PARTITIONS_TO_TXN && apiVersion >= BATCHED_VERSION)
  )
}

/** Followers do not wait behind the large requests of clients, because producers wait for them. */
export function isFromFollower(
  { authorizer }: LimitingNode,
  identity: Identity,
  { apiKey, clientId }: { readonly apiKey: number; readonly clientId: string | null }
): boolean {
  if (!FOLLOWER_APIS.includes(apiKey) || !FETCHER_CLIENT_ID.test(clientId ?? '')) return false
  const need = { operation: AclOperation.CLUSTER_ACTION, type: ResourceType.CLUSTER, name: CLUSTER_NAME }
  return authorizer?.permits(identity, need) ?? true
}

/** An administrator's larger requests are for many groups, not for many missing topics of one group. */
export function limitGroupTopics({ config, image }: Pick<LimitingNode, 'config' | 'image'>, topics: number): void {
  const missingMax = config.get('odradek.request.elements.max')
  if (topics > missingMax && topics > missingMax + countPartitions(image))
    throw new DecodeError(`a request names ${topics} topics for one group`)
}

export function countPartitions(image: MetadataImage, isCounted?: (topic: TopicImage) => boolean): number {
  if (isCounted === undefined) return image.partitionCount
  let count = 0
  for (const topic of image.topics()) {
    if (isCounted(topic)) count += topic.partitions.size
  }
  return count
}

/**
 * For requests in which a short name gets a long response. Returns the names; throws a DecodeError, which closes the
 * connection, when one of them occurs more than a few times.
 */
export function limitRepeats<Name>(names: readonly Name[]): readonly Name[] {
  if (names.length <= REPEATS_MAX) return names
  const counts = new Map<Name, number>()
  for (const name of names) {
    const count = (counts.get(name) ?? 0) + 1
    if (count > REPEATS_MAX) throw new DecodeError(`a request names the same resource more than ${REPEATS_MAX} times`)
    counts.set(name, count)
  }
  return names
}

/** Like `limitRepeats`, for the partitions of topics that may be listed in several entries. */
export function limitRepeatedPartitions(
  topics: readonly { readonly name: string; readonly topicId?: string; readonly partitionIndexes: readonly number[] }[]
): void {
  for (const entries of Map.groupBy(topics, ({ name, topicId }) => name || topicId).values())
    limitRepeats(
      entries.length === 1 ? entries[0].partitionIndexes : entries.flatMap((entry) => entry.partitionIndexes)
    )
}
