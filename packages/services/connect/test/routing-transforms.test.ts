// packages/plugins/connect-postgres/test/integration/debezium.e2e.ts compares those of Debezium with the originals.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConnectRecord, type ConnectValue, Decimal, Plugins, type Schema, type Settings } from '../src/index.ts'

const plugins = new Plugins()
const create = (type: string, settings: Settings = {}) =>
  plugins.part('transformation', type, 'type').create(settings, { now: () => 0, isKey: false })
const record: ConnectRecord = {
  topic: 't',
  partition: null,
  keySchema: { type: 'STRING' },
  key: 'k',
  valueSchema: null,
  value: { op: 'c', before: null, after: { n: 2, price: new Decimal(150n, 2), big: 2n ** 53n + 1n, kind: 'a' } },
  timestamp: 0,
  headers: [{ name: 'h', schema: null, value: 'x' }]
}
const struct = (fields: Record<string, Schema>): Schema => ({
  type: 'STRUCT',
  fields: Object.entries(fields).map(([name, schema]) => ({ name, schema }))
})
const filter = (condition: string) => create('io.debezium.transforms.Filter', { language: 'jsr223.groovy', condition })

test('an unknown class gets a similar name, or else the way to load a package', () => {
  assert.throws(() => create('RegexRoutr'), /could not be found: did you mean RegexRouter\?$/)
  assert.throws(() => create('com.example.Encrypt'), /could not be found\. .*plugin\.path.* There are .*RegexRouter/)
})

test('conditions have the precedence, truth and order of Groovy', () => {
  const cases = {
    "value.op == 'd' && false || true": true,
    '!value.before && value.before?.a.b == null': true,
    'value.before < -1': true,
    "value.after.n == '2'": false,
    'value.after.price == 1.5 && value.after.price > 1 && value.after.n <= 2': true,
    'value.after.big == 9007199254740992': false,
    "(value.missing ?: 'b') + 1 in ['a', 'b1']": true,
    "header.h.value == 'x' ? key != 'k' : true": false
  }
  for (const [condition, isKept] of Object.entries(cases))
    assert.equal(filter(condition)(record) !== null, isKept, condition)
  for (const condition of ['value.before.n == 1', 'value.op', "value.after.n < 'a'"])
    assert.throws(() => filter(condition)(record), { name: 'DataException' }, condition)
  const typed = { ...record, valueSchema: struct({ op: { type: 'STRING' } }) }
  assert.throws(() => filter('value.other == null')(typed), /other is not a valid field name/)
})

test('a condition can ask a schema for its name and its fields', () => {
  const typed = { ...record, valueSchema: { ...struct({ op: { type: 'STRING' } }), name: 'a.Envelope' } }
  for (const condition of [
    "value.schema().field('op') != null && value.schema().field('other') == null",
    "valueSchema.field('op') && valueSchema.field('op').name() == 'op'",
    "valueSchema.name().endsWith('.Envelope') && keySchema.name() == null"
  ])
    assert.equal(filter(condition)(typed), typed, condition)
  for (const condition of ['value.op.schema() == null', 'value.name() == null', 'valueSchema.type == null'])
    assert.throws(() => filter(condition)(typed), { name: 'DataException' }, condition)
})

test('a script that is more than an expression is refused', () => {
  const scripts = [
    'System.exit(0)',
    'value.op = 1',
    'value.op.execute()',
    '"$key" == topic',
    'value.source.schema == 1'
  ]
  for (const script of [...scripts, 'key ==~ /a/', '010 == 8', '(true', 'constructor', '!'.repeat(3000), ''])
    assert.throws(() => filter(script), /for configuration condition/, script)
  assert.throws(() => create('ContentBasedRouter', { language: 'jsr223.graal.js' }), /language/)
})

test("a class without its package is Apache Kafka's", () => {
  assert.equal(create('Filter')(record), null)
})

test('a timestamp in a gap or an overlap of a zone has the earlier offset', () => {
  const valueSchema = struct({ after: struct({ at: { type: 'INT64', name: 'io.debezium.time.Timestamp' } }) })
  const convert = create('TimezoneConverter', { 'converted.timezone': 'Europe/Prague' })
  for (const [local, offset] of [
    ['2024-03-31T02:30', '+01:00'],
    ['2024-03-31T03:00', '+02:00'],
    ['2024-10-27T02:30', '+02:00'],
    ['2024-10-27T03:00', '+01:00']
  ]) {
    const event = (zone: string): ConnectValue => ({ op: 'c', source: {}, after: { at: Date.parse(local + zone) } })
    assert.deepEqual(convert({ ...record, valueSchema, value: event('Z') })?.value, event(offset))
  }
})

test('ExtractTopic takes the topic from a key, a field or a header', () => {
  const topic = (part: string, settings: Settings) => create(`ExtractTopic$${part}`, settings)(record)?.topic
  assert.deepEqual(
    [topic('Key', {}), topic('Value', { field: 'op' }), topic('Header', { field: 'h' })],
    ['k', 'c', 'x']
  )
  assert.equal(topic('Value', { field: '$["after"].kind', 'field.format': 'JSON_PATH' }), 'a')
  assert.equal(topic('Value', { field: 'before', 'skip.missing.or.null': 'true' }), 't')
  assert.throws(() => topic('Value', { field: 'before' }), /null for the topic/)
  assert.throws(() => topic('Value', { field: '$..kind', 'field.format': 'JSON_PATH' }), /Expected a path/)
})

test('Drop empties a key or a value, and TombstoneHandler drops or refuses a tombstone', () => {
  const drop = (behavior: string) => create('Drop$Key', { 'schema.behavior': behavior })(record)
  assert.deepEqual(drop('nullify'), { ...record, key: null, keySchema: null })
  assert.deepEqual(drop('retain'), { ...record, key: null })
  assert.deepEqual(drop('force_optional')?.keySchema, { type: 'STRING', optional: true })
  assert.throws(() => drop('validate'), /not optional/)
  const tombstone = create('Drop$Value')(record) as ConnectRecord
  assert.deepEqual([record, tombstone].map(create('TombstoneHandler')), [record, null])
  assert.throws(() => create('TombstoneHandler', { behavior: 'fail' })(tombstone), /tombstone/)
})

test('with V2 ValueToKey copies nested fields, and names them by their paths', () => {
  const toKey = (fields: string, value: ConnectValue, valueSchema: Schema | null = null, syntax = 'v2') =>
    create('ValueToKey', { fields, 'field.syntax.version': syntax })({ ...record, value, valueSchema })
  const value = { a: { id: 1 }, 'a.id': 2 }
  assert.deepEqual(toKey('a.id,`a.id`,b.id', value)?.key, { 'a.id': 1, '`a.id`': 2, 'b.id': null })
  assert.deepEqual(toKey('a.id', value, null, 'V1')?.key, { 'a.id': 2 })
  assert.throws(() => toKey('a.id.x', value), /Only Map objects .* \[nested field access\]/)

  const id: Schema = { type: 'INT32' }
  const inner = struct({ id, n: { ...id, optional: true, default: 7 } })
  const schema = struct({ a: { ...inner, optional: true } })
  assert.deepEqual(toKey('a.id', { a: { id: 1 } }, schema)?.keySchema, struct({ 'a.id': id }))
  assert.deepEqual(toKey('a.id,a.n', { a: { id: 1, n: null } }, schema)?.key, { 'a.id': 1, 'a.n': 7 })
  assert.deepEqual(toKey('a.n', { a: null }, schema)?.key, { 'a.n': null })
  assert.deepEqual(toKey('a.id', { a: null }, struct({ a: { ...inner, default: { id: 3 } } }))?.key, { 'a.id': 3 })
  assert.throws(() => toKey('a.id', { a: null }, schema), /null used for required field: "a.id"/)
  assert.throws(() => toKey('a.x', { a: { id: 1 } }, schema), /Field does not exist: a.x/)
})
