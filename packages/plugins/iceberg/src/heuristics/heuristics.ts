// The only entry to the sink's guesses about a source. Debezium, release 0.5 and event topics do not describe their
// columns, so the sink infers changes from field names. Records with the columns header need no guess.

import type { SinkRecord } from '@odradek/connect'
import type { RowChange } from '../changes.ts'
import { typeText } from '../data/schema.ts'
import type { NestedField } from '../data/types.ts'
import type { TableColumns } from '../table-columns.ts'
import type { SourceWatch } from './source-watch.ts'

export interface Heuristics {
  /** Whether key-change.ts must examine the record's key before the record is written. */
  hasNewKey(record: SinkRecord, change: RowChange): boolean
  /** Records the columns of a change event, and warns if they have changed in a way that the table cannot follow. */
  seeRow(record: SinkRecord, change: RowChange): void
  /** Of the columns that a record lacks, the one that holds the value of `column` under a former name. */
  findFormerColumn(column: NestedField, absent: readonly NestedField[]): NestedField | undefined
}

export type SelectHeuristics = (record: SinkRecord) => Heuristics

export function createHeuristics(watch: SourceWatch, columns: TableColumns): SelectHeuristics {
  const headerless: Heuristics = {
    hasNewKey: (record, change) => watch.hasNewKey(record, change),
    seeRow: (record, change) => watch.seeRow(record, change, columns),
    findFormerColumn(column, absent) {
      const candidates = absent.filter(({ type }) => typeText(type) === typeText(column.type))
      return candidates.length === 1 ? candidates[0] : undefined
    }
  }

  let lastShape: object | undefined
  const described: Heuristics = {
    // The key is constant within a generation. Between generations, a key that the user chose may need a review.
    hasNewKey(record, change) {
      const isReviewed = record.key !== null && watch.state(record).generation === columns.readShape(record)?.generation
      return !isReviewed && watch.hasNewKey(record, change)
    },
    seeRow(record, change) {
      const shape = columns.readShape(record)
      if (shape !== lastShape)
        watch.setDescribed(record, change, { key: columns.recordKeyNames(record), generation: shape?.generation })
      lastShape = shape
    },
    findFormerColumn: () => undefined
  }

  return (record) => (columns.isNumbered(record) ? described : headerless)
}
