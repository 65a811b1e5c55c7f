// Avro's schemas with their names resolved.

import { DataError } from '@odradek/connect'
import type { ResolvedSchema } from '@odradek/schema-registry'

export const NAMESPACE = 'io.confluent.connect.avro'
export const UNION = `${NAMESPACE}.Union`
export const ENUM = `${NAMESPACE}.Enum`
export const MAP_ENTRY = `${NAMESPACE}.MapEntry`
export const ANYTHING = `${NAMESPACE}.Anything`
export const FIXED_SIZE = 'connect.fixed.size'
export const FIELD_DEFAULT = `${NAMESPACE}.field.default`
export const DEFAULT_NAME = `${NAMESPACE}.ConnectDefault`
export const PRECISION_DEFAULT = 64

export type AvroJson = string | readonly AvroJson[] | { readonly [property: string]: unknown }

export interface AvroField {
  readonly name: string
  readonly type: AvroType
  readonly doc?: string
  readonly default?: unknown
}

export interface AvroType {
  /** A primitive, `record`, `enum`, `fixed`, `array`, `map` or `union`. */
  readonly kind: string
  readonly properties: { readonly [property: string]: unknown }
  readonly fullName?: string
  readonly fields: AvroField[]
  /** The branches of a union, or the one type of items. */
  readonly inner: AvroType[]
}

const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string']

export const shortName = (fullName: string): string => fullName.slice(fullName.lastIndexOf('.') + 1)

export function isMapEntries({ kind, inner: [item] }: AvroType): boolean {
  return kind === 'array' && (item.fullName === MAP_ENTRY || item.properties['connect.internal.type'] === 'MapEntry')
}

/** The field of a branch in the struct that stands for a union. */
export function branchName({ kind, fullName }: AvroType, isEnhanced: boolean): string {
  return fullName === undefined ? kind : isEnhanced ? fullName : shortName(fullName)
}

export function parseAvro({ schema, imports }: ResolvedSchema): AvroType {
  const named = new Map<string, AvroType>()
  const parse = (json: AvroJson, namespace: string): AvroType => {
    if (Array.isArray(json))
      return { kind: 'union', properties: {}, fields: [], inner: json.map((one) => parse(one, namespace)) }
    const properties = typeof json === 'string' ? { type: json } : (json as Record<string, unknown>)
    const { type: kind, name } = properties
    if (typeof kind !== 'string') return parse(kind as AvroJson, namespace)
    if (PRIMITIVES.includes(kind)) return { kind, properties, fields: [], inner: [] }
    if (kind === 'array' || kind === 'map')
      return {
        kind,
        properties,
        fields: [],
        inner: [parse((properties.items ?? properties.values) as AvroJson, namespace)]
      }
    if (typeof name !== 'string' || !['record', 'error', 'enum', 'fixed'].includes(kind)) {
      const known = named.get(`${namespace}.${kind}`) ?? named.get(kind)
      if (known === undefined) throw new DataError(`The Avro schema has the unknown type ${kind}`)
      return known
    }
    const space = String(properties.namespace ?? namespace)
    const fullName = name.includes('.') || space === '' ? name : `${space}.${name}`
    const type: AvroType = { kind: kind === 'error' ? 'record' : kind, properties, fullName, fields: [], inner: [] }
    named.set(fullName, type)
    const own = fullName.slice(0, Math.max(0, fullName.lastIndexOf('.')))
    for (const field of (properties.fields ?? []) as (Omit<AvroField, 'type'> & { type: AvroJson })[])
      type.fields.push({ ...field, type: parse(field.type, own) })
    return type
  }
  for (const other of imports) parse(JSON.parse(other.schema), '')
  return parse(JSON.parse(schema), '')
}
