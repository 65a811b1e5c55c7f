// Applies a table description from the log to the table's state, so that the records after an ALTER TABLE have the
// right headers and restrictions without waiting for the next catalog poll.

import type { Begin, Relation } from '../pgoutput.ts'
import { copiedMarks, type Position } from '../position.ts'
import type { Source } from '../session.ts'
import { findTopic } from '../topics.ts'
import type { TableFacts } from './facts.ts'
import { identifyColumns } from './identify.ts'
import { isRestricted, restrictedNames, toInitial, withRestrictions } from './restrictions.ts'
import { type ColumnShape, Drift, decideChange, findColumn, type TableShape } from './shape.ts'
import { listTables, qualifiedName, TABLES_MAX, type TableState } from './state.ts'
import {
  advanceShape,
  findState,
  owe,
  oweRepeat,
  startGeneration,
  toShape,
  usesGenerations,
  withState
} from './transitions.ts'

const UNIDENTIFIED = 'has changes whose columns cannot be identified'

interface Description {
  readonly relation: Relation
  /** The indexes of the columns of the record key. */
  readonly keyColumns: readonly number[]
  readonly present: TableFacts | undefined
  readonly transaction: Begin | undefined
  /** Whether it precedes the stored offset, within a transaction that is read again. */
  readonly isReplayed: boolean
  /** Whether it is a partition of the table that the log has described just before. */
  readonly isPartition?: boolean
}

interface LoggedTable {
  readonly position: Position
  /** For each column, its number if that is certain. */
  readonly numbers: readonly (number | undefined)[]
  /** For each column, the other names whose exclusions and masks apply. */
  readonly aliases: readonly (readonly string[])[]
}

type LoggedColumns = Pick<LoggedTable, 'numbers'> & Pick<Source, 'settings'> & { readonly names: readonly string[][] }

export function applyDescription(source: Source, start: Position, description: Description): LoggedTable {
  const { settings, world } = source
  const { relation, present, transaction, isReplayed } = description
  const state = findState(start, relation)
  // A renamed table has a state under both names until the next poll.
  const stored = [state, ...listTables(start.registry).map(([, other]) => other)].find(
    (one) => one?.shape.id === relation.id && !one.isGone
  )
  const isOlder = isReplayed || (transaction?.commitLsn ?? 0n) < BigInt(stored?.sinceLsn ?? 0)
  const known = isOlder && present !== undefined ? undefined : stored?.shape
  const identities = identifyColumns(relation.columns, { known, present, transactionId: transaction?.id ?? 0 })
  const numbers = identities.map(({ number }) => number)

  let position = withRestrictions(settings, start, present === undefined ? [] : [present])
  const columns = relation.columns.map(({ name }, i) => ({ name, number: numbers[i] }))
  position = withRestrictions(settings, position, [{ ...relation, columns }])
  const aliases = identities.map(({ suspects }) =>
    suspects.flatMap((number) => restrictedNames(position, relation.id, number))
  )
  if (isReplayed) return { position, numbers, aliases }

  const name = qualifiedName(relation)
  const isOverRestricted = aliases.some((names, i) => {
    const own = restrictedNames(position, relation.id, numbers[i])
    return names.some((alias) => !own.includes(alias) && isRestricted(settings, alias))
  })
  const names = columns.map((column, i) => [`${name}.${column.name}`, ...aliases[i]])
  if (state === undefined) {
    let first = isOlder ? undefined : createFirstState(source, position, description, { numbers, names, settings })
    if (first !== undefined && (isOverRestricted || numbers.includes(undefined)))
      first = owe(first, Drift.VALUES, UNIDENTIFIED)
    return { position: withState(position, name, first), numbers, aliases }
  }

  const shape =
    state === stored && !isOverRestricted
      ? toLoggedShape(state.shape, description, { numbers, names, settings })
      : undefined
  const decision = shape && decideChange({ from: state.shape, to: shape })
  if (isOlder && (decision?.kind === 'nothing' || !(state.describesColumns || isOverRestricted)))
    return { position, numbers, aliases }

  let next = state
  if (shape !== undefined && !isOlder) next = advanceShape(state, shape, settings)
  else if (state.shape.id !== relation.id) next = owe(state, Drift.ROWS, 'was replaced by another table')
  else next = oweRepeat(state, Drift.VALUES, UNIDENTIFIED)

  // These records do not fit the visible table. Their generation never completes: the next poll starts another.
  const isMisfit = isOlder || decision === undefined || decision.kind === 'generation'
  if (isMisfit && next.describesColumns) next = startGeneration(next, world.clock.now())
  return { position: withState(position, name, next), numbers, aliases }
}

/** Starts the generation of a name that no poll has seen, if the next poll will schedule a snapshot that completes it. */
function createFirstState(
  { settings, world }: Source,
  position: Position,
  description: Description,
  columns: LoggedColumns
): TableState | undefined {
  const { relation, present, transaction } = description
  const states = listTables(position.registry).map(([, state]) => state)
  // The log also describes a partition whose changes it attributes to the root table.
  const isPartition = states.some(({ shape }) => shape.partitions.some(({ id }) => id === relation.id))
  if (isPartition || description.isPartition) return undefined

  const topic = findTopic(settings, relation)
  const isShared = states.some((other) => !other.isGone && settings.routedTopic(other.topic) === topic)
  const isRenamed = states.some(({ shape }) => shape.id === relation.id)
  if (!usesGenerations(settings, isShared) || states.length >= TABLES_MAX) return undefined
  if (!isRenamed && !awaitsFirstSnapshot(settings, position, relation)) return undefined

  const dropped = { id: relation.id, mark: '', file: 0, lastColumn: 0, partitions: [], columns: [], key: [] }
  const current = present === undefined ? dropped : toShape(settings, position, present)
  const state: TableState = {
    topic: settings.tableTopic(relation),
    shape: toLoggedShape({ ...current, lastColumn: 0 }, description, columns) ?? current,
    sinceLsn: String(transaction?.commitLsn ?? position.lsn),
    version: 1,
    describesColumns: true,
    owed: Drift.NONE,
    formerNames: [],
    token: settings.resnapshotTokens.get(qualifiedName(relation))
  }
  return startGeneration(isRenamed ? owe(state, Drift.ROWS, 'has a different name') : state, world.clock.now())
}

/** False during the initial snapshot, which starts the generations itself. */
function awaitsFirstSnapshot(settings: Source['settings'], position: Position, relation: Relation): boolean {
  const { tables, scope } = position
  if (tables === undefined || scope === undefined || !settings.isSnapshotted(relation)) return false

  const isStreamed = settings.format === 'debezium' && scope.endsWith(`:${settings.filterHash}`)
  return (
    !isStreamed &&
    !copiedMarks(position)
      .values()
      .some((mark) => Number.parseInt(mark, 10) === relation.id)
  )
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

/**
 * A partition can come and go between two polls. Only the log shows that its root table has received rows that are gone,
 * and that its own topic, if it has one, has missed them.
 */
export function applyPartitionChange(
  start: Position,
  { rootId, partitionId, isAttached }: { rootId: number; partitionId: number; isAttached: boolean }
): Position {
  return listTables(start.registry)
    .filter(([, { isGone, sinceLsn }]) => !isGone && start.lsn >= BigInt(sinceLsn))
    .reduce((position, [name, state]) => {
      if (state.shape.id === partitionId)
        return withState(position, name, owe(state, Drift.ROWS, 'was a partition of another table for a while'))
      if (state.shape.id !== rootId || isAttached) return position
      return withState(position, name, owe(state, Drift.ROWS, 'has a partition that was removed'))
    }, start)
}

/** From its first change on, the topic may have rows of a partition. */
export function withUsedPartition(position: Position, root: Relation, partitionId: number): Position {
  const state = findState(position, root)
  if (!state?.shape.partitions.some(({ id, isEmpty }) => id === partitionId && isEmpty)) return position

  const partitions = state.shape.partitions.map((one) =>
    one.id === partitionId ? { ...one, isEmpty: undefined } : one
  )
  return withState(position, qualifiedName(root), { ...state, shape: { ...state.shape, partitions } })
}

/** What the log does not contain keeps its stored value, so the next poll still detects rewrites and renamed labels. */
function toLoggedShape(
  known: TableShape,
  { relation, keyColumns, present }: Description,
  { numbers, names, settings }: LoggedColumns
): TableShape | undefined {
  const columns: ColumnShape[] = []
  for (const [i, { name, typeId, modifier }] of relation.columns.entries()) {
    const number = numbers[i]
    if (number === undefined) return undefined

    const current = present?.columns.find((column) => column.number === number && column.typeId === typeId)
    const isExcluded = !names[i].every(settings.hasColumn)
    // A rewrite erases initial values, so it must count as a change of each column that was added before it.
    const added = {
      alteredBy: '',
      labels: current?.labels ?? [],
      ...toInitial(settings, names[i], current?.initial ?? undefined)
    }
    const stored = findColumn(known, number) ?? added
    columns.push({ ...stored, number, name, typeId, modifier, isExcluded, initial: stored.initial })
  }
  const lastColumn = Math.max(known.lastColumn, columns.at(-1)?.number ?? 0)
  return { ...known, lastColumn, columns, key: keyColumns.map((i) => columns[i].number) }
}
