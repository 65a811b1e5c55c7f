// Offsets as lines of CSV: `topic,partition,offset`, with the group in front when there are several.
import { CsvError, parse } from 'csv-parse/sync'
import { ToolError } from '../tool/tool.ts'

export interface OffsetRow {
  readonly group?: string
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** Kafka's writer always quotes longer values. */
const UNQUOTED_MAX = 24

function quoted(text: string): string {
  const isPlain = text.length <= UNQUOTED_MAX && !/[\n\r",\s]/.test(text)
  return isPlain ? text : `"${text.replaceAll('"', '""')}"`
}

export const formatRow = ({ group, topic, partition, offset }: OffsetRow): string =>
  `${[...(group === undefined ? [] : [quoted(group)]), quoted(topic), partition, offset].join(',')}\n`

export interface CsvRow {
  /** Empty when the quotes are wrong. Such a row is the last one. */
  readonly cells: readonly string[]
  readonly line: number
}

/**
 * Parses a file that may have been edited by hand or in a spreadsheet. It accepts commas, semicolons or tabs as
 * separators, whitespace around cells, and trailing empty cells and lines.
 */
export function csvRows(text: string): readonly CsvRow[] {
  const first = /^.*/.exec(text.slice(text.search(/\S|$/)))?.[0] ?? ''
  const rows: CsvRow[] = []
  let line = 1
  try {
    parse(text, {
      delimiter: [',', ';', '\t'].find((one) => first.includes(one)) ?? ',',
      record_delimiter: ['\r\n', '\n', '\r'],
      relax_column_count: true,
      trim: true,
      on_record(cells, { lines }) {
        const width = cells.findLastIndex((cell) => cell !== '') + 1
        if (width > 0) rows.push({ cells: cells.slice(0, width), line })
        line = lines + 1
        return null
      }
    })
  } catch (error) {
    if (!(error instanceof CsvError)) throw error
    rows.push({ cells: [], line })
  }
  return rows
}

/**
 * With a single group, rows may leave out the group; the first row decides. Throws a ToolError that names the invalid
 * line.
 */
export function parseRows(text: string, onlyGroup: string | undefined): OffsetRow[] {
  const rows = csvRows(text)
  const isWithoutGroup = onlyGroup !== undefined && (rows[0]?.cells.length ?? 0) <= 3
  if (rows.length === 0) throw malformed(1, isWithoutGroup)
  return rows.map(({ cells, line }) => {
    const [group, ...rest] = isWithoutGroup ? [onlyGroup, ...cells] : cells
    const [topic, partition, offset, ...more] = rest
    const isWhole = topic !== undefined && /^\d+$/.test(partition) && /^[+-]?\d+$/.test(offset) && more.length === 0
    if (!isWhole) throw malformed(line, isWithoutGroup)
    return { group, topic, partition: Number(partition), offset: Number(offset) }
  })
}

const malformed = (line: number, isWithoutGroup: boolean): ToolError =>
  new ToolError(
    `Line ${line} of the file is not ${isWithoutGroup ? '' : 'group,'}topic,partition,offset`,
    'java.lang.RuntimeException'
  )
