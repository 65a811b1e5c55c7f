// Paginates long lists.
import { Refusal } from './refusal.ts'

export interface Paging {
  /** The number of items on all pages. */
  readonly total: number
  readonly page: number
  readonly pages: number
}

const PAGE_SIZE = 50

/** A page number beyond the end returns the last page. */
export function paginate<T>(all: readonly T[], wanted: number): Paging & { readonly items: readonly T[] } {
  const pages = Math.max(1, Math.ceil(all.length / PAGE_SIZE))
  const page = Math.min(wanted, pages)
  return { items: all.slice((page - 1) * PAGE_SIZE, page * PAGE_SIZE), total: all.length, page, pages }
}

/** Sorts by the column that `sort` specifies. A leading minus sorts in descending order. Unknown values come last. */
export function sorted<T>(
  rows: readonly T[],
  sort: string,
  columns: Readonly<Record<string, (row: T) => number | string | undefined>>
): T[] {
  const name = sort.replace(/^-/, '')
  if (!Object.hasOwn(columns, name))
    throw new Refusal('USAGE', `sort must be one of ${Object.keys(columns).join(', ')}, not ${sort}`)
  const direction = sort.startsWith('-') ? -1 : 1
  return rows.toSorted((one, other) => {
    const [a, b] = [columns[name](one), columns[name](other)]
    if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined)
    return direction * (Number(a > b) - Number(a < b))
  })
}
