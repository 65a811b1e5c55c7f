// Which objects a record, message or map of a schema can hold. An object whose data is elsewhere than in its properties
// would be written as an empty map, or as a record of defaults.
import { describeHiddenData, type JsonObject } from '@odradek/base'

/** The built-in types that a record holds if it has these fields. */
const REQUIRED_FIELDS: Readonly<Record<string, readonly string[]>> = {
  Error: ['message'],
  'Temporal.PlainDate': ['year', 'month', 'day']
}
const COLLECTIONS = ['Array', 'Map', 'Set', 'String']

/** Unlike `instanceof`, this recognizes the objects of another realm, as under Jest. */
export const readKind = (value: unknown): string => Object.prototype.toString.call(value).slice('[object '.length, -1)

export const isBytes = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array || (ArrayBuffer.isView(value) && readKind(value) === 'Uint8Array')

/** `names` are the fields that the schema reads, also through getters. A map has none. */
export function isFields(value: unknown, names: readonly string[] = []): value is JsonObject {
  if (typeof value !== 'object' || value === null) return false
  if (Object.getPrototypeOf(value) === Object.prototype) return true

  const kind = value instanceof Error ? 'Error' : readKind(value)
  if (Object.hasOwn(REQUIRED_FIELDS, kind)) return REQUIRED_FIELDS[kind].every((name) => names.includes(name))
  if (COLLECTIONS.includes(kind) || ArrayBuffer.isView(value)) return false
  if (kind !== 'Object') return kind !== 'Promise' && Object.keys(value).length > 0

  const isOpaque = Object.keys(value).length === 0 && ('toJSON' in value || describeHiddenData(value) !== undefined)
  return !isOpaque || names.some((name) => name in value && !(name in Object.prototype))
}

/** True if an instance has the field, but `Object.entries` does not list it: a getter, or an error's message. */
export function isUnlistedField(value: object, name: string): boolean {
  if (Object.hasOwn(value, name)) return !Object.prototype.propertyIsEnumerable.call(value, name)
  if (name === 'name' && value instanceof Error) return true

  // Generated classes keep their defaults in the prototype. The last prototype has the getter __proto__.
  for (
    let type = Object.getPrototypeOf(value);
    type && Object.getPrototypeOf(type);
    type = Object.getPrototypeOf(type)
  ) {
    if (Object.hasOwn(type, name)) return Object.getOwnPropertyDescriptor(type, name)?.get !== undefined
  }
  return false
}

/** Keys were written without their unlisted fields. With them, a key would move to another partition. */
export function unlistedKeyField(path: string): Error {
  return new Error(`${path} is a getter, which existing keys do not hold. Pass a plain object with the fields to write`)
}
