import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, parseExactJson } from '@odradek/base'
import { JsonConverter } from '../../src/converters/json-converter.ts'
import { EnvelopeReader } from '../../src/converters/json-envelopes.ts'
import { parseExactly, parseJson, withoutLeadingZeros } from '../../src/converters/json-text.ts'
import type { SchemaAndValue } from '../../src/data/schema.ts'
import { createDocuments } from './json-documents.ts'

const SEEDS = 150
const DOCUMENTS = 60

function outcome(run: () => unknown): unknown {
  try {
    return { result: run() }
  } catch (error) {
    const { name, message, cause } = error as Error
    return { name, message, cause: String(cause) }
  }
}

function readWholeDocument(converter: JsonConverter, bytes: Buffer, parse: typeof parseExactly): SchemaAndValue {
  const isMalformed = 'message' in (outcome(() => parse(bytes)) as object)
  return converter.readDocument(parse(isMalformed ? withoutLeadingZeros(bytes) : bytes))
}

test('a converter that remembers schemas has the results and errors of one that parses each whole document', () => {
  for (let seed = 0; seed < SEEDS; seed++) {
    const random = createPrng(seed)
    const options = [{}, { keepsValues: true }, { isExact: true }][seed % 3]
    const settings = { 'replace.null.with.default': String(random.below(4) > 0) }
    const converter = new JsonConverter({ ...settings, 'schemas.cache.size': String(random.below(20)) }, options)
    const nextDocument = createDocuments(random)
    for (let i = 0; i < DOCUMENTS; i++) {
      const bytes = nextDocument()
      const parse = options.isExact ? parseExactly : parseJson
      const expected = outcome(() => readWholeDocument(new JsonConverter(settings, options), bytes, parse))
      const found = outcome(() => converter.toConnect(i % 2 === 0 ? bytes : new Uint8Array(bytes)))
      assert.deepEqual(found, expected, `seed ${seed}: ${bytes}`)
    }
  }
})

test('numbers have the same digits, and malformed JSON the same error, as with a reviver', () => {
  const readNumber = (digits: string, value: number): unknown => [digits, value]
  const revive = (_: string, value: unknown, context?: { source: string }): unknown =>
    typeof value === 'number' ? readNumber(context?.source ?? '', value) : value
  const check = (text: string): void => {
    const found = outcome(() => parseExactJson(text, readNumber))
    assert.deepEqual(
      found,
      outcome(() => JSON.parse(text, revive)),
      text
    )
  }
  const numbers = [
    '1.50',
    '-0',
    '1e400',
    '1E-400',
    '9007199254740993',
    '-99999999999999',
    '0.5',
    '01',
    '1.',
    '-',
    '+1.5'
  ]
  const objects = ['{"a":1.0,"a":2.00}', '{"__proto__":1.50}', '{"1.5":"\\\\","b":2.5}', '[1.000000,x]', '{1.5:2}']
  for (const text of [...numbers, ...objects, '['.repeat(100_000) + ']'.repeat(100_000)]) check(text)
  const deep = `${'['.repeat(2000)}1.50${']'.repeat(2000)}`
  assert.equal(JSON.stringify(parseExactJson(deep)), deep)
  for (let seed = 0; seed < SEEDS; seed++) {
    const nextDocument = createDocuments(createPrng(seed))
    for (let i = 0; i < DOCUMENTS / 2; i++) check(nextDocument().toString())
  }
})

/** Reads one envelope for each of `docs`, and returns the number of schemas that were parsed. */
function countParses(docs: readonly string[], schemasMax: number): number {
  let parses = 0
  const parseSchema = (): null => {
    parses++
    return null
  }
  const reader = new EnvelopeReader({ isExact: false, schemasMax, parseSchema })
  for (const doc of docs) {
    const bytes = Buffer.from(`{"schema": {"doc": "${doc}", "field": "payload"}, "payload": 1}\n`)
    assert.deepEqual(reader.read(bytes), { schema: null, payload: 1 })
    bytes.fill(0)
  }
  return parses
}

test('each of many alternating schemas is parsed once', () => {
  const docs = Array.from({ length: 1000 }, (_, i) => `table ${i}`)
  assert.equal(countParses([...docs, ...docs], 1000), 1000)
})

test('schemas are forgotten beyond schemas.cache.size, and beyond a total size', () => {
  assert.equal(countParses(['a', 'b', 'c', 'a'], 2), 4)
  const [a, b] = ['a', 'b'].map((letter) => letter.repeat(9 * 1024 * 1024))
  assert.equal(countParses([a, b, a], 1000), 3)
})

test('a struct follows the fields of a schema that a plugin has changed in place', () => {
  const converter = new JsonConverter()
  const schema = { type: 'struct', fields: ['a', 'b', 'c'].map((field) => ({ field, type: 'int32' })) }
  const bytes = Buffer.from(JSON.stringify({ schema, payload: { a: 1, b: 2, c: 3 } }))
  const fields: unknown = converter.toConnect(bytes).schema?.fields
  assert.ok(Array.isArray(fields))

  fields.pop()
  assert.equal(JSON.stringify(converter.toConnect(bytes).value), '{"a":1,"b":2}')
  fields.reverse()
  assert.equal(JSON.stringify(converter.toConnect(bytes).value), '{"b":2,"a":1}')
})
