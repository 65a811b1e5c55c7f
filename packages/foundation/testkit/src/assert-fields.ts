import assert from 'node:assert/strict'

/**
 * Compares only the fields in `expected`, but requires lists to have the same length. With `partialDeepStrictEqual`
 * alone, an empty list matches any list, and a duplicate record passes.
 */
export function assertFields(actual: unknown, expected: unknown, message?: string): void {
  if (message === undefined) assert.partialDeepStrictEqual(actual, expected)
  else assert.partialDeepStrictEqual(actual, expected, message)
  assertSizes(actual, expected, message ?? 'actual')
}

function assertSizes(actual: unknown, expected: unknown, path: string): void {
  if (typeof expected !== 'object' || expected === null || actual === expected) return
  if (Symbol.iterator in expected) {
    const [found, wanted] = [actual, expected].map((list) => [...(list as Iterable<unknown>)].length)
    assert.equal(found, wanted, `${path} has ${found} items instead of ${wanted}`)
  }
  for (const [key, value] of expected instanceof Map ? expected : Object.entries(expected))
    assertSizes(actual instanceof Map ? actual.get(key) : Object(actual)[key], value, `${path}.${key}`)
}
