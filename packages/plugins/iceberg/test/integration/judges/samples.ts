// The records that both sinks get, as envelopes of the JsonConverter. The field `to` routes each one to its tables.
import { Decimal } from '@odradek/connect'

type Columns = Record<string, [schema: object, values: readonly unknown[]]>

const type = (type: string, more: object = {}) => ({ type, optional: true, ...more })
const logical = (of: string, name: string, more: object = {}) =>
  type(of, { name: `org.apache.kafka.connect.data.${name}`, version: 1, ...more })
const struct = (fields: Record<string, object>) =>
  type('struct', { fields: Object.entries(fields).map(([field, schema]) => ({ field, ...schema })) })
const decimal = (unscaled: bigint) => new Decimal(unscaled, 0).toBytes().toString('base64')
/** A number with exactly these digits. */
const raw = (JSON as unknown as { rawJSON(text: string): unknown }).rawJSON

/** Each column repeats its values. */
function typed(to: string, ids: readonly number[], columns: Columns): string[] {
  const all = Object.entries<Columns[string]>({ to: [type('string'), [to]], id: [{ type: 'int32' }, ids], ...columns })
  const schema = struct(Object.fromEntries(all.map(([name, [schema]]) => [name, schema])))
  const payload = (at: number) =>
    Object.fromEntries(all.map(([name, [, values]]) => [name, values[at % values.length]]))
  return ids.map((_, at) => JSON.stringify({ schema, payload: payload(at) }))
}

export const untyped = (payload: object): string => JSON.stringify({ schema: null, payload })
export const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at)

const PRIMITIVES: Columns = {
  paid: [type('boolean'), [true, false, true, null]],
  small: [type('int16'), [-32768, 0, 7, null]],
  large: [type('int64'), [raw('-9223372036854775000'), 2 ** 32, raw('9223372036854775807'), null]],
  ratio: [type('float'), [-1.5, 0.1, 3e38, null]],
  weight: [type('double'), [-1e300, 0, 0.1, null]],
  text: [type('string'), ['', '\uffee/a=b', '🧵 is longer than a bound', null]],
  data: [type('bytes'), ['AA==', 'fwE=', Buffer.alloc(20, 254).toString('base64'), null]],
  price: [
    logical('bytes', 'Decimal', { parameters: { scale: '2' } }),
    [...[-129n, 128n, 10n ** 38n - 1n].map(decimal), null]
  ],
  born: [logical('int32', 'Date'), [-1, 0, 19_782, null]],
  at: [logical('int64', 'Timestamp'), [-1, 1_709_251_199_999, 253_402_300_799_999, null]]
}

const point = struct({ x: { type: 'int32' }, label: type('string') })
const OTHERS: Columns = {
  'odd name.1': [type('int8', { default: 3 }), [1, null]],
  point: [point, [{ x: 1, label: 'a' }, { x: -1 }, null]],
  points: [type('array', { items: point }), [[{ x: 1 }, null, { x: 2, label: 'b' }], [], null]],
  tags: [
    type('map', { keys: { type: 'string' }, values: type('array', { items: { type: 'double' } }) }),
    [{ a: [0.5, 1], b: [], c: null }, {}, null]
  ],
  names: [type('map', { keys: { type: 'int32' }, values: { type: 'string' } }), [[[1, 'one']], null]]
}

/** The columns of a table that exists before the sinks start, with the JSON for each. */
const GIVEN: [name: string, type: string, values: unknown[]][] = [
  ['id', 'long', [0, '1', 2]],
  ['token', 'uuid', ['079c3e09-677c-4bbd-a479-3f349cb785e7', '179c3e09-677c-4bbd-a479-3f349cb785e7']],
  ['code', 'fixed[2]', ['AAE=', '//8=']],
  ['cents', 'decimal(9, 2)', [-0.5, '1234567.89', 3]],
  ['total', 'decimal(18, 4)', ['-99999999999999.9999', 1.25]],
  ['wide', 'decimal(20, 0)', ['-99999999999999999999', 1]],
  ['born', 'date', ['1969-12-31', 5]],
  ['local', 'timestamp', ['2024-02-29 23:59:59.999999', '2024-03-01T01:00:00+02:00', -1]],
  ['at', 'timestamptz', ['2024-02-29T23:59:59.000001-08:00', '2024-03-01T00:00:00', 1500]],
  ['weight', 'double', ['NaN', '-Infinity', 1]],
  ['paid', 'boolean', ['TRUE', false]],
  ['text', 'string', [{ a: [1, null] }, raw('10.0'), true]]
]

export const GIVEN_SCHEMA = {
  type: 'struct',
  fields: GIVEN.map(([name, type], at) => ({ id: at + 1, name, type, required: false }))
}

const each = (transform: string, columns: string) => columns.replace(/\w+/g, `${transform}($&, 3)`)

export const TABLES: Record<string, { route: string; partitionBy?: string }> = {
  types: { route: 'types' },
  identity: { route: 'flat', partitionBy: Object.keys(PRIMITIVES).join() },
  buckets: {
    route: 'flat',
    partitionBy: `${each('bucket', 'small,large,text,data,price,born,at')},year(born),hour(at)`
  },
  truncated: { route: 'flat', partitionBy: `${each('truncate', 'small,large,text,data,price')},month(born),day(at)` },
  times: { route: 'times', partitionBy: 'opens,point.x' },
  evolved: { route: 'evolved', partitionBy: 'bucket(count, 2)' },
  json: { route: 'json' },
  given: { route: 'given' }
}

export const RECORDS: readonly string[] = [
  ...typed('types', range(20), { ...PRIMITIVES, ...OTHERS }),
  ...typed('flat', range(4), PRIMITIVES),
  // Spark refuses every table with a time column.
  ...typed('times', range(3), { opens: [logical('int32', 'Time'), [0, 86_399_999, null]], point: [point, [{ x: 1 }]] }),
  ...typed('evolved', [0], {
    count: [{ type: 'int32' }, [-1]],
    ratio: [type('float'), [0.1]],
    point: [point, [{ x: 1 }]]
  }),
  ...typed('evolved', [1, 2], {
    count: [type('int64'), [2 ** 40, null]],
    ratio: [type('double'), [0.1]],
    point: [struct({ x: { type: 'int64' }, label: type('string'), inner: point }), [null]]
  }),
  untyped({ to: 'json', id: 0, weight: raw('10.0'), later: null, list: [], user: { name: 'a' } }),
  untyped({ to: 'json', id: 1, weight: 2, later: true, list: [{ a: 1 }], user: { age: 7 } }),
  ...range(3).map((at) =>
    untyped({ to: 'given', ...Object.fromEntries(GIVEN.map(([name, , values]) => [name, values[at]])) })
  )
]
