// AWS Signature Version 4.
import { createHmac, hash } from 'node:crypto'
import type { AwsCredentials } from './credentials.ts'

export const SIGNATURE_ALGORITHM = 'AWS4-HMAC-SHA256'

export interface SignedRequest {
  readonly method: string
  /** Encoded. */
  readonly path: string
  /** Encoded, in the order of the names. */
  readonly query: string
  /** Keyed by lowercase header name. */
  readonly headers: Readonly<Record<string, string>>
  readonly payloadHash: string
}

/** Signs for one service, region and time. */
export class AwsSigner {
  /** The value of X-Amz-Date. */
  readonly time: string
  /** The value of X-Amz-Credential. */
  readonly credential: string
  readonly #scope: readonly string[]
  readonly #secret: string

  constructor(options: { service: string; region: string; credentials: AwsCredentials; nowMs: number }) {
    this.time = new Date(options.nowMs).toISOString().replace(/[-:]|\.\d+/g, '')
    this.#scope = [this.time.slice(0, 8), options.region, options.service, 'aws4_request']
    this.credential = [options.credentials.accessKeyId, ...this.#scope].join('/')
    this.#secret = options.credentials.secretAccessKey
  }

  sign({ method, path, query, headers, payloadHash }: SignedRequest): { signedHeaders: string; signature: string } {
    const names = Object.keys(headers).sort()
    const lines = names.map((name) => `${name}:${headers[name].trim().replace(/\s+/g, ' ')}`)
    const signedHeaders = names.join(';')
    const request = [method, path, query, ...lines, '', signedHeaders, payloadHash].join('\n')
    const signed = [SIGNATURE_ALGORITHM, this.time, this.#scope.join('/'), hash('sha256', request)].join('\n')
    const signature = [...this.#scope, signed].reduce(
      (key, part) => createHmac('sha256', key).update(part).digest(),
      Buffer.from(`AWS4${this.#secret}`)
    )
    return { signedHeaders, signature: signature.toString('hex') }
  }
}

/** AWS leaves only the unreserved characters of RFC 3986 unencoded. */
export function encodeComponent(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`)
}

export function encodeQuery(query: readonly (readonly [name: string, value: string])[]): string {
  return query.map(([name, value]) => `${name}=${encodeComponent(value)}`).join('&')
}
