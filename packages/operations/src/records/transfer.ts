// Export of records as JSON lines, CSV or a workbook.
import { addAbortListener } from 'node:events'
import type { ConsumerRecord } from '@odradek/client'
import type { Clients } from '../cluster/clients.ts'
import { readPartitions } from '../cluster/partitions.ts'
import { Refusal } from '../refusal.ts'
import { type Content, createViewer, type RecordView } from './contents.ts'
import { createFinder } from './finder.ts'
import { type LiveQuery, readAll } from './read.ts'
import { toJson } from './record-json.ts'
import { addUndecoded, describeUndecoded, type Undecoded } from './undecoded.ts'
import { type Row, WORKBOOK_TYPE, writeWorkbook } from './workbook.ts'

/**
 * A spreadsheet would evaluate a cell that starts like a formula. In a locale with a different separator it ignores the
 * quotes, and starts a new cell after each semicolon, tab and line break.
 */
const FORMULA_START = /^(?=\s*[=+\-@]|[\t\r])|(?<=[;\t\r\n])(?="* *[=+\-@])/g
const CHUNK_LENGTH = 65_536

const COLUMN_WIDTHS = { time: 26, partition: 10, offset: 12, key: 24, value: 80, headers: 30 }

export const EXPORT_TYPES: Readonly<Record<string, string>> = {
  jsonl: 'application/x-ndjson',
  csv: 'text/csv',
  xlsx: WORKBOOK_TYPE
}

interface ExportOptions {
  readonly format: string
  /** Ends a table with a row about the records that the search could not check. JSON lines contain only records. */
  readonly reportsUndecoded?: boolean
  readonly signal: AbortSignal
}

/**
 * JSON lines preserve every byte, and tables contain the displayed form. The first chunk is yielded after the first
 * match, so that a refusal precedes the response.
 */
export async function* exportRecords(
  clients: Clients,
  query: LiveQuery,
  { format, reportsUndecoded = false, signal }: ExportOptions
): AsyncGenerator<string | Uint8Array> {
  let undecoded: Undecoded | undefined
  let postponed: Undecoded | undefined
  const countUndecoded = (reason: string, _: ConsumerRecord, isOutage: boolean) => {
    if (isOutage) postponed = addUndecoded(postponed, { count: 1, reason })
    undecoded = addUndecoded(undecoded, { count: 1, reason })
  }
  const find = query.search === undefined ? undefined : createFinder(query, clients.decoder, countUndecoded)
  const view = createViewer(query.topic, clients.decoder)
  const row = async (record: ConsumerRecord) => toRow(await view(record))
  await readPartitions(clients.admin, query.topic)

  await using records = readAll(clients, { ...query, from: query.from === 'newest' ? 'oldest' : query.from }, signal)
  async function nextMatch(): Promise<ConsumerRecord | undefined> {
    for (let next = await records.next(); next.done !== true; next = await records.next()) {
      if (find === undefined || (await find(next.value)) !== undefined) return next.value
    }
    signal.throwIfAborted()
    return undefined
  }

  const first = nextMatch()
  // A caller that has gone never asks for the next chunk, so nothing else would close the consumer.
  using _ = addAbortListener(signal, () => void records.return(undefined).catch(() => {}))
  const isEmpty = await first.then(
    (record) => record === undefined,
    (error) => {
      if (!signal.aborted) throw error
    }
  )
  // During an outage of the registry, an empty file would hide records that match. Other undecoded records never match.
  const hasReport = reportsUndecoded && format !== 'jsonl'
  if (isEmpty && !hasReport && postponed !== undefined)
    throw new Refusal('CONFLICT', `Nothing was exported. ${describeUndecoded(postponed)}`)

  async function* selected<T>(convert: (record: ConsumerRecord) => Promise<T>): AsyncGenerator<T> {
    for (let record = await first; record !== undefined; record = await nextMatch()) yield convert(record)
  }

  async function* rows(): AsyncGenerator<Row> {
    yield* selected(row)
    if (hasReport && undecoded !== undefined) yield ['', '', '', '', describeUndecoded(undecoded), '']
  }

  if (format === 'xlsx') return yield* writeWorkbook(COLUMN_WIDTHS, rows())
  const isCsv = format === 'csv'
  // Excel reads UTF-8 only after a byte order mark.
  yield isCsv ? `\ufeff${Object.keys(COLUMN_WIDTHS)}\r\n` : ''
  let chunk = ''
  for await (const line of isCsv ? rows() : selected(async (record) => `${toJson(record)}\n`)) {
    chunk += typeof line === 'string' ? line : csvLine(line)
    if (chunk.length < CHUNK_LENGTH) continue
    yield chunk
    chunk = ''
  }
  yield chunk
}

function toRow({ timestamp, partition, offset, key, value, headers }: RecordView): Row {
  const shown = (content: Content | null): string => content?.decoded?.text ?? content?.text ?? content?.base64 ?? ''
  const time = timestamp < 0 || timestamp > 8.64e15 ? '' : new Date(timestamp).toISOString()
  const texts = [shown(key), shown(value), headers.map((one) => `${one.key}: ${shown(one.value)}`).join('\n')]
  return [time, partition, offset, ...texts]
}

function csvLine([time, partition, offset, ...texts]: Row): string {
  const cells = texts.map((text) => `"${String(text).replace(FORMULA_START, "'").replaceAll('"', '""')}"`)
  return `${[time, partition, offset, ...cells].join()}\r\n`
}
