// Debezium's records for the table in test/release/fixtures/cfa1ccb3, which that release has written from `EARLIER`.
import type { ConnectObject, GivenRecord, Schema } from '@odradek/connect'

const debezium = (type: Schema['type'], name: string): Schema => ({ type, name: `io.debezium.${name}`, optional: true })
const DIGITS: Schema['fields'] = [
  { name: 'scale', schema: { type: 'INT32' } },
  { name: 'value', schema: { type: 'BYTES' } }
]

const COLUMNS: Record<string, Schema> = {
  id: { type: 'INT32' },
  opens: debezium('INT64', 'time.MicroTime'),
  price: { ...debezium('STRUCT', 'data.VariableScaleDecimal'), fields: DIGITS },
  token: debezium('STRING', 'data.Uuid'),
  at: debezium('STRING', 'time.ZonedTimestamp'),
  body: { type: 'STRING', optional: true }
}

export const TOKEN = '079c3e09-677c-4bbd-a479-3f349cb785e7'

export function change(id: number, body: string | null, columns: Record<string, Schema> = {}): GivenRecord {
  const fields = Object.entries({ ...COLUMNS, ...columns }).map(([name, schema]) => ({ name, schema }))
  const row: ConnectObject = {
    id,
    opens: id,
    price: { scale: 1, value: Buffer.of(id) },
    token: TOKEN,
    at: '1970-01-01T00:00:01Z',
    body
  }
  const schema: Schema = { type: 'STRUCT', optional: true, fields }
  return {
    key: { id },
    valueSchema: { type: 'STRUCT', fields: ['before', 'after'].map((name) => ({ name, schema })) },
    value: body === null ? { op: 'd', source: {}, before: row } : { op: 'u', source: {}, after: row }
  }
}

/** Each list is one commit. */
export const EARLIER = [
  [change(1, 'long'), change(2, 'b'), change(3, 'c')],
  [change(2, 'updated'), change(3, null)]
]
export const SETTINGS = { 'iceberg.tables.upsert-mode-enabled': 'true', 'iceberg.tables.evolve-schema-enabled': 'true' }
