// Standard input from the shells of different systems. Windows PowerShell writes UTF-16 with a byte order mark.
import { byteOrderMark } from '@odradek/base'

/**
 * Returns the same bytes, except for input with a byte order mark: the mark is removed (and reported to `report`), and
 * UTF-16 becomes UTF-8.
 */
export async function* withoutMark(
  input: AsyncIterable<Uint8Array>,
  report: (message: string) => void = () => {}
): AsyncGenerator<Uint8Array> {
  let start: Buffer | undefined = Buffer.alloc(0)
  let decoder: TextDecoder | undefined
  for await (const bytes of input) {
    let piece = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    if (start !== undefined) {
      piece = start.length === 0 ? piece : Buffer.concat([start, piece])
      start = mayBeginMark(piece) ? piece : undefined
      if (start !== undefined) continue
      const mark = byteOrderMark(piece)
      if (mark !== undefined) {
        piece = piece.subarray(mark.length)
        if (mark.encoding !== 'utf-8') decoder = new TextDecoder(mark.encoding)
        report(
          decoder === undefined
            ? 'The byte order mark before the input is removed'
            : 'The input is UTF-16 and is converted to UTF-8'
        )
      }
    }
    yield decoder === undefined ? piece : Buffer.from(decoder.decode(piece, { stream: true }))
  }
  if (start !== undefined && start.length > 0) yield start
}

/** More bytes are needed to decide. */
const mayBeginMark = ([first, second, third]: Uint8Array): boolean =>
  second === undefined
    ? [undefined, 0xef, 0xfe, 0xff].includes(first)
    : third === undefined && first === 0xef && second === 0xbb
