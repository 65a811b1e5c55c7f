// One row of the record list. The browser also uses this file, for records that arrive live.

import { parseExactly } from '@odradek/base/exact-json'
import type { Content, RecordView } from '@odradek/operations/contents'
import { readDeadLetter } from '@odradek/operations/dead-letter'
import { fieldsAt, parsePath } from '@odradek/operations/json-paths'
import { describeUndecoded, type Undecoded } from '@odradek/operations/undecoded'
import { type Html, html, type Part, rooted, timeAt } from './html.ts'

export interface RowOptions {
  /** The URL path of the topic's records. */
  readonly base: string
  /** The fields that have a column, such as `value.total` or `header.source`. */
  readonly columns: readonly string[]
  /** The search text to highlight. */
  readonly search?: string | undefined
}

const LINE_LENGTH_MAX = 400
const HEADER_LENGTH_MAX = 100

/** A label for a string that is empty or only whitespace. */
export function blankLabel(text: string): string | undefined {
  if (text.trim() !== '') return undefined
  return text === '' ? 'empty' : `white space: ${JSON.stringify(text.slice(0, 20))}${text.length > 20 ? '…' : ''}`
}

/** The beginning of a string, or the part that contains the search text. */
function excerpt(text: string, isCut: boolean, search = ''): Part {
  const at = search === '' ? -1 : text.indexOf(search)
  const start = at > 60 ? at - 30 : 0
  const end = start + LINE_LENGTH_MAX
  const tail = (isCut || text.length > end) && !text.slice(0, end).endsWith('…') && '…'
  if (at < 0) return [text.slice(0, end), tail]
  return html`${start > 0 && '…'}${text.slice(start, at)}<mark>${search}</mark>${text.slice(at + search.length, end)}${tail}`
}

/** Adds a tag with the format, unless it is `knownFormat`. */
export function shown(
  content: Content | null,
  { knownFormat, search }: { knownFormat?: string; search?: string } = {}
): Html {
  if (content === null) return html`<em>null</em>`
  const { decoded, text, base64, isCut } = content
  const mark = decoded === undefined && text !== undefined ? blankLabel(text) : undefined
  if (mark !== undefined) return html`<em>${mark}</em>`
  const format = decoded?.format ?? (base64 === undefined ? undefined : 'base64')
  const line = excerpt(decoded?.text ?? text ?? base64 ?? '', isCut && decoded === undefined, search)
  return html`<span>${line}${format !== undefined && format !== knownFormat && html` <small class="tag">${format}</small>`}</span>`
}

export function showReason(record: RecordView): Html | false {
  const reason = readDeadLetter(record)?.reason
  return reason !== undefined && html`<small class="bad">${reason}</small>`
}

const OUTCOMES = {
  aborted: html`<small class="tag error" title="Its transaction was aborted. Consumers with read_committed skip it">aborted</small> `,
  pending: html`<small class="tag warning" title="Its transaction, or an earlier one in the partition, is still open">pending</small> `,
  unknown: html`<small class="tag warning" title="The outcome of its transaction could not be read">may be aborted</small> `
}

/** Marks a record that consumers with `read_committed` may not receive. */
export const outcomeTag = ({ transaction }: RecordView): Html | false =>
  transaction !== undefined && transaction !== 'committed' && OUTCOMES[transaction]

/** The script updates this note while a search continues. */
export const undecodedNote = (undecoded: Undecoded | undefined): Html | false =>
  undecoded !== undefined &&
  html`<p class="note warning" id="undecoded" data-count="${undecoded.count}" data-reason="${undecoded.reason}">${describeUndecoded(undecoded)}</p>`

export function headerLine({ headers, omittedHeaders }: RecordView): Html | false {
  const text = (value: Content | null) =>
    value?.text?.slice(0, HEADER_LENGTH_MAX) ?? (value === null ? 'null' : `${value.size} bytes`)
  const all = headers.map(({ key, value }) => `${key.slice(0, HEADER_LENGTH_MAX)}: ${text(value)}`)
  return (
    all.length > 0 &&
    html`<small>${all.join(' · ')}${omittedHeaders !== undefined && ` and ${omittedHeaders} more`}</small>`
  )
}

export function fieldCell(record: RecordView, column: string): Part {
  const [kind, ...path] = parsePath(column)
  if (kind.startsWith('header'))
    return record.headers.findLast(({ key }) => key === column.slice(kind.length + 1))?.value?.text
  const content = kind === 'key' ? record.key : record.value
  try {
    const found = fieldsAt(parseExactly(content?.decoded?.text ?? content?.text ?? ''), path)
    return found.map((one) => (typeof one === 'string' ? one : JSON.stringify(one))).join(', ')
  } catch {
    return content?.isCut && html`<em title="The record is too long for a list: open it">…</em>`
  }
}

export function recordRow(record: RecordView, { base, columns, search }: RowOptions): Html {
  const { partition, offset, timestamp, key, value } = record
  const open = html`<button type="button" class="open" aria-expanded="false" aria-label="Open offset ${offset} of partition ${partition}"></button>`
  const keyText = shown(key, { knownFormat: value?.decoded?.format, search })
  const fields = columns.map((column) => html`<td class="field">${fieldCell(record, column)}</td>`)
  return html`<tr data-position="${partition}/${offset}"><td class="time">${open}${timeAt(timestamp, true)}</td><td class="number">${partition}</td>
<td class="number"><a href="${rooted(base)}/${partition}/${offset}">${offset}</a></td>
<td class="key">${keyText}</td>${fields}<td class="value">${outcomeTag(record)}${shown(value, { search })}${showReason(record) || headerLine(record)}</td></tr>`
}
