// The transitions of a table's state. All functions are pure, and return the same position if nothing changes.

import { isDeepStrictEqual } from 'node:util'
import type { Repeat } from '@odradek/connect'
import { recordKey } from '../columns/record-key.ts'
import type { Position, SnapshotRequest } from '../position.ts'
import type { SourceSettings } from '../source-settings.ts'
import type { TableFacts } from './facts.ts'
import { restrictedNames, toInitial } from './restrictions.ts'
import { Drift, decideChange, findColumn, findRowDrift, mayHaveUnloggedRows, type TableShape } from './shape.ts'
import { EMPTY_REGISTRY, listTables, qualifiedName, type TableState } from './state.ts'

const FORMER_NAMES_MAX = 100

export const findState = ({ registry }: Position, table: { schema: string; name: string }): TableState | undefined =>
  registry?.tables[qualifiedName(table)]

/** The pending snapshot of the whole table. A table has at most one. */
export const findReload = ({ requests }: Position, id: number): SnapshotRequest | undefined =>
  requests.find(({ tableId, reload }) => tableId === id && reload !== undefined)

export function withState(position: Position, name: string, state: TableState | undefined): Position {
  const { registry = EMPTY_REGISTRY } = position
  if (JSON.stringify(registry.tables[name]) === JSON.stringify(state)) return position
  return { ...position, registry: { ...registry, tables: { ...registry.tables, [name]: state } } }
}

export function toShape(settings: SourceSettings, position: Position, table: TableFacts): TableShape {
  const { id, mark, file, toast, publishing, lastColumn, partitions } = table
  const logged = table.columns.filter(({ isLogged }) => isLogged)
  const columns = logged.map(({ number, name, typeId, modifier, alteredBy, labels, initial }) => {
    const names = [`${qualifiedName(table)}.${name}`, ...restrictedNames(position, id, number)]
    const isExcluded = !names.every(settings.hasColumn)
    return {
      number,
      name,
      typeId,
      modifier,
      alteredBy,
      labels,
      isExcluded,
      ...toInitial(settings, names, initial ?? undefined)
    }
  })
  const relation = { ...table, columns: logged, isKeyPrimary: false }
  const key = recordKey(relation, relation, settings).map((i) => logged[i].number)
  const unique = logged.filter(({ isUnique }) => isUnique).map(({ number }) => number)
  return { id, mark, file, toast, publishing, lastColumn, partitions, columns, key, unique }
}

export const withoutInitials = (shape: TableShape): TableShape => ({
  ...shape,
  columns: shape.columns.map((column) => ({ ...column, initial: undefined }))
})

/** A swap removes rows, so it needs the same settings as a truncate. */
export const usesGenerations = (settings: SourceSettings, isShared: boolean): boolean =>
  settings.resnapshots && !settings.skipped.has('t') && !isShared

/** The id comes from the clock, so that it also exceeds those of a connector whose offsets were deleted. */
export function startGeneration(state: TableState, nowMs: number): TableState {
  const id = Math.max((state.generation?.id ?? 0) + 1, Math.floor(nowMs))
  return { ...state, shape: withoutInitials(state.shape), generation: { id, isComplete: false } }
}

export function completeGeneration(
  position: Position,
  table: { schema: string; name: string },
  hasEmptySnapshot = false
): Position {
  const state = findState(position, table)
  if (state?.generation === undefined) return position
  return withState(position, qualifiedName(table), {
    ...state,
    hasStagedDeletes: undefined,
    isRequested: undefined,
    // After a rollback, an earlier release would keep it even when the table gains rows without the log.
    publishedIn: state.owed === Drift.NONE ? undefined : state.publishedIn,
    generation: { ...state.generation, isComplete: true, ...(hasEmptySnapshot && { hasEmptySnapshot }) }
  })
}

/** Notes that a snapshot without a generation has published the whole table. */
export function withPublished(
  { resnapshots }: SourceSettings,
  position: Position,
  table: { schema: string; name: string }
): Position {
  const state = findState(position, table)
  if (!resnapshots || state?.owed !== Drift.NONE || state.generation !== undefined) return position
  return withState(position, qualifiedName(table), { ...state, publishedIn: 0 })
}

/** Undefined if the table may have rows that were never published. */
const findPublished = ({ generation, owed, publishedIn }: TableState): number | undefined =>
  generation?.isComplete && owed === Drift.NONE ? generation.id : publishedIn

/** Undefined unless the request only sends rows again that the topic has had, and no user has asked for them. */
export function findRepeat(state: TableState | undefined, request: SnapshotRequest | undefined): Repeat | undefined {
  const publishedIn = state && findPublished(state)
  if (publishedIn === undefined || !(request?.reload === 'automatic' || request?.carries)) return undefined
  return { publishedIn, replacesTable: request.truncates === true }
}

export function withStagedDeletes(position: Position, table: { schema: string; name: string }): Position {
  const state = findState(position, table)
  if (state?.generation?.isComplete !== false || state.hasStagedDeletes) return position
  return withState(position, qualifiedName(table), { ...state, hasStagedDeletes: true })
}

/** Whether a truncate completes the generation of an empty table. Otherwise its next change does. */
export function completesWithTruncate(settings: SourceSettings, state: TableState, request?: SnapshotRequest): boolean {
  if (state.hasStagedDeletes) return true
  if (request?.reload === 'automatic') return !settings.resendsRows || request.truncates === true
  return request?.reload === 'manual'
}

/** The next catalog poll schedules the snapshot, or reports why it cannot. */
export const owe = (state: TableState, drift: Drift, cause: string | undefined): TableState => ({
  ...state,
  owed: drift > state.owed ? drift : state.owed,
  cause: state.cause ?? cause,
  publishedIn: undefined
})

/** Like `owe`, for an event that cannot have added rows to the table. */
export const oweRepeat = (state: TableState, drift: Drift, cause: string | undefined): TableState => ({
  ...owe(state, drift, cause),
  publishedIn: findPublished(state)
})

/** Applies to all tables if `tableId` is absent. */
export function withOwed(start: Position, drift: Drift, tableId?: number, apply = owe): Position {
  return listTables(start.registry)
    .filter(([, { shape }]) => shape.id === (tableId ?? shape.id))
    .reduce((position, [name, state]) => withState(position, name, apply(state, drift, undefined)), start)
}

/** Moves the state to a later shape. A change that sinks cannot apply in place becomes an owed snapshot. */
export function advanceShape(state: TableState, to: TableShape, { resendsRows }: SourceSettings): TableState {
  const from = state.shape
  const decision = decideChange({ from, to })
  const columns = to.columns.map((column) => {
    const old = findColumn(from, column.number)
    return old === undefined ? column : { ...column, initial: old.typeId === column.typeId ? old.initial : undefined }
  })
  const shape = { ...to, columns }
  if (decision.kind === 'nothing') return isDeepStrictEqual(shape, from) ? state : { ...state, shape }

  const lostNames = from.columns.filter(({ isExcluded }) => !isExcluded).map(({ name }) => name)
  const isInUse = (name: string): boolean => columns.some((column) => column.name === name)
  const formerNames = [...state.formerNames, ...lostNames].filter((name) => !isInUse(name)).slice(-FORMER_NAMES_MAX)
  const next = { ...state, shape, formerNames, version: state.version + 1 }
  const oweRows = mayHaveUnloggedRows({ from, to }) ? owe : oweRepeat
  if (state.describesColumns && !resendsRows)
    return decision.kind === 'in-place' ? next : oweRows(next, decision.drift || Drift.ROWS, decision.cause)

  const drift = resendsRows ? findRowDrift({ from, to }) : decision.drift
  if (drift !== Drift.NONE) return oweRows(next, drift, decision.cause)
  if (state.owed !== Drift.NONE && String(from.key) !== String(to.key)) return oweRows(next, Drift.ROWS, decision.cause)
  if (state.formerNames.some(isInUse)) return oweRows(next, Drift.VALUES, 'has a new column with a former name')
  if (decision.kind === 'in-place' || (decision.drift === Drift.NONE && !state.describesColumns)) return next

  // Only the key or a type differs. Rows without a key cannot be resent without a truncate, so the headers end instead.
  const hasKeys = from.key.length > 0 && to.key.length > 0
  if (hasKeys || state.generation?.isComplete === false) return oweRows(next, Drift.VALUES, decision.cause)
  return { ...next, describesColumns: false, generation: undefined, publishedIn: findPublished(state) }
}

/** Schedules one repeated row, which brings the current headers of a quiet table to the sinks. */
export function withCarrier(position: Position, tableId: number, carries: 'shape' | 'completion'): Position {
  if (position.requests.some((request) => request.tableId === tableId && request.carries === carries)) return position
  return { ...position, requests: [...position.requests, { tableId, isIncremental: true, isChunked: true, carries }] }
}
