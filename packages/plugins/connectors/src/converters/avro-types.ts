// The names that Confluent's converter uses for Avro schema elements.

import { type AvroType, shortName } from '@odradek/schema-registry/avro-model'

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

export function isMapEntries({ kind, inner: [item] }: AvroType): boolean {
  return kind === 'array' && (item.fullName === MAP_ENTRY || item.properties['connect.internal.type'] === 'MapEntry')
}

/** The name of a branch's field in the struct that represents a union. */
export function branchName({ kind, fullName }: AvroType, isEnhanced: boolean): string {
  return fullName === undefined ? kind : isEnhanced ? fullName : shortName(fullName)
}
