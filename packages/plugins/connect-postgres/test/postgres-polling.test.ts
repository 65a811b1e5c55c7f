import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConnectObject, Decimal, formatOffset, parseOffset, type SourceRecord } from '@odradek/connect'
import type { Text } from '../src/database.ts'
import { columnMapping } from '../src/polling/columns.ts'
import { Order } from '../src/polling/order.ts'
import { type Connection, Poller } from '../src/polling/poller.ts'
import { formatPosition, parsePosition } from '../src/polling/position.ts'
import { AIVEN_CLASS, readPollingSettings, taskConfigs } from '../src/polling/settings.ts'
import { chooseTables, queryInput } from '../src/polling/tables.ts'
import { toLocalUs, toOffsetUs } from '../src/polling/zone.ts'

type Given = Record<string, string>

const BASE = { 'connection.url': 'jdbc:postgresql://127.0.0.1/shop?user=u&password=hush', mode: 'bulk' }
const TIMES = { mode: 'timestamp', 'timestamp.column.name': 'at' }
const read = (given: Given = {}) => readPollingSettings({ ...BASE, ...given })
const micros = (iso: string): bigint => BigInt(Date.parse(iso)) * 1000n

test("offsets have Java's fields, with all microseconds and all 64 bits", () => {
  const text = '{"timestamp_nanos":123456000,"incrementing":9007199254740993,"timestamp":1700000000123}'
  const position = { id: 9007199254740993n, timeUs: 1700000000123456n }
  assert.deepEqual(parsePosition(parseOffset(text)), position)
  assert.equal(formatOffset(formatPosition(position)), text)
  assert.deepEqual(formatPosition({ timeUs: -1n }), { timestamp: -1, timestamp_nanos: 999999000 })
  assert.equal(parsePosition({ timestamp: 1500 }).timeUs, 1500000n)
  for (const offset of [{ incrementing: '1' }, { lsn: 1 }, { timestamp: 1, timestamp_nanos: -1 }] as ConnectObject[])
    assert.throws(() => parsePosition(offset), /whole numbers/)
})

test('an offset advances only with the last row of its time, across batches and a lost connection', async () => {
  const settings = read({ ...TIMES, query: 'q', 'topic.prefix': 't', 'batch.max.rows': '2' })
  const starts: Text[] = []
  const serve = (...batches: (number[] | Error)[]): Connection => ({
    describe: async () => [{ name: 'at', tableID: 0, columnID: 0, dataTypeID: 0, dataTypeModifier: -1 }],
    objects: async <T>(text: string) =>
      text.includes('pg_locks') ? [] : [{ type: 'timestamp', isNotNull: true } as T],
    query: async (text, values = []) => {
      if (text.startsWith('DECLARE')) starts.push(values[0])
      if (!text.startsWith('FETCH')) return [['2024-01-01 00:00:00+00']]
      const batch = batches.shift() ?? []
      if (batch instanceof Error) throw batch
      return batch.map((us) => [`1970-01-01 00:00:00.00000${us}`])
    }
  })
  const poller = new Poller({
    input: queryInput(settings),
    settings,
    partition: {},
    start: { timeUs: 0n },
    checkpoint: undefined,
    isSwept: false,
    onUpdated: undefined,
    countTables: () => 1,
    clock: { monotonicMs: () => 0 },
    warn: assert.fail
  })
  const records: SourceRecord[] = []
  const poll = async (connection: Connection): Promise<void> => {
    for await (const some of poller.poll(connection)) records.push(...some)
  }
  await assert.rejects(poll(serve([1, 1], [1, 2], [2, 2], new Error('lost'))), /lost/)
  await poll(serve([2, 2], [2, 2]))
  await poll(serve())
  assert.deepEqual(
    records.map(({ offset }) => Number(offset.timestamp_nanos) / 1000),
    [0, 0, 1, 1, 1, 1, 1, 1, 2]
  )
  assert.deepEqual(
    starts,
    [0, 1, 2].map((us) => `1970-01-01 00:00:00.00000${us}+00`)
  )
})

test('a limit keeps the rows of one position together', () => {
  for (const suffix of ['limit 10;', 'FETCH NEXT 10 ROWS ONLY'])
    assert.equal(read({ ...TIMES, 'query.suffix': suffix }).suffix, 'FETCH FIRST 10 ROWS WITH TIES')
  assert.equal(read({ 'query.suffix': "WHERE a ?? '??' LIMIT 1" }).suffix, "WHERE a ? '??' LIMIT 1")
})

test('the offset of a local time never comes back as a later one', () => {
  const zone = read({ 'db.timezone': 'Europe/Prague' })
  const back = (time: string): bigint => toLocalUs(zone, toOffsetUs(zone, micros(time)))
  assert.equal(back('2024-03-31T02:30Z'), micros('2024-03-31T01:30Z'))
  for (const time of ['2024-03-31T01:59Z', '2024-03-31T03:00Z', '2024-10-27T02:30Z'])
    assert.equal(back(time), micros(time))
})

test('columns have the types and values of the JDBC sources', () => {
  const numeric = (precision: number, scale: number): number => (precision << 16) + scale + 4
  const bestFit = { 'numeric.mapping': 'BEST_FIT' }
  const prague = { 'db.timezone': 'Europe/Prague' }
  const cases: [string, number, Given, string, string, unknown][] = [
    ['numeric', numeric(5, 2), {}, '1.50', 'BYTES', new Decimal(150n, 2)],
    ['numeric', -1, {}, '19.99', 'BYTES', new Decimal(1999n * 10n ** 125n, 127)],
    ['numeric', numeric(18, 0), bestFit, '9007199254740993', 'INT64', 9007199254740993n],
    ['numeric', numeric(4, 0), { 'numeric.precision.mapping': 'true' }, '12', 'INT16', 12],
    ['numeric', numeric(18, 2), bestFit, '1.50', 'FLOAT64', 1.5],
    ['numeric', numeric(19, 2), bestFit, '1.50', 'BYTES', new Decimal(150n, 2)],
    ['numeric', numeric(19, 2), { 'numeric.mapping': 'best_fit_eager_double' }, '1.50', 'FLOAT64', 1.5],
    ['money', -1, {}, '-$1,000.25', 'FLOAT64', -1000.25],
    ['date', -1, prague, '0001-01-01', 'INT32', new Date(-719164 * 86_400_000)],
    ['timetz', -1, {}, '01:00:00.5+05:30', 'INT32', new Date('1970-01-01T19:30:00.5Z')],
    ['timestamp', -1, prague, '2024-10-27 02:30:00.0019', 'INT64', new Date('2024-10-27T01:30:00.001Z')],
    [
      'timestamptz',
      -1,
      { ...prague, 'timestamp.granularity': 'micros_long' },
      '1970-01-01 00:00:01.000002+00',
      'INT64',
      1000002
    ],
    [
      'timestamptz',
      -1,
      { ...prague, 'timestamp.granularity': 'nanos_iso_datetime_string' },
      '2024-01-01 00:00:00+00',
      'STRING',
      '2024-01-01T01:00:00.000000000'
    ]
  ]
  for (const [type, modifier, given, text, ...expected] of cases) {
    const mapping = columnMapping({ type, modifier }, read(given))
    assert.deepEqual([mapping?.schema.type, mapping?.parse(text)], expected, text)
  }
  const parameters = (given: Given) =>
    columnMapping({ type: 'numeric', modifier: numeric(5, 2) }, read(given))?.schema.parameters
  assert.deepEqual(parameters({}), { scale: '2', 'connect.decimal.precision': '5' })
  assert.deepEqual(parameters({ 'connector.class': AIVEN_CLASS }), { scale: '2' })
  for (const [type, given, text] of [
    ['numeric', {}, `0.${'1'.repeat(128)}`],
    ['numeric', bestFit, '128'],
    ['timestamp', {}, 'infinity']
  ] as const)
    assert.throws(() => columnMapping({ type, modifier: -1 }, read(given))?.parse(text), { name: 'DataException' })
})

test('each chosen table has one task, and a name that matches nothing is reported', () => {
  const found = ['a', 'b', 'C"', 'view'].map((name) => ({
    database: 'shop',
    schema: 'public',
    name,
    kind: name === 'view' ? 'v' : 'r'
  }))
  const warnings = new Set<string>()
  const topics = (given: Given, tables = found): string[] =>
    chooseTables(tables, read(given), (message) => warnings.add(message)).own.map(({ topic }) => topic)
  const shares = (given: Given): string[][] =>
    taskConfigs({ ...BASE, ...given }, 2).map((task) => topics({ ...given, ...task }))
  assert.deepEqual(shares({ tables: 'a' }), [['b'], ['a', 'C"']])
  assert.deepEqual(topics({ tables: '"public"."b"' }), ['b'])
  assert.deepEqual(topics({ 'table.blacklist': 'public.a', 'table.types': 'table, view' }), ['b', 'C"', 'view'])
  assert.deepEqual(topics({ 'table.include.list': 'public\\..', 'table.exclude.list': '.*b' }), ['a'])
  assert.equal(warnings.size, 0)
  assert.deepEqual(shares({ 'table.whitelist': 'a,shop.public.b,view,c' }), [['a'], ['b']])
  assert.match(
    [...warnings].join('\n'),
    /^view of table.whitelist .* lacks VIEW\nc of table.whitelist matches no table/
  )
  assert.throws(
    () => topics({}, [...found, { ...found[0], schema: 'other' }]),
    /public.a and other.a would share a topic/
  )
})

test('settings that are not served or contradict each other are refused by name, without their secrets', () => {
  const cases: [string, Given][] = [
    ['connection.url', { 'connection.url': 'jdbc:mysql://127.0.0.1/shop?password=hush' }],
    ['connection.sslpassword', { 'connection.sslpassword': 'hush' }],
    ['dialect.name', { 'dialect.name': 'MySqlDatabaseDialect' }],
    ['mode', { mode: '' }],
    ['table.types', { 'table.types': 'SYNONYM' }],
    ['table.whitelist', { 'query.masked': 'hush', 'table.whitelist': 'a' }],
    ['table.blacklist', { 'table.whitelist': 'a', 'table.blacklist': 'b' }],
    ['topic.prefix', { query: 'q' }],
    ['timestamp.column.name', { mode: 'timestamp' }],
    ['query.suffix', { ...TIMES, 'query.suffix': 'LIMIT 5 OFFSET 5' }]
  ]
  for (const [name, given] of cases)
    assert.throws(
      () => read(given),
      ({ message }: Error) => message.includes(name) && !message.includes('hush'),
      name
    )
})

test('a poll ends before each time that a later row can still get', () => {
  const end = (now: string, { type = 'timestamp', modifier = -1 }): Text => {
    const settings = read({ ...TIMES, 'db.timezone': 'Europe/Prague' })
    const column = { name: 'at', type, modifier, isNotNull: true, isSerial: false }
    return new Order(queryInput(settings), [column], settings).lastRowQuery({ timeUs: 0n }, micros(now)).values[1]
  }
  // The clocks go back at 01:00 UTC, from 03:00 to 02:00.
  assert.equal(end('2024-10-27T00:30Z', {}), '2024-10-27 01:30:00.000000+00')
  assert.equal(end('2024-10-27T01:30Z', {}), '2024-10-27 02:30:00.000000+00')
  assert.equal(end('2024-10-27T00:30Z', { type: 'timestamptz' }), '2024-10-27 00:30:00.000000+00')
  assert.equal(end('2024-01-01T00:00:05.2Z', { type: 'timestamptz', modifier: 0 }), '2024-01-01 00:00:04.200001+00')
})
