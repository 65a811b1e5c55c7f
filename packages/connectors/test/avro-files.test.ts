import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SinkRecord } from '@odradek/connect'
import avsc from 'avsc'
import { avroFormat as converterFormat } from '../src/converters/avro.ts'
import { avroFormat } from '../src/formats/avro.ts'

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
  const encoder = avroFormat({ 'connect.meta.data': 'false' }).encoderFor(schema, {} as SinkRecord)
  const file = await encoder.file([encoder.row(value, schema, {} as SinkRecord).data])
  const metadata = avsc.Type.forSchema({ type: 'map', values: 'string' }).decode(file, 4).value
  assert.deepEqual(JSON.parse(metadata['avro.schema']), given)
  assert.equal(JSON.stringify(await new avsc.streams.BlockDecoder().end(file).toArray()), JSON.stringify([order]))
})
