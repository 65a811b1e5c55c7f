// The settings of Kafka Streams that have an effect here: their defaults and their valid values.

import { ownEntries, readDurationSetting } from '@odradek/base'
import { KafkaError } from '@odradek/client'
import { defineSettings, type Setting, setting } from '@odradek/config/define'
import { ErrorCode } from '@odradek/protocol'
import type { AppConfigs } from '../processor/types.ts'
import { CACHE_BYTES_MAX } from '../state/change-cache.ts'

export type ProcessingGuarantee = 'at_least_once' | 'exactly_once_v2'

export interface StreamsSettings {
  /** The application's group id, and the prefix of its internal topics. */
  'application.id': string
  /** The address `host:port` for queries to this instance; other instances receive it. */
  'application.server': string
  /**
   * `streams`: the brokers assign the tasks and create internal topics (KIP-1071, Kafka 4.2). Default `classic`: the
   * instances do that. All instances of an application need the same value.
   */
  'group.protocol': 'classic' | 'streams'
  /** The number of processing loops that run concurrently in this process. Default 1. */
  'num.stream.threads': number
  /** Default `exactly_once_v2` if the topology has a store that is not global, and otherwise `at_least_once`. */
  'processing.guarantee': ProcessingGuarantee
  /**
   * Default 30 000 with `at_least_once`, and 100 if you set `exactly_once_v2`. If that guarantee is the default, a task
   * commits its output within 100 ms, or within 1000 ms while it has a backlog or cached updates.
   */
  'commit.interval.ms': number
  /** Replication factor of internal topics. Default: the broker's. */
  'replication.factor': number
  /**
   * How long a task waits for records from an empty partition before it processes its other partitions. Default 0: it
   * processes the available records.
   */
  'max.task.idle.ms': number
  /**
   * The maximum number of concurrent async calls per task, including calls downstream of `flatMap`, caches, `suppress`,
   * closing windows and punctuators. Default 100.
   */
  'max.in.flight.calls.per.task': number
  /**
   * After a task has had no records and no lag for this long, its stream time advances with the wall clock, delayed by
   * the same amount. This closes windows, releases records held by `suppress`, outer joins and join grace periods, and
   * fires STREAM_TIME punctuators. Default -1: only records advance stream time.
   */
  'stream.time.idle.advance.ms': number
  /** Default 1000. */
  'buffered.records.per.partition': number
  /** The number of standby replicas of each task's state, kept on other instances for fast failover. Default 0. */
  'num.standby.replicas': number
  /**
   * The directory for persistent stores, with a subdirectory per application and task. Requires the `lmdb` package.
   * Default: stores are in memory.
   */
  'state.dir': string
  /**
   * The total size of the record caches of all threads, in bytes. A cache holds changes until the next commit, and
   * forwards only the latest one for each key. Default 10,485,760. 0 disables caching.
   */
  'statestore.cache.max.bytes': number
  /** Default 100. */
  'poll.ms': number
  /**
   * How much longer than its store a changelog keeps a window, in stream time. Default 86 400 000.
   */
  'windowstore.changelog.additional.retention.ms': number
  /** Default 30 000. */
  'repartition.purge.interval.ms': number
  /** The offset reset policy of sources that do not set their own. Default `earliest`. */
  'auto.offset.reset': 'earliest' | 'latest' | 'none' | `by_duration:${string}`
  /**
   * The dead letter topic. Failed records are written to it, and processing continues. Downstream of `suppress` or a
   * join's grace period, a dead letter has the buffered key and value. Changelog records are never skipped, nor are
   * records that fail because of unreachable brokers or missing permissions.
   */
  'errors.dead.letter.queue.topic.name': string
  /**
   * The maximum changelog lag, in records, at which an instance counts as caught up and can take over a task. Default
   * 10,000.
   */
  'acceptable.recovery.lag': number
  /**
   * The maximum number of warm-up replicas, which restore a task's state on another instance before the task moves.
   * Default 2.
   */
  'max.warmup.replicas': number
  /** The interval of the rebalances that check whether warm-up replicas have caught up. Default 600,000. */
  'probing.rebalance.interval.ms': number
  /**
   * `min_traffic` assigns tasks to instances whose `client.rack` has replicas of their input partitions;
   * `balance_subtopology` also spreads each subtopology evenly. Unlike in Java, the racks of changelogs do not count.
   * Default `none`.
   */
  'rack.aware.assignment.strategy': 'none' | 'min_traffic' | 'balance_subtopology'
  /** Names of `clientTags` in which the instances of a task and of its standbys should differ. */
  'rack.aware.assignment.tags': readonly string[]
  /** The cost of a partition in another rack. Default 10. */
  'rack.aware.assignment.traffic_cost': number
  /** The cost of a moved task. Default 1. */
  'rack.aware.assignment.non_overlap_cost': number
  /** Stores on disk are deleted this long after their task has moved away. Default 600 000. */
  'state.cleanup.delay.ms': number
  /** Stores on disk that were not changed for this time are deleted at startup. Default -1: never. */
  'state.cleanup.dir.max.age.ms': number
  /** A thread fails after retrying for this long without a successful commit. Default 300,000. */
  'task.timeout.ms': number
  /**
   * With `HEADERS`, the stores of tables, windows and sessions keep headers with their values (KIP-1285). Default
   * `DEFAULT`. As in Java 4.3, operators do not copy the headers of input records into these stores; the stores only
   * keep the headers of restored changelog records.
   */
  'dsl.store.format': 'DEFAULT' | 'HEADERS'
  /** `in_memory`: stores of the DSL without a `storeType` stay in memory even if `state.dir` is set. */
  'default.dsl.store': 'rocksDB' | 'in_memory'
  /** Rejects a topology whose stores or internal topics have generated names. Default false. */
  'ensure.explicit.internal.resource.naming': boolean
  /** Must be true: an application that has state but no committed offsets always refuses to start. */
  'require.committed.offsets': boolean
  /** `onRecordFailure` also handles failures in the processors of global stores. Default false. */
  'processing.exception.handler.global.enabled': boolean
  /**
   * `DEBUG` adds the rates and latencies of stores, `iterator-duration-avg` and `-max`, and for caches
   * `cache-size-bytes-total` and `hit-ratio-avg`, `-min` and `-max`. Unlike in Java, a hit is a change that replaces a
   * delayed one, not a read. Default `INFO`.
   */
  'metrics.recording.level': 'INFO' | 'DEBUG' | 'TRACE'
  'metrics.num.samples': number
  'metrics.sample.window.ms': number
}

export type SettingName = keyof StreamsSettings

export const streamsSettings = defineSettings<StreamsSettings>(
  {
    'application.id': setting.string(''),
    'application.server': setting.string(''),
    'group.protocol': setting.oneOf(['classic', 'streams'], 'classic'),
    'num.stream.threads': setting.wholeNumber(1),
    'processing.guarantee': setting.oneOf(['at_least_once', 'exactly_once_v2'], 'at_least_once'),
    'commit.interval.ms': setting.wholeNumber(Number.NaN),
    'replication.factor': setting.wholeNumber(-1, { min: -1 }),
    'max.task.idle.ms': setting.wholeNumber(0, { min: -1 }),
    'max.in.flight.calls.per.task': setting.wholeNumber(100, { min: 1 }),
    'stream.time.idle.advance.ms': setting.wholeNumber(-1, { min: -1 }),
    'buffered.records.per.partition': setting.wholeNumber(1000),
    'num.standby.replicas': setting.wholeNumber(0),
    'state.dir': setting.string(''),
    'statestore.cache.max.bytes': setting.wholeNumber(CACHE_BYTES_MAX),
    'poll.ms': setting.wholeNumber(100),
    'windowstore.changelog.additional.retention.ms': setting.wholeNumber(86_400_000),
    'repartition.purge.interval.ms': setting.wholeNumber(30_000),
    'auto.offset.reset': setting.string('earliest') as Setting<StreamsSettings['auto.offset.reset']>,
    'errors.dead.letter.queue.topic.name': setting.string(''),
    'acceptable.recovery.lag': setting.wholeNumber(10_000),
    'max.warmup.replicas': setting.wholeNumber(2, { min: 1 }),
    'probing.rebalance.interval.ms': setting.wholeNumber(600_000, { min: 60_000 }),
    'rack.aware.assignment.strategy': setting.oneOf(['none', 'min_traffic', 'balance_subtopology'], 'none'),
    'rack.aware.assignment.tags': setting.list(),
    'rack.aware.assignment.traffic_cost': setting.wholeNumber(10),
    'rack.aware.assignment.non_overlap_cost': setting.wholeNumber(1),
    'state.cleanup.delay.ms': setting.wholeNumber(600_000),
    'state.cleanup.dir.max.age.ms': setting.wholeNumber(-1, { min: -1 }),
    'task.timeout.ms': setting.wholeNumber(300_000),
    'dsl.store.format': setting.oneOf(['DEFAULT', 'HEADERS'], 'DEFAULT'),
    'default.dsl.store': setting.oneOf(['rocksDB', 'in_memory'], 'rocksDB'),
    'ensure.explicit.internal.resource.naming': setting.boolean(false),
    'require.committed.offsets': setting.boolean(true),
    'processing.exception.handler.global.enabled': setting.boolean(false),
    'metrics.recording.level': setting.oneOf(['INFO', 'DEBUG', 'TRACE'], 'INFO'),
    'metrics.num.samples': setting.wholeNumber(2, { min: 1 }),
    'metrics.sample.window.ms': setting.wholeNumber(30_000)
  },
  ({ name, text, expected }) => invalid(`${name} is ${text || 'empty'}: it must be ${expected}`)
)

export const { defaults } = streamsSettings

/** Repeating a record corrupts a store, while it only duplicates the output of a stateless topology. */
export function defaultGuarantee(hasStores: boolean): ProcessingGuarantee {
  return hasStores ? 'exactly_once_v2' : 'at_least_once'
}

/** Also accepts strings, as read from a properties file. Throws INVALID_CONFIG. */
export function parseSetting<N extends SettingName>(name: N, given: unknown): StreamsSettings[N] {
  return streamsSettings.get({ [name]: readDurationSetting(name, given) }, name)
}

/** Throws INVALID_CONFIG for a setting of Kafka Streams among the user's entries, where it would have no effect. */
export function mergeAppConfigs(given: AppConfigs | undefined, settings: Partial<StreamsSettings>): AppConfigs {
  const own = Object.fromEntries(ownEntries(given ?? {}))
  const taken = Object.keys(own).find((name) => streamsSettings.has(name))
  if (taken !== undefined)
    throw invalid(`appConfigs contains ${taken}, a setting of Kafka Streams: give it as an option of the application`)
  // Tests set no commit interval, because the test driver commits after every record.
  return Object.freeze({ ...own, ...defaults, 'commit.interval.ms': 0, ...settings })
}

export function invalid(message: string): KafkaError {
  return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: 'INVALID_CONFIG', message, retriable: false })
}
