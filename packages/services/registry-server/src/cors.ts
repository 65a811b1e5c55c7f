// Which web pages may call the registry. In Confluent's registry: Jetty's CrossOriginFilter, whose defaults these are.
import type { OriginGuard } from '@odradek/http'

export interface CorsOptions {
  /** A `*` in an origin matches any string. */
  readonly origins: readonly string[]
  readonly methods: readonly string[]
  readonly headers: readonly string[]
}

const METHODS = ['GET', 'POST', 'HEAD']
const HEADERS = ['X-Requested-With', 'Content-Type', 'Accept', 'Origin']

/** The headers of the response. Without `access-control-allow-origin` a browser refuses the call. */
export function corsHeaders(
  cors: CorsOptions,
  guard: OriginGuard,
  request: Readonly<Record<string, unknown>>
): Record<string, string> {
  const { origin, 'access-control-request-method': method, 'access-control-request-headers': wanted = '' } = request
  const refused = { vary: 'Origin' }
  if (!guard.isListed(origin)) return refused
  const allowed = { ...refused, 'access-control-allow-origin': origin, 'access-control-allow-credentials': 'true' }
  if (method === undefined) return allowed
  const names: readonly string[] = String(wanted).match(/[^\s,]+/g) ?? []
  const methods = cors.methods.length > 0 ? cors.methods : METHODS
  const headers = cors.headers.includes('*') ? names : cors.headers.length > 0 ? cors.headers : HEADERS
  const known = new Set(headers.map((name) => name.toLowerCase()))
  if (!methods.includes(String(method)) || !names.every((name) => known.has(name.toLowerCase()))) return refused
  return {
    ...allowed,
    'access-control-allow-methods': methods.join(),
    'access-control-allow-headers': headers.join(),
    'access-control-max-age': '1800'
  }
}
