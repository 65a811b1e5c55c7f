// Finds the keys whose row a transaction has hidden from keyed consumers. Under a deferrable constraint two rows can
// share a key for a while, as in SET id = id + 1. When one of them leaves, its delete removes the other one downstream
// too.
//
// The log does not tell whether a row has stayed. So each key that a row has left after one has arrived is read again
// at the commit.
//
// The same holds for changes from before their key. With REPLICA IDENTITY FULL the log names no key, so a source that
// is behind gives them the key of today, which rows may have shared then.

import type { CatalogTable } from './catalog.ts'
import { renamedKey } from './columns/record-key.ts'
import type { Text } from './database.ts'
import type { Envelopes } from './envelopes.ts'
import type { RowChange, Tuple } from './pgoutput.ts'

const ARRIVALS_MAX = 100_000
/** So many keys are read with one statement, if need be before the commit. */
const DOUBTS_MAX = 1000

export interface DoubtedKey {
  /** The indexes of its columns. */
  readonly columns: readonly number[]
  readonly values: readonly Text[]
}

/**
 * The indexes of the columns of the records' key if it is deferrable, and `withOthers` of each other such constraint.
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

/** Whether the records' key may be younger than the changes that the stream still has to deliver. */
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
  readonly #doubts = new Map<string, DoubtedKey>()
  readonly #youngKey: readonly number[] | undefined

  /** Rows may have shared `youngKey` since before the transaction. */
  constructor(keys: readonly (readonly number[])[], youngKey?: readonly number[]) {
    this.#keys = youngKey === undefined ? keys : [youngKey, ...keys.filter((key) => String(key) !== String(youngKey))]
    this.#youngKey = youngKey
  }

  get isFull(): boolean {
    return this.#doubts.size >= DOUBTS_MAX
  }

  takeDoubts(): DoubtedKey[] {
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
