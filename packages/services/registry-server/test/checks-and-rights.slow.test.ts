import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Kafka } from '@odradek/client'
import type { SchemaRule } from '@odradek/config'
import { encodeBatch, type RecordInput } from '@odradek/protocol'
import { SchemaRegistry } from '@odradek/schema-registry'
import { createNodeWorld } from '@odradek/world/node'
import { type EmbeddedKafka, startKafka } from 'odradek'
import { BatchChecks } from '../src/batch-checks.ts'
import { Registry, type Rights } from '../src/index.ts'
import { call, int, record } from './support.ts'

let broker: EmbeddedKafka
let kafka: Kafka
let registry: Registry
let guid: Buffer
const reference = (subject: string) => ({
  schema: record([{ name: 'r', type: 'R' }], 'Outer'),
  references: [{ name: 'R', subject, version: 1 }]
})
before(async () => {
  broker = await startKafka()
  kafka = new Kafka({ brokers: broker.bootstrapServers })
  registry = new Registry({ kafka, world: createNodeWorld() })
  const proto = { schemaType: 'PROTOBUF', schema: 'syntax="proto3"; package p; message A {} message B { string s=1; }' }
  const first = await call(registry, 'POST /subjects/t-value/versions', { schema: record([int('a')]) })
  guid = Buffer.from(`01${first.guid.replaceAll('-', '')}`, 'hex')
  await call(registry, 'POST /subjects/secret-value/versions', { schema: record([int('b')]) })
  await call(registry, 'POST /subjects/t-p.B/versions', proto)
  await call(registry, 'POST /subjects/common/versions', { schema: record([int('c')]) })
  await call(registry, 'POST /subjects/t-key/versions', reference('common'))
  await call(registry, 'PUT /config/alias-value', { alias: 'secret-value' })
})
after(async () => {
  await registry.close()
  await kafka.close()
  await broker.close()
})

const framed = (id: number, ...bytes: number[]) => ({ value: Buffer.of(0, 0, 0, 0, id, ...bytes) })

async function judge(
  records: RecordInput[],
  {
    topic = 't',
    status = 0,
    runsMax = Infinity,
    ...rule
  }: Partial<SchemaRule> & { topic?: string; status?: number; runsMax?: number } = {}
) {
  const fetch = async (address: string | URL | Request) => {
    const response = await registry.handle({
      method: 'GET',
      url: String(address).slice('http://r'.length),
      headers: {}
    })
    return new Response(status ? '' : response.body, { status: status || response.status })
  }
  const checks = new BatchChecks({
    registry: new SchemaRegistry({ url: 'http://r', fetch, retries: 0 }),
    monotonicMs: () => 0,
    runLimited: (work) => runsMax-- > 0 && work() === undefined
  })
  const { recordErrors, acceptedIds } = await checks.check({
    topic,
    rules: [{ part: 'value', strategy: 'TopicName', decodes: false, ...rule }],
    batch: encodeBatch({ records, compression: 'lz4' }),
    decompressedBytesMax: 1000
  })
  return {
    errors: recordErrors.map((each) => `${each.batchIndex} ${each.message}`),
    ids: acceptedIds[0].map((id) => id.toString('hex'))
  }
}

test('a record needs an id of its subject, in its bytes or in a header', async () => {
  const inHeader = { value: Buffer.of(2), headers: [{ key: '__value_schema_id', value: guid }] }
  const shortHeader = { value: Buffer.of(1, 2), headers: [{ key: '__value_schema_id', value: Buffer.of(0, 0, 0, 0) }] }
  assert.deepEqual(await judge([framed(1), { value: null }, framed(2), inHeader, framed(99), shortHeader]), {
    errors: [
      '2 The value has the schema id 2, which is not registered under the subject t-value',
      '4 The value has the schema id 99, which is not registered under the subject t-value',
      "5 The value has no schema id: it was not written by a schema registry's serializer"
    ],
    ids: ['0000000001', guid.toString('hex')]
  })
  assert.deepEqual((await judge([framed(2), framed(1)], { topic: 'alias' })).ids, ['0000000002'])
  const { errors, ids } = await judge([framed(3, 2, 2), framed(3, 0), framed(3, 2, 8)], { strategy: 'TopicRecordName' })
  assert.deepEqual(ids, ['00000000030202'])
  assert.match(errors.join('\n'), /^1 .* subject t-p\.A\n2 .*has no message \[4\]$/)
})

test('the level decode refuses bytes that do not fit, and no verdict rests on a failure of the registry', async () => {
  const { errors } = await judge([framed(1, 2), framed(1), framed(1, 2, 2)], { decodes: true })
  assert.match(errors.join('\n'), /^1 The value does not decode by its schema 1: .*\n2 .*trailing data$/)
  for (const status of [401, 404, 500]) await assert.rejects(judge([framed(1)], { status }))
})

test('the permissions on a subject are those on its topic', async () => {
  const statuses = (granted: string[], requests: [string, unknown?][]) => {
    const rights: Rights = (operation, topic = 'cluster') => granted.includes(`${operation} ${topic}`)
    return Promise.all(
      requests.map(async ([line, body]) => {
        const [method, url] = line.split(' ')
        const response = await registry.handle({ method, url, headers: {}, body: JSON.stringify(body) }, rights)
        return response.status === 200 && response.body[0] === '[' ? response.body : response.status
      })
    )
  }
  const secret = await call(registry, 'GET /subjects/secret-value/versions/1')
  const refused: [string, unknown?][] = [
    ['GET /schemas/ids/2'],
    ['GET /schemas/ids/2/versions'],
    [`GET /schemas/guids/${secret.guid}`],
    ['GET /subjects/secret-value/versions'],
    ['GET /subjects/secret-value/versions/1'],
    ['GET /subjects/alias-value/versions/1'],
    ['GET /subjects/common/versions/latest'],
    ['GET /config/secret-value'],
    ['POST /subjects/secret-value', { schema: secret.schema }],
    ['POST /subjects/alias-value/versions', { schema: secret.schema }],
    ['POST /subjects/t-key/versions', reference('secret-value')],
    ['PUT /config', { compatibility: 'NONE' }],
    ['PUT /config/:.other:', { compatibility: 'NONE' }],
    ['PUT /mode/t-value?force=true', { mode: 'IMPORT' }],
    ['DELETE /contexts/other']
  ]
  const owner = ['DESCRIBE', 'WRITE', 'DELETE', 'ALTER_CONFIGS'].flatMap((each) => [`${each} t`, `${each} alias`])
  assert.deepEqual(
    await statuses(owner, refused),
    refused.map(() => 403)
  )
  const reads: [string][] = [
    ['GET /subjects'],
    ['GET /schemas/ids/1'],
    ['GET /subjects/common/versions/1'],
    ['GET /config']
  ]
  assert.deepEqual(await statuses(['DESCRIBE t'], reads), ['["t-key","t-value"]', 200, 200, 200])
  const changes: [string, [string, unknown?]][] = [
    ['WRITE', ['POST /subjects/u-key/versions', { schema: '"int"' }]],
    ['ALTER_CONFIGS', ['PUT /config/u-key', { compatibility: 'FULL' }]],
    ['DELETE', ['DELETE /subjects/u-key/versions/1']],
    ['DELETE', ['DELETE /subjects/u-key?permanent=true']]
  ]
  for (const [operation, request] of changes) {
    const others = ['DESCRIBE', ...changes.map(([each]) => each)].filter((each) => each !== operation)
    assert.deepEqual(
      await statuses(
        others.map((each) => `${each} u`),
        [request]
      ),
      [403]
    )
    assert.deepEqual(await statuses([`${operation} u`], [request]), [request[0].includes('permanent') ? '[1]' : 200])
  }
})

test('a record is refused when its schema is unknown, or when there is no time to compile or decode it', async () => {
  const rows: [number, Parameters<typeof judge>[1], RegExp][] = [
    [99, { strategy: 'RecordName' }, /99, which is not registered$/],
    [1, { decodes: true, runsMax: 0 }, /too long to compile/],
    [1, { decodes: true, runsMax: 1 }, /too long to decode/]
  ]
  for (const [id, rule, reason] of rows) assert.match((await judge([framed(id, 2)], rule)).errors.join(), reason)
  await assert.rejects(judge([framed(1, 2)], { strategy: 'RecordName', status: 503 }))
})

test('a context is listed only for users who may describe one of its subjects, or the cluster', async () => {
  for (const subject of [':.own:t-value', ':.hidden:secret-value'])
    await call(registry, `POST /subjects/${subject}/versions`, { schema: '"int"' })
  const request = { method: 'GET', url: '/contexts', headers: {}, body: '' }
  const listFor = async (rights: Rights) => JSON.parse((await registry.handle(request, rights)).body)
  assert.deepEqual(await listFor((_, topic) => topic === 't'), ['.', '.own'])
  assert.deepEqual(await listFor((_, topic) => topic === undefined), ['.', '.hidden', '.own'])
})
