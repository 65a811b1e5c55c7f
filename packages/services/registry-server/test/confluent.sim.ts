// Migrations from Confluent's registry. confluent-histories.json has the responses of its release 8.3.1 to requests
// against an empty registry, without GUIDs, timestamps and messages.
import assert from 'node:assert/strict'
import { Jobs } from '../src/jobs.ts'
import { scopeKey } from '../src/records.ts'
import recorded from './confluent-histories.json' with { type: 'json' }
import { type SchemasTopic, scenario } from './simulated.ts'
import { call, expect, int, record } from './support.ts'

await new Jobs().load('PROTOBUF')

const SCHEMAS: Readonly<Record<string, string>> = recorded.schemas
const NAMES = new Map(Object.entries(SCHEMAS).map(([name, schema]) => [schema, name]))

/** The recording has the names of the schemas instead of their texts. */
function abbreviate(response: { error_code?: number }): unknown {
  return JSON.parse(JSON.stringify(response.error_code ?? response), (key, value) =>
    key === 'guid' ? undefined : key === 'schema' ? (NAMES.get(value) ?? value) : value
  )
}

scenario("with match.confluent, histories get Confluent's responses", async (newTopic) => {
  for (const [name, steps] of Object.entries(recorded.histories)) {
    const registry = newTopic().open({ matchConfluent: true })
    for (const [line, expected, body] of steps as [string, unknown, { schema?: string }?][]) {
      const sent = body?.schema ? { ...body, schema: SCHEMAS[body.schema] } : body
      assert.deepEqual(
        abbreviate(await call(registry, line, sent)),
        expected,
        `${name}: ${line} ${JSON.stringify(body)}`
      )
    }
    await registry.close()
  }
})

scenario(
  'by default, a subject is not found in another context, and null keeps a field of a config',
  async (newTopic) => {
    const body = { schema: record([int('a')]) }
    await expect(newTopic().open(), [
      ['POST /subjects/:.c:s/versions', { id: 1 }, body],
      ['POST /subjects/s', 40401, body],
      ['GET /subjects/s/versions/latest', 40401],
      ['PUT /config/s', {}, { normalize: true }],
      ['PUT /config/s', {}, { normalize: null }],
      ['GET /config/s', { normalize: true }]
    ])
  }
)

scenario("with match.confluent, a serialized file has Confluent's bytes", async (newTopic) => {
  const registry = newTopic().open({ matchConfluent: true })
  for (const [at, [schema, descriptor]] of recorded.descriptors.entries())
    await expect(registry, [
      [`POST /subjects/s${at}/versions`, { version: 1 }, { schemaType: 'PROTOBUF', schema }],
      [`GET /subjects/s${at}/versions/1?format=serialized`, { schema: descriptor }]
    ])
})

const config = (scope: string, value: object) => ({ key: scopeKey('CONFIG', scope), value })

async function warningsAtStartup(topic: SchemasTopic, options = {}): Promise<string[]> {
  const before = topic.machine.warnings.length
  const registry = topic.open(options)
  await registry.load()
  await call(registry, 'GET /subjects')
  await registry.close()
  return topic.machine.warnings.slice(before)
}

scenario('a migration reports the subjects whose level changes, until the advice is followed', async (newTopic) => {
  const topic = newTopic()
  await topic.append(
    config('', { compatibilityLevel: 'NONE' }),
    config('a', { normalize: true }),
    config('own', { compatibilityLevel: 'FULL' }),
    config('alias', { alias: 'own' }),
    config(':.c:', { compatibilityLevel: 'FULL' }),
    config(':.c:b', { normalize: true }),
    config(':.d:', { compatibilityLevel: 'BACKWARD' }),
    config(':.d:same', { normalize: true })
  )
  const [warning, ...others] = await warningsAtStartup(topic)
  assert.match(warning, /enforced BACKWARD.*here: :\.c:b \(now FULL\), a \(now NONE\)\. To keep BACKWARD/)
  assert.deepEqual(others, [])

  for (const [matchConfluent, compatibilityLevel] of [
    [true, 'BACKWARD'],
    [false, 'NONE']
  ] as const) {
    assert.deepEqual(await warningsAtStartup(topic, { matchConfluent }), [])
    await expect(topic.open({ matchConfluent }), [['GET /config/a?defaultToGlobal=true', { compatibilityLevel }]])
  }

  await expect(topic.open(), [
    ['PUT /config/a', {}, { compatibility: 'BACKWARD' }],
    ['PUT /config/:.c:', {}, { compatibility: 'FORWARD' }]
  ])
  assert.deepEqual(await warningsAtStartup(topic), [])
})

scenario(
  "this registry's own configs cause no warning, even in a copy without transactions",
  async (newTopic, cluster) => {
    const [topic, copy, released] = [newTopic(), newTopic(), newTopic()]
    await expect(topic.open(), [
      ['PUT /config', {}, { compatibility: 'NONE' }],
      ['PUT /config/a', {}, { normalize: true }]
    ])
    const records = await cluster.read(topic.name, 'read_committed')
    await Promise.all([copy.create(), released.create()])
    await using plain = cluster.kafka.producer()
    await using transactional = cluster.kafka.producer({ 'transactional.id': 'released' })
    await transactional.initTransactions()
    transactional.beginTransaction()
    for (const { rawKey: key, rawValue: value, headers } of records) {
      await plain.send(copy.name, { key, value, headers })
      // Release 0.8 wrote no headers.
      await transactional.send(released.name, { key, value })
    }
    await transactional.commitTransaction()

    for (const each of [topic, copy, released]) {
      assert.deepEqual(await warningsAtStartup(each), [])
      await expect(each.open(), [['GET /config/a?defaultToGlobal=true', { compatibilityLevel: 'NONE' }]])
    }
  }
)

scenario("a Java serializer's request for the associations of a topic finds none", async (newTopic) => {
  const line = 'GET /associations/resources/-/orders?resourceType=topic&associationType=value'
  assert.deepEqual(await call(newTopic().open(), line), [])
})

scenario("a package with a dash gets Confluent's GUID, and can evolve", async (newTopic) => {
  const file = (fields: string) => ({
    schemaType: 'PROTOBUF',
    schema: `syntax = "proto3"; package a-b.c; message K { ${fields} }`
  })
  await expect(newTopic().open({ matchConfluent: true }), [
    ['POST /subjects/s/versions', { guid: 'c63c9d9f-e4f1-0759-631c-e37d52859539' }, file('int32 id = 1;')],
    ['POST /subjects/s/versions?normalize=true', { id: 2 }, file('int32 id = 1; a-b.c.K next = 2;')],
    ['POST /subjects/s/versions', 40901, file('string id = 1;')],
    ['POST /subjects/s/versions', 42201, file('int32 id = 1; a-b next = 2;')]
  ])
})
