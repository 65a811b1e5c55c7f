import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as avro from '../src/formats/avro.ts'
import type { Parse } from '../src/formats/format.ts'
import * as json from '../src/formats/json-schema.ts'
import * as protobuf from '../src/formats/protobuf.ts'

/** The spellings within each group are one schema, and no two groups are. */
function assertGroups(parse: Parse, embed: (part: string) => string, groups: string[][], modes = [false, true]): void {
  for (const normalize of modes) {
    const identity = (part: string) => parse(embed(part), []).identity({ normalize })
    for (const [first, ...others] of groups)
      for (const other of others) assert.equal(identity(other), identity(first), `${other} is ${first}`)
    assert.equal(new Set(groups.map(([first]) => identity(first))).size, groups.length, `${groups} differ`)
  }
}

const field = (type: string) => (value: string) =>
  `{"type":"record","name":"R","fields":[{"name":"a","type":${type},"default":${value}}]}`

test('the defaults and properties of an Avro schema count by their values', () => {
  assertGroups(avro.parse, field('"double"'), [
    ['0.00', '0.0', '0', '0e0', '"0.0"'],
    ['-0.0'],
    ['1000.0', '1e3', '1.0E3', '1000'],
    ['0.1', '0.10', '0.10000000000000001'],
    ['0.10000000149011612'],
    ['"NaN"']
  ])
  assertGroups(avro.parse, field('["float","null"]'), [['0.1', '0.10000000149011612'], ['0.2'], ['null']])
  assertGroups(avro.parse, field('"long"'), [['9007199254740992'], ['9007199254740993']])
  assertGroups(avro.parse, field('"string"'), [['"é"', '"\\u00e9"'], ['"1.0"'], ['"1.00"']])
  assertGroups(avro.parse, field('{"type":"map","values":{"type":"array","items":"float"}}'), [
    ['{"a":[1.50],"b":[]}', '{"b":[],"a":[1.5]}'],
    ['{"a":[],"b":[1.5]}']
  ])
  assertGroups(avro.parse, (value) => `{"type":"int","limits":{"max":${value}}}`, [['2.50', '2.5', '25e-1'], ['25']])
})

test('the numbers of a JSON Schema count by their exact values, and with normalize its required names have no order', () => {
  assertGroups(json.parse, (value) => `{"properties":{"a":{"maximum":${value},"enum":[${value}]}}}`, [
    ['100', '100.0', '1e2', '1E+2', '10000e-2'],
    ['0', '-0.0', '0e5'],
    ['0.1', '0.10'],
    ['0.10000000000000001'],
    ['1e400', '10e399'],
    ['-100']
  ])
  const orders = [['["a","b"]', '["b","a"]'], ['["a"]']]
  assertGroups(json.parse, (names) => `{"items":{"required":${names}}}`, orders, [true])
  assertGroups(json.parse, (names) => `{"const":{"required":${names}}}`, [['["a","b"]'], ['["b","a"]']])
})

test('the literals of a Protobuf file count by their values, including in its descriptor', () => {
  const withDefault = (type: string) => (value: string) => `message M { optional ${type} a = 1 [default = ${value}]; }`
  const withOption = (type: string) => (value: string) =>
    `import "google/protobuf/descriptor.proto"; message L { optional ${type} max = 1; }
     extend google.protobuf.MessageOptions { optional L l = 5000; } message M { option (l) = { max: ${value} }; }`
  const literals = {
    int64: [['16', '0x10', '020', '+16'], ['9007199254740992'], ['9007199254740993']],
    double: [['1.50', '1.5', '15e-1'], ['8', '8.', '8.0', '010'], ['0.1'], ['0.10000000149011612'], ['inf'], ['-inf']],
    float: [['0.1', '.10', '0.10000000149011612'], ['0.0', '0'], ['-0.0'], ['nan']],
    string: [['"ab"', "'ab'", '"a" "b"', '"\\x61\\142"'], ['"1.0"'], ['"1"']],
    bool: [['true', 'True'], ['false']]
  }
  for (const [type, groups] of Object.entries(literals)) {
    for (const embed of [withDefault(type), withOption(type)]) {
      const asDescriptor = (value: string) => protobuf.parse(embed(value), []).formatted('serialized') ?? ''
      const texts = groups.map((group) => [...group.map(embed), ...group.map(asDescriptor)])
      assertGroups(protobuf.parse, (text) => text, texts)
    }
  }
  assertGroups(protobuf.parse, (value) => `option (unknown) = ${value};`, [['16', '0x10', '16.0', '1.6e1'], ['"16"']])

  const reserved = [
    ['1 to 3, 9', '9, 3, 1, 2', '1 to 2; reserved 9; reserved 3'],
    ['1, 3, 9'],
    ['"a", "b"', '"b", "a"']
  ]
  for (const head of ['message M {', 'enum E { A = 0;'])
    assertGroups(protobuf.parse, (part) => `${head} reserved ${part}; }`, reserved, [true])
})
