// Carries a position over to a database cluster with another system identifier.
//
// pg_upgrade preserves a slot only if it has consumed all changes, and it keeps the OIDs and files of tables and the
// numbers of columns. It recreates the slot at a later position, and all catalog rows with new transaction ids. The publication gets
// new OIDs. Nothing shows whether pg_upgrade or a person created a slot, so the user states that with `slot.upgraded.lsn`.

import { copiedMarks, type Position } from './position.ts'
import type { TableFacts } from './tables/facts.ts'
import type { CatalogPoll } from './tables/poll.ts'
import { restrictedNames } from './tables/restrictions.ts'
import type { TableShape } from './tables/shape.ts'
import { listTables, qualifiedName } from './tables/state.ts'
import { findState, withState } from './tables/transitions.ts'

/** False if the facts rule out that pg_upgrade preserved the slot of this position. */
export function mayBeUpgraded(known: Position, slotLsn: bigint, { tables }: CatalogPoll): boolean {
  const hasStoredTables = listTables(known.registry).some(([, { isGone }]) => !isGone)
  const hasSameTable = tables.some((table) => findState(known, table)?.shape.id === table.id)
  return known.changes === 0 && slotLsn >= known.lsn && (hasSameTable || !hasStoredTables)
}

/** Replaces the stored facts that pg_upgrade changes, so that they cause no snapshot. */
export function adoptUpgrade(known: Position, poll: CatalogPoll): Position {
  const marks = new Map(poll.captured.map(({ id, mark }) => [id, mark]))
  const copied = Array.from(copiedMarks(known), (mark) => marks.get(Number.parseInt(mark, 10)) ?? mark)
  const hasSameFilters = known.scope !== undefined && known.scope.split(':')[1] === poll.scope.split(':')[1]
  let position = { ...known, tables: known.tables && copied.join(), scope: hasSameFilters ? poll.scope : known.scope }
  for (const [name, state] of listTables(known.registry)) {
    const table = poll.tables.find(({ id }) => id === state.shape.id)
    if (table !== undefined) position = withState(position, name, { ...state, shape: adoptShape(state.shape, table) })
  }
  return position
}

/** The publication's operations and the files of partitions are preserved, so the next poll still compares them. */
function adoptShape(shape: TableShape, { mark, publishing }: TableFacts): TableShape {
  return {
    ...shape,
    mark,
    publishing: publishing && { ...publishing, operations: shape.publishing?.operations ?? publishing.operations },
    partitions: shape.partitions.map(({ id, file }) => ({ id, file }))
  }
}

/**
 * A database that was restored from a dump has other OIDs and column numbers, so exclusions and masks follow the stored
 * names. If a restricted column's name is gone, any column with an unknown name may be that column.
 */
export function rebindRestrictions(known: Position, tables: readonly TableFacts[]): Position {
  const { registry } = known
  if (registry === undefined) return known

  const restricted = { ...registry.restricted }
  for (const table of tables) {
    const shape = registry.tables[qualifiedName(table)]?.shape
    if (shape === undefined) continue

    const unknown = table.columns.filter(({ name }) => !shape.columns.some((column) => column.name === name))
    for (const { number, name } of shape.columns) {
      const names = restrictedNames(known, shape.id, number)
      const namesakes = table.columns.filter((column) => column.name === name)
      for (const column of names.length === 0 ? [] : namesakes.length > 0 ? namesakes : unknown) {
        const key = `${table.id}.${column.number}`
        restricted[key] = [...new Set([...(restricted[key] ?? []), ...names])]
      }
    }
  }
  return { ...known, registry: { ...registry, restricted } }
}
