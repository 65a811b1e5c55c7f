// The decimals and times whose bytes mean something else in the next version of an Avro schema.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listChangedMeanings } from '../src/json.ts'

const decimal = (scale: number, rest = {}) => ({ type: 'bytes', logicalType: 'decimal', precision: 9, scale, ...rest })
const fixed = (name: string, scale: number, rest = {}) => decimal(scale, { type: 'fixed', name, size: 4, ...rest })
const int = (logicalType: string) => ({ type: 'int', logicalType })
const long = (logicalType: string) => ({ type: 'long', logicalType })
const array = (items: unknown) => ({ type: 'array', items })
const map = (values: unknown) => ({ type: 'map', values })
const withFields = (name: string, ...fields: object[]) => ({ type: 'record', name, fields })
const record = (name: string, types: Record<string, unknown>) =>
  withFields(name, ...Object.entries(types).map(([field, type]) => ({ name: field, type })))

const [cents, mills] = [decimal(2), decimal(3)]
const shifted = (path: string) => `${path}: 12.50 will be read as 1.250`

const ROWS: Record<string, [old: unknown, next: unknown, changes: string[]]> = {
  'another scale is reported': [cents, mills, [shifted('The value')]],
  'another scale of a fixed is reported': [fixed('F', 2), fixed('F', 3), [shifted('The value')]],
  'another precision is not reported': [cents, decimal(2, { precision: 12 }), []],
  'a decimal that becomes bytes is reported': [cents, 'bytes', ['The value: 12.50 will be read as "BOI="']],
  'a type that gains a meaning is not reported': [['bytes', 'long'], [cents, long('timestamp-millis')], []],
  'incompatible types are left to the registry': [
    record('R', { a: cents, b: int('date'), c: array(cents), d: cents }),
    record('R', { a: 'int', b: 'string', c: map(mills), d: ['null', 'int'] }),
    []
  ],
  'another unit of a time is reported': [
    record('R', { a: long('timestamp-millis'), b: long('local-timestamp-nanos'), c: int('time-millis') }),
    record('R', { a: long('timestamp-micros'), b: 'long', c: long('time-micros') }),
    [
      'a: "2024-10-04T10:00:00Z" will be read as "1970-01-21T00:00:36Z"',
      'b: "2024-10-04T10:00:00" will be read as "1728036000000000000"',
      'c: "10:00:00" will be read as "00:00:36"'
    ]
  ],
  'a date that becomes an int is reported': [int('date'), 'int', ['The value: "2024-10-04" will be read as 20000']],
  'fields are matched by name, and reported with their path': [
    record('R', { gone: cents, kept: cents, inner: record('I', { list: array(cents), byKey: map(cents) }) }),
    record('R', { added: mills, inner: record('I', { byKey: map(mills), list: array(mills) }), kept: cents }),
    [shifted('inner.byKey[*]'), shifted('inner.list[*]')]
  ],
  'a field is matched by an alias only if its name was not written': [
    record('R', { a: cents, b: mills }),
    withFields('R', { name: 'b', aliases: ['a'], type: mills }, { name: 'c', aliases: ['x', 'a'], type: mills }),
    [shifted('c')]
  ],
  'a union is followed on either side': [
    record('R', { a: ['null', cents], b: cents, c: ['null', cents] }),
    record('R', { a: mills, b: ['null', mills], c: [mills, 'null'] }),
    ['a', 'b', 'c'].map(shifted)
  ],
  'a named branch is matched by its short name': [
    [fixed('old.A', 2), fixed('old.B', 3)],
    [fixed('next.B', 3), fixed('next.A', 2)],
    []
  ],
  'a named branch is matched by an alias': [
    fixed('A', 2),
    [fixed('B', 2), fixed('C', 3, { aliases: ['A'] })],
    [shifted('The value')]
  ],
  'an int is promoted to a long only in a union without an int': [
    record('R', { a: int('date'), b: int('date') }),
    record('R', { a: ['long', int('date')], b: ['null', 'long'] }),
    ['b: "2024-10-04" will be read as 20000']
  ],
  'a recursive type is reported once': [
    record('R', { next: ['null', 'R'], a: cents }),
    record('R', { next: ['null', 'R'], a: mills }),
    [shifted('a')]
  ],
  'a shared type is compared with each of its readers': [
    record('R', { a: fixed('F', 2), b: 'F' }),
    record('R', { a: fixed('F', 2), b: fixed('next.F', 3) }),
    [shifted('b')]
  ]
}

const toTexts = (type: unknown) => ({ schema: JSON.stringify(type), imports: [] })

for (const [title, [old, next, changes]] of Object.entries(ROWS)) {
  test(title, () => {
    assert.deepEqual(listChangedMeanings(toTexts(old), toTexts(next)), changes)
    assert.deepEqual(listChangedMeanings(toTexts(old), toTexts(old)), [])
  })
}
