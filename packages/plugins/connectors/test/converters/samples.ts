// Envelopes of the JsonConverter. `node packages/plugins/connectors/test/converters/samples.ts CLASS_PATH` records the results
// of Apicurio's AvroData, a fork of Confluent's; the class path needs apicurio-registry-utils-converter with its
// dependencies, and connect-json.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

export const RECORDED = join(import.meta.dirname, 'avro-results.tsv')

const logical = (type: string, name: string) => ({ type, name: `org.apache.kafka.connect.data.${name}`, version: 1 })
const struct = (name: string | undefined, fields: Record<string, object>) => ({
  type: 'struct',
  name,
  fields: Object.entries(fields).map(([field, schema]) => ({ ...schema, field }))
})
const envelope = (schema: object | null, payload: string): string =>
  `{"schema":${JSON.stringify(schema)},"payload":${payload}}`
const text = { type: 'string' }
const row = { ...struct('db.shop.Value', { id: { type: 'int32' }, note: { ...text, optional: true } }), optional: true }

/** Every type that all three formats have. */
export const ALL_TYPES = envelope(
  struct('shop.Order', {
    tiny: { type: 'int8' },
    small: { type: 'int16' },
    order_id: { type: 'int64' },
    ratio: { type: 'float' },
    price: { type: 'double' },
    paid: { type: 'boolean' },
    name: text,
    raw: { type: 'bytes' },
    total: { ...logical('bytes', 'Decimal'), parameters: { scale: '2', 'connect.decimal.precision': '10' } },
    day: logical('int32', 'Date'),
    time: logical('int32', 'Time'),
    at: logical('int64', 'Timestamp'),
    tags: { type: 'array', items: text },
    counts: { type: 'map', keys: text, values: { type: 'int32' } },
    names: { type: 'map', keys: { type: 'int32' }, values: text },
    before: row,
    after: row
  }),
  '{"tiny":-7,"small":300,"order_id":-9007199254740993,"ratio":0.1,"price":10.0,"paid":true,"name":"é","raw":"AAE=","total":"++Y=",' +
    '"day":-365,"time":37800123,"at":-1500,"tags":["a",""],"counts":{"x":0},"names":[[5,"five"]],"before":null,"after":{"id":1,"note":"n"}}'
)

const ENUM = 'io.confluent.connect.avro.Enum'
export const AVRO_SAMPLES = [
  ALL_TYPES,
  envelope({ ...text, optional: true }, '"key"'),
  envelope(
    struct(undefined, { a: struct(undefined, { x: text }), b: struct(undefined, { y: text }) }),
    '{"a":{"x":"1"},"b":{"y":"2"}}'
  ),
  envelope(
    struct('Defaults', {
      id: { type: 'int32', default: 0 },
      snapshot: {
        ...text,
        optional: true,
        default: 'false',
        name: 'io.debezium.data.Enum',
        version: 1,
        doc: 'd',
        parameters: { allowed: 'a,b' }
      },
      since: { ...logical('int32', 'Date'), default: 3 }
    }),
    '{"id":4,"snapshot":null,"since":5}'
  ),
  envelope(
    struct('a.Choice', {
      suit: { ...text, name: 'a.Suit', parameters: { [ENUM]: 'a.Suit', [`${ENUM}.X`]: 'X', [`${ENUM}.Y`]: 'Y' } },
      either: {
        ...struct('io.confluent.connect.avro.Union', {
          string: { ...text, optional: true },
          long: { type: 'int64', optional: true }
        }),
        optional: true
      }
    }),
    '{"suit":"Y","either":{"string":null,"long":7}}'
  ),
  envelope(null, '{"a":[1,2.0,"x",true,null]}')
]

if (import.meta.filename === process.argv[1]) {
  const args = ['-cp', process.argv[2], join(import.meta.dirname, 'AvroOracle.java')]
  writeFileSync(RECORDED, execFileSync('java', args, { input: `${AVRO_SAMPLES.join('\n')}\n` }))
}
