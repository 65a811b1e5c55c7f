// Writes and reads each format with two clients of a schema registry for Node.js: node registry-clients.cjs FOLDER URL
const assert = require('node:assert/strict')
const { createRequire } = require('node:module')

const [folder, url] = process.argv.slice(2)
const load = createRequire(`${folder}/`)
const value = { name: 'Ann' }
const schemas = {
  AVRO: JSON.stringify({ type: 'record', name: 'User', namespace: 'a', fields: [{ name: 'name', type: 'string' }] }),
  JSON: JSON.stringify({ type: 'object', title: 'User', properties: { name: { type: 'string' } } }),
  PROTOBUF: 'syntax = "proto3"; package a; message User { string name = 1; }'
}

async function withKafkajs() {
  const { SchemaRegistry } = load('@kafkajs/confluent-schema-registry')
  for (const [type, schema] of Object.entries(schemas)) {
    const writer = new SchemaRegistry({ host: url })
    const { id } = await writer.register({ type, schema }, { subject: `kafkajs-${type}` })
    assert.equal(await writer.getLatestSchemaId(`kafkajs-${type}`), id)
    assert.equal(await writer.getRegistryIdBySchema(`kafkajs-${type}`, { type, schema }), id)
    assert.deepEqual({ ...(await new SchemaRegistry({ host: url }).decode(await writer.encode(id, value))) }, value)
  }
}

async function withConfluent() {
  const confluent = load('@confluentinc/schemaregistry')
  const open = () => new confluent.SchemaRegistryClient({ baseURLs: [url] })
  const { VALUE } = confluent.SerdeType
  for (const [schemaType, name] of Object.entries({ AVRO: 'Avro', JSON: 'Json' })) {
    const topic = `confluent-${name}`
    await open().register(`${topic}-value`, { schemaType, schema: schemas[schemaType] })
    const bytes = await new confluent[`${name}Serializer`](open(), VALUE, { useLatestVersion: true }).serialize(
      topic,
      value
    )
    assert.deepEqual(
      { ...(await new confluent[`${name}Deserializer`](open(), VALUE, {}).deserialize(topic, bytes)) },
      value
    )
  }
  // The other client has registered this file as a text.
  const { id } = await open().getLatestSchemaMetadata('kafkajs-PROTOBUF')
  await open().register('confluent-Protobuf-value', { schemaType: 'PROTOBUF', schema: schemas.PROTOBUF })
  const bytes = Buffer.from([0, 0, 0, 0, id, 0, 10, 3, ...Buffer.from('Ann')])
  const reader = new confluent.ProtobufDeserializer(open(), VALUE, {})
  assert.equal((await reader.deserialize('confluent-Protobuf', bytes)).name, 'Ann')
  assert.equal(await open().testSubjectCompatibility('confluent-Avro-value', { schema: '"int"' }), false)
}

withKafkajs()
  .then(withConfluent)
  .then(() => console.log('done'))
