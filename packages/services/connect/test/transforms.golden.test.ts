import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ConnectRecord } from '../src/record.ts'
import { transforms } from '../src/transforms/index.ts'
import { predicates } from '../src/transforms/predicates.ts'
import type { Tagged, TaggedSchema } from './golden.ts'
import { dataOf, lines, plain, plainSchema, schemaOf } from './golden.ts'

interface TaggedRecord {
  topic: string
  partition?: number
  timestamp?: number
  keySchema?: TaggedSchema | null
  key?: Tagged
  valueSchema?: TaggedSchema | null
  value?: Tagged
  headers?: { name: string; schema?: TaggedSchema; value?: Tagged }[]
}

interface Line {
  transform?: string
  predicate?: string
  config: Record<string, string>
  in: TaggedRecord
  out?: TaggedRecord | null
  result?: boolean
  error?: string
  configError?: string
}

function recordOf(tagged: TaggedRecord): ConnectRecord {
  return {
    topic: tagged.topic,
    partition: tagged.partition ?? null,
    keySchema: schemaOf(tagged.keySchema),
    key: dataOf(tagged.key),
    valueSchema: schemaOf(tagged.valueSchema),
    value: dataOf(tagged.value),
    timestamp: tagged.timestamp ?? null,
    headers: (tagged.headers ?? []).map((header) => ({
      name: header.name,
      schema: schemaOf(header.schema),
      value: dataOf(header.value)
    })),
    offset: 42
  }
}

function plainRecord(record: ConnectRecord | null): unknown {
  if (record === null) return null
  const { topic, partition, timestamp, keySchema, key, valueSchema, value, headers } = record
  const plainHeaders = headers.map((header) => [header.name, plainSchema(header.schema), plain(header.value)])
  return {
    topic,
    partition,
    timestamp,
    keySchema: plainSchema(keySchema),
    key: plain(key),
    valueSchema: plainSchema(valueSchema),
    value: plain(value),
    plainHeaders
  }
}

/** Java's messages contain its class names and its own errors for regular expressions. */
function isSameError(error: Error, expected = ''): boolean {
  const [kind, text] = [expected.slice(0, expected.indexOf(': ')), expected.slice(expected.indexOf(': ') + 2)]
  if (kind === 'NullPointerException')
    return text.includes('config.format')
      ? /requires format option/.test(error.message)
      : error.message === 'Field does not exist: nope'
  const sameUpTo = text.search(/found: (?!null)|class |objects as|java\.lang|Unclosed|type: |Unable to convert/)
  return (
    error.name === kind &&
    (sameUpTo < 0 ? error.message === text : error.message.startsWith(text.slice(0, sameUpTo).slice(0, 60)))
  )
}

function check(line: Line): void {
  const make = () =>
    transforms.get(`org.apache.kafka.connect.transforms.${line.transform}`)!(line.config, { now: Date.now })
  if (line.configError !== undefined) {
    assert.throws(
      make,
      (error: Error) => isSameError(error, line.configError) || assert.fail(`${error.name}: ${error.message}`)
    )
    return
  }
  const record = recordOf(line.in)
  const before = plainRecord(record)
  // JavaScript has one kind of number where Java tells Integer from Long
  if (line.error?.includes('java.lang.Integer objects as timestamps')) {
    assert.deepEqual(make()(record)?.key, new Date(Number(record.key) * 1000))
    return
  }
  if (line.error !== undefined) {
    assert.throws(
      () => make()(record),
      (error: Error) => isSameError(error, line.error) || assert.fail(`${error.name}: ${error.message}`)
    )
    return
  }
  assert.deepEqual(plainRecord(make()(record)), plainRecord(line.out ? recordOf(line.out) : null))
  assert.deepEqual(plainRecord(record), before, 'the record that came is as it was')
}

const all = lines<Line>('connect-transforms.ndjson.gz')
const show = (line: Line) =>
  JSON.stringify(
    { ...line, in: undefined, out: undefined, valueSchema: line.in?.valueSchema?.type, value: line.in?.value },
    (_, value) => (typeof value === 'bigint' ? String(value) : value)
  )

test('the golden file has all its lines', () => assert.equal(all.length, 484))

for (const name of new Set(all.flatMap((line) => (line.transform === undefined ? [] : [line.transform])))) {
  test(`${name} does what Apache Kafka's does`, () => {
    const failures = all
      .filter(({ transform }) => transform === name)
      .flatMap((line) => {
        try {
          check(line)
          return []
        } catch (error) {
          return [`${show(line).slice(0, 500)}\n${(error as Error).message.slice(0, 700)}`]
        }
      })
    assert.equal(failures.length, 0, `${failures.length} fail:\n${failures.slice(0, 4).join('\n\n')}`)
  })
}

test("predicates decide as Apache Kafka's do", () => {
  const cases = all.filter(({ predicate }) => predicate !== undefined)
  assert.ok(cases.length > 0)
  for (const line of cases) {
    const make = () => predicates.get(`org.apache.kafka.connect.transforms.predicates.${line.predicate}`)!(line.config)
    if (line.configError === undefined) assert.equal(make()(recordOf(line.in)), line.result, show(line))
    else assert.throws(make, (error: Error) => isSameError(error, line.configError))
  }
})
