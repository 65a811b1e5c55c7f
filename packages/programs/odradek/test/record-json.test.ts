import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createJsonReader as createReader } from '@odradek/operations/record-json'
import { parseTime } from '../src/commands/support/positions.ts'

const createJsonReader = (tell: (message: string) => void) => createReader(tell, parseTime)

const read = (line: string | Buffer) => createJsonReader(() => {})(Buffer.from(line as string), 1)

describe('a record as a line of JSON', () => {
  test('may be a line of kcat -J, or a plain object that is the value', () => {
    const line =
      '{"topic":"t","partition":1,"offset":0,"tstype":"create","ts":1709632800000,"broker":1,"headers":["a","1","b",null],"key":"k","payload":"v"}'
    const headers = [
      { key: 'a', value: '1' },
      { key: 'b', value: null }
    ]
    assert.deepEqual(read(line), { topic: 't', partition: 1, timestamp: 1709632800000, key: 'k', value: 'v', headers })
    assert.deepEqual(read('{"orderId": 1.10, "timestamp": 5}'), { value: '{"orderId": 1.10, "timestamp": 5}' })
    assert.throws(() => read('{"Value":"v"}'), /no value/)
  })

  test('keeps the digits of numbers in JSON keys, values and headers', () => {
    const json = '{"id":9007199254740993,"serial":12345678901234567890,"price":1.10,"list":[1e3,-0]}'
    const { key, value, headers } = read(`{"key":${json},"value":${json},"headers":{"trace":${json}}}`)
    assert.deepEqual(key, json)
    assert.deepEqual(value, json)
    assert.deepEqual(headers, [{ key: 'trace', value: json }])
    assert.equal(read('{"value":1.0}').value, '1.0')
    assert.deepEqual(read('{"value":"","headers":[{"key":"n","value":12345678901234567890}]}').headers, [
      { key: 'n', value: '12345678901234567890' }
    ])
  })

  test('has its time in ms or ISO 8601, and its partition, even when they are written as strings', () => {
    const at = Date.UTC(2024, 2, 5, 10)
    for (const timestamp of ['"2024-03-05T10:00:00Z"', '"1709632800000"', '1709632800000'])
      assert.equal(read(`{"value":"","timestamp":${timestamp}}`).timestamp, at)
    for (const partition of ['"2"', '2']) assert.equal(read(`{"value":"","partition":${partition}}`).partition, 2)
    const without = read('{"value":"","timestamp":null,"partition":null,"topic":null,"headers":null}')
    assert.equal(without.timestamp, undefined)
    assert.equal(without.partition, undefined)
    assert.equal(without.topic, undefined)
    assert.equal(without.headers, undefined)
    assert.equal(read('{"value":"","timestamp":-1}').timestamp, undefined)
    assert.equal(read('{"offset":0,"value":"","timestamp":1709632800}').timestamp, 1_709_632_800)
  })

  test('has bytes as base64, in input lines too, and headers in every form', () => {
    assert.deepEqual(read('{"valueBase64":"gIE="}').value, Buffer.of(0x80, 0x81))
    assert.deepEqual(read('{"valueBase64":"gI\\r\\nE"}').value, Buffer.of(0x80, 0x81))
    assert.deepEqual(read('{"value":null,"headers":{"a":"1","b":["x,y"],"c":null,"d":true}}').headers, [
      { key: 'a', value: '1' },
      { key: 'b', value: '["x,y"]' },
      { key: 'c', value: null },
      { key: 'd', value: 'true' }
    ])
  })

  const refused: [string | Buffer, RegExp][] = [
    ['[', /Line 1: not JSON: .*; jq -c '\.\[\]' makes lines of an array$/],
    ['{"value":"v","timestamp":"05.03.2024"}', /timestamp must be in ms since 1970 or ISO 8601/],
    ['{"value":"v","timestamp":1709632800}', /is in January 1970/],
    ['{"value":"v","timestamp":1709632800.5}', /timestamp must be a whole number/],
    ['{"value":"v","timestamp":{"$date":1}}', /timestamp must be a whole number/],
    ['{"value":"v","partition":"two"}', /partition must be a whole number/],
    ['{"value":"v","partition":1.5}', /partition must be a whole number/],
    ['{"value":"v","topic":7}', /topic must be a string/],
    ['{"value":"v","headers":"a=b"}', /headers must be a list/],
    ['{"value":"v","headers":["a","b"]}', /headers must be a list/],
    ['{"valueBase64":"this is no base64!"}', /valueBase64 is not base64/],
    ['{"valueBase64":7}', /valueBase64 is not base64/],
    ['{"value":"v","valueBase64":"gIE="}', /both value and valueBase64/],
    ['{"value":"\\ud83d"}', /unpaired UTF-16 surrogate/],
    ['{"key":"k"}', /no value; a tombstone/],
    ['[{"value":"v"}]', /expected an object/],
    ['{', /not JSON/],
    [Buffer.from('{"value":"Köln"}', 'latin1'), /not UTF-8/]
  ]
  for (const [line, message] of refused)
    test(`is refused rather than changed: ${line.toString('latin1')}`, () => {
      assert.throws(() => read(line), { code: 'INPUT_INVALID', message })
    })

  test('reports an unknown field once', () => {
    const told: string[] = []
    const reader = createJsonReader((message) => told.push(message))
    for (const line of ['{"value":"v","timestmp":1}', '{"value":"v","timestmp":2}']) reader(Buffer.from(line), 1)
    assert.deepEqual(told, ['Line 1: a record has no field timestmp, which is ignored; did you mean timestamp?'])
  })
})
