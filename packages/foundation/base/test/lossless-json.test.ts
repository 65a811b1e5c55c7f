import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import { rawJson } from '../src/exact-json.ts'
import { hasLongDigits, parseLossless, stringifyLossless } from '../src/lossless-json.ts'

class Cart extends Map<string, number> {
  owner = 'ann'
  override readonly [Symbol.toStringTag] = 'Cart'
}

class Declined extends Error {
  code = 402
}

class Money {
  readonly #cents = 5
  get cents(): number {
    return this.#cents
  }
}

class Point {
  x = 1
  onMove = () => {}
  get length(): number {
    return this.x
  }
}

const nest = (value: unknown, depth: number): unknown =>
  Array.from({ length: depth }).reduce((inner) => ({ inner }), value)

test('a value that JSON would lose data of is rejected, with its path', () => {
  const lossy: [unknown, RegExp][] = [
    [new Map([[1, 2]]), /a Map.*Object\.fromEntries/],
    [new Cart([['tea', 1]]), /a Map/],
    [new Set([1]), /a Set.*\[\.\.\.set\]/],
    [Promise.resolve(1), /a promise/],
    [Number.NaN, /NaN/],
    [-Infinity, /-Infinity/],
    [Object(Number.NaN), /NaN/],
    [new Date('never'), /an invalid Date/],
    [Symbol('paid'), /a symbol/],
    [/tea/, /instance of RegExp/],
    [new ArrayBuffer(1), /instance of ArrayBuffer/],
    [new DataView(new ArrayBuffer(1)), /instance of DataView/],
    [new Headers({ a: 'b' }), /instance of Headers/],
    [new URLSearchParams('a=b'), /instance of URLSearchParams/],
    [[1].values(), /Iterator/],
    [new Money(), /instance of Money.*toJSON/],
    [{ toJSON: () => new Set([1]) }, /a Set/],
    [{ toJSON: () => Number.NaN }, /NaN/],
    [runInNewContext('new Map([[1, 2]])'), /a Map/],
    [runInNewContext('new Date(NaN)'), /an invalid Date/]
  ]
  for (const [part, message] of lossy) {
    assert.throws(() => stringifyLossless(part), message)
    const holder = Object.assign(new Point(), { list: [0, { 'a b': part }] })
    assert.throws(() => stringifyLossless({ holder }), /^TypeError: value\.holder\.list\[1\]\["a b"\] is /)
  }
  assert.throws(() => stringifyLossless([1, () => 2]), /value\[1\] is a function/)
  assert.throws(() => stringifyLossless({ v: Float32Array.of(1, Number.NaN) }), /value\.v\[1\] is NaN/)
})

test('a value that keeps its data is written as JSON.stringify writes it', () => {
  const shared = { a: 1 }
  const kept = [
    [null, 'NaN', -0, true, undefined, new Array(2)],
    { missing: undefined, method() {}, constructor: 'a field', toJSON: 1, [Symbol('tag')]: new Set([1]) },
    [shared, shared],
    [new Point(), new (class Ping {})(), Object.create(null), Object.create({ inherited: new Set([1]) })],
    [new Date(0), new URL('http://localhost'), Buffer.from('a'), Float64Array.of(0.5)],
    [new Map(), new Set(), Object('a'), Object(''), Object(1), Object(false)],
    Object.assign(new Declined('no'), { toJSON: () => 'declined' }),
    Object.assign(new Cart([['tea', 1]]), { toJSON: () => ({ tea: 1 }) }),
    { optional: { toJSON: () => null }, tagged: Object.assign(new Point(), { [Symbol.toStringTag]: 'Point' }) },
    runInNewContext('({ list: [{}, new Date(0), new (class A {})()] })')
  ]
  for (const value of kept) assert.equal(stringifyLossless(value), JSON.stringify(value))
})

test('an error is written with its name, message, cause and own fields, and without its stack', () => {
  const written = (value: unknown) => JSON.parse(String(stringifyLossless(value)))
  const declined = { name: 'Error', message: 'no', code: 402 }
  assert.deepEqual(written([new Proxy(new Declined('no'), {})]), [declined])
  assert.deepEqual(written(new DOMException('late', 'TimeoutError')), { name: 'TimeoutError', message: 'late' })
  assert.deepEqual(written(runInNewContext('new TypeError("no")')), { name: 'TypeError', message: 'no' })
  assert.deepEqual(written(new AggregateError([new Declined('no')], 'all', { cause: 5n })), {
    name: 'AggregateError',
    message: 'all',
    cause: 5,
    errors: [declined]
  })

  assert.throws(() => written({ error: new Error('no', { cause: new Set([1]) }) }), /value\.error\.cause is a Set/)
  assert.throws(() => written([new Error('no'), Number.NaN]), /value\[1\] is NaN/)
  const circular = new Error('no', { cause: 1 })
  circular.cause = [circular, circular]
  assert.throws(() => written(circular), /circular/)
})

test('bytes are read as a Buffer, and an object that only resembles their form stays an object', () => {
  const bytes = { buffer: Buffer.of(0, 255), view: Uint8Array.of(1, 2, 3).subarray(1) }
  assert.deepEqual(parseLossless(String(stringifyLossless(bytes))), { ...bytes, view: Buffer.of(2, 3) })
  assert.throws(() => stringifyLossless(bytes, true), /value\.view is a Uint8Array/)

  const others = [[256], [-1], [0.5], ['1'], 'a'].map((data): unknown => ({ type: 'Buffer', data }))
  others.push({ type: 'Buffer', data: [1], more: 1 }, { data: [1], type: 'Buffer' })
  assert.deepEqual(parseLossless(JSON.stringify(others)), others)
})

test('bytes are found beside long strings, after any number of other parts', () => {
  for (const length of [0, 500, 5000, 100_000]) {
    for (const count of [0, 1, 30, 600]) {
      const value = { text: 'B'.repeat(length), parts: [...Array(count).fill({ a: null }), { bytes: Buffer.of(1) }] }
      assert.deepEqual(parseLossless(JSON.stringify(value)), value)
    }
  }
})

test('deep values are checked to the end, and circular ones are rejected', () => {
  for (const depth of [499, 500, 501, 2000]) {
    assert.equal(stringifyLossless(nest(1, depth)), JSON.stringify(nest(1, depth)))
    assert.throws(() => stringifyLossless(nest(new Set([1]), depth)), /value….{0,120} is a Set/)
  }

  const circular: Record<string, unknown> = {}
  Object.assign(circular, { left: circular, right: circular })
  assert.throws(() => stringifyLossless(circular), /circular/)
})

test('an integer is read as a bigint if it is beyond the safe range, whatever its digits', () => {
  const value = { id: 2n ** 53n + 1n, list: [-(2n ** 63n) + 1n, 10n ** 30n], text: '9007199254740993', small: 1.5 }
  assert.deepEqual(parseLossless(String(stringifyLossless(value))), value)

  const longs = [2n ** 53n, 1234567890123456800n, -(10n ** 20n)]
  assert.deepEqual(parseLossless(`[${longs}]`), longs)

  const numbers = [2 ** 53 - 1, 1 - 2 ** 53, 1e21, 0.1 + 0.2, Number.MAX_VALUE]
  assert.deepEqual(parseLossless(JSON.stringify(numbers)), numbers)
  assert.deepEqual(parseLossless('[9007199254740993.0, 1.50, -0]'), [2 ** 53, 1.5, -0])
})

test('inherited fields are not inspected, because JSON omits them, and they may be circular', () => {
  let visits = 0
  const connection = {
    get pool(): object {
      assert.ok(++visits < 10_000, 'the inspection never ends')
      return { connection }
    }
  }
  const row = Object.assign(Object.create({ connection }), { id: 1 })
  assert.equal(stringifyLossless(row), '{"id":1}')
})

test('the 16 digits of the shortest unsafe integer are found at every position', () => {
  for (let at = 0; at < 100; at++) {
    for (const rest of ['', ' '.repeat(40)]) {
      assert.equal(hasLongDigits(Buffer.from(`${' '.repeat(at)}9007199254740993${rest}`)), true, `at ${at}`)
      assert.equal(hasLongDigits(Buffer.from(`${' '.repeat(at)}900719925474099${rest}`)), false, `at ${at}`)
    }
  }
})

test('long integers are told from digits and quotes in strings, as a reviver and a replacer tell them', () => {
  const long = '12345678901234567891'
  const strings = ['', ' ', ':', ',', '{', '"', '\\', '\0', '\x000', '\\u0000', long, `,${long},`, `":${long}}`]
  const parts = [...strings, BigInt(long), -(2n ** 53n), 2 ** 53 - 1, 0.1 + 0.2, 1e300]
  const replacer = (_: string, part: unknown) => (typeof part === 'bigint' ? rawJson(String(part)) : part)
  for (const a of parts) {
    for (const b of parts) {
      for (const value of [[a, b, 2n ** 64n, a], { [String(a)]: b, 2: 2n ** 60n, 1: [2n ** 60n + 1n, a] }]) {
        assert.equal(stringifyLossless(value), JSON.stringify(value, replacer))
        for (const indent of [0, 1]) assert.deepEqual(parseLossless(JSON.stringify(value, replacer, indent)), value)
      }
    }
  }

  for (const text of [`{${long}:1}`, `{"a":1,${long} :1}`, `[0${long}]`, `[${long},]`, `[",${long},]`, `[-,${long}]`]) {
    assert.throws(
      () => parseLossless(text),
      ({ message }: Error) => {
        assert.throws(() => JSON.parse(text), { message })
        return true
      }
    )
  }
})

test('writing a bigint leaves the value unchanged, and uses a toJSON that the program has given to bigints', () => {
  const value = Object.freeze({ list: Object.freeze([1n]), inherited: Object.create({ id: 2n }) })
  assert.equal(stringifyLossless(value), '{"list":[1],"inherited":{}}')

  Reflect.set(BigInt.prototype, 'toJSON', () => 'custom')
  try {
    assert.equal(stringifyLossless([1n]), '["custom"]')
  } finally {
    Reflect.deleteProperty(BigInt.prototype, 'toJSON')
  }
})
