// Finds the rows that Kafka refuses, with transactions that are always aborted. Only the rows of topics with a recent
// refusal are screened, so the others are written once.
import type { Refusal, Row } from './lease.ts'
import { findStoredBatch } from './messages.ts'

/** Why the writes of a transaction have failed. Its commit was never requested. */
export interface Rejection {
  readonly error: unknown
  /** The rows that a broker has identified as the cause. */
  readonly refused: ReadonlyMap<Row, Refusal>
}

/** Resolves to undefined if Kafka accepts all rows. Rejects unless a row can be the cause of the failure. */
type Trial = (rows: readonly Row[]) => Promise<(Rejection & { readonly error: Refusal }) | undefined>

/** Bisects the rows only if the broker does not identify the cause. */
export async function findRefused(rows: readonly Row[], trial: Trial): Promise<[Row, Refusal][]> {
  const rejection = rows.length > 0 ? await trial(rows) : undefined
  if (rejection === undefined) return []

  const { error, refused } = rejection
  if (refused.size > 0) return [...refused, ...(await findRefused(sortOut(rows, refused).free, trial))]
  if (rows.length === 1) return [[rows[0], error]]

  const byTopic = [...Map.groupBy(rows, (row) => row.topic).values()]
  const parts = byTopic.length > 1 ? halve(byTopic).map((groups) => groups.flat()) : halve(rows)
  return [...(await findRefused(parts[0], trial)), ...(await findRefused(parts[1], trial))]
}

const halve = <T>(list: readonly T[]): T[][] => [list.slice(0, list.length >> 1), list.slice(list.length >> 1)]

/** Divides the rows into those to send and those to park. A row behind a refused row of its key or batch is held, without an error. */
export function sortOut(rows: readonly Row[], refused: ReadonlyMap<Row, Refusal>) {
  const free: Row[] = []
  const parked = new Map<Row, Refusal | undefined>()
  const heldKeys = new Set<string | undefined>()
  for (const row of rows) {
    const isHeld = heldKeys.size > 0 && heldKeys.has(orderKey(row))
    if (isHeld) parked.set(row, undefined)
    else if (!refused.has(row)) free.push(row)
    else {
      parked.set(row, refused.get(row))
      if (orderKey(row) !== undefined && !row.isDelayed) heldKeys.add(orderKey(row))
    }
  }
  return { free, parked }
}

/** Rows have the same value if they have the same `ORDER_KEY` in lease.ts. */
function orderKey({ topic, queue, key, headers }: Row): string | undefined {
  const own = queue === null ? key?.toString('latin1') : findStoredBatch(headers)
  return own === undefined ? undefined : `${topic} ${own}`
}
