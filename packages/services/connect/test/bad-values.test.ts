// Values, settings and files that would give wrong records or offsets if they were accepted.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { JsonConverter } from '../src/converters/json-converter.ts'
import {
  ConfigError,
  type ConnectRecord,
  type ConnectValue,
  Decimal,
  Plugins,
  RetriableError,
  type Schema,
  type Settings
} from '../src/index.ts'
import { formatJavaMap, parseJavaMap } from '../src/offsets/java-map.ts'

const CONTEXT = { now: () => 0, isKey: false }
const json = new JsonConverter({})
const logical = (name: string): Schema => ({
  type: name === 'Decimal' ? 'BYTES' : 'INT32',
  name: `org.apache.kafka.connect.data.${name}`,
  parameters: { scale: '2' }
})
const mapOf = (type: 'STRING' | 'INT32'): Schema => ({ type: 'MAP', keys: { type }, values: { type } })
const transform = (type: string, settings: Settings) =>
  new Plugins().part('transformation', type, 'type').create(settings, CONTEXT)
const convert = (type: string, value: ConnectValue) =>
  new Plugins().part('converter', type, 'type').create({}, CONTEXT).fromConnect({ type: 'STRING' }, value, 't')
const PLACEMENT = 'table.fields.additional.placement'

function outbox(settings: Settings, more: object = {}) {
  const after = { id: 1, aggregateid: 'k', aggregatetype: 'order', payload: 'p', ...more }
  const record = {
    topic: 't',
    valueSchema: null,
    value: { op: 'c', before: null, after, source: {}, ts_ms: 1 },
    headers: []
  }
  return transform('io.debezium.transforms.outbox.EventRouter', settings)(partial<ConnectRecord>(record))
}

const REFUSALS: [RegExp, () => unknown][] = [
  [/"schema"/, () => json.toConnect(Buffer.from('{"a":1,"payload":1}'))],
  [/"payload"/, () => json.toConnect(Buffer.from('{"schema":null,"a":1}'))],
  [/expected a Decimal/, () => json.writeValue(logical('Decimal'), 1)],
  [/mismatching scale/, () => json.writeValue(logical('Decimal'), new Decimal(1n, 3))],
  [/expected Date/, () => json.writeValue(logical('Date'), 1)],
  [/any time fields/, () => json.writeValue(logical('Date'), new Date(1))],
  [/any date fields/, () => json.writeValue(logical('Time'), new Date(86_400_000))],
  [/Time type should not/, () => json.writeValue(logical('Time'), new Date(-1))],
  [/should be integer/, () => json.readValue(logical('Date'), '1')],
  [/Structs should be/, () => json.readValue({ type: 'STRUCT', fields: [] }, [])],
  [/Maps with string fields/, () => json.readValue(mapOf('STRING'), [])],
  [/Maps with non-string fields/, () => json.readValue(mapOf('INT32'), {})],
  [/instead of array tuple/, () => json.readValue(mapOf('INT32'), ['ab'])],
  [/expected length 2/, () => json.readValue(mapOf('INT32'), [[1, 2, 3]])],
  [
    /Invalid null value/,
    () => new JsonConverter({ 'replace.null.with.default': 'false' }).readValue({ type: 'INT32', default: 1 }, null)
  ],
  [/ByteArrayConverter/, () => convert('ByteArrayConverter', Buffer.alloc(1))],
  [/BooleanConverter/, () => convert('BooleanConverter', true)],
  [/ConfigException.*static/, () => transform('InsertField$Value', { 'static.field': 'a' })],
  [/ConfigException.*a:b:c/, () => transform('ReplaceField$Value', { renames: 'a:b:c' })],
  [/ConfigException.*:b/, () => transform('ReplaceField$Value', { renames: ':b' })],
  [/configuration replacement/, () => transform('RegexRouter', { regex: 'a', replacement: '$' })],
  [/configuration timestamp.format/, () => transform('TimestampRouter', { 'timestamp.format': 'qqq' })],
  [/configuration route.topic.replacement/, () => outbox({ 'route.topic.replacement': '$' })],
  [/must be a string/, () => outbox({}, { aggregatetype: null })],
  [/must be an integer/, () => outbox({ [PLACEMENT]: 'payload:partition' })],
  [/has no column gone/, () => outbox({ [PLACEMENT]: 'gone:header' })],
  [/Invalid value id:key/, () => outbox({ [PLACEMENT]: 'id:key' })],
  [/Invalid value id:header:a:b/, () => outbox({ [PLACEMENT]: 'id:header:a:b' })],
  [/the function read or open/, () => new Plugins().add({ type: 'sink', name: 'a', read() {} } as never)],
  [
    /two connectors named a/,
    (plugins = new Plugins()) => [1, 2].map(() => plugins.add(partial({ type: 'sink', name: 'a', open() {} })))
  ],
  [
    /two plug-ins named/,
    () =>
      new Plugins().add(
        partial({
          type: 'converter',
          name: 'org.apache.kafka.connect.json.JsonConverter',
          create() {}
        })
      )
  ]
]

test('each wrong value or setting is refused with its reason', () => {
  for (const [expected, attempt] of REFUSALS) assert.throws(attempt, expected, expected.source)
})

test('an outbox may lack an additional column where its settings allow that', () => {
  for (const lenient of [
    { 'table.field.additional.missing': 'ignore' },
    { 'table.fields.additional.error.on.missing': 'false' }
  ] as Settings[]) {
    const routed = outbox({
      ...lenient,
      [PLACEMENT]: 'gone:header,payload:header',
      'table.op.invalid.behavior': 'fatal'
    })
    assert.deepEqual(
      routed?.headers.map(({ name }) => name),
      ['id', 'payload']
    )
  }
})

test('an offset file with a damaged structure is refused', () => {
  const whole = formatJavaMap(new Map([['key', Buffer.from('value')]]))
  const [name, key, value] = ['[B', 'key', 'value'].map((text) => whole.indexOf(text))
  for (const at of [0, 4, whole.indexOf('HashMap'), name - 4, name, key + 4, value - 4]) {
    const damaged = Buffer.from(whole)
    damaged[at] ^= 0x80
    assert.throws(() => parseJavaMap(damaged), /not a map of byte arrays/, `byte ${at}`)
  }
})

test('a temporary error of another installation is recognized by its name, but is not an instance of a subclass', () => {
  class Own extends RetriableError {}
  const errors = [Object.assign(new Error(), { name: 'RetriableException' }), new Own(), { name: 'RetriableException' }]
  assert.deepEqual(
    errors.map((error) => `${error instanceof RetriableError} ${error instanceof Own}`),
    ['true false', 'true true', 'false false']
  )
})

test('a string that is not Base64 is not read as bytes or as a decimal', () => {
  assert.deepEqual(json.readValue(logical('Decimal'), 'BOI='), new Decimal(1250n, 2))
  for (const text of ['12.50', '-125', '125'])
    assert.throws(() => json.readValue(logical('Decimal'), text), /not Base64/, text)
  assert.throws(() => json.readValue({ type: 'BYTES' }, 'paid!'), /not Base64/)
})

test('the error of a quoted value says that the quotes are the cause', () => {
  const message = (value: string) =>
    ConfigError.forSetting({ setting: 'mode', value, problem: 'Expected none' }).message
  assert.match(message('"none"'), /Expected none \(the quotes around the value/)
  assert.match(message('nine'), /Expected none$/)
})
