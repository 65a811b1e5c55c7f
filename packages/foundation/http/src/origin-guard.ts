// Protects a service from cross-site requests and DNS rebinding. A foreign page can make a browser send requests, but
// it cannot forge Origin or Sec-Fetch-Site, and the Host is its own name if it has pointed that name at the service.
// The guard classifies a request. Each service decides which classes it serves, and words its own errors.
import { type HasHeaders, readHeader } from './headers.ts'

export interface OriginPolicy {
  /** The origins whose pages may call the service. `*` matches any characters. */
  readonly origins?: readonly string[] | undefined
  /** Gets the lowercase host name without its port. By default every name is served. */
  readonly servesHost?: ((name: string) => boolean) | undefined
}

export interface RequestSource {
  /**
   * `own` is the service's own page or a program other than a browser. `link` is a navigation from another site.
   * `extension` has a foreign origin, but no web page has initiated it.
   */
  readonly kind: 'unknown-host' | 'listed' | 'own' | 'link' | 'extension' | 'foreign'
  readonly hostName: string
  readonly origin: string | undefined
}

const ORIGIN_CHARS_MAX = 300

export class OriginGuard {
  readonly #origins: readonly RegExp[]
  readonly #servesHost: (name: string) => boolean

  constructor({ origins = [], servesHost = () => true }: OriginPolicy) {
    const toPattern = (origin: string) => origin.replace(/\W/g, (each) => (each === '*' ? '.*' : `\\${each}`))
    this.#origins = origins.map((origin) => new RegExp(`^${toPattern(origin)}$`))
    this.#servesHost = servesHost
  }

  classify(request: HasHeaders & { readonly method: string }): RequestSource {
    const host = readHeader(request, 'host')?.toLowerCase() ?? ''
    const hostName = host.replace(/:\d+$/, '')
    const origin = readHeader(request, 'origin')
    const source = (kind: RequestSource['kind']): RequestSource => ({ kind, hostName, origin })
    if (!this.#servesHost(hostName)) return source('unknown-host')
    if (this.isListed(origin)) return source('listed')

    // A proxy may replace the Host, so the browser's own verdict takes precedence.
    const site = readHeader(request, 'sec-fetch-site')
    if (site === 'same-origin') return source('own')
    if (origin !== undefined && URL.parse(origin)?.host !== host)
      return source(site === 'none' ? 'extension' : 'foreign')
    if (site === undefined || site === 'none') return source('own')
    return source(request.method === 'GET' && readHeader(request, 'sec-fetch-dest') === 'document' ? 'link' : 'foreign')
  }

  isListed(origin: unknown): origin is string {
    if (typeof origin !== 'string' || origin.length > ORIGIN_CHARS_MAX) return false
    return this.#origins.some((pattern) => pattern.test(origin))
  }
}
