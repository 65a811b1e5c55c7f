// Decides whether a join with a global table was right. Such a join uses the row of the moment at which its record is
// processed, so two releases can both be right and still have different results.

/** The time that a change may take to reach the store of a busy application. */
const TABLE_LAG_MS_MAX = 3000

export interface RowChange {
  readonly atMs: number
  readonly isPresent: boolean
}

/** Whether the row was present, or absent, around the time of the lookup. `changes` are those of its key, in order. */
export function isRightLookup(changes: readonly RowChange[], lookup: RowChange): boolean {
  const before = changes.findLast(({ atMs }) => atMs < lookup.atMs - TABLE_LAG_MS_MAX) ?? { isPresent: false }
  const around = changes.filter(({ atMs }) => Math.abs(atMs - lookup.atMs) <= TABLE_LAG_MS_MAX)
  return [before, ...around].some(({ isPresent }) => isPresent === lookup.isPresent)
}
