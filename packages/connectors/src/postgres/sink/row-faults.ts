// Distinguishes the errors that one row causes from those of the table or the server.

import { DataError } from '@odradek/connect'
import { SqlError } from '../database.ts'

/**
 * SQLSTATEs: one key in two spellings, bad values, constraints, check options, size limits, RAISE in a trigger, and a
 * reserved column name.
 */
const ROW_FAULTS = /^(?:21|22|23|44|54|P0001|42701)/

/** The input functions of some types, such as tsvector, report a bad value as a syntax error. */
export const isRowFault = (error: unknown): error is Error =>
  error instanceof DataError || (error instanceof SqlError && (ROW_FAULTS.test(error.state) || error.state === '42601'))
