// The metadata that the sink stores in column comments.

import { quoteLiteral, quoteName } from '../database.ts'

/** Marks a column of JSON as one for a field's values, so that the string "123" does not become a number there. */
export const VALUES_MARK = 'Strings stay strings.'

type Comment = string | null | undefined

const withoutMark = (comment: Comment): string => (comment ?? '').replace(VALUES_MARK, '').trim()

export const withValuesMark = (comment: Comment): string => `${VALUES_MARK} ${withoutMark(comment)}`.trim()

/** `table` is quoted already. */
export function commentStatement({ table, name }: { table: string; name: string }, text: string): string {
  return `COMMENT ON COLUMN ${table}.${quoteName(name)} IS ${quoteLiteral(text)}`
}
