// Export of records as JSON lines, CSV or a workbook.
import { addAbortListener } from 'node:events'
import type { ConsumerRecord } from '@odradek/client'
import type { Clients } from '../cluster/clients.ts'
import { readPartitions } from '../cluster/partitions.ts'
import { type Content, createViewer, type RecordView } from './contents.ts'
import { createFinder } from './finder.ts'
import { type LiveQuery, readAll } from './read.ts'
import { toJson, UNDECODED_FIELD } from './record-json.ts'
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

/**
 * JSON lines preserve every byte, and tables contain the displayed form. The first chunk is yielded after the first
 * record is read, so that a refusal precedes the response.
 */
export async function* exportRecords(
  clients: Clients,
  query: LiveQuery,
  { format, signal }: { format: string; signal: AbortSignal }
): AsyncGenerator<string | Uint8Array> {
  let undecoded: Undecoded | undefined
  const countUndecoded = (reason: string) => {
    undecoded = addUndecoded(undecoded, { count: 1, reason })
  }
  const find = query.search === undefined ? undefined : createFinder(query, clients.decoder, countUndecoded)
  const view = createViewer(query.topic, clients.decoder)
  const row = async (record: ConsumerRecord) => toRow(await view(record))
  await readPartitions(clients.admin, query.topic)

  await using records = readAll(clients, { ...query, from: query.from === 'newest' ? 'oldest' : query.from }, signal)
  const first = records.next()
  // A caller that has gone never asks for the next chunk, so nothing else would close the consumer.
  using _ = addAbortListener(signal, () => void records.return(undefined).catch(() => {}))
  await first.catch((error) => {
    if (!signal.aborted) throw error
  })

  async function* selected<T>(convert: (record: ConsumerRecord) => Promise<T>): AsyncGenerator<T> {
    for (let next = await first; next.done !== true; next = await records.next()) {
      if (find === undefined || (await find(next.value)) !== undefined) yield convert(next.value)
    }
    signal.throwIfAborted()
  }

  async function* rows(): AsyncGenerator<Row> {
    yield* selected(row)
    if (undecoded !== undefined) yield ['', '', '', '', describeUndecoded(undecoded), '']
  }

  // The report is a field of the last line, so that a file with matches contains only records.
  async function* jsonLines(): AsyncGenerator<string> {
    let last: string | undefined
    for await (const line of selected(async (record) => toJson(record))) {
      if (last !== undefined) yield `${last}\n`
      last = line
    }
    if (undecoded !== undefined) last = JSON.stringify({ ...JSON.parse(last ?? '{}'), [UNDECODED_FIELD]: undecoded })
    if (last !== undefined) yield `${last}\n`
  }

  if (format === 'xlsx') return yield* writeWorkbook(COLUMN_WIDTHS, rows())
  const isCsv = format === 'csv'
  // Excel reads UTF-8 only after a byte order mark.
  yield isCsv ? `\ufeff${Object.keys(COLUMN_WIDTHS)}\r\n` : ''
  let chunk = ''
  for await (const line of isCsv ? rows() : jsonLines()) {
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
