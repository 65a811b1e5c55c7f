// Recognises keys that can be compared as strings, without asking the database.

import type { Text } from '../database.ts'
import type { TargetColumn } from './sink-catalog.ts'

const INTEGER = /^(?:0|-?[1-9]\d*)$/
const CANONICAL: Readonly<Record<string, RegExp>> = {
  int2: INTEGER,
  int4: INTEGER,
  int8: INTEGER,
  numeric: INTEGER,
  bool: /^(?:true|false)$/,
  uuid: /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/,
  bytea: /^\\x[0-9a-f]*$/,
  date: /^\d{4}-\d\d-\d\d$/,
  timestamp: /^\d{4}-\d\d-\d\d (?!24)\d\d:\d\d:[0-5]\d\.\d{6}\+00$/,
  timestamptz: /^\d{4}-\d\d-\d\d (?!24)\d\d:\d\d:[0-5]\d\.\d{6}Z$/,
  text: /^/,
  // PostgreSQL removes trailing spaces that exceed the length, and ignores them in char(n).
  varchar: /(?<! )$/,
  bpchar: /(?<! )$/
}

/** Whether two keys that pass this test are equal in the column only if they are equal as strings. */
export function isCanonicalKey(column: TargetColumn | undefined, text: Text): boolean {
  if (column === undefined || text === null || column.isArray || !text.isWellFormed()) return false
  const rounds = column.category === 'D' && column.modifier >= 0 && column.modifier < 6
  return column.category === 'E' || (!rounds && CANONICAL[column.type]?.test(text) === true)
}
