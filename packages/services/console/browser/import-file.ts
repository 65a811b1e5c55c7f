// Decodes a file for an import. JSON lines of any size are split into pieces, and other formats are one piece.

export interface ImportFile {
  readonly format: 'jsonl' | 'json' | 'csv'
  readonly encoding: string
  pieces(): AsyncGenerator<Piece>
}

export interface Piece {
  readonly lines: string
  readonly firstLine: number
  /** The first line of the next piece. Infinite for a whole file. */
  readonly nextLine: number
}

const PIECE_BYTES = 256 * 1024
/** Half of the console's limit for a request, because JSON escapes quotes and line breaks. */
const WHOLE_BYTES_MAX = 10 * 1024 * 1024
/** An array, or an object whose first line is incomplete. */
const JSON_DOCUMENT = /^\s*(\[|\{[ \t]*[\r\n])/

export async function openFile(file: File): Promise<ImportFile> {
  const head = new Uint8Array(await file.slice(0, PIECE_BYTES).arrayBuffer())
  const mark = (head[0] << 8) | head[1]
  const unicode = mark === 0xfffe ? 'utf-16le' : mark === 0xfeff ? 'utf-16be' : 'utf-8'
  const start = new TextDecoder(unicode).decode(head)
  if (start.startsWith('PK\x03\x04') || mark === 0xd0cf || mark === 0x1f8b)
    throw new Error('The file is a workbook or an archive: save it as CSV, or unpack it.')

  const isCsv = /\.[ct]sv$/i.test(file.name) || !(/\.(nd)?jsonl?$/i.test(file.name) || /^\s*[[{]/.test(start))
  const format = isCsv ? 'csv' : JSON_DOCUMENT.test(start) ? 'json' : 'jsonl'
  const lineEnd = start.includes('\r') && !start.includes('\n') ? '\r' : '\n'
  if (format === 'jsonl')
    return { format, encoding: unicode, pieces: () => readLines(file, { encoding: unicode, lineEnd }) }
  if (file.size > WHOLE_BYTES_MAX)
    throw new Error('CSV and JSON files can have at most 10 MiB here. Use JSON lines, or odradek produce.')

  const bytes = await file.arrayBuffer()
  const text = decode(new TextDecoder(unicode, { fatal: true }), bytes)
  if (text === undefined && (!isCsv || unicode !== 'utf-8')) throw notUtf8()
  // Excel saves CSV in this encoding in western locales. The preview reports the assumption.
  const encoding = text === undefined ? 'windows-1252' : unicode
  return {
    format,
    encoding,
    async *pieces() {
      yield { lines: text ?? new TextDecoder(encoding).decode(bytes), firstLine: 1, nextLine: Infinity }
    }
  }
}

const notUtf8 = () => new Error('The file is not UTF-8: save it as UTF-8.')

function decode(decoder: InstanceType<typeof TextDecoder>, bytes: ArrayBuffer, stream = false): string | undefined {
  try {
    return decoder.decode(bytes, { stream })
  } catch {
    return undefined
  }
}

async function* readLines(
  file: File,
  { encoding, lineEnd }: { encoding: string; lineEnd: string }
): AsyncGenerator<Piece> {
  const decoder = new TextDecoder(encoding, { fatal: true })
  let rest = ''
  let firstLine = 1
  for (let at = 0; at < file.size; at += PIECE_BYTES) {
    const isLast = at + PIECE_BYTES >= file.size
    const text = decode(decoder, await file.slice(at, at + PIECE_BYTES).arrayBuffer(), !isLast)
    if (text === undefined) throw notUtf8()
    const lines = (rest + text).split(lineEnd)
    rest = isLast && lines.at(-1) !== '' ? '' : (lines.pop() as string)
    if (lines.length > 0) yield { lines: lines.join('\n'), firstLine, nextLine: firstLine + lines.length }
    firstLine += lines.length
  }
}
