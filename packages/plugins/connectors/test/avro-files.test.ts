import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Schema, SinkRecord } from '@odradek/connect'
import { struct } from '@odradek/testkit/connect-records'
import avsc from 'avsc'
import { avroFormat as converterFormat } from '../src/converters/avro.ts'
import { avroFormat } from '../src/formats/avro.ts'
import { confluentClass, ownClass } from '../src/s3/settings.ts'

test('an Avro file has the unions, enums, defaults and values of its topic', async () => {
  const fields = [
    { name: 'detail', type: ['null', 'string', 'long'], default: null },
    { name: 'state', type: { type: 'enum', name: 'State', namespace: 'shop', symbols: ['NEW', 'PAID'] } },
    { name: 'count', type: 'int', default: 1 }
  ]
  const given = { type: 'record', name: 'Order', namespace: 'shop', fields }
  const order = { detail: 7, state: 'PAID', count: 2 }
  const read = converterFormat({}).reader({ schemaType: 'AVRO', schema: JSON.stringify(given), imports: [] }, 1)
  const { schema, value } = read(avsc.Type.forSchema(given as avsc.Schema).toBuffer(order))
  const encoder = avroFormat({ 'odradek.avro.schemas': 'converter', 'connect.meta.data': 'false' }).encoderFor(
    schema,
    {} as SinkRecord
  )
  const file = await encoder.file([encoder.row(value, schema, {} as SinkRecord).data])
  const metadata = avsc.Type.forSchema({ type: 'map', values: 'string' }).decode(file, 4).value
  assert.deepEqual(JSON.parse(metadata['avro.schema']), given)
  assert.equal(JSON.stringify(await new avsc.streams.BlockDecoder().end(file).toArray()), JSON.stringify([order]))
})

test("Odradek's own class writes plain schemas, and Confluent's those of the converter", async () => {
  assert.deepEqual(
    [ownClass, confluentClass].map(({ served }) => served['odradek.avro.schemas'].default),
    ['plain', 'converter']
  )
  const schema: Schema = {
    type: 'STRUCT',
    fields: [
      { name: 'count', schema: { type: 'INT16', optional: true, default: 1 } },
      { name: 'notes', schema: { type: 'MAP', keys: { type: 'INT32' }, values: { type: 'STRING' } } }
    ]
  }
  const encoder = avroFormat({}).encoderFor(schema, {} as SinkRecord)
  const file = await encoder.file([
    encoder.row({ count: null, notes: new Map([[7, 'x']]) }, schema, {} as SinkRecord).data
  ])
  assert.equal(
    avsc.Type.forSchema({ type: 'map', values: 'string' }).decode(file, 4).value['avro.schema'],
    '{"type":"record","name":"connect.ConnectDefault","fields":[{"name":"count","type":["null","int"],"default":null},' +
      '{"name":"notes","type":{"type":"array","items":{"type":"record","name":"connect.MapEntry",' +
      '"fields":[{"name":"key","type":"int"},{"name":"value","type":"string"}]}}}]}'
  )
  assert.equal(
    JSON.stringify(await new avsc.streams.BlockDecoder().end(file).toArray()),
    '[{"count":null,"notes":[{"key":7,"value":"x"}]}]'
  )
})

test('different structs of one name keep their own fields in a file', async () => {
  const named = (type: 'INT32' | 'STRING' | 'BOOLEAN') => ({ ...struct({ x: { type } }), name: 'T' })
  const schema = struct({ a: named('INT32'), b: named('STRING'), c: named('BOOLEAN'), d: named('STRING') })
  const value = { a: { x: 1 }, b: { x: 'b' }, c: { x: true }, d: { x: 'd' } }
  for (const schemas of ['converter', 'plain']) {
    const encoder = avroFormat({ 'odradek.avro.schemas': schemas }).encoderFor(schema, {} as SinkRecord)
    const file = await encoder.file([encoder.row(value, schema, {} as SinkRecord).data])
    assert.equal(JSON.stringify(await new avsc.streams.BlockDecoder().end(file).toArray()), JSON.stringify([value]))
  }
})
