// Maps each column to a record field. In Odradek's format every row field is optional, because the WAL does not record
// NOT NULL constraints. Debezium's format reads those constraints and the defaults from the catalog.

import type { ConnectValue, Schema } from '@odradek/connect'
import type { CatalogTable, CatalogType } from '../catalog.ts'
import { listExactPatterns } from '../name-patterns.ts'
import type { Column, Relation } from '../pgoutput.ts'
import type { Source } from '../session.ts'
import type { SourceSettings } from '../source-settings.ts'
import { emptyValue, parseDefault } from './column-defaults.ts'
import { type FittedMask, NULL_MASK } from './column-masks.ts'
import { debeziumArrayMapping, debeziumMapping } from './debezium-types.ts'
import { arrayMapping, builtInMapping, ENUM, type Mapping, TEXT } from './source-types.ts'

export interface ColumnField {
  readonly name: string
  readonly mapping: Mapping
  /** The schemas in keys and in rows. */
  readonly keySchema: Schema
  readonly schema: Schema
  /** The value that replaces a null. It is not null if the field is required. */
  readonly absent: ConnectValue
  readonly mask: FittedMask | undefined
}

interface Catalog {
  readonly table: CatalogTable | undefined
  readonly types: readonly CatalogType[]
}

/** Undefined for a column whose type Debezium's format omits. */
export function columnField(
  { settings, warn }: Pick<Source, 'settings' | 'warn'>,
  relation: Relation,
  column: Column,
  { table, types }: Catalog,
  aliases: readonly string[]
): ColumnField | undefined {
  const fullName = `${relation.schema}.${relation.name}.${column.name}`
  const base = baseType(column, types)
  const toMapping = settings.format === 'debezium' ? debeziumColumn : ownColumn
  const mapping = toMapping(column, types, settings)
  if (mapping === undefined) {
    if (settings.hasColumn(fullName))
      warn(
        `the column ${fullName} is excluded for its type ${base?.name}: see include.unknown.datatypes and array.handling.mode`
      )
    return undefined
  }
  const known =
    settings.format === 'debezium'
      ? table?.columns.find(({ name, typeId }) => name === column.name && typeId === column.typeId)
      : undefined
  const expression = known?.default
  const byDefault =
    expression && base?.id === column.typeId
      ? parseDefault(expression, { ...base, isEnum: base.kind === 'e' }, mapping)
      : undefined
  const schema = { ...mapping.schema, optional: known?.isRequired !== true, default: byDefault }
  const names = [fullName, ...aliases]
  const wanted = settings.masks.find(({ patterns }) => patterns.some(({ matches }) => names.some(matches)))
  const hasLength = base !== undefined && ['varchar', 'bpchar'].includes(base.name) && base.modifier >= 0
  const mask = wanted?.fit(schema, hasLength ? base.modifier - 4 : Number.POSITIVE_INFINITY)
  if (wanted !== undefined && mask === undefined && names.every(settings.hasColumn)) {
    const message = `${wanted.patterns[0].setting} has no effect on the column ${fullName}, which is not a string`
    // A wildcard is meant for the strings among its columns.
    if (wanted.patterns.flatMap(listExactPatterns).some(({ matches }) => names.some(matches)))
      throw new Error(`${message}. Mask or exclude the column, or remove it from that setting to publish it`)
    warn(message)
  }

  // The default is the value of every row that has not been given another one.
  const rowDefault = mask === undefined || byDefault === undefined ? byDefault : (mask.apply(byDefault) ?? undefined)
  const rowSchema = { ...schema, optional: schema.optional || mask === NULL_MASK, default: rowDefault }
  const parameters = { ...schema.parameters, ...mask?.parameters }
  return {
    name: settings.fieldName(column.name),
    mapping,
    keySchema: settings.format === 'debezium' ? schema : { ...schema, optional: false },
    schema: Object.keys(parameters).length === 0 ? rowSchema : { ...rowSchema, parameters },
    absent: schema.optional ? null : (byDefault ?? emptyValue(mapping)),
    mask
  }
}

type Typed = Omit<Column, 'name'>

/** The type below all domains, with the modifier that applies. Undefined for a type that was dropped. */
function baseType({ typeId, modifier }: Typed, types: readonly CatalogType[]): CatalogType | undefined {
  const type = types.find(({ id }) => id === typeId)
  return type?.kind === 'd'
    ? baseType({ typeId: type.innerId, modifier: type.modifier }, types)
    : type && { ...type, modifier }
}

function ownColumn(column: Typed, types: readonly CatalogType[], settings: SourceSettings): Mapping {
  const type = baseType(column, types)
  if (type === undefined || (type.isArray && settings.modes.array === 'string')) return TEXT
  if (type.kind === 'e') return ENUM
  const { innerId, modifier, delimiter } = type
  if (type.isArray) return arrayMapping(ownColumn({ typeId: innerId, modifier }, types, settings), delimiter)
  return type.isBuiltIn ? builtInMapping(type.name, modifier, settings.modes) : TEXT
}

function debeziumColumn(column: Typed, types: readonly CatalogType[], { modes }: SourceSettings): Mapping | undefined {
  const type = baseType(column, types)
  if (type === undefined || (type.isArray && modes.array === 'string')) return TEXT
  // Each table is a type too, and may have the name of a built-in one.
  const plain = (found: CatalogType): CatalogType => (found.kind === 'c' ? { ...found, name: '' } : found)
  if (!type.isArray) return debeziumMapping(plain(type), modes)
  const element = baseType({ typeId: type.innerId, modifier: type.modifier }, types)
  return element && debeziumArrayMapping(plain(element), modes)
}
