// Applies the rows of a work table in ranges, and bisects a failing range to find the rows that cause the errors.

import { type Database, quoteNames } from '../../database.ts'
import { isRowFault } from '../row-faults.ts'

/** A row can fail only because another one has not been applied yet, so faults are retried. */
const PASSES_MAX = 10
const ORDINAL = 'odradek_ordinal'
/** The staging column with the position of the row's last record, as `PARTITION:OFFSET`. */
export const ORIGIN = 'odradek_origin'

export interface SkippedRow {
  readonly key: string
  readonly error: Error
  /** Undefined for a row that the swap could not delete, since no record has it. */
  readonly origin: { readonly partition: number; readonly offset: number } | undefined
}

export type OnSkipped = (row: SkippedRow) => Promise<void>

interface Work {
  readonly table: string
  readonly key: readonly string[]
  /** The statement for those rows of `table` that satisfy the condition. */
  statement(condition: string): string
}

interface Range {
  readonly work: Work
  readonly first: number
  readonly last: number
}

type Fault = Range & { readonly error: Error }

interface Options {
  /** Whether the statements are rolled back. */
  readonly isDryRun?: boolean
  readonly onSkipped: OnSkipped
}

/** Reports the failing rows, and removes them from their work tables. */
export async function applySkippingFaults(database: Database, works: readonly Work[], options: Options): Promise<void> {
  const ranges: Range[] = []
  for (const work of works) {
    await database.query(`ALTER TABLE ${work.table} ADD ${ORDINAL} bigint GENERATED ALWAYS AS IDENTITY UNIQUE`)
    const [[count]] = await database.query(`SELECT count(*) FROM ${work.table}`)
    if (count !== '0') ranges.push({ work, first: 1, last: Number(count) })
  }

  await database.query('SET CONSTRAINTS ALL IMMEDIATE; SAVEPOINT bisecting')
  let faults = await Array.fromAsync(apply(database, ranges))
  for (let pass = 1, before = Number.POSITIVE_INFINITY; pass < PASSES_MAX && faults.length < before; pass++) {
    before = faults.length
    faults = await Array.fromAsync(apply(database, faults.toReversed()))
  }
  if (options.isDryRun) await database.query('ROLLBACK TO bisecting')
  await database.query('RELEASE bisecting')

  for (const { work, first, error } of faults) {
    const [[key, position]] = await database.query(
      `DELETE FROM ${work.table} WHERE ${ORDINAL} = ${first} RETURNING ROW(${quoteNames(work.key)})::text, ${ORIGIN}`
    )
    const [partition, offset] = position?.split(':').map(Number) ?? []
    await options.onSkipped({ key: String(key), error, origin: position ? { partition, offset } : undefined })
  }
}

async function* apply(database: Database, ranges: readonly Range[]): AsyncGenerator<Fault> {
  for (const range of ranges) {
    const { work, first, last } = range
    await database.query('SAVEPOINT part')
    try {
      await database.query(`${work.statement(`${ORDINAL} BETWEEN ${first} AND ${last}`)}; RELEASE part`)
    } catch (error) {
      if (!isRowFault(error)) throw error
      await database.query('ROLLBACK TO part; RELEASE part')
      const middle = Math.floor((first + last) / 2)
      if (first === last) yield { ...range, error }
      else
        yield* apply(database, [
          { work, first, last: middle },
          { work, first: middle + 1, last }
        ])
    }
  }
}
