// A search with the precheck has the same result as one that parses every record.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compileFilter } from '@odradek/operations'
import { addTimeZones } from '@odradek/operations/search-syntax'
import { testSeeds } from '@odradek/testkit'

const NAMES = ['id', 'id', 'id', 'n', 'größe', '😀', 'a/b', 'q"id', 'b\\', 'length', '0', '__proto__', ':', '\ufffd']
const NUMBERS = '0 -0 7 7.0 7e0 70E-1 -7 0.1 0.10 1e21 1e400 9007199254740993 0.12345678901234567'.split(' ')
const STRINGS = ['', '7', '7.0', 'tea', 'null', 'Köln', '😀', 'a/b', '"id":7', 'id', 'a\nb', '\\', '1e+21']
const WANTED = [...NUMBERS, ...STRINGS, 'true', '9007199254740992', 'Infinity', '.0', 'e', '[7]', '{}']
const OPERATORS = ['=', '=', '!=', '<', '<=', '>', '>=', '~', '!~']
/** A search with this many conditions has no precheck. */
const WITHOUT_PRECHECK = ' or offset < 0'.repeat(8)

function createGenerator(seed: number) {
  let state = seed * 7919
  const random = (bound: number): number => {
    state = (state * 48_271) % 2_147_483_647
    return state % bound
  }
  const pick = <T>(items: readonly T[]): T => items[random(items.length)]
  const space = (): string => pick(['', '', '', ' ', '\n\t', '\r'])
  const several = (create: () => string): string[] => Array.from({ length: random(4) }, create)

  const escaped = (unit: string): string => {
    const code = unit.charCodeAt(0).toString(16).padStart(4, '0')
    return pick([`\\u${code}`, `\\u${code.toUpperCase()}`, JSON.stringify(unit).slice(1, -1).replace('/', '\\/')])
  }
  const string = (text: string): string =>
    random(5) === 0 ? `"${text.split('').map(escaped).join('')}"` : JSON.stringify(text)
  const object = (depth: number): string =>
    `{${several(() => `${space()}${string(pick(NAMES))}${space()}:${space()}${value(depth + 1)}${space()}`)}}`
  const value = (depth: number): string =>
    [
      () => pick(NUMBERS),
      () => pick(NUMBERS),
      () => string(pick(STRINGS)),
      () => pick(['true', 'false', 'null']),
      () => object(depth),
      () => `[${several(() => value(depth + 1))}]`
    ][random(depth < 3 ? 6 : 4)]()

  const document = (): Buffer => {
    const bytes = Buffer.from(space() + (random(8) === 0 ? value(0) : object(0)))
    if (random(8) === 0) bytes[random(bytes.length)] = pick([0xff, 0x22, 0x5c, 0x20, 0x0a])
    return bytes
  }
  const step = (): string => `[${pick([...NAMES, '*'])}]`
  const condition = (): string =>
    `${pick(['value', '$', 'key'])}${step()}${random(3) === 0 ? step() : ''} ${pick(OPERATORS)} '${pick(WANTED)}'`
  const search = (): string => (random(4) === 0 ? `${condition()} ${pick(['and', 'or'])} ${condition()}` : condition())
  return { document, search }
}

const toRecord = (rawValue: Buffer, rawKey: Buffer | null = null) => ({
  partition: 0,
  offset: 0,
  timestamp: 0,
  headers: [],
  rawKey,
  rawValue
})

test('the precheck changes no result, whatever the escapes, numbers and damage of a document', () => {
  for (const seed of testSeeds(3)) {
    const { document, search } = createGenerator(seed)
    const records = Array.from({ length: 150 }, () => toRecord(document(), document()))
    const counts = { true: 0, false: 0 }

    for (const text of Array.from({ length: 200 }, search)) {
      const [isFound, isExpected] = [compileFilter(text), compileFilter(text + WITHOUT_PRECHECK)]
      for (const record of records) {
        const expected = isExpected(record)
        counts[expected ? 'true' : 'false']++
        if (isFound(record) !== expected) assert.fail(`seed ${seed}: ${text} in ${record.rawKey} ${record.rawValue}`)
      }
    }
    assert.ok(counts.true > 1000 && counts.false > 1000)
  }
})

test('a record whose field has another value is not parsed', (t) => {
  const parse = t.mock.method(JSON, 'parse')
  const record = toRecord(Buffer.from(String.raw`{"city":"K\u00f6ln","order":{"id":7,"total":2.50}}`))
  for (const search of ['value.order.id = 8', 'value.order.total > 3', 'value.missing ~ a']) {
    assert.equal(compileFilter(search)(record), false)
  }
  assert.equal(parse.mock.callCount(), 0)
})

test('a zone is added only to the times that a timestamp is compared with', () => {
  const zoned = (search: string) => addTimeZones(search, () => '+09:00')
  assert.equal(
    zoned('timestamp>=2026-11-21 10:00:01.500 && key = a or timestamp < "2026-11-22"'),
    'timestamp >= 2026-11-21 10:00:01.500+09:00 and key = a or timestamp < 2026-11-22 00:00+09:00'
  )
  for (const search of [
    'timestamp > 2026-11-21T10:00Z',
    'timestamp > 2026-11-21 10:00-03:00 &&  value.at > 2026-11-21',
    'timestamp > 1795255200000',
    '"timestamp > 2026-11-21"',
    'salt and timestamp > 2026-11-21',
    'value.note = "a and timestamp > 2026-11-21 and b"'
  ]) {
    assert.equal(zoned(search), search)
  }
})
