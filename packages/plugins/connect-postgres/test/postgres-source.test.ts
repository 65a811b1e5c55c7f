// The source without a server: a stub answers the queries of the catalog. Expected values of Debezium's format are
// those of Debezium 3.7.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConnectObject, JsonConverter, type SourceRecord } from '@odradek/connect'
import { partial } from '@odradek/testkit/partial'
import { createNodeWorld } from '@odradek/world/node'
import { Changes } from '../src/changes.ts'
import { debeziumMapping } from '../src/columns/debezium-types.ts'
import type { Message, Tuple } from '../src/pgoutput.ts'
import { fromOffset, type Position, toOffset } from '../src/position.ts'
import type { Session } from '../src/session.ts'
import { findGap, parseHistory } from '../src/slot.ts'
import { type Format, readSourceSettings } from '../src/source-settings.ts'
import { LoggedWrites } from '../src/tables/logged-writes.ts'

const SETTINGS = {
  'topic.prefix': 'db',
  'database.hostname': '127.0.0.1',
  'database.dbname': 'd',
  'database.user': 'u'
}
const TYPES = ['int4', 'text'].map((name, id) => ({ id, name, isBuiltIn: true, kind: 'b', labels: null }))
const COLUMNS = [
  { name: 'b', typeId: 0, modifier: -1, isRequired: true, default: "nextval('s'::regclass)" },
  { name: 'a', typeId: 0, modifier: -1, isRequired: true, default: null },
  { name: 'note', typeId: 1, modifier: -1, isRequired: true, default: null }
]
const RELATION = { id: 7, schema: 'public', name: 't', columns: COLUMNS, key: ['b', 'a'], isKeyPrimary: true }
const START: Position = {
  format: 'debezium',
  system: '1',
  timeline: 1,
  lsn: 100n,
  changes: 0,
  tables: undefined,
  partial: undefined,
  scope: undefined,
  requests: []
}
const world = createNodeWorld()

const change = (op: 'c' | 'u' | 'd', before?: Tuple, after?: Tuple): Message => ({
  kind: 'row',
  op,
  lsn: 150n,
  tableId: 7,
  before,
  after
})
const INSERT = change('c', undefined, ['1', '2', 'secret'])

/** The records of one transaction. */
async function stream(
  messages: Message[],
  {
    settings = {},
    position = {},
    identity = RELATION.key
  }: { settings?: object; position?: Partial<Position>; identity?: string[] } = {}
): Promise<SourceRecord[]> {
  const start = { ...START, ...position }
  const objects = async (query: string) =>
    query.includes('droppedBy') ? [] : query.includes('uniqueKey') ? [{ ...RELATION, uniqueKey: ['a', 'b'] }] : TYPES
  const session = partial<Session>({
    world,
    settings: readSourceSettings({ ...SETTINGS, ...settings }, start.format),
    database: { objects, query: async () => [] },
    context: {},
    headers: [],
    topicOwners: new Map(),
    loggedWrites: new LoggedWrites(),
    warn: () => undefined
  })
  const changes = new Changes(session, start, undefined)
  const all: Message[] = [
    { kind: 'begin', lsn: 110n, commitLsn: 200n, timeUs: 0, id: 9 },
    { kind: 'relation', relation: { ...RELATION, key: identity, isKeyPrimary: identity === RELATION.key } },
    ...messages,
    { kind: 'commit', lsn: 210n }
  ]
  const records: SourceRecord[] = []
  for (const message of all) records.push(...(await changes.toRecords(message)))
  return records
}

const fields = ({ value }: SourceRecord) => value as Record<string, ConnectObject>

async function keyText(format: Format): Promise<string> {
  const [{ keySchema = null, key = null }] = await stream([INSERT], { position: { format } })
  return String(new JsonConverter().fromConnect(keySchema, key))
}

test("Debezium's keys have the order of the index and the defaults of their columns", async () => {
  assert.equal(
    await keyText('debezium'),
    '{"schema":{"type":"struct","fields":[{"type":"int32","optional":false,"field":"a"},{"type":"int32","optional":false,"default":0,"field":"b"}],"optional":false,"name":"db.public.t.Key"},"payload":{"a":2,"b":1}}'
  )
})

test('an offset without a format keeps the keys of its topics', async () => {
  const position = fromOffset({ system: '1', lsn: '0/64', changes: 0, tables: '7:8', partial: null })
  assert.equal(
    await keyText(position.format),
    '{"schema":{"type":"struct","fields":[{"type":"int32","optional":false,"field":"b"},{"type":"int32","optional":false,"field":"a"}],"optional":false,"name":"db.public.t.Key"},"payload":{"b":1,"a":2}}'
  )
  for (const one of [position, { ...START, tables: '7', scope: 'x' }]) assert.deepEqual(fromOffset(toOffset(one)), one)
})

test('changes of a table that is not copied are omitted only during the first snapshot', async () => {
  assert.equal((await stream([INSERT], { position: { tables: '5' } })).length, 0)
  assert.equal((await stream([INSERT], { position: { tables: '5', scope: '' } })).length, 1)
  const settings = { 'snapshot.include.collection.list': 'public.other' }
  assert.equal((await stream([INSERT], { position: { tables: '5' }, settings })).length, 1)
})

test('the old row of a delete has empty values in required fields, but a key is never made up', async () => {
  const [deleted, tombstone] = await stream([change('d', ['1', '2', null])])
  assert.deepEqual(fields(deleted).before, { b: 1, a: 2, note: '' })
  assert.deepEqual(tombstone.key, { a: 2, b: 1 })
  assert.equal(tombstone.value, null)
  const old = [null, null, 'n']
  const records = await stream([change('u', old, ['1', '2', 'm']), change('d', old)], { identity: ['note'] })
  assert.deepEqual(
    records.slice(0, 2).map((record) => [fields(record).op, record.key]),
    [
      ['u', { a: 2, b: 1 }],
      ['d', null]
    ]
  )
})

test('the counts of a transaction include the changes before a restart', async () => {
  const settings = { 'provide.transaction.metadata': 'true' }
  const records = await stream([INSERT, INSERT], { settings, position: { lsn: 200n, changes: 1 } })
  assert.deepEqual(
    records.map((record) => [
      record.topic,
      fields(record).transaction?.total_order ?? fields(record).event_count,
      record.offset.lsn
    ]),
    [
      ['db.public.t', 2, '0/C8'],
      ['db.transaction', 2, '0/D2']
    ]
  )
})

test('a mask wins over a truncation, and only an update without a change is skipped', async () => {
  const settings = {
    'column.truncate.to.2.chars': '.*note',
    'column.mask.with.3.chars': '.*note',
    'skip.messages.without.change': 'true'
  }
  const row = ['1', '2', 'secret']
  const records = await stream([change('u', row, row), change('u', row, ['1', '2', 'other'])], {
    settings,
    identity: []
  })
  assert.deepEqual(
    records.map((record) => fields(record).after),
    [{ b: 1, a: 2, note: '***' }]
  )
})

test('a promoted standby is accepted only if it has the log up to the offset', () => {
  const history = parseHistory('1\t0/64\tno recovery target specified\n\n2\t0/C8\tno recovery target specified\n')
  const gap = (known: Partial<Position>): boolean =>
    findGap({ ...START, ...known }, { isLost: false, lsn: '0/1' }, { system: '1', timeline: 4, lsn: 900n, history }) !==
    undefined
  const safe = [{}, { timeline: 2, lsn: 200n }, { timeline: 4, lsn: 800n }, { timeline: undefined, lsn: 800n }]
  assert.deepEqual(safe.map(gap), [false, false, false, false])
  assert.deepEqual([{ lsn: 101n }, { changes: 1 }, { timeline: 3 }].map(gap), [true, true, true])
})

test("values have Debezium's form", () => {
  const { modes } = readSourceSettings(SETTINGS, 'debezium')
  const cases = [
    ['interval', -1, 'P1Y2M3DT4H5M6.78S', 37091106780000],
    ['interval', -1, 'PT-5M', -300000000],
    ['timetz', -1, '01:02:03.5+05:30', '19:32:03.5Z'],
    ['timestamptz', 2, '2024-02-28 23:00:00.5+00', '2024-02-28T23:00:00.50Z'],
    ['timestamp', -1, 'infinity', 2n ** 63n - 1n],
    ['numeric', -1, '1.2500', { scale: 2, value: Buffer.from([125]) }],
    ['bit', 12, '101000000011', Buffer.from([3, 10])],
    ['hstore', -1, '"b"=>NULL, "zeta"=>"1"', '{"zeta":"1","b":null}']
  ] as const
  for (const [name, modifier, text, value] of cases)
    assert.deepEqual(debeziumMapping({ name, modifier, labels: null, moneyDigits: 2 }, modes)?.parse(text), value)
  const money = debeziumMapping({ name: 'money', modifier: -1, labels: null, moneyDigits: 2 }, modes)
  assert.equal(String(money?.parse('-1.234,50 €')), '-1234.50')
})
