// The history of a field's names and Protobuf numbers, by schema version. A name or number may be reassigned while
// producers of older versions are still writing.

import type { Field, Schema } from '@odradek/connect'
import type { NestedField, NumberSpan, Origin } from '../../data/types.ts'
import { fieldNames } from '../bindings.ts'
import { NO_VERSION } from '../identify.ts'

// ---- Protobuf's numbers

export const isNumberOf = (struct: Schema, number: string): boolean => number.startsWith(`${struct.name}#`)

/** Whether a number means the same field in this version. It does not if a version in between has lacked it. */
export function isWithinSpan({ newest, gaps = [] }: NumberSpan, version: number): boolean {
  if (version === NO_VERSION || newest === NO_VERSION) return gaps.length === 0
  return !gaps.some((gap) => Math.min(newest, version) <= gap && gap <= Math.max(newest, version))
}

/** The span after a version that has the number, or the given span if that changes nothing. */
export function extendSpan(span: NumberSpan | undefined, version: number): NumberSpan {
  return span !== undefined && version <= span.newest ? span : { ...span, newest: version }
}

/** The span after a version without the number. Only the nearest such version on each side is kept. */
export function endSpan(span: NumberSpan, version: number): NumberSpan {
  const all = [...(span.gaps ?? []), version]
  const nearest = [
    Math.max(...all.filter((gap) => gap <= span.newest)),
    Math.min(...all.filter((gap) => gap > span.newest))
  ]
  const gaps = nearest.filter(Number.isFinite)
  return String(gaps) === String(span.gaps) ? span : { ...span, gaps }
}

/** Notes which of its numbers in this message the column's field has. `number` is undefined if the field is absent. */
export function withNumber(
  origin: Origin | undefined,
  { struct, number, version }: { struct: Schema; number: string | undefined; version: number }
): Origin | undefined {
  const before = origin?.numbers ?? {}
  const numbers = { ...before }
  for (const [other, span] of Object.entries(before)) {
    if (other !== number && isNumberOf(struct, other)) numbers[other] = endSpan(span, version)
  }
  if (number !== undefined) numbers[number] = extendSpan(before[number], version)

  const isUnchanged = Object.keys(numbers).every((each) => numbers[each] === before[each])
  return isUnchanged ? origin : { ...origin, numbers }
}

// ---- Avro's aliases

/** The first known version in which the column's field has this name only as an alias. */
export function renamedIn({ origin }: NestedField, name: string): number | undefined {
  return origin?.renamedIn && Object.hasOwn(origin.renamedIn, name) ? origin.renamedIn[name] : undefined
}

/** When the column's field has given up the name, as seen from a version. Undefined unless an alias declares it. */
export function findRename(
  column: NestedField,
  name: string,
  version: number
): 'earlier' | 'later' | 'unordered' | undefined {
  const renameVersion = renamedIn(column, name)
  if (renameVersion === undefined) return undefined
  if (version === NO_VERSION || renameVersion === NO_VERSION || version === renameVersion) return 'unordered'
  return renameVersion < version ? 'earlier' : 'later'
}

/** Takes the aliases as former names, so that the records of older versions find the column. */
export function withAliases(column: NestedField, { aliases = [] }: Field, version: number): NestedField {
  const names = fieldNames(column)
  const isUnrecorded = (alias: string): boolean => {
    const known = renamedIn(column, alias)
    return known === undefined || (version !== NO_VERSION && (known === NO_VERSION || version < known))
  }
  const unrecorded = aliases.filter((alias) => alias !== names[0] && isUnrecorded(alias))
  if (unrecorded.length === 0) return column

  const versions = { ...column.origin?.renamedIn, ...Object.fromEntries(unrecorded.map((alias) => [alias, version])) }
  return {
    ...column,
    origin: { ...column.origin, names: [...new Set([...names, ...unrecorded])], renamedIn: versions }
  }
}

// ---- both

/** The origin of a column whose field has this name from now on. */
export function withNewName(column: NestedField, name: string): Origin {
  const names = [name, ...fieldNames(column).filter((former) => former !== name)]
  if (column.origin?.renamedIn === undefined) return { ...column.origin, names }

  const others = Object.entries(column.origin.renamedIn).filter(([former]) => former !== name)
  return { ...column.origin, names, renamedIn: Object.fromEntries(others) }
}

/** Whether a record with this field is newer than all that have given the column a name. Undefined if unknown. */
export function isNewestName(
  column: NestedField,
  { name, number, version }: { name: string; number: string | undefined; version: number }
): boolean | undefined {
  const newest = number === undefined ? undefined : column.origin?.numbers?.[number]?.newest
  const isOrdered = newest !== undefined && newest !== NO_VERSION && version !== NO_VERSION && version !== newest
  if (isOrdered) return version > newest
  return findRename(column, name, version) === 'earlier' ? true : undefined
}
