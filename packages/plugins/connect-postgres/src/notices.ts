// The records other than row changes: heartbeats, transaction boundaries, and logical messages.

import type { ConnectHeader, ConnectObject, Field, Schema, SourceRecord } from '@odradek/connect'
import { formatUuid } from '@odradek/connectors/shared'
import { stringsInHashOrder } from '@odradek/java'
import type { World } from '@odradek/world'
import { builtInMapping } from './columns/source-types.ts'
import type { Begin, LogicalMessage } from './pgoutput.ts'
import { field, type Origin, SOURCE_SCHEMAS, sourceValue, TRANSACTION } from './record-source.ts'
import type { Source } from './session.ts'
import type { SourceSettings } from './source-settings.ts'

const struct = (name: string, ...fields: Field[]): Schema => ({
  type: 'STRUCT',
  name: `io.debezium.connector.${name}`,
  version: 1,
  fields
})

const HEARTBEAT_KEY = struct('common.ServerNameKey', field('serverName', 'STRING'))
const HEARTBEAT = struct('common.Heartbeat', field('ts_ms', 'INT64'))
const COLLECTION: Schema = {
  type: 'STRUCT',
  optional: true,
  name: 'event.collection',
  version: 1,
  fields: [field('data_collection', 'STRING'), field('event_count', 'INT64')]
}
const BOUND_KEY = struct('common.TransactionMetadataKey', field('id', 'STRING'))
const BOUND = struct(
  'common.TransactionMetadataValue',
  field('status', 'STRING'),
  field('id', 'STRING'),
  field('event_count', 'INT64', true),
  { name: 'data_collections', schema: { type: 'ARRAY', optional: true, values: COLLECTION } },
  field('ts_ms', 'INT64')
)
const MESSAGE_KEY = struct('postgresql.MessageKey', field('prefix', 'STRING', true))
const [BYTES_MESSAGE, TEXT_MESSAGE] = (['BYTES', 'STRING'] as const).map((type) =>
  struct(
    'postgresql.MessageValue',
    field('op', 'STRING'),
    field('ts_ms', 'INT64', true),
    { name: 'source', schema: SOURCE_SCHEMAS.debezium },
    TRANSACTION,
    {
      name: 'message',
      schema: struct('postgresql.Message', field('prefix', 'STRING', true), field('content', type, true))
    }
  )
)

export function contextHeaders(settings: SourceSettings, world: World): ConnectHeader[] {
  if (!settings.hasContextHeaders) return []
  const runId = formatUuid(world.random.bytes(16))
  const values = { connectorLogicalName: settings.prefix, taskId: '0', connectorName: 'postgresql', runId }
  return Object.entries(values).map(([name, value]) => ({
    name: `__debezium.context.${name}`,
    schema: { type: 'STRING' },
    value
  }))
}

export function heartbeatRecord({ settings, partition, world }: Source, offset: ConnectObject): SourceRecord {
  return {
    topic: settings.heartbeatTopic,
    hasJavaText: true,
    keySchema: HEARTBEAT_KEY,
    key: { serverName: settings.prefix },
    valueSchema: HEARTBEAT,
    value: { ts_ms: world.clock.now() },
    partition,
    offset
  }
}

/** None for a prefix that is not captured. */
export function messageRecord(source: Source, { prefix, content }: LogicalMessage, origin: Origin): SourceRecord[] {
  const { settings, partition, world } = source
  if (!settings.hasMessage(prefix)) return []
  const { schema, parse } = builtInMapping('bytea', -1, settings.modes)
  const value = {
    op: 'm',
    ts_ms: world.clock.now(),
    source: sourceValue(source, { schema: '', name: '' }, origin, false),
    transaction: origin.transaction?.count('LOGICAL_DECODING_MESSAGE', origin.lsn) ?? null,
    message: { prefix, content: parse(`\\x${content.toString('hex')}`) }
  }
  const valueSchema = schema.type === 'BYTES' ? BYTES_MESSAGE : TEXT_MESSAGE
  const topic = `${settings.prefix}.message`
  return [
    {
      topic,
      hasJavaText: true,
      keySchema: MESSAGE_KEY,
      key: { prefix },
      valueSchema,
      value,
      partition,
      offset: origin.offset
    }
  ]
}

/** Counts the records of one transaction, and makes its BEGIN and END. */
export class TransactionRecords {
  readonly #source: Source
  readonly #begin: Begin
  readonly #counts = new Map<string, number>()
  #total = 0
  #hasBegun = false

  constructor(source: Source, begin: Begin) {
    this.#source = source
    this.#begin = begin
  }

  /** BEGIN travels with the first change, because no offset lies between them. */
  begin({ offset }: Origin): SourceRecord[] {
    if (this.#hasBegun) return []
    this.#hasBegun = true
    return [this.#record(this.#begin.lsn, { status: 'BEGIN', event_count: null, data_collections: null }, offset)]
  }

  count(table: string, lsn: bigint): ConnectObject {
    const order = (this.#counts.get(table) ?? 0) + 1
    this.#counts.set(table, order)
    return { id: `${this.#begin.id}:${lsn}`, total_order: ++this.#total, data_collection_order: order }
  }

  end(origin: Origin): SourceRecord[] {
    const data_collections = stringsInHashOrder([...this.#counts.keys()]).map((table) => ({
      data_collection: table,
      event_count: this.#counts.get(table) ?? 0
    }))
    const value = { status: 'END', event_count: this.#total, data_collections }
    return [...this.begin(origin), this.#record(origin.lsn, value, origin.offset)]
  }

  #record(lsn: bigint, fields: ConnectObject, offset: ConnectObject): SourceRecord {
    const { settings, partition } = this.#source
    const id = `${this.#begin.id}:${lsn}`
    const value = { ...fields, id, ts_ms: Math.floor(this.#begin.timeUs / 1000) }
    return {
      topic: settings.transactionTopic,
      hasJavaText: settings.format === 'debezium',
      keySchema: BOUND_KEY,
      key: { id },
      valueSchema: BOUND,
      value,
      partition,
      offset
    }
  }
}
