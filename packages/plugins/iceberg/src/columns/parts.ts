// One path in a group of records, such as a field or a list's elements, with the sample values at that path.

import { isChangeEvent, isObject, type Schema, type SchemaAndValue, withoutMark } from '@odradek/connect'
import { identifyDeclared, NO_VERSION, type SourceField } from './identify.ts'
import { entriesOf, itemsOf, membersOf } from './members.ts'
import { childPath, type SourceRow } from './options.ts'

/** A struct of a record. */
export interface DeclaredStruct {
  readonly schema: Schema
  readonly path: string
  /** The version of the record's schema. */
  readonly version: number
}

export interface Part {
  /** The path of the field, as rules name it. */
  readonly path: string
  /** The path of its column, as Iceberg names it: with `element` and `value` for the items of lists and maps. */
  readonly columnPath: string
  readonly schema: Schema | null
  /** None is null. */
  readonly samples: readonly SchemaAndValue[]
  /** For each level above, the fields of its struct if it has declared ones. */
  readonly ancestors: readonly Schema['fields'][]
  readonly fallsBackToText: boolean
  readonly isChange: boolean
  /** False for database rows, because a converter derives their Protobuf numbers from the column order. */
  readonly hasStableTags: boolean
  /** The time of the first record in its database. */
  readonly changedAtMs: number | undefined
  /** The fields of the first record's key. */
  readonly keyFields: readonly string[]
  /** The version of the records' schema. */
  readonly version: number
}

export interface MemberPart extends Part {
  readonly name: string
  readonly field: SourceField
}

export function rootPart(schema: Schema | null, samples: readonly SourceRow[], fallsBackToText: boolean): Part {
  const isChange = samples[0]?.isChange === true
  const key = samples[0]?.key ?? null
  const version = schema?.version ?? NO_VERSION
  return {
    path: '',
    columnPath: '',
    schema: withoutMark(schema),
    samples,
    ancestors: [],
    fallsBackToText,
    isChange,
    hasStableTags: !isChange && !isChangeEvent(samples[0]?.value ?? null),
    changedAtMs: samples[0]?.changedAtMs,
    keyFields: isObject(key) ? Object.keys(key) : [],
    version
  }
}

/** The declared fields, and then those that only the values have. */
export function memberParts(parent: Part): MemberPart[] {
  const { schema: struct, path } = parent
  const ancestors = [...parent.ancestors, struct?.fields]
  const members = new Map<string, MemberPart & { samples: SchemaAndValue[] }>()
  const add = (field: SourceField, schema: Schema | null) => {
    const { name } = field
    const member = { ...parent, name, field, schema, samples: [], ancestors, path: childPath(path, name) }
    members.set(name, member)
    return member as MemberPart & { samples: SchemaAndValue[] }
  }

  for (const field of identifyDeclared(struct)) add(field, field.declared?.schema ?? null)
  for (const sample of parent.samples) {
    for (const found of membersOf(struct, sample.value)) {
      const member = members.get(found.name) ?? add({ name: found.name }, withoutMark(found.schema))
      if (found.value !== null && found.value !== undefined) member.samples.push(found)
    }
  }
  return [...members.values()]
}

/** The elements of a list, or the values of a map. */
export function itemPart(parent: Part, kind: 'list' | 'map'): Part {
  const { schema } = parent
  const items = parent.samples.flatMap(({ value }) => {
    if (kind === 'map') return entriesOf(value).length === 0 ? [] : membersOf(schema, value)
    return Array.isArray(value) ? itemsOf(schema, value) : []
  })

  return {
    ...parent,
    columnPath: childPath(parent.columnPath, kind === 'list' ? 'element' : 'value'),
    schema: schema?.values ?? null,
    // The fields of a struct that goes into a map have schemas of their own, and tell nothing about new columns.
    samples: schema?.fields?.length ? [] : items.filter(({ value }) => value !== null),
    ancestors: [...parent.ancestors, undefined]
  }
}
