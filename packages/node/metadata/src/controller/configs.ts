// Dynamic configuration of topics, brokers, groups and client metrics.
import {
  type AlterOp,
  applyAlterOps,
  brokerConfigDefinitions,
  type ConfigDefinition,
  clientMetricsConfigDefinitions,
  groupConfigDefinitions,
  topicConfigDefinitions,
  withoutLeftovers
} from '@odradek/config'
import type {
  AlterConfigsRequest,
  AlterConfigsResponse,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  ListConfigResourcesResponse
} from '@odradek/protocol'
import {
  declarationField,
  ExtensionTag,
  extensionField,
  hasExtension,
  isTopicRecord,
  PAUSE_SETTINGS,
  RECORDED_GROWTH,
  REMOVED_LIMIT,
  readDeclarationRequest
} from '@odradek/protocol'
import {
  CONFIG_RESOURCE_BROKER,
  CONFIG_RESOURCE_BROKER_LOGGER,
  CONFIG_RESOURCE_CLIENT_METRICS,
  CONFIG_RESOURCE_GROUP,
  CONFIG_RESOURCE_TOPIC,
  type ConfigResource,
  type MetadataImage
} from '../image/metadata-image.ts'
import { type MetadataRecord, metadataRecord } from '../records.ts'
import { type ApiError, apiError, NO_ERROR } from './api-error.ts'
import {
  type ControllerOutcome,
  type ControllerState,
  isRefused,
  MAX_RECORDS_PER_OPERATION
} from './controller-state.ts'
import { applyDeclaration } from './declarations/apply.ts'
import { recordChoice } from './growth.ts'
import { isElrEnabled, partitionsWhere } from './leadership.ts'
import {
  keepLimitRemovals,
  queuePartitionsProblem,
  queueSupportProblem,
  resolveQueueChanges
} from './queue-settings.ts'
import { findRemovedMark } from './restore-mark.ts'

export const MIN_IN_SYNC_REPLICAS = 'min.insync.replicas'
export const CORDONED_LOG_DIRS = 'cordoned.log.dirs'
const VALUE_BYTES_MAX = 32_767

const definitions = new Map<number, ReadonlyMap<string, ConfigDefinition>>([
  [CONFIG_RESOURCE_TOPIC, topicConfigDefinitions],
  [CONFIG_RESOURCE_BROKER, brokerConfigDefinitions],
  [CONFIG_RESOURCE_CLIENT_METRICS, clientMetricsConfigDefinitions],
  [CONFIG_RESOURCE_GROUP, groupConfigDefinitions]
])

type AlterRequest<Change> = {
  readonly validateOnly: boolean
  readonly resources: readonly { resourceType: number; resourceName: string; configs: Change[] }[]
}

export function incrementalAlterConfigs(
  state: ControllerState,
  request: IncrementalAlterConfigsRequest
): ControllerOutcome<IncrementalAlterConfigsResponse> {
  const declared = declare(state, request)
  if (declared !== undefined) return declared

  const isFromQueue = hasExtension(request, ExtensionTag.QUEUE_LIMITS)
  const outcome = alterEach(state, request, (resource, configs) => {
    const changes = incrementalChanges(state.image, resource, configs)
    if (!isFromQueue || 'errorCode' in changes) return changes
    return keepLimitRemovals(changes, state.image.configs(resource.type, resource.name))
  })
  if (isRefused(outcome) || !isFromQueue) return outcome

  // A queue waits until its leaders have applied this offset. This node's image skips its own control records.
  const { records, response } = outcome
  const offset = Buffer.alloc(8)
  const lastOffset = records.length > 0 ? state.nextOffset + records.length - 1 : state.image.provenance.offset
  offset.writeBigInt64BE(BigInt(lastOffset))
  const unknownTaggedFields = [extensionField(ExtensionTag.QUEUE_LIMITS, offset)]
  const responses = response.responses.map((each) => ({ ...each, unknownTaggedFields }))
  return { records, response: { ...response, responses } }
}

/** Undefined unless the request is the declaration of one existing topic. Any other has no effect without operations. */
function declare(
  state: ControllerState,
  { resources, validateOnly }: IncrementalAlterConfigsRequest
): ControllerOutcome<IncrementalAlterConfigsResponse> | undefined {
  if (resources.length !== 1 || validateOnly) return undefined

  const [{ resourceType, resourceName, configs }] = resources
  const topic = resourceType === CONFIG_RESOURCE_TOPIC ? state.image.topic(resourceName) : undefined
  const request = readDeclarationRequest(resources[0])
  if (topic === undefined || request === undefined || configs.length > 0) return undefined

  const { records, response } = applyDeclaration(state, { topic, request }, (changes) =>
    changedConfigRecords(state, { type: resourceType, name: resourceName }, changes, { isNewResource: false })
  )
  const result = { ...NO_ERROR, resourceType, resourceName, unknownTaggedFields: [declarationField(response)] }
  return {
    records: [...records, ...keptElrRecords(state.image, records)],
    response: { throttleTimeMs: 0, responses: [result] }
  }
}

/**
 * The old API: settings that the request leaves out are deleted, except a pause, which a deployment must not end, and
 * the records that are not settings.
 */
export function alterConfigs(
  state: ControllerState,
  request: AlterConfigsRequest
): ControllerOutcome<AlterConfigsResponse> {
  return alterEach(state, request, (resource, configs) => {
    const changes = new Map<string, string | null>()
    for (const name of state.image.configs(resource.type, resource.name).keys()) {
      if (!PAUSE_SETTINGS.includes(name) && !isTopicRecord(name)) changes.set(name, null)
    }
    for (const { name, value } of configs) changes.set(name, value)

    const ops = configs.map(({ name, value }) => ({ name, op: 'SET' as const, value }))
    return findRemovedMark(state.image, resource, { ops, deletesOthers: true }) ?? changes
  })
}

function alterEach<Change>(
  state: ControllerState,
  request: AlterRequest<Change>,
  changesOf: (resource: ConfigResource, configs: readonly Change[]) => ReadonlyMap<string, string | null> | ApiError
): ControllerOutcome<{
  throttleTimeMs: number
  responses: { errorCode: number; errorMessage: string | null; resourceType: number; resourceName: string }[]
}> {
  const records: MetadataRecord[] = []
  const byResource = Map.groupBy(
    request.resources,
    ({ resourceType, resourceName }) => `${resourceType}:${resourceName}`
  )
  const responses = Array.from(byResource.values(), ([{ resourceType, resourceName, configs }, second]) => {
    const resource = { type: resourceType, name: resourceName }
    const outcome =
      second === undefined
        ? alterOne(state, resource, changesOf, configs)
        : apiError('INVALID_REQUEST', 'Duplicate resource.')
    if ('errorCode' in outcome) return { ...outcome, resourceType, resourceName }
    records.push(...outcome)
    return { ...NO_ERROR, resourceType, resourceName }
  })
  if (records.length > MAX_RECORDS_PER_OPERATION)
    return apiError('POLICY_VIOLATION', 'Unable to perform excessively large batch operation.')
  for (const record of keptElrRecords(state.image, records)) records.push(record)
  return { records: request.validateOnly ? [] : records, response: { throttleTimeMs: 0, responses } }
}

/**
 * Returns records that restore the eligible leader replicas of leaderless partitions after a ClearElrRecord. Such
 * partitions commit nothing under any minimum ISR, and would otherwise stay offline when their brokers return. These
 * records are also safe in a later batch, so they do not count towards the record limit.
 */
function keptElrRecords(image: MetadataImage, records: readonly MetadataRecord[]): MetadataRecord[] {
  const cleared = new Set(
    records.flatMap((record) => (record.type === 'ClearElrRecord' ? [record.data.topicName] : []))
  )
  if (cleared.size === 0) return []
  const topics = cleared.has('') ? image.topics() : [...cleared].flatMap((name) => image.topic(name) ?? [])
  return [...partitionsWhere(image, ({ isr }) => isr.length === 0, topics)].map(({ topic, partitionId, partition }) =>
    metadataRecord('PartitionChangeRecord', image.metadataVersion.partitionChangeRecord, {
      topicId: topic.id,
      partitionId,
      eligibleLeaderReplicas: partition.elr,
      lastKnownElr: partition.lastKnownElr
    })
  )
}

function alterOne<Change>(
  state: ControllerState,
  resource: ConfigResource,
  changesOf: (resource: ConfigResource, configs: readonly Change[]) => ReadonlyMap<string, string | null> | ApiError,
  configs: readonly Change[]
): MetadataRecord[] | ApiError {
  if (!definitions.has(resource.type)) return apiError('UNSUPPORTED_VERSION', `Unknown resource type ${resource.type}.`)
  const changes = changesOf(resource, configs)
  if ('errorCode' in changes) return changes

  // Deleting the record of a topic's growth is a command, which keeps its replication factor as it is.
  const settings = new Map(changes)
  const endsGrowth = resource.type === CONFIG_RESOURCE_TOPIC && changes.get(RECORDED_GROWTH) === null
  if (endsGrowth) settings.delete(RECORDED_GROWTH)
  const records = changedConfigRecords(state, resource, settings, { isNewResource: false })
  return 'errorCode' in records || !endsGrowth ? records : [...records, ...recordChoice(state, resource.name, 'factor')]
}

const operations = ['SET', 'DELETE', 'APPEND', 'SUBTRACT'] as const

function incrementalChanges(
  image: MetadataImage,
  resource: ConfigResource,
  configs: readonly { readonly name: string; readonly configOperation: number; readonly value: string | null }[]
): ReadonlyMap<string, string | null> | ApiError {
  const ops: AlterOp[] = []
  for (const { name, configOperation, value } of configs) {
    const op = operations[configOperation]
    if (op === undefined) return apiError('INVALID_REQUEST', `Unknown operation type ${configOperation}.`)
    ops.push({ name, op, value })
  }
  const result = applyAlterOps(
    definitions.get(resource.type) as ReadonlyMap<string, ConfigDefinition>,
    image.configs(resource.type, resource.name),
    ops
  )
  if (!result.ok) return apiError(result.refusal.error, result.refusal.message)

  const changes = new Map(ops.map(({ name }) => [name, result.texts.get(name) ?? null]))
  return findRemovedMark(image, resource, { ops, deletesOthers: false }) ?? changes
}

/**
 * Returns the records that set a resource's configs (null deletes one), or a validation error. Unchanged configs get no
 * record, except for brokers, which reread a password file whenever it is set.
 */
export function changedConfigRecords(
  state: ControllerState,
  resource: ConfigResource,
  changes: ReadonlyMap<string, string | null>,
  { isNewResource }: { isNewResource: boolean }
): MetadataRecord[] | ApiError {
  const { image } = state
  const existing = image.configs(resource.type, resource.name)
  const isTopic = resource.type === CONFIG_RESOURCE_TOPIC
  const resolved = isTopic ? resolveQueueChanges(changes, { existing, nowMs: Math.floor(state.wallClockMs) }) : changes
  if ('errorCode' in resolved) return resolved
  const allowed = preserveDeliverAtSetting(
    state.options.configRules.preserveTieringOverride(resource, resolved, image),
    existing
  )
  const changed = [...allowed].filter(
    ([name, value]) => resource.type === CONFIG_RESOURCE_BROKER || (existing.get(name) ?? null) !== value
  )
  const texts = new Map(existing)
  for (const [name, value] of changed) {
    const problem = guardedConfigProblem(image, resource, name, value)
    if (problem !== undefined) return problem
    if (value === null) texts.delete(name)
    else texts.set(name, value)
  }
  const judged = withoutLeftovers(definitions.get(resource.type) ?? new Map(), texts, [...changes.keys()])
  const problem =
    state.options.configRules.problem(resource, judged, existing, image) ??
    (isNewResource ? undefined : absenceProblem(state, resource)) ??
    (isTopic ? queueProblem(image, resource.name, resolved) : undefined)
  if (problem !== undefined) return problem
  const records = changed.map(([name, value]) => configRecord(resource, { name, value }))
  if (isTopic && changes.has(MIN_IN_SYNC_REPLICAS)) records.push(...recordChoice(state, resource.name, 'minIsr'))
  // Replicas that were eligible under the old `min.insync.replicas` are no longer eligible under the new value.
  if (isElrEnabled(image) && changed.some(([name]) => name === MIN_IN_SYNC_REPLICAS)) {
    records.push(
      metadataRecord('ClearElrRecord', 0, { topicName: resource.type === CONFIG_RESOURCE_TOPIC ? resource.name : '' })
    )
  }
  return records
}

/** The partitions of a new topic are checked when they are placed. */
function queueProblem(
  image: MetadataImage,
  name: string,
  changes: ReadonlyMap<string, string | null>
): ApiError | undefined {
  const partitions = image.topic(name)?.partitions.size ?? 0
  const enforced = new Map([...changes].filter(([, value]) => value !== REMOVED_LIMIT))
  return queuePartitionsProblem({ name, partitions }, changes, 'INVALID_CONFIG') ?? queueSupportProblem(image, enforced)
}

/**
 * Turns the removal of `odradek.deliver.at.enable` into `false`. That value tells each later leader to look for records
 * that still wait, which retention would otherwise delete.
 */
function preserveDeliverAtSetting(
  changes: ReadonlyMap<string, string | null>,
  existing: ReadonlyMap<string, string>
): ReadonlyMap<string, string | null> {
  const name = 'odradek.deliver.at.enable'
  return changes.get(name) === null && existing.has(name) ? new Map([...changes, [name, 'false']]) : changes
}

/** Null deletes the setting. */
export const configRecord = (
  resource: ConfigResource,
  change: { name: string; value: string | null }
): MetadataRecord =>
  metadataRecord('ConfigRecord', 0, { resourceType: resource.type, resourceName: resource.name, ...change })

function guardedConfigProblem(
  image: MetadataImage,
  resource: ConfigResource,
  name: string,
  value: string | null
): ApiError | undefined {
  if (value !== null && Buffer.byteLength(value) > VALUE_BYTES_MAX) {
    return apiError(
      'INVALID_CONFIG',
      'The configuration value cannot be added because it exceeds the maximum value size of 32767 bytes.'
    )
  }
  if (resource.type !== CONFIG_RESOURCE_BROKER) return undefined
  if (name === MIN_IN_SYNC_REPLICAS && isElrEnabled(image)) {
    if (resource.name !== '')
      return apiError('INVALID_CONFIG', 'Broker-level min.insync.replicas cannot be altered while ELR is enabled.')
    if (value === null)
      return apiError('INVALID_CONFIG', 'Cluster-level min.insync.replicas cannot be removed while ELR is enabled.')
  }
  if (name === CORDONED_LOG_DIRS && !image.metadataVersion.cordonedLogDirs) {
    return apiError(
      'INVALID_CONFIG',
      `The cordoned.log.dirs configuration value cannot be set because it requires metadata.version >= 4.3-IV0`
    )
  }
  return undefined
}

function absenceProblem(state: ControllerState, { type, name }: ConfigResource): ApiError | undefined {
  if (type === CONFIG_RESOURCE_TOPIC && !state.image.topicIds.has(name))
    return apiError('UNKNOWN_TOPIC_OR_PARTITION', `The topic '${name}' does not exist.`)
  if (type === CONFIG_RESOURCE_BROKER && name !== '') {
    const id = Number(name)
    if (!state.image.brokers.has(id) && !state.image.controllers.has(id) && id !== state.options.nodeId) {
      return apiError('BROKER_ID_NOT_REGISTERED', `No node with id ${id} found.`)
    }
  }
  return undefined
}

/**
 * Returns the records that enabling ELR requires: `min.insync.replicas` is set as a cluster-wide default (from this
 * node's value), and removed from individual brokers. Returns no records if that has already happened.
 */
export function elrSafetyRecords(state: ControllerState): MetadataRecord[] {
  const records: MetadataRecord[] = []
  const config = (resourceName: string, value: string | null): MetadataRecord =>
    metadataRecord('ConfigRecord', 0, {
      resourceType: CONFIG_RESOURCE_BROKER,
      resourceName,
      name: MIN_IN_SYNC_REPLICAS,
      value
    })
  if (!state.image.configs(CONFIG_RESOURCE_BROKER, '').has(MIN_IN_SYNC_REPLICAS)) {
    records.push(config('', String(state.options.configRules.staticMinInSyncReplicas)))
  }
  for (const resource of state.image.configsOfType(CONFIG_RESOURCE_BROKER)) {
    if (resource.name !== '' && resource.values.has(MIN_IN_SYNC_REPLICAS)) records.push(config(resource.name, null))
  }
  return records
}

/** Resource types in the response of ListConfigResources, in order. */
export const listableConfigResourceTypes: readonly number[] = [
  CONFIG_RESOURCE_GROUP,
  CONFIG_RESOURCE_CLIENT_METRICS,
  CONFIG_RESOURCE_BROKER_LOGGER,
  CONFIG_RESOURCE_BROKER,
  CONFIG_RESOURCE_TOPIC
]

/** Lists all resources of these types. Brokers and topics are listed even if they have no overrides. */
export function listConfigResources(
  image: MetadataImage,
  types: ReadonlySet<number>
): ListConfigResourcesResponse['configResources'] {
  const resources: ListConfigResourcesResponse['configResources'] = []
  for (const resourceType of listableConfigResourceTypes.filter((type) => types.has(type))) {
    const names =
      resourceType === CONFIG_RESOURCE_TOPIC
        ? [...image.topicIds.keys()]
        : resourceType === CONFIG_RESOURCE_BROKER || resourceType === CONFIG_RESOURCE_BROKER_LOGGER
          ? Array.from(image.brokers.keys(), String)
          : image.configsOfType(resourceType).map((resource) => resource.name)
    for (const resourceName of names) resources.push({ resourceName, resourceType })
  }
  return resources
}
