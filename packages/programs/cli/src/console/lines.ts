// Splits a UTF-8 stream into lines at LF, CR or CRLF, with backpressure: the stream is read only as fast as the lines
// are consumed.
import { StringDecoder } from 'node:string_decoder'
import { ToolError } from '../tool/tool.ts'

/** In characters. Longer lines could not be sent. */
const LINE_LENGTH_MAX = 128 * 1024 * 1024

/** Groups of lines that arrived together, in order. Data after the last line break is a line too. */
export async function* readLines(input: AsyncIterable<Uint8Array>): AsyncGenerator<readonly string[]> {
  const decoder = new StringDecoder('utf8')
  // Pieces of the incomplete line.
  let pieces: string[] = []
  let length = 0
  let endsWithReturn = false
  for await (const chunk of input) {
    let text = decoder.write(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length))
    if (text === '') continue
    if (endsWithReturn && text.startsWith('\n')) text = text.slice(1)
    endsWithReturn = text.endsWith('\r')
    const lines = text.split(/\r\n|\n|\r/)
    length += lines[0].length
    if (length > LINE_LENGTH_MAX)
      throw new ToolError(`A line of more than ${LINE_LENGTH_MAX} characters is too long for a record`)
    pieces.push(lines[0])
    if (lines.length === 1) continue
    lines[0] = pieces.join('')
    const rest = lines.pop() as string
    pieces = [rest]
    length = rest.length
    yield lines
  }
  const last = pieces.join('') + decoder.end()
  if (last !== '') yield [last]
}
