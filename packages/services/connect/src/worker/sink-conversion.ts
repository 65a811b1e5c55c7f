// Converts a consumed record's bytes to a sink record, by applying the converters and then the transforms.
import type { SinkRecord } from '../connector.ts'
import type { SchemaAndValue } from '../data/schema.ts'
import { enter, runChain, type Stage, type Step } from './chain.ts'
import { andThen, type ConverterSet } from './converters.ts'
import type { RawRecord } from './failures.ts'

/** Sees the key and the value of each record before the transforms do. */
export type OnDecoded = (topic: string, key: SchemaAndValue, value: SchemaAndValue) => void

export class SinkConversion {
  readonly #converters: ConverterSet
  readonly #stages: readonly Stage[]
  readonly #onDecoded: OnDecoded

  constructor(converters: ConverterSet, stages: readonly Stage[], onDecoded: OnDecoded) {
    this.#converters = converters
    this.#stages = stages
    this.#onDecoded = onDecoded
  }

  /**
   * Returns undefined when a transform has dropped the record, and a promise only when a converter must fetch a schema.
   * After a failure, `step` names the converter or transform that threw.
   */
  convert(raw: RawRecord, step: Step): SinkRecord | undefined | Promise<SinkRecord | undefined> {
    const { key: keys, value: values } = this.#converters

    enter(step, 'KEY_CONVERTER', keys)
    return andThen(keys.converter.toConnect(raw.key, raw.topic, raw.headers), (key) => {
      enter(step, 'VALUE_CONVERTER', values)
      return andThen(values.converter.toConnect(raw.value, raw.topic, raw.headers), (value) =>
        this.#transform(raw, key, value, step)
      )
    })
  }

  #transform(raw: RawRecord, key: SchemaAndValue, value: SchemaAndValue, step: Step): SinkRecord | undefined {
    const { topic, topicId, partition, offset, timestamp } = raw
    this.#onDecoded(topic, key, value)

    const { header } = this.#converters
    enter(step, 'HEADER_CONVERTER', header)
    const headers = raw.headers.map((item) => ({ name: item.key, ...header.converter.toConnect(item.value) }))

    const record = {
      topic,
      topicId,
      partition,
      offset,
      timestamp,
      keySchema: key.schema,
      key: key.value,
      valueSchema: value.schema,
      value: value.value,
      headers
    }
    const transformed = runChain(this.#stages, record, step)
    if (transformed === undefined) return undefined

    // Transforms only change the sink's view; the original topic, partition and offset remain known.
    const result: SinkRecord =
      transformed === record
        ? record
        : { ...transformed, topicId, partition, offset, ...(transformed.topic !== topic && { originalTopic: topic }) }
    new WithRawRecord(result, raw)
    return result
  }
}

/** Returns the consumed record from which `convert` built `record`, or undefined if `record` is a sink's copy. */
export function rawRecordOf(record: SinkRecord): RawRecord | undefined {
  return WithRawRecord.find(record)
}

/** A constructor that returns its argument, so that a subclass adds its private fields to that object. */
class ExistingRecord {
  constructor(record: SinkRecord) {
    // biome-ignore lint/correctness/noConstructorReturn: the subclass adds its field to the record
    return record
  }
}

/**
 * Attaches the raw record in a private field that sinks cannot see. A WeakMap would be slower than the whole
 * conversion.
 */
class WithRawRecord extends ExistingRecord {
  readonly #raw: RawRecord

  constructor(record: SinkRecord, raw: RawRecord) {
    super(record)
    this.#raw = raw
  }

  static find(record: SinkRecord): RawRecord | undefined {
    return #raw in record ? record.#raw : undefined
  }
}
