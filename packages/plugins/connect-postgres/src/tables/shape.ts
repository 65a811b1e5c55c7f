// The shape of a table, and the decision what a change of shape requires: nothing, a change that sinks apply in place,
// or a new generation.

import { hash } from 'node:crypto'
import type { Column } from '../pgoutput.ts'
import type { ColumnFacts, TableFacts } from './facts.ts'
import type { Partition } from './findings.ts'
import { hasLeftPublication, listRestoredOperations } from './publishing.ts'

/** An initial value travels in the header of every record. */
const INITIAL_LENGTH_MAX = 1000
/** `text` and `varchar`. Without a rewrite, a change among them affects neither values nor record schemas. */
const TEXT_TYPES = [25, 1043]

/** How a topic differs from its table: not at all, in values, or also by rows that no longer exist. */
export const Drift = { NONE: 0, VALUES: 1, ROWS: 2 } as const
export type Drift = (typeof Drift)[keyof typeof Drift]

export interface ColumnShape extends Column {
  readonly number: number
  /** Whether the values of records omit it. */
  readonly isExcluded: boolean
  readonly alteredBy: string
  readonly labels: ColumnFacts['labels']
  /** Its value in the rows that were published before it was added. */
  readonly initial?: string | undefined
  /** Replaces `initial` in a masked column, whose values the offset must not contain. */
  readonly hasMaskedInitial?: boolean
}

export interface TableShape
  extends Pick<TableFacts, 'id' | 'mark' | 'file' | 'toast' | 'publishing' | 'lastColumn' | 'partitions'> {
  /** The columns that the log contains. */
  readonly columns: readonly ColumnShape[]
  /** The column numbers of the record key. */
  readonly key: readonly number[]
  /** The column numbers of all unique indexes. */
  readonly unique?: readonly number[]
}

export type ShapeDecision =
  | { readonly kind: 'nothing' }
  /** `drift` is what a consumer misses if it sees only the log. `cause` completes "the table NAME …". */
  | { readonly kind: 'in-place' | 'generation'; readonly drift: Drift; readonly cause: string }

export const digest = (parts: unknown, length = 5): string =>
  hash('sha256', JSON.stringify(parts), 'base64url').slice(0, length)

export const findColumn = (shape: TableShape | undefined, number: number): ColumnShape | undefined =>
  shape?.columns.find((column) => column.number === number)

export const hasEquivalentType = (a: Column, b: Column): boolean =>
  (a.typeId === b.typeId && a.modifier === b.modifier) ||
  (TEXT_TYPES.includes(a.typeId) && TEXT_TYPES.includes(b.typeId))

export function decideChange({ from, to }: { from: TableShape; to: TableShape }): ShapeDecision {
  const generation = (drift: Drift, cause: string): ShapeDecision => ({ kind: 'generation', drift, cause })
  if (to.id !== from.id) return generation(Drift.ROWS, 'was replaced by another table')
  const interval = { from: from.publishing, to: to.publishing }
  if (to.mark !== from.mark || hasLeftPublication(interval))
    return generation(Drift.ROWS, 'was added to the publication again')
  // Even a missed update can leave a row behind, under its former key.
  const restored = listRestoredOperations(interval)
  if (restored.length > 0) return generation(Drift.ROWS, `was in a publication that omitted ${restored.join(', ')}`)
  if (hasLostPartitionRows(from, to))
    return generation(Drift.ROWS, 'has a partition that was truncated, rewritten or removed')

  const hasOtherKey = String(to.key) !== String(from.key)
  const keyColumns = to.columns.filter(({ number }) => to.key.includes(number))
  const keyCause = findValueChange(keyColumns, from, to)
  if (keyCause !== undefined) return generation(Drift.ROWS, keyCause)

  // A snapshot overwrites earlier rows only if they have the same key.
  const drift = hasOtherKey || to.key.length === 0 ? Drift.ROWS : Drift.VALUES
  const included = to.columns.filter(({ isExcluded }) => !isExcluded)
  const valueCause = findValueChange(included, from, to)
  if (valueCause !== undefined) return generation(drift, valueCause)
  if (to.partitions.some(({ id, hasBroughtRows }) => hasBroughtRows && !from.partitions.some((old) => old.id === id)))
    return generation(drift, 'has an attached partition with rows')

  const added = included.filter(({ number }) => number > from.lastColumn)
  const hasLostName = ({ number, name, isExcluded }: ColumnShape): boolean =>
    !isExcluded && !included.some((column) => column.number === number && column.name === name)
  let cause: string | undefined
  if (from.columns.some(hasLostName)) cause = 'has a dropped or renamed column'
  else if (added.some(({ initial }) => initial !== undefined)) cause = 'has a new column with a default'

  if (hasOtherKey) return generation(cause === undefined ? Drift.NONE : drift, 'has a different key')
  // Field names are part of a key's bytes, so the rows move to other partitions.
  if (keyColumns.some(({ number, name }) => findColumn(from, number)?.name !== name))
    return generation(drift, 'has a renamed key column')
  // Without a key, no row can be repeated to carry the new shape.
  if (cause !== undefined) return { kind: to.key.length === 0 ? 'generation' : 'in-place', drift, cause }
  return added.length === 0 ? { kind: 'nothing' } : { kind: 'in-place', drift: Drift.NONE, cause: 'has a new column' }
}

/** Whether the table may have rows that the log lacks. Changed columns and removed partitions add none. */
export function mayHaveUnloggedRows({ from, to }: { from: TableShape; to: TableShape }): boolean {
  // ALTER TABLE rewrites all partitions together.
  const known = new Map(from.partitions.map((partition) => [partition.id, partition]))
  const isRewritten =
    to.columns.some(({ number, alteredBy }) => alteredBy !== findColumn(from, number)?.alteredBy) &&
    to.partitions.every(({ id, file }) => file !== (known.get(id)?.file ?? id))
  const partitions = to.partitions.map((one) =>
    isRewritten || one.hasOnlyLoggedRows ? { ...one, hasKeptRows: true } : one
  )
  const current = new Set(partitions.map(({ id }) => id))
  const remaining = { ...from, partitions: from.partitions.filter(({ id }) => current.has(id)) }

  const { columns, key, file, lastColumn } = from
  return decideChange({ from: remaining, to: { ...to, columns, key, file, lastColumn, partitions } }).kind !== 'nothing'
}

/** Without a record key, consumers can still upsert by a unique index. */
export const rowIdentity = ({ key, unique = [] }: TableShape): readonly number[] => (key.length > 0 ? key : unique)

/** What a consumer that ignores the headers misses. A new key or type alone changes no stored row. */
export function findRowDrift({ from, to }: { from: TableShape; to: TableShape }): Drift {
  const key = rowIdentity(to)
  const columns = from.columns.map((column) => {
    const { typeId, modifier } = findColumn(to, column.number) ?? column
    return { ...column, typeId, modifier }
  })
  const decision = decideChange({ from: { ...from, columns, key }, to: { ...to, key } })
  if (decision.kind === 'nothing' || decision.drift === Drift.NONE) return Drift.NONE
  return String(rowIdentity(from)) === String(key) ? decision.drift : Drift.ROWS
}

function hasLostPartitionRows(from: TableShape, to: TableShape): boolean {
  const known = new Map(from.partitions.map((partition) => [partition.id, partition]))
  const current = new Set(to.partitions.map(({ id }) => id))
  const isReplaced = ({ id, file, attachedBy, hasKeptRows, isEmpty }: Partition): boolean => {
    const old = known.get(id)
    if (attachedBy !== (old?.attachedBy ?? attachedBy)) return true
    return file !== (old?.file ?? id) && !hasKeptRows && !(isEmpty && old?.isEmpty)
  }
  return from.partitions.some(({ id, isEmpty }) => !current.has(id) && !isEmpty) || to.partitions.some(isReplaced)
}

/** Why a sink cannot derive the values of one of these columns from what it already has. */
function findValueChange(columns: readonly ColumnShape[], from: TableShape, to: TableShape): string | undefined {
  for (const column of columns) {
    const old = findColumn(from, column.number)
    if (to.file !== from.file && column.alteredBy !== old?.alteredBy) return 'was rewritten by ALTER TABLE'
    if (column.number > from.lastColumn) {
      if (column.hasMaskedInitial) return `has a default in the masked column ${column.name}`
      if ((column.initial?.length ?? 0) > INITIAL_LENGTH_MAX) return `has a large default in the column ${column.name}`
      continue
    }

    if (old === undefined || (old.isExcluded && !column.isExcluded)) return `now publishes the column ${column.name}`
    if (!hasEquivalentType(old, column)) return `has a different type in the column ${column.name}`
    const oldIds = new Set([0, ...old.labels.map(([id]) => id)])
    if (JSON.stringify(column.labels.filter(([id]) => oldIds.has(id))) !== JSON.stringify(old.labels))
      return `has a changed enum or composite type in the column ${column.name}`
  }
  return undefined
}
