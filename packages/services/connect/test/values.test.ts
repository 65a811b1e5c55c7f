import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { gunzipSync } from 'node:zlib'
import { SimpleHeaderConverter } from '../src/converters/header-converter.ts'
import { JsonConverter } from '../src/converters/json-converter.ts'
import { StringConverter } from '../src/converters/simple-converters.ts'
import { Decimal } from '../src/data/decimal.ts'
import { copyFloatMarks } from '../src/data/floats.ts'
import type { ConnectObject } from '../src/data/value.ts'
import { insertField } from '../src/transforms/fields.ts'
import { RECORDED, runPipeline } from './pipelines.ts'

const plain = new JsonConverter({ 'schemas.enable': 'false' })

/** Java's maps have another order, so objects are compared by their entries, and numbers by their text. */
const parsed = (text: string): unknown =>
  JSON.parse(text, (_, value, context?: { source?: string }) =>
    typeof value === 'number' ? `#${context?.source}` : value
  )

test("numbers and dates leave the JsonConverter and the transforms as they leave Apache Kafka's", () => {
  const recorded: [string, string][] = JSON.parse(gunzipSync(readFileSync(RECORDED)).toString())
  assert.ok(recorded.filter(([, result]) => result !== '"error"').length > 1000)
  const wrong = recorded.flatMap(([line, expected]) => {
    const found = runPipeline(line)
    // Apache Kafka refuses these texts, which the next test casts.
    if (/"a":"(10\.0|1e3)".*Cast.*int\d/.test(line) && expected === '"error"') return []
    // A Date cannot hold this time, so it is refused.
    if (/"a":9223372036854775807.*microseconds/.test(line)) return found === '"error"' ? [] : [line]
    return isDeepStrictEqual(parsed(found), parsed(expected)) ? [] : [`${line}\n  ${expected}\n  ${found}`]
  })
  assert.equal(wrong.length, 0, wrong.slice(0, 40).join('\n'))
})

test('a string of a whole number and an ISO time keep their value where Java refuses their form', () => {
  const convert = (text: string, step: string): string => runPipeline(`{"a":"${text}"}\t${step}`)
  const cast = (text: string): string => convert(text, 'Cast$Value;spec=a:int16')
  for (const text of ['1000.0', ' 1000 ', '1e3']) assert.equal(cast(text), '[null,{"a":1000}]')
  for (const text of ['10.5', '1e5', '1e-1', '']) assert.equal(cast(text), '"error"')
  const parse = (text: string, zone: string): string =>
    convert(`1970-01-01T${text}`, `TimestampConverter$Value;field=a;target.type=unix;format=yyyy-MM-dd'T'HH:mm${zone}`)
  for (const zone of ['Z', 'XXX'])
    for (const text of ['00:01Z', '05:31+05:30', '05:31+0530']) assert.equal(parse(text, zone), '[null,{"a":60000}]')
  assert.equal(parse('00:01', 'Z'), '"error"')
})

test('connectors get plain numbers, and a copy keeps its floats on request', () => {
  const value = plain.toConnect(Buffer.from('{"a":10.0,"list":[1.0,2],"b":3.0}')).value as ConnectObject
  assert.deepEqual(value, { a: 10, list: [1, 2], b: 3 })
  assert.equal(String(new StringConverter().fromConnect(null, value)), '{"a":10.0,"list":[1.0,2],"b":3.0}')
  const copy = { ...structuredClone(value), b: 4 }
  copyFloatMarks(value, copy)
  assert.equal(String(plain.fromConnect(null, copy)), '{"a":10.0,"list":[1.0,2],"b":4}')
  assert.equal(
    String(plain.fromConnect(null, Object.assign(value, { a: 'text' }))),
    '{"a":"text","list":[1.0,2],"b":3.0}'
  )
})

test('dates and decimals of a connector need no schema', () => {
  const value = { at: new Date('1960-02-03T04:05:06Z'), price: new Decimal(1050n, 2), far: 6.022e23, nanos: 2 ** 60 }
  const expected = '{"at":"1960-02-03T04:05:06.000Z","price":10.50,"far":6.022E23,"nanos":1152921504606846976}'
  assert.equal(String(plain.fromConnect(null, value)), expected)
  assert.equal(String(new StringConverter().fromConnect(null, value.at)), '1960-02-03T04:05:06.000Z')
})

test('a timestamp that a Date cannot hold is refused', () => {
  const schema = '{"type":"int64","name":"org.apache.kafka.connect.data.Timestamp"}'
  const bytes = Buffer.from(`{"schema":${schema},"payload":9223372036854775807}`)
  assert.throws(() => new JsonConverter().toConnect(bytes), { name: 'DataException', message: /beyond the year/ })
})

test('a null struct field keeps its null with replace.null.with.default=false', () => {
  const field = '{"type":"string","optional":true,"default":"x","field":"a"}'
  const bytes = Buffer.from(`{"schema":{"type":"struct","fields":[${field}]},"payload":{"a":null}}`)
  const converter = new JsonConverter({ 'replace.null.with.default': 'false' })
  const { schema, value } = converter.toConnect(bytes)

  assert.deepEqual(value, { a: null })
  assert.match(String(converter.fromConnect(schema, value)), /"payload":\{"a":null\}/)
  assert.deepEqual(new JsonConverter().toConnect(bytes).value, { a: 'x' })
})

test('a header keeps the elements of a mixed list in any order, and a huge exponent is not expanded', () => {
  const converter = new SimpleHeaderConverter()
  for (const text of ['[1,"a",2]', '["a",1,2]', '[1,2,"a"]', '{"a":1,"b":"x","c":2}', '1E+100000000']) {
    const { schema, value } = converter.toConnect(Buffer.from(text))
    assert.equal(String(converter.fromConnect(schema, value)), text)
    assert.equal(schema?.values ?? null, null, text)
  }
})

test('the JsonConverter reads numbers with leading zeros, and leaves strings as they are', () => {
  const read = (text: string) => plain.toConnect(Buffer.from(text)).value
  assert.deepEqual(read('{"a":007,"b":[-01,00,100,00.05],"é":"\\" 007"}'), {
    a: 7,
    b: [-1, 0, 100, 0.05],
    é: '" 007'
  })
  assert.equal(read('009007199254740993'), 9007199254740993n)
  for (const text of ['{"a":007', '00x1', '"007']) assert.throws(() => read(text), { reason: 'JSON_MALFORMED' }, text)
})

test('transforms pass a tombstone on, and keep the fields around a null or an array', () => {
  for (const step of [
    'Cast$Value;spec=a:int8',
    'ExtractField$Value;field=a',
    'Flatten$Value',
    'InsertField$Value;topic.field=t',
    'SetSchemaMetadata$Value;schema.name=n',
    'TimestampConverter$Value;field=a;target.type=unix'
  ])
    assert.equal(runPipeline(`null\t${step}`), '[null,null]', step)

  assert.equal(runPipeline('{"a":null,"b":{"c":[1],"d":2}}\tFlatten$Value'), '[null,{"a":null,"b.c":[1],"b.d":2}]')
  assert.equal(
    runPipeline('{"a":null,"b":1}\tTimestampConverter$Value;field=a;target.type=unix'),
    '[null,{"a":null,"b":1}]'
  )
  assert.equal(runPipeline('{"a":1}\tValueToKey;fields=a\tInsertField$Key;topic.field=t'), '[{"a":1,"t":"t"},{"a":1}]')
})

test('InsertField inserts no time for a record whose timestamp is -1', () => {
  const insert = insertField({ 'timestamp.field': 'at' }, 'value', { now: () => 0 })
  const record = { topic: 't', partition: 0, keySchema: null, key: null, valueSchema: null, value: {}, headers: [] }
  assert.deepEqual(
    [-1, 0].map((timestamp) => insert({ ...record, timestamp })?.value),
    [{}, { at: 0 }]
  )
})
