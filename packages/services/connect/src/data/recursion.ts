// Helpers for recursive types: structs whose field list is reachable from one of their own fields. Traversing a value
// always terminates, but code that traverses only a schema must use these functions.
import { ServiceError } from '../converters/converter.ts'
import type { Schema } from './schema.ts'

type Part = Schema | null | undefined

const innerSchemas = ({ fields, keys, values }: Schema): Part[] => fields?.map(({ schema }) => schema) ?? [keys, values]

/** Whether the schema or any nested schema matches. */
export function someSchema(root: Part, matches: (schema: Schema) => boolean): boolean {
  const seen = new Set<unknown>()
  const visit = (schema: Part): boolean => {
    if (!schema || seen.has(schema.fields ?? schema)) return false
    seen.add(schema.fields ?? schema)
    return matches(schema) || innerSchemas(schema).some(visit)
  }
  return visit(root)
}

/** Whether the schema is a recursive type, or contains one. */
export function hasRecursion(root: Part): boolean {
  const isOpen = new Map<unknown, boolean>()
  const visit = (schema: Part): boolean => {
    if (!schema) return false
    const key = schema.fields ?? schema
    if (isOpen.has(key)) return isOpen.get(key) === true
    isOpen.set(key, true)
    const found = innerSchemas(schema).some(visit)
    isOpen.set(key, false)
    return found
  }
  return visit(root)
}

/** A ServiceError, because the records are not at fault and must not be skipped. */
export function recursionError(reader: string): Error {
  return new ServiceError(
    `${reader} does not support recursive types: exclude the field with the ReplaceField transform`
  )
}
