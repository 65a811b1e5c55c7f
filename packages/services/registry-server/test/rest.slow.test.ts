import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { eventually } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import { type EmbeddedKafka, startKafka } from 'odradek'
import { Registry } from '../src/index.ts'
import { Jobs } from '../src/jobs.ts'
import { call, expect, int, record } from './support.ts'

let broker: EmbeddedKafka
let kafka: Kafka
before(async () => {
  broker = await startKafka({ schemaRegistry: true })
  kafka = new Kafka({ brokers: broker.bootstrapServers })
})
after(async () => {
  await kafka.close()
  await broker.close()
})

const open = (topic: string) =>
  new Registry({ kafka, topic, world: createNodeWorld({ logLevel: 'OFF' }), isLocal: true })
const [one, two, three] = [[int('a')], [int('a'), int('b', { default: 0 })], [int('b')]].map((each) => ({
  schema: record(each)
}))

test('the topic appears with the first write, and a web page cannot write', async () => {
  const post = (headers: object) =>
    fetch(`${broker.schemaRegistryUrl}/subjects/a%2Fb/versions`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(one)
    })
  assert.equal((await post({ origin: 'https://example.org' })).status, 403)
  assert.equal((await post({ 'content-type': 'text/plain' })).status, 415)
  assert.deepEqual(await (await fetch(`${broker.schemaRegistryUrl}/subjects`)).json(), [])
  assert.equal((await kafka.admin().listTopics()).has('_schemas'), false)
  assert.equal(((await (await post({})).json()) as { id: number }).id, 1)
  assert.deepEqual(await (await fetch(`${broker.schemaRegistryUrl}/subjects`)).json(), ['a/b'])
  assert.equal((await open('none').handle({ method: 'GET', url: '/', headers: { host: 'example.org' } })).status, 403)
})

test('versions are registered, found, checked and deleted', async () => {
  await expect(open('versions'), [
    ['POST /subjects/s/versions', { id: 1, version: 1 }, one],
    ['POST /subjects/s/versions', { id: 1, version: 1 }, { schema: ` ${one.schema}` }],
    ['POST /subjects/t/versions', { id: 1 }, one],
    ['POST /subjects/s/versions', { id: 2, version: 2 }, two],
    ['POST /compatibility/subjects/s/versions', { is_compatible: true }, three],
    ['PUT /config/s', { compatibility: 'BACKWARD_TRANSITIVE' }, { compatibility: 'backward_transitive' }],
    ['POST /subjects/s/versions', 40901, three],
    ['POST /subjects/s/versions', 42201, { schema: '{"type":"nope"}' }],
    ['POST /subjects/s/versions?_=1', { id: 1 }, { ...one, surprise: 1 }],
    ['POST /subjects/s/versions', 42201, { ...one, ruleset: {} }],
    ['GET /subjects/s/versions/1?normalize=true', { id: 1 }],
    ['POST /subjects/s/versions?force=true', 400, three],
    ['POST /subjects/s', { version: 2 }, two],
    ['POST /subjects/s', 40403, three],
    ['GET /subjects/s/versions/0', 42202],
    ['GET /schemas/ids/1/subjects', ['s', 't']],
    ['GET /config/t', 40408],
    ['DELETE /subjects/s/versions/2?permanent=true', 40407],
    ['DELETE /subjects/s/versions/latest', 2],
    ['DELETE /subjects/s/versions/2', 40406],
    ['GET /subjects/s/versions/latest', { version: 1 }],
    ['GET /schemas/ids/2', two],
    ['POST /subjects/s/versions', { id: 2, version: 3 }, two],
    ['DELETE /subjects/s?permanent=true', 40405],
    ['DELETE /subjects/s', [1, 3]],
    ['GET /subjects', ['t']],
    ['DELETE /subjects/s?permanent=true', [1, 3]],
    ['GET /schemas/ids/2', 40403],
    ['GET /config/s', 40408],
    ['POST /subjects/s/versions', { id: 3, version: 1 }, three]
  ])
})

test('an old schema keeps its version after a later one has added metadata, unless the config adds some', async () => {
  const metadata = { properties: { owner: 'shop' } }
  await expect(open('restarted'), [
    ['POST /subjects/s/versions', { id: 1 }, one],
    ['POST /subjects/s/versions', { id: 2 }, { ...two, metadata }],
    ['POST /subjects/s/versions', { id: 1, version: 1 }, one],
    ['POST /subjects/s/versions', { id: 2 }, two],
    ['GET /subjects/s/versions', [1, 2]],
    ['PUT /config/s', { overrideMetadata: metadata }, { overrideMetadata: metadata }],
    ['POST /subjects/s/versions', { id: 3, metadata }, one]
  ])
})

test('references, contexts, imports and metadata', async () => {
  const user = {
    schema: record([{ name: 'r', type: 'R' }], 'User'),
    references: [{ name: 'R', subject: 'r', version: 1 }]
  }
  const metadata = { properties: { owner: 'shop' } }
  await expect(open('more'), [
    ['POST /subjects/u/versions', 42201, user],
    ['POST /subjects/r/versions', { id: 1 }, one],
    ['POST /subjects/u/versions', { id: 2, schema: user.schema }, user],
    ['GET /subjects/r/versions/1/referencedby', [2]],
    ['DELETE /subjects/r', 42206],
    ['POST /contexts/.x/subjects/c/versions', { id: 1 }, three],
    ['GET /schemas/ids/1?subject=:.x:', three],
    ['GET /schemas/ids/1?subject=c', three],
    ['GET /schemas/ids/1', one],
    ['GET /contexts', ['.', '.x']],
    ['POST /subjects/i/versions', 42205, { ...two, id: 50 }],
    ['PUT /mode', 42205, { mode: 'IMPORT' }],
    ['PUT /mode/i', { mode: 'IMPORT' }, { mode: 'IMPORT' }],
    ['POST /subjects/i/versions', 42205, { ...two, id: 1 }],
    [
      'POST /subjects/i/versions',
      { id: 50, schema: ` ${two.schema}` },
      { schema: ` ${two.schema}`, id: 50, version: 7 }
    ],
    ['POST /subjects/i/versions', { id: 50, version: 9 }, { ...two, id: 50, version: 9 }],
    ['POST /subjects/i/versions', 42205, { ...three, id: 51, version: 7 }],
    ['POST /subjects/m/versions', { id: 51, metadata }, { ...one, metadata }],
    ['POST /subjects/m/versions', { id: 52, metadata }, two],
    ['POST /subjects/m', { id: 52 }, two],
    ['GET /subjects/m/metadata?key=owner&value=shop', { version: 2 }],
    ['PUT /mode', { mode: 'READONLY' }, { mode: 'READONLY' }],
    ['POST /subjects/n/versions', 42205, one],
    ['DELETE /subjects/m', 42205]
  ])
})

test("another registry's topic is continued in its format", async () => {
  const topic = 'taken-over'
  await broker.createTopics([{ name: topic, partitions: 1, config: { 'cleanup.policy': 'compact' } }])
  const spaced = JSON.stringify(JSON.parse(one.schema), null, 1)
  const ofRedpanda = '{"keytype":"SCHEMA","subject":"p","version":1,"magic":1,"seq":4,"node":0}'
  const given = [
    ['{"keytype":"NOOP","magic":0}', null],
    [
      '{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}',
      { subject: 's', version: 1, id: 7, schema: spaced, deleted: false }
    ],
    ['{"keytype":"CONFIG","subject":null,"magic":0}', { compatibilityLevel: 'FULL' }],
    ['not JSON', {}],
    [ofRedpanda, { subject: 'p', version: 1, id: 9, schema: '"int"', deleted: false }],
    ['{"keytype":"DELETE_SUBJECT","subject":"p","magic":0}', { subject: 'p', version: 1 }]
  ] as const
  const producer = kafka.producer()
  await Promise.all(given.map(([key, value]) => producer.send(topic, { key, value: value && JSON.stringify(value) })))
  await expect(open(topic), [
    ['GET /config', { compatibilityLevel: 'FULL' }],
    ['POST /subjects/s/versions', { id: 7, version: 1 }, one],
    ['DELETE /subjects/p?permanent=true', [1]],
    ['POST /subjects/s/versions', { id: 10 }, two]
  ])
  const consumer = kafka.consumer()
  consumer.assign([{ topic, partition: 0 }])
  consumer.seek({ topic, partition: 0 }, given.length)
  const written: string[] = []
  while (written.length < 4) for (const { key, value } of await consumer.poll(100)) written.push(`${key} ${value}`)
  assert.deepEqual(written, [
    '{"keytype":"NOOP","magic":0} {"maxIds":{".":9}}',
    `${ofRedpanda} null`,
    '{"keytype":"SCHEMA","subject":"p","version":1,"magic":1} null',
    `{"keytype":"SCHEMA","subject":"s","version":2,"magic":1} ${JSON.stringify({ subject: 's', version: 2, id: 10, ...two, deleted: false })}`
  ])
})

test('a topic that deletes old records is not written', async () => {
  await broker.createTopics([{ name: 'forgetful', partitions: 1 }])
  assert.match((await call(open('forgetful'), 'POST /subjects/s/versions', one)).message, /cleanup.policy=delete/)
})

test('deletions and changes leave what they do not name', async () => {
  const user = {
    schema: record([{ name: 'r', type: 'R' }], 'User'),
    references: [{ name: 'R', subject: 'r', version: 1 }]
  }
  await expect(open('kept'), [
    ['POST /subjects/r/versions', { id: 1 }, one],
    ['POST /subjects/u/versions', { id: 2 }, user],
    ['PUT /config/r', { compatibility: 'FULL' }, { compatibility: 'FULL' }],
    ['PUT /config/r', { normalize: false }, { normalize: false }],
    ['DELETE /subjects/u', [1]],
    ['DELETE /subjects/r', [1]],
    ['DELETE /subjects/r?permanent=true', 42206],
    ['POST /subjects/r/versions', { id: 1, version: 2 }, one],
    ['DELETE /subjects/r/versions/2', 2],
    ['DELETE /subjects/r/versions/2?permanent=true', 2],
    ['GET /subjects/r/versions?deleted=true', [1]],
    ['GET /config/r', { compatibilityLevel: 'FULL' }]
  ])
})

test('the version -1 adds a version only if the latest one is another schema', async () => {
  await expect(open('next'), [
    ['POST /subjects/s/versions', { id: 1, version: 1 }, one],
    ['POST /subjects/s/versions', { id: 1, version: 1 }, { ...one, version: -1 }],
    ['POST /subjects/s/versions', { id: 2, version: 2 }, two],
    ['POST /subjects/s/versions', { id: 3, version: 3 }, { ...one, version: -1 }],
    ['POST /subjects/s/versions', { id: 3, version: 3 }, { ...one, version: -1 }]
  ])
})

test('parameters that are not built are refused by name', async () => {
  const registry = open('none')
  for (const line of [
    'POST /subjects/s/versions?force=true',
    'DELETE /mode/s?recursive=true',
    'GET /schemas?aliases=true',
    'GET /schemas?ruleType=CEL',
    'GET /schemas/ids/1?findTags=PII',
    'GET /subjects/s/versions/1?referenceFormat=qualified'
  ]) {
    const message = `The parameter ${line.split(/[?=]/)[1]} is not supported here`
    assert.deepEqual(await call(registry, line, one), { error_code: 400, message })
  }
})

test('validateNewSchemas=false lets in Avro namespaces with dashes and wrong defaults', async () => {
  const dashed = (fields: object[]) => ({ schema: record(fields, 'my-shop.2nd.R') })
  const next = { name: 'next', type: ['null', 'R'], default: 5 }
  await expect(open('lax'), [
    ['POST /subjects/s/versions', 42201, dashed([int('a')])],
    ['PUT /config', { validateNewSchemas: false }, { validateNewSchemas: false }],
    ['POST /subjects/s/versions', { id: 1 }, dashed([int('a')])],
    ['POST /subjects/s/versions', { id: 2 }, dashed([int('a'), next])],
    ['POST /subjects/s/versions', 40901, dashed([int('b')])],
    ['POST /subjects/t/versions', 42201, dashed([int('a'), int('a')])],
    ['POST /subjects/t/versions', { id: 3 }, dashed([int('a-b')])]
  ])
})

test('more partitions do no harm while they are empty', async () => {
  await kafka.admin().createTopics([{ name: 'wide', numPartitions: 1, configs: { 'cleanup.policy': 'compact' } }])
  const running = open('wide')
  await expect(running, [['POST /subjects/s/versions', { id: 1 }, one]])
  await kafka.admin().createPartitions({ wide: 3 })
  await expect(open('wide'), [['POST /subjects/s/versions', { id: 2 }, two]])
  await kafka.producer().send({ topic: 'wide', partition: 1, key: 'k', value: 'v' })
  for (const registry of [running, open('wide')])
    assert.match((await call(registry, 'POST /subjects/t/versions', three)).message, /has records outside partition 0/)
})

test('the ids of a deleted topic are given again only if somebody creates it by hand', async () => {
  const [old, admin] = [open('gone'), kafka.admin()]
  await expect(old, [['POST /subjects/s/versions', { id: 1 }, one]])
  await assert.rejects(admin.deleteTopics(['gone']), /would lose the schemas.*delete the setting retention.ms/)
  await admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'gone', ops: [{ op: 'DELETE', name: 'retention.ms' }] }])
  await admin.deleteTopics(['gone'])
  await eventually(async () => assert.equal((await admin.listTopics()).has('gone'), false))
  for (const registry of [open('gone'), old])
    assert.match((await call(registry, 'POST /subjects/t/versions', three)).message, /gone was deleted/)
  await expect(old, [['GET /schemas/ids/1', one]])
  await admin.createTopics([{ name: 'gone', numPartitions: 1, configs: { 'cleanup.policy': 'compact' } }])
  await expect(open('gone'), [
    ['POST /subjects/t/versions', { id: 1 }, three],
    ['POST /subjects/u/versions', { id: 2 }, two]
  ])
  for (const line of ['POST /subjects/s/versions', 'GET /subjects', 'GET /schemas/ids/1'])
    assert.match((await call(old, line, one)).message, /gone was deleted and created again/, line)
})

test('the default topic cannot be deleted once the registry has created it', async () => {
  await expect(open('_schemas'), [['POST /subjects/s/versions', { id: 1 }, one]])
  await assert.rejects(kafka.admin().deleteTopics(['_schemas']), /would lose the schemas/)
})

test('a huge schema and circular references are refused', async () => {
  const registry = open('hostile')
  const using = (subject: string) => ({ ...one, references: [{ name: 'R', subject, version: 1 }] })
  await expect(registry, [
    ['POST /subjects/s/versions', 42209, { schema: record([int('a', { doc: 'x'.repeat(1e6) })]) }]
  ])
  // Only another writer can store a circle.
  const key = JSON.stringify({ keytype: 'SCHEMA', subject: 'c', version: 1, magic: 1 })
  const value = JSON.stringify({ subject: 'c', version: 1, id: 1, ...using('c') })
  await kafka.producer().send({ topic: 'hostile', key, value })
  await eventually(async () =>
    assert.match((await call(registry, 'POST /subjects/s/versions', using('c'))).message, /circular at c/)
  )
})

test('others read and write while a large schema is checked, which is then decided on their writes', async () => {
  const jobs = new Jobs()
  await jobs.load('AVRO')
  const [begun, allowed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  let isBroken = false
  const registry = new Registry({
    kafka,
    topic: 'large',
    world: createNodeWorld({ logLevel: 'OFF' }),
    async runElsewhere(job) {
      if (isBroken) throw new Error('no process')
      begun.resolve()
      await allowed.promise
      return jobs.run(structuredClone(job))
    }
  })
  const large = (name: string) => ({ schema: record([int(name, { doc: 'x'.repeat(50_000) })]) })
  const slow = expect(registry, [['POST /subjects/s/versions', 40901, large('b')]])
  await begun.promise
  await expect(registry, [
    ['POST /subjects/s/versions', { id: 1 }, one],
    ['GET /schemas/ids/1', one]
  ])
  allowed.resolve()
  await slow
  await expect(registry, [
    ['POST /subjects/s/versions', { id: 2 }, large('a')],
    ['POST /subjects/s', { id: 2 }, large('a')],
    ['GET /schemas/ids/2?format=resolved', { version: 2 }]
  ])
  isBroken = true
  await expect(registry, [
    ['POST /subjects/s', 503, large('a')],
    ['POST /compatibility/subjects/s/versions?verbose=true', 503, one]
  ])
})

test('a web page of an allowed origin may write, with the allowed methods and headers', async () => {
  const cors = { origins: ['https://other.test', 'https://*.example.org'], methods: [], headers: [] }
  const registry = new Registry({ kafka, topic: 'cors', world: createNodeWorld({ logLevel: 'OFF' }), cors })
  const origin = 'https://ui.example.org'
  const ask = async (method: string, more = {}) => {
    const { status, headers } = await registry.handle({
      method,
      url: '/subjects/s/versions',
      headers: { origin, ...more },
      body: JSON.stringify(one)
    })
    return [status, headers['access-control-allow-origin']]
  }
  const preflight = (method: string, names = 'content-type') =>
    ask('OPTIONS', { 'access-control-request-method': method, 'access-control-request-headers': names })
  assert.deepEqual(await ask('GET'), [404, origin])
  assert.deepEqual(await preflight('POST'), [200, origin])
  assert.deepEqual(await preflight('DELETE'), [200, undefined])
  assert.deepEqual(await preflight('POST', 'content-type, x-other'), [200, undefined])
  assert.deepEqual(await ask('POST'), [200, origin])
  for (const other of ['https://ui-example.org', `${origin}.test`])
    assert.deepEqual(await ask('POST', { origin: other }), [403, undefined])
})

test('a wrong request gets its own error, and changes nothing', async () => {
  const registry = open('wrong')
  const post = 'POST /subjects/s/versions'
  const rule = { name: 'r', kind: 'CONDITION', mode: 'WRITE', type: 'CEL' }
  const referring = (subject: string) => ({ ...two, references: [{ name: 'x', subject, version: 1 }] })
  await expect(registry, [
    [post, { id: 1 }, one],
    ['POST /subjects/:.c:gone/versions', { version: 1 }, { schema: '"int"' }],
    ['DELETE /subjects/:.c:gone', [1]],
    ['DELETE /subjects/:.c:gone', 40404],
    ['DELETE /contexts/.c', 42211],
    [post, 400],
    ...[
      [],
      { schema: 7 },
      { ...two, schemaType: 'XML' },
      { ...two, version: 5 },
      referring(''),
      referring(':.c:gone')
    ].map((body): [string, number, unknown] => [post, 42201, body]),
    [post, 42210, { ...two, ruleSet: { domainRules: [rule, rule] } }],
    [post, 42210, { ...two, ruleSet: { domainRules: [{ ...rule, kind: 'OTHER' }] } }],
    [post, 40901, { schemaType: 'JSON', schema: '{}' }],
    ['POST /subjects/new/versions', 42201, { schema: '' }],
    ['POST /subjects/a%00/versions', 42208, one],
    ['POST /compatibility/subjects/s/versions/7', 40402, two],
    ['POST /compatibility/subjects/s/versions/1', 42201, { schema: '?' }],
    ['POST /compatibility/subjects/s/versions/1?verbose=true', { is_compatible: false }, { schema: '?' }],
    ['PUT /config', 42203, { compatibility: 'SIDEWAYS' }],
    ['PUT /mode', 42204, { mode: 'OTHER' }],
    ['DELETE /subjects/s?permanent=yes', 400],
    ['GET /subjects?offset=-1', 400],
    ['GET /subjects/%zz/versions', 400],
    ['GET /subjects/s/metadata?key=a', 400],
    ['GET /schemas/ids/1?format=other', 400],
    ['GET /nothing', 404],
    ['GET /subjects/s/versions', [1]]
  ])
  assert.equal(
    (await registry.handle({ method: 'PUT', url: '/config', headers: {}, body: '{}', exceededBytes: 1 })).status,
    413
  )
  await expect(new Registry({ kafka, topic: 'wrong', world: createNodeWorld(), canChangeMode: false }), [
    ['PUT /mode', 42205, { mode: 'READONLY' }]
  ])
})
