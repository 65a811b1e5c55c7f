// Objects in a bucket of S3. Each body has its Content-MD5, which the server checks, and an object counts as written
// when the server reports its size. A large object is a multipart upload, with at most three parts in memory.

import { createHash } from 'node:crypto'
import { type Bucket, xmlTexts } from '@odradek/aws'
import type { S3Settings } from '@odradek/config'
import type { Timers, World } from '@odradek/world'
import { type ByteRange, remoteCorrupt, remoteNotFound } from '../remote-storage.ts'
import { type ObjectContent, type ObjectStore, objectName, WHOLE_BYTES_MAX } from './object-store.ts'
import { openBucket } from './s3-bucket.ts'

/** S3's smallest part, so no smaller object has a multipart upload. */
const PART_BYTES_MIN = 5 * 1024 * 1024
const PARTS_IN_FLIGHT_MAX = 2
/** MD5 of this many bytes takes a quarter of a millisecond of the event loop. */
const SLICE_BYTES = 128 * 1024
const ABORT_TIMEOUT_MS = 5_000

interface Part {
  readonly body: Buffer
  readonly md5: string
  readonly isLast: boolean
}

export class S3Store implements ObjectStore {
  readonly location: string
  readonly #timers: Timers
  readonly #bucket: Bucket
  readonly #bucketName: string
  readonly #partBytes: number
  readonly #objectHeaders: Readonly<Record<string, string>>

  constructor(world: World, settings: S3Settings) {
    const { bucket, partBytes, storageClass } = settings
    this.location = `s3://${bucket}`
    this.#timers = world.timers
    this.#bucket = openBucket(world, settings)
    this.#bucketName = bucket
    this.#partBytes = partBytes
    this.#objectHeaders = {
      'content-type': 'application/octet-stream',
      ...(storageClass !== undefined && { 'x-amz-storage-class': storageClass })
    }
  }

  async put(key: string, content: ObjectContent, signal: AbortSignal): Promise<number> {
    const parts = splitIntoParts(content, this.#partBytes, this.#timers)
    const first = (await parts.next()).value as Part
    let size = first.body.length
    if (first.isLast) await this.#putBody(first, { key, headers: this.#objectHeaders, signal })
    else size = await this.#putParts(key, first, parts, signal)

    const headers = await this.#bucket.head(key, { signal })
    const stored = headers === undefined ? 'nothing' : `${headers['content-length']} bytes`
    if (stored !== `${size} bytes`)
      throw remoteCorrupt(`${this.location} has accepted ${size} bytes for ${objectName(key)}, and has ${stored}`)
    return size
  }

  async getRange(key: string, range: ByteRange, signal: AbortSignal): Promise<Buffer> {
    if (range.length === 0) return Buffer.alloc(0)
    return (await this.#bucket.getRange(key, range, { signal })) ?? this.#throwNotFound(key)
  }

  async get(key: string, signal: AbortSignal, allocate?: ByteRange['allocate']): Promise<Buffer> {
    const bytes = await this.#bucket.get(key, { bodyBytesMax: WHOLE_BYTES_MAX, signal, allocate })
    return bytes ?? this.#throwNotFound(key)
  }

  async delete(key: string, signal: AbortSignal, { bytesMax } = { bytesMax: 0 }): Promise<void> {
    if (bytesMax > PART_BYTES_MIN) await this.#abortUploads(key, signal)
    await this.#bucket.delete(key, { signal })
  }

  list(folder: string, signal: AbortSignal): Promise<string[]> {
    return this.#bucket.list(`${folder}/`, { signal })
  }

  /** The names of the folders directly below `folder`. */
  listFolders(folder: string, signal: AbortSignal): Promise<string[]> {
    return this.#bucket.listFolders(`${folder}/`, { signal })
  }

  #throwNotFound(key: string): never {
    throw remoteNotFound(`${objectName(key)} in the bucket ${this.#bucketName}`)
  }

  /** Returns the ETag. */
  async #putBody(
    { body, md5 }: Part,
    {
      key,
      ...options
    }: { key: string; query?: Record<string, string>; headers?: Record<string, string>; signal: AbortSignal }
  ): Promise<string> {
    const response = await this.#bucket.put(key, body, { ...options, md5, isPayloadUnsigned: true })
    return String(response.headers?.etag)
  }

  async #putParts(key: string, first: Part, others: AsyncIterable<Part>, signal: AbortSignal): Promise<number> {
    const start = { method: 'POST', key, query: { uploads: '' }, headers: this.#objectHeaders, signal } as const
    const [uploadId] = xmlTexts(String((await this.#bucket.send(start)).body), 'UploadId')
    if (uploadId === undefined) throw remoteCorrupt(`${this.location} starts an upload without an id`)
    const uploads: Promise<string>[] = []
    let size = 0
    const upload = (part: Part): void => {
      const etag = this.#putBody(part, { key, query: { partNumber: String(uploads.length + 1), uploadId }, signal })
      // A failure is thrown later, when this promise is awaited.
      etag.catch(() => undefined)
      uploads.push(etag)
      size += part.body.length
    }
    try {
      upload(first)
      for await (const part of others) {
        await uploads.at(-PARTS_IN_FLIGHT_MAX)
        upload(part)
      }
      const list = (await Promise.all(uploads)).map(
        (etag, index) => `<Part><PartNumber>${index + 1}</PartNumber><ETag>${etag}</ETag></Part>`
      )
      const body = Buffer.from(`<CompleteMultipartUpload>${list.join('')}</CompleteMultipartUpload>`)
      const headers = { 'content-type': 'application/xml' }
      // The upload is gone when the response to an earlier attempt was lost. The caller checks the object.
      await this.#bucket.send({
        method: 'POST',
        key,
        query: { uploadId },
        headers,
        body,
        signal,
        acceptsCode: 'NoSuchUpload'
      })
      return size
    } catch (error) {
      // A part that arrives after the abort would be kept.
      await Promise.allSettled(uploads)
      await this.#tryToAbort(key, uploadId)
      throw error
    }
  }

  /** If this fails too, `delete` finds the upload. */
  async #tryToAbort(key: string, uploadId: string): Promise<void> {
    const limit = new AbortController()
    const timer = this.#timers.schedule(ABORT_TIMEOUT_MS, () => limit.abort())
    await this.#abort(key, uploadId, limit.signal).catch(() => undefined)
    timer.cancel()
  }

  #abort(key: string, uploadId: string, signal: AbortSignal): Promise<unknown> {
    return this.#bucket.send({ method: 'DELETE', key, query: { uploadId }, signal, acceptsCode: 'NoSuchUpload' })
  }

  /** Aborts uploads left by a crashed broker. Deletion continues if listing uploads is denied or unsupported. */
  async #abortUploads(key: string, signal: AbortSignal): Promise<void> {
    const query = { prefix: key, uploads: '' }
    const { status, body } = await this.#bucket.send({
      method: 'GET',
      key: '',
      query,
      signal,
      accepts: [403, 405, 501]
    })
    if (status !== 200) return
    for (const upload of String(body).split('<Upload>').slice(1)) {
      if (xmlTexts(upload, 'Key')[0] === key) await this.#abort(key, xmlTexts(upload, 'UploadId')[0] ?? '', signal)
    }
  }
}

/** At least one part, and all but the last have `partBytes`. */
async function* splitIntoParts(content: ObjectContent, partBytes: number, timers: Timers): AsyncGenerator<Part> {
  const isWhole = Buffer.isBuffer(content)
  let body = isWhole ? content : Buffer.allocUnsafe(partBytes)
  let md5 = createHash('md5')
  let filled = 0
  for await (const piece of isWhole ? [content] : content) {
    for (let position = 0; position < piece.length;) {
      if (filled === body.length) {
        yield { body, md5: md5.digest('base64'), isLast: false }
        body = Buffer.allocUnsafe(partBytes)
        md5 = createHash('md5')
        filled = 0
      }
      const slice = piece.subarray(position, position + Math.min(SLICE_BYTES, body.length - filled))
      md5.update(slice)
      filled += isWhole ? slice.length : slice.copy(body, filled)
      position += slice.length
      if (slice.length === SLICE_BYTES) await new Promise<void>((resolve) => timers.defer(resolve))
    }
  }
  yield { body: body.subarray(0, filled), md5: md5.digest('base64'), isLast: true }
}
