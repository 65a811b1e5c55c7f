// Lookups in a table schema.

import { ConfigError } from '@odradek/connect'
import { decimalWidth } from '@odradek/connectors/shared'
import type { NestedField, Primitive, Row, StructType, Type, Value } from './types.ts'

export interface Column {
  readonly field: NestedField
  /** The positions that lead from a row to the value, through nested structs. */
  readonly positions: readonly number[]
}

export const isStruct = (type: Type | undefined): type is StructType =>
  typeof type === 'object' && type.type === 'struct'

/** The fields of a struct, the element of a list, or the key and the value of a map. */
export function children(type: Type): readonly NestedField[] {
  if (typeof type === 'string') return []
  if (type.type === 'struct') return type.fields
  if (type.type === 'list')
    return [{ id: type['element-id'], name: 'element', required: type['element-required'], type: type.element }]
  return [
    { id: type['key-id'], name: 'key', required: true, type: type.key },
    { id: type['value-id'], name: 'value', required: type['value-required'], type: type.value }
  ]
}

/** Finds a field outside lists and maps by its id, or by its names joined with dots. */
export function findColumn(struct: StructType, wanted: string | number, prefix = ''): Column | undefined {
  for (const [position, field] of struct.fields.entries()) {
    if (field.id === wanted || prefix + field.name === wanted) return { field, positions: [position] }
    const inner = isStruct(field.type) && findColumn(field.type, wanted, `${prefix}${field.name}.`)
    if (inner) return { field: inner.field, positions: [position, ...inner.positions] }
  }
  return undefined
}

export function requireColumn(struct: StructType, wanted: string | number): Column {
  const column = findColumn(struct, wanted)
  if (typeof column?.field.type === 'string') return column
  throw new ConfigError(`The table has no column ${wanted} of a primitive type`)
}

export function columnValue(row: Row, { positions }: Column): Primitive | null {
  let value: Value = row
  for (const position of positions) value = value === null ? null : (value as Row)[position]
  return value as Primitive | null
}

/** Whether the field has one of the ids, or contains such a field. */
export function hasAnyId(field: NestedField, ids: readonly number[]): boolean {
  return ids.includes(field.id) || children(field.type).some((child) => hasAnyId(child, ids))
}

export function highestFieldId(type: Type): number {
  return children(type).reduce((highest, field) => Math.max(highest, field.id, highestFieldId(field.type)), 0)
}

export function decimalDigits(type: Type): { precision: number; scale: number } | undefined {
  const match = typeof type === 'string' && /^decimal\(\s*(\d+)\s*,\s*(\d+)\s*\)$/.exec(type)
  return match ? { precision: Number(match[1]), scale: Number(match[2]) } : undefined
}

/** The bytes of a fixed, a uuid or a decimal. */
export function fixedLength(type: Type): number | undefined {
  if (type === 'uuid') return 16
  const digits = decimalDigits(type)
  if (digits) return decimalWidth(digits.precision)
  return typeof type === 'string' && type.startsWith('fixed[') ? Number(type.slice('fixed['.length, -1)) : undefined
}

export const unknownTypeError = (type: string): Error =>
  new ConfigError(`The table has a column of the type ${type}, which is not part of Iceberg's format 2`)

/** Such as `decimal(10, 2)` or `list<struct>`. */
export function typeText(type: Type): string {
  if (typeof type === 'string') return type.replace(/,\s*/, ', ')
  if (type.type === 'struct') return 'struct'
  return `${type.type}<${children(type)
    .map((child) => typeText(child.type))
    .join(', ')}>`
}

/** The struct with each field changed, also in nested structs, from the innermost ones outwards. */
export function mapFields<T extends StructType>(struct: T, change: (field: NestedField) => NestedField): T {
  const visit = (type: Type): Type => {
    if (typeof type === 'string') return type
    if (type.type === 'list') return { ...type, element: visit(type.element) }
    if (type.type === 'map') return { ...type, key: visit(type.key), value: visit(type.value) }
    return mapFields(type, change)
  }
  return { ...struct, fields: struct.fields.map((field) => change({ ...field, type: visit(field.type) })) }
}
