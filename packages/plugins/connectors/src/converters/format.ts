// Code shared by the Avro, Protobuf and JSON Schema formats.

import {
  type ConnectObject,
  type ConnectValue,
  DataError,
  describeKind,
  hasRecursion,
  isObject,
  type Schema,
  type SchemaAndValue,
  ServiceError
} from '@odradek/connect'
import type { ResolvedSchema, SchemaType } from '@odradek/schema-registry'

export interface Format {
  readonly schemaType: SchemaType
  /** Returns the schema to register, and its name for the subject name strategy. */
  describe(schema: Schema | null): { readonly text: string; readonly name: string | undefined }
  /** `registered` is the result of `describe`, or the latest version of the subject. */
  writer(schema: Schema | null, registered: ResolvedSchema): (value: ConnectValue) => Uint8Array
  reader(registered: ResolvedSchema, version: number | undefined): (payload: Buffer) => SchemaAndValue
}

export const PRECISION = 'connect.decimal.precision'
/** The name of the struct that represents a JSON Schema oneOf, with one field per branch. */
export const ONE_OF = 'io.confluent.connect.json.OneOf'
/** The schema name of a STRING that contains JSON. Debezium's name is the only widely recognized one. */
export const JSON_TEXT = 'io.debezium.data.Json'
export const DAY_MS = 86_400_000

/** A ServiceError, because the records are not at fault and must not be skipped. */
export const unsupported = (feature: string): ServiceError =>
  new ServiceError(`${feature} is not supported by this converter`)

/**
 * Builds the member lists of one schema's structs. A recursive reference receives the list that is still being built.
 */
export class Structs<Member> {
  readonly #lists = new Map<object, Member[]>()
  #hasRecursion = false

  get hasRecursion(): boolean {
    return this.#hasRecursion
  }

  members(type: object, build: (list: readonly Member[]) => readonly Member[]): readonly Member[] {
    const known = this.#lists.get(type)
    this.#hasRecursion ||= known !== undefined
    if (known !== undefined) return known
    const list: Member[] = []
    this.#lists.set(type, list)
    for (const member of build(list)) list.push(member)
    // Sinks expand a non-recursive schema in full, so each use of a type must count toward the size limit.
    if (!this.#hasRecursion) this.#lists.delete(type)
    return list
  }
}

/** Returns a string that is the same for equal schemas. */
export function schemaKey(schema: Schema | null): string {
  const numbers = hasRecursion(schema) ? new Map<unknown, number>() : undefined
  return JSON.stringify(schema, (name, value) => {
    if (name === 'fields' && numbers?.has(value)) return numbers.get(value)
    if (name === 'fields') numbers?.set(value, numbers.size)
    // Copy objects, because two lists may share a field, which JSON.stringify would mistake for a cycle.
    if (numbers !== undefined && value?.constructor === Object) return { ...value }
    return typeof value === 'bigint' ? String(value) : value
  })
}

export function invalid(wanted: string, value: ConnectValue): never {
  throw new DataError(`Invalid type for ${wanted}: ${describeKind(value)}`)
}

export function mapEntries(value: ConnectValue): (readonly [ConnectValue, ConnectValue])[] {
  return value instanceof Map ? [...value] : isObject(value) ? Object.entries(value) : invalid('MAP', value)
}

/** In Avro and JSON, a map with any other key type is written as a list of entries. */
export const hasTextKeys = ({ keys }: Schema): boolean => keys?.type === 'STRING' && keys.optional !== true

/** The schema of the items of an array or a map. */
export function itemSchema(schema: Schema | null | undefined): Schema {
  if (schema === null || schema === undefined) throw new DataError('An array or a map has no schema for its items')
  return schema
}

export function fieldValue(
  struct: ConnectObject,
  name: string,
  schema: Schema | undefined,
  usesDefaults: boolean
): ConnectValue {
  const value = Object.hasOwn(struct, name) ? struct[name] : null
  return value ?? (usesDefaults || schema?.optional !== true ? (schema?.default ?? null) : null)
}

/** Returns an enum's symbols and values, from the schema parameters named `PREFIX.SYMBOL`. */
export function enumSymbols({ parameters = {} }: Schema, prefix: string): [string, string][] {
  return Object.entries(parameters).flatMap(([name, value]): [string, string][] =>
    name.startsWith(`${prefix}.`) ? [[name.slice(prefix.length + 1), value]] : []
  )
}

/**
 * Implements `scrub.invalid.names`: URL-encodes invalid characters with `_` for `%`, and prefixes an invalid start with
 * x.
 */
export function scrubName(name: string, invalidStart: RegExp): string {
  const encoded = new URLSearchParams({ n: name }).toString().slice(2)
  return (invalidStart.test(encoded) ? `x${encoded}` : encoded).replace(/\W/g, '_')
}

export function checkName(name: string): string {
  if (/^[A-Za-z_]\w*$/.test(name)) return name
  throw new ServiceError(
    `${name} is not a valid name in this format; set scrub.invalid.names=true, or rename it with a transform`
  )
}
