// Classifies S3 errors. The error code in the body takes precedence, because 400 and 403 each cover causes with
// different remedies. The status is used only without a known code, as in a HEAD response or a proxy's response.
import type { HttpResponse } from '@odradek/world'

const KINDS = {
  temporary: [
    'BadDigest',
    'BandwidthLimitExceeded',
    'ConditionalRequestConflict',
    'IncompleteBody',
    'InternalError',
    'KMS.ThrottlingException',
    'OperationAborted',
    'PriorRequestNotComplete',
    'RequestLimitExceeded',
    'RequestThrottled',
    'RequestTimeout',
    'ServiceUnavailable',
    'SlowDown',
    'Throttling',
    'ThrottlingException',
    'XAmzContentSHA256Mismatch'
  ],
  clock: ['RequestExpired', 'RequestInTheFuture', 'RequestTimeTooSkewed'],
  keys: ['ExpiredToken', 'InvalidAccessKeyId', 'InvalidToken', 'SignatureDoesNotMatch', 'TokenRefreshRequired'],
  // A revoked session is denied too, so new keys may help.
  denied: ['AccessDenied'],
  final: ['NotImplemented']
}

/** Amazon S3 redirects requests for a new bucket for up to a day, which is too long to retry. */
const TEMPORARY_REDIRECT = 307
const NOT_IMPLEMENTED = 501

type ErrorKind = keyof typeof KINDS

/** The only part of a response that messages may include, because the rest can echo the session token. */
export function s3ErrorCode({ body }: HttpResponse): string | undefined {
  return /<Code>([\w.]+)</.exec(body.toString('utf8', 0, 4096))?.[1]
}

/** Searches the whole body, because a store keeps a slow request alive with whitespace. */
export function hasErrorBody({ body }: HttpResponse): boolean {
  return /<(?:Error|Code)[\s/>]/.test(body.toString('latin1'))
}

export function s3ErrorKind(response: HttpResponse): ErrorKind {
  const { status } = response
  const code = s3ErrorCode(response)
  const kind = (Object.keys(KINDS) as ErrorKind[]).find((each) => KINDS[each].includes(code ?? ''))
  if (kind !== undefined) return kind
  if (status >= 500 || [408, 425, 429].includes(status)) return 'temporary'
  return code === undefined && (status === 400 || status === 403) ? 'denied' : 'final'
}

export function bucketRegion({ headers, body }: HttpResponse): string | undefined {
  const region = headers?.['x-amz-bucket-region'] ?? /<Region>(.*?)</.exec(body.toString('utf8', 0, 4096))?.[1]
  return typeof region === 'string' && /^[a-z0-9-]+$/.test(region) ? region : undefined
}

/** NaN when the response does not say. */
export function serverTimeMs({ headers, body }: HttpResponse): number {
  return Date.parse(/<ServerTime>(.*?)</.exec(body.toString('utf8', 0, 4096))?.[1] ?? String(headers?.date))
}

/** The caller's setting names and required permissions, for error messages. */
export interface S3Wording {
  readonly regionSetting: string
  readonly bucketSetting: string
  readonly permissions: string
  /** The setting that adds the encryption header, if there is one. */
  readonly encryptionSetting?: string
  /** What to do if the store has no conditional writes. */
  readonly withoutConditionalWrites?: string
}

interface RefusedRequest {
  readonly method: string
  readonly headers?: Readonly<Record<string, string>> | undefined
}

export function findRemedy(
  response: HttpResponse,
  signedRegion: string,
  wording: S3Wording,
  request: RefusedRequest
): string | undefined {
  const [code, kind] = [s3ErrorCode(response), s3ErrorKind(response)]
  const region = bucketRegion(response) ?? signedRegion
  if (region !== signedRegion) return `set ${wording.regionSetting}=${region}`
  if (response.status === TEMPORARY_REDIRECT)
    return "redirects are not followed; use the endpoint of the bucket's region"
  if (response.status === 404) return `create the bucket, or correct ${wording.bucketSetting}`
  if (code === 'InvalidObjectState')
    return 'the object is archived; restore it, and use a storage class that can be read at once'
  if (kind === 'clock') return 'set the clock of this machine'
  if (kind === 'keys') return 'check the credentials, which are wrong or have expired'

  const { method, headers = {} } = request
  if (response.status === NOT_IMPLEMENTED && 'if-none-match' in headers) return wording.withoutConditionalWrites
  if (kind !== 'denied') return undefined

  const remedy = `check the credentials, and their permissions ${wording.permissions}`
  if (!['PUT', 'POST'].includes(method) || 'x-amz-server-side-encryption' in headers) return remedy
  const { encryptionSetting } = wording
  const step = encryptionSetting ? `set ${encryptionSetting}` : 'replace that condition with default encryption'
  return `${remedy}; if the bucket's policy requires an encryption header, ${step}`
}
