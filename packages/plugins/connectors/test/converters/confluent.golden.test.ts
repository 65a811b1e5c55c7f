// Compares the three converters with the recorded results of Confluent's. Each test lists every case that differs.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { isJsonObject, parseExactJson } from '@odradek/base'
import {
  attempt,
  CASES,
  type Case,
  caseName,
  digest,
  RECORDED,
  type Result,
  read,
  shape,
  write
} from './confluent-recorder.ts'
import { show, showSchema } from './confluent-values.ts'

const MATCH = { 'match.confluent': 'true' }
const FAILS = 'fails'
const results: Result[] = readFileSync(RECORDED, 'utf8')
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line))
assert.deepEqual(
  results.map(({ name }) => name),
  CASES.map(caseName)
)

/** `compare` returns undefined if there is no difference. */
const differences = (compare: (given: Case, result: Result) => unknown) =>
  Object.fromEntries(
    results.map((result, at) => [result.name, compare(CASES[at], result)]).filter(([, found]) => found !== undefined)
  )

const readAll = (settings = {}) =>
  new Map(results.map(({ name, written }, at) => [name, written && attempt(() => read(CASES[at], written, settings))]))
const matched = readAll(MATCH)

test("records of Confluent's converters and serializers are read as Confluent reads them", () => {
  const compare = (all: typeof matched) =>
    differences((_, { name, read: theirs }) => {
      const ours = all.get(name)
      if (theirs === undefined) return undefined
      if (ours === undefined) return FAILS
      return isDeepStrictEqual(show(ours.value), theirs.value) ? undefined : show(ours.value)
    })
  const expected = {
    // Confluent's converters change or drop these values.
    'JSON non-finite floats': { a: 'float:NaN', b: 'float:-Infinity' },
    'JSON nulls with defaults, ignore.default.for.nullables': { a: null, b: null },
    'JSON produced untyped integer enum': { a: '2' },
    'JSON produced properties beside oneOf': FAILS,
    'PROTOBUF null in a map, wrapper.for.nullables': { labels: { a: null } },
    'PROTOBUF produced rounded decimal': { a: 'decimal:10.55' },
    // They return a struct for these.
    'JSON produced untyped property': { a: '{"k":1}', b: 1 },
    'JSON produced boolean schema': { a: '"x"', b: 1 },
    'JSON produced conditions of a string': { a: '' },
    // They write Julian dates.
    'PROTOBUF old times': { at: 'ms:-1500', day: `ms:${Date.parse('1000-02-24')}` },
    'PROTOBUF first day': Object.fromEntries(
      Object.entries({ day: '0001-01-03', last: '1582-10-04', next: '1582-10-15', leap: '1500-03-01' }).map(
        ([name, day]) => [name, `ms:${Date.parse(day)}`]
      )
    )
  }
  assert.deepEqual(compare(matched), expected)
  assert.deepEqual(compare(readAll()), { ...expected, 'AVRO only total': FAILS })
})

test("with match.confluent, a sink gets the fields that Confluent's converters give it, in the same order", () => {
  const found = differences((_, { name, read: theirs }) => {
    const ours = matched.get(name)
    return (ours && theirs && shape(showSchema(ours.schema)) !== theirs.shape) || undefined
  })
  assert.deepEqual(
    Object.keys(found).sort(),
    [
      // The type differs, as in the test above.
      'JSON produced boolean schema',
      'JSON produced conditions of a string',
      'JSON produced untyped integer enum',
      'JSON produced untyped property',
      // Only the name of a schema differs, or whether it is optional.
      'JSON produced nullable types',
      'PROTOBUF null in a map, optional.for.nullables',
      'PROTOBUF null in a map, wrapper.for.nullables',
      'PROTOBUF produced absent fields, optional.for.nullables',
      'PROTOBUF produced absent fields, wrapper.for.nullables',
      'PROTOBUF produced maps, enhanced.protobuf.schema.support',
      'PROTOBUF produced recursion',
      'PROTOBUF string keys, enhanced.protobuf.schema.support'
    ].sort()
  )
})

/** Java omits the enclosing Avro namespace from definitions and references. */
function withoutInherited(node: unknown, outer = ''): unknown {
  if (Array.isArray(node)) return node.map((item) => withoutInherited(item, outer))
  if (typeof node === 'string') return node.startsWith(`${outer}.`) ? node.slice(outer.length + 1) : node
  if (!isJsonObject(node)) return node
  const namespace = String(node.namespace ?? outer)
  const kept = Object.entries(node).filter(([key]) => key !== 'namespace' || namespace !== outer)
  return Object.fromEntries(
    kept.map(([key, item]) => [
      key,
      /^(?:type|items|values|fields)$/.test(key) ? withoutInherited(item, namespace) : item
    ])
  )
}

/** Removes only differences that no registry sees. */
function canonical({ type }: Case, text: string): string {
  if (type === 'PROTOBUF') return text.replace(/\s/g, '')
  return type === 'AVRO' ? JSON.stringify(withoutInherited(parseExactJson(text))) : text
}

test("with match.confluent, a source registers Confluent's schema and writes its bytes", () => {
  const found = differences((given, { written }) => {
    if ('text' in given || written === undefined) return undefined
    const ours = attempt(() => write(given, given, MATCH))
    if (ours === undefined) return FAILS
    if (canonical(given, ours.text) !== canonical(given, written.text)) return 'schema'
    return ours.hex === written.hex ? undefined : 'bytes'
  })
  assert.deepEqual(found, {
    // Confluent's converters write records that they misread or cannot read.
    'AVRO two maps with other keys': FAILS,
    'AVRO two structs with one name': FAILS,
    'PROTOBUF only total': FAILS,
    'PROTOBUF only day': FAILS,
    'PROTOBUF only time': FAILS,
    'PROTOBUF only at': FAILS,
    // Confluent's schema cannot hold the null.
    'PROTOBUF null in a map, optional.for.nullables': 'schema',
    'PROTOBUF old times': 'bytes',
    'PROTOBUF first day': 'bytes'
  })
})

test("by default, schemas and bytes are stable, and Confluent's converters read their values", () => {
  const found = differences((given, { ours }) => {
    if ('text' in given) return undefined
    const written = attempt(() => write(given, given))
    assert.equal(written && digest(written), ours?.digest, caseName(given))
    return ours?.isSameValue === false || undefined
  })
  // Confluent's converter cannot read its own record with a struct default either.
  assert.deepEqual(Object.keys(found), [
    'AVRO only total',
    'PROTOBUF old times',
    'PROTOBUF first day',
    'JSON struct default'
  ])
})

const findCase = (name: string) => CASES.find((one) => caseName(one) === name) ?? assert.fail(name)

test('a JSON Schema keeps every digit of an integer default', () => {
  const given = findCase('JSON defaults')
  assert.ok('schema' in given)
  const { value } = read(given, { text: write(given, given).text, hex: Buffer.from('{}').toString('hex') })
  assert.equal((value as { order_id: bigint }).order_id, -9007199254740993n)
})

test('the JSON of an untyped property is not encoded again when it is written to another topic', () => {
  const given = findCase('JSON produced untyped property')
  assert.ok('text' in given)
  const first = read(given, {
    text: given.text,
    hex: Buffer.from('{"a":[0.12345678901234567890],"b":1}').toString('hex')
  })
  assert.deepEqual(read(given, write(given, first)).value, { a: '[0.12345678901234567890]', b: 1 })
})

test('the string "NaN" is a number only if its oneOf has no string', () => {
  const choose = (type: string) =>
    read(findCase('JSON primitives'), {
      text: JSON.stringify({ oneOf: [{ type: 'number' }, { type }] }),
      hex: Buffer.from('"NaN"').toString('hex')
    }).value
  assert.deepEqual(Object.values(choose('string') as object), [null, 'NaN'])
  assert.deepEqual(Object.values(choose('boolean') as object), [Number.NaN, null])
})

test('odradek.bare.decimals overrides match.confluent', () => {
  const given = findCase('AVRO only total')
  assert.ok('schema' in given)
  assert.equal(write(given, given, { ...MATCH, 'odradek.bare.decimals': 'false' }).hex, '04fbe6')
})
