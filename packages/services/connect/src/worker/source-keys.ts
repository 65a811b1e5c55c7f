// A key's bytes determine its partition, so they must not change between releases. A schemaless key therefore has no
// float markers: an integral number is always written as an integer, whatever its size, even if a transform cast it to
// a float.

import { markAt, withoutMark } from '../data/floats.ts'
import type { Schema } from '../data/schema.ts'
import { type ConnectValue, isLong, isObject, objectFromEntries } from '../data/value.ts'
import type { Content } from '../transforms/transform.ts'

export function stableKey(schema: Schema | null, value: ConnectValue): Content {
  return withoutMark(schema) === null ? { schema: null, value: withPlainNumbers(value) } : { schema, value }
}

/** Returns `value` itself when nothing in it changes. */
function withPlainNumbers(value: ConnectValue): ConnectValue {
  if (typeof value === 'number') return Number.isInteger(value) && !isLong(value) ? BigInt(value) : value
  if (value instanceof Map) return new Map([...value].map((pair) => pair.map(withPlainNumbers) as [never, never]))
  if (!Array.isArray(value) && !isObject(value)) return value
  let isChanged = false
  const entries = Object.entries(value).map(([name, item]): [string, ConnectValue] => {
    const plain = withPlainNumbers(item)
    isChanged ||= plain !== item || markAt(value, name, item) !== null
    return [name, plain]
  })
  if (!isChanged) return value
  return Array.isArray(value) ? entries.map(([, item]) => item) : objectFromEntries(entries)
}
