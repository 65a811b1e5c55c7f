// Numbers and dates through the JsonConverter and transforms. `node packages/services/connect/test/pipelines.ts CLASS_PATH`
// records the results of Apache Kafka's classes, which need Java 19 or later for the shortest digits.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { JsonConverter } from '../src/converters/json-converter.ts'
import { DataError } from '../src/data/schema.ts'
import type { ConnectRecord } from '../src/record.ts'
import { transforms } from '../src/transforms/index.ts'

export const RECORDED = join(import.meta.dirname, 'pipelines.json.gz')

const VALUES = [
  ...'10.0 10.00 -0.0 0.5 0.99 -3.9 1e3 1E-7 6.022e23 1e300 1e400 3000000000.0 16777217.0 0.99999999999999999999'.split(
    ' '
  ),
  ...'10 0 -129 300 3000000000 9007199254740993 9223372036854775807 18446744073709551616 1705314600123 -1500'.split(
    ' '
  ),
  ...'true null "10" "10.0" "+7" "1e3" "300" "NaN" "2.5f" "x" "" [1.0,2,[3.0]] {"y":2.0}'.split(' ')
]
const logical = (type: string, name: string, more = ''): string =>
  `"type":"${type}","name":"org.apache.kafka.connect.data.${name}","version":1${more}`
const TYPED = [
  ...['10.0', '3e10', '-0.7'].flatMap((value) => ['float', 'double'].map((type) => [`"type":"${type}"`, value])),
  ['"type":"int64"', '9007199254740993'],
  ['"type":"int8"', '-7'],
  ...['10.50', '12345678901234567890.25'].map((value) => [
    logical('bytes', 'Decimal', ',"parameters":{"scale":"2"}'),
    value
  ]),
  [logical('int32', 'Date'), '19737'],
  [logical('int32', 'Time'), '37800123'],
  [logical('int64', 'Timestamp'), '1705314600123']
]
const TYPES = 'int8 int16 int32 int64 float32 float64 boolean string'.split(' ')
const CHAINS = [
  [],
  ...TYPES.map((type) => [`Cast$Value;spec=a:${type}`]),
  ...['float32', 'float64', 'string', 'int32'].map((type) => ['ExtractField$Value;field=a', `Cast$Value;spec=${type}`]),
  ['Cast$Value;spec=a:float32', 'Cast$Value;spec=a:string'],
  ['Cast$Value;spec=a:float64', 'Cast$Value;spec=a:int64'],
  ['ExtractField$Value;field=a', 'HoistField$Value;field=h'],
  ['HoistField$Value;field=h', 'Flatten$Value'],
  ['HoistField$Value;field=h', 'ExtractField$Value;field=h.a;field.syntax.version=V2'],
  ['InsertField$Value;offset.field=o'],
  ['MaskField$Value;fields=a'],
  ['MaskField$Value;fields=a;replacement=7'],
  ['MaskField$Value;fields=a;replacement=7.5'],
  ['ReplaceField$Value;renames=a:b,b:a'],
  ['ValueToKey;fields=a,b'],
  ['HeaderFrom$Value;fields=b;headers=b;operation=move'],
  ['TimestampConverter$Value;field=a;target.type=unix;unix.precision=microseconds'],
  ['TimestampConverter$Value;field=a;target.type=string;format=yyyy-MM-dd HH:mm:ss.SSS;unix.precision=nanoseconds']
]

function pipelines(): string[] {
  const typed = TYPED.map(
    ([schema, value]) =>
      `{"schema":{"type":"struct","fields":[{${schema},"field":"a"},{"type":"double","field":"b"}]},"payload":{"a":${value},"b":5}}`
  )
  const records = [...VALUES.map((value) => `{"a":${value},"b":5.0,"c":5}`), ...typed]
  const all = [...VALUES, ...records.flatMap((json) => CHAINS.map((chain) => [json, ...chain].join('\t')))]
  // Apache Kafka casts a logical type only as a field.
  return all.filter((line) => !/connect\.data.*ExtractField.*Cast/.test(line))
}

export function runPipeline(line: string): string {
  const [text, ...chain] = line.split('\t')
  const json = new JsonConverter({
    'schemas.enable': String(text.startsWith('{"schema"')),
    'decimal.format': 'NUMERIC'
  })
  try {
    const { schema: valueSchema, value } = json.toConnect(Buffer.from(text))
    const empty = { topic: 't', partition: 0, offset: 7, timestamp: null, headers: [], keySchema: null, key: null }
    let record: ConnectRecord = { ...empty, valueSchema, value }
    for (const [name, ...pairs] of chain.map((step) => step.split(';'))) {
      const settings = Object.fromEntries(pairs.map((pair) => pair.split('=')))
      record = transforms.get(`org.apache.kafka.connect.transforms.${name}`)!(settings, { now: () => 0 })(record)!
    }
    return `[${json.fromConnect(record.keySchema, record.key)},${json.fromConnect(record.valueSchema, record.value)}]`
  } catch (error) {
    if (error instanceof DataError || (error as Error).name.endsWith('Exception')) return '"error"'
    throw error
  }
}

if (import.meta.filename === process.argv[1]) {
  const lines = pipelines()
  const args = ['-cp', process.argv[2], join(import.meta.dirname, 'Pipeline.java')]
  const results = execFileSync('java', args, { input: `${lines.join('\n')}\n` })
    .toString()
    .split('\n')
  writeFileSync(RECORDED, gzipSync(JSON.stringify(lines.map((line, at) => [line, results[at]]))))
}
