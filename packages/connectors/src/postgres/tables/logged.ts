// Applies a table description from the log to the table's state, so that the records after an ALTER TABLE have the
// right headers and restrictions without waiting for the next catalog poll.

import type { Begin, Relation } from '../pgoutput.ts'
import type { Position } from '../position.ts'
import type { Source } from '../session.ts'
import type { TableFacts } from './facts.ts'
import { identifyColumns } from './identify.ts'
import { isRestricted, restrictedNames, withRestrictions } from './restrictions.ts'
import { type ColumnShape, Drift, decideChange, findColumn, type TableShape } from './shape.ts'
import { listTables, qualifiedName } from './state.ts'
import { advanceShape, findState, owe, startGeneration, withState } from './transitions.ts'

interface Description {
  readonly relation: Relation
  /** The indexes of the columns of the record key. */
  readonly keyColumns: readonly number[]
  readonly present: TableFacts | undefined
  readonly transaction: Begin | undefined
  /** Whether it precedes the stored offset, within a transaction that is read again. */
  readonly isReplayed: boolean
}

interface LoggedTable {
  readonly position: Position
  /** For each column, its number if that is certain. */
  readonly numbers: readonly (number | undefined)[]
  /** For each column, the other names whose exclusions and masks apply. */
  readonly aliases: readonly (readonly string[])[]
}

export function applyDescription(source: Source, start: Position, description: Description): LoggedTable {
  const { settings, world } = source
  const { relation, present, transaction, isReplayed } = description
  const [, stored] =
    listTables(start.registry).find(([, { shape, isGone }]) => shape.id === relation.id && !isGone) ?? []
  const isOlder = isReplayed || (transaction?.commitLsn ?? 0n) < BigInt(stored?.sinceLsn ?? 0)
  const known = isOlder && present !== undefined ? undefined : stored?.shape
  const identities = identifyColumns(relation.columns, { known, present, transactionId: transaction?.id ?? 0 })
  const numbers = identities.map(({ number }) => number)

  let position = withRestrictions(settings, start, present === undefined ? [] : [present])
  const columns = relation.columns.map(({ name, typeId }, i) => ({ name, typeId, number: numbers[i] }))
  position = withRestrictions(settings, position, [{ ...relation, columns }])
  const aliases = identities.map(({ suspects }) =>
    suspects.flatMap((number) => restrictedNames(position, relation.id, number))
  )
  const state = findState(position, relation)
  if (state === undefined || isReplayed) return { position, numbers, aliases }

  const name = qualifiedName(relation)
  const isOverRestricted = aliases.some((names, i) => {
    const own = restrictedNames(position, relation.id, numbers[i])
    return names.some((alias) => !own.includes(alias) && isRestricted(settings, alias))
  })
  const exclusions = columns.map((column, i) => ![`${name}.${column.name}`, ...aliases[i]].every(settings.hasColumn))
  const shape =
    state === stored && !isOverRestricted ? toLoggedShape(state.shape, description, { numbers, exclusions }) : undefined
  const decision = shape && decideChange({ from: state.shape, to: shape })
  if (isOlder && (decision?.kind === 'nothing' || !(state.describesColumns || isOverRestricted)))
    return { position, numbers, aliases }

  let next = state
  if (shape !== undefined && !isOlder) next = advanceShape(state, shape, settings)
  else if (state.shape.id !== relation.id) next = owe(state, Drift.ROWS, 'was replaced by another table')
  else next = owe(state, Drift.VALUES, 'has changes whose columns cannot be identified')

  // These records do not fit the visible table. Their generation never completes: the next poll starts another.
  const isMisfit = isOlder || decision === undefined || decision.kind === 'generation'
  if (isMisfit && next.describesColumns) next = startGeneration(next, world.clock.now())
  return { position: withState(position, name, next), numbers, aliases }
}

/** A table can be renamed and renamed back between two polls. Only the log shows that its topic missed changes. */
export function applyTableName(start: Position, relation: Relation, lsn: bigint): Position {
  const logged = qualifiedName(relation)
  const cause = `has changes under its other name ${logged}`
  return listTables(start.registry)
    .filter(
      ([name, { shape, isGone, sinceLsn }]) =>
        shape.id === relation.id && name !== logged && !isGone && lsn >= BigInt(sinceLsn)
    )
    .reduce((position, [name, state]) => withState(position, name, owe(state, Drift.ROWS, cause)), start)
}

/** What the log does not contain keeps its stored value, so the next poll still detects rewrites and renamed labels. */
function toLoggedShape(
  known: TableShape,
  { relation, keyColumns, present }: Description,
  { numbers, exclusions }: Pick<LoggedTable, 'numbers'> & { exclusions: readonly boolean[] }
): TableShape | undefined {
  const columns: ColumnShape[] = []
  for (const [i, { name, typeId, modifier }] of relation.columns.entries()) {
    const number = numbers[i]
    if (number === undefined) return undefined

    const current = present?.columns.find((column) => column.number === number && column.typeId === typeId)
    const isExcluded = exclusions[i]
    // A rewrite erases initial values, so it must count as a change of each column that was added before it.
    const added = {
      alteredBy: '',
      labels: current?.labels ?? [],
      initial: isExcluded ? undefined : (current?.initial ?? undefined)
    }
    const { alteredBy, labels, initial } = findColumn(known, number) ?? added
    columns.push({ number, name, typeId, modifier, alteredBy, labels, isExcluded, initial })
  }
  const lastColumn = Math.max(known.lastColumn, columns.at(-1)?.number ?? 0)
  return { ...known, lastColumn, columns, key: keyColumns.map((i) => columns[i].number) }
}
