// Reduces a delivery to the last change of each key, so that deletes and repeated keys do not split its statements.
// This reorders rows, so it applies only where nothing in the database can observe the order.

import type { FittedRow } from './sink-tables.ts'

interface Pending {
  readonly key: readonly string[]
  readonly deletes: Map<string, FittedRow>
  readonly upserts: Map<string, FittedRow>
}

export const isSameList = <T>(a: readonly T[] = [], b: readonly T[] = []): boolean =>
  a.length === b.length && a.every((name, i) => name === b[i])

/** A delete before an upsert of its key is kept, because it resets the columns that the upsert does not write. */
export function reduceRows(rows: readonly FittedRow[]): FittedRow[] {
  const reduced: FittedRow[] = []
  const tables = new Map<string, Pending>()
  const flush = (): void => {
    for (const { deletes, upserts } of tables.values()) {
      for (const row of [...deletes.values(), ...upserts.values()]) reduced.push(row)
    }
    tables.clear()
  }

  for (const row of rows) {
    const { action, table, key, values } = row
    if (!row.canReorder || (action !== 'upsert' && action !== 'delete')) {
      flush()
      reduced.push(row)
      continue
    }

    const id = values.slice(0, key.length).join('\0')
    const earlier = tables.get(table)?.upserts.get(id) ?? row
    const supersedes =
      action === 'delete' || (isSameList(earlier.others, row.others) && isSameList(earlier.cleared, row.cleared))
    if (!supersedes || !isSameList(tables.get(table)?.key ?? key, key)) flush()

    const pending = tables.get(table) ?? { key, deletes: new Map(), upserts: new Map() }
    tables.set(table, pending)
    if (action === 'upsert') pending.upserts.set(id, row)
    else {
      pending.upserts.delete(id)
      pending.deletes.set(id, row)
    }
  }
  flush()
  return reduced
}
