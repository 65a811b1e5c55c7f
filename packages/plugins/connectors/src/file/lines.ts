// Splits bytes into lines, which end with \n, \r\n or \r.
import { DataError } from '@odradek/connect'

const LINE_BYTES_MAX = 64 * 1024 * 1024
const NEWLINE = 10
const RETURN = 13

const BYTE_ORDER_MARK = '\ufeff'

/** `utf-8-sig` is Python's name for UTF-8 that may have a byte order mark. It is read like `utf-8`. */
export type Encoding = 'utf-8' | 'utf-8-sig' | 'latin1'

export interface Line {
  readonly text: string
  /** The position after the line's end. */
  readonly end: number
}

export const isLineEnd = (byte: number | undefined): boolean => byte === NEWLINE || byte === RETURN

export class LineSplitter {
  readonly #source: string
  readonly #encoding: Encoding
  #position: number
  #rest: Buffer[]
  #restBytes: number

  /** The first chunk starts at `position`, and continues the partial line in `begun`. */
  constructor(source: string, encoding: Encoding, position = 0, begun: Buffer = Buffer.alloc(0)) {
    this.#encoding = encoding
    this.#source = source
    this.#position = position - begun.length
    this.#rest = [begun]
    this.#restBytes = begun.length
  }

  /** The bytes after the last complete line. */
  get rest(): Buffer {
    return Buffer.concat(this.#rest)
  }

  /** A trailing \r may be followed by \n, so its line is not complete until more bytes arrive. */
  push(chunk: Buffer): Line[] {
    const hasEnd = chunk.includes(NEWLINE) || chunk.includes(RETURN) || this.#rest.at(-1)?.at(-1) === RETURN
    this.#rest.push(chunk)
    this.#restBytes += chunk.length
    if (!hasEnd && this.#restBytes > LINE_BYTES_MAX)
      throw new DataError(`${this.#source}: the line at ${this.#position} has more than ${LINE_BYTES_MAX} bytes`)
    if (!hasEnd) return []

    const bytes = this.rest
    if (this.#position === 0) refuseUtf16(this.#source, bytes, this.#encoding)
    const lines = split(bytes, this.#position, this.#encoding)
    const used = (lines.at(-1)?.end ?? this.#position) - this.#position
    this.#position += used
    this.#rest = [bytes.subarray(used)]
    this.#restBytes = bytes.length - used
    return lines
  }
}

/** `head` is the start of a file. UTF-16 cannot be split at single bytes, so its lines would be garbage. */
export function refuseUtf16(source: string, head: Buffer, encoding: Encoding): void {
  if (encoding === 'latin1' || !['fffe', 'feff'].includes(head.toString('hex', 0, 2))) return
  throw new DataError(
    `${source} starts with the byte order mark of UTF-16, which the file source does not read. ` +
      'Write the log as UTF-8, for example with Out-File -Encoding utf8 in PowerShell, or convert it with iconv -f UTF-16 -t UTF-8'
  )
}

/** Decodes a final line that has no line ending. Returns undefined if the bytes are not a line. */
export function unfinishedText(rest: Buffer, encoding: Encoding): string | undefined {
  if (encoding !== 'latin1' && rest.equals(Buffer.from(BYTE_ORDER_MARK))) return undefined
  return decode(rest, encoding, 0, rest.at(-1) === RETURN ? rest.length - 1 : rest.length)
}

/** Any line may start with a byte order mark, because files get concatenated. */
function decode(bytes: Buffer, encoding: Encoding, start: number, end: number): string {
  if (encoding === 'latin1') return bytes.toString(encoding, start, end)
  const text = bytes.toString('utf-8', start, end)
  return text.startsWith(BYTE_ORDER_MARK) ? text.slice(1) : text
}

export function* inBatches(lines: readonly Line[], linesMax: number): Generator<Line[]> {
  for (let at = 0; at < lines.length; at += linesMax) yield lines.slice(at, at + linesMax)
}

function split(bytes: Buffer, position: number, encoding: Encoding): Line[] {
  const lines: Line[] = []
  const find = (byte: number, from: number): number => {
    const at = bytes.indexOf(byte, from)
    return at < 0 ? bytes.length : at
  }
  let newline = -1
  let carriage = -1
  for (let start = 0; ;) {
    if (newline < start) newline = find(NEWLINE, start)
    if (carriage < start) carriage = find(RETURN, start)
    const at = Math.min(newline, carriage)
    if (at === bytes.length || (at === carriage && at + 1 === bytes.length)) return lines
    const end = at === carriage && newline === at + 1 ? at + 2 : at + 1
    lines.push({ text: decode(bytes, encoding, start, at), end: position + end })
    start = end
  }
}
