// Typed topics. A `Topic` holds everything that a topic's producers and consumers must agree on: its name, types,
// serdes and settings.

import { isDuration, isIterable, ownEntries, readDurationSetting } from '@odradek/base'
import { rejectUnknownNames } from '@odradek/world'
import { requireNames } from './call-checks.ts'
import type { TopicConfigs } from './generated/options.ts'
import { describeType, invalidConfig } from './options.ts'
import type { Deserializer, Serde, Serializer } from './serdes/serde.ts'

export interface Topic<K = Buffer, V = Buffer, KeyIn = K, ValueIn = V> {
  readonly name: string
  readonly key: Serde<K, KeyIn>
  readonly value: Serde<V, ValueIn>
  /** The settings with which `admin.createTopics` creates the topic, and so does a `send` that finds it missing. */
  readonly config: TopicCreation
}

export interface TopicCreation {
  readonly numPartitions?: number
  readonly replicationFactor?: number
  /** Topic settings under Kafka's names, for example `{ 'cleanup.policy': 'compact' }`. */
  readonly configs?: TopicConfigs
}

export interface TopicOptions<K, V, KeyIn, ValueIn> {
  /** The key serde. Default: writes strings or bytes, and reads bytes. */
  readonly key?: Serde<K, KeyIn>
  /** The value serde. A serde is never called with null. */
  readonly value?: Serde<V, ValueIn>
  /**
   * `{ numPartitions, replicationFactor, configs }`, with which `createTopics`, `send` and `startKafka` create the topic.
   */
  readonly config?: TopicCreation
}

/** The types of a key or value without a serde. */
export type Raw = Uint8Array | string

/** The default serde. It writes strings as UTF-8 and bytes unchanged, and reads bytes. */
export const raw: Serializer<Raw> & Deserializer<Buffer> = {
  serialize(value) {
    if (typeof value === 'string' || value instanceof Uint8Array) return value
    throw invalidConfig(
      `A key or value is ${describeType(value)}: pass a string or bytes, or set a serde with topic() or value.serializer`
    )
  },
  deserialize: (bytes) => bytes
}

/** `name` is accepted and ignored, so that another topic can serve as the options. */
const optionNames = { key: true, value: true, config: true, name: true } as const
const hints = {
  partitions: 'config: { numPartitions }',
  numPartitions: 'config: { numPartitions }',
  replicationFactor: 'config: { replicationFactor }',
  configs: 'config: { configs }'
}

/**
 * Defines a typed topic, which producers, consumers and admin calls accept in place of a name. Throws INVALID_CONFIG
 * for an invalid name or invalid options.
 */
export function topic<K = Buffer, V = Buffer, KeyIn = Buffer extends K ? Raw : K, ValueIn = Buffer extends V ? Raw : V>(
  name: string,
  options: TopicOptions<K, V, KeyIn, ValueIn> = {}
): Topic<K, V, KeyIn, ValueIn> {
  if (typeof name !== 'string') throw invalidConfig(`topic() takes the name of a topic, not ${describeType(name)}`)
  if (!/^[a-zA-Z0-9._-]{1,249}$/.test(name) || name === '.' || name === '..')
    throw invalidConfig(
      `"${name}" is not a valid topic name: use 1 to 249 of the characters a-z, A-Z, 0-9, '.', '_' and '-'`
    )
  requireNames('topic()', options, optionNames, hints)
  const key = (options.key ?? raw) as Serde<K, KeyIn>
  const value = (options.value ?? raw) as Serde<V, ValueIn>
  for (const [part, serde] of Object.entries({ key, value })) {
    if (typeof serde.serialize !== 'function' && typeof serde.deserialize !== 'function') {
      throw invalidConfig(`topic(): ${part} must be a serde, such as string(), json(schema) or await avro(…)`)
    }
  }
  return { name, key, value, config: readCreation(options.config ?? {}) }
}

export const creationNames = ['numPartitions', 'replicationFactor', 'replicasAssignments', 'configs']

/**
 * Also accepts the topic format of `startKafka`: `partitions`, and Kafka settings that are not nested under `configs`.
 */
function readCreation(config: TopicCreation & { readonly partitions?: number }): TopicCreation {
  const { partitions, ...given } = flatten(config)
  const isSetting = ([name]: [string, unknown]): boolean => name.includes('.') || name === 'preallocate'
  const settings = Object.entries(given).filter(isSetting)
  const rest = Object.fromEntries(Object.entries(given).filter((entry) => !isSetting(entry)))
  rejectUnknownNames('The config of topic()', rest, creationNames)

  return {
    ...(partitions !== undefined && { numPartitions: partitions }),
    ...rest,
    ...((settings.length > 0 || Object.values(given.configs ?? {}).some(isDuration)) && {
      configs: { ...(Object.fromEntries(settings) as TopicConfigs), ...flatten(given.configs ?? {}) }
    })
  }
}

/** The defined values of an object, with its inherited ones, or those of a Map. */
function flatten<T extends object>(given: T): T {
  const entries: [string, unknown][] = isIterable(given) ? ownEntries(given) : []
  for (const name in given) entries.push([name, given[name]])
  const defined = entries.filter(([, value]) => value !== undefined)
  return Object.fromEntries(
    defined.map(([name, value]) => [name, readDurationSetting(name, value, invalidConfig)])
  ) as T
}
