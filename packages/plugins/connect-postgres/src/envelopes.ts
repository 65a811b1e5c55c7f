// The records of one version of a table, in Debezium's envelope.

import {
  type ConnectHeader,
  type ConnectObject,
  type ConnectValue,
  columnsHeader,
  DataError,
  emptySnapshotHeader,
  encodeInitialValue,
  generationHeader,
  isObject,
  objectFromEntries,
  type Repeat,
  repeatHeader,
  requestedHeader,
  type Schema,
  type SourceRecord
} from '@odradek/connect'
import { type CatalogTable, type CatalogType, describeTypes } from './catalog.ts'
import { type ColumnField, columnField } from './columns/column-fields.ts'
import { NULL_MASK } from './columns/column-masks.ts'
import { recordKey } from './columns/record-key.ts'
import type { Relation, Tuple } from './pgoutput.ts'
import type { SnapshotRequest } from './position.ts'
import { field, type Origin, SOURCE_SCHEMAS, sourceValue, TRANSACTION } from './record-source.ts'
import type { Session, Source } from './session.ts'
import { SUPERSEDED_HEADER } from './sink/sink-placeholder.ts'
import type { TableState } from './tables/state.ts'
import { claimTopic } from './topics.ts'

export interface Change {
  readonly op: 'r' | 'c' | 'u' | 'd' | 't'
  readonly before?: Tuple | undefined
  readonly after?: Tuple | undefined
  /** For the halves of an update of the key: the row of the other half. */
  readonly otherRow?: Tuple | undefined
  /** The row has a placeholder because it no longer exists under this key. A later change deletes it. */
  readonly isSuperseded?: boolean
}

const SUPERSEDED: ConnectHeader = { name: SUPERSEDED_HEADER, schema: { type: 'STRING' }, value: 'true' }

/** For each column, the other qualified names whose exclusions and masks apply to it. */
type Aliases = readonly (readonly string[])[]

export class Envelopes {
  readonly relation: Relation
  /** The indexes of the columns of keys and of values. */
  readonly keyColumns: readonly number[]
  readonly valueColumns: readonly number[]
  readonly #source: Source
  readonly #fields: Record<number, ColumnField> = {}
  readonly #topic: string
  readonly #keySchema: Schema
  readonly #valueSchema: Schema
  /** A hidden column that the key would reveal, although `message.key.columns` does not ask for it. */
  readonly #revealed: number | undefined
  #headers: readonly ConnectHeader[]
  #state: TableState | undefined
  #repeat: ConnectHeader | undefined

  static async create(
    session: Session,
    relation: Relation,
    table: CatalogTable | undefined,
    aliases: Aliases
  ): Promise<Envelopes> {
    const types = await describeTypes(session, relation.columns)
    return new Envelopes(session, relation, { table, aliases, types })
  }

  constructor(
    source: Source,
    relation: Relation,
    catalog: { table: CatalogTable | undefined; types: readonly CatalogType[]; aliases: Aliases }
  ) {
    const { schema, name, columns } = relation
    const { settings } = source
    const { format, schemaName } = settings
    this.relation = relation
    this.#source = source
    this.#headers = source.headers
    for (const [i, column] of columns.entries()) {
      const found = columnField(source, relation, column, catalog, catalog.aliases[i])
      if (found !== undefined) this.#fields[i] = found
    }
    this.#topic = claimTopic(source, relation)
    this.keyColumns = recordKey(relation, catalog.table, settings)
    this.valueColumns = [...columns.keys()].filter(
      (i) =>
        i in this.#fields && [`${schema}.${name}.${columns[i].name}`, ...catalog.aliases[i]].every(settings.hasColumn)
    )
    this.#revealed = this.keyColumns.find(
      (i) =>
        this.#isHidden(i) && !settings.customKeys.some(({ matches }) => matches(`${schema}.${name}.${columns[i].name}`))
    )
    for (const i of this.keyColumns) {
      if (!(i in this.#fields)) {
        throw new Error(
          `the key needs the ${this.#columnName(i)}, whose type is not supported: set include.unknown.datatypes=true`
        )
      }
    }
    const struct = (kind: 'Key' | 'Value', indexes: readonly number[]): Schema => {
      const fields = indexes.map((i) => this.#fields[i])
      if (new Set(fields.map((one) => one.name)).size < fields.length)
        throw new Error(`field.name.adjustment.mode gives two columns of ${schema}.${name} one name: use avro_unicode`)
      return {
        type: 'STRUCT',
        name: schemaName(`${this.#topic}.${kind}`),
        optional: kind === 'Value',
        fields: fields.map((one) => ({ name: one.name, schema: kind === 'Key' ? one.keySchema : one.schema }))
      }
    }
    this.#keySchema = struct('Key', this.keyColumns)
    const row = struct('Value', this.valueColumns)
    const fields = [
      ...['before', 'after'].map((name) => ({ name, schema: row })),
      { name: 'source', schema: SOURCE_SCHEMAS[format] },
      ...(format === 'debezium' || settings.hasTransactions ? [TRANSACTION] : []),
      field('op', 'STRING'),
      ...(format === 'debezium' ? ['ts_ms', 'ts_us', 'ts_ns'] : ['ts_ms']).map((name) => field(name, 'INT64', true))
    ]
    const version = format === 'debezium' ? 2 : 1
    this.#valueSchema = { type: 'STRUCT', name: schemaName(`${this.#topic}.Envelope`), version, fields }
  }

  get headers(): readonly ConnectHeader[] {
    return this.#repeat === undefined ? this.#headers : [...this.#headers, this.#repeat]
  }

  /** The truncate that opens a snapshot, or completes an empty one. */
  toTruncate(request: SnapshotRequest | undefined, origin: Origin): SourceRecord[] {
    const records = this.toRecords({ op: 't' }, origin)
    if (request?.reload !== 'manual') return records
    return records.map((record) => ({ ...record, headers: [...(record.headers ?? []), requestedHeader()] }))
  }

  /** Says whether later records only repeat published rows. */
  setRepeat(repeat: Repeat | undefined): void {
    this.#repeat = repeat && repeatHeader(repeat)
  }

  /** Gives later records the generation and the column numbers of this state. */
  setState(state: TableState | undefined): void {
    if (state === this.#state) return
    this.#state = state
    this.#headers = [
      ...this.#source.headers,
      ...(state?.generation ? [generationHeader(state.generation)] : []),
      ...(state?.generation?.hasEmptySnapshot ? [emptySnapshotHeader()] : []),
      ...(state?.describesColumns ? [this.#describeColumns(state)] : []),
      ...(state?.isRequested && state.generation?.isComplete === false ? [requestedHeader()] : [])
    ]
  }

  #describeColumns({ shape, version }: TableState): ConnectHeader {
    const columns = this.valueColumns.flatMap((i) => {
      const column = shape.columns.find(({ name }) => name === this.relation.columns[i].name)
      if (column === undefined) return []

      const { name, schema, mask } = this.#fields[i]
      const value = mask === NULL_MASK ? null : this.#value(i, column.initial ?? null, this.#source.settings.isStrict)
      return {
        number: column.number,
        name,
        initial: encodeInitialValue({ schema, value: mask ? mask.apply(value) : value })
      }
    })
    return columnsHeader({ version, tableId: shape.id, columns })
  }

  canHoldPlaceholder(column: number): boolean {
    return this.#placeholder(column) !== undefined
  }

  toRecords({ op, before, after, otherRow, isSuperseded }: Change, origin: Origin): SourceRecord[] {
    const { settings, partition, world } = this.#source
    const { relation } = this
    const isDebezium = settings.format === 'debezium'
    const key = this.#key(after ?? before)
    const nowMs = world.clock.now()
    const value: Record<string, ConnectValue> = {
      before: this.#row(before, false),
      after: this.#row(after, true),
      source: sourceValue(this.#source, relation, origin, op === 'r'),
      op,
      ts_ms: nowMs
    }
    if (isDebezium || settings.hasTransactions)
      value.transaction = origin.transaction?.count(`${relation.schema}.${relation.name}`, origin.lsn) ?? null
    if (isDebezium) {
      value.ts_us = nowMs * 1000
      value.ts_ns = BigInt(nowMs) * 1_000_000n
    }
    const headers = isDebezium && otherRow !== undefined ? this.#keyChangeHeaders(op, otherRow) : this.headers
    const record = {
      topic: this.#topic,
      hasJavaText: isDebezium,
      keySchema: key === null ? null : this.#keySchema,
      key,
      valueSchema: this.#valueSchema,
      value,
      headers: isSuperseded ? [...headers, SUPERSEDED] : headers,
      partition,
      offset: origin.offset
    }
    return op === 'd' && settings.hasTombstones && (key !== null || isDebezium)
      ? [record, { ...record, valueSchema: null, value: null }]
      : [record]
  }

  #keyChangeHeaders(op: Change['op'], otherRow: Tuple): ConnectHeader[] {
    const name = op === 'd' ? '__debezium.newkey' : '__debezium.oldkey'
    return [{ name, schema: this.#keySchema, value: this.#key(otherRow) }, ...this.#headers]
  }

  #key(row: Tuple | undefined): ConnectObject | null {
    if (row === undefined || this.keyColumns.length === 0) return null
    // The constructor does not throw this, because the log also describes partitions that get no records.
    if (this.#revealed !== undefined) throw this.#hiddenKeyError(this.#revealed)
    // A made-up zero in a key would delete another row downstream.
    const missing = this.keyColumns.find(
      (i) => row[i] === undefined || (row[i] === null && !this.#fields[i].keySchema.optional)
    )
    if (missing === undefined)
      return objectFromEntries(this.keyColumns.map((i) => [this.#fields[i].name, this.#value(i, row[i], true)]))
    this.#source.warn(`a record has no key, since it lacks the ${this.#columnName(missing)}: see REPLICA IDENTITY FULL`)
    return null
  }

  /** A truncation that is as long as the column has no parameters. */
  #isHidden(column: number): boolean {
    return !this.valueColumns.includes(column) || Object.keys(this.#fields[column].mask?.parameters ?? {}).length > 0
  }

  #hiddenKeyError(column: number): Error {
    const { schema, name, columns } = this.relation
    const toPattern = (text: string): string => text.replace(/[^\p{L}\p{N}_]/gu, '.')
    const key = `${toPattern(schema)}.${toPattern(name)}:${this.keyColumns.map((i) => toPattern(columns[i].name))}`
    return new Error(
      `the ${this.#columnName(column)} is excluded, masked or truncated, but the record key would publish it. Choose other key columns with message.key.columns, or keep and publish this key with message.key.columns=${key}`
    )
  }

  #row(row: Tuple | undefined, isWhole: boolean): ConnectObject | null {
    if (row === undefined) return null
    return objectFromEntries(
      this.valueColumns.map((i) => {
        const { name, absent, mask } = this.#fields[i]
        if (mask === NULL_MASK) return [name, null]
        if (isWhole && row[i] === null && absent !== null)
          this.#source.warn(
            `${this.#columnName(i)} is NOT NULL now, so an older null is written as its default or as zero`
          )
        const value = this.#value(i, row[i], this.#source.settings.isStrict) ?? absent
        // A hashed or truncated placeholder would overwrite the value downstream.
        return [name, mask === undefined || row[i] === undefined ? value : mask.apply(value)]
      })
    )
  }

  #columnName(column: number): string {
    const { schema, name, columns } = this.relation
    return `column ${schema}.${name}.${columns[column].name}`
  }

  #placeholder(column: number): ConnectValue | undefined {
    const { schema, placeholder } = this.#fields[column].mapping
    const text = this.#source.settings.placeholder
    if (schema.type === 'STRING') return text
    return schema.type === 'BYTES' && schema.name === undefined ? Buffer.from(text) : placeholder?.(text)
  }

  #value(column: number, text: Tuple[number], isStrict: boolean): ConnectValue {
    if (text === null) return null
    const { warn } = this.#source
    if (text === undefined) {
      const placeholder = this.#placeholder(column)
      if (placeholder !== undefined) return placeholder
      warn(
        `${this.#columnName(column)}: a record lacks a large value whose row is gone; REPLICA IDENTITY FULL would deliver it`
      )
      return null
    }
    try {
      return this.#fields[column].mapping.parse(text)
    } catch (error) {
      if (!(error instanceof DataError)) throw error
      // The message may quote the value.
      const reason = this.#isHidden(column) ? 'its schema cannot hold a value, which is hidden' : error.message
      const message = `${this.#columnName(column)}: ${reason}`
      // A required field would get a zero that looks like data.
      if (isStrict || !this.#fields[column].schema.optional) throw new DataError(message)
      warn(`${message}; the record has null instead`)
      return null
    }
  }
}

/**
 * Debezium's format flags the first and last records of a snapshot and of each table. Call before the record is sent.
 */
export function markSnapshot({ settings }: Source, record: SourceRecord | undefined, mark: string): void {
  const source = record !== undefined && isObject(record.value) ? record.value.source : null
  if (settings.format === 'debezium' && isObject(source) && (source.snapshot !== 'first' || mark === 'last'))
    Object.assign(source, { snapshot: mark }, mark === 'incremental' && { lsn: null })
}
