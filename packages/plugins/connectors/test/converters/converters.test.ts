import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import {
  DataError,
  JsonConverter,
  type RawHeader,
  RetriableError,
  type SchemaAndValue,
  ServiceError,
  type Settings
} from '@odradek/connect'
import { AvroModel } from '@odradek/schema-registry/avro-model'
import { apicurioSettings, confluentSettings } from '../../src/converters/settings.ts'
import { registryConverters } from '../../src/index.ts'
import { ALL_TYPES, AVRO_SAMPLES, RECORDED } from './samples.ts'

const schemas: { schema: string; schemaType?: string }[] = []
const GLOBAL_ID = 2 ** 32 + 2
const requests: string[] = []
let refusal: number | undefined

const server = createServer(async (request, response) => {
  const body = await text(request)
  const { url = '', headers } = request
  requests.push(`${url} ${headers.authorization ?? ''}`.trim())
  if (url.includes('/registry/v2/groups/')) return response.end(JSON.stringify({ globalId: GLOBAL_ID }))
  if (url.includes(`/globalIds/${GLOBAL_ID}?`)) return response.end('"string"')
  if (url.includes('/globalIds/')) return response.writeHead(404).end('{"name":"ArtifactNotFoundException"}')
  // The last digits of a GUID are the id.
  const id = /ids\/(?:0+-)*(\d+)/.exec(url)?.[1]
  const found =
    id === undefined ? { subject: 's', version: 3, id: schemas.length - 1, ...schemas.at(-1) } : schemas[Number(id)]
  const result = url.includes('/versions?') ? { id: schemas.push(JSON.parse(body)) - 1 } : found
  const status = refusal ?? (result === undefined ? 404 : 200)
  return response
    .writeHead(status)
    .end(JSON.stringify(status === 200 ? result : { error_code: refusal ?? 40403, message: 'no' }))
})
await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
after(() => server.close().closeAllConnections())
const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`

const envelopes = new JsonConverter({ 'replace.null.with.default': 'false' })
const payload = ({ schema, value }: SchemaAndValue): string =>
  String(new JsonConverter({ 'schemas.enable': 'false' }).fromConnect(schema, value))

function converter(name: string, settings: Settings = { 'schema.registry.url': url }) {
  const plugin = registryConverters('1').find((one) => one.name.includes(name))
  assert.ok(plugin)
  return plugin.create(settings, { now: () => 0, isKey: false })
}

function framed(schemaType: string, schema: string, bytes: Buffer): Buffer {
  const header = Buffer.alloc(5)
  header.writeInt32BE(schemas.push({ schemaType, schema }) - 1, 1)
  return Buffer.concat([header, bytes])
}

/** Java leaves out a namespace that is inherited. */
const resolved = (schema: string): unknown => {
  const seen = new Set<unknown>()
  return JSON.parse(
    JSON.stringify(new AvroModel({ schema, imports: [] }).root, function (key, value) {
      if (typeof this.type === 'string' && ['namespace', 'fields', 'items', 'values'].includes(key)) return undefined
      if (key === 'properties') return { ...value, type: '' }
      if (value?.fullName === undefined) return value
      return seen.has(value) ? value.fullName : seen.add(value) && value
    })
  )
}

test("Avro's schemas, bytes and read values are those of Apicurio's converter", async () => {
  const avro = converter('apicurio', {
    'apicurio.registry.url': `${url}/apis/registry/v3`,
    'apicurio.registry.auto-register': 'true',
    'enhanced.avro.schema.support': 'true'
  })
  const recorded = readFileSync(RECORDED, 'utf8').split('\n')
  for (const [at, sample] of AVRO_SAMPLES.entries()) {
    const [schema, hex, back] = recorded[at].split('\t')
    const given = envelopes.toConnect(Buffer.from(sample))
    const bytes = await avro.fromConnect(given.schema, given.value, 't')
    assert.deepEqual(resolved(schemas[schemas.length - 1].schema), resolved(schema))
    assert.equal(bytes?.subarray(5).toString('hex'), hex)
    const read = await avro.toConnect(framed('AVRO', schema, Buffer.from(hex, 'hex')), 't')
    assert.deepEqual(
      envelopes.toConnect(envelopes.fromConnect(read.schema, read.value)),
      envelopes.toConnect(Buffer.from(back))
    )
    assert.equal(payload(read), payload(envelopes.toConnect(Buffer.from(back))))
  }
  assert.ok(requests.includes('/apis/ccompat/v7/subjects/t-value/versions?normalize=false'))
})

for (const name of ['avro.AvroConverter', 'JsonSchemaConverter', 'ProtobufConverter'])
  test(`${name} keeps every type, and asks the registry once for a schema`, async () => {
    const given = envelopes.toConnect(Buffer.from(ALL_TYPES))
    const both = converter(name)
    const bytes = await both.fromConnect(given.schema, given.value, 't')
    const read = await both.toConnect(bytes, 't')
    assert.deepEqual(read.value, given.value)
    assert.equal(read.schema?.version, 3)
    const types = ({ schema }: SchemaAndValue) =>
      schema?.fields?.map((field) => `${field.name} ${field.schema.type} ${field.schema.parameters?.scale}`)
    assert.deepEqual(types(read), types(given))
    const before = requests.length
    assert.deepEqual(await both.fromConnect(structuredClone(given.schema), given.value, 't'), bytes)
    assert.deepEqual(both.toConnect(bytes, 't'), read)
    assert.deepEqual([requests.length, both.fromConnect(given.schema, null, 't')], [before, null])
  })

test("a Protobuf message has Confluent's unions, enums and absent fields", async () => {
  const file = `syntax = "proto3"; message First {}
    message Event { enum Kind { NONE = 0; BIG = 2; } string user_name = 1; optional int32 age = 2; Kind kind = 3; uint32 count = 4;
      oneof pay_by { string card = 5; int64 account = 6; } map<int64, string> notes = 7; }`
  const read = await converter('Protobuf').toConnect(
    framed('PROTOBUF', file, Buffer.from('0202180220ffffffff0f30003a050809120178', 'hex')),
    't'
  )
  assert.equal(
    payload(read),
    '{"pay_by_0":{"card":null,"account":0},"user_name":"","age":null,"kind":"BIG","count":4294967295,"notes":[[9,"x"]]}'
  )
})

test('a JSON Schema has references, nullable types and unions, and refuses a value of another type', async () => {
  const properties = { price: { type: 'number' }, note: { type: ['string', 'null'] }, id: { $ref: '#/definitions/id' } }
  const schema = JSON.stringify({
    type: 'object',
    properties,
    definitions: { id: { oneOf: [{ type: 'string' }, { type: 'integer' }] } }
  })
  const read = async (json: string) =>
    payload(await converter('JsonSchema').toConnect(framed('JSON', schema, Buffer.from(json)), 't'))
  const field = 'io.confluent.connect.json.OneOf.field'
  assert.equal(await read('{"price":10,"id":7}'), `{"price":10.0,"note":null,"id":{"${field}.0":null,"${field}.1":7}}`)
  await assert.rejects(read('{"price":"10"}'), DataError)
})

test('with use.latest.version new fields get their defaults, and no field is dropped', async () => {
  const avro = converter('avro.Avro', {
    'schema.registry.url': url,
    'auto.register.schemas': 'false',
    'use.latest.version': 'true'
  })
  const fields = [
    { name: 'added', type: 'int', default: 2 },
    { name: 'a', type: 'int' }
  ]
  const expected = framed('AVRO', JSON.stringify({ type: 'record', name: 'R', fields }), Buffer.of(4, 2))
  const write = async (...names: string[]) =>
    avro.fromConnect(
      { type: 'STRUCT', fields: names.map((name) => ({ name, schema: { type: 'INT32' } })) },
      { a: 1, b: 1 },
      't'
    )
  assert.deepEqual(await write('a'), expected)
  await assert.rejects(write('a', 'b'), /has fields that the registered schema R lacks/)
})

test('only bad bytes are the fault of a record', async (t) => {
  t.after(() => (refusal = undefined))
  const login = { 'basic.auth.credentials.source': 'USER_INFO', 'basic.auth.user.info': 'a:b:c' }
  const read = async (bytes: Buffer) =>
    converter('avro.Avro', { 'schema.registry.url': url, ...login }).toConnect(bytes, 't')
  const nulls = '{"type":"array","items":{"type":"record","name":"E","fields":[]}}'
  for (const bytes of [
    Buffer.from('{"a":1}'),
    Buffer.of(0, 0, 0, 9, 9),
    framed('AVRO', '"string"', Buffer.of(8)),
    framed('AVRO', nulls, Buffer.from('feffffff0f', 'hex'))
  ])
    await assert.rejects(read(bytes), DataError)
  assert.match(requests.at(-1) ?? '', new RegExp(`Basic ${btoa('a:b:c')}`))
  const unusable = framed('AVRO', '{"type":"array","items":"null"}', Buffer.of(0))
  await assert.rejects(read(unusable), ServiceError)
  refusal = 401
  await assert.rejects(read(unusable), ServiceError)
  refusal = 503
  await assert.rejects(read(unusable), RetriableError)
})

test('settings that are not served are refused by name', () => {
  const confluent = { 'schema.registry.url': url }
  assert.throws(
    () => converter('avro.Avro', { ...confluent, 'schema.registry.ssl.provider': 'x' }),
    /ssl.provider is not supported/
  )
  assert.throws(() => converter('Protobuf', { ...confluent, 'flatten.unions': 'true' }), /flatten.unions/)
  assert.throws(
    () =>
      converter('apicurio', {
        'apicurio.registry.url': `${url}/apis/registry/v3`,
        'apicurio.registry.headers.enabled': 'true'
      }),
    /headers.enabled/
  )
})

test("Apicurio 2's global id is in a header, or before the payload", async () => {
  const given = { schema: { type: 'STRING' }, value: 'a' } as const
  const formats: [Settings, string, string[]][] = [
    [{}, '0261', ['apicurio.value.globalId 0000000100000002', 'apicurio.value.encoding 42494e415259']],
    [{ 'apicurio.registry.headers.enabled': 'false' }, '0000000001000000020261', []]
  ]
  for (const [settings, hex, expected] of formats) {
    const create = () =>
      converter('apicurio', {
        'apicurio.registry.url': `${url}/apis/registry/v2`,
        'apicurio.registry.auto-register': 'true',
        ...settings
      })
    const headers: RawHeader[] = []
    const bytes = await create().fromConnect(given.schema, given.value, 't', headers)
    assert.deepEqual(bytes?.toString('hex'), hex)
    assert.deepEqual(
      headers.map(({ key, value }) => `${key} ${value?.toString('hex')}`),
      expected
    )
    assert.equal((await create().toConnect(bytes, 't', headers)).value, 'a')
  }
  const reader = converter('apicurio', { 'apicurio.registry.url': `${url}/apis/registry/v2` })
  await assert.rejects(async () => reader.toConnect(Buffer.alloc(10), 't'), DataError)
})

test('Avro names may have letters outside ASCII', async () => {
  const avro = converter('confluent.connect.avro')
  const schema = { type: 'STRUCT', name: '가게.고객', fields: [{ name: '이름', schema: { type: 'INT32' } }] } as const
  const read = await avro.toConnect(await avro.fromConnect(schema, { 이름: 1 }, 't'), 't')
  assert.deepEqual([read.schema?.name, payload(read)], [schema.name, '{"이름":1}'])
})

test('an Avro namespace may have the dashes of a topic prefix, but a name may not', async () => {
  const avro = converter('confluent.connect.avro')
  const schema = { type: 'STRUCT', name: 'my-shop.Value', fields: [{ name: 'n', schema: { type: 'INT32' } }] } as const
  const read = await avro.toConnect(await avro.fromConnect(schema, { n: 1 }, 't'), 't')
  assert.deepEqual([read.schema?.name, payload(read)], [schema.name, '{"n":1}'])
  await assert.rejects(async () => avro.fromConnect({ ...schema, name: 'shop.my-value' }, { n: 1 }, 't'), ServiceError)
})

test('the login leaves the address, keys have their own strategy, and Apicurio registers nothing by default', () => {
  const given = {
    'schema.registry.url': 'http://u:a%3Ab@127.0.0.1:1/r',
    'key.subject.name.strategy': 'RecordNameStrategy'
  }
  const { connection, strategy } = confluentSettings(given, true)
  assert.deepEqual(connection.url, ['http://127.0.0.1:1/r'])
  assert.deepEqual(connection.auth, { username: 'u', password: 'a:b' })
  assert.equal(strategy, 'RecordName')
  assert.equal(confluentSettings(given, false).strategy, 'TopicName')
  assert.deepEqual(confluentSettings({ ...given, 'bearer.auth.token': 't' }, false).connection.auth, { bearer: 't' })
  const apicurio = { 'apicurio.registry.url': 'http://127.0.0.1:1/apis/registry/v3' }
  assert.equal(apicurioSettings(apicurio, false).schemaSource, 'lookUp')
})

test('bytes with another first byte, or with the id of another format, are not decoded', async () => {
  const read = async (bytes: Buffer) => converter('avro.Avro').toConnect(bytes, 't')
  const valid = framed('AVRO', '"string"', Buffer.of(2, 97))
  assert.equal((await read(valid)).value, 'a')
  await assert.rejects(read(Buffer.concat([Buffer.of(1), valid.subarray(1)])), /Unknown magic byte/)
  await assert.rejects(read(framed('JSON', '{"type":"string"}', Buffer.of(2, 97))), /has the type JSON, not AVRO/)
})

test('each topic registers its own subject, and nothing is registered with auto.register.schemas=false', async () => {
  const schema = { type: 'STRING' } as const
  const registered = async (settings: Settings): Promise<string[]> => {
    const avro = converter('avro.Avro', { 'schema.registry.url': url, ...settings })
    const before = requests.length
    for (const topic of ['a', 'b', 'a']) await avro.fromConnect(schema, 'x', topic)
    return requests.slice(before).flatMap((request) => /subjects\/(.*)\/versions\?/.exec(request)?.[1] ?? [])
  }
  assert.deepEqual(await registered({}), ['a-value', 'b-value'])
  assert.deepEqual(await registered({ 'auto.register.schemas': 'false' }), [])
})

const readValue = async (type: string, schema: string, bytes: Buffer, settings = {}) => {
  const reader = converter(type === 'JSON' ? 'JsonSchema' : 'Protobuf', { 'schema.registry.url': url, ...settings })
  return (await reader.toConnect(framed(type, schema, bytes), 't')).value
}

test('a null of a JSON Schema stays null, unless its other branch has a default that is not ignored', async () => {
  const beside = { type: ['integer', 'null'], default: 10 }
  const inside = { oneOf: [{ type: 'null' }, { type: 'integer', default: 10 }] }
  const read = (settings = {}) =>
    readValue(
      'JSON',
      JSON.stringify({ properties: { beside, inside } }),
      Buffer.from('{"beside":null,"inside":null}'),
      settings
    )
  assert.deepEqual(await read(), { beside: null, inside: 10 })
  assert.deepEqual(await read({ 'ignore.default.for.nullables': 'true' }), { beside: null, inside: null })
  assert.match(requests.at(-2) ?? '', /ids\/\d+\?subject=t-value$/)
})

test('the parts of allOf are merged', async () => {
  const part = (name: string) => ({
    properties: { [name]: { type: 'integer' }, both: { properties: { [name]: { allOf: [{ type: 'string' }] } } } }
  })
  const schema = {
    $defs: { a: part('a') },
    allOf: [{ $ref: '#/$defs/a' }, part('b'), { required: ['a'] }],
    ...part('c')
  }
  const value = { a: 1, b: 2, c: 3, both: { a: 'x', b: 'y', c: 'z' } }
  assert.deepEqual(await readValue('JSON', JSON.stringify(schema), Buffer.from(JSON.stringify(value))), value)
})

test("Protobuf's wrappers are plain values at every depth", async () => {
  const file = `syntax = "proto3"; import "google/protobuf/wrappers.proto"; message M {
    google.protobuf.StringValue a = 1; repeated google.protobuf.Int32Value b = 2; google.protobuf.BoolValue c = 3; }`
  assert.deepEqual(await readValue('PROTOBUF', file, Buffer.from('000a030a01781200', 'hex')), {
    a: 'x',
    b: [0],
    c: null
  })
  const asStructs = { 'wrapper.for.raw.primitives': 'false' }
  assert.deepEqual(await readValue('PROTOBUF', file, Buffer.from('000a030a01781200', 'hex'), asStructs), {
    a: { value: 'x' },
    b: [{ value: 0 }],
    c: null
  })
})

test('a value that is only a decimal has a length, or none by a setting', async () => {
  const type = '{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}'
  const [sized, bare] = ['06020304', '020304'].map((hex) => framed('AVRO', type, Buffer.from(hex, 'hex')))
  const name = 'io.confluent.connect.avro'
  await assert.rejects(async () => converter(name).toConnect(bare, 't'), /odradek.bare.decimals/)
  for (const bytes of [sized, bare]) {
    const avro = converter(name, { 'schema.registry.url': url, 'odradek.bare.decimals': String(bytes === bare) })
    const { schema, value } = await avro.toConnect(bytes, 't')
    assert.equal(String(value), '1318.44')
    assert.deepEqual((await avro.fromConnect(schema, value, 't'))?.subarray(5), bytes.subarray(5))
  }
})

test("an id or a GUID in a header counts before the bytes, with Protobuf's message indexes", async () => {
  const id = framed('PROTOBUF', 'syntax = "proto3"; message A {} message B { int32 b = 1; }', Buffer.of(2, 2))
  const guid = Buffer.from(`01${String(id.readInt32BE(1)).padStart(32, '0')}0202`, 'hex')
  const read = async (key: string, value: Buffer) =>
    (await converter('Protobuf').toConnect(Buffer.of(8, 7), 't', [{ key, value }])).value
  for (const value of [id, guid]) assert.deepEqual(await read('__value_schema_id', value), { b: 7 })
  await assert.rejects(read('__key_schema_id', id), DataError)
  await assert.rejects(read('__value_schema_id', Buffer.alloc(17, 1).fill(0x99, 1)), DataError)
})
