// DescribeConfigs: the type, source and fallbacks of settings. Their documentation comes from the config package.

import {
  type ConfigEntry,
  type ConfigNames,
  describeBrokerConfig,
  describeClientMetricsConfig,
  describeClusterConfig,
  describeGroupConfig,
  describeTopicConfig
} from '@odradek/config'
import {
  CONFIG_RESOURCE_BROKER,
  CONFIG_RESOURCE_BROKER_LOGGER,
  CONFIG_RESOURCE_CLIENT_METRICS,
  CONFIG_RESOURCE_GROUP,
  CONFIG_RESOURCE_TOPIC,
  findGrowth,
  topicNameProblem
} from '@odradek/metadata'
import {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  ErrorCode,
  ExtensionTag,
  errorByCode,
  extensionField,
  formatGrowth,
  hasExtension,
  type Input,
  QueueReport,
  RECORDED_DECLARATIONS,
  RECORDED_GROWTH,
  timeField
} from '@odradek/protocol'
import { runInSlices, type Steps } from '@odradek/world'
import { CLUSTER_ACTION, configsCode, DESCRIBE_CONFIGS, forEachItem, unlessCluster } from '../access/access.ts'
import { createGate } from '../access/gate.ts'
import { describeLoggers } from '../cluster/broker-loggers.ts'
import type { NodeContext } from '../context/node-context.ts'
import { describeClusterMetrics, reportEntry } from '../history/describe-metrics.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'
import { limitRepeats } from '../request/request-limits.ts'

type Resource = DescribeConfigsRequest['resources'][number]
type Result = Input<DescribeConfigsResponse['results'][number]>
type Found = readonly ConfigEntry[] | { readonly errorCode: number; readonly errorMessage?: string }

/**
 * Any name is a valid group or client metrics subscription, so only the number of topics is bounded by the cluster
 * itself.
 */
const OTHER_RESOURCES_MAX = 1_000
const TOO_MANY = {
  errorCode: ErrorCode.INVALID_REQUEST,
  errorMessage: `A request may describe ${OTHER_RESOURCES_MAX} resources besides topics.`
}

const access = forEachItem<NodeContext, DescribeConfigsRequest, Input<DescribeConfigsResponse>, 'resources'>(
  'resources',
  configsCode(DESCRIBE_CONFIGS)
)
/** Nodes often have only the ClusterAction permission, which already lets them read the entire metadata log. */
const accessForNodes = unlessCluster(CLUSTER_ACTION, access)

const isFromJoinedNode = (request: DescribeConfigsRequest): boolean =>
  hasExtension(request, ExtensionTag.SETTINGS_FOR_NODE) &&
  request.resources.every(({ resourceType }) => resourceType === CONFIG_RESOURCE_BROKER)

export const describeConfigsHandler = defineHandler<NodeContext, DescribeConfigsRequest, DescribeConfigsResponse>(
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  handleDescribeConfigs,
  {
    access: (request, asked) => (isFromJoinedNode(request) ? accessForNodes : access)(request, asked),
    failure: (request, errorCode) => ({ results: request.resources.map((resource) => failed(resource, { errorCode })) })
  }
)

function handleDescribeConfigs(
  node: NodeContext,
  request: DescribeConfigsRequest,
  context: RequestContext
): Input<DescribeConfigsResponse> | Promise<Input<DescribeConfigsResponse>> {
  // Only the overview of a large cluster takes several steps. Its response is small, so it needs no permit, and does
  // not queue behind large reads.
  const steps = describeResources(node, request, context)
  const first = steps.next()
  return first.done ? first.value : runInSlices(steps, node.world.scheduler.slices('metrics'))
}

function* describeResources(
  node: NodeContext,
  request: DescribeConfigsRequest,
  context: RequestContext
): Steps<Input<DescribeConfigsResponse>> {
  limitRepeats(request.resources.map(({ resourceType, resourceName }) => `${resourceType} ${resourceName}`))
  // Only the first resource of this broker gets metrics, so that one request cannot keep the broker busy with them.
  const own = request.resources.find(
    (one) => one.resourceType === CONFIG_RESOURCE_BROKER && one.resourceName === String(node.nodeId)
  )
  const metrics = yield* describeClusterMetrics(node, own?.configurationKeys ?? [], createGate(node, context))
  const unknownTaggedFields = [
    ...(hasExtension(request, ExtensionTag.CLOCK) ? [timeField(ExtensionTag.CLOCK, node.world.clock.now())] : []),
    ...(hasExtension(request, ExtensionTag.JOB_IDS)
      ? [ExtensionTag.JOB_IDS, ExtensionTag.JOB_ORDER, ExtensionTag.JOB_BATCHES].map((tag) => extensionField(tag))
      : [])
  ]
  let others = 0
  return {
    ...(unknownTaggedFields.length > 0 && { unknownTaggedFields }),
    results: request.resources.map((resource) =>
      resource.resourceType !== CONFIG_RESOURCE_TOPIC && ++others > OTHER_RESOURCES_MAX
        ? failed(resource, TOO_MANY)
        : describe(node, request, resource, resource === own ? metrics : [])
    )
  }
}

function describe(
  node: NodeContext,
  request: DescribeConfigsRequest,
  resource: Resource,
  metrics: readonly ConfigEntry[]
): Result {
  const { resourceType, resourceName, configurationKeys } = resource
  const names = configurationKeys === null || configurationKeys.length === 0 ? null : new Set(configurationKeys)
  const found = configEntries(node, resource, names)
  if ('errorCode' in found) return failed(resource, found)
  const configs = [...found, ...metrics].map((entry) => ({
    name: entry.name,
    value: entry.value,
    readOnly: entry.readOnly,
    configSource: entry.source,
    isSensitive: entry.isSensitive,
    synonyms: request.includeSynonyms ? [...entry.synonyms] : [],
    configType: entry.type,
    documentation:
      request.includeDocumentation || resourceType === CONFIG_RESOURCE_BROKER_LOGGER ? entry.documentation : null
  }))
  const result = { errorCode: ErrorCode.NONE, errorMessage: '', resourceType, resourceName, configs }
  if (resourceType !== CONFIG_RESOURCE_TOPIC || !hasExtension(request, ExtensionTag.QUEUE_LIMITS)) return result

  const report = QueueReport.encode(reportQueue(node, resourceName), 0)
  return { ...result, unknownTaggedFields: [extensionField(ExtensionTag.QUEUE_LIMITS, report)] }
}

function reportQueue({ image, world, queues }: NodeContext, topic: string): QueueReport {
  const leaders = new Set(image.topic(topic)?.partitions.map(({ leader }) => leader))
  return {
    metadataOffset: image.provenance.offset,
    nowMs: Math.floor(world.clock.now()),
    leaders: [...leaders].filter((leader) => leader >= 0),
    heldBy: queues?.findHoldReason(topic) ?? ''
  }
}

function configEntries(node: NodeContext, { resourceType, resourceName }: Resource, names: ConfigNames): Found {
  const { config, image } = node
  const overrides = image.configs(resourceType, resourceName)
  const { level } = image.metadataVersion
  switch (resourceType) {
    case CONFIG_RESOURCE_TOPIC: {
      const problem = topicNameProblem(resourceName)
      if (problem !== undefined) return { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION, errorMessage: problem }
      if (image.topic(resourceName) === undefined)
        return { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage: '' }
      return [...describeTopicConfig(config, overrides, names, level), ...describeRecords(node, resourceName, names)]
    }
    case CONFIG_RESOURCE_BROKER:
      if (resourceName === '') return describeClusterConfig(config, names)
      return resourceName === String(node.nodeId)
        ? describeBrokerConfig(config, names, level)
        : wrongBroker(resourceName, `Unexpected broker id, expected ${node.nodeId} or empty string, but received`)
    case CONFIG_RESOURCE_CLIENT_METRICS:
      if (resourceName === '')
        return {
          errorCode: ErrorCode.INVALID_REQUEST,
          errorMessage: 'Client metrics subscription name must not be empty'
        }
      return describeClientMetricsConfig(overrides, names)
    case CONFIG_RESOURCE_GROUP:
      if (resourceName === '')
        return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'Group name must not be empty' }
      return describeGroupConfig(config, overrides, names, level)
    case CONFIG_RESOURCE_BROKER_LOGGER:
      if (resourceName === '')
        return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'Broker id must not be empty' }
      return resourceName === String(node.nodeId)
        ? describeLoggers(node.loggers, names)
        : wrongBroker(resourceName, `Unexpected broker id, expected ${node.nodeId} but received`)
    default:
      return { errorCode: ErrorCode.INVALID_REQUEST }
  }
}

/** Only our own tools ask for these entries. Others would take them for settings, and copy or delete them. */
function describeRecords({ config, image }: NodeContext, name: string, names: ConfigNames): ConfigEntry[] {
  const topic = names?.has(RECORDED_GROWTH) ? image.topic(name) : undefined
  const growth = topic && findGrowth(image, config, topic)
  const declarations = names?.has(RECORDED_DECLARATIONS)
    ? image.configs(CONFIG_RESOURCE_TOPIC, name).get(RECORDED_DECLARATIONS)
    : undefined
  return [
    ...(growth === undefined ? [] : [reportEntry(RECORDED_GROWTH, formatGrowth(growth))]),
    ...(declarations === undefined ? [] : [reportEntry(RECORDED_DECLARATIONS, declarations)])
  ]
}

function wrongBroker(resourceName: string, unexpected: string): Found {
  const isNumber = /^\d{1,9}$/.test(resourceName)
  const errorMessage = isNumber
    ? `${unexpected} ${resourceName}`
    : `Broker id must be an integer, but it is: ${resourceName}`
  return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage }
}

function failed({ resourceType, resourceName }: Resource, error: { errorCode: number; errorMessage?: string }): Result {
  return {
    errorCode: error.errorCode,
    errorMessage: error.errorMessage ?? errorByCode(error.errorCode).message,
    resourceType,
    resourceName,
    configs: []
  }
}
