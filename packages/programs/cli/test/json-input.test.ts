import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JsonInput } from '../src/tool/json-input.ts'
import { causeLine } from '../src/tool/tool.ts'

test('an error in a JSON file is reported with its position', () => {
  const json = JsonInput.parse('{"partitions":[{"partition":0},{"partition":"1"}]}')
  const read = () => json.field('partitions').list((one) => one.field('partition').integer())
  assert.throws(read, (error: Error) => {
    assert.equal(error.message, 'Expected `Integer` value, received "1"')
    return /^Caused by: \S+ It is at partitions\[1\]\.partition\n$/.test(causeLine(error))
  })
  assert.throws(
    () => JsonInput.parse('{"partitions":[],}', 'No JSON'),
    (error: Error) => {
      assert.equal(error.message, 'No JSON')
      return /^Caused by: \S+ Expected double-quoted property name/.test(causeLine(error))
    }
  )
})
