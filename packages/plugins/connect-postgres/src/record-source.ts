// The `source` field of records, which gives the position of a change in the database.

import { type ConnectObject, type Field, integer, type Schema, type SchemaType } from '@odradek/connect'
import type { Source } from './session.ts'
import type { Format } from './source-settings.ts'

/** The position of a change in the database, and the offset of its records. */
export interface Origin {
  readonly lsn: bigint
  readonly timeUs: number
  readonly transactionId: number | null
  readonly offset: ConnectObject
  readonly lastCommitLsn?: bigint | undefined
  /** The server from which a subscription has brought the change. */
  readonly replicationOrigin?: { readonly name: string; readonly lsn: bigint } | undefined
  /** Counts a record of a table, and returns its `transaction` field. */
  readonly transaction?: { count(table: string, lsn: bigint): ConnectObject } | undefined
}

export const field = (name: string, type: SchemaType, optional = false): Field => ({ name, schema: { type, optional } })

const SNAPSHOT: Schema = {
  type: 'STRING',
  optional: true,
  name: 'io.debezium.data.Enum',
  version: 1,
  parameters: { allowed: 'true,first,first_in_data_collection,last_in_data_collection,last,false,incremental' },
  default: 'false'
}
const NAME = 'io.debezium.connector.postgresql.Source'
const texts = (...names: string[]): Field[] => names.map((name) => field(name, 'STRING'))
const numbers = (...names: string[]): Field[] => names.map((name) => field(name, 'INT64', name !== 'ts_ms'))

export const SOURCE_SCHEMAS: Readonly<Record<Format, Schema>> = {
  odradek: {
    type: 'STRUCT',
    name: NAME,
    fields: [
      ...texts('version', 'connector', 'name', 'snapshot', 'db', 'schema', 'table'),
      ...numbers('ts_ms', 'ts_us', 'txId', 'lsn')
    ]
  },
  debezium: {
    type: 'STRUCT',
    name: NAME,
    version: 1,
    fields: [
      ...texts('version', 'connector', 'name'),
      ...numbers('ts_ms'),
      { name: 'snapshot', schema: SNAPSHOT },
      ...texts('db'),
      field('sequence', 'STRING', true),
      ...numbers('ts_us', 'ts_ns'),
      ...texts('schema', 'table'),
      ...numbers('txId', 'lsn', 'xmin'),
      field('origin', 'STRING', true),
      ...numbers('origin_lsn')
    ]
  }
}

export const TRANSACTION: Field = {
  name: 'transaction',
  schema: {
    type: 'STRUCT',
    optional: true,
    name: 'event.block',
    version: 1,
    fields: [field('id', 'STRING'), field('total_order', 'INT64'), field('data_collection_order', 'INT64')]
  }
}

export function sourceValue(
  { settings, version }: Pick<Source, 'settings' | 'version'>,
  table: { readonly schema: string; readonly name: string },
  origin: Origin,
  isSnapshot: boolean
): ConnectObject {
  const { lsn, timeUs, lastCommitLsn, replicationOrigin } = origin
  const source: Record<string, ConnectObject[string]> = {
    version,
    connector: 'postgresql',
    name: settings.prefix,
    snapshot: String(isSnapshot),
    db: settings.address.database,
    schema: table.schema,
    table: table.name,
    ts_ms: Math.floor(timeUs / 1000),
    ts_us: timeUs,
    txId: origin.transactionId,
    lsn: integer(lsn)
  }
  if (settings.format === 'odradek') return source
  source.sequence = `[${lastCommitLsn === undefined ? null : `"${lastCommitLsn}"`},"${lsn}"]`
  source.ts_ns = BigInt(timeUs) * 1000n
  source.xmin = null
  source.origin = replicationOrigin?.name ?? null
  source.origin_lsn = replicationOrigin === undefined ? null : integer(replicationOrigin.lsn)
  return source
}
