// Chooses column types for a group of records with one schema, or with none. For each struct it applies the resolver's
// diff, and then adds, widens and replaces columns. A value that contradicts its column changes nothing here; rows.ts
// rejects it.
//
// Each method returns its argument if nothing changes. New fields have the id NEW.

import { ConfigError, DataError, isObject, type Schema, type SchemaAndValue } from '@odradek/connect'
import { children, hasAnyId, isStruct, typeText } from '../data/schema.ts'
import type { ListType, MapType, NestedField, Origin, StructType, TableSchema, Type } from '../data/types.ts'
import { apply } from './apply.ts'
import { ColumnPaths } from './column-paths.ts'
import { findConversion } from './conversions.ts'
import { NEW } from './field-ids.ts'
import { entriesOf, isBlank } from './members.ts'
import { candidateTypes, holdsAll, jsonType } from './new-columns.ts'
import { type ColumnOptions, childPath, mayRetype } from './options.ts'
import { itemPart, type MemberPart, memberParts, type Part, rootPart } from './parts.ts'
import { adviseRetype } from './remediation.ts'
import { createResolver, type FieldResolver } from './resolver.ts'
import { adviseSettings, type ColumnRule, EVOLVE_SETTING, leafType, satisfiesRule } from './rules.ts'
import { isTemporal, leafSchema, sourceName, sourceType } from './source-types.ts'

const DEPTH_MAX = 50
/** Limits for fields without a schema, whose names may be ids. Further fields are kept as JSON text. */
const UNTYPED_FIELDS_MAX = 9000
const OBJECT_FIELDS_MAX = 1000
const SPARSE_FIELDS_MAX = 100
const OVERFLOW_NAME = '_other'

const TEXT_MAP: MapType = {
  type: 'map',
  'key-id': NEW,
  key: 'string',
  'value-id': NEW,
  value: 'string',
  'value-required': false
}

export interface EvolutionOptions extends ColumnOptions {
  /** No file has a column with a higher id. */
  readonly lastColumnId: number
  /** The columns to replace with columns of another type. */
  readonly replacedIds?: ReadonlySet<number>
}

/** A struct while its members are merged. */
interface Draft {
  readonly columns: NestedField[]
  readonly part: Part
  readonly isNew: boolean
}

export class Evolution {
  /** Warnings about the changes. */
  readonly notes: string[] = []
  readonly #table: TableSchema | undefined
  readonly #options: EvolutionOptions
  readonly #resolver: FieldResolver
  #knownPaths: ColumnPaths | undefined

  constructor(table: TableSchema | undefined, options: EvolutionOptions) {
    this.#table = table
    this.#options = options
    this.#resolver = createResolver(options)
  }

  /** Undefined while no field has a known type. */
  merge(schema: Schema | null, rows: readonly SchemaAndValue[]): StructType | undefined {
    return this.#struct(this.#table, rootPart(schema, rows, this.#options.fallsBackToText === true))
  }

  get #paths(): ColumnPaths {
    this.#knownPaths ??= new ColumnPaths(this.#table, this.#options.partitionNames)
    return this.#knownPaths
  }

  #rule({ path }: Part): ColumnRule | undefined {
    return this.#options.rules?.get(path)
  }

  // ---- structs

  #struct(type: StructType | undefined, part: Part): StructType | undefined {
    const isMetadata = (member: Part) => Number(this.#rule(member)?.kind === 'record')
    const members = memberParts(part)
      .filter((member) => this.#rule(member)?.kind !== 'omit')
      .sort((a, b) => isMetadata(a) - isMetadata(b))
    let columns = [...(type?.fields ?? [])]
    const fields = members.map(({ field }) => field)
    const { changes, positions } = this.#resolver.diff(columns, fields, part)
    if (type !== undefined && changes.length > 0) {
      const applied = apply(type, changes, { ...part, paths: this.#paths })
      columns = applied.fields
      this.#knownPaths = applied.paths
      this.notes.push(...applied.notes)
    }
    const draft: Draft = { columns, part, isNew: type === undefined }

    // With case-insensitive names, two new members may share a column.
    const added = new Map<string, number | undefined>()
    for (const [at, member] of members.entries()) {
      const name = this.#resolver.normalize(member.name)
      const position = positions[at] ?? added.get(name)
      if (position !== undefined) this.#updateColumn(draft, position, member)
      else if (this.#options.evolves) added.set(name, this.#addColumn(draft, member))
      else if (this.#options.needsEvolutionChoice) this.#checkWithoutColumn(draft, member)
    }

    const declaresAll = part.schema?.fields !== undefined && !part.schema.isOpen
    const used = new Set(positions)
    for (const [position, column] of (type?.fields ?? []).entries()) {
      if (used.has(position)) continue
      const isDropped = declaresAll && this.#options.evolves && column.required && !this.#isIdentifier(column)
      columns[position] = this.#resolver.remember(isDropped ? { ...column, required: false } : column, undefined, part)
    }

    const isUnchanged = columns.every((column, position) => column === type?.fields[position])
    return isUnchanged ? type : { type: 'struct', fields: columns }
  }

  /** A numbered field stops the sink even if it is null, because the existing rows may need its default. */
  #checkWithoutColumn({ columns }: Draft, { field, path, samples }: MemberPart): void {
    const { isNumbered, advise = adviseSettings } = this.#options
    const overflows = field.declared === undefined && columns.some(isOverflow)
    if (overflows || (samples.length === 0 && !isNumbered)) return

    throw new ConfigError(
      `The field ${path} has no column. To add columns for such fields, ${advise([EVOLVE_SETTING, 'true'])}. To leave them out, ${advise([EVOLVE_SETTING, 'false'])}`
    )
  }

  /** Returns the position of the new column. */
  #addColumn(draft: Draft, member: MemberPart): number | undefined {
    const { columns, part, isNew } = draft
    if (member.schema === null && this.#rule(member) === undefined) {
      if (member.samples.length === 0) return undefined
      if (this.#isFull(draft)) return this.#addOverflow(draft)
    }

    const column = this.#newColumn(draft, member, member.name)
    if (column === undefined) return undefined

    // Existing rows lack the new field.
    const hasDefault = (member.schema?.default ?? null) !== null
    if (hasDefault && !isNew && !part.isChange && !this.#options.isNumbered && this.#options.lastColumnId > 0)
      this.notes.push(`The column ${member.path} is new. Earlier rows have null there, and not the field's default`)
    return columns.push({ ...column, required: isNew && this.#isRequired(member.schema) }) - 1
  }

  #newColumn({ part }: Draft, member: MemberPart, wantedName: string): NestedField | undefined {
    const name = this.#paths.take(part.columnPath, wantedName)
    const type = this.#newType({ ...member, columnPath: childPath(part.columnPath, name) })
    if (type === undefined) {
      this.#paths.delete(part.columnPath, { name, type: 'string' })
      return undefined
    }

    if (name !== wantedName)
      this.notes.push(
        `The field ${member.path} is stored in the column ${name}, because its name is empty or conflicts with another name`
      )
    const isPlaceholder = !hasContent(member) && this.#rule(member) === undefined
    const origin: Origin = {
      ...(name !== member.name && { names: [member.name] }),
      ...(member.fallsBackToText && leafType(type) === 'double' && { keepsDigits: true }),
      ...(isPlaceholder && { role: 'placeholder' }),
      ...(this.#rule(member)?.kind === 'json' && { role: 'json' })
    }
    const column: NestedField = {
      id: NEW,
      name,
      required: false,
      type,
      ...(Object.keys(origin).length > 0 && { origin })
    }
    return this.#withSource(column, part, member)
  }

  /** Whether the names of the struct's fields seem to be data, so that it gets no further columns. */
  #isFull({ columns, part }: Draft): boolean {
    if (columns.some(isOverflow)) return true
    if (!part.fallsBackToText) return false
    return this.#paths.size >= UNTYPED_FIELDS_MAX || this.#hasTooManyNames(part, columns.length + 1)
  }

  #hasTooManyNames(part: Part, count: number): boolean {
    if (count > OBJECT_FIELDS_MAX) return true
    if (count <= SPARSE_FIELDS_MAX || part.path === '' || this.#rule(part)?.kind === 'struct') return false
    return !part.samples.some(({ value }) => 4 * entriesOf(value).length >= count)
  }

  #addOverflow({ columns, part }: Draft): undefined {
    if (columns.some(isOverflow)) return
    const name = this.#paths.take(part.columnPath, OVERFLOW_NAME)
    columns.push({ id: NEW, name, required: false, type: 'string', origin: { role: 'overflow' } })

    const where = part.path === '' ? 'The records have' : `The field ${part.path} has`
    this.notes.push(
      `${where} too many distinct keys. Additional keys are stored as JSON in ${childPath(part.path, name)}`
    )
  }

  // ---- columns that exist

  #updateColumn(draft: Draft, position: number, member: MemberPart): void {
    const { columns, part } = draft
    const column = columns[position]
    if (this.#mustBeReplaced(column, member)) {
      this.#replaceColumn(draft, position, column, member)
      return
    }

    const columnPath = childPath(part.columnPath, column.name)
    const type = this.#mergeType(column.type, { ...member, columnPath }, column.origin)
    const required = this.#staysRequired(column, member.schema)
    const isUnchanged = type === column.type && required === column.required
    columns[position] = this.#withSource(isUnchanged ? column : { ...column, type, required }, part, member)
  }

  /** Remembers the first declared type of the column's field, its aliases and its numbers. */
  #withSource(given: NestedField, parent: Part, member: MemberPart): NestedField {
    const leaf = leafSchema(member.schema)
    const column = this.#resolver.remember(given, member.field, parent)
    if (leaf === null || column.origin?.source !== undefined) return column
    return { ...column, origin: { ...column.origin, source: sourceName(leaf) } }
  }

  #mustBeReplaced(column: NestedField, member: MemberPart): boolean {
    const options = this.#options
    const rule = this.#rule(member)

    // Older records may just have made the column, under a former name that no setting has.
    const isUnstored = column.id > options.lastColumnId && options.evolves === true
    if (isUnstored && rule === undefined && this.#isTime(member) && !isTemporal(column.type)) return true

    if (rule !== undefined && !satisfiesRule(column, rule, options)) {
      const isFixed = hasAnyId(column, options.fixedIds ?? [])
      const isPlaceholder = column.origin?.role === 'placeholder' && options.evolves
      if (isUnstored || isPlaceholder || (mayRetype(options, member.path) && !isFixed)) return true
      const advice = adviseRetype(column, member.path, options)
      throw new ConfigError(
        `The column ${member.path} already exists with a type that differs from the declared one. ${advice.text}`,
        advice
      )
    }

    const isOutgrown = column.origin?.role === 'placeholder' && hasContent(member)
    return options.replacedIds?.has(column.id) || (isOutgrown && options.evolves === true)
  }

  /** The old column keeps its values under another name, and takes the values that the new one refuses. */
  #replaceColumn(draft: Draft, position: number, old: NestedField, member: MemberPart): void {
    const { columns, part } = draft
    const { names, renamedIn, numbers, earlierIds = [], source, role } = old.origin ?? {}
    this.#paths.delete(part.columnPath, old)
    const column = this.#newColumn(draft, { ...member, fallsBackToText: true }, old.name)
    if (column === undefined) {
      this.#paths.add(part.columnPath, old)
      return
    }
    const history = { ...(names && { names }), ...(renamedIn && { renamedIn }), ...(numbers && { numbers }) }
    const { origin } = this.#withSource({ ...column, origin: { ...column.origin, ...history } }, part, member)

    const isStored = old.id !== NEW && old.id <= this.#options.lastColumnId
    const staysAsItIs =
      role === 'placeholder' && origin?.role !== 'json' && typeText(column.type) === typeText(old.type)
    if (!isStored || staysAsItIs) {
      const kept = staysAsItIs ? old : column
      columns[position] = { ...kept, origin: { ...origin, ...(earlierIds.length > 0 && { earlierIds }) } }
      return
    }

    const name = this.#paths.retiredName(part.columnPath, old.name)
    columns[position] = { ...old, name, required: false, origin: { source, role, isRetired: true } }
    this.#paths.add(part.columnPath, columns[position])
    columns.push({ ...column, origin: { ...origin, earlierIds: [old.id, ...earlierIds] } })
    this.notes.push(
      `The field ${member.path} has a new column of the type ${typeText(column.type)}. Its earlier values are in ${name}`
    )
  }

  #mergeType(type: Type, part: Part, origin: Origin | undefined): Type {
    const { schema } = part
    const choice = { firstSource: origin?.source, isDeclared: this.#rule(part) !== undefined }
    const conversion = schema === null ? 'kept' : findConversion(schema, type, choice)
    if (conversion === 'refused' && !isCollection(schema, type)) return type
    if (isStruct(type)) return this.#struct(type, part) ?? type
    if (typeof type !== 'string') return this.#mergeItems(type, part, origin)

    const isWidened = conversion === 'widened' && this.#options.evolves && !choice.isDeclared
    if (!isWidened) return type
    return type === 'int' ? 'long' : 'double'
  }

  /** Iceberg allows no change of the keys of a map. */
  #mergeItems(type: ListType | MapType, part: Part, origin: Origin | undefined): Type {
    const old = children(type).at(-1) as NestedField
    const items = itemPart(part, type.type)
    const merged = this.#mergeType(old.type, items, origin)
    const required = this.#staysRequired(old, items.schema)

    if (merged === old.type && required === old.required) return type
    if (type.type === 'list') return { ...type, element: merged, 'element-required': required }
    return { ...type, value: merged, 'value-required': required }
  }

  // ---- new types

  /** Undefined while the type is unknown. */
  #newType(part: Part): Type | undefined {
    const rule = this.#rule(part)
    if (rule?.kind === 'json') return 'string'
    if (rule?.kind === 'map') return TEXT_MAP
    if (part.ancestors.length > DEPTH_MAX) {
      if (part.fallsBackToText) return 'string'
      throw new DataError(`Field ${part.path.split('.')[0]} has more than ${DEPTH_MAX} levels`)
    }

    const shape = this.#findShape(part)
    if (shape === 'list' || shape === 'map') return this.#newCollection(part, shape)
    if (rule?.kind === 'type') return rule.type
    if (shape === 'struct') return this.#newStruct(part)
    return shape === 'primitive' ? this.#newPrimitive(part) : shape
  }

  #findShape(part: Part): 'list' | 'map' | 'struct' | 'primitive' | 'string' | 'boolean' {
    const { schema, samples, path } = part
    if (schema !== null) {
      const isRecursive = schema.fields !== undefined && part.ancestors.includes(schema.fields)
      if (isRecursive) return 'string'
      const type = sourceType(schema)
      if (type === 'list' || type === 'map') return type
      if (type === 'empty') return 'boolean'
      const isNumber = type === 'decimal' && this.#options.hasLogicalTypes && this.#rule(part)?.kind !== 'struct'
      return schema.type === 'STRUCT' && !isNumber ? 'struct' : 'primitive'
    }

    const first = samples[0]?.value
    const isMixed = samples.some(({ value }) => jsonType(value) !== jsonType(first))
    if (isMixed && this.#mayBeText(part) && this.#rule(part) === undefined && !this.#isTime(part)) {
      this.notes.push(`The field ${path} has values of several types, so its column is text`)
      return 'string'
    }
    if (Array.isArray(first)) return 'list'
    return isObject(first) || first instanceof Map ? 'struct' : 'primitive'
  }

  #newCollection(part: Part, kind: 'list' | 'map'): Type | undefined {
    const items = itemPart(part, kind)
    const type = this.#newType(items) ?? (part.fallsBackToText ? 'string' : undefined)
    if (type === undefined) return undefined
    const required = this.#isRequired(items.schema)
    if (kind === 'list') return { type: 'list', 'element-id': NEW, element: type, 'element-required': required }

    const keys = part.samples.flatMap(({ value }) => entriesOf(value).map(([key]) => key))
    const schema = part.schema?.keys ?? null
    const samples = keys.map((value) => ({ schema, value }))
    const key = this.#newType({ ...items, path: `${part.path} (keys)`, schema, samples })
    return key && { ...TEXT_MAP, key, value: type, 'value-required': required }
  }

  #newStruct(part: Part): Type | undefined {
    const isUntyped = !part.schema?.fields?.length
    if (isUntyped && part.fallsBackToText && this.#hasTooManyNames(part, memberParts(part).length)) {
      this.notes.push(
        `The field ${part.path} has too many distinct keys for a struct, so it is stored as a JSON string`
      )
      return 'string'
    }
    // Iceberg has no struct without fields, and `{}` differs from null.
    return this.#struct(undefined, part) ?? (part.fallsBackToText ? TEXT_MAP : undefined)
  }

  #newPrimitive(part: Part): Type | undefined {
    const { schema, samples } = part
    const mayBeTime = schema === null || ['string', 'int', 'long'].includes(sourceType(schema))
    if (this.#isTime(part) && mayBeTime) return samples.length > 0 && holdsAll('date', samples) ? 'date' : 'timestamptz'

    const candidates = candidateTypes(part, this.#options)
    if (candidates[0] === 'string' && schema === null && jsonType(samples[0].value) === 'number')
      this.notes.push(`The field ${part.path} has numbers that no decimal can hold, so it is a string`)
    if (candidates.length === 0 || !this.#mayBeText(part)) return candidates[0]
    const found = [...candidates, 'string' as const].find((type) => holdsAll(type, samples)) ?? candidates[0]
    if (found !== candidates[0] && (found === 'string' || isTemporal(candidates[0])))
      this.notes.push(
        `The field ${part.path} has values that the type ${candidates[0]} cannot hold, so it is a ${found}`
      )
    return found
  }

  #isTime({ path }: Part): boolean {
    return this.#options.timePaths?.includes(path) === true
  }

  /** A key without a schema has the type of its first value, because `1` and `"1"` would become one key. */
  #mayBeText({ fallsBackToText, schema, path }: Part): boolean {
    if (schema !== null && this.#options.isNumbered) return true
    return fallsBackToText && (schema !== null || !this.#options.keyPaths?.includes(path))
  }

  #isRequired(schema: Schema | null): boolean {
    return !this.#options.forceOptional && schema !== null && !schema.optional
  }

  #staysRequired(column: NestedField, schema: Schema | null): boolean {
    return column.required && (!schema?.optional || !this.#options.evolves || this.#isIdentifier(column))
  }

  #isIdentifier(column: NestedField): boolean {
    return hasAnyId(column, this.#table?.['identifier-field-ids'] ?? [])
  }
}

const isOverflow = (column: NestedField): boolean => column.origin?.role === 'overflow'

/** Lists and maps are judged by their items. */
const isCollection = (schema: Schema | null, type: Type): boolean =>
  typeof type !== 'string' &&
  ((schema?.type === 'ARRAY' && type.type === 'list') || (schema?.type === 'MAP' && type.type === 'map'))

/**
 * Whether the field determines the type of its column. Until then it has a placeholder, for values such as `[]` and `{}`.
 */
function hasContent({ schema, samples }: Part): boolean {
  const leaf = leafSchema(schema)
  const isDeclared = leaf !== null && !(leaf.isOpen && leaf.fields?.length === 0)
  return isDeclared ? sourceType(leaf) !== 'empty' : samples.some(({ value }) => !isBlank(value))
}
