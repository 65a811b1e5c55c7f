// The options of an application: Kafka's settings in both spellings ('application.id', applicationId), and typed values
// for some settings that are class names in Java. Other settings are passed to the clients (`brokers`, `sasl`,
// 'request.timeout.ms').

import { type DurationLike, editDistance, type OdradekError, ownEntries, readDurationSetting } from '@odradek/base'
import type {
  AdminOptions,
  ConsumerOptions,
  KafkaOptions,
  ProducerOptions,
  Serde,
  TopicPartition
} from '@odradek/client'
import { adminConfigDefinitions, consumerConfigDefinitions, producerConfigDefinitions } from '@odradek/config'
import type { TaskAssignor } from '../assignment/assign-tasks.ts'
import type { FailedRecord } from '../processor/record.ts'
import type { AppConfigs, ProcessorWrapper, TimestampExtractor } from '../processor/types.ts'
import type { DslStores } from '../state/state-store.ts'
import { BuiltInDslStoreSuppliers, chooseStore, type DslStoreSuppliers } from '../state/stores.ts'
import { rejectOverridden } from './overridden-options.ts'
import {
  defaultGuarantee,
  invalid,
  mergeAppConfigs,
  type SettingName,
  type StreamsSettings,
  streamsSettings
} from './settings.ts'

type CamelCase<S extends string> = S extends `${infer Head}.${infer Tail}` ? `${Head}${Capitalize<CamelCase<Tail>>}` : S
type Settings = {
  readonly [K in Exclude<SettingName, keyof KafkaOptions> as K | CamelCase<K>]?:
    | StreamsSettings[K]
    | (K extends `${string}.ms` ? DurationLike : never)
}

const prefixes = [
  'consumer',
  'main.consumer',
  'restore.consumer',
  'global.consumer',
  'producer',
  'admin',
  'topic',
  'client.tag'
] as const
type Prefix = (typeof prefixes)[number]

/**
 * What to do with a record that cannot be read, processed or written: stop the application, skip the record, or write
 * it to the dead letter topic.
 */
export type FailureDecision = 'fail' | 'continue' | 'deadLetter'

/**
 * What to do when a thread fails: replace it, stop this instance, or stop all instances of the application. A
 * replacement thread gets the failed record again.
 */
export type ThreadFailureDecision = 'replaceThread' | 'shutdownClient' | 'shutdownApplication'

/** Observes the restoration of stores from their changelogs. Offsets are those of the changelog. */
export interface StateRestoreListener {
  onRestoreStart?(topicPartition: TopicPartition, store: string, startOffset: number, endOffset: number): void
  onBatchRestored?(topicPartition: TopicPartition, store: string, batchEndOffset: number, records: number): void
  onRestoreEnd?(topicPartition: TopicPartition, store: string, totalRecords: number): void
  /** The task moved to another instance before its stores were restored. */
  onRestoreSuspended?(topicPartition: TopicPartition, store: string, totalRecords: number): void
}

/** Observes how standbys follow their changelogs (KIP-988). */
export interface StandbyUpdateListener {
  onUpdateStart?(topicPartition: TopicPartition, store: string, startOffset: number): void
  onBatchLoaded?(topicPartition: TopicPartition, store: string, batchEndOffset: number, records: number): void
  onUpdateSuspended?(
    topicPartition: TopicPartition,
    store: string,
    storeOffset: number,
    reason: 'MIGRATED' | 'PROMOTED'
  ): void
}

export interface StreamsOptions extends Settings, KafkaOptions {
  /** Settings with Java's prefixes: `'consumer.max.poll.records'`, `'topic.min.insync.replicas'`. */
  readonly [prefixed: `${Prefix}.${string}`]: unknown
  /** Properties of this instance for `rack.aware.assignment.tags`: `{ zone: 'a' }`. */
  readonly clientTags?: Readonly<Record<string, string>>
  /** Custom settings, which processors read with `context.appConfigs()`. */
  readonly appConfigs?: AppConfigs
  /** Observes how standbys follow their changelogs. Java's `setStandbyUpdateListener`. */
  readonly standbyUpdateListener?: StandbyUpdateListener
  /** `key` and `value` are the default serdes of sources, sinks and stores. */
  readonly key?: Serde<unknown>
  readonly value?: Serde<unknown>
  /**
   * Default: the timestamps of the records. Java's `LogAndSkipOnInvalidTimestamp` is `(record) => record.timestamp`,
   * `WallclockTimestampExtractor` is `Date.now`, and `UsePartitionTimeOnInvalidTimestamp` is `({ timestamp },
   * partitionTime) => (timestamp < 0 ? partitionTime : timestamp)`.
   */
  readonly timestampExtractor?: TimestampExtractor
  /**
   * Returns `fail`, `continue` or `deadLetter` for a record that cannot be read, processed or written. Default: `fail`,
   * or `deadLetter` if a dead letter topic is configured.
   */
  readonly onRecordFailure?: (error: OdradekError, record: FailedRecord) => FailureDecision
  /** Wraps each processor, for example for logging, metrics or fault injection. */
  readonly processorWrapper?: ProcessorWrapper
  /**
   * Assigns the tasks in a classic group. All instances need the same assignor. Default: an even assignment that keeps
   * tasks with their state. It assigns the active tasks, without warm-ups; `TaskAssignmentUtils` has
   * `identityAssignment`, `stickyAssignment` and `optimizeRackAwareActiveTasks` for it. The result is always validated,
   * and gets its standbys by `rack.aware.assignment.tags`.
   */
  readonly taskAssignor?: TaskAssignor
  /**
   * The default store implementation of the DSL: `BuiltInDslStoreSuppliers.IN_MEMORY`, `.ROCKS_DB`, or `{ get }` for a
   * custom store. It overrides `default.dsl.store`.
   */
  readonly dslStoreSuppliers?: DslStoreSuppliers
  /** The name of one of Java's two built-in classes. */
  readonly 'dsl.store.suppliers.class'?: string
  readonly dslStoreSuppliersClass?: string
  /**
   * Returns `replaceThread`, `shutdownClient` (default) or `shutdownApplication`. Java's `setUncaughtExceptionHandler`.
   */
  readonly onThreadFailure?: (error: unknown) => ThreadFailureDecision
  /** Reports the progress of restorations. Java's `setGlobalStateRestoreListener`. */
  readonly stateRestoreListener?: StateRestoreListener
  /**
   * Options of the main, restore and global consumers. With `groupInstanceId` an instance keeps its tasks across a
   * restart; each thread adds its number to the id. `interceptorClasses` here and in `producer` take the place of
   * Java's `KafkaClientSupplier`.
   */
  readonly consumer?: Omit<ConsumerOptions, 'groupId' | 'group.id'>
  /** Options of the producers. */
  readonly producer?: Omit<ProducerOptions, 'transactionalId' | 'transactional.id'>
  /**
   * The ids of incompatible topology changes to accept, as printed by a failed `start()`. The error says what each id
   * gives up. An id covers one specific change, so it does not accept a different one in a later deployment. The id for
   * records that the brokers have deleted covers their whole topic, so remove it afterwards.
   */
  readonly acceptStateLoss?: readonly string[]
  /** The configuration of internal topics. It overrides the defaults of Kafka Streams. */
  readonly topicConfigs?: Readonly<Record<string, string>>
}

const own = [
  'acceptStateLoss',
  'key',
  'value',
  'timestampExtractor',
  'onRecordFailure',
  'processorWrapper',
  'taskAssignor',
  'onThreadFailure',
  'stateRestoreListener',
  'standbyUpdateListener'
] as const

export interface ReadOptions extends Pick<StreamsOptions, (typeof own)[number] | 'topicConfigs'> {
  readonly settings: StreamsSettings
  /** False if `commit.interval.ms` is a default. */
  readonly hasCommitInterval: boolean
  /** How long after its connection has closed the brokers remove a thread. Undefined if it waits for its session. */
  readonly reconnectTimeoutMs?: number
  readonly dslStores: DslStores
  /** The user's entries and `settings`. */
  readonly appConfigs: AppConfigs
  readonly clientTags: Readonly<Record<string, string>>
  /** The options that all clients share. The per-client options below use only camel-case names. */
  readonly client: KafkaOptions
  readonly consumers: Readonly<Record<'main' | 'restore' | 'global', ConsumerOptions>>
  readonly producer: ProducerOptions
  /** The `transaction.timeout.ms` of a thread that could not write a transaction in time. */
  readonly slowTransactionTimeoutMs: number
  readonly admin: AdminOptions
}

/** Java settings that have no effect here, and what to use instead. */
const replaced: readonly (readonly [name: RegExp, advice: string])[] = [
  [/^(default(List)?(Key|Value)Serde|windowSizeMs|windowedInnerClassSerde)/, 'set the options key and value to serdes'],
  [/ExceptionHandler$/, 'set onRecordFailure to a function'],
  [/^defaultTimestampExtractor$/, 'set timestampExtractor to a function'],
  [/^processorWrapperClass$/, 'set processorWrapper to a function'],
  [/^taskAssignorClass$/, 'set taskAssignor to a function'],
  [/^defaultClientSupplier$/, 'set the options consumer and producer, whose interceptorClasses see every record'],
  [/^topologyOptimization$/, 'give it to build() of the StreamsBuilder'],
  [/^upgradeFrom$/, 'finish the upgrade of the Java instances, then remove it'],
  [/^allowOsGroupWriteAccess$/, 'the umask of the process determines the permissions of state.dir'],
  [
    /^(enableTransactionalStatestores|statestoreUncommittedMaxBytes|defaultInteractiveQueryIsolationLevel)$/,
    'stores have no transaction buffer, and queries see uncommitted changes; remove it'
  ],
  [/^topologyDescriptionPushEnabled$/, 'descriptions of the topology are never sent to brokers; remove it'],
  [/^(rocksdbConfigSetter|builtInMetricsVersion|logSummaryIntervalMs)$/, 'remove it']
]

/** Tasks do not await their records, so even an idle producer should wait for more. */
const LINGER_MS = 5
/** Fetched records wait in the consumer and again in their task, so a small buffer keeps a thread busy. */
const PREFETCH_BYTES = 4 * 1024 * 1024
/** Short, because the open transaction of a crashed instance delays the readers of its partitions. */
const TRANSACTION_TIMEOUT_MS = 10_000
/** The default of other producers. A quota can stall a transaction for more than ten seconds, whatever its size. */
const SLOW_TRANSACTION_TIMEOUT_MS = 60_000

/** The other instances learn of a removal with their next heartbeat, so both times add up to a takeover. */
const HEARTBEAT_MS = 1000
const RECONNECT_TIMEOUT_MS = 5000

type Values = Record<string, unknown>

/** Throws INVALID_CONFIG. */
export function readOptions(options: StreamsOptions, { hasStores = false } = {}): ReadOptions {
  const { consumer, producer, topicConfigs, clientTags, appConfigs, dslStoreSuppliers, ...flat } = options
  const rest: Values = { ...flat }
  const builtInStores = takeBuiltInStores(rest)
  for (const name of own) delete rest[name]
  const prefixed = takePrefixed(rest)
  const hasCommitInterval = (rest.commitIntervalMs ?? rest['commit.interval.ms']) !== undefined
  const settings = takeSettings(rest, hasStores)
  const unprefixed = extractClientOptions(rest)
  const givenConsumer = (kind: 'main' | 'restore' | 'global'): Values =>
    merge(unprefixed.consumer, prefixed.consumer, consumer, prefixed[`${kind}.consumer`])
  const consumerOptions = (kind: 'main' | 'restore' | 'global'): ConsumerOptions =>
    merge(
      {
        autoOffsetReset: settings['auto.offset.reset'],
        // Restoring a record takes about a microsecond, so larger polls are needed to amortize the cost of the poll
        // itself.
        maxPollRecords: kind === 'restore' ? 4000 : 1000,
        allowAutoCreateTopics: false,
        prefetchBytes: PREFETCH_BYTES
      },
      givenConsumer(kind),
      {
        enableAutoCommit: false,
        isolationLevel: settings['processing.guarantee'] === 'exactly_once_v2' ? 'read_committed' : undefined
      }
    )
  const alone = { groupId: undefined, groupInstanceId: undefined }
  const givenProducer = merge(unprefixed.producer, prefixed.producer, producer)
  const { main, reconnectTimeoutMs } = chooseLiveness(consumerOptions('main'))
  const read: ReadOptions = {
    ...Object.fromEntries(own.map((name) => [name, options[name]])),
    settings,
    hasCommitInterval,
    reconnectTimeoutMs,
    dslStores: chooseDslStores(settings, dslStoreSuppliers ?? builtInStores),
    appConfigs: mergeAppConfigs(appConfigs, settings),
    topicConfigs: asText(prefixed.topic, topicConfigs),
    clientTags: asText(prefixed['client.tag'], clientTags),
    client: rest,
    consumers: {
      main,
      restore: { ...consumerOptions('restore'), ...alone },
      global: { ...consumerOptions('global'), ...alone }
    },
    producer: merge({ transactionTimeoutMs: TRANSACTION_TIMEOUT_MS, lingerMs: LINGER_MS }, givenProducer),
    slowTransactionTimeoutMs: Number(
      readDurationSetting('transaction.timeout.ms', givenProducer.transactionTimeoutMs) ?? SLOW_TRANSACTION_TIMEOUT_MS
    ),
    admin: prefixed.admin
  }
  requireConsistent(read)
  const consumers = (['main', 'restore', 'global'] as const).map(givenConsumer)
  const stateConsumers = [merge(prefixed['restore.consumer']), merge(prefixed['global.consumer'])]
  rejectOverridden({ consumers, stateConsumers, producer: givenProducer, taskAssignor: options.taskAssignor }, settings)
  return read
}

/** Throws INVALID_CONFIG. */
export function chooseDslStores(settings: StreamsSettings, suppliers: DslStoreSuppliers | undefined): DslStores {
  const { storeType, storeSupplier } = chooseStore(
    suppliers ?? (settings['default.dsl.store'] === 'in_memory' ? 'memory' : 'persistent')
  )
  if (storeSupplier === undefined && storeType !== 'memory' && storeType !== 'persistent')
    throw invalid('dslStoreSuppliers must be one of BuiltInDslStoreSuppliers, or an object whose get() opens a store')
  return { hasHeaders: settings['dsl.store.format'] === 'HEADERS', isInMemory: storeType === 'memory', storeSupplier }
}

/** A static member, or one with its own session timeout, has chosen how long the group waits for it. */
function chooseLiveness(main: ConsumerOptions): { main: ConsumerOptions; reconnectTimeoutMs?: number } {
  if (main.groupInstanceId || main.sessionTimeoutMs !== undefined) return { main }
  const heartbeatIntervalMs = main.heartbeatIntervalMs ?? HEARTBEAT_MS
  const heartbeatsMs = 3 * Number(readDurationSetting('heartbeat.interval.ms', heartbeatIntervalMs))
  return { main: { ...main, heartbeatIntervalMs }, reconnectTimeoutMs: Math.max(RECONNECT_TIMEOUT_MS, heartbeatsMs) }
}

function takeBuiltInStores(rest: Values): DslStoreSuppliers | undefined {
  const given = rest.dslStoreSuppliersClass ?? rest['dsl.store.suppliers.class']
  for (const name of ['dslStoreSuppliersClass', 'dsl.store.suppliers.class']) delete rest[name]
  if (given === undefined || given === null) return undefined
  const kind = /BuiltInDslStoreSuppliers[$.](RocksDB|InMemory)DslStoreSuppliers\s*$/.exec(String(given))?.[1]
  if (kind === undefined)
    throw invalid(`dsl.store.suppliers.class is ${given}, not a built-in class: set dslStoreSuppliers to an object`)
  return kind === 'InMemory' ? BuiltInDslStoreSuppliers.IN_MEMORY : BuiltInDslStoreSuppliers.ROCKS_DB
}

function takePrefixed(rest: Values): Record<Prefix, Values> {
  const found = Object.fromEntries(prefixes.map((prefix) => [prefix, {}])) as Record<Prefix, Values>
  for (const [name, value] of Object.entries(rest)) {
    const prefix = prefixes.find((each) => name.startsWith(`${each}.`))
    if (prefix === undefined) continue
    found[prefix][name.slice(prefix.length + 1)] = value
    delete rest[name]
  }
  return found
}

function takeSettings(rest: Values, hasStores: boolean): StreamsSettings {
  const take = (name: string): unknown => {
    const given = rest[toCamelCase(name)] ?? rest[name]
    if (!adminConfigDefinitions.has(name)) {
      for (const each of [name, toCamelCase(name)]) delete rest[each]
    }
    return readDurationSetting(name, given)
  }
  const olderCacheBytes = take('cache.max.bytes.buffering')
  rest['statestore.cache.max.bytes'] ??= olderCacheBytes
  const given = Object.fromEntries(streamsSettings.names.map((name) => [name, take(name)]))
  const stated = given['processing.guarantee']
  const settings = streamsSettings.read({ ...given, 'processing.guarantee': stated ?? defaultGuarantee(hasStores) })
  if (Number.isNaN(settings['commit.interval.ms'])) {
    // Each commit flushes the caches, so Java's 100 ms would multiply the updates of a program that did not ask for it.
    const transactionalMs = stated ? 100 : 1000
    settings['commit.interval.ms'] = settings['processing.guarantee'] === 'exactly_once_v2' ? transactionalMs : 30_000
  }
  return settings
}

/** As in Java, consumer and producer settings need no prefix. Unknown names are left for the client to reject. */
function extractClientOptions(rest: Values): Record<'consumer' | 'producer', Values> {
  const found: Record<'consumer' | 'producer', Values> = { consumer: {}, producer: {} }
  for (const [name, value] of Object.entries(rest)) {
    const dotted = name.replaceAll(/[A-Z]/g, (letter) => `.${letter.toLowerCase()}`)
    if (value === undefined || adminConfigDefinitions.has(dotted)) continue
    if (consumerConfigDefinitions.has(dotted)) found.consumer[name] = value
    if (producerConfigDefinitions.has(dotted)) found.producer[name] = value
    if (name in found.consumer || name in found.producer) delete rest[name]
    else {
      const near = streamsSettings.names.find((each) => editDistance(each, dotted) <= 2)
      const advice =
        replaced.find(([pattern]) => pattern.test(toCamelCase(name)))?.[1] ?? (near && `did you mean ${near}?`)
      if (advice !== undefined) throw invalid(`An application has no setting "${name}": ${advice}`)
    }
  }
  return found
}

function requireConsistent({ settings, clientTags, acceptStateLoss = [] }: ReadOptions): void {
  if (!Array.isArray(acceptStateLoss) || acceptStateLoss.some((each) => typeof each !== 'string'))
    throw invalid('acceptStateLoss must be an array of ids: start without it, and copy the ids from the error')
  const { 'application.id': id, 'application.server': server } = settings
  if (id === '') throw invalid('An application needs an applicationId: its group and its topics are named after it')
  if (settings['state.dir'] !== '' && id.split(/[/\\]/).some((part) => /^\.{0,2}$/.test(part)))
    throw invalid(`application.id is ${id}: it must be the name of a folder in state.dir`)
  if (server !== '' && !/^.+:\d+$/.test(server)) throw invalid(`application.server is ${server}: it must be host:port`)
  if (!settings['require.committed.offsets'])
    throw invalid(
      'require.committed.offsets cannot be false, because input would be applied to the state twice: remove it'
    )
  const missing = settings['rack.aware.assignment.tags'].find((tag) => !Object.hasOwn(clientTags, tag))
  if (missing !== undefined) throw invalid(`rack.aware.assignment.tags contains ${missing}: set client.tag.${missing}`)
}

/** Later options override earlier options, in either spelling. */
function merge(...layers: readonly (object | undefined)[]): Values {
  const given = definedEntries(layers).filter(([, value]) => value !== null)
  return Object.fromEntries(given.map(([name, value]) => [toCamelCase(name), value]))
}

function asText(...layers: readonly (object | undefined)[]): Record<string, string> {
  return Object.fromEntries(
    definedEntries(layers).map(([name, value]) => [name, String(readDurationSetting(name, value)).trim()])
  )
}

function definedEntries(layers: readonly (object | undefined)[]): [string, unknown][] {
  return layers.flatMap((layer) => ownEntries(layer ?? {})).filter(([, value]) => value !== undefined)
}

function toCamelCase(name: string): string {
  return name.replaceAll(/\.([a-z])/g, (_, letter: string) => letter.toUpperCase())
}
