// Converts configurations between kafkajs's numbers and the native client's names.

import type { ConfigEntry, ConfigSourceName, Admin as NativeAdmin } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import { requireList } from './arguments.ts'
import { ConfigResourceTypes, ConfigSource, nameOf } from './enums.ts'
import { KafkaJSNonRetriableError } from './errors.ts'
import type {
  AlterConfigsResponse,
  ConfigEntries,
  DescribeConfigResponse,
  IResourceConfig,
  ResourceConfigQuery
} from './types.ts'

function checkResources(resources: readonly { type: ConfigResourceTypes; name: string }[]): void {
  if (!Array.isArray(resources)) throw new KafkaJSNonRetriableError(`Invalid resources array ${resources}`)
  if (resources.length === 0) throw new KafkaJSNonRetriableError('Resources array cannot be empty')
  const known: readonly number[] = Object.values(ConfigResourceTypes)
  for (const resource of resources) {
    if (!known.includes(resource.type))
      throw new KafkaJSNonRetriableError(`Invalid resource type ${resource.type}: ${JSON.stringify(resource)}`)
    if (typeof resource.name !== 'string' || resource.name === '')
      throw new KafkaJSNonRetriableError(`Invalid resource name ${resource.name}: ${JSON.stringify(resource)}`)
  }
}

const toConfigResource = ({ type, name }: { type: ConfigResourceTypes; name: string }) => ({
  type: nameOf(ConfigResourceTypes, type),
  name
})

function toConfigSource(source: ConfigSourceName): ConfigSource {
  const name = source === 'DYNAMIC_TOPIC_CONFIG' ? 'TOPIC_CONFIG' : source
  return name in ConfigSource ? ConfigSource[name as keyof typeof ConfigSource] : ConfigSource.UNKNOWN
}

function toEntry({ name, value, isDefault, source, isSensitive, isReadOnly, synonyms }: ConfigEntry): ConfigEntries {
  return {
    configName: name,
    // kafkajs declares this as a string, although it also returns null for sensitive values.
    configValue: value as string,
    isDefault,
    configSource: toConfigSource(source),
    isSensitive,
    readOnly: isReadOnly,
    configSynonyms: synonyms.map((each) => ({
      configName: each.name,
      configValue: each.value as string,
      configSource: toConfigSource(each.source)
    }))
  }
}

export async function describeConfigs(
  admin: NativeAdmin,
  { resources, includeSynonyms = false }: { resources: readonly ResourceConfigQuery[]; includeSynonyms?: boolean }
): Promise<DescribeConfigResponse> {
  checkResources(resources)
  for (const { configNames } of resources) requireList('configNames', configNames ?? [])
  const described = await admin.describeConfigs(resources.map(toConfigResource), { includeSynonyms })
  const results = resources.map((query) => {
    const { type, name } = toConfigResource(query)
    const entries = [...(described.get(`${type}:${name}`)?.entries.values() ?? [])]
    const wanted = query.configNames?.length ? new Set(query.configNames) : undefined
    return {
      configEntries: entries.filter((entry) => wanted?.has(entry.name) ?? true).map(toEntry),
      errorCode: ErrorCode.NONE,
      errorMessage: '',
      resourceName: name,
      resourceType: query.type
    }
  })
  return { resources: results, throttleTime: 0 }
}

/** As in the AlterConfigs API, settings that are not listed are reset to their defaults. */
export async function alterConfigs(
  admin: NativeAdmin,
  { resources, validateOnly = false }: { resources: readonly IResourceConfig[]; validateOnly?: boolean }
): Promise<AlterConfigsResponse> {
  checkResources(resources)
  for (const { configEntries } of resources) {
    if (
      !Array.isArray(configEntries) ||
      configEntries.some(({ name, value }) => typeof name !== 'string' || typeof value !== 'string')
    ) {
      throw new KafkaJSNonRetriableError('Invalid resource config value: names and values must be strings')
    }
  }
  const described = await admin.describeConfigs(resources.map(toConfigResource))
  const changes = resources.map(({ configEntries, ...query }) => {
    const resource = toConfigResource(query)
    const named = new Set(configEntries.map(({ name }) => name))
    const own = resource.type === 'TOPIC' ? 'DYNAMIC_TOPIC_CONFIG' : 'DYNAMIC_BROKER_CONFIG'
    const entries = [...(described.get(`${resource.type}:${resource.name}`)?.entries.values() ?? [])]
    const others = entries.filter(({ name, source }) => source === own && !named.has(name))
    const ops = configEntries.map(({ name, value }) => ({ name, value }))
    return { ...resource, ops: [...ops, ...others.map(({ name }) => ({ name, op: 'DELETE' as const }))] }
  })
  await admin.incrementalAlterConfigs(changes, { validateOnly })
  const results = resources.map(({ type, name }) => ({
    errorCode: ErrorCode.NONE,
    errorMessage: '',
    resourceName: name,
    resourceType: type
  }))
  return { resources: results, throttleTime: 0 }
}
