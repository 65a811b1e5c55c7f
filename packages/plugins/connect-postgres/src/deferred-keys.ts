// Finds the keys whose row an upsert consumer would wrongly delete. Under a deferrable constraint, two rows can share a
// key within a transaction, as in SET id = id + 1. When one row moves away from the key, its delete also removes the
// other row downstream.
//
// The WAL does not show whether a row still has the key. Each key that one row entered and one row then left is
// therefore reread at the commit.
//
// The same applies to changes that predate their key. With REPLICA IDENTITY FULL the WAL has no key, so a lagging
// source uses the current key, which rows may have shared at the time.

import type { CatalogTable } from './catalog.ts'
import { renamedKey } from './columns/record-key.ts'
import type { Text } from './database.ts'
import type { Envelopes } from './envelopes.ts'
import type { RowChange, Tuple } from './pgoutput.ts'

const ARRIVALS_MAX = 100_000
/** The most keys to reread in one statement. At this count they are read before the commit. */
const DOUBTS_MAX = 1000

export interface KeyToReread {
  /** The indexes of its columns. */
  readonly columns: readonly number[]
  readonly values: readonly Text[]
}

/**
 * The column indexes of the record key if it is deferrable and, if `withOthers` is set, of every other deferrable key.
 */
export function deferrableKeys(envelopes: Envelopes, table: CatalogTable | undefined, withOthers: boolean): number[][] {
  const { relation, keyColumns } = envelopes
  const names = relation.columns.map(({ name }) => name)
  const constraints = (table?.deferrableKeys ?? [])
    .map((key) => renamedKey(relation, table && { ...table, key }).map((name) => names.indexOf(name)))
    .filter((columns) => columns.length > 0)

  const isKeyDeferrable = constraints.some((columns) => columns.every((i) => keyColumns.includes(i)))
  const others = constraints.filter((columns) => withOthers && String(columns) !== String(keyColumns))
  return isKeyDeferrable ? [[...keyColumns], ...others] : others
}

/** Whether the record key may be newer than the changes that the stream has yet to deliver. */
export function hasYoungKey({ relation, keyColumns }: Envelopes, table: CatalogTable | undefined): boolean {
  const names = keyColumns.map((i) => relation.columns[i].name)
  return (table?.youngKeys ?? [])
    .map((key) => renamedKey(relation, table && { ...table, key }))
    .some((key) => key.length > 0 && key.length === names.length && key.every((name) => names.includes(name)))
}

/** One for each table of a transaction. */
export class DeferredKeys {
  readonly #keys: readonly (readonly number[])[]
  readonly #arrivals = new Set<string>()
  readonly #doubts = new Map<string, KeyToReread>()
  readonly #youngKey: readonly number[] | undefined

  /** Rows may have shared `youngKey` since before the transaction. */
  constructor(keys: readonly (readonly number[])[], youngKey?: readonly number[]) {
    this.#keys = youngKey === undefined ? keys : [youngKey, ...keys.filter((key) => String(key) !== String(youngKey))]
    this.#youngKey = youngKey
  }

  get isFull(): boolean {
    return this.#doubts.size >= DOUBTS_MAX
  }

  takeKeysToReread(): KeyToReread[] {
    const doubts = [...this.#doubts.values()]
    this.#doubts.clear()
    return doubts
  }

  /** `after` has the large values of `before` that the update did not change. */
  see({ op, before, after }: Pick<RowChange, 'op' | 'before' | 'after'>): void {
    if (op === 'u' && before === undefined) return

    for (const columns of this.#keys) {
      const values = (row: Tuple): Text[] => columns.map((i) => row[i] ?? null)
      const [from, to] = [before, after].map((row) => row && JSON.stringify([columns, values(row)]))
      const isAlwaysShared = columns === this.#youngKey || this.#arrivals.size >= ARRIVALS_MAX
      const mayBeShared = from !== undefined && (isAlwaysShared || this.#arrivals.has(from))
      // Nulls are never equal, so they share nothing.
      if (before !== undefined && mayBeShared && !values(before).includes(null))
        this.#doubts.set(from, { columns, values: values(before) })

      // The last row that is written to a key either stays or leaves later.
      if (to !== undefined) this.#doubts.delete(to)
      if (to !== undefined && to !== from && this.#arrivals.size < ARRIVALS_MAX) this.#arrivals.add(to)
    }
  }
}
