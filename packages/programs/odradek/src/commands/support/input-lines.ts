// Splits a byte stream into lines. Bytes that are not UTF-8 are preserved. Only LF or CRLF terminates a line, because
// JSON does not escape the other line breaks of Unicode.
import { OdradekError } from '@odradek/base'

/** In bytes. Longer lines could not be sent. */
const LINE_BYTES_MAX = 128 * 1024 * 1024
const NEWLINE = 10
const RETURN = 13

/** Data after the last line break is a line too. The lines of JSON without any LF end with CR. */
export async function* inputLines(
  input: AsyncIterable<Uint8Array>,
  { isJson = false } = {}
): AsyncGenerator<readonly Buffer[]> {
  let pieces: Buffer[] = []
  let length = 0
  let hasNewline = false
  for await (const bytes of input) {
    const chunk = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    const lines: Buffer[] = []
    let start = 0
    for (let end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE, start)) {
      const line = chunk.subarray(start, end)
      lines.push(stripCarriageReturn(pieces.length === 0 ? line : Buffer.concat([...pieces, line])))
      if (pieces.length > 0) [pieces, length] = [[], 0]
      start = end + 1
      hasNewline = true
    }
    if (start < chunk.length) pieces.push(chunk.subarray(start))
    length += chunk.length - start
    if (length > LINE_BYTES_MAX)
      throw new OdradekError('INPUT_INVALID', `A line of more than ${LINE_BYTES_MAX} bytes is too long for a record`)
    if (lines.length > 0) yield lines
  }
  if (pieces.length === 0) return
  const rest = stripCarriageReturn(Buffer.concat(pieces))
  yield isJson && !hasNewline ? splitAtReturns(rest) : [rest]
}

function splitAtReturns(bytes: Buffer): Buffer[] {
  return bytes
    .toString('latin1')
    .split('\r')
    .map((line) => Buffer.from(line, 'latin1'))
}

const stripCarriageReturn = (line: Buffer): Buffer => (line[line.length - 1] === RETURN ? line.subarray(0, -1) : line)
