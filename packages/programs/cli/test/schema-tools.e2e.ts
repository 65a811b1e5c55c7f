// Confluent's console tools, with the options of its tutorials.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { SchemaRegistry } from '@odradek/schema-registry'
import { startKafka } from 'odradek'
import { memoryIo } from './support/memory-io.ts'

const broker = await startKafka({ schemaRegistry: true })
after(() => broker[Symbol.asyncDispose]())
const registry = new SchemaRegistry({ url: broker.schemaRegistryUrl })

function tools(format: string, topic: string) {
  const run = async (role: string, options: string, properties: readonly string[], input = '') => {
    const { main } = await import(`../src/commands/kafka-${format}-console-${role}.ts`)
    const io = memoryIo({ input: Readable.from([Buffer.from(input)]) })
    const given = [`schema.registry.url=${broker.schemaRegistryUrl}`, ...properties].flatMap((each) => [
      '--property',
      each
    ])
    const code = await main([...`${options} ${broker.bootstrapServers} --topic ${topic}`.split(' '), ...given], io)
    if (code !== 0) throw new Error(io.stderr())
    return io.stdout().trimEnd()
  }
  return {
    produce: (input: string, ...properties: string[]) => run('producer', '--broker-list', properties, input),
    consume: (count: number, ...properties: string[]) =>
      run('consumer', `--partition 0 --from-beginning --max-messages ${count} --bootstrap-server`, properties)
  }
}

test('Avro has the JSON of its specification, with keys, headers, ids and tombstones', async () => {
  const { produce, consume } = tools('avro', 'orders')
  const types = {
    id: 'long',
    note: ['null', 'string'],
    f: 'float',
    d: 'double',
    a: { type: 'bytes', logicalType: 'decimal', precision: 9 }
  }
  const schema = JSON.stringify({
    type: 'record',
    name: 'shop.Order',
    fields: Object.entries(types).map(([name, type]) => ({ name, type }))
  })
  const value = '{"id":9007199254740993,"note":{"string":"x"},"f":0.1,"d":3.0,"a":"\\u0004â"}'
  const keyed = ['parse.key=true', 'key.schema="string"', 'parse.headers=true', 'null.marker=NIL']
  await produce(`h:1\t"k"\t${value}\nNIL\t"k"\tNIL\n`, `value.schema=${schema}`, ...keyed)
  assert.equal(
    await consume(2, 'print.key=true', 'print.headers=true', 'print.schema.ids=true', 'schema.id.separator=#'),
    `h:1\t"k"#1\t${value}#2\nNO_HEADERS\t"k"#1\tnull#null`
  )
  await assert.rejects(produce('{"id":1}', 'value.schema.id=2'), /SerializationException: .*line 1.*note is missing/)
  await assert.rejects(produce(value), /ConfigException: Give the value schema/)
  await assert.rejects(produce(value, 'value.schema.id=2', 'value.rule.set={}'), /not supported/)
  const byName = [
    'value.schema.id=2',
    'value.subject.name.strategy=io.confluent.kafka.serializers.subject.RecordNameStrategy'
  ]
  await assert.rejects(produce(value, ...byName, 'auto.register=false'), /shop\.Order/)
  await produce(value, ...byName)
  assert.equal((await registry.getLatest('shop.Order')).id, 2)
})

test('Protobuf has references, a chosen message, and longs in quotes', async () => {
  const { produce, consume } = tools('protobuf', 'bills')
  await registry.register('money', {
    schemaType: 'PROTOBUF',
    schema: 'syntax="proto3"; message Money { int64 cents = 1; }'
  })
  await produce(
    '{"net_sum":{"cents":5}}',
    'value.schema=syntax="proto3"; import "m.proto"; message A {} message Bill { Money net_sum = 1; float tax = 2; }',
    'value.refs=[{"name":"m.proto","subject":"money","version":1}]',
    'value.schema.full.name=Bill'
  )
  assert.equal(await consume(1), '{"netSum":{"cents":"5"},"tax":0.0}')
  assert.match(await consume(1, 'preserve.json.field.name=true'), /net_sum/)
})

test('a JSON Schema checks each line, alongside a key without a schema', async () => {
  const { produce, consume } = tools('json-schema', 'events')
  const integer = 'org.apache.kafka.common.serialization.Integer'
  const properties = [
    'value.schema={"required":["a"]}',
    'parse.key=true',
    'key.separator=:',
    `key.serializer=${integer}Serializer`
  ]
  await assert.rejects(produce('-7:{"a":1}\n8:{}', ...properties), /line 2.*required property 'a'/)
  assert.equal(await consume(1, 'print.key=true', `key.deserializer=${integer}Deserializer`), '-7\t{"a":1}')
  await assert.rejects(consume(1, 'print.key=true'), /needs --key-deserializer/)
})

test('a key beyond the range of its serializer is refused', async () => {
  const serializer = 'key.serializer=org.apache.kafka.common.serialization.ShortSerializer'
  const { produce } = tools('avro', 'ranges')
  await assert.rejects(
    produce('32767\t1\n32768\t1', 'value.schema="int"', 'parse.key=true', serializer),
    /line 2.*not a valid Short/
  )
})
