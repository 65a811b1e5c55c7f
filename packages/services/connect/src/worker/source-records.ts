// Transforms and serializes a source's records. A record that fails is either skipped or fails the task.

import type { SourceConnector, SourceRecord } from '../connector.ts'
import { StringConverter } from '../converters/simple-converters.ts'
import { markedEntries, markedObject } from '../data/floats.ts'
import { javaText } from '../data/java-text.ts'
import type { Schema } from '../data/schema.ts'
import type { ConnectObject, ConnectValue } from '../data/value.ts'
import { isObject } from '../data/value.ts'
import { checkNames, type Metric, toMetrics } from '../metrics/task-metrics.ts'
import { partitionText } from '../offsets/offset-store.ts'
import type { ConnectRecord } from '../record.ts'
import type { Settings } from '../settings.ts'
import { ConfigError } from '../settings.ts'
import type { Stage } from './chain.ts'
import { enter, runChain, type Step, transformChain } from './chain.ts'
import { andThen, type ConverterSet, taskConverters } from './converters.ts'
import { Failures } from './failures.ts'
import { KeyBarrier } from './key-barrier.ts'
import type { PluginCalls } from './plugin-calls.ts'
import { stableKey } from './source-keys.ts'
import { type TaskHost, type TaskId, taskName } from './task.ts'

const LOGGER = 'org.apache.kafka.connect.runtime.WorkerSourceTask'
const NO_HEADERS: ConnectRecord['headers'] = []

export interface Outgoing {
  readonly topic: string
  readonly key: Buffer | null
  readonly value: Buffer | string | null
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[] | undefined
  readonly timestamp: number | undefined
  readonly partition: number | undefined
}

export interface SourceOffset {
  readonly partition: ConnectObject
  /** Null deletes the stored offset. */
  readonly offset: ConnectObject | null
  /** The original objects that the source provided. */
  readonly given: Pick<SourceRecord, 'partition' | 'offset'>
}

/**
 * Records the last offset of each source partition. Offsets are copied, because the source may mutate its object before
 * the record is delivered.
 */
export function recordOffsets(offsets: Map<string, SourceOffset>, records: readonly SourceRecord[]): void {
  for (let at = 0; at < records.length; at++) {
    const { partition, offset } = records[at]
    const isLastOfRun = at === records.length - 1 || partition !== records[at + 1].partition
    if (!isLastOfRun) continue

    offsets.set(partitionText(partition), {
      partition: shallowCopy(partition),
      offset: records[at].deletesOffset ? null : shallowCopy(offset),
      given: { partition, offset }
    })
  }
}

/**
 * Returns the source's original objects, so that a listener can compare them by identity, unless they have been mutated
 * since.
 */
export function committedObjects({ partition, offset, given }: SourceOffset): [ConnectObject, ConnectObject] {
  return [unlessChanged(given.partition, partition), unlessChanged(given.offset, offset ?? given.offset)]
}

function unlessChanged(own: ConnectObject, copy: ConnectObject): ConnectObject {
  if (own === copy) return own
  const keys = Object.keys(own)
  return keys.length === Object.keys(copy).length && keys.every((key) => Object.is(own[key], copy[key])) ? own : copy
}

function shallowCopy(object: ConnectObject): ConnectObject {
  return isObject(object) ? markedObject(markedEntries(object)) : object
}

function asInJava({ converter }: ConverterSet['key'], schema: Schema | null, value: ConnectValue): ConnectValue {
  return converter instanceof StringConverter && value !== null ? javaText(schema, value) : value
}

export class SourceRecords {
  readonly failures: Failures
  readonly barrier: KeyBarrier
  /** Records that the source has yielded, and records that Kafka has acknowledged or committed. */
  readonly counts = { polled: 0, written: 0 }
  /** Returns the source's own metrics. */
  collect: (() => readonly Metric[]) | undefined
  readonly #settings: Settings
  readonly #converters: ConverterSet
  readonly #stages: readonly Stage[]
  readonly #warn: (message: string) => void
  #hasWarnedOfMetrics = false

  constructor(host: TaskHost, id: TaskId, settings: Settings, connector?: SourceConnector) {
    this.#settings = settings
    this.barrier = new KeyBarrier(host.world)
    this.#converters = taskConverters(host, settings, connector)
    this.#stages = transformChain(host, settings, connector)
    this.failures = new Failures(host.world, taskName(id), settings)
    this.#warn = (message) => host.world.logger.log('WARN', LOGGER, `${taskName(id)}: ${message}`)
  }

  /**
   * Returns undefined if the record is skipped. Returns a promise only after an error or for an asynchronous converter,
   * because a promise per record would cost more than the conversion.
   */
  convert(
    record: SourceRecord,
    signal: AbortSignal,
    calls?: PluginCalls
  ): Outgoing | undefined | Promise<Outgoing | undefined> {
    if (record.isOffsetOnly) return undefined
    this.counts.polled++
    const step: Step = { name: 'TRANSFORMATION', type: '' }
    try {
      const outgoing = this.#convert(record, step)
      if (!(outgoing instanceof Promise)) return outgoing

      const tracked = calls?.track('conversion', outgoing, { topic: record.topic }) ?? outgoing
      return tracked.catch((error) => this.#recover(record, step, error, signal))
    } catch (error) {
      return this.#recover(record, step, error, signal)
    }
  }

  /** The source's own metrics end with its task, because it has closed what they measure. */
  metrics(isRunning: boolean): Metric[] {
    const { polled, written } = this.counts
    return [
      ...toMetrics('kafka_connect_source_task_source_record_', { poll_total: polled, write_total: written }),
      ...this.failures.metrics(),
      ...(isRunning ? this.#ownMetrics() : [])
    ]
  }

  /** A faulty callback must not fail the scrape, which also reports the worker's failed connectors. */
  #ownMetrics(): Metric[] {
    try {
      const metrics = [...(this.collect?.() ?? [])]
      for (const metric of metrics) checkNames(metric)
      return metrics
    } catch (error) {
      if (!this.#hasWarnedOfMetrics) this.#warn(`the metrics of its onMetrics callback are left out: ${String(error)}`)
      this.#hasWarnedOfMetrics = true
      return []
    }
  }

  #recover(record: SourceRecord, step: Step, error: unknown, signal: AbortSignal): Promise<Outgoing | undefined> {
    return this.failures.recover(error, { convert: () => this.#convert(record, step), step, signal })
  }

  /** Runs the transforms and the converters. Records each stage in `step`, for error reporting. */
  #convert(record: SourceRecord, step: Step): Outgoing | undefined | Promise<Outgoing | undefined> {
    const transformed = runChain(this.#stages, this.#toConnectRecord(record), step)
    if (transformed === undefined) return undefined
    const { topic, keySchema, valueSchema, timestamp, partition } = transformed
    const { key: keys, value: values, header } = this.#converters

    enter(step, 'HEADER_CONVERTER', header)
    const needsHeaders = transformed.headers.length > 0 || keys.converter.usesHeaders || values.converter.usesHeaders
    const headers = !needsHeaders
      ? undefined
      : transformed.headers.map((item) => ({
          key: item.name,
          value: header.converter.fromConnect(item.schema, item.value)
        }))

    enter(step, 'KEY_CONVERTER', keys)
    const stable = stableKey(
      keySchema,
      record.hasJavaText ? asInJava(keys, keySchema, transformed.key) : transformed.key
    )
    return andThen(keys.converter.fromConnect(stable.schema, stable.value, topic, headers), (key) => {
      enter(step, 'VALUE_CONVERTER', values)
      const given = record.hasJavaText ? asInJava(values, valueSchema, transformed.value) : transformed.value
      const bytes =
        typeof given === 'string' && values.converter.keepsText
          ? given
          : values.converter.fromConnect(valueSchema, given, topic, headers)
      return andThen(bytes, (value) => ({
        topic,
        key,
        value,
        headers,
        timestamp: timestamp ?? undefined,
        partition: partition ?? undefined
      }))
    })
  }

  #toConnectRecord(record: SourceRecord): ConnectRecord {
    const topic = record.topic ?? this.#settings.topic
    if (topic === undefined) throw new ConfigError('a record has no topic, and the connector has no setting topic')
    return {
      topic,
      partition: record.topicPartition ?? null,
      keySchema: record.keySchema ?? null,
      key: record.key ?? null,
      valueSchema: record.valueSchema ?? null,
      value: record.value,
      timestamp: record.timestamp ?? null,
      headers: record.headers ?? NO_HEADERS
    }
  }
}
