// The options of a consumer: all of Kafka's settings, with objects in place of the settings that are class names in
// Java.

import type { ConsumerSettings } from '@odradek/config'
import type { DeadLetterSender } from '../failures/copies.ts'
import type { Cluster } from '../network/cluster.ts'
import { type ClientOptions, invalidConfig } from '../options.ts'
import type { Deserializer } from '../serdes/serde.ts'
import type { ConsumerAssignor } from './group/assignors/types.ts'
import type { StreamsApplication } from './group/streams-group.ts'
import type { ConsumerInterceptor } from './interceptors.ts'
import type { TopicPartitionOffset } from './types.ts'

type Replaced =
  | 'key.deserializer'
  | 'keyDeserializer'
  | 'value.deserializer'
  | 'valueDeserializer'
  | 'partition.assignment.strategy'
  | 'partitionAssignmentStrategy'
  | 'interceptor.classes'
  | 'interceptorClasses'

type Strategy = string | readonly (string | ConsumerAssignor)[]

export interface ConsumerOptions<K = Buffer, V = Buffer> extends Omit<ClientOptions<ConsumerSettings>, Replaced> {
  /** The key deserializer for topics that are given by name instead of by `topic()`. Default: raw bytes. */
  readonly keyDeserializer?: Deserializer<K>
  readonly 'key.deserializer'?: Deserializer<K>
  readonly valueDeserializer?: Deserializer<V>
  readonly 'value.deserializer'?: Deserializer<V>
  /**
   * The partition assignors: `range`, `roundrobin`, `sticky`, `cooperative-sticky`, Kafka's class names, or objects
   * with `name` and `assign`. Setting this option selects the classic group protocol.
   */
  readonly partitionAssignmentStrategy?: Strategy
  readonly 'partition.assignment.strategy'?: Strategy
  /** Consumer interceptors: objects with `onConsume` and `onCommit` methods. */
  readonly interceptorClasses?: readonly ConsumerInterceptor[]
  readonly 'interceptor.classes'?: readonly ConsumerInterceptor[]
  /**
   * The maximum number of prefetched bytes across all partitions. Paused partitions may exceed it. Default: the smaller
   * of 32 MiB and `fetch.max.bytes`.
   */
  readonly prefetchBytes?: number
  /**
   * The size limit of one batch after decompression. A larger one fails with CORRUPT_MESSAGE, because a few bytes may
   * decompress to gigabytes. Default 256 MiB.
   */
  readonly decompressedBytesMax?: number
  /**
   * Called when a position is out of range, for example because of retention, before `auto.offset.reset` applies. It
   * replaces the warning about deleted records, unless it returns `false`. It must not throw.
   */
  readonly onOffsetReset?: (position: TopicPartitionOffset) => unknown
  /**
   * Makes the consumer a member of a streams group (KIP-1071), for `@odradek/streams`: the group assigns the tasks of
   * the application.
   */
  readonly streamsApplication?: StreamsApplication
}

export const ownConsumerOptions = ['prefetchBytes', 'decompressedBytesMax', 'onOffsetReset', 'streamsApplication']

/** Internal parts that a Kafka object passes to its consumers. */
export interface ConsumerInit {
  readonly cluster: Cluster
  readonly settings: ConsumerSettings
  /** The names of the settings that the user has set. */
  readonly given: ReadonlySet<string>
  readonly prefetchBytes?: number
  readonly decompressedBytesMax?: number
  readonly streamsApplication?: StreamsApplication
  readonly onOffsetReset?: (position: TopicPartitionOffset) => unknown
  readonly deadLetters?: () => DeadLetterSender
}

/** These replace the defaults of Apache Kafka that skip records, deliver aborted ones, or create a topic by accident. */
export const SAFE_DEFAULTS = {
  'auto.offset.reset': 'earliest',
  'isolation.level': 'read_committed',
  'allow.auto.create.topics': false
} as const

export function withSafeDefaults({ settings, given }: Pick<ConsumerInit, 'settings' | 'given'>): ConsumerSettings {
  // Without a group, every start would read the whole history.
  const defaults = settings['group.id'] ? SAFE_DEFAULTS : { ...SAFE_DEFAULTS, 'auto.offset.reset': 'latest' }
  return { ...settings, ...Object.fromEntries(Object.entries(defaults).filter(([name]) => !given.has(name))) }
}

/** Undefined without a group, which an explicit auto-commit needs. */
export function readGroupId({ settings, given }: Pick<ConsumerInit, 'settings' | 'given'>): string | undefined {
  const groupId = settings['group.id'] || undefined
  if (groupId === undefined && given.has('enable.auto.commit') && settings['enable.auto.commit'])
    throw invalidConfig('enable.auto.commit needs a group.id')
  return groupId
}
