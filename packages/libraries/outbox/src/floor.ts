// Where the search for unsent rows starts. The index keeps the entries of deleted rows until a vacuum, so a search from
// the beginning would make a backlog take quadratic time.
//
// Positions are not in commit order, so a running transaction can hide rows below those that a search has seen. They
// can only appear when that transaction ends. The search therefore moves on, and goes back once at that time.
//
// A transaction gets its id before its rows get their positions, and each search has a transaction id of its own. So a
// transaction that a search does not list yet is younger than the previous search, and its rows lie above all that were
// seen before that one.

export interface Floor {
  /** An unsent row at or below this position belongs to a transaction in `running`. */
  readonly position: bigint
  /** The transactions that the last search listed as running, each with a position below all of its rows. */
  readonly running: ReadonlyMap<string, bigint>
  /** The highest position seen, after each of the last three searches. The oldest comes first. */
  readonly seen: readonly [bigint, bigint, bigint]
}

export interface Search {
  /** The running transactions in the search's snapshot. */
  readonly runningIds: readonly string[]
  /** The lowest and the highest position that the search took, if any. */
  readonly found: { readonly first: bigint; readonly last: bigint } | undefined
}

export const NO_FLOOR: Floor = { position: 0n, running: new Map(), seen: [0n, 0n, 0n] }

/** The rows that were found stay above the floor, because their batch may fail. */
export function moveFloor({ running, seen }: Floor, { runningIds, found }: Search): Floor {
  const [oldest, older, latest] = seen
  return {
    position: found !== undefined && found.first <= older ? found.first - 1n : older,
    running: new Map(runningIds.map((id) => [id, running.get(id) ?? oldest])),
    seen: [older, latest, found !== undefined && found.last > latest ? found.last : latest]
  }
}

/** An SQL expression for the position after which a search starts. It must use the snapshot of that search. */
export function searchStart({ position, running }: Floor): string {
  const afterEnd = [...running]
    .filter(([, below]) => below < position)
    .map(([id, below]) => `CASE WHEN pg_visible_in_snapshot('${id}', pg_current_snapshot()) THEN ${below} END`)
  return `least(${[position, ...afterEnd].join(', ')})`
}
