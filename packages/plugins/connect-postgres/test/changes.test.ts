// Messages of the stream that need the catalog, a table or a waiting snapshot to become records.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConnectObject, DataError, RetriableError, type SourceRecord } from '@odradek/connect'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { complete } from '@odradek/testkit/virtual-time'
import { Changes } from '../src/changes.ts'
import { Database } from '../src/database.ts'
import type { Message, Relation, Tuple } from '../src/pgoutput.ts'
import { fromOffset, type Position } from '../src/position.ts'
import type { Session } from '../src/session.ts'
import { UnreadableTables } from '../src/snapshots/unreadable.ts'
import { readSourceSettings } from '../src/source-settings.ts'
import { LoggedWrites } from '../src/tables/logged-writes.ts'
import { refusal } from './fake-driver.ts'
import { describe, FakePrimary, SETTINGS, TYPES } from './fake-primary.ts'

const PLACEHOLDER = '__debezium_unavailable_value'
const DEBEZIUM = { 'record.format': 'debezium' }
const PLACEHOLDERS = { 'unavailable.value.reselect': 'false' }
const UP_TO_5 = { tables: '', partial: { tableId: 1, order: '', last: ['5'] } }
const SNAPSHOT = { lsn: 300n, isCopied: async (_: unknown, __: unknown, [id]: Tuple) => Number(id) <= 5 }
const TRUNCATE: Message = { kind: 'truncate', lsn: 150n, tableIds: [9, 1] }

const begin = (commitLsn = 200n): Message => ({ kind: 'begin', lsn: 110n, commitLsn, timeUs: 0, id: 9 })
const notice = (lsn: bigint, isTransactional = false, prefix = 'p'): Message => ({
  kind: 'message',
  lsn,
  isTransactional,
  prefix,
  content: Buffer.of()
})
const fields = ({ value }: SourceRecord) => value as Record<string, ConnectObject>

function update(before: Tuple | undefined, after: Tuple): Message {
  return { kind: 'row', op: 'u', lsn: 150n, tableId: 1, before, after }
}

const PLAIN = update(undefined, ['1', 'x'])
const TOASTED = update(undefined, ['1', undefined])

async function open(given = {}, position: Partial<Position> = {}, { isExactlyOnce = true } = {}) {
  const server = new FakePrimary().create('a')
  const settings = readSourceSettings({ ...SETTINGS, ...given })
  const warnings: string[] = []
  const source = partial<Session>({
    ...server,
    settings,
    address: settings.address,
    signal: new AbortController().signal,
    context: { isExactlyOnce },
    unreadable: new UnreadableTables(server.world, partial({ log() {} }), settings),
    headers: [],
    topicOwners: new Map(),
    loggedWrites: new LoggedWrites(),
    warn: (message: string) => warnings.push(message)
  })
  const changes = new Changes(
    { ...source, database: await Database.open(source) },
    { ...fromOffset({ system: '1', lsn: '0/64' }), ...position },
    'tables' in position ? (SNAPSHOT as never) : undefined
  )
  const logged = structuredClone(server.tables.a)
  const relation = (change: Partial<Relation> = {}): Message => ({
    kind: 'relation',
    relation: { ...logged, isKeyPrimary: change.key === undefined, ...change }
  })
  const send = async (...messages: Message[]) => {
    const records: SourceRecord[] = []
    for (const message of messages) records.push(...(await complete(server.world, changes.toRecords(message), 50)))
    return records
  }
  const events = async (...messages: Message[]) => (await send(begin(), relation(), ...messages)).map(describe)
  server.intercept = (text, [id]) => text.startsWith('SELECT "note"') && [[`stored${id}`]]
  return { server, changes, logged, warnings, relation, send, events }
}

test('an update of the key gives the halves that lie in the copied part of its table', async () => {
  for (const [from, to, exactlyOnce, atLeastOnce] of [
    ['1', '1', ['u a1 x'], ['u a1 x']],
    ['1', '2', ['d a1', 'c a2 x'], ['d a1', 'c a2 x']],
    ['1', '8', ['d a1'], ['d a1']],
    ['8', '1', ['c a1 x'], ['d a8', 'c a1 x']],
    ['8', '9', [], ['d a8']],
    ['8', '8', [], []]
  ] as const)
    for (const isExactlyOnce of [true, false]) {
      const { events } = await open({}, UP_TO_5, { isExactlyOnce })
      assert.deepEqual(await events(update([from, null], [to, 'x'])), isExactlyOnce ? exactlyOnce : atLeastOnce)
    }
  const { events } = await open({ 'message.key.columns': 'public.a:note' }, UP_TO_5)
  assert.deepEqual(await events(update(['1', null], ['8', 'x']), update(['9', null], ['2', 'y'])), ['d a', 'c a y'])
})

test('only the last record of a change has the offset after it', async () => {
  const { send, relation } = await open({ ...DEBEZIUM, 'tombstones.on.delete': 'true' })
  const records = await send(begin(), relation(), update(['1', null], ['2', 'x']))
  assert.deepEqual(
    records.map(({ offset, value, headers }) => [
      offset.changes,
      value === null,
      headers?.[0].name,
      headers?.[0].value
    ]),
    [
      [0, false, '__debezium.newkey', { id: 2 }],
      [0, true, '__debezium.newkey', { id: 2 }],
      [1, false, '__debezium.oldkey', { id: 1 }]
    ]
  )
})

test('a truncate is reported if the topic may have rows of its table, and is a warning when it is skipped', async () => {
  for (const [position, isExactlyOnce, expected] of [
    [{}, true, ['t a']],
    [UP_TO_5, true, ['t a']],
    [{ tables: '' }, true, []],
    [{ tables: '' }, false, ['t a']]
  ] as const) {
    const { events, warnings } = await open({ 'skipped.operations': 'none' }, position, { isExactlyOnce })
    assert.deepEqual(await events(TRUNCATE), expected)
    assert.deepEqual(warnings, [])
  }
  const { events, warnings } = await open({ 'skipped.operations': 't,u' })
  assert.deepEqual(await events(TRUNCATE, PLAIN), [])
  assert.equal(warnings.length, 1)
})

test('the position passes neither an open transaction nor a waiting snapshot, and never goes back', async () => {
  const { send, changes, relation } = await open(DEBEZIUM, { tables: '1' })
  const steps: [Message, lsn: bigint, changes: number, records: number][] = [
    [{ kind: 'keepalive', lsn: 50n }, 100n, 0, 0],
    [notice(105n), 105n, 0, 1],
    [relation(), 105n, 0, 0],
    [begin(), 200n, 0, 0],
    [PLAIN, 200n, 1, 1],
    [notice(160n, true), 200n, 2, 1],
    [{ kind: 'keepalive', lsn: 250n }, 200n, 2, 0],
    [{ kind: 'commit', lsn: 210n }, 210n, 0, 0],
    [{ kind: 'keepalive', lsn: 250n }, 250n, 0, 0],
    [begin(260n), 260n, 0, 0],
    [PLAIN, 260n, 1, 1],
    [{ kind: 'commit', lsn: 270n }, 270n, 0, 0],
    [notice(301n), 300n, 0, 0]
  ]
  for (const [message, ...expected] of steps) {
    const { length } = await send(message)
    assert.deepEqual([changes.position.lsn, changes.position.changes, length], expected)
  }
  await assert.rejects(send(PLAIN), /outside of a transaction/)
})

test('the origin and the counts of a transaction end with it, and a message with another prefix is omitted', async () => {
  const given = { ...DEBEZIUM, 'provide.transaction.metadata': 'true', 'message.prefix.include.list': 'p' }
  const { send, relation } = await open(given)
  const inside = await send(begin(), { kind: 'origin', lsn: 1n, name: 'far' }, relation(), PLAIN, PLAIN)
  const [end, lone, ...others] = await send({ kind: 'commit', lsn: 210n }, notice(220n), notice(230n, false, 'q'))
  assert.deepEqual(inside.map(describe), ['db.transaction', 'u a1 x', 'u a1 x'])
  assert.deepEqual(others, [])
  assert.deepEqual(fields(end).data_collections, [{ data_collection: 'public.a', event_count: 2 }])
  assert.equal(fields(inside[1]).source.origin, 'far')
  assertFields(lone.value, {
    transaction: null,
    source: { origin: null, txId: null, sequence: '["210","220"]' }
  })
})

test('a table that gets an excluded name has no more records', async () => {
  const { events, relation } = await open({ 'table.exclude.list': 'public.secret' })
  assert.deepEqual(await events(PLAIN, relation({ name: 'secret' }), PLAIN), ['u a1 x'])
})

test('under REPLICA IDENTITY FULL the key outlasts a new name of its column and the end of its table', async () => {
  for (const settings of [{}, DEBEZIUM]) {
    const { server, send, relation } = await open(settings)
    await send(begin())
    const key = async () => (await send(relation({ key: [] }), PLAIN))[0].key
    Object.assign(server.tables.a, { key: ['renamed'], uniqueKey: ['renamed'] }).columns[0].name = 'renamed'
    server.tables.a.columns[0].typeId = 1
    assert.equal(await key(), null)
    server.tables.a.columns[0].typeId = 0
    assert.deepEqual(await key(), { id: 1 })
    delete server.tables.a
    assert.deepEqual(await key(), { id: 1 })
  }
})

test('a change keeps the primary key of its time when the catalog has another', async () => {
  for (const uniqueKey of [['note'], ['id', 'note'], []]) {
    const { server, send, relation } = await open(DEBEZIUM)
    server.tables.a.uniqueKey = uniqueKey
    assert.deepEqual((await send(begin(), relation(), PLAIN))[0].key, { id: 1 })
  }
})

test('a large value that the log omits comes from the old row, or from the table where a placeholder would not do', async () => {
  for (const [settings, message, expected, bytes] of [
    [PLACEHOLDERS, TOASTED, [`u a1 ${PLACEHOLDER}`], 0],
    [DEBEZIUM, TOASTED, [`u a1 ${PLACEHOLDER}`], 0],
    [{ ...PLACEHOLDERS, 'column.mask.with.3.chars': '.*note' }, TOASTED, [`u a1 ${PLACEHOLDER}`], 0],
    [{}, TOASTED, ['u a1 stored1'], 7],
    [{}, update(['1', 'old'], ['1', undefined]), ['u a1 old'], 0],
    [PLACEHOLDERS, update(['1', null], ['2', undefined]), ['d a1', 'c a2 stored2'], 7]
  ] as const) {
    const { events, changes, server } = await open(settings)
    assert.deepEqual(await events(message), expected)
    assert.deepEqual(changes.reselectedBytes, bytes)
    assert.equal(server.matching(/ONLY/).length, Math.sign(bytes))
  }
  const { server, logged, events, warnings } = await open()
  for (const table of [logged, server.tables.a]) table.columns[1].typeId = 0
  server.once(/^SELECT "note"/, () => [['7']])
  assert.deepEqual(await events(TOASTED, TOASTED), ['u a1 7', 'u a1'])
  assert.equal(warnings.length, 1)
})

test('a large value is not read from a table that has changed since, and a failure to read it does not produce a placeholder', async () => {
  const changes: ((run: Awaited<ReturnType<typeof open>>) => unknown)[] = [
    ({ server }) => delete server.tables.a,
    ({ server, logged }) => [server.tables.a.key.pop(), logged.key.pop()],
    ({ server }) => Object.assign(server.tables.a.columns[0], { typeId: 1 }),
    ({ server }) => Object.assign(server.tables.a.columns[1], { typeId: 0 }),
    ({ server }) => Object.assign(server.tables.a.columns[1], { modifier: 9 })
  ]
  for (const change of changes) {
    const run = await open()
    change(run)
    assert.ok((await run.events(TOASTED))[0].endsWith(PLACEHOLDER), String(change))
  }
  for (const code of ['42P01', '42703', '22012']) {
    const { server, events } = await open()
    server.once(/^SELECT "note"/, () => refusal(code))
    await assert.rejects(events(TOASTED), (error) => error instanceof RetriableError === (code !== '22012'))
  }
})

test('the catalog and the table are read only when the transaction is visible, which has a limit', async () => {
  const { server, send, relation } = await open()
  const waitedMs = async (hiddenMs: number, ...messages: Message[]) => {
    const { monotonicMs } = server.world.clock
    const startMs = monotonicMs()
    server.intercept = (text) => monotonicMs() < startMs + hiddenMs && (text.includes('pg_locks') ? [[]] : undefined)
    await send(...messages)
    return monotonicMs() - startMs
  }
  assert.equal(await waitedMs(100, begin(), relation()), 100)
  assert.equal(await waitedMs(100, PLAIN), 0)
  assert.equal(await waitedMs(100, TOASTED), 100)
  assert.equal(await waitedMs(100, TOASTED, relation()), 0)
  assert.equal(await waitedMs(5000, begin(250n), TOASTED), 5000)
  await assert.rejects(waitedMs(5050, begin(260n), TOASTED), RetriableError)
})

test('a value that cannot be converted becomes null only on request, and never in a key or a required field', async () => {
  const convert = async (mode: string, settings = {}, column = {}) => {
    const { server, events, warnings } = await open({
      ...DEBEZIUM,
      'event.converting.failure.handling.mode': mode,
      ...settings
    })
    server.intercept = (text) => text.includes('moneyDigits') && [TYPES[0], { ...TYPES[1], name: 'numeric' }]
    Object.assign(server.tables.a.columns[1], column)
    return [await events(update(undefined, ['1', 'NaN'])), warnings.length]
  }
  assert.deepEqual(await convert('warn'), [['u a1'], 1])
  await assert.rejects(convert('fail'), DataError)
  await assert.rejects(convert('warn', { 'message.key.columns': 'public.a:note' }), DataError)
  await assert.rejects(convert('warn', {}, { isRequired: true }), DataError)
})

test('a key of an unknown type and two columns with one adjusted name are refused', async () => {
  const unknown = await open(DEBEZIUM)
  unknown.server.intercept = (text) => text.includes('moneyDigits') && [{ ...TYPES[0], kind: 'c' }]
  await assert.rejects(unknown.events(), /the key needs the column public.a.id/)
  const { logged, events } = await open({ ...DEBEZIUM, 'field.name.adjustment.mode': 'avro' })
  logged.columns.push(...['a-b', 'a+b'].map((name) => ({ ...logged.columns[1], name })))
  await assert.rejects(events(), /two columns of public.a one name/)
})

test('an update is skipped as unchanged only on request, with its whole old row and its old key', async () => {
  const skips = {
    'skip.messages.without.change': 'true',
    'column.exclude.list': '.*id',
    'message.key.columns': 'public.a:id'
  }
  const [same, moved] = [update(['1', null], ['1', null]), update(['1', 'x'], ['2', 'x'])]
  const { events, relation } = await open(skips)
  assert.deepEqual(await events(same, relation({ key: [] }), same, moved), ['u a1', 'd a1', 'c a2 x'])
  assert.deepEqual(await (await open()).events(relation({ key: [] }), same), ['u a1'])
})

test("Odradek's format has the counts of transactions on request, and never Debezium's headers", async () => {
  const { send, relation } = await open({ 'provide.transaction.metadata': 'true' })
  const [, , created] = await send(begin(), relation(), update(['1', null], ['2', 'x']))
  assert.equal(fields(created).transaction.total_order, 2)
  assert.deepEqual(created.headers, [])
  assert.ok(created.valueSchema?.fields?.some(({ name }) => name === 'transaction'))
})

test('a change of one of two columns moves a key, and a BEGIN has the offset before its first change', async () => {
  const { send, relation } = await open({ 'provide.transaction.metadata': 'true' })
  const records = await send(begin(), relation({ key: ['id', 'note'] }), update(['1', 'x'], ['1', 'y']))
  assert.deepEqual(records.map(describe), ['db.transaction', 'd a1', 'c a1 y'])
  assert.equal(records[0].offset.changes, 0)
})

test('the copied part of one table says nothing about the rows of another', async () => {
  const { events } = await open(
    { 'skipped.operations': 'none' },
    { ...UP_TO_5, partial: { ...UP_TO_5.partial, tableId: 2 } }
  )
  assert.deepEqual(await events(PLAIN, TRUNCATE), [])
})

test('each of two omitted values gets its own column, unless a part of the key has left the table', async () => {
  const { server, logged, send, relation } = await open()
  for (const { columns } of [logged, server.tables.a])
    columns.push(...['part', 'more'].map((name, i) => ({ ...columns[1], name, number: 3 + i })))
  server.intercept = (text, key) => text.startsWith('SELECT "note"') && [[`note ${key}`, `more ${key}`]]
  const messages = [begin(), relation({ key: ['id', 'part'] }), update(undefined, ['1', undefined, 'p', undefined])]
  assert.deepEqual(fields((await send(...messages))[0]).after, { id: 1, note: 'note 1,p', part: 'p', more: 'more 1,p' })
  server.tables.a.columns.splice(2, 1)
  assert.equal(fields((await send(...messages.slice(1)))[0]).after.note, PLACEHOLDER)
})
