// The controller's rules for settings: their validation, and the effective values of a topic. Dynamic settings of
// brokers are read from the image that the decision is based on, because the broker's own copy is older.
import {
  BrokerConfig,
  describeTopicConfig,
  resolveTopicConfig,
  type TopicConfig,
  usableDynamicConfigs,
  validateClientMetricsConfigs,
  validateDynamicBrokerConfigs,
  validateGroupConfigs,
  validateTopicConfigs
} from '@odradek/config'
import type { CreateTopicsResponse } from '@odradek/protocol'
import {
  CONFIG_RESOURCE_BROKER,
  CONFIG_RESOURCE_CLIENT_METRICS,
  CONFIG_RESOURCE_GROUP,
  CONFIG_RESOURCE_TOPIC,
  type ConfigResource,
  type MetadataImage
} from '../image/metadata-image.ts'
import { topicNameProblem } from '../topic-name.ts'
import { type ApiError, apiError } from './api-error.ts'
import { internalConfigProblem } from './internal-topics.ts'

type Texts = ReadonlyMap<string, string>
type Changes = ReadonlyMap<string, string | null>
type DescribedConfigs = NonNullable<CreateTopicsResponse['topics'][number]['configs']>

export class ConfigRules {
  readonly #static: BrokerConfig
  readonly #nodeId: string
  #current: { staticTexts: Texts; perBroker: Texts; clusterWide: Texts; config: BrokerConfig } | undefined

  constructor(config: BrokerConfig) {
    this.#static = config
    this.#nodeId = String(config.nodeId)
  }

  topicConfig(overrides: Texts, image: MetadataImage): TopicConfig {
    return resolveTopicConfig(this.brokerConfig(image), overrides)
  }

  get staticConfig(): BrokerConfig {
    return this.#static
  }

  /** min.insync.replicas for topics without an override, from the static settings of this node. */
  get staticMinInSyncReplicas(): number {
    return this.#static.get('min.insync.replicas')
  }

  /**
   * Returns the overrides for a new topic. Tiered storage is stored as a topic-level override, not a default, so that
   * it also applies on Apache Kafka and after later restarts.
   */
  newTopicOverrides(name: string, given: Texts, image: MetadataImage): Texts {
    const isWanted = this.#static.get('odradek.remote.new.topics.enable') && !name.startsWith('_')
    if (!isWanted || given.has('remote.storage.enable')) return given
    if (this.topicConfig(given, image).isCompacted) return given
    return new Map([...given, ['remote.storage.enable', 'true']])
  }

  /**
   * Tools that manage a topic remove the overrides that they did not set. The tiered storage override stands in for a
   * default, so it is kept unless the remote records are to be deleted too.
   */
  preserveTieringOverride({ type, name }: ConfigResource, changes: Changes, image: MetadataImage): Changes {
    if (type !== CONFIG_RESOURCE_TOPIC || changes.get('remote.storage.enable') !== null) return changes
    const existing = image.configs(type, name)
    const isTrue = (texts: Changes, key: string): boolean => texts.get(key)?.trim().toLowerCase() === 'true'
    const isDefault = this.#static.get('odradek.remote.new.topics.enable') && isTrue(existing, 'remote.storage.enable')
    if (!isDefault || isTrue(new Map([...existing, ...changes]), 'remote.log.delete.on.disable')) return changes
    return new Map([...changes].filter(([key]) => key !== 'remote.storage.enable'))
  }

  /** All settings of a topic with these overrides, by name, for the response to CreateTopics. */
  describeTopic(overrides: Texts, image: MetadataImage): DescribedConfigs {
    return describeTopicConfig(this.brokerConfig(image), overrides, null, image.metadataVersion.level)
      .map(({ name, value, readOnly, source, isSensitive }) => ({
        name,
        value: isSensitive ? null : value,
        readOnly,
        configSource: source,
        isSensitive
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  /** The error in the settings of a resource after a change, or undefined. Other brokers check their own settings. */
  problem(resource: ConfigResource, texts: Texts, existing: Texts, image: MetadataImage): ApiError | undefined {
    const { type, name } = resource
    if (type === CONFIG_RESOURCE_TOPIC) return this.#topicProblem(name, texts, existing, image)
    if (type === CONFIG_RESOURCE_BROKER) return brokerNameProblem(name) ?? this.#brokerProblem(name, texts, image)
    if (type === CONFIG_RESOURCE_CLIENT_METRICS) return refusal(validateClientMetricsConfigs(texts))
    if (type !== CONFIG_RESOURCE_GROUP) return apiError('INVALID_REQUEST', `Unknown resource type ${type}`)
    if (name === '') return apiError('INVALID_REQUEST', 'Default group resources are not allowed.')
    return refusal(validateGroupConfigs(this.brokerConfig(image), texts))
  }

  #topicProblem(name: string, texts: Texts, existing: Texts, image: MetadataImage): ApiError | undefined {
    if (name === '') return apiError('INVALID_REQUEST', 'Default topic resources are not allowed.')
    const nameProblem = topicNameProblem(name)
    if (nameProblem !== undefined) return apiError('INVALID_TOPIC_EXCEPTION', nameProblem)
    const problem = validateTopicConfigs(this.brokerConfig(image), texts, existing)
    if (problem !== undefined) return apiError('INVALID_CONFIG', problem)
    return internalConfigProblem(this.#static, name, { texts, existing })
  }

  #brokerProblem(name: string, texts: Texts, image: MetadataImage): ApiError | undefined {
    if (name !== '' && Number(name) !== Number(this.#nodeId)) return undefined
    return refusal(validateDynamicBrokerConfigs(this.brokerConfig(image), texts, name === '' ? 'cluster' : 'broker'))
  }

  /** The broker's settings with the dynamic ones of the image; created again when those change. */
  brokerConfig(image: MetadataImage): BrokerConfig {
    const { staticTexts } = this.#static
    const perBroker = image.configs(CONFIG_RESOURCE_BROKER, this.#nodeId)
    const clusterWide = image.configs(CONFIG_RESOURCE_BROKER, '')
    if (
      this.#current === undefined ||
      this.#current.staticTexts !== staticTexts ||
      this.#current.perBroker !== perBroker ||
      this.#current.clusterWide !== clusterWide
    ) {
      const dynamic = {
        perBroker: usableDynamicConfigs(perBroker).texts,
        clusterWide: usableDynamicConfigs(clusterWide).texts
      }
      this.#current = { staticTexts, perBroker, clusterWide, config: new BrokerConfig(staticTexts, dynamic) }
    }
    return this.#current.config
  }
}

function brokerNameProblem(name: string): ApiError | undefined {
  if (name === '') return undefined
  if (!/^[+-]?\d{1,10}$/.test(name))
    return apiError('INVALID_REQUEST', 'Unable to parse broker name as a base 10 number.')
  return Number(name) < 0 ? apiError('INVALID_REQUEST', 'Invalid negative broker ID.') : undefined
}

function refusal(
  problem: { readonly error: 'INVALID_CONFIG' | 'INVALID_REQUEST'; readonly message: string } | undefined
): ApiError | undefined {
  return problem === undefined ? undefined : apiError(problem.error, problem.message)
}
