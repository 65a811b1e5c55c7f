// Finds the route of a request. In the path of a route, `*` matches any segment that is not empty, and `{name}` any
// segment. The caller splits and decodes the path of the request, because the interfaces that are imitated differ in
// their rules for slashes and escapes.
import { HttpError } from './http-error.ts'

interface Route {
  readonly method: string
  readonly path: string
}

interface Match<R> {
  readonly route: R
  /** The segments for `{name}`. */
  readonly params: Readonly<Record<string, string>>
  /** The segments for `*`, in order. */
  readonly wildcards: readonly string[]
}

export class Router<R extends Route> {
  readonly #patterns: readonly { readonly route: R; readonly pattern: readonly string[] }[]

  constructor(routes: readonly R[]) {
    this.#patterns = routes.map((route) => ({ route, pattern: route.path.split('/').filter(Boolean) }))
  }

  /** The first route that matches. HEAD uses the GET routes. */
  find(method: string, segments: readonly string[]): Match<R> | undefined {
    return this.#match(segments, method === 'HEAD' ? 'GET' : method)[0]
  }

  /** Like `find`, but throws an HttpError with the messages of Java's servers. */
  require(method: string, segments: readonly string[]): Match<R> {
    const match = this.find(method, segments)
    if (match !== undefined) return match
    if (this.methods(segments).length === 0) throw new HttpError(404, 'HTTP 404 Not Found')
    throw new HttpError(405, 'HTTP 405 Method Not Allowed')
  }

  /** The methods that the path has routes for. */
  methods(segments: readonly string[]): string[] {
    return this.#match(segments).map(({ route }) => route.method)
  }

  /** The Allow header of a response with status 405. */
  allowHeader(segments: readonly string[]): { allow: string } {
    const methods = this.methods(segments).flatMap((method) => (method === 'GET' ? ['GET', 'HEAD'] : method))
    return { allow: [...new Set(methods)].join(', ') }
  }

  #match(given: readonly string[], method?: string): Match<R>[] {
    const segments = given.length === 1 && given[0] === '' ? [] : given
    const fitting = this.#patterns.filter(
      ({ route, pattern }) => pattern.length === segments.length && (method ?? route.method) === route.method
    )
    return fitting.flatMap(({ route, pattern }) => {
      const params: Record<string, string> = {}
      const wildcards: string[] = []
      for (const [index, segment] of segments.entries()) {
        const wanted = pattern[index]
        if (wanted.startsWith('{')) params[wanted.slice(1, -1)] = segment
        else if (wanted === '*' && segment !== '') wildcards.push(segment)
        else if (wanted !== segment) return []
      }
      return [{ route, params, wildcards }]
    })
  }
}
