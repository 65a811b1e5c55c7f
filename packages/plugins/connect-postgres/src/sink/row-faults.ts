// Distinguishes the errors that one row causes from those of the table or the server.

import { DataError } from '@odradek/connect'
import { quoteName, SqlError } from '../database.ts'
import type { FittedRow } from './sink-tables.ts'

/**
 * SQLSTATEs: one key in two spellings, bad values, constraints, check options, size limits, RAISE in a trigger, and a
 * reserved column name.
 */
const ROW_FAULTS = /^(?:21|22|23|44|54|P0001|42701)/

/** The input functions of some types, such as tsvector, report a bad value as a syntax error. */
export const isRowFault = (error: unknown): error is Error =>
  error instanceof DataError || (error instanceof SqlError && (ROW_FAULTS.test(error.state) || error.state === '42601'))

/** PostgreSQL's error for a NUL character in a string identifies no column. Other errors are returned unchanged. */
export function explainNul(error: Error, { table, key, others, values }: FittedRow): Error {
  const index = values.findIndex((value) => value?.includes('\0'))
  if (!(error instanceof SqlError) || error.state !== '22021' || index < 0) return error

  const column = `the column ${quoteName([...key, ...others][index])} of ${table}`
  const remedy = 'set errors.tolerance=all and errors.deadletterqueue.topic.name to skip such records'
  return new SqlError(`${column} cannot store a NUL character (${error.message}): ${remedy}`, error.state)
}
