// The results of a scenario's query, computed from all of its input at once. This file uses no code of the product, and
// knows nothing of partitions, stream time or grace periods.
import type { Event, JoinType, Query, Scenario, Side, WindowQuery } from './scenario.ts'

export interface Result {
  readonly key: string
  readonly value: string
  /** No later record closes the window of a closer or of a record from the future, so its result may be missing. */
  readonly isOptional: boolean
}

/** An event with the key under which the query sees it. */
type Row = Event & { readonly queryKey: string }

export function computeBatch({ query, routes, events }: Scenario): Result[] {
  const rows = events
    .filter(({ role }) => role !== 'noise' && role !== 'straggler')
    .map((event) => ({ ...event, queryKey: routes[event.side].repartitions > 0 ? event.target : event.key }))
  if (query.kind === 'tableAggregate') return aggregateTable(rows, query.historyMs !== undefined)
  return [...Map.groupBy(rows, ({ queryKey }) => queryKey)].flatMap(([key, own]) => computeKey(query, key, own))
}

function computeKey(query: Exclude<Query, { kind: 'tableAggregate' }>, key: string, rows: readonly Row[]): Result[] {
  const [lefts, rights] = (['left', 'right'] as Side[]).map((side) => rows.filter((row) => row.side === side))

  if (query.kind === 'streamJoin') {
    const matches = (left: Row, right: Row): boolean =>
      right.timestamp >= left.timestamp - query.beforeMs && right.timestamp <= left.timestamp + query.afterMs
    const pairs: Pair[] = [
      ...lefts.flatMap((left) => rights.filter((right) => matches(left, right)).map((right) => ({ left, right }))),
      ...lefts.filter((left) => !rights.some((right) => matches(left, right))).map((left) => ({ left })),
      ...rights.filter((right) => !lefts.some((left) => matches(left, right))).map((right) => ({ right }))
    ]
    const isOpen = ({ left, right }: Pair): boolean => !(left && right) && (left ?? right)?.isFuture === true
    const closed = pairs.filter((pair) => !isOpen(pair))
    return joinResults(query.type, closed, (pair) => `${key} ${pair}`)
  }
  if (query.kind === 'lookup') {
    const pairs = lefts.map((left) => ({ left, right: versionAt(rights, left.timestamp) }))
    return joinResults(query.type, pairs, (pair) => `${key} ${pair}`)
  }
  if (query.kind === 'tableJoin') {
    const pair = { left: versionAt(lefts, Infinity), right: versionAt(rights, Infinity) }
    return joinResults(query.type, [pair], () => key)
  }

  const times = [...new Set(rows.map(({ timestamp }) => timestamp))].sort((a, b) => a - b)
  return findWindows(query, times).flatMap(([first, last]) => {
    const members = rows.filter(({ timestamp }) => timestamp >= first && timestamp <= last)
    const end = query.kind === 'hopping' ? last + 1 : last
    return members.length === 0 ? [] : [groupResult(`${key} ${first}-${end}`, members, query.emit !== 'update')]
  })
}

/** Returns the first and the last millisecond of each window that may have records. */
function findWindows({ kind, sizeMs, advanceMs }: WindowQuery, times: readonly number[]): [number, number][] {
  if (kind === 'session') {
    const firsts = times.filter((time, at) => at === 0 || time - times[at - 1] > sizeMs)
    const lasts = times.filter((time, at) => at === times.length - 1 || times[at + 1] - time > sizeMs)
    return firsts.map((first, at) => [first, lasts[at]])
  }
  if (kind === 'sliding') {
    const starts = new Set(times.flatMap((time) => [time - sizeMs, time + 1]))
    return [...starts].map((start) => [start, start + sizeMs])
  }

  const starts = new Set<number>()
  for (const time of times) {
    for (let start = time - (time % advanceMs); start + sizeMs > time; start -= advanceMs) starts.add(start)
  }
  return [...starts].map((start) => [start, start + sizeMs - 1])
}

function versionAt(rows: readonly Row[], time: number): Row | undefined {
  const version = rows.toSorted((a, b) => a.timestamp - b.timestamp).findLast(({ timestamp }) => timestamp <= time)
  return version?.role === 'deletion' ? undefined : version
}

/** Groups the current rows by `via`. Without versions, the row that was appended last is the current one. */
function aggregateTable(rows: readonly Row[], isVersioned: boolean): Result[] {
  const current = [...Map.groupBy(rows, ({ queryKey }) => queryKey).values()]
    .map((versions) => (isVersioned ? versionAt(versions, Infinity) : versions.at(-1)))
    .filter((row): row is Row => row?.role === 'data')
  return [...Map.groupBy(current, ({ via }) => via)].map(([via, members]) => groupResult(via, members))
}

function groupResult(key: string, members: readonly Row[], isFinal = false): Result {
  const ids = members.map(({ id }) => id).sort((a, b) => a - b)
  const isOptional = members.some(({ role, isFuture }) => role === 'closer' || (isFinal && isFuture))
  return { key, value: ids.join(), isOptional }
}

interface Pair {
  readonly left?: Row
  readonly right?: Row
}

function joinResults(type: JoinType, pairs: readonly Pair[], resultKey: (pair: string) => string): Result[] {
  return pairs
    .filter(({ left, right }) => ({ inner: left && right, left, outer: left ?? right })[type])
    .map(({ left, right }) => {
      const value = `${left?.id ?? 'none'}+${right?.id ?? 'none'}`
      return { key: resultKey(value), value, isOptional: (left ?? right)?.role === 'closer' }
    })
}
