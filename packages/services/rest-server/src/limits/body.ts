// Reads the body of one request, within the size limit and the memory budget that all callers share.
import { isUtf8 } from 'node:buffer'
import type { FairShare } from '@odradek/base'
import { HttpError, readHeader } from '@odradek/http'
import type { ServedRequest } from '@odradek/world'

/** A body up to this size is always admitted, so large uploads cannot shut out ordinary sends. */
export const SMALL_BODY_BYTES = 8192

export class Body {
  readonly #request: ServedRequest
  readonly #memory: FairShare
  readonly #owner: string
  #bytes = 0

  constructor(request: ServedRequest, memory: FairShare, owner: string) {
    this.#request = request
    this.#memory = memory
    this.#owner = owner
  }

  async readText(bytesMax: number, onBytes: (bytes: number) => void): Promise<string> {
    const tooLarge = () => new HttpError(413, `The body is larger than request.max.bytes (${bytesMax})`)
    if (Number(readHeader(this.#request, 'content-length')) > bytesMax) throw tooLarge()
    if ((readHeader(this.#request, 'content-encoding') ?? 'identity') !== 'identity')
      throw new HttpError(415, 'The body must not be compressed')

    const chunks: Buffer[] = []
    for await (const chunk of this.#request.body) {
      onBytes(chunk.length)
      const bytes = this.#bytes + chunk.length
      if (bytes > bytesMax) throw tooLarge()
      if (bytes > SMALL_BODY_BYTES && !this.#memory.hasRoom(this.#owner, chunk.length))
        throw new HttpError(503, 'The memory for requests is full, and nothing was stored: try again')
      this.#memory.add(this.#owner, chunk.length)
      this.#bytes = bytes
      chunks.push(chunk)
    }

    const body = chunks.length === 1 ? chunks[0] : Buffer.concat(chunks)
    if (!isUtf8(body)) throw new HttpError(400, 'The body is not UTF-8')
    return body.toString()
  }

  release(): void {
    if (this.#bytes > 0) this.#memory.add(this.#owner, -this.#bytes)
    this.#bytes = 0
  }
}
