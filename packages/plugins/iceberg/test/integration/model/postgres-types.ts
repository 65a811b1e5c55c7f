// Column types with their edge-case values, and a query that reads a table in the normal form of meaning.ts.
import type { TestDatabase } from '../../../../../../test/support/postgres/server.ts'
import type { Row } from './meaning.ts'

interface ColumnType {
  /** Expressions of SQL. */
  readonly values: readonly string[]
  /** The types that ALTER TYPE gives such a column, each with the expression for the old value `@`. */
  readonly changes?: Readonly<Record<string, string>>
}

const quoted = (...texts: string[]): string[] => texts.map((text) => `'${text}'`)
/**
 * PostgreSQL cannot compress it, so it is stored out of line, and the log omits it from an update of another column.
 */
const large = (salt: number): string =>
  `(SELECT string_agg(md5((i + ${salt})::text), '') FROM generate_series(1, 300) i)`
const INSTANTS = quoted(
  '2024-02-29 10:00:00.123456',
  '1969-12-31 23:59:59.999999',
  '2024-01-02',
  'infinity',
  '-infinity'
)

export const COLUMN_TYPES: Readonly<Record<string, ColumnType>> = {
  boolean: { values: ['true', 'false'], changes: { integer: '@::int', text: '@' } },
  smallint: { values: ['0', '-32768', '7'], changes: { integer: '@', bigint: '@' } },
  integer: {
    values: ['0', '1067', '20240102', '2147483647', '-2147483648'],
    changes: { bigint: '@', text: '@', numeric: '@', 'double precision': '@', boolean: '@ <> 0', 'numeric(16,4)': '@' }
  },
  bigint: {
    values: ['1', '9007199254740993', '9223372036854775807', '-9223372036854775808'],
    changes: { text: '@', numeric: '@', timestamp: "'2024-01-02'" }
  },
  real: { values: quoted('0.1', '1.5', 'NaN', '-Infinity', '16777216'), changes: { 'double precision': '@' } },
  'double precision': {
    values: quoted('0.1', '12345678.9', '1e300', '5e-324', 'NaN', 'Infinity', '3'),
    changes: { text: '@', 'numeric(10,2)': '1.25' }
  },
  'numeric(10,2)': {
    values: ['0', '9.90', '-99999999.99'],
    changes: { 'numeric(16,4)': '@', numeric: '@', 'double precision': '@', bigint: '@' }
  },
  'numeric(16,4)': { values: ['2.5555', '-0.0001', '123456789012.1234'], changes: { numeric: '@', text: '@' } },
  numeric: {
    values: ['0', '2.5', '100', '-0.000000000000000001', '12345678901234567890.5', '1e-30'],
    changes: { text: '@' }
  },
  text: {
    values: [
      ...quoted('', '01067', '12E3', 'paid', 'true', 'today', 'Žluť 🧵', '\\x41', '{"a": 1}'),
      large(1),
      large(2)
    ],
    changes: {
      integer: 'length(@)',
      date: "'2024-01-02'",
      numeric: '2.5',
      bytea: "convert_to(@, 'UTF8')",
      jsonb: 'to_jsonb(@)'
    }
  },
  'varchar(20)': { values: quoted('a', ' 7 ', '+4930123'), changes: { text: '@' } },
  bytea: { values: [...quoted('', 'paid', '\\x00ff'), `${large(3)}::bytea`], changes: { text: "encode(@, 'hex')" } },
  uuid: { values: quoted('123e4567-e89b-12d3-a456-426614174000'), changes: { text: '@' } },
  jsonb: {
    values: [...quoted('{"a": [1, 2.50, null]}', '"01067"', 'null', '12345678901234567890'), `to_jsonb(${large(4)})`],
    changes: { text: '@' }
  },
  json: { values: quoted('{"b":1,  "a":{}}', '[]'), changes: { jsonb: '@' } },
  date: {
    values: quoted('2024-02-29', '1969-12-31', '0001-01-01', '9999-12-30', 'infinity', '-infinity'),
    changes: { timestamp: '@', text: '@' }
  },
  'time(0)': { values: quoted('10:00', '00:00', '23:59:59'), changes: { time: '@' } },
  time: { values: quoted('10:00', '23:59:59.999999'), changes: { text: '@' } },
  'timestamp(3)': { values: INSTANTS, changes: { timestamp: '@' } },
  timestamp: { values: INSTANTS, changes: { timestamptz: '@', date: '@', text: '@' } },
  timestamptz: { values: [...INSTANTS, "'2024-06-01 12:00+05:30'"], changes: { timestamp: '@' } },
  inet: { values: quoted('192.0.2.1', '2001:db8::/32') },
  'integer[]': { values: quoted('{}', '{1,NULL,3}'), changes: { 'bigint[]': '@', 'text[]': '@' } },
  'bigint[]': { values: quoted('{9007199254740993}') },
  'text[]': { values: quoted('{}', '{01067,NULL,"NULL","a\\"b",""}') },
  'double precision[]': { values: quoted('{NaN,0.1}') },
  'date[]': { values: quoted('{2024-02-29,NULL}') }
}

function meaningOf(value: string, type: string): string {
  if (type.endsWith('[]')) {
    const items = `SELECT ${meaningOf('item', type.slice(0, -2))} FROM unnest(${value}) item`
    return `CASE WHEN ${value} IS NOT NULL THEN ARRAY(${items}) END`
  }

  const count = (finite: string): string =>
    `CASE WHEN isfinite(${value}) THEN (${finite})::text ELSE ${value}::text END`
  const microseconds = `(extract(epoch FROM ${value}) * 1000000)::int8`
  if (type === 'date') return `'date ' || ${count(`${value} - '1970-01-01'`)}`
  if (type.startsWith('timestamp')) return `'timestamp ' || ${count(microseconds)}`
  if (type.startsWith('time')) return `'time ' || ${microseconds}`
  if (type === 'real') return `'number ' || ${value}::float8`
  if (/int$|^integer|^numeric|^double/.test(type)) return `'number ' || ${value}`
  if (type === 'bytea') return `'bytes ' || encode(${value}, 'hex')`
  if (type === 'boolean' || type.startsWith('json')) return `'${type.replace('jsonb', 'json')} ' || ${value}::text`
  return `'text ' || ${type === 'inet' ? `abbrev(${value})` : `${value}::text`}`
}

export async function readTable(database: TestDatabase, table: string): Promise<Row[]> {
  const columns = await database.sql(
    `SELECT quote_ident(attname), format_type(atttypid, NULL) FROM pg_attribute
     WHERE attrelid = to_regclass('${table}') AND attnum > 0 AND NOT attisdropped`
  )
  if (columns.length === 0) return []

  const meanings = columns
    .map((column) => column.split('|'))
    .map(([name, type]) => `${meaningOf(`t.${name}`, type)} AS ${name}`)
  const rows = await database.sql(`SELECT to_json(found) FROM (SELECT ${meanings.join()} FROM ${table} t) found`)
  return rows.map((row) => JSON.parse(row))
}
