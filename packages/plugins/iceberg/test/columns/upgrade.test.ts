// Records and column types that programs written for release 0.4 rely on.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DataError, type Schema } from '@odradek/connect'
import { struct } from '@odradek/testkit/connect-records'
import { parseRules } from '../../src/columns/rules.ts'
import { COMMAND, json, MemoryTable } from './tables.ts'

test('a numeric column takes a number in a string, whatever its trailing zeros', () => {
  const table = new MemoryTable()
  table.write(json('{"price":1.5,"count":1,"amount":12345678901234567.89}'))

  assert.deepEqual(table.write(json('{"price":"2.50","count":"3.00","amount":"2"}'), json('{"price":"0.00000010"}')), [
    { price: 2.5, count: 3, amount: 2n * 10n ** 18n },
    { price: 1e-7 }
  ])
  for (const text of ['{"price":"01067"}', '{"count":"3.10"}', '{"price":"9007199254740993.0"}'])
    assert.throws(() => table.write(json(text)), DataError, text)
})

test('without the text fallback, a long fraction is rounded and an empty list leaves no retired column', () => {
  const table = new MemoryTable({ ...COMMAND, fallsBackToText: false })
  table.write(json('{"price":1.5,"tags":[],"user":{}}'))

  assert.deepEqual(table.write(json('{"price":0.123456789012345678901,"tags":[1],"user":{"id":1}}')), [
    { price: 0.12345678901234568, tags: [1], user: { id: 1 } }
  ])
  assert.deepEqual(Object.keys(table.columns), ['price', 'tags', 'user'])
})

test('declared columns keep times, UUIDs and decimals in the types of release 0.4', () => {
  const price: Schema = {
    ...struct({ scale: { type: 'INT32' }, value: { type: 'BYTES' } }),
    name: 'io.debezium.data.VariableScaleDecimal'
  }
  const schema = struct({
    opens: { type: 'INT64', name: 'io.debezium.time.MicroTime' },
    token: { type: 'STRING', name: 'io.debezium.data.Uuid' },
    price
  })
  const value = { opens: 5, token: '123e4567-e89b-12d3-a456-426614174000', price: { scale: 1, value: Buffer.of(7) } }
  const table = new MemoryTable({ ...COMMAND, rules: parseRules({ opens: 'long', token: 'string', price: 'struct' }) })

  assert.deepEqual(table.write({ schema, value }, { schema, value }), [value, value])
  assert.equal(table.columns.opens, 'long')
})
