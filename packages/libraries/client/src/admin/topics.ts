import { ownEntries, type Uuid, ZERO_UUID } from '@odradek/base'
import {
  CreatePartitionsRequest,
  CreatePartitionsResponse,
  CreateTopicsRequest,
  CreateTopicsResponse,
  DeleteTopicsRequest,
  DeleteTopicsResponse,
  DescribeTopicPartitionsRequest,
  DescribeTopicPartitionsResponse,
  ErrorCode,
  growthField,
  MetadataRequest,
  MetadataResponse
} from '@odradek/protocol'
import { rejectUnknownNames } from '@odradek/world'
import { type NamesOf, requireNames, requireNumbers } from '../call-checks.ts'
import { errorForCode, KafkaError } from '../errors.ts'
import type { TopicConfigs } from '../generated/options.ts'
import type { Cluster } from '../network/cluster.ts'
import type { Node } from '../network/metadata.ts'
import { describeType, formatSetting, invalidConfig } from '../options.ts'
import { creationNames, type TopicCreation } from '../topic.ts'
import { type CallOptions, type NamedTopic, type TopicName, toTopicName } from '../types.ts'
import { describeConfigs } from './configs.ts'
import { controllerRetries, drive, type Router, sharedDeadline, toAnyNode, toController } from './driver.ts'
import { GROWTH } from './growth.ts'
import { KeyedResult, type Outcomes } from './keyed-result.ts'
import { type AclOperationName, authorizedOperations, type ConfigSourceName, configSourceName } from './names.ts'
import { awaitTopicPropagation } from './propagation.ts'
import { failWrite, toWriteError } from './writes.ts'

/** The key under which a topic's definition has the tagged fields of its request. */
export const TAGGED_FIELDS = Symbol()

export interface NewTopic {
  readonly name: string
  /** Default: the broker's num.partitions. */
  readonly numPartitions?: number
  /** Default: the broker's default.replication.factor. */
  readonly replicationFactor?: number
  /** The replica broker ids of each partition. Use it instead of `numPartitions` and `replicationFactor`. */
  readonly replicasAssignments?: Readonly<Record<number, readonly number[]>>
  /** Topic settings under Kafka's names, for example `{ 'cleanup.policy': 'compact' }`. */
  readonly configs?: TopicConfigs
}

/** The result of `topic()`; the topic is created with the settings in its `config`. */
export interface TypedTopic extends NamedTopic {
  readonly key: object
  readonly value: object
  readonly config: TopicCreation
}

export interface CreateTopicsOptions extends CallOptions {
  /**
   * Succeeds for a topic that already exists, which needs no Create permission. The given `configs` are then applied
   * as a declaration: unless an operator has changed them, and never so that the topic keeps fewer records.
   */
  readonly ifNotExists?: boolean
  /** Validates the request without applying it. */
  readonly validateOnly?: boolean
  /** Whether a topic that exceeds a quota is retried until the deadline. Default true. */
  readonly retryOnQuotaViolation?: boolean
}

export interface CreatedTopic {
  readonly name: string
  /** False when the topic existed before (`ifNotExists`); `configs` is then empty. */
  readonly isNew: boolean
  readonly topicId: Uuid
  /** -1 when this client is not authorized to read it. */
  readonly numPartitions: number
  readonly replicationFactor: number
  readonly configs: readonly {
    name: string
    value: string | null
    source: ConfigSourceName
    isReadOnly: boolean
    isSensitive: boolean
  }[]
}

export interface TopicListing {
  readonly name: string
  readonly topicId: Uuid
  readonly isInternal: boolean
}

export interface TopicPartitionInfo {
  readonly partition: number
  /** undefined while the partition has no leader. */
  readonly leader: Node | undefined
  readonly leaderEpoch: number
  readonly replicas: readonly Node[]
  readonly isr: readonly Node[]
  readonly offlineReplicas: readonly Node[]
  /** undefined when the broker does not report it. */
  readonly elr: readonly Node[] | undefined
  readonly lastKnownElr: readonly Node[] | undefined
}

export interface TopicDescription extends TopicListing {
  readonly partitions: readonly TopicPartitionInfo[]
  readonly authorizedOperations: readonly AclOperationName[] | undefined
}

export interface DescribeTopicsOptions extends CallOptions {
  readonly includeAuthorizedOperations?: boolean
  /** The maximum number of partitions per response. Default 2000. */
  readonly partitionSizeLimitPerResponse?: number
}

export interface NewPartitions {
  readonly totalCount: number
  /** The replica broker ids of each new partition. */
  readonly assignments?: readonly (readonly number[])[]
}

const newTopicNames: NamesOf<NewTopic> = {
  name: true,
  numPartitions: true,
  replicationFactor: true,
  replicasAssignments: true,
  configs: true
}
/** Maps the option names of startKafka, kafkajs and Java to ours, for error suggestions. */
const newTopicHints = {
  partitions: 'numPartitions',
  topic: 'name',
  configEntries: 'configs',
  replicaAssignment: 'replicasAssignments'
}

/** Topics by name (or from `topic()`), or by id. */
export type TopicCollection = readonly TopicName[] | { readonly topicIds: readonly Uuid[] }

function isById(topics: TopicCollection): topics is { readonly topicIds: readonly Uuid[] } {
  if (Array.isArray(topics)) return false
  const { topicIds } = Object(topics) as { topicIds?: unknown }
  if (Array.isArray(topicIds)) return true
  throw invalidConfig(`Topics must be a list of names, or { topicIds }, not ${describeType(topics)}`)
}

type DescribedTopic = DescribeTopicPartitionsResponse['topics'][number]

const noQuotaRetries: ReadonlySet<number> = new Set([ErrorCode.NOT_CONTROLLER])
const retries = (options: { retryOnQuotaViolation?: boolean }): ReadonlySet<number> =>
  options.retryOnQuotaViolation === false ? noQuotaRetries : controllerRetries

export function createTopics(
  cluster: Cluster,
  topics: readonly (NewTopic | TypedTopic | string)[],
  options: CreateTopicsOptions = {}
): KeyedResult<CreatedTopic> {
  const wanted = new Map(topics.map(newTopic).map((topic) => [topic.name, topic]))
  const rest = sharedDeadline(cluster, options)
  const finish = async (made: Outcomes<CreatedTopic>): Promise<Outcomes<CreatedTopic>> => {
    const existingNames = options.ifNotExists === true ? await findExisting(cluster, made.errors, rest()) : []
    const existing = existingNames.map((name) => ({ name, topicId: ZERO_UUID }))
    const expected = [...(options.validateOnly === true ? [] : made.values.values()), ...existing]
    const topics = expected.map(({ name, topicId }) => ({ name, topicId, partitionsMin: 1 }))
    const { signal, timeoutMs = 0 } = rest()
    // Existing topics are described afterwards, which needs time too.
    await awaitTopicPropagation(cluster, topics, {
      signal,
      timeoutMs: existing.length > 0 ? timeoutMs * 0.8 : timeoutMs
    })
    return withExisting(cluster, made, new Set(existingNames), rest())
  }
  return new KeyedResult(makeTopics(cluster, wanted, options).outcomes().then(finish))
}

/**
 * Returns the topics that were not created, but exist. Brokers check the Create permission before they look for the
 * topic, so a denied topic may exist too. If that cannot be determined, the denial stands.
 */
async function findExisting(
  cluster: Cluster,
  errors: ReadonlyMap<string, KafkaError>,
  options: CallOptions
): Promise<string[]> {
  const failedWith = (code: number) => [...errors.keys()].filter((name) => errors.get(name)?.errorCode === code)
  const existing = failedWith(ErrorCode.TOPIC_ALREADY_EXISTS)
  const denied = failedWith(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  if (denied.length === 0) return existing

  const { values } = await describeTopics(cluster, denied, options)
    .outcomes()
    .catch((error) => failWrite(error, true, options.signal))
  return [...existing, ...values.keys()]
}

export function newTopic(topic: NewTopic | TypedTopic | string): NewTopic {
  if (typeof topic === 'string') return { name: topic }
  if (isTyped(topic)) {
    rejectUnknownNames('The config of topic()', topic.config, creationNames)
    return { name: topic.name, ...topic.config }
  }
  requireNames('A topic of createTopics()', topic, newTopicNames, newTopicHints)
  if (typeof topic.name !== 'string') throw invalidConfig('A topic of createTopics() has no name')
  return topic
}

export function isTyped(topic: NewTopic | TypedTopic): topic is TypedTopic {
  return typeof topic === 'object' && topic !== null && 'key' in topic && 'value' in topic && 'config' in topic
}

/** Describes existing topics instead of reporting an error for them. */
async function withExisting(
  cluster: Cluster,
  made: Outcomes<CreatedTopic>,
  names: ReadonlySet<string>,
  options: CallOptions
): Promise<Outcomes<CreatedTopic>> {
  if (names.size === 0) return made
  const described = await describeTopics(cluster, [...names], options)
    .outcomes()
    .catch((error) => failWrite(error, true, options.signal))
  const existing = [...described.values.values()].map(({ name, topicId, partitions }): [string, CreatedTopic] => {
    const replicationFactor = partitions[0]?.replicas.length ?? -1
    return [name, { name, isNew: false, topicId, numPartitions: partitions.length, replicationFactor, configs: [] }]
  })
  const errors = [...made.errors].filter(([name]) => !names.has(name))
  for (const [name, error] of described.errors) {
    // A user who may create a topic may still be unable to describe it.
    const hidden = { name, isNew: false, topicId: ZERO_UUID, numPartitions: -1, replicationFactor: -1, configs: [] }
    if (error.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) existing.push([name, hidden])
    else errors.push([name, toWriteError(error, made.errors.get(name)?.outcome === 'unknown')])
  }
  return { values: new Map([...made.values, ...existing]), errors: new Map(errors) }
}

function makeTopics(
  cluster: Cluster,
  wanted: ReadonlyMap<string, NewTopic>,
  options: CreateTopicsOptions
): KeyedResult<CreatedTopic> {
  return drive<CreatedTopic>(
    cluster,
    {
      what: 'createTopics',
      keys: [...wanted.keys()],
      route: toController,
      retryOn: retries(options),
      onRetry: () => cluster.invalidate(),
      isWrite: true,
      async send({ target, keys }, signal, write) {
        const topics = keys.map((key) => creatable(wanted.get(key) as NewTopic))
        await fillInDefaults(cluster, topics, signal)
        const body = {
          topics,
          timeoutMs: cluster.requestTimeoutMs,
          validateOnly: options.validateOnly ?? false
        }
        const response = await write(target, CreateTopicsRequest, CreateTopicsResponse, body, { signal })
        return response.topics.map((topic) => [
          topic.name,
          errorForCode(topic.errorCode, topic.errorMessage) ?? created(topic)
        ])
      }
    },
    options
  )
}

function creatable(topic: NewTopic & { readonly [TAGGED_FIELDS]?: CreateTopicsRequest['unknownTaggedFields'] }) {
  const assignments = ownEntries(topic.replicasAssignments ?? {})
  const fields = topic[TAGGED_FIELDS]
  const growth = Reflect.get(topic, GROWTH)
  return {
    name: topic.name,
    unknownTaggedFields: growth === undefined ? fields : [...(fields ?? []), growthField(growth)],
    numPartitions: assignments.length > 0 ? -1 : (topic.numPartitions ?? -1),
    replicationFactor: assignments.length > 0 ? -1 : (topic.replicationFactor ?? -1),
    assignments: assignments.map(([partition, brokerIds]) => ({ partitionIndex: Number(partition), brokerIds })),
    configs: ownEntries(topic.configs ?? {}).flatMap(([name, value]) =>
      value === undefined || value === null ? [] : [{ name, value: formatSetting(name, value) }]
    )
  }
}

/** The first version of CreateTopics in which -1 means the broker's default (Kafka 2.4). */
const DEFAULTS_FROM = 4

async function fillInDefaults(
  cluster: Cluster,
  topics: ReturnType<typeof creatable>[],
  signal: AbortSignal
): Promise<void> {
  const open = topics.filter(
    (each) => each.assignments.length === 0 && (each.numPartitions === -1 || each.replicationFactor === -1)
  )
  if (open.length === 0) return
  if ((await cluster.versionAt({ controller: true }, CreateTopicsRequest, signal)) >= DEFAULTS_FROM) return
  const broker = { type: 'BROKER', name: String(cluster.current.controllerId) } as const
  const names = ['num.partitions', 'default.replication.factor']
  const [config] = (await describeConfigs(cluster, [broker], { names, signal })).values()
  const [partitions, replicas] = names.map((name) => Number(config.entries.get(name)?.value ?? -1))
  for (const topic of open) {
    if (topic.numPartitions === -1) topic.numPartitions = partitions
    if (topic.replicationFactor === -1) topic.replicationFactor = replicas
  }
}

function created(topic: CreateTopicsResponse['topics'][number]): CreatedTopic {
  const { name, topicId, numPartitions, replicationFactor } = topic
  const configs = (topic.configs ?? []).map((config) => ({
    name: config.name,
    value: config.value,
    source: configSourceName(config.configSource),
    isReadOnly: config.readOnly,
    isSensitive: config.isSensitive
  }))
  return { name, isNew: true, topicId, numPartitions, replicationFactor, configs }
}

export function deleteTopics(
  cluster: Cluster,
  topics: TopicCollection,
  options: CallOptions & { readonly retryOnQuotaViolation?: boolean } = {}
): KeyedResult<void> {
  const byId = isById(topics)
  return drive<void>(
    cluster,
    {
      what: 'deleteTopics',
      keys: [...new Set(byId ? topics.topicIds : topics.map(toTopicName))],
      route: toController,
      retryOn: retries(options),
      onRetry: () => cluster.invalidate(),
      isWrite: true,
      async send({ target, keys }, signal, write) {
        const timeoutMs = cluster.requestTimeoutMs
        const body = (version: number) =>
          version >= 6
            ? { topics: keys.map((key) => (byId ? { name: null, topicId: key } : { name: key })), timeoutMs }
            : { topicNames: keys, timeoutMs }
        const response = await write(target, DeleteTopicsRequest, DeleteTopicsResponse, body, {
          signal,
          minVersion: byId ? 6 : undefined
        })
        return response.responses.map((topic) => [
          (byId ? topic.topicId : topic.name) ?? '',
          errorForCode(topic.errorCode, topic.errorMessage)
        ])
      }
    },
    options
  )
}

export function createPartitions(
  cluster: Cluster,
  given: Readonly<Record<string, number | NewPartitions>>,
  options: Omit<CreateTopicsOptions, 'ifNotExists'> = {}
): KeyedResult<void> {
  const topics = Object.fromEntries(ownEntries(given))
  rejectUnknownNames('A topic of createPartitions()', Object.values(topics), ['totalCount', 'assignments'])
  for (const wanted of Object.values(topics))
    requireNumbers('createPartitions', typeof wanted === 'object' && wanted !== null ? wanted : { totalCount: wanted })
  const rest = sharedDeadline(cluster, options)
  const changed = drive<void>(
    cluster,
    {
      what: 'createPartitions',
      keys: Object.keys(topics),
      route: toController,
      retryOn: retries(options),
      onRetry: () => cluster.invalidate(),
      isWrite: true,
      async send({ target, keys }, signal, write) {
        const wanted = keys.map((name) => {
          const partitions = topics[name]
          if (typeof partitions === 'number') return { name, count: partitions, assignments: null }
          return {
            name,
            count: partitions.totalCount,
            assignments: partitions.assignments?.map((brokerIds) => ({ brokerIds })) ?? null
          }
        })
        const body = {
          topics: wanted,
          timeoutMs: cluster.requestTimeoutMs,
          validateOnly: options.validateOnly ?? false
        }
        const response = await write(target, CreatePartitionsRequest, CreatePartitionsResponse, body, {
          signal
        })
        return response.results.map((topic) => [topic.name, errorForCode(topic.errorCode, topic.errorMessage)])
      }
    },
    options
  )
  const finish = async (outcomes: Outcomes<void>): Promise<Outcomes<void>> => {
    const expected = [...outcomes.values.keys()].map((name) => {
      const wanted = topics[name]
      return { name, topicId: ZERO_UUID, partitionsMin: typeof wanted === 'number' ? wanted : wanted.totalCount }
    })
    if (options.validateOnly !== true) await awaitTopicPropagation(cluster, expected, rest())
    return outcomes
  }
  return new KeyedResult(changed.outcomes().then(finish))
}

/** Topics by name, sorted. */
export async function listTopics(
  cluster: Cluster,
  options: CallOptions & { readonly listInternal?: boolean } = {}
): Promise<ReadonlyMap<string, TopicListing>> {
  const { topics } = await cluster.call(
    { anyNode: true },
    MetadataRequest,
    MetadataResponse,
    { topics: null, allowAutoTopicCreation: false },
    options
  )
  const listings = topics
    .filter(({ isInternal }) => options.listInternal === true || !isInternal)
    .map(({ name, topicId, isInternal }): TopicListing => ({ name: name ?? '', topicId, isInternal }))
  listings.sort((a, b) => (a.name < b.name ? -1 : 1))
  return new Map(listings.map((listing) => [listing.name, listing]))
}

/** A broker returns no results if one of the topics in the request has no name. */
const toAnyNodeByName: Router = (keys) => {
  const names = keys.filter((name) => name !== '')
  const unnamed = new KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION, { message: 'A topic needs a name' })
  return {
    batches: names.length === 0 ? [] : [{ target: { anyNode: true }, keys: names }],
    errors: new Map(names.length < keys.length ? [['', unnamed]] : [])
  }
}

export function describeTopics(
  cluster: Cluster,
  topics: TopicCollection,
  options: DescribeTopicsOptions = {}
): KeyedResult<TopicDescription> {
  const byId = isById(topics)
  return drive<TopicDescription>(
    cluster,
    {
      what: 'describeTopics',
      keys: [...new Set(byId ? topics.topicIds : topics.map(toTopicName))],
      route: byId ? toAnyNode : toAnyNodeByName,
      async send({ target, keys }, signal) {
        if (byId) return describeByMetadata(cluster, keys, true, options, signal)
        try {
          const described = await readPages(keys, (page) => {
            const body = { ...page, responsePartitionLimit: options.partitionSizeLimitPerResponse ?? 2000 }
            return cluster.attempt(target, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, body, {
              signal
            })
          })
          return described.map((topic) => [topic.name ?? '', describe(cluster, topic, options)])
        } catch (error) {
          if ((error as { code?: unknown }).code !== 'UNSUPPORTED_VERSION') throw error
          return describeByMetadata(cluster, keys, false, options, signal)
        }
      }
    },
    options
  )
}

/** The range of the number of names in one request. */
const PAGE_NAMES = { min: 50, max: 2000 }

/**
 * The response is paginated, and a topic may continue on the next page. Each request names twice as many topics as the
 * previous page has covered, because sending all remaining names for each page would be quadratic.
 */
async function readPages(
  keys: readonly string[],
  send: (page: Pick<DescribeTopicPartitionsRequest, 'topics' | 'cursor'>) => Promise<DescribeTopicPartitionsResponse>
): Promise<DescribedTopic[]> {
  const names = keys.toSorted()
  const pages = new Map<string, DescribedTopic>()
  let cursor: DescribeTopicPartitionsResponse['nextCursor'] = null
  let count = PAGE_NAMES.max

  for (let start = 0; start < names.length;) {
    const asked = names.slice(start, start + count)
    const page = await send({ topics: asked.map((name) => ({ name })), cursor })
    for (const topic of page.topics) addPage(pages, topic)
    cursor = requireProgress(cursor, page.nextCursor)

    const covered = asked.filter((name) => cursor === null || name < cursor.topicName).length
    start += covered
    count = Math.min(PAGE_NAMES.max, Math.max(PAGE_NAMES.min, 2 * covered))
  }
  return [...pages.values()]
}

function addPage(pages: Map<string, DescribedTopic>, topic: DescribedTopic): void {
  const name = topic.name ?? ''
  const before = pages.get(name)
  if (before === undefined) pages.set(name, topic)
  else before.partitions.push(...topic.partitions)
}

/** Throws if a broker returns the same cursor again, which would otherwise loop forever. */
function requireProgress(
  before: DescribeTopicPartitionsResponse['nextCursor'],
  next: DescribeTopicPartitionsResponse['nextCursor']
): DescribeTopicPartitionsResponse['nextCursor'] {
  if (before === null || next === null) return next
  const isAhead =
    next.topicName > before.topicName ||
    (next.topicName === before.topicName && next.partitionIndex > before.partitionIndex)
  if (isAhead) return next
  throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, {
    code: 'PROTOCOL_VIOLATION',
    message: 'The cursor of DescribeTopicPartitions does not advance',
    retriable: false
  })
}

async function describeByMetadata(
  cluster: Cluster,
  keys: readonly string[],
  byId: boolean,
  options: DescribeTopicsOptions,
  signal: AbortSignal
): Promise<[string, TopicDescription | KafkaError][]> {
  const body = {
    topics: keys.map((key) => (byId ? { topicId: key, name: null } : { name: key })),
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: options.includeAuthorizedOperations ?? false
  }
  const minVersion = byId ? 12 : undefined
  const response = await cluster.attempt({ anyNode: true }, MetadataRequest, MetadataResponse, body, {
    signal,
    minVersion
  })
  return response.topics.map((topic) => [(byId ? topic.topicId : topic.name) ?? '', describe(cluster, topic, options)])
}

function describe(
  cluster: Cluster,
  topic: DescribedTopic | MetadataResponse['topics'][number],
  options: DescribeTopicsOptions
): TopicDescription | KafkaError {
  const error = errorForCode(topic.errorCode)
  if (error !== undefined) return error
  const { nodes } = cluster.current
  const node = (id: number): Node => nodes.get(id) ?? { id, host: '', port: -1, rack: null }
  const partitions = topic.partitions.map((partition): TopicPartitionInfo => {
    const elr = 'eligibleLeaderReplicas' in partition ? partition.eligibleLeaderReplicas : null
    const lastKnownElr = 'lastKnownElr' in partition ? partition.lastKnownElr : null
    return {
      partition: partition.partitionIndex,
      leader: partition.leaderId < 0 ? undefined : node(partition.leaderId),
      leaderEpoch: partition.leaderEpoch,
      replicas: partition.replicaNodes.map(node),
      isr: partition.isrNodes.map(node),
      offlineReplicas: partition.offlineReplicas.map(node),
      elr: elr?.map(node),
      lastKnownElr: lastKnownElr?.map(node)
    }
  })
  partitions.sort((a, b) => a.partition - b.partition)
  const operations =
    options.includeAuthorizedOperations === true ? authorizedOperations(topic.topicAuthorizedOperations) : undefined
  return {
    name: topic.name ?? '',
    topicId: topic.topicId,
    isInternal: topic.isInternal,
    partitions,
    authorizedOperations: operations
  }
}
