import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JsonConverter, type SchemaAndValue, type SinkRecord } from '@odradek/connect'
import { parseProtobufFile } from '@odradek/schema-registry/internal'
import { jsonEncoder } from '@odradek/schema-registry/json'
import avsc from 'avsc'
import { avroFormat } from '../../src/converters/avro.ts'
import { jsonSchemaFormat } from '../../src/converters/json-schema.ts'
import { protobufFormat, protobufOptions } from '../../src/converters/protobuf.ts'
import { hasEntryLists, toMapping } from '../../src/elasticsearch/mapping.ts'
import { avroFormat as avroFiles } from '../../src/formats/avro.ts'
import { parquetFormat } from '../../src/formats/parquet/format.ts'

const formats = {
  AVRO: avroFormat({}),
  JSON: jsonSchemaFormat({}),
  PROTOBUF: protobufFormat(protobufOptions({}), parseProtobufFile)
}
const RECORD = {} as SinkRecord

function read(schemaType: keyof typeof formats, given: string | object, value: object): SchemaAndValue {
  const schema = { schemaType, schema: typeof given === 'string' ? given : JSON.stringify(given), imports: [] }
  return formats[schemaType].reader(schema, 1)(jsonEncoder(schema, { id: 1 })(JSON.stringify(value)).subarray(5))
}

async function assertStored({ schema, value }: SchemaAndValue): Promise<void> {
  for (const kind of ['plain', 'converter']) {
    const encoder = avroFiles({ 'odradek.avro.schemas': kind }).encoderFor(schema, RECORD)
    const file = await encoder.file([encoder.row(value, schema, RECORD).data])
    assert.equal(JSON.stringify(await new avsc.streams.BlockDecoder().end(file).toArray()), JSON.stringify([value]))
  }
}

const tree = { id: 1, parts: [{ id: 2, parts: [{ id: 3, parts: [] }] }] }
const id = { type: 'integer' }
const parts = { type: 'array', items: { $ref: '#' }, default: [] }
const TREES = [
  [
    'AVRO',
    'a record',
    {
      type: 'record',
      name: 'T',
      fields: [
        { name: 'id', type: 'long' },
        { name: 'parts', type: { type: 'array', items: 'T' } }
      ]
    }
  ],
  ['PROTOBUF', 'a message', 'syntax = "proto3"; message T { int64 id = 1; repeated T parts = 2; }'],
  ['JSON', 'an object', { type: ['object', 'null'], properties: { id, parts } }],
  ['JSON', 'allOf', { allOf: [{ properties: { id } }, { properties: { parts } }] }]
] as const

for (const [type, kind, text] of TREES)
  test(`${type}: ${kind} within itself reaches the sinks that can hold it, and the others report why they cannot`, async () => {
    const { schema, value } = read(type, text, tree)
    assert.equal(
      String(new JsonConverter({ 'schemas.enable': 'false' }).fromConnect(schema, value)),
      JSON.stringify(tree)
    )
    await assertStored({ schema, value })
    assert.equal(JSON.stringify(toMapping(schema, true)), '{"properties":{"id":{"type":"long"}}}')
    assert.equal(hasEntryLists(schema, false), false)
    assert.throws(() => new JsonConverter({}).fromConnect(schema, value), /recursive type/)
    await assert.rejects(async () => (await parquetFormat({})).encoderFor(schema, RECORD), /recursive type/)
  })

test('a Struct of Protobuf has the fields of its messages', async () => {
  const file =
    'syntax = "proto3"; import "google/protobuf/struct.proto"; message E { google.protobuf.Struct more = 1; }'
  const found = read('PROTOBUF', file, { more: { a: [{ b: 'red' }] } })
  const inner = { struct_value: { fields: { b: { kind_0: { string_value: 'red' } } } } }
  assert.deepEqual(JSON.parse(JSON.stringify(found.value, (_, value) => value ?? undefined)), {
    more: { fields: { a: { kind_0: { list_value: { values: [{ kind_0: inner }] } } } } }
  })
  await assertStored(found)
})

test('many types that all contain each other are not unfolded', async () => {
  const numbers = Array.from({ length: 12 }, (_, at) => at + 1)
  const fields = numbers.map((at) => `M${at} f${at} = ${at};`).join(' ')
  await assertStored(
    read('PROTOBUF', `syntax = "proto3"; ${numbers.map((at) => `message M${at} { ${fields} }`).join(' ')}`, {
      f9: { f1: {} }
    })
  )
})
