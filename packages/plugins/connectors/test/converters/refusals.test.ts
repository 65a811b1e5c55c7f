// A value that does not fit is the fault of its record. A schema that is not served, or a registry that fails, never
// is.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type TestContext, test } from 'node:test'
import {
  type ConnectValue,
  DataError,
  Decimal,
  decimalSchema,
  type Field,
  RetriableError,
  type Schema,
  ServiceError,
  TIMESTAMP_SCHEMA
} from '@odradek/connect'
import { parseProtobufFile } from '@odradek/schema-registry/internal'
import { struct } from '@odradek/testkit/connect-records'
import { partial } from '@odradek/testkit/partial'
import { ApicurioRegistry } from '../../src/converters/apicurio-registry.ts'
import { avroFormat } from '../../src/converters/avro.ts'
import { registryConverters } from '../../src/converters/converters.ts'
import type { Format } from '../../src/converters/format.ts'
import { unframe } from '../../src/converters/framing.ts'
import { jsonSchemaFormat } from '../../src/converters/json-schema.ts'
import { protobufFormat, protobufOptions } from '../../src/converters/protobuf.ts'
import { parquetFormat } from '../../src/formats/parquet/format.ts'

const URL = 'http://127.0.0.1:1'
const INT: Schema = { type: 'INT32' }
const TEXT: Schema = { type: 'STRING' }
const [avro, json] = [avroFormat({}), jsonSchemaFormat({})]
const protobufWith = (settings = {}) => protobufFormat(protobufOptions(settings), parseProtobufFile)
const protobuf = protobufWith()

const resolved = ({ schemaType }: Format, schema: string | object) => ({
  schemaType,
  schema: typeof schema === 'string' ? schema : JSON.stringify(schema),
  imports: []
})
const read = (format: Format, schema: string | object, bytes: string) =>
  format.reader(resolved(format, schema), undefined)(Buffer.from(bytes, format === json ? 'utf8' : 'hex')).value

function converter(name: string, settings = {}) {
  const plugin = registryConverters('1').find((one) => one.name.includes(name)) ?? assert.fail()
  return plugin.create({ 'schema.registry.url': URL, ...settings }, { now: () => 0, isKey: false })
}

test('no binary format wraps, rounds or casts a value', async () => {
  const parquet = await parquetFormat({})
  const misfits: [Schema, ...ConnectValue[]][] = [
    [INT, 2 ** 31, -(2 ** 31) - 1, 1.5, '1'],
    [{ type: 'INT64' }, 2n ** 63n],
    [{ type: 'FLOAT64' }, '1'],
    [{ type: 'BOOLEAN' }, 1],
    [TEXT, 1],
    [{ type: 'BYTES' }, 'a'],
    [decimalSchema(1), 1.5],
    [{ type: 'ARRAY', values: INT }, 1, [null]],
    [{ type: 'MAP', keys: TEXT, values: INT }, 1, new Map([[1, 1]])],
    [struct({ n: { ...INT, optional: true } }), 1]
  ]
  for (const [type, ...values] of misfits) {
    const schema = struct({ a: type })
    const writers = [
      ...[avro, protobuf].map((format) => format.writer(schema, resolved(format, format.describe(schema).text))),
      (value: ConnectValue) => parquet.encoderFor(schema, partial({})).row(value, schema, partial({}))
    ]
    for (const write of writers)
      for (const a of values) assert.throws(() => write({ a }), DataError, `${type.type} ${a}`)
  }
})

test('Parquet takes only structs with fields, and decimals within their precision and scale', async () => {
  const parquet = await parquetFormat({})
  const row = (schema: Schema, a: ConnectValue = null) =>
    parquet.encoderFor(schema, partial({})).row({ a }, schema, partial({})).data
  const decimal = (precision: number, scale: number) =>
    struct({
      a: { ...decimalSchema(scale), parameters: { scale: `${scale}`, 'connect.decimal.precision': `${precision}` } }
    })
  assert.throws(() => row(INT), /needs values with fields/)
  assert.throws(() => row(struct({})), /without fields/)
  for (const [precision, scale] of [
    [0, 0],
    [1, 2],
    [1, -1],
    [1001, 0],
    [1.5, 0]
  ])
    assert.throws(() => row(decimal(precision, scale)), /cannot be stored/)
  assert.deepEqual(row(decimal(2, 1), new Decimal(-990n, 2)), [-99n])
  for (const unscaled of [1000n, -1000n, 11n])
    assert.throws(() => row(decimal(2, 1), new Decimal(unscaled, 2)), /does not fit/)
})

test("Avro's enums, fixed sizes, scales and unions take only their values, and a short decimal keeps its sign", () => {
  const write = (type: object, value: ConnectValue) => avro.writer(TEXT, resolved(avro, type))(value)
  const fixed = { type: 'fixed', name: 'F', size: 2 }
  const decimal = { ...fixed, logicalType: 'decimal', precision: 4, scale: 1 }
  assert.deepEqual(
    [write(fixed, Buffer.of(1, 2)), ...[-128n, 127n].map((unscaled) => write(decimal, new Decimal(unscaled, 1)))],
    [Buffer.of(1, 2), Buffer.of(255, 128), Buffer.of(0, 127)]
  )
  const misfits: [object, ConnectValue][] = [
    [{ type: 'enum', name: 'E', symbols: ['A'] }, 'B'],
    [fixed, Buffer.of(1)],
    [decimal, new Decimal(1n << 16n, 1)],
    [decimal, new Decimal(1n, 2)],
    [['int', 'string'], null]
  ]
  for (const [type, value] of misfits) assert.throws(() => write(type, value), DataError)
})

test('bytes that no value of Connect can stand for are the fault of their record', () => {
  const proto = (file: string, type: string) =>
    `syntax = "proto3"; import "google/${file}.proto"; message M { google.${type} a = 1; }`
  const list = { type: 'record', name: 'L', fields: [{ name: 'next', type: ['null', 'L'] }] }
  for (const [format, schema, good, bad] of [
    [avro, list, '0200', `${'02'.repeat(101)}00`],
    [avro, { type: 'long', logicalType: 'timestamp-millis' }, '02', 'feffffffffffffffff01'],
    [avro, ['null', 'int'], '00', '04'],
    [avro, { type: 'string' }, '00', '01'],
    [avro, { type: 'array', items: 'string' }, '0104026100', '01040261'],
    [protobuf, proto('type/date', 'type.Date'), '000a0708ee0f10011801', '000a0508ee0f1001'],
    [protobuf, proto('type/timeofday', 'type.TimeOfDay'), '000a020817', '000a020818'],
    [json, { type: 'integer' }, '1', '1.5'],
    [json, { type: 'object', properties: {} }, '{}', '[]'],
    [json, { oneOf: [{ type: 'string' }, { type: 'integer' }] }, '1', 'true']
  ] as const) {
    read(format, schema, good)
    assert.throws(() => read(format, schema, bad), DataError, bad)
  }
})

test('a schema that a format cannot express is not blamed on its records', () => {
  const fields: Field[] = []
  const recursive: Schema = { type: 'STRUCT', optional: true, fields }
  fields.push({ name: 'next', schema: recursive })
  const twins = struct({ a: { ...struct({ x: INT }), name: 'T' }, b: { ...struct({ x: TEXT }), name: 'T' } })
  const unwrapped = protobufWith({ 'wrapper.for.raw.primitives': 'false', 'optional.for.nullables': 'true' })
  const arrays = (['ARRAY', 'MAP'] as const).map((type) =>
    struct({ a: { type: 'ARRAY', values: { type, keys: TEXT, values: INT } } })
  )
  const unwritable: [Format, ...(Schema | null)[]][] = [
    [avroFormat({ 'scrub.invalid.names': 'true' }), twins, struct({ 'a-b': INT, a_b: INT })],
    [json, null, recursive],
    [protobuf, null, recursive, twins, TIMESTAMP_SCHEMA, ...arrays],
    [unwrapped, INT]
  ]
  for (const [format, ...schemas] of unwritable)
    for (const schema of schemas) assert.throws(() => format.describe(schema), ServiceError)
  assert.ok(protobufWith({ 'wrapper.for.nullables': 'true' }).describe(INT) && unwrapped.describe(struct({})))
  const choice = { oneOf: [{ type: 'string' }, { type: 'integer' }] }
  const unreadable = [
    {},
    { type: 'array', items: { $ref: '#' } },
    { ...choice, properties: {} },
    { allOf: [{}] },
    { allOf: [{ properties: {} }, { type: 'object', ...choice }] }
  ]
  for (const schema of unreadable) assert.throws(() => read(json, schema, '{}'), ServiceError)
  assert.throws(
    () =>
      read(
        avro,
        ['a.F', 'b.F'].map((name) => ({ type: 'fixed', name, size: 0 })),
        '00'
      ),
    ServiceError
  )
  const shared = {
    $defs: { n: { type: 'integer' } },
    properties: { a: { $ref: '#/$defs/n' }, b: { $ref: '#/$defs/n' } }
  }
  assert.deepEqual(read(json, shared, '{"a":1,"b":2}'), { a: 1, b: 2 })
})

/** A registry with the schema 1. `refusal` answers the requests whose path matches. */
async function serveRegistry(t: TestContext) {
  const state = {
    urls: [] as string[],
    stored: { id: 1, subject: 't-value', version: 3, schemaType: 'AVRO', schema: '"int"' },
    refusal: undefined as { path: RegExp; errorCode: number } | undefined
  }
  const server = createServer((request, response) => {
    const { url = '' } = request.resume()
    const { refusal, stored } = state
    state.urls.push(url)
    const isRefused = refusal?.path.test(url.split('?')[0]) === true
    response.writeHead(isRefused ? Number(String(refusal.errorCode).slice(0, 3)) : 200, { connection: 'close' })
    response.end(JSON.stringify(isRefused ? { error_code: refusal.errorCode, message: 'no' } : stored))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => void server.close())

  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { state, open: (name: string, settings = {}) => converter(name, { 'schema.registry.url': url, ...settings }) }
}

test('a failure of the registry has its kind and is not kept, and only a passing one stops the search for a version', async (t) => {
  const { state, open } = await serveRegistry(t)
  const [byId, byGuid] = [Buffer.of(0, 0, 0, 0, 1, 2), Buffer.alloc(18, 1)]
  const [schema, lookup, register] = [/^\/schemas\//, /^\/subjects\/[^/]+$/, /\/versions$/]
  for (const [path, bytes, errorCode, kind] of [
    [schema, byId, 40403, DataError],
    [schema, byId, 404, ServiceError],
    [schema, byGuid, 404, DataError],
    [schema, byGuid, 503, RetriableError],
    [lookup, byId, 503, RetriableError],
    [lookup, byId, 40401, undefined],
    [register, undefined, 409, ServiceError],
    [register, undefined, 503, RetriableError]
  ] as const) {
    const both = open('avro.Avro')
    const convert = async () => (bytes === undefined ? both.fromConnect(INT, 1, 't') : both.toConnect(bytes, 't'))
    state.refusal = { path, errorCode }
    if (kind === undefined) await convert()
    else await assert.rejects(convert(), kind, `${errorCode} for ${path}`)

    state.refusal = undefined
    await convert()
  }

  const reader = open('avro.Avro')
  for (const topic of 'ab') await reader.toConnect(byId, topic)
  assert.match(String(state.urls.at(-1)), /^\/subjects\/b-value\?.*deleted=true/, 'each topic has its own version')

  state.stored.schemaType = 'JSON'
  const latest = open('avro.Avro', { 'auto.register.schemas': 'false', 'use.latest.version': 'true' })
  await assert.rejects(async () => latest.fromConnect(INT, 1, 't'), /has a schema of the type JSON/)
  const named = open('avro.Avro', { 'value.subject.name.strategy': 'RecordNameStrategy' })
  await assert.rejects(async () => named.fromConnect(INT, 1, 't'), /needs a schema with a name/)
})

test("only Apicurio's own word for a missing schema blames a record", async () => {
  const absent = '{"name":"ContentNotFoundException"}'
  for (const [status, body, kind] of [
    [404, absent, DataError],
    [404, '{}', ServiceError],
    [403, absent, ServiceError],
    [503, '', RetriableError]
  ] as const) {
    const world = { clock: { now: () => 0 }, network: { request: async () => ({ status, body }) } }
    const registry = new ApicurioRegistry(partial(world), { url: URL, headers: {} })
    await assert.rejects(registry.getById(1), kind)
    await assert.rejects(registry.lookup('s', { schema: '' }), kind === DataError ? ServiceError : kind)
  }
  const headers = [
    { key: 'a.globalId', value: Buffer.alloc(8) },
    { key: 'a.encoding', value: Buffer.from('JSON') }
  ]
  for (const [given, kind] of [
    [headers, ServiceError],
    [[], DataError]
  ] as const)
    assert.throws(
      () => unframe({ idBytes: 8, header: 'a.globalId' }, Buffer.alloc(8), { topic: 't', headers: given }),
      kind
    )
})

test('settings that contradict each other or the version of the registry are refused', () => {
  const url = { 'apicurio.registry.url': `${URL}/apis/registry/v3` }
  for (const more of [{ 'apicurio.registry.as-confluent': 'false' }, { 'apicurio.registry.use-id': 'globalId' }])
    assert.throws(() => converter('apicurio', { ...url, ...more }), /only differ from their defaults/)
  assert.throws(() => converter('avro.Avro', { 'schema.registry.url': 'localhost:1' }), /http or https/)
  assert.throws(
    () => protobufWith({ 'optional.for.nullables': 'true', 'wrapper.for.nullables': 'true' }),
    /are mutually exclusive/
  )
})

test('two schemas with one Protobuf text keep their own defaults', async (t) => {
  const writer = (await serveRegistry(t)).open('Protobuf')
  for (const value of [1, 2]) {
    const bytes = await writer.fromConnect(struct({ a: { ...INT, optional: true, default: value } }), { a: null }, 't')
    assert.deepEqual(bytes, Buffer.of(0, 0, 0, 0, 1, 0, 8, value))
  }
})

test('an incompatible schema is reported with the request that allows it', async (t) => {
  const { state, open } = await serveRegistry(t)
  const write = async () => open('avro.Avro').fromConnect(INT, 1, 't')

  state.refusal = { path: /\/versions$/, errorCode: 409 }
  await assert.rejects(write(), /PUT \/config\/t-value with \{"compatibility":"NONE"\}/)
  const protobufKey = async (settings = {}) => open('Protobuf', settings).fromConnect(INT, 1, 't')
  await assert.rejects(protobufKey(), /set match.confluent=true/)
  await assert.rejects(protobufKey({ 'match.confluent': 'true' }), /t-value\. If the subject's consumers/)

  state.refusal = { path: /\/versions$/, errorCode: 403 }
  await assert.rejects(write(), /with 403 no/)
})
