import type { DurationLike } from '@odradek/base'
import {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  ErrorCode,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  type Input,
  ListConfigResourcesRequest,
  ListConfigResourcesResponse
} from '@odradek/protocol'
import { rejectUnknownNames } from '@odradek/world'
import { errorForCode, KafkaError } from '../errors.ts'
import type { Cluster, Target } from '../network/cluster.ts'
import { formatSetting } from '../options.ts'
import type { CallOptions } from '../types.ts'
import { controllerRetries, drive, type Router, toAnyNode } from './driver.ts'
import type { KeyedResult } from './keyed-result.ts'
import {
  type AlterConfigOpName,
  alterConfigOps,
  type ConfigResourceTypeName,
  type ConfigSourceName,
  type ConfigTypeName,
  configResourceTypes,
  configSourceName,
  configTypes
} from './names.ts'

/** A configurable resource. For a broker, `name` is its id as a string, or '' for the cluster-wide defaults. */
export interface ConfigResource {
  readonly type: ConfigResourceTypeName
  readonly name: string
}

export interface ConfigEntry {
  readonly name: string
  /** Null if the setting has no value, or if the broker hides it (`isSensitive`). */
  readonly value: string | null
  readonly source: ConfigSourceName
  readonly isDefault: boolean
  readonly isReadOnly: boolean
  readonly isSensitive: boolean
  readonly type: ConfigTypeName
  /** The possible sources of the value, highest precedence first. Empty unless requested with `includeSynonyms`. */
  readonly synonyms: readonly {
    readonly name: string
    readonly value: string | null
    readonly source: ConfigSourceName
  }[]
  readonly documentation: string | null
}

export interface ResourceConfig extends ConfigResource {
  readonly entries: ReadonlyMap<string, ConfigEntry>
}

export interface AlterConfigs extends ConfigResource {
  /** A null value, or `DELETE`, restores the default. */
  readonly ops: readonly {
    readonly name: string
    readonly value?: string | number | boolean | DurationLike | null
    readonly op?: AlterConfigOpName
  }[]
}

/** Returns the key that identifies a resource in config results, for example `TOPIC:orders` or `BROKER:1`. */
export function configResourceKey({ type, name }: ConfigResource): string {
  return `${type}:${name}`
}

const byKey = <R extends ConfigResource>(resources: readonly R[]): Map<string, R> =>
  new Map(resources.map((resource) => [configResourceKey(resource), resource]))

/** Routes a broker-specific resource to that broker, and all other resources to any broker. */
function toOwners(resources: ReadonlyMap<string, ConfigResource>): Router {
  return (keys) => {
    const batches = new Map<string, { target: Target; keys: string[] }>()
    const errors = new Map<string, KafkaError>()
    for (const key of keys) {
      const { type, name } = resources.get(key) as ConfigResource
      const isOwn = (type === 'BROKER' || type === 'BROKER_LOGGER') && name !== ''
      if (isOwn && !/^\d+$/.test(name)) {
        errors.set(
          key,
          new KafkaError(ErrorCode.INVALID_REQUEST, { message: `A broker is identified by its id, not ${name}` })
        )
        continue
      }
      const owner = isOwn ? name : 'any'
      const batch = batches.getOrInsertComputed(owner, () => ({
        target: isOwn ? { node: Number(name) } : { anyNode: true },
        keys: []
      }))
      batch.keys.push(key)
    }
    return { batches: [...batches.values()], errors }
  }
}

const resultKey = (result: { resourceType: number; resourceName: string }): string =>
  configResourceKey({ type: configResourceTypes.name(result.resourceType), name: result.resourceName })

export function describeConfigs(
  cluster: Cluster,
  resources: readonly ConfigResource[],
  options: CallOptions & {
    readonly includeSynonyms?: boolean
    readonly includeDocumentation?: boolean
    /** Only the settings with these names. Default: all. */
    readonly names?: readonly string[]
  } = {}
): KeyedResult<ResourceConfig> {
  return describeConfigsWith(cluster, resources, options, (target, body, signal) =>
    cluster.attempt(target, DescribeConfigsRequest, DescribeConfigsResponse, body, { signal })
  )
}

/** `attempt` sends each request, and may add tagged fields to it. */
export function describeConfigsWith(
  cluster: Cluster,
  resources: readonly ConfigResource[],
  options: NonNullable<Parameters<typeof describeConfigs>[2]>,
  attempt: (
    target: Target,
    body: Input<DescribeConfigsRequest>,
    signal: AbortSignal
  ) => Promise<DescribeConfigsResponse>
): KeyedResult<ResourceConfig> {
  const wanted = byKey(resources)
  return drive<ResourceConfig>(
    cluster,
    {
      what: 'describeConfigs',
      keys: [...wanted.keys()],
      route: toOwners(wanted),
      async send({ target, keys }, signal) {
        const own = keys.map((key) => wanted.get(key) as ConfigResource)
        const body = {
          resources: own.map(({ type, name }) => ({
            resourceType: configResourceTypes.number(type),
            resourceName: name,
            configurationKeys: options.names === undefined ? null : [...options.names]
          })),
          includeSynonyms: options.includeSynonyms ?? false,
          includeDocumentation: options.includeDocumentation ?? false
        }
        const response = await attempt(target, body, signal)
        return response.results.map((result) => {
          const resource = { type: configResourceTypes.name(result.resourceType), name: result.resourceName }
          const entries = new Map(result.configs.map((config) => [config.name, configEntry(config)]))
          return [
            configResourceKey(resource),
            errorForCode(result.errorCode, result.errorMessage) ?? { ...resource, entries }
          ]
        })
      }
    },
    options
  )
}

function configEntry(config: DescribeConfigsResponse['results'][number]['configs'][number]): ConfigEntry {
  const source = configSourceName(config.configSource)
  return {
    name: config.name,
    value: config.value,
    source,
    isDefault: source === 'DEFAULT_CONFIG',
    isReadOnly: config.readOnly,
    isSensitive: config.isSensitive,
    type: configTypes.name(config.configType),
    synonyms: config.synonyms.map((synonym) => ({ ...synonym, source: configSourceName(synonym.source) })),
    documentation: config.documentation
  }
}

export function incrementalAlterConfigs(
  cluster: Cluster,
  changes: readonly AlterConfigs[],
  options: CallOptions & {
    readonly validateOnly?: boolean
    /**
     * Sends the change through another broker, for a broker that is down. Only Odradek accepts this, and only to set
     * `cordoned.log.dirs` to `*`.
     */
    readonly throughAnyBroker?: boolean
  } = {}
): KeyedResult<void> {
  rejectUnknownNames(
    'An operation of incrementalAlterConfigs()',
    changes.map(({ ops }) => ops),
    ['name', 'value', 'op']
  )
  const wanted = Map.groupBy(changes, configResourceKey)
  return drive<void>(
    cluster,
    {
      what: 'incrementalAlterConfigs',
      keys: [...wanted.keys()],
      route: options.throughAnyBroker ? toAnyNode : toOwners(byKey(changes)),
      retryOn: controllerRetries,
      isWrite: true,
      async send({ target, keys }, signal, write) {
        const body = {
          resources: keys.map((key) => alterResource(wanted.get(key) as AlterConfigs[])),
          validateOnly: options.validateOnly ?? false
        }
        const response = await write(target, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, body, {
          signal
        })
        return response.responses.map((result) => [
          resultKey(result),
          errorForCode(result.errorCode, result.errorMessage)
        ])
      }
    },
    options
  )
}

/**
 * Merges the changes to one resource. A request may contain each resource and setting only once, so the last change to
 * a setting wins.
 */
function alterResource(changes: readonly AlterConfigs[]) {
  const [{ type, name }] = changes
  const byName = new Map(changes.flatMap((change) => [...Map.groupBy(change.ops, (op) => op.name)]))
  const ops = [...byName.values()].flat()
  const configs = ops.map((each) => {
    const value = each.value ?? null
    const op = each.op ?? (value === null ? 'DELETE' : 'SET')
    return {
      name: each.name,
      configOperation: alterConfigOps.number(op),
      value: value === null ? null : formatSetting(each.name, value)
    }
  })
  return { resourceType: configResourceTypes.number(type), resourceName: name, configs }
}

/** Lists the configurable resources. Brokers before 4.1 list only client metrics subscriptions. */
export async function listConfigResources(
  cluster: Cluster,
  types: readonly ConfigResourceTypeName[] = [],
  options: CallOptions = {}
): Promise<readonly ConfigResource[]> {
  const onlyClientMetrics = types.length === 1 && types[0] === 'CLIENT_METRICS'
  const body = (version: number) =>
    version >= 1 ? { resourceTypes: types.map((type) => configResourceTypes.number(type)) } : {}
  const response = await cluster.call(
    { anyNode: true },
    ListConfigResourcesRequest,
    ListConfigResourcesResponse,
    body,
    {
      ...options,
      minVersion: onlyClientMetrics ? 0 : 1,
      findError: ({ errorCode }) => errorForCode(errorCode)
    }
  )
  return response.configResources.map(({ resourceType, resourceName }) => ({
    type: configResourceTypes.name(resourceType),
    name: resourceName
  }))
}

export const DELAY_SETTING = 'odradek.deliver.at.enable'

/** Returns the reason why a topic ignores the `deliverAt` header, or undefined if the topic delays records. */
export async function findDelayObstacle(
  cluster: Cluster,
  topic: string,
  options: CallOptions = {}
): Promise<string | undefined> {
  const resource = { type: 'TOPIC', name: topic } as const
  const described = await describeConfigs(cluster, [resource], { ...options, names: [DELAY_SETTING] })
  const value = described.get(configResourceKey(resource))?.entries.get(DELAY_SETTING)?.value
  return value?.toLowerCase() === 'true' ? undefined : describeDelayObstacle(topic)
}

export function describeDelayObstacle(topic: string): string {
  return `${topic} delivers records at once, ignoring their deliverAt. Delayed delivery needs ${DELAY_SETTING}=true on the topic, and Odradek brokers, not Apache Kafka`
}
