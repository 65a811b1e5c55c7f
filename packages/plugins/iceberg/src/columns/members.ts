// Lists the members of a value with their schemas. A schemaless member may instead carry the marker of an integral
// float.

import {
  type ConnectObject,
  type ConnectValue,
  isObject,
  markAt,
  type Schema,
  type SchemaAndValue
} from '@odradek/connect'
import { childPath } from './options.ts'

export interface Member extends SchemaAndValue {
  readonly name: string
}

export function entriesOf(value: ConnectValue): [ConnectValue, ConnectValue][] {
  return value instanceof Map ? [...value] : isObject(value) ? Object.entries(value) : []
}

export function itemsOf(schema: Schema | null, list: readonly ConnectValue[]): SchemaAndValue[] {
  return list.map((value, at) => ({ schema: schema?.values ?? markAt(list, at, value), value }))
}

/** The fields of a struct or an object, or the entries of a map. */
export function membersOf(schema: Schema | null, given: ConnectValue): Member[] {
  if (schema?.fields === undefined || !isObject(given)) {
    return entriesOf(given).map(([key, value]) => ({
      name: key instanceof Uint8Array ? Buffer.from(key).toString('base64') : String(key),
      schema: schema?.values ?? markAt(given as object, key, value),
      value
    }))
  }

  const present = schema.fields.filter(({ name }) => Object.hasOwn(given, name))
  const declared = present.map(({ name, schema: inner }) => ({ name, schema: inner, value: given[name] }))
  return schema.isOpen ? [...declared, ...undeclaredMembers(schema, given)] : declared
}

/** Whether the value has the field, by its path as rules name it. */
export function hasField({ schema, value }: SchemaAndValue, path: string, parent = ''): boolean {
  if (Array.isArray(value)) return itemsOf(schema, value).some((item) => hasField(item, path, parent))

  return membersOf(schema, value).some((member) => {
    const own = schema?.type === 'MAP' ? parent : childPath(parent, member.name)
    const isKeyOfMap = schema?.type === 'MAP' && childPath(parent, member.name) === path
    return own === path || isKeyOfMap || (path.startsWith(`${own}.`) && hasField(member, path, own))
  })
}

const declaredNames = new WeakMap<object, ReadonlySet<string>>()

/** The undeclared fields of a value of an open struct. */
export function undeclaredMembers({ fields = [] }: Schema, object: ConnectObject): Member[] {
  const declared = declaredNames.get(fields) ?? new Set(fields.map(({ name }) => name))
  declaredNames.set(fields, declared)

  const names = Object.keys(object).filter((name) => !declared.has(name))
  return names.map((name) => ({ name, schema: markAt(object, name, object[name]), value: object[name] }))
}

/** The one field of a union that has a value. */
export function chosenBranch(schema: Schema, union: ConnectValue): SchemaAndValue {
  return membersOf(schema, union).find(({ value }) => value !== null) ?? { schema: null, value: null }
}

/** Whether an array or an object has nothing that tells a type, as `[]`, `[{}]` and `{"a":null}`. */
export function isBlank(value: ConnectValue): boolean {
  if (Array.isArray(value)) return value.every((item) => item === null || isBlank(item))
  return isObject(value) && Object.values(value).every((item) => item === null)
}
