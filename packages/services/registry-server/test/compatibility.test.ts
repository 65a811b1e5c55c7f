// Edits whose verdict follows from what readers do with the writer's records.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Ajv } from 'ajv'
import * as avro from '../src/formats/avro.ts'
import type { FormatOptions } from '../src/formats/format.ts'
import * as json from '../src/formats/json-schema.ts'
import * as protobuf from '../src/formats/protobuf.ts'
import { registryTraits } from '../src/traits.ts'

function jsonVerdict(writer: object, reader: object, options?: FormatOptions): string | undefined {
  const [written, read] = [writer, reader].map((schema) => json.parse(JSON.stringify(schema), []))
  return read.reasonsNotToRead(written, options)[0]?.errorType
}

const [NULL, INTEGER, NUMBER, STRING] = ['null', 'integer', 'number', 'string'].map((type) => ({ type }))
const closed = (properties: object) => ({ type: 'object', properties, additionalProperties: false })

test('a oneOf may not gain an overlap that rejects old values', () => {
  const shared = { definitions: { n: NUMBER } }
  const rows: [writer: object, reader: object, lost: unknown][] = [
    [{ anyOf: [INTEGER, NUMBER] }, { oneOf: [INTEGER, NUMBER] }, 1],
    [{ oneOf: [NULL, INTEGER] }, { oneOf: [NULL, INTEGER, NUMBER] }, 1],
    [NUMBER, { oneOf: [INTEGER, NUMBER] }, 1],
    [INTEGER, { ...shared, oneOf: [INTEGER, { $ref: '#/definitions/n' }] }, 1],
    [{ type: ['string', 'null'] }, { oneOf: [{ type: ['string', 'null'] }, { type: ['integer', 'null'] }] }, null],
    [{ enum: ['a', 'b'] }, { oneOf: [{ enum: ['a', 'b'] }, { enum: ['b', 'c'] }] }, 'b'],
    [closed({ a: STRING }), { oneOf: [closed({ a: STRING }), closed({ a: STRING, b: STRING })] }, { a: '' }],
    [closed({ a: INTEGER }), closed({ a: { oneOf: [INTEGER, NUMBER] } }), { a: 1 }]
  ]
  const ajv = new Ajv({ strict: false })
  for (const [writer, reader, lost] of rows) {
    assert.deepEqual([ajv.validate(writer, lost), ajv.validate(reader, lost)], [true, false])
    assert.equal(jsonVerdict(writer, reader), 'ONE_OF_OVERLAPS', JSON.stringify(reader))
    assert.equal(jsonVerdict(reader, reader), undefined, JSON.stringify(reader))
  }
})

test('a oneOf may keep an overlap, and gain branches that are not known to overlap', () => {
  const open = (name: string, more = {}) => ({
    type: 'object',
    properties: { [name]: { ...STRING, ...more } },
    required: [name]
  })
  const dates = ['date', 'date-time'].map((format) => ({ ...STRING, format }))
  for (const [writer, reader] of [
    [{ oneOf: [INTEGER, NUMBER] }, { oneOf: [NULL, INTEGER, NUMBER] }],
    [{ anyOf: [STRING, NULL] }, { oneOf: [NULL, STRING] }],
    [STRING, { oneOf: [STRING, INTEGER, NUMBER] }],
    [{ oneOf: [open('a'), open('b')] }, { oneOf: [open('a'), open('b'), open('c')] }],
    [closed({ a: STRING }), { oneOf: [closed({ a: STRING }), open('b', { default: '' })] }],
    [dates[0], { oneOf: dates }]
  ])
    assert.equal(jsonVerdict(writer, reader), undefined, JSON.stringify(reader))
})

test('a long list of codes can be extended and reordered, but cannot lose or repeat a code', () => {
  const codes = Array.from({ length: 2000 }, (_, at) => ({ const: `C${at}`, title: `Code ${at}` }))
  const verdict = (reader: object) => jsonVerdict({ oneOf: codes }, reader)
  assert.equal(verdict({ oneOf: [{ const: 'new' }, ...codes.toReversed()] }), undefined)
  assert.equal(verdict({ enum: codes.map((code) => code.const) }), undefined)
  assert.equal(verdict({ oneOf: codes.slice(0, -1) }), 'SUM_TYPE_NARROWED')
  assert.equal(verdict({ oneOf: codes.slice(1000) }), 'SUM_TYPE_NARROWED')
  assert.equal(verdict({ oneOf: [...codes, { const: 'C1999' }] }), 'ONE_OF_OVERLAPS')

  const events = codes.map((kind) => closed({ kind }))
  assert.equal(jsonVerdict({ oneOf: events }, { oneOf: [closed({ kind: { const: 'new' } }), ...events] }), undefined)
})

test('a long Avro union can gain and rename a record, but cannot lose one', () => {
  const record = (name: string, more = {}) => ({ type: 'record', name, namespace: 'shop', fields: [], ...more })
  const records = Array.from({ length: 2000 }, (_, at) => record(`R${at}`))
  const verdict = (reader: unknown[]) =>
    avro.parse(JSON.stringify(reader), []).reasonsNotToRead(avro.parse(JSON.stringify(['int', ...records]), []))[0]
      ?.errorType
  assert.equal(verdict([record('New'), ...records.toReversed(), 'long']), undefined)
  assert.equal(verdict(['int', record('New', { aliases: ['R0'] }), ...records.slice(1)]), undefined)
  assert.equal(verdict(['int', ...records.slice(1)]), 'MISSING_UNION_BRANCH')
})

test('the search for overlaps does not make a wide oneOf too complex', () => {
  const constants = (length: number) => ({ oneOf: Array.from({ length }, (_, at) => ({ const: at })) })
  assert.equal(jsonVerdict(constants(150), constants(151)), undefined)
})

test('a conditional or contained schema may be widened, unless another keyword depends on it', () => {
  const [narrow, wide] = [['a', 'b'], ['a']].map((required) => ({ required }))
  for (const keyword of ['then', 'else', 'contains', 'propertyNames']) {
    const [before, after] = [narrow, wide].map((schema) => ({ if: { required: ['x'] }, [keyword]: schema }))
    assert.equal(jsonVerdict(before, after), undefined)
    assert.match(jsonVerdict(after, before) ?? '', /_CHANGED$/)
  }
  assert.equal(jsonVerdict({ if: narrow }, { if: wide }), 'IF_CHANGED')
  assert.equal(
    jsonVerdict({ contains: INTEGER, maxContains: 1 }, { contains: NUMBER, maxContains: 1 }),
    'CONTAINS_CHANGED'
  )
})

test("match.confluent reads a $ref of an old draft and an untyped object as Confluent's registry does", () => {
  const ref = (more: object, root = {}) => ({ ...root, items: { $ref: '#/$defs/a', ...more }, $defs: { a: STRING } })
  const recent = { $schema: 'https://json-schema.org/draft/2020-12/schema' }
  for (const [writer, reader, isAccepted] of [
    [ref({}), ref({ maxLength: 3 }), true],
    [ref({}, recent), ref({ maxLength: 3 }, recent), false],
    [{ properties: {} }, { type: 'object', properties: {} }, true],
    [{}, { type: 'object' }, false]
  ] as const) {
    assert.notEqual(jsonVerdict(writer, reader), undefined)
    assert.equal(jsonVerdict(writer, reader, registryTraits(true)) === undefined, isAccepted)
  }
})

test('a Protobuf label may change if the reader still decodes every record', () => {
  const parse = (body: string) => protobuf.parse(`syntax = "proto2"; message M { ${body} }`, [])
  for (const [writer, reader, expected] of [
    ['optional int32 a = 1;', 'repeated int32 a = 1;'],
    ['required int32 a = 1;', 'optional int32 a = 1;'],
    ['repeated int32 a = 1;', 'optional int32 a = 1;', 'FIELD_NUMERIC_LABEL_CHANGED'],
    ...['int32', 'string', 'M'].map((type) => [
      `optional ${type} a = 1;`,
      `required ${type} a = 1;`,
      'REQUIRED_FIELD_ADDED'
    ]),
    ['oneof o { int32 a = 1; int32 b = 2; }', 'optional int32 a = 1;']
  ])
    assert.equal(parse(reader).reasonsNotToRead(parse(writer))[0]?.errorType, expected, `${writer} ${reader}`)
})

test('a Protobuf message may move into an import, except with match.confluent', () => {
  const money = 'syntax = "proto3"; message Money { int64 cents = 1; }'
  const writer = protobuf.parse(`${money} message Bill { Money total = 1; }`, [])
  const reader = protobuf.parse('syntax = "proto3"; import "m.proto"; message Bill { Money total = 1; }', [
    { name: 'm.proto', schema: money }
  ])
  assert.deepEqual(reader.reasonsNotToRead(writer), [])
  assert.equal(reader.reasonsNotToRead(writer, registryTraits(true))[0].errorType, 'MESSAGE_REMOVED')
})
