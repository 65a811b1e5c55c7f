// Chooses the columns of the keys of a table's records.

import type { TableKeys } from '../catalog.ts'
import type { Relation } from '../pgoutput.ts'
import type { SourceSettings } from '../source-settings.ts'

/**
 * The indexes of the columns, in the order of the key. `known` is the table in the catalog, which may be newer than
 * `relation`.
 */
export function recordKey(
  relation: Relation,
  known: (Relation & TableKeys) | undefined,
  settings: SourceSettings
): number[] {
  const names = relation.columns.map(({ name }) => name)
  const indexes = [...names.keys()]
  const custom = settings.customKeys.flatMap(({ matches }) =>
    indexes.filter((i) => matches(`${relation.schema}.${relation.name}.${names[i]}`))
  )
  if (custom.length > 0) return [...new Set(custom)]
  const inTableOrder = indexes.filter((i) => relation.key.includes(names[i]))
  if (known === undefined) return inTableOrder

  const unique = renamedKey(relation, { ...known, key: known.uniqueKey })
  if (settings.format === 'odradek') {
    // PostgreSQL takes no deferrable key as the replica identity.
    const hasOnlyDeferrableKey = inTableOrder.length === 0 && known.hasDeferrablePrimaryKey
    return hasOnlyDeferrableKey ? indexes.filter((i) => unique.includes(names[i])) : inTableOrder
  }

  // The WAL has the primary key columns at the time of the change, but not their order.
  const isOutdated =
    relation.isKeyPrimary &&
    (unique.length !== relation.key.length || unique.some((name) => !relation.key.includes(name)))
  return unique.length === 0 || isOutdated ? inTableOrder : unique.map((name) => names.indexOf(name))
}

/**
 * The key of another version of the table, under the column names of `relation`. A column counts as renamed if its
 * position and type are the same and its old name is gone.
 */
export function renamedKey(relation: Relation, other: Relation | undefined): readonly string[] {
  if (other === undefined) return []
  const keyIndexesIn = ({ columns }: Relation, name: string): number =>
    columns.findIndex((column) => column.name === name)
  const names = other.key.map((name) => {
    if (keyIndexesIn(relation, name) >= 0) return name
    const place = keyIndexesIn(other, name)
    const column = relation.columns[place]
    return column !== undefined && column.typeId === other.columns[place].typeId && keyIndexesIn(other, column.name) < 0
      ? column.name
      : undefined
  })
  return names.every((name) => name !== undefined) ? names : []
}
