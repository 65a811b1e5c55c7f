// The sink against a fake server with transactions and savepoints. A value `!CODE` makes the server refuse its
// statement.
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import {
  type ConnectValue,
  decimalSchema,
  type GivenRecord,
  RetriableError,
  type Schema,
  type Settings
} from '@odradek/connect'
import { toRecords } from '@odradek/testkit/connect-records'
import { complete, pass } from '@odradek/testkit/virtual-time'
import type { Text } from '../src/database.ts'
import { postgresSink } from '../src/sink/sink.ts'
import { tableNames } from '../src/sink/sink-dialect.ts'
import { readSinkSettings } from '../src/sink/sink-settings.ts'
import { groupIntoRuns } from '../src/sink/sink-statements.ts'
import { columnDefinition } from '../src/sink/sink-tables.ts'
import { FakeServer, NO_RESPONSE, type Response, refusal } from './fake-driver.ts'

const URL = 'jdbc:postgresql://127.0.0.1:1/d?user=u&sslmode=disable&currentSchema=s'
const TOLERANT = { 'errors.tolerance': 'all' }
const UPSERTS = { 'insert.mode': 'upsert', 'pk.mode': 'record_key', 'pk.fields': 'id', 'delete.enabled': 'true' }
const CREATES = { 'auto.create': 'true' }
const EVOLVES = { 'auto.evolve': 'true' }
const PLACEHOLDER = '__debezium_unavailable_value'
const ids = (...values: ConnectValue[]): GivenRecord[] => values.map((id) => ({ value: { id } }))

class FakeTarget extends FakeServer {
  tables: Record<string, string[]> = { '"t"': ['id', 'note', 'generated'] }
  /** What the catalog reports for the column `note`, if it is not text. */
  noteType = {}
  /** The parameters of the committed statements. */
  readonly written: Text[] = []
  /** The transaction, and its savepoints. */
  #levels: Text[][] = []
  #isAborted = false

  override respond(text: string, values: readonly Text[]): Response {
    if (/^(ROLLBACK|connect)/.test(text)) {
      this.#levels = text.includes('TO part') ? this.#levels.slice(0, -1) : []
      this.#isAborted = false
    }
    const code = this.#isAborted ? '!25P02' : values.find((value) => value?.startsWith('!'))
    this.#isAborted = Boolean(code)
    if (code) return refusal(code.slice(1))
    if (/^(BEGIN|SAVEPOINT)/.test(text)) this.#levels.push([])
    if (/^(COMMIT|RELEASE)/.test(text)) this.#write(this.#levels.pop() ?? [])
    if (/^(INSERT|UPDATE|DELETE)/.test(text)) this.#write(values)
    const [, table, added] = /^(?:CREATE TABLE IF NOT EXISTS|ALTER TABLE) (\S+)(.*)/.exec(text) ?? []
    if (table)
      this.tables[table] = [...(this.tables[table] ?? []), ...added.matchAll(/"(\w+)"/g).map(([, name]) => name)]
    if (text.includes('parse_ident')) return [[values[0]?.startsWith('"missing".') ? 'f' : 't']]
    const columns = text.includes('to_regclass') ? this.tables[String(values[0])] : []
    return columns?.map((name) => ({
      name,
      type: 'text',
      isGenerated: name === 'generated',
      ...(name === 'note' && this.noteType)
    }))
  }

  #write(values: readonly Text[]): void {
    const level = this.#levels.at(-1) ?? this.written
    level.push(...values)
  }

  async openSink(settings: Settings = {}, partitions = 1) {
    const [abort, rejected, warnings] = [new AbortController(), [] as number[], [] as string[]]
    const sink = await postgresSink(this.world, '').open({
      settings: { 'connection.url': URL, ...settings },
      signal: abort.signal,
      countPartitions: async () => partitions,
      reject: async ({ offset }, error) => {
        if (settings['errors.tolerance'] !== 'all') throw error
        rejected.push(offset)
      },
      log: (message) => void warnings.push(message)
    })
    const write = async (records: GivenRecord[]) => sink.write(toRecords(records))
    return { sink, abort, rejected, warnings, write }
  }
}

test('each transaction of the sink is durable and has its search path, and the session is unchanged', async (t) => {
  const server = new FakeTarget(t)
  const { write } = await server.openSink(CREATES)
  await write([{ topic: 'created', value: { id: 1 } }])
  const begins = server.matching(/^BEGIN/)
  assert.equal(begins.length, 2)
  for (const begin of begins)
    assert.match(begin, /'synchronous_commit', 'local', true.*wanted, true.*'search_path',E's'/s)
  assert.deepEqual(server.matching(/set_config/), begins)
})

test('each choice of bad rows is rejected in order, and the other rows are written once and in order', async (t) => {
  const faults = ['!21000', '!22P02', '!23505', '!44000', '!54000', '!P0001', '!42701', '!42601', undefined]
  const server = new FakeTarget(t)
  const { write, rejected } = await server.openSink({ ...TOLERANT, 'batch.size': '2' })
  const offsets = [0, 1, 2, 3, 4]
  for (let choice = 0; choice < 32; choice++) {
    const isBad = (offset: number): boolean => (choice >> offset) % 2 === 1
    const values = offsets.map((offset) => (isBad(offset) ? faults[(choice + offset) % faults.length] : String(offset)))
    await write(values.map((id) => ({ value: id === undefined ? 'no row' : { id } })))
    const good = offsets.filter((offset) => !isBad(offset)).map(String)
    assert.deepEqual(rejected.splice(0), offsets.filter(isBad))
    assert.deepEqual(server.written.splice(0), good)
  }
  assert.equal(server.matching(/^SET CONSTRAINTS ALL IMMEDIATE/).length, 31)
})

test('a bad row that is not tolerated leaves no rows of its delivery', async (t) => {
  const server = new FakeTarget(t)
  await assert.rejects((await server.openSink()).write(ids(1, '!23505', 3)), /23505/)
  assert.deepEqual(server.written, [])
  assert.equal(server.open.size, 0)
  assert.match(server.matching(/^BEGIN/)[0], /lock_timeout = '30s'.*TimeZone = 'UTC'/)
})

test('a failure of any one statement rejects no good record, and the next delivery writes each row once', async (t) => {
  for (const code of ['57P01', '42501'])
    for (let step = 0, left = -1; left < 0; step++) {
      const server = Object.assign(new FakeTarget(t), { tables: {} })
      const { write, rejected } = await server.openSink({ ...TOLERANT, ...CREATES, 'retry.backoff.ms': '7' })
      left = step
      server.intercept = (text) => text !== 'ROLLBACK' && left-- === 0 && refusal(code)
      const error = await write(ids(1, '!23505', 3)).catch((error) => error)
      if (left < 0) {
        assert.match(error.message, new RegExp(code))
        assert.deepEqual(error.retryAfterMs, code === '57P01' ? 7 : undefined)
        assert.deepEqual(server.written, [])
        assert.equal(server.open.size, 0)
        await write(ids(1, '!23505', 3))
      }
      assert.deepEqual([server.written, [...new Set(rejected)]], [['1', '3'], [1]])
    }
})

test('a stopping task has three seconds for its transaction, and a closed one leaves nothing behind', async (t) => {
  const server = new FakeTarget(t)
  const { write, abort } = await server.openSink()
  server.once(/^COMMIT/, () => NO_RESPONSE)
  const writing = write(ids(1))
  await pass(server.world, 0)
  abort.abort()
  await assert.rejects(complete(server.world, writing), RetriableError)
  assert.equal(server.world.clock.monotonicMs(), 3000)
  const next = await server.openSink()
  next.abort.abort()
  await next.write(ids(2))
  await next.sink.close?.()
  const left = [server.open.size, server.world.pendingTimers, getEventListeners(next.abort.signal, 'abort').length]
  assert.deepEqual(server.written, ['2'])
  assert.deepEqual(left, [0, 0, 0])
})

test('tables and columns are created only on request, and a missing table is not blamed on a record', async (t) => {
  const records = [
    { key: 1, value: { note: 'a', unknown: null } },
    { key: 2, value: { more: true } }
  ] as GivenRecord[]
  const create = 'CREATE TABLE IF NOT EXISTS "t" ("id" numeric,"note" text,PRIMARY KEY ("id"))'
  const alter = 'ALTER TABLE "t" ADD IF NOT EXISTS "more" boolean'
  for (const [settings, columns, statements, expected] of [
    [{}, ['id', 'note'], [], [1]],
    [EVOLVES, ['id', 'note'], [alter], []],
    [EVOLVES, ['note', 'more'], [], [0, 1]],
    [CREATES, [], [create], [1]],
    [{ ...CREATES, ...EVOLVES }, [], [create, alter], []]
  ] as const) {
    const server = Object.assign(new FakeTarget(t), { tables: { '"t"': columns } })
    const { write, rejected } = await server.openSink({ ...TOLERANT, ...UPSERTS, ...settings })
    await write(records)
    assert.deepEqual(server.matching(/ TABLE /), statements)
    assert.deepEqual(rejected, expected)
    assert.equal(server.matching(/advisory/).length, statements.length)
  }
  const server = Object.assign(new FakeTarget(t), { tables: {} })
  for (const given of [records, [{ key: 1, value: null }]])
    await assert.rejects(
      (await server.openSink({ ...TOLERANT, ...UPSERTS, ...EVOLVES })).write(given),
      /"t" does not exist/
    )
  const { write } = await server.openSink({ ...UPSERTS, ...CREATES, 'truncate.enabled': 'true' })
  await write([{ key: 1, value: null }, { value: { op: 't', source: {}, after: null } }])
  assert.deepEqual(server.matching(/ TABLE |^DELETE/), [])
})

test('a table that another task makes or drops during the wait for the lock is changed only as allowed', async (t) => {
  for (const [settings, before, after, outcome] of [
    [CREATES, [], ['other'], /has no column "id"/],
    [{ ...CREATES, ...EVOLVES }, [], ['id'], /written/],
    [{ ...EVOLVES, ...TOLERANT }, ['other'], [], /does not exist/]
  ] as const) {
    const server = Object.assign(new FakeTarget(t), { tables: { '"t"': before } })
    server.once(/advisory/, () => void Object.assign(server.tables, { '"t"': after }))
    const { write } = await server.openSink(settings)
    assert.match(await write(ids(1)).then(() => 'written', String), outcome)
    assert.deepEqual(server.matching(/ TABLE /), [])
  }
})

test('of the names for a topic, an existing table comes first, and then an existing schema', async (t) => {
  for (const [topic, existing, chosen] of [
    ['s.t', ['"s_t"', '"s"."t"'], '"s_t"'],
    ['s.t', ['"s"."t"'], '"s"."t"'],
    ['s.t', [], '"s"."t"'],
    ['missing.t', [], '"missing_t"']
  ] as const) {
    const server = Object.assign(new FakeTarget(t), {
      tables: Object.fromEntries(existing.map((name) => [name, ['id']]))
    })
    const { write, warnings } = await server.openSink({
      ...CREATES,
      'connector.class': 'io.confluent.connect.jdbc.JdbcSinkConnector'
    })
    for (const id of [1, 2]) await write([{ topic, value: { id } }])
    assert.deepEqual(
      server.matching(/^INSERT/).map((text) => text.split(' ')[2]),
      [chosen, chosen]
    )
    assert.equal(warnings.length, existing.length > 1 ? 1 : 0)
  }
})

test('a row with an omitted value is updated if it exists, and is never inserted', async (t) => {
  const update = 'UPDATE "t" SET "note" = $2 WHERE ("id") = ($1) RETURNING 1'
  const insert = 'INSERT INTO "t" AS target ("id") OVERRIDING SYSTEM VALUE VALUES ($1) ON CONFLICT ("id") DO NOTHING'
  const cases: [mode: string, ConnectValue, exists: boolean, string[]][] = [
    ['upsert', { note: 'a', generated: 1, large: PLACEHOLDER }, true, [update]],
    ['upsert', { note: PLACEHOLDER }, false, ['SELECT 1 FROM "t" WHERE ("id") = ($1)']],
    ['upsert', {}, true, [insert]],
    ['update', { note: null, large: PLACEHOLDER }, false, [update]],
    ['upsert', null, true, ['DELETE FROM "t" WHERE ("id") IN (($1))']],
    ['upsert', { op: 't', source: {}, after: null }, true, ['DELETE FROM "t"']]
  ]
  for (const [mode, value, exists, statements] of cases) {
    const server = new FakeTarget(t)
    server.intercept = (text) => exists && text.startsWith('UPDATE') && [['1']]
    const settings = { ...UPSERTS, 'insert.mode': mode, 'truncate.enabled': 'true', 'absent.fields': 'keep' }
    await (await server.openSink(settings)).write([{ key: 1, value }])
    assert.deepEqual(server.matching(/"t"/), statements)
  }
})

test('a record without a usable key, name or field is refused with its reason', async (t) => {
  const anyKey = { ...UPSERTS, 'pk.fields': '' }
  const cases: [Settings, GivenRecord, RegExp][] = [
    [UPSERTS, { value: {} }, /has no key/],
    [UPSERTS, { key: { id: null }, value: null }, /missing or null/],
    [UPSERTS, { key: { other: 1 }, value: null }, /missing or null/],
    [anyKey, { key: 1, value: {} }, /must name its one column/],
    [anyKey, { key: {}, value: null }, /key has no fields/],
    [{}, { value: {} }, /no field to write/],
    [{ 'table.name.format': `\${source.table}` }, { value: { id: 1 } }, /uses source.table/],
    [{ ...TOLERANT, 'topics.to.tables.mapping': 'u:t' }, { value: { id: 1 } }, /no table for the topic t/],
    [
      { ...TOLERANT, ...UPSERTS },
      { key: '!42P10', value: { note: 'a' } },
      /needs a primary key or a unique index on "id"/
    ]
  ]
  for (const name of ['', 'a\0', 'é'.repeat(32)])
    cases.push([EVOLVES, { value: { [name]: 1 } }, /is not a valid PostgreSQL name/])
  for (const [settings, record, message] of cases)
    await assert.rejects((await new FakeTarget(t).openSink(settings)).write([record]), message)
})

test('records of one topic go to the tables of their own source', () => {
  const given = { 'connection.url': URL, 'table.name.format': `\${topic}_\${source.table}` }
  const settings = readSinkSettings(given, { isStored: true })
  const tables = ['a', 'b'].flatMap((table) => tableNames('t', () => table, settings).existing)
  assert.deepEqual(tables, ['"t_a"', '"t_b"'])
})

test('a statement keeps to the limits of the server, and touches no key twice in an upsert', () => {
  const sizes = (action: string, keys: number[], rowsMax = 1000, width = 1) => {
    const rows = keys.map((id) => ({ action, key: ['id'], others: [], values: Array(width).fill(String(id)) }))
    return groupIntoRuns(rows as never, rowsMax).map(({ length }) => length)
  }
  assert.deepEqual(sizes('upsert', [1, 2, 1, 2, 3, 1]), [2, 3, 1])
  assert.deepEqual(sizes('insert', [1, 1, 1], 2), [2, 1])
  assert.deepEqual(sizes('insert', Array(32).fill(1), 1000, 1024), [31, 1])
  assert.deepEqual(sizes('delete', Array(501).fill(1)), [500, 1])
  for (const action of ['update', 'patch']) assert.deepEqual(sizes(action, [1, 2]), [1, 1])
})

test('a decimal with the precision 0, which JDBC sources give a plain numeric, gets a plain numeric column', () => {
  const column = (precision: string) => {
    const schema = {
      ...decimalSchema(2),
      optional: true,
      parameters: { scale: '2', 'connect.decimal.precision': precision }
    }
    return columnDefinition({ name: 'c', schema, value: null }, {}, { dialect: 'debezium' }, true)
  }
  assert.deepEqual(['0', '5'].map(column), ['"c" numeric', '"c" numeric(5,2)'])
})

test('settings that the sink could not follow are refused before it starts', () => {
  const { check } = postgresSink(new FakeServer().world, '')
  const debezium = { 'connector.class': 'io.debezium.connector.jdbc.JdbcSinkConnector' }
  check?.({ 'connection.url': `${URL}&targetServerType=x`, ...UPSERTS, ...debezium, 'pk.mode': 'record_value' })
  for (const [settings, message] of [
    [{ ...UPSERTS, 'pk.mode': 'record_value' }, /needs record_key/],
    [{ 'pk.mode': 'kafka', 'pk.fields': 'a,b' }, /three names/],
    [{ ...debezium, 'db.timezone': 'Europe/Prague' }, /UTC/],
    [{ 'connection.url': 'postgresql:///d?user=u' }, /HOST:PORT/],
    [{ 'connection.url': `${URL}&readOnly=true` }, /readOnly/],
    [{ 'connection.url': 'postgresql://127.0.0.1/d' }, /connection.user/],
    [{ 'connection.url': 'postgresql://127.0.0.1,[::1]/d?user=u&targetServerType=x' }, /targetServerType/]
  ] as const)
    assert.throws(() => check?.({ 'connection.url': URL, ...settings }), message)
})

test('two upserts share a statement only with the same table and columns, and with keys that differ in any part', () => {
  const first = { action: 'upsert', table: 't', key: ['a', 'b'], others: ['c'], values: ['1', '1', 'x'] }
  const count = (change: object) =>
    groupIntoRuns([first, { ...first, values: ['1', '2', 'x'], ...change }] as never, 9).length
  assert.equal(count({}), 1)
  for (const change of [
    { values: ['1', '1', 'y'] },
    { others: ['d'] },
    { key: ['b', 'a'] },
    { key: ['a'], others: ['b', 'c'] },
    { table: 'u' },
    { action: 'insert' }
  ])
    assert.equal(count(change), 2, JSON.stringify(change))
})

test('each topic of a delivery has its own table and columns', async (t) => {
  const server = Object.assign(new FakeTarget(t), { tables: { '"s_a"': ['a'], '"s"."b"': ['b'] } })
  const { write } = await server.openSink({ 'connector.class': 'io.confluent.connect.jdbc.JdbcSinkConnector' })
  await write([...'aba'].map((name) => ({ topic: `s.${name}`, value: { [name]: 1 } })))
  assert.deepEqual(
    server.matching(/^INSERT/).map((text) => text.split(' ')[2]),
    ['"s_a"', '"s"."b"', '"s_a"']
  )
})

test('a key of several columns has its own parameters in inserts, updates and deletes', async (t) => {
  const byValue = { 'pk.mode': 'record_value', 'pk.fields': 'A,B', 'quote.sql.identifiers': 'never' }
  const deletes = { ...UPSERTS, ...byValue, 'connector.class': 'PostgresSink', 'pk.mode': 'record_key' }
  const debezium = { ...UPSERTS, ...byValue, 'connector.class': 'io.debezium.connector.jdbc.JdbcSinkConnector' }
  const row = { C: 3, B: 2, A: 1 }
  const cases: [Settings, ConnectValue, statement: string, values: string][] = [
    [{ 'pk.mode': 'kafka', 'pk.fields': 'a,b,c' }, {}, 'VALUES ($1, $2, $3),($4, $5, $6)', 't,7,0,t,7,1'],
    [{ ...byValue, 'insert.mode': 'update' }, row, 'SET "c" = $3 WHERE ("a", "b") = ($1, $2)', '1,2,3,1,2,3'],
    [deletes, null, '("a", "b") IN (($1, $2),($3, $4))', '8,9,8,9'],
    [debezium, { op: 'd', source: {}, before: row, after: null }, '("a", "b") IN', '1,2,1,2']
  ]
  for (const [settings, value, statement, values] of cases) {
    const server = Object.assign(new FakeTarget(t), { tables: { '"t"': ['a', 'b', 'c'] } })
    await (await server.openSink(settings)).write(Array(2).fill({ partition: 7, key: { A: 8, B: 9 }, value }))
    assert.equal(server.matching(/"t"/)[0].includes(statement), true, statement)
    assert.deepEqual(server.written.join(), values, statement)
  }
})

test('a truncate is applied only from a topic of one partition', async (t) => {
  const debezium = { 'connector.class': 'io.debezium.connector.jdbc.JdbcSinkConnector' }
  for (const [settings, partitions, deletes, outcome] of [
    [{ 'truncate.enabled': 'true' }, 1, 1, /^$/],
    [{ 'truncate.enabled': 'true' }, 2, 0, /^DataException.*several partitions/],
    [{ 'truncate.enabled': 'true', ...debezium }, 2, 1, /^the topic t has several partitions/],
    [{ 'truncate.enabled': 'true', 'table.name.format': 'all', topics: 't,u' }, 1, 0, /^DataException.*other topics/],
    [{}, 1, 0, /^$/]
  ] as const) {
    const server = new FakeTarget(t)
    const { write, warnings } = await server.openSink(settings, partitions)
    assert.match(
      await write([{ value: { op: 't', source: {}, after: null } }]).then(() => warnings.join(), String),
      outcome
    )
    assert.equal(server.matching(/^DELETE/).length, deletes)
  }
})

test('an upsert sink stops at a delete or truncate until the user has chosen, even if it tolerates errors', async (t) => {
  const keyed = { ...UPSERTS, ...TOLERANT, 'delete.enabled': '' }
  const events: [string, ConnectValue][] = [
    ['delete', null],
    ['delete', { op: 'd', source: {}, before: { id: 1 }, after: null }],
    ['truncate', { op: 't', source: {}, after: null }]
  ]
  for (const [event, value] of events) {
    const server = new FakeTarget(t)
    const records = [
      { key: 1, value },
      { key: 2, value: { id: 2, note: 'n' } }
    ]
    const undecided = await server.openSink(keyed)
    await assert.rejects(undecided.write(records), new RegExp(`${event}.enabled=true.*${event}.enabled=false`))
    assert.deepEqual([server.written, undecided.rejected], [[], []])

    const archive = await server.openSink({ ...keyed, [`${event}.enabled`]: 'false' })
    await archive.write(records)
    assert.deepEqual([server.written, server.matching(/^DELETE/), archive.warnings], [['2', 'n'], [], []])
  }
})

test('a value that its column would change is rejected without auto.create or auto.evolve', async (t) => {
  for (const [noteType, note] of [
    [{ type: 'int4', category: 'N', declared: 'integer' }, '01067'],
    [{ type: 'timestamp', category: 'D', declared: 'timestamp' }, '2024-01-01T10:00:00+09:00']
  ] as const) {
    const server = Object.assign(new FakeTarget(t), { noteType })
    await assert.rejects((await server.openSink({})).write([{ value: { id: 1, note } }]), /DataException.*ALTER TABLE/)
    assert.deepEqual(server.written, [])
  }
})

test('no offset advances while an update waits for its row, and a quiet topic ends the wait', async (t) => {
  const server = new FakeTarget(t)
  const { sink, write, rejected } = await server.openSink({ ...UPSERTS, ...TOLERANT })
  const heldFrom = () => [0, 1].map((partition) => sink.heldFrom?.({ topic: 't', partition }))
  await write([{ key: 1, value: { note: PLACEHOLDER }, offset: 5 }])
  await write([{ key: 2, value: { note: 'a' }, partition: 1, offset: 7 }])
  await sink.tick?.()
  assert.deepEqual(heldFrom(), [5, 7])
  assert.deepEqual(rejected, [])

  await pass(server.world, 10_000)
  await sink.tick?.()
  assert.deepEqual(rejected, [5])
  assert.deepEqual(heldFrom(), [undefined, undefined])
})

test('a record that omits a column with a value stops the sink, even if it tolerates errors', async (t) => {
  const server = new FakeTarget(t)
  server.intercept = (text) => text.startsWith('SELECT min(CASE') && [['0']]
  const { write } = await server.openSink({ ...TOLERANT, ...UPSERTS })
  await assert.rejects(write([{ key: 1, value: {} }]), /"note".*absent.fields=clear/)
  assert.deepEqual(server.matching(/^INSERT/), [])
})

test('a column without a field gets one warning with absent.fields=warn', async (t) => {
  for (const [settings, count] of [
    [{ 'absent.fields': 'warn' }, 1],
    [{ 'absent.fields': 'keep' }, 0]
  ] as const) {
    const { write, warnings } = await new FakeTarget(t).openSink({ ...UPSERTS, ...settings })
    await write([1, 2].map((key) => ({ key, value: {} })))
    assert.equal(warnings.filter((text) => /"note".*absent.fields=clear/.test(text)).length, count)
  }
})

test('with auto.evolve, declared rounding gets a warning, and a possible change of type is refused', async (t) => {
  const column = (type: string, category: string, modifier = -1) => ({ type, category, modifier, isArray: false })
  const money = column('numeric', 'N', (10 << 16) + 2 + 4)
  const double: Schema = { type: 'FLOAT64' }
  const rows: [
    type: object,
    value: ConnectValue,
    isWritten: boolean,
    schema?: Schema | undefined,
    settings?: Settings
  ][] = [
    [money, 3 * 1.1, true],
    [money, '2.555', true],
    [money, 3 * 1.1, true, double],
    [{ ...money, isArray: true }, [3 * 1.1, null], true],
    [column('float4', 'N'), 3 * 1.1, true],
    [column('timestamptz', 'D'), '2024-01-03T10:00:00.123456789Z', true],
    [column('date', 'D'), '2024-01-03T10:00', true],
    [money, '01067', false],
    [money, 3 * 1.1, false, undefined, { 'pk.mode': 'record_value', 'pk.fields': 'note' }],
    [column('float4', 'N'), 3 * 1.1, false, double],
    [column('int4', 'N'), 1.5, false],
    [column('date', 'D'), 20240103, false],
    [column('timestamp', 'D'), '2024-01-03T10:00:00+02:00', false]
  ]
  const server = new FakeTarget(t)
  for (const [index, [type, note, isWritten, schema, settings]] of rows.entries()) {
    server.noteType = type
    const { write, rejected, warnings } = await server.openSink({ ...EVOLVES, ...TOLERANT, ...settings })
    const valueSchema: Schema | null = schema ? { type: 'STRUCT', fields: [{ name: 'note', schema }] } : null
    await write([
      { value: { note }, valueSchema },
      { value: { note }, valueSchema }
    ])
    const counts = [server.written.splice(0).length, warnings.length, rejected.length]
    assert.deepEqual(counts, isWritten ? [2, 1, 0] : [0, 0, 2], `row ${index}`)
  }
})
