// Refuses changes of the internal topics that lose the state in them. Apache Kafka accepts these changes, and loses the
// state silently.
import {
  GROUP_METADATA_TOPIC,
  holdsBrokerState,
  isOwnedByRegistry,
  REMOTE_LOG_METADATA_TOPIC,
  TRANSACTION_STATE_TOPIC
} from '@odradek/base'
import { type BrokerConfig, unsafeTopicConfigs } from '@odradek/config'
import { type ApiError, apiError } from './api-error.ts'

type Texts = ReadonlyMap<string, string>

const OVERRIDE = 'To do it anyway, set odradek.internal.topics.unsafe.enable=true on all nodes.'

function override(topic: string): string {
  return !holdsBrokerState(topic) ? `To do it anyway, first delete the setting retention.ms of ${topic}.` : OVERRIDE
}

function stateIn(topic: string): string {
  if (!holdsBrokerState(topic)) return 'the schemas of the registry'
  if (topic === GROUP_METADATA_TOPIC) return 'the committed offsets of groups'
  if (topic === REMOTE_LOG_METADATA_TOPIC) return 'the records in tiered storage'
  return topic === TRANSACTION_STATE_TOPIC ? 'the state of transactions' : 'the state of share groups'
}

function isProtected(config: BrokerConfig, topic: string, configs: Texts): boolean {
  const holdsState = holdsBrokerState(topic) || isOwnedByRegistry(topic, configs)
  return holdsState && !config.get('odradek.internal.topics.unsafe.enable')
}

export function internalPartitionsProblem(config: BrokerConfig, topic: string, configs: Texts): ApiError | undefined {
  if (!isProtected(config, topic, configs)) return undefined
  const finders = topic === REMOTE_LOG_METADATA_TOPIC ? 'brokers' : 'coordinators'
  const why = !holdsBrokerState(topic) ? 'reads one partition' : `${finders} locate by the number of partitions`
  return apiError(
    'INVALID_PARTITIONS',
    `More partitions for ${topic} would lose ${stateIn(topic)}, which ${why}. ${override(topic)}`
  )
}

export function internalDeletionProblem(config: BrokerConfig, topic: string, configs: Texts): ApiError | undefined {
  if (!isProtected(config, topic, configs)) return undefined
  return apiError('INVALID_REQUEST', `Deleting ${topic} would lose ${stateIn(topic)}. ${override(topic)}`)
}

/** A setting that the topic already has does not block other changes. */
export function internalConfigProblem(
  config: BrokerConfig,
  topic: string,
  { texts, existing }: { texts: Texts; existing: Texts }
): ApiError | undefined {
  if (
    !holdsBrokerState(topic) &&
    isProtected(config, topic, texts) &&
    texts.get('cleanup.policy')?.trim() !== 'compact'
  )
    return apiError(
      'INVALID_CONFIG',
      `A cleanup.policy other than compact would lose ${stateIn(topic)}. ${override(topic)}`
    )
  const known = unsafeTopicConfigs(config, topic, existing)
  const added = unsafeTopicConfigs(config, topic, texts).find((setting) => !known.includes(setting))
  if (added === undefined) return undefined
  return apiError('INVALID_CONFIG', `${added} for ${topic} would lose ${stateIn(topic)}. ${OVERRIDE}`)
}
