// The two sides of the test. A history changes a source and holds the model, and a target follows its topic.
import { crc32 } from 'node:zlib'
import type { Settings, SinkRecord } from '@odradek/connect'
import { JsonConverter, type RecordConverter } from '@odradek/connect'
import { registryConverters } from '@odradek/connectors'
import type { Kafka } from 'odradek'
import type { Dice } from './dice.ts'
import type { Row } from './meaning.ts'

export interface RawRecord {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers?: readonly { readonly key: string; readonly value: string }[]
}

/** What a user sees of a table. */
export interface TableView {
  readonly rows: readonly Row[]
  readonly warnings: readonly string[]
  /** Whether the target promises to rename a column by Avro's aliases and Protobuf's numbers. */
  readonly followsRenames: boolean
  /** All names of a field whose values must not be in the table. */
  readonly secret?: readonly string[] | undefined
}

export interface History extends Partial<AsyncDisposable> {
  readonly topic: Topic
  /** Whether a target has the last row of each key, and not each record. */
  readonly isKeyed: boolean
  /** The targets that take such records at all. */
  readonly targets: readonly ('iceberg' | 'jdbc' | 'avro' | 'parquet')[]
  /** Whether the records have generations and the sinks follow their columns. A sink must then never need help. */
  readonly isMirrored?: boolean
  /** Whether the topic ends in the middle of a snapshot. */
  readonly isLoading?: boolean
  /** Changes the source, and returns when the topic has the records. `isRead` is whether the sinks have caught up. */
  step(state: { isRead: boolean }): Promise<void>
  /** The action at the source that a failure asks for, if this history justifies it. The target then stops. */
  findSourceRemedy?(message: string): string | undefined
  /** The present name of a field that a user may leave out, and the list that gets all its names. */
  pickSecret?(dice: Dice): { name: string; names: readonly string[] } | undefined
  /** The renames since the last call that no record tells, each as `OLD=NEW`. */
  takeRenames?(): string[]
  checkTable(view: TableView): void
  /** For files that have each record. `leftOut` are the names of the fields that a setting of the target has dropped. */
  checkLog(rows: readonly Row[], leftOut: readonly string[]): void
}

export interface Target extends Partial<AsyncDisposable> {
  /** Starts the target, lets it reach the end of the topic, and stops it. Returns the message of a refusal. */
  run(): Promise<string | undefined>
  /** Does what the message advises, and names the kind of advice. Undefined if there is none. */
  follow(message: string): Promise<string | undefined>
  check(): Promise<void>
}

/** A topic, with the converter that a worker would have for it. */
export class Topic {
  readonly name: string
  readonly converter: RecordConverter
  readonly records: RawRecord[] = []
  partitionCount = 1
  hasAllRecords = true
  #lastMs = 0
  readonly #createConverter: (more: Settings) => RecordConverter
  readonly #producer: ReturnType<Kafka['producer']>

  constructor(name: string, producer: ReturnType<Kafka['producer']>, converter: { name: string; settings: Settings }) {
    const plugin = registryConverters('1').find((found) => found.name.endsWith(`.${converter.name}`))
    const context = { isKey: false, now: Date.now, keepsValues: true }
    this.#createConverter = (more) => {
      const settings = { ...converter.settings, ...more }
      return plugin?.create(settings, context) ?? new JsonConverter(settings, context)
    }
    this.name = name
    this.converter = this.#createConverter({})
    this.#producer = producer
  }

  async send(records: readonly RawRecord[]): Promise<void> {
    this.records.push(...records)
    const deliveries = records.map((record) => {
      // A worker keeps the timestamps apart where the order of partitions matters.
      this.#lastMs = Math.max(Date.now(), this.#lastMs + 1)
      const partition = crc32(record.key ?? '') % this.partitionCount
      return this.#producer.send({ topic: this.name, partition, timestamp: this.#lastMs, ...record })
    })
    await Promise.all(deliveries)
  }

  /**
   * The records from an offset on, as a worker gives them to a sink from one partition. `settings` are further ones of
   * its converter.
   */
  async read(from: number, settings?: Settings): Promise<SinkRecord[]> {
    const converter = settings === undefined ? this.converter : this.#createConverter(settings)
    const records: SinkRecord[] = []
    for (let offset = from; offset < this.records.length; offset++) {
      const key = await converter.toConnect(this.records[offset].key, this.name)
      const { schema: valueSchema, value } = await converter.toConnect(this.records[offset].value, this.name)
      const place = { topic: this.name, partition: 0, offset, timestamp: offset }
      const headers = (this.records[offset].headers ?? []).map(({ key, value }) => ({ name: key, schema: null, value }))
      records.push({ ...place, headers, keySchema: key.schema, key: key.value, valueSchema, value })
    }
    return records
  }
}
