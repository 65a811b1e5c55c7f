// Spells a JSON Schema as Confluent's converter does. A registry assigns a new id to a schema whose members are in a
// different order, and that converter prints properties and parameters in the order of Java's HashMap.

import { isJsonObject, type JsonObject, javaStringHash, rawJson } from '@odradek/base'
import { Decimal } from '@odradek/connect'
import { hashTableSize, inHashOrder, stringsInHashOrder } from '@odradek/java'
import { mapSubschemas } from '@odradek/schema-registry/json-schema-model'

const ANNOTATIONS = [
  'title',
  'description',
  'default',
  'connect.index',
  'connect.version',
  'connect.type',
  'connect.parameters'
]

const pick = (object: JsonObject, names: readonly string[]): JsonObject =>
  Object.fromEntries(names.map((name) => [name, object[name]]))

function reorder(object: unknown, order: (names: string[]) => string[]): JsonObject | undefined {
  const names = isJsonObject(object) ? Object.keys(object) : []
  return names.length === 0 ? undefined : pick(object as JsonObject, order(names))
}

/** The order of a copy of a HashMap, whose table is no larger than its entries need. */
const inCopyOrder = (names: string[]): string[] =>
  inHashOrder(stringsInHashOrder(names), javaStringHash, hashTableSize(names.length, 4))

export function inConfluentOrder(schema: unknown): unknown {
  if (!isJsonObject(schema)) return schema
  const node = mapSubschemas(schema, inConfluentOrder)
  const first = [
    ...(node.type === 'boolean' ? [] : ['type']),
    ...(node.additionalProperties === false ? ['additionalProperties'] : []),
    'enum'
  ]
  return {
    ...pick(node, [...first, ...ANNOTATIONS]),
    ...node,
    'connect.parameters': reorder(node['connect.parameters'], inCopyOrder),
    properties: reorder(node.properties, stringsInHashOrder)
  }
}

/** A number in a default, from its text in a record: 10.0 becomes 10, and 1.0E10 becomes 1.0E+10. */
export const confluentNumber = (digits: string): unknown =>
  rawJson(String(Decimal.parse(/^-?\d+\.\d+$/.test(digits) ? digits.replace(/\.?0+$/, '') : digits) ?? digits))
