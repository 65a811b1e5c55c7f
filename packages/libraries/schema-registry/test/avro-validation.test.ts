// The rules of Avro's specification. A serde checks those that affect the encoding, and the registry checks all.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AvroModel, validateAvro } from '../src/avro/index.ts'

function validating(type: unknown, isStrict: boolean): () => void {
  const schema = JSON.stringify({ type: 'record', name: 'R', fields: [{ name: 'a', type }] })
  const { root } = new AvroModel({ schema, imports: [] }, { isLenient: true })
  return () => validateAvro(root, { isStrict })
}

const state = (symbols: unknown, rest = {}) => ({ type: 'enum', name: 'E', symbols, ...rest })
const fixed = (size: unknown, name = 'F') => ({ type: 'fixed', name, size })
const ordered = (...orders: string[]) => ({
  type: 'record',
  name: 'O',
  fields: orders.map((order, at) => ({ name: `f${at}`, type: 'int', order }))
})

test('a schema without a defined encoding is always refused', () => {
  const rows: [type: unknown, message: string][] = [
    [fixed(1, 'long'), 'invalid name: long is a primitive type'],
    [[], 'a union has no branches'],
    [['null', ['int', 'string']], 'a union is a branch of another union'],
    [state([]), 'invalid symbols in E'],
    [state(['A', 1]), 'invalid symbols in E'],
    [state(['A', 'B', 'A']), 'duplicate symbol: "A"'],
    [fixed(-1), 'invalid size of F'],
    [fixed(2 ** 31), 'invalid size of F']
  ]
  for (const [type, message] of rows) assert.throws(validating(type, false), { message })
})

test('an invalid attribute is refused only by the strict check', () => {
  const rows: [type: unknown, message: string][] = [
    [state(['A', 'B'], { default: 'C' }), 'invalid default of E: it is not one of the symbols'],
    [ordered('ignore', 'upward'), 'invalid order of O.f1']
  ]
  for (const [type, message] of rows) {
    assert.throws(validating(type, true), { message })
    assert.doesNotThrow(validating(type, false))
  }
})

test('the schemas at the limits of the rules are accepted', () => {
  const types = [
    ...[fixed(0, 'longer'), fixed(2 ** 31 - 1), ['null'], state(['A']), state(['A', 'B'], { default: 'B' })],
    ordered('ascending', 'DESCENDING', 'ignore')
  ]
  for (const type of types) assert.doesNotThrow(validating(type, true), JSON.stringify(type))
})
