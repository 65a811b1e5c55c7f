import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConnectValue, RetriableError, type Schema, type SinkRecord } from '@odradek/connect'
import { partial } from '@odradek/testkit/partial'
import { createNodeWorld } from '@odradek/world/node'
import { Database, type Driver } from '../src/database.ts'
import { postgresSink } from '../src/sink/sink.ts'
import { type ClearableColumn, findAbsent } from '../src/sink/sink-absent.ts'
import { SINK_CLASSES } from '../src/sink/sink-dialect.ts'
import { type Row, toRow } from '../src/sink/sink-rows.ts'
import { readSinkSettings } from '../src/sink/sink-settings.ts'
import { groupIntoRuns } from '../src/sink/sink-statements.ts'
import { columnDefinition } from '../src/sink/sink-tables.ts'
import { inCalendar, toSqlText } from '../src/sink/sink-types.ts'

const [CONFLUENT, AIVEN, DEBEZIUM] = Object.keys(SINK_CLASSES)
const PLACEHOLDER = '__debezium_unavailable_value'
const RECORD = {
  partition: 0,
  offset: 0,
  keySchema: null,
  key: { id: 1 },
  valueSchema: null,
  timestamp: 0,
  headers: []
}

function row(record: Pick<SinkRecord, 'topic' | 'value'>, settings: Record<string, string>) {
  const read = readSinkSettings({ 'connection.url': 'postgres://u@127.0.0.1/shop', ...settings })
  return toRow({ ...RECORD, ...record }, read) ?? assert.fail()
}

test('the legacy calendar shows early dates as Java does, and rejects a leap day that PostgreSQL lacks', () => {
  const shown = (day: string) => (inCalendar(new Date(`${day}T12:00Z`), true) as Date).toISOString().slice(0, 13)
  assert.deepEqual(['0000-12-30', '1200-03-07', '1500-03-09', '1500-03-11', '1582-10-14', '1582-10-15'].map(shown), [
    '0001-01-01T12',
    '1200-02-29T12',
    '1500-02-28T12',
    '1500-03-01T12',
    '1582-10-04T12',
    '1582-10-15T12'
  ])
  assert.throws(() => shown('1500-03-10'), /February 29 of the Julian year 1500/)
})

test('each class names tables as its original does', () => {
  const cases = [
    ['PostgresSink', 'a.B', {}, '"a_B"'],
    [DEBEZIUM, 'a.B', {}, '"a_b"'],
    [DEBEZIUM, 'a.B', { 'quote.identifiers': 'true' }, '"a_B"'],
    [DEBEZIUM, 'a.B', { 'table.name.format': 'S."Order"' }, '"s"."Order"'],
    [CONFLUENT, 'a.B', {}, '"a"."B"'],
    [CONFLUENT, 'shop.a.B', { 'quote.sql.identifiers': 'never' }, '"a"."b"'],
    [CONFLUENT, 'other.a.B', {}, '"other_a_B"'],
    [AIVEN, 'a.B-c', { 'table.name.normalize': 'true' }, '"a_B_c"'],
    [AIVEN, 'a', { 'topics.to.tables.mapping': 'b:c, a:s.T', 'sql.quote.identifiers': 'false' }, '"s"."t"']
  ] as const
  for (const [name, topic, more, table] of cases)
    assert.equal(row({ topic, value: {} }, { 'connector.class': name, ...more }).table.created[0], table)
})

test('rows are removed only with delete.enabled or truncate.enabled', () => {
  const actions = (settings: Record<string, string>) => {
    const read = readSinkSettings({
      'connection.url': 'postgres://u@127.0.0.1/shop',
      'pk.mode': 'record_key',
      ...settings
    })
    const changes = ['d', 't'].map((op) => ({ op, before: null, after: null, source: {}, ts_ms: 0 }))
    return [null, ...changes].map((value) => toRow({ ...RECORD, topic: 't', value }, read)?.action)
  }
  assert.deepEqual(actions({}), [undefined, undefined, undefined])
  assert.deepEqual(actions({ 'delete.enabled': 'true' }), ['delete', 'delete', undefined])
  assert.deepEqual(actions({ 'truncate.enabled': 'true' }), [undefined, undefined, 'truncate'])
})

test('rows share a statement only with neighbours of the same table', () => {
  const rows = ['a', 'a', 'b', 'a'].map((table) => ({
    action: 'insert' as const,
    table,
    key: [],
    others: ['x'],
    values: ['1'],
    record: { ...RECORD, topic: table, value: 1 }
  }))
  assert.deepEqual(
    groupIntoRuns(rows, 100).map((run) => run.map(({ table }) => table).join()),
    ['a,a', 'b', 'a']
  )
})

test('the placeholder is not written in any of its spellings', () => {
  const bytes = Buffer.from(PLACEHOLDER)
  const spellings = [
    PLACEHOLDER,
    bytes,
    [bytes],
    [...bytes],
    [PLACEHOLDER],
    bytes.toString('hex'),
    { [PLACEHOLDER]: PLACEHOLDER }
  ]
  const write = (large: ConnectValue) =>
    row({ topic: 't', value: { large } }, { 'insert.mode': 'upsert', 'pk.mode': 'record_key' })
  for (const large of spellings) {
    assert.equal(write(large).action, 'patch')
    assert.deepEqual(write(large).others, [])
  }
  for (const large of [[95], [...bytes].reverse(), 'text']) assert.equal(write(large).others.length, 1)
})

test('lists of fields may name a topic', () => {
  const names = (topic: string) =>
    row({ topic, value: { a: 1, b: 2, c: 3 } }, { 'field.exclude.list': 'a,t:b' }).others.map(({ name }) => name)
  assert.deepEqual([names('t'), names('u')], [['c'], ['b', 'c']])
})

const MICROS: Schema = { type: 'INT64', name: 'io.debezium.time.MicroTimestamp' }

test("Debezium's values become the text of the type of their column", () => {
  const cases = [
    [MICROS, 2n ** 63n - 1n, 'timestamp', 'D', 'infinity'],
    [MICROS, 9223372036825200000n, 'timestamp', 'D', 'infinity'],
    [MICROS, 5, 'int8', 'N', '5'],
    [{ type: 'INT32', name: 'io.debezium.time.Date' }, -2147472691, 'date', 'D', '-infinity'],
    [{ type: 'BYTES', name: 'io.debezium.data.Bits' }, Buffer.from([3, 1]), 'bit', 'V', '000100000011'],
    [null, '{"a\\"":null}', 'hstore', 'U', '"a\\""=>NULL']
  ] as const
  for (const [schema, value, type, category, text] of cases)
    assert.equal(toSqlText(schema, value, { type, category, modifier: 12, isArray: false, delimiter: ',' }), text)
})

test('new columns have the types, defaults and constraints of the original', () => {
  const column = (dialect: 'odradek' | 'confluent' | 'debezium', schema: Schema, isNewTable = true) =>
    columnDefinition({ name: 'c', schema, value: null }, {}, { dialect }, isNewTable)
  assert.equal(column('odradek', MICROS), '"c" timestamp')
  assert.equal(column('confluent', MICROS), '"c" bigint NOT NULL')
  assert.equal(column('debezium', MICROS, false), '"c" timestamp(6)')
  assert.equal(column('debezium', { type: 'STRING', default: "\\'" }, false), `"c" text DEFAULT E'\\\\''' NOT NULL`)
})

test('of several hosts the first with the wanted role is used, and the others are closed', async () => {
  const connected = async (hosts: string, type: string) => {
    const open = new Set<string>()
    function Client({ host }: { host: string }) {
      return {
        connection: { stream: { destroy() {} } },
        on() {},
        connect: async () => (host === 'down' ? Promise.reject(new Error('refused')) : open.add(host)),
        query: async () => ({ rows: [[host === 'standby' ? 'on' : 'off']] }),
        end: async () => open.delete(host)
      }
    }
    const { address } = readSinkSettings({
      'connection.url': `jdbc:postgresql://${hosts}/shop?user=u&targetServerType=${type}`
    })
    const driver = partial<Driver>({ Client })
    await Database.open({ world: createNodeWorld(), driver, address, signal: new AbortController().signal })
    return [...open].join()
  }
  assert.equal(await connected('down:1,standby,[::1]:2', 'primary'), '::1')
  assert.equal(await connected('down,standby,main', 'any'), 'standby')
  assert.equal(await connected('main,standby', 'preferSecondary'), 'standby')
  assert.equal(await connected('down,main', 'preferSecondary'), 'main')
  await assert.rejects(connected('down,standby', 'primary'), RetriableError)
})

test('an upsert clears or checks only the absent columns that can hold a value from an earlier record', () => {
  const definitions: Record<string, Partial<ClearableColumn>> = {
    id: {},
    sent: {},
    plain: {},
    required: { isRequired: true },
    generated: { isGenerated: true },
    excluded: {},
    number: { hasDefault: true, defaultSql: '1.5', isRequired: true },
    string: { hasDefault: true, defaultSql: "'it''s'::text" },
    computed: { hasDefault: true, defaultSql: "nextval('s'::regclass)" },
    identity: { hasDefault: true, defaultSql: null }
  }
  const decide = (given: Record<string, string>, changed: Partial<Row> = {}, names = Object.keys(definitions)) => {
    const settings = { 'insert.mode': 'upsert', 'pk.mode': 'record_key', 'field.exclude.list': 'excluded', ...given }
    const columns = new Map(names.map((name) => [name, partial<ClearableColumn>({ name, ...definitions[name] })]))
    const written = { ...row({ topic: 't', value: { sent: 1 } }, settings), ...changed }
    const warned: (string | undefined)[] = []
    const { cleared = [], undecided = [] } = findAbsent(
      { topic: 't', table: 't', row: written, columns },
      readSinkSettings({ 'connection.url': 'postgres://u@127.0.0.1/shop', ...settings }),
      (message) => warned.push(/"(\w+)"/.exec(message)?.[1])
    )
    return { cleared, undecided: undecided.map(({ name }) => name), warned }
  }
  const none = { cleared: [], undecided: [], warned: [] }
  const clear = { 'absent.fields': 'clear' }

  assert.deepEqual(decide({}), { ...none, undecided: ['plain', 'number', 'string'] })
  assert.deepEqual(decide(clear), { ...none, cleared: ['plain', 'required'] })
  assert.deepEqual(decide({ 'absent.fields': 'warn' }), { ...none, warned: ['plain', 'required'] })
  assert.deepEqual(decide({ 'absent.fields': 'keep' }), none)
  assert.deepEqual(decide({}, { isDescribed: true }), none)
  assert.deepEqual(decide(clear, {}, ['id', 'sent']), none)
  assert.deepEqual(decide(clear, {}, ['id', 'plain']), { ...none, cleared: ['plain'] })
  for (const changed of [{ isChange: true }, { action: 'patch' }, { action: 'update' }] as const)
    assert.deepEqual(decide(clear, changed), none)
  assert.deepEqual(decide({ ...clear, 'pk.mode': 'kafka' }), none)
})

test('the sink tells its worker whether it appends rows, and whether it needs truncates', () => {
  const sink = postgresSink(partial({}), '1')
  const upsert = { 'insert.mode': 'upsert', 'pk.mode': 'record_key' }
  const rows: [Record<string, string>, appliesTruncates: boolean | undefined, needsTruncates: boolean][] = [
    [{ 'insert.mode': 'insert' }, false, false],
    [{ 'insert.mode': 'insert', 'truncate.enabled': 'true' }, true, true],
    [{ ...upsert, 'pk.mode': 'kafka' }, false, false],
    [upsert, undefined, true],
    [{ ...upsert, 'truncate.enabled': 'false' }, undefined, false]
  ]
  for (const [given, ...expected] of rows) {
    const settings = { 'connection.url': 'postgres://u@127.0.0.1/shop', ...given }
    const declared = [sink.appending?.(settings, 't')?.appliesTruncates, sink.needsTruncates?.(settings)]
    assert.deepEqual(declared, expected, JSON.stringify(given))
  }
})
