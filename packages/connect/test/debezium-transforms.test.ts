import assert from 'node:assert/strict'
import { test } from 'node:test'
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

test('a field of the row names the topic, also for a delete', () => {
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
  assert.deepEqual([topic, key, value, timestamp, headers[0].value], ['outbox.event.Order', 'k', '{}', 5, 'e'])
  assert.deepEqual([route('r')?.key, route('u')], ['k', null])
  assert.throws(() => route('u', { 'table.op.invalid.behavior': 'fatal' }), /updated/)
  assert.throws(() => route('c', { 'table.field.event.key': 'other' }), /no column other/)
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
  for (const text of ['{', '[1]', '{"a":[1,"b"]}', '{"a":123456789012345678901}']) assert.equal(expand(text), undefined)
})

test('joined tables keep their keys apart, also in tombstones', () => {
  const transform = logicalTableRouter({ 'topic.regex': '(.*)_\\d', 'topic.replacement': '$1' })
  const { topic, key } = transform({ ...record, topic: 'items_1', key: { id: 1 } }) ?? assert.fail()
  assert.deepEqual([topic, key], ['items', { id: 1, __dbz__physicalTableIdentifier: 'items_1' }])
  assert.equal(transform(record), record)
})

test('a setting that is not served is refused by its name', () => {
  const make = new Map(debeziumTransforms).get('io.debezium.transforms.ExtractNewRecordState')
  assert.throws(() => make?.({ 'add.source.fields': 'table' }, { now: () => 0 }), /add.source.fields/)
})
