const codes = {
  400: 'BAD_REQUEST',
  401: 'UNAUTHORIZED',
  403: 'FORBIDDEN',
  404: 'NOT_FOUND',
  405: 'METHOD_NOT_ALLOWED',
  409: 'CONFLICT',
  413: 'CONTENT_TOO_LARGE',
  415: 'UNSUPPORTED_MEDIA_TYPE',
  429: 'TOO_MANY_REQUESTS',
  421: 'MISDIRECTED_REQUEST',
  502: 'BAD_GATEWAY',
  503: 'SERVICE_UNAVAILABLE',
  504: 'GATEWAY_TIMEOUT'
} as Readonly<Record<number, string | undefined>>

/** A request that ends with an error response. Each interface formats the response body itself. */
export class HttpError extends Error {
  readonly status: number
  readonly code: string
  /** Response headers that belong to the status, such as Allow or Retry-After. */
  readonly headers: Readonly<Record<string, string>>

  constructor(status: number, message: string, headers: Readonly<Record<string, string>> = {}) {
    super(message)
    this.headers = headers
    this.status = status
    this.code = codes[status] ?? 'BAD_REQUEST'
  }
}
