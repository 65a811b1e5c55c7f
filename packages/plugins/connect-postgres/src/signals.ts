// Handles the rows that users insert into the table `signal.data.collection`: an id, a type and JSON data. A snapshot
// request is stored in the offset of its row, so it is neither lost nor repeated. An invalid signal is logged, and
// never fails the task.

import { capturedTables } from './catalog.ts'
import { namePatterns } from './name-patterns.ts'
import type { Tuple } from './pgoutput.ts'
import { type Position, REQUESTED, type SnapshotRequest } from './position.ts'
import type { Session } from './session.ts'
import { listTables } from './tables/state.ts'

const REQUESTS_MAX = 1000
const FILTER_LENGTH_MAX = 10_000
const SNAPSHOT_OPTIONS = ['type', 'data-collections', 'additional-conditions', 'additional-condition', 'surrogate-key']

interface Signal {
  readonly isIncremental: boolean
  /** Undefined when the signal lists no tables. */
  readonly matches: ((table: string) => boolean) | undefined
  filter(table: string): string | undefined
}

export async function followSignal(session: Session, position: Position, [id, type, data]: Tuple): Promise<Position> {
  const ignore = (why: string): Position => {
    session.context.log(`the signal ${id} is ignored: ${why}`, 'WARN')
    return position
  }
  // Debezium writes these for itself.
  if (type?.startsWith('snapshot-window-')) return position
  if (type === 'log') {
    session.context.log(`the signal ${id} says: ${data}`)
    return position
  }
  if (type !== 'execute-snapshot' && type !== 'stop-snapshot')
    return ignore(`the type ${type} is not supported; there are execute-snapshot, stop-snapshot and log`)
  let signal: Signal
  try {
    signal = parseSignal(data ?? '{}')
  } catch (error) {
    return ignore((error as Error).message)
  }
  const tables = (await capturedTables(session))
    .map((table) => ({ tableId: table.id, name: `${table.schema}.${table.name}` }))
    .filter(({ name }) => signal.matches?.(name) ?? type === 'stop-snapshot')
  if (tables.length === 0) return ignore('its data-collections match no captured table')
  if (type === 'stop-snapshot') {
    const isStopped = ({ tableId }: { tableId: number }): boolean => tables.some((table) => table.tableId === tableId)
    const { requests, partial } = position
    // An unfinished generation would hide all later changes from the sinks.
    const loading = listTables(position.registry).filter(([, { generation }]) => generation?.isComplete === false)
    const isEssential = ({ tableId, reload, carries, isRepair }: SnapshotRequest): boolean =>
      isRepair === true ||
      carries !== undefined ||
      reload === 'first' ||
      (reload !== undefined && loading.some(([, { shape }]) => shape.id === tableId))
    const isDropped = partial?.order.endsWith(REQUESTED) && isStopped(partial)
    return {
      ...position,
      requests: requests.filter((one) => !isStopped(one) || isEssential(one)),
      partial: isDropped ? undefined : partial
    }
  }
  if (position.requests.length + tables.length > REQUESTS_MAX) return ignore(`at most ${REQUESTS_MAX} tables can wait`)
  for (const { tableId, name } of tables) {
    const [[isReadable]] = await session.database.query(`SELECT has_any_column_privilege(${tableId}::oid, 'SELECT')`)
    if (isReadable !== 't') return ignore(`the role may not read ${name}`)
  }
  const { isIncremental } = signal
  const added = tables.map(
    ({ tableId, name }): SnapshotRequest => ({
      tableId,
      isIncremental,
      isChunked: isIncremental,
      filter: signal.filter(name)
    })
  )
  return { ...position, requests: [...position.requests, ...added] }
}

/** Throws for unknown options, because a snapshot that ignored its filter could publish the wrong rows. */
function parseSignal(text: string): Signal {
  const data: Record<string, unknown> = JSON.parse(text)
  const unknown = Object.keys(data).find((name) => !SNAPSHOT_OPTIONS.includes(name))
  if (unknown !== undefined) throw new Error(`${unknown} is not supported`)
  const { type = 'incremental', 'data-collections': names, 'additional-conditions': conditions = [] } = data
  if (!/^(?:incremental|blocking)$/i.test(String(type))) throw new Error('its type must be incremental or blocking')
  if (!Array.isArray(conditions) || (names !== undefined && !Array.isArray(names)))
    throw new Error('data-collections and additional-conditions must be lists')
  const general = data['additional-condition']
  const all = general === undefined ? conditions : [...conditions, { 'data-collection': '.*', filter: general }]
  const filters = all.map(({ 'data-collection': name, filter }) => {
    if (typeof filter !== 'string' || filter.length > FILTER_LENGTH_MAX || /;|^\s*select\b/i.test(filter))
      throw new Error('a filter must be one condition, without SELECT and semicolons')
    return { matches: tableMatcher([name]), filter }
  })
  return {
    isIncremental: String(type).toLowerCase() === 'incremental',
    matches: names === undefined || names.length === 0 ? undefined : tableMatcher(names),
    filter: (table) => filters.find(({ matches }) => matches(table))?.filter.trim() || undefined
  }
}

function tableMatcher(names: readonly unknown[]): (table: string) => boolean {
  const patterns = names.flatMap((name) => {
    if (typeof name !== 'string') throw new Error('a data collection must be a string')
    return namePatterns('data-collections', name.replaceAll('"', ''))
  })
  return (table) => patterns.some(({ matches }) => matches(table))
}
