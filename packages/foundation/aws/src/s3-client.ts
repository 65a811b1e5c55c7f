// Signed requests to one bucket of S3 or a compatible store. Redirects are not followed, so that no data reaches
// another host. A rejected request is retried immediately if correcting the clock skew, region or credentials can fix
// it. The caller handles backoff for a busy store.
import { hash } from 'node:crypto'
import type { Clock, HttpRequest, HttpResponse } from '@odradek/world'
import type { AwsCredentials } from './credentials.ts'
import {
  bucketRegion,
  findRemedy,
  hasErrorBody,
  type S3Wording,
  s3ErrorCode,
  s3ErrorKind,
  serverTimeMs
} from './s3-errors.ts'
import { AwsSigner, encodeComponent, encodeQuery, SIGNATURE_ALGORITHM } from './signature.ts'

export interface S3Bucket {
  readonly name: string
  readonly region: string
  /** Treats `region` as a guess, and switches to the region that the bucket reports. */
  readonly adoptsRegion?: boolean
  /** Default: that of Amazon S3 in the region. */
  readonly endpoint?: string | undefined
  /** The name is a part of the path, and not of the host. */
  readonly usesPathStyle: boolean
}

export interface S3Credentials {
  get(): Promise<AwsCredentials>
  /** Reloads the credentials after S3 has rejected them. */
  renew(): Promise<AwsCredentials>
}

export interface S3Request extends Pick<HttpRequest, 'method' | 'signal' | 'tls' | 'proxy' | 'allocate'> {
  /** Empty for the bucket itself. */
  readonly key: string
  readonly query?: Readonly<Record<string, string>>
  /** Keyed by lowercase header name. */
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: Buffer | undefined
  /** Saves hashing the body again where a signed Content-MD5 protects it. */
  readonly isPayloadUnsigned?: boolean
  readonly bodyBytesMax?: number
  /** The expected size of a large response, used for the timeout. `bodyBytesMax` is only an upper limit. */
  readonly expectedBytes?: number
  /** Default: by the size of the transfer. */
  readonly timeoutMs?: number | undefined
  /** On the monotonic clock. */
  readonly deadlineMs?: number
}

const RESPONSE_BYTES_MAX = 1024 * 1024
const TIMEOUT_MS = 30_000
/** A transfer that is slower than 250 KB/s is started again. */
const BYTES_PER_MS_MIN = 250
/** S3 allows 15 minutes of clock skew, so a smaller skew cannot explain a rejection without an error code. */
const SKEW_MS_MIN = 240_000
/** One correction each for the clock skew, the region and the credentials. */
const CURES_MAX = 3

/** The domains of AWS's partitions other than the standard one, by the prefix of their regions. */
const PARTITION_DOMAINS = [
  ['cn-', 'amazonaws.com.cn'],
  ['eusc-', 'amazonaws.eu'],
  ['us-iso-', 'c2s.ic.gov'],
  ['us-isob-', 'sc2s.sgov.gov'],
  ['us-isof-', 'csp.hci.ic.gov'],
  ['eu-isoe-', 'cloud.adc-e.uk']
]

function s3BucketUrl({ name, region, endpoint, usesPathStyle }: S3Bucket): string {
  const domain = PARTITION_DOMAINS.find(([prefix]) => region.startsWith(prefix))?.[1] ?? 'amazonaws.com'
  const url = new URL(endpoint ?? `https://s3.${region}.${domain}`)
  const path = url.pathname.replace(/\/+$/, '')
  // An IP address has no subdomains, so AWS's own clients use a path there too.
  const isAddress = /^(\[|[\d.]+$)/.test(url.hostname)
  return usesPathStyle || isAddress ? `${url.origin}${path}/${name}` : `${url.protocol}//${name}.${url.host}${path}`
}

/**
 * A store may send its status before it knows the result, and then report an error in the body. The body of a GET is not
 * checked, because an object can contain anything.
 */
export function isS3Success({ method }: Pick<S3Request, 'method'>, response: HttpResponse): boolean {
  return response.status >= 200 && response.status < 300 && (method === 'GET' || !hasErrorBody(response))
}

/** What a request was signed with. Other requests may correct the client meanwhile. */
interface Signing {
  readonly credentials: AwsCredentials
  readonly region: string
  readonly skewMs: number
}

export interface S3ClientOptions {
  readonly bucket: S3Bucket
  readonly credentials: S3Credentials
  readonly clock: Clock
  /** `world.network.request`, or a function around it. */
  readonly request: (request: HttpRequest) => Promise<HttpResponse>
}

export class S3Client {
  readonly #options: S3ClientOptions
  #region: string
  /** How far the store's clock is ahead. */
  #skewMs = 0

  constructor(options: S3ClientOptions) {
    this.#options = options
    this.#region = options.bucket.region
  }

  async send(request: S3Request): Promise<HttpResponse> {
    let hasRenewed = false
    for (let cures = 0; ; cures++) {
      const signing = { credentials: await this.#options.credentials.get(), region: this.#region, skewMs: this.#skewMs }
      const response = await this.#sendOnce(request, signing)
      if (isS3Success(request, response) || cures === CURES_MAX) return response
      if (this.#correctRegion(response, signing) || this.#correctClock(response, signing)) continue
      if (hasRenewed || !(await this.#renewKeys(response, signing))) return response
      hasRenewed = true
    }
  }

  /** The code of an error in brackets, and what to do about it. */
  explain(response: HttpResponse, wording: S3Wording, request: Pick<S3Request, 'method' | 'headers'>): string {
    const remedy = findRemedy(response, this.#region, wording, request)
    return `(${s3ErrorCode(response) ?? `HTTP ${response.status}`})${remedy === undefined ? '' : `: ${remedy}`}`
  }

  #correctRegion(response: HttpResponse, { region }: Signing): boolean {
    if (this.#options.bucket.adoptsRegion) this.#region = bucketRegion(response) ?? this.#region
    return this.#region !== region
  }

  #correctClock(response: HttpResponse, signing: Signing): boolean {
    const kind = s3ErrorKind(response)
    const skewMs = serverTimeMs(response) - this.#options.clock.now()
    if (Number.isNaN(skewMs) || kind === 'temporary' || kind === 'final') return false
    if (kind !== 'clock' && Math.abs(skewMs - signing.skewMs) < SKEW_MS_MIN) return false
    this.#skewMs = skewMs
    return true
  }

  async #renewKeys(response: HttpResponse, { credentials }: Signing): Promise<boolean> {
    if (!['keys', 'denied'].includes(s3ErrorKind(response))) return false
    const renewed = await this.#options.credentials.renew()
    return (['accessKeyId', 'secretAccessKey', 'sessionToken'] as const).some(
      (part) => renewed[part] !== credentials[part]
    )
  }

  #sendOnce(
    { key, query = {}, isPayloadUnsigned, expectedBytes = 0, deadlineMs = Infinity, ...request }: S3Request,
    { credentials, region, skewMs }: Signing
  ): Promise<HttpResponse> {
    const { bucket, clock } = this.#options
    const signer = new AwsSigner({ service: 's3', region, credentials, nowMs: clock.now() + skewMs })
    const bucketUrl = s3BucketUrl({ ...bucket, region })
    const url = new URL(key === '' ? bucketUrl : `${bucketUrl}/${key.split('/').map(encodeComponent).join('/')}`)
    const timeoutMs = request.timeoutMs ?? TIMEOUT_MS + (request.body?.length ?? expectedBytes) / BYTES_PER_MS_MIN
    const queryText = encodeQuery(Object.entries(query).sort(([a], [b]) => (a < b ? -1 : 1)))
    const payloadHash = isPayloadUnsigned ? 'UNSIGNED-PAYLOAD' : hash('sha256', request.body ?? '')
    const headers = {
      ...request.headers,
      'x-amz-content-sha256': payloadHash,
      'x-amz-date': signer.time,
      ...(credentials.sessionToken && { 'x-amz-security-token': credentials.sessionToken })
    }
    const { signedHeaders, signature } = signer.sign({
      method: request.method,
      path: url.pathname,
      query: queryText,
      headers: { ...headers, host: url.host },
      payloadHash
    })
    const authorization = `${SIGNATURE_ALGORITHM} Credential=${signer.credential}, SignedHeaders=${signedHeaders}, Signature=${signature}`
    return this.#options.request({
      bodyBytesMax: RESPONSE_BYTES_MAX,
      keepsConnection: true,
      ...request,
      timeoutMs: Math.max(1, Math.ceil(Math.min(timeoutMs, deadlineMs - clock.monotonicMs()))),
      url: queryText === '' ? url.href : `${url.href}?${queryText}`,
      headers: { ...headers, authorization }
    })
  }
}
