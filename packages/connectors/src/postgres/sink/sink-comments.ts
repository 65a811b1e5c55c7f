// What the sink remembers in the comment of a column: `Strings stay strings. Written by the topics orders, returns`. Both parts are optional.

import { quoteName } from '../database.ts'

/** Marks a column of JSON as one for a field's values, so that the string "123" does not become a number there. */
export const VALUES_MARK = 'Strings stay strings.'
const TOPICS_NOTE = 'Written by the topics '

type Comment = string | null | undefined

const withoutMark = (comment: Comment): string => (comment ?? '').replace(VALUES_MARK, '').trim()

export const withValuesMark = (comment: Comment): string => `${VALUES_MARK} ${withoutMark(comment)}`.trim()

export function notedTopics(comment: Comment): string[] {
  const text = withoutMark(comment)
  return text.startsWith(TOPICS_NOTE) ? text.slice(TOPICS_NOTE.length).split(', ') : []
}

/** Undefined if the comment names the topic already, or is that of a person. */
export function withTopic(comment: Comment, topic: string): string | undefined {
  const topics = notedTopics(comment)
  const isOfPerson = topics.length === 0 && withoutMark(comment) !== ''
  if (isOfPerson || topics.includes(topic)) return undefined

  const note = TOPICS_NOTE + [...topics, topic].join(', ')
  return comment?.includes(VALUES_MARK) ? withValuesMark(note) : note
}

/** `table` is quoted already. */
export function commentStatement({ table, name }: { table: string; name: string }, text: string): string {
  return `COMMENT ON COLUMN ${table}.${quoteName(name)} IS E'${text.replace(/['\\]/g, '$&$&')}'`
}
