// Binds exclusions and masks to a table's id and a column's number. A column keeps every name under which it was
// restricted, and the settings are applied to all of them. Only a change of the settings lifts a restriction.
// A column that several tables share through partitioning or inheritance also gets the names that hide it in those.

import type { NamePattern } from '../name-patterns.ts'
import type { Position } from '../position.ts'
import type { SourceSettings } from '../source-settings.ts'
import type { ColumnShape } from './shape.ts'
import { EMPTY_REGISTRY, qualifiedName } from './state.ts'

export interface NumberedTable {
  readonly id: number
  readonly schema: string
  readonly name: string
  /** As in `TableFacts`. */
  readonly relatives?: readonly string[] | undefined
  readonly columns: readonly { readonly name: string; readonly number?: number | undefined }[]
}

/** The exclusions, masks and truncations of columns. */
export const listHidingPatterns = ({ patterns, masks }: SourceSettings): NamePattern[] => [
  ...patterns.excludedColumns,
  ...masks.flatMap((mask) => mask.patterns)
]

const isMasked = ({ masks }: SourceSettings, name: string): boolean =>
  masks.some(({ patterns }) => patterns.some(({ matches }) => matches(name)))

export const isRestricted = (settings: SourceSettings, name: string): boolean =>
  !settings.hasColumn(name) || isMasked(settings, name)

/** What the offset may store about the default of a column with these names. */
export function toInitial(
  settings: SourceSettings,
  names: readonly string[],
  initial: string | undefined
): Pick<ColumnShape, 'initial' | 'hasMaskedInitial'> {
  if (initial === undefined || !names.every(settings.hasColumn)) return { initial: undefined }
  return names.some((name) => isMasked(settings, name)) ? { initial: undefined, hasMaskedInitial: true } : { initial }
}

export const restrictedNames = ({ registry }: Position, tableId: number, number?: number): readonly string[] =>
  registry?.restricted[`${tableId}.${number}`] ?? []

export const listRestrictedNames = ({ registry }: Position): string[] =>
  Object.values(registry?.restricted ?? {}).flatMap((names) => names ?? [])

/** Returns the same position if no name is new. */
export function withRestrictions(
  settings: SourceSettings,
  position: Position,
  tables: readonly NumberedTable[]
): Position {
  const { registry = EMPTY_REGISTRY } = position
  const added: Record<string, string[]> = {}
  const patterns = listHidingPatterns(settings)
  for (const table of tables) {
    for (const column of table.columns) {
      const name = `${qualifiedName(table)}.${column.name}`
      const known = restrictedNames(position, table.id, column.number)
      const names = !known.includes(name) && isRestricted(settings, name) ? [...known, name] : [...known]
      const shared = table.relatives?.map((relative) => `${relative}.${column.name}`) ?? []
      for (const { matches } of patterns) {
        const other = names.some(matches) ? undefined : shared.find(matches)
        if (other !== undefined) names.push(other)
      }
      if (column.number !== undefined && names.length > known.length) added[`${table.id}.${column.number}`] = names
    }
  }
  if (Object.keys(added).length === 0) return position

  return { ...position, registry: { ...registry, restricted: { ...registry.restricted, ...added } } }
}
