// Splits the input of the control channel into lines, without ever holding more than one line's limit.

export const LINE_BYTES_MAX = 1024 * 1024
const NEWLINE = 10

/** Yields undefined for a line that is too long. Data after the last line break is a line too. */
export async function* readLines(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array | undefined> {
  let pieces: Uint8Array[] = []
  let length = 0
  const add = (piece: Uint8Array): void => {
    length += piece.length
    if (length <= LINE_BYTES_MAX) pieces.push(piece)
  }
  const take = (): Uint8Array | undefined => {
    const line = length <= LINE_BYTES_MAX ? Buffer.concat(pieces) : undefined
    pieces = []
    length = 0
    return line
  }

  for await (const chunk of input) {
    let start = 0
    for (let end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE, start)) {
      add(chunk.subarray(start, end))
      yield take()
      start = end + 1
    }
    add(chunk.subarray(start))
  }
  if (length > 0) yield take()
}
