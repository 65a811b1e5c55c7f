// packages/plugins/connect-postgres/test/integration/debezium.e2e.ts compares the events in JSON with those of Debezium.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConnectObject, Plugins, type Schema, type Settings } from '@odradek/connect'
import { cloudEventsConverter } from '../src/index.ts'

const row: Schema = { type: 'STRUCT', optional: true, fields: [{ name: 'id', schema: { type: 'INT32' } }] }
const source = { connector: 'postgresql', name: 'shop', db: 'my-db', ts_ms: 1000, lsn: 7, txId: 8 }
const schema: Schema = {
  type: 'STRUCT',
  name: 'shop.Envelope',
  fields: [
    { name: 'before', schema: row },
    { name: 'after', schema: row },
    { name: 'source', schema: { type: 'STRUCT', fields: [{ name: 'ts_ms', schema: { type: 'INT64' } }] } }
  ]
}
const change = { before: null, after: { id: 1 }, source, op: 'c' }

test('Avro encodes the data under a subject of its own, or inside of JSON', async () => {
  const calls: [string | undefined, string, ConnectObject][] = []
  const plugins = new Plugins()
  const bytes = Buffer.of(0, 0, 0, 0, 9, 1)
  plugins.add({
    type: 'converter',
    name: 'io.confluent.connect.avro.AvroConverter',
    version: '1',
    create: () => ({
      toConnect: () => assert.fail(),
      fromConnect: (given, value, topic) => (calls.push([given?.name, topic, value as ConnectObject]) ? bytes : null)
    })
  })
  const convert = (settings: Settings) =>
    cloudEventsConverter(plugins, '1')
      .create(
        { 'data.serializer.type': 'avro', 'avro.schema.registry.url': 'http://me:secret@127.0.0.1:1', ...settings },
        { now: () => 0, isKey: false }
      )
      .fromConnect(schema, change, 't')
  await convert({ 'serializer.type': 'avro' })
  const event = JSON.parse(String(await convert({})))
  const data = 'io.debezium.connector.postgresql.Data'
  assert.deepEqual(
    calls.map((call) => call.slice(0, 2)),
    [
      [data, 't-data'],
      ['shop.my_db.CloudEvents.Envelope', 't'],
      [data, 't']
    ]
  )
  assert.deepEqual({ ...event, data: Buffer.from(event.data, 'base64') }, calls[1][2])
  assert.equal(event.dataschema, 'http://127.0.0.1:1/schemas/ids/9')
  assert.equal(event.iodebeziumtsms, '1000')
})

test('a change without its source in PostgreSQL or without a needed header is refused', async () => {
  const convert = async (value: ConnectObject | number, settings = {}) =>
    cloudEventsConverter(new Plugins(), '1')
      .create(settings, { now: () => 0, isKey: false })
      .fromConnect(schema, value, 't', [])
  await assert.rejects(convert(1), /must be a struct/)
  for (const other of [null, { ...source, connector: 'mysql' }])
    await assert.rejects(convert({ ...change, source: other }), /needs the source/)
  await assert.rejects(convert(change, { 'metadata.source': 'value,id:header,type:generate' }), /no header id/)
})
