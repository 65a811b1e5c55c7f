// Builds the attributes and data of the CloudEvent for a change event.

import {
  adjustName,
  type ConnectObject,
  type ConnectValue,
  DataError,
  type Field,
  findField,
  isObject,
  JsonConverter,
  objectFromEntries,
  ownField,
  type RawHeader,
  type Schema,
  type SchemaAndValue
} from '@odradek/connect'
import type { CloudEventsSettings } from './settings.ts'

const TEXT: Schema = { type: 'STRING' }
const TRANSACTION_FIELDS = ['id', 'total_order', 'data_collection_order']
const headerConverter = new JsonConverter()

export interface Attribute extends Field {
  readonly value: ConnectValue
}

export interface CloudEvent {
  readonly schemaName: string
  readonly attributes: readonly Attribute[]
  readonly extensions: readonly Attribute[]
  readonly data: { readonly schema: Schema; readonly value: ConnectObject }
}

export const textAttribute = (name: string, value: ConnectValue): Attribute => ({ name, schema: TEXT, value })

export class CloudEvents {
  readonly #settings: CloudEventsSettings
  /** Converters cache schemas by identity. */
  readonly #dataSchemas = new WeakMap<Schema, Schema>()

  constructor(settings: CloudEventsSettings) {
    this.#settings = settings
  }

  /** Returns undefined for a record that is not a change event, such as a heartbeat. */
  create(schema: Schema, value: ConnectValue, headers: readonly RawHeader[]): CloudEvent | undefined {
    const { isInHeaders, hasIdHeader, hasTypeHeader, hasDataNameHeader, hasExtensions } = this.#settings
    const hasHeader = (name: string): boolean => headers.some(({ key }) => key === name)
    if (isInHeaders ? !(hasHeader('source') && hasHeader('op')) : !schema.name?.endsWith('.Envelope')) return undefined
    if (schema.type !== 'STRUCT' || !isObject(value)) throw new DataError('The data of a CloudEvent must be a struct')
    const header = (name: string): SchemaAndValue => {
      const found = headers.findLast(({ key }) => key === name)
      if (found === undefined && name !== 'transaction') throw new DataError(`The record has no header ${name}`)
      return headerConverter.toConnect(found?.value ?? null)
    }
    const part = (name: string): SchemaAndValue =>
      isInHeaders ? header(name) : { schema: findField(schema, name)?.schema ?? null, value: ownField(value, name) }
    const { schema: sourceSchema, value: source } = part('source')
    if (sourceSchema === null || !isObject(source) || source.connector !== 'postgresql')
      throw new DataError('A CloudEvent needs the source of a change in PostgreSQL, with its schema')
    const { name, lsn, txId, sequence = null, db } = source
    const dataName = hasDataNameHeader ? header('dataSchemaName').value : 'io.debezium.connector.postgresql.Data'
    const schemaName = this.#settings.schemaName ?? `${name}.${db}.CloudEvents.Envelope`
    return {
      schemaName: adjustName(schemaName, this.#settings.nameAdjustment, 'schema'),
      attributes: Object.entries({
        id: hasIdHeader ? header('id').value : `name:${name};lsn:${lsn};txId:${txId};sequence:${sequence}`,
        source: `/debezium/postgresql/${name}`,
        specversion: '1.0',
        type: hasTypeHeader ? header('type').value : 'io.debezium.connector.postgresql.DataChangeEvent',
        time: new Date(Number(source.ts_ms)).toISOString(),
        datacontenttype: `application/${this.#settings.dataFormat}`
      }).map((entry) => textAttribute(...entry)),
      extensions: hasExtensions ? extensions(part('op').value, sourceSchema, source, part('transaction').value) : [],
      data: { schema: this.#dataSchema(schema, String(dataName)), value }
    }
  }

  #dataSchema(schema: Schema, name: string): Schema {
    const known = this.#dataSchemas.get(schema)
    if (known?.name === name) return known
    const isData = ({ name }: Field): boolean => this.#settings.isInHeaders || name === 'before' || name === 'after'
    const made: Schema = { type: 'STRUCT', name, fields: schema.fields?.filter(isData) ?? [] }
    this.#dataSchemas.set(schema, made)
    return made
  }
}

/** CloudEvents integers have at most 32 bits, so INT64 values become strings. */
function extensions(op: ConnectValue, schema: Schema, source: ConnectObject, transaction: ConnectValue): Attribute[] {
  const extension = (name: string, { type, optional = false }: Schema, value: ConnectValue): Attribute => ({
    name: `iodebezium${name.replace(/[^A-Za-z\d]/g, '')}`,
    schema: { type: type === 'INT64' ? 'STRING' : type.startsWith('INT') ? 'INT32' : type, optional },
    value: type === 'INT64' && value !== null ? String(value) : value
  })
  return [
    extension('op', TEXT, op),
    ...(schema.fields ?? []).map(({ name, schema }) =>
      extension(name, schema, ownField(source, name) ?? schema.default ?? null)
    ),
    ...TRANSACTION_FIELDS.map((name) =>
      extension(
        `tx${name}`,
        { type: 'INT64', optional: true },
        isObject(transaction) ? ownField(transaction, name) : null
      )
    )
  ]
}

export function toStruct(name: string, attributes: readonly Attribute[]): { schema: Schema; value: ConnectObject } {
  return {
    schema: { type: 'STRUCT', name, fields: attributes.map(({ name, schema }) => ({ name, schema })) },
    value: objectFromEntries(attributes.map(({ name, value }) => [name, value]))
  }
}
