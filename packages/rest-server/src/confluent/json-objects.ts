// Splits a stream of concatenated JSON objects, with optional whitespace between them, without parsing the objects.
import { ProxyCode, ProxyError } from './errors.ts'

const [OPEN, CLOSE, QUOTE, BACKSLASH, SPACE] = Buffer.from('{}"\\ ')

/**
 * Throws if the stream contains anything but objects, ends inside an object, or has an object larger than `bytesMax`.
 * Calls `reserve` before buffering any bytes.
 */
export async function* splitObjects(
  pieces: AsyncIterable<Buffer>,
  bytesMax: number,
  reserve: (bytes: number) => void
): AsyncGenerator<Buffer> {
  const scanner = new Scanner()
  let parts: Buffer[] = []
  let bytes = 0
  const keep = (part: Buffer): void => {
    bytes += part.length
    if (bytes > bytesMax) throw new ProxyError(413, `A record may have at most ${bytesMax} bytes of JSON`)
    reserve(part.length)
    parts.push(part)
  }

  for await (const piece of pieces) {
    let start = 0
    for (let end = scanner.findEnd(piece, start); end >= 0; end = scanner.findEnd(piece, start)) {
      keep(piece.subarray(start, end))
      const object = Buffer.concat(parts)
      yield object.subarray(object.indexOf(OPEN))
      parts = []
      bytes = 0
      start = end
    }
    if (scanner.isInObject) keep(piece.subarray(start))
  }
  if (scanner.isInObject) throw new ProxyError(ProxyCode.BAD_REQUEST, 'The request ends within a record')
}

class Scanner {
  /** The remaining bytes of the mark that may precede the records. */
  readonly #byteOrderMark = [...Buffer.from('\ufeff')]
  #depth = 0
  #isInString = false
  #isEscaped = false

  get isInObject(): boolean {
    return this.#depth > 0
  }

  /** The index after the next object, or -1 when the piece ends before it. */
  findEnd(piece: Buffer, start: number): number {
    for (let at = start; at < piece.length; at++) {
      const byte = piece[at]
      if (this.#isInString) {
        this.#isInString = this.#isEscaped || byte !== QUOTE
        this.#isEscaped = !this.#isEscaped && byte === BACKSLASH
      } else if (byte === OPEN) {
        this.#depth++
      } else if (this.#depth === 0) {
        if (byte === this.#byteOrderMark[0]) this.#byteOrderMark.shift()
        else if (byte > SPACE)
          throw new ProxyError(ProxyCode.BAD_REQUEST, 'Records are JSON objects without commas between them')
      } else if (byte === QUOTE) {
        this.#isInString = true
      } else if (byte === CLOSE && --this.#depth === 0) {
        return at + 1
      }
    }
    return -1
  }
}
