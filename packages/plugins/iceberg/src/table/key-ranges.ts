// The ranges that the statistics of a file give for its key columns. An equality delete can only hit a file whose
// ranges it meets.

import { compare } from '@odradek/connectors/shared'
import { fromBound } from '../data/primitives.ts'
import { type Column, columnValue, findColumn } from '../data/schema.ts'
import type { Primitive, Row } from '../data/types.ts'
import type { ByColumn, TableFile } from './manifests.ts'
import { currentSchema } from './metadata.ts'
import type { Table } from './table.ts'

/** An end that is undefined is open. */
interface Range {
  readonly least?: Primitive | undefined
  readonly greatest?: Primitive | undefined
}

/** One range for each column of the key. */
export type KeyRange = readonly Range[]

function lookUp<T>(statistics: ByColumn<T> | undefined, id: number): T | undefined {
  const pairs = (statistics ?? []).map((entry) => ('key' in entry ? ([entry.key, entry.value] as const) : entry))
  return pairs.find(([key]) => key === id)?.[1]
}

export function fileRange(table: Table, file: TableFile, keyIds: readonly number[]): KeyRange {
  return keyIds.map((id) => {
    const type = findColumn(currentSchema(table.metadata), id)?.field.type
    // Bounds leave out nulls and NaN, and Java orders UUIDs as signed numbers.
    const isOrdered = type !== 'float' && type !== 'double' && (type !== 'uuid' || table.isOwn(file.file_path))
    if (typeof type !== 'string' || !isOrdered || lookUp(file.null_value_counts, id) !== 0) return {}

    const [least, greatest] = [file.lower_bounds, file.upper_bounds].map((bounds) => {
      const bytes = lookUp(bounds, id)
      return bytes && fromBound(type, bytes)
    })
    return { least, greatest }
  })
}

export function rowRange(row: Row, keyColumns: readonly Column[]): KeyRange {
  return keyColumns.map((column) => {
    const value = columnValue(row, column) ?? undefined
    const end = typeof value === 'string' ? Buffer.from(value) : value
    return { least: end, greatest: end }
  })
}

export function overlaps(a: KeyRange, b: KeyRange): boolean {
  const isBelow = ({ greatest }: Range, { least }: Range): boolean =>
    greatest !== undefined && least !== undefined && compare(greatest, least) < 0
  return a.every((range, i) => !isBelow(range, b[i]) && !isBelow(b[i], range))
}
