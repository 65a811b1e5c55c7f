import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { SchemaRegistry } from '@odradek/schema-registry'
import { startKafka } from 'odradek'
import { eventually, TestWorker } from '../support/test-worker.ts'

test('lines go through a topic as Avro in their order, while the converters wait for the registry', async () => {
  await using broker = await startKafka({ schemaRegistry: true })
  const avro = {
    'value.converter': 'io.confluent.connect.avro.AvroConverter',
    'value.converter.schema.registry.url': broker.schemaRegistryUrl
  }
  await using worker = await TestWorker.start({
    bootstrapServers: broker.bootstrapServers,
    worker: avro
  })
  const [from, to] = [join(worker.folder, 'in'), join(worker.folder, 'out')]
  await writeFile(from, 'one\ntwo\n')
  const hoist = { transforms: 'hoist', 'transforms.hoist.type': 'HoistField$Value', 'transforms.hoist.field': 'line' }
  await worker.request('PUT', '/connectors/read/config', {
    'connector.class': 'FileStreamSource',
    file: from,
    topic: 'lines',
    ...hoist
  })
  await worker.request('PUT', '/connectors/write/config', {
    'connector.class': 'FileStreamSink',
    file: to,
    topics: 'lines'
  })
  await eventually(async () => assert.equal(await readFile(to, 'utf8'), 'Struct{line=one}\nStruct{line=two}\n'), 30_000)
  assert.deepEqual(await new SchemaRegistry({ url: broker.schemaRegistryUrl }).versions('lines-value'), [1])
})
