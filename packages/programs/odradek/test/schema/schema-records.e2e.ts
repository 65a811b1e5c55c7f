// The commands that manage schemas, and that read and write records by them.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { checkSameCluster } from '@odradek/cli/registry-access'
import { SchemaRegistry } from '@odradek/schema-registry'
import type { CommandIo } from '../../src/commands/support/io.ts'
import { startKafka } from '../../src/index.ts'
import { main } from '../../src/main.ts'

const broker = await startKafka({ schemaRegistry: true })
after(() => broker[Symbol.asyncDispose]())
const registry = new SchemaRegistry({ url: broker.schemaRegistryUrl })

function createIo(input = '', env = {}) {
  const output: string[] = []
  const write = (text: unknown) => void output.push(String(text))
  const io: CommandIo = {
    out: write,
    err: write,
    drained: async () => true,
    input: Readable.from([Buffer.from(input)]),
    signal: new AbortController().signal,
    cwd: '/',
    env: { ODRADEK_BROKERS: broker.bootstrapServers, ODRADEK_SCHEMA_REGISTRY: broker.schemaRegistryUrl, ...env },
    isOutputTerminal: false,
    isErrorTerminal: false,
    isInputTerminal: false
  }
  return { io, output }
}

async function run(line: string, input?: string, env?: object): Promise<string> {
  const { io, output } = createIo(input, env)
  if ((await main(line.split(' '), io)) !== 0) throw new Error(output.join(''))
  return output.join('').trim()
}

const last = (topic: string, options = '-o value', env?: object) =>
  run(`consume ${topic} --offset=-1 -e --decode value ${options}`, '', env)
const record = (types: object) => ({
  schema: JSON.stringify({
    type: 'record',
    name: 'R',
    fields: Object.entries(types).map(([name, type]) => ({ name, type }))
  })
})
const money = { type: 'bytes', logicalType: 'decimal', precision: 10, scale: 2 }
const message = (fields: string) => ({
  schemaType: 'PROTOBUF' as const,
  schema: `syntax = "proto3"; import "google/protobuf/struct.proto"; import "google/protobuf/timestamp.proto";
    message M { ${fields.replaceAll('g.', 'google.protobuf.')} }`
})

test('saved output keeps its form and its value, and a bare value that may mean another is refused', async () => {
  const samples = [
    [
      record({ a: money }),
      '{"a":"1250"}',
      '{"a":-26587.00}',
      /a is 1250.00 with --json-form logical, and -26587.00 with/
    ],
    [record({ a: money }), '{"a":"AeJA"}', '{"a":1234.56}', /add --json-form raw/],
    [
      record({ a: money, d: { type: 'int', logicalType: 'date' } }),
      '{"a":"BOI=","d":19948}',
      '{"a":12.50,"d":"2024-08-13"}'
    ],
    [record({ a: [money, 'double'] }), '{"a":5}', '{"a":{"double":5}}', /a is 5.00 with/],
    [message('g.Value v = 1;'), '{"v":null}', '{}', /v is null with --json-form logical, and unset with/],
    [message('g.Struct s = 1;'), '{"s":{"fields":{}}}', '{"s":{}}', /s\.fields is \{\} with/],
    [
      message('g.Timestamp at = 1; M next = 2; oneof o { string line_1 = 3; }'),
      '{"at":{"seconds":1,"nanos":0},"next":null,"line_1":"a","o":"line_1"}',
      '{"at":"1970-01-01T00:00:01Z","line1":"a"}'
    ]
  ] as const
  await Promise.all(
    samples.map(async ([schema, raw, logical, refusal], at) => {
      const topic = `saved-${at}`
      await registry.register(`${topic}-value`, schema)
      const produce = `produce ${topic} --encode value`
      await run(`${produce} -i json`, JSON.stringify({ topic, partition: 0, offset: 0, key: null, value: raw }))
      assert.equal(await last(topic), logical)
      await run(`${produce} -i json`, await last(topic, '--json-form logical'))
      assert.equal(JSON.parse(await last(topic, '-o json')).value, raw)
      const env = { ODRADEK_JSON_FORM: 'raw' }
      if (refusal) await assert.rejects(run(produce, raw), refusal)
      await run(produce, raw, refusal && env)
      assert.equal(await last(topic, '-f %v', env), raw)
    })
  )
})

test('numbers in CSV are read as their region writes them, unless that is unclear', async () => {
  await registry.register('rows-value', record({ zip: 'string', n: 'long', a: money }))
  const send = (row: string, more = '') => run(`produce rows -i csv --encode value${more}`, `zip;n;a\n${row}\n`)
  await send('1.000;1 000;1.234,5')
  assert.equal(await last('rows'), '{"zip":"1.000","n":1000,"a":1234.50}')
  await assert.rejects(send('x;1.000;1'), /Row 2, column n: 1.000 is 1.000 with --decimal-mark \. and 1000 with/)
  await assert.rejects(send('x;1,23457E+15;1'), /a spreadsheet has rounded/)
  await send('007;1.000;1250', ' --decimal-mark ,')
  assert.equal(await last('rows'), '{"zip":"007","n":1000,"a":1250.00}')
})

test('a record that does not fit is not named by a line that it is not on', async () => {
  await registry.register('fares-value', record({ n: 'int' }))
  const send = (form: string, input: string) => run(`produce fares -i ${form} --encode value --dry-run`, input)
  await assert.rejects(send('csv', 'n\n1\nx\n'), /Record 2: the value does not fit/)
  await assert.rejects(send('objects', '[\n{"n":1},\n{"n":"x"}\n]\n'), /Record 2: the value does not fit/)
  await assert.rejects(send('lines', '{"n":1}\n\n{"n":"x"}\n'), /Line 3: the value does not fit/)
})

test('a subject gets a level, gives an example, and is deleted in two steps', async () => {
  await registry.register('bills-value', record({ a: 'int' }))
  assert.equal(await run('schema level bills-value'), 'BACKWARD')
  await assert.rejects(run('schema level bills-value lax'), /one of BACKWARD/)
  assert.equal(await run('schema level bills-value none'), 'NONE')
  await registry.register('bills-value', record({ a: money, at: { type: 'long', logicalType: 'timestamp-millis' } }))
  await run('produce bills -i objects --encode value', await run('schema example bills-value'))
  await assert.rejects(run('schema delete bills-value --permanent'))
  await run('schema delete bills-value 2')
  assert.deepEqual(await registry.versions('bills-value'), [1])
  await run('schema delete bills-value')
  assert.equal(await last('bills'), '{"a":0.00,"at":"2024-08-13T09:42:00Z"}')
  await run('schema delete bills-value --permanent')
  assert.ok(!(await registry.subjects({ deleted: true })).includes('bills-value'))
})

test('a registry that nobody has named must belong to the cluster', async () => {
  await using other = await startKafka()
  const check = (brokers: string, asked = registry) =>
    checkSameCluster(asked, { 'bootstrap.servers': brokers }, createIo().io)
  await check(broker.bootstrapServers)
  await assert.rejects(check(other.bootstrapServers), /belongs to another cluster/)
  const silent = new SchemaRegistry({
    url: broker.schemaRegistryUrl,
    fetch: async () => new Response('', { status: 404 })
  })
  await assert.rejects(check(broker.bootstrapServers, silent), /does not report its cluster/)
})
