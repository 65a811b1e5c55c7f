// Object operations on one bucket, for tiered storage, backups and the sinks.
//
// A success status is not enough. A listing must be complete, a range must match the request, and an object is missing
// only if S3 returns NoSuchKey. Otherwise a proxy's error page or a truncated response could look like an empty folder
// or a deleted object. The `BucketOwner` chooses the retry policy and the error types.
import { hash } from 'node:crypto'
import type { HttpResponse } from '@odradek/world'
import { isS3Success, S3Client, type S3ClientOptions, type S3Request } from './s3-client.ts'
import { type S3Wording, s3ErrorCode, s3ErrorKind } from './s3-errors.ts'

const ERROR_BYTES_MAX = 64 * 1024
const LIST_BYTES_MAX = 4 * 1024 * 1024
const PARTIAL_CONTENT = 206
const NOT_FOUND = 404
const RANGE_NOT_SATISFIABLE = 416
const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

export interface BucketRequest extends S3Request {
  /** Error statuses to return as responses instead of throwing. */
  readonly accepts?: readonly number[]
  /** An S3 error code to return as a response instead of throwing. */
  readonly acceptsCode?: string
}

type RequestOptions = Omit<BucketRequest, 'method' | 'key' | 'body'>

export interface BucketOwner {
  readonly wording: S3Wording
  /** Calls `attempt`, with any retries. `attempt` throws a BucketRefusal or a network error. */
  perform(request: BucketRequest, attempt: (request: BucketRequest) => Promise<HttpResponse>): Promise<HttpResponse>
  /** Creates the error for a malformed success response. `problem` continues a sentence about the bucket. */
  malformedError(problem: string): Error
}

/** The bucket has responded with an error. The message has its code in brackets, and what to do about it. */
export class BucketRefusal extends Error {
  readonly response: HttpResponse

  constructor(explanation: string, response: HttpResponse) {
    super(explanation)
    this.response = response
  }

  get isTemporary(): boolean {
    return s3ErrorKind(this.response) === 'temporary'
  }
}

/** Other stores seldom have host names for buckets, and Amazon's certificate covers only simple names. */
export function needsPathStyle(name: string, endpoint: string | undefined): boolean {
  return endpoint !== undefined || !/^[a-z0-9-]+$/.test(name)
}

export class Bucket {
  readonly #client: S3Client
  readonly #owner: BucketOwner

  constructor(options: S3ClientOptions, owner: BucketOwner) {
    this.#client = new S3Client(options)
    this.#owner = owner
  }

  /** Resolves to a success response, or to an error response that the request accepts. */
  send(request: BucketRequest): Promise<HttpResponse> {
    return this.#owner.perform(request, async ({ accepts = [], acceptsCode, ...sent }) => {
      const response = await this.#client.send(sent)
      const hasAcceptedCode = acceptsCode !== undefined && s3ErrorCode(response) === acceptsCode
      if (isS3Success(sent, response) || accepts.includes(response.status) || hasAcceptedCode) return response
      throw new BucketRefusal(this.#client.explain(response, this.#owner.wording, sent), response)
    })
  }

  /** The headers of an object; undefined when it does not exist. */
  async head(key: string, options: RequestOptions = {}): Promise<HttpResponse['headers']> {
    const { status, headers = {} } = await this.send({ ...options, method: 'HEAD', key, accepts: [NOT_FOUND] })
    return status === NOT_FOUND ? undefined : headers
  }

  /** Undefined when the object does not exist. */
  async get(key: string, options: RequestOptions): Promise<Buffer | undefined> {
    const response = await this.send({ ...options, method: 'GET', key, acceptsCode: 'NoSuchKey' })
    return isS3Success({ method: 'GET' }, response) ? response.body : undefined
  }

  /**
   * Exactly these bytes, at least one; undefined when the object does not exist.
   * With `wholeBytesMax`, a store may ignore the range and send an object of that size.
   */
  async getRange(
    key: string,
    { position, length }: { readonly position: number; readonly length: number },
    { wholeBytesMax, ...options }: RequestOptions & { readonly wholeBytesMax?: number }
  ): Promise<Buffer | undefined> {
    const range = `${position}-${position + length - 1}`
    const response = await this.send({
      ...options,
      method: 'GET',
      key,
      headers: { range: `bytes=${range}` },
      expectedBytes: length,
      bodyBytesMax: Math.max(length, wholeBytesMax ?? ERROR_BYTES_MAX),
      accepts: [RANGE_NOT_SATISFIABLE],
      acceptsCode: 'NoSuchKey'
    })
    const { status, headers, body } = response
    if (status >= 300 && status !== RANGE_NOT_SATISFIABLE) return undefined

    let bytes: Buffer | undefined
    if (status === PARTIAL_CONTENT) {
      if (String(headers?.['content-range']).startsWith(`bytes ${range}/`)) bytes = body
    } else if (status !== RANGE_NOT_SATISFIABLE) {
      if (wholeBytesMax !== undefined) bytes = body.subarray(position, position + length)
      else if (position === 0) bytes = body
    }
    if (bytes?.length === length) return bytes
    throw this.#owner.malformedError(`does not return the bytes ${range} of ${lastPart(key)}`)
  }

  /** Sends the body with its MD5, which the store checks, and which buckets with Object Lock require. */
  async put(
    key: string,
    body: Buffer,
    { md5 = hash('md5', body, 'base64'), ...options }: RequestOptions & { readonly md5?: string }
  ): Promise<HttpResponse> {
    const headers = { ...options.headers, 'content-md5': md5 }
    const response = await this.send({ ...options, method: 'PUT', key, headers, body })

    const isWebPage = response.status < 300 && /<(!doctype )?html/i.test(response.body.toString('utf8', 0, 1024))
    if (isWebPage) throw this.#owner.malformedError(`responds with a web page, and has not stored ${lastPart(key)}`)
    return response
  }

  async delete(key: string, options: RequestOptions = {}): Promise<void> {
    await this.send({ ...options, method: 'DELETE', key, acceptsCode: 'NoSuchKey' })
  }

  /** The last parts of the keys that start with `prefix`, without those in deeper folders. */
  async list(prefix: string, options: RequestOptions = {}): Promise<string[]> {
    const folder = prefix.slice(0, prefix.lastIndexOf('/') + 1)
    const names: string[] = []
    for await (const xml of this.#listPages({ prefix }, options)) {
      const keys = xmlTexts(xml, 'Key').filter((key) => key === folder + lastPart(key))
      names.push(...keys.map(lastPart))
    }
    return names
  }

  /** The names of the folders directly below `prefix`, which ends with a slash. */
  async listFolders(prefix: string, options: RequestOptions = {}): Promise<string[]> {
    const names: string[] = []
    for await (const xml of this.#listPages({ prefix, delimiter: '/' }, options)) {
      // A page also repeats the prefix of its request.
      const paths = xmlTexts(xml, 'Prefix').filter((path) => path !== prefix)
      names.push(...paths.map((path) => path.slice(prefix.length, -1)))
    }
    return names
  }

  /** Whether any key starts with `prefix`. */
  async hasObjects(prefix: string): Promise<boolean> {
    for await (const xml of this.#listPages({ prefix, 'max-keys': '1' }, {})) {
      if (xmlTexts(xml, 'Key').length > 0) return true
    }
    return false
  }

  async *#listPages(filter: Record<string, string>, options: RequestOptions): AsyncGenerator<string> {
    const usedTokens = new Set<string>()
    let query: Record<string, string> = { 'list-type': '2', ...filter }
    for (;;) {
      const { body } = await this.send({ ...options, method: 'GET', key: '', query, bodyBytesMax: LIST_BYTES_MAX })
      const xml = String(body)
      if (!xml.includes('</ListBucketResult>')) throw this.#owner.malformedError('does not list its objects')
      yield xml

      if (xmlTexts(xml, 'IsTruncated')[0] !== 'true') return
      const [token] = xmlTexts(xml, 'NextContinuationToken')
      if (token === undefined || usedTokens.has(token))
        throw this.#owner.malformedError('does not return the next page of its object list')
      usedTokens.add(token)
      query = { ...query, 'continuation-token': token }
    }
  }
}

const lastPart = (key: string): string => key.slice(key.lastIndexOf('/') + 1)

/** The texts of all elements with this name. */
export function xmlTexts(xml: string, element: string): string[] {
  return [...xml.matchAll(new RegExp(`<${element}>([^<]*)<`, 'g'))].map(([, text]) =>
    text.replace(/&(?:#(\d{1,4})|(\w+));/g, (entity, code, name) =>
      code === undefined ? (ENTITIES[name] ?? entity) : String.fromCharCode(Number(code))
    )
  )
}
