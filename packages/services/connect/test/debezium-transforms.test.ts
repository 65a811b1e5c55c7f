import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import { JsonConverter } from '../src/converters/json-converter.ts'
import type { ConnectRecord, ConnectValue, Schema } from '../src/index.ts'
import { eventRouter } from '../src/transforms/debezium/event-router.ts'
import { expandJson } from '../src/transforms/debezium/expand-json.ts'
import { debeziumTransforms } from '../src/transforms/debezium/index.ts'
import { extractNewRecordState } from '../src/transforms/debezium/new-record-state.ts'
import { logicalTableRouter } from '../src/transforms/debezium/topic-router.ts'

const record: ConnectRecord = {
  topic: 't',
  partition: 0,
  keySchema: null,
  key: 1,
  valueSchema: null,
  value: null,
  timestamp: 0,
  headers: []
}
const source = { table: 'items' }

test('each mode decides about a delete and its tombstone', () => {
  const rewritten = { id: 1, __deleted: 'true' }
  const mode = 'delete.tombstone.handling.mode'
  const cases: [Record<string, string>, (ConnectValue | undefined)[]][] = [
    [{}, [null, undefined]],
    [{ [mode]: 'drop' }, [undefined, undefined]],
    [{ [mode]: 'rewrite' }, [rewritten, undefined]],
    [{ [mode]: 'rewrite-with-tombstone' }, [rewritten, null]],
    [{ [mode]: 'delete-to-tombstone' }, [null, undefined]],
    [{ 'delete.handling.mode': 'rewrite', 'drop.tombstones': 'false' }, [rewritten, null]]
  ]
  const values = [{ op: 'd', source, before: { id: 1 }, after: null }, null]
  for (const [settings, expected] of cases)
    assert.deepEqual(
      values.map((value) => extractNewRecordState(settings)({ ...record, value })?.value),
      expected
    )
})

test('fields of the envelope become fields and headers of the row', () => {
  const struct = (fields: Record<string, Schema>): Schema => ({
    type: 'STRUCT',
    optional: false,
    fields: Object.entries(fields).map(([name, schema]) => ({ name, schema }))
  })
  const text: Schema = { type: 'STRING', optional: true }
  const transform = extractNewRecordState({ 'add.fields': 'op,source.table', 'add.headers': 'table:from' })
  const valueSchema = struct({ op: text, source: struct({ table: text }), after: struct({ id: text }) })
  assert.deepEqual(transform({ ...record, valueSchema, value: { op: 'c', source, after: { id: 'a' } } }), {
    ...record,
    valueSchema: struct({ id: text, __op: text, __source_table: text }),
    value: { id: 'a', __op: 'c', __source_table: 'items' },
    headers: [{ name: '__from', schema: text, value: 'items' }]
  })
})

test('a whole float without a schema stays a float', () => {
  const converter = new JsonConverter({ 'schemas.enable': 'false' })
  const { value } = converter.toConnect(Buffer.from('{"op":"c","source":{},"after":{"price":10.0}}'))
  const row = extractNewRecordState({})({ ...record, value })?.value ?? null
  assert.equal(String(converter.fromConnect(null, row)), '{"price":10.0}')
})

test('a field of the row names the topic, including for a delete', () => {
  const transform = extractNewRecordState({ 'route.by.field': 'to' })
  const events: ConnectValue[] = [
    { op: 'c', source, after: { to: 'north' } },
    { op: 'd', source, before: { to: 'south' }, after: null },
    { op: 'c', source, after: { to: ' ' } }
  ]
  assert.deepEqual(
    events.map((value) => transform({ ...record, value })?.topic),
    ['north', 'south', 't']
  )
})

test('the outbox router sends inserts and rows of snapshots, and names a missing column', () => {
  const after = { id: 'e', aggregatetype: 'Order', aggregateid: 'k', payload: '{}' }
  const route = (op: string, settings = {}) =>
    eventRouter(settings)({ ...record, value: { op, source, after, ts_ms: 5 } })
  const { topic, key, value, timestamp, headers } = route('c') ?? assert.fail()
  assert.equal(topic, 'outbox.event.Order')
  assert.equal(key, 'k')
  assert.equal(value, '{}')
  assert.equal(timestamp, 5)
  assert.equal(headers[0].value, 'e')
  assert.equal(route('r')?.key, 'k')
  assert.equal(route('u'), null)
  assert.throws(() => route('u', { 'table.op.invalid.behavior': 'fatal' }), /updated/)
  assert.throws(() => route('c', { 'table.field.event.key': 'other' }), /no column other/)
})

test('the outbox router reports skipped updates once for each table, and deletes never', () => {
  const warnings: string[] = []
  const router = eventRouter({}, { now: () => 0, warn: (message) => warnings.push(message) })
  router({ ...record, topic: 'cleaned', value: { op: 'd', source, before: { id: 'e' }, after: null } })
  for (const topic of ['a', 'a', 'b']) router({ ...record, topic, value: { op: 'u', source, after: { id: 'e' } } })
  assert.deepEqual(
    warnings.map((message) => /outbox in (\w+)/.exec(message)?.[1]),
    ['a', 'b']
  )
})

test('expanded JSON keeps all fields and digits, or stays text', () => {
  const expand = (text: string) =>
    expandJson(text, 'p', { keepsNulls: false, keepsEmptyArrays: false, adjustment: 'none' })
  const { schema, value } = expand('{"items":[{"a":1},{"a":9007199254740993,"b":2.0}]}') ?? assert.fail()
  assert.deepEqual(
    schema?.fields?.[0].schema.values?.fields?.map(({ schema }) => schema.type),
    ['INT64', 'FLOAT64']
  )
  assert.deepEqual(value, { items: [{ a: 1 }, { a: 9007199254740993n, b: 2 }] })
  for (const text of ['{', '[1]', '{"a":[null]}', '{"a":[1,"b"]}', '{"a":123456789012345678901}'])
    assert.equal(expand(text), undefined)
})

test('joined tables keep their keys apart, including in tombstones', () => {
  const transform = logicalTableRouter({ 'topic.regex': '(.*)_\\d', 'topic.replacement': '$1' })
  const { topic, key } = transform({ ...record, topic: 'items_1', key: { id: 1 } }) ?? assert.fail()
  assert.equal(topic, 'items')
  assert.deepEqual(key, { id: 1, __dbz__physicalTableIdentifier: 'items_1' })
  assert.equal(transform(record), record)
})

test('a setting that is not served is refused by its name', () => {
  const make = new Map(debeziumTransforms).get('io.debezium.transforms.ExtractNewRecordState')
  assert.throws(() => make?.({ 'add.source.fields': 'table' }, { now: () => 0 }), /add.source.fields/)
})

const TEXT: Schema = { type: 'STRING', optional: true }
const create = (name: string, settings = {}) =>
  new Map(debeziumTransforms).get(`io.debezium.transforms.${name}`)?.(settings, { now: () => 0 }) ?? assert.fail(name)
const header = (name: string, value: ConnectValue) => ({ name, schema: null, value })

/** A change whose columns are optional texts, except for those in `types`. */
function changed(
  op: string,
  before: ConnectValue,
  after: ConnectValue,
  types: Record<string, Schema> = {}
): ConnectRecord {
  const fields = Object.keys(after ?? before ?? {}).map((name) => ({ name, schema: types[name] ?? TEXT }))
  const rows = ['before', 'after'].map((name) => ({ name, schema: { type: 'STRUCT', fields } as const }))
  return { ...record, valueSchema: { type: 'STRUCT', fields: rows }, value: { op, source, before, after, ts_ms: 5 } }
}

test('a heartbeat passes each transform, and a truncate or a removal from an outbox becomes no event', () => {
  const heartbeat = { ...changed('', null, null), value: { ts_ms: 1 } }
  const settings = {
    'converted.timezone': '+01:00',
    'partition.payload.fields': 'ts_ms',
    'partition.topic.num': '2',
    'header.changed.name': 'c'
  }
  for (const name of [
    'ExtractNewRecordState',
    'ExtractChangedRecordState',
    'TimezoneConverter',
    'outbox.EventRouter',
    'partitions.PartitionRouting'
  ])
    assert.equal(create(name, settings)(heartbeat), heartbeat)
  assert.equal(extractNewRecordState({})(changed('t', null, null)), null)
  const strict = eventRouter({ 'table.op.invalid.behavior': 'fatal' })
  assert.deepEqual([strict(record), strict(changed('d', { id: 'e' }, null))], [null, null])
})

test('a delete becomes a tombstone without a schema, and a header drops a required field only on request', () => {
  assertFields(extractNewRecordState({})(changed('d', { id: 'a' }, null)), {
    valueSchema: null,
    value: null
  })
  const given = {
    ...changed('c', null, { id: 1, a: 'x', b: 'y' }, { id: { type: 'INT32' } }),
    key: { id: 1 },
    headers: [header('drop', ['id', 'a'])]
  }
  for (const [settings, key, value] of [
    [{}, { id: 1 }, { id: 1, b: 'y' }],
    [{ 'drop.fields.keep.schema.compatible': 'false', 'drop.fields.from.key': 'true' }, {}, { b: 'y' }]
  ]) {
    const flat = extractNewRecordState({ 'drop.fields.header.name': 'drop', ...settings } as Record<string, string>)(
      given
    )
    assert.deepEqual(flat?.key, key)
    assert.deepEqual(flat?.value, value)
    assert.deepEqual(
      flat?.valueSchema?.fields?.map(({ name }) => name),
      Object.keys(value)
    )
  }
  assert.throws(() => extractNewRecordState({ 'route.by.field': 'id' })(given), /is not a string/)
})

test('a row of an outbox with a missing, empty or wrong column is handled as the settings say', () => {
  const row = { id: 'e', aggregatetype: 'Order', aggregateid: 'k', payload: ' ', at: 7000, none: null }
  const placement = (item: string) => ({ 'table.fields.additional.placement': item })
  const tombstones = { 'route.tombstone.on.empty.payload': 'true' }
  const cases: [settings: object, expected: object, row?: object][] = [
    [
      { 'table.expand.json.payload': 'true', 'table.op.invalid.behavior': 'fatal' },
      { value: ' ', partition: null }
    ],
    [tombstones, { value: null, valueSchema: null }],
    [tombstones, { value: 'a' }, { payload: 'a' }],
    [
      { 'table.field.event.timestamp': 'at', ...placement('at:partition') },
      { timestamp: 7, partition: 7000 }
    ],
    [{ 'table.field.event.timestamp': 'none' }, { timestamp: 5 }],
    [{ 'table.field.event.timestamp': 'none' }, /must name a timestamp/, { none: 1 }],
    [{ 'table.field.event.timestamp': 'at' }, /must name a timestamp/, { at: '1' }],
    [placement('gone:header'), /no column gone/],
    [
      { ...placement('gone:envelope,id:envelope'), 'table.fields.additional.error.on.missing': 'false' },
      { value: { id: 'e' } }
    ],
    [placement('id:partition'), /must be an integer/],
    [{}, /must be a string/, { aggregatetype: null }]
  ]
  for (const [settings, expected, more] of cases) {
    const given = changed(
      'c',
      null,
      { ...row, ...more },
      { at: { type: 'INT64', name: 'io.debezium.time.MicroTimestamp' } }
    )
    const route = () => create('outbox.EventRouter', settings)(given)
    if (expected instanceof RegExp) assert.throws(route, expected)
    else assertFields(route(), expected)
  }
})

test("a delete goes to the partition of its row, by Java's hashes without their sign", () => {
  const route = create('partitions.PartitionRouting', {
    'partition.payload.fields': 'change.a,change.gone',
    'partition.topic.num': '1000'
  })
  for (const [type, a, partition] of [
    ['STRING', 'a', 97],
    ['INT32', -2, 646],
    ['INT64', 2 ** 32, 1],
    ['STRING', null, 5]
  ] as const)
    for (const given of [changed('u', { a: 0 }, { a }, { a: { type } }), changed('d', { a }, null, { a: { type } })])
      assert.equal(route({ ...given, partition: 5 })?.partition, partition)
  assert.throws(() => route(changed('c', null, { a: [] })), /cannot be chosen/)
})

test('only the selected times change their zone, and infinite or missing ones never', () => {
  const time: Schema = { type: 'INT64', optional: true, name: 'io.debezium.time.Timestamp' }
  const row = { a: 3_600_000, none: null, endless: 9223372036825200000n, zoned: 'infinity' }
  const given = changed('u', row, row, {
    a: time,
    none: time,
    endless: time,
    zoned: { ...TEXT, name: 'io.debezium.time.ZonedTimestamp' }
  })
  for (const [settings, before, after] of [
    [{}, 0, 0],
    [{ 'include.list': 'source:other' }, row.a, row.a],
    [{ 'exclude.list': 'topic:t' }, row.a, row.a],
    [{ 'include.list': 'source:items:after.a' }, row.a, 0],
    [{ 'exclude.list': 'source:items,topic:t:after.a' }, 0, row.a]
  ] as const) {
    const converted = create('TimezoneConverter', { 'converted.timezone': '+01:00', ...settings })(given)
    assertFields(converted?.value, { before: { ...row, a: before }, after: { ...row, a: after } })
  }
})

test('tombstones and other topics pass a script or a move of headers, and a result of another type is refused', () => {
  const script = { language: 'jsr223.groovy', condition: 'false', 'topic.expression': 'null' }
  const filled = { ...record, value: {}, headers: [header('h', 1), header('other', 2)] }
  const kept = (settings = {}) =>
    [record, filled].map((given) => create('Filter', { ...script, ...settings })(given) !== null)
  assert.deepEqual(
    [kept(), kept({ 'topic.regex': 'u' }), kept({ condition: 'true', 'null.handling.mode': 'drop' })],
    [
      [true, false],
      [true, true],
      [false, true]
    ]
  )
  assert.throws(() => kept({ condition: '1' }), /not a boolean/)
  assert.equal(create('ContentBasedRouter', script)(filled), filled)
  assert.throws(() => create('ContentBasedRouter', { ...script, 'topic.expression': '1' })(filled), /not a string/)
  for (const [operation, first] of [
    ['move', 1],
    ['copy', 0]
  ] as const) {
    const transform = create('HeaderToValue', { headers: 'h', fields: 'f', operation })
    assert.deepEqual(transform(filled), { ...filled, value: { f: 1 }, headers: filled.headers.slice(first) })
    assert.deepEqual(transform({ ...filled, value: null }), { ...filled, value: null })
  }
})

test('a schema that two topics share gets the name of each, and a record without a key gets none', () => {
  const route = logicalTableRouter({ 'topic.regex': '(.)_\\d', 'topic.replacement': '$1' })
  const given = { ...changed('c', null, {}), key: null }
  for (const topic of 'ab')
    assertFields(route({ ...given, topic: `${topic}_1` }), {
      key: null,
      valueSchema: { name: `${topic}.Envelope` }
    })
  assert.equal(route({ ...given, topic: 'aa_1' })?.topic, 'aa_1')
})

test('a malformed setting is refused by its name', () => {
  const others = {
    headers: 'h',
    operation: 'copy',
    'converted.timezone': 'UTC',
    'topic.regex': 'a',
    'include.list': 't',
    'operation.header': 'false'
  }
  for (const [name, setting, ...values] of [
    ['ExtractNewRecordState', 'add.fields', 'a:b:c', 'a.b.c'],
    ['outbox.EventRouter', 'table.fields.additional.placement', 'a', 'a:header:b:c'],
    ['HeaderToValue', 'fields', 'a,b', 'a.b'],
    ['TimezoneConverter', 'exclude.list', 'u'],
    ['TimezoneConverter', 'include.list', 'a b', 'topic:t:source.ts_ms'],
    ['ByLogicalTableRouter', 'topic.replacement', '$1']
  ])
    for (const value of values)
      assert.throws(() => create(name, { ...others, [setting]: value }), new RegExp(`configuration ${setting}:`))
})
