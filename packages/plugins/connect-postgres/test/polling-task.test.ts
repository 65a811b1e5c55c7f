// The polling source against a fake server. Each table has the serial `id` and the time `at`.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ConnectObject, Settings } from '@odradek/connect'
import type { Text } from '../src/database.ts'
import { postgresPollingSource } from '../src/polling/connector.ts'
import type { OpenTransaction } from '../src/polling/open-transactions.ts'
import { AIVEN_CLASS } from '../src/polling/settings.ts'
import { type FakeClient, FakeServer, NO_RESPONSE, type Response, refusal, runSource } from './fake-driver.ts'
// The task must not be loaded in virtual time.
import '../src/polling/task.ts'

const SETTINGS = {
  'connection.url': 'jdbc:postgresql://127.0.0.1:1/d?user=u&sslmode=disable&currentSchema=s',
  mode: 'incrementing',
  'batch.max.rows': '2',
  'timestamp.delay.interval.ms': '0',
  'poll.interval.ms': '1000',
  'table.poll.interval.ms': '5000',
  'connection.backoff.ms': '500'
}
const TIMES = { mode: 'timestamp', 'timestamp.column.name': 'at' }
const BOTH = { ...TIMES, mode: 'timestamp+incrementing' }
const PARTITION = '{"protocol":"1","table":"s.a"}'
const second = (count: number): string => `1970-01-01 00:00:0${count}.000000+00`

class FakeTables extends FakeServer {
  readonly offsets = new Map<string, ConnectObject>()
  /** The parameters of each search for the last row. */
  readonly bounds: (readonly Text[])[] = []
  tables: Record<string, number[]> = { a: [1, 2, 3] }
  now = second(5)
  transactions: OpenTransaction[] = []
  override fields = [
    { name: 'id', type: 'int8', isNotNull: true, isSerial: true, dataTypeModifier: -1 },
    { name: 'at', type: 'timestamptz', isNotNull: true, isSerial: false, dataTypeModifier: -1 }
  ]
  #cursor: Text[][] = []
  #inTransaction: FakeClient | undefined

  override respond(text: string, values: readonly Text[], client: FakeClient): Response {
    const [, table] = /"s"\."(\w+)"/.exec(text) ?? []
    if (table !== undefined && !(table in this.tables)) return refusal('42P01')
    if (/^(BEGIN|DECLARE)/.test(text) && (this.#inTransaction === client) === text.startsWith('BEGIN'))
      return refusal('42601')
    if (/^(BEGIN|COMMIT)/.test(text)) this.#inTransaction = text === 'COMMIT' ? undefined : client
    if (text === 'SELECT now()') return [[this.now]]
    if (text.includes('"isSerial"')) return this.fields
    if (text.includes('"primaryKey"')) return []
    if (text.includes('pg_locks')) return this.transactions
    if (text.includes('relkind'))
      return Object.keys(this.tables).map((name) => ({ database: 'd', schema: 's', name, kind: 'r' }))
    if (text.startsWith('FETCH')) return this.#cursor.splice(0, 2)
    if (!/^DECLARE|LIMIT 1$/.test(text)) return []
    const [after = 0, upTo = Number.POSITIVE_INFINITY] = values
      .filter((value) => /^-?\d+$/.test(`${value}`))
      .map(Number)
    const rows = this.tables[table].filter((id) => id > after && id <= upTo).map((id) => [String(id), second(1)])
    if (!text.startsWith('DECLARE')) {
      this.bounds.push(values)
      return rows.slice(-1)
    }
    this.#cursor = rows
    return []
  }

  async start(given: Settings = {}) {
    const options = { settings: { ...SETTINGS, ...given }, offsets: this.offsets }
    const task = runSource(this, postgresPollingSource(this.world, ''), options)
    await task.pass()
    return { ...task, rows: () => task.records().map(({ topic, value }) => `${topic}${(value as ConnectObject).id}`) }
  }
}

test('a failure of any one statement loses and repeats no row, and each transaction gets its settings', async (t) => {
  for (let step = 0, left = -1; left < 0; step++) {
    const server = new FakeTables(t)
    left = step
    server.intercept = () => left-- === 0 && refusal('57P01')
    const task = await server.start()
    server.tables.a.push(4)
    await task.pass(1500)
    await task.stop()
    assert.deepEqual(task.rows(), ['a1', 'a2', 'a3', 'a4'])
    assert.deepEqual(task.store(), { incrementing: 4 })
    assert.equal(task.warnings.length, left < 0 && server.calls[step] !== 'SELECT 1' ? 1 : 0)
    for (const begin of server.matching(/^BEGIN/)) {
      assert.match(begin, /wanted, true.*DateStyle.*search_path/)
      assert.doesNotMatch(begin, /row_security|IntervalStyle/)
    }
  }
})

test('a stop ends the task without an error, whatever statement it waits for', async (t) => {
  for (const statement of [/^connect/, /set_config/, /^SELECT 1/, /^FETCH/]) {
    const server = new FakeTables(t)
    server.once(statement, () => NO_RESPONSE)
    const task = await server.start()
    await task.stop()
    assert.deepEqual(task.warnings, [])
  }
})

test('a table that fails waits while the others continue, and only failures in a row stop the task', async (t) => {
  const server = Object.assign(new FakeTables(t), { tables: { a: [1], b: [1] } })
  const failures = [true, false, true, true]
  const timesMs: number[] = []
  server.intercept = (text) =>
    /"a".*LIMIT 1$/s.test(text) &&
    timesMs.push(server.world.clock.monotonicMs()) > 0 &&
    failures.shift() &&
    refusal('42501')
  const task = await server.start({ 'query.retry.attempts': '2' })
  await assert.rejects(task.ended(), /query.retry.attempts is 2/)
  assert.deepEqual(task.rows(), ['b1', 'a1'])
  assert.deepEqual(timesMs, [0, 500, 1500, 2000])
})

test('connections are tried at the interval of connection.backoff.ms, but not after a bad certificate', async (t) => {
  for (const [message, endMs] of [
    ['refused', 1000],
    ['CERT_HAS_EXPIRED', 0]
  ] as const) {
    const server = new FakeTables(t)
    server.intercept = () => new Error(message)
    await assert.rejects((await server.start()).ended(), new RegExp(message))
    assert.equal(server.world.clock.monotonicMs(), endMs)
  }
})

test('a search finds new tables, keeps the positions of the others, and follows a drop at once', async (t) => {
  const server = new FakeTables(t)
  const task = await server.start()
  server.tables.b = [1]
  await task.pass(5000)
  assert.deepEqual(task.rows(), ['a1', 'a2', 'a3', 'b1'])
  server.tables = { b: [1, 2] }
  await task.pass(3000)
  assert.deepEqual(task.rows().slice(4), ['b2'])
  assert.equal(task.warnings.length, 1)
})

test('an exclusion that has never matched stops a source, and a dropped table does not', async (t) => {
  const all = { 'table.include.list': '.*' }
  for (const [setting, right, wrong] of [
    ['table.blacklist', 'b', ['B', 's.c']],
    ['table.exclude.list', 's.b', ['b', 's.B', 's.(b|c)']]
  ] as const) {
    const server = Object.assign(new FakeTables(t), { tables: { a: [1], b: [1] } })
    const start = (text: string) => server.start({ ...(setting !== 'table.blacklist' && all), [setting]: text })
    for (const text of wrong) await assert.rejects((await start(text)).ended(), /has never matched a table/)

    const task = await start(right)
    assert.deepEqual(task.rows(), ['a1'])
    for (const record of task.batches.flat()) task.store(record)
    await task.stop()
    Object.assign(server, { tables: { a: [1, 2] } })
    for (const text of wrong) await assert.rejects((await start(`${right},${text}`)).ended(), /has never matched/)
    assert.deepEqual((await start(right)).rows(), ['a2'])
  }
})

test('the offsets of older partitions are continued, unless a newer partition has one', async (t) => {
  const [qualified, oldest] = ['{"protocol":"1","table":"d.s.a"}', '{"table":"a"}']
  const cases: [Record<string, ConnectObject>, written: string][] = [
    [{ [PARTITION]: { incrementing: 2 }, [qualified]: { incrementing: 1 } }, PARTITION],
    [{ [PARTITION]: {}, [qualified]: { incrementing: 2 } }, qualified],
    [{ [oldest]: { incrementing: 2 } }, PARTITION]
  ]
  for (const [offsets, written] of cases) {
    const server = Object.assign(new FakeTables(t), { offsets: new Map(Object.entries(offsets)) })
    const task = await server.start()
    assert.deepEqual(task.rows(), ['a3'])
    assert.deepEqual(JSON.stringify(task.records()[0].partition), written)
  }
})

test('a source that starts now keeps that time, for a restart before its first row and for later tables', async (t) => {
  const server = new FakeTables(t)
  const settings = { ...TIMES, 'timestamp.initial': '-1' }
  server.tables = { a: [] }
  const task = await server.start(settings)
  for (const record of task.batches.flat()) task.store(record)
  Object.assign(server, { now: second(9), tables: { a: [], b: [] } })
  await task.pass(5000)
  await task.stop()
  task.store()
  assert.deepEqual((await server.start(settings)).batches, [])
  assert.deepEqual(new Set(server.bounds.map(([start]) => start)), new Set([second(5)]))
})

test('the bounds of the first poll come from the offset, and otherwise from the settings', async (t) => {
  const initial = { ...BOTH, 'timestamp.initial.ms': '2000', 'incrementing.initial': '7' }
  const cases: [Settings, ConnectObject, Text[]][] = [
    [{ ...initial, 'timestamp.delay.interval.ms': '1000' }, {}, [second(2), '7', second(4)]],
    [{ ...initial, 'timestamp.delay.interval.ms': '' }, {}, [second(2), '7', second(0)]],
    [initial, { timestamp: 3000, incrementing: 8 }, [second(3), '8', second(5)]],
    [initial, { incrementing: 8 }, [second(0), '8', second(5)]],
    [{ ...initial, 'connector.class': AIVEN_CLASS }, { incrementing: 8 }, [second(2), '8', second(5)]],
    [{}, { timestamp: 3000, incrementing: 8 }, ['8']]
  ]
  for (const [settings, offset, bounds] of cases) {
    const server = new FakeTables(t)
    server.offsets.set(PARTITION, offset)
    assert.deepEqual((await server.start(settings)).records(), [])
    assert.deepEqual(server.bounds, [bounds])
  }
})

test('a task stores whether its source sweeps, from the setting, an earlier decision or the offsets', async (t) => {
  const decision = '{"sweep":"tables"}'
  const position = { [PARTITION]: { timestamp: 3000 } }
  const cases: [Settings, Record<string, ConnectObject>, written: boolean[]][] = [
    [{}, {}, [true]],
    [{}, position, [false]],
    [{}, { ...position, [decision]: { isSwept: true } }, []],
    [{}, { [decision]: { isSwept: false } }, []],
    [{ 'timestamp.sweep': 'true' }, { [decision]: { isSwept: false } }, [true]],
    [{ 'timestamp.sweep': 'false' }, {}, [false]],
    [{ mode: 'incrementing' }, {}, []]
  ]
  for (const [settings, offsets, written] of cases) {
    const server = Object.assign(new FakeTables(t), { tables: { a: [] }, offsets: new Map(Object.entries(offsets)) })
    const { batches } = await server.start({ ...TIMES, ...settings })
    assert.deepEqual(
      batches.flat().map(({ partition, offset, storesOffsets }) => [JSON.stringify(partition), offset, storesOffsets]),
      written.map((isSwept) => [decision, { isSwept }, true])
    )
  }
})

test('an offset that another task of a new source has just stored does not count as inherited', async (t) => {
  const server = Object.assign(new FakeTables(t), { tables: { a: [] } })
  const get = server.offsets.get.bind(server.offsets)
  server.offsets.get = (partition) => {
    const offset = get(partition)
    server.offsets.set('{"sweep":"tables"}', { isSwept: true }).set(PARTITION, { timestamp: 3000 })
    return offset
  }
  assert.deepEqual((await server.start(TIMES)).batches, [])
})

test('the mode bulk reads all rows each time, with the columns that the table has then', async (t) => {
  const server = new FakeTables(t)
  const task = await server.start({ mode: 'bulk', 'transaction.isolation.mode': 'REPEATABLE_READ' })
  server.fields[1].type = 'point'
  await task.pass(2000)
  const schemas = new Set(task.records().map(({ valueSchema }) => valueSchema))
  assert.equal(task.rows().length, 9)
  assert.deepEqual(task.records()[3].value, { id: 1 })
  assert.equal(schemas.size, 2)
  assert.equal(task.warnings.length, 1)
  assert.equal(server.matching(/^BEGIN ISOLATION LEVEL REPEATABLE READ;/).length, 3)
})

test('columns and rows that would be read wrongly end the task at once', async (t) => {
  const named = { 'incrementing.column.name': 'id' }
  const zones = { ...TIMES, 'timestamp.column.name': 'id,at', 'db.timezone': 'Europe/Prague' }
  const cases: [Settings, id: object, RegExp, row?: Text[]][] = [
    [{}, { isSerial: false }, /no serial column/],
    [{}, { name: 'at' }, /two columns named at/],
    [named, { name: 'ID' }, /has no column id/],
    [named, { type: 'text' }, /has the type text/],
    [named, { isNotNull: false }, /null in id would never be read/],
    [{ ...TIMES, 'timestamp.column.name': 'id' }, { type: 'timestamp', isNotNull: false }, /would never be read/],
    [zones, { type: 'timestamp' }, /with and without a zone/],
    [{ 'incrementing.column.mapping': 'other:id' }, {}, /0 patterns/],
    [{ 'incrementing.column.mapping': 's.a:id,.*:at' }, {}, /2 patterns/],
    [{ ...named, 'validate.non.null': 'false' }, { isNotNull: false }, /is null in a row/, [null, second(1)]],
    [{}, {}, /column at of s.a: the value is null/, ['1', null]],
    [{}, {}, /column at of s.a: the time is infinite/, ['1', 'infinity']]
  ]
  for (const [settings, id, message, row] of cases) {
    const server = new FakeTables(t)
    Object.assign(server.fields[0], id)
    server.once(/^FETCH/, () => row && [row])
    await assert.rejects((await server.start(settings)).stop(), message)
  }
})

test('only a mode with ids promises each row once, and foreign offsets are refused', () => {
  const { isExactlyOnce, checkOffsets, check } = postgresPollingSource(new FakeServer().world, '')
  assert.deepEqual(
    [{}, BOTH, TIMES, { mode: 'bulk' }].map((mode) => isExactlyOnce?.({ ...SETTINGS, ...mode })),
    [true, true, false, false]
  )
  checkOffsets?.({}, [{ partition: {}, offset: null }])
  checkOffsets?.({}, [{ partition: { sweep: 'tables' }, offset: { isSwept: true } }])
  assert.throws(() => checkOffsets?.({}, [{ partition: {}, offset: { incrementing: 1.5 } }]), /whole numbers/)
  for (const name of ['column.exclude.list', 'column.mask.with.3.chars'])
    assert.throws(() => check?.({ ...SETTINGS, [name]: 's.a.at' }, {}), /would publish the columns/)
  assert.throws(() => check?.({ ...SETTINGS, mode: 'timestamp' }, {}), /timestamp.column.name/)
})

test('the loss of an idle connection does not count as a failed poll', async (t) => {
  const server = new FakeTables(t)
  const task = await server.start({ 'query.retry.attempts': '1' })
  server.disconnect()
  server.tables.a.push(4)
  await task.pass(1000)
  assert.equal(task.rows().at(-1), 'a4')
  assert.deepEqual(task.warnings, [])
})

test('a failed poll is followed by a backoff even without intervals', async (t) => {
  const server = new FakeTables(t)
  server.intercept = (text) => text.startsWith('BEGIN') && refusal('42501')
  const task = await server.start({ 'connection.backoff.ms': '0', 'query.retry.attempts': '3' })
  await task.pass(100)
  await task.stop()
  assert.equal(task.warnings.length, 2)
})

test('of two time columns the first with a value counts, and the id orders the rows of one time', async (t) => {
  const server = new FakeTables(t)
  server.fields.push({ ...server.fields[1], name: 'changed', isNotNull: false })
  server.once(/^FETCH/, () => [
    ['1', second(1), null],
    ['2', second(1), second(2)]
  ])
  server.respond = (text, values, client) =>
    text.endsWith('LIMIT 1')
      ? [['2', second(1), second(2)]]
      : FakeTables.prototype.respond.call(server, text, values, client)
  server.tables.a = []
  const task = await server.start({ ...BOTH, 'timestamp.column.name': 'changed,at' })
  assert.deepEqual(
    task.records().map(({ offset }) => offset.timestamp),
    [1000, 2000]
  )
  assert.match(server.matching(/^DECLARE/)[0], /ORDER BY COALESCE\("changed","at"\),"id"/)
})

test('rows wait for the transactions that were open when they were seen, and for no later one', async (t) => {
  const running = (id: string): OpenTransaction => ({ kind: 'running', id, name: `process ${id}` })
  const prepared = (id: string): OpenTransaction => ({ kind: 'prepared', id, name: `gid ${id}` })
  const primary = (id: string, end: string): OpenTransaction => ({ kind: 'primary', id, end, name: `xid ${id}` })
  for (const [first, later, last] of [
    [[running('1')], [running('1'), running('2')], [running('2')]],
    [[running('1')], [prepared('7')], [prepared('8'), running('7')]],
    [[primary('8', '10')], [primary('9', '20')], [primary('10', '30')]]
  ]) {
    const server = Object.assign(new FakeTables(t), { tables: { a: [1, 3] }, transactions: first })
    const task = await server.start({ 'poll.interval.ms': '3600000' })
    server.transactions = later
    await task.pass(59_000)
    assert.deepEqual([task.rows(), task.warnings], [[], []])

    await task.pass(5000)
    assert.equal(task.warnings.length, 1)
    assert.match(task.warnings[0], new RegExp(`s.a are delayed until ${later[0].name} ends`))

    // The row 4 belongs to a transaction that is still open.
    Object.assign(server, { tables: { a: [1, 2, 3, 5] }, transactions: last })
    await task.pass(1000)
    assert.deepEqual(task.rows(), ['a1', 'a2', 'a3'])
    await task.stop()
  }
})
