// The first step of schema evolution: lists the fields of a record with the identity that its format gives them.

import type { Field, Schema, SchemaAndValue, Shape } from '@odradek/connect'
import { TAG } from '@odradek/connectors/shared'
import { membersOf } from './members.ts'

/** The schema version of a record whose converter reports none. It is not ordered with any other version. */
export const NO_VERSION = 0

/** A field of plain JSON has only its name. */
export interface SourceField {
  readonly name: string
  /** The field in the record's schema, with its Avro aliases. */
  readonly declared?: Field
  /** The Protobuf field number, such as `Order#3`. */
  readonly tag?: string
  /** The column number in the source database. */
  readonly number?: number
}

/** Includes the message name, because one topic can carry several message types. */
export function fieldTag(struct: Schema, { schema }: Field): string | undefined {
  const tag = schema.parameters?.[TAG]
  return tag === undefined ? undefined : `${struct.name}#${tag}`
}

/** The declared fields come first, in schema order. `shape` is the record's columns header. */
export function identify(record: SchemaAndValue, shape?: Shape): SourceField[] {
  const fields = [...identifyDeclared(record.schema), ...identifyJson(record)]
  return shape === undefined ? fields : identifyColumns(fields, shape)
}

/** For Avro, Protobuf and JSON with a schema. */
export function identifyDeclared(struct: Schema | null): SourceField[] {
  if (struct?.fields === undefined) return []
  return struct.fields.map((declared) => {
    const tag = fieldTag(struct, declared)
    return { name: declared.name, declared, ...(tag !== undefined && { tag }) }
  })
}

function identifyJson({ schema, value }: SchemaAndValue): SourceField[] {
  const declared = new Set(schema?.fields?.map(({ name }) => name))
  return membersOf(schema, value).flatMap(({ name }) => (declared.has(name) ? [] : [{ name }]))
}

/** A field that a transform has added or renamed is not in the header, and is identified by its name. */
function identifyColumns(fields: readonly SourceField[], { columns }: Shape): SourceField[] {
  const numbers = new Map(columns.map(({ name, number }) => [name, number]))
  return fields.map(({ name }) => {
    const number = numbers.get(name)
    return number === undefined ? { name } : { name, number }
  })
}
