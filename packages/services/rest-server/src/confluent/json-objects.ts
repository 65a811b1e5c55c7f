// Splits a stream of concatenated JSON objects, with optional whitespace between them, without parsing the objects.
import { JsonSplitter } from '@odradek/base'
import { ProxyCode, ProxyError } from './errors.ts'

const [OPEN] = Buffer.from('{')

/**
 * Throws if the stream contains anything but objects, ends inside an object, or has an object larger than `bytesMax`.
 * Calls `reserve` before buffering any bytes.
 */
export async function* splitObjects(
  pieces: AsyncIterable<Buffer>,
  bytesMax: number,
  reserve: (bytes: number) => void
): AsyncGenerator<Buffer> {
  const splitter = new JsonSplitter({
    check(part, heldBytes) {
      if (heldBytes === 0 && part[0] !== OPEN)
        throw new ProxyError(ProxyCode.BAD_REQUEST, 'Records are JSON objects without commas between them')
      if (heldBytes + part.length > bytesMax)
        throw new ProxyError(413, `A record may have at most ${bytesMax} bytes of JSON`)
      reserve(part.length)
    }
  })
  for await (const piece of pieces) yield* splitter.read(piece)
  if (!splitter.isComplete) throw new ProxyError(ProxyCode.BAD_REQUEST, 'The request ends within a record')
}
