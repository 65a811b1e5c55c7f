// Turns the JSON text of an outbox event into a struct, with the schema that Debezium infers for it.

import { parseExactJson } from '@odradek/base'
import type { Schema, SchemaAndValue } from '../../data/schema.ts'
import { type ConnectValue, integer, objectFromEntries } from '../../data/value.ts'
import { adjustName, type NameAdjustment } from './names.ts'

export interface Expansion {
  /** Whether to create fields for nulls and empty arrays, whose type cannot be inferred. */
  readonly keepsNulls: boolean
  readonly keepsEmptyArrays: boolean
  readonly adjustment: NameAdjustment
}

type Node = null | boolean | string | bigint | number | Node[] | { [name: string]: Node }

class NoSchema extends Error {}

const isStruct = (node: Node): node is { [name: string]: Node } =>
  typeof node === 'object' && node !== null && !Array.isArray(node)

/** Parses integers as bigints, to distinguish 2 from 2.0. */
const keepWholeNumbers = (digits: string, value: number): unknown => (/^-?\d+$/.test(digits) ? BigInt(digits) : value)

/**
 * Returns undefined if the string is not a JSON object or no schema can be inferred. The event then keeps the string.
 */
export function expandJson(text: string, name: string, options: Expansion): SchemaAndValue | undefined {
  try {
    const node = parseExactJson(text, keepWholeNumbers) as Node
    const schema = isStruct(node) ? infer([node], name, options) : undefined
    return schema && { schema, value: toValue(node, options) }
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof NoSchema) return undefined
    throw error
  }
}

/** Infers a common schema for `nodes`, which are the items of an array or the same field in each of its objects. */
function infer(nodes: readonly Node[], name: string, options: Expansion): Schema | undefined {
  const present = nodes.filter((node) => node !== null)
  const all = (type: string): boolean => present.every((node) => typeof node === type)
  if (present.length === 0) return options.keepsNulls ? { type: 'BYTES', optional: true } : undefined
  if (all('string')) return { type: 'STRING', optional: true }
  if (all('boolean')) return { type: 'BOOLEAN', optional: true }
  if (present.every((node) => typeof node === 'bigint' || typeof node === 'number')) {
    const fit = (bits: number) =>
      present.every((node) => typeof node === 'bigint' && BigInt.asIntN(bits, node) === node)
    if (fit(64)) return { type: fit(32) ? 'INT32' : 'INT64', optional: true }
    // A double would round these.
    if (present.some((node) => typeof node === 'bigint' && !Number.isSafeInteger(Number(node)))) throw new NoSchema()
    return { type: 'FLOAT64', optional: true }
  }
  if (present.every((node) => Array.isArray(node))) {
    const items = present.flat(1)
    const empty: Schema | undefined = options.keepsEmptyArrays ? { type: 'STRING', optional: true } : undefined
    const values = items.length === 0 ? empty : infer(items, name, options)
    if (values === undefined && items.length > 0) throw new NoSchema()
    return values && { type: 'ARRAY', values, optional: true }
  }
  if (!present.every(isStruct)) throw new NoSchema()
  const members = Map.groupBy(present.flatMap(Object.entries<Node>), ([key]) =>
    adjustName(key, options.adjustment, 'field')
  )
  const fields = [...members].flatMap(([field, entries]) => {
    const schema = infer(
      entries.map(([, node]) => node),
      `${name}.${field}`,
      options
    )
    return schema === undefined ? [] : { name: field, schema }
  })
  return { type: 'STRUCT', name, optional: true, fields }
}

function toValue(node: Node, options: Expansion): ConnectValue {
  if (Array.isArray(node)) return node.map((item) => toValue(item, options))
  if (!isStruct(node)) return typeof node === 'bigint' ? integer(node) : node
  return objectFromEntries(
    Object.entries(node).map(([key, item]) => [adjustName(key, options.adjustment, 'field'), toValue(item, options)])
  )
}
