// Binds the column numbers of a source table to field names and settings. An Iceberg table stores the newest shape
// that it has seen, in the same commit as its schema, so its columns always have the field names of that shape.

import type { Settings, Shape, ShapeColumn } from '@odradek/connect'
import type { SourceField } from '../identify.ts'
import { NO_RULE } from '../rules.ts'

export interface BoundColumn extends ShapeColumn {
  /** The former names by which settings refer to the column, latest first. */
  readonly settingNames?: readonly string[]
}

export interface SourceTable extends Shape {
  readonly topic: string
  readonly topicId?: string | undefined
  readonly generation: number
  /** The fields of the record keys. */
  readonly key: readonly string[]
  readonly columns: readonly BoundColumn[]
}

const isWithin = (path: string, name: string): boolean => path === name || path.startsWith(`${name}.`)
const allNames = ({ name, settingNames = [] }: BoundColumn): string[] => [name, ...settingNames]

/** Column numbers are comparable only within one source table. */
export const isSameTable = (a: SourceTable | undefined, b: SourceTable): boolean =>
  a !== undefined && a.tableId === b.tableId

/** A topic that was restored from a backup has a new id, and can continue with an older generation. */
export const isNewer = (seen: SourceTable, bound: SourceTable): boolean =>
  seen.generation === bound.generation
    ? seen.version > bound.version
    : seen.generation > bound.generation || seen.topicId !== bound.topicId

/** Whether a setting with this path follows a column number. */
export const isBoundPath = (table: SourceTable | undefined, path: string): boolean =>
  table?.columns.some((column) => allNames(column).some((name) => isWithin(path, name))) === true

/** The bindings after a row with the shape `seen`. Returns `bound` itself if they do not change. */
export function bindShape(
  bound: SourceTable | undefined,
  seen: SourceTable,
  { fields, settingPaths }: { fields: readonly SourceField[]; settingPaths: readonly string[] }
): SourceTable {
  const hasSetting = (name: string) => settingPaths.some((path) => isWithin(path, name))
  if (bound !== undefined && !isNewer(seen, bound)) return learnFormerNames(bound, seen, hasSetting)

  const known = new Map(isSameTable(bound, seen) ? bound?.columns.map((column) => [column.number, column]) : [])
  const delivered = new Set(fields.map(({ number }) => number))
  const columns = seen.columns.flatMap((column): BoundColumn[] => {
    const before = known.get(column.number)
    // A transform has removed or renamed the field, so the header says nothing about its Iceberg column.
    if (!delivered.has(column.number)) {
      const isNameReused = seen.columns.some(({ name, number }) => name === before?.name && delivered.has(number))
      return before === undefined || isNameReused ? [] : [before]
    }

    const settingNames = (before ? allNames(before) : []).filter((name) => name !== column.name && hasSetting(name))
    const initial = column.initial ?? (bound?.generation === seen.generation ? before?.initial : undefined)
    return [{ ...column, ...(initial && { initial }), ...(settingNames.length > 0 && { settingNames }) }]
  })
  return { ...seen, columns }
}

/** A slower partition can reveal which column a setting means, if the table has never seen that name. */
function learnFormerNames(bound: SourceTable, older: SourceTable, hasSetting: (name: string) => boolean): SourceTable {
  const unbound = older.columns.filter(({ name }) => hasSetting(name) && !isBoundPath(bound, name))
  const columns = bound.columns.map((column) => {
    const former = isSameTable(bound, older) && unbound.find(({ number }) => number === column.number)
    return former ? { ...column, settingNames: [...(column.settingNames ?? []), former.name] } : column
  })
  return columns.every((column, at) => column === bound.columns[at]) ? bound : { ...bound, columns }
}

/**
 * Adds the rules of renamed columns under their current names. A rule for the current name takes precedence, but only
 * `auto` lifts an exclusion.
 */
export function followRules(rules: Settings, table: SourceTable | undefined): Settings {
  const followed = new Map(Object.entries(rules))
  for (const { name, settingNames = [] } of table?.columns ?? []) {
    for (const former of settingNames) {
      for (const [path, text] of Object.entries(rules).filter(([each]) => isWithin(each, former))) {
        const current = name + path.slice(former.length)
        const own = followed.get(current)
        if (own === undefined || (text === 'omit' && own !== NO_RULE)) followed.set(current, text)
      }
    }
  }
  return Object.fromEntries(followed)
}

/** The current name of the column that a key setting refers to. */
export const followName = (name: string, table: SourceTable | undefined): string =>
  table?.columns.find(({ settingNames }) => settingNames?.includes(name))?.name ?? name
