// Binds exclusions and masks to a table's id and a column's number. A column keeps every name under which it was
// restricted, and the settings are applied to all of them. Only a change of the settings lifts a restriction.

import type { Position } from '../position.ts'
import type { SourceSettings } from '../source-settings.ts'
import { EMPTY_REGISTRY, qualifiedName } from './state.ts'

interface NumberedTable {
  readonly id: number
  readonly schema: string
  readonly name: string
  readonly columns: readonly { readonly name: string; readonly number?: number | undefined }[]
}

const isMasked = ({ masks }: SourceSettings, name: string): boolean =>
  masks.some(({ patterns }) => patterns.some(({ matches }) => matches(name)))

export const isRestricted = (settings: SourceSettings, name: string): boolean =>
  !settings.hasColumn(name) || isMasked(settings, name)

export const restrictedNames = ({ registry }: Position, tableId: number, number?: number): readonly string[] =>
  registry?.restricted[`${tableId}.${number}`] ?? []

/** Returns the same position if no name is new. */
export function withRestrictions(
  settings: SourceSettings,
  position: Position,
  tables: readonly NumberedTable[]
): Position {
  const { registry = EMPTY_REGISTRY } = position
  const added: Record<string, string[]> = {}
  for (const table of tables) {
    for (const column of table.columns) {
      const name = `${qualifiedName(table)}.${column.name}`
      const known = restrictedNames(position, table.id, column.number)
      if (column.number !== undefined && !known.includes(name) && isRestricted(settings, name))
        added[`${table.id}.${column.number}`] = [...known, name]
    }
  }
  if (Object.keys(added).length === 0) return position

  return { ...position, registry: { ...registry, restricted: { ...registry.restricted, ...added } } }
}
